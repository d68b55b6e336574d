/* Reads descriptions of topics and groups, and repeats calls after transient errors. For the program's threads. */
#ifndef CNK_JOBQUEUE_DESCRIBE_H
#define CNK_JOBQUEUE_DESCRIBE_H

#include <stdbool.h>

#include <chronik/node.h>

/* Sleeps briefly and returns true, until 30 s after `began_ns`. */
bool cnk_jobqueue_pauses(uint64_t began_ns);
/* Does the same if the error is transient, and otherwise returns false. */
bool cnk_jobqueue_retries(int error, uint64_t began_ns);

/* Returns the last value of this name, borrowed from the description. Returns "" if there is none. NULL-safe. */
const char *cnk_jobqueue_value(const chronik_event *description, const char *name);
/* Returns an option of the group from the description of a queue's topic, as cnk_jobqueue_value does. */
const char *cnk_jobqueue_stored(const chronik_event *topic, const char *option);

/* Returns whether the description of a queue's topic shows share.order=key. NULL-safe. */
bool cnk_jobqueue_is_ordered(const chronik_event *topic);

/* The trouble of a queue whose group is no share group. Its argument is the queue's name. */
#define CNK_JOBQUEUE_GROUP_IS_TAKEN                                                                                    \
    "no worker can join, because the group %s is not a share group. Give the queue another name, or delete that "      \
    "group if it is unused: chronik-ctl group delete GROUP"

/* Returns whether a description is that of a group that workers cannot join. NULL-safe. */
bool cnk_jobqueue_group_is_taken(const chronik_event *group);

#endif
