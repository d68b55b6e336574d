/* The state of a node's listeners and connections. Shard 0's thread owns it, except where a member says otherwise. */
#ifndef CNK_TRANSPORT_TRANSPORT_H
#define CNK_TRANSPORT_TRANSPORT_H

#include "platform/auth/auth.h"
#include "broker/kafka/conn.h"
#include "node/runtime/runtime.h"
#include "platform/base/map.h"
#include "platform/base/metric.h"
#include "platform/conf/bind.h"
#include "platform/net/certificates.h"
#include "platform/net/node_key.h"
#include "platform/net/tls_stream.h"
#include "replication/cluster/keyring.h"

/* Limits. */
enum {
    TRANSPORT_ACCEPTS_MAX = 4,             /* connections taken in one go, so that a storm of them starves nobody */
    TRANSPORT_PUMP_BYTES_MAX = 4 << 20,    /* received from one connection in one go */
    TRANSPORT_SEND_BYTES_MAX = 512 << 10,  /* sent to all connections of a shard in one go */
    TRANSPORT_SEND_SMALL_BYTES = 64 << 10, /* responses up to this size always go */
    TRANSPORT_IOV_MAX = 64,                /* pieces in one send */
    TRANSPORT_ADDRESS_TEXT = 96,
    TRANSPORT_LISTENERS_MAX = CNK_CONF_LISTENERS_MAX + 7,
    TRANSPORT_FRESH_MAX = 512,  /* a shard's connections before their handshake or login; one more ends the oldest */
    TRANSPORT_FRESH_MS = 30000, /* for handshake and login together */
    TRANSPORT_SPARES_MAX = 16,
    TRANSPORT_HTTP_KEPT = 64, /* HTTP connections whose descriptors are not part of `connections_room` */
    TRANSPORT_HELD_MAX = 16,  /* sockets over their address's quota that wait to be closed */
    TRANSPORT_SWEEP_MS = 1000 /* how often idle connections are looked for, while any can be idle */
};

#define TRANSPORT_PROXY_LISTENER "rest-proxy" /* the name of the listener at rest.proxy.port */
#define TRANSPORT_SQL_LISTENER "sql"          /* the name of the listener at sql.port */

/* Why connections were closed; telemetry/metrics.c has their names. */
typedef enum transport_close {
    TRANSPORT_CLOSE_PEER,     /* the peer has closed, or is gone */
    TRANSPORT_CLOSE_PROTOCOL, /* cnk_kafka_why has the reason */
    TRANSPORT_CLOSE_SLOW,
    TRANSPORT_CLOSE_MEMORY,
    TRANSPORT_CLOSE_CUT_OFF,
    TRANSPORT_CLOSE_IDLE,
    TRANSPORT_CLOSE_SHUTDOWN,
    TRANSPORT_CLOSE_LIMIT, /* max.connections, and those of limits.c */
    TRANSPORT_CLOSE_REASONS
} transport_close;

typedef struct cnk_transport cnk_transport;

typedef struct cnk_transport_shard { /* its thread's */
    cnk_transport *transport;
    cnk_runtime_shard *base;
    const chronik_loop *loop; /* base->loop */
    cnk_kafka *kafka;
    cnk_net_tls_group tls;     /* of Kafka's clients and of HTTP's */
    cnk_list conns;            /* transport_conn.link */
    cnk_list fresh;            /* transport_conn.fresh, the oldest first */
    atomic_size_t fresh_count; /* shard 0 reads it, too */
    cnk_list woken;            /* transport_conn.woken: the deferred message has work for them */
    chronik_post defer_post;
    bool defer_posted;
    size_t send_left; /* of this go, once something large has been sent */
    chronik_post send_post;
    bool send_posted;
    chronik_timer *sweep;
    uint64_t sweep_ns; /* the timer's; UINT64_MAX: it is not set */
    bool stormed;      /* many connections were fresh at once, and their memory is still to be given back */
    bool trimming;     /* the job `trim` is giving that memory back */
    chronik_job trim;
    bool closed;
    cnk_counter conn_count, accepted, received_bytes, sent_bytes, closed_for[TRANSPORT_CLOSE_REASONS];
    cnk_kafka_counts counts;
    struct transport_peers *links; /* to other nodes; NULL: a single node */
} cnk_transport_shard;

