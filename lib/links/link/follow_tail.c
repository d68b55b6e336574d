/* Finds a source that has rewritten its tail under the same leader epoch, as a single broker may after a power cut.
 *
 * Such a broker has restarted, so one comparison for each connection is enough. A source without ids or epochs needs one
 * after each interruption. A batch that is deleted or unreadable proves nothing, and the state records that (L21).
 *
 * Owner: the link's shard. */
#include "links/link/follow_tail.h"

#include "broker/protocol/stored_form.h"
#include "links/link/follow_copy.h"
#include "platform/base/backoff.h"

enum { FETCH_BYTES = 128 << 10, FETCH_PARTITIONS = 256, VERSION_MIN = 5, VERSION_BY_NAME = 12 };
enum { FAILURES_MAX = 5, READ_WAIT_MS = 2000, FETCH_WAIT_MS = 500, TIMEOUT_MAX_MS = 240000 };

typedef struct follow_reading {
    cnk_service_task task;
    cnk_service_scan scan;
    follower *follower; /* NULL: it has stopped */
} follow_reading;

/* Counts a failure. Returns false if it was the last one, and the comparison is given up. */
static bool try_again(follower *f, const char *where) {
    if (++f->tail.failures < FAILURES_MAX) return true;
    cnk_link_log(f->source->link, true,
                 "partition %d of topic %s goes on without comparing its last batch, which cannot be read %s",
                 (int)f->name.partition, f->name.topic, where);
    return false;
}

/* ---- the copy's batch ----------------------------------------------------------------------------------------------- */

/* A batch reader would pass over markers. This parses only the header, which may lie in two slices. */
static bool read_header(const cnk_fetch_part *part, cnk_batch *ret_batch) {
    uint8_t header[CNK_BATCH_HEADER_BYTES];
    cnk_slices all = {.slices = part->slices};
    for (size_t i = 0; i < part->slice_count; i++) all.left += part->slices[i].iov_len;
    const size_t len = all.left;
    if (len < sizeof header) return false;
    cnk_slices_copy(&all, header, sizeof header);
    const int rc = cnk_batch_parse(header, len, ret_batch);
    ret_batch->data = NULL;
    return rc == 0;
}

static void take_read(follower *f, const cnk_service_scan *scan) {
    cnk_batch b = {0};
    const bool found = !scan->error && !scan->deleted && read_header(&scan->part, &b);
    f->tail.reading = NULL;
    if (!found && !scan->deleted && try_again(f, "here")) return;
    f->tail.batch = found && b.base_offset + b.last_offset_delta == scan->offset ? b : (cnk_batch){0};
    f->tail.end = scan->offset + 1;
    f->tail.failures = 0;
}

static void on_read(cnk_service_task *task) {
    follow_reading *r = CNK_CONTAINER(task, follow_reading, task);
    if (r->follower) take_read(r->follower, &r->scan);
    cnk_service_scan_end(&r->scan);
    cnk_service_task_close(task);
    cnk_free(r);
}

/* The log's batches before `from` may be the aborts of a skip, which the source never had. */
bool cnk_follow_tail_load(follower *f) {
    const cnk_link *link = f->source->link;
    const int64_t end = cnk_log_end(cnk_follow_log(f));
    if (f->tail.end == end || end <= f->state.from) return true;
    if (f->tail.reading || cnk_log_high_watermark(cnk_follow_log(f)) < end) return false;
    follow_reading *r = cnk_calloc(1, sizeof *r);
    if (!r || cnk_service_task_open(&r->task, link->shard, link->calls_open) != 0) {
        cnk_free(r);
        return false;
    }
    r->follower = f;
    r->scan = (cnk_service_scan){.context = link->context,
                                 .route = {.topic_id = f->worker->topic_id, .partition = f->name.partition},
                                 .offset = end - 1,
                                 .local_end = INT64_MAX,
                                 .bytes = CNK_BATCH_HEADER_BYTES,
                                 .wait_ms = READ_WAIT_MS,
                                 .uncommitted = true,
                                 .uncounted = true};
    f->tail.reading = r;
    cnk_service_read(&r->task, &r->scan, on_read);
    return false;
}

void cnk_follow_tail_stop(follower *f) {
    if (!f->tail.reading) return;
    f->tail.reading->follower = NULL;
    cnk_service_task_cancel(&f->tail.reading->task);
}

/* ---- the source's batch --------------------------------------------------------------------------------------------- */

static void go_on(follower *f) {
    if (f->state.was_missing) {
        f->state.was_missing = false;
        cnk_follow_copy_save(f);
    }

    f->tail.connection = f->fetcher->connection;
    f->tail.failures = 0;
    cnk_follow_move(f, FOLLOW_IN_FETCH);
}

static void take_incomparable(follower *f) {
    const int64_t end = cnk_follow_next_offset(f);
    if (f->state.was_missing) {
        f->state.unverified_end = end;
        cnk_follow_copy_stop(f, FOLLOW_STOP_RECREATED, end);
        return;
    }

    if (f->state.unverified_end != end && f->state.unverified_end != -end) {
        f->state.unverified_end = end;
        cnk_follow_copy_save(f);
    }
    go_on(f);
}

