/* See share_request.h. */
#include "broker/kafka/share_request.h"

#include <stdlib.h>

#include "broker/kafka/share_encode.h"

enum { MEMBER_ID_MAX = 36 }; /* a UUID as text, as in Kafka */

/* librdkafka's share consumer repeats a failed fetch at once, and queues each error for its program, ahead of all later
 * records. So an error that lasts is answered after the fetch's wait, or after this time if that is shorter. */
enum { ERROR_WAIT_MS = 500 };

/* The broker refuses a partition's acknowledgements if this is among them. */
static const cnk_share_ack malformed = {.type = CNK_ACK_TYPES};

static void cancel(cnk_kafka_request *r) { cnk_broker_share_cancel(&((cnk_kafka_share *)r->op)->op); }

static void release(cnk_kafka_request *r) {
    cnk_kafka_share *s = r->op;
    cnk_broker_share_end(&s->op);
    cnk_free(s->op.parts);
    cnk_free(s->acks);
}

cnk_kafka_share *cnk_kafka_share_new(cnk_kafka_request *r) {
    cnk_kafka_share *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (s == NULL) return NULL;
    s->request = r;
    r->op = s;
    r->cancel = cancel;
    r->release = release;
    return s;
}

int16_t cnk_kafka_share_admit(cnk_kafka_share *s, int16_t fault) {
    cnk_kafka_request *r = s->request;
    if (cnk_meta_kafka_level(cnk_kafka_request_view(r).image, CNK_FEATURE_SHARE_VERSION, 1) == 0)
        return CNK_KAFKA_UNSUPPORTED_VERSION;
    if (s->group.len < 0) return CNK_KAFKA_INVALID_REQUEST;
    s->op.group = cnk_kafka_text_of(s->group);
    if (!cnk_kafka_may_group(r, s->op.group)) return CNK_KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (s->member.len <= 0 || s->member.len > MEMBER_ID_MAX) return CNK_KAFKA_INVALID_REQUEST;
    if (fault != CNK_KAFKA_NONE) return fault;
    s->op.holder =
        cnk_broker_share_holder(s->op.group, cnk_kafka_text_of(s->member), r->context.principal, r->context.connection);
    return cnk_kafka_share_session_use(r->conn, s->op.holder, s->epoch, &s->session);
}

/* ---- refusals --------------------------------------------------------------------------------------------------- */

static int32_t error_wait_ms(const cnk_kafka_share *s) {
    return s->max_wait_ms < ERROR_WAIT_MS ? s->max_wait_ms : ERROR_WAIT_MS;
}

static int encode_refusal(const cnk_kafka_share *s) {
    return cnk_kafka_share_encode(s->request, s->refusal, &(cnk_share_op){0}, NULL);
}

static void send_refusal(void *arg) {
    cnk_kafka_share *s = arg;
    const chronik_loop *loop = s->request->conn->kafka->loop;
    loop->ops->timer_free(loop->self, s->refusal_timer);
    s->request->cancel = cancel;
    cnk_kafka_request_finish(s->request, encode_refusal(s));
}

static void cancel_refusal(cnk_kafka_request *r) { send_refusal(r->op); }

int cnk_kafka_share_refuse(cnk_kafka_share *s, int16_t error) {
    const chronik_loop *loop = s->request->conn->kafka->loop;
    const bool lasts = error == CNK_KAFKA_GROUP_AUTHORIZATION_FAILED ||
                       error == CNK_KAFKA_SHARE_SESSION_LIMIT_REACHED || error == CNK_KAFKA_UNSUPPORTED_VERSION;
    s->refusal = error;

    if (lasts && s->max_wait_ms > 0 && loop->ops->timer_new(loop->self, send_refusal, s, &s->refusal_timer) == 0) {
        const uint64_t at_ns = loop->ops->now_ns(loop->self) + (uint64_t)error_wait_ms(s) * 1000000;
        loop->ops->timer_set(loop->self, s->refusal_timer, at_ns);
        s->request->cancel = cancel_refusal;
        return CNK_PENDING;
    }

    const int code = encode_refusal(s);
    return code ? code : CNK_DONE;
}

/* ---- parts ------------------------------------------------------------------------------------------------------ */

void cnk_kafka_share_add(cnk_kafka_share *s, const cnk_uuid *topic_id, int32_t partition, bool fetch, bool fresh) {
    cnk_share_op *op = &s->op;
    if (s->error == 0 && !fetch && op->part_count >= CNK_KAFKA_SHARE_PARTITIONS_MAX)
        s->error = cnk_kafka_too_many(s->request, CNK_KAFKA_SHARE_PARTITIONS_MAX);
    if (s->error == 0)
        s->error = cnk_array_reserve((void **)&op->parts, &s->part_capacity, op->part_count + 1, sizeof *op->parts);
    if (s->error != 0) return;
    op->parts[op->part_count++] = (cnk_share_part){
        .route = {.topic_id = *topic_id, .partition = partition, .leader = {-1, -1}}, .fetch = fetch, .fresh = fresh};
}

/* A test's chaos takes back the jobs that the request would finish, as if their locks had been lost. */
static bool loses_locks(const cnk_kafka_share *s) { return s->request->fault && cnk_kafka_fault_fails(s->request); }

