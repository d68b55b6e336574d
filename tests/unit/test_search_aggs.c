/* The answers of aggregations, against known values; their estimates; and joins of partial results. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "column_rig.h"
#include "platform/base/map.h"
#include "search/match/date.h"
#include "search/match/sketch.h"

#define COUNT(list) (int)(sizeof(list) / sizeof((list)[0]))

static int add(cnk_aggs *aggs, const char *value, size_t len) {
    char json[200];
    const int size = snprintf(json, sizeof json, "{'a':%.*s}", (int)len, value);
    for (char *p = json; (p = strchr(p, '\'')) != NULL;) *p = '"';
    return cnk_aggs_add(aggs, &RIG_PLACE, &(cnk_record){.value = (uint8_t *)json, .value_len = size}, NULL);
}

/* `values` has the field a of each record, with blanks between them. `apart`: each is counted alone, and joined. NULL: an error. */
static char *answer_as(const cnk_json_value *request, const char *values, bool apart, bool documents) {
    cnk_aggs *aggs = NULL;
    int rc = (documents ? cnk_aggs_parse_for_documents : cnk_aggs_parse)(request, 0, NULL, &aggs);
    if (!rc && documents) cnk_aggs_type_keys(aggs);
    for (size_t len; !rc && (len = strcspn(values, " ")) > 0; values += len + (values[len] == ' ')) {
        cnk_aggs *part = NULL;
        if (apart) rc = cnk_aggs_fork(aggs, &part);
        if (!rc) rc = add(apart ? part : aggs, values, len);
        if (!rc && apart) rc = cnk_aggs_join(aggs, part);
        cnk_aggs_free(part);
    }
    char *answer = rc ? NULL : rig_answer(aggs);
    cnk_aggs_free(aggs);
    return answer;
}

static char *answer_of(const cnk_json_value *request, const char *values, bool apart) {
    return answer_as(request, values, apart, false);
}

#define ON_A(type, options) "{'" type "':{'field':'a'" options "}"
#define TERMS(buckets) "{'doc_count_error_upper_bound':0,'buckets':[" buckets "],'sum_other_doc_count':0}"

