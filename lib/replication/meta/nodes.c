/* The nodes of a cluster, and the founders of partitions.
 *
 * NODE, a record of the metadata: i32 node · 16 directory · u16 host length · host · u16 port · u16 rack length · rack. In place of what
 * was known of the node. Then, where one of them is not zero: u8 flags (1, 2, 4: meta.h; 128: it is none any more) · u16 host length · host · u16 WAL port ·
 * u16 Raft port, for the other nodes. Then, once the node has registered them: its own host and ports for other nodes, in the same form ·
 * u8 count · each listener: u16 length · name · u8 protocol · u16 length · host · u16 port.
 * Then, from CNK_META_KEYS_LEVEL on: 16 fingerprint of its key. The own host before it is empty if the node has not registered.
 * The flags also have 16 × the role, and 64 if it is drained. The flag 8 says that the former directory (16) follows the flags.
 *
 * Founders stand behind a TOPIC and behind PARTITIONS: u8 count · each: i32 node · 16 directory. They are the same in all replicas, whatever
 * has become of the nodes by then, so all write the same first entry. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

enum { FORMER = 8, ROLE_SHIFT = 4, ROLE_BITS = 3 << ROLE_SHIFT, DRAINED = 64, GONE = 128 };

void cnk_meta_nodes_unref(cnk_meta_nodes *nodes) {
    if (nodes && atomic_fetch_sub_explicit(&nodes->refs, 1, memory_order_acq_rel) == 1) cnk_free(nodes);
}

const cnk_meta_node *cnk_meta_node_find(const cnk_meta_image *image, int32_t id) {
    for (size_t low = 0, high = image->nodes ? image->nodes->count : 0; low < high;) {
        const size_t middle = (low + high) / 2;
        const cnk_meta_node *node = &image->nodes->at[middle];
        if (node->who.node == id) return node;
        if (node->who.node < id)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static void write_text(cnk_writer *w, const char *text) {
    const size_t len = strlen(text);
    cnk_write_le16(w, (uint16_t)len);
    cnk_write_bytes(w, text, len);
}

static void write_voter(const cnk_voter *v, cnk_writer *w) {
    cnk_write_le32(w, (uint32_t)v->node);
    cnk_write_bytes(w, v->directory.bytes, sizeof v->directory.bytes);
}

static void write_link(const cnk_meta_link *link, cnk_writer *w) {
    write_text(w, link->host);
    cnk_write_le16(w, link->wal);
    cnk_write_le16(w, link->raft);
}

void cnk_meta_node_write(const cnk_meta_node *node, cnk_writer *w) {
    const bool replaced = !cnk_uuid_is_zero(&node->former);
    const bool has_key = !cnk_uuid_is_zero(&node->key);
    const uint8_t flags =
        (uint8_t)(node->flags | (replaced ? FORMER : 0) | node->role << ROLE_SHIFT | (node->drained ? DRAINED : 0));
    write_voter(&node->who, w);
    write_text(w, node->host);
    cnk_write_le16(w, node->port);
    write_text(w, node->rack);
    if (flags == 0 && !node->link.host[0] && !node->own.host[0] && !has_key) return;
    cnk_write_u8(w, flags);
    if (replaced) cnk_write_uuid(w, &node->former);
    write_link(&node->link, w);
    if (!node->own.host[0] && !has_key) return;
    write_link(&node->own, w);
    cnk_write_u8(w, node->listener_count);
    for (const cnk_meta_listener *l = node->listeners; l < node->listeners + node->listener_count; l++) {
        write_text(w, l->name);
        cnk_write_u8(w, l->protocol);
        write_text(w, l->host);
        cnk_write_le16(w, l->port);
    }
    if (has_key) cnk_write_uuid(w, &node->key);
}

static void read_text(cnk_reader *r, char *to, size_t size) {
    const uint16_t len = cnk_read_le16(r);
    const uint8_t *p = len < size ? cnk_read_bytes(r, len) : NULL;
    if (p == NULL) {
        cnk_reader_fail(r);
        return;
    }
    memcpy(to, p, len);
    to[len] = 0;
}

static void read_voter(cnk_reader *r, cnk_voter *ret) {
    ret->node = (int32_t)cnk_read_le32(r);
    const uint8_t *id = cnk_read_bytes(r, sizeof ret->directory.bytes);
    if (id) memcpy(ret->directory.bytes, id, sizeof ret->directory.bytes);
}

static void read_link(cnk_reader *r, cnk_meta_link *ret) {
    read_text(r, ret->host, sizeof ret->host);
    ret->wal = cnk_read_le16(r);
    ret->raft = cnk_read_le16(r);
}

static void read_registered(cnk_reader *r, cnk_meta_node *ret) {
    read_link(r, &ret->own);
    const uint8_t count = cnk_read_u8(r);
    if (count > CNK_META_LISTENERS_MAX) cnk_reader_fail(r);
    while (r->error == 0 && ret->listener_count < count) {
        cnk_meta_listener *l = &ret->listeners[ret->listener_count++];
        read_text(r, l->name, sizeof l->name);
        l->protocol = cnk_read_u8(r);
        read_text(r, l->host, sizeof l->host);
        l->port = cnk_read_le16(r);
    }

    if (cnk_reader_left(r) >= sizeof ret->key) ret->key = cnk_read_uuid(r);
    if (!ret->own.host[0] && cnk_uuid_is_zero(&ret->key)) cnk_reader_fail(r);
}

int cnk_meta_node_read(cnk_reader *body, cnk_meta_node *ret, bool *ret_gone) {
    *ret = (cnk_meta_node){.port = 0};
    read_voter(body, &ret->who);
    read_text(body, ret->host, sizeof ret->host);
    ret->port = cnk_read_le16(body);
    read_text(body, ret->rack, sizeof ret->rack);
    if (cnk_reader_left(body) > 0) {
        const uint8_t flags = cnk_read_u8(body);
        ret->flags = (uint8_t)(flags & ~(FORMER | ROLE_BITS | DRAINED));
        ret->role = (uint8_t)((flags & ROLE_BITS) >> ROLE_SHIFT);
        ret->drained = flags & DRAINED;
        if (flags & FORMER) ret->former = cnk_read_uuid(body);
        read_link(body, &ret->link);
    }
    if (cnk_reader_left(body) > 0) read_registered(body, ret);
    *ret_gone = ret->flags & GONE;
    return body->error != 0 || ret->who.node < 0 ? CHRONIK_ECORRUPT : 0;
}

int cnk_meta_node_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_node node;
    const cnk_meta_nodes *old = image->nodes;
    const size_t before = old ? old->count : 0;
    size_t at = 0;
    bool gone;
    if (cnk_meta_node_read(body, &node, &gone) != 0) return CHRONIK_ECORRUPT;
    while (at < before && old->at[at].who.node < node.who.node) at++;
    const bool known = at < before && old->at[at].who.node == node.who.node;
    if (before + !known > CNK_META_NODES_MAX || (gone && !known)) return CHRONIK_ECORRUPT;
    cnk_meta_nodes *nodes = cnk_calloc(1, sizeof *nodes + (before + 1) * sizeof nodes->at[0]);
    if (nodes == NULL) return CHRONIK_ENOMEM;
    atomic_init(&nodes->refs, 1);
    nodes->count = before + !known - gone;
    if (at > 0) memcpy(nodes->at, old->at, at * sizeof nodes->at[0]);
    if (!gone) nodes->at[at] = node;
    const size_t rest = at + known;
    if (rest < before) memcpy(nodes->at + at + !gone, old->at + rest, (before - rest) * sizeof nodes->at[0]);
    cnk_meta_nodes_unref(image->nodes);
    image->nodes = nodes;
    return 0;
}

void cnk_meta_founders_write(const cnk_voter *founders, uint8_t count, cnk_writer *w) {
    cnk_write_u8(w, count);
    for (size_t i = 0; i < count; i++) write_voter(&founders[i], w);
}

cnk_meta_founder_list *cnk_meta_founders_new(const cnk_voter *founders, uint8_t count) {
    cnk_meta_founder_list *list = cnk_malloc(sizeof *list + count * sizeof *founders);
    if (list == NULL) return NULL;
    list->count = count;
    memcpy(list->voter, founders, count * sizeof *founders);
    return list;
}

int cnk_meta_founders_read(cnk_meta_topic *topic, cnk_reader *body) {
    cnk_node_set all = {.count = topic->founders ? topic->founders->count : 0};
    if (topic->founders) memcpy(all.voter, topic->founders->voter, all.count * sizeof all.voter[0]);
    const uint8_t count = cnk_read_u8(body);
    for (uint8_t i = 0; i < count && body->error == 0; i++) {
        cnk_voter v = {0};
        uint8_t at = 0;
        read_voter(body, &v);
        while (at < all.count && all.voter[at].node != v.node) at++;
        if (at == CNK_META_NODES_MAX) return CHRONIK_ECORRUPT;
        topic->refounded |= at < all.count && !cnk_uuid_equal(&all.voter[at].directory, &v.directory);
        all.voter[at] = v;
        if (at == all.count) all.count++;
    }
    if (body->error != 0) return CHRONIK_ECORRUPT;
    const cnk_meta_founder_list *copy = cnk_meta_founders_new(all.voter, all.count);
    if (copy == NULL) return CHRONIK_ENOMEM;
    cnk_free((void *)(uintptr_t)topic->founders);
    topic->founders = copy;
    return 0;
}

bool cnk_meta_may_found(const cnk_meta_topic *topic, int32_t partition, const cnk_voter *node) {
    const bool online = topic->partitions[partition].state == CNK_PARTITION_ONLINE;
    const cnk_meta_move *move = cnk_meta_move_of(topic, partition);
    cnk_voters founders;
    if (!cnk_meta_founders(topic, partition, &founders)) { /* a single node's, from before the cluster */
        const cnk_meta_move since = cnk_meta_move_begin(topic, partition);
        return cnk_meta_list_has(&since.stayed, node->node);
    }
    if (online && (topic->refounded || (move && !cnk_meta_list_has(&move->stayed, node->node)))) return false;
    for (size_t i = 0; i < founders.count; i++)
        if (founders.voter[i].node == node->node && cnk_uuid_equal(&founders.voter[i].directory, &node->directory))
            return true;
    return false;
}

bool cnk_meta_founders(const cnk_meta_topic *topic, int32_t partition, cnk_voters *ret) {
    const cnk_meta_list nodes = cnk_meta_move_begin(topic, partition).founders;
    *ret = (cnk_voters){0};
    for (unsigned n = 0; topic->founders && n < nodes.count; n++)
        for (size_t i = 0; i < topic->founders->count; i++)
            if (topic->founders->voter[i].node == nodes.node[n]) ret->voter[ret->count++] = topic->founders->voter[i];
    return ret->count > 0;
}
