/* chronik/chronik.h: start here, with a durable, Kafka-compatible broker inside your program.
 *
 * A node is the broker, with its data in one directory. A topic is a named log of records, divided into partitions.
 * An offset is the number of a record in its partition. A group is a set of readers that share the partitions of a
 * topic, and it remembers how far they have read.
 *
 * Most programs need this header's functions, and these five from chronik/node.h, which it includes:
 *  - chronik_node_open opens or creates a data directory.
 *  - chronik_node_close closes it.
 *  - chronik_produce_sync appends records, and returns when they are on the disk.
 *  - chronik_may_be_stored tells whether repeating a failed write could duplicate it.
 *  - chronik_node_address tells where Kafka clients can connect.
 *
 * To write a record:
 *
 *     chronik_error err = CHRONIK_ERROR_INIT;
 *     chronik_node *node = NULL;
 *     chronik_record record = CHRONIK_RECORD_INIT;
 *     record.value = "hello";
 *     record.value_len = 5;
 *     int rc = chronik_node_open("data", NULL, NULL, &err, &node);
 *     if (rc == 0) rc = chronik_produce_sync(node, "orders", CHRONIK_ANY_PARTITION, &record, 1, &err, NULL);
 *     if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *     if (chronik_node_close(node, &err) < 0) fprintf(stderr, "%s\n", err.text);
 *
 * To hear of trouble, such as a disk that fills, give chronik_logger_set a callback before the open.
 *
 * To serve Kafka clients too, pass these settings as the second argument of chronik_node_open. The node then listens
 * on loopback. To admit other machines, see chronik-security(7).
 *
 *     const char *settings[] = {"kafka.enable", "true", "kafka.port", "9092", NULL};
 *
 * Records stay until you delete them. With the setting "log.retention.ms", "7d", they go after seven days, read or not.
 *
 * There are three ways to read. They work on a single node, on any node of a cluster, and on a shared directory:
 *  - A chronik_range reads the records between two offsets or times, and ends.
 *  - A chronik_reader reads in a group, and gives each record at least once.
 *  - A chronik_pipe reads in a group and writes results, which are stored exactly once.
 *
 * Errors: a negative result is a CHRONIK_E* code, and `err`, which may be NULL, then has a sentence for your log.
 * In this header, CHRONIK_EAGAIN always means: log the text, and call the same function again. The library paces the
 * retries. After any other error, free the handle, unless the function says that you may go on. A handle that has failed
 * repeats its error. A batch that cannot be decoded is such an error, and is never skipped.
 *
 * Threads: one thread at a time uses a range, reader or pipe. It must not be a thread that runs a loop of the node.
 * Handles and nodes may be freed in any order. Without its node, a handle soon returns CHRONIK_ESHUTDOWN. In a forked
 * child, the parent's handles return CHRONIK_EFORKED.
 *
 * For event loops, seeking, several topics in one consumer, or batches without a copy, see chronik/node.h. For job
 * queues, see chronik/jobqueue.h. They all work on the same node. chronik-c-consumer(7) builds a program step by step. */
#ifndef CHRONIK_CHRONIK_H
#define CHRONIK_CHRONIK_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A write goes to the partition of its key. A range covers all partitions. */
enum { CHRONIK_ANY_PARTITION = -1 };

/* A record that was read, and where it came from. The handle owns it, and it is valid until the next call of that
 * handle's `_next_sync` or `_free`. Later releases may append members. */
typedef struct chronik_message {
    const chronik_record *record; /* key, value, headers, offset and timestamp */
    const char *topic;
    int32_t partition;
} chronik_message;

/* ---- ranges -----------------------------------------------------------------------------------------------------
 *
 *     do {
 *         rc = chronik_range_next_sync(range, &err, &message);
 *         if (rc == 1) print(message);
 *         if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *     } while (rc == 1 || rc == CHRONIK_EAGAIN); */

typedef struct chronik_range chronik_range;

