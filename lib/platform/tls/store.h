/* Reads the keystores and truststores of Java's programs, JKS and PKCS #12, into PEM. It needs no OpenSSL. Pure; any thread. */
#ifndef CNK_TLS_STORE_H
#define CNK_TLS_STORE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

typedef struct cnk_tls_store_options {
    const char *password; /* of the file, in UTF-8; "": none, and a JKS file's integrity is not checked, as in Java */
    const char *key_password; /* is tried on a key before the file's; "": none */
    bool trust;               /* the file is a truststore */
    /* The authorities of a JKS file's keys count too. A client needs that, since its library takes only roots as anchors. */
    bool whole_chains;
    bool strict; /* a PKCS #12 truststore gives only the certificates that Java would trust */
    /* Unless NULL, it gets the subject of each certificate that a truststore gives, and that Java would not trust. */
    void (*on_unmarked)(void *arg, const char *subject);
    void *arg;
} cnk_tls_store_options;

/* Returns whether the file begins as one of these stores does. */
bool cnk_tls_is_store(cnk_text file);

/* Converts a store to PEM. A keystore gives the chain of its first usable key, and that key, unencrypted. A truststore
 * gives the certificates that Java would trust, or all if it is PKCS #12 and not `strict`. Wipe the result, and free it with cnk_free.
 * EINVAL with the remedy: a wrong password, or damage. EUNSUPPORTED: a cipher. ENOTFOUND: there are keys, but TLS can
 * use none. ENOMEM. */
int cnk_tls_store_read(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem);

#endif
