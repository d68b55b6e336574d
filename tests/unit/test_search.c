/* Search: documents and queries with the right answers; what is not text; limits; memory that is short. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"
#include "search/match/date.h"
#include "search/match/search.h"
#include "search/match/text.h"

#define NOW INT64_C(1798133400000)    /* 2026-12-24T17:30:00Z */
#define SECONDS_APART INT64_C(100000) /* records, in milliseconds, before now: the last one is the newest */

typedef struct document {
    const char *key, *value, *header; /* header: "name=value" */
    size_t value_len;                 /* 0: up to the NUL */
} document;

static const document documents[] = {
    /* 0 */ {"order-4711",
             "{\"message\":\"Card declined by issuer\",\"amount\":12.50,\"user\":{\"id\":7,\"name\":\"Ada\"}}", NULL,
             0},
    /* 1 */
    {"order-4712", "{\"message\":\"Card accepted\",\"amount\":100,\"user\":{\"id\":8},\"tags\":[\"new\",\"vip\"]}",
     "trace=abc-1", 0},
    /* 2 */
    {"order-4713", "{\"message\":\"declined: the card is lost\",\"amount\":9007199254740993,\"ok\":false}", NULL, 0},
    /* 3 */ {NULL, "GET /api/v1/carts from 10.0.3.17 took 12 ms", "Content=text/plain", 0},
    /* 4 */ {"7", "caf\\u00e9 is text here, and declined is the 4th word from its end", NULL, 0},
    /* 5 */ {"k5", "{\"city\":\"M\\u00fcnchen\",\"note\":\"\\u0064eclined\",\"at\":\"2026-12-24T10:00:00Z\"}", NULL, 0},
    /* 6 */ {"k6", "{\"city\":\"MÜNCHEN\",\"note\":null,\"list\":[],\"at\":\"2026-12-20\"}", NULL, 0},
    /* 7 */
    {"k7",
     "\x0a\x08"
     "declined2\x01\x12\x05"
     "hello",
     NULL, 0}, /* Protobuf; the next tag looks like a letter */
    /* 8 */ {"k8", "\x00\x00\x00\x00\x07{\"message\":\"behind a schema\"}", NULL, 34},
    /* 9 */ {"k9", "{\"message\":\"broken \xff\xfe json\"", NULL, 0},
    /* 10 */ {"k10", NULL, NULL, 0}, /* a tombstone */
    /* 11 */ {"", "", "empty=", 0},
    /* 12 */ {"k12", "東京都で雨 🎉 ПРИВЕТ мир", NULL, 0},
    /* 13 */
    {"k13", "{\"a\":{\"b.c\":\"deep\"},\"A\":\"Upper Case\",\"id\":\"3f2504e0-4f89-11d3-9a0c-0305e82c3301\"}", NULL, 0},
};
enum { DOCUMENTS = sizeof documents / sizeof *documents };

static cnk_writer batch_bytes;
static cnk_batch batch;
static cnk_matcher matcher;
static chronik_error err;
static char found[512];

static void make_batch(unsigned codec) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, codec, 0, 0);
    for (int i = 0; i < DOCUMENTS; i++) {
        const document *d = &documents[i];
        const char *equals = d->header ? strchr(d->header, '=') : NULL;
        cnk_record_header header = {0};
        if (equals)
            header = (cnk_record_header){(const uint8_t *)d->header, (const uint8_t *)equals + 1,
                                         (int32_t)(equals - d->header), (int32_t)strlen(equals + 1)};
        const cnk_record_spec spec = {.timestamp = NOW - (DOCUMENTS - 1 - i) * SECONDS_APART,
                                      .key = d->key,
                                      .key_len = d->key ? strlen(d->key) : 0,
                                      .value = d->value,
                                      .value_len = d->value_len ? d->value_len
                                                   : d->value   ? strlen(d->value)
                                                                : 0,
                                      .headers = &header,
                                      .header_count = equals != NULL};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &spec), 0);
    }
    cnk_writer_free(&batch_bytes);
    cnk_writer_growing(&batch_bytes, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, &batch_bytes), 0);
    cnk_batch_builder_free(&b);
    ck_assert_int_eq(cnk_batch_parse(batch_bytes.data, batch_bytes.len, &batch), 0);
}

