/* Fetch: a full one, of the partitions that it names, or an incremental one, of its session's (session.h).
 * The answer lends the broker's memory until it is sent. */
#include "broker/kafka/fetch_reader.h"
#include "broker/kafka/session.h"
#include "broker/kafka/spans.h"
#include "broker/protocol/stored_form.h"
#include "broker/testing/hooks.h"
#include "platform/base/crc32c.h"

typedef struct fetch_state {
    cnk_fetch op;
    cnk_kafka_fetch_answer out;
    bool begun;
    bool make_session;          /* of what this full fetch asks for */
    cnk_kafka_session *session; /* an incremental fetch's; NULL: a full one */
    int32_t session_epoch;      /* when it began: another one means that somebody else goes on with the session */
    size_t parts_capacity;      /* of op.parts, where they are the session's */
    uint64_t until_ns;
    char rack[sizeof((cnk_meta_node *)0)->rack];
} fetch_state;

static int begin(cnk_kafka_request *r, fetch_state *s);

static int add_slices(void *arg, const cnk_fetch_part *part) {
    return cnk_kafka_answer_slices(arg, part->slices, part->slice_count, part->bytes);
}

static int encode(cnk_kafka_request *r, fetch_state *s) {
    cnk_kafka_fetch_answer *out = &s->out;
    out->node_id = cnk_kafka_node_id(r);
    out->rack = cnk_kafka_string_of(cnk_kafka_rack(r));
    cnk_kafka_advertised(r, &out->host, &out->port);
    int code = cnk_kafka_answer_begin(r, s->op.part_count);
    if (code == 0) code = cnk_kafka_fetch_encode(out, r->version, &r->out, add_slices, r);
    return code ? code : cnk_kafka_answer_end(r);
}

static uint32_t topic_hash(const cnk_route *route) {
    if (route->topic.p) return cnk_crc32c(0, route->topic.p, route->topic.len);
    return cnk_crc32c(0, &route->topic_id, sizeof route->topic_id);
}

static void turn_note(cnk_kafka_conn *conn, const cnk_fetch *op) {
    if (op->part_count == 0) return;

    const size_t index = op->next % op->part_count;
    conn->fetch_turn.index = (uint32_t)index;
    conn->fetch_turn.topic_hash = topic_hash(&op->parts[index].route);
    conn->fetch_turn.partition = op->parts[index].route.partition;
}

/* Clients reorder their partitions. By the index alone, some would miss turns, and their part of a backlog would be read again. */
static size_t turn_find(const cnk_kafka_conn *conn, const cnk_fetch *op) {
    for (size_t n = 0; n < op->part_count; n++) {
        const size_t i = (conn->fetch_turn.index + n) % op->part_count;
        const cnk_route *route = &op->parts[i].route;
        if (route->partition == conn->fetch_turn.partition && topic_hash(route) == conn->fetch_turn.topic_hash)
            return i;
    }
    return conn->fetch_turn.index % op->part_count;
}

static int answer(cnk_kafka_request *r, fetch_state *s) {
    cnk_kafka_session *session = s->session;
    if (r->fault) cnk_kafka_fault_fetched(r, &s->op);
    s->out.parts = s->op.parts;
    r->ended_ns = s->op.ended_ns;
    if (cnk_kafka_tracer(r)) cnk_kafka_fetch_spans(r, &s->op);
    if (!session) turn_note(r->conn, &s->op);
    if (s->make_session && !r->conn->closed)
        s->out.session_id =
            cnk_kafka_session_make(r->conn->kafka, r->context.tenant, r->version >= 13, s->op.read_committed, &s->out);
    if (session && session->epoch != s->session_epoch) {
        s->out.error = CNK_KAFKA_INVALID_FETCH_SESSION_EPOCH;
        s->out.session_id = session->id;
        session = NULL;
    }
    const int code = session ? cnk_kafka_session_tell(session, r, &s->op, &s->out) : 0;
    return code ? code : encode(r, s);
}

