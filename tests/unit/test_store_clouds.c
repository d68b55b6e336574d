/* Google Cloud Storage and Azure against prepared answers: where tokens come from, and answers that the emulators never give. Every
 * endpoint is the mock. */
#include <mbedtls/base64.h>
#include <mbedtls/pk.h>

#include "storage/store/bucket.h"
#include "store_mock.h"

#define SAYS(status, body) "HTTP/1.1 " status " X\r\nConnection: close\r\n\r\n" body
#define DONE SAYS("200", "")
#define TOKEN(text, seconds) SAYS("200", "{\"access_token\":\"" text "\",\"expires_in\":" seconds "}")
#define ITEMS(more) SAYS("200", "{\"kind\":\"storage#objects\"" more "}")
#define ITEM(name) ",\"items\":[{\"name\":\"" name "\",\"size\":\"7\",\"timeCreated\":\"2026-01-01T00:00:00.1Z\"}]"
#define BLOBS(blobs, marker)                                                                                           \
    SAYS("200", "<EnumerationResults><Blobs>" blobs "</Blobs><NextMarker>" marker "</NextMarker></"                    \
                "EnumerationResults>")
#define BLOB(name)                                                                                                     \
    "<Blob><Name>" name "</Name><Properties><Last-Modified>Thu, 01 Jan 2026 00:00:00 "                                 \
    "GMT</Last-Modified><Content-Length>7</Content-Length></Properties></Blob>"
#define ANSWERS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define CONTAINS(text, part) ck_assert_msg(strstr(text, part), "no '%s' in: %.2000s", part, text)

static chronik_error err;
static cnk_conf *conf;
static cnk_store_options o;
static cnk_store store;
static mock m;
static char path[64];

static void begin(const char *const *answers) {
    mock_start(&m, answers, false);
    err = (chronik_error)CHRONIK_ERROR_INIT;
    ck_assert_int_eq(cnk_conf_new(&conf), 0);
    cnk_store_options_of(conf, &o);
    o.gcs.endpoint = o.azure.endpoint = o.azure.authority = o.azure.metadata_endpoint = m.url;
    o.gcs.metadata_host = m.url + strlen("http://");
    o.azure.account = "account";
    o.pause_min_ms = o.pause_max_ms = 1;
}

static void open_store(const char *url) { ck_assert_msg(cnk_store_open(url, &o, &err, &store) == 0, "%s", err.text); }

static int remove_key(void) { return store.ops->remove(store.self, "k", &err); }

static void end(int requests) {
    cnk_store_close(&store);
    cnk_conf_free(conf);
    if (path[0]) unlink(path);
    path[0] = '\0';
    ck_assert_int_eq(mock_stop(&m), requests);
}

static const char *file_of(const char *text) {
    snprintf(path, sizeof path, "/tmp/chronik-token-XXXXXX");
    const int fd = mkstemp(path);
    ck_assert_int_ge(dprintf(fd, "%s\n", text), 1);
    close(fd);
    return path;
}

static void use_account(const char *members) {
    char text[4096];
    snprintf(text, sizeof text, "{\n\"token_uri\": \"%s/token\",\n%s}", m.url, members);
    o.gcs.credentials_file = file_of(text);
    open_store("gs://bucket");
}

/* ---- tokens ------------------------------------------------------------------------------------------------------ */

static size_t decode_part(const char *part, uint8_t ret_bytes[512]) {
    uint8_t text[600];
    size_t n = 0, len = 0;
    for (; part[n] && part[n] != '.'; n++) text[n] = (uint8_t)(part[n] == '-' ? '+' : part[n] == '_' ? '/' : part[n]);
    while (n % 4) text[n++] = '=';
    ck_assert_int_eq(mbedtls_base64_decode(ret_bytes, 511, &len, text, n), 0);
    ret_bytes[len] = 0;
    return len;
}

