/* An HTTP/1.x server with one request for each connection. It knows no paths: hooks answer. The loop's thread owns all of it. */
#ifndef CNK_HTTP_SERVER_H
#define CNK_HTTP_SERVER_H

#include "base/list.h"
#include "net/tls_stream.h"

enum { CNK_HTTP_METHOD_MAX = 8, CNK_HTTP_TARGET_MAX = 2048 }; /* bytes, with the NUL */
enum { CNK_HTTP_CONTENT_MAX = 1 << 20, CNK_HTTP_RECORDS_MAX = 16 << 20 }; /* of a request's body, once it is inflated */
enum { CNK_HTTP_ANSWER_MAX = 16 << 20 };                                  /* of an answer that is no stream */
enum { CNK_HTTP_STREAM_FULL = 256 << 10 };                                /* unsent bytes at which a stream is full */

/* The handle by which a handler answers one request later. It is valid until the answer or the cancel callback. */
typedef struct cnk_http_conn cnk_http_conn;

/* A request, and the place for its response. The struct and its texts live as long as `waiter`, but `content` only until the hook
 * returns. cnk_http_hold keeps all of it longer. */
typedef struct cnk_http_request {
    const char *method, *path, *query; /* query: behind the '?', as it was sent; "": none */
    const char *head;                  /* the request's lines */
    cnk_text content;                  /* the request's body */
    const chronik_address *peer;       /* lives as long as `waiter` */
    cnk_http_conn *waiter;             /* for a response that comes later */
    size_t shard;                      /* the index of the shard whose thread runs the handler and its callbacks */
    const char *listener;              /* the name of the port: "http", "metrics", "registry" */
    bool over_tls;
    size_t content_max; /* CNK_HTTP_CONTENT_MAX; the hook `head` may raise it up to CNK_HTTP_RECORDS_MAX */
    /* the response */
    cnk_writer *body;
    bool text;           /* it is text for people, not JSON */
    const char *type;    /* NULL: as `text` says */
    const char *headers; /* more lines for its head; NULL: none */
    char allow[64];      /* room for `headers` */
    /* The hook fills these in for its handlers. The server does not read them. */
    void *service;
    const char *principal;     /* "User:alice"; NULL: nobody has logged in. Lives as long as `waiter` */
    bool from_host;            /* the program itself asks, with the admin key's rights */
    const char *login_refused; /* why a login has failed; NULL: none has */
    const char *route;         /* the path's pattern, a constant; NULL: none */
    char name[256];            /* the value of {name} in the pattern; "": there is none */
} cnk_http_request;

/* A handler returns a status, or one of these. */
enum {
    CNK_HTTP_LATER = 0,     /* cnk_http_answer follows */
    CNK_HTTP_ELSEWHERE = -1 /* the path is another handler's; no hook returns this */
};

typedef struct cnk_http_closed { /* a connection at its end */
    cnk_http_conn *conn;
    const char *head;
    const chronik_address *peer;
    uint64_t begun_ns;
    int status;   /* 0: it got no response */
    bool waiting; /* a handler still has `conn`, and must forget it */
} cnk_http_closed;

/* `head` and `closed` may be NULL. */
typedef struct cnk_http_hooks {
    size_t state_bytes; /* of cnk_http_state */
    /* A whole request has come; only its head, peer and waiter are set. False: it waits for cnk_http_resume. */
    bool (*head)(void *arg, cnk_http_request *request, bool over_tls);
    int (*request)(void *arg, cnk_http_request *request);
    void (*closed)(void *arg, const cnk_http_closed *closed);
} cnk_http_hooks;

typedef struct cnk_http_server {
    cnk_net_tls_group *net; /* the io, the loop and the certificates; it also hears of TLS on a port without any */
    const cnk_http_hooks *hooks;
    void *arg;
    cnk_list conns; /* the oldest first */
    size_t conn_count;
    cnk_list locals; /* those of cnk_http_run; no other connection replaces them */
    size_t local_count;
} cnk_http_server;

