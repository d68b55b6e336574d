/* Protobuf's wire format, as far as OTLP needs it. Private to trace. */
#ifndef CNK_TRACE_PROTOBUF_H
#define CNK_TRACE_PROTOBUF_H

#include "platform/base/bytes.h"

enum { VARINT = 0, FIXED64 = 1, SIZED = 2, FIXED32 = 5 }; /* the wire types */

/* These write fields whose numbers are below 16. */
void cnk_proto_head(cnk_writer *w, unsigned field, unsigned type, uint64_t value);
void cnk_proto_bytes(cnk_writer *w, unsigned field, const void *p, size_t len);
void cnk_proto_string(cnk_writer *w, unsigned field, cnk_text text); /* at most CNK_TRACE_TEXT_BYTES of it */
/* Makes a field of all that was written since `from`. */
void cnk_proto_wrap(cnk_writer *w, unsigned field, size_t from);
/* A KeyValue: the text, or the number where text.p is NULL. */
void cnk_proto_attribute(cnk_writer *w, unsigned field, const char *key, cnk_text text, int64_t number);

typedef struct cnk_proto_field {
    unsigned number, type;
    uint64_t value;
    cnk_text bytes; /* of a SIZED one */
} cnk_proto_field;

/* False at the end, or with the reader's error set. */
bool cnk_proto_next(cnk_reader *message, cnk_proto_field *ret_field);
/* The last field with that number, which is the one that counts. Its number is 0 if there is none. */
cnk_proto_field cnk_proto_find(cnk_text message, unsigned number);

#endif
