/* A shard as the broker's callers see it: its loop, connections, metadata and metrics. */
#ifndef CNK_SHARD_OP_SHARD_H
#define CNK_SHARD_OP_SHARD_H

#include "broker/coord/group_request.h"
#include "broker/shard/context.h"
#include "replication/meta/limit.h"

#define CNK_TOOL_PRINCIPAL "Host:tool" /* has all rights. No login gives it, since those begin with "User:" */

/* Returns the loop that runs the shard. Any thread. */
const chronik_loop *cnk_shard_loop(const cnk_shard *shard);
/* Returns the shard's number, from 0. Any thread. */
size_t cnk_shard_index(const cnk_shard *shard);
/* Returns the broker that the shard belongs to. Any thread. */
cnk_broker *cnk_shard_broker(const cnk_shard *shard);
/* Returns the shard's handle on the WAL, which only its thread may use. */
cnk_wal_port *cnk_shard_port(const cnk_shard *shard);
/* Returns the stages at the end of the shard's turn (replica/stages.h). They live until the broker is freed. */
struct cnk_stages *cnk_shard_stages(const cnk_shard *shard);

/* Returns the time of the shard's loop. */
uint64_t cnk_shard_now_ns(const cnk_shard *shard);
/* Returns the Unix time of the shard's loop. */
int64_t cnk_shard_wall_ms(const cnk_shard *shard);
/* Makes the shard's stop wait for the release. Any thread. */
void cnk_shard_hold(cnk_shard *shard);
/* Ends such a hold. */
void cnk_shard_release(cnk_shard *shard);

/* A tour visits shards one after the other, and comes back. Tours with the same route keep their order. */
typedef struct cnk_tour {
    void (*visit)(struct cnk_tour *tour, cnk_shard *shard); /* on that shard's thread; it may be stopping */
    void (*done)(struct cnk_tour *tour);                    /* at home. NULL: the tour is given to cnk_free */
    /* messages.c's */
    cnk_shard *home;
    size_t at, end;
    chronik_post post;
} cnk_tour;

/* Visits the shards from `first` to before `end`. `home` must not be stopping; its stop waits for the tour. */
void cnk_shard_tour(cnk_shard *home, cnk_tour *tour, size_t first, size_t end);

/* Returns the hooks of testing/hooks.h, or NULL unless the controls for tests are on. */
const struct cnk_test_hooks *cnk_shard_test_hooks(const cnk_shard *shard);
/* Turns the controls for tests on, before any loop runs. The hooks must live as long as the broker. */
void cnk_broker_test_hooks_set(cnk_broker *broker, const struct cnk_test_hooks *hooks);

/* Returns whether work is under way that a stop should wait for (hand_over.h). Any thread. */
bool cnk_broker_lead_is_pinned(const cnk_broker *broker);

/* Counts a new connection (K12), and returns its id, which is unique in the broker and never 0. */
uint64_t cnk_broker_connect(cnk_shard *shard, const chronik_address *peer);
/* Takes a closed connection off the shard's count. */
void cnk_broker_disconnect(cnk_shard *shard, uint64_t connection);

/* Returns the newest image that this shard holds. Borrowed until the shard's next event: cnk_meta_image_ref to keep
 * it. */
cnk_meta_image *cnk_shard_image(const cnk_shard *shard);

/* Any thread. An operation that finds no room waits, goes another way, or is refused: each counts as refused. */
typedef struct cnk_shard_budget {
    uint64_t limit, used, refused;
} cnk_shard_budget;

/* The figures of share groups' queues. telemetry/metrics.c describes each. */
typedef enum cnk_queue_stat {
    CNK_QUEUE_DELIVERED,
    CNK_QUEUE_ACCEPTED,
    CNK_QUEUE_RELEASED,
    CNK_QUEUE_REJECTED,
    CNK_QUEUE_EXPIRED,
    CNK_QUEUE_EXHAUSTED,
    CNK_QUEUE_DROPPED,
    CNK_QUEUE_DELETED,
    CNK_QUEUE_LETTERS,
    CNK_QUEUE_LETTER_FAILURES,
    CNK_QUEUE_WRITES,
    CNK_QUEUE_DOUBTS,
    CNK_QUEUE_BREAKS,
    CNK_QUEUE_SESSIONS,
    CNK_QUEUE_BYTES,
    CNK_QUEUE_WAITING, /* these five count the records of the queues in memory */
    CNK_QUEUE_LOCKED,
    CNK_QUEUE_DELAYED,
    CNK_QUEUE_ARCHIVING,
    CNK_QUEUE_STOPPED,
    CNK_QUEUE_STATS
} cnk_queue_stat;

typedef struct cnk_shard_stats {
    uint64_t produce_parts, produce_bytes, produce_records, fetch_parts, fetch_bytes, fetch_cold_bytes;
    uint64_t fetch_follower_bytes, early_acks;
    uint64_t fetch_ahead_bytes; /* of the cold ones: were being read, or had been, when they were asked for */
    uint64_t stored_records;    /* committed */
    uint64_t partitions, connections, producers, waiting_parts, waiting_fetches, pinned_bytes, cold_bytes;
    uint64_t keys, keys_evicted, key_duplicates;
    uint64_t producers_evicted;    /* over a cap: forgotten before their time */
    uint64_t expired_bytes;        /* of records that went for their age, or for the size of the log */
    uint64_t expired[CNK_LIMITS];  /* items; those of BYTES count as AGE, and tombstones as LAG */
    uint64_t dirty_permille;       /* of the partition that needs compaction most; of several shards the greatest */
    uint64_t damaged_places;       /* found by readers since the start, each counted once */
    cnk_shard_budget pinned, cold; /* bytes: hot ones that answers hold, those read from files */
    cnk_shard_budget waiting;      /* parts: that wait for room or a conversion */
    uint64_t forward_calls, forward_retries, forward_failures, forward_served;
    uint64_t queues[CNK_QUEUE_STATS];
    uint64_t scheduled, scheduled_copies;
    cnk_latency_counts schedule_lateness;
    cnk_coord_stats groups;
    cnk_latency_counts produce_latency, fetch_latency; /* from an operation's start until it is done */
} cnk_shard_stats;

/* Raises that a record was refused for its timestamp. `topic` may be NULL. */
void cnk_shard_problem_timestamp(cnk_shard *shard, const cnk_meta_topic *topic) __attribute__((cold));

#endif
