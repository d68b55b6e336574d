/* S3 against prepared answers: what is sent, what is tried again, what is refused and with which sentence; and where the keys
 * come from. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "store_mock.h"
#include "storage/store/internal.h"

#define OK "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
#define ANSWER(status, more, body) "HTTP/1.1 " status "\r\nConnection: close\r\n" more "\r\n" body
#define FAILS(status, code) ANSWER(status, "", "<Error><Code>" code "</Code><Message>so it is</Message></Error>")

static chronik_error err;
static cnk_store_options options;
static cnk_store store;
static mock m;
static char told[400];

static void on_tell(void *arg, const char *text) {
    (void)arg;
    snprintf(told + strlen(told), sizeof told - strlen(told), "%s\n", text);
}

static void begin(const char *const *answers, bool repeat) {
    mock_start(&m, answers, repeat);
    err = (chronik_error)CHRONIK_ERROR_INIT;
    told[0] = '\0';
    options = (cnk_store_options){.endpoint = m.url,
                                  .region = "us-east-1",
                                  .ca_file = "",
                                  .path_style = true,
                                  .access_key = "AKIA",
                                  .secret_key = "secret",
                                  .session_token = "",
                                  .ca_bundle = "",
                                  .sse = "",
                                  .sse_key_id = "",
                                  .role_arn = "",
                                  .role_session = "",
                                  .identity_token_file = "",
                                  .sts_endpoint = "",
                                  .container_uri = "",
                                  .container_path = "",
                                  .container_endpoint = m.url,
                                  .container_token = "",
                                  .container_token_file = "",
                                  .metadata_endpoint = m.url,
                                  .metadata_disabled = true,
                                  .timeout_ms = 60000,
                                  .pause_min_ms = 1,
                                  .pause_max_ms = 4,
                                  .tell = on_tell};
}

static void open_store(void) {
    ck_assert_msg(cnk_store_open("s3://bucket/a/b/", &options, &err, &store) == 0, "%s", err.text);
}

static void end(int requests) {
    cnk_store_close(&store);
    ck_assert_int_eq(mock_stop(&m), requests);
}

static int read_text(void *arg, uint64_t pos, void *buf, size_t len) {
    memcpy(buf, (const char *)arg + pos, len);
    return 0;
}

static int put(const char *text, int only_new) {
    const chronik_store_body body = {.size = sizeof body,
                                     .length = strlen(text),
                                     .crc32c = cnk_crc32c(0, text, strlen(text)),
                                     .read = read_text,
                                     .arg = (void *)(uintptr_t)text};
    return store.ops->put(store.self, "key 1", &body, only_new, &err);
}

static void has(int request, const char *text) {
    ck_assert_msg(strstr(m.requests[request], text) != NULL, "no '%s' in:\n%s", text, m.requests[request]);
}

/* ---- putting ----------------------------------------------------------------------------------------------------- */

START_TEST(a_put_is_signed_and_has_a_checksum_and_a_condition) {
    static const char *const answers[] = {OK, OK, NULL};
    begin(answers, false);
    options.session_token = "token";
    open_store();
    ck_assert_int_eq(put("123456789", 1), 0);
    ck_assert_int_eq(put("", 0), 0);
    end(2);
    has(0, "PUT /bucket/a/b/key%201 HTTP/1.1\r\n");
    has(0, "\r\n\r\n123456789");
    has(0, "\r\nif-none-match: *\r\n");
    has(0, "\r\nx-amz-checksum-crc32c: 4waSgw==\r\n"); /* E3069283, the check value of CRC-32C */
    has(0, "\r\nx-amz-security-token: token\r\n");
    has(0, "/us-east-1/s3/"
           "aws4_request,SignedHeaders=host;if-none-match;x-amz-checksum-crc32c;x-amz-content-sha256;x-amz-date;"
           "x-amz-security-token,Signature=");
    has(1, "\r\nContent-Length: 0\r\n");
    ck_assert_ptr_null(strstr(m.requests[1], "if-none-match"));
}
END_TEST

