/* Counts each process's memory. The blocks are libc's own, so ASan still sees their edges, and a table has their owners.
 * A block that libc has allocated for the library, as strdup does, is not in the table.
 *
 * A killed process's memory stays, because the library's globals may point into it. */
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "world/failures.h"
#include "world/scheduler.h"

enum { BUCKET_BITS = 16 };

typedef struct block {
    struct block *next;
    uintptr_t address;
    size_t bytes;
    process *owner;
} block;

static block *buckets[1 << BUCKET_BITS], *spare;

static block **bucket_of(uintptr_t address) {
    return &buckets[address * UINT64_C(0x9e3779b97f4a7c15) >> (64 - BUCKET_BITS)];
}

static void *remember(void *memory, size_t bytes) {
    block *b = spare ? spare : calloc(1, sizeof *b);
    if (!memory || !b) halt("there is no memory for %zu bytes", bytes);
    spare = b->next;

    block **bucket = bucket_of((uintptr_t)memory);
    *b = (block){*bucket, (uintptr_t)memory, bytes, running->process};
    *bucket = b;
    b->owner->memory_bytes += bytes;
    return memory;
}

static void forget(void *memory) {
    if (!memory) return;

    block **link = bucket_of((uintptr_t)memory);
    while (*link && (*link)->address != (uintptr_t)memory) link = &(*link)->next;
    if (!*link) return;

    block *b = *link;
    b->owner->memory_bytes -= b->bytes;
    *link = b->next;
    b->next = spare;
    spare = b;
}

void *WRAP(malloc)(size_t bytes) { return call_fails(FALLIBLE_MEMORY, ENOMEM) ? NULL : remember(malloc(bytes), bytes); }

void *WRAP(calloc)(size_t count, size_t bytes) {
    return call_fails(FALLIBLE_MEMORY, ENOMEM) ? NULL : remember(calloc(count, bytes), count * bytes);
}

void *WRAP(realloc)(void *memory, size_t bytes) {
    if (call_fails(FALLIBLE_MEMORY, ENOMEM)) return NULL;

    forget(memory);
    return remember(realloc(memory, bytes), bytes);
}

void WRAP(free)(void *memory) {
    forget(memory);
    free(memory);
}

void *WRAP(mmap)(void *address, size_t bytes, int protection, int flags, int fd, off_t offset) {
    CNK_ASSERT(flags & MAP_ANONYMOUS);
    if (call_fails(FALLIBLE_MEMORY, ENOMEM)) return MAP_FAILED;

    void *memory = mmap(address, bytes, protection, flags, fd, offset);
    if (memory == MAP_FAILED) halt("there is no memory for %zu bytes", bytes);

    running->process->memory_bytes += bytes;
    return memory;
}

int WRAP(munmap)(void *memory, size_t bytes) {
    CNK_ASSERT(running->process->memory_bytes >= bytes);
    running->process->memory_bytes -= bytes;
    return munmap(memory, bytes);
}
