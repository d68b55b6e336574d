/* Partitions get the members that they are to have.
 *
 *     the metadata: which nodes are to have it ──► the partition's leader: lets them in as learners, when they ask ──► all of them keep
 *     up: they vote, and whoever is not wanted goes ──► the metadata: it has moved
 *
 * What is wanted may change at any time: the next step goes from what there is to what is wanted then. A node whose directory is another one
 * than it was is another member. voters.c chooses the metadata's own members. A query node joins in the same way, and stays a learner.
 *
 * Only the leader says who is a member. A node that has a replica and hears of no leader asks; so it learns that it is none any more, though it was
 * away when that was decided.
 *
 * Owner: the shard's thread. */
#include "broker/admin/topics.h"
#include "broker/controller/state.h"
#include "platform/base/mem.h"
#include "broker/controller/admission.h"
#include "broker/controller/auto_balance.h"
#include "broker/controller/balancer.h"
#include "broker/controller/catch_up.h"
#include "broker/controller/controller.h"
#include "broker/controller/forced_reconfig.h"
#include "broker/controller/leader_relay.h"
#include "broker/controller/observers.h"
#include "broker/controller/readiness.h"
#include "broker/controller/reassignment.h"
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/snapshot_send.h"
#include "broker/controller/voters.h"
#include "broker/controller/waiting.h"
#include "platform/problem/list.h"
#include "replication/meta/roles.h"
#include "broker/request/fetch.h"
#include "broker/request/produce.h"
#include "broker/request/rack_reads.h"
#include "broker/shard/damage.h"
#include "broker/request/producer_ids.h"
#include "broker/shard/features.h"
#include "broker/shard/hand_over.h"
#include "broker/shard/isr.h"
#include "broker/shard/messages.h"
#include "broker/shard/peers.h"
#include "broker/shard/publish.h"
#include "broker/shard/query_replica.h"
#include "broker/shard/rpc_client.h"

#define FOLLOWER_LOOKS 32u    /* in a round, for a replica to ask about */
#define TURN_PAUSE_NS 200000u /* between the pieces of a round */
#define NEWS_MAX 10000u       /* partitions in one entry of the metadata */
#define NEWS_TICKS 2u         /* for which their news is collected */

static bool has(const cnk_voters *set, const cnk_voter *who) {
    for (size_t i = 0; i < set->count; i++)
        if (set->voter[i].node == who->node && cnk_uuid_equal(&set->voter[i].directory, &who->directory)) return true;
    return false;
}

static bool same(const cnk_voters *a, const cnk_voters *b) {
    for (size_t i = 0; i < a->count; i++)
        if (!has(b, &a->voter[i])) return false;
    return a->count == b->count;
}

static void add(cnk_voters *set, const cnk_voter *who) {
    if (set->count < CNK_REPLICA_VOTERS_MAX && !has(set, who)) set->voter[set->count++] = *who;
}

/* False: one of the nodes is not known. */
static bool wanted_of(const cnk_nodes *n, const cnk_meta_partition *mp, cnk_voters *ret) {
    *ret = (cnk_voters){.count = 0};
    for (unsigned i = 0; i < mp->replica_count; i++) {
        const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_shard(n)->image, mp->replicas[i]);
        if (node == NULL) return false;
        add(ret, &node->who);
    }
    return true;
}

/* ---- the leader's side -------------------------------------------------------------------------------------------------- */

static bool caught_up(const cnk_replica *r, const cnk_voter *who) {
    return cnk_replica_keeps_up(r, cnk_replica_member(who));
}

/* Whoever leads and is not to stay gives the lead to one who is, if there is one: without that the others would notice only after a while.
 * If that keeps failing, it takes itself out all the same. */
static bool hands_over(cnk_shard *shard, cnk_replica *r, const cnk_voters *wanted, const cnk_voter *self) {
    const cnk_voters *now = &cnk_replica_config_of(r)->new_;
    if (has(wanted, self) || cnk_replica_hands_over_in_vain(r)) return false;

    for (const cnk_voter *w = wanted->voter; w < wanted->voter + wanted->count; w++) {
        if (!has(now, w) || !caught_up(r, w) || cnk_shard_peers_is_too_early(shard->nodes, r, w->node)) continue;
        if (cnk_shard_hand_over(shard, r, cnk_replica_member(w))) return true;
    }
    return false;
}

