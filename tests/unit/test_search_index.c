/* The index against the scan: whatever a query finds in random records has to stand in the ranges that a split of them names, unless the index counts it. Splits that are
 * damaged say so, or at least never name less. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "search/index/columns.h"
#include "search/match/values.h"

#if defined __SANITIZE_THREAD__ || defined __SANITIZE_ADDRESS__
enum { ROUNDS = 4 }; /* 30 would take minutes */
#else
enum { ROUNDS = 30 };
#endif
enum { RECORDS = 400, QUERIES = 150, RANGES = 7, TEXT = 4096 };

static cnk_rng rng;
static cnk_run *run;
static bool sparse;

static int below(int n) { return (int)cnk_rng_below(&rng, (uint64_t)n); }
static bool chance(int percent) { return below(100) < percent; }

/* ---- random records ------------------------------------------------------------------------------------------------- */

static const char *const vocabulary[] = {"card",
                                         "Declined",
                                         "a",
                                         "ab",
                                         "7",
                                         "42",
                                         "12.50",
                                         "12.5",
                                         "-3",
                                         "über",
                                         "МОСКВА",
                                         "москва",
                                         "京都",
                                         "under_",
                                         "order-4711",
                                         "10.0.3.17",
                                         "ÿ",
                                         "Ÿ",
                                         "ß",
                                         "transaction_id_1",
                                         "transaction_id_2",
                                         "a_word_that_is_cut_vrsvxkqp",
                                         "a_word_that_is_cut_edknxurb",
                                         "ΑΣ",
                                         "x",
                                         "api/v1/carts",
                                         "0",
                                         "100.0",
                                         "1e2",
                                         "Straße_in_der_langen_Stadt",
                                         "😀",
                                         "e\xcc\x81t\xc3\xa9"};
enum { WORDS = sizeof vocabulary / sizeof vocabulary[0] };

static const char *word(void) {
    static char made[32];
    if (chance(80)) return vocabulary[below(WORDS)];
    snprintf(made, sizeof made, "%c%x", 'a' + below(26), (unsigned)below(chance(50) ? 100 : 1000000));
    return made;
}

static size_t put_words(char *to, int count, bool json) {
    size_t len = 0;
    for (int i = 0; i < count; i++) {
        const char *w = word();
        if (i > 0) to[len++] = " -,:\t"[json ? below(4) : below(5)];
        if (json && (unsigned char)*w < 0x80 && chance(10))
            len += (size_t)sprintf(to + len, "\\u%04x%s", (unsigned char)*w, w + 1);
        else
            len += (size_t)sprintf(to + len, "%s", w);
    }
    return len;
}

/* Texts behind their lengths, between bytes of any kind: as Protobuf writes them, or as Avro does. */
static size_t put_binary(char *to) {
    const bool twice = chance(50);
    size_t len = 0;
    to[len++] = (char)below(3);
    for (int i = below(4); i >= 0; i--) {
        char text[512];
        const size_t n = put_words(text, 1 + below(3), false);
        if (n >= 64) continue;
        for (int k = below(3); k > 0; k--) to[len++] = (char)below(256);
        to[len++] = (char)(n << twice);
        memcpy(to + len, text, n);
        len += n;
        if (chance(30)) to[len++] = (char)below(256);
    }
    return len;
}

static size_t put_value(char *to) {
    static const char *const numbers[] = {"12.500",
                                          "42",
                                          "0",
                                          "-0",
                                          "-7",
                                          "0.25",
                                          "-0.000",
                                          "1e2",
                                          "\"007\"",
                                          "[3,42,3]",
                                          "null",
                                          "{\"a\":1}",
                                          "9999999999999999",
                                          "12345678901234567",
                                          "\"1.\"",
                                          "\"2024-12-31T23:30:00Z\"",
                                          "\"2025-01-01T00:30:00+01:00\"",
                                          "\"2024-12-31T23:30:00+01:00\"",
                                          "1735687800000",
                                          "\"10.0.0.5\"",
                                          "\"10.0.0.100\"",
                                          "\"2001:db8::1\"",
                                          "\"2001:DB8:0:0:0:0:0:1\"",
                                          "\"새 파일을 GEÇERSİZ\"",
                                          "\"İzin geçersiz\""};
    size_t len = 0;
    switch (below(8)) {
    case 0: return 0;
    case 1:
    case 2: return put_words(to, 1 + below(8), false);
    case 3: return put_binary(to);
    case 4: /* behind a schema's number */
        memcpy(to, "\0\0\0\0\7", 5);
        len = 5;
        break;
    default: break;
    }
    len += (size_t)sprintf(to + len, "{\"n\":%s,\"m\":[\"", numbers[below(sizeof numbers / sizeof numbers[0])]);
    len += put_words(to + len, 1 + below(5), true);
    len += (size_t)sprintf(to + len, "\",true,{\"user\":{\"id\":\"");
    len += put_words(to + len, 1 + below(2), true);
    return len + (size_t)sprintf(to + len, "\"}}%s", chance(95) ? "]}" : "]"); /* some are no JSON */
}

