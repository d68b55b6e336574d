/* The provider on OpenSSL 3, which is many times faster than mbedtls. It is opened when TLS is first wanted, where the system has it, so
 * nothing depends on it, not even its headers: the functions and numbers below are of its stable interface.
 * A static program cannot open libraries. It compiles this file with CNK_OPENSSL_LINKED, and links OpenSSL's archives. */
#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#ifndef __APPLE__
#include <sys/auxv.h>
#endif

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/tls/host.h"
#include "platform/tls/pem.h"

/* Its numbers, by its names. */
enum {
    INIT_NO_LOAD_CONFIG = 0x80,
    INIT_NO_ATEXIT = 0x80000,
    CTRL_MODE = 33,
    CTRL_SESS_CACHE_MODE = 44,
    CTRL_TLSEXT_HOSTNAME = 55,
    CTRL_CLEAR_MODE = 78,
    CTRL_CHAIN_CERT = 89,
    CTRL_MIN_PROTO_VERSION = 123,
    CTRL_MAX_PROTO_VERSION = 124,
    MODE_RELEASE_BUFFERS = 0x10, /* idle connections keep none */
    VERIFY_PEER = 1,
    VERIFY_FAIL_IF_NO_PEER_CERT = 2,
    TLS1_2 = 0x0303,
    TLS1_3 = 0x0304,
    ERROR_WANT_READ = 2,
    ERROR_ZERO_RETURN = 6,
    BIO_TYPE_SOURCE_SINK = 0x0400,
    BIO_RETRY_READ = 0x01 | 0x08,
    BIO_INFO = 3,
    BIO_FLUSH = 11,
    NO_PURPOSE = -1,
    V_FLAG_PARTIAL_CHAIN = 0x80000 /* an authority in the truststore need not be a root */
};
#define OP_NO_TICKET (UINT64_C(1) << 14)
#define OP_NO_COMPRESSION (UINT64_C(1) << 17)
#define OP_CIPHER_SERVER_PREFERENCE (UINT64_C(1) << 22)
#define OP_NO_RENEGOTIATION (UINT64_C(1) << 30)

/* AES-128 is as strong as the key exchange, and quicker than OpenSSL's first choice. */
#define BUSY_SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

typedef int password_callback(char *buf, int size, int writes, void *arg);

