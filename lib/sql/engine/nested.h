/* JSON texts: their parts, and the way between them and values of the type any. All functions take linear time. */
#ifndef CNK_SQL_NESTED_H
#define CNK_SQL_NESTED_H

#include "platform/base/json.h"
#include "sql/engine/datum.h"

bool cnk_sql_json_is_valid(cnk_text text);
/* Returns whether the text is a valid object or list. */
bool cnk_sql_json_is_container(cnk_text text);

/* Walks over the members of an object or the elements of a list. Other values have none. */
typedef struct sql_members {
    cnk_json json;
    cnk_json_type type; /* of the whole */
    cnk_text name;      /* of a member, with its quotes and escapes */
    cnk_text value;
} sql_members;

void cnk_sql_members_open(sql_members *m, cnk_text json);
/* Moves to the next one, and returns false behind the last. */
bool cnk_sql_members_next(sql_members *m);
/* The room holds a compact object whose equal names are spelled alike. Keeps only the last member of each name. */
void cnk_sql_json_keep_last_members(sql_room *room);
/* Returns whether the member has this name. It may use the room behind the bytes that are written. */
bool cnk_sql_members_at(const sql_members *m, cnk_text name, sql_room *room);

/* Returns the JSON value as a value of the type any. It points into the text, or into the room. */
cnk_sql_value cnk_sql_json_unwrap(cnk_text json, sql_room *room);
/* Appends a value of the type any as JSON. Bytes become base64. */
void cnk_sql_json_add(sql_room *room, cnk_sql_value value);
/* Appends the JSON text without the blanks between its parts. */
void cnk_sql_json_add_compact(sql_room *room, cnk_text json);
/* Appends the one spelling that all equal JSON values have. In a text beyond 256 KiB, the members keep their order.
 * Returns whether it has dropped a repeated name. */
bool cnk_sql_json_add_canonical(sql_room *room, cnk_text json);

#endif
