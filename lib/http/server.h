/* An HTTP/1.x server with one request for each connection. It knows no paths: hooks answer. The loop's thread owns all of it. */
#ifndef CNK_HTTP_SERVER_H
#define CNK_HTTP_SERVER_H

#include "base/list.h"
#include "net/tls_stream.h"

enum { CNK_HTTP_METHOD_MAX = 8, CNK_HTTP_TARGET_MAX = 2048 }; /* bytes, with the NUL */
enum { CNK_HTTP_CONTENT_MAX = 1 << 20 };

typedef struct cnk_http_conn cnk_http_conn;

/* A request, and the place for its response. All of it is borrowed until the hook returns. */
typedef struct cnk_http_request {
    const char *method, *path, *query; /* query: behind the '?', as it was sent; "": none */
    const char *head;                  /* the request's lines */
    cnk_text content;                  /* the request's body */
    const chronik_address *peer;       /* lives as long as `waiter` */
    cnk_http_conn *waiter;             /* for a response that comes later */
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

#endif
