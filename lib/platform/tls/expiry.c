/* It reads the DER itself (RFC 5280, section 4.1), since mbedtls refuses some certificates that OpenSSL serves.
 *
 * Two kinds of CAs do not count. One has a successor of the same name in its file. The other has already expired in a truststore that
 * has valid CAs, and has not issued the chain: a system's bundle usually has some of these. */
#include "platform/tls/expiry.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include <mbedtls/base64.h>

#include "platform/base/mem.h"
#include "platform/tls/store_entries.h"

#define BEGIN "-----BEGIN CERTIFICATE-----"
#define OID_COMMON_NAME "\x55\x04\x03"

enum { DER_UTC_TIME = 0x17, DER_GENERALIZED_TIME = 0x18 };

typedef struct certificate {
    cnk_text issuer, subject;
    int64_t end_ms;
} certificate;

typedef struct bundle {
    uint8_t *der; /* of all certificates */
    certificate *at;
    size_t count, capacity;
} bundle;

/* ---- reading ---------------------------------------------------------------------------------------------------- */

/* Returns -1 for a malformed time. */
static int64_t read_time_ms(cnk_reader *validity) {
    const bool is_short = cnk_der_next_is(validity, DER_UTC_TIME);
    const cnk_text time = cnk_der_text(cnk_der_read(validity, is_short ? DER_UTC_TIME : DER_GENERALIZED_TIME));
    if (time.len != (is_short ? 13u : 15u)) return -1;

    const char *century = time.p[0] >= '5' ? "19" : "20";
    char text[20];
    struct tm t = {0};
    snprintf(text, sizeof text, "%s%.*s", is_short ? century : "", (int)time.len, time.p);
    if (sscanf(text, "%4d%2d%2d%2d%2d%2d", &t.tm_year, &t.tm_mon, &t.tm_mday, &t.tm_hour, &t.tm_min, &t.tm_sec) != 6)
        return -1;

    t.tm_year -= 1900;
    t.tm_mon -= 1;
    return (int64_t)timegm(&t) * 1000;
}

static bool read_certificate(cnk_text der, certificate *ret) {
    const cnk_tls_fields fields = cnk_tls_fields_of(der);
    cnk_reader validity = fields.validity;

    (void)read_time_ms(&validity); /* the beginning */
    *ret = (certificate){fields.issuer, fields.subject, read_time_ms(&validity)};
    return ret->end_ms >= 0;
}

static int read_bundle(const char *pem, bundle *b) {
    const size_t size = pem ? strlen(pem) : 0;
    if (size == 0) return 0;

    b->der = cnk_malloc(size);
    if (b->der == NULL) return CHRONIK_ENOMEM;

    for (size_t used = 0, len; (pem = strstr(pem, BEGIN)) != NULL;) {
        pem += strlen(BEGIN);
        if (mbedtls_base64_decode(b->der + used, size - used, &len, (const uint8_t *)pem, strcspn(pem, "-"))) continue;
        if (cnk_array_reserve((void **)&b->at, &b->capacity, b->count + 1, sizeof *b->at)) return CHRONIK_ENOMEM;

        if (read_certificate((cnk_text){(const char *)b->der + used, len}, &b->at[b->count])) b->count++;
        used += len;
    }
    return 0;
}

static cnk_text common_name(cnk_text subject) {
    cnk_reader names = cnk_reader_of(subject.p, subject.len);

    while (!names.error && cnk_reader_left(&names) > 0) {
        cnk_reader set = cnk_der_read(&names, CNK_DER_SET), pair = cnk_der_read(&set, CNK_DER_SEQUENCE);
        const cnk_text type = cnk_der_text(cnk_der_read(&pair, CNK_DER_OID));

        if (cnk_text_equal(type, cnk_text_of(OID_COMMON_NAME)) && cnk_reader_left(&pair) > 0)
            return cnk_der_text(cnk_der_read(&pair, *pair.p));
    }
    return cnk_text_of("unnamed");
}

/* ---- choosing --------------------------------------------------------------------------------------------------- */

static void keep_earlier(cnk_tls_expiry *first, const bundle *b, const certificate *c) {
    if (c->end_ms >= first->end_ms) return;
    for (size_t i = 0; i < b->count; i++)
        if (b->at[i].end_ms > c->end_ms && cnk_text_equal(b->at[i].subject, c->subject)) return;

    const cnk_text name = common_name(c->subject);
    *first = (cnk_tls_expiry){.end_ms = c->end_ms};
    for (size_t i = 0; i < name.len && i + 1 < sizeof first->name; i++)
        first->name[i] = name.p[i] >= ' ' && name.p[i] <= '~' ? name.p[i] : '?';
}

static bool is_leftover(const certificate *c, const bundle *chain, const bundle *trusted, int64_t now_ms) {
    if (c->end_ms >= now_ms) return false;

    for (size_t i = 0; i < chain->count; i++)
        if (cnk_text_equal(chain->at[i].issuer, c->subject)) return false;
    for (size_t i = 0; i < trusted->count; i++)
        if (trusted->at[i].end_ms >= now_ms) return true;
    return false;
}

int cnk_tls_expiry_find(const char *chain, const char *trusted, int64_t now_ms, cnk_tls_expiry *ret_of_chain,
                        cnk_tls_expiry *ret_of_trusted) {
    bundle own = {0}, cas = {0};
    int rc = read_bundle(chain, &own);
    if (!rc) rc = read_bundle(trusted, &cas);
    if (rc) goto out;

    *ret_of_chain = *ret_of_trusted = (cnk_tls_expiry){.end_ms = INT64_MAX};
    for (size_t i = 1; i < own.count; i++) keep_earlier(ret_of_chain, &own, &own.at[i]);
    for (size_t i = 0; i < cas.count; i++)
        if (!is_leftover(&cas.at[i], &own, &cas, now_ms)) keep_earlier(ret_of_trusted, &cas, &cas.at[i]);

out:
    cnk_free(own.der);
    cnk_free(own.at);
    cnk_free(cas.der);
    cnk_free(cas.at);
    return rc;
}
