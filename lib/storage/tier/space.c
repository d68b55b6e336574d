/* Keeps the account of space.h, and chooses the packs that are rewritten for their space.
 *
 * Reclaiming begins when the account exceeds the spare space by a margin, and ends when it fits. Without the margin, a disk that other
 * programs have filled would rewrite a pack for each trim. A full disk has neither spare space nor a margin.
 *
 * Owner: the home port's thread. The account is computed from the catalog, so any thread may ask for it. */
#include "storage/tier/space.h"

#include "storage/tier/ballast.h"
#include "storage/tier/pressure.h"
#include "storage/wal/usage.h"

enum {
    ROOMY_SHARE = 4,   /* of the disk; with less free, deleted topics may be purged early */
    CROWDED_SHARE = 5, /* with less, uploads and thinning out have no pace */
    LOW_SHARE = 8,     /* warnings and deletions for space begin at a tenth */
    LEAST_SHARE = 100,
    MARGIN_SHARE = 64, /* of the free space */
    GAIN_SHARE = 256,  /* of a pack; a smaller gain is not worth a rewrite */
    URGENT_PACKS = 2,  /* of the largest size; with less free, conversions wait */
    HELD_LOOK_MS = 250
};

/* ---- the disk ---- */

static uint64_t free_beyond(const chronik_disk_space *space, uint64_t share) {
    const uint64_t reserved = space->total_bytes / share;
    return space->usable_bytes > reserved ? space->usable_bytes - reserved : 0;
}

static void note_space(cnk_tier *t, const chronik_disk_space *space) {
    uint64_t spare = free_beyond(space, ROOMY_SHARE);
    if (spare < space->total_bytes / LEAST_SHARE) spare = space->total_bytes / LEAST_SHARE;
    if (spare > free_beyond(space, LOW_SHARE)) spare = free_beyond(space, LOW_SHARE);

    atomic_store(&t->space.free_bytes, space->usable_bytes);
    atomic_store(&t->space.spare_bytes, space->total_bytes > 0 ? spare : 0);
    atomic_store(&t->space.is_known, space->total_bytes > 0);
    atomic_store(&t->space.refused_bytes, 0);
    atomic_store(&t->crowded, space->usable_bytes < space->total_bytes / CROWDED_SHARE);
}

void cnk_tier_space_look(cnk_tier *t) {
    chronik_disk_space space = {0};
    if (t->options.pressed_bytes == 0) return;

    if (t->io->disk_ops->space(t->io->disk, t->dir, NULL, &space) == 0) cnk_tier_ballast_fit(t, &space);
    note_space(t, &space);
}

void cnk_tier_space_report(cnk_tier *t, const chronik_disk_space *space) {
    note_space(t, space);
    if (!t->started || atomic_load(&t->stopping)) return;

    t->space.is_look_due |= cnk_tier_ballast_is_due(t, space);
    cnk_tier_space_count(t);
    if (t->space.is_look_due || atomic_load(&t->space.is_reclaiming)) cnk_tier_move(t);
}

/* A quota may refuse files while the file system reports free space. */
static bool is_full(const cnk_tier *t) { return t->ballast.enabled && cnk_wal_is_full(t->wal); }

uint64_t cnk_tier_space_free(const cnk_tier *t) {
    if (is_full(t)) return 0;
    return atomic_load(&t->space.is_known) ? atomic_load(&t->space.free_bytes) : UINT64_MAX;
}

uint64_t cnk_tier_space_spare(const cnk_tier *t) { return is_full(t) ? 0 : atomic_load(&t->space.spare_bytes); }

bool cnk_tier_space_is_short(const cnk_tier *t) {
    return cnk_tier_space_spare(t) == 0 && cnk_tier_space_free(t) != UINT64_MAX;
}

bool cnk_tier_space_is_urgent(const cnk_tier *t) {
    return cnk_tier_space_free(t) / URGENT_PACKS < t->options.merge_bytes_max;
}

bool cnk_tier_space_is_being_made(const cnk_tier *t) {
    const bool copies = atomic_load(&t->space.is_reclaiming) && atomic_load(&t->space.copy_bytes) > 0;
    return copies && cnk_tier_space_is_urgent(t);
}

/* ---- the account ---- */

/* Returns the bytes that deleting or rewriting the pack would free. Files are whole pages. */
static uint64_t gain_of(const tier_pack *p) {
    const uint64_t source = p->pack->source_bytes;
    if (cnk_tier_pack_is_stuck(p)) return 0;
    if (p->live_sections == 0) return cnk_pack_bytes(p->pack);

    CNK_ASSERT(p->live_bytes <= p->payload_bytes);
    const uint64_t bytes = cnk_tier_is_padded(source, p->payload_bytes) ? source : p->payload_bytes;
    const uint64_t gain = bytes - p->live_bytes;
    return gain > CNK_PACK_ALIGN && gain >= bytes / GAIN_SHARE ? gain : 0;
}

/* Returns the most live bytes of which a copy may fit. */
static uint64_t copy_bytes_max(const cnk_tier *t) {
    const uint64_t refused = atomic_load(&t->space.refused_bytes);
    if (refused > 0) return refused - 1;
    if (!atomic_load(&t->space.is_known)) return UINT64_MAX;

    return atomic_load(&t->space.free_bytes) + atomic_load(&t->ballast.bytes);
}

