/* See sharing.h, and "Group commit" in README.md.
 *
 * The log cannot see whether a producer waits for its responses. But the delay costs a producer that does wait about a millisecond for
 * each of its commits. So nothing is delayed while any producer takes part in many commits. */
#include "storage/wal/sharing.h"

#include <string.h>

enum {
    WINDOW_NS = 250000000,
    PRODUCER_COMMITS_MAX = 32, /* in a window */
    WRITES_MIN = 200,          /* fewer would seldom meet in a commit */
    LONELY_COMMITS = 100,
    PAUSE_WINDOWS = 64,
    PRODUCERS_MAX = CNK_WAL_SHARING_SLOTS / 2
};

/* Commits have waited, and nobody has joined them: one thread uses many producers in turn. */
static bool was_futile(const cnk_wal_sharing *s) {
    const struct cnk_wal_sharing_window *w = &s->window;
    return s->is_on && w->commits >= LONELY_COMMITS && w->writes < w->commits + w->commits / 8;
}

static void end_window(cnk_wal_sharing *s, uint64_t now_ns) {
    if (was_futile(s)) s->paused_until_ns = now_ns + (uint64_t)PAUSE_WINDOWS * WINDOW_NS;

    const bool is_recent = now_ns < s->window_end_ns + WINDOW_NS;
    s->is_on = is_recent && !s->window.has_waiter && s->window.writes >= WRITES_MIN && now_ns >= s->paused_until_ns;

    memset(&s->window, 0, sizeof s->window);
    s->window_end_ns = now_ns + WINDOW_NS;
}

bool cnk_wal_sharing_note_commit(cnk_wal_sharing *s, uint64_t now_ns) {
    if (now_ns >= s->window_end_ns) end_window(s, now_ns);

    s->window.commits++;
    return !s->window.has_waiter;
}

/* Returns NULL if the table is full. A frequent producer is among the first ones of a window. */
static struct cnk_wal_producer *slot_of(struct cnk_wal_sharing_window *w, int64_t id) {
    size_t n = (size_t)((uint64_t)id * UINT64_C(0x9E3779B97F4A7C15) >> 56) % CNK_WAL_SHARING_SLOTS;
    for (; w->slots[n].commits > 0; n = (n + 1) % CNK_WAL_SHARING_SLOTS)
        if (w->slots[n].id == id) return &w->slots[n];

    if (w->producers == PRODUCERS_MAX) return NULL;
    w->producers++;
    w->slots[n].id = id;
    return &w->slots[n];
}

void cnk_wal_sharing_note_producer(cnk_wal_sharing *s, int64_t id) {
    struct cnk_wal_sharing_window *w = &s->window;
    struct cnk_wal_producer *p = slot_of(w, id < 0 ? -1 : id);
    if (p && p->last_commit == w->commits) return;

    w->writes++;
    if (!p) return;

    p->last_commit = w->commits;
    if (++p->commits > PRODUCER_COMMITS_MAX) {
        w->has_waiter = true;
        s->is_on = false;
    }
}
