/* Founding a cluster (cluster/found.h), before anything else of a node is opened: on shard 0's thread, which has nothing else to do. Each node asks
 * all that cluster.peers names, itself among them, what they have written down, and answers whoever asks. Once the cluster has begun, the links answer
 * (cluster/link.c), for nodes that have not heard of it yet. */
#include "transport/bootstrap.h"

#include <stdio.h>
#include <time.h>

#include "base/error.h"
#include "cluster/frame.h"
#include "datadir/identity.h"
#include "runtime/runtime.h"
#include "runtime/state.h"
#include "transport/announce.h"
#include "transport/bootstrap_rpc.h"
#include "transport/listen.h"
#include "transport/transport.h"

enum {
    TALKS_MAX = 64,
    TALK_MS = 2000,
    PAUSE_MS = 10,
    ASK_MS = 100,
    ANNOUNCE_MS = 1000,
    CONNECT_MS = 300,
    HEARD_MS = 3000, /* an answer counts for so long */
    TELL_MS = 10000  /* between lines of the log about what it waits for */
};

typedef struct talk {    /* a connection for one question and its answer */
    transport_rpc *with; /* NULL: none */
    int place;           /* of the list; -1: the other node asks */
    uint64_t since_ms;
    cnk_uuid nonce; /* of this node's question */
} talk;

typedef struct founder {
    cnk_transport *transport;
    int listener;
    talk talks[TALKS_MAX];
    cnk_found_place places[CNK_CONF_PEERS_MAX];
    uint64_t heard_ms[CNK_CONF_PEERS_MAX], ask_ms, told_ms;
    uint64_t announced_ms[CNK_CONF_PEERS_MAX];
    uint64_t refused_ms[2];    /* told: of one that was asked, of one that came */
    uint32_t own_place;        /* as cnk_found_say has it */
    const cnk_founding *alone; /* NULL: it is fresh, like the others. Else the cluster begins with what this node has */
} founder;

static uint64_t now_ms(const founder *f) {
    const chronik_loop *loop = f->transport->rt->shards[0].loop;
    return loop->ops->now_ns(loop->self) / 1000000;
}

static const chronik_net_ops *net_of(const founder *f) { return f->transport->rt->io->net_ops; }

static void talk_end(const founder *f, talk *t) {
    cnk_transport_rpc_free(f->transport, t->with);
    t->with = NULL;
}

static cnk_uuid any_id(const cnk_transport *transport) {
    const chronik_io *io = transport->rt->io;
    uint8_t entropy[16];
    cnk_uuid id;
    io->entropy(io->entropy_self, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &id);
    return id;
}

static void talk_begin(founder *f, transport_rpc *with, int place, cnk_uuid nonce) {
    int i = 0;
    while (i < TALKS_MAX && f->talks[i].with) i++;
    if (i < TALKS_MAX)
        f->talks[i] = (talk){.with = with, .place = place, .since_ms = now_ms(f), .nonce = nonce};
    else
        cnk_transport_rpc_free(f->transport, with);
}

/* The secret is for a node of this founding, which shows the key of its directory. */
static bool may_know(const cnk_founding *founding, const cnk_found_say *asks) {
    int32_t id;
    const cnk_uuid directory = cnk_directory_of_key(&asks->key);
    return !cnk_uuid_is_zero(&asks->key) && cnk_uuid_equal(&directory, &asks->directory) &&
           cnk_founding_has(founding, &directory, &id);
}

