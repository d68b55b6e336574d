/* cluster: carries messages between nodes, and founds a cluster.
 *
 * Nothing here knows a socket: the connections' owner moves bytes, as for Kafka's clients (kafka/conn.h). Each node opens two
 * connections to each other one, and sends on its own alone: `fast` for what is small, or urgent, `bulk` for data. A third one,
 * `calls`, is opened on demand, and carries its own answers (calls.h).
 *
 *     transport/peer.c ─ bytes ─► cnk_peer_link ─ messages ─► replicas, and the hooks below
 *                 ◄─ bytes ─          ◄─ messages ─ cnk_cluster_send, _call, _answer, _lead
 *
 * A lost connection is reported: replicas hear that the member is unreachable, and callers that nobody knows what has become
 * of their call.
 *
 * Threads: each shard has a cnk_cluster, for the thread of its loop. pairs.h and roster.h say how they work together. */
#ifndef CNK_CLUSTER_CLUSTER_H
#define CNK_CLUSTER_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include <chronik/io.h>

#include "platform/base/bytes.h"
#include "platform/base/list.h"
#include "replication/cluster/found.h"
#include "replication/meta/meta.h"
#include "replication/replica/delays.h"
#include "replication/replica/ranges.h"
#include "replication/replica/replica.h"
#include "storage/wal/wal.h"

/* Named limits (T8). */
#define CNK_CLUSTER_NODES_MAX CNK_META_NODES_MAX
#define CNK_CLUSTER_FRAME_BYTES_MAX (UINT32_C(300) << 20) /* one batch, and what stands around it */
#define CNK_CLUSTER_FRAME_BYTES (1u << 20)                /* of data that are put into one frame */
#define CNK_CLUSTER_MESSAGES_MAX 100000u                  /* that wait for one connection; more are lost */
#define CNK_CLUSTER_BEAT_MS 100
#define CNK_CLUSTER_SILENCE_MS 2000  /* without a beat for so long a node counts as down */
#define CNK_CLUSTER_SILENT_BEATS 10u /* missed beats, after which sleeping groups are told */
#define CNK_CLUSTER_REDIAL_BEATS                                                                                       \
    50u /* then connections are made anew: TCP would wait up to two minutes between its tries */
#define CNK_CLUSTER_LISTED_BEATS                                                                                       \
    90u /* then clients are not told of the node any more; as Kafka's session of a broker */
#define CNK_CLUSTER_STRANGER_MS 5000

typedef struct cnk_cluster cnk_cluster;
typedef struct cnk_peer_link cnk_peer_link;

typedef enum cnk_peer_link_class {
    CNK_PEER_LINK_FAST,
    CNK_PEER_LINK_BULK,
    CNK_PEER_LINK_CALLS,
    CNK_PEER_LINK_CLASSES
} cnk_peer_link_class;

/* A question of another node's, for the answer. */
typedef struct cnk_asked {
    int32_t from;
    uint32_t id;
    uint32_t link; /* the number of the connection on which it came */
    uint16_t kind;
    bool data;     /* the answer is large: it goes where data go */
    uint8_t shard; /* the shard that has asked */
} cnk_asked;

