/* What systems do differently, and more than one file needs: see "Ports" in the README. Any thread. */
#ifndef CNK_IO_SYSTEM_H
#define CNK_IO_SYSTEM_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

/* Processors that this process may keep busy: those that it may run on, or fewer where its control group has a quota. At
 * least 1. */
unsigned cnk_processors(void);
/* Threads of the lane IDLE. Only a query node uses them all. */
static inline unsigned cnk_idle_threads_max(void) {
    const unsigned all = cnk_processors();
    return all > 32 ? 32 : all;
}
/* Those that other nodes use: one for two processors, 8 at most. */
static inline unsigned cnk_idle_threads(void) {
    const unsigned half = cnk_processors() / 2;
    return half < 1 ? 1 : half > 8 ? 8 : half;
}
/* For one-shot SQL. Two at least, so that one long query cannot hold up all others. Views have one more. */
static inline unsigned cnk_query_threads(void) {
    const unsigned half = cnk_processors() / 2;
    return half < 2 ? 2 : half > 32 ? 32 : half;
}

/* The quota of a control group in whole processors, rounded up; 0: none. `groups` is /proc/self/cgroup, `root` is where the
 * hierarchies are mounted. */
unsigned cnk_processors_quota(const char *groups, const char *root);

/* Bytes of memory that this process may use: the machine's, or fewer by its control group. 0: unknown. */
uint64_t cnk_memory(void);
uint64_t cnk_memory_limit(const char *groups, const char *root); /* as cnk_processors_quota */

int64_t cnk_wall_ms(void); /* Unix time */

void cnk_thread_name_set(const char *name); /* the calling thread's; at most 15 bytes */

/* A condition variable for cnk_condition_wait. 0 or an errno. */
int cnk_condition_init(pthread_cond_t *condition);
/* As pthread_cond_timedwait, with `until` on the clock of cnk_posix_now_ns. */
int cnk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until);

/* As fsync, and on every system through the device's cache. */
int cnk_fsync(int fd);

char **cnk_environment(void); /* the process's variables; borrowed */

/* A descriptor that is readable from cnk_wakeup_send until cnk_wakeup_take. Both ends may be the same one. 0, or -1 with
 * errno. */
typedef struct cnk_wakeup {
    int read, write; /* -1: none */
} cnk_wakeup;
#define CNK_WAKEUP_INIT                                                                                                \
    { -1, -1 }

int cnk_wakeup_open(cnk_wakeup *wakeup);
void cnk_wakeup_send(const cnk_wakeup *wakeup);
void cnk_wakeup_take(const cnk_wakeup *wakeup);
void cnk_wakeup_close(cnk_wakeup *wakeup); /* accepts a half-made one */

#endif
