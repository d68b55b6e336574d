/* See routes.h. */
#include "schemas/registry/routes.h"

#include <stdio.h>

#include "platform/base/put.h"
#include "platform/http/text.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/api_delete.h"
#include "schemas/registry/api_read.h"
#include "schemas/registry/api_register.h"

#define SUBJECT "/subjects/{subject}"
#define VERSION SUBJECT "/versions/{version}"
#define ROUTE(method, path, handler, right, kind)                                                                      \
    { method, path, cnk_registry_##handler, CNK_RIGHT_##right, REGISTRY_##kind }

static const cnk_registry_route routes[] = {
    ROUTE("GET", "", get_root, NONE, READS),
    ROUTE("GET", "/v1/metadata/id", get_cluster, NONE, FETCHES),
    ROUTE("GET", "/contexts", list_contexts, NONE, LISTS),
    ROUTE("GET", "/subjects", list_subjects, NONE, LISTS),
    ROUTE("POST", SUBJECT, look_up, DESCRIBE, READS),
    ROUTE("DELETE", SUBJECT, delete_subject, ALTER, CHANGES),
    ROUTE("GET", SUBJECT "/versions", list_versions, DESCRIBE, READS),
    ROUTE("POST", SUBJECT "/versions", register, WRITE, CHANGES),
    ROUTE("GET", VERSION, get_version, DESCRIBE, FETCHES),
    ROUTE("DELETE", VERSION, delete_version, ALTER, CHANGES),
    ROUTE("GET", VERSION "/schema", get_version_text, DESCRIBE, FETCHES),
    ROUTE("GET", VERSION "/referencedby", list_referrers, DESCRIBE, READS),
    ROUTE("GET", "/schemas", list_schemas, NONE, LISTS),
    ROUTE("GET", "/schemas/types", list_types, NONE, FETCHES),
    ROUTE("GET", "/schemas/ids/{id}", get_schema, NONE, FETCHES),
    ROUTE("GET", "/schemas/ids/{id}/schema", get_schema_text, NONE, FETCHES),
    ROUTE("GET", "/schemas/ids/{id}/subjects", list_subjects, NONE, LISTS),
    ROUTE("GET", "/schemas/ids/{id}/versions", list_uses, NONE, LISTS),
    ROUTE("GET", "/schemas/guids/{guid}", get_schema, NONE, FETCHES),
    ROUTE("GET", "/schemas/guids/{guid}/ids", list_ids, NONE, READS),
    ROUTE("POST", "/compatibility" SUBJECT "/versions", check, DESCRIBE, READS),
    ROUTE("POST", "/compatibility" VERSION, check, DESCRIBE, READS),
    ROUTE("GET", "/config", get_config, NONE, READS),
    ROUTE("PUT", "/config", set_config, ALTER, CHANGES),
    ROUTE("DELETE", "/config", delete_config, ALTER, CHANGES),
    ROUTE("GET", "/config/{subject}", get_config, DESCRIBE, READS),
    ROUTE("PUT", "/config/{subject}", set_config, ALTER, CHANGES),
    ROUTE("DELETE", "/config/{subject}", delete_config, ALTER, CHANGES),
    ROUTE("GET", "/mode", get_mode, NONE, READS),
    ROUTE("PUT", "/mode", set_mode, ALTER, CHANGES),
    ROUTE("DELETE", "/mode", delete_mode, ALTER, CHANGES),
    ROUTE("GET", "/mode/{subject}", get_mode, DESCRIBE, READS),
    ROUTE("PUT", "/mode/{subject}", set_mode, ALTER, CHANGES),
    ROUTE("DELETE", "/mode/{subject}", delete_mode, ALTER, CHANGES),
    {0},
};

bool cnk_registry_has_path(const char *path) {
    /* Clients probe /associations, and expect the registry's kind of 404. */
    static const char *const first[] = {"subjects", "schemas",      "compatibility", "config",
                                        "mode",     "associations", "contexts",      "v1"};
    const char *name = path + strspn(path, "/");
    for (size_t i = 0; name > path && i < sizeof first / sizeof first[0]; i++)
        if (cnk_text_is((cnk_text){name, strcspn(name, "/")}, first[i])) return true;
    return false;
}

typedef struct captures {
    cnk_text subject, key;
} captures;

static cnk_text next_segment(const char **at) {
    *at += strspn(*at, "/");
    const cnk_text segment = {*at, strcspn(*at, "/")};
    *at += segment.len;
    return segment;
}

static bool fits(const char *pattern, const char *path, captures *found) {
    *found = (captures){{"", 0}, {"", 0}};
    if (strstr(path + strspn(path, "/"), "//")) return false; /* an empty subject must not shift the other segments */
    for (;;) {
        const cnk_text wanted = next_segment(&pattern), given = next_segment(&path);
        if (wanted.len == 0 || given.len == 0) return wanted.len == given.len;
        if (cnk_text_is(wanted, "{subject}"))
            found->subject = given;
        else if (wanted.p[0] == '{')
            found->key = given;
        else if (!cnk_text_equal(wanted, given))
            return false;
    }
}

/* In a path, a plus sign is no blank. */
static size_t decode(cnk_text text, char *to) {
    size_t len = 0;
    for (size_t i = 0, run = 0; i <= text.len; i++) {
        if (i < text.len && text.p[i] != '+') {
            to[len + run++] = text.p[i];
            continue;
        }
        to[len + run] = '\0';
        len += cnk_http_decode(to + len);
        run = 0;
        if (i < text.len) to[len++] = '+';
    }
    return len;
}

bool cnk_registry_is_subject(cnk_text name) {
    for (size_t i = 0; i < name.len; i++)
        if ((uint8_t)name.p[i] < ' ' || name.p[i] == '\x7f') return false;
    return name.len <= CNK_REGISTRY_SUBJECT_BYTES_MAX && cnk_registry_is_utf8(name);
}

/* Takes /contexts/NAME from a path that goes on behind it, and returns the name. */
static cnk_text take_context(const char **path) {
    const char *rest = *path;
    const bool has_one = cnk_text_is(next_segment(&rest), "contexts") && !strstr(rest, "//");
    const cnk_text name = next_segment(&rest);
    if (!has_one || !rest[strspn(rest, "/")]) return (cnk_text){"", 0};
    *path = rest;
    return name;
}

/* The name may come with the colons and the dot of a subject's prefix, or without them. */
static bool read_context(cnk_text given, char *to) {
    char *name = to + 2;
    size_t len = decode(given, name);
    if (!cnk_registry_is_subject((cnk_text){name, len})) return false;
    if (len > 0 && name[len - 1] == ':') name[--len] = '\0';
    name += *name == ':';
    name += *name == '.';
    len = strlen(name);
    if (len == 0 || strchr(name, ':')) return len == 0;
    memmove(to + 2, name, len);
    memcpy(to + 2 + len, ":", 2);
    to[0] = ':';
    to[1] = '.';
    return true;
}

static bool is_about_settings(const cnk_registry_route *route) {
    return strncmp(route->path, "/config", 7) == 0 || strncmp(route->path, "/mode", 5) == 0;
}

static bool gives_version(const cnk_registry_route *route) {
    return route->run == cnk_registry_get_version || route->run == cnk_registry_get_version_text ||
           route->run == cnk_registry_look_up;
}

static void set_subject(char *to, const char *prefix, const char *subject) {
    cnk_writer w;
    cnk_writer_fixed(&w, to, CNK_HTTP_TARGET_MAX - 1);
    cnk_put(&w, prefix);
    cnk_put(&w, subject);
    to[w.len] = '\0';
}

/* Settings may belong to a context as a whole. */
static int read_subject(cnk_registry_request *q, cnk_text context, cnk_text given) {
    const bool settings = is_about_settings(q->route);
    bool valid =
        cnk_registry_is_subject((cnk_text){q->subject, decode(given, q->subject)}) && read_context(context, q->context);
    if (valid && (given.len > 0 || settings))
        set_subject(q->named, cnk_registry_context_of(q->subject).len ? "" : q->context,
                    cnk_registry_plain(q->subject));
    set_subject(q->subject, "", q->named);
    if (given.len > 0 && !settings && !q->named[cnk_registry_context_of(q->named).len]) valid = false;
    if (valid && cnk_registry_is_subject(cnk_text_of(q->named))) return 0;
    return cnk_registry_refuse(
        q, REGISTRY_BAD_SUBJECT,
        "A subject is NAME or :.CONTEXT:NAME, with at most %d bytes of UTF-8, and no control characters.",
        CNK_REGISTRY_SUBJECT_BYTES_MAX);
}

bool cnk_registry_route_may_refer(const cnk_registry_request *q) {
    return (gives_version(q->route) || q->route->run == cnk_registry_register) && !cnk_registry_wants_latest(q);
}

/* A DELETE reads no body. A user may have written one as JSON, or as a form. */
static bool is_in_unread_body(const cnk_registry_request *q, const char *name) {
    char member[16], field[16];
    if (q->content.len == 0 || strcmp(q->route->method, "DELETE") != 0) return false;
    snprintf(member, sizeof member, "%s\"", name);
    snprintf(field, sizeof field, "%s=", name);
    return cnk_http_text_has(q->content, cnk_text_of(member)) || cnk_http_text_has(q->content, cnk_text_of(field));
}

/* Such a parameter is meant to narrow the change. To ignore it would delete or set more than the user has asked for. */
static int check_not_narrowed(cnk_registry_request *q, const captures *found) {
    static const char *const narrowing[] = {"subject", "version", "versions", "id"};
    char room[CNK_HTTP_TARGET_MAX];
    if (found->key.len > 0 || (strcmp(q->route->method, "DELETE") != 0 && strcmp(q->route->method, "PUT") != 0))
        return 0;
    for (size_t i = found->subject.len > 0; i < sizeof narrowing / sizeof narrowing[0]; i++)
        if (cnk_registry_parameter(q, narrowing[i], room)[0] || is_in_unread_body(q, narrowing[i]))
            return cnk_registry_refuse(q, REGISTRY_BAD_REQUEST,
                                       "This request has no parameter '%s', so nothing was changed. Use a path such as "
                                       "/subjects/NAME/versions/7 or /config/NAME.",
                                       narrowing[i]);
    return 0;
}

static int check_flags(cnk_registry_request *q) {
    static const char *const flags[] = {"permanent", "force"};
    if (strcmp(q->route->method, "GET") == 0) return 0;

    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        bool on;
        if (cnk_http_flag(q->query, flags[i], &on) != 0)
            return cnk_registry_refuse(q, REGISTRY_BAD_REQUEST,
                                       "The parameter '%s' must be either true or false. Nothing was changed.",
                                       flags[i]);
    }
    return 0;
}

