/* A worker: the state behind a consumer in a share group (chronik/jobs.h).
 *
 * The program's threads change the members under `mutex`, and wake the shard. There a turn (worker_turn.c) starts all
 * operations that are due. An operation's end only notes its result and wakes, so turns never nest.
 *
 * A shared worker has no consumer and no leases. It serves takes (take.h), which lock their jobs themselves.
 *
 * The consumer, the shard and each call hold a reference. The node's stop waits until the worker has ended. */
#ifndef CNK_CLIENT_WORKER_H
#define CNK_CLIENT_WORKER_H

#include "broker/delivery/letter_topic.h"
#include "broker/delivery/op_share.h"
#include "broker/service/task.h"
#include "node/client/outage.h"
#include "node/runtime/caller.h"

#define WORKER_NS_OF_MS UINT64_C(1000000)
#define WORKER_ISOLATION_OPTION "share.isolation.level"
enum {
    WORKER_OPTIONS_MAX = 32,
    WORKER_DEFAULTS = 2, /* options that a worker adds unless the group has them: the start and the isolation level */
    WORKER_RETRY_MS = 50,
    WORKER_TICK_MS = 1000 /* between two turns at most, which send acknowledgements and find new partitions */
};

typedef struct worker_topic {
    cnk_list node;
    cnk_uuid id;        /* the shard's, as is the next */
    int32_t partitions; /* that have a source */
    /* With the mutex: a flag for each partition. A shared directory's next server has them before it has sources. */
    uint8_t *paused;
    size_t paused_count, paused_capacity;
    char name[];
} worker_topic;

/* A partition of a subscribed topic. It lives as long as the worker. The shard's, but for `paused` and `leases`. */
typedef struct worker_source {
    cnk_list node;
    struct client_worker *worker;
    const worker_topic *topic;
    cnk_route route;
    atomic_bool paused;
    cnk_list leases; /* with the mutex */
    enum { SOURCE_UNKNOWN, SOURCE_AVAILABLE, SOURCE_EMPTY } state;
    bool fresh;
    uint64_t poll_number;  /* of the poll for which it was asked last */
    uint64_t empty_number; /* of the last poll for which a probe has found it empty */
    struct {
        int fetching, successes; /* fetches under way; fetches in a row that have found jobs */
    } takes;
    uint64_t retry_ns, asked_ns;
    uint64_t load_until_ns; /* its claims wait so long for the queue to load; 0: they do not wait */
    bool is_reclaiming;     /* its acknowledgements are being repeated as claims (J17) */
    client_outage outage;
    struct worker_op {
        cnk_share_op op;
        cnk_share_part part;
        bool busy;
    } call, watch;
    struct worker_lease *filling; /* gets the jobs of `call`; NULL: it fetches none */
    cnk_share_ack *acks;
    size_t ack_capacity;
    size_t sent, sent_max; /* jobs that `call` acknowledges */
} worker_source;

typedef struct worker_member {
    /* At most one of these tasks is busy. */
    cnk_service_task preparing; /* runs `alter` and `create`; a close cancels it */
    cnk_service_task beating;   /* runs `beat`; only the stop's deadline cancels it */
    bool configured, assigned;
    bool checked;       /* the group can take a shared worker, so its options may be stored */
    bool validated;     /* the options would be accepted, so their dead-letter topic may be created */
    bool made_letters;  /* it has made the topic for dead letters, and has yet to check the retention */
    bool known;         /* the group may have this member */
    int32_t epoch;      /* 0: it has to join */
    size_t topics_told; /* to the group */
    uint64_t beat_ns, retry_ns, asked_ns;
    uint64_t configured_ns;
    client_outage outage;
    char id[CNK_UUID_TEXT_SIZE], host[sizeof "/node-2147483647"];
    cnk_context context; /* of `beat` */
    cnk_group_call beat;
    cnk_text *names; /* of `beat` */
    cnk_alter_configs alter;
    cnk_alter_topic altered;
    uint8_t changes[WORKER_OPTIONS_MAX + WORKER_DEFAULTS]; /* of the worker's options */
    cnk_topic_setting retention;                           /* of `altered` */
    char retention_ms[sizeof "-9223372036854775808"];
    cnk_ensure_topic create;
    cnk_letter_topic letter_options; /* of `created` */
} worker_member;