/* `asks`: the question that this answers; NULL: it is one itself. */
static bool say(const founder *f, transport_rpc *with, const cnk_found_say *asks, bool refuses, const cnk_uuid *nonce) {
    const cnk_identity *id = &f->transport->rt->identity;
    cnk_found_say s = {
        .directory = id->directory_id, .founding = f->alone ? *f->alone : id->founding, .place = f->own_place};
    if (!asks || !may_know(&s.founding, asks)) s.founding.secret = (cnk_uuid){{0}};
    if (!asks) s.key = id->key;
    if (!asks) s.nonce = *nonce;
    if (!cnk_uuid_is_zero(&id->key) || f->alone)
        s.bits = (uint8_t)(CNK_FOUND_KNOWS_PROOFS | (refuses ? CNK_FOUND_REFUSES : 0u));
    for (size_t i = 0; i < f->transport->rt->peer_count; i++) {
        const cnk_conf_peer *p = &f->transport->peers[i];
        if ((uint32_t)p->id + 1 != f->own_place) continue;
        memcpy(s.stranger.host, p->host, sizeof s.stranger.host);
        s.stranger.kafka = p->kafka;
        s.stranger.wal = p->wal;
        s.stranger.raft = p->raft;
    }
    if (s.bits && !refuses) cnk_found_prove(&s, &f->transport->secrets, asks == NULL, nonce);
    uint8_t bytes[TALK_BYTES];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_frame_begin(&w);
    cnk_found_write(&s, &w);
    cnk_frame_end(&w, CNK_FRAME_FOUND, 1, 0);
    return w.error == 0 && cnk_transport_rpc_send(f->transport, with, bytes, w.len);
}

/* The port for nodes is closed there, so it may be a single node. */
static void announce(founder *f, size_t place) {
    const cnk_transport *transport = f->transport;
    if (f->announced_ms[place] == 0) f->announced_ms[place] = now_ms(f); /* most are just starting */
    if (now_ms(f) - f->announced_ms[place] < ANNOUNCE_MS) return;
    f->announced_ms[place] = now_ms(f);
    for (size_t i = 0; i < transport->rt->peer_count; i++)
        if ((uint32_t)transport->peers[i].id + 1 == f->own_place)
            cnk_transport_waiting_announce(transport, &transport->peers[i], &transport->peers[place]);
}

static void ask_all(founder *f) {
    cnk_transport *transport = f->transport;
    for (size_t i = 0; i < transport->rt->peer_count; i++) {
        int fd;
        bool asked = false;
        for (int t = 0; t < TALKS_MAX; t++) asked |= f->talks[t].with && f->talks[t].place == (int)i;
        if (asked) continue;
        const int rc = net_of(f)->connect(transport->rt->io->net, transport->peers[i].host, transport->peers[i].raft,
                                          CONNECT_MS, NULL, &fd);
        if (rc == CHRONIK_ECLOSED) announce(f, i);
        if (rc != 0) continue;
        const cnk_uuid nonce = any_id(f->transport);
        transport_rpc *with = cnk_transport_rpc_new(transport, fd, transport->peers[i].host);
        if (with && say(f, with, NULL, false, &nonce))
            talk_begin(f, with, (int)i, nonce);
        else
            cnk_transport_rpc_free(transport, with);
    }
}

/* Whether secrets were given to this node; one that the founding has drawn is told in there, and proves nothing yet. */
static bool has_secret(const cnk_transport *transport) {
    return transport->secrets.count > 0 && cnk_uuid_is_zero(&transport->secrets.drawn);
}

static void tell_refused(founder *f, bool came, const char *text) {
    uint64_t *last = &f->refused_ms[came];
    if (*last != 0 && now_ms(f) - *last < TELL_MS) return;
    *last = now_ms(f);
    cnk_runtime_log(f->transport->rt, CHRONIK_LOG_WARN, "%s", text);
}

/* Is the answer one of a node that knows the same secret as this one, or none where none is known? */
static bool believes(founder *f, const talk *t, const cnk_found_say *s) {
    const cnk_conf_peer *p = &f->transport->peers[t->place];
    const bool open =
        s->founding.stage == CNK_FOUND_BEGUN && !s->founding.proofs; /* the members have none, or not all */
    if (has_secret(f->transport) && !(s->bits & CNK_FOUND_REFUSES) && s->proofs.count > 0 &&
        cnk_found_proves(s, &f->transport->secrets, false, &t->nonce))
        return true;
    if (!(s->bits & CNK_FOUND_REFUSES) && s->proofs.count == 0 && (open || !has_secret(f->transport))) return true;
    char text[400];
    snprintf(text, sizeof text, "%s:%u %s", p->host, (unsigned)p->raft,
             has_secret(f->transport)
                 ? "has another cluster.secret than this node, or none: give the same to all nodes"
                 : "wants a cluster.secret, and this node has none: set the same one as on the other nodes");
    tell_refused(f, false, text);
    return false;
}

