/* See worker_source.h.
 *
 *   UNKNOWN ──probe──► EMPTY ──watch──► AVAILABLE ──a fetch finds nothing──► UNKNOWN
 *       └────────────────────────────────────┘
 *
 * Probes and watches lock nothing, so all sources use them at once. A source has one call under way besides its
 * watch. That call carries the acknowledgements, so they share the sync of a fetch. */
#include "node/client/worker_source.h"

#include "node/client/worker_lease.h"
#include "platform/base/error.h"
#include "replication/meta/group_settings.h"

enum { WATCH_MS = 10000, SENT_MAX = 16384, LOAD_MS = 30000 };

static worker_source *source_of(const cnk_list *node) { return CNK_CONTAINER(node, worker_source, node); }

static worker_source *find_source(cnk_list *sources, const cnk_route *route) {
    CNK_LIST_EACH (l, sources) {
        worker_source *s = source_of(l);
        if (s->route.partition == route->partition && cnk_uuid_equal(&s->route.topic_id, &route->topic_id)) return s;
    }
    return NULL;
}

static worker_source *source_new(client_worker *w, const worker_topic *topic, const cnk_route *route,
                                 cnk_list *sources) {
    worker_source *s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;

    s->worker = w;
    s->topic = topic;
    s->route = *route;
    s->fresh = true;
    s->sent_max = SENT_MAX;
    cnk_list_init(&s->leases);
    cnk_list_push_back(sources, &s->node);
    return s;
}

int cnk_client_source_for_claims(client_worker *w, const char *name, const cnk_route *route,
                                 worker_source **ret_source) {
    const worker_topic *topic = NULL;
    CNK_LIST_EACH (l, &w->topics)
        if (strcmp(CNK_CONTAINER(l, worker_topic, node)->name, name) == 0) topic = CNK_CONTAINER(l, worker_topic, node);
    if (!topic) return CHRONIK_EPROTO;

    worker_source *s = find_source(&w->sources, route);
    if (!s) s = find_source(&w->claimed, route);
    if (!s) s = source_new(w, topic, route, &w->claimed);
    if (!s) return CHRONIK_ENOMEM;

    w->has_claimed = true;
    *ret_source = s;
    return 0;
}

void cnk_client_sources_adopt(client_worker *w) {
    pthread_mutex_lock(&w->mutex);
    for (cnk_list *l; (l = cnk_list_pop_front(&w->claimed));) {
        source_of(l)->load_until_ns = cnk_client_worker_now(w) + LOAD_MS * WORKER_NS_OF_MS;
        cnk_list_push_back(&w->sources, l);
    }

    CNK_LIST_EACH (l, &w->sources) cnk_client_leases_adopt(source_of(l));
    pthread_mutex_unlock(&w->mutex);
}

static int add_sources(client_worker *w, worker_topic *topic, int32_t partitions) {
    if (cnk_array_reserve((void **)&topic->paused, &topic->paused_capacity, (size_t)partitions, 1))
        return CHRONIK_ENOMEM;
    while (topic->paused_count < (size_t)partitions) topic->paused[topic->paused_count++] = false;

    const bool may_exist = !cnk_list_empty(&w->sources); /* for claims */
    for (; topic->partitions < partitions; topic->partitions++) {
        const cnk_route route = {.topic_id = topic->id, .partition = topic->partitions};
        worker_source *s = may_exist ? find_source(&w->sources, &route) : NULL;
        if (!s || s->topic != topic) s = source_new(w, topic, &route, &w->sources);
        if (!s) return CHRONIK_ENOMEM;
        s->paused = topic->paused[topic->partitions] != 0;
    }
    return 0;
}

