/* A connection to an HTTP port, with TLS where the properties say so; and the files of TLS. */
#ifndef CTL_STREAM_H
#define CTL_STREAM_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define CTL_TLS_FAILED "the TLS handshake failed: %s"
#define CTL_TLS_UNTRUSTED                                                                                              \
    "its certificate is not trusted: %s. -X ssl.ca.location=FILE names the CA certificates to trust"

typedef struct ctl_stream {
    int fd;
    void *tls;
    bool is_other_host; /* the open has failed, since the certificate names only other hosts */
} ctl_stream;
/* false: why has a sentence. */
bool ctl_stream_open(ctl_stream *s, const char *host, int port, int timeout_ms, char *why, size_t size);
bool ctl_stream_send(ctl_stream *s, const void *bytes, size_t len);
ssize_t ctl_stream_some(void *stream, char *to, size_t len); /* the number of bytes; 0 or less: the end */
void ctl_stream_close(ctl_stream *s);
/* A store of certificates or a key, PEM, JKS or PKCS #12, as PEM. `trust`: it is a truststore. */
const char *ctl_pem_read(const char *path, const char *password, bool trust);
/* Ends the program unless the certificates can be used. Returns the client's key, decrypted, or NULL. */
const char *ctl_pem_check(void);

#endif
