/* The server's state, and that of each client's connection. Shard 0's thread.
 *
 *     LOGIN ── FRAME_HELLO ──► OPEN or TOOL ── FRAME_BYE, the socket's end, or the node's stop ──► ENDED
 *
 * An ended session has no handles. Its memory stays until its last call has an event. */
#ifndef CNK_MULTIPROCESS_SESSION_H
#define CNK_MULTIPROCESS_SESSION_H

#include <sys/stat.h>

#include "assembly/multiprocess/server.h"
#include "assembly/multiprocess/stream.h"
#include "platform/base/mem.h"
#include "platform/io/descriptors.h"

enum {
    SHARED_CLIENTS_MAX = 1024,
    SHARED_LOGINS_MAX = 128,        /* under way; the oldest gives way */
    SESSION_CALLS_MAX = 8192,       /* under way; further ones wait in the socket */
    SESSION_OBJECTS_MAX = 8192,     /* handles, and likewise held events; further ones are refused */
    SESSION_UNSENT_BYTES = 4 << 20, /* from there on, calls wait in the socket */
    SESSION_REPLY_BYTES = 32 << 20, /* from there on, events wait for their replies */
    SESSION_STALLED_TICKS_MAX = 2,  /* a client that reads nothing meanwhile is dropped */
    SESSION_SILENT_TICKS_MAX = 6,   /* likewise one that has handles, and sends nothing */
    SESSION_UNSENT_BYTES_MAX = 1 << 29
};

struct cnk_shared_server {
    cnk_runtime *rt;
    const chronik_loop *loop; /* NULL: it does not run */
    chronik_queue *queue;     /* the events of all sessions' calls, and copies of the node's warnings */
    cnk_descriptors opened;
    int directory, listener;
    struct stat held; /* of `directory` */
    chronik_watch *listener_watch;
    chronik_post queue_post;
    atomic_bool is_queue_posted;
    chronik_timer *timer, *drain_timer;
    uint64_t drain_until_ns; /* 0: no stop waits for jobs */
    struct {
        atomic_bool is_on; /* all shards read it */
        chronik_timer *timer;
        int ticks;
        size_t count;
        uint64_t awaited[SHARED_CLIENTS_MAX]; /* marks */
    } grace;
    char *addresses;
    cnk_list sessions, touched; /* touched: they have new replies */
    size_t logins, clients, tools;
    bool is_leaving;      /* it has asked the node to stop */
    bool is_replaced;     /* it has handed sessions over */
    cnk_writer early_log; /* the warnings before the first client */
    cnk_arena arguments;
};

typedef struct shared_session {
    cnk_list link, touched_link;
    cnk_shared_server *server;
    enum { SESSION_LOGIN, SESSION_OPEN, SESSION_TOOL, SESSION_ENDED } state;
    shared_role role; /* once it has logged in */
    shared_stream stream;
    chronik_watch *watch;
    unsigned watched;
    cnk_uuid challenge;
    int login_ticks;
    unsigned version; /* the client's CHRONIK_VERSION_NUMBER */
    bool lacks_room, has_goodbye;
    bool can_start;                     /* the next server */
    bool has_mark;                      /* so it gets its claims */
    bool may_reclaim;                   /* until FRAME_RECLAIMED */
    bool is_handed_over;                /* its claims hold after this server's stop */
    size_t call_count, statement_count; /* under way; of these, chronik_sql */
    cnk_list unanswered;                /* events of these calls */
    uint64_t sent_at_tick;
    int stalled_ticks, silent_ticks;
    long pid; /* as the client sees it */
    cnk_map handles, events;
    uint64_t calls, counted[CNK_NET_FLOWS]; /* since the start; the totals that `traffic` has got */
    cnk_net_traffic traffic;
} shared_session;

/* Returns whether the server begins calls. */
static inline bool cnk_shared_server_serves(const cnk_shared_server *server) {
    return !server->is_leaving && atomic_load(&server->rt->state) == CNK_RUNTIME_READY;
}

/* Returns whether a tool has started the server. */
static inline bool cnk_shared_server_only_looks(const cnk_shared_server *server) {
    return cnk_conf_bool(server->rt->conf, CNK_CONF_LOOK);
}

/* Returns whether the session's program may replace the server. */
static inline bool cnk_shared_session_may_replace(const shared_session *s) {
    return s->can_start && cnk_conf_bool(s->server->rt->conf, CNK_CONF_SHARED_ON_DEMAND);
}

/* Stops the node once its clients' jobs have ended. It is the callback of `drain_timer`. */
void cnk_shared_server_drain_tick(void *arg);
/* Ends the grace period when it is due. It is the callback of its timer. */
void cnk_shared_server_grace_tick(void *arg);
/* Returns whether the program with this mark may reclaim, which it may once. */
bool cnk_shared_server_grace_admit(cnk_shared_server *server, uint64_t mark);
/* Stops the node. */
void cnk_shared_server_leave(cnk_shared_server *server);
/* Stops the node if it runs on demand and has no client. Tools count only if it only looks (X8). */
void cnk_shared_server_leave_if_idle(cnk_shared_server *server);

/* Takes an accepted socket, and sends its challenge. */
void cnk_shared_session_begin(cnk_shared_server *server, int fd);
/* Runs the frames that have come, and sends what it can. It may free the session. */
void cnk_shared_session_pump(shared_session *s);
/* Sends a heartbeat, or ends a session that has stalled or is silent. It may free the session. */
void cnk_shared_session_tick(shared_session *s);
/* Ends a session, and may free it. The taken jobs of a client that has not left in order lose an attempt. */
void cnk_shared_session_end(shared_session *s, bool is_orderly);

#endif
