/* The nodes of sim_cluster, each a whole broker in a simulated world, and the connections between them. */
#include "broker/controller/snapshot_receive.h"
#include "broker/controller/catch_up.h"
#include "sim/cluster_world.h"

sim *the_sim;
struct cluster_totals cluster_totals;

void cluster_batch_finish(cnk_batch_builder *b, const cnk_record_spec *record, cnk_writer *bytes) {
    cnk_writer_free(bytes);
    cnk_writer_growing(bytes, 0);
    if (cnk_batch_builder_add(b, record) != 0 || cnk_batch_builder_finish(b, bytes) != 0) abort();
    cnk_batch_builder_free(b);
}

/* ---- connections ---------------------------------------------------------------------------------------------------- */

void cluster_pipe_clear(pipe_end *p) {
    for (chunk *c; (c = p->first) != NULL;) {
        p->first = c->next;
        free(c);
    }
    p->end = &p->first;
    p->bytes = p->carried = p->unsent_bytes = 0;
    p->unsent = NULL;
}

static void on_wake(void *arg) { (void)arg; } /* every step looks at all */

static void run_close_out(void *arg) { cnk_peer_link_close(((connection *)arg)->out); }
static void run_close_in(void *arg) { cnk_peer_link_close(((connection *)arg)->in); }

/* Both nodes may have died in the same step. */
static void close_at(const node *n, void (*run)(void *arg), connection *c) {
    if (sim_world_dead(n->world)) sim_world_limp(n->world);
    sim_world_on(n->world, 0, run, c);
}

static void disconnect(sim *t, connection *c) {
    if (c->out) close_at(&t->nodes[c->from], run_close_out, c);
    if (c->in) close_at(&t->nodes[c->to], run_close_in, c);
    c->out = c->in = NULL;
    cluster_pipe_clear(&c->there);
    cluster_pipe_clear(&c->back);
    c->next = t->step + below(t, t->calm ? 5 : 100);
}

void cluster_calls_break(sim *t, int from) {
    if (t->shards) cluster_shards_disconnect(t, from, true);
    for (connection *c = t->connections; c < t->connections + t->connection_count; c++)
        if (c->class_ == CNK_PEER_LINK_CALLS && c->from == from && c->out) disconnect(t, c);
}

static void run_dial(void *arg) {
    connection *c = arg;
    cnk_cluster *cluster = cnk_broker_cluster(the_sim->nodes[c->from].broker);
    if (cnk_peer_link_dialled(cluster, c->to + 1, c->class_, on_wake, NULL, &c->out) != 0) abort();
}
static void run_accept(void *arg) {
    connection *c = arg;
    if (cnk_peer_link_accepted(cnk_broker_cluster(the_sim->nodes[c->to].broker), on_wake, NULL, &c->in) != 0) abort();
}
static void run_refused(void *arg) {
    const connection *c = arg;
    cnk_cluster *cluster = cnk_broker_cluster(the_sim->nodes[c->from].broker);
    if (c->class_ == CNK_PEER_LINK_CALLS)
        cnk_calls_dial_failed(cluster, c->to + 1);
    else
        cnk_cluster_refused(cluster, c->to + 1);
}

/* A queued APPEND must not be filled with the entries of a later leader. */
static void check_frame(sim *t, const cnk_peer_link *l) {
    const cnk_cluster_options *o = &l->cluster->options;
    const uint8_t *frame = l->head.data; /* cluster/frame.h has the layout */
    if (frame[4] != CNK_FRAME_RAFT) return;
    cnk_reader head = cnk_reader_of(frame + CNK_FRAME_HEADER_BYTES, cnk_load_le32(frame + 8));
    while (cnk_reader_left(&head) > 0 && head.error == 0) {
        chronik_raft_message m;
        const uint64_t stream = cnk_frame_message_read(&head, &m);
        for (uint32_t i = 0, before = m.log_term; i < m.count; i++) {
            const uint32_t term = cnk_read_le32(&head);
            (void)cnk_read_bytes(&head, CNK_FRAME_ROW_BYTES - 4);
            if (term < before || term > m.term)
                violation(t, "node %d sends a replaced entry of stream %llu: it has term %u, the APPEND %u",
                          (int)o->self.node, (unsigned long long)stream, term, m.term);
            before = term;
        }
    }
}

