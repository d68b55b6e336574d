/* Searches ask the index here which records of a partition match, and which are worth scanning.
 *
 * Owner: shard 0's thread. A lookup belongs to its job during a step, which reads only constants of the look and of its splits. */
#include "search/indexer/lookup.h"

#include "platform/base/mem.h"
#include "search/indexer/cache.h"
#include "search/indexer/coverage.h"
#include "search/indexer/files.h"

enum {
    RANGES_FIRST = 16,
    RANGES_FIRST_MANY = 1024,
    RANGES_MAX = 4096
}; /* a step that fills them gives the next more */

/* ---- a partition ------------------------------------------------------------------------------------------------------------ */

index_look *cnk_indexer_look_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t exact_from) {
    const index_key key = {*topic, partition};
    const index_part *part = cnk_map_get_bytes(&x->parts, &key, sizeof key);
    const size_t splits = part && part->view ? part->view->count : 0;
    index_look *look = splits > 0 ? cnk_calloc(1, sizeof *look + splits * sizeof look->failed[0]) : NULL;
    if (!look) return NULL;
    look->index = x;
    look->key = key;
    look->exact_from = exact_from;
    look->view = part->view;
    look->view->refs++;
    for (size_t i = splits; i-- > 0 && look->stored_end == 0;)
        if (look->view->at[i]->key) look->stored_end = look->view->at[i]->place.offsets.to;
    return look;
}

void cnk_indexer_look_free(index_look *look) {
    if (!look) return;
    if (look->damaged) cnk_indexer_damaged(look->index, &look->key);
    cnk_indexer_view_free(look->index, look->view);
    cnk_free(look);
}

static bool is_usable(const index_look *look, size_t i) {
    const index_split *split = look->view->at[i];
    return !split->scanned && !split->stale && !look->failed[i] && !atomic_load(&split->damaged);
}

static bool is_remote(const index_split *split) { return !split->local && split->bytes > 0; }

/* Whether one lookup can go on from a split to the one before it. */
static bool leads_on(const index_look *look, size_t i) {
    index_split *const *at = look->view->at;
    return i > 0 && at[i - 1]->place.offsets.to == at[i]->place.offsets.from && is_usable(look, i - 1) &&
           !is_remote(at[i - 1]) && !is_remote(at[i]);
}

index_stretch cnk_indexer_stretch(const index_look *look, cnk_offsets within) {
    const size_t end = look ? cnk_indexer_before(look->view, within.to) : 0;
    index_stretch s = {.offsets = within, .first = end, .end = end};
    if (end == 0) return s;
    index_split *const *at = look->view->at;
    int64_t from = at[end - 1]->place.offsets.to;
    if (from >= within.to) {
        s.covered = is_usable(look, --s.first);
        while (s.covered && end - s.first < INDEX_LOOKUP_SPLITS_MAX && at[s.first]->place.offsets.from > within.from &&
               leads_on(look, s.first))
            s.first--;
        from = at[s.first]->place.offsets.from;
    }
    if (from > within.from) s.offsets.from = from;
    return s;
}

/* ---- a lookup --------------------------------------------------------------------------------------------------------------- */

index_lookup *cnk_indexer_lookup_new(index_look *look, index_stretch stretch, const atomic_bool *canceled) {
    const size_t splits = stretch.end - stretch.first;
    index_lookup *l = cnk_malloc(sizeof *l + splits * sizeof *l->uses);
    if (!l) return NULL;
    *l = (index_lookup){
        .look = look, .stretch = stretch, .below = stretch.offsets.to, .uses = (void *)(l + 1), .left = splits};
    for (size_t i = 0; i < splits; i++)
        cnk_indexer_use_begin(look->index, look->view->at[stretch.first + i], &l->uses[i]);
    if (splits == 0 || !is_remote(l->uses[0].split)) return l;
    l->remote = cnk_indexer_remote_new(look->index, &l->uses[0], canceled);
    if (l->remote) return l;
    cnk_indexer_lookup_free(l);
    return NULL;
}

