/* Queries that a program puts together. No name or text is read as syntax. */
#ifndef CNK_SEARCH_CONDITIONS_H
#define CNK_SEARCH_CONDITIONS_H

#include "search/match/search.h"

typedef struct cnk_condition {
    enum {
        CNK_KEY_IS,       /* the whole key is the text */
        CNK_FIELD_MAY_BE, /* a whole value at `path` in the record's value is the text, or the record's value is not JSON */
        CNK_VALUE_MATCHES /* as `match` on the field `value` */
    } kind;
    cnk_text path, text;
} cnk_condition;

/* Makes a query for the records that meet all conditions. Copies the texts. EINVAL with a sentence, ENOMEM. */
int cnk_query_of_conditions(const cnk_condition *conditions, size_t count, chronik_error *err, cnk_query **ret_query);

#endif