int cnk_registry_route_find(cnk_registry_request *q, const char *method, const char *path, const char *query) {
    const cnk_text context = take_context(&path);
    bool known = false;
    for (const cnk_registry_route *route = routes; route->run; route++) {
        captures found;
        if (!fits(route->path, path, &found)) continue;
        known = true;
        if (strcmp(route->method, strcmp(method, "HEAD") == 0 ? "GET" : method) != 0) continue;
        q->route = route;
        snprintf(q->query, sizeof q->query, "%s", query);
        snprintf(q->key, sizeof q->key, "%.*s", (int)found.key.len, found.key.p);
        if (check_not_narrowed(q, &found) || check_flags(q)) return q->code;
        return read_subject(q, context, found.subject);
    }
    return cnk_registry_refuse(q, known ? 405 : 404, "The registry has no such %s. See chronik-schemas(7).",
                               known ? "method for this path" : "path");
}

void cnk_registry_allow_put(cnk_writer *to, const char *path) {
    const char *before = "Allow:";
    (void)take_context(&path);
    for (const cnk_registry_route *route = routes; route->run; route++) {
        captures found;
        if (!fits(route->path, path, &found)) continue;
        cnk_putf(to, "%s %s", before, route->method);
        before = ",";
    }
    cnk_put(to, "\r\n");
}

