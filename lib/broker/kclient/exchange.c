/* Requests out, responses in. Responses come in the order of the requests, and each is received into memory of its own.
 * Any doubt about the stream ends the connection. The client's thread. */
#include <stdio.h>

#include "broker/kclient/connection.h"
#include "platform/io/unsent.h"

enum {
    SETUP_RESPONSE_BYTES_MAX = 1 << 20,
    RECEIVES_MAX = 64, /* in one turn, so that other connections get theirs */
    THROTTLE_MS_MAX = 300000,
    TLS_ALERT = 0x1503
};

/* Ends the connection, and names the API of its oldest request. */
static void fail(cnk_kclient_conn *c, cnk_kclient_cause cause) {
    const cnk_kclient_request *r = cnk_kclient_first(cnk_list_empty(&c->sent) ? &c->waiting : &c->sent);
    const bool lost = cause == CNK_KCLIENT_LOST;
    cnk_text detail = r && !c->working ? cnk_kclient_request_api(r) : cnk_text_of("the login");
    if (lost && c->context && !c->has_received && r && r->written == 0) {
        cause = CNK_KCLIENT_TLS_FAILED;
        detail = cnk_text_of("the connection was closed");
    } else if (lost && c->number == 0) {
        cause = CNK_KCLIENT_TURNED_AWAY;
    } else if (cause == CNK_KCLIENT_MALFORMED && !c->has_received) {
        cause = cnk_load_be16(c->head) == TLS_ALERT ? CNK_KCLIENT_SPEAKS_TLS : CNK_KCLIENT_NOT_KAFKA;
        detail = cnk_text_of(NULL);
    }
    cnk_kclient_failure failure = cnk_kclient_failure_of(cause, detail);
    if (lost) failure.status = CHRONIK_ECLOSED; /* the network may be at fault */
    cnk_kclient_conn_fail(c, failure);
}

static bool is_written(const cnk_kclient_request *r) { return r->written >= r->frame.len; }

/* ---- receiving ---------------------------------------------------------------------------------------------------- */

static void postpone(cnk_list *requests, uint64_t by_ns) {
    CNK_LIST_EACH (it, requests) {
        cnk_kclient_request *r = CNK_CONTAINER(it, cnk_kclient_request, link);
        if (!r->of_setup) r->deadline_ns += by_ns;
    }
}

/* KIP-219: the broker answers at once, and then reads nothing for this time. */
static void throttle(cnk_kclient_conn *c, int32_t ms) {
    const uint64_t now = cnk_kclient_now(c->client), from = now > c->throttled_ns ? now : c->throttled_ns;
    const uint64_t until = now + (uint64_t)(ms < THROTTLE_MS_MAX ? ms : THROTTLE_MS_MAX) * CNK_KCLIENT_MS;
    if (until <= from) return;
    c->throttled_ns = until;
    postpone(&c->sent, until - from);
    postpone(&c->waiting, until - from);
}

/* Responses of the old cluster that wait for their `done` would be taken for the new one's. */
static void change_cluster(cnk_kclient_conn *c) {
    cnk_kclient *k = c->client;
    const cnk_kclient_failure failure =
        cnk_kclient_failure_other(CHRONIK_ECLOSED, "bootstrap.servers leads to another cluster than before");
    CNK_LIST_EACH (it, &k->finished) {
        cnk_kclient_call *call = CNK_CONTAINER(it, cnk_kclient_call, link);
        if (!call->status) call->status = CHRONIK_ECLOSED;
    }
    CNK_LIST_EACH (it, &k->connections) {
        cnk_kclient_conn *other = CNK_CONTAINER(it, cnk_kclient_conn, link);
        if (other != c && other->state != CNK_KCLIENT_DEAD) cnk_kclient_conn_end(other, failure);
    }
    cnk_kclient_metadata_reset(&k->metadata);
}

/* Only bootstrap.servers say which cluster is meant. A learnt address may have passed to another one. */
static int learn_metadata(cnk_kclient_conn *c, const cnk_kclient_request *r) {
    const cnk_metadata_response *response = r->response->value;
    cnk_kclient_metadata *m = &c->client->metadata;
    const cnk_text id = cnk_kafka_text_of(response->cluster_id);
    const bool differs = m->cluster_id[0] && id.len > 0 && !cnk_text_is(id, m->cluster_id);
    if (response->error_code) {
        cnk_kclient_conn_fail(c,
                              cnk_kclient_failure_other(CHRONIK_ECLOSED, cnk_kafka_error_name(response->error_code)));
        if (c->number) c->client->any_index = 0; /* KIP-1102 */
    } else if (differs && !c->to_bootstrap) {
        cnk_kclient_conn_fail(c, cnk_kclient_failure_of(CNK_KCLIENT_OTHER_CLUSTER, id));
    } else {
        if (differs) change_cluster(c);
        return cnk_kclient_metadata_update(m, response, r->of_all_topics);
    }
    return CHRONIK_ECLOSED;
}

