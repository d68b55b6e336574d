/* A batch without some of its records, as compaction leaves it (record.h).
 *
 * Records keep their bytes: they count from the batch's first offset and first time, and both stay. So as long as all are wanted
 * nothing is copied, and then whole stretches are. Any thread. */
#include <string.h>

#include "platform/codec/codec.h"
#include "storage/record/record.h"

typedef struct thinning {
    cnk_records records;
    const uint8_t *wanted_from; /* a stretch that is wanted and not copied yet */
    cnk_writer body;            /* what is wanted, once something is not */
    bool thinned;
    int32_t kept;
    int64_t max_timestamp;
} thinning;

/* Another stretch begins at `from`. */
static void stretch_end(thinning *t, const uint8_t *end, const uint8_t *from) {
    if (end > t->wanted_from) cnk_write_bytes(&t->body, t->wanted_from, (size_t)(end - t->wanted_from));
    t->wanted_from = from;
    t->thinned = true;
}

static int look(thinning *t, cnk_record_wanted *wanted, void *arg) {
    cnk_record record;
    int rc;
    for (const uint8_t *at = t->records.p; (rc = cnk_records_next(&t->records, &record)) > 0; at = t->records.p) {
        if (!wanted(arg, &record)) {
            stretch_end(t, at, t->records.p);
            continue;
        }
        t->kept++;
        if (record.timestamp > t->max_timestamp) t->max_timestamp = record.timestamp;
    }
    if (rc == 0 && t->thinned) stretch_end(t, t->records.p, t->records.p);
    return rc ? rc : t->body.error;
}

static int write_batch(const thinning *t, const cnk_batch *old, cnk_writer *out) {
    const size_t start = out->len;
    const unsigned codec = t->kept > 0 ? cnk_batch_codec(old) : CNK_CODEC_NONE;
    uint8_t *h = cnk_write_space(out, CNK_BATCH_HEADER_BYTES);
    int rc = h ? 0 : out->error;
    if (rc == 0) rc = cnk_codec_compress(codec, CNK_CODEC_LEVEL_DEFAULT, t->body.data, t->body.len, out);
    if (rc == 0 && out->len - start > INT32_MAX) rc = CHRONIK_ETOOLARGE;
    if (rc != 0) {
        out->len = start;
        out->error = 0;
        return rc;
    }
    h = out->data + start;
    memcpy(h, old->data, CNK_BATCH_HEADER_BYTES);
    if (!cnk_batch_append_time(old)) cnk_store_be64(h + 35, (uint64_t)t->max_timestamp);
    cnk_batch_complete(h, out->len - start, codec, t->kept);
    return 0;
}

int cnk_batch_thin(const cnk_batch *batch, cnk_record_wanted *wanted, void *arg, uint64_t decompressed_bytes_max,
                   cnk_writer *out, int32_t *ret_kept) {
    thinning t = {.max_timestamp = -1};
    int rc = cnk_records_open(batch, decompressed_bytes_max, &t.records);
    if (rc != 0) return rc;
    t.wanted_from = t.records.p;
    cnk_writer_growing(&t.body, 0);
    rc = look(&t, wanted, arg);
    if (rc == 0 && t.thinned) rc = write_batch(&t, batch, out);
    if (rc == 0) *ret_kept = t.kept;
    cnk_writer_free(&t.body);
    cnk_records_close(&t.records);
    return rc;
}