static void setup(void) {
    memset(&err, 0, sizeof err);
    make_batch(0);
}
static void teardown(void) {
    cnk_writer_free(&batch_bytes);
    cnk_matcher_free(&matcher);
}

/* The offsets of what matches, in `found`. Takes the query. */
static int scan(cnk_query *query) {
    const cnk_search_place place = {{"payments", 8}, 3};
    cnk_scan s;
    cnk_record record;
    size_t len = 0;
    int rc = cnk_scan_open(&s, query, &matcher, &place, &batch, 0, INT64_MAX, 1 << 20);
    found[0] = '\0';
    if (!rc) {
        while ((rc = cnk_scan_next(&s, &record)) > 0)
            if (rc == CNK_SCAN_FOUND)
                len += (size_t)snprintf(found + len, sizeof found - len, "%s%d", len ? " " : "", (int)record.offset);
        cnk_scan_close(&s);
    }
    cnk_query_free(query);
    return rc;
}

/* The offsets of what matches, or the error. */
static const char *ask(const char *json) {
    cnk_arena arena;
    const cnk_json_value *tree;
    cnk_query *query;
    char *text = strdup(json);
    for (char *p = text; *p; p++)
        if (*p == '\'') *p = '"';
    cnk_arena_init(&arena, 1024, 0);
    ck_assert_msg(cnk_json_tree(text, strlen(text), &arena, &err, &tree) == 0, "%s: %s", text, err.text);
    const int rc = cnk_query_parse(tree, NOW, &err, &query);
    cnk_arena_free(&arena);
    free(text);
    if (rc == 0) ck_assert_int_eq(scan(query), 0);
    return rc ? err.text : found;
}

static const char *ask_text(const char *text, cnk_query_syntax syntax) {
    cnk_query *query;
    if (cnk_query_parse_text((cnk_text){text, strlen(text)}, syntax, NOW, &err, &query)) return err.text;
    ck_assert_int_eq(scan(query), 0);
    return found;
}

