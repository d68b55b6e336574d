/* Reaches the server of a shared directory, and starts one if there is none. It blocks; one thread at a time. */
#ifndef CNK_MULTIPROCESS_DIAL_H
#define CNK_MULTIPROCESS_DIAL_H

#include "assembly/multiprocess/stream.h"
#include "platform/io/descriptors.h"
#include "platform/io/lock_holder.h"

enum { SHARED_SILENCE_MS = 30000 };
enum { SHARED_TOOL_RETRY_MS = 200 }; /* a program tries sooner, so it starts the next server */

typedef struct shared_dial {
    const char *path;    /* of the directory; absolute */
    const char *program; /* "": look for chronikd */
    cnk_text options;    /* lines of TOML that the server must have */
    shared_role role;    /* a tool starts a server that only looks */
    bool may_start;
    bool may_create;      /* the directory */
    bool applies_options; /* it replaces a server that has others */
    bool is_probe;        /* it only asks for the server's age, and sets no mark */
    cnk_descriptors *opened;
    /* Runs between waits, which are short. False ends the attempt with ESHUTDOWN. May be NULL. */
    bool (*goes_on)(struct shared_dial *dial);

    uint64_t mark; /* a program's, from its first login on; otherwise 0 */
    int marked;    /* the directory with that mark, in `opened`; the caller closes it */

    /* the server that was reached */
    cnk_holder_name server;
    bool is_on_demand;
    int64_t version;       /* 0: it tells none, like 0.1.6 */
    unsigned offers;       /* WELCOME_… */
    const char *addresses; /* borrowed until the stream receives again */
} shared_dial;

/* Connects and logs in. The caller closes the stream's descriptor, which is in `opened`.
 * EBUSY: a node that does not share has the directory. ENOTFOUND: there is no server, and none can be started.
 * ETIMEDOUT: the server is silent. EUNSUPPORTED: it is too old. Otherwise the error of the server's start, or of the login. */
int cnk_shared_dial(shared_dial *dial, chronik_error *err, shared_stream *ret_stream);

/* Waits up to `ms` for the descriptor, which may be -1. Returns 1, 0 if the time is over, or ESHUTDOWN. */
int cnk_shared_dial_wait(shared_dial *dial, int fd, short events, int ms);

#endif
