/* Refuses a request whose JSON gives a member two values, since its reader would drop one of them. A member may be
 * repeated with the same value. Any thread. */
#ifndef CNK_BASE_JSON_UNIQUE_H
#define CNK_BASE_JSON_UNIQUE_H

#include "platform/base/json.h"

/* Checks all objects of the tree. Returns 0, ENOMEM, or EINVAL with a message that names the member. */
int cnk_json_check_unique(const cnk_json_value *tree, chronik_error *err);
/* Parses like cnk_json_tree, and checks the result with cnk_json_check_unique. */
int cnk_json_tree_unique(const void *p, size_t len, cnk_arena *arena, chronik_error *err,
                         const cnk_json_value **ret_value);

#endif
