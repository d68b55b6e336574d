/* See request.h. */
#include "schemas/registry/request.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/json_unique.h"
#include "platform/base/json_writer.h"
#include "platform/base/utf8.h"

enum { MESSAGE_BYTES_MAX = 4096 };

void cnk_registry_error_put(cnk_writer *to, int code, const char *message) {
    cnk_json_object(to, NULL);
    cnk_json_int(to, "error_code", code);
    cnk_json_string(to, "message", message);
    cnk_json_object_end(to);
}

void cnk_registry_answer_clear(cnk_registry_request *q) {
    cnk_writer_free(&q->body);
    cnk_writer_free(&q->batch);
    cnk_writer_growing(&q->body, CNK_REGISTRY_ANSWER_BYTES_MAX);
    cnk_writer_growing(&q->batch, 0);
    q->code = 0;
}

int cnk_registry_refuse(cnk_registry_request *q, int code, const char *format, ...) {
    char message[MESSAGE_BYTES_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    cnk_registry_answer_clear(q);
    cnk_registry_error_put(&q->body, code, message);
    return q->code = code;
}

int cnk_registry_fail(cnk_registry_request *q, int error) {
    if (error == CHRONIK_ETOOLARGE)
        return cnk_registry_refuse(q, REGISTRY_TOO_LARGE,
                                   "An answer may have %d MiB, and a change %d MiB. Use offset and limit, or change "
                                   "fewer versions at once.",
                                   CNK_REGISTRY_ANSWER_BYTES_MAX >> 20, CNK_REGISTRY_BATCH_BYTES_MAX >> 20);
    return cnk_registry_refuse(q, error == CHRONIK_ETIMEDOUT ? REGISTRY_TIMEOUT : REGISTRY_STORE_ERROR,
                               "The request failed, and changed nothing: %s. Try again.", chronik_strerror(error));
}

void cnk_registry_note_denial(cnk_registry_request *q, const char *subject) {
    const cnk_text topic = cnk_shard_topic_of_subject(cnk_text_of(subject));
    snprintf(q->denied, sizeof q->denied, "%.*s", (int)topic.len, topic.p);
}

int cnk_registry_no_subject(cnk_registry_request *q) {
    return cnk_registry_refuse(q, REGISTRY_NO_SUBJECT, "Subject '%s' not found.", q->subject);
}

const char *cnk_registry_parameter(const cnk_registry_request *q, const char *name, char room[CNK_HTTP_TARGET_MAX]) {
    snprintf(room, CNK_HTTP_TARGET_MAX, "%s", cnk_http_arg_string(q->arguments, name));
    return room;
}

const char *cnk_registry_subject_parameter(const cnk_registry_request *q, const char *name,
                                           char room[CNK_HTTP_TARGET_MAX]) {
    const size_t len = strlen(cnk_registry_parameter(q, name, room)), prefix_len = strlen(q->context);
    if (len == 0) return q->context;
    if (cnk_registry_context_of(room).len > 0 || strncmp(room, ":*:", 3) == 0 ||
        len + prefix_len >= CNK_HTTP_TARGET_MAX)
        return room;
    memmove(room + prefix_len, room, len + 1);
    return memcpy(room, q->context, prefix_len);
}

bool cnk_registry_flag(const cnk_registry_request *q, const char *name) {
    return cnk_http_arg_number(q->arguments, name, 0);
}

bool cnk_registry_is_utf8(cnk_text text) {
    cnk_reader r = cnk_reader_of(text.p, text.len);
    while (r.p < r.end)
        if (cnk_utf8_next(&r.p, r.end) < 0) return false;
    return true;
}

bool cnk_registry_wants_latest(const cnk_registry_request *q) {
    return strcasecmp(q->key, "latest") == 0 || strcmp(q->key, "-1") == 0;
}

bool cnk_registry_has_subject(const cnk_registry_request *q, bool with_deleted) {
    return with_deleted ? cnk_registry_versions(q->image, q->subject).count > 0
                        : cnk_registry_by_subject(q->image, q->subject, CNK_REGISTRY_LATEST) != NULL;
}

const cnk_json_value *cnk_registry_tree(cnk_registry_request *q, const char *json) {
    const cnk_json_value *tree = NULL;
    const int rc = json && json[0] ? cnk_json_tree(json, strlen(json), &q->arena, NULL, &tree) : 0;
    if (rc) cnk_registry_fail(q, rc);
    return rc ? NULL : tree;
}

const cnk_json_value *cnk_registry_content(cnk_registry_request *q) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const cnk_json_value *tree = NULL;
    const int rc = cnk_json_tree_unique(q->content.p, q->content.len, &q->arena, &why, &tree);
    if (rc == 0 && tree->type == CNK_JSON_OBJECT && cnk_registry_is_utf8(q->content)) return tree;
    if (rc == CHRONIK_ENOMEM)
        cnk_registry_fail(q, rc);
    else
        cnk_registry_refuse(q, REGISTRY_BAD_REQUEST, "The body must be a JSON object in UTF-8%s%s", rc ? ": " : ".",
                            why.text);
    return NULL;
}

const cnk_registry_version *cnk_registry_named_version(cnk_registry_request *q, bool with_deleted) {
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject);
    const bool latest = cnk_registry_wants_latest(q);
    const int32_t number = latest ? CNK_REGISTRY_LATEST : cnk_registry_number(q->key);
    const cnk_registry_version *v = cnk_registry_by_subject(q->image, q->subject, number);
    if (latest && with_deleted && all.count > 0) v = all.at[all.count - 1];
    if (!latest && number < 1)
        cnk_registry_refuse(
            q, REGISTRY_BAD_VERSION,
            "The specified version '%s' is not a valid version id. Use 'latest', or a number from 1 to %d.", q->key,
            INT32_MAX);
    else if (!cnk_registry_has_subject(q, with_deleted))
        cnk_registry_no_subject(q);
    else if (!v || (v->deleted && !with_deleted))
        cnk_registry_refuse(q, REGISTRY_NO_VERSION, "Version %s not found.", q->key);
    return q->code ? NULL : v;
}