/* Returns the bytes of dropped streams whose sections are still live. They die only after a job on old packs has ended
 * (side.c), and such a job may take minutes. */
static uint64_t dropped_bytes_locked(cnk_tier *t) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < t->death_count; i++) {
        const tier_stream *s = cnk_tier_stream_locked(t, t->deaths[i].stream, false);
        if (s && t->deaths[i].first_index == UINT64_MAX) bytes += s->bytes;
    }
    return bytes;
}

cnk_space_account cnk_tier_space_account(cnk_tier *t) {
    cnk_space_account a = {0};
    if (t == NULL) return a;

    const cnk_wal_usage wal = cnk_wal_usage_of(t->wal);
    const uint64_t fitting = copy_bytes_max(t), copying = atomic_load(&t->space.copy_bytes);
    uint64_t least_live = UINT64_MAX, least_copy = 0;

    cnk_tier_lock(t);
    a.live_bytes = wal.live_bytes + t->stats.pack_bytes;
    a.reclaimable_bytes = wal.reusable_bytes;
    a.held_bytes = wal.held_bytes + t->space.unlinked_bytes;
    CNK_LIST_EACH (it, &t->packs) {
        const tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        const uint64_t gain = gain_of(p);
        if (gain == 0) continue;

        a.live_bytes -= gain;
        *(p->backups > 0 && p->live_bytes <= fitting ? &a.held_bytes : &a.reclaimable_bytes) += gain;
        if (p->live_bytes >= least_live) continue;

        least_live = p->live_bytes;
        least_copy = cnk_pack_bytes(p->pack) - gain;
    }
    const uint64_t dropped = dropped_bytes_locked(t);
    cnk_tier_unlock(t);

    if (copying == 0 && least_live > fitting) a.lacking_bytes = least_copy;
    a.expected_bytes = a.held_bytes + copying + (a.lacking_bytes == 0 ? a.reclaimable_bytes + dropped : 0);
    a.is_reclaiming = atomic_load(&t->space.is_reclaiming) && a.lacking_bytes == 0;
    return a;
}

cnk_space_need cnk_tier_space_need(cnk_tier *t) {
    if (!cnk_tier_space_is_short(t)) return CNK_SPACE_NOT_NEEDED;

    const uint64_t held = cnk_tier_space_account(t).held_bytes, free_bytes = cnk_tier_space_free(t);
    if (held > free_bytes) return CNK_SPACE_URGENT;
    return held > free_bytes / MARGIN_SHARE ? CNK_SPACE_WANTED : CNK_SPACE_NOT_NEEDED;
}

/* ---- the rule ---- */

void cnk_tier_space_count(cnk_tier *t) {
    const uint64_t free_bytes = cnk_tier_space_free(t), spare = cnk_tier_space_spare(t);
    const cnk_space_account a = free_bytes == UINT64_MAX ? (cnk_space_account){0} : cnk_tier_space_account(t);

    /* Files that wait for their reuse get only the spare space that packs leave, so no pack is rewritten for their sake. */
    const uint64_t reusable = cnk_wal_usage_of(t->wal).reusable_bytes, all = a.reclaimable_bytes + a.held_bytes;
    const uint64_t unwanted = all > reusable ? all - reusable : 0;
    cnk_tier_slack_limit_reuse(t, unwanted);

    /* The tier keeps slack by choice, so that gets no margin. */
    const bool has_margin = !atomic_load(&t->space.is_reclaiming) && atomic_load(&t->slack.bytes) <= spare;
    const uint64_t allowed = spare + (has_margin ? free_bytes / MARGIN_SHARE : 0);
    const bool is_reclaiming = unwanted > allowed;
    atomic_store(&t->space.is_reclaiming, is_reclaiming);

    /* Other threads release held files, and their space may be the ballast's. */
    if (a.held_bytes > 0 && (is_reclaiming || cnk_tier_space_is_short(t))) cnk_tier_wake(t, HELD_LOOK_MS);
    t->space.is_look_due |= a.held_bytes < t->space.held_bytes && cnk_tier_space_is_short(t);
    t->space.held_bytes = a.held_bytes;
}

/* The largest gain for each copied byte comes first. A pack that a backup reads would free nothing yet. */
tier_pack *cnk_tier_space_choose(cnk_tier *t) {
    const bool is_urgent = cnk_tier_space_is_urgent(t);
    const uint64_t fitting = copy_bytes_max(t);
    tier_pack *chosen = NULL;
    double best = 0;
    if (!atomic_load(&t->space.is_reclaiming) || t->cutting.busy) return NULL;
    if (!is_urgent && (t->sealed_count > 0 || cnk_tier_rewrites_wait(t))) return NULL;

    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        const double yield = (double)gain_of(p) / (double)(p->live_bytes + 1);
        if (yield <= best || p->backups > 0 || p->live_bytes > fitting || (p->spreading && !is_urgent)) continue;

        chosen = p;
        best = yield;
    }
    cnk_tier_unlock(t);

    if (chosen && chosen->spreading) cnk_tier_spread_cancel(t);
    return chosen;
}
