/* What the files of lib/node share. README.md draws the life of a node. */
#ifndef CNK_NODE_INTERNAL_H
#define CNK_NODE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <chronik/io.h>
#include <chronik/io_posix.h>
#include <chronik/node.h>
#include <chronik/node_loop.h>

#include "auth/auth.h"
#include "base/list.h"
#include "base/map.h"
#include "base/metric.h"
#include "base/process.h"
#include "base/uuid.h"
#include "broker/broker.h"
#include "cluster/found.h"
#include "conf/conf.h"
#include "io/event.h"
#include "kafka/conn.h"
#include "io/gate.h"
#include "store/store.h"
#include "tls/tls.h"
#include "wal/wal.h"

/* Limits. */
enum {
    NODE_ACCEPTS_MAX = 4,          /* connections taken in one go, so that a storm of them starves nobody */
    NODE_PUMP_BYTES_MAX = 4 << 20, /* received from one connection in one go, likewise */
    NODE_SEND_BYTES_MAX =
        512 << 10, /* sent to all connections of a shard in one go, likewise; but small answers always go */
    NODE_SEND_SMALL_BYTES = 64 << 10,
    NODE_IOV_MAX = 64, /* pieces in one send */
    NODE_ADDRESS_TEXT = 96,
    NODE_LISTENERS_MAX = CNK_CONF_LISTENERS_MAX + 4,
    NODE_FRESH_MAX =
        512, /* connections of a shard on which a handshake or a login is to come; one more ends the oldest */
    NODE_FRESH_MS = 30000,       /* for both */
    NODE_DESCRIPTORS_KEPT = 256, /* besides packs and files of the log: HTTP, listeners, loops, files on their way */
    NODE_SWEEP_MS = 1000         /* how often idle connections are looked for, while there are any that can be idle */
};

/* ---- config.c ---------------------------------------------------------------------------------------------------- */

const cnk_conf *cnk_config_conf(const chronik_config *config);

/* ---- queue.c ----------------------------------------------------------------------------------------------------- */

struct chronik_event {
    cnk_list link;
    int type, error, level;
    int64_t a, b, time_ms;
    void *opaque;
    uint32_t process;                             /* which got it; 0: not told */
    const char *text;                             /* what it points to is release's business */
    void (*release)(struct chronik_event *event); /* gives back the event's memory */
    struct cnk_fetched *fetched;                  /* of a FETCHED: its data */
    const struct node_row *row;                   /* of one without a call: its offsets; else NULL */
};

/* Never fails; the queue owns the event from now on. Any thread. queue NULL, here and below: nobody wants to know. Whoever is
 * going to push holds the queue until then: its owner may have freed it, and then the event is freed at once. */
void cnk_queue_push(chronik_queue *queue, chronik_event *event);
void cnk_queue_hold(chronik_queue *queue);
bool cnk_queue_forked(const chronik_queue *queue); /* it is the parent's */
void cnk_queue_let_go(chronik_queue *queue);
/* A queue for the one event of a call that waits: it has no descriptor. */
int cnk_queue_new_waiter(chronik_error *err, chronik_queue **ret_queue);
chronik_event *cnk_queue_wait(chronik_queue *waiter);
/* A log line: allocated, counted against CHRONIK_QUEUE_LOGS_MAX. Any thread. */
void cnk_queue_log(chronik_queue *queue, int level, int64_t time_ms, const char *text);

/* ---- directory.c ------------------------------------------------------------------------------------------------- */

typedef struct cnk_identity {
    int32_t node_id;
    cnk_uuid directory_id, cluster_id;
    cnk_uuid key;  /* that directory_id is made of; zero: it is of none */
    bool log_made; /* wal/ has held a log */
    /* The first start of a release in which records expire, Unix time; 0: one has made the directory; -1: not noted yet. */
    int64_t expiring_since_ms;
    cnk_founding founding; /* of the cluster that it belongs to, if any */
    char self[280];        /* its entry of a list of nodes, where it has begun the cluster without one; else empty */
    uint32_t recoveries;   /* from a copy in the object store, so far */
} cnk_identity;

/* Makes the directory where it is missing, and locks it. EBUSY, EINVAL (it is Kafka's), EIO. */
int cnk_directory_lock(const chronik_io *io, const char *path, chronik_error *err, chronik_file **ret_lock);

/* Makes the directory where it is missing, locks it, and reads or writes its identity; node_id -1: the directory's, or
 * 1 where it is new. *ret_lock is closed by the
 * caller at the very end. EBUSY, EINVAL (another node's directory), ECORRUPT, EIO. */
int cnk_directory_take(const chronik_io *io, const char *path, int32_t node_id, chronik_error *err,
                       chronik_file **ret_lock, cnk_identity *ret_identity);
/* Before the log is opened. ECORRUPT: there was one, and it is missing. */
int cnk_directory_log_check(const chronik_io *io, const char *path, const cnk_identity *identity, chronik_error *err);
/* After the log has been opened, with a file in it: notes that there is one, and since when records expire, unless that has been
 * noted. */
