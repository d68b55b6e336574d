/* See peer_pairs.h. A pair is dialled only while its node is up, and where shard 0 has found that node. The cluster asks again
 * after a failure, so nothing here needs a timer. */
#include "node/transport/peer_pairs.h"

#include "node/runtime/state.h"
#include "platform/base/mem.h"

typedef struct route {
    cnk_list link;
    int32_t node;
    cnk_peer_link_class class_;
    address at;
    chronik_address via;
} route;

typedef struct pair_dial {
    chronik_job job;
    cnk_list link;
    transport_peers *peers;
    cnk_pair_target target;
    route to;
    int code, fd;
} pair_dial;

static route *route_find(transport_peers *first, int32_t node, cnk_peer_link_class class_) {
    CNK_LIST_EACH (l, &first->routes) {
        route *r = CNK_CONTAINER(l, route, link);
        if (r->node == node && r->class_ == class_) return r;
    }
    return NULL;
}

void cnk_transport_pairs_route(transport_peers *first, int32_t node, cnk_peer_link_class class_, const address *at,
                               const chronik_address *via) {
    cnk_runtime *rt = first->transport->rt;
    pthread_mutex_lock(&rt->mutex);
    route *r = route_find(first, node, class_);
    if (r == NULL && (r = cnk_calloc(1, sizeof *r)) != NULL) cnk_list_push_back(&first->routes, &r->link);
    if (r) *r = (route){r->link, node, class_, *at, *via};
    pthread_mutex_unlock(&rt->mutex);
    if (r == NULL)
        cnk_runtime_log(rt, CHRONIK_LOG_ERROR, "out of memory for the address of node %d; restart this node",
                        (int)node);
}

static bool route_get(cnk_transport *transport, cnk_pair_target target, route *ret) {
    pthread_mutex_lock(&transport->rt->mutex);
    const route *r = route_find(transport->links, target.node,
                                target.class_ == CNK_PEER_LINK_CALLS ? CNK_PEER_LINK_BULK : target.class_);
    if (r) *ret = *r;
    pthread_mutex_unlock(&transport->rt->mutex);
    return r != NULL;
}

static bool is_quiet(const transport_peers *p, cnk_peer_link_class class_) {
    const transport_peers *first = p->transport->links;
    return first == NULL || (class_ == CNK_PEER_LINK_CALLS ? first->calls_quiet : first->quiet);
}

static int64_t dial_step(chronik_job *job) {
    pair_dial *d = CNK_CONTAINER(job, pair_dial, job);
    const chronik_io *io = d->peers->transport->rt->io;
    const char *host = d->to.via.host[0] ? d->to.via.host : d->to.at.host;
    d->code = io->net_ops->connect(io->net, host, d->to.at.port, PEER_CONNECT_MS, NULL, &d->fd);
    return CHRONIK_JOB_DONE;
}

static void dial_done(chronik_job *job) {
    pair_dial *d = CNK_CONTAINER(job, pair_dial, job);
    transport_peers *p = d->peers;
    const chronik_io *io = p->transport->rt->io;
    if (d->code == 0 && is_quiet(p, d->target.class_))
        io->net_ops->close(io->net, d->fd);
    else if (d->code == 0)
        cnk_transport_peer_connected(p, d->target, &d->to.at, d->fd);
    cnk_list_remove(&d->link);
    cnk_free(d);
    p->busy--;
    cnk_transport_peer_hold(p);
}

static void on_wanted(void *arg, cnk_pair_target target) {
    transport_peers *p = arg;
    const chronik_io *io = p->transport->rt->io;
    route to;
    CNK_LIST_EACH (l, &p->pair_dials) {
        const cnk_pair_target *t = &CNK_CONTAINER(l, pair_dial, link)->target;
        if (t->node == target.node && t->shard == target.shard && t->class_ == target.class_) return;
    }
    if (is_quiet(p, target.class_) || !route_get(p->transport, target, &to)) return;
    pair_dial *d = cnk_malloc(sizeof *d);
    if (d == NULL) return;
    *d = (pair_dial){
        .job = {.loop = p->loop, .step = dial_step, .done = dial_done}, .peers = p, .target = target, .to = to};
    cnk_list_push_back(&p->pair_dials, &d->link);
    p->busy++;
    cnk_transport_peer_hold(p);
    io->jobs_ops->submit(io->jobs, CHRONIK_LANE_REMOTE, &d->job);
}

void cnk_transport_pairs_open(transport_peers *p) {
    cnk_list_init(&p->pair_dials);
    cnk_list_init(&p->routes);
    cnk_pair_dialler_set(p->cluster, on_wanted, p);
}

void cnk_transport_pairs_free(transport_peers *p) {
    cnk_pair_dialler_set(p->cluster, NULL, NULL);
    for (cnk_list *l; (l = cnk_list_pop_front(&p->routes));) cnk_free(CNK_CONTAINER(l, route, link));
}