/* Opens the records from `from` up to, but not including, `to`. Each is an offset, CHRONIK_OFFSET_START,
 * CHRONIK_OFFSET_END or CHRONIK_OFFSET_SINCE(time_ms). A `to` beyond the end means the end. The open fixes both, so
 * later writes do not extend the range. It ends early at a transaction that is open at that moment.
 * A time stands for the offset of the first record that is at least that new. So if timestamps are out of order, the
 * range is no filter by time.
 * With CHRONIK_ANY_PARTITION, the bounds apply to each partition, and the partitions are read one after the other.
 *  - EUNKNOWNTOPIC: there is no such topic or partition. A range never creates one.
 *  - EOFFSETRANGE: `from` is an offset whose record has expired, or lies beyond the end.
 *  - EAGAIN: a partition has no leader. */
CHRONIK_API int chronik_range_open(chronik_node *node, const char *topic, int32_t partition, int64_t from, int64_t to,
                                   chronik_error *err, chronik_range **ret_range);

/* Returns 1 and the next record, or 0 at the end of the range. It never waits for new records. Records of aborted
 * transactions are left out.
 *  - EOFFSETRANGE: records of the range were deleted before you read them, or another topic has replaced its topic.
 *  - EUNKNOWNTOPIC: the topic was deleted.
 *  - EAGAIN: there is an outage. The range keeps its place. */
CHRONIK_API int chronik_range_next_sync(chronik_range *range, chronik_error *err, const chronik_message **ret_message);

/* Frees the range. NULL-safe. */
CHRONIK_API void chronik_range_free(chronik_range *range);

/* ---- readers ----------------------------------------------------------------------------------------------------
 *
 *     while (!stopping && (rc >= 0 || rc == CHRONIK_EAGAIN)) {
 *         rc = chronik_reader_next_sync(reader, 250, &err, &message);
 *         if (rc == 1) handle(message);
 *         if (rc == CHRONIK_EAGAIN) fprintf(stderr, "%s\n", err.text);
 *     }
 *     if (rc >= 0) rc = chronik_reader_commit_sync(reader, &err);
 *     if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *
 * Asking for the next record says that you have finished the previous one. If you could not finish it, free the
 * reader instead. After that, or after a crash, the group reads again from its last commit. */

typedef struct chronik_reader chronik_reader;

/* Opens a reader in `group`, which Kafka clients may join too. A new group starts at the oldest record. The first read
 * joins the group, and creates a missing topic. `settings` is NULL, or names and values that end with NULL, as for
 * chronik_consumer_new.
 *
 * Records that expire before the group has read them are left out. With the setting auto.offset.reset=none, the reader
 * fails with EOFFSETRANGE instead. If the topic is deleted and created again, the group reads the new one from its start.
 *
 * EINVAL: `group` is NULL, a setting is unknown, group.protocol is set, or auto.offset.reset is `latest`. */
CHRONIK_API int chronik_reader_open(chronik_node *node, const char *topic, const char *group,
                                    const char *const *settings, chronik_error *err, chronik_reader **ret_reader);

/* Returns 1 and the next record, or 0 if none comes within `timeout_ms`. 0 only looks, and -1 waits for ever. A result
 * of 0 does not say that the topic has ended: the group may be rebalancing.
 *
 * It commits the finished records before it fetches more, and about once a second if they take longer. So one fsync
 * covers many records, and a rebalance needs no code of yours. A commit may outlast the timeout. Call it again within
 * max.poll.interval.ms (five minutes), or the group gives your partitions to another member.
 *
 * EAGAIN: there is an outage, the group has refused a commit, or joining it has taken five more seconds. Some records may
 * come again, here or at another member. */
CHRONIK_API int chronik_reader_next_sync(chronik_reader *reader, int timeout_ms, chronik_error *err,
                                         const chronik_message **ret_message);

/* Makes one chronik_reader_next_sync return 0 as if its time were over: the call that waits now, or else the next that would wait.
 * Another thread may call it while the reader exists, but no signal handler may. NULL-safe. */
CHRONIK_API void chronik_reader_interrupt(chronik_reader *reader);

/* Commits the records that you have received, including the last one. Call it before you free the reader. It never
 * returns EAGAIN. You may go on after these errors:
 *  - EGENERATION: the group has rebalanced, and the records will be read again.
 *  - ETIMEDOUT: there is an outage, and the commit may be stored or not. The reader's next call repeats it. */
CHRONIK_API int chronik_reader_commit_sync(chronik_reader *reader, chronik_error *err);

