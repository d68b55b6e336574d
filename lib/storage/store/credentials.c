/* The renewal of keys and tokens, and where the keys of S3 come from. The first of these that is set is asked, and no other:
 *
 *     options           an access key and a secret one; they do not end
 *     web identity      a token in a file, for which the security service (STS) gives keys to a role: Kubernetes
 *     container         an agent at an address that the environment names: ECS, EKS
 *     machine           the metadata service of EC2, version 2 (a token comes first)
 *
 * Keys that end are renewed five minutes before. One thread does that; meanwhile the others go on with the old ones, and wait only
 * where these have ended. */
#include <stdio.h>
#include <string.h>

#include <chronik/io.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/text_file.h"
#include "platform/io/posix.h"
#include "storage/store/internal.h"

enum {
    RENEW_MS = 300000,
    REST_MS = 30000,
    ASK_MS = 10000,
    NEAR_CONNECT_MS = 2000,
    FILE_MAX = CNK_KEYS_FILE_MAX,
    URL_MAX = CNK_KEYS_URL_MAX
};

void cnk_credentials_init(cnk_credentials *c, const cnk_store_options *options, cnk_transfer *transfer) {
    *c = (cnk_credentials){.options = options, .transfer = transfer};
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->fetched, NULL);
}

void cnk_credentials_free(cnk_credentials *c) {
    pthread_cond_destroy(&c->fetched);
    pthread_mutex_destroy(&c->mutex);
}

/* ---- asking ----------------------------------------------------------------------------------------------------- */

/* The failures that the services' owners call temporary. Azure's metadata service answers 404 or 410 while it is updated. */
static bool may_pass(const cnk_credentials *c, const cnk_request *request, int status, const char *code) {
    if (status == 404) return request->direct && c->source == &cnk_keys_of_azure;
    if (status == 400) return strcmp(code, "IDPCommunicationError") == 0 || strcmp(code, "Throttling") == 0;
    return status == 408 || status == 410 || status == 429 || status >= 500;
}

/* One try; the bucket repeats it after EAGAIN. The file of authorities is the bucket's, and its service for keys may be a public one. */
static int ask(cnk_credentials *c, cnk_request *request, const char *who, chronik_error *err, cnk_answer *ret_answer) {
    request->timeout_ms = c->options->timeout_ms < ASK_MS ? c->options->timeout_ms : ASK_MS;
    request->trusts_system = true;
    request->given_up = c->options->given_up;
    const int rc = cnk_transfer_run(c->transfer, request, ret_answer);
    if (rc == CHRONIK_EAGAIN)
        return cnk_error(err, rc, 0, "there are no keys for the bucket (%s), and %s does not answer: %s",
                         c->source->variables, who, ret_answer->why);
    if (rc) return cnk_error(err, rc, 0, "%s cannot be asked for keys: %s", who, chronik_strerror(rc));
    if (ret_answer->status == 200) return 0;
    cnk_said said;
    c->source->read_error(ret_answer->text.data, ret_answer->text.len, &said);
    return cnk_error(err, may_pass(c, request, ret_answer->status, said.code) ? CHRONIK_EAGAIN : CHRONIK_EACCES, 0,
                     "%s gives no keys for the bucket: status %d %s %s", who, ret_answer->status, said.code,
                     said.message);
}

int cnk_credentials_post(cnk_credentials *c, const char *url, const char *accept, const cnk_writer *form,
                         const char *who, chronik_error *err, cnk_answer *ret_answer) {
    const char *const headers[] = {"content-type: application/x-www-form-urlencoded", accept, NULL};
    *ret_answer = (cnk_answer){0};
    if (form->error) return cnk_error(err, form->error, 0, "out of memory");
    const chronik_store_body body = cnk_store_body(form->data, form->len);
    cnk_request request = {.method = "POST", .url = url, .headers = headers, .body = &body};
    return ask(c, &request, who, err, ret_answer);
}

int cnk_credentials_ask_near(cnk_credentials *c, const char *method, const char *url, const char *header,
                             const char *who, chronik_error *err, cnk_answer *ret_answer) {
    const char *const headers[] = {header, NULL};
    cnk_request request = {
        .method = method, .url = url, .headers = headers, .connect_ms = NEAR_CONNECT_MS, .direct = true};
    return ask(c, &request, who, err, ret_answer);
}

static int bad_answer(const char *who, chronik_error *err) {
    return cnk_error(err, CHRONIK_EACCES, 0, "%s gives no keys for the bucket: its answer has none", who);
}

/* Converts a file to UTF-8 in place. Returns its new length, or FILE_MAX if it does not fit, or an error. */
static int64_t convert(const char *path, size_t len, chronik_error *err, char text[CNK_KEYS_FILE_MAX]) {
    char *decoded;
    const int rc = cnk_text_file_decode((cnk_text){text, len}, CNK_TEXT_REFUSED, path, err, &decoded, &len);
    if (rc) return rc;
    if (len < FILE_MAX) memcpy(text, decoded, len);
    cnk_free(decoded);
    return len < FILE_MAX ? (int64_t)len : FILE_MAX;
}

