/* Deletes entries here that the object store has too: the oldest ones if packs use more space than `local_bytes`, and those of a
 * stream whose topic keeps less. The packs then die like packs of deleted records.
 *
 * An object may vanish at any time after its upload. So entries are only chosen here, and go when a look has found their segment
 * once more (looks.c).
 *
 * A stream loses entries from its front, so its newest part stays. If a crash undoes the deletion of a pack, the next start finds
 * the pack, and lets go of it again. */
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

enum { TAKE_LOOKS = 10000, TAKE_ROOM = 64 }; /* sections; packs */

static void let_go_locked(cnk_tier *t, tier_stream *s, uint64_t last_index) {
    const uint64_t before = s->bytes;
    cnk_tier_sections_kill_locked(t, s, last_index + 1);
    t->stats.evicted_bytes += before - s->bytes;
}

/* Between the tier's jobs, which count on the sections that they were started for. */
static void let_go_seen(cnk_tier *t) {
    cnk_tier_lock(t);
    while (t->seen.count > 0) {
        tier_stream *s = cnk_tier_found_locked(t, t->seen.seqs[--t->seen.count]);
        if (s && s->seen_to > 0) let_go_locked(t, s, s->seen_to);
    }
    cnk_tier_unlock(t);
}

/* Chooses the entries up to the index, as far as the store has them. Returns the last one; 0: none. While a copy replaces a replica,
 * the group's segments are known to only one of the two. */
static uint64_t choose_locked(cnk_tier *t, tier_stream *s, uint64_t last_index) {
    if (s->count == 0 || cnk_tier_found_locked(t, CNK_STREAM_GROUP(s->id)) != s) return 0;
    const uint64_t first = cnk_tier_front_locked(s), stored_to = cnk_tier_stored_to_locked(t, s->id, first, true);
    if (stored_to < last_index) last_index = stored_to;
    if (last_index < first) return 0;
    if (last_index > s->evict_to) s->evict_to = last_index;
    return last_index;
}

/* Returns about how many of the section's bytes will go. */
static uint64_t choose_section_locked(cnk_tier *t, const cnk_pack *pack, const cnk_pack_section *x) {
    const uint64_t first = cnk_tier_section_wanted_locked(t, pack, x);
    const uint64_t last = first ? choose_locked(t, cnk_tier_stream_locked(t, x->stream, false), x->last_index) : 0;
    if (last == 0 || last < first) return 0;
    const double share = (double)(last - first + 1) / (double)(x->last_index - x->first_index + 1);
    return (uint64_t)((double)(x->control_bytes + x->data_bytes) * share);
}

/* Before the space is used up, the oldest packs are to be uploaded, also partitions with little in them. */
static void want_room_locked(cnk_tier *t, uint64_t bytes) {
    const uint64_t enough = t->options.local_bytes / 4 * 3;
    t->wanted_seq = 0;
    for (const cnk_list *l = t->packs.next; l != &t->packs && bytes > enough; l = l->next) {
        const tier_pack *p = CNK_CONTAINER(l, tier_pack, link);
        t->wanted_seq = p->pack->seq;
        bytes = bytes > p->live_bytes ? bytes - p->live_bytes : 0;
    }
}

/* Returns the bytes that collect.c frees of a pack with so many live ones. */
static uint64_t freed_bytes(const tier_pack *p, uint64_t live) {
    return live < p->payload_bytes / 2 || live == 0 ? cnk_pack_bytes(p->pack) - live : 0;
}

/* After a merge, for example, the old packs are dead but still there. */
static uint64_t dying_bytes_locked(const cnk_tier *t) {
    uint64_t bytes = 0;
    CNK_LIST_EACH (it, &t->packs) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        bytes += freed_bytes(p, p->live_bytes);
    }
    return bytes;
}

/* The packs whose entries are chosen are deleted or thinned out a moment later: that counts already. */
void cnk_tier_evict(cnk_tier *t) {
    if (t->options.objects) let_go_seen(t);
    if (t->options.local_bytes == 0) return;
    cnk_tier_lock(t);
    const bool due = t->evicts;
    uint64_t gone = due ? dying_bytes_locked(t) : 0;
    t->evicts = false;
    for (const cnk_list *l = t->packs.next; due && l != &t->packs; l = l->next) {
        const tier_pack *p = CNK_CONTAINER(l, tier_pack, link);
        const uint64_t live = p->live_bytes;
        uint64_t leaving = 0;
        if (t->stats.pack_bytes - gone <= t->options.local_bytes) break;
        for (uint32_t i = 0; i < p->pack->section_count && p->live_sections > 0; i++)
            leaving += choose_section_locked(t, p->pack, &p->pack->sections[i]);
        gone += freed_bytes(p, live > leaving ? live - leaving : 0) - freed_bytes(p, live);
    }
    if (due) want_room_locked(t, t->stats.pack_bytes - gone);
    cnk_tier_unlock(t);
}

