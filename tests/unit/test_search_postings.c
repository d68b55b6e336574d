/* Long lists, through two merges: counts, phrases and the best scores must be those of the scan, and the index must find them without a record. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "search/index/columns.h"

#define FIRST_MS INT64_C(1700000000000)
enum { RECORDS = 4000, RUNS = 6, HITS = 10, VALUE_BYTES = 20000 };

typedef struct stored {
    cnk_writer bytes;
    cnk_split split;
} stored;

typedef struct result {
    bool counts;
    uint64_t count, scanned;
    float scores[HITS]; /* the lowest first */
    int64_t offsets[HITS];
} result;

static const cnk_search_place here = {{"t", 1}, 0};
static cnk_rng rng;
static cnk_record records[RECORDS];
static stored all;
static size_t bytes_read;

static int below(int n) { return (int)cnk_rng_below(&rng, (uint64_t)n); }

/* ---- a split -------------------------------------------------------------------------------------------------------- */

/* Words of all frequencies; now and then thousands of one. */
static char *put_words(char *to) {
    for (int n = below(3000) == 0 ? 4500 : 0; n > 0; n--) to += sprintf(to, "a ");
    for (int n = below(below(50) ? 8 : 90); n >= 0; n--)
        to += sprintf(to, "%c ", 'a' + __builtin_ctz((unsigned)below(512) | 512));
    return to;
}

/* `names`: so many different names of fields, beside the common ones. */
static void make_records(int names) {
    static char value[2 * VALUE_BYTES];
    for (int i = 0, offset = 0; i<RECORDS; i++, offset += i> RECORDS / 2 && below(9) == 0 ? 3 : 1) {
        char *to = put_words(stpcpy(value, "{\"m\":[\""));
        to = put_words(stpcpy(to, "\",\""));
        to = put_words(stpcpy(to, "\"],\"t\":\""));
        to += sprintf(to, "\",\"id\":\"x%d\",\"f%d\":\"on\",\"g%d\":7}", i, i % names, i % names);
        records[i] = (cnk_record){.offset = offset,
                                  .timestamp = FIRST_MS + i,
                                  .key_len = -1,
                                  .value = cnk_memdup(value, (size_t)(to - value)),
                                  .value_len = (int32_t)(to - value)};
    }
}

static int read_stored(void *arg, uint64_t pos, void *to, size_t len) {
    memcpy(to, ((stored *)arg)->bytes.data + pos, len);
    bytes_read += len;
    return 0;
}

static void append(stored *s, cnk_text bytes, bool last) {
    if (!s->bytes.growing) cnk_writer_growing(&s->bytes, 0);
    cnk_write_bytes(&s->bytes, bytes.p, bytes.len);
    if (!last) return;
    const uint8_t *end = s->bytes.data + s->bytes.len;
    const uint32_t tail = cnk_split_tail(end - CNK_SPLIT_TRAILER_BYTES, s->bytes.len);
    ck_assert_int_eq(cnk_split_open(end - tail, tail, s->bytes.len, &s->split), 0);
    ck_assert_int_eq(cnk_split_check(&s->split, read_stored, s), 0);
}

static stored merge(stored *parts, size_t count) {
    cnk_merge_input inputs[RUNS];
    stored merged = {0};
    cnk_merge *m;
    cnk_text bytes;
    for (size_t i = 0; i < count; i++) inputs[i] = (cnk_merge_input){&parts[i].split, read_stored, &parts[i]};
    ck_assert_int_eq(cnk_merge_new(inputs, count, &m), 0);
    for (int more = 1; more; append(&merged, bytes, !more)) ck_assert_int_ge(more = cnk_merge_next(m, &bytes), 0);
    cnk_merge_free(m);
    for (size_t i = 0; i < count; i++) cnk_writer_free(&parts[i].bytes);
    return merged;
}

static void make_split(int names) {
    static const int ends[RUNS] = {1, 700, 829, 2100, 2228, RECORDS};
    stored parts[RUNS] = {0};
    cnk_run *run = cnk_run_new();
    cnk_text bytes;
    cnk_rng_seed(&rng, 1);
    make_records(names);
    for (int part = 0, i = 0; part < RUNS; part++) {
        for (; i < ends[part]; i++)
            if (!cnk_run_add(run, &records[i])) ck_abort();
        const cnk_split_place place = {.offsets.to = records[i - 1].offset + 1};
        while (!cnk_run_finish(run, &place, &bytes)) {
        }
        append(&parts[part], bytes, true);
        cnk_run_begin(run, place.offsets.to);
    }
    cnk_run_free(run);
    all = merge((stored[]){merge(parts, 3), merge(parts + 3, 3)}, 2);
}

