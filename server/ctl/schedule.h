/* Scheduled records: `produce --at` and `--in`, `schedule list`, `get` and `cancel`. */
#ifndef CTL_SCHEDULE_H
#define CTL_SCHEDULE_H

#include <chronik/node.h>

#include "commands.h"
#include "platform/base/bytes.h"

typedef struct ctl_due {
    bool is_given;
    int64_t at_ms;    /* 0: the delay counts */
    int64_t delay_ms; /* from the moment that a record is sent */
} ctl_due;

/* The meaning of a scheduled record's key. */
typedef enum ctl_key_role {
    CTL_KEY_IS_ID,     /* a later record with the key replaces this one */
    CTL_KEY_IS_ORDER,  /* the target is an ordered queue, and the record has no id */
    CTL_KEY_IS_UNKNOWN /* the broker does not tell */
} ctl_key_role;

/* Reads --at or --in. Ends the program if they are wrong. */
ctl_due ctl_due_of(const ctl *c);
/* Returns the due time of a record that is sent now. */
int64_t ctl_due_ms(const ctl_due *due);
/* Returns the scheduling topic for the command's topic, and creates a missing one. Ends the program if there can be none.
 * `ret_target` gets the topic that has the records in the end. */
const char *ctl_schedule_topic(const ctl *c, char **ret_target);
/* Returns the meaning of keys for a command that names the target of this scheduling topic. */
ctl_key_role ctl_schedule_key_role(const ctl *c, const char *topic, const char *target);
/* Returns whether the topic's options can be read, and have schedule.target. */
bool ctl_schedule_is_topic(const char *topic);
/* Warns if records wait, or may wait unseen, for a topic that is about to be deleted. */
void ctl_schedule_warn_of_waiting(const ctl *c, const char *target);
/* Cancels the records with these keys, in every version of the target's key schema but the one with `kept_id`. Keys that are null
 * are skipped. Returns NULL, or why it has failed. */
const char *ctl_schedule_cancel_keys(const chronik_config *node, const char *topic, const cnk_text *keys, size_t count,
                                     int32_t kept_id);

int ctl_schedule_list_run(const ctl *c, const chronik_config *node);
int ctl_schedule_get_run(const ctl *c, const chronik_config *node);
int ctl_schedule_cancel_run(const ctl *c, const chronik_config *node);

#endif
