/* What Kafka's client properties say of logins and TLS, for both clients that chronik-ctl has: its own, and librdkafka. */
#ifndef CTL_SECURITY_H
#define CTL_SECURITY_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct ctl;

typedef struct ctl_security {
    bool tls, login;
    bool any_certificate, any_name; /* what is not checked */
    const char *mechanism, *user, *password;
    const char *ca, *certificate, *key; /* PEM; NULL: the system's authorities; no certificate of the client's */
    const char *key_password;
} ctl_security;

extern ctl_security ctl_secure;

/* Reads --command-config and -X. Names are those of Java's clients and of librdkafka. */
void ctl_properties_read(struct ctl *c); /* may add CTL_BROKERS to its options */
typedef struct ctl_property {
    const char *name, *value;
    bool typed; /* with -X: one that nobody knows is a mistake; a file may be meant for Java */
} ctl_property;
extern ctl_property *ctl_properties; /* those that are not about security */
extern int ctl_property_count;

/* A connection: TCP, and TLS where the properties say so. */
typedef struct ctl_stream {
    int fd;
    void *tls;
} ctl_stream;
/* false: why has a sentence. */
bool ctl_stream_open(ctl_stream *s, const char *host, int port, int timeout_ms, char *why, size_t size);
bool ctl_stream_send(ctl_stream *s, const void *bytes, size_t len);
bool ctl_stream_receive(ctl_stream *s, void *bytes, size_t len); /* all of them */
ssize_t ctl_stream_some(void *stream, char *to, size_t len);     /* what has come; 0 or less: the end */
void ctl_stream_close(ctl_stream *s);
/* A store of certificates or a key, PEM or PKCS #12, as PEM. */
const char *ctl_pem_read(const char *path, const char *password);

/* SCRAM (RFC 5802). hash: "SHA-256" or "SHA-512". */
enum { CTL_HASH_MAX = 64 };
size_t ctl_scram_salted(const char *hash, const char *password, const void *salt, size_t salt_len, int iterations,
                        unsigned char ret[CTL_HASH_MAX]);
/* Each call takes what the server has said, with a NUL behind it, and gives what to answer; to be freed. */
typedef struct ctl_scram {
    const char *hash, *user, *password;
    char nonce[40];
    char *first; /* the client's first message, without its head */
    unsigned char server_key[CTL_HASH_MAX], signature[CTL_HASH_MAX];
} ctl_scram;
char *ctl_scram_first(ctl_scram *s);
char *ctl_scram_final(ctl_scram *s, const char *said);       /* NULL: the server makes no sense */
bool ctl_scram_verify(const ctl_scram *s, const char *said); /* whether the server knows the password, too */

#endif