static void answer(founder *f, const talk *t, const cnk_found_say *asks) {
    const bool refuses =
        has_secret(f->transport) && !cnk_found_proves(asks, &f->transport->secrets, true, &asks->nonce);
    if (refuses) tell_refused(f, true, "refused a node that has another cluster.secret than this one, or none");
    if (!refuses || asks->bits)
        (void)say(f, t->with, asks, refuses, &asks->nonce); /* earlier releases would believe it */
}

static void heard(founder *f, talk *t) {
    cnk_frame frame;
    cnk_found_say s;
    size_t needed;
    const int rc = cnk_frame_read(t->with->bytes, t->with->len, &frame, &needed);
    if (rc == CHRONIK_EAGAIN && needed <= sizeof t->with->bytes) return;
    if (rc == 0 && frame.type == CNK_FRAME_FOUND && cnk_found_read(&frame.head, &s) == 0) {
        if (t->place >= 0 && believes(f, t, &s)) {
            if (cnk_uuid_equal(&s.directory, &f->transport->rt->identity.directory_id))
                f->own_place = (uint32_t)f->places[t->place].id + 1;
            f->places[t->place].says = s;
            f->heard_ms[t->place] = now_ms(f);
        } else if (t->place < 0) {
            answer(f, t, &s);
        }
    }
    talk_end(f, t);
}

static void tell_handshake(founder *f, const talk *t, const chronik_error *why) {
    char text[sizeof why->text + 400];
    const cnk_conf_peer *p = t->place < 0 ? NULL : &f->transport->peers[t->place];
    snprintf(text, sizeof text, "the TLS handshake with %s has failed: %s", p ? p->host : "another node", why->text);
    tell_refused(f, p == NULL, text);
}

static void talk_all(founder *f) {
    for (int i = 0; i < TALKS_MAX; i++) {
        talk *t = &f->talks[i];
        if (!t->with) continue;
        chronik_error why = CHRONIK_ERROR_INIT;
        const ssize_t n = cnk_transport_rpc_receive(f->transport, t->with, &why);
        if (why.code) tell_handshake(f, t, &why);
        if (n > 0)
            heard(f, t);
        else if (n != CHRONIK_EAGAIN || now_ms(f) - t->since_ms > TALK_MS)
            talk_end(f, t);
    }
}

static void accept_all(founder *f) {
    int fd;
    chronik_address local, peer;
    transport_rpc *with;
    while (net_of(f)->accept(f->transport->rt->io->net, f->listener, &fd, &local, &peer) == 0)
        if ((with = cnk_transport_rpc_new(f->transport, fd, NULL)) != NULL) talk_begin(f, with, -1, (cnk_uuid){{0}});
}

static void tell_elsewhere(const founder *f) {
    const unsigned own = f->own_place > 0 ? f->own_place - 1 : 0;
    cnk_runtime_log(f->transport->rt, CHRONIK_LOG_WARN,
                    "the cluster has begun without this data directory. On one of its nodes run 'chronikd cluster "
                    "add-node %u' if this "
                    "node is new, or 'chronikd cluster replace-node %u' if it has lost its disk",
                    own, own);
}

static void tell(founder *f, cnk_found_why why, size_t place) {
    static const char *const texts[] = {[CNK_FOUND_NOT_LISTED] =
                                            "none of the addresses in cluster.peers leads to this node"};
    const cnk_conf_peer *p = &f->transport->peers[place < f->transport->rt->peer_count ? place : 0];
    if (why == CNK_FOUND_GOES_ON || (f->told_ms != 0 && now_ms(f) - f->told_ms < TELL_MS)) return;
    f->told_ms = now_ms(f);
    if (why == CNK_FOUND_WAITS)
        cnk_runtime_log(f->transport->rt, CHRONIK_LOG_INFO,
                        "the cluster begins when all its nodes are up: waiting for %s:%u", p->host, (unsigned)p->raft);
    else if (why == CNK_FOUND_TWICE)
        cnk_runtime_log(f->transport->rt, CHRONIK_LOG_WARN,
                        "%s:%u in cluster.peers leads to the same node as another address", p->host, (unsigned)p->raft);
    else if (why == CNK_FOUND_ELSEWHERE)
        tell_elsewhere(f);
    else
        cnk_runtime_log(f->transport->rt, CHRONIK_LOG_WARN, "%s", texts[why]);
}

