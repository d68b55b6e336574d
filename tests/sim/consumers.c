/* The clients of one group. They use the consumer protocol, or the classic one with an eager or a cooperative assignor.
 * They restart with another protocol, so the group is converted both ways. Some are static, some subscribe by expression.
 * They hang, vanish, give partitions up late, and lose answers. Topics appear meanwhile.
 * In a streams group all use the streams protocol, and each partition is a task.
 *
 * A client holds its partitions for half a session from its last good heartbeat. Checked:
 *  - two clients never hold a partition at the same time;
 *  - a client that keeps up is never fenced, and classic ones get only classic errors;
 *  - a former owner's commit is refused, and an acknowledged offset is never lost;
 *  - without faults the group comes to rest, and every subscribed partition has an owner;
 *  - a group that changes while its assignor runs still gets a target. */
#include "sim/consumers.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/coord/streams_request.h"
#include "platform/base/map.h"

enum {
    CLIENTS = 5,
    TOPICS = 3,
    PARTITIONS = 4,
    ALL = TOPICS * PARTITIONS,
    ALL_TOPICS = (1 << TOPICS) - 1,
    ID_BYTES = 64,
    MEMBERS_MAX = 64,
    REST_SESSIONS = 20,
    JOB_STEPS = 200, /* a result may wait CNK_COORD_STUCK_MS for a snapshot */
    CONFIGS_MAX = 12
};

typedef enum protocol { CONSUMER, EAGER, COOPERATIVE, PROTOCOLS } protocol;
typedef uint32_t bits; /* of partitions, or of topics */

static const char *const topic_names[TOPICS] = {"m0", "m1", "m2"};

/* Each topic has a subtopology of its name. */
#define SUBTOPOLOGY(topic) "\3" topic "\2\3" topic "\1\1\1\1\1\0"
static const char topology[] = "\0\0\0\0\4" SUBTOPOLOGY("m0") SUBTOPOLOGY("m1") SUBTOPOLOGY("m2") "\0";

typedef struct client {
    sim_consumers *all;
    protocol protocol;
    char id[ID_BYTES], instance[16];
    bits topics, holds, told, reported;
    bool by_expression, joined, synced, resend, rejoin, gone;
    int32_t epoch, gave_up_in[ALL];
    int unanswered; /* heartbeats in a row */
    uint64_t lease_ms, sleeps_until_ms;
    /* a classic leader's plan */
    size_t planned;
    bits planned_for;
    char plan_ids[MEMBERS_MAX][ID_BYTES];
    bits plan[MEMBERS_MAX];
    /* the call under way */
    bool busy, stale;
    unsigned at, partition;
    sim_place place;
    uint64_t sent_ms;
    int64_t acked;
    cnk_group_call op;
    cnk_streams_heartbeat beat;
    cnk_text names[TOPICS];
    cnk_assigned owned[ALL];
    cnk_coord_protocol spoken;
    cnk_coord_member members[MEMBERS_MAX];
    cnk_coord_topic topic;
    cnk_coord_offset offset;
    uint8_t bytes[MEMBERS_MAX][128];
} client;

struct sim_consumers {
    sim_consumers_host host;
    client clients[CLIENTS], tools[2];
    protocol fashion; /* of restarts; PROTOCOLS: any */
    bool calm, still, offload, making, streams;
    unsigned topics_wanted, topics_made, restarts;
    cnk_uuid ids[TOPICS];
    int64_t sent[ALL], acked[ALL];
    bits committing;
    struct {
        uint64_t digest;
        size_t members;
        int32_t target_epoch;
        cnk_group_type type;
        bool stable;
    } seen;
    cnk_create_topics make;
    cnk_create_topic made;
    char session[16];
    cnk_broker_config_row configs[CONFIGS_MAX];
};

uint64_t sim_consumers_moves;

static unsigned below(sim_consumers *s, uint64_t n) { return (unsigned)cnk_rng_below(s->host.rng, n); }
static bool one_in(sim_consumers *s, unsigned n) { return below(s, n) == 0; }
static bool has_lease(const client *c) { return c->all->host.now_ms() < c->lease_ms; }
static void renew(client *c) { c->lease_ms = c->sent_ms + (uint64_t)c->all->host.session_ms / 2; }

