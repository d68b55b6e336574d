/* kclient: a client of Kafka's protocol, for Kafka 2.8 and later. It sends the messages of protocol/messages.h.
 *
 *     w->call = (cnk_kclient_call){.node = leader, .lane = 1, .done = fetched, .arg = w};
 *     cnk_kclient_send(client, &w->call, &cnk_fetch_request_message, &request);
 *
 * It connects, logs in, chooses versions and obeys quotas. It sends a request at most once: retries, and the error codes inside a
 * response, are the caller's. A client belongs to the thread of its loop. Callbacks come from the loop, never from within one of
 * these functions, and may call all of them. */
#ifndef CNK_KCLIENT_KCLIENT_H
#define CNK_KCLIENT_KCLIENT_H

#include <chronik/io.h>

#include "broker/kclient/config.h"
#include "broker/kclient/failure.h"
#include "broker/protocol/errors.h"
#include "broker/protocol/messages.h"
#include "platform/base/list.h"

typedef struct cnk_kclient cnk_kclient;
typedef struct cnk_kclient_response cnk_kclient_response;

enum {
    CNK_KCLIENT_ANY_NODE = -1,
    CNK_KCLIENT_VERSION_0 = -1, /* as a call's `version_max` */
    CNK_KCLIENT_TIMEOUT_MS = 30000,
    CNK_KCLIENT_RESPONSE_BYTES = 128 << 20,
    CNK_KCLIENT_REQUEST_BYTES_MAX = 128 << 20,
    CNK_KCLIENT_REQUESTS_MAX = 65536 /* calls of one client */
};

typedef struct cnk_kclient_options { /* all is borrowed until the client has closed */
    const chronik_io *io;
    const chronik_loop *loop;
    const cnk_kclient_config *config; /* finished */
    const char *client_id;            /* unless the properties have client.id; NULL: "chronik" */
    size_t response_bytes_max;        /* 0: CNK_KCLIENT_RESPONSE_BYTES */
    uint32_t setup_timeout_ms;        /* for TLS, versions and login on each connection; 0: 15 s */
    bool interactive; /* for commands: no pauses between dials, and new connections do not ask for the cluster's id */
} cnk_kclient_options;

/* Makes a client, which connects with its first request. ENOMEM; EUNSUPPORTED: the net has no `connect`. */
int cnk_kclient_new(const cnk_kclient_options *options, cnk_kclient **ret_client);
/* Cancels all calls and closes all connections. Once its jobs have ended, it frees the client and calls `closed`, which may be NULL. */
void cnk_kclient_close(cnk_kclient *client, void (*closed)(void *arg), void *arg);

/* ---- requests ----------------------------------------------------------------------------------------------------- */

/* One request and its result. The caller owns it, zeroes it at first, and keeps it in place until `done` begins or it is cancelled. */
typedef struct cnk_kclient_call {
    int32_t node;        /* a broker's id from Metadata or FindCoordinator, or CNK_KCLIENT_ANY_NODE */
    uint32_t lane;       /* any number. Each lane has its own connection to the node, and keeps its requests in order */
    int version_min;     /* the highest version in this range that both sides have is used */
    int version_max;     /* 0: no cap */
    uint32_t timeout_ms; /* includes connecting, but not a quota's pauses. 0: CNK_KCLIENT_TIMEOUT_MS */
    uint64_t only_connection; /* if not 0, the call fails unsent with ECLOSED unless the lane has this connection */
    const cnk_kafka_message *response_message; /* NULL, unless the request is not one of protocol/messages.h */
    void (*done)(struct cnk_kclient_call *call);
    void *arg;

    /* 0, or why there is no response. When a connection ends, all calls of its lane fail, in order.
     *   ECLOSED              no connection, or a lost one       ETIMEDOUT  if it was sent, the connection ends too
     *   ECLUSTERAUTH         TLS or the login has failed        EPROTO     a malformed response
     *   EUNSUPPORTEDVERSION  no version fits the request        ETOOLARGE  the request or the response
     *   ENOTFOUND            the node is unknown: refresh       EINVAL, EAGAIN (too many requests), ENOMEM */
    int status;
    const char *why;     /* address, cause and remedy, in printable characters; "" on success. Valid during `done` */
    bool sent;           /* false: no byte of the request has left, so it has had no effect */
    int version;         /* of the request and the response */
    uint64_t connection; /* the number of its connection, which the client never uses again; 0: it had none */
    const void
        *response; /* the API's cnk_…_response, whose slices point into the receive buffer. Valid during `done` */
    const cnk_kclient_failure *failure; /* `why` in parts; NULL on success. Valid during `done` */

    /* Private. */
    struct cnk_kclient_request *request;
    cnk_list link;
    bool busy;
} cnk_kclient_call;

