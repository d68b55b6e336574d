/* The state of a client. Callers write to the socket themselves; the client's thread connects, reads and answers.
 *
 * `mutex` guards all that is not constant or the thread's. No event is pushed or freed under it, since freeing one takes it. */
#ifndef CNK_MULTIPROCESS_CLIENT_STATE_H
#define CNK_MULTIPROCESS_CLIENT_STATE_H

#include "node/client/consumer.h"
#include "node/client/consumer_state.h"
#include "node/client/producer.h"
#include "assembly/multiprocess/calls.h"
#include "assembly/multiprocess/dial.h"
#include "platform/io/system.h"

typedef struct shared_client {
    cnk_proxy proxy;
    cnk_runtime *rt;
    int (*copy_node)(const cnk_conf *conf, chronik_node **ret_node);
    _Atomic(chronik_node *) twin; /* the node of a forked child, perhaps of an ancestor */
    atomic_bool may_start;
    char *path;
    pthread_t thread;
    bool has_thread;
    cnk_wakeup wake;
    cnk_descriptors opened;

    /* the thread's */
    shared_dial dial;
    chronik_error outage; /* why there is no server */
    chronik_event *ready_event, *failed_event, *stopped_event;

    pthread_mutex_t mutex;
    shared_stream stream; /* its reading half is the thread's */
    bool is_connected;
    bool is_flushing; /* the thread knows that bytes wait */
    uint64_t stop_ns; /* the deadline of the stop; 0: none was asked for */
    uint64_t last_id;
    cnk_list calls;   /* without a reply, in their order */
    cnk_list handles; /* in the order in which they were made */
    cnk_list taken;   /* events of which the program has taken more than the server knows */
    cnk_map call_of, handle_of, event_of;
    cnk_arena texts;
    _Atomic(const char *) addresses; /* in `texts`: NAME=ADDRESS with a NUL each, until an empty one */
} shared_client;

/* Offsets that the program has taken before earlier ones. */
typedef struct shared_range {
    cnk_event_tie from;
    int64_t end;
} shared_range;

/* A consumer, producer or cursor. The program, each of its calls and each held event have a reference. */
typedef struct shared_handle {
    union { /* the `_sync` functions read `group`, and write `refused` */
        cnk_runtime *rt;
        chronik_consumer consumer;
        chronik_producer producer;
    } as;
    atomic_uint refs;
    cnk_list link;
    uint64_t id;
    cnk_writer recipe; /* the frame that makes it again */
    cnk_writer state;  /* of a consumer: client/consumer_state.h */
    cnk_writer claims; /* of a worker or a member: claim_codec.h. Empty: it loses them with its server */
    uint64_t moved_id; /* of the last call before the program took a record, or of its last seek */
    shared_range *ahead;
    size_t ahead_count, ahead_capacity;
    bool is_busy, is_subscribed;
    uint64_t consumer_id; /* of a producer; 0: it has none */
    bool has_sent;        /* in a transaction that the program has not ended */
    uint64_t used_id; /* of the last call that left state in the server: an acknowledgement, an epoch, rows; 0: none */
    bool is_lost;     /* that server is gone */
} shared_handle;

/* A call, and afterwards a poll's event. It stands in the arena of its client_call. */
typedef struct shared_call {
    cnk_event_copy copy;
    client_call *call;
    cnk_list link; /* in client->calls, then in a list to deliver */
    uint64_t id;
    cnk_proxy_op op;
    shared_handle *handle; /* its target, or the one that it makes; may be NULL */
    cnk_writer frame;
    uint64_t stream_end;  /* behind its last byte on this connection; 0: it is not written */
    uint64_t unserved_ns; /* since when it has had no server */
    int losses;           /* connections in a row that broke while it ran */
    uint64_t event_id;    /* of its argument `e`; 0: it has none */
    bool is_in_doubt;     /* an earlier server may have stored it */

    struct {
        const char *path; /* as the program sees it; NULL in other calls */
        bool has_existed;
    } backup;

    cnk_event_tie tie;
    cnk_list taken_link;
    int64_t end;       /* behind the event's last offset */
    bool is_held;      /* by the present server, or by a claim */
    bool is_withdrawn; /* it gives no more records */
    bool has_taken_records;
} shared_call;

