/* Reads the parts of a request that say how hits are shown: _source, fields, docvalue_fields and highlight. Shard 0's thread.
 * Each function returns 0, ENOMEM, or EINVAL with a sentence. */
#ifndef CNK_QUERY_FORM_H
#define CNK_QUERY_FORM_H

#include "search/query/query.h"

/* ENOTFOUND: the name is none of these parts. */
int cnk_query_form_parameter(query_search *s, const char *name, char *value, chronik_error *err);
int cnk_query_form_member(query_search *s, const cnk_json_value *member, chronik_error *err);
int cnk_query_form_settle(query_search *s, chronik_error *err); /* once the whole request is read */
/* Checks the option `format`, and copies it into the search. EINVAL with a sentence, ENOMEM. */
int cnk_query_form_time_format(query_search *s, const cnk_json_value *format, cnk_text *ret_copy, chronik_error *err);

#endif
