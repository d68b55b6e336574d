/* Random queries on random records, against a plain matcher of the test's own: records are lists of words here, and it compares them one by
 * one. What a record is written as (JSON, escaped or not, text), its codec and the language of the query make no difference. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "search/match/search.h"

enum { WORDS = 12, LENGTH = 6, RECORDS = 40, QUERIES = 4000, TEXT_BYTES = 4096 };

static const char *const vocabulary[WORDS] = {"card", "Declined", "a",  "ab",     "7",      "42",
                                              "über", "москва",   "京", "under_", "x\\\"y", "declined2"};
static const char *const wanted[WORDS] = {"CARD", "declined", "A",  "ab",     "7",   "42",
                                          "ÜBER", "МОСКВА",   "京", "UNDER_", "x y", "declined2"};

static cnk_rng rng;
static int records[RECORDS][LENGTH];

static int below(int n) { return (int)cnk_rng_below(&rng, (uint64_t)n); }

/* ---- the records ---------------------------------------------------------------------------------------------------- */

static void put_word(char *text, const char *word, bool escaped) {
    char *to = text + strlen(text);
    if (!escaped || (unsigned char)*word >= 0x80 || *word == 'x') {
        strcpy(to, word);
        return;
    }
    for (; *word; word++) to += sprintf(to, "\\u%04x", (unsigned char)*word);
}

static void make_batch(cnk_writer *out) {
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, below(2) ? 4 : 0, 0, 0);
    for (int r = 0; r < RECORDS; r++) {
        char text[1024] = "{\"n\":[1,{\"m\":\"";
        const bool escaped = below(4) == 0;
        for (int i = 0; i < LENGTH; i++) {
            records[r][i] = below(WORDS);
            if (i > 0) strcat(text, below(2) ? " " : " - ");
            put_word(text, vocabulary[records[r][i]], escaped);
        }
        strcat(text, "\"}]}");
        ck_assert_int_eq(cnk_batch_builder_add(&b, &(cnk_record_spec){.value = text, .value_len = strlen(text)}), 0);
    }
    cnk_writer_growing(out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, out), 0);
    cnk_batch_builder_free(&b);
}

/* ---- the queries ---------------------------------------------------------------------------------------------------- */

/* Do the words stand in the record, one behind the other? */
static bool has(int record, const int *words, int count) {
    for (int at = 0; at + count <= LENGTH; at++) {
        int i = 0;
        while (i < count && records[record][at + i] == words[i]) i++;
        if (i == count) return true;
    }
    return false;
}

/* A phrase or a clause of others, appended to `json`; the bits of the records that match. */
static uint64_t make_query(char *json, int depth) {
    static const char *const kinds[] = {"must", "should", "must_not"};
    uint64_t bits = 0;
    char *to = json + strlen(json);
    if (depth == 0 || below(3) == 0) {
        int words[3];
        const int count = 1 + below(3);
        to += sprintf(to, "{\"match_phrase\":{\"%s\":\"", below(2) ? "n.m" : "_all");
        for (int i = 0; i < count; i++) {
            words[i] = below(WORDS);
            to += sprintf(to, "%s%s", i ? " " : "", wanted[words[i]]);
        }
        strcpy(to, "\"}}");
        for (int r = 0; r < RECORDS; r++) bits |= (uint64_t)has(r, words, count) << r;
        return bits;
    }
    const int kind = below(3), count = 1 + below(3);
    sprintf(to, "{\"bool\":{\"%s\":[", kinds[kind]);
    bits = kind == 1 ? 0 : UINT64_MAX >> (64 - RECORDS);
    for (int i = 0; i < count; i++) {
        if (i > 0) strcat(json, ",");
        const uint64_t one = make_query(json, depth - 1);
        bits = kind == 0 ? bits & one : kind == 1 ? bits | one : bits & ~one;
    }
    strcat(json, "]}}");
    return bits;
}

static uint64_t scan(const cnk_query *query, const cnk_batch *batch) {
    const cnk_search_place place = {{"t", 1}, 0};
    cnk_matcher matcher = {0};
    cnk_record record;
    cnk_scan s;
    uint64_t bits = 0;
    int rc;
    ck_assert_int_eq(cnk_scan_open(&s, query, &matcher, &place, batch, 0, INT64_MAX, 1 << 20), 0);
    while ((rc = cnk_scan_next(&s, &record)) > 0)
        if (rc == CNK_SCAN_FOUND) bits |= UINT64_C(1) << record.offset;
    ck_assert_int_eq(rc, 0);
    cnk_scan_close(&s);
    cnk_matcher_free(&matcher);
    return bits;
}

START_TEST(a_scan_finds_what_a_plain_matcher_does) {
    cnk_writer bytes = {0};
    cnk_batch batch;
    int matches = 0;
    cnk_rng_seed(&rng, 1);
    for (int i = 0; i < QUERIES; i++) {
        char json[TEXT_BYTES] = "";
        cnk_arena arena;
        const cnk_json_value *tree;
        cnk_query *query;
        chronik_error err = CHRONIK_ERROR_INIT;
        if (i % 20 == 0) {
            cnk_writer_free(&bytes);
            make_batch(&bytes);
            ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
        }
        const uint64_t expected = make_query(json, 3);
        cnk_arena_init(&arena, 4096, 0);
        ck_assert_msg(cnk_json_tree(json, strlen(json), &arena, &err, &tree) == 0, "%s: %s", json, err.text);
        ck_assert_msg(cnk_query_parse(tree, 0, &err, &query) == 0, "%s: %s", json, err.text);
        const uint64_t got = scan(query, &batch);
        ck_assert_msg(got == expected, "%s: %llx, and not %llx", json, (unsigned long long)got,
                      (unsigned long long)expected);
        matches += expected != 0 && expected != UINT64_MAX >> (64 - RECORDS);
        cnk_query_free(query);
        cnk_arena_free(&arena);
    }
    cnk_writer_free(&bytes);
    ck_assert_int_gt(matches, QUERIES / 3);
}
END_TEST

int main(void) {
    Suite *s = suite_create("random searches");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_test(t, a_scan_finds_what_a_plain_matcher_does);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
