/* chronik/producer.h: writing each record exactly once.
 *
 * After a timeout or a crash, a repeated chronik_produce may double its records. There are two remedies. A partition's
 * only writer uses chronik_produce_at. All other programs use a producer, which writes in transactions:
 *
 *     chronik_producer_new(node, "outbox", NULL, NULL, &err, &producer);
 *     chronik_producer_start_sync(producer, &err, &row);
 *     … for each row after that one:
 *         chronik_producer_send_sync(producer, "orders", -1, &record, 1, &err, NULL);
 *         chronik_producer_commit_sync(producer, row, &err);
 *
 * A transaction has records for any partitions, a position of the host's own, and the offsets of a consumer. All of them
 * are committed, or none. These are Kafka's transactions: its clients need isolation.level=read_committed.
 * The library's consumers and workers read committed records by default. A share group that has only Kafka's clients needs
 * the option share.isolation.level=read_committed.
 *
 * Everything works on any node of a cluster, and tries for 30 s while leaders and coordinators change. The rules of
 * chronik/node.h hold for calls, errors, threads and fork. Producers, consumers and nodes may be freed in any order.
 * While a start, commit or abort is under way, the producer's other calls return EBUSY. */
#ifndef CHRONIK_PRODUCER_H
#define CHRONIK_PRODUCER_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Works like chronik_produce, but appends only if the first record gets the offset `expected`. Ends with PRODUCED.
 * chronik_event_end_offset is the partition's end after a success, and after ECONFLICT.
 *
 * The call may be repeated after any error. For the partition's only writer, ECONFLICT with the end
 * `expected + record_count` means that an earlier try was stored. A recovery leaves offsets out (chronik-recovery(7)), so
 * the end is then far higher: read the last records to find your place. The topic must exist.
 *  - ECONFLICT: the partition ends at another offset. This call has appended nothing.
 *  - EINVAL: `partition` or `expected` is negative. */
CHRONIK_API int chronik_produce_at(chronik_node *node, const char *topic, int32_t partition, int64_t expected,
                                   const chronik_record *records, size_t record_count, chronik_queue *queue,
                                   void *opaque);
/* Waits for chronik_produce_at. `ret_end` may be NULL. Unlike other outputs, it is also set after ECONFLICT. */
CHRONIK_API int chronik_produce_at_sync(chronik_node *node, const char *topic, int32_t partition, int64_t expected,
                                        const chronik_record *records, size_t record_count, chronik_error *err,
                                        int64_t *ret_end);

typedef struct chronik_producer chronik_producer;

/* The longest transactional id, in bytes. */
#define CHRONIK_PRODUCER_ID_MAX 238

/* Positions that are no numbers of the host's. */
enum {
    CHRONIK_POSITION_NONE = -1,  /* a start has found none; a commit keeps the stored one */
    CHRONIK_POSITION_DELETE = -2 /* a commit deletes the stored one */
};

/* Makes a producer, and returns at once. `transactional_id` names the task across restarts, and is copied.
 *
 * `consumer` may be NULL. Otherwise each commit includes the offsets behind the records that the program has taken from
 * it. Once a partition of that consumer is moved or revoked, earlier events of that partition give no more records.
 * From a transaction's first send to its end, chronik_consumer_commit answers ETXNSTATE, since no abort could undo it.
 *
 * `settings` is NULL, or name, value, …, NULL. After `transaction.timeout.ms` (60000) an open transaction is aborted.
 *  - EINVAL: the id is empty or too long, a setting is wrong, or the consumer has no group or another node.
 *  - EBUSY: the node is not ready, or the consumer has a producer.
 *  - ESHUTDOWN, ENOMEM. */
CHRONIK_API int chronik_producer_new(chronik_node *node, const char *transactional_id, chronik_consumer *consumer,
                                     const char *const *settings, chronik_error *err, chronik_producer **ret_producer);

/* Frees the producer, and returns at once. Calls under way go on, and then an open transaction is aborted. If the node
 * stops first, it stays open until its timeout, or the next start of its id or of a single node. The consumer does not move. NULL-safe. */