/* clang-format off */
#define FUNCTIONS(X)                                                                                                   \
    X(int, OPENSSL_init_ssl, (uint64_t options, const void *settings))                                                 \
    X(const void *, TLS_server_method, (void))                                                                         \
    X(const void *, TLS_client_method, (void))                                                                         \
    X(void *, SSL_CTX_new, (const void *method))                                                                       \
    X(void, SSL_CTX_free, (void *context))                                                                             \
    X(long, SSL_CTX_ctrl, (void *context, int what, long number, void *arg))                                           \
    X(uint64_t, SSL_CTX_set_options, (void *context, uint64_t options))                                                \
    X(int, SSL_CTX_set_num_tickets, (void *context, size_t count))                                                     \
    X(int, SSL_CTX_set_cipher_list, (void *context, const char *ciphers))                                              \
    X(int, SSL_CTX_set_ciphersuites, (void *context, const char *suites))                                              \
    X(int, SSL_CTX_use_certificate, (void *context, void *certificate))                                                \
    X(int, SSL_CTX_use_PrivateKey, (void *context, void *key))                                                         \
    X(void, SSL_CTX_set_verify, (void *context, int mode, int (*callback)(int is_valid, void *store)))                 \
    X(void *, SSL_CTX_get_cert_store, (const void *context))                                                           \
    X(int, SSL_CTX_add_client_CA, (void *context, void *certificate))                                                  \
    X(void *, SSL_new, (void *context))                                                                                \
    X(void, SSL_free, (void *ssl))                                                                                     \
    X(void, SSL_set_bio, (void *ssl, void *in, void *out))                                                             \
    X(void, SSL_set_accept_state, (void *ssl))                                                                         \
    X(void, SSL_set_connect_state, (void *ssl))                                                                        \
    X(int, SSL_set1_host, (void *ssl, const char *host))                                                               \
    X(long, SSL_ctrl, (void *ssl, int what, long number, void *arg))                                                   \
    X(int, SSL_CTX_set_default_verify_paths, (void *context))                                                          \
    X(long, SSL_get_verify_result, (const void *ssl))                                                                  \
    X(const char *, X509_verify_cert_error_string, (long result))                                                      \
    X(int, X509_VERIFY_PARAM_set1_ip, (void *param, const unsigned char *address, size_t len))                         \
    X(void *, PEM_read_bio_X509_AUX, (void *bio, void **into, password_callback *password, void *arg))                 \
    X(void *, SSL_get0_param, (void *ssl))                                                                             \
    X(int, X509_VERIFY_PARAM_set1_ip_asc, (void *param, const char *address))                                          \
    X(int, SSL_do_handshake, (void *ssl))                                                                              \
    X(int, SSL_read, (void *ssl, void *to, int len))                                                                   \
    X(int, SSL_write, (void *ssl, const void *from, int len))                                                          \
    X(int, SSL_shutdown, (void *ssl))                                                                                  \
    X(int, SSL_get_error, (const void *ssl, int result))                                                               \
    X(void *, SSL_get1_peer_certificate, (const void *ssl))                                                            \
    X(void *, SSL_get0_verified_chain, (const void *ssl))                                                              \
    X(int, X509_cmp, (const void *a, const void *b))                                                                   \
    X(int, i2d_X509, (const void *certificate, unsigned char **to))                                                    \
    X(const char *, SSL_get_servername, (const void *ssl, int type))                                                   \
    X(int, BIO_get_new_index, (void))                                                                                  \
    X(void *, BIO_meth_new, (int type, const char *name))                                                              \
    X(int, BIO_meth_set_read, (void *method, int (*read)(void *bio, char *to, int len)))                               \
    X(int, BIO_meth_set_write, (void *method, int (*write)(void *bio, const char *from, int len)))                     \
    X(int, BIO_meth_set_ctrl, (void *method, long (*ctrl)(void *bio, int what, long number, void *arg)))               \
    X(void *, BIO_new, (const void *method))                                                                           \
    X(void *, BIO_new_mem_buf, (const void *from, int len))                                                            \
    X(int, BIO_free, (void *bio))                                                                                      \
    X(void, BIO_set_data, (void *bio, void *data))                                                                     \
    X(void *, BIO_get_data, (void *bio))                                                                               \
    X(void, BIO_set_init, (void *bio, int init))                                                                       \
    X(void, BIO_set_flags, (void *bio, int flags))                                                                     \
    X(void, BIO_clear_flags, (void *bio, int flags))                                                                   \
    X(void *, PEM_read_bio_X509, (void *bio, void **into, password_callback *password, void *arg))                     \
    X(void *, PEM_read_bio_PrivateKey, (void *bio, void **into, password_callback *password, void *arg))               \
    X(void, X509_free, (void *certificate))                                                                            \
    X(int, X509_check_private_key, (const void *certificate, const void *key))                                         \
    X(int, X509_check_purpose, (void *certificate, int purpose, int is_authority))                                     \
    X(const void *, X509_get0_notAfter, (const void *certificate))                                                     \
    X(int, X509_STORE_add_cert, (void *store, void *certificate))                                                      \
    X(int, ASN1_TIME_diff, (int *days, int *seconds, const void *from, const void *to))                                \
    X(void, EVP_PKEY_free, (void *key))                                                                                \
    X(int, X509_STORE_set_flags, (void *store, unsigned long flags))                                                   \
    X(void *, d2i_PKCS12, (void **into, const unsigned char **from, long len))                                         \
    X(int, PKCS12_parse, (void *store, const char *password, void **key, void **certificate, void **others))           \
    X(void, PKCS12_free, (void *store))                                                                                \
    X(void *, OPENSSL_sk_new_null, (void))                                                                             \
    X(int, OPENSSL_sk_push, (void *stack, const void *item))                                                           \
    X(int, OPENSSL_sk_num, (const void *stack))                                                                        \
    X(void *, OPENSSL_sk_value, (const void *stack, int index))                                                        \
    X(void *, OPENSSL_sk_shift, (void *stack))                                                                         \
    X(void, OPENSSL_sk_free, (void *stack))                                                                            \
    X(const void *, BIO_s_mem, (void))                                                                                 \
    X(long, BIO_ctrl, (void *bio, int what, long number, void *arg))                                                   \
    X(int, PEM_write_bio_X509, (void *bio, const void *certificate))                                                   \
    X(int, PEM_write_bio_PrivateKey, (void *bio, const void *key, const void *cipher, const unsigned char *secret,     \
                                      int len, password_callback *password, void *arg))                                \
    X(void, ERR_clear_error, (void))                                                                                   \
    X(unsigned long, ERR_peek_error, (void))                                                                           \
    X(unsigned long, ERR_get_error, (void))                                                                            \
    X(const char *, ERR_reason_error_string, (unsigned long error))
