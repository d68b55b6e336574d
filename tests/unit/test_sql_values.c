/* The values and functions that run inside SQLite, each through a statement. */
#include "sql/engine/calls.h"
#include "unit/sql_rig.h"

/* The topic t is that of the manual's examples. */
static void fill(void) {
    static const char *const odd[] = {
        "{\"k\":1,\"v\":18446744073709551617,\"at\":\"2026-12-24T00:00:00.000Z\",\"s\":\"99.5\"}",
        "{\"k\":2,\"v\":1e19,\"at\":\"2026-12-24\",\"s\":\"100.25\",\"o\":{\"a\":1}}",
        "{\"k\":3,\"v\":-5,\"at\":\"2026-12-23T23:00:00.5-01:00\",\"s\":\"7\",\"o\":[1]}",
        "{\"k\":4,\"v\":18446744073709551616,\"at\":\"2026-12-24 00:00:00.25\",\"long\":0.1234567890123456789}"};
    char value[200];
    for (int x = 1; x <= 4; x *= 2) {
        snprintf(
            value, sizeof value,
            "{\"x\":%d,\"sent\":\"2026-12-24T18:30:00Z\",\"paid\":\"2026-12-25T20:30:00Z\",\"due\":\"2026-12-31\"}", x);
        add("t", 0, 1798137001000, NULL, value);
    }
    for (int i = 0; i < COUNT(odd); i++) add("odd", 0, 0, NULL, odd[i]);
}

static const char *statement(const char *before, const char *expression, const char *behind) {
    static char text[1000];
    snprintf(text, sizeof text, "SELECT %s%s%s", before, expression, behind);
    return text;
}

/* Returns the only value of the last row, without the quotes and escapes of a text. */
static const char *last_value(const char *text, bool is_json) {
    static char value[1000];
    const char *row = rows_of(text);
    while (strstr(row, "],[")) row = strstr(row, "],[") + 2;
    const size_t is_text = row[1] == '"' && !is_json;
    value[cnk_json_unescape((cnk_text){row + 1 + is_text, strlen(row) - 2 - 2 * is_text}, (uint8_t *)value)] = '\0';
    return strcmp(row, "[null]") == 0 && !is_json ? "NULL" : value;
}

static void expect(const char *text, const char *got, const char *wanted) {
    ck_assert_msg(strcmp(got, wanted) == 0, "%s gives %s, and not %s", text, got, wanted);
}

START_TEST(each_example_of_the_table_is_right) {
    const sql_section *section = cnk_sql_section_at((size_t)_i);
    for (const sql_function *f = section->rows; f < section->rows + section->count; f++) {
        ck_assert_int_eq(f->answer == NULL, (f->flags & SQL_INTERNAL) != 0);
        if (f->answer)
            expect(f->example, last_value(statement("", f->example, " FROM t"), strstr(f->types, "-> json")),
                   f->answer);
    }
}
END_TEST

