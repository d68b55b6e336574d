/* Proves groups of several nodes, each in a simulated world with its disk, its log and its replicas, and a network between
 * them that delays, loses, doubles and cuts one way. Nodes are killed, lose their power, stand still, and come back.
 *
 *     sim_replica [--seeds N] [--from S] [--bug NAME] [--trace] [--coverage] [--keep-going]
 *
 * In every other seed there are five nodes, and leaders are asked for other members all the time.
 * Now and then producers pause for so long that groups fall asleep; nodes that watch each other have to wake them.
 *
 * Producers write batches, and send again what was not answered, with the same sequence. Checked:
 *  - while it runs: what one node says is committed at an index, every other one says, too; after a start it knows which members are committed;
 *  - when nothing is in the way: within a bounded time each group has one leader, and all have the same log, committed to its end; each
 *    acknowledged batch is at its offset, once, in order; and what the logs know of epochs and producers is the same, byte for byte.
 *  - in the end: all groups sleep; a node that dies meanwhile leads none of them for long, and the others sleep again without it.
 *  - then, with three nodes: one is put back to an older disk, so that the logs diverge. The third one is never elected with its log,
 *    and either gets the majority's or says that it cannot.
 *  - or, with five nodes: followers have no readers. Each is still told of a commit soon, and answers every heartbeat but those notices.
 * In every fifth seed, terms and indexes begin near their limits. In every third, entries are damaged on the way.
 * With --bug a known mistake is put back; the run then succeeds when it is found, and says after how many seeds.
 *
 * Exit code 0: all seeds clean (or the bug found). The last line is `N passed, M failed`. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/crc32c.h"
#include "platform/base/rng.h"
#include "platform/codec/codec.h"
#include "replication/replica/internal.h"
#include "sim/bugs.h"
#include "sim/io_sim.h"
#include "sim/program.h"
#include "storage/record/record.h"
#include "storage/wal/internal.h"

enum {
    NODES = 5,
    FOUNDERS = 3, /* the others may be let in */
    GROUPS = 2,
    TICK_MS = 5,
    STREAM_FIRST = 10,
    INDEX_MAX = 60000,
    BATCHES_MAX = 20000,
    TERMS_LEFT = 500,
    STEP_US = 500,
    CHAOS_STEPS = 3000,    /* 1.5 s, which are 300 ticks */
    HEALING_STEPS = 20000, /* within so many all must be well */
    NOTICE_STEPS = 4,      /* a notice waits for one step, and heartbeats come every 20 */
    SILENT_STEPS = 100     /* an election timeout */
};

typedef struct packet {
    struct packet *next;
    uint64_t at; /* the step of its arrival */
    int from, to, group;
    bool waits;
    chronik_raft_message message;
    chronik_raft_entry *entries; /* as their `data`: cnk_replica_entry, with the bytes behind it */
} packet;

typedef struct node {
    int index;
    sim_disk *disk;
    sim_world *world; /* NULL: it is down */
    cnk_wal *wal;
    cnk_replica_shard *shard;
    cnk_voter self;
    cnk_replica *replicas[GROUPS];
    uint64_t commits[GROUPS]; /* compared with what others have said */
    uint64_t back_at, still_until;
    struct {
        uint32_t steps;
        bool silent;
    } others[NODES]; /* since when they are silent, while this one runs */
    packet *out;     /* not filled yet */
    bool drained, narrow;
    bool outvoted[GROUPS];
    chronik_post probe; /* shows that its loop has had a turn */
    bool probing;
} node;

typedef struct producer { /* one for each group, with one batch under way */
    int32_t sequence;
    bool waits;
    int node;
    uint64_t index, until;
    int64_t offset;
} producer;

typedef struct sim {
    sim_run *run;
    cnk_rng rng;
    node nodes[NODES];
    packet *on_the_way;
    int count; /* of nodes that there are */
    bool cut[NODES][NODES], calm, failed;
    uint64_t slow_until[NODES][NODES]; /* the connection takes nothing */
    uint64_t step, quiet_until;        /* quiet: nobody produces */
    uint16_t sleep_ticks;
    bool naps; /* there are such times while nodes fail */
    producer producers[GROUPS];
    uint32_t newest_term[GROUPS]; /* in which somebody has led */
    struct {
        uint32_t term, crc;
        bool config;
    } * committed[GROUPS];  /* by index, less `base` */
    int64_t *acked[GROUPS]; /* offsets, by sequence */
    uint64_t base;          /* the founders' entry has the next index */
    bool forked;            /* node 0 has committed entries that the others have lost */
    uint64_t kept[GROUPS];  /* the others' commit index when it returns */
    struct {
        bool checked;                       /* and followers have no readers */
        uint64_t commit[GROUPS][NODES];     /* that the follower was sent last */
        uint64_t owed_steps[GROUPS][NODES]; /* for so long it has had entries whose commit it was not sent */
        uint64_t heard, answers;            /* notices; answers to any heartbeat */
    } notices;
    /* for callbacks of a node's loop */
    node *at;
    packet *arriving;
    const node *watched;
    int group;
} sim;

static sim *the_sim;
static struct {
    uint64_t acked, repeated, elections, truncations, kills, messages, changes, woken, rejoined, outvoted;
} totals;

static uint64_t below(sim *t, uint64_t n) { return cnk_rng_below(&t->rng, n); }
static uint64_t any_node(sim *t) { return below(t, (uint64_t)t->count); }
static bool chance(sim *t, uint32_t a, uint32_t b) { return cnk_rng_chance(&t->rng, a, b); }

