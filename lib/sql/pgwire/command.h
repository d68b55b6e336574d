/* Reads the statements that the port performs itself. All others are the engine's. No state; any thread. */
#ifndef CNK_PGWIRE_COMMAND_H
#define CNK_PGWIRE_COMMAND_H

#include "sql/pgwire/message.h"

enum { PGWIRE_NAME_BYTES = 64, PGWIRE_SETTING_BYTES = 64 }; /* with the NUL. Longer ones are cut, as in PostgreSQL */

typedef enum pgwire_verb {
    PGWIRE_EMPTY,
    PGWIRE_SELECT,
    PGWIRE_EXPLAIN,
    PGWIRE_COPY,
    PGWIRE_BEGIN,
    PGWIRE_COMMIT,
    PGWIRE_ROLLBACK,
    PGWIRE_ROLLBACK_TO,
    PGWIRE_SAVEPOINT,
    PGWIRE_RELEASE,
    PGWIRE_NOTHING, /* it asks for what always holds */
    PGWIRE_SET,     /* or RESET */
    PGWIRE_SHOW,
    PGWIRE_DECLARE,
    PGWIRE_FETCH,
    PGWIRE_MOVE,
    PGWIRE_CLOSE,
    PGWIRE_DEALLOCATE,
    PGWIRE_DISCARD
} pgwire_verb;

typedef struct pgwire_command {
    pgwire_verb verb;
    const char *tag;              /* of its CommandComplete */
    cnk_text select;              /* points into the statement */
    char name[PGWIRE_NAME_BYTES]; /* of a setting, a cursor or a prepared statement; "": ALL */
    char value[PGWIRE_SETTING_BYTES];
    uint64_t count; /* of rows to fetch */
    bool has_value, is_local, is_held, is_binary;
    bool has_header; /* of COPY in CSV, like the next */
    char delimiter;
    bool asks_snapshot; /* BEGIN with REPEATABLE READ */
} pgwire_command;

/* Takes the first statement of a script, without its semicolon. Empty ones are passed over, so only the end gives one. */
cnk_text cnk_pgwire_statement_take(cnk_text *script);
/* Returns the greatest n of the statement's $n. `oids` may be NULL, or gets the type of each that is cast. */
size_t cnk_pgwire_parameters_find(cnk_text statement, uint32_t *oids);
bool cnk_pgwire_command_read(cnk_text statement, pgwire_error *e, pgwire_command *ret);

#endif
