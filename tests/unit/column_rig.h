/* Columns without a split around them, for their test, fuzzer and benchmark: chunks in memory, and a page of hits. */
#ifndef CNK_TESTS_COLUMN_RIG_H
#define CNK_TESTS_COLUMN_RIG_H

#include "platform/base/assert.h"
#include "platform/base/list.h"
#include "search/index/chunk_read.h"
#include "search/index/columns.h"
#include "search/match/values.h"

enum { RIG_RUNS = 160, RIG_WORDS = CHUNK_ROWS_MAX / 64, RIG_HITS = 10, RIG_RANK_BYTES = 600 };
#define RIG_PLACE ((cnk_search_place){{"orders", 6}, 3})

/* ---- requests, with ' for " -------------------------------------------------------------------------------------------- */

static inline const cnk_json_value *rig_json(const char *text, cnk_arena *arena) {
    const size_t len = strlen(text);
    const cnk_json_value *tree;
    cnk_arena_init(arena, 4096, 0);
    char *json = cnk_arena_alloc(arena, len);
    for (size_t i = 0; i < len; i++) json[i] = (char)(text[i] == '\'' ? '"' : text[i]);
    CNK_ASSERT(cnk_json_tree(json, len, arena, NULL, &tree) == 0);
    return tree;
}

static inline cnk_query *rig_query(const char *text) {
    cnk_arena arena;
    cnk_query *query;
    CNK_ASSERT(cnk_query_parse(rig_json(text, &arena), 0, NULL, &query) == 0);
    cnk_arena_free(&arena);
    return query;
}

/* A blank before the request asks for documents. */
static inline cnk_aggs *rig_aggs(const char *text) {
    cnk_arena arena;
    cnk_aggs *aggs;
    CNK_ASSERT(
        (text[0] == ' ' ? cnk_aggs_parse_for_documents : cnk_aggs_parse)(rig_json(text, &arena), 0, NULL, &aggs) == 0);
    cnk_arena_free(&arena);
    return aggs;
}

/* The caller frees it. NULL: an error. */
static inline char *rig_answer(const cnk_aggs *aggs) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_aggs_put(aggs, &w);
    cnk_write_u8(&w, 0);
    if (w.error) cnk_writer_free(&w);
    for (size_t i = 0; i < w.len; i++)
        if (w.data[i] == '"') w.data[i] = '\'';
    return (char *)w.data;
}

/* ---- chunks ----------------------------------------------------------------------------------------------------------- */

typedef struct rig_run {
    uint32_t rows, chunks, names[CHUNKS_MAX];
    cnk_split_piece pieces[CHUNKS_MAX];
} rig_run;

typedef struct column_rig { /* zeroed at first */
    chunk_writer *writer;
    column_reader *reader;
    search_walk walk;
    cnk_matcher matcher;
    cnk_writer bytes;
    uint64_t bytes_read;
    uint32_t rows, run_count;
    rig_run runs[RIG_RUNS];
} column_rig;

static inline void rig_on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_chunks_put(CNK_CONTAINER(w, column_rig, walk)->writer, part, path, value, piece || !cnk_text_is_plain(value));
}

static inline void rig_on_json(search_walk *w, bool begins) {
    if (!begins) cnk_chunks_doubt(CNK_CONTAINER(w, column_rig, walk)->writer);
}

static inline void rig_begin(column_rig *rig) {
    if (!rig->writer) rig->writer = cnk_chunks_new();
    if (!rig->bytes.data) cnk_writer_growing(&rig->bytes, 0);
    rig->walk = (search_walk){.value = rig_on_value, .json = rig_on_json, .m = &rig->matcher};
    rig->bytes.len = rig->run_count = 0;
}

static inline void rig_add(column_rig *rig, const cnk_record *record) {
    rig->rows++;
    cnk_chunks_row(rig->writer, record->offset, record->timestamp);
    cnk_search_walk_value(&rig->walk, record);
}

static inline void rig_end_run(column_rig *rig) {
    rig_run *run = &rig->runs[rig->run_count++];
    uint32_t name;
    cnk_text chunk;
    for (run->chunks = 0; cnk_chunks_next(rig->writer, &name, &chunk); run->chunks++) {
        CNK_ASSERT(run->chunks == 0 || name > run->names[run->chunks - 1]);
        run->names[run->chunks] = name;
        run->pieces[run->chunks] = (cnk_split_piece){rig->bytes.len, chunk.len};
        cnk_write_bytes(&rig->bytes, chunk.p, chunk.len);
    }
    run->rows = rig->rows;
    rig->rows = 0;
    cnk_chunks_begin(rig->writer);
}

