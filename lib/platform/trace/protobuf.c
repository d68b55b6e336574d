/* See protobuf.h. */
#include "platform/trace/protobuf.h"

#include "platform/base/utf8.h"
#include "platform/trace/trace.h"

enum { FIELD_HEAD_BYTES = 11 };

void cnk_proto_head(cnk_writer *w, unsigned field, unsigned type, uint64_t value) {
    cnk_write_u8(w, (uint8_t)(field << 3 | type));
    if (type == FIXED64)
        cnk_write_le64(w, value);
    else
        cnk_write_uvarint(w, value);
}

void cnk_proto_bytes(cnk_writer *w, unsigned field, const void *p, size_t len) {
    cnk_proto_head(w, field, SIZED, len);
    cnk_write_bytes(w, p, len);
}

void cnk_proto_wrap(cnk_writer *w, unsigned field, size_t from) {
    uint8_t head[FIELD_HEAD_BYTES];
    const size_t end = w->len;
    cnk_proto_head(w, field, SIZED, end - from);
    if (w->error) return;
    const size_t n = w->len - end;
    memcpy(head, w->data + end, n);
    memmove(w->data + from + n, w->data + from, end - from);
    memcpy(w->data + from, head, n);
}

/* A collector may refuse all spans for one text that is not UTF-8, and clients choose some texts. */
void cnk_proto_string(cnk_writer *w, unsigned field, cnk_text text) {
    const size_t len = text.len < CNK_TRACE_TEXT_BYTES ? text.len : CNK_TRACE_TEXT_BYTES;
    cnk_proto_bytes(w, field, text.p, len);
    if (w->error) return;
    for (const uint8_t *end = w->data + w->len, *p = end - len; p < end;) {
        const size_t at = (size_t)(p - w->data);
        if (cnk_utf8_next(&p, end) < 0) w->data[at] = '?';
    }
}

void cnk_proto_attribute(cnk_writer *w, unsigned field, const char *key, cnk_text text, int64_t number) {
    const size_t pair = w->len;
    cnk_proto_string(w, 1, cnk_text_of(key));
    const size_t value = w->len;
    if (text.p)
        cnk_proto_string(w, 1, text);
    else
        cnk_proto_head(w, 3, VARINT, (uint64_t)number);
    cnk_proto_wrap(w, 2, value);
    cnk_proto_wrap(w, field, pair);
}

bool cnk_proto_next(cnk_reader *message, cnk_proto_field *f) {
    if (cnk_reader_left(message) == 0) return false;
    const uint32_t tag = cnk_read_uvarint32(message);
    *f = (cnk_proto_field){.number = tag >> 3, .type = tag & 7, .bytes = {"", 0}};
    switch (f->type) {
    case VARINT: f->value = cnk_read_uvarint(message); break;
    case FIXED64: f->value = cnk_read_le64(message); break;
    case FIXED32: f->value = cnk_read_le32(message); break;
    case SIZED:
        f->bytes.len = cnk_read_uvarint32(message);
        f->bytes.p = (const char *)cnk_read_bytes(message, f->bytes.len);
        break;
    default: cnk_reader_fail(message);
    }
    if (f->number == 0) cnk_reader_fail(message);
    return !message->error;
}

cnk_proto_field cnk_proto_find(cnk_text message, unsigned number) {
    cnk_proto_field f, last = {.bytes = {"", 0}};
    for (cnk_reader r = cnk_reader_of(message.p, message.len); cnk_proto_next(&r, &f);)
        if (f.number == number) last = f;
    return last;
}