/* Some records have a header that is too long for a column. */
static void make_batch(cnk_writer *out) {
    static char value[TEXT], key[TEXT], header[TEXT], blank[TEXT];
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, chance(50) ? 4 : 0, 0, 0);
    const int small = chance(50) ? 10 : 95;
    memset(blank, ' ', sizeof blank);
    for (int i = 0; i < RECORDS; i++) {
        const cnk_record_header h[] = {
            {(const uint8_t *)"blank", (const uint8_t *)blank, 5, sizeof blank},
            {(const uint8_t *)"trace", (const uint8_t *)header, 5, (int32_t)put_words(header, 1 + below(2), false)}};
        const int first = chance(small), last = 1 + chance(30);
        const cnk_record_spec spec = {.timestamp = 100000 + i - below(20),
                                      .key = chance(50) ? key : NULL,
                                      .key_len = put_words(key, 1, false),
                                      .value = value,
                                      .value_len = put_value(value),
                                      .headers = h + first,
                                      .header_count = (size_t)(last - first)};
        ck_assert_int_eq(cnk_batch_builder_add(&b, &spec), 0);
    }
    cnk_writer_growing(out, 0);
    ck_assert_int_eq(cnk_batch_builder_finish(&b, out), 0);
    cnk_batch_builder_free(&b);
}

/* ---- random queries ------------------------------------------------------------------------------------------------- */

/* A word, or what it begins with, or a pattern for it. */
static void put_pattern(char *to, const char *kind) {
    strcpy(to, word());
    const size_t len = strlen(to);
    if (kind[0] == 'p' && chance(70)) to[1 + below((int)len)] = '\0';
    if (kind[0] != 'w') return;
    for (int i = 1 + below(2); i > 0; i--) to[below((int)len)] = "*?"[below(2)];
}

/* Times, addresses and words that have several spellings. */
static void put_typed_value(char *json, const char *field) {
    static const char *const kinds[] = {"term", "match", "prefix", "range"};
    static const char *const values[] = {
        "2024-12-31T23:30:00Z", "2024-12-31", "1735687800000", "10.0.0.0/28", "10.0.0.20",
        "2001:db8::1",          "파일",       "geçersiz",      "İZİN"};
    const int kind = below(4);
    sprintf(json, "{\"%s\":{\"%s\":{\"%s\":\"%s\"}}}", kinds[kind], field,
            kind == 3   ? "gte"
            : kind == 1 ? "query"
                        : "value",
            values[below(sizeof values / sizeof values[0])]);
}

static void put_query(char *json, int depth) {
    static const char *const clauses[] = {"must", "should", "must_not", "filter"};
    static const char *const kinds[] = {"match_phrase", "match", "term", "prefix", "wildcard", "match_phrase_prefix"};
    static const char *const fields[] = {"_all", "n",     "m.user.id", "key",      "headers.trace",
                                         "m",    "value", "_all",      "m.keyword"};
    char text[TEXT];
    json += strlen(json);
    if (depth > 0 && chance(50)) {
        json += sprintf(json, "{\"bool\":{\"%s\":[", clauses[below(4)]);
        for (int i = below(3); i >= 0; i--) {
            put_query(json, depth - 1);
            strcat(json, i ? "," : "]");
        }
        strcat(json, chance(70)   ? "}}"
                     : chance(50) ? ",\"minimum_should_match\":1}}"
                                  : ",\"minimum_should_match\":2}}");
        return;
    }
    const int what = below(13);
    if (what == 12) {
        put_typed_value(json, fields[below(2)]);
    } else if (what == 0) {
        sprintf(json, "{\"ids\":{\"values\":[\"3-%d\",\"3-%d\",\"4-1\"]}}", below(RECORDS), below(RECORDS));
    } else if (what == 1) {
        sprintf(json, "{\"exists\":{\"field\":\"%s\"}}", fields[below(5)]);
    } else if (what == 2 && chance(30)) {
        sprintf(json, "{\"range\":{\"timestamp\":{\"%s\":%d}}}", chance(50) ? "lt" : "gte", 100000 + below(RECORDS));
    } else if (what == 2 && chance(20)) {
        sprintf(json, "{\"term\":{\"partition\":%d}}", 3 + below(2));
    } else if (what == 2) {
        sprintf(json, "{\"range\":{\"n\":{\"gte\":%d}}}", below(50));
    } else if (what < 5) {
        put_words(text, 1 + below(3), true);
        for (char *p = text; *p; p++)
            if (*p == '\\') *p = ' ';
        sprintf(json, "{\"%s\":\"%s%s\"}", what == 3 ? "plain" : "plain", text, chance(30) ? "*" : "");
    } else {
        const char *kind = kinds[below(6)];
        if (kind[0] == 'm')
            text[put_words(text, 1 + below(2), false)] = '\0';
        else
            put_pattern(text, kind);
        for (char *p = text; *p; p++)
            if (*p == '\t') *p = ' ';
        sprintf(json, "{\"%s\":{\"%s\":\"%s\"}}", kind, fields[below(9)], text);
    }
}

