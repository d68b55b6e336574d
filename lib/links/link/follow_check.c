/* Finds out whether, and from where, a partition may be fetched: Metadata, OffsetForLeaderEpoch (KIP-320) and ListOffsets.
 *
 * A broker's metadata may be old. So `gone` and `overtaken` are asked again and again, and end by themselves if they were
 * wrong. Only a leader of the newest known epoch can make a copy `diverged`.
 *
 * Owner: the link's shard. */
#include "links/link/follow_check.h"

#include <inttypes.h>
#include <stdlib.h>

#include "links/link/follow_copy.h"
#include "links/link/follow_tail.h"

enum { LATEST = -1, EARLIEST = -2, CONSUMER = -1 };
enum { MISSES_MAX = 7 }; /* some seconds, in which all brokers hear of a new partition */
enum { METADATA_VERSION_MIN = 4, LIST_OFFSETS_VERSION_MIN = 2, LIST_OFFSETS_VERSION_MAX = 7, EPOCH_VERSION_MIN = 2 };

typedef struct sorted { /* by topic */
    follower **at;
    size_t count;
} sorted;

static int by_topic(const void *a, const void *b) {
    const follow_key *x = &(*(follower *const *)a)->name, *y = &(*(follower *const *)b)->name;
    const int order = strcmp(x->topic, y->topic);
    return order ? order : x->partition - y->partition;
}

static bool begins_topic(sorted all, size_t i) {
    return i == 0 || strcmp(all.at[i - 1]->name.topic, all.at[i]->name.topic) != 0;
}

static int32_t last_epoch(const follower *f) {
    return cnk_follow_state_epoch(&f->state, cnk_log_end(cnk_follow_log(f)));
}

/* ---- offsets -------------------------------------------------------------------------------------------------------- */

static void ask_offset(follower *f, int64_t question) {
    f->question = question;
    cnk_follow_move(f, FOLLOW_IN_OFFSET);
}

static int64_t start_ms(const follower *f) { return cnk_follow_mark_start_ms(cnk_follow_topic(f), f->name.partition); }

static void after_epoch(follower *f) {
    if (f->begun && !f->out_of_range)
        cnk_follow_tail_check(f);
    else
        ask_offset(f, !f->begun && start_ms(f) >= 0 ? LATEST : EARLIEST);
}

static int send_offsets(follow_fetcher *fetcher, sorted all) {
    cnk_arena *arena = &fetcher->source->arena;
    cnk_list_offsets_request request = {.replica_id = CONSUMER};
    cnk_list_offsets_request_list_offsets_partition *parts = cnk_arena_alloc(arena, all.count * sizeof *parts);
    request.topics.items = cnk_arena_alloc(arena, all.count * sizeof *request.topics.items);
    if (!parts || !request.topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < all.count; i++) {
        const follower *f = all.at[i];
        if (begins_topic(all, i))
            request.topics.items[request.topics.count++] =
                (cnk_list_offsets_request_list_offsets_topic){cnk_kafka_string_of(f->name.topic), {&parts[i], 0}};
        request.topics.items[request.topics.count - 1].partitions.count++;
        parts[i] = (cnk_list_offsets_request_list_offsets_partition){.partition_index = f->name.partition,
                                                                     .current_leader_epoch = f->leader_epoch,
                                                                     .timestamp = f->question,
                                                                     .max_num_offsets = 1};
    }
    fetcher->call.version_min = LIST_OFFSETS_VERSION_MIN;
    fetcher->call.version_max = LIST_OFFSETS_VERSION_MAX;
    cnk_kclient_send(fetcher->source->link->client, &fetcher->call, &cnk_list_offsets_request_message, &request);
    return 0;
}

/* The end is asked before the time. If no record is that new, the copy begins at that end, and misses none. */
static void take_start(follower *f, int64_t offset) {
    if (offset >= 0 && (f->question < 0 || offset < f->state.from)) f->state.first = f->state.from = offset;
    if (f->question == LATEST)
        ask_offset(f, start_ms(f));
    else
        cnk_follow_move(f, FOLLOW_IN_FETCH);
}

