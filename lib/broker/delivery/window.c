/* See window.h. */
#include "broker/delivery/window.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/map.h"
#include "platform/base/mem.h"

#define OFFSET_MAX (INT64_MAX - 1)
enum { JITTER_PART = 5, SPARE_FACTOR = 8, GRACE_CHECK_MS = 50, RESERVED_MAX = 10000 };

typedef cnk_window_span span;

/* ---- spans ------------------------------------------------------------------------------------------------------ */

static int64_t length(const span *s) { return s->last - s->first + 1; }

static bool is_reserved(const span *s) {
    return s->counted == CNK_COUNTED_RESERVED || s->counted == CNK_COUNTED_AWAITED;
}

static bool is_remote(const span *s) { return s->counted == CNK_COUNTED_REMOTE || s->counted == CNK_COUNTED_CONNECTED; }

static void touch(cnk_delivery_window *w, int64_t first, int64_t last) {
    if (first < w->touched.first) w->touched.first = first;
    if (last > w->touched.last) w->touched.last = last;
}

static bool is_held_by(const span *s, uint64_t holder) {
    return s->state == CNK_SHARE_ACQUIRED && s->holder == holder && !is_reserved(s);
}

/* The first span that ends at or after the offset. */
static size_t find(const cnk_delivery_window *w, int64_t offset) {
    size_t low = 0, high = w->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (w->spans[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const span *cnk_delivery_window_span_at(const cnk_delivery_window *w, int64_t offset) {
    return offset >= w->start && offset < w->end ? &w->spans[find(w, offset)] : NULL;
}

bool cnk_delivery_window_is_finished(const cnk_delivery_window *w, int64_t offset) {
    const span *s = cnk_delivery_window_span_at(w, offset);
    return s ? s->state == CNK_SHARE_ACKNOWLEDGED : offset < w->start;
}

static size_t room_needed(const cnk_delivery_window *w) { return w->count + (size_t)w->totals.locked; }

static int reserve(cnk_delivery_window *w, size_t more) {
    return cnk_array_reserve((void **)&w->spans, &w->capacity, room_needed(w) + more, sizeof *w->spans);
}

static void append(cnk_delivery_window *w, span s) {
    CNK_ASSERT(w->count < w->capacity);
    w->spans[w->count++] = s;
    w->end = s.last + 1;
}

/* Makes a span begin at the offset, and returns its index. */
static size_t split(cnk_delivery_window *w, int64_t offset) {
    const size_t i = find(w, offset);
    if (i == w->count || w->spans[i].first >= offset) return i;
    CNK_ASSERT(w->count < w->capacity);
    touch(w, offset, offset);
    memmove(&w->spans[i + 1], &w->spans[i], (w->count++ - i) * sizeof *w->spans);
    w->spans[i].last = offset - 1;
    w->spans[i + 1].first = offset;
    return i + 1;
}

/* Gives available offsets a span of their own, with room for so many more locks. NULL: no memory. */
static span *isolate(cnk_delivery_window *w, int64_t first, int64_t last, int64_t locks) {
    if (reserve(w, (size_t)locks + 2) != 0) return NULL;
    if (last >= w->end) append(w, (span){.first = w->end, .last = last});
    span *s = &w->spans[split(w, first)];
    (void)split(w, last + 1);
    CNK_ASSERT(s->state == CNK_SHARE_AVAILABLE && s->first == first && s->last == last);
    touch(w, first, last);
    return s;
}

static bool alike(const span *a, const span *b) {
    return a->state == b->state && a->count == b->count && a->due_ms == b->due_ms && a->holder == b->holder &&
           a->cause == b->cause && a->counted == b->counted && a->damaged == b->damaged;
}

bool cnk_delivery_window_is_delivered(const span *s) {
    return s->state == CNK_SHARE_AVAILABLE ? s->count > 0 && !s->damaged : s->state != CNK_SHARE_ACKNOWLEDGED;
}

static const cnk_window_totals no_totals = {
    .next = CNK_WINDOW_NEVER, .next_again = CNK_WINDOW_NEVER, .due_ms = CNK_WINDOW_NEVER};

static void add_span(cnk_window_totals *t, const span *s) {
    t->changed += s->changed;
    if (s->state == CNK_SHARE_ACKNOWLEDGED) return;

    const bool is_free = s->state == CNK_SHARE_AVAILABLE && s->due_ms == 0;
    t->unfinished += length(s);
    if (s->due_ms != 0 && s->due_ms < t->due_ms) t->due_ms = s->due_ms;
    if (s->state == CNK_SHARE_ACQUIRED) {
        t->locked += length(s);
        t->locked_end = s->last + 1;
        t->has_reserved |= is_reserved(s);
    } else if (s->state == CNK_SHARE_ARCHIVING) {
        t->archiving += length(s);
    } else if (!is_free) {
        t->delayed += length(s);
    } else if (s->first < t->next) {
        t->next = s->first;
    }

    if (!cnk_delivery_window_is_delivered(s)) return;
    t->delivered += length(s);
    if (is_free && s->first < t->next_again) t->next_again = s->first;
}

/* The quiet spans grow up to the first lock, or to this index. */
static void add_up(cnk_delivery_window *w, size_t quiet_max) {
    cnk_window_totals t = w->quiet.count > 0 ? w->quiet.totals : no_totals;
    size_t i = w->quiet.count;
    for (; i < quiet_max && i < w->count && w->spans[i].state != CNK_SHARE_ACQUIRED; i++) add_span(&t, &w->spans[i]);
    w->quiet.count = i;
    w->quiet.totals = t;

    for (; i < w->count; i++) add_span(&t, &w->spans[i]);
    if (t.next > w->end) t.next = w->end;
    w->totals = t;
}

static void shrink(cnk_delivery_window *w) {
    const size_t needed = room_needed(w) + 2;
    span *smaller = w->capacity > SPARE_FACTOR * needed ? cnk_realloc(w->spans, needed * sizeof *w->spans) : NULL;
    if (smaller == NULL) return;
    w->spans = smaller;
    w->capacity = needed;
}

cnk_window_range cnk_delivery_window_settle(cnk_delivery_window *w) {
    const cnk_window_range touched = w->touched;
    w->touched = (cnk_window_range){CNK_WINDOW_NEVER, -1};

    /* A changed span may merge with the one before it, which a split may have made. */
    const size_t first_changed = touched.first == CNK_WINDOW_NEVER ? w->quiet.count + 2 : find(w, touched.first);
    const size_t quiet_max = first_changed > 2 ? first_changed - 2 : 0;
    if (w->quiet.count >= first_changed) w->quiet.count = 0;

    size_t kept = w->quiet.count;
    for (size_t i = kept; i < w->count; i++) {
        const span *s = &w->spans[i];
        if (kept == 0 && s->state == CNK_SHARE_ACKNOWLEDGED) {
            w->start = s->last + 1;
        } else if (kept > w->quiet.count && alike(&w->spans[kept - 1], s)) {
            w->spans[kept - 1].last = s->last;
            w->spans[kept - 1].changed |= s->changed;
        } else {
            w->spans[kept++] = *s;
        }
    }
    w->count = kept;
    add_up(w, quiet_max);
    shrink(w);
    return touched;
}

void cnk_delivery_window_free(cnk_delivery_window *w) { cnk_free(w->spans); }

/* ---- changes of state ------------------------------------------------------------------------------------------- */

static void tally(const cnk_delivery_window *w, cnk_queue_stat stat, const span *s) {
    cnk_counter_add(&w->stats[stat], (uint64_t)length(s));
}

static void move(cnk_delivery_window *w, span *s, uint8_t state) {
    static const unsigned from[] = {
        [CNK_SHARE_AVAILABLE] = 1u << CNK_SHARE_ACQUIRED | 1u << CNK_SHARE_ARCHIVING,
        [CNK_SHARE_ACKNOWLEDGED] = ~(1u << CNK_SHARE_ACKNOWLEDGED),
        [CNK_SHARE_ARCHIVING] = 1u << CNK_SHARE_ACQUIRED | 1u << CNK_SHARE_AVAILABLE, /* loaded without attempts left */
    };
    CNK_ASSERT(from[state] >> s->state & 1);
    if (s->state == CNK_SHARE_ACQUIRED && state != CNK_SHARE_AVAILABLE) w->finished += length(s);
    const uint8_t marks = state == CNK_SHARE_AVAILABLE ? s->cause : 0;
    *s = (span){.first = s->first, .last = s->last, .count = s->count, .state = state, .changed = true};
    s->cause = marks;
    if (state == CNK_SHARE_ACKNOWLEDGED) s->count = 0;
    touch(w, s->first, s->last);
    w->version++;
}

static void note(cnk_window_news *news, const span *s) {
    if (news->count == 0 || s->first < news->lowest) news->lowest = s->first;
    if (news->count == 0 || s->last > news->highest) news->highest = s->last;
    news->count += length(s);
}

static void count_dropped(cnk_delivery_window *w, const span *s) {
    note(&w->dropped, s);
    tally(w, CNK_QUEUE_DROPPED, s);
}

static void count_doubt(cnk_delivery_window *w, const span *s) {
    if (!w->rules.ordered) return;

    note(&w->doubts, s);
    tally(w, CNK_QUEUE_DOUBTS, s);
}

static void give_up(cnk_delivery_window *w, span *s, uint8_t cause) {
    const bool is_kept = w->rules.dead_letters || w->rules.ordered;
    if (!is_kept) count_dropped(w, s);
    tally(w, cause == CNK_CAUSE_REJECTED ? CNK_QUEUE_REJECTED : CNK_QUEUE_EXHAUSTED, s);
    move(w, s, is_kept ? CNK_SHARE_ARCHIVING : CNK_SHARE_ACKNOWLEDGED);
    if (is_kept) s->cause = cause;
}

/* Doubles with each attempt, and gets up to a fifth more at random. */
static int64_t backoff_ms(const cnk_delivery_window *w, const span *s) {
    const uint64_t doublings = s->count > 1 ? (uint64_t)s->count - 1 : 0;
    const uint64_t ms = cnk_backoff((uint64_t)w->rules.delay_ms, doublings, (uint64_t)w->rules.delay_max_ms);
    return (int64_t)(ms + cnk_hash_u64((uint64_t)s->first + (uint64_t)w->now_ms) % (ms / JITTER_PART + 1));
}

static bool is_exhausted(const cnk_delivery_window *w, const span *s) {
    return s->count - ((s->cause & CNK_MARK_EXCUSED) != 0) - s->cause / CNK_MARK_OUTLIVED >= w->rules.deliveries_max;
}

/* For a counted attempt without an answer, among so many. A job that ends so by itself is to blame for the earlier one too. */
static uint8_t unanswered_marks(const span *s, int64_t records) {
    return (uint8_t)((s->cause & ~CNK_MARK_EXCUSED) | CNK_MARK_ALONE | (records > 1 ? CNK_MARK_EXCUSED : 0));
}

static bool may_outlive(const span *s) { return s->cause / CNK_MARK_OUTLIVED < CNK_OUTLIVED_MAX; }

/* For a counted attempt that ends with this leader. */
static uint8_t interrupted_marks(const cnk_delivery_window *w, const span *s) {
    if (is_reserved(s)) return s->cause;
    if (s->counted == CNK_COUNTED_HANDED_OVER && may_outlive(s))
        return (uint8_t)((s->cause + CNK_MARK_OUTLIVED) | CNK_MARK_HANDED_OVER);

    const bool outlives = is_remote(s) && may_outlive(s);
    return outlives ? (uint8_t)(s->cause + CNK_MARK_OUTLIVED) : unanswered_marks(s, w->totals.locked);
}

static void fail_attempt(cnk_delivery_window *w, span *s, cnk_queue_stat how, int64_t delay_ms) {
    tally(w, how, s);
    if (is_exhausted(w, s)) {
        give_up(w, s, CNK_CAUSE_EXHAUSTED);
        return;
    }
    move(w, s, CNK_SHARE_AVAILABLE);
    if (delay_ms > 0) s->due_ms = w->now_ms + delay_ms + 1; /* now_ms is rounded down */
}

cnk_window_span cnk_delivery_window_available(const cnk_delivery_window *w, int64_t from) {
    size_t i = find(w, from);
    while (i < w->count && (w->spans[i].state != CNK_SHARE_AVAILABLE || w->spans[i].due_ms != 0)) i++;
    span s = i < w->count ? w->spans[i] : (span){.first = w->end, .last = OFFSET_MAX};
    if (s.first < from) s.first = from;
    return s;
}

static int64_t lock_times(const span *s) { return s->counted == CNK_COUNTED_CONNECTED ? CNK_CONNECTED_LOCK_TIMES : 1; }

static int64_t lock_end_ms(const cnk_delivery_window *w, const span *s) {
    return w->now_ms + w->rules.lock_ms * lock_times(s);
}

/* How long a holder that is out of reach keeps its lock. A lower option takes nothing from a lock that is granted. */
static int32_t awaited_ms(const cnk_delivery_window *w, const span *s) {
    const int64_t granted_ms = (s->due_ms - w->now_ms) / lock_times(s);
    return granted_ms > w->rules.lock_ms && granted_ms <= INT32_MAX ? (int32_t)granted_ms : w->rules.lock_ms;
}

int cnk_delivery_window_lock(cnk_delivery_window *w, int64_t first, int64_t last, uint64_t holder, uint8_t counted) {
    const bool is_new = first >= w->end;
    span *s = isolate(w, first, last, last - first + 1);
    if (s == NULL) return CHRONIK_ENOMEM;
    if (!cnk_delivery_window_is_delivered(s)) w->totals.delivered += length(s);
    s->damaged = false;
    s->state = CNK_SHARE_ACQUIRED;
    s->count++;
    s->cause &= (uint8_t)~CNK_MARK_HANDED_OVER;
    s->holder = holder;
    s->counted = counted;
    s->due_ms = lock_end_ms(w, s);
    s->changed |= counted != CNK_UNCOUNTED;
    w->version += counted != CNK_UNCOUNTED;
    w->totals.locked += length(s);
    if (is_new) w->totals.unfinished += length(s);
    tally(w, CNK_QUEUE_DELIVERED, s);
    return 0;
}

int cnk_delivery_window_skip(cnk_delivery_window *w, int64_t first, int64_t last) {
    span *s = isolate(w, first, last, 0);
    if (s) move(w, s, CNK_SHARE_ACKNOWLEDGED);
    return s ? 0 : CHRONIK_ENOMEM;
}

int cnk_delivery_window_postpone(cnk_delivery_window *w, int64_t first, int64_t last, int32_t delay_ms) {
    span *s = isolate(w, first, last, 0);
    if (s == NULL) return CHRONIK_ENOMEM;
    s->damaged = true;
    s->due_ms = (w->now_ms / delay_ms + 2) * delay_ms;
    return 0;
}

static bool well_formed(const cnk_share_ack *acks, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const cnk_share_ack *a = &acks[i];
        if (a->first > a->last || a->first <= (i > 0 ? acks[i - 1].last : -1) || a->type >= CNK_ACK_TYPES) return false;
        if (a->claim != 0 && a->first != a->last) return false;
        if (a->own_delay && (a->delay_ms < 0 || a->delay_ms > CNK_SHARE_DELAY_MAX_MS)) return false;
    }
    return true;
}

static bool holds(const cnk_delivery_window *w, uint64_t holder, const cnk_share_ack *ack) {
    for (size_t i = find(w, ack->first); i < w->count && w->spans[i].first <= ack->last; i++)
        if (!is_held_by(&w->spans[i], holder)) return false;
    if (ack->strict && ack->first < w->start) return false;
    return ack->last < w->end && (ack->type != CNK_ACK_RENEW || w->rules.renew);
}

typedef enum ack_verdict { ACK_REFUSED, ACK_APPLIES, ACK_REPEATS } ack_verdict;

/* The last process may have stored a claim's answer without confirming it. */
static ack_verdict judge(const cnk_delivery_window *w, uint64_t holder, const cnk_share_ack *ack) {
    static const span finished = {.state = CNK_SHARE_ACKNOWLEDGED};
    if (ack->claim == 0) return holds(w, holder, ack) ? ACK_APPLIES : ACK_REFUSED;
    if (ack->first >= w->end) return ACK_REFUSED;

    const span *s = ack->first < w->start ? &finished : &w->spans[find(w, ack->first)];
    if (s->count == ack->claim && (is_reserved(s) || is_held_by(s, holder))) return ACK_APPLIES;

    const bool is_finished = s->state == CNK_SHARE_ACKNOWLEDGED;
    switch (ack->type) {
    case CNK_ACK_ACCEPT: return is_finished ? ACK_REPEATS : ACK_REFUSED;
    case CNK_ACK_REJECT: return is_finished || s->state == CNK_SHARE_ARCHIVING ? ACK_REPEATS : ACK_REFUSED;
    case CNK_ACK_RELEASE: return ACK_REPEATS;
    default: return ACK_REFUSED;
    }
}

/* The attempt goes on, so it loses the marks of an interrupted one. */
static void reclaim(span *s, uint64_t holder, const cnk_share_ack *ack) {
    CNK_ASSERT(s->state == CNK_SHARE_ACQUIRED && s->count == ack->claim && length(s) == 1);
    s->holder = holder;
    s->counted = CNK_COUNTED;

    if ((s->cause & CNK_MARK_HANDED_OVER) && s->cause >= CNK_MARK_OUTLIVED)
        s->cause = (uint8_t)(s->cause - CNK_MARK_OUTLIVED - CNK_MARK_HANDED_OVER);
    else
        s->cause &= (uint8_t) ~(CNK_MARK_ALONE | CNK_MARK_EXCUSED);
}

/* In an ordered queue a WRITE confirms the renewal, since a newer leader may already be counting its wait (J17). */
static void renew(cnk_delivery_window *w, span *s, const cnk_share_ack *ack) {
    s->due_ms = lock_end_ms(w, s);
    s->changed |= w->rules.ordered;
    w->version += w->rules.ordered;
    if (ack->claim == 0 || !ack->begun) return;

    s->counted = CNK_COUNTED_HANDED_OVER;
    s->changed = true;
    w->version++;
}

/* A begun job may have made its program end, so its excuses are limited. */
static void give_back(cnk_delivery_window *w, span *s, bool begun) {
    if (begun && !may_outlive(s)) {
        fail_attempt(w, s, CNK_QUEUE_RELEASED, backoff_ms(w, s));
        return;
    }
    if (begun)
        s->cause = (uint8_t)(s->cause + CNK_MARK_OUTLIVED);
    else
        s->count--;
    move(w, s, CNK_SHARE_AVAILABLE);
}

static void apply(cnk_delivery_window *w, span *s, const cnk_share_ack *ack) {
    switch (ack->type) {
    case CNK_ACK_RELEASE:
        if (ack->begun && w->rules.ordered)
            s->due_ms = w->now_ms + awaited_ms(w, s);
        else
            fail_attempt(w, s, CNK_QUEUE_RELEASED, ack->own_delay ? ack->delay_ms : backoff_ms(w, s));
        break;
    case CNK_ACK_REJECT: give_up(w, s, CNK_CAUSE_REJECTED); break;
    case CNK_ACK_RENEW: renew(w, s, ack); break;
    case CNK_ACK_UNTAKEN: give_back(w, s, ack->begun); break;
    default:
        if (ack->type == CNK_ACK_ACCEPT) tally(w, CNK_QUEUE_ACCEPTED, s);
        move(w, s, CNK_SHARE_ACKNOWLEDGED);
    }
}

int cnk_delivery_window_acknowledge(cnk_delivery_window *w, uint64_t holder, const cnk_share_ack *acks, size_t count) {
    if (!well_formed(acks, count)) return CHRONIK_EINVALIDREQUEST;
    for (size_t n = 0; n < count; n++)
        if (judge(w, holder, &acks[n]) == ACK_REFUSED) return CHRONIK_ERECORDSTATE;
    for (size_t n = 0; n < count; n++) {
        if (acks[n].claim != 0 && judge(w, holder, &acks[n]) == ACK_REPEATS) continue;

        const size_t from = split(w, acks[n].first), to = split(w, acks[n].last + 1);
        if (from < to && is_reserved(&w->spans[from])) reclaim(&w->spans[from], holder, &acks[n]);
        for (size_t i = from; i < to; i++) apply(w, &w->spans[i], &acks[n]);
    }
    return 0;
}

void cnk_delivery_window_release(cnk_delivery_window *w, uint64_t holder) {
    for (size_t i = w->quiet.count; i < w->count; i++) {
        span *s = &w->spans[i];
        if (is_held_by(s, holder)) fail_attempt(w, s, CNK_QUEUE_RELEASED, 0);
    }
}

void cnk_delivery_window_disconnect(cnk_delivery_window *w, uint64_t holder, bool is_excused) {
    for (span *s = w->spans; s < w->spans + w->count; s++) {
        if (!is_held_by(s, holder)) continue;

        const int64_t end_ms = w->now_ms + awaited_ms(w, s);
        if (s->due_ms > end_ms) s->due_ms = end_ms;
        s->counted = CNK_COUNTED_REMOTE;
        if (is_excused && may_outlive(s)) s->cause = (uint8_t)(s->cause + CNK_MARK_OUTLIVED);
    }
}

/* Only other processes hold uncounted locks. */
void cnk_delivery_window_count_locks(cnk_delivery_window *w) {
    for (span *s = w->spans; s < w->spans + w->count; s++) {
        if (s->state != CNK_SHARE_ACQUIRED) continue;

        if (s->counted == CNK_UNCOUNTED) s->counted = CNK_COUNTED_REMOTE;
        s->changed = true;
        w->version++;
    }
}

/* totals.due_ms stays, so at worst the next expiry finds nothing. */
void cnk_delivery_window_time_set(cnk_delivery_window *w, int64_t now_ms, int64_t paused_ms) {
    w->now_ms = now_ms;
    if (paused_ms <= w->paused_ms) return;

    for (size_t i = 0; i < w->count; i++)
        if (w->spans[i].state == CNK_SHARE_ACQUIRED) w->spans[i].due_ms += paused_ms - w->paused_ms;
    w->paused_ms = paused_ms;
}

static void review_reserved(cnk_delivery_window *w, span *s) {
    if (s->counted == CNK_COUNTED_AWAITED && s->due_ms > w->now_ms) return;
    if (w->in_grace) {
        s->due_ms = w->now_ms + GRACE_CHECK_MS;
        return;
    }

    count_doubt(w, s);
    if (is_exhausted(w, s))
        give_up(w, s, CNK_CAUSE_EXHAUSTED);
    else
        move(w, s, CNK_SHARE_AVAILABLE);
}

void cnk_delivery_window_expire(cnk_delivery_window *w) {
    for (size_t i = 0; i < w->count; i++)
        if (is_reserved(&w->spans[i])) review_reserved(w, &w->spans[i]);

    int64_t unanswered = 0;
    for (size_t i = 0; i < w->count; i++)
        if (w->spans[i].counted && w->spans[i].due_ms <= w->now_ms) unanswered += length(&w->spans[i]);
    for (size_t i = 0; i < w->count; i++) {
        span *s = &w->spans[i];
        if (s->due_ms == 0 || s->due_ms > w->now_ms) continue;

        s->due_ms = 0;
        touch(w, s->first, s->last);
        if (s->state != CNK_SHARE_ACQUIRED) continue;

        if (s->counted) s->cause = unanswered_marks(s, unanswered);
        count_doubt(w, s);
        fail_attempt(w, s, CNK_QUEUE_EXPIRED, backoff_ms(w, s));
    }
}

/* NULL: no memory. */
static span *isolate_archiving(cnk_delivery_window *w, int64_t offset) {
    if (reserve(w, 2) != 0) return NULL;

    span *s = &w->spans[split(w, offset)];
    (void)split(w, offset + 1);
    CNK_ASSERT(s->state == CNK_SHARE_ARCHIVING && s->first == offset);
    return s;
}

int cnk_delivery_window_retry(cnk_delivery_window *w, int64_t offset) {
    span *s = isolate_archiving(w, offset);
    if (s == NULL) return CHRONIK_ENOMEM;

    s->count = 0;
    s->cause = 0;
    move(w, s, CNK_SHARE_AVAILABLE);
    return 0;
}

int cnk_delivery_window_archive(cnk_delivery_window *w, int64_t offset, bool has_letter) {
    span *s = isolate_archiving(w, offset);
    if (s == NULL) return CHRONIK_ENOMEM;

    if (!has_letter) count_dropped(w, s);
    move(w, s, CNK_SHARE_ACKNOWLEDGED);
    return 0;
}

/* ---- the stored state ------------------------------------------------------------------------------------------- */

/* Either clock may be wrong, so a delay is cut to its stored rest, or else to the longest possible one. */
static int64_t loaded_due_ms(const cnk_delivery_window *w, const cnk_share_range *r, int64_t wall_ms) {
    const int64_t due_ms = r->due_ms;
    int64_t longest = (int64_t)w->rules.delay_max_ms + w->rules.delay_max_ms / JITTER_PART;
    if (longest < CNK_SHARE_DELAY_MAX_MS) longest = CNK_SHARE_DELAY_MAX_MS;
    if (r->left_ms > 0 && r->left_ms < longest) longest = r->left_ms;
    return due_ms <= wall_ms ? 0 : w->now_ms + (due_ms - wall_ms < longest ? due_ms - wall_ms : longest);
}

static void reserve_if_running(cnk_delivery_window *w, span *s, const cnk_share_range *r) {
    const bool is_awaited = w->rules.ordered && (s->cause & CNK_MARK_RUNNING);
    const bool may_run = r->due_ms <= 0 && s->count > 0 && (s->cause & (CNK_MARK_ALONE | CNK_MARK_HANDED_OVER));
    s->cause &= (uint8_t)~CNK_MARK_RUNNING;

    /* Also beyond the limit, as a delay. */
    if (is_awaited) s->due_ms = w->now_ms + (r->left_ms > w->rules.lock_ms ? r->left_ms : w->rules.lock_ms);
    if (!(is_awaited || (may_run && w->in_grace)) || length(s) > RESERVED_MAX - w->totals.locked) return;

    s->state = CNK_SHARE_ACQUIRED;
    s->counted = is_awaited ? CNK_COUNTED_AWAITED : CNK_COUNTED_RESERVED;
    if (!is_awaited) s->due_ms = w->now_ms + GRACE_CHECK_MS;
    w->totals.locked += length(s);
}

static void load_range(cnk_delivery_window *w, const cnk_share_range *r, int64_t wall_ms) {
    span s = {.first = r->first, .last = r->last, .state = CNK_SHARE_ACKNOWLEDGED};
    if (r->state == CNK_SHARE_AVAILABLE || r->state == CNK_SHARE_ARCHIVING) {
        s.state = r->state;
        s.count = r->count;
    }
    if (s.state != CNK_SHARE_ACKNOWLEDGED) s.cause = r->cause;
    if (s.state == CNK_SHARE_AVAILABLE) s.due_ms = loaded_due_ms(w, r, wall_ms);

    if (s.state == CNK_SHARE_AVAILABLE) reserve_if_running(w, &s, r);

    /* The last attempt was counted first, and ended with its leader. */
    if (s.state == CNK_SHARE_AVAILABLE && is_exhausted(w, &s)) give_up(w, &s, CNK_CAUSE_EXHAUSTED);
    if (s.first > w->end) append(w, (span){.first = w->end, .last = s.first - 1});
    append(w, s);
}

int cnk_delivery_window_load(cnk_delivery_window *w, int64_t start, const cnk_share_range *ranges, size_t count,
                             int64_t wall_ms) {
    w->start = w->end = start;
    w->count = w->quiet.count = 0;
    touch(w, start, OFFSET_MAX);
    add_up(w, 0);
    if (reserve(w, 2 * count) != 0) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        const cnk_share_range *r = &ranges[i];
        if (r->first < w->end || r->last < r->first || r->last > OFFSET_MAX || r->count < 0) return CHRONIK_ECORRUPT;
        if (r->state == CNK_SHARE_ACQUIRED || r->state > CNK_SHARE_ARCHIVED) return CHRONIK_ECORRUPT;
        load_range(w, r, wall_ms);
    }
    (void)cnk_delivery_window_settle(w);
    if (reserve(w, 0) != 0) return CHRONIK_ENOMEM;
    return w->totals.archiving > CNK_SHARE_RANGES_MAX ? CHRONIK_ECORRUPT : 0;
}

/* A lock is stored as the state before it. */
static cnk_share_range stored(const cnk_delivery_window *w, const span *s, int64_t wall_ms) {
    cnk_share_range r = {.first = s->first, .last = s->last, .count = s->count, .state = s->state, .cause = s->cause};
    if (s->state == CNK_SHARE_ACQUIRED) {
        r.state = CNK_SHARE_AVAILABLE;
        if (!s->counted) r.count--;
        if (s->counted) r.cause = interrupted_marks(w, s);
        if (w->rules.ordered) {
            r.cause |= CNK_MARK_RUNNING;
            r.left_ms = awaited_ms(w, s);
        }
    } else if (s->due_ms != 0 && !s->damaged) {
        const int64_t left_ms = s->due_ms - w->now_ms;
        r.due_ms = wall_ms + left_ms;
        r.left_ms = left_ms < 1 ? 1 : left_ms > INT32_MAX ? 0 : (int32_t)left_ms;
    }
    return r;
}

size_t cnk_delivery_window_store(cnk_delivery_window *w, bool snapshot, int64_t wall_ms, cnk_share_range *ret_ranges) {
    size_t count = 0;
    for (size_t i = 0; i < w->count; i++) {
        span *s = &w->spans[i];
        if (!snapshot && !s->changed) continue;

        const cnk_share_range r = stored(w, s, wall_ms);
        if (!snapshot || r.state != CNK_SHARE_AVAILABLE || r.count > 0) ret_ranges[count++] = r;
        if (snapshot) s->changed = false;
    }
    if (snapshot) w->totals.changed = w->quiet.totals.changed = 0;
    return count;
}
