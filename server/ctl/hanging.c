#include "hanging.h"

#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "client.h"
#include "print.h"

enum { REQUEST_PARTITIONS = 10000 }; /* a request takes no further topic once it has so many */

static int led_count(const ctl_topic *topic, int32_t node) {
    int count = 0;
    for (int p = 0; p < topic->count; p++) count += topic->partitions[p].leader == node;
    return count;
}

static void read_partition(wire_answer *a, ctl_open_txn t, ctl_open_txns *to) {
    t.partition = wire_get_i32(a);
    wire_get_i16(a); /* with an error, there are no producers */
    wire_get_text(a);
    for (int n = wire_get_count(a); n > 0; n--) {
        t.producer = wire_get_i64(a);
        t.epoch = wire_get_i32(a);
        wire_skip(a, sizeof(int32_t) + sizeof(int64_t)); /* its last sequence and timestamp */
        t.coordinator_epoch = wire_get_i32(a);
        t.first_offset = wire_get_i64(a);
        wire_get_end(a);
        if (t.first_offset < 0) continue;
        to->at = realloc(to->at, (size_t)(to->count + 1) * sizeof *to->at);
        if (!to->at) ctl_die(CTL_FAILED, "out of memory");
        to->at[to->count++] = t;
    }
    wire_get_end(a);
}

static void find_at(int32_t node, const ctl_topic *topics, int count, ctl_open_txns *to) {
    wire_request q = ctl_request(WIRE_DESCRIBE_PRODUCERS);
    wire_count(&q, count);
    for (const ctl_topic *topic = topics; topic < topics + count; topic++) {
        wire_text(&q, topic->name);
        wire_count(&q, led_count(topic, node));
        for (int p = 0; p < topic->count; p++)
            if (topic->partitions[p].leader == node) wire_i32(&q, topic->partitions[p].id);
        wire_end(&q);
    }
    wire_end(&q);
    wire_answer a = ctl_ask(node, &q);
    wire_get_i32(&a); /* throttled for so long */
    for (int t = wire_get_count(&a); t > 0; t--) {
        const ctl_open_txn in = {.topic = wire_get_text(&a), .leader = node};
        for (int p = wire_get_count(&a); p > 0; p--) read_partition(&a, in, to);
        wire_get_end(&a);
    }
}

static int compare(const void *one, const void *other) {
    const ctl_open_txn *a = one, *b = other;
    if (a->producer != b->producer) return a->producer < b->producer ? -1 : 1;
    const int order = strcmp(a->topic, b->topic);
    return order ? order : a->partition - b->partition;
}

ctl_open_txns ctl_open_txns_find(const ctl_topics *cluster) {
    ctl_open_txns found = {0};
    for (int n = 0; n < cluster->node_count; n++)
        for (int t = 0, first = 0, partitions = 0; t < cluster->count; t++) {
            partitions += led_count(&cluster->topics[t], cluster->nodes[n]);
            if (partitions < REQUEST_PARTITIONS && t + 1 < cluster->count) continue;
            if (partitions > 0) find_at(cluster->nodes[n], &cluster->topics[first], t + 1 - first, &found);
            first = t + 1;
            partitions = 0;
        }
    ctl_sort(found.at, found.count, sizeof *found.at, compare);
    return found;
}

bool ctl_open_txns_have(const ctl_open_txns *list, const ctl_open_txn *t) {
    const ctl_open_txn *same = list->count > 0 ? bsearch(t, list->at, (size_t)list->count, sizeof *t, compare) : NULL;
    return same && same->first_offset == t->first_offset;
}

int ctl_open_txn_abort(const ctl_open_txn *t) {
    wire_request q = ctl_request(WIRE_WRITE_MARKERS);
    wire_count(&q, 1);
    wire_i64(&q, t->producer);
    wire_i16(&q, t->epoch);
    wire_i8(&q, 0); /* abort */
    wire_count(&q, 1);
    wire_text(&q, t->topic);
    wire_count(&q, 1);
    wire_i32(&q, t->partition);
    wire_end(&q);
    wire_i32(&q, t->coordinator_epoch < 0 ? 0 : t->coordinator_epoch);
    wire_end(&q);
    wire_end(&q);
    wire_answer a = ctl_ask(t->leader, &q);
    if (wire_get_count(&a) != 1) return RD_KAFKA_RESP_ERR_UNKNOWN;
    wire_get_i64(&a); /* the producer */
    if (wire_get_count(&a) != 1) return RD_KAFKA_RESP_ERR_UNKNOWN;
    wire_get_text(&a); /* the topic */
    if (wire_get_count(&a) != 1) return RD_KAFKA_RESP_ERR_UNKNOWN;
    wire_get_i32(&a); /* the partition */
    return wire_get_i16(&a);
}