static cnk_query *parse(const char *json) {
    const cnk_json_value *tree;
    cnk_query *query;
    cnk_arena arena;
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_arena_init(&arena, 4096, 0);
    ck_assert_msg(cnk_json_tree(json, strlen(json), &arena, &err, &tree) == 0, "%s: %s", json, err.text);
    ck_assert_msg(cnk_query_parse(tree, 0, &err, &query) == 0, "%s: %s", json, err.text);
    cnk_arena_free(&arena);
    return query;
}

/* ---- splits --------------------------------------------------------------------------------------------------------- */

/* Some offsets have no record, as after an abort. */
static bool is_there(int64_t offset) { return !sparse || (offset % 7 != 3 && offset / 20 != 9); }

static cnk_text make_split(const cnk_batch *batch, int64_t from, int64_t to) {
    const cnk_split_place place = {
        .topic = {{1, 2}}, .partition = 3, .last_crc = 4, .last_offset = from, .offsets = {from, to}, .newest_ms = 5};
    cnk_records records;
    cnk_record record;
    cnk_text split;
    cnk_run_begin(run, from);
    ck_assert_int_eq(cnk_records_open(batch, 1 << 24, &records), 0);
    while (cnk_records_next(&records, &record) == 1)
        if (record.offset >= from && record.offset < to && is_there(record.offset))
            ck_assert(cnk_run_add(run, &record));
    cnk_records_close(&records);
    while (!cnk_run_finish(run, &place, &split)) {
    }
    return split;
}

static int read_split(void *arg, uint64_t pos, void *to, size_t len) {
    const cnk_text *split = arg;
    if (pos > split->len || len > split->len - pos) return CHRONIK_EIO;
    memcpy(to, split->p + pos, len);
    return 0;
}

static int open_split(cnk_text split, cnk_split *ret) {
    const uint8_t *end = (const uint8_t *)split.p + split.len;
    const uint32_t tail =
        split.len < CNK_SPLIT_TRAILER_BYTES ? 0 : cnk_split_tail(end - CNK_SPLIT_TRAILER_BYTES, split.len);
    return tail ? cnk_split_open(end - tail, tail, split.len, ret) : CHRONIK_ECORRUPT;
}

/* Marks the offsets that may match; ranges come newest first, without a gap between the calls. */
static int find(cnk_text bytes, const cnk_terms *terms, cnk_offsets within, bool *may) {
    cnk_split split;
    cnk_split_range ranges[RANGES];
    int rc = open_split(bytes, &split);
    if (rc) return rc;
    while (within.to > within.from) {
        const cnk_split_question question = {.terms = terms, .within = within};
        cnk_split_answer answer = {.ranges = ranges, .max = 1 + (size_t)below(RANGES)};
        rc = cnk_split_find(&split, &question, read_split, &bytes, &answer);
        if (rc) return rc;
        const size_t count = answer.count;
        int64_t below_this = answer.below, last = within.to;
        for (size_t i = 0; i < count; i++) {
            ck_assert(ranges[i].from >= below_this && ranges[i].from < ranges[i].to && ranges[i].to <= last);
            last = ranges[i].from;
            for (int64_t o = ranges[i].from; o < ranges[i].to; o++) may[o] = true;
        }
        ck_assert(below_this < within.to);
        within.to = below_this;
    }
    return 0;
}

/* Of three splits. */
static int merge_all(const cnk_text parts[3], cnk_writer *out) {
    cnk_split splits[3];
    cnk_merge_input inputs[3];
    cnk_merge *merge = NULL;
    cnk_text bytes;
    int rc = 0;
    for (int i = 0; i < 3 && !rc; i++) {
        rc = open_split(parts[i], &splits[i]);
        inputs[i] = (cnk_merge_input){&splits[i], read_split, (void *)&parts[i]};
    }
    if (!rc) rc = cnk_merge_new(inputs, 3, &merge);
    for (int more = 1; !rc && more;) {
        more = cnk_merge_next(merge, &bytes);
        if (more >= 0) cnk_write_bytes(out, bytes.p, bytes.len);
        rc = more < 0 ? more : out->error;
    }
    cnk_merge_free(merge);
    return rc;
}

static void make_parts(const cnk_batch *batch, int64_t from, int64_t to, cnk_text parts[3]) {
    const int64_t borders[] = {from, 100 + below(50), 200 + below(100), to};
    for (int i = 0; i < 3; i++) {
        parts[i] = make_split(batch, borders[i], borders[i + 1]);
        parts[i].p = cnk_memdup(parts[i].p, parts[i].len);
    }
}

static void free_parts(cnk_text parts[3]) {
    for (int i = 0; i < 3; i++) cnk_free((void *)parts[i].p);
}

static cnk_text make_merged(const cnk_batch *batch, int64_t from, int64_t to, cnk_writer *out) {
    cnk_text parts[3];
    make_parts(batch, from, to, parts);
    ck_assert_int_eq(merge_all(parts, out), 0);
    free_parts(parts);
    return (cnk_text){(const char *)out->data, out->len};
}

