/* This node's calls to one other node; see calls.h.
 *
 *     waits in the window ─► queued on the wire ─► sent ─► answered
 *
 * A request that is cancelled after it was sent stays until its answer comes. So the limits bound the other node's
 * memory, however fast calls are cancelled here. */
#include "replication/cluster/calls_caller.h"

#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

typedef struct cnk_calls_request {
    cnk_list node;
    cnk_calls_caller *caller; /* NULL: its link has ended, and `done` is due */
    cnk_calls_call *call;     /* NULL: cancelled */
    uint64_t id;
    cnk_calls_frame *frame; /* NULL: sent or withdrawn */
    cnk_calls_ticket ticket;
} request;

void cnk_calls_caller_init(cnk_calls_caller *k) {
    *k = (cnk_calls_caller){0};
    cnk_calls_wire_init(&k->wire);
    cnk_calls_window_init(&k->window);
    cnk_list_init(&k->requests);
}

static void queue_admitted(cnk_calls_caller *k) {
    for (cnk_list *node; (node = cnk_list_pop_front(&k->window.admitted)) != NULL;)
        cnk_calls_wire_queue(&k->wire, CNK_CONTAINER(node, request, ticket.node)->frame);
}

static void request_free(cnk_calls_caller *k, request *r) {
    cnk_list_remove(&r->node);
    cnk_map_remove(&k->by_id, r->id);
    cnk_calls_window_leave(&k->window, &r->ticket);
    cnk_free(r->frame);
    cnk_free(r);
    queue_admitted(k);
}

static void on_sent(void *arg) {
    request *r = arg;
    r->frame = NULL;
    r->call->sent = true;
}

static int request_new(cnk_calls_caller *k, const cnk_writer *head, cnk_calls_call *call) {
    request *r = cnk_malloc(sizeof *r);
    if (r == NULL) return CHRONIK_ENOMEM;
    *r = (request){.caller = k, .call = call, .id = ++k->last_id};
    const cnk_calls_content content = {CNK_FRAME_REQUEST, r->id, call->kind, head, call->payload, call->payload_count};
    int rc = cnk_calls_frame_new(&content, &r->frame);
    if (rc == 0) rc = cnk_map_put(&k->by_id, r->id, r);
    if (rc == 0 && r->frame->payload_bytes > 0)
        rc = cnk_calls_window_enter(&k->window, &r->ticket, call->stream, call->tenant, r->frame->payload_bytes);
    if (rc != 0) {
        request_free(k, r);
        return rc;
    }
    r->frame->gone = on_sent;
    r->frame->arg = r;
    call->request = r;
    cnk_list_push_back(&k->requests, &r->node);
    if (r->frame->payload_bytes == 0) cnk_calls_wire_queue(&k->wire, r->frame);
    queue_admitted(k);
    return 0;
}

int cnk_calls_send(cnk_cluster *c, int32_t node, const cnk_writer *head, cnk_calls_call *call) {
    cnk_peer *p = cnk_peer_for(cnk_cluster_peer(c, node), call->stream);
    if (p == NULL) p = cnk_peer_any(cnk_cluster_peer(c, node));
    call->sent = false;
    call->request = NULL;
    if (p == NULL || c->stopping || (!p->up && p->caller.wire.link == NULL)) return CHRONIK_ECLOSED;
    cnk_calls_caller *k = &p->caller;
    const size_t open = k->by_id.count;
    if (open >= (call->coordinator ? CNK_CALLS_OPEN_MAX : CNK_CALLS_OPEN_ORDINARY_MAX)) return CHRONIK_EAGAIN;
    const int rc = request_new(k, head, call);
    if (rc != 0 || open > 0) return rc;
    k->member = p->member;
    k->waited_ms = k->idle_ms = 0;
    if (p->of)
        cnk_pair_dial(p);
    else if (c->dial && p->dialled[CNK_PEER_LINK_CALLS] == NULL)
        c->dial(c->dial_arg, node);
    return 0;
}

