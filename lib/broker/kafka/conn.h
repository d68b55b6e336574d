/* conn: Kafka's protocol over one connection, without I/O. The owner moves bytes; this decides what they mean.
 *
 *     event on the socket, or `wake`: cnk_kafka_conn_turn(c), then
 *         wants = cnk_kafka_conn_wants(c)
 *         CNK_CONN_CLOSE → cnk_kafka_conn_close(c), close the socket
 *         CNK_CONN_SEND  → n = cnk_kafka_conn_send(c, iov, max); sent = writev(…); cnk_kafka_conn_sent(c, sent)
 *         CNK_CONN_RECV  → cnk_kafka_conn_recv_space(c, &p, &len); n = read(p, len); cnk_kafka_conn_recv_added(c, n)
 *         and again until the socket would block; then watch it for what cnk_kafka_conn_wants says.
 *
 * Memory. Bytes are received straight into memory of ours: a chunk that all connections of the shard share, whose whole
 * frames are handled where they lie, or a buffer of the frame's own where it is large, reserved from a budget before
 * its body is read (T5). A request that still needs the bytes after it has begun pins the chunk, and the shard goes on
 * with another one.
 *
 * Order (T3). One request runs at a time, but consecutive Produce requests overlap; answers leave in the order of the
 * requests. While a request waits, bytes are still taken, up to a limit, so that the peer's close is noticed. A Fetch that waits
 * for data is answered early when a request of another kind comes behind it; further Fetches wait for it.
 *
 * Threads: everything belongs to the shard's thread. */
#ifndef CNK_KAFKA_CONN_H
#define CNK_KAFKA_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include <chronik/io.h>

#include "platform/auth/auth.h"
#include "broker/core/broker.h"
#include "platform/base/metric.h"
#include "platform/net/client.h"

typedef struct cnk_kafka cnk_kafka;           /* the protocol's part of one shard */
typedef struct cnk_kafka_conn cnk_kafka_conn; /* one connection */

/* Requests by API and version, counted when their header has been read; what is not offered is not counted. How long they
 * took, from then until their answer was there to be sent. Written by the shard's thread, read by any; it outlives the
 * shard's part. Indices: an API's row, a version. */
enum { CNK_KAFKA_APIS_MAX = 96, CNK_KAFKA_VERSIONS_MAX = 24 };
typedef struct cnk_kafka_counts {
    cnk_counter requests[CNK_KAFKA_APIS_MAX][CNK_KAFKA_VERSIONS_MAX];
    cnk_latency latency[CNK_KAFKA_APIS_MAX];
} cnk_kafka_counts;

/* The API of a row as Kafka names it ("Produce"), *ret_len bytes without a NUL; NULL past the last row. Any thread. */
const char *cnk_kafka_api_name(size_t row, size_t *ret_len);

/* A listener of the cluster that admits anonymous clients from other machines. A new user seems to secure it, and does not. */
typedef struct cnk_kafka_open_port {
    chronik_address asker; /* this connection is not named */
    bool names_clients;    /* the asker may describe the cluster */
    void (*done)(struct cnk_kafka_open_port *port);
    /* the result; zeroed at first */
    int error;
    char text[1024]; /* names the port, the remedy and the anonymous clients; "": no node has such a listener */
    bool bars_users; /* no listener has a login, so no user may be added */
} cnk_kafka_open_port;