int cnk_directory_log_note(const chronik_io *io, const char *path, cnk_identity *identity, int64_t now_ms,
                           chronik_error *err);
/* Before the first feature of the metadata (meta/features.c): releases that know none refuse the directory from then on. */
int cnk_directory_features_note(const chronik_io *io, const char *path, chronik_error *err);
/* What has become of the founding: written, durable, and in the identity. */
int cnk_directory_found(const chronik_io *io, const char *path, cnk_identity *identity, const cnk_founding *founding,
                        chronik_error *err);

/* The identity of a directory that has been made from a copy: the copied one's text, but for the number of recoveries. */
int cnk_directory_recovered(const chronik_io *io, const char *path, const char *copied, uint32_t recoveries,
                            chronik_error *err);
#define CNK_DIRECTORY_RECOVERING "recovering" /* a file that is there until then */

/* ---- recover.c ---------------------------------------------------------------------------------------------------- */

/* Where recover.from asks for it, and the data directory is empty: makes it from the newest copy there. */
int cnk_node_recover(chronik_node *node, chronik_error *err);
#define CNK_TIME_TEXT 32
const char *cnk_node_time_text(int64_t ms, char ret_text[CNK_TIME_TEXT]); /* Unix time, for people */

/* Gives a directory that nobody knows yet another id, which is made of a key. */
int cnk_directory_key(const chronik_io *io, const char *path, cnk_identity *identity, chronik_error *err);

/* ---- advertised.c ------------------------------------------------------------------------------------------------ */

/* "host", "host:port", "[v6]:port". Port 0: none was given. EINVAL. */
int cnk_node_advertised_parse(const char *text, char *host, size_t size, uint16_t *ret_port, chronik_error *err);

/* ---- a shard of the node ----------------------------------------------------------------------------------------- */

/* Why connections were closed; metrics.c has their names. */
typedef enum node_close {
    NODE_CLOSE_PEER,     /* it has closed, or is gone */
    NODE_CLOSE_PROTOCOL, /* cnk_kafka_why */
    NODE_CLOSE_SLOW,
    NODE_CLOSE_MEMORY,
    NODE_CLOSE_CUT_OFF,
    NODE_CLOSE_IDLE,
    NODE_CLOSE_SHUTDOWN,
    NODE_CLOSE_LIMIT, /* max.connections, and those of limits.c */
    NODE_CLOSE_REASONS
} node_close;

enum { NODE_HELD_MAX = 16 };

typedef struct node_shard {
    chronik_node *node;
    size_t index;
    const chronik_loop *loop, *host_loop; /* host_loop: as given; NULL: own_loop */
    cnk_event_loop *own_loop;             /* NULL on a host's loop */
    pthread_t thread;
    bool has_thread;
    cnk_shard *broker;
    cnk_kafka *kafka;
    cnk_list conns;            /* node_conn.link */
    cnk_list fresh;            /* node_conn.fresh, the oldest first */
    atomic_size_t fresh_count; /* shard 0 reads it, too */
    size_t secure_count;       /* secure.c's: what is still to be freed */
    cnk_list woken;            /* node_conn.woken: something to do for them in the deferred message */
    cnk_list calls;            /* node_call.link: begun, and not answered yet */
    cnk_list consumers;        /* chronik_consumer.link */
    cnk_list departing;        /* likewise: detached, with calls to their groups under way */
    chronik_post defer_post, stop_post, close_post;
    chronik_post down_post; /* to shard 0: nothing is open here any more */
    bool defer_posted;
    size_t send_left; /* of this go, once something large has been sent */
    chronik_post send_post;
    bool send_posted;
    chronik_timer *sweep, *tick;
    uint64_t sweep_ns; /* the timer's; UINT64_MAX: it is not set */
    bool stormed;      /* many connections were fresh at once, and their memory is still to be given back */
    bool trimming;     /* which this job does */
    chronik_job trim;
    bool draining, closed;
    cnk_counter conn_count, accepted, received_bytes, sent_bytes, closed_for[NODE_CLOSE_REASONS];
    cnk_kafka_counts counts;
} node_shard;

/* The message that makes a node stop, and what it says; under the node's mutex. */
typedef struct node_stopper {
    chronik_post post;
    chronik_node *node;
    int deadline_ms;
    bool posted;
} node_stopper;

typedef struct node_listener {
    const char *name;
    int fd;
    chronik_address local;
    chronik_watch *watch;
    chronik_timer *retry; /* after EMFILE, or too many connections in a second */
    bool failing;         /* which has been told */
    chronik_node *node;
    enum { LISTENER_KAFKA, LISTENER_HTTP, LISTENER_PEERS } kind;
    char text[NODE_ADDRESS_TEXT];
    char title[64]; /* Kafka's name of it; "": it is not for Kafka clients */
    cnk_conf_protocol protocol;
    cnk_kafka_door door;
    char told_host[CNK_CONF_HOST_BYTES]; /* door.host */
} node_listener;

