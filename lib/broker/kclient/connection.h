/* The state of a client and of its connections. Private to kclient.
 *
 *     PAUSED ─► DIALING ─► SETUP ─► OPEN ◄─► RENEWING        each ─► DEAD
 *
 * A connection is one attempt at one address. Events only mark it as due; the client's turn then moves it, and calls `done` afterwards.
 * So no callback runs while a connection changes. */
#ifndef CNK_KCLIENT_CONNECTION_H
#define CNK_KCLIENT_CONNECTION_H

#include "broker/kclient/metadata.h"
#include "broker/kclient/request.h"
#include "broker/kclient/sasl.h"
#include "platform/net/socket.h"
#include "platform/net/tls_stream.h"

#define CNK_KCLIENT_MS UINT64_C(1000000)
enum { CNK_KCLIENT_APIS = 128, CNK_KCLIENT_CONNECTIONS_MAX = 4096, CNK_KCLIENT_WHY_BYTES = 1024 };

struct cnk_kclient {
    cnk_kclient_options options;
    cnk_kclient_metadata metadata;
    cnk_kclient_node any;                /* stands for CNK_KCLIENT_ANY_NODE */
    size_t any_index;                    /* of the address that is tried first for it */
    cnk_map lanes;                       /* living connections, by node and lane */
    cnk_list connections, due, finished; /* all that are not freed; those with events; calls whose `done` is next */
    uint64_t last_number;
    size_t call_count;              /* that are busy */
    cnk_kclient_request *delivered; /* these three belong to the call whose `done` runs */
    cnk_kclient_failure failure;
    char why[CNK_KCLIENT_WHY_BYTES];
    chronik_post turn;
    bool turn_posted;
    atomic_bool closing; /* jobs read it too */
    void (*closed)(void *arg);
    void *closed_arg;
};

typedef enum cnk_kclient_state {
    CNK_KCLIENT_PAUSED,
    CNK_KCLIENT_DIALING,
    CNK_KCLIENT_SETUP,
    CNK_KCLIENT_OPEN,
    CNK_KCLIENT_RENEWING,
    CNK_KCLIENT_DEAD
} cnk_kclient_state;

typedef struct cnk_kclient_conn {
    cnk_kclient *client;
    cnk_list link, due_link;
    cnk_kclient_node *node;
    uint32_t lane;
    cnk_kclient_state state;
    uint64_t number; /* 0 until it is open */
    cnk_kclient_address address;
    size_t any_index, any_tries; /* for any node: its address, and how many have failed before it */
    bool to_bootstrap;

    cnk_list waiting, sent; /* requests; the last of `sent` may be written in part */
    uint32_t correlation;
    struct {
        int16_t min, max;
    } versions[CNK_KCLIENT_APIS]; /* max -1: not offered */

    chronik_timer *timer;
    uint64_t expiry_ns; /* no request times out earlier */
    uint64_t setup_deadline_ns, opened_ns, throttled_ns, renewal_ns;

    cnk_net_socket socket;
    cnk_net_tls_group tls;
    bool has_socket, readable, has_received;
    bool login_unused; /* one request follows a renewal, however short the session is */
    bool broken;       /* `failure` ends it at its next move */
    uint8_t head[4];
    size_t received; /* of `head`, or of `response` if there is one */
    cnk_kclient_response *response;

    /* While `working`, the job owns the fields below and reads `address`. */
    chronik_job job;
    bool working;
    int fd;
    cnk_net_tls *context;
    cnk_kclient_sasl sasl;
    cnk_kclient_failure job_failure;

    cnk_kclient_failure failure;
} cnk_kclient_conn;

static inline uint64_t cnk_kclient_now(const cnk_kclient *k) {
    return k->options.loop->ops->now_ns(k->options.loop->self);
}
static inline uint64_t cnk_kclient_lane_key(int32_t node, uint32_t lane) {
    return (uint64_t)(uint32_t)node << 32 | lane;
}
/* Returns the first request of a list, or NULL. */
static inline cnk_kclient_request *cnk_kclient_first(const cnk_list *list) {
    return cnk_list_empty(list) ? NULL : CNK_CONTAINER(list->next, cnk_kclient_request, link);
}

/* ---- connection.c ---- */

/* Asks for a turn of the client. */
void cnk_kclient_wake(cnk_kclient *client);
/* Queues a call's `done`. `failure` is NULL on success. */
void cnk_kclient_finish(cnk_kclient *client, cnk_kclient_call *call, const cnk_kclient_failure *failure);
/* Returns a lane's new connection, which is PAUSED, or NULL without memory. */
cnk_kclient_conn *cnk_kclient_conn_new(cnk_kclient *client, cnk_kclient_node *node, uint32_t lane);
/* Has the connection moved in the client's next turn. */
void cnk_kclient_conn_wake(cnk_kclient_conn *conn);
/* Returns the highest common version within the range, or -1. */
int cnk_kclient_conn_version(const cnk_kclient_conn *conn, const cnk_kafka_message *message, int min, int max);
/* Chooses the request's version, and encodes it. On failure it ends the call, or for a step of the setup the connection, and returns false. */
bool cnk_kclient_conn_encode(cnk_kclient_conn *conn, cnk_kclient_request *request, const void *value);
/* Ends the call of a request, or frees a request that has none. */
void cnk_kclient_conn_finish(cnk_kclient_conn *conn, cnk_kclient_request *request, const cnk_kclient_failure *failure);
/* Closes the connection, and fails its calls. */
void cnk_kclient_conn_end(cnk_kclient_conn *conn, cnk_kclient_failure failure);
/* The same, but calls for any node move on to the next address if this one could not be set up. */
void cnk_kclient_conn_fail(cnk_kclient_conn *conn, cnk_kclient_failure failure);
/* Chooses the address that the connection dials. */
void cnk_kclient_conn_aim(cnk_kclient_conn *conn);
/* Frees a DEAD connection, unless a job still has it. */
void cnk_kclient_conn_reap(cnk_kclient_conn *conn);

/* ---- setup.c ---- */

/* Begins to connect, unless the node's pause or its other dials forbid that yet. */
void cnk_kclient_setup_dial(cnk_kclient_conn *conn);
/* Takes the response to a step of the setup, and begins the next step. */
void cnk_kclient_setup_continue(cnk_kclient_conn *conn, const cnk_kclient_request *request);
/* Logs in again on an OPEN connection that awaits no response (KIP-368). */
void cnk_kclient_setup_renew(cnk_kclient_conn *conn);

/* ---- exchange.c ---- */

/* Receives, ends late requests, sends, and sets the watch and the timer. */
void cnk_kclient_exchange(cnk_kclient_conn *conn);

#endif
