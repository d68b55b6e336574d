/* See describe.h. */
#include "node/jobqueue/describe.h"

#include <stdio.h>
#include <time.h>

#include "node/client/call.h"
#include "node/jobqueue/errors.h"
#include "platform/io/posix.h"
#include "replication/meta/group_config.h"
#include "replication/meta/retention_group.h"

enum { PAUSE_NS = 50000000 };

bool cnk_jobqueue_retries(int error, uint64_t began_ns) {
    return cnk_jobqueue_error_is(error, ERROR_TRANSIENT) && cnk_jobqueue_pauses(began_ns);
}

bool cnk_jobqueue_pauses(uint64_t began_ns) {
    if (cnk_posix_now_ns() - began_ns > CALL_TIMEOUT_MS * UINT64_C(1000000)) return false;

    nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    return true;
}

const char *cnk_jobqueue_value(const chronik_event *description, const char *name) {
    const client_call *call = description ? cnk_call_of(description) : NULL;

    for (size_t i = call ? call->value_count : 0; i-- > 0;)
        if (call->values[i].value && strcmp(call->values[i].name, name) == 0) return call->values[i].value;
    return "";
}

const char *cnk_jobqueue_stored(const chronik_event *topic, const char *option) {
    char name[128];
    snprintf(name, sizeof name, CNK_RETENTION_GROUP ".%s", option);
    return cnk_jobqueue_value(topic, name);
}

bool cnk_jobqueue_is_ordered(const chronik_event *topic) {
    return strcmp(cnk_jobqueue_stored(topic, CNK_GROUP_ORDER), "key") == 0;
}

bool cnk_jobqueue_group_is_taken(const chronik_event *group) {
    return group && !group->error && strcmp(cnk_jobqueue_value(group, "type"), "share") != 0;
}
