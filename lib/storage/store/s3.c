/* The dialect of S3 and its like.
 *
 * Bodies are sent unsigned, with their CRC-32C in a signed header, which the store checks. That saves the pass that SHA-256 would take. */
#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "storage/store/bucket.h"

static int s3_open(cnk_bucket *b, chronik_error *err) {
    const cnk_store_options *o = &b->options;
    char host[CNK_BUCKET_NAME_MAX + CNK_BUCKET_HOST_MAX + 1];
    if (o->plain) b->scheme = "http://";
    const bool aws = !o->endpoint[0] || strcmp(o->endpoint, "http://") == 0 || strcmp(o->endpoint, "https://") == 0;
    snprintf(host, sizeof host, "%.8ss3.%.200s.%s", o->endpoint, o->region, cnk_sign_aws_domain(o->region));
    bool good = cnk_bucket_endpoint(b, aws ? host : o->endpoint);
    char base[sizeof b->base];
    memcpy(base, b->base, sizeof base);
    if (good && !o->path_style) {
        snprintf(host, sizeof host, "%s.%s", b->name, b->host);
        good = cnk_bucket_endpoint(b, host);
    }
    if (!good)
        return cnk_error(err, CHRONIK_EINVAL, 0, "s3.endpoint '%s' is none: it is like http://localhost:9000",
                         o->endpoint);
    if (snprintf(b->base, sizeof b->base, "%s%s%s", base, o->path_style ? "/" : "", o->path_style ? b->name : "") >=
        (int)sizeof b->base)
        return cnk_error(err, CHRONIK_EINVAL, 0, "s3.endpoint has too long a path");
    if (o->sse_key_id[0] && strcmp(o->sse, "aws:kms") != 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "s3.sse.kms.key.id needs s3.sse=kms");
    if (strpbrk(o->sse_key_id, " \t\r\n"))
        return cnk_error(err, CHRONIK_EINVAL, 0, "s3.sse.kms.key.id has white space: give the key's id or ARN");
    b->credentials.source = &cnk_keys_of_aws;
    b->fixed_keys = o->access_key[0];
    return cnk_answers_load(err);
}

static int prepare(const cnk_bucket *b, cnk_bucket_call *c) {
    if (c->verb != CNK_BUCKET_LIST || !b->options.path_style) cnk_sign_add(&c->path, "/");
    if (c->verb == CNK_BUCKET_LIST) {
        if (c->token[0]) cnk_sign_field(&c->query, "continuation-token=", c->token);
        if (c->token[0]) cnk_sign_add(&c->query, "&");
        cnk_sign_field(&c->query, "list-type=2&max-keys=1000&prefix=", c->name);
        if (c->after[0] && !c->token[0]) cnk_sign_field(&c->query, "&start-after=", c->after);
    } else {
        cnk_sign_encode(&c->path, c->name, true);
    }
    return c->body && b->options.content_md5 ? cnk_sign_md5(cnk_pace_unpaced(c->body), c->mark, sizeof c->mark) : 0;
}

/* The headers that are signed, in the order of their names, and the signature. */
static int sign(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_keys *keys, cnk_lines *l) {
    char time[CNK_STORE_TIME_BYTES], crc[CNK_SIGN_CRC_BYTES], signature[CNK_SIGN_MAX];
    cnk_store_time_amz(c->time_ms, time);
    if (c->mark[0]) cnk_lines_add(l, "content-md5: %s", c->mark);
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
    if (c->body && b->options.sse[0]) cnk_lines_add(l, "x-amz-server-side-encryption: %s", b->options.sse);
    if (c->body && b->options.sse_key_id[0])
        cnk_lines_add(l, "x-amz-server-side-encryption-aws-kms-key-id: %s", b->options.sse_key_id);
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

const cnk_dialect cnk_dialect_s3 = {.scheme = "s3",
                                    .bucket_variable = "S3_BUCKET",
                                    .name_max = 63,
                                    .lists_after = true,
                                    .open = s3_open,
                                    .prepare = prepare,
                                    .sign = sign,
                                    .judge = judge,
                                    .read_page = cnk_answers_list};