START_TEST(what_the_scan_finds_the_index_names) {
    static char json[1 << 16];
    const cnk_search_place place = {{"t", 1}, 3};
    int helped = 0, hits = 0;
    cnk_rng_seed(&rng, 1);
    for (int round = 0; round < ROUNDS; round++) {
        cnk_writer bytes;
        cnk_batch batch;
        make_batch(&bytes);
        ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
        const int64_t from = below(20), to = RECORDS - below(20);
        cnk_writer merged;
        cnk_writer_growing(&merged, 0);
        const cnk_text split = round % 2 ? make_merged(&batch, from, to, &merged) : make_split(&batch, from, to);
        for (int q = 0; q < QUERIES; q++) {
            cnk_matcher matcher = {0};
            cnk_terms *terms;
            cnk_scan scan;
            cnk_record record;
            bool may[RECORDS] = {false};
            int rc;
            json[0] = '\0';
            put_query(json, 2);
            cnk_query *query = parse(json);
            ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){0}, &terms), 0);
            const cnk_offsets within = {from + below(30), to - below(30)};
            if (terms) ck_assert_int_eq(find(split, terms, within, may), 0);
            ck_assert_int_eq(cnk_scan_open(&scan, query, &matcher, &place, &batch, within.from, within.to, 1 << 24), 0);
            while ((rc = cnk_scan_next(&scan, &record)) > 0) {
                if (rc != CNK_SCAN_FOUND) continue;
                hits++;
                ck_assert_msg(!terms || may[record.offset], "round %d: %s: %lld is not named: %.*s", round, json,
                              (long long)record.offset, record.value_len, (const char *)record.value);
            }
            ck_assert_int_eq(rc, 0);
            int named = 0;
            for (int i = 0; i < RECORDS; i++) named += may[i];
            helped += terms && named < RECORDS / 2;
            cnk_scan_close(&scan);
            cnk_matcher_free(&matcher);
            cnk_terms_free(terms);
            cnk_query_free(query);
        }
        cnk_writer_free(&merged);
        cnk_writer_free(&bytes);
    }
    ck_assert_int_gt(hits, ROUNDS * QUERIES);
    ck_assert_int_gt(helped, ROUNDS * QUERIES / 20);
}
END_TEST

/* Reads only what was announced. */
typedef struct announced {
    cnk_text split;
    cnk_split_piece pieces[512];
    size_t count;
} announced;

static int read_announced(void *arg, uint64_t pos, void *to, size_t len) {
    announced *a = arg;
    for (size_t i = 0; i < a->count; i++)
        if (cnk_split_piece_has(a->pieces[i], (cnk_split_piece){pos, len})) return read_split(&a->split, pos, to, len);
    return CHRONIK_EAGAIN;
}

/* In two rounds. */
static void announce(announced *a, const cnk_split *split, const cnk_split_question *question) {
    for (size_t round = 0, count = 0; round < 2; round++, a->count += count)
        ck_assert_int_eq(
            cnk_split_wants(split, question, read_announced, a, a->pieces + a->count, chance(80) ? 256 : 2, &count), 0);
}

/* How many records match; *exact counts those that have the best score of their range. */
static int check_bests(const cnk_batch *batch, cnk_text bytes, const cnk_query *query, int *exact) {
    const cnk_search_place place = {{"t", 1}, 3};
    static cnk_split_range ranges[RECORDS];
    cnk_split_answer answer = {.ranges = ranges, .max = RECORDS};
    cnk_split_question question = {.within = {0, RECORDS}};
    announced reader = {.split = bytes};
    cnk_matcher matcher = {0};
    cnk_terms *terms;
    cnk_split split;
    cnk_records records;
    cnk_record r;
    cnk_scorer *scorer;
    int hits = 0;
    ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){.by_score = true}, &terms), 0);
    if (!terms) return 0;
    question.terms = terms;
    ck_assert_int_eq(cnk_scorer_new(query, &scorer), 0);
    ck_assert_int_eq(cnk_records_open(batch, 1 << 24, &records), 0);
    while (cnk_records_next(&records, &r) == 1 && r.offset < 30)
        ck_assert_int_eq(cnk_scorer_learn(scorer, &matcher, &place, &r), 0);
    cnk_scorer_settle(scorer);
    ck_assert_int_eq(open_split(bytes, &split), 0);
    question.scorer = scorer;
    announce(&reader, &split, &question);
    ck_assert_int_eq(cnk_split_find(&split, &question, read_announced, &reader, &answer), 0);
    for (size_t i = answer.count; cnk_records_next(&records, &r) == 1;) {
        float score;
        if (cnk_query_match(query, &matcher, &place, &r) != 1) continue;
        ck_assert_int_eq(cnk_scorer_score(scorer, &matcher, &r, &score), 0);
        while (i > 0 && ranges[i - 1].to <= r.offset) i--;
        ck_assert(i > 0 && ranges[i - 1].from <= r.offset && score <= ranges[i - 1].best);
        *exact += score == ranges[i - 1].best;
        hits++;
    }
    cnk_records_close(&records);
    cnk_matcher_free(&matcher);
    cnk_scorer_free(scorer);
    cnk_terms_free(terms);
    return hits;
}

