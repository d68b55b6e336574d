/* The options of links: patterns, values, their place among a node's options, and the reader of nodes' reports. */
#include <check.h>

#include "links/link/report.h"
#include "platform/base/mem.h"
#include "platform/conf/link_options.h"
#include "platform/conf/link_settings.h"

START_TEST(patterns_match) {
    static const struct {
        const char *patterns, *topic;
        bool matches;
    } cases[] = {{"", "a", false},
                 {"a", "a", true},
                 {"a", "ab", false},
                 {"ab", "a", false},
                 {"a*", "a", true},
                 {"*ab", "aab", true},
                 {"a*b*c", "abbcbc", true},
                 {"a*b*c", "abbcb", false},
                 {"a.b", "axb", false},
                 {" x , a ", "a", true},
                 {"!a,*", "a", false},
                 {"*,!a", "b", true},
                 {"!a", "b", false},
                 {"*", "_schemas", false},
                 {"_*", "_schemas", true},
                 {"_*,!*s", "_schemas", false},
                 {"__consumer_offsets", "__consumer_offsets", false},
                 {"_*", "_chronik_receipts", false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        ck_assert_msg(cnk_link_matches(cases[i].patterns, cases[i].topic) == cases[i].matches, "case %zu", i);
}
END_TEST

START_TEST(starts_are_read) {
    static const struct {
        const char *text;
        cnk_link_start start;
        int64_t ms;
    } good[] = {{"7d", CNK_LINK_START_AGO, 604800000},
                {"latest", CNK_LINK_START_LATEST, 0},
                {"2024-02-29", CNK_LINK_START_AT, 1709164800000},
                {"2024-02-29T01:02Z", CNK_LINK_START_AT, 1709168520000},
                {"2024-02-29T01:02:03Z", CNK_LINK_START_AT, 1709168523000},
                {"earliest", CNK_LINK_START_EARLIEST, 0}};
    static const char *const bad[] = {
        "", "7", "-1d", "2023-02-29", "2024-13-01", "1969-12-31", "2024-02-29T01:02", "2024-02-29T24:00Z"};
    cnk_link_settings s = cnk_link_settings_default();
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        ck_assert_int_eq(cnk_link_settings_set(&s, "start", good[i].text, NULL), 0);
        ck_assert_msg(s.start == good[i].start && s.start_ms == good[i].ms, "%s", good[i].text);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(cnk_link_settings_set(&s, "start", bad[i], NULL) == CHRONIK_EINVAL, "%s", bad[i]);
}
END_TEST

START_TEST(a_target_has_a_topics_length) {
    char topic[126] = "", name[250];
    cnk_link_settings s = cnk_link_settings_default();
    ck_assert_int_eq(cnk_link_settings_set(&s, "to", "{topic}.{topic}", NULL), 0);
    memset(topic, 'a', 124);
    ck_assert(cnk_link_settings_target(&s, topic, name) && strlen(name) == 249 && name[124] == '.');
    topic[124] = 'a';
    ck_assert(!cnk_link_settings_target(&s, topic, name));
    ck_assert_int_eq(cnk_link_settings_set(&s, "to", "__{topic}", NULL), CHRONIK_EINVAL);
}
END_TEST

static int set_and_copy(cnk_conf **conf, cnk_conf **copy) {
    int rc = cnk_conf_new(conf);
    if (!rc) rc = cnk_conf_set(*conf, "link.a.bytes_per_second", "1", CNK_CONF_FROM_FILE, "file", NULL);
    if (!rc) rc = cnk_conf_set(*conf, "--link-a-bytes-per-second", "3", CNK_CONF_FROM_FLAG, "flag", NULL);
    if (!rc) rc = cnk_conf_set(*conf, "CHRONIK_LINK_A_BYTES_PER_SECOND", "2", CNK_CONF_FROM_ENV, "variable", NULL);
    return rc ? rc : cnk_conf_copy(*conf, copy);
}

START_TEST(the_flag_wins_and_each_allocation_may_fail) {
    for (long n = 0, rc = -1; rc != 0; n++) {
        cnk_conf *conf = NULL, *copy = NULL;
        cnk_mem_fail_at(n);
        rc = set_and_copy(&conf, &copy);
        cnk_mem_fail_at(-1);
        cnk_conf_free(conf);
        if (rc == CHRONIK_ENOMEM) continue;
        ck_assert_int_eq(rc, 0);
        ck_assert_str_eq(cnk_conf_link_option_find(copy, "link.a.bytes.per.second")->value, "3");
        ck_assert_ptr_null(cnk_conf_link_option_at(copy, 1));
        cnk_conf_free(copy);
    }
}
END_TEST

/* An entry of a later release, then a note. */
static const char report[] = "\x09\x01\0\0\0x"
                             "\x02\x13\0\0\0"
                             "\x01"
                             "\x02\0\0\0l\0"
                             "\x02\0\0\0s\0"
                             "\x02\0\0\0t";

static size_t count_facts(const char *bytes, size_t len) {
    cnk_reader r = cnk_reader_of(bytes, len);
    size_t count = 0;
    for (cnk_link_entry entry; cnk_link_report_next(&r, &entry);)
        if (entry.kind == CNK_LINK_ENTRY_FACT) {
            ck_assert_uint_le(strlen(entry.fact.link) + strlen(entry.fact.subject) + strlen(entry.fact.text), 3);
            count++;
        }
    return count;
}

START_TEST(a_malformed_report_is_not_read) {
    ck_assert_uint_eq(count_facts(report, sizeof report), 1);
    for (size_t at = 0; at < sizeof report; at++) {
        char changed[sizeof report];
        memcpy(changed, report, sizeof report);
        ck_assert_uint_eq(count_facts(report, at), 0);
        for (int byte = 0; byte < 256; byte++) {
            changed[at] = (char)byte;
            ck_assert_uint_le(count_facts(changed, sizeof changed), 1);
        }
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("link_settings");
    TCase *t = tcase_create("link_settings");
    tcase_add_test(t, patterns_match);
    tcase_add_test(t, starts_are_read);
    tcase_add_test(t, a_target_has_a_topics_length);
    tcase_add_test(t, the_flag_wins_and_each_allocation_may_fail);
    tcase_add_test(t, a_malformed_report_is_not_read);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
