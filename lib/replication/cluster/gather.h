/* Reads many payloads from one file of the WAL with few reads, and puts them one behind the other. One thread at a time may use a gather. */
#ifndef CNK_CLUSTER_GATHER_H
#define CNK_CLUSTER_GATHER_H

#include "storage/wal/wal.h"

#define CNK_GATHER_GAP_BYTES (64u << 10) /* payloads that are closer share a read */
#define CNK_GATHER_READ_BYTES (2u << 20) /* of one read, unless a single payload is larger */

typedef struct cnk_gather_item {
    uint64_t stream, file_pos;
    uint32_t len, crc;
    size_t at; /* in `bytes` */
    int code;  /* after the run: 0, ECORRUPT, EIO, ENOMEM, or ENOTFOUND if the file is gone */
} cnk_gather_item;

typedef struct cnk_gather { /* zeroed: empty */
    uint32_t file_seq;
    cnk_gather_item *items; /* in the order in which they were added */
    size_t count, capacity;
    uint8_t *bytes; /* their payloads, in the same order */
    size_t len, bytes_size;
    uint8_t *window; /* receives each read */
    size_t window_size;
} cnk_gather;

/* Forgets the items, and keeps the buffers. */
void cnk_gather_begin(cnk_gather *gather, uint32_t file_seq);
/* Adds an entry of that file, or one without a payload. Returns 0 or ENOMEM. */
int cnk_gather_add(cnk_gather *gather, uint64_t stream, const cnk_wal_place *place);
/* Reads the payloads, checks their CRCs, and sets each item's code. It blocks, so only jobs call it. */
void cnk_gather_run(cnk_gather *gather, cnk_wal *wal);
/* Frees the buffers. The gather is empty afterwards. */
void cnk_gather_free(cnk_gather *gather);

#endif
