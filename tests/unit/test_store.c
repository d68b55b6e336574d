/* store, without a store: signatures, times, keys, what answers mean, XML and JSON, and which hosts a test may reach. */
#include <arpa/inet.h>
#include <check.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#if __has_include(<curl/curl.h>)
#include <curl/curl.h>
#endif

#include "platform/base/mem.h"
#include "platform/io/library.h"
#include "storage/store/curl.h"
#include "storage/store/internal.h"

static chronik_error err;

/* ---- signatures --------------------------------------------------------------------------------------------------- */

#define NOTHING "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* The four examples of "Authenticating Requests: Using the Authorization Header" in the S3 API reference. */
START_TEST(signatures_are_those_that_aws_has_published) {
    static const struct {
        const char *method, *path, *query, *payload, *headers[8], *signature;
    } cases[] = {
        {"GET",
         "/test.txt",
         "",
         NOTHING,
         {"host: examplebucket.s3.amazonaws.com", "range: bytes=0-9", "x-amz-content-sha256: " NOTHING,
          "x-amz-date: 20130524T000000Z"},
         "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
        {"PUT",
         "/test%24file.text",
         "",
         "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
         {"date: Fri, 24 May 2013 00:00:00 GMT", "host: examplebucket.s3.amazonaws.com",
          "x-amz-content-sha256: 44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
          "x-amz-date: 20130524T000000Z", "x-amz-storage-class: REDUCED_REDUNDANCY"},
         "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
        {"GET",
         "/",
         "lifecycle=",
         NOTHING,
         {"host: examplebucket.s3.amazonaws.com", "x-amz-content-sha256: " NOTHING, "x-amz-date: 20130524T000000Z"},
         "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
        {"GET",
         "/",
         "max-keys=2&prefix=J",
         NOTHING,
         {"host: examplebucket.s3.amazonaws.com", "x-amz-content-sha256: " NOTHING, "x-amz-date: 20130524T000000Z"},
         "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char header[CNK_SIGN_MAX];
        const cnk_sign sign = {cases[i].method,  cases[i].path,          cases[i].query,
                               cases[i].headers, cases[i].payload,       "20130524T000000Z",
                               "us-east-1",      "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
        ck_assert_int_eq(cnk_sign_v4(&sign, header), 0);
        ck_assert_str_eq(strstr(header, "Signature=") + 10, cases[i].signature);
    }
}
END_TEST

START_TEST(what_is_too_long_to_be_signed_is_refused) {
    char header[CNK_SIGN_MAX], secret[600];
    memset(secret, 'x', sizeof secret - 1), secret[sizeof secret - 1] = '\0';
    const char *const headers[] = {"host: a", NULL};
    cnk_sign sign = {"GET", "/", "", headers, CNK_SIGN_UNSIGNED, "20130524T000000Z", "us-east-1", "A", secret};
    ck_assert_int_eq(cnk_sign_v4(&sign, header), CHRONIK_ETOOLARGE);
    sign.secret_key = "s", sign.region = secret;
    ck_assert_int_eq(cnk_sign_v4(&sign, header), CHRONIK_ETOOLARGE);
}
END_TEST

START_TEST(names_are_encoded) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_sign_encode(&w, "a/b c~=+\xc3\xa9", true);
    cnk_write_u8(&w, ' ');
    cnk_sign_encode(&w, "a/b", false);
    cnk_write_u8(&w, 0);
    ck_assert_str_eq((char *)w.data, "a/b%20c~%3D%2B%C3%A9 a%2Fb");
    cnk_writer_free(&w);
}
END_TEST

/* ---- times, keys, verdicts ---------------------------------------------------------------------------------------- */

START_TEST(times) {
    char text[CNK_STORE_TIME_BYTES];
    ck_assert_int_eq(cnk_store_time_iso("2013-05-24T00:00:01.5Z"), INT64_C(1369353601500));
    ck_assert_int_eq(cnk_store_time_iso("2013-05-24T00:00:01.123456Z"), INT64_C(1369353601123));
    ck_assert_int_eq(cnk_store_time_iso("2013-05-24T00:00:01Z"), INT64_C(1369353601000));
    ck_assert_int_eq(cnk_store_time_http("Fri, 24 May 2013 00:00:01 GMT"), INT64_C(1369353601000));
    cnk_store_time_amz(INT64_C(1369353601999), text);
    ck_assert_str_eq(text, "20130524T000001Z");
    static const char *const bad[] = {
        "", "2013-05-24", "2013-13-24T00:00:01Z", "2013-05-24T00:00:01", "2013-05-24T25:00:01Z", "x"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) ck_assert_int_eq(cnk_store_time_iso(bad[i]), -1);
    static const char *const none[] = {"", "Fri, 24 Mai 2013 00:00:01 GMT", "Fri, 24 anF 2013 00:00:01 GMT",
                                       "Fri, 24 May 2013 00:00:01 CET", "Friday, 24-May-13 00:00:01 GMT"};
    for (size_t i = 0; i < sizeof none / sizeof *none; i++) ck_assert_int_eq(cnk_store_time_http(none[i]), -1);
}
END_TEST

START_TEST(which_keys_are_possible) {
    char longest[CNK_STORE_KEY_MAX + 2];
    memset(longest, 'k', sizeof longest), longest[CNK_STORE_KEY_MAX] = '\0';
    const char *const good[] = {
        "a", "a/b.c", "...", "a/.b/..c", "segments/t/0/1-2.x", "\xc3\xa9 \xe2\x82\xac \xf0\x9f\x98\x80", longest};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        ck_assert_msg(cnk_store_key_check(good[i], &err) == 0, "%s", good[i]);
    longest[CNK_STORE_KEY_MAX] = 'k', longest[CNK_STORE_KEY_MAX + 1] = '\0';
    const char *const bad[] = {
        "",     "/a",       "a/",           "a//b",         "./a",      "a/../b",           "..",   "a\nb",
        "\x7f", "\xc0\xaf", "\xe0\x80\x80", "\xed\xa0\x80", "\xe2\x82", "\xf4\x90\x80\x80", "\xff", longest};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(cnk_store_key_check(bad[i], &err) == CHRONIK_EINVAL, "%s", bad[i]);
}
END_TEST

START_TEST(what_an_answer_means) {
    static const struct {
        int status;
        const char *code;
        int error;
        cnk_then then;
    } cases[] = {{200, "", 0, CNK_THEN_END},
                 {204, "", 0, CNK_THEN_END},
                 {412, "PreconditionFailed", CHRONIK_EEXIST, CNK_THEN_END},
                 {409, "ConditionalRequestConflict", CHRONIK_EAGAIN, CNK_THEN_AGAIN},
                 {503, "SlowDown", CHRONIK_EAGAIN, CNK_THEN_AGAIN},
                 {400, "TooManyRequests", CHRONIK_EAGAIN, CNK_THEN_AGAIN},
                 {429, "", CHRONIK_EAGAIN, CNK_THEN_AGAIN},
                 {500, "NobodyKnowsThis", CHRONIK_EAGAIN, CNK_THEN_AGAIN},
                 {501, "", CHRONIK_EUNSUPPORTED, CNK_THEN_END},
                 {404, "NoSuchKey", CHRONIK_ENOTFOUND, CNK_THEN_END},
                 {404, "NoSuchBucket", CHRONIK_EACCES, CNK_THEN_REST},
                 {404, "", CHRONIK_EIO, CNK_THEN_END}, /* a proxy's, perhaps: no object is missing for that */
                 {403, "RequestTimeTooSkewed", CHRONIK_EACCES, CNK_THEN_CLOCK},
                 {400, "ExpiredToken", CHRONIK_EACCES, CNK_THEN_KEYS},
                 {403, "", CHRONIK_EACCES, CNK_THEN_END},
                 {400, "XAmzContentChecksumMismatch", CHRONIK_ECORRUPT, CNK_THEN_END}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const cnk_verdict v = cnk_verdict_of(cases[i].status, cases[i].code);
        ck_assert_msg(v.error == cases[i].error && v.then == cases[i].then, "%d %s", cases[i].status, cases[i].code);
    }
}
END_TEST

START_TEST(pauses_grow_and_end_at_the_largest) {
    for (uint32_t tries = 0; tries < 70; tries++) {
        const uint32_t most = tries < 7 ? 100u << tries : 10000;
        ck_assert_uint_eq(cnk_verdict_pause(tries, 100, 10000, most), most);
        ck_assert_uint_eq(cnk_verdict_pause(tries, 100, 10000, 0), 0);
        ck_assert_uint_le(cnk_verdict_pause(tries, 100, 10000, UINT64_MAX), most);
    }
}
END_TEST

/* ---- answers ----------------------------------------------------------------------------------------------------- */

typedef struct seen {
    int count;
    char keys[4][64];
    uint64_t length;
    int64_t time_ms;
    int stop;
} seen;

static int see(void *arg, const chronik_store_object *object) {
    seen *s = arg;
    snprintf(s->keys[s->count++ & 3], sizeof s->keys[0], "%s", object->key);
    s->length = object->length, s->time_ms = object->time_ms;
    return s->stop;
}

#define OBJECT(key)                                                                                                    \
    "<Contents><Key>" key "</Key><LastModified>2013-05-24T00:00:01.000Z</LastModified><Size>7</Size></Contents>"

static int list(const char *xml, seen *s, bool *ret_more) {
    cnk_list_end end = {.more = *ret_more};
    const int rc = cnk_answers_list(xml, strlen(xml), see, s, &end);
    *ret_more = end.more;
    return rc;
}

START_TEST(lists_are_read) {
    static const char xml[] =
        "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\n <Name>b</Name>"
        "<IsTruncated>true</IsTruncated>" OBJECT("a&amp;b") OBJECT("<![CDATA[<c>]]>") "<Prefix/></ListBucketResult>";
    seen s = {0};
    bool more = false;
    ck_assert_int_eq(list(xml, &s, &more), 0);
    ck_assert(more && s.count == 2 && s.length == 7 && s.time_ms == INT64_C(1369353601000));
    ck_assert_str_eq(s.keys[0], "a&b");
    ck_assert_str_eq(s.keys[1], "<c>");
    s = (seen){.stop = 5};
    ck_assert_int_eq(list(xml, &s, &more), 5);
    ck_assert_int_eq(s.count, 1);
}
END_TEST

START_TEST(what_is_no_list_is_corrupt) {
    static const char *const bad[] = {
        "",
        "<",
        "no",
        "<html>Log in</html>",
        "<ListBucketResult>",
        "<ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>",
        "<ListBucketResult>" OBJECT("") "</ListBucketResult>",
        "<!DOCTYPE l [<!ENTITY e \"x\">]><ListBucketResult>" OBJECT("&e;") "</ListBucketResult>",
        "<ListBucketResult>" OBJECT("&e;") "</ListBucketResult>",
        "<a><a><a><a><a><a><a><a><a></a></a></a></a></a></a></a></a></a>"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        seen s = {0};
        bool more = false;
        ck_assert_msg(list(bad[i], &s, &more) == CHRONIK_ECORRUPT, "%s", bad[i]);
        ck_assert(!more);
    }
}
END_TEST

START_TEST(errors_are_read) {
    static const char xml[] =
        "<Error><Code>AuthorizationHeaderMalformed</Code><Message>wrong</Message><Region>eu-west-1</Region></Error>";
    cnk_said said;
    cnk_answers_error(xml, sizeof xml - 1, &said);
    ck_assert_str_eq(said.code, "AuthorizationHeaderMalformed");
    ck_assert_str_eq(said.message, "wrong");
    ck_assert_str_eq(said.region, "eu-west-1");
    cnk_answers_error(xml, sizeof xml - 5, &said); /* cut short: nothing of it is believed */
    ck_assert_str_eq(said.code, "");
}
END_TEST

START_TEST(keys_in_json) {
    static const char good[] =
        " {\"Code\" : \"Success\", \"n\":1, \"AccessKeyId\":\"A\\u0042\\/\", \"SecretAccessKey\":\"s\",\n"
        "\"Token\":\"t\",\"Expiration\":\"2013-05-24T00:00:01Z\", \"x\":null} ";
    cnk_keys keys;
    ck_assert_int_eq(cnk_keys_json(good, strlen(good), &keys), 0);
    ck_assert_str_eq(keys.access_key, "AB/");
    ck_assert_str_eq(keys.secret_key, "s");
    ck_assert_str_eq(keys.session_token, "t");
    ck_assert_int_eq(keys.end_ms, INT64_C(1369353601000));
    for (size_t len = 0; len < sizeof good - 2; len++)
        ck_assert_int_eq(cnk_keys_json(good, len, &keys), CHRONIK_ECORRUPT);
    static const char *const bad[] = {"{}",
                                      "[]",
                                      "{\"AccessKeyId\":\"a\"}",
                                      "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\"}x",
                                      "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",}",
                                      "{\"AccessKeyId\":\"a\\x\",\"SecretAccessKey\":\"b\"}",
                                      "{\"AccessKeyId\":\"a\\u0000\",\"SecretAccessKey\":\"b\"}",
                                      "{\"AccessKeyId\":\"a\n\",\"SecretAccessKey\":\"b\"}"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(cnk_keys_json(bad[i], strlen(bad[i]), &keys) == CHRONIK_ECORRUPT, "%s", bad[i]);
}
END_TEST

/* ---- libraries and hosts ------------------------------------------------------------------------------------------ */

START_TEST(a_missing_library_is_told_and_asked_for_again) {
    static const char *const none[] = {"libchronik-has-no-such.so.1", NULL}, *const libc[] = {
                                                                                 "libchronik-has-no-such.so.1",
                                                                                 "libc.so.6", NULL};
    static const cnk_library_function wrong[] = {{"chronik_has_no_such", 0}}, right[] = {{"getpid", 0}};
    int (*pid)(void) = NULL;
    cnk_library library = {.files = none, .missing = "install it", .functions = right, .function_count = 1, .to = &pid};
    ck_assert_int_eq(cnk_library_load(&library, &err), CHRONIK_EUNSUPPORTED);
    ck_assert_str_eq(err.text, "install it");
    library.files = libc, library.functions = wrong;
    ck_assert_int_eq(cnk_library_load(&library, &err), CHRONIK_EUNSUPPORTED);
    library.functions = right;
    ck_assert_int_eq(cnk_library_load(&library, &err), 0);
    ck_assert(pid() > 0 && cnk_library_load(&library, &err) == 0);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(tests_reach_this_machine_alone) {
    static const char *const near[] = {"127.0.0.1", "127.9.9.9"}, *const far[] = {"169.254.169.254", "169.254.170.2",
                                                                                  "10.0.0.1", "128.0.0.1"};
    struct sockaddr_in in = {.sin_family = AF_INET};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    for (size_t i = 0; i < 2; i++) {
        inet_pton(AF_INET, near[i], &in.sin_addr);
        ck_assert(cnk_transfer_may_reach((struct sockaddr *)&in));
    }
    for (size_t i = 0; i < 4; i++) {
        inet_pton(AF_INET, far[i], &in.sin_addr);
        ck_assert(!cnk_transfer_may_reach((struct sockaddr *)&in));
    }
    ck_assert(cnk_transfer_may_reach((struct sockaddr *)&in6));
    inet_pton(AF_INET6, "fe80::1", &in6.sin6_addr);
    ck_assert(!cnk_transfer_may_reach((struct sockaddr *)&in6));
}
END_TEST
#endif

#ifdef CURL_VERSION
/* store/curl.h is right about libcurl. */
#define SAME(ours, theirs) _Static_assert((long)CNK_CURL_##ours == (long)(theirs), #theirs)
SAME(LOW_SPEED_LIMIT, CURLOPT_LOW_SPEED_LIMIT);
SAME(LOW_SPEED_TIME, CURLOPT_LOW_SPEED_TIME);
SAME(NOPROGRESS, CURLOPT_NOPROGRESS);
SAME(UPLOAD, CURLOPT_UPLOAD);
SAME(HTTP_VERSION, CURLOPT_HTTP_VERSION);
SAME(NOSIGNAL, CURLOPT_NOSIGNAL);
SAME(TIMEOUT_MS, CURLOPT_TIMEOUT_MS);
SAME(CONNECTTIMEOUT_MS, CURLOPT_CONNECTTIMEOUT_MS);
SAME(PATH_AS_IS, CURLOPT_PATH_AS_IS);
SAME(WRITEDATA, CURLOPT_WRITEDATA);
SAME(URL, CURLOPT_URL);
SAME(PROXY, CURLOPT_PROXY);
SAME(READDATA, CURLOPT_READDATA);
SAME(ERRORBUFFER, CURLOPT_ERRORBUFFER);
SAME(HTTPHEADER, CURLOPT_HTTPHEADER);
SAME(HEADERDATA, CURLOPT_HEADERDATA);
SAME(CUSTOMREQUEST, CURLOPT_CUSTOMREQUEST);
SAME(XFERINFODATA, CURLOPT_XFERINFODATA);
SAME(CAINFO, CURLOPT_CAINFO);
SAME(SSLCERT, CURLOPT_SSLCERT);
SAME(SSLKEY, CURLOPT_SSLKEY);
SAME(CAPATH, CURLOPT_CAPATH);
SAME(SSL_SESSIONID_CACHE, CURLOPT_SSL_SESSIONID_CACHE);
#if LIBCURL_VERSION_NUM >= 0x075700
SAME(CA_CACHE_TIMEOUT, CURLOPT_CA_CACHE_TIMEOUT);
#endif
SAME(SEEKDATA, CURLOPT_SEEKDATA);
SAME(WRITEFUNCTION, CURLOPT_WRITEFUNCTION);
SAME(READFUNCTION, CURLOPT_READFUNCTION);
SAME(HEADERFUNCTION, CURLOPT_HEADERFUNCTION);
SAME(OPENSOCKETFUNCTION, CURLOPT_OPENSOCKETFUNCTION);
SAME(SEEKFUNCTION, CURLOPT_SEEKFUNCTION);
SAME(XFERINFOFUNCTION, CURLOPT_XFERINFOFUNCTION);
SAME(INFILESIZE_LARGE, CURLOPT_INFILESIZE_LARGE);
SAME(SEEKFUNC_FAIL, CURL_SEEKFUNC_FAIL);
SAME(HTTP_1_1, CURL_HTTP_VERSION_1_1);
SAME(GLOBAL_DEFAULT, CURL_GLOBAL_DEFAULT);
SAME(ERROR_SIZE, CURL_ERROR_SIZE);
SAME(READFUNC_ABORT, CURL_READFUNC_ABORT);
_Static_assert(offsetof(cnk_curl_address, address) == offsetof(struct curl_sockaddr, addr), "curl_sockaddr");
_Static_assert(offsetof(cnk_curl_address, protocol) == offsetof(struct curl_sockaddr, protocol), "curl_sockaddr");
#endif

int main(void) {
    Suite *s = suite_create("store");
    TCase *t = tcase_create("store");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, signatures_are_those_that_aws_has_published);
    tcase_add_test(t, what_is_too_long_to_be_signed_is_refused);
    tcase_add_test(t, names_are_encoded);
    tcase_add_test(t, times);
    tcase_add_test(t, which_keys_are_possible);
    tcase_add_test(t, what_an_answer_means);
    tcase_add_test(t, pauses_grow_and_end_at_the_largest);
    tcase_add_test(t, lists_are_read);
    tcase_add_test(t, what_is_no_list_is_corrupt);
    tcase_add_test(t, errors_are_read);
    tcase_add_test(t, keys_in_json);
    tcase_add_test(t, a_missing_library_is_told_and_asked_for_again);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, tests_reach_this_machine_alone);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
