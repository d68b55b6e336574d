#include "search/index/finder.h"

#include "platform/base/mem.h"

enum { ARENA_CHUNK_BYTES = 32 << 10, ARENA_BYTES_MAX = 64 << 20 };

void cnk_finder_begin(finder *f, const cnk_split *split, const cnk_split_question *q, cnk_split_read *read, void *arg) {
    const uint32_t begun = cnk_split_runs_before(split, q->within.from + 1);
    *f = (finder){.source = {split, read, arg, 0},
                  .split = split,
                  .question = q,
                  .taker = q->terms->judges ? q->taker : NULL,
                  .first_run = begun > 0 ? begun - 1 : 0,
                  .end_run = cnk_split_runs_before(split, q->within.to),
                  .dictionary.source = &f->source};
    cnk_arena_init(&f->arena, ARENA_CHUNK_BYTES, ARENA_BYTES_MAX);
    if (f->end_run == 0) return;
    const split_run last = cnk_split_run(split, f->end_run - 1);
    f->first_document = cnk_split_run(split, f->first_run).first;
    f->end_document = last.first + last.rows;
}

int cnk_finder_end(finder *f) {
    for (found_list *list = f->opened; list; list = list->opened_before) cnk_postings_close(&list->postings);
    cnk_columns_free(f->columns);
    cnk_free(f->dictionary.window.bytes);
    cnk_free(f->gaps.bytes);
    cnk_free(f->starts);
    cnk_arena_free(&f->arena);
    return f->source.error;
}

void *cnk_finder_take(finder *f, size_t size) {
    void *p = f->source.error ? NULL : cnk_arena_alloc(&f->arena, size + 1);
    if (!p) cnk_source_note(&f->source, CHRONIK_ENOMEM);
    return p ? memset(p, 0, size) : NULL;
}

uint64_t *cnk_finder_set(finder *f) { return cnk_finder_take(f, (cnk_set_words(f->split->rows_max) + 1) * 8); }

bool cnk_finder_verdict(finder *f, row_verdict *ret) {
    ret->yes = cnk_finder_set(f);
    ret->may = cnk_finder_set(f);
    return ret->yes && ret->may;
}

/* ---- the run at hand ------------------------------------------------------------------------------------------------ */

void cnk_finder_seek(finder *f, uint32_t run) {
    f->run_number = run;
    f->run = cnk_split_run(f->split, run);
    f->words = cnk_set_words(f->run.rows);
    f->has_columns = f->has_offsets = false;
}

static bool locate_chunk(void *arg, uint32_t run, uint32_t name, cnk_split_piece *ret) {
    return cnk_split_chunk_find(((const finder *)arg)->split, run, name, ret);
}

static int read_chunk(void *arg, uint64_t pos, void *to, size_t len) {
    const split_source *s = &((const finder *)arg)->source;
    return s->read(s->arg, pos, to, len);
}

column_reader *cnk_finder_columns(finder *f) {
    if (!f->columns && !f->source.error) {
        const cnk_search_place place = {f->taker ? f->taker->place.topic : (cnk_text){"", 0},
                                        f->split->place.partition};
        const column_source source = {
            .place = place, .locate = locate_chunk, .read = read_chunk, .match = f->judge_filter, .arg = f};
        f->source.error = cnk_columns_new(&source, &f->columns);
    }
    if (f->source.error) return NULL;
    if (!f->has_columns) cnk_columns_seek(f->columns, f->run_number, f->run.rows);
    f->has_columns = true;
    return f->columns;
}

static bool read_offsets(finder *f) {
    if (f->has_offsets) return true;
    if (!f->offsets) f->offsets = cnk_finder_take(f, f->split->rows_max * sizeof *f->offsets);
    f->gaps.section = f->run.gaps;
    const uint8_t *bytes = f->source.error ? NULL : cnk_window_view(&f->source, &f->gaps, 0, f->run.gaps.len);
    if (!bytes || !f->offsets) return false;
    cnk_reader r = cnk_reader_of(bytes, (size_t)f->run.gaps.len);
    int64_t offset = f->offsets[0] = f->run.offsets.from;
    for (uint32_t row = 1; row < f->run.rows; row++) {
        const uint64_t gap = r.p < r.end && *r.p < 0x80 ? *r.p++ : cnk_read_uvarint(&r);
        if (r.error || gap >= (uint64_t)(f->run.offsets.to - offset - 1)) return cnk_source_corrupt(&f->source);
        f->offsets[row] = offset += (int64_t)gap + 1;
    }
    return f->has_offsets = true;
}

int64_t cnk_finder_offset(finder *f, uint32_t row) {
    if (row == f->run.rows) return f->run.offsets.to;
    return row > 0 && f->run.gaps.len > 0 && read_offsets(f) ? f->offsets[row] : f->run.offsets.from + row;
}

uint32_t cnk_finder_rows_before(finder *f, int64_t offset) {
    uint32_t from = offset >= f->run.offsets.to ? f->run.rows : 0, to = offset <= f->run.offsets.from ? 0 : f->run.rows;
    while (from < to) {
        const uint32_t middle = from + (to - from) / 2;
        if (cnk_finder_offset(f, middle) < offset)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}
