/* A program that returns must have freed its memory and closed its descriptors: a host program would lose them. */
#include "world/process.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "world/descriptors.h"
#include "world/scheduler.h"

static host hosts[HOSTS_MAX];
static int host_count = 1, last_pid = 100;

process driver = {.host = &hosts[0], .pid = 1, .exit_code = STILL_RUNS};

host *world_host(void) {
    CNK_ASSERT(host_count < HOSTS_MAX);
    hosts[host_count].number = host_count;
    return &hosts[host_count++];
}

void world_set_clock(host *h, int64_t ahead_ns) { h->clock_ahead_ns = ahead_ns; }

static void *process_main(void *arg) {
    process *p = arg;
    p->exit_code = program_main(p);
    world_close(p->signals);

    if (descriptors_close_all(p) > 0) halt("a process leaks descriptors");
    if (p->memory_bytes > 0) halt("a process leaks %zu bytes", p->memory_bytes);
    return NULL;
}

process *world_spawn(host *h, char **argv, int output, int log) {
    process *p = malloc(sizeof *p);
    CNK_ASSERT(p);

    const uint64_t uptime_ns = SECOND << draw_below(26);
    *p = (process){.host = h, .pid = ++last_pid, .exit_code = STILL_RUNS, .argv = argv, .output = output, .log = log};
    p->boot_ns = (int64_t)world_now() - (int64_t)uptime_ns;
    p->signals = wakeup_open(p);

    (void)fiber_new(p, process_main, p);
    return p;
}

void world_terminate(process *p) {
    if (p->exit_code == STILL_RUNS) wakeup_send(p, p->signals);
}

void world_kill(process *p) {
    if (p->exit_code == STILL_RUNS) p->exit_code = -SIGKILL;

    fibers_drop(p);
    (void)descriptors_close_all(p);
    close(p->output);
    close(p->log);
}

void world_pause(process *p, bool paused) {
    p->paused = paused;
    fibers_reconsider();
}

int world_exit_code(const process *p) { return p->exit_code; }

size_t world_memory_bytes(const process *p) { return p->memory_bytes; }

uint64_t world_wakes(const process *p) { return p->wakes; }
