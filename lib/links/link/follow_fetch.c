/* One Fetch for all partitions of a fetcher, READ_UNCOMMITTED, in a session (KIP-227).
 *
 * A request and its response name only the partitions that have moved. The next request leaves when the batches are in the
 * WAL's memory, so it overlaps their sync. Its size grows while responses are full and quick, so idle fetchers take little
 * of the node's buffers. A partition leaves the session by beginning a new one without it.
 *
 * Owner: the link's shard. */
#include "links/link/follow_fetch.h"

#include "broker/protocol/stored_form.h"
#include "links/link/follow_copy.h"
#include "platform/base/backoff.h"

enum { FETCH_BYTES_MIN = 128 << 10, FETCH_BYTES_MAX = 8 << 20, THROTTLED_FETCHES_PER_SECOND = 4 };
enum { VERSION_MIN = 5, VERSION_BY_ID = 13 };
enum {
    WAIT_MS = 500,          /* of the source, for records */
    SLOW_MS = 4000,         /* a response that takes longer makes the next one smaller */
    SWEEP_MS = 100,         /* between two visits of the partitions that responses leave out */
    PAUSE_MS = 20,          /* after an early response without records, and while buffers lack */
    YIELD_MS = 2,           /* lets the others through the throttle first */
    NAME_TRUSTED_MS = 1000, /* after a longer pause, a name may be another topic's */
    TIMEOUT_MAX_MS = 900000 /* for one large batch on a slow network, as when forwarding */
};

static uint32_t bytes_to_ask(const follow_fetcher *fetcher) {
    const uint64_t rate = fetcher->source->link->settings.bytes_per_second;
    const uint64_t share = rate / THROTTLED_FETCHES_PER_SECOND + 1;
    const uint32_t bytes = fetcher->fetch_bytes > FETCH_BYTES_MIN ? fetcher->fetch_bytes : FETCH_BYTES_MIN;
    return rate > 0 && share < bytes ? (uint32_t)share : bytes;
}

/* Returns 0 and takes the buffer, or returns when to try again. */
static uint64_t admit(follow_fetcher *fetcher) {
    const cnk_link *link = fetcher->source->link;
    const uint64_t now_ns = cnk_follow_now_ns(fetcher->source);
    const int64_t throttle_ms = cnk_link_throttle(link, 0);
    if (throttle_ms > 0) return now_ns + (uint64_t)(throttle_ms < WAIT_MS ? throttle_ms : WAIT_MS) * FOLLOW_MS;
    if (fetcher->yields) fetcher->next_fetch_ns = now_ns + YIELD_MS * FOLLOW_MS;
    fetcher->yields = false;
    if (now_ns < fetcher->next_fetch_ns) return fetcher->next_fetch_ns;
    if (fetcher->by_name && now_ns > fetcher->answered_ns + NAME_TRUSTED_MS * FOLLOW_MS) {
        for (follow_phase phase = FOLLOW_IN_FETCH; phase <= FOLLOW_IN_SESSION; phase++)
            for (follower *f; (f = cnk_follow_first(fetcher, phase)) != NULL;) cnk_follow_move(f, FOLLOW_IN_LEADER);
        fetcher->by_name = false;
        return now_ns;
    }
    if (!cnk_link_buffer_take(link, bytes_to_ask(fetcher))) {
        fetcher->fetch_bytes /= 2;
        return now_ns + PAUSE_MS * FOLLOW_MS;
    }
    fetcher->taken_bytes = bytes_to_ask(fetcher);
    return 0;
}

static void add_partition(cnk_fetch_request *request, cnk_fetch_request_fetch_partition *part, const follower *f) {
    cnk_fetch_request_fetch_topic *topics = request->topics.items;
    if (request->topics.count == 0 || strcmp(topics[request->topics.count - 1].topic.data, f->name.topic) != 0)
        topics[request->topics.count++] =
            (cnk_fetch_request_fetch_topic){cnk_kafka_string_of(f->name.topic), f->id.topic, {part, 0}};
    topics[request->topics.count - 1].partitions.count++;
    *part = (cnk_fetch_request_fetch_partition){.partition = f->name.partition,
                                                .current_leader_epoch = f->leader_epoch,
                                                .fetch_offset = cnk_follow_next_offset(f),
                                                .last_fetched_epoch = -1,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = FETCH_BYTES_MAX,
                                                .high_watermark = INT64_MAX};
}

