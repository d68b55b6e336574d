/* Sets the pace of background work; see pace.h.
 *
 * Time is cut into windows of 100 ms. A window without background work gives the baseline: the time of a commit on a quiet disk. In any other
 * window, slow commits halve the rate, and quick ones raise it by a quarter. If the work never pauses, it has to rest for one window
 * every two seconds, so that the baseline follows the producers' load.
 *
 * Commits are weighted by their time, as producers meet them: a few long ones count for more than many short ones.
 *
 * On a disk with a bandwidth cap (cap.h), the rate stays below the cap, readers share it, and packs are written only as fast as needed.
 *
 * wal->pace has a mutex of its own, under which no other one is taken. */
#include "storage/wal/pace.h"

#include "storage/wal/internal.h"
#include "storage/wal/pace_read.h"

#define SECOND_NS UINT64_C(1000000000)
#define WINDOW_NS (SECOND_NS / 10)
#define BASELINE_AGE_NS (2 * SECOND_NS)
#define QUICK_NS (SECOND_NS / 500)  /* such commits are never slow */
#define CREDIT_NS (SECOND_NS / 200) /* unused time that may be made up for: a step takes time itself */
#define WAIT_NS_MAX (SECOND_NS / 2)
#define RATE_MIN (UINT64_C(32) << 20)
#define RATE_FIRST (UINT64_C(128) << 20)
#define RATE_MAX (UINT64_C(16) << 30)
#define KEEP_UP_MAX (UINT64_C(128) << 20)
#define NEED_MIN (UINT64_C(48) << 20)
#define STEPS_PER_S 512u
#define STEP_BYTES_MIN (UINT64_C(128) << 10)

static uint64_t least(uint64_t a, uint64_t b) { return a < b ? a : b; }
static uint64_t most(uint64_t a, uint64_t b) { return a > b ? a : b; }

void cnk_wal_pace_init(cnk_wal *wal) {
    pthread_mutex_init(&wal->pace.mutex, NULL);
    wal->pace.rate = RATE_FIRST;
}

static void baseline_note(cnk_wal_pace *p, uint64_t commit_ns, uint64_t now) {
    p->baseline_ns = p->baseline_ns ? (p->baseline_ns + commit_ns) / 2 : commit_ns;
    p->rest_at_ns = now + BASELINE_AGE_NS;
}

static void window_end(cnk_wal_pace *p, uint64_t now) {
    const struct cnk_wal_window w = p->window;
    const uint64_t commit_ns = w.commits_ns ? (uint64_t)(w.squares / (double)w.commits_ns) : 0;
    const bool quiet = !w.bypassed && (w.rests || w.work_bytes == 0);
    const bool used = w.work_bytes >= p->rate / (SECOND_NS / WINDOW_NS) / 2; /* else a higher rate is untried */
    p->log_rate = (3 * p->log_rate + w.log_bytes * 1000 / ((now - w.begun_ns) / 1000000)) / 4;
    p->window = (struct cnk_wal_window){.begun_ns = now};
    cnk_wal_cap_note_window(&p->cap, now - w.begun_ns, commit_ns, p->log_rate, now);
    if (commit_ns == 0) return;
    if (!quiet && cnk_wal_cap_is_measuring(&p->cap, now)) return; /* a lower rate would hide the cap */

    if (quiet)
        baseline_note(p, commit_ns, now);
    else if (commit_ns > most(QUICK_NS, p->baseline_ns / 2 * 3))
        p->rate = most(p->rate / 2, RATE_MIN);
    else if (used)
        p->rate = least(p->rate / 4 * 5, RATE_MAX);
    p->window.rests = !w.bypassed && commit_ns > QUICK_NS && now >= p->rest_at_ns;
    if (p->window.rests) p->rest_at_ns = now + BASELINE_AGE_NS;
}

/* Takes the mutex, and returns the time. */
static uint64_t enter(cnk_wal *wal) {
    pthread_mutex_lock(&wal->pace.mutex);
    const uint64_t now = cnk_wal_now_ns(wal);
    if (now >= wal->pace.window.begun_ns + WINDOW_NS) window_end(&wal->pace, now);
    return now;
}

static void leave(cnk_wal *wal) { pthread_mutex_unlock(&wal->pace.mutex); }