/* A node's state, as its beats tell it. Nodes tell each other these numbers. */
typedef enum cnk_disk_state { CNK_DISK_WELL, CNK_DISK_HUNG, CNK_DISK_FULL, CNK_DISK_FAILED } cnk_disk_state;
enum {
    CNK_DOUBT_UNSURE = 4,  /* it may have lost synced entries of a partition without a leader, or is still starting */
    CNK_DOUBT_DAMAGED = 8, /* a replica of a partition is damaged */
    CNK_DOUBT_OLDER = 16   /* it has lost synced data, so the partitions that are only there are halted */
};
typedef struct cnk_condition {
    uint8_t disk;        /* a cnk_disk_state */
    uint16_t level;      /* the newest that it knows of the feature `cluster` */
    uint8_t headroom;    /* a cnk_headroom, while the disk is full */
    bool unwritable;     /* the full disk refuses votes and trims, too */
    uint32_t release;    /* its CHRONIK_VERSION_NUMBER; 0: unknown, and so is the free space */
    int64_t free_bytes;  /* on its disk; -1: unknown */
    uint64_t disk_bytes; /* 0: unknown */
    bool has_store;      /* it was started with an object store */
    bool lacks_store;    /* it cannot read the records that are in the cluster's */
    bool starting;       /* it accepts no clients yet */
    bool stopping;       /* it has begun to stop in order; this stays until its next process beats */
    uint8_t doubts;      /* CNK_DOUBT_… */
    cnk_uuid store_id;   /* of its own, until the metadata has recorded one; zero: unknown */
    cnk_delay delay;
    bool has_clock;         /* it has told its wall clock, */
    int64_t clock_base_ms;  /* which is so far ahead of this node's monotonic clock */
    uint64_t reclaim_bytes; /* that it frees by itself if its disk needs them (tier/space.h) */
} cnk_condition;

typedef struct cnk_cluster_hooks {
    cnk_replica *(*replica)(void *arg, uint64_t stream);    /* NULL: it is not here */
    void (*unreachable)(void *arg, uint64_t member);        /* never from inside a function of this header */
    void (*gone)(void *arg, uint64_t member);               /* its process has ended */
    void (*silent)(void *arg, uint64_t member, bool first); /* its beats do not come */
    void (*back)(void *arg, uint64_t member);
    /* Another node wants something: cnk_cluster_answer, now or later. The question is borrowed for the call. */
    void (*asked)(void *arg, const cnk_asked *asked, cnk_reader question);
    void (*led)(void *arg, uint64_t stream, cnk_leader leader, const cnk_meta_list *out_of_sync); /* by another node */
    void (*met)(void *arg, int32_t node); /* it can be told things from now on */
    void (*up)(void *arg, int32_t node, bool up);
    void (*beat)(void *arg, int32_t node, uint64_t version); /* the metadata that it goes by */
    cnk_founding (*founding)(void *arg);                     /* what this node has written down */
    bool (*knows)(void *arg, const cnk_voter *who);          /* is that the node's directory, as far as is known? */
    bool (*names)(void *arg, const cnk_voter *who);          /* like `knows`, but an unknown node is not believed */
    /* Records that all nodes prove their identity. True: it is stored, and a node without a proof is refused from now
     * on. */
    bool (*proved)(void *arg);
    void (*says)(void *arg, const cnk_stranger *node); /* a node that has come here says where it is reached */
    void (*notice)(void *arg, int code, const char *text);
    void (*damaged)(void *arg, uint64_t stream);      /* entries that were to be sent cannot be read */
    uint64_t (*synced)(void *arg);                    /* how far this node's log is durable; it never goes back */
    void (*older)(void *arg, int32_t node);           /* that node has heard of more before this start. Told once */
    void (*acknowledged)(void *arg, uint64_t stream); /* a member has answered an APPEND. May be NULL */
    /* Reads of files are under way, which a stop waits for. */
    void (*hold)(void *arg);
    void (*release)(void *arg);
    uint32_t (*message_bytes)(void *arg); /* the most bytes of entries in one APPEND */
    void *arg;
    /* Both may be NULL. Has a recovery given that directory up? And: the node says that one has given up this node's. */
    bool (*is_dismissed)(void *arg, const cnk_voter *who);
    void (*dismissed)(void *arg, int32_t node);
    /* Only if a node has several shards. The first two are `unreachable` and `silent` for one of the member's shards. */
    void (*pair_unreachable)(void *arg, uint64_t member, cnk_range range);
    void (*pair_silent)(void *arg, uint64_t member, cnk_range range, bool first);
    void (*changed)(void *arg); /* the roster has changed, or a pair is up. It may only note that */
    /* Both may be NULL. The node says that another process runs on a copy of this directory. And: cnk_cluster_withhold has ended. */
    void (*twin)(void *arg, int32_t node);
    void (*resumed)(void *arg);
    /* Both may be NULL. Does this node vouch that its log has all records of the partitions that are only here? And, on shard 0:
     * another node knows that it has vouched for a longer log before this start. That is told again and again. */
    bool (*vouches)(void *arg);
    void (*lacks)(void *arg);
    /* Both may be NULL, and are called on shard 0. Do only recorded keys count? If so: is this the directory's key? */
    bool (*has_keyring)(void *arg);
    bool (*knows_key)(void *arg, const cnk_uuid *directory, const cnk_uuid *key);
} cnk_cluster_hooks;

