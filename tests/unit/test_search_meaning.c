/* The meaning of a match: tables of queries and records, and pieces that are copied from generated records. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/put.h"
#include "platform/base/rng.h"
#include "search/match/tokens.h"

#define NOW INT64_C(1798133400000) /* 2026-12-24T17:30:00Z */
#define COUNT(array) (sizeof(array) / sizeof *(array))
#define BYTES(literal) ((cnk_text){literal, sizeof(literal) - 1})

static const cnk_text none = {NULL, 0};
static chronik_error err;
static uint64_t unreadable;

/* In the tables ` stands for a quote. The result lives until the next call. */
static cnk_text quoted(const char *text) {
    static char copy[512];
    snprintf(copy, sizeof copy, "%s", text);
    for (char *p = copy; (p = strchr(p, '`'));) *p = '"';
    return cnk_text_of(copy);
}

static cnk_query *typed(cnk_text text) {
    cnk_query *query;
    ck_assert_msg(cnk_query_parse_text(text, CNK_QUERY_PLAIN, NOW, &err, &query) == 0, "%s", err.text);
    return query;
}

/* NULL: it is refused. */
static cnk_query *clause(cnk_text json) {
    const cnk_json_value *tree;
    cnk_query *query = NULL;
    cnk_arena arena;
    err = (chronik_error)CHRONIK_ERROR_INIT;
    cnk_arena_init(&arena, 1024, 0);
    ck_assert_msg(cnk_json_tree(json.p, json.len, &arena, &err, &tree) == 0, "%s", err.text);
    (void)cnk_query_parse(tree, NOW, &err, &query);
    cnk_arena_free(&arena);
    return query;
}

/* Scans the record orders/3/0, which is an hour old. Takes the query. */
static bool finds(cnk_query *query, cnk_text key, cnk_text value) {
    const cnk_record_spec spec = {
        .timestamp = NOW - 3600000, .key = key.p, .key_len = key.len, .value = value.p, .value_len = value.len};
    cnk_matcher matcher = {0};
    cnk_batch_builder builder;
    cnk_writer bytes;
    cnk_batch batch;
    cnk_record record;
    cnk_scan scan;
    ck_assert_msg(query, "%s", err.text);
    cnk_batch_builder_init(&builder, 0, 0, 0);
    cnk_writer_growing(&bytes, 0);
    ck_assert(!cnk_batch_builder_add(&builder, &spec) && !cnk_batch_builder_finish(&builder, &bytes) &&
              !cnk_batch_parse(bytes.data, bytes.len, &batch) &&
              !cnk_scan_open(&scan, query, &matcher, &(cnk_search_place){{"orders", 6}, 3}, &batch, 0, 1, 0));
    const int rc = cnk_scan_next(&scan, &record);
    ck_assert_int_ge(rc, 0);
    unreadable = scan.unreadable;
    cnk_scan_close(&scan);
    cnk_batch_builder_free(&builder);
    cnk_writer_free(&bytes);
    cnk_matcher_free(&matcher);
    cnk_query_free(query);
    return rc == CNK_SCAN_FOUND;
}

/* A query, then values with + before those that it finds, and ! before the others. */
typedef const char *const row[10];

static void check_rows(const row *rows, size_t count, cnk_query *parse(cnk_text)) {
    for (size_t i = 0; i < count; i++)
        for (const char *const *value = rows[i] + 1; *value; value++) {
            cnk_query *query = parse(quoted(rows[i][0]));
            ck_assert_msg(finds(query, none, quoted(*value + 1)) == (**value == '+'), "%s: %s", rows[i][0], *value);
        }
}

