/* Reads records in the form that `chronik-ctl consume --json` prints. Any thread. */
#ifndef CNK_DISPATCH_RECORD_JSON_H
#define CNK_DISPATCH_RECORD_JSON_H

#include <chronik/node.h>

#include "platform/base/json.h"
#include "platform/base/warnings.h"
#include "replication/meta/meta.h"
#include "storage/record/batch.h"
#include "storage/record/record.h"

/* Reads a list, not empty, of objects of the type Record (types.h). The records borrow from it and from the arena.
 * EINVAL, ENOMEM. */
int cnk_api_records_read(const cnk_json_value *list, cnk_arena *arena, chronik_error *err,
                         chronik_record **ret_records);
/* Reads one such object in the same way. */
int cnk_api_record_read(const cnk_json_value *object, cnk_arena *arena, chronik_error *err, chronik_record *ret_record);
/* Appends a record's headers to those of `to`, in the arena. Returns 0 or ENOMEM. */
int cnk_api_headers_add(cnk_record_spec *to, const chronik_record *from, cnk_arena *arena);

#endif