/* clang-format on */

static struct {
#define X(type, name, arguments) type(*name) arguments;
    FUNCTIONS(X)
#undef X
    void *wire; /* the method of our BIOs */
} ssl;

struct cnk_tls_context {
    void *context;
    void *authorities; /* a stack of certificates; NULL: none */
    bool dials, foreign, any_name, any_certificate, is_busy;
};

struct cnk_tls_session {
    void *ssl;
    const cnk_tls_context *context;
    cnk_tls_wire *wire;
    uint8_t *peer; /* the other side's certificate, once somebody has asked */
    bool keeps_buffers;
    bool may_have_more; /* the last read has filled its buffer, so the rest of a record may wait */
    char host[CNK_TLS_HOST_BYTES];
};

/* ---- the wire, as a BIO ------------------------------------------------------------------------------------------ */

static int wire_read(void *bio, char *to, int len) {
    cnk_tls_wire *w = ssl.BIO_get_data(bio);
    const size_t n = (size_t)len < w->in_len ? (size_t)len : w->in_len;
    ssl.BIO_clear_flags(bio, BIO_RETRY_READ);
    if (n == 0) {
        ssl.BIO_set_flags(bio, BIO_RETRY_READ);
        return -1;
    }
    memcpy(to, w->in, n);
    w->in += n;
    w->in_len -= n;
    return (int)n;
}

static int wire_write(void *bio, const char *from, int len) {
    cnk_tls_wire *w = ssl.BIO_get_data(bio);
    cnk_write_bytes(&w->out, from, (size_t)len);
    return w->out.error ? -1 : len;
}

static long wire_ctrl(void *bio, int what, long number, void *arg) {
    (void)bio;
    (void)number;
    (void)arg;
    return what == BIO_FLUSH;
}

/* ---- opening the library ----------------------------------------------------------------------------------------- */

#ifdef CNK_OPENSSL_LINKED
const bool cnk_tls_openssl_is_linked = true;

#define X(type, name, arguments) type name arguments;
FUNCTIONS(X)
#undef X

/* The system's openssl.cnf is for another build of OpenSSL, and may name modules that this program cannot load. */
static bool open_library(void) {
#define X(type, name, arguments) ssl.name = name;
    FUNCTIONS(X)
#undef X
    return ssl.OPENSSL_init_ssl(INIT_NO_ATEXIT | INIT_NO_LOAD_CONFIG, NULL);
}
#else
const bool cnk_tls_openssl_is_linked = false;

static bool load_functions(void *library) {
    static const struct {
        const char *name;
        size_t at;
    } functions[] = {
#define X(type, name, arguments) {#name, __builtin_offsetof(__typeof__(ssl), name)},
        FUNCTIONS(X)
#undef X
    };
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        void *function = dlsym(library, functions[i].name);
        if (!function) return false;
        memcpy((char *)&ssl + functions[i].at, &function, sizeof function);
    }
    return true;
}

static bool open_library(void) {
#ifdef __APPLE__
    /* Homebrew's two places. A bare name would be looked for in the working directory, too. */
    void *library = dlopen("/opt/homebrew/opt/openssl@3/lib/libssl.3.dylib", RTLD_NOW | RTLD_LOCAL);
    if (!library) library = dlopen("/usr/local/opt/openssl@3/lib/libssl.3.dylib", RTLD_NOW | RTLD_LOCAL);
#else
    /* A program that is linked whole has no loader, and libraries would bring it a second libc. */
    void *library = getauxval(AT_BASE) ? dlopen("libssl.so.3", RTLD_NOW | RTLD_LOCAL) : NULL;
#endif
    return library && load_functions(library) && ssl.OPENSSL_init_ssl(INIT_NO_ATEXIT, NULL);
}
#endif

