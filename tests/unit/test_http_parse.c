/* The parser of HTTP requests: what it refuses, which connections it keeps alive, and chunks that are cut at every byte. */
#include <check.h>
#include <stdio.h>

#include "platform/base/put.h"
#include "platform/http/parse.h"

#define GET "GET / HTTP/1.1\r\nHost: h\r\n"
#define POST "POST / HTTP/1.1\r\nHost: h\r\n"

static const struct {
    const char *head;
    int status;
    const char *word;
} refused[] = {{POST "Content-Length: 1\r\nContent-Length: 1\r\n\r\n", 400, "once"},
               {POST "Content-Length: 1, 1\r\n\r\n", 400, "decimal"},
               {POST "Content-Length: +1\r\n\r\n", 400, "decimal"},
               {POST "Content-Length:\r\n\r\n", 400, "decimal"},
               {POST "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n", 400, "not both"},
               {POST "Transfer-Encoding: chunked\r\ncontent-length: 3\r\n\r\n", 400, "not both"},
               {POST "Transfer-Encoding: gzip, chunked\r\n\r\n", 501, "chunked"},
               {POST "Transfer-Encoding: identity\r\n\r\n", 501, "chunked"},
               {POST "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n", 501, "once"},
               {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400, "HTTP/1.1"},
               {POST "Content-Encoding: br\r\nContent-Length: 1\r\n\r\n", 415, "gzip"},
               {POST "Content-Encoding: gzip\r\nContent-Encoding: gzip\r\nContent-Length: 1\r\n\r\n", 415, "gzip"},
               {GET "host: other\r\n\r\n", 400, "two Host"},
               {GET "A: b\r\n c\r\n\r\n", 400, "one line"},
               {GET "Content-Length : 1\r\n\r\n", 400, "colon"},
               {GET "nothing\r\n\r\n", 400, "colon"},
               {GET ": b\r\n\r\n", 400, "colon"},
               {GET "A: b\rContent-Length: 1\r\n\r\n", 400, "control"},
               {GET "A: \x0b\r\n\r\n", 400, "control"},
               {"GET /\x7f HTTP/1.1\r\n\r\n", 400, "control"},
               {"GET /t/_search?q=a b HTTP/1.1\r\n\r\n", 400, "%20"},
               {"get / HTTP/1.1\r\n\r\n", 400, "first line"},
               {"GET\r\n\r\n", 400, "first line"},
               {"PRI * HTTP/2.0\r\n\r\n", 505, "HTTP/1.1"}};

START_TEST(test_unclear_heads_are_refused_with_a_reason) {
    cnk_http_head head;
    const cnk_http_refusal *refusal = cnk_http_head_parse(cnk_text_of(refused[_i].head), &head);
    ck_assert_msg(refusal != NULL, "%s", refused[_i].head);
    ck_assert_msg(refusal->status == refused[_i].status && strstr(refusal->why, refused[_i].word), "%s", refusal->why);
}
END_TEST

static const struct {
    const char *head;
    bool keeps_alive, takes_chunks;
} taken[] = {{GET "\r\n", true, true},
             {GET "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n\r\n", true, true},
             {POST "Content-Encoding: UTF-8\r\nContent-Length: 1\r\n\r\n", true, true},
             {GET "Connection: TE, Close\r\n\r\n", false, true},
             {"GET / HTTP/1.1\r\nHost: localhost\r\nUser-Agent: curl\r\n\r\n", true, true},
             {"GET / HTTP/1.1\r\nHost: localhost:6092\r\n\r\n", true, true},
             {"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", false, false},
             {"GET / HTTP/1.1\r\n\r\n", false, true},
             {"GET / HTTP/1.1\nHost: h\r\n\r\n", false, true},
             {GET "\n", false, true},
             {"GET  / HTTP/1.1\r\nHost: h\r\n\r\n", false, true},
             {"CONNECT h:1 HTTP/1.1\r\nHost: h\r\n\r\n", false, true},
             {"GET / HTTP/1.0\r\nHost: h\r\nConnection: keep-alive\r\n\r\n", false, false},
             {"GET /\r\nHost: h\r\n\r\n", false, false}};

