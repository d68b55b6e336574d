/* Which offsets of a partition have a split. What none has is scanned by searches, and indexed when there is time: the newest first.
 *
 * A view never changes: searches go on with the one they have begun with, whose files stay until then. */
#include "search/indexer/coverage.h"

#include "platform/base/mem.h"
#include "search/indexer/cache.h"
#include "search/indexer/indexer.h"

#ifdef CNK_TEST_HOOKS
uint64_t cnk_index_tail_bytes = UINT64_C(4) << 20, cnk_index_run_bytes = CNK_RUN_TEXT_MAX, cnk_index_look_ms = 1000;
unsigned cnk_index_lane = CHRONIK_LANE_IDLE, cnk_index_threads;
#endif

/* ---- splits ----------------------------------------------------------------------------------------------------------- */

index_split *cnk_indexer_object_of(const index_split *s, const char *key) {
    index_split *object = cnk_calloc(1, sizeof *object);
    char *copy = object ? cnk_memdup(key, strlen(key) + 1) : NULL;
    if (!copy) {
        cnk_free(object);
        return NULL;
    }
    *object =
        (index_split){.outdated = s->outdated, .bytes = s->bytes, .tail = s->tail, .place = s->place, .key = copy};
    atomic_store(&object->damaged, atomic_load(&s->damaged) && !s->local);
    return object;
}

void cnk_indexer_split_free(index_split *s) {
    cnk_free(s->key);
    cnk_free(s);
}

void cnk_indexer_splits_free(cnk_list *list) {
    for (cnk_list *l; (l = cnk_list_pop_front(list));) cnk_indexer_split_free(CNK_CONTAINER(l, index_split, link));
}

bool cnk_indexer_places_equal(const cnk_split_place *a, const cnk_split_place *b) {
    return cnk_uuid_equal(&a->topic, &b->topic) && a->partition == b->partition && a->offsets.from == b->offsets.from &&
           a->offsets.to == b->offsets.to && a->last_crc == b->last_crc && a->made_ms == b->made_ms;
}

static int64_t span_of(const index_split *s) { return s->place.offsets.to - s->place.offsets.from; }

void cnk_indexer_found(index_part *part, index_split *split) {
    cnk_list *at = part->found.next;
    while (at != &part->found && span_of(CNK_CONTAINER(at, index_split, link)) >= span_of(split)) at = at->next;
    cnk_list_push_back(at, &split->link); /* before it */
}

static bool is_spare(const index_part *part, const index_split *s) { return s->key || !part->leads; }

/* sign: 1 or -1. */
static void count(cnk_indexer *x, const index_part *part, const index_split *s, int sign) {
    const uint64_t bytes = (uint64_t)sign * s->bytes;
    if (s->local) x->bytes += bytes;
    if (s->local && is_spare(part, s)) x->spare_bytes += bytes;
    if (s->key) x->stored_bytes += bytes;
    if (s->bytes > 0) x->splits += (uint64_t)sign;
}

static void count_view(cnk_indexer *x, const index_part *part, int sign) {
    for (size_t i = 0; part->view && i < part->view->count; i++) count(x, part, part->view->at[i], sign);
}

void cnk_indexer_leads_set(cnk_indexer *x, index_part *part, bool leads) {
    if (part->leads == leads) return;
    count_view(x, part, -1);
    part->leads = leads;
    count_view(x, part, 1);
}

void cnk_indexer_key_set(cnk_indexer *x, index_split *s, char *key) {
    count(x, x->now, s, -1);
    cnk_free(s->key);
    s->key = key;
    count(x, x->now, s, 1);
}

/* ---- views ------------------------------------------------------------------------------------------------------------ */

