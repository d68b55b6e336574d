/* Searches over HTTP, of a node in the test's own process: transactions, limits, who may, clients that leave, memory that is short. */
#include <arpa/inet.h>
#include <check.h>
#include <sys/socket.h>
#include <unistd.h>

#include "kafka_txn.h"
#include "node_host.h"
#include "platform/base/mem.h"

enum { ANSWER_BYTES = 1 << 20, RECORDS = 500 };

static chronik_node *node;
static wire w;
static int turn; /* each other one is with jobs on the loops */
static char answer[ANSWER_BYTES];
static const char *const here[] = {"advertised.addr", "kafka.test:19092", NULL};

static void open_with(const char *name, const char *value) {
    const char *const settings[] = {"shards",    "2",         "http.enable", "true", "http.port", "0",
                                    "bind.addr", "127.0.0.1", name,          value,  NULL};
    char dir[128];
    snprintf(dir, sizeof dir, "%s/data", root);
    ck_assert_msg(chronik_node_open(dir, settings, NULL, &err, &node) == 0, "%s", err.text);
}

static void topic(const char *name, int partitions) {
    chronik_topic_options o = CHRONIK_TOPIC_OPTIONS_INIT;
    o.partitions = partitions;
    ck_assert_msg(chronik_topic_create_sync(node, name, &o, &err) == 0, "%s", err.text);
}

static void setup(void) {
    root_make();
    open_with("jobs", turn++ % 2 ? "inline" : "threads");
    ck_assert_int_eq(wire_open(&w, node, false, here, &err), 0);
    topic("t", 1);
}

static void teardown(void) {
    wire_close(&w);
    chronik_node_free(node);
    root_remove();
}

static int dial(void) {
    const char *address = chronik_node_address(node, "http"), *colon = strrchr(address, ':');
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(colon + 1))};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(inet_pton(AF_INET, "127.0.0.1", &a.sin_addr), 1);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

/* What could not be said shows in the answer. */
static void say(int fd, const char *text) { (void)!send(fd, text, strlen(text), MSG_NOSIGNAL); }

static const char *heard(int fd) {
    size_t len = 0;
    for (ssize_t n; (n = recv(fd, answer + len, sizeof answer - 1 - len, 0)) > 0;) len += (size_t)n;
    answer[len] = '\0';
    close(fd);
    return answer;
}

/* `body` with ' for ", sent in two pieces. NULL: a GET. */
static const char *ask(const char *path, const char *headers, const char *body) {
    char request[4096], json[2048];
    const int fd = dial();
    snprintf(json, sizeof json, "%s", body ? body : "");
    for (char *p = json; *p; p++)
        if (*p == '\'') *p = '"';
    snprintf(request, sizeof request, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n%s\r\n%.3s",
             body ? "POST" : "GET", path, strlen(json), headers, json);
    say(fd, request);
    if (strlen(json) > 3) say(fd, json + 3);
    return heard(fd);
}

#define HAS(text) ck_assert_msg(strstr(answer, text) != NULL, "%s is not in\n%s", text, answer)
#define LACKS(text) ck_assert_msg(strstr(answer, text) == NULL, "%s is in\n%s", text, answer)

static void produce(const char *name, int partition, const char *value, int64_t time_ms) {
    chronik_record r = CHRONIK_RECORD_INIT;
    r.value = value;
    r.value_len = strlen(value);
    r.timestamp_ms = time_ms;
    ck_assert_msg(chronik_produce_sync(node, name, partition, &r, 1, &err, NULL) == 0, "%s", err.text);
}

START_TEST(only_what_is_committed_is_found) {
    txn_producer a = txn_begin(&w, "a", "t"), b = txn_begin(&w, "b", "t");
    txn_produce(&w, &a, "first word");
    txn_produce(&w, &b, "second word");
    txn_end(&w, &a, true);
    ask("/t/_search?q=word&track_total_hits=true", "", NULL);
    HAS("\"value\":1,\"relation\":\"eq\"");
    HAS("first word");
    LACKS("second word");
    HAS("\"partitions_behind_open_transactions\":1");
    txn_end(&w, &b, false);
    ask("/t/_search?q=word&track_total_hits=true", "", NULL);
    HAS("\"value\":1,\"relation\":\"eq\"");
    LACKS("second word");
    LACKS("open_transactions");
    ask("/t/_doc/0-1", "", NULL);
    HAS("404");
}
END_TEST