static void end_response(cnk_kclient_conn *c) {
    cnk_kclient_request *r = cnk_kclient_first(&c->sent);
    const int api = r->message->api_key;
    int32_t throttle_ms = 0;
    r->response = c->response;
    c->response = NULL;
    c->has_received |= cnk_load_be32(r->response->bytes) == r->correlation;
    int rc = cnk_kclient_request_decode(r, &throttle_ms);
    if (!rc && api == CNK_KAFKA_API_METADATA) rc = learn_metadata(c, r);
    if (!rc && api == CNK_KAFKA_API_FIND_COORDINATOR)
        rc = cnk_kclient_metadata_coordinators(&c->client->metadata, r->response->value, r->version);
    if (rc == CHRONIK_ENOMEM) cnk_kclient_conn_fail(c, cnk_kclient_failure_other(rc, NULL));
    if (rc && c->state != CNK_KCLIENT_DEAD) fail(c, CNK_KCLIENT_MALFORMED);
    if (rc) return;
    cnk_list_remove(&r->link);
    if (throttle_ms > 0) throttle(c, throttle_ms);
    if (r->of_setup) cnk_kclient_setup_continue(c, r);
    cnk_kclient_conn_finish(c, r, NULL);
}

static void begin_response(cnk_kclient_conn *c) {
    const cnk_kclient_request *r = cnk_kclient_first(&c->sent);
    const size_t len = cnk_load_be32(c->head), most = c->client->options.response_bytes_max;
    if (!r || !is_written(r) || len < 4 || len > (r->of_setup ? SETUP_RESPONSE_BYTES_MAX : INT32_MAX)) {
        fail(c, CNK_KCLIENT_MALFORMED);
    } else if (!r->of_setup && len > most) {
        char text[CNK_KCLIENT_DETAIL_BYTES];
        snprintf(text, sizeof text, "a response has %zu bytes, and the limit is %zu; raise receive.message.max.bytes",
                 len, most);
        cnk_kclient_conn_fail(c, cnk_kclient_failure_other(CHRONIK_ETOOLARGE, text));
    } else if (!(c->response = cnk_kclient_response_new(len))) {
        cnk_kclient_conn_fail(c, cnk_kclient_failure_other(CHRONIK_ENOMEM, NULL));
    }
}

static void receive(cnk_kclient_conn *c) {
    c->readable = false;
    for (int i = 0; i < RECEIVES_MAX && c->has_socket; i++) {
        uint8_t *to = c->response ? c->response->bytes : c->head;
        const size_t len = c->response ? c->response->len : sizeof c->head;
        const ssize_t n = cnk_net_socket_receive(&c->socket, to + c->received, len - c->received);
        if (n < 0) fail(c, CNK_KCLIENT_LOST);
        if (n <= 0) return;
        c->received += (size_t)n;
        if (c->received < len) return;
        c->received = 0;
        if (c->response)
            end_response(c);
        else
            begin_response(c);
        if (cnk_list_empty(&c->sent)) return;
    }
}

/* ---- sending ------------------------------------------------------------------------------------------------------ */

/* Returns the request whose bytes are next, or NULL if none may be sent. */
static cnk_kclient_request *prepare_next(cnk_kclient_conn *c, uint64_t now) {
    cnk_kclient_request *r = cnk_list_empty(&c->sent) ? NULL : CNK_CONTAINER(c->sent.prev, cnk_kclient_request, link);
    if (r && !is_written(r)) return r;
    while ((r = cnk_kclient_first(&c->waiting)) && !r->of_setup) {
        if (c->state != CNK_KCLIENT_OPEN || now < c->throttled_ns) return NULL;
        if (!r->message) {
            cnk_kclient_conn_finish(c, r, NULL);
        } else if (now >= c->renewal_ns && !c->login_unused) {
            if (!cnk_list_empty(&c->sent)) return NULL;
            cnk_kclient_setup_renew(c);
        } else if (!r->value || cnk_kclient_conn_encode(c, r, r->value)) {
            break;
        }
    }
    return r;
}

