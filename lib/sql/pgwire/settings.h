/* The settings of a session. Most are fixed, and take only the values that mean the same. No state; any thread. */
#ifndef CNK_PGWIRE_SETTINGS_H
#define CNK_PGWIRE_SETTINGS_H

#include "sql/engine/session.h"
#include "sql/pgwire/command.h"

enum { PGWIRE_APPLICATION, PGWIRE_TIMEOUT, PGWIRE_MESSAGES, PGWIRE_SEARCH_PATH, PGWIRE_CHANGEABLE };
enum { PGWIRE_SETTINGS_MAX = 32 };

typedef struct pgwire_settings {
    char values[PGWIRE_CHANGEABLE][PGWIRE_SETTING_BYTES];
    bool has_snapshot; /* for transaction_isolation */
} pgwire_settings;

void cnk_pgwire_settings_init(pgwire_settings *s);
/* Without a value, the setting gets that of `initial`. The name "" then means all. */
bool cnk_pgwire_setting_change(pgwire_settings *s, const pgwire_settings *initial, const char *name, const char *value,
                               pgwire_error *e);
/* Returns the setting's place for cnk_pgwire_setting_at, or -1 with an error. */
int cnk_pgwire_setting_find(const char *name, pgwire_error *e);
/* Behind the last setting the name is NULL. The value is borrowed. */
sql_setting cnk_pgwire_setting_at(const pgwire_settings *s, size_t n);
/* Returns statement_timeout. 0: there is none. */
int64_t cnk_pgwire_timeout_ms(const pgwire_settings *s);
bool cnk_pgwire_wants_warnings(const pgwire_settings *s);
/* Writes a ParameterStatus for each setting that clients follow and that has changed. With `told` NULL all have. */
void cnk_pgwire_settings_report(const pgwire_settings *s, const pgwire_settings *told, cnk_writer *to);

#endif
