/* What must hold in the tier. Test builds check it after each step (CNK_INVARIANTS); releases do not.
 *
 * The home port's state is checked whenever one of its loop's callbacks ends. That takes constant time.
 *
 * The catalog is recounted after each change. A large one is recounted less often, so that a change costs VISITS_PER_CHANGE
 * on average. Its totals are sums over the same rows that the recount reads, so no bytes from a disk can make a check fail. */
#include "storage/tier/internal.h"
#include "storage/tier/side.h"

enum { VISITS_PER_CHANGE = 256 };

/* ---- the home port ---- */

static bool is_resting(const cnk_tier *t) { return t->phase == TIER_IDLE || t->phase == TIER_PAUSED; }

static bool asks_ports(const cnk_tier *t) { return cnk_tier_converts(t) && t->phase != TIER_WRITING; }

static tier_phase phase_of(const tier_job *j) {
    switch (j->what) {
    case JOB_CONVERT: return TIER_WRITING;
    case JOB_TAKE:
    case JOB_DISCARD: return TIER_TAKING;
    case JOB_MAP:
    case JOB_CLEAN:
    case JOB_NOTE: return TIER_COMPACTING;
    default: return TIER_COLLECTING;
    }
}

static void check_conversion(const cnk_tier *t) {
    CNK_ASSERT(asks_ports(t) == (t->asked_count > 0));
    CNK_ASSERT(t->asked_count <= (t->phase == TIER_REWRITING ? 1 : t->port_count));
    CNK_ASSERT(!cnk_tier_converts(t) || t->sealed_count > 0);
    CNK_ASSERT(!t->converting || cnk_tier_converts(t));

    CNK_ASSERT(t->stats.files_waiting == t->sealed_count);
    CNK_ASSERT(atomic_load(&t->hurry) == (t->sealed_count > 1));
    CNK_ASSERT(t->missed_first <= t->missed_last);
}

/* The job may be running, so this reads only members that it never writes. */
static void check_job(const cnk_tier *t, const tier_job *j, tier_phase phase) {
    CNK_ASSERT(j->tier == t && phase_of(j) == phase);
    CNK_ASSERT(j->seq < t->next_seq);
    CNK_ASSERT(phase != TIER_COMPACTING || t->round.asked);
    CNK_ASSERT(j->what != JOB_TAKE || &j->taking->link == t->takings.next);
    CNK_ASSERT(j->what != JOB_CONVERT || j->sources[0] == t->sealed[0]);

    const bool reads_packs = j->what == JOB_REWRITE || j->what == JOB_MAP || j->what == JOB_CLEAN;
    CNK_ASSERT(j->what == JOB_DELETE ? j->old_count == 1 : reads_packs == (j->old_count > 0));
    CNK_ASSERT(j->what != JOB_DELETE || ((const tier_pack *)j->old[0]->owner)->live_sections == 0);
    CNK_ASSERT(!j->beside || reads_packs);
}

/* A job that is over holds nothing. */
static void check_no_job(const tier_job *j) {
    CNK_ASSERT(j->tier == NULL && j->old_count == 0);
    CNK_ASSERT(!j->writer && !j->made && !j->files);
    CNK_ASSERT(!j->group && !j->taking && !j->intake);
}

static void check_jobs(const cnk_tier *t) {
    const bool has_job = !is_resting(t) && !asks_ports(t), has_side_job = t->side.state != SIDE_NONE;
    if (has_job)
        check_job(t, &t->job, t->phase);
    else
        check_no_job(&t->job);

    if (has_side_job)
        check_job(t, &t->side.job, t->side.phase);
    else
        check_no_job(&t->side.job);

    /* Two jobs never share a pack, or the round of compaction. */
    CNK_ASSERT(!t->job.beside && t->side.job.beside == has_side_job);
    CNK_ASSERT(!has_side_job || t->phase != TIER_COMPACTING);
    for (uint32_t i = 0; i < t->job.old_count; i++) CNK_ASSERT(!cnk_tier_side_uses(t, t->job.old[i]));

    const bool rewrites = t->job.what == JOB_REWRITE || t->side.job.what == JOB_REWRITE;
    CNK_ASSERT(rewrites || atomic_load(&t->space.copy_bytes) == 0);
    CNK_ASSERT(t->round.asked || t->round.keys.places == NULL);
    CNK_ASSERT(t->marks_due ? t->marked_below == 0 : t->marked_below <= t->next_seq);
}

