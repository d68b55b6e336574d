/* An observer has an ordinary replica of the metadata, but is no member of its group. So Raft's core sends it nothing, and this file does:
 *
 *     a probe: do you have this entry? ─► yes ─► the committed entries behind it, one APPEND at a time
 *                                      └► no ──► a probe further back, or the advice to copy the state (metadata_repair.c)
 *
 * The advice is only the shorter way. Once an observer has followed it, it gets all later entries, however many they are, and from packs
 * if need be (catch_up.c). Otherwise each copy could be out of date before it arrives.
 *
 * Invariants
 *  - Observers get only committed entries, and their answers count for nothing.
 *  - The messages are Raft's own, so the observer checks terms, logs and tags as a follower does, and can become a learner at any time.
 *  - Nothing here is durable. A new leader begins with probes.
 *
 * Owner: shard 0's thread. */
#include "broker/controller/observers.h"

#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/mem.h"
#include "replication/meta/roles.h"

enum {
    LOOK_TICKS = 4,
    HEARTBEAT_LOOKS = 2,
    PROBE_LOOKS = 2,    /* without an answer, a probe is sent again */
    APPEND_LOOKS = 10,  /* likewise after entries */
    RENEW_LOOKS = 10,   /* between two advices to the same observer */
    RENEWS_MAX = 4,     /* advices in one look */
    LAG_MAX = 1000,     /* entries; an observer that lacks more copies the state, once */
    HISTORY_MAX = 64,   /* likewise for a new one */
    SILENCE_TICKS = 60, /* then an observer knows no leader */
    OUTDATED_ROUNDS = 5
};

typedef struct observer {
    uint64_t member; /* 0: the node is a member, or down */
    int32_t node;
    uint64_t index;      /* the next APPEND goes on behind this entry */
    uint64_t copy_index; /* its copy has this entry at least; 0: none was advised */
    bool matches;        /* the observer is known to have that entry */
    uint8_t patience;    /* looks that are left for an answer; 0: none is expected */
    uint8_t renew_pause; /* looks */
} observer;

typedef struct cnk_feed {
    uint32_t term, looks, renews;
    observer at[CNK_META_NODES_MAX]; /* by the node's place in the image */
} feed;

static cnk_replica *replica_of(const cnk_nodes *n) { return cnk_publisher_replica(n->broker->publisher); }
static const cnk_wal_state *state_of(const cnk_replica *r) { return cnk_wal_stream_state(cnk_replica_stream(r)); }

static uint64_t end_of(const cnk_replica *r) { return cnk_replica_commit_index(r); }

/* NULL: this node does not lead in the feed's term. */
static feed *feed_of(const cnk_nodes *n) {
    feed *f = n->controller->observers.feed;
    const bool leads = cnk_replica_role_of(replica_of(n)) == CNK_ROLE_LEADER && !cnk_nodes_shard(n)->stopping;
    return f && leads && f->term == cnk_replica_term(replica_of(n)) ? f : NULL;
}

static void send_message(const cnk_nodes *n, chronik_raft_message *m) {
    cnk_replica_stamp(replica_of(n), m);
    cnk_cluster_send(n->cluster, replica_of(n), m);
}

static void advise_copy(const cnk_nodes *n, feed *f, observer *o) {
    if (o->renew_pause == 0 && f->renews < RENEWS_MAX) {
        cnk_shard_rpc_renew(n, o->node, CNK_META_STREAM, o->index);
        o->renew_pause = RENEW_LOOKS;
        f->renews++;
        if (o->copy_index == 0) o->copy_index = end_of(replica_of(n));
    }
    o->index = end_of(replica_of(n));
    o->matches = false;
    o->patience = 1;
}

static uint32_t entries_that_fit(const cnk_nodes *n, const chronik_raft_message *m) {
    const uint32_t bytes_max = cnk_replica_message_bytes(cnk_nodes_shard(n)->replicas);
    uint64_t bytes = 0;
    uint32_t count = 0;
    for (cnk_wal_place place; m->index + count < m->commit; count++) {
        if (cnk_replica_sent(replica_of(n), m, m->index + count + 1, &place) != 0) break;
        bytes += place.entry.len;
        if (count > 0 && bytes > bytes_max) break;
    }
    return count;
}

static void send_next(const cnk_nodes *n, feed *f, observer *o) {
    const cnk_replica *r = replica_of(n);
    chronik_raft_message m;
    cnk_wal_place place;
    if (o->patience > 0 || (o->matches && o->index == end_of(r)) || cnk_replica_append_of(r, o->member, &m) != 0)
        return;
    const uint64_t lag_max = o->index <= 1 ? HISTORY_MAX : LAG_MAX; /* each node writes the first entry itself */
    const bool has_copy = o->copy_index != 0 && o->index >= o->copy_index;
    if (has_copy && o->index < cnk_replica_released_index(r) && n->broker->options.tier) {
        cnk_controller_catch_up_begin(n->broker, r, o->member);
        return;
    }
    if (o->index < cnk_replica_released_index(r) || (!has_copy && end_of(r) - o->index > lag_max)) {
        advise_copy(n, f, o);
        return;
    }
    if (cnk_replica_sent(r, &m, o->index, &place) == 0)
        m.log_term = place.entry.term; /* else it is the last released one */
    m.index = o->index;
    m.commit = end_of(r);
    m.count = o->matches ? entries_that_fit(n, &m) : 0;
    o->patience = m.count > 0 ? APPEND_LOOKS : PROBE_LOOKS;
    send_message(n, &m);
}

