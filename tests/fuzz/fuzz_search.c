/* Searches. Byte 0 picks the query's language: Elasticsearch's JSON, query_string, simple_query_string, what people type. Up to the first
 * byte 1 comes the query, then a record's value.
 *
 * A query that is refused has a sentence. The scan, which passes over what cannot match, finds the record exactly if the query matches it, and
 * then the index names it, too; what people type is never refused, unless it is too much. The value, where it is JSON, comes out the same when its texts are written again. */
#include <string.h>

#include "platform/base/assert.h"
#include "search/index/index.h"

#define NOW INT64_C(1700000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int parse(unsigned kind, cnk_text text, chronik_error *err, cnk_query **ret_query) {
    const cnk_json_value *tree;
    cnk_arena arena;
    if (kind > 0) return cnk_query_parse_text(text, (cnk_query_syntax)(kind - 1), NOW, err, ret_query);
    cnk_arena_init(&arena, 4096, 1 << 24);
    int rc = cnk_json_tree(text.p, text.len, &arena, err, &tree);
    if (rc == 0) rc = cnk_query_parse(tree, NOW, err, ret_query);
    cnk_arena_free(&arena);
    return rc;
}

static int read_split(void *arg, uint64_t pos, void *to, size_t len) {
    const cnk_text *split = arg;
    CNK_ASSERT(pos <= split->len && len <= split->len - pos);
    memcpy(to, split->p + pos, len);
    return 0;
}

static cnk_split open_split(cnk_text bytes) {
    const uint8_t *end = (const uint8_t *)bytes.p + bytes.len;
    const uint32_t tail = cnk_split_tail(end - CNK_SPLIT_TRAILER_BYTES, bytes.len);
    cnk_split split;
    CNK_ASSERT(cnk_split_open(end - tail, tail, bytes.len, &split) == 0);
    return split;
}

static cnk_text split_of(const cnk_record *record) {
    static cnk_run *run;
    cnk_text bytes;
    if (!run) run = cnk_run_new();
    cnk_run_begin(run, 0);
    CNK_ASSERT(cnk_run_add(run, record));
    while (!cnk_run_finish(run, &(cnk_split_place){.partition = 3, .offsets = {0, 1}}, &bytes)) {
    }
    return bytes;
}

static void on_count(void *sum, uint64_t records) { *(uint64_t *)sum += records; }
static bool goes_on(void *arg) { return arg != NULL; }

/* The index counts the record only if it matches. If it matches, the index counts it or names it. */
static void check_judged(const cnk_query *query, cnk_text bytes, bool matches) {
    uint64_t counted = 0;
    cnk_terms *terms;
    cnk_split_range range;
    cnk_split_answer answer = {.ranges = &range, .max = 1};
    const cnk_split_taker taker = {.place = {{"topic", 5}, 3}, .count = on_count, .goes_on = goes_on, .arg = &counted};
    const cnk_split split = open_split(bytes);
    CNK_ASSERT(cnk_terms_of(query, &(cnk_terms_use){.takes = true, .all = true}, &terms) == 0);
    if (!terms) return;
    const cnk_split_question question = {.terms = terms, .within = {0, 1}, .taker = &taker};
    CNK_ASSERT(cnk_split_find(&split, &question, read_split, &bytes, &answer) == 0);
    CNK_ASSERT(matches ? counted + answer.count == 1 : counted == 0);
    cnk_terms_free(terms);
}

/* The split names the record, with a best score that is not below the record's. */
static void check_index(const cnk_query *query, cnk_matcher *matcher, const cnk_record *record, cnk_text bytes) {
    cnk_terms *terms;
    cnk_scorer *scorer;
    cnk_split_range range;
    cnk_split_answer answer = {.ranges = &range, .max = 1};
    float score;
    CNK_ASSERT(cnk_terms_of(query, &(cnk_terms_use){.by_score = true}, &terms) == 0);
    if (!terms) return;
    CNK_ASSERT(cnk_scorer_new(query, &scorer) == 0);
    CNK_ASSERT(cnk_scorer_learn(scorer, matcher, &(cnk_search_place){{"topic", 5}, 3}, record) == 0);
    cnk_scorer_settle(scorer);
    CNK_ASSERT(cnk_scorer_score(scorer, matcher, record, &score) == 0);
    const cnk_split split = open_split(bytes);
    const cnk_split_question question = {.terms = terms, .within = {0, 1}, .scorer = scorer, .bar.score = score};
    CNK_ASSERT(cnk_split_find(&split, &question, read_split, &bytes, &answer) == 0);
    CNK_ASSERT(answer.count == 1 && range.from == 0 && range.to == 1 && answer.below == 0);
    cnk_scorer_free(scorer);
    cnk_terms_free(terms);
}