static int follow_alias(cnk_registry_request *q) {
    if (!q->named[0] || is_about_settings(q->route)) return 0;
    const char *meant =
        (gives_version(q->route) ? cnk_registry_subject_for : cnk_registry_unaliased)(q->image, q->named);
    if (!cnk_registry_is_subject(cnk_text_of(meant)))
        return cnk_registry_refuse(q, REGISTRY_BAD_SUBJECT, "'%s' stands for an invalid subject.", q->named);
    set_subject(q->subject, "", meant);
    return 0;
}

void cnk_registry_route_run(cnk_registry_request *q, int64_t now_ms) {
    cnk_registry_answer_clear(q);
    cnk_arena_init(&q->arena, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    q->change = (cnk_registry_change){.image = q->image, .now_ms = now_ms, .id_leap = q->id_leap};
    cnk_batch_builder_init(&q->change.batch, 0, 0, CNK_REGISTRY_BATCH_BYTES_MAX);
    if (follow_alias(q) == 0) q->route->run(q);
    if (q->only_referred && q->code && cnk_registry_status(q->code) < 500)
        cnk_registry_refuse(q, REGISTRY_DENIED, "You have no right on this subject.");
    if (q->code == 0) {
        int rc = q->body.error ? q->body.error : q->change.error;
        if (rc == 0 && q->change.batch.count > 0) rc = cnk_batch_builder_finish(&q->change.batch, &q->batch);
        if (rc) cnk_registry_fail(q, rc);
    }
    cnk_batch_builder_free(&q->change.batch);
    cnk_arena_free(&q->arena);
}
