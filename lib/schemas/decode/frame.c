/* See frame.h. A header wins over a frame, and the last header of a name counts. */
#include "schemas/decode/frame.h"

#include <inttypes.h>
#include <stdio.h>

#include "schemas/schema/schema.h"

enum { GUID_HEADER_BYTES = 17, HEADER_BYTES_MIN = sizeof "__key_schema_id" + CNK_SCHEMA_FRAME_BYTES };

/* No registry gives the id 0, and many small numbers begin like it. */
static inline bool read_frame(const uint8_t *p, int32_t len, cnk_decode_frame *ret) {
    int32_t id;
    if (!p || !cnk_schema_frame(p, (size_t)len, &id) || id == 0) return false;
    *ret = (cnk_decode_frame){.name.kind = CNK_DECODE_BY_ID,
                              .data = {(const char *)p + CNK_SCHEMA_FRAME_BYTES, (size_t)len - CNK_SCHEMA_FRAME_BYTES}};
    memcpy(ret->name.bytes, p + 1, sizeof id);
    return true;
}

static bool is_for(const cnk_record_header *h, unsigned part) {
    const cnk_text name = {(const char *)h->key, (size_t)h->key_len};
    return part == CNK_DECODE_KEY ? cnk_text_is(name, "__key_schema_id") : cnk_text_is(name, "__value_schema_id");
}

bool cnk_decode_header(const cnk_record_header *h, unsigned part, cnk_decode_frame *ret) {
    if (!is_for(h, part)) return false;
    if (h->value_len >= GUID_HEADER_BYTES && h->value[0] == 1) {
        ret->name.kind = CNK_DECODE_BY_GUID;
        memcpy(ret->name.bytes, h->value + 1, sizeof ret->name.bytes);
        ret->indexes = (cnk_text){(const char *)h->value + GUID_HEADER_BYTES, (size_t)h->value_len - GUID_HEADER_BYTES};
    } else if (read_frame(h->value, h->value_len, ret)) {
        ret->indexes = ret->data;
    } else {
        return false;
    }
    return true;
}

static unsigned read_headers(const cnk_record *r, cnk_decode_frame ret[CNK_DECODE_PARTS]) {
    cnk_reader headers = cnk_record_headers(r);
    unsigned parts = 0;
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;) {
        for (unsigned i = 0; i < CNK_DECODE_PARTS; i++) {
            const uint8_t *data = i == CNK_DECODE_KEY ? r->key : r->value;
            if (!data || !cnk_decode_header(&h, i, &ret[i])) continue;
            ret[i].data = (cnk_text){(const char *)data, (size_t)(i == CNK_DECODE_KEY ? r->key_len : r->value_len)};
            parts |= 1u << i;
        }
    }
    return parts;
}

unsigned cnk_decode_frames(const cnk_record *r, cnk_decode_frame ret[CNK_DECODE_PARTS]) {
    unsigned parts = 0;
    if (read_frame(r->key, r->key_len, &ret[CNK_DECODE_KEY])) parts |= 1u << CNK_DECODE_KEY;
    if (read_frame(r->value, r->value_len, &ret[CNK_DECODE_VALUE])) parts |= 1u << CNK_DECODE_VALUE;
    if (r->headers_len >= HEADER_BYTES_MIN && memchr(r->headers, '_', r->headers_len)) parts |= read_headers(r, ret);
    return parts;
}

bool cnk_decode_has_stray_header(const cnk_record *r, unsigned part, const cnk_decode_frame *frame) {
    cnk_reader headers = cnk_record_headers(r);
    cnk_decode_frame own;
    for (cnk_record_header h; cnk_record_header_next(&headers, &h) == 1;) {
        if (!h.value || !is_for(&h, part)) continue;
        if (!frame || !cnk_decode_header(&h, part, &own) || memcmp(&own.name, &frame->name, sizeof own.name) != 0 ||
            !cnk_text_equal(own.indexes, frame->indexes))
            return true;
    }
    return false;
}

void cnk_decode_name_format(const cnk_decode_name *name, char ret[CNK_DECODE_NAME_TEXT]) {
    const uint8_t *p = name->bytes;
    if (name->kind == CNK_DECODE_BY_GUID)
        snprintf(ret, CNK_DECODE_NAME_TEXT, "%08" PRIx32 "-%04x-%04x-%04x-%04x%08" PRIx32, cnk_load_be32(p),
                 cnk_load_be16(p + 4), cnk_load_be16(p + 6), cnk_load_be16(p + 8), cnk_load_be16(p + 10),
                 cnk_load_be32(p + 12));
    else
        snprintf(ret, CNK_DECODE_NAME_TEXT, "%" PRIu32, cnk_load_be32(p));
}
