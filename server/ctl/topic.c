#include "topic.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "client.h"
#include "deletion.h"
#include "link.h"
#include "options.h"
#include "partition.h"
#include "preview.h"
#include "print.h"
#include "schedule.h"
#include "properties.h"
#include "retention.h"
#include "undo.h"
#include "common/text.h"

enum { ADMIN_MS = 30000 };

void ctl_topic_result(ctl_change *const *changes, int count, cnk_kafka_string name, int error,
                      cnk_kafka_string message) {
    for (int i = 0; i < count; i++)
        if (strcmp(changes[i]->name, ctl_chars(name)) == 0) ctl_change_end(changes[i], error, message);
}

/* ---- create ------------------------------------------------------------------------------------------------------- */

static void add_new_topic(const ctl *c, cnk_create_topics_request *q, const char *name) {
    const char *word;
    CTL_PUSH(q->topics, .name = ctl_string(name),
             .num_partitions = (int32_t)ctl_number(c, CTL_PARTITIONS, -1, 1, 1000000),
             .replication_factor = (int16_t)ctl_number(c, CTL_REPLICAS, -1, 1, 1000));
    for (int it = 0; (word = ctl_next(c, CTL_CONFIG, &it));) {
        const char *option, *value;
        ctl_config_split(word, &option, &value);
        CTL_PUSH(CTL_LAST(q->topics).configs, .name = ctl_string(option), .value = ctl_string(value));
    }
}

/* Until all partitions have a leader, so that the next command finds them. */
static void wait_until_served(const ctl *c) {
    int64_t began = 0;
    for (bool served = false; !served;) {
        const ctl_topics topics = ctl_topics_of(c->words, c->count);
        served = true;
        for (int t = 0; t < topics.count; t++) {
            served &= topics.topics[t].count > 0;
            for (int p = 0; p < topics.topics[t].count; p++) served &= topics.topics[t].partitions[p].leader >= 0;
        }
        if (!served && !ctl_again(RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, &began)) {
            ctl_note("the topic is made, but not all of its partitions have a leader yet");
            return;
        }
    }
}

static void try_create(int32_t node, ctl_change *const *changes, int count) {
    cnk_create_topics_request q = {.timeout_ms = ADMIN_MS};
    for (int i = 0; i < count; i++) add_new_topic(changes[i]->data, &q, changes[i]->name);

    const cnk_create_topics_response *a = CTL_ASK(create_topics, node, &q);
    CTL_EACH (t, a->topics) ctl_topic_result(changes, count, t->name, t->error_code, t->error_message);
}

static bool lacks(const ctl_topics *topics, const char *name) {
    for (int i = 0; i < topics->count; i++)
        if (strcmp(topics->topics[i].name, name) == 0)
            return topics->topics[i].error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
    return false;
}

int ctl_topic_create(const ctl *c) {
    int failed = 0;
    const char *word;
    for (int it = 0; (word = ctl_next(c, CTL_CONFIG, &it));)
        if (ctl_retention_lacks_unit(word)) ctl_note("%s", ctl_retention_lacks_unit(word));
    const ctl_topics before = ctl_topics_of(c->words, c->count);
    ctl_change *changes = ctl_alloc((size_t)c->count, sizeof *changes);
    for (int i = 0; i < c->count; i++) changes[i] = (ctl_change){.name = c->words[i], .data = c};
    ctl_ask_controller(try_create, changes, c->count);
    for (int i = 0; i < c->count; i++) {
        const char *name = changes[i].name, *message = changes[i].message;
        const int error = changes[i].error;
        if (!error || (error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS && ctl_value(c, CTL_IF_NOT_EXISTS))) {
            ctl_done(error ? "topic %s exists already" : "created topic %s", name);
            continue;
        }
        if (error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS && changes[i].repeated && lacks(&before, name)) {
            ctl_note("topic %s exists now; the controller changed, and the first try has probably made it", name);
            continue;
        }
        failed++;
        if (error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS)
            ctl_note("topic %s exists; 'chronik-ctl topic alter %s' changes it", name, name);
        else if (error == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR)
            ctl_note("topic %s: %s (-r takes at most the number of nodes)", name, ctl_error(error, message));
        else
            ctl_note("topic %s: %s", name, ctl_error(error, message));
    }
    if (!failed) wait_until_served(c);
    return failed ? CTL_FAILED : CTL_OK;
}

