/* A queue's window. The input is a stored state, as another node may send it, and then any series of locks,
 * acknowledgements and pauses. Acknowledgements allocate nothing, a refused one changes nothing, and a snapshot loads
 * as the same state. */
#include <stdlib.h>

#include "broker/delivery/window.h"
#include "platform/base/mem.h"

enum { ITEMS_MAX = 8, STEPS_MAX = 200, WALL_MS = 1000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(bool right) {
    if (!right) abort();
}

/* Mostly small, so that ranges meet. */
static int64_t number(cnk_reader *r) {
    const uint8_t first = cnk_read_u8(r);
    return first < 255 ? first : (int64_t)cnk_read_be64(r);
}

static int load(cnk_delivery_window *w, cnk_reader *r) {
    cnk_share_range ranges[ITEMS_MAX] = {0};
    const size_t count = cnk_read_u8(r) % ITEMS_MAX;
    for (size_t i = 0; i < count; i++) {
        ranges[i].first = number(r);
        ranges[i].last = number(r);
        ranges[i].due_ms = number(r);
        ranges[i].count = (int16_t)number(r);
        ranges[i].state = cnk_read_u8(r);
        if (w->in_grace) ranges[i].cause = CNK_MARK_ALONE;
    }
    return cnk_delivery_window_load(w, 0, ranges, count, WALL_MS);
}

static void acknowledge(cnk_delivery_window *w, uint64_t holder, cnk_reader *r) {
    cnk_share_ack acks[ITEMS_MAX];
    const cnk_delivery_window before = *w;
    const size_t count = cnk_read_u8(r) % ITEMS_MAX;
    for (size_t i = 0; i < count; i++) {
        acks[i].first = number(r);
        acks[i].last = number(r);
        acks[i].type = cnk_read_u8(r);
        acks[i].delay_ms = (int32_t)number(r);
        acks[i].own_delay = acks[i].begun = acks[i].delay_ms != 0;
        acks[i].strict = acks[i].delay_ms & 1;
        acks[i].claim = (int16_t)(w->in_grace ? acks[i].delay_ms >> 1 & 3 : 0);
    }
    if (cnk_delivery_window_acknowledge(w, holder, acks, count) != 0)
        check(w->version == before.version && w->count == before.count);
    else
        check(count == 0 || !acks[0].strict || acks[0].claim != 0 || acks[0].first >= before.start);
    check(w->capacity == before.capacity);
}

static void step(cnk_delivery_window *w, cnk_reader *r) {
    const uint8_t choice = cnk_read_u8(r), amount = cnk_read_u8(r);
    const uint64_t holder = choice / 8 % 2;
    const cnk_window_span s = cnk_delivery_window_available(w, w->start);
    if (s.first > s.last) return; /* the offsets are used up */
    const int64_t last = s.last - s.first > amount ? s.first + amount : s.last;
    switch (choice % 8) {
    case 0: check(cnk_delivery_window_lock(w, s.first, last, holder, choice > 127) == 0); break;
    case 1: check(cnk_delivery_window_skip(w, s.first, last) == 0); break;
    case 2: check(cnk_delivery_window_postpone(w, s.first, last, 50) == 0); break;
    case 3: cnk_delivery_window_release(w, holder); break;
    case 4:
        w->now_ms += amount;
        w->in_grace &= choice < 128;
        cnk_delivery_window_expire(w);
        break;
    case 5:
        if (amount < w->count && w->spans[amount].state == CNK_SHARE_ARCHIVING)
            check(cnk_delivery_window_archive(w, w->spans[amount].last, choice > 127) == 0);
        break;
    default: acknowledge(w, holder, r);
    }
    cnk_delivery_window_settle(w);
    for (size_t i = 0; i <= w->count; i++)
        check((i < w->count ? w->spans[i].first : w->end) == (i > 0 ? w->spans[i - 1].last + 1 : w->start));
}

static void store_and_load(cnk_delivery_window *w) {
    cnk_delivery_window copy = {.rules = w->rules, .now_ms = w->now_ms, .stats = w->stats};
    cnk_share_range *ranges = cnk_calloc(w->count + 1, sizeof *ranges);
    copy.rules.deliveries_max = INT32_MAX;
    const int rc =
        cnk_delivery_window_load(&copy, w->start, ranges, cnk_delivery_window_store(w, true, WALL_MS, ranges), WALL_MS);
    check(rc == 0 || w->totals.archiving > CNK_SHARE_RANGES_MAX);
    check(copy.start == w->start && copy.totals.archiving == w->totals.archiving && copy.totals.locked == 0);
    check(copy.end - copy.totals.unfinished == w->end - w->totals.unfinished);
    cnk_delivery_window_free(&copy);
    cnk_free(ranges);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static cnk_counter stats[CNK_QUEUE_STATS];
    cnk_reader r = cnk_reader_of(data, size);
    cnk_delivery_window w = {
        .rules = {.lock_ms = 100, .deliveries_max = 3, .delay_ms = 10, .delay_max_ms = 15, .renew = true},
        .stats = stats};
    const uint8_t flags = cnk_read_u8(&r);
    w.rules.dead_letters = flags & 1;
    w.in_grace = flags & 2;
    if (load(&w, &r) == 0) {
        for (int i = 0; i < STEPS_MAX && cnk_reader_left(&r) > 0; i++) step(&w, &r);
        store_and_load(&w);
    }
    cnk_delivery_window_free(&w);
    return 0;
}
