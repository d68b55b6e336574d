/* See clients.h. A fact that finds no memory is dropped. */
#include "testkit/controls/clients.h"

#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "node/dispatch/types.h"
#include "platform/base/json_writer.h"
#include "testkit/controls/chaos.h"
#include "testkit/controls/control.h"
#include "testkit/controls/evidence.h"
#include "testkit/controls/names.h"

enum {
    PERIOD_MS = 100,      /* deliveries, or writes, within it are one fact */
    RETURN_MS = 1000,     /* for a member that has closed its connection, as when its coordinator moves */
    RETURN_CUT_MS = 5000, /* if a fault has closed it, the member may notice that only at its next heartbeat */
    RETRY_MS = 2000,      /* twice the clients' longest default backoff */
    BACKLOG_MS = 100      /* for the next batch that has waited behind a retried one */
};

static int64_t ns_after(const cnk_testkit *kit, int64_t ms) {
    return (int64_t)(cnk_testkit_now_ns(kit) + (uint64_t)ms * TESTKIT_MS_NS);
}

static testkit_fact *note(cnk_testkit *kit, testkit_fact fact) {
    fact.first_ns = ns_after(kit, 0);
    testkit_fact *known = cnk_testkit_facts_add(&kit->clients.facts, &fact);
    if (known) known->last_ns = fact.first_ns;
    return known;
}

static void note_time(cnk_testkit *kit, testkit_fact_kind kind, cnk_text topic) {
    const int64_t period = ns_after(kit, 0) / (int64_t)(PERIOD_MS * TESTKIT_MS_NS);
    if (cnk_testkit_chaos_id(kit)) (void)note(kit, (testkit_fact){.kind = kind, .topic = topic, .number = period});
}

/* Each node numbers its connections by itself. */
static int64_t connection_of(const cnk_testkit *kit, uint64_t connection) {
    return (int64_t)(cnk_hash_u64(cnk_hash_u64(connection) + (uint64_t)kit->rt->identity.node_id) >> 1);
}

static int64_t hash_with(int64_t hash, cnk_text topic) {
    return (int64_t)(((uint64_t)hash + cnk_hash_bytes(topic.p, topic.len)) & INT64_MAX);
}

int64_t cnk_testkit_subscription_read(cnk_text bytes, void (*each)(void *arg, cnk_text topic), void *arg) {
    cnk_reader r = cnk_reader_of(bytes.p, bytes.len);
    int64_t hash = 0;
    (void)cnk_read_be16(&r);

    for (uint32_t left = cnk_read_be32(&r); left > 0 && !r.error; left--) {
        const uint16_t len = cnk_read_be16(&r);
        const cnk_text topic = {(const char *)cnk_read_bytes(&r, len), len};
        if (r.error) break;

        hash = hash_with(hash, topic);
        each(arg, topic);
    }
    return hash;
}

bool cnk_testkit_is_outsider(const testkit_facts *facts, const testkit_fact *fact) {
    const testkit_fact member = {.kind = TESTKIT_CLIENT, .group = fact->group, .client_id = fact->client_id};
    if (fact->kind != TESTKIT_SEEKS || cnk_testkit_facts_find(facts, &member)) return false;

    TESTKIT_FACTS_EACH (f, facts)
        if (f->kind == TESTKIT_FETCHES && cnk_text_equal(f->client_id, fact->client_id)) return true;
    return false;
}

/* ---- fetches and connections ---------------------------------------------------------------------------------------- */

void cnk_testkit_clients_fetching(cnk_testkit *kit, const cnk_context *context, cnk_text name, const cnk_uuid *id,
                                  int32_t partition, int64_t offset) {
    const cnk_meta_image *image = cnk_shard_image(kit->shard);
    const cnk_meta_topic *topic =
        name.len > 0 ? cnk_meta_topic_by_name(image, name.p, name.len) : cnk_meta_topic_by_id(image, id);
    if (!topic || partition < 0 || partition >= topic->partition_count) return;

    const testkit_fact fetch = {.kind = TESTKIT_FETCHES,
                                .topic = {topic->name, topic->name_len},
                                .partition = partition,
                                .number = (int64_t)topic->partitions[partition].stream,
                                .client_id = context->client_id,
                                .connection = connection_of(kit, context->connection)};

    /* A client asks for the next offset as soon as it has got records. */
    testkit_fact *known = note(kit, fetch);
    if (known && known->last_ns > known->first_ns && offset > known->value)
        note_time(kit, TESTKIT_DELIVERED, fetch.topic);
    if (known) known->value = offset > 0 ? offset : 0;

    cnk_testkit_chaos_fetching(kit, &fetch, offset);
}