START_TEST(typed_queries) {
    static row rows[] = {
        {"`status`: `declined`", "+{`status`:`declined`}", "+{`a`:[{`status`:`declined`}]}",
         "+INFO {`status`:`declined`}", "!{`old_status`:`declined`}", "!{`status`:`paid`,`was`:`declined`}"},
        {"status: `declined`", "+{`status`:`declined`}", "!{`status`:`paid`,`was`:`declined`}"},
        {"status: declined", "+{`status`:`declined`}", "!{`status`:`paid`,`was`:`declined`}"},
        {"status`:`declined", "+{`status`:`declined`}", "!{`status`:`paid`}"},
        {"{'a': 'b c', 'n': 1}", "+{`n`:1,`a`:`b c`}", "!{`n`:2,`a`:`b c`}"},
        {"{`a`:null,`b`:[],`c`:``}", "+{`c`:``,`b`:[ ],`a`:null}", "!{`a`:1,`b`:[],`c`:``}",
         "!{`a`:null,`b`:[1],`c`:``}", "!{`a`:null,`b`:[],`c`:`x`}"},
        {"`tags`:[`a`,-2]", "+{`tags`:[-2,`a`]}", "!{`tags`:[`a`],`n`:-2}"},
        {"`token`: `••••••`", "+{`token`:`abc`}", "!{`a`:1}"},
        {"order_id", "+{`order_id`:1}", "+{`a`:{`Order_Id`:null}}", "+{`order_id`:{`a`:1}}", "!{`order_ids`:1}"},
        {"n:5", "+{`n`:5}", "+{`n`:5.0}", "+{`n`:`5`}", "+{`n`:`5 items`}", "!{`n`:5.99}", "!{`n`:-5}", "!{`n`:0.5}"},
        {"n:-5", "+{`n`:-5}", "!{`n`:5}"},
        {"-5", "+{`n`:-5}", "+it is -5 outside", "!{`n`:5}", "!{`n`:6}"},
        {"4711", "+{`n`:4.711E3}", "+{`n`:471.1e1}", "!{`n`:47110}"},
        {"47*", "+{`n`:4711}", "!{`n`:1.47}"},
        {"n:>100", "+{`n`:500}", "+{`a`:{`n`:1e3}}", "+if n:>100", "!{`n`:100}", "!n 100"},
        {"n <= 100", "+{`n`:100}", "!{`n`:101}"},
        {"n: >100", "+{`n`:101}", "!{`n`:100}"},
        {"n:(>5 AND <=9)", "+{`n`:9}", "!{`n`:5}"},
        {"sad:(", "+so sad:(", "!sad"},
        {"n!=5", "+{`n`:6}", "!{`n`:5}"},
        {"n:5..7", "+{`n`:7}", "!{`n`:8}", "!{`n`:4}"},
        {"n:[5 TO *]", "+{`n`:7}", "!{`n`:4}"},
        {"at>now-1d", "+{`at`:`2026-12-24`}", "!{`at`:`2026-12-20`}"},
        {"a OR b c", "+a c", "+b c", "!a b", "!or c"},
        {"(a AND b) OR NOT (c OR d)", "+a b c", "+e", "!a d"},
        {"s:(a OR b)", "+{`s`:`b`}", "!{`t`:`b`}"},
        {"error -404", "+error 500", "+error -404", "!error 404"},
        {"404 NOT FOUND", "+404", "+got 404 NOT FOUND", "!404 was found"},
        {"has:user", "+{`a`:{`user`:{`id`:1}}}", "!{`user`:null}", "!{`users`:1}", "!he has user rights"},
        {"*Exception*", "+NullPointerEXCEPTION", "+{`a`:`IO\\u0045xception`}", "!except"},
        {"m:*ned b*", "+{`m`:`declined by`}", "!{`x`:`declined by`}"},
        {"dec*ed", "+was Declined", "!decline"},
        {"since:2h until:30m", "+x"},
        {"since:30m", "!x"},
        {"until:2026-12-23", "!x"},
        {"partition:3 offset:0..", "+x"},
        {"partition:3 offset:1200..", "!x", "+{`offset`:1300}"},
        {"topic:billing", "+{`topic`:`billing`}", "!{`a`:`billing`}"},
        {"topic:orders", "+{`topic`:`billing`}"},
        {"@timestamp:12 key:k", "+{`@timestamp`:12,`key`:`k`}"},
        {"value>=1000", "+{`value`:1000}", "+2000", "!{`value`:42,`ts`:1700000000}"},
        {"warning", "+⚠️Warning", "+\033[1;31mWARNING\033[0m", "+`one\\nwarning`", "+1️⃣warning", "+™warning",
         "!warnings"},
        {"დტოთლ_नमस्ते_phpg", "+დტოთლ_नमस्ते_phpg"}, /* longer than a needle, with letters of two widths */
        {"ሰላም", "+ሰላም።ዓለም"},
        {"ἀθῆναι", "+Ἀθῆναι"},
        {"नम", "!नमस्ते"},
    };
    check_rows(rows, COUNT(rows), typed);
}
END_TEST

