/* Lets the readers of many streams go through a scattered pack together, so that its source is read once and in order.
 *
 * A reader's company is the streams of the pack, its own included, that were lately read near its place.
 *
 *     the company's share of the pack      payloads come from     the pack
 *     under a quarter                      reads, 32 at a time    is sorted
 *     under two thirds                     windows (windows.c)    is sorted
 *     more                                 windows                stays as it is
 *
 * A company must stay within the cache of windows. So all reads end at the same places, a stride apart. A stream that is behind
 * the foremost one reads two strides. Each company begins as one stream. So a stream keeps to strides, and has nothing sorted, until it has read
 * ALONE_WINDOWS windows' worth of bytes without enough company. */
#include "storage/tier/sweep.h"

#include "storage/tier/windows.h"

#define STRIDE_WINDOWS (CNK_TIER_WINDOWS / 8)
#define STEP_WINDOWS (STRIDE_WINDOWS * 2)   /* the most that one read advances */
#define NEAR_WINDOWS (STEP_WINDOWS * 5 / 2) /* one missed round leaves a stream a little over two steps behind */
#define ALONE_WINDOWS 2u
#define AHEAD_WINDOWS 2u /* that one reader reads for the others */
#define ROOM_BYTES ((size_t)64 << 10)
#define TOGETHER_BYTES ((uint64_t)256 << 10) /* a longer stretch keeps the disk busy by itself */
#define COMPACTED_SHARE 8u
#define CROWDED_NS UINT64_C(2000000000)
#define LATELY_NS UINT64_C(10000000000)

typedef struct company {
    uint64_t bytes;       /* of its sections */
    uint64_t mean, front; /* places */
} company;

static uint64_t windows(const cnk_tier *t, uint32_t count) { return (uint64_t)count * t->options.window_bytes; }

static uint64_t stride_end(uint64_t place, uint64_t front, uint64_t stride) {
    const uint64_t end = place - place % stride + stride;
    return front >= end + stride ? end + stride : end;
}

/* Returns NULL if no reader was lately within that distance. */
static tier_reader *nearest(tier_stream *s, uint64_t place, uint64_t distance, uint64_t now) {
    tier_reader *found = NULL;
    for (tier_reader *r = s->readers; r < s->readers + TIER_READERS; r++) {
        const uint64_t apart = r->place > place ? r->place - place : place - r->place;
        if (r->lately_until_ns <= now || apart > distance) continue;

        found = r;
        distance = apart;
    }
    return found;
}

/* A read continues the nearest reader, or replaces the oldest. Returns its index. */
static size_t arrive_locked(cnk_tier *t, tier_stream *s, uint64_t place, uint64_t now) {
    const uint64_t step = windows(t, STEP_WINDOWS);
    tier_reader *oldest = s->readers, *newest = s->readers;
    for (tier_reader *r = s->readers; r < s->readers + TIER_READERS; r++) {
        if (r->lately_until_ns < oldest->lately_until_ns) oldest = r;
        if (r->lately_until_ns > newest->lately_until_ns) newest = r;
    }

    if (newest->lately_until_ns <= now)
        s->alone_bytes = 0;
    else if (place + step < newest->place)
        t->crowded_until_ns = now + CROWDED_NS;

    tier_reader *r = nearest(s, place, step, now);
    if (!r) r = oldest;
    *r = (tier_reader){place, now + LATELY_NS};
    return (size_t)(r - s->readers);
}

static company company_locked(cnk_tier *t, const cnk_pack *pack, uint64_t place, uint64_t now) {
    const uint64_t near = windows(t, NEAR_WINDOWS);
    company c = {.mean = place, .front = place};
    int64_t distances = 0, count = 0;
    if (pack->section_count > CNK_TIER_UNSORTED_SECTIONS_MAX) return c;
    for (const cnk_pack_section *x = pack->sections; x < pack->sections + pack->section_count; x++) {
        tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
        const tier_reader *r = s ? nearest(s, place, near, now) : NULL;
        if (!r) continue;

        c.bytes += x->data_bytes;
        distances += (int64_t)r->place - (int64_t)place;
        count++;
        if (r->place > c.front) c.front = r->place;
    }
    if (count > 0) c.mean = (uint64_t)((int64_t)place + distances / count);
    return c;
}

