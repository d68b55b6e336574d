/* See block.h. */
#include "broker/delivery/block.h"

#include "broker/delivery/queue.h"
#include "broker/request/fetch.h"
#include "broker/shard/route.h"
#include "platform/base/mem.h"
#include "storage/log/batch_reader.h"

enum { ROOM_WAIT_MS = 500 }; /* for a buffer of cold reads */

static int index_batches(cnk_block *b) {
    cnk_log_batch_reader reader = {0};
    int rc;
    cnk_log_batch_reader_set(&reader, b->part.slices, b->part.slice_count, b->from, INT64_MAX);
    cnk_log_batch_reader_set_aborted(&reader, b->part.aborted, b->part.aborted_count);
    while ((rc = cnk_log_batch_reader_batch(&reader)) == 1) {
        const cnk_batch *batch = &reader.batch;
        if (batch->count == 0) continue;
        rc = cnk_array_reserve((void **)&b->batches, &b->capacity, b->count + 1, sizeof *b->batches);
        if (rc != 0) break;
        b->batches[b->count++] = (cnk_block_batch){batch->base_offset, batch->base_offset + batch->last_offset_delta,
                                                   reader.before, batch->len, cnk_batch_codec(batch) != 0};
    }
    b->end = cnk_log_batch_reader_next_offset(&reader);
    cnk_log_batch_reader_free(&reader);
    return rc == 0 || rc == CHRONIK_ENOMEM ? rc : CHRONIK_ECORRUPTMESSAGE;
}

/* An empty answer proves a gap as far as the fetch has looked. Too many aborted transactions make it stop early. */
static int index_gap(cnk_block *b) {
    cnk_partition *p;
    if (b->part.put_off) return CHRONIK_EAGAIN;
    const int rc = cnk_shard_route_partition(b->shard, b->part.route.stream, &p);
    if (rc != 0) return rc;
    b->end = b->read_committed ? b->part.last_stable_offset : b->part.high_watermark;
    if (b->read_committed &&
        cnk_log_aborted_in(cnk_replica_log(p->replica), b->from, b->end, NULL, 0) > CNK_FETCH_ABORTED_MAX)
        b->end = b->from + 1;
    return 0;
}

static void fetched(cnk_fetch *op) {
    cnk_block *b = CNK_CONTAINER(op, cnk_block, fetch);
    b->error = b->part.error;
    if (b->error == 0) b->error = b->part.bytes > 0 ? index_batches(b) : index_gap(b);
    if (b->error == 0 && b->end <= b->from) b->error = CHRONIK_EAGAIN;
    b->done(b);
}

int cnk_delivery_block_read(const cnk_partition *p, const cnk_block *asked) {
    cnk_block *b = cnk_memdup(asked, sizeof *b);
    if (b == NULL) return CHRONIK_ENOMEM;
    b->shard = p->shard;
    atomic_init(&b->refs, 1);
    cnk_list_push_back(&p->shard->delivery->blocks, &b->node);
    b->context.tenant = b->tenant;
    b->part = (cnk_fetch_part){.route = {.topic_id = p->topic_id, .partition = p->number},
                               .leader_epoch = -1,
                               .offset = b->from,
                               .bytes_max = b->bytes_max};
    b->fetch = (cnk_fetch){.context = &b->context,
                           .max_wait_ms = cnk_shard_reads_wait(p->shard) ? ROOM_WAIT_MS : 0, /* joins their line */
                           .bytes_max = b->bytes_max,
                           .read_committed = b->read_committed,
                           .portable = true,
                           .parts = &b->part,
                           .part_count = 1,
                           .done = fetched};
    const int rc = cnk_broker_fetch(p->shard, &b->fetch);
    if (rc < 0) b->part.error = rc;
    if (rc != CNK_PENDING) fetched(&b->fetch);
    return 0;
}

static void block_free(chronik_post *post) {
    cnk_block *b = CNK_CONTAINER(post, cnk_block, post);
    cnk_list_remove(&b->node);
    cnk_broker_fetch_end(&b->fetch);
    cnk_free(b->batches);
    cnk_free(b);
}

void cnk_delivery_block_ref(cnk_block *block) { atomic_fetch_add(&block->refs, 1); }

void cnk_delivery_block_unref(const cnk_shard *here, cnk_block *block) {
    if (block == NULL || atomic_fetch_sub(&block->refs, 1) > 1) return;
    block->post.run = block_free;
    if (block->shard == NULL) {
        block_free(&block->post);
        return;
    }
    /* Never from inside: freed memory lets other fetches complete. */
    const chronik_loop *loop = block->shard->loop;
    (here == block->shard ? loop->ops->defer : loop->ops->post)(loop->self, &block->post);
}

void cnk_delivery_blocks_close(cnk_shard *shard) {
    CNK_LIST_EACH (node, &shard->delivery->blocks) {
        cnk_block *b = CNK_CONTAINER(node, cnk_block, node);
        cnk_list_remove(node);
        b->shard = NULL;
        if (atomic_load(&b->refs) == 0) block_free(&b->post);
    }
}

const cnk_block_batch *cnk_delivery_block_find(const cnk_block *block, int64_t offset) {
    size_t low = 0, high = block->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (block->batches[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < block->count ? &block->batches[low] : NULL;
}
