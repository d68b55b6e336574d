/* Part of libchronik-sealed.a, which tools/package/sealed makes. It replaces the library's function of this name. */
#include <chronik/io_event.h>

#include "platform/base/error.h"

/* A host's base belongs to another copy of libevent, whose structs and locks may differ from those of the archive's copy. */
int chronik_io_event_new(struct event_base *base, chronik_error *err, chronik_io_event **ret_event) {
    (void)base, (void)ret_event;
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                     "libchronik-sealed.a has a private libevent, and cannot use the host's event_base. "
                     "Link the libchronik.a or libchronik.so of `make install`");
}