void cnk_testkit_clients_disconnected(cnk_testkit *kit, uint64_t connection) {
    testkit_facts *facts = &kit->clients.facts;
    const testkit_fact cut = {.kind = TESTKIT_CUT, .connection = connection_of(kit, connection)};
    const int64_t due_ns = ns_after(kit, cnk_testkit_facts_find(facts, &cut) ? RETURN_CUT_MS : RETURN_MS);

    for (testkit_fact *f = cnk_testkit_facts_next(facts, NULL), *next; f; f = next) {
        next = cnk_testkit_facts_next(facts, f);
        if (f->connection != cut.connection) continue;

        if (f->kind == TESTKIT_MEMBER && f->member.len > 0)
            f->due_ns = due_ns;
        else
            cnk_testkit_facts_remove(facts, f);
    }
}

/* ---- groups --------------------------------------------------------------------------------------------------------- */

typedef struct group_note {
    cnk_testkit *kit;
    cnk_text group;
} group_note;

static void note_topic(void *arg, cnk_text topic) {
    const group_note *n = arg;
    (void)note(n->kit, (testkit_fact){.kind = TESTKIT_READS, .group = n->group, .topic = topic});
}

/* A subscription by a regular expression names no topic, so the owned partitions count too. */
static void note_subscription(cnk_testkit *kit, const cnk_group_request *call) {
    const cnk_group_heartbeat *h = &call->heartbeat;
    group_note n = {kit, call->head.key};

    if (call->head.kind == CNK_GROUP_JOIN && call->protocol_count > 0 && cnk_text_is(call->protocol_type, "consumer"))
        (void)cnk_testkit_subscription_read(call->protocols[0].metadata, note_topic, &n);
    if (call->head.kind != CNK_GROUP_MEMBER_HEARTBEAT) return;

    if (call->type == CNK_GROUP_STREAMS) (void)note(kit, (testkit_fact){.kind = TESTKIT_STREAMS, .group = n.group});
    for (size_t i = 0; h->has_topics && i < h->topics.count; i++) note_topic(&n, h->topics.at[i]);

    for (size_t i = 0; h->has_owned && i < h->owned.count; i++) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(kit->shard), &h->owned.at[i].topic);
        if (topic) note_topic(&n, (cnk_text){topic->name, topic->name_len});
    }
}

/* A streams group's heartbeats name tasks, so its topics are those whose offsets it reads. */
static void note_asked(cnk_testkit *kit, const cnk_context *context, const cnk_group_request *call) {
    group_note n = {kit, call->head.key};
    const bool is_streams =
        cnk_testkit_facts_find(&kit->clients.facts, &(testkit_fact){.kind = TESTKIT_STREAMS, .group = n.group});

    for (size_t t = 0; t < call->topic_count; t++) {
        const cnk_coord_topic *topic = &call->topics[t];
        if (is_streams) note_topic(&n, topic->name);

        for (size_t i = 0; i < topic->offset_count; i++)
            (void)note(kit, (testkit_fact){.kind = TESTKIT_ASKED,
                                           .group = n.group,
                                           .topic = topic->name,
                                           .partition = topic->offsets[i].partition,
                                           .client_id = context->client_id});
    }
}

static void forget_topics(cnk_testkit *kit, cnk_text group) {
    testkit_facts *facts = &kit->clients.facts;

    for (testkit_fact *f = cnk_testkit_facts_next(facts, NULL), *next; f; f = next) {
        next = cnk_testkit_facts_next(facts, f);
        if (f->kind == TESTKIT_READS && cnk_text_equal(f->group, group)) cnk_testkit_facts_remove(facts, f);
    }
}

