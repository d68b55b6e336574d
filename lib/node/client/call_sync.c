/* The calls that wait: each has a queue of its own for its one event. */
#include "node/client/call_sync.h"

#include <chronik/producer.h>

#include "node/client/call.h"
#include "node/client/consumer.h"
#include "node/runtime/queue.h"
#include "platform/base/error.h"
#include "storage/record/given.h"

int cnk_client_await(chronik_queue *queue, int rc, chronik_error *err, chronik_event **ret_event) {
    chronik_event *event = NULL;
    if (!rc) {
        event = cnk_queue_wait(queue);
        rc = event->error;
    }
    if (rc == CHRONIK_EBUSY && !event)
        cnk_error(err, rc, 0, "the node is not ready yet: it is starting, or waits for a majority of its cluster");
    else if (rc)
        cnk_error(err, rc, 0, "%s", event && event->text[0] ? event->text : chronik_strerror(rc));
    if (rc || !ret_event)
        chronik_event_free(event);
    else
        *ret_event = event;
    chronik_queue_free(queue);
    return rc;
}

int cnk_client_explain_records(int rc, const chronik_record *records, size_t count, chronik_error *err) {
    const char *mistake = rc == CHRONIK_EINVAL ? cnk_records_mistake(records, count) : NULL;
    return mistake ? cnk_error(err, rc, 0, "%s", mistake) : rc;
}

static int explain_offset(int rc, int64_t offset, chronik_error *err) {
    if (rc != CHRONIK_EINVAL || offset >= 0 || cnk_client_offset_asked(offset, &(int64_t){0})) return rc;
    return cnk_error(err, rc, 0, CNK_NO_OFFSET_FORMAT, (long long)offset);
}

int chronik_topic_create_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                              chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_create(node, topic, options, queue, NULL), err, NULL);
}

int chronik_topic_alter_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                             chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_alter(node, topic, options, queue, NULL), err, NULL);
}

int chronik_topic_delete_sync(chronik_node *node, const char *topic, chronik_error *err) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_delete(node, topic, queue, NULL), err, NULL);
}

int chronik_topic_describe_sync(chronik_node *node, const char *topic, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_topic_describe(node, topic, queue, NULL), err, ret_event);
}

int chronik_group_describe_sync(chronik_node *node, const char *group, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_group_describe(node, group, queue, NULL), err, ret_event);
}

int chronik_offset_find_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                             chronik_error *err, int64_t *ret_offset) {
    chronik_queue *queue;
    chronik_event *event;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (!rc)
        rc = cnk_client_await(queue, chronik_offset_find(node, topic, partition, offset, queue, NULL), err, &event);
    if (rc) return explain_offset(rc, offset, err);
    if (ret_offset) *ret_offset = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_produce_sync(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                         size_t record_count, chronik_error *err, int64_t *ret_offset) {
    if (!record_count) return cnk_error(err, CHRONIK_EINVAL, 0, "there are no records. Give at least one");
    chronik_queue *queue;
    chronik_event *event;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (!rc)
        rc = cnk_client_await(queue, chronik_produce(node, topic, partition, records, record_count, queue, NULL), err,
                              &event);
    if (rc == CHRONIK_EUNKNOWNTOPIC && partition >= 0)
        return cnk_error(err, rc, 0, "%s, and only a write to partition -1 creates a topic: partition %d of topic %s",
                         chronik_strerror(rc), partition, topic);
    if (rc) return cnk_client_explain_records(rc, records, record_count, err);
    if (ret_offset) *ret_offset = event->a;
    chronik_event_free(event);
    return 0;
}

int chronik_produce_at_sync(chronik_node *node, const char *topic, int32_t partition, int64_t expected,
                            const chronik_record *records, size_t record_count, chronik_error *err, int64_t *ret_end) {
    if (!record_count) return cnk_error(err, CHRONIK_EINVAL, 0, "there are no records. Give at least one");
    chronik_queue *queue;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    rc = chronik_produce_at(node, topic, partition, expected, records, record_count, queue, NULL);
    if (rc) return cnk_client_explain_records(cnk_client_await(queue, rc, err, NULL), records, record_count, err);
    chronik_event *event = cnk_queue_wait(queue);
    rc = event->error;
    if (rc) cnk_error(err, rc, 0, "%s", event->text);
    if (ret_end && (!rc || rc == CHRONIK_ECONFLICT)) *ret_end = chronik_event_end_offset(event);
    chronik_event_free(event);
    chronik_queue_free(queue);
    return rc;
}

int chronik_fetch_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                       const chronik_fetch_options *options, chronik_error *err, chronik_event **ret_event) {
    chronik_queue *queue;
    int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;

    rc = cnk_client_await(queue, chronik_fetch(node, topic, partition, offset, options, queue, NULL), err, ret_event);
    return explain_offset(rc, offset, err);
}

int chronik_consumer_poll_sync(chronik_consumer *consumer, int timeout_ms, chronik_error *err,
                               chronik_event **ret_event) {
    chronik_queue *queue;
    chronik_event *event = NULL;
    if (!ret_event) return cnk_error(err, CHRONIK_EINVAL, 0, "ret_event must not be NULL");
    int rc = cnk_queue_new_waiter(err, &queue);
    if (rc) return rc;
    const int started = chronik_consumer_poll(consumer, timeout_ms, queue, NULL);
    rc = cnk_client_await(queue, started, err, &event);
    if (started == CHRONIK_EBUSY)
        return cnk_error(err, rc, 0, "another poll of this consumer is under way. Give each thread its own consumer");
    if (started == CHRONIK_EINVAL && consumer && timeout_ms >= CHRONIK_UNTIL_END)
        return cnk_error(err, rc, 0, "the consumer has no topics. Subscribe to one before the first poll");
    if (rc) return rc;
    if (event->type == CHRONIK_EVENT_FETCHED && !cnk_client_event_has_data(event)) {
        chronik_event_free(event);
        return 0;
    }
    *ret_event = event;
    return 1;
}

int chronik_consumer_commit_sync(chronik_consumer *consumer, chronik_error *err) {
    if (consumer && !consumer->group)
        return cnk_error(err, CHRONIK_EINVAL, 0, "only a group keeps offsets. Make the consumer with a group's name");
    chronik_queue *queue;
    const int rc = cnk_queue_new_waiter(err, &queue);
    return rc ? rc : cnk_client_await(queue, chronik_consumer_commit(consumer, queue, NULL), err, NULL);
}
