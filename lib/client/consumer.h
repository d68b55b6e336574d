/* A consumer in the process: the partitions that it reads, and its membership in a group.
 *
 * consumer.c has its life and the public functions, consumer_poll.c a poll, consumer_member.c the membership, consumer_commit.c
 * commits, consumer_protocol.c the bytes that members exchange.
 *
 * Threads. Functions may be called from any thread; they change what `mutex` guards. Polls, timers and calls to coordinators run on
 * the consumer's shard.
 *
 * Lifetime. References count: the owner's, the shard's until the consumer is detached, and one for each call under way and each event.
 * The shard detaches it when it is freed, or when the node stops, whichever comes first. */
#ifndef CNK_NODE_CONSUMER_H
#define CNK_NODE_CONSUMER_H

#include "base/map.h"
#include "client/call.h"

/* A partition that the consumer reads, or has read. It lives as long as the consumer. */
typedef struct node_slot {
    cnk_list node; /* in consumer->slots */
    bool owned, paused;
    bool ask_group;    /* the group may have committed an offset for it */
    bool outside;      /* its position is outside of the log */
    int64_t position;  /* where the next fetch begins; CHRONIK_OFFSET_…: to be looked up */
    int64_t end;       /* of a reader that stops at the end; -1: not known */
    int64_t taken;     /* behind the last record that the program has taken; -1: none */
    uint32_t epoch;    /* events of an earlier one change nothing here */
    cnk_uuid topic_id; /* zero: not known yet */
    int32_t partition; /* with the topic the key in consumer->slot_of */
    char topic[];
} node_slot;

typedef struct node_subscription {
    cnk_list node;
    int32_t partition; /* -1: all */
    int64_t offset;    /* where reading begins */
    char topic[];
} node_subscription;

typedef struct node_member { /* the shard's; `id` and `generation` are written with the mutex */
    enum { MEMBER_OUT, MEMBER_JOINING, MEMBER_IN } state;
    cnk_group_call op, beat, leave; /* joining and syncing; heartbeats; leaving */
    cnk_create_topics create;       /* of the coordinators' topic */
    cnk_create_topic topic;
    bool busy, beating, leaving, creating;
    cnk_arena arena;       /* of what `op` asks */
    cnk_coord_member self; /* who leaves */
    char *id, *left_id;    /* left_id: while `leaving` */
    int32_t generation;    /* -1: none */
    bool rejoins;          /* the group rebalances */
    int lost;              /* why its partitions are another member's; 0: they are not */
    bool told;             /* the program knows that it loses its partitions */
    bool assigned;         /* the program does not know its new ones yet */
    bool leads;
    int64_t partitions; /* of all topics, when the leader gave them out */
    uint64_t retry_ns, beat_ns, polled_ns;
} node_member;

typedef enum poll_stage { POLL_NONE, POLL_PARKED, POLL_CREATES, POLL_ASKS, POLL_LISTS, POLL_FETCHES } poll_stage;

struct chronik_consumer {
    chronik_node *node;
    node_shard *shard;
    _Atomic uint32_t refs;
    uint32_t bytes_max;
    int32_t records_max; /* of one event; 0: no limit */
    int32_t poll_interval_ms;
    char *group, *instance; /* NULL: none */
    cnk_context context;
    chronik_post attach_post, wake_post, free_post;
    pthread_mutex_t mutex;
    atomic_bool shares, closed; /* subscribed to whole topics; freed by its owner */
    /* with the mutex */
    cnk_list subscriptions, slots;
    cnk_map slot_of;
    bool resubscribed; /* since the group was told */
    bool gone, polling, waking;
    const node_call
        *last; /* the event of the poll before, while it may be freed with records that the program has not taken */
    /* the shard's */
    cnk_list link; /* in shard->consumers */
    chronik_timer *timer;
    node_call *call; /* the poll under way */
    poll_stage stage;
    bool until_end;
    uint64_t deadline_ns, again_ns; /* of the poll, and of its next attempt; UINT64_MAX: none */
    size_t turn;                    /* the partition to begin with */
    cnk_group_call ask;             /* for committed offsets */
    cnk_create_topics create;
    cnk_create_topic topic;
    struct poll_look *looks;
    node_slot **parts; /* of the fetch, or of `ask` */
    node_member member;
};

/* consumer.c */
node_slot *cnk_slot_own(chronik_consumer *c, const char *topic, int32_t partition,
                        int64_t offset); /* mutex; NULL: no memory */
int64_t cnk_subscribed_offset(const chronik_consumer *c, const char *topic, int32_t partition); /* mutex */
void cnk_consumer_ref(chronik_consumer *c);
void cnk_consumer_unref(chronik_consumer *c);
uint64_t cnk_consumer_now(const chronik_consumer *c);

/* consumer_poll.c */
void cnk_poll_go_on(node_call *call);
void cnk_poll_cancel(node_call *call);
void cnk_poll_hurry(chronik_consumer *c); /* what it waits for may have changed */
/* The poll's event: its partitions are those that the consumer has, with their positions. */
void cnk_poll_tell(node_call *call, int type, int error);
void cnk_poll_fail(node_call *call, int error, const char *text);
void cnk_consumer_timer(void *consumer);
void cnk_consumer_schedule(chronik_consumer *c);
void cnk_poll_unpark(chronik_consumer *c); /* what it waited for is there */
/* The program has taken the records of an event before this offset. */
void cnk_event_taken(const node_call *call, int64_t offset);

/* consumer_member.c */
bool cnk_member_ready(chronik_consumer *c, node_call *call); /* false: the poll waits, or has been answered */
void cnk_member_tick(chronik_consumer *c, uint64_t now);
uint64_t cnk_member_due(const chronik_consumer *c); /* UINT64_MAX: nothing is */
void cnk_member_end(chronik_consumer *c);           /* leaves the group; what is under way comes home later */
bool cnk_member_asks(const chronik_consumer *c);    /* something is under way */
void cnk_member_cancel(chronik_consumer *c);        /* all of that */
bool cnk_group_passes(int error);                   /* asked again, it may work */

/* consumer_protocol.c: what members of groups exchange (Kafka's ConsumerProtocolSubscription and ConsumerProtocolAssignment) */
void cnk_subscription_write(cnk_writer *to, const cnk_text *topics, size_t count);
/* The leader's part: each topic's partitions in ranges to the members that subscribe to it, as Kafka's RangeAssignor does. `members` have
 * their subscriptions as metadata and get their assignments; memory is the arena's. 0, ENOMEM, or EGROUPPROTOCOL: bytes that are no subscription. */
int cnk_range_assign(cnk_arena *arena, cnk_coord_member *members, size_t count,
                     int32_t (*partitions_of)(void *arg, cnk_text topic), void *arg);
/* Calls back for each partition; a non-zero return ends the walk and is returned. EGROUPPROTOCOL. */
int cnk_assignment_read(cnk_text bytes, int (*each)(void *arg, cnk_text topic, int32_t partition), void *arg);

#endif