void cnk_testkit_clients_group_called(cnk_testkit *kit, const cnk_context *context, const cnk_group_request *call) {
    const int kind = call->head.kind;
    const cnk_text group = call->head.key;
    const bool is_beat = kind == CNK_GROUP_MEMBER_HEARTBEAT;
    const bool joins = kind == CNK_GROUP_JOIN || (is_beat && call->generation == CNK_MEMBER_JOINS);

    /* A member stops fetching a partition before it joins again, leaves, or reports that it owns others. */
    if (joins || kind == CNK_GROUP_LEAVE || (is_beat && (call->heartbeat.has_owned || call->generation < 0)))
        (void)note(kit, (testkit_fact){.kind = TESTKIT_CHANGED, .group = group});
    if (kind == CNK_GROUP_DELETE) forget_topics(kit, group);
    note_subscription(kit, call);

    if (!context || !context->connection) return; /* the C API, HTTP, or a control */
    if (kind == CNK_GROUP_OFFSET_FETCH) note_asked(kit, context, call);

    const bool is_member = joins || is_beat || kind == CNK_GROUP_SYNC || kind == CNK_GROUP_HEARTBEAT;
    testkit_fact fact = {.kind = TESTKIT_CLIENT, .group = group, .client_id = context->client_id, .value = joins};
    if (is_member) (void)note(kit, fact);

    fact.kind = TESTKIT_MEMBER;
    fact.member = call->member_id;
    fact.connection = connection_of(kit, context->connection);
    if (kind == CNK_GROUP_OFFSET_COMMIT || (is_member && fact.member.len > 0)) (void)note(kit, fact);
}

/* ---- other requests ------------------------------------------------------------------------------------------------- */

/* librdkafka's classic subscription lists only the topics that exist. Its Metadata request names the others beside these. */
static void note_metadata(cnk_testkit *kit, const cnk_kafka_intercepted *request) {
    const cnk_metadata_request *in = request->message;
    const cnk_meta_image *image = cnk_shard_image(kit->shard);
    testkit_fact wish = {.kind = TESTKIT_WANTS,
                         .client_id = request->context->client_id,
                         .connection = connection_of(kit, request->context->connection)};
    if (in->allow_auto_topic_creation) return;

    for (int32_t i = 0; i < in->topics.count; i++) {
        const cnk_text name = cnk_kafka_text_of(in->topics.items[i].name);
        if (name.len > 0 && cnk_meta_topic_by_name(image, name.p, name.len)) wish.number = hash_with(wish.number, name);
    }

    for (int32_t i = 0; wish.number && i < in->topics.count; i++) {
        wish.topic = cnk_kafka_text_of(in->topics.items[i].name);
        if (wish.topic.len > 0 && !cnk_meta_topic_by_name(image, wish.topic.p, wish.topic.len)) (void)note(kit, wish);
    }
}

typedef struct request_note {
    cnk_testkit *kit;
    const cnk_kafka_intercepted *request;
    bool is_awaited; /* a Produce that a reset has to wait for */
} request_note;

static void note_coordinator(void *arg, const testkit_name *name) {
    const request_note *n = arg;
    if (name->kind == TESTKIT_GROUP)
        (void)note(
            n->kit,
            (testkit_fact){.kind = TESTKIT_SEEKS, .group = name->text, .client_id = n->request->context->client_id});
}

static bool is_retried(const cnk_kafka_intercepted *request, const testkit_name *name) {
    static const int16_t final[] = {CNK_KAFKA_MESSAGE_TOO_LARGE, CNK_KAFKA_INVALID_RECORD,
                                    CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED, CNK_KAFKA_POLICY_VIOLATION};
    const cnk_route *only = &request->only;

    for (size_t i = 0; i < sizeof final / sizeof *final; i++)
        if (request->effect.error == final[i]) return false;
    return request->effect.drop ||
           (request->effect.error && (!only->topic.p || cnk_text_equal(only->topic, name->text)) &&
            (only->partition < 0 || only->partition == name->partition));
}

/* The facts of clients do not outlast a crash, so the evidence names the topic too. */
static void note_write(cnk_testkit *kit, cnk_text topic) {
    note_time(kit, TESTKIT_WRITTEN, topic);
    if (cnk_testkit_chaos_id(kit))
        cnk_testkit_evidence_add(kit, &(testkit_fact){.kind = TESTKIT_WRITTEN, .topic = topic});
}

