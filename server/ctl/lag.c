/* An age takes a Fetch of one batch. librdkafka would read far ahead in each partition. */
#include "lag.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/json_view.h"
#include "common/text.h"
#include "client.h"
#include "daemon.h"
#include "platform/base/offset_gap.h"
#include "print.h"

enum { BATCHES_MAX = 100, CAUSE_TIMEOUT_S = 5 };
enum { BATCH_HEADER_BYTES = 61, MAGIC = 2, CODEC = 7, APPEND_TIME = 8, CONTROL = 32 };

/* Finds the time of the first record from *offset on. A compressed batch gives the time of its first record. False: the batch has no such record, and *offset moves behind it. */
static bool read_time(cnk_reader *r, int64_t *offset, int64_t *ret_ms) {
    const int64_t base = (int64_t)cnk_read_be64(r);
    cnk_read_bytes(r, 8); /* length, leader epoch */
    if (cnk_read_u8(r) != MAGIC) return true;
    cnk_read_be32(r); /* checksum */
    const int attributes = cnk_read_be16(r);
    const int64_t last_delta = (int32_t)cnk_read_be32(r), first_ms = (int64_t)cnk_read_be64(r),
                  max_ms = (int64_t)cnk_read_be64(r);
    cnk_read_bytes(r, 14); /* the producer */
    for (int32_t n = (int32_t)cnk_read_be32(r); n > 0 && !(attributes & CONTROL); n--) {
        if (attributes & (CODEC | APPEND_TIME)) { /* compaction may put a later time into first_ms (KIP-534) */
            *ret_ms = attributes & APPEND_TIME || first_ms > max_ms ? max_ms : first_ms;
            return true;
        }
        const size_t len = (size_t)cnk_read_varint(r);
        cnk_reader record = *r;
        if (!cnk_read_bytes(r, len) || r->error) ctl_die(CTL_FAILED, "the broker's response to Fetch is invalid");
        cnk_read_u8(&record); /* attributes */
        const int64_t delta_ms = cnk_read_varint(&record);
        if (cnk_read_varint(&record) < *offset - base) continue;
        *ret_ms = (int64_t)((uint64_t)first_ms + (uint64_t)delta_ms);
        return true;
    }
    *offset = base + last_delta + 1;
    return false;
}

static void ask_ages(int32_t node, const ctl_spots *own) {
    for (ctl_spot *s = own->spots; s < own->spots + own->count; s++) {
        int64_t time_ms = -1;
        bool done = false;
        for (int i = 0; i < BATCHES_MAX && !done && s->at < s->end; i++) {
            cnk_reader batch;
            const cnk_fetch_response *a = ctl_spot_fetch(node, s, 1, &batch);
            done = s->error || cnk_reader_left(&batch) < BATCH_HEADER_BYTES || read_time(&batch, &s->at, &time_ms);
            ctl_response_free(a);
        }
        const int64_t now_ms = ctl_wall_ms();
        s->answer = s->at >= s->end || time_ms > now_ms ? 0 : time_ms < 0 ? -1 : now_ms - time_ms;
    }
}

void ctl_lag_find_ages(const ctl_spots *own) {
    static bool noted;
    ctl_spots behind = {0};
    ctl_sort(own->spots, own->count, sizeof *own->spots, ctl_spot_compare);
    for (int i = 0; i < own->count; i++) {
        ctl_spot *s = &own->spots[i];
        const int64_t next = s->at > s->start ? s->at : s->start;
        s->answer = ctl_spot_is_missing(s) ? -1 : 0;
        if (!s->error && s->at >= 0 && next < s->end)
            ctl_spots_add(
                &behind,
                (ctl_spot){.topic = s->topic, .partition = s->partition, .at = next, .end = s->end, .answer = -1});
    }
    ctl_ask_leaders(ask_ages, behind.spots, behind.count, CTL_LOOKS);
    for (int i = 0; i < behind.count; i++) {
        const ctl_spot *s = &behind.spots[i];
        ctl_spots_get(own, s->topic, s->partition)->answer = s->answer;
        if (s->error && !noted)
            ctl_note("ages are missing: %s/%" PRId32 " cannot be read: %s", s->topic, s->partition,
                     ctl_error(s->error, NULL));
        noted |= s->error != 0;
    }
    free(behind.spots);
}

