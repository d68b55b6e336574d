/* A block: batches that a queue has read, with an index. Many answers borrow from one block, so members that take a few
 * records each cause one read. For the partition's shard, unless a function says otherwise. */
#ifndef CNK_DELIVERY_BLOCK_H
#define CNK_DELIVERY_BLOCK_H

#include "broker/request/op_fetch.h"
#include "broker/shard/shard.h"

typedef struct cnk_block_batch {
    int64_t first, last;
    cnk_slices at;
    uint32_t bytes;
    bool is_compressed;
} cnk_block_batch;

typedef struct cnk_block {
    /* asked */
    int64_t from;
    uint32_t bytes_max;
    bool read_committed;
    uint64_t tenant;
    void (*done)(struct cnk_block *block);
    void *arg;
    /* answered */
    int error;                /* of the fetch; EAGAIN: it was put off; ECORRUPTMESSAGE: a batch is damaged */
    int64_t end;              /* offsets in [from, end) that are in no batch have no record to deliver */
    cnk_block_batch *batches; /* without markers and aborted batches */
    size_t count, capacity;
    cnk_fetch_part part;
    /* block.c's */
    cnk_shard *shard; /* NULL: the broker is freed */
    _Atomic uint32_t refs;
    cnk_list node;
    chronik_post post;
    cnk_context context;
    cnk_fetch fetch;
} cnk_block;

/* Reads into a new block with one reference. `done` is called once, perhaps from inside. Returns 0 or ENOMEM. */
int cnk_delivery_block_read(const cnk_partition *p, const cnk_block *asked);
void cnk_delivery_block_ref(cnk_block *block);
void cnk_delivery_block_unref(const cnk_shard *here, cnk_block *block); /* on any shard; NULL-safe */
void cnk_delivery_blocks_close(cnk_shard *shard);                       /* after cnk_fetch_keep */

/* The first batch that ends at or after the offset. NULL: there is none. Any thread. */
const cnk_block_batch *cnk_delivery_block_find(const cnk_block *block, int64_t offset);

#endif