bool cluster_pipe_send(sim *t, cnk_peer_link *l, pipe_end *p) {
    struct iovec iov[8];
    while ((p->has_line ? p->unsent_bytes : p->bytes) < PIPE_MAX) {
        const int n = cnk_peer_link_send(l, iov, 8);
        size_t len = 0, room = t->calm ? CHUNK_MAX : 1 + below(t, CHUNK_MAX);
        for (int i = 0; i < n; i++) len += iov[i].iov_len;
        if (len == 0) return false;
        if (l->sent == 0 && l->class_ != CNK_PEER_LINK_CALLS) check_frame(t, l);
        if (len > room) len = room;
        chunk *c = malloc(sizeof *c + len);
        *c = (chunk){.at = t->step + 1 + below(t, t->calm ? 2 : 8), .len = len};
        size_t at = 0;
        for (int i = 0; i < n && at < len; i++) {
            const size_t part = iov[i].iov_len < len - at ? iov[i].iov_len : len - at;
            memcpy(c->bytes + at, iov[i].iov_base, part);
            at += part;
        }
        cnk_peer_link_sent(l, len);
        if (p->has_line) {
            c->at = UINT64_MAX;
            p->unsent_bytes += len;
            if (p->unsent == NULL) p->unsent = c;
        }
        *p->end = c;
        p->end = &c->next;
        p->bytes += len;
        p->sent += len;
        if (!t->calm && chance(t, 1, 4)) break;
    }
    return true;
}

void cluster_pipe_take(const sim *t, cnk_peer_link *l, pipe_end *p) {
    void *to;
    size_t room, left = t->starved_bytes ? t->starved_bytes : SIZE_MAX;
    for (chunk *c; left > 0 && (c = p->first) != NULL && c->at <= t->step && cnk_peer_link_space(l, &to, &room);) {
        if (room > left) room = left;
        const size_t len = c->len - c->taken < room ? c->len - c->taken : room;
        memcpy(to, c->bytes + c->taken, len);
        c->taken += len;
        left -= len;
        cnk_peer_link_added(l, len);
        if (c->taken < c->len) continue;
        p->first = c->next;
        if (p->first == NULL) p->end = &p->first;
        p->bytes -= c->len;
        free(c);
    }
}

static void run_out(void *arg) {
    connection *c = arg;
    cluster_pipe_send(the_sim, c->out, &c->there);
    cluster_pipe_take(the_sim, c->out, &c->back);
}
static void run_in(void *arg) {
    connection *c = arg;
    cluster_pipe_take(the_sim, c->in, &c->there);
    cluster_pipe_send(the_sim, c->in, &c->back);
}

static bool knows(const node *n, const node *other) {
    cnk_cluster *cluster = cnk_broker_cluster(n->broker);
    return cluster && cnk_cluster_has(cluster, other->index + 1);
}

/* The link `calls` exists only on demand, and is cut alone now and then. Behind a cut the caller gives up by itself,
 * while the other end may still get the bytes that were under way. Returns false if nothing passes in this step. */
static bool calls_pass(sim *t, connection *c) {
    const node *from = &t->nodes[c->from], *to = &t->nodes[c->to];
    uint64_t *until = &t->calls_cut_until[c->from][c->to];
    if (c->out == NULL && !cnk_calls_wanted(cnk_broker_cluster(from->broker), c->to + 1)) return false;
    if (!t->calm && t->step >= *until && chance(t, 1, 5000)) *until = t->step + below(t, chance(t, 1, 4) ? 5000 : 500);
    if (!t->cut[c->from][c->to] && (t->calm || t->step >= *until)) return true;
    if (c->out == NULL || !cnk_peer_link_over(c->out)) return false;
    if (awake(t, to) && chance(t, 1, 2)) sim_world_on(to->world, 0, run_in, c);
    if (alive(to)) disconnect(t, c);
    return false;
}

