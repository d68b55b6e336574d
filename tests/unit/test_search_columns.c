/* Columns against the scan: random records and requests give the same matches, hits and aggregations. CNK_ROUNDS sets the number of seeds. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "column_rig.h"
#include "platform/base/put.h"
#include "platform/base/rng.h"

enum { RECORDS_MAX = 13000, REQUESTS = 6, KINDS = 14, ROUNDS = KINDS };
#define START_MS INT64_C(1774745000000) /* shortly before summer time begins in Europe */
#define PICK(list) (list)[below(sizeof(list) / sizeof((list)[0]))]

static cnk_rng rng;
static column_rig rig;
static cnk_record records[RECORDS_MAX];
static uint8_t record_bytes[8 << 20];
static cnk_writer text;
static int record_count;

static int below(size_t n) { return (int)cnk_rng_below(&rng, n); }

static void begin(int seed) {
    cnk_rng_seed(&rng, (uint64_t)seed);
    cnk_writer_fixed(&text, record_bytes, sizeof record_bytes);
    rig_begin(&rig);
    record_count = 0;
}

/* Its value is the text since the last record. */
static void add_record(int gap, int64_t timestamp) {
    cnk_record *r = &records[record_count];
    const uint8_t *value = record_count ? r[-1].value + r[-1].value_len : text.data;
    *r = (cnk_record){.offset = (record_count ? r[-1].offset : 99) + 1 + gap,
                      .timestamp = timestamp,
                      .key_len = -1,
                      .value = value,
                      .value_len = (int32_t)(text.data + text.len - value)};
    record_count++;
    rig_add(&rig, r);
}

/* ---- random records and requests --------------------------------------------------------------------------------------- */

static void put_value(cnk_writer *w, int kind, int i) {
    static const char *const levels[] = {"\"info\"", "\"Error here\"", "\"\"", "true"};
    static const char *const fives[] = {"5", "5.0", "\"5.00\"", "-5", "0.5", "0"};
    static const char *const odd[] = {"-0",
                                      "5e0",
                                      "1e-30",
                                      "-3e40",
                                      "\"007\"",
                                      "9223372036854775808",
                                      "0.000123456789012345678",
                                      "\"2026-03-29\"",
                                      "\"2026-03-28T24:00:00Z\"",
                                      "\"2026-03-29T02:30:00+02:00\"",
                                      "\"2026-02-30T00:00:00Z\""};
    switch (kind) {
    case 0: cnk_putf(w, "%d", below(900) - 100); break;
    case 1: cnk_put(w, PICK(levels)); break;
    case 2: cnk_put(w, PICK(fives)); break;
    case 3: cnk_putf(w, "\"2026-03-29T%02d:%02d:%02d.%03dZ\"", i / 3600, i / 60 % 60, i % 60, below(1000)); break;
    case 4: cnk_putf(w, "%lld", (long long)cnk_rng_next(&rng)); break;
    case 5: cnk_putf(w, "\"host %d\"", below(700)); break;
    case 6: cnk_putf(w, "%d.%d", i % 50, below(1000)); break;
    case 7: cnk_putf(w, "%lld%s", (long long)START_MS / 1000 + i, i > 4200 ? "000" : ""); break;
    case 8: cnk_putf(w, "%d", i); break;
    case 9: cnk_putf(w, "\"2026-03-29 01:%02d:07.%d+00:00\"", i % 60, below(20000)); break;
    case 10: cnk_put(w, PICK(odd)); break;
    case 11: cnk_putf(w, "\"long %0*d\"", i % 7 ? 3 : 140, below(9)); break;
    case 12: cnk_putf(w, i % 2 ? "%d00000000000" : "0.00000000000%d", 1 + below(999)); break;
    default: put_value(w, below(KINDS - 1), i);
    }
}

static void make_run(const int kinds[2], int rows) {
    static const int shares[] = {1000, 1000, 1000, 700, 700, 3};
    const int present[] = {PICK(shares), PICK(shares)};
    const bool lists = below(6) == 0, gaps = below(2), wild = below(5) == 0;
    for (int i = 0; i < rows; i++) {
        cnk_put(&text, "{");
        for (int f = 0; f < 2; f++) {
            cnk_put(&text, f ? "],\"b\":[" : "\"a\":[");
            for (int left = below(1000) >= present[f] ? 0 : lists ? below(4) : 1; left > 0; left--) {
                put_value(&text, kinds[f], i);
                if (left > 1) cnk_put(&text, ",");
            }
        }
        cnk_put(&text, below(3000) ? "]}" : "]");
        const int gap = gaps ? below(3) : 0;
        add_record(gap,
                   wild && below(500) == 0 ? (int64_t)cnk_rng_next(&rng) : START_MS + record_count / 3 * 700 + gap);
    }
    rig_end_run(&rig);
}

