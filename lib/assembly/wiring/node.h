/* A node: the state of each service, and what their start and stop need. README.md draws its life. */
#ifndef CNK_NODE_NODE_H
#define CNK_NODE_NODE_H

#include <stddef.h>

#include <chronik/node_loop.h>

#include "http/console/console.h"
#include "node/dispatch/api.h"
#include "node/client/client.h"
#include "node/runtime/guards.h"
#include "node/runtime/runtime.h"
#include "node/telemetry/telemetry.h"
#include "node/transport/transport.h"
#include "assembly/wiring/in_force_file.h"
#include "platform/http/server.h"
#include "platform/io/event.h"
#include "platform/io/gate.h"
#include "search/query/query.h"
#include "sql/executor/executor.h"
#include "sql/pgwire/pgwire.h"
#include "sql/view/views.h"

typedef struct node_thread { /* runs one shard, and stops it */
    chronik_node *node;
    size_t index;
    const chronik_loop *host_loop; /* as given; NULL: own_loop */
    cnk_event_loop *own_loop;      /* NULL on a host's loop */
    pthread_t thread;
    bool has_thread;
    chronik_post workers_post, stop_post, close_post, leaves_post;
    chronik_post down_post; /* to shard 0: nothing is open here any more */
    chronik_timer *tick;
} node_thread;

/* The message that makes a node stop, and what it says; under the node's mutex. */
typedef struct node_stopper {
    chronik_post post;
    chronik_node *node;
    int deadline_ms;
    int backup_ms; /* the last backup's deadline; a free does not shorten it */
    bool posted;
    atomic_bool by_free; /* the host has given no deadline */
    uint64_t begun_ns;   /* shard 0's; 0: the node was not ready */
} node_stopper;

struct chronik_node {
    cnk_runtime rt;
    cnk_client client;
    cnk_transport transport;
    cnk_http_server http;
    cnk_query_service searches; /* also holds the indexer */
    cnk_executor executor;
    cnk_views views;
    size_t index_descriptors;
    cnk_telemetry telemetry;
    cnk_api rest;
    cnk_console console;
    cnk_pgwire pgwire;
    struct cnk_shared_server *shared; /* NULL: it serves no other processes */
    struct node_sweep *sweep;         /* tokens.c's; NULL: there are no delegation tokens */
    unsigned missing_uses;            /* a bit for each of parts.c's warnings that holds */
    cnk_in_force_file in_force;

    struct node_topics *topics;     /* topics.c's; NULL: none is being created */
    struct node_settling *settling; /* settle.c's; NULL: it waits for nothing */
    struct {                        /* no_space.c */
        uint64_t until_ns;
        bool gives_up;
    } no_space;

    struct node_start_watch *start_watch; /* NULL: none runs */
    struct {                              /* survey.c */
        chronik_timer *timer;
        chronik_job job;
        chronik_disk_space space;      /* the job's, while it measures */
        uint64_t reclaim_bytes;        /* likewise */
        uint64_t judged_reclaim_bytes; /* of the same moment as rt.surveyed.space */
        bool is_measuring;
        uint64_t measured_ns, backup_seen_ns;
        int64_t backup_ms;                      /* the moment of the newest backup that a survey has seen */
        uint64_t fsyncs, slow_fsyncs, refusals; /* the counts that were judged last */
    } survey;
    struct { /* restarts.c */
        chronik_job job;
        uint64_t failed_runs, began_ns;
        bool is_counted; /* the file counts this run */
        bool is_marked;  /* this run has created the file `running` */
    } restarts;

    /* threads and I/O */
    node_thread *threads;
    size_t thread_count; /* the start may lower rt.shard_count below it */
    const chronik_loop **loops;
    bool host_loops;
    chronik_io *own_io; /* NULL: the host's */
    chronik_io *lossy_io;
    cnk_io_gate *world; /* from the start to the end; `rt.io` is its */
    chronik_file *lock, *wal_lock;
    _Atomic uint64_t warn_of_events_ns; /* the earliest time for the next warning of events that are not freed */

    /* the broker's options point here */
    bool expiring_new; /* the first start in which records expire, of an older directory */
    cnk_meta_node addresses[CNK_REPLICA_VOTERS_MAX]; /* where clients reach the nodes at first */
    cnk_broker_config_row *rows;
    char **row_texts;
    size_t row_count;
    char *pack_dir, *identity_path;
    char *data_dir; /* its absolute path, where it has one */

    chronik_event *ready_event, *failed_event, *fenced_event, *stopped_event;

    /* stopping; shard 0's */
    uint64_t stop_deadline_ns;
    uint64_t leaves_until_ns; /* in a cluster: when consumers that still leave their groups are canceled; 0: not due */
    chronik_timer *stop_timer;
    uint64_t workers_until_ns, needed_until_ns, leaving_ns;
    bool stop_begun, hands_over, drains, broker_stopping;
    size_t shards_closed;
    int stop_code;

    /* under `rt.mutex` */
    bool opening_failed;
    chronik_error bootstrap_wait; /* waiting.c: why the node waits for its cluster to begin; code 0: it does not */
    bool orphaned;                /* freed by its owner, while a host's loop runs it */
    chronik_post orphan_post;
    node_stopper stopper;
};
_Static_assert(offsetof(chronik_node, rt) == 0, "cnk_runtime_of casts a node");

extern const struct cnk_api_table *const cnk_node_http_tables[];
extern const cnk_http_hooks cnk_node_http_hooks; /* http_routes.c; their argument is the node */

/* Serves as cnk_api.each_client. */
void cnk_node_each_client(cnk_api *api, size_t shard, cnk_net_client_visit *visit, void *arg);

/* Schedules the freeing of a node that has stopped on a host's only loop, if its owner has left that to the loop. */
void cnk_node_orphan_end(chronik_node *node);
/* Opens the store, the storage, the broker and the services, while no loop runs. Call cnk_node_close after a failure
 * too. */
int cnk_node_open(chronik_node *node, chronik_error *err);
/* Frees the services, the broker, the storage and the store. It accepts a half-opened node. */
void cnk_node_close(chronik_node *node);
/* Makes a running single node the first of a cluster, while its shards pause. `list`: its address, or all as in
 * cluster.peers. */
int cnk_node_grow(chronik_node *node, const char *list, chronik_error *err);
/* Gives the running broker the options of a cluster's node, as a step of cnk_node_grow. */
int cnk_node_broker_grow(chronik_node *node, chronik_error *err);
/* Stops a node that its owner frees: calls end at once, but the last backup keeps its time. */
void cnk_node_stop_to_free(chronik_node *node);
/* Makes the timer that drives a stop, before a stop can be requested. Returns 0 or ENOMEM. */
int cnk_node_stop_timer_new(chronik_node *node);
/* Frees that timer, if there is one. */
void cnk_node_stop_timer_free(chronik_node *node);
/* Logs warnings about insecure or unusable settings of listeners, logins and ACLs. */
void cnk_node_warn(chronik_node *node);
/* Warns of options that do not fit the number of nodes. Only a ready node's metadata is sure to have them all. */
void cnk_node_warn_of_size(chronik_node *node);
/* Warns of topics that use a missing part, when the node is ready or has new metadata. Each warning comes once, and again
 * if its topics have gone and come back. */
void cnk_node_warn_of_parts(chronik_node *node);
/* Appends the metrics of each optional part. It serves as cnk_telemetry.put_parts. */
void cnk_node_parts_metrics_put(cnk_runtime *rt, cnk_writer *to);

#endif