void cluster_connections(sim *t) {
    if (t->shards) cluster_shards_step(t);
    if (t->real_ticks) cluster_lines_step(t);
    for (size_t i = 0; i < t->connection_count; i++) {
        connection *c = &t->connections[i];
        node *from = &t->nodes[c->from], *to = &t->nodes[c->to];
        if (!awake(t, from) || !knows(from, to) || (t->shards && cluster_shards_hold(t, c))) continue;
        if (c->class_ == CNK_PEER_LINK_CALLS && !calls_pass(t, c)) continue;
        if (c->out == NULL && t->step >= c->next && !t->cut[c->from][c->to]) {
            if (to->world == NULL || (to->broker && cnk_broker_cluster(to->broker) == NULL)) {
                cluster_totals.refused++;
                sim_world_on(from->world, 0, run_refused, c);
                c->next = t->step + 200;
            } else if (alive(to)) {
                sim_world_on(from->world, 0, run_dial, c);
                sim_world_on(to->world, 0, run_accept, c);
            }
            continue;
        }
        if (c->out == NULL || t->cut[c->from][c->to]) continue;
        if (from == t->withholds && c->class_ == CNK_PEER_LINK_BULK) continue;
        sim_world_on(from->world, 0, run_out, c);
        if (awake(t, to)) sim_world_on(to->world, 0, run_in, c);
        const bool reset = !t->calm && chance(t, 1, 3000);
        cluster_totals.resets += reset;
        if (!alive(from) || !alive(to)) continue; /* nothing runs there until cluster_shut, which closes it */
        if (reset || cnk_peer_link_over(c->out) || cnk_peer_link_over(c->in)) disconnect(t, c);
    }
}

/* ---- nodes ------------------------------------------------------------------------------------------------------------ */

void cluster_nodes_new(sim *t) {
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].index = i;
        t->nodes[i].disk = sim_disk_new(below(t, UINT64_MAX), NULL);
        for (int j = 0; j < t->count; j++)
            for (int c = 0; c < CNK_PEER_LINK_CLASSES && i != j; c++) {
                connection *k = &t->connections[t->connection_count++];
                *k = (connection){.from = i, .to = j, .class_ = (cnk_peer_link_class)c};
                k->there.end = &k->there.first;
                k->back.end = &k->back.first;
            }
    }
}

static void on_ready(void *arg) { ((node *)arg)->ready = true; }
static void on_fenced(void *arg, const chronik_error *why) {
    node *n = arg;
    n->fenced = n->dismissed && (strstr(why->text, "recovered without") || strstr(why->text, "goes on elsewhere"));
    if (alive(n) && !n->fenced) violation(the_sim, "node %d: %s", n->index + 1, why->text);
}
static void on_notice(void *arg, int code, const char *text) {
    const node *n = arg;
    trace(the_sim, "node %d says: %s", n->index + 1, text);
    const bool early = code == CHRONIK_EPROTO &&
                       (the_sim->replaced.done || the_sim->unclean); /* not all know the new disk at the same moment */
    const bool torn =
        the_sim->nodes[0].rots && strstr(text, "node 1 has lost entries"); /* a flipped bit looked like a torn end */
    if (alive(n) && !early && !torn &&
        ((code == CHRONIK_ECORRUPT && (!n->rots || strstr(text, "contradicts") || strstr(text, "gives up"))) ||
         code == CHRONIK_EPROTO))
        violation(the_sim, "node %d: %s", n->index + 1, text);
}
static void on_proved(void *arg) { ((node *)arg)->proofs = true; }
static void on_sealed(void *arg, uint32_t file_seq) {
    node *n = arg;
    if (n->late.so && n->late.count < sizeof n->late.files / sizeof n->late.files[0])
        n->late.files[n->late.count++] = file_seq;
    else
        cnk_tier_sealed(n->tier, file_seq);
}
static void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    if (alive(arg) && !((const node *)arg)->rots)
        violation(the_sim, "node %d: stream %llu: %s", ((const node *)arg)->index + 1, (unsigned long long)stream,
                  what->text);
}
static const cnk_tier_events tier_events = {NULL, NULL, on_damaged, NULL, NULL};
static void on_drained(void *arg) { ((node *)arg)->drained = true; }
static void on_stopped(void *arg, int code) { (void)code, ((node *)arg)->stopped = true; }
static void run_drain(void *arg) { cnk_tier_drain(((node *)arg)->tier, on_drained, arg); }
static void run_stop(void *arg) { cnk_broker_stop(((node *)arg)->broker, on_stopped, arg); }
static void run_tier_start(void *arg) { cnk_tier_start(((node *)arg)->tier); }

