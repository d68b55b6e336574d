/* The calls that wait: each has a queue of its own for its one event. */
#include "base/error.h"
#include "client/call.h"

/* ---- a node in one call -------------------------------------------------------------------------------------------- */

static int configure(chronik_config *config, const char *data_dir, const char *const *settings, chronik_error *err) {
    int rc = chronik_config_set(config, "data.dir", data_dir, err);
    if (!rc) rc = chronik_config_set(config, "kafka.enable", "false", err);
    if (!rc) rc = chronik_config_set(config, "http.enable", "false", err);
    for (; settings && settings[0] && !rc; settings += 2) {
        if (!settings[1]) return cnk_error(err, CHRONIK_EINVAL, 0, "the setting %s has no value", settings[0]);
        rc = chronik_config_set(config, settings[0], settings[1], err);
    }
    return rc;
}

int chronik_node_open(const char *data_dir, const char *const *settings, chronik_queue *queue, chronik_error *err,
                      chronik_node **ret_node) {
    if (!data_dir || !ret_node) return cnk_error(err, CHRONIK_EINVAL, 0, "a node needs a data directory");
    chronik_config *config = NULL;
    chronik_node *node = NULL;
    int rc = chronik_config_new(&config);
    if (rc) return cnk_error(err, rc, 0, "out of memory");
    rc = configure(config, data_dir, settings, err);
    if (!rc) rc = chronik_node_new(config, queue, err, &node);
    chronik_config_free(config);
    if (!rc) rc = chronik_node_start(node, err);
    if (!rc) rc = chronik_node_wait_ready(node, -1, err);
    if (rc)
        chronik_node_free(node);
    else
        *ret_node = node;
    return rc;
}

/* ---- calls --------------------------------------------------------------------------------------------------------- */

/* Waits for the one event of a private queue. `rc`: of the call. ret_event NULL: the code is all that is wanted. */
static int await(chronik_queue *queue, int rc, chronik_error *err, chronik_event **ret_event) {
    chronik_event *event = NULL;
    if (!rc) {
        event = cnk_queue_wait(queue);
        rc = event->error;
    }
    if (rc) cnk_error(err, rc, 0, "%s", event && event->text[0] ? event->text : chronik_strerror(rc));
    if (rc || !ret_event)
        chronik_event_free(event);
    else
        *ret_event = event;
    chronik_queue_free(queue);
    return rc;
}

int chronik_topic_create_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                              chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_topic_create(node, topic, options, queue, NULL), err, NULL);
}

int chronik_topic_alter_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                             chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_topic_alter(node, topic, options, queue, NULL), err, NULL);
}

int chronik_topic_delete_sync(chronik_node *node, const char *topic, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_topic_delete(node, topic, queue, NULL), err, NULL);
}

int chronik_topic_describe_sync(chronik_node *node, const char *topic, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_topic_describe(node, topic, queue, NULL), err, ret_event);
}

int chronik_group_describe_sync(chronik_node *node, const char *group, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_group_describe(node, group, queue, NULL), err, ret_event);
}

int chronik_stats_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_stats(node, queue, NULL), err, ret_event);
}

int chronik_offset_find_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                             chronik_error *err, int64_t *ret_offset) {
    chronik_queue *queue;
    chronik_event *event;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (!rc) rc = await(queue, chronik_offset_find(node, topic, partition, offset, queue, NULL), err, &event);
    if (rc) return rc;
    if (ret_offset) *ret_offset = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_produce_sync(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                         size_t record_count, chronik_error *err, int64_t *ret_offset) {
    chronik_queue *queue;
    chronik_event *event;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (!rc)
        rc = await(queue, chronik_produce(node, topic, partition, records, record_count, queue, NULL), err, &event);
    if (rc) return rc;
    if (ret_offset) *ret_offset = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_fetch_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                       const chronik_fetch_options *options, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_fetch(node, topic, partition, offset, options, queue, NULL), err, ret_event);
}

int chronik_consumer_poll_sync(chronik_consumer *consumer, int timeout_ms, chronik_error *err,
                               chronik_event **ret_event) {
    chronik_queue *queue;
    chronik_event *event = NULL;
    if (!ret_event) return cnk_error(err, CHRONIK_EINVAL, 0, "nowhere to put the event");
    int rc = cnk_queue_new_waiter(err, &queue);
    if (!rc) rc = await(queue, chronik_consumer_poll(consumer, timeout_ms, queue, NULL), err, &event);
    if (rc) return rc;
    if (event->type == CHRONIK_EVENT_FETCHED && !cnk_event_has_data(event)) {
        chronik_event_free(event);
        return 0;
    }
    *ret_event = event;
    return 1;
}

int chronik_consumer_commit_sync(chronik_consumer *consumer, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : await(queue, chronik_consumer_commit(consumer, queue, NULL), err, NULL);
}
