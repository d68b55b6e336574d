/* Asks all coordinators for their groups at once, so that those that do not answer cost one deadline together.
 * The shard's thread. */
#ifndef CNK_REQUEST_GROUP_LIST_H
#define CNK_REQUEST_GROUP_LIST_H

#include "broker/request/op_groups.h"
#include "platform/base/mem.h"

typedef struct cnk_group_list {
    void (*done)(struct cnk_group_list *list);
    void *arg;
    /* NULL: all groups. Else the name and id of a topic, borrowed: only the groups whose readers may have begun
     * without that topic's offsets. With a zero id: those whose members read that name. */
    cnk_coord_topic *chosen_by;
    int64_t workers_ms; /* above 0: only the share groups with a member within so long, once for each of their topics */
    cnk_group_call *calls; /* one for each partition of __consumer_offsets, with its groups or its error */
    size_t count, open;
} cnk_group_list;

/* Returns ENOMEM; or 0, and calls `done` once, perhaps from inside. Borrows the context. `calls` is in the arena. */
int cnk_request_group_list(cnk_shard *shard, const cnk_context *context, cnk_arena *arena, cnk_group_list *list);
/* Cancels the calls under way. It is harmless for a zeroed or ended list. */
void cnk_request_group_list_cancel(cnk_group_list *list);
/* Frees the groups' names. Call it once, in or after `done`. */
void cnk_request_group_list_end(cnk_group_list *list);

#endif