static void send_heartbeat(const cnk_nodes *n, const observer *o) {
    chronik_raft_message m;
    if (cnk_replica_append_of(replica_of(n), o->member, &m) != 0) return;
    m.type = CHRONIK_RAFT_HEARTBEAT;
    m.index = state_of(replica_of(n))->last_index;
    m.log_term = 0;
    m.commit = o->matches ? o->index : 0;
    send_message(n, &m);
}

static void take_reply(observer *o, const chronik_raft_message *reply, uint64_t end) {
    if (reply->type == CHRONIK_RAFT_HEARTBEAT_REPLY) {
        if (o->patience == 0 && reply->index < o->index) o->matches = false; /* its core is a new one */
    } else if (reply->flags & CHRONIK_RAFT_REFUSED) {
        if (reply->index != o->index || o->index == 0) return;
        o->index = reply->hint < o->index ? reply->hint : o->index - 1;
        o->matches = false;
        o->patience = 0;
    } else if (!o->matches || reply->index > o->index) {
        o->index = reply->index < end ? reply->index : end;
        o->matches = true;
        o->patience = 0;
    }
}

void cnk_controller_observers_reply(cnk_nodes *n, const chronik_raft_message *reply) {
    feed *f = feed_of(n);
    if (f == NULL || reply->term != f->term) return;
    if (reply->type != CHRONIK_RAFT_APPEND_REPLY && reply->type != CHRONIK_RAFT_HEARTBEAT_REPLY) return;
    for (observer *o = f->at; o < f->at + CNK_META_NODES_MAX; o++) {
        if (o->member != reply->from) continue;
        if (reply->type == CHRONIK_RAFT_APPEND_REPLY) cnk_controller_catch_up_answered(n->broker, replica_of(n), reply);
        take_reply(o, reply, end_of(replica_of(n)));
        send_next(n, f, o);
    }
}

/* A node that has got another place in the image begins with a probe again. */
static void feed_all(const cnk_nodes *n, feed *f) {
    const cnk_meta_nodes *all = cnk_nodes_shard(n)->image->nodes;
    for (size_t i = 0; i < CNK_META_NODES_MAX; i++) {
        const cnk_voter *who = i < all->count ? &all->at[i].who : NULL;
        observer *o = &f->at[i];
        if (who == NULL || who->node == n->broker->options.node_id || !cnk_cluster_up(n->cluster, who->node) ||
            cnk_replica_has_member(replica_of(n), cnk_replica_member(who))) {
            o->member = 0;
            continue;
        }
        if (o->member != cnk_replica_member(who))
            *o = (observer){.member = cnk_replica_member(who), .node = who->node, .index = end_of(replica_of(n))};
        send_next(n, f, o);
    }
}

static void look(const cnk_nodes *n, feed *f) {
    f->renews = 0;
    f->looks++;
    for (observer *o = f->at; o < f->at + CNK_META_NODES_MAX; o++) {
        if (o->member == 0) continue;
        if (o->renew_pause > 0) o->renew_pause--;
        if (o->patience > 0 && --o->patience == 0) {
            o->matches = false;
            if (o->index < cnk_replica_released_index(replica_of(n))) o->index = end_of(replica_of(n));
        }
        if (f->looks % HEARTBEAT_LOOKS == 0) send_heartbeat(n, o);
    }
}

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, observers.due)->nodes;
    feed *f = feed_of(n);
    if (f) look(n, f);
    cnk_controller_observers_feed(n);
}

/* Of three nodes all are to vote, so a new one becomes a learner at once. */
static bool has_observers(const cnk_nodes *n) {
    const cnk_meta_image *image = cnk_nodes_shard(n)->image;
    if (image->nodes == NULL || image->nodes->count <= CNK_META_JOB_NODES_MIN) return false;
    for (size_t i = 0; i < image->nodes->count; i++)
        if (!cnk_replica_has_member(replica_of(n), cnk_replica_member(&image->nodes->at[i].who))) return true;
    return false;
}

void cnk_controller_observers_feed(cnk_nodes *n) {
    cnk_controller *c = n->controller;
    const bool wanted = cnk_replica_leads(replica_of(n)) && !cnk_nodes_shard(n)->stopping && has_observers(n);
    if (!wanted || feed_of(n) == NULL) {
        cnk_free(c->observers.feed);
        c->observers.feed = wanted ? cnk_calloc(1, sizeof(feed)) : NULL; /* without memory, the next look tries again */
        if (c->observers.feed) c->observers.feed->term = cnk_replica_term(replica_of(n));
    }
    if (!wanted) return;
    feed *f = feed_of(n);
    if (f) feed_all(n, f);
    c->observers.due.fire = on_due;
    if (c->observers.due.slot == 0) cnk_shard_peers_after(n, &c->observers.due, LOOK_TICKS);
}

/* ---- the observer's side ---- */

void cnk_controller_observers_round(cnk_nodes *n) {
    const cnk_broker_options *o = &n->broker->options;
    uint32_t *rounds = &n->controller->observers.leaderless_rounds;
    if (!cnk_replica_has_member(replica_of(n), cnk_replica_member(&(cnk_voter){o->node_id, o->directory_id})))
        cnk_replica_leader_expire(replica_of(n), SILENCE_TICKS);
    *rounds = cnk_broker_controller(n->broker) < 0 ? *rounds + 1 : 0;
    cnk_controller_observers_feed(n);
}

bool cnk_controller_observers_outdated(const cnk_nodes *n) {
    size_t ahead = 0;
    if (n->controller->observers.leaderless_rounds < OUTDATED_ROUNDS) return false;
    for (size_t i = 0; i < n->known_count; i++)
        ahead += n->known[i].down_ns == 0 && n->known[i].version > cnk_replica_commit_index(replica_of(n));
    return ahead > 0 && ahead * 2 >= n->known_count;
}
