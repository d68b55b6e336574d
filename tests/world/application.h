/* Clients on the public C API, as threads of a node's own process. They die with it. */
#ifndef WORLD_APPLICATION_H
#define WORLD_APPLICATION_H

#include "world/process.h"

typedef enum application_phase {
    APPLICATION_STOPS,
    APPLICATION_DRAINS,
    APPLICATION_PRODUCES,
    APPLICATION_REPLACES /* it also deletes and creates the topic INPUT-replaced, under its ranges */
} application_phase;

/* Sets the topics of all applications, and the real descriptor for their history. It borrows all four. */
void world_application_use(const char *input, const char *output, const char *piped, int history);

/* Moves the process's application to the phase, and starts it if the node is ready. Returns whether it runs. */
bool world_application_steer(process *p, application_phase phase);

/* Lets the producer `outbox` commit the position, unless the node is not ready or an application runs. It does not wait. */
void world_application_commit_position(process *p, int64_t position);

/* Stops it for good, and waits for its threads. */
void application_end(process *p);

#endif