/* ---- list, describe ----------------------------------------------------------------------------------------------- */

/* `answer` becomes the partition's bytes. It stays -1 for a user who may not describe the cluster. */
static void ask_sizes(int32_t node, const ctl_spots *own) {
    const cnk_describe_log_dirs_request q = {.topics.count = -1};
    const cnk_describe_log_dirs_response *a = CTL_ASK(describe_log_dirs, node, &q);
    for (int i = 0; i < own->count; i++) own->spots[i].error = 0;
    CTL_EACH (dir, a->results) /* a directory with an error has no topics */
        CTL_EACH (t, dir->topics)
            CTL_EACH (p, t->partitions) {
                ctl_spot *s = ctl_spots_get(own, ctl_chars(t->name), p->partition_index);
                if (s && !p->is_future_key) s->answer = p->partition_size;
            }
    ctl_response_free(a);
}

void ctl_spots_find_bytes(ctl_spot *spots, int count) {
    for (int i = 0; i < count; i++) spots[i].answer = -1;
    ctl_ask_leaders(ask_sizes, spots, count, CTL_LOOKS);
}

/* Fills in offsets and sizes. False: a leader has not answered. */
static bool measure(ctl_spot *spots, int count) {
    bool refused = false;
    ctl_spots_find_bytes(spots, count);
    ctl_spots_find(spots, count, NULL);
    for (int i = 0; i < count; i++) refused |= !spots[i].error && spots[i].answer < 0;
    if (refused) ctl_note("sizes are missing; they need the right to describe the cluster");
    return !ctl_spots_note_missing(spots, count);
}

static void put_sums(ctl_table *t, const ctl_spot *spots, int count) {
    int64_t offsets = 0, bytes = 0;
    bool counted = true, sized = true;
    for (const ctl_spot *s = spots; s < spots + count; s++) {
        counted &= !s->error;
        sized &= s->answer >= 0;
        offsets += s->end - s->start;
        bytes += s->answer;
    }
    ctl_cell_number(t, counted, offsets);
    ctl_cell_number(t, sized, bytes);
}

int ctl_topic_list(const ctl *c) {
    if (ctl_value(c, CTL_DELETED)) return ctl_topic_list_deleted(c);
    ctl_topics all = ctl_topics_all();
    const bool more = ctl_value(c, CTL_LONG) != NULL;
    int listed = 0, count;
    for (int i = 0; i < all.count; i++)
        if ((!all.topics[i].internal || ctl_value(c, CTL_ALL)) && ctl_matches(c->words, c->count, all.topics[i].name))
            all.topics[listed++] = all.topics[i];
    all.count = listed;
    ctl_spot *spots = ctl_spots_of(&all, &count);
    const bool whole = !more || measure(spots, count);
    ctl_table *t = ctl_table_new(more ? "topic|#partitions|#replicas|#offsets|#bytes" : "topic|#partitions|#replicas");
    for (int i = 0; i < all.count; i++) {
        const ctl_topic *topic = &all.topics[i];
        ctl_cell(t, "%s", topic->name);
        ctl_cell_number(t, true, topic->count);
        ctl_cell_number(t, true, topic->count ? topic->partitions[0].replica_count : 0);
        if (more) put_sums(t, spots, topic->count);
        spots += topic->count;
    }
    ctl_table_print(t, NULL);
    if (!listed && !ctl_json && c->count)
        ctl_note("no topic matches; '*%s*' also finds a part of a name", c->words[0]);
    else if (!listed && !ctl_json)
        ctl_note("there is no topic %s; 'chronik-ctl topic create NAME' makes one",
                 ctl_secure.login ? "that you may see" : "yet");
    return whole ? CTL_OK : CTL_FAILED;
}

static void print_settings(const ctl_setting *settings, int count) {
    if (ctl_json) ctl_json_open("config", '{');
    for (int i = 0; i < count; i++) {
        if (strcmp(settings[i].origin, "topic") != 0) continue;
        if (ctl_json)
            ctl_json_text(settings[i].name, settings[i].value);
        else
            text_print(stdout, "%s=%s\n", settings[i].name, settings[i].value ? settings[i].value : "");
    }
    if (ctl_json) ctl_json_close();
}

