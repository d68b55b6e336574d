/* See jwks.h. mbedtls locks an RSA key while it uses it. It does not lock a curve, so each check loads its own. */
#include "broker/oauth/jwks.h"

#include <stdatomic.h>
#include <stdio.h>

#include <mbedtls/ecdsa.h>
#include <mbedtls/pk.h>
#include <mbedtls/rsa.h>

#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/base/map.h"

enum { RSA_BITS_MIN = 2048, NUMBER_BYTES_MAX = 1032, EXPONENT_BYTES_MAX = 8, COORDINATE_BYTES_MAX = 66 };
enum { TRIES_MAX = 8 }; /* keys for one signature */
enum { LEFT_OUT_BYTES = 400, ID_SHOWN_BYTES = 48 };

typedef struct algorithm {
    const char *name;
    mbedtls_md_type_t hash;
    mbedtls_ecp_group_id curve; /* NONE: RSA */
    const char *curve_name;
    size_t coordinate_bytes;
} algorithm;

static const algorithm algorithms[] = {
    {"RS256", MBEDTLS_MD_SHA256, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"RS384", MBEDTLS_MD_SHA384, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"RS512", MBEDTLS_MD_SHA512, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"PS256", MBEDTLS_MD_SHA256, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"PS384", MBEDTLS_MD_SHA384, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"PS512", MBEDTLS_MD_SHA512, MBEDTLS_ECP_DP_NONE, NULL, 0},
    {"ES256", MBEDTLS_MD_SHA256, MBEDTLS_ECP_DP_SECP256R1, "P-256", 32},
    {"ES384", MBEDTLS_MD_SHA384, MBEDTLS_ECP_DP_SECP384R1, "P-384", 48},
    {"ES512", MBEDTLS_MD_SHA512, MBEDTLS_ECP_DP_SECP521R1, "P-521", 66},
};
#define ALGORITHMS (sizeof algorithms / sizeof *algorithms)

typedef struct key {
    char *id;              /* NULL: it has none */
    const algorithm *only; /* NULL: an RSA key for any of RSA's algorithms */
    uint64_t fingerprint;  /* a hash of the modulus, or of the point */
    const char *flaw;      /* why it is left out */
    mbedtls_pk_context rsa;
    uint8_t point[1 + 2 * COORDINATE_BYTES_MAX]; /* SEC 1, uncompressed */
} key;

struct cnk_jwks {
    atomic_uint refs;
    size_t count;
    char left_out[LEFT_OUT_BYTES];
    key at[];
};

static const algorithm *algorithm_of(cnk_text name) {
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (cnk_text_is(name, algorithms[i].name)) return &algorithms[i];
    return NULL;
}

bool cnk_jwks_knows_algorithm(cnk_text name) { return algorithm_of(name) != NULL; }

/* A code of mbedtls is the sum of a high-level part and a low-level part. */
static int error_of(int rc, int otherwise) {
    if (rc == 0) return 0;
    const bool memory = -(-rc & 0x7f) == MBEDTLS_ERR_MPI_ALLOC_FAILED || rc == MBEDTLS_ERR_PK_ALLOC_FAILED ||
                        rc == MBEDTLS_ERR_ECP_ALLOC_FAILED || rc == MBEDTLS_ERR_MD_ALLOC_FAILED;
    return memory ? CHRONIK_ENOMEM : otherwise;
}

/* ---- reading: EUNSUPPORTED means that the key is left out --------------------------------------------------------- */

static int leave_out(key *k, const char *flaw) {
    k->flaw = flaw;
    return CHRONIK_EUNSUPPORTED;
}

/* As in Kafka, a member that is null counts as absent. */
static const cnk_json_value *member_of(const cnk_json_value *jwk, const char *name) {
    const cnk_json_value *v = cnk_json_member(jwk, name);
    return v && v->type != CNK_JSON_NULL ? v : NULL;
}

