/* A key with a certificate that it has signed itself. Peers know such a certificate by its fingerprint. Any thread. */
#ifndef CNK_TLS_SELF_SIGNED_H
#define CNK_TLS_SELF_SIGNED_H

#include <chronik/io.h>

#include "platform/base/uuid.h"

enum { CNK_TLS_SELF_SIGNED_BYTES = 2048 };

/* Draws a P-256 key, and writes a certificate that never expires and then the key, as PEM. Returns 0 or ENOMEM. */
int cnk_tls_self_signed_draw(const chronik_io *io, char ret_pem[CNK_TLS_SELF_SIGNED_BYTES]);
/* Gives the fingerprint of the certificate in such a text. Returns 0 or EINVAL. */
int cnk_tls_self_signed_read(const char *pem, cnk_uuid *ret_fingerprint);
/* Returns the first 128 bits of a certificate's SHA-256, or zero without memory. */
cnk_uuid cnk_tls_fingerprint(const uint8_t *der, size_t len);

#endif