static void teardown(void) {
    for (int i = 0; i < RECORDS; i++) cnk_free((void *)records[i].value);
    cnk_writer_free(&all.bytes);
}

/* ---- searches ------------------------------------------------------------------------------------------------------- */

static void on_count(void *r, uint64_t count) { ((result *)r)->count += count; }
static bool goes_on(void *r) { return r && below(3); }

static cnk_bar bar_of(void *arg, int64_t offset) {
    const result *r = arg;
    return (cnk_bar){r->scores[0], offset <= r->offsets[0], r->counts};
}

static int on_scored(void *arg, int64_t offset, float score) {
    result *r = arg;
    for (int i = 0; i < HITS && (score > r->scores[i] || (score == r->scores[i] && offset > r->offsets[i])); i++) {
        if (i > 0) r->scores[i - 1] = r->scores[i];
        if (i > 0) r->offsets[i - 1] = r->offsets[i];
        r->scores[i] = score;
        r->offsets[i] = offset;
    }
    return 0;
}

static float scores[RECORDS]; /* by the scan; negative: no match */

static cnk_scorer *score_all(const cnk_query *query) {
    cnk_matcher matcher = {0};
    cnk_scorer *scorer;
    ck_assert_int_eq(cnk_scorer_new(query, &scorer), 0);
    for (int i = 0; i < 100; i++)
        if (cnk_scorer_learn(scorer, &matcher, &here, &records[i])) ck_abort();
    cnk_scorer_settle(scorer);
    for (int i = 0; i < RECORDS; i++) {
        scores[i] = -1;
        if (cnk_query_match(query, &matcher, &here, &records[i]) == 1 &&
            cnk_scorer_score(scorer, &matcher, &records[i], &scores[i]))
            ck_abort();
    }
    cnk_matcher_free(&matcher);
    return scorer;
}

static void scan(result *r, cnk_split_range range) {
    for (int i = 0; i < RECORDS && records[i].offset < range.to; i++) {
        r->scanned += records[i].offset >= range.from;
        if (records[i].offset < range.from || scores[i] < 0) continue;
        if (scores[i] > range.best) ck_abort_msg("%d scores above its range", i);
        r->count++;
        on_scored(r, records[i].offset, scores[i]);
    }
}

static result search(const cnk_query *query, const cnk_scorer *scorer, cnk_offsets within, bool counts) {
    result r = {.counts = counts};
    const cnk_split_taker taker = {here, NULL, on_count, goes_on, bar_of, on_scored, .arg = &r};
    cnk_split_range ranges[50];
    cnk_terms *terms;
    ck_assert_int_eq(
        cnk_terms_of(query, &(cnk_terms_use){.by_score = scorer, .takes = true, .all = true, .rows = scorer}, &terms),
        0);
    for (cnk_split_answer answer = {.ranges = ranges, .max = 50}; within.to > within.from; within.to = answer.below) {
        const cnk_split_question question = {.terms = terms, .within = within, .scorer = scorer, .taker = &taker};
        ck_assert_int_eq(cnk_split_find(&all.split, &question, read_stored, &all, &answer), 0);
        for (size_t i = 0; i < answer.count; i++) scan(&r, ranges[i]);
    }
    cnk_terms_free(terms);
    return r;
}

static cnk_query *parse(const char *text) {
    cnk_query *query;
    ck_assert_int_eq(cnk_query_parse_text(cnk_text_of(text), CNK_QUERY_LUCENE, 0, NULL, &query), 0);
    return query;
}

/* Returns the most records that one search has left to the scan. */
static uint64_t compare(const char *text) {
    cnk_query *query = parse(text);
    cnk_scorer *scorer = score_all(query);
    uint64_t scanned = 0;
    for (int i = 0; i < 9; i++) {
        const cnk_offsets within = i < 3 ? all.split.place.offsets : (cnk_offsets){below(2000), 2000 + below(2000)};
        const result got = search(query, i % 3 ? scorer : NULL, within, i % 3 < 2);
        result wanted = {0};
        scan(&wanted, (cnk_split_range){within.from, within.to, 1e30f});
        ck_assert_msg(i >= 3 || wanted.count > 0, "%s has no hit", text);
        ck_assert_msg(!got.counts || got.count == wanted.count, "%s, %d: %d, not %d", text, i, (int)got.count,
                      (int)wanted.count);
        for (int hit = 0; i % 3 && hit < HITS; hit++)
            ck_assert_msg(got.offsets[hit] == wanted.offsets[hit] && got.scores[hit] == wanted.scores[hit],
                          "%s, %d: hit %d", text, i, hit);
        if (got.scanned > scanned) scanned = got.scanned;
    }
    cnk_scorer_free(scorer);
    cnk_query_free(query);
    return scanned;
}

