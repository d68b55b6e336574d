/* A tenant's share of the metadata's limits. Each check returns 0, or refuses the item. Shard 0 of the metadata's leader. */
#ifndef CNK_ADMIN_SHARES_H
#define CNK_ADMIN_SHARES_H

#include "broker/admin/admin.h"
#include "broker/shard/holder.h"

/* The options of groups, as far as one request has looked at them. Zeroed at first. */
typedef struct cnk_group_growth {
    size_t groups, bytes;         /* that the request adds */
    size_t own_groups, own_bytes; /* that its tenant had before */
    bool is_counted;
} cnk_group_growth;

int cnk_admin_check_view_share(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_image *head);
int cnk_admin_check_group_share(const cnk_admin *admin, cnk_admin_item *item, const cnk_meta_image *head,
                                cnk_group_growth *growth);

#endif
