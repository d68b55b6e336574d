/* The HTTP server on two shards with a simulated clock: deadlines, limits, memory, streams and the stop. A path that begins with /any runs on
 * shard 1. Test 0 of a loop runs on shard 0, and test 1 on shard 1. */
#include <check.h>
#include <stdio.h>

#include "http_world.h"
#include "platform/base/mem.h"
#include "platform/codec/codec.h"

enum { KIB = 1 << 10, MIB = 1 << 20, IDLE_MS = 60000, TENANT = 7 };

static const char *prefix = "";
static char filler[2 * MIB];
static struct seen {
    cnk_http_conn *waiter;
    size_t shard, requests, cancels, drains;
} seen;

/* ---- hooks --------------------------------------------------------------------------------------------------------- */

static bool asks(const cnk_http_request *r, const char *word) { return strstr(r->path, word) != NULL; }

static unsigned classify(void *arg, const cnk_http_request *r) {
    (void)arg;
    return (asks(r, "/any") ? (unsigned)CNK_HTTP_ANY_SHARD : 0u) | (asks(r, "/probe") ? (unsigned)CNK_HTTP_PROBE : 0u);
}

static int on_head(void *arg, cnk_http_request *r) {
    (void)arg;
    if (asks(r, "/records")) r->content_max = CNK_HTTP_RECORDS_MAX;
    if (asks(r, "/admin")) ck_assert_ptr_null(cnk_http_claim(r->waiter, CNK_HOLDER_ADMIN));
    if (asks(r, "/tenant") && cnk_http_claim(r->waiter, TENANT)) return 429;
    return asks(r, "/locked") ? 401 : CNK_HTTP_GO_ON;
}

static void on_cancel(void *arg) { (void)arg, seen.cancels++; }
static void on_drained(void *arg) { (void)arg, seen.drains++; }

static int on_request(void *arg, cnk_http_request *r) {
    (void)arg;
    CNK_ASSERT(r->shard == world.running && (asks(r, "/probe") || asks(r, "/admin") || r->shard == asks(r, "/any")));
    seen.requests++;
    seen.waiter = r->waiter;
    seen.shard = r->shard;
    cnk_http_on_cancel(r->waiter, on_cancel, NULL);
    if (asks(r, "/stream")) cnk_http_stream_begin(r->waiter, 200, "text/plain", NULL, on_drained, NULL);
    r->is_patient = asks(r, "/patient");
    if (asks(r, "/wait")) cnk_http_wait(r->waiter, 5000);
    if (asks(r, "/poll")) cnk_http_poll(r->waiter, 5000);
    if (asks(r, "/stream") || asks(r, "/wait") || asks(r, "/poll")) return CNK_HTTP_LATER;
    if (asks(r, "/large")) cnk_write_bytes(r->body, filler, sizeof filler);
    cnk_putf(r->body, "<%zu:%.*s>", r->content.len, r->content.len < 8 ? (int)r->content.len : 0,
             r->content.p ? r->content.p : "");
    return 200;
}

/* ---- clients ------------------------------------------------------------------------------------------------------- */

static void begin(int shard, size_t connections_max, uint64_t memory_bytes) {
    static const cnk_http_hooks hooks = {
        .net = world_net, .deal = world_deal, .classify = classify, .head = on_head, .request = on_request};
    prefix = shard ? "/any" : "";
    seen = (struct seen){0};
    memset(filler, 'x', sizeof filler);
    world_begin(&(cnk_http_options){WORLD_SHARDS, connections_max, memory_bytes, IDLE_MS, true}, &hooks);
}

static world_client *say(world_client *c, const char *text) {
    cnk_put(&c->said, text);
    world_settle();
    return c;
}

static world_client *ask(world_client *c, const char *method, const char *path, const char *headers) {
    cnk_putf(&c->said, "%s %s%s HTTP/1.1\r\nHost: h\r\n%s\r\n", method, prefix, path, headers);
    world_settle();
    return c;
}

static world_client *get(const char *path) { return ask(world_connect(), "GET", path, ""); }

static void fill(world_client *c, size_t len) {
    cnk_write_bytes(&c->said, filler, len);
    world_settle();
}

static bool has(const world_client *c, const char *text) {
    return c->heard.len > 0 && memmem(c->heard.data, c->heard.len, text, strlen(text)) != NULL;
}