static void enter(cnk_tier *t, tier_sweep *sweep, const tier_found *f, uint64_t source_pos) {
    const uint64_t now = t->io->jobs_ops->now_ns(t->io->jobs);

    cnk_tier_lock(t);
    const tier_pack *p = f->pack->owner;
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (p && s) {
        const uint64_t place = p->place + source_pos;
        sweep->reader = arrive_locked(t, s, place, now);

        const bool is_crowded = now < t->crowded_until_ns;
        const uint64_t stride = windows(t, STRIDE_WINDOWS);
        const company c = company_locked(t, f->pack, place, now);
        sweep->entered = true;
        sweep->base = p->place;
        sweep->bytes = 0;
        sweep->shares = c.bytes >= p->payload_bytes / 4;
        sweep->wastes = c.bytes < p->payload_bytes / 3 * 2;
        sweep->ahead_to = is_crowded ? 0 : c.mean + stride + windows(t, AHEAD_WINDOWS);
        if (!sweep->wastes) s->alone_bytes = 0;
        const bool may_gather =
            f->pack->section_count <= CNK_TIER_UNSORTED_SECTIONS_MAX && s->alone_bytes < windows(t, ALONE_WINDOWS);
        if (sweep->until == 0 && (sweep->shares || may_gather)) sweep->until = stride_end(place, c.front, stride);
    }
    cnk_tier_unlock(t);
}

bool cnk_tier_sweep_advance(cnk_tier *t, tier_sweep *sweep, const tier_found *f, uint64_t pos, uint64_t len) {
    if (t->options.window_bytes == 0 || !f->pack->scattered || pos < f->pack->file_bytes) return true;
    pos -= f->pack->file_bytes;
    if (!sweep->entered) enter(t, sweep, f, pos);
    if (!sweep->entered) return true; /* the pack or the stream has been deleted */
    sweep->place = sweep->base + pos;
    if (sweep->until > 0 && sweep->place >= sweep->until) return false;
    sweep->bytes += len;
    return true;
}

bool cnk_tier_sweep_wants_stretches(const tier_sweep *sweep) {
    return sweep->entered && !sweep->shares && sweep->together.next == sweep->together.count;
}

bool cnk_tier_sweep_add_stretch(tier_sweep *sweep, const cnk_pack *pack, uint64_t pos, uint64_t len, cnk_rope *rope) {
    if (sweep->together.next == sweep->together.count) sweep->together.next = sweep->together.count = 0;
    if (sweep->together.count == CNK_READS_MAX || pos < pack->file_bytes || len == 0 || len > TOGETHER_BYTES)
        return false;

    pos -= pack->file_bytes;
    if (sweep->until > 0 && sweep->base + pos >= sweep->until) return false;

    const size_t span = CNK_PACK_SPAN(pos, len);
    uint8_t *to = cnk_rope_room(rope, span);
    if (to) sweep->together.reads[sweep->together.count++] = (cnk_read){to, span, pos - pos % CNK_PACK_ALIGN, false};
    return to != NULL;
}

void cnk_tier_sweep_read_stretches(tier_sweep *sweep, const cnk_pack *pack) {
    CNK_ASSERT(sweep->together.next == 0);
    if (sweep->together.count > 0)
        cnk_disk_read_together(pack->io, pack->source, sweep->together.reads, sweep->together.count);
}

static const uint8_t *take_stretch(tier_sweep *sweep, uint64_t source_pos, size_t len) {
    const cnk_read *r = &sweep->together.reads[sweep->together.next++];
    CNK_ASSERT(source_pos >= r->pos && source_pos + len <= r->pos + r->len);

    return r->is_whole ? (const uint8_t *)r->buf + (source_pos - r->pos) : NULL;
}