typedef struct cnk_kafka_options {
    uint32_t frame_bytes_max;         /* socket.request.max.bytes; a larger frame closes the connection */
    int32_t fetch_bytes_max;          /* fetch.max.bytes; 0: unset */
    uint32_t pipelined_max;           /* Produce requests of one connection that run at a time */
    uint64_t output_bytes_max;        /* unsent answers of one connection; over it no further request begins */
    uint64_t produce_bytes_max;       /* received Produce frames of the shard; a larger frame goes alone */
    uint64_t control_bytes_max;       /* large frames of all other requests, likewise */
    uint32_t frame_bytes_legal;       /* a refused frame up to this size exceeds only the node's memory budget */
    uint32_t frame_bytes_own;         /* the memory budget lets only a Produce frame be larger; 0: no limit */
    uint64_t loan_bytes;              /* such a frame first reserves so much of `lender` */
    struct cnk_memory_pool *lender;   /* borrowed */
    uint32_t chunks_max;              /* shared receive chunks of the shard, pinned ones included */
    uint64_t spare_bytes_max;         /* buffers of large frames that are kept for reuse; one is kept in any case */
    uint64_t session_bytes_max;       /* of all fetch sessions of the shard */
    uint32_t body_timeout_ms;         /* no progress on a frame's body for so long: close */
    uint32_t chunk_bytes;             /* the shared receive chunk */
    const char *advertised_host;      /* NULL or "": each connection's own local address (K10) */
    uint16_t advertised_port;         /* 0: the connection's own local port */
    const char *rack;                 /* NULL: none */
    uint32_t session_slots;           /* fetch sessions of the shard */
    uint64_t session_seed;            /* of their ids */
    cnk_kafka_counts *counts;         /* borrowed; NULL: nothing is counted */
    _Atomic uint64_t *frames_refused; /* counts responses to frames beyond the memory budget; borrowed, or NULL */
    struct cnk_tracer *tracer;        /* borrowed; NULL: no spans are made */
    /* Logins; borrowed, and needed where a door asks for one. */
    const chronik_io *io;             /* its jobs hash passwords */
    const struct cnk_users *users;    /* NULL: none */
    cnk_text login_secret;            /* what salts of unknown names are made from */
    uint32_t login_delay_ms;          /* until the answer to a login that has failed */
    const cnk_authorizer *authorizer; /* borrowed; NULL: everybody may do everything */
    struct {                          /* the options delegation.token.* */
        cnk_text secret;              /* borrowed; empty: there are no delegation tokens */
        int64_t expiry_ms, lifetime_max_ms;
    } delegation;
    struct {                              /* for requests that change the metadata */
        const cnk_authorizer *own;        /* this node's, also if it enforces nothing; borrowed */
        bool (*narrow)(cnk_asker *asker); /* Takes the rights that other nodes refuse; false: none. May be NULL. */
        int32_t (*naming_node)(const cnk_shard *shard, cnk_text user); /* in its sasl.users, or -1. May be NULL. */
    } cluster_rights;
    /* Returns CNK_DONE if no port can be open, ENOMEM, or CNK_PENDING: `done` follows on the thread of `home`. May be NULL. */
    int (*find_open_port)(void *arg, cnk_shard *home, cnk_kafka_open_port *port);
    void *open_port_arg;
    struct cnk_instances *instances; /* clients that push their metrics; borrowed; NULL: none may */
    _Atomic int *log_level;          /* the node's; borrowed; NULL: there is no logger */
    /* Gets the client id of each ApiVersions request, on connections without a login or an authorizer. May be NULL. */
    void (*greeted)(void *arg, cnk_text client_id);
    void *greeted_arg;
} cnk_kafka_options;

#define CNK_KAFKA_OPTIONS_INIT                                                                                         \
    {                                                                                                                  \
        .frame_bytes_max = 104857600, .pipelined_max = 256, .output_bytes_max = UINT64_C(1) << 20,                     \
        .produce_bytes_max = UINT64_C(256) << 20, .control_bytes_max = UINT64_C(256) << 20, .body_timeout_ms = 30000,  \
        .chunk_bytes = 256u << 10, .session_slots = 1000, .chunks_max = 64, .spare_bytes_max = 8u << 20,               \
        .session_bytes_max = 16u << 20                                                                                 \
    }

/* Copies the options and their strings. 0 or ENOMEM. */
int cnk_kafka_new(cnk_shard *shard, const cnk_kafka_options *options, cnk_kafka **ret_kafka);

