/* A connection and its session. Shard 0's thread owns them. README.md draws the phases. */
#ifndef CNK_PGWIRE_STATE_H
#define CNK_PGWIRE_STATE_H

#include "node/dispatch/login.h"
#include "platform/net/socket.h"
#include "sql/pgwire/pgwire.h"
#include "sql/pgwire/settings.h"

#define PGWIRE_MS_NS UINT64_C(1000000)

typedef enum pgwire_phase {
    PGWIRE_STARTING,
    PGWIRE_SHAKING,  /* TLS begins once the consent has left */
    PGWIRE_PASSWORD, /* the client has been asked for it */
    PGWIRE_SCRAM,
    PGWIRE_CHECKING, /* dispatch/login.c has the password or the token */
    PGWIRE_CHECKED,
    PGWIRE_DELAYING, /* a wrong proof is answered late */
    PGWIRE_READY,
    PGWIRE_CLOSING /* once the output has left */
} pgwire_phase;

typedef enum pgwire_outcome {
    PGWIRE_DONE,
    PGWIRE_WAITS, /* call the function again with the same arguments when something has happened */
    PGWIRE_FAILED /* the connection's `error` says why */
} pgwire_outcome;

typedef struct pgwire_login {
    char user[CNK_USER_BYTES_MAX + 1];
    cnk_http_request request; /* stands for the client before dispatch/access.c */
    char *head;               /* of that request, with a key or a token; NULL: it has none */
    api_login check;          /* has the principal */
    cnk_sasl *scram;          /* during the exchange */
    bool is_key, has_password, wants_password;
    cnk_mechanism mechanism;            /* with has_password: the credential that the login has matched, and … */
    uint8_t stored_key[CNK_HMAC_BYTES]; /* … the start of its key */
    uint64_t holds_until_ns;            /* then it is checked again */
} pgwire_login;

/* The progress of the statement or message at hand. It is zeroed between two of them. */
typedef struct pgwire_turn {
    uint64_t begun_ns, row_count;
    struct pgwire_portal *own;     /* lives only for this turn */
    struct pgwire_portal *awaited; /* an error closes it */
    bool is_described, is_canceled;
    bool is_copying; /* CopyOutResponse has left */
} pgwire_turn;

typedef struct pgwire_savepoint {
    char name[PGWIRE_NAME_BYTES];
    pgwire_settings settings, on_commit;
} pgwire_savepoint;

typedef struct pgwire_connection {
    cnk_list link; /* in the port's strangers or sessions */
    cnk_pgwire *port;
    pgwire_phase phase;
    chronik_address peer;
    cnk_net_socket socket;
    cnk_net_tls_stream *secure;
    chronik_timer *timer;
    void (*resume)(struct pgwire_connection *c); /* goes on after an event; it may free the connection */
    cnk_writer in, out;
    size_t used, sent; /* of these two */
    uint64_t active_ns,
        wake_ns;     /* when it was accepted, or a session has last moved bytes; when it wants to go on, or 0 */
    bool is_waiting; /* the first message of the input is under way */
    pgwire_error error;
    cnk_net_label user; /* of a session. The login's principal is empty while it is checked again */
    cnk_net_traffic traffic;

    pgwire_login login;
    bool is_session;
    bool is_spare;            /* beyond max.connections */
    cnk_holder holder;        /* of a session */
    uint32_t process, secret; /* for a cancel */
    char database[PGWIRE_NAME_BYTES];

    char status;                            /* I: idle; T: in a transaction; E: in a failed one */
    bool is_skipping;                       /* an error has ended the extended query, until Sync */
    int64_t begun_ms;                       /* the transaction's now() */
    struct cnk_executor_snapshot *snapshot; /* of a REPEATABLE READ transaction, or NULL */
    cnk_writer savepoints;                  /* of the transaction, each a pgwire_savepoint */
    size_t script_at;                       /* the bytes of a simple query that are done */
    pgwire_turn turn;
    cnk_list statements, portals;
    size_t statement_count, statement_bytes, portal_count;
    pgwire_settings settings, initial, on_commit, told;
    pgwire_settings on_rollback; /* as last committed. Without BEGIN, a simple query or a Sync commits */
} pgwire_connection;

static inline cnk_runtime *cnk_pgwire_runtime(const pgwire_connection *c) { return c->port->rest->rt; }
static inline const chronik_loop *cnk_pgwire_loop(const pgwire_connection *c) {
    return cnk_pgwire_runtime(c)->shards[0].loop;
}
static inline uint64_t cnk_pgwire_now_ns(const pgwire_connection *c) {
    return cnk_pgwire_loop(c)->ops->now_ns(cnk_pgwire_loop(c)->self);
}
static inline transport_sql *cnk_pgwire_counts(const pgwire_connection *c) { return &c->port->rest->transport->sql; }

/* A handler that waits for a time says so before each of its returns. */
static inline void cnk_pgwire_wake_at(pgwire_connection *c, uint64_t ns) {
    if (c->wake_ns == 0 || ns < c->wake_ns) c->wake_ns = ns;
}

/* Sends the connection's error, and then closes it. */
static inline void cnk_pgwire_end_with_error(pgwire_connection *c) {
    cnk_pgwire_put_error(&c->out, "FATAL", &c->error);
    c->phase = PGWIRE_CLOSING;
}

#endif