static const struct {
    const char *request, *values, *answer;
} answers[] = {
    {ON_A("max", ""), "1709632800123456 5", "{'value':1709632800123456}"},
    {ON_A("min", ""), "1709632800123456789 1709632800123456788", "{'value':1709632800123456788}"},
    {ON_A("min", ""), "1 1e-30 'x'", "{'value':1e-30}"},
    {ON_A("sum", ""), "0.1 0.2", "{'value':0.3}"},
    {ON_A("sum", ""), "-2 0.75 '0.75'", "{'value':-0.5}"},
    {ON_A("sum", ""), "9223372036854775807 9223372036854775807 -0.01", "{'value':18446744073709551613.99}"},
    {ON_A("sum", ""), "1e300 -1e-300 -1e300", "{'value':-1e-300}"},
    {ON_A("sum", ""), "1e308 1e308", "{'value':null}"},
    {ON_A("avg", ",'missing':'4'"), "1 null 'x'", "{'value':2.5}"},
    {ON_A("stats", ""), "", "{'count':0,'min':null,'max':null,'avg':null,'sum':0}"},
    {ON_A("extended_stats", ",'sigma':'3'"), "1 5 5 5",
     "{'count':4,'min':1,'max':5,'avg':4,'sum':16,'sum_of_squares':76,'variance':3,'variance_population':3,'variance_"
     "sampling':4,"
     "'std_deviation':1.7320508075688772,'std_deviation_population':1.7320508075688772,'std_deviation_sampling':2,'std_"
     "deviation_bounds':{"
     "'upper':9.196152422706632,'upper_population':9.196152422706632,'upper_sampling':10,'lower':-1.196152422706632,"
     "'lower_population':-1.196152422706632,'lower_sampling':-2}}"},
    {ON_A("percentiles", ",'percents':[0,'25',62.5,100]"), "30 -10 0 20 20",
     "{'values':{'0.0':-10,'25.0':0,'62.5':20,'100.0':30}}"},
    {ON_A("percentiles", ",'percents':[50],'keyed':false"), "1 2", "{'values':[{'key':50.0,'value':1.5}]}"},
    {ON_A("percentiles", ",'percents':[50]"), "", "{'values':{'50.0':null}}"},
    {ON_A("cardinality", ""), "5 5.0 '5' 0.5 'x' 0 -0", "{'value':4}"},
    {ON_A("terms", ""), "5 5.0 [5e0,5] 'x'", TERMS("{'key':'5','doc_count':3},{'key':'x','doc_count':1}")},
    {"{'terms':{'field':'a.keyword'}", "'1.10' '1.1'",
     TERMS("{'key':'1.1','doc_count':1},{'key':'1.10','doc_count':1}")},
    {ON_A("terms", ",'value_type':'long','order':{'_key':'desc'},'missing':'no'"), "9 10 null",
     TERMS("{'key':'no','doc_count':1},{'key':10,'doc_count':1},{'key':9,'doc_count':1}")},
    {ON_A("terms", ",'order':{'1':'asc'}") ",'aggs':{'1':{'avg':{'field':'b'}}}", "1 2,'b':8 3,'b':7",
     TERMS("{'key':'3','doc_count':1,'1':{'value':7}},{'key':'2','doc_count':1,'1':{'value':8}},{'key':'1','doc_count':"
           "1,'1':{'value':null}}")},
    {ON_A("terms", ",'order':{'1[95.0]':'desc'}") ",'aggs':{'1':" ON_A("percentiles", ",'percents':[95]") "}}", "1 2",
     TERMS("{'key':'2','doc_count':1,'1':{'values':{'95.0':2}}},{'key':'1','doc_count':1,'1':{'values':{'95.0':1}}}")},
    {"{'filters':{'filters':{'*':{'match_all':{}},'big':{'range':{'a':{'gt':5}}}}}", "1 2",
     "{'buckets':{'*':{'doc_count':2},'big':{'doc_count':0}}}"},
    {"{'filters':{'filters':[{'term':{'a':2}}]}", "1 2", "{'buckets':[{'doc_count':1}]}"},
    {ON_A("histogram", ",'interval':0.1,'extended_bounds':{'min':0.15,'max':0.35}"), "0.25",
     "{'buckets':[{'key':0.1,'doc_count':0},{'key':0.2,'doc_count':1},{'key':0.3,'doc_count':0}]}"},
    {ON_A("histogram", ",'interval':1") ",'aggs':{'d':{'derivative':{'buckets_path':'s'}},'l':{'serial_diff':{'buckets_"
                                        "path':'c','lag':2}},"
                                        "'c':{'cumulative_sum':{'buckets_path':'_count'}},'s':" ON_A("sum", "") "}}",
     "1 2 2 4",
     "{'buckets':[{'key':1,'doc_count':1,'s':{'value':1},'c':{'value':1}},{'key':2,'doc_count':2,'s':{'value':4},'d':{'"
     "value':3},'c':{'value':3}},"
     "{'key':3,'doc_count':0,'s':{'value':0},'d':{'value':null},'l':{'value':2},'c':{'value':3}},"
     "{'key':4,'doc_count':1,'s':{'value':4},'d':{'value':null},'l':{'value':1},'c':{'value':4}}]}"},
    {ON_A("date_histogram", ",'calendar_interval':'1q','offset':'-1h','extended_bounds':{'min':1767225600000}"),
     "'2026-03-31T23:30:00Z' 1775001600",
     "{'buckets':[{'key_as_string':'2025-12-31T23:00:00.000Z','key':1767222000000,'doc_count':0},"
     "{'key_as_string':'2026-03-31T23:00:00.000Z','key':1774998000000,'doc_count':2}]}"},
};

/* Also with each allocation failing in turn. */
START_TEST(answers_are_right_whole_and_joined) {
    char request[1000], wanted[1000], *got = NULL;
    cnk_arena arena;
    snprintf(request, sizeof request, "{'x':%s}}", answers[_i / 2].request);
    snprintf(wanted, sizeof wanted, "{'x':%s}", answers[_i / 2].answer);
    const cnk_json_value *tree = rig_json(request, &arena);
    for (long n = 0; !got && n < 1000; n++) {
        cnk_mem_fail_at(n);
        got = answer_of(tree, answers[_i / 2].values, _i % 2);
    }
    cnk_mem_fail_at(-1);
    ck_assert_pstr_eq(got, wanted);
    cnk_free(got);
    cnk_arena_free(&arena);
}
END_TEST

