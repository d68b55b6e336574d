/* Writes records as JSON, for polls, events and jobs:
 *
 *     "partition":0,"offset":7,"timestamp":1798133400250,"key":null,"value":"{\"id\":7}","headers":[["source","shop"]]
 *
 * A key or value is a string, or null. If it names a schema, the string is its JSON, and "key_schema" or "value_schema"
 * has the schema's format and id. It also has all else that copies.h needs to make the same bytes again.
 * Bytes that are not UTF-8 stand in "key_base64" or "value_base64" instead. So do bytes
 * that cannot be decoded, and then the schema's member has an "error".
 *
 * A printer serves the records that were fetched before its first use, since it reads the schemas only once (U1). */
#ifndef CNK_GATEWAY_PRINTER_H
#define CNK_GATEWAY_PRINTER_H

#include "broker/service/task.h"
#include "node/runtime/caller.h"
#include "schemas/decode/decoder.h"

/* It is zeroed at first, and must not move. */
typedef struct cnk_gateway_printer {
    cnk_decoder decoder; /* `work` counts the bytes of decoded JSON */
    /* printer.c's */
    cnk_decode_session session;
    char *topic, *option;
    cnk_service_task *waiter;
    chronik_post post;
} cnk_gateway_printer;

/* Prepares for the records of a topic, on the caller's shard. It borrows only the caller. With `raw`
 * it decodes nothing. Returns 0 or ENOMEM; cnk_gateway_printer_end is due in both cases. */
int cnk_gateway_printer_begin(cnk_gateway_printer *printer, cnk_runtime *rt, const cnk_runtime_caller *caller,
                              const cnk_meta_topic *topic, bool raw);
/* Does the same by a topic's name and its value.schema, which may be NULL. */
int cnk_gateway_printer_open(cnk_gateway_printer *printer, cnk_runtime *rt, const cnk_runtime_caller *caller,
                             const char *topic, const char *option);
/* Frees the printer's memory, and leaves it zeroed. It accepts a zeroed one. */
void cnk_gateway_printer_end(cnk_gateway_printer *printer);

/* Adds the record's members to the object that is open in `to`. It may parse schemas, so it belongs in a job, such as
 * that of cnk_service_compute. Returns 0, or one of these, and then the caller drops the object:
 *
 *     EAGAIN               Call cnk_gateway_printer_wait, and then print this record again.
 *     ELEADERUNAVAILABLE   The schema registry is unavailable (U5). cnk_gateway_printer_why has the sentence.
 *     ENOMEM, ETOOLARGE    The decoder or the writer has no memory. */
int cnk_gateway_printer_put(cnk_gateway_printer *printer, cnk_writer *to, int32_t partition, const cnk_record *record);
/* Waits for the schema that was missing, as an operation of the task. It cannot be cancelled, but it has the registry's
 * time limits, and ends when the node stops. The task has no error afterwards. */
void cnk_gateway_printer_wait(cnk_service_task *task, cnk_gateway_printer *printer, cnk_service_step *next);
/* Returns why the registry is unavailable. The text lives until the printer's end. */
static inline const char *cnk_gateway_printer_why(const cnk_gateway_printer *printer) {
    return printer->decoder.schemas.lookup.why;
}

#endif
