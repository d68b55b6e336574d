/* Opens the store that a URL names; what the configuration says about stores. */
#include "storage/store/store.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/error.h"
#include "storage/store/handle.h"
#include "storage/store/internal.h"

enum { TIMEOUT_MS = 60000, PAUSE_MIN_MS = 100, PAUSE_MAX_MS = 10000 };

static const struct service {
    const char *backend, *scheme; /* a URL may begin with either */
    const cnk_dialect *dialect;
    cnk_conf_id bucket, prefix;
} services[] = {{"s3", "s3", &cnk_dialect_s3, CNK_CONF_S3_BUCKET, CNK_CONF_S3_PREFIX},
                {"gcs", "gs", &cnk_dialect_gcs, CNK_CONF_GCS_BUCKET, CNK_CONF_GCS_PREFIX},
                {"azure", "az", &cnk_dialect_azure, CNK_CONF_AZURE_CONTAINER, CNK_CONF_AZURE_PREFIX}};

static const struct service *service_named(const char *name) {
    for (size_t i = 0; i < sizeof services / sizeof *services; i++)
        if (strcmp(services[i].backend, name) == 0 || strcmp(services[i].scheme, name) == 0) return &services[i];
    return NULL;
}

static const struct service *service_of(const char *url) {
    char scheme[8] = "";
    const char *end = strstr(url, "://");
    if (end && (size_t)(end - url) < sizeof scheme) memcpy(scheme, url, (size_t)(end - url));
    return service_named(scheme);
}

void cnk_store_options_of(const cnk_conf *conf, cnk_store_options *ret_options) {
    static const char *const encryptions[] = {"", "AES256", "aws:kms"}; /* in the order of s3.sse's choices */
    uint64_t rate = (uint64_t)cnk_conf_int(conf, CNK_CONF_STORE_RATE);
    if (rate > 0 && rate < CNK_STORE_RATE_MIN) rate = CNK_STORE_RATE_MIN;
    *ret_options = (cnk_store_options){.endpoint = cnk_conf_text(conf, CNK_CONF_S3_ENDPOINT),
                                       .region = cnk_conf_text(conf, CNK_CONF_S3_REGION),
                                       .ca_file = cnk_conf_text(conf, CNK_CONF_S3_CA_FILE),
                                       .path_style = cnk_conf_bool(conf, CNK_CONF_S3_PATH_STYLE),
                                       .plain = cnk_conf_bool(conf, CNK_CONF_S3_DISABLE_SSL),
                                       .access_key = cnk_conf_text(conf, CNK_CONF_S3_ACCESS_KEY),
                                       .secret_key = cnk_conf_text(conf, CNK_CONF_S3_SECRET_KEY),
                                       .session_token = cnk_conf_text(conf, CNK_CONF_S3_SESSION_TOKEN),
                                       .ca_bundle = cnk_conf_text(conf, CNK_CONF_S3_CA_BUNDLE),
                                       .sse = encryptions[cnk_conf_int(conf, CNK_CONF_S3_SSE)],
                                       .sse_key_id = cnk_conf_text(conf, CNK_CONF_S3_SSE_KEY),
                                       .content_md5 = cnk_conf_bool(conf, CNK_CONF_S3_CONTENT_MD5),
                                       .role_arn = cnk_conf_text(conf, CNK_CONF_S3_ROLE_ARN),
                                       .role_session = cnk_conf_text(conf, CNK_CONF_S3_ROLE_SESSION),
                                       .identity_token_file = cnk_conf_text(conf, CNK_CONF_S3_IDENTITY_FILE),
                                       .sts_endpoint = cnk_conf_text(conf, CNK_CONF_S3_STS_ENDPOINT),
                                       .container_uri = cnk_conf_text(conf, CNK_CONF_S3_CONTAINER_URI),
                                       .container_path = cnk_conf_text(conf, CNK_CONF_S3_CONTAINER_PATH),
                                       .container_endpoint = cnk_conf_text(conf, CNK_CONF_S3_CONTAINER_ENDPOINT),
                                       .container_token = cnk_conf_text(conf, CNK_CONF_S3_CONTAINER_TOKEN),
                                       .container_token_file = cnk_conf_text(conf, CNK_CONF_S3_CONTAINER_TOKEN_FILE),
                                       .metadata_endpoint = cnk_conf_text(conf, CNK_CONF_S3_METADATA_ENDPOINT),
                                       .metadata_disabled = cnk_conf_bool(conf, CNK_CONF_S3_METADATA_DISABLED),
                                       .gcs.endpoint = cnk_conf_text(conf, CNK_CONF_GCS_ENDPOINT),
                                       .gcs.credentials_file = cnk_conf_text(conf, CNK_CONF_GCS_CREDENTIALS),
                                       .gcs.metadata_host = cnk_conf_text(conf, CNK_CONF_GCS_METADATA_HOST),
                                       .gcs.metadata_disabled = cnk_conf_bool(conf, CNK_CONF_GCS_METADATA_DISABLED),
                                       .azure.endpoint = cnk_conf_text(conf, CNK_CONF_AZURE_ENDPOINT),
                                       .azure.account = cnk_conf_text(conf, CNK_CONF_AZURE_ACCOUNT),
                                       .azure.key = cnk_conf_text(conf, CNK_CONF_AZURE_KEY),
                                       .azure.sas = cnk_conf_text(conf, CNK_CONF_AZURE_SAS),
                                       .azure.tenant = cnk_conf_text(conf, CNK_CONF_AZURE_TENANT),
                                       .azure.client = cnk_conf_text(conf, CNK_CONF_AZURE_CLIENT),
                                       .azure.client_secret = cnk_conf_text(conf, CNK_CONF_AZURE_CLIENT_SECRET),
                                       .azure.token_file = cnk_conf_text(conf, CNK_CONF_AZURE_TOKEN_FILE),
                                       .azure.authority = cnk_conf_text(conf, CNK_CONF_AZURE_AUTHORITY),
                                       .azure.metadata_endpoint = cnk_conf_text(conf, CNK_CONF_AZURE_METADATA_ENDPOINT),
                                       .azure.emulator = cnk_conf_bool(conf, CNK_CONF_AZURE_EMULATOR),
                                       .azure.metadata_disabled = cnk_conf_bool(conf, CNK_CONF_AZURE_METADATA_DISABLED),
                                       .upload_bytes_per_s = rate,
                                       .timeout_ms = TIMEOUT_MS,
                                       .pause_min_ms = PAUSE_MIN_MS,
                                       .pause_max_ms = PAUSE_MAX_MS};
}

