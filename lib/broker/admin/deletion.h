/* The parts of a deletion that restores and purges use too. Owner: as admin.c says. */
#ifndef CNK_ADMIN_DELETION_H
#define CNK_ADMIN_DELETION_H

#include "broker/admin/admin.h"

/* On the caller's shard: copies the context's principal into admin->undo. ENOMEM. */
int cnk_admin_undo_asked_by(cnk_admin *admin, const cnk_context *context);

/* On shard 0: adds the topic's deletion to the command. Returns the time until which it can be restored. */
int64_t cnk_admin_add_hide(const cnk_admin *admin, const cnk_meta_topic *topic, int64_t now_ms, int64_t undo_ms,
                           cnk_meta_command *command);
void cnk_admin_add_purge(const cnk_broker *broker, const cnk_meta_topic *topic, cnk_meta_command *command);
/* Returns whether the topic exceeds the limit of deleted partitions, with the others of its request. Older deletions give way. */
bool cnk_admin_deletion_exceeds_limit(const cnk_meta_topic *topic, size_t other_partitions);

#endif