static void wrong(sim_consumers *s, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void wrong(sim_consumers *s, const char *format, ...) {
    char text[256];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    s->host.wrong(text);
}

/* ---- partitions ------------------------------------------------------------------------------------------------- */

static bits partitions_of(bits topics) {
    bits set = 0;
    for (unsigned p = 0; p < ALL; p++) set |= (topics >> p / PARTITIONS & 1) << p;
    return set;
}

static bits existing(const sim_consumers *s) { return partitions_of((1u << s->topics_made) - 1); }

static void learn_topics(sim_consumers *s, cnk_shard *shard) {
    for (const cnk_meta_topic *t; s->topics_made < TOPICS &&
                                  (t = cnk_meta_topic_by_name(cnk_shard_image(shard), topic_names[s->topics_made], 2));)
        s->ids[s->topics_made++] = t->id;
}

static bits held_by_others(const client *c) {
    bits set = 0;
    for (const client *other = c->all->clients; other < c->all->clients + CLIENTS; other++)
        if (other != c && has_lease(other)) set |= other->holds;
    return set;
}

static void take(client *c, bits told) {
    if (has_lease(c) && (told & held_by_others(c)))
        wrong(c->all, "%s gets partitions %x, which have another owner", c->id, told & held_by_others(c));
    if (c->all->still && (c->holds & ~told))
        wrong(c->all, "%s loses partitions %x, though nothing has changed", c->id, c->holds & ~told);
    sim_consumers_moves += (uint64_t)__builtin_popcount(told & ~c->holds);
    c->told = told;
    c->holds |= told;
}

static void give_up(client *c) {
    for (unsigned p = 0; p < ALL; p++)
        if ((c->holds & ~c->told) >> p & 1) c->gave_up_in[p] = c->epoch;
    c->holds = c->told;
    c->rejoin = true;
}

static void lose_all(client *c) {
    c->holds = c->told = 0;
    c->joined = c->synced = false;
    c->epoch = 0;
    c->resend = true;
    memset(c->gave_up_in, 0, sizeof c->gave_up_in);
}

/* A static member keeps its topics: a classic group would not notice the change. */
static void subscribe(client *c) {
    c->topics = c->all->streams || c->instance[0] || one_in(c->all, 2) ? ALL_TOPICS : 1 + below(c->all, ALL_TOPICS);
    c->by_expression = c->topics == ALL_TOPICS && one_in(c->all, 3);
    c->resend = c->rejoin = true;
}

static void restart(client *c, protocol as) {
    lose_all(c);
    subscribe(c);
    c->protocol = as == PROTOCOLS ? (protocol)below(c->all, PROTOCOLS) : as;
    c->id[0] = 0;
    if (c->protocol == CONSUMER) snprintf(c->id, sizeof c->id, "member%u", c->all->restarts++);
}

/* ---- the bytes of the classic protocol -------------------------------------------------------------------------- */

static void put_topics(cnk_writer *w, bits set, bool with_partitions) {
    uint32_t count = 0;
    uint8_t *count_at = cnk_write_space(w, 4);
    for (unsigned t = 0; t < TOPICS; t++) {
        const bits own = set & partitions_of(1u << t);
        if (own == 0) continue;
        count++;
        cnk_write_be16(w, 2);
        cnk_write_bytes(w, topic_names[t], 2);
        if (with_partitions) cnk_write_be32(w, (uint32_t)__builtin_popcount(own));
        for (unsigned p = 0; with_partitions && p < ALL; p++)
            if (own >> p & 1) cnk_write_be32(w, p % PARTITIONS);
    }
    cnk_store_be32(count_at, count);
}

static bits get_topics(cnk_reader *r, bool with_partitions) {
    bits set = 0;
    for (uint32_t topics = cnk_read_be32(r); topics > 0; topics--) {
        const unsigned t = (cnk_read_be32(r) & 0xff) - '0'; /* the length, and the name */
        if (!with_partitions) set |= partitions_of(1u << t);
        for (uint32_t n = with_partitions ? cnk_read_be32(r) : 0; n > 0; n--)
            set |= 1u << (t * PARTITIONS + cnk_read_be32(r));
    }
    return set;
}

/* A subscription; without topics, an assignment. */
static cnk_text encode(client *c, size_t slot, bits topics, bits partitions) {
    cnk_writer w;
    cnk_writer_fixed(&w, c->bytes[slot], sizeof c->bytes[slot]);
    cnk_write_be16(&w, 1);
    put_topics(&w, topics ? partitions_of(topics) : partitions, topics == 0);
    cnk_write_be32(&w, UINT32_MAX);
    if (topics) put_topics(&w, partitions, true);
    return (cnk_text){(const char *)w.data, w.len};
}

static cnk_reader behind_version(cnk_text bytes) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    (void)cnk_read_be16(&r);
    return r;
}