static void add_ack(cnk_kafka_share *s, cnk_share_ack ack) {
    if (s->error == 0 && s->ack_count == CNK_KAFKA_SHARE_ACKS_MAX)
        s->error = cnk_kafka_too_many(s->request, CNK_KAFKA_SHARE_ACKS_MAX);
    if (s->error == 0)
        s->error = cnk_array_reserve((void **)&s->acks, &s->ack_capacity, s->ack_count + 1, sizeof *s->acks);
    if (s->error != 0) return;
    s->acks[s->ack_count++] = ack.type <= (s->renews ? CNK_ACK_RENEW : CNK_ACK_REJECT) ? ack : malformed;
    if (loses_locks(s) && (ack.type == CNK_ACK_ACCEPT || ack.type == CNK_ACK_REJECT))
        s->acks[s->ack_count - 1].type = CNK_ACK_UNTAKEN;
    s->op.parts[s->op.part_count - 1].ack_count++;
}

void cnk_kafka_share_add_acks(cnk_kafka_share *s, int64_t first, int64_t last, const int8_t *types,
                              int32_t type_count) {
    if (type_count == 1) {
        add_ack(s, (cnk_share_ack){.first = first, .last = last, .type = (uint8_t)types[0]});
    } else if (first < 0 || last < first || last - first != type_count - 1) {
        add_ack(s, malformed);
    } else {
        for (int32_t from = 0, to = 0; from < type_count; from = to) {
            while (to < type_count && types[to] == types[from]) to++;
            add_ack(s, (cnk_share_ack){.first = first + from, .last = first + (to - 1), .type = (uint8_t)types[from]});
        }
    }
}

static int by_partition(const void *a, const void *b) {
    const cnk_route *x = &((const cnk_share_part *)a)->route, *y = &((const cnk_share_part *)b)->route;
    return cnk_kafka_share_order(&x->topic_id, x->partition, &y->topic_id, y->partition);
}

static void join(cnk_share_part *to, const cnk_share_part *from) {
    const bool twice = to->ack_count > 0;
    to->fetch |= from->fetch;
    to->fresh |= from->fresh;
    if (from->ack_count == 0) return;
    to->acks = twice ? &malformed : from->acks;
    to->ack_count = twice ? 1 : from->ack_count;
}

/* Gives the parts their acknowledgements, sorts them, and leaves one for each partition. */
static void arrange(cnk_kafka_share *s) {
    cnk_share_part *parts = s->op.parts;
    size_t kept = 0;
    for (size_t i = 0, at = 0; i < s->op.part_count; at += parts[i++].ack_count)
        if (parts[i].ack_count > 0) parts[i].acks = &s->acks[at];
    if (s->op.part_count > 1) qsort(parts, s->op.part_count, sizeof *parts, by_partition);
    for (size_t i = 0; i < s->op.part_count; i++) {
        if (kept > 0 && by_partition(&parts[kept - 1], &parts[i]) == 0)
            join(&parts[kept - 1], &parts[i]);
        else
            parts[kept++] = parts[i];
    }
    s->op.part_count = kept;
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

/* The client acts on a change of the leader, so that error never waits. */
static void recall_error(cnk_kafka_share *s, cnk_share_part *part) {
    const cnk_kafka_share_entry *e =
        cnk_kafka_share_session_entry(s->session, &part->route.topic_id, part->route.partition);
    if (e == NULL || e->error == 0 || cnk_kafka_error(e->error) == CNK_KAFKA_NOT_LEADER_OR_FOLLOWER) return;
    part->known_error = e->error;
    s->op.max_wait_ms = error_wait_ms(s);
}

/* Notes the answer in the session. Returns whether the client is told of the part. */
static bool note(const cnk_kafka_share *s, const cnk_share_part *part) {
    cnk_kafka_share_entry *e = cnk_kafka_share_session_entry(s->session, &part->route.topic_id, part->route.partition);
    if (!part->fetch || e == NULL) return true;
    const bool is_news = !e->told || part->error != 0 || part->ack_count > 0 || part->acquired_count > 0;
    e->told = part->error == 0;
    e->error = part->error;
    e->verified = !part->fresh;
    return is_news;
}

static int answer(cnk_kafka_share *s) {
    cnk_kafka_request *r = s->request;
    bool *shown = cnk_kafka_request_alloc(r, s->op.part_count + 1, sizeof *shown);
    if (shown == NULL) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < s->op.part_count; i++) {
        cnk_share_part *part = &s->op.parts[i];
        if (loses_locks(s) && part->ack_count > 0 && part->ack_error == 0) part->ack_error = CHRONIK_ERECORDSTATE;
        shown[i] = note(s, part);
    }
    s->session->turn = s->op.next;
    if (s->epoch == CNK_KAFKA_SHARE_EPOCH_FINAL) cnk_kafka_share_session_end(r->conn, s->session, CNK_SHARE_CLOSED);
    return cnk_kafka_share_encode(r, CNK_KAFKA_NONE, &s->op, shown);
}

static void done(cnk_share_op *op) {
    cnk_kafka_share *s = CNK_CONTAINER(op, cnk_kafka_share, op);
    cnk_kafka_request_finish(s->request, answer(s));
}

int cnk_kafka_share_start(cnk_kafka_share *s) {
    cnk_share_op *op = &s->op;
    if (s->error != 0) return s->error;
    arrange(s);
    for (size_t i = 0; i < op->part_count; i++)
        if (op->parts[i].fetch) recall_error(s, &op->parts[i]);
    op->context = &s->request->context;
    op->first = s->session->turn;
    op->remote = op->connected = true;
    op->done = done;
    int code = cnk_broker_share(cnk_kafka_request_shard(s->request), op);
    if (code == CNK_PENDING) return code;
    for (size_t i = 0; code < 0 && i < op->part_count; i++) {
        op->parts[i].error = code;
        op->parts[i].ack_error = op->parts[i].ack_count > 0 ? code : 0;
    }
    code = answer(s);
    return code ? code : CNK_DONE;
}
