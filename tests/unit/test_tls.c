/* TLS without sockets: each provider against mbedtls' own client, with certificates that are made here. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include <mbedtls/ecp.h>
#include <mbedtls/ssl.h>
#include <mbedtls/x509_crt.h>

#include "platform/base/mem.h"
#include "platform/tls/tls.h"

static const cnk_tls_provider *tls;
static char certificate[4096], key[2048], stranger[4096], strangers_key[2048];
static cnk_tls_context *context;
static chronik_error err;

/* ---- certificates ------------------------------------------------------------------------------------------------ */

static void entropy(void *self, void *to, size_t len) {
    (void)self;
    ck_assert_int_eq(getrandom(to, len, 0), (ssize_t)len);
}
static int randomize(void *arg, unsigned char *to, size_t len) {
    entropy(arg, to, len);
    return 0;
}

/* One that signs itself. */
static void make(const char *name, const char *until, char pem[4096], char key_pem[2048]) {
    mbedtls_pk_context pk;
    mbedtls_x509write_cert w;
    mbedtls_mpi serial;
    mbedtls_pk_init(&pk);
    mbedtls_x509write_crt_init(&w);
    mbedtls_mpi_init(&serial);
    int rc = mbedtls_pk_setup(&pk, mbedtls_pk_info_from_type(MBEDTLS_PK_ECKEY));
    rc |= mbedtls_ecp_gen_key(MBEDTLS_ECP_DP_SECP256R1, mbedtls_pk_ec(pk), randomize, NULL);
    rc |= mbedtls_mpi_lset(&serial, 1);
    mbedtls_x509write_crt_set_version(&w, MBEDTLS_X509_CRT_VERSION_3);
    mbedtls_x509write_crt_set_md_alg(&w, MBEDTLS_MD_SHA256);
    mbedtls_x509write_crt_set_subject_key(&w, &pk);
    mbedtls_x509write_crt_set_issuer_key(&w, &pk);
    rc |= mbedtls_x509write_crt_set_subject_name(&w, name);
    rc |= mbedtls_x509write_crt_set_issuer_name(&w, name);
    rc |= mbedtls_x509write_crt_set_serial(&w, &serial);
    rc |= mbedtls_x509write_crt_set_validity(&w, "20200101000000", until);
    rc |= mbedtls_x509write_crt_set_basic_constraints(&w, 1, -1);
    rc |= mbedtls_x509write_crt_pem(&w, (unsigned char *)pem, 4096, randomize, NULL);
    rc |= mbedtls_pk_write_key_pem(&pk, (unsigned char *)key_pem, 2048);
    ck_assert_int_eq(rc, 0);
    mbedtls_mpi_free(&serial);
    mbedtls_x509write_crt_free(&w);
    mbedtls_pk_free(&pk);
}

static int open_context(const char *authorities, cnk_tls_clients clients, int64_t *left_s) {
    const cnk_tls_options o = {.certificates = certificate,
                               .key = key,
                               .password = "",
                               .authorities = authorities,
                               .clients = clients,
                               .entropy = entropy};
    return tls->open(&o, &err, &context, left_s);
}

/* False: the system has no such one. */
static bool choose(int number) {
    tls = number ? cnk_tls_openssl() : &cnk_tls_mbedtls;
    if (!tls) printf("there is no OpenSSL 3\n");
    return tls != NULL;
}

static void setup(void) {
    make("CN=localhost", "20991231235959", certificate, key);
    make("CN=stranger", "20991231235959", stranger, strangers_key);
}
static void teardown(void) {
    if (tls) tls->close(context);
    context = NULL;
}

/* ---- a client and a server --------------------------------------------------------------------------------------- */

typedef struct pair {
    mbedtls_ssl_config config;
    mbedtls_ssl_context client;
    mbedtls_x509_crt trusted, own;
    mbedtls_pk_context own_key;
    cnk_tls_session *server;
    cnk_tls_wire wire;
    uint8_t to_server[1 << 20], in[1 << 20];
    size_t to_server_len, taken; /* taken: by the client, of wire.out */
} pair;

static pair p;

static int client_send(void *arg, const unsigned char *from, size_t len) {
    (void)arg;
    memcpy(p.to_server + p.to_server_len, from, len);
    p.to_server_len += len;
    return (int)len;
}