#define EVERY_DEFAULT ",'offset':0,'order':{'_key':'asc'},'keyed':false,'min_doc_count':0"

/* The request, the values, the type in the name, and Elasticsearch's answer. */
static const char *const of_documents[][4] = {
    {ON_A("terms",
          ",'shard_min_doc_count':0,'show_term_doc_count_error':false,'order':[{'_count':'desc'},{'_key':'asc'}]"),
     "10 9", "lterms", TERMS("{'key':9,'doc_count':1},{'key':10,'doc_count':1}")},
    {ON_A("terms", ""), "0.5", "dterms", TERMS("{'key':0.5,'doc_count':1}")},
    {"{'terms':{'field':'a.keyword'}", "'5'", "sterms", TERMS("{'key':'5','doc_count':1}")},
    {ON_A("terms", ""), "true", "lterms", TERMS("{'key':1,'key_as_string':'true','doc_count':1}")},
    {ON_A("terms", ""), "'2017-02-06T13:00:00+02:00' '2017-02-06T11:00:00Z'", "lterms",
     TERMS("{'key':1486378800000,'key_as_string':'2017-02-06T11:00:00.000Z','doc_count':2}")},
    {ON_A("terms", ""), "'10.0.0.10' '::ffff:10.0.0.9' '0:0:0:0:0:0:0:1'", "sterms",
     TERMS("{'key':'::1','doc_count':1},{'key':'10.0.0.9','doc_count':1},{'key':'10.0.0.10','doc_count':1}")},
    {ON_A("cardinality", ""), "'2017-02-06T13:00:00+02:00' '2017-02-06T11:00:00Z'", "cardinality", "{'value':1}"},
    {ON_A("min", ""), "'2017-02-06T13:00:00+02:00' '2017-02-06T12:00:00Z'", "min",
     "{'value':1486378800000,'value_as_string':'2017-02-06T11:00:00.000Z'}"},
    {ON_A("avg", ",'format':'EEE, d MMMM yy h:mm:ss.S a Z xxx X D'"), "'2017-02-06' '2017-02-07'", "avg",
     "{'value':1486382400000,'value_as_string':'Mon, 6 February 17 12:00:00.0 PM +0000 +00:00 Z 37'}"},
    {ON_A("max", ",'format':'epoch_second'"), "'2017-02-06T12:30:45.120Z'", "max",
     "{'value':1486384245120,'value_as_string':'1486384245.12'}"},
    {ON_A("date_histogram", ",'interval':'day','time_zone':'+01:00'" EVERY_DEFAULT), "'2017-02-04T23:30:00Z'",
     "date_histogram",
     "{'buckets':[{'key_as_string':'2017-02-05T00:00:00.000+01:00','key':1486249200000,'doc_count':1}]}"},
    {ON_A("date_histogram", ",'calendar_interval':'1M','format':'MM/yyyy','extended_bounds':{'min':'01/2017'}"),
     "'2017-02-04'", "date_histogram",
     "{'buckets':[{'key_as_string':'01/2017','key':1483228800000,'doc_count':0},{'key_as_string':'02/"
     "2017','key':1485907200000,'doc_count':1}]}"},
    {ON_A("histogram", ",'interval':5.0" EVERY_DEFAULT) ",'aggs':{'c':{'cumulative_sum':{'buckets_path':['_count'],'"
                                                        "gap_policy':'skip'}}}",
     "7", "histogram", "{'buckets':[{'key':5,'doc_count':1,'simple_value#c':{'value':1}}]}"},
    {ON_A("range", ",'keyed':true,'ranges':[{'from':120,'to':1e7},{'from':-0.025,'to':12.5},{'to':0}]"), "0", "range",
     "{'buckets':{'*-0.0':{'to':0,'doc_count':0},'-0.025-12.5':{'from':-0.025,'to':12.5,'doc_count':1},'120.0-1.0E7':{'"
     "from':120,'to':10000000,'doc_count':0}}}"},
    {ON_A("date_range", ",'ranges':[{'from':'2017-02-06'}],'format':'date','time_zone':'+01:00','keyed':false"),
     "'2017-02-05T23:00:00Z' 1486335599 1486335600000", "date_range",
     "{'buckets':[{'key':'2017-02-06-*','from':1486335600000,'from_as_string':'2017-02-06','doc_count':2}]}"},
    {"{'filters':{'filters':[{'match_all':{}}],'other_bucket':false,'other_bucket_key':'_other_'}", "1", "filters",
     "{'buckets':[{'doc_count':1}]}"},
    {ON_A("percentiles", ",'percents':[50.0],'keyed':true,'tdigest':{'compression':100.0}"), "1", "tdigest_percentiles",
     "{'values':{'50.0':1}}"},
};

