/* See token.h. Tokens are signed with RS256, which every verifier has. A key's id is its thumbprint (RFC 7638). */
#include "token.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <openssl/pem.h>
#include <openssl/sha.h>

#include "common/text.h"
#include "options.h"
#include "platform/base/base64.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "print.h"
#include "properties.h"

enum { KEY_BITS = 2048, LIFETIME_S_MAX = 3650 * 86400 };

#define KEY_FILE "token-key.pem"
#define PARTY "chronik" /* the default issuer and audience */

static const char *value_or(const ctl *c, ctl_option option, const char *otherwise) {
    return ctl_value(c, option) ? ctl_value(c, option) : otherwise;
}

static char *base64(const void *bytes, size_t len) {
    char *text = ctl_alloc(len / 3 + 2, 4);
    cnk_base64_encode(CNK_BASE64_URL, bytes, len, text);
    return text;
}

/* ---- keys ---------------------------------------------------------------------------------------------------------- */

static char *number_of(const ASN1_TYPE *integer) {
    return base64(ASN1_STRING_get0_data(integer->value.integer), (size_t)ASN1_STRING_length(integer->value.integer));
}

/* The members of the public key's JWK, as its thumbprint has them. They come from its DER, which OpenSSL 1.1 and 3 give alike. */
static void put_members(cnk_writer *w, EVP_PKEY *key) {
    unsigned char *der = NULL;
    const int len = i2d_PublicKey(key, &der);
    const unsigned char *p = der;
    ASN1_SEQUENCE_ANY *numbers = len > 0 ? d2i_ASN1_SEQUENCE_ANY(NULL, &p, len) : NULL;
    if (!numbers) ctl_die(CTL_FAILED, "out of memory");
    cnk_json_string(w, "e", number_of(sk_ASN1_TYPE_value(numbers, 1)));
    cnk_json_string(w, "kty", "RSA");
    cnk_json_string(w, "n", number_of(sk_ASN1_TYPE_value(numbers, 0)));
    sk_ASN1_TYPE_pop_free(numbers, ASN1_TYPE_free);
    OPENSSL_free(der);
}

static char *id_of(EVP_PKEY *key) {
    unsigned char hash[SHA256_DIGEST_LENGTH];
    cnk_writer w = ctl_object();
    put_members(&w, key);
    const char *jwk = ctl_object_text(&w);
    SHA256((const unsigned char *)jwk, strlen(jwk), hash);
    return base64(hash, sizeof hash);
}

static EVP_PKEY *key_generate(void) {
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_id(EVP_PKEY_RSA, NULL);
    if (!context || EVP_PKEY_keygen_init(context) <= 0 || EVP_PKEY_CTX_set_rsa_keygen_bits(context, KEY_BITS) <= 0 ||
        EVP_PKEY_keygen(context, &key) <= 0)
        ctl_die(CTL_FAILED, "OpenSSL cannot make an RSA key");
    EVP_PKEY_CTX_free(context);
    return key;
}

static EVP_PKEY *key_read(const char *path) {
    if (access(path, R_OK) != 0)
        ctl_die(CTL_USAGE, "%s: %s. 'chronik-ctl token key' makes a key; --key-file names another", path,
                strerror(errno));
    BIO *pem = BIO_new_mem_buf(ctl_file_text(path), -1);
    EVP_PKEY *key = pem ? PEM_read_bio_PrivateKey(pem, NULL, NULL, NULL) : NULL;
    BIO_free(pem);
    if (key && EVP_PKEY_base_id(key) == EVP_PKEY_RSA && EVP_PKEY_bits(key) >= KEY_BITS) return key;
    EVP_PKEY_free(key);
    ctl_die(CTL_USAGE, "%s has no private RSA key of %d bits or more, in PEM", path, KEY_BITS);
}

/* Writes the key, or else the text, into a new file. False: errno says why, and no new file is left. */
static bool create(const char *path, EVP_PKEY *key, const char *text) {
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, key ? 0600 : 0644);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "w");
    if (!f) return false;
    const bool written = key ? PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL) : fputs(text, f) >= 0;
    const bool synced = written && fflush(f) == 0 && fsync(fd) == 0;
    if (fclose(f) == 0 && synced) return true;
    unlink(path);
    return false;
}

/* The keys that the file has, each with a comma and a line feed behind it. */
static const char *keys_in(const char *path) {
    const char *keys = "";
    if (access(path, F_OK) != 0) return keys;
    const char *text = ctl_file_text(path);
    const char *set = text + strspn(text, " \t\r\n"), *end = set;
    const char *list = cnk_json_view_check(&end) ? cnk_json_view_member(set, "keys") : NULL;
    if (!list || *list != '[') ctl_die(CTL_FAILED, "%s is no JWKS; name another file with --jwks-file", path);
    for (const char *key = NULL; (key = cnk_json_view_next(list, key));)
        keys = ctl_text("%s%.*s,\n", keys, (int)(cnk_json_view_end(key) - key), key);
    return keys;
}

