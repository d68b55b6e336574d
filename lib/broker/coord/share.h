/* Share groups (KIP-932) in the machine of groups. Owner: the instance's shard. */
#ifndef CNK_COORD_SHARE_H
#define CNK_COORD_SHARE_H

#include "broker/coord/parts.h"

extern const cnk_part_kind cnk_share_kind;

/* The steps of CNK_GROUP_SHARE_TOPICS, _RESET and _FORGET. */
int cnk_share_list_topics(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
int cnk_share_reset(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
int cnk_share_forget(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
void cnk_share_cancel(const cnk_groups *m, const cnk_group_request *call);
/* Lists the share groups that have had a member within the call's retention_ms, with a row for each of their topics. */
int cnk_share_list_workers(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

#endif