static void settle(node *n, const bool *condition) {
    for (int i = 0; i < 2000000 && !*condition; i++) (void)sim_world_step(n->world);
    if (!*condition) violation(the_sim, "node %d: a dead broker does not stop", n->index + 1);
}

/* What it claims after its death was never heard. */
static void end_tail(reader *r, const node *n) {
    if (r->at != n->index) return;
    if (r->lane) sim_world_on(n->world, n->home, run_fetch_end, r);
    r->lane = NULL;
    r->busy = false;
}

/* It has a vote, though it has never taken part. */
static bool is_successor(const cnk_partition *p) {
    return cnk_controller_snapshot_renews(p->shard->broker, p->stream) ||
           cnk_wal_stream_state(p->replica->stream)->voted_for != 0;
}

static void note_copies(node *n) {
    const cnk_partition *p;
    size_t count = 0;
    memset(n->copies, 0, sizeof n->copies);
    for (partition_walk it = {0}; count < LANES && (p = partition_next(n, &it)) != NULL;)
        if (cnk_partition_has_replica(p) && (p->replica->raft || is_successor(p)) &&
            cnk_wal_stream_state(p->replica->stream)->id != p->stream)
            n->copies[count++] = p->stream;
}

static void check_vote(sim *t, const node *n, const cnk_wal_stream *retired) {
    const cnk_wal_state *old = cnk_wal_stream_state(retired);
    const uint64_t group = CNK_STREAM_GROUP(old->id);
    const cnk_replica *r = cnk_controller_replica(cnk_nodes_of(n->broker, group), group);
    const cnk_wal_state *copy = r && r->stream ? cnk_wal_stream_state(r->stream) : old;
    if (copy->term < old->term || (copy->term == old->term && copy->voted_for != old->voted_for))
        violation(t, "node %d has forgotten its vote in stream %llu", n->index + 1, (unsigned long long)r->id);
}

/* Two survive less than one. */
static void check_voters(sim *t, const node *n) {
    const cnk_partition *p;
    for (partition_walk it = {0}; (p = partition_next(n, &it)) != NULL;)
        if (p->replica && !p->coordinator && cnk_replica_config_of(p->replica)->new_.count == 2)
            violation(t, "stream %llu has two voters on its way to three", (unsigned long long)p->stream);
}

void cluster_check_votes(sim *t, node *n) {
    const cnk_wal_stream *retired;
    if (n->broker == NULL || n->broker->nodes == NULL) return;
    for (size_t i = 0; i < n->shards; i++)
        for (size_t it = 0; (retired = cnk_map_next(&n->broker->shards[i].nodes->controller->retired, &it)) != NULL;)
            check_vote(t, n, retired);
    if (n->broker->nodes->renewal.retired) check_vote(t, n, n->broker->nodes->renewal.retired);
    if (t->grows.so) check_voters(t, n);
}

static void check_copies(sim *t, const node *n) {
    for (int i = 0; i < LANES && n->copies[i] && !n->rots; i++) {
        const cnk_partition *p = partition_on(n, n->copies[i]);
        if (!(p && p->replica) && !cnk_controller_parked(n->broker, n->copies[i]))
            violation(t, "node %d has forgotten its replica of stream %llu", n->index + 1,
                      (unsigned long long)n->copies[i]);
    }
}

