/* See download.h. Every address begins with a configured one, and no redirect is followed. The result is an image of
 * its own, in which the schema that was asked for has the subject "". */
#include "schemas/decode/download.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/put.h"
#include "schemas/registry/draft.h"
#include "schemas/schema/schema.h"

enum { ANSWER_BYTES_MAX = 4 * CNK_SCHEMA_TEXT_BYTES_MAX, TREES_BYTES_MAX = 64 << 20 };

typedef struct download {
    decode_download *asked;
    cnk_writer url, body;
    cnk_arena trees;
    cnk_registry_image *draft;
    cnk_registry_reference wanted[CNK_SCHEMA_REFERENCES_MAX];
    size_t count;
    int status; /* of the last answer; negative: none came */
} download;

/* Points are encoded too, so that a subject ".." stays below /subjects. */
static void put_subject(cnk_writer *w, const char *subject) {
    for (const uint8_t *p = (const uint8_t *)subject; *p; p++) {
        const bool plain = ((*p | 32) >= 'a' && (*p | 32) <= 'z') || strchr("0123456789-_", *p);
        cnk_putf(w, plain ? "%c" : "%%%02X", *p);
    }
}

static void version_path(const char *subject, int32_t version, char ret[DECODE_PATH_BYTES]) {
    cnk_writer w;
    cnk_writer_fixed(&w, ret, DECODE_PATH_BYTES - 1);
    cnk_put(&w, "/subjects/");
    put_subject(&w, subject);
    if (version < 0)
        cnk_put(&w, "/versions/latest");
    else
        cnk_putf(&w, "/versions/%" PRId32 "?deleted=true", version);
    ret[w.len] = '\0';
}

/* Each context of Confluent's registry counts its own ids. The subject tells the context. */
void cnk_decode_download_path(const cnk_decode_lookup *l, char ret[DECODE_PATH_BYTES]) {
    char text[CNK_DECODE_NAME_TEXT];
    cnk_writer w;
    if (l->subject) {
        const bool is_numbered = l->name.kind == CNK_DECODE_OPTION_VERSION;
        version_path(l->subject, is_numbered ? (int32_t)cnk_load_be32(l->name.bytes) : CNK_REGISTRY_LATEST, ret);
        return;
    }
    cnk_decode_name_format(&l->name, text);
    cnk_writer_fixed(&w, ret, DECODE_PATH_BYTES - 1);
    cnk_putf(&w, "/schemas/%s/%s", l->name.kind == CNK_DECODE_BY_GUID ? "guids" : "ids", text);
    if (l->for_subjects) cnk_put(&w, l->name.kind == CNK_DECODE_BY_GUID ? "/ids" : "/versions");
    if (l->name.kind == CNK_DECODE_BY_ID && l->scope) {
        cnk_put(&w, "?subject=");
        put_subject(&w, l->scope);
    }
    ret[w.len] = '\0';
}

/* Only the registry's own answers have an error_code. A proxy sends 404 or 403 without one while the registry is away.
 * The plain code 404 means a route that the registry lacks: a wrong address, or GUIDs in an older registry. */
static int judge_status(download *d, cnk_text path, int status, const cnk_json_value *body) {
    const int32_t code = body && body->type == CNK_JSON_OBJECT ? cnk_registry_member_number(body, "error_code") : 0;
    const bool of_guid = strncmp(path.p, "/schemas/guids/", strlen("/schemas/guids/")) == 0;
    if (status == 404 && (code / 100 == 404 || (code == 404 && of_guid))) return CHRONIK_ENOTFOUND;
    if (status == 403 && (code / 100 == 403 || code == 403)) return CHRONIK_ETOPICAUTH;
    const bool is_busy = status == 408 || status == 429 || status == 500 || (status >= 502 && status <= 504);
    return cnk_error(&d->asked->err, is_busy ? CHRONIK_EAGAIN : CHRONIK_EIO, 0, "it answers with status %d%s", status,
                     status == 401 || status == 403 ? "; check the user and password, or the token"
                     : status == 404                ? ", but not as a registry does; check the address and its proxy"
                                                    : "");
}

