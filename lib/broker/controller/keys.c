/* From CNK_META_KEYS_LEVEL on, the metadata has the key of each node. A node needs connections to get that metadata, so a key
 * counts if one of these has it:
 *
 *     the keyring     the keys of the first contact, and later those of the committed metadata. It is stored beside the log
 *     the head        only until the node has caught up, since a start knows of no commit
 *     a told keyring  from a node that counts already, while that node's metadata is newer than this one's
 *
 * So a node that was away learns of new and replaced nodes from any member that it still knows.
 *
 * CNK_ASK_KEYS: u64 version of the sender's metadata · its keyring.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/keys.h"

#include "broker/shard/publish.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "replication/meta/features.h"

#define TELL_NS UINT64_C(500000000) /* between two keyrings for one node */

static const cnk_meta_image *committed(const cnk_nodes *n) {
    return cnk_meta_image_now(cnk_publisher_meta(n->broker->publisher));
}

bool cnk_controller_keys_are_recorded(void *arg) {
    const cnk_nodes *n = arg;
    const cnk_keyring *keyring = n->broker->options.keyring;
    CNK_ASSERT(cnk_nodes_is_first(n));

    return keyring && (keyring->count > 0 || cnk_meta_has_keys(cnk_nodes_head(n)));
}

bool cnk_controller_key_is_known(void *arg, const cnk_uuid *directory, const cnk_uuid *key) {
    const cnk_nodes *n = arg;
    const cnk_keys *keys = &n->controller->keys;
    cnk_keyring head;
    CNK_ASSERT(cnk_controller_keys_are_recorded(arg));

    if (cnk_keyring_has(n->broker->options.keyring, directory, key)) return true;
    if (keys->told_version > committed(n)->version && cnk_keyring_has(&keys->told, directory, key)) return true;
    if (n->confirmed && n->broker->options.keyring->count > 0) return false;

    cnk_keyring_of_image(cnk_nodes_head(n), &head);
    return cnk_keyring_has(&head, directory, key);
}

void cnk_controller_keys_update(cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    const cnk_meta_image *image = committed(n);
    cnk_keys *keys = &n->controller->keys;
    cnk_keyring now;
    if (!o->keyring || !n->confirmed || !image->nodes) return;

    cnk_keyring_of_image(image, &now);
    const bool has_changed = !cnk_keyring_equal(&now, o->keyring);
    if (has_changed || keys->since_version == 0) keys->since_version = image->version;
    if (!has_changed) return;

    *o->keyring = now;
    o->keyring_changed(o->hook_arg);
}

/* A node that is still starting tells its head, since the others may need that to elect a leader. */
void cnk_controller_keys_tell(cnk_nodes *n, int32_t node, uint64_t its_version) {
    const cnk_meta_image *image = n->confirmed ? committed(n) : cnk_nodes_head(n);
    cnk_keys *keys = &n->controller->keys;
    uint64_t *due_ns = &keys->due_ns[(uint32_t)node % CNK_CLUSTER_NODES_MAX];
    const uint64_t now_ns = cnk_shard_now_ns(n->shard);
    const uint64_t since_version = keys->since_version > 0 ? keys->since_version : image->version;
    if (!n->broker->options.keyring || !cnk_meta_has_keys(image) || its_version >= since_version) return;
    if (now_ns < *due_ns) return;
    *due_ns = now_ns + TELL_NS;

    cnk_keyring keyring;
    uint8_t bytes[sizeof image->version + CNK_KEYRING_BYTES_MAX];
    cnk_writer w;
    cnk_keyring_of_image(image, &keyring);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_le64(&w, image->version);
    cnk_keyring_write(&keyring, &w);
    cnk_shard_rpc_notify(n, node, CNK_ASK_KEYS, &w);
}

/* The last keyring replaces a newer one too, since versions go back in a recovery. Its sender tells it again. */
int cnk_controller_keys_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    cnk_keys *keys = &n->controller->keys;
    const uint64_t version = cnk_read_le64(&question);
    if (cnk_keyring_read(&question, &keys->told) != 0) return CHRONIK_EPROTO;

    keys->told_version = version;
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

bool cnk_controller_key_is_new(const cnk_meta_node *known, const cnk_stranger *waiting) {
    return known && cnk_uuid_equal(&known->who.directory, &waiting->who.directory) &&
           !cnk_uuid_is_zero(&waiting->key) && !cnk_uuid_equal(&known->key, &waiting->key);
}

void cnk_controller_keys_record(const cnk_nodes *n, const cnk_meta_image *head, cnk_meta_command *command) {
    const chronik_io *io = n->broker->io;
    cnk_uuid salt;
    CNK_ASSERT(!cnk_meta_has_keys(head));

    for (size_t i = 0; i < head->nodes->count; i++) {
        cnk_meta_node node = head->nodes->at[i];
        node.key = cnk_cluster_claim(n->cluster, node.who.node).key;
        cnk_meta_command_node(command, &node);
    }

    io->entropy(io->entropy_self, salt.bytes, sizeof salt.bytes);
    cnk_meta_command_salt(command, &head->cluster_id, &salt);
}