START_TEST(documents_get_the_answers_of_elasticsearch) {
    const char *const *one = of_documents[_i / 2];
    char request[1000], wanted[1000];
    cnk_arena arena;
    snprintf(request, sizeof request, "{'x':%s}}", one[0]);
    snprintf(wanted, sizeof wanted, "{'%s#x':%s}", one[2], one[3]);
    char *got = answer_as(rig_json(request, &arena), one[1], _i % 2, true);
    ck_assert_pstr_eq(got, wanted);
    cnk_free(got);
    cnk_arena_free(&arena);
}
END_TEST

/* Each value comes before the next. Below /_documents a time has whole milliseconds. */
START_TEST(times_and_addresses_are_sorted_by_value) {
    static const char *const values[] = {"5",
                                         "2017-02-06T13:00:00+02:00",
                                         "2017-02-06T11:00:00.0005Z",
                                         "1486378800001",
                                         "2017-02-06 11:30:00",
                                         "::1",
                                         "10.0.0.9",
                                         "10.0.0.10",
                                         "1.x"};
    char ranks[COUNT(values)][64];
    cnk_matcher matcher = {0};
    cnk_order *order = NULL;
    ck_assert_int_eq((_i ? cnk_order_add_for_documents : cnk_order_add)(&order, cnk_text_of("value"), false, NULL), 0);
    for (int i = 0; i < COUNT(values); i++) {
        const cnk_record record = {.value = (const uint8_t *)values[i], .value_len = (int32_t)strlen(values[i])};
        cnk_text rank;
        ck_assert_int_eq(cnk_order_rank(order, &matcher, &RIG_PLACE, &record, NULL, 0, &rank), 0);
        memcpy(ranks[i], rank.p, rank.len);
        const int compared = i > 0 ? cnk_order_compare(order, ranks[i - 1], ranks[i]) : -1;
        ck_assert_msg(_i && i == 2 ? compared == 0 : compared < 0, "%s", values[i]);
    }
    ck_assert(cnk_text_is(cnk_order_first_value(ranks[1]), _i ? "1486378800000" : values[1]));
    cnk_order_free(order);
    cnk_matcher_free(&matcher);
}
END_TEST

static const char *const refusals[][2] = {
    {ON_A("histogram", ",'interval':1,'offset':0.5"), "only with its default in an aggregation: 'offset'"},
    {ON_A("histogram", ",'interval':1,'order':{'_count':'asc'}"), "default in an aggregation: 'order'"},
    {ON_A("sum", ",'format':'0.00'"), "not '0.00'"},
    {ON_A("range", ",'ranges':[{}],'format':'yyyy'"), "'format'"},
    {"{'filters':{'filters':[{'match_all':{}}],'other_bucket_key':'rest'}", "'other_bucket_key'"},
    {ON_A("terms", ",'order':{'m':'asc'}"), "number 'm'"},
    {ON_A("terms", ",'order':{'m.variance':'asc'}") ",'aggs':{'m':" ON_A("stats", "") "}}", "number 'm.variance'"},
    {ON_A("percentiles", ",'percents':[101]"), "not '101'"},
    {ON_A("date_histogram", ",'interval':'1h','time_zone':'./UTC'"), "unknown time_zone './UTC'"},
    {ON_A("date_histogram", ",'interval':'1h','extended_bounds':{'min':'soon'}"), "not 'soon'"},
    {ON_A("date_histogram", ",'interval':'9999999999w'"), "fixed_interval"},
    {"{'derivative':{'buckets_path':'_count'}", "histogram is needed"},
    {ON_A("histogram",
          ",'interval':1") ",'aggs':{'d':{'derivative':{'buckets_path':'e'}},'e':{'derivative':{'buckets_path':'d'}}}",
     "circle"},
};

