/* The inside of cluster, shared by its source files. */
#ifndef CNK_CLUSTER_INTERNAL_H
#define CNK_CLUSTER_INTERNAL_H

#include "platform/base/backoff.h"
#include "platform/io/run_clock.h"
#include "replication/cluster/calls_caller.h"
#include "replication/cluster/calls_server.h"
#include "replication/cluster/cluster.h"
#include "replication/cluster/frame.h"
#include "replication/cluster/guards.h"
#include "replication/cluster/pairs.h"

typedef struct cnk_outgoing { /* a message of Raft's; entries are taken when the connection can take them */
    cnk_list node;
    uint64_t stream;
    chronik_raft_message message;
} cnk_outgoing;

typedef struct cnk_note { /* a whole frame */
    cnk_list node;
    size_t len;
    uint8_t *bytes;
} cnk_note;

/* Another node, or one of its shards: a pair (pairs.h). Only shard 0 has links to the node itself. */
typedef struct cnk_peer {
    cnk_cluster *cluster;
    cnk_voter who;
    uint64_t member;
    cnk_peer_link *out[CNK_PEER_LINK_CLASSES],
        *in[CNK_PEER_LINK_CLASSES];                /* NULL: there is none, or it has not been greeted */
    cnk_peer_link *dialled[CNK_PEER_LINK_CLASSES]; /* greeted or not */
    cnk_list messages[CNK_PEER_LINK_CLASSES];      /* cnk_outgoing */
    size_t message_count[CNK_PEER_LINK_CLASSES];
    cnk_list notes[CNK_PEER_LINK_CLASSES];
    cnk_list calls;                /* without an answer yet */
    uint32_t link;                 /* numbers the connection on which its questions come */
    uint32_t bulk_link, bulk_tick; /* the same for its data; the tick of their last byte */
    uint64_t heard_ns;             /* by cnk_cluster_run_ns */
    uint32_t missed;               /* beats, while this node was running itself */
    uint32_t quiet;                /* likewise, since the last byte on a link `fast` */
    uint32_t timeouts;             /* a pair only: since it last had all its links */
    cnk_condition condition;
    cnk_guards guards;
    cnk_peer_claim claim;         /* of a node: from its last WELCOME that was believed */
    uint64_t incarnation;         /* of its process; 0: it has said none */
    uint64_t synced, synced_once; /* its log, as it said last: in this incarnation, and in the one before */
    uint64_t vouched,
        vouched_once; /* the last length that it has vouched for: in any incarnation, and in an earlier one */
    bool compared;    /* it has said what it knows of this node's earlier incarnations */
    bool up;
    uint64_t welcomed_ns;         /* when its directory last answered a greeting that led to nothing; 0: it has not */
    bool gone;                    /* it has refused a connection, and has not been heard since */
    bool outdated;                /* its last beat was below the required level */
    bool lost;                    /* something that was sent: replicas are to hear of it */
    bool proven;                  /* it knows the secret */
    struct {                      /* probe.c; of a node, on shard 0 */
        uint32_t after;           /* the last call before the probes */
        bool answered;            /* a later call */
        uint32_t wait_ticks;      /* for so long its answer is still awaited, since this node has stood still */
        uint64_t pause_ms;        /* of the pause that began this wait */
        uint64_t newcomer, known; /* the incarnations of two processes that may be twins */
    } probe;
    struct { /* witness.c */
        int32_t node;
        uint64_t until_ns;
    } witness;
    cnk_calls_caller caller;
    cnk_calls_server server;
    cnk_range range;     /* of a node: shard 0. No shards: their number is unknown, or the pair is not in use */
    struct cnk_peer *of; /* a pair's node; NULL: this is a node */
    struct cnk_peer *pairs, *next; /* a node's first pair; a pair's next one. They live as long as the cluster */
} cnk_peer;

typedef struct cnk_moment {
    uint64_t ns;
    int64_t wall_ms;
} cnk_moment;