static void configure(cnk_nodes *n, cnk_replica *r, const cnk_replica_config *next) {
    const cnk_replica_config *now = cnk_replica_config_of(r);
    if ((same(&next->new_, &now->new_) && same(&next->learners, &now->learners)) ||
        !cnk_shard_feature_ready(cnk_nodes_shard(n), CNK_FEATURE_MEMBERS))
        return;
    (void)cnk_replica_configure(r, next); /* else in the next round */
}

/* A change to voters of whom most are down would never commit, and could not be taken back. */
static bool waits_for_majority(cnk_nodes *n, const cnk_voters *wanted) {
    size_t down = 0;
    int32_t named = -1;
    for (const cnk_voter *w = wanted->voter; w < wanted->voter + wanted->count; w++) {
        if (cnk_cluster_up(n->cluster, w->node)) continue;
        named = w->node;
        down++;
    }
    if (down * 2 < wanted->count) return false;

    cnk_problem_raise(n->broker->options.problems, CNK_PROBLEM_MOVE_WAITING, "reassignment",
                      "a move waits for node %d, which is down, since its new replicas would have no majority",
                      (int)named);
    return true;
}

/* `new_ones`: whoever is missing has never had a log of the group, and may be let in without being asked. `query`: stays a learner; may be NULL. */
static void tend(cnk_nodes *n, cnk_replica *r, const cnk_voters *wanted, const cnk_voter *query, bool new_ones) {
    const cnk_broker_options *o = &n->broker->options;
    const cnk_voter self = {o->node_id, o->directory_id};
    if (cnk_replica_role_of(r) != CNK_ROLE_LEADER || !cnk_replica_settled(r)) return;
    const cnk_replica_config *now = cnk_replica_config_of(r);
    cnk_replica_config next = {.new_ = now->new_};
    bool ready = true;
    for (size_t i = 0; i < wanted->count; i++) {
        const cnk_voter *w = &wanted->voter[i];
        if (has(&next.new_, w)) continue;
        const bool learns = has(&now->learners, w);
        if (learns || new_ones) add(&next.learners, w);
        ready = ready && learns && caught_up(r, w);
    }
    if (ready && !same(&now->new_, wanted) && waits_for_majority(n, wanted)) ready = false;
    if (ready) next = (cnk_replica_config){.new_ = *wanted};
    if (query && !has(wanted, query)) add(&next.learners, query);
    if (!ready || !hands_over(n->shard, r, wanted, &self)) configure(n, r, &next);
}

/* The metadata has the voters that it is to have. */
static bool has_its_voters(const cnk_nodes *n) {
    const cnk_replica *r = cnk_publisher_replica(n->broker->publisher);
    const cnk_voters all = cnk_controller_voters_wanted(n);
    return cnk_replica_settled(r) && same(&cnk_replica_config_of(r)->new_, &all);
}

/* What has become of a partition: it is where it is to be, which counts once the metadata is there, too; or (`left`, a node) a member
 * begins anew, and so has not belonged to it all the time. */
typedef struct move_news {
    cnk_tour tour;
    cnk_uuid topic_id;
    int32_t partition, left;
    cnk_meta_list replicas;
} move_news;

/* Returns the partition's stream, and its move after the news. 0: the metadata knows it already, or it is to go elsewhere now. */
static uint64_t move_after(const cnk_nodes *n, const move_news *m, cnk_meta_move *ret_move) {
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(cnk_nodes_head(n), &m->topic_id);
    if (topic == NULL || m->partition < 0 || m->partition >= topic->partition_total) return 0;

    const cnk_meta_partition *p = &topic->partitions[m->partition];
    cnk_meta_move move = cnk_meta_move_begin(topic, m->partition);
    if (p->replica_count != m->replicas.count ||
        memcmp(p->replicas, m->replicas.node, p->replica_count * sizeof p->replicas[0]) != 0 ||
        (m->left < 0 ? move.previous.count == 0 || !has_its_voters(n) : !cnk_meta_list_has(&move.stayed, m->left)))
        return 0;

    if (m->left < 0) move.previous.count = 0;
    cnk_meta_list others = {.count = 0};
    for (unsigned i = 0; i < move.stayed.count; i++)
        if (move.stayed.node[i] != m->left) others.node[others.count++] = move.stayed.node[i];
    cnk_meta_move_left(&move, m->left < 0 ? &m->replicas : &others);

    *ret_move = move;
    return p->stream;
}