static const char *const fields[] = {"a",    "a",         "a",      "a",         "b",     "b",          "a.keyword",
                                     "none", "timestamp", "offset", "partition", "topic", "_timestamp", "value.a"};

/* A filter may be read for documents. The last fixed condition would then become several, which the rig cannot judge. */
static void put_condition(cnk_writer *w, const int kinds[2], bool is_filter) {
    static const char *const fixed[] = {
        "{'exists':{'field':'a'}}",
        "{'match':{'a':'error'}}",
        "{'prefix':{'a':'5'}}",
        "{'term':{'_partition':3}}",
        "{'range':{'_timestamp':{'gt':1774745020300,'lte':1774745700000}}}",
        "{'range':{'_offset':{'gte':170,'lt':4300}}}",
        "{'range':{'a':{'gte':'2026-03-29T00:50:00Z'}}}",
        "{'range':{'a':{'gt':1774745400000,'lte':1774747000500}}}",
        "{'terms':{'a':['2026-03-29T02:10:07+01:00','2026-03-29T00:30',1774745007000]}}",
        "{'range':{'value':{'gt':1e-25}}}"};
    static const char *const sides[] = {"gt", "gte", "lt", "lte"};
    const int f = below(3) == 0, way = below(5);
    if (way < 2 || kinds[f] == 1 || kinds[f] == 10 || kinds[f] == 13) {
        cnk_put(w, fixed[below(sizeof fixed / sizeof fixed[0] - is_filter)]);
        return;
    }
    if (way == 2)
        cnk_putf(w, "{'term':{'%c%s':{'value':", 'a' + f, below(2) ? "" : ".keyword");
    else
        cnk_putf(w, "{'range':{'%c':{'%s':", 'a' + f, PICK(sides));
    put_value(w, kinds[f], below(4500));
    cnk_put(w, "}}}");
}

static void put_aggs(cnk_writer *w, const int kinds[2], int depth) {
    static const char *const metrics[] = {"stats", "stats", "extended_stats", "avg",         "min",
                                          "max",   "sum",   "value_count",    "cardinality", "percentiles"};
    static const char *const buckets[] = {
        "'terms':{",
        "'terms':{'order':{'_key':'desc'},",
        "'terms':{'missing':5.0,'order':{'_count':'asc'},",
        "'histogram':{'interval':12.5,'min_doc_count':1,",
        "'histogram':{'interval':3e18,'min_doc_count':1,",
        "'date_histogram':{'fixed_interval':'7m','min_doc_count':1,",
        "'date_histogram':{'calendar_interval':'1d','time_zone':'-01:00','min_doc_count':1,",
        "'date_range':{'ranges':[{'to':'2026-03-29T00:55'},{'from':1774745400000}],",
        "'range':{'ranges':[{'to':5},{'from':0.5,'to':300},{'from':5},{}],"};
    cnk_putf(w, "{'m':{'%s':{", PICK(metrics));
    if (below(8) == 0) cnk_put(w, "'missing':2.5,");
    cnk_putf(w, "'field':'%s'}}", PICK(fields));
    if (depth > 0) {
        if (below(6) == 0) {
            cnk_put(w, ",'x':{'filter':");
            put_condition(w, kinds, true);
        } else {
            cnk_putf(w, ",'x':{%s", PICK(buckets));
            cnk_putf(w, "'field':'%s'}", PICK(fields));
        }
        cnk_put(w, ",'aggs':");
        put_aggs(w, kinds, depth - 1);
        cnk_put(w, "}");
    }
    cnk_put(w, "}");
}

static rig_page random_page(bool documents) {
    rig_page page = {.matcher = &rig.matcher};
    for (int keys = (below(6) + 3) / 4; keys > 0; keys--) {
        const cnk_text name = cnk_text_of(PICK(fields));
        ck_assert_int_eq((documents ? cnk_order_add_for_documents : cnk_order_add)(&page.order, name, below(2), NULL),
                         0);
    }
    page.oldest_first = !page.order && below(2);
    return page;
}

