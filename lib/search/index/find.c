/* Answers a question from a split. Records that match for sure go to the taker, and those that may match become ranges for the scan.
 *
 *     dictionary ─► for each run, the newest first:  bounds of scores ─► judge ─► ranges ─► taker */
#include <math.h>

#include "platform/base/mem.h"
#include "search/index/judge.h"
#include "search/index/lookup.h"
#include "search/index/rank.h"
#include "search/index/shortcut.h"

enum {
    NEAR_ROWS = 16,        /* rows that lie closer together share a range */
    ALONE_ROWS_MAX = 4096, /* without a taker an answer ends once it names so many rows, or has judged so many runs */
    ALONE_RUNS_MAX = 32,
    ENTRIES_FOR_A_RUN =
        1024 /* of the dictionary: after a long lookup more runs are judged, since the next question repeats it */
};

typedef struct answering {
    finder f;
    cnk_split_answer *answer;
    ranker *ranker;
    uint64_t named, judged_runs;
    /* the run at hand */
    cnk_bar bar;
    bool collects;   /* its matches go to the collector */
    uint64_t *asked; /* in the end: the rows that are answered, and in no range */
    uint64_t *unknown, *scanned;
    row_verdict verdict;
} answering;

static bool take_sets(answering *a) {
    finder *f = &a->f;
    if (a->asked) return true;
    f->judge_filter = cnk_judge_filter;
    a->asked = cnk_finder_set(f);
    a->scanned = cnk_finder_set(f);
    if (f->split->marks >> MARK_UNKNOWN & 1) a->unknown = cnk_finder_set(f);
    if (f->split->marks >> MARK_PIECES & 1) f->pieces = cnk_finder_set(f);
    for (size_t i = 0; i < sizeof f->scratch / sizeof f->scratch[0]; i++) f->scratch[i] = cnk_finder_set(f);
    if (cnk_finder_ranks(f)) a->ranker = cnk_rank_new(f);
    return cnk_finder_verdict(f, &a->verdict);
}

/* False: the run has no row with the mark, and the set is untouched. */
static bool read_marked(finder *f, index_mark mark, uint64_t *to) {
    postings *list = cnk_finder_has_mark(f, mark) ? cnk_lookup_mark(f, mark) : NULL;
    if (!list) return false;
    cnk_set_clear(to, f->words);
    cnk_postings_mark(list, f->run.first, f->run.rows, NULL, to);
    return true;
}

/* An unknown row reaches up to the next one, so it may be asked for although it begins earlier. */
static void choose_rows(answering *a) {
    finder *f = &a->f;
    const cnk_offsets within = f->question->within;
    const bool has_unknown = read_marked(f, MARK_UNKNOWN, a->unknown);
    uint32_t first = cnk_finder_rows_before(f, within.from);
    if (has_unknown && first > 0 && cnk_set_has(a->unknown, first - 1) && cnk_finder_offset(f, first) > within.from)
        first--;
    memset(a->asked, 0xff, f->words * 8);
    cnk_set_remove_range(a->asked, 0, first);
    cnk_set_remove_range(a->asked, cnk_finder_rows_before(f, within.to), (uint32_t)f->words * 64);
    if (has_unknown) cnk_set_and(a->unknown, a->unknown, a->asked, f->words);
    if (has_unknown) cnk_set_minus(a->asked, a->asked, a->unknown, f->words);
    (void)read_marked(f, MARK_PIECES, f->pieces);
    if (f->taker && f->taker->skips_tombstones && read_marked(f, MARK_TOMBSTONE, f->scratch[0]))
        cnk_set_minus(a->asked, a->asked, f->scratch[0], f->words);
}

static cnk_bar bar_below(const answering *a, int64_t offset) {
    return a->f.taker ? a->f.taker->bar(a->f.taker->arg, offset) : a->f.question->bar;
}

/* Leaves a few matches to the scan, which warns only if a word is joined there. Any more cause the warning unread. */
static void check_joined(const finder *f, uint64_t *yes) {
    const uint64_t rows = atomic_load(f->joined) & DIFFERS_IN_WORDS ? 0 : cnk_set_count(yes, f->words);
    if (rows == 0) return;

    if (f->question->is_tiered || atomic_fetch_add(f->question->terms->checked_rows, rows) + rows > CHECKED_ROWS_MAX)
        cnk_search_note(f->joined, DIFFERS_IN_WORDS);
    else
        cnk_set_clear(yes, f->words);
}

