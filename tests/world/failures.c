/* A fiber cannot drop itself. So a dying process pauses, and a fiber of the driver ends it. */
#include "world/failures.h"

#include <errno.h>
#include <execinfo.h>
#include <signal.h>
#include <unistd.h>

#include "world/descriptors.h"
#include "world/scheduler.h"

enum { FRAMES_MAX = 48 };

static unsigned judged_kinds;
static call_judge current_judge;

static void print_stack(int number) {
    void *stack[FRAMES_MAX];
    backtrace_symbols_fd(stack, backtrace(stack, FRAMES_MAX), STDERR_FILENO);
    raise(number);
}

/* ASan's handler stays. */
static void print_stack_at(int number) {
    struct sigaction former, printing = {.sa_handler = print_stack, .sa_flags = (int)SA_RESETHAND};
    if (sigaction(number, NULL, &former) == 0 && former.sa_handler == SIG_DFL) sigaction(number, &printing, NULL);
}

void world_judge_calls(unsigned kinds, call_judge judge) {
    judged_kinds = kinds;
    current_judge = judge;

    print_stack_at(SIGSEGV);
    print_stack_at(SIGABRT);
    print_stack_at(SIGPROF);
}

static void *end_process(void *arg) {
    process *p = arg;
    p->exit_code = -SIGKILL;
    fibers_drop(p);
    (void)descriptors_close_all(p);
    return NULL;
}

bool call_fails(fallible kind, int error) {
    if (!(judged_kinds & kind) || running->process == &driver) return false;

    void *stack[FRAMES_MAX];
    const int former_error = errno, depth = backtrace(stack, FRAMES_MAX);
    const outcome decided = current_judge(kind, stack + 1, depth - 1);

    if (decided == OUTCOME_DIES) {
        world_pause(running->process, true);
        fiber_new(&driver, end_process, running->process)->detached = true;
        (void)fiber_wait(NULL, NEVER);
    }

    if (decided == OUTCOME_LACKS_SPACE) error = ENOSPC;
    errno = decided == OUTCOME_PASSES ? former_error : error;
    return decided != OUTCOME_PASSES;
}
