/* The index against the scan: whatever a query finds in random records has to stand in the ranges that a split of them names. Splits that are
 * damaged say so, or at least never name less. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/rng.h"
#include "search/index.h"

#if defined __SANITIZE_THREAD__ || defined __SANITIZE_ADDRESS__
enum { ROUNDS = 4 }; /* 30 would take minutes */
#else
enum { ROUNDS = 30 };
#endif
enum { RECORDS = 400, QUERIES = 150, RANGES = 7, TEXT = 4096 };

static cnk_rng rng;
static cnk_run *run;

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
    len += (size_t)sprintf(to + len, "{\"n\":%s,\"m\":[\"", chance(50) ? "12.500" : "42");
    len += put_words(to + len, 1 + below(5), true);
    len += (size_t)sprintf(to + len, "\",true,{\"user\":{\"id\":\"");
    len += put_words(to + len, 1 + below(2), true);
    return len + (size_t)sprintf(to + len, "\"}}%s", chance(95) ? "]}" : "]"); /* some are no JSON */
}

/* Most records fill a document of the index alone, so that no neighbour has their words. */
static void make_batch(cnk_writer *out) {
    static char value[TEXT], key[TEXT], header[TEXT], blank[TEXT];
    cnk_batch_builder b;
    cnk_batch_builder_init(&b, chance(50) ? 4 : 0, 0, 0);
    memset(blank, ' ', sizeof blank);
    for (int i = 0; i < RECORDS; i++) {
        const cnk_record_header h[] = {
            {(const uint8_t *)"blank", (const uint8_t *)blank, 5, sizeof blank},
            {(const uint8_t *)"trace", (const uint8_t *)header, 5, (int32_t)put_words(header, 1 + below(2), false)}};
        const int first = chance(10), last = 1 + chance(30);
        const cnk_record_spec spec = {.timestamp = i,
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
        strcat(json, chance(20) ? ",\"minimum_should_match\":1}}" : "}}");
        return;
    }
    const int what = below(12);
    if (what == 0) {
        sprintf(json, "{\"ids\":{\"values\":[\"3-%d\",\"3-%d\",\"4-1\"]}}", below(RECORDS), below(RECORDS));
    } else if (what == 1) {
        sprintf(json, "{\"exists\":{\"field\":\"%s\"}}", fields[below(5)]);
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

static cnk_text make_split(const cnk_batch *batch, int64_t from, int64_t to) {
    const cnk_split_place place = {
        .topic = {{1, 2}}, .partition = 3, .last_crc = 4, .last_offset = from, .offsets = {from, to}, .newest_ms = 5};
    cnk_records records;
    cnk_record record;
    cnk_text split;
    cnk_run_begin(run, from);
    ck_assert_int_eq(cnk_records_open(batch, 1 << 24, &records), 0);
    while (cnk_records_next(&records, &record) == 1)
        if (record.offset >= from && record.offset < to) ck_assert(cnk_run_add(run, &record));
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
            ck_assert_int_eq(cnk_terms_of(query, false, &terms), 0);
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
    cnk_split_piece pieces[256];
    size_t count;
} announced;

static int read_announced(void *arg, uint64_t pos, void *to, size_t len) {
    announced *a = arg;
    for (size_t i = 0; i < a->count; i++)
        if (cnk_split_piece_has(a->pieces[i], (cnk_split_piece){pos, len})) return read_split(&a->split, pos, to, len);
    return CHRONIK_EIO;
}

/* How many records match; *exact counts those that score just what their document can. */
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
    int hits = 0;
    ck_assert_int_eq(cnk_terms_of(query, true, &terms), 0);
    if (!terms) return 0;
    question.terms = terms;
    ck_assert_int_eq(cnk_scorer_new(query, &question.scorer), 0);
    ck_assert_int_eq(cnk_records_open(batch, 1 << 24, &records), 0);
    while (cnk_records_next(&records, &r) == 1 && r.offset < 30)
        ck_assert_int_eq(cnk_scorer_learn(question.scorer, &matcher, &place, &r), 0);
    cnk_scorer_settle(question.scorer);
    ck_assert_int_eq(open_split(bytes, &split), 0);
    ck_assert_int_eq(cnk_split_wants(&split, terms, reader.pieces, 256, &reader.count), 0);
    ck_assert_int_eq(cnk_split_find(&split, &question, read_announced, &reader, &answer), 0);
    for (size_t i = answer.count; cnk_records_next(&records, &r) == 1;) {
        float score;
        if (cnk_query_match(query, &matcher, &place, &r) != 1) continue;
        ck_assert_int_eq(cnk_scorer_score(question.scorer, &matcher, &r, &score), 0);
        while (i > 0 && ranges[i - 1].to <= r.offset) i--;
        ck_assert(i > 0 && ranges[i - 1].from <= r.offset && score <= ranges[i - 1].best);
        *exact += score == ranges[i - 1].best;
        hits++;
    }
    cnk_records_close(&records);
    cnk_matcher_free(&matcher);
    cnk_scorer_free(question.scorer);
    cnk_terms_free(terms);
    return hits;
}

START_TEST(no_record_scores_above_its_document) {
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
    ck_assert_int_eq(cnk_terms_of(query, false, &terms), 0);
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
    ck_assert_int_eq(cnk_terms_of(query, false, &terms), 0);
    ck_assert_int_eq(find(split, terms, (cnk_offsets){0, 100}, may), 0);
    for (int i = 0; i < RECORDS; i++) count += may[i];
    cnk_terms_free(terms);
    cnk_query_free(query);
    return count;
}

/* Records that are too large, have too many words, or cannot be read, are named whatever is asked for. */
START_TEST(what_is_not_indexed_is_scanned) {
    static char large[CNK_RUN_RECORD_MAX + 100], many[200000], blank[5000], bytes[70000];
    const cnk_split_place place = {.partition = 3, .offsets = {0, 100}};
    bool may[RECORDS];
    cnk_text split;
    size_t len = 0;
    memset(large, 'x', sizeof large);
    memset(blank, ' ', sizeof blank);
    memset(bytes, 1, sizeof bytes);
    for (int i = 0; i < 20000; i++) len += (size_t)sprintf(many + len, "w%d ", i);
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
    ck_assert(may[20] && may[80] && may[90] && may[99]);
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
        int rc = cnk_terms_of(query, false, &terms);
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
    tcase_add_test(t, no_record_scores_above_its_document);
    tcase_add_test(t, a_merge_fails_cleanly);
    tcase_add_test(t, damage_is_noticed);
    tcase_add_test(t, what_is_not_indexed_is_scanned);
    tcase_add_test(t, a_run_ends_when_it_is_full);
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