/* The tree is NULL if the answer is no JSON. */
static int get_tree(download *d, cnk_text path, const cnk_json_value **ret) {
    decode_download *a = d->asked;
    *ret = NULL;
    d->url.len = d->body.len = 0;
    cnk_write_bytes(&d->url, a->address.p, a->address.len);
    cnk_write_bytes(&d->url, path.p, path.len);
    cnk_write_u8(&d->url, 0);
    if (d->url.error) return CHRONIK_ENOMEM;
    const int status = d->status =
        cnk_poster_get(a->poster, (const char *)d->url.data, ANSWER_BYTES_MAX, &a->err, &d->body, &a->retry_s);
    if (status == CHRONIK_ETOOLARGE || d->trees.total > TREES_BYTES_MAX) return CHRONIK_EINVAL;
    if (status < 0) return CHRONIK_EIO;
    if (cnk_json_tree(d->body.data, d->body.len, &d->trees, NULL, ret) == CHRONIK_ENOMEM) return CHRONIK_ENOMEM;
    return status == 200 ? 0 : judge_status(d, path, status, *ret);
}

static int get(download *d, cnk_text path, cnk_registry_version *ret) {
    const cnk_json_value *tree;
    int rc = get_tree(d, path, &tree);
    if (rc) return rc;
    rc = tree ? cnk_registry_version_read(tree, &d->trees, NULL, ret) : CHRONIK_EINVAL;
    return rc && rc != CHRONIK_ENOMEM ? cnk_error(&d->asked->err, CHRONIK_EPROTO, 0, "its answer is no schema") : rc;
}

static int want(download *d, const cnk_registry_reference *r) {
    for (size_t i = 0; i < d->count; i++)
        if (d->wanted[i].version == r->version && strcmp(d->wanted[i].subject, r->subject) == 0) return 0;
    if (d->count == CNK_SCHEMA_REFERENCES_MAX || !r->subject[0] || strlen(r->subject) >= CNK_DECODE_SUBJECT_BYTES)
        return CHRONIK_EINVAL;
    d->wanted[d->count++] = *r;
    return 0;
}

static int add(download *d, cnk_registry_version *v, const char *subject, int32_t number) {
    int rc = 0;
    v->subject = subject;
    v->version = number < 0 ? INT32_MAX : number;
    for (size_t i = 0; !rc && i < v->reference_count; i++) rc = want(d, &v->references[i]);
    return rc ? rc : cnk_registry_draft_put(d->draft, v);
}

/* A topic's records may have schemas of other subjects. Not every registry finds those ids with the topic's subject. */
static int add_asked(download *d) {
    const char *path = d->asked->path, *query = strchr(path, '?');
    cnk_registry_version v = {0};
    int rc = get(d, cnk_text_of(path), &v);
    if (rc == CHRONIK_ENOTFOUND && query) rc = get(d, (cnk_text){path, (size_t)(query - path)}, &v);
    if (d->asked->id > 0 || v.id < 0) v.id = d->asked->id;
    return rc ? rc : add(d, &v, "", v.version > 0 ? v.version : 1);
}

/* Nobody reads a reference's id. It only has to be one of its own. */
static int add_reference(download *d, size_t i) {
    char path[DECODE_PATH_BYTES];
    cnk_registry_version v = {0};
    version_path(d->wanted[i].subject, d->wanted[i].version, path);
    const int rc = get(d, cnk_text_of(path), &v);
    v.id = INT32_MAX - (int32_t)i;
    if (rc) return rc == CHRONIK_ENOTFOUND ? CHRONIK_EINVAL : rc;
    return add(d, &v, d->wanted[i].subject, d->wanted[i].version);
}

