/* Judges records by the index alone, as far as it can tell. Each condition has two sets of records: those that meet it, and those that may. Words give
 * the second, and often the first; columns give both. What matches for sure is counted, or handed to the taker. What may is left to the scan.
 *
 *     for each run, the newest first:  words ─► columns, where words leave doubt ─► ranges for the scan ─► rows for the taker
 *
 * All that may fail is done before a run's first record is handed over. */
#include "base/mem.h"
#include "search/column.h"
#include "search/find.h"

typedef struct verdict {
    split_records yes, may; /* `may` includes `yes` */
} verdict;

typedef struct judge {
    finder *f;
    const cnk_terms *terms;
    split_records *yes[CNK_JUDGED_MAX], *may[CNK_JUDGED_MAX]; /* by leaf; and all by document */
    split_records *counted, *scanned;
    uint32_t *rows; /* of each document of the run, its first */
    /* the run at hand */
    uint32_t first, end; /* of its documents, those that are asked about */
    column_run run;
    column columns[CNK_COLUMNS_MAX];
    uint32_t read; /* a bit for each of them */
    cnk_matcher matcher;
    cnk_value *values;
    char (*digits)[CNK_DIGITS_MAX];
} judge;

static uint32_t row_of(const judge *j, uint32_t document, unsigned record) {
    return j->rows[document - j->run.first_document] + cnk_records_count(j->f->marks[document] & ((1u << record) - 1));
}

static const column *column_of(judge *j, size_t field) {
    if (!(j->read >> field & 1) && !cnk_column_read(&j->run, &j->terms->fields[field], &j->columns[field])) return NULL;
    j->read |= 1u << field;
    return j->columns[field].known ? &j->columns[field] : NULL;
}

/* ---- conditions ----------------------------------------------------------------------------------------------------- */

static bool meets(judge *j, const search_leaf *leaf, cnk_text value) {
    const int rc = cnk_search_meets(leaf, &j->matcher, value);
    if (rc < 0 && !j->f->cursor.error) j->f->cursor.error = rc;
    return rc == 1;
}

/* What holds for all runs. */
static void leaf_by_words(judge *j, uint32_t l) {
    const search_leaf *leaf = j->terms->query->leaves[l];
    const cnk_search_place *place = &j->f->question->taker->place;
    const size_t bytes = j->f->split->documents * sizeof(split_records);
    char room[CNK_DIGITS_MAX];
    if (leaf->field.part == PART_TOPIC || leaf->field.part == PART_PARTITION) {
        const bool met =
            meets(j, leaf, leaf->field.part == PART_TOPIC ? place->topic : cnk_digits(place->partition, room));
        memset(j->may[l], met ? 0xff : 0, bytes);
        memcpy(j->yes[l], j->may[l], bytes);
        return;
    }
    cnk_finder_find(j->f, j->terms->leaves[l].words, j->may[l]);
    memset(j->yes[l], 0, bytes);
    for (uint32_t d = j->f->first; j->terms->leaves[l].by == BY_WORDS && d < j->f->end; d++)
        if (!(j->f->marks[d] & DOCUMENT_UNSURE)) j->yes[l][d] = j->may[l][d];
}

enum { SEEN_NOT_YET, SEEN_NO, SEEN_MAY, SEEN_YES };

/* `seen` keeps the answer for each of the column's texts. A field also exists where fields within it do. */
static int row_by_column(judge *j, const search_leaf *leaf, const column *c, uint32_t row, uint8_t *seen) {
    int best = leaf->kind == LEAF_EXISTS ? SEEN_MAY : SEEN_NO;
    for (uint32_t i = c->first[row]; i < c->first[row + 1] && best != SEEN_YES; i++) {
        const uint64_t cell = c->cells[i];
        uint8_t now = cell == CELL_UNKNOWN ? SEEN_MAY : SEEN_NOT_YET;
        uint8_t *one = (cell & CELL_KIND) == CELL_TEXT ? &seen[cell >> CELL_SHIFT] : &now;
        char room[CNK_DIGITS_MAX];
        if (*one == SEEN_NOT_YET) *one = meets(j, leaf, cnk_column_value(c, cell, room)) ? SEEN_YES : SEEN_NO;
        if (*one > best) best = *one;
    }
    return best;
}