static bool load(void) {
    if (!open_library()) return false;
    ssl.wire = ssl.BIO_meth_new(ssl.BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "chronik");
    if (!ssl.wire) return false;
    ssl.BIO_meth_set_read(ssl.wire, wire_read);
    ssl.BIO_meth_set_write(ssl.wire, wire_write);
    ssl.BIO_meth_set_ctrl(ssl.wire, wire_ctrl);
    return true;
}

/* ---- certificates and keys --------------------------------------------------------------------------------------- */

static int fail(chronik_error *err, const char *what, const char *remedy) {
    const char *why = ssl.ERR_reason_error_string(ssl.ERR_get_error());
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s%s%s%s; %s", what, why ? " (" : "", why ? why : "", why ? ")" : "",
                     remedy);
}

typedef struct password {
    const char *text;
    bool asked;
} password;

static int give_password(char *buf, int size, int writes, void *arg) {
    password *p = arg;
    const size_t len = strlen(p->text);
    (void)writes;
    p->asked = true;
    if (len == 0 || len > (size_t)size) return -1;
    memcpy(buf, p->text, len);
    return (int)len;
}

static int read_key(void *context, const void *certificate, const cnk_tls_options *o, chronik_error *err) {
    password p = {o->password, false};
    void *bio = ssl.BIO_new_mem_buf(o->key, -1);
    void *key = bio ? ssl.PEM_read_bio_PrivateKey(bio, NULL, give_password, &p) : NULL;
    int rc = 0;
    if (!key && p.asked)
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       o->password[0] ? "ssl.key.password does not open the private key; give the right one"
                                      : "the private key has a password; give it as ssl.key.password");
    else if (!key)
        rc = fail(err, "there is no private key that can be read", "give a PEM file with one");
    else if (!ssl.X509_check_private_key(certificate, key))
        rc = cnk_error(err, CHRONIK_EINVAL, 0,
                       "the private key is not that of the first certificate; put the server's certificate first");
    else if (!ssl.SSL_CTX_use_PrivateKey(context, key))
        rc = fail(err, "the private key cannot be used", "make another one");
    ssl.EVP_PKEY_free(key);
    ssl.BIO_free(bio);
    return rc;
}

static int64_t seconds_left(const void *certificate) {
    int days = 0, seconds = 0;
    (void)ssl.ASN1_TIME_diff(&days, &seconds, NULL, ssl.X509_get0_notAfter(certificate));
    return (int64_t)days * 86400 + seconds;
}

/* The server's own first, with its key; then the authorities between. */
static int read_certificates(void *context, const cnk_tls_options *o, chronik_error *err, int64_t *ret_left_s) {
    void *bio = ssl.BIO_new_mem_buf(o->certificates, -1);
    void *own = bio ? ssl.PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
    int rc = 0;
    if (!own)
        rc = fail(err, "there is no certificate that can be read",
                  "give a PEM file; from a Java or PKCS #12 keystore: openssl pkcs12 -in FILE -nodes -out k.pem");
    else if (!ssl.SSL_CTX_use_certificate(context, own))
        rc = fail(err, "the certificate cannot be used", "make another one");
    else
        rc = read_key(context, own, o, err);
    if (!rc) *ret_left_s = seconds_left(own);
    for (void *next; !rc && (next = ssl.PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL; ssl.X509_free(next))
        if (!ssl.SSL_CTX_ctrl(context, CTRL_CHAIN_CERT, 1, next))
            rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    ssl.X509_free(own);
    ssl.BIO_free(bio);
    return rc;
}

static int read_authorities(cnk_tls_context *c, const char *pem, chronik_error *err) {
    c->authorities = ssl.OPENSSL_sk_new_null();
    if (!c->authorities) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    void *bio = ssl.BIO_new_mem_buf(pem, -1);
    int count = 0, rc = 0;
    for (void *next; bio && (next = (c->foreign ? ssl.PEM_read_bio_X509_AUX : ssl.PEM_read_bio_X509)(bio, NULL, NULL,
                                                                                                     NULL)) != NULL;
         count++) {
        /* Parses the extensions now. Else the first handshake does, behind an atomic flag that TSan cannot see. */
        (void)ssl.X509_check_purpose(next, NO_PURPOSE, 0);

        if (ssl.X509_STORE_add_cert(ssl.SSL_CTX_get_cert_store(c->context), next) &&
            ssl.SSL_CTX_add_client_CA(c->context, next) && ssl.OPENSSL_sk_push(c->authorities, next) > 0)
            continue;
        ssl.X509_free(next);
        rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    }
    ssl.BIO_free(bio);
    return rc || count > 0 ? rc : fail(err, "there is no certificate in ssl.truststore.location", "give a PEM file");
}

/* ---- PKCS #12 ---------------------------------------------------------------------------------------------------- */

/* Frees its arguments, of which each may be NULL. NULL: no memory. */
static char *pem_of(void *key, void *own, void *others) {
    void *bio = ssl.BIO_new(ssl.BIO_s_mem());
    char *bytes = NULL;
    bool written = bio && (!own || ssl.PEM_write_bio_X509(bio, own));
    for (void *next; (next = ssl.OPENSSL_sk_shift(others)) != NULL; ssl.X509_free(next))
        written = written && ssl.PEM_write_bio_X509(bio, next);
    written = written && (!key || ssl.PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL));
    const long len = written ? ssl.BIO_ctrl(bio, BIO_INFO, 0, (void *)&bytes) : -1;
    char *pem = len >= 0 ? cnk_calloc(1, (size_t)len + 1) : NULL;
    if (pem && bytes) memcpy(pem, bytes, (size_t)len);
    ssl.BIO_free(bio);
    ssl.OPENSSL_sk_free(others);
    ssl.X509_free(own);
    ssl.EVP_PKEY_free(key);
    return pem;
}

