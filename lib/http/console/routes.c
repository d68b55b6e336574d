/* The routes of the page's files and data. The handlers leave out what the user may not describe. */
#include "http/console/routes.h"

#include "http/console/pages.h"
#include "platform/http/accept.h"
#include "platform/http/text.h"

#define DATA(path, which)                                                                                              \
    CNK_API_ROUTE("GET", "/_page/" path, MESSAGES, READS, ANY, NONE), .handler = &cnk_console_handler,                 \
                                                                      .variant = (which), .flags = CNK_API_COUNTED
#define LOCK(step, kind)                                                                                               \
    CNK_API_ROUTE("POST", "/_page/lock/{group}/" step, ADMIN_CHANGE, APPENDS, GROUP, READ),                            \
        .handler = &cnk_console_retry_lock, .variant = (kind), .flags = CNK_API_COUNTED
#define HOLDER CNK_API_PARAMETERS(TEXT("member"), {"generation", CNK_HTTP_NUMBER, .max = INT32_MAX})
#define TEXT(name_)                                                                                                    \
    { .name = (name_) }
#define NUMBER(name)                                                                                                   \
    { name, CNK_HTTP_NUMBER, .max = INT32_MAX }
#define FLAG(name)                                                                                                     \
    { name, .kind = CNK_HTTP_FLAG }

static bool wants_page(const cnk_http_request *r, const cnk_api_match *m) {
    (void)m;
    return cnk_http_accepts(cnk_api_header(r, "Accept"), "text/html");
}

static bool names_file(const cnk_http_request *r, const cnk_api_match *m) {
    (void)r;
    return cnk_console_file_find(m->names[0]) && !cnk_text_is(m->names[0], "index.html");
}

/* Java asks for HTML by default, also when a client of Elasticsearch tests its connection. */
static void style(cnk_http_request *r) {
    if (strcmp(r->path, "/") == 0) r->style = (cnk_http_style){.headers = "X-Elastic-Product: Elasticsearch\r\n"};
}

static int refuse_path(cnk_http_request *r) {
    return cnk_api_is_get(r) ? cnk_http_refuse(r, 404, "no such path; try /_page/topics, /_page/groups or /_page/node")
                             : 405;
}

#define TABLE .style = style, .other_methods = CNK_API_PASSES_ON, .label = "console", .keeps_label = true

static const cnk_api_route file_routes[] = {
    {CNK_API_ROUTE("GET", "/", OPEN, READS, ANY, NONE), .respond = cnk_console_send_file, .applies = wants_page},
    {CNK_API_ROUTE("GET", "/_page/{file}", OPEN, READS, ANY, NONE), .respond = cnk_console_send_file,
     .applies = names_file},
    {0}};

/* Links, proxies and caches add parameters of their own to the addresses of files. */
const cnk_api_table cnk_console_file_routes = {
    TABLE, .routes = file_routes, .flags = CNK_API_UNLISTED | CNK_API_BEFORE_READY, .input = CNK_API_LENIENT};

static const cnk_api_route routes[] = {
    {CNK_API_ROUTE("GET", "/_page/node", MESSAGES, READS, ANY, NONE), .respond = cnk_console_node},
    {DATA("topics", PAGE_TOPICS),
     CNK_API_PARAMETERS(TEXT("filter"), NUMBER("size"), FLAG("bytes"), FLAG("all"), CNK_API_PARTIAL)},
    {DATA("groups", PAGE_GROUPS), CNK_API_PARAMETERS(TEXT("filter"), NUMBER("size"), TEXT("topic"), NUMBER("partition"),
                                                     FLAG("members"), CNK_API_PARTIAL)},
    {DATA("groups/{group*}", PAGE_GROUP),
     CNK_API_PARAMETERS(TEXT("filter"), NUMBER("size"), TEXT("topic"), NUMBER("partition"), CNK_API_PARTIAL)},
    /* A browser folds the names . and .. in a path. */
    {DATA("group", PAGE_GROUP), CNK_API_PARAMETERS(TEXT("group"), TEXT("filter"), NUMBER("size"), CNK_API_PARTIAL)},
    {CNK_API_ROUTE("GET", "/_page/identity/{topic}", MESSAGES, READS, TOPIC, DESCRIBE),
     .respond = cnk_console_identity},
    {CNK_API_ROUTE("GET", "/_page/schedules/{topic}", MESSAGES, READS, TOPIC, DESCRIBE),
     .respond = cnk_console_schedules},
    {DATA("rights", PAGE_RIGHTS), CNK_API_PARAMETERS(TEXT("topic"), TEXT("group"))},
    {DATA("history", PAGE_HISTORY), CNK_API_PARAMETERS(TEXT("topic"), TEXT("group"))},

    {LOCK("join", CNK_GROUP_JOIN)},
    {LOCK("sync", CNK_GROUP_SYNC), HOLDER},
    {LOCK("heartbeat", CNK_GROUP_HEARTBEAT), HOLDER},
    {LOCK("leave", CNK_GROUP_LEAVE), CNK_API_PARAMETERS(TEXT("member"))},

    {CNK_API_REFUSAL("GET", "/_page/*", MESSAGES, refuse_path)},
    {CNK_API_REFUSAL("*", "/_page/*", OPEN, refuse_path)},
    {0}};

const cnk_api_table cnk_console_routes = {TABLE, .routes = routes, .flags = CNK_API_UNLISTED,
                                          .repeats = CNK_HTTP_EQUAL_REPEATS};
