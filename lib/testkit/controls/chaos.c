/* See chaos.h. A short test would escape chance, so two faults are certain:
 *
 *  - A producer loses the response to the first Produce that stores its records in a topic.
 *  - The first member of a group whose commit would advance an offset is evicted before that commit. So the coordinator
 *    itself refuses it, and the records are delivered again. A transaction's commit may name no member, as KafkaJS's does.
 *    Then the member that has the partition is evicted, and chaos refuses the commit. Without such a member the group is spared.
 *
 * All other faults follow from the seed, the client's id, the API and the number of the client's request of that API.
 * They never follow another fault of that client, and a certain one never follows two. */
#include "testkit/controls/chaos.h"

#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "broker/service/task.h"
#include "node/client/consumer_protocol.h"
#include "platform/base/json_writer.h"
#include "platform/base/rng.h"
#include "testkit/controls/kit.h"
#include "testkit/controls/names.h"
#include "testkit/controls/survey.h"

enum { ONE_IN = 8, IN_A_ROW_MAX = 2, DELAY_MS = 50 };
enum { ARENA_CHUNK = 4096, ARENA_BYTES_MAX = 16 << 20 };  /* then new clients are spared */
enum { OF_CLIENT = -1, OF_GROUP = -2, OF_PRODUCER = -3 }; /* the kinds of tallies, beside the keys of APIs */

typedef struct testkit_chaos {
    int64_t seed;
    cnk_map tallies;
    cnk_arena arena;
    cnk_writer redelivered; /* the elements of a JSON array */
    struct tally *spared;   /* the groups that have advanced an offset with no member to evict */
} testkit_chaos;

