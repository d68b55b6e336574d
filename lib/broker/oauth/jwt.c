/* See jwt.h. The claims are checked before the signature, so an old or foreign token costs little and causes no fetch of keys.
 * Headers that bring their own keys (jwk, jku, x5u, x5c) are never read. */
#include "broker/oauth/jwt.h"

#include <stdio.h>
#include <stdlib.h>

#include "platform/base/base64.h"
#include "platform/base/json.h"
#include "platform/base/utf8.h"

enum { MEMBERS_MAX = 256, MS_DIGITS_MAX = 18 };

#define MALFORMED "the token is no signed JWT"

typedef struct parts {
    const cnk_json_value *header, *claims;
    cnk_signature signature;
} parts;

/* ---- taking it apart: EINVAL or ENOMEM ----------------------------------------------------------------------------- */

static int decode(cnk_arena *arena, const char *from, const char *to, cnk_text *ret_bytes) {
    const cnk_text text = {from, (size_t)(to - from)};
    char *bytes = cnk_arena_alloc(arena, text.len + 1);
    if (!bytes) return CHRONIK_ENOMEM;
    ret_bytes->p = bytes;
    return cnk_base64_decode(CNK_BASE64_URL, text, bytes, &ret_bytes->len) ? 0 : CHRONIK_EINVAL;
}

/* Parsers differ in which of two equal names they take, and in where a name with a NUL ends. */
static bool is_unambiguous(const cnk_json_value *object) {
    for (const cnk_json_value *a = object->first; a; a = a->next) {
        if (strlen(a->name.p) != a->name.len) return false;
        for (const cnk_json_value *b = a->next; b; b = b->next)
            if (cnk_text_equal(a->name, b->name)) return false;
    }
    return true;
}

static int read_object(cnk_arena *arena, const char *from, const char *to, const cnk_json_value **ret_object) {
    cnk_text json;
    int rc = decode(arena, from, to, &json);
    if (!rc) rc = cnk_json_tree(json.p, json.len, arena, NULL, ret_object);
    if (rc) return rc;
    const cnk_json_value *v = *ret_object;
    return v->type == CNK_JSON_OBJECT && v->count <= MEMBERS_MAX && is_unambiguous(v) ? 0 : CHRONIK_EINVAL;
}

/* p NULL: it is missing, or no string. */
static cnk_text string_of(const cnk_json_value *v) {
    return v && v->type == CNK_JSON_STRING ? v->text : (cnk_text){NULL, 0};
}

static int split(cnk_arena *arena, cnk_text token, parts *p) {
    if (token.len == 0) return CHRONIK_EINVAL;
    const char *end = token.p + token.len, *first = memchr(token.p, '.', token.len);
    const char *second = first ? memchr(first + 1, '.', (size_t)(end - first - 1)) : NULL;
    if (!second) return CHRONIK_EINVAL;
    int rc = read_object(arena, token.p, first, &p->header);
    if (!rc) rc = read_object(arena, first + 1, second, &p->claims);
    if (!rc) rc = decode(arena, second + 1, end, &p->signature.bytes);
    if (rc) return rc;
    p->signature.data = (cnk_text){token.p, (size_t)(second - token.p)};
    p->signature.algorithm = string_of(cnk_json_member(p->header, "alg"));
    p->signature.key_id = string_of(cnk_json_member(p->header, "kid"));
    return 0;
}

/* ---- claims: each check returns the reason for a refusal, or NULL --------------------------------------------------- */

/* Seconds since 1970, with or without a fraction and an exponent. Returns milliseconds; -1: it is something else. */
static int64_t time_of(const cnk_json_value *v) {
    if (!v || v->type != CNK_JSON_NUMBER || v->text.p[0] == '-') return -1;
    const char *digit = v->text.p, *end = digit + strcspn(digit, "eE");
    const long exponent = *end ? strtol(end + 1, NULL, 10) : 0, whole = (long)strcspn(digit, ".eE");
    int64_t ms = 0;
    if (exponent > MS_DIGITS_MAX - 3 - whole) return -1;
    for (long left = whole + 3 + exponent; left > 0; left--) {
        if (*digit == '.') digit++;
        ms = 10 * ms + (digit < end ? *digit++ - '0' : 0);
    }
    return ms;
}

