/* Kafka Connect's JsonConverter writes {"schema": ..., "payload": ...}, with decimals in base64 and times as numbers.
 * This module writes these as Avro's are written, and leaves all other bytes as they are (U16). One thread at a time. */
#ifndef CNK_DECODE_CONNECT_H
#define CNK_DECODE_CONNECT_H

#include "schemas/schema/avro.h"
#include "storage/record/record.h"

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

/* Returns whether an object begins with the member "schema", or begins with "payload" and names a schema later. */
bool cnk_search_begins_envelope(cnk_text json);

/* Returns whether a key or value may be Kafka Connect's JSON with a schema. `len` may be negative. */
static inline bool cnk_search_is_envelope(const void *bytes, int64_t len) {
    const char *p = bytes;
    if (len < (int64_t)sizeof "{\"schema\":") return false;

    const bool may_be = p[0] == '{' ? p[1] != '"' || p[2] == 's' || p[2] == 'p' : p[0] >= '\t' && p[0] <= ' ';
    return may_be && cnk_search_begins_envelope((cnk_text){p, (size_t)len});
}

/* Returns whether the record's key or value may be. */
static inline bool cnk_search_has_envelope(const cnk_record *r) {
    return cnk_search_is_envelope(r->value, r->value_len) || cnk_search_is_envelope(r->key, r->key_len);
}

/* Reads the schema of bytes that begin like an envelope into c->root. Returns 1; 0: they have none; or ENOMEM. */
int cnk_connect_find(cnk_connect *c, cnk_text json);
/* Appends the converted envelope of the last find. Returns false if it is damaged; the writer may have an error too. */
bool cnk_connect_write(const cnk_connect *c, cnk_text json, cnk_writer *to);
/* Frees the schema. */
void cnk_connect_free(cnk_connect *c);

#endif
