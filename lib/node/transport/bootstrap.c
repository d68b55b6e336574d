/* Founding a cluster (cluster/found.h), before anything else of a node is opened: on shard 0's thread, which has nothing else to do. Each node asks
 * all that cluster.peers names, itself among them, what they have written down, and answers whoever asks. Once the cluster has begun, the links answer
 * (cluster/link.c), for nodes that have not heard of it yet.
 *
 * With cluster.peers.pattern, or a list of more than CNK_CONF_SEEDS_MAX nodes, only the first three are founders. Only the seeds, the first of the
 * list, are asked about the cluster; later places are asked until this node has found its own. Jobs look up the names and connect.
 *
 * This is the first contact: the keys that the listed addresses show become the node's keyring. With cluster.secret, each of them is proved. */
#include "node/transport/bootstrap.h"

#include <stdio.h>

#include "node/datadir/expected.h"
#include "node/datadir/identity.h"
#include "node/runtime/runtime.h"
#include "node/runtime/state.h"
#include "node/transport/announce.h"
#include "node/transport/bootstrap_rpc.h"
#include "node/transport/listen.h"
#include "node/transport/peer_security.h"
#include "node/transport/transport.h"
#include "platform/base/error.h"
#include "platform/conf/nodes.h"
#include "platform/conf/pattern.h"
#include "platform/conf/test_defaults.h"
#include "replication/cluster/frame.h"

enum {
    TALKS_MAX = 2 * CNK_CONF_PEERS_MAX,
    TALK_TURNS = 500, /* of 10 ms. Counted, not timed: TLS handshakes on this thread are slow with little CPU */
    ASK_MS = 100,
    TEST_ASK_MS = 10, /* a test's nodes start together, and each test waits for them */
    LATER_MS = 400,   /* between questions to a place that is no founder */
    ABSENT_MS = 1000, /* between tries at a later place of a pattern, which may not exist */
    ANNOUNCE_MS = 1000,
    CONNECT_MS = 300,
    HEARD_MS = 3000, /* an answer counts for so long */
    TELL_MS = 10000  /* between lines of the log about what it waits for */
};

typedef struct talk {    /* a connection for one question and its answer */
    transport_rpc *with; /* NULL: none */
    int place;           /* of the list; -1: the other node asks */
    uint32_t turns;
    cnk_uuid nonce; /* of this node's question */
    bool is_probe;  /* the question lacks the directory's key, so its answer only tells the channel */
} talk;

typedef struct dial { /* connects to one place of the list */
    chronik_job job;
    struct founder *founder;
    const cnk_conf_peer *to;
    const cnk_conf_peer *announces; /* this node, if a refusal is to be followed by announce.h; else NULL */
    uint64_t due_ms, announce_ms;
    cnk_channel channel;
    bool lacks_key; /* its last answer has named no key, as those of 0.1.6 */
    bool busy;
    int code, fd;
} dial;

typedef struct founder {
    cnk_bootstrap_wait *wait;
    size_t founders;   /* the first places of the list */
    cnk_uuid expected; /* cluster.expect.id, or zero */
    dial dials[CNK_CONF_PEERS_MAX];
    cnk_transport *transport;
    const transport_listener *listener;
    talk talks[TALKS_MAX];
    size_t seeds; /* the first places, too */
    cnk_found_place places[CNK_CONF_SEEDS_MAX];
    uint64_t heard_ms[CNK_CONF_SEEDS_MAX], since_ms;
    uint64_t told_ms[CNK_FOUND_EXPECTS + 1]; /* by cnk_found_why */
    uint64_t doubted_ms;                     /* when an answer last failed for its secret or certificate */
    uint64_t refused_ms[2];                  /* told: of one that was asked, of one that came */
    uint32_t own_place;                      /* as cnk_found_say has it */
    const cnk_founding *alone; /* NULL: it is fresh, like the others. Else the cluster begins with what this node has */
} founder;

static uint64_t now_ms(const founder *f) {
    const chronik_loop *loop = f->transport->rt->shards[0].loop;
    return loop->ops->now_ns(loop->self) / 1000000;
}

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

static void talk_begin(founder *f, talk t) {
    int i = 0;
    while (i < TALKS_MAX && f->talks[i].with) i++;
    if (i < TALKS_MAX)
        f->talks[i] = t;
    else
        cnk_transport_rpc_free(f->transport, t.with);
}

