/* What io_sim.c, io_calls.c and real_loop.c share: the state of the simulated world. */
#ifndef SIM_IO_STATE_H
#define SIM_IO_STATE_H

#include <setjmp.h>
#include <ucontext.h>

#include "platform/base/list.h"
#include "platform/base/rng.h"
#include "platform/io/posix.h"
#include "sim/io_sim.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define SIM_ASAN 1
#endif
#if __has_feature(thread_sanitizer)
#define SIM_TSAN 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__)
#define SIM_ASAN 1
#endif
#if defined(__SANITIZE_THREAD__)
#define SIM_TSAN 1
#endif

/* Where a fiber, or the scheduler, goes on. */
typedef struct sim_context {
    ucontext_t whole;
    jmp_buf jump;
    bool can_jump;
} sim_context;

enum {
    READ_THREADS_MAX = 4,
    COMPUTE_THREADS = 2,
    LOOP_THREADS = 2, /* of real_loop.c */
    THREADS_MAX = READ_THREADS_MAX + COMPUTE_THREADS + CNK_LANE_PACKS_THREADS + LOOP_THREADS + 4,
    SENDERS_MAX = 1 + SIM_LOOPS_MAX + THREADS_MAX,
    STACK_BYTES = 512 * 1024,
    DIRECT_ALIGN = 4096,
    WALL_START_S = 1767225600 /* 2026-01-01 */
};

typedef struct queue {
    chronik_post *first, **end;
} queue;

struct chronik_timer {
    chronik_timer *next;
    uint64_t at_ns, number;
    void (*fire)(void *arg);
    void *arg;
};

typedef struct sim_loop {
    sim_world *world;
    chronik_loop handle;
    unsigned index;
    queue mail[SENDERS_MAX];
    unsigned mail_count;
    queue deferred;
    chronik_timer *timers;
    uint64_t timer_numbers, next_timer_ns, firing_ns;
    uint64_t stalled_until_ns; /* its thread does not get the processor */
} sim_loop;

typedef enum thread_state {
    THREAD_IDLE,
    THREAD_SLEEPS, /* in a disk call */
    THREAD_WAITS   /* in sim_thread_wait; it stays there when the world dies */
} thread_state;

typedef struct sim_thread {
    sim_world *world;
    unsigned lane, sender;
    thread_state state;
    uint64_t wake_ns;
    chronik_job *job;
    void (*run_loop)(sim_world *world); /* NULL: a thread of a lane */
    void *stack;                        /* NULL: not started */
    sim_context context;
#ifdef SIM_ASAN
    void *fake_stack;
#endif
#ifdef SIM_TSAN
    void *fiber;
#endif
} sim_thread;

typedef struct sim_lane {
    queue ready;
    chronik_post *delayed;
} sim_lane;

typedef struct fault {
    uint64_t at_call; /* or 0: the next call that fits */
    sim_op op;
    char path_part[SIM_LABEL_SIZE];
    int code; /* 0: this slot is free */
} fault;

struct chronik_file {
    cnk_list link;
    sim_inode *inode;
    unsigned flags; /* as given to the disk */
    char path[];
};

struct sim_world {
    bool even; /* sim_world_even */
    sim_disk *disk;
    sim_world_options options;
    cnk_rng rng, entropy_rng;
    uint32_t lies_one_in;     /* syncs; 0: none */
    uint32_t refusals_one_in; /* writes; 0: none */
    uint64_t refusing_until_ns;
    bool hung; /* syncs do not return */
    uint64_t slow_sync_ns;
    uint64_t start_ns, now_ns, calls, crash_at;
    int64_t wall_start_ms;
    chronik_io io;

    sim_loop loops[SIM_LOOPS_MAX];
    sim_lane lanes[CNK_LANE_COUNT];
    sim_thread threads[THREADS_MAX];
    unsigned thread_count, jobs_waiting;
    struct { /* set by real_loop.c */
        void (*call)(sim_world *world, void (*run)(void *arg), void *arg);
        void (*end)(void);
    } real_loop;

    unsigned sender;
    bool in_loop;
    sim_thread *running; /* NULL: the scheduler, or the test */
    sim_context scheduler;
#ifdef SIM_ASAN
    void *scheduler_fake_stack;
    const void *scheduler_stack;
    size_t scheduler_stack_size;
#endif
#ifdef SIM_TSAN
    void *scheduler_fiber;
#endif

    cnk_list files;
    fault faults[SIM_FAULTS_MAX];
    unsigned fault_count, faults_hit, open_files;
    bool dead;    /* no I/O any more */
    bool crashed; /* by a crash, not by the end of the test */
    bool limping;
    char crash_point[SIM_LABEL_SIZE], last_call[SIM_LABEL_SIZE];
};

extern const chronik_disk_ops sim_disk_ops;
extern const chronik_net_ops sim_net_ops;

uint64_t sim_below(sim_world *world, uint64_t bound);
bool sim_chance(sim_world *world, uint32_t one_in);
void sim_mix(sim_world *world, uint64_t value);
void sim_trace(sim_world *world, const char *format, ...) CHRONIK_PRINTF(2, 3);
void sim_pass(sim_world *world, uint64_t ns); /* virtual time goes by; a fiber steps aside */
void sim_die(sim_world *world, const char *where);
int sim_fault_take(sim_world *world, sim_op op, const char *path); /* a planned failure's code, or 0 */
void sim_file_free(sim_world *world, chronik_file *file);

/* Adds a thread that belongs to no lane. It waits until its wake_ns is set, and `run_loop` never returns. */
sim_thread *sim_thread_new(sim_world *world, void (*run_loop)(sim_world *world));
/* Puts the running thread aside until that time. Others may change its wake_ns meanwhile. */
void sim_thread_wait(sim_world *world, uint64_t until_ns);
/* Runs the thread until it steps aside. From outside of all callbacks only. */
void sim_thread_run(sim_world *world, sim_thread *thread);

#endif
