/* Lets the readers of many streams go through a scattered pack together, so that its source is read once and in order.
 *
 * A reader's company is the streams of the pack, its own included, that were lately read near its place.
 *
 *     the company's share of the pack      payloads come from     the pack
 *     under a quarter                      a read for each        is sorted
 *     under two thirds                     windows (windows.c)    is sorted
 *     more                                 windows                stays as it is
 *
 * A company must stay within the cache of windows. So a read ends after a stride, or at the place of the company's foremost stream
 * if that is further. Each company begins as one stream. So a stream keeps to strides, and has nothing sorted, until it has read
 * ALONE_WINDOWS windows' worth of bytes without enough company. */
#include "storage/tier/sweep.h"

#include "storage/tier/windows.h"

#define STRIDE_WINDOWS (CNK_TIER_WINDOWS / 4)
#define NEAR_WINDOWS (STRIDE_WINDOWS * 5 / 2) /* one missed round leaves a stream a little over two strides behind */
#define ALONE_WINDOWS 2u
#define AHEAD_WINDOWS 2u /* that one reader reads for the others */
#define ROOM_BYTES ((size_t)64 << 10)
#define COMPACTED_SHARE 8u
#define LATELY_NS UINT64_C(10000000000)

typedef struct company {
    uint64_t bytes;       /* of its sections */
    uint64_t mean, front; /* places */
} company;

static uint64_t windows(const cnk_tier *t, uint32_t count) { return (uint64_t)count * t->options.window_bytes; }

/* librdkafka rotates its partitions, so some miss a round and fall behind by whole strides. Shorter strides keep them within the cache,
 * at the price of more fetches. That pays while commits need the disk. */
static uint64_t stride_bytes(const cnk_tier *t) {
    return windows(t, t->wal && cnk_wal_busy(t->wal) ? STRIDE_WINDOWS / 2 : STRIDE_WINDOWS);
}

static company company_locked(cnk_tier *t, const cnk_pack *pack, uint64_t place, uint64_t now) {
    const uint64_t near = windows(t, NEAR_WINDOWS);
    company c = {.mean = place, .front = place};
    int64_t distances = 0, count = 0;
    if (pack->section_count > CNK_TIER_UNSORTED_SECTIONS_MAX) return c;
    for (const cnk_pack_section *x = pack->sections; x < pack->sections + pack->section_count; x++) {
        const tier_stream *s = cnk_tier_stream_locked(t, x->stream, false);
        if (!s || s->lately_until_ns <= now || s->place + near < place || s->place > place + near) continue;
        c.bytes += x->data_bytes;
        distances += (int64_t)s->place - (int64_t)place;
        count++;
        if (s->place > c.front) c.front = s->place;
    }
    if (count > 0) c.mean = (uint64_t)((int64_t)place + distances / count);
    return c;
}

static void enter(cnk_tier *t, tier_sweep *sweep, const tier_found *f, uint64_t source_pos) {
    const uint64_t now = t->io->jobs_ops->now_ns(t->io->jobs), stride = stride_bytes(t);
    cnk_tier_lock(t);
    const tier_pack *p = f->pack->owner;
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (p && s) {
        if (s->lately_until_ns <= now) s->alone_bytes = 0;
        s->place = p->place + source_pos;
        s->lately_until_ns = now + LATELY_NS;
        const company c = company_locked(t, f->pack, s->place, now);
        sweep->entered = true;
        sweep->base = p->place;
        sweep->bytes = 0;
        sweep->shares = c.bytes >= p->payload_bytes / 4;
        sweep->wastes = c.bytes < p->payload_bytes / 3 * 2;
        sweep->ahead_to = c.mean + stride + windows(t, AHEAD_WINDOWS);
        if (!sweep->wastes) s->alone_bytes = 0;
        const bool may_gather =
            f->pack->section_count <= CNK_TIER_UNSORTED_SECTIONS_MAX && s->alone_bytes < windows(t, ALONE_WINDOWS);
        if (sweep->until == 0 && (sweep->shares || may_gather))
            sweep->until = s->place + stride > c.front ? s->place + stride : c.front;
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
    if (!sweep->entered || !sweep->shares || pos < pack->file_bytes) return NULL;

    const uint64_t place = sweep->base + pos - pack->file_bytes;
    const size_t at = (size_t)(place % t->options.window_bytes), left = t->options.window_bytes - at;
    if (!sweep->window || sweep->window_start != place - at) {
        bool is_lent = false;
        cnk_rope_pages_unref(sweep->window);
        sweep->window_start = place - at;
        sweep->window = cnk_tier_window_get(t, pack, sweep->base, sweep->window_start, &is_lent);
        sweep->is_held = is_lent && (TIER_BUG(WINDOW_NOT_HELD) || cnk_rope_hold(rope, sweep->window) == 0);
    }
    if (!sweep->window) return NULL;

    if (*len > left) *len = left;
    return sweep->is_held ? sweep->window->data + at : copy(sweep, sweep->window->data + at, *len, rope);
}

/* The company's mean place moves a little with each read, so the disk works while the answers are sent. */
void cnk_tier_sweep_leave(cnk_tier *t, tier_sweep *sweep, const tier_found *f) {
    if (!sweep->entered) return;
    sweep->entered = false;
    cnk_rope_pages_unref(sweep->window);
    sweep->window = NULL;

    cnk_tier_lock(t);
    tier_stream *s = cnk_tier_stream_locked(t, f->s->stream, false);
    if (s) s->place = sweep->until > 0 && sweep->until < sweep->place ? sweep->until : sweep->place;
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