/* The answers are those of PostgreSQL 15, as text. */
static const char *const postgres[][2] = {
    /* Numbers */
    {"0.1 + 0.2 - 0.3", "0.0"},
    {"1.005 * 1000", "1005.000"},
    {"(0.3 / 0.1)::int", "3"},
    {"1234.5678 % 0.001", "0.0008"},
    {"-7 / 2", "-3"},
    {"-7 % 2", "-1"},
    {"9223372036854775807::numeric + 1", "9223372036854775808"},
    {"12345678901234567890123 * -1000", "-12345678901234567890123000"},
    {"12345678901234567890123 % 1000", "123"},
    {"12345678901234567890123 > 12345678901234567890122", "true"},
    {"0.1::float8 + 0.2::float8", "0.30000000000000004"},
    {"1e15::float8", "1e+15"},
    {"0.00001234::float8", "1.234e-05"},
    {"round(2.5)", "3"},
    {"round(2.5::float8)", "2"},
    {"round(-1.005, 2)", "-1.01"},
    {"round(1234567, -3)", "1235000"},
    {"trunc(-1.999, 2)", "-1.99"},
    {"ceil(-0.5)", "0"},
    {"mod(7, 4) / 2", "1"},
    {"div(-7.5, 2)", "-3"},
    {"width_bucket(0.3, 0, 1, 10)", "4"},
    {"width_bucket(-7, 10, -5, 3)", "4"},
    {"lcm(-4, 6)", "12"},
    /* Casts */
    {"2.5::int", "3"},
    {"2.5::float8::int", "2"},
    {"' +12 '::int", "12"},
    {"'1e3'::float8", "1000"},
    {"'.5'::numeric(4, 2)", "0.50"},
    {"99.995::numeric(5, 2)", "100.00"},
    {"(1::float8 / 3)::numeric = 0.333333333333333", "true"},
    {"'off'::boolean", "false"},
    {"true::text", "true"},
    {"'hello'::varchar(3)", "hel"},
    {"'\\x4142'::bytea = 'AB'::bytea", "true"},
    /* Times */
    {"'2020-12-31 23:30:00-05:00'::timestamptz", "2021-01-01 04:30:00+00"},
    {"'2020-12-31 23:30:00-05:00'::timestamp", "2020-12-31 23:30:00"},
    {"'2020-12-31 23:30:00-05:00'::date", "2020-12-31"},
    {"'2026-12-24 24:00:00'::date", "2026-12-24"},
    {"'2013-6-1 7:05'::timestamp", "2013-06-01 07:05:00"},
    {"'2026-01-31 10:00:00.1234565'::timestamp", "2026-01-31 10:00:00.123456"},
    {"'1969-12-31 23:59:59.5'::timestamp(0)", "1969-12-31 23:59:59"},
    {"'1969-12-31 23:59:59.5'::timestamp::date", "1969-12-31"},
    {"'1969-12-31 23:59:59.5'::timestamp::time", "23:59:59.5"},
    {"timestamp '2024-01-31' + interval '1 month'", "2024-02-29 00:00:00"},
    {"timestamp '2024-02-29' - interval '1 year 1 day'", "2023-02-27 00:00:00"},
    {"timestamp '2026-01-01' - '2026-01-02 12:00+05'", "-1 days -12:00:00"},
    {"date '2024-03-01' - date '2024-02-01'", "29"},
    {"date_trunc('week', date '2021-01-03')", "2020-12-28 00:00:00+00"},
    {"date_trunc('quarter', timestamp '2026-12-24 18:30')", "2026-10-01 00:00:00"},
    {"date_trunc('century', timestamp '2000-06-01')", "1901-01-01 00:00:00"},
    {"date_trunc('day', timestamptz '2026-03-29 12:00Z', 'Europe/Berlin')", "2026-03-28 23:00:00+00"},
    {"date_trunc('hour', timestamptz '2026-03-29 12:00Z', 'Asia/Kolkata')", "2026-03-29 11:30:00+00"},
    {"date_bin('7 hours', timestamp '1969-12-31 23:59', '2001-01-01')", "1969-12-31 22:00:00"},
    {"extract(week FROM date '2021-01-03')", "53"},
    {"extract(isoyear FROM date '2021-01-03')", "2020"},
    {"extract(dow FROM date '2021-01-03')", "0"},
    {"extract(epoch FROM timestamp '1969-12-31 23:59:59.5')::float8", "-0.5"},
    {"timestamp '2026-03-29 02:30' AT TIME ZONE 'Europe/Berlin'", "2026-03-29 01:30:00+00"},
    {"timestamp '2026-10-25 02:30' AT TIME ZONE 'Europe/Berlin'", "2026-10-25 01:30:00+00"},
    {"timestamptz '2026-10-25 00:30Z' AT TIME ZONE 'Europe/Berlin'", "2026-10-25 02:30:00"},
    {"to_timestamp(1700000000.123456)", "2023-11-14 22:13:20.123456+00"},
    {"'20240131'::date", "2024-01-31"},
    {"'2024/1/31 10:00'::timestamp", "2024-01-31 10:00:00"},
    {"timestamp 'epoch' + 1500 * interval '1 millisecond'", "1970-01-01 00:00:01.5"},
    {"age(timestamp '2001-04-10', timestamp '1957-06-13 12:00')", "43 years 9 mons 26 days 12:00:00"},
    {"age(date '2024-01-31', date '2024-03-01')", "-1 mons -1 days"},
    /* Intervals */
    {"interval '1.5 months'", "1 mon 15 days"},
    {"interval '1.75 years'", "1 year 9 mons"},
    {"interval '-1 year 2 mons 3 days ago'", "10 mons -3 days"},
    {"interval '1 week -1 hour'", "7 days -01:00:00"},
    {"interval 'P1Y2M3DT4H5M6S'", "1 year 2 mons 3 days 04:05:06"},
    {"interval '1-2 3 4:05:06.5'", "1 year 2 mons 3 days 04:05:06.5"},
    {"interval '1:30.5'", "00:01:30.5"},
    {"interval '1 mon -1 day' * 0.3", "9 days -07:12:00"},
    {"interval '100 days' / 7", "14 days 06:51:25.714286"},
    {"interval '1 mon' = interval '720 hours'", "true"},
    {"justify_hours(interval '2 days -25 hours')", "23:00:00"},
    {"extract(epoch FROM interval '1 year 1 mon')::bigint", "34149600"},
    /* Templates */
    {"to_char(timestamp '2021-01-03 00:05:09.25', 'Day Dy, FMMonth MON DDth HH12:MI:SS.MS am')",
     "Sunday    Sun, January JAN 03rd 12:05:09.250 am"},
    {"to_char(date '2021-01-03', 'IYYY IW ID D DDD WW W \"Q\"Q CC J')", "2020 53 7 1 003 01 1 Q1 21 2459218"},
    {"to_char(-1234.5678, '99,999.00')", " -1,234.57"},
    {"to_char(0.5, 'FM999.99')", ".5"},
    {"to_char(7, '000')", " 007"},
    {"to_char(1234, '99')", " ##"},
    {"to_char(2.5::float8, '9')", " 2"},
    {"to_timestamp('2026-12-24T06:30:00.25 pm -05:30', 'YYYY-MM-DD\"T\"HH12:MI:SS.US am TZH:TZM')",
     "2026-12-25 00:00:00.25+00"},
    {"to_date('20261224', 'YYYYMMDD')", "2026-12-24"},
    {"to_date('Dec 1, 99', 'Mon DD, YY')", "1999-12-01"},
    /* Texts */
    {"upper('äßıµςǅ')", "ÄßIΜΣǄ"},
    {"lower('ÄİΣ')", "äiσ"},
    {"initcap('éCOLE 2nd-rate')", "École 2nd-Rate"},
    {"substr('äöü', 0, 3)", "äö"},
    {"substr('hello', -1, 3)", "h"},
    {"left('äöü', -1)", "äö"},
    {"right('äöü', -1)", "öü"},
    {"lpad('ü', 4, 'äb')", "äbäü"},
    {"rpad('hello', 2)", "he"},
    {"reverse('aä€')", "€äa"},
    {"split_part('a,b,,c', ',', -1)", "c"},
    {"split_part('a,b', ',', 3)", ""},
    {"translate('aä€', '€ä', 'x')", "ax"},
    {"concat(1.5, date '2026-01-01', false, NULL)", "1.52026-01-01f"},
    {"encode(decode('/w==', 'base64'), 'hex')", "ff"},
    {"'a%b' LIKE 'a\\%b'", "true"},
    {"'Ärger' ILIKE 'är%'", "true"},
    {"'0123456789 and a \u212aelvin' ILIKE '%kelvin'", "true"},
    {"'0123456789 and a Kelvin, or more' ILIKE '%kelvin%'", "true"},
    {"'0123456789 and a Kelvin, or more' LIKE '%kelvin%'", "false"},
    {"length('Größenmaßstäbe für 5 €, 😀 und mehr')", "34"},
    {"'a.c' SIMILAR TO '(a|b).[c-d]+'", "true"},
    {"'abc' SIMILAR TO 'a.c'", "false"},
    /* Regular expressions */
    {"substring('https://x' FROM '(http|https)(.*)')", "https"},
    {"substring('abcd' FROM 'a|abc')", "abc"},
    {"substring('a,b,c' FROM '(.*?),(.*)')", "a"},
    {"substring('über all' FROM '\\m\\w+\\M')", "über"},
    {"regexp_replace('abc', 'x*', '-', 'g')", "-a-b-c-"},
    {"regexp_replace('John Smith', '(\\w+) (\\w+)', '\\2, \\1 \\\\ \\&')", "Smith, John \\ John Smith"},
    {"regexp_replace('a' || chr(10) || 'b', '^', '>', 'gn') = '>a' || chr(10) || '>b'", "true"},
    {"'ÄB' ~* '^[ä-ü]b$'", "true"},
    {"regexp_count('banana', 'an')", "2"},
    /* JSON */
    {"'{\"a.b\":1,\"a\":{\"b\":2}}'::jsonb ->> 'a.b'", "1"},
    {"'[1,[2,3]]'::jsonb -> -1 ->> 0", "2"},
    {"'{\"\\u00e4\":\"\\\"x\"}'::jsonb ->> 'ä'", "\"x"},
    {"'{\"a\":1, \"b\":[2]}'::jsonb = '{\"b\":[2.0],\"a\":1}'", "true"},
    {"'true'::jsonb = '1'::jsonb", "false"},
    {"'{\"a\":[1,{\"b\":2,\"c\":3}]}'::jsonb @> '{\"a\":[{\"c\":3}]}'", "true"},
    {"'[1,[2]]'::jsonb @> '[2]'", "false"},
    {"array_to_string(ARRAY[1, NULL, 3], '-')", "1-3"},
};