START_TEST(no_record_scores_above_its_range) {
    static char json[1 << 16];
    int hits = 0, exact = 0;
    cnk_rng_seed(&rng, 7);
    for (int round = 0; round < 2; round++) {
        cnk_writer bytes, merged;
        cnk_batch batch;
        make_batch(&bytes);
        cnk_writer_growing(&merged, 0);
        ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
        const cnk_text split = round ? make_merged(&batch, 0, RECORDS, &merged) : make_split(&batch, 0, RECORDS);
        for (int q = 0; q < ROUNDS * 4; q++) {
            json[0] = '\0';
            put_query(json, 2);
            cnk_query *query = parse(json);
            hits += check_bests(&batch, split, query, &exact);
            cnk_query_free(query);
        }
        cnk_writer_free(&merged);
        cnk_writer_free(&bytes);
    }
    ck_assert_int_gt(hits, 100);
    ck_assert_int_gt(exact, hits / 20);
}
END_TEST

/* ---- what the index judges ------------------------------------------------------------------------------------------ */

typedef struct tally { /* what a search would make of the records that match */
    cnk_aggs *aggs;
    cnk_order *order;
    cnk_matcher matcher;
    uint64_t count, judged, unreadable;
    uint32_t ranks[RECORDS]; /* CRCs; 0: it does not match */
} tally;

static const cnk_search_place here = {{"t", 1}, 3};

static void tally_begin(tally *t, int kind) {
    static const char *const aggs[] = {
        "{\"t\":{\"date_histogram\":{\"field\":\"timestamp\",\"fixed_interval\":\"50ms\"}}}",
        "{\"n\":{\"terms\":{\"field\":\"n\",\"size\":100},\"aggs\":{\"k\":{\"cardinality\":{\"field\":\"key\"}}}}}",
        "{\"f\":{\"filter\":{\"match\":{\"m\":\"card\"}},\"aggs\":{\"o\":{\"sum\":{\"field\":\"offset\"}}}}}",
        "{\"v\":{\"terms\":{\"field\":\"value\",\"size\":999}},\"h\":{\"value_count\":{\"field\":\"headers.trace\"}}}",
        "{\"none\":{\"max\":{\"field\":\"nowhere\"}},\"b\":{\"value_count\":{\"field\":\"headers.blank\"}}}"};
    static const char *const keys[] = {"n", "m.user.id", "timestamp"};
    const cnk_json_value *tree;
    cnk_arena arena;
    *t = (tally){0};
    cnk_arena_init(&arena, 4096, 0);
    if (kind < 5) ck_assert_int_eq(cnk_json_tree(aggs[kind], strlen(aggs[kind]), &arena, NULL, &tree), 0);
    if (kind < 5) ck_assert_int_eq(cnk_aggs_parse(tree, 0, NULL, &t->aggs), 0);
    if (kind >= 5 && kind < 8)
        ck_assert_int_eq(cnk_order_add(&t->order, (cnk_text){keys[kind - 5], strlen(keys[kind - 5])}, true, NULL), 0);
    cnk_arena_free(&arena);
}

static int tally_row(void *arg, const cnk_record *record, const cnk_values *known) {
    tally *t = arg;
    cnk_text rank = {"", 0};
    if (t->aggs && !known && cnk_aggs_add(t->aggs, &here, record, known)) ck_abort();
    if (t->order && cnk_order_rank(t->order, &t->matcher, &here, record, known, 0, &rank)) ck_abort();
    if (t->ranks[record->offset]) ck_abort_msg("%lld is counted twice", (long long)record->offset);
    if (t->aggs || t->order) t->ranks[record->offset] = cnk_crc32c(0, rank.p, rank.len) | 1;
    return 0;
}

static void tally_count(void *arg, uint64_t records) { ((tally *)arg)->judged += records; }
static bool tally_goes_on(void *arg) { return (void)arg, chance(70); }

static void tally_scan(tally *t, const cnk_query *query, const cnk_batch *batch, const bool *named) {
    cnk_records records;
    cnk_record r;
    ck_assert_int_eq(cnk_records_open(batch, 1 << 24, &records), 0);
    while (cnk_records_next(&records, &r) == 1) {
        const cnk_query_times times = cnk_query_times_of(query);
        t->unreadable += named[r.offset] && is_there(r.offset) && cnk_search_is_unreadable(&r) &&
                         r.timestamp >= times.from_ms && r.timestamp <= times.to_ms;
        if (!named[r.offset] || !is_there(r.offset) || cnk_query_match(query, &t->matcher, &here, &r) != 1) continue;
        tally_row(t, &r, NULL);
        t->count++;
    }
    cnk_records_close(&records);
}

static void tally_end(tally *t, cnk_writer *ret_all) {
    cnk_writer_growing(ret_all, 0);
    if (t->aggs) cnk_aggs_put(t->aggs, ret_all);
    cnk_write_u8(ret_all, 0);
    cnk_write_le64(ret_all, t->count + t->judged);
    cnk_write_le64(ret_all, t->unreadable);
    cnk_write_bytes(ret_all, t->ranks, sizeof t->ranks);
    cnk_aggs_free(t->aggs);
    cnk_order_free(t->order);
    cnk_matcher_free(&t->matcher);
}

