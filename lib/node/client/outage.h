/* How long a consumer has been without a leader or a coordinator. Its polls report only a long outage. */
#ifndef CNK_CLIENT_OUTAGE_H
#define CNK_CLIENT_OUTAGE_H

#include "node/client/call.h"

typedef struct client_outage {
    int error; /* of the last try; 0: there is no outage */
    uint64_t since_ns;
} client_outage;

/* Notes the outcome of a try that began at `asked_ns`. */
static inline void cnk_client_outage_note(client_outage *o, int error, uint64_t asked_ns) {
    if (o->error == 0) o->since_ns = asked_ns;
    o->error = error;
}

static inline bool cnk_client_outage_is_long(const client_outage *o, uint64_t now_ns) {
    return o->error != 0 && now_ns - o->since_ns >= CALL_TIMEOUT_MS * UINT64_C(1000000);
}

/* Whether this error of a forwarded operation says that no leader has served it. */
static inline bool cnk_client_leader_passes(int error) {
    return error == CHRONIK_ELEADERUNAVAILABLE || error == CHRONIK_ETIMEDOUT || error == CHRONIK_EAGAIN;
}

/* Whether a call to a coordinator may succeed later. */
static inline bool cnk_client_group_passes(int error) {
    return error == CHRONIK_ENOTCOORDINATOR || error == CHRONIK_ECOORDINATORLOADING ||
           error == CHRONIK_ECOORDINATORUNAVAILABLE || error == CHRONIK_EAGAIN || error == CHRONIK_ENOMEM ||
           error == CHRONIK_ETIMEDOUT || error == CHRONIK_ESTORAGE;
}

#endif