typedef struct cnk_cluster_options {
    const chronik_io *io;
    const chronik_loop *loop;
    cnk_wal *wal;
    cnk_uuid cluster_id;
    cnk_voter self;
    cnk_voters nodes; /* with this one */
    cnk_stranger at;  /* where the others reach it; host "": as their lists say */
    cnk_secrets secrets;
    bool proofs;          /* nodes without one are refused */
    cnk_peer_claim claim; /* this node's key and choice; the hook tells whether it has a keyring */
    bool has_store;
    bool starting;  /* its first beats say so, */
    uint8_t doubts; /* and have these */
    cnk_cluster_hooks hooks;
    cnk_range range;             /* this shard's */
    cnk_cluster *first;          /* shard 0's, which outlives the others; NULL on shard 0 */
    struct cnk_run_clock *clock; /* the shard's, which gets a pulse with each beat; may be NULL */
} cnk_cluster_options;

/* Makes a shard's cluster, copies the options, and starts its timer. Returns 0 or ENOMEM. */
int cnk_cluster_new(const cnk_cluster_options *options, cnk_cluster **ret_cluster);
/* Stops and frees the cluster. Its links must be closed, and no read may be under way. NULL-safe. */
void cnk_cluster_free(cnk_cluster *cluster);
/* Ends all calls under way, and stops the timer. It may be called again. */
void cnk_cluster_stop(cnk_cluster *cluster);

/* Adds a node or sets its directory, so that its connections are accepted. A directory of zero removes the node.
 * Returns ETOOLARGE if there are too many. */
int cnk_cluster_node_set(cnk_cluster *cluster, const cnk_voter *who);
/* Returns whether this is another node that was set, and is not gone. */
bool cnk_cluster_has(const cnk_cluster *cluster, int32_t node);
/* Gives the empty directory that has asked to join under this node's id within CNK_CLUSTER_STRANGER_MS. Returns false
 * if there is none. */
bool cnk_cluster_stranger(const cnk_cluster *cluster, int32_t node, cnk_stranger *ret_stranger);
/* Notes that an empty directory has asked to join. A full table forgets the one that was heard longest ago. */
void cnk_cluster_stranger_heard(cnk_cluster *cluster, const cnk_stranger *who);
/* Returns when an empty directory has last asked under this id, or 0. */
uint64_t cnk_cluster_stranger_heard_ns(const cnk_cluster *cluster, int32_t node);
/* Gives the entry at `place`, which is below CNK_CLUSTER_NODES_MAX. Returns false if it is unused, or older than
 * CNK_CLUSTER_STRANGER_MS. */
bool cnk_cluster_stranger_at(const cnk_cluster *cluster, size_t place, cnk_stranger *ret_stranger);

/* ---- what is sent ------------------------------------------------------------------------------------------------- */

/* Queues a Raft message for another node, or drops it if it cannot be sent. It serves as
 * cnk_replica_shard_options.send. */
void cnk_cluster_send(cnk_cluster *cluster, cnk_replica *replica, const chronik_raft_message *message);