/* Takes both alphabets of base64, as Kafka does. Returns its length; 0: missing, malformed or too long. */
static size_t read_number(const cnk_json_value *jwk, const char *name, uint8_t ret[NUMBER_BYTES_MAX]) {
    const cnk_json_value *v = cnk_json_member(jwk, name);
    size_t len = 0;
    if (!v || v->type != CNK_JSON_STRING || v->text.len * 3 / 4 > NUMBER_BYTES_MAX) return 0;
    const bool read = cnk_base64_decode(CNK_BASE64_URL, v->text, ret, &len) ||
                      cnk_base64_decode(CNK_BASE64_STANDARD, v->text, ret, &len);
    return read ? len : 0;
}

static size_t bits_of(const uint8_t *number, size_t len) {
    size_t zeros = 0;
    while (zeros < 8 * len && !(number[zeros / 8] & 0x80 >> zeros % 8)) zeros++;
    return 8 * len - zeros;
}

static int read_rsa(const cnk_json_value *jwk, key *k) {
    uint8_t n[NUMBER_BYTES_MAX], e[NUMBER_BYTES_MAX];
    const size_t n_len = read_number(jwk, "n", n), e_len = read_number(jwk, "e", e);
    const size_t bits = bits_of(n, n_len), bytes = (bits + 7) / 8;
    if (k->only && k->only->curve_name) return leave_out(k, "its alg does not fit its kty");
    if (n_len == 0 || e_len == 0 || e_len > EXPONENT_BYTES_MAX) return leave_out(k, "its n or e cannot be read");
    if (bits < RSA_BITS_MIN) return leave_out(k, "it has fewer than 2048 bits");
    k->fingerprint = cnk_hash_bytes(n + n_len - bytes, bytes);
    int rc = mbedtls_pk_setup(&k->rsa, mbedtls_pk_info_from_type(MBEDTLS_PK_RSA));
    if (!rc) rc = mbedtls_rsa_import_raw(mbedtls_pk_rsa(k->rsa), n, n_len, NULL, 0, NULL, 0, NULL, 0, e, e_len);
    if (!rc) rc = mbedtls_rsa_complete(mbedtls_pk_rsa(k->rsa));
    if (!rc) rc = mbedtls_rsa_check_pubkey(mbedtls_pk_rsa(k->rsa));
    rc = error_of(rc, CHRONIK_EUNSUPPORTED);
    return rc == CHRONIK_EUNSUPPORTED ? leave_out(k, "its n and e are no RSA key of up to 8192 bits") : rc;
}

/* Some providers leave out the leading zeros of a coordinate. */
static int read_point(const cnk_json_value *jwk, key *k) {
    const algorithm *a = NULL;
    for (size_t i = 0; i < ALGORITHMS; i++)
        if (algorithms[i].curve_name && cnk_json_is(cnk_json_member(jwk, "crv"), algorithms[i].curve_name))
            a = &algorithms[i];
    if (!a) return leave_out(k, "its crv is not P-256, P-384 or P-521");
    if (k->only && k->only != a) return leave_out(k, "its alg does not fit its crv");
    k->only = a;
    k->point[0] = 4;
    for (size_t i = 1; i <= 2; i++) {
        uint8_t number[NUMBER_BYTES_MAX];
        const size_t len = read_number(jwk, i == 1 ? "x" : "y", number);
        if (len == 0 || len > a->coordinate_bytes) return leave_out(k, "its x or y cannot be read");
        memcpy(k->point + 1 + i * a->coordinate_bytes - len, number, len);
    }
    k->fingerprint = cnk_hash_bytes(k->point, sizeof k->point);
    return 0;
}

static bool is_for_signatures(const cnk_json_value *jwk) {
    const cnk_json_value *use = member_of(jwk, "use"), *operations = member_of(jwk, "key_ops");
    bool verifies = !operations;
    for (const cnk_json_value *v = operations ? operations->first : NULL; v; v = v->next)
        verifies |= cnk_json_is(v, "verify");
    return verifies && (!use || cnk_json_is(use, "sig"));
}

