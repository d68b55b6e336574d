/* Stored records that cannot be read. Each damaged place is counted, and logged once with its location and the remedy.
 *
 * Readers come to the same place again and again, on several shards. So the broker remembers the places that it has
 * logged, as hashes of the partition and of the text that describes the place. That text names the file and the damaged
 * offsets. It never names the reader's own offset, so it is the same for all readers. The table only grows. A place
 * that finds no room in it is counted each time, and not logged.
 *
 * In a cluster the replica is noted, and controller/repair.c replaces it. So is a replica whose log has diverged.
 *
 * Any shard's thread. */
#include <stdio.h>
#include <string.h>

#include "broker/shard/damage.h"
#include "broker/shard/messages.h"
#include "broker/shard/peers.h"
#include "broker/shard/problems.h"
#include "broker/shard/query_replica.h"
#include "broker/shard/scrub.h"
#include "broker/shard/tiered.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/meta/stream_names.h"

#define PATIENCE_ROUNDS 30u             /* for so long readers are told to try again: another node is about to lead */
#define SHUNNED_NS UINT64_C(3000000000) /* a damaged replica reports once a second */

enum { NEW_PLACE, KNOWN_PLACE, NO_ROOM };
typedef enum outlook { NO_REPAIR, REPAIR_LATE, REPAIR_SOON } outlook;

static int note_place(cnk_broker *broker, uint64_t stream, const char *text);
static outlook note_read(cnk_shard *shard, uint64_t stream, int64_t offset, int code);
static const char *remedy(bool far, int code);
static bool is_damage(int code);

int cnk_shard_damaged(cnk_shard *shard, uint64_t stream, int64_t offset, const chronik_error *why) {
    int32_t number = 0;
    if (why->code == CHRONIK_ENOMEM) return CHRONIK_ENOMEM;
    const cnk_log_cold *cold = shard->broker->options.cold;
    const bool far = cold && cold->is_far && cold->is_far(cold->self, stream, offset);
    if (why->code == CHRONIK_ECORRUPT && far && atomic_load(&shard->broker->lacks_store))
        return CHRONIK_ESTORAGE; /* the segment is in the right store */
    /* Clients raise the first, and retry the second. */
    const bool corrupt = why->code == CHRONIK_ECORRUPT || why->code == CHRONIK_EUNSUPPORTEDFORMAT;
    const outlook repair = note_read(shard, stream, offset, why->code);
    const int answer = corrupt && repair != REPAIR_SOON ? CHRONIK_ECORRUPTMESSAGE : CHRONIK_ESTORAGE;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(shard->image, stream, &number);
    if (topic == NULL) return answer; /* deleted while it was read, and its files with it */
    if (far && !corrupt &&
        why->code != CHRONIK_EUNSUPPORTED) { /* the store is away, and its objects are as they were */
        cnk_shard_problem(shard, CNK_PROBLEM_READ_FAILING, topic->name,
                          "readers of topic %s, partition %d wait at offset %lld: %s", topic->name, (int)number,
                          (long long)offset, why->text);
        return answer;
    }
    const int place = note_place(shard->broker, stream, why->text);
    if (place == KNOWN_PLACE) return answer;
    if (why->code == CHRONIK_EAGAIN || why->code == CHRONIK_EACCES) { /* they are as they were; clients ask again */
        if (place == NEW_PLACE)
            cnk_shard_notice(shard, why->code, "readers of topic %s, partition %d wait at offset %lld: %s", topic->name,
                             (int)number, (long long)offset, why->text);
        return answer;
    }
    cnk_counter_add(&shard->stats.damaged_places, 1);
    if (!repair && !far && is_damage(why->code)) cnk_shard_scrub_remember(shard, stream, offset);
    if (place == NO_ROOM) return answer;
    char text[CNK_META_NAMED_BYTES];
    const bool groups = topic->internal && strcmp(topic->name, CNK_COORD_GROUPS_TOPIC) == 0;
    char line[CNK_META_NAMED_BYTES + CNK_NOTICE_TEXT];
    snprintf(line, sizeof line, "topic %s, partition %d, offset %lld: records cannot be read: %s. %s%s", topic->name,
             (int)number, (long long)offset, cnk_meta_name_streams(shard->image, stream, why->text, text),
             groups ? "Consumer groups whose offsets are in this partition wait for it. " : "",
             repair ? "Another node takes over, and this replica is rebuilt from it" : remedy(far, why->code));
    if (repair || !is_damage(why->code))
        cnk_shard_notice(shard, CHRONIK_ECORRUPT, "%s", line);
    else
        cnk_shard_problem(shard, CNK_PROBLEM_DATA_DAMAGED, topic->name, "%s", line);
    return answer;
}