/* Sends an APPEND whose entries are not in the log any more: their rows, and all payloads, one after the other.
 * ECLOSED, ENOMEM; ENOSPC: the node is full. One without entries does not overtake the others. */
int cnk_cluster_fill(cnk_cluster *cluster, uint64_t stream, const chronik_raft_message *append,
                     const cnk_wal_place *rows, const uint8_t *payloads, size_t payload_bytes);

typedef struct cnk_cluster_call { /* the caller's, until `done` */
    cnk_list node;
    uint32_t id;
    struct cnk_peer *peer;    /* the peer that was asked */
    uint32_t tick, bulk_link; /* the tick and the bulk link at the time of asking */
    /* 0 or an error of the other node's, and its answer; ECLOSED: nobody knows what has become of it. */
    void (*done)(struct cnk_cluster_call *call, int code, cnk_reader answer);
} cnk_cluster_call;

/* Asks another node. Returns 0, and `done` follows later; or ECLOSED if the node is not connected, ENOMEM or ETOOLARGE.
 * Shard 0 asks shard 0; another shard asks any. */
int cnk_cluster_ask(cnk_cluster *cluster, int32_t node, uint16_t kind, const cnk_writer *question,
                    cnk_cluster_call *call);
/* Asks like cnk_cluster_ask, about a stream of this shard. The question goes to the stream's shard on that node. */
int cnk_cluster_ask_about(cnk_cluster *cluster, int32_t node, uint64_t stream, uint16_t kind,
                          const cnk_writer *question, cnk_cluster_call *call);
/* Returns whether the large answer of an open call is lost. A slow connection alone never makes it so. */
bool cnk_cluster_answer_is_lost(const cnk_cluster_call *call);
/* Answers another node's question, and copies `answer`, which may be NULL. It does nothing if the question's connection
 * has ended. */
void cnk_cluster_answer(cnk_cluster *cluster, const cnk_asked *asked, int code, const cnk_writer *answer);

/* As an epoch, this says that the node does not lead. */
#define CNK_CLUSTER_RESIGNED (-2)
/* Tells `node`, or all nodes with -1, that this node leads the stream since the epoch. Nodes without a connection are
 * skipped. */
void cnk_cluster_lead(cnk_cluster *cluster, int32_t node, uint64_t stream, int32_t epoch,
                      const cnk_meta_list *out_of_sync);
/* Sets this node's condition, and sends a beat with it at once. */
void cnk_cluster_condition_set(cnk_cluster *cluster, cnk_condition own);
/* Sets the delay in this node's condition. The next beat tells it. */
void cnk_cluster_delay_set(cnk_cluster *cluster, cnk_delay own);
/* Returns a node's condition as it was heard last, or zeros for an unknown node. */
cnk_condition cnk_cluster_condition(const cnk_cluster *cluster, int32_t node);
/* Returns this node's claim, or the one with which another node has last answered it. Zeros for an unknown node. Shard
 * 0's thread. */
cnk_peer_claim cnk_cluster_claim(const cnk_cluster *cluster, int32_t node);
/* Returns whether a connection to or from that node is in clear text. Shard 0's thread. */
bool cnk_cluster_speaks_clear_text(const cnk_cluster *cluster, int32_t node);
/* Returns whether the node is up and its disk is full. */
bool cnk_cluster_full(const cnk_cluster *cluster, int32_t node);
/* Sets the version of the metadata that this node uses, and sends a beat if it has changed. */
void cnk_cluster_version(cnk_cluster *cluster, uint64_t version);

