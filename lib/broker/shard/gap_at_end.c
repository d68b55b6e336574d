/* Some loaders of tables, such as Faust's, wait for the record before a partition's end offset. They hang if a recovery or
 * compaction has left none there. Only a read or a round of compaction shows that, so these report it here.
 *
 * The list ends a note by itself after a while. So a timer raises it again for as long as the partition's end stays.
 *
 * Owner: the shard's thread. */
#include "broker/shard/gap_at_end.h"

#include <stdio.h>

#include "broker/shard/problems.h"

#define LOOK_NS UINT64_C(4000000000)

static void look_later(cnk_shard *shard);

static const cnk_meta_topic *compacted_topic_of(const cnk_partition *p) {
    const cnk_meta_topic *topic =
        cnk_partition_has_replica(p) ? cnk_meta_topic_by_id(p->shard->image, &p->topic_id) : NULL;
    return topic && topic->settings.compact && !topic->internal ? topic : NULL;
}

/* Raises or ends the partition's note. Returns whether it stays. */
static bool update(cnk_partition *p) {
    const cnk_meta_topic *topic = compacted_topic_of(p);
    if (topic == NULL) return false;

    char subject[CNK_TOPIC_NAME_MAX + 16];
    snprintf(subject, sizeof subject, "%s-%d", topic->name, (int)p->number);

    const cnk_log *log = cnk_replica_log(p->replica);
    if (cnk_log_high_watermark(log) != p->gap_at_end || cnk_log_start(log) >= p->gap_at_end) {
        cnk_shard_problem_clear(p->shard, CNK_PROBLEM_GAP_AT_END, subject);
        return false;
    }

    cnk_shard_problem(p->shard, CNK_PROBLEM_GAP_AT_END, subject,
                      "partition %d of topic %s has no record at its last offset, %lld. A consumer that waits for that "
                      "record hangs, as Faust does",
                      (int)p->number, topic->name, (long long)(p->gap_at_end - 1));
    return true;
}

static void on_look(cnk_deadline *deadline) {
    cnk_shard *shard = CNK_CONTAINER(deadline, cnk_shard, gap_at_end_look);
    cnk_partition *p;
    bool has_notes = false;

    for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;) {
        if (p->gap_at_end > 0 && !update(p)) p->gap_at_end = 0;
        has_notes |= p->gap_at_end > 0;
    }

    if (has_notes) look_later(shard);
}

/* Without memory for the timer, the note ends early. */
static void look_later(cnk_shard *shard) {
    if (shard->gap_at_end_look.slot != 0 || shard->stopping) return;

    shard->gap_at_end_look.fire = on_look;
    (void)cnk_shard_deadline_set(shard, &shard->gap_at_end_look, cnk_shard_now_ns(shard) + LOOK_NS);
}

void cnk_shard_gap_at_end_found(cnk_partition *p) {
    const int64_t end = cnk_log_high_watermark(cnk_replica_log(p->replica));
    if (p->gap_at_end == end || p->shard->broker->options.problems == NULL) return;

    p->gap_at_end = end;
    if (update(p))
        look_later(p->shard);
    else
        p->gap_at_end = 0;
}