/* Payloads are put side by side, so that an answer has few slices. */
static const uint8_t *copy(tier_sweep *sweep, const uint8_t *from, size_t len, cnk_rope *rope) {
    if (len > sweep->room_len) {
        const size_t room_len = len > ROOM_BYTES ? len : ROOM_BYTES;
        sweep->room = cnk_rope_room(rope, room_len);
        sweep->room_len = sweep->room ? room_len : 0;
    }
    uint8_t *to = sweep->room;
    if (!to) return NULL;

    sweep->room += len;
    sweep->room_len -= len;
    return memcpy(to, from, len);
}

const uint8_t *cnk_tier_sweep_bytes(cnk_tier *t, tier_sweep *sweep, const cnk_pack *pack, uint64_t pos, size_t *len,
                                    cnk_rope *rope) {
    if (sweep->together.next < sweep->together.count) return take_stretch(sweep, pos - pack->file_bytes, *len);
    if (!sweep->entered || !sweep->shares || pos < pack->file_bytes) return NULL;

    const uint64_t place = sweep->base + pos - pack->file_bytes;
    const size_t at = (size_t)(place % t->options.window_bytes), left = t->options.window_bytes - at;
    if (!sweep->window || sweep->window_start != place - at) {
        bool is_lent = false;
        cnk_rope_pages_unref(sweep->window);
        sweep->window_start = place - at;
        sweep->window = cnk_tier_window_get(t, pack, sweep->base, sweep->window_start, &is_lent);
        sweep->is_held = is_lent && cnk_rope_hold(rope, sweep->window) == 0;
    }
    if (!sweep->window) return NULL;

    if (*len > left) *len = left;
    return sweep->is_held ? sweep->window->data + at : copy(sweep, sweep->window->data + at, *len, rope);
}

/* The company's mean place moves a little with each read, so the disk works while the answers are sent. */
void cnk_tier_sweep_leave(cnk_tier *t, tier_sweep *sweep, const tier_found *f) {
    if (!sweep->entered) return;
    sweep->entered = false;
    sweep->together.next = sweep->together.count = 0;
    cnk_rope_pages_unref(sweep->window);
    sweep->window = NULL;

    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (s)
        s->readers[sweep->reader].place = sweep->until > 0 && sweep->until < sweep->place ? sweep->until : sweep->place;
    cnk_tier_unlock(t);
    if (sweep->wastes) cnk_tier_sweep_alone(t, f, sweep->bytes);
    if (!sweep->shares || sweep->bytes < t->options.window_bytes / 64) return; /* a look at one batch */
    for (uint32_t n = 0; n < AHEAD_WINDOWS; n++)
        if (!cnk_tier_windows_read_ahead(t, f->pack, sweep->base, sweep->place, sweep->ahead_to)) break;
}

void cnk_tier_sweep_alone(cnk_tier *t, const tier_found *f, uint64_t bytes) {
    if (t->options.window_bytes == 0 || !f->pack->scattered) return;
    cnk_tier_lock(t);
    tier_pack *p = f->pack->owner;
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (s) s->alone_bytes += bytes;
    if (p && p->sort == SORT_NOT_NEEDED && s && s->alone_bytes >= windows(t, ALONE_WINDOWS)) {
        p->sort = SORT_DUE;
        if (t->home_listens) cnk_tier_nudge(t->ports[0]);
    }
    cnk_tier_unlock(t);
}

/* The groups' offsets are compacted, and have a few entries in every pack. They alone must not have every pack sorted. */
void cnk_tier_sweep_compacts_locked(const tier_section *x) {
    tier_pack *p = x->in;
    if (!p->pack->scattered) return;
    p->compacted_bytes += x->s->data_bytes;
    if (p->compacted_bytes >= p->pack->source_bytes / COMPACTED_SHARE) p->sort = SORT_FOR_COMPACTION;
}