/* Afterwards nothing refers to the caller's payload, and `sent` is final. */
static void withdraw(cnk_calls_caller *k, request *r) {
    if (r->frame) r->call->sent = cnk_calls_wire_withdraw(&k->wire, r->frame);
    r->frame = NULL;
}

void cnk_calls_cancel(cnk_calls_call *call) {
    request *r = call->request;
    if (r == NULL) return;
    cnk_calls_caller *k = r->caller;
    if (k) withdraw(k, r);
    call->request = NULL;
    r->call = NULL;
    if (k == NULL) return;
    if (call->sent)
        cnk_calls_wire_signal(&k->wire, CNK_FRAME_CANCEL, r->id);
    else
        request_free(k, r);
}

static void finish(cnk_calls_call *call, int code, cnk_calls_message *answer) {
    if (call == NULL) return;
    call->request = NULL;
    call->done(call, code, answer);
}

int cnk_calls_caller_response(cnk_calls_caller *k, uint64_t id, int code, cnk_calls_message *answer) {
    request *r = cnk_map_get(&k->by_id, id);
    if (r == NULL || r->frame) return CHRONIK_EPROTO;
    cnk_calls_call *call = r->call;
    request_free(k, r);
    finish(call, code, answer);
    return 0;
}

/* ---- the connection --------------------------------------------------------------------------------------------- */

/* The state is fresh before the first callback, which may send or cancel calls. */
void cnk_calls_caller_end(cnk_calls_caller *k) {
    cnk_list due;
    cnk_list_move(&k->requests, &due);
    if (k->wire.link) k->wire.link->over = true; /* so that no payload is copied */
    CNK_LIST_EACH (node, &due) {
        request *r = CNK_CONTAINER(node, request, node);
        withdraw(k, r);
        cnk_calls_window_leave(&k->window, &r->ticket);
        r->caller = NULL;
    }
    cnk_calls_wire_reset(&k->wire);
    cnk_calls_window_free(&k->window);
    cnk_map_free(&k->by_id);
    CNK_LIST_EACH (node, &due) {
        request *r = CNK_CONTAINER(node, request, node);
        finish(r->call, CHRONIK_ECLOSED, NULL);
        cnk_free(r);
    }
}

void cnk_calls_caller_open(cnk_peer *p, cnk_peer_link *link) {
    cnk_calls_caller *k = &p->caller;
    if (k->wire.link || k->member != p->member) cnk_calls_caller_end(k);
    k->idle_ms = 0;
    cnk_calls_wire_attach(&k->wire, link);
}

void cnk_calls_caller_tick(cnk_peer *p) {
    cnk_calls_caller *k = &p->caller;
    const bool idle = cnk_list_empty(&k->requests);
    cnk_calls_wire_tick(&k->wire);
    if (k->wire.link && idle) {
        k->idle_ms += CNK_CLUSTER_BEAT_MS;
        if (k->idle_ms >= CNK_CALLS_IDLE_MS) cnk_peer_link_end(k->wire.link);
    } else if (k->wire.link == NULL && !idle) {
        k->waited_ms += CNK_CLUSTER_BEAT_MS;
        if (k->waited_ms >= CNK_CALLS_DIAL_MS || !p->up) cnk_calls_caller_end(k);
    }
}

void cnk_calls_dialler_set(cnk_cluster *c, void (*dial)(void *arg, int32_t node), void *arg) {
    c->dial = dial;
    c->dial_arg = arg;
}

bool cnk_calls_wanted(cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer(c, node);
    return p && p->dialled[CNK_PEER_LINK_CALLS] == NULL && !cnk_list_empty(&p->caller.requests);
}

void cnk_calls_dial_failed(cnk_cluster *c, int32_t node) {
    cnk_peer *p = cnk_cluster_peer(c, node);
    if (p && p->dialled[CNK_PEER_LINK_CALLS] == NULL) cnk_calls_caller_end(&p->caller);
}