typedef struct node_tls node_tls; /* what a node shows, in one of its certificates' uses */
typedef enum node_tls_use {
    NODE_TLS_CLIENTS, /* on all listeners */
    NODE_TLS_NODES,   /* to nodes that come */
    NODE_TLS_DIALS,   /* to nodes that it dials */
    NODE_TLS_USES
} node_tls_use;

enum { NODE_NEW, NODE_OPENING, NODE_READY, NODE_STOPPING, NODE_STOPPED };

/* Where the data goes that events have lent: to its shard; to a list, for the shards are stopping; nowhere, for the broker is gone. */
enum { NODE_LENT_SHARDS, NODE_LENT_RETURNS, NODE_LENT_STAYS };

#define NODE_HOLDER (UINT64_C(1) << 32)

struct http_conn;
typedef void node_http_answer(struct http_conn *waiter, int status, const char *body);

struct chronik_node {
    uint32_t process;
    cnk_conf *conf;
    chronik_queue *queue;
    const chronik_io *io;
    chronik_io *own_io; /* NULL: the host's */
    chronik_io *lossy_io;
    cnk_world *world; /* from the start to the end; `io` is its */
    bool host_loops;
    chronik_file *lock;
    cnk_identity identity;
    cnk_secrets secrets; /* of the cluster: cluster.secret, or what the founding has drawn */
    char drawn_secret[CNK_UUID_TEXT_SIZE];
    bool expiring_new; /* the first start in which records expire, of a directory that is older */
    cnk_wal *wal;
    struct cnk_tier *tier;
    cnk_store store;         /* none: old records stay here */
    cnk_store store_to_read; /* the same, which gives up before those who wait for records do */
    cnk_objects *objects;
    const char *store_kind;
    atomic_bool store_given_up, store_reads_given_up; /* the node stops */
    uint64_t last_copy_until_ns;                      /* 0: the stop waits for no copy */
    int64_t last_copy_ms;                             /* when it was asked for; 0: not yet */
    cnk_broker *broker;
    node_shard *shards;
    const chronik_loop **loops;
    size_t shard_count;
    node_listener listeners[NODE_LISTENERS_MAX];
    _Atomic size_t listener_count;     /* grows when a cluster begins */
    struct cnk_users *users;           /* those of sasl.users; NULL: none */
    struct cnk_name_rules *name_rules; /* of clients with certificates; NULL: no listener has TLS */
    cnk_authorizer authorizer;
    struct node_audit *audit;     /* audit.c's; NULL: nothing is written down */
    struct node_tracing *tracing; /* tracing.c's, as is `tracer`; NULL: off */
    struct cnk_tracer *tracer;
    _Atomic uint64_t rights_refused;
    _Atomic(node_tls *) tls[NODE_TLS_USES]; /* certificates.c's, as is `renewal`; NULL: without TLS */
    struct node_renewal *renewal;
    size_t nodes_tls_count;                  /* of connections between nodes with TLS, until their memory is freed */
    cnk_conf_peer peers[CNK_CONF_PEERS_MAX]; /* the nodes of the cluster; none: it is a single one */
    size_t peer_count;
    cnk_meta_node addresses[CNK_CONF_PEERS_MAX]; /* where clients reach them at first */
    struct node_peers *links;                    /* peer.c's */
    _Atomic size_t next_shard;                   /* for the next connection */
    cnk_list https;                              /* HTTP connections; shard 0's */
    size_t http_count;
    struct node_logins *logins;         /* http_login.c's; NULL: nobody has tried yet */
    struct node_searches *searches;     /* search.c's; NULL: nobody has searched yet */
    struct node_index *index;           /* index.c's */
    const struct cnk_node_paths *paths; /* routes.c's */
    struct user_change *user_changes;   /* admin_users.c's, under way */
    struct node_http_calls *http_calls; /* http_call.c's; NULL: nobody has asked yet */
    struct node_page *page;             /* page.c's; NULL: nobody has looked yet */
    struct node_metrics *metrics;       /* what it remembers from one look to the next; NULL: none yet */
    _Atomic uint64_t connections, calls_open;
    _Atomic uint64_t holders; /* of its memory: calls, 1 each; its owner and consumers, NODE_HOLDER each */
    _Atomic uint32_t keyless; /* calls that chose a partition for records without a key */
    _Atomic uint64_t connections_max;
    uint64_t connections_room; /* for which there are descriptors */
    bool connections_told;     /* that there are so many; shard 0's */
    struct {                   /* limits.c; shard 0's */
        int64_t per_address, per_second;
        bool has_overrides;
        int64_t accepted; /* in the second that ends at … */
        uint64_t second_end_ns;
        int held[NODE_HELD_MAX]; /* sockets over their address's quota, until … */
        size_t held_count;
        chronik_timer *held_timer; /* … this closes them; NULL: none are held */
    } limits;
    /* Connections that were closed for a request that is not offered: when one was last told; how many have not been since. */
    _Atomic uint64_t refused_told_ns, refused_untold;
    /* storage.c; shard 0's, but for what is atomic */
    chronik_timer *full_timer;
    chronik_post full_post, damage_post;
    _Atomic uint64_t full_looked_ns, damaged;
    atomic_bool full_posted;
    bool full;             /* producers are refused, since the disk is full: it has been told */
    uint64_t room_refused; /* by the log, when it was last seen with room */
    cnk_broker_config_row *rows;
    char **row_texts;
    size_t row_count;
    char *wal_dir, *pack_dir, *identity_path;
    char *data_dir;                 /* its absolute path, where it has one */
    char admin_key[1024];           /* "": none */
    struct node_change *changes;    /* of options, that somebody has asked for over HTTP */
    struct http_conn *nodes_waiter; /* who has asked for a change of nodes; NULL: nobody, or gone */
    node_http_answer *nodes_answer;
    bool nodes_change;
    char advertised_host[256]; /* "": each connection's own address */
    uint16_t advertised_port;
    chronik_event *ready_event, *failed_event, *fenced_event, *stopped_event;
    _Atomic int log_level;
    /* stopping; shard 0's */
    uint64_t stop_deadline_ns;
    chronik_timer *stop_timer;
    uint64_t needed_until_ns, leaving_ns;
    bool stop_begun, hands_over, drains, broker_stopping;
    size_t shards_closed;
    int stop_code;
    /* under `mutex` */
    pthread_mutex_t mutex;
    struct {
        cnk_conf_peer peer;
        uint64_t until_ns;
    } waiting[CNK_CONF_PEERS_MAX]; /* waiting.c */
    pthread_cond_t changed;
    _Atomic int state;
    bool ready_known, stop_asked, opening_failed, damage_posted;
    bool orphaned; /* freed by its owner, while a host's loop runs it */
    chronik_post orphan_post;
    int lent;          /* NODE_LENT_… */
    cnk_list returned; /* calls whose events are freed */
    cnk_list damages;  /* that are still to be told of */
    cnk_map tallies;   /* limits.c: node_tally, by address or principal */
    node_stopper stopper;
    int ready_code;
    chronik_error ready_error;
};