int cnk_store_url_of(const cnk_conf *conf, char *ret_url, size_t size) {
    int len;
    const struct service *s = service_named(cnk_conf_text(conf, CNK_CONF_STORE_BACKEND));
    const char *url = cnk_conf_text(conf, CNK_CONF_STORE_URL);
    if (!url[0]) url = cnk_conf_text(conf, CNK_CONF_RECOVER_FROM);
    if (url[0])
        len = snprintf(ret_url, size, "%s", url);
    else if (s)
        len = snprintf(ret_url, size, "%s://%s/%s", s->scheme, cnk_conf_text(conf, s->bucket),
                       cnk_conf_text(conf, s->prefix));
    else
        len = snprintf(ret_url, size, "%s", cnk_conf_text(conf, CNK_CONF_LOCAL_STORAGE_PATH));
    return len < (int)size ? 0 : CHRONIK_ETOOLARGE;
}

bool cnk_store_wanted(const cnk_conf *conf) {
    return cnk_conf_text(conf, CNK_CONF_STORE_URL)[0] || cnk_conf_text(conf, CNK_CONF_RECOVER_FROM)[0] ||
           service_named(cnk_conf_text(conf, CNK_CONF_STORE_BACKEND)) ||
           cnk_conf_source_of(conf, CNK_CONF_LOCAL_STORAGE_PATH) != CNK_CONF_FROM_DEFAULT;
}

static int open_directory(const char *path, const cnk_store_options *options, chronik_error *err,
                          cnk_store *ret_store) {
    int rc = cnk_store_local_open(path, err, ret_store);
    if (!rc && options->times_reads && (rc = cnk_store_time_reads(ret_store, options, err)) != 0)
        cnk_store_close(ret_store);
    return rc;
}

static int open_named(const char *url, const cnk_store_options *options, chronik_error *err, cnk_store *ret_store) {
    const struct service *s = service_of(url);
    if (s) return cnk_bucket_open(s->dialect, url + strcspn(url, ":") + 3, options, err, ret_store);
    if (strncmp(url, "file:///", 8) == 0) return open_directory(url + 7, options, err, ret_store);
    if (strstr(url, "://") || !url[0])
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "'%s' is no store: it is like s3://bucket/prefix, gs://bucket/prefix, az://container/prefix, "
                         "file:///directory, or a path",
                         url);
    return open_directory(url, options, err, ret_store);
}

/* A store that the host has opened is opened again: with its own keys, and the caller's limits. So a stop can interrupt it. */
static int open_host(cnk_store_options *options, chronik_error *err, cnk_store *ret_store) {
    const cnk_store_options caller = *options;
    if (!caller.host)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "the store 'host:' exists only in a node that got it from chronik_node_store_set");
    const char *url = cnk_store_handle_url(caller.host, options);
    if (!url) return cnk_store_handle_view(caller.host, caller.given_up, err, ret_store);
    if (caller.upload_bytes_per_s > 0) options->upload_bytes_per_s = caller.upload_bytes_per_s;
    options->timeout_ms = caller.timeout_ms;
    options->times_reads = caller.times_reads;
    options->given_up = caller.given_up;
    options->tell = caller.tell;
    options->tell_arg = caller.tell_arg;
    return open_named(url, options, err, ret_store);
}

int cnk_store_open(const char *url, const cnk_store_options *options, chronik_error *err, cnk_store *ret_store) {
    cnk_store_options o = *options;
    int rc = strcmp(url, CNK_STORE_HOST_URL) == 0 ? open_host(&o, err, ret_store) : open_named(url, &o, err, ret_store);
    if (!rc && o.upload_bytes_per_s > 0 && (rc = cnk_pace(ret_store, &o, err)) != 0) cnk_store_close(ret_store);
    return rc;
}

void cnk_store_close(cnk_store *store) {
    if (store->free) store->free(store->self);
    *store = (cnk_store){0};
}

const char *cnk_store_kind(const char *url) {
    const struct service *s = service_of(url);
    if (strcmp(url, CNK_STORE_HOST_URL) == 0) return "host";
    return s ? s->backend : "directory";
}