static void take_range(follower *f, int64_t offset) {
    const int64_t position = cnk_follow_next_offset(f);
    if (f->question == EARLIEST && offset <= position) {
        ask_offset(f, LATEST);
    } else if (f->question == EARLIEST && cnk_follow_copy_joins_pass(f, offset)) {
        cnk_follow_rest(f);
    } else if (f->question == EARLIEST) {
        f->skip_to = offset;
        cnk_link_worker_say(f->worker, CNK_LINK_OVERTAKEN,
                            "The source has deleted the offsets %" PRId64 " to %" PRId64
                            " before they were copied. Leave them out with 'chronik-ctl link skip'",
                            position, offset - 1);
        cnk_follow_rest(f);
    } else if (offset < position) {
        cnk_follow_copy_diverged(f, offset);
    } else {
        cnk_follow_refused(f, "Fetch", CNK_KAFKA_OFFSET_OUT_OF_RANGE, "Read");
    }
}

static void take_offsets(follow_fetcher *fetcher) {
    const cnk_list_offsets_response *response = fetcher->call.response;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const cnk_list_offsets_response_list_offsets_topic_response *topic = &response->topics.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const cnk_list_offsets_response_list_offsets_partition_response *p = &topic->partitions.items[i];
            follower *f = cnk_follow_find(fetcher, FOLLOW_IN_ASKED, topic->name, NULL, p->partition_index);
            if (f && p->error_code)
                cnk_follow_refused(f, "ListOffsets", p->error_code, "Describe");
            else if (f && p->offset < FOLLOW_OFFSET_MAX && (p->offset >= 0 || f->question >= 0))
                (f->begun ? take_range : take_start)(f, p->offset);
        }
    }
}

/* ---- epochs --------------------------------------------------------------------------------------------------------- */

static int send_epochs(follow_fetcher *fetcher, sorted all) {
    cnk_arena *arena = &fetcher->source->arena;
    cnk_offset_for_leader_epoch_request request = {.replica_id = CONSUMER};
    cnk_offset_for_leader_epoch_request_offset_for_leader_partition *parts =
        cnk_arena_alloc(arena, all.count * sizeof *parts);
    request.topics.items = cnk_arena_alloc(arena, all.count * sizeof *request.topics.items);
    if (!parts || !request.topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < all.count; i++) {
        const follower *f = all.at[i];
        if (begins_topic(all, i))
            request.topics.items[request.topics.count++] =
                (cnk_offset_for_leader_epoch_request_offset_for_leader_topic){cnk_kafka_string_of(f->name.topic),
                                                                              {&parts[i], 0}};
        request.topics.items[request.topics.count - 1].partitions.count++;
        parts[i].partition = f->name.partition;
        parts[i].current_leader_epoch = f->leader_epoch;
        parts[i].leader_epoch = last_epoch(f);
    }
    fetcher->call.version_min = EPOCH_VERSION_MIN;
    cnk_kclient_send(fetcher->source->link->client, &fetcher->call, &cnk_offset_for_leader_epoch_request_message,
                     &request);
    return 0;
}

static void take_epoch(follower *f, const cnk_offset_for_leader_epoch_response_epoch_end_offset *p) {
    const int64_t end = cnk_log_end(cnk_follow_log(f));
    const bool has_epoch = p->leader_epoch == last_epoch(f) && p->end_offset >= end;
    if (p->error_code) {
        cnk_follow_refused(f, "OffsetForLeaderEpoch", p->error_code, "Describe");
    } else if (has_epoch) {
        after_epoch(f);
    } else if (p->leader_epoch < 0 || p->end_offset < 0) {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING,
                            "The source does not know its leader epoch %d, which the copy's last record has. If this "
                            "lasts, it has lost records. " FOLLOW_COPY_AGAIN,
                            (int)last_epoch(f));
        cnk_follow_rest_in_doubt(f);
    } else {
        cnk_follow_copy_diverged(f, p->end_offset < end ? p->end_offset : end - 1);
    }
}

