/* The host that a client means. Private to tls. */
#ifndef CNK_TLS_HOST_H
#define CNK_TLS_HOST_H

#include <ctype.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "platform/tls/tls.h"

/* Clients are told to come to it, so it has to look like one; else `to` stays as it is. Any name is fine: there is one certificate. */
static inline void cnk_tls_host_take(char to[CNK_TLS_HOST_BYTES], const void *name, size_t len) {
    const unsigned char *p = name;
    if (len >= CNK_TLS_HOST_BYTES) return;
    for (size_t i = 0; i < len; i++)
        if (!isalnum(p[i]) && p[i] != '-' && p[i] != '.' && p[i] != '_') return;
    memcpy(to, name, len);
    to[len] = '\0';
}

#endif