/* Leaves the group without a commit, and frees the reader. NULL-safe. */
CHRONIK_API void chronik_reader_free(chronik_reader *reader);

/* ---- pipes ------------------------------------------------------------------------------------------------------
 *
 *     while (!stopping && (rc >= 0 || rc == CHRONIK_EAGAIN)) {
 *         rc = chronik_pipe_next_sync(pipe, 250, &err, &message);
 *         if (rc == 1) rc = chronik_pipe_send(pipe, "invoices", transform(message->record), 1, &err);
 *         if (rc == CHRONIK_EAGAIN) fprintf(stderr, "%s\n", err.text);
 *     }
 *     if (rc >= 0) rc = chronik_pipe_commit_sync(pipe, &err);
 *     if (rc < 0) fprintf(stderr, "%s\n", err.text);
 *
 * A pipe is a reader whose commits also store what you have sent, in one transaction. After any error or crash, a
 * record's results and its offset are either both committed or both not, so the group's next pipe continues correctly.
 *
 * Your code may see a record twice, but only one run's results are committed. So it should have no other effects, and
 * keep no totals in memory. Kafka clients that read the results need isolation.level=read_committed. */

typedef struct chronik_pipe chronik_pipe;

/* Opens a pipe as chronik_reader_open does. `id` names this instance across restarts. Each pipe and producer of the
 * cluster needs its own. The open fences any earlier pipe with that id, and waits until its transaction has ended.
 * Free a fenced pipe: it remains a member of its group, and the new pipe gets no records while that member is idle.
 * `settings` may also have transaction.timeout.ms (one minute). A record that takes longer may abort its transaction.
 *
 * EAGAIN: there is an outage. */
CHRONIK_API int chronik_pipe_open(chronik_node *node, const char *topic, const char *group, const char *id,
                                  const char *const *settings, chronik_error *err, chronik_pipe **ret_pipe);

/* Works like chronik_reader_next_sync, and commits the results together with the offsets.
 *  - EAGAIN: there is an outage, a join is slow, or the transaction was aborted. The records of an aborted one come again.
 *  - EPRODUCERFENCED: a newer pipe has this id.
 *  - EMESSAGETOOLARGE, EUNKNOWNTOPIC and others: a topic refuses a result, and no retry can help. The transaction is
 *    aborted, so no record is lost. */
CHRONIK_API int chronik_pipe_next_sync(chronik_pipe *pipe, int timeout_ms, chronik_error *err,
                                       const chronik_message **ret_message);

/* Works like chronik_reader_interrupt. */
CHRONIK_API void chronik_pipe_interrupt(chronik_pipe *pipe);

/* Adds results of the current record to the transaction. That is the record which chronik_pipe_next_sync has just
 * returned, until a commit. Call it any number of times for a record, with any topics.
 *
 * Each result goes to the partition of its key. Those without a key are spread over the partitions. A missing topic is
 * created. The records are copied, and the call waits only if many are under way.
 *
 * It never returns EAGAIN: a failed write shows at the commit. After an error of this call, the pipe commits nothing more.
 *  - EINVAL: there is no current record, or an argument is wrong.
 *  - EINVALIDTOPIC: no topic can have this name, or it is one of the broker's own. */
CHRONIK_API int chronik_pipe_send(chronik_pipe *pipe, const char *topic, const chronik_record *records,
                                  size_t record_count, chronik_error *err);

/* Commits the records that you have received since the last commit or abort, and their results. Call it before you free
 * the pipe. It never returns EAGAIN. You may go on after these errors:
 *  - ETXNABORTABLE: the transaction was aborted, and its records come again.
 *  - ETIMEDOUT: there is an outage, and the outcome is open. The pipe's next call finds it out.
 *  - EPRODUCERMAPPING: the outcome is unknown, since a shared directory's server has restarted or the id has expired.
 *    The records come again unless they were committed. */
CHRONIK_API int chronik_pipe_commit_sync(chronik_pipe *pipe, chronik_error *err);

/* Aborts what is not committed, leaves the group, and frees the pipe. In an outage, the abort waits for up to 30 s.
 * NULL-safe. */
CHRONIK_API void chronik_pipe_free(chronik_pipe *pipe);

#ifdef __cplusplus
}
#endif
#endif