const char *cnk_client_sources_update(client_worker *w) {
    const cnk_view view = cnk_shard_view_of(w->shard->broker, &w->context);
    const char *missing = NULL;
    pthread_mutex_lock(&w->mutex);
    CNK_LIST_EACH (l, &w->topics) {
        worker_topic *topic = CNK_CONTAINER(l, worker_topic, node);
        const cnk_meta_topic *meta = cnk_shard_view_topic(&view, cnk_text_of(topic->name), NULL);
        const cnk_uuid id = meta ? meta->id : (cnk_uuid){{0}};
        if (!cnk_uuid_equal(&id, &topic->id) && topic->partitions > 0) {
            topic->partitions = 0;
            topic->paused_count = 0;
        }
        topic->id = id;
        if (!meta)
            missing = topic->name;
        else if (add_sources(w, topic, meta->partition_count) != 0)
            cnk_error(&w->poll.error, CHRONIK_ENOMEM, 0, "out of memory");
    }
    pthread_mutex_unlock(&w->mutex);
    return missing;
}

static bool is_read(const worker_source *s) { return !s->paused && cnk_uuid_equal(&s->route.topic_id, &s->topic->id); }

static bool is_ordered(const client_worker *w) {
    return cnk_meta_group_settings(cnk_shard_image(w->shard->broker), w->group).ordered;
}

/* ---- answers ---------------------------------------------------------------------------------------------------- */

static void pause_source(worker_source *s) {
    s->state = SOURCE_UNKNOWN;
    s->retry_ns = cnk_client_worker_now(s->worker) + cnk_client_worker_retry_ns(s->worker);
}

static void note_outage(worker_source *s, int error) {
    client_worker *w = s->worker;
    cnk_client_outage_note(&s->outage, error, s->asked_ns);
    if (error) pause_source(s);
    if (!cnk_client_outage_is_long(&s->outage, cnk_client_worker_now(w))) return;
    cnk_error(&w->poll.error, error, 0, "%s: partition %d of topic %s", chronik_strerror(error), s->route.partition,
              s->topic->name);
    s->outage.error = 0;
}

/* The new leader of an ordered queue keeps the locks for their holders (J17). A claim may also repeat a stored answer. */
static bool may_reclaim(const worker_source *s, int error) {
    const client_worker *w = s->worker;
    if (error == 0 || error == CHRONIK_ENOMEM || s->is_reclaiming || w->closed) return false;
    return cnk_client_worker_in_cluster(w) && is_ordered(w);
}

/* The leader applies all acknowledgements of a call or none. Halving finds the lost locks, and saves the others. */
static void take_ack_result(worker_source *s) {
    const int error = s->call.part.ack_error;
    if (may_reclaim(s, error)) {
        s->is_reclaiming = true;
        s->load_until_ns = cnk_client_worker_now(s->worker) + LOAD_MS * WORKER_NS_OF_MS;
        cnk_client_leases_reclaim(s);
    } else if (error == CHRONIK_ERECORDSTATE && s->sent > 1) {
        s->sent_max = s->sent / 2;
        cnk_client_leases_resend(s);
    } else if (error == CHRONIK_ENOMEM && !s->worker->closed) {
        pause_source(s);
        cnk_client_leases_resend(s);
    } else {
        if (error != CHRONIK_ERECORDSTATE && s->sent_max < SENT_MAX) s->sent_max *= 2;
        s->is_reclaiming = false;
        cnk_client_leases_settle(s);
    }
}

static void take_jobs(worker_source *s) {
    client_worker *w = s->worker;
    if (s->call.part.acquired_count == 0) {
        s->state = SOURCE_UNKNOWN;
        cnk_free(s->filling);
    } else {
        w->poll.lease = s->filling;
        if (cnk_client_lease_fill(s->filling, s) != 0) cnk_error(&w->poll.error, CHRONIK_ENOMEM, 0, "out of memory");
    }
    s->filling = NULL;
    w->poll.fetching = false;
}

static void note_answer(worker_source *s, const cnk_share_part *part) {
    if (part->fetch) note_outage(s, part->error ? part->error : part->fresh ? CHRONIK_ECOORDINATORUNAVAILABLE : 0);
    s->fresh = part->fresh || part->error != 0;
}