START_TEST(clauses) {
    static row rows[] = {
        {"{`term`:{`n`:5.0}}", "+{`n`:5}", "!{`n`:5.99}", "!{`n`:-5}", "!{`n`:12.5}", "!{`a`:{`n`:5}}"},
        {"{`term`:{`n`:0}}", "+{`n`:-0.0}", "!{`n`:5.0}"},
        {"{`terms`:{`n`:[1000,10000000]}}", "+{`n`:1e3}", "+{`n`:1.0E7}", "!{`n`:100}"},
        {"{`match`:{`n`:5}}", "+{`n`:50e-1}", "!{`n`:0.5}"},
        {"{`term`:{`v.keyword`:`1.10`}}", "+{`v`:`1.10`}", "!{`v`:`1.1`}"},
        {"{`range`:{`at`:{`gte`:1709251200000,`lt`:1711929600000,`format`:`epoch_millis`}}}",
         "+{`at`:`2024-03-05T10:00:00Z`}", "+{`at`:1709632800000}", "+{`at`:1709632800.25}", "+{`at`:1709632800123456}",
         "+{`at`:1709632800123456789}", "!{`at`:`2023-03-05`}"},
        {"{`range`:{`at`:{`gt`:0,`lt`:1711929600,`format`:`strict_date_optional_time||epoch_second`}}}",
         "+{`at`:`2024-03-05`}", "!{`at`:`2025-03-05`}"},
        {"{`range`:{`week.keyword`:{`gt`:`2024-13`}}}", "+{`week`:`2024-14`}", "!{`week`:`2024-12`}"},
        {"{`term`:{`_index`:`orders`}}", "+x"},
        {"{`term`:{`_id`:`3-0`}}", "+x"},
        {"{`terms`:{`_id`:[`3-1`,`abc`]}}", "!x", "+{`_id`:`abc`}"},
        {"{`contains`:`722_0020`}", "+job_1445144423722_0020", "!722 0020"},
        {"{`contains`:{`a`:`ÜN`}}", "+{`a`:`München`}", "!{`b`:`München`}"},
        {"{`query_string`:{`query`:`path:/api/carts AND n:(>5 AND <9)`}}", "+{`path`:`/api/carts`,`n`:6}",
         "!{`path`:`/api/carts`,`n`:9}"},
    };
    static const char *const refused[][2] = {
        {"{`query_string`:{`query`:`name:/jo.*/`}}", "regular expressions"},
        {"{`range`:{`at`:{`gt`:`2024-13-01`}}}", "takes times"},
        {"{`range`:{`at`:{`gt`:`now-10x`}}}", "takes times"},
        {"{`range`:{`at`:{`gt`:1,`format`:`yyyy`}}}", "must have its format, 'yyyy'"},
        {"{`range`:{`at`:{`gt`:20170230,`format`:`yyyyMMdd`}}}", "must have its format"},
        {"{`range`:{`at`:{`gt`:1,`format`:`YYYY-ww`}}}", "the format 'YYYY-ww' is not offered"},
        {"{`range`:{`n`:{`gt`:1,`from`:2}}}", "one of gt and gte"},
        {"{`match`:{`a`:{`query`:`x`,`fuzziness`:`AUTO`}}}", "'fuzziness' is not offered"},
        {"{`match`:{`a`:{`query`:`x`,`zero_terms_query`:`ALL`}}}", "any value but none"},
        {"{`bool`:{`adjust_pure_negative`:false}}", "any value but true"},
        {"{`simple_query_string`:{`query`:`x`,`flags`:`AND`}}", "'flags' is not offered"},
        {"{`query_string`:{`query`:`x`,`escape`:true}}", "'escape' is not offered"},
        {"{`contains`:``}", "needs a text"},
    };
    check_rows(rows, COUNT(rows), clause);
    for (size_t i = 0; i < COUNT(refused); i++)
        ck_assert_msg(!clause(quoted(refused[i][0])) && strstr(err.text, refused[i][1]), "%s", refused[i][0]);
}
END_TEST

#define AT(time) "{`at`:`" time "`}"
#define IP(address) "{`ip`:`" address "`}"

