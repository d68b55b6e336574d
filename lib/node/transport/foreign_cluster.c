/* A member that starts empty and without cluster.peers becomes a single node, and clients still have its address. It opens no port for
 * nodes, so a job sends ApiVersions to its Kafka port. That request names the expected cluster and node (KIP-1242), and needs no
 * authentication. Only the error for a wrong name counts: an open port may belong to a proxy, or to the member behind a firewall. */
#include "node/transport/foreign_cluster.h"

#include <stdio.h>

#include "broker/core/first_shard.h"
#include "broker/protocol/errors.h"
#include "node/transport/bootstrap_rpc.h"
#include "platform/base/mem.h"
#include "platform/problem/list.h"

enum { PROBES_MAX = 4, CONNECT_MS = 300, POLL_NS = 50000000, POLLS_MAX = 60 };
enum { API_VERSIONS = 18, VERSION = 5, CORRELATION_ID = 1242, RESPONSE_HEAD_BYTES = 10 };

typedef struct probe {
    chronik_job job;
    cnk_transport *transport;
    cnk_conf_peer to;
    bool uses_tls, is_foreign;
    transport_rpc *rpc;
    unsigned polls;
} probe;

/* ---- in the job ------------------------------------------------------------------------------------------------- */

/* Without TLS between the nodes there may be no truststore. The request holds no secret, so any certificate will do then. */
static cnk_net_tls *take_tls(const cnk_transport *transport) {
    if (cnk_net_tls_has(transport->certificates, CNK_NET_TLS_DIALS))
        return cnk_net_tls_take(transport->certificates, CNK_NET_TLS_DIALS);

    const chronik_io *io = transport->rt->io;
    const cnk_tls_options options = {.dials = true,
                                     .foreign = true,
                                     .any_certificate = true,
                                     .entropy = io->entropy,
                                     .entropy_self = io->entropy_self};
    cnk_net_tls *tls = NULL;

    (void)cnk_net_tls_open(&cnk_tls_mbedtls, &options, NULL, &tls);
    return tls;
}

static void write_compact(cnk_writer *w, const char *text) {
    cnk_write_u8(w, (uint8_t)(strlen(text) + 1));
    cnk_write_bytes(w, text, strlen(text));
}

static bool send_request(const probe *p) {
    char cluster[CNK_UUID_TEXT_SIZE];
    uint8_t frame[128];
    cnk_writer w;

    cnk_writer_fixed(&w, frame, sizeof frame);
    cnk_write_be32(&w, 0); /* the length */
    cnk_write_be16(&w, API_VERSIONS);
    cnk_write_be16(&w, VERSION);
    cnk_write_be32(&w, CORRELATION_ID);
    cnk_write_be16(&w, 0); /* no client id */
    cnk_write_u8(&w, 0);   /* no tags */

    cnk_uuid_format(&p->transport->rt->identity.cluster_id, cluster);
    write_compact(&w, "chronik-probe"); /* the software, and its version */
    write_compact(&w, "1");
    write_compact(&w, cluster);
    cnk_write_be32(&w, (uint32_t)p->to.id);
    cnk_write_u8(&w, 0);

    cnk_store_be32(frame, (uint32_t)w.len - 4);
    return cnk_transport_rpc_send(p->transport, p->rpc, frame, w.len);
}

static bool dial(probe *p) {
    const chronik_io *io = p->transport->rt->io;
    cnk_net_tls *tls = p->uses_tls ? take_tls(p->transport) : NULL;
    int fd;
    if (p->uses_tls && tls == NULL) return false;

    if (io->net_ops->connect(io->net, p->to.host, p->to.kafka, CONNECT_MS, NULL, &fd) != 0) {
        cnk_net_tls_drop(tls);
        return false;
    }

    p->rpc = cnk_transport_rpc_open(p->transport, fd, p->to.host, tls);
    return p->rpc && send_request(p);
}

static int64_t step(chronik_job *job) {
    probe *p = CNK_CONTAINER(job, probe, job);
    if (atomic_load(&p->transport->rt->state) > CNK_RUNTIME_READY || p->polls++ == POLLS_MAX) return CHRONIK_JOB_DONE;
    if (p->rpc == NULL) return dial(p) ? POLL_NS : CHRONIK_JOB_DONE;

    const ssize_t got = cnk_transport_rpc_receive(p->transport, p->rpc, NULL);
    if (p->rpc->len < RESPONSE_HEAD_BYTES) return got > 0 || got == CHRONIK_EAGAIN ? POLL_NS : CHRONIK_JOB_DONE;

    p->is_foreign = cnk_load_be32(p->rpc->bytes + 4) == CORRELATION_ID &&
                    cnk_load_be16(p->rpc->bytes + 8) == CNK_KAFKA_REBOOTSTRAP_REQUIRED;
    return CHRONIK_JOB_DONE;
}

/* ---- on shard 0 ------------------------------------------------------------------------------------------------- */

static void done(chronik_job *job) {
    probe *p = CNK_CONTAINER(job, probe, job);
    const cnk_runtime *rt = p->transport->rt;
    char subject[16];

    snprintf(subject, sizeof subject, "%d", (int)p->to.id);
    if (p->is_foreign && !cnk_broker_node_up(rt->broker, p->to.id))
        cnk_problem_raise(rt->problems, CNK_PROBLEM_FOREIGN_CLUSTER, subject,
                          "another cluster serves clients at %s:%u, the address of node %s, and their records do not "
                          "reach this one. That happens if the node is started empty, without cluster.peers",
                          p->to.host, p->to.kafka, subject);

    p->transport->probes--;
    cnk_transport_rpc_free(p->transport, p->rpc);
    cnk_free(p);
    cnk_broker_first_release(rt->shards[0].broker);
}

/* An entry of cluster.peers may have a default port that its node does not use. NULL then. */
static const cnk_meta_listener *listener_at(const cnk_meta_node *node, uint16_t port) {
    for (size_t i = 0; node && i < node->listener_count; i++)
        if (node->listeners[i].port == port) return &node->listeners[i];
    return NULL;
}

/* Another member would deny being the node, too. */
static bool is_taken_over(const cnk_meta_nodes *all, const cnk_conf_peer *peer) {
    for (const cnk_meta_node *node = all->at; node < all->at + all->count; node++)
        if (node->who.node != peer->id && strcmp(node->own.host, peer->host) == 0 && listener_at(node, peer->kafka))
            return true;
    return false;
}

void cnk_transport_foreign_cluster_probe(cnk_transport *transport) {
    const cnk_runtime *rt = transport->rt;
    const cnk_meta_image *image = cnk_shard_image(rt->shards[0].broker);

    for (size_t i = 0; i < rt->peer_count && transport->probes < PROBES_MAX; i++) {
        const cnk_conf_peer *peer = &transport->peers[i];
        const cnk_meta_listener *listener = listener_at(cnk_meta_node_find(image, peer->id), peer->kafka);
        if (!listener || cnk_broker_node_up(rt->broker, peer->id) || is_taken_over(image->nodes, peer)) continue;

        probe *p = cnk_malloc(sizeof *p);
        if (p == NULL || !cnk_broker_first_hold(rt->shards[0].broker)) {
            cnk_free(p);
            return;
        }

        *p = (probe){.job = {.loop = rt->shards[0].loop, .step = step, .done = done},
                     .transport = transport,
                     .to = *peer,
                     .uses_tls = listener->protocol & CNK_CONF_SSL};
        transport->probes++;
        rt->io->jobs_ops->submit(rt->io->jobs, CHRONIK_LANE_REMOTE, &p->job);
    }
}
