/* Values as the protocol has them, as text or in binary. No state; any thread. */
#ifndef CNK_PGWIRE_VALUE_H
#define CNK_PGWIRE_VALUE_H

#include "platform/base/mem.h"
#include "sql/engine/session.h"
#include "sql/pgwire/message.h"

typedef struct pgwire_parameter {
    sql_type type;
    cnk_sql_value value;
} pgwire_parameter;

/* Reads a parameter of the type `oid`, where 0 leaves the type to the statement. `sent` is a null text for NULL. The
 * parameter's text lives in the arena. */
bool cnk_pgwire_parameter_read(uint32_t oid, bool is_binary, cnk_text sent, cnk_arena *arena, pgwire_error *e,
                               pgwire_parameter *ret);

/* Writes a value with its length. It has the form that sql/engine/types.h gives for `type`. A numeric gets at least `places` digits
 * behind its point. Returns false for a text that PostgreSQL's texts cannot hold, and writes that in hexadecimal. */
bool cnk_pgwire_value_put(cnk_writer *to, sql_type type, int places, bool is_binary, const cnk_sql_value *value);
/* Likewise for an integer of 32 bits or a uuid, in binary. Returns false, and writes nothing, for NULL and for other types. */
bool cnk_pgwire_narrow_value_put(cnk_writer *to, uint32_t oid, const cnk_sql_value *v);

#endif