START_TEST(times_and_addresses) {
    static row rows[] = {
        {"{`range`:{`at`:{`gte`:1486384245000}}}", "+" AT("2017-02-06T12:30:45Z"), "!" AT("2017-02-06T13:00:00+02:00"),
         "+{`at`:1486384245001}", "!{`at`:1486384245}"},
        {"{`range`:{`at`:{`gte`:0,`lt`:`now`}}}", "+" AT("2017-02-06"), "!" AT("2030-01-01")},
        {"{`range`:{`at`:{`lte`:1486384245,`format`:`epoch_second`}}}", "+" AT("2017-02-06T12:30:45.999Z"),
         "!" AT("2017-02-06T12:30:46Z")},
        {"{`range`:{`at`:{`gt`:`05/02/2017`,`lte`:`6 Feb 17 1 PM`,`format`:`dd/MM/yyyy||d MMM yy h "
         "a`,`time_zone`:`+01:00`}}}",
         "+" AT("2017-02-05T23:00:00Z"), "!" AT("2017-02-05T22:59:59Z"), "+" AT("2017-02-06T12:59:59Z"),
         "!" AT("2017-02-06T13:00:00Z")},
        {"{`range`:{`at`:{`lte`:`20170206||+1h`,`format`:`basic_date`}}}", "+" AT("2017-02-06T01:00:00Z"),
         "!" AT("2017-02-06T01:00:01Z")},
        {"{`term`:{`at`:`2017-02-06T11:00:00Z`}}", "+" AT("2017-02-06T13:00:00+02:00"), "+{`at`:1486378800000}",
         "!" AT("2017-02-06T11:00:01Z")},
        {"{`term`:{`at`:`2017-02-06`}}", "+" AT("2017-02-07T00:30:00+01:00"), "!" AT("2017-02-06T00:30:00+01:00")},
        {"{`terms`:{`at`:[1483228800000,`2015-03-09||/M`]}}", "+" AT("2016-12-31T19:00:00-05:00"), "+" AT("2015-03-31"),
         "!{`at`:1483228800}"},
        {"{`match`:{`at`:`2017-02-06T13:00:00`}}", "+" AT("2017-02-06T14:00:00+01:00"),
         "!" AT("2017-02-06T13:00:00+02:00"), "+" AT("due 2017-02-06T13:00:00")},
        {"{`term`:{`at.keyword`:`2017-02-06`}}", "!" AT("2017-02-06T00:00:00Z")},
        {"{`term`:{`timestamp`:`now-1h/m`}}", "+x"},
        {"{`query_string`:{`query`:`at:2017-02-06`,`time_zone`:`+01:00`}}", "+" AT("2017-02-05T23:30:00Z"),
         "!" AT("2017-02-06T23:30:00Z")},
        {"{`query_string`:{`query`:`2017-02-06`}}", "+" AT("2017-02-06T23:30:00Z"), "!{`id`:1486378800}"},
        {"{`query_string`:{`query`:`at:>2017-13-01 OR x`,`lenient`:true}}", "+x", "!" AT("2019-01-01")},
        {"{`range`:{`ip`:{`gte`:`10.0.0.1`,`lt`:`10.0.0.30`}}}", "+" IP("10.0.0.5"), "+" IP("::ffff:10.0.0.1"),
         "!" IP("10.0.0.100"), "!" IP("10.0.0.30"), "!" IP("10.0.0.2x")},
        {"{`range`:{`ip.keyword`:{`gte`:`10.0.0.1`,`lt`:`10.0.0.30`}}}", "!" IP("10.0.0.5"), "+" IP("10.0.0.100")},
        {"{`query_string`:{`query`:`ip:[10.0.0.0 TO *]`}}", "+" IP("10.9.1.1"), "+" IP("2001:db8::1"),
         "!" IP("9.0.0.1"), "!" IP("::1")},
        {"{`term`:{`ip`:`10.1.2.3/15`}}", "+" IP("10.0.0.0"), "+" IP("10.1.255.255"), "!" IP("10.2.0.0"),
         "+" IP("10.1.2.3/15")},
        {"{`terms`:{`ip`:[`0.0.0.0/0`,`fe80::/10`,`::/129`]}}", "+" IP("255.0.0.1"), "+" IP("febf::1"),
         "!" IP("fec0::"), "!" IP("::")},
        {"{`match`:{`ip`:`2001:db8::1`}}", "+" IP("2001:0DB8:0:0:0:0:0:1"), "!" IP("2001:db8::1:5"),
         "+" IP("from 2001:db8::1")},
    };
    static row typed_rows[] = {
        {"10.0.0.0/8", "+" IP("10.9.1.1"), "!" IP("100.1.1.1"), "+route 10.0.0.0/8"},
        {"ip:10.0.0.0/8 at:2017-02-06T11:00:00Z", "+{`ip`:`10.9.1.1`,`at`:`2017-02-06T13:00:00+02:00`}"},
        {"ip:10.0.0.1..10.0.0.30", "+" IP("10.0.0.5"), "!" IP("10.0.0.100")},
        {"ip>10.0.0.30", "!" IP("10.0.0.5"), "+" IP("10.0.0.100")},
    };
    check_rows(rows, COUNT(rows), clause);
    check_rows(typed_rows, COUNT(typed_rows), typed);
}
END_TEST

START_TEST(words_as_in_elasticsearch) {
    static row rows[] = {
        {"{`prefix`:{`m`:`파일`}}", "+{`m`:`새 파일을 열다`}", "!{`m`:`새 프로파일`}", "!{`m`:`새 파 일`}"},
        {"{`term`:{`m`:`ファイル`}}", "+{`m`:`このファイルを`}", "!{`m`:`プロファイル`}"},
        {"{`match`:{`m`:`GEÇERSİZ`}}", "+{`m`:`geçersiz ad`}", "+{`m`:`GEÇERSİZ`}", "!{`m`:`geçersız`}"},
        {"{`match_phrase`:{`m`:`işlem için`}}", "+{`m`:`İşlem İçin`}", "+{`m`:`İşlem için`}", "+{`m`:`İŞLEM İÇİN`}"},
        {"{`match`:{`m.keyword`:`Red car`}}", "+{`m`:`Red car`}", "!{`m`:`red car`}", "!{`m`:`Red`}"},
        {"{`query_string`:{`query`:`m.keyword:Re* m.keyword:\\`a\\\\+b\\``}}", "+{`m`:`Red`}", "!{`m`:`red`}",
         "+{`m`:`a+b`}", "!{`m`:`a b`}"},
        {"{`query_string`:{`query`:`m: red AND n : >5`}}", "+{`m`:`red`,`n`:6}", "!{`x`:`red`,`n`:6}"},
        {"{`bool`:{`should`:{`term`:{`m`:`a`}},`minimum_should_match`:0}}", "+{`m`:`a`}", "!{`m`:`b`}"},
        {"{`bool`:{`should`:{`term`:{`m`:`a`}},`filter`:{`match_all`:{}},`minimum_should_match`:0}}", "+{`m`:`b`}"},
        {"{`bool`:{`filter`:{`match_all`:{}},`minimum_should_match`:1}}", "!x"},
        {"{`match`:{`m`:{`query`:`a b`,`minimum_should_match`:0}}}", "+{`m`:`a`}", "!{`m`:`c`}"},
        {"{`match`:{`m`:{`query`:`a b c`,`minimum_should_match`:`-25%`}}}", "+{`m`:`c b a`}", "!{`m`:`a b`}"},
    };
    static row typed_rows[] = {{"a or b", "+a", "+b", "!or"}, {"a and b", "+b a", "!a and"}, {"this or", "!this"}};
    check_rows(rows, COUNT(rows), clause);
    check_rows(typed_rows, COUNT(typed_rows), typed);
}
END_TEST

