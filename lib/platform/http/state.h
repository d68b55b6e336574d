/* The state that the server's files share. A connection and its request belong to the thread of the shard that has them. */
#ifndef CNK_HTTP_STATE_H
#define CNK_HTTP_STATE_H

#include <stddef.h>

#include "platform/base/metric.h"
#include "platform/http/server.h"
#include "platform/net/socket.h"

enum {
    HTTP_STEP_MS = 10000,       /* for a handshake, a head, a login, a wait for memory, a handler */
    HTTP_SILENCE_MS = 30000,    /* in a body or an answer */
    HTTP_SMALL_BYTES = 4 << 10, /* a buffer up to this size does not count as memory */
    HTTP_SPARES_MAX = 64,
    HTTP_ROUTE_COUNTS = 512
};

/* README.md draws them. */
typedef enum http_phase {
    HTTP_HEAD,
    HTTP_MOVING,
    HTTP_ADMITTING,
    HTTP_BODY,
    HTTP_INFLATING,
    HTTP_HANDLING,
    HTTP_STREAMING,
    HTTP_SENDING,
    HTTP_LINGERING,
    HTTP_PHASES
} http_phase;

typedef struct http_exchange http_exchange;

typedef struct http_route_count {
    _Atomic(const char *) route; /* NULL: the place is free; it is set after `status` */
    int status;
    cnk_counter count;
} http_route_count;

typedef struct http_shard {
    cnk_http_server *server;
    size_t index;
    cnk_net_tls_group *net;
    cnk_list connections;           /* http_connection.link */
    cnk_list idle;                  /* http_connection.place, the longest idle first */
    cnk_list spares;                /* http_connection.place: beyond the limit, the oldest first; on shard 0 only */
    cnk_list woken;                 /* http_connection.woken */
    cnk_list queue;                 /* http_connection.queued: they wait for memory, the oldest first */
    _Atomic uint64_t idle_since_ns; /* of the first idle one; UINT64_MAX: none is idle */
    size_t spare_count, reserved_count, inflating;
    http_exchange *favoured; /* it may take memory when all is spent; NULL: none */
    chronik_post post;
    bool posted, draining;
    chronik_timer *timer; /* NULL while there is no connection */
    uint64_t timer_ns, sweep_ns;
    int64_t date_s;
    char date[40];
    cnk_counter refused[CNK_HTTP_CAUSES], accepted, displaced;
    http_route_count routes[HTTP_ROUTE_COUNTS];
} http_shard;

typedef struct http_connection {
    cnk_list link, place, woken, queued;
    http_shard *shard;
    http_shard *home;           /* for requests that may run on any shard; NULL: none has come yet */
    http_shard *destination;    /* while it moves */
    chronik_post arrival;       /* there */
    cnk_http_local *local;      /* in the place of the socket; NULL: there is one */
    cnk_net_socket socket;      /* io NULL: it is not open */
    cnk_net_tls_stream *secure; /* NULL: without TLS */
    http_exchange *exchange;    /* NULL: between requests */
    const char *listener;
    chronik_address peer;
    uint64_t serial;
    cnk_net_label user, agent; /* of the last admitted request; of the last request */
    cnk_net_traffic traffic;
    http_phase phase;
    uint64_t due_ns;   /* 0: the phase has just begun */
    uint64_t since_ns; /* it is idle, or lingers */
    cnk_writer in;
    size_t used, searched;   /* bytes of `in` that are parsed; bytes behind them that hold no head's end */
    cnk_writer out, content; /* an answer's head, or a stream's chunks; then an answer's body */
    size_t sent;             /* of both */
    size_t charged;          /* to the server's memory */
    size_t moved;            /* bytes since the last look at a transfer's pace */
    uint32_t silent_ms;
    bool counted;   /* in server->connections */
    bool displaces; /* it counts in server->displacing */
    bool spare;
    bool is_reserved; /* a spare that serves an administrator */
    bool served;      /* a request has been answered */
    bool shakes;      /* TLS's handshake is under way */
    bool from_own_address;
    bool readable;
    bool peer_ended;
    bool closes;  /* after this answer */
    bool lingers; /* before that, because the client may still be sending */
    bool without_body;
    int local_error; /* why a request without a socket gets no answer; 0: by a stop, or a failed stream */
} http_connection;

struct http_exchange {
    cnk_http_request request;
    http_shard *shard;
    http_connection *connection; /* NULL: the request has ended, and is only held */
    cnk_http_head head;
    cnk_http_chunks chunks;
    cnk_writer content, body;
    chronik_address peer;
    size_t holds, charged, head_len;
    cnk_holder holder;
    bool is_write;
    size_t held_bytes;           /* that count for the holder */
    cnk_reservation reservation; /* of the unsent answer */
    uint64_t begun_ns;
    uint64_t grace_ns; /* the client has closed its side, and the handler has until then; 0: it has not */
    int status;        /* 0: not answered */
    bool is_read;      /* with all of its body */
    bool paused;       /* by the hook `head` */
    bool runs_again;   /* the hook `request` was resumed */
    bool watches_end;  /* the end of the client's bytes cancels it */
    bool is_cancelled; /* its handler has no say any more */
    bool may_be_spare; /* a probe, or an administrator's request that is admitted */
    bool polls, full;
    void (*cancel)(void *arg), (*drained)(void *arg);
    void *cancel_arg, *drained_arg;
    max_align_t state[]; /* the hooks'; then the texts */
};

static inline uint64_t cnk_http_now_ns(const http_shard *s) { return s->net->loop->ops->now_ns(s->net->loop->self); }
static inline uint64_t cnk_http_ns(int64_t ms) { return (uint64_t)ms * 1000000u; }

static inline void cnk_http_enter(http_connection *c, http_phase phase) {
    c->phase = phase;
    c->due_ns = 0;
}

/* The shard looks at its woken connections and at its queue after the events at hand. */
static inline void cnk_http_wake_shard(http_shard *s) {
    if (s->posted) return;
    s->posted = true;
    atomic_fetch_add(&s->server->unfinished, 1);
    s->net->loop->ops->defer(s->net->loop->self, &s->post);
}

static inline void cnk_http_wake(http_connection *c) {
    if (!cnk_list_linked(&c->woken)) cnk_list_push_back(&c->shard->woken, &c->woken);
    cnk_http_wake_shard(c->shard);
}

static inline void cnk_http_timer_by(http_shard *s, uint64_t ns) {
    if (ns >= s->timer_ns) return;
    s->timer_ns = ns;
    s->net->loop->ops->timer_set(s->net->loop->self, s->timer, ns);
}

static inline void cnk_http_due(http_connection *c, uint64_t ns) {
    c->due_ns = ns;
    if (ns >= c->shard->sweep_ns) return;
    c->shard->sweep_ns = ns;
    cnk_http_timer_by(c->shard, ns);
}

#endif
