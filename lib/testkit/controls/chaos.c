/* See chaos.h. A short test would escape chance, so two faults are certain:
 *
 *  - A producer loses the response to the first Produce that stores its records in a topic.
 *  - A group gets each record again. It loses its first commit in a topic, and each commit that ends a partition with records that
 *    have come only once. Its offset then moves back to the first of these, so one eviction covers any number of records.
 *    Work that a transaction has committed must never come again, and a share group has no offset to move. So these groups
 *    lose each commit of new records instead. Only the first refused transaction in a topic evicts.
 *
 * The member is evicted before such a commit, so the coordinator itself refuses it. A transaction's commit may name no member, as
 * KafkaJS's does. Then the member that has the partition is evicted, and chaos refuses the commit. A share group's member
 * loses its connection instead, and so its locks. A streams group's member only gets the refusal, and then leaves by itself.
 *
 * All other faults follow from the seed, the client's id, the API and the number of the client's request of that API.
 * They get rarer as that number grows. They never follow another fault of that client, and a certain one never follows two. */
#include "testkit/controls/chaos.h"

#include "broker/delivery/op_share.h"
#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "broker/service/task.h"
#include "node/dispatch/types.h"
#include "node/client/consumer_protocol.h"
#include "platform/base/json_writer.h"
#include "platform/base/rng.h"
#include "testkit/controls/changes.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/kit.h"
#include "testkit/controls/names.h"
#include "testkit/controls/proof.h"

enum { ONE_IN = 8, IN_A_ROW_MAX = 2, DELAY_MS = 50 };
enum { DENSE_REQUESTS = 16 }; /* of a client and an API. Each doubling of that number adds one or two faults */
enum { FETCH_WAIT_MS = 20 };  /* while a group commits in transactions */
enum { ARENA_CHUNK = 4096, ARENA_BYTES_MAX = 16 << 20 }; /* then new clients are spared */
enum { OF_CLIENT = -1, OF_PRODUCER = -3 };               /* the kinds of tallies, beside the keys of APIs */

typedef struct testkit_chaos {
    int64_t id, seed;
    cnk_map tallies;
    cnk_arena arena;
} testkit_chaos;

typedef struct tally {
    uint64_t key, requests;
    unsigned in_a_row; /* faults of the last requests */
    bool is_hit;       /* by a fault that comes only once */
} tally;

typedef struct choice {
    int key;
    cnk_kafka_effect effect;
} choice;

#define SLOW_OR_LOST(API)                                                                                              \
    {CNK_KAFKA_API_##API, {.delay_ms = DELAY_MS}}, {                                                                   \
        CNK_KAFKA_API_##API, { .drop = true, .after = true }                                                           \
    }
#define FAILS(API, ERROR)                                                                                              \
    {                                                                                                                  \
        CNK_KAFKA_API_##API, { .error = CNK_KAFKA_##ERROR }                                                            \
    }

/* An asynchronous commit is not retried, and its group would never drain. So OffsetCommit always takes effect. */
static const choice choices[] = {
    SLOW_OR_LOST(PRODUCE),
    FAILS(PRODUCE, NOT_LEADER_OR_FOLLOWER),
    {CNK_KAFKA_API_PRODUCE, {.drop = true}},
    {CNK_KAFKA_API_PRODUCE, {.error = CNK_KAFKA_REQUEST_TIMED_OUT, .after = true}},
    SLOW_OR_LOST(FETCH),
    FAILS(FETCH, NOT_LEADER_OR_FOLLOWER),
    SLOW_OR_LOST(OFFSET_COMMIT),
    SLOW_OR_LOST(ADD_PARTITIONS_TO_TXN),
    FAILS(ADD_PARTITIONS_TO_TXN, COORDINATOR_LOAD_IN_PROGRESS),
    SLOW_OR_LOST(ADD_OFFSETS_TO_TXN),
    FAILS(ADD_OFFSETS_TO_TXN, COORDINATOR_LOAD_IN_PROGRESS),
    SLOW_OR_LOST(TXN_OFFSET_COMMIT),
    FAILS(TXN_OFFSET_COMMIT, COORDINATOR_LOAD_IN_PROGRESS),
    SLOW_OR_LOST(END_TXN),
    FAILS(END_TXN, COORDINATOR_LOAD_IN_PROGRESS),
};