CHRONIK_API void chronik_producer_free(chronik_producer *producer);

/* Fences earlier producers with this id, on any node, and waits until their transaction has ended. Moves the consumer
 * back as chronik_producer_abort does. Ends with DONE; `a` is the last committed position, or CHRONIK_POSITION_NONE.
 * This is a producer's first call. It may be repeated in any state, and aborts an open transaction.
 *  - ETIMEDOUT: a coordinator did not serve in time. Repeat the call.
 *  - ETXNTIMEOUT: transaction.timeout.ms is above the node's transaction.max.timeout.ms. */
CHRONIK_API int chronik_producer_start(chronik_producer *producer, chronik_queue *queue, void *opaque);
/* Waits for chronik_producer_start. `ret_position` may be NULL. */
CHRONIK_API int chronik_producer_start_sync(chronik_producer *producer, chronik_error *err, int64_t *ret_position);

/* Adds records to the transaction; the first send begins it. The parameters and the event PRODUCED are those of
 * chronik_produce. The records are copied. Sends keep their order. Waiting sends share a batch, and fail together.
 *
 * A failed send makes the commit fail, so a program need not wait for its sends. There are two exceptions: if this
 * function itself returns EAGAIN or EBUSY, nothing has changed, and the send must be repeated.
 *  - ETXNSTATE: the producer is not started, or the outcome of its commit is open.
 *  - ETXNABORTABLE: the transaction has failed before.
 *  - EPRODUCEREPOCH: the transaction has timed out, or the producer is fenced. The abort tells which. */
CHRONIK_API int chronik_producer_send(chronik_producer *producer, const char *topic, int32_t partition,
                                      const chronik_record *records, size_t record_count, chronik_queue *queue,
                                      void *opaque);
/* Waits for chronik_producer_send. `ret_offset` is the first record's, and may be NULL. */
CHRONIK_API int chronik_producer_send_sync(chronik_producer *producer, const char *topic, int32_t partition,
                                           const chronik_record *records, size_t record_count, chronik_error *err,
                                           int64_t *ret_offset);

/* Waits for all sends, and commits them with `position` and the consumer's offsets at the time of this call. Ends with
 * DONE. Readers then see the records, unless a partition has no leader or an older open transaction.
 *
 * `position` is a number of the host's from 0, such as a row of its outbox, or CHRONIK_POSITION_…. It is stored as an
 * offset of the group `__producer.ID`. It never expires, and clients cannot change it.
 *  - ETXNABORTABLE: nothing is committed; abort. A send has failed, a topic with its records was deleted, the
 *    transaction has timed out, the consumer has lost its partitions, or the program has skipped records. Or the
 *    transaction has read a topic that is deleted and can be restored, which would repeat the results. The text names
 *    the cause.
 *  - ETIMEDOUT: the outcome is open. Only a commit or a start may follow. That commit repeats this one, and ignores its
 *    own position.
 *  - EPRODUCERFENCED: a newer producer has the id. EPRODUCERMAPPING: the id has expired after a long idle time.
 *    After these and ESHUTDOWN, the next start finds the outcome.
 *  - ETXNSTATE: the producer is not started. */
CHRONIK_API int chronik_producer_commit(chronik_producer *producer, int64_t position, chronik_queue *queue,
                                        void *opaque);
/* Waits for chronik_producer_commit. */
CHRONIK_API int chronik_producer_commit_sync(chronik_producer *producer, int64_t position, chronik_error *err);

/* Waits for all sends, and discards the transaction. Ends with DONE. Moves the consumer back to its group's offsets; a
 * partition without one goes back to where its reading began. Drop all records that were taken before DONE.
 *  - ETIMEDOUT: repeat the call.
 *  - EPRODUCERFENCED, EPRODUCERMAPPING: as for a commit. Only a start may follow.
 *  - ETXNSTATE: the producer is not started, or the outcome of its commit is open. */
CHRONIK_API int chronik_producer_abort(chronik_producer *producer, chronik_queue *queue, void *opaque);
/* Waits for chronik_producer_abort. */
CHRONIK_API int chronik_producer_abort_sync(chronik_producer *producer, chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