START_TEST(queries_find_their_documents) {
    static const char *const rows[][2] = {
        {"{'match_all':{}}", "0 1 2 3 4 5 6 7 8 9 10 11 12 13"},
        {"{'match_none':{}}", ""},
        {"{'match':{'message':'declined'}}", "0 2"},
        {"{'match':{'_all':'declined'}}", "0 2 4 5 7"},
        {"{'match':{'value.message':'DECLINED'}}", "0 2"},
        {"{'match':{'message':'accepted lost'}}", "1 2"},
        {"{'match':{'message':{'query':'card declined','operator':'and'}}}", "0 2"},
        {"{'match':{'message':{'query':'card declined issuer lost','minimum_should_match':3}}}", "0 2"},
        {"{'match':{'message':{'query':'card declined issuer lost','minimum_should_match':'100%'}}}", ""},
        {"{'match':{'message':{'query':'card declined','minimum_should_match':-1}}}", "0 1 2"},
        {"{'match':{'message':'--'}}", ""},
        {"{'match_phrase':{'message':'card declined'}}", "0"},
        {"{'match_phrase':{'message':{'query':'card is lost'}}}", "2"},
        {"{'match_phrase_prefix':{'message':'card dec'}}", "0"},
        {"{'match':{'_all':'10.0.3.17'}}", "3"},
        {"{'match':{'_all':'0.3.1'}}", ""},
        {"{'match':{'key':'order-4711'}}", "0"},
        {"{'match':{'_all':'api/v1/carts'}}", "3"},
        {"{'multi_match':{'query':'7','fields':['key^3','user.id']}}", "0 4"},
        {"{'multi_match':{'query':'card declined','type':'phrase'}}", "0"},
        {"{'match':{'amount':12.5}}", "0"},
        {"{'match':{'amount':100.00}}", "1"},
        {"{'term':{'amount':9007199254740992}}", ""},
        {"{'term':{'amount':9007199254740993}}", "2"},
        {"{'term':{'ok':false}}", "2"},
        {"{'term':{'key':'order-4711'}}", "0"},
        {"{'term':{'message':'declined'}}", "0 2"},
        {"{'term':{'message':'Declined'}}", ""},
        {"{'term':{'message.keyword':'card accepted'}}", ""},
        {"{'term':{'message.keyword':'Card accepted'}}", "1"},
        {"{'term':{'message.keyword':{'value':'card ACCEPTED','case_insensitive':true}}}", "1"},
        {"{'terms':{'key':['order-4712','k10','x']}}", "1 10"},
        {"{'prefix':{'key':'order-'}}", "0 1 2"},
        {"{'prefix':{'message':'acc'}}", "1"},
        {"{'wildcard':{'key.keyword':'order-471?'}}", "0 1 2"},
        {"{'wildcard':{'message':'dec*d'}}", "0 2"},
        {"{'wildcard':{'key':{'value':'ORDER*3','case_insensitive':true}}}", "2"},
        {"{'exists':{'field':'user'}}", "0 1"},
        {"{'exists':{'field':'user.name'}}", "0"},
        {"{'exists':{'field':'use'}}", ""},
        {"{'exists':{'field':'note'}}", "5"},
        {"{'exists':{'field':'list'}}", ""},
        {"{'exists':{'field':'headers.trace'}}", "1"},
        {"{'exists':{'field':'headers'}}", "1 3 11"},
        {"{'bool':{'must_not':{'exists':{'field':'value'}}}}", "10"},
        {"{'match':{'headers.trace':'abc-1'}}", "1"},
        {"{'match':{'_all':'abc'}}", "1"},
        {"{'range':{'amount':{'gte':12.5,'lt':100}}}", "0"},
        {"{'range':{'amount':{'gt':12.5,'lte':1e2}}}", "1"},
        {"{'range':{'amount':{'gt':9007199254740992}}}", "2"},
        {"{'range':{'at':{'gte':'now-1d','lte':'now'}}}", "5"},
        {"{'range':{'at':{'lt':'2026-12-24'}}}", "6"},
        {"{'range':{'message':{'gte':'b','lt':'e'}}}", "2 8"},
        {"{'range':{'@timestamp':{'gte':'now-100s'}}}", "12 13"},
        {"{'range':{'timestamp':{'lt':'2026-12-24T17:30:00Z','gte':'2026-12-24T17:28:20Z'}}}", "12"},
        {"{'range':{'offset':{'gte':3,'lt':5}}}", "3 4"},
        {"{'ids':{'values':['3-1','2-2','3-12','x']}}", "1 12"},
        {"{'term':{'topic':'payments'}}", "0 1 2 3 4 5 6 7 8 9 10 11 12 13"},
        {"{'term':{'partition':4}}", ""},
        {"{'match':{'city':'münchen'}}", "5 6"},
        {"{'match':{'_all':'京都'}}", "12"},
        {"{'match':{'_all':'都京'}}", ""},
        {"{'match':{'_all':'привет'}}", "12"},
        {"{'match':{'_all':'🎉'}}", "12"},
        {"{'match':{'a.b.c':'deep'}}", "13"},
        {"{'match':{'a':'upper'}}", ""},
        {"{'match':{'message':'schema'}}", "8"},
        {"{'match':{'_all':'broken json'}}", "9"},
        {"{'match':{'_all':'hello'}}", "7"},
        {"{'match':{'_all':'3f2504e0-4f89-11d3-9a0c-0305e82c3301'}}", "13"},
        {"{'bool':{'must':[{'match':{'message':'card'}}],'must_not':{'match':{'message':'lost'}}}}", "0 1"},
        {"{'bool':{'should':[{'match':{'message':'lost'}},{'match':{'message':'accepted'}}]}}", "1 2"},
        {"{'bool':{'filter':{'match':{'message':'card'}},'should':{'match':{'message':'lost'}}}}", "0 1 2"},
        {"{'bool':{'filter':{'match':{'message':'card'}},'should':{'match':{'message':'lost'}},'minimum_should_match':"
         "1}}",
         "2"},
        {"{'bool':{}}", "0 1 2 3 4 5 6 7 8 9 10 11 12 13"},
        {"{'constant_score':{'filter':{'term':{'ok':false}},'boost':2}}", "2"},
        {"{'query_string':{'query':'message:(card -lost)','default_operator':'AND'}}", "0 1"},
        {"{'simple_query_string':{'query':'card -lost','fields':['message'],'default_operator':'and'}}", "0 1"},
        {"{'plain':'card declined'}", "0 2"},
    };
    for (unsigned codec = 0; codec <= 4; codec += 4) {
        make_batch(codec);
        for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
            const char *got = ask(rows[i][0]);
            ck_assert_msg(strcmp(got, rows[i][1]) == 0, "%s: '%s', and not '%s'", rows[i][0], got, rows[i][1]);
        }
    }
}
END_TEST

