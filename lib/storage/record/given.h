/* Reads the records that a program passes to the C API (chronik/node.h). Their structs may be of another release. */
#ifndef CNK_RECORD_GIVEN_H
#define CNK_RECORD_GIVEN_H

#include <chronik/node.h>

#include "platform/base/sized.h"
#include "storage/record/record.h"

/* The size of chronik_record in its first release. */
#define CNK_RECORD_FIRST CNK_SIZED_FIRST(chronik_record, header_count)
/* Copies the caller's record `i`, with defaults for the members that it lacks. Returns false if its size is invalid. */
static inline bool cnk_record_take(const chronik_record *records, size_t i, chronik_record *to) {
    *to = (chronik_record)CHRONIK_RECORD_INIT;
    return cnk_sized_read(to, sizeof *to, (const char *)records + i * records->size, CNK_RECORD_FIRST);
}

/* Returns what is wrong with the caller's structs, as a constant sentence, or NULL. */
const char *cnk_records_mistake(const chronik_record *records, size_t count);

/* Adds the records [from, count) to the builder; one without a time gets now_ms. The results are those of
 * cnk_batch_builder_add. */
int cnk_batch_builder_take(cnk_batch_builder *builder, const chronik_record *records, size_t from, size_t count,
                           int64_t now_ms);

#endif