/* At `from`, the copy has just begun or skipped, so it has no batch that the source's records must continue. */
void cnk_follow_tail_check(follower *f) {
    const int64_t position = cnk_follow_next_offset(f);
    const bool has_batch = f->tail.batch.len > 0 && f->tail.end == position;
    const bool begins = position == 0 || (position == f->state.from && !has_batch && !f->state.was_missing);

    if (begins || f->tail.connection == f->fetcher->connection)
        go_on(f);
    else if (has_batch)
        cnk_follow_move(f, FOLLOW_IN_TAIL);
    else
        take_incomparable(f);
}

/* Each partition asks for the size of its batch. A larger batch comes once it is a response's first (KIP-74). */
int cnk_follow_tail_send(follow_fetcher *fetcher) {
    follow_source *s = fetcher->source;
    cnk_fetch_request request;
    cnk_kafka_stored_fetch_init(&request);
    cnk_fetch_request_fetch_partition *part = cnk_arena_alloc(&s->arena, FETCH_PARTITIONS * sizeof *part);
    request.topics.items = cnk_arena_alloc(&s->arena, FETCH_PARTITIONS * sizeof *request.topics.items);
    if (!part || !request.topics.items) return CHRONIK_ENOMEM;
    request.max_wait_ms = FETCH_WAIT_MS;
    request.min_bytes = 1;
    request.max_bytes = 0;
    for (follower *f; request.topics.count < FETCH_PARTITIONS && request.max_bytes < FETCH_BYTES &&
                      (f = cnk_follow_first(fetcher, FOLLOW_IN_TAIL)) != NULL;
         part++) {
        *part = (cnk_fetch_request_fetch_partition){.partition = f->name.partition,
                                                    .current_leader_epoch = f->leader_epoch,
                                                    .fetch_offset = f->tail.end - 1,
                                                    .last_fetched_epoch = -1,
                                                    .log_start_offset = -1,
                                                    .partition_max_bytes = (int32_t)f->tail.batch.len,
                                                    .high_watermark = INT64_MAX};
        request.topics.items[request.topics.count++] =
            (cnk_fetch_request_fetch_topic){.topic = cnk_kafka_string_of(f->name.topic), .partitions = {part, 1}};
        request.max_bytes += part->partition_max_bytes;
        cnk_follow_move(f, FOLLOW_IN_ASKED);
    }
    (void)cnk_link_throttle(s->link, (uint64_t)request.max_bytes); /* the next fetches pay for it */
    fetcher->call.version_min = VERSION_MIN;
    fetcher->call.version_max = VERSION_BY_NAME;
    fetcher->call.timeout_ms = (uint32_t)cnk_backoff(CNK_KCLIENT_TIMEOUT_MS, s->timeouts, TIMEOUT_MAX_MS);
    cnk_kclient_send(s->link->client, &fetcher->call, &cnk_fetch_request_message, &request);
    return 0;
}

/* Returns false if the follower stays in ASKED. The next fetch finds out why an offset is out of range. */
static bool take_partition(follower *f, const cnk_fetch_response_partition_data *p) {
    const follow_likeness likeness =
        p->error_code == 0 && p->records.len > 0
            ? cnk_follow_step_compare(&f->tail.batch, p->records.data, (size_t)p->records.len)
            : FOLLOW_UNTOLD;
    if (likeness == FOLLOW_ALIKE) {
        go_on(f);
    } else if (likeness == FOLLOW_INCOMPARABLE || p->error_code == CNK_KAFKA_OFFSET_OUT_OF_RANGE) {
        take_incomparable(f);
    } else if (likeness == FOLLOW_REWRITTEN) {
        cnk_follow_copy_diverged(f, f->tail.end - 1);
    } else if (p->error_code != 0 && p->error_code != CNK_KAFKA_CORRUPT_MESSAGE) {
        cnk_follow_refused(f, "Fetch", p->error_code, "Read");
    } else if (p->error_code == 0 && p->high_watermark < f->tail.end) {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING, "The source's high watermark is behind the copy");
        cnk_follow_rest_in_doubt(f);
    }
    return f->phase != FOLLOW_IN_ASKED;
}

/* A quota, or another partition's batch, may have kept a batch out of the response. So only its first partition can fail. */
void cnk_follow_tail_answered(follow_fetcher *fetcher) {
    const cnk_fetch_response *response = fetcher->call.response;
    bool is_excused = response->throttle_time_ms > 0;
    for (int32_t t = 0; t < response->responses.count; t++) {
        const cnk_fetch_response_fetchable_topic_response *topic = &response->responses.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const cnk_fetch_response_partition_data *p = &topic->partitions.items[i];
            follower *f = cnk_follow_find(fetcher, FOLLOW_IN_ASKED, topic->topic, NULL, p->partition_index);
            if (f) is_excused |= take_partition(f, p);
        }
    }
    for (follower *f; (f = cnk_follow_first(fetcher, FOLLOW_IN_ASKED)) != NULL; is_excused = true) {
        if (response->error_code != 0)
            cnk_follow_refused(f, "Fetch", response->error_code, "Read");
        else if (is_excused || try_again(f, "at the source"))
            cnk_follow_move(f, FOLLOW_IN_TAIL);
        else
            take_incomparable(f);
    }
}
