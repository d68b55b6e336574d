/* Splits of the index are not to be trusted: whatever one holds, looking for words in it ends with an error, or with ranges of offsets that are
 * in order and within what was asked. The first byte chooses: 0: the file as it is; else the checksums are made right first, so that what lies
 * behind them is reached. */
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/crc32c.h"
#include "platform/base/mem.h"
#include "search/index/columns.h"
#include "search/index/pages.h"
#include "search/index/split.h"

enum { SPLIT_BYTES_MAX = 1 << 20, RANGES = 5, PIECES = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_split(void *arg, uint64_t pos, void *to, size_t len) {
    const cnk_text *split = arg;
    CNK_ASSERT(pos <= split->len && len <= split->len - pos);
    memcpy(to, split->p + pos, len);
    return 0;
}

/* The trailer, and the pages. */
static void make_right(uint8_t *p, size_t len) {
    uint8_t *trailer = p + len - CNK_SPLIT_TRAILER_BYTES;
    memcpy(trailer, "CNKINDEX", 8);
    cnk_store_le32(trailer + 8, trailer[8] == 3 ? 3 : CNK_SPLIT_VERSION);
    cnk_store_le32(trailer + 12, trailer[12] & SPLIT_HAS_SCHEMAS);
    cnk_store_le64(trailer + 16, len);
    const uint32_t tail = cnk_split_tail(trailer, len);
    if (tail == 0) return;
    const uint64_t paged = cnk_paged_size(cnk_load_le32(p + len - tail + SPLIT_PLACE_BYTES + 4));
    for (size_t at = 0; paged <= len - tail && at < paged; at += SPLIT_PAGE_BYTES) {
        const size_t payload = paged - at < SPLIT_PAGE_BYTES ? (size_t)paged - at - 4 : SPLIT_PAGE_PAYLOAD;
        cnk_store_le32(p + at + payload, cnk_crc32c((uint32_t)(at / SPLIT_PAGE_BYTES), p + at, payload));
    }
    cnk_store_le32(p + len - 4, cnk_crc32c(0, p + len - tail, tail - 4));
}

static int on_scored(void *within, int64_t offset, float score) {
    CNK_ASSERT(offset >= ((cnk_offsets *)within)->from && offset < ((cnk_offsets *)within)->to &&
               cnk_score_is_sound(score));
    return 0;
}

/* Columns have offsets and checksums of their own. */
static int on_hit(void *arg, const cnk_record *bare, const cnk_values *known) {
    (void)arg, (void)bare;
    for (size_t i = 0; i < known->count; i++) (void)cnk_text_is_plain(known->at[i].text); /* reads it */
    return 0;
}

static cnk_bar bar_of(void *arg, int64_t below) { return (void)arg, (cnk_bar){.score = 0.3f, .counts = below % 2}; }
static void on_count(void *arg, uint64_t records) { (void)arg, (void)records; }
static bool goes_on(void *arg) { return arg != NULL; }

static void look(bool takes, bool by_score, cnk_text bytes, const cnk_split *split, const char *what) {
    cnk_query *query;
    cnk_terms *terms;
    cnk_split_range ranges[RANGES];
    cnk_split_piece pieces[PIECES];
    cnk_split_answer answer = {.ranges = ranges, .max = RANGES};
    cnk_offsets within = split->place.offsets;
    cnk_scorer *scorer = NULL;
    cnk_order *order = NULL;
    size_t count = 0;
    int64_t last = within.to;
    CNK_ASSERT(cnk_query_parse_text((cnk_text){what, strlen(what)}, CNK_QUERY_LUCENE, 0, NULL, &query) == 0);
    CNK_ASSERT(cnk_order_add(&order, (cnk_text){"n", 1}, false, NULL) == 0);
    CNK_ASSERT(!by_score || cnk_scorer_new(query, &scorer) == 0);
    if (by_score) cnk_scorer_settle(scorer);
    const column_collector collector = {.hit = on_hit, .order = order};
    const cnk_split_taker taker = {{{"t", 1}, 3}, by_score ? NULL : &collector,  on_count,      goes_on, bar_of,
                                   on_scored,     .skips_tombstones = !by_score, .arg = &within};
    const cnk_terms_use use = {.by_score = by_score, .takes = takes, .all = true, .rows = true, .order = order};
    CNK_ASSERT(cnk_terms_of(query, &use, &terms) == 0 && terms);
    const cnk_split_question question = {.terms = terms, .within = within, .scorer = scorer, .taker = &taker};
    (void)cnk_split_wants(split, &question, read_split, &bytes, pieces, PIECES, &count);
    for (size_t i = 0; i < count; i++) CNK_ASSERT(cnk_split_piece_has((cnk_split_piece){0, bytes.len}, pieces[i]));
    const int rc = cnk_split_find(split, &question, read_split, &bytes, &answer);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_ENOMEM);
    for (size_t i = 0; rc == 0 && i < answer.count; i++) {
        CNK_ASSERT(ranges[i].from >= answer.below && ranges[i].from < ranges[i].to && ranges[i].to <= last);
        last = ranges[i].from;
    }
    CNK_ASSERT(rc || (answer.below >= within.from && answer.below <= last));
    cnk_terms_free(terms);
    cnk_order_free(order);
    cnk_scorer_free(scorer);
    cnk_query_free(query);
}

/* A merge reads every term. */
static void merge(cnk_text bytes, const cnk_split *split) {
    const cnk_merge_input input = {split, read_split, &bytes};
    cnk_merge *m = NULL;
    cnk_text out;
    (void)cnk_split_check(split, read_split, &bytes);
    if (cnk_merge_new(&input, 1, &m) != 0) return;
    while (cnk_merge_next(m, &out) == 1) {
    }
    cnk_merge_free(m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const queries[] = {"card", "d*", "order-4711 OR 7", "transaction_id_1 AND card",
                                          "card AND n:>5 AND NOT m:a"};
    cnk_split split;
    if (size < 1 + CNK_SPLIT_TRAILER_BYTES || size > SPLIT_BYTES_MAX) return 0;
    const size_t len = size - 1;
    uint8_t *p = malloc(len);
    CNK_ASSERT(p != NULL);
    memcpy(p, data + 1, len);
    if (data[0]) make_right(p, len);
    const uint32_t tail = cnk_split_tail(p + len - CNK_SPLIT_TRAILER_BYTES, len);
    if (tail && cnk_split_open(p + len - tail, tail, len, &split) == 0) {
        for (size_t i = 0; i < 4 * sizeof queries / sizeof queries[0]; i++)
            look(i & 1, i & 2, (cnk_text){(const char *)p, len}, &split, queries[i / 4]);
        merge((cnk_text){(const char *)p, len}, &split);
    }
    free(p);
    return 0;
}
