/* Answers a query from a split: finds the records that may have its words, and turns them into ranges. With a taker, judge.c decides more. */
#include "search/find.h"

#include <math.h>

#include "base/mem.h"
#include "search/column.h"

enum {
    NEAR = 16 /* documents: what lies closer together is scanned in one go, for that is quicker than to fetch twice */
};

void *cnk_finder_take(finder *f, size_t count, size_t size) {
    void *p = f->cursor.error ? NULL : cnk_malloc(count * size);
    if (!p && !f->cursor.error) f->cursor.error = CHRONIK_ENOMEM;
    return p;
}

/* The last document that begins at the offset or before it. */
static uint32_t document_of(const finder *f, int64_t offset) {
    uint32_t low = 0, high = f->split->documents;
    while (low + 1 < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (f->starts[middle] <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static bool read_documents(finder *f) {
    const cnk_split *s = f->split;
    f->list = cnk_finder_take(f, s->documents, sizeof *f->list);
    f->listed = cnk_finder_take(f, s->documents, sizeof *f->listed);
    f->marks = cnk_finder_take(f, s->documents, sizeof *f->marks);
    f->starts = cnk_finder_take(f, (size_t)s->documents + 1, sizeof *f->starts);
    if (!f->list || !f->listed || !f->marks || !f->starts) return false;
    f->cursor.error = cnk_split_documents(s, f->starts, f->marks);
    if (f->cursor.error) return false;
    f->starts[s->documents] = s->place.offsets.to;
    f->first = document_of(f, f->question->within.from);
    f->end = document_of(f, f->question->within.to - 1) + 1;
    return true;
}

split_records cnk_finder_asked(const finder *f, uint32_t d) {
    const cnk_offsets within = f->question->within;
    if (d > f->first && d + 1 < f->end) return (split_records)f->marks[d];
    return (split_records)(f->marks[d] & cnk_records_first(within.to - f->starts[d]) &
                           ~(uint32_t)cnk_records_first(within.from - f->starts[d]));
}

/* ---- terms ---------------------------------------------------------------------------------------------------------- */

/* One walk of the tree serves two questions. For each document it gives either the records that may have the terms, or their impact. */
typedef enum finding { FIND_RECORDS, FIND_IMPACTS } finding;

static void find_terms(finder *f, const terms_node *n, finding what, uint16_t *to) {
    split_cursor *c = &f->cursor;
    cnk_cursor_seek(c, n->low, n->high);
    while (cnk_cursor_next(c) && cnk_term_compare(c->term, n->high) <= 0) {
        const uint8_t *impacts;
        const bool wanted = cnk_term_compare(c->term, n->low) >= 0;
        const uint32_t count = cnk_cursor_list(c, wanted ? f->list : NULL, wanted ? f->listed : NULL, &impacts);
        for (uint32_t i = 0; wanted && i < count; i++) {
            uint16_t *one = &to[f->list[i]];
            *one = what == FIND_RECORDS ? *one | f->listed[i] : cnk_impact_max((uint8_t)*one, impacts[i]);
        }
    }
}

static void find_ids(const finder *f, const search_leaf *leaf, finding what, uint16_t *to) {
    const cnk_split_place *place = &f->split->place;
    for (const search_id *id = leaf->ids; id < leaf->ids + leaf->count; id++) {
        if (id->partition != place->partition || id->offset < place->offsets.from || id->offset >= place->offsets.to)
            continue;
        const uint32_t d = document_of(f, id->offset);
        const int64_t record = id->offset - f->starts[d];
        to[d] |= what == FIND_IMPACTS ? IMPACT_ANY : cnk_records_first(record + 1) ^ cnk_records_first(record);
    }
}

static bool is_empty(const finder *f, const uint16_t *found) {
    return found[0] == 0 && memcmp(found, found + 1, (f->split->documents - 1) * sizeof *found) == 0;
}

static void join(const finder *f, bool all, finding what, uint16_t *to, const uint16_t *other) {
    for (uint32_t d = f->first; d < f->end; d++) {
        if (what == FIND_RECORDS)
            to[d] = all ? to[d] & other[d] : to[d] | other[d];
        else
            to[d] = (all ? cnk_impact_min : cnk_impact_max)((uint8_t)to[d], (uint8_t)other[d]);
    }
}

static void find_node(finder *f, const terms_node *n, finding what, uint16_t *to) {
    const uint32_t count = f->split->documents;
    memset(to, n->type == TERMS_ANY ? 0xff : 0, count * sizeof *to);
    if (n->type == TERMS_WORD) find_terms(f, n, what, to);
    if (n->type == TERMS_IDS) find_ids(f, n->leaf, what, to);
    if ((n->type != TERMS_ALL_OF && n->type != TERMS_ONE_OF) || !n->first) return;
    find_node(f, n->first, what, to);
    uint16_t *other = n->first->next ? cnk_finder_take(f, count, sizeof *other) : NULL;
    for (const terms_node *c = n->first->next; other && c && !f->cursor.error; c = c->next) {
        if (n->type == TERMS_ALL_OF && is_empty(f, to)) break;
        find_node(f, c, what, other);
        join(f, n->type == TERMS_ALL_OF, what, to, other);
    }
    cnk_free(other);
}

void cnk_finder_find(finder *f, const terms_node *words, split_records *ret) { find_node(f, words, FIND_RECORDS, ret); }

/* ---- ranges --------------------------------------------------------------------------------------------------------- */

static void find_impacts(finder *f) {
    const cnk_terms *t = f->question->terms;
    const size_t documents = f->split->documents;
    if (!f->question->scorer || !t->bounds) return;
    uint16_t *found = cnk_finder_take(f, documents, sizeof *found);
    f->impacts = cnk_finder_take(f, t->scoring_count + 1, documents);
    for (size_t i = 0; found && f->impacts && i < t->scoring_count; i++) {
        find_node(f, t->scoring[i], FIND_IMPACTS, found);
        for (uint32_t d = f->first; d < f->end; d++) f->impacts[i * documents + d] = (uint8_t)found[d];
    }
    cnk_free(found);
}

static float best_of(const finder *f, uint32_t d) {
    if (!f->impacts || f->marks[d] & DOCUMENT_UNKNOWN) return INFINITY;
    return cnk_scorer_best(f->question->scorer, f->impacts + d, f->split->documents);
}

/* `apart`: it may not join the last range. With scores each document is a range of its own. */
static bool range_add(finder *f, uint32_t d, cnk_offsets offsets, bool apart) {
    cnk_split_answer *a = f->answer;
    const float best = best_of(f, d);
    if (f->impacts && !cnk_bar_passes(f->question->bar, best)) return true;
    if (a->count > 0 && f->range_first - d <= NEAR && !f->impacts && !apart) {
        a->ranges[a->count - 1].from = offsets.from;
    } else if (a->count == a->max) {
        a->below = a->ranges[a->count - 1].from;
        return false;
    } else {
        a->ranges[a->count++] = (cnk_split_range){offsets.from, offsets.to, best};
    }
    f->range_first = d;
    return true;
}

static int64_t last_of(unsigned records) { return 31 - __builtin_clz(records); }

bool cnk_finder_name(finder *f, uint32_t first, uint32_t end, const split_records *scanned,
                     const split_records *counted) {
    const cnk_offsets within = f->question->within;
    bool apart = false;
    for (uint32_t d = end; d-- > first;) {
        const int64_t start = f->starts[d];
        unsigned others = counted ? counted[d] : 0;
        if (f->marks[d] & DOCUMENT_UNKNOWN) {
            const int64_t to = f->starts[d + 1] < within.to ? f->starts[d + 1] : within.to;
            if (!range_add(f, d, (cnk_offsets){start > within.from ? start : within.from, to}, apart)) return false;
            apart = false;
            continue;
        }
        for (unsigned left = scanned[d] ? scanned[d] & cnk_finder_asked(f, d) : 0; left;) {
            const int64_t last = last_of(left);
            apart |= others >> last != 0;
            others &= cnk_records_first(last);
            const unsigned below = others ? cnk_records_first(last_of(others)) : 0;
            if (!range_add(f, d, (cnk_offsets){start + __builtin_ctz(left & ~below), start + last + 1}, apart))
                return false;
            apart = false;
            left &= below;
        }
        apart |= others != 0;
    }
    return true;
}

static void name_all(finder *f) {
    split_records *may = cnk_finder_take(f, f->split->documents, sizeof *may);
    if (may) cnk_finder_find(f, f->question->terms->root, may);
    if (may && !is_empty(f, may)) find_impacts(f);
    if (may && !f->cursor.error && cnk_finder_name(f, f->first, f->end, may, NULL))
        f->answer->below = f->question->within.from;
    cnk_free(may);
}

int cnk_split_find(const cnk_split *s, const cnk_split_question *q, cnk_split_read *read, void *arg,
                   cnk_split_answer *answer) {
    finder f = {.split = s, .question = q, .answer = answer, .cursor = {.split = s, .read = read, .arg = arg}};
    answer->count = 0;
    answer->below = q->within.to;
    answer->counted = false;
    if (read_documents(&f)) (q->taker && q->terms->query ? cnk_finder_judge : name_all)(&f);
    if (f.cursor.error && !answer->counted) answer->below = q->within.to;
    if (f.cursor.error) answer->count = 0;
    cnk_free(f.list);
    cnk_free(f.listed);
    cnk_free(f.marks);
    cnk_free(f.starts);
    cnk_free(f.impacts);
    cnk_free(f.cursor.block);
    return f.cursor.error;
}

/* ---- what will be read ------------------------------------------------------------------------------------------------ */

typedef struct wants {
    const cnk_split *split;
    cnk_split_piece *pieces;
    size_t count, max;
    int error;
} wants;

static void want_blocks(wants *w, uint32_t first, uint32_t end) {
    if (first >= end) return;
    const cnk_split_piece a = cnk_split_block(w->split, first), z = cnk_split_block(w->split, end - 1);
    if (z.pos < a.pos || z.pos > w->split->size || z.len > w->split->size - z.pos || z.len == 0) {
        w->error = CHRONIK_ECORRUPT;
        return;
    }
    const cnk_split_piece piece = {a.pos, z.pos + z.len - a.pos};
    for (size_t i = 0; i < w->count; i++)
        if (cnk_split_piece_has(w->pieces[i], piece)) return;
    if (w->count == w->max)
        w->error = CHRONIK_ETOOLARGE;
    else
        w->pieces[w->count++] = piece;
}

static void want_node(wants *w, const terms_node *n) {
    uint32_t first = 0, end = 0;
    if (n->type == TERMS_WORD) cnk_split_blocks(w->split, n->low, n->high, &first, &end);
    want_blocks(w, first, end);
    if (n->type != TERMS_ALL_OF && n->type != TERMS_ONE_OF) return;
    for (const terms_node *c = n->first; c && !w->error; c = c->next) want_node(w, c);
}

static void want_column(wants *w, uint32_t name) {
    uint32_t first, end;
    cnk_column_blocks(w->split, name, &first, &end);
    want_blocks(w, first, end);
}

static void want_judged(wants *w, const cnk_terms *t) {
    for (uint32_t i = 0; i < t->query->leaf_count; i++) want_node(w, t->leaves[i].words);
    if (t->columns) want_column(w, COLUMN_TIMES);
    for (size_t i = 0; i < t->field_count; i++) want_column(w, cnk_column_name(t->fields[i].part, t->fields[i].path));
}

/* By the length of their blocks, which is a few bytes for each document that has a term. */
static bool is_common(const cnk_split *s, const terms_node *n) {
    uint32_t first = 0, end = 0;
    uint64_t bytes = 0;
    for (const terms_node *c = n->type == TERMS_ANY ? NULL : n->first; c; c = c->next)
        if (is_common(s, c) != (n->type == TERMS_ALL_OF)) return n->type != TERMS_ALL_OF;
    if (n->type == TERMS_WORD) cnk_split_blocks(s, n->low, n->high, &first, &end);
    for (; first < end; first++) bytes += cnk_split_block(s, first).len;
    return n->type == TERMS_ANY || n->type == TERMS_ALL_OF || bytes > s->documents / 2;
}

bool cnk_split_pays(const cnk_split *s, const cnk_terms *t) {
    return t->query && (!t->columns || is_common(s, t->root));
}

int cnk_split_wants(const cnk_split *s, const cnk_terms *t, bool with_taker, cnk_split_piece *ret_pieces, size_t max,
                    size_t *ret_count) {
    wants w = {.split = s, .pieces = ret_pieces, .max = max};
    if (with_taker && t->query)
        want_judged(&w, t);
    else
        want_node(&w, t->root);
    for (size_t i = 0; i < t->scoring_count; i++) want_node(&w, t->scoring[i]);
    if (!w.error) *ret_count = w.count;
    return w.error;
}
