/* See download.h. Every address begins with the configured one, and no redirect is followed. The result is an image of
 * its own, in which the schema that was asked for has the subject "". */
#include "decode/download.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/error.h"
#include "base/put.h"
#include "registry/draft.h"
#include "schema/schema.h"

enum { ANSWER_BYTES_MAX = 4 * CNK_SCHEMA_TEXT_BYTES_MAX, TREES_BYTES_MAX = 64 << 20 };

typedef struct download {
    const cnk_poster *poster;
    chronik_error *err;
    cnk_writer url, body;
    cnk_arena trees;
    cnk_registry_image *draft;
    cnk_registry_reference wanted[CNK_SCHEMA_REFERENCES_MAX];
    size_t count;
} download;

/* Points are encoded too, so that a subject ".." stays below /subjects. */
static void version_path(const char *subject, int32_t version, char ret[DECODE_PATH_BYTES]) {
    cnk_writer w;
    cnk_writer_fixed(&w, ret, DECODE_PATH_BYTES - 1);
    cnk_put(&w, "/subjects/");
    for (const uint8_t *p = (const uint8_t *)subject; *p; p++) {
        const bool plain = ((*p | 32) >= 'a' && (*p | 32) <= 'z') || strchr("0123456789-_", *p);
        cnk_putf(&w, plain ? "%c" : "%%%02X", *p);
    }
    if (version < 0)
        cnk_put(&w, "/versions/latest");
    else
        cnk_putf(&w, "/versions/%" PRId32 "?deleted=true", version);
    ret[w.len] = '\0';
}

void cnk_decode_download_path(const cnk_decode_name *name, const char *subject, char ret[DECODE_PATH_BYTES]) {
    char text[CNK_DECODE_NAME_TEXT];
    cnk_decode_name_format(name, text);
    if (subject)
        version_path(subject, CNK_REGISTRY_LATEST, ret);
    else
        snprintf(ret, DECODE_PATH_BYTES, "/schemas/%s/%s", name->kind == CNK_DECODE_BY_GUID ? "guids" : "ids", text);
}

static int get(download *d, const char *path, cnk_registry_version *ret) {
    const size_t len = strlen(d->poster->url);
    const cnk_json_value *tree;
    d->url.len = d->body.len = 0;
    cnk_write_bytes(&d->url, d->poster->url, len - (d->poster->url[len - 1] == '/'));
    cnk_write_bytes(&d->url, path, strlen(path) + 1);
    if (d->url.error) return CHRONIK_ENOMEM;
    const int status = cnk_poster_get(d->poster, (const char *)d->url.data, ANSWER_BYTES_MAX, d->err, &d->body);
    if (status == 404) return CHRONIK_ENOTFOUND;
    if (status == CHRONIK_ETOOLARGE || d->trees.total > TREES_BYTES_MAX) return CHRONIK_EINVAL;
    if (status < 0) return CHRONIK_EIO;
    if (status != 200)
        return cnk_error(d->err, CHRONIK_EIO, 0, "it answers with status %d%s", status,
                         status == 401 || status == 403 ? "; check the user and password in the address" : "");
    int rc = cnk_json_tree(d->body.data, d->body.len, &d->trees, NULL, &tree);
    if (!rc) rc = cnk_registry_version_read(tree, &d->trees, NULL, ret);
    return rc == CHRONIK_EINVAL ? cnk_error(d->err, CHRONIK_EPROTO, 0, "its answer is no schema") : rc;
}

static int want(download *d, const cnk_registry_reference *r) {
    for (size_t i = 0; i < d->count; i++)
        if (d->wanted[i].version == r->version && strcmp(d->wanted[i].subject, r->subject) == 0) return 0;
    if (d->count == CNK_SCHEMA_REFERENCES_MAX || !r->subject[0] || strlen(r->subject) >= CNK_DECODE_SUBJECT_BYTES)
        return CHRONIK_EINVAL;
    d->wanted[d->count++] = *r;
    return 0;
}

static int add(download *d, const char *path, const char *subject, int32_t number) {
    cnk_registry_version v = {0};
    int rc = get(d, path, &v);
    v.subject = subject;
    v.version = number < 0 ? INT32_MAX : number;
    v.id = (int32_t)d->draft->count + 1;
    for (size_t i = 0; !rc && i < v.reference_count; i++) rc = want(d, &v.references[i]);
    return rc ? rc : cnk_registry_draft_put(d->draft, &v);
}

int cnk_decode_download(const cnk_poster *poster, const char *path, chronik_error *err, cnk_registry_image **ret) {
    download d = {.poster = poster, .err = err};
    cnk_writer_growing(&d.url, 0);
    cnk_writer_growing(&d.body, 0);
    cnk_arena_init(&d.trees, 4096, 0);
    int rc = cnk_registry_draft_new(NULL, &d.draft);
    if (!rc) rc = add(&d, path, "", 1);
    for (size_t i = 0; !rc && i < d.count; i++) {
        char other[DECODE_PATH_BYTES];
        version_path(d.wanted[i].subject, d.wanted[i].version, other);
        rc = add(&d, other, d.wanted[i].subject, d.wanted[i].version);
        if (rc == CHRONIK_ENOTFOUND) rc = CHRONIK_EINVAL;
    }
    if (!rc) rc = cnk_registry_draft_finish(d.draft);
    if (!rc) *ret = cnk_registry_image_ref(d.draft);
    cnk_registry_image_unref(d.draft);
    cnk_arena_free(&d.trees);
    cnk_writer_free(&d.body);
    cnk_writer_free(&d.url);
    return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "out of memory") : rc;
}

const cnk_registry_version *cnk_decode_downloaded(const cnk_registry_image *image) {
    return cnk_registry_by_subject(image, "", 1);
}