void cnk_controller_reassign_forget_news(cnk_nodes *n) {
    move_news *m;
    for (size_t it = 0; (m = cnk_map_next(&n->controller->news.by_stream, &it)) != NULL;) cnk_free(m);
    cnk_map_free(&n->controller->news.by_stream);
}

/* Every node copies a topic for each commit that changes it, so the news of many partitions share one entry. */
static void propose_news(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, news.due)->nodes;
    cnk_publisher *pub = n->broker->publisher;
    cnk_meta_command command;
    cnk_meta_command_init(&command);
    cnk_shard_feature_add_members(n->broker, &command);

    bool any = false;
    const move_news *m;
    for (size_t it = 0; (m = cnk_map_next(&n->controller->news.by_stream, &it)) != NULL;) {
        cnk_meta_move move;
        if (move_after(n, m, &move) == 0) continue;
        cnk_meta_command_target(&command, &m->topic_id, &m->replicas, &move);
        any = true;
    }

    uint64_t index;
    if (any && !n->shard->stopping)
        (void)cnk_meta_propose(cnk_publisher_meta(pub), cnk_publisher_replica(pub), &command, &index);
    cnk_meta_command_free(&command);
    cnk_controller_reassign_forget_news(n);
}

/* An entry has one piece of news for a partition, since a second would undo the first. News that is dropped is told again. */
static void note(cnk_nodes *n, const move_news *m) {
    cnk_map *all = &n->controller->news.by_stream;
    cnk_meta_move move;
    const uint64_t stream = move_after(n, m, &move);
    if (stream == 0) return;

    move_news *copy = all->count < NEWS_MAX && !cnk_map_get(all, stream) ? cnk_memdup(m, sizeof *m) : NULL;
    if (copy && cnk_map_put(all, stream, copy) != 0) cnk_free(copy);
    if (n->controller->news.due.slot == 0) cnk_shard_peers_after(n, &n->controller->news.due, NEWS_TICKS);
}

int cnk_controller_reassign_moved(cnk_nodes *n, const cnk_asked *asked, cnk_reader r) {
    move_news m = {.topic_id = cnk_read_uuid(&r)};
    m.partition = (int32_t)cnk_read_le32(&r);
    m.left = (int32_t)cnk_read_le32(&r);
    m.replicas.count = cnk_read_u8(&r);
    if (m.replicas.count > CNK_META_REPLICAS_MAX) return CHRONIK_EPROTO;
    for (unsigned i = 0; i < m.replicas.count; i++) m.replicas.node[i] = (int32_t)cnk_read_le32(&r);
    if (r.error != 0) return CHRONIK_EPROTO;
    note(n, &m);
    cnk_cluster_answer(n->cluster, asked, 0, NULL);
    return 0;
}

/* On shard 0. 16 topic id · i32 partition · i32 who begins anew (-1: nobody) · u8 replicas · i32 node for each */
static void pass_on(cnk_tour *tour, cnk_shard *first) {
    const move_news *m = CNK_CONTAINER(tour, move_news, tour);
    const int32_t leader = cnk_broker_controller(first->broker);
    uint8_t bytes[128];
    cnk_writer w;
    if (first->stopping) return;
    if (leader == first->broker->options.node_id) {
        note(first->nodes, m);
        return;
    }
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_uuid(&w, &m->topic_id);
    cnk_write_le32(&w, (uint32_t)m->partition);
    cnk_write_le32(&w, (uint32_t)m->left);
    cnk_write_u8(&w, m->replicas.count);
    for (unsigned i = 0; i < m->replicas.count; i++) cnk_write_le32(&w, (uint32_t)m->replicas.node[i]);
    cnk_shard_rpc_notify(first->nodes, leader, CNK_ASK_MOVED, &w);
}

/* Unless it is heard, it is told again. */
static void tell(cnk_nodes *n, const cnk_meta_topic *topic, int32_t partition, int32_t left) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    move_news news = {{.visit = pass_on}, topic->id, partition, left, cnk_meta_replicas_of(p)}, *copy;
    if (cnk_nodes_is_first(n))
        pass_on(&news.tour, n->shard);
    else if (!n->shard->stopping && (copy = cnk_memdup(&news, sizeof news)) != NULL)
        cnk_shard_tour(n->shard, &copy->tour, 0, 1);
}

/* Producers whose batches are committed may still wait for min.insync.replicas. */
static void answer_producers(cnk_nodes *n, uint64_t stream) {
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), stream);
    if (cnk_partition_has_replica(p)) cnk_produce_committed(p, cnk_replica_commit_index(p->replica));
}