static void note_batch(void *arg, const testkit_name *name) {
    request_note *n = arg;
    testkit_clients *clients = &n->kit->clients;
    const testkit_fact retry = {.kind = TESTKIT_RETRIES,
                                .topic = name->text,
                                .partition = name->partition,
                                .client_id = n->request->context->client_id};
    if (name->kind == TESTKIT_TOPIC) note_write(n->kit, name->text);
    if (name->kind != TESTKIT_PARTITION) return;

    const bool fails = is_retried(n->request, name);
    testkit_fact *known = fails ? note(n->kit, retry) : cnk_testkit_facts_find(&clients->facts, &retry);
    if (!known || (!fails && known->due_ns <= ns_after(n->kit, 0))) return;

    /* A producer that never pauses is awaited only for a limited time after its fault. */
    const int64_t limit_ns = known->last_ns + (int64_t)((RETRY_MS + BACKLOG_MS) * TESTKIT_MS_NS);
    const int64_t due_ns = ns_after(n->kit, fails ? RETRY_MS : BACKLOG_MS);
    known->due_ns = due_ns < limit_ns ? due_ns : limit_ns;
    if (known->due_ns > clients->retries_due_ns) clients->retries_due_ns = known->due_ns;
    n->is_awaited = true;
}

/* It keeps the request in its list until the records are stored. */
static void on_produced(cnk_kafka_intercepted *request, const cnk_produce_part *parts, size_t count) {
    (void)request, (void)parts, (void)count;
}

static void note_produce(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    request_note n = {kit, request, request->effect.delay_ms > 0};
    cnk_testkit_names_visit(request, note_batch, &n);
    if (!n.is_awaited) return;

    if (!request->produced) request->produced = on_produced;
    if (cnk_list_empty(&request->node)) cnk_list_push_back(&kit->clients.writes, &request->node);
}

bool cnk_testkit_clients_watch(const cnk_testkit *kit, int key) {
    return key == CNK_KAFKA_API_METADATA || key == CNK_KAFKA_API_FIND_COORDINATOR ||
           (key == CNK_KAFKA_API_PRODUCE && kit->clients.retries_due_ns > ns_after(kit, 0));
}

void cnk_testkit_clients_note(cnk_testkit *kit, cnk_kafka_intercepted *request) {
    const int key = request->api->api_key;

    if (request->effect.drop)
        (void)note(kit,
                   (testkit_fact){.kind = TESTKIT_CUT, .connection = connection_of(kit, request->context->connection)});

    if (key == CNK_KAFKA_API_METADATA) note_metadata(kit, request);
    if (key == CNK_KAFKA_API_PRODUCE) note_produce(kit, request);
    if (key == CNK_KAFKA_API_FIND_COORDINATOR)
        cnk_testkit_names_visit(request, note_coordinator, &(request_note){kit, request, false});
}

/* ---- the jobs ------------------------------------------------------------------------------------------------------- */

static void report(testkit_job *job) {
    const testkit_clients *clients = &job->kit->clients;
    bool is_writing = !cnk_list_empty(&clients->writes) || cnk_testkit_faults_hold_produce(job->kit);

    TESTKIT_FACTS_EACH (f, &clients->facts)
        is_writing |= f->kind == TESTKIT_RETRIES && f->due_ns > ns_after(job->kit, 0);
    if (is_writing) cnk_json_bool(&job->response, "is_writing", true);

    cnk_testkit_facts_write(&job->response, &clients->facts);
    cnk_testkit_job_end(job, 0);
}

static bool is_kept(const testkit_job *job, const testkit_fact *fact) {
    if (fact->last_ns >= cnk_api_number(job->asked, "before_ns")) return true;
    if (fact->connection) return !fact->due_ns;
    if (fact->kind == TESTKIT_READS || fact->kind == TESTKIT_SEEKS || fact->kind == TESTKIT_RETRIES) return false;

    const cnk_json_value *kept = cnk_json_member(job->asked, "facts");
    for (const cnk_json_value *v = kept ? kept->first : NULL; v; v = v->next)
        if (cnk_text_equal(cnk_api_text(v, "group"), fact->group)) return true;
    return false;
}

static void prune(testkit_job *job) {
    testkit_facts *facts = &job->kit->clients.facts;

    for (testkit_fact *f = cnk_testkit_facts_next(facts, NULL), *next; f; f = next) {
        next = cnk_testkit_facts_next(facts, f);
        if (!is_kept(job, f)) cnk_testkit_facts_remove(facts, f);
    }
    cnk_testkit_job_end(job, cnk_testkit_facts_read(facts, job->asked));
}

const testkit_job_kind cnk_testkit_clients_job = {sizeof(testkit_job), report};
const testkit_job_kind cnk_testkit_prune_job = {sizeof(testkit_job), prune};