/* It alternates between the matches and the replaced offsets, so the fewer of the two set its time. */
static void drop_replaced(finder *f, row_verdict v) {
    int64_t replaced = cnk_finder_replaced_before(f, f->run.offsets.to);
    for (uint32_t row = f->run.rows; replaced >= f->run.offsets.from && cnk_set_before(v.may, &row);) {
        const int64_t offset = cnk_finder_offset(f, row);
        if (replaced > offset) replaced = cnk_finder_replaced_before(f, offset + 1);

        if (replaced == offset) {
            cnk_set_remove(v.may, row);
            cnk_set_remove(v.yes, row);
        } else {
            row = cnk_finder_rows_before(f, replaced + 1);
        }
    }
}

/* Leaves the taker's rows in verdict.yes, and fills `scanned`. */
static void judge_run(answering *a) {
    finder *f = &a->f;
    const row_verdict v = a->verdict;
    if (a->ranker) a->bar = bar_below(a, a->answer->below);
    const bool promises = a->ranker && cnk_rank_bound(a->ranker, a->bar, a->asked);
    if (!a->ranker || a->bar.counts) {
        cnk_judge_node(f, f->root, a->asked, v);
    } else if (promises) {
        cnk_judge_node(f, f->root, a->ranker->promising, v);
    } else {
        cnk_set_clear(v.yes, f->words);
        cnk_set_clear(v.may, f->words);
    }
    drop_replaced(f, v);
    if (promises && !f->source.error) cnk_rank_prepare(a->ranker, a->bar, v);
    if (promises && !a->bar.counts) cnk_set_and(v.may, v.may, a->ranker->promising, f->words);
    if (!cnk_finder_takes(f, f->run.offsets)) cnk_set_clear(v.yes, f->words);
    if (f->joined) check_joined(f, v.yes);
    cnk_set_minus(a->scanned, v.may, v.yes, f->words);
    if (cnk_finder_has_mark(f, MARK_UNKNOWN)) cnk_set_or(a->scanned, a->unknown, f->words);
    a->collects = cnk_shortcut_collects(f);
    if (a->collects && cnk_set_before(v.yes, &(uint32_t){f->run.rows}) && cnk_finder_columns(f))
        f->source.error = cnk_columns_prepare(f->columns, f->taker->collector, v.yes, a->scanned);
}

/* ---- ranges --------------------------------------------------------------------------------------------------------- */

static cnk_split_range range_of(answering *a, uint32_t row) {
    finder *f = &a->f;
    const cnk_offsets within = f->question->within;
    const bool unknown = cnk_finder_has_mark(f, MARK_UNKNOWN) && cnk_set_has(a->unknown, row);
    const int64_t from = cnk_finder_offset(f, row), to = unknown ? cnk_finder_offset(f, row + 1) : from + 1;
    return (cnk_split_range){from > within.from ? from : within.from, to < within.to ? to : within.to,
                             a->ranker && !unknown ? cnk_rank_row(a->ranker, a->bar, row) : INFINITY};
}

/* Takes the rows of all ranges out of `asked`. If the answer becomes full, it takes out the older rows too, and returns false. */
static bool name_rows(answering *a) {
    cnk_split_answer *answer = a->answer;
    uint32_t first = 0, last = 0; /* the rows of the last range; 0: it is another run's */
    for (uint32_t row = a->f.run.rows; cnk_set_before(a->scanned, &row);) {
        const cnk_split_range range = range_of(a, row);
        if (!a->bar.counts && !cnk_bar_passes(a->bar, range.best)) continue;
        if (first > 0 && (a->ranker ? first - row == 1 && last - row < NEAR_ROWS : first - row <= NEAR_ROWS)) {
            cnk_split_range *joined = &answer->ranges[answer->count - 1];
            joined->from = range.from;
            if (range.best > joined->best) joined->best = range.best;
            cnk_set_remove_range(a->asked, row, first);
        } else if (answer->count < answer->max) {
            answer->ranges[answer->count++] = range;
            cnk_set_remove(a->asked, row);
            last = row;
        } else {
            cnk_set_remove_range(a->asked, 0, row + 1);
            answer->below = range.to;
            return false;
        }
        first = row;
        a->named++;
    }
    return true;
}

/* ---- the taker ------------------------------------------------------------------------------------------------------ */

static void hand_over_best(answering *a, const uint64_t *rows) {
    finder *f = &a->f;
    if (!cnk_set_and(a->ranker->promising, a->ranker->promising, rows, f->words)) return;
    for (uint32_t row = f->run.rows; !f->source.error && cnk_set_before(a->ranker->promising, &row);) {
        if (!cnk_bar_passes(a->bar, a->ranker->bounds[row / 64])) {
            row -= row % 64;
            continue;
        }
        const float score = cnk_rank_row(a->ranker, a->bar, row);
        if (!cnk_bar_passes(a->bar, score)) continue;
        const int64_t offset = cnk_finder_offset(f, row);
        if (!f->source.error) f->source.error = f->taker->scored(f->taker->arg, offset, score);
        a->bar = bar_below(a, offset);
    }
}