/* The offsets of all hits, one letter each from 'a' on, asked for in pages of two. */
static const char *order_of(const char *members) {
    static char letters[32];
    char after[400] = "", body[1024];
    size_t count = 0;
    for (size_t before = 1; before != count;) {
        before = count;
        snprintf(body, sizeof body, "{%s'size':2,'_source':false,%s}", after, members);
        ask("/t/_search", "", body);
        HAS("200 OK");
        for (const char *p = answer; (p = strstr(p, "\"_id\":\"0-")) && count + 1 < sizeof letters; p++) {
            const char *sort = strstr(p, "\"sort\":") + 7;
            letters[count++] = (char)('a' + atoi(p + 9));
            snprintf(after, sizeof after, "'search_after':%.*s,", (int)(strchr(sort, ']') + 1 - sort), sort);
        }
    }
    letters[count] = '\0';
    return letters;
}

START_TEST(hits_are_sorted_by_fields) {
    static const char *const values[] = {
        "{\"n\":10,\"s\":\"x\"}",       "{\"n\":9.5,\"s\":\"y\"}",  "{\"s\":\"x\"}",
        "{\"n\":[-1,1e3],\"s\":\"y\"}", "{\"n\":\"many\"}",         "{\"n\":10.0,\"s\":\"\\u00e4\"}",
        "{\"n\":0,\"s\":\"x\"",         "{\"n\":9007199254740993}", "{\"n\":9007199254740992}"}; /* g is no JSON */
    for (int i = 0; i < 9; i++) produce("t", 0, values[i], 1700000000000 + i % 2);
    ck_assert_str_eq(order_of("'sort':'n'"), "dbfaihegc");
    ck_assert_str_eq(order_of("'sort':{'n':'desc'}"), "ehidfabgc");
    ck_assert_str_eq(order_of("'sort':[{'s.keyword':{'order':'desc'}},'n']"), "fdbaciheg");
    ck_assert_str_eq(order_of("'sort':[{'timestamp':'desc'},'offset',{'_doc':'desc'}]"), "bdfhacegi");
    ask("/t/_search?sort=s:desc,n&size=1", "", NULL);
    HAS("\"_score\":null,\"sort\":[\"\xc3\xa4\",10.0,\"t/0/5\"]");
}
END_TEST

START_TEST(scores_are_those_of_bm25) {
    static const char *const values[] = {"card declined", "card card card fine", "a long text about one card here",
                                         "declined", "nothing"};
    for (int i = 0; i < 5; i++) produce("t", 0, values[i], 1700000000000);
    /* 5 records of 3 words on average, 3 with the word: ln(1 + 2.5 / 3.5) * 2.2 * 3 / (3 + 1.2 * (0.25 + 0.75 * 4 / 3)) */
    ask("/t/_search?q=card&sort=_score", "", NULL);
    HAS("\"max_score\":0.790528");
    ck_assert_str_eq(order_of("'sort':'_score','query':{'match':{'value':'card declined'}}"), "adbc");
    ck_assert_str_eq(order_of("'sort':{'_score':'asc'},'query':{'match':{'value':'card declined'}}"), "cbda");
    ck_assert_str_eq(order_of("'sort':'_score','query':{'query_string':{'query':'card^10 declined'}}"), "bacd");
    ck_assert_str_eq(order_of("'sort':'_score','query':{'query_string':{'query':'+card long'}}"), "cba");
    ck_assert_str_eq(
        order_of("'sort':'_score','query':{'bool':{'filter':{'plain':'card'},'should':{'plain':'declined'}}}"), "acb");
    ask("/t/_search", "",
        "{'track_scores':true,'size':1,'query':{'constant_score':{'filter':{'plain':'card'},'boost':2.5}}}");
    HAS("\"_id\":\"0-2\",\"_score\":2.50000000,\"sort\":[1700000000000,");
}
END_TEST