static void violation(sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void violation(sim *t, const char *format, ...) {
    va_list args;
    if (t->failed) return;
    t->failed = true;
    va_start(args, format);
    int used = snprintf(t->run->what, sizeof t->run->what, "step %llu: ", (unsigned long long)t->step);
    vsnprintf(t->run->what + used, sizeof t->run->what - (size_t)used, format, args);
    va_end(args);
}

static void trace(const sim *t, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void trace(const sim *t, const char *format, ...) {
    va_list args;
    if (!t->run->trace) return;
    printf("%llu ", (unsigned long long)t->step);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    puts("");
}

static bool alive(const node *n) { return n->world != NULL && !sim_world_dead(n->world); }

/* ---- what replicas tell -------------------------------------------------------------------------------------------- */

static int group_of(const cnk_replica *r) { return (int)(cnk_replica_stream_id(r) - STREAM_FIRST); }

static void ack(sim *t, int g) {
    producer *p = &t->producers[g];
    t->acked[g][p->sequence++] = p->offset;
    p->waits = false;
    totals.acked++;
}

/* Owners may propose from inside of an event. */
static void check_refuses(sim *t, const cnk_replica *r) {
    chronik_raft_status raft = {.role = CHRONIK_RAFT_ROLE_LEADER};
    if (r->raft) chronik_raft_status_get(r->raft, &raft);
    if (raft.role != CHRONIK_RAFT_ROLE_LEADER && r->refuse == 0)
        violation(t, "a replica that leads no more would take a proposal");
}

static void on_committed(void *arg, cnk_replica *r, uint64_t commit_index) {
    sim *t = the_sim;
    node *n = arg;
    const int g = group_of(r);
    producer *p = &t->producers[g];
    if (!alive(n)) return;
    check_refuses(t, r);
    for (uint64_t i = n->commits[g] - t->base + 1; t->base + i <= commit_index && i < INDEX_MAX; i++) {
        cnk_wal_place place;
        if (cnk_wal_find_index(r->stream, t->base + i, &place) != 0) {
            violation(t, "node %d, group %d: committed entry %llu is not there", n->index, g, (unsigned long long)i);
            return;
        }
        if (t->committed[g][i].term == 0) {
            t->committed[g][i].term = place.entry.term;
            t->committed[g][i].crc = place.crc;
            t->committed[g][i].config = place.entry.kind == CNK_ENTRY_CONFIG;
        } else if (t->committed[g][i].term != place.entry.term || t->committed[g][i].crc != place.crc) {
            violation(t, "node %d, group %d: entry %llu is committed as another one", n->index, g,
                      (unsigned long long)i);
        }
    }
    n->commits[g] = commit_index;
    if (p->waits && p->node == n->index && p->index <= commit_index) ack(t, g);
}

static void on_truncated(void *arg, cnk_replica *r, uint64_t last_index_kept) {
    sim *t = the_sim;
    const node *n = arg;
    producer *p = &t->producers[group_of(r)];
    totals.truncations++;
    if (alive(n)) check_refuses(t, r);
    if (p->waits && p->node == n->index && p->index > last_index_kept) p->waits = false;
}

/* Whoever is elected loses the others at once, and these find each other: the log goes on in an older term. */
static void isolate(sim *t, int away) {
    memset(t->cut, 0, sizeof t->cut);
    for (int i = 0; i < t->count; i++) t->cut[i][away] = t->cut[away][i] = i != away;
}

static bool has_kept(const sim *t, const cnk_replica *r) {
    const int g = group_of(r);
    cnk_wal_place place;
    for (uint64_t i = t->kept[g]; i > cnk_replica_released_index(r); i--)
        if (cnk_wal_find_index(r->stream, i, &place) != 0 || place.crc != t->committed[g][i - t->base].crc ||
            place.entry.term != t->committed[g][i - t->base].term)
            return false;
    return t->kept[g] > cnk_replica_released_index(r);
}

static void on_differs(void *arg, cnk_replica *r, cnk_replica_difference what, const chronik_raft_message *m) {
    node *n = arg;
    const bool outvoted = what == CNK_DIFFERS_FROM_MAJORITY;
    trace(the_sim, "node %d, group %d: difference %d in term %u", n->index, group_of(r), (int)what, m->term);
    if (!the_sim->forked || (outvoted && n->index != 0))
        violation(the_sim, "node %d, group %d: it takes a sound log for diverged", n->index, group_of(r));
    n->outvoted[group_of(r)] |= outvoted;
}

static bool saves_tags(void *arg) { return arg != NULL; }

static void on_role(void *arg, cnk_replica *r, cnk_replica_role role, uint32_t term) {
    const node *n = arg;
    if (role == CNK_ROLE_ELECTED && !the_sim->calm && chance(the_sim, 1, 4)) isolate(the_sim, n->index);
    if (role == CNK_ROLE_ELECTED && the_sim->kept[group_of(r)] > 0 && !has_kept(the_sim, r))
        violation(the_sim, "node %d, group %d: it is elected with a log that has diverged", n->index, group_of(r));
    uint32_t *newest = &the_sim->newest_term[group_of(r)];
    if (role == CNK_ROLE_LEADER && term > *newest) *newest = term;
    cnk_wal_place place;
    if (role == CNK_ROLE_LEADER &&
        (cnk_wal_find_index(r->stream, cnk_replica_commit_index(r), &place) != 0 || place.entry.term != term))
        violation(the_sim, "node %d, group %d: leads, and nothing of its term is committed", n->index, group_of(r));
    totals.elections += role == CNK_ROLE_LEADER;
    trace(the_sim, "node %d, group %d: role %d, term %u", n->index, group_of(r), (int)role, term);
}

static bool has_readers(void *arg) { return (void)arg, !the_sim->notices.checked; }

static const cnk_replica_events events = {
    .committed = on_committed, .truncated = on_truncated, .role = on_role, .has_readers = has_readers};

/* ---- the network --------------------------------------------------------------------------------------------------- */

static void packet_free(packet *p) {
    for (uint32_t i = 0; p->entries && i < p->message.count; i++) free((void *)(uintptr_t)p->entries[i].data);
    free(p->entries);
    free(p);
}

static void on_send(void *arg, cnk_replica *r, const chronik_raft_message *m) {
    sim *t = the_sim;
    node *n = arg;
    packet *p = calloc(1, sizeof *p);
    *p = (packet){.from = n->index, .group = group_of(r), .message = *m, .next = n->out};
    for (int i = 0; i < t->count; i++)
        if (cnk_replica_member(&t->nodes[i].self) == m->to) p->to = i;
    n->out = p;
    if (m->type == CHRONIK_RAFT_APPEND || m->type == CHRONIK_RAFT_HEARTBEAT)
        t->notices.commit[p->group][p->to] = m->commit;
    t->notices.answers += m->type == CHRONIK_RAFT_HEARTBEAT_REPLY;
    totals.messages++;
}

static void entry_take(const node *n, const cnk_wal_place *place, chronik_raft_entry *ret) {
    cnk_replica_entry *e = malloc(sizeof *e + place->entry.len);
    uint8_t *bytes = (uint8_t *)(e + 1);
    chronik_error err = CHRONIK_ERROR_INIT;
    if (place->data) {
        memcpy(bytes, place->data, place->entry.len);
    } else if (place->entry.len > 0) {
        cnk_wal_file *f = cnk_wal_file_pin(n->wal, place->file_seq);
        if (f == NULL || cnk_wal_file_read(f, place->file_pos, place->entry.len, place->crc, bytes, &err) != 0)
            memset(bytes, 0, place->entry.len); /* whoever gets it checks it */
        if (f) cnk_wal_file_unpin(f);
    }
    if (place->entry.len > 0 && !the_sim->calm && the_sim->run->seed % 3 == 0 && chance(the_sim, 1, 30)) bytes[0] ^= 1;
    *e = (cnk_replica_entry){.entry = place->entry, .payload = {.iov_count = place->entry.len > 0, .crc = place->crc}};
    e->payload.iov[0] = (struct iovec){bytes, place->entry.len};
    *ret = (chronik_raft_entry){.term = place->entry.term, .bytes = place->entry.len, .data = e};
}

/* The connection has room for the message: now its entries are taken. */
static bool fill(const node *n, packet *p) {
    const cnk_replica *r = n->replicas[p->group];
    if (p->message.type != CHRONIK_RAFT_APPEND || p->message.count == 0) return true;
    p->entries = calloc(p->message.count, sizeof *p->entries);
    for (uint32_t i = 0; i < p->message.count; i++) {
        cnk_wal_place place;
        if (cnk_replica_sent(r, &p->message, p->message.index + 1 + i, &place) != 0) return false;
        entry_take(n, &place, &p->entries[i]);
    }
    p->message.entries = p->entries;
    return true;
}

static void run_unreachable(void *arg) {
    const packet *p = arg;
    cnk_replica_unreachable(the_sim->nodes[p->from].replicas[p->group], p->message.to);
}

static void links(sim *t, node *n) {
    packet *later = NULL, *all = n->out;
    n->out = NULL;
    while (all) {
        packet *p = all;
        all = p->next;
        if (!t->calm && (t->slow_until[p->from][p->to] > t->step || chance(t, 1, 6))) { /* no room yet */
            p->next = later;
            later = p;
            continue;
        }
        const bool lost = t->cut[p->from][p->to] || (!t->calm && chance(t, 1, 60));
        if (lost || !fill(n, p)) {
            sim_world_on(n->world, 0, run_unreachable, p);
            packet_free(p);
            continue;
        }
        p->at = t->step + 1 + below(t, t->calm ? 2 : chance(t, 1, 20) ? 200 : 6);
        p->next = t->on_the_way;
        t->on_the_way = p;
    }
    while (later) {
        packet *p = later;
        later = p->next;
        p->next = n->out;
        n->out = p;
    }
}

static void check_answers(sim *t, const packet *p, uint64_t answers) {
    const bool notice = p->message.flags & CNK_NOTICE_FLAG;
    t->notices.heard += notice;
    if (answers != !notice)
        violation(t, "node %d, group %d: %llu answers to a %s", p->to, p->group, (unsigned long long)answers,
                  notice ? "notice" : "heartbeat");
}

static void run_receive(void *arg) {
    packet *p = arg;
    sim *t = the_sim;
    cnk_replica *r = t->nodes[p->to].replicas[p->group];
    const producer *w = &t->producers[p->group];
    const uint64_t answers = t->notices.answers;
    const int rc = cnk_replica_receive(r, &p->message);
    if (t->notices.checked && p->message.type == CHRONIK_RAFT_HEARTBEAT)
        check_answers(t, p, t->notices.answers - answers);
    if (w->waits && w->node == p->to && w->index > cnk_wal_stream_state(r->stream)->last_index)
        violation(t, "node %d, group %d: a producer waits for an entry that is truncated", p->to, p->group);
    p->waits = rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC;
    if (rc == CHRONIK_EPROTO || rc == CHRONIK_ECORRUPT || rc == CHRONIK_EINVAL)
        violation(t, "node %d, group %d: a message of type %d from node %d: %s", p->to, p->group, p->message.type,
                  p->from, chronik_error_name(rc));
}

static void deliver(sim *t) {
    for (packet **at = &t->on_the_way; *at;) {
        packet *p = *at;
        node *to = &t->nodes[p->to];
        if (p->at > t->step || to->still_until > t->step) {
            at = &p->next;
            continue;
        }
        p->waits = false;
        if (alive(to)) sim_world_on(to->world, 0, run_receive, p);
        if (p->waits || (!t->calm && chance(t, 1, 50))) { /* for room; or it comes once more */
            p->at = t->step + 1 + (p->waits ? 0 : below(t, 100));
            at = &p->next;
            continue;
        }
        *at = p->next;
        packet_free(p);
    }
}

/* ---- producers ----------------------------------------------------------------------------------------------------- */

static void run_produce(void *arg) {
    sim *t = arg;
    const int g = t->group;
    producer *p = &t->producers[g];
    cnk_batch_builder b;
    cnk_writer bytes;
    cnk_batch batch;
    cnk_replica_place place;
    char value[40];
    const int len = snprintf(value, sizeof value, "group %d, batch %d%s", g, p->sequence, t->forked ? "!" : "");
    const cnk_record_spec r = {.timestamp = 1700000000000 + p->sequence, .value = value, .value_len = (size_t)len};
    cnk_batch_builder_init(&b, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    cnk_batch_builder_producer(&b, 7, 0, p->sequence);
    cnk_writer_growing(&bytes, 0);
    if (cnk_batch_builder_add(&b, &r) != 0 || cnk_batch_builder_finish(&b, &bytes) != 0 ||
        cnk_batch_parse(bytes.data, bytes.len, &batch) != 0)
        abort();
    cnk_batch_builder_free(&b);
    const int rc = cnk_replica_propose_batch(t->at->replicas[g], &batch, -1, true, &place);
    cnk_writer_free(&bytes);
    if (rc == 0 || rc == CHRONIK_EDUPLICATE) {
        totals.repeated += rc != 0;
        p->waits = true;
        p->node = t->at->index;
        p->index = place.index;
        p->offset = place.base_offset;
        p->until = t->step + 400;
        if (rc != 0 && place.index <= cnk_replica_commit_index(t->at->replicas[g])) ack(t, g);
    } else if ((rc == CHRONIK_EOUTOFORDER || rc == CHRONIK_EUNKNOWNPRODUCER) &&
               cnk_replica_term(t->at->replicas[g]) ==
                   t->newest_term[g]) { /* an older leader does not know the newest */
        violation(t, "group %d: batch %d: %s: an acknowledged one is not there", g, p->sequence,
                  chronik_error_name(rc));
    }
}

static void produce(sim *t) {
    for (int g = 0; g < GROUPS; g++) {
        producer *p = &t->producers[g];
        node *n = &t->nodes[any_node(t)];
        if (p->waits && t->step > p->until) p->waits = false;                   /* it has lost patience */
        if (t->step < t->quiet_until || (t->forked && n->index == 0)) continue; /* it knows the sequences already */
        if (p->waits || p->sequence + 1 >= BATCHES_MAX || !alive(n) || n->still_until > t->step) continue;
        if (cnk_replica_role_of(n->replicas[g]) != CNK_ROLE_LEADER) continue;
        t->at = n;
        t->group = g;
        sim_world_on(n->world, 0, run_produce, t);
    }
}

/* ---- nodes --------------------------------------------------------------------------------------------------------- */

static void on_drained(void *arg, int code) { (void)code, ((node *)arg)->drained = true; }
static void run_drain(void *arg) { cnk_replica_shard_drain(((node *)arg)->shard, on_drained, arg); }
static void on_fenced(void *arg, const chronik_error *why) {
    if (alive(arg)) violation(the_sim, "node %d: %s", ((const node *)arg)->index, why->text);
}

static void shut(sim *t, node *n, sim_crash how) {
    if (n->world == NULL) return;
    sim_world_kill(n->world);
    sim_world_limp(n->world);
    n->drained = false;
    sim_world_on(n->world, 0, run_drain, n);
    for (int i = 0; i < 200000 && !n->drained; i++) (void)sim_world_step(n->world);
    for (int i = 0; i < 200000 && sim_world_jobs_waiting(n->world) > 0; i++) (void)sim_world_step(n->world);
    cnk_replica_shard_close(n->shard);
    cnk_wal_free(n->wal);
    t->run->calls += sim_world_calls(n->world);
    t->run->worlds++;
    sim_world_free(n->world);
    sim_disk_crash(n->disk, how);
    n->world = NULL;
    for (packet *p; (p = n->out) != NULL;) {
        n->out = p->next;
        packet_free(p);
    }
    for (int g = 0; g < GROUPS; g++)
        if (t->producers[g].node == n->index) t->producers[g].waits = false;
    totals.kills++;
}

/* Groups that have run for very long: each replica begins as a copy, with nothing but the founders. */
static void run_begin_late(void *arg) {
    const sim *t = the_sim;
    node *n = arg;
    const cnk_wal_origin origin = {.last_index = t->base + 1, .last_term = CHRONIK_RAFT_TERM_MAX - TERMS_LEFT};
    const cnk_replica empty = {.shard = n->shard, .events = &events, .log = cnk_log_new_empty(&n->shard->options.log)};
    cnk_replica_config founders = {.new_.count = FOUNDERS};
    cnk_writer state;
    for (int i = 0; i < FOUNDERS; i++) founders.new_.voter[i] = t->nodes[i].self;
    cnk_log_committed(empty.log, origin.last_index);
    cnk_writer_growing(&state, 0);
    if (cnk_replica_state_with(&empty, &founders, &state) != 0) abort();
    for (int g = 0; g < GROUPS; g++)
        if (cnk_replica_create_copy(n->shard, STREAM_FIRST + (uint64_t)g, &origin, state.data, state.len, &events, n,
                                    NULL, &n->replicas[g]) != 0)
            abort();
    cnk_writer_free(&state);
    cnk_log_free(empty.log);
}

static void run_checkpoint(void *arg) { cnk_wal_checkpoint(cnk_replica_shard_port(((node *)arg)->shard)); }

static void begin_late(node *n) {
    sim_world_on(n->world, 0, run_begin_late, n);
    for (cnk_wal_stats wal = {0}; wal.checkpoints < n->replicas[0]->safe_at; cnk_wal_stats_get(n->wal, &wal)) {
        sim_world_run(n->world, 50 * SIM_MILLISECOND);
        sim_world_on(n->world, 0, run_checkpoint, n);
    }
}

static void run_start(void *arg) {
    sim *t = the_sim;
    node *n = arg;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_voters all = {.count = FOUNDERS};
    for (int i = 0; i < FOUNDERS; i++) all.voter[i] = t->nodes[i].self;
    for (int g = 0; g < GROUPS; g++) {
        int rc = n->replicas[g]
                     ? 0
                     : cnk_replica_create(n->shard, STREAM_FIRST + (uint64_t)g, &events, n, &err, &n->replicas[g]);
        if (rc == 0) rc = cnk_replica_found(n->replicas[g], &all, 1);
        if (rc == 0) rc = cnk_replica_start(n->replicas[g], 0, &err);
        if (rc != 0 && alive(n)) violation(t, "node %d: group %d does not start: %s", n->index, g, err.text);
        n->commits[g] = cnk_replica_commit_index(n->replicas[g]);
    }
}

/* A truncation goes back to it. */
static void check_committed_config(sim *t, const node *n, int g) {
    uint8_t bytes[1024];
    cnk_writer w;
    uint64_t i = n->replicas[g]->commit_index - t->base;
    if (i >= INDEX_MAX || t->committed[g][i].term == 0) return;
    while (i > 1 && !t->committed[g][i].config) i--;
    if (t->committed[g][i].term == 0) return; /* the founders of a group that began late */
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_replica_config_write(&w, cnk_members_of_commit(n->replicas[g]));
    if (cnk_crc32c(0, bytes, w.len) != t->committed[g][i].crc)
        violation(t, "node %d, group %d: it takes other members for committed", n->index, g);
}

static void boot(sim *t, node *n) {
    chronik_error err = CHRONIK_ERROR_INIT;
    sim_world_options so = SIM_WORLD_OPTIONS_INIT;
    so.seed = below(t, UINT64_MAX);
    so.coverage = t->run->coverage;
    n->world = sim_world_new(n->disk, &so);
    cnk_wal_options wo = CNK_WAL_OPTIONS_INIT;
    wo.dir = "wal";
    wo.file_bytes = 100000;
    wo.budget_bytes = 64 << 20;
    wo.profile = CNK_WAL_OF_CLUSTER_NODE;
    n->narrow = !t->calm && t->run->seed % 4 == 0; /* entries of others may find no room, also one by one */
    if (n->narrow) wo.unsynced_bytes_max = 200 + below(t, chance(t, 1, 2) ? 2000 : 20000);
    memset(n->replicas, 0, sizeof n->replicas);
    if (cnk_wal_open(sim_world_io(n->world), &wo, NULL, NULL, &err, &n->wal) != 0) {
        violation(t, "node %d: its log: %s", n->index, err.text);
        return;
    }
    cnk_replica_shard_options o = {.io = sim_world_io(n->world),
                                   .loop = sim_world_loop(n->world, 0),
                                   .wal = n->wal,
                                   .self = n->self,
                                   .log = {.producers_per_log_max = 1000, .producers_max = 1000},
                                   .fenced = on_fenced,
                                   .send = on_send,
                                   .differs = on_differs,
                                   .saves_tags = saves_tags,
                                   .tick_ms = TICK_MS,
                                   .sleep_ticks = t->sleep_ticks,
                                   .joins = true,
                                   .arg = n};
    if (cnk_replica_shard_open(&o, &n->shard) != 0) abort();
    size_t it = 0;
    for (cnk_wal_stream *s; (s = cnk_wal_recovered_next(n->wal, &it)) != NULL;) {
        const int g = (int)(cnk_wal_stream_state(s)->id - STREAM_FIRST);
        if (cnk_replica_recover(n->shard, s, &events, n, &err, &n->replicas[g]) != 0)
            violation(t, "node %d: group %d: %s", n->index, g, err.text);
        else
            check_committed_config(t, n, g);
    }
    if (t->failed) return;
    if (t->base > 0 && n->replicas[0] == NULL) begin_late(n);
    sim_world_on(n->world, 0, run_start, n);
    memset(n->others, 0, sizeof n->others);
    for (int i = 0; i < t->count; i++) t->nodes[i].others[n->index].silent = true; /* and heard soon, as a new one */
    trace(t, "node %d is up", n->index);
}

/* ---- who hears whom --------------------------------------------------------------------------------------------------- */

static void run_silent(void *arg) {
    const node *n = arg, *other = the_sim->watched;
    const bool first = !n->others[other->index].silent;
    cnk_replica_shard_silent(n->shard, cnk_replica_member(&other->self), first);
}
static void run_back(void *arg) {
    cnk_replica_shard_back(((node *)arg)->shard, cnk_replica_member(&the_sim->watched->self));
}

/* What the beats of a pair of nodes tell (lib/replication/cluster). */
static void watch(sim *t, node *n) {
    for (int i = 0; i < t->count; i++) {
        const node *other = &t->nodes[i];
        if (i == n->index) continue;
        t->watched = other;
        if (alive(other) && other->still_until <= t->step && !t->cut[i][n->index]) {
            if (n->others[i].silent) sim_world_on(n->world, 0, run_back, n);
            n->others[i].silent = false;
            n->others[i].steps = 0;
        } else if (++n->others[i].steps % SILENT_STEPS == 0) {
            sim_world_on(n->world, 0, run_silent, n);
            n->others[i].silent = true;
        }
    }
}

/* ---- members that change ---------------------------------------------------------------------------------------------- */

/* A leader is asked for other members, of whom some may be learners; in the end all nodes are to vote. */
static void run_configure(void *arg) {
    sim *t = arg;
    cnk_replica *r = t->at->replicas[t->group];
    cnk_replica_config wanted = {.old = {.count = 0}};
    for (int i = 0; i < t->count; i++) {
        const uint64_t what = t->calm ? 0 : below(t, 3);
        cnk_voters *to = what == 0 ? &wanted.new_ : what == 1 ? &wanted.learners : NULL;
        if (to) to->voter[to->count++] = t->nodes[i].self;
    }
    const cnk_replica_config *now = cnk_replica_config_of(r);
    if (wanted.new_.count == 0 || (t->calm && now->new_.count == t->count && now->old.count == 0)) return;
    const int rc = cnk_replica_configure(r, &wanted);
    totals.changes += rc == 0;
    trace(t, "node %d, group %d: %d voters and %d learners: %s", t->at->index, t->group, wanted.new_.count,
          wanted.learners.count, chronik_error_name(rc));
}

static void members(sim *t) {
    node *n = &t->nodes[any_node(t)];
    const int g = (int)below(t, GROUPS);
    if (t->count == FOUNDERS || !chance(t, 1, t->calm ? 5 : 60) || !alive(n) || n->still_until > t->step ||
        n->replicas[g] == NULL || cnk_replica_role_of(n->replicas[g]) != CNK_ROLE_LEADER)
        return;
    t->at = n;
    t->group = g;
    sim_world_on(n->world, 0, run_configure, t);
    if (chance(t, 1, 2)) sim_world_on(n->world, 0, run_checkpoint, n);
}

/* ---- what is done to them ------------------------------------------------------------------------------------------ */

static void run_hand_over(void *arg) {
    const node *n = arg;
    for (int g = 0; g < GROUPS; g++)
        if (n->replicas[g]) (void)cnk_replica_hand_over(n->replicas[g], 0);
}

static void trouble(sim *t) {
    node *n = &t->nodes[any_node(t)];
    const uint64_t what = below(t, 400);
    if (what == 0 && alive(n)) {
        const bool power = chance(t, 1, 2);
        trace(t, "node %d: %s", n->index, power ? "power cut" : "killed");
        shut(t, n, power ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        n->back_at = t->step + below(t, 600);
    } else if (what == 1 && alive(n)) {
        sim_world_crash_in(n->world, 1 + below(t, 60));
    } else if (what == 2) {
        n->still_until = t->step + below(t, 300);
    } else if (what < 6) {
        t->cut[any_node(t)][any_node(t)] = chance(t, 1, 2);
    } else if (what == 6) {
        memset(t->cut, 0, sizeof t->cut);
    } else if (what < 10) {
        t->slow_until[n->index][any_node(t)] = t->step + below(t, 600);
    } else if (what < 20 && alive(n)) {
        sim_world_on(n->world, 0, run_checkpoint, n);
    } else if (what >= 22 && what < 28 && alive(n) &&
               n->still_until <= t->step) { /* elections while others are cut off */
        sim_world_on(n->world, 0, run_hand_over, n);
    } else if (what == 21 && t->naps) {
        t->quiet_until = t->step + below(t, 1000);
    } else if (what == 20 && chance(t, 1, 4)) { /* the lights go out */
        for (int i = 0; i < t->count; i++) {
            shut(t, &t->nodes[i], SIM_CRASH_POWER);
            t->nodes[i].back_at = t->step + below(t, 50);
        }
    }
}

/* The next write or an election would end that wait, so the checks at the end cannot see it. */
static void check_sync_heard(sim *t, const node *n) {
    const cnk_wal_port *port = n->shard->port;
    if (cnk_wal_port_durable(port) == cnk_wal_port_appended(port) && !cnk_list_empty(&n->shard->unsynced))
        violation(t, "node %d: a group waits for a sync that is over", n->index);
}

static void step(sim *t) {
    t->step++;
    for (int i = 0; i < t->count && !t->failed; i++) {
        node *n = &t->nodes[i];
        if (n->world && sim_world_dead(n->world)) {
            trace(t, "node %d died in %s", i, sim_world_crash_point(n->world));
            t->run->crashes++;
            shut(t, n, chance(t, 1, 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
            n->back_at = t->step + below(t, 300);
        }
        if (n->world == NULL && t->step >= n->back_at) boot(t, n);
        if (n->world && n->still_until <= t->step) {
            sim_world_run(n->world, STEP_US * SIM_MICROSECOND);
            if (alive(n)) watch(t, n);
        }
        if (alive(n)) links(t, n);
        if (alive(n)) check_sync_heard(t, n);
    }
    if (t->failed) return;
    deliver(t);
    produce(t);
    members(t);
    if (!t->calm) trouble(t);
}

/* ---- the end ------------------------------------------------------------------------------------------------------- */

static bool all_well(const sim *t) {
    for (int g = 0; g < GROUPS; g++) {
        const cnk_replica *first = NULL;
        int leaders = 0;
        if (t->producers[g].waits) return false;
        for (int i = 0; i < t->count; i++) {
            if (!alive(&t->nodes[i])) return false;
            const cnk_replica *r = t->nodes[i].replicas[g];
            const cnk_wal_state *s = cnk_wal_stream_state(r->stream);
            leaders += cnk_replica_role_of(r) == CNK_ROLE_LEADER;
            if (first == NULL) first = r;
            if (cnk_replica_commit_index(r) != s->last_index) return false;
            if (cnk_replica_commit_index(r) != cnk_replica_commit_index(first)) return false;
        }
        if (leaders != 1 || cnk_replica_config_of(first)->new_.count != t->count || !cnk_replica_settled(first))
            return false;
    }
    return true;
}

/* The n-th acknowledged batch is the n-th that there is, at its offset. */
static void check_batches(sim *t, const node *n, int g) {
    const cnk_wal_stream *s = n->replicas[g]->stream;
    int32_t next = 0;
    for (uint64_t i = t->base + 1; i <= cnk_wal_stream_state(s)->last_index; i++) {
        cnk_wal_place place;
        if (cnk_wal_find_index(s, i, &place) != 0 || place.entry.kind != CNK_ENTRY_DATA) continue;
        const int32_t sequence = (int32_t)cnk_load_le32(place.entry.aux + 12);
        if (sequence != next ||
            (sequence < t->producers[g].sequence && t->acked[g][sequence] != place.entry.base_offset))
            violation(t, "node %d, group %d: batch %d is at offset %lld, where %d belongs", n->index, g, sequence,
                      (long long)place.entry.base_offset, next);
        next++;
    }
    if (next < t->producers[g].sequence)
        violation(t, "node %d, group %d: %d batches were acknowledged, and %d are there", n->index, g,
                  t->producers[g].sequence, next);
}

static void check_states(sim *t, int g) {
    cnk_writer states[NODES];
    for (int i = 0; i < t->count; i++) {
        cnk_writer_growing(&states[i], 0);
        if (cnk_log_snapshot(cnk_replica_log(t->nodes[i].replicas[g]), &states[i]) != 0) abort();
        if (states[i].len != states[0].len || memcmp(states[i].data, states[0].data, states[0].len) != 0)
            violation(t, "group %d: nodes 0 and %d know other things of the same log", g, i);
    }
    for (int i = 0; i < t->count; i++) cnk_writer_free(&states[i]);
}

static bool all_asleep(const sim *t) {
    for (int i = 0; i < t->count; i++)
        for (int g = 0; g < GROUPS && alive(&t->nodes[i]); g++)
            if (!t->nodes[i].replicas[g]->asleep) return false;
    return true;
}

static int leaders_of(const sim *t, int g) {
    int leaders = 0;
    for (int i = 0; i < t->count; i++)
        leaders += alive(&t->nodes[i]) && cnk_replica_role_of(t->nodes[i].replicas[g]) == CNK_ROLE_LEADER;
    return leaders;
}

static void until_asleep(sim *t, const char *what) {
    const uint64_t until = t->step + HEALING_STEPS;
    for (bool done = false; !done && !t->failed;) {
        step(t);
        done = all_asleep(t);
        for (int g = 0; g < GROUPS; g++) done = done && leaders_of(t, g) == 1;
        if (t->step > until) violation(t, "%s: the groups do not fall asleep, each with a leader", what);
    }
}

/* Whoever dies while all sleep is missed, and the others sleep again without it. */
static void doze(sim *t) {
    node *n = &t->nodes[any_node(t)];
    t->quiet_until = UINT64_MAX;
    until_asleep(t, "in the quiet");
    if (t->failed) return;
    for (int g = 0; g < GROUPS; g++) totals.woken += cnk_replica_role_of(n->replicas[g]) == CNK_ROLE_LEADER;
    trace(t, "all sleep, and node %d dies", n->index);
    shut(t, n, SIM_CRASH_POWER);
    n->back_at = UINT64_MAX;
    until_asleep(t, "without a node");
    n->back_at = 0;
    step(t);
    until_asleep(t, "with the node that came back");
    if (!t->failed && !all_well(t)) violation(t, "the groups sleep, and are not the same");
}

/* For whoever looks for the reason. */
static void tell_groups(const sim *t) {
    for (int i = 0; i < t->count; i++)
        for (int g = 0; g < GROUPS && alive(&t->nodes[i]); g++) {
            const cnk_replica *r = t->nodes[i].replicas[g];
            const cnk_wal_state *s = cnk_wal_stream_state(r->stream);
            chronik_raft_status raft = {0};
            if (r->raft) chronik_raft_status_get(r->raft, &raft);
            trace(t,
                  "node %d, group %d: %s%s, role %d, term %u, last %llu, durable %llu, committed %llu, here %llu, "
                  "members %llu",
                  i, g, r->raft ? "core" : "no core", r->asleep ? ", asleep" : "", (int)raft.role, raft.term,
                  (unsigned long long)s->last_index, (unsigned long long)s->durable_index,
                  (unsigned long long)raft.commit_index, (unsigned long long)r->commit_index,
                  (unsigned long long)r->config_index);
        }
}

static void heal(sim *t) {
    t->calm = true;
    t->quiet_until = 0;
    memset(t->cut, 0, sizeof t->cut);
    for (int i = 0; i < t->count; i++) {
        t->nodes[i].still_until = 0;
        t->nodes[i].back_at = 0;
        if (t->nodes[i].world) sim_world_crash_in(t->nodes[i].world, 0);
        if (t->nodes[i].narrow) shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
    }
    const uint64_t until = t->step + HEALING_STEPS;
    for (uint64_t n = 0; n < 400 && !t->failed; n++) step(t); /* they go on producing */
    while (!t->failed && !all_well(t)) {
        if (t->step > until - HEALING_STEPS / 2)
            t->quiet_until = UINT64_MAX; /* else something may always be on its way */
        if (t->step > until) tell_groups(t);
        if (t->step > until) violation(t, "the groups do not come together");
        step(t);
    }
    if (!t->failed) doze(t);
}

/* ---- logs that diverge --------------------------------------------------------------------------------------------- */

static void steps(sim *t, uint64_t count) {
    while (count-- > 0 && !t->failed) step(t);
}

static void stop(sim *t, int index, uint64_t back_at) {
    shut(t, &t->nodes[index], SIM_CRASH_PROCESS);
    t->nodes[index].back_at = back_at;
}

static void write_some(sim *t) {
    const uint64_t until = t->step + HEALING_STEPS;
    t->quiet_until = 0;
    for (int g = 0; g < GROUPS; g++)
        for (int32_t goal = t->producers[g].sequence + 1 + (int32_t)below(t, 8);
             t->producers[g].sequence < goal && !t->failed; step(t))
            if (t->step > until) violation(t, "group %d takes no batches", g);
    t->quiet_until = UINT64_MAX;
    steps(t, 300);
}

/* Node 2 and the other one take batches, in up to three terms. */
static void write_branch(sim *t, int other) {
    for (uint64_t rounds = 1 + below(t, 3); rounds > 0; rounds--) {
        if (chance(t, 3, 4)) {
            stop(t, other, 0);
            stop(t, 2, 0);
        }
        write_some(t);
        if (!t->failed && chance(t, 1, 3)) sim_world_on(t->nodes[other].world, 0, run_checkpoint, &t->nodes[other]);
        steps(t, 100);
    }
}

/* The model forgets the first branch, as nodes 1 and 2 do. Node 0 is killed, or stands still and may think that it leads. */
static void fork_logs(sim *t) {
    sim_disk *older = sim_disk_clone(t->nodes[2].disk, below(t, UINT64_MAX));
    producer producers[GROUPS];
    uint64_t common[GROUPS];
    memcpy(producers, t->producers, sizeof producers);
    for (int g = 0; g < GROUPS; g++) common[g] = t->nodes[2].commits[g] - t->base + 1;
    stop(t, 1, UINT64_MAX);
    write_branch(t, 0);
    stop(t, 2, UINT64_MAX);
    if (chance(t, 2, 3)) stop(t, 0, UINT64_MAX);
    steps(t, 5);
    t->nodes[0].still_until = UINT64_MAX;
    isolate(t, 0);
    steps(t, 5);
    sim_disk_free(t->nodes[2].disk);
    t->nodes[2].disk = older;
    t->nodes[1].back_at = t->nodes[2].back_at = 0;
    t->forked = true;
    memcpy(t->producers, producers, sizeof producers);
    memset(t->newest_term, 0, sizeof t->newest_term);
    for (int g = 0; g < GROUPS; g++)
        memset(&t->committed[g][common[g]], 0, (INDEX_MAX - common[g]) * sizeof *t->committed[g]);
    write_branch(t, 1);
    memcpy(t->kept, t->nodes[1].commits, sizeof t->kept);
}

/* As if they were in packs. */
static void run_release(void *arg) {
    const node *n = arg;
    for (int g = 0; g < GROUPS; g++) cnk_wal_stream_release(n->replicas[g]->stream, n->replicas[g]->commit_index);
}

static void diverge(sim *t) {
    node *first = &t->nodes[0];
    fork_logs(t);
    if (first->world == NULL && chance(t, 1, 2)) { /* it meets only one node, which has just started */
        steps(t, 2 * CNK_WAL_NOTE_MS * 1000 / STEP_US);
        stop(t, 1, 0);
        stop(t, 2, t->step + 600);
    }
    trace(t, "node 0 returns with another log");
    first->back_at = first->still_until = 0;
    steps(t, 1);
    if (!t->failed && chance(t, 1, 2)) sim_world_on(first->world, 0, run_release, first);
    memset(t->cut, 0, sizeof t->cut);
    const uint64_t until = t->step + HEALING_STEPS;
    for (int g = 0; g < GROUPS; g++) {
        while (!t->failed && !first->outvoted[g] && !has_kept(t, first->replicas[g])) {
            steps(t, 10);
            if (t->step > until) violation(t, "group %d: node 0 keeps another log, and does not say so", g);
        }
        *(first->outvoted[g] ? &totals.outvoted : &totals.rejoined) += 1;
    }
    steps(t, 600);
    for (int g = 0; g < GROUPS && !t->failed; g++)
        for (int i = 1; i < t->count; i++) check_batches(t, &t->nodes[i], g);
}

/* ---- notices of commits -------------------------------------------------------------------------------------------- */

static void check_followers_told(sim *t, const cnk_replica *leader) {
    const int g = group_of(leader);
    const uint64_t last = cnk_wal_stream_state(leader->stream)->last_index;
    for (int i = 0; i < t->count; i++) {
        uint64_t match = 0, *owed_steps = &t->notices.owed_steps[g][i];
        if (t->nodes[i].replicas[g] == leader) continue;
        (void)cnk_replica_match(leader, cnk_replica_member(&t->nodes[i].self), &match);
        const bool owed = match == last && leader->decided == last && t->notices.commit[g][i] < last;
        *owed_steps = owed ? *owed_steps + 1 : 0;
        if (*owed_steps > NOTICE_STEPS) violation(t, "node %d, group %d: it is not told of a commit", i, g);
    }
}

static void run_probe(chronik_post *post) { CNK_CONTAINER(post, node, probe)->probing = false; }

/* A simulated loop stalls now and then. Only steps in which it has run count against it. */
static void check_leader(sim *t, node *n) {
    const chronik_loop *loop = sim_world_loop(n->world, 0);
    if (n->probing) return;
    n->probing = true;
    n->probe.run = run_probe;
    loop->ops->post(loop->self, &n->probe);
    for (int g = 0; g < GROUPS; g++)
        if (cnk_replica_leads(n->replicas[g])) check_followers_told(t, n->replicas[g]);
}

/* Producers pause at random, so some notices are replaced by an APPEND, some go with an acknowledgement, and some go alone. */
static void check_notices(sim *t) {
    write_some(t); /* every follower is awake, and has taken an APPEND since its start */
    t->notices.checked = true;
    t->quiet_until = 0;
    for (int n = 0; n < 1000 && !t->failed; n++) {
        if (t->step >= t->quiet_until && chance(t, 1, 5)) t->quiet_until = t->step + below(t, 30);
        step(t);
        for (int i = 0; i < t->count; i++) check_leader(t, &t->nodes[i]);
    }
    if (t->notices.heard == 0) violation(t, "no notice has arrived");
}

/* A member of an earlier configuration may still speak to a group that has only one. */
static void run_alone(void *arg) {
    static const cnk_replica_events none;
    const node *n = arg;
    const chronik_raft_message late = {.type = CHRONIK_RAFT_APPEND_REPLY,
                                       .flags = CHRONIK_RAFT_REFUSED,
                                       .term = 9,
                                       .from = 1,
                                       .to = cnk_replica_member(&n->self)};
    const cnk_voters self = {1, {n->self}};
    cnk_replica *r;
    uint64_t index;
    if (cnk_replica_create(n->shard, STREAM_FIRST + GROUPS, &none, NULL, NULL, &r) != 0 ||
        cnk_replica_found(r, &self, 1) != 0)
        abort();
    if (cnk_replica_start(r, CHRONIK_RAFT_TERM_MAX, NULL) != CHRONIK_ECORRUPT || cnk_replica_start(r, 0, NULL) != 0)
        violation(the_sim, "a sole member starts beyond the last term, or not at all");
    (void)cnk_replica_receive(r, &late);
    if (cnk_replica_propose_command(r, "x", 1, &index) != 0) violation(the_sim, "a sole member has stopped leading");
    cnk_replica_raft_flush(r);
}

static bool run_seed(sim_run *run) {
    sim *t = calloc(1, sizeof *t);
    the_sim = t;
    t->run = run;
    cnk_rng_seed(&t->rng, run->seed * UINT64_C(0x9e3779b97f4a7c15) + 23);
    static const uint64_t bases[] = {INT32_MAX - 20, UINT32_MAX - 20, INT64_MAX - INDEX_MAX};
    t->base = run->seed % 5 == 0 ? bases[run->seed / 5 % 3] : 0;
    t->count = run->seed % 2 ? NODES : FOUNDERS;
    for (int g = 0; g < GROUPS; g++) {
        t->committed[g] = calloc(INDEX_MAX, sizeof *t->committed[g]);
        t->acked[g] = calloc(BATCHES_MAX, sizeof *t->acked[g]);
    }
    for (int i = 0; i < t->count; i++) {
        node *n = &t->nodes[i];
        n->index = i;
        n->self.node = i + 1;
        memset(n->self.directory.bytes, i + 1, sizeof n->self.directory.bytes);
        n->disk = sim_disk_new(below(t, UINT64_MAX), NULL);
    }
    t->sleep_ticks = (uint16_t)(5 + below(t, 40));
    t->naps = chance(t, 1, 3);
    steps(t, below(t, CHAOS_STEPS));
    heal(t);
    for (int g = 0; g < GROUPS && !t->failed; g++) {
        for (int i = 0; i < t->count; i++) check_batches(t, &t->nodes[i], g);
        check_states(t, g);
    }
    if (!t->failed && t->count == FOUNDERS) diverge(t);
    if (!t->failed && t->count == NODES) check_notices(t);
    if (!t->failed) sim_world_on(t->nodes[1].world, 0, run_alone, &t->nodes[1]);
    const bool ok = !t->failed;
    t->failed = true; /* nothing more is said */
    for (int i = 0; i < t->count; i++) {
        shut(t, &t->nodes[i], SIM_CRASH_PROCESS);
        sim_disk_free(t->nodes[i].disk);
    }
    for (packet *p; (p = t->on_the_way) != NULL;) {
        t->on_the_way = p->next;
        packet_free(p);
    }
    for (int g = 0; g < GROUPS; g++) {
        free(t->committed[g]);
        free(t->acked[g]);
    }
    free(t);
    return ok;
}

/* ---- the program --------------------------------------------------------------------------------------------------- */

static const sim_bug bugs[] = {{"says-unsynced", .replica = CNK_REPLICA_BUG_SAYS_UNSYNCED},
                               {"commits-unsynced", .replica = CNK_REPLICA_BUG_COMMITS_UNSYNCED},
                               {"fills-late", .replica = CNK_REPLICA_BUG_FILLS_LATE},
                               {"leads-on", .replica = CNK_REPLICA_BUG_LEADS_ON},
                               {"sleeps-on", .replica = CNK_REPLICA_BUG_SLEEPS_ON},
                               {"saves-newest", .replica = CNK_REPLICA_BUG_SAVES_NEWEST},
                               {"refuses-late", .replica = CNK_REPLICA_BUG_REFUSES_LATE},
                               {"unready", .replica = CNK_REPLICA_BUG_UNREADY},
                               {"untagged", .replica = CNK_REPLICA_BUG_UNTAGGED},
                               {"any-vote", .replica = CNK_REPLICA_BUG_ANY_VOTE},
                               {"cuts-untold", .replica = CNK_REPLICA_BUG_CUTS_UNTOLD},
                               {"misses-sync", .replica = CNK_REPLICA_BUG_MISSES_SYNC},
                               {"epoch-over", .log = CNK_LOG_BUG_EPOCH_OVER},
                               {.name = NULL}};

static void print_totals(void) {
    printf("%llu batches acknowledged, %llu of them sent again; %llu leaders, %llu truncations, %llu messages, %llu "
           "changes of members, %llu groups whose leader died in their sleep; %llu diverged logs were truncated, and "
           "%llu given up",
           (unsigned long long)totals.acked, (unsigned long long)totals.repeated, (unsigned long long)totals.elections,
           (unsigned long long)totals.truncations, (unsigned long long)totals.messages,
           (unsigned long long)totals.changes, (unsigned long long)totals.woken, (unsigned long long)totals.rejoined,
           (unsigned long long)totals.outvoted);
}

int main(int argc, char **argv) {
    return sim_main_of_broker(&(sim_program){"sim_replica", 40, .run = run_seed, .print_totals = print_totals}, bugs,
                              argc, argv);
}
