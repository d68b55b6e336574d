/* The signals that stop chronikd, as a descriptor to poll. For the program's first thread; the library's block all signals. */
#ifndef CHRONIKD_SIGNALS_H
#define CHRONIKD_SIGNALS_H

#include <stdbool.h>

/* Returns a descriptor that SIGTERM, SIGINT and SIGHUP make readable, or -1. Call it once. It also ignores SIGPIPE.
 * A signal that is ignored stays so: nohup and the shell's `&` ask for that. */
int signals_open(void);

/* Takes one signal. Returns false if none has come. */
bool signals_take(int fd);

#endif
