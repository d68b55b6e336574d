/* Signs the console's cookies, and checks them. No node stores a login, so a cookie holds on every node and across restarts.
 *
 * The MAC's secret is the cluster's secret. A node without one uses its admin key. The MAC also covers the credential that was shown, so the
 * cookie ends with that credential:
 *
 *     kind       credential in the MAC     also checked
 *     password   the stored key, or mark   login.c: passwords are still accepted
 *     token      none                      the issuer still publishes the signing key; the expiry is the token's at most
 *     key        the admin key
 *
 * 0.1.6 sent a drawn secret in clear text. So once a cluster is upgraded, the MAC covers the metadata's salt in place of the cluster's id.
 *
 * A user of sasl.users has a mark (auth/users.h), because the stored key may differ between nodes.
 *
 * A browser sends a cookie to all ports of a host, and counts them as one site. So SameSite does not stop a page on another port. The header
 * X-Chronik-Page does: such a page could send it only after a preflight, which the node never grants for this header.
 *
 * Owner: shard 0's thread. Only the gateway's requests log in on other shards, and no cookie counts for them. */
#include "node/dispatch/session.h"

#include "platform/auth/users.h"
#include "broker/oauth/oauth.h"
#include "node/dispatch/access.h"
#include "node/runtime/state.h"
#include "platform/base/assert.h"
#include "platform/http/text.h"
#include "replication/meta/logouts.h"
#include "replication/meta/users.h"

/* A browser has a cookie of this name for each path prefix under which it has logged in. */
enum { COOKIES_MAX = 4 };

static const cnk_meta_image *image_of(const cnk_api *rest) { return cnk_shard_image(rest->rt->shards[0].broker); }

static int64_t wall_ms(const cnk_api *rest) {
    const chronik_loop *loop = rest->rt->shards[0].loop;
    return loop->ops->wall_ms(loop->self);
}

const cnk_credential *cnk_api_session_credential(const cnk_api *rest, const char *user) {
    return cnk_meta_user_choose(image_of(rest), rest->transport->users, cnk_text_of(user), CNK_PLAIN);
}

/* There are two secrets while cluster.secret changes. The first one signs, and both are accepted. */
static cnk_secrets secrets_of(const cnk_api *rest) {
    if (rest->transport->secrets.count > 0) return rest->transport->secrets;
    return (cnk_secrets){.at = {cnk_text_of(rest->admin_key)}, .count = rest->admin_key[0] != '\0'};
}

static int make_mac(const cnk_api *rest, const api_session *session, cnk_text secret, const cnk_credential *credential,
                    uint8_t ret_mac[CNK_HMAC_BYTES]) {
    cnk_text shown = cnk_text_of(session->kind == API_SESSION_KEY ? rest->admin_key : "");
    if (credential) {
        const uint8_t *mark = cnk_users_password_mark(rest->transport->users, cnk_text_of(session->user));
        if (cnk_credential_overrides(credential)) mark = NULL;
        shown = (cnk_text){(const char *)(mark ? mark : credential->stored_key), CNK_HMAC_BYTES};
    }

    const cnk_uuid *salt = &image_of(rest)->salt;
    return cnk_api_cookie_mac(session, secret, cnk_uuid_is_zero(salt) ? &rest->rt->identity.cluster_id : salt, shown,
                              ret_mac);
}

int cnk_api_session_sign(const cnk_api *rest, api_session *session, const cnk_credential *credential) {
    const cnk_secrets secrets = secrets_of(rest);
    return secrets.count > 0 ? make_mac(rest, session, secrets.at[0], credential, session->mac) : CHRONIK_ENOTFOUND;
}

/* The MAC is computed for an unknown user too, so that the time does not tell which users exist. */
static bool is_signed(const cnk_api *rest, const api_session *session) {
    const bool by_password = session->kind == API_SESSION_PASSWORD;
    const cnk_credential *credential = by_password ? cnk_api_session_credential(rest, session->user) : NULL;
    const cnk_secrets secrets = secrets_of(rest);
    uint8_t mac[CNK_HMAC_BYTES];
    bool matches = false;
    for (size_t i = 0; i < secrets.count && !matches; i++)
        matches = make_mac(rest, session, secrets.at[i], credential, mac) == 0 &&
                  cnk_same_secret(mac, session->mac, sizeof mac);
    return matches && (!by_password || credential) && (session->kind != API_SESSION_KEY || rest->admin_key[0]);
}

static bool is_key_published(const cnk_api *rest, uint64_t signing_key) {
    uint64_t generation = UINT64_MAX; /* no set of keys has it, so the key is looked up */
    if (rest->transport->provider_count == 0) return false;
    cnk_oauth *provider = rest->transport->providers[0];
    return cnk_oauth_stats_get(provider, wall_ms(rest)).keys > 0 &&
           !cnk_oauth_is_withdrawn(provider, signing_key, &generation);
}

static bool has_not_ended(const cnk_api *rest, const api_session *session) {
    return wall_ms(rest) < session->expiry_ms && !cnk_meta_is_logged_out(image_of(rest), &session->id);
}

static bool is_valid(const cnk_api *rest, const api_session *session) {
    return is_signed(rest, session) && has_not_ended(rest, session) &&
           (session->kind != API_SESSION_TOKEN || is_key_published(rest, session->signing_key));
}

bool cnk_api_session_is_offered(const cnk_http_request *r) {
    const char *text = NULL;
    if (!r->takes_cookie || cnk_http_header(r->head, "Cookie", &text) == SIZE_MAX) return false;
    CNK_ASSERT(r->shard == 0);
    if (!cnk_api_is_from_page(r)) return false;
    const size_t shown_len = cnk_http_header(r->head, "X-API-Key", &text);
    return shown_len == SIZE_MAX || shown_len == 0;
}

static api_session find_cookie(const cnk_http_request *r, bool (*fits)(const cnk_api *, const api_session *)) {
    const cnk_api *rest = cnk_api_of(r);
    char name[CNK_API_COOKIE_NAME_BYTES];
    cnk_text header = {NULL, 0}, value;
    api_session session;
    /* Until the node is ready, it may not know of a logout or a new password. */
    if (cnk_api_session_is_offered(r) && atomic_load(&rest->rt->state) == CNK_RUNTIME_READY) {
        header.len = cnk_http_header(r->head, "Cookie", &header.p);
        cnk_api_cookie_name(&rest->rt->identity.cluster_id, name);
        for (int i = 0; i < COOKIES_MAX && cnk_api_cookie_next(&header, name, &value); i++)
            if (cnk_api_cookie_read(value, &session) && fits(rest, &session)) return session;
    }
    return (api_session){.kind = API_SESSION_NONE};
}

api_session cnk_api_session_of(const cnk_http_request *r) { return find_cookie(r, is_valid); }

bool cnk_api_session_may_hold_elsewhere(const cnk_http_request *r) {
    return find_cookie(r, has_not_ended).kind != API_SESSION_NONE;
}
