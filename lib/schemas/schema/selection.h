/* Lets a query decode less: only some fields of a record, or only the records that may have a word. Any thread. */
#ifndef CNK_SCHEMA_SELECTION_H
#define CNK_SCHEMA_SELECTION_H

#include "schemas/schema/schema.h"

/* Is this top-level field needed? `nested`: it may have fields of its own. */
typedef bool cnk_schema_wants(const void *arg, cnk_text name, bool nested);
typedef struct cnk_schema_selection cnk_schema_selection;

/* Makes a selection of the wanted fields, which borrows the schema. Free it with cnk_free. Returns NULL if the schema
 * is no Avro record, all fields are wanted, or there is no memory. */
cnk_schema_selection *cnk_schema_select(const cnk_schema *schema, cnk_schema_style style, cnk_schema_wants *wants,
                                        const void *arg);
/* Appends the JSON of cnk_schema_json_as without the other fields. False: only that function can judge the record, and the
 * writer has to be reset. */
bool cnk_schema_json_selected(const cnk_schema_selection *selection, const void *data, size_t len, cnk_writer *to);

enum { CNK_SCHEMA_SYMBOLS_MAX = 8 };

/* The symbols of Avro's enums that a query looks for. It borrows the schema. */
typedef struct cnk_schema_symbols {
    bool (*sought)(const void *arg, cnk_text symbol); /* the caller sets these two, and zeroes the rest */
    const void *arg;
    size_t count, fields; /* fields: only so many at the record's start can have a symbol */
    const struct cnk_avro_member *at[CNK_SCHEMA_SYMBOLS_MAX];
} cnk_schema_symbols;

/* Appends all words that a record's JSON may have beside its stored strings, its numbers, its times, and the hexadecimal
 * digits of unknown fields. Sought symbols of an Avro record go into `symbols` instead, while there is room.
 * False: it may have any word, for example in base64. */
bool cnk_schema_words(const cnk_schema *schema, cnk_schema_symbols *symbols, cnk_writer *to);
/* Returns true if the record has none of the symbols, and false if it may have one. Needs symbols->count > 0. */
bool cnk_schema_lacks_symbols(const cnk_schema *schema, const cnk_schema_symbols *symbols, cnk_text data);

#endif