static void check_scan(const cnk_query *query, cnk_text value) {
    const cnk_search_place place = {{"topic", 5}, 3};
    const cnk_record_spec spec = {
        .timestamp = NOW, .key = "key-1", .key_len = 5, .value = value.p, .value_len = value.len};
    cnk_batch_builder b;
    cnk_writer bytes;
    cnk_batch batch;
    cnk_records records;
    cnk_record record;
    cnk_scan scan;
    cnk_matcher matcher = {0};
    cnk_batch_builder_init(&b, 0, 0, 0);
    cnk_writer_growing(&bytes, 0);
    CNK_ASSERT(cnk_batch_builder_add(&b, &spec) == 0 && cnk_batch_builder_finish(&b, &bytes) == 0);
    CNK_ASSERT(cnk_batch_parse(bytes.data, bytes.len, &batch) == 0);
    CNK_ASSERT(cnk_records_open(&batch, 0, &records) == 0 && cnk_records_next(&records, &record) == 1);
    const int match = cnk_query_match(query, &matcher, &place, &record);
    CNK_ASSERT(match == 0 || match == 1);
    const cnk_text split = split_of(&record);
    check_judged(query, split, match);
    if (match) check_index(query, &matcher, &record, split);
    cnk_records_close(&records);
    CNK_ASSERT(cnk_scan_open(&scan, query, &matcher, &place, &batch, 0, 1, 0) == 0);
    int rc = CNK_SCAN_GOES_ON;
    while (rc == CNK_SCAN_GOES_ON) rc = cnk_scan_next(&scan, &record);
    CNK_ASSERT(rc == match);
    cnk_scan_close(&scan);
    cnk_matcher_free(&matcher);
    cnk_batch_builder_free(&b);
    cnk_writer_free(&bytes);
}

static void check_texts(const cnk_json_value *v) {
    for (; v; v = v->next) {
        const cnk_json_value *again;
        cnk_writer w;
        cnk_arena arena;
        check_texts(v->first);
        if (v->type != CNK_JSON_STRING) continue;
        cnk_writer_growing(&w, 0);
        cnk_arena_init(&arena, 4096, 0);
        cnk_json_write(&w, v->text.p, v->text.len);
        CNK_ASSERT(cnk_json_tree(w.data, w.len, &arena, NULL, &again) == 0 && again->type == CNK_JSON_STRING);
        /* Bytes that are no characters are replaced. */
        CNK_ASSERT(again->text.len >= v->text.len);
        CNK_ASSERT(again->text.len > v->text.len || memcmp(again->text.p, v->text.p, v->text.len) == 0);
        cnk_arena_free(&arena);
        cnk_writer_free(&w);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_query *query;
    const cnk_json_value *tree;
    cnk_arena arena;
    if (size == 0) return 0;
    const unsigned kind = data[0] % 4;
    const char *text = (const char *)data + 1, *mark = memchr(text, 1, size - 1);
    const size_t len = mark ? (size_t)(mark - text) : size - 1;
    const cnk_text value = mark ? (cnk_text){mark + 1, size - 2 - len} : (cnk_text){"", 0};
    const int rc = parse(kind, (cnk_text){text, len}, &err, &query);
    CNK_ASSERT(rc == 0 || err.text[0]);
    CNK_ASSERT(rc == 0 || (kind != 1 && kind != 3) || strstr(err.text, "up to") || strstr(err.text, "too large"));
    if (rc == 0) {
        check_scan(query, value);
        cnk_query_free(query);
    }
    cnk_arena_init(&arena, 4096, 1 << 24);
    if (cnk_json_tree(value.p, value.len, &arena, NULL, &tree) == 0) check_texts(tree);
    cnk_arena_free(&arena);
    return 0;
}