START_TEST(what_passes_is_tried_again) {
    static const char *const answers[] = {ANSWER("503 Slow Down", "", "<html>"),
                                          "",
                                          FAILS("400 Bad", "TooManyRequests"),
                                          FAILS("409 Conflict", "ConditionalRequestConflict"),
                                          "HTTP/1.1 200",
                                          OK,
                                          NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(put("hello", 1), 0);
    ck_assert(err.code == 0 && !err.text[0]);
    end(6);
    for (int i = 0; i < 6; i++) has(i, "\r\n\r\nhello");
}
END_TEST

START_TEST(what_does_not_pass_is_told) {
    static const struct {
        const char *answer;
        int error;
        const char *text;
    } cases[] = {
        {FAILS("412 No", "PreconditionFailed"), CHRONIK_EEXIST, "s3://bucket/key 1: there is such an object"},
        {FAILS("403 No", "InvalidAccessKeyId"), CHRONIK_EACCES,
         "s3://bucket: the store does not know the access key: check S3_ACCESS_KEY"},
        {FAILS("403 No", "SignatureDoesNotMatch"), CHRONIK_EACCES, "check S3_SECRET_KEY"},
        {FAILS("404 No", "NoSuchBucket"), CHRONIK_EACCES, "there is no such bucket"},
        {FAILS("400 No", "BadDigest"), CHRONIK_ECORRUPT, "do not fit their checksum"},
        {FAILS("400 No", "KMS.DisabledException"), CHRONIK_EACCES, "check its state in KMS"},
        {FAILS("400 No", "NobodyKnowsThis"), CHRONIK_EIO, "answers 400 NobodyKnowsThis so it is"},
        {ANSWER("301 Moved", "x-amz-bucket-region: eu-west-1\r\n", ""), CHRONIK_EACCES, "set S3_REGION=eu-west-1"},
        {ANSWER("400 No", "", "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-3</Region></Error>"),
         CHRONIK_EACCES, "in region eu-west-3, and not in us-east-1"},
        {FAILS("403 No", "RequestTimeTooSkewed"), CHRONIK_EACCES, "this machine's clock is wrong"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *const answers[] = {cases[i].answer, NULL};
        begin(answers, false);
        open_store();
        const int rc = put("hello", 1);
        ck_assert_msg(rc == cases[i].error && strstr(err.text, cases[i].text), "%d: %d %s", (int)i, rc, err.text);
        end(1);
    }
}
END_TEST

START_TEST(a_wrong_key_is_not_tried_a_million_times) {
    static const char *const answers[] = {FAILS("403 No", "AccessDenied"), FAILS("403 No", "SignatureDoesNotMatch"),
                                          NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(put("hello", 1), CHRONIK_EACCES); /* of this request alone */
    for (int i = 0; i < 1000; i++) {
        err = (chronik_error)CHRONIK_ERROR_INIT;
        ck_assert_int_eq(put("hello", 1), CHRONIK_EACCES);
        ck_assert_ptr_nonnull(strstr(err.text, "check S3_SECRET_KEY"));
    }
    end(2);
}
END_TEST

START_TEST(the_stores_clock_counts) {
    static const char *const answers[] = {
        ANSWER("403 No", "Date: Fri, 24 May 2013 00:00:00 GMT\r\n", "<Error><Code>RequestTimeTooSkewed</Code></Error>"),
        OK, OK, NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(put("hello", 0), 0);
    ck_assert_int_eq(put("hello", 0), 0);
    end(3);
    has(1, "\r\nx-amz-date: 20130524T0");
    has(2, "\r\nx-amz-date: 20130524T0");
    const char *once = strstr(told, "this machine's clock is ");
    ck_assert(once && strstr(once, "s ahead of that of the object store") &&
              !strstr(once + 1, "this machine's clock is "));
}
END_TEST

static int read_badly(void *arg, uint64_t pos, void *buf, size_t len) {
    (void)arg, (void)pos, (void)buf, (void)len;
    return CHRONIK_ECANCELED;
}

START_TEST(a_body_that_cannot_be_read_ends_it) {
    static const char *const answers[] = {OK, NULL};
    const chronik_store_body body = {.size = sizeof body, .length = 100, .read = read_badly};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(store.ops->put(store.self, "a", &body, 0, &err), CHRONIK_ECANCELED);
    cnk_store_close(&store);
    ck_assert_int_le(mock_stop(&m), 1); /* the head may have been sent, or not */
}
END_TEST

START_TEST(a_store_that_is_not_there_is_given_up) {
    static const char *const answers[] = {"", NULL};
    begin(answers, true);
    options.timeout_ms = 4000; /* enough for a second try, also on a busy machine */
    options.pause_max_ms = 200;
    open_store();
    ck_assert_int_eq(put("hello", 0), CHRONIK_EAGAIN);
    ck_assert_ptr_nonnull(strstr(err.text, "does not answer"));
    cnk_store_close(&store);
    ck_assert_int_gt(mock_stop(&m), 1);
}
END_TEST

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int64_t get(uint64_t pos, size_t len, char *buf, uint64_t *ret_length) {
    return store.ops->get(store.self, "k", pos, len ? buf : NULL, len, &err, ret_length);
}

START_TEST(parts_are_read) {
    static const char *const answers[] = {
        ANSWER("206 Part", "Content-Length: 3\r\nContent-Range: bytes 2-4/9\r\n", "cde"),
        ANSWER("206 Part", "Content-Length: 5\r\nContent-Range: bytes 4-8/9\r\n", "ef"), /* torn */
        ANSWER("206 Part", "Content-Range: bytes 4-8/9\r\nContent-Length: 5\r\n", "efghi"),
        ANSWER("416 None", "Content-Range: bytes */9\r\n", ""),
        ANSWER("206 Part", "Content-Length: 1\r\nContent-Range: bytes 0-0/9\r\n", "a"),
        ANSWER("416 None", "Content-Length: 8\r\n", "<Error/>"),
        ANSWER("416 None", "Content-Length: 8\r\n", "<Error/>"),
        ANSWER("206 Part", "Content-Length: 1\r\nContent-Range: bytes 0-0/9\r\n", "a"),
        ANSWER("200 OK", "Content-Length: 9\r\n", "abcdefghi"),
        ANSWER("200 OK", "Content-Length: 9\r\n", "abcdefghi"),
        NULL};
    char buf[16];
    uint64_t length = 0;
    begin(answers, false);
    open_store();
    ck_assert_int_eq(get(2, 3, buf, &length), 3);
    ck_assert(length == 9 && memcmp(buf, "cde", 3) == 0);
    ck_assert_int_eq(get(4, 10, buf, &length), 5);
    ck_assert(length == 9 && memcmp(buf, "efghi", 5) == 0);
    length = 0;
    ck_assert_int_eq(get(20, 5, buf, &length), 0); /* behind its end */
    ck_assert_uint_eq(length, 9);
    length = 0;
    ck_assert_int_eq(get(5, 0, buf, &length), 0); /* its length alone */
    ck_assert_uint_eq(length, 9);
    ck_assert_int_eq(get(0, 5, buf, &length), 0); /* an empty object */
    ck_assert_uint_eq(length, 0);
    ck_assert_int_eq(get(20, 5, buf, &length), 0); /* a store that does not say where the end is: it is asked */
    ck_assert_uint_eq(length, 9);
    ck_assert_int_eq(get(0, 4, buf, &length), 4); /* a store without ranges: good for the beginning */
    ck_assert(length == 9 && memcmp(buf, "abcd", 4) == 0);
    ck_assert_int_eq(get(2, 4, buf, &length), CHRONIK_EUNSUPPORTED);
    end(10);
    has(0, "GET /bucket/a/b/k HTTP/1.1\r\n");
    has(0, "\r\nrange: bytes=2-4\r\n");
    has(4, "\r\nrange: bytes=0-0\r\n");
}
END_TEST

START_TEST(an_object_is_missing_only_where_the_store_says_so) {
    static const char *const answers[] = {FAILS("404 None", "NoSuchKey"),
                                          ANSWER("404 None", "", "<html>who are you</html>"),
                                          FAILS("404 None", "NoSuchKey"), FAILS("403 No", "AccessDenied"), NULL};
    char buf[4];
    begin(answers, false);
    open_store();
    ck_assert_int_eq(get(0, 4, buf, NULL), CHRONIK_ENOTFOUND);
    ck_assert_int_eq(get(0, 4, buf, NULL), CHRONIK_EIO);
    ck_assert_int_eq(store.ops->remove(store.self, "k", &err), 0);
    ck_assert_int_eq(store.ops->remove(store.self, "k", &err), CHRONIK_EACCES);
    end(4);
}
END_TEST

/* ---- listing ----------------------------------------------------------------------------------------------------- */

#define OBJECT(key)                                                                                                    \
    "<Contents><Key>" key "</Key><LastModified>2013-05-24T00:00:01.000Z</LastModified><Size>7</Size></Contents>"
#define LIST(more, objects)                                                                                            \
    ANSWER("200 OK", "", "<ListBucketResult><IsTruncated>" more "</IsTruncated>" objects "</ListBucketResult>")

static char listed[200];

static int on_object(void *arg, const chronik_store_object *object) {
    snprintf(listed + strlen(listed), sizeof listed - strlen(listed), "%s ", object->key);
    return arg ? *(int *)arg : 0;
}

static int list(const char *prefix, const char *after, int *stop) {
    listed[0] = '\0';
    return store.ops->list(store.self, prefix, after, on_object, stop, &err);
}

START_TEST(pages_follow_each_other) {
    static const char *const answers[] = {LIST("true", OBJECT("a/b/") OBJECT("a/b/x1") OBJECT("a/b/x2")),
                                          LIST("false", OBJECT("a/b/x3")), LIST("true", OBJECT("a/b/x9")), NULL};
    int stop = 5;
    begin(answers, false);
    open_store();
    ck_assert_int_eq(list("x", NULL, NULL), 0);
    ck_assert_str_eq(listed, "x1 x2 x3 ");
    ck_assert_int_eq(list("x", "x8", &stop), 5);
    end(3);
    has(0, "GET /bucket?list-type=2&max-keys=1000&prefix=a%2Fb%2Fx HTTP/1.1\r\n");
    has(1, "&prefix=a%2Fb%2Fx&start-after=a%2Fb%2Fx2 HTTP/1.1\r\n");
    has(2, "&start-after=a%2Fb%2Fx8 HTTP/1.1\r\n");
}
END_TEST

START_TEST(a_list_may_go_folder_by_folder) {
    static const char *const answers[] = {LIST("true", OBJECT("a/b/t/1")),
                                          LIST("false", OBJECT("a/b/t-2/1") OBJECT("a/b/u/1")),
                                          LIST("false", OBJECT("a/b/t-2/1")),
                                          LIST("true", OBJECT("a/b/t/1") OBJECT("a/b/t-2/1") OBJECT("a/b/t/1")), NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(list("", NULL, NULL), 0);
    ck_assert_str_eq(listed, "t/1 t-2/1 u/1 ");

    ck_assert_int_eq(list("", "t/1", NULL), 0);
    ck_assert_str_eq(listed, "t-2/1 ");

    ck_assert_int_eq(list("", NULL, NULL), CHRONIK_ECORRUPT); /* a mix of both orders can go in circles */
    end(4);
}
END_TEST

#define TOKEN(text) "<NextContinuationToken>" text "</NextContinuationToken>"

START_TEST(an_empty_page_does_not_end_a_list) {
    static const char *const answers[] = {LIST("true", OBJECT("a/b/x1") TOKEN("t/1=")), LIST("true", TOKEN("t2")),
                                          LIST("false", OBJECT("a/b/x3")), NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(list("x", "x0", NULL), 0);
    ck_assert_str_eq(listed, "x1 x3 ");
    end(3);
    has(1, "GET /bucket?continuation-token=t%2F1%3D&list-type=2&max-keys=1000&prefix=a%2Fb%2Fx HTTP/1.1\r\n");
    has(2, "?continuation-token=t2&");
}
END_TEST

START_TEST(a_refused_condition_is_left_out) {
    static const char *const answers[] = {FAILS("501 No", "NotImplemented"), OK, OK, NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(put("one", 1), 0);
    ck_assert_int_eq(put("two", 1), 0);
    ck_assert_str_eq(err.text, "");
    end(3);
    for (int i = 0; i < 3; i++) ck_assert_int_eq(strstr(m.requests[i], "if-none-match") != NULL, i == 0);
}
END_TEST

START_TEST(a_refusal_has_the_stores_own_words) {
    static const char *const answers[] = {
        ANSWER("403 No", "",
               "<Error><Code>AccessDenied</Code><Message>User: arn:aws:sts::123456789012:assumed-role/"
               "the-long-name-of-a-role-for-brokers/i-0123456789abcdef0 is not authorized to perform: "
               "kms:GenerateDataKey on resource: arn:aws:kms:eu-west-3:123456789012:key/1</Message></Error>"),
        FAILS("403 No", "InvalidObjectState"), NULL};
    begin(answers, false);
    open_store();
    ck_assert_int_eq(put("one", 0), CHRONIK_EACCES);
    ck_assert_msg(strstr(err.text, "kms:GenerateDataKey"), "%s", err.text);
    err = (chronik_error)CHRONIK_ERROR_INIT;
    ck_assert_int_eq(store.ops->get(store.self, "key", 0, NULL, 0, &err, NULL), CHRONIK_EACCES);
    ck_assert_msg(strstr(err.text, "is archived") && strstr(err.text, "so it is"), "%s", err.text);
    end(2);
}
END_TEST

START_TEST(uploads_ask_for_encryption_and_carry_md5) {
    static const char *const answers[] = {OK, OK, NULL};
    begin(answers, false);
    options.sse_key_id = "alias/events";
    ck_assert_int_eq(cnk_store_open("s3://bucket", &options, NULL, &store), CHRONIK_EINVAL);
    options.sse = "aws:kms";
    options.content_md5 = true;
    options.session_token = "token";
    open_store();
    ck_assert_int_eq(put("abc", 1), 0);
    ck_assert_int_eq(store.ops->remove(store.self, "key", &err), 0);
    end(2);
    has(0, "content-md5: kAFQmDzST7DWlj99KOF/cg==\r\n");
    has(0, "x-amz-server-side-encryption: aws:kms\r\nx-amz-server-side-encryption-aws-kms-key-id: alias/events\r\n");
    has(0, "SignedHeaders=content-md5;host;if-none-match;");
    has(0, ";x-amz-security-token;x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id,");
    ck_assert(!strstr(m.requests[1], "encryption") && !strstr(m.requests[1], "md5"));
}
END_TEST

START_TEST(an_endpoint_may_have_a_path) {
    static const char *const answers[] = {OK, LIST("false", ""), NULL};
    char endpoint[100];
    begin(answers, false);
    snprintf(endpoint, sizeof endpoint, "%s/storage/s3/", m.url);
    options.endpoint = endpoint;
    open_store();
    ck_assert_int_eq(put("abc", 0), 0);
    ck_assert_int_eq(list("", NULL, NULL), 0);
    end(2);
    has(0, "PUT /storage/s3/bucket/a/b/key%201 HTTP");
    has(1, "GET /storage/s3/bucket?list-type");
}
END_TEST

START_TEST(regions_have_their_domains) {
    ck_assert_str_eq(cnk_sign_aws_domain("eu-west-3"), "amazonaws.com");
    ck_assert_str_eq(cnk_sign_aws_domain("cn-north-1"), "amazonaws.com.cn");
    ck_assert_str_eq(cnk_sign_aws_domain("eusc-de-east-1"), "amazonaws.eu");
}
END_TEST

START_TEST(lists_that_cannot_be_are_refused) {
    static const char *const bad[] = {LIST("true", ""), LIST("false", OBJECT("a/b/2") OBJECT("a/b/1")),
                                      LIST("false", OBJECT("other")), ANSWER("200 OK", "", "<html/>")};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        const char *const answers[] = {bad[i], NULL};
        begin(answers, false);
        open_store();
        ck_assert_msg(list("", NULL, NULL) == CHRONIK_ECORRUPT && err.text[0], "%d", (int)i);
        end(1);
    }
}
END_TEST

/* ---- keys --------------------------------------------------------------------------------------------------------- */

#define KEYS(id, end)                                                                                                  \
    "{\"AccessKeyId\":\"" id "\",\"SecretAccessKey\":\"s\",\"Token\":\"t\",\"Expiration\":\"" end "\"}"
#define LATE "2999-01-01T00:00:00Z"

static char *write_file(const char *text) {
    static char path[] = "/tmp/chronik-token-XXXXXX";
    strcpy(path + sizeof path - 7, "XXXXXX");
    const int fd = mkstemp(path);
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
    return path;
}

START_TEST(keys_for_a_web_identity) {
    static const char *const answers[] = {
        ANSWER("500 Sorry", "", ""),
        ANSWER("200 OK", "",
               "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>WEB</"
               "AccessKeyId>"
               "<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>" LATE
               "</Expiration></Credentials>"
               "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"),
        OK, OK, NULL};
    begin(answers, false);
    options.access_key = "", options.role_arn = "arn:aws:iam::1:role/r", options.sts_endpoint = m.url;
    options.identity_token_file = write_file("\xef\xbb\xbfto ken\r\n");
    open_store();
    ck_assert_msg(put("", 0) == 0 && put("", 0) == 0, "%s", err.text);
    unlink(options.identity_token_file);
    end(4);
    has(1, "POST / HTTP/1.1\r\n");
    has(1, "RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fr&RoleSessionName=chronik&WebIdentityToken=to%20ken");
    has(2, "Credential=WEB/");
    has(3, "\r\nx-amz-security-token: t\r\n");
}
END_TEST

START_TEST(only_a_passing_refusal_of_keys_is_tried_again) {
    static const char *const answers[] = {FAILS("400 No", "IDPCommunicationError"), FAILS("400 No", "Throttling"),
                                          FAILS("400 No", "InvalidIdentityToken"), ANSWER("503 No", "", ""), NULL};
    begin(answers, true);
    options.access_key = "", options.role_arn = "r", options.sts_endpoint = m.url;
    options.identity_token_file = write_file("t");
    open_store();
    ck_assert_int_eq(put("", 0), CHRONIK_EACCES);
    ck_assert_ptr_nonnull(strstr(err.text, "InvalidIdentityToken"));
    cnk_store_close(&store);
    options.timeout_ms = 100;
    open_store();
    ck_assert_int_eq(put("", 0), CHRONIK_EAGAIN);
    ck_assert_ptr_nonnull(strstr(err.text, "the security service"));
    unlink(options.identity_token_file);
    cnk_store_close(&store);
    mock_stop(&m);
}
END_TEST

START_TEST(without_its_token_no_object_is_missing) {
    static const char *const answers[] = {OK, NULL};
    char buf[4];
    begin(answers, false);
    options.access_key = "", options.role_arn = "r", options.identity_token_file = "/tmp/chronik-has-no-such-file";
    open_store();
    ck_assert_int_eq(get(0, 4, buf, NULL), CHRONIK_EACCES);
    ck_assert_int_eq(store.ops->remove(store.self, "k", &err), CHRONIK_EACCES);
    ck_assert_ptr_nonnull(strstr(err.text, "/tmp/chronik-has-no-such-file"));
    end(0);
}
END_TEST

START_TEST(keys_of_a_container) {
    static const char *const answers[] = {ANSWER("200 OK", "", KEYS("BOX", LATE)), OK, NULL};
    begin(answers, false);
    options.access_key = "", options.container_path = "/v2/x", options.container_token_file = write_file("pass\n");
    open_store();
    ck_assert_msg(put("", 0) == 0, "%s", err.text);
    unlink(options.container_token_file);
    end(2);
    has(0, "GET /v2/x HTTP/1.1\r\n");
    has(0, "\r\nauthorization: pass\r\n");
    has(1, "Credential=BOX/");
}
END_TEST

START_TEST(a_containers_token_stays_near) {
    static const char *const far[] = {"http://example.org/x",          "http://127.0.0.1.example.org/x",
                                      "http://localhost.example.org/", "http://127.0.0.1@example.org/",
                                      "http://169.254.170.20/",        "ftp://localhost/"};
    static const char *const answers[] = {OK, NULL};
    char url[sizeof m.url + 8];
    for (size_t i = 0; i < sizeof far / sizeof *far; i++) ck_assert_msg(!cnk_credentials_may_go(far[i]), "%s", far[i]);
    begin(answers, false);
    snprintf(url, sizeof url, "http://a@%.40s", m.url + strlen("http://"));
    options.access_key = "", options.container_uri = url;
    open_store();
    ck_assert_msg(put("", 0) == CHRONIK_EACCES && strstr(err.text, "over https alone"), "%s", err.text);
    end(0);
}
END_TEST

START_TEST(keys_of_a_machine) {
    static const char *const answers[] = {ANSWER("200 OK", "", "TOKEN"),
                                          ANSWER("200 OK", "", "role\n"),
                                          ANSWER("200 OK", "", KEYS("EC2", LATE)),
                                          FAILS("400 No", "ExpiredToken"), /* the store knows better: new ones */
                                          ANSWER("200 OK", "", "TOKEN"),
                                          ANSWER("200 OK", "", "role\n"),
                                          ANSWER("200 OK", "", KEYS("NEW", LATE)),
                                          OK,
                                          NULL};
    begin(answers, false);
    char with_slash[sizeof m.url + 1];
    snprintf(with_slash, sizeof with_slash, "%s/", m.url);
    options.access_key = "", options.metadata_disabled = false, options.metadata_endpoint = with_slash;
    open_store();
    ck_assert_msg(put("", 0) == 0, "%s", err.text);
    end(8);
    has(0, "PUT /latest/api/token HTTP/1.1\r\n");
    has(0, "\r\nx-aws-ec2-metadata-token-ttl-seconds: 300\r\n");
    has(1, "GET /latest/meta-data/iam/security-credentials/ HTTP/1.1\r\n");
    has(2, "GET /latest/meta-data/iam/security-credentials/role HTTP/1.1\r\n");
    has(2, "\r\nx-aws-ec2-metadata-token: TOKEN\r\n");
    has(3, "Credential=EC2/");
    has(7, "Credential=NEW/");
}
END_TEST

/* Keys that end in less than five minutes are renewed; where that fails, they serve on until they end. */
START_TEST(keys_are_renewed_before_they_end) {
    char soon[300], end_text[32];
    const time_t then = time(NULL) + 120;
    strftime(end_text, sizeof end_text, "%Y-%m-%dT%H:%M:%SZ", gmtime(&then));
    snprintf(soon, sizeof soon,
             ANSWER("200 OK", "", "{\"AccessKeyId\":\"OLD\",\"SecretAccessKey\":\"s\",\"Expiration\":\"%s\"}"),
             end_text);
    const char *const answers[] = {soon, OK, ANSWER("404 No", "", ""), OK, OK, NULL};
    begin(answers, false);
    options.access_key = "", options.container_path = "/x";
    open_store();
    ck_assert_int_eq(put("", 0), 0);
    ck_assert_int_eq(put("", 0), 0); /* asks for new ones, and gets none */
    ck_assert_int_eq(put("", 0), 0); /* does not ask again at once */
    end(5);
    for (int i = 1; i < 5; i += i == 1 ? 2 : 1) has(i, i == 2 ? "GET /x" : "Credential=OLD/");
}
END_TEST

static void *put_one(void *arg) {
    const chronik_store_body body = {.size = sizeof body, .read = read_text};
    *(int *)arg = store.ops->put(store.self, "k", &body, 0, NULL);
    return NULL;
}

START_TEST(one_thread_asks_for_keys_and_the_others_wait) {
    enum { THREADS = 8 };
    static const char *const answers[] = {ANSWER("200 OK", "", KEYS("BOX", LATE)), OK, NULL};
    pthread_t threads[THREADS];
    int codes[THREADS];
    begin(answers, true);
    options.access_key = "", options.container_path = "/x";
    open_store();
    for (int i = 0; i < THREADS; i++) ck_assert_int_eq(pthread_create(&threads[i], NULL, put_one, &codes[i]), 0);
    for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    for (int i = 0; i < THREADS; i++) ck_assert_int_eq(codes[i], 0);
    end(1 + THREADS);
    for (int i = 1; i <= THREADS; i++) has(i, "Credential=BOX/");
}
END_TEST

START_TEST(no_keys_are_told) {
    static const char *const answers[] = {ANSWER("200 OK", "", "{\"Code\":\"None\"}"), NULL};
    begin(answers, false);
    options.access_key = "";
    open_store();
    ck_assert_int_eq(put("", 0), CHRONIK_EACCES);
    ck_assert_ptr_nonnull(strstr(err.text, "set S3_ACCESS_KEY and S3_SECRET_KEY"));
    cnk_store_close(&store);
    options.container_path = "/x";
    open_store();
    ck_assert_int_eq(put("", 0), CHRONIK_EACCES);
    ck_assert_ptr_nonnull(strstr(err.text, "the container's agent gives no keys"));
    end(1);
}
END_TEST

/* ---- the rest ----------------------------------------------------------------------------------------------------- */

START_TEST(what_cannot_be_a_bucket_is_refused) {
    static const char *const answers[] = {OK, NULL};
    static const char *const urls[] = {"s3://", "s3://ab", "s3://bucket name", "s3://bucket/a//b", "s3://bucket/../b"};
    static const char *const endpoints[] = {"http://", "http://host/a path", "http://a@host", "host name",
                                            "http://host?x"};
    begin(answers, false);
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++)
        ck_assert_int_eq(cnk_store_open(urls[i], &options, &err, &store), CHRONIK_EINVAL);
    for (size_t i = 0; i < sizeof endpoints / sizeof *endpoints; i++) {
        options.endpoint = endpoints[i];
        ck_assert_int_eq(cnk_store_open("s3://bucket", &options, &err, &store), i ? CHRONIK_EINVAL : 0);
        cnk_store_close(&store);
    }
    end(0);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    static const char *const answers[] = {LIST("false", OBJECT("a/b/x")), NULL}; /* good enough for a put, too */
    int rc = CHRONIK_ENOMEM;
    begin(answers, true);
    options.access_key = "", options.role_arn = "r", options.identity_token_file = write_file("t");
    options.sts_endpoint = m.url;
    for (long n = 0; rc; n++) {
        const bool own = n % 2; /* every other time without keys: those that are asked for allocate, too */
        options.access_key = own ? "" : "AKIA";
        cnk_mem_fail_at(n / 2);
        rc = cnk_store_open("s3://bucket/a/b", &options, &err, &store);
        if (!rc) rc = put("hello", 0);
        if (!rc) rc = list("", NULL, NULL);
        cnk_mem_fail_at(-1);
        cnk_store_close(&store);
        ck_assert_msg(rc == 0 || rc == CHRONIK_ENOMEM || (own && rc == CHRONIK_EACCES), "%ld: %d %s", n, rc, err.text);
        ck_assert_int_lt(n, 200);
    }
    ck_assert_str_eq(listed, "x ");
    unlink(options.identity_token_file);
    mock_stop(&m);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("store_s3");
    TCase *t = tcase_create("s3");
    tcase_set_timeout(t, 0);
    tcase_add_test(t, a_put_is_signed_and_has_a_checksum_and_a_condition);
    tcase_add_test(t, what_passes_is_tried_again);
    tcase_add_test(t, what_does_not_pass_is_told);
    tcase_add_test(t, a_wrong_key_is_not_tried_a_million_times);
    tcase_add_test(t, the_stores_clock_counts);
    tcase_add_test(t, a_body_that_cannot_be_read_ends_it);
    tcase_add_test(t, a_store_that_is_not_there_is_given_up);
    tcase_add_test(t, parts_are_read);
    tcase_add_test(t, an_object_is_missing_only_where_the_store_says_so);
    tcase_add_test(t, pages_follow_each_other);
    tcase_add_test(t, a_list_may_go_folder_by_folder);
    tcase_add_test(t, lists_that_cannot_be_are_refused);
    tcase_add_test(t, an_empty_page_does_not_end_a_list);
    tcase_add_test(t, a_refused_condition_is_left_out);
    tcase_add_test(t, a_refusal_has_the_stores_own_words);
    tcase_add_test(t, uploads_ask_for_encryption_and_carry_md5);
    tcase_add_test(t, an_endpoint_may_have_a_path);
    tcase_add_test(t, regions_have_their_domains);
    tcase_add_test(t, keys_for_a_web_identity);
    tcase_add_test(t, only_a_passing_refusal_of_keys_is_tried_again);
    tcase_add_test(t, without_its_token_no_object_is_missing);
    tcase_add_test(t, keys_of_a_container);
    tcase_add_test(t, a_containers_token_stays_near);
    tcase_add_test(t, keys_of_a_machine);
    tcase_add_test(t, keys_are_renewed_before_they_end);
    tcase_add_test(t, one_thread_asks_for_keys_and_the_others_wait);
    tcase_add_test(t, no_keys_are_told);
    tcase_add_test(t, what_cannot_be_a_bucket_is_refused);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
