/* Sections die once the trim or the drop that does away with them is durable. */
#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "storage/tier/erase.h"
#include "storage/tier/intake.h"
#include "storage/tier/internal.h"

void cnk_tier_nudge(cnk_tier_port *p) {
    if (atomic_exchange_explicit(&p->nudged, true, memory_order_acq_rel)) return;
    const chronik_loop *home = p->tier->ports[0]->loop;
    home->ops->post(home->self, &p->nudge);
}

bool cnk_tier_deaths_reserve_locked(cnk_tier *t) {
    const size_t count = t->death_count + t->streams.count + 1;
    return cnk_array_reserve((void **)&t->deaths, &t->death_capacity, count, sizeof *t->deaths) == 0;
}

/* What the port has appended last makes sections die, once it is durable. A trim that finds no memory is noted with the next
 * one, or when space is short. A drop comes only once, so its room is reserved. */
static bool death_add_locked(cnk_tier_port *p, uint64_t stream, uint64_t first_index) {
    cnk_tier *t = p->tier;
    const bool is_reserved = first_index == UINT64_MAX && t->death_count < t->death_capacity;
    if (!is_reserved && !cnk_tier_deaths_reserve_locked(t)) return false;

    t->deaths[t->death_count++] =
        (tier_death){p->wal_port, cnk_wal_port_appended(p->wal_port), stream, first_index, false};
    return true;
}

void cnk_tier_stream_trimmed(cnk_tier_port *p, cnk_wal_stream *stream) {
    cnk_tier *t = p->tier;
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, state->id, false);
    const bool moves = s && s->count > 0 && state->first_index > s->first_wanted;
    const bool dies = moves && (cnk_tier_space_is_short(t) || cnk_tier_trim_counts_locked(s, state->first_index));
    if (dies) death_add_locked(p, state->id, state->first_index);
    cnk_tier_unlock(t);
    if (dies) cnk_tier_nudge(p);
}

bool cnk_tier_erase_trimmed(cnk_tier_port *p, const cnk_wal_stream *stream) {
    cnk_tier *t = p->tier;
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    cnk_tier_lock(t);
    const tier_stream *s = cnk_tier_stream_locked(t, state->id, false);
    const bool is_news = s && (s->first_wanted < state->first_index || s->found_front.end_index > 0);
    const bool noted = !is_news || death_add_locked(p, state->id, state->first_index);
    cnk_tier_unlock(t);

    if (is_news || cnk_tier_space_is_short(t)) cnk_tier_nudge(p);
    return noted;
}

void cnk_tier_stream_dropped(cnk_tier_port *p, uint64_t id) {
    cnk_tier *t = p->tier;
    cnk_map_remove(&p->streams, id);
    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, id, t->converting); /* so that a pack under way finds it dead */
    bool dies = s && s->count > 0;
    if (s) cnk_tier_stream_dropped_locked(t, s);
    const bool waits = dies || atomic_load(&t->has_rosters); /* a roster may outlast the sections */
    if (waits) death_add_locked(p, id, dies ? UINT64_MAX : 0);
    if (s && !dies && !t->converting) cnk_tier_stream_forget_locked(t, s);
    const bool unfinished = cnk_tier_intake_drop_locked(t, id);
    cnk_tier_unlock(t);
    if (waits || unfinished) cnk_tier_nudge(p);
}
