/* A record's value as JSON: copied into a response, or as a list of fields. Any thread. */
#ifndef CNK_QUERY_DOCUMENT_H
#define CNK_QUERY_DOCUMENT_H

#include "search/query/query.h"

enum {
    SEARCH_DOCUMENT_DEPTH_MAX = 100,   /* the parsers of some clients stop at 128 */
    SEARCH_VALUES_BYTES_MAX = 64 << 20 /* the list of one hit's values */
};

typedef struct search_value {
    search_origin origin;
    cnk_json_type type;
    cnk_text path, text;
    size_t number; /* in the record's order */
} search_value;

typedef struct search_values { /* those of one field stand together */
    search_value *at;
    size_t count, capacity;
    cnk_arena arena;
    int error; /* ENOMEM; ETOOLARGE */
} search_values;

/* Appends ,"name":value for the members that the form asks for. It leaves out those named in `taken`, which ends with NULL.
 * False, and nothing is written: the value is no JSON object, or too deep. */
bool cnk_query_document_put(cnk_writer *to, const cnk_record *record, const search_form *form,
                            const char *const *taken);
void cnk_query_scalar_put(cnk_writer *to, cnk_json_type type, cnk_text text);
bool cnk_query_is_utf8(const void *p, size_t len);

void cnk_query_values_read(search_values *values,
                           const search_hit *hit); /* all but binary ones; free them after an error, too */
size_t cnk_query_values_of_field(const search_values *values,
                                 size_t first);                         /* how many from `first` on have its field */
bool cnk_query_values_have(const search_values *values, cnk_text path); /* a field of the JSON */
void cnk_query_values_free(search_values *values);

#endif