/* Copies the request, records included, and queues it. Every outcome arrives through `done`. Begin a request with cnk_kafka_defaults.
 * Ignorable fields that the version lacks are dropped, so a Fetch may give both a topic's name and its id. Produce needs acks. */
void cnk_kclient_send(cnk_kclient *client, cnk_kclient_call *call, const cnk_kafka_message *message,
                      const void *request);
/* Opens the lane's connection, unless it is open. The call has no response. */
void cnk_kclient_connect(cnk_kclient *client, cnk_kclient_call *call);
/* Ends a call without `done`; does nothing to an idle one. A request that has begun to leave may still take effect. */
void cnk_kclient_cancel(cnk_kclient *client, cnk_kclient_call *call);
/* Returns whether the call's `done` is still to come. */
static inline bool cnk_kclient_busy(const cnk_kclient_call *call) { return call->busy; }

/* Keeps the response of the running `done` valid until it is freed, which may be after the client. It cannot fail. */
cnk_kclient_response *cnk_kclient_keep(cnk_kclient *client);
/* Frees a kept response. NULL-safe; any thread. */
void cnk_kclient_response_free(cnk_kclient_response *response);

/* Returns the number of the lane's connection, or 0 unless one is open. */
uint64_t cnk_kclient_connection(const cnk_kclient *client, int32_t node, uint32_t lane);
/* Ends the lane's connection. Its calls fail with ECLOSED. */
void cnk_kclient_disconnect(cnk_kclient *client, int32_t node, uint32_t lane);
/* Returns the highest version of a request that both sides have; -1 if there is none, or the lane has no open connection. */
int cnk_kclient_version(const cnk_kclient *client, int32_t node, uint32_t lane, const cnk_kafka_message *message);
/* Returns the newest version of an API that the lane's broker offers, or -1, and gives the oldest. */
int cnk_kclient_offered(const cnk_kclient *client, int32_t node, uint32_t lane, int api_key, int *ret_oldest);
/* Returns a node's address, for any node that of lane 0, or NULL. It is valid until the caller returns to the loop. */
const cnk_kclient_address *cnk_kclient_address_of(const cnk_kclient *client, int32_t node);

/* ---- metadata ----------------------------------------------------------------------------------------------------- */

typedef struct cnk_kclient_partition {
    int32_t leader, leader_epoch; /* -1: none */
    int16_t error;                /* Kafka's code */
} cnk_kclient_partition;

typedef struct cnk_kclient_topic {
    const char *name;
    cnk_uuid id;   /* zero: the broker has no ids */
    int16_t error; /* Kafka's code */
    bool internal;
    int32_t partition_count;
    const cnk_kclient_partition *partitions; /* by index */
    uint64_t claimed_until_ns;
} cnk_kclient_topic;

/* Lets callers share their refreshes of a cached topic: returns true to one of them in each period. */
bool cnk_kclient_claim_refresh(cnk_kclient *client, const char *topic, uint64_t period_ns);

/* Asks any node for the brokers and these topics, or for all topics if `count` is -1. It creates none. The call needs only `done`;
 * its response is a cnk_metadata_response. Every Metadata response updates the cache before `done`. */
void cnk_kclient_refresh(cnk_kclient *client, cnk_kclient_call *call, const char *const *topics, int32_t count);
/* Returns a topic from the cache, or NULL. It is valid until the caller returns to the loop. */
const cnk_kclient_topic *cnk_kclient_topic_find(const cnk_kclient *client, const char *name);
/* Returns the cluster's id, or "" before the first response. Each new connection asks for it. When it changes, the cache is emptied
 * and the other connections end, so a response always comes from the cluster of this id. */
const char *cnk_kclient_cluster_id(const cnk_kclient *client);
/* Returns the node for CreateTopics, or CNK_KCLIENT_ANY_NODE if none is known. */
int32_t cnk_kclient_controller(const cnk_kclient *client);

typedef enum cnk_kclient_key_type { CNK_KCLIENT_GROUP, CNK_KCLIENT_TRANSACTION } cnk_kclient_key_type;
/* Asks any node for a coordinator, and learns its address. The call needs only `done`. Its response is a
 * cnk_find_coordinator_response, with `error_code` and `node_id`. */
void cnk_kclient_find_coordinator(cnk_kclient *client, cnk_kclient_call *call, cnk_kclient_key_type type,
                                  const char *key);

#endif