/* A leader deals the partitions in turn. One that another member still owns waits for the next rebalance. */
static void plan(client *c, const cnk_group_request *r) {
    bits wants[MEMBERS_MAX], owns[MEMBERS_MAX];
    c->planned = r->member_count < MEMBERS_MAX ? r->member_count : MEMBERS_MAX;
    c->planned_for = r->ret_skip_assignment ? ~0u : existing(c->all);
    for (size_t m = 0; m < c->planned; m++) {
        cnk_reader bytes = behind_version(r->members[m].metadata);
        wants[m] = get_topics(&bytes, false) & existing(c->all);
        (void)cnk_read_be32(&bytes);
        owns[m] = get_topics(&bytes, true);
        c->plan[m] = 0;
        snprintf(c->plan_ids[m], ID_BYTES, "%.*s", (int)r->members[m].id.len, r->members[m].id.p);
    }
    for (unsigned p = 0; p < ALL; p++)
        for (size_t turn = 0; turn < c->planned; turn++) {
            const size_t m = (p + turn) % c->planned;
            bits others = 0;
            if (!(wants[m] >> p & 1)) continue;
            for (size_t i = 0; i < c->planned; i++) others |= i == m ? 0 : owns[i];
            if (others >> p & 1)
                c->planned_for = ~0u;
            else
                c->plan[m] |= 1u << p;
            break;
        }
}

/* ---- answers ---------------------------------------------------------------------------------------------------- */

static void on_heartbeat(client *c, const cnk_group_request *r) {
    const cnk_assignment *set = &r->heartbeat.ret_assignment;
    const int error = r->head.error;
    bits told = r->heartbeat.ret_has_assignment ? 0 : c->told;
    const bool late = c->joined && !has_lease(c);
    if (error || late) { /* after two lost answers, the previous epoch may own too much */
        const bool excused = c->joined ? late || (error == CHRONIK_EFENCEDMEMBER && c->unanswered > 1)
                                       : error == CHRONIK_EUNRELEASEDINSTANCE;
        if (!excused) wrong(c->all, "%s keeps up, and gets %s", c->id, chronik_error_name(error));
        lose_all(c);
        return;
    }
    for (size_t i = 0; i < set->count; i++)
        for (unsigned t = 0; t < TOPICS; t++)
            if (cnk_uuid_equal(&set->at[i].topic, &c->all->ids[t]))
                told |= 1u << (t * PARTITIONS + (unsigned)set->at[i].partition);
    const cnk_numbered_list tasks = c->beat.ret.tasks[CNK_TASK_ACTIVE];
    for (size_t i = 0; r->heartbeat.ret_has_assignment && i < tasks.count; i++)
        for (int32_t n = 0; n < tasks.at[i].count; n++)
            told |= 1u << ((tasks.at[i].name.p[1] - '0') * PARTITIONS + tasks.at[i].numbers[n]);
    if ((c->holds & ~told) == 0) renew(c); /* else its rebalance timeout runs */
    c->epoch = r->ret_generation;
    c->joined = c->synced = true;
    c->resend = false;
    c->unanswered = 0;
    take(c, told);
}

