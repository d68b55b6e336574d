/* Clients that have had more than their quota (KIP-219): they are answered at once, and told for how long; until then no other request of theirs
 * begins. A client that keeps quiet meanwhile, as it is told to, notices nothing.
 *
 * Without quotas a request costs a look at a null pointer. */
#include "broker/kafka/internal.h"

#define REQUEST_NS_MAX UINT64_C(1000000000)    /* that a request's own time makes anybody wait for, as with Kafka */
#define SHARE_PAUSE_NS_MAX UINT64_C(500000000) /* that a member of a share group is told to wait at a time */

/* A member must acknowledge its records while their locks last. So it waits only briefly, and pays the rest of its debt
 * with fetches that lock nothing. These are free. */
static uint64_t share_fetch_pause_ns(const cnk_kafka_request *r, cnk_text user, cnk_text client) {
    cnk_kafka_conn *c = r->conn;
    const uint64_t now = c->kafka->loop->ops->now_ns(c->kafka->loop->self);
    if (cnk_kafka_throttle_may_acquire(r))
        c->acquires_at_ns =
            now + cnk_shard_throttle_ns(c->kafka->shard, CNK_QUOTA_FETCH, user, client, r->answer_bytes);
    const uint64_t left_ns = c->acquires_at_ns > now ? c->acquires_at_ns - now : 0;
    return left_ns < SHARE_PAUSE_NS_MAX ? left_ns : SHARE_PAUSE_NS_MAX;
}

int32_t cnk_kafka_throttle(cnk_kafka_request *r) {
    const cnk_kafka_conn *c = r->conn;
    cnk_shard *shard = c->kafka->shard;
    if (r->throttled || c->locked) return r->throttle_ms; /* strangers do not use up the quota of ANONYMOUS */
    const cnk_text user = cnk_user_of(cnk_kafka_conn_principal(c));
    const cnk_text client = r->context.client_id.p ? r->context.client_id : (cnk_text){"", 0};
    uint64_t ns = r->throttle_ns; /* of its mutations */
    r->throttled = true;
    if (r->api->key == CNK_KAFKA_API_PRODUCE)
        ns = cnk_shard_throttle_ns(shard, CNK_QUOTA_PRODUCE, user, client, r->frame_len);
    if (r->api->key == CNK_KAFKA_API_SHARE_FETCH)
        ns = share_fetch_pause_ns(r, user, client);
    else if (cnk_kafka_is_fetch(r->api->key))
        ns = cnk_shard_throttle_ns(shard, CNK_QUOTA_FETCH, user, client, r->answer_bytes);
    uint64_t time_ns = cnk_shard_throttle_ns(shard, CNK_QUOTA_TIME, user, client, r->thread_ns);
    if (time_ns > REQUEST_NS_MAX) time_ns = REQUEST_NS_MAX;
    if (time_ns > ns) ns = time_ns;
    r->throttle_ns = ns;
    const uint64_t ms = (ns + 999999) / 1000000;
    return r->throttle_ms = ms > INT32_MAX ? INT32_MAX : (int32_t)ms;
}

/* The time is the first field of nearly every answer. Produce has it at the end, and asks before it is encoded. */
void cnk_kafka_throttle_answer(cnk_kafka_request *r) {
    const cnk_kafka_struct *root = r->api->response->root;
    const cnk_kafka_field *f = root->field_count > 0 ? &root->fields[0] : NULL;
    const size_t at = r->api->key != CNK_KAFKA_API_API_VERSIONS && r->version >= r->api->response->flexible_min ? 9 : 8;
    const int32_t ms = cnk_kafka_throttle(r);
    if (ms == 0 || r->answer_bytes == 0 || !f || strcmp(f->name, "ThrottleTimeMs") != 0) return;
    if (r->version >= f->version_min && r->version <= f->version_max && r->out.len >= at + 4)
        cnk_store_be32(r->out.data + at, (uint32_t)ms);
}
