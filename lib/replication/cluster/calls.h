/* The link `calls`: operations that one node asks of another, with their records. README.md has the rules.
 *
 *   cnk_calls_send ──── REQUEST ───► hooks.serve
 *   cnk_calls_cancel ── CANCEL ────► hooks.cancelled
 *   done ◄───────────── RESPONSE ─── cnk_calls_answer … hooks.released
 *
 * A message is a head, which is copied, and a payload, which is borrowed. The link checks only the head's CRC.
 *
 * Calls without a payload arrive in the order of sending, and may pass calls with one. Those arrive in order if they
 * have the same stream and tenant. With several shards, only calls with the same stream are sure to share a link.
 *
 * Everything is for the thread of the cluster's loop. No callback runs inside cnk_calls_send, _cancel or _answer, and
 * every callback may use these three. cnk_cluster_stop ends all calls, at both ends, before it returns. */
#ifndef CNK_CLUSTER_CALLS_H
#define CNK_CLUSTER_CALLS_H

#include "replication/cluster/cluster.h"

/* The limits hold for each link. */
#define CNK_CALLS_OPEN_MAX 65536u
#define CNK_CALLS_OPEN_ORDINARY_MAX (CNK_CALLS_OPEN_MAX / 4 * 3) /* the rest is reserved for coordinators */
#define CNK_CALLS_WINDOW_BYTES (8u << 20)                        /* of unanswered payloads; a larger one goes alone */
#define CNK_CALLS_SHARE_BYTES (CNK_CALLS_WINDOW_BYTES / 2)       /* the limit for one stream, and for one tenant */
#define CNK_CALLS_COPY_BYTES 4096u /* payloads up to this size are copied, so that many share one send */
#define CNK_CALLS_BEAT_MS 1000u
#define CNK_CALLS_SILENCE_MS 3500u /* three missed beats end the link */
#define CNK_CALLS_DIAL_MS 5000u    /* calls wait so long for a link */
#define CNK_CALLS_IDLE_MS 60000u

/* A received message, valid during the callback. To keep its bytes, take `memory`, leave NULL, and cnk_free it later. */
typedef struct cnk_calls_message {
    cnk_reader head;
    struct iovec payload;
    void *memory;
} cnk_calls_message;

/* ---- the caller's end ------------------------------------------------------------------------------------------- */

typedef struct cnk_calls_call {
    uint16_t kind;               /* the link only carries it */
    bool coordinator;            /* it may use the reserved calls */
    const struct iovec *payload; /* the array and its bytes are borrowed until the call ends */
    size_t payload_count;
    uint64_t stream, tenant; /* any numbers: the shares that the payload counts against. 0: none */
    /* With an answer, `code` is the other node's. With NULL it is ECLOSED: the link has ended, or could not be made. */
    void (*done)(struct cnk_calls_call *call, int code, cnk_calls_message *answer);
    bool sent;                         /* set by the link. False after the call's end: the node will never see it */
    struct cnk_calls_request *request; /* the link's; NULL unless the call is under way */
} cnk_calls_call;

/* Queues the call, and dials the node if there is no link. A payload waits until the window has room. `head` may be
 * NULL. Returns 0, and `done` follows once unless the call is cancelled. Otherwise nothing is sent:
 *  - ECLOSED: the node is down or unknown, or the cluster has stopped;
 *  - EAGAIN: too many calls are open;
 *  - ETOOLARGE: the message exceeds a frame;
 *  - ENOMEM, or the head's error. */
int cnk_calls_send(cnk_cluster *cluster, int32_t node, const cnk_writer *head, cnk_calls_call *call);
/* Ends the call without `done`. The struct and its payload are free at once. If it was sent, the node is told, and the
 * call counts against the limits until the node has answered. Does nothing if the call is not under way. */
void cnk_calls_cancel(cnk_calls_call *call);

/* ---- the serving end -------------------------------------------------------------------------------------------- */

/* A call of another node. The link owns it. It lives until it is answered and released. */
typedef struct cnk_calls_served {
    int32_t from;
    uint16_t kind;
    void *user; /* for the hooks */
} cnk_calls_served;

typedef struct cnk_calls_hooks {
    /* cnk_calls_answer must follow exactly once, perhaps from inside. */
    void (*serve)(void *arg, cnk_calls_served *call, cnk_calls_message *question);
    /* The caller has cancelled, or the link has ended. Once at most, and only before the answer, which is still due.
     * All calls of a node's old link are cancelled before its new link serves one. */
    void (*cancelled)(void *arg, cnk_calls_served *call);
    /* The borrowed payload of the answer is sent or dropped. */
    void (*released)(void *arg, cnk_calls_served *call);
    void *arg;
} cnk_calls_hooks;

/* Offers the link to other nodes. Call it before the first connection. The hooks are copied. */
void cnk_calls_offer(cnk_cluster *cluster, const cnk_calls_hooks *hooks);
/* Answers the call; `head` may be NULL. Returns true if the payload and its array stay borrowed until `released`.
 * False: the payload is copied or dropped, `call` is gone, and `released` does not follow. If the answer cannot be
 * encoded, the link ends, so that the caller never takes that failure for the operation's. */
bool cnk_calls_answer(cnk_calls_served *call, int code, const cnk_writer *head, const struct iovec *payload,
                      size_t payload_count);

/* ---- for the owner of the connections --------------------------------------------------------------------------- */

/* Sets the function that is called when cnk_calls_wanted becomes true. It may only note that, and may be NULL. */
void cnk_calls_dialler_set(cnk_cluster *cluster, void (*dial)(void *arg, int32_t node), void *arg);
/* Returns whether calls wait for a connection to the node. cnk_peer_link_dialled or cnk_calls_dial_failed should follow. */
bool cnk_calls_wanted(cnk_cluster *cluster, int32_t node);
/* Ends the calls that wait for a connection. */
void cnk_calls_dial_failed(cnk_cluster *cluster, int32_t node);

#endif