/* Other nodes name the last leader until they hear of the next. That may be this node, even from before its start. So while it knows no
 * leader, it says in each round that it is none. Thousands of partitions take turns, or that would delay their elections. */
static void disclaim(const cnk_nodes *n, const cnk_partition *p) {
    if (cnk_replica_shard_is_crowded(p->shard->replicas) && (p->stream + n->round) % CNK_ROUNDS_IN_A_SWEEP != 0) return;
    if (cnk_leader_of(p->leader).id < 0 && !(p->replica && cnk_replica_leads(p->replica)))
        cnk_cluster_lead(n->cluster, -1, p->stream, CNK_CLUSTER_RESIGNED, &(cnk_meta_list){.count = 0});
}

/* A dismissed directory never catches up, so the other new members do not wait for it. But the group keeps its number of voters. */
static cnk_voters without_dismissed(const cnk_nodes *n, const cnk_voters *wanted, const cnk_voters *now) {
    cnk_voters others = {.count = 0};
    for (const cnk_voter *v = wanted->voter; v < wanted->voter + wanted->count; v++)
        if (has(now, v) || !cnk_meta_is_dismissed(cnk_nodes_shard(n)->image, v)) add(&others, v);
    return others.count >= now->count ? others : *wanted;
}

static bool is_led_elsewhere(const cnk_partition *p) {
    return cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) != CNK_ROLE_LEADER;
}

static bool is_stale(const cnk_partition *p) {
    return is_led_elsewhere(p) && (p->controller->unwanted || cnk_replica_is_deserted(p->replica));
}

static bool is_wanted_here(const cnk_partition *p, const cnk_meta_partition *mp) {
    const cnk_voter *query = cnk_shard_query_learner(p);
    return cnk_shard_has(p->shard, mp) || (query && query->node == p->shard->broker->options.node_id);
}

/* Learners besides the query replica. */
static bool has_newcomers(const cnk_partition *p) {
    return cnk_replica_config_of(p->replica)->learners.count > (cnk_shard_query_learner(p) ? 1 : 0);
}

/* A replaced directory never answers, though its node is up. It would keep each group awake until that has its copy. */
static void silence_replaced(const cnk_nodes *n, cnk_replica *r) {
    const cnk_voters *voters = &cnk_replica_config_of(r)->new_;
    for (size_t i = 0; i < voters->count; i++) {
        const cnk_voter *who = &voters->voter[i];
        const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_shard(n)->image, who->node);
        if (node && !cnk_uuid_equal(&node->who.directory, &who->directory))
            cnk_replica_silent(r, cnk_replica_member(who));
    }
}

static void tend_members(cnk_nodes *n, const cnk_meta_topic *topic, const cnk_partition *p) {
    const cnk_meta_partition *mp = &topic->partitions[p->number];
    cnk_voters wanted;
    if (mp->replicas[0] != n->broker->options.node_id) n->controller->away_round = n->round;
    if (mp->state != CNK_PARTITION_ONLINE || !wanted_of(n, mp, &wanted)) return;
    const cnk_replica_config *now = cnk_replica_config_of(p->replica);
    const cnk_meta_move move = cnk_meta_move_begin(topic, p->number);
    if (cnk_nodes_shard(n)->image->dismissed.count > 0) wanted = without_dismissed(n, &wanted, &now->new_);
    const bool there = same(&now->new_, &wanted) && !has_newcomers(p);
    if (!there) silence_replaced(n, p->replica);
    if (!there) tend(n, p->replica, &wanted, cnk_shard_query_learner(p), false);
    if (there && move.previous.count > 0 && cnk_replica_settled(p->replica)) tell(n, topic, p->number, -1);
}

/* The only replica of a partition has no group that could sleep. */
static bool is_at_rest(const cnk_meta_topic *topic, const cnk_partition *p) {
    const cnk_meta_move *move = cnk_meta_move_of(topic, p->number);
    if (p->replica == NULL || (move && move->previous.count > 0) || has_newcomers(p)) return false;
    return cnk_replica_is_asleep(p->replica) || topic->partitions[p->number].replica_count == 1;
}

