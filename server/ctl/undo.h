/* Deleted topics: what a deletion means, and the commands that list, restore and purge. They use the node's HTTP port. */
#ifndef CTL_UNDO_H
#define CTL_UNDO_H

#include <chronik/node.h>

#include "admin.h"

/* The broker's word on a topic's deletion, before it happens. */
typedef struct ctl_outlook {
    bool known;     /* false: the broker is no Chronik, or its HTTP port is out of reach */
    bool anonymous; /* the command has neither the admin key nor a login */
    char id[32];
    int64_t restorable_for_ms; /* 0: the deletion is final */
    char final[256];           /* says why */
} ctl_outlook;

/* Keeps a copy of the command line, for ctl_undo_tell_deleted. */
void ctl_undo_init(const ctl *c);
/* For a topic that is missing. If the HTTP port says that it can be restored, it tells the user so, and returns true. */
bool ctl_undo_tell_deleted(const char *topic);
/* Says, after a deletion for good, whether older deletions of these names can still be restored. */
void ctl_undo_tell_older(const ctl_topics *topics, const ctl_outlook *outlooks);

/* Returns one outlook for each topic. It never ends the program. */
const ctl_outlook *ctl_undo_outlooks(const ctl *c, const ctl_topics *topics);
/* Says, before the question, whether the deletions could be undone. */
void ctl_undo_foretell(const ctl_topics *topics, const ctl_outlook *outlooks);
/* Says of each topic whose change has no error that it is deleted, and until when it can be restored or why not. */
void ctl_undo_tell(const ctl *c, const ctl_change *changes, const ctl_outlook *outlooks, int count);
/* Returns whether only the HTTP port can delete the topic for good. Ends the program if that port is out of reach. */
bool ctl_undo_needs_purge(const char *topic, const ctl_outlook *outlook);
/* Deletes the topic of this name and id for good. Returns false after it has said why that failed. */
bool ctl_undo_delete_for_good(const ctl *c, const char *topic, const char *id);
/* Says on standard error how much these options of a topic will delete, if the node tells. */
void ctl_undo_tell_expiry(const ctl *c, const char *topic, const char *query);

int ctl_topic_list_deleted(const ctl *c);
/* These two get the node's options, and a command line without them. */
int ctl_topic_restore_run(const ctl *c, const chronik_config *node);
int ctl_topic_purge_run(const ctl *c, const chronik_config *node);

/* For completion: the names of the deleted topics, or with `ids` the ids of those that the command line names. */
void ctl_deleted_each(const ctl *c, bool ids, void (*offer)(const char *word, const char *doc));

#endif