/* With room for few ranges, and only from the bytes that it has announced. `fail_at`: that allocation of each first try fails. */
static void judge(tally *t, cnk_text bytes, const cnk_query *query, cnk_offsets within, int fail_at, bool *named) {
    const cnk_terms_use use = {
        .takes = true, .all = true, .rows = t->aggs || t->order, .aggs = t->aggs, .order = t->order};
    const column_collector collector = {.aggs = t->aggs, .hit = tally_row, .order = t->order, .arg = t};
    const cnk_split_taker taker = {here, &collector, tally_count, tally_goes_on, .arg = t};
    announced reader = {.split = bytes};
    cnk_split_range ranges[RECORDS];
    cnk_terms *terms;
    cnk_split split;
    ck_assert_int_eq(open_split(bytes, &split), 0);
    ck_assert_int_eq(cnk_terms_of(query, &use, &terms), 0);
    announce(&reader, &split, &(cnk_split_question){.terms = terms, .within = within, .taker = &taker});
    for (bool fails = true; within.to > within.from; fails = !fails) {
        const cnk_split_question question = {.terms = terms, .within = within, .taker = &taker};
        const uint64_t judged = t->judged;
        cnk_split_answer answer = {.ranges = ranges, .max = chance(30) ? 1 + (size_t)below(RANGES) : RECORDS};
        cnk_mem_fail_at(fails ? fail_at : -1);
        const int rc = cnk_split_find(&split, &question, read_announced, &reader, &answer);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || (rc == CHRONIK_ENOMEM && fail_at >= 0));
        if (rc) t->judged = judged;
        if (rc) continue;
        t->unreadable += answer.unreadable;
        for (size_t i = 0; i < answer.count; i++) {
            if (ranges[i].from < answer.below || ranges[i].to > (i ? ranges[i - 1].from : within.to)) ck_abort();
            for (int64_t o = ranges[i].from; o < ranges[i].to; o++) named[o] = true;
        }
        within.to = answer.below;
    }
    cnk_terms_free(terms);
}

START_TEST(the_index_and_its_ranges_count_as_the_scan_does) {
    static char json[1 << 16];
    uint64_t all = 0, judged = 0;
    cnk_rng_seed(&rng, 9);
    for (int round = 0; round < ROUNDS; round++) {
        cnk_writer bytes, merged, wanted, got;
        cnk_batch batch;
        sparse = round % 4 >= 2;
        make_batch(&bytes);
        cnk_writer_growing(&merged, 0);
        ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
        const cnk_text split = round % 2 ? make_merged(&batch, 0, RECORDS, &merged) : make_split(&batch, 0, RECORDS);
        for (int q = 0; q < QUERIES / 2; q++) {
            const cnk_offsets within =
                chance(30) ? (cnk_offsets){0, RECORDS} : (cnk_offsets){below(30), RECORDS - below(30)};
            const int kind = below(11);
            bool asked[RECORDS] = {false}, named[RECORDS] = {false};
            tally t;
            strcpy(json, q % 10 == 0 ? "{\"match_all\":{}}" : "");
            if (!json[0]) put_query(json, q % 3);
            cnk_query *query = parse(json);
            for (int64_t o = within.from; o < within.to; o++) asked[o] = true;
            tally_begin(&t, kind);
            tally_scan(&t, query, &batch, asked);
            all += t.count;
            tally_end(&t, &wanted);
            tally_begin(&t, kind);
            judge(&t, split, query, within, kind >= 8 ? below(30) : -1, named);
            tally_scan(&t, query, &batch, named);
            judged += t.judged;
            tally_end(&t, &got);
            ck_assert_msg(got.len == wanted.len && memcmp(got.data, wanted.data, got.len) == 0,
                          "round %d, kind %d: %s: %.999s, not %.999s", round, kind, json, (char *)got.data,
                          (char *)wanted.data);
            cnk_writer_free(&wanted);
            cnk_writer_free(&got);
            cnk_query_free(query);
        }
        cnk_writer_free(&merged);
        cnk_writer_free(&bytes);
    }
    sparse = false;
    ck_assert_uint_gt(judged, all / 10);
}
END_TEST

/* How many of 6,000 records the index counts; it leaves all others to the scan. Each has its number between the two texts. */
static uint64_t judged_of(const char *before, const char *behind, const char *json) {
    const cnk_split_place place = {.partition = 3, .offsets = {0, 6000}};
    static char value[TEXT];
    tally t = {0};
    const cnk_split_taker taker = {here, NULL, tally_count, tally_goes_on, .arg = &t};
    cnk_query *query = parse(json);
    cnk_split_range range;
    cnk_split_answer answer = {.ranges = &range, .max = 1};
    cnk_terms *terms;
    cnk_split split;
    cnk_text bytes;
    cnk_run_begin(run, 0);
    for (int i = 0; i < 6000; i++) {
        const cnk_record r = {
            .offset = i, .value = (uint8_t *)value, .value_len = sprintf(value, "%s%d%s", before, i, behind)};
        if (!cnk_run_add(run, &r)) ck_abort();
    }
    while (!cnk_run_finish(run, &place, &bytes)) {
    }
    ck_assert_int_eq(open_split(bytes, &split), 0);
    ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){.takes = true, .all = true}, &terms), 0);
    const cnk_split_question question = {.terms = terms, .within = place.offsets, .taker = &taker};
    ck_assert_int_eq(cnk_split_find(&split, &question, read_split, &bytes, &answer), 0);
    ck_assert(t.judged > 0 ? answer.count == 0 : answer.count == 1 && range.from == 0 && range.to == 6000);
    cnk_terms_free(terms);
    cnk_query_free(query);
    return t.judged;
}