static cnk_attention tend_partition(cnk_nodes *n, const cnk_meta_topic *topic, int32_t number) {
    const cnk_meta_partition *mp = &topic->partitions[number];
    if (!cnk_nodes_owns(n, mp->stream)) return CNK_PARTITION_QUIET;
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), mp->stream);
    if (p) p->controller->unwanted = !is_wanted_here(p, mp);
    const bool leads = cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER;
    const bool lags = cnk_shard_isr_look(n, mp, leads ? p->replica : NULL);
    if (p == NULL || p->life == CNK_LIFE_DROPPING) return CNK_PARTITION_QUIET;
    if (p->replica) cnk_replica_release_deleted(p->replica);
    const bool query_lags = cnk_shard_query_look(p);
    answer_producers(n, mp->stream);
    disclaim(n, p);
    if (cnk_request_rack_expire(p)) cnk_fetch_moved(p);
    if (leads) tend_members(n, topic, p);
    if (leads && cnk_request_rack_strands(p, mp)) (void)cnk_shard_peers_step_back(n, p->replica, n->round);
    if (is_stale(p)) return CNK_PARTITION_SUSPECT;
    return lags || query_lags || !is_at_rest(topic, p) ? CNK_PARTITION_ACTIVE : CNK_PARTITION_QUIET;
}

/* ---- who asks to be let in, or whether it still is ------------------------------------------------------------------------ */

typedef struct leaving {
    cnk_replica_confirm confirm;
    cnk_nodes *nodes;
    cnk_asked asked;
    uint64_t stream;
    cnk_voter who;
} leaving;

static bool is_member(const cnk_replica *r, const cnk_voter *who) {
    const cnk_replica_config *c = cnk_replica_config_of(r);
    return has(&c->new_, who) || has(&c->old, who) || has(&c->learners, who);
}

/* u8 1 for a member · u64 the bytes to copy, unless they are few */
static void answer_member(const cnk_nodes *n, const cnk_asked *asked, int code, bool member, uint64_t copy_bytes) {
    uint8_t bytes[1 + sizeof copy_bytes];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, member);
    if (copy_bytes > CNK_SNAPSHOT_SMALL_BYTES) cnk_write_le64(&w, copy_bytes);
    cnk_cluster_answer(n->cluster, asked, code, &w);
}

/* A founder that is no member goes only once all know that: else it could found the partition again. */
static bool tell_if_founder(cnk_nodes *n, uint64_t stream, int32_t node) {
    int32_t partition = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_shard(n)->image, stream, &partition);
    if (topic == NULL) return true;
    const cnk_meta_move move = cnk_meta_move_begin(topic, partition);
    if (!cnk_meta_list_has(&move.stayed, node)) return false;
    tell(n, topic, partition, node);
    return true;
}

static bool may_join(const cnk_nodes *n, const cnk_meta_topic *topic, int32_t partition, const cnk_voter *who) {
    const cnk_voter *query = cnk_meta_query_node(n->shard->image, topic, partition);
    cnk_voters wanted;
    return (query && query->node == who->node) ||
           (wanted_of(n, &topic->partitions[partition], &wanted) && has(&wanted, who));
}

/* The next backup of a node that is no longer wanted will lack the partition, so this node's must have it first. */
static bool awaits_backup(cnk_nodes *n, uint64_t stream, const cnk_voter *who) {
    int32_t partition = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_shard(n)->image, stream, &partition);
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), stream);
    return n->broker->copier && topic && p && !may_join(n, topic, partition, who) &&
           !cnk_backup_tries_await(&n->broker->backup_tries, &p->controller->backup_due);
}

/* A majority has said that this node leads: what it says of the members is no old news. */
static void on_confirmed(cnk_replica_confirm *c, int code) {
    leaving *l = CNK_CONTAINER(c, leaving, confirm);
    const cnk_replica *r = cnk_controller_replica(l->nodes, l->stream);
    if (code == 0 && (r == NULL || !cnk_replica_settled(r))) code = CHRONIK_EAGAIN;
    const bool member = code != 0 || is_member(r, &l->who);
    if (!member && tell_if_founder(l->nodes, l->stream, l->who.node)) code = CHRONIK_EAGAIN;
    if (code == 0 && !member && awaits_backup(l->nodes, l->stream, &l->who)) code = CHRONIK_EAGAIN;
    answer_member(l->nodes, &l->asked, code, member, 0);
    cnk_free(l);
}

