/* A node's addresses in the metadata: how it registers them, and which one a client is told. Pure. */
#ifndef CNK_META_ADDRESSES_H
#define CNK_META_ADDRESSES_H

#include "replication/meta/meta.h"

/* Returns whether `known` has the addresses, the rack and the role in `says`. */
bool cnk_meta_node_is_current(const cnk_meta_node *known, const cnk_meta_node *says);
/* Changes `known` so that it has them. */
void cnk_meta_node_update(cnk_meta_node *known, const cnk_meta_node *says);
/* Returns whether the node has registered another address for nodes than `own`. */
bool cnk_meta_node_has_moved(const cnk_meta_node *known, const cnk_meta_link *own);

/* Returns the node's listener of this name, in any case, or NULL. */
const cnk_meta_listener *cnk_meta_listener_find(const cnk_meta_node *node, cnk_text name);

/* Gives the address of `other` for a client of the listener `name` on `self`; borrowed. A name that `self` lacks stands
 * for its main listener. `self` NULL: this node has left the cluster. False: `other` has no listener for that
 * client. */
bool cnk_meta_node_address(const cnk_meta_node *self, cnk_text name, const cnk_meta_node *other, const char **ret_host,
                           uint16_t *ret_port);

#endif
