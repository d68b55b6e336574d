/* The dialect of Google Cloud Storage: its JSON API, which emulators speak too.
 *
 * An upload is one request with two parts: the name with the CRC-32C, which the store checks, and the bytes ("Objects: insert"). */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "platform/base/uuid.h"
#include "storage/store/bucket.h"

#define API "/storage/v1"

static int gcs_open(cnk_bucket *b, chronik_error *err) {
    const cnk_store_options *o = &b->options;
    if (!cnk_bucket_endpoint(b, o->gcs.endpoint[0] ? o->gcs.endpoint : "storage.googleapis.com"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "gcs.endpoint '%s' is no address like http://localhost:4443",
                         o->gcs.endpoint);
    if (strcmp(b->base, API) == 0) b->base[0] = '\0';
    /* Plain HTTP means an emulator. It gets a token only if it runs on this machine, and the token's source is set. */
    const bool has_source = o->gcs.credentials_file[0] || o->gcs.metadata_host[0];
    b->fixed_keys = strcmp(b->scheme, "http://") == 0 && !(has_source && cnk_credentials_may_go(o->gcs.endpoint));
    if (!b->fixed_keys) b->credentials.source = &cnk_keys_of_google;
    return 0;
}

/* The boundary is random, so that no producer can put it into a record. */
static int frame_body(cnk_bucket_call *c) {
    char crc[CNK_SIGN_CRC_BYTES];
    cnk_uuid boundary;
    if (cnk_store_random(NULL, boundary.bytes, sizeof boundary.bytes)) return CHRONIK_EIO;
    cnk_uuid_format(&boundary, c->mark);
    cnk_sign_crc(c->body->crc32c, crc);
    cnk_sign_field(&c->before, "--", c->mark);
    cnk_sign_add(&c->before, "\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n");
    cnk_json_object(&c->before, NULL);
    cnk_json_string(&c->before, "name", c->name);
    cnk_json_string(&c->before, "crc32c", crc);
    cnk_json_object_end(&c->before);
    cnk_sign_field(&c->before, "\r\n--", c->mark);
    cnk_sign_add(&c->before, "\r\nContent-Type: application/octet-stream\r\n\r\n");
    cnk_sign_field(&c->behind, "\r\n--", c->mark);
    cnk_sign_add(&c->behind, "--\r\n");
    return 0;
}

static int prepare(const cnk_bucket *b, cnk_bucket_call *c) {
    cnk_sign_field(&c->path, c->verb == CNK_BUCKET_PUT ? "/upload" API "/b/" : API "/b/", b->name);
    cnk_sign_add(&c->path, "/o");
    if (c->verb == CNK_BUCKET_PUT) {
        c->method = "POST";
        cnk_sign_add(&c->query, c->only_new ? "uploadType=multipart&ifGenerationMatch=0" : "uploadType=multipart");
        return frame_body(c);
    }
    if (c->verb == CNK_BUCKET_LIST) {
        cnk_sign_field(&c->query, "maxResults=1000&fields=", "kind,nextPageToken,items(name,size,timeCreated)");
        cnk_sign_field(&c->query, "&prefix=", c->name);
        if (c->token[0]) cnk_sign_field(&c->query, "&pageToken=", c->token);
        return 0;
    }
    cnk_sign_field(&c->path, "/", c->name);
    if (c->verb == CNK_BUCKET_GET) cnk_sign_add(&c->query, "alt=media");
    return 0;
}

static int sign(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_keys *keys, cnk_lines *l) {
    (void)b;
    if (c->body) cnk_lines_add(l, "content-type: multipart/related; boundary=%s", c->mark);
    if (c->range[0]) cnk_lines_add(l, "range: %s", c->range);
    if (keys->session_token[0]) cnk_lines_add(l, "authorization: Bearer %s", keys->session_token);
    return 0;
}

/* This API has the same code for a missing bucket and a missing object, and a failed download has plain text only. */
static cnk_verdict judge(const cnk_bucket_call *c, const cnk_answer *a, cnk_said *ret_said) {
    cnk_answers_error_json(a->text.data, a->text.len, ret_said);
    if (a->status == 404 && (c->verb == CNK_BUCKET_GET || c->verb == CNK_BUCKET_REMOVE)) {
        const bool sure = strstr((const char *)a->text.data, "No such object: ") != NULL;
        return (cnk_verdict){CHRONIK_ENOTFOUND, sure ? CNK_THEN_END : CNK_THEN_LIST, "there is no such object"};
    }
    if (a->status == 404 && ret_said->message[0]) return cnk_verdict_of(a->status, "NoSuchBucket");
    if (a->status == 400 && strstr(ret_said->message, "CRC32C")) return cnk_verdict_of(a->status, "BadDigest");
    if (a->status == 401)
        return (cnk_verdict){CHRONIK_EACCES, CNK_THEN_KEYS,
                             "the store wants a valid token: check GOOGLE_APPLICATION_CREDENTIALS"};
    if (a->status == 403)
        return (cnk_verdict){
            CHRONIK_EACCES, CNK_THEN_END,
            "access is denied: the account needs roles/storage.objectUser, and a machine a scope that may write"};
    return cnk_verdict_of(a->status, "");
}

const cnk_dialect cnk_dialect_gcs = {.scheme = "gs",
                                     .bucket_variable = "GCS_BUCKET",
                                     .name_max = CNK_BUCKET_NAME_MAX,
                                     .open = gcs_open,
                                     .prepare = prepare,
                                     .sign = sign,
                                     .judge = judge,
                                     .read_page = cnk_answers_items};
