/* Kafka Connect's JsonConverter writes {"schema": ..., "payload": ...}, with decimals in base64 and times as numbers.
 * This module writes these as Avro's are written, and leaves all other bytes as they are (U16). One thread at a time. */
#ifndef CNK_DECODE_CONNECT_H
#define CNK_DECODE_CONNECT_H

#include "schemas/schema/avro.h"

#define CNK_CONNECT_PAYLOAD "payload"

typedef enum cnk_connect_kind {
    CNK_CONNECT_OTHER,
    CNK_CONNECT_TIME,
    CNK_CONNECT_DECIMAL,
    CNK_CONNECT_VARIABLE_DECIMAL,
    CNK_CONNECT_STRUCT,
    CNK_CONNECT_ARRAY,
    CNK_CONNECT_MAP
} cnk_connect_kind;

typedef struct cnk_connect_type {
    cnk_connect_kind kind;
    cnk_text field; /* its name in a struct */
    const cnk_json_value *source;
    const cnk_avro_time *time;
    int32_t scale;
    bool has_scale;
    bool converts;                         /* it, or a type inside it */
    struct cnk_connect_type *first, *next; /* the fields; the items; or the keys and the values */
} cnk_connect_type;

typedef struct cnk_connect { /* zeroed at first; it has the last schema */
    cnk_arena arena;
    cnk_text schema;   /* as its record spells it */
    size_t payload_at; /* in the record of the last find */
    const cnk_connect_type *root;
    uint64_t generation; /* counts the schemas */
} cnk_connect;

/* Reads the schema of bytes that begin like an envelope (search/match/values.h) into c->root. Returns 1; 0: they have none; or ENOMEM. */
int cnk_connect_find(cnk_connect *c, cnk_text json);
/* Appends the converted envelope of the last find. Returns false if it is damaged; the writer may have an error too. */
bool cnk_connect_write(const cnk_connect *c, cnk_text json, cnk_writer *to);
/* Frees the schema. */
void cnk_connect_free(cnk_connect *c);

#endif
