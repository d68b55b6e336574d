/* See cap.h.
 *
 * A capped disk is quick until its credit ends. It has no credit at the end of a stall, so the bytes between two stalls give the cap.
 *
 *     no limit ──stalls──► held below the cap ──time──► probing ──twice the cap──► no limit
 *         ▲                  │          ▲                  │
 *         └──────stalls──────┘          └──────stalls──────┘
 *
 * Stalls below the limit, or beside little work, have another cause. No limit helps against them. */
#include "storage/wal/cap.h"

#define MS_NS UINT64_C(1000000)
#define NETWORK_NS (2 * MS_NS)
#define GAP_NS_MAX (120 * MS_NS) /* Linux grants a control group's credit every 100 ms */
#define STALLED_NS_MIN (20 * MS_NS)
#define MEASURE_NS_MIN (40 * MS_NS)
#define HOLD_FIRST_NS (1000 * MS_NS)
#define HOLD_NS (15000 * MS_NS)
#define DOUBT_NS (3000 * MS_NS)
#define WORK_RATE_MIN (UINT64_C(40) << 20)
#define RATE_COMMON (UINT64_C(125) << 20) /* of a cloud's basic volume */

static void hold(cnk_wal_cap *c, uint64_t rate, uint64_t until_ns) {
    c->rate = rate;
    c->limit = rate / 8 * 7;
    c->probe_at_ns = until_ns;
}

static void forget(cnk_wal_cap *c) {
    hold(c, 0, 0);
    c->is_confirmed = false;
}

static bool judge(cnk_wal_cap *c, uint64_t work_rate, uint64_t log_rate, uint64_t now_ns) {
    const uint64_t rate = work_rate + log_rate;
    const bool is_explained = work_rate >= WORK_RATE_MIN && now_ns >= c->probe_at_ns;

    if (is_explained) {
        const bool ends_probe = c->limit > c->rate, is_repeated = c->limit == 0 && rate <= c->rate / 8 * 9;
        c->is_confirmed = (ends_probe || is_repeated) && rate >= c->rate / 8 * 7;
        hold(c, rate, now_ns + (c->is_confirmed ? HOLD_NS : HOLD_FIRST_NS));
        c->doubt_until_ns = now_ns + GAP_NS_MAX; /* the disk has no credit yet */
    } else if (c->is_confirmed) {
        c->is_confirmed = false;
        c->probe_at_ns = now_ns;
    } else {
        forget(c);
        c->doubt_until_ns = now_ns + DOUBT_NS;
    }
    return is_explained;
}

bool cnk_wal_cap_note_commit(cnk_wal_cap *c, uint64_t commit_ns, uint64_t log_rate, uint64_t now_ns) {
    struct cnk_wal_stalls *s = &c->stalls;
    if (c->usual_ns == 0 || commit_ns < 3 * c->usual_ns || now_ns < c->doubt_until_ns) return false;

    if (!cnk_wal_cap_is_measuring(c, now_ns - commit_ns)) {
        *s = (struct cnk_wal_stalls){now_ns, now_ns, 0, c->moved_bytes};
        return false;
    }

    s->last_ns = now_ns;
    s->stalled_ns += commit_ns;
    if (s->stalled_ns < STALLED_NS_MIN || now_ns < s->first_ns + MEASURE_NS_MIN) return false;

    s->last_ns = 0;
    return judge(c, (c->moved_bytes - s->moved_bytes) * 1000 / ((now_ns - s->first_ns) / MS_NS), log_rate, now_ns);
}

void cnk_wal_cap_note_window(cnk_wal_cap *c, uint64_t window_ns, uint64_t commit_ns, uint64_t log_rate,
                             uint64_t now_ns) {
    const uint64_t rate = (c->moved_bytes - c->window_bytes) * 1000 / (window_ns / MS_NS) + log_rate;
    c->window_bytes = c->moved_bytes;
    if (commit_ns == 0) return;

    /* A network's disk begins with a probe, since a reader at full speed would find the cap with long stalls. */
    if (c->usual_ns == 0 && commit_ns > NETWORK_NS) hold(c, RATE_COMMON, 0);
    if (c->probe_at_ns == 0 && commit_ns <= NETWORK_NS) forget(c);

    const uint64_t risen_ns = c->usual_ns + c->usual_ns / 16;
    c->usual_ns = c->usual_ns > 0 && risen_ns < commit_ns ? risen_ns : commit_ns;

    if (now_ns < c->probe_at_ns || rate < c->limit / 4 * 3 || cnk_wal_cap_is_measuring(c, now_ns)) return;
    c->limit += c->limit / 16;
    if (c->limit <= 2 * c->rate) return;

    c->limit = 0; /* the rate stays, since saved credit may have paid for the probe */
    c->is_confirmed = false;
}

bool cnk_wal_cap_is_measuring(const cnk_wal_cap *c, uint64_t now_ns) {
    return c->stalls.last_ns > 0 && now_ns < c->stalls.last_ns + GAP_NS_MAX;
}

bool cnk_wal_cap_is_likely(const cnk_wal_cap *c) { return c->is_confirmed || c->usual_ns > NETWORK_NS; }