typedef struct client_worker {
    cnk_runtime *rt;
    cnk_runtime_shard *shard;
    _Atomic uint32_t refs;
    cnk_arena arena; /* of the texts below */
    cnk_text group;
    cnk_context context;
    int32_t records_max, bytes_max, poll_interval_ms;
    int32_t renew_ms;                                                /* lock.renew.ms; -1: without end */
    cnk_topic_setting options[WORKER_OPTIONS_MAX + WORKER_DEFAULTS]; /* of the group */
    size_t option_count;
    chronik_post turn;
    atomic_bool polling, is_interrupted;
    atomic_bool has_stored;     /* its options, perhaps through an earlier server of a shared directory */
    atomic_bool deserted;       /* freed while its node runs, so its open jobs may have failed */
    atomic_bool is_orphaned;    /* its program has died (claims.h) */
    atomic_bool is_handed_over; /* its open jobs stay locked for the next server (claims.h) */
    pthread_mutex_t mutex;
    /* with the mutex; the shard also reads `sources`, `closed` and `ended` without it */
    cnk_list topics, sources;
    cnk_list claimed; /* sources with claims, until the shard moves them to `sources` */
    atomic_bool has_claimed;
    atomic_size_t topic_count;
    bool from_start, waking, closed, ended;
    uint64_t ticket; /* of the next poll or commit, which waits for the acknowledgements with tickets up to its own */
    struct {
        chronik_error error;
        uint64_t ticket;
        bool told;
    } failed; /* the last acknowledgement that failed */
    /* the shard's */
    cnk_list link; /* in shard->workers */
    chronik_timer *timer;
    uint64_t holder;
    int close_error; /* of polls, once it is closed */
    bool canceled;   /* no operation may start */
    worker_member member;
    cnk_list commits; /* client_call.commit_link */
    struct {
        client_call *call; /* NULL: none is under way */
        uint64_t number, deadline_ns;
        uint64_t ended_ns;          /* by the shard's run clock */
        bool sweeps;                /* it ends when all sources are empty */
        bool fetching;              /* from one source at a time: a crash costs each fetched job an attempt */
        struct worker_lease *lease; /* fetched, and not delivered yet */
        chronik_error error;
    } poll;
    struct { /* worker_due.c */
        cnk_service_task task;
        struct cnk_schedule_call *op;        /* NULL: none is under way */
        uint64_t began_ns;                   /* of the poll */
        uint64_t ask_ns;                     /* of `op`, or of the next one; 0: this poll has asked nothing */
        uint64_t blocked_ns;                 /* the scheduler has been blocked ever since; 0: it is not */
        char asked[CNK_TOPIC_NAME_MAX + 1];  /* the scheduling topic of `op` */
        char passed[CNK_TOPIC_NAME_MAX + 1]; /* the poll is done with the names up to this one */
    } due;
    struct {
        cnk_runtime_caller *user; /* has a copy of `context`, and its texts. NULL: the worker is not shared */
        cnk_list waiting;         /* cnk_client_take.node */
        size_t option_count;      /* of the options that the takes ask for: none, or those of dead letters */
        size_t count;             /* of the takes that wait or fetch */
    } takes;
} client_worker;

static inline uint64_t cnk_client_worker_now(const client_worker *w) {
    return w->shard->loop->ops->now_ns(w->shard->loop->self);
}

/* The same clock for any thread. With the mutex, and only while the worker is not closed. */
static inline uint64_t cnk_client_worker_now_anywhere(const client_worker *w) {
    return w->rt->io->jobs_ops->now_ns(w->rt->io->jobs);
}