static int confirm(cnk_nodes *n, const cnk_asked *asked, cnk_replica *r, const cnk_voter *who) {
    leaving *l = cnk_calloc(1, sizeof *l);
    if (l == NULL) return CHRONIK_ENOMEM;
    *l = (leaving){
        .confirm.run = on_confirmed, .nodes = n, .asked = *asked, .stream = cnk_replica_stream_id(r), .who = *who};
    cnk_replica_confirm_leader(r, &l->confirm);
    return 0;
}

/* The question is cnk_shard_rpc_member's. */
int cnk_controller_reassign_join(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    const uint64_t stream = cnk_read_le64(&question);
    const bool joins = cnk_read_u8(&question) != 0;
    const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_shard(n)->image, asked->from);
    int32_t partition = 0;
    const cnk_meta_topic *topic = cnk_shard_peers_topic(cnk_nodes_shard(n)->image, stream, &partition);
    cnk_replica *r = cnk_controller_replica(n, stream);
    if (question.error != 0) return CHRONIK_EPROTO;
    if (r == NULL || node == NULL || topic == NULL || cnk_replica_role_of(r) != CNK_ROLE_LEADER)
        return CHRONIK_ENOTLEADER;
    const bool member = cnk_replica_settled(r) && is_member(r, &node->who);
    if (!member && !joins) return confirm(n, asked, r, &node->who);
    if (!member && cnk_replica_settled(r) && may_join(n, topic, partition, &node->who)) {
        cnk_controller_rounds_watch(cnk_shard_partition(n->shard, stream));
        cnk_replica_config next = *cnk_replica_config_of(r);
        add(&next.learners, &node->who);
        configure(n, r, &next);
    }
    answer_member(n, asked, 0, member, joins ? cnk_log_bytes(cnk_replica_log(r)) : 0);
    return 0;
}

/* One voter is out at a time, and only while most of the others are well. */
static bool may_do_without(const cnk_nodes *n, const cnk_replica *r, const cnk_voter *who, size_t wanted) {
    const cnk_voters *now = &cnk_replica_config_of(r)->new_;
    size_t well = 0;
    if (!has(now, who)) return true;
    for (size_t i = 0; i < now->count; i++)
        well += now->voter[i].node != who->node && cnk_shard_peers_well(n, now->voter[i].node) &&
                caught_up(r, &now->voter[i]);
    return now->count >= wanted && well * 2 >= now->count;
}

static cnk_voters without(const cnk_voters *set, int32_t node) {
    cnk_voters others = {.count = 0};
    for (size_t i = 0; i < set->count; i++)
        if (set->voter[i].node != node) add(&others, &set->voter[i]);
    return others;
}

/* repair.c has the whole order. ECORRUPT: this replica is damaged, too. */
int cnk_controller_reassign_dismiss(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    cnk_reader head = question;
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), cnk_read_le64(&head));
    const cnk_meta_topic *topic =
        p && p->life != CNK_LIFE_DROPPING ? cnk_meta_topic_any_by_id(cnk_nodes_shard(n)->image, &p->topic_id) : NULL;
    const cnk_meta_node *node = cnk_meta_node_find(cnk_nodes_shard(n)->image, asked->from);
    cnk_replica *r = topic && node ? p->replica : NULL;
    if (r == NULL || cnk_replica_role_of(r) != CNK_ROLE_LEADER) return CHRONIK_ENOTLEADER;
    if (!is_member(r, &node->who)) return cnk_controller_reassign_join(n, asked, question);
    cnk_shard_damage_shun(p, asked->from);
    if (p->damaged) return CHRONIK_ECORRUPT;
    if (cnk_controller_snapshot_check(n, r) && cnk_replica_settled(r) &&
        may_do_without(n, r, &node->who, topic->partitions[p->number].replica_count) &&
        !tell_if_founder(n, p->stream, asked->from)) {
        const cnk_replica_config *now = cnk_replica_config_of(r);
        configure(n, r,
                  &(cnk_replica_config){.new_ = without(&now->new_, asked->from),
                                        .learners = without(&now->learners, asked->from)});
    }
    return CHRONIK_EAGAIN;
}

/* ---- replicas that may not be wanted any more ------------------------------------------------------------------------------ */

static void on_stale(cnk_cluster_call *call, int code, cnk_reader answer) {
    cnk_nodes *n = &CNK_CONTAINER(call, cnk_controller, stale_call)->nodes;
    const uint8_t member = cnk_read_u8(&answer);
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), n->controller->stale);
    n->controller->asks_stale = false;
    if (code == 0 && answer.error == 0 && member == 0 && p && p->life != CNK_LIFE_DROPPING &&
        !cnk_nodes_shard(n)->stopping && !cnk_shard_bootstraps(p))
        p->shard->broker->hooks->partition_leave(p);
}

