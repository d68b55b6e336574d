/* Brings the jobs of the open claim to the target, once (Y5 to Y8).
 *
 *     a new claim ─────────────────────────► bodies ─► lease ─► produce ─┬─ stored, or refused at the first try ─► DONE
 *     an inherited one ─► search the target ───▲                         │
 *                              ▲──────────── the outcome is in doubt ────┘
 *
 * A refusal says nothing about an earlier try. So a claim in doubt is given up only when no try can arrive any more, and the
 * target has neither its copies nor its key. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/schedule/runner.h"
#include "broker/shard/problems.h"
#include "platform/base/assert.h"
#include "replication/meta/promotion.h"
#include "storage/log/copy_tag.h"

enum { LEASE_LEFT_MIN_MS = 1000, DOUBT_MS = 2 * CNK_SCHEDULE_CALL_MS };

void cnk_schedule_copy_free(cnk_scheduler *s) {
    cnk_free(s->copy.at);
    s->copy.at = NULL;
    s->copy.count = 0;
}

static void search_again(cnk_scheduler *s) {
    s->copy.searching = 0;
    s->copy.search_end = -1;
}

static void doubt(cnk_scheduler *s) {
    s->copy.doubt_ms = cnk_schedule_loop_ms(s) + DOUBT_MS;
    search_again(s);
}

static cnk_schedule_delivery *delivery_of(const cnk_scheduler *s, int32_t partition) {
    const ptrdiff_t i = cnk_schedule_place_of(&s->state.claim, partition);
    CNK_ASSERT(i >= 0);
    return &s->copy.at[i];
}

static cnk_schedule_job *job_at(const cnk_scheduler *s, size_t n) {
    return cnk_schedule_job_by_number(&s->state.jobs, s->state.claim.jobs[n].offset);
}

static int take_up(cnk_scheduler *s) {
    const cnk_schedule_command *claim = &s->state.claim;
    cnk_schedule_copy_free(s);
    s->copy.at = cnk_calloc(claim->place_count + 1, sizeof *s->copy.at);
    if (!s->copy.at) return CHRONIK_ENOMEM;

    s->copy.claim_offset = s->state.claim_offset;
    s->copy.count = s->copy.searching = claim->place_count;
    s->copy.doubt_ms = 0;
    s->copy.is_refused = s->copy.is_target_gone = false;
    if (s->state.claim_offset != s->claims.own_offset) doubt(s);

    for (size_t n = 0; n < claim->job_count; n++) delivery_of(s, claim->jobs[n].partition)->jobs++;
    for (size_t i = 0; i < claim->place_count; i++) {
        s->copy.at[i].searched = claim->places[i].offset;
        if (s->copy.at[i].jobs == 0) s->copy.at[i].end = -1;
    }
    return 0;
}

static void void_undecided(cnk_scheduler *s) {
    for (size_t i = 0; i < s->copy.count; i++)
        if (s->copy.at[i].end == 0) s->copy.at[i].end = -1;
}

static void report_repeat(cnk_scheduler *s, const char *reason) {
    cnk_shard_problem(s->task.shard, CNK_PROBLEM_SCHEDULE_LOSS, s->name,
                      "%zu records of topic %s may reach topic %s twice, such as the one at offset %" PRId64
                      ". Their copy was interrupted, and the target %s",
                      s->state.claim.job_count, s->name, s->target, s->state.claim.jobs[0].offset, reason);
}

/* ---- the search ------------------------------------------------------------------------------------------------- */

/* A mirror has another id than the topic that the claim names. */
static cnk_route searched_route(const cnk_scheduler *s) {
    return (cnk_route){.topic = cnk_text_of(s->copy.is_target_gone ? s->target : NULL),
                       .topic_id = s->state.claim.target,
                       .partition = s->state.claim.places[s->copy.searching].partition};
}

static void on_search_end(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (t->error == 0) {
        s->copy.search_end = s->offset_part.offset;
    } else if (t->error == CHRONIK_EUNKNOWNTOPICID && !s->copy.is_target_gone) {
        s->copy.is_target_gone = true;
    } else if (t->error == CHRONIK_EUNKNOWNTOPIC && s->copy.is_target_gone) {
        s->copy.search_end = 0;
    } else {
        cnk_schedule_target_failed(s, t->error, NULL);
    }
    cnk_schedule_turn(t);
}

