/* Notices a key that has unread records in several partitions (V26). No I/O; one thread at a time. */
#ifndef CNK_VIEW_MOVED_KEYS_H
#define CNK_VIEW_MOVED_KEYS_H

#include "platform/base/map.h"
#include "sql/engine/sql.h"

enum { VIEW_WATCHED_KEYS_MAX = 1 << 16 }; /* added partitions move most keys, so the first ones tell */

typedef struct view_moved_keys { /* zeroed at first */
    cnk_map partitions;          /* by a key's hash: its partition plus 1 */
    bool is_found;
} view_moved_keys;

/* Takes the key and the partition of a record. Either may be NULL in SQL's sense. Returns 0 or ENOMEM. */
int cnk_view_moved_keys_add(view_moved_keys *keys, const cnk_sql_value *key, const cnk_sql_value *partition);
/* Forgets all keys, and frees their memory. */
void cnk_view_moved_keys_clear(view_moved_keys *keys);

#endif