/* Those that have just had records come last, so each gets its turn without a session, too. */
static int add_partitions(follow_fetcher *fetcher, cnk_fetch_request *request) {
    cnk_list *session = &fetcher->queues[FOLLOW_IN_SESSION];
    const cnk_list *before = request->session_epoch == 0 ? session : session->prev;
    size_t count = 1;
    for (follower *f; (f = cnk_follow_first(fetcher, FOLLOW_IN_FETCH)) != NULL;) cnk_follow_move(f, FOLLOW_IN_SESSION);
    for (const cnk_list *it = before->next; it != session; it = it->next) count++;
    cnk_fetch_request_fetch_partition *parts = cnk_arena_alloc(&fetcher->source->arena, count * sizeof *parts);
    request->topics.items = cnk_arena_alloc(&fetcher->source->arena, count * sizeof *request->topics.items);
    if (!parts || !request->topics.items) return CHRONIK_ENOMEM;
    for (cnk_list *it = before->next; it != session; it = it->next) {
        const follower *f = CNK_CONTAINER(it, follower, node);
        add_partition(request, parts++, f);
        if (f->worker->state != CNK_LINK_FOLLOWING) request->max_wait_ms = 0;
    }
    return 0;
}

int cnk_follow_fetch_send(follow_fetcher *fetcher) {
    const follow_source *s = fetcher->source;
    const uint64_t later_ns = admit(fetcher);
    if (later_ns != 0) {
        cnk_follow_wake(fetcher, later_ns);
        return 0;
    }
    if (fetcher->session_outdated) fetcher->session_epoch = 0;
    fetcher->session_outdated = false;
    cnk_fetch_request request;
    cnk_kafka_stored_fetch_init(&request);
    request.max_wait_ms = WAIT_MS;
    request.min_bytes = 1;
    request.max_bytes = (int32_t)fetcher->taken_bytes;
    request.session_id = fetcher->session_id;
    request.session_epoch = fetcher->session_epoch;
    if (add_partitions(fetcher, &request) != 0) return CHRONIK_ENOMEM;
    fetcher->sent = (follow_time){cnk_follow_now_ns(s), cnk_shard_wall_ms(s->link->shard)};
    fetcher->call.version_min = VERSION_MIN;
    fetcher->call.version_max = s->by_id.count == s->by_name.count ? VERSION_BY_ID : VERSION_BY_ID - 1;
    fetcher->call.timeout_ms = (uint32_t)cnk_backoff(CNK_KCLIENT_TIMEOUT_MS, s->timeouts, TIMEOUT_MAX_MS);
    cnk_kclient_send(s->link->client, &fetcher->call, &cnk_fetch_request_message, &request);
    return 0;
}

/* ---- the response --------------------------------------------------------------------------------------------------- */

static void take_partition(follower *f, const cnk_fetch_response_partition_data *p, bool is_first) {
    if (p->error_code == CNK_KAFKA_OFFSET_OUT_OF_RANGE && f->begun) {
        f->out_of_range = true;
        cnk_follow_move(f, FOLLOW_IN_LEADER);
    } else if (p->error_code == CNK_KAFKA_CORRUPT_MESSAGE) {
        cnk_follow_copy_damaged(f, cnk_follow_next_offset(f) + 1);
    } else if (p->error_code) {
        cnk_follow_refused(f, "Fetch", p->error_code, "Read");
    } else if (p->high_watermark < 0 || p->high_watermark >= FOLLOW_OFFSET_MAX) {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING, "The source's high watermark is not between 0 and 2^48");
        cnk_follow_rest(f);
    } else {
        f->fetched = (follow_fetched){.data = p->records.data,
                                      .len = p->records.len > 0 ? (size_t)p->records.len : 0,
                                      .high_watermark = p->high_watermark,
                                      .leader_epoch = f->leader_epoch,
                                      .owes_batch = is_first,
                                      .keys = p->aborted_transactions.items,
                                      .key_count = p->aborted_transactions.count};
        const int64_t position = cnk_follow_next_offset(f);
        cnk_follow_copy_begin(f, p->log_start_offset, p->last_stable_offset);
        if (f->phase == FOLLOW_IN_FETCH && cnk_follow_next_offset(f) == position) cnk_follow_move(f, FOLLOW_IN_SESSION);
    }
}