void cnk_indexer_lookup_free(index_lookup *l) {
    if (!l) return;
    if (l->error) {
        l->look->failed[l->stretch.first + l->left - 1] = true;
        l->look->damaged |= atomic_load(&l->uses[l->left - 1].split->damaged);
    }
    if (l->error == CHRONIK_ECONFLICT)
        cnk_indexer_mismatched(l->look->index, &l->look->key, l->uses[l->left - 1].split);
    cnk_indexer_remote_free(l->remote);
    for (size_t i = 0; i < l->stretch.end - l->stretch.first; i++) cnk_indexer_use_end(l->look->index, &l->uses[i]);
    cnk_free(l->ranges);
    cnk_free(l);
}

/* ---- in a job --------------------------------------------------------------------------------------------------------------- */

bool cnk_indexer_lookup_skips(const void *lookup, int64_t offset) {
    const index_lookup *l = lookup;
    size_t newer = 0; /* ranges that begin behind it */
    for (size_t end = l->count; newer < end;) {
        const size_t middle = newer + (end - newer) / 2;
        if (l->ranges[middle].from > offset)
            newer = middle + 1;
        else
            end = middle;
    }
    return newer == l->count || l->ranges[newer].to <= offset;
}

static void make_room(index_lookup *l, bool many) {
    const size_t room = l->room > 0 ? l->room * 4 : many ? RANGES_FIRST_MANY : RANGES_FIRST;
    void *more = l->count == l->room && room <= RANGES_MAX ? cnk_realloc(l->ranges, room * sizeof *l->ranges) : NULL;
    if (more) l->ranges = more;
    if (more) l->room = room;
}

static int find(index_lookup *l, index_use *use, const cnk_split_question *question, cnk_split_answer *answer) {
    if (l->room == 0) return CHRONIK_ENOMEM;
    int rc = l->remote ? 0 : cnk_indexer_reader_open(l->look->index, use->split, &use->reader);
    if (!rc && l->schemas && use->reader.tail) {
        rc = cnk_decode_split_check(l->schemas, &use->reader.directory, &l->checked);
        l->waits = rc == CHRONIK_EAGAIN;
    }
    if (l->waits) answer->below = question->within.to;
    if (rc) return l->waits ? 0 : rc;
    if (l->remote) return cnk_indexer_remote_find(l->remote, *question, l->round_bytes, answer);
    return cnk_split_find(&use->reader.directory, question, cnk_indexer_read, &use->reader, answer);
}

/* True: the split is done, and has left no ranges. */
static bool ask_split(index_lookup *l, index_use *use, cnk_split_question question) {
    const int64_t first = use->split->place.offsets.from;
    question.within = (cnk_offsets){first > question.within.from ? first : question.within.from, l->below};
    question.is_tiered = first < l->look->stored_end;
    if (first < l->look->exact_from) question.taker = NULL;
    cnk_split_answer answer = {.ranges = l->ranges, .max = l->room, .below = question.within.from};
    if (use->split->bytes > 0) l->error = cnk_indexer_blame(use->split, find(l, use, &question, &answer));
    if (l->error) return false;
    if (answer.outdated) atomic_store(&use->split->hides_tombstones, true);
    l->above = l->below;
    l->below = answer.below;
    l->count = answer.count;
    l->counted = answer.counted || answer.unreadable > 0;
    l->unreadable += answer.unreadable;
    if (l->below > first) return false;
    cnk_indexer_use_over(use);
    l->left--;
    l->checked = 0;
    return l->count == 0;
}

void cnk_indexer_lookup_step(index_lookup *l, cnk_split_question question) {
    const cnk_split_taker *taker = question.taker;
    make_room(l, question.scorer || cnk_terms_judge(question.terms));
    l->unreadable = l->count = l->next = 0;
    l->waits = false;
    while (l->left > 0 && ask_split(l, &l->uses[l->left - 1], question))
        if (l->below <= question.within.from || !taker->goes_on(taker->arg)) return;
    if (l->left == 0 && l->count == 0) l->below = l->above = l->stretch.offsets.from;
}
