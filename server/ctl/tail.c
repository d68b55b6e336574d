/* Offsets without a record come from transactions' markers, from compaction, and from the leap after a recovery or a forced
 * promotion. Where a compressed batch hides its offsets, fewer records are counted, so that a trim keeps more. */
#include "tail.h"

#include <limits.h>
#include <stdlib.h>

#include <librdkafka/rdkafka.h>

#include "client.h"
#include "platform/base/offset_gap.h"
#include "print.h"

enum { FETCH_BYTES = 256 << 10 };
enum { PREFIX_BYTES = 12, MAGIC = 2, CODEC = 7, CONTROL = 32 };

/* After so many bytes without a gap, the rest is taken to have none, unless a leap fits into it. */
#define SAMPLE_BYTES (INT64_C(16) << 20)
#define LEAP_OFFSETS (CNK_OFFSET_GAP / 2)

typedef struct tail_count {
    int64_t next, end; /* offsets */
    int64_t records, bytes;
} tail_count;

static int64_t count_from_delta(cnk_reader *records, int32_t count, int64_t first_delta) {
    int64_t found = 0;

    for (int32_t i = 0; i < count; i++) {
        const size_t len = (size_t)cnk_read_varint(records);
        cnk_reader record = *records;
        if (!cnk_read_bytes(records, len)) break;

        cnk_read_u8(&record);     /* attributes */
        cnk_read_varint(&record); /* time */
        found += cnk_read_varint(&record) >= first_delta;
    }
    return found;
}

static void count_batch(tail_count *t, int64_t base, cnk_reader batch) {
    cnk_read_be32(&batch);              /* leader epoch */
    if (cnk_read_u8(&batch) != MAGIC) { /* an old message has the offset of its last record */
        t->records += base >= t->next ? base + 1 - t->next : 0;
        t->next = base + 1;
        return;
    }

    cnk_read_be32(&batch); /* checksum */
    const int attributes = cnk_read_be16(&batch);
    const int64_t last = base + (int32_t)cnk_read_be32(&batch), skipped = t->next > base ? t->next - base : 0;
    cnk_read_bytes(&batch, 30); /* times, producer */
    const int32_t count = (int32_t)cnk_read_be32(&batch);

    if (last >= t->next) t->next = last + 1;
    if (base >= t->end || (attributes & CONTROL)) return;

    if (skipped > 0 && !(attributes & CODEC))
        t->records += count_from_delta(&batch, count, skipped);
    else if (count > skipped)
        t->records += count - skipped;
}

/* The last batch of a response may be cut off. */
static void count_batches(tail_count *t, cnk_reader r) {
    while (cnk_reader_left(&r) > PREFIX_BYTES) {
        const int64_t base = (int64_t)cnk_read_be64(&r);
        const uint32_t len = cnk_read_be32(&r);
        const uint8_t *batch = cnk_read_bytes(&r, len);
        if (!batch) return;

        t->bytes += len;
        count_batch(t, base, cnk_reader_of(batch, len));
    }
}

static void fetch_and_count(int32_t node, ctl_spot *s, tail_count *t) {
    cnk_reader batches;
    s->at = t->next;

    const cnk_fetch_response *a = ctl_spot_fetch(node, s, FETCH_BYTES, &batches);
    count_batches(t, batches);
    ctl_response_free(a);
}

/* Returns whether `wanted` records follow the offset. Sets s->error. */
static bool has_records(int32_t node, ctl_spot *s, int64_t from, int64_t wanted) {
    tail_count t = {.next = from, .end = s->end};

    while (t.records < wanted && t.next < t.end && !s->error) {
        const int64_t before = t.next;
        fetch_and_count(node, s, &t);
        if (t.next <= before) break;

        if (t.bytes >= SAMPLE_BYTES && t.records == t.next - from && t.end - t.next < LEAP_OFFSETS) return true;
    }
    return t.records >= wanted;
}

/* Doubles the distance until it has enough records, and then bisects. */
static int64_t search(int32_t node, ctl_spot *s, int64_t wanted) {
    int64_t enough = s->end - wanted, too_few = enough + 1;

    while (enough > s->start && !has_records(node, s, enough, wanted)) {
        const int64_t distance = s->end - enough;
        too_few = enough;
        enough = distance < enough - s->start ? enough - distance : s->start;
    }

    while (too_few - enough > 1) {
        const int64_t middle = enough + (too_few - enough) / 2;
        if (has_records(node, s, middle, wanted))
            enough = middle;
        else
            too_few = middle;
    }
    return enough;
}

static void ask_tails(int32_t node, const ctl_spots *own) {
    for (ctl_spot *s = own->spots; s < own->spots + own->count; s++) {
        ctl_spot probe = *s;
        probe.error = 0;
        s->answer = search(node, &probe, s->end - s->at);
        s->error = probe.error;

        /* A user may trim without the right to read, and damaged records are a reason to trim. */
        const bool is_unreadable = s->error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
                                   s->error == RD_KAFKA_RESP_ERR_INVALID_MSG ||
                                   s->error == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE;
        if (is_unreadable && s->end - s->start < LEAP_OFFSETS) {
            ctl_note("%s/%d cannot be read, so offsets count instead of records", s->topic, (int)s->partition);
            s->answer = s->at;
            s->error = 0;
        }
    }
}

void ctl_tail_find(ctl_spot *spots, int count) {
    ctl_spots asked = {0};
    for (const ctl_spot *s = spots; s < spots + count; s++)
        if (!s->error && s->at > s->start && s->at < s->end) ctl_spots_add(&asked, *s);

    ctl_ask_leaders(ask_tails, asked.spots, asked.count, INT_MAX);

    for (int i = 0; i < asked.count; i++) {
        ctl_spot *s = ctl_spots_get(&(ctl_spots){spots, count}, asked.spots[i].topic, asked.spots[i].partition);
        s->at = asked.spots[i].answer;
        s->error = asked.spots[i].error;
    }
    free(asked.spots);
}