#define SYNONYMS "`auto_generate_synonyms_phrase_query`:true,`fuzzy_transpositions`:true,`boost`:1.0"
#define FUZZY "`fuzzy_prefix_length`:0,`fuzzy_max_expansions`:50,"

/* As the query builders of Elasticsearch 7.17 write them. */
START_TEST(options_at_their_defaults) {
    static const char *const queries[] = {
        "{`match`:{`a`:{`query`:`x`,`operator`:`OR`,`prefix_length`:0,`max_expansions`:50,`lenient`:false,`zero_terms_"
        "query`:`NONE`," SYNONYMS "}}}",
        "{`match_phrase`:{`a`:{`query`:`x`,`slop`:0,`zero_terms_query`:`NONE`}}}",
        "{`match_phrase_prefix`:{`a`:{`query`:`x`,`slop`:0,`max_expansions`:50,`zero_terms_query`:`NONE`}}}",
        "{`multi_match`:{`query`:`x`,`fields`:[],`type`:`best_fields`,`operator`:`OR`,`slop`:0,`prefix_length`:0,`max_"
        "expansions`:50,`zero_terms_query`:`NONE`," SYNONYMS "}}",
        "{`wildcard`:{`a`:{`wildcard`:`x*`,`boost`:1.0}}}",
        "{`range`:{`n`:{`from`:1,`to`:null,`include_lower`:false,`include_upper`:true,`boost`:1.0}}}",
        "{`bool`:{`must_not`:[{`term`:{`n`:1}}],`adjust_pure_negative`:true,`boost`:1.0}}",
        "{`query_string`:{`query`:`x`,`fields`:[],`type`:`best_fields`,`default_operator`:`or`,`max_determinized_"
        "states`:10000,"
        "`enable_position_increments`:true,`fuzziness`:`AUTO`,`phrase_slop`:0,`escape`:false," FUZZY SYNONYMS "}}",
        "{`simple_query_string`:{`query`:`x`,`flags`:-1,`default_operator`:`or`,`analyze_wildcard`:false," FUZZY
            SYNONYMS "}}",
    };
    for (size_t i = 0; i < COUNT(queries); i++)
        ck_assert_msg(finds(clause(quoted(queries[i])), none, BYTES("{\"a\":\"x\",\"n\":2}")) &&
                          !finds(clause(quoted(queries[i])), none, BYTES("{\"a\":\"y\",\"n\":1}")),
                      "%s", queries[i]);
}
END_TEST

START_TEST(keys_and_binary_values) {
    const cnk_text seven = BYTES("\0\0\0\7"), json = BYTES("{\"id\":1001}");
    cnk_query *query;
    ck_assert(finds(typed(BYTES("key:7")), seven, none) && !finds(typed(BYTES("key:8")), seven, none));
    ck_assert(finds(typed(BYTES("00 ff 41")), BYTES("\0\377A"), none));
    ck_assert(!finds(typed(BYTES("00 ff 41")), BYTES("\0\377a"), none));
    ck_assert(finds(typed(BYTES("de")), BYTES("\0\0\0\0\1\4DE"), none));
    ck_assert(finds(typed(BYTES("key.id:1001")), json, none) && !finds(typed(BYTES("key.id:1001")), none, json));
    ck_assert(finds(clause(quoted("{`term`:{`key.id`:1001}}")), json, none));
    ck_assert(finds(clause(quoted("{`term`:{`key.id`:1}}")), none, BYTES("{\"key\":{\"id\":1}}")));
    ck_assert(cnk_query_of_key(seven, &query) == 0 && finds(query, seven, none));
    ck_assert(cnk_query_of_key(BYTES("7"), &query) == 0 && !finds(query, seven, none));
    ck_assert(!finds(typed(BYTES("x")), none, BYTES("\0\0\0\0\1\6abc")) && unreadable == 1);
    ck_assert(!finds(typed(BYTES("x")), none, BYTES("\n$3f2504e0-4f89-11d3-9a0c-0305e82c3301\x10\7")) &&
              unreadable == 1);
    ck_assert(!finds(typed(BYTES("x")), none, BYTES("\0\0\0\0\1{\"a\":1}")) && unreadable == 0);
    ck_assert(!finds(typed(BYTES("x")), seven, BYTES("\033[31mKöln\tand more\n")) && unreadable == 0);
}
END_TEST