/* Returns whether the socket is full. A failed send counts as sent, since TLS may have passed some of it on. */
static bool transmit(cnk_kclient_conn *c, uint64_t now) {
    for (cnk_kclient_request *r; (r = prepare_next(c, now));) {
        const struct iovec iov = {r->frame.data + r->written, r->frame.len - r->written};
        const ssize_t n = cnk_net_socket_send(&c->socket, &iov, 1);
        if (n == 0) return true;
        r->sent = true;
        c->login_unused = r->of_setup && c->state == CNK_KCLIENT_RENEWING;
        cnk_list_remove(&r->link);
        cnk_list_push_back(&c->sent, &r->link);
        if (n < 0) {
            fail(c, CNK_KCLIENT_LOST);
            break;
        }
        r->written += (size_t)n;
        if (!is_written(r)) return true;
        if (!r->of_setup) cnk_writer_free(&r->frame);
    }
    return false;
}

/* ---- time --------------------------------------------------------------------------------------------------------- */

static uint64_t earlier(uint64_t a, uint64_t b) { return a < b ? a : b; }

static bool is_idle(const cnk_kclient_conn *c) { return cnk_list_empty(&c->sent) && cnk_list_empty(&c->waiting); }

/* A router that has forgotten one connection has usually forgotten all, and each would cost a timeout of its own. Those
 * to a named broker stay while any request is under way, since its transaction may depend on them. */
static void close_idle(cnk_kclient *k) {
    bool all_idle = true;
    CNK_LIST_EACH (it, &k->connections) all_idle &= is_idle(CNK_CONTAINER(it, cnk_kclient_conn, link));
    CNK_LIST_EACH (it, &k->connections) {
        cnk_kclient_conn *c = CNK_CONTAINER(it, cnk_kclient_conn, link);
        if (c->state == CNK_KCLIENT_OPEN && is_idle(c) && (all_idle || c->node == &k->any))
            cnk_kclient_conn_end(c, cnk_kclient_failure_other(CHRONIK_ECLOSED, NULL));
    }
}

/* A late request that is unsent fails alone. */
static void expire(cnk_kclient_conn *c, uint64_t now) {
    c->expiry_ns = UINT64_MAX;
    CNK_LIST_EACH (it, &c->sent)
        c->expiry_ns = earlier(c->expiry_ns, CNK_CONTAINER(it, cnk_kclient_request, link)->deadline_ns);
    if (now >= earlier(c->expiry_ns, c->setup_deadline_ns)) {
        /* On a slow network, these bytes would delay the next try until it times out too. */
        if (c->has_socket) cnk_socket_discard_unsent(c->client->options.io, c->socket.fd);
        fail(c, CNK_KCLIENT_SILENT);
        if (c->number && !c->client->options.interactive) close_idle(c->client);
        return;
    }
    CNK_LIST_EACH (it, &c->waiting) {
        cnk_kclient_request *r = CNK_CONTAINER(it, cnk_kclient_request, link);
        if (now < r->deadline_ns) {
            c->expiry_ns = earlier(c->expiry_ns, r->deadline_ns);
            continue;
        }
        const cnk_kclient_failure failure = cnk_kclient_failure_of(CNK_KCLIENT_SILENT, cnk_kclient_request_api(r));
        cnk_kclient_conn_finish(c, r, &failure);
    }
}

static void set_timer(cnk_kclient_conn *c, uint64_t now) {
    const chronik_loop *loop = c->client->options.loop;
    const uint64_t paused_ns = c->state == CNK_KCLIENT_PAUSED ? c->node->retry_ns : c->throttled_ns;
    const uint64_t at = earlier(earlier(c->expiry_ns, c->setup_deadline_ns), paused_ns > now ? paused_ns : UINT64_MAX);
    loop->ops->timer_set(loop->self, c->timer, at);
}

void cnk_kclient_exchange(cnk_kclient_conn *c) {
    const uint64_t now = cnk_kclient_now(c->client);
    if (c->broken) cnk_kclient_conn_fail(c, c->failure);
    if (c->readable) receive(c);
    if (c->state != CNK_KCLIENT_DEAD && now >= earlier(c->expiry_ns, c->setup_deadline_ns)) expire(c, now);
    if (c->state == CNK_KCLIENT_PAUSED && !cnk_list_empty(&c->waiting)) cnk_kclient_setup_dial(c);
    const bool full = c->has_socket && transmit(c, now);
    if (c->has_socket) cnk_net_socket_watch(&c->socket, CHRONIK_WATCH_READ | (full ? CHRONIK_WATCH_WRITE : 0u));
    if (c->state != CNK_KCLIENT_DEAD) set_timer(c, now);
}
