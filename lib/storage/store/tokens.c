/* Where bearer tokens come from. The first source that is set is asked, and no other. credentials.c renews the tokens.
 *
 *     Google    a file: a service account, whose key signs a request (RFC 7523), or a user with a refresh token
 *               the metadata server: Compute Engine, GKE, Cloud Run
 *     Azure     an application with a federated token (AKS) or a secret
 *               the metadata service: a machine's managed identity */
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include <mbedtls/pk.h>
#include <mbedtls/version.h>

#include "platform/base/base64.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "storage/store/internal.h"

#define GOOGLE_TOKEN_URL "https://oauth2.googleapis.com/token"
#define GOOGLE_SCOPE "https://www.googleapis.com/auth/devstorage.read_write"
#define AZURE_RESOURCE "https://storage.azure.com/"

enum { ASSERTION_S = 3600, HASH_BYTES = 32, ENTROPY_BYTES_MAX = 256 };

int cnk_store_random(void *unused, uint8_t *ret_bytes, size_t len) {
    (void)unused;
    for (size_t at = 0; at < len; at += ENTROPY_BYTES_MAX)
        if (getentropy(ret_bytes + at, len - at < ENTROPY_BYTES_MAX ? len - at : ENTROPY_BYTES_MAX)) return -1;
    return 0;
}

/* Ends a request whose result was `rc`, and frees the answer. */
static int take(int rc, cnk_answer *answer, const char *who, chronik_error *err, cnk_keys *ret_keys) {
    if (!rc && cnk_answers_token(answer->text.data, answer->text.len, cnk_store_now_ms(), ret_keys))
        rc = cnk_error(err, CHRONIK_EACCES, 0, "%s answers without a usable token", who);
    cnk_answer_free(answer);
    return rc;
}

static int from_service(cnk_credentials *c, const char *url, const cnk_writer *form, chronik_error *err,
                        cnk_keys *ret_keys) {
    static const char who[] = "the token service";
    cnk_answer answer;
    if (!cnk_credentials_may_go(url)) return cnk_error(err, CHRONIK_EACCES, 0, "%s: credentials need https", url);
    const int rc = cnk_credentials_post(c, url, "accept: application/json", form, who, err, &answer);
    return take(rc, &answer, who, err, ret_keys);
}

static int from_machine(cnk_credentials *c, const char *url, const char *header, chronik_error *err,
                        cnk_keys *ret_keys) {
    static const char who[] = "the machine's metadata service";
    cnk_answer answer;
    const int rc = cnk_credentials_ask_near(c, "GET", url, header, who, err, &answer);
    return take(rc, &answer, who, err, ret_keys);
}

static int no_source(const cnk_credentials *c, chronik_error *err) {
    return cnk_error(err, CHRONIK_EACCES, 0, "there are no credentials for the store: set %s", c->source->variables);
}

/* ---- Google ----------------------------------------------------------------------------------------------------- */

/* Appends the RS256 signature of the text from `from` on. False: the key is no private RSA key. */
static bool add_signature(cnk_writer *out, size_t from, const char *pem) {
    uint8_t hash[HASH_BYTES], signature[MBEDTLS_PK_SIGNATURE_MAX_SIZE];
    size_t len = 0;
    mbedtls_pk_context key;
    mbedtls_pk_init(&key);
    int rc = mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), out->data + from, out->len - from, hash);
#if MBEDTLS_VERSION_NUMBER >= 0x03000000
    if (!rc) rc = mbedtls_pk_parse_key(&key, (const uint8_t *)pem, strlen(pem) + 1, NULL, 0, cnk_store_random, NULL);
    if (!rc)
        rc = mbedtls_pk_sign(&key, MBEDTLS_MD_SHA256, hash, sizeof hash, signature, sizeof signature, &len,
                             cnk_store_random, NULL);
#else
    if (!rc) rc = mbedtls_pk_parse_key(&key, (const uint8_t *)pem, strlen(pem) + 1, NULL, 0);
    if (!rc) rc = mbedtls_pk_sign(&key, MBEDTLS_MD_SHA256, hash, sizeof hash, signature, &len, cnk_store_random, NULL);
#endif
    const bool good = !rc && mbedtls_pk_can_do(&key, MBEDTLS_PK_RSA);
    mbedtls_pk_free(&key);
    cnk_sign_add(out, ".");
    if (good) cnk_base64_write(out, CNK_BASE64_URL, signature, len);
    return good;
}

/* A JSON Web Token. False: the account lacks its address or its key. A lack of memory is the form's error. */
static bool add_assertion(cnk_writer *form, const cnk_json_value *account) {
    static const char header[] = "{\"alg\":\"RS256\",\"typ\":\"JWT\"}";
    const char *email = cnk_answers_member(account, "client_email");
    const int64_t now_s = cnk_store_now_ms() / 1000;
    const size_t from = form->len;
    char room[1023];
    cnk_writer claims;
    cnk_writer_fixed(&claims, room, sizeof room);
    cnk_json_object(&claims, NULL);
    cnk_json_string(&claims, "iss", email);
    cnk_json_string(&claims, "scope", GOOGLE_SCOPE);
    cnk_json_string(&claims, "aud", GOOGLE_TOKEN_URL);
    cnk_json_int(&claims, "iat", now_s);
    cnk_json_int(&claims, "exp", now_s + ASSERTION_S);
    cnk_json_object_end(&claims);
    if (!email[0] || strpbrk(email, "\"\\") || claims.error) return false;
    cnk_base64_write(form, CNK_BASE64_URL, header, sizeof header - 1);
    cnk_sign_add(form, ".");
    cnk_base64_write(form, CNK_BASE64_URL, claims.data, claims.len);
    return form->error || add_signature(form, from, cnk_answers_member(account, "private_key"));
}