/* Needles are looked for in blocks, and at a batch's end byte by byte. */
START_TEST(a_number_is_found_in_each_spelling_and_place) {
    static const char *const spellings[] = {"47100",    "47100.00", "4.71e4",   "471E2",
                                            "47.10e+3", "0.0471e6", "471000e-1"};
    for (size_t i = 0; i < COUNT(spellings); i++)
        for (int before = 0; before < 200; before++) {
            char value[256];
            snprintf(value, sizeof value, "[%*s%s%*s]", before, "", spellings[i], 199 - before, "");
            ck_assert_msg(finds(typed(BYTES("47100")), none, cnk_text_of(value)), "%s", value);
        }
}
END_TEST

START_TEST(readings) {
    static const char *const rows[][2] = {
        {"`status`: `declined`, amount>100", "status matches declined, amount above 100"},
        {"a OR `b c` -- -d -e:f", "“a” or “b c”, not “d”, not (e matches f)"},
        {"has:a *b* c* since:2h", "has the field a, contains “b”, a word that begins with “c”, since 2h ago"},
        {"partition:3 offset:1200..", "partition matches 3, offset from 1200"},
        {"at>2024-13-01", "the text “at>2024-13-01”"},
        {"!!!", "no word"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        cnk_query *query = typed(quoted(rows[i][0]));
        ck_assert_str_eq(cnk_query_reading(query).p, rows[i][1]);
        cnk_query_free(query);
    }
}
END_TEST

START_TEST(terms_of_a_record) {
    static const char *const rows[][2] = {
        {"{`a`:{`b`:[`Card-DECLINED by Z@[`,null]},`Ü`:`\\u00dcber 京都`,`e`:{}}",
         "a.b= card declined by z;a.b= #null;Ü= über 京 都;e= #{};"},
        {"[5.0,1e3,-0.50,0.007,-0,12.5e99,`1e999`,`007`]",
         "= #5;= #1000;= #-0.5;= #0.007;= #0;= #1.25e100;= 1e999;= 007;"},
        {"{`a`:1,`b`", "= a 1 b;"},
    };
    static cnk_tokens t;
    for (size_t i = 0; i < COUNT(rows); i++) {
        const cnk_text value = quoted(rows[i][0]);
        char got[256] = "";
        cnk_writer w;
        cnk_writer_fixed(&w, got, sizeof got - 1);
        ck_assert(
            cnk_tokens_read(&t, &(cnk_record){.value = (const uint8_t *)value.p, .value_len = (int32_t)value.len}));
        for (const token_value *v = t.values; v < t.values + t.value_count; v++) {
            cnk_putf(&w, "%.*s=", (int)v->path.len, v->path.p);
            for (uint32_t n = v->first; n < v->first + v->count; n++)
                cnk_putf(&w, " %.*s", (int)t.terms[n].len, t.terms[n].p);
            cnk_put(&w, ";");
        }
        ck_assert_str_eq(got, rows[i][1]);
    }
}
END_TEST

/* Needles and tokens.c rely on it. */
START_TEST(lower_case_keeps_words_and_never_grows) {
    for (int32_t c = 0x80; c < 0x20000; c++) {
        uint8_t text[8] = "a", folded[8];
        const cnk_text before = {(char *)text, 1 + cnk_utf8_put(c, text + 1)};
        const cnk_text after = {(char *)folded, cnk_text_fold(before, folded)};
        if (cnk_text_equal(before, after)) continue;
        int32_t forms[CNK_FORMS_MAX];
        size_t count = cnk_letter_forms(c, forms);
        ck_assert_msg(after.len <= before.len && folded[1] >= 0x80 && cnk_words_count(before) == cnk_words_count(after),
                      "%x", c);
        while (count > 1 && forms[count - 1] != c) count--;
        ck_assert_msg(count != 1, "%x", c);
    }
}
END_TEST

/* ---- copied pieces -------------------------------------------------------------------------------------------------- */

#define PICK(array) (array)[below(COUNT(array))]

typedef struct document {
    bool escaped, spaced; /* as Python writes JSON */
    cnk_writer json;
    cnk_writer pieces; /* each ends with a NUL */
} document;

static cnk_rng rng;
static size_t below(size_t n) { return (size_t)cnk_rng_below(&rng, n); }

static void add_piece(document *d, const void *p, size_t len) {
    cnk_write_bytes(&d->pieces, p, len);
    cnk_write_u8(&d->pieces, 0);
}

static void put_word(cnk_writer *w) {
    static const int32_t scripts[] = {'a',    'A',    0xc0,   0x100,  0x3b1,  0x410,   0x531,
                                      0x5d0,  0x627,  0x915,  0x995,  0xe01,  0x10d0,  0x1200,
                                      0x1ea0, 0x3041, 0x30a1, 0x4e00, 0xac00, 0x10400, 0x1f600};
    static const char *const words[] = {"OR",     "NOT",   "AND",       "null",
                                        "key",    "value", "topic",     "timestamp",
                                        "offset", "has",   "_id",       "5",
                                        "12.50",  "1e3",   "10.0.3.17", "2026-12-24T10:00:00Z",
                                        "⚠️", "नमस्ते",  "İß",        "\033[31mERROR"};
    const int32_t first = PICK(scripts);
    uint8_t bytes[4];
    if (below(3) == 0)
        cnk_put(w, PICK(words));
    else
        for (size_t n = 1 + below(6); n > 0; n--)
            cnk_write_bytes(w, bytes, cnk_utf8_put(first + (int32_t)below(20), bytes));
}

static void put_escaped(cnk_writer *w, const uint8_t *p, const uint8_t *end) {
    cnk_put(w, "\"");
    while (p < end) {
        const unsigned c = (unsigned)cnk_utf8_next(&p, end);
        if (c > 0xffff)
            cnk_putf(w, "\\u%04x\\u%04x", 0xd800 + ((c - 0x10000) >> 10), 0xdc00 + (c & 0x3ff));
        else if (c < ' ' || c > '~')
            cnk_putf(w, "\\u%04x", c);
        else
            cnk_putf(w, "%s%c", c == '"' || c == '\\' ? "\\" : "", (char)c);
    }
    cnk_put(w, "\"");
}

static void put_string(document *d, bool name) {
    static const char *const joints[] = {
        " ",  "_",   "-",  ".",   " ",   " ",  ", ", ": ", ":",  "/",      "=",     " -",
        " (", ") ",  "\"", " \"", "\" ", "'",  " '", "\\", "\n", "*",      " *",    "* ",
        ">",  " < ", "!=", "..",  " [",  "] ", "{",  "}",  "。", "\u200c", "\u00a0"};
    uint8_t text[512];
    cnk_writer w;
    cnk_writer_fixed(&w, text, sizeof text);
    for (size_t n = 1 + below(name ? 2 : 6); n > 0; n--) {
        put_word(&w);
        if (n > 1) cnk_put(&w, joints[below(name ? 4 : COUNT(joints))]);
    }
    add_piece(d, text, w.len);
    if (d->escaped)
        put_escaped(&d->json, text, text + w.len);
    else
        cnk_json_write(&d->json, text, w.len);
}

static void put_value(document *d, int depth) {
    static const char *const scalars[] = {
        "null", "true", "0", "-5", "5.99", "-0.5", "1.0E7", "2e-3", "9007199254740993", "\"\"", "\"--\"", "\"*\""};
    const size_t from = d->json.len, kind = depth == 0 ? below(3) : depth < 3 ? below(7) : 2 + below(5);
    if (kind < 2) {
        cnk_put(&d->json, kind ? "[" : "{");
        for (size_t n = below(5); n > 0; n--) {
            const size_t pair = d->json.len;
            if (!kind) put_string(d, true);
            if (!kind) cnk_put(&d->json, d->spaced ? ": " : ":");
            put_value(d, depth + 1);
            if (n > 1) cnk_put(&d->json, d->spaced ? ",\n  " : ",");
            add_piece(d, d->json.data + pair, d->json.len - pair);
        }
        cnk_put(&d->json, kind ? "]" : "}");
    } else if (kind < 5) {
        put_string(d, false);
    } else {
        cnk_put(&d->json, PICK(scalars));
    }
    add_piece(d, d->json.data + from, d->json.len - from);
}

/* Any characters of the text, as the page's scan asks for them. */
static cnk_query *contains_some_of(cnk_text text) {
    size_t from = below(text.len), to = from + 1 + below(text.len - from);
    cnk_writer w;
    while ((text.p[from] & 0xc0) == 0x80) from--;
    while ((text.p[to] & 0xc0) == 0x80) to++;
    cnk_writer_growing(&w, 0);
    cnk_put(&w, "{\"contains\":");
    cnk_json_write(&w, text.p + from, to - from);
    cnk_put(&w, "}");
    cnk_query *query = clause((cnk_text){(char *)w.data, w.len});
    cnk_writer_free(&w);
    return query;
}

static void check_pieces(uint64_t seed) {
    cnk_rng_seed(&rng, seed);
    document d = {.escaped = seed & 1, .spaced = seed & 2};
    const int64_t number = (int64_t)below(UINT32_MAX) * (seed & 4 ? 1 : -977);
    char digits[CNK_DIGITS_MAX];
    uint8_t key[8];
    cnk_store_be64(key, (uint64_t)number);
    cnk_writer_growing(&d.json, 0);
    cnk_writer_growing(&d.pieces, 0);
    put_value(&d, 0);
    const cnk_text value = {(char *)d.json.data, d.json.len};
    ck_assert(finds(typed(cnk_digits(number, digits)), (cnk_text){(char *)key, sizeof key}, value));
    for (const char *p = (char *)d.pieces.data; p < (char *)d.pieces.data + d.pieces.len; p += strlen(p) + 1) {
        const cnk_text piece = cnk_text_of(p);
        ck_assert_msg(finds(contains_some_of(piece), none, value), "seed %" PRIu64 ": a part of %.900s", seed, p);
        if (cnk_words_count(piece) == 0) continue;
        ck_assert_msg(finds(typed(piece), none, value), "seed %" PRIu64 ": %.900s", seed, p);
        ck_assert_msg(finds(typed(piece), none, piece), "seed %" PRIu64 ": as a record, %.900s", seed, p);
        if (!strstr(p, "NOT") && !strstr(p, "!=") && !strchr(p, '-') && !strstr(p, "has:") && !strstr(p, "offset") &&
            !strpbrk(p, "*<>") && !strstr(p, ".."))
            ck_assert_msg(!finds(typed(piece), none, BYTES("{\"zz\":\"zz\"}")), "seed %" PRIu64 ": %.900s finds all",
                          seed, p);
    }
    cnk_writer_free(&d.json);
    cnk_writer_free(&d.pieces);
}

START_TEST(a_copied_piece_finds_its_record) {
    const char *seeds = getenv("CNK_TEST_SEEDS");
    for (uint64_t seed = 0; seed < (seeds ? strtoull(seeds, NULL, 10) : 300); seed++) check_pieces(seed);
}
END_TEST

START_TEST(a_long_record_finds_itself) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    for (int i = 0; i < 700; i++) cnk_putf(&w, "%c\"f%d\":%d", i ? ',' : '{', i, i);
    cnk_put(&w, "}");
    const cnk_text value = {(char *)w.data, w.len};
    cnk_query *query = typed(value);
    ck_assert(strstr(cnk_query_reading(query).p, "only its first") && finds(query, none, value));
    cnk_writer_free(&w);
}
END_TEST

