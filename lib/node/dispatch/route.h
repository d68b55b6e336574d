/* Every HTTP route is a row of a table. A row declares who may call it, what it takes and what it does, and dispatch.c enforces that.
 * A member that is left zero means the strictest choice. Tables never change, so any thread may search them. */
#ifndef CNK_DISPATCH_ROUTE_H
#define CNK_DISPATCH_ROUTE_H

#include "node/dispatch/access.h"
#include "platform/http/arguments.h"

typedef enum cnk_api_effect {
    CNK_API_DISCARDS,      /* it may delete data, so it refuses all input that it cannot honour */
    CNK_API_CHANGES_NODES, /* without an authorizer it needs the admin key */
    CNK_API_CHANGES,
    CNK_API_APPENDS, /* records, locks or acknowledgements, which the audit log does not get */
    CNK_API_READS
} cnk_api_effect;

/* The flags of a row. Those of its table count too. */
enum {
    CNK_API_ANY_SHARD =
        1 << 0, /* it runs on the connection's shard. It is admitted before its body is read, and takes no cookie */
    CNK_API_BEFORE_READY = 1 << 1,    /* a node that has never been ready serves it */
    CNK_API_PROBE = 1 << 2,           /* it is served beyond the limit of connections, and gets no span */
    CNK_API_COUNTED = 1 << 3,         /* it counts against CNK_API_WAITING_MAX */
    CNK_API_TAKES_BODY = 1 << 4,      /* a row with `body` takes one too */
    CNK_API_TAKES_RECORDS = 1 << 5,   /* its body may have CNK_HTTP_RECORDS_MAX bytes, and keeps a byte order mark */
    CNK_API_OPTIONAL_BODY = 1 << 6,   /* an empty body is not checked against `body_type` */
    CNK_API_IDEMPOTENCY_KEY = 1 << 8, /* the handler reads this header */
    CNK_API_PATIENT = 1 << 9,         /* the response is sent even if the client has closed its side */
    CNK_API_AUDITS_ITSELF = 1 << 10,  /* the handler writes its changes to the audit log */
    CNK_API_PRODUCE_QUOTA = 1 << 11,  /* a user who is over this quota gets 429. The handler charges the bytes */
    CNK_API_FETCH_QUOTA = 1 << 12,
    CNK_API_PLAIN_TEXT = 1 << 13,  /* it answers in columns for people if the client accepts text/plain */
    CNK_API_CORS = 1 << 14,        /* the pages of http.cors.origins may call it (N20) */
    CNK_API_HIDDEN = 1 << 15,      /* a client that is not admitted gets the 404 of an unknown path */
    CNK_API_UNLISTED = 1 << 16,    /* the manual leaves it out */
    CNK_API_FALLBACK = 1 << 17,    /* it only refuses the paths that the rows before it lack */
    CNK_API_EVENT_STREAM = 1 << 18 /* it can send server-sent events, and reads Last-Event-ID */
};

typedef struct cnk_api_match cnk_api_match;

typedef struct cnk_api_route {
    const char *methods; /* with blanks between them; "*": all. GET includes HEAD */
    const char *path;    /* a pattern of http/path.h */
    api_area access;
    cnk_api_effect effect;
    /* A user needs this permission on the cluster, or on the path's first name. With the resource ANY, the handler finds the resources
     * that the request names, and checks them. */
    cnk_resource resource;
    cnk_right right;
    /* A row has one of these two. `respond` returns a status. Only searches and SQL, which have queues of their own, answer later. */
    int (*respond)(cnk_http_request *request);
    const struct cnk_api_handler *handler;
    int variant; /* tells a handler of several rows which one was asked for */
    unsigned flags;
    const cnk_http_param *parameters;
    bool (*applies)(const cnk_http_request *request, const cnk_api_match *match); /* narrows the pattern; may be NULL */
    const char *body_type; /* of types.c: the body is checked, and becomes the call's `asked` */
    /* /openapi.json has the rows with a summary. */
    const char *summary;
    const char *body;    /* the schema of the request's body */
    int status;          /* of a success; 0: 200 */
    const char *type;    /* of the response, in types.c */
    const char *example; /* of the response */
} cnk_api_route;

/* Begins a row with the members that none may leave out. */
#define CNK_API_ROUTE(methods_, path_, access_, effect_, resource_, right_)                                            \
    .methods = (methods_), .path = (path_), .access = API_AREA_##access_, .effect = CNK_API_##effect_,                 \
    .resource = CNK_RESOURCE_##resource_, .right = CNK_RIGHT_##right_
#define CNK_API_REFUSAL(methods_, path_, access_, respond_)                                                            \
    CNK_API_ROUTE(methods_, path_, access_, READS, ANY, NONE), .respond = (respond_), .flags = CNK_API_FALLBACK
