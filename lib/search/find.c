/* Answers a query from a split. Each step yields one byte for each document: the impact of the terms there, or 0 where they are missing. */
#include <math.h>

#include "base/mem.h"
#include "search/format.h"

enum {
    NEAR = 16 /* documents: what lies closer together is scanned in one go, for that is quicker than to fetch twice */
};

typedef struct finder {
    const cnk_split *split;
    const cnk_split_question *question;
    split_cursor cursor; /* has the error */
    uint32_t *list;      /* these four: one for each document */
    uint8_t *may;
    bool *unknown;
    int64_t *starts;  /* and the end of the last; NULL: nobody has asked yet */
    uint8_t *impacts; /* the same for each leaf that scores */
} finder;

static void *take(finder *f, size_t count, size_t size) {
    void *p = f->cursor.error ? NULL : cnk_malloc(count * size);
    if (!p && !f->cursor.error) f->cursor.error = CHRONIK_ENOMEM;
    return p;
}

static bool read_starts(finder *f) {
    const cnk_split *s = f->split;
    if (f->starts) return !f->cursor.error;
    f->unknown = take(f, s->documents, sizeof *f->unknown);
    f->starts = take(f, (size_t)s->documents + 1, sizeof *f->starts);
    if (!f->starts) return false;
    f->cursor.error = cnk_split_documents(s, f->starts, f->unknown);
    f->starts[s->documents] = s->place.offsets.to;
    return !f->cursor.error;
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

/* ---- terms ---------------------------------------------------------------------------------------------------------- */

static void find_terms(finder *f, search_term low, search_term high, uint8_t *documents) {
    split_cursor *c = &f->cursor;
    cnk_cursor_seek(c, low, high);
    while (cnk_cursor_next(c) && cnk_term_compare(c->term, high) <= 0) {
        const uint8_t *impacts;
        const bool wanted = cnk_term_compare(c->term, low) >= 0;
        const uint32_t count = cnk_cursor_list(c, wanted ? f->list : NULL, &impacts);
        for (uint32_t i = 0; wanted && i < count; i++)
            documents[f->list[i]] = cnk_impact_max(documents[f->list[i]], impacts[i]);
    }
}

static void find_ids(finder *f, const search_leaf *leaf, uint8_t *documents) {
    const cnk_split_place *place = &f->split->place;
    for (const search_id *id = leaf->ids; id < leaf->ids + leaf->count; id++)
        if (id->partition == place->partition && id->offset >= place->offsets.from && id->offset < place->offsets.to &&
            read_starts(f))
            documents[document_of(f, id->offset)] = IMPACT_ANY;
}

static bool is_empty(const finder *f, const uint8_t *documents) {
    return documents[0] == 0 && memcmp(documents, documents + 1, f->split->documents - 1) == 0;
}

static void find_node(finder *f, const terms_node *n, uint8_t *documents) {
    const uint32_t count = f->split->documents;
    memset(documents, n->type == TERMS_ANY ? IMPACT_ANY : 0, count);
    if (n->type == TERMS_WORD) find_terms(f, n->low, n->high, documents);
    if (n->type == TERMS_IDS) find_ids(f, n->leaf, documents);
    if ((n->type != TERMS_ALL_OF && n->type != TERMS_ONE_OF) || !n->first) return;
    find_node(f, n->first, documents);
    uint8_t *other = n->first->next ? take(f, count, 1) : NULL;
    for (const terms_node *c = n->first->next; other && c && !f->cursor.error; c = c->next) {
        if (n->type == TERMS_ALL_OF && is_empty(f, documents)) break;
        find_node(f, c, other);
        if (n->type == TERMS_ALL_OF)
            for (uint32_t i = 0; i < count; i++) documents[i] = cnk_impact_min(documents[i], other[i]);
        else
            for (uint32_t i = 0; i < count; i++) documents[i] = cnk_impact_max(documents[i], other[i]);
    }
    cnk_free(other);
}

/* ---- ranges --------------------------------------------------------------------------------------------------------- */

static void find_impacts(finder *f) {
    const cnk_terms *t = f->question->terms;
    if (!f->question->scorer || !t->bounds) return;
    f->impacts = take(f, t->scoring_count + 1, f->split->documents);
    for (size_t i = 0; f->impacts && i < t->scoring_count; i++)
        find_node(f, t->scoring[i], f->impacts + i * f->split->documents);
}

static float best_of(const finder *f, uint32_t document) {
    if (!f->impacts || f->unknown[document]) return INFINITY;
    return cnk_scorer_best(f->question->scorer, f->impacts + document, f->split->documents);
}

/* The newest first. With scores each document is a range of its own. */
static void to_ranges(const finder *f, cnk_split_answer *a) {
    const cnk_offsets within = f->question->within;
    const uint32_t first = document_of(f, within.from);
    uint32_t last = 0; /* of the range at hand, the document that it begins with */
    for (uint32_t i = document_of(f, within.to - 1) + 1; i-- > first;) {
        if (!f->may[i] && !f->unknown[i]) continue;
        const float best = best_of(f, i);
        if (f->impacts && !cnk_bar_passes(f->question->bar, best)) continue;
        const int64_t from = f->starts[i] > within.from ? f->starts[i] : within.from;
        const int64_t to = f->starts[i + 1] < within.to ? f->starts[i + 1] : within.to;
        if (a->count > 0 && last - i <= NEAR && !f->impacts) {
            a->ranges[a->count - 1].from = from;
        } else if (a->count == a->max) {
            a->below = a->ranges[a->count - 1].from;
            return;
        } else {
            a->ranges[a->count++] = (cnk_split_range){from, to, best};
        }
        last = i;
    }
}

int cnk_split_find(const cnk_split *s, const cnk_split_question *q, cnk_split_read *read, void *arg,
                   cnk_split_answer *answer) {
    finder f = {.split = s, .question = q, .cursor = {.split = s, .read = read, .arg = arg}};
    answer->count = 0;
    answer->below = q->within.from;
    f.list = take(&f, s->documents, sizeof *f.list);
    f.may = take(&f, s->documents, 1);
    if (f.may) find_node(&f, q->terms->root, f.may);
    if (f.may && !is_empty(&f, f.may)) find_impacts(&f);
    if (read_starts(&f) && f.may) to_ranges(&f, answer);
    cnk_free(f.list);
    cnk_free(f.may);
    cnk_free(f.unknown);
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

static void want_blocks(wants *w, search_term low, search_term high) {
    uint32_t first, end;
    cnk_split_blocks(w->split, low, high, &first, &end);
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
    if (n->type == TERMS_WORD) want_blocks(w, n->low, n->high);
    if (n->type != TERMS_ALL_OF && n->type != TERMS_ONE_OF) return;
    for (const terms_node *c = n->first; c && !w->error; c = c->next) want_node(w, c);
}

int cnk_split_wants(const cnk_split *s, const cnk_terms *t, cnk_split_piece *ret_pieces, size_t max,
                    size_t *ret_count) {
    wants w = {.split = s, .pieces = ret_pieces, .max = max};
    want_node(&w, t->root);
    for (size_t i = 0; i < t->scoring_count; i++) want_node(&w, t->scoring[i]);
    if (!w.error) *ret_count = w.count;
    return w.error;
}