static void on_classic(client *c, const cnk_group_request *r) {
    const int error = r->head.error, kind = r->head.kind;
    cnk_reader bytes = behind_version(r->ret_assignment);
    if (kind == CNK_GROUP_JOIN && (error == 0 || error == CHRONIK_EMEMBERIDREQUIRED)) {
        memmove(c->id, r->ret_member_id.p, r->ret_member_id.len);
        c->id[r->ret_member_id.len] = 0;
    }
    if (error == CHRONIK_EREBALANCE || error == CHRONIK_EMEMBERIDREQUIRED) {
        c->rejoin = true;
    } else if (error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_EGENERATION || error == CHRONIK_EFENCEDINSTANCE) {
        lose_all(c);
        if (error != CHRONIK_EGENERATION) c->id[0] = 0;
    } else if (error) {
        wrong(c->all, "a classic member gets %s", chronik_error_name(error));
    } else if (kind == CNK_GROUP_JOIN) {
        c->epoch = r->ret_generation;
        c->joined = true;
        c->rejoin = false;
        plan(c, r);
    } else if (kind == CNK_GROUP_SYNC) {
        if (!has_lease(c)) c->holds = 0;
        renew(c);
        c->synced = true;
        take(c, get_topics(&bytes, true));
    } else if (has_lease(c)) {
        renew(c);
    }
}

static void on_offset(client *c, const cnk_group_request *r) {
    sim_consumers *s = c->all;
    const int64_t offset = c->offset.offset;
    if (r->head.error || c->offset.error) return;
    if (c->stale) wrong(s, "%s commits partition %u, which it has given up", c->id, c->partition);
    if (r->head.kind == CNK_GROUP_OFFSET_COMMIT)
        s->acked[c->partition] = offset;
    else if (offset < c->acked || offset > s->sent[c->partition])
        wrong(s, "partition %u has offset %lld, after %lld was acknowledged", c->partition, (long long)offset,
              (long long)c->acked);
}

static uint64_t digest_of(cnk_assignment set) {
    return set.count ? cnk_hash_bytes(set.at, set.count * sizeof *set.at) : 0;
}

static void on_description(sim_consumers *s, const cnk_group_request *r) {
    const cnk_group_description *d = &r->ret_description;
    s->seen.type = r->type;
    s->seen.members = r->member_count;
    s->seen.stable = r->ret_state == CNK_COORD_STABLE;
    s->seen.target_epoch = d->target_epoch;
    s->seen.digest = cnk_hash_bytes((int32_t[]){d->epoch, d->target_epoch, (int32_t)r->ret_state}, 3 * sizeof(int32_t));
    for (size_t i = 0; i < d->member_count; i++) {
        const cnk_member_description *m = &d->members[i];
        const uint64_t fields[] = {cnk_hash_bytes(m->id.p, m->id.len),
                                   (uint64_t)m->current.epoch,
                                   (uint64_t)m->current.previous_epoch,
                                   m->current.state,
                                   digest_of(m->current.assigned),
                                   digest_of(m->target),
                                   m->info.topics.count,
                                   m->info.regex.len,
                                   m->info.instance_id.len};
        s->seen.digest += cnk_hash_bytes(fields, sizeof fields);
    }
}

static bool is_passing(int error) {
    return error == CHRONIK_ENOTCOORDINATOR || error == CHRONIK_ECOORDINATORLOADING ||
           error == CHRONIK_ECOORDINATORUNAVAILABLE || error == CHRONIK_ESHUTDOWN || error == CHRONIK_ECANCELED;
}

static void on_answer(cnk_group_call *op) {
    client *c = op->arg;
    sim_consumers *s = c->all;
    const cnk_group_request *r = &op->call;
    const int kind = r->head.kind;
    const bool lost = is_passing(r->head.error) || sim_world_dead(c->place.world) || (!s->calm && one_in(s, 15));
    const bool leaves = kind == CNK_GROUP_LEAVE || (kind == CNK_GROUP_MEMBER_HEARTBEAT && r->generation < 0);
    c->busy = false;
    if (!lost) learn_topics(s, c->place.shard);
    if (kind == CNK_GROUP_OFFSET_COMMIT) s->committing &= ~(1u << c->partition);
    if (r->head.error == CHRONIK_ENOTCOORDINATOR) c->at++;
    if (leaves)
        restart(c, s->fashion);
    else if (lost) {
        c->resend = true;
        c->unanswered += kind == CNK_GROUP_MEMBER_HEARTBEAT;
        c->rejoin |= kind == CNK_GROUP_SYNC;
    } else if (kind == CNK_GROUP_DESCRIBE)
        on_description(s, r);
    else if (kind == CNK_GROUP_OFFSET_COMMIT || kind == CNK_GROUP_OFFSET_FETCH)
        on_offset(c, r);
    else if (kind != CNK_GROUP_MEMBER_HEARTBEAT)
        on_classic(c, r);
    else if (!c->gone)
        on_heartbeat(c, r);
    if (s->host.trace)
        printf("%llu ms: %.14s (protocol %d), call %d at epoch %d: %s%s; epoch %d, told %x, holds %x\n",
               (unsigned long long)s->host.now_ms(), c->id, (int)c->protocol, kind, r->generation,
               chronik_error_name(r->head.error), lost ? ", lost" : "", c->epoch, c->told, c->holds);
    cnk_broker_group_end(op);
}

