/* An HTTP/1.1 server. It knows no paths: hooks answer. A request belongs to the thread of its shard, and so do the functions that take it. */
#ifndef CNK_HTTP_SERVER_H
#define CNK_HTTP_SERVER_H

#include <stdatomic.h>

#include "platform/base/list.h"
#include "platform/http/arguments.h"
#include "platform/http/parse.h"
#include "platform/io/reservation.h"
#include "platform/net/client.h"
#include "platform/net/tls_stream.h"

enum { CNK_HTTP_CONTENT_MAX = 1 << 20, CNK_HTTP_RECORDS_MAX = 16 << 20 }; /* of a request's inflated body */
enum { CNK_HTTP_ANSWER_MAX = 16 << 20 };                                  /* of a request's `body` */
enum { CNK_HTTP_STREAM_FULL = 256 << 10 };                                /* unsent bytes at which a stream is full */

/* ---- requests, for handlers ------------------------------------------------------------------------------------------- */

/* The handle by which a handler answers one request later. It is valid until the answer or the cancel callback. */
typedef struct http_exchange cnk_http_conn;

/* The form that all responses of a family of routes share, also the server's own refusals. */
typedef struct cnk_http_style {
    void (*put_error)(cnk_writer *to, int status, const char *why); /* NULL: {"error":why} */
    const char *type;                                               /* of JSON; NULL: application/json */
    char headers[384];                                              /* more lines for the head */
} cnk_http_style;

/* A request, and the place for its response. The struct and all that it points to live as long as `waiter`. */
typedef struct cnk_http_request {
    const char *method, *path, *query; /* query: behind the '?', as it was sent; "": none */
    const char *head;                  /* the request's lines */
    cnk_text content;                  /* the request's body, without chunks and inflated */
    const chronik_address *peer;
    cnk_http_conn *waiter; /* for a response that comes later */
    size_t shard;          /* the index of the shard whose thread runs the handler and its callbacks */
    const char *listener;  /* the name of the port, such as "http" */
    bool over_tls;
    bool from_own_address; /* both ends of the connection have the same address, so it stays on this machine */
    size_t content_max;    /* CNK_HTTP_CONTENT_MAX; the hook `head` may raise it up to CNK_HTTP_RECORDS_MAX */
    bool is_patient;       /* its answer is sent whenever it comes, also if the client has closed its side */
    cnk_http_style style;
    /* the response, if a hook returns a status */
    cnk_writer *body;
    bool text;           /* it is text for people, not JSON */
    const char *type;    /* NULL: as `text` says */
    const char *headers; /* more lines for its head; NULL: none */
    char allow[64];      /* room for `headers` */
    bool only_reads;     /* it changes nothing, so a large answer may be dropped when memory is short; set for a GET */
    char warning[CNK_HTTP_WARNING_BYTES]; /* any response has it as the header Chronik-Warning; "": none */
    /* The hooks fill these in for their handlers. */
    void *service;
    const char *principal;               /* "User:alice"; NULL: nobody has logged in */
    bool from_host;                      /* the program itself asks, with the admin key's rights */
    bool takes_cookie;                   /* the console's cookie counts for this path */
    const char *login_refused;           /* why a login has failed; NULL: none has */
    const char *route;                   /* the path's pattern, a constant, by which requests are counted; NULL: none */
    bool is_listed_origin;               /* it comes from a page that may use this route from another origin */
    int variant;                         /* which of its handler's routes it is for */
    char name[256];                      /* the path's first name, decoded; "": there is none */
    const cnk_http_arguments *arguments; /* of the path and the query, until the handler returns or its call ends */
} cnk_http_request;

/* A handler returns a status, or this: an answer or a stream follows, or has been given already. */
enum { CNK_HTTP_LATER = 0 };

/* Returns a status's reason phrase, such as "Not Found". An unknown status gets that of 503. */
const char *cnk_http_reason(int status);

/* Answers a request whose handler returns CNK_HTTP_LATER with a copy of `json`. */
void cnk_http_answer(cnk_http_conn *waiter, int status, const char *json);
/* Answers such a request with a body of this content type, and takes `body`. */
void cnk_http_answer_with(cnk_http_conn *waiter, int status, const char *type, cnk_writer *body);
/* Answers like cnk_http_answer_with. `headers` are more lines for the head, or NULL. A 429 gets Retry-After unless it
 * has one. */
void cnk_http_answer_headed(cnk_http_conn *waiter, int status, const char *type, const char *headers, cnk_writer *body);
/* Takes the handler's reservation after its answer, and keeps the size of that answer reserved until it is sent. */
void cnk_http_keep_reserved(cnk_http_conn *waiter, cnk_reservation *reservation);
/* Gives the handler `ms` and 10 s from now, instead of the usual 10 s. Then it is cancelled, and the server answers
 * 504. It is also cancelled a second after the client has closed its side of the connection, unless the request is
 * patient. */
