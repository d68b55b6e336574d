/* Proves that an append repeats stored records, for a source whose number is known only by its lower bits (sources.c).
 * That is rare, and ends with the source's next batch, so it reads the log from its start. The caller's thread. */
#include <string.h>

#include "platform/base/mem.h"
#include "storage/log/internal.h"
#include "storage/log/public.h"
#include "storage/record/record.h"

enum { READ_BYTES = 1 << 20 };

static bool are_equal(const void *a, int64_t a_len, const void *b, int64_t b_len) {
    return a_len == b_len && (a_len <= 0 || memcmp(a, b, (size_t)a_len) == 0);
}

/* A repeat may have other timestamps, since the log sets those that the caller leaves out. */
static bool is_same(const cnk_record *a, const cnk_record *b) {
    return are_equal(a->key, a->key_len, b->key, b->key_len) &&
           are_equal(a->value, a->value_len, b->value, b->value_len) &&
           are_equal(a->headers, a->headers_len, b->headers, b->headers_len);
}

static bool repeats(const cnk_batch *stored, uint32_t skipped, const cnk_batch *sent) {
    cnk_records old = {0}, new = {0};
    cnk_record a, b;
    bool is_equal = cnk_records_open(stored, 0, &old) == 0 && cnk_records_open(sent, 0, &new) == 0;

    for (uint32_t n = 0; is_equal && cnk_records_next(&old, &a) == 1; n++)
        if (n >= skipped && cnk_records_next(&new, &b) == 1) is_equal = is_same(&a, &b);

    cnk_records_close(&old);
    cnk_records_close(&new);
    return is_equal;
}

int cnk_log_has_repeat(chronik_log *log, int64_t id, int32_t sequence, const cnk_writer *batch, chronik_error *err) {
    cnk_batch sent, stored;
    int rc = cnk_batch_parse(batch->data, batch->len, &sent);

    for (int64_t offset = CHRONIK_OFFSET_START; rc == 0;) {
        cnk_log_batches read;
        rc = cnk_log_batches_read(log, offset, READ_BYTES, err, &read);
        if (rc || read.len == 0) break;

        for (size_t at = 0; rc == 0 && at < read.len; at += stored.len) {
            rc = cnk_batch_parse(read.data + at, read.len - at, &stored);
            if (rc) break;

            const uint32_t skipped = ((uint32_t)sequence - (uint32_t)stored.base_sequence) & INT32_MAX;
            rc = stored.producer_id == id && skipped < (uint32_t)stored.count && repeats(&stored, skipped, &sent);
            offset = stored.base_offset + stored.last_offset_delta + 1;
        }
        cnk_free(read.data);
    }
    return rc;
}