START_TEST(refusals_name_their_cause) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char request[1000];
    cnk_arena arena;
    cnk_aggs *aggs;
    snprintf(request, sizeof request, "{'x':%s}}", refusals[_i][0]);
    ck_assert_int_eq(cnk_aggs_parse(rig_json(request, &arena), 0, &err, &aggs), CHRONIK_EINVAL);
    ck_assert_msg(strstr(err.text, refusals[_i][1]), "%s", err.text);
    cnk_arena_free(&arena);
}
END_TEST

/* ---- estimates -------------------------------------------------------------------------------------------------------- */

static double number_behind(const char *answer, const char *text) {
    const char *at = strstr(answer, text);
    ck_assert_msg(at, "%s lacks %s", answer, text);
    return strtod(at + strlen(text), NULL);
}

static void add_number(cnk_aggs *aggs, int64_t n) {
    CNK_ASSERT(cnk_aggs_add(aggs, &RIG_PLACE, &(cnk_record){.offset = n, .timestamp = n % 1000}, NULL) == 0);
}

START_TEST(estimates_are_close_and_do_not_depend_on_the_parts) {
    const int count = _i ? 90000 : 65536;
    cnk_aggs *whole = rig_aggs("{'c':{'cardinality':{'field':'offset'}},'p':{'percentiles':{'field':'offset'}}}"),
             *parts[2];
    ck_assert(cnk_aggs_fork(whole, &parts[0]) == 0 && cnk_aggs_fork(whole, &parts[1]) == 0);
    for (int n = 0; n < count; n++) {
        add_number(whole, n);
        add_number(parts[n % 50 > 0], count - 1 - n);
    }
    ck_assert_int_eq(cnk_aggs_join(parts[0], parts[1]), 0);
    char *answer = rig_answer(whole), *joined = rig_answer(parts[0]);
    ck_assert_str_eq(answer, joined);
    ck_assert_double_eq_tol(number_behind(answer, "'value':"), count, _i ? count * 0.02 : 0.5);
    ck_assert_double_eq_tol(number_behind(answer, "'5.0':") / count, 0.05, 0.0002);
    ck_assert_double_eq_tol(number_behind(answer, "'99.0':") / count, 0.99, 0.003);
    cnk_free(answer);
    cnk_free(joined);
    cnk_aggs_free(parts[0]);
    cnk_aggs_free(parts[1]);
    cnk_aggs_free(whole);
}
END_TEST

/* It is the same whether the crowd comes before the values or after them. */
START_TEST(a_crowd_of_sketches_estimates_sooner) {
    sketch_budget early = {.distinct = SKETCH_CROWD + 1}, late = {0};
    sketch a = {0}, b = {0};
    for (uint64_t n = 0; n < 5000; n++)
        CNK_ASSERT(cnk_sketch_add_hash(&a, &early, cnk_hash_u64(n)) == 0 &&
                   cnk_sketch_add_hash(&b, &late, cnk_hash_u64(n)) == 0);
    ck_assert_uint_lt(early.bytes, late.bytes);
    late.distinct += SKETCH_CROWD;
    ck_assert_uint_eq(cnk_sketch_distinct(&a, &early), cnk_sketch_distinct(&b, &late));
    ck_assert_double_eq_tol((double)cnk_sketch_distinct(&a, &early), 5000, 100);
    cnk_sketch_free(&a, &early);
    cnk_sketch_free(&b, &late);
    ck_assert_uint_eq(early.bytes + late.bytes, 0);
}
END_TEST

START_TEST(the_hashes_between_nodes_stay_the_same) {
    cnk_aggs *aggs = rig_aggs("{'x':" ON_A("cardinality", "") "}}");
    uint8_t bytes[100];
    cnk_writer w;
    ck_assert_int_eq(add(aggs, "[12.5,'a longer text']", 22), 0);
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_aggs_write(aggs, &w);
    ck_assert_uint_eq(cnk_load_le64(bytes + w.len - 8) ^ cnk_load_le64(bytes + w.len - 16),
                      UINT64_C(16547177872021552831));
    cnk_aggs_free(aggs);
}
END_TEST

