/* The cache of windows. sweep.c decides which readers use it.
 *
 * The first reader that needs a window reads it, without the mutex. Others read the next windows meanwhile, which keeps the disk
 * busy. The least recently used window gives its memory to the next one.
 *
 * Responses are sent from the windows. Slow readers hold LENT_MAX at most; readers of further windows copy their entries.
 *
 * Owner: the holder of the tier's mutex. The bytes belong to the reader that fills them, and then change only without users. */
#include "storage/tier/windows.h"

#define LENT_MAX (CNK_TIER_WINDOWS / 4)        /* the rest must hold the two strides of a reader that catches up */
#define COMPANY_WINDOWS (CNK_TIER_WINDOWS / 2) /* besides those that responses hold */
#define KEEP_MS 2000u
#define HELP_WINDOWS 4u /* a reader that waits for a window may read so many behind it */
#define POLL_NS 200000u /* the first pause; each later one is longer by as much */
#define POLLS_MAX 64u

static uint64_t now_ns(const cnk_tier *t) { return t->io->jobs_ops->now_ns(t->io->jobs); }

/* Only a holder of the mutex or of a reference adds one. So a window without users stays so while the mutex is held. */
static bool has_users(const tier_window *w) {
    return w->state == WINDOW_READING || (w->pages && atomic_load(&w->pages->refs) > 1);
}

static tier_window *find_locked(cnk_tier *t, uint64_t start) {
    for (tier_window *w = t->windows; w < t->windows + CNK_TIER_WINDOWS; w++)
        if (w->state != WINDOW_FREE && w->start == start) return w;
    return NULL;
}

/* The first touch of new memory costs more than the read into it. So only a reader far behind another one lets the cache
 * grow beyond the windows that one company needs. */
static tier_window *choose_locked(cnk_tier *t, uint64_t start) {
    const uint64_t far = start + (uint64_t)COMPANY_WINDOWS * t->options.window_bytes;
    tier_window *oldest = NULL, *empty = NULL;
    size_t filled = 0;
    bool is_behind = false;

    for (tier_window *w = t->windows; w < t->windows + CNK_TIER_WINDOWS; w++) {
        if (w->state == WINDOW_FREE) {
            empty = w;
            continue;
        }
        filled += !(w->is_lent && has_users(w));
        is_behind |= w->start >= far;
        if (!has_users(w) && (!oldest || w->used_ns < oldest->used_ns)) oldest = w;
    }
    return empty && (!oldest || is_behind || filled < COMPANY_WINDOWS) ? empty : oldest;
}

/* Returns a window that the caller must fill, or NULL. Home has to learn of it, since only home frees windows. */
static tier_window *claim_locked(cnk_tier *t, uint64_t start) {
    tier_window *w = choose_locked(t, start);
    if (!w || !t->home_listens) return NULL;

    if (!w->pages) cnk_tier_nudge(t->ports[0]);
    *w = (tier_window){.state = WINDOW_READING, .start = start, .pages = w->pages};
    return w;
}

/* Releases the mutex while it reads. A window that has failed stays, so that it is not tried again for each entry. */
static void fill_locked(cnk_tier *t, tier_window *w, const cnk_pack *pack, uint64_t base) {
    const uint64_t pos = w->start - base, left = pack->source_bytes - pos;
    const size_t len = left < t->options.window_bytes ? (size_t)left : t->options.window_bytes;
    cnk_rope_pages *pages = w->pages;
    size_t skew = 0;
    cnk_tier_unlock(t);
    if (!pages) pages = cnk_rope_pages_new(t->options.window_bytes);
    const bool good = pages && cnk_pack_read(pack, pack->file_bytes + pos, len, pages->data, NULL, &skew) == 0;
    CNK_ASSERT(skew == 0);
    const uint64_t now = now_ns(t);
    cnk_tier_lock(t);
    w->pages = pages;
    w->state = good ? WINDOW_READY : WINDOW_FAILED;
    w->used_ns = now;
}

static bool read_ahead_locked(cnk_tier *t, const cnk_pack *pack, uint64_t base, uint64_t from, uint64_t to) {
    const uint64_t step = t->options.window_bytes;
    for (uint64_t start = from - from % step; start < to && start < base + pack->source_bytes; start += step) {
        if (find_locked(t, start)) continue;
        tier_window *w = claim_locked(t, start);
        if (w) fill_locked(t, w, pack, base);
        return w != NULL;
    }
    return false;
}

bool cnk_tier_windows_read_ahead(cnk_tier *t, const cnk_pack *pack, uint64_t base, uint64_t from, uint64_t to) {
    cnk_tier_lock(t);
    const bool has_read = read_ahead_locked(t, pack, base, from, to);
    cnk_tier_unlock(t);
    return has_read;
}

static bool may_lend_locked(const cnk_tier *t, const tier_window *wanted) {
    size_t others = 0;
    for (const tier_window *w = t->windows; w < t->windows + CNK_TIER_WINDOWS; w++)
        others += w != wanted && w->is_lent && has_users(w);
    return others < LENT_MAX;
}

/* It polls, because the io has no way to wait for another job. */
cnk_rope_pages *cnk_tier_window_get(cnk_tier *t, const cnk_pack *pack, uint64_t base, uint64_t start,
                                    bool *ret_is_lent) {
    const uint64_t now = now_ns(t), help_end = start + (uint64_t)HELP_WINDOWS * t->options.window_bytes;
    cnk_tier_lock(t);
    tier_window *w = find_locked(t, start);
    for (uint32_t polls = 0; (!w || w->state == WINDOW_READING) && polls < POLLS_MAX; polls++) {
        if (!read_ahead_locked(t, pack, base, start, help_end)) {
            if (!w || !t->options.sleep) break;
            cnk_tier_unlock(t);
            t->options.sleep(t->io, (uint64_t)POLL_NS * (polls + 1));
            cnk_tier_lock(t);
        }
        w = find_locked(t, start);
    }

    cnk_rope_pages *pages = w && w->state == WINDOW_READY ? w->pages : NULL;
    if (pages) {
        *ret_is_lent = w->is_lent = may_lend_locked(t, w);
        atomic_fetch_add(&pages->refs, 1);
        if (w->used_ns < now) w->used_ns = now;
    }
    cnk_tier_unlock(t);
    return pages;
}

/* Readers nudge home with the mutex held. So once `home_listens` is false, every nudge is in the loop's queue, before the drain's end. */
uint64_t cnk_tier_windows_expire(cnk_tier *t) {
    if (t->options.window_bytes == 0) return 0;
    const uint64_t now = now_ns(t);
    const bool listens = t->started && !atomic_load(&t->stopping);
    cnk_rope_pages *idle[CNK_TIER_WINDOWS];
    size_t idle_count = 0, kept = 0;
    cnk_tier_lock(t);
    t->home_listens = listens;
    for (tier_window *w = t->windows; w < t->windows + CNK_TIER_WINDOWS; w++) {
        if (w->state == WINDOW_FREE) continue;
        if (has_users(w) || now < w->used_ns + KEEP_MS * UINT64_C(1000000)) {
            kept++;
            continue;
        }
        idle[idle_count++] = w->pages;
        *w = (tier_window){0};
    }
    cnk_tier_unlock(t);
    while (idle_count > 0) cnk_rope_pages_unref(idle[--idle_count]);
    return kept > 0 && listens ? KEEP_MS : 0;
}

void cnk_tier_windows_free(cnk_tier *t) {
    for (size_t i = 0; i < CNK_TIER_WINDOWS; i++) cnk_rope_pages_unref(t->windows[i].pages);
}
