/* A plain block: a copy of a block's batches, uncompressed, with a table of their records. An ordered queue reads keys from it,
 * and cuts single records out of it for its answers (J20). Any thread, one at a time. */
#ifndef CNK_DELIVERY_PLAIN_H
#define CNK_DELIVERY_PLAIN_H

#include "broker/delivery/block.h"

#define CNK_PLAIN_BYTES_MAX (1 << 20) /* a plain block ends with the batch that reaches this */

typedef struct cnk_plain_record { /* places are in the block's data */
    int64_t offset, timestamp;
    uint32_t header_at; /* of its batch */
    uint32_t at, len, key_at;
    int32_t key_len; /* -1: it has no key */
} cnk_plain_record;

typedef struct cnk_plain {
    int64_t from, end; /* offsets in [from, end) that are not in the table have no record to deliver */
    int64_t read_ms;   /* the caller's */
    cnk_writer data;
    cnk_plain_record *records; /* by offset */
    size_t count, capacity;
} cnk_plain;

/* Returns whether the block has a compressed batch. Then cnk_delivery_plain_new is work for a job. */
bool cnk_delivery_plain_is_slow(const cnk_block *block);
/* Copies the first batches of a block that was read without an error. It ends before a damaged batch. Returns 0, ENOMEM, or
 * ECORRUPTMESSAGE if that is the first. */
int cnk_delivery_plain_new(const cnk_block *block, cnk_plain **ret_plain);
/* Frees a plain block. NULL-safe. */
void cnk_delivery_plain_free(cnk_plain *plain);
/* Returns the block's memory. */
size_t cnk_delivery_plain_bytes(const cnk_plain *plain);

/* Returns the index of the first record at or after the offset; `count` if there is none. */
size_t cnk_delivery_plain_find(const cnk_plain *plain, int64_t offset);
/* Returns the record at the offset, or NULL. */
const cnk_plain_record *cnk_delivery_plain_record(const cnk_plain *plain, int64_t offset);
/* Returns the record's key, which is borrowed from the block. p NULL: it has none. */
cnk_text cnk_delivery_plain_key(const cnk_plain *plain, const cnk_plain_record *record);

/* Batches that have only some records of the log's batches, as compaction leaves them. Offsets and timestamps stay. */
typedef struct cnk_cut { /* zeroed, with a growing writer: empty */
    cnk_writer out;
    size_t batch_at; /* of the open batch */
    int32_t count;   /* of its records; 0: none is open */
} cnk_cut;

/* Makes room, so that the record's cnk_delivery_cut_add cannot fail. Returns 0 or ENOMEM. */
int cnk_delivery_cut_reserve(cnk_cut *cut, const cnk_plain_record *record);
/* Appends a record that has a higher offset than the last one. */
void cnk_delivery_cut_add(cnk_cut *cut, const cnk_plain *plain, const cnk_plain_record *record);
/* Completes the open batch, so that `out` has whole batches. */
void cnk_delivery_cut_finish(cnk_cut *cut);

#endif
