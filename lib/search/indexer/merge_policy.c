/* Neighbouring splits are merged
 *  - from eight on, if none has more than a sixth of their records' bytes;
 *  - from two on, if none has more than two thirds, and they nearly fill a split, or leave no room for another like the last,
 *    or lie between two much larger ones, or are an hour old, or a quiet partition has more than eight.
 *
 * So each merge makes a record's split half as large again at least, and no byte is merged often. A split is deleted only with its last record,
 * so it spans an eighth of the retention at most. */
#include "search/indexer/merge_policy.h"

#include "search/indexer/gaps.h"

enum {
    MERGE_LEAST = 8,
    RETENTION_SHARE = 8,
    TAILS_BYTES_MAX = 2 << 20, /* of the parts' directories, which bounds the number of runs, too */
    RECORD_BYTES_LEAST = 16
};

typedef struct merge_sum {
    size_t count, young;
    uint64_t text, largest, records, bytes, tails;
} merge_sum;

static uint64_t records_max(const cnk_split_place *p) {
    const uint64_t offsets = (uint64_t)(p->offsets.to - p->offsets.from);
    return offsets < p->text / RECORD_BYTES_LEAST ? offsets : p->text / RECORD_BYTES_LEAST;
}

static bool exceeds_eighths(uint64_t text, uint64_t records, uint64_t eighths) {
    return text > cnk_indexer_full_bytes() / 8 * eighths || records > INDEX_FULL_RECORDS / 8 * eighths;
}

static bool is_old(const cnk_split_place *p, int64_t now_ms) {
    return p->made_ms <= now_ms - (int64_t)cnk_indexer_visit_ms() * INDEX_AGE_VISITS;
}

bool cnk_indexer_is_settled(const cnk_split_place *p, int64_t now_ms) {
    return is_old(p, now_ms) || exceeds_eighths(p->text, records_max(p), 4);
}

/* Producers choose timestamps freely. Those outside of the retention count as its ends. */
static int64_t age_ms(const merge_limits *l, int64_t ms) {
    if (ms >= l->now_ms) return 0;
    const int64_t age = l->now_ms - (ms > 0 ? ms : 0);
    return age < l->retention_ms ? age : l->retention_ms;
}

/* About when the records of a split begin. */
static int64_t begin_ms(const index_view *view, size_t i) {
    const cnk_split_place *p = &view->at[i]->place;
    while (i > 0 && view->at[i - 1]->bytes == 0) i--;
    const int64_t before_ms = i > 0 ? view->at[i - 1]->place.newest_ms : p->made_ms;
    return before_ms < p->newest_ms ? before_ms : p->newest_ms;
}

static bool spans_too_long(const merge_limits *l, int64_t from_ms, int64_t to_ms) {
    return l->retention_ms >= 0 && age_ms(l, from_ms) - age_ms(l, to_ms) > l->retention_ms / RETENTION_SHARE;
}

static bool may_merge(const index_part *part, const index_split *s) {
    return (s->local || s->bytes == 0) && !s->scanned && !s->outdated && !s->stale && !atomic_load(&s->damaged) &&
           !cnk_indexer_is_claimed(part, s->place.offsets);
}

/* False: they do not fit one split. */
static bool add(merge_sum *sum, const index_split *s, const merge_limits *l) {
    sum->count++;
    sum->young += !is_old(&s->place, l->now_ms);
    sum->text += s->place.text;
    sum->records += records_max(&s->place);
    sum->bytes += s->bytes;
    sum->tails += s->tail;
    if (s->place.text > sum->largest) sum->largest = s->place.text;
    return sum->bytes <= l->bytes_max && sum->tails <= TAILS_BYTES_MAX && !exceeds_eighths(sum->text, sum->records, 8);
}

/* Another split like the last one would not fit, so waiting gains nothing. The budget may drop their files meanwhile, and then
 * they would stay apart in the store for good. */
static bool has_no_room(const merge_sum *sum, const cnk_split_place *last) {
    return exceeds_eighths(sum->text + last->text, sum->records + records_max(last), 8);
}

/* Both neighbours are much larger than view->at[first … last], so no more of their size will come. A backlog leaves such splits, since
 * it is indexed from the newest back. */
static bool is_enclosed(const index_view *view, size_t first, size_t last, uint64_t largest) {
    if (first == 0 || last + 1 == view->count) return false;

    const cnk_split_place *older = &view->at[first - 1]->place, *newer = &view->at[last + 1]->place;
    return older->offsets.to == view->at[first]->place.offsets.from &&
           newer->offsets.from == view->at[last]->place.offsets.to && older->text > 2 * largest &&
           newer->text > 2 * largest;
}

static bool is_due(const merge_sum *sum, bool is_final) {
    if (sum->count >= MERGE_LEAST && sum->largest * 6 <= sum->text) return true;
    if (sum->count < 2 || sum->largest * 3 > sum->text * 2) return false;
    return is_final || sum->young == 0 || exceeds_eighths(sum->text, sum->records, 7);
}

/* The longest merge that begins with view->at[first]. */
static void choose_from(const index_part *part, size_t first, const merge_limits *l, merge_choice *choice) {
    const index_view *view = part->view;
    const int64_t from_ms = begin_ms(view, first);
    merge_sum sum = {0};
    for (size_t i = first; i < view->count && sum.count < CNK_MERGE_MAX; i++) {
        index_split *s = view->at[i];
        const bool follows = i == first || view->at[i - 1]->place.offsets.to == s->place.offsets.from;
        if (!follows || !may_merge(part, s)) break;
        if (s->bytes == 0) continue; /* no records */
        if (!add(&sum, s, l) || spans_too_long(l, from_ms, s->place.newest_ms)) break;
        choice->parts[sum.count - 1] = s;
        const bool too_many = l->quiet && view->count > MERGE_LEAST;
        if (!is_due(&sum, too_many || has_no_room(&sum, &s->place) || is_enclosed(view, first, i, sum.largest)))
            continue;
        choice->count = sum.count;
        choice->bytes = sum.bytes;
    }
}

bool cnk_indexer_merge_choose(const index_part *part, const merge_limits *limits, merge_choice *ret) {
    ret->count = 0;
    for (size_t first = 0; part->view && first < part->view->count && ret->count == 0; first++)
        if (part->view->at[first]->local) choose_from(part, first, limits, ret);
    return ret->count > 0;
}
