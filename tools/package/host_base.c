/* Part of the libchronik.so that tools/package/library links. It lets the private libevent use a host's event_base that has a lock.
 *
 * Only the libevent that made a lock knows its type: a mutex of pthreads, a debugging wrapper, or a type of the host. So the private
 * copy passes each lock to the callbacks of the host's copy. If those are out of reach, the base is refused.
 *
 * The private copy has no real lock of its own, so a fork cannot leave one locked. It needs no thread ids or conditions either,
 * because only the thread that runs a base calls libevent for it. */
#include <chronik/io_event.h>

#include <dlfcn.h>
#include <event2/event.h>
#include <event2/thread.h>
#include <stdbool.h>

#include "platform/base/error.h"

/* The script has renamed the library's function to this. */
__typeof__(chronik_io_event_new) cnk_io_event_new;

/* The host's callbacks; the script has renamed the private variable. Because of this reference, the linker also exports the variable
 * from a program that links libevent statically. */
extern struct evthread_lock_callbacks evthread_lock_fns_ __attribute__((weak));

/* Stands for each global lock of the private copy. */
static char no_lock;

/* While has_lock runs, the callbacks only record that they were called. */
static _Thread_local bool *lock_seen;

static bool has_lock(struct event_base *base) {
    bool seen = false;
    lock_seen = &seen;
    (void)event_base_got_break(base);
    lock_seen = NULL;
    return seen;
}

/* A process may have further copies of libevent. The name of a base's method is a constant in the copy that made the base. */
static bool has_host_callbacks(const struct event_base *base) {
    Dl_info of_base, of_callbacks;
    if (!&evthread_lock_fns_ || !evthread_lock_fns_.lock) return false;
    if (!dladdr(event_base_get_method(base), &of_base) || !dladdr(&evthread_lock_fns_, &of_callbacks)) return false;
    return of_base.dli_fbase == of_callbacks.dli_fbase;
}

int chronik_io_event_new(struct event_base *base, chronik_error *err, chronik_io_event **ret_event) {
    if (base && ret_event && has_lock(base) && !has_host_callbacks(base))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "the event_base has a lock, and this libchronik.so cannot find the libevent that made it. "
                         "Link the program with the shared libevent, or create the base with EVENT_BASE_FLAG_NOLOCK");

    return cnk_io_event_new(base, err, ret_event);
}

static void *lock_alloc(unsigned type) { return (void)type, &no_lock; }
static void lock_free(void *lock, unsigned type) { (void)lock, (void)type; }

static int lock_acquire(unsigned mode, void *lock) {
    if (lock_seen) *lock_seen = true;
    return lock_seen || lock == &no_lock ? 0 : evthread_lock_fns_.lock(mode, lock);
}

static int lock_release(unsigned mode, void *lock) {
    return lock_seen || lock == &no_lock ? 0 : evthread_lock_fns_.unlock(mode, lock);
}

/* libevent's setter is not thread-safe, so it runs before the first loop. It cannot fail, since lock_alloc cannot. */
__attribute__((constructor)) static void set_lock_callbacks(void) {
    const struct evthread_lock_callbacks callbacks = {
        EVTHREAD_LOCK_API_VERSION, EVTHREAD_LOCKTYPE_RECURSIVE, lock_alloc, lock_free, lock_acquire, lock_release};
    (void)evthread_set_lock_callbacks(&callbacks);
}