static const char *check_times(const cnk_json_value *claims, int64_t now_ms, int64_t skew_ms, cnk_jwt_result *result) {
    const cnk_json_value *start = cnk_json_member(claims, "nbf");
    const int64_t issued_ms = time_of(cnk_json_member(claims, "iat")), start_ms = start ? time_of(start) : 0;
    result->expiry_ms = time_of(cnk_json_member(claims, "exp"));
    if (result->expiry_ms < 0 || issued_ms < 0) return "the token needs the times exp and iat";
    if (now_ms - skew_ms >= result->expiry_ms) return "the token has expired";
    if (result->expiry_ms < issued_ms || result->expiry_ms < start_ms) return "the token ends before it begins";
    return start_ms < 0 || now_ms + skew_ms < start_ms ? "the token is not valid yet" : NULL;
}

static bool is_listed(const char *list, cnk_text name) {
    for (const char *p = list; *(p += strspn(p, ", ")); p += strcspn(p, ",")) {
        size_t len = strcspn(p, ",");
        while (p[len - 1] == ' ') len--;
        if (cnk_text_equal(name, (cnk_text){p, len})) return true;
    }
    return false;
}

static const char *check_parties(const cnk_json_value *claims, const cnk_jwt_rules *rules) {
    const cnk_json_value *audience = cnk_json_member(claims, "aud");
    if (rules->issuer[0] && !cnk_text_is(string_of(cnk_json_member(claims, "iss")), rules->issuer))
        return "the token's iss is not sasl.oauthbearer.expected.issuer";
    bool meant = !rules->audiences[0] || is_listed(rules->audiences, string_of(audience));
    for (const cnk_json_value *v = audience && audience->type == CNK_JSON_ARRAY ? audience->first : NULL; v;
         v = v->next)
        meant |= is_listed(rules->audiences, string_of(v));
    return meant ? NULL : "the token's aud is not in sasl.oauthbearer.expected.audience";
}

/* U+FFFD stands for any broken character, so two subjects could become one name. */
static bool is_printable(cnk_text text) {
    for (const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len; p < end;) {
        const int32_t c = cnk_utf8_next(&p, end);
        if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0xfffd) return false;
    }
    return true;
}

static const char *check_subject(const cnk_json_value *claims, const cnk_jwt_rules *rules, cnk_jwt_result *result) {
    const cnk_text name = string_of(cnk_json_member(claims, rules->subject_claim));
    if (!name.p || strspn(name.p, " ") == name.len)
        return "the token lacks the claim in sasl.oauthbearer.sub.claim.name";
    if (strlen(rules->prefix) + name.len > CNK_USER_BYTES_MAX || !is_printable(name))
        return "the token's subject is too long, or has control characters";
    snprintf(result->user, sizeof result->user, "%s%s", rules->prefix, name.p);
    return strcmp(result->user, "ANONYMOUS") == 0 ? "the subject ANONYMOUS is reserved" : NULL;
}

static const char *check_header(const parts *p) {
    if (!cnk_jwks_knows_algorithm(p->signature.algorithm)) return "the token must be signed with RSA or ECDSA";
    if (cnk_json_member(p->header, "kid") && !p->signature.key_id.p) return MALFORMED;
    return cnk_json_member(p->header, "crit") ? "the token has critical extensions, and none is supported" : NULL;
}

static int check(const parts *p, const cnk_jwt_rules *rules, cnk_jwks *keys, int64_t now_ms, cnk_jwt_result *result) {
    result->refused = check_subject(p->claims, rules, result);
    if (!result->refused) result->refused = check_times(p->claims, now_ms, rules->skew_ms, result);
    if (!result->refused) result->refused = check_parties(p->claims, rules);
    if (!result->refused) result->refused = check_header(p);
    if (result->refused) return CHRONIK_EINVAL;
    const int rc = cnk_jwks_verify(keys, &p->signature, &result->key);
    if (rc)
        result->refused =
            rc == CHRONIK_ENOTFOUND ? "no key fits the token's kid and alg" : "the token's signature is wrong";
    return rc;
}

int cnk_jwt_check(cnk_text token, const cnk_jwt_rules *rules, cnk_jwks *keys, int64_t now_ms,
                  cnk_jwt_result *ret_result) {
    const bool fits = token.len <= CNK_JWT_BYTES_MAX;
    cnk_arena arena;
    parts p = {0};
    *ret_result = (cnk_jwt_result){.refused = fits ? MALFORMED : CNK_JWT_TOO_LARGE};
    cnk_arena_init(&arena, 4096, 0);
    int rc = fits ? split(&arena, token, &p) : CHRONIK_EINVAL;
    if (!rc) rc = check(&p, rules, keys, now_ms, ret_result);
    cnk_wipe((void *)(uintptr_t)p.signature.bytes.p, p.signature.bytes.len);
    cnk_arena_free(&arena);
    return rc;
}