/* The id that this node was given is the list's, or it could not start again. */
static int check_id(const founder *f, const cnk_founding *next, int32_t own, chronik_error *err) {
    const cnk_transport *transport = f->transport;
    int32_t id = own;
    if (!f->alone) (void)cnk_founding_has(next, &transport->rt->identity.directory_id, &id);
    if (id == transport->rt->identity.node_id) return 0;
    if (f->alone)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s has the data of node %d, but the address that cluster.peers has for node %d leads here; "
                         "change the order of the list on all nodes",
                         cnk_conf_text(transport->rt->conf, CNK_CONF_DATA_DIR), (int)transport->rt->identity.node_id,
                         (int)id);
    if (cnk_conf_source_of(transport->rt->conf, CNK_CONF_NODE_ID) == CNK_CONF_FROM_DEFAULT) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s is %d, but the address that cluster.peers has for node %d leads here; set node.id=%d and give "
                     "an empty data.dir, or change the list on all nodes",
                     cnk_conf_origin(transport->rt->conf, CNK_CONF_NODE_ID), (int)transport->rt->identity.node_id,
                     (int)id, (int)id);
}

/* Draws the secret of a new proposal. False: another one's is not known yet. */
static bool settle_secret(founder *f, cnk_founding *next, bool new) {
    const cnk_founding *now = &f->transport->rt->identity.founding;
    if (!next->proofs || has_secret(f->transport) || !cnk_uuid_is_zero(&next->secret)) return true;
    if (new)
        next->secret = any_id(f->transport);
    else if (now->number == next->number && cnk_uuid_equal(&now->cluster_id, &next->cluster_id))
        next->secret = now->secret;
    if (cnk_uuid_is_zero(&next->secret))
        tell_refused(f, false,
                     "this node has not received the cluster's secret: if this persists, give it an empty data.dir, or "
                     "the cluster.secret of the others");
    return !cnk_uuid_is_zero(&next->secret);
}

static int step(founder *f, chronik_error *err) {
    cnk_transport *transport = f->transport;
    cnk_founding next;
    cnk_found_why why;
    size_t place = 0;
    const cnk_uuid spare = any_id(f->transport);
    for (size_t i = 0; i < transport->rt->peer_count; i++)
        f->places[i].heard = f->heard_ms[i] != 0 && now_ms(f) - f->heard_ms[i] < HEARD_MS;
    bool changes = f->alone && f->own_place > 0;
    if (changes)
        next = *f->alone;
    else if (f->alone == NULL)
        changes = cnk_found_step(&transport->rt->identity.directory_id, &transport->rt->identity.founding, f->places,
                                 transport->rt->peer_count, &spare, &next, &why, &place);
    tell(f, f->alone == NULL ? why : changes ? CNK_FOUND_GOES_ON : CNK_FOUND_NOT_LISTED, place);
    if (changes) changes = settle_secret(f, &next, cnk_uuid_equal(&next.cluster_id, &spare));
    const int32_t own = f->own_place > 0 ? (int32_t)(f->own_place - 1) : transport->rt->identity.node_id;
    const int rc = changes ? check_id(f, &next, own, err) : 0;
    if (!changes || rc) return rc;
    transport->rt->identity.node_id = own; /* where it was no founder */
    return cnk_directory_found(transport->rt->io, cnk_conf_text(transport->rt->conf, CNK_CONF_DATA_DIR),
                               &transport->rt->identity, &next, err);
}

static bool stop_asked(cnk_transport *transport) {
    pthread_mutex_lock(&transport->rt->mutex);
    const bool asked = transport->rt->stop_asked;
    pthread_mutex_unlock(&transport->rt->mutex);
    return asked;
}

