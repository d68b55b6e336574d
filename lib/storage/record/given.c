/* Batches of records that a program gives. The thread of the caller. */
#include "storage/record/given.h"

#include "platform/base/mem.h"

/* One record more. Headers are few; they are translated on the stack, or in memory of their own. */
static int add_record(cnk_batch_builder *builder, const chronik_record *r, int64_t now_ms) {
    enum { HEADERS_HERE = 16 };
    cnk_record_header here[HEADERS_HERE], *headers = here;
    if (r->header_count && !r->headers) return CHRONIK_EINVAL;
    if (r->header_count > HEADERS_HERE) headers = cnk_calloc(r->header_count, sizeof *headers);
    if (!headers) return CHRONIK_ENOMEM;
    int rc = 0;
    for (size_t i = 0; i < r->header_count && !rc; i++) {
        const chronik_header *h = &r->headers[i];
        if (h->name_len > INT32_MAX || h->value_len > INT32_MAX) rc = CHRONIK_EINVAL;
        headers[i] = (cnk_record_header){(const uint8_t *)h->name, h->value, (int32_t)h->name_len,
                                         h->value ? (int32_t)h->value_len : -1};
    }
    cnk_record_spec spec = {.timestamp = r->timestamp_ms < 0 ? now_ms : r->timestamp_ms,
                            .key = r->key,
                            .value = r->value,
                            .key_len = r->key_len,
                            .value_len = r->value_len,
                            .headers = headers,
                            .header_count = r->header_count};
    if (!rc) rc = cnk_batch_builder_add(builder, &spec);
    if (headers != here) cnk_free(headers);
    return rc;
}

int cnk_batch_builder_take(cnk_batch_builder *builder, const chronik_record *records, size_t from, size_t count,
                           int64_t now_ms) {
    int rc = 0;
    chronik_record r;
    if (from < count && cnk_record_take(records, from, &r)) /* mostly they are alike */
        cnk_batch_builder_expect(builder, count - from, (r.key_len + r.value_len) * (count - from));
    for (size_t i = from; i < count && !rc; i++) {
        rc = cnk_record_take(records, i, &r) ? add_record(builder, &r, now_ms) : CHRONIK_EINVAL;
    }
    return rc;
}

const char *cnk_records_mistake(const chronik_record *records, size_t count) {
    for (size_t i = 0; records && i < count; i++) {
        chronik_record r;
        if (!cnk_record_take(records, i, &r)) return "a record has no valid size. Start it from CHRONIK_RECORD_INIT";
        if (r.header_count > 0 && !r.headers) return "a record has a header_count, but its headers are NULL";
    }
    return NULL;
}
