/* The first byte chooses a request. Then come values, one a line, and behind a byte 1 changes: each a place of two bytes, and a byte to flip there.
 *
 * Columns of these values answer as the scan does. With the changes in them and no check of CRCs, they answer or are corrupt. Changed partial results are
 * refused, or give JSON. Input that begins with TZif is a time zone: each time lies in its bucket. */
#include "../unit/column_rig.h"
#include "mutations/switches.h"
#include "search/match/aggs_step.h"

enum { ROWS = 70, ROWS_MAX = 300, VALUE_BYTES = 200 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const conditions[] = {"{'exists':{'field':'offset'}}", "{'range':{'a':{'gt':2.5}}}",
                                         "{'range':{'a':{'lt':'2026-06-01'}}}", "{'prefix':{'a':'1'}}"};
static const char *const requests[] = {
    "{'t':{'terms':{'field':'a.keyword'},'aggs':{'s':{'stats':{'field':'offset'}}}},'s':{'stats':{'field':'a'}}}",
    "{'c':{'cardinality':{'field':'a'}},'p':{'percentiles':{'field':'a'}},'e':{'extended_stats':{'field':'a'}}}",
    "{'d':{'date_histogram':{'field':'a','calendar_interval':'1M','min_doc_count':1}},'t':{'terms':{'field':'a','value_"
    "type':'long'}}}",
    "{'h':{'histogram':{'field':'a','interval':3,'min_doc_count':1}},'r':{'range':{'field':'a','ranges':[{'from':1,'to'"
    ":9}]}}}"};

static column_rig rig;
static cnk_record records[ROWS_MAX];

/* The lines repeat until there are enough rows. */
static void make_run(cnk_text lines, int rows) {
    static char values[ROWS_MAX][VALUE_BYTES + 8];
    size_t at = 0;
    rig_begin(&rig);
    for (int i = 0; i < rows; i++) {
        size_t len = 0;
        while (at + len < lines.len && len < VALUE_BYTES && lines.p[at + len] != '\n') len++;
        memcpy(values[i], "{\"a\":[", 7);
        memcpy(values[i] + 6, lines.p + at, len);
        values[i][6 + len] = ']';
        values[i][7 + len] = '}';
        records[i] = (cnk_record){
            .offset = i, .timestamp = (int64_t)at * 999, .value = (uint8_t *)values[i], .value_len = (int32_t)len + 8};
        rig_add(&rig, &records[i]);
        at = at + len + 1 < lines.len ? at + len + 1 : 0;
    }
    rig_end_run(&rig);
}

static void change(cnk_writer *bytes, cnk_text changes) {
    for (size_t i = 0; i + 3 <= changes.len; i += 3)
        bytes->data[cnk_load_le16(changes.p + i) % bytes->len] ^= (uint8_t)changes.p[i + 2];
}

static void answer_is_json(const cnk_aggs *aggs) {
    cnk_writer w;
    cnk_json json;
    cnk_writer_growing(&w, 0);
    cnk_aggs_put(aggs, &w);
    cnk_json_open(&json, w.data, w.len);
    for (cnk_json_type type; (type = cnk_json_next(&json)) != CNK_JSON_END;) CNK_ASSERT(type != CNK_JSON_ERROR);
    cnk_writer_free(&w);
}

static void take_changed(cnk_aggs *aggs, cnk_text changes) {
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_aggs_write(aggs, &w);
    change(&w, changes);
    cnk_reader r = cnk_reader_of(w.data, w.len);
    const int rc = cnk_aggs_take(aggs, &r);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EPROTO);
    if (rc == 0) answer_is_json(aggs);
    cnk_writer_free(&w);
}

static void search_changed(const cnk_query *query, const char *request, rig_page page, cnk_text changes) {
    const column_collector to = rig_collector(rig_aggs(request), &page);
    uint64_t sure[RIG_WORDS], to_scan[RIG_WORDS];
    CNK_ASSERT(rig_open(&rig) == 0 && rig_search(&rig, 0, query, &to, sure, to_scan) == 0);
    take_changed(to.aggs, changes);
    change(&rig.bytes, changes);
    page.count = 0;
    cnk_index_bug = CNK_INDEX_BUG_TRUSTS_BLOCK;
    CNK_ASSERT(rig_open(&rig) == 0);
    const int rc = rig_search(&rig, 0, query, &to, sure, to_scan);
    cnk_index_bug = CNK_INDEX_BUG_NONE;
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ECORRUPT);
    answer_is_json(to.aggs);
    cnk_aggs_free(to.aggs);
}

static void try_zone(cnk_text file) {
    agg days = {.type = AGG_DATES, .unit = 'd', .step_ms = 86400000};
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    const int rc = cnk_zone_parse(file, &arena, &days.zone);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EINVAL);
    for (size_t i = 1; rc == 0 && i < days.zone->count && i < 10; i++) {
        const int64_t ms = days.zone->periods[i].from_ms;
        int64_t step;
        if (cnk_aggs_step_of_time(&days, ms, &step)) CNK_ASSERT(step <= ms && ms < cnk_aggs_step_after(&days, step));
    }
    cnk_arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 4 || memcmp(data, "TZif", 4) == 0) {
        try_zone((cnk_text){(const char *)data, size});
        return 0;
    }
    const char *lines = (const char *)data + 1, *mark = memchr(lines, 1, size - 1),
               *request = requests[data[0] / 4 % 4];
    const size_t len = mark ? (size_t)(mark - lines) : size - 1;
    cnk_query *query = rig_query(conditions[data[0] % 4]);
    rig_page page = {.matcher = &rig.matcher};
    CNK_ASSERT(cnk_order_add(&page.order, cnk_text_of("a"), data[0] & 16, NULL) == 0);
    make_run((cnk_text){lines, len}, data[0] & 128 ? ROWS_MAX : ROWS);
    const rig_comparison c = rig_compare(&rig, records, query, request, page);
    CNK_ASSERT(c.misjudged == 0 && c.same_hits && strcmp(c.by_scan, c.by_columns) == 0);
    if (mark) search_changed(query, request, page, (cnk_text){mark + 1, size - 2 - len});
    cnk_free(c.by_scan);
    cnk_free(c.by_columns);
    cnk_order_free(page.order);
    cnk_query_free(query);
    return 0;
}