/* Returns the number of matches that needed no record. */
static uint32_t compare(const char *condition, const char *aggs, rig_page page) {
    cnk_query *query = *condition ? rig_query(condition) : NULL;
    const rig_comparison c = rig_compare(&rig, records, query, aggs, page);
    ck_assert_msg(c.misjudged == 0, "%u rows are misjudged: %s", c.misjudged, condition);
    ck_assert_msg(c.same_hits, "hits or bars differ: %s", condition);
    ck_assert_msg(strcmp(c.by_scan, c.by_columns) == 0, "%s %s\n%.600s\n%.600s", condition, aggs, c.by_scan,
                  c.by_columns);
    cnk_free(c.by_scan);
    cnk_free(c.by_columns);
    cnk_query_free(query);
    cnk_order_free(page.order);
    return c.sure;
}

START_TEST(columns_answer_as_the_scan_does) {
    static const int sizes[] = {4096, 4097, 4500, 1000, 300, 64};
    begin(_i);
    const int kinds[] = {_i % KINDS, below(KINDS)};
    make_run(kinds, PICK(sizes));
    make_run(kinds, 1 + below(400));
    for (int i = 0; i < REQUESTS; i++) {
        char condition[512] = "", aggs[2048] = "";
        cnk_writer w;
        cnk_writer_fixed(&w, condition, sizeof condition);
        if (i > 0) put_condition(&w, kinds, false);
        cnk_writer_fixed(&w, aggs, sizeof aggs);
        const rig_page page = random_page(i % 2);
        if (i % 2) cnk_put(&w, " ");
        put_aggs(&w, kinds, 1 + below(2));
        compare(condition, aggs, page);
    }
}
END_TEST

/* ---- limits, costs and faults ------------------------------------------------------------------------------------------ */

static void make_logs(int rows) {
    begin(0);
    for (int i = 0; i < rows; i++) {
        cnk_putf(&text, "{\"n\":%d,\"l\":\"l%d\",\"id\":\"i%d\",\"t\":[1,\"x\"]}", i + below(50), i % 3, i);
        add_record(0, START_MS + below(1000));
    }
    rig_end_run(&rig);
}

/* "1.10" is a cell of a number, and "1e3" one of a text. */
START_TEST(numbers_that_may_be_strings_are_left_to_the_scan) {
    static const char *const versions[] = {"1.1", "1.10"}, *const commits[] = {"abc", "1000", "1e3", "def"};
    const rig_page page = {.matcher = &rig.matcher};
    begin(0);
    for (int i = 0; i < 5000; i++) {
        cnk_putf(&text, "{\"v\":\"%s\",\"c\":\"%s\"}", versions[i % 2], commits[i % 4]);
        add_record(0, START_MS);
    }
    rig_end_run(&rig);

    ck_assert_uint_eq(compare("", "{'x':{'terms':{'field':'v'}}}", page), 2500);
    ck_assert_uint_eq(compare("", "{'x':{'cardinality':{'field':'c'}}}", page), 3750);
    ck_assert_uint_eq(compare("", "{'x':{'sum':{'field':'v'}}}", page), 5000);
}
END_TEST

START_TEST(values_beyond_the_limits_are_left_to_the_scan) {
    const rig_page page = {.matcher = &rig.matcher};
    make_logs(4097);
    ck_assert_uint_eq(compare("", "{'x':{'terms':{'field':'l'}}}", page), 4097);
    ck_assert_uint_eq(compare("", "{'x':{'terms':{'field':'id'}}}", page), 0);
    ck_assert_uint_eq(compare("{'term':{'id':'i7'}}", "{}", page), 0);
    begin(0);
    for (int i = 0; i < 200; i++) {
        cnk_putf(&text, "{\"id\":\"%032d\",\"f%d\":1,\"a\":[1", i, i);
        for (int n = 0; i == 50 && n < 1100; n++) cnk_put(&text, ",2");
        cnk_put(&text, "]}");
        add_record(0, START_MS);
    }
    rig_end_run(&rig);
    ck_assert_uint_eq(compare("", "{'x':{'sum':{'field':'a'}}}", page), 199);
    ck_assert_uint_eq(compare("", "{'x':{'terms':{'field':'id'}}}", page), 0);
    ck_assert_uint_eq(compare("", "{'x':{'sum':{'field':'f150'}}}", page), 0);
    ck_assert_uint_eq(compare("{'exists':{'field':'f150'}}", "{}", page), 0);
}
END_TEST