void cnk_wal_pace_commit_begin(cnk_wal *wal) {
    if (!cnk_wal_is_of_node(wal)) return;
    const uint64_t now = enter(wal);
    wal->pace.commit_begun_ns = now;
    leave(wal);
}

/* Lets a capped disk save up some credit. */
static void pause_work(cnk_wal_pace *p, uint64_t now) {
    for (unsigned k = 0; k < CNK_WORK_COUNT; k++)
        if (p->paid_ns[k] + WINDOW_NS > now) p->paid_ns[k] = most(p->paid_ns[k], now) + WINDOW_NS / 2;
}

/* A commit belongs to the window that was open while it ran, so this ends none. */
void cnk_wal_pace_commit_end(cnk_wal *wal, uint64_t bytes, uint64_t now) {
    cnk_wal_pace *p = &wal->pace;
    if (!cnk_wal_is_of_node(wal)) return;
    pthread_mutex_lock(&p->mutex);
    const uint64_t ns = now - p->commit_begun_ns;
    p->window.commits_ns += ns;
    p->window.squares += (double)ns * (double)ns;
    p->window.log_bytes += bytes;
    p->commit_begun_ns = 0;
    if (ns >= CNK_WAL_STALL_NS_MIN && cnk_wal_cap_note_commit(&p->cap, ns, p->log_rate, now)) pause_work(p, now);
    leave(wal);
}

static bool has_commits(const cnk_wal *wal) { return wal->pace.commit_begun_ns != 0 || cnk_wal_busy(wal); }

/* Returns the rate that the disk's cap leaves beside the log. */
static uint64_t spare_rate(cnk_wal_pace *p) {
    const uint64_t limit = p->cap.limit;
    return limit ? most(limit - least(limit, p->log_rate), RATE_MIN) : RATE_MAX;
}

static bool writes_packs(cnk_work work) {
    return work == CNK_WORK_CONVERT || work == CNK_WORK_KEEP_UP || work == CNK_WORK_REWRITE;
}

/* A conversion, a merge and a thinning may each read and write every byte of the log. */
static uint64_t need_of_packs(cnk_wal_pace *p) {
    return cnk_wal_cap_is_likely(&p->cap) ? most(6 * p->log_rate, NEED_MIN) : RATE_MAX;
}

/* Divides a rate equally. The other kinds get the part that packs do not need. */
static uint64_t part_of(cnk_wal_pace *p, uint64_t rate, cnk_work work, uint64_t now) {
    unsigned kinds = 1, pack_kinds = 0;
    for (unsigned k = 0; k < CNK_WORK_COUNT; k++) {
        if (k == (unsigned)work || p->paid_ns[k] + WINDOW_NS <= now) continue;
        kinds++;
        pack_kinds += writes_packs((cnk_work)k);
    }

    const uint64_t of_packs = least(rate / kinds, need_of_packs(p));
    return writes_packs(work) ? of_packs : (rate - pack_kinds * of_packs) / (kinds - pack_kinds);
}

/* Readers and a conversion that keeps up are a quarter faster than the log. A conversion reads and writes each byte. */
static uint64_t share_of(cnk_wal_pace *p, cnk_work work, uint64_t now) {
    if (work == CNK_WORK_READ && p->cap.limit) return most(part_of(p, spare_rate(p), work, now), p->log_rate / 4 * 5);

    const uint64_t share = part_of(p, least(p->rate, spare_rate(p)), work, now);
    return most(share, work == CNK_WORK_KEEP_UP ? least(p->log_rate / 2 * 5, KEEP_UP_MAX) : 1);
}

static uint64_t wait_of(const cnk_wal_pace *p, cnk_work work, uint64_t now) {
    const uint64_t until = most(p->paid_ns[work], p->window.rests ? p->window.begun_ns + WINDOW_NS : 0);
    return until > now ? until - now : 0;
}

static void charge(cnk_wal_pace *p, cnk_work work, uint64_t bytes, uint64_t now) {
    const uint64_t from = most(p->paid_ns[work], now - least(now, CREDIT_NS));
    p->paid_ns[work] = least(from + bytes * SECOND_NS / share_of(p, work, now), now + WAIT_NS_MAX);
    p->window.work_bytes += bytes;
}

