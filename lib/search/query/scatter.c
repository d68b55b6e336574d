/* A search in a cluster. A partition's query node searches it while that is in sync. Without one, its leader searches it
 *  - if this node has no replica, or the topic is compacted (E16);
 *  - if the topic is searchable: followers do not index;
 *  - if hits have scores. These depend on the partitions that are searched together, and must be the same on every node.
 *
 *     ask all these leaders at once, and search the other partitions here meanwhile ─► a job takes their hits and counts
 *
 * Partitions whose leader does not answer in time are then searched here, too. service/bounds.c decides how they are read.
 * The node that is asked first has checked the rights. Searches for other nodes do not wait for a turn, since two nodes could wait for each other.
 * Nor do they wait for memory. If either node lacks it, the subquery counts as unanswered.
 *
 * Owner: shard 0's thread, but for `take` and `answer`, which are jobs'. */
#include "search/query/scatter.h"

#include "node/runtime/runtime.h"
#include "search/query/parse.h"
#include "search/query/query.h"
#include "search/query/reserve.h"
#include "search/query/rpc.h"
#include "search/query/scan.h"

enum {
    LOOK_MS = 100,  /* while answers are missing: has the client gone? */
    GRACE_MS = 1000 /* behind the time that a leader was given */
};
#define MS UINT64_C(1000000)

static const chronik_loop *loop_of(const cnk_runtime *rt) { return rt->shards[0].loop; }
static uint64_t now_ns(const cnk_runtime *rt) { return loop_of(rt)->ops->now_ns(loop_of(rt)->self); }
static const cnk_meta_image *image_of(const cnk_runtime *rt) { return cnk_shard_image(rt->shards[0].broker); }

/* ---- asking ------------------------------------------------------------------------------------------------------------- */

/* The node that is to search it; -1: this one. */
static int32_t node_for(const query_search *s, const search_target *t) {
    const cnk_meta_topic *topic = t->error ? NULL : cnk_meta_topic_by_id(image_of(s->rt), &t->topic_id);
    if (!topic || t->partition >= topic->partition_count) return -1;
    const cnk_meta_partition *p = &topic->partitions[t->partition];
    const int32_t self = s->rt->identity.node_id, leader = cnk_leader_of(p->leader).id;
    const int32_t searcher = cnk_shard_query_searcher(s->rt->shards[0].broker, topic, t->partition);
    if (searcher >= 0) return searcher == self ? -1 : searcher;
    const bool index_helps =
        topic->settings.searchable && (s->kind == SEARCH_HITS || s->kind == SEARCH_COUNT || s->by_key);
    bool here = false;
    for (size_t i = 0; i < p->replica_count; i++) here |= p->replicas[i] == self;
    const bool scored = s->page.wanted > 0 && (s->page.kind.scores || s->tracks_scores);
    return leader != self && (!here || topic->settings.compact || index_helps || scored) ? leader : -1;
}

/* False: no memory. */
static bool share_add(search_afar *a, int32_t node, search_target *t) {
    size_t i = 0;
    while (i < a->count && a->shares[i].node != node) i++;
    if (i == a->count && cnk_array_reserve((void **)&a->shares, &a->capacity, i + 1, sizeof *a->shares)) return false;
    if (i == a->count) a->shares[a->count++] = (search_share){.node = node};
    search_share *share = &a->shares[i];
    if (cnk_array_reserve((void **)&share->targets, &share->capacity, share->count + 1, sizeof(search_target *)))
        return false;
    share->targets[share->count++] = t;
    return true;
}

static int64_t take(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    for (const search_share *share = s->afar.shares; share < s->afar.shares + s->afar.count && !s->error; share++) {
        cnk_reader r = cnk_reader_of(share->answer, share->answer_len);
        if (share->answer) s->error = cnk_query_subquery_take(s, share, &r);
    }
    return CHRONIK_JOB_DONE;
}

static void taken(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    for (const search_share *share = s->afar.shares; share < s->afar.shares + s->afar.count; share++)
        for (size_t i = 0; !share->answer && i < share->count; i++) share->targets[i]->afar = false;
    cnk_query_scatter_free(s);
    s->timed_out |= s->afar.timed_out;
    s->walked = s->afar.walked;
    cnk_query_scan(s);
}

/* The job has the whole search, so it waits for both the other nodes and the walk here. */
static void gather(query_search *s) {
    if (s->afar.timer || s->afar.walking) return;
    s->job = (chronik_job){.loop = loop_of(s->rt), .step = take, .done = taken};
    s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

static void walked_here(query_search *s) {
    s->afar.walking = false;
    gather(s);
}

static void wait_end(query_search *s) {
    loop_of(s->rt)->ops->timer_free(loop_of(s->rt)->self, s->afar.timer);
    s->afar.timer = NULL;
    gather(s);
}

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    search_share *share = CNK_CONTAINER(call, search_share, call);
    query_search *s = share->search;
    share->search = NULL;
    share->answer_len = cnk_reader_left(&answer);
    if (code == 0 && share->answer_len > 0 && cnk_query_reserve_received(s, share->answer_len))
        share->answer = cnk_memdup(answer.p, share->answer_len);
    if (code == CHRONIK_ETOOLARGE) s->error = code;
    if (--s->afar.missing == 0) wait_end(s);
}

static void give_up(const query_search *s, search_share *share) {
    uint8_t bytes[1 + sizeof share->number];
    cnk_writer w;
    cnk_list_remove(&share->call.node);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_write_u8(&w, SHARE_END);
    cnk_write_le64(&w, share->number);
    (void)cnk_broker_ask_search(s->rt->broker, share->node, &w, NULL);
}

