/* See self_signed.h. It always uses mbedtls, which every build has; both providers read the result. */
#include "platform/tls/self_signed.h"

#include <string.h>

#include <mbedtls/ecp.h>
#include <mbedtls/md.h>
#include <mbedtls/pk.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
#include <psa/crypto.h>
#endif

#define SUBJECT "CN=Chronik node"
#define VALID_FROM "20000101000000"
#define VALID_UNTIL "99991231235959" /* RFC 5280, section 4.1.2.5: it does not expire */

enum { SHA256_BYTES = 32 };

static int randomize(void *arg, unsigned char *to, size_t len) {
    const chronik_io *io = arg;
    io->entropy(io->entropy_self, to, len);
    return 0;
}

static int start_library(void) {
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    return psa_crypto_init() != PSA_SUCCESS;
#else
    return 0;
#endif
}

static int set_serial(mbedtls_x509write_cert *certificate) {
#if MBEDTLS_VERSION_NUMBER >= 0x03040000
    unsigned char one = 1;
    return mbedtls_x509write_crt_set_serial_raw(certificate, &one, 1);
#else
    mbedtls_mpi one;
    mbedtls_mpi_init(&one);
    const int rc = mbedtls_mpi_lset(&one, 1) || mbedtls_x509write_crt_set_serial(certificate, &one);
    mbedtls_mpi_free(&one);
    return rc;
#endif
}

static int write_certificate(mbedtls_pk_context *key, void *io, unsigned char *pem) {
    mbedtls_x509write_cert certificate;
    mbedtls_x509write_crt_init(&certificate);
    mbedtls_x509write_crt_set_subject_key(&certificate, key);
    mbedtls_x509write_crt_set_issuer_key(&certificate, key);
    mbedtls_x509write_crt_set_md_alg(&certificate, MBEDTLS_MD_SHA256);

    const int rc = set_serial(&certificate) || mbedtls_x509write_crt_set_subject_name(&certificate, SUBJECT) ||
                   mbedtls_x509write_crt_set_issuer_name(&certificate, SUBJECT) ||
                   mbedtls_x509write_crt_set_validity(&certificate, VALID_FROM, VALID_UNTIL) ||
                   mbedtls_x509write_crt_set_basic_constraints(&certificate, 0, -1) ||
                   mbedtls_x509write_crt_pem(&certificate, pem, CNK_TLS_SELF_SIGNED_BYTES, randomize, io);

    mbedtls_x509write_crt_free(&certificate);
    return rc;
}

int cnk_tls_self_signed_draw(const chronik_io *io, char ret_pem[CNK_TLS_SELF_SIGNED_BYTES]) {
    void *source = (void *)(uintptr_t)io;
    unsigned char *pem = (unsigned char *)ret_pem;
    mbedtls_pk_context key;
    mbedtls_pk_init(&key);

    int rc = start_library() || mbedtls_pk_setup(&key, mbedtls_pk_info_from_type(MBEDTLS_PK_ECKEY)) ||
             mbedtls_ecp_gen_key(MBEDTLS_ECP_DP_SECP256R1, mbedtls_pk_ec(key), randomize, source) ||
             write_certificate(&key, source, pem);
    if (!rc) rc = mbedtls_pk_write_key_pem(&key, pem + strlen(ret_pem), CNK_TLS_SELF_SIGNED_BYTES - strlen(ret_pem));

    mbedtls_pk_free(&key);
    return rc ? CHRONIK_ENOMEM : 0;
}

int cnk_tls_self_signed_read(const char *pem, cnk_uuid *ret_fingerprint) {
    mbedtls_x509_crt certificate;
    mbedtls_x509_crt_init(&certificate);

    const int rc = start_library() || mbedtls_x509_crt_parse(&certificate, (const uint8_t *)pem, strlen(pem) + 1);
    if (!rc) *ret_fingerprint = cnk_tls_fingerprint(certificate.raw.p, certificate.raw.len);

    mbedtls_x509_crt_free(&certificate);
    return rc ? CHRONIK_EINVAL : 0;
}

cnk_uuid cnk_tls_fingerprint(const uint8_t *der, size_t len) {
    uint8_t hash[SHA256_BYTES];
    cnk_uuid fingerprint = {{0}};
    if (mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), der, len, hash) == 0)
        memcpy(fingerprint.bytes, hash, sizeof fingerprint.bytes);
    return fingerprint;
}
