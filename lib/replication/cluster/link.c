/* One connection to another node, as bytes.
 *
 *   dialled:  HELLO ──► … WELCOME ──► PROOF … PROOF ──► frames of messages and notes, made when the socket can take them (send.c)
 *   accepted: HELLO ──► WELCOME … PROOF ──► PROOF, then frames are taken, one message after the other (receive.c)
 *
 * greet.c has all up to the second PROOF. After it, both ends of the link `calls` send (calls_wire.h) and receive. */
#include "platform/base/mem.h"
#include "replication/cluster/internal.h"

static int link_new(cnk_cluster *c, void (*wake)(void *arg), void *arg, cnk_peer_link **ret) {
    cnk_peer_link *l = cnk_calloc(1, sizeof *l);
    if (l) l->buffer = cnk_malloc(CNK_PEER_LINK_BUFFER_BYTES);
    if (l == NULL || l->buffer == NULL) {
        cnk_free(l);
        return CHRONIK_ENOMEM;
    }
    l->capacity = CNK_PEER_LINK_BUFFER_BYTES;
    l->cluster = c;
    l->wake = wake;
    l->arg = arg;
    cnk_list_init(&l->blocked);
    cnk_writer_growing(&l->head, CNK_CLUSTER_FRAME_BYTES_MAX);
    cnk_writer_growing(&l->said, CNK_PEER_LINK_SAID_BYTES_MAX);
    *ret = l;
    return 0;
}

static int dialled(cnk_peer *p, cnk_peer_link_class class_, void (*wake)(void *arg), void *arg, cnk_peer_link **ret) {
    const int rc = p ? link_new(p->cluster, wake, arg, ret) : CHRONIK_ENOTFOUND;
    if (rc != 0) return rc;
    (*ret)->dialled = true;
    (*ret)->class_ = class_;
    (*ret)->peer = p;
    p->dialled[class_] = *ret;
    return 0;
}

int cnk_peer_link_dialled(cnk_cluster *c, int32_t node, cnk_peer_link_class class_, void (*wake)(void *arg), void *arg,
                          cnk_peer_link **ret) {
    return dialled(cnk_cluster_has(c, node) ? cnk_cluster_peer(c, node) : NULL, class_, wake, arg, ret);
}

int cnk_pair_dialled(cnk_cluster *c, cnk_pair_target to, void (*wake)(void *arg), void *arg, cnk_peer_link **ret) {
    cnk_peer *p = cnk_peer_at(cnk_cluster_peer(c, to.node), to.shard);
    return dialled(p && p->of && cnk_pair_lacks(p, to.class_) ? p : NULL, to.class_, wake, arg, ret);
}

int cnk_peer_link_accepted(cnk_cluster *c, void (*wake)(void *arg), void *arg, cnk_peer_link **ret) {
    return link_new(c, wake, arg, ret);
}

void cnk_peer_link_source_set(cnk_peer_link *l, const char *ip) { l->source = ip; }

/* The other links do not depend on this one, so replicas hear nothing. */
static void calls_close(cnk_peer *p, const cnk_peer_link *l) {
    const bool awaited = p->dialled[CNK_PEER_LINK_CALLS] == l;
    if (awaited) p->dialled[CNK_PEER_LINK_CALLS] = NULL;
    if (p->out[CNK_PEER_LINK_CALLS] == l) p->out[CNK_PEER_LINK_CALLS] = NULL;
    if (p->in[CNK_PEER_LINK_CALLS] == l) p->in[CNK_PEER_LINK_CALLS] = NULL;
    if (awaited || p->caller.wire.link == l) cnk_calls_caller_end(&p->caller);
    if (p->server.wire.link == l) cnk_calls_server_end(&p->server);
}

void cnk_peer_link_close(cnk_peer_link *l) {
    cnk_peer *p = l->peer;
    cnk_peer_link **place = p == NULL ? NULL : l->dialled ? &p->out[l->class_] : &p->in[l->class_];
    cnk_peer_link_send_nothing(l);
    cnk_list_remove(&l->blocked);
    if (p && l->class_ == CNK_PEER_LINK_CALLS) calls_close(p, l);
    if (p && p->dialled[l->class_] == l) p->dialled[l->class_] = NULL;
    if (place && *place == l) {
        *place = NULL;
        if (l->dialled) cnk_peer_drop(p, l->class_);
        if (l->dialled) cnk_peer_lost(p); /* also what the socket had taken */
        cnk_peer_check(p);
    }
    cnk_writer_free(&l->head);
    cnk_writer_free(&l->said);
    cnk_free(l->pieces);
    cnk_free(l->buffer);
    cnk_free(l);
}

int32_t cnk_peer_link_proven_dialler(const cnk_peer_link *l) {
    return !l->dialled && l->class_ == CNK_PEER_LINK_FAST && l->peer && !l->pair.so && l->from.proven ? l->from.who.node
                                                                                                      : -1;
}

bool cnk_peer_link_known(const cnk_peer_link *l) { return l->dialled ? l->welcomed : l->peer != NULL || l->pair.moves; }
int cnk_pair_destination(const cnk_peer_link *l) { return l->pair.moves && !l->over ? l->pair.to.shard : -1; }
bool cnk_peer_link_over(const cnk_peer_link *l) { return l->over; }