cnk_lag ctl_lag_of(const ctl_spot *s) {
    if (s->error || s->at < 0) return (cnk_lag){0};
    if (s->topic_id && s->lag >= 0) return (cnk_lag){.total = s->lag};
    return cnk_lag_of(s->at, s->start, s->end);
}

/* Counts the skipped offsets from `start` on. Reads at the distance of a leap meet each leap once. */
static void ask_gaps(int32_t node, const ctl_spots *own) {
    for (ctl_spot *s = own->spots; s < own->spots + own->count; s++) {
        s->answer = s->error = 0;
        s->at = s->start;

        for (int i = 0; i < BATCHES_MAX && !s->error && s->at < s->end; i++, s->at += CNK_OFFSET_GAP) {
            cnk_reader batches;
            const cnk_fetch_response *a = ctl_spot_fetch(node, s, 1, &batches);
            const uint8_t *header = cnk_read_bytes(&batches, BATCH_HEADER_BYTES);
            const bool is_leap =
                header && cnk_load_be32(header + 57) == 0 && cnk_load_be32(header + 23) == CNK_OFFSET_GAP - 1;

            const int64_t first = is_leap ? (int64_t)cnk_load_be64(header) : INT64_MAX;
            if (first <= s->at) s->answer += first + CNK_OFFSET_GAP - (first > s->start ? first : s->start);
            ctl_response_free(a);
        }
    }
}

/* A commit from before the recovery may lie a little way into its leap. */
void ctl_lag_note_parts(const char *group, const ctl_spots *own) {
    ctl_spots far = {0};
    cnk_lag sum = {0};
    for (int i = 0; i < own->count; i++) {
        ctl_spot s = own->spots[i];
        const cnk_lag lag = ctl_lag_of(&s);
        s.lag = cnk_lag_readable(lag);
        s.answer = 0;
        if (s.at > s.start) s.start = s.at;

        sum = cnk_lag_sum(sum, lag);
        if (s.lag > CNK_OFFSET_GAP / 2) ctl_spots_add(&far, s);
    }

    if (sum.deleted > 0)
        ctl_note("group %s: %" PRId64 " of its lag is deleted, and cannot be read", group, sum.deleted);
    if (far.count == 0) return;

    ctl_sort(far.spots, far.count, sizeof *far.spots, ctl_spot_compare);
    ctl_ask_leaders(ask_gaps, far.spots, far.count, CTL_LOOKS);
    for (const ctl_spot *s = far.spots; s < far.spots + far.count; s++)
        sum.skipped += s->answer < s->lag ? s->answer : s->lag;
    free(far.spots);

    if (sum.skipped > 0)
        ctl_note("group %s: %" PRId64
                 " of its lag is a gap without records, which a recovery has left; the rest is %" PRId64,
                 group, sum.skipped, cnk_lag_readable(sum));
}

/* The node's counts are differences of offsets, and an offset may hold a marker, an aborted record, or nothing. */
static void say_offsets(char *sentence) {
    static const char old[] = " message", new[] = " offset";
    for (char *p = sentence; (p = strstr(p, old)); p++) {
        if (p == sentence || p[-1] < '0' || p[-1] > '9') continue;
        memmove(p + sizeof new - 1, p + sizeof old - 1, strlen(p + sizeof old - 1) + 1);
        memcpy(p, new, sizeof new - 1);
    }
}

const char *ctl_lag_cause(const ctl *c, const char *group) {
    const char *body =
        ctl_node_try_get(c, ctl_text("/_page/groups/%s?partial=true&size=1", ctl_url_encoded(group)), CAUSE_TIMEOUT_S);
    size_t len;
    char *says = text_from_json(cnk_json_view_member(body, "says"), &len);
    char *because = text_from_json(cnk_json_view_member(body, "because"), &len);
    if (because) say_offsets(because);
    const char *cause = says && because ? ctl_text("%s%s%s", says, *because ? " " : "", because) : NULL;
    free(says);
    free(because);
    return cause;
}
