/* See addresses.h. */
#include "replication/meta/addresses.h"

#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "replication/meta/roles.h"

/* ---- registering ------------------------------------------------------------------------------------------------- */

static bool same_link(const cnk_meta_link *a, const cnk_meta_link *b) {
    return a->wal == b->wal && a->raft == b->raft && strcmp(a->host, b->host) == 0;
}

static bool same_listener(const cnk_meta_listener *a, const cnk_meta_listener *b) {
    return a->port == b->port && a->protocol == b->protocol && strcmp(a->name, b->name) == 0 &&
           strcmp(a->host, b->host) == 0;
}

bool cnk_meta_node_is_current(const cnk_meta_node *known, const cnk_meta_node *says) {
    if (known->port != says->port || strcmp(known->host, says->host) != 0 || strcmp(known->rack, says->rack) != 0)
        return false;
    if (known->role != says->role) return false;
    bool same = same_link(&known->own, &says->own) && known->listener_count == says->listener_count;
    for (size_t i = 0; same && i < says->listener_count; i++)
        same = same_listener(&known->listeners[i], &says->listeners[i]);
    return same;
}

bool cnk_meta_node_has_moved(const cnk_meta_node *known, const cnk_meta_link *own) {
    return known->own.host[0] && own->host[0] && !same_link(&known->own, own);
}

/* Others dial a node's own address only after a move. Until then their lists hold, which may lead through a proxy. */
void cnk_meta_node_update(cnk_meta_node *known, const cnk_meta_node *says) {
    memcpy(known->host, says->host, sizeof known->host);
    memcpy(known->rack, says->rack, sizeof known->rack);
    known->port = says->port;
    if (cnk_meta_node_has_moved(known, &says->own)) known->link = says->own;
    known->own = says->own;
    known->listener_count = says->listener_count;
    memcpy(known->listeners, says->listeners, sizeof known->listeners);
    if (cnk_meta_role_stores(says->role) && !cnk_meta_role_stores(known->role)) {
        known->flags |= CNK_NODE_FILLS;
        known->drained = false;
    }
    known->role = says->role;
}

/* ---- telling clients --------------------------------------------------------------------------------------------- */

const cnk_meta_listener *cnk_meta_listener_find(const cnk_meta_node *node, cnk_text name) {
    for (const cnk_meta_listener *l = node->listeners; name.len > 0 && l < node->listeners + node->listener_count; l++)
        if (strlen(l->name) == name.len && strncasecmp(l->name, name.p, name.len) == 0) return l;
    return NULL;
}

static const cnk_meta_listener *namesake(const cnk_meta_node *node, const cnk_meta_listener *l) {
    return cnk_meta_listener_find(node, (cnk_text){l->name, strlen(l->name)});
}

/* A single listener often has no name but its protocol's. So it matches the main listener of a node that has been given several. */
static bool mains_match(const cnk_meta_node *self, const cnk_meta_node *other) {
    if (other->listener_count == 0 || (self->listener_count == 1 && other->listener_count == 1)) return true;
    return (self->listener_count == 1 || other->listener_count == 1) &&
           self->listeners->protocol == other->listeners->protocol && !namesake(self, other->listeners);
}

bool cnk_meta_node_address(const cnk_meta_node *self, cnk_text name, const cnk_meta_node *other, const char **ret_host,
                           uint16_t *ret_port) {
    const cnk_meta_listener *mine = self ? cnk_meta_listener_find(self, name) : NULL;
    if (!mine && self && self->listener_count > 0) mine = self->listeners;
    const cnk_meta_listener *found = mine ? namesake(other, mine) : cnk_meta_listener_find(other, name);
    if (!found && mine && (mine != self->listeners || !mains_match(self, other))) return false;
    *ret_host = found ? found->host : other->host;
    *ret_port = found ? found->port : other->port;
    return true;
}
