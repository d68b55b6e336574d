/* The prepared statements of a session. Shard 0's thread. */
#ifndef CNK_PGWIRE_PREPARED_H
#define CNK_PGWIRE_PREPARED_H

#include "sql/pgwire/portal.h"

enum { PGWIRE_STATEMENTS_MAX = 1024, PGWIRE_STATEMENT_BYTES_MAX = 8 << 20 }; /* of a session */

typedef struct pgwire_statement {
    cnk_list link;
    char name[PGWIRE_NAME_BYTES];
    size_t bytes;
    cnk_text text;
    cnk_writer columns; /* as the client has last been told; empty: it has not */
    size_t parameter_count;
    uint32_t *implied; /* the types that casts and uses give the parameters; 0: none so far */
    uint32_t types[];  /* 0: the client has left it open */
} pgwire_statement;

/* Takes a Parse. Returns false with the connection's error. */
bool cnk_pgwire_statement_add(pgwire_connection *c, const pgwire_message *m);
/* Returns NULL with the connection's error. */
pgwire_statement *cnk_pgwire_statement_find(pgwire_connection *c, const char *name);
/* Its portals stay open. NULL is ignored. */
void cnk_pgwire_statement_close(pgwire_connection *c, pgwire_statement *s);
void cnk_pgwire_statements_close(pgwire_connection *c);

/* Makes the portal of a Bind. Without one, it makes a portal that has no name, and whose parameters are NULL. Returns NULL
 * with the connection's error. */
pgwire_portal *cnk_pgwire_statement_bind(pgwire_connection *c, pgwire_statement *s, const pgwire_message *bind);
/* Keeps the columns that the client is told for a portal. Returns false with the connection's error. */
bool cnk_pgwire_statement_note_columns(const pgwire_portal *p);
/* Keeps the types that a portal without a Bind has found for its statement, and writes the ParameterDescription. */
void cnk_pgwire_statement_put_types(const pgwire_portal *p, cnk_writer *to);

#endif