static int read_key(const cnk_json_value *jwk, key *k) {
    const cnk_json_value *type = cnk_json_member(jwk, "kty"), *id = cnk_json_member(jwk, "kid"),
                         *named = member_of(jwk, "alg");
    *k = (key){.only = named ? algorithm_of(named->text) : NULL};
    mbedtls_pk_init(&k->rsa);
    if (id && id->type == CNK_JSON_STRING) {
        k->id = cnk_strdup(id->text.p);
        if (!k->id) return CHRONIK_ENOMEM;
    }
    if (!is_for_signatures(jwk)) return leave_out(k, "its use or key_ops is not for signatures");
    if (named && !k->only) return leave_out(k, "its alg is not supported");
    if (cnk_json_is(type, "RSA")) return read_rsa(jwk, k);
    return cnk_json_is(type, "EC") ? read_point(jwk, k) : leave_out(k, "its kty is not RSA or EC");
}

static void key_free(key *k) {
    mbedtls_pk_free(&k->rsa);
    cnk_free(k->id);
}

/* The id is another's text, so only its printable ASCII goes into the log. */
static void note_left_out(cnk_jwks *keys, const key *k) {
    char id[ID_SHOWN_BYTES + 1] = "";
    const size_t len = strlen(keys->left_out);
    for (size_t i = 0; k->id && k->id[i] && i < ID_SHOWN_BYTES; i++)
        id[i] = (char)(k->id[i] >= ' ' && k->id[i] <= '~' ? k->id[i] : '?');
    const int added =
        snprintf(keys->left_out + len, sizeof keys->left_out - len, "; the key '%s' is left out: %s", id, k->flaw);
    if ((size_t)added >= sizeof keys->left_out - len) keys->left_out[len] = '\0';
}

static int read_keys(const cnk_json_value *list, chronik_error *err, cnk_jwks **ret_keys) {
    if (!list || list->type != CNK_JSON_ARRAY)
        return cnk_error(err, CHRONIK_EINVAL, 0, "it is no JWKS: the array \"keys\" is missing");
    if (list->count > CNK_JWKS_KEYS_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "it has more than %d keys", CNK_JWKS_KEYS_MAX);
    cnk_jwks *keys = cnk_calloc(1, sizeof *keys + list->count * sizeof(key));
    if (!keys) return CHRONIK_ENOMEM;
    atomic_init(&keys->refs, 1);
    for (const cnk_json_value *jwk = list->first; jwk; jwk = jwk->next) {
        const int rc = read_key(jwk, &keys->at[keys->count]);
        if (rc == CHRONIK_EUNSUPPORTED) note_left_out(keys, &keys->at[keys->count]);
        if (rc)
            key_free(&keys->at[keys->count]);
        else
            keys->count++;
        if (rc != CHRONIK_ENOMEM) continue;
        cnk_jwks_unref(keys);
        return rc;
    }
    *ret_keys = keys;
    return 0;
}

int cnk_jwks_new(cnk_text json, chronik_error *err, cnk_jwks **ret_keys) {
    const cnk_json_value *root = NULL;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    int rc = cnk_json_tree(json.p, json.len, &arena, err, &root);
    if (!rc) rc = read_keys(cnk_json_member(root, "keys"), err, ret_keys);
    cnk_arena_free(&arena);
    return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "out of memory") : rc;
}

cnk_jwks *cnk_jwks_ref(cnk_jwks *keys) {
    if (keys) atomic_fetch_add(&keys->refs, 1);
    return keys;
}

void cnk_jwks_unref(cnk_jwks *keys) {
    if (!keys || atomic_fetch_sub(&keys->refs, 1) > 1) return;
    for (size_t i = 0; i < keys->count; i++) key_free(&keys->at[i]);
    cnk_free(keys);
}

size_t cnk_jwks_count(const cnk_jwks *keys) { return keys ? keys->count : 0; }

