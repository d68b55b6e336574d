/* The dialect of Azure Blob Storage: block blobs, each put in one request.
 *
 * Azure knows no CRC-32C. So a body is read twice: the first pass checks its CRC and computes its MD5, which the store checks.
 * A request is authorized by the account's key, else by a shared access signature (SAS), else by a token (tokens.c). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mbedtls/base64.h>
#include <mbedtls/md.h>

#include "platform/base/error.h"
#include "storage/store/bucket.h"

#define VERSION "2021-08-06"
/* Azurite's documented defaults, the same in every installation. */
#define EMULATOR_ENDPOINT "http://127.0.0.1:10000"
#define EMULATOR_ACCOUNT "devstoreaccount1"
#define EMULATOR_KEY "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="

enum { KEY_BYTES_MAX = 256, ACCOUNT_MAX = 24, MAC_BYTES = 32 };
enum { SKEW_MS = 600000 }; /* Azure accepts 15 minutes */

/* The key's length; 0: it is no base64. */
static size_t decode_key(const char *text, uint8_t ret_key[KEY_BYTES_MAX]) {
    size_t len = 0;
    return mbedtls_base64_decode(ret_key, KEY_BYTES_MAX, &len, (const uint8_t *)text, strlen(text)) ? 0 : len;
}

static int choose_keys(cnk_bucket *b, chronik_error *err) {
    cnk_store_options *o = &b->options;
    uint8_t key[KEY_BYTES_MAX];
    if (o->azure.sas[0] == '?') o->azure.sas++;
    if (o->azure.key[0]) o->azure.sas = "";
    if (o->azure.key[0] && decode_key(o->azure.key, key) == 0)
        return cnk_error(err, CHRONIK_EINVAL, 0, "AZURE_STORAGE_KEY must be an account's key, in base64");
    if (strpbrk(o->azure.sas, "?# \t\r\n"))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "AZURE_STORAGE_SAS_TOKEN must be the query of a URL, like sv=...&sig=...");
    b->fixed_keys = o->azure.key[0] || o->azure.sas[0];
    if (b->fixed_keys) return 0;
    if (strcmp(b->scheme, "http://") == 0 && !cnk_credentials_may_go(o->azure.endpoint))
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: a token needs https; or set AZURE_STORAGE_KEY",
                         o->azure.endpoint);
    b->credentials.source = &cnk_keys_of_azure;
    return 0;
}

static int azure_open(cnk_bucket *b, chronik_error *err) {
    cnk_store_options *o = &b->options;
    char host[CNK_BUCKET_HOST_MAX];
    if (o->azure.emulator) {
        if (!o->azure.endpoint[0]) o->azure.endpoint = EMULATOR_ENDPOINT;
        if (!o->azure.account[0]) o->azure.account = EMULATOR_ACCOUNT;
        if (!o->azure.key[0] && !o->azure.sas[0]) o->azure.key = EMULATOR_KEY;
    }
    const size_t len = strspn(o->azure.account, "abcdefghijklmnopqrstuvwxyz0123456789");
    if (len == 0 || len > ACCOUNT_MAX || o->azure.account[len])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "set AZURE_STORAGE_ACCOUNT to the account's name: up to %d lower-case letters and digits",
                         ACCOUNT_MAX);
    snprintf(host, sizeof host, "%s.blob.core.windows.net", o->azure.account);
    if (!cnk_bucket_endpoint(b, o->azure.endpoint[0] ? o->azure.endpoint : host))
        return cnk_error(err, CHRONIK_EINVAL, 0, "azure.endpoint '%s' is no address like https://%s", o->azure.endpoint,
                         host);
    if (o->azure.emulator && !b->base[0]) snprintf(b->base, sizeof b->base, "/%s", o->azure.account);
    const int rc = choose_keys(b, err);
    return rc ? rc : cnk_answers_load(err);
}

/* A list's parameters in the order of their names: as they are signed, or as they are sent. */
static void add_parameters(cnk_writer *out, const cnk_bucket_call *c, bool to_sign) {
    const char *const pairs[][2] = {
        {"comp", "list"}, {"marker", c->token}, {"maxresults", "1000"}, {"prefix", c->name}, {"restype", "container"}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (!pairs[i][1][0]) continue;
        if (to_sign) {
            cnk_sign_field(out, "\n", pairs[i][0]);
            cnk_sign_add(out, ":");
            cnk_sign_add(out, pairs[i][1]);
        } else {
            cnk_sign_field(out, out->len ? "&" : "", pairs[i][0]);
            cnk_sign_field(out, "=", pairs[i][1]);
        }
    }
}

