/* The commands of a session. A transaction has a status and perhaps a snapshot, ends its portals, and undoes its SETs.
 * Owner: shard 0's thread. */
#include "sql/pgwire/perform.h"

#include <inttypes.h>
#include <stdio.h>

#include "platform/sql_syntax/pg_types.h"
#include "sql/executor/snapshot.h"
#include "sql/pgwire/copy.h"
#include "sql/pgwire/prepared.h"
#include "sql/pgwire/value.h"

enum { SAVEPOINTS_MAX = 1000 };

static const uint8_t binary[] = {0, 1}; /* as a list of formats */

static pgwire_outcome outcome_of(bool ok) { return ok ? PGWIRE_DONE : PGWIRE_FAILED; }

static pgwire_outcome complete(pgwire_connection *c, const char *tag) {
    const size_t begun = cnk_pgwire_begin(&c->out, 'C');
    cnk_pgwire_put_string(&c->out, tag);
    cnk_pgwire_end(&c->out, begun);
    return PGWIRE_DONE;
}

static pgwire_outcome complete_with_count(const pgwire_portal *p) {
    char tag[64];
    snprintf(tag, sizeof tag, "%s %" PRIu64, p->command.tag, p->owner->turn.row_count);
    return complete(p->owner, p->command.verb == PGWIRE_EXPLAIN ? p->command.tag : tag);
}

void cnk_pgwire_portals_close(pgwire_connection *c, const pgwire_portal *but, bool with_held) {
    CNK_LIST_EACH (l, &c->portals) {
        pgwire_portal *p = CNK_CONTAINER(l, pgwire_portal, link);
        if (p != but && (with_held || !p->is_held)) cnk_pgwire_portal_close(p);
    }
}

/* ---- transactions --------------------------------------------------------------------------------------------------- */

static bool check_status(const pgwire_portal *p) {
    const pgwire_verb verb = p->command.verb;
    if (p->owner->status != 'E' || verb == PGWIRE_EMPTY || (verb >= PGWIRE_COMMIT && verb <= PGWIRE_ROLLBACK_TO))
        return true;
    return cnk_pgwire_fail(
        &p->owner->error, "25P02",
        "current transaction is aborted, commands ignored until end of transaction block. Send ROLLBACK");
}

static bool check_transaction(const pgwire_portal *p) {
    return p->owner->status != 'I' ||
           cnk_pgwire_fail(&p->owner->error, "25P01", "%s needs a transaction. Send BEGIN first", p->command.tag);
}

static bool begin(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    if (c->status != 'I')
        return !p->command.asks_snapshot || c->snapshot ||
               cnk_pgwire_fail(&c->error, "25001", "the transaction has begun as READ COMMITTED. End it first");
    if (p->command.asks_snapshot && (c->snapshot = cnk_executor_snapshot_new()) == NULL)
        return cnk_pgwire_fail_for_memory(&c->error);

    c->on_commit = c->settings;
    c->settings.has_snapshot = c->snapshot != NULL;
    c->begun_ms = cnk_pgwire_loop(c)->ops->wall_ms(cnk_pgwire_loop(c)->self);
    c->status = 'T';
    return true;
}

static bool end(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    const bool commits = p->command.verb == PGWIRE_COMMIT && c->status != 'E';
    if (c->status == 'I') c->on_commit = c->settings;
    c->settings = commits ? c->on_commit : c->on_rollback;
    c->on_rollback = c->settings;
    if (!commits) p->command.tag = "ROLLBACK";
    c->status = 'I';
    cnk_executor_snapshot_unref(c->snapshot);
    c->snapshot = NULL;
    cnk_writer_free(&c->savepoints);
    cnk_writer_growing(&c->savepoints, 0);
    cnk_pgwire_portals_close(c, p, false);
    return true;
}