struct cnk_cluster {
    cnk_cluster_options options;
    cnk_calls_hooks calls_hooks; /* zeroed: this node serves no calls */
    void (*dial)(void *arg, int32_t node);
    void *dial_arg;
    cnk_pair_dialler *dial_pair;
    void *dial_pair_arg;
    uint32_t ticks;
    struct { /* probe.c, like the next three. Shard 0 writes it, and all shards read it */
        _Atomic uint64_t ns;
        _Atomic int64_t wall_ms;
    } lease;
    cnk_moment tick_due; /* a later tick means that the node has stood still */
    bool doubts;         /* it waits for answers */
    bool withheld;       /* anything, on this shard */
    chronik_timer *timer;
    chronik_post lost_post;
    bool lost_posted, stopping, older;
    uint64_t incarnation, synced_at_start;
    uint32_t next_call, next_link;
    uint64_t version;
    uint64_t catch_up_bytes; /* memory.c; 0: no limit */
    uint16_t level;          /* of the feature `cluster`; only on shard 0 */
    cnk_condition condition;
    cnk_guards guards;
    struct {
        const char *why; /* NULL: nobody */
        int32_t node;
        uint64_t ns;
    } refused[8];     /* the last reasons, each once */
    cnk_list blocked; /* links that wait for room in the WAL */
    struct {
        cnk_stranger who;
        uint64_t heard_ns;
    } strangers[CNK_CLUSTER_NODES_MAX];
    /* of the message at hand */
    chronik_raft_entry *entries;
    cnk_replica_entry *rows;
    size_t entry_capacity, row_capacity;
    size_t peer_count;
    uint8_t places[256]; /* in `peers`, by the low byte of the node's id; only a hint */
    cnk_peer peers[CNK_CLUSTER_NODES_MAX];
};

/* Shard 0 hears the nodes, so all shards judge them by its run clock. */
static inline uint64_t cnk_cluster_run_ns(const cnk_cluster *c) {
    const cnk_cluster *first = c->options.first ? c->options.first : c;
    return cnk_run_clock_at(first->options.clock, c->options.loop->ops->now_ns(c->options.loop->self));
}

/* NULL: there is none. */
static inline cnk_peer *cnk_cluster_peer(cnk_cluster *c, int32_t node) {
    const size_t likely = c->places[(uint8_t)node];
    if (likely < c->peer_count && c->peers[likely].who.node == node) return &c->peers[likely];
    for (size_t i = 0; i < c->peer_count; i++)
        if (c->peers[i].who.node == node) return &c->peers[i];
    return NULL;
}

/* The peer for a shard of the node. NULL: this shard has no links to it. */
static inline cnk_peer *cnk_peer_at(cnk_peer *node, unsigned shard) {
    if (node == NULL || (shard == 0 && node->cluster->options.range.shard == 0)) return node;
    cnk_peer *pair = node->pairs;
    while (pair && pair->range.shard != shard) pair = pair->next;
    return pair && pair->range.shards > 0 ? pair : NULL;
}

/* The same for the shard that has the stream there. */
static inline cnk_peer *cnk_peer_for(cnk_peer *node, uint64_t stream) {
    return node ? cnk_peer_at(node, cnk_range_owner(stream, node->range.shards)) : NULL;
}

/* For calls that any shard can serve. It is always the same peer, so they keep their order. */
static inline cnk_peer *cnk_peer_any(cnk_peer *node) {
    if (node == NULL || node->cluster->options.range.shard == 0) return node;
    cnk_peer *pair = node->pairs;
    while (pair && pair->range.shards == 0) pair = pair->next;
    return pair;
}

/* Walks over all nodes, each followed by its pairs. Begin with NULL. */
static inline cnk_peer *cnk_peer_next(cnk_cluster *c, cnk_peer *p) {
    if (p && (p->of ? p->next : p->pairs)) return p->of ? p->next : p->pairs;
    cnk_peer *node = p ? (p->of ? p->of : p) + 1 : c->peers;
    return node < c->peers + c->peer_count ? node : NULL;
}

static inline void cnk_cluster_changed(const cnk_cluster *c) {
    if (c->options.range.shards > 1) c->options.hooks.changed(c->options.hooks.arg);
}

/* pairs.c */
void cnk_pairs_update(cnk_peer *node); /* after any change of the node */
void cnk_pairs_tick(cnk_cluster *cluster);

static inline bool cnk_pair_lacks(const cnk_peer *pair, cnk_peer_link_class class_) {
    return pair->range.shards > 0 && pair->of->up && !pair->cluster->stopping && pair->dialled[class_] == NULL &&
           (class_ != CNK_PEER_LINK_CALLS || !cnk_list_empty(&pair->caller.requests));
}

