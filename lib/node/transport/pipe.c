/* Blocks of bytes in a list. Small ones have room for what comes next, so that many small messages do not take a block each; all
 * but the last are full. */
#include "node/transport/pipe.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"

typedef struct block {
    cnk_list link;
    size_t size, begin, end;
    uint8_t data[];
} block;

/* Larger ones would come from the kernel each time, page by page. */
enum { BLOCK_MIN = 4096 - sizeof(block), BLOCK_MAX = 65536 - sizeof(block) };

void cnk_transport_pipe_init(transport_pipe *p) {
    cnk_list_init(&p->blocks);
    p->bytes = 0;
}

void cnk_transport_pipe_free(transport_pipe *p) {
    for (cnk_list *l; (l = cnk_list_pop_front(&p->blocks));) cnk_free(CNK_CONTAINER(l, block, link));
    p->bytes = 0;
}

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

/* Appends the next `len` bytes of the pieces. */
static void fill(block *b, const struct iovec **iov, size_t *offset, size_t len) {
    while (len > 0) {
        const size_t n = least(len, (*iov)->iov_len - *offset);
        if (n > 0) memcpy(b->data + b->end, (const uint8_t *)(*iov)->iov_base + *offset, n);
        b->end += n;
        len -= n;
        *offset += n;
        if (*offset < (*iov)->iov_len) continue;
        ++*iov;
        *offset = 0;
    }
}

ssize_t cnk_transport_pipe_put(transport_pipe *p, pthread_mutex_t *mutex, const struct iovec *iov, int count) {
    size_t all = 0, done = 0, offset = 0;
    for (int i = 0; i < count; i++) all += iov[i].iov_len;
    pthread_mutex_lock(mutex);
    all = least(all, TRANSPORT_PIPE_BYTES_MAX - p->bytes);
    if (!cnk_list_empty(&p->blocks)) {
        block *last = CNK_CONTAINER(p->blocks.prev, block, link);
        done = least(all, last->size - last->end);
        fill(last, &iov, &offset, done);
        p->bytes += done;
    }
    pthread_mutex_unlock(mutex);
    while (done < all) {
        const size_t len = least(all - done, BLOCK_MAX), size = len < BLOCK_MIN ? BLOCK_MIN : len;
        block *b = cnk_malloc(sizeof *b + size);
        if (!b) return done > 0 ? (ssize_t)done : CHRONIK_ENOMEM;
        b->size = size;
        b->begin = b->end = 0;
        fill(b, &iov, &offset, len);
        done += len;
        pthread_mutex_lock(mutex);
        cnk_list_push_back(&p->blocks, &b->link);
        p->bytes += len;
        pthread_mutex_unlock(mutex);
    }
    return (ssize_t)done;
}

int cnk_transport_pipe_look(const transport_pipe *p, struct iovec *iov, int max) {
    int count = 0;
    CNK_LIST_EACH (l, &p->blocks) {
        if (count == max) break;
        block *b = CNK_CONTAINER(l, block, link);
        iov[count++] = (struct iovec){b->data + b->begin, b->end - b->begin};
    }
    return count;
}

void cnk_transport_pipe_take(transport_pipe *p, size_t len) {
    CNK_ASSERT(len <= p->bytes);
    p->bytes -= len;
    while (len > 0) {
        block *b = CNK_CONTAINER(p->blocks.next, block, link);
        const size_t n = least(len, b->end - b->begin);
        b->begin += n;
        len -= n;
        if (b->begin < b->end) return;
        cnk_list_remove(&b->link);
        cnk_free(b);
    }
}
