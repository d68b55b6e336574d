/* The catalog in memory: packs, the sections of each stream, cached row blocks, and open files.
 *
 * All shards and jobs share the catalog under one mutex. It is held for look-ups and insertions, never during I/O. A
 * reader takes a pack into use and releases the mutex. The pack stays readable until the reader gives it back, even if
 * it is replaced or deleted meanwhile. When too many packs are open, the least recently used pack that nobody uses is
 * closed.
 *
 * Invariants:
 *   - A stream's sections ascend by first index. No section's wanted entries all lie in another section. So at most one
 *     section begins before the first wanted entry.
 *   - A pack's live counts cover exactly the sections that streams refer to.
 *   - A pack of the catalog is in tier->open exactly while its file is open.
 *   - Each cnk_pack of the catalog has a tier_pack of its own as its owner. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/io/file_limits.h"
#include "storage/store/store.h"
#include "storage/tier/internal.h"
#include "storage/tier/sheets.h"
#include "storage/tier/pressure.h"

#define FORGET_MAX 1000

/* ---- streams ---- */

tier_stream *cnk_tier_stream_locked(cnk_tier *t, uint64_t id, bool make) {
    tier_stream *s = cnk_map_get(&t->streams, id);
    if (s || !make) return s;
    if (!cnk_tier_deaths_reserve_locked(t)) return NULL;

    s = cnk_calloc(1, sizeof *s);
    if (!s) return NULL;
    s->id = id;
    if (cnk_map_put(&t->streams, id, s)) {
        cnk_free(s);
        return NULL;
    }
    return s;
}

tier_stream *cnk_tier_found_locked(cnk_tier *t, uint64_t id) {
    tier_stream *s = t->groups.count > 0 ? cnk_map_get(&t->groups, id) : NULL;
    return s ? s : cnk_tier_stream_locked(t, id, false);
}

tier_stream *cnk_tier_group_locked(cnk_tier *t, tier_stream *s) {
    if (s->group == 0 && cnk_map_put(&t->groups, CNK_STREAM_GROUP(s->id), s) != 0) return NULL;
    s->group = CNK_STREAM_GROUP(s->id);
    return s;
}

void cnk_tier_damage_note(cnk_tier *t, uint64_t name) {
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, name, false);
    if (s) s->damaged = true;
    t->damage_count++;
    cnk_tier_unlock(t);
}

bool cnk_tier_stream_damaged(cnk_tier *t, uint64_t group) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    const bool damaged = s && s->damaged;
    cnk_tier_unlock(t);
    return damaged;
}

uint64_t cnk_tier_damage_count(cnk_tier *t) {
    cnk_tier_lock(t);
    const uint64_t count = t->damage_count;
    cnk_tier_unlock(t);
    return count;
}

static void stream_free(tier_stream *s) {
    cnk_free(s->sections);
    cnk_free(s);
}

void cnk_tier_stream_dropped_locked(cnk_tier *t, tier_stream *s) {
    if (!s->dropped) cnk_list_push_back(&t->dropped, &s->dropped_link);
    s->dropped = true;
    /* Another replica may come under the id, or has come already. */
    if (s->group != 0 && cnk_map_get(&t->groups, s->group) == s) cnk_map_remove(&t->groups, s->group);
    s->group = 0;
}

void cnk_tier_stream_forget_locked(cnk_tier *t, tier_stream *s) {
    CNK_ASSERT(s->count == 0);
    cnk_list_remove(&s->dropped_link);
    cnk_free(cnk_map_remove(&t->cleaned, s->id));
    cnk_map_remove(&t->streams, s->id);
    stream_free(s);
}

/* A few at a time: readers wait for the mutex. */
void cnk_tier_streams_forget_dropped(cnk_tier *t) {
    cnk_list looked_at;
    cnk_list_init(&looked_at);
    for (bool more = true; more;) {
        cnk_tier_lock(t);
        t->converting = false;
        for (int n = 0; n < FORGET_MAX && !cnk_list_empty(&t->dropped); n++) {
            tier_stream *s = CNK_CONTAINER(cnk_list_pop_front(&t->dropped), tier_stream, dropped_link);
            cnk_list_push_back(&looked_at, &s->dropped_link);
            if (s->count == 0) cnk_tier_stream_forget_locked(t, s);
        }
        more = !cnk_list_empty(&t->dropped);
        while (!more && !cnk_list_empty(&looked_at)) cnk_list_push_back(&t->dropped, cnk_list_pop_front(&looked_at));
        cnk_tier_unlock(t);
    }
}