/* ---- calls ------------------------------------------------------------------------------------------------------ */

static bool connect_to(client *c) {
    if (c->busy) return false;
    c->place = c->all->host.place(c->at % c->all->host.places);
    if (c->place.world == NULL) c->at++;
    return c->place.world != NULL;
}

static cnk_group_request *begin(client *c, cnk_group_kind kind) {
    c->op = (cnk_group_call){.partition = -1, .done = on_answer, .arg = c};
    c->op.call = (cnk_group_request){.head = {.kind = (int)kind, .key = cnk_text_of(SIM_CONSUMERS_GROUP)},
                                     .version = 9,
                                     .member_id = cnk_text_of(c->id),
                                     .instance_id = cnk_text_of(c->instance[0] ? c->instance : NULL),
                                     .generation = c->epoch,
                                     .retention_ms = -1,
                                     .client_id = cnk_text_of("c"),
                                     .client_host = cnk_text_of("/host"),
                                     .session_timeout_ms = c->all->host.session_ms,
                                     .rebalance_timeout_ms = c->all->host.session_ms,
                                     .protocol_type = cnk_text_of("consumer")};
    return &c->op.call;
}

static void run_call(void *arg) {
    client *c = arg;
    const int rc = cnk_broker_group(c->place.shard, &c->op);
    if (rc < 0) c->op.call.head.error = rc;
    if (rc != CNK_PENDING) on_answer(&c->op);
}

static void send_call(client *c) {
    c->busy = true;
    c->sent_ms = c->all->host.now_ms();
    sim_world_on(c->place.world, c->place.loop, run_call, c);
}

static void report_tasks(client *c, cnk_group_request *r) {
    cnk_assignment *active = &c->beat.owned[CNK_TASK_ACTIVE];
    r->type = CNK_GROUP_STREAMS;
    r->more = &c->beat;
    c->beat = (cnk_streams_heartbeat){.process.id = cnk_text_of(c->id)};
    if (c->epoch == CNK_MEMBER_JOINS) c->beat.topology = (cnk_text){topology, sizeof topology - 1};
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) c->beat.owned[role].at = c->owned;
    for (int32_t p = 0; p < ALL; p++)
        if (c->holds >> p & 1)
            active->at[active->count++] =
                (cnk_assigned){cnk_topology_key(cnk_text_of(topic_names[p / PARTITIONS])), p % PARTITIONS, 0};
}

/* A consumer sends only the fields that have changed, unless an answer was lost. */
static cnk_group_request *begin_heartbeat(client *c) {
    cnk_group_request *r = begin(c, CNK_GROUP_MEMBER_HEARTBEAT);
    cnk_group_heartbeat *h = &r->heartbeat;
    if (c->all->streams) {
        report_tasks(c, r);
        return r;
    }
    r->type = CNK_GROUP_CONSUMER;
    *h = (cnk_group_heartbeat){.has_topics = c->resend,
                               .has_owned = c->resend || c->holds != c->reported,
                               .topics.at = c->names,
                               .owned.at = c->owned};
    if (c->resend)
        h->regex = cnk_text_of(c->by_expression ? "m[0-9]" : "");
    else
        r->rebalance_timeout_ms = -1;
    if (c->resend && c->instance[0]) h->assignor = cnk_text_of(c->by_expression ? "range" : "uniform");
    for (unsigned t = 0; h->has_topics && !c->by_expression && t < TOPICS; t++)
        if (c->topics >> t & 1) c->names[h->topics.count++] = cnk_text_of(topic_names[t]);
    for (int32_t p = 0; h->has_owned && p < ALL; p++)
        if (c->holds >> p & 1)
            c->owned[h->owned.count++] = (cnk_assigned){c->all->ids[p / PARTITIONS], p % PARTITIONS, 0};
    c->reported = c->holds;
    return r;
}