static int client_receive(void *arg, unsigned char *to, size_t len) {
    (void)arg;
    if (p.taken == p.wire.out.len) return MBEDTLS_ERR_SSL_WANT_READ;
    if (len > p.wire.out.len - p.taken) len = p.wire.out.len - p.taken;
    memcpy(to, p.wire.out.data + p.taken, len);
    p.taken += len;
    return (int)len;
}

static void pair_open(const char *own, const char *own_key) {
    memset(&p, 0, sizeof p);
    cnk_writer_growing(&p.wire.out, 0);
    mbedtls_ssl_config_init(&p.config);
    mbedtls_ssl_init(&p.client);
    mbedtls_x509_crt_init(&p.trusted);
    mbedtls_x509_crt_init(&p.own);
    mbedtls_pk_init(&p.own_key);
    int rc = mbedtls_ssl_config_defaults(&p.config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
                                         MBEDTLS_SSL_PRESET_DEFAULT);
    rc |= mbedtls_x509_crt_parse(&p.trusted, (uint8_t *)certificate, strlen(certificate) + 1);
    mbedtls_ssl_conf_rng(&p.config, randomize, NULL);
    mbedtls_ssl_conf_ca_chain(&p.config, &p.trusted, NULL);
    if (own) {
        rc |= mbedtls_x509_crt_parse(&p.own, (const uint8_t *)own, strlen(own) + 1);
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
        rc |= mbedtls_pk_parse_key(&p.own_key, (const uint8_t *)own_key, strlen(own_key) + 1, NULL, 0, randomize, NULL);
#else
        rc |= mbedtls_pk_parse_key(&p.own_key, (const uint8_t *)own_key, strlen(own_key) + 1, NULL, 0);
#endif
        rc |= mbedtls_ssl_conf_own_cert(&p.config, &p.own, &p.own_key);
    }
    rc |= mbedtls_ssl_setup(&p.client, &p.config);
    rc |= mbedtls_ssl_set_hostname(&p.client, "localhost");
    ck_assert_int_eq(rc, 0);
    mbedtls_ssl_set_bio(&p.client, NULL, client_send, client_receive, NULL);
}

static void pair_close(void) {
    tls->session_free(p.server);
    mbedtls_ssl_free(&p.client);
    mbedtls_ssl_config_free(&p.config);
    mbedtls_x509_crt_free(&p.trusted);
    mbedtls_x509_crt_free(&p.own);
    mbedtls_pk_free(&p.own_key);
    cnk_writer_free(&p.wire.out);
}

/* What the client has sent reaches the server. */
static void deliver(void) {
    ck_assert_uint_eq(p.wire.in_len, 0);
    memcpy(p.in, p.to_server, p.to_server_len);
    p.wire.in = p.in;
    p.wire.in_len = p.to_server_len;
    p.to_server_len = 0;
}

/* What the server's handshake comes to. */
static int shake_hands(void) {
    int rc = tls->session_new(context, &p.wire, &p.server);
    if (rc) return rc;
    for (rc = CHRONIK_EAGAIN; rc == CHRONIK_EAGAIN;) {
        const int client = mbedtls_ssl_handshake(&p.client);
        if (p.to_server_len == 0 && client != 0) return rc;
        deliver();
        rc = tls->handshake(p.server, &err);
    }
    while (rc == 0 && mbedtls_ssl_handshake(&p.client) == MBEDTLS_ERR_SSL_WANT_READ)
        ck_assert_uint_lt(p.taken, p.wire.out.len);
    return rc;
}

START_TEST(bytes_go_both_ways) {
    if (!choose(_i)) return;
    static uint8_t data[100000], got[sizeof data];
    int64_t left_s = 0;
    for (size_t i = 0; i < sizeof data; i++) data[i] = (uint8_t)(i * 7 + i / 256);
    ck_assert_int_eq(open_context(NULL, CNK_TLS_CLIENTS_NONE, &left_s), 0);
    ck_assert_int_gt(left_s / 86400, 10000);
    pair_open(NULL, NULL);
    ck_assert_int_eq(shake_hands(), 0);
    ck_assert_str_eq(tls->host(p.server), "localhost");
    for (size_t done = 0; done < sizeof data;)
        done += (size_t)mbedtls_ssl_write(&p.client, data + done, sizeof data - done);
    deliver();
    size_t n = 0;
    for (ssize_t rc; (rc = tls->read(p.server, got + n, 1000)) != CHRONIK_EAGAIN; n += (size_t)rc)
        ck_assert_int_gt(rc, 0);
    ck_assert_uint_eq(n, sizeof data);
    ck_assert_mem_eq(got, data, n);
    for (size_t done = 0; done < sizeof data;) done += (size_t)tls->write(p.server, data + done, sizeof data - done);
    memset(got, 0, sizeof got);
    for (n = 0; n < sizeof got;) {
        const int rc = mbedtls_ssl_read(&p.client, got + n, sizeof got - n);
        if (rc == MBEDTLS_ERR_SSL_WANT_READ) continue; /* a ticket, perhaps */
        ck_assert_int_gt(rc, 0);
        n += (size_t)rc;
    }
    ck_assert_mem_eq(got, data, n);
    ck_assert_int_eq(mbedtls_ssl_close_notify(&p.client), 0);
    deliver();
    ck_assert_int_eq(tls->read(p.server, got, 1), CHRONIK_ECLOSED);
    pair_close();
}
END_TEST

