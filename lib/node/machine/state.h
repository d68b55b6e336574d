/* A machine's state, and the thread that owns each part. */
#ifndef CNK_MACHINE_STATE_H
#define CNK_MACHINE_STATE_H

#include "node/client/call.h"
#include "node/machine/newest.h"
#include "platform/base/process.h"

enum { MACHINE_TICK_MS = 100, MACHINE_PAUSE_MS = 10 };

typedef struct machine_job machine_job;

typedef struct machine_restore { /* restore.c's */
    machine_newest newest;
    uint8_t *state;
    uint32_t len, crc; /* so far */
    int64_t offset;    /* of the next piece */
} machine_restore;

typedef struct machine_writer { /* snapshot.c's */
    machine_newest newest;
    machine_job *job;
    machine_snapshot written;     /* so far */
    int outcome;                  /* 0 or EEXIST, during the trims */
    int32_t trimming, trims_left; /* the partition; retries */
    int64_t rival_end;            /* of another host's unfinished snapshot, when last seen */
    uint64_t look_ns, take_over_ns;
    int32_t patience_ms;
} machine_writer;

struct chronik_machine {
    /* constant */
    uint32_t process;
    chronik_queue *queue;
    void *opaque;
    int32_t timeout_ms;
    int16_t replication;
    const chronik_loop *loop; /* valid until `ended` */

    atomic_uint refs; /* the host's, the shard's, and that of an APPLY or RESTORE */

    /* under the mutex */
    pthread_mutex_t mutex;
    cnk_list inbox, waiting;       /* jobs that are new; jobs that wait until `applied` reaches their end */
    machine_job *commands, *reads; /* jobs of the inbox that take more calls, or NULL */
    size_t call_count, command_bytes;
    cnk_list rooms; /* ROOM events that are asked for */
    size_t room_count;
    int64_t delivered,
        applied; /* the host has got, and has freed, all commands before; the shard alone sets the first */
    bool snapshotting, freed;
    bool posted; /* a message is on its way to the shard */
    int ended;   /* the last event's error; 0: not yet */
    chronik_post post;

    /* the shard's */
    client_call *call; /* lasts as long as the machine runs; its event is the last one */
    cnk_shard *shard;
    chronik_timer *tick;
    chronik_post turn;
    bool scheduled, open, reading, canceled;
    chronik_error failure;
    cnk_uuid topic_id;
    cnk_leader leader;             /* as the host was told */
    cnk_list early, running;       /* jobs that wait for `open`; jobs under way */
    cnk_list busy, paused, landed; /* operations */
    machine_op reader;             /* opens the machine, then fetches its commands */
    machine_restore restore;
    machine_writer writer;
};

/* Any thread. */
void cnk_machine_unref(chronik_machine *m);
/* Any thread, with the mutex: the shard takes a turn soon. */
void cnk_machine_wake(chronik_machine *m);

/* The rest is for the shard. */
void cnk_machine_schedule(chronik_machine *m); /* a turn, after the loop's events at hand */
void cnk_machine_tick_in(chronik_machine *m, int32_t ms);
uint64_t cnk_machine_time_ns(const chronik_machine *m, int32_t ms_from_now);
const cnk_meta_topic *cnk_machine_topic(const chronik_machine *m); /* NULL: this shard does not know it */
/* Begins the machine's end. The first failure counts. */
void cnk_machine_fail(chronik_machine *m, int error, const char *why);
void cnk_machine_fail_ahead(chronik_machine *m); /* the host's state has commands that the log lacks */

#endif
