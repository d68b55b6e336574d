/* See routes.h. */
#include "schemas/registry/routes.h"

#include <stdio.h>

#include "platform/base/put.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/api_delete.h"
#include "schemas/registry/api_read.h"
#include "schemas/registry/api_register.h"

static const cnk_registry_route operations[] = {
    [REGISTRY_GET_ROOT] = {cnk_registry_get_root, REGISTRY_READS, false},
    [REGISTRY_GET_CLUSTER] = {cnk_registry_get_cluster, REGISTRY_FETCHES, false},
    [REGISTRY_LIST_CONTEXTS] = {cnk_registry_list_contexts, REGISTRY_LISTS, false},
    [REGISTRY_LIST_SUBJECTS] = {cnk_registry_list_subjects, REGISTRY_LISTS, false},
    [REGISTRY_LOOK_UP] = {cnk_registry_look_up, REGISTRY_READS, false},
    [REGISTRY_DELETE_SUBJECT] = {cnk_registry_delete_subject, REGISTRY_CHANGES, false},
    [REGISTRY_LIST_VERSIONS] = {cnk_registry_list_versions, REGISTRY_READS, false},
    [REGISTRY_REGISTER] = {cnk_registry_register, REGISTRY_CHANGES, false},
    [REGISTRY_GET_VERSION] = {cnk_registry_get_version, REGISTRY_FETCHES, false},
    [REGISTRY_DELETE_VERSION] = {cnk_registry_delete_version, REGISTRY_CHANGES, false},
    [REGISTRY_GET_VERSION_TEXT] = {cnk_registry_get_version_text, REGISTRY_FETCHES, false},
    [REGISTRY_LIST_REFERRERS] = {cnk_registry_list_referrers, REGISTRY_READS, false},
    [REGISTRY_LIST_SCHEMAS] = {cnk_registry_list_schemas, REGISTRY_LISTS, false},
    [REGISTRY_LIST_TYPES] = {cnk_registry_list_types, REGISTRY_FETCHES, false},
    [REGISTRY_GET_SCHEMA] = {cnk_registry_get_schema, REGISTRY_FETCHES, false},
    [REGISTRY_GET_SCHEMA_TEXT] = {cnk_registry_get_schema_text, REGISTRY_FETCHES, false},
    [REGISTRY_LIST_USES] = {cnk_registry_list_uses, REGISTRY_LISTS, false},
    [REGISTRY_LIST_IDS] = {cnk_registry_list_ids, REGISTRY_READS, false},
    [REGISTRY_CHECK] = {cnk_registry_check, REGISTRY_READS, false},
    [REGISTRY_GET_CONFIG] = {cnk_registry_get_config, REGISTRY_READS, true},
    [REGISTRY_SET_CONFIG] = {cnk_registry_set_config, REGISTRY_CHANGES, true},
    [REGISTRY_DELETE_CONFIG] = {cnk_registry_delete_config, REGISTRY_CHANGES, true},
    [REGISTRY_GET_MODE] = {cnk_registry_get_mode, REGISTRY_READS, true},
    [REGISTRY_SET_MODE] = {cnk_registry_set_mode, REGISTRY_CHANGES, true},
    [REGISTRY_DELETE_MODE] = {cnk_registry_delete_mode, REGISTRY_CHANGES, true},
};

bool cnk_registry_is_subject(cnk_text name) {
    for (size_t i = 0; i < name.len; i++)
        if ((uint8_t)name.p[i] < ' ' || name.p[i] == '\x7f') return false;
    return name.len <= CNK_REGISTRY_SUBJECT_BYTES_MAX && cnk_registry_is_utf8(name);
}

/* The name may come with the colons and the dot of a subject's prefix, or without them. */
static bool read_context(cnk_text given, char *to) {
    char *name = to + 2;
    size_t len = given.len;
    if (len == 0) return true;
    if (!cnk_registry_is_subject(given)) return false;

    memcpy(name, given.p, len + 1);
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
    const bool settings = q->route->of_settings;
    bool valid = cnk_registry_is_subject(given) && read_context(context, q->context);
    if (valid && (given.len > 0 || settings))
        set_subject(q->named, cnk_registry_context_of(given.p).len ? "" : q->context, cnk_registry_plain(given.p));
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

int cnk_registry_request_set(cnk_registry_request *q, cnk_registry_operation operation, cnk_right right,
                             bool has_subject, const cnk_http_arguments *arguments) {
    const cnk_text key = arguments->names[has_subject];
    q->route = &operations[operation];
    q->right = right;
    q->arguments = arguments;

    /* A NUL must not turn the key into another version. */
    if (key.len > 0) snprintf(q->key, sizeof q->key, "%s%s", key.p, strlen(key.p) < key.len ? "%00" : "");
    return read_subject(q, arguments->prefix, has_subject ? arguments->names[0] : cnk_text_of(""));
}

static int follow_alias(cnk_registry_request *q) {
    if (!q->named[0] || q->route->of_settings) return 0;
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
