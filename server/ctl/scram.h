/* The client's side of SCRAM (RFC 5802). hash: "SHA-256" or "SHA-512". */
#ifndef CTL_SCRAM_H
#define CTL_SCRAM_H

#include <stdbool.h>
#include <stddef.h>

enum { CTL_HASH_MAX = 64 };
size_t ctl_scram_salted(const char *hash, const char *password, const void *salt, size_t salt_len, int iterations,
                        unsigned char ret[CTL_HASH_MAX]);
/* Each call takes the server's message, with a NUL behind it, and returns the response, to be freed. */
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
