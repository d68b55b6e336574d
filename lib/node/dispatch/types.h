/* The types of the bodies below /admin. /openapi.json describes them, and requests are checked against them. Any thread. */
#ifndef CNK_DISPATCH_TYPES_H
#define CNK_DISPATCH_TYPES_H

#include "platform/base/json.h"

/* Writes all types as the value of OpenAPI's components.schemas. */
void cnk_api_types_put(cnk_writer *to);
/* Checks a request's body that is parsed already. EINVAL names the member that is wrong. */
int cnk_api_type_check(const char *type_name, const cnk_json_value *value, chronik_error *err);
/* Parses a request's body of that type into the arena. EINVAL names the member that is wrong. ENOMEM. */
int cnk_api_type_read(const char *type_name, cnk_text content, cnk_arena *arena, chronik_error *err,
                      const cnk_json_value **ret_value);

/* Returns an integer member of a checked object, or -1 if it is missing or null. */
int64_t cnk_api_number(const cnk_json_value *object, const char *name);
/* Returns a string member of a checked object, borrowed. `p` is NULL if it is missing or null. */
cnk_text cnk_api_text(const cnk_json_value *object, const char *name);

#endif