static void take_epochs(follow_fetcher *fetcher) {
    const cnk_offset_for_leader_epoch_response *response = fetcher->call.response;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const cnk_offset_for_leader_epoch_response_offset_for_leader_topic_result *topic = &response->topics.items[t];
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            const cnk_offset_for_leader_epoch_response_epoch_end_offset *p = &topic->partitions.items[i];
            follower *f = cnk_follow_find(fetcher, FOLLOW_IN_ASKED, topic->topic, NULL, p->partition);
            if (f) take_epoch(f, p);
        }
    }
}

/* ---- leaders -------------------------------------------------------------------------------------------------------- */

static int send_metadata(follow_source *s, cnk_kclient_call *call, sorted all) {
    cnk_metadata_request request = {.allow_auto_topic_creation = false};
    request.topics.items = cnk_arena_alloc(&s->arena, all.count * sizeof *request.topics.items);
    if (!request.topics.items) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < all.count; i++)
        if (begins_topic(all, i))
            request.topics.items[request.topics.count++] =
                (cnk_metadata_request_metadata_request_topic){.name = cnk_kafka_string_of(all.at[i]->name.topic)};
    call->version_min = METADATA_VERSION_MIN;
    cnk_kclient_send(s->link->client, call, &cnk_metadata_request_message, &request);
    return 0;
}

static void gone(follower *f, const char *why) {
    cnk_link_worker_say(f->worker, CNK_LINK_GONE, "%s", why);
    cnk_follow_rest(f);
}

static void take_missing(follower *f) {
    if (cnk_uuid_is_zero(&f->id.topic) && f->begun && !f->state.was_missing) {
        f->state.was_missing = true;
        cnk_follow_copy_save(f);
    }

    gone(f, "The source has deleted the topic. The copy stays, and alone has its records. Promote it with --force");
}

/* Without ids or epochs, the topic or its log may have been replaced while the connection stayed open. */
static void begin_checks(follower *f, const cnk_kclient_topic *topic) {
    const int epoch_version = cnk_kclient_version(f->source->link->client, f->fetcher->node, f->fetcher->call.lane,
                                                  &cnk_offset_for_leader_epoch_request_message);
    f->has_ids = !cnk_uuid_is_zero(&f->id.topic) && !cnk_uuid_is_zero(&topic->id);
    f->has_epochs = f->leader_epoch >= 0 && epoch_version >= EPOCH_VERSION_MIN;
    f->source_stable = -1;
    if (!f->has_ids || !f->has_epochs) f->tail.connection = 0;

    if (f->has_epochs && last_epoch(f) >= 0)
        cnk_follow_move(f, FOLLOW_IN_EPOCH);
    else
        after_epoch(f);
}

static void take_leader(follower *f, const cnk_kclient_topic *topic) {
    const cnk_kclient_partition *p = &topic->partitions[f->name.partition];
    if (p->leader < 0 || (p->leader != f->fetcher->node && f->fetcher->node != CNK_KCLIENT_ANY_NODE)) {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING, "The partition has no leader at the source");
        cnk_follow_rest(f);
    } else if (p->leader != f->fetcher->node) {
        cnk_follow_assign(f, p->leader);
    } else if (p->leader_epoch < f->state.leader_epoch) {
        cnk_link_worker_say(f->worker, CNK_LINK_WAITING,
                            "The source's leader epoch has gone back from %d to %d. If this lasts, the source was "
                            "restored. " FOLLOW_COPY_AGAIN,
                            (int)f->state.leader_epoch, (int)p->leader_epoch);
        cnk_follow_rest_in_doubt(f);
    } else {
        f->leader_epoch = p->leader_epoch;
        f->misses = 0;
        begin_checks(f, topic);
    }
}