static void begin_classic(client *c) {
    const bool outdated = c->synced && c->planned > 0 && c->planned_for != existing(c->all);
    if (!c->joined || ((c->rejoin || outdated) && (c->holds == c->told || !c->synced))) {
        cnk_group_request *r = begin(c, CNK_GROUP_JOIN);
        if (c->protocol == EAGER || !has_lease(c)) c->holds = c->told = 0;
        c->joined = c->synced = false;
        c->spoken = (cnk_coord_protocol){cnk_text_of("turns"), encode(c, 0, c->topics, c->holds)};
        r->protocols = &c->spoken;
        r->protocol_count = 1;
        return;
    }
    cnk_group_request *r = begin(c, c->synced ? CNK_GROUP_HEARTBEAT : CNK_GROUP_SYNC);
    r->members = c->members;
    for (size_t m = 0; !c->synced && m < c->planned; m++)
        c->members[r->member_count++] =
            (cnk_coord_member){.id = cnk_text_of(c->plan_ids[m]), .assignment = encode(c, m, 0, c->plan[m])};
}

static void begin_leave(client *c) {
    lose_all(c);
    if (c->protocol == CONSUMER) {
        begin_heartbeat(c)->generation = c->instance[0] ? CNK_MEMBER_PAUSES : CNK_MEMBER_LEAVES;
        c->beat.topology = (cnk_text){0};
        return;
    }
    cnk_group_request *r = begin(c, CNK_GROUP_LEAVE);
    c->members[0] = (cnk_coord_member){.id = r->member_id, .instance_id = r->instance_id};
    r->members = c->members;
    r->member_count = 1;
}

/* Commits a partition that it holds, or one that it has given up, with the epoch of that time. Else it reads the offset. */
static void begin_offset(client *c) {
    sim_consumers *s = c->all;
    const unsigned p = c->partition = below(s, (uint64_t)s->topics_made * PARTITIONS);
    const bool gave_up =
        c->protocol == CONSUMER && c->gave_up_in[p] > 0 && c->gave_up_in[p] != c->epoch && (held_by_others(c) >> p & 1);
    const bool commits = (gave_up || (c->holds >> p & 1)) && !(s->committing >> p & 1);
    cnk_group_request *r = begin(c, commits ? CNK_GROUP_OFFSET_COMMIT : CNK_GROUP_OFFSET_FETCH);
    c->stale = commits && gave_up;
    if (c->stale) r->generation = c->gave_up_in[p];
    if (commits) s->committing |= 1u << p;
    c->acked = s->acked[p];
    c->offset = (cnk_coord_offset){
        .partition = (int32_t)(p % PARTITIONS), .offset = commits ? ++s->sent[p] : -1, .timestamp_ms = -1};
    c->topic = (cnk_coord_topic){cnk_text_of(topic_names[p / PARTITIONS]), s->ids[p / PARTITIONS], &c->offset, 1};
    r->topics = &c->topic;
    r->topic_count = 1;
}

static void act(client *c) {
    sim_consumers *s = c->all;
    if (c->gone || s->host.now_ms() < c->sleeps_until_ms || !connect_to(c)) return;
    const bool old_fashioned = s->fashion != PROTOCOLS && s->fashion != c->protocol;
    if (c->synced && !has_lease(c)) lose_all(c);
    if (c->holds != c->told && one_in(s, 6)) give_up(c);
    if (!s->calm && one_in(s, 150)) subscribe(c);
    if (!s->calm && one_in(s, 1000)) restart(c, s->fashion);
    if (!s->calm && one_in(s, 1000)) c->sleeps_until_ms = s->host.now_ms() + below(s, 2 * (uint64_t)s->host.session_ms);
    if (c->synced && (old_fashioned ? one_in(s, 10) : !s->calm && one_in(s, 80)))
        begin_leave(c);
    else if (c->synced && s->topics_made > 0 && one_in(s, 3))
        begin_offset(c);
    else if (c->protocol == CONSUMER)
        begin_heartbeat(c);
    else
        begin_classic(c);
    send_call(c);
}