/* Pages go through all hits, each once, whatever their timestamps: they do not grow with the offsets here. */
START_TEST(pages_neither_skip_nor_repeat) {
    char value[32], after[200] = "", body[512], seen[RECORDS] = {0};
    int64_t last_ms = INT64_MAX;
    int found = 0;
    topic("p", 3);
    for (int i = 0; i < RECORDS; i++) {
        snprintf(value, sizeof value, "word %d", i);
        produce("p", i % 3, value, 1700000000000 + i * 7919 % 250);
    }
    for (int pages = 0; pages <= RECORDS / 20; pages++) {
        snprintf(body, sizeof body, "{'query':{'plain':'word'},'size':20%s%s}", after[0] ? ",'search_after':" : "",
                 after);
        ask("/p/_search", "", body);
        for (char *p = answer; (p = strstr(p, "\"sort\":"));) {
            const char *end = strchr(p += 7, ']') + 1, *text = strstr(p, "word ");
            snprintf(after, sizeof after, "%.*s", (int)(end - p), p);
            const int64_t ms = atoll(p + 1);
            const int number = atoi(text + 5);
            ck_assert_int_le(ms, last_ms);
            ck_assert_msg(!seen[number], "%d comes twice", number);
            last_ms = ms;
            seen[number] = 1;
            found++;
        }
    }
    ck_assert_int_eq(found, RECORDS);
    ask("/p/_search", "", "{'sort':[{'timestamp':'asc'}],'size':1,'_source':['timestamp']}");
    HAS("\"_source\":{\"timestamp\":1700000000000}");
}
END_TEST

/* What an answer says was left, or where it ended, is looked at by the next request. */
START_TEST(a_search_goes_on) {
    for (int i = 0; i < 5; i++) produce("t", 0, "word", 1700000000000 + i);
    ask("/t/_count", "", "{'_chronik':{'only':[{'topic':'t','partition':0,'from':1,'to':3}],'ends':true}}");
    HAS("\"count\":2");
    HAS("\"ends\":[{\"topic\":\"t\",\"partition\":0,\"from\":3}]");
    ask("/_search", "", "{'_chronik':{'only':[{'topic':'t','partition':0,'from':3},{'topic':'x','partition':0}]}}");
    HAS("\"_id\":\"0-3\"");
    HAS("\"_id\":\"0-4\"");
    LACKS("\"_id\":\"0-2\"");
    HAS("\"failed\":1");
}
END_TEST

/* Its time may be over anywhere, or not at all: what was left and what was not make the whole. */
START_TEST(what_was_left_is_looked_at_next) {
    static char body[8192], value[200000];
    const int records = 120;
    int count = 0, answers = 0;
    memset(value, 'x', sizeof value - 1);
    memcpy(value, "word ", 5);
    topic("l", 3);
    for (int i = 0; i < records; i++) produce("l", i % 3, value, 1700000000000 + i);
    for (char *left = "[{'topic':'l','partition':0},{'topic':'l','partition':1},{'topic':'l','partition':2}]"; left;
         answers++) {
        snprintf(body, sizeof body, "{'query':{'match':{'value':'WORD'}},'_chronik':{'only':%s}}", left);
        ask("/l/_count?timeout=1ms", "", body);
        const char *number = strstr(answer, "\"count\":");
        ck_assert_ptr_nonnull(number);
        count += atoi(number + 8);
        left = strstr(answer, "\"left\":");
        if (left) *(strchr(left += 7, ']') + 1) = '\0';
        ck_assert_int_lt(answers, 1000);
    }
    ck_assert_int_eq(count, records);
}
END_TEST

/* What the page asks for: a piece of a value around what was found, its bytes, and hits over time. */
START_TEST(pieces_and_bars) {
    char value[3001];
    memset(value, 'x', sizeof value - 1);
    value[sizeof value - 1] = '\0';
    memcpy(value + 2000, " \xc3\xa9 needle ", 11);
    produce("t", 0, value, 1700000000000);
    produce("t", 0, "a needle", 1700000090000);
    produce("t", 0, "an old needle", 5);
    ask("/t/_search", "", "{'query':{'plain':'needle'},'_chronik':{'value_bytes':100,'bars':true,'header_list':true}}");
    HAS("\"value\":\"a needle\"");
    HAS("x \xc3\xa9 needle x");
    HAS("\"value_from\":1979,\"value_size\":3000");
    HAS("\"headers\":[]");
    HAS("\"bars\":{\"from\":1700000000000,\"step\":1000,\"others\":1,\"hits\":[1,0,");
    ask("/t/_doc/0-0/value?from=2004&size=6", "", NULL);
    HAS("application/octet-stream");
    HAS("\r\n\r\nneedle");
    ask("/t/_doc/0-0/value?from=4000", "", NULL);
    HAS("Content-Length: 0");
    ask("/t/_doc/0-9/value", "", NULL);
    HAS("HTTP/1.1 404");
}
END_TEST

