/* A host is a machine, and outlives its processes. A process owns fibers, descriptors and memory. Neither is ever freed. */
#ifndef WORLD_PROCESS_H
#define WORLD_PROCESS_H

#include "world/world.h"

enum { HOSTS_MAX = 64, STILL_RUNS = 256 };

typedef struct host {
    int number; /* the driver's is 0 */
    int64_t clock_ahead_ns;
} host;

typedef struct process {
    host *host;
    int pid, exit_code;
    bool paused;
    int64_t boot_ns;     /* the zero of its monotonic clock, in the world's time */
    size_t memory_bytes; /* allocated and not freed */
    uint64_t wakes;      /* its calls of epoll_wait */
    char **argv;
    int output, log; /* real descriptors */
    int signals;     /* readable after world_terminate */

    struct {
        struct chronik_node *node;
        bool is_ready;
        int phase, threads;
    } application;
} process;

extern process driver;

/* Adds a machine. */
host *world_host(void);

/* Sets a host's wall clock, relative to the true time. */
void world_set_clock(host *h, int64_t ahead_ns);

/* Starts program.c. It borrows argv, which ends with NULL, and takes the two descriptors. */
process *world_spawn(host *h, char **argv, int output, int log);

/* Asks the process to stop, as SIGTERM does. */
void world_terminate(process *p);

/* Drops its fibers and closes its descriptors, as SIGKILL does. A process that has exited needs this too, once. */
void world_kill(process *p);

/* Stops or continues all its fibers. Its sockets still take connections and bytes. */
void world_pause(process *p, bool paused);

/* Returns STILL_RUNS, its exit code, or -SIGKILL. */
int world_exit_code(const process *p);

/* Returns the bytes that it has allocated and not freed. */
size_t world_memory_bytes(const process *p);

/* Returns how often its loops have turned. */
uint64_t world_wakes(const process *p);

/* Is the main function of each process. */
int program_main(process *p);

#endif