/* ---- memory.c ---------------------------------------------------------------------------------------------------- */

void cnk_node_let_go(chronik_node *node, uint64_t holders); /* the last one frees the memory. Any thread */

/* ---- node.c ------------------------------------------------------------------------------------------------------ */

void cnk_node_orphan_end(
    chronik_node *node); /* stopped on a host's loop: frees it, if its owner has left that to the loop */

/* ---- call_fetch.c: data that events have lent --------------------------------------------------------------------- */

bool cnk_node_lent_wait(chronik_node *node); /* from now on it is kept for the end; false: calls are still under way */
void cnk_node_lent_stay(chronik_node *node); /* the broker is gone */

/* ---- state.c: any thread ----------------------------------------------------------------------------------------- */

int cnk_node_forked(chronik_error *err); /* tells it: EFORKED */
void cnk_node_log(chronik_node *node, int level, const char *format, ...) CHRONIK_PRINTF(3, 4);
int64_t cnk_node_wall_ms(void);
chronik_event *cnk_node_event_new(int type); /* one of the node itself; NULL: no memory */
/* Sends the event that *which keeps, once: it is the queue's afterwards, and *which is NULL. */
void cnk_node_tell(chronik_node *node, chronik_event **which, int error, const char *text);
void cnk_node_state_set(chronik_node *node, int state);
/* What chronik_node_wait_ready returns; the first code stays. `why`: NULL, or its sentence. */
void cnk_node_ready_set(chronik_node *node, int code, const chronik_error *why);
bool cnk_node_ready_known(chronik_node *node);
bool cnk_node_was_ready(chronik_node *node); /* also while it stops */

/* ---- open.c: while no loop runs ---------------------------------------------------------------------------------- */

int cnk_node_open(chronik_node *node, chronik_error *err); /* what has been opened when it fails is cnk_node_close's */
void cnk_node_close(chronik_node *node);

/* ---- found.c, peer.c: clusters ------------------------------------------------------------------------------------- */

int cnk_node_found(chronik_node *node, chronik_error *err); /* blocks until the cluster has begun; ESHUTDOWN */
int cnk_node_founding_alone(chronik_node *node, cnk_founding *ret_founding, chronik_error *err); /* of a single node */
/* grow.c: a single node that serves becomes a cluster's. `list`: its address, or all as in cluster.peers. */
int cnk_node_grow(chronik_node *node, const char *list, chronik_error *err);
int cnk_node_broker_grow(chronik_node *node, chronik_error *err);  /* open.c */
int cnk_node_peers_listen(chronik_node *node, chronik_error *err); /* listen.c */
int cnk_node_peers_open(chronik_node *node);                       /* with the broker open; ENOMEM */
void cnk_node_peer_met(void *node, const cnk_meta_node *other); /* of the cluster, and perhaps not in cluster.peers */
void cnk_node_peer_accept(chronik_node *node, int fd);          /* takes the socket */
void cnk_node_peers_quiet(chronik_node *node); /* nothing new is opened; shard 0's thread, as the next */
void cnk_node_peers_close(chronik_node *node);
bool cnk_node_peers_busy(const chronik_node *node); /* jobs are under way */
void cnk_node_peers_free(chronik_node *node);

