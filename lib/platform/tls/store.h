/* Reads the keystores and truststores of Java's programs, JKS and PKCS #12, into PEM. It needs no OpenSSL. Pure; any thread. */
#ifndef CNK_TLS_STORE_H
#define CNK_TLS_STORE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

typedef struct cnk_tls_store_options {
    const char *password; /* of the file, in UTF-8; "": none, and a JKS file's integrity is not checked, as in Java */
    const char *key_password; /* is tried on a key before the file's; "": none */
    bool trust;               /* the file is a truststore */
    bool trusts_chains;       /* with `trust`: a key's chain counts too, except in JKS */
} cnk_tls_store_options;

/* Returns whether the file begins as one of these stores does. */
bool cnk_tls_is_store(cnk_text file);

/* Converts a store to PEM. A keystore gives the chain of its first usable key, and that key, unencrypted. A truststore
 * gives the certificates that Java would trust, or all if it has neither keys nor marks. Wipe the result, and free it with cnk_free.
 * EINVAL with the remedy: a wrong password, or damage. EUNSUPPORTED: a cipher. ENOTFOUND: there are keys, but TLS can
 * use none. ENOMEM. */
int cnk_tls_store_read(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem);

/* Refuses a truststore in PEM that has keys, and more certificates than their own, unless `trusts_chains`. PEM has no marks that tell a
 * trusted CA from a key's chain. EINVAL with the remedy. */
int cnk_tls_store_check_pem(const char *pem, const cnk_tls_store_options *options, chronik_error *err);

#endif