static uint64_t wanted_from(const tier_stream *s, const cnk_pack_section *x) {
    return s->first_wanted > x->first_index ? s->first_wanted : x->first_index;
}

/* What the section counts for in its pack's live bytes: less, where its first entries have been trimmed. Behind the
 * known front, all entries count as equally long. */
uint64_t cnk_tier_wanted_bytes(const tier_stream *s, const cnk_pack_section *x) {
    const uint64_t from = wanted_from(s, x), bytes = x->control_bytes + x->data_bytes;
    if (from == x->first_index) return bytes;

    const tier_front *f = &s->front;
    const bool is_known = f->first_index == x->first_index && f->end_index <= from && f->data_bytes < x->data_bytes;
    const uint64_t first = is_known ? f->end_index : x->first_index;
    const double share = is_known ? (double)(x->data_bytes - f->data_bytes) / (double)x->data_bytes : 1;
    return (uint64_t)((double)bytes * share * (double)(x->last_index - from + 1) / (double)(x->last_index - first + 1));
}

bool cnk_tier_trim_counts_locked(const tier_stream *s, uint64_t first_index) {
    if (s->count == 0 || first_index <= s->first_wanted) return false;
    const cnk_pack_section *x = s->sections[0].s;
    const uint64_t from = wanted_from(s, x);
    return first_index > x->last_index || (first_index > from && first_index - from > (x->last_index - from) / 2);
}

static void section_count(cnk_tier *t, tier_stream *s, const tier_section *x, bool in) {
    const uint64_t bytes = in ? cnk_tier_wanted_bytes(s, x->s) : 0 - cnk_tier_wanted_bytes(s, x->s);
    x->in->live_bytes += bytes;
    s->bytes += bytes;
    t->stats.live_bytes += bytes;
}

static void section_dead(cnk_tier *t, tier_stream *s, const tier_section *x) {
    CNK_ASSERT(x->in->live_sections > 0);
    section_count(t, s, x, false);
    x->in->live_sections--;
}

/* Is the n-th of no use where nothing is wanted below first_index? Neighbours may overlap: then the next may have all. */
static bool useless(const tier_stream *s, size_t n, uint64_t first_index) {
    return s->sections[n].s->last_index < first_index ||
           (n + 1 < s->count && s->sections[n + 1].s->first_index <= first_index);
}

/* Lets go of what lies below first_index: sections, and the beginning of one. */
void cnk_tier_sections_kill_locked(cnk_tier *t, tier_stream *s, uint64_t first_index) {
    size_t n = 0;
    if (first_index <= s->first_wanted) return;
    while (n < s->count && useless(s, n, first_index)) section_dead(t, s, &s->sections[n++]);
    s->count -= n;
    if (s->count > 0) memmove(s->sections, s->sections + n, s->count * sizeof *s->sections);
    if (s->count > 0) section_count(t, s, &s->sections[0], false);
    s->first_wanted = first_index;
    if (s->count > 0) section_count(t, s, &s->sections[0], true);
}

/* Only the first section can have a deleted front. */
static void adopt_front(cnk_tier *t, tier_stream *s) {
    if (s->found_front.end_index == 0) return;

    if (s->count > 0) section_count(t, s, &s->sections[0], false);
    s->front = s->found_front;
    s->found_front = (tier_front){0};
    if (s->count > 0) section_count(t, s, &s->sections[0], true);
}

bool cnk_tier_deaths_settle(cnk_tier *t) {
    cnk_tier_lock(t);
    size_t left = 0;
    for (size_t i = 0; i < t->death_count; i++) {
        const tier_death *d = &t->deaths[i];
        tier_stream *s = cnk_tier_stream_locked(t, d->stream, false);
        if (cnk_wal_port_durable(d->port) < d->appended) {
            t->deaths[left++] = *d;
            continue;
        }
        if (d->first_index == UINT64_MAX || d->first_index == 0) cnk_tier_roster_dead(t, d->stream);
        if (s) {
            cnk_tier_sections_kill_locked(t, s, d->first_index);
            adopt_front(t, s);
            if (s->dropped && s->count == 0 && !t->converting) cnk_tier_stream_forget_locked(t, s);
        }
    }
    t->death_count = left;
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
    cnk_tier_unlock(t);
    return left == 0;
}