/* It was ended by news of other partitions, and has not enough without them. */
static bool goes_on(const cnk_kafka_request *r, const fetch_state *s) {
    if (!s->session || r->conn->closed || s->session->epoch != s->session_epoch) return false;
    if (s->session->ready_count == s->op.part_count || s->op.bytes >= s->op.min_bytes) return false;
    for (size_t i = 0; i < s->op.part_count; i++)
        if (s->op.parts[i].error || s->op.parts[i].redirected) return false;
    return r->conn->kafka->loop->ops->now_ns(r->conn->kafka->loop->self) < s->until_ns;
}

static void fetched(cnk_fetch *op) {
    cnk_kafka_request *r = op->arg;
    fetch_state *s = r->op;
    int code;
    if (goes_on(r, s)) {
        cnk_broker_fetch_end(op);
        s->begun = false;
        code = begin(r, s);
        if (code == CNK_PENDING) return;
        code = code == CNK_DONE ? 0 : code;
    } else {
        code = answer(r, s);
    }
    cnk_kafka_request_finish(r, code);
}

static void cancel(cnk_kafka_request *r) {
    fetch_state *s = r->op;
    cnk_broker_fetch_cancel(&s->op);
}

void cnk_kafka_fetch_hurry(cnk_kafka_request *r) {
    fetch_state *s = r->op;
    s->until_ns = 0; /* a session's fetch does not begin anew */
    cnk_broker_fetch_hurry(&s->op);
}

static void release(cnk_kafka_request *r) {
    fetch_state *s = r->op;
    if (s->begun) cnk_broker_fetch_end(&s->op);
    if (!s->session) return;
    cnk_kafka_session_release(s->session, &s->op);
    cnk_free(s->op.parts);
}

static int fill_parts(cnk_kafka_request *r, const cnk_fetch_request *in, fetch_state *s) {
    size_t count = 0, n = 0;
    for (int32_t t = 0; t < in->topics.count; t++) count += (size_t)in->topics.items[t].partitions.count;
    if (count > CNK_FETCH_PARTS_MAX) return cnk_kafka_too_many(r, CNK_FETCH_PARTS_MAX);
    cnk_kafka_fetch_topic *topics = cnk_kafka_request_alloc(r, (size_t)in->topics.count, sizeof *topics);
    s->op.parts = cnk_kafka_request_alloc(r, count, sizeof *s->op.parts);
    if (!topics || !s->op.parts) return CHRONIK_ENOMEM;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const cnk_fetch_request_fetch_topic *topic = &in->topics.items[t];
        topics[t] = (cnk_kafka_fetch_topic){topic->topic, topic->topic_id, n, (size_t)topic->partitions.count};
        for (int32_t i = 0; i < topic->partitions.count; i++, n++) {
            const cnk_fetch_request_fetch_partition *p = &topic->partitions.items[i];
            cnk_fetch_part *part = &s->op.parts[n];
            if (r->version < 13) part->route.topic = cnk_kafka_text_of(topic->topic);
            part->route.topic_id = topic->topic_id;
            part->route.partition = p->partition;
            part->leader_epoch = p->current_leader_epoch;
            part->offset = p->fetch_offset;
            part->bytes_max = p->partition_max_bytes < 0 ? 0 : (uint32_t)p->partition_max_bytes;
            part->route.leader.id = part->route.leader.epoch = -1;
        }
    }
    s->op.part_count = count;
    s->out.topics = topics;
    s->out.topic_count = (size_t)in->topics.count;
    return 0;
}

/* The session is refused: no topics, and an error. */
static int refuse_session(cnk_kafka_request *r, fetch_state *s, int16_t error) {
    s->out.error = error;
    const int code = encode(r, s);
    return code ? code : CNK_DONE;
}