/* A missing file must not look like a missing object: EACCES. */
int cnk_credentials_read(const char *path, bool one_line, chronik_error *err, char ret_text[CNK_KEYS_FILE_MAX]) {
    cnk_posix_disk disk = {.buffered = true};
    chronik_error why = CHRONIK_ERROR_INIT;
    chronik_file *file = NULL;
    int64_t n = cnk_posix_disk_ops.open(&disk, path, CHRONIK_OPEN_READ, &why, &file);
    if (n == 0) n = cnk_posix_disk_ops.read(&disk, file, ret_text, FILE_MAX, 0, &why);
    cnk_posix_disk_ops.close(&disk, file);
    if (n > 0 && n < FILE_MAX) n = convert(path, (size_t)n, &why, ret_text);
    if (n < 0) return cnk_error_because(err, n == CHRONIK_ENOMEM ? CHRONIK_ENOMEM : CHRONIK_EACCES, &why);
    if (n == FILE_MAX)
        return cnk_error(err, CHRONIK_EACCES, 0, "%s: credentials may have %d bytes", path, FILE_MAX - 1);
    size_t len = (size_t)n;
    while (len > 0 && strchr(" \t\r\n", ret_text[len - 1])) len--;
    ret_text[len] = '\0';
    for (size_t i = 0; one_line && i < len; i++)
        if ((unsigned char)ret_text[i] < 0x20) return cnk_error(err, CHRONIK_EACCES, 0, "%s: this is no token", path);
    return 0;
}

/* ---- web identity ----------------------------------------------------------------------------------------------- */