size_t cnk_tier_section_from(const tier_stream *s, uint64_t first_index) {
    size_t low = 0, high = s->count;
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (s->sections[mid].s->first_index < first_index)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* No roster shuts out a section that compaction has replaced. The next round reads it again, and writes one. */
static void compacted_in_vain(cnk_tier *t, const cnk_pack_section *x) {
    tier_cleaned *c = cnk_map_get(&t->cleaned, x->stream);
    if (c && c->to > x->first_offset) c->to = x->first_offset;
}

/* Room for one more has been reserved. Those of which it holds all that is wanted are dead: they are of packs that have been
 * written together, or thinned out, or of an attempt that was taken for failed. Where another holds more, it is dead itself. */
static void section_put(cnk_tier *t, tier_stream *s, tier_section new) {
    const uint64_t first = wanted_from(s, new.s);
    size_t at = cnk_tier_section_from(s, first), end;
    if (first > new.s->last_index) return; /* trimmed since it was listed */
    if (at > 0 && wanted_from(s, s->sections[at - 1].s) == first) at--;
    if (at > 0 && s->sections[at - 1].s->last_index >= new.s->last_index) {
        compacted_in_vain(t, s->sections[at - 1].s);
        return;
    }
    for (end = at; end < s->count && s->sections[end].s->last_index <= new.s->last_index; end++) {
        if (t->found && !cnk_map_get(&t->found->rosters, s->id)) compacted_in_vain(t, s->sections[end].s);
        section_dead(t, s, &s->sections[end]);
    }
    if (end == at && at < s->count && wanted_from(s, s->sections[at].s) == first) return;

    if (end > at && s->compaction_reach > 0) s->version = t->next_instance;
    memmove(s->sections + at + 1, s->sections + end, (s->count - end) * sizeof *s->sections);
    s->sections[at] = new;
    s->count = s->count - (end - at) + 1;
    section_count(t, s, &new, true);
    new.in->live_sections++;
}

uint64_t cnk_tier_section_wanted_locked(cnk_tier *t, const cnk_pack *pack, const cnk_pack_section *x) {
    const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
    size_t at = s ? cnk_tier_section_from(s, x->first_index) : 0;
    bool live = s && at < s->count && s->sections[at].s == x && s->sections[at].in == pack->owner;
    return live ? wanted_from(s, x) : 0;
}

/* ---- packs ---- */

static uint64_t open_bytes(const cnk_pack *pack) { return (uint64_t)pack->block_count * sizeof *pack->blocks; }
#define OBJECT_FILES 8u /* an open object takes memory instead of descriptors: it counts for so many */
uint32_t cnk_tier_open_files(const tier_pack *p) {
    if (p->far) return OBJECT_FILES;
    return p->pack->source_bytes > 0 ? 2 : 1;
}

static void opened_locked(cnk_tier *t, tier_pack *p) {
    cnk_list_push_front(&t->open, &p->open_link);
    t->open_bytes += open_bytes(p->pack);
    t->open_files += cnk_tier_open_files(p);
    t->stats.packs_open++;
}

void cnk_tier_pack_left_locked(cnk_tier *t, tier_pack *p) {
    if (!cnk_list_linked(&p->open_link)) return;
    cnk_list_remove(&p->open_link);
    t->open_bytes -= open_bytes(p->pack);
    t->open_files -= cnk_tier_open_files(p);
    t->stats.packs_open--;
}

static bool too_many_locked(const cnk_tier *t) {
    return t->stats.packs_open > 1 &&
           (t->open_files > t->options.open_files_max || t->open_bytes > t->options.open_bytes_max);
}

/* Where more are open than may be, the one that was used longest ago, and that nobody uses, gives up its file. */
static bool close_one(cnk_tier *t) {
    tier_pack *idle = NULL;
    cnk_pack_contents contents;
    cnk_tier_lock(t);
    cnk_list *l = too_many_locked(t) ? t->open.prev : &t->open;
    for (; l != &t->open && !idle; l = l->prev)
        if (CNK_CONTAINER(l, tier_pack, open_link)->pack->users == 0) idle = CNK_CONTAINER(l, tier_pack, open_link);
    if (idle) {
        cnk_tier_pack_left_locked(t, idle);
        contents = cnk_pack_take_contents(idle->pack);
    }
    cnk_tier_unlock(t);
    if (idle) cnk_pack_contents_close(contents);
    return idle != NULL;
}

static void close_idle(cnk_tier *t) {
    while (close_one(t)) {
    }
}

bool cnk_tier_pack_close(cnk_tier *t, cnk_pack *pack) {
    cnk_pack_contents contents;
    cnk_tier_lock(t);
    const bool last = pack->users == 1 && pack->owner;
    if (last) {
        cnk_tier_pack_left_locked(t, pack->owner);
        contents = cnk_pack_take_contents(pack);
    }
    cnk_tier_unlock(t);
    if (last) cnk_pack_contents_close(contents);
    return last;
}

cnk_pack *cnk_tier_pack_use_locked(cnk_tier *t, tier_pack *p) {
    if (cnk_list_linked(&p->open_link)) {
        cnk_list_remove(&p->open_link);
        cnk_list_push_front(&t->open, &p->open_link);
    }
    p->pack->users++;
    return cnk_pack_ref(p->pack);
}

void cnk_tier_pack_unuse(cnk_tier *t, cnk_pack *pack) {
    cnk_tier_lock(t);
    CNK_ASSERT(pack->users > 0);
    const bool is_unlinked = pack->owner == NULL && pack->io == t->io;
    const uint64_t freed = --pack->users == 0 && is_unlinked ? cnk_pack_bytes(pack) : 0;
    cnk_tier_unlock(t);
    cnk_pack_unref(pack);
    if (freed == 0) return;

    cnk_tier_lock(t);
    CNK_ASSERT(t->space.unlinked_bytes >= freed);
    t->space.unlinked_bytes -= freed;
    cnk_tier_unlock(t);
}

static int sections_reserve_locked(cnk_tier *t, const cnk_pack *pack) {
    for (uint32_t i = 0; i < pack->section_count; i++) {
        tier_stream *s = cnk_tier_stream_locked(t, pack->sections[i].stream, true);
        if (!s || cnk_array_reserve((void **)&s->sections, &s->capacity, s->count + 1, sizeof *s->sections))
            return CHRONIK_ENOMEM;
    }
    return 0;
}

/* What a dropped stream has is there until the drop is durable, and then dies. */
static void section_add_locked(cnk_tier *t, tier_pack *p, const cnk_pack_section *x) {
    tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
    p->payload_bytes += x->control_bytes + x->data_bytes;
    p->entries += x->entries;
    if (t->found && !cnk_tier_roster_admits(t->found, p->pack, x)) return;
    if (!s->dropped || s->count > 0) section_put(t, s, (tier_section){p, x});
}

static void scattered_add_locked(cnk_tier *t, tier_pack *p) {
    const uint64_t window = t->options.window_bytes, bytes = p->pack->source_bytes;
    if (!cnk_tier_may_stay_unsorted(t, bytes, p->payload_bytes, p->pack->section_count)) p->sort = SORT_DUE;
    p->place = t->next_place;
    if (window > 0) t->next_place += (bytes + window - 1) / window * window;
}

int cnk_tier_pack_add(cnk_tier *t, cnk_pack *pack) {
    tier_pack *p = cnk_calloc(1, sizeof *p);
    if (!p) return CHRONIK_ENOMEM;
    pack->scattered = cnk_tier_is_scattered(t, pack);
    cnk_tier_lock(t);
    int rc = sections_reserve_locked(t, pack);
    if (rc == 0) {
        p->pack = pack;
        pack->owner = p;
        p->instance = t->next_instance++;
        if (pack->file) opened_locked(t, p);
        cnk_list *after = t->packs.prev;
        while (after != &t->packs && CNK_CONTAINER(after, tier_pack, link)->pack->seq > pack->seq) after = after->prev;
        cnk_list_push_front(after, &p->link);
        for (uint32_t i = 0; i < pack->section_count; i++) section_add_locked(t, p, &pack->sections[i]);
        if (pack->scattered) scattered_add_locked(t, p);
        t->evicts = true;
        t->stats.packs++;
        t->stats.packs_scattered += pack->scattered;
        t->stats.pack_bytes += cnk_pack_bytes(pack);
    }
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
    cnk_tier_unlock(t);
    if (rc) cnk_free(p);
    close_idle(t);
    return rc;
}

void cnk_tier_pack_remove(cnk_tier *t, tier_pack *p) {
    cnk_tier_lock(t);
    CNK_ASSERT(p->live_sections == 0);
    cnk_list_remove(&p->link);
    cnk_tier_pack_left_locked(t, p);
    cnk_tier_rows_forget_locked(t, p);
    p->pack->owner = NULL;
    if (p->pack->users > 0) t->space.unlinked_bytes += cnk_pack_bytes(p->pack);
    t->stats.packs--;
    t->stats.packs_scattered -= p->pack->scattered;
    t->stats.pack_bytes -= cnk_pack_bytes(p->pack);
    CNK_INVARIANTS(cnk_tier_catalog_check_locked(t));
    cnk_tier_unlock(t);
    cnk_pack_unref(p->pack);
    cnk_free(p);
}

void cnk_tier_pack_spoilt(cnk_tier *t, const cnk_pack *pack, const chronik_error *why) {
    cnk_tier_lock(t);
    tier_pack *p = pack->owner;
    bool told = p && p->spoilt;
    if (p) p->spoilt = true;
    cnk_tier_unlock(t);
    if (!told && t->events.damaged) t->events.damaged(t->events_arg, 0, why);
}

static bool pack_is_open(cnk_tier *t, const cnk_pack *pack) {
    cnk_tier_lock(t);
    bool open = pack->file != NULL;
    cnk_tier_unlock(t);
    return open;
}

/* The directory of thousands of sections has megabytes, so other readers wait while one reads it. They poll, because the io has no way
 * to wait for another job. */
static void wait_for_loader(cnk_tier *t, const cnk_pack *pack) {
    enum { LONG_BYTES = 64 << 10, POLL_NS = 1000000, POLLS_MAX = 1000 };
    if (pack->directory_len <= LONG_BYTES || !t->options.sleep) return;

    for (uint32_t polls = 0; polls < POLLS_MAX; polls++) {
        cnk_tier_lock(t);
        tier_pack *p = pack->file ? NULL : pack->owner;
        const bool waits = p && p->is_loading;
        if (p) p->is_loading = true;
        cnk_tier_unlock(t);

        if (!waits) return;
        t->options.sleep(t->io, POLL_NS);
    }
}

static int load(cnk_tier *t, cnk_pack *pack, chronik_error *err) {
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_pack *opened = NULL;
    if (pack_is_open(t, pack)) return 0;
    const bool far = pack->io != t->io;
    const cnk_pack_section *s = pack->sections; /* a segment has one, and its rows behind that */
    const uint64_t rows = far ? s->pos + s->control_bytes + s->data_bytes : 0;
    if (far) cnk_objects_index(pack->io, pack->path, rows - rows % CNK_PACK_ALIGN, pack->file_bytes);
    int rc = cnk_pack_open_long(pack->io, pack->path, far ? pack->file_bytes : 0, &why, &opened);
    if (rc && pack_is_open(t, pack)) return 0; /* by whoever has deleted it since then */
    if (rc == 0) {
        cnk_tier_lock(t);
        bool open = pack->file != NULL;
        rc = cnk_pack_complete(pack, opened);
        if (rc == 0 && !open && pack->owner) opened_locked(t, pack->owner);
        if (rc == 0 && far && pack->owner) ((tier_pack *)pack->owner)->checked = true;
        cnk_tier_unlock(t);
        if (rc)
            cnk_error(&why, rc, 0, "%s: it is another pack than it was, or than the catalog file told of", pack->path);
    }
    cnk_pack_unref(opened);
    close_idle(t);
    if (rc && cnk_lacks_descriptors(why.sys_errno)) rc = CHRONIK_ENOMEM;              /* callers take EIO for damage */
    if (rc == CHRONIK_ENOTFOUND || rc == CHRONIK_EUNSUPPORTED) rc = CHRONIK_ECORRUPT; /* it was there, and as it was */
    if (rc == CHRONIK_ECORRUPT &&
        !far) { /* an object may be gone with its topic, of which this node has not heard yet */
        cnk_tier_catalog_distrust(t);
        cnk_tier_pack_spoilt(t, pack, &why);
    }
    return rc ? cnk_error_because(err, rc, &why) : 0;
}

int cnk_tier_pack_load(cnk_tier *t, cnk_pack *pack, chronik_error *err) {
    wait_for_loader(t, pack);
    const int rc = load(t, pack, err);

    cnk_tier_lock(t);
    if (pack->owner) ((tier_pack *)pack->owner)->is_loading = false;
    cnk_tier_unlock(t);
    return rc;
}

void cnk_tier_catalog_free(cnk_tier *t) {
    cnk_free(t->deaths);
    cnk_tier_segments_free(t);
    size_t it = 0;
    for (tier_stream *s; (s = cnk_map_next(&t->streams, &it));) stream_free(s);
    cnk_map_free(&t->streams);
    cnk_map_free(&t->groups);
    it = 0;
    for (tier_cleaned *c; (c = cnk_map_next(&t->cleaned, &it));) cnk_free(c);
    cnk_map_free(&t->cleaned);
    for (cnk_list *l; (l = cnk_list_pop_front(&t->packs));) {
        tier_pack *p = CNK_CONTAINER(l, tier_pack, link);
        cnk_pack_unref(p->pack);
        cnk_free(p);
    }
    for (cnk_list *l; (l = cnk_list_pop_front(&t->rows));) cnk_tier_rows_unref(CNK_CONTAINER(l, tier_rows, link));
    cnk_map_free(&t->rows_of);
    while (t->scratch_count > 0) cnk_pages_free(t->scratches[--t->scratch_count], CNK_PACK_BLOCK_BUFFER_BYTES);
}

/* ---- cached rows ---- */

void cnk_tier_rows_unref(tier_rows *rows) {
    if (rows && atomic_fetch_sub_explicit(&rows->refs, 1, memory_order_acq_rel) == 1) cnk_free(rows);
}

static uint64_t rows_key(uint32_t instance, uint32_t block) { return (uint64_t)instance << 32 | block; }

void cnk_tier_rows_evict_locked(cnk_tier *t, uint64_t key) {
    tier_rows *rows = cnk_map_remove(&t->rows_of, key);
    if (!rows) return;
    cnk_list_remove(&rows->link);
    t->rows_bytes -= rows->len + TIER_ROWS_OVERHEAD;
    cnk_tier_rows_unref(rows);
}

/* A closed pack has no table of blocks, but its sections still name them. */
void cnk_tier_rows_forget_locked(cnk_tier *t, const tier_pack *p) {
    for (uint32_t i = 0; i < p->pack->section_count && t->rows_bytes > 0; i++) {
        const cnk_pack_section *x = &p->pack->sections[i];
        for (uint32_t n = 0; n < x->block_count; n++)
            cnk_tier_rows_evict_locked(t, rows_key(p->instance, x->block_first + n));
    }
    cnk_tier_sheets_forget_locked(t, p->pack, p->instance);
}

void cnk_tier_rows_use_locked(cnk_tier *t, tier_rows *rows) {
    atomic_fetch_add_explicit(&rows->refs, 1, memory_order_relaxed);
    cnk_list_remove(&rows->link);
    cnk_list_push_front(&t->rows, &rows->link);
}

static tier_rows *rows_cached(cnk_tier *t, uint64_t key) {
    cnk_tier_lock(t);
    tier_rows *rows = cnk_map_get(&t->rows_of, key);
    if (rows) cnk_tier_rows_use_locked(t, rows);
    cnk_tier_unlock(t);
    return rows;
}

void cnk_tier_rows_keep_locked(cnk_tier *t, tier_rows *rows) {
    if (!cnk_map_get(&t->rows_of, rows->key) && cnk_map_put(&t->rows_of, rows->key, rows) == 0) {
        atomic_fetch_add_explicit(&rows->refs, 1, memory_order_relaxed);
        cnk_list_push_front(&t->rows, &rows->link);
        t->rows_bytes += rows->len + TIER_ROWS_OVERHEAD;
    }
    while (t->rows_bytes > t->options.row_cache_bytes && !cnk_list_empty(&t->rows))
        cnk_tier_rows_evict_locked(t, CNK_CONTAINER(t->rows.prev, tier_rows, link)->key);
}

static void rows_keep(cnk_tier *t, tier_rows *rows) {
    cnk_tier_lock(t);
    cnk_tier_rows_keep_locked(t, rows);
    cnk_tier_unlock(t);
}

tier_rows *cnk_tier_rows_new(uint64_t key, uint32_t len) {
    tier_rows *rows = cnk_malloc(sizeof *rows + len);
    if (!rows) return NULL;
    rows->link = (cnk_list){NULL, NULL};
    atomic_init(&rows->refs, 1);
    rows->key = key;
    rows->len = len;
    rows->is_reading = false;
    return rows;
}

static tier_rows *rows_new(const cnk_pack *pack, uint32_t instance, uint32_t block, const uint8_t *bytes) {
    tier_rows *rows = cnk_tier_rows_new(rows_key(instance, block), pack->blocks[block].len);
    if (rows) memcpy(rows->bytes, bytes, rows->len);
    return rows;
}

/* How far one read of CNK_PACK_BLOCK_BUFFER_BYTES gets, from the block on. */
static uint32_t rows_read_end(const cnk_pack *pack, uint32_t block, uint32_t end) {
    uint64_t pos = pack->blocks[block].pos;
    uint32_t n = block + 1;
    while (n < end && pack->blocks[n].pos == pack->blocks[n - 1].pos + pack->blocks[n - 1].len &&
           CNK_PACK_SPAN(pos, pack->blocks[n].pos + pack->blocks[n].len - pos) <= CNK_PACK_BLOCK_BUFFER_BYTES)
        n++;
    return n;
}

/* Who reads on will want the blocks that follow: they come with the same read. */
static void rows_ahead(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint32_t block, uint32_t end,
                       const uint8_t *bytes) {
    for (; block < end; block++) {
        if (cnk_pack_block_check(pack, block, bytes, NULL)) return; /* told when it is asked for */
        tier_rows *rows = rows_new(pack, instance, block, bytes);
        if (!rows) return;
        rows_keep(t, rows);
        cnk_tier_rows_unref(rows);
        bytes += pack->blocks[block].len;
    }
}

int cnk_tier_rows_get(cnk_tier *t, const cnk_pack *pack, uint32_t instance, uint32_t block, uint32_t end,
                      chronik_error *err, tier_rows **ret_rows) {
    tier_rows *rows = rows_cached(t, rows_key(instance, block));
    if (rows) {
        *ret_rows = rows;
        return 0;
    }
    const cnk_pack_block_row *first = &pack->blocks[block];
    uint32_t last = rows_read_end(pack, block, end) - 1;
    size_t skew = 0, len = (size_t)(pack->blocks[last].pos + pack->blocks[last].len - first->pos);
    uint8_t *scratch = cnk_tier_scratch_get(t);
    int rc = scratch ? 0 : CHRONIK_ENOMEM;
    if (rc == 0 && !cnk_tier_sheets_read(t, pack, instance, first->pos, len, scratch))
        rc = cnk_pack_read(pack, first->pos, len, scratch, err, &skew);
    if (rc == 0) rc = cnk_pack_block_check(pack, block, scratch + skew, err);
    if (rc == CHRONIK_ECORRUPT) cnk_tier_sheets_forget(t, pack, instance);
    if (rc == 0 && !(rows = rows_new(pack, instance, block, scratch + skew))) rc = CHRONIK_ENOMEM;
    if (rc == 0) {
        rows_ahead(t, pack, instance, block + 1, last + 1, scratch + skew + first->len);
        rows_keep(t, rows);
        *ret_rows = rows;
    }
    if (rc == CHRONIK_ENOMEM) cnk_error(err, rc, 0, "%s: no memory to read rows", pack->path);
    cnk_tier_scratch_put(t, scratch);
    return rc;
}

/* ---- scratches: aligned memory for direct reads ---- */

uint8_t *cnk_tier_scratch_get(cnk_tier *t) {
    cnk_tier_lock(t);
    uint8_t *scratch = t->scratch_count > 0 ? t->scratches[--t->scratch_count] : NULL;
    cnk_tier_unlock(t);
    return scratch ? scratch : cnk_pages_alloc(CNK_PACK_BLOCK_BUFFER_BYTES);
}

void cnk_tier_scratch_put(cnk_tier *t, uint8_t *scratch) {
    if (!scratch) return;
    cnk_tier_lock(t);
    bool keep = t->scratch_count < CNK_TIER_SCRATCHES_KEPT;
    if (keep) t->scratches[t->scratch_count++] = scratch;
    cnk_tier_unlock(t);
    if (!keep) cnk_pages_free(scratch, CNK_PACK_BLOCK_BUFFER_BYTES);
}