/* A field that has no column is not taken for one that is missing. */
START_TEST(columns_have_limits) {
    const char *not_n = "{\"bool\":{\"must_not\":{\"range\":{\"n\":{\"lt\":100}}}}}";
    ck_assert_uint_eq(judged_of("{\"n\":", "}", not_n), 5900);
    ck_assert_uint_eq(judged_of("{\"m\":", "}", not_n), 6000);
    ck_assert_uint_eq(judged_of("{\"n\":\"id", "\"}", not_n), 0); /* too many texts */
    ck_assert_uint_eq(judged_of("{\"field", "\":1}", not_n), 0);  /* too many fields */
}
END_TEST

/* A merge reads every byte of its parts, so it passes no damage on. */
START_TEST(a_merge_fails_cleanly) {
    cnk_writer bytes, out;
    cnk_batch batch;
    cnk_text parts[3];
    cnk_rng_seed(&rng, 8);
    make_batch(&bytes);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    make_parts(&batch, 0, RECORDS, parts);
    for (int i = 0; i < 200; i++) {
        char *at = (char *)parts[i % 3].p + below((int)parts[i % 3].len);
        cnk_writer_growing(&out, 0);
        *at ^= 4;
        ck_assert_int_eq(merge_all(parts, &out), CHRONIK_ECORRUPT);
        *at ^= 4;
        cnk_writer_free(&out);
    }
    for (int n = 0, rc = CHRONIK_ENOMEM; rc; n++) {
        cnk_writer_growing(&out, 0);
        cnk_mem_fail_at(n);
        rc = merge_all(parts, &out);
        cnk_mem_fail_at(-1);
        ck_assert(rc == CHRONIK_ENOMEM || (rc == 0 && n > 5));
        cnk_writer_free(&out);
    }
    free_parts(parts);
    cnk_writer_free(&bytes);
}
END_TEST

/* One changed byte anywhere: an error, or it makes no difference to this query. */
START_TEST(damage_is_noticed) {
    cnk_writer bytes;
    cnk_batch batch;
    cnk_terms *terms;
    int errors = 0;
    cnk_rng_seed(&rng, 2);
    make_batch(&bytes);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    const cnk_text split = make_split(&batch, 0, RECORDS);
    cnk_query *query = parse("{\"prefix\":{\"_all\":\"c\"}}");
    ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){0}, &terms), 0);
    bool expected[RECORDS] = {false};
    ck_assert_int_eq(find(split, terms, (cnk_offsets){0, RECORDS}, expected), 0);
    for (size_t i = 0; i < split.len; i += 1 + i % 7) {
        bool may[RECORDS] = {false};
        char *changed = cnk_memdup(split.p, split.len);
        changed[i] ^= (char)(1 << below(8));
        const int rc = find((cnk_text){changed, split.len}, terms, (cnk_offsets){0, RECORDS}, may);
        ck_assert(rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_EUNSUPPORTED);
        if (rc == 0) ck_assert_int_eq(memcmp(may, expected, sizeof may), 0);
        errors += rc != 0;
        cnk_free(changed);
    }
    ck_assert_int_gt(errors, 50);
    cnk_terms_free(terms);
    cnk_query_free(query);
    cnk_writer_free(&bytes);
}
END_TEST

static cnk_record record_of(int64_t offset, const char *value, size_t len) {
    return (cnk_record){.offset = offset, .key_len = -1, .value = (const uint8_t *)value, .value_len = (int32_t)len};
}

static int count_of(cnk_text split, const char *text, bool *may) {
    cnk_query *query;
    cnk_terms *terms;
    int count = 0;
    memset(may, 0, RECORDS);
    ck_assert_int_eq(cnk_query_parse_text((cnk_text){text, strlen(text)}, CNK_QUERY_PLAIN, 0, NULL, &query), 0);
    ck_assert_int_eq(cnk_terms_of(query, &(cnk_terms_use){0}, &terms), 0);
    ck_assert_int_eq(find(split, terms, (cnk_offsets){0, 100}, may), 0);
    for (int i = 0; i < RECORDS; i++) count += may[i];
    cnk_terms_free(terms);
    cnk_query_free(query);
    return count;
}