bool cnk_jwks_has(const cnk_jwks *keys, uint64_t fingerprint) {
    for (size_t i = 0; i < cnk_jwks_count(keys); i++)
        if (keys->at[i].fingerprint == fingerprint) return true;
    return false;
}

const char *cnk_jwks_left_out(const cnk_jwks *keys) { return keys->left_out; }

/* ---- verifying ---------------------------------------------------------------------------------------------------- */

static int verify_rsa(key *k, const algorithm *a, const uint8_t *hash, size_t hash_len, cnk_text signature) {
    const mbedtls_pk_rsassa_pss_options pss = {a->hash, (int)hash_len};
    const bool is_pss = a->name[0] == 'P';
    if (signature.len != mbedtls_pk_get_len(&k->rsa)) return CHRONIK_EACCES;
    const int rc = mbedtls_pk_verify_ext(is_pss ? MBEDTLS_PK_RSASSA_PSS : MBEDTLS_PK_RSA, is_pss ? &pss : NULL, &k->rsa,
                                         a->hash, hash, hash_len, (const uint8_t *)signature.p, signature.len);
    return error_of(rc, CHRONIK_EACCES);
}

static int verify_ecdsa(key *k, const algorithm *a, const uint8_t *hash, size_t hash_len, cnk_text signature) {
    const size_t half = a->coordinate_bytes;
    mbedtls_ecp_group curve;
    mbedtls_ecp_point point;
    mbedtls_mpi r, s;
    if (signature.len != 2 * half) return CHRONIK_EACCES;
    mbedtls_ecp_group_init(&curve);
    mbedtls_ecp_point_init(&point);
    mbedtls_mpi_init(&r);
    mbedtls_mpi_init(&s);
    int rc = mbedtls_ecp_group_load(&curve, a->curve);
    if (!rc) rc = mbedtls_ecp_point_read_binary(&curve, &point, k->point, 1 + 2 * half);
    if (!rc) rc = mbedtls_ecp_check_pubkey(&curve, &point);
    if (!rc) rc = mbedtls_mpi_read_binary(&r, (const uint8_t *)signature.p, half);
    if (!rc) rc = mbedtls_mpi_read_binary(&s, (const uint8_t *)signature.p + half, half);
    if (!rc) rc = mbedtls_ecdsa_verify(&curve, hash, hash_len, &point, &r, &s);
    mbedtls_mpi_free(&s);
    mbedtls_mpi_free(&r);
    mbedtls_ecp_point_free(&point);
    mbedtls_ecp_group_free(&curve);
    return error_of(rc, CHRONIK_EACCES);
}

/* The key decides which algorithms it serves, never the token. */
static bool fits(const key *k, const algorithm *a, cnk_text id) {
    return (k->only ? k->only == a : !a->curve_name) && (!id.p || (k->id && cnk_text_is(id, k->id)));
}

int cnk_jwks_verify(cnk_jwks *keys, const cnk_signature *s, uint64_t *ret_fingerprint) {
    const algorithm *a = algorithm_of(s->algorithm);
    uint8_t hash[MBEDTLS_MD_MAX_SIZE];
    int rc = CHRONIK_ENOTFOUND, tries = 0;
    if (!a || !keys) return rc;
    const mbedtls_md_info_t *md = mbedtls_md_info_from_type(a->hash);
    if (mbedtls_md(md, (const uint8_t *)s->data.p, s->data.len, hash)) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < keys->count && tries < TRIES_MAX && rc != 0 && rc != CHRONIK_ENOMEM; i++) {
        if (!fits(&keys->at[i], a, s->key_id)) continue;
        rc = (a->curve_name ? verify_ecdsa : verify_rsa)(&keys->at[i], a, hash, mbedtls_md_get_size(md), s->bytes);
        if (rc == 0) *ret_fingerprint = keys->at[i].fingerprint;
        tries++;
    }
    return rc;
}