/* For the records that are in doubt. */
static void leaf_by_column(judge *j, uint32_t l) {
    const search_leaf *leaf = j->terms->query->leaves[l];
    const bool by_times = j->terms->leaves[l].by == BY_TIMES;
    const column *c = by_times ? NULL : column_of(j, j->terms->leaves[l].field);
    uint8_t seen[COLUMN_TEXTS_MAX] = {SEEN_NOT_YET};
    if (by_times ? !cnk_column_read_times(&j->run) : !c) return;
    for (uint32_t d = j->first; d < j->end; d++) {
        if (!by_times && j->f->marks[d] & DOCUMENT_UNSURE) continue;
        for (unsigned left = j->scanned[d] & j->may[l][d]; left; left &= left - 1) {
            const unsigned record = (unsigned)__builtin_ctz(left);
            const uint32_t row = row_of(j, d, record);
            const int is = !by_times                                        ? row_by_column(j, leaf, c, row, seen)
                           : cnk_search_time_is_in(leaf, j->run.times[row]) ? SEEN_YES
                                                                            : SEEN_NO;
            if (is == SEEN_YES) j->yes[l][d] |= (split_records)(1u << record);
            if (is == SEEN_NO) j->may[l][d] &= (split_records) ~(1u << record);
        }
    }
}

/* ---- the tree ------------------------------------------------------------------------------------------------------- */

static verdict decide(const judge *j, const search_node *node, uint32_t d) {
    if (node->type == NODE_LEAF) return (verdict){j->yes[node->leaf][d], j->may[node->leaf][d]};
    if (node->type == NODE_NOT) {
        const verdict v = decide(j, node->first, d);
        return (verdict){(split_records)~v.may, (split_records)~v.yes};
    }
    if (node->least > node->count) return (verdict){0, 0};
    verdict at_least[CNK_JUDGED_MAX + 1]; /* by the number of children that match */
    at_least[0] = (verdict){RECORDS_ALL, RECORDS_ALL};
    for (uint32_t i = 1; i <= node->least; i++) at_least[i] = (verdict){0, 0};
    for (const search_node *n = node->first; n && node->least > 0; n = n->next) {
        const verdict v = decide(j, n, d);
        for (uint32_t i = node->least; i > 0; i--) {
            at_least[i].yes |= at_least[i - 1].yes & v.yes;
            at_least[i].may |= at_least[i - 1].may & v.may;
        }
    }
    return at_least[node->least];
}

/* Fills `counted` and `scanned`, and says whether each has any record. */
static verdict decide_run(judge *j) {
    verdict any = {0, 0};
    for (uint32_t d = j->first; d < j->end; d++) {
        const split_records asked = j->f->marks[d] & DOCUMENT_UNKNOWN ? 0 : cnk_finder_asked(j->f, d);
        const bool lacks_values = j->terms->given && j->f->marks[d] & DOCUMENT_UNSURE;
        const verdict v = decide(j, j->terms->query->root, d);
        any.yes |= j->counted[d] = lacks_values ? 0 : v.yes & asked;
        any.may |= j->scanned[d] = v.may & asked & (split_records)~j->counted[d];
    }
    return any;
}

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

static void leave_to_scan(judge *j, uint32_t d, split_records records) {
    j->scanned[d] |= j->counted[d] & records;
    j->counted[d] &= (split_records)~records;
}

static bool is_known(const column *c, uint32_t row) {
    for (uint32_t i = c->first[row]; i < c->first[row + 1]; i++)
        if (c->cells[i] == CELL_UNKNOWN) return false;
    return c->first[row + 1] - c->first[row] <= CNK_ROW_VALUES_MAX;
}

/* Records are left to the scan unless columns have all that the taker needs of them. */
static void read_rows(judge *j) {
    (void)cnk_column_read_times(&j->run);
    for (size_t field = 0; field < j->terms->field_count; field++) {
        if (!(j->terms->given >> field & 1)) continue;
        const column *c = column_of(j, field);
        for (uint32_t d = j->first; d < j->end; d++)
            for (unsigned left = j->counted[d]; left; left &= left - 1) {
                const unsigned record = (unsigned)__builtin_ctz(left);
                if (!c || !is_known(c, row_of(j, d, record))) leave_to_scan(j, d, (split_records)(1u << record));
            }
    }
}

static void hand_over(const judge *j, uint32_t d, unsigned record) {
    const cnk_split_taker *taker = j->f->question->taker;
    const uint32_t row = row_of(j, d, record);
    const cnk_record bare = {
        .offset = j->f->starts[d] + record, .timestamp = j->run.times[row], .key_len = -1, .value_len = -1};
    size_t count = 0;
    for (uint32_t left = j->terms->given; left; left &= left - 1) {
        const search_field *field = &j->terms->fields[__builtin_ctz(left)];
        const column *c = &j->columns[__builtin_ctz(left)];
        for (uint32_t i = c->first[row]; i < c->first[row + 1]; i++, count++)
            j->values[count] =
                (cnk_value){field->part, field->path, cnk_column_value(c, c->cells[i], j->digits[count])};
    }
    taker->row(taker->arg, &bare, &(cnk_values){j->values, count});
}