/* Slots are taken in order, and never given back. */
static int note_place(cnk_broker *broker, uint64_t stream, const char *text) {
    uint64_t key = cnk_hash_u64(stream ^ cnk_hash_bytes(text, strlen(text)));
    if (key == 0) key = 1;
    for (size_t i = 0; i < CNK_DAMAGED_PLACES_MAX; i++) {
        uint64_t found = 0;
        if (atomic_compare_exchange_strong(&broker->damaged[i], &found, key)) return NEW_PLACE;
        if (found == key) return KNOWN_PLACE;
    }
    return NO_ROOM;
}

static const char *remedy(bool far, int code) {
    if (far && code == CHRONIK_ECORRUPT) return "See A LOST SEGMENT in chronik-recovery(7)";
    switch (code) {
    case CHRONIK_ECORRUPT:
        return "Consumers get CORRUPT_MESSAGE there until they seek past it. Stop chronikd, and run `chronikd fsck` to "
               "list all damage. A backup may have the records: see chronik-recovery(7). Else `chronikd fsck cut` "
               "(files in wal) or `chronikd fsck quarantine` (packs) gives it up";
    case CHRONIK_EUNSUPPORTED: return "A newer chronikd can read them";
    case CHRONIK_EUNSUPPORTEDFORMAT: return "Consumers that use Fetch 4 or later can read them";
    default: return "The disk may be failing: the system's log says more";
    }
}

/* ---- replicas that are to be replaced ---- */

static bool is_damage(int code) { return code == CHRONIK_ECORRUPT || code == CHRONIK_EIO; }

/* NULL: no memory. */
static cnk_damage *note_replica(cnk_nodes *n, uint64_t stream) {
    cnk_damage *d = cnk_map_get(&n->damage.by_stream, stream);
    if (d) return d;
    d = cnk_calloc(1, sizeof *d);
    if (d == NULL || cnk_map_put(&n->damage.by_stream, stream, d) != 0) {
        cnk_free(d);
        return NULL;
    }
    *d = (cnk_damage){.nodes = n, .stream = stream, .round = n->round};
    cnk_list_push_back(&n->damage.all, &d->node);
    return d;
}

static bool has_other_voter(const cnk_partition *p) {
    const cnk_voter *query = cnk_shard_query_learner(p);
    return cnk_replica_config_of(p->replica)->new_.count > 1 ||
           (query && query->node == p->shard->broker->options.node_id);
}

void cnk_shard_damage_found(cnk_broker *broker, uint64_t stream) {
    if (broker->nodes && stream == CNK_META_STREAM) {
        broker->nodes->renewal.damaged = true;
        cnk_shard_meta_repair_after(broker->nodes, 0);
        return;
    }
    cnk_partition *p = broker->nodes ? cnk_shard_partition(cnk_shard_owner(broker, stream), stream) : NULL;
    if (cnk_partition_has_replica(p) && has_other_voter(p)) p->damaged = note_replica(p->shard->nodes, stream) != NULL;
}

void cnk_shard_damage_confirm_offline(cnk_partition *p) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
    p->damaged = true;
    if (topic == NULL || p->life == CNK_LIFE_DROPPING) return;

    const cnk_meta_partition *placed = &topic->partitions[p->number];
    if (placed->replica_count == 1 && cnk_shard_has(p->shard, placed))
        cnk_shard_problem(p->shard, CNK_PROBLEM_DATA_DAMAGED, topic->name,
                          "partition %d of topic %s is offline: its only replica is damaged, so no node can repair it",
                          (int)p->number, topic->name);
}

void cnk_shard_damage_offline(cnk_broker *broker, cnk_wal_stream *stream) {
    const uint64_t id = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
    cnk_damage *d = broker->nodes ? note_replica(cnk_nodes_of(broker, id), id) : NULL;
    if (d) d->offline = stream;
}