/* The commonest term is dropped while it is rare, and comes again. */
START_TEST(pruned_terms_tell_their_error) {
    cnk_aggs *aggs = rig_aggs("{'count':{'terms':{'field':'offset','size':1}},'key':{'terms':{'field':'offset','size':"
                              "1,'order':{'_key':'desc'}}},"
                              "'rare':{'terms':{'field':'offset','size':1,'order':{'_count':'asc'}}},'few':{'terms':{'"
                              "field':'timestamp','size':1}}}"),
             *part;
    ck_assert_int_eq(cnk_aggs_fork(aggs, &part), 0);
    for (int n = 0; n < 25000; n++) add_number(part, n == 0 || n > 24900 ? 99999 : n);
    ck_assert_int_eq(cnk_aggs_join(aggs, part), 0);
    char *answer = rig_answer(aggs);
    const double error = number_behind(answer, "bound':"), count = number_behind(answer, "'key':99999,'doc_count':");
    ck_assert_msg(count < 100 && count + error >= 100 && error < 5, "%s", answer);
    ck_assert_double_eq(count + number_behind(answer, "other_doc_count':"), 25000);
    ck_assert_double_eq(
        number_behind(answer, "'key':{'doc_count_error_upper_bound':0,'buckets':[{'key':99999,'doc_count':"), 100);
    ck_assert_double_eq(number_behind(answer, "'rare':{'doc_count_error_upper_bound':"), -1);
    ck_assert_double_eq(number_behind(answer, "'few':{'doc_count_error_upper_bound':"), 0);
    cnk_free(answer);
    cnk_aggs_free(part);
    cnk_aggs_free(aggs);
}
END_TEST

/* ---- time zones; search/test_time_zones.py compares the system's with Python's -------------------------------------------------- */

START_TEST(date_math_follows_the_local_calendar) {
    static const char *const times[][2] = {
        {"2026-07-01T12:00", "2026-07-01T10:00Z"},       {"2026-03-29T02:30", "2026-03-29T01:30Z"},
        {"2026-10-25T02:30", "2026-10-25T00:30Z"},       {"2026-03-28T12:00||+1d", "2026-03-29T10:00Z"},
        {"2026-03-28T12:00||+24h", "2026-03-29T11:00Z"}, {"2026-03-29T12:00||/d", "2026-03-28T23:00Z"},
        {"2026-10-25T01:30Z||/h", "2026-10-25T01:00Z"}};
    char file[160] = {'T', 'Z', 'i', 'f', '2', [39] = 1}; /* one type, and no change but by the rule */
    cnk_date_rules rules = {.math = true};
    cnk_arena arena;
    memcpy(file + 50, file, 50);
    snprintf(file + 100, 60, "\nCET-1CEST,M3.5.0,M10.5.0/3\n");
    cnk_arena_init(&arena, 4096, 0);
    ck_assert_int_eq(cnk_zone_parse((cnk_text){file, 115}, &arena, &rules.zone), CHRONIK_EINVAL);
    ck_assert_int_eq(cnk_zone_parse((cnk_text){file, sizeof file}, &arena, &rules.zone), 0);
    for (int i = 0; i < COUNT(times); i++) {
        int64_t got = 0, wanted = 0;
        ck_assert(cnk_date_read(cnk_text_of(times[i][0]), &rules, &got) &&
                  cnk_date_read(cnk_text_of(times[i][1]), &rules, &wanted));
        ck_assert_msg(got == wanted, "%s", times[i][0]);
    }
    cnk_arena_free(&arena);
}
END_TEST

int main(void) {
    Suite *s = suite_create("aggregations");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_loop_test(t, answers_are_right_whole_and_joined, 0, 2 * COUNT(answers));
    tcase_add_loop_test(t, documents_get_the_answers_of_elasticsearch, 0, 2 * COUNT(of_documents));
    tcase_add_loop_test(t, times_and_addresses_are_sorted_by_value, 0, 2);
    tcase_add_loop_test(t, refusals_name_their_cause, 0, COUNT(refusals));
    tcase_add_loop_test(t, estimates_are_close_and_do_not_depend_on_the_parts, 0, 2);
    tcase_add_test(t, a_crowd_of_sketches_estimates_sooner);
    tcase_add_test(t, the_hashes_between_nodes_stay_the_same);
    tcase_add_test(t, pruned_terms_tell_their_error);
    tcase_add_test(t, date_math_follows_the_local_calendar);
    suite_add_tcase(s, t);
    SRunner *runner = srunner_create(s);
    srunner_set_fork_status(runner, CK_NOFORK);
    srunner_run_all(runner, CK_NORMAL);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