START_TEST(answers_are_those_of_postgres) {
    expect(postgres[_i][0], last_value(statement("(", postgres[_i][0], ")::text"), false), postgres[_i][1]);
}
END_TEST

static const char *const over_records[][2] = {
    /* Keys order large numbers and times, whatever their spelling. */
    {"k FROM odd ORDER BY v", "[3],[2],[4],[1]"},
    {"k FROM odd ORDER BY -v", "[1],[4],[2],[3]"},
    {"k FROM odd ORDER BY coalesce(-v, o)", "[1],[4],[2],[3]"},
    {"min(-v), least(min(-v), -18446744073709551616) FROM odd", "[-18446744073709551617,-18446744073709551617]"},
    {"k FROM odd WHERE v > 10000000000000000000", "[1],[4]"},
    {"k FROM odd WHERE v = 10000000000000000000", "[2]"},
    {"sum(v) FROM odd WHERE k <> 2", "[36893488147419103228]"},
    {"k FROM odd ORDER BY at DESC, k", "[3],[4],[1],[2]"},
    {"count(DISTINCT at), min(at), max(at) FROM odd", "[3,\"2026-12-24T00:00:00Z\",\"2026-12-24T00:00:00.5Z\"]"},
    /* The values tell what arithmetic on fields means. */
    {"due + 1, 7 + due, due - x, (SELECT max(due) - 1 FROM t) FROM t LIMIT 1",
     "[\"2027-01-01\",\"2027-01-07\",\"2026-12-30\",\"2026-12-30\"]"},
    {"(paid - sent) + INTERVAL '1h', date_trunc('day', paid - sent), paid - sent > '1 day' FROM t LIMIT 1",
     "[\"1 day 03:00:00\",\"1 day\",true]"},
    {"TIMESTAMP '2026-01-03' - (paid - sent), -(x - x - x), 2 * (x - x + x) FROM t LIMIT 1",
     "[\"2026-01-01T22:00:00\",1,2]"},
    {"sum(x - x - x) / 2, sum(paid - sent) / 2 FROM t", "[-3.5,\"1 day 15:00:00\"]"},
    {"coalesce(x, 0.0) / 2, CASE x WHEN 1 THEN due ELSE 0.5 END FROM t LIMIT 2", "[0.5,\"2026-12-31\"],[1,0.5]"},
    /* Objects and lists merge. */
    {"o::jsonb || '{\"b\":2}', o::jsonb || o::jsonb, o - 'a', s || '[1]', s || k FROM odd WHERE k = 2",
     "[{\"a\":1,\"b\":2},{\"a\":1},{},\"100.25[1]\",\"100.252\"]"},
    {"array_agg(x) || 9, ARRAY[1] || ARRAY[2], '[1]' || '[2]', '[1]' || 2 FROM t",
     "[[1,2,4,9],[1,2],\"[1][2]\",\"[1]2\"]"},
    {"group_concat(4 % x ORDER BY x DESC), concat(max(x) * 2) FROM (SELECT x + 1 AS x FROM t)", "[\"4,1,0\",\"10\"]"},
    /* A row that leaves a window leaves nothing behind. */
    {"sum(CASE x WHEN 1 THEN 1e20 / 3 ELSE 0.1 END) OVER (ROWS 1 PRECEDING) FROM t LIMIT 1 OFFSET 2", "[0.2]"},
    {"max(-x * 0.5) OVER w, min(x * 0.5) OVER w, var_pop(x) OVER w, median(x) OVER w FROM t WINDOW w AS (ROWS 1 "
     "PRECEDING)",
     "[-0.5,0.5,0.0,1.0],[-0.5,0.5,0.25,1.5],[-1.0,1.0,1.0,3.0]"},
    {"string_agg(x, '-') OVER (ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) FROM t", "[\"2-4\"],[\"4\"],[null]"},
    {"stddev(x + 1e12) = stddev(x), variance(x * 0.1) FROM t WHERE x < 4", "[true,0.005]"},
    {"json_agg(s ORDER BY k % 2, k DESC), json_agg(DISTINCT at) -> 3 FROM odd",
     "[[null,\"100.25\",\"7\",\"99.5\"],null]"},
};