void cnk_client_source_note_fetch(worker_source *s, const cnk_share_part *part) {
    if (part->acquired_count == 0) s->state = SOURCE_UNKNOWN;
    note_answer(s, part);
}

static void called(cnk_share_op *op) {
    worker_source *s = op->arg;
    const cnk_share_part *part = op->parts;
    if (op->watch) s->state = part->available ? SOURCE_AVAILABLE : SOURCE_EMPTY;
    if (s->sent > 0) take_ack_result(s);
    if (s->filling) take_jobs(s);
    note_answer(s, part);

    /* A poll up to the end must not miss the jobs that nobody will reclaim. */
    const bool seeks_end = s->worker->poll.call && s->worker->poll.sweeps;
    if (seeks_end && s->state == SOURCE_EMPTY && part->has_reserved) pause_source(s);

    if (op->watch && s->state == SOURCE_EMPTY) s->empty_number = s->poll_number;
    s->call.busy = false;
    cnk_broker_share_end(op);
    cnk_client_worker_wake(s->worker);
}

static void watched(cnk_share_op *op) {
    worker_source *s = op->arg;
    if (op->parts->error)
        pause_source(s);
    else if (op->parts->available)
        s->state = SOURCE_AVAILABLE;
    s->watch.busy = false;
    cnk_broker_share_end(op);
    cnk_client_worker_wake(s->worker);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static void prepare(worker_source *s, struct worker_op *o, void (*done)(cnk_share_op *op)) {
    const client_worker *w = s->worker;
    o->part = (cnk_share_part){.route = s->route, .fresh = s->fresh};
    o->op = (cnk_share_op){.context = &w->context,
                           .group = w->group,
                           .holder = w->holder,
                           .bytes_max = (uint32_t)w->bytes_max,
                           .exact = true,
                           .count_first = true,
                           .parts = &o->part,
                           .part_count = 1,
                           .done = done,
                           .arg = s};
}

/* With an error, the operation ends at once. */
static void start(const client_worker *w, struct worker_op *o, int error) {
    o->busy = true;
    const int rc = error ? error : w->canceled ? CHRONIK_ESHUTDOWN : cnk_broker_share(w->shard->broker, &o->op);
    if (rc < 0) o->part.error = o->part.ack_error = rc;
    if (rc != CNK_PENDING) o->op.done(&o->op);
}

static void watch(worker_source *s) {
    prepare(s, &s->watch, watched);
    s->watch.op.watch = s->watch.part.fetch = true;
    s->watch.op.max_wait_ms = WATCH_MS;
    start(s->worker, &s->watch, 0);
}

static void loaded(cnk_share_op *op) {
    worker_source *s = op->arg;
    const int error = op->parts->error;
    const bool is_hopeless = error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID ||
                             s->worker->canceled || !s->worker->timer ||
                             cnk_client_worker_now(s->worker) >= s->load_until_ns;

    if (!op->parts->fresh || is_hopeless)
        s->load_until_ns = 0;
    else
        pause_source(s);

    s->call.busy = false;
    cnk_broker_share_end(op);
    cnk_client_worker_wake(s->worker);
}

/* Only a fetch loads a queue, so a probe goes ahead of the claims. */
static void load(worker_source *s) {
    prepare(s, &s->call, loaded);
    s->call.op.watch = s->call.part.fetch = s->call.part.fresh = true;
    start(s->worker, &s->call, 0);
}

/* The lease is made first, so that locked jobs can always be given back. */
static int add_fetch(worker_source *s) {
    client_worker *w = s->worker;
    s->call.part.fetch = true;
    s->call.op.records_max = w->records_max;
    s->filling = cnk_malloc(sizeof *s->filling + (size_t)w->records_max * sizeof(worker_job));
    w->poll.fetching = s->filling != NULL;
    return s->filling ? 0 : CHRONIK_ENOMEM;
}

static bool needs_probe(const worker_source *s) {
    const client_worker *w = s->worker;
    return s->state == SOURCE_UNKNOWN ||
           (s->state == SOURCE_EMPTY && w->poll.sweeps && s->poll_number != w->poll.number);
}

/* True: it has begun a fetch. */
static bool advance(worker_source *s, bool looks, uint64_t now) {
    const client_worker *w = s->worker;
    prepare(s, &s->call, called);
    int rc = cnk_client_leases_send(s);

    /* An acknowledgement may free its key's next job. A fetch in the same call shares its fsync. */
    if (looks && s->sent > 0 && s->state != SOURCE_AVAILABLE && is_ordered(w)) s->state = SOURCE_AVAILABLE;

    const bool fetches = looks && s->state == SOURCE_AVAILABLE && !w->poll.fetching && !w->poll.lease && !w->takes.user;
    if (rc == 0 && fetches) rc = add_fetch(s);
    if (looks && needs_probe(s)) {
        s->call.op.watch = s->call.part.fetch = true;
        s->poll_number = w->poll.number;
    }
    s->asked_ns = now;
    if (s->sent > 0 || s->call.part.fetch)
        start(w, &s->call, rc);
    else if (looks && s->state == SOURCE_EMPTY && !s->watch.busy && !w->poll.sweeps)
        watch(s);
    return fetches;
}

/* Partitions take turns. */
static void move_to_back(worker_source *s) {
    pthread_mutex_lock(&s->worker->mutex);
    cnk_list_remove(&s->node);
    cnk_list_push_back(&s->worker->sources, &s->node);
    pthread_mutex_unlock(&s->worker->mutex);
}

uint64_t cnk_client_sources_advance(client_worker *w, bool looks) {
    const uint64_t now = cnk_client_worker_now(w);
    uint64_t next_ns = UINT64_MAX;
    worker_source *served = NULL;
    CNK_LIST_EACH (l, &w->sources) {
        worker_source *s = source_of(l);
        const uint64_t round_ns = cnk_client_leases_renew(s, now);
        if (round_ns < next_ns) next_ns = round_ns;
        if (!w->member.assigned) s->fresh = true; /* a group without members can be reset */
        if (now < s->retry_ns && (!w->closed || s->load_until_ns != 0))
            next_ns = s->retry_ns < next_ns ? s->retry_ns : next_ns;
        else if (!s->call.busy && s->load_until_ns != 0)
            load(s);
        else if (!s->call.busy && advance(s, looks && is_read(s), now))
            served = s;
    }
    if (served) move_to_back(served);
    return next_ns;
}

worker_source *cnk_client_sources_next_available(client_worker *w) {
    CNK_LIST_EACH (l, &w->sources) {
        worker_source *s = source_of(l);
        if (!is_read(s) || s->state != SOURCE_AVAILABLE || s->takes.fetching > s->takes.successes) continue;
        move_to_back(s);
        return s;
    }
    return NULL;
}

worker_source *cnk_client_sources_least_probed(const client_worker *w) {
    worker_source *least = NULL;
    CNK_LIST_EACH (l, &w->sources)
        if (is_read(source_of(l)) && (!least || source_of(l)->empty_number < least->empty_number)) least = source_of(l);
    return least;
}

bool cnk_client_sources_are_empty(const client_worker *w) {
    CNK_LIST_EACH (l, &w->sources) {
        const worker_source *s = source_of(l);
        if (is_read(s) && (s->call.busy || s->state != SOURCE_EMPTY || needs_probe(s))) return false;
    }
    return true;
}

bool cnk_client_sources_are_busy(const client_worker *w) {
    CNK_LIST_EACH (l, &w->sources)
        if (source_of(l)->call.busy || source_of(l)->watch.busy) return true;
    return false;
}

void cnk_client_sources_cancel(client_worker *w) {
    CNK_LIST_EACH (l, &w->sources) {
        worker_source *s = source_of(l);
        struct worker_op *o = w->canceled ? &s->call : &s->watch;
        if (o->busy) cnk_broker_share_cancel(&o->op);
    }
}
