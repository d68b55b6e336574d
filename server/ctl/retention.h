/* Asks before new options delete records. */
#ifndef CTL_RETENTION_H
#define CTL_RETENTION_H

#include "admin.h"
#include "commands.h"

/* word: NAME=VALUE. Returns a warning if it sets a retention or undo.ms that has probably lost its unit, else NULL. */
const char *ctl_retention_lacks_unit(const char *word);
/* Shows which records the new options would delete, and asks. Ends the program without a yes.
 * The words are NAME=VALUE if `set`, else the names of options that go back to their defaults. */
void ctl_retention_confirm(const ctl *c, int resource, const char *name, char *const *words, int count, bool set);
/* Makes the next yes depend on the options that decide which records of these topics stay. */
void ctl_retention_watch(const ctl *c, const ctl_topics *topics);
/* Returns why a line is refused if the topic's retention may delete its record at once, else NULL. `yes` counts only if the
 * topic's options cannot be read. A run writes to one topic. */
const char *ctl_retention_refusal(const char *topic, int64_t time_ms, bool yes);

#endif
