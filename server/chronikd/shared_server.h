/* `chronikd shared-server DIR [look]`: the server that a shared open or a tool starts. lib/assembly/multiprocess/start.h has its protocol. */
#ifndef CHRONIKD_SHARED_SERVER_H
#define CHRONIKD_SHARED_SERVER_H

#include <stdbool.h>

#include <chronik/node.h>

/* Leaves the starter's session, descriptors and user, sends standard error to the directory's log, and loads its options.
 * Only the detached process returns. After a failure it has told the starter. */
int shared_server_detach(const char *directory, bool looks, chronik_config *config);

/* These do nothing in another command. */

/* Tells the starter how the start has ended. Only the first call counts. */
void shared_server_report(int code, const char *text);
/* Begins a new log if this one is large, and keeps the last. */
void shared_server_rotate_log(void);

#endif
