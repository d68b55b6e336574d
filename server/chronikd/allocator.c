/* glibc gives each thread an arena, and keeps up to 64 MiB of freed memory in each. No budget counts that memory. */
#include "allocator.h"

#ifdef __GLIBC__
#include <malloc.h>
#endif

enum {
    SMALL_BUDGET_BYTES = 1000000000,
    ARENAS = 2,
    MAPPED_BYTES_MIN = 1280 << 10, /* above the largest usual batch, whose buffers are reused */
    KEPT_BYTES = 4 << 20
};

void allocator_fit(uint64_t budget_bytes) {
    if (budget_bytes == 0 || budget_bytes >= SMALL_BUDGET_BYTES) return;

#ifdef __GLIBC__
    (void)mallopt(M_ARENA_MAX, ARENAS);
    (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES_MIN);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
#endif
}
