#include "queue.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "print.h"

static void read_topic(wire_answer *a, ctl_spots *to) {
    ctl_spot s = {.topic = wire_get_text(a)};
    s.topic_id = wire_get_uuid(a);
    for (int n = wire_get_count(a); n > 0; n--) {
        s.partition = wire_get_i32(a);
        s.at = wire_get_i64(a);
        wire_get_i32(a); /* the leader's epoch */
        s.lag = wire_get_i64(a);
        s.queue_error = wire_get_i16(a);
        wire_get_text(a);
        wire_get_end(a);
        ctl_spots_add(to, s);
    }
    wire_get_end(a);
}

ctl_spots ctl_queue_offsets(const char *group, int32_t node) {
    for (int64_t began = 0;; node = ctl_coordinator(group)) {
        ctl_spots found = {0};
        wire_request q = ctl_request(WIRE_DESCRIBE_SHARE_OFFSETS);
        wire_count(&q, 1);
        wire_text(&q, group);
        wire_count(&q, -1); /* of all topics */
        wire_end(&q);
        wire_end(&q);
        wire_answer a = ctl_ask(node, &q);
        wire_get_i32(&a); /* throttled for so long */
        if (wire_get_count(&a) != 1) ctl_die(CTL_FAILED, "the broker's response has no result for group %s", group);
        wire_get_text(&a);
        for (int topics = wire_get_count(&a); topics > 0; topics--) read_topic(&a, &found);
        const int error = wire_get_i16(&a);
        ctl_sort(found.spots, found.count, sizeof *found.spots, ctl_spot_compare);
        if (!error) return found;
        if (!ctl_again(error, &began)) ctl_die(CTL_FAILED, "group %s: %s", group, ctl_error(error, wire_get_text(&a)));
    }
}

static wire_answer ask_reset(const char *group, int32_t node, const ctl_spots *to) {
    wire_request q = ctl_request(WIRE_ALTER_SHARE_OFFSETS);
    wire_text(&q, group);
    ctl_spots_write(&q, to, ctl_spot_write_at);
    wire_end(&q);
    wire_answer a = ctl_ask(node, &q);
    wire_get_i32(&a); /* throttled for so long */
    return a;
}

void ctl_queue_reset(const char *group, int32_t node, const ctl_spots *to) {
    wire_answer a = ask_reset(group, node, to);
    int error;
    for (int64_t began = 0; (error = wire_get_i16(&a)) && ctl_again(error, &began);)
        a = ask_reset(group, ctl_coordinator(group), to);
    const char *message = wire_get_text(&a);
    if (error) ctl_die(CTL_FAILED, "group %s: %s", group, ctl_error(error, message));
    for (int topics = wire_get_count(&a); topics > 0; topics--) {
        const char *topic = wire_get_text(&a);
        wire_get_uuid(&a);
        for (int n = wire_get_count(&a); n > 0; n--) {
            const int32_t partition = wire_get_i32(&a);
            error = wire_get_i16(&a);
            message = wire_get_text(&a);
            if (error)
                ctl_die(CTL_FAILED, "group %s, %s/%" PRId32 ": %s", group, topic, partition, ctl_error(error, message));
            wire_get_end(&a);
        }
        wire_get_end(&a);
    }
    free(a.data);
}

int ctl_queue_forget(const char *group, const char *topic) {
    wire_request q = ctl_request(WIRE_DELETE_SHARE_OFFSETS);
    wire_text(&q, group);
    wire_count(&q, 1);
    wire_text(&q, topic);
    wire_end(&q);
    wire_end(&q);
    wire_answer a = ctl_ask(ctl_coordinator(group), &q);
    wire_get_i32(&a); /* throttled for so long */
    const int error = wire_get_i16(&a);
    wire_get_text(&a);
    if (error || wire_get_count(&a) == 0) return error;
    wire_get_text(&a);
    wire_get_uuid(&a);
    return wire_get_i16(&a);
}
