/* The blocks that queues keep for their next fetches; see queue.h. They share a budget, and the queue that has read least recently
 * gives its blocks up first. */
#include "broker/delivery/queue.h"

#include <string.h>

enum { LAST = CNK_DELIVERY_PLAINS_MAX - 1 };

static void unlist_if_empty(cnk_share_queue *q) {
    if (q->read.block == NULL && q->read.plains[0] == NULL) cnk_list_remove(&q->read.node);
}

static void forget_block(cnk_share_queue *q) {
    if (q->read.block == NULL) return;

    q->shard->delivery->cached_bytes -= q->read.block->part.bytes;
    cnk_delivery_block_unref(q->shard, q->read.block);
    q->read.block = NULL;
    unlist_if_empty(q);
}

static void forget_plain(cnk_share_queue *q, size_t i) {
    cnk_plain **plains = q->read.plains;
    if (plains[i] == NULL) return;

    q->shard->delivery->cached_bytes -= cnk_delivery_plain_bytes(plains[i]);
    cnk_delivery_plain_free(plains[i]);
    memmove(plains + i, plains + i + 1, (LAST - i) * sizeof(cnk_plain *));
    plains[LAST] = NULL;
    unlist_if_empty(q);
}

void cnk_delivery_keep_none(cnk_share_queue *q) {
    forget_block(q);
    while (q->read.plains[0]) forget_plain(q, 0);
}

static void admit(cnk_share_queue *q, uint64_t bytes) {
    cnk_shard *shard = q->shard;
    while (shard->delivery->cached_bytes > shard->broker->options.fetch_cold_bytes_max / CNK_DELIVERY_CACHED_PART)
        cnk_delivery_keep_none(CNK_CONTAINER(shard->delivery->cached.next, cnk_share_queue, read.node));

    shard->delivery->cached_bytes += bytes;
    cnk_list_remove(&q->read.node);
    cnk_list_push_back(&shard->delivery->cached, &q->read.node);
}

void cnk_delivery_keep(cnk_share_queue *q, cnk_block *block) {
    forget_block(q);
    if (block == NULL) return;

    admit(q, block->part.bytes);
    q->read.block = block;
    q->read.used_ms = q->window.now_ms;
}

static void put_first(cnk_share_queue *q, cnk_plain *plain, size_t from) {
    memmove(q->read.plains + 1, q->read.plains, from * sizeof(cnk_plain *));
    q->read.plains[0] = plain;
}

void cnk_delivery_keep_plain(cnk_share_queue *q, cnk_plain *plain) {
    forget_plain(q, LAST);
    admit(q, cnk_delivery_plain_bytes(plain));
    plain->read_ms = q->window.now_ms;
    put_first(q, plain, LAST);
}

const cnk_plain *cnk_delivery_kept_plain(cnk_share_queue *q, int64_t offset) {
    for (size_t i = 0; i <= LAST && q->read.plains[i]; i++) {
        cnk_plain *plain = q->read.plains[i];
        if (offset < plain->from || offset >= plain->end) continue;

        put_first(q, plain, i);
        return plain;
    }
    return NULL;
}

/* A plain block's time counts from its read. Otherwise a slow key could use it long after its records were erased. */
int64_t cnk_delivery_keep_review(cnk_share_queue *q) {
    const int64_t too_old_ms = q->window.now_ms - CNK_DELIVERY_KEEP_MS;
    if (q->read.used_ms <= too_old_ms) forget_block(q);

    int64_t oldest_ms = q->read.block ? q->read.used_ms : CNK_WINDOW_NEVER;
    for (size_t i = CNK_DELIVERY_PLAINS_MAX; i-- > 0;) {
        const cnk_plain *plain = q->read.plains[i];
        if (plain && plain->read_ms <= too_old_ms)
            forget_plain(q, i);
        else if (plain && plain->read_ms < oldest_ms)
            oldest_ms = plain->read_ms;
    }
    return oldest_ms == CNK_WINDOW_NEVER ? 0 : oldest_ms + CNK_DELIVERY_KEEP_MS;
}