/* Both sides are ours. What each one's handshake comes to, and a word that is said afterwards. */
static void join(const char *own, const char *own_key, const char *trusts, const char *host, int *ret_client,
                 int *ret_server) {
    const cnk_tls_options o = {
        .certificates = own, .key = own_key, .password = "", .authorities = trusts, .dials = true, .entropy = entropy};
    cnk_tls_context *dials = NULL;
    cnk_tls_session *session[2] = {NULL, NULL}; /* who dials, who listens */
    cnk_tls_wire wire[2] = {{0}, {0}};
    static uint8_t bytes[2][65536];
    int rc[2] = {CHRONIK_EAGAIN, CHRONIK_EAGAIN};
    int64_t left_s;
    ck_assert_int_eq(tls->open(&o, &err, &dials, &left_s), 0);
    for (int i = 0; i < 2; i++) {
        cnk_writer_growing(&wire[i].out, 0);
        ck_assert_int_eq(tls->session_new(i ? context : dials, &wire[i], &session[i]), 0);
    }
    ck_assert_int_eq(tls->expect(session[0], host), 0);
    for (int turn = 0; turn < 12; turn++) {
        const int i = turn % 2;
        if (rc[i] == CHRONIK_EAGAIN) rc[i] = tls->handshake(session[i], &err);
        cnk_tls_wire *to = &wire[!i];
        ck_assert_uint_le(to->in_len + wire[i].out.len, sizeof bytes[0]);
        memmove(bytes[i], to->in ? to->in : bytes[i], to->in_len);
        if (wire[i].out.len) memcpy(bytes[i] + to->in_len, wire[i].out.data, wire[i].out.len);
        to->in = bytes[i];
        to->in_len += wire[i].out.len;
        wire[i].out.len = 0;
    }
    *ret_client = rc[0];
    *ret_server = rc[1];
    if (rc[0] == 0 && rc[1] == 0) {
        char word[6] = "";
        ck_assert_int_eq(tls->write(session[0], "hello", 6), 6);
        wire[1].in = wire[0].out.data;
        wire[1].in_len = wire[0].out.len;
        ck_assert_int_eq(tls->read(session[1], word, 6), 6);
        ck_assert_str_eq(word, "hello");
    }
    for (int i = 0; i < 2; i++) {
        tls->session_free(session[i]);
        cnk_writer_free(&wire[i].out);
    }
    tls->close(dials);
}

START_TEST(nodes_that_dial) {
    enum { EITHER = 1 }; /* with TLS 1.3 the client hears later that it is refused */
    if (!choose(_i)) return;
    const struct {
        const char *own, *key, *trusts, *host;
        int client, server; /* what its handshake comes to */
    } cases[] = {{certificate, key, certificate, "localhost", 0, 0},
                 {certificate, key, certificate, "node1", CHRONIK_EPROTO, CHRONIK_EPROTO}, /* it is somebody else's */
                 {certificate, key, stranger, "localhost", CHRONIK_EPROTO, CHRONIK_EPROTO},
                 {stranger, strangers_key, certificate, "localhost", EITHER, CHRONIK_EPROTO}};
    int64_t left_s;
    ck_assert_int_eq(open_context(certificate, CNK_TLS_CLIENTS_REQUIRED, &left_s), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int client, server;
        join(cases[i].own, cases[i].key, cases[i].trusts, cases[i].host, &client, &server);
        if (cases[i].client != EITHER) ck_assert_int_eq(client, cases[i].client);
        ck_assert_int_eq(server, cases[i].server);
    }
}
END_TEST