START_TEST(who_may_search) {
    static const char *const refused[] = {"Via: 1.1 proxy\r\n", "X-Forwarded-Prefix: /x\r\n",
                                          "Origin: http://example.com\r\n"};
    for (int i = 0; i < 3; i++) {
        ask("/t/_search", refused[i], NULL);
        HAS("HTTP/1.1 403");
    }
    ask("/t/_search", refused[0], NULL);
    HAS("admin.api.key");
    HAS("http.open=true");
    const int fd = dial(); /* nobody knows by which name it has come */
    say(fd, "GET /t/_search HTTP/1.0\r\n\r\n");
    heard(fd);
    HAS("HTTP/1.1 403");
    chronik_node_free(node);
    open_with("http.open", "true");
    ask("/t/_search", refused[0], NULL);
    HAS("HTTP/1.1 200");
    ask("/t/_search", refused[2], NULL);
    HAS("HTTP/1.1 403");
    chronik_node_free(node);
    open_with("admin.api.key", "secret");
    ask("/t/_search", "Via: 1.1 proxy\r\nX-API-Key: secret\r\n", NULL);
    HAS("HTTP/1.1 200");
    ask("/t/_search", "Via: 1.1 proxy\r\nX-API-Key: secreT\r\n", NULL);
    HAS("HTTP/1.1 401");
    ask("/t/_search", "", NULL); /* from this machine, too */
    HAS("HTTP/1.1 401");
    ask("/t/_search", "X-API-Key: secret\r\nOrigin: http://example.com\r\n", NULL);
    HAS("HTTP/1.1 403");
    ck_assert_int_eq(wire_open(&w, node, false, here, &err), 0); /* for the end */
}
END_TEST

/* Each has its own answer, at its place; what is wrong with one is said there. */
START_TEST(several_searches_in_one_request) {
    topic("other", 1);
    for (int i = 0; i < 5; i++) produce("t", 0, "word", 1700000000000 + i);
    produce("other", 0, "word", 1700000000000);
    ask("/_msearch", "",
        "{'index':'t','search_type':'query_then_fetch'}\n{'size':0,'track_total_hits':true,'query':{'match':{'_all':'"
        "word'}}}\n"
        "{'index':['other','t']}\n{'size':0,'track_total_hits':true}\n"
        "{'index':'none'}\n{}\n"
        "{'routing':'x'}\n{}\n"
        "\n{'collapse':{}}\n"
        "{'index':'other'}\n{'size':1}");
    static const char *const in_order[] = {"HTTP/1.1 200",
                                           "\"value\":5,\"relation\":\"eq\"",
                                           "\"status\":200}",
                                           "\"value\":6,\"relation\":\"eq\"",
                                           "no topic 'none'",
                                           "\"status\":404}",
                                           "'routing' is not offered",
                                           "\"status\":400}",
                                           "'collapse' is not offered",
                                           "\"_index\":\"other\"",
                                           "\"status\":200}",
                                           "],\"took\":"};
    const char *at = answer;
    for (size_t i = 0; i < sizeof in_order / sizeof *in_order; i++) {
        at = strstr(at, in_order[i]);
        ck_assert_msg(at != NULL, "%s is not there, or too early, in\n%s", in_order[i], answer);
    }
    ask("/other/_msearch", "", "\n{'size':0,'track_total_hits':true}\n");
    HAS("\"value\":1,\"relation\":\"eq\"");
    ask("/_msearch", "", "{'index':'none'}\n{}\n"); /* nothing to be waited for */
    HAS("HTTP/1.1 200");
    HAS("no topic 'none'");
}
END_TEST

START_TEST(fields_of_a_topic) {
    topic("other", 1);
    produce("t", 0, "{\"a\":1,\"b\":{\"c\":\"x\"},\"d\":[true],\"e\":null}", 1700000000000);
    produce("t", 0, "{\"a\":1.5,\"b\":{\"f\":1},\"d\":\"x\"}", 1700000000001);
    ask("/t,other/_mapping", "", NULL);
    HAS("\"t\":{\"mappings\":{\"properties\":{\"@timestamp\":{\"type\":\"date\"}");
    HAS("\"a\":{\"type\":\"double\"}");
    HAS("\"b\":{\"properties\":{\"f\":{\"type\":\"long\"},\"c\":{\"type\":\"text\"");
    HAS("\"d\":{\"type\":\"text\"");
    HAS("\"e\":{\"type\":\"keyword\"}");
    HAS("\"other\":{\"mappings\"");
}
END_TEST

