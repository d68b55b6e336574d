/* Stands in for the routes, after `configure --without-http`. The node opens no port for HTTP, and chronik_request is refused.
 * The other calls of chronik/admin.h and chronik/sql.h spell requests, so their routes stay. Only the host reaches them.
 * Links have no calls for their commands, so chronik_request still takes their routes.
 *
 * Owner: shard 0's thread. */
#include <stdio.h>

#include "http/rest/routes.h"
#include "links/routes/links.h"
#include "node/absent/refuse.h"
#include "node/api/access.h"
#include "node/manage/deleted.h"
#include "node/manage/nodes.h"
#include "node/manage/previews.h"
#include "node/manage/recover.h"
#include "node/manage/users.h"
#include "node/wiring/node.h"
#include "search/elastic/info.h"
#include "sql/routes/sql.h"

#define USERS_PATH "/admin/users"

/* Returns whether the path is `before`, a name and `behind`. Notes the name. */
static bool has_name(cnk_http_request *r, const char *before, const char *behind) {
    char name[CNK_HTTP_TARGET_MAX];
    if (!cnk_absent_path_begins(r, before)) return false;
    const char *at = r->path + strlen(before);
    const size_t len = strcspn(at, "/");
    snprintf(name, sizeof name, "%.*s", (int)len, at);
    cnk_http_decode(name);
    snprintf(r->name, sizeof r->name, "%.*s", (int)sizeof r->name - 1, name);
    return strcmp(at + len, behind) == 0;
}

/* These change nothing, or write the audit log themselves. */
static int run_undo(cnk_http_request *r) {
    if (strcmp(r->path, CNK_REST_DELETED_PATH) == 0) return cnk_rest_deleted_get(r);
    if (has_name(r, CNK_REST_DELETED_PATH "/", "")) return cnk_rest_purge(r);
    if (has_name(r, CNK_REST_DELETED_PATH "/", "/restore")) return cnk_rest_restore_post(r);
    if (has_name(r, "/admin/topics/", "/deletion")) return cnk_rest_deletion_get(r);
    return has_name(r, "/admin/topics/", "/expiry") ? cnk_rest_expiry_get(r) : CNK_HTTP_ELSEWHERE;
}

static bool is_get(const cnk_http_request *r) { return strcmp(r->method, "GET") == 0; }

static int run_links(cnk_http_request *r) {
    static const struct {
        const char *method, *behind;
        int (*run)(cnk_http_request *r);
    } routes[] = {{"GET", "", cnk_rest_links_get},         {"PATCH", "", cnk_rest_link_patch},
                  {"DELETE", "", cnk_rest_link_delete},    {"POST", "/skip", cnk_rest_link_skip},
                  {"POST", "/reset", cnk_rest_link_reset}, {"POST", "/promote", cnk_rest_link_promote}};
    r->name[0] = '\0';
    if (is_get(r) && strcmp(r->path, CNK_REST_LINKS_PATH) == 0) return cnk_rest_links_get(r);
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        if (strcmp(r->method, routes[i].method) == 0 && has_name(r, CNK_REST_LINKS_PATH "/", routes[i].behind) &&
            r->name[0])
            return routes[i].run(r);
    return cnk_http_refuse(r, 404, "there is no such route; chronik-links(7) lists them");
}

static int run_change(cnk_http_request *r) {
    if (cnk_absent_path_begins(r, CNK_REST_LINKS_PATH)) return run_links(r);
    if (strcmp(r->path, "/admin/nodes") == 0) return cnk_rest_admin_nodes(r);
    if (strcmp(r->path, CNK_REST_RECOVER_PATH) == 0) return cnk_rest_admin_recover(r);
    if (strcmp(r->path, USERS_PATH) == 0) return cnk_rest_user_post(r);
    return has_name(r, USERS_PATH "/", "") ? cnk_rest_user_delete(r) : cnk_absent_refuse(r, CNK_PART_HTTP);
}

static int change(cnk_http_request *r) {
    const char *why;
    int status = cnk_api_admit(r, API_AREA_ADMIN_CHANGE, &why);
    if (status != 200) return cnk_http_refuse(r, status, why);
    if (cnk_api_of(r)->admin_count >= CNK_API_WAITING_MAX) return cnk_http_refuse(r, 429, CNK_API_TOO_MANY);
    if ((status = run_undo(r)) != CNK_HTTP_ELSEWHERE) return status;
    status = run_change(r);
    if (!is_get(r) && (status == CNK_HTTP_LATER || status < 300)) cnk_api_audit_request(r, "changed");
    return status;
}

static int on_request(void *node, cnk_http_request *r) {
    (void)node;
    const cnk_http_local *local = cnk_http_local_of(r->waiter);
    if (!local || local->principal) return cnk_absent_refuse(r, CNK_PART_HTTP);
    r->from_host = true;
    if (cnk_absent_path_begins(r, "/admin/")) return change(r);
    int status = cnk_rest_sql(r);
    if (status == CNK_HTTP_ELSEWHERE) status = cnk_rest_es(r);
    return status == CNK_HTTP_ELSEWHERE ? cnk_absent_refuse(r, CNK_PART_HTTP) : status;
}

static cnk_net_tls_group *net_of(void *node, size_t shard) {
    return &((chronik_node *)node)->transport.shards[shard].tls;
}

void cnk_node_http_style(void *node, cnk_http_request *r) { r->service = &((chronik_node *)node)->rest; }

const cnk_http_hooks cnk_node_http_hooks = {.net = net_of, .style = cnk_node_http_style, .request = on_request};

bool cnk_rest_path_is_fixed(const char *path) { return (void)path, false; }
