/* How a record names the schema of its key or value. Any thread.
 *
 *     a frame     0 · id 4 · Protobuf: the message's indexes · data
 *     a header    __key_schema_id or __value_schema_id: 1 · GUID 16, or 0 · id 4; Protobuf: the indexes */
#ifndef CNK_DECODE_FRAME_H
#define CNK_DECODE_FRAME_H

#include "storage/record/record.h"

enum { CNK_DECODE_KEY, CNK_DECODE_VALUE, CNK_DECODE_PARTS, CNK_DECODE_ALL = 3 };
enum { CNK_DECODE_NAME_TEXT = 37 };

/* Splits store these numbers. The last two stand for the subject TOPIC-key, and for the topic's value.schema. */
enum { CNK_DECODE_BY_ID = 1, CNK_DECODE_BY_GUID, CNK_DECODE_KEY_SUBJECT, CNK_DECODE_BY_OPTION };
enum { CNK_DECODE_VALUE_SUBJECT = CNK_DECODE_BY_OPTION + 1 }; /* stands for TOPIC-value; no split has it */
/* No split has this either. It stands for the version of value.schema's subject whose number is in the place of an id. */
enum { CNK_DECODE_OPTION_VERSION = CNK_DECODE_VALUE_SUBJECT + 1 };

typedef struct cnk_decode_name { /* of a schema */
    uint8_t kind;
    uint8_t bytes[16]; /* the id or GUID as the record has it, then zeros */
} cnk_decode_name;

/* Keys and values may belong to different contexts of a registry. So to look an id up, the byte behind it has the part. */
static inline cnk_decode_name cnk_decode_name_for(cnk_decode_name name, unsigned part) {
    if (name.kind == CNK_DECODE_BY_ID) name.bytes[sizeof(int32_t)] = part == CNK_DECODE_KEY;
    return name;
}
static inline bool cnk_decode_is_id_of_key(const cnk_decode_name *name) {
    return name->kind == CNK_DECODE_BY_ID && name->bytes[sizeof(int32_t)];
}

typedef struct cnk_decode_frame {
    cnk_decode_name name;
    cnk_text data;
    cnk_text indexes; /* of a header; null: the record has a frame */
} cnk_decode_frame;

/* Returns a bit for each part that names a schema, and fills its frame. */
unsigned cnk_decode_frames(const cnk_record *record, cnk_decode_frame ret_frames[CNK_DECODE_PARTS]);
/* Returns whether the header names the schema of this part. If so, it sets the frame's name and indexes. */
bool cnk_decode_header(const cnk_record_header *header, unsigned part, cnk_decode_frame *ret_frame);
/* Returns whether such a header is not null, and names no schema or another than `frame`. That may be NULL. */
bool cnk_decode_has_stray_header(const cnk_record *record, unsigned part, const cnk_decode_frame *frame);
void cnk_decode_name_format(const cnk_decode_name *name, char ret_text[CNK_DECODE_NAME_TEXT]); /* an id or GUID */

#endif