static bool add_savepoint(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    pgwire_savepoint it = {.settings = c->settings, .on_commit = c->on_commit};
    if (!check_transaction(p)) return false;
    if (c->savepoints.len == SAVEPOINTS_MAX * sizeof it)
        return cnk_pgwire_fail(&c->error, "54000", "a transaction has %d savepoints at most. RELEASE some",
                               SAVEPOINTS_MAX);
    memcpy(it.name, p->command.name, sizeof it.name);
    cnk_write_bytes(&c->savepoints, &it, sizeof it);
    return !c->savepoints.error || cnk_pgwire_fail_for_memory(&c->error);
}

/* RELEASE and ROLLBACK TO both forget the later savepoints. */
static bool return_to_savepoint(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    pgwire_savepoint it;
    if (!check_transaction(p)) return false;
    for (size_t end = c->savepoints.len; end > 0; end -= sizeof it) {
        memcpy(&it, c->savepoints.data + end - sizeof it, sizeof it);
        if (strcmp(it.name, p->command.name) != 0) continue;
        c->savepoints.len = p->command.verb == PGWIRE_RELEASE ? end - sizeof it : end;
        if (p->command.verb == PGWIRE_RELEASE) return true;
        c->settings = it.settings;
        c->on_commit = it.on_commit;
        c->status = 'T';
        return true;
    }
    return cnk_pgwire_fail(&c->error, "3B001", "savepoint \"%s\" does not exist", p->command.name);
}

/* ---- settings ------------------------------------------------------------------------------------------------------- */

static bool set(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    const pgwire_command *it = &p->command;
    const char *value = it->has_value ? it->value : NULL;
    if (it->is_local && !check_transaction(p)) return false;
    return cnk_pgwire_setting_change(&c->settings, &c->initial, it->name, value, &c->error) &&
           (it->is_local || cnk_pgwire_setting_change(&c->on_commit, &c->initial, it->name, value, &c->error));
}

static bool describe_settings(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    cnk_writer *columns = &p->query.columns;
    const bool is_all = !p->command.name[0];
    const int n = is_all ? 0 : cnk_pgwire_setting_find(p->command.name, &c->error);
    if (n < 0) return false;
    columns->len = 0;
    cnk_pgwire_columns_add(columns, SQL_OID_TEXT,
                           is_all ? "name" : cnk_pgwire_setting_at(&c->settings, (size_t)n).name);
    if (is_all) cnk_pgwire_columns_add(columns, SQL_OID_TEXT, "setting");
    return cnk_pgwire_columns_put(columns, p->query.formats, &c->error, &c->out);
}

static void put_setting(cnk_writer *to, sql_setting setting, bool with_name) {
    const cnk_sql_value row[] = {cnk_sql_text(setting.name, strlen(setting.name)),
                                 cnk_sql_text(setting.value, strlen(setting.value))};
    const size_t begun = cnk_pgwire_begin(to, 'D');
    cnk_write_be16(to, (uint16_t)(1 + with_name));
    for (size_t i = !with_name; i < 2; i++) (void)cnk_pgwire_value_put(to, SQL_TYPE_TEXT, 0, false, &row[i]);
    cnk_pgwire_end(to, begun);
}

static bool show(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    const bool is_all = !p->command.name[0];
    const int n = is_all ? 0 : cnk_pgwire_setting_find(p->command.name, &c->error);
    for (size_t i = 0; cnk_pgwire_setting_at(&c->settings, i).name; i++)
        if (is_all || (int)i == n) put_setting(&c->out, cnk_pgwire_setting_at(&c->settings, i), is_all);
    return n >= 0;
}

/* ---- cursors -------------------------------------------------------------------------------------------------------- */

static bool runs_select(const pgwire_portal *p) {
    return p->command.verb == PGWIRE_SELECT || p->command.verb == PGWIRE_EXPLAIN;
}

static pgwire_portal *cursor_of(const pgwire_portal *p) {
    pgwire_portal *cursor = cnk_pgwire_portal_find(p->owner, p->command.name);
    if (cursor && runs_select(cursor)) return cursor;
    cnk_pgwire_fail(&p->owner->error, "34000", "cursor \"%s\" does not exist", p->command.name);
    return NULL;
}

