/* The dialect of S3 and its like.
 *
 * Bodies are sent unsigned, with their CRC-32C in a signed header, which the store checks. That saves the pass that SHA-256 would take. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "store/bucket.h"

static int s3_open(cnk_bucket *b, chronik_error *err) {
    const cnk_store_options *o = &b->options;
    char host[CNK_BUCKET_NAME_MAX + CNK_BUCKET_HOST_MAX + 1];
    if (o->plain) b->scheme = "http://";
    const bool aws = !o->endpoint[0] || strcmp(o->endpoint, "http://") == 0 || strcmp(o->endpoint, "https://") == 0;
    snprintf(host, sizeof host, "%.8ss3.%.200s.amazonaws.com", o->endpoint, o->region);
    bool good = cnk_bucket_endpoint(b, aws ? host : o->endpoint) && !b->base[0];
    if (good && !o->path_style) {
        snprintf(host, sizeof host, "%s.%s", b->name, b->host);
        good = cnk_bucket_endpoint(b, host);
    }
    if (!good)
        return cnk_error(err, CHRONIK_EINVAL, 0, "s3.endpoint '%s' is none: it is like http://localhost:9000",
                         o->endpoint);
    if (o->path_style) snprintf(b->base, sizeof b->base, "/%s", b->name);
    b->credentials.source = &cnk_keys_of_aws;
    b->fixed_keys = o->access_key[0];
    return cnk_answers_load(err);
}

static int prepare(const cnk_bucket *b, cnk_bucket_call *c) {
    if (c->verb != CNK_BUCKET_LIST || !b->base[0]) cnk_sign_add(&c->path, "/");
    if (c->verb == CNK_BUCKET_LIST) {
        cnk_sign_field(&c->query, "list-type=2&max-keys=1000&prefix=", c->name);
        if (c->after[0]) cnk_sign_field(&c->query, "&start-after=", c->after);
    } else {
        cnk_sign_encode(&c->path, c->name, true);
    }
    return 0;
}

/* The headers that are signed, in the order of their names, and the signature. */
static int sign(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_keys *keys, cnk_lines *l) {
    char time[CNK_STORE_TIME_BYTES], crc[CNK_SIGN_CRC_BYTES], signature[CNK_SIGN_MAX];
    cnk_store_time_amz(c->time_ms, time);
    cnk_lines_add(l, "host: %s", b->host);
    if (c->only_new) cnk_lines_add(l, "if-none-match: *");
    if (c->range[0]) cnk_lines_add(l, "range: %s", c->range);
    if (c->body) {
        cnk_sign_crc(c->body->crc32c, crc);
        cnk_lines_add(l, "x-amz-checksum-crc32c: %s", crc);
    }
    cnk_lines_add(l, "x-amz-content-sha256: " CNK_SIGN_UNSIGNED);
    cnk_lines_add(l, "x-amz-date: %s", time);
    if (keys->session_token[0]) cnk_lines_add(l, "x-amz-security-token: %s", keys->session_token);
    if (l->failed) return CHRONIK_ENOMEM;
    const cnk_sign what = {.method = c->method,
                           .path = (const char *)c->path.data,
                           .query = (const char *)c->query.data,
                           .headers = (const char *const *)l->text,
                           .payload = CNK_SIGN_UNSIGNED,
                           .time = time,
                           .region = b->options.region,
                           .access_key = keys->access_key,
                           .secret_key = keys->secret_key};
    const int rc = cnk_sign_v4(&what, signature);
    if (!rc) cnk_lines_add(l, "%s", signature);
    return rc;
}

static cnk_verdict judge(const cnk_bucket_call *c, const cnk_answer *a, cnk_said *ret_said) {
    (void)c;
    cnk_answers_error(a->text.data, a->text.len, ret_said);
    if (!ret_said->region[0]) snprintf(ret_said->region, sizeof ret_said->region, "%s", a->region);
    return cnk_verdict_of(a->status, ret_said->code);
}

static int read_page(const void *text, size_t len, cnk_store_each each, void *arg, cnk_list_end *ret_end) {
    return cnk_answers_list(text, len, each, arg, &ret_end->more);
}

const cnk_dialect cnk_dialect_s3 = {.scheme = "s3",
                                    .bucket_variable = "S3_BUCKET",
                                    .name_max = 63,
                                    .lists_after = true,
                                    .open = s3_open,
                                    .prepare = prepare,
                                    .sign = sign,
                                    .judge = judge,
                                    .read_page = read_page};
