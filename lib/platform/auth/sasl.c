/* The exchange of a login.
 *
 *     PLAIN   client: [authzid] NUL name NUL password                                      ─► DONE or FAILED
 *     SCRAM   client: n,,n=name,r=nonce           server: r=nonce+ours,s=salt,i=iterations ─► SENT
 *             client: c=biws,r=nonce+ours,p=proof server: v=signature                      ─► DONE or FAILED
 *
 * Who is unknown is asked for a proof like everybody, and fails where a wrong password fails, after the same work. */
#include <stdio.h>
#include <string.h>

#include "platform/auth/hash.h"
#include "platform/auth/users.h"
#include "platform/base/port.h"

static const char *const names[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"};

const char *cnk_mechanism_name(cnk_mechanism mechanism) { return names[mechanism]; }

int cnk_mechanism_find(cnk_text name) {
    for (int i = 0; i < CNK_MECHANISM_COUNT; i++)
        if (name.p && strlen(names[i]) == name.len && memcmp(names[i], name.p, name.len) == 0) return i;
    return -1;
}

void cnk_sasl_begin(cnk_sasl *s, cnk_mechanism mechanism, const uint8_t random[CNK_SASL_NONCE_BYTES]) {
    *s = (cnk_sasl){.mechanism = mechanism};
    (void)cnk_auth_base64(random, CNK_SASL_NONCE_BYTES, s->nonce, sizeof s->nonce);
}

void cnk_sasl_name(cnk_sasl *s, cnk_text user) {
    s->user_len = user.len < CNK_USER_BYTES_MAX ? user.len : CNK_USER_BYTES_MAX;
    memcpy(s->user, user.p, s->user_len);
    s->is_named = true;
}

void cnk_sasl_wipe(cnk_sasl *s) { cnk_wipe(s, sizeof *s); }

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* The attribute `name` up to the next comma, which is taken off with it. Null: the text does not begin with it. */
static cnk_text take_attribute(cnk_text *from, char name) {
    if (from->len < 2 || from->p[0] != name || from->p[1] != '=') return (cnk_text){NULL, 0};
    const char *comma = memchr(from->p, ',', from->len);
    const size_t len = comma ? (size_t)(comma - from->p) : from->len;
    const cnk_text value = {from->p + 2, len - 2};
    from->p += len + (comma != NULL);
    from->len -= len + (comma != NULL);
    return value;
}

/* `=2C` is a comma and `=3D` an equals sign, and no other `=` is legal (RFC 5802, section 5.1). */
static bool read_name(cnk_sasl *s, cnk_text from) {
    size_t n = 0;
    for (size_t i = 0; i < from.len; i++) {
        char c = from.p[i];
        if (c == '=') {
            if (from.len - i < 3) return false;
            const bool comma = memcmp(from.p + i, "=2C", 3) == 0;
            if (!comma && memcmp(from.p + i, "=3D", 3) != 0) return false;
            c = comma ? ',' : '=';
            i += 2;
        }
        if (n == CNK_USER_BYTES_MAX || c == '\0') return false;
        s->user[n++] = c;
    }
    s->user_len = n;
    return n > 0;
}

/* The header says what the client thinks of channel binding: `n` that it has none, `y` that we have none. `p` wants one. */
static bool read_scram_first(cnk_sasl *s) {
    const char *from = (const char *)s->token, *end = from + s->token_len;
    if (s->token_len < 3 || (from[0] != 'n' && from[0] != 'y') || from[1] != ',') return false;
    const char *comma = memchr(from + 2, ',', (size_t)(end - from - 2));
    if (!comma || (size_t)(comma + 1 - from) > sizeof s->gs2) return false;
    s->gs2_len = (size_t)(comma + 1 - from);
    memcpy(s->gs2, from, s->gs2_len);
    const cnk_text bare = {comma + 1, (size_t)(end - comma - 1)};
    cnk_text left = bare;
    const cnk_text name = take_attribute(&left, 'n'); /* so none that begins with `m=`, which nobody may ignore */
    if (!name.p || (!s->is_named && !read_name(s, name))) return false;
    const cnk_text as = {from + 2, (size_t)(comma - from - 2)}; /* a=: whom to act as, which is nobody else */
    if (as.len > 0 && (as.len != name.len + 2 || memcmp(as.p, "a=", 2) != 0 || memcmp(as.p + 2, name.p, name.len) != 0))
        return false;
    const cnk_text nonce = take_attribute(&left, 'r');
    s->delegated = cnk_text_is(left, "tokenauth=true"); /* the only extension that Kafka has */
    if (!nonce.p || nonce.len == 0 || (left.len > 0 && !s->delegated)) return false;
    memcpy(s->said, bare.p, bare.len);
    s->said[bare.len] = ',';
    s->said_len = bare.len + 1;
    s->nonce_at = (size_t)(nonce.p - bare.p); /* of the client's, until ours is added */
    s->nonce_len = nonce.len;
    return true;
}

static bool read_plain(cnk_sasl *s) {
    const char *from = (const char *)s->token, *end = from + s->token_len;
    const char *name = memchr(from, '\0', s->token_len);
    const char *password = name && name + 1 < end ? memchr(name + 1, '\0', (size_t)(end - name - 1)) : NULL;
    if (!password || password + 1 == end || memchr(password + 1, '\0', (size_t)(end - password - 1))) return false;
    const size_t as = (size_t)(name - from), len = (size_t)(password - name - 1);
    if (len == 0 || len > CNK_USER_BYTES_MAX) return false;
    if (as > 0 && (as != len || memcmp(from, name + 1, len) != 0)) return false; /* nobody acts as somebody else */
    memcpy(s->user, name + 1, len);
    s->user_len = len;
    return true;
}

bool cnk_sasl_receive(cnk_sasl *s, const uint8_t *token, size_t len) {
    s->answer_len = 0;
    if (len > sizeof s->token || s->state == CNK_SASL_DONE) s->state = CNK_SASL_FAILED;
    if (s->state == CNK_SASL_FAILED) return false;
    if (len > 0) memcpy(s->token, token, len);
    s->token_len = len;
    if (s->state == CNK_SASL_SENT) return false;
    if (s->mechanism == CNK_PLAIN ? read_plain(s) : read_scram_first(s)) return true;
    s->state = CNK_SASL_FAILED;
    return false;
}

bool cnk_sasl_receive_pair(cnk_sasl *s, cnk_text pair, bool base64) {
    uint8_t token[CNK_SASL_TOKEN_BYTES_MAX] = {0}, *text = token + 1; /* behind PLAIN's empty authzid */
    size_t len = base64 ? pair.len / 4 * 3 : pair.len;
    for (size_t i = 1; base64 && len > 0 && i <= 2; i++) len -= pair.p[pair.len - i] == '=';
    const bool fits = len > 0 && len < sizeof token && (!base64 || cnk_auth_unbase64(pair, text, len));
    if (fits && !base64) memcpy(text, pair.p, len);
    uint8_t *colon = fits ? memchr(text, ':', len) : NULL;
    if (colon) *colon = '\0';
    const bool named = cnk_sasl_receive(s, token, colon ? len + 1 : 0);
    cnk_wipe(token, sizeof token);
    return named;
}

/* ---- answering --------------------------------------------------------------------------------------------------- */

static int answer_plain(cnk_sasl *s) {
    const char *password = cnk_memrchr(s->token, '\0', s->token_len);
    const cnk_text given = {password + 1, (size_t)((const char *)s->token + s->token_len - password - 1)};
    cnk_credential c = s->credential;
    const int rc = cnk_credential_hash(&c, given);
    const bool right = cnk_same_secret(c.stored_key, s->credential.stored_key, cnk_mechanism_bytes(c.mechanism));
    s->state = !rc && right && s->known ? CNK_SASL_DONE : CNK_SASL_FAILED;
    cnk_wipe(&c, sizeof c);
    return rc;
}

static int answer_first(cnk_sasl *s) {
    char salt[CNK_SALT_BYTES_MAX * 2];
    const size_t salt_len =
        cnk_auth_base64(s->credential.salt, cnk_credential_salt_len(&s->credential), salt, sizeof salt);
    const int n = snprintf(s->answer, sizeof s->answer, "r=%.*s%s,s=%.*s,i=%u", (int)s->nonce_len,
                           s->said + s->nonce_at, s->nonce, (int)salt_len, salt, s->credential.iterations);
    s->answer_len = (size_t)n;
    s->nonce_at = s->said_len + 2;
    s->nonce_len += strlen(s->nonce);
    memcpy(s->said + s->said_len, s->answer, s->answer_len);
    s->said_len += s->answer_len;
    s->said[s->said_len++] = ',';
    s->state = CNK_SASL_SENT;
    return 0;
}

/* The end of the nonce is what we made up for this connection. Before it may stand more: librdkafka before 2.6.1 repeats its own
 * part, and Kafka lets it. */
static bool has_nonce(const cnk_sasl *s, cnk_text nonce) {
    return nonce.len >= s->nonce_len &&
           memcmp(nonce.p + nonce.len - s->nonce_len, s->said + s->nonce_at, s->nonce_len) == 0;
}

/* The header and the nonce must be those of before, or the exchange would prove nothing of this connection. */
static bool read_final(cnk_sasl *s, uint8_t *ret_proof) {
    char header[2 * sizeof s->gs2];
    cnk_text left = {(const char *)s->token, s->token_len};
    const cnk_text binding = take_attribute(&left, 'c'), nonce = take_attribute(&left, 'r');
    const size_t bare_len = left.p > (const char *)s->token ? (size_t)(left.p - (const char *)s->token) - 1 : 0;
    const cnk_text proof = take_attribute(&left, 'p');
    const size_t header_len = cnk_auth_base64(s->gs2, s->gs2_len, header, sizeof header);
    if (!proof.p || left.len > 0 || !cnk_text_equal(binding, (cnk_text){header, header_len}) || !has_nonce(s, nonce) ||
        !cnk_auth_unbase64(proof, ret_proof, cnk_mechanism_bytes(s->mechanism)))
        return false;
    memcpy(s->said + s->said_len, s->token, bare_len);
    s->said_len += bare_len;
    return true;
}

static int answer_final(cnk_sasl *s) {
    uint8_t key[CNK_HASH_BYTES_MAX], sign[CNK_HASH_BYTES_MAX], hash[CNK_HASH_BYTES_MAX] = {0};
    const size_t len = cnk_mechanism_bytes(s->mechanism);
    if (!read_final(s, key)) {
        s->state = CNK_SASL_FAILED;
        return 0;
    }
    const cnk_credential *c = &s->credential;
    const cnk_text said = {s->said, s->said_len};
    int rc = cnk_auth_hmac(s->mechanism, (cnk_text){(const char *)c->stored_key, len}, said, sign);
    for (size_t i = 0; i < len; i++) key[i] ^= sign[i]; /* the proof is the client's key, hidden by its signature */
    if (!rc) rc = cnk_auth_hash(s->mechanism, key, len, hash);
    const bool right = cnk_same_secret(hash, c->stored_key, len);
    if (!rc) rc = cnk_auth_hmac(s->mechanism, (cnk_text){(const char *)c->server_key, len}, said, sign);
    s->state = !rc && right && s->known ? CNK_SASL_DONE : CNK_SASL_FAILED;
    if (s->state == CNK_SASL_DONE) {
        memcpy(s->answer, "v=", 2);
        s->answer_len = 2 + cnk_auth_base64(sign, len, s->answer + 2, sizeof s->answer - 2);
    }
    cnk_wipe(key, sizeof key);
    return rc;
}

int cnk_sasl_answer(cnk_sasl *s) {
    int rc = 0;
    if (s->state == CNK_SASL_SENT)
        rc = answer_final(s);
    else if (s->state == CNK_SASL_FIRST)
        rc = s->mechanism == CNK_PLAIN ? answer_plain(s) : answer_first(s);
    cnk_wipe(s->token, s->token_len);
    s->token_len = 0;
    return rc;
}