/* Ticks until links are dialled anew. All pairs greet at once when a node starts. If their TLS handshakes take longer together than
 * a fixed time, none would ever end. */
static inline uint32_t cnk_peer_patience(const cnk_peer *peer) {
    enum { BEATS_MAX = 8 * CNK_CLUSTER_REDIAL_BEATS };
    return (uint32_t)cnk_backoff(CNK_CLUSTER_REDIAL_BEATS, peer->timeouts, BEATS_MAX);
}

static inline void cnk_pair_dial(const cnk_peer *pair) {
    const cnk_cluster *c = pair->cluster;
    for (int l = 0; l < CNK_PEER_LINK_CLASSES && c->dial_pair; l++)
        if (cnk_pair_lacks(pair, (cnk_peer_link_class)l))
            c->dial_pair(c->dial_pair_arg,
                         (cnk_pair_target){pair->who.node, pair->range.shard, (cnk_peer_link_class)l});
}

/* Only shard 0 knows whether there is a keyring. The other shards dial only nodes that it has believed. */
static inline cnk_peer_claim cnk_cluster_own_claim(const cnk_cluster *c) {
    const cnk_cluster_hooks *h = &c->options.hooks;
    cnk_peer_claim own = c->options.claim;
    own.has_keyring = cnk_peer_claim_has_key(&own) && c->options.range.shard == 0 && h->has_keyring(h->arg);
    return own;
}

/* level.c */
void cnk_peer_level_heard(cnk_peer *node, uint16_t level);

/* probe.c */
typedef enum cnk_twin { CNK_TWIN_NO, CNK_TWIN_PERHAPS, CNK_TWIN_YES } cnk_twin;
void cnk_probe_rest(cnk_cluster *cluster);   /* no ticks come for now: before the loop runs, and after a stop */
void cnk_probe_tick(cnk_cluster *cluster);   /* on shard 0 */
void cnk_probe_resume(cnk_cluster *cluster); /* each tick, on each shard */
void cnk_probe_answered(cnk_peer *peer, uint32_t id);
/* A process with the node's directory greets: does the known one run beside it? PERHAPS: ask again at its next greeting. */
cnk_twin cnk_probe_twin(cnk_peer *node, uint64_t incarnation);

/* A quick restart shows neither as silence nor as a refused connection. The old process is gone all the same, and the new one may
 * never speak for a group that the old one led. */
static inline bool cnk_peer_has_restarted(const cnk_peer *node, uint64_t incarnation) {
    return node->incarnation != 0 && incarnation != node->incarnation;
}

/* cluster.c */
static inline bool cnk_cluster_is_dismissed(const cnk_cluster *c, const cnk_voter *who) {
    const cnk_cluster_hooks *h = &c->options.hooks;
    return h->is_dismissed && h->is_dismissed(h->arg, who);
}
void cnk_peer_init(cnk_peer *peer, cnk_cluster *cluster);
void cnk_peer_links_end(cnk_peer *peer);
void cnk_peer_lost(cnk_peer *peer);  /* told later */
void cnk_peer_check(cnk_peer *peer); /* is it up? */
void cnk_peer_beat(cnk_peer *peer);
void cnk_peer_guards_heard(cnk_peer *p, const cnk_guards *its, bool restarted); /* Logs a difference once. */
void cnk_peer_probe(cnk_peer *peer);                            /* sends a call for which no caller waits */
void cnk_peer_drop(cnk_peer *peer, cnk_peer_link_class class_); /* all that waits for the connection is lost */
void cnk_peer_calls_end(cnk_peer *peer);
/* A frame from a link of the peer's, but RAFT. 0 or EPROTO. */
int cnk_peer_frame(cnk_peer *peer, const cnk_frame *frame);

#define CNK_PEER_LINK_BUFFER_BYTES (64u << 10)
#define CNK_PEER_LINK_SAID_BYTES_MAX 2048u

typedef struct cnk_piece {
    const uint8_t *p;
    size_t len;
    cnk_wal_slab *slab; /* a reference; NULL: the frame's own */
} cnk_piece;

