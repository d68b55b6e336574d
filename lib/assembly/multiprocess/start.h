/* Starts the server of a shared directory: `chronikd shared-server DIR [look]`, which detaches itself.
 *
 * That program prints one line: 0 when it serves, or a CHRONIK_E* and a sentence. */
#ifndef CNK_MULTIPROCESS_START_H
#define CNK_MULTIPROCESS_START_H

#include "assembly/multiprocess/dial.h"

#define SHARED_STARTERS_FILE "shared.lock"

/* Ends the running server, while no other process can start one. */
typedef int shared_stopper(shared_dial *dial, chronik_error *err);

/* Stores the options, and waits until a new server is ready. `stop` may be NULL. ECLOSED: another process is starting one. */
int cnk_shared_start(shared_dial *dial, shared_stopper *stop, chronik_error *err);

#endif
