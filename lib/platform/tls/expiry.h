/* Finds the first CA of a chain and of a truststore to expire. Any thread. */
#ifndef CNK_TLS_EXPIRY_H
#define CNK_TLS_EXPIRY_H

#include <stdint.h>

typedef struct cnk_tls_expiry {
    int64_t end_ms; /* Unix time; INT64_MAX: there is no CA */
    char name[65];  /* its common name, in printable ASCII */
} cnk_tls_expiry;

/* Reads two PEM texts, which may be NULL, and skips malformed certificates. Returns 0 or ENOMEM. */
int cnk_tls_expiry_find(const char *chain, const char *trusted, int64_t now_ms, cnk_tls_expiry *ret_of_chain,
                        cnk_tls_expiry *ret_of_trusted);

#endif
