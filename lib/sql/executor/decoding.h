/* Waits for schemas, and keeps the warnings about records that stay bytes. The query thread. */
#ifndef CNK_EXECUTOR_DECODING_H
#define CNK_EXECUTOR_DECODING_H

#include "sql/executor/run.h"

int cnk_executor_schemas_wait(executor_run *run, cnk_decode_schemas *schemas, chronik_error *err); /* after EAGAIN */
/* ELEADERUNAVAILABLE: a record stayed bytes because the registry is unavailable (Q9). */
int cnk_executor_schemas_note(executor_topic *topic, const cnk_decode_schemas *schemas, chronik_error *err);

#endif
