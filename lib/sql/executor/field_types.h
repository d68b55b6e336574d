/* Tells a sample the types that its records' schemas give their fields. The query thread. */
#ifndef CNK_EXECUTOR_FIELD_TYPES_H
#define CNK_EXECUTOR_FIELD_TYPES_H

#include "schemas/decode/decoder.h"
#include "sql/engine/sql.h"

typedef struct executor_field_types { /* zeroed at first */
    uint64_t fingerprint;             /* of the schema that was told last */
    const void *root;
} executor_field_types;

/* Calls the scan's `take_type` for the value that the decoder has just read. */
void cnk_executor_field_types_tell(executor_field_types *told, const cnk_decoder *decoder, const cnk_sql_scan *scan);

#endif
