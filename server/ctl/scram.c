#include "scram.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "print.h"

enum { ITERATIONS_MAX = 10000000, SALT_MAX = 1024 };

static const EVP_MD *digest_of(const char *hash) { return strcmp(hash, "SHA-256") == 0 ? EVP_sha256() : EVP_sha512(); }

size_t ctl_scram_salted(const char *hash, const char *password, const void *salt, size_t salt_len, int iterations,
                        unsigned char ret[CTL_HASH_MAX]) {
    const EVP_MD *md = digest_of(hash);
    if (!PKCS5_PBKDF2_HMAC(password, -1, salt, (int)salt_len, iterations, md, EVP_MD_get_size(md), ret))
        ctl_die(CTL_FAILED, "OpenSSL cannot hash the password");
    return (size_t)EVP_MD_get_size(md);
}

static char *base64(const unsigned char *bytes, size_t len) { /* to be freed */
    char *text = calloc(len / 3 + 2, 4);
    if (!text) ctl_die(CTL_FAILED, "out of memory");
    EVP_EncodeBlock((unsigned char *)text, bytes, (int)len);
    return text;
}

static void hmac(const ctl_scram *s, const unsigned char *key, const char *text, unsigned char ret[CTL_HASH_MAX]) {
    const EVP_MD *md = digest_of(s->hash);
    HMAC(md, key, EVP_MD_get_size(md), (const unsigned char *)text, strlen(text), ret, NULL);
}

/* In names, = and , are written as =3D and =2C. */
static char *escaped(const char *name) {
    char *text = ctl_alloc(strlen(name) * 3 + 1, 1), *to = text;
    for (; *name; name++) {
        if (*name == '=' || *name == ',')
            to += sprintf(to, *name == '=' ? "=3D" : "=2C");
        else
            *to++ = *name;
    }
    return text;
}

char *ctl_scram_first(ctl_scram *s) {
    unsigned char random[18];
    if (RAND_bytes(random, sizeof random) != 1) ctl_die(CTL_FAILED, "OpenSSL cannot generate random numbers");
    char *nonce = base64(random, sizeof random);
    snprintf(s->nonce, sizeof s->nonce, "%s", nonce);
    free(nonce);
    s->first = ctl_text("n=%s,r=%s", escaped(s->user), s->nonce);
    return strdup(ctl_text("n,,%s", s->first));
}

/* r=NONCE,s=SALT,i=ITERATIONS */
char *ctl_scram_final(ctl_scram *s, const char *said) {
    char nonce[256], salt_text[SALT_MAX];
    unsigned char salt[SALT_MAX], salted[CTL_HASH_MAX], key[CTL_HASH_MAX], stored[CTL_HASH_MAX], proof[CTL_HASH_MAX];
    int iterations;
    if (sscanf(said, "r=%255[^,],s=%1023[^,],i=%d", nonce, salt_text, &iterations) != 3) return NULL;
    if (strncmp(nonce, s->nonce, strlen(s->nonce)) != 0 || iterations < 1 || iterations > ITERATIONS_MAX) return NULL;
    const size_t coded = strlen(salt_text);
    int salt_len = EVP_DecodeBlock(salt, (const unsigned char *)salt_text, (int)coded);
    if (salt_len <= 0) return NULL;
    for (size_t i = coded; i > 0 && salt_text[i - 1] == '='; i--) salt_len--;
    const size_t len = ctl_scram_salted(s->hash, s->password, salt, (size_t)salt_len, iterations, salted);
    hmac(s, salted, "Client Key", key);
    hmac(s, salted, "Server Key", s->server_key);
    EVP_Digest(key, len, stored, NULL, digest_of(s->hash), NULL);
    const char *without_proof = ctl_text("c=biws,r=%s", nonce);
    const char *all = ctl_text("%s,%s,%s", s->first, said, without_proof);
    hmac(s, stored, all, proof);
    hmac(s, s->server_key, all, s->signature);
    for (size_t i = 0; i < len; i++) proof[i] ^= key[i];
    char *proof_text = base64(proof, len), *text = strdup(ctl_text("%s,p=%s", without_proof, proof_text));
    free(proof_text);
    return text;
}

bool ctl_scram_verify(const ctl_scram *s, const char *said) {
    char *want = base64(s->signature, (size_t)EVP_MD_get_size(digest_of(s->hash)));
    const size_t len = strlen(want);
    const bool same = strncmp(said, "v=", 2) == 0 && strlen(said) >= len + 2 && CRYPTO_memcmp(said + 2, want, len) == 0;
    free(want);
    return same;
}