/* Other replicas have the same objects in the store, so they cannot help with those. */
static outlook note_own(cnk_shard *shard, uint64_t stream, int64_t offset) {
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    if (p == NULL || p->replica == NULL) return NO_REPAIR;
    const bool local = offset >= cnk_shard_tiered_local_start(p);
    if (local) cnk_shard_damage_found(shard->broker, stream);
    const cnk_damage *d = local ? cnk_map_get(&shard->nodes->damage.by_stream, stream) : NULL;
    const outlook o = d == NULL                                          ? NO_REPAIR
                      : shard->nodes->round - d->round < PATIENCE_ROUNDS ? REPAIR_SOON
                                                                         : REPAIR_LATE;
    atomic_store(&p->leader->damage_stays, o != REPAIR_SOON);
    return o;
}

typedef struct finding {
    cnk_tour tour;
    uint64_t stream;
    int64_t offset;
} finding;

static void on_finding(cnk_tour *tour, cnk_shard *owner) {
    const finding *f = CNK_CONTAINER(tour, finding, tour);
    if (!owner->stopping) (void)note_own(owner, f->stream, f->offset);
}

/* A reader on another shard than the partition's tells that one, and goes by its last verdict. */
static outlook note_read(cnk_shard *shard, uint64_t stream, int64_t offset, int code) {
    const cnk_log_cold *cold = shard->broker->options.cold;
    const size_t owner = cnk_shard_owner(shard->broker, stream)->index;
    int32_t number = 0;
    if (shard->nodes == NULL || !is_damage(code)) return NO_REPAIR;
    if (owner == shard->index) return note_own(shard, stream, offset);
    const cnk_meta_topic *topic = cnk_shard_peers_topic(shard->image, stream, &number);
    if (topic == NULL || (cold && cold->is_far && cold->is_far(cold->self, stream, offset))) return NO_REPAIR;
    finding *f = shard->stopping ? NULL : cnk_malloc(sizeof *f);
    if (f) {
        *f = (finding){{.visit = on_finding}, stream, offset};
        cnk_shard_tour(shard, &f->tour, owner, owner + 1);
    }
    const cnk_meta_partition *mp = &topic->partitions[number];
    return mp->replica_count < 2 ? NO_REPAIR : atomic_load(&mp->leader->damage_stays) ? REPAIR_LATE : REPAIR_SOON;
}

bool cnk_shard_damage_of_entries(cnk_shard *shard, const cnk_replica *r, uint64_t index, int code) {
    const uint64_t stream = cnk_replica_stream_id(r);
    cnk_tier *tier = shard->broker->options.tier;
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    if (!is_damage(code) || (p && cnk_shard_tiered_pass_gap(p) != 0)) return false;
    if (index < cnk_replica_first_index(r)) return false; /* it has been deleted meanwhile */
    if (tier && cnk_tier_unstored_index(tier, stream, index) > index) return false;
    cnk_shard_damage_found(shard->broker, stream);
    return true;
}

/* Other metadata may give the same ids to other partitions and producers, so nothing on this node can be trusted. */
static void stop_node(cnk_broker *broker) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_error(&why, CHRONIK_ECORRUPT, 0,
              "this node's metadata differs from the majority's. Move its data directory aside, start it empty, and "
              "run `chronikd cluster replace-node %d`. Partitions whose only replica is here are lost then",
              (int)broker->options.node_id);
    cnk_wal_fence(broker->wal, &why);
}

static int32_t node_of(const cnk_shard *shard, const cnk_replica *r, uint64_t member) {
    const cnk_voters *voters = &cnk_replica_config_of(r)->new_;
    const cnk_node_set all = cnk_shard_peers_of(shard->broker, shard->image);
    for (size_t i = 0; i < voters->count; i++)
        if (cnk_replica_member(&voters->voter[i]) == member) return voters->voter[i].node;
    for (size_t i = 0; i < all.count; i++)
        if (cnk_replica_member(&all.voter[i]) == member) return all.voter[i].node;
    return -1;
}

enum { STREAM_NAME_BYTES = 300 };