static bool add_cursor(const pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    if (!p->command.is_held && !check_transaction(p)) return false;
    if (cnk_pgwire_portal_find(c, p->command.name))
        return cnk_pgwire_fail(&c->error, "42P03", "cursor \"%s\" already exists", p->command.name);
    pgwire_portal *cursor = c->turn.awaited = cnk_pgwire_portal_new(c, p->command.name, p->command.select);
    if (!cursor) return false;
    cursor->is_held = p->command.is_held;
    cursor->query.formats = (pgwire_numbers){binary, p->command.is_binary};
    if (!runs_select(cursor)) return cnk_pgwire_fail(&c->error, "42601", "a cursor needs a SELECT");
    return cnk_pgwire_portal_copy_parameters(cursor, p);
}

/* The cursor runs from its first FETCH on, which tells the formats of its rows. */
static pgwire_outcome declare(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    if (!c->turn.awaited && !add_cursor(p)) return PGWIRE_FAILED;
    const pgwire_outcome outcome = cnk_pgwire_portal_plan(c->turn.awaited);
    return outcome == PGWIRE_DONE ? complete(c, p->command.tag) : outcome;
}

/* A FETCH of the simple protocol has no formats, and takes those of its cursor. */
static bool agree_on_formats(const pgwire_portal *p, pgwire_portal *cursor) {
    const pgwire_numbers asked = p->query.formats;
    if (!asked.p) return true;
    if (cursor->state == PGWIRE_NEW) return cnk_pgwire_portal_set_formats(cursor, asked);
    const pgwire_numbers own = cursor->query.formats;
    bool are_same = asked.count <= 1 || own.count <= 1 || asked.count == own.count;
    for (size_t i = 0; are_same && (i == 0 || i < asked.count || i < own.count); i++)
        are_same = cnk_pgwire_is_binary(asked, i) == cnk_pgwire_is_binary(own, i);
    return are_same || cnk_pgwire_fail(&p->owner->error, "0A000",
                                       "a cursor keeps the formats of its first FETCH or MOVE. Ask for those");
}

static pgwire_outcome fetch(pgwire_portal *p) {
    const bool drops = p->command.verb == PGWIRE_MOVE;
    pgwire_portal *cursor = cursor_of(p);
    if (!cursor || (!drops && !agree_on_formats(p, cursor))) return PGWIRE_FAILED;
    const pgwire_outcome outcome = cnk_pgwire_portal_fetch(cursor, p->command.count, drops);
    return outcome == PGWIRE_DONE ? complete_with_count(p) : outcome;
}

static bool close_cursor(pgwire_portal *p) {
    pgwire_portal *cursor = p->command.name[0] ? cursor_of(p) : NULL;
    if (!p->command.name[0]) cnk_pgwire_portals_close(p->owner, p, true);
    cnk_pgwire_portal_close(cursor);
    return cursor || !p->command.name[0];
}

static bool deallocate(pgwire_portal *p) {
    pgwire_statement *s = p->command.name[0] ? cnk_pgwire_statement_find(p->owner, p->command.name) : NULL;
    if (!p->command.name[0]) cnk_pgwire_statements_close(p->owner);
    cnk_pgwire_statement_close(p->owner, s);
    return s || !p->command.name[0];
}

/* It commits at once, so that an error behind it cannot bring back the settings of a pool's last user. */
static bool discard(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    if (!close_cursor(p) || !deallocate(p) || !set(p)) return false;

    if (c->status == 'I') c->on_rollback = c->settings;
    return true;
}

/* ---- all commands --------------------------------------------------------------------------------------------------- */

bool cnk_pgwire_has_rows(const pgwire_portal *p) {
    return runs_select(p) || p->command.verb == PGWIRE_SHOW || p->command.verb == PGWIRE_FETCH;
}

