/* Names the bytes that find.c may read, so that a store is asked for many at once:
 *
 *     directory ─► blocks of the dictionary ─► lists, lengths, gaps and columns */
#include "platform/base/list.h"
#include "search/index/lookup.h"
#include "search/index/shortcut.h"

typedef struct wants {
    finder f;
    cnk_split_piece *pieces;
    size_t count, max;
} wants;

/* A piece joins one that it touches; if there is no room, the nearest. */
static void want(wants *w, cnk_split_piece piece) {
    cnk_split_piece *nearest = NULL;
    uint64_t least = UINT64_MAX, end = piece.pos + piece.len;
    if (piece.len == 0) return;
    for (cnk_split_piece *p = w->pieces; p < w->pieces + w->count && least > 0; p++) {
        const uint64_t distance = p->pos > end                  ? p->pos - end
                                  : piece.pos > p->pos + p->len ? piece.pos - p->pos - p->len
                                                                : 0;
        if (distance >= least) continue;
        least = distance;
        nearest = p;
    }
    if (!nearest || (least > 0 && w->count < w->max)) {
        w->pieces[w->count++] = piece;
        return;
    }
    if (nearest->pos + nearest->len > end) end = nearest->pos + nearest->len;
    if (piece.pos < nearest->pos) nearest->pos = piece.pos;
    nearest->len = end - nearest->pos;
}

static void want_paged(wants *w, cnk_split_piece part) { want(w, cnk_paged_piece(w->f.split, part)); }

/* ---- the dictionary ------------------------------------------------------------------------------------------------- */

static void want_range(wants *w, const word_range *range) {
    uint32_t block, end;
    cnk_split_blocks(w->f.split, &range->low, &range->high, &block, &end);
    for (; block < end; block++) want_paged(w, cnk_split_block(w->f.split, block));
}

static void want_dictionary(wants *w) {
    const cnk_terms *terms = w->f.question->terms;
    if (w->f.split->has_unmarked && w->f.question->taker && w->f.question->taker->skips_tombstones)
        want_range(w, &(word_range){cnk_mark_word(MARK_VALUE), cnk_mark_word(MARK_VALUE), false});
    if (w->f.split->marks)
        want_range(w, &(word_range){cnk_mark_word(MARK_UNKNOWN), cnk_mark_word(MARK_TOMBSTONE), false});
    for (uint32_t i = 0; i < terms->leaf_count; i++) {
        if (!cnk_lookup_has_field(w->f.split, terms->leaves[i].leaf)) continue;
        for (const terms_option *option = terms->leaves[i].options; option; option = option->next)
            for (const terms_word *word = option->words; word; word = word->next) {
                if (terms->leaves[i].leaf->differences && word->may_be_joined) want_range(w, &word->joined);
                for (uint32_t k = 0; k < word->range_count; k++) want_range(w, &word->ranges[k]);
            }
    }
}

/* ---- lists ---------------------------------------------------------------------------------------------------------- */

static void want_list(finder *f, const postings *list) {
    if (!list || !list->apart) return;
    want_paged(CNK_CONTAINER(f, wants, f), list->block_window.section);
    want_paged(CNK_CONTAINER(f, wants, f), list->skip_window.section);
}

static void want_option(wants *w, const found_option *option) {
    for (uint32_t i = 0; i < option->count; i++)
        for (const found_list *list = option->words[i].lists; list; list = list->next) {
            want_list(&w->f, &list->postings);
            if (option->phrase && option->count > 1 && list->postings.apart)
                want_paged(w, list->postings.position_window.section);
        }
}

/* ---- runs ----------------------------------------------------------------------------------------------------------- */

static void want_column(wants *w, const search_field *field) {
    uint32_t names[2];
    cnk_split_piece piece;
    search_field two[2];
    if (field && cnk_search_field_split(field, two)) want_column(w, &two[1]);
    cnk_columns_names(field, names);
    for (size_t i = 0; i < 2; i++)
        if (cnk_split_chunk_find(w->f.split, w->f.run_number, names[i], &piece)) want(w, piece);
}

static void want_columns_of(wants *w, const search_leaf *leaf) {
    const cnk_split *s = w->f.split;
    want_column(w, &leaf->field);
    for (uint32_t i = 0; i < s->fields.count; i++) {
        const split_field field = cnk_split_field(s, i);
        if (cnk_search_looks_at(leaf, field.part, field.path))
            want_column(w, &(search_field){.part = field.part, .path = field.path});
    }
}

static void want_run(wants *w) {
    const finder *f = &w->f;
    const cnk_terms *terms = f->question->terms;
    bool columns = cnk_shortcut_collects(f) && f->root->confirms;
    want_paged(w, f->run.gaps);
    if (cnk_finder_ranks(f)) want_paged(w, (cnk_split_piece){f->run.first, f->run.rows});
    for (const terms_field *given = terms->fields; columns && given; given = given->next) want_column(w, &given->field);
    for (const found_leaf *leaf = f->leaves; leaf < f->leaves + f->leaf_count; leaf++) {
        if (!leaf->by_columns || cnk_shortcut_times(leaf->leaf, f->run.times) != TIMES_SOME) continue;
        want_columns_of(w, leaf->leaf);
        columns = true;
    }
    if (columns || (f->run.unreadable > 0 && cnk_shortcut_query_times(f, f->run.times) == TIMES_SOME))
        want_column(w, NULL);
}

static void want_runs(wants *w) {
    finder *f = &w->f;
    uint32_t marks = 0;
    bool any = false;
    for (uint32_t run = f->first_run; run < f->end_run; run++) {
        cnk_finder_seek(f, run);
        if (cnk_shortcut_skips_run(f)) continue;
        want_run(w);
        marks |= f->run.marks;
        any = true;
    }
    for (index_mark mark = MARK_UNKNOWN; mark <= MARK_TOMBSTONE; mark++)
        if (marks >> mark & 1) want_list(f, cnk_lookup_mark(f, mark));
    for (uint32_t i = 0; any && i < f->leaf_count; i++)
        for (const found_option *option = f->leaves[i].options; option; option = option->next) want_option(w, option);
}

int cnk_split_wants(const cnk_split *s, const cnk_split_question *q, cnk_split_read *read, void *arg,
                    cnk_split_piece *ret_pieces, size_t max, size_t *ret_count) {
    wants w = {.pieces = ret_pieces, .max = max};
    cnk_finder_begin(&w.f, s, q, read, arg);
    w.f.skips_list = want_list;
    if (!cnk_shortcut_skips_split(&w.f) && cnk_lookup_query(&w.f) && !cnk_shortcut_count(&w.f, &(uint64_t){0}))
        want_runs(&w);
    if (w.f.source.error == CHRONIK_EAGAIN) want_dictionary(&w);
    const int rc = cnk_finder_end(&w.f);
    if (rc && rc != CHRONIK_EAGAIN) return rc;
    *ret_count = w.count;
    return 0;
}