static void print_partitions(const ctl_topic *topic, const ctl_spot *spots) {
    ctl_table *t = ctl_table_new("#partition|#leader|@replicas|@in sync|#start|#end");
    for (int i = 0; i < topic->count; i++) {
        const ctl_partition *p = &topic->partitions[i];
        ctl_cell_number(t, true, p->id);
        ctl_cell_number(t, p->leader >= 0, p->leader);
        ctl_cell(t, "%s", ctl_list_text(p->replicas, p->replica_count));
        ctl_cell(t, "%s", ctl_list_text(p->in_sync, p->in_sync_count));
        ctl_cell_number(t, !spots[i].error, spots[i].start);
        ctl_cell_number(t, !spots[i].error, spots[i].end);
    }
    ctl_table_print(t, "partitions");
}

int ctl_topic_describe(const ctl *c) {
    const ctl_topics found = ctl_topics_need(c->words, c->count);
    int count, settings;
    ctl_spot *spots = ctl_spots_of(&found, &count);
    ctl_spots_find(spots, count, NULL);
    const bool missing = ctl_spots_note_missing(spots, count);
    if (ctl_json) ctl_json_open(NULL, '[');
    for (int i = 0; i < found.count; i++) {
        const ctl_topic *topic = &found.topics[i];
        const ctl_setting *set = ctl_settings_of(CTL_RESOURCE_TOPIC, topic->name, &settings);
        if (ctl_json) {
            ctl_json_open(NULL, '{');
            ctl_json_text("topic", topic->name);
        } else {
            printf("%stopic %s\n", i ? "\n" : "", topic->name);
        }
        print_settings(set, settings);
        print_partitions(topic, spots);
        if (ctl_json) ctl_json_close();
        spots += topic->count;
    }
    if (ctl_json) ctl_json_close();
    return missing ? CTL_FAILED : CTL_OK;
}

/* ---- alter, delete ------------------------------------------------------------------------------------------------ */

static void try_add_partitions(int32_t node, ctl_change *const *changes, int count) {
    cnk_create_partitions_request q = {.timeout_ms = ADMIN_MS};
    for (int i = 0; i < count; i++)
        CTL_PUSH(q.topics, .name = ctl_string(changes[i]->name), .count = *(const int32_t *)changes[i]->data,
                 .assignments.count = -1);
    const cnk_create_partitions_response *a = CTL_ASK(create_partitions, node, &q);
    CTL_EACH (t, a->results) ctl_topic_result(changes, count, t->name, t->error_code, t->error_message);
}

/* Whether the topic has exactly so many partitions. It waits while there are fewer: the node may lag behind the controller. */
static bool has_grown_to(const char *name, int32_t count) {
    char *names[] = {ctl_text("%s", name)};
    for (int64_t began = 0;;) {
        const ctl_topics found = ctl_topics_of(names, 1);
        if (found.count == 1 && found.topics[0].count >= count) return found.topics[0].count == count;
        if (!ctl_again(RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, &began)) return false;
    }
}

static void add_partitions(const ctl_topic *topic, int32_t count) {
    if (count <= topic->count)
        ctl_die(CTL_FAILED, "topic %s has %d partitions already, and none can be taken away", topic->name,
                topic->count);
    ctl_change change = {.name = topic->name, .data = &count};
    ctl_ask_controller(try_add_partitions, &change, 1);
    if (change.repeated && change.error == RD_KAFKA_RESP_ERR_INVALID_PARTITIONS && has_grown_to(topic->name, count))
        return;
    if (change.error) ctl_die(CTL_FAILED, "topic %s: %s", topic->name, ctl_error(change.error, change.message));
}

