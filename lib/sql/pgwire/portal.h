/* A statement with its parameters. One with a SELECT runs as a stream of the executor, and holds one block of its rows.
 * Shard 0's thread. */
#ifndef CNK_PGWIRE_PORTAL_H
#define CNK_PGWIRE_PORTAL_H

#include "sql/pgwire/rows.h"
#include "sql/pgwire/state.h"

enum { PGWIRE_PORTALS_MAX = 16 }; /* of a session, with its cursors */

typedef struct pgwire_portal {
    cnk_list link;
    pgwire_connection *owner; /* NULL: it is closed, and waits for the end of its stream */
    char name[PGWIRE_NAME_BYTES];
    struct pgwire_statement *statement; /* that it was bound to; may be NULL */
    cnk_arena arena;                    /* has the text, the parameters and the formats */
    pgwire_command command;
    bool is_held;
    enum { PGWIRE_NEW, PGWIRE_RUNNING, PGWIRE_ENDED } state;
    bool has_columns, has_asked; /* `query.columns` may be read; it has asked for the next block */
    cnk_writer rows, sources;
    size_t rows_at;
    uint64_t pause_ns; /* before the next block, for the user's quota */
    pgwire_error error;
    cnk_runtime_caller caller;
    /* copies of the session, for the query thread */
    pgwire_settings settings;
    sql_setting setting_list[PGWIRE_SETTINGS_MAX];
    char cursor_names[PGWIRE_PORTALS_MAX][PGWIRE_NAME_BYTES];
    const char *cursor_list[PGWIRE_PORTALS_MAX + 1];
    char user[CNK_USER_BYTES_MAX + 1], database[PGWIRE_NAME_BYTES];
    pgwire_query query; /* the query thread's while it runs */
} pgwire_portal;

/* Copies the statement, and reads its command. Returns NULL with the connection's error. */
pgwire_portal *cnk_pgwire_portal_new(pgwire_connection *c, const char *name, cnk_text statement);
/* Returns NULL if there is none. */
pgwire_portal *cnk_pgwire_portal_find(const pgwire_connection *c, const char *name);
/* Cancels its stream. NULL is ignored. */
void cnk_pgwire_portal_close(pgwire_portal *p);

/* These two copy into a new portal, and return false with the connection's error. */
bool cnk_pgwire_portal_set_formats(pgwire_portal *p, pgwire_numbers formats);
bool cnk_pgwire_portal_copy_parameters(pgwire_portal *p, const pgwire_portal *from);

/* Finds the columns of a SELECT without running it. Its rows will have these columns. */
pgwire_outcome cnk_pgwire_portal_plan(pgwire_portal *p);
/* Runs a SELECT until its columns are known. */
pgwire_outcome cnk_pgwire_portal_open(pgwire_portal *p);
/* Sends rows, or drops them, until the turn's count of rows has reached the limit or the portal has ended. */
pgwire_outcome cnk_pgwire_portal_fetch(pgwire_portal *p, uint64_t limit, bool drops);

#endif