START_TEST(a_service_account_signs_its_request) {
    uint8_t pem[2048], bytes[512], hash[32];
    mbedtls_pk_context key;
    cnk_writer members;
    mbedtls_pk_init(&key);
    ck_assert_int_eq(mbedtls_pk_setup(&key, mbedtls_pk_info_from_type(MBEDTLS_PK_RSA)), 0);
    ck_assert_int_eq(mbedtls_rsa_gen_key(mbedtls_pk_rsa(key), cnk_store_random, NULL, 1024, 65537), 0);
    ck_assert_int_eq(mbedtls_pk_write_key_pem(&key, pem, sizeof pem), 0);
    cnk_writer_growing(&members, 0);
    cnk_sign_add(&members, "\"type\":\"service_account\",\"client_email\":\"a@b.example\",\"private_key\":");
    cnk_json_write(&members, pem, strlen((char *)pem));
    cnk_write_u8(&members, 0);
    begin(ANSWERS(TOKEN("one", "3599"), DONE, DONE));
    use_account((char *)members.data);
    for (int i = 0; i < 2; i++) ck_assert_int_eq(remove_key(), 0);
    end(3);
    CONTAINS(m.requests[0], "\r\n\r\ngrant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=");
    CONTAINS(m.requests[2], "\r\nauthorization: Bearer one\r\n");
    const char *jwt = strrchr(m.requests[0], '=') + 1, *dot = strrchr(jwt, '.');
    ck_assert_ptr_null(strpbrk(jwt, "+/"));
    decode_part(strchr(jwt, '.') + 1, bytes);
    CONTAINS((char *)bytes, "{\"iss\":\"a@b.example\",\"scope\":");
    ck_assert_int_eq(
        mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), (const uint8_t *)jwt, (size_t)(dot - jwt), hash), 0);
    const size_t len = decode_part(dot + 1, bytes);
    ck_assert_int_eq(mbedtls_pk_verify(&key, MBEDTLS_MD_SHA256, hash, sizeof hash, bytes, len), 0);
    mbedtls_pk_free(&key);
    cnk_writer_free(&members);
}
END_TEST

START_TEST(a_user_sends_a_refresh_token) {
    begin(ANSWERS(SAYS("400", "{\"error\":\"invalid_grant\",\"error_description\":\"revoked\"}"), TOKEN("one", "3599"),
                  DONE));
    use_account("\"type\":\"authorized_user\",\"client_id\":\"i\",\"client_secret\":\"s\",\"refresh_token\":\"1//r\"");
    ck_assert_int_eq(remove_key(), CHRONIK_EACCES);
    CONTAINS(err.text, "invalid_grant revoked");
    ck_assert_int_eq(remove_key(), 0);
    end(3);
    CONTAINS(m.requests[1], "grant_type=refresh_token&client_id=i&client_secret=s&refresh_token=1%2F%2Fr");
}
END_TEST

START_TEST(a_bad_file_is_explained) {
    static const char *const cases[][2] = {
        {"\"type\":\"external_account\"", "must be service_account or"},
        {"\"type\":\"service_account\",\"client_email\":\"a\",\"private_key\":\"b\"", "an RSA private_key"},
        {"]", "as JSON"}};
    begin(ANSWERS(DONE));
    use_account(cases[_i][0]);
    ck_assert_int_eq(remove_key(), CHRONIK_EACCES);
    CONTAINS(err.text, cases[_i][1]);
    end(0);
}
END_TEST

START_TEST(a_machines_token_is_renewed_before_its_end_and_when_refused) {
    begin(ANSWERS(TOKEN("one", "299"), DONE, TOKEN("two", "\"3599\""),
                  SAYS("401", "<Error><Code>InvalidAuthenticationInfo</Code></Error>"), TOKEN("three", "3599"), DONE));
    o.azure.client = "me";
    open_store(_i ? "az://bucket" : "gs://bucket");
    for (int i = 0; i < 2; i++) ck_assert_int_eq(remove_key(), 0);
    end(6);
    CONTAINS(m.requests[0],
             _i ? "&resource=https%3A%2F%2Fstorage.azure.com%2F&client_id=me " : "/service-accounts/default/token ");
    CONTAINS(m.requests[0], _i ? "\r\nMetadata: true\r\n" : "\r\nMetadata-Flavor: Google\r\n");
    CONTAINS(m.requests[3], "Bearer two\r\n");
    CONTAINS(m.requests[5], "Bearer three\r\n");
}
END_TEST