#define HEARS(c, text)                                                                                                 \
    ck_assert_msg(has(c, text), "no %s in %.*s", text, (int)world_least((c)->heard.len, 400), (char *)(c)->heard.data)

static void as_handler(void) { world.running = seen.shard; }

/* ---- requests ------------------------------------------------------------------------------------------------------ */

START_TEST(test_pipelined_requests_run_one_at_a_time_on_their_shards) {
    begin(0, 1, MIB);
    world_client *c = world_connect();
    c->piece = _i ? 1 : SIZE_MAX;
    say(c, "GET /any/wait HTTP/1.1\r\nHost: h\r\n\r\nPOST / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nab\r\n"
           "POST /any HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nc\r\n2\r\nde\r\n0\r\n\r\n");
    ck_assert(seen.requests == 1 && c->heard.len == 0);
    as_handler();
    cnk_http_answer(seen.waiter, 201, "first");
    world_settle();
    HEARS(c, "firstHTTP/1.1 200");
    HEARS(c, "<2:ab>HTTP/1.1 200");
    HEARS(c, "<3:cde>");
    ck_assert(!c->closed && !has(c, "Connection:") && seen.cancels == 0);
    world_end();
}
END_TEST

START_TEST(test_a_body_is_asked_for_only_when_it_is_wanted) {
    begin(_i, 9, MIB);
    world_client *c = ask(world_connect(), "POST", "/", "Expect: 100-continue\r\nContent-Length: 2\r\n");
    HEARS(c, "HTTP/1.1 100 Continue\r\n\r\n");
    say(c, "ab");
    HEARS(c, "<2:ab>");
    world_client *locked = ask(world_connect(), "POST", "/locked", "Expect: 100-continue\r\nContent-Length: 30\r\n");
    world_client *large = ask(world_connect(), "POST", "/", "Expect: 100-continue\r\nContent-Length: 1048577\r\n");
    HEARS(locked, "{\"error\":\"Unauthorized\"}");
    HEARS(large, "more than 1 MiB");
    ask(locked, "GET", "/", ""); /* it is the unread body, and no request */
    ck_assert(!has(locked, " 100 ") && !has(large, " 100 ") && !locked->closed && seen.requests == 1);
    world_pass(2600);
    ck_assert(locked->closed && large->closed && !c->closed);
    world_end();
}
END_TEST

static world_client *post_gzip(const char *path, size_t len, size_t cut) {
    char headers[80];
    cnk_writer packed;
    cnk_writer_growing(&packed, 0);
    ck_assert_int_eq(cnk_codec_compress(CNK_CODEC_GZIP, CNK_CODEC_LEVEL_DEFAULT, filler, len, &packed), 0);
    snprintf(headers, sizeof headers, "Content-Encoding: gzip\r\nContent-Length: %zu\r\n", packed.len - cut);
    world_client *c = ask(world_connect(), "POST", path, headers);
    cnk_write_bytes(&c->said, packed.data, packed.len - cut);
    cnk_writer_free(&packed);
    return c;
}

START_TEST(test_limits_count_whole_and_inflated_bodies) {
    begin(_i, 99, MIB);
    world_client *fits = post_gzip("/", MIB, 0), *bomb = post_gzip("/", MIB + 1, 0), *cut = post_gzip("/", 9, 1);
    for (int i = 0; i < 8; i++) post_gzip("/records", 2 * MIB, 0);
    world_pass(100);
    HEARS(fits, "<1048576:>");
    HEARS(bomb, "HTTP/1.1 413");
    HEARS(cut, "no whole gzip");
    for (int i = 3; i < 11; i++) HEARS(&world.clients[i], "<2097152:>");
    for (int more = 0; more < 2; more++) {
        world_client *c = say(ask(world_connect(), "POST", "/", "Transfer-Encoding: chunked\r\n"), "100000\r\n");
        fill(c, MIB);
        say(c, more ? "\r\n1\r\nx\r\n0\r\n\r\n" : "\r\n0\r\n\r\n");
        HEARS(c, more ? "HTTP/1.1 413" : "<1048576:>");
    }
    world_end();
}
END_TEST