START_TEST(answers_over_records_are_right) {
    expect(over_records[_i][0], rows_of(statement("", over_records[_i][0], "")), over_records[_i][1]);
}
END_TEST

static const char *const refusals[][2] = {
    {"count(*) FROM t WHERE sent > '6/1/2026'", "is not a time like '2026-12-24 18:30:00'"},
    {"count(*) FROM t WHERE due = 'Dec 31 2026'", "is not a date like '2026-12-24'"},
    {"max(due) = '12/31/2026' FROM t", "is not a date like '2026-12-24'"},
    {"9223372036854775807 + 1", "Write CAST(x AS decimal)"},
    {"99999999999999999999999999999999999999 + 1", "more than 38 digits"},
    {"exp(1000)", "out of range"},
    {"(1 / 3.0)::numeric(30, 20)", "15 digits"},
    {"1000::numeric(4, 2)", "does not fit DECIMAL(4, 2)"},
    {"DATE '2026-02-30'", "'2026-02-30' is not a date"},
    {"DATE '9999-12-31' + 1", "years 1 to 9999"},
    {"INTERVAL '1 day' * 1e12", "interval is out of range"},
    {"1700000000::timestamptz", "to_timestamp(x) for seconds"},
    {"to_timestamp(1700000000000)", "For milliseconds"},
    {"now()::bigint", "extract(epoch FROM x)"},
    {"now() AT TIME ZONE '+02:00'", "AT TIME ZONE INTERVAL '+02:00'"},
    {"date_trunc('fortnight', now())", "'fortnight' is not a unit"},
    {"date('now', 'Europe/Berlin')", "AT TIME ZONE"},
    {"to_date('31.02.2026', 'DD.MM.YYYY')", "is no time of the form 'DD.MM.YYYY'"},
    {"to_char(now(), 'RM')", "RM in a template is not offered"},
    {"'aa' ~ '(a)\\1'", "references to groups are not offered"},
    {"substring('aa' FROM '(a+)+')", "Write (?:x)*"},
    {"repeat('ab', 9000000)", "larger than 16 MiB"},
    {"sent * 2 FROM t", "does not take (timestamptz, integer)"},
    {"paid - sent > 5 FROM t", "Write extract(epoch FROM x)"},
    {"max(coalesce(o, k)) FROM odd", "have different types"},
    {"now() AT TIME ZONE 'PST'", "America/Los_Angeles"},
    {"nvl(1, 2)", "Write coalesce(a, b)"},
    {"date_trnc('day', now())", "Did you mean date_trunc?"},
    {"left('a')", "but (text, integer)"},
};