int ctl_topic_alter(const ctl *c) {
    const int32_t partitions = (int32_t)ctl_number(c, CTL_PARTITIONS, 0, 1, 1000000);
    const int replicas = (int)ctl_number(c, CTL_REPLICAS, 0, 1, 1000);
    int count;
    char **options = ctl_values(c, CTL_CONFIG, &count);
    if (!partitions && !count && !replicas)
        ctl_die(CTL_USAGE,
                "name the change: -p 12 for more partitions, -r 3 for replicas, or -c retention.ms=7d for an option");
    if (replicas && (partitions || count))
        ctl_die(CTL_USAGE, "-r moves data; make the other changes in a command of their own");
    const ctl_topics found = ctl_topics_need(c->words, 1);
    if (found.count != 1) ctl_die(CTL_USAGE, "name one topic; this command takes no pattern");
    if (replicas) return ctl_partition_replicate(c, &found.topics[0], replicas);
    ctl_retention_confirm(c, CTL_RESOURCE_TOPIC, found.topics[0].name, options, count, true);
    if (count) ctl_settings_change(CTL_RESOURCE_TOPIC, found.topics[0].name, options, count, true);
    if (count) ctl_link_warn_of_undo(c, found.topics[0].name, options, count);
    if (partitions) add_partitions(&found.topics[0], partitions);
    ctl_done("changed topic %s%s", found.topics[0].name,
             partitions ? ". Keys move, and their new records and tombstones do not replace the old ones." : "");
    return CTL_OK;
}

/* The names and patterns that match a topic. */
static ctl *without_missing(const ctl *c) {
    const ctl_topics all = ctl_topics_all();
    ctl *left = ctl_alloc(1, sizeof *left);
    *left = *c;
    left->words = ctl_alloc((size_t)c->count, sizeof *left->words);
    left->count = 0;
    for (int i = 0; i < c->count; i++) {
        int t = 0;
        while (t < all.count && !ctl_topic_is_named(&all.topics[t], c->words[i])) t++;
        if (t < all.count)
            left->words[left->count++] = c->words[i];
        else if (ctl_value(c, CTL_PURGE))
            (void)ctl_undo_tell_deleted(c->words[i]);
    }
    return left;
}

/* Only version 5 says why a policy refuses. It is not the first choice, since a quota refuses there instead of delaying (KIP-599). */
static void repeat_for_reason(int32_t node, ctl_change *change) {
    cnk_kafka_message with_reason = cnk_delete_topics_request_message;
    cnk_delete_topics_request q = {.timeout_ms = ADMIN_MS};
    with_reason.version_min = 5;
    if (ctl_versions(node, with_reason.api_key, &(int){0}) < with_reason.version_min) return;
    CTL_PUSH_STRING(q.topic_names, change->name);
    const cnk_delete_topics_response *a = ctl_ask(node, &with_reason, &cnk_delete_topics_response_message, &q);
    CTL_EACH (t, a->responses) ctl_change_end(change, t->error_code, t->error_message);
}

void ctl_topic_try_delete(int32_t node, ctl_change *const *changes, int count) {
    cnk_delete_topics_request q = {.timeout_ms = ADMIN_MS};
    for (int i = 0; i < count; i++) CTL_PUSH_STRING(q.topic_names, changes[i]->name);
    const cnk_delete_topics_response *a = CTL_ASK(delete_topics, node, &q);
    CTL_EACH (t, a->responses) ctl_topic_result(changes, count, t->name, t->error_code, t->error_message);
    for (int i = 0; i < count; i++)
        if (changes[i]->error == RD_KAFKA_RESP_ERR_POLICY_VIOLATION) repeat_for_reason(node, changes[i]);
}

/* Each change's `data` is its topic's id. */
static void try_delete_by_id(int32_t node, ctl_change *const *changes, int count) {
    cnk_kafka_message with_ids = cnk_delete_topics_request_message;
    cnk_delete_topics_request q = {.timeout_ms = ADMIN_MS};
    with_ids.version_min = 6;
    if (ctl_versions(node, with_ids.api_key, &(int){0}) < with_ids.version_min) {
        ctl_topic_try_delete(node, changes, count);
        return;
    }

    for (int i = 0; i < count; i++)
        CTL_PUSH(q.topics, .name = ctl_string(NULL), .topic_id = *(const cnk_uuid *)changes[i]->data);
    const cnk_delete_topics_response *a = ctl_ask(node, &with_ids, &cnk_delete_topics_response_message, &q);
    CTL_EACH (t, a->responses)
        for (int i = 0; i < count; i++)
            if (cnk_uuid_equal(&t->topic_id, changes[i]->data))
                ctl_change_end(changes[i], t->error_code, t->error_message);
}