static inline bool rig_locate(void *arg, uint32_t number, uint32_t name, cnk_split_piece *ret_piece) {
    const rig_run *run = &((column_rig *)arg)->runs[number];
    for (uint32_t i = 0; i < run->chunks; i++) {
        *ret_piece = run->pieces[i];
        if (run->names[i] == name) return true;
    }
    return false;
}

static inline int rig_read(void *arg, uint64_t pos, void *to, size_t len) {
    column_rig *rig = arg;
    CNK_ASSERT(pos + len <= rig->bytes.len);
    memcpy(to, rig->bytes.data + pos, len);
    rig->bytes_read += len;
    return 0;
}

/* A query is one condition here, or holds if any of its conditions does. */
static inline int rig_match(void *arg, const cnk_query *query, const uint64_t *asked, uint64_t *yes, uint64_t *may) {
    column_reader *reader = ((column_rig *)arg)->reader;
    CNK_ASSERT(query->leaf_count == 1 || (query->root->least == 1 && query->root->count == query->leaf_count));
    int rc = cnk_columns_filter(reader, query->leaves[0], asked, yes, may);
    for (uint32_t leaf = 1; leaf < query->leaf_count && !rc; leaf++) {
        uint64_t other_yes[RIG_WORDS], other_may[RIG_WORDS];
        rc = cnk_columns_filter(reader, query->leaves[leaf], asked, other_yes, other_may);
        for (uint32_t i = 0; i < (reader->rows + 63) / 64; i++) {
            yes[i] |= other_yes[i];
            may[i] |= other_may[i];
        }
    }
    return rc;
}

static inline int rig_open(column_rig *rig) {
    cnk_columns_free(rig->reader);
    rig->reader = NULL;
    rig->bytes_read = 0;
    return cnk_columns_new(&(column_source){RIG_PLACE, rig_locate, rig_read, rig_match, rig}, &rig->reader);
}

/* Collects the run's rows that match for sure. `query` NULL: all match. */
static inline int rig_search(column_rig *rig, uint32_t run, const cnk_query *query, const column_collector *to,
                             uint64_t *ret_sure, uint64_t *ret_to_scan) {
    const uint32_t rows = rig->runs[run].rows, words = (rows + 63) / 64;
    uint64_t all[RIG_WORDS], *asked = query ? all : ret_sure;
    memset(asked, 0xff, words * sizeof *asked);
    memset(ret_to_scan, 0, words * sizeof *asked);
    if (rows % 64) asked[words - 1] >>= 64 - rows % 64;
    cnk_columns_seek(rig->reader, run, rows);
    int rc = query ? rig_match(rig, query, asked, ret_sure, ret_to_scan) : 0;
    for (uint32_t i = 0; query && i < words; i++) ret_to_scan[i] &= ~ret_sure[i];
    if (!rc) rc = cnk_columns_prepare(rig->reader, to, ret_sure, ret_to_scan);
    return rc ? rc : cnk_columns_collect(rig->reader, to, ret_sure);
}

/* ---- a page, and a check sum of bars ----------------------------------------------------------------------------------- */

typedef struct rig_hit {
    int64_t offset, timestamp;
    char rank[RIG_RANK_BYTES];
} rig_hit;

typedef struct rig_page {
    cnk_order *order;
    bool oldest_first;
    cnk_matcher *matcher;
    size_t count, offered;
    uint64_t bars;
    rig_hit hits[RIG_HITS + 1];
} rig_page;

static inline bool rig_comes_first(const rig_page *page, const rig_hit *a, const rig_hit *b) {
    const int order = page->order ? cnk_order_compare(page->order, a->rank, b->rank) : 0;
    if (order) return order < 0;
    return (page->order || a->timestamp == b->timestamp ? a->offset > b->offset : a->timestamp > b->timestamp) !=
           page->oldest_first;
}