void cluster_shut(sim *t, node *n, sim_crash how) {
    if (n->world == NULL) return;
    if (n->broker) note_copies(n);
    for (int i = 0; i < LANES; i++) t->lanes[i].lost |= t->lanes[i].busy && t->lanes[i].at == n->index;
    for (int i = 0; i < TOPICS; i++) t->makers[i].lost |= t->makers[i].busy && t->makers[i].at == n->index;
    if (t->replaced.at == n->index) t->replaced.busy = false;
    sim_world_kill(n->world);
    if (n->broker) sim_world_limp(n->world);
    if (t->shards) cluster_shards_disconnect(t, n->index, false);
    for (size_t i = 0; i < t->connection_count; i++)
        if (t->connections[i].out && (t->connections[i].from == n->index || t->connections[i].to == n->index))
            disconnect(t, &t->connections[i]);
    if (n->broker) {
        if (t->own_service) t->own_service(n, NODE_STOPS);
        n->drained = n->stopped = false;
        sim_world_on(n->world, 0, run_drain, n);
        settle(n, &n->drained);
        sim_world_on(n->world, 0, run_stop, n);
        settle(n, &n->stopped);
        if (t->shards) sim_world_run(n->world, SIM_SECOND); /* a fetch may still await another shard */
        end_tail(&t->tail, n);
        for (int i = 0; i < LANES; i++) end_tail(&t->woken[i], n);
    }
    if (n->broker) { /* else it has not started, and no loop may run */
        for (int i = 0; i < 200000 && sim_world_jobs_waiting(n->world) > 0; i++) (void)sim_world_step(n->world);
        sim_world_run(n->world, SIM_SECOND);
        for (const lane *l = t->lanes; l < t->lanes + LANES; l++)
            if (l->lister.busy && l->lister.at == n->index)
                violation(t, "node %d has stopped without answering ListOffsets", n->index + 1);
        if (t->senders) cluster_senders_stopped(t, n);
        if (t->own_service) t->own_service(n, NODE_ENDS);
        cnk_members_stats members;
        cnk_broker_members_get(n->broker, &members);
        cluster_totals.refilled += members.refilled;
        cluster_totals.repaired += members.repaired;
    }
    cnk_broker_free(n->broker);
    if (t->queues) queue_model_lost(t->queues, n->index);
    cnk_tier_free(n->tier);
    cnk_wal_free(n->wal);
    cnk_objects_free(n->objects);
    n->objects = NULL;
    n->broker = NULL;
    n->tier = NULL;
    n->wal = NULL;
    t->run->calls += sim_world_calls(n->world);
    t->run->worlds++;
    sim_world_free(n->world);
    sim_disk_crash(n->disk, how);
    n->world = NULL;
    cluster_totals.kills++;
}

static void set_cluster(sim *t, node *n, cnk_broker_options *o) {
    static const cnk_meta_node addresses[NODES] = {{.port = 1, .host = "one"},
                                                   {.port = 2, .host = "two"},
                                                   {.port = 3, .host = "three"},
                                                   {.port = 4, .host = "four"}};
    for (int i = 0; i < (t->grows.so ? 1 : t->count); i++) o->nodes.voter[o->nodes.count++] = voter(i, 0);
    o->addresses = addresses;
    o->self = addresses[n->index];
    n->knows |= t->secrets == SECRET || (t->secrets == CHANGES && (t->calm || chance(t, 1, 2)));
    if (n->knows) o->secrets = (cnk_secrets){.at = {{"what all nodes know", 19}}, .count = 1};
    o->proofs = t->secrets == SECRET || n->proofs;
    o->proved = on_proved;
    if (t->racks) cluster_racks_options(n, o);
    o->default_replication_factor = REPLICAS;
    o->replication_implied = true;
}

static void run_begin(void *arg) {
    node *n = arg;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_broker_options o = *cnk_broker_settings(n->broker);
    set_cluster(the_sim, n, &o);
    if (cnk_broker_grow(n->broker, &o, &err) != 0) violation(the_sim, "the cluster does not begin: %s", err.text);
}

void cluster_begin(sim *t, node *n) {
    trace(t, "node %d begins a cluster", n->index + 1);
    t->grows.begun = true;
    if (n->shards > 1)
        run_begin(n); /* between all events, as while a node's other shards pause */
    else
        sim_world_on(n->world, 0, run_begin, n);
    if (t->shards) cluster_shards_opened(n);
}