/* A batch is stored whole, so one copy stands for all of its partition. */
static void on_searched(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    cnk_schedule_delivery *d = &s->copy.at[s->copy.searching];
    if (t->error != 0 || s->read.next == d->searched) {
        cnk_schedule_target_failed(s, t->error != 0 ? t->error : CHRONIK_ETIMEDOUT, NULL);
        s->copy.search_end = -1;
        cnk_schedule_turn(t);
        return;
    }

    for (size_t i = 0; i < s->read.count; i++) {
        const cnk_schedule_item *item = &s->read.items[i];
        const int64_t number = item->kind == CNK_SCHEDULE_HOLE ? -1 : cnk_schedule_origin_of(&item->record, s->name);
        const cnk_schedule_job *job = cnk_schedule_job_by_number(&s->state.jobs, number);
        if (job && job->stage == CNK_JOB_CLAIMED) d->end = item->end;
    }

    if (s->read.scan.deleted) report_repeat(s, "has deleted the records that would tell");
    d->searched = s->read.next;
    cnk_schedule_turn(t);
}

static bool search(cnk_scheduler *s) {
    for (; s->copy.searching < s->copy.count; s->copy.searching++, s->copy.search_end = -1) {
        const cnk_schedule_delivery *d = &s->copy.at[s->copy.searching];
        if (d->end != 0) continue;

        if (s->copy.search_end < 0) {
            s->offset_part =
                (cnk_list_offsets_part){.route = searched_route(s), .leader_epoch = -1, .timestamp = CNK_OFFSET_LATEST};
            s->offsets = (cnk_list_offsets){
                .context = cnk_schedule_target_context(s), .current = true, .parts = &s->offset_part, .part_count = 1};
            cnk_service_list_offsets(&s->task, &s->offsets, on_search_end);
            return true;
        }
        if (d->searched < s->copy.search_end) {
            s->read.scan = (cnk_service_scan){.context = *cnk_schedule_target_context(s),
                                              .route = searched_route(s),
                                              .offset = d->searched,
                                              .bytes = CNK_SCHEDULE_BATCH_BYTES,
                                              .uncommitted = true};
            cnk_schedule_read(&s->task, &s->read, on_searched);
            return true;
        }
    }
    return false;
}

/* ---- the lease -------------------------------------------------------------------------------------------------- */

static void on_confirmed(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    if (t->error == 0)
        s->copy.lease_ms = s->copy.asked_ms + CNK_SCHEDULE_CALL_MS;
    else
        cnk_schedule_fail(s, t->error, "confirm that it leads");
    cnk_schedule_turn(t);
}

static void renew_lease(cnk_scheduler *s) {
    s->copy.asked_ms = cnk_schedule_loop_ms(s);
    s->context = (cnk_context){0};
    s->offset_part = (cnk_list_offsets_part){
        .route = {.topic_id = s->topic_id}, .leader_epoch = s->epoch, .timestamp = CNK_OFFSET_LATEST};
    s->offsets = (cnk_list_offsets){.context = &s->context, .current = true, .parts = &s->offset_part, .part_count = 1};
    cnk_service_list_offsets(&s->task, &s->offsets, on_confirmed);
}

/* ---- producing -------------------------------------------------------------------------------------------------- */

static bool blames_records(int error) {
    return error == CHRONIK_EMESSAGETOOLARGE || error == CHRONIK_EINVALIDRECORD || error == CHRONIK_ECORRUPTMESSAGE ||
           error == CHRONIK_EBOMB;
}

/* Marks the records at fault. If the target names none, smaller claims find them. */
static void blame(cnk_scheduler *s, const cnk_produce_part *part, size_t jobs) {
    const cnk_schedule_command *claim = &s->state.claim;
    snprintf(s->refusal, sizeof s->refusal, "%.200s",
             part->error_text ? part->error_text : chronik_strerror(part->error));
    if (jobs > 1 && part->fault_count == 0) s->claims.jobs_max = (claim->job_count + 3) / 4;

    int32_t record = 0;
    uint32_t fault = 0;
    for (size_t n = 0; n < claim->job_count; n++) {
        if (claim->jobs[n].partition != part->route.partition) continue;

        while (fault < part->fault_count && part->faults[fault].record < record) fault++;
        job_at(s, n)->is_refused = jobs == 1 || (fault < part->fault_count && part->faults[fault].record == record);
        record++;
    }
}

static void take_outcome(cnk_scheduler *s, const cnk_produce_part *part) {
    cnk_schedule_delivery *d = delivery_of(s, part->route.partition);
    const bool is_first_try = s->copy.doubt_ms == 0;

    if (part->error == 0) {
        d->end = part->base_offset + (int64_t)d->jobs;
        if (cnk_uuid_equal(&s->to.id, &s->state.claim.target)) cnk_schedule_note_end(s, part->route.partition, d->end);
    } else if (s->produce.only_looks) {
        if (part->error == CHRONIK_ENOTFOUND) d->end = -1;
    } else if (!part->may_be_stored) {
        s->copy.is_refused = !is_first_try;
        if (is_first_try) d->end = -1;
        if (is_first_try && blames_records(part->error)) blame(s, part, d->jobs);
    }
}