START_TEST(test_a_client_that_closes_its_side_gets_its_answer) {
    begin(_i, 9, MIB);
    for (int patient = 0; patient < 2; patient++) {
        world_client *c = ask(world_connect(), "GET", patient ? "/wait/patient" : "/wait", "");
        c->ended = true;
        world_pass(patient ? 9000 : 900);
        as_handler();
        cnk_http_answer(seen.waiter, 200, "late");
        world_settle();
        HEARS(c, "late");
        ck_assert(c->closed && seen.cancels == 0);
    }
    world_client *taker = ask(world_connect(), "POST", "/poll", "");
    taker->ended = true;
    world_settle();
    ck_assert(taker->closed && seen.cancels == 1);
    world_end();
}
END_TEST

START_TEST(test_a_held_request_outlives_its_client) {
    begin(_i, 1, MIB);
    world_client *c = ask(world_connect(), "POST", "/wait", "Content-Length: 65536\r\n");
    fill(c, 64 * KIB);
    cnk_http_hold(seen.waiter);
    c->ended = true;
    world_pass(1300);
    ck_assert(c->closed && seen.cancels == 1 && world.server.memory_bytes == 64 * KIB);
    ck_assert(cnk_http_is_busy(&world.server));
    as_handler();
    cnk_http_answer(seen.waiter, 200, "late");
    cnk_http_release(seen.waiter);
    world_end();
}
END_TEST

/* ---- deadlines ----------------------------------------------------------------------------------------------------- */

START_TEST(test_each_phase_has_its_deadline) {
    begin(_i, 9, 64 * MIB);
    world_client *silent = world_connect(), *head = say(world_connect(), "GET / HT"), *idle = get("/");
    world_client *handler = get("/wait"), *body = ask(world_connect(), "POST", "/", "Content-Length: 2\r\n");
    world_client *reader = world_connect();
    reader->appetite = KIB;
    ask(reader, "GET", "/large", "");
    world_pass(9900);
    say(head, "T");
    ck_assert(!silent->closed && head->heard.len == 0);
    world_pass(500);
    ck_assert(silent->closed && silent->heard.len == 0 && handler->heard.len == 0);
    HEARS(head, "HTTP/1.1 408");
    world_pass(5000);
    HEARS(handler, "HTTP/1.1 504");
    world_pass(14000);
    ck_assert(seen.cancels == 1 && body->heard.len == 0 && !reader->closed);
    world_pass(5000);
    HEARS(body, "for 30 s");
    ck_assert(reader->closed && !idle->closed);
    world_pass(26000);
    ck_assert(idle->closed);
    world_end();
}
END_TEST

START_TEST(test_slow_transfers_end_only_by_silence) {
    begin(_i, 9, 64 * MIB);
    world_client *writer = ask(world_connect(), "POST", "/", "Content-Length: 5\r\n"), *reader = world_connect();
    reader->appetite = 0;
    ask(reader, "GET", "/large", "");
    for (int i = 0; i < 5; i++) {
        world_pass(25000);
        reader->appetite = MIB / 2;
        say(writer, "a");
    }
    HEARS(writer, "<5:aaaaa>");
    HEARS(reader, "x<0:>");
    world_end();
}
END_TEST

/* ---- limits -------------------------------------------------------------------------------------------------------- */

START_TEST(test_only_the_longest_idle_connection_gives_way) {
    begin(_i, 3, MIB);
    world_client *busy = get("/wait"), *first = get("/");
    world_pass(100);
    world_client *second = get("/"), *early = get("/");
    HEARS(early, "too many connections");
    HEARS(early, "Retry-After: 1");
    world_pass(1500);
    world_client *late = get("/wait");
    ck_assert(early->closed && first->closed && !second->closed && !busy->closed && late->heard.len == 0);
    ck_assert(seen.requests == 4 && seen.cancels == 0 && world.server.connections == 3);
    world_end();
}
END_TEST

START_TEST(test_probes_pass_a_full_port) {
    begin(_i, 1, MIB);
    world_client *busy = get("/wait");
    for (int i = 0; i < 100; i++) world_connect();
    ck_assert(world.clients[36].closed && !world.clients[37].closed);
    world_client *probe = get("/probe");
    HEARS(probe, "HTTP/1.1 200");
    world_pass(1300);
    for (int i = 1; i <= 100; i++) HEARS(&world.clients[i], "HTTP/1.1 503");
    ck_assert(probe->closed && world.clients[100].closed && !busy->closed);
    world_end();
}
END_TEST

