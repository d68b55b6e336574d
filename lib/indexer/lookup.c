/* Searches ask the index here which records of a partition are worth scanning. */
#include "indexer/lookup.h"

#include <math.h>

#include "base/mem.h"
#include "indexer/coverage.h"
#include "indexer/files.h"
#include "indexer/indexer.h"
#include "indexer/remote_read.h"

enum { RANGES_FIRST = 16, RANGES_FIRST_MANY = 1024, RANGES_MAX = 4096 }; /* who asks again gets more */

index_look *cnk_indexer_lookup_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t below) {
    const index_key key = {*topic, partition};
    const index_part *part = x ? cnk_map_get_bytes(&x->parts, &key, sizeof key) : NULL;
    index_look *look = part && part->view && part->view->count > 0 ? cnk_calloc(1, sizeof *look) : NULL;
    if (look) look->ranges = cnk_malloc(RANGES_FIRST * sizeof *look->ranges);
    if (!look || !look->ranges) {
        cnk_free(look);
        return NULL;
    }
    look->room = RANGES_FIRST;
    look->index = x;
    look->key = key;
    look->view = part->view;
    look->view->refs++;
    look->below = below;
    return look;
}

void cnk_indexer_lookup_free(index_look *look) {
    if (!look) return;
    if (look->damaged) cnk_indexer_damaged(look->index, &look->key);
    cnk_indexer_view_free(look->index, look->view);
    cnk_free(look->ranges);
    cnk_free(look);
}

bool cnk_indexer_lookup_waits(const index_look *look, const index_far *far) {
    const size_t before = cnk_indexer_before(look->view, look->below);
    const index_split *split = before > 0 ? look->view->at[before - 1] : NULL;
    return split && split->place.offsets.to >= look->below && cnk_indexer_is_remote(split) &&
           !cnk_indexer_remote_has(far, look, split);
}

bool cnk_indexer_lookup_has_counted(const index_look *look, int64_t offset) {
    size_t newer = 0; /* ranges that begin behind it */
    if (!look->counted || INDEX_BUG(COUNTS_TWICE)) return false;
    for (size_t end = look->count; newer < end;) {
        const size_t middle = newer + (end - newer) / 2;
        if (look->ranges[middle].from > offset)
            newer = middle + 1;
        else
            end = middle;
    }
    return newer == look->count || look->ranges[newer].to <= offset;
}

/* ---- in a job --------------------------------------------------------------------------------------------------------------- */

/* The newest ranges of the split, behind those that there are. */
static int find_in(index_look *look, const index_split *split, const cnk_split_question *question,
                   const index_far *far) {
    cnk_split_answer answer = {.ranges = look->ranges + look->count, .max = look->room - look->count};
    index_reader reader = {0};
    int rc = split->local ? cnk_indexer_reader_open(look->index, split, &reader)
                          : cnk_indexer_remote_find(far, look, split, question, &answer);
    if (!rc && split->local) rc = cnk_split_find(&reader.directory, question, cnk_indexer_read, &reader, &answer);
    cnk_indexer_reader_close(&reader);
    if (rc && !answer.counted) return rc;
    look->count += answer.count; /* after an error the next question meets it again */
    look->below = answer.below;
    look->counted = answer.counted;
    return 0;
}

/* All from here up to look->below is scanned. What begins where such a range ended is one with it. */
static void add(index_look *look, int64_t from) {
    cnk_split_range *last = look->count > 0 ? &look->ranges[look->count - 1] : NULL;
    if (last && last->from == look->below && isinf(last->best))
        last->from = from;
    else
        look->ranges[look->count++] = (cnk_split_range){from, look->below, INFINITY};
    look->below = from;
}

/* From look->below down to the next border of a split. */
static void look_further(index_look *look, cnk_split_question question, const index_far *far) {
    const int64_t floor = question.within.from;
    const size_t before = cnk_indexer_before(look->view, look->below);
    index_split *split = before > 0 ? look->view->at[before - 1] : NULL;
    if (!split || split->place.offsets.to < look->below) { /* nothing covers it */
        const int64_t from = split && split->place.offsets.to > floor ? split->place.offsets.to : floor;
        if (INDEX_BUG(GAP_SKIPPED) && split && before < look->view->count)
            look->below = from;
        else
            add(look, from);
        return;
    }
    question.within = (cnk_offsets){split->place.offsets.from > floor ? split->place.offsets.from : floor, look->below};
    question.after_ranges = look->count > 0;
    if (split->place.offsets.from < look->exact_from) question.taker = NULL;
    if (split->scanned || atomic_load(&split->damaged)) {
        add(look, question.within.from);
    } else if (split->bytes == 0) {
        look->below = question.within.from;
    } else if (cnk_indexer_blame(split, find_in(look, split, &question, far))) {
        look->damaged |= atomic_load(&split->damaged);
        add(look, question.within.from);
    }
}

static void make_room(index_look *look, bool many) {
    const size_t room = many && look->room < RANGES_FIRST_MANY ? RANGES_FIRST_MANY
                        : look->count == look->room            ? look->room * 4
                                                               : 0;
    void *more = room > 0 && room <= RANGES_MAX ? cnk_realloc(look->ranges, room * sizeof *look->ranges) : NULL;
    if (more) look->ranges = more;
    if (more) look->room = room;
}

void cnk_indexer_lookup_on(index_look *look, cnk_split_question question, const index_far *far) {
    const chronik_io *io = look->index->rt->io;
    const uint64_t until = io->jobs_ops->now_ns(io->jobs) + INDEX_STEP_NS;
    int64_t before;
    make_room(look, question.scorer || cnk_terms_judge(question.terms));
    look->count = look->next = 0;
    look->counted = false;
    do {
        before = look->below;
        look_further(look, question, far);
    } while (look->below < before && look->below > question.within.from && !look->counted && look->count < look->room &&
             !cnk_indexer_lookup_waits(look, far) && io->jobs_ops->now_ns(io->jobs) < until);
}