/* Returns the client of a node that has a proxy. */
static inline shared_client *cnk_shared_client_of(const cnk_runtime *rt) {
    return CNK_CONTAINER(rt->proxy, shared_client, proxy);
}

/* ---- client_thread.c ---- */

/* Runs the client's thread until the node has stopped. */
void *cnk_shared_client_run(void *client);

/* ---- client_calls.c ---- */

/* These three are the proxy's `call`, `ask` and `free_handle`. */
int cnk_shared_call(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_queue *queue, void *opaque);
int cnk_shared_ask(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_error *err, void *ret_handle);
void cnk_shared_handle_free(void *handle);
/* Pushes the events of the calls in a list. */
void cnk_shared_calls_deliver(cnk_list *done);

/* With the mutex. A call that ends moves to the list `done`. */

/* Writes a call's frame to the present connection. */
void cnk_shared_call_write(shared_client *c, shared_call *sc);
/* Sends a frame without a body, if there is a connection. */
void cnk_shared_note(shared_client *c, shared_frame_kind kind, uint64_t id);
/* Ends a call with its reply. */
void cnk_shared_call_answer(shared_client *c, shared_call *sc, const cnk_reader *body, cnk_list *done);
/* Ends a call with an error of the client's own. */
void cnk_shared_call_fail(shared_client *c, shared_call *sc, const chronik_error *why, cnk_list *done);

/* ---- client_backup.c ---- */

/* Notes a backup's path, and returns the one by which the server reaches it. NULL: there is no memory. */
const char *cnk_shared_backup_route(shared_call *sc, const char *path);
/* Returns an error if the server reports a backup that the program does not see. */
int cnk_shared_backup_check(const shared_call *sc, chronik_error *err);

/* ---- client_handles.c: with the mutex, but for the first two ---- */

/* Returns a handle with one reference, or NULL. */
shared_handle *cnk_shared_handle_new(cnk_runtime *rt);
/* Gives a reference back. NULL-safe. */
void cnk_shared_handle_unref(shared_handle *h);
/* Returns a consumer's producer, or NULL. */
const shared_handle *cnk_shared_handle_producer(const shared_handle *consumer);
/* Returns 0, or why the call cannot go to this server since its handle has lost the last one (X6). */
int cnk_shared_handle_check(const shared_call *sc, bool is_event_held, chronik_error *err);
/* Notes the outcome of a call that has a handle. */
void cnk_shared_handle_answered(shared_client *c, shared_call *sc);
/* Stores a consumer's new state. Returns 0, EPROTO or ENOMEM. */
int cnk_shared_handle_state_set(shared_handle *h, const cnk_reader *state);
/* Moves a consumer's place over the offsets that the program takes from an event. */
void cnk_shared_handle_move(shared_handle *h, const cnk_event_tie *tie, int64_t offset);
/* Stores the body of a FRAME_CLAIMS. Returns 0, or ENOMEM after it has dropped all claims. */
int cnk_shared_handle_claims_set(shared_handle *h, cnk_reader *body);
/* Writes the frames that make all handles again, and reclaim. */
void cnk_shared_handles_remake(shared_client *c);

/* ---- client_events.c: with the mutex, but for the last ---- */

/* Ties a poll's event to its original. Returns 0 or ENOMEM. */
int cnk_shared_event_hold(shared_client *c, shared_call *sc);
/* Writes how far the program has taken its events. */
void cnk_shared_events_tell_taken(shared_client *c);
/* Makes a consumer's events give no more records. */
void cnk_shared_events_withdraw(shared_client *c, const shared_handle *consumer);
/* Notes that the originals are gone, but for claimed jobs. With `is_withdrawn`, their records come again. */
void cnk_shared_events_untie(shared_client *c, bool is_withdrawn);
/* Frees the original of an event that the program frees. */
void cnk_shared_event_release(shared_call *sc);

#endif
