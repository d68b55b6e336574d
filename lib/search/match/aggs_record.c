/* Counts a scanned record: its values for all fields that the aggregations name become one row of cells. */
#include "platform/base/list.h"
#include "search/match/aggs_count.h"
#include "search/match/aggs_metric.h"
#include "search/match/aggs_terms.h"

typedef struct found_value {
    size_t field, at, len; /* in the aggregations' `bytes`. Of a stand-in, the field is AGG_FIELDS_MAX more */
    bool is_quoted;
} found_value;

typedef struct record_walk {
    search_walk walk;
    cnk_aggs *aggs;
    size_t before_json;
} record_walk;

static void on_value(search_walk *w, search_part part, cnk_text path, cnk_text value, bool piece) {
    cnk_aggs *a = CNK_CONTAINER(w, record_walk, walk)->aggs;
    for (size_t i = 0; i < a->request->field_count && !piece; i++) {
        const search_field *f = &a->request->fields[i];
        const bool own = f->part == part && cnk_text_equal(f->path, path);
        if (!own && !cnk_search_stands_in(f, part, path)) continue;

        const found_value found = {own ? i : i + AGG_FIELDS_MAX, a->bytes.len, value.len,
                                   !w->at_number && cnk_aggs_is_respelled(value)};
        cnk_write_bytes(&a->values, &found, sizeof found);
        cnk_write_bytes(&a->bytes, value.p, value.len);
    }
}

/* Values from a text that is not JSON after all are dropped. */
static void on_json(search_walk *w, bool begins) {
    record_walk *walk = CNK_CONTAINER(w, record_walk, walk);
    if (begins) walk->before_json = walk->aggs->values.len;
    walk->aggs->values.len = walk->before_json;
}

static int find_values(cnk_aggs *a, cnk_text topic, const cnk_record *record, const cnk_values *known) {
    record_walk w = {.walk = {.value = on_value, .json = on_json, .m = &a->matcher}, .aggs = a};
    unsigned parts = 0;
    a->values.len = a->bytes.len = 0;
    for (uint32_t i = 0; i < a->request->field_count; i++)
        parts |= 1u << a->request->fields[i].part | 1u << a->request->fields[i].instead.part;
    if (parts & 1u << PART_TOPIC) on_value(&w.walk, PART_TOPIC, (cnk_text){"", 0}, topic, false);
    if (parts & 1u << PART_KEY) cnk_search_walk_key(&w.walk, record);
    if (parts & 1u << PART_HEADER) cnk_search_walk_headers(&w.walk, record);
    if (parts & 1u << PART_VALUE) cnk_search_walk_value(&w.walk, record);
    cnk_search_walk_known(&w.walk, known);
    return w.walk.error || a->values.error || a->bytes.error ? CHRONIK_ENOMEM : 0;
}

/* Writes the cells that a part of the record, or the values found for `field`, give. Returns their number. */
static inline uint32_t put_cells(cnk_aggs *a, size_t field, search_part part, int32_t partition,
                                 const cnk_record *record, value_cell *cells) {
    const found_value *values = (const void *)a->values.data;
    cnk_text *texts = (void *)a->texts.data;
    uint32_t n = 0;
    if (part == PART_PARTITION) cells[n++] = (value_cell){partition, FORM_NUMBER, 0};
    if (part == PART_OFFSET) cells[n++] = (value_cell){record->offset, FORM_NUMBER, 0};
    if (part == PART_TIMESTAMP) cells[n++] = (value_cell){record->timestamp, FORM_NUMBER, 0};
    for (size_t i = 0; i < a->values.len / sizeof *values; i++) {
        if (values[i].field != field) continue;
        texts[i] = (cnk_text){values[i].len ? (const char *)a->bytes.data + values[i].at : "", values[i].len};
        cells[n++] = (value_cell){(int64_t)i, FORM_TEXT, values[i].is_quoted ? AGG_QUOTED : 0};
    }
    return n;
}

/* Among the times of documents, the record's timestamp is a time too, and no number whose unit has to be guessed. */
static uint32_t put_stand_in(cnk_aggs *a, uint32_t field, int32_t partition, const cnk_record *record,
                             value_cell *cells) {
    const search_part part = a->request->fields[field].instead.part;
    if (part != PART_TIMESTAMP) return put_cells(a, field + AGG_FIELDS_MAX, part, partition, record, cells);
    *cells = (value_cell){record->timestamp, FORM_TIME, 3};
    if (!cnk_cell_is_valid(*cells, 0)) *cells = (value_cell){record->timestamp, FORM_NUMBER, 0};
    return record->timestamp >= 0;
}

static int make_row(cnk_aggs *a, int32_t partition, const cnk_record *record) {
    const size_t room = a->values.len / sizeof(found_value) + a->request->field_count;
    if (cnk_writer_reserve(&a->cells, room * sizeof(value_cell)) ||
        cnk_writer_reserve(&a->texts, room * sizeof(cnk_text)))
        return CHRONIK_ENOMEM;
    value_cell *cells = (void *)a->cells.data;
    cnk_text *texts = (void *)a->texts.data;
    for (uint32_t field = 0, n = 0; field < a->request->field_count; field++) {
        const search_field *f = &a->request->fields[field];
        const uint32_t first = n;
        n += put_cells(a, field, f->part, partition, record, cells + n);
        if (n == first && f->instead.part != PART_ANY) {
            n += put_stand_in(a, field, partition, record, cells + n);
            if (n > first) cnk_search_note(f->instead.differences, DIFFERS_IN_NAMES_OF_FIELDS);
        }
        a->spans[field] = (cell_span){first, n - first};
        a->row[field] = (cell_rows){cells, &a->spans[field], texts};
        a->inputs[field] = &a->row[field];
    }
    a->epoch++;
    return 0;
}

int cnk_aggs_add(cnk_aggs *a, const cnk_search_place *place, const cnk_record *record, const cnk_values *known) {
    static const uint64_t bitmaps[] = {0, 1};
    for (uint32_t f = 0; f < a->request->filter_count; f++) {
        const int met = cnk_search_match(a->request->filters[f], &a->matcher, place, record, known);
        if (met < 0) return met;
        a->matches[f] = &bitmaps[met];
    }
    int rc = find_values(a, place->topic, record, known);
    if (!rc) rc = make_row(a, place->partition, record);
    for (const agg *x = a->request->first; x && !rc; x = x->next)
        rc = cnk_aggs_count_rows(a, x, &a->results[x->place], &(uint16_t){0}, 1);
    return rc ? rc : cnk_aggs_prune(a);
}

bool cnk_aggs_met_broken(cnk_aggs *a) {
    const bool met = a->matcher.met_broken;
    a->matcher.met_broken = false;
    return met;
}