typedef struct transport_listener {
    const char *name;
    struct {
        int fd;
        chronik_watch *watch;
    } sockets[CNK_CONF_BIND_HOSTS_MAX]; /* one for each address, all with the same port */
    size_t socket_count;                /* 0: closed */
    chronik_address local;              /* of the first socket */
    chronik_timer *retry;               /* after EMFILE, or too many connections in a second */
    cnk_transport *transport;
    enum { LISTENER_KAFKA, LISTENER_HTTP, LISTENER_PEERS, LISTENER_SQL } kind;
    char text[TRANSPORT_ADDRESS_TEXT];
    char title[64]; /* Kafka's name of it; "": it is not for Kafka clients */
    cnk_conf_protocol protocol;
    cnk_kafka_door door;
    char told_host[CNK_CONF_HOST_BYTES];   /* door.host */
    char listed_host[CNK_CONF_HOST_BYTES]; /* in the option `listeners`; "": all addresses, or bind.addr */
    bool inner;                            /* inter.broker.listener.name names it */
    cnk_conf *conf;                        /* the node's options, with this listener's own in their place */
    cnk_net_tls_use tls;
    struct cnk_users *plain_users;     /* of its JAAS line; NULL: none */
    struct cnk_name_rules *name_rules; /* of clients with certificates; NULL: it has no TLS */
} transport_listener;

/* The service that takes the connections of sql.port, and its counts. */
typedef struct transport_sql {
    void (*accept)(void *arg, int fd, const chronik_address *peer);
    void *arg;
    size_t sessions;
    cnk_counter logins, refused_logins, sent_bytes;
} transport_sql;

struct cnk_transport {
    cnk_runtime *rt;
    struct cnk_http_server *http;                         /* gets the connections of HTTP's listeners */
    void (*shard_closed)(const cnk_runtime_shard *shard); /* a draining shard has nothing open; on its thread */
    cnk_transport_shard *shards;
    transport_sql sql;
    _Atomic size_t next_shard; /* for the next connection */

    /* listeners: Kafka's come first, and the first of them is the main one */
    transport_listener listeners[TRANSPORT_LISTENERS_MAX];
    _Atomic size_t listener_count; /* grows when a cluster begins */
    char advertised_host[256];     /* "": each connection's own address */
    uint16_t advertised_port;
    struct cnk_users *users; /* those of sasl.users; NULL: none */
    bool has_users;          /* there are users in sasl.users, or in a JAAS line */
    cnk_conf *tls_conf;      /* the node's options without references, for HTTP and other nodes; NULL: unused */
    cnk_net_certificates *certificates;                      /* NULL: without TLS */
    struct cnk_oauth *providers[CNK_CONF_LISTENERS_MAX + 1]; /* of tokens; the first is HTTP's too */
    size_t provider_count;

    /* clients' connections */
    struct cnk_instances *instances; /* that push their metrics; NULL until the node is open */
    _Atomic uint64_t connections, connections_max;
    atomic_size_t spares;      /* beyond the limit, and not in `connections`: only administrators may keep them */
    uint64_t connections_room; /* for which there are descriptors */
    struct {                   /* limits.c's */
        int64_t per_address, per_second;
        bool has_overrides;
        int64_t accepted; /* in the second that ends at `second_end_ns` */
        uint64_t second_end_ns;
        int held[TRANSPORT_HELD_MAX]; /* sockets over their address's quota */
        size_t held_count;
        chronik_timer *held_timer; /* closes the held sockets; NULL: none are held */
    } limits;
    cnk_map tallies; /* limits.c's: transport_tally, by address or principal; under the runtime's mutex */
    _Atomic uint64_t refused_told_ns, refused_untold; /* when a refusal was last logged; refusals since */

    /* the other nodes */
    cnk_conf_peer peers[CNK_CONF_PEERS_MAX]; /* rt->peer_count of them */
    cnk_secrets secrets;                     /* cluster.secret, or the one that the bootstrap has drawn */
    char drawn_secret[CNK_UUID_TEXT_SIZE];
    cnk_node_key *node_key;        /* NULL: a single node */
    cnk_peer_claim claim;          /* its fingerprint, and the chosen channel; any thread */
    cnk_keyring keyring;           /* the keys that count; the broker updates it */
    struct transport_peers *links; /* shard 0's */
    struct {
        cnk_conf_peer peer;
        uint64_t until_ns;
    } waiting[CNK_CONF_PEERS_MAX]; /* announce.c's; under the runtime's mutex */
    size_t probes;                 /* of foreign_cluster.c, under way; shard 0's */
};

#endif