/* Returns the pause before another try. It grows from 1 ms, since a new group and its state are ready within moments. */
static inline uint64_t cnk_client_worker_retry_ns(const client_worker *w) {
    const uint64_t most_ns = WORKER_RETRY_MS * WORKER_NS_OF_MS;
    const uint64_t pause_ns = WORKER_NS_OF_MS + (cnk_client_worker_now(w) - w->member.configured_ns) / 8;
    return w->member.configured && pause_ns < most_ns ? pause_ns : most_ns;
}

/* Returns true while a poll or a take is under way. */
static inline bool cnk_client_worker_is_polled(const client_worker *w) { return w->poll.call || w->takes.count > 0; }

static inline bool cnk_client_worker_in_cluster(const client_worker *w) {
    return cnk_broker_cluster(cnk_shard_broker(w->shard->broker)) != NULL;
}

/* All for any thread. The arguments and errors are those of the consumer's public functions. */
bool cnk_client_worker_is_wanted(const char *const *settings);
int cnk_client_worker_new(cnk_runtime *rt, const cnk_context *context, const char *group, const char *const *settings,
                          chronik_error *err, client_worker **ret_worker);
void cnk_client_worker_unref(client_worker *w); /* NULL-safe */
int cnk_client_worker_subscribe(client_worker *w, const char *topic, int32_t partition, int64_t offset,
                                chronik_error *err);
int cnk_client_worker_pause(client_worker *w, const char *topic, int32_t partition, bool paused, chronik_error *err);
/* Whether unanswered jobs go back uncounted: the program has asked the node to stop before it freed the worker.
 * Without the mutex. */
bool cnk_client_worker_is_excused(const client_worker *w);
void cnk_client_worker_wake(client_worker *w); /* a turn follows; without the mutex */

/* worker_due.c: makes a poll up to the end wait for the scheduled jobs that were due when it began. For the worker's shard. */
/* Begins anew, for a new poll. */
void cnk_client_due_begin(client_worker *w);
/* For a poll whose sources are empty. Returns true if no due job is on its way to them. Otherwise a turn follows, or
 * w->due.ask_ns is the time for one. */
bool cnk_client_due_have_arrived(client_worker *w);
/* Cancels the question that is under way. */
void cnk_client_due_cancel(client_worker *w);

/* worker_member.c: a worker's group: its options, its topics, and the membership. For the worker's shard. */
/* Starts the step that is due. `missing`: a topic to make, or NULL. Returns the time of the next step, or UINT64_MAX. */
uint64_t cnk_client_worker_member_advance(client_worker *w, const char *missing);
/* Cancels a step before the join; once the worker is canceled, a heartbeat. */
void cnk_client_worker_member_cancel(client_worker *w);
/* Returns true while an operation is under way. */
bool cnk_client_worker_member_is_busy(const client_worker *w);

/* worker_turn.c: a worker's life on its shard, and its polls and commits. */
/* For the shard's thread, each once. A closed worker gives its jobs back, leaves its group, and ends. */
void cnk_client_worker_start(client_worker *w);
void cnk_client_worker_close(client_worker *w, int poll_error);
void cnk_client_workers_cancel(cnk_runtime_shard *shard); /* at the deadline of a stop */
/* Closes the shard's shared workers. Their waiting takes end with ESHUTDOWN. */
void cnk_client_shared_workers_close(cnk_runtime_shard *shard);
/* Gives the worker its timer, unless it has one. Returns 0 or ENOMEM. */
int cnk_client_worker_make_timer(client_worker *w);
/* Makes a call that holds the worker, and drops its lease when it is freed. Any thread. */
int cnk_client_worker_call_new(client_worker *w, int type, chronik_queue *queue, void *opaque, client_call **ret_call);

/* chronik_consumer_poll and _commit. */
int cnk_client_worker_poll(client_worker *w, int timeout_ms, int32_t jobs_max, chronik_queue *queue, void *opaque);
int cnk_client_worker_commit(client_worker *w, chronik_queue *queue, void *opaque);

#endif
