/* Turns the forms of keys and certificates that Kafka takes into PEM, which the providers read. Any thread. Free each result with cnk_free. */
#ifndef CNK_TLS_PEM_H
#define CNK_TLS_PEM_H

#include <chronik/error.h>

#include "platform/tls/store.h"

/* Converts a keystore or truststore, whose form is known by its first bytes. Any other file is copied as it is. The
 * errors are those of cnk_tls_store_read and cnk_tls_store_check_pem. */
int cnk_tls_pem_of_store(cnk_text file, const cnk_tls_store_options *options, chronik_error *err, char **ret_pem);
/* Converts a PKCS #12 file with OpenSSL, for cnk_tls_pem_of_store. Returns EUNSUPPORTED without OpenSSL 3. */
int cnk_tls_pem_of_pkcs12(cnk_text file, const char *secret, chronik_error *err, char **ret_pem);

/* Restores the lines of PEM from a property or a variable, where blanks, a written \n or nothing stand for the ends of
 * lines. NULL: no memory. */
char *cnk_tls_pem_of_property(const char *text);

#endif