/* Returns the bytes of records. */
static uint64_t take_partitions(follow_fetcher *fetcher, const cnk_fetch_response *response) {
    uint64_t bytes = 0;
    for (int32_t t = 0; t < response->responses.count; t++) {
        const cnk_fetch_response_fetchable_topic_response *topic = &response->responses.items[t];
        const cnk_uuid *id = fetcher->by_name ? NULL : &topic->topic_id;
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const cnk_fetch_response_partition_data *p = &topic->partitions.items[i];
            follower *f = cnk_follow_find(fetcher, FOLLOW_IN_SESSION, topic->topic, id, p->partition_index);
            if (f) take_partition(f, p, bytes == 0);
            if (p->records.len > 0) bytes += (uint64_t)p->records.len;
        }
    }
    return bytes;
}

static void take_error(follow_fetcher *fetcher, int16_t code) {
    const bool had_session = fetcher->session_id != 0;
    fetcher->session_id = fetcher->session_epoch = 0;
    for (follower *f; !had_session && (f = cnk_follow_first(fetcher, FOLLOW_IN_SESSION)) != NULL;)
        cnk_follow_refused(f, "Fetch", code, "Read");
}

/* In a session, the source leaves out a partition whose end has not moved. */
static void sweep(follow_fetcher *fetcher) {
    if (fetcher->sent.ns < fetcher->swept_ns + SWEEP_MS * FOLLOW_MS) return;
    fetcher->swept_ns = fetcher->sent.ns;
    CNK_LIST_EACH (it, &fetcher->queues[FOLLOW_IN_SESSION]) {
        follower *f = CNK_CONTAINER(it, follower, node);
        if (f->worker->state == CNK_LINK_FOLLOWING) cnk_follow_copy_unchanged(f);
    }
}

static void pace(follow_fetcher *fetcher, uint64_t bytes) {
    const bool is_slow = fetcher->answered_ns > fetcher->sent.ns + SLOW_MS * FOLLOW_MS;
    const uint64_t wanted = is_slow ? bytes / 2 : bytes * 4;
    fetcher->fetch_bytes = wanted < FETCH_BYTES_MAX ? (uint32_t)wanted : FETCH_BYTES_MAX;
    if (!is_slow) fetcher->source->timeouts = 0;
    if (!cnk_follow_first(fetcher, FOLLOW_IN_FETCH) && !cnk_follow_first(fetcher, FOLLOW_IN_HELD))
        fetcher->next_fetch_ns = fetcher->sent.ns + PAUSE_MS * FOLLOW_MS;
    const int64_t throttle_ms = cnk_link_throttle(fetcher->source->link, bytes);
    fetcher->yields = throttle_ms > 0 && bytes > 0;
}

void cnk_follow_fetch_answered(follow_fetcher *fetcher) {
    const cnk_fetch_response *response = fetcher->call.response;
    fetcher->answered_ns = cnk_follow_now_ns(fetcher->source);
    fetcher->by_name = fetcher->call.version < VERSION_BY_ID;
    if (response->error_code) {
        take_error(fetcher, response->error_code);
        return;
    }
    const uint64_t bytes = take_partitions(fetcher, response);
    /* A quota empties a response, whatever has moved. */
    const bool is_withheld = response->throttle_time_ms > 0 && response->responses.count == 0;
    if (bytes == 0 && response->throttle_time_ms == 0) fetcher->drained_ns = fetcher->answered_ns;
    if (fetcher->session_epoch > 0 && !is_withheld) sweep(fetcher);
    fetcher->session_epoch = response->session_id == 0 || is_withheld ? 0 : fetcher->session_epoch % INT32_MAX + 1;
    fetcher->session_id = response->session_id;
    pace(fetcher, bytes);
    if (cnk_follow_first(fetcher, FOLLOW_IN_HELD)) fetcher->kept = cnk_kclient_keep(fetcher->source->link->client);
}

void cnk_follow_fetch_release(follow_fetcher *fetcher) {
    cnk_kclient_response_free(fetcher->kept);
    cnk_link_buffer_give(fetcher->source->link, fetcher->taken_bytes);
    fetcher->kept = NULL;
    fetcher->taken_bytes = 0;
}