START_TEST(refusals_name_the_remedy) {
    ck_assert_msg(host_run(&h, host_request(&h, statement("", refusals[_i][0], ""))) == CHRONIK_EINVAL, "%s",
                  refusals[_i][0]);
    contains(h.error.text, refusals[_i][1]);
}
END_TEST

/* The statement, its rows in a pinned view, and a part of its warning. */
static const char *const released[][3] = {
    {"mod(7, 4), round(7), mod(7, 4)::text, typeof(sum(x)) FROM t", "[3.0,7.0,\"3\",\"integer\"]", ""},
    {"date('2026-12-24', 'start of month'), datetime(_timestamp), '{\"a\":[7]}' ->> 'a[0]' FROM t LIMIT 1",
     "[\"2026-12-01\",\"2026-12-24 18:30:01\",7]", ""},
    {"strftime('%f', '2026-12-24T18:30:01.25Z'), time('2026-12-24T18:30:01.9999999Z'), "
     "time('2026-12-24T18:30:01+02:00')",
     "[\"01.250\",\"18:30:02\",\"16:30:01\"]", ""},
    {"substr('hello', -3), substr('hello', 4, -2)", "[\"llo\",\"el\"]", ""},
    {"x FROM t ORDER BY nullif(x, 2) LIMIT 1", "[2]", ""},
    {"x FROM t ORDER BY x, nullif(x, 2) LIMIT 1", "[1]", ""},
    {"group_concat(x ORDER BY nullif(x, 2)) FROM t", "[\"2,1,4\"]", ""},
    {"max(ARRAY[4 * x] ->> 0), max(ARRAY[4 * x] ->> 0 > '9') FROM t", "[16,1]", ""},
    {"ARRAY[1] || NULL || '{2}', ARRAY[NULL] @> ARRAY[NULL], 1 = ANY(nullif(ARRAY[1], '{1}'))", "[\"[1,2]\",0,null]",
     ""},
    {"'a\\b' LIKE 'a\\b'", "[1]", ""},
    {"CAST(x > 1 AS text), (x > 1) || '', (x > 1)::text, CAST(x AS char(5)) FROM t LIMIT 1",
     "[\"0\",\"0\",\"false\",\"1\"]", ""},
    {"group_concat(DISTINCT 9 - x / 2.0), json_group_array(DISTINCT 9 - x % 2) FROM t", "[\"8.5,8.0,7.0\",\"[8,9]\"]",
     ""},
    {"substring('hello' FROM -1 FOR 3), substring('hello', -1, 3)", "[\"h\",\"o\"]", ""},
    {"count(*) FROM t WHERE date(sent) BETWEEN '2026-12' AND '2026-12-32' AND sent > '2026' AND sent < '2026-12-24T19'",
     "[3]", ""},
    {"count(*) FROM t WHERE due <> 'order-4711'", "[3]", ""},
    {"count(*) FROM t WHERE due > '20261201' AND due = '20261231' AND sent > 'today' AND sent < '2026/12/24 7:00 PM'",
     "[3]", ""},
    {"now() = 'now', current_date - 1 = 'yesterday'", "[1,1]", ""},
    {"count(*) FROM odd WHERE s > '100'", "[3]", ""},
    {"max(s) FROM odd", "[\"99.5\"]", ""},
    {"k FROM odd ORDER BY s DESC LIMIT 1", "[1]", ""},
    {"percentile_disc(1) WITHIN GROUP (ORDER BY s) FROM odd", "[\"99.5\"]", ""},
    {"sum(long) FROM odd", "[0.12345678901234568]", "They were rounded"},
    {"iso(millis(1700000000))", "[\"1970-01-20T16:13:20.000Z\"]", ""},
    {"percentile(x, 0.5) < 2 FROM t", "[1]", "from 0 to 100"},
};