static int check(const cnk_transport *transport, chronik_error *err) {
    const char *dir = cnk_conf_text(transport->rt->conf, CNK_CONF_DATA_DIR);
    const bool fresh = transport->rt->identity.founding.stage == CNK_FOUND_FRESH;
    if (transport->rt->peer_count == 0 && !fresh)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "%s belongs to a node of a cluster; name the cluster's nodes in cluster.peers", dir);
    return 0;
}

/* What cluster.secret says counts; else what the founding has drawn. */
static int take_secrets(cnk_transport *transport, chronik_error *err) {
    cnk_secrets *s = &transport->secrets;
    *s = (cnk_secrets){.drawn = transport->rt->identity.founding.secret};
    const int rc = cnk_conf_secrets(transport->rt->conf, s->at, &s->count, err);
    if (rc) return rc;
    if (s->count > 0 || cnk_uuid_is_zero(&s->drawn)) {
        s->drawn = (cnk_uuid){{0}};
        return 0;
    }
    cnk_uuid_format(&s->drawn, transport->drawn_secret);
    s->at[s->count++] = (cnk_text){transport->drawn_secret, strlen(transport->drawn_secret)};
    return 0;
}

int cnk_transport_bootstrap_alone(cnk_transport *transport, cnk_founding *ret, chronik_error *err) {
    const int rc = take_secrets(transport, err);
    *ret = (cnk_founding){
        .stage = CNK_FOUND_BEGUN,
        .number = 1,
        .cluster_id = transport->rt->identity.cluster_id,
        .nodes = {.count = 1, .voter = {{transport->rt->identity.node_id, transport->rt->identity.directory_id}}},
        .proofs = true};
    if (!has_secret(transport)) ret->secret = any_id(transport);
    return rc;
}

static int found(cnk_transport *transport, chronik_error *err) {
    founder f = {.transport = transport, .listener = cnk_transport_listener_fd(transport, "raft")};
    cnk_founding alone;
    if (transport->rt->identity.log_made && transport->rt->identity.founding.stage == CNK_FOUND_FRESH) f.alone = &alone;
    int rc = f.alone ? cnk_transport_bootstrap_alone(transport, &alone, err) : 0;
    if (!f.alone && transport->rt->identity.founding.stage == CNK_FOUND_FRESH &&
        cnk_uuid_is_zero(&transport->rt->identity.key))
        rc = cnk_directory_key(transport->rt->io, cnk_conf_text(transport->rt->conf, CNK_CONF_DATA_DIR),
                               &transport->rt->identity, err);
    f.told_ms = f.alone ? now_ms(&f) : 0;
    for (size_t i = 0; i < transport->rt->peer_count; i++) f.places[i].id = transport->peers[i].id;
    while (!rc && transport->rt->identity.founding.stage != CNK_FOUND_BEGUN) {
        if (stop_asked(transport)) {
            rc = cnk_error(err, CHRONIK_ESHUTDOWN, 0, "stopped before the cluster had begun");
            break;
        }
        accept_all(&f);
        talk_all(&f);
        if (now_ms(&f) - f.ask_ms >= ASK_MS) {
            f.ask_ms = now_ms(&f);
            ask_all(&f);
        }
        rc = step(&f, err);
        nanosleep(&(struct timespec){0, PAUSE_MS * 1000000L}, NULL);
    }
    for (int i = 0; i < TALKS_MAX; i++) talk_end(&f, &f.talks[i]);
    if (!rc)
        cnk_runtime_log(transport->rt, CHRONIK_LOG_INFO, "the cluster has begun; this is node %d",
                        (int)transport->rt->identity.node_id);
    return rc;
}

int cnk_transport_bootstrap(cnk_transport *transport, chronik_error *err) {
    int rc = check(transport, err);
    if (rc || transport->rt->peer_count == 0) return rc;
    rc = take_secrets(transport, err);
    if (!rc && transport->rt->identity.founding.stage != CNK_FOUND_BEGUN) rc = found(transport, err);
    if (!rc) rc = take_secrets(transport, err);
    if (!rc && transport->rt->identity.founding.proofs && transport->secrets.count == 0)
        rc = cnk_error(
            err, CHRONIK_EINVAL, 0,
            "this cluster requires its nodes to authenticate: give this node the cluster.secret of the others");
    return rc;
}
