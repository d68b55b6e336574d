/* Elasticsearch's options that change no answer here. Its clients send many of them with each request. Any thread. */
#ifndef CNK_QUERY_NO_EFFECT_H
#define CNK_QUERY_NO_EFFECT_H

#include "platform/base/json.h"

/* Returns whether the answer is right although this parameter is not looked at. */
bool cnk_query_parameter_has_no_effect(const char *name, const char *value);
/* Returns the same for a member of a search, of the line before one in _msearch, or of a new index. */
bool cnk_query_member_has_no_effect(const cnk_json_value *member);

#endif