/* What the request means by its session: 0, or the code that refuses it. */
static int16_t open_session(cnk_kafka_request *r, const cnk_fetch_request *in, fetch_state *s) {
    cnk_kafka_session *session = cnk_kafka_session_find(r->conn->kafka, in->session_id);
    if (session && session->tenant != r->context.tenant) session = NULL;
    if (in->session_epoch == CNK_KAFKA_SESSION_EPOCH_INITIAL || in->session_epoch == CNK_KAFKA_SESSION_EPOCH_FINAL) {
        if (session) cnk_kafka_session_end(session);
        s->make_session = in->session_epoch == CNK_KAFKA_SESSION_EPOCH_INITIAL;
        return 0;
    }
    if (!session) return CNK_KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != in->session_epoch) return CNK_KAFKA_INVALID_FETCH_SESSION_EPOCH;
    if (session->by_id != (r->version >= 13)) return CNK_KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
    /* Over the limit, or out of memory: the client begins anew, and goes on without a session if there is no room. */
    if (cnk_kafka_session_update(session, in)) return CNK_KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (session->by_key.count == 0) {
        cnk_kafka_session_end(session);
        return 0;
    }
    s->session = session;
    s->session_epoch = session->epoch;
    cnk_kafka_session_hold(session, &s->op);
    return 0;
}

static int refuse_parts(cnk_kafka_request *r, fetch_state *s, int error) {
    for (size_t i = 0; i < s->op.part_count; i++) s->op.parts[i].error = error;
    const int code = answer(r, s);
    return code ? code : CNK_DONE;
}

/* The request as a whole is refused: partitions are told only where they have names (FetchRequest.getErrorResponse). */
static int refuse_request(cnk_kafka_request *r, fetch_state *s, int error) {
    s->out.refused = true;
    s->out.error = cnk_kafka_error(error);
    if (r->version >= 13) s->out.topic_count = s->op.part_count = 0;
    return refuse_parts(r, s, error);
}

static uint32_t limit(int32_t v, uint32_t max) { return v < 0 ? 0 : (uint32_t)v > max ? max : (uint32_t)v; }

/* A quota is charged after the answer, so it also bounds the answer (KAFKA-9677). The first batch is served whatever its size. */
uint32_t cnk_kafka_fetch_bytes_max(cnk_kafka_request *r) {
    if (!r->quotas) return CNK_KAFKA_FETCH_BYTES_MAX;
    const cnk_text user = cnk_user_of(cnk_kafka_conn_principal(r->conn));
    const cnk_text client = r->context.client_id.p ? r->context.client_id : (cnk_text){"", 0};
    const uint32_t bytes = cnk_shard_fetch_quota_bytes(cnk_kafka_request_shard(r), user, client);
    return bytes < CNK_KAFKA_FETCH_BYTES_MAX ? bytes : CNK_KAFKA_FETCH_BYTES_MAX;
}

/* Asks the broker: CNK_PENDING; CNK_DONE, it is answered; or an error, for which the connection is closed. */
static int begin(cnk_kafka_request *r, fetch_state *s) {
    const chronik_loop *loop = r->conn->kafka->loop;
    for (;;) {
        if (s->session) {
            const uint64_t now = loop->ops->now_ns(loop->self);
            const int code = cnk_kafka_session_ask(s->session, &s->op, &s->parts_capacity);
            if (code) return code;
            s->op.max_wait_ms = now < s->until_ns ? (int32_t)((s->until_ns - now + 999999) / 1000000) : 0;
        }
        int code = cnk_broker_fetch(cnk_kafka_request_shard(r), &s->op);
        if (code < 0) return refuse_parts(r, s, code);
        s->begun = true;
        if (code == CNK_PENDING) return CNK_PENDING;
        if (!goes_on(r, s)) break;
        cnk_broker_fetch_end(&s->op);
        s->begun = false;
    }
    const int code = answer(r, s);
    return code ? code : CNK_DONE;
}