static inline int rig_on_hit(void *arg, const cnk_record *record, const cnk_values *known) {
    rig_page *page = arg;
    rig_hit hit = {.offset = record->offset, .timestamp = record->timestamp};
    cnk_text rank = {"", 0};
    size_t at = page->count;
    const int rc = page->order ? cnk_order_rank(page->order, page->matcher, &RIG_PLACE, record, known, 0, &rank) : 0;
    if (rc) return rc;
    memcpy(hit.rank, rank.p, rank.len);
    for (; at > 0 && rig_comes_first(page, &hit, &page->hits[at - 1]); at--) page->hits[at] = page->hits[at - 1];
    page->hits[at] = hit;
    page->count += page->count < RIG_HITS;
    page->offered++;
    return 0;
}

static inline bool rig_last_hit(void *arg, cnk_text *ret_rank, int64_t *ret_timestamp) {
    const rig_page *page = arg;
    *ret_rank = (cnk_text){page->hits[RIG_HITS - 1].rank, RIG_RANK_BYTES};
    *ret_timestamp = page->hits[RIG_HITS - 1].timestamp;
    return page->count == RIG_HITS;
}

static inline bool rig_loses_ties(void *arg, int64_t offset) {
    return offset < ((rig_page *)arg)->hits[RIG_HITS - 1].offset;
}

static inline bool rig_on_times(void *arg, int64_t from_ms, int64_t to_ms, uint64_t rows) {
    const uint64_t bar = (uint64_t)(from_ms / 5000);
    if (from_ms / 5000 != to_ms / 5000) return false;
    ((rig_page *)arg)->bars += bar * bar * rows;
    return true;
}

static inline column_collector rig_collector(cnk_aggs *aggs, rig_page *page) {
    return (column_collector){aggs,         rig_on_hit,     page->order,  page->oldest_first,
                              rig_last_hit, rig_loses_ties, rig_on_times, page};
}

/* ---- columns against the scan ------------------------------------------------------------------------------------------ */

static inline void rig_scan(const column_collector *to, const cnk_record *record) {
    CNK_ASSERT(cnk_aggs_add(to->aggs, &RIG_PLACE, record, NULL) == 0 && rig_on_hit(to->arg, record, NULL) == 0);
    rig_on_times(to->arg, record->timestamp, record->timestamp, 1);
}

typedef struct rig_comparison {
    char *by_scan, *by_columns; /* the aggregations; the caller frees both */
    bool same_hits;
    uint32_t sure, misjudged;
} rig_comparison;

/* Each run has aggregations of its own, which are joined. */
static inline rig_comparison rig_compare(column_rig *rig, const cnk_record *records, const cnk_query *query,
                                         const char *aggs, rig_page page) {
    rig_page scanned = page;
    const column_collector scan = rig_collector(rig_aggs(aggs), &scanned);
    cnk_aggs *joined = rig_aggs(aggs);
    rig_comparison c = {0};
    uint64_t sure[RIG_WORDS], to_scan[RIG_WORDS];
    CNK_ASSERT(rig_open(rig) == 0);
    for (uint32_t run = 0; run < rig->run_count; run++) records += rig->runs[run].rows;
    for (uint32_t run = rig->run_count; run-- > 0;) {
        column_collector columns = rig_collector(NULL, &page);
        CNK_ASSERT(cnk_aggs_fork(joined, &columns.aggs) == 0 &&
                   rig_search(rig, run, query, &columns, sure, to_scan) == 0);
        for (uint32_t row = rig->runs[run].rows; row-- > 0;) {
            const cnk_record *record = --records;
            const bool is_sure = sure[row / 64] >> row % 64 & 1, is_left = to_scan[row / 64] >> row % 64 & 1;
            const bool matches = !query || cnk_query_match(query, &rig->matcher, &RIG_PLACE, record) == 1;
            c.sure += is_sure;
            c.misjudged += is_sure != (matches && !is_left);
            if (matches) rig_scan(&scan, record);
            if (matches && is_left) rig_scan(&columns, record);
        }
        CNK_ASSERT(cnk_aggs_join(joined, columns.aggs) == 0);
        cnk_aggs_free(columns.aggs);
    }
    c.same_hits = page.count == scanned.count && page.bars == scanned.bars &&
                  memcmp(page.hits, scanned.hits, page.count * sizeof page.hits[0]) == 0;
    c.by_scan = rig_answer(scan.aggs);
    c.by_columns = rig_answer(joined);
    cnk_aggs_free(scan.aggs);
    cnk_aggs_free(joined);
    return c;
}

#endif