int cnk_tls_pem_of_pkcs12(cnk_text file, const char *secret, chronik_error *err, char **ret_pem) {
    const unsigned char *from = (const unsigned char *)file.p;
    void *key = NULL, *own = NULL, *others = NULL;
    if (!cnk_tls_openssl())
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "PKCS #12 needs OpenSSL 3, which this program lacks; convert the file: openssl pkcs12 -in "
                         "FILE -nodes -out k.pem");
    ssl.ERR_clear_error();
    void *store = ssl.d2i_PKCS12(NULL, &from, (long)file.len);
    if (!store) return fail(err, "the file is neither PEM nor PKCS #12", "give one of these");
    const bool opened = ssl.PKCS12_parse(store, secret, &key, &own, &others);
    ssl.PKCS12_free(store);
    char *pem = pem_of(key, own, others);
    if (!opened) {
        cnk_free(pem);
        return fail(err, "the store cannot be opened",
                    "check its password. If its ciphers are old: openssl pkcs12 -legacy -in FILE -nodes -out k.pem");
    }
    if (!pem) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    *ret_pem = pem;
    return 0;
}

/* ---- contexts ---------------------------------------------------------------------------------------------------- */

static void context_close(cnk_tls_context *c) {
    if (!c) return;
    ssl.SSL_CTX_free(c->context);
    for (void *next; (next = ssl.OPENSSL_sk_shift(c->authorities)) != NULL;) ssl.X509_free(next);
    ssl.OPENSSL_sk_free(c->authorities);
    cnk_free(c);
}

static int accept_certificate(int is_valid, void *store) {
    (void)is_valid;
    (void)store;
    return 1;
}

static bool configure(void *context, const cnk_tls_options *o) {
    static const int modes[] = {0, VERIFY_PEER, VERIFY_PEER | VERIFY_FAIL_IF_NO_PEER_CERT};
    ssl.SSL_CTX_set_options(context,
                            OP_NO_TICKET | OP_NO_COMPRESSION | OP_CIPHER_SERVER_PREFERENCE | OP_NO_RENEGOTIATION);
    if (!o->is_busy) ssl.SSL_CTX_ctrl(context, CTRL_MODE, MODE_RELEASE_BUFFERS, NULL);
    ssl.SSL_CTX_ctrl(context, CTRL_SESS_CACHE_MODE, 0, NULL);
    ssl.SSL_CTX_set_verify(context, o->dials ? VERIFY_PEER : modes[o->clients],
                           o->any_certificate ? accept_certificate : NULL);
    if (o->versions == CNK_TLS_ONLY_1_2 && !ssl.SSL_CTX_ctrl(context, CTRL_MAX_PROTO_VERSION, TLS1_2, NULL))
        return false;
    return ssl.SSL_CTX_ctrl(context, CTRL_MIN_PROTO_VERSION, o->versions == CNK_TLS_ONLY_1_3 ? TLS1_3 : TLS1_2, NULL) &&
           (o->needs_root || ssl.X509_STORE_set_flags(ssl.SSL_CTX_get_cert_store(context), V_FLAG_PARTIAL_CHAIN)) &&
           ssl.SSL_CTX_set_num_tickets(context, 0) &&
           (o->foreign || (ssl.SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20") &&
                           (!o->is_busy || ssl.SSL_CTX_set_ciphersuites(context, BUSY_SUITES))));
}