/* ---- stop.c ------------------------------------------------------------------------------------------------------ */

int cnk_node_stop_timer_new(chronik_node *node); /* before anybody can ask for a stop; ENOMEM */
void cnk_node_stop_timer_free(chronik_node *node);

/* ---- option_rows.c ----------------------------------------------------------------------------------------------- */

int cnk_node_rows_make(chronik_node *node); /* fills node->rows; ENOMEM */
void cnk_node_rows_free(chronik_node *node);

/* ---- socket.c ---------------------------------------------------------------------------------------------------- */

typedef struct node_socket {
    int fd;
    unsigned watched; /* CHRONIK_WATCH_…: what it waits for */
    chronik_watch *watch;
    const chronik_io *io;
    const chronik_loop *loop;
} node_socket;

/* Takes the descriptor, and watches for nothing yet. ENOMEM: the descriptor stays the caller's. */
int cnk_socket_open(node_socket *socket, const chronik_io *io, const chronik_loop *loop, int fd,
                    void (*ready)(void *arg, unsigned events), void *arg);
void cnk_socket_close(node_socket *socket);

/* Bytes received; 0: none are there for now; an error: the peer has closed, or the connection is broken. */
static inline ssize_t cnk_socket_receive(const node_socket *s, void *to, size_t size) {
    const struct iovec iov = {to, size};
    const ssize_t n = s->io->net_ops->recv(s->io->net, s->fd, &iov, 1);
    return n == CHRONIK_EAGAIN ? 0 : n == 0 ? CHRONIK_ECLOSED : n;
}

/* Bytes sent; 0: the socket takes none for now; an error: the connection is broken. */
static inline ssize_t cnk_socket_send(const node_socket *s, const struct iovec *iov, int count) {
    const ssize_t n = s->io->net_ops->send(s->io->net, s->fd, iov, count);
    return n == CHRONIK_EAGAIN ? 0 : n;
}

static inline void cnk_socket_watch(node_socket *s, unsigned events) {
    if (events == s->watched) return;
    s->watched = events;
    s->loop->ops->watch_set(s->loop->self, s->watch, events);
}

/* ---- listen.c ---------------------------------------------------------------------------------------------------- */

int cnk_node_listen(chronik_node *node, chronik_error *err); /* binds what the options name; before any loop runs */
int cnk_node_listener(const chronik_node *node, const char *name); /* its descriptor; -1: there is none */
int cnk_node_peers_accept_start(chronik_node *node,
                                chronik_error *err); /* in a cluster: other nodes and HTTP, before any client */
int cnk_node_accept_start(chronik_node *node, chronik_error *err); /* shard 0's thread */
void cnk_node_listeners_close(chronik_node *node);                 /* shard 0's thread, or no loop runs */
void cnk_node_kafka_listeners_close(chronik_node *node);           /* only these */

/* ---- doors.c: while no loop runs ----------------------------------------------------------------------------------- */

/* What the listener says to those who come: its name, protocol and address. */
void cnk_node_door_set(const chronik_node *node, node_listener *listener, const cnk_conf_listener *as);
/* Users, certificate and key, as far as a listener needs them. EINVAL with the remedy, ENOMEM, errors of files. */
int cnk_node_doors_open(chronik_node *node, chronik_error *err);
void cnk_node_doors_close(chronik_node *node);

/* ---- certificates.c ------------------------------------------------------------------------------------------------ */

/* EINVAL with the remedy, ENOMEM, errors of files. */
int cnk_node_certificates_open(chronik_node *node, const bool wanted[NODE_TLS_USES], chronik_error *err);
int cnk_node_certificates_watch(chronik_node *node); /* before the loops run; ENOMEM */
void cnk_node_certificates_unwatch(chronik_node *node);
bool cnk_node_certificates_settled(chronik_node *node); /* shard 0's, which ends */
void cnk_node_certificates_close(chronik_node *node);
/* Any thread. */
bool cnk_node_tls_has(const chronik_node *node, node_tls_use use);
node_tls *cnk_node_tls_take(chronik_node *node,
                            node_tls_use use); /* the newest, to be dropped after its session; NULL: there is none */
void cnk_node_tls_drop(node_tls *tls);         /* NULL-safe */
const cnk_tls_provider *cnk_node_tls_provider(const node_tls *tls);
cnk_tls_context *cnk_node_tls_context(const node_tls *tls);

/* audit.c */
int cnk_node_audit_open(chronik_node *node, chronik_error *err); /* and node->authorizer */
bool cnk_node_audit_settled(chronik_node *node); /* shard 0's, which ends: true, and the log needs it no more */
void cnk_node_audit_close(chronik_node *node);

void cnk_node_warn(chronik_node *node); /* warnings.c */