/* A fetch of this shard finds the buffers of cold reads in use: those who hardly take their answers may have to go. */
void cnk_kafka_crowded(cnk_kafka *kafka);

/* All connections have been closed, and their last operations are done (cnk_kafka_conn_count is 0): ends what outlives
 * them. True: cnk_kafka_free may be called. False: not yet; ask again. */
bool cnk_kafka_quiesce(cnk_kafka *kafka);

/* NULL-safe. After cnk_kafka_quiesce, or where there has never been a connection. */
void cnk_kafka_free(cnk_kafka *kafka);

/* Connections that are open, or closed with an operation under way. */
size_t cnk_kafka_conn_count(const cnk_kafka *kafka);

/* Bytes reserved from the budgets; the least possible when nothing is being received. */
uint64_t cnk_kafka_reserved_bytes(const cnk_kafka *kafka);

typedef struct cnk_kafka_use {     /* of a budget */
    uint64_t limit, used, refused; /* refused: how often somebody had to wait, or to do without */
} cnk_kafka_use;
typedef struct cnk_kafka_stats {
    cnk_kafka_use produce, control, sessions;
} cnk_kafka_stats;
void cnk_kafka_stats_get(const cnk_kafka *kafka, cnk_kafka_stats *ret_stats); /* any thread */

/* A connection that has been accepted. `wake` says that cnk_kafka_conn_wants may have changed; it is called on the
 * shard's thread, from anywhere outside the functions below, at most once until cnk_kafka_conn_wants is called again.
 * It must not close the connection from inside: better, it notes that there is something to do. Addresses and the
 * listener's name are copied. 0 or ENOMEM. */
int cnk_kafka_conn_new(cnk_kafka *kafka, const char *listener, const chronik_address *peer,
                       const chronik_address *local, void (*wake)(void *arg), void *arg, cnk_kafka_conn **ret_conn);

/* What a listener says to all who come through it. */
typedef struct cnk_kafka_door {
    const char *host;        /* that they are told to come to; NULL: that of their connection, … */
    uint16_t port;           /* … and 0: its port */
    const char *listed_host; /* the listener's own, which comes before the connection's address; may be NULL */
    bool login;              /* they log in first */
    unsigned mechanisms_off; /* 1 << cnk_mechanism: these are not offered */
    int64_t login_valid_ms[CNK_MECHANISM_COUNT]; /* connections.max.reauth.ms; 0: as long as the connection */
    const struct cnk_users *plain_users;         /* the only users that PLAIN admits; NULL: it admits all */
    struct cnk_oauth *oauth;                     /* checks tokens; NULL: OAUTHBEARER is not offered */
    struct {
        const char *url; /* advertised.http; "": the advertised host, with the next two */
        uint16_t port;   /* 0: the node has no HTTP port */
        bool tls;
    } http;
} cnk_kafka_door;
/* Borrows the door for the connection's life. Before the first byte is received. */
void cnk_kafka_conn_door(cnk_kafka_conn *conn, const cnk_kafka_door *door);
/* The host by which the client has called us, "" as long as nobody knows: it is told that, where the door names none. Borrowed until the
 * connection is closed. */
void cnk_kafka_conn_called(cnk_kafka_conn *conn, const char *host);
bool cnk_kafka_conn_locked(const cnk_kafka_conn *conn); /* nobody has logged in yet, who has to */

/* Who the client is, and the address that it is told, where the host has accepted the connection. One allocation, texts and all. */
typedef struct cnk_kafka_guest {
    cnk_text principal; /* "User:alice" */
    cnk_text host;
    uint16_t port;
    chronik_address source; /* for ACLs; the connection's peer may be a label */
    char texts[];
} cnk_kafka_guest;
/* Takes the guest. Before the first byte is received. */
void cnk_kafka_conn_guest(cnk_kafka_conn *conn, cnk_kafka_guest *guest);
/* Returns the client's address as ACLs see it. */
cnk_text cnk_kafka_conn_source(const cnk_kafka_conn *conn);