/* Returns whether the node is up. This node always is. */
bool cnk_cluster_up(const cnk_cluster *cluster, int32_t node);
/* Returns whether clients are told of the node: it is up, or was within CNK_CLUSTER_LISTED_BEATS. */
bool cnk_cluster_listed(const cnk_cluster *cluster, int32_t node);
/* Returns whether the node's port has refused a connection, so its process has ended. */
bool cnk_cluster_ended(const cnk_cluster *cluster, int32_t node);
/* Returns whether the node runs on its own directory, but has refused this one within the last seconds. */
bool cnk_cluster_answers(const cnk_cluster *cluster, int32_t node);
/* Lists the other nodes, also those that the metadata here does not name yet. Returns how many. */
size_t cnk_cluster_others(const cnk_cluster *cluster, int32_t ret_nodes[CNK_CLUSTER_NODES_MAX]);
/* Resumes the links that wait for room in the WAL. */
void cnk_cluster_writable(cnk_cluster *cluster);
/* Returns true if this node has stood still, and must acknowledge nothing until the others have answered it. The hook
 * `resumed` follows. */
bool cnk_cluster_withhold(cnk_cluster *cluster);
/* Returns a node whose answer the acknowledgements wait for since a pause, or -1. Shard 0's thread. */
int32_t cnk_cluster_awaited(const cnk_cluster *cluster);
/* Returns whether each other node has compared this start with the last one, or has refused a connection. */
bool cnk_cluster_all_compared(const cnk_cluster *cluster);

/* ---- connections -------------------------------------------------------------------------------------------------- */

/* Makes the link for a connection that this node has dialled. Returns 0, ENOMEM, or ENOTFOUND if the node has left the
 * cluster. `wake` is called when the link can send, can read again, or is over, and may only note that. The functions
 * of this section wake only other links than their own. */
int cnk_peer_link_dialled(cnk_cluster *cluster, int32_t node, cnk_peer_link_class class_, void (*wake)(void *arg),
                          void *arg, cnk_peer_link **ret_link);
/* Makes the link for an accepted connection. `wake` is as for cnk_peer_link_dialled. Returns 0 or ENOMEM. */
int cnk_peer_link_accepted(cnk_cluster *cluster, void (*wake)(void *arg), void *arg, cnk_peer_link **ret_link);
/* Sets the address of an accepted link's peer, for the log. It is borrowed until the close. */
void cnk_peer_link_source_set(cnk_peer_link *link, const char *ip);
/* Sets how the link's connection is protected; at first it is in clear text. Call it before any byte is added. */
void cnk_peer_link_protection_set(cnk_peer_link *link, cnk_protection protection);
/* Returns the channel on which to dial the node after this link, which has ended. Shard 0's thread. */
cnk_channel cnk_peer_link_next_channel(const cnk_peer_link *link);
/* Frees the link, and drops the messages that waited for it. The caller closes the socket. */
void cnk_peer_link_close(cnk_peer_link *link);
/* Notes that the node refuses connections: no process listens there any more. */
void cnk_cluster_refused(cnk_cluster *cluster, int32_t node);

/* Fills up to `max` pieces with the bytes to send next. Returns their number, or 0 if there is nothing to send. */
int cnk_peer_link_send(cnk_peer_link *link, struct iovec *iov, int max);
/* Notes that the first `len` bytes of those pieces were sent. */
void cnk_peer_link_sent(cnk_peer_link *link, size_t len);
/* Gives the buffer to receive into. Returns false if nothing is to be read for now. */
bool cnk_peer_link_space(cnk_peer_link *link, void **ret_to, size_t *ret_len);
/* Notes that `len` bytes were received into that buffer, and handles the whole frames. */
void cnk_peer_link_added(cnk_peer_link *link, size_t len);
/* Returns the node that has opened this link `fast`, and has proved the secret on it. -1 for all other links. */
int32_t cnk_peer_link_proven_dialler(const cnk_peer_link *link);
/* Returns whether the greeting is complete: the other node has named itself, with a proof if one is needed. */
bool cnk_peer_link_known(const cnk_peer_link *link);
/* Returns whether the link must be closed, for example because the peer is refused or breaks the protocol. */
bool cnk_peer_link_over(const cnk_peer_link *link);

#endif