int ctl_token_key(const ctl *c) {
    const char *key_path = value_or(c, CTL_KEY_FILE, KEY_FILE), *set_path = value_or(c, CTL_JWKS_FILE, "jwks.json");
    const char *others = keys_in(set_path), *new_path = ctl_text("%s.%d", set_path, (int)getpid());
    if (access(key_path, F_OK) == 0)
        ctl_die(CTL_FAILED, "%s exists; for a further key, name another file with --key-file", key_path);
    EVP_PKEY *key = key_generate();
    const char *id = id_of(key);
    cnk_writer w = ctl_object();
    cnk_json_array(&w, "keys");
    cnk_json_line(&w);
    cnk_json_splice(&w, others, strlen(others));
    cnk_json_object(&w, NULL);
    cnk_json_string(&w, "kid", id);
    cnk_json_string(&w, "use", "sig");
    cnk_json_string(&w, "alg", "RS256");
    put_members(&w, key);
    cnk_json_object_end(&w);
    cnk_write_u8(&w, '\n');
    cnk_json_array_end(&w);
    const char *set = ctl_text("%s\n", ctl_object_text(&w));
    const int failure = create(key_path, key, NULL) ? 0 : errno;
    EVP_PKEY_free(key);
    if (failure) ctl_die(CTL_FAILED, "%s: %s", key_path, strerror(failure));
    if (!create(new_path, NULL, set) || rename(new_path, set_path) != 0) {
        const int why = errno;
        unlink(key_path);
        unlink(new_path);
        ctl_die(CTL_FAILED, "%s: %s", set_path, strerror(why));
    }
    if (ctl_json) {
        w = ctl_object();
        cnk_json_string(&w, "kid", id);
        text_put_json(&w, "key_file", key_path);
        text_put_json(&w, "jwks_file", set_path);
        puts(ctl_object_text(&w));
        return CTL_OK;
    }
    char *absolute = realpath(set_path, NULL);
    ctl_note("%s signs tokens: keep it secret. Each node needs %s, and these options:", key_path, set_path);
    printf("sasl.oauthbearer.jwks.endpoint.url=file:%s\nsasl.oauthbearer.expected.issuer=" PARTY "\n"
           "sasl.oauthbearer.expected.audience=" PARTY "\n",
           absolute ? absolute : set_path);
    free(absolute);
    return CTL_OK;
}

/* ---- tokens -------------------------------------------------------------------------------------------------------- */

/* Numbers with units: 90s, 1h30m. */
static int64_t seconds_of(const char *duration) {
    static const char units[] = "smhd";
    static const int64_t factors[] = {1, 60, 3600, 86400};
    int64_t seconds = 0;
    char *end;
    for (const char *p = duration; *p || seconds == 0; p = end + 1) {
        const long long number = strtoll(p, &end, 10);
        const char *unit = *end && number > 0 && number <= LIFETIME_S_MAX ? strchr(units, *end) : NULL;
        if (unit) seconds += number * factors[unit - units];
        if (!unit || seconds > LIFETIME_S_MAX)
            ctl_die(CTL_USAGE, "--for takes a time like 90s, 15m, 1h or 30d, up to 3650d, and not '%s'", duration);
    }
    return seconds;
}

static char *signature_of(EVP_PKEY *key, const char *data) {
    size_t len = (size_t)EVP_PKEY_size(key);
    unsigned char *signature = ctl_alloc(len, 1);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    if (!context || EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) <= 0 ||
        EVP_DigestSign(context, signature, &len, (const unsigned char *)data, strlen(data)) <= 0)
        ctl_die(CTL_FAILED, "OpenSSL cannot sign with this key");
    EVP_MD_CTX_free(context);
    return base64(signature, len);
}

int ctl_token_sign(const ctl *c) {
    const char *user = c->words[0] + (strncmp(c->words[0], "User:", 5) == 0 ? 5 : 0);
    const int64_t now = time(NULL), expiry = now + seconds_of(value_or(c, CTL_FOR, "1h"));
    if (!*user) ctl_die(CTL_USAGE, "the user's name is empty");
    EVP_PKEY *key = key_read(value_or(c, CTL_KEY_FILE, KEY_FILE));
    cnk_writer w = ctl_object();
    cnk_json_string(&w, "alg", "RS256");
    cnk_json_string(&w, "typ", "JWT");
    cnk_json_string(&w, "kid", id_of(key));
    const char *header = ctl_object_text(&w);
    w = ctl_object();
    text_put_json(&w, "iss", value_or(c, CTL_ISSUER, PARTY));
    text_put_json(&w, "aud", value_or(c, CTL_AUDIENCE, PARTY));
    text_put_json(&w, "sub", user);
    cnk_json_int(&w, "iat", now);
    cnk_json_int(&w, "exp", expiry);
    const char *claims = ctl_object_text(&w);
    const char *data = ctl_text("%s.%s", base64(header, strlen(header)), base64(claims, strlen(claims)));
    const char *token = ctl_text("%s.%s", data, signature_of(key, data));
    EVP_PKEY_free(key);
    if (ctl_json) {
        w = ctl_object();
        cnk_json_string(&w, "token", token);
        cnk_json_int(&w, "expires_ms", expiry * 1000);
    }
    puts(ctl_json ? ctl_object_text(&w) : token);
    return CTL_OK;
}