/* ---- call_topics.c: chronik_topic_create, _alter and _delete, within the limits of a user; NULL: of none ------------ */

int cnk_topic_create_for(chronik_node *node, const cnk_context *user, const char *topic,
                         const chronik_topic_options *options, chronik_queue *queue, void *opaque);
int cnk_topic_alter_for(chronik_node *node, const cnk_context *user, const char *topic,
                        const chronik_topic_options *options, chronik_queue *queue, void *opaque);
/* As cnk_topic_create_for; the options may have CNK_TOPIC_MAPPINGS. */
int cnk_topic_create_as_index(chronik_node *node, const cnk_context *user, const char *topic,
                              const chronik_topic_options *options, chronik_queue *queue, void *opaque);
/* `id`: only the topic that has it; NULL: whichever has the name. */
int cnk_topic_delete_for(chronik_node *node, const cnk_context *user, const char *topic, const cnk_uuid *id,
                         chronik_queue *queue, void *opaque);

/* ---- limits.c ---------------------------------------------------------------------------------------------------- */

typedef struct node_tally node_tally; /* the connections of one address, or of one user */

void cnk_node_limits_read(void *node); /* the options may have changed. Shard 0's thread, or before it runs */
/* Counts a new connection. Returns 0, or the time until which no further one is to be accepted. Shard 0's thread. */
uint64_t cnk_node_limit_rate(chronik_node *node);
/* True: the socket's address is over connection_creation_rate, and the socket is taken, to be closed within a second. Shard 0's thread. */
bool cnk_node_limit_quota(chronik_node *node, int fd, const char *address);
void cnk_node_limits_close(void *node); /* closes those now */
/* Count a connection until cnk_node_tally_leave; *ret_tally is only set where there is a limit. EBUSY: it is reached. ENOMEM. */
int cnk_node_limit_address(chronik_node *node, const char *address, node_tally **ret_tally); /* shard 0's thread */
int cnk_node_limit_user(chronik_node *node, cnk_text principal, node_tally **ret_tally);     /* any thread */
void cnk_node_tally_leave(chronik_node *node, node_tally *tally);                            /* NULL-safe; any thread */

/* ---- tracing.c: shard 0's thread, or no loop runs ---------------------------------------------------------------- */

void cnk_node_tracing_open(chronik_node *node);    /* where tracing cannot work, the log says why */
bool cnk_node_tracing_settled(chronik_node *node); /* the node stops: sends the last spans; ask until it is true */
void cnk_node_tracing_close(chronik_node *node);
void cnk_node_tracing_count(const chronik_node *node, uint64_t *ret_sent, uint64_t *ret_dropped);

/* ---- conn.c: Kafka's connections --------------------------------------------------------------------------------- */

/* Gives the socket to the next shard. Shard 0's thread. */
void cnk_node_conn_accept(const node_listener *listener, int fd, const chronik_address *local,
                          const chronik_address *peer);
/* Says why a connection is closed; a line a minute, of all shards together. */
void cnk_node_conn_tell(const node_shard *shard, const char *what);
/* The rest is for the shard's thread. */
int cnk_node_shard_conns_init(node_shard *shard);
/* No request is read any more; what is under way may end. */
void cnk_node_shard_drain(node_shard *shard);
void cnk_node_shard_close_all(node_shard *shard); /* at the deadline */
/* The shard has perhaps nothing open any more: looks, and if so closes it and posts `down_post` to shard 0. */
void cnk_node_shard_check(node_shard *shard);

/* ---- http.c: shard 0's thread ------------------------------------------------------------------------------------ */

void cnk_node_http_accept(chronik_node *node, int fd, const chronik_address *peer); /* takes the socket */
void cnk_node_http_close(chronik_node *node);

/* What a path's function is asked, and where it answers. All of it is borrowed until it returns. */
typedef struct node_http_request {
    chronik_node *node;
    const char *method, *path, *query; /* query: behind the '?', as it was sent; "": none */
    const char *head;                  /* the request's lines */
    cnk_text content;                  /* what was sent with it */
    const chronik_address *peer;
    const char *principal; /* who has logged in, "User:alice"; NULL: nobody. Lives as long as `waiter`, like `peer` */
    const char *login_refused; /* why a login has failed; NULL: none has */
    cnk_writer *body;
    bool text;                /* the answer is text for people, not JSON */
    const char *type;         /* of the answer; NULL: as `text` says */
    const char *headers;      /* lines for the answer's head; NULL: none */
    struct http_conn *waiter; /* for `answer`, where that comes later */
    node_http_answer *answer;
    const char *route; /* below /admin: the path as the table has it, a constant; NULL: none */
    char name[256];    /* below /admin: what stands for {name} in the path; "": there is none */
    char allow[64];    /* for `headers` */
} node_http_request;
enum { NODE_HTTP_LATER = 0 };
static inline void cnk_put(cnk_writer *body, const char *text) { cnk_write_bytes(body, text, strlen(text)); }
/* The answer to a request whose function has returned NODE_HTTP_LATER. `body` is JSON. */
node_http_answer cnk_node_http_answer;
void cnk_node_http_answer_with(struct http_conn *waiter, int status, const char *type, cnk_writer *body); /* takes it */
/* The answer may take so long, and then to be sent; until it comes the client may close, which ends the waiting. */
void cnk_node_http_wait(struct http_conn *waiter, int64_t ms);