static int context_open(const cnk_tls_options *o, chronik_error *err, cnk_tls_context **ret, int64_t *ret_left_s) {
    cnk_tls_context *c = cnk_calloc(1, sizeof *c);
    if (!c) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    ssl.ERR_clear_error();
    c->dials = o->dials;
    c->foreign = o->foreign;
    c->any_name = o->any_name;
    c->any_certificate = o->any_certificate;
    c->is_busy = o->is_busy;
    c->context = ssl.SSL_CTX_new(o->dials ? ssl.TLS_client_method() : ssl.TLS_server_method());
    int rc = c->context && configure(c->context, o) ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    if (!rc && o->foreign && !o->authorities && !o->any_certificate)
        (void)ssl.SSL_CTX_set_default_verify_paths(c->context);
    if (!rc && o->certificates) rc = read_certificates(c->context, o, err, ret_left_s);
    if (!rc && o->authorities) rc = read_authorities(c, o->authorities, err);
    ssl.ERR_clear_error(); /* the end of a PEM file is one */
    if (rc)
        context_close(c);
    else
        *ret = c;
    return rc;
}

/* ---- sessions ---------------------------------------------------------------------------------------------------- */

static void session_free(cnk_tls_session *s) {
    if (!s) return;
    ssl.SSL_free(s->ssl);
    cnk_free(s->peer);
    cnk_free(s);
}