static void count_run(const judge *j) {
    const cnk_split_taker *taker = j->f->question->taker;
    uint64_t count = 0;
    for (uint32_t d = j->first; d < j->end; d++) {
        count += cnk_records_count(j->counted[d]);
        for (unsigned left = j->terms->rows ? j->counted[d] : 0; left; left &= left - 1)
            hand_over(j, d, (unsigned)__builtin_ctz(left));
    }
    taker->count(taker->arg, count);
    j->f->answer->counted = true;
}

/* ---- runs ----------------------------------------------------------------------------------------------------------- */

static bool run_begin(judge *j, uint32_t first, uint32_t end) {
    j->first = first > j->f->first ? first : j->f->first;
    j->end = end < j->f->end ? end : j->f->end;
    j->run.first_document = first;
    j->run.has_times = false;
    j->run.rows = j->read = 0;
    for (uint32_t d = first; d < end && j->first < j->end; d++) {
        j->rows[d - first] = j->run.rows;
        j->run.rows += cnk_records_count(j->f->marks[d]);
    }
    return j->first < j->end;
}

/* Does the index count any record? */
static bool judge_run(judge *j) {
    verdict any = decide_run(j);
    split_records counted = 0;
    bool again = false;
    for (uint32_t l = 0; any.may && l < j->terms->query->leaf_count; l++) {
        if (j->terms->leaves[l].by != BY_COLUMN && j->terms->leaves[l].by != BY_TIMES) continue;
        leaf_by_column(j, l);
        again = true;
    }
    if (again) any = decide_run(j);
    if (any.yes && j->terms->rows) read_rows(j);
    for (uint32_t d = j->first; any.yes && d < j->end; d++) counted |= j->counted[d];
    return counted != 0;
}

/* False: the answer ends here. */
static bool answer_run(judge *j) {
    finder *f = j->f;
    cnk_split_answer *a = f->answer;
    const cnk_split_question *q = f->question;
    const int64_t from = f->starts[j->first] > q->within.from ? f->starts[j->first] : q->within.from, to = a->below;
    const bool counts = judge_run(j);
    if (f->cursor.error || (counts && (a->count > 0 || q->after_ranges))) return false;
    if (counts && cnk_finder_name(f, j->first, j->end, j->scanned, j->counted)) {
        count_run(j);
        a->below = from;
        return a->count == 0 && q->taker->goes_on(q->taker->arg);
    }
    if (counts) a->count = 0; /* too many ranges: the run is scanned */
    a->below = to;
    if (a->counted && counts) return false;
    for (uint32_t d = j->first; counts && d < j->end; d++) leave_to_scan(j, d, RECORDS_ALL);
    if (!cnk_finder_name(f, j->first, j->end, j->scanned, NULL)) return false;
    a->below = from;
    return a->count > 0 ? !a->counted : q->taker->goes_on(q->taker->arg);
}

static void answer_runs(judge *j) {
    finder *f = j->f;
    uint32_t first_block, block, end = f->split->documents;
    cnk_column_blocks(f->split, COLUMN_TIMES, &first_block, &block);
    f->answer->below = f->question->within.to;
    for (uint32_t first; end > f->first && !f->cursor.error; end = first) {
        first = block > first_block ? cnk_split_block_term(f->split, --block).tail : end;
        if (first >= end || end - first > RUN_DOCUMENTS_MAX)
            f->cursor.error = CHRONIK_ECORRUPT;
        else if (run_begin(j, first, end) && !answer_run(j))
            return;
    }
}

void cnk_finder_judge(finder *f) {
    const size_t documents = f->split->documents, values = f->question->terms->field_count * CNK_ROW_VALUES_MAX + 1;
    judge j = {.f = f, .terms = f->question->terms, .run.cursor = &f->cursor};
    const size_t leaves = j.terms->query->leaf_count;
    split_records *all = cnk_finder_take(f, (2 * leaves + 2) * documents, sizeof *all);
    j.rows = cnk_finder_take(f, documents < RUN_DOCUMENTS_MAX ? documents : RUN_DOCUMENTS_MAX, sizeof *j.rows);
    j.values = cnk_finder_take(f, values, sizeof *j.values);
    j.digits = cnk_finder_take(f, values, sizeof *j.digits);
    if (all && j.rows && j.values && j.digits) {
        j.counted = all;
        j.scanned = all + documents;
        for (uint32_t l = 0; l < leaves; l++) {
            j.yes[l] = all + (2 * (size_t)l + 2) * documents;
            j.may[l] = j.yes[l] + documents;
            leaf_by_words(&j, l);
        }
        answer_runs(&j);
    }
    for (size_t i = 0; i < CNK_COLUMNS_MAX; i++) cnk_column_free(&j.columns[i]);
    cnk_matcher_free(&j.matcher);
    cnk_free(j.run.times);
    cnk_free(j.digits);
    cnk_free(j.values);
    cnk_free(j.rows);
    cnk_free(all);
}