int cnk_testkit_chaos_take(cnk_testkit *kit, const cnk_json_value *object) {
    const int64_t id = cnk_api_number(object, "chaos");
    if (id == cnk_testkit_chaos_id(kit)) return 0;

    cnk_testkit_chaos_end(kit);
    if (id <= 0) return 0;

    testkit_chaos *chaos = cnk_calloc(1, sizeof *chaos);
    if (!chaos) return CHRONIK_ENOMEM;

    chaos->id = id;
    chaos->seed = cnk_api_number(object, "seed");
    cnk_arena_init(&chaos->arena, ARENA_CHUNK, ARENA_BYTES_MAX);
    kit->faults.chaos = chaos;
    return 0;
}

void cnk_testkit_chaos_end(cnk_testkit *kit) {
    testkit_chaos *chaos = kit->faults.chaos;
    if (!chaos) return;

    (void)cnk_testkit_faults_remove(kit, 0);
    cnk_map_free(&chaos->tallies);
    cnk_arena_free(&chaos->arena);
    cnk_testkit_evidence_forget(kit, false);
    cnk_free(chaos);
    kit->faults.chaos = NULL;
}

int64_t cnk_testkit_chaos_id(const cnk_testkit *kit) { return kit->faults.chaos ? kit->faults.chaos->id : 0; }

void cnk_testkit_chaos_write(const cnk_testkit *kit, cnk_writer *to) {
    cnk_json_int(to, "chaos", cnk_testkit_chaos_id(kit));
    if (kit->faults.chaos) cnk_json_int(to, "seed", kit->faults.chaos->seed);
}

/* NULL: chaos is off, or has no memory. Callers find a tally again after each wait, since chaos may have ended. */
static tally *tally_of(cnk_testkit *kit, int kind, cnk_text name, uint64_t detail) {
    testkit_chaos *chaos = kit->faults.chaos;
    if (!chaos) return NULL;

    const uint64_t key = cnk_hash_u64(cnk_hash_u64(cnk_hash_bytes(name.p, name.len) + (uint64_t)kind) + detail);
    tally *t = cnk_map_get(&chaos->tallies, key);
    if (t) return t;

    t = cnk_arena_alloc(&chaos->arena, sizeof *t);
    if (!t || cnk_map_put(&chaos->tallies, key, t) != 0) return NULL;
    *t = (tally){.key = key};
    return t;
}

/* Returns whether any group has offered offsets in a transaction. All nodes know that before chaos refuses one. */
static bool has_transactions(const cnk_testkit *kit) {
    TESTKIT_FACTS_EACH (f, &kit->faults.evidence)
        if (f->kind == TESTKIT_TRANSACTS) return true;
    return false;
}

/* When librdkafka loses its last connection to a broker, it bootstraps again. Its next send_offsets_to_transaction may then
 * hang for ever (librdkafka#5511). A timeout leaves the same doubt, and keeps the connection. */
static cnk_kafka_effect spare_transaction(const cnk_kafka_intercepted *request, cnk_kafka_effect e) {
    const int key = request->api->api_key;
    const bool is_spared = key == CNK_KAFKA_API_TXN_OFFSET_COMMIT ||
                           (key == CNK_KAFKA_API_PRODUCE && cnk_testkit_string(request, "TransactionalId").len > 0);
    return e.drop && is_spared ? (cnk_kafka_effect){.error = CNK_KAFKA_REQUEST_TIMED_OUT, .after = e.after} : e;
}

/* ---- faults by chance ----------------------------------------------------------------------------------------------- */

static cnk_kafka_effect draw(int64_t seed, const tally *of_api, int key) {
    cnk_rng rng;
    cnk_rng_seed(&rng, cnk_hash_u64(cnk_hash_u64((uint64_t)seed) + of_api->key) + of_api->requests);

    /* Each fault costs a backoff. At a constant rate, a service that sends a request for each record would mostly wait. */
    const uint64_t one_in = of_api->requests > DENSE_REQUESTS ? ONE_IN * of_api->requests / DENSE_REQUESTS : ONE_IN;
    cnk_kafka_effect chosen = {0};
    if (cnk_rng_below(&rng, one_in) > 0) return chosen;

    uint64_t seen = 0;
    for (size_t i = 0; i < sizeof choices / sizeof *choices; i++)
        if (choices[i].key == key && cnk_rng_below(&rng, ++seen) == 0) chosen = choices[i].effect;
    return chosen;
}