START_TEST(words_fields_phrases_and_scores_need_no_record) {
    static const char *const queries[] = {"a",
                                          "t:c",
                                          "m:j",
                                          "x2227",
                                          "7",
                                          "t:i AND m:b",
                                          "t:j OR t:b^2",
                                          "d AND NOT t:a",
                                          "\"a a\"",
                                          "m:\"b a c\"",
                                          "\"h a\"",
                                          "t:\"a a a a a a a a\"",
                                          "x1*",
                                          "\"f e a\"",
                                          "(t:e AND f1:on) OR \"g b\"",
                                          "_exists_:f2"};
    make_split(3);
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++)
        ck_assert_msg(compare(queries[i]) == 0, "%s", queries[i]);
}
END_TEST

/* The longest list of all is not read. */
START_TEST(a_word_is_counted_by_the_dictionary) {
    cnk_query *word = parse("a"), *any;
    ck_assert_int_eq(cnk_query_parse(NULL, 0, NULL, &any), 0);
    make_split(3);
    bytes_read = 0;
    ck_assert_uint_eq(search(any, NULL, all.split.place.offsets, true).count, RECORDS);
    ck_assert_uint_eq(bytes_read, 0);
    ck_assert_uint_gt(search(word, NULL, all.split.place.offsets, true).count, RECORDS / 2);
    ck_assert_uint_le(bytes_read, 24576); /* the pages of one block */
    cnk_query_free(word);
    cnk_query_free(any);
}
END_TEST

START_TEST(a_split_outside_the_querys_times_is_not_read) {
    cnk_query *later = parse("a AND timestamp:>=1700000004000"), *last = parse("x3999 AND timestamp:>=1700000003999");
    make_split(3);
    bytes_read = 0;
    ck_assert_uint_eq(search(later, NULL, all.split.place.offsets, true).count, 0);
    ck_assert_uint_eq(bytes_read, 0);

    const result r = search(last, NULL, all.split.place.offsets, true);
    ck_assert_uint_eq(r.count + r.scanned, 1);
    cnk_query_free(later);
    cnk_query_free(last);
}
END_TEST

static bool last_hit_at(void *ms, cnk_text *ret_rank, int64_t *ret_timestamp) {
    (void)ret_rank;
    *ret_timestamp = *(int64_t *)ms;
    return true;
}

/* The only match is in the run of the records 700 to 828. */
START_TEST(a_run_behind_the_pages_last_hit_needs_no_columns) {
    static const struct {
        bool oldest_first, needs_columns;
        int64_t last_ms;
    } cases[] = {{false, true, 828}, {false, false, 829}, {true, true, 700}, {true, false, 699}};
    int64_t last_ms = FIRST_MS + cases[_i].last_ms;
    const column_collector page = {.oldest_first = cases[_i].oldest_first, .last_hit = last_hit_at, .arg = &last_ms};
    result r = {0};
    const cnk_split_taker taker = {here, &page, on_count, goes_on, .arg = &r};
    cnk_query *query = parse("id:x800");
    cnk_terms *terms;
    make_split(3);
    ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){.takes = true, .all = true, .rows = true}, &terms), 0);
    const cnk_split_question question = {.terms = terms, .within = all.split.place.offsets, .taker = &taker};

    cnk_split_piece pieces[8];
    size_t count;
    ck_assert_int_eq(cnk_split_wants(&all.split, &question, read_stored, &all, pieces, 8, &count), 0);
    ck_assert_int_eq(count > 0, cases[_i].needs_columns);

    cnk_split_answer answer = {.ranges = &(cnk_split_range){0}, .max = 1};
    ck_assert_int_eq(cnk_split_find(&all.split, &question, read_stored, &all, &answer), 0);
    ck_assert_uint_eq(r.count, 1);
    cnk_terms_free(terms);
    cnk_query_free(query);
}
END_TEST

START_TEST(common_fields_keep_their_names_among_thousands) {
    make_split(RECORDS);
    ck_assert_uint_eq(compare("m:\"b a\""), 0);
    ck_assert_uint_eq(compare("f3999:on"), 1);
    ck_assert_uint_gt(compare("_exists_:g3000"), 0);
    ck_assert_uint_gt(compare("on"), 0); /* its scores: it has too many lists */
}
END_TEST

int main(void) {
    Suite *s = suite_create("postings");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, NULL, teardown);
    tcase_add_test(t, words_fields_phrases_and_scores_need_no_record);
    tcase_add_test(t, a_word_is_counted_by_the_dictionary);
    tcase_add_test(t, a_split_outside_the_querys_times_is_not_read);
    tcase_add_loop_test(t, a_run_behind_the_pages_last_hit_needs_no_columns, 0, 4);
    tcase_add_test(t, common_fields_keep_their_names_among_thousands);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
