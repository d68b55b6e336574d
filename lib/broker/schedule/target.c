/* The scheduler's view of its target: whether it takes records, the ends of its partitions, and the losses of both logs (Y11). */
#include <inttypes.h>
#include <stdio.h>

#include "broker/schedule/runner.h"
#include "broker/shard/problems.h"
#include "platform/base/offset_gap.h"
#include "replication/meta/promotion.h"
#include "replication/meta/schedule_topic.h"

enum { ENDS_FRESH_MS = 10000 }; /* a search begins at such an end, so it must not be far back */

const cnk_meta_topic *cnk_schedule_target(cnk_scheduler *s) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(s->task.shard->image, s->target, strlen(s->target));
    const char *why = cnk_meta_schedule_target_obstacle(cnk_text_of(s->target), topic);
    if (why) snprintf(s->blocked, sizeof s->blocked, "topic %s %s", s->target, why + strlen(CNK_SCHEDULE_THE_TARGET));

    const bool retries = s->target_retry.pause_ms > 0 || s->log_retry.pause_ms > 0;
    if (!why && (!retries || cnk_schedule_late_ms(s) < 0)) s->blocked[0] = 0;
    return why ? NULL : topic;
}

const cnk_context *cnk_schedule_target_context(cnk_scheduler *s) {
    const uint64_t deadline_ns = cnk_shard_now_ns(s->task.shard) + CNK_SCHEDULE_CALL_MS * UINT64_C(1000000);
    s->context = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = deadline_ns};
    return &s->context;
}

/* ---- ends ------------------------------------------------------------------------------------------------------- */

static void audit_again(cnk_scheduler *s) {
    s->to.is_audited = false;
    s->to.audited = 0;
    cnk_schedule_command_free(&s->to.lost);
}

/* An end that has leapt shows a recovery of the target. */
void cnk_schedule_note_end(cnk_scheduler *s, int32_t partition, int64_t end) {
    if (partition >= s->to.count) return;

    if (end - s->to.at[partition].end >= CNK_OFFSET_GAP / 2) audit_again(s);
    s->to.at[partition].end = end;
}

/* So does a new leader, perhaps. An idle scheduler would not see the leap. */
static void on_new_leader(cnk_forward_pause *pause) {
    cnk_scheduler *s = CNK_CONTAINER(pause, cnk_schedule_partition, new_leader)->scheduler;
    s->to.has_new_leader = true;
    cnk_service_task_wake(&s->task, 0);
}

void cnk_schedule_target_free(cnk_scheduler *s) {
    for (int32_t i = 0; i < s->to.count; i++) cnk_request_forward_pause_clear(&s->to.at[i].new_leader);
    cnk_free(s->to.at);
    s->to.at = NULL;
    s->to.count = 0;
    s->to.stale_ms = 0;
    audit_again(s);
}

static void on_ends(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (t->error != 0) {
        cnk_schedule_target_failed(s, t->error, NULL);
    } else {
        for (int32_t i = 0; i < s->to.count; i++) cnk_schedule_note_end(s, i, s->offsets.parts[i].offset);
        s->to.stale_ms = cnk_schedule_loop_ms(s) + ENDS_FRESH_MS;
    }

    cnk_free(s->offsets.parts);
    cnk_schedule_turn(t);
}

bool cnk_schedule_learn_ends(cnk_scheduler *s, const cnk_meta_topic *target) {
    const size_t count = (size_t)target->partition_count;
    if (!cnk_uuid_equal(&s->to.id, &target->id) || s->to.count != target->partition_count) {
        cnk_schedule_target_free(s);
        s->to.at = cnk_calloc(count, sizeof *s->to.at);
        s->to.count = s->to.at ? target->partition_count : 0;
        s->to.id = target->id;
    }
    if (cnk_schedule_loop_ms(s) < s->to.stale_ms) return false;

    cnk_list_offsets_part *parts = s->to.at ? cnk_calloc(count, sizeof *parts) : NULL;
    if (!parts) {
        cnk_schedule_fail(s, CHRONIK_ENOMEM, "ask its target");
        cnk_service_sleep(&s->task, 0, cnk_schedule_turn);
        return true;
    }

    for (int32_t i = 0; i < s->to.count; i++) {
        cnk_schedule_partition *p = &s->to.at[i];
        p->scheduler = s;
        p->route =
            (cnk_route){.topic_id = target->id, .partition = i, .leader = cnk_leader_of(target->partitions[i].leader)};
        p->new_leader.over = on_new_leader;
        (void)cnk_request_forward_await_leader(s->task.shard, &p->new_leader, &p->route); /* fails only at a stop */
        parts[i] = (cnk_list_offsets_part){.route = p->route, .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST};
    }
    s->offsets = (cnk_list_offsets){.context = cnk_schedule_target_context(s), .parts = parts, .part_count = count};
    cnk_service_list_offsets(&s->task, &s->offsets, on_ends);
    return true;
}

/* ---- losses ----------------------------------------------------------------------------------------------------- */

