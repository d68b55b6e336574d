/* Reads batches and records from fetched data, such as that of a FETCHED event. It skips aborted records, and those
 * outside the wanted offsets. One thread at a time. */
#ifndef CNK_LOG_BATCH_READER_H
#define CNK_LOG_BATCH_READER_H

#include <sys/uio.h>

#include <chronik/node.h>

#include "platform/base/rope.h"
#include "storage/log/log.h"
#include "storage/record/record.h"

/* Passes over the records of aborted transactions, batch by batch: a producer's are, from the first offset that is named for it to its marker. */
typedef struct cnk_aborted {
    const cnk_log_aborted *rows; /* by first offset; borrowed */
    size_t count, next;
    int64_t *producers; /* whose records are aborted now */
    size_t producer_count, producer_capacity;
} cnk_aborted;

typedef struct cnk_log_batch_reader {
    const struct iovec *slices; /* whole batches, of which one may lie in two slices; borrowed */
    size_t slice_count;
    int64_t wanted, limit; /* the first offset that was asked for; none from there on */
    cnk_aborted aborted;
    /* reading records */
    cnk_slices at, before; /* before: the start of the current batch */
    cnk_writer joined;     /* a batch that lies in two slices, in one piece */
    bool batch_open;
    cnk_batch batch;
    cnk_records records;
    chronik_header *headers;
    size_t headers_capacity;
} cnk_log_batch_reader;

/* Gives the reader borrowed slices, of which it yields the offsets [wanted, limit). */
void cnk_log_batch_reader_set(cnk_log_batch_reader *fetched, const struct iovec *slices, size_t slice_count,
                              int64_t wanted, int64_t limit);
/* Gives the reader the aborted transactions, which it borrows. Call it after cnk_log_batch_reader_set. */
void cnk_log_batch_reader_set_aborted(cnk_log_batch_reader *fetched, const cnk_log_aborted *rows, size_t count);
/* Lowers the limit to so many records; the rest is fetched again. A batch that lacks records (compaction) is given
 * whole. */
void cnk_log_batch_reader_cut(cnk_log_batch_reader *fetched, int32_t records_max);
/* Frees the memory that reading has allocated, but not the slices. It accepts a zeroed reader. */
void cnk_log_batch_reader_free(cnk_log_batch_reader *fetched);

/* Puts the next batch that has records for the reader into `batch`. Returns 1, 0 at the end, or an error, after which
 * that batch is skipped. Do not mix it with cnk_log_batch_reader_record. */
int cnk_log_batch_reader_batch(cnk_log_batch_reader *fetched);
/* Returns the offset of the next fetch: behind the last batch, whether it was read or not, and at most the limit. */
int64_t cnk_log_batch_reader_next_offset(const cnk_log_batch_reader *fetched);
/* Returns the length of a start of the data that gives the same records and the same next offset. */
size_t cnk_log_batch_reader_wanted_bytes(const cnk_log_batch_reader *fetched);
/* Reads the next record like chronik_event_record. *ret_taken gets the offset up to which the program has the records,
 * and stays as it was after an error. */
int cnk_log_batch_reader_record(cnk_log_batch_reader *fetched, chronik_record *ret_record, int64_t *ret_taken);
/* Reads the next record without converting it, for a reader whose position no commit depends on. */
int cnk_log_batch_reader_next(cnk_log_batch_reader *fetched, cnk_record *ret_record);
/* Converts a record from elsewhere; the reader keeps its list of headers. 1, ETOOLARGE, EINVAL or ENOMEM. */
int cnk_log_batch_reader_give(cnk_log_batch_reader *fetched, const cnk_record *record, chronik_record *ret_record);

#endif
