/* Turns the forms of keys and certificates that Kafka takes into PEM, which the providers read. Any thread. Free each result with cnk_free. */
#ifndef CNK_TLS_PEM_H
#define CNK_TLS_PEM_H

#include <chronik/error.h>

#include "base/bytes.h"

/* A keystore or truststore, whose form is known by its first bytes. EUNSUPPORTED with the command that converts it: JKS, or PKCS #12 without
 * OpenSSL. EINVAL, ENOMEM. */
int cnk_tls_pem_of_store(cnk_text file, const char *password, chronik_error *err, char **ret_pem);
/* The part of that in openssl.c. */
int cnk_tls_pem_of_pkcs12(cnk_text file, const char *secret, chronik_error *err, char **ret_pem);

/* PEM from a property or a variable, where blanks, a written \n or nothing stand for the ends of lines. NULL: no memory. */
char *cnk_tls_pem_of_property(const char *text);

#endif