void cnk_http_wait(cnk_http_conn *waiter, int64_t ms);
/* Extends the deadline like cnk_http_wait, for a long poll: a stop of the node cancels it at once, and answers 503. A
 * poll that changes something gets no such second, since a client that has gone would lose what the poll takes. */
void cnk_http_poll(cnk_http_conn *waiter, int64_t ms);

/* Sets the function that is called if the request ends before its handler has answered it, or has ended its stream: the
 * client has gone, the time is over, or the node stops. The handler must forget `waiter` then. It is never called from
 * inside a function that takes `waiter`. A second call replaces the first. */
void cnk_http_on_cancel(cnk_http_conn *waiter, void (*cancel)(void *arg), void *arg);
/* Stores `waiter` in `*place`. A cancel sets `*place` to NULL. It replaces a cancel callback. */
void cnk_http_keep(cnk_http_conn *waiter, cnk_http_conn **place);

/* Keeps the request with its `content` until the release, also beyond the answer or a cancel, so a job may read it. The content counts
 * against the server's memory meanwhile, and a stop waits for the release. An answer after a cancel is dropped. */
void cnk_http_hold(cnk_http_conn *waiter);
/* Ends a cnk_http_hold. The last release frees a request that has ended. */
void cnk_http_release(cnk_http_conn *waiter);

/* Begins an answer of unknown length; the handler returns CNK_HTTP_LATER. `headers` are more lines for its head, or NULL. A stream has no
 * deadline while the client reads it. A stop cancels it at once. `drained` is called from the loop when a full stream has been sent. */
void cnk_http_stream_begin(cnk_http_conn *waiter, int status, const char *type, const char *headers,
                           void (*drained)(void *arg), void *arg);
/* Copies all bytes. False: the stream is full, and the handler makes no more until `drained`. A failure leads to the cancel callback. */
bool cnk_http_stream_write(cnk_http_conn *waiter, const void *bytes, size_t len);
/* Ends the stream, and `waiter` with it. Unless it is `whole`, the connection closes without the last chunk, so the client sees the failure. */
void cnk_http_stream_end(cnk_http_conn *waiter, bool whole);
/* Ends a whole stream with trailers, which are lines as in a head. A client that takes no chunks does not get them. */
void cnk_http_stream_end_with(cnk_http_conn *waiter, const char *trailers);
/* Returns whether the answer comes in chunks. Without them, a client cannot tell a failed stream from a whole one. */
bool cnk_http_takes_chunks(const cnk_http_conn *waiter);

/* ---- hooks ------------------------------------------------------------------------------------------------------------ */

/* The flags that the hook `classify` returns. Without any, a request runs on shard 0. */
enum {
    CNK_HTTP_ANY_SHARD = 1, /* the connection moves to the shard that it was dealt */
    CNK_HTTP_PROBE = 2      /* it is served beyond the limit of connections */
};

enum { CNK_HTTP_GO_ON = 100 }; /* from the hook `head` */

/* Each runs on the thread of the request's shard. Only `net` and `request` must be set. */
typedef struct cnk_http_hooks {
    size_t state_bytes; /* of cnk_http_state */
    /* Returns a shard's io, loop and certificates. The group also hears of refusals that belong in the log. */
    cnk_net_tls_group *(*net)(void *arg, size_t shard);
    size_t (*deal)(void *arg); /* returns the shard for the next connection */
    size_t (*room)(void *arg); /* returns for how many connections there are descriptors now */
    /* Fills `style` in, before any other hook. For a head that is refused or unfinished, the request has only `listener`, and
     * `method`, `path` and `head` as far as they have come. */
    void (*style)(void *arg, cnk_http_request *request);
    unsigned (*classify)(void *arg, const cnk_http_request *request);
    /* Runs before the body is read. Returns CNK_HTTP_GO_ON, or a status that answers the request. After CNK_HTTP_LATER it runs again at
     * cnk_http_resume, unless the request is cancelled. */
    int (*head)(void *arg, cnk_http_request *request);
    int (*request)(void *arg, cnk_http_request *request);
    /* Runs once for each request. `status` 0: it got no response. */
    void (*ended)(void *arg, const cnk_http_request *request, int status, uint64_t begun_ns);
} cnk_http_hooks;

