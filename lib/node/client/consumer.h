/* A consumer in the process: the partitions that it reads, and its membership in a group.
 *
 * consumer.c has its life and the public functions, consumer_poll.c a poll, consumer_member.c the membership, consumer_commit.c
 * commits, consumer_protocol.c the bytes that members exchange, consumer_remote.c the partitions that other nodes lead.
 *
 * Threads. Functions may be called from any thread; they change what `mutex` guards. Polls, timers and calls to coordinators run on
 * the consumer's shard.
 *
 * Lifetime. References count: the owner's, the shard's until the consumer is detached, and one for each call under way and each event.
 * The shard detaches it when it is freed, or when the node stops, whichever comes first. */
#ifndef CNK_CLIENT_CONSUMER_H
#define CNK_CLIENT_CONSUMER_H

#include "broker/service/task.h"
#include "node/client/call.h"
#include "node/client/outage.h"
#include "node/runtime/runtime.h"
#include "platform/base/map.h"

/* A partition that the consumer reads, or has read. It lives as long as the consumer. */
typedef struct client_slot {
    cnk_list node;                /* in consumer->slots */
    struct client_remote *remote; /* the shard's; NULL: polls fetch it from this node */
    bool lead_lost;               /* the shard's: the last such fetch was refused */
    bool owned, paused;
    bool missing;      /* it is assigned, but not owned while its topic is deleted */
    bool ask_group;    /* the group may have committed an offset for it */
    bool outside;      /* its position is outside of the log */
    bool is_in_txn;    /* the program has taken records of it since the producer's last commit */
    int64_t position;  /* where the next fetch begins; CHRONIK_OFFSET_…: to be looked up */
    int64_t end;       /* of a reader that stops at the end; -1: not known */
    int64_t taken;     /* for commits: the program has taken all records before it; -1: none */
    int64_t reached;   /* behind the highest record that it has taken */
    cnk_list events;   /* with records that it has not taken: consumer_events.h */
    int64_t first;     /* where its reading began, or went on after a seek; -1: nothing is read yet */
    uint32_t epoch;    /* events of an earlier one change nothing here */
    cnk_uuid topic_id; /* zero: not known yet */
    int32_t partition; /* with the topic the key in consumer->slot_of */
    char topic[];
} client_slot;

typedef struct client_subscription {
    cnk_list node;
    int32_t partition;  /* -1: all */
    int64_t offset;     /* where reading begins */
    bool begun;         /* a poll has set the next two */
    cnk_uuid topic_id;  /* zero: no poll has found the topic */
    int32_t partitions; /* `offset` holds for so many. The others have appeared since, so all their records are new */
    char topic[];
} client_subscription;

typedef struct client_member { /* the shard's; `id` and `generation` are written with the mutex */
    enum { MEMBER_OUT, MEMBER_JOINING, MEMBER_IN } state;
    cnk_group_call op, beat, leave;                       /* joining and syncing; heartbeats; leaving */
    cnk_ensure_topic create;                              /* of the coordinators' topic */
    cnk_service_task joining, beating, leaving, creating; /* of these four */
    cnk_arena arena;                                      /* of what `op` asks */
    cnk_coord_member self;                                /* the member that `leave` names */
    char *id, *left_id;                                   /* left_id: while a leave waits or is under way; else NULL */
    int32_t generation;                                   /* -1: none */
    bool rejoins;                                         /* the group rebalances */
    uint32_t idle_beats;                                  /* heartbeats since then, without a poll */
    int lost;                                             /* why its partitions are another member's; 0: they are not */
    bool told;                                            /* the program knows that it loses its partitions */
    bool assigned;                                        /* the program does not know its new ones yet */
    bool leads;
    int64_t partitions; /* of all topics, when the leader gave them out */
    uint64_t retry_ns, beat_ns;
    uint64_t polled_ns;                   /* by the shard's run clock */
    char *beat_id;                        /* the copy of `id` that `beat` borrows */
    uint64_t asked_ns, beat_asked_ns;     /* when `op` and `beat` began */
    bool leave_waits;                     /* for the commits before it */
    char host[sizeof "/node-2147483647"]; /* as the group knows it: coord/classic.c */
    cnk_context op_context, leave_context;
    client_outage outage; /* of the coordinator */
    /* With the mutex: the last event that the program got in this generation. */
    enum member_standing { STANDING_NONE, STANDING_ASSIGNED, STANDING_REVOKED } standing;
    atomic_bool is_reclaiming;  /* it comes from another server, and no heartbeat has a response yet (claims.h) */
    atomic_bool is_handed_over; /* it stays in its group for the next server */
} client_member;

