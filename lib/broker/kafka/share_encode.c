/* See share_encode.h. All versions are flexible. */
#include "broker/kafka/share_encode.h"

static const char *message_of(int16_t error) {
    switch (error) {
    case CNK_KAFKA_INVALID_RECORD_STATE:
        return "This connection does not hold the record's lock, or may not renew it. The lock may have expired "
               "(share.record.lock.duration.ms).";
    case CNK_KAFKA_SHARE_SESSION_LIMIT_REACHED:
        return "The node or this user has too many share sessions. Close consumers, or raise "
               "group.share.max.share.sessions.";
    case CNK_KAFKA_REQUEST_TIMED_OUT:
        return "The acknowledgement is not committed yet, and may still take effect. Check the nodes and their disks.";
    default: return NULL;
    }
}

static void write_error(cnk_writer *w, int16_t error) {
    cnk_write_be16(w, (uint16_t)error);
    cnk_kafka_write_string(w, cnk_kafka_string_of(message_of(error)), true);
}

static void write_count(cnk_writer *w, size_t count) { cnk_write_uvarint(w, count + 1); }
static void write_no_tags(cnk_writer *w) { cnk_write_uvarint(w, 0); }

/* The Java client throws on a fetch error that it does not expect, such as a timeout. */
static int16_t fetch_error(const cnk_share_part *p) {
    if (!p->fetch) return CNK_KAFKA_NONE;
    const int16_t error = cnk_kafka_error(p->error);
    return error == CNK_KAFKA_REQUEST_TIMED_OUT ? CNK_KAFKA_KAFKA_STORAGE_ERROR : error;
}

/* Kafka writes zeros unless the error sends the client to another leader. */
static cnk_leader leader_of(const cnk_kafka_request *r, const cnk_share_part *p) {
    cnk_kafka_broker broker;
    if (p->error == 0 && p->ack_error == 0) return (cnk_leader){0, 0};
    if (cnk_kafka_error(p->error) != CNK_KAFKA_NOT_LEADER_OR_FOLLOWER && p->ack_error != CHRONIK_ENOTLEADER)
        return (cnk_leader){0, 0};
    return p->route.leader.id >= 0 && cnk_kafka_broker_find(r, p->route.leader.id, &broker) ? p->route.leader
                                                                                            : (cnk_leader){-1, -1};
}

static void write_records(cnk_kafka_request *r, const cnk_share_part *p) {
    cnk_writer *w = &r->out;
    write_count(w, p->bytes);
    if (p->bytes > 0) (void)cnk_kafka_answer_slices(r, p->slices, p->slice_count, p->bytes); /* the error sticks */
    write_count(w, p->acquired_count);
    for (size_t i = 0; i < p->acquired_count; i++) {
        cnk_write_be64(w, (uint64_t)p->acquired[i].first);
        cnk_write_be64(w, (uint64_t)p->acquired[i].last);
        cnk_write_be16(w, (uint16_t)p->acquired[i].deliveries);
        write_no_tags(w);
    }
}

static void write_partition(cnk_kafka_request *r, const cnk_share_part *p) {
    const bool is_fetch = r->api->key == CNK_KAFKA_API_SHARE_FETCH;
    const cnk_leader leader = leader_of(r, p);
    cnk_writer *w = &r->out;
    cnk_write_be32(w, (uint32_t)p->route.partition);
    if (is_fetch) write_error(w, fetch_error(p));
    write_error(w, cnk_kafka_error(is_fetch || p->ack_count > 0 ? p->ack_error : p->error));
    cnk_write_be32(w, (uint32_t)leader.id);
    cnk_write_be32(w, (uint32_t)leader.epoch);
    write_no_tags(w);
    if (is_fetch) write_records(r, p);
    write_no_tags(w);
}

/* Moves *at past the parts of one topic, and returns how many of them are shown. */
static size_t pass_topic(const cnk_share_op *op, const bool *shown, size_t *at) {
    const cnk_uuid *id = &op->parts[*at].route.topic_id;
    size_t count = 0;
    while (*at < op->part_count && memcmp(id, &op->parts[*at].route.topic_id, sizeof *id) == 0) count += shown[(*at)++];
    return count;
}

static void write_topics(cnk_kafka_request *r, const cnk_share_op *op, const bool *shown) {
    size_t topics = 0;
    for (size_t at = 0; at < op->part_count;) topics += pass_topic(op, shown, &at) > 0;
    write_count(&r->out, topics);
    for (size_t at = 0; at < op->part_count;) {
        const size_t first = at, count = pass_topic(op, shown, &at);
        if (count == 0) continue;
        cnk_write_uuid(&r->out, &op->parts[first].route.topic_id);
        write_count(&r->out, count);
        for (size_t i = first; i < at; i++)
            if (shown[i]) write_partition(r, &op->parts[i]);
        write_no_tags(&r->out);
    }
}

static void write_endpoints(cnk_kafka_request *r, const cnk_share_op *op) {
    cnk_kafka_broker brokers[CNK_META_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < op->part_count && count < CNK_META_NODES_MAX; i++) {
        const int32_t id = op->parts[i].route.leader.id;
        size_t n = 0;
        if (op->parts[i].error != CHRONIK_ENOTLEADER || id < 0) continue;
        while (n < count && brokers[n].id != id) n++;
        if (n == count) count += cnk_kafka_broker_find(r, id, &brokers[count]);
    }
    write_count(&r->out, count);
    for (size_t n = 0; n < count; n++) {
        cnk_write_be32(&r->out, (uint32_t)brokers[n].id);
        cnk_kafka_write_string(&r->out, brokers[n].host, true);
        cnk_write_be32(&r->out, (uint32_t)brokers[n].port);
        cnk_kafka_write_string(&r->out, brokers[n].rack, true);
        write_no_tags(&r->out);
    }
}

int cnk_kafka_share_encode(cnk_kafka_request *r, int16_t error, const cnk_share_op *op, const bool *shown) {
    const int code = cnk_kafka_answer_begin(r, op->part_count);
    if (code) return code;
    cnk_write_be32(&r->out, 0); /* ThrottleTimeMs */
    write_error(&r->out, error);
    if (r->api->key == CNK_KAFKA_API_SHARE_FETCH || r->version >= 2) cnk_write_be32(&r->out, (uint32_t)op->lock_ms);
    write_topics(r, op, shown);
    write_endpoints(r, op);
    write_no_tags(&r->out);
    return cnk_kafka_answer_end(r);
}
