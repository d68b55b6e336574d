/* The cookie is chronik-CLUSTER=VALUE. The value is base64url of these bytes, little-endian:
 *
 *     u8 kind · 16 id · i64 expiry · u64 signing key · the user's name, without a NUL · 32 MAC
 *
 * The MAC is a chain of HMAC-SHA-256, in which each result is the next key. It begins with the secret as its key, and covers LABEL, the cluster's
 * id, the credential, and the bytes before the MAC. The label keeps it apart from the proofs that nodes make with the same secret. */
#include "node/dispatch/session_cookie.h"

#include <stdio.h>

#include "platform/base/base64.h"

#define LABEL "chronik console login 1"

enum { FIXED_BYTES = 33, COOKIE_BYTES_MAX = FIXED_BYTES + CNK_USER_BYTES_MAX + CNK_HMAC_BYTES };
_Static_assert((COOKIE_BYTES_MAX + 2) / 3 * 4 < CNK_API_COOKIE_VALUE_BYTES, "the longest value fits");

void cnk_api_cookie_name(const cnk_uuid *cluster_id, char ret_name[CNK_API_COOKIE_NAME_BYTES]) {
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(cluster_id, id);
    snprintf(ret_name, CNK_API_COOKIE_NAME_BYTES, "chronik-%s", id);
}

/* RFC 6265, section 4.2.1. The cookies of other programs on the host may hold anything but a semicolon. */
bool cnk_api_cookie_next(cnk_text *header, const char *name, cnk_text *ret_value) {
    const size_t name_len = strlen(name);
    while (header->len > 0) {
        const char *end = memchr(header->p, ';', header->len);
        cnk_text pair = {header->p, end ? (size_t)(end - header->p) : header->len};
        const size_t used = pair.len + (end != NULL);
        *header = (cnk_text){header->p + used, header->len - used};
        while (pair.len > 0 && pair.p[0] == ' ') pair = (cnk_text){pair.p + 1, pair.len - 1};
        if (pair.len <= name_len || memcmp(pair.p, name, name_len) != 0 || pair.p[name_len] != '=') continue;
        *ret_value = (cnk_text){pair.p + name_len + 1, pair.len - name_len - 1};
        return true;
    }
    return false;
}

bool cnk_api_cookie_read(cnk_text value, api_session *ret_session) {
    uint8_t bytes[CNK_API_COOKIE_VALUE_BYTES];
    size_t len = 0;
    if (value.len >= sizeof bytes || !cnk_base64_decode(CNK_BASE64_URL, value, bytes, &len)) return false;
    if (len < FIXED_BYTES + CNK_HMAC_BYTES || len > COOKIE_BYTES_MAX) return false;
    const size_t user_len = len - FIXED_BYTES - CNK_HMAC_BYTES;
    cnk_reader from = cnk_reader_of(bytes, FIXED_BYTES);
    const uint8_t kind = cnk_read_u8(&from);
    if (kind < API_SESSION_PASSWORD || kind > API_SESSION_KEY) return false;
    if ((kind == API_SESSION_KEY) != (user_len == 0) || memchr(bytes + FIXED_BYTES, '\0', user_len)) return false;
    *ret_session = (api_session){.kind = (api_session_kind)kind, .id = cnk_read_uuid(&from)};
    ret_session->expiry_ms = (int64_t)cnk_read_le64(&from);
    ret_session->signing_key = cnk_read_le64(&from);
    memcpy(ret_session->user, bytes + FIXED_BYTES, user_len);
    memcpy(ret_session->mac, bytes + FIXED_BYTES + user_len, CNK_HMAC_BYTES);
    return true;
}

/* Writes the bytes before the MAC, and returns their number. */
static size_t put_claims(const api_session *session, uint8_t ret_bytes[COOKIE_BYTES_MAX]) {
    const size_t user_len = strlen(session->user);
    ret_bytes[0] = (uint8_t)session->kind;
    memcpy(ret_bytes + 1, session->id.bytes, sizeof session->id.bytes);
    cnk_store_le64(ret_bytes + 17, (uint64_t)session->expiry_ms);
    cnk_store_le64(ret_bytes + 25, session->signing_key);
    memcpy(ret_bytes + FIXED_BYTES, session->user, user_len);
    return FIXED_BYTES + user_len;
}

void cnk_api_cookie_write(const api_session *session, char ret_value[CNK_API_COOKIE_VALUE_BYTES]) {
    uint8_t bytes[COOKIE_BYTES_MAX];
    const size_t len = put_claims(session, bytes);
    memcpy(bytes + len, session->mac, CNK_HMAC_BYTES);
    ret_value[cnk_base64_encode(CNK_BASE64_URL, bytes, len + CNK_HMAC_BYTES, ret_value)] = '\0';
}

int cnk_api_cookie_mac(const api_session *session, cnk_text secret, const cnk_uuid *cluster_id, cnk_text credential,
                       uint8_t ret_mac[CNK_HMAC_BYTES]) {
    uint8_t claims[COOKIE_BYTES_MAX], key[CNK_HMAC_BYTES];
    const cnk_text parts[] = {{(const char *)cluster_id->bytes, sizeof cluster_id->bytes},
                              credential,
                              {(const char *)claims, put_claims(session, claims)}};
    int rc = cnk_hmac(secret, cnk_text_of(LABEL), ret_mac);
    for (size_t i = 0; !rc && i < sizeof parts / sizeof parts[0]; i++) {
        memcpy(key, ret_mac, sizeof key);
        rc = cnk_hmac((cnk_text){(const char *)key, sizeof key}, parts[i], ret_mac);
    }
    cnk_wipe(key, sizeof key);
    return rc;
}