static void count(const cnk_split_taker *taker, uint64_t matches, cnk_split_answer *answer) {
    if (matches == 0) return;
    taker->count(taker->arg, matches);
    answer->counted = true;
}

static void hand_over(answering *a) {
    finder *f = &a->f;
    uint64_t *rows = a->verdict.yes;
    if (!f->taker || f->source.error || !cnk_set_and(rows, rows, a->asked, f->words)) return;
    count(f->taker, cnk_set_count(rows, f->words), a->answer);
    if (a->collects) f->source.error = cnk_columns_collect(f->columns, f->taker->collector, rows);
    if (a->ranker) hand_over_best(a, rows);
}

static void count_unreadable(answering *a) {
    finder *f = &a->f;
    const time_cover cover = cnk_shortcut_query_times(f, f->run.times);
    uint64_t *rows = f->scratch[0];
    if (cover == TIMES_NONE || !read_marked(f, MARK_UNREADABLE, rows)) return;
    cnk_set_and(rows, rows, a->asked, f->words);
    for (uint32_t row = f->run.rows; cover == TIMES_SOME && cnk_set_before(rows, &row) && cnk_finder_columns(f);) {
        int64_t ms = 0;
        f->source.error = cnk_columns_timestamp(f->columns, row, &ms);
        if (cnk_shortcut_query_times(f, (cnk_query_times){ms, ms}) == TIMES_NONE) cnk_set_remove(rows, row);
    }
    a->answer->unreadable += cnk_set_count(rows, f->words);
}

/* ---- runs ----------------------------------------------------------------------------------------------------------- */

/* False: the answer ends within the run. */
static bool answer_run(answering *a) {
    if (!take_sets(a)) return false;
    choose_rows(a);
    judge_run(a);
    if (a->f.source.error) return false;
    const bool whole = name_rows(a);
    hand_over(a);
    count_unreadable(a);
    a->judged_runs++;
    return whole && !a->f.source.error;
}

static bool goes_on(const answering *a) {
    const cnk_split_taker *taker = a->f.question->taker;
    if (a->judged_runs <= a->f.entries / ENTRIES_FOR_A_RUN) return true;
    if (!a->f.taker && (a->named >= ALONE_ROWS_MAX || a->judged_runs >= ALONE_RUNS_MAX)) return false;
    return !taker || taker->goes_on(taker->arg);
}

static void answer_runs(answering *a) {
    finder *f = &a->f;
    for (uint32_t run = f->end_run; run-- > f->first_run;) {
        cnk_finder_seek(f, run);
        if (f->run.offsets.to < a->answer->below) a->answer->below = f->run.offsets.to;
        if (cnk_shortcut_skips_run(f))
            a->answer->unreadable += cnk_shortcut_query_times(f, f->run.times) == TIMES_ALL ? f->run.unreadable : 0;
        else if (!goes_on(a) || !answer_run(a))
            return;
    }
    a->answer->below = f->question->within.from;
}

/* Its words have other borders, and its numbers are words. So it only counts all of its records, and leaves any other query to the scan. */
static void answer_version3(const cnk_split *s, const cnk_split_question *q, cnk_split_answer *answer) {
    const cnk_query *query = q->terms->query;
    const bool whole = q->within.from == s->place.offsets.from && q->within.to == s->place.offsets.to && s->marks == 0;
    if (whole && q->taker && !q->taker->skips_tombstones && q->terms->judges && !q->terms->rows &&
        query->leaf_count == 0 && cnk_search_decide(&(cnk_matcher){0}, query->root))
        count(q->taker, s->documents, answer);
    else
        answer->ranges[answer->count++] = (cnk_split_range){q->within.from, q->within.to, INFINITY};
}

int cnk_split_find(const cnk_split *s, const cnk_split_question *q, cnk_split_read *read, void *arg,
                   cnk_split_answer *answer) {
    answering a = {.answer = answer};
    uint64_t matches;
    *answer = (cnk_split_answer){.ranges = answer->ranges, .max = answer->max, .below = q->within.from};
    if (s->version == 3) {
        answer_version3(s, q, answer);
        return 0;
    }
    cnk_finder_begin(&a.f, s, q, read, arg);
    if (cnk_shortcut_skips_split(&a.f) || !cnk_lookup_query(&a.f)) return cnk_finder_end(&a.f);
    answer->outdated = a.f.outdated;
    if (cnk_shortcut_count(&a.f, &matches)) {
        count(a.f.taker, matches, answer);
        answer->unreadable = s->unreadable;
    } else {
        answer->below = q->within.to;
        answer_runs(&a);
    }
    if (a.ranker) cnk_free(a.ranker->lengths.bytes);
    return cnk_finder_end(&a.f);
}
