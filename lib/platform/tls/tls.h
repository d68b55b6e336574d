/* tls: TLS for servers and their clients, without I/O. A provider is a table of functions: cnk_tls_mbedtls is linked, OpenSSL is used where it is there.
 *
 *     socket ─► wire.in ─► handshake, read ─► plaintext
 *     socket ◄─ wire.out ◄─ handshake, write ◄─ plaintext
 *
 * TLS 1.2, and 1.3 where the provider has it; ciphers that authenticate, with keys that are gone after the connection. No
 * renegotiation, no early data, no tickets.
 *
 * Threads: a context belongs to all; a session to one thread at a time, which need not be the same. */
#ifndef CNK_TLS_TLS_H
#define CNK_TLS_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"

typedef enum cnk_tls_clients { /* whether clients show a certificate */
                               CNK_TLS_CLIENTS_NONE,
                               CNK_TLS_CLIENTS_REQUESTED, /* optional, but a certificate that is shown must be valid */
                               CNK_TLS_CLIENTS_REQUIRED
} cnk_tls_clients;

typedef enum cnk_tls_versions { CNK_TLS_BOTH, CNK_TLS_ONLY_1_2, CNK_TLS_ONLY_1_3 } cnk_tls_versions;

/* PEM texts end with a NUL. Borrowed for `open`, but for `entropy`. */
typedef struct cnk_tls_options {
    const char *certificates; /* the server's first, then those of the intermediate authorities */
    const char *key;
    const char *password;    /* of the key; "": none */
    const char *authorities; /* those that may sign the peer's certificate; NULL: none */
    cnk_tls_clients clients;
    cnk_tls_versions versions;
    bool dials; /* sessions are a client's: the server's certificate has to be right, and is for the name in `expect` */
    void (*entropy)(void *self, void *buf, size_t len); /* any thread */
    void *entropy_self;
    /* With `dials`: the server is no node. `certificates` may be NULL, and the host is sent (RFC 6066). OpenSSL offers its default
     * ciphers, and without `authorities` trusts the system's. */
    bool foreign;
    bool any_name;   /* with `foreign`: the certificate may be for another host */
    bool needs_root; /* OpenSSL: a trusted intermediate authority counts only if its root is trusted too */
    /* Nobody need have signed the other side's certificate. A server still insists on one if `clients` says so. */
    bool any_certificate;
    bool is_busy; /* sessions are few, and carry many small messages: they spend memory to save time */
} cnk_tls_options;

/* A foreign server's flawed certificate fails the handshake with this text, and the flaw. */
#define CNK_TLS_UNTRUSTED "its certificate is not trusted: "

/* Ciphertext. The owner fills `in` when it is empty, and sends and empties `out`. */
typedef struct cnk_tls_wire {
    const uint8_t *in;
    size_t in_len;
    cnk_writer out;
} cnk_tls_wire;

typedef struct cnk_tls_context cnk_tls_context;
typedef struct cnk_tls_session cnk_tls_session;

typedef struct cnk_tls_provider {
    const char *name;
    /* Makes a context. Returns 0, ENOMEM, or with a remedy EINVAL, or EUNSUPPORTED for the versions. *ret_left_s gets
     * the seconds until the certificate expires, negative if it has expired. */
    int (*open)(const cnk_tls_options *options, chronik_error *err, cnk_tls_context **ret_context, int64_t *ret_left_s);
    void (*close)(cnk_tls_context *context); /* frees a context after its sessions; NULL-safe */
    /* Makes a session, which borrows the wire. Returns 0 or ENOMEM. */
    int (*session_new)(cnk_tls_context *context, cnk_tls_wire *wire, cnk_tls_session **ret_session);
    void (*session_free)(cnk_tls_session *session); /* NULL-safe */
    /* Advances the handshake. 0: done. EAGAIN: wants more of `in`. EPROTO with the reason: it has failed; `out` may
     * have the alert. May take milliseconds. */
    int (*handshake)(cnk_tls_session *session, chronik_error *err);
    /* Reads plaintext and returns its length. EAGAIN: wants more of `in`; ECLOSED: the peer has ended it; EPROTO. */
    ssize_t (*read)(cnk_tls_session *session, void *to, size_t len);
    /* Encrypts up to CNK_TLS_RECORD_BYTES. Returns the bytes taken, ENOMEM or EPROTO. */
    ssize_t (*write)(cnk_tls_session *session, const void *from, size_t len);
    void (*end)(cnk_tls_session *session); /* tells the peer that the session ends, if memory allows */
    /* Returns the server name that the client sent (RFC 6066), or "" until the handshake is done or if it sent none.
     * The pointer stays the same as long as the session lives. */
    const char *(*host)(const cnk_tls_session *session);
    /* A client's session, before its handshake: the host, or address, that the server's certificate must name. ENOMEM. */
    int (*expect)(cnk_tls_session *session, const char *host);
    /* After the handshake: the other side's certificate (DER), valid as long as the session. 0: it has shown none; ENOMEM. */
    ssize_t (*peer)(cnk_tls_session *session, const uint8_t **ret_der);
    /* After the handshake: whether another context of this provider has the authority that admitted the other side. True where no
     * certificate was shown. */
    bool (*still_trusts)(const cnk_tls_context *context, const cnk_tls_session *session);
} cnk_tls_provider;

enum { CNK_TLS_RECORD_BYTES = 16384, CNK_TLS_HOST_BYTES = 256 };

extern const cnk_tls_provider cnk_tls_mbedtls;
/* Returns the provider for OpenSSL, which the first call loads, or NULL if the system has no OpenSSL 3. Any thread. */
const cnk_tls_provider *cnk_tls_openssl(void);
extern const bool cnk_tls_openssl_is_linked; /* OpenSSL is linked into a static program */

#endif
