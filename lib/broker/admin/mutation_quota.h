/* Limits on creating and deleting partitions. */
#ifndef CNK_ADMIN_MUTATION_QUOTA_H
#define CNK_ADMIN_MUTATION_QUOTA_H

#include "broker/admin/admin.h"

/* On the caller's shard: copies who asks. ENOMEM. */
int cnk_admin_asked_by(cnk_admin *admin, const cnk_context *context, bool lenient);
/* On shard 0: the item is to delete, or to make, so many partitions. 0, or it is refused: EBUSY by the quota, EPOLICY by the limit. */
int cnk_admin_mutate(cnk_admin *admin, cnk_admin_item *item, int32_t partitions);
int cnk_admin_make(cnk_admin *admin, cnk_admin_item *item, int32_t partitions);
/* Refuses the item with EPOLICY if no stream ids are left for new partitions. */
int cnk_admin_check_stream_ids(const cnk_admin *admin, cnk_admin_item *item);
uint64_t cnk_admin_maker(const cnk_admin *admin); /* for cnk_meta_command_maker */
/* The same for a new topic, which its maker owns. A restricted user gets no topic by merely using it first, and a scheduling topic
 * belongs to the owner of its target. */
uint64_t cnk_admin_first_maker(const cnk_admin *admin, const cnk_admin_item *item);

#endif