void cluster_boot(sim *t, node *n) {
    static const bool never = false;
    chronik_error err = CHRONIK_ERROR_INIT;
    sim_world_options so = SIM_WORLD_OPTIONS_INIT;
    so.seed = below(t, UINT64_MAX);
    so.coverage = t->run->coverage;
    so.wall_ms = t->wall_ms;
    n->shards = 1;
    if (t->shards) cluster_shards_draw(t, n);
    so.loops = n->shards;
    n->world = sim_world_new(n->disk, &so);
    n->ready = n->doomed = false;
    for (unsigned i = 0; i < n->shards; i++) n->loops[i] = sim_world_loop(n->world, i);
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = "wal";
    wo.file_bytes = t->fills ? 1 << 20 : 100000;
    wo.budget_bytes = t->small && !t->fills ? 400000 : 4 << 20;
    wo.cache_bytes = 1 << 20;
    wo.profile = CNK_WAL_OF_CLUSTER_NODE;
    if (t->real_ticks) wo.file_bytes = 4 << 20, wo.budget_bytes = 32 << 20;
    if (t->store) wo.seal_after_ms = 300;
    cnk_tier_options to = CNK_TIER_OPTIONS_INIT;
    to.dir = "packs";
    to.retry_ms = 5;
    to.pool_bytes = 4 << 20;
    if (sim_seed_is_paced(t->run->seed)) sim_paced_options(&wo, &to);
    cnk_broker_options o = CNK_BROKER_OPTIONS_INIT;
    o.node_id = n->index + 1;
    o.directory_id = voter(n->index, n->disks).directory;
    memset(o.cluster_id.bytes, 77, sizeof o.cluster_id.bytes);
    if (t->count > 1 && (!t->grows.so || t->grows.begun)) set_cluster(t, n, &o);
    o.rack_reads = t->racks != NULL; /* also on a single node that begins the cluster later */
    o.admits = t->admits;
    o.scrub_ms = t->scrub_ms;
    o.tick_ms = t->real_ticks ? 0 : TICK_MS;
    o.sleep_ticks = t->sleep_ticks;
    if (t->groups) o.offsets_partitions = PARTITIONS;
    o.transactions_partitions = PARTITIONS;
    o.loops = n->loops;
    o.shard_count = n->shards;
    o.by_range = true;
    if (t->shards) o.dropped = cluster_shards_dropped;
    o.retention_check_ms = 0;
    o.compaction_backoff_ms = 20;
    if (t->queues) queue_model_options(&o);
    o.ready = on_ready;
    o.notice = on_notice;
    o.fenced = on_fenced;
    o.sealed = on_sealed;
    o.hook_arg = n;
    if (t->consumers) sim_consumers_options(t->consumers, &o);
    if (t->own_options) t->own_options(&o);
    const chronik_io *io = sim_world_io(n->world);
    if (t->store) {
        n->door = (sim_store_door){t->store, n->world, &never};
        const cnk_store store = sim_store_of(&n->door);
        if (cnk_objects_new(io, &store, false, &n->objects)) abort();
        to.objects = cnk_objects_io(n->objects);
        to.local_bytes = o.store_local_bytes = t->local_bytes;
        o.store = store.ops;
        o.store_self = store.self;
        o.store_segment_bytes = t->segment_bytes;
        o.store_check_ms = 5;
        o.store_delete_ms = 100;
        o.store_page_segments = 2 + (uint32_t)n->index % 3;
        o.store_orphan_ms = 100;
    }
    int rc = cnk_wal_open(io, &wo, NULL, NULL, &err, &n->wal);
    if (rc == CHRONIK_ECORRUPT && n->rots && strstr(err.text, "some are missing")) {
        trace(t, "node %d is restored: %s", n->index + 1, err.text);
        cluster_flip_back(n);
        rc = cnk_wal_open(io, &wo, NULL, NULL, &err, &n->wal);
    }
    if (rc == 0) rc = cnk_tier_open(io, n->wal, &to, &tier_events, n, &err, &n->tier);
    if (rc == 0) {
        o.tier = n->tier;
        o.cold = cnk_tier_cold(n->tier);
        rc = cnk_broker_open(io, n->wal, &o, &err, &n->broker);
    }
    if (rc != 0) {
        if (alive(n)) violation(t, "node %d does not start: %s", n->index + 1, err.text);
        return;
    }
    if (t->shards) cluster_shards_opened(n);
    if (t->own_service) t->own_service(n, NODE_OPENED);
    check_copies(t, n);
    sim_world_on(n->world, 0, run_tier_start, n);
    trace(t, "node %d is up%s", n->index + 1, cnk_wal_was_torn(n->wal) ? ", and its log was torn" : "");
}
