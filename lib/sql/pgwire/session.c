/* Simple and extended queries. A simple query gives each of its statements a portal and a turn of its own. In an extended
 * query each message has one turn. Owner: shard 0's thread. */
#include "sql/pgwire/session.h"

#include "sql/executor/snapshot.h"
#include "sql/pgwire/perform.h"
#include "sql/pgwire/prepared.h"

enum { SCRIPT_TURNS_MAX = 256 }; /* statements of a simple query in one go; then other connections have their turn */

void cnk_pgwire_session_init(pgwire_connection *c) {
    c->status = 'I';
    cnk_list_init(&c->statements);
    cnk_list_init(&c->portals);
    cnk_writer_growing(&c->savepoints, 0);
    cnk_pgwire_settings_init(&c->settings);
    c->initial = c->settings;
}

void cnk_pgwire_session_free(pgwire_connection *c) {
    cnk_pgwire_portals_close(c, NULL, true);
    cnk_pgwire_statements_close(c);
    cnk_writer_free(&c->savepoints);
    cnk_executor_snapshot_unref(c->snapshot);
}

static pgwire_outcome answer(pgwire_connection *c, bool ok, char kind) {
    if (ok) cnk_pgwire_put_empty(&c->out, kind);
    return ok ? PGWIRE_DONE : PGWIRE_FAILED;
}

static void put_ready(pgwire_connection *c) {
    if (c->status == 'I') {
        cnk_pgwire_portals_close(c, NULL, false);
        c->on_rollback = c->settings;
    }

    cnk_pgwire_settings_report(&c->settings, &c->told, &c->out);
    c->told = c->settings;
    c->is_skipping = false;
    c->script_at = 0;
    c->login.holds_until_ns = 0;
    const size_t begun = cnk_pgwire_begin(&c->out, 'Z');
    cnk_write_u8(&c->out, (uint8_t)c->status);
    cnk_pgwire_end(&c->out, begun);
}

/* ---- extended queries ----------------------------------------------------------------------------------------------- */

static pgwire_portal *portal_of(pgwire_connection *c, const pgwire_message *m) {
    pgwire_portal *p = cnk_pgwire_portal_find(c, m->portal);
    if (!p) cnk_pgwire_fail(&c->error, "34000", "portal \"%.63s\" does not exist", m->portal);
    return p;
}

static bool bind(pgwire_connection *c, const pgwire_message *m) {
    pgwire_statement *s = cnk_pgwire_statement_find(c, m->statement);
    pgwire_portal *old = cnk_pgwire_portal_find(c, m->portal);
    if (!s) return false;
    if (old && old->name[0]) return cnk_pgwire_fail(&c->error, "42P03", "portal \"%s\" already exists", old->name);
    cnk_pgwire_portal_close(old);
    return cnk_pgwire_statement_bind(c, s, m) != NULL;
}

static pgwire_portal *portal_for_statement(pgwire_connection *c, const pgwire_message *m) {
    if (c->turn.own) return c->turn.own;
    pgwire_statement *s = cnk_pgwire_statement_find(c, m->statement);
    c->turn.own = s ? cnk_pgwire_statement_bind(c, s, NULL) : NULL;
    return c->turn.own;
}

static pgwire_outcome describe(pgwire_connection *c, const pgwire_message *m) {
    pgwire_portal *p = m->statement ? portal_for_statement(c, m) : portal_of(c, m);
    if (p && m->statement && !c->turn.is_described) {
        const bool has_plan =
            c->status != 'E' && (p->command.verb == PGWIRE_SELECT || p->command.verb == PGWIRE_EXPLAIN);
        const pgwire_outcome outcome = has_plan ? cnk_pgwire_portal_plan(p) : PGWIRE_DONE;
        if (outcome != PGWIRE_DONE) return outcome;
        cnk_pgwire_statement_put_types(p, &c->out);
        c->turn.is_described = true;
    }
    return p && cnk_pgwire_has_rows(p) ? cnk_pgwire_describe(p, m->statement != NULL) : answer(c, p != NULL, 'n');
}

static pgwire_outcome execute(pgwire_connection *c, const pgwire_message *m) {
    pgwire_portal *p = portal_of(c, m);
    return p ? cnk_pgwire_execute(p, m->rows_max) : PGWIRE_FAILED;
}