/* auto.offset.reset; without it, a position outside of the log moves to the nearer end. */
typedef enum offset_reset { RESET_NEARER, RESET_EARLIEST, RESET_LATEST, RESET_NONE } offset_reset;

typedef enum poll_stage { POLL_NONE, POLL_PARKED, POLL_FETCHES } poll_stage;

struct chronik_consumer {
    cnk_runtime *rt;
    cnk_runtime_shard *shard;
    _Atomic uint32_t refs;
    struct client_worker *worker; /* in a share group, it serves all calls; else NULL */
    uint32_t bytes_max;
    int32_t records_max; /* of one event; 0: no limit */
    int32_t poll_interval_ms;
    offset_reset reset;
    bool uncommitted;                   /* isolation.level */
    char *group, *instance, *client_id; /* NULL: none */
    cnk_context context;
    chronik_post attach_post, wake_post, free_post;
    pthread_mutex_t mutex;
    atomic_bool shares, closed; /* subscribed to whole topics; freed by its owner */
    atomic_bool is_interrupted; /* until a poll has ended for it */
    /* with the mutex */
    cnk_list subscriptions, slots;
    cnk_map slot_of;
    bool resubscribed; /* since the group was told */
    bool gone, polling, waking;
    struct {
        const struct chronik_producer *producer; /* NULL: none */
        bool taken;                              /* the program has taken records since the producer's last commit */
        bool revoked;                            /* and then they were given up, or come again */
        bool rewound;                            /* since `ask` began, so its answer may be too old */
    } txn;
    /* the shard's */
    cnk_list link; /* in shard->consumers */
    chronik_timer *timer;
    client_call *call; /* the poll under way */
    poll_stage stage;
    cnk_service_task task; /* runs the poll's operations, except its fetch. Meanwhile the stage is POLL_NONE */
    bool until_end;
    bool groups_tried;              /* a poll has tried to make the coordinators' topic */
    uint64_t deadline_ns, again_ns; /* of the poll, and of its next attempt; UINT64_MAX: none */
    size_t turn;                    /* the partition to begin with */
    cnk_group_call ask;             /* for committed offsets */
    cnk_ensure_topic create;
    struct poll_look *looks;
    client_slot **parts; /* of the fetch, or of `ask` */
    client_member member;
    cnk_list commits; /* in a cluster; the first is under way (E7) */
    bool is_starting_commits;
    struct { /* of offsets, in a cluster */
        client_outage outage;
        uint64_t asked_ns;
        uint64_t again_ns; /* until then, polls read the partitions whose positions are known */
    } lookup;
    struct { /* consumer_remote.c's */
        cnk_list due, ready;
        size_t answers;
        client_slot *failed; /* it has long been without a leader */
        bool starting;
    } remote;
    bool local_turn; /* the last records came from another node */
};

/* Returns whether the consumer's node belongs to a cluster. */
static inline bool cnk_client_consumer_in_cluster(const chronik_consumer *c) {
    return cnk_broker_cluster(cnk_shard_broker(c->shard->broker)) != NULL;
}

/* Returns whether polls fetch the partition. The shard's thread, with the mutex. */
static inline bool cnk_client_slot_is_read(const chronik_consumer *c, const client_slot *slot) {
    return slot->owned && !slot->paused && slot->position >= 0 && !slot->outside && !slot->ask_group &&
           !(c->until_end && slot->position >= slot->end);
}

/* Makes the partition the consumer's, unless it is. With the mutex. Returns NULL if there is no memory. */
client_slot *cnk_client_slot_own(chronik_consumer *c, const char *topic, int32_t partition);
/* Makes the poll under way look again, in a later turn of the loop. It takes the mutex. */
void cnk_client_consumer_wake(chronik_consumer *c);
/* Takes a reference to the consumer. */
void cnk_client_consumer_ref(chronik_consumer *c);
/* Gives a reference back; the last one frees the consumer. */
void cnk_client_consumer_unref(chronik_consumer *c);
/* Returns the time of the consumer's loop in nanoseconds. */
uint64_t cnk_client_consumer_now(const chronik_consumer *c);
/* Cancels the calls that departing consumers and workers still have under way, at the stop's deadline. */
void cnk_client_consumers_cancel(cnk_runtime_shard *shard);
/* Detaches all consumers and workers from the shard. They leave their groups. */
void cnk_client_consumers_stop(cnk_runtime_shard *shard);
/* Detaches only the shard's workers, the consumers of share groups. */
void cnk_client_workers_stop(cnk_runtime_shard *shard);

#endif
