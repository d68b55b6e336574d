/* Hides the differences between systems that concern more than one file: see "Ports" in the README. Any thread. */
#ifndef CNK_IO_SYSTEM_H
#define CNK_IO_SYSTEM_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

/* Returns the number of processors that this process may keep busy: those that it may run on, or fewer where its
 * control group has a quota. At least 1. */
unsigned cnk_processors(void);
/* Returns the most threads of the lane IDLE: one for each processor, up to 32. Only a query node uses them all. */
static inline unsigned cnk_idle_threads_max(void) {
    const unsigned all = cnk_processors();
    return all > 32 ? 32 : all;
}
/* Returns the threads of the lane IDLE that other nodes use: one for two processors, from 1 to 8. */
static inline unsigned cnk_idle_threads(void) {
    const unsigned half = cnk_processors() / 2;
    return half < 1 ? 1 : half > 8 ? 8 : half;
}
enum { CNK_VIEW_THREADS = 2 }; /* one for quick views, and one for slow ones */
/* Returns the number of threads for one-shot SQL. There are two at least, so that one long query cannot hold up all
 * others. Views have their own. */
static inline unsigned cnk_query_threads(void) {
    const unsigned half = cnk_processors() / 2;
    return half < 2 ? 2 : half > 32 ? 32 : half;
}

/* Returns the quota of a control group in whole processors, rounded up; 0: none. `groups` is /proc/self/cgroup, `root`
 * is where the hierarchies are mounted. */
unsigned cnk_processors_quota(const char *groups, const char *root);

/* Returns the bytes of memory that this process may use: the machine's, or fewer by its control group. 0: unknown. */
uint64_t cnk_memory(void);
/* Returns the same if the control group has a limit, and otherwise 0. */
uint64_t cnk_memory_of_cgroup(void);
/* Returns the memory limit of a control group in bytes; 0: none. The arguments are those of cnk_processors_quota. */
uint64_t cnk_memory_limit(const char *groups, const char *root);

/* Returns the Unix time in milliseconds. */
int64_t cnk_wall_ms(void);

/* Names the calling thread, if the system can. The name has at most 15 bytes. */
void cnk_thread_name_set(const char *name);

/* Initializes a condition variable for cnk_condition_wait. Returns 0 or an errno. */
int cnk_condition_init(pthread_cond_t *condition);
/* Waits like pthread_cond_timedwait, with `until` on the clock of cnk_posix_now_ns. */
int cnk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until);

/* Syncs like fsync, but flushes the device's cache on every system. */
int cnk_fsync(int fd);

/* Returns the process's environment variables, borrowed. */
char **cnk_environment(void);

/* A descriptor that is readable from cnk_wakeup_send until cnk_wakeup_take. Both ends may be the same one. */
typedef struct cnk_wakeup {
    int read, write; /* -1: none */
} cnk_wakeup;
#define CNK_WAKEUP_INIT                                                                                                \
    { -1, -1 }

/* Opens both ends, non-blocking and close-on-exec. Returns 0, or -1 with errno; close the wakeup after a failure
 * too. */
int cnk_wakeup_open(cnk_wakeup *wakeup);
/* Makes the reading end readable. It never blocks. */
void cnk_wakeup_send(const cnk_wakeup *wakeup);
/* Consumes all wakeups that were sent so far. */
void cnk_wakeup_take(const cnk_wakeup *wakeup);
/* Closes both ends. It accepts a wakeup whose opening failed. */
void cnk_wakeup_close(cnk_wakeup *wakeup);

#endif