static pgwire_outcome take_extended(pgwire_connection *c, const pgwire_message *m) {
    switch (m->kind) {
    case 'P': return answer(c, cnk_pgwire_statement_add(c, m), '1');
    case 'B': return answer(c, bind(c, m), '2');
    case 'D': return describe(c, m);
    case 'E': return execute(c, m);
    case 'C':
        if (m->statement) cnk_pgwire_statement_close(c, cnk_pgwire_statement_find(c, m->statement));
        if (m->portal) cnk_pgwire_portal_close(cnk_pgwire_portal_find(c, m->portal));
        return answer(c, true, '3');
    case 'H': return PGWIRE_DONE; /* all output leaves as soon as the connection waits */
    default: cnk_pgwire_fail(&c->error, "0A000", "this message is not offered. Send a SELECT"); return PGWIRE_FAILED;
    }
}

/* ---- simple queries ------------------------------------------------------------------------------------------------- */

static cnk_text script_of(const pgwire_connection *c, const pgwire_message *m) {
    return cnk_text_of(m->text + c->script_at);
}

static pgwire_outcome take_statement(pgwire_connection *c, const pgwire_message *m) {
    if (!c->turn.own) {
        cnk_text script = script_of(c, m);
        cnk_pgwire_portal_close(cnk_pgwire_portal_find(c, ""));
        c->turn.own = cnk_pgwire_portal_new(c, "", cnk_pgwire_statement_take(&script));
        c->script_at = (size_t)(script.p - m->text);
    }
    if (!c->turn.own) return PGWIRE_FAILED;
    if (!c->turn.is_described && cnk_pgwire_has_rows(c->turn.own)) {
        const pgwire_outcome outcome = cnk_pgwire_describe(c->turn.own, false);
        if (outcome != PGWIRE_DONE) return outcome;
        c->turn.is_described = true;
    }
    return cnk_pgwire_execute(c->turn.own, 0);
}

/* ---- turns ---------------------------------------------------------------------------------------------------------- */

static pgwire_outcome wait_or_give_up(pgwire_connection *c) {
    const uint64_t timeout_ns = (uint64_t)cnk_pgwire_timeout_ms(&c->settings) * PGWIRE_MS_NS;
    const bool is_late = timeout_ns && cnk_pgwire_now_ns(c) >= c->turn.begun_ns + timeout_ns;
    if (is_late || c->turn.is_canceled) {
        cnk_pgwire_fail(&c->error, "57014", "canceling statement due to %s",
                        is_late ? "statement timeout" : "user request");
        return PGWIRE_FAILED;
    }
    if (timeout_ns) cnk_pgwire_wake_at(c, c->turn.begun_ns + timeout_ns);
    return PGWIRE_WAITS;
}

static pgwire_outcome take_turn(pgwire_connection *c, const pgwire_message *m) {
    if (!c->turn.begun_ns) c->turn.begun_ns = cnk_pgwire_now_ns(c);
    pgwire_outcome outcome = (m->kind == 'Q' ? take_statement : take_extended)(c, m);
    if (outcome == PGWIRE_WAITS) outcome = wait_or_give_up(c);
    if (outcome == PGWIRE_WAITS) return outcome;
    if (outcome == PGWIRE_FAILED) {
        cnk_pgwire_put_error(&c->out, "ERROR", &c->error);
        cnk_pgwire_portal_close(c->turn.awaited);
        c->is_skipping = true;
        if (c->status == 'I') c->settings = c->on_rollback;
        if (c->status == 'T') c->status = 'E';
    }
    cnk_pgwire_portal_close(c->turn.own);
    /* A cancel that comes as the Describe ends holds for the Execute behind it. */
    c->turn = (pgwire_turn){.is_canceled = c->turn.is_canceled && m->kind == 'D' && outcome == PGWIRE_DONE};
    return outcome;
}

static bool take_script(pgwire_connection *c, const pgwire_message *m) {
    for (int i = 0; i < SCRIPT_TURNS_MAX; i++) {
        const pgwire_outcome outcome = take_turn(c, m);
        if (outcome == PGWIRE_WAITS) return false;
        cnk_text rest = script_of(c, m);
        if (outcome == PGWIRE_FAILED || cnk_pgwire_statement_take(&rest).len == 0) return true;
    }
    cnk_pgwire_wake_at(c, cnk_pgwire_now_ns(c));
    return false;
}

bool cnk_pgwire_session_handle(pgwire_connection *c, const pgwire_message *m) {
    if (c->is_skipping && m->kind != 'S') return true;
    if (m->kind != 'S' && !(m->kind == 'Q' ? take_script(c, m) : take_turn(c, m) != PGWIRE_WAITS)) return false;
    if (strchr("FQS", m->kind)) {
        c->turn = (pgwire_turn){0};
        put_ready(c);
    }
    return true;
}