/* `ret_earlier` gets the faults in a row that this API has had before the request. */
static int try_chance(cnk_testkit *kit, cnk_kafka_intercepted *request, unsigned *ret_earlier) {
    const int key = request->api->api_key;
    tally *client = tally_of(kit, OF_CLIENT, request->context->client_id, 0);
    tally *api = tally_of(kit, key, request->context->client_id, 0);
    *ret_earlier = api ? api->in_a_row : IN_A_ROW_MAX;
    if (!client || !api) return CNK_DONE;

    api->requests++;
    const cnk_kafka_effect effect = spare_transaction(request, draw(kit->faults.chaos->seed, api, key));

    /* librdkafka doubles its backoff at each lost connection, up to 10 s. It queues its automatic commits meanwhile, and if
     * each such burst lost the connection again, the newest commit would never arrive. */
    const bool hits =
        cnk_testkit_is_fault(effect) && client->in_a_row == 0 && api->in_a_row == 0 && !(effect.drop && api->is_hit);
    api->is_hit |= hits && effect.drop;
    client->in_a_row = api->in_a_row = hits;
    if (!hits) return CNK_DONE;

    cnk_testkit_faults_count(kit, request, effect, (cnk_text){0});
    return cnk_testkit_faults_apply(request, effect) ? CHRONIK_ENOMEM : CNK_DONE;
}

static void note_certain(cnk_testkit *kit, const cnk_kafka_intercepted *request, unsigned earlier) {
    tally *client = tally_of(kit, OF_CLIENT, request->context->client_id, 0);
    tally *api = tally_of(kit, request->api->api_key, request->context->client_id, 0);
    if (client && api) client->in_a_row = api->in_a_row = earlier + 1;
}

/* ---- a producer's first response ------------------------------------------------------------------------------------ */

typedef struct produce_check {
    cnk_testkit *kit;
    unsigned earlier;
    cnk_kafka_effect loss;
    bool is_transactional;
} produce_check;

/* Chaos may be refusing this batch's transaction. If the batch fails while librdkafka aborts, that abort hangs until the
 * transaction's timeout, and the producer is fenced. */
static bool may_be_aborting(const produce_check *check) {
    return check->is_transactional && has_transactions(check->kit);
}

/* A producer without an id is known only by its client id, since it changes its connection. */
static void on_produced(cnk_kafka_intercepted *request, const cnk_produce_part *parts, size_t count) {
    const produce_check *check = request->arg;
    const cnk_meta_image *image = cnk_shard_image(request->shard);
    bool is_first = false;

    if (may_be_aborting(check)) {
        if (request->effect.after) request->effect.error = 0;
        return;
    }

    for (const cnk_produce_part *p = parts; p < parts + count; p++) {
        const cnk_meta_topic *topic = p->route.topic.p
                                          ? cnk_meta_topic_by_name(image, p->route.topic.p, p->route.topic.len)
                                          : cnk_meta_topic_by_id(image, &p->route.topic_id);
        if (p->error || !topic) continue;

        const uint64_t detail = cnk_hash_bytes(&topic->id, sizeof topic->id) + (uint64_t)p->batch.producer_id;
        tally *producer = tally_of(check->kit, OF_PRODUCER, request->context->client_id, detail);
        if (!producer || producer->is_hit) continue;

        producer->is_hit = is_first = true;
    }

    /* An error after the append has the same result. */
    const cnk_kafka_effect chosen = request->effect;
    if (!is_first || (chosen.after && (chosen.error || chosen.drop))) return;

    request->effect = check->loss;
    request->effect.delay_ms = chosen.after ? chosen.delay_ms : 0;
    request->only = (cnk_route){.partition = -1};
    note_certain(check->kit, request, check->earlier);
    cnk_testkit_faults_count(check->kit, request, check->loss, (cnk_text){0});
    cnk_testkit_clients_note(check->kit, request);
}

/* A client with acks=0 would never notice that its records are lost. */
static bool is_unacknowledged(const cnk_kafka_intercepted *request) {
    return request->api->api_key == CNK_KAFKA_API_PRODUCE && ((const cnk_produce_request *)request->message)->acks == 0;
}

/* A rule's delay causes no duplicate, so it does not replace the lost response. */
static int decide_produce(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    if (is_unacknowledged(request) || request->effect.error || request->effect.drop) return CNK_DONE;

    produce_check *check = cnk_arena_alloc(request->arena, sizeof *check);
    if (!check) return CHRONIK_ENOMEM;

    *check = (produce_check){.kit = kit, .is_transactional = cnk_testkit_string(request, "TransactionalId").len > 0};
    if (may_be_aborting(check)) return CNK_DONE;

    check->loss = spare_transaction(request, (cnk_kafka_effect){.drop = true, .after = true});
    const int rc = request->effect.delay_ms ? CNK_DONE : try_chance(kit, request, &check->earlier);
    request->arg = check;
    if (check->earlier < IN_A_ROW_MAX) request->produced = on_produced;
    return rc;
}

/* ---- a group's commits ---------------------------------------------------------------------------------------------- */

