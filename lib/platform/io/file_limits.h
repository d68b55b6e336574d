/* Adapts to the limits that the system sets for the process's files. Any thread. */
#ifndef CNK_IO_FILE_LIMITS_H
#define CNK_IO_FILE_LIMITS_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>

/* Returns `bytes` if a file of that size is within the process's limit (ulimit -f). Else returns half of the limit, which leaves room
 * for a pack that is larger than its source, but at least 100,000, the least size of the log's files. */
uint64_t cnk_file_bytes_within_limit(uint64_t bytes);

/* Returns true if a call failed for lack of descriptors. That passes, and says nothing of the file or the disk. */
static inline bool cnk_lacks_descriptors(int sys_errno) { return sys_errno == EMFILE || sys_errno == ENFILE; }

#endif