typedef struct tally {
    uint64_t key, requests;
    unsigned in_a_row; /* faults of the last requests */
    bool is_hit;       /* by its certain fault */
    cnk_text group;    /* set in the list `spared` */
    struct tally *next_spared;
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

int cnk_testkit_chaos_begin(cnk_testkit *kit, int64_t seed) {
    cnk_testkit_chaos_end(kit);
    testkit_chaos *chaos = cnk_calloc(1, sizeof *chaos);
    if (!chaos) return CHRONIK_ENOMEM;

    chaos->seed = seed;
    cnk_arena_init(&chaos->arena, ARENA_CHUNK, ARENA_BYTES_MAX);
    cnk_writer_growing(&chaos->redelivered, 0);
    kit->faults.chaos = chaos;
    return 0;
}

void cnk_testkit_chaos_end(cnk_testkit *kit) {
    testkit_chaos *chaos = kit->faults.chaos;
    if (!chaos) return;

    (void)cnk_testkit_faults_remove(kit, 0);
    cnk_map_free(&chaos->tallies);
    cnk_arena_free(&chaos->arena);
    cnk_writer_free(&chaos->redelivered);
    cnk_free(chaos);
    kit->faults.chaos = NULL;
}

void cnk_testkit_chaos_write(const cnk_testkit *kit, cnk_writer *to) {
    const testkit_chaos *chaos = kit->faults.chaos;
    if (!chaos) return;

    cnk_json_int(to, "seed", chaos->seed);
    cnk_json_array(to, "redelivered");
    if (!chaos->redelivered.error) cnk_json_splice(to, chaos->redelivered.data, chaos->redelivered.len);
    cnk_json_array_end(to);

    cnk_json_array(to, "spared");
    for (const tally *t = chaos->spared; t; t = t->next_spared)
        if (!t->is_hit) cnk_json_text(to, NULL, t->group);
    cnk_json_array_end(to);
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

static bool is_fault(cnk_kafka_effect e) { return e.error || e.delay_ms || e.drop; }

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

    cnk_kafka_effect chosen = {0};
    if (!cnk_rng_chance(&rng, 1, ONE_IN)) return chosen;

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
    const bool hits = is_fault(effect) && client->in_a_row == 0 && api->in_a_row == 0;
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
} produce_check;

/* A producer without an id is known only by its client id, since it changes its connection. */
static void on_produced(cnk_kafka_intercepted *request, const cnk_produce_part *parts, size_t count) {
    const produce_check *check = request->arg;
    const cnk_meta_image *image = cnk_shard_image(request->shard);
    bool is_first = false;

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
    if (!is_first || request->effect.after) return;

    request->effect = check->loss;
    note_certain(check->kit, request, check->earlier);
    cnk_testkit_faults_count(check->kit, request, request->effect, (cnk_text){0});
}

/* A client with acks=0 would never notice that its records are lost. */
static int decide_produce(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    if (((const cnk_produce_request *)request->message)->acks == 0) return CNK_DONE;

    produce_check *check = cnk_arena_alloc(request->arena, sizeof *check);
    if (!check) return CHRONIK_ENOMEM;

    check->kit = kit;
    check->loss = spare_transaction(request, (cnk_kafka_effect){.drop = true, .after = true});
    const int rc = try_chance(kit, request, &check->earlier);
    request->arg = check;
    if (check->earlier < IN_A_ROW_MAX) request->produced = on_produced;
    return rc;
}

/* ---- a group's first commit ----------------------------------------------------------------------------------------- */

/*     the stored offsets ─► the partitions' starts ─► does the commit advance one? ─► eviction ─► the commit's handler */
typedef struct commit_check {
    cnk_service_task task;
    cnk_testkit *kit;
    cnk_kafka_intercepted *request;
    cnk_text group;
    cnk_context here, anywhere;
    cnk_group_call call;
    cnk_coord_member member;
    cnk_service_bounds bounds;
    size_t count; /* of the next four */
    cnk_coord_topic *topics;
    cnk_coord_offset *stored;
    cnk_service_bound *parts;
    int64_t *offered;
    bool names_member, is_cancelled, lacks_memory;
} commit_check;

static commit_check *check_of(cnk_service_task *task) { return CNK_CONTAINER(task, commit_check, task); }

/* Where a consumer begins that has lost its partition, if it does not skip to the end. */
static int64_t resumes_at(const commit_check *c, size_t i) {
    return c->stored[i].offset > c->parts[i].start ? c->stored[i].offset : c->parts[i].start;
}

static bool advances(const commit_check *c, size_t i) {
    return !c->stored[i].error && !c->parts[i].error && c->offered[i] > resumes_at(c, i);
}

static void write_redelivered(const commit_check *c, cnk_writer *to) {
    for (size_t i = 0; i < c->count; i++) {
        if (!advances(c, i)) continue;

        cnk_json_object(to, NULL);
        cnk_json_text(to, "group", c->group);
        cnk_json_text(to, "topic", c->topics[i].name);
        cnk_json_int(to, "partition", c->stored[i].partition);
        cnk_json_int(to, "first_offset", resumes_at(c, i));
        cnk_json_int(to, "last_offset", c->offered[i] - 1);
        cnk_json_object_end(to);
    }
}

static void note_spared(const commit_check *c) {
    tally *group = tally_of(c->kit, OF_GROUP, c->group, 0);
    if (!group || group->group.p) return;

    testkit_chaos *chaos = c->kit->faults.chaos;
    group->group = cnk_copier_text(&(cnk_copier){&chaos->arena, 0}, c->group);
    if (!group->group.p) return;

    group->next_spared = chaos->spared;
    chaos->spared = group;
}

static void on_evicted(cnk_service_task *task) {
    commit_check *c = check_of(task);
    tally *group = tally_of(c->kit, OF_GROUP, c->group, 0);
    const cnk_kafka_effect refusal = {.error = CNK_KAFKA_UNKNOWN_MEMBER_ID};
    bool has_left = !task->error && !c->member.error;
    cnk_broker_group_end(&c->call);

    if (group && has_left && !c->names_member && cnk_testkit_faults_apply(c->request, refusal) != 0) {
        c->request->effect = (cnk_kafka_effect){0};
        has_left = false;
    }
    if (!has_left && !c->names_member) note_spared(c);

    if (group) group->is_hit = has_left;
    if (group && has_left) {
        write_redelivered(c, &c->kit->faults.chaos->redelivered);
        note_certain(c->kit, c->request, 0);
        cnk_testkit_faults_count(c->kit, c->request, refusal, c->group);
    }
    cnk_kafka_decided(c->request);
}

static void evict(commit_check *c) {
    tally *group = tally_of(c->kit, OF_GROUP, c->group, 0);
    if (c->is_cancelled || !group || group->is_hit) {
        cnk_kafka_decided(c->request);
        return;
    }

    group->is_hit = true; /* another member's commit may be checked meanwhile */
    c->call = (cnk_group_call){
        .context = &c->here,
        .partition = -1,
        .call = {.head = {.kind = CNK_GROUP_LEAVE, .key = c->group}, .members = &c->member, .member_count = 1}};
    cnk_service_group(&c->task, &c->call, on_evicted);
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

    for (size_t i = 0; !task->error && !search.is_found && i < call->member_count; i++) {
        (void)cnk_client_assignment_read(call->members[i].assignment, match_assigned, &search);
        if (search.is_found) c->member = (cnk_coord_member){.id = cnk_copier_text(&memory, call->members[i].id)};
    }
    cnk_broker_group_end(&c->call);

    if (search.is_found && !memory.error) {
        evict(c);
        return;
    }
    note_spared(c);
    cnk_kafka_decided(c->request);
}

static void on_starts(cnk_service_task *task) {
    commit_check *c = check_of(task);

    size_t i = 0;
    while (i < c->count && !advances(c, i)) i++;

    if (c->is_cancelled || i == c->count) {
        cnk_kafka_decided(c->request);
    } else if (c->names_member) {
        evict(c);
    } else if (c->request->api->api_key == CNK_KAFKA_API_TXN_OFFSET_COMMIT) {
        c->call = cnk_testkit_group_call(&c->here, CNK_GROUP_DESCRIBE, c->group);
        cnk_service_group(task, &c->call, on_described);
    } else {
        note_spared(c);
        cnk_kafka_decided(c->request);
    }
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
                        .member = {.id = member, .instance_id = cnk_testkit_string(request, "GroupInstanceId")},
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

int cnk_testkit_chaos_decide(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    const int key = request->api->api_key;
    if (key == CNK_KAFKA_API_PRODUCE) return decide_produce(kit, request);

    if (key == CNK_KAFKA_API_OFFSET_COMMIT || key == CNK_KAFKA_API_TXN_OFFSET_COMMIT) {
        const cnk_text group = cnk_testkit_string(request, "GroupId"), member = cnk_testkit_string(request, "MemberId");
        const tally *t = tally_of(kit, OF_GROUP, group, 0);
        const bool may_evict = member.len > 0 || key == CNK_KAFKA_API_TXN_OFFSET_COMMIT;
        if (t && !t->is_hit && (may_evict || !t->group.p)) return check_commit(kit, request, group, member);
    }

    return try_chance(kit, request, &(unsigned){0});
}