static bool has_refused_in_topic(const cnk_testkit *kit, const testkit_fact *place) {
    TESTKIT_FACTS_EACH (f, &kit->faults.evidence)
        if (f->kind == TESTKIT_REFUSED && cnk_text_equal(f->group, place->group) &&
            cnk_text_equal(f->topic, place->topic))
            return true;
    return false;
}

static bool is_below_limit(const cnk_testkit *kit) {
    size_t count = 0;

    TESTKIT_FACTS_EACH (f, &kit->faults.evidence) count += f->kind == TESTKIT_REFUSED;
    return count < TESTKIT_REFUSALS_MAX;
}

void cnk_testkit_chaos_observe(cnk_testkit *kit, const cnk_kafka_intercepted *request) {
    if (is_unacknowledged(request))
        cnk_testkit_evidence_add(
            kit, &(testkit_fact){.kind = TESTKIT_UNACKNOWLEDGED, .client_id = request->context->client_id});

    if (request->api->api_key == CNK_KAFKA_API_TXN_OFFSET_COMMIT)
        cnk_testkit_evidence_add(
            kit, &(testkit_fact){.kind = TESTKIT_TRANSACTS, .group = cnk_testkit_string(request, "GroupId")});
}

void cnk_testkit_chaos_fetching(cnk_testkit *kit, const testkit_fact *fetch, int64_t offset) {
    TESTKIT_FACTS_EACH (f, &kit->faults.evidence) {
        if (f->kind != TESTKIT_WATCHED || f->partition != fetch->partition || offset > f->number ||
            !cnk_text_equal(f->topic, fetch->topic))
            continue;

        testkit_fact again = *f;
        again.kind = TESTKIT_REFETCHED;
        again.client_id = fetch->client_id;
        cnk_testkit_evidence_add(kit, &again);
    }
}

/*     the stored offsets ─► the partitions' bounds ─► is a partition due? ─► the group's members
 *         ─► all nodes watch the fetches ─► the offsets move back ─► eviction ─► the commit's handler */
typedef struct commit_check {
    cnk_service_task task;
    cnk_testkit *kit;
    cnk_kafka_intercepted *request;
    cnk_text group;
    cnk_context here, anywhere;
    cnk_group_call call;
    cnk_group_type type;
    testkit_leave leave;
    testkit_relay relay;
    int64_t chaos_id;
    cnk_service_bounds bounds;
    size_t count; /* of the next four */
    cnk_coord_topic *topics;
    cnk_coord_offset *stored;
    cnk_service_bound *parts;
    int64_t *offered;
    bool only_aborts; /* the member stays */
    bool names_member, is_cancelled, lacks_memory;
} commit_check;

static commit_check *check_of(cnk_service_task *task) { return CNK_CONTAINER(task, commit_check, task); }

static testkit_fact place_of(const commit_check *c, size_t i) {
    return (testkit_fact){.group = c->group, .topic = c->topics[i].name, .partition = c->stored[i].partition};
}

/* Where a consumer begins that has lost its partition, if it does not skip to the end. */
static int64_t resumes_at(const commit_check *c, size_t i) {
    return c->stored[i].offset > c->parts[i].start ? c->stored[i].offset : c->parts[i].start;
}

/* Returns the first offset that has come only once, and that may still come again. */
static int64_t first_single(const commit_check *c, size_t i) {
    const testkit_facts *evidence = &c->kit->faults.evidence;
    const testkit_fact place = place_of(c, i);
    const int64_t from = cnk_testkit_proof_transacts(evidence, c->group)
                             ? resumes_at(c, i)
                             : cnk_testkit_proof_first_offset(evidence, &place, c->parts[i].start);
    return cnk_testkit_proof_first_unrefused(evidence, &place, from);
}

static int64_t repeats_from(const commit_check *c, size_t i) {
    const int64_t single = first_single(c, i), stored = resumes_at(c, i);
    return single < stored ? single : stored;
}

static bool advances(const commit_check *c, size_t i) {
    return !c->stored[i].error && !c->parts[i].error && c->offered[i] > repeats_from(c, i);
}

static bool is_due(const commit_check *c, size_t i) {
    const testkit_fact place = place_of(c, i);
    if (!advances(c, i) || c->offered[i] <= first_single(c, i)) return false;
    if (cnk_testkit_proof_transacts(&c->kit->faults.evidence, c->group)) return is_below_limit(c->kit);

    /* The partition's last offset may be a transaction's marker, which a consumer need not commit. */
    return !has_refused_in_topic(c->kit, &place) || c->offered[i] >= c->parts[i].end - 1;
}

