/* See marks.h. The bytes below FIRST belong to io/disk.c. */
#include "assembly/multiprocess/marks.h"

#include <fcntl.h>

#define FIRST (UINT64_C(1) << 61)
#define END (2 * FIRST)

uint64_t cnk_shared_mark_of(uint64_t random) { return FIRST + random % (END - FIRST); }

void cnk_shared_mark_set(int directory, uint64_t mark) {
#ifdef __linux__
    (void)fcntl(directory, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_start = (off_t)mark, .l_len = 1});
#else
    (void)directory;
    (void)mark;
#endif
}

/* Returns any mark in the range, or 0. */
static uint64_t find(int directory, uint64_t first, uint64_t end) {
    if (first < FIRST || first >= end || end > END) return 0;

#ifdef __linux__
    struct flock lock = {.l_type = F_WRLCK, .l_start = (off_t)first, .l_len = (off_t)(end - first)};
    if (fcntl(directory, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK && lock.l_len == 1)
        return (uint64_t)lock.l_start;
#else
    (void)directory;
#endif
    return 0;
}

bool cnk_shared_mark_is_set(int directory, uint64_t mark) { return find(directory, mark, mark + 1) != 0; }

size_t cnk_shared_marks_list(int directory, uint64_t *marks, size_t capacity) {
    size_t count = 0;

    for (uint64_t first = FIRST, mark; count < capacity && (mark = find(directory, first, END)); first = mark + 1) {
        for (uint64_t lower; (lower = find(directory, first, mark));) mark = lower;
        marks[count++] = mark;
    }
    return count;
}