static void look_later(const query_search *s) {
    loop_of(s->rt)->ops->timer_set(loop_of(s->rt)->self, s->afar.timer, now_ns(s->rt) + LOOK_MS * MS);
}

static void on_timer(void *arg) {
    query_search *s = arg;
    if (s->waiter && !s->rt->shards[0].draining && !s->error && now_ns(s->rt) < s->afar.until_ns) {
        look_later(s);
        return;
    }
    for (search_share *share = s->afar.shares; share < s->afar.shares + s->afar.count; share++)
        if (share->search) give_up(s, share);
    wait_end(s);
}

static void ask(query_search *s, search_share *share, int64_t timeout_ms) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    share->number = ++s->service->shares;
    share->call.done = on_answer;
    cnk_query_subquery_ask(s, share, timeout_ms, &w);
    if (cnk_broker_ask_search(s->rt->broker, share->node, &w, &share->call) == 0) share->search = s;
    for (size_t i = 0; share->search && i < share->count; i++) share->targets[i]->afar = true;
    s->afar.missing += share->search != NULL;
    cnk_writer_free(&w);
}

void cnk_query_scatter(query_search *s) {
    search_afar *a = &s->afar;
    size_t shared = 0;
    for (size_t i = 0; s->request.address.p && i < s->target_count; i++) {
        const int32_t node = node_for(s, &s->targets[i]);
        shared += node >= 0 && share_add(a, node, &s->targets[i]);
    }
    const int64_t timeout_ms = shared == s->target_count ? s->timeout_ms : s->timeout_ms - s->timeout_ms / 3;
    const chronik_loop *loop = loop_of(s->rt);
    if (shared > 0 && loop->ops->timer_new(loop->self, on_timer, s, &a->timer) == 0)
        for (size_t i = 0; i < a->count; i++) ask(s, &a->shares[i], timeout_ms);
    a->until_ns = now_ns(s->rt) + (uint64_t)(timeout_ms + GRACE_MS) * MS;
    if (a->timer) {
        a->walking = true;
        a->walked = s->walked;
        s->walked = walked_here;
        if (a->missing > 0)
            look_later(s);
        else
            wait_end(s);
    }
    cnk_query_scan(s);
}

/* ---- being asked -------------------------------------------------------------------------------------------------------- */

static int64_t answer(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    if (atomic_load(&s->stopped)) s->error = CHRONIK_ESHUTDOWN;
    if (!s->error) cnk_query_subquery_answer(s, &s->answer);
    return CHRONIK_JOB_DONE;
}

static void answered(chronik_job *job) {
    query_search *s = CNK_CONTAINER(job, query_search, job);
    cnk_runtime *rt = s->rt;
    s->asked.data = !s->error;
    cnk_cluster_answer(cnk_broker_cluster(rt->broker), &s->asked, s->error, s->error ? NULL : &s->answer);
    cnk_counter_add(&s->service->bytes, s->bytes);
    cnk_list_remove(&s->link);
    cnk_query_search_free(s);
    atomic_fetch_sub(&rt->calls_open, 1); /* a stop has waited for it */
}

static void walked(query_search *s) {
    cnk_query_reserve_response(s);
    s->job = (chronik_job){.loop = loop_of(s->rt), .step = answer, .done = answered};
    s->rt->io->jobs_ops->submit(s->rt->io->jobs, CHRONIK_LANE_COMPUTE, &s->job);
}

static int name_targets(query_search *s) {
    for (search_target *t = s->targets; t < s->targets + s->target_count; t++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(image_of(s->rt), &t->topic_id);
        if (!topic) return CHRONIK_EUNKNOWNTOPIC;
        if (t > s->targets && cnk_uuid_equal(&t[-1].topic_id, &t->topic_id))
            t->topic = t[-1].topic;
        else if (!cnk_query_keep_text(s, (cnk_text){topic->name, topic->name_len}, &t->topic))
            return CHRONIK_ENOMEM;
    }
    return 0;
}

static int begin(cnk_query_service *service, const cnk_asked *asked, uint64_t number, cnk_reader *question) {
    cnk_runtime *rt = service->rt;
    if (atomic_load(&rt->state) != CNK_RUNTIME_READY || rt->shards[0].draining) return CHRONIK_ESHUTDOWN;
    query_search *s = cnk_query_search_new(service, NULL, NULL, SEARCH_HITS);
    if (!s) return CHRONIK_ENOMEM;
    int rc = cnk_query_subquery_read(s, question);
    if (!rc) rc = name_targets(s);
    if (rc) {
        cnk_query_search_free(s);
        return rc;
    }
    s->asked = *asked;
    s->number = number;
    s->walked = walked;
    atomic_fetch_add(&rt->calls_open, 1);
    cnk_list_push_back(&service->for_others, &s->link);
    cnk_query_clock_start(s);
    cnk_query_scan(s);
    return 0;
}

int cnk_query_serve_peer(cnk_query_service *service, const cnk_asked *asked, cnk_reader question) {
    const uint8_t what = cnk_read_u8(&question);
    const uint64_t number = cnk_read_le64(&question);
    if (what >= SHARE_FIRST && what <= SHARE_BEGIN && what != SHARE_END && number != 0)
        return begin(service, asked, number, &question);
    if (what != SHARE_END) return CHRONIK_EUNSUPPORTED;
    CNK_LIST_EACH (l, &service->for_others) {
        query_search *s = CNK_CONTAINER(l, query_search, link);
        if (s->asked.from == asked->from && s->number == number) atomic_store(&s->stopped, true);
    }
    return CHRONIK_ECANCELED;
}