/* ---- routes.c: shard 0's thread ----------------------------------------------------------------------------------- */

/* What http.c asks. It does not know this file, whose answers call half of the node. */
typedef struct cnk_node_paths {
    int (*admin)(node_http_request *request); /* paths below /admin: the status, or NODE_HTTP_LATER */
    int (*openapi)(node_http_request *request);
    int (*change)(node_http_request *request);                        /* cnk_node_search_change */
    void (*gone)(chronik_node *node, const struct http_conn *waiter); /* nobody waits any more */
} cnk_node_paths;
extern const cnk_node_paths cnk_node_admin_paths;
/* Those of its table, in other files: */
int cnk_node_compaction_get(node_http_request *request);
int cnk_node_compaction_post(node_http_request *request);
int cnk_node_backup_get(node_http_request *request);
int cnk_node_backup_post(node_http_request *request);
int cnk_node_options_get(node_http_request *request);
int cnk_node_options_post(node_http_request *request);
int cnk_node_topics_get(node_http_request *request);
int cnk_node_topic_post(node_http_request *request);
int cnk_node_topic_get(node_http_request *request);
int cnk_node_topic_patch(node_http_request *request);
int cnk_node_topic_delete(node_http_request *request);
int cnk_node_groups_get(node_http_request *request);
int cnk_node_group_get(node_http_request *request);
void cnk_node_admin_gone(chronik_node *node, const struct http_conn *waiter);            /* admin.c */
void cnk_node_http_calls_gone(const chronik_node *node, const struct http_conn *waiter); /* http_call.c */
int cnk_node_users_get(node_http_request *request);                                      /* admin_users.c */
int cnk_node_user_post(node_http_request *request);
int cnk_node_user_delete(node_http_request *request);
void cnk_node_users_gone(const chronik_node *node, const struct http_conn *waiter);
void cnk_node_http_calls_free(chronik_node *node);     /* on shard 0's thread, or no loop runs */
int cnk_node_admin_status(node_http_request *request); /* admin_status.c */
int cnk_node_admin_nodes(node_http_request *request);  /* admin_nodes.c */
void cnk_node_putf(cnk_writer *body, const char *format, ...) CHRONIK_PRINTF(2, 3);      /* text.c; up to 511 bytes */
int cnk_node_http_refuse(const node_http_request *request, int status, const char *why); /* text.c; returns status */
size_t cnk_node_http_decode(char *text); /* text.c; percent-encoding, in place: the length */
/* text.c: a header's value, without blanks around it: its length; SIZE_MAX: there is none. */
size_t cnk_node_http_header(const char *head, const char *name, const char **ret_value);
bool cnk_node_http_wants_text(const char *head);      /* text.c: by its header Accept */
bool cnk_node_path_is_fixed(const char *path);        /* text.c: it wins over a topic's name */
bool cnk_node_text_has(cnk_text text, cnk_text part); /* text.c: the case of ASCII letters does not matter */

/* ---- access.c: shard 0's thread, but for the key ----------------------------------------------------------------- */

/* Reads the key that administrators show, or makes one. It is in the data directory, which who may read it owns. */
int cnk_node_admin_key(chronik_node *node, chronik_error *err);
bool cnk_node_shows_key(const node_http_request *request);
bool cnk_node_is_loopback(const chronik_address *peer);
bool cnk_node_has_users(const chronik_node *node);

typedef enum node_area { /* of the paths; access.c has the table */
                         NODE_AREA_METRICS,
                         NODE_AREA_OPENAPI,
                         NODE_AREA_MESSAGES,
                         NODE_AREA_ADMIN_READ,
                         NODE_AREA_ADMIN_CHANGE
} node_area;
/* 200: the request may go on, a user's as far as ACLs allow it. Otherwise the status of the refusal, and why. */
int cnk_node_admit(const node_http_request *request, node_area area, const char **ret_why);
/* Whether ACLs allow it. If not, the audit log is told, and the request's body has the answer for a 403. */
bool cnk_node_may(const node_http_request *request, cnk_right right, cnk_resource resource, const char *name);

/* The rights of an admitted request, for operations that outlive it. It points into itself, so it must not move. */
enum { NODE_PRINCIPAL_BYTES = sizeof "User:" + CNK_USER_BYTES_MAX };
typedef struct node_caller {
    cnk_context context;
    cnk_asker asker;
    chronik_address peer;
    char principal[NODE_PRINCIPAL_BYTES];
} node_caller;
void cnk_node_caller_init(node_caller *caller, const node_http_request *request);
bool cnk_node_caller_sees(const node_caller *caller, cnk_resource resource, cnk_text name); /* in a list */
enum { NODE_WHY_BYTES = NODE_PRINCIPAL_BYTES + 400 };
/* As cnk_node_may, for whoever writes the refusal itself. */
bool cnk_node_caller_may(const node_caller *caller, cnk_right right, cnk_resource resource, const char *name,
                         char ret_why[NODE_WHY_BYTES]);
