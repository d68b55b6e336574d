/* A locked offset without a record is a GAP. A record that cannot be read or printed is released, so it uses up its own
 * attempts and stops no others. All other failures leave the jobs UNTAKEN, which costs no attempt (J8). */
#include "http/gateway/jobs_print.h"

#include "platform/base/json_writer.h"
#include "platform/base/mem.h"

enum { DECOMPRESSED_MAX = 256 << 20 }; /* of one batch */

int cnk_gateway_jobs_init(cnk_gateway_jobs *jobs, size_t most) {
    jobs->capacity = most;
    jobs->at = cnk_malloc(most * sizeof *jobs->at);
    jobs->acks = cnk_malloc(most * sizeof *jobs->acks);
    return jobs->at && jobs->acks ? 0 : CHRONIK_ENOMEM;
}

void cnk_gateway_jobs_set(cnk_gateway_jobs *jobs, const cnk_share_part *part) {
    jobs->count = jobs->next = jobs->printed = 0;
    jobs->receipt.topic_id = part->route.topic_id;
    jobs->receipt.partition = part->route.partition;
    for (const cnk_share_acquired *a = part->acquired; a < part->acquired + part->acquired_count; a++)
        for (int64_t offset = a->first; offset <= a->last && jobs->count < jobs->capacity; offset++)
            jobs->at[jobs->count++] = (cnk_gateway_job){offset, a->deliveries, CNK_ACK_UNTAKEN};
    cnk_log_batch_reader_set(&jobs->reader, part->slices, part->slice_count, 0, INT64_MAX);
}

void cnk_gateway_jobs_end_reading(cnk_gateway_jobs *jobs) {
    if (jobs->has_batch) cnk_records_close(&jobs->records);
    jobs->has_batch = jobs->has_record = false;
    cnk_log_batch_reader_free(&jobs->reader);
    jobs->reader = (cnk_log_batch_reader){0};
    cnk_gateway_printer_end(&jobs->printer);
}

void cnk_gateway_jobs_free(cnk_gateway_jobs *jobs) {
    cnk_gateway_jobs_end_reading(jobs);
    cnk_free(jobs->at);
    cnk_free(jobs->acks);
}

/* ---- printing --------------------------------------------------------------------------------------------------- */

/* Gives this fate to the next jobs, up to the offset `last`. */
static void pass(cnk_gateway_jobs *jobs, int64_t last, uint8_t fate) {
    for (; jobs->next < jobs->count && jobs->at[jobs->next].offset <= last; jobs->next++)
        jobs->at[jobs->next].fate = fate;
}

/* Takes one step towards the next record. Returns 0 or ENOMEM. */
static int read_on(cnk_gateway_jobs *jobs) {
    const cnk_batch *batch = &jobs->reader.batch;
    int rc;
    if (jobs->has_batch) {
        rc = cnk_records_next(&jobs->records, &jobs->record);
        jobs->has_batch = jobs->has_record = rc == 1;
        if (rc != 1) cnk_records_close(&jobs->records);
    } else if ((rc = cnk_log_batch_reader_batch(&jobs->reader)) == 1) {
        rc = cnk_records_open(batch, DECOMPRESSED_MAX, &jobs->records);
        jobs->has_batch = rc == 0;
    } else if (rc != CHRONIK_ENOMEM) {
        pass(jobs, INT64_MAX, rc == 0 ? CNK_ACK_GAP : CNK_ACK_RELEASE);
        return 0;
    }
    if (rc == CHRONIK_ENOMEM) return rc;
    if (rc < 0) pass(jobs, batch->base_offset + batch->last_offset_delta, CNK_ACK_RELEASE);
    return 0;
}

/* On failure, the writer is as it was. */
static int print_job(cnk_gateway_jobs *jobs, const cnk_gateway_job *job, cnk_writer *to) {
    const size_t before = to->len;
    char receipt[CNK_GATEWAY_RECEIPT_LEN];
    jobs->receipt.offset = job->offset;
    cnk_gateway_receipt_format(&jobs->receipt, jobs->owner, receipt);
    cnk_json_object(to, NULL);
    cnk_json_text(to, "receipt", (cnk_text){receipt, sizeof receipt});
    cnk_json_int(to, "deliveries", job->deliveries);
    int rc = cnk_gateway_printer_put(&jobs->printer, to, jobs->receipt.partition, &jobs->record);
    cnk_json_object_end(to);
    if (rc == 0) rc = to->error;
    if (rc == 0) return 0;
    to->len = before;
    to->error = 0;
    return rc;
}

/* Prints the record if it is a job. */
static int take_record(cnk_gateway_jobs *jobs, cnk_writer *to) {
    const int64_t offset = jobs->record.offset;
    pass(jobs, offset - 1, CNK_ACK_GAP);
    if (jobs->next < jobs->count && jobs->at[jobs->next].offset == offset) {
        const int rc = print_job(jobs, &jobs->at[jobs->next], to);
        if (rc != 0 && (rc != CHRONIK_ETOOLARGE || jobs->printed > 0)) return rc;
        pass(jobs, offset, rc == 0 ? CNK_GATEWAY_JOB_PRINTED : CNK_ACK_RELEASE);
        jobs->printed += rc == 0;
    }
    jobs->has_record = false;
    return 0;
}

int cnk_gateway_jobs_print(cnk_gateway_jobs *jobs, cnk_writer *to) {
    int rc = 0;
    while (rc == 0 && jobs->next < jobs->count && to->len < CNK_GATEWAY_JOBS_BYTES_FULL)
        rc = jobs->has_record ? take_record(jobs, to) : read_on(jobs);
    return rc;
}

/* ---- settling --------------------------------------------------------------------------------------------------- */

size_t cnk_gateway_jobs_settle(cnk_gateway_jobs *jobs, bool gone) {
    size_t count = 0;
    for (cnk_gateway_job *job = jobs->at; job < jobs->at + jobs->count; job++) {
        const uint8_t type = gone && job->fate == CNK_GATEWAY_JOB_PRINTED ? CNK_ACK_UNTAKEN : job->fate;
        if (type >= CNK_ACK_TYPES) continue;
        job->fate = CNK_GATEWAY_JOB_SETTLED;
        if (count > 0 && jobs->acks[count - 1].last + 1 == job->offset && jobs->acks[count - 1].type == type)
            jobs->acks[count - 1].last++;
        else
            jobs->acks[count++] = (cnk_share_ack){.first = job->offset, .last = job->offset, .type = type};
    }
    return count;
}