static const cnk_partition *next_suspect(const cnk_nodes *n) {
    const cnk_partition *p, *next = NULL, *lowest = NULL;
    for (p = NULL; (p = cnk_controller_rounds_suspect(n, p)) != NULL;) {
        if (!is_stale(p)) continue;
        if (lowest == NULL || p->stream < lowest->stream) lowest = p;
        if (p->stream > n->controller->stale && (next == NULL || p->stream < next->stream)) next = p;
    }
    return next ? next : lowest;
}

static const cnk_partition *next_follower(const cnk_nodes *n) {
    for (unsigned i = 0; i < FOLLOWER_LOOKS; i++) {
        const cnk_partition *p = cnk_map_next(&cnk_nodes_shard(n)->partitions, &n->controller->stale_at);
        if (p && is_led_elsewhere(p)) return p;
        if (p == NULL) n->controller->stale_at = 0;
    }
    return NULL;
}

/* One is asked about in each round, each in its turn. Where nothing is suspect, the others: a replica that sleeps hears nothing, not even that
 * its group has gone on without it. */
static void ask_stale(cnk_nodes *n) {
    if (n->controller->asks_stale) return;
    const cnk_partition *next = next_suspect(n);
    if (next == NULL) next = next_follower(n);
    if (next == NULL) return;
    n->controller->stale = next->stream;
    n->controller->stale_call.done = on_stale;
    n->controller->asks_stale = cnk_shard_rpc_member(n, next, CNK_ASK_JOIN, false, &n->controller->stale_call) == 0;
}

/* ---- rounds ----------------------------------------------------------------------------------------------------------------- */

static void tend_metadata(cnk_nodes *n) {
    cnk_replica *r = cnk_publisher_replica(n->broker->publisher);
    if (cnk_replica_leads(r)) {
        const cnk_voters wanted = cnk_controller_voters_wanted(n);
        tend(n, r, &wanted, NULL, true);
    }
    cnk_controller_observers_round(n);
    cnk_controller_waiting_round(n);
}

static void tell_election_timeout(cnk_nodes *n) {
    const uint32_t ms = cnk_replica_shard_election_ms(n->shard->replicas), before = n->controller->rounds.election_ms;
    n->controller->rounds.election_ms = ms;
    if (before != 0 && ms > before)
        cnk_shard_notice(n->shard, CHRONIK_ETIMEDOUT,
                         "other nodes answer late, so the election timeout is %u ms for now: check the network, the "
                         "disks and the load",
                         (unsigned)ms);
}

static void again(cnk_nodes *n) { cnk_shard_peers_after(n, &n->controller->members, CNK_NODES_MEMBERS_TICKS); }

static void on_due(cnk_deadline *deadline) {
    cnk_nodes *n = &CNK_CONTAINER(deadline, cnk_controller, members)->nodes;
    cnk_shard *shard = cnk_nodes_shard(n);
    tell_election_timeout(n);
    if (!shard->stopping && n->confirmed && !cnk_controller_rounds_walk(n, tend_partition)) {
        cnk_shard_deadline_set_reserved(shard, deadline, cnk_shard_now_ns(shard) + TURN_PAUSE_NS);
        return;
    }
    if (!shard->stopping) cnk_controller_readiness_step_back(n);
    if (!cnk_nodes_shard(n)->stopping && n->confirmed) {
        if (cnk_nodes_is_first(n)) tend_metadata(n);
        n->round++;
        cnk_shard_isr_round(n);
        ask_stale(n);
        cnk_controller_leader_relay_round(n);
        cnk_controller_forced_reconfig_look(n);
        cnk_controller_readiness_round(n);
        cnk_producer_ids_round(shard);
        if (cnk_nodes_is_first(n)) {
            cnk_controller_balance(n);
            cnk_controller_auto_balance_round(n);
            cnk_controller_admission_round(n);
            cnk_admin_topics_give_up(n->broker, &n->controller->whole_version);
        }
    }
    if (!cnk_nodes_shard(n)->stopping) again(n);
}

void cnk_controller_reassign_open(cnk_nodes *n) {
    n->controller->members.fire = on_due;
    n->controller->news.due.fire = propose_news;
    n->controller->acknowledged = answer_producers;
    again(n);
}
