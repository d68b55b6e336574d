/* The text of an option's value, as Kafka reads and describes it. Pure. */
#ifndef CNK_META_OPTION_TEXT_H
#define CNK_META_OPTION_TEXT_H

#include "platform/base/mem.h"
#include "replication/meta/meta.h"

/* Returns the value without outer blanks, and a valid number, switch or list in its usual form: 5 for +05, true for TRUE. The result
 * ends with a NUL, and lies in the arena. Without memory it is the value itself. */
cnk_text cnk_meta_option_normalize(const cnk_topic_option *option, cnk_text value, cnk_arena *arena);

/* Checks that no entry of a normalized list is empty or repeated; other types pass. Returns 0, or EINVALIDCONFIG with Kafka's error. */
int cnk_meta_option_check_entries(const cnk_topic_option *option, cnk_text value, chronik_error *err);
/* Returns the value without the white space at its ends, which is never stored. */
cnk_text cnk_meta_option_trim(cnk_text text);

#endif