/* The broker keeps other things than events in these topics. */
static void tell_other_losses(const ctl_topics *found) {
    static const char *const holds[][2] = {{"__consumer_offsets", "the offsets of all groups"},
                                           {"__transaction_state", "the state of all transactions"},
                                           {"__share_group_state", "the progress of all queues"},
                                           {"_schemas", "all schemas, without which Avro and Protobuf cannot be read"}};
    for (int i = 0; i < found->count; i++)
        for (size_t k = 0; k < sizeof holds / sizeof *holds; k++)
            if (strcmp(found->topics[i].name, holds[k][0]) == 0) ctl_note("%s holds %s", holds[k][0], holds[k][1]);
}

/* Deletes over Kafka's protocol. Returns the number of failures. */
static int delete_all(ctl_change *changes, int count) {
    enum { UNKNOWN_TOPIC_ID = 100 }; /* librdkafka 2.0 has no name for it */
    int failed = 0;
    bool by_id = true;
    for (int i = 0; i < count; i++) by_id &= changes[i].data && !cnk_uuid_is_zero(changes[i].data);
    if (count > 0) ctl_ask_controller(by_id ? try_delete_by_id : ctl_topic_try_delete, changes, count);

    for (ctl_change *change = changes; change < changes + count; change++) {
        if (change->error == UNKNOWN_TOPIC_ID) change->error = RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        if (change->repeated && change->error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) change->error = 0;
        const bool unexplained = change->error == RD_KAFKA_RESP_ERR_POLICY_VIOLATION && !*change->message;
        const char *hint = unexplained ? "; the node may be read-only" : "";
        if (change->error) ctl_note("topic %s: %s%s", change->name, ctl_error(change->error, change->message), hint);
        failed += change->error != 0;
    }
    return failed;
}

static int delete_for_good(const ctl *c, const ctl_topics *found, const cnk_uuid *ids, const ctl_outlook *outlooks,
                           const bool *by_http) {
    ctl_change *changes = ctl_alloc((size_t)found->count, sizeof *changes);
    int count = 0, failed = 0;
    for (int i = 0; i < found->count; i++)
        if (by_http[i])
            failed += !ctl_undo_delete_for_good(c, found->topics[i].name, outlooks[i].id);
        else
            changes[count++] = (ctl_change){.name = found->topics[i].name, .data = ids ? &ids[i] : NULL};
    failed += delete_all(changes, count);
    for (int i = 0; i < count; i++)
        if (!changes[i].error) ctl_done("deleted topic %s for good", changes[i].name);
    return failed ? CTL_FAILED : CTL_OK;
}

int ctl_topic_delete(const ctl *c) {
    const bool purges = ctl_value(c, CTL_PURGE) != NULL, asks = !ctl_value(c, CTL_YES);
    if (ctl_value(c, CTL_IF_EXISTS)) c = without_missing(c);
    if (c->count == 0) return CTL_OK;
    const ctl_topics found = ctl_topics_need(c->words, c->count);
    const cnk_uuid *ids = ctl_preview_watch_topics(c, &found);
    const ctl_outlook *outlooks = ctl_undo_outlooks(c, &found);
    bool *by_http = ctl_alloc((size_t)found.count, sizeof *by_http);
    for (int i = 0; i < found.count && purges; i++)
        by_http[i] = ctl_undo_needs_purge(found.topics[i].name, &outlooks[i]);
    const ctl_loss *losses = asks ? ctl_deletion_show(c, &found) : NULL;
    tell_other_losses(&found);
    for (int i = 0; i < found.count; i++) ctl_schedule_warn_of_waiting(c, found.topics[i].name);
    for (int i = 0; i < found.count; i++)
        if (outlooks[i].known && (purges || outlooks[i].restorable_for_ms == 0))
            ctl_link_warn_of_return(c, NULL, found.topics[i].name);
    if (asks && !purges) ctl_undo_foretell(&found, outlooks);
    if (asks) ctl_deletion_confirm(c, &found, outlooks, losses);

    if (purges) {
        const int code = delete_for_good(c, &found, ids, outlooks, by_http);
        ctl_undo_tell_older(&found, outlooks);
        return code;
    }
    ctl_change *changes = ctl_alloc((size_t)found.count, sizeof *changes);
    for (int i = 0; i < found.count; i++)
        changes[i] = (ctl_change){.name = found.topics[i].name, .data = ids ? &ids[i] : NULL};
    const int failed = delete_all(changes, found.count);
    ctl_undo_tell(c, changes, outlooks, found.count);
    return failed ? CTL_FAILED : CTL_OK;
}