static int get_list(download *d, const char *path, const cnk_json_value **ret_first) {
    const cnk_json_value *tree;
    const int rc = get_tree(d, cnk_text_of(path), &tree);
    if (rc) return rc;
    if (!tree || tree->type != CNK_JSON_ARRAY)
        return cnk_error(&d->asked->err, CHRONIK_EPROTO, 0, "its answer is no list");
    *ret_first = tree->first;
    return 0;
}

/* A GUID leads to its id in the default context first. */
static int add_subjects(download *d) {
    const cnk_json_value *item = NULL;
    char path[DECODE_PATH_BYTES];
    int rc = get_list(d, d->asked->path, &item);
    if (!rc && d->asked->id == 0) {
        while (item && strlen(cnk_registry_member_text(item, "context")) > strlen(".")) item = item->next;
        snprintf(path, sizeof path, "/schemas/ids/%" PRId32 "/versions",
                 item ? cnk_registry_member_number(item, "id") : 0);
        rc = item ? get_list(d, path, &item) : CHRONIK_ENOTFOUND;
    }
    for (; item && !rc; item = item->next) {
        cnk_registry_version v = {.type = "", .text = {"", 0}, .metadata = "", .rule_set = ""};
        const char *subject = cnk_registry_member_text(item, "subject");
        if (subject[0]) rc = add(d, &v, subject, 1);
    }
    return rc;
}

static int make_image(download *d) {
    cnk_registry_image_unref(d->draft);
    d->draft = NULL;
    d->count = 0;
    cnk_arena_reset(&d->trees);
    int rc = cnk_registry_draft_new(NULL, &d->draft);
    if (!rc) rc = d->asked->for_subjects ? add_subjects(d) : add_asked(d);
    for (size_t i = 0; !rc && i < d->count; i++) rc = add_reference(d, i);
    return rc ? rc : cnk_registry_draft_finish(d->draft);
}

/* Karapace answers before it has loaded its schemas, and only /_health tells. It may have become ready after the first
 * answer, so it is asked again. `first` is the result of that answer. */
static int confirm(download *d, int first) {
    const cnk_json_value *tree;
    const int rc = get_tree(d, cnk_text_of("/_health"), &tree);
    if (rc == CHRONIK_ENOMEM || rc == CHRONIK_EAGAIN || (rc == CHRONIK_EIO && d->status < 0)) return rc;
    const cnk_json_value *status = cnk_json_member(tree, "status"),
                         *ready = cnk_json_member(status ? status : tree, "schema_registry_ready");
    d->asked->lacks_health = !ready;
    if (!ready) return first;
    if (ready->type == CNK_JSON_TRUE) return make_image(d);
    return cnk_error(&d->asked->err, CHRONIK_EAGAIN, 0, "it is still loading its schemas");
}

int cnk_decode_download(decode_download *asked) {
    download d = {.asked = asked};
    asked->image = NULL;
    asked->retry_s = 0;
    cnk_writer_growing(&d.url, 0);
    cnk_writer_growing(&d.body, 0);
    cnk_arena_init(&d.trees, 4096, 0);
    int rc = make_image(&d);
    const bool may_change =
        rc ? rc == CHRONIK_ENOTFOUND || rc == CHRONIK_EINVAL : asked->for_subjects || asked->id == 0;
    if (may_change && !asked->lacks_health) rc = confirm(&d, rc);
    if (cnk_decode_is_outage(rc)) asked->lacks_health = false;
    if (!rc) asked->image = cnk_registry_image_ref(d.draft);
    cnk_registry_image_unref(d.draft);
    cnk_arena_free(&d.trees);
    cnk_writer_free(&d.body);
    cnk_writer_free(&d.url);
    return rc == CHRONIK_ENOMEM ? cnk_error(&asked->err, rc, 0, "out of memory") : rc;
}

const cnk_registry_version *cnk_decode_downloaded(const cnk_registry_image *image) {
    const cnk_registry_range asked = cnk_registry_versions(image, "");
    return asked.count > 0 ? asked.at[0] : NULL;
}