START_TEST(certificates_of_clients) {
    if (!choose(_i)) return;
    static const struct {
        cnk_tls_clients clients;
        int nobody, known, other;
    } cases[] = {{CNK_TLS_CLIENTS_REQUESTED, 0, 0, CHRONIK_EPROTO},
                 {CNK_TLS_CLIENTS_REQUIRED, CHRONIK_EPROTO, 0, CHRONIK_EPROTO}};
    int64_t left_s;
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq(open_context(certificate, cases[i].clients, &left_s), 0);
        pair_open(NULL, NULL);
        ck_assert_int_eq(shake_hands(), cases[i].nobody);
        pair_close();
        pair_open(certificate, key);
        ck_assert_int_eq(shake_hands(), cases[i].known);
        pair_close();
        pair_open(stranger, strangers_key);
        ck_assert_int_eq(shake_hands(), cases[i].other);
        pair_close();
        teardown();
    }
}
END_TEST

/* Other protocols, and TLS 1.1. */
START_TEST(what_is_no_handshake) {
    if (!choose(_i)) return;
    static const struct {
        const char *bytes;
        size_t len;
    } cases[] = {{"GET / HTTP/1.1\r\n\r\n", 18},
                 {"\0\0\0\x14\0\x12\0\x03\0\0\0\1\0\4test\0\0\0\0\0\0", 24},
                 {"\x16\x03\x01\0\x2d\1\0\0\x29\3\2abcdefghijklmnopqrstuvwxyzabcdef\0\0\2\xc0\x13\1\0", 50}};
    int64_t left_s;
    ck_assert_int_eq(open_context(NULL, CNK_TLS_CLIENTS_NONE, &left_s), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        pair_open(NULL, NULL);
        ck_assert_int_eq(tls->session_new(context, &p.wire, &p.server), 0);
        p.wire.in = (const uint8_t *)cases[i].bytes;
        p.wire.in_len = cases[i].len;
        ck_assert_int_eq(tls->handshake(p.server, &err), CHRONIK_EPROTO);
        ck_assert_str_ne(err.text, "");
        pair_close();
    }
}
END_TEST

START_TEST(keys_that_do_not_fit) {
    if (!choose(_i)) return;
    char old[4096], old_key[2048];
    int64_t left_s = 0;
    make("CN=old", "20200102000000", old, old_key);
    cnk_tls_options o = {.certificates = old, .key = old_key, .password = "", .entropy = entropy};
    ck_assert_int_eq(tls->open(&o, &err, &context, &left_s), 0); /* it is served, and told */
    ck_assert_int_lt(left_s, 0);
    const struct {
        const char *certificates, *key, *word;
    } bad[] = {{certificate, strangers_key, "first"},
               {"no PEM", key, "openssl pkcs12"},
               {certificate, "no PEM", "PEM"},
               {certificate, certificate, "key"}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cnk_tls_context *none = NULL;
        o.certificates = bad[i].certificates;
        o.key = bad[i].key;
        ck_assert_int_eq(tls->open(&o, &err, &none, &left_s), CHRONIK_EINVAL);
        ck_assert_msg(strstr(err.text, bad[i].word) != NULL, "%s", err.text);
    }
}
END_TEST

/* Of our own memory; mbedtls has its own. */
START_TEST(each_allocation_fails) {
    if (!choose(_i)) return;
    int64_t left_s;
    int rc = CHRONIK_ENOMEM;
    for (long n = 0; rc; n++) {
        cnk_mem_fail_at(n);
        rc = open_context(NULL, CNK_TLS_CLIENTS_NONE, &left_s);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
    }
    for (long n = 0, left = 1; left; n++) {
        pair_open(NULL, NULL);
        cnk_mem_fail_at(n);
        left = shake_hands() != 0;
        cnk_mem_fail_at(-1);
        pair_close();
        ck_assert_int_lt(n, 100);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("tls");
    TCase *t = tcase_create("tls");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 60);
    tcase_add_loop_test(t, bytes_go_both_ways, 0, 2);
    tcase_add_loop_test(t, nodes_that_dial, 0, 2);
    tcase_add_loop_test(t, certificates_of_clients, 0, 2);
    tcase_add_loop_test(t, what_is_no_handshake, 0, 2);
    tcase_add_loop_test(t, keys_that_do_not_fit, 0, 2);
    tcase_add_loop_test(t, each_allocation_fails, 0, 2);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