START_TEST(the_released_dialect_keeps_its_answers) {
    h.dialect = CNK_SQL_RELEASED;
    expect(released[_i][0], rows_of(statement("", released[_i][0], "")), released[_i][1]);
    ck_assert_msg(!h.warnings[0] == !released[_i][2][0], "%s warns: %s", released[_i][0], h.warnings);
    contains(h.warnings, released[_i][2]);
}
END_TEST

START_TEST(each_allocation_may_fail) {
    static const char *const texts[] = {
        "regexp_replace(sent, '(\\d+)-', '\\1', 'g'), to_char(sent AT TIME ZONE 'Asia/Tokyo', 'Day'), x / 2, "
        "(paid - sent) * 2 - (paid - sent), json_object(x, sent) = '{\"1\": 2}', upper(sent) SIMILAR TO '2%' FROM t",
        "sum(v / 3.0), max(at), json_agg(DISTINCT o), mode() WITHIN GROUP (ORDER BY at), median(v) FROM odd",
        "min(at) OVER w, median(k) OVER w, string_agg(s, ',') OVER w FROM odd WINDOW w AS (ROWS 1 PRECEDING) ORDER BY "
        "at"};
    char wanted[1000];
    const char *text = statement("", texts[_i], "");
    const long before = cnk_mem_count();
    snprintf(wanted, sizeof wanted, "%s", rows_of(text));
    for (long n = cnk_mem_count() - before; n-- > 0;) {
        cnk_mem_fail_at(n);
        const int rc = host_run(&h, host_request(&h, text));
        cnk_mem_fail_at(-1);
        ck_assert_msg(rc == CHRONIK_ENOMEM || (rc == 0 && strcmp((const char *)h.answer.data, wanted) == 0),
                      "allocation %ld: %d, %s", n, rc, h.error.text);
    }
}
END_TEST

