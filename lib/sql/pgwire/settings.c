/* A value that would change an answer is refused, and never ignored. */
#include "sql/pgwire/settings.h"

#include <stdio.h>

#include "platform/sql_syntax/lexer.h"

#define ONE_LEVEL "For a snapshot, write BEGIN ISOLATION LEVEL REPEATABLE READ"

static const struct setting {
    const char *name, *value;
    bool is_reported;
    const char *accepted; /* further values, without blanks and quotes; NULL: a function decides */
    const char *remedy;
} table[] = {
    [PGWIRE_APPLICATION] = {"application_name", "", true, NULL, ""},
    [PGWIRE_TIMEOUT] = {"statement_timeout", "0", false, NULL, "Write milliseconds, or a duration such as '30s'"},
    [PGWIRE_MESSAGES] = {"client_min_messages", "notice", false,
                         "debug5 debug4 debug3 debug2 debug1 debug log info warning error", "Write notice or error"},
    [PGWIRE_SEARCH_PATH] = {"search_path", "public", false, NULL, "All topics are in the schema public"},
    {"bytea_output", "hex", false, "", ""},
    {"client_encoding", "UTF8", true, "utf-8 unicode sql_ascii", "Set PGCLIENTENCODING=UTF8"},
    {"DateStyle", "ISO, MDY", true, "iso iso,dmy iso,ymd", "For another form, write to_char()"},
    {"default_table_access_method", "heap", false, "", ""},
    {"default_transaction_isolation", "read committed", false, "readuncommitted", ONE_LEVEL},
    {"default_transaction_read_only", "on", true, "true", "This port only reads"},
    {"extra_float_digits", "1", false, "2 3", "For fewer digits, write round()"},
    {"idle_in_transaction_session_timeout", "0", false, "", "The node's connections.max.idle.ms ends idle sessions"},
    {"integer_datetimes", "on", true, "", ""},
    {"IntervalStyle", "postgres", true, "", ""},
    {"is_superuser", "off", true, "", ""},
    {"jit", "off", false, "false", ""},
    {"lock_timeout", "0", false, NULL, ""}, /* no statement waits for a lock */
    {"max_identifier_length", "255", false, "", ""},
    {"max_index_keys", "32", false, "", ""},
    {"server_encoding", "UTF8", true, "", ""},
    {"server_version", SQL_SERVER_VERSION, true, "", ""},
    {"server_version_num", SQL_SERVER_VERSION_NUMBER, false, "", ""},
    {"standard_conforming_strings", "on", true, "true", ""},
    {"TimeZone", "UTC", true, "etc/utc gmt etc/gmt z 0 +00:00 gmt+00:00",
     "For another zone, write x AT TIME ZONE 'name'"},
    {"transaction_isolation", "read committed", false, "readuncommitted", ONE_LEVEL},
    {"transaction_read_only", "on", false, "true", "This port only reads"},
};
enum { COUNT = sizeof table / sizeof *table };
_Static_assert((int)COUNT <= (int)PGWIRE_SETTINGS_MAX, "a portal has room for all settings");

void cnk_pgwire_settings_init(pgwire_settings *s) {
    for (size_t i = 0; i < PGWIRE_CHANGEABLE; i++) snprintf(s->values[i], sizeof s->values[i], "%s", table[i].value);
}

int cnk_pgwire_setting_find(const char *name, pgwire_error *e) {
    for (int i = 0; i < COUNT; i++)
        if (cnk_sql_same_name(cnk_text_of(name), cnk_text_of(table[i].name))) return i;
    cnk_pgwire_fail(e, "42704", "there is no setting \"%.60s\". SHOW ALL lists them", name);
    return -1;
}

sql_setting cnk_pgwire_setting_at(const pgwire_settings *s, size_t n) {
    if (n >= COUNT) return (sql_setting){NULL, NULL};
    if (s->has_snapshot && strcmp(table[n].name, "transaction_isolation") == 0)
        return (sql_setting){table[n].name, "repeatable read"};
    return (sql_setting){table[n].name, n < PGWIRE_CHANGEABLE ? s->values[n] : table[n].value};
}

static cnk_text bare(const char *value, char room[PGWIRE_SETTING_BYTES]) {
    size_t len = 0;
    for (; *value && len < PGWIRE_SETTING_BYTES; value++)
        if (!strchr(" '\"", *value)) room[len++] = *value;
    return (cnk_text){room, len};
}

static bool read_timeout(const char *value, int64_t *ret_ms) {
    cnk_text text = cnk_text_of(value);
    if (text.len > 3 && strcmp(value + text.len - 3, "min") == 0) text.len -= 2; /* PostgreSQL's spelling of m */
    return (cnk_sql_integer_read(text, ret_ms) || cnk_sql_duration_read(text, ret_ms)) && *ret_ms >= 0 &&
           *ret_ms <= INT32_MAX;
}

static bool accepts(int n, const char *value) {
    char given[PGWIRE_SETTING_BYTES], own[PGWIRE_SETTING_BYTES];
    const cnk_text word = bare(value, given);
    if (n == PGWIRE_TIMEOUT) return read_timeout(value, &(int64_t){0});
    if (n == PGWIRE_SEARCH_PATH) return strstr(value, "public") != NULL || cnk_text_is(word, "pg_catalog");
    return !table[n].accepted || cnk_sql_same_name(word, bare(table[n].value, own)) ||
           (word.len > 0 && cnk_sql_is_among(word, table[n].accepted));
}

bool cnk_pgwire_setting_change(pgwire_settings *s, const pgwire_settings *initial, const char *name, const char *value,
                               pgwire_error *e) {
    char cut[PGWIRE_SETTING_BYTES];
    if (!name[0] && !value) {
        memcpy(s->values, initial->values, sizeof s->values);
        return true;
    }
    const int n = cnk_pgwire_setting_find(name, e);
    if (n < 0) return false;
    snprintf(cut, sizeof cut, "%s", value ? value : cnk_pgwire_setting_at(initial, (size_t)n).value);
    if (!accepts(n, cut))
        return cnk_pgwire_fail(e, "22023", "%s cannot be \"%s\", and stays \"%s\"%s%s", table[n].name, cut,
                               cnk_pgwire_setting_at(s, (size_t)n).value, table[n].remedy[0] ? ". " : "",
                               table[n].remedy);
    for (char *p = cut; *p; p++)
        if ((uint8_t)*p < ' ' || (uint8_t)*p > '~') *p = '?';
    if (n < PGWIRE_CHANGEABLE) memcpy(s->values[n], cut, strlen(cut) + 1);
    return true;
}

int64_t cnk_pgwire_timeout_ms(const pgwire_settings *s) {
    int64_t ms = 0;
    return read_timeout(s->values[PGWIRE_TIMEOUT], &ms) ? ms : 0;
}

bool cnk_pgwire_wants_warnings(const pgwire_settings *s) {
    return !cnk_sql_same_name(cnk_text_of(s->values[PGWIRE_MESSAGES]), cnk_text_of("error"));
}

void cnk_pgwire_settings_report(const pgwire_settings *s, const pgwire_settings *told, cnk_writer *to) {
    for (size_t i = 0; i < COUNT; i++) {
        const sql_setting now = cnk_pgwire_setting_at(s, i);
        if (!table[i].is_reported || (told && strcmp(now.value, cnk_pgwire_setting_at(told, i).value) == 0)) continue;
        const size_t begun = cnk_pgwire_begin(to, 'S');
        cnk_pgwire_put_string(to, now.name);
        cnk_pgwire_put_string(to, now.value);
        cnk_pgwire_end(to, begun);
    }
}