pgwire_outcome cnk_pgwire_describe(pgwire_portal *p, bool only_plans) {
    pgwire_connection *c = p->owner;
    if (!check_status(p)) return PGWIRE_FAILED;
    if (p->command.verb == PGWIRE_SHOW) return outcome_of(describe_settings(p));
    pgwire_portal *source = runs_select(p) ? p : cursor_of(p);
    if (!source || (source != p && !agree_on_formats(p, source))) return PGWIRE_FAILED;
    /* The client learns the columns anew, so those of an earlier description bind no longer. */
    if (source->state == PGWIRE_NEW && !source->has_columns) source->query.columns.len = 0;
    const pgwire_outcome outcome = only_plans ? cnk_pgwire_portal_plan(source) : cnk_pgwire_portal_open(source);
    if (outcome != PGWIRE_DONE) return outcome;
    return outcome_of(cnk_pgwire_statement_note_columns(source) &&
                      cnk_pgwire_columns_put(&source->query.columns, source->query.formats, &c->error, &c->out));
}

static pgwire_outcome select_rows(pgwire_portal *p, uint32_t rows_max) {
    const uint64_t limit = rows_max ? rows_max : UINT64_MAX;
    const pgwire_outcome outcome = cnk_pgwire_portal_fetch(p, limit, false);
    if (outcome != PGWIRE_DONE) return outcome;
    if (p->owner->turn.row_count < limit) return complete_with_count(p);
    cnk_pgwire_put_empty(&p->owner->out, 's');
    return PGWIRE_DONE;
}

static pgwire_outcome copy_rows(pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    if (p->state == PGWIRE_NEW) p->query.formats = (pgwire_numbers){binary, p->command.is_binary};
    pgwire_outcome outcome = cnk_pgwire_portal_open(p);
    if (outcome != PGWIRE_DONE) return outcome;

    if (!c->turn.is_copying) cnk_pgwire_copy_begin(&c->out, &p->command, &p->query.columns);
    c->turn.is_copying = true;
    outcome = cnk_pgwire_portal_fetch(p, UINT64_MAX, false);
    if (outcome != PGWIRE_DONE) return outcome;

    cnk_pgwire_copy_end(&c->out, &p->command, c->turn.row_count == 0);
    return complete_with_count(p);
}

pgwire_outcome cnk_pgwire_execute(pgwire_portal *p, uint32_t rows_max) {
    static bool (*const at_once[])(pgwire_portal *) = {[PGWIRE_BEGIN] = begin,
                                                       [PGWIRE_COMMIT] = end,
                                                       [PGWIRE_ROLLBACK] = end,
                                                       [PGWIRE_ROLLBACK_TO] = return_to_savepoint,
                                                       [PGWIRE_SET] = set,
                                                       [PGWIRE_SAVEPOINT] = add_savepoint,
                                                       [PGWIRE_RELEASE] = return_to_savepoint,
                                                       [PGWIRE_SHOW] = show,
                                                       [PGWIRE_CLOSE] = close_cursor,
                                                       [PGWIRE_DISCARD] = discard,
                                                       [PGWIRE_DEALLOCATE] = deallocate};
    if (!check_status(p)) return PGWIRE_FAILED;
    switch (p->command.verb) {
    case PGWIRE_EMPTY: cnk_pgwire_put_empty(&p->owner->out, 'I'); return PGWIRE_DONE;
    case PGWIRE_SELECT:
    case PGWIRE_EXPLAIN: return select_rows(p, rows_max);
    case PGWIRE_COPY: return copy_rows(p);
    case PGWIRE_DECLARE: return declare(p);
    case PGWIRE_FETCH:
    case PGWIRE_MOVE: return fetch(p);
    case PGWIRE_NOTHING: return complete(p->owner, p->command.tag);
    default: return at_once[p->command.verb](p) ? complete(p->owner, p->command.tag) : PGWIRE_FAILED;
    }
}
