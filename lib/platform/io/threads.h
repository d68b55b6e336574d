/* Tells the library's threads from the host's, by their names and their blocked signals. Any thread. */
#ifndef CNK_IO_THREADS_H
#define CNK_IO_THREADS_H

#include <stdbool.h>

/* Returns true if all other threads are the library's, so that the host can do nothing while this one waits. Returns false if the
 * system does not tell. */
bool cnk_thread_is_alone(void);

#endif