START_TEST(test_bodies_that_spend_the_memory_finish_in_turn) {
    enum { CLIENTS = 8, PIECE = 256 * KIB };
    begin(_i, 99, MIB);
    for (int i = 0; i < CLIENTS; i++) ask(world_connect(), "POST", "/", "Content-Length: 1048576\r\n");
    for (int round = 0; round < MIB / PIECE; round++)
        for (int i = 0; i < CLIENTS; i++) {
            fill(&world.clients[i], PIECE);
            ck_assert_uint_le(world.server.memory_bytes, 2 * MIB + PIECE);
        }
    for (int i = 0; i < CLIENTS; i++) HEARS(&world.clients[i], "<1048576:>");
    world_end();
}
END_TEST

START_TEST(test_slow_clients_lose_spent_memory_and_small_requests_need_none) {
    begin(_i, 99, MIB);
    world_client *writer = ask(world_connect(), "POST", "/", "Content-Length: 1048576\r\n");
    fill(writer, 100 * KIB);
    for (int i = 0; i < 2; i++) {
        world_client *reader = world_connect();
        reader->appetite = KIB;
        ask(reader, "POST", "/large", "");
    }
    world_client *small = say(ask(world_connect(), "POST", "/", "Content-Length: 1\r\n"), "a"),
                 *dropped = get("/large");
    world_client *favoured = ask(world_connect(), "POST", "/", "Content-Length: 9000\r\n");
    fill(favoured, 1);
    world_client *waits = ask(world_connect(), "POST", "/", "Content-Length: 9000\r\n");
    fill(waits, 9000);
    HEARS(small, "<1:a>");
    HEARS(dropped, "too many answers");
    world_client *admin = ask(world_connect(), "GET", "/admin/large", "Content-Length: 9000\r\n");
    fill(admin, 9000);
    HEARS(admin, "<9000:>");
    ck_assert_uint_eq(waits->heard.len, 0);
    world_pass(4600);
    HEARS(waits, "HTTP/1.1 200");
    HEARS(writer, "64 KiB/s");
    ck_assert(world.clients[1].closed);
    world_end();
}
END_TEST

START_TEST(test_unread_responses_stay_within_a_tenants_share) {
    begin(_i, 99, 10 * MIB);
    world_client *readers[3];
    for (int i = 0; i < 3; i++) {
        readers[i] = world_connect();
        readers[i]->appetite = KIB;
        ask(readers[i], "GET", "/tenant/large", "");
    }
    HEARS(readers[0], "HTTP/1.1 200");
    HEARS(readers[2], "HTTP/1.1 429");
    ck_assert_uint_le(world.server.memory_bytes, 5 * MIB);

    world_client *large = say(ask(world_connect(), "POST", "/tenant/records", "Content-Length: 6000000\r\n"), "x");
    HEARS(large, "HTTP/1.1 413");

    world_pass(40000);
    ck_assert(world.server.held_bytes.all == 0 && world.server.held_requests.all == 0);
    world_end();
}
END_TEST

START_TEST(test_administrators_keep_half_of_the_spares) {
    begin(_i, 1, MIB);
    get("/wait");
    for (int i = 0; i < 33; i++) get("/admin/wait");
    HEARS(&world.clients[33], "too many connections");

    for (int i = 0; i < 40; i++) world_connect();
    world_client *probe = get("/probe");
    HEARS(probe, "HTTP/1.1 200");
    ck_assert(seen.requests == 34 && seen.cancels == 0);
    world_end();
}
END_TEST

/* ---- streams ------------------------------------------------------------------------------------------------------- */

START_TEST(test_a_full_stream_waits_for_its_reader) {
    begin(_i, 1, 64 * MIB);
    world_client *c = get("/stream");
    HEARS(c, "Transfer-Encoding: chunked");
    world_pass(100000);
    c->appetite = 0;
    size_t writes = 1;
    for (as_handler(); cnk_http_stream_write(seen.waiter, filler, 64 * KIB); as_handler()) {
        writes++;
        world_settle();
    }
    world_pass(1000);
    ck_assert(writes == 4 && seen.drains == 0);
    c->appetite = SIZE_MAX;
    world_settle();
    as_handler();
    ck_assert(seen.drains == 1 && cnk_http_stream_write(seen.waiter, "end", 3));
    cnk_http_stream_end(seen.waiter, true);
    ask(c, "GET", "/", "");
    HEARS(c, "x\r\n3\r\nend\r\n0\r\n\r\nHTTP/1.1 200");
    ck_assert_uint_eq(seen.cancels, 0);
    world_end();
}
END_TEST

