#include "platform/io/file_limits.h"

#include <sys/resource.h>

enum { FILE_BYTES_MIN = 100000, BLOCK_BYTES = 4096 };

uint64_t cnk_file_bytes_within_limit(uint64_t bytes) {
    struct rlimit size;
    if (getrlimit(RLIMIT_FSIZE, &size) != 0 || size.rlim_cur == RLIM_INFINITY) return bytes;
    const uint64_t limit = (uint64_t)size.rlim_cur / BLOCK_BYTES * BLOCK_BYTES;
    if (bytes <= limit || bytes <= FILE_BYTES_MIN) return bytes;
    return limit / 2 > FILE_BYTES_MIN ? limit / 2 : FILE_BYTES_MIN;
}