static void on_produced(cnk_service_task *t) {
    cnk_scheduler *s = cnk_scheduler_of(t);
    const cnk_produce_part *failed = NULL;
    bool is_open = false;

    for (size_t i = 0; i < s->produce.part_count; i++) {
        const cnk_produce_part *part = &s->produce.parts[i];
        take_outcome(s, part);
        if (part->error != 0 && part->error != CHRONIK_ENOTFOUND && !blames_records(part->error)) failed = part;
        is_open |= part->error != 0 && part->may_be_stored;
    }

    if (is_open && !s->produce.only_looks) doubt(s);
    if (s->copy.doubt_ms != 0) search_again(s);
    if (failed || (t->error != 0 && s->produce.only_looks))
        cnk_schedule_target_failed(s, failed ? failed->error : t->error, failed ? failed->error_text : NULL);
    else
        s->target_retry.pause_ms = 0;
    if (t->error == 0 && s->claims.jobs_max < CNK_SCHEDULE_CLAIM_JOBS_MAX)
        s->claims.jobs_max += s->claims.jobs_max / 2 + 1;

    for (size_t i = 0; i < s->produce.part_count; i++) cnk_free(s->produce.parts[i].faults);
    for (size_t i = 0; i < s->copy.count; i++) cnk_writer_free(&s->copy.at[i].batch);
    cnk_free(s->produce.parts);
    cnk_schedule_turn(t);
}

/* A look for the key needs a batch that any topic accepts. */
static int build_batches(cnk_scheduler *s, bool only_looks) {
    const cnk_schedule_command *claim = &s->state.claim;
    int rc = 0;
    for (size_t i = 0; i < s->copy.count; i++) {
        cnk_schedule_delivery *d = &s->copy.at[i];
        cnk_batch_builder_init(&d->builder, 0, 0, 0);
        cnk_writer_growing(&d->batch, 0);
        if (rc == 0 && d->end == 0 && only_looks)
            rc = cnk_batch_builder_add(&d->builder,
                                       &(cnk_record_spec){.timestamp = s->now_ms + s->doubted_ms, .key = ""});
    }

    for (size_t n = 0; rc == 0 && !only_looks && n < claim->job_count; n++) {
        cnk_schedule_delivery *d = delivery_of(s, claim->jobs[n].partition);
        const cnk_schedule_job *job = job_at(s, n);
        if (d->end == 0)
            rc = cnk_schedule_add_copy(&d->builder, cnk_schedule_body_of(&s->state.jobs, job), s->name, job->number,
                                       job->due_ms, s->now_ms + s->doubted_ms);
    }

    for (size_t i = 0; i < s->copy.count; i++) {
        cnk_schedule_delivery *d = &s->copy.at[i];
        if (rc == 0 && d->end == 0) rc = cnk_batch_builder_finish(&d->builder, &d->batch);
        cnk_batch_builder_free(&d->builder);
    }
    return rc;
}

static void produce(cnk_scheduler *s, bool only_looks) {
    const cnk_schedule_command *claim = &s->state.claim;
    cnk_produce_part *parts = cnk_calloc(s->copy.count, sizeof *parts);
    const int rc = parts ? build_batches(s, only_looks) : CHRONIK_ENOMEM;
    if (rc != 0) {
        for (size_t i = 0; i < s->copy.count; i++) cnk_writer_free(&s->copy.at[i].batch);
        cnk_free(parts);
        cnk_schedule_fail(s, rc, "build the copies");
        cnk_service_sleep(&s->task, 0, cnk_schedule_turn);
        return;
    }

    s->context = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER, .deadline_ns = (uint64_t)s->copy.lease_ms * 1000000};
    s->produce = (cnk_produce){.context = &s->context,
                               .acks = -1,
                               .timeout_ms = CNK_SCHEDULE_CALL_MS,
                               .version = CNK_PRODUCE_VERSION_INTERNAL,
                               .key = (uint64_t)claim->value,
                               .key_tag = CNK_LOG_COPY_TAG,
                               .only_looks = only_looks,
                               .list_faults = true,
                               .parts = parts};
    for (size_t i = 0; i < s->copy.count; i++)
        if (s->copy.at[i].end == 0)
            parts[s->produce.part_count++] =
                (cnk_produce_part){.route = {.topic_id = claim->target, .partition = claim->places[i].partition},
                                   .data = s->copy.at[i].batch.data,
                                   .len = (uint32_t)s->copy.at[i].batch.len};
    cnk_service_produce(&s->task, &s->produce, on_produced);
}

/* ---- the end of a claim ----------------------------------------------------------------------------------------- */