START_TEST(test_a_stream_that_fails_has_no_last_chunk) {
    begin(_i, 9, 64 * MIB);
    world_client *failed = get("/stream");
    as_handler();
    ck_assert(cnk_http_stream_write(seen.waiter, "a", 1));
    cnk_http_stream_end(seen.waiter, false);
    world_client *deaf = get("/stream");
    deaf->appetite = 0;
    as_handler();
    ck_assert(cnk_http_stream_write(seen.waiter, "a", 1));
    world_client *head = ask(world_connect(), "HEAD", "/stream", "");
    HEARS(failed, "\r\n\r\n1\r\na\r\n");
    ck_assert(failed->closed && !has(failed, "\n0\r\n") && seen.cancels == 1 && !head->closed);
    world_pass(33000);
    ck_assert(deaf->closed && seen.cancels == 2);
    world_end();
}
END_TEST

/* ---- the stop, and a lack of memory -------------------------------------------------------------------------------- */

START_TEST(test_a_stop_lets_handlers_answer_and_ends_the_rest) {
    begin(_i, 9, MIB);
    world_client *idle = get("/"), *poll = get("/poll"), *stream = get("/stream"), *stuck = get("/wait");
    world_client *body = ask(world_connect(), "POST", "/", "Content-Length: 2\r\n"), *busy = get("/wait");
    world_on_each_shard(cnk_http_drain);
    HEARS(poll, "HTTP/1.1 503");
    HEARS(body, "the node stops");
    ck_assert(idle->closed && poll->closed && stream->closed && !has(stream, "\n0\r\n") && seen.cancels == 2);
    as_handler();
    cnk_http_answer(seen.waiter, 200, "done");
    world_settle();
    HEARS(busy, "Connection: close\r\n\r\ndone");
    ck_assert(busy->closed && !stuck->closed);
    world_on_each_shard(cnk_http_close);
    HEARS(stuck, "may have taken effect");
    world_end();
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(test_each_allocation_may_fail) {
    for (long n = 0, used = 1; n < used; n++) {
        begin(_i, 9, MIB);
        world_client *c = post_gzip("/", 5, 0);
        cnk_put(&c->said, "POST /any HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nc\r\n0\r\n\r\n");
        ck_assert_int_eq(cnk_writer_reserve(&c->heard, MIB), 0);
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        world_settle();
        cnk_mem_fail_at(-1);
        if (cnk_mem_count() - before > n) used = n + 2;
        ck_assert(c->closed || has(c, "HTTP/1.1 503") || (has(c, "<5:xxxxx>") && has(c, "<1:c>")));
        world_end();
    }
}
END_TEST
#endif

int main(void) {
    const TTest *const tests[] = {test_pipelined_requests_run_one_at_a_time_on_their_shards,
                                  test_a_body_is_asked_for_only_when_it_is_wanted,
                                  test_limits_count_whole_and_inflated_bodies,
                                  test_a_client_that_closes_its_side_gets_its_answer,
                                  test_a_held_request_outlives_its_client,
                                  test_each_phase_has_its_deadline,
                                  test_slow_transfers_end_only_by_silence,
                                  test_only_the_longest_idle_connection_gives_way,
                                  test_probes_pass_a_full_port,
                                  test_administrators_keep_half_of_the_spares,
                                  test_unread_responses_stay_within_a_tenants_share,
                                  test_bodies_that_spend_the_memory_finish_in_turn,
                                  test_slow_clients_lose_spent_memory_and_small_requests_need_none,
                                  test_a_full_stream_waits_for_its_reader,
                                  test_a_stream_that_fails_has_no_last_chunk,
                                  test_a_stop_lets_handlers_answer_and_ends_the_rest};
    Suite *s = suite_create("http_server");
    TCase *tc = tcase_create("server");
    tcase_set_timeout(tc, 60);
    for (size_t i = 0; i < sizeof tests / sizeof(const TTest *); i++) tcase_add_loop_test(tc, tests[i], 0, 2);
#ifdef CNK_TEST_HOOKS
    tcase_add_loop_test(tc, test_each_allocation_may_fail, 0, 2);
#endif
    suite_add_tcase(s, tc);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
