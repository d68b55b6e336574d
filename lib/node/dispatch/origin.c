/* See origin.h. Behind a proxy everybody looks local, and a foreign page may have its own name lead to this machine. So the address alone
 * proves nothing. */
#include "node/dispatch/origin.h"

#include <stdio.h>
#include <strings.h>

#include "node/dispatch/api.h"
#include "node/runtime/state.h"
#include "platform/base/ascii.h"
#include "platform/conf/bind.h"
#include "platform/http/text.h"

/* In the header Host, an IPv6 address stands in brackets. */
static bool names_loopback(const char *host, size_t len) {
    const bool has_brackets = len > 2 && host[0] == '[' && host[len - 1] == ']';
    return has_brackets ? cnk_conf_is_loopback(host + 1, len - 2) : cnk_conf_is_loopback(host, len);
}

/* The host of host:port. */
static size_t host_of(const char *text, size_t len) {
    const char *end = text[0] == '[' ? memchr(text, ']', len) : memchr(text, ':', len);
    return end ? (size_t)(end - text) + (text[0] == '[') : len;
}

static bool is_http_1_0(const char *head) {
    const size_t len = strcspn(head, "\r\n");
    return len >= 8 && memcmp(head + len - 8, "HTTP/1.0", 8) == 0;
}

/* By default nginx names no client. But it speaks HTTP/1.0 and adds Connection: close, which that version does not need. */
static bool seems_from_nginx(const char *head) {
    cnk_text value = {NULL, 0};
    value.len = cnk_http_header(head, "Connection", &value.p);
    return value.p && cnk_text_is(value, "close") && is_http_1_0(head);
}

static bool is_passed_on(const char *head) {
    static const char *const names[] = {"Forwarded:", "X-Forwarded-", "X-Real-IP:", "Via:"};
    for (const char *line = strchr(head, '\n'); line; line = strchr(line + 1, '\n'))
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
            if (strncasecmp(line + 1, names[i], strlen(names[i])) == 0) return true;
    return false;
}

bool cnk_api_is_loopback(const chronik_address *peer) { return cnk_conf_is_loopback(peer->host, strlen(peer->host)); }

bool cnk_api_origin_is_http_1_0(const cnk_http_request *r) { return is_http_1_0(r->head); }

bool cnk_api_origin_seems_nginx(const cnk_http_request *r) {
    return cnk_api_is_loopback(r->peer) && seems_from_nginx(r->head) && !is_passed_on(r->head);
}

bool cnk_api_origin_is_local(const cnk_http_request *r) {
    const char *text = NULL;
    const size_t len = cnk_http_header(r->head, "Host", &text);
    return cnk_api_is_loopback(r->peer) && len != SIZE_MAX && names_loopback(text, host_of(text, len)) &&
           !is_passed_on(r->head) && !seems_from_nginx(r->head);
}

void cnk_api_origin_check_hosts(const cnk_http_request *r) {
    cnk_api *api = cnk_api_of(r);
    if (!r->principal || !api->rt->authorizer.enforced || !is_passed_on(r->head)) return;

    const cnk_meta_image *image = cnk_shard_image(api->rt->shards[r->shard].broker);
    uint64_t seen = atomic_load(&api->hosts_version);
    if (seen >= image->version || !atomic_compare_exchange_strong(&api->hosts_version, &seen, image->version)) return;

    bool names_hosts = false;
    for (size_t i = 0; image->acls && i < image->acls->count; i++)
        names_hosts |= !cnk_text_is(image->acls->at[i]->acl.host, "*");
    if (!names_hosts) return;

    atomic_store(&api->hosts_version, UINT64_MAX);
    cnk_runtime_log(api->rt, CHRONIK_LOG_WARN,
                    "HTTP requests come through a proxy, so ACLs that name a host see %s instead of the client's "
                    "address. Limit addresses at the proxy too",
                    r->peer->host);
}

/* Only a browser sets this header, and it knows the address that it has asked. */
static bool says_same_origin(const cnk_http_request *r) {
    cnk_text site = {NULL, 0};
    site.len = cnk_http_header(r->head, "Sec-Fetch-Site", &site.p);
    return site.p && cnk_text_is(site, "same-origin");
}

/* Pictures, scripts and frames come without an Origin. A link from another site opens a window of its own, which that site cannot read. */
static bool is_embedded_elsewhere(const cnk_http_request *r) {
    cnk_text site = {NULL, 0}, destination = {NULL, 0};
    site.len = cnk_http_header(r->head, "Sec-Fetch-Site", &site.p);
    if (!site.p || cnk_http_is_among(site, "same-origin none")) return false;

    destination.len = cnk_http_header(r->head, "Sec-Fetch-Dest", &destination.p);
    return !destination.p || !cnk_text_is(destination, "document");
}

/* A browser names the page that asks. A proxy may have dropped the port from Host, as nginx's $host does. */
bool cnk_api_origin_is_foreign(const cnk_http_request *r) {
    const char *origin = NULL, *host = NULL;
    const size_t len = cnk_http_header(r->head, "Origin", &origin), host_len = cnk_http_header(r->head, "Host", &host);
    const char *at = len == SIZE_MAX ? NULL : memchr(origin, '/', len);
    if (len == SIZE_MAX) return is_embedded_elsewhere(r);
    if (!at || host_len == SIZE_MAX || len < (size_t)(at + 2 - origin)) return true;
    const size_t page_len = len - (size_t)(at + 2 - origin);
    const bool lacks_port = page_len > host_len && host_of(at + 2, page_len) == host_len && says_same_origin(r);
    return (page_len != host_len && !lacks_port) || strncasecmp(at + 2, host, host_len) != 0;
}

bool cnk_api_is_from_page(const cnk_http_request *r) {
    cnk_text site = {NULL, 0};
    const char *page;
    if (cnk_http_header(r->head, "X-Chronik-Page", &page) == SIZE_MAX) return false;
    site.len = cnk_http_header(r->head, "Sec-Fetch-Site", &site.p);
    return !cnk_api_origin_is_foreign(r) && (!site.p || cnk_text_is(site, "same-origin"));
}

/* ---- CORS ----------------------------------------------------------------------------------------------------------- */

static bool is_listed(const char *list, cnk_text origin) {
    while (*list) {
        list += strspn(list, ", ");
        const cnk_text listed = {list, strcspn(list, ", ")};
        if (listed.len > 0 && cnk_text_equal(listed, origin)) return true;
        list += listed.len;
    }
    return false;
}

void cnk_api_origin_allow(cnk_http_request *r) {
    const char *list = cnk_conf_text(cnk_api_of(r)->rt->conf, CNK_CONF_HTTP_CORS_ORIGINS);
    cnk_text origin = {NULL, 0};
    if (!list[0]) return;

    origin.len = cnk_http_header(r->head, "Origin", &origin.p);
    r->is_listed_origin = origin.p && !cnk_text_is(origin, "null") && is_listed(list, origin);
    if (!r->is_listed_origin) return;

    const int len =
        snprintf(r->style.headers, sizeof r->style.headers,
                 "Access-Control-Allow-Origin: %.*s\r\nAccess-Control-Expose-Headers: *\r\nVary: Origin\r\n",
                 (int)origin.len, origin.p);
    if (len >= (int)sizeof r->style.headers) r->style.headers[0] = '\0';
}

int cnk_api_origin_preflight(cnk_http_request *r) {
    r->headers = "Access-Control-Allow-Methods: GET, POST\r\nAccess-Control-Allow-Headers: *, Authorization\r\n"
                 "Access-Control-Max-Age: 600\r\n";
    return 204;
}
