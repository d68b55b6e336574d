/* Decides which keys of other nodes count, and keeps the node's keyring up to date. Shard 0's thread. */
#ifndef CNK_CONTROLLER_KEYS_H
#define CNK_CONTROLLER_KEYS_H

#include "broker/controller/controller.h"

/* Returns whether only recorded keys count. It serves as cnk_cluster_hooks.has_keyring. */
bool cnk_controller_keys_are_recorded(void *nodes);
/* Returns whether the key is recorded for that directory. It serves as cnk_cluster_hooks.knows_key. */
bool cnk_controller_key_is_known(void *nodes, const cnk_uuid *directory, const cnk_uuid *key);

/* Takes the keyring from the committed metadata, once the node has caught up. Call it after each change. */
void cnk_controller_keys_update(cnk_nodes *nodes);
/* Sends the keyring to a node whose metadata is so old that it may lack a key. Call it for each beat. */
void cnk_controller_keys_tell(cnk_nodes *nodes, int32_t node, uint64_t its_version);
/* Takes such a keyring, and answers. Returns 0 or EPROTO. */
int cnk_controller_keys_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* Returns whether the waiting node is a member that still has its data directory, but another key. */
bool cnk_controller_key_is_new(const cnk_meta_node *known, const cnk_stranger *waiting);
/* Adds the raise to CNK_META_KEYS_LEVEL: the key that each node shows now, and a new salt for cookies. All nodes are up. */
void cnk_controller_keys_record(const cnk_nodes *nodes, const cnk_meta_image *head, cnk_meta_command *command);

#endif