/* Work that waits has a job, a reply or a timer that will start it. */
static void check_wake_ups(const cnk_tier *t) {
    const bool has_timer = t->wake_at_ns != 0;
    CNK_ASSERT(t->phase != TIER_PAUSED || has_timer);
    CNK_ASSERT(t->missed_first == 0 || has_timer);
    CNK_ASSERT(atomic_load(&t->takes) == !cnk_list_empty(&t->takings));
    if (!t->started || t->phase != TIER_IDLE) return;

    CNK_ASSERT(t->sealed_count == 0);
    CNK_ASSERT(t->later_count == 0 || has_timer);
    CNK_ASSERT(cnk_list_empty(&t->takings));
    CNK_ASSERT(t->side.state == SIDE_RUNS || (!t->round.asked && cnk_list_empty(&t->compactions)));
    CNK_ASSERT(t->dead_rosters.count == 0 && t->lone_sources.count == 0);
}

/* A drain ends as soon as nothing is under way, and leaves no caller waiting. */
static void check_drain(const cnk_tier *t) {
    CNK_ASSERT(t->drained_posted == (is_resting(t) && !t->cutting.busy && t->side.state == SIDE_NONE));
    CNK_ASSERT(!t->drained_posted || !cnk_tier_rewrites_wait(t));
}

void cnk_tier_home_check(const cnk_tier *t) {
    check_conversion(t);
    check_jobs(t);

    CNK_ASSERT(t->phase != TIER_PAUSED || (t->retries > 0 && t->paused_told));
    CNK_ASSERT(t->stats.paused == t->paused_told);
    CNK_ASSERT(t->side.state != SIDE_WAITS || !is_resting(t));
    CNK_ASSERT(t->cutting.busy || t->phase == TIER_COLLECTING || t->cutting.cut.count == 0);

    if (atomic_load(&t->stopping))
        check_drain(t);
    else
        check_wake_ups(t);
}

/* ---- the catalog ---- */

typedef struct recount {
    uint64_t visits;
    uint64_t sections, live_bytes;
} recount;

static void check_stream(const tier_stream *s, recount *all) {
    uint64_t bytes = 0;
    CNK_ASSERT(s->dropped == cnk_list_linked(&s->dropped_link));
    CNK_ASSERT(s->seen_to <= s->evict_to);

    for (size_t i = 0; i < s->count; i++) {
        const tier_section *x = &s->sections[i];
        CNK_ASSERT(x->s->stream == s->id && cnk_list_linked(&x->in->link));
        CNK_ASSERT(x->s->last_index >= s->first_wanted);
        bytes += cnk_tier_wanted_bytes(s, x->s);
        if (i == 0) continue;

        /* Neighbours may overlap, but each has wanted entries that no other has. */
        CNK_ASSERT(x[-1].s->first_index < x->s->first_index && x[-1].s->last_index < x->s->last_index);
        CNK_ASSERT(x->s->first_index > s->first_wanted);
    }
    CNK_ASSERT(s->bytes == bytes);

    all->visits += 1 + s->count;
    all->sections += s->count;
    all->live_bytes += bytes;
}

/* A pack is deleted when live_sections is 0. So a count that is too low loses data. */
static void check_pack(cnk_tier *t, const tier_pack *p) {
    uint64_t sections = 0, live_bytes = 0, payload_bytes = 0;
    CNK_ASSERT(p->pack->owner == p && !p->far);
    CNK_ASSERT(cnk_list_linked(&p->open_link) == (p->pack->file != NULL));
    CNK_ASSERT(p->backups <= p->pack->users);

    for (uint32_t i = 0; i < p->pack->section_count; i++) {
        const cnk_pack_section *x = &p->pack->sections[i];
        payload_bytes += x->control_bytes + x->data_bytes;
        if (cnk_tier_section_wanted_locked(t, p->pack, x) == 0) continue;

        sections++;
        live_bytes += cnk_tier_wanted_bytes(cnk_tier_stream_locked(t, x->stream, false), x);
    }

    CNK_ASSERT(p->live_sections == sections);
    CNK_ASSERT(p->live_bytes == live_bytes);
    CNK_ASSERT(p->payload_bytes == payload_bytes);
}