/* Each would take minutes. Deadlines are counted in checks. */
START_TEST(the_deadline_ends_a_long_call) {
    static const char *const texts[] = {
        "regexp_count(a, 'a*b|a')", "a ~ (repeat('a?', 1000) || 'b')", "a ILIKE '%' || left(a, 9999) || 'b'",
        "translate(a, upper(a), 'x')",
        "string_to_array(replace(a, 'a', 'a,') || 'b', ',') @> string_to_array(repeat('b,', 99999) || 'b', ',')"};
    h.checks_max = 2000;
    const int rc = host_run(&h, host_request(&h, statement("", texts[_i], " FROM (SELECT repeat('a', 300000) AS a)")));
    ck_assert_msg(rc == CHRONIK_ETIMEDOUT, "%s: %d, %s", texts[_i], rc, h.error.text);
}
END_TEST

int main(void) {
    TCase *t = tcase_create("all");
    int sections = 0;
    while (cnk_sql_section_at((size_t)sections)) sections++;
    tcase_add_checked_fixture(t, fill, clear);
    tcase_add_loop_test(t, each_example_of_the_table_is_right, 0, sections);
    tcase_add_loop_test(t, answers_are_those_of_postgres, 0, COUNT(postgres));
    tcase_add_loop_test(t, answers_over_records_are_right, 0, COUNT(over_records));
    tcase_add_loop_test(t, refusals_name_the_remedy, 0, COUNT(refusals));
    tcase_add_loop_test(t, the_released_dialect_keeps_its_answers, 0, COUNT(released));
    tcase_add_loop_test(t, each_allocation_may_fail, 0, 3);
    tcase_add_loop_test(t, the_deadline_ends_a_long_call, 0, 5);
    return run_with_sql("sql's values", t);
}
