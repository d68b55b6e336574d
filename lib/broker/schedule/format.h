/* The scheduler's own records, and the headers of a copy. Pure; any thread.
 *
 * A batch of the scheduler has producerId -1, producerEpoch 0x5343, and its kind in baseSequence. No client may write such a
 * header (Y2), so the mark needs no look inside a compressed batch. The batch is not compressed.
 *
 * A MOVED batch has waiting records again, with their keys, values, headers and timestamps. Each has a first header
 * `chronik.schedule.number`, an i64. Any other batch has one record without a key. Its value is a command, big-endian:
 *
 *     0   16 bytes  the id of the target
 *     16  i64       `value`
 *     24  u32       the count of `places`, then each: u32 partition of the target, i64 offset there. Partitions ascend
 *         u32       the count of `jobs`, then each: u32 partition of the target, i64 number
 *
 *     kind     value                          places                                     jobs
 *     CLAIM    the copies' idempotency key    offsets that the copies cannot be before   those to copy, in this order
 *     DONE     the offset of the claim        the ends of the copies that are stored
 *     CANCEL                                                                             those that end; partition 0
 *     PASSED   the log's new start, P         the ends of the newest copies
 *     LOST     a reported hole's end, or 0    the first offsets that the target lost
 *
 * Crash rule. A copy is sent only after its CLAIM is committed and read back. DONE follows the copies' commit. So a log that
 * ends with an open claim says where to search. A MOVED record adds no job until a PASSED follows it, and the log is trimmed only
 * to the P of a committed PASSED. So each prefix of the log, from any start that it has had, gives the same waiting jobs. */
#ifndef CNK_SCHEDULE_FORMAT_H
#define CNK_SCHEDULE_FORMAT_H

#include "platform/base/uuid.h"
#include "replication/meta/schedule_topic.h"
#include "storage/record/record.h"

enum { CNK_SCHEDULE_MARK = 0x5343, CNK_SCHEDULE_PARTITIONS_MAX = 1 << 16 };

typedef enum cnk_schedule_kind {
    CNK_SCHEDULE_CLIENT,
    CNK_SCHEDULE_CLAIM, /* the numbers from here to LOST are stored */
    CNK_SCHEDULE_DONE,
    CNK_SCHEDULE_CANCEL,
    CNK_SCHEDULE_MOVED,
    CNK_SCHEDULE_PASSED,
    CNK_SCHEDULE_LOST,
    CNK_SCHEDULE_HOLE /* offsets that are lost, or cannot be read */
} cnk_schedule_kind;

typedef struct cnk_schedule_item { /* of a log */
    cnk_schedule_kind kind;
    bool is_transactional;
    int64_t end;       /* the offset behind it */
    cnk_record record; /* a hole has only its first offset */
} cnk_schedule_item;

typedef struct cnk_schedule_pair {
    int32_t partition;
    int64_t offset;
} cnk_schedule_pair;

typedef struct cnk_schedule_command {
    cnk_uuid target;
    int64_t value;
    cnk_schedule_pair *places, *jobs;
    size_t place_count, job_count;
} cnk_schedule_command;

/* Returns whose batch it is. A kind that this release does not know is a HOLE. */
cnk_schedule_kind cnk_schedule_kind_of(const cnk_batch *batch);
/* Starts a batch of the scheduler. */
void cnk_schedule_builder_init(cnk_batch_builder *builder, cnk_schedule_kind kind);

/* Appends a batch with the command to `out`. Returns 0 or ENOMEM. */
int cnk_schedule_command_write(cnk_schedule_kind kind, const cnk_schedule_command *command, int64_t now_ms,
                               cnk_writer *out);
/* Reads a record's value. Returns 0, ECORRUPT or ENOMEM. The caller frees the command. */
int cnk_schedule_command_read(const cnk_record *record, cnk_schedule_command *ret_command);
/* Frees the lists, and empties the command. */
void cnk_schedule_command_free(cnk_schedule_command *command);
/* Returns the index of the partition among the command's places, or -1. */
ptrdiff_t cnk_schedule_place_of(const cnk_schedule_command *command, int32_t partition);

/* Returns the number of the job that the item holds, or -1 if it holds none. */
int64_t cnk_schedule_number_of(const cnk_schedule_item *item);
/* Returns the key of a job's copy: the value of its last header CNK_SCHEDULE_HEADER_KEY, or else its own key. p NULL: none. */
cnk_text cnk_schedule_copy_key(const cnk_record *record);
/* Adds a job to a MOVED batch. Returns the builder's errors. */
int cnk_schedule_add_moved(cnk_batch_builder *builder, const cnk_record *record, int64_t number, int64_t due_ms);
/* Adds a job's copy to a batch for the target. Returns the builder's errors. */
int cnk_schedule_add_copy(cnk_batch_builder *builder, const cnk_record *record, const char *topic, int64_t number,
                          int64_t due_ms, int64_t now_ms);
/* Returns the job's number if the record is a copy from this topic, or else -1. */
int64_t cnk_schedule_origin_of(const cnk_record *record, const char *topic);

#endif