static int session_new(cnk_tls_context *c, cnk_tls_wire *wire, cnk_tls_session **ret) {
    cnk_tls_session *s = cnk_calloc(1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    s->wire = wire;
    s->context = c;
    s->ssl = ssl.SSL_new(c->context);
    void *bio = s->ssl ? ssl.BIO_new(ssl.wire) : NULL;
    if (!bio) {
        session_free(s);
        return CHRONIK_ENOMEM;
    }
    ssl.BIO_set_data(bio, wire);
    ssl.BIO_set_init(bio, 1);
    ssl.SSL_set_bio(s->ssl, bio, bio); /* which takes it */
    if (c->dials)
        ssl.SSL_set_connect_state(s->ssl);
    else
        ssl.SSL_set_accept_state(s->ssl);
    *ret = s;
    return 0;
}

/* Errors are a thread's, so the last one's are forgotten before each call. */
static int code_of(const cnk_tls_session *s, int result) {
    if (s->wire->out.error) return CHRONIK_ENOMEM;
    switch (ssl.SSL_get_error(s->ssl, result)) {
    case ERROR_WANT_READ: return CHRONIK_EAGAIN;
    case ERROR_ZERO_RETURN: return CHRONIK_ECLOSED;
    default: return CHRONIK_EPROTO;
    }
}

static int handshake(cnk_tls_session *s, chronik_error *err) {
    ssl.ERR_clear_error();
    const int result = ssl.SSL_do_handshake(s->ssl);
    if (result == 1) {
        const char *host = ssl.SSL_get_servername(s->ssl, 0);
        if (host) cnk_tls_host_take(s->host, host, strlen(host));
        return 0;
    }
    const int rc = code_of(s, result);
    if (rc == CHRONIK_EAGAIN) return rc;
    const long flaw = s->context->foreign && !s->context->any_certificate ? ssl.SSL_get_verify_result(s->ssl) : 0;
    if (flaw) return cnk_error(err, CHRONIK_EPROTO, 0, CNK_TLS_UNTRUSTED "%s", ssl.X509_verify_cert_error_string(flaw));
    const char *why = ssl.ERR_reason_error_string(ssl.ERR_get_error());
    return cnk_error(err, rc == CHRONIK_ENOMEM ? rc : CHRONIK_EPROTO, 0, "%s",
                     why ? why : "the other side has ended it");
}

/* OpenSSL would allocate and free a buffer for each record. The read that finds the wire empty frees it. */
static void keep_buffers(cnk_tls_session *s, bool keeps) {
    if (s->context->is_busy || keeps == s->keeps_buffers) return;

    ssl.SSL_ctrl(s->ssl, keeps ? CTRL_CLEAR_MODE : CTRL_MODE, MODE_RELEASE_BUFFERS, NULL);
    s->keeps_buffers = keeps;
}

static ssize_t session_read(cnk_tls_session *s, void *to, size_t len) {
    /* OpenSSL takes one record at a time from the wire. A read that finds none costs as much as a small message. */
    if (s->context->is_busy && s->wire->in_len == 0 && !s->may_have_more) return CHRONIK_EAGAIN;

    keep_buffers(s, s->wire->in_len > 0);
    if (ssl.ERR_peek_error()) ssl.ERR_clear_error(); /* which visits every slot of the queue */
    const int n = ssl.SSL_read(s->ssl, to, len > INT32_MAX ? INT32_MAX : (int)len);
    s->may_have_more = n > 0 && (size_t)n == len;
    return n > 0 ? n : code_of(s, n);
}

static ssize_t session_write(cnk_tls_session *s, const void *from, size_t len) {
    keep_buffers(s, false);
    const int n = ssl.SSL_write(s->ssl, from, len > CNK_TLS_RECORD_BYTES ? CNK_TLS_RECORD_BYTES : (int)len);
    return n > 0 ? n : s->wire->out.error ? CHRONIK_ENOMEM : CHRONIK_EPROTO;
}

static void session_end(cnk_tls_session *s) {
    ssl.ERR_clear_error();
    (void)ssl.SSL_shutdown(s->ssl);
}

static const char *session_host(const cnk_tls_session *s) { return s->host; }

static int session_expect(cnk_tls_session *s, const char *host) {
    ssl.ERR_clear_error();
    const bool address = ssl.X509_VERIFY_PARAM_set1_ip_asc(ssl.SSL_get0_param(s->ssl), host) == 1;
    if (!address && s->context->foreign && !ssl.SSL_ctrl(s->ssl, CTRL_TLSEXT_HOSTNAME, 0, (void *)(uintptr_t)host))
        return CHRONIK_ENOMEM;
    if (s->context->any_name)
        return ssl.X509_VERIFY_PARAM_set1_ip(ssl.SSL_get0_param(s->ssl), NULL, 0) ? 0 : CHRONIK_ENOMEM;
    return address || ssl.SSL_set1_host(s->ssl, host) == 1 ? 0 : CHRONIK_ENOMEM;
}

static ssize_t session_peer(cnk_tls_session *s, const uint8_t **ret) {
    void *shown = ssl.SSL_get1_peer_certificate(s->ssl);
    if (!shown) return 0;
    const int len = ssl.i2d_X509(shown, NULL);
    if (len > 0 && !s->peer) s->peer = cnk_malloc((size_t)len);
    unsigned char *to = s->peer;
    if (to) ssl.i2d_X509(shown, &to);
    ssl.X509_free(shown);
    *ret = s->peer;
    return s->peer ? len : CHRONIK_ENOMEM;
}

static bool still_trusts(const cnk_tls_context *c, const cnk_tls_session *s) {
    const void *chain = ssl.SSL_get0_verified_chain(s->ssl);
    const int length = ssl.OPENSSL_sk_num(chain); /* -1 for NULL */
    for (int i = 0; length > 0 && i < ssl.OPENSSL_sk_num(c->authorities); i++)
        if (ssl.X509_cmp(ssl.OPENSSL_sk_value(c->authorities, i), ssl.OPENSSL_sk_value(chain, length - 1)) == 0)
            return true;
    return length <= 0;
}

static const cnk_tls_provider provider = {"OpenSSL",      context_open, context_close, session_new, session_free,
                                          handshake,      session_read, session_write, session_end, session_host,
                                          session_expect, session_peer, still_trusts};
static bool loaded;

static void load_once(void) { loaded = load(); }

const cnk_tls_provider *cnk_tls_openssl(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load_once);
    return loaded ? &provider : NULL;
}
