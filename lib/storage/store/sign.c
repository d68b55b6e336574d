/* AWS Signature Version 4, for requests to S3 whose signature travels in a header ("Authenticating Requests: Using the Authorization
 * Header"). Also the encodings that all dialects use. The hashes are mbedtls's. */
#include <stdio.h>
#include <string.h>

#include <mbedtls/base64.h>
#include <mbedtls/md.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "storage/store/internal.h"

enum { DATE_LEN = 8, NAMES_MAX = 256, HASH_BYTES = 32, HEX_SIZE = 2 * HASH_BYTES + 1 };

void cnk_sign_encode(cnk_writer *out, const char *text, bool path) {
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";
    for (; *text; text++) {
        const unsigned char c = (unsigned char)*text;
        if (strchr(plain, c) || (path && c == '/')) {
            cnk_write_u8(out, c);
        } else {
            cnk_write_u8(out, '%');
            cnk_write_u8(out, (uint8_t) "0123456789ABCDEF"[c >> 4]);
            cnk_write_u8(out, (uint8_t) "0123456789ABCDEF"[c & 15]);
        }
    }
}

void cnk_sign_add(cnk_writer *out, const char *text) { cnk_write_bytes(out, text, strlen(text)); }

void cnk_sign_field(cnk_writer *out, const char *name, const char *value) {
    cnk_sign_add(out, name);
    cnk_sign_encode(out, value, false);
}

void cnk_sign_headers(cnk_writer *out, const char *const *headers) {
    for (const char *const *header = headers; *header; header++) {
        const size_t n = strcspn(*header, ":") + 1;
        cnk_write_bytes(out, *header, n);
        cnk_sign_add(out, *header + n + strspn(*header + n, " "));
        cnk_sign_add(out, "\n");
    }
}

void cnk_sign_base64(const void *bytes, size_t len, char *ret_text, size_t size) {
    size_t written;
    CNK_ASSERT(mbedtls_base64_encode((uint8_t *)ret_text, size, &written, bytes, len) == 0);
}

void cnk_sign_crc(uint32_t crc, char ret_text[CNK_SIGN_CRC_BYTES]) {
    const uint8_t bytes[] = {(uint8_t)(crc >> 24), (uint8_t)(crc >> 16), (uint8_t)(crc >> 8), (uint8_t)crc};
    cnk_sign_base64(bytes, sizeof bytes, ret_text, CNK_SIGN_CRC_BYTES);
}

static const mbedtls_md_info_t *sha256(void) { return mbedtls_md_info_from_type(MBEDTLS_MD_SHA256); }

static void put_hex(const uint8_t digest[HASH_BYTES], char ret_text[HEX_SIZE]) {
    for (size_t i = 0; i < HASH_BYTES; i++) snprintf(ret_text + 2 * i, 3, "%02x", digest[i]);
}

/* What mbedtls can refuse here is memory alone. */
static int hmac(const void *key, size_t key_len, const char *text, uint8_t ret_mac[HASH_BYTES]) {
    return mbedtls_md_hmac(sha256(), key, key_len, (const uint8_t *)text, strlen(text), ret_mac) ? CHRONIK_ENOMEM : 0;
}

/* The headers' names, with semicolons between them. */
static int names_of(const char *const *headers, char *ret_names) {
    size_t len = 0;
    for (const char *const *header = headers; *header; header++) {
        const size_t n = strcspn(*header, ":");
        CNK_ASSERT(header == headers || strncmp(header[-1], *header, strcspn(header[-1], ":")) <= 0);
        if (len + n + 2 > NAMES_MAX) return CHRONIK_ETOOLARGE;
        if (len) ret_names[len++] = ';';
        memcpy(ret_names + len, *header, n);
        len += n;
    }
    ret_names[len] = '\0';
    return 0;
}

/* Of its canonical form. */
static int hash_request(const cnk_sign *s, const char *names, char ret_hash[HEX_SIZE]) {
    const char *const lines[] = {s->method, s->path, s->query};
    uint8_t digest[HASH_BYTES];
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) cnk_sign_add(&w, lines[i]), cnk_sign_add(&w, "\n");
    cnk_sign_headers(&w, s->headers);
    cnk_sign_add(&w, "\n"), cnk_sign_add(&w, names), cnk_sign_add(&w, "\n"), cnk_sign_add(&w, s->payload);
    const int rc = w.error || mbedtls_md(sha256(), w.data, w.len, digest) ? CHRONIK_ENOMEM : 0;
    cnk_writer_free(&w);
    if (rc == 0) put_hex(digest, ret_hash);
    return rc;
}

int cnk_sign_v4(const cnk_sign *s, char ret_header[CNK_SIGN_MAX]) {
    char names[NAMES_MAX], hash[HEX_SIZE], date[DATE_LEN + 1], scope[128], text[512];
    uint8_t key[HASH_BYTES];
    int n = snprintf(scope, sizeof scope, "%.*s/%s/s3/aws4_request", DATE_LEN, s->time, s->region);
    if (n >= (int)sizeof scope || names_of(s->headers, names)) return CHRONIK_ETOOLARGE;
    int rc = hash_request(s, names, hash);
    snprintf(date, sizeof date, "%.*s", DATE_LEN, s->time);
    n = snprintf(text, sizeof text, "AWS4%s", s->secret_key);
    if (n >= (int)sizeof text) return CHRONIK_ETOOLARGE;
    if (rc == 0) rc = hmac(text, (size_t)n, date, key);
    const char *const parts[] = {s->region, "s3", "aws4_request", text};
    snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", s->time, scope, hash);
    for (size_t i = 0; rc == 0 && i < sizeof parts / sizeof *parts; i++) rc = hmac(key, sizeof key, parts[i], key);
    if (rc) return rc;
    put_hex(key, hash);
    n = snprintf(ret_header, CNK_SIGN_MAX,
                 "authorization: AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%s", s->access_key, scope,
                 names, hash);
    return n >= CNK_SIGN_MAX ? CHRONIK_ETOOLARGE : 0;
}

int cnk_sign_md5(const chronik_store_body *body, char *ret_text, size_t size) {
    enum { PIECE_BYTES = 16384, MD5_BYTES = 16 };
    uint8_t piece[PIECE_BYTES], md5[MD5_BYTES];
    uint32_t crc = 0;
    mbedtls_md_context_t md;
    mbedtls_md_init(&md);
    int rc = mbedtls_md_setup(&md, mbedtls_md_info_from_type(MBEDTLS_MD_MD5), 0) || mbedtls_md_starts(&md)
                 ? CHRONIK_ENOMEM
                 : 0;
    for (uint64_t pos = 0; !rc && pos < body->length; pos += sizeof piece) {
        const size_t n = body->length - pos < sizeof piece ? (size_t)(body->length - pos) : sizeof piece;
        rc = body->read(body->arg, pos, piece, n);
        if (!rc) crc = cnk_crc32c(crc, piece, n);
        if (!rc && mbedtls_md_update(&md, piece, n)) rc = CHRONIK_EIO;
    }
    if (!rc && crc != body->crc32c) rc = CHRONIK_ECORRUPT;
    if (!rc && mbedtls_md_finish(&md, md5)) rc = CHRONIK_EIO;
    if (!rc) cnk_sign_base64(md5, sizeof md5, ret_text, size);
    mbedtls_md_free(&md);
    return rc;
}

const char *cnk_sign_aws_domain(const char *region) {
    if (strncmp(region, "cn-", 3) == 0) return "amazonaws.com.cn";
    return strncmp(region, "eusc-", 5) == 0 ? "amazonaws.eu" : "amazonaws.com";
}