static testkit_fact range_of(const commit_check *c, size_t i, testkit_fact_kind kind) {
    return (testkit_fact){.kind = kind,
                          .group = c->group,
                          .topic = c->topics[i].name,
                          .partition = c->stored[i].partition,
                          .client_id = kind == TESTKIT_REFUSED ? c->request->context->client_id : (cnk_text){0},
                          .value = repeats_from(c, i),
                          .number = c->offered[i] - 1};
}

static bool is_over(const commit_check *c) { return c->is_cancelled || c->chaos_id != cnk_testkit_chaos_id(c->kit); }

/* Without an eviction, the group's next commit is tried. If there is none, the report misses the evidence. */
static void end_check(commit_check *c, bool is_refused) {
    const bool is_current = c->chaos_id == cnk_testkit_chaos_id(c->kit);

    for (size_t i = 0; is_current && i < c->count; i++) {
        const testkit_fact range = range_of(c, i, TESTKIT_REFUSED);
        if (is_refused && advances(c, i)) cnk_testkit_evidence_add(c->kit, &range);
    }

    if (is_current && is_refused) {
        note_certain(c->kit, c->request, 0);
        cnk_testkit_faults_count(c->kit, c->request, (cnk_kafka_effect){.error = CNK_KAFKA_UNKNOWN_MEMBER_ID},
                                 c->group);
    }
    cnk_kafka_decided(c->request);
}

/* Returns whether the commit will fail. */
static bool refuse(commit_check *c) {
    if (cnk_testkit_faults_apply(c->request, (cnk_kafka_effect){.error = CNK_KAFKA_UNKNOWN_MEMBER_ID}) == 0)
        return true;

    c->request->effect = (cnk_kafka_effect){0};
    return false;
}

static void on_evicted(cnk_service_task *task) {
    commit_check *c = check_of(task);
    const bool has_left = !task->error && !c->leave.member.error;

    cnk_broker_group_end(&c->call);
    end_check(c, has_left && (c->names_member || refuse(c)));
}

static void remove_member(commit_check *c) {
    /* Kafka Streams 4.4 leaves its group after a refused commit, and crashes if a heartbeat is fenced meanwhile. */
    if (c->type == CNK_GROUP_STREAMS || c->only_aborts) {
        end_check(c, refuse(c));
        return;
    }

    c->call = cnk_testkit_leave_call(&c->here, c->type, c->group, &c->leave);
    cnk_service_group(&c->task, &c->call, on_evicted);
}

static void on_moved_back(cnk_service_task *task) {
    commit_check *c = check_of(task);
    const bool has_failed = task->error || cnk_testkit_group_job_error(&c->relay);

    cnk_testkit_relay_free(&c->relay);
    if (has_failed)
        end_check(c, false);
    else
        remove_member(c);
}

/* The member's connection waits meanwhile, so no commit undoes the move, and no other member gets the partition before it. */
static void on_watched(cnk_service_task *task) {
    commit_check *c = check_of(task);
    cnk_writer question;
    bool moves = false;

    cnk_testkit_relay_free(&c->relay);
    cnk_writer_growing(&question, 0);
    cnk_json_object(&question, NULL);
    cnk_json_text(&question, "group", c->group);
    cnk_json_array(&question, "offsets");
    for (size_t i = 0; i < c->count; i++) {
        if (!advances(c, i) || repeats_from(c, i) == resumes_at(c, i)) continue;

        cnk_testkit_offset_put(&question, c->topics[i].name, c->stored[i].partition, repeats_from(c, i));
        moves = true;
    }
    cnk_json_array_end(&question);
    cnk_json_finish(&question);

    if (task->error || question.error || is_over(c))
        end_check(c, false);
    else if (moves)
        cnk_testkit_relay(&c->relay, c->kit, task, &cnk_testkit_group_job,
                          (cnk_text){(const char *)question.data, question.len}, on_moved_back);
    else
        remove_member(c);
    cnk_writer_free(&question);
}

/* The leaders learn of the ranges before the eviction, so none misses the fetch that follows it. */
static void evict(commit_check *c) {
    cnk_writer question;

    cnk_writer_growing(&question, 0);
    cnk_testkit_evidence_begin(c->kit, &question);
    for (size_t i = 0; !is_over(c) && i < c->count; i++) {
        if (!advances(c, i)) continue;

        const testkit_fact range = range_of(c, i, TESTKIT_WATCHED);
        cnk_testkit_fact_write(&question, &range);
    }
    cnk_json_array_end(&question);
    cnk_json_finish(&question);

    if (!is_over(c) && !question.error)
        cnk_testkit_relay(&c->relay, c->kit, &c->task, &cnk_testkit_evidence_job,
                          (cnk_text){(const char *)question.data, question.len}, on_watched);
    else
        end_check(c, false);
    cnk_writer_free(&question);
}