START_TEST(a_token_that_comes_late_is_waited_for) {
    begin(ANSWERS(SAYS("503", ""), "", SAYS("429", ""), SAYS("410", ""), SAYS("404", ""), TOKEN("one", "3599"), DONE));
    open_store(_i ? "az://bucket" : "gs://bucket");
    ck_assert_int_eq(remove_key(), _i ? 0 : CHRONIK_EACCES); /* Google's 404 means a machine without an account */
    end(_i ? 7 : 5);
}
END_TEST

START_TEST(an_application_sends_its_token_or_its_secret) {
    begin(ANSWERS(TOKEN("one", "3599"), DONE));
    o.azure.tenant = "us", o.azure.client = "me", o.azure.client_secret = "a&b";
    if (_i) o.azure.token_file = file_of("federated");
    open_store("az://bucket");
    ck_assert_int_eq(remove_key(), 0);
    end(2);
    CONTAINS(m.requests[0], "POST /us/oauth2/v2.0/token ");
    CONTAINS(m.requests[0],
             "grant_type=client_credentials&client_id=me&scope=https%3A%2F%2Fstorage.azure.com%2F.default&");
    CONTAINS(m.requests[0], _i ? "jwt-bearer&client_assertion=federated" : "&client_secret=a%26b");
    CONTAINS(m.requests[1], "Bearer one\r\n");
}
END_TEST

START_TEST(a_token_must_fit_a_header) {
    begin(ANSWERS(TOKEN("a\\r\\nb: c", "3599")));
    open_store("gs://bucket");
    ck_assert_int_eq(remove_key(), CHRONIK_EACCES);
    CONTAINS(err.text, "without a usable token");
    end(1);
}
END_TEST

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static void open_without_tokens(const char *url) {
    o.gcs.metadata_host = "", o.gcs.metadata_disabled = true, o.azure.key = "a2V5";
    open_store(url);
}

START_TEST(an_object_is_missing_only_where_the_store_says_so) {
    static const struct {
        const char *url, *answers[3];
        int error;
    } cases[] = {{"gs://bucket", {SAYS("404", "No such object: bucket/k")}, CHRONIK_ENOTFOUND},
                 {"gs://bucket", {SAYS("404", ""), ITEMS("")}, CHRONIK_ENOTFOUND},
                 {"gs://bucket", {SAYS("404", ""), ITEMS(ITEM("k2"))}, CHRONIK_ENOTFOUND},
                 {"gs://bucket", {SAYS("404", ""), ITEMS(ITEM("k"))}, CHRONIK_EAGAIN},
                 {"gs://bucket", {SAYS("404", ""), SAYS("404", "<html>")}, CHRONIK_EIO},
                 {"gs://bucket", {SAYS("404", ""), SAYS("200", "{}")}, CHRONIK_ECORRUPT},
                 {"az://bucket", {SAYS("404", "<Error><Code>BlobNotFound</Code></Error>")}, CHRONIK_ENOTFOUND},
                 {"az://bucket", {SAYS("404", "")}, CHRONIK_EIO}};
    begin(cases[_i].answers);
    open_without_tokens(cases[_i].url);
    ck_assert_int_eq(store.ops->get(store.self, "k", 0, NULL, 0, &err, NULL), cases[_i].error);
    end(cases[_i].answers[1] ? 2 : 1);
}
END_TEST

START_TEST(a_missing_object_ends_the_pause_after_a_refusal) {
    begin(ANSWERS(SAYS("404", "<Error><Code>ContainerNotFound</Code></Error>"),
                  SAYS("404", "<Error><Code>BlobNotFound</Code></Error>"), DONE));
    open_without_tokens("az://bucket");
    for (int i = 0; i < 2; i++) ck_assert_int_eq(remove_key(), CHRONIK_EACCES);
    ((cnk_bucket *)store.self)->rest_until_ns = 1; /* ten seconds later */
    for (int i = 0; i < 2; i++) ck_assert_int_eq(remove_key(), 0);
    end(3);
}
END_TEST