static void on_made(cnk_create_topics *op) { ((sim_consumers *)op->arg)->making = false; }

static void run_make(void *arg) {
    const client *tool = arg;
    sim_consumers *s = tool->all;
    const bool first = cnk_broker_group_partitions(tool->place.shard) == 0;
    learn_topics(s, tool->place.shard);
    if (!first && s->topics_made >= s->topics_wanted) return;
    s->made = (cnk_create_topic){.name = cnk_text_of(first ? CNK_COORD_GROUPS_TOPIC : topic_names[s->topics_made]),
                                 .partitions = first ? -1 : PARTITIONS,
                                 .replication = -1};
    s->make = (cnk_create_topics){
        .timeout_ms = 300, .automatic = first, .topics = &s->made, .topic_count = 1, .done = on_made, .arg = s};
    s->making = cnk_broker_create_topics(tool->place.shard, &s->make) == CNK_PENDING;
}

void sim_consumers_step(sim_consumers *s) {
    client *tool = &s->tools[1];
    if (!s->calm && !s->streams && one_in(s, 400)) s->fashion = (protocol)below(s, PROTOCOLS + 1);
    if (!s->calm && !s->streams && one_in(s, 1000)) s->topics_wanted = TOPICS - 1;
    tool->at++;
    if (s->topics_made < s->topics_wanted && !s->making && one_in(s, 10) && connect_to(tool))
        sim_world_on(tool->place.world, tool->place.loop, run_make, tool);
    act(&s->clients[below(s, CLIENTS)]);
}

void sim_consumers_ask_at(sim_consumers *s, unsigned place) {
    for (client *c = s->clients; c < s->clients + CLIENTS; c++) {
        c->at = place;
        act(c);
    }
}

/* ---- a run ------------------------------------------------------------------------------------------------------ */

bool sim_consumers_wanted(uint64_t seed) {
    return seed >= UINT64_C(1000000000000000) ? seed % 17 == 9 : seed / 1000000 == 4;
}

sim_consumers *sim_consumers_new(const sim_consumers_host *host, uint64_t seed) {
    sim_consumers *s = calloc(1, sizeof *s);
    s->host = *host;
    s->streams = seed / 500000 % 2;
    s->topics_wanted = s->streams ? TOPICS : 1;
    s->offload = one_in(s, 2);
    s->fashion = s->streams ? CONSUMER : (protocol)below(s, PROTOCOLS + 1);
    s->tools[0].all = s->tools[1].all = s;
    for (unsigned p = 0; p < ALL; p++) s->acked[p] = -1;
    for (unsigned i = 0; i < CLIENTS; i++) {
        client *c = &s->clients[i];
        c->all = s;
        c->at = i;
        if (i % 2) snprintf(c->instance, sizeof c->instance, "static%u", i);
        restart(c, s->fashion);
    }
    return s;
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const cnk_broker_config_row *)a)->name, ((const cnk_broker_config_row *)b)->name);
}

void sim_consumers_options(sim_consumers *s, cnk_broker_options *o) {
    snprintf(s->session, sizeof s->session, "%d", (int)s->host.session_ms);
    for (size_t i = 0; i < o->config_count; i++) s->configs[i] = o->configs[i];
    s->configs[o->config_count++] = (cnk_broker_config_row){.name = s->streams ? "group.streams.session.timeout.ms"
                                                                               : "group.consumer.session.timeout.ms",
                                                            .value = s->session,
                                                            .type = CNK_CONFIG_INT,
                                                            .set = true};
    s->configs[o->config_count++] = (cnk_broker_config_row){
        .name = "group.streams.initial.rebalance.delay.ms", .value = "20", .type = CNK_CONFIG_INT, .set = true};
    qsort(s->configs, o->config_count, sizeof *s->configs, by_name);
    o->configs = s->configs;
    o->offsets_partitions = 1;
    o->groups.session_min_ms = s->host.session_ms;
    o->groups.initial_delay_ms = 20;
    o->groups.snapshot_records = one_in(s, 2) ? UINT32_MAX : 1 + below(s, 100);
    if (s->offload) o->groups.inline_partitions = 0;
}

