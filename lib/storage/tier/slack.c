/* Decides which rewrites are left out, and bounds their price. It only puts work off; collect.c alone says when a pack is deleted.
 *
 *     left out                                   price         bound
 *     the copy of a file with much padding       disk space    slack stays below half of the spare space
 *     thinning out a pack that expires soon      disk space    a quarter of the pack's age, or WAIT_NS_MAX
 *     merging small unsorted packs               memory        SMALL_PACKS_MAX; the WAL's files grow before that
 *
 * space.c has the spare space, and reclaims slack that exceeds it. A tier without windows keeps no slack.
 *
 * Owner: the home port's thread. */
#include "storage/tier/slack.h"

#include "storage/tier/pressure.h"
#include "storage/wal/reuse.h"
#include "storage/wal/usual.h"

#define WAIT_NS_MAX UINT64_C(7200000000000) /* two of retention's longest steps */

enum {
    WAIT_SHARE = 4,  /* of a pack's age; retention moves by a sixteenth */
    REUSE_SHARE = 4, /* of all packs, for expired sources that wait for their reuse */
    REMNANT_SHARE = 256,
    SMALL_PACKS_MAX = 96,
    FILE_SHARE = 16 /* of all unsorted packs, for one WAL file */
};

/* ---- space ---- */

static uint64_t spare_bytes(const cnk_tier *t) {
    if (t->retries > 0 || t->options.window_bytes == 0 || t->options.budget_bytes > 0) return 0;

    return cnk_tier_space_spare(t);
}

uint64_t cnk_tier_slack_bytes(cnk_tier *t) { return atomic_load(&t->slack.bytes); }

bool cnk_tier_slack_admits(const cnk_tier *t, uint64_t bytes) {
    return atomic_load(&t->slack.bytes) + bytes <= spare_bytes(t) / 2;
}

void cnk_tier_slack_limit_reuse(cnk_tier *t, uint64_t taken_bytes) {
    const uint64_t spare = spare_bytes(t), left = spare > taken_bytes ? spare - taken_bytes : 0;

    cnk_tier_lock(t);
    const uint64_t share = t->stats.pack_bytes / REUSE_SHARE;
    cnk_tier_unlock(t);
    cnk_wal_reuse_limit(t->wal, share < left ? share : left);
}

/* ---- packs ---- */

static bool is_padded(const tier_pack *p) {
    return p->pack->scattered && cnk_tier_is_padded(p->pack->source_bytes, p->payload_bytes);
}

static bool stays_unsorted(const tier_pack *p) { return p->pack->scattered && p->sort == SORT_NOT_NEEDED; }

static bool waits(const cnk_tier *t, const tier_pack *p) { return p->thin_at_ns > t->slack.counted_ns; }

static uint64_t slack_of(const cnk_tier *t, const tier_pack *p) {
    if (cnk_tier_pack_is_stuck(p)) return 0;

    const uint64_t padding = is_padded(p) ? p->pack->source_bytes - p->payload_bytes : 0;
    return padding + (waits(t, p) ? p->payload_bytes - p->live_bytes : 0);
}

/* Larger files do the work of merging without its writes. */
static void size_files(cnk_tier *t, uint64_t unsorted_bytes) {
    const uint64_t spare = spare_bytes(t), share = (unsorted_bytes < spare ? unsorted_bytes : spare) / FILE_SHARE;
    if (t->slack.first_file_bytes == 0) t->slack.first_file_bytes = t->slack.file_bytes = cnk_wal_usual_get(t->wal);

    uint64_t bytes = t->slack.first_file_bytes;
    while (2 * bytes <= share && 4 * bytes <= t->options.merge_bytes_max) bytes *= 2;

    if (bytes != t->slack.file_bytes) cnk_wal_usual_set(t->wal, bytes);
    t->slack.file_bytes = bytes;
}

void cnk_tier_slack_count(cnk_tier *t) {
    uint64_t bytes = 0, unsorted_bytes = 0;
    if (t->options.window_bytes == 0) return;

    t->slack.counted_ns = t->io->jobs_ops->now_ns(t->io->jobs);
    t->slack.small_packs = 0;

    cnk_tier_lock(t);
    CNK_LIST_EACH (it, &t->packs) {
        tier_pack *p = CNK_CONTAINER(it, tier_pack, link);
        if (p->seen_ns == 0) p->seen_ns = t->slack.counted_ns;
        bytes += slack_of(t, p);
        if (!stays_unsorted(p)) continue;

        unsorted_bytes += p->pack->source_bytes;
        t->slack.small_packs += cnk_tier_is_small(t, p->pack->source_bytes);
    }
    cnk_tier_unlock(t);

    atomic_store(&t->slack.bytes, bytes);
    size_files(t, unsorted_bytes);
}

/* The tier knows no retention times. Streams that have been trimmed before will probably be trimmed again. */
static bool expires_locked(cnk_tier *t, const tier_pack *p) {
    uint64_t bytes = 0;
    for (const cnk_pack_section *x = p->pack->sections; x < p->pack->sections + p->pack->section_count; x++) {
        const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
        if (s && !s->dropped && s->first_wanted > 1) bytes += x->control_bytes + x->data_bytes;
    }
    return bytes >= p->payload_bytes / 8 * 7;
}

static void begin_wait_locked(cnk_tier *t, tier_pack *p) {
    const uint64_t now = t->slack.counted_ns, before = slack_of(t, p);
    CNK_ASSERT(p->seen_ns <= now);

    const uint64_t wait_ns = expires_locked(t, p) ? (now - p->seen_ns) / WAIT_SHARE : 0;
    p->thin_at_ns = now + (wait_ns < WAIT_NS_MAX ? wait_ns : WAIT_NS_MAX);
    atomic_fetch_add(&t->slack.bytes, slack_of(t, p) - before);
}

/* A remnant, such as the groups' offsets, costs next to nothing to write. */
uint64_t cnk_tier_slack_wait_ms_locked(cnk_tier *t, tier_pack *p) {
    if (spare_bytes(t) == 0 || p->suspect || p->live_bytes <= p->payload_bytes / REMNANT_SHARE) return 0;

    if (p->thin_at_ns == 0) begin_wait_locked(t, p);
    if (!waits(t, p) || atomic_load(&t->space.is_reclaiming)) return 0;
    return (p->thin_at_ns - t->slack.counted_ns) / 1000000 + 1;
}

bool cnk_tier_slack_spares_locked(const cnk_tier *t, const tier_pack *p) {
    return waits(t, p) || (stays_unsorted(p) && t->slack.small_packs <= SMALL_PACKS_MAX);
}