START_TEST(test_only_a_clear_request_keeps_its_connection) {
    char bytes[256];
    cnk_http_head head;
    const size_t len = strlen(taken[_i].head);
    snprintf(bytes, sizeof bytes, "%s" GET "\r\n", taken[_i].head);
    for (size_t cut = 0; cut < len; cut++) {
        ck_assert_uint_eq(cnk_http_head_end((cnk_text){bytes, cut}, 0), 0);
        ck_assert_uint_eq(cnk_http_head_end(cnk_text_of(bytes), cut), len);
    }
    ck_assert_ptr_null(cnk_http_head_parse((cnk_text){bytes, len}, &head));
    ck_assert(head.keeps_alive == taken[_i].keeps_alive && head.takes_chunks == taken[_i].takes_chunks);
}
END_TEST

START_TEST(test_the_facts_of_a_head) {
    cnk_http_head head;
    ck_assert_ptr_null(
        cnk_http_head_parse(cnk_text_of("PUT HTTP://h:1/a/b?c=d?e HTTP/1.1\r\nexpect:100-Continue\r\n"
                                        "content-encoding:\tGZIP \r\nCONTENT-LENGTH: 0000000012\r\n\r\n"),
                            &head));
    ck_assert(cnk_text_is(head.method, "PUT") && cnk_text_is(head.path, "/a/b") && cnk_text_is(head.query, "c=d?e"));
    ck_assert(head.expects_continue && head.gzip && !head.chunked && head.content_length == 12);
    ck_assert_ptr_null(cnk_http_head_parse(cnk_text_of(POST "Content-Length: 18446744073709551617\r\n\r\n"), &head));
    ck_assert_uint_eq(head.content_length, UINT64_MAX);
}
END_TEST

/* Returns how many bytes belong to the body. */
static size_t read_chunks(const char *bytes, size_t piece, cnk_http_chunks *ret_chunks, cnk_writer *to) {
    size_t at = 0;
    *ret_chunks = (cnk_http_chunks){0};
    for (const size_t len = strlen(bytes); at < len && !ret_chunks->done && !ret_chunks->refusal;) {
        cnk_text data;
        at += cnk_http_chunks_read(ret_chunks, (cnk_text){bytes + at, len - at < piece ? len - at : piece}, &data);
        cnk_write_bytes(to, data.p, data.len);
    }
    return at;
}

START_TEST(test_chunks_end_at_the_same_byte_however_they_are_cut) {
    static const char body[] = "3\r\nabc\r\n00A ;x=\"y\"\r\n\r\n0\r\n\r\nxyz\r\n0\r\nSum: 1\r\n\r\nGET";
    for (size_t piece = 1; piece < sizeof body; piece++) {
        char data[64];
        cnk_http_chunks chunks;
        cnk_writer to;
        cnk_writer_fixed(&to, data, sizeof data);
        ck_assert_uint_eq(read_chunks(body, piece, &chunks, &to), strlen(body) - 3);
        ck_assert(chunks.done && cnk_text_is((cnk_text){data, to.len}, "abc\r\n0\r\n\r\nxyz"));
    }
}
END_TEST

START_TEST(test_unclear_chunks_are_refused) {
    static char long_extension[CNK_HTTP_HEAD_MAX + 16] = "1;";
    const char *const bodies[] = {"1\na\r\n",      "1\r\na\n0",       "1\r\nab\r\n",  "1\r\ra",
                                  "\r\n",          "0x1\r\n",         "1 \r\n",       "-1\r\n",
                                  "1;a\nb\r\n",    "1\r\na\r\n\r\n",  "0\r\n\n",      "0\r\n\r\r",
                                  "0\r\nA: b\n\n", "0\r\n a\r\n\r\n", long_extension, "10000000000000001\r\n"};
    memset(long_extension + 2, 'x', CNK_HTTP_HEAD_MAX);
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        char data[8];
        cnk_http_chunks chunks;
        cnk_writer to;
        cnk_writer_fixed(&to, data, sizeof data);
        (void)read_chunks(bodies[i], 1, &chunks, &to);
        ck_assert_msg(chunks.refusal && !chunks.done, "%zu", i);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("http_parse");
    TCase *tc = tcase_create("parse");
    tcase_set_timeout(tc, 60);
    tcase_add_loop_test(tc, test_unclear_heads_are_refused_with_a_reason, 0, sizeof refused / sizeof *refused);
    tcase_add_loop_test(tc, test_only_a_clear_request_keeps_its_connection, 0, sizeof taken / sizeof *taken);
    tcase_add_test(tc, test_the_facts_of_a_head);
    tcase_add_test(tc, test_chunks_end_at_the_same_byte_however_they_are_cut);
    tcase_add_test(tc, test_unclear_chunks_are_refused);
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
