/* The calls of one other node that this node serves; see calls.h. */
#include "replication/cluster/calls_server.h"

#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

typedef struct served {
    cnk_calls_served call;
    cnk_list node;
    cnk_calls_server *server; /* NULL: its link has ended, so its answer is dropped */
    uint64_t id;
    bool cancelled, answered;
} served;

void cnk_calls_offer(cnk_cluster *c, const cnk_calls_hooks *hooks) { c->calls_hooks = *hooks; }

void cnk_calls_server_init(cnk_calls_server *s, const cnk_calls_hooks *hooks) {
    *s = (cnk_calls_server){.hooks = hooks};
    cnk_calls_wire_init(&s->wire);
    cnk_list_init(&s->calls);
}

int cnk_calls_server_request(cnk_calls_server *s, uint64_t id, uint16_t kind, cnk_calls_message *question) {
    if (s->unanswered.count >= CNK_CALLS_OPEN_MAX || cnk_map_get(&s->unanswered, id)) return CHRONIK_EPROTO;
    served *v = cnk_malloc(sizeof *v);
    if (v == NULL || cnk_map_put(&s->unanswered, id, v) != 0) {
        cnk_free(v);
        return CHRONIK_ENOMEM;
    }
    *v = (served){.call = {.from = s->wire.link->peer->who.node, .kind = kind}, .server = s, .id = id};
    cnk_list_push_back(&s->calls, &v->node);
    s->hooks->serve(s->hooks->arg, &v->call, question);
    return 0;
}

static void cancel(const cnk_calls_hooks *h, served *v) {
    if (v->cancelled) return;
    v->cancelled = true;
    h->cancelled(h->arg, &v->call);
}

void cnk_calls_server_cancel(cnk_calls_server *s, uint64_t id) {
    served *v = cnk_map_get(&s->unanswered, id);
    if (v) cancel(s->hooks, v);
}

static void release(const cnk_calls_hooks *h, served *v) {
    cnk_list_remove(&v->node);
    h->released(h->arg, &v->call);
    cnk_free(v);
}

static void on_sent(void *arg) {
    served *v = arg;
    release(v->server->hooks, v);
}

/* Returns true if the frame borrows the payload. */
static bool respond(cnk_calls_server *s, served *v, const cnk_calls_content *content) {
    cnk_calls_frame *f = NULL;
    cnk_map_remove(&s->unanswered, v->id);
    if (cnk_calls_frame_new(content, &f) != 0) {
        cnk_peer_link_end(s->wire.link);
        return false;
    }
    f->gone = f->borrowed ? on_sent : NULL;
    f->arg = v;
    cnk_calls_wire_queue(&s->wire, f);
    return f->borrowed != NULL;
}

bool cnk_calls_answer(cnk_calls_served *call, int code, const cnk_writer *head, const struct iovec *payload,
                      size_t payload_count) {
    served *v = CNK_CONTAINER(call, served, call);
    const cnk_calls_content whole = {CNK_FRAME_RESPONSE, v->id, (uint32_t)code, head, payload, payload_count};
    const cnk_calls_content empty = {.type = CNK_FRAME_RESPONSE, .id = v->id, .number = (uint32_t)CHRONIK_ECANCELED};
    v->answered = true;
    if (v->server && respond(v->server, v, v->cancelled ? &empty : &whole)) return true;
    cnk_list_remove(&v->node);
    cnk_free(v);
    return false;
}

/* A hook may answer any call that is still due, which takes it off the list. */
void cnk_calls_server_end(cnk_calls_server *s) {
    cnk_list due;
    cnk_list_move(&s->calls, &due);
    CNK_LIST_EACH (node, &due) CNK_CONTAINER(node, served, node)->server = NULL;
    cnk_calls_wire_reset(&s->wire);
    cnk_map_free(&s->unanswered);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;) {
        served *v = CNK_CONTAINER(node, served, node);
        if (v->answered)
            release(s->hooks, v);
        else
            cancel(s->hooks, v);
    }
}

void cnk_calls_server_open(cnk_calls_server *s, cnk_peer_link *link) {
    cnk_calls_server_end(s);
    cnk_calls_wire_attach(&s->wire, link);
}
