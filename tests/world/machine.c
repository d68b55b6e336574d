/* Every host is the same small machine, whichever the real one is. */
#include <errno.h>
#include <linux/futex.h>
#include <mbedtls/pkcs5.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "world/clocks.h"
#include "world/descriptors.h"
#include "world/scheduler.h"

enum { PROCESSORS = 2, PAGE_BYTES = 4096, PAGES = 1 << 20, FILES_MAX = 65536 };

pid_t WRAP(getpid)(void) { return running->process->pid; }

int WRAP(gethostname)(char *ret_name, size_t size) {
    snprintf(ret_name, size, "host%d", running->process->host->number);
    return 0;
}

long WRAP(sysconf)(int name) {
    switch (name) {
    case _SC_NPROCESSORS_ONLN: return PROCESSORS;
    case _SC_PAGESIZE: return PAGE_BYTES;
    case _SC_PHYS_PAGES: return PAGES;
    default: return fail_with(EINVAL);
    }
}

int WRAP(getrlimit)(int resource, struct rlimit *ret) {
    ret->rlim_cur = ret->rlim_max = resource == RLIMIT_NOFILE ? FILES_MAX : RLIM_INFINITY;
    return 0;
}

int WRAP(getrusage)(int who, struct rusage *ret) {
    (void)who;
    *ret = (struct rusage){0};
    return 0;
}

static long futex(const uint32_t *word, int operation, uint32_t value, const struct timespec *timeout) {
    CNK_ASSERT(operation == FUTEX_WAKE_PRIVATE || operation == FUTEX_WAIT_PRIVATE);

    if (operation == FUTEX_WAKE_PRIVATE)
        fibers_wake(word, (int)value);
    else if (*word == value)
        (void)fiber_wait(word, timeout ? world_now() + ns_of(timeout) : NEVER);
    return 0;
}

long WRAP(syscall)(long number, long a, long b, long c, long d) {
    /* The library remembers this refusal beyond one run, so the call must not change the schedule. */
    if (number == SYS_io_setup) return fail_with(ENOSYS);

    fiber_preempt();

    switch (number) {
    case SYS_futex: return futex((uint32_t *)a, (int)b, (uint32_t)c, (struct timespec *)d);
    case SYS_write: wakeup_send(running->process, (int)a); return sizeof(uint64_t);
    case SYS_read: return wakeup_take((int)a) ? (long)sizeof(uint64_t) : fail_with(EAGAIN);
    case SYS_preadv2: return fail_with(EAGAIN); /* there is no page cache */
    default: halt("there is no system call %ld", number);
    }
}

/* With all its rounds, hashing passwords would take two thirds of the time. */
int WRAP(mbedtls_pkcs5_pbkdf2_hmac)(mbedtls_md_context_t *md, const uint8_t *password, size_t password_len,
                                    const uint8_t *salt, size_t salt_len, unsigned rounds, uint32_t len, uint8_t *ret) {
    (void)rounds;
    return mbedtls_pkcs5_pbkdf2_hmac(md, password, password_len, salt, salt_len, 1, len, ret);
}
