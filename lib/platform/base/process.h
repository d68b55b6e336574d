/* Tells a forked child from its parent.
 *
 * fork copies memory and descriptors, but only one thread. The other threads' changes stay half done, and their mutexes
 * stay locked. So a handle remembers its process, and a child leaves the handles of its parent alone. */
#ifndef CNK_BASE_PROCESS_H
#define CNK_BASE_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

/* Returns a number for this process that is never 0, and differs from those of all its ancestors. It makes no system
 * call from Linux 4.14 on. Any thread. */
uint32_t cnk_process(void);

/* Returns whether the caller runs in another process than the one in which cnk_process returned `process`. */
static inline bool cnk_forked(uint32_t process) { return process != cnk_process(); }

#endif