static int count_object(void *arg, const chronik_store_object *object) {
    ck_assert_str_eq(object->key, "b");
    ck_assert(object->length == 7 && object->time_ms / 1000 == 1767225600);
    ++*(int *)arg;
    return 0;
}

#define NEXT(token) ",\"nextPageToken\":\"" token "\""
START_TEST(a_list_goes_on_behind_an_empty_page_but_not_in_a_circle) {
    int count = 0;
    begin(
        _i ? ANSWERS(BLOBS(BLOB("p/a"), "1"), BLOBS("", "2!"), BLOBS(BLOB("p/b"), "3"), BLOBS("", "3"))
           : ANSWERS(ITEMS(ITEM("p/a") NEXT("1")), ITEMS(NEXT("2!")), ITEMS(ITEM("p/b") NEXT("3")), ITEMS(NEXT("3"))));
    open_without_tokens(_i ? "az://bucket/p" : "gs://bucket/p");
    ck_assert_int_eq(store.ops->list(store.self, "", "a", count_object, &count, &err), CHRONIK_ECORRUPT);
    CONTAINS(err.text, "does not go on");
    end(4);
    ck_assert_int_eq(count, 1);
    CONTAINS(m.requests[2], _i ? "&marker=2%21&" : "&pageToken=2%21 ");
}
END_TEST

START_TEST(azure_lists_a_folder_that_has_lost_its_dots) {
    int count = 0;
    begin(_i ? ANSWERS(BLOBS("", ""), BLOBS(BLOB("p/b"), "")) : ANSWERS(BLOBS(BLOB("p../b"), "")));
    open_without_tokens("az://bucket/p..");
    ck_assert_int_eq(store.ops->list(store.self, "", NULL, count_object, &count, &err), 0);
    end(1 + _i);
    ck_assert_int_eq(count, 1);
    CONTAINS(m.requests[_i], _i ? "&prefix=p%2F&" : "&prefix=p..%2F&");
}
END_TEST

START_TEST(azures_clock_counts) {
    const chronik_store_body body = cnk_store_body("abc", 3);
    begin(ANSWERS(
        "HTTP/1.1 403 X\r\nDate: Fri, 24 May 2013 00:30:00 GMT\r\n\r\n<Error><Code>AuthenticationFailed</Code></Error>",
        DONE));
    open_without_tokens("az://bucket");
    ck_assert_int_eq(store.ops->put(store.self, "k", &body, 1, &err), 0);
    end(2);
    CONTAINS(m.requests[1], "\r\nx-ms-date: Fri, 24 May 2013 00:");
    CONTAINS(m.requests[1], "\r\ncontent-md5: kAFQmDzST7DWlj99KOF/cg==\r\n"); /* RFC 1321, A.5 */
}
END_TEST

int main(void) {
    Suite *s = suite_create("store: GCS and Azure");
    TCase *tc = tcase_create("clouds");
    setenv("no_proxy", "*", 1);
    tcase_set_timeout(tc, 120);
    tcase_add_test(tc, a_service_account_signs_its_request);
    tcase_add_test(tc, a_user_sends_a_refresh_token);
    tcase_add_loop_test(tc, a_bad_file_is_explained, 0, 3);
    tcase_add_loop_test(tc, a_machines_token_is_renewed_before_its_end_and_when_refused, 0, 2);
    tcase_add_loop_test(tc, an_application_sends_its_token_or_its_secret, 0, 2);
    tcase_add_loop_test(tc, a_token_that_comes_late_is_waited_for, 0, 2);
    tcase_add_test(tc, a_token_must_fit_a_header);
    tcase_add_loop_test(tc, an_object_is_missing_only_where_the_store_says_so, 0, 8);
    tcase_add_loop_test(tc, a_list_goes_on_behind_an_empty_page_but_not_in_a_circle, 0, 2);
    tcase_add_test(tc, a_missing_object_ends_the_pause_after_a_refusal);
    tcase_add_loop_test(tc, azure_lists_a_folder_that_has_lost_its_dots, 0, 2);
    tcase_add_test(tc, azures_clock_counts);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
