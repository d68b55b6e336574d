/* The state that all services of a node share: options, I/O, identity, storage, broker and life cycle.
 *
 * lib/assembly/wiring fills it in before any loop runs. Afterwards shard 0's thread changes it, except where a member is atomic or under `mutex`. */
#ifndef CNK_RUNTIME_RUNTIME_H
#define CNK_RUNTIME_RUNTIME_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include <chronik/io.h>
#include <chronik/node.h>

#include "broker/core/broker.h"
#include "node/runtime/budget.h"
#include "platform/base/list.h"
#include "platform/base/map.h"
#include "platform/base/process.h"
#include "platform/base/uuid.h"
#include "platform/conf/conf.h"
#include "replication/cluster/found.h"
#include "storage/store/store.h"
#include "storage/wal/wal.h"

typedef struct cnk_runtime cnk_runtime;

/* The states; assembly/wiring/node.c draws them. */
enum { CNK_RUNTIME_NEW, CNK_RUNTIME_OPENING, CNK_RUNTIME_READY, CNK_RUNTIME_STOPPING, CNK_RUNTIME_STOPPED };

#define CNK_RUNTIME_HOLDER (UINT64_C(1) << 32)

typedef struct cnk_identity {
    int32_t node_id;
    cnk_uuid directory_id, cluster_id;
    cnk_uuid key;  /* that directory_id is made of; zero: it is of none */
    bool log_made; /* wal/ has held a log */
    bool earlier;  /* an earlier release made the directory, and the defaults of that release hold */
    /* The first start of a release in which records expire, Unix time; 0: one has made the directory; -1: not noted yet. */
    int64_t expiring_since_ms;
    cnk_founding founding; /* of the cluster that it belongs to, if any */
    char self[280];        /* its entry of a list of nodes, where it has begun the cluster without one; else empty */
    uint32_t recoveries;   /* from a copy in the object store, so far */
    uint32_t epoch_floor;  /* of a single node's last repair that left out offsets, or 0 */
    uint32_t protections;  /* that the node has run with (wiring/protections.c) */
} cnk_identity;

typedef struct cnk_runtime_shard { /* its thread's */
    cnk_runtime *rt;
    size_t index;
    const chronik_loop *loop;
    cnk_shard *broker;
    bool draining;        /* the node stops, and this shard takes no new work */
    cnk_map http_watches; /* gateway/watches.c's */
} cnk_runtime_shard;

typedef struct cnk_runtime_disk { /* disk_status.c's */
    chronik_timer *full_timer;
    chronik_post full_post, damage_post;
    _Atomic uint64_t full_looked_ns, damaged;
    atomic_bool full_posted;
    uint64_t room_refused; /* by the WAL, when it was last seen with room */
    bool damage_posted;    /* under the mutex, as is the next */
    cnk_list damages;      /* that are still to be logged */
} cnk_runtime_disk;

typedef struct cnk_runtime_remote { /* store.c's */
    const char *kind;
    atomic_bool given_up, reads_given_up; /* the node stops */
    uint64_t last_copy_until_ns;          /* 0: the stop waits for no backup */
    int64_t last_copy_ms;                 /* when it was asked for; 0: not yet */
    chronik_error last_copy_error; /* why the stop went on without that backup; the host reads it after the stop */
} cnk_runtime_remote;

typedef struct cnk_runtime_readers { /* over HTTP; all shards count here */
    _Atomic uint64_t streams, records, offsets_skipped;
} cnk_runtime_readers;

struct cnk_runtime {
    uint32_t process;
    cnk_conf *conf;
    const chronik_io *io;
    chronik_queue *queue;    /* for the node's own events and its log */
    chronik_queue *warnings; /* gets a copy of each warning, for a shared directory's clients; held; may be NULL */
    _Atomic int log_level;
    cnk_identity identity;
    size_t peer_count; /* in cluster.peers; 0: this is a single node */
    cnk_runtime_shard *shards;
    size_t shard_count; /* final once the node is ready */
    bool by_range;      /* shards own streams by ranges; a host's loops all get the same work */

    cnk_budget budget;

    /* storage */
    cnk_broker *broker;
    cnk_wal *wal;
    char *wal_dir;
    struct cnk_tier *tier;
    cnk_store store;         /* none: old records stay here */
    cnk_store store_to_read; /* the same store; it gives up before a waiting client does */
    cnk_objects *objects;
    bool recovered;            /* this start has made the data directory from a backup */
    chronik_store *host_store; /* from chronik_node_store_set; may be NULL */
    cnk_runtime_remote remote;
    cnk_runtime_disk disk;

    /* problems */
    struct cnk_problems *problems;
    void (*survey)(cnk_runtime *rt); /* brings the list and `surveyed` up to date; shard 0's thread */
    struct {
        chronik_disk_space space;      /* zero: unknown */
        uint64_t leaderless;           /* partitions */
        const char *file_system_doubt; /* NULL: none */
    } surveyed;

    /* authorization and tracing */
    cnk_authorizer authorizer;
    struct runtime_audit *audit; /* NULL: there is no audit log */
    _Atomic uint64_t rights_refused;
    struct cnk_tracer *tracer; /* NULL: off */

    cnk_runtime_readers readers;

    /* Opaque here. The public functions of these two modules get a node, and find their state through it. */
    struct cnk_client *client;
    struct cnk_transport *transport;

    struct cnk_proxy *proxy; /* not NULL: the broker runs in another process, which gets the calls (client/proxy.h) */

    struct cnk_registry *registry; /* the schemas; NULL before the broker opens and after it closes */
    struct cnk_decode *decode;     /* finds the schemas of records; NULL while the broker is closed */
    struct cnk_guard *guard;       /* refuses records that break their schema; NULL while the broker is closed */
    struct cnk_links *links;       /* NULL before the broker opens and after it closes */
    struct cnk_testkit *testkit;   /* NULL with test.controls=false, and while the node has no data directory */

    /* lifetime */
    _Atomic uint64_t calls_open; /* work that a stop waits for */
    _Atomic uint64_t
        holders; /* of the node's memory: calls, 1 each; its owner and consumers, CNK_RUNTIME_HOLDER each */
    void (*free)(cnk_runtime *rt); /* the last holder calls it */

    /* under `mutex` */
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    _Atomic int state;
    bool ready_known, stop_asked;
    int ready_code;
    chronik_error ready_error;
};

/* Returns a node's runtime, which is its first member. NULL-safe. */
static inline cnk_runtime *cnk_runtime_of(const chronik_node *node) { return (cnk_runtime *)node; }
/* Returns the node that begins with this runtime. NULL-safe. */
static inline chronik_node *cnk_runtime_node(cnk_runtime *rt) { return (chronik_node *)rt; }

#endif