static int prepare(const cnk_bucket *b, cnk_bucket_call *c) {
    cnk_sign_field(&c->path, "/", b->name);
    cnk_sign_add(&c->query, b->options.azure.sas);
    if (c->verb == CNK_BUCKET_LIST) {
        add_parameters(&c->query, c, false);
        return 0;
    }
    cnk_sign_add(&c->path, "/");
    cnk_sign_encode(&c->path, c->name, true);
    return c->body ? cnk_sign_md5(cnk_pace_unpaced(c->body), c->mark, sizeof c->mark) : 0;
}

/* "Authorize with Shared Key": the method, eleven standard headers, the x-ms- headers, the resource. `l` has the x-ms- headers, in order. */
static int sign_with_key(const cnk_bucket *b, const cnk_bucket_call *c, cnk_lines *l) {
    char length[24] = "", text[128];
    uint8_t key[KEY_BYTES_MAX], mac[MAC_BYTES];
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    if (c->body && c->body->length > 0) snprintf(length, sizeof length, "%" PRIu64, c->body->length);
    snprintf(text, sizeof text, "%s\n\n\n%s\n%s\n\n\n\n\n%s\n\n\n", c->method, length, c->mark, c->only_new ? "*" : "");
    cnk_sign_add(&w, text);
    cnk_sign_headers(&w, (const char *const *)l->text);
    cnk_sign_field(&w, "/", b->options.azure.account);
    cnk_sign_add(&w, (const char *)c->path.data);
    if (c->verb == CNK_BUCKET_LIST) add_parameters(&w, c, true);
    const size_t key_len = decode_key(b->options.azure.key, key);
    const bool failed =
        w.error || mbedtls_md_hmac(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), key, key_len, w.data, w.len, mac);
    cnk_writer_free(&w);
    if (failed) return CHRONIK_ENOMEM;
    cnk_sign_base64(mac, sizeof mac, text, sizeof text);
    cnk_lines_add(l, "authorization: SharedKey %s:%s", b->options.azure.account, text);
    return 0;
}

static int sign(const cnk_bucket *b, const cnk_bucket_call *c, const cnk_keys *keys, cnk_lines *l) {
    char date[CNK_STORE_DATE_BYTES];
    cnk_store_date_http(c->time_ms, date);
    if (c->body) cnk_lines_add(l, "x-ms-blob-type: BlockBlob");
    cnk_lines_add(l, "x-ms-date: %s", date);
    if (c->range[0]) cnk_lines_add(l, "x-ms-range: %s", c->range);
    cnk_lines_add(l, "x-ms-version: " VERSION);
    const int rc = b->options.azure.key[0] ? sign_with_key(b, c, l) : 0;
    if (keys->session_token[0]) cnk_lines_add(l, "authorization: Bearer %s", keys->session_token);
    if (c->body) cnk_lines_add(l, "content-md5: %s", c->mark);
    if (c->only_new) cnk_lines_add(l, "if-none-match: *");
    return rc;
}

/* A wrong clock has the same code as a wrong key. The answer's date tells them apart. */
static cnk_verdict judge(const cnk_bucket_call *c, const cnk_answer *a, cnk_said *ret_said) {
    cnk_answers_error(a->text.data, a->text.len, ret_said);
    ret_said->message[strcspn(ret_said->message, "\r\n")] = '\0'; /* the request's id and time follow */
    if (strcmp(ret_said->code, "AuthenticationFailed") == 0 && a->date_ms >= 0 &&
        llabs(a->date_ms - c->time_ms) > SKEW_MS)
        return cnk_verdict_of(a->status, "RequestTimeTooSkewed");
    return cnk_verdict_of_azure(a->status, ret_said->code);
}

const cnk_dialect cnk_dialect_azure = {.scheme = "az",
                                       .bucket_variable = "AZURE_CONTAINER",
                                       .name_max = 63,
                                       .trims_dots = true,
                                       .open = azure_open,
                                       .prepare = prepare,
                                       .sign = sign,
                                       .judge = judge,
                                       .read_page = cnk_answers_blobs};