static void take_topic(follower *f) {
    const cnk_kclient *client = f->source->link->client;
    const cnk_kclient_topic *topic = cnk_kclient_topic_find(client, f->name.topic);
    if (!cnk_follow_mark_is_cluster(cnk_follow_topic(f), client))
        gone(f, "Another cluster answers than the one that the topic was copied from. Check the link's "
                "bootstrap.servers. " FOLLOW_COPY_AGAIN);
    else if (topic && topic->error && topic->error != CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        cnk_follow_refused(f, "Metadata", topic->error, "Read");
    else if (topic && !topic->error && !cnk_follow_mark_is_topic(cnk_follow_topic(f), &topic->id))
        gone(f, "The source has deleted the topic, and made another of its name. " FOLLOW_COPY_AGAIN);
    else if (topic && !topic->error && f->name.partition < topic->partition_count)
        take_leader(f, topic);
    else if (++f->misses < MISSES_MAX)
        cnk_follow_refused(f, "Metadata", CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "Read");
    else
        take_missing(f);
}

static void on_audited(cnk_kclient_call *call) {
    follow_source *s = call->arg;
    follower *f;
    for (size_t it = 0; call->status == 0 && (f = cnk_map_next(&s->by_name, &it)) != NULL;) {
        const cnk_kclient_topic *topic = cnk_kclient_topic_find(s->link->client, f->name.topic);
        if (f->phase != FOLLOW_IN_SESSION || !topic || f->name.partition >= topic->partition_count) continue;
        if (topic->partitions[f->name.partition].leader_epoch > f->leader_epoch ||
            !cnk_follow_mark_is_topic(cnk_follow_topic(f), &topic->id))
            cnk_follow_rest(f);
    }
}

void cnk_follow_check_audit(follow_source *s) {
    sorted all = {cnk_arena_alloc(&s->arena, s->by_name.count * sizeof(follower *)), 0};
    follower *f;
    for (size_t it = 0; all.at && (f = cnk_map_next(&s->by_name, &it)) != NULL;)
        if (f->phase == FOLLOW_IN_SESSION) all.at[all.count++] = f;
    if (all.count == 0 || cnk_kclient_busy(&s->audit)) return;
    qsort(all.at, all.count, sizeof(follower *), by_topic);
    s->audit = (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .done = on_audited, .arg = s};
    (void)send_metadata(s, &s->audit, all); /* the next audit tries again */
}

/* ---- a request ------------------------------------------------------------------------------------------------------ */

int cnk_follow_check_send(follow_fetcher *fetcher) {
    follow_source *s = fetcher->source;
    sorted all = {cnk_arena_alloc(&s->arena, s->by_name.count * sizeof(follower *)), 0};
    if (!all.at) return CHRONIK_ENOMEM;
    for (follower *f; (f = cnk_follow_first(fetcher, fetcher->asked)) != NULL;) {
        all.at[all.count++] = f;
        cnk_follow_move(f, FOLLOW_IN_ASKED);
    }
    qsort(all.at, all.count, sizeof(follower *), by_topic);
    if (fetcher->asked == FOLLOW_IN_LEADER) return send_metadata(s, &fetcher->call, all);
    return fetcher->asked == FOLLOW_IN_EPOCH ? send_epochs(fetcher, all) : send_offsets(fetcher, all);
}

void cnk_follow_check_answered(follow_fetcher *fetcher) {
    if (fetcher->asked == FOLLOW_IN_EPOCH)
        take_epochs(fetcher);
    else if (fetcher->asked == FOLLOW_IN_OFFSET)
        take_offsets(fetcher);
    else
        for (follower *f; (f = cnk_follow_first(fetcher, FOLLOW_IN_ASKED)) != NULL;) take_topic(f);
    cnk_follow_fail(fetcher, FOLLOW_IN_ASKED, CNK_LINK_WAITING,
                    "The source's response has no offset for the partition");
}