#define CNK_API_PARAMETERS(...) .parameters = ((const cnk_http_param[]){__VA_ARGS__, {0}})
#define CNK_API_BODY(type, example)                                                                                    \
    .body_type = (type), .body = "{\"allOf\":[{\"$ref\":\"#/components/schemas/" type "\"}],\"example\":" example "}"
#define CNK_API_TEXT(name, text)                                                                                       \
    { name, CNK_HTTP_TEXT, .description = (text) }
#define CNK_API_FLAG(name, text)                                                                                       \
    { name, CNK_HTTP_FLAG, .description = (text) }
#define CNK_API_PARTIAL                                                                                                \
    CNK_API_FLAG(                                                                                                      \
        "partial",                                                                                                     \
        "true: an incomplete answer counts as a success, with null for unknown figures and the list `missing`")

/* The ports besides http.port, as bits. Each serves only the tables that name it. */
enum { CNK_API_METRICS_PORT = 1, CNK_API_REGISTRY_PORT = 2, CNK_API_PROXY_PORT = 4 };

/* Says what a table does with input that a row does not declare (N22). Ignored input is named in the header Chronik-Warning. */
typedef enum cnk_api_input {
    CNK_API_STRICT,       /* it is refused. This is for Chronik's own API */
    CNK_API_STRICT_QUERY, /* a parameter is refused. A header is ignored, and so is a body unless the row discards data */
    CNK_API_LENIENT       /* it is ignored, since clients of other makers add their own */
} cnk_api_input;

/* Rows that share the conventions of one API. */
typedef struct cnk_api_table {
    const cnk_api_route *routes; /* they end with a NULL path. The first that fits counts */
    const char *title, *prefix;  /* for the manual; the prefix may be NULL */
    unsigned flags, ports;
    cnk_api_input input;
    cnk_http_repeats repeats; /* a row that discards data or changes nodes takes no different values */
    /* Takes the API's prefix from match->path. Returns false if the request is not for this table. May be NULL. */
    bool (*enter)(cnk_api_match *match);
    void (*style)(cnk_http_request *request);                   /* NULL: errors are {"error":…} */
    bool (*has_no_effect)(const char *name, const char *value); /* such a parameter asks for nothing; may be NULL */
    int (*finish)(cnk_http_request *request, int status);       /* may change a response that is given at once */
    int bad_name_status; /* for a name in the path that is too long or has a NUL; 0: the handlers check their names */
    enum {
        CNK_API_NAMES_METHODS, /* another method gets 405 */
        CNK_API_ADMITS_FIRST,  /* the same, but only for those who may use /admin */
        CNK_API_PASSES_ON      /* later rows and tables get it */
    } other_methods;
    /* A request is counted under this label until it is admitted, and then under its pattern. NULL: always under its pattern. */
    const char *label;
    bool keeps_label;
    bool audits_inner_path; /* the audit log gets the path without the prefix */
} cnk_api_table;

/* The conventions of the routes below /admin, which several modules have. */
#define CNK_API_ADMIN_TABLE                                                                                            \
    .title = "Administration", .flags = CNK_API_COUNTED, .repeats = CNK_HTTP_EQUAL_REPEATS, .bad_name_status = 404,    \
    .other_methods = CNK_API_ADMITS_FIRST, .label = "admin"

/* Its texts point into the request's path, and are not decoded. */
struct cnk_api_match {
    const cnk_api_table *table;
    const cnk_api_route *route;
    unsigned flags;       /* of both */
    bool is_other_method; /* the row has the path, but not the method */
    unsigned port;        /* 0: http.port, or the host program */
    cnk_text path, names[CNK_HTTP_NAMES_MAX];
    /* `enter` may set these */
    cnk_text prefix; /* for the handler */
    size_t implied;  /* so many bytes of each pattern are implied by the port */
};

/* Returns whether the audit log gets a line for each request of this row. */
static inline bool cnk_api_is_audited(const cnk_api_match *m) {
    return m->route->effect < CNK_API_APPENDS && !(m->flags & CNK_API_AUDITS_ITSELF);
}

/* Finds a request's row in `tables`, which end with NULL. It needs only the method, path, head and listener. Returns false without one. */
bool cnk_api_route_find(const cnk_api_table *const *tables, const cnk_http_request *request, cnk_api_match *ret_match);
/* Gives the response the header Allow, with all methods of the matched path. */
void cnk_api_route_allow(cnk_http_request *request, const cnk_api_match *match);
/* Returns whether the request's method is GET or HEAD. */
bool cnk_api_is_get(const cnk_http_request *request);
/* Refuses a path that no route has, and returns the status. */
int cnk_api_refuse_path(cnk_http_request *request);

#endif
