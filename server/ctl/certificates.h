/* Reads the certificates and keys that the client's properties name. A file that cannot be used ends the program. */
#ifndef CTL_CERTIFICATES_H
#define CTL_CERTIFICATES_H

#include <stdbool.h>

#include "common/connection.h"

#define CTL_CA_REMEDY "-X ssl.ca.location=FILE names the CA certificates to trust"

/* A store of certificates or a key, PEM, JKS or PKCS #12, as PEM. `trust`: it is a truststore. */
const char *ctl_pem_read(const char *path, const char *password, bool trust);
/* Ends the program unless the certificates can be used. Returns the client's key, decrypted, or NULL. */
const char *ctl_pem_check(void);
/* Returns whom the properties trust, for common/connection.h. It lasts until the program ends. */
connection_tls *ctl_trust(void);

#endif