size_t cnk_indexer_before(const index_view *view, int64_t offset) {
    size_t low = 0, high = view ? view->count : 0;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (view->at[middle]->place.offsets.from < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

index_split *cnk_indexer_same(const index_part *part, const index_split *split) {
    const size_t before = cnk_indexer_before(part->view, split->place.offsets.to);
    index_split *s = before > 0 ? part->view->at[before - 1] : NULL;
    return s && s->bytes == split->bytes && cnk_indexer_places_equal(&s->place, &split->place) ? s : NULL;
}

void cnk_indexer_view_free(cnk_indexer *x, index_view *view) {
    if (!view || --view->refs > 0) return;
    for (size_t i = 0; i < view->count; i++) {
        if (--view->at[i]->refs > 0) continue;
        cnk_indexer_cache_forget(x, view->at[i]);
        cnk_list_push_back(&x->dead, &view->at[i]->link);
    }
    cnk_free(view);
}

static index_view *view_new(size_t room) {
    index_view *v = cnk_calloc(1, sizeof *v + room * sizeof v->at[0]);
    if (v) v->refs = 1;
    return v;
}

static void view_add(index_view *v, index_split *s) {
    s->refs++;
    v->at[v->count++] = s;
}

static void view_set(cnk_indexer *x, index_part *part, index_view *view) {
    index_view *old = part->view;
    count_view(x, part, -1);
    part->view = view;
    count_view(x, part, 1);
    cnk_indexer_view_free(x, old);
}

/* What overlaps the offsets goes; `split`, unless NULL, takes its place. False: no memory. */
static bool replace(cnk_indexer *x, index_part *part, cnk_offsets offsets, index_split *split) {
    const index_view *old = part->view;
    const size_t all = old ? old->count : 0, before = cnk_indexer_before(old, offsets.to);
    index_view *v = view_new(all + 1);
    if (!v) return false;
    for (size_t i = 0; old && i < before && old->at[i]->place.offsets.to <= offsets.from; i++) view_add(v, old->at[i]);
    for (size_t i = v->count; split && split->local && old && i < before; i++)
        split->hides_objects |= old->at[i]->key || old->at[i]->hides_objects;
    if (split) view_add(v, split);
    for (size_t i = before; i < all; i++) view_add(v, old->at[i]);
    view_set(x, part, v);
    return true;
}

/* ---- the budget ------------------------------------------------------------------------------------------------------- */

static bool goes_before(const index_part *of_a, const index_split *a, const index_part *of_b, const index_split *b) {
    return is_spare(of_a, a) != is_spare(of_b, b) ? is_spare(of_a, a) : a->place.newest_ms < b->place.newest_ms;
}

/* One file goes: spare ones first, and then the oldest. False: none could. */
static bool drop_file(cnk_indexer *x) {
    index_part *from = NULL;
    const index_split *first = NULL;
    size_t it = 0;
    for (index_part *p; (p = cnk_map_next(&x->parts, &it));)
        for (size_t i = 0; p->view && i < p->view->count; i++) {
            const index_split *s = p->view->at[i];
            if (!s->local || (first && !goes_before(p, s, from, first))) continue;
            first = s;
            from = p;
        }
    if (!first) return false;
    if (!is_spare(from, first)) {
        x->brim_bytes = x->bytes - x->spare_bytes - first->bytes;
        x->disk.brim_budget = x->bytes_max;
    }
    index_split *object = first->key ? cnk_indexer_object_of(first, first->key) : NULL;
    if ((object || !first->key) && replace(x, from, first->place.offsets, object)) return true;
    if (object) cnk_indexer_split_free(object);
    return false;
}

void cnk_indexer_shrink(cnk_indexer *x) {
    while (x->bytes_max > 0 && x->bytes + x->cache.disk_bytes > x->bytes_max && drop_file(x)) {
    }
}

/* ---- covering --------------------------------------------------------------------------------------------------------- */

bool cnk_indexer_cover(cnk_indexer *x, index_part *part, index_split *split) {
    if (!replace(x, part, split->place.offsets, split)) return false;
    cnk_indexer_shrink(x);
    return true;
}

/* The object of a split that goes is deleted, unless only its file was damaged: then the object takes its place. */
static void leave(const cnk_indexer *x, index_part *part, const index_split *s) {
    part->list_due |= s->hides_objects && !s->key;
    if (!s->key) return;
    const bool sound = s->local && !s->stale && s->place.offsets.to > x->start;
    index_split *object = sound ? NULL : cnk_indexer_object_of(s, s->key);
    if (object) cnk_list_push_back(&part->unwanted, &object->link);
    part->list_due |= !object || atomic_load(&s->damaged);
}

static bool stays(const cnk_indexer *x, const index_split *s) {
    return s->place.offsets.to > x->start && !s->stale && !atomic_load(&s->damaged);
}

void cnk_indexer_uncover(cnk_indexer *x, index_part *part, bool all) {
    const index_view *old = part->view;
    size_t kept = 0;
    while (old && !all && kept < old->count && stays(x, old->at[kept])) kept++;
    if (all) view_set(x, part, NULL);
    index_view *v = all || !old || kept == old->count ? NULL : view_new(old->count);
    if (!v) return;
    for (size_t i = 0; i < old->count; i++)
        if (stays(x, old->at[i]))
            view_add(v, old->at[i]);
        else
            leave(x, part, old->at[i]);
    view_set(x, part, v);
}

/* ---- offsets without a split ------------------------------------------------------------------------------------------ */

uint64_t cnk_indexer_uncovered(const index_view *view, cnk_offsets within) {
    if (within.to <= within.from) return 0;
    int64_t left = within.to - within.from;
    for (size_t i = cnk_indexer_before(view, within.to); i-- > 0 && view->at[i]->place.offsets.to > within.from;) {
        const index_split *s = view->at[i];
        const cnk_offsets o = s->place.offsets;
        if (s->scanned || s->outdated || s->stale || atomic_load(&s->damaged)) continue;
        left -= (o.to < within.to ? o.to : within.to) - (o.from > within.from ? o.from : within.from);
    }
    return (uint64_t)left;
}

uint64_t cnk_indexer_unindexed(const cnk_indexer *x, const index_key *key, cnk_offsets within) {
    const cnk_meta_topic *topic = cnk_indexer_topic(x, key);
    if (!topic || !topic->settings.searchable || topic->internal) return 0;
    const index_part *part = cnk_map_get_bytes(&x->parts, key, sizeof *key);
    return cnk_indexer_uncovered(part ? part->view : NULL, within);
}

uint64_t cnk_indexer_unindexed_total(const cnk_indexer *x) {
    uint64_t sum = 0;
    size_t it = 0;
    for (const index_part *part; (part = cnk_map_next(&x->parts, &it));)
        if (part->leads) sum += cnk_indexer_uncovered(part->view, part->records);
    return sum;
}
