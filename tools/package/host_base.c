/* Part of the libchronik.so that tools/package/library links. It sends the calls for a host's event_base to the host's libevent.
 *
 * Only the libevent that made a base knows the type of its lock, and has the table of events that its debug mode checks.
 * If that libevent is out of reach, the base is refused. */
#include <chronik/io_event.h>

#include <dlfcn.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdbool.h>
#include <stdint.h>

#include "platform/base/error.h"

/* The script has renamed the private copy's functions to cnk_private_NAME, and the library's calls to cnk_routed_NAME. So the plain
 * names are the host's. Because of these references, the linker also exports them from a program that links libevent statically. */
#define ROUTED(name) __typeof__(name) cnk_private_##name, cnk_routed_##name, name __attribute__((weak))
ROUTED(event_assign);
ROUTED(event_add);
ROUTED(event_del);
ROUTED(event_active);

/* The script has renamed the library's function to this. */
__typeof__(chronik_io_event_new) cnk_io_event_new;

/* The linker's bounds of this library. */
extern const char library_start[] __asm__("__ehdr_start") __attribute__((visibility("hidden")));
extern const char library_end[] __asm__("_end") __attribute__((visibility("hidden")));

/* The name of a base's method is a constant in the copy of libevent that made the base. */
static bool is_private(const struct event_base *base) {
    const uintptr_t method = (uintptr_t)event_base_get_method(base);
    return method >= (uintptr_t)library_start && method < (uintptr_t)library_end;
}

/* A process may have further copies of libevent. */
static bool has_host_functions(const struct event_base *base) {
    Dl_info of_base, of_functions;
    if (!event_assign || !event_add || !event_del || !event_active) return false;

    return dladdr(event_base_get_method(base), &of_base) && dladdr((void *)event_assign, &of_functions) &&
           of_base.dli_fbase == of_functions.dli_fbase;
}

int chronik_io_event_new(struct event_base *base, chronik_error *err, chronik_io_event **ret_event) {
    if (base && ret_event && !has_host_functions(base))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "this libchronik.so cannot find the libevent that made the event_base. Link the program with "
                         "the shared libevent, or with the libchronik of `make install`");

    return cnk_io_event_new(base, err, ret_event);
}

int cnk_routed_event_assign(struct event *ev, struct event_base *base, evutil_socket_t fd, short what,
                            event_callback_fn callback, void *arg) {
    return (is_private(base) ? cnk_private_event_assign : event_assign)(ev, base, fd, what, callback, arg);
}

int cnk_routed_event_add(struct event *ev, const struct timeval *timeout) {
    return (is_private(ev->ev_base) ? cnk_private_event_add : event_add)(ev, timeout);
}

int cnk_routed_event_del(struct event *ev) { return (is_private(ev->ev_base) ? cnk_private_event_del : event_del)(ev); }

void cnk_routed_event_active(struct event *ev, int what, short calls) {
    (is_private(ev->ev_base) ? cnk_private_event_active : event_active)(ev, what, calls);
}