static int from_identity(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    static const char who[] = "the security service (STS)";
    const cnk_store_options *o = c->options;
    char token[FILE_MAX], url[URL_MAX];
    cnk_answer answer = {0};
    cnk_writer form;
    int rc = cnk_credentials_read(o->identity_token_file, true, err, token);
    if (rc) return rc;
    if (o->sts_endpoint[0])
        snprintf(url, sizeof url, "%s", o->sts_endpoint);
    else
        snprintf(url, sizeof url, "https://sts.%s.%s/", o->region, cnk_sign_aws_domain(o->region));
    cnk_writer_growing(&form, 0);
    cnk_sign_field(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=", o->role_arn);
    cnk_sign_field(&form, "&RoleSessionName=", o->role_session[0] ? o->role_session : "chronik");
    cnk_sign_field(&form, "&WebIdentityToken=", token);
    rc = cnk_credentials_post(c, url, "accept: application/xml", &form, who, err, &answer);
    if (!rc && cnk_answers_keys_xml(answer.text.data, answer.text.len, ret_keys)) rc = bad_answer(who, err);
    cnk_answer_free(&answer);
    cnk_writer_free(&form);
    return rc;
}

/* ---- container -------------------------------------------------------------------------------------------------- */

bool cnk_credentials_may_go(const char *url) {
    static const char *const near[] = {"http://127.",          "http://localhost",      "http://[::1]",
                                       "http://169.254.170.2", "http://169.254.170.23", "http://[fd00:ec2::23]"};
    if (strncmp(url, "https://", 8) == 0) return true;
    if (strchr(url, '@')) return false; /* what comes before it is no host */
    for (size_t i = 0; i < sizeof near / sizeof *near; i++) {
        const size_t len = strlen(near[i]);
        if (strncmp(url, near[i], len) != 0) continue;
        if (i == 0) return strspn(url + len, "0123456789.") == strcspn(url + len, ":/"); /* a number, and no name */
        if (strchr(":/", url[len])) return true;                                         /* or the end */
    }
    return false;
}

static int from_container(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    static const char who[] = "the container's agent";
    const cnk_store_options *o = c->options;
    char token[FILE_MAX] = "", header[FILE_MAX + 32], url[URL_MAX];
    cnk_answer answer = {0};
    int rc = 0;
    if (o->container_path[0])
        snprintf(url, sizeof url, "%s%s", o->container_endpoint, o->container_path);
    else
        snprintf(url, sizeof url, "%s", o->container_uri);
    if (!cnk_credentials_may_go(url))
        return cnk_error(err, CHRONIK_EACCES, 0, "%s: keys are asked for over https alone, but on this machine", url);
    if (o->container_token_file[0])
        rc = cnk_credentials_read(o->container_token_file, true, err, token);
    else
        snprintf(token, sizeof token, "%s", o->container_token);
    if (rc) return rc;
    snprintf(header, sizeof header, "authorization: %s", token);
    rc = cnk_credentials_ask_near(c, "GET", url, token[0] ? header : NULL, who, err, &answer);
    if (!rc && cnk_keys_json((const char *)answer.text.data, answer.text.len, ret_keys)) rc = bad_answer(who, err);
    cnk_answer_free(&answer);
    return rc;
}

/* ---- machine ---------------------------------------------------------------------------------------------------- */

/* ret_text: the answer, which is one line. */
static int ask_machine(cnk_credentials *c, const char *method, const char *path, const char *header, chronik_error *err,
                       char *ret_text, size_t size) {
    static const char who[] = "the machine's metadata service";
    char url[URL_MAX];
    cnk_answer answer;
    const char *endpoint = c->options->metadata_endpoint;
    const bool has_slash = endpoint[0] && endpoint[strlen(endpoint) - 1] == '/';
    snprintf(url, sizeof url, "%s%s", endpoint, path + has_slash);
    int rc = cnk_credentials_ask_near(c, method, url, header, who, err, &answer);
    if (!rc && (answer.text.len == 0 || answer.text.len >= size)) rc = bad_answer(who, err);
    if (!rc) snprintf(ret_text, size, "%s", (const char *)answer.text.data);
    cnk_answer_free(&answer);
    return rc;
}

static int from_machine(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    char token[1024], header[1100], role[256], path[512], text[FILE_MAX];
    int rc = ask_machine(c, "PUT", "/latest/api/token", "x-aws-ec2-metadata-token-ttl-seconds: 300", err, token,
                         sizeof token);
    if (rc) return rc;
    snprintf(header, sizeof header, "x-aws-ec2-metadata-token: %.*s", (int)strcspn(token, "\r\n"), token);
    rc = ask_machine(c, "GET", "/latest/meta-data/iam/security-credentials/", header, err, role, sizeof role);
    if (rc) return rc;
    snprintf(path, sizeof path, "/latest/meta-data/iam/security-credentials/%.*s", (int)strcspn(role, "\r\n"), role);
    rc = ask_machine(c, "GET", path, header, err, text, sizeof text);
    if (!rc && cnk_keys_json(text, strlen(text), ret_keys)) rc = bad_answer("the machine's metadata service", err);
    return rc;
}

/* ---- renewing --------------------------------------------------------------------------------------------------- */

static int fetch(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    const cnk_store_options *o = c->options;
    if (o->access_key[0] && o->secret_key[0]) {
        *ret_keys = (cnk_keys){.end_ms = INT64_MAX};
        if (cnk_keys_set(ret_keys, "AccessKeyId", o->access_key) ||
            cnk_keys_set(ret_keys, "SecretAccessKey", o->secret_key) ||
            cnk_keys_set(ret_keys, "SessionToken", o->session_token))
            return cnk_error(err, CHRONIK_EACCES, 0, "the keys for the bucket are too long to be any");
        return 0;
    }
    if (o->role_arn[0] && o->identity_token_file[0]) return from_identity(c, err, ret_keys);
    if (o->container_path[0] || o->container_uri[0]) return from_container(c, err, ret_keys);
    if (!o->metadata_disabled) return from_machine(c, err, ret_keys);
    return cnk_error(err, CHRONIK_EACCES, 0, "there are no keys for the bucket: set S3_ACCESS_KEY and S3_SECRET_KEY");
}

const cnk_keys_source cnk_keys_of_aws = {"S3_ACCESS_KEY, S3_SECRET_KEY", fetch, cnk_answers_error};

/* Without the mutex, which the caller has. */
static void renew(cnk_credentials *c) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_keys keys;
    c->fetching = true;
    pthread_mutex_unlock(&c->mutex);
    const int rc = c->source->fetch(c, &why, &keys);
    pthread_mutex_lock(&c->mutex);
    c->fetching = false;
    /* Metadata services hand out the same token until shortly before its end. */
    const bool same = rc == 0 && strcmp(keys.access_key, c->keys.access_key) == 0 &&
                      strcmp(keys.session_token, c->keys.session_token) == 0;
    if (rc == 0) c->keys = keys;
    c->next_ms = rc || same ? cnk_store_now_ms() + REST_MS : 0;
    c->failure = rc;
    c->why = why;
    pthread_cond_broadcast(&c->fetched);
}

static bool valid(const cnk_credentials *c) { return cnk_store_now_ms() < c->keys.end_ms; }

static bool due(const cnk_credentials *c) {
    const int64_t now = cnk_store_now_ms();
    return now >= c->next_ms && now >= c->keys.end_ms - RENEW_MS;
}

int cnk_credentials_get(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    int rc = 0;
    if (!c->source) {
        *ret_keys = (cnk_keys){0};
        return 0;
    }
    pthread_mutex_lock(&c->mutex);
    bool failed = false; /* threads that wait share a failure, so that their timeouts do not add up */
    while (c->fetching && !valid(c) && !failed) {
        pthread_cond_wait(&c->fetched, &c->mutex);
        failed = c->failure != 0;
    }
    const bool old = valid(c); /* they will do for a while, if there are no new ones */
    if (old ? !c->fetching && due(c) : !failed) renew(c);
    if (!old && c->failure) rc = cnk_error_because(err, c->failure, &c->why);
    if (!rc) *ret_keys = c->keys;
    pthread_mutex_unlock(&c->mutex);
    return rc;
}

void cnk_credentials_refused(cnk_credentials *c) {
    pthread_mutex_lock(&c->mutex);
    c->keys.end_ms = 0;
    pthread_mutex_unlock(&c->mutex);
}
