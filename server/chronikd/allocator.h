/* Fits the process's allocator to a small memory budget. The library leaves that to its host program. */
#ifndef CHRONIKD_ALLOCATOR_H
#define CHRONIKD_ALLOCATOR_H

#include <stdint.h>

/* Call it before any thread starts. `budget_bytes` 0: there is no budget. */
void allocator_fit(uint64_t budget_bytes);

#endif