static int from_account(cnk_credentials *c, const cnk_json_value *account, chronik_error *err, cnk_keys *ret_keys) {
    const char *path = c->options->gcs.credentials_file;
    const char *type = cnk_answers_member(account, "type"), *url = cnk_answers_member(account, "token_uri");
    cnk_writer form;
    int rc = 0;
    cnk_writer_growing(&form, 0);
    if (strcmp(type, "service_account") == 0) {
        cnk_sign_field(&form, "grant_type=", "urn:ietf:params:oauth:grant-type:jwt-bearer");
        cnk_sign_add(&form, "&assertion=");
        if (!add_assertion(&form, account))
            rc = cnk_error(err, CHRONIK_EACCES, 0, "%s: a service account needs a client_email and an RSA private_key",
                           path);
    } else if (strcmp(type, "authorized_user") == 0) {
        cnk_sign_field(&form, "grant_type=refresh_token&client_id=", cnk_answers_member(account, "client_id"));
        cnk_sign_field(&form, "&client_secret=", cnk_answers_member(account, "client_secret"));
        cnk_sign_field(&form, "&refresh_token=", cnk_answers_member(account, "refresh_token"));
    } else {
        rc = cnk_error(err, CHRONIK_EACCES, 0,
                       "%s: the type is '%.40s', but must be service_account or authorized_user", path, type);
    }
    if (!rc) rc = from_service(c, url[0] ? url : GOOGLE_TOKEN_URL, &form, err, ret_keys);
    cnk_writer_free(&form);
    return rc;
}

/* The file is read for each token, so it can be replaced while the node runs. */
static int from_file(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    const char *path = c->options->gcs.credentials_file;
    const cnk_json_value *account = NULL;
    char text[CNK_KEYS_FILE_MAX];
    cnk_arena arena;
    int rc = cnk_credentials_read(path, false, err, text);
    if (rc) return rc;
    if (cnk_answers_json(text, strlen(text), &arena, &account))
        rc = cnk_error(err, CHRONIK_EACCES, 0, "%s: the credentials cannot be read as JSON", path);
    else
        rc = from_account(c, account, err, ret_keys);
    cnk_arena_free(&arena);
    return rc;
}

static int fetch_google(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    const cnk_store_options *o = c->options;
    char url[CNK_KEYS_URL_MAX];
    if (o->gcs.credentials_file[0]) return from_file(c, err, ret_keys);
    if (o->gcs.metadata_disabled) return no_source(c, err);
    snprintf(url, sizeof url, "http://%s/computeMetadata/v1/instance/service-accounts/default/token",
             o->gcs.metadata_host[0] ? o->gcs.metadata_host : "169.254.169.254");
    return from_machine(c, url, "Metadata-Flavor: Google", err, ret_keys);
}

const cnk_keys_source cnk_keys_of_google = {"GOOGLE_APPLICATION_CREDENTIALS", fetch_google, cnk_answers_error_json};

/* ---- Azure ------------------------------------------------------------------------------------------------------ */

static int from_application(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    const cnk_store_options *o = c->options;
    const char *authority = o->azure.authority;
    char token[CNK_KEYS_FILE_MAX] = "", url[CNK_KEYS_URL_MAX];
    cnk_writer form;
    if (!o->azure.tenant[0] || !o->azure.client[0] || !authority[0])
        return cnk_error(err, CHRONIK_EACCES, 0,
                         "an application needs AZURE_TENANT_ID, AZURE_CLIENT_ID and an authority");
    int rc = o->azure.token_file[0] ? cnk_credentials_read(o->azure.token_file, true, err, token) : 0;
    if (rc) return rc;
    snprintf(url, sizeof url, "%s%s%s%s/oauth2/v2.0/token", strstr(authority, "://") ? "" : "https://", authority,
             authority[strlen(authority) - 1] == '/' ? "" : "/", o->azure.tenant);
    cnk_writer_growing(&form, 0);
    cnk_sign_field(&form, "grant_type=client_credentials&client_id=", o->azure.client);
    cnk_sign_field(&form, "&scope=", AZURE_RESOURCE ".default");
    if (o->azure.token_file[0]) {
        cnk_sign_field(&form, "&client_assertion_type=", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
        cnk_sign_field(&form, "&client_assertion=", token);
    } else {
        cnk_sign_field(&form, "&client_secret=", o->azure.client_secret);
    }
    rc = from_service(c, url, &form, err, ret_keys);
    cnk_writer_free(&form);
    return rc;
}

static int fetch_azure(cnk_credentials *c, chronik_error *err, cnk_keys *ret_keys) {
    const cnk_store_options *o = c->options;
    cnk_writer url;
    if (o->azure.token_file[0] || o->azure.client_secret[0]) return from_application(c, err, ret_keys);
    if (o->azure.metadata_disabled) return no_source(c, err);
    cnk_writer_growing(&url, 0);
    cnk_sign_add(&url, o->azure.metadata_endpoint);
    cnk_sign_field(&url, "/metadata/identity/oauth2/token?api-version=2018-02-01&resource=", AZURE_RESOURCE);
    if (o->azure.client[0]) cnk_sign_field(&url, "&client_id=", o->azure.client);
    cnk_write_u8(&url, 0);
    const int rc = url.error ? cnk_error(err, url.error, 0, "out of memory")
                             : from_machine(c, (const char *)url.data, "Metadata: true", err, ret_keys);
    cnk_writer_free(&url);
    return rc;
}

const cnk_keys_source cnk_keys_of_azure = {"AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN", fetch_azure,
                                           cnk_answers_error_json};