/* Borrows all. `net` is first read when a connection comes. */
void cnk_http_init(cnk_http_server *server, cnk_net_tls_group *net, const cnk_http_hooks *hooks, void *arg);
void cnk_http_accept(cnk_http_server *server, int fd, const chronik_address *peer); /* takes the socket */
void cnk_http_close(cnk_http_server *server);                                       /* closes all connections */

/* A request from inside the process. It has no headers, and skips the hook `head`. */
typedef struct cnk_http_local {
    const char *method, *target; /* within their limits, and without blanks or line breaks */
    cnk_text content;
    const char *principal; /* for the hooks */
    /* Called once, after the hook `closed`; it may take `body`. Without a response, `status` is ETIMEDOUT or ESHUTDOWN. */
    void (*done)(struct cnk_http_local *local, int status, cnk_writer *body);
} cnk_http_local;

int cnk_http_run(cnk_http_server *server, cnk_http_local *local); /* borrows it until `done`. 0 or ENOMEM */
cnk_http_local *cnk_http_local_of(const cnk_http_conn *conn);     /* NULL: it has a socket */

void *cnk_http_state(cnk_http_conn *conn); /* the hooks' memory for this connection, zeroed at first */
void cnk_http_resume(cnk_http_conn *conn);
const char *cnk_http_reason(int status); /* "Not Found" */

/* The response to a request whose handler has returned CNK_HTTP_LATER. */
void cnk_http_answer(cnk_http_conn *waiter, int status, const char *json);
void cnk_http_answer_with(cnk_http_conn *waiter, int status, const char *type, cnk_writer *body); /* takes it */
/* Likewise, with more lines for its head; NULL: none. */
void cnk_http_answer_headed(cnk_http_conn *waiter, int status, const char *type, const char *headers, cnk_writer *body);
/* The answer may take so long, and then to be sent; until it comes the client may close, which ends the waiting. */
void cnk_http_wait(cnk_http_conn *waiter, int64_t ms);
/* Like cnk_http_wait, for a long poll: a stop of the node cancels it at once, and answers 503. */
void cnk_http_poll(cnk_http_conn *waiter, int64_t ms);

/* `cancel` is called if the request ends before its handler has answered it, or has ended its stream: the client has gone, the time is
 * over, or the node stops. The handler must forget `waiter` then. It is called from the loop, never from inside a function of this header.
 * A second call replaces the first. */
void cnk_http_on_cancel(cnk_http_conn *waiter, void (*cancel)(void *arg), void *arg);
/* Stores `waiter` in `*place`. A cancel sets `*place` to NULL. It replaces a cancel callback. */
void cnk_http_keep(cnk_http_conn *waiter, cnk_http_conn **place);

/* Keeps the request with its `content` until the release, also beyond the answer or a cancel, so a job may read it. The content counts
 * against the server's memory meanwhile, and a stop waits for the release. Call it before the hook returns. */
void cnk_http_hold(cnk_http_conn *waiter);
void cnk_http_release(cnk_http_conn *waiter);

/* Begins an answer of unknown length; the handler returns CNK_HTTP_LATER. `headers` are more lines for its head, or NULL. A stream has no
 * deadline while the client reads it. A stop cancels it at once. `drained` is called from the loop when a full stream has been sent. */
void cnk_http_stream_begin(cnk_http_conn *waiter, int status, const char *type, const char *headers,
                           void (*drained)(void *arg), void *arg);
/* Copies all bytes. False: the stream is full, and the handler makes no more until `drained`. A failure leads to the cancel callback. */
bool cnk_http_stream_write(cnk_http_conn *waiter, const void *bytes, size_t len);
/* Ends the stream, and `waiter` with it. Unless it is `whole`, the connection closes without the last chunk, so the client sees the failure. */
void cnk_http_stream_end(cnk_http_conn *waiter, bool whole);

#endif