static bool describe(sim_consumers *s, const char *group) {
    client *tool = s->tools;
    const uint64_t until = s->host.now_ms() + (uint64_t)s->host.session_ms * REST_SESSIONS;
    for (s->seen.digest = 0; s->seen.digest == 0;) {
        if (connect_to(tool)) {
            begin(tool, CNK_GROUP_DESCRIBE)->head.key = cnk_text_of(group);
            send_call(tool);
        }
        if (s->host.now_ms() > until) wrong(s, "no coordinator describes the group");
        if (!s->host.step()) return false;
    }
    return true;
}

static bool is_at_rest(const sim_consumers *s) {
    bits wanted = 0, held = 0;
    size_t count = 0;
    for (const client *c = s->clients; c < s->clients + CLIENTS; c++) {
        if (c->gone) continue;
        if (!c->synced || !has_lease(c) || c->holds != c->told || (c->holds & ~partitions_of(c->topics))) return false;
        if (s->fashion != PROTOCOLS && c->protocol != s->fashion) return false;
        wanted |= partitions_of(c->topics) & existing(s);
        held |= c->holds;
        count++;
    }
    return s->topics_made == s->topics_wanted && held == wanted && s->seen.stable && s->seen.members == count;
}

/* The rest has to last for `quiet_ms`, since an expression may be a second behind. */
static bool rests_within(sim_consumers *s, uint64_t sessions, uint64_t quiet_ms, cnk_group_type type) {
    uint64_t since = s->host.now_ms(), digest = 0;
    const uint64_t until = since + (uint64_t)s->host.session_ms * sessions;
    while (s->host.now_ms() < until && describe(s, SIM_CONSUMERS_GROUP)) {
        if (!is_at_rest(s) || s->seen.type != type || s->seen.digest != digest) since = s->host.now_ms();
        if (s->host.now_ms() > since + quiet_ms) return true;
        digest = s->seen.digest;
    }
    return false;
}

static void rest(sim_consumers *s, uint64_t quiet_ms, cnk_group_type type) {
    if (!rests_within(s, REST_SESSIONS, quiet_ms, type))
        wrong(s, "the group does not come to rest as a %s group", cnk_group_type_names[type]);
}

void sim_consumers_upgrade(sim_consumers *s) {
    s->calm = true;
    s->fashion = CONSUMER;
    rest(s, 0, s->streams ? CNK_GROUP_STREAMS : CNK_GROUP_CONSUMER);
}

void sim_consumers_hold_still(sim_consumers *s) {
    rest(s, 1500, s->streams ? CNK_GROUP_STREAMS : CNK_GROUP_CONSUMER);
    s->still = true;
}

uint64_t sim_consumers_digest(sim_consumers *s) { return describe(s, SIM_CONSUMERS_GROUP) ? s->seen.digest : 0; }

/* Two members join another group at once, and send nothing more. The first one's job may end after the second join. */
static void join_at_once(sim_consumers *s) {
    s->tools[1].at = s->tools[0].at;
    for (client *tool = s->tools; tool < s->tools + 2; tool++) {
        if (!connect_to(tool)) return;
        restart(tool, CONSUMER);
        tool->gone = true;
        tool->topics = ALL_TOPICS;
        tool->by_expression = false;
        begin_heartbeat(tool)->head.key = cnk_text_of("busy");
        send_call(tool);
    }
    for (int i = 0; (i < JOB_STEPS || s->tools[0].busy || s->tools[1].busy) && s->host.step(); i++) continue;
    const unsigned at = s->tools[0].at;
    if (describe(s, "busy") && at == s->tools[0].at && s->seen.members == 2 && s->seen.target_epoch < 2)
        wrong(s, "a busy group gets no target");
}

void sim_consumers_end(sim_consumers *s) {
    client *last = s->clients;
    if (s->streams) {
        rest(s, 0, CNK_GROUP_STREAMS);
        return;
    }
    s->still = false;
    s->topics_wanted = TOPICS;
    s->fashion = COOPERATIVE;
    rest(s, 0, CNK_GROUP_CLASSIC);
    while (last->busy && s->host.step()) continue;
    s->fashion = PROTOCOLS;
    restart(last, CONSUMER);
    rest(s, 0, CNK_GROUP_CONSUMER);
    last->gone = true;
    rest(s, 0, CNK_GROUP_CLASSIC);
    join_at_once(s);
}
