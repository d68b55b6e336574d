/* Turns the records of one topic into JSON. One thread at a time.
 *
 *     cnk_decoder_begin → for each record: cnk_decoder_find, and if its fields are needed, cnk_decoder_read */
#ifndef CNK_DECODE_DECODER_H
#define CNK_DECODE_DECODER_H

#include "schemas/decode/connect.h"
#include "schemas/decode/schemas.h"

/* A few bytes can stand for a million values. So callers let others have a turn by `work`, not by the bytes read. */
enum { CNK_DECODE_JOB_WORK = 32 << 20 };
/* Zeros behind a decoded text, so that its reader may load whole blocks. */
enum { CNK_DECODE_PADDING_BYTES = 96 };

typedef struct cnk_decode_part { /* the key or value at hand */
    cnk_decode_entry *entry;     /* NULL: it names no schema */
    cnk_decode_problem problem;
    cnk_connect envelope;
    cnk_writer text;   /* with CNK_DECODE_PADDING_BYTES behind it */
    cnk_writer hidden; /* a cnk_text for each of the stored bytes' parts that the text does not show */
} cnk_decode_part;

typedef struct cnk_decoder { /* zeroed at first */
    cnk_decode_schemas schemas;
    unsigned asked;          /* a bit for each part to decode */
    unsigned wanted;         /* the same, or 0 if the session has no registry. Envelopes need none */
    uint64_t work;           /* bytes of JSON so far; the caller may reset it */
    cnk_schema_wants *wants; /* may be set after the begin: the value's other fields may be left out */
    const void *wants_arg;
    /* May be set after the begin. A string keeps its quotes, and 8 bytes are a frame only if TOPIC-value exists. */
    bool is_strict;
    /* May be set after the begin. A decoded record's headers also have the bytes that its JSON hides (hidden.h). */
    bool is_for_search;
    /* the record at hand */
    cnk_decode_frame frames[CNK_DECODE_PARTS];
    cnk_decode_part parts[CNK_DECODE_PARTS];
    unsigned known;                /* a bit for each part that has a schema; after a read, that is decoded */
    unsigned enveloped, converted; /* likewise for Kafka Connect's envelopes, and those with a type to convert */
    size_t number_max;             /* of the entries that it depends on */
    bool is_read, is_partial;
    cnk_record record;
    cnk_writer headers;
} cnk_decoder;

/* Prepares the decoder for a topic, and borrows all arguments. It keeps its schemas if `topic` is the same pointer as
 * before. `option` is value.schema, or NULL. */
void cnk_decoder_begin(cnk_decoder *d, cnk_decode_session *session, const char *topic, const char *option,
                       unsigned wanted);
/* Frees the decoder's memory, and zeroes it. Call it before the session ends. */
void cnk_decoder_free(cnk_decoder *d);

/* Finds the record's schemas. EAGAIN: call it again after cnk_decode_schemas_wait. ENOMEM. */
int cnk_decoder_find(cnk_decoder *d, const cnk_record *record);
/* Returns the record of the last find, with JSON for its key and value where that is possible. A string comes without
 * quotes. It lives until the next find. NULL: no memory. */
const cnk_record *cnk_decoder_read(cnk_decoder *d, const cnk_record *record);
/* Reads like cnk_decoder_read, but decodes all fields regardless of `wants`. */
const cnk_record *cnk_decoder_read_all(cnk_decoder *d, const cnk_record *record);
/* Calls cnk_decoder_find, and then reads the record. */
int cnk_decoder_decode(cnk_decoder *d, const cnk_record *record, const cnk_record **ret_decoded);
/* Returns the Protobuf type of a known part, or "". */
const char *cnk_decoder_message(const cnk_decoder *d, unsigned part);
/* Returns the schema that decodes a known part. */
const cnk_schema *cnk_decoder_schema(const cnk_decoder *d, unsigned part);

#endif