/* The secret is for a node of this founding, which shows the key of its directory. */
static bool may_know(const cnk_founding *founding, const cnk_found_say *asks) {
    int32_t id;
    const cnk_uuid directory = cnk_directory_of_key(&asks->key);
    return !cnk_uuid_is_zero(&asks->key) && cnk_uuid_equal(&directory, &asks->directory) &&
           cnk_founding_has(founding, &directory, &id);
}

/* NULL: no address of the list has led here yet. */
static const cnk_conf_peer *own_entry(const founder *f) {
    for (size_t i = 0; i < f->transport->rt->peer_count; i++)
        if ((uint32_t)f->transport->peers[i].id + 1 == f->own_place) return &f->transport->peers[i];
    return NULL;
}

static void measure_disk(const cnk_runtime *rt, cnk_stranger *self) {
    chronik_disk_space space = {0};
    if (rt->io->disk_ops->space(rt->io->disk, cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR), NULL, &space) != 0) return;

    self->disk_bytes = space.total_bytes;
    self->free_bytes = space.usable_bytes;
}

/* `asks`: the question that this answers; NULL: it is one itself. `place`: as cnk_found_say has it. */
static bool say(const founder *f, const talk *t, const cnk_found_say *asks, bool refuses, uint32_t place) {
    const cnk_uuid *nonce = asks ? &asks->nonce : &t->nonce;
    const cnk_identity *id = &f->transport->rt->identity;
    cnk_found_say s = {.directory = id->directory_id, .founding = f->alone ? *f->alone : id->founding, .place = place};
    s.claim = f->transport->claim;
    s.binds_key = t->with->channel == CNK_CHANNEL_KEYS;
    if (!asks || refuses || !may_know(&s.founding, asks)) s.founding.secret = (cnk_uuid){{0}};
    if (!asks && !t->is_probe) s.key = id->key;
    if (!asks) s.nonce = *nonce;
    if (!asks) measure_disk(f->transport->rt, &s.stranger);
    if (!cnk_uuid_is_zero(&id->key) || f->alone)
        s.bits = (uint8_t)(CNK_FOUND_ALWAYS | (refuses ? CNK_FOUND_REFUSES : 0u));
    if (s.bits && !asks)
        s.bits |= (uint8_t)(cnk_conf_int(f->transport->rt->conf, CNK_CONF_NODE_ROLE) << CNK_FOUND_ROLE_SHIFT);
    const cnk_conf_peer *p = own_entry(f);
    if (p) {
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
    return w.error == 0 && cnk_transport_rpc_send(f->transport, t->with, bytes, w.len);
}

/* If the port for nodes is closed there, it may be a single node. */
static int64_t dial_step(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    const chronik_io *io = d->founder->wait->io;
    d->code = io->net_ops->connect(io->net, d->to->host, d->to->raft, CONNECT_MS, NULL, &d->fd);
    if (d->code == CHRONIK_ECLOSED && d->announces)
        cnk_transport_waiting_announce(d->founder->transport, d->announces, d->to);
    return CHRONIK_JOB_DONE;
}

/* A question with this node's place asks to be let in. Another cluster than the expected one would get a member that never comes. */
static uint32_t place_for(const founder *f, const cnk_found_place *to) {
    const bool fits = cnk_uuid_is_zero(&f->expected) || cnk_uuid_equal(&f->expected, &to->says.founding.cluster_id);
    return fits ? f->own_place : 0;
}

static void dial_done(chronik_job *job) {
    dial *d = CNK_CONTAINER(job, dial, job);
    founder *f = d->founder;
    const size_t place = (size_t)(d - f->dials);
    const unsigned founder_ms = cnk_conf_is_for_test(f->transport->rt->conf) ? TEST_ASK_MS : ASK_MS;
    const unsigned other_ms = d->code == 0 ? LATER_MS : ABSENT_MS;
    d->busy = false;
    d->due_ms = now_ms(f) + (place < f->founders ? founder_ms : other_ms);
    if (place < f->seeds) f->places[place].absent = d->code != 0;
    if (d->code != 0) return;

    const bool falls_back = d->channel == CNK_CHANNEL_CLEAR && f->transport->claim.choice != CNK_CHANNEL_CLEAR;
    const talk t = {.with = cnk_transport_rpc_dialled(f->transport, d->fd, d->to->host, d->channel),
                    .place = (int)place,
                    .nonce = any_id(f->transport),
                    .is_probe = falls_back && !d->lacks_key};
    if (t.with && say(f, &t, NULL, false, place < f->seeds ? place_for(f, &f->places[place]) : 0))
        talk_begin(f, t);
    else
        cnk_transport_rpc_free(f->transport, t.with);
}

static void ask_all(founder *f) {
    for (size_t i = 0; i < (f->own_place > 0 ? f->seeds : f->transport->rt->peer_count); i++) {
        dial *d = &f->dials[i];
        bool asked = d->busy;
        for (int t = 0; t < TALKS_MAX; t++) asked |= f->talks[t].with && f->talks[t].place == (int)i;
        if (asked || now_ms(f) < d->due_ms) continue;
        d->founder = f;
        d->to = &f->transport->peers[i];
        d->announces = i < f->founders && d->announce_ms != 0 && now_ms(f) >= d->announce_ms ? own_entry(f) : NULL;
        if (d->announces || d->announce_ms == 0) d->announce_ms = now_ms(f) + ANNOUNCE_MS; /* most are just starting */
        d->busy = true;
        d->job = (chronik_job){.loop = f->wait->loop, .step = dial_step, .done = dial_done};
        f->wait->io->jobs_ops->submit(f->wait->io->jobs, CHRONIK_LANE_REMOTE, &d->job);
    }
}

/* Whether secrets were given to this node; one that the founding has drawn is told in there, and proves nothing yet. */
static bool has_secret(const cnk_transport *transport) {
    return transport->secrets.count > 0 && cnk_uuid_is_zero(&transport->secrets.drawn);
}

static void set_reason(const founder *f, const char *text) {
    snprintf(f->wait->reason, sizeof f->wait->reason, "%.*s", (int)sizeof f->wait->reason - 1, text);
    for (char *p = f->wait->reason; *p; p++)
        if (*p == '"' || *p == '\\' || *p < ' ' || *p > '~') *p = '?';
}

static void tell_refused(founder *f, bool came, const char *text) {
    uint64_t *last = &f->refused_ms[came];
    if (!came) {
        set_reason(f, text);
        f->doubted_ms = now_ms(f);
    }
    if (*last != 0 && now_ms(f) - *last < TELL_MS) return;
    *last = now_ms(f);
    cnk_runtime_log(f->transport->rt, CHRONIK_LOG_WARN, "%s", text);
}

/* Is the answer one of a node that knows the same secret as this one, or none where none is known? */
static bool check_proofs(founder *f, const talk *t, const cnk_found_say *s) {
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

/* Returns whether the answer has come on the right channel, and chooses that of the next question. */
static bool check_channel(founder *f, const talk *t, const cnk_found_say *s) {
    const cnk_peer_claim *own = &f->transport->claim;
    const cnk_protection protection = cnk_transport_rpc_protection(t->with);
    dial *d = &f->dials[t->place];
    char text[400];
    d->channel = cnk_channel_agreed(own, &s->claim);
    d->lacks_key = !cnk_peer_claim_has_key(&s->claim);
    if (cnk_channel_fits_first_contact(own, &s->claim, &protection, true)) return !t->is_probe;

    const bool lacks_certificate = cnk_channel_lacks_certificate(own, &s->claim);
    snprintf(text, sizeof text, "%s:%u %s", d->to->host, (unsigned)d->to->raft,
             lacks_certificate ? "has another security.inter.broker.protocol: set SSL on all nodes, or on none"
                               : "shows another key than it names, so a machine on the way ends its TLS");
    if (lacks_certificate || d->channel == protection.channel) tell_refused(f, false, text);
    return false;
}

/* A refusal names this node's choice, so that the asker finds the right channel. */
static void answer(founder *f, const talk *t, const cnk_found_say *asks) {
    const cnk_protection protection = cnk_transport_rpc_protection(t->with);
    const bool fits = cnk_channel_fits_first_contact(&f->transport->claim, &asks->claim, &protection, false);
    const bool is_unproven =
        has_secret(f->transport) && !cnk_found_proves(asks, &f->transport->secrets, true, &asks->nonce);
    if (fits && is_unproven)
        tell_refused(f, true, "refused a node that has another cluster.secret than this one, or none");

    const bool refuses = !fits || is_unproven;
    if (!refuses || asks->bits) /* a directory without a key would believe it */
        (void)say(f, t, asks, refuses, f->own_place);
}

static void heard(founder *f, talk *t) {
    cnk_frame frame;
    cnk_found_say s;
    size_t needed;
    const int rc = cnk_frame_read(t->with->bytes, t->with->len, &frame, &needed);
    if (rc == CHRONIK_EAGAIN && needed <= sizeof t->with->bytes) return;
    if (rc == 0 && frame.type == CNK_FRAME_FOUND && cnk_found_read(&frame.head, &s) == 0) {
        s.binds_key = t->with->channel == CNK_CHANNEL_KEYS;
        if (t->place >= 0 && check_channel(f, t, &s) && check_proofs(f, t, &s)) {
            if (cnk_uuid_equal(&s.directory, &f->transport->rt->identity.directory_id))
                f->own_place = (uint32_t)f->transport->peers[t->place].id + 1;
            if ((size_t)t->place < f->seeds) {
                f->places[t->place].says = s;
                f->heard_ms[t->place] = now_ms(f);
            }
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
        if (n > 0) {
            heard(f, t);
        } else if (n != CHRONIK_EAGAIN || ++t->turns > TALK_TURNS) {
            if (t->place >= 0)
                f->dials[t->place].channel = cnk_channel_after_silence(&f->transport->claim, t->with->channel);
            talk_end(f, t);
        }
    }
}

static void accept_all(founder *f) {
    int fd;
    chronik_address local, peer;
    transport_rpc *with;
    while (cnk_transport_listener_accept(f->listener, f->transport->rt->io, &fd, &local, &peer) == 0)
        if ((with = cnk_transport_rpc_open(f->transport, fd, NULL, NULL)) != NULL)
            talk_begin(f, (talk){.with = with, .place = -1});
}

static void describe(const founder *f, cnk_found_why why, size_t place, char *text, size_t size) {
    const cnk_conf *conf = f->transport->rt->conf;
    const cnk_conf_peer *p = &f->transport->peers[place < f->transport->rt->peer_count ? place : 0];
    if (why == CNK_FOUND_WAITS)
        snprintf(text, size, "the cluster begins when all its nodes are up: waiting for %s:%u", p->host, p->raft);
    else if (why == CNK_FOUND_TWICE)
        snprintf(text, size, "%s:%u in cluster.peers leads to the same node as another address", p->host, p->raft);
    else if (why == CNK_FOUND_NOT_LISTED)
        snprintf(text, size, "none of the addresses in cluster.peers leads to this node; %s",
                 cnk_conf_has_pattern(conf) ? "check cluster.peers.pattern, or wait for DNS"
                                            : "add it to its own list");
    else if (why == CNK_FOUND_EXPECTS)
        snprintf(text, size,
                 "this data directory is empty, and no node of cluster %.22s answers. If all its disks are lost, "
                 "restore them with --recover-from, or remove cluster.expect.id to begin anew",
                 cnk_conf_text(conf, CNK_CONF_CLUSTER_EXPECT));
    else if (cnk_conf_int(conf, CNK_CONF_CLUSTER_ADMIT) != 0)
        snprintf(text, size,
                 "the cluster has begun without this data directory. If it does not let this node in, 'chronikd "
                 "cluster status' on one of its nodes says why");
    else
        snprintf(text, size,
                 "the cluster has begun without this data directory. Is its disk mounted? On another node, 'chronikd "
                 "cluster add-node %u' lets a new node in, and 'chronikd cluster replace-node %u' gives up a lost disk "
                 "for ever",
                 f->own_place - 1, f->own_place - 1);
}

static void tell(founder *f, cnk_found_why why, size_t place) {
    const uint64_t now = now_ms(f);
    char text[sizeof f->wait->reason];
    if (why == CNK_FOUND_ELSEWHERE && f->own_place == 0) why = CNK_FOUND_NOT_LISTED;
    if (why == CNK_FOUND_GOES_ON || (why == CNK_FOUND_NOT_LISTED && f->own_place > 0)) return; /* no founder */
    if ((why == CNK_FOUND_NOT_LISTED || why == CNK_FOUND_EXPECTS) && now - f->since_ms < HEARD_MS)
        return; /* too early */
    if (why == CNK_FOUND_WAITS && now - f->since_ms < CONNECT_MS) return;
    describe(f, why, place, text, sizeof text);
    if (f->doubted_ms == 0 || now - f->doubted_ms > HEARD_MS) set_reason(f, text);
    if (f->told_ms[why] != 0 && now - f->told_ms[why] < TELL_MS) return;
    f->told_ms[why] = now;
    cnk_runtime_log(f->transport->rt, why == CNK_FOUND_WAITS ? CHRONIK_LOG_INFO : CHRONIK_LOG_WARN, "%s", text);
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

/* As cnk_found_step, with the rules for patterns and cluster.expect.id. */
static bool decide(const founder *f, const cnk_uuid *spare, cnk_founding *ret_next, cnk_found_why *ret_why,
                   size_t *ret_place) {
    const cnk_runtime *rt = f->transport->rt;
    cnk_found_place places[CNK_CONF_SEEDS_MAX];
    size_t count;
    *ret_why = cnk_found_select(f->places, f->seeds, f->founders, &f->expected, places, &count, ret_place);
    return *ret_why == CNK_FOUND_GOES_ON && cnk_found_step(&rt->identity.directory_id, &rt->identity.founding, places,
                                                           count, spare, ret_next, ret_why, ret_place);
}

/* Makes the keyring for `next`, and stores it. It stays empty unless all founders have keys, or the cluster has recorded its
 * keys. A founder keeps the keys of its agreement, since after a restart one answer may tell it that the cluster has begun. */
static int settle_keyring(const founder *f, const cnk_founding *next, chronik_error *err) {
    cnk_transport *transport = f->transport;
    const cnk_uuid *self = &transport->rt->identity.directory_id;
    cnk_keyring keyring = {.count = 0};
    bool is_recorded = false;
    int32_t id;

    for (const cnk_keyring_row *row = transport->keyring.rows; row < transport->keyring.rows + transport->keyring.count;
         row++)
        if (cnk_founding_has(next, &row->directory, &id)) cnk_keyring_set(&keyring, &row->directory, &row->key);
    cnk_keyring_set(&keyring, self, &transport->claim.key);

    for (const cnk_found_place *p = f->places; p < f->places + f->seeds; p++) {
        const cnk_found_say *s = &p->says;
        const bool is_member =
            s->founding.stage == CNK_FOUND_BEGUN && cnk_uuid_equal(&s->founding.cluster_id, &next->cluster_id);
        if (!cnk_peer_claim_has_key(&s->claim) || !(is_member || cnk_founding_has(next, &s->directory, &id))) continue;

        cnk_keyring_set(&keyring, &s->directory, &s->claim.key);
        is_recorded |= is_member && s->claim.has_keyring;
    }

    bool has_all_founders = cnk_founding_has(next, self, &id);
    for (size_t i = 0; i < next->nodes.count; i++)
        has_all_founders &= cnk_keyring_find(&keyring, &next->nodes.voter[i].directory) != NULL;
    if (!is_recorded && !has_all_founders) keyring.count = 0;
    if (cnk_keyring_equal(&keyring, &transport->keyring)) return 0;

    transport->keyring = keyring;
    return cnk_transport_keyring_store(transport, err);
}

static int step(founder *f, chronik_error *err) {
    cnk_transport *transport = f->transport;
    cnk_founding next;
    cnk_found_why why = CNK_FOUND_GOES_ON;
    size_t place = 0;
    const cnk_uuid spare = any_id(f->transport);
    for (size_t i = 0; i < f->seeds; i++)
        f->places[i].heard = f->heard_ms[i] != 0 && now_ms(f) - f->heard_ms[i] < HEARD_MS;
    bool changes = f->alone && f->own_place > 0;
    if (changes)
        next = *f->alone;
    else if (f->alone == NULL)
        changes = decide(f, &spare, &next, &why, &place);
    tell(f, f->alone == NULL ? why : changes ? CNK_FOUND_GOES_ON : CNK_FOUND_NOT_LISTED, place);
    /* Only founders agree. A node that joins, as on a replaced disk, learns of a cluster that has begun. */
    const int unguarded =
        changes && next.stage == CNK_FOUND_AGREED ? cnk_conf_check_nodes(transport->rt->conf, err) : 0;
    if (unguarded) return unguarded;
    if (changes) changes = settle_secret(f, &next, cnk_uuid_equal(&next.cluster_id, &spare));
    const int32_t own = f->own_place > 0 ? (int32_t)(f->own_place - 1) : transport->rt->identity.node_id;
    int rc = changes ? check_id(f, &next, own, err) : 0;
    if (changes && !rc) rc = settle_keyring(f, &next, err);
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

int cnk_transport_bootstrap_keyring_alone(cnk_transport *transport, chronik_error *err) {
    transport->keyring.count = 0;
    cnk_keyring_set(&transport->keyring, &transport->rt->identity.directory_id, &transport->claim.key);
    return cnk_transport_keyring_store(transport, err);
}

static int found(cnk_transport *transport, cnk_bootstrap_wait *wait, chronik_error *err) {
    founder f = {.transport = transport,
                 .wait = wait,
                 .expected = cnk_datadir_expected_id(transport->rt),
                 .listener = cnk_transport_listener_find(transport, "raft")};
    cnk_founding alone;
    if (transport->rt->identity.log_made && transport->rt->identity.founding.stage == CNK_FOUND_FRESH) f.alone = &alone;
    int rc = f.alone ? cnk_transport_bootstrap_alone(transport, &alone, err) : 0;
    if (!f.alone && transport->rt->identity.founding.stage == CNK_FOUND_FRESH &&
        cnk_uuid_is_zero(&transport->rt->identity.key))
        rc = cnk_directory_key(transport->rt->io, cnk_conf_text(transport->rt->conf, CNK_CONF_DATA_DIR),
                               &transport->rt->identity, err);
    f.since_ms = now_ms(&f);
    const bool is_long = transport->rt->peer_count > CNK_CONF_SEEDS_MAX;
    f.seeds = is_long ? CNK_CONF_SEEDS_MAX : transport->rt->peer_count;
    f.founders = is_long || cnk_conf_has_pattern(transport->rt->conf) ? CNK_CONF_PATTERN_FOUNDERS : f.seeds;
    for (size_t i = 0; i < f.seeds; i++) f.places[i].id = transport->peers[i].id;
    for (size_t i = 0; i < transport->rt->peer_count; i++) f.dials[i].channel = transport->claim.choice;
    while (!rc && transport->rt->identity.founding.stage != CNK_FOUND_BEGUN) {
        if (stop_asked(transport)) {
            rc = cnk_error(err, CHRONIK_ESHUTDOWN, 0, "stopped before the cluster had begun");
            break;
        }
        accept_all(&f);
        talk_all(&f);
        rc = step(&f, err);
        if (transport->rt->identity.founding.stage != CNK_FOUND_BEGUN) ask_all(&f);
        wait->turn(wait);
    }
    for (size_t i = 0; i < transport->rt->peer_count; i++)
        while (f.dials[i].busy) wait->turn(wait);
    for (int i = 0; i < TALKS_MAX; i++) talk_end(&f, &f.talks[i]);
    if (!rc)
        cnk_runtime_log(transport->rt, CHRONIK_LOG_INFO, "the cluster has begun; this is node %d",
                        (int)transport->rt->identity.node_id);
    return rc;
}

static void warn_of_lost_guards(cnk_runtime *rt) {
    chronik_error why = CHRONIK_ERROR_INIT;
    if (cnk_conf_check_nodes(rt->conf, &why))
        cnk_runtime_log(rt, CHRONIK_LOG_WARN,
                        "%s. No new cluster begins without that. For one that has begun, follow chronik-cluster(7)",
                        why.text);
}

int cnk_transport_bootstrap(cnk_transport *transport, cnk_bootstrap_wait *wait, chronik_error *err) {
    int rc = check(transport, err);
    if (rc || transport->rt->peer_count == 0) return rc;
    warn_of_lost_guards(transport->rt);
    rc = take_secrets(transport, err);
    if (!rc && transport->rt->identity.founding.stage != CNK_FOUND_BEGUN) rc = found(transport, wait, err);
    if (!rc) rc = take_secrets(transport, err);
    if (!rc && transport->rt->identity.founding.proofs && transport->secrets.count == 0)
        rc = cnk_error(
            err, CHRONIK_EINVAL, 0,
            "this cluster requires its nodes to authenticate: give this node the cluster.secret of the others");
    return rc;
}
