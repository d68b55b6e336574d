/* Splits of the index are not to be trusted: whatever one holds, looking for words in it ends with an error, or with ranges of offsets that are
 * in order and within what was asked. The first byte chooses: 0: the file as it is; else the checksums are made right first, so that what lies
 * behind them is reached. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "search/format.h"
#include "search/index.h"

enum { SPLIT_BYTES_MAX = 1 << 20, RANGES = 5, PIECES = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int read_split(void *arg, uint64_t pos, void *to, size_t len) {
    const cnk_text *split = arg;
    CNK_ASSERT(pos <= split->len && len <= split->len - pos);
    memcpy(to, split->p + pos, len);
    return 0;
}

/* The trailer, and the blocks as the directory leads to them. */
static void make_right(uint8_t *p, size_t len) {
    if (len < SPLIT_HEAD_BYTES + CNK_SPLIT_TRAILER_BYTES) return;
    uint8_t *trailer = p + len - CNK_SPLIT_TRAILER_BYTES;
    memcpy(trailer, "CNKINDEX", 8);
    cnk_store_le64(trailer + 8, SPLIT_VERSION);
    cnk_store_le64(trailer + 16, len);
    const uint32_t tail = cnk_load_le32(trailer + 24);
    if (tail < SPLIT_HEAD_BYTES + CNK_SPLIT_TRAILER_BYTES || tail > len) return;
    const uint8_t *directory = p + len - tail;
    const uint32_t blocks = cnk_load_le32(directory + SPLIT_HEAD_BYTES - 4);
    for (uint32_t i = 0; i < blocks && SPLIT_HEAD_BYTES + (i + 1) * (uint64_t)SPLIT_ROW_BYTES <= tail; i++) {
        const uint8_t *row = directory + SPLIT_HEAD_BYTES + (size_t)i * SPLIT_ROW_BYTES;
        const uint32_t block = cnk_load_le32(row + 12);
        const uint64_t pos = cnk_load_le64(row + 16);
        if (block < 4 || block > len - tail || pos > len - tail - block) continue;
        cnk_store_le32(p + pos + block - 4, cnk_crc32c(0, p + pos, block - 4));
    }
    cnk_store_le32(p + len - 4, cnk_crc32c(0, directory, tail - 4));
}

static void on_row(void *within, const cnk_record *bare, const cnk_values *known) {
    CNK_ASSERT(bare->offset >= ((cnk_offsets *)within)->from && bare->offset < ((cnk_offsets *)within)->to);
    for (size_t i = 0; i < known->count; i++) (void)cnk_text_is_plain(known->at[i].text); /* reads it */
}

static void on_count(void *arg, uint64_t records) { (void)arg, (void)records; }
static bool goes_on(void *arg) { return arg != NULL; }

static void look(bool takes, cnk_text bytes, const cnk_split *split, const char *what) {
    cnk_query *query;
    cnk_terms *terms;
    cnk_split_range ranges[RANGES];
    cnk_split_piece pieces[PIECES];
    cnk_split_answer answer = {.ranges = ranges, .max = RANGES};
    cnk_offsets within = split->place.offsets;
    const cnk_split_taker taker = {{{"t", 1}, 3}, on_row, on_count, goes_on, &within};
    cnk_order *order = NULL;
    size_t count = 0;
    int64_t last = within.to;
    CNK_ASSERT(cnk_query_parse_text((cnk_text){what, strlen(what)}, CNK_QUERY_LUCENE, 0, NULL, &query) == 0);
    CNK_ASSERT(cnk_order_add(&order, (cnk_text){"n", 1}, false, NULL) == 0);
    const cnk_terms_use use = {.takes = takes, .all = true, .rows = true, .order = order};
    CNK_ASSERT(cnk_terms_of(query, &use, &terms) == 0 && terms);
    (void)cnk_split_pays(split, terms);
    if (cnk_split_wants(split, terms, true, pieces, PIECES, &count) != 0) count = 0;
    for (size_t i = 0; i < count; i++) CNK_ASSERT(cnk_split_piece_has((cnk_split_piece){0, bytes.len}, pieces[i]));
    const int rc = cnk_split_find(split, &(cnk_split_question){.terms = terms, .within = within, .taker = &taker},
                                  read_split, &bytes, &answer);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ECORRUPT || rc == CHRONIK_ENOMEM);
    for (size_t i = 0; rc == 0 && i < answer.count; i++) {
        CNK_ASSERT(ranges[i].from >= answer.below && ranges[i].from < ranges[i].to && ranges[i].to <= last);
        last = ranges[i].from;
    }
    CNK_ASSERT(rc || (answer.below >= within.from && answer.below <= last));
    cnk_terms_free(terms);
    cnk_order_free(order);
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
        for (size_t i = 0; i < 2 * sizeof queries / sizeof queries[0]; i++)
            look(i % 2, (cnk_text){(const char *)p, len}, &split, queries[i / 2]);
        merge((cnk_text){(const char *)p, len}, &split);
    }
    free(p);
    return 0;
}