static void tell_test(const cnk_test_hooks *test, const cnk_kafka_request *r, const fetch_state *s) {
    const cnk_kafka_session_part *part;

    for (size_t it = 0; s->session && (part = cnk_map_next(&s->session->by_key, &it)) != NULL;) {
        const cnk_kafka_session_topic *topic = part->key.topic;
        test->fetching(test->kit, &r->context, (cnk_text){topic->name, topic->name_len}, &topic->id,
                       (int32_t)part->key.partition, part->offset);
    }

    for (size_t i = 0; !s->session && i < s->op.part_count; i++) {
        const cnk_route *route = &s->op.parts[i].route;
        test->fetching(test->kit, &r->context, route->topic, &route->topic_id, route->partition, s->op.parts[i].offset);
    }
}

int cnk_kafka_handle_fetch(cnk_kafka_request *r) {
    cnk_fetch_request in;
    fetch_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    const int32_t configured = r->conn->kafka->options.fetch_bytes_max;
    if (configured > 0 && in.max_bytes > configured) in.max_bytes = configured;
    r->op = s;
    if (in.isolation_level < 0 || in.isolation_level > 1) {
        code = fill_parts(r, &in, s);
        s->out.session_id = in.session_id;
        return code ? code : refuse_request(r, s, CHRONIK_EINTERNAL);
    }
    r->release = release;
    const int16_t refused = open_session(r, &in, s);
    if (refused) return refuse_session(r, s, refused);
    code = s->session ? 0 : fill_parts(r, &in, s);
    if (code) return code;
    if ((r->version < 15 ? in.replica_id : in.replica_state.replica_id) >= 0) {
        s->make_session = false;
        return refuse_parts(r, s, CHRONIK_ENOTLEADER); /* nobody follows over this protocol */
    }
    if (r->conn->test) tell_test(r->conn->test, r, s);
    s->out.read_committed = s->op.read_committed = in.isolation_level == 1;
    if (s->op.part_count == 0 && !s->session) return refuse_parts(r, s, 0);
    if (r->fault) in.max_wait_ms = cnk_kafka_fault_wait_ms(r, in.max_wait_ms);
    if (r->fault && cnk_kafka_fault_fails(r)) { /* an error ends the wait, also that of a quiet partition */
        in.max_wait_ms = 0;
        if (s->session) cnk_kafka_session_ready_all(s->session);
    }
    s->op.context = &r->context;
    s->op.max_wait_ms = in.max_wait_ms < 0 ? 0 : in.max_wait_ms;
    s->until_ns = r->context.begun_ns + (uint64_t)s->op.max_wait_ms * 1000000u;
    s->op.bytes_max = limit(in.max_bytes, cnk_kafka_fetch_bytes_max(r));
    s->op.min_bytes = limit(in.min_bytes, s->op.bytes_max);
    s->op.first = s->session ? 0 : turn_find(r->conn, &s->op);
    s->op.watching = s->session != NULL;
    s->op.exact_max = r->version < 3;
    s->op.no_zstd = r->version < 4; /* Kafka 4 serves zstd to all that it still serves */
    s->op.format = r->version < 2 ? CNK_FETCH_FORMAT_0 : r->version < 4 ? CNK_FETCH_FORMAT_1 : CNK_FETCH_AS_STORED;
    const bool wants_stored = cnk_kafka_fetch_wants_stored(r, &in);
    s->op.shape = wants_stored ? CNK_SHAPE_STORED : cnk_kafka_fetch_shape(r, &in);
    s->op.portable = !wants_stored && r->version >= FETCH_WITH_BATCHES; /* a conversion compresses again anyway */
    if (in.rack_id.len > 0 && (size_t)in.rack_id.len < sizeof s->rack)  /* no node has a longer one */
        memcpy(s->rack, cnk_kafka_text_of(in.rack_id).p, (size_t)in.rack_id.len);
    s->out.lists_keys = s->op.lists_keys = !s->op.read_committed && strcmp(s->rack, CNK_KAFKA_STORED_FORM_RACK) == 0;
    s->op.rack = s->rack[0] ? s->rack : NULL;
    s->op.done = fetched;
    s->op.arg = r;
    r->cancel = cancel;
    return begin(r, s);
}
