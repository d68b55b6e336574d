/* Purges that the broker makes by itself. For any shard's thread, on any node. */
#ifndef CNK_ADMIN_OWN_PURGE_H
#define CNK_ADMIN_OWN_PURGE_H

#include "broker/shard/shard.h"
#include "broker/shard/undo_state.h"

typedef struct cnk_own_purge {
    cnk_purge_reason reason;
    const char *text;                    /* for the log, as in "topic t is purged: TEXT"; copied */
    const cnk_meta_topic *const *topics; /* deleted ones. Only these deletions are meant, and none after a restore */
    size_t topic_count;                  /* topics beyond the limit of one request are left out */
    cnk_wait *wait;                      /* runs at the end, with the first error; may be NULL */
} cnk_own_purge;

/* Begins the purge, and returns CNK_PENDING, or an error. After an error `wait` does not run. */
int cnk_admin_own_purge(cnk_shard *shard, const cnk_own_purge *purge);

#endif