static void count_copies(cnk_scheduler *s) {
    cnk_shard *shard = s->task.shard;
    for (size_t n = 0; n < s->state.claim.job_count; n++) {
        const int64_t due_ms = job_at(s, n)->due_ms;
        if (delivery_of(s, s->state.claim.jobs[n].partition)->end < 0) continue;

        cnk_counter_add(&shard->schedule->stats.scheduled_copies, 1);
        if (due_ms > 0 && due_ms <= s->now_ms)
            cnk_latency_add(&shard->schedule->stats.schedule_lateness, (uint64_t)(s->now_ms - due_ms) * 1000000);
    }
}

static void on_done(cnk_service_task *t) {
    if (t->error == 0) count_copies(cnk_scheduler_of(t));
}

static void append_done(cnk_scheduler *s) {
    cnk_schedule_command done = {.target = s->state.claim.target,
                                 .value = s->state.claim_offset,
                                 .places = cnk_calloc(s->copy.count + 1, sizeof *done.places)};
    for (size_t i = 0; done.places && i < s->copy.count; i++) {
        CNK_ASSERT(s->copy.at[i].end != 0);
        if (s->copy.at[i].end > 0)
            done.places[done.place_count++] =
                (cnk_schedule_pair){s->state.claim.places[i].partition, s->copy.at[i].end};
    }

    if (done.places)
        cnk_schedule_append_command(s, CNK_SCHEDULE_DONE, &done, on_done);
    else
        cnk_schedule_append(s, CHRONIK_ENOMEM, NULL);
    cnk_schedule_command_free(&done);
}

static bool is_decided(const cnk_scheduler *s) {
    for (size_t i = 0; i < s->copy.count; i++)
        if (s->copy.at[i].end == 0) return false;
    return true;
}

/* The search has found nothing. Decides the claim if its target is gone, and reports where the search proves too little. */
static void judge_search(cnk_scheduler *s, const cnk_meta_topic *target) {
    const bool is_key_expired = s->now_ms - s->state.claim_ms > CNK_LOG_KEY_KEPT_S * INT64_C(1000);
    if (s->copy.is_target_gone) {
        if (!target || cnk_meta_promotion_end(target, 0) < 0) report_repeat(s, "has been deleted since");
        void_undecided(s);
    } else if (target && target->settings.compact && is_key_expired) {
        report_repeat(s, "may have compacted them since");
    }
}

/* The clock may have gone back since the claim, or another leader may have made it. */
static bool is_early(cnk_scheduler *s) {
    int64_t due_ms = s->now_ms;
    for (size_t n = 0; n < s->state.claim.job_count; n++)
        if (job_at(s, n)->due_ms > due_ms) due_ms = job_at(s, n)->due_ms;
    if (due_ms == s->now_ms) return false;

    if (due_ms - s->now_ms < DOUBT_MS) cnk_schedule_wake_at(s, cnk_schedule_loop_ms(s) + (due_ms - s->now_ms));
    return true;
}

static bool send(cnk_scheduler *s, bool may_write) {
    const int64_t loop_ms = cnk_schedule_loop_ms(s);
    const bool only_looks = !may_write || s->copy.is_refused;
    if (only_looks && loop_ms < s->copy.doubt_ms) {
        cnk_schedule_wake_at(s, s->copy.doubt_ms);
        return false;
    }

    for (size_t n = 0; !only_looks && n < s->state.claim.job_count; n++) {
        if (cnk_schedule_body_of(&s->state.jobs, job_at(s, n))) continue;
        cnk_schedule_read_body(s, job_at(s, n));
        return true;
    }

    if (s->copy.lease_ms - loop_ms < LEASE_LEFT_MIN_MS)
        renew_lease(s);
    else
        produce(s, only_looks);
    return true;
}

bool cnk_schedule_copy(cnk_scheduler *s, const cnk_meta_topic *target) {
    CNK_ASSERT(s->state.has_claim);
    const cnk_meta_topic *named = cnk_meta_topic_by_name(s->task.shard->image, s->target, strlen(s->target));
    if (named && named->settings.link == CNK_TOPIC_FOLLOWING) return false; /* the copies may still come */

    if ((!s->copy.at || s->copy.claim_offset != s->state.claim_offset) && take_up(s) != 0) {
        cnk_schedule_append(s, CHRONIK_ENOMEM, NULL);
        return true;
    }
    if (search(s)) return true;

    const bool may_write = target && !is_early(s);
    if (!may_write && s->copy.doubt_ms == 0) void_undecided(s);
    if (s->copy.doubt_ms != 0 && !is_decided(s)) judge_search(s, named);
    if (!is_decided(s)) return send(s, may_write);

    append_done(s);
    return true;
}