/* A record that is the whole sample has the mean length, so it scores the word's weight: ln(4/3). */
START_TEST(the_sample_counts_all_words_whichever_part_is_asked) {
    static const char *const queries[] = {"{`match`:{`_all`:`card`}}", "{`match`:{`key`:`order`}}",
                                          "{`match`:{`value`:`card`}}"};
    static const char *const values[] = {"{`a`:`card declined`,`n`:1.5}", "{`a`:`card declined`,`cut", "\x04text card"};
    for (size_t i = 0; i < COUNT(queries) * COUNT(values); i++) {
        cnk_query *query = clause(quoted(queries[i / COUNT(values)]));
        const cnk_text value = quoted(values[i % COUNT(values)]);
        const cnk_record r = {.key = (const uint8_t *)"order 7",
                              .key_len = 7,
                              .value = (const uint8_t *)value.p,
                              .value_len = (int32_t)value.len};
        cnk_matcher matcher = {0};
        cnk_scorer *scorer = NULL;
        float score = 0;
        ck_assert(query && cnk_scorer_new(query, &scorer) == 0);
        ck_assert_int_eq(cnk_scorer_learn(scorer, &matcher, &(cnk_search_place){{"orders", 6}, 3}, &r), 0);
        cnk_scorer_settle(scorer);
        ck_assert_int_eq(cnk_scorer_score(scorer, &matcher, &r, &score), 0);
        ck_assert_msg(score > 0.2876F && score < 0.2877F, "%zu: %f", i, (double)score);
        cnk_scorer_free(scorer);
        cnk_matcher_free(&matcher);
        cnk_query_free(query);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("the meaning of a match");
    TCase *t = tcase_create("all");
    tcase_add_test(t, typed_queries);
    tcase_add_test(t, clauses);
    tcase_add_test(t, times_and_addresses);
    tcase_add_test(t, words_as_in_elasticsearch);
    tcase_add_test(t, options_at_their_defaults);
    tcase_add_test(t, keys_and_binary_values);
    tcase_add_test(t, a_number_is_found_in_each_spelling_and_place);
    tcase_add_test(t, readings);
    tcase_add_test(t, terms_of_a_record);
    tcase_add_test(t, lower_case_keeps_words_and_never_grows);
    tcase_add_test(t, a_copied_piece_finds_its_record);
    tcase_add_test(t, a_long_record_finds_itself);
    tcase_add_test(t, the_sample_counts_all_words_whichever_part_is_asked);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