void cnk_node_audit_request(const node_http_request *request, const char *event);

/* ---- http_login.c: shard 0's thread ------------------------------------------------------------------------------ */

typedef struct node_login {               /* of one request; zeroed at first */
    char principal[NODE_PRINCIPAL_BYTES]; /* "": nobody has logged in */
    const char *refused;                  /* why; NULL: nobody has tried */
    bool busy;                            /* the password could not be checked now */
    struct login_check *check;            /* under way; NULL: none */
    void (*done)(struct node_login *login);
} node_login;
/* Checks the name and password of the request, if it has them. Where `check` is set afterwards, `done` is called later. */
void cnk_node_login_begin(node_login *login, const node_http_request *request, bool over_tls);
void cnk_node_login_cancel(node_login *login); /* `done` is not called */
void cnk_node_logins_free(chronik_node *node);

/* ---- search.c: shard 0's thread ---------------------------------------------------------------------------------- */

enum { NODE_HTTP_ELSEWHERE = -1 };
int cnk_node_search(node_http_request *request); /* the status, NODE_HTTP_LATER, or ELSEWHERE: it is no path for it */
int cnk_node_search_change(node_http_request *request);                        /* search_change.c: likewise */
void cnk_node_search_gone(chronik_node *node, const struct http_conn *waiter); /* nobody waits any more */
void cnk_node_searches_put(const chronik_node *node, cnk_writer *to);          /* search_metrics.c */
int cnk_node_search_asked(void *node, const struct cnk_asked *asked, cnk_reader question); /* by another node */
void cnk_node_searches_free(chronik_node *node);

/* ---- page.c: shard 0's thread ------------------------------------------------------------------------------------ */

/* ---- index.c: shard 0's thread ------------------------------------------------------------------------------------- */

int cnk_node_index_open(chronik_node *node);     /* before the loops run. ENOMEM */
void cnk_node_index_changed(chronik_node *node); /* the metadata: a topic may be searchable now, or gone */
void cnk_node_index_stop(chronik_node *node);
void cnk_node_index_free(chronik_node *node); /* the loops are at rest */

int cnk_node_page(node_http_request *request); /* as cnk_node_search */
void cnk_node_page_gone(chronik_node *node, const struct http_conn *waiter);
void cnk_node_page_free(chronik_node *node);

/* ---- metrics.c: shard 0's thread --------------------------------------------------------------------------------- */

void cnk_node_metrics_put(chronik_node *node, cnk_writer *to); /* errors are the writer's */
void cnk_node_metrics_free(chronik_node *node);

/* ---- store.c ------------------------------------------------------------------------------------------------------ */

int cnk_node_store_open(chronik_node *node, chronik_error *err);  /* where one is configured */
int cnk_node_store_claim(chronik_node *node, chronik_error *err); /* once the broker is open */
void cnk_node_store_stop(chronik_node *node, int deadline_ms);    /* a stop begins; shard 0's thread, like the next */
/* Each tick of a stop. quiet: nothing is acknowledged any more. True: the last copy is not there yet, and has time left. */
bool cnk_node_store_copies(chronik_node *node, bool quiet);
void cnk_node_store_close(chronik_node *node);
const char *cnk_node_store_name(const chronik_node *node);     /* s3, gcs, azure, directory; NULL: there is none */
uint64_t cnk_node_store_local_bytes(const chronik_node *node); /* of packs, where there is a store; else 0 */

/* ---- storage.c --------------------------------------------------------------------------------------------------- */

int cnk_node_storage_watch(chronik_node *node);    /* shard 0's thread, or no loop runs; ENOMEM */
void cnk_node_storage_unwatch(chronik_node *node); /* likewise; also where it was not watched */
/* Any thread: data that had found no room has been woken. `from`: its shard's loop. */
void cnk_node_room_wanted(chronik_node *node, const chronik_loop *from);
/* Shard 0's thread: are producers refused, since the disk is full? Tells of it when it begins, and when it is over. */
bool cnk_node_is_full(chronik_node *node);
void cnk_node_damaged(chronik_node *node, uint64_t stream, const chronik_error *what); /* any thread */
void cnk_node_damages_tell(chronik_node *node);           /* shard 0's thread, or no loop runs */
uint64_t cnk_node_damage_count(const chronik_node *node); /* places found since the start; with a broker */

/* ---- call.c ------------------------------------------------------------------------------------------------------ */

void cnk_node_consumers_cancel(node_shard *shard); /* at the deadline: what they still ask their groups */
void cnk_node_consumers_stop(node_shard *shard); /* consumer.c: they leave their groups, and are the shard's no more */
void cnk_node_calls_cancel(node_shard *shard, bool all); /* waiting fetches; all: the others too */

#endif
