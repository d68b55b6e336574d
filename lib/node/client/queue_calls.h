/* The calls that a job queue needs beyond the public ones. All work through a proxy. Any thread. */
#ifndef CNK_CLIENT_QUEUE_CALLS_H
#define CNK_CLIENT_QUEUE_CALLS_H

#include <stdbool.h>

#include <chronik/node.h>

enum { CNK_POLL_JOBS_MAX = 256, CNK_SCHEDULE_RESTORABLE = -1 };

/* Stores those of the options that the group lacks, in one metadata change. The event is DONE. */
int cnk_client_group_defaults(chronik_node *node, const char *group, const char *const *settings, chronik_queue *queue,
                              void *opaque);

/* Stores all of the options, in the same way. */
int cnk_client_group_set(chronik_node *node, const char *group, const char *const *settings, chronik_queue *queue,
                         void *opaque);

/* Retries or skips a stopped key in the topic and group `name`. A retry without a key takes all. The event is DONE, and its `a`
 * counts the changed jobs. Its error EINVAL means that the group is not ordered. */
int cnk_client_queue_keys(chronik_node *node, const char *name, const void *key, size_t key_len, bool skips,
                          chronik_queue *queue, void *opaque);

/* Produces like chronik_produce to a partition, unless that remembers the host's idempotency key `unique` (K15). It
 * creates a missing topic. The event's `a` is the first offset, and its `b` is positive for a repeat. Its error EAGAIN
 * means that the first key brings its feature into force: nothing has begun, so call again. EINVAL means that the record would leave its key's order (J25). */
int cnk_client_produce_unique(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                              size_t record_count, const char *unique, chronik_queue *queue, void *opaque);

/* Counts the waiting records of a scheduling topic. The event is DONE, and its `a` is the count, or
 * CNK_SCHEDULE_RESTORABLE if the topic is deleted and can be restored. Its `b` counts the records that the target refuses, and
 * its text says why due records are not copied. */
int cnk_client_schedule_count(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque);

/* Lists up to `limit` waiting records, from the cursor `after` on, or only the one with `key`. Both may be NULL. The event is
 * FOUND, and its text is the next page's cursor. The `start` of a hit's row is its CHRONIK_SCHEDULED_ state. */
int cnk_client_schedule_list(chronik_node *node, const char *topic, const char *key, const char *after, size_t limit,
                             chronik_queue *queue, void *opaque);

/* Names the first scheduling topic of a target whose name follows `after`, which may be NULL. The event is FOUND, and its text is
 * that name, or "". If a deleted one can be restored, the text names that instead, and `a` is CNK_SCHEDULE_RESTORABLE. On a socket
 * it is a list with the limit 0. */
int cnk_client_schedule_topic(chronik_node *node, const char *target, const char *after, chronik_queue *queue,
                              void *opaque);

/* Cancels the waiting record with this key. The event is DONE, and its `a` is 1 if one has waited. */
int cnk_client_schedule_cancel(chronik_node *node, const char *topic, const char *key, chronik_queue *queue,
                               void *opaque);

/* Polls like chronik_consumer_poll. A positive `jobs_max` replaces a worker's max.poll.records. On a socket it is the
 * upper half of the timeout's number. */
int cnk_client_poll_jobs(chronik_consumer *consumer, int timeout_ms, int32_t jobs_max, chronik_queue *queue,
                         void *opaque);

#endif