START_TEST(requests_that_are_refused) {
    static const struct {
        const char *path, *headers, *body, *status, *why;
    } rows[] = {
        {"/t/_search", "", "{'collapse':{}}", "400", "'collapse' is not offered"},
        {"/t/_search", "", "{'aggs':{'a':{'geohash_grid':{'field':'b'}}}}", "400", "geohash_grid"},
        {"/t/_search", "", "{'query':", "400", "not JSON"},
        {"/t/_search", "", "[]", "400", "must be an object"},
        {"/t/_search", "", "{'size':10001}", "400", "up to 10000"},
        {"/t/_search", "", "{'size':9000,'from':9000}", "400", "up to 10000"},
        {"/t/_search", "", "{'sort':'_all'}", "400", "sorting by '_all'"},
        {"/t/_search", "", "{'sort':{'a':{'mode':'avg'}}}", "400", "'mode'"},
        {"/t/_search?sort=a,b,c,d,e,f,g,h,i", "", NULL, "400", "up to 8 keys"},
        {"/t/_search", "", "{'sort':['a','_score'],'search_after':[1,'x','t/0/1']}", "400", "search_after"},
        {"/t/_search", "", "{'query':{'match_all':{'boost':-1}}}", "400", "boost"},
        {"/t/_search", "", "{'timeout':'1y'}", "400", "timeout"},
        {"/t/_search", "", "{'search_after':[1]}", "400", "search_after"},
        {"/t/_search?routing=x", "", NULL, "400", "'routing'"},
        {"/x/_search", "", NULL, "404", "no topic 'x'"},
        {"/t/_doc/1", "", "{}", "401", "X-API-Key"},
        {"/t/_aliases", "", NULL, "400", "'GET _aliases' is not offered"},
        {"/_bulk", "", "{}", "401", "X-API-Key"},
        {"/t/_mapping", "", "{}", "400", "'POST _mapping' is not offered"},
        {"/t/_search", "Transfer-Encoding: chunked\r\n", NULL, "400", "not both"},
        {"/t/_search", "Content-Length: 5\r\n", NULL, "400", ""},
        {"/t/_msearch", "", NULL, "400", "two lines"},
        {"/t/x", "", NULL, "404", "_search"},
        {"/x/_mapping", "", NULL, "404", "no topic 'x'"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ask(rows[i].path, rows[i].headers, rows[i].body);
        ck_assert_msg(strncmp(answer + 9, rows[i].status, 3) == 0, "%zu: %s", i, answer);
        HAS(rows[i].why);
    }
    const int fd = dial();
    say(fd, "POST /t/_search HTTP/1.1\r\nContent-Length: 1048577\r\n\r\n");
    heard(fd);
    HAS("HTTP/1.1 413");
}
END_TEST

/* More than may go on at a time, of which every other client leaves. */
START_TEST(clients_may_leave) {
    int fds[40];
    for (int i = 0; i < RECORDS; i++) produce("t", 0, "some words to be looked through", 1700000000000);
    for (int i = 0; i < 40; i++) {
        fds[i] = dial();
        say(fds[i], "GET /t/_count?q=words HTTP/1.1\r\nHost: localhost\r\n\r\n");
    }
    for (int i = 0; i < 40; i += 2) close(fds[i]);
    for (int i = 1; i < 40; i += 2) {
        heard(fds[i]);
        HAS("\"count\":500");
    }
    ask("/metrics", "", NULL);
    HAS("chronik_searches_total{outcome=\"whole\"} ");
    HAS("chronik_searches_total{outcome=\"failed\"} 0");
    for (int i = 0; i < 8; i++) {
        fds[i] = dial();
        say(fds[i], "POST /_msearch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 19\r\n\r\n{}\n{\"size\":0}\n{}\n{}");
    }
    for (int i = 0; i < 8; i++) close(fds[i]);
    const int fd = dial(); /* under way, or about to be, when the node stops */
    say(fd, "GET /t/_count?q=words HTTP/1.1\r\nHost: localhost\r\n\r\n");
    close(fd);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    int answered = 0, failed = 0;
    for (int i = 0; i < 20; i++) produce("t", 0, "{\"a\":\"some w\\u00f6rds\"}", 1700000000000);
    for (long n = 0; n < 400 && answered < 30; n++) {
        const long before = cnk_mem_count();
        cnk_mem_fail_at(n);
        if (_i == 0)
            ask("/t/_search", "", "{'query':{'match':{'a':'wörds'}},'track_total_hits':true}");
        else if (_i == 1)
            ask("/_msearch", "", "{'index':'t'}\n{'query':{'match':{'a':'wörds'}},'track_total_hits':true}\n");
        else if (_i == 3)
            ask("/t/_search", "", "{'query':{'match':{'a':'wörds'}},'sort':['a','_score'],'track_total_hits':true}");
        else if (_i == 4)
            ask("/_documents/t/_search?q=some", "",
                "{'fields':['*'],'highlight':{'fields':{'a':{}}},'size':1,'track_total_hits':true}");
        else
            ask("/t/_mapping", "", NULL);
        cnk_mem_fail_at(-1);
        const bool whole =
            strstr(answer, _i == 2 ? "\"a\":{\"type\":\"text\"" : "\"value\":20,\"relation\":\"eq\"") != NULL;
        const bool partial = strstr(answer, "\"relation\":\"gte\"") != NULL;
        const bool refused = strstr(answer, "503") || answer[0] == '\0' || (_i == 2 && strstr(answer, "\"mappings\""));
        ck_assert_msg(whole || partial || refused, "%ld: %s", n, answer);
        failed += !whole;
        answered = cnk_mem_count() - before > n ? 0 : answered + 1;
    }
    ck_assert_int_gt(failed, 5);
    ck_assert_int_eq(answered, 30);
}
END_TEST

static void commit(const char *group) {
    cnk_find_coordinator_request find;
    cnk_find_coordinator_response found;
    cnk_offset_commit_request in;
    cnk_offset_commit_response out;
    int error;
    cnk_kafka_defaults(cnk_find_coordinator_request_message.root, &find);
    find.key = cnk_kafka_string_of(group);
    cnk_offset_commit_request_offset_commit_request_partition part = {.committed_leader_epoch = -1,
                                                                      .commit_timestamp = -1};
    cnk_offset_commit_request_offset_commit_request_topic topic = {.name = CNK_KAFKA_STRING("t"),
                                                                   .partitions = {&part, 1}};
    cnk_kafka_defaults(cnk_offset_commit_request_message.root, &in);
    in.group_id = find.key;
    in.topics.items = &topic;
    in.topics.count = 1;
    do {
        ck_assert(wire_ask(&w, CNK_KAFKA_API_FIND_COORDINATOR, 3, &find, &found));
        ck_assert(wire_ask(&w, CNK_KAFKA_API_OFFSET_COMMIT, 8, &in, &out));
        error = out.topics.items[0].partitions.items[0].error_code;
    } while (txn_passing((int16_t)error));
    ck_assert_int_eq(error, 0);
}

/* What the page asks beside searches: answered, refused, or the connection is closed. */
START_TEST(each_allocation_of_the_page_may_fail) {
    static const char *const paths[] = {"/", "/_page/topics", "/_page/groups?topic=t&partition=0", "/_page/groups/g",
                                        "/_page/node"};
    produce("t", 0, "a word", 1700000000000);
    commit("g");
    for (size_t p = 0; p < sizeof paths / sizeof *paths; p++) {
        int failed = 0;
        ask(paths[p], "Accept: text/html\r\nAccept-Encoding: gzip\r\n", NULL);
        HAS("HTTP/1.1 200");
        for (long n = 0; n < 60; n++) {
            cnk_mem_fail_at(n);
            ask(paths[p], "Accept: text/html\r\n", NULL);
            cnk_mem_fail_at(-1);
            const bool whole = strncmp(answer, "HTTP/1.1 200", 12) == 0;
            ck_assert_msg(whole || strncmp(answer, "HTTP/1.1 503", 12) == 0 || answer[0] == '\0', "%s, %ld: %s",
                          paths[p], n, answer);
            failed += !whole;
        }
        ck_assert_int_gt(failed, 0);
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("searches over HTTP");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_loop_test(t, only_what_is_committed_is_found, 0, 2);
    tcase_add_loop_test(t, pages_neither_skip_nor_repeat, 0, 2);
    tcase_add_test(t, hits_are_sorted_by_fields);
    tcase_add_test(t, scores_are_those_of_bm25);
    tcase_add_test(t, a_search_goes_on);
    tcase_add_loop_test(t, what_was_left_is_looked_at_next, 0, 2);
    tcase_add_test(t, pieces_and_bars);
    tcase_add_test(t, who_may_search);
    tcase_add_test(t, several_searches_in_one_request);
    tcase_add_test(t, fields_of_a_topic);
    tcase_add_test(t, requests_that_are_refused);
    tcase_add_loop_test(t, clients_may_leave, 0, 2);
#ifdef CNK_TEST_HOOKS
    tcase_add_loop_test(t, each_allocation_may_fail, 0, 5);
    tcase_add_test(t, each_allocation_of_the_page_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