typedef struct owner_search {
    const commit_check *check;
    bool is_found;
} owner_search;

static int match_assigned(void *arg, cnk_text topic, int32_t partition) {
    owner_search *s = arg;
    const commit_check *c = s->check;

    for (size_t i = 0; i < c->count; i++)
        s->is_found |=
            advances(c, i) && c->stored[i].partition == partition && cnk_text_equal(c->topics[i].name, topic);
    return 0;
}

static void on_described(cnk_service_task *task) {
    commit_check *c = check_of(task);
    const cnk_group_request *call = &c->call.call;
    cnk_copier memory = {c->request->arena, 0};
    owner_search search = {c, false};

    c->type = call->type;
    for (size_t i = 0; !task->error && !search.is_found && i < call->member_count; i++) {
        if (c->names_member) {
            search.is_found = cnk_text_equal(call->members[i].id, c->leave.member.id);
            continue;
        }

        (void)cnk_client_assignment_read(call->members[i].assignment, match_assigned, &search);
        if (search.is_found) c->leave.member = (cnk_coord_member){.id = cnk_copier_text(&memory, call->members[i].id)};
    }
    cnk_broker_group_end(&c->call);

    /* The abort alone makes the application repeat its work. An eviction would cost a heartbeat's interval each time. */
    for (size_t i = 0; c->request->api->api_key == CNK_KAFKA_API_TXN_OFFSET_COMMIT && i < c->count; i++) {
        const testkit_fact place = place_of(c, i);
        c->only_aborts |= has_refused_in_topic(c->kit, &place);
    }

    /* KafkaJS goes on committing until a heartbeat tells it of its eviction, so its partition may have no owner. */
    search.is_found |= c->only_aborts && !c->names_member;

    if (search.is_found && !task->error && !memory.error)
        evict(c);
    else
        cnk_kafka_decided(c->request);
}

static void on_starts(cnk_service_task *task) {
    commit_check *c = check_of(task);

    size_t i = 0;
    while (i < c->count && !is_due(c, i)) i++;

    if (!is_over(c) && i == c->count) {
        if (try_chance(c->kit, c->request, &(unsigned){0}) != CNK_DONE) c->request->effect = (cnk_kafka_effect){0};
        cnk_testkit_clients_note(c->kit, c->request);
    }
    if (is_over(c) || i == c->count) {
        cnk_kafka_decided(c->request);
        return;
    }

    c->call = cnk_testkit_group_call(&c->here, CNK_GROUP_DESCRIBE, c->group);
    cnk_service_group(task, &c->call, on_described);
}

static void on_stored(cnk_service_task *task) {
    commit_check *c = check_of(task);
    cnk_broker_group_end(&c->call);
    if (task->error || c->is_cancelled) {
        cnk_kafka_decided(c->request);
        return;
    }

    c->bounds = (cnk_service_bounds){.context = &c->anywhere, .parts = c->parts, .part_count = c->count};
    cnk_service_find_bounds(task, &c->bounds, on_starts);
}

static void cancel_check(cnk_kafka_intercepted *request) {
    commit_check *c = request->arg;
    c->is_cancelled = true;
    cnk_service_task_cancel(&c->task);
}

static void count_partition(void *count, const testkit_name *name) {
    *(size_t *)count += name->kind == TESTKIT_PARTITION;
}

static void add_partition(void *check, const testkit_name *name) {
    commit_check *c = check;
    if (name->kind != TESTKIT_PARTITION || name->text.len == 0) return;

    char *copy = cnk_arena_alloc(c->request->arena, name->text.len);
    c->lacks_memory |= !copy;
    if (!copy) return;

    const size_t i = c->count++;
    const cnk_text topic = {memcpy(copy, name->text.p, name->text.len), name->text.len};
    c->stored[i] = (cnk_coord_offset){.partition = name->partition, .offset = -1};
    c->topics[i] = (cnk_coord_topic){.name = topic, .offsets = &c->stored[i], .offset_count = 1};
    c->parts[i] = (cnk_service_bound){.route = {.topic = topic, .partition = name->partition}};
    c->offered[i] = name->committed_offset;
}