/* Returns the hooks' memory for this request, zeroed at first. */
void *cnk_http_state(cnk_http_conn *waiter);
/* Runs the hook `head` or `request` again after it returned CNK_HTTP_LATER, and clears the cancel callback. */
void cnk_http_resume(cnk_http_conn *waiter);
/* Counts the request and its memory for a holder, until it is freed. The hook `head` calls it once, after the login. Returns NULL, or
 * the refusal for a tenant whose share is used up. An administrator's request is served beyond the limit of connections. */
const cnk_http_refusal *cnk_http_claim(cnk_http_conn *waiter, cnk_holder holder);
/* Names the user of an admitted request, for the list of clients. */
void cnk_http_name_user(cnk_http_conn *waiter, const char *principal);
/* Marks the request as a write with a short response, before its claim. A tenant's writes have a reserve of memory. */
void cnk_http_mark_write(cnk_http_conn *waiter);
/* Returns whether the client holds its body back until it is asked. */
bool cnk_http_expects_continue(const cnk_http_conn *waiter);

/* ---- the server ------------------------------------------------------------------------------------------------------- */

typedef struct cnk_http_options {
    size_t shard_count, connections_max;
    uint64_t memory_bytes;
    int64_t idle_ms; /* 0: for ever */
    bool keep_alive;
} cnk_http_options;

typedef struct cnk_http_server {
    const cnk_http_hooks *hooks;
    void *arg;
    cnk_http_options options;
    struct http_shard *shards;     /* NULL until the first connection */
    size_t local_count;            /* requests of cnk_http_run; shard 0's */
    atomic_size_t connections;     /* that count against the limit */
    atomic_size_t displacing;      /* further ones, on their way to a shard that has idle ones */
    atomic_size_t unfinished;      /* all connections, held requests and messages */
    _Atomic uint64_t memory_bytes; /* of bodies and unsent answers */
    cnk_holdings held_requests, held_bytes, held_by_writes; /* share.c's */
} cnk_http_server;

/* Initializes a server, which borrows the hooks. It takes no memory and no timer before the first connection. */
void cnk_http_init(cnk_http_server *server, const cnk_http_options *options, const cnk_http_hooks *hooks, void *arg);
/* Takes the socket. `own` is the address of its end here, or NULL. `listener` must outlive it. Shard 0's thread. */
void cnk_http_accept(cnk_http_server *server, int fd, const chronik_address *own, const chronik_address *peer,
                     const char *listener);
/* Lets the shard's running handlers answer, and ends all else. No connection may be accepted afterwards. The shard's thread. */
void cnk_http_drain(cnk_http_server *server, size_t shard);
/* Drains the shard, and aborts all its connections, also those with running handlers. The shard's thread. */
void cnk_http_close(cnk_http_server *server, size_t shard);
/* Returns whether connections, held requests or messages still need the loops. Any thread. */
bool cnk_http_is_busy(const cnk_http_server *server);
/* Closes all shards and frees their memory. Call it when the server is not busy, or no loop runs. */
void cnk_http_free(cnk_http_server *server);
/* Appends the server's metrics in Prometheus' format. Shard 0's thread. */
void cnk_http_metrics_put(const cnk_http_server *server, cnk_writer *to);
/* Calls `visit` for each connection of the shard, on its thread. Shard 0 must have seen before that the server has `shards`. */
void cnk_http_each_client(const cnk_http_server *server, size_t shard, cnk_net_client_visit *visit, void *arg);
/* Returns the request's query string, borrowed. */
const char *cnk_http_query_of(const cnk_http_conn *waiter);
/* Returns the server of a request. */
const cnk_http_server *cnk_http_server_of(const cnk_http_conn *waiter);
/* Returns whether http.memory.bytes is spent, so that a handler should keep its answer short. Any thread. */
bool cnk_http_lacks_memory(const cnk_http_server *server);

/* A request from inside the process. It has no headers, runs on shard 0, and skips the hooks `classify` and `head`. */
typedef struct cnk_http_local {
    const char *method, *target; /* within their limits, and without blanks or line breaks */
    cnk_text content;
    const char *principal; /* for the hooks */
    /* Called once, after the hook `ended`; it may take `body`. Without a response, `status` is ETIMEDOUT, ESHUTDOWN, ENOMEM,
     * or ECLOSED for a stream that has failed. */
    void (*done)(struct cnk_http_local *local, int status, cnk_writer *body);
} cnk_http_local;

/* Runs a request from inside the process, and borrows `local` until its `done`, which may be called before this
 * returns. */
void cnk_http_run(cnk_http_server *server, cnk_http_local *local);
/* Returns the request that cnk_http_run got, or NULL if the request has a socket or has ended. */
cnk_http_local *cnk_http_local_of(const cnk_http_conn *waiter);

#endif