struct cnk_peer_link {
    cnk_list blocked; /* in cluster->blocked. First: cnk_cluster_writable casts */
    cnk_cluster *cluster;
    cnk_peer *peer; /* NULL: it has not said who it is */
    cnk_peer_link_class class_;
    bool dialled, greeted, welcomed, over;
    cnk_calls_wire *calls; /* NULL unless it is the peer's greeted link of that class */
    /* greet.c's, until it is known who that is */
    bool proves;          /* the greetings are over, and the proofs follow */
    bool proof_due;       /* is to be sent */
    bool answer_due;      /* to a node that looks for its cluster; it is in `said` */
    uint8_t ends;         /* why it is refused despite its proof: CNK_FRAME_DISMISSED and the next two; else 0 */
    bool refuses;         /* what was proved was wrong: the other node is told, and the connection ends */
    uint16_t bits;        /* of WELCOME */
    int32_t to;           /* that HELLO means */
    cnk_stranger from;    /* who the other node says it is, and where */
    cnk_peer_claim claim; /* the other node's */
    bool has_claimed;     /* its greeting has come, with or without a key */
    cnk_protection protection;
    cnk_writer said;      /* both greetings */
    uint64_t incarnation; /* of the other process, as its greeting says; 0: it names none */
    const char *source;   /* the IP that an accepted link comes from; NULL: unknown */
    struct {              /* what the HELLO of a pair says */
        bool so;
        bool moves; /* it is proved, and waits for cnk_pair_adopt */
        cnk_range from, to;
        uint64_t from_incarnation, to_incarnation;
    } pair;
    void (*wake)(void *arg);
    void *arg;
    /* received */
    uint8_t *buffer;
    size_t capacity, begin, end, needed;
    uint16_t taken;                          /* messages of the frame at hand */
    bool waits;                              /* for room in the WAL */
    uint64_t waits_until_ns, skims_until_ns; /* receive.c */
    bool loss_told;
    bool received;      /* since cnk_peer_link_rest */
    uint32_t ungreeted; /* beats */
    /* being sent */
    cnk_writer head;
    cnk_piece *pieces;
    size_t piece_count, piece_capacity, total, sent;
    struct cnk_backlog *backlog; /* NULL until it is needed */
    unsigned next_source;        /* of frames */
};

static inline void cnk_peer_link_wake(cnk_peer_link *link) { /* NULL-safe */
    if (link) link->wake(link->arg);
}
static inline void cnk_peer_link_end(cnk_peer_link *link) {
    link->over = true;
    link->wake(link->arg);
}

/* send.c */
void cnk_peer_link_send_nothing(cnk_peer_link *link); /* what was to be sent is forgotten */
bool cnk_peer_link_frame_open(cnk_peer_link *link);   /* false: no memory */
void cnk_peer_link_frame_seal(cnk_peer_link *link, uint8_t type, uint16_t items, size_t payload);

/* hello.c: what this node says until both know who the other is. */
void cnk_greet_hello(cnk_peer_link *link, cnk_writer *frame);
void cnk_greet_welcome(cnk_peer_link *link, cnk_writer *frame);
void cnk_greet_proof(cnk_peer_link *link, cnk_writer *frame);
void cnk_greet_answer(cnk_peer_link *link, cnk_writer *frame); /* to a node that looks for its cluster */
void cnk_greet_remember(cnk_peer_link *link, const uint8_t *greeting, size_t len); /* proofs are for it, too */
const char *cnk_greet_part(bool dials);
cnk_text cnk_greet_said(const cnk_peer_link *link);

/* greet.c: what the other one says. */
int cnk_greet_take(cnk_peer_link *link, const cnk_frame *frame); /* 0 or EPROTO */

/* trust.c: whether the other node's channel and key count. */
bool cnk_trust_channel(const cnk_peer_link *link);
bool cnk_trust_key(const cnk_peer_link *link);

/* silence.c */
void cnk_peer_link_heard(cnk_peer_link *link); /* bytes have come, and their whole frames are taken */

/* receive.c */
void cnk_peer_link_rest(
    cnk_peer_link *link); /* a large buffer shrinks if nothing has come since the last call. NULL-safe */
void cnk_peer_link_go_on(cnk_peer_link *link); /* there may be room */

#endif