/* Records that are too large, have too many words, or cannot be read, are named whatever is asked for. */
START_TEST(what_is_not_indexed_is_scanned) {
    static char large[CNK_RUN_RECORD_MAX + 100], many[400001], blank[5000], bytes[70000];
    const cnk_split_place place = {.partition = 3, .offsets = {0, 100}};
    bool may[RECORDS];
    cnk_text split;
    size_t len = 0;
    memset(large, 'x', sizeof large);
    memset(blank, ' ', sizeof blank);
    memset(bytes, 1, sizeof bytes);
    for (int i = 0; i < 200000; i++) len += (size_t)sprintf(many + len, "w ");
    const cnk_record records[] = {record_of(0, blank, sizeof blank),  record_of(20, large, sizeof large),
                                  record_of(21, blank, sizeof blank), record_of(40, many, len),
                                  record_of(41, blank, sizeof blank), record_of(60, bytes, sizeof bytes),
                                  record_of(61, blank, sizeof blank)};
    cnk_run_begin(run, 0);
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++) ck_assert(cnk_run_add(run, &records[i]));
    ck_assert(cnk_run_add_unknown(run, 80));
    const cnk_record last = record_of(90, "needle", 6);
    ck_assert(cnk_run_add(run, &last));
    while (!cnk_run_finish(run, &place, &split)) {
    }
    ck_assert_int_gt(count_of(split, "nothing", may), 0);
    ck_assert(may[20] && may[40] && may[60] && may[80] && may[89] && !may[95]);
    count_of(split, "needle", may);
    ck_assert(may[20] && may[80] && may[90]);
}
END_TEST

/* A full run refuses, and holds what it has taken. */
START_TEST(a_run_ends_when_it_is_full) {
    const cnk_split_place place = {.partition = 3, .offsets = {0, 100}};
    static char text[1 << 16];
    bool may[RECORDS];
    cnk_text split;
    uint64_t next = 0;
    int64_t offset = 0;
    cnk_run_begin(run, 0);
    for (;; offset++) {
        size_t len = 0;
        while (len < 60000) len += (size_t)sprintf(text + len, "%llx ", (unsigned long long)next++ * 7919);
        const cnk_record record = record_of(offset, text, len);
        if (!cnk_run_add(run, &record)) break;
    }
    ck_assert_int_gt(offset, 10);
    ck_assert_int_lt(offset, 100);
    while (!cnk_run_finish(run, &place, &split)) {
    }
    snprintf(text, sizeof text, "%llx", (unsigned long long)(next - 1) * 7919);
    ck_assert_int_eq(count_of(split, text, may), 0);
    ck_assert_int_ge(count_of(split, "1eef", may), 1);
    ck_assert(may[0]);
}
END_TEST

/* The last release that wrote version 3 has indexed 69 records {"n":5.OFFSET,"m":"⚠️Warning"}. For it, 5 was a word of each, and "warning" of none. */
START_TEST(version_3_counts_its_records_and_decides_no_word) {
    static const char *const queries[] = {"{\"match_all\":{}}", "{\"plain\":\"warning\"}", "{\"match\":{\"_all\":5}}"};
    static char bytes[TEXT];
    FILE *file = fopen("tests/unit/data/version3.split", "rb");
    ck_assert_ptr_nonnull(file);
    const cnk_text split = {bytes, fread(bytes, 1, sizeof bytes, file)};
    fclose(file);
    for (int i = 0; i < 6; i++) {
        cnk_query *query = parse(queries[i / 2]);
        bool named[RECORDS] = {false};
        tally t = {0};
        judge(&t, split, query, (cnk_offsets){i % 2, 100}, -1, named);
        ck_assert_uint_eq(t.judged, i == 0 ? 69 : 0);
        for (int offset = 1; offset < 100; offset++) ck_assert(named[offset] == (i > 0));
        cnk_query_free(query);
    }
}
END_TEST

START_TEST(memory_that_is_short_is_an_error) {
    cnk_writer bytes;
    cnk_batch batch;
    cnk_rng_seed(&rng, 3);
    make_batch(&bytes);
    ck_assert_int_eq(cnk_batch_parse(bytes.data, bytes.len, &batch), 0);
    const cnk_text split = make_split(&batch, 0, RECORDS);
    cnk_query *query = parse("{\"plain\":\"decl* order-4711 -card\"}");
    int failed = 0;
    for (bool done = false; !done; failed++) {
        cnk_terms *terms = NULL;
        bool may[RECORDS] = {false};
        cnk_mem_fail_at(failed);
        int rc = cnk_terms_of(query, &(cnk_terms_use){0}, &terms);
        if (rc == 0) rc = find(split, terms, (cnk_offsets){0, RECORDS}, may);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
        done = rc == 0;
        cnk_terms_free(terms);
    }
    ck_assert_int_gt(failed, 5);
    cnk_mem_fail_at(0);
    ck_assert_ptr_null(cnk_run_new());
    cnk_mem_fail_at(-1);
    cnk_query_free(query);
    cnk_writer_free(&bytes);
}
END_TEST

int main(void) {
    Suite *s = suite_create("index");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    run = cnk_run_new();
    tcase_add_test(t, what_the_scan_finds_the_index_names);
    tcase_add_test(t, no_record_scores_above_its_range);
    tcase_add_test(t, the_index_and_its_ranges_count_as_the_scan_does);
    tcase_add_test(t, columns_have_limits);
    tcase_add_test(t, a_merge_fails_cleanly);
    tcase_add_test(t, damage_is_noticed);
    tcase_add_test(t, what_is_not_indexed_is_scanned);
    tcase_add_test(t, a_run_ends_when_it_is_full);
    tcase_add_test(t, version_3_counts_its_records_and_decides_no_word);
    tcase_add_test(t, memory_that_is_short_is_an_error);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    cnk_run_free(run);
    return failed != 0;
}