static uint64_t check_streams_and_packs(cnk_tier *t) {
    recount all = {0};
    const tier_stream *s;
    for (size_t it = 0; (s = cnk_map_next(&t->streams, &it)) != NULL;) check_stream(s, &all);
    for (size_t it = 0; (s = cnk_map_next(&t->groups, &it)) != NULL;)
        CNK_ASSERT(s->group != 0 && cnk_map_get(&t->streams, s->id) == s);

    uint64_t packs = 0, scattered = 0, bytes = 0, sections = 0, last_seq = 0;
    CNK_LIST_EACH (it, &t->packs) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        CNK_ASSERT(packs == 0 || p->pack->seq > last_seq); /* no name is used twice */
        check_pack(t, p);

        packs++;
        scattered += p->pack->scattered;
        bytes += cnk_pack_bytes(p->pack);
        sections += p->live_sections;
        last_seq = p->pack->seq;
        all.visits += 1 + p->pack->section_count;
    }

    CNK_ASSERT(sections == all.sections); /* no stream refers to a pack that has left the catalog */
    CNK_ASSERT(t->stats.live_bytes == all.live_bytes);
    CNK_ASSERT(t->stats.packs == packs && t->stats.packs_scattered == scattered);
    CNK_ASSERT(t->stats.pack_bytes == bytes);
    return all.visits + (t->streams.capacity + t->groups.capacity) / 8;
}

static uint64_t check_open_packs(const cnk_tier *t) {
    uint64_t count = 0, files = 0, bytes = 0;
    CNK_LIST_EACH (it, &t->open) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, open_link);
        CNK_ASSERT(p->pack->owner == p && p->pack->file);

        count++;
        files += cnk_tier_open_files(p);
        bytes += (uint64_t)p->pack->block_count * sizeof *p->pack->blocks;
    }

    CNK_ASSERT(t->stats.packs_open == count);
    CNK_ASSERT(t->open_files == files && t->open_bytes == bytes);
    return count;
}

/* A reader of a deleted pack may still add its rows. They leave the cache by age. */
static uint64_t check_rows(const cnk_tier *t) {
    uint64_t count = 0, bytes = 0;
    CNK_LIST_EACH (it, &t->rows) {
        tier_rows *rows = CNK_CONTAINER(it, tier_rows, link);
        CNK_ASSERT(cnk_map_get(&t->rows_of, rows->key) == rows && atomic_load(&rows->refs) > 0);

        count++;
        bytes += rows->len + TIER_ROWS_OVERHEAD;
    }

    CNK_ASSERT(t->rows_of.count == count);
    CNK_ASSERT(t->rows_bytes == bytes);
    return count;
}

static uint64_t check_segments(const cnk_tier *t) {
    uint64_t rows = 0, segments = 0, pages = 0, bytes = 0, cached_bytes = 0;
    const tier_stored *stored;
    for (size_t it = 0; (stored = cnk_map_next(&t->stored, &it)) != NULL;)
        for (size_t i = 0; i < stored->count; i++) {
            const tier_pack *p = stored->segments[i].in;
            const tier_page *page = p->page;
            CNK_ASSERT(p->far && p->pack->owner == p && stored->segments[i].s == p->pack->sections);
            CNK_ASSERT(!page || cnk_list_linked(&page->link) == (page->segments != NULL));

            rows++;
            pages += page != NULL;
            segments += page ? page->row.page.count : 1;
            bytes += page ? page->row.page.segment_bytes : p->pack->file_bytes;
            cached_bytes += page ? page->bytes : 0;
        }

    CNK_ASSERT(t->stats.segments == segments && t->stats.pages == pages);
    CNK_ASSERT(t->stats.segment_bytes == bytes);
    CNK_ASSERT(t->pages_bytes == cached_bytes);
    return rows + t->stored.capacity;
}

static void check_windows(const cnk_tier *t) {
    for (const tier_window *w = t->windows; w < t->windows + CNK_TIER_WINDOWS; w++) {
        CNK_ASSERT(w->state != WINDOW_FREE || !w->pages);
        CNK_ASSERT(w->state != WINDOW_READY || w->pages);
        for (const tier_window *other = t->windows; other < w && w->state != WINDOW_FREE; other++)
            CNK_ASSERT(other->state == WINDOW_FREE || other->start != w->start);
    }
}

void cnk_tier_catalog_check_locked(cnk_tier *t) {
    if (t->recount_debt > VISITS_PER_CHANGE) {
        t->recount_debt -= VISITS_PER_CHANGE;
        return;
    }

    t->recount_debt = check_streams_and_packs(t) + check_open_packs(t) + check_rows(t) + check_segments(t);
    check_windows(t);
}