static void name_stream(const cnk_shard *shard, uint64_t stream, char ret_name[STREAM_NAME_BYTES]) {
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    const cnk_meta_topic *topic = p ? cnk_meta_topic_any_by_id(shard->image, &p->topic_id) : NULL;
    if (p)
        snprintf(ret_name, STREAM_NAME_BYTES, "partition %d of topic %s", (int)p->number,
                 topic ? topic->name : "(deleted)");
    else
        snprintf(ret_name, STREAM_NAME_BYTES, "%s", stream == CNK_META_STREAM ? "the metadata" : "a partition");
}

/* A follower hears late of a commit, and a crash forgets the last second's. So any truncated record may have been acknowledged. */
void cnk_shard_damage_truncated(cnk_shard *shard, const cnk_replica *r, uint64_t committed, int64_t end_offset) {
    static const char doubt[] = "which the leader lacks. That is normal after a failover. But if a node has lost "
                                "fsynced data, they may have been acknowledged";
    const int64_t first_offset = cnk_wal_stream_state(cnk_replica_stream(r))->next_offset;
    char name[STREAM_NAME_BYTES];
    name_stream(shard, cnk_replica_stream_id(r), name);

    if (committed > 0)
        cnk_shard_notice(shard, CHRONIK_ECORRUPT,
                         "%s gives up %llu committed entries, which the leader lacks; another node has lost synced "
                         "data, so check its disk and whether it was started on an older copy of its data",
                         name, (unsigned long long)committed);
    else if (end_offset > first_offset)
        cnk_shard_notice(shard, CHRONIK_ENOTLEADER, "%s gives up its records at offsets %lld to %lld, %s", name,
                         (long long)first_offset, (long long)end_offset - 1, doubt);
    else if (cnk_replica_stream_id(r) == CNK_META_STREAM)
        cnk_shard_notice(shard, CHRONIK_ENOTLEADER, "%s gives up its last changes, %s", name, doubt);
}

static const char *const consequences[] = {[CNK_DIFFERS_IN_TAIL] = "this node gives up its newest entries",
                                           [CNK_DIFFERS_FROM_VOTER] = "its vote is ignored",
                                           [CNK_DIFFERS_FROM_LEADER] = "it is not followed"};

void cnk_shard_damage_diverged(cnk_shard *shard, const cnk_replica *r, cnk_replica_difference what,
                               const chronik_raft_message *m) {
    const uint64_t stream = cnk_replica_stream_id(r);
    const int32_t node = node_of(shard, r, m->from);
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    char name[STREAM_NAME_BYTES];
    name_stream(shard, stream, name);
    if (what != CNK_DIFFERS_FROM_MAJORITY) {
        cnk_shard_notice(shard, CHRONIK_ECORRUPT,
                         "%s has diverged: node %d contradicts this log, so %s. Some node has lost synced data, or "
                         "was started on an older copy of it. Start all nodes: the majority's log stays",
                         name, (int)node, consequences[what]);
    } else if (stream == CNK_META_STREAM) {
        stop_node(shard->broker);
    } else if (p) {
        cnk_leader_set(p->leader, (cnk_leader){node, (int32_t)m->term}); /* this node may have led the same term */
        cnk_shard_damage_found(shard->broker, stream);
        cnk_shard_notice(shard, CHRONIK_ECORRUPT, "%s gives up its log, since the majority has another one: %s", name,
                         p->damaged ? "it is copied anew, and records that only this node has are lost"
                                    : "it is not served here. Replace this node");
    }
}

void cnk_shard_damage_free(cnk_nodes *n, cnk_damage *d) {
    cnk_map_remove(&n->damage.by_stream, d->stream);
    cnk_list_remove(&d->node);
    cnk_list_remove(&d->call.node);
    cnk_free(d);
}

void cnk_shard_damages_free(cnk_nodes *n) {
    while (!cnk_list_empty(&n->damage.all))
        cnk_shard_damage_free(n, CNK_CONTAINER(n->damage.all.next, cnk_damage, node));
    cnk_map_free(&n->damage.by_stream);
}

void cnk_shard_damage_shun(cnk_partition *p, int32_t node) {
    p->shunned.node = node;
    p->shunned.until_ns = cnk_shard_now_ns(p->shard) + SHUNNED_NS;
}

bool cnk_shard_damage_is_shunned(const cnk_partition *p, int32_t node) {
    return p->shunned.node == node && cnk_shard_now_ns(p->shard) < p->shunned.until_ns;
}