size_t cnk_wal_pace_step(cnk_wal *wal, cnk_work work, size_t bytes_max) {
    if (!cnk_wal_is_of_node(wal)) return bytes_max;
    const uint64_t now = enter(wal);
    const uint64_t bytes = has_commits(wal) ? share_of(&wal->pace, work, now) / STEPS_PER_S : bytes_max;
    leave(wal);
    return (size_t)least(cnk_wal_align_up(most(bytes, STEP_BYTES_MIN)), bytes_max);
}

uint64_t cnk_wal_pace_pay(cnk_wal *wal, cnk_work work, uint64_t bytes) {
    if (!cnk_wal_is_of_node(wal) || bytes == 0) return 0;
    const uint64_t now = enter(wal);
    uint64_t wait_ns = 0;
    if (has_commits(wal)) {
        charge(&wal->pace, work, bytes, now);
        wait_ns = wait_of(&wal->pace, work, now);
        if (work != CNK_WORK_SCAN) wal->pace.cap.moved_bytes += bytes; /* a scan's reads count themselves */
    } else {
        wal->pace.window.bypassed = true;
    }
    leave(wal);
    return wait_ns;
}

/* For work that only a cap slows down. It does not rest. */
static uint64_t pay_for_cap(cnk_wal *wal, cnk_work work, uint64_t bytes, uint64_t now) {
    cnk_wal_pace *p = &wal->pace;
    if (!has_commits(wal)) return 0;

    p->cap.moved_bytes += bytes;
    if (!p->cap.limit && !(writes_packs(work) && cnk_wal_cap_is_likely(&p->cap))) return 0;

    charge(p, work, bytes, now);
    return most(p->paid_ns[work], now) - now;
}

uint64_t cnk_wal_pace_pay_read(cnk_wal *wal, uint64_t bytes) {
    if (!cnk_wal_is_of_node(wal) || bytes == 0) return 0;

    const uint64_t wait_ns = pay_for_cap(wal, CNK_WORK_READ, bytes, enter(wal));
    leave(wal);
    return wait_ns;
}

/* Zeros do not always wait, so they must not leave a debt to the conversion that keeps up. */
uint64_t cnk_wal_pace_pay_zeros(cnk_wal *wal, uint64_t bytes) {
    if (!cnk_wal_is_of_node(wal)) return 0;

    const uint64_t wait_ns = pay_for_cap(wal, CNK_WORK_CONVERT, bytes, enter(wal));
    wal->pace.window.bypassed = true;
    leave(wal);
    return least(wait_ns, bytes * SECOND_NS / RATE_MIN);
}

bool cnk_wal_pace_try(cnk_wal *wal, cnk_work work, uint64_t bytes) {
    if (!cnk_wal_is_of_node(wal)) return false;
    const uint64_t now = enter(wal);
    const bool may = !wal->pace.cap.limit && wal->pace.rate > RATE_MIN && wait_of(&wal->pace, work, now) == 0;
    if (may) charge(&wal->pace, work, bytes, now);
    leave(wal);
    return may;
}

void cnk_wal_pace_bypass(cnk_wal *wal) {
    if (!cnk_wal_is_of_node(wal)) return;
    (void)enter(wal);
    wal->pace.cap.stalls.last_ns = 0; /* these bytes are not counted */
    wal->pace.window.bypassed = true;
    leave(wal);
}

uint64_t cnk_wal_pace_rate(cnk_wal *wal) {
    pthread_mutex_lock(&wal->pace.mutex);
    const uint64_t rate = cnk_wal_is_of_node(wal) ? least(wal->pace.rate, spare_rate(&wal->pace)) : 0;
    leave(wal);
    return rate;
}

bool cnk_wal_pace_measure_busy(cnk_wal *wal, cnk_wal_gauge *gauge, uint64_t now_ns, uint64_t bytes_per_s) {
    const uint64_t bytes = cnk_counter_get(&wal->payload_bytes);
    const double rate = (double)(bytes - gauge->bytes) * 1e9 / (double)(now_ns - gauge->at_ns);
    *gauge = (cnk_wal_gauge){now_ns, bytes};
    return rate > (double)bytes_per_s;
}