void cnk_tier_let_go(cnk_tier *t, uint64_t group, int64_t since_ms, uint64_t bytes) {
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_found_locked(t, group);
    uint64_t left = s ? s->bytes : 0, last = 0;
    for (size_t i = 0; s && i < s->count; i++) {
        const cnk_pack_section *x = s->sections[i].s;
        const uint64_t own = x->control_bytes + x->data_bytes;
        left = left > own ? left - own : 0;
        if (x->max_timestamp >= since_ms && left < bytes) break;
        last = x->last_index;
    }
    if (last > 0) (void)choose_locked(t, s, last);
    cnk_tier_unlock(t);
    if (last > 0) cnk_tier_nudge(t->ports[0]);
}

/* ---- what the store does not have yet -------------------------------------------------------------------------------- */

static bool is_needed_locked(cnk_tier *t, const tier_pack *p) {
    for (uint32_t i = 0; i < p->pack->section_count; i++) {
        const cnk_pack_section *x = &p->pack->sections[i];
        const uint64_t first = cnk_tier_section_wanted_locked(t, p->pack, x);
        if (first > 0 && cnk_tier_stored_to_locked(t, x->stream, first, true) < x->last_index) return true;
    }
    return false;
}

/* The next ones, as many as can be looked at quickly: readers wait for the mutex. False: there are no more. */
static bool take_some(cnk_tier *t, uint64_t *seq, cnk_pack **packs, size_t room, size_t *count) {
    const cnk_list *l = t->packs.next;
    uint32_t looks = 0;
    while (l != &t->packs && CNK_CONTAINER(l, tier_pack, link)->pack->seq <= *seq) l = l->next;
    for (; l != &t->packs && looks < TAKE_LOOKS && *count < room; l = l->next) {
        tier_pack *p = CNK_CONTAINER(l, tier_pack, link);
        *seq = p->pack->seq;
        looks += 1 + p->pack->section_count;
        if (!is_needed_locked(t, p)) continue;

        p->backups++;
        packs[(*count)++] = cnk_tier_pack_use_locked(t, p);
    }
    return l != &t->packs;
}

/* What becomes of packs meanwhile has a higher number, and comes later: as after a crash, both may be there. */
int cnk_tier_packs_take(cnk_tier *t, cnk_pack ***ret_packs, size_t *ret_count) {
    cnk_pack **packs = NULL;
    size_t count = 0, room = 0;
    uint64_t seq = 0;
    int rc = 0;
    for (bool more = true; more && rc == 0;) {
        rc = cnk_array_reserve((void **)&packs, &room, count + TAKE_ROOM, sizeof *packs);
        if (rc) break;
        cnk_tier_lock(t);
        more = take_some(t, &seq, packs, room, &count);
        cnk_tier_unlock(t);
    }
    while (rc && count > 0) cnk_tier_pack_give(t, packs[--count]);
    *ret_packs = packs;
    *ret_count = count;
    return rc;
}

void cnk_tier_pack_give(cnk_tier *t, cnk_pack *pack) {
    cnk_tier_lock(t);
    tier_pack *p = pack->owner;
    CNK_ASSERT(!p || p->backups > 0);
    if (p) p->backups--;
    cnk_tier_unlock(t);

    cnk_tier_pack_unuse(t, pack);
}

int cnk_tier_pack_read(cnk_tier *t, cnk_pack *pack, uint64_t pos, size_t len, void *buf, chronik_error *err,
                       size_t *ret_skew) {
    const int rc = cnk_tier_pack_load(t, pack, err);
    return rc ? rc : cnk_pack_read(pack, pos, len, buf, err, ret_skew);
}

cnk_tier_pending cnk_tier_pending_of(cnk_tier *t, uint64_t group, uint64_t index) {
    cnk_tier_pending pending = {0};
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    for (size_t i = s ? s->count : 0; i > 0 && s->sections[i - 1].s->last_index >= index; i--) {
        const tier_section *x = &s->sections[i - 1];
        pending.bytes += x->s->data_bytes;
        if (x->in->pack->seq <= t->wanted_seq) pending.presses = true;
    }
    cnk_tier_unlock(t);
    return pending;
}

bool cnk_tier_group_has_segments(cnk_tier *t, uint64_t group) {
    cnk_tier_lock(t);
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    const bool has = stored && stored->count > 0;
    cnk_tier_unlock(t);
    return has;
}

int64_t cnk_tier_local_start(cnk_tier *t, uint64_t group, int64_t start) {
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_found_locked(t, group);
    const tier_stored *stored = cnk_tier_stored_locked(t, group);
    int64_t from = start;
    if (stored && s && s->count > 0)
        from = s->sections[0].s->first_offset;
    else if (stored && stored->count > 0)
        from = stored->segments[stored->count - 1].s->end_offset;
    cnk_tier_unlock(t);
    return from > start ? from : start;
}