START_TEST(what_people_type) {
    static const char *const rows[][2] = {
        {"declined card", "0 2"},
        {"\"card declined\"", "0"},
        {"declined -lost", "0 4 5 7"},
        {"message:declined", "0 2"},
        {"message:\"card declined\"", "0"},
        {"payments/3/12", "12"},
        {"http://localhost:6092/#/payments/3/12", "12"},
        {"payments/4/12", ""},
        {"order-4711", "0"},
        {"key:order-4711", "0"},
        {"decl* iss*", "0"},
        {"card -- declined", "0 2"},
        {"declined: the", "2 4"},
        {"", "0 1 2 3 4 5 6 7 8 9 10 11 12 13"},
        {"!!!", ""},
        {"((( \"broken json", "9"},
        {"AND declined", "4"},
        {"timestamp:x a:b:c \\ [ {", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *got = ask_text(rows[i][0], CNK_QUERY_PLAIN);
        ck_assert_msg(strcmp(got, rows[i][1]) == 0, "%s: '%s', and not '%s'", rows[i][0], got, rows[i][1]);
    }
}
END_TEST

START_TEST(query_strings) {
    static const char *const rows[][2] = {
        {"accepted lost", "1 2"},
        {"card AND lost", "2"},
        {"card && lost", "2"},
        {"accepted OR lost", "1 2"},
        {"+card -lost", "0 1"},
        {"card NOT lost", "0 1"},
        {"NOT _exists_:value", "10"},
        {"message:card AND (issuer OR accepted)", "0 1"},
        {"message:\"card declined\"", "0"},
        {"amount:[12.5 TO 100}", "0"},
        {"amount:>=100", "1 2"},
        {"(amount:<13)", "0"},
        {"amount:{* TO 100]", "0 1"},
        {"key:order\\-4711", "0"},
        {"accep*", "1"},
        {"message:dec*d", "0 2"},
        {"_id:3-5", "5"},
        {"*", "0 1 2 3 4 5 6 7 8 9 10 11 12 13"},
        {"user.id:*", "0 1"},
        {"lost^2 accepted^0.5", "1 2"},
        {"", ""},
        {"(card", "query_string: a parenthesis is not closed"},
        {"card)", "query_string: something is missing at the end"},
        {"card AND", "query_string: something is missing at the end"},
        {"\"card", "query_string: a quote is not closed"},
        {"crad~1", "query_string: fuzzy words and loose phrases (~) are not offered"},
        {"/ca.d/", "query_string: regular expressions are not offered; put text with a / in quotes"},
        {"amount:[1 2]", "query_string: a range is [from TO to]"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *got = ask_text(rows[i][0], CNK_QUERY_LUCENE);
        ck_assert_msg(strcmp(got, rows[i][1]) == 0, "%s: '%s', and not '%s'", rows[i][0], got, rows[i][1]);
    }
}
END_TEST

START_TEST(simple_query_strings) {
    static const char *const rows[][2] = {
        {"accepted lost", "1 2"},
        {"card + lost", "2"},
        {"accepted | lost", "1 2"},
        {"\"card declined\"", "0"},
        {"accep*", "1"},
        {"card + (lost | issuer)", "0 2"},
        {"card + -lost", "0 1"},
        {"((((card + lost", "2"},
        {"\"card", "0 1 2"},
        {"", ""},
        {"+ | - ( )", ""},
        {"card + lost | hello", "2 7"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *got = ask_text(rows[i][0], CNK_QUERY_SIMPLE);
        ck_assert_msg(strcmp(got, rows[i][1]) == 0, "%s: '%s', and not '%s'", rows[i][0], got, rows[i][1]);
    }
}
END_TEST

START_TEST(what_is_not_offered_is_named) {
    static const char *const rows[][2] = {
        {"{'fuzzy':{'message':'x'}}", "the query 'fuzzy' is not offered"},
        {"{'match':{'message':{'query':'x','fuzziness':1}}}", "match: 'fuzziness' is not offered"},
        {"{'match_phrase':{'message':{'query':'x y','slop':2}}}",
         "match_phrase: 'slop' is not offered with any value but 0"},
        {"{'match':{'a':'x','b':'y'}}", "match takes an object with one field"},
        {"{'match':{'a':['x']}}", "match: 'a' has no text to look for"},
        {"{'match':{'a*':'x'}}", "'a*' is no field's name: patterns are not offered here"},
        {"{'bool':{'musst':[]}}", "bool: 'musst' is not offered"},
        {"{'range':{'a':{'gt':1,'gte':2}}}", "range takes one of gt and gte, and one of lt and lte"},
        {"{'range':{'timestamp':{'gt':'soon'}}}",
         "a range of timestamps takes times: 2026-12-24T18:30:00Z, now-2h, or milliseconds"},
        {"{'range':{'a':{'gt':1,'time_zone':'Europe/Nowhere'}}}",
         "unknown time_zone 'Europe/Nowhere': use UTC, an offset like +01:00, or a name like Europe/Berlin. Names need "
         "the package tzdata on the broker"},
        {"{'match':{'a':{'query':'x y','minimum_should_match':'2<75%'}}}",
         "minimum_should_match is a number or a percentage"},
        {"[]", "a query is an object with one clause, such as {\"match\":{\"message\":\"declined\"}}"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) ck_assert_str_eq(ask(rows[i][0]), rows[i][1]);
}
END_TEST

START_TEST(times_are_read) {
    static const struct {
        const char *text;
        bool up;
        int64_t ms;
    } rows[] = {
        {"now", false, NOW},
        {"2026-12-24T17:30:00Z", false, NOW},
        {"2026-12-24T17:30Z", true, NOW + 59999},
        {"2026-12-24 18:30:00.250+01:00", false, NOW + 250},
        {"1798133400000", false, NOW},
        {"1970", false, 0},
        {"1969-12-31T23:59:59.999", false, -1},
        {"2024-02-29||+1y", false, INT64_C(1740700800000)},
        {"2026-01-31||+1M", false, INT64_C(1772236800000)},
        {"now-2h", false, NOW - 7200000},
        {"now-1d/d", false, INT64_C(1797984000000)},
        {"now/d", true, INT64_C(1798156799999)},
        {"now/w", false, INT64_C(1797811200000)},
        {"now/M", false, INT64_C(1796083200000)},
        {"now/y", true, INT64_C(1798761599999)},
    };
    static const char *const bad[] = {"",      "now-",     "now-2q",     "2026-13-01", "2025-02-29", "2026-12-24T25:00",
                                      "12:30", "tomorrow", "2026-12-24x"};
    int64_t ms;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const cnk_date_rules rules = {.now_ms = NOW, .up = rows[i].up, .math = true};
        ck_assert_msg(cnk_date_read((cnk_text){rows[i].text, strlen(rows[i].text)}, &rules, &ms), "%s", rows[i].text);
        ck_assert_msg(ms == rows[i].ms, "%s: %lld", rows[i].text, (long long)ms);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(!cnk_date_read((cnk_text){bad[i], strlen(bad[i])}, &(cnk_date_rules){.math = true}, &ms), "%s",
                      bad[i]);
}
END_TEST

START_TEST(numbers_are_compared_exactly) {
    static const char *const sorted[] = {
        "-1e400",           "-12.5", "-1", "-0.05", "0", "1e-400", "0.05", "0.5", "1", "1.01", "9007199254740992",
        "9007199254740993", "1e400"};
    static const char *const same[][2] = {
        {"0", "-0.00"}, {"100", "1e2"}, {"0.5", "5e-1"}, {"12.50", "12.5"}, {"1000.0", "1.000E+3"}};
    static const char *const bad[] = {"", "-", "01", "1.", ".5", "1e", "0x1", "1 ", "NaN"};
    const size_t n = sizeof sorted / sizeof *sorted;
    cnk_decimal a, b;
    for (size_t i = 0; i < n * n; i++) {
        const char *x = sorted[i / n], *y = sorted[i % n];
        ck_assert(cnk_decimal_read((cnk_text){x, strlen(x)}, &a) && cnk_decimal_read((cnk_text){y, strlen(y)}, &b));
        const int order = cnk_decimal_compare(&a, &b);
        ck_assert_msg(order == (i / n > i % n) - (i / n < i % n), "%s %s: %d", x, y, order);
    }
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        ck_assert(cnk_decimal_read((cnk_text){same[i][0], strlen(same[i][0])}, &a));
        ck_assert(cnk_decimal_read((cnk_text){same[i][1], strlen(same[i][1])}, &b));
        ck_assert_msg(cnk_decimal_compare(&a, &b) == 0, "%s %s", same[i][0], same[i][1]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert(!cnk_decimal_read((cnk_text){bad[i], strlen(bad[i])}, &a));
}
END_TEST

/* One record with this value; does the word `needle` match it in any field, and in the field `a`? */
static void check_value(const char *value, size_t len, bool any, bool in_a) {
    const cnk_record record = {.value = (const uint8_t *)value, .value_len = (int32_t)len, .key_len = -1};
    static const char *const texts[] = {"needle", "a:needle"};
    for (int i = 0; i < 2; i++) {
        cnk_query *query;
        ck_assert_int_eq(
            cnk_query_parse_text((cnk_text){texts[i], strlen(texts[i])}, CNK_QUERY_LUCENE, NOW, &err, &query), 0);
        ck_assert_int_eq(cnk_query_match(query, &matcher, &(cnk_search_place){{"t", 1}, 0}, &record), i ? in_a : any);
        cnk_query_free(query);
    }
}

START_TEST(huge_and_deep_json) {
    enum { DEEP = 100000 };
    char *text = malloc(5 * DEEP + 64);
    size_t len = 0;
    for (int i = 0; i < DEEP; i++) text[len++] = '[';
    len += (size_t)sprintf(text + len, "{\"a\":\"needle\"}");
    for (int i = 0; i < DEEP; i++) text[len++] = ']';
    check_value(text, len, true, false); /* too deep to be read as JSON: text */
    const size_t from = DEEP - 500;
    check_value(text + from, len - 2 * from, true, true);
    check_value(text + from, len - 2 * from - 1, true, false);
    len = (size_t)sprintf(text, "{\"long\":\"");
    for (int i = 0; i < DEEP; i++) len += (size_t)sprintf(text + len, "a%d ", i % 100);
    len += (size_t)sprintf(text + len, "\",\"a\":\"needle\"}");
    check_value(text, len, true, true);
    memset(text, 'n', 3000); /* a name beyond all that a query can have */
    memcpy(text, "{\"", 2);
    len = 3000 + (size_t)sprintf(text + 3000, "\":{\"a\":\"needle\"},\"b\":{\"a\":1}}");
    check_value(text, len, true, false);
    free(text);
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    static const char text[] = "+note:(declined OR city:\"a b\") +amount:>5 \"b c\" mü* a?b*c";
    for (long n = 0;; n++) {
        cnk_query *query = NULL;
        cnk_matcher_free(&matcher);
        cnk_mem_fail_at(n);
        int rc = cnk_query_parse_text((cnk_text){text, sizeof text - 1}, CNK_QUERY_LUCENE, NOW, &err, &query);
        if (!rc) rc = scan(query);
        cnk_mem_fail_at(-1);
        if (!rc) {
            ck_assert_int_gt(n, 3);
            break;
        }
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("search");
    TCase *t = tcase_create("search");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, queries_find_their_documents);
    tcase_add_test(t, what_people_type);
    tcase_add_test(t, query_strings);
    tcase_add_test(t, simple_query_strings);
    tcase_add_test(t, what_is_not_offered_is_named);
    tcase_add_test(t, times_are_read);
    tcase_add_test(t, numbers_are_compared_exactly);
    tcase_add_test(t, huge_and_deep_json);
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