static int check_commit(cnk_testkit *kit, cnk_kafka_intercepted *request, cnk_text group, cnk_text member) {
    size_t count = 1;
    cnk_testkit_names_visit(request, count_partition, &count);

    commit_check *c = cnk_arena_alloc(request->arena, sizeof *c);
    if (!c) return CHRONIK_ENOMEM;
    *c = (commit_check){.task = cnk_service_task_inner(request->shard),
                        .kit = kit,
                        .request = request,
                        .group = group,
                        .names_member = member.len > 0,
                        .anywhere.anywhere = CNK_ANYWHERE_BROKER,
                        .chaos_id = cnk_testkit_chaos_id(kit),
                        .leave.member = {.id = member, .instance_id = cnk_testkit_string(request, "GroupInstanceId")},
                        .topics = cnk_arena_alloc(request->arena, count * sizeof *c->topics),
                        .stored = cnk_arena_alloc(request->arena, count * sizeof *c->stored),
                        .parts = cnk_arena_alloc(request->arena, count * sizeof *c->parts),
                        .offered = cnk_arena_alloc(request->arena, count * sizeof *c->offered)};
    if (!c->topics || !c->stored || !c->parts || !c->offered) return CHRONIK_ENOMEM;

    cnk_testkit_names_visit(request, add_partition, c);
    if (c->lacks_memory) return CHRONIK_ENOMEM;
    if (c->count == 0) return CNK_DONE;

    request->arg = c;
    request->cancel = cancel_check;
    c->call = (cnk_group_call){.context = &c->here,
                               .partition = -1,
                               .call = {.head = {.kind = CNK_GROUP_OFFSET_FETCH, .key = group},
                                        .generation = -1,
                                        .topics = c->topics,
                                        .topic_count = c->count}};
    cnk_service_group(&c->task, &c->call, on_stored);
    return CNK_PENDING;
}

typedef struct due_search {
    cnk_testkit *kit;
    cnk_text group;
    bool is_found;
} due_search;

/* It spares most commits the check, which has to ask the coordinator and the leaders. */
static void find_due(void *arg, const testkit_name *name) {
    due_search *s = arg;
    const testkit_facts *evidence = &s->kit->faults.evidence;
    const testkit_fact place = {.group = s->group, .topic = name->text, .partition = name->partition};
    const int64_t last = name->committed_offset > 0 ? name->committed_offset - 1 : -1;
    if (name->kind != TESTKIT_PARTITION || name->text.len == 0) return;

    s->is_found |= last >= cnk_testkit_proof_first_offset(evidence, &place, 0) &&
                   cnk_testkit_proof_first_unrefused(evidence, &place, last) == last;
}

/* ---- an evicted member's last commit -------------------------------------------------------------------------------- */

typedef struct escape_search {
    const testkit_facts *evidence;
    cnk_text group, client_id;
    bool is_found;
} escape_search;

static void find_escape(void *arg, const testkit_name *name) {
    escape_search *s = arg;
    if (name->kind != TESTKIT_PARTITION) return;

    TESTKIT_FACTS_EACH (f, s->evidence) {
        if (f->kind != TESTKIT_REFUSED || f->partition != name->partition || name->committed_offset <= f->value ||
            !cnk_text_equal(f->group, s->group) || !cnk_text_equal(f->topic, name->text) ||
            !cnk_text_equal(f->client_id, s->client_id))
            continue;

        testkit_fact fetch = *f;
        fetch.kind = TESTKIT_REFETCHED;
        s->is_found |= !cnk_testkit_facts_find(s->evidence, &fetch);
    }
}

/* Before it joins again, aiokafka repeats the refused commit without a member's id. An empty group would accept that, and no
 * record would come again. Kafka refuses it too if the group has another member. */
static bool escapes_redelivery(const cnk_testkit *kit, const cnk_kafka_intercepted *request, cnk_text group) {
    escape_search search = {&kit->faults.evidence, group, request->context->client_id, false};

    cnk_testkit_names_visit(request, find_escape, &search);
    return search.is_found;
}

/* ---- a share group's acknowledgements ------------------------------------------------------------------------------- */

typedef struct acknowledgement {
    due_search search;
    const cnk_kafka_intercepted *request;
    bool is_refused; /* the second pass, which notes the ranges */
} acknowledgement;

/* A released record comes again anyway. */
static void check_batch(acknowledgement *a, const cnk_uuid *id, int32_t partition, int64_t first, int64_t last,
                        const int8_t *types, int32_t type_count) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(a->request->shard), id);
    bool finishes = false;
    for (int32_t i = 0; i < type_count; i++) finishes |= types[i] == CNK_ACK_ACCEPT || types[i] == CNK_ACK_REJECT;
    if (!topic || !finishes || partition < 0 || first < 0 || last < first) return;

    const testkit_fact range = {.kind = TESTKIT_REFUSED,
                                .group = a->search.group,
                                .topic = {topic->name, topic->name_len},
                                .partition = partition,
                                .client_id = a->request->context->client_id,
                                .value = first,
                                .number = last};
    cnk_testkit *kit = a->search.kit;
    const int64_t single = cnk_testkit_proof_first_unrefused(&kit->faults.evidence, &range, first);
    if (single > last) return;

    if (a->is_refused)
        cnk_testkit_evidence_add(kit, &range);
    else if (is_below_limit(kit))
        a->search.is_found = true;
    else
        cnk_testkit_evidence_add(kit, &(testkit_fact){.kind = TESTKIT_SPARED,
                                                      .group = range.group,
                                                      .topic = range.topic,
                                                      .partition = partition,
                                                      .value = single});
}