bool cnk_schedule_report_hole(cnk_scheduler *s) {
    if (s->state.hole_end == 0) return false;

    cnk_shard_problem(s->task.shard, CNK_PROBLEM_SCHEDULE_LOSS, s->name,
                      "topic %s lacks its records from offset %" PRId64 " to %" PRId64
                      ". Records that were scheduled there are lost, those that were cancelled there are copied, and "
                      "those that were copied meanwhile reach topic %s again",
                      s->name, s->state.hole_first, s->state.hole_end - 1, s->target);
    cnk_schedule_append_command(s, CNK_SCHEDULE_LOST, &(cnk_schedule_command){.value = s->state.hole_end}, NULL);
    return true;
}

/* The report comes before the LOST record, so a crash may repeat it, but never skips it. */
static int note_loss(cnk_scheduler *s, int64_t first) {
    cnk_schedule_command *lost = &s->to.lost;
    if (!lost->places) lost->places = cnk_calloc((size_t)s->to.count, sizeof *lost->places);
    if (!lost->places) return CHRONIK_ENOMEM;

    lost->target = s->state.copied_to;
    lost->places[lost->place_count++] = (cnk_schedule_pair){(int32_t)s->to.audited, first};
    cnk_shard_problem(s->task.shard, CNK_PROBLEM_SCHEDULE_LOSS, s->name,
                      "partition %zu of topic %s has lost copies from offset %" PRId64
                      " on. Topic %s copies them again, unless it has trimmed them, or their keys were used again",
                      s->to.audited, s->target, first, s->name);
    return 0;
}

static void on_probed(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    const cnk_schedule_item *item = s->read.count > 0 && !s->read.scan.deleted ? &s->read.items[0] : NULL;
    const bool is_gap = item && item->kind == CNK_SCHEDULE_HOLE && item->end - item->record.offset == CNK_OFFSET_GAP;

    int rc = t->error;
    if (rc == 0 && s->read.next == s->read.scan.offset) rc = CHRONIK_ETIMEDOUT;
    if (rc == 0 && is_gap && item->record.offset <= s->read.scan.offset) rc = note_loss(s, item->record.offset);

    if (rc == 0)
        s->to.audited++;
    else
        cnk_schedule_target_failed(s, rc, NULL);
    cnk_schedule_turn(t);
}

static void on_lost_appended(cnk_service_task *t) { audit_again(cnk_scheduler_of(t)); }

/* Returns 0 if the partition is audited, or CNK_DONE if a read has begun, or an error. A mirror has another id than its source,
 * and the same offsets. A forced promotion leaves a gap, as a recovery does. */
static int audit_partition(cnk_scheduler *s, const cnk_meta_topic *target, int32_t partition) {
    const int64_t copied_end = s->state.copied_ends[partition], end = s->to.at[partition].end;
    const bool is_same = cnk_uuid_equal(&s->state.copied_to, &target->id);
    const int64_t promoted_end = is_same ? -1 : cnk_meta_promotion_end(target, partition);
    if (copied_end == 0 || (!is_same && promoted_end < 0)) return 0;

    if (!is_same && !cnk_meta_promotion_of(target).forced)
        return promoted_end < copied_end ? note_loss(s, promoted_end) : 0;
    if (!is_same && end - promoted_end < CNK_OFFSET_GAP) {
        s->to.stale_ms = 0;
        return CHRONIK_EAGAIN; /* its promotion is under way */
    }
    if (end < CNK_OFFSET_GAP || end < copied_end) return 0;

    s->read.scan = (cnk_service_scan){.context = *cnk_schedule_target_context(s),
                                      .route = {.topic_id = target->id, .partition = partition},
                                      .offset = copied_end - 1,
                                      .bytes = 1,
                                      .uncommitted = true};
    cnk_schedule_read(&s->task, &s->read, on_probed);
    return CNK_DONE;
}

bool cnk_schedule_audit(cnk_scheduler *s, const cnk_meta_topic *target) {
    if (s->to.has_new_leader || !cnk_uuid_equal(&s->to.id, &target->id)) {
        s->to.has_new_leader = false;
        s->to.stale_ms = 0;
        audit_again(s);
    }
    if (s->to.is_audited || s->state.copied_count == 0) return false;
    if (cnk_schedule_learn_ends(s, target)) return true;

    for (; s->to.audited < s->state.copied_count && s->to.audited < (size_t)s->to.count; s->to.audited++) {
        const int rc = audit_partition(s, target, (int32_t)s->to.audited);
        if (rc < 0) {
            cnk_schedule_target_failed(s, rc, NULL);
            cnk_service_sleep(&s->task, 0, cnk_schedule_turn);
        }
        if (rc != 0) return true;
    }

    s->to.is_audited = s->to.lost.place_count == 0;
    if (!s->to.is_audited) cnk_schedule_append_command(s, CNK_SCHEDULE_LOST, &s->to.lost, on_lost_appended);
    return !s->to.is_audited;
}