/* The client has proved who it is: "User:" and this name, once. Without a login: before the first byte is received. ENOMEM. */
int cnk_kafka_conn_known(cnk_kafka_conn *conn, cnk_text name);
cnk_text cnk_kafka_conn_user(const cnk_kafka_conn *conn); /* that principal; p NULL: none */

/* Returns the connection's traffic. It counts its requests there, and the owner adds the bytes. */
cnk_net_traffic *cnk_kafka_conn_traffic(cnk_kafka_conn *conn);
/* Returns the connection as the list of clients shows it, with borrowed texts. The owner knows about TLS, and whether the client is admitted. */
cnk_net_client cnk_kafka_conn_client(const cnk_kafka_conn *conn);

/* Before the close: the peer has ended the connection, or is gone. Only then do the records that it has locked as a
 * member of a share group use up an attempt. */
void cnk_kafka_conn_peer_left(cnk_kafka_conn *conn);
/* Cancels what waits. The handle is gone; memory lives on until operations under way are done. NULL-safe. */
void cnk_kafka_conn_close(cnk_kafka_conn *conn);

/* Whether closing now would leave the peer in no doubt: no answer is unsent, and nothing runs but fetches, which it can
 * ask again. For a node that stops. */
bool cnk_kafka_conn_settled(const cnk_kafka_conn *conn);

/* A new turn: a number of requests may begin, and those that wait do. Where they are used up (CNK_CONN_TURN), the owner lets
 * others have their turn before he calls it again. One who never does sets no limit. */
void cnk_kafka_conn_turn(cnk_kafka_conn *conn);

enum {
    CNK_CONN_RECV = 1,  /* there is room for bytes */
    CNK_CONN_SEND = 2,  /* there are bytes to send */
    CNK_CONN_CLOSE = 4, /* all is said (a malformed or oversized frame, acks=0 that failed, silence): close now */
    CNK_CONN_TURN = 8   /* the turn is over */
};
unsigned cnk_kafka_conn_wants(cnk_kafka_conn *conn);

typedef enum cnk_kafka_why { /* CNK_CONN_CLOSE */
                             CNK_KAFKA_FINE,
                             CNK_KAFKA_PROTOCOL, /* malformed, too large, not offered; or acks=0 that failed */
                             CNK_KAFKA_SLOW,     /* no progress on a request's body */
                             CNK_KAFKA_MEMORY,   /* none is left */
                             CNK_KAFKA_NO_FIT,   /* a request exceeds the memory budget */
                             CNK_KAFKA_CUT_OFF   /* the client is to ask another node */
} cnk_kafka_why;
cnk_kafka_why cnk_kafka_conn_why(const cnk_kafka_conn *conn);
/* Where that is a request that is not offered or has too many elements, or a login that has failed: who wanted what, in at most
 * CNK_KAFKA_REFUSED_TEXT bytes. Else false. */
#define CNK_KAFKA_REFUSED_TEXT 256
bool cnk_kafka_conn_refused(const cnk_kafka_conn *conn, char *text, size_t size);

/* Room for received bytes; len > 0. To be filled, in whole or in part, and reported before anything else happens on
 * this shard. False: not now. */
bool cnk_kafka_conn_recv_space(cnk_kafka_conn *conn, void **ret_space, size_t *ret_len);
/* So many bytes (0 is fine) were put there. Handles all the frames that are whole. */
void cnk_kafka_conn_recv_added(cnk_kafka_conn *conn, size_t len);

/* The bytes to send next, at most `max` pieces; the memory is valid until they are reported sent. Returns the number of
 * pieces, 0: nothing to send now. */
int cnk_kafka_conn_send(cnk_kafka_conn *conn, struct iovec *iov, int max);
void cnk_kafka_conn_sent(cnk_kafka_conn *conn, size_t len);

#endif