/* A tally outlives a block unless the values, their places or the histogram's bucket change. */
START_TEST(many_groups_are_counted_over_several_blocks) {
    begin(0);
    for (int i = 0; i < RECORDS_MAX; i++) {
        cnk_putf(&text, "{\"h\":\"h%d\",\"r\":%d,\"n\":%d%s}", i * i % 199, i / 20 * 9 - 99, below(300),
                 i > 12500 ? ".5" : "");
        add_record(0, START_MS + i / 8192 * 60000);
    }
    rig_end_run(&rig);
    compare(
        "",
        "{'h':{'terms':{'field':'h','size':999},'aggs':{'t':{'date_histogram':{'field':'timestamp','interval':'1m'},"
        "'aggs':{'n':{'stats':{'field':'n'}},'r':{'min':{'field':'r'}}}}}},'r':{'terms':{'field':'r','size':999}},"
        "'t':{'date_histogram':{'field':'timestamp','interval':'1m'},'aggs':{'n':{'extended_stats':{'field':'n'}}}}}",
        (rig_page){0});
}
END_TEST

static int search(const cnk_query *query, column_collector to) {
    uint64_t sure[RIG_WORDS], to_scan[RIG_WORDS];
    const int rc = rig_open(&rig);
    return rc ? rc : rig_search(&rig, 0, query, &to, sure, to_scan);
}

START_TEST(heads_spare_the_blocks) {
    cnk_query *query = rig_query("{'range':{'n':{'gte':0}}}");
    cnk_aggs *aggs = rig_aggs(
        "{'x':{'date_histogram':{'field':'timestamp','fixed_interval':'1h'},'aggs':{'s':{'stats':{'field':'n'}}}}}");
    rig_page page = {.matcher = &rig.matcher};
    make_logs(3 * 4096);
    ck_assert_int_eq(search(query, (column_collector){.aggs = aggs}), 0);
    ck_assert_uint_lt(rig.bytes_read, 500);
    ck_assert_int_eq(cnk_order_add(&page.order, cnk_text_of("n"), false, NULL), 0);
    ck_assert_int_eq(search(query, rig_collector(NULL, &page)), 0);
    ck_assert_uint_lt(page.offered, 20);
    ck_assert_uint_lt(rig.bytes_read, 500 + 4096 * (13 + 10) / 8); /* one block of n, and its timestamps */
    cnk_order_free(page.order);
    cnk_aggs_free(aggs);
    cnk_query_free(query);
}
END_TEST

/* Reads every chunk of make_logs. */
static int search_all(long failing_allocation) {
    cnk_aggs *aggs = rig_aggs(
        "{'x':{'terms':{'field':'l'},'aggs':{'p':{'percentiles':{'field':'n'}},'c':{'cardinality':{'field':'id'}},"
        "'f':{'filter':{'term':{'t':'x'}},'aggs':{'e':{'extended_stats':{'field':'t'}}}}}}}");
    rig_page page = {.matcher = &rig.matcher};
    const long before = cnk_mem_count();
    cnk_mem_fail_at(failing_allocation);
    const int rc = search(NULL, rig_collector(aggs, &page));
    cnk_mem_fail_at(-1);
    if (failing_allocation >= 0)
        ck_assert_int_eq(rc, cnk_mem_count() - before > failing_allocation ? CHRONIK_ENOMEM : 0);
    cnk_aggs_free(aggs);
    return rc;
}

START_TEST(damage_and_lack_of_memory_are_errors) {
    make_logs(800);
    for (long n = 0; search_all(n) != 0; n++) continue;
    make_logs(70);
    for (size_t i = 0; i < rig.bytes.len; i++) {
        rig.bytes.data[i] ^= 4;
        ck_assert_int_eq(search_all(-1), CHRONIK_ECORRUPT);
        rig.bytes.data[i] ^= 4;
    }
}
END_TEST

int main(void) {
    const char *rounds = getenv("CNK_ROUNDS");
    Suite *s = suite_create("columns");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_loop_test(t, columns_answer_as_the_scan_does, 0, rounds ? atoi(rounds) : ROUNDS);
    tcase_add_test(t, numbers_that_may_be_strings_are_left_to_the_scan);
    tcase_add_test(t, values_beyond_the_limits_are_left_to_the_scan);
    tcase_add_test(t, many_groups_are_counted_over_several_blocks);
    tcase_add_test(t, heads_spare_the_blocks);
    tcase_add_test(t, damage_and_lack_of_memory_are_errors);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
