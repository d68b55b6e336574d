/* A receipt is a record that each forwarding transaction writes into a compacted topic of the target. It tells later
 * whether that transaction was committed (L10, L11). Any thread.
 *
 *     key    TOKEN/PRODUCER-ID/EPOCH, as text. A transactional id ends with its token
 *     value  a random number, as 16 hexadecimal digits
 *
 * It has no timestamp, so the target takes it from an edge with a wrong clock. Only a target that refuses that
 * gets the time. */
#ifndef CNK_LINK_RECEIPT_H
#define CNK_LINK_RECEIPT_H

#include "broker/protocol/messages.h"

#define CNK_LINK_RECEIPTS "_chronik_receipts"
enum { CNK_LINK_RECEIPT_BYTES_MAX = 256 }; /* of a batch that this file writes */

typedef struct cnk_link_receipt {
    cnk_uuid token;
    int64_t producer_id;
    int16_t epoch;
    int32_t partition;
    int64_t offset;
    uint64_t nonce; /* tells it from a clone's receipt at the same offset of another log */
} cnk_link_receipt;

typedef enum cnk_link_verdict {
    CNK_RECEIPT_COMMITTED,
    CNK_RECEIPT_ABORTED,
    CNK_RECEIPT_MISSING,    /* the log has something else at that offset, or goes on behind it */
    CNK_RECEIPT_UNSTABLE,   /* a transaction at or before it is still open */
    CNK_RECEIPT_EMPTY,      /* the response has no batch that reaches the offset, which decides nothing */
    CNK_RECEIPT_UNREADABLE, /* the response is damaged, or memory is short */
} cnk_link_verdict;

/* Appends the transactional batch of a receipt. If `last` has another key, a tombstone for it follows in the batch.
 * Returns the number of records, or ENOMEM. */
int cnk_link_receipt_write(const cnk_link_receipt *receipt, const cnk_link_receipt *last, int32_t sequence,
                           int64_t time_ms, cnk_writer *out);
/* Appends a probe: a batch without a producer, with a tombstone for a key that no receipt has. The offset that it gets
 * proves how long the log is, since a deposed leader acknowledges nothing. Returns 0 or ENOMEM. */
int cnk_link_receipt_write_probe(int64_t time_ms, cnk_writer *out);
/* Judges the answer, without an error, to a READ_COMMITTED fetch at the receipt's offset. */
cnk_link_verdict cnk_link_receipt_judge(const cnk_link_receipt *receipt,
                                        const cnk_fetch_response_partition_data *answer);
/* Returns whether such an answer has another record, a marker or a leap at that offset. Compaction leaves none of these. */
bool cnk_link_receipt_is_replaced(const cnk_link_receipt *receipt, const cnk_fetch_response_partition_data *answer);

#endif
