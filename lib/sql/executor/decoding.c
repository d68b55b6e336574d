/* See decoding.h. The callbacks run on shard 0's thread. */
#include "sql/executor/decoding.h"

#include "platform/base/error.h"

typedef struct schemas_call {
    executor_call call;
    cnk_decode_schemas *schemas;
} schemas_call;

static cnk_decode_schemas *schemas_of(executor_call *call) { return CNK_CONTAINER(call, schemas_call, call)->schemas; }
static void wait_done(void *call) { cnk_executor_call_done(call); }
static void wait_begin(executor_call *call) { cnk_decode_schemas_wait(schemas_of(call), wait_done, call); }
static void wait_cancel(executor_call *call) { cnk_decode_lookup_cancel(&schemas_of(call)->lookup); }

int cnk_executor_schemas_wait(executor_run *run, cnk_decode_schemas *schemas, chronik_error *err) {
    schemas_call c = {.schemas = schemas};
    cnk_executor_call_send(run, &c.call, wait_begin, wait_cancel);
    return cnk_executor_call_wait(&c.call, err);
}

int cnk_executor_schemas_note(executor_topic *topic, const cnk_decode_schemas *schemas, chronik_error *err) {
    if (schemas->unavailable) return cnk_error(err, CHRONIK_ELEADERUNAVAILABLE, 0, "%s", schemas->note);
    if (topic->note || !schemas->note[0]) return 0;
    topic->note = cnk_strdup(schemas->note);
    return topic->note ? 0 : cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
}