/* ShareFetch and ShareAcknowledge have the same fields, in types of their own. */
#define CHECK_BATCHES(a, in)                                                                                           \
    for (int32_t t = 0; t < (in)->topics.count; t++)                                                                   \
        for (int32_t p = 0; p < (in)->topics.items[t].partitions.count; p++)                                           \
            for (int32_t b = 0; b < (in)->topics.items[t].partitions.items[p].acknowledgement_batches.count; b++)      \
    CHECK_BATCH(a, (in)->topics.items[t], (in)->topics.items[t].partitions.items[p],                                   \
                (in)->topics.items[t].partitions.items[p].acknowledgement_batches.items[b])
#define CHECK_BATCH(a, topic, partition, batch)                                                                        \
    check_batch(a, &(topic).topic_id, (partition).partition_index, (batch).first_offset, (batch).last_offset,          \
                (batch).acknowledge_types.items, (batch).acknowledge_types.count)

static void check_batches(acknowledgement *a) {
    if (a->request->api->api_key == CNK_KAFKA_API_SHARE_FETCH) {
        CHECK_BATCHES(a, (const cnk_share_fetch_request *)a->request->message);
    } else {
        CHECK_BATCHES(a, (const cnk_share_acknowledge_request *)a->request->message);
    }
}

/* The connection closes before the request takes effect. That ends the member's locks, and uses up no attempt (J8). In an
 * ordered queue the locks would last their time (J16). So there the connection stays, and only the acknowledged jobs come again. */
static int decide_acknowledgement(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    acknowledgement a = {{kit, cnk_testkit_string(request, "GroupId"), false}, request, false};

    if (a.search.group.len > 0) check_batches(&a);
    if (!a.search.is_found) return CNK_DONE;

    a.is_refused = true;
    check_batches(&a);
    const bool is_ordered = cnk_meta_group_settings(cnk_shard_image(request->shard), a.search.group).ordered;
    request->effect = (cnk_kafka_effect){.error = is_ordered ? CNK_KAFKA_INVALID_RECORD_STATE : 0, .drop = !is_ordered};
    note_certain(kit, request, 0);
    cnk_testkit_faults_count(kit, request, request->effect, a.search.group);
    return CNK_DONE;
}

/* ---- the choice ----------------------------------------------------------------------------------------------------- */

int cnk_testkit_chaos_decide(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    const int key = request->api->api_key;

    /* After each refused transaction, a consumer goes back only when its waiting fetch has ended. */
    if (key == CNK_KAFKA_API_FETCH && has_transactions(kit)) request->wait_ms_max = FETCH_WAIT_MS;

    if (key == CNK_KAFKA_API_PRODUCE) return decide_produce(kit, request);
    if (cnk_testkit_is_fault(request->effect)) return CNK_DONE;

    if (key == CNK_KAFKA_API_SHARE_FETCH || key == CNK_KAFKA_API_SHARE_ACKNOWLEDGE)
        return decide_acknowledgement(kit, request);

    if (key == CNK_KAFKA_API_OFFSET_COMMIT || key == CNK_KAFKA_API_TXN_OFFSET_COMMIT) {
        const cnk_text member = cnk_testkit_string(request, "MemberId");
        due_search search = {kit, cnk_testkit_string(request, "GroupId"), false};

        if (member.len > 0 || key == CNK_KAFKA_API_TXN_OFFSET_COMMIT) {
            cnk_testkit_names_visit(request, find_due, &search);
        } else if (escapes_redelivery(kit, request, search.group)) {
            const cnk_kafka_effect refusal = {.error = CNK_KAFKA_UNKNOWN_MEMBER_ID};
            cnk_testkit_faults_count(kit, request, refusal, search.group);
            return cnk_testkit_faults_apply(request, refusal) ? CHRONIK_ENOMEM : CNK_DONE;
        }
        if (search.is_found) return check_commit(kit, request, search.group, member);
    }

    return try_chance(kit, request, &(unsigned){0});
}
