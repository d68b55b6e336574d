/* A portal asks for the next block when its client has taken the last one. The executor spools the rows meanwhile, so a
 * suspended portal holds no turn. Owner: shard 0's thread. */
#include "sql/pgwire/portal.h"

#include <stdio.h>

#include "node/dispatch/quota.h"
#include "node/runtime/guards.h"
#include "sql/executor/snapshot.h"
#include "sql/pgwire/copy.h"
#include "sql/routes/sql_request.h"

enum { QUEUE_LOOK_MS = 10 }; /* between two looks for room in the executor's queue */

static void *copy_of(pgwire_portal *p, const void *bytes, size_t len) {
    void *copy = cnk_arena_alloc(&p->arena, len + 1);
    if (copy && len > 0) memcpy(copy, bytes, len);
    if (!copy) cnk_pgwire_fail_for_memory(&p->owner->error);
    return copy;
}

pgwire_portal *cnk_pgwire_portal_new(pgwire_connection *c, const char *name, cnk_text statement) {
    if (name[0] && c->portal_count >= PGWIRE_PORTALS_MAX) {
        cnk_pgwire_fail(&c->error, "54000", "a session has %d cursors and portals at most. Close some",
                        PGWIRE_PORTALS_MAX);
        return NULL;
    }
    pgwire_portal *p = cnk_calloc(1, sizeof *p);
    if (!p) {
        cnk_pgwire_fail_for_memory(&c->error);
        return NULL;
    }
    p->owner = c;
    snprintf(p->name, sizeof p->name, "%s", name);
    cnk_arena_init(&p->arena, 4096, 0);
    cnk_writer_growing(&p->rows, 0);
    cnk_writer_growing(&p->sources, 0);
    cnk_pgwire_query_init(&p->query);
    p->query.stream.x.sources = &p->sources;
    p->query.stream.x.snapshot = cnk_executor_snapshot_ref(c->snapshot);
    cnk_list_push_back(&c->portals, &p->link);
    c->portal_count += name[0] != '\0';
    statement.p = copy_of(p, statement.p, statement.len);
    if (statement.p && cnk_pgwire_command_read(statement, &c->error, &p->command)) return p;
    cnk_pgwire_portal_close(p);
    return NULL;
}

pgwire_portal *cnk_pgwire_portal_find(const pgwire_connection *c, const char *name) {
    CNK_LIST_EACH (l, &c->portals) {
        pgwire_portal *p = CNK_CONTAINER(l, pgwire_portal, link);
        if (strncmp(p->name, name, sizeof p->name - 1) == 0) return p;
    }
    return NULL;
}

static void portal_free(pgwire_portal *p) {
    cnk_executor_snapshot_unref(p->query.stream.x.snapshot);
    cnk_pgwire_query_free(&p->query);
    cnk_writer_free(&p->rows);
    cnk_writer_free(&p->sources);
    cnk_arena_free(&p->arena);
    cnk_free(p);
}

void cnk_pgwire_portal_close(pgwire_portal *p) {
    if (!p) return;
    pgwire_connection *c = p->owner;
    if (c->turn.own == p) c->turn.own = NULL;
    if (c->turn.awaited == p) c->turn.awaited = NULL;
    c->portal_count -= p->name[0] != '\0';
    cnk_list_remove(&p->link);
    p->owner = NULL;
    if (p->state == PGWIRE_RUNNING)
        cnk_executor_stream_cancel(&p->query.stream);
    else
        portal_free(p);
}

bool cnk_pgwire_portal_set_formats(pgwire_portal *p, pgwire_numbers formats) {
    p->query.formats = (pgwire_numbers){copy_of(p, formats.p, 2 * formats.count), formats.count};
    return p->query.formats.p != NULL;
}

bool cnk_pgwire_portal_copy_parameters(pgwire_portal *p, const pgwire_portal *from) {
    const size_t count = p->query.request.param_count = from->query.request.param_count;
    cnk_sql_param *params = copy_of(p, from->query.request.params, count * sizeof *params);
    p->query.request.params = params;
    p->query.session.parameter_types = copy_of(p, from->query.session.parameter_types, count * sizeof(sql_type));
    p->query.session.parameter_oids = copy_of(p, from->query.session.parameter_oids, count * sizeof(uint32_t));
    for (size_t i = 0; params && i < count; i++) {
        cnk_sql_value *v = &params[i].value;
        if (v->type >= CNK_SQL_TEXT && (v->text.p = copy_of(p, v->text.p, v->text.len)) == NULL) return false;
    }
    return params && p->query.session.parameter_types && p->query.session.parameter_oids;
}

/* ---- the stream ----------------------------------------------------------------------------------------------------- */

static const char *state_of(const pgwire_query *q, int error) {
    switch (error) {
    case CHRONIK_EINVAL: return q->has_syntax_error ? "42601" : "42000";
    case CHRONIK_EUNKNOWNTOPIC: return "42P01";
    case CHRONIK_ETOPICAUTH: return "42501";
    case CHRONIK_ECANCELED:
    case CHRONIK_ETIMEDOUT: return "57014";
    case CHRONIK_EBUSY: return "53000";
    case CHRONIK_ENOSPC: return "53100";
    case CHRONIK_ENOMEM:
    case CHRONIK_ETOOLARGE: return "53200";
    case CHRONIK_EUNSUPPORTED: return "0A000";
    default: return "58000";
    }
}

static void note_error(pgwire_portal *p) {
    const cnk_execution *x = &p->query.stream.x;
    if (p->query.error.state)
        p->error = p->query.error;
    else
        cnk_pgwire_fail(&p->error, state_of(&p->query, x->error), "%s", x->err.text);
}

static void take_rows(pgwire_portal *p, cnk_text rows) {
    if (p->rows_at == p->rows.len) p->rows_at = p->rows.len = 0;
    cnk_write_bytes(&p->rows, rows.p, rows.len);
    if (p->rows.error) cnk_pgwire_fail_for_memory(&p->error);
    p->pause_ns = cnk_runtime_caller_charge(&p->caller, CNK_QUOTA_FETCH, rows.len);
    p->has_columns = true;
    p->has_asked = false;
}

static void on_block(cnk_executor_stream *stream, cnk_text block) {
    pgwire_portal *p = CNK_CONTAINER(stream, pgwire_portal, query.stream);
    take_rows(p, block);
    if (p->owner) p->owner->resume(p->owner);
}

static void on_end(cnk_executor_stream *stream) {
    pgwire_portal *p = CNK_CONTAINER(stream, pgwire_portal, query.stream);
    if (!p->owner) {
        portal_free(p);
        return;
    }
    p->state = p->query.only_plans && !stream->x.error ? PGWIRE_NEW : PGWIRE_ENDED;
    if (stream->x.error)
        note_error(p);
    else
        take_rows(p, (cnk_text){(const char *)p->query.rows.data, p->query.rows.len});
    cnk_writer_free(&p->query.rows);
    p->owner->resume(p->owner);
}

static void copy_cursors(pgwire_portal *p) {
    size_t count = 0;
    CNK_LIST_EACH (l, &p->owner->portals) {
        const char *name = CNK_CONTAINER(l, pgwire_portal, link)->name;
        if (!name[0]) continue;
        p->cursor_list[count] = memcpy(p->cursor_names[count], name, PGWIRE_NAME_BYTES);
        count++;
    }
    p->cursor_list[count] = NULL;
}

/* The query thread reads copies, since the session may change or end meanwhile. */
static void copy_session(pgwire_portal *p) {
    const pgwire_connection *c = p->owner;
    const char *principal = c->login.request.principal;
    size_t count = 0;
    cnk_runtime_caller_init(&p->caller, cnk_pgwire_runtime(c), principal, c->login.is_key ? NULL : &c->peer);
    if (c->login.is_key) p->caller.context.principal = cnk_text_of(CNK_KEY_PRINCIPAL);
    if (p->caller.context.asker) (void)cnk_runtime_guards_narrow(&p->caller.asker);
    snprintf(p->user, sizeof p->user, "%.255s", principal ? principal + strlen("User:") : c->login.user);
    memcpy(p->database, c->database, sizeof p->database);
    p->settings = c->settings;
    while (cnk_pgwire_setting_at(&p->settings, count).name) count++;
    for (size_t i = 0; i < count; i++) p->setting_list[i] = cnk_pgwire_setting_at(&p->settings, i);
    copy_cursors(p);
    sql_session *s = &p->query.session;
    *s = (sql_session){p->user,        p->database,        c->process,        p->setting_list,           count,
                       p->cursor_list, s->parameter_types, s->parameter_oids, &p->query.has_syntax_error};
    p->query.request.now_ms = c->status == 'I' ? 0 : c->begun_ms;
}

/* Where /_sql answers 429, a statement waits here: PostgreSQL's clients do not try again. Returns 0 if it may begin. */
static uint64_t wait_ns(const pgwire_portal *p) {
    const pgwire_connection *c = p->owner;
    const bool is_patient = cnk_pgwire_now_ns(c) < c->turn.begun_ns + REST_SQL_TIMEOUT_MS * PGWIRE_MS_NS;
    if (is_patient && !cnk_executor_has_room(c->port->rest->executor, &p->caller)) return QUEUE_LOOK_MS * PGWIRE_MS_NS;
    return cnk_runtime_caller_charge(&p->caller, CNK_QUOTA_FETCH, 0);
}

static void begin(pgwire_portal *p, bool only_plans) {
    pgwire_query *q = &p->query;
    copy_session(p);
    const uint64_t ns = wait_ns(p);
    if (ns > 0) {
        cnk_pgwire_wake_at(p->owner, cnk_pgwire_now_ns(p->owner) + ns);
        return;
    }
    q->request.text = p->command.select;
    q->only_plans = only_plans;
    q->explains = p->command.verb == PGWIRE_EXPLAIN;
    q->stream.x.caller = &p->caller;
    q->stream.x.timeout_ms = REST_SQL_TIMEOUT_MS_MAX;
    q->stream.take = on_block;
    q->stream.done = on_end;
    p->has_asked = true;
    p->state = cnk_executor_stream_begin(p->owner->port->rest->executor, &q->stream) ? PGWIRE_ENDED : PGWIRE_RUNNING;
    if (p->state == PGWIRE_ENDED) note_error(p);
}

static pgwire_outcome fail(const pgwire_portal *p) {
    p->owner->error = p->error;
    return PGWIRE_FAILED;
}

static pgwire_outcome await_columns(pgwire_portal *p, bool only_plans) {
    p->owner->turn.awaited = p;
    if (p->state == PGWIRE_NEW && !p->has_columns) begin(p, only_plans);
    return p->has_columns ? PGWIRE_DONE : p->error.state ? fail(p) : PGWIRE_WAITS;
}

pgwire_outcome cnk_pgwire_portal_plan(pgwire_portal *p) { return await_columns(p, true); }
pgwire_outcome cnk_pgwire_portal_open(pgwire_portal *p) { return await_columns(p, false); }

static void check_sources(pgwire_portal *p) {
    chronik_error why = CHRONIK_ERROR_INIT;
    const int rc = cnk_executor_check_sources(&p->query.stream.x, &why);
    if (rc) cnk_pgwire_fail(&p->error, state_of(&p->query, rc), "%s", why.text);
}

static void give_rows(pgwire_portal *p, uint64_t limit, bool drops) {
    pgwire_connection *c = p->owner;
    const size_t from = p->rows_at;
    const bool is_first = c->turn.row_count == 0;
    for (; p->rows_at < p->rows.len && c->turn.row_count < limit; c->turn.row_count++)
        p->rows_at += 1 + (size_t)cnk_load_be32(p->rows.data + p->rows_at + 1);
    if (drops || p->rows_at == from) return;

    if (c->turn.is_copying)
        cnk_pgwire_copy_rows(&c->out, &p->command, p->rows.data + from, p->rows_at - from, is_first);
    else
        cnk_write_bytes(&c->out, p->rows.data + from, p->rows_at - from);
}

/* The warnings leave with the first rows after the statement has ended, since a client may never fetch the last. */
pgwire_outcome cnk_pgwire_portal_fetch(pgwire_portal *p, uint64_t limit, bool drops) {
    pgwire_connection *c = p->owner;
    cnk_writer *warnings = &p->query.warnings;
    c->turn.awaited = p;
    if (p->state == PGWIRE_NEW && limit > 0) begin(p, false);
    if (!p->error.state && p->rows_at < p->rows.len) check_sources(p);
    if (p->error.state) return fail(p);
    give_rows(p, limit, drops);
    if (p->state == PGWIRE_ENDED && warnings->len > 0) {
        if (cnk_pgwire_wants_warnings(&c->settings)) cnk_write_bytes(&c->out, warnings->data, warnings->len);
        cnk_writer_free(warnings);
    }
    if (c->turn.row_count == limit || p->state == PGWIRE_ENDED) return PGWIRE_DONE;
    if (p->state == PGWIRE_RUNNING && !p->has_asked) cnk_executor_stream_more(&p->query.stream, p->pause_ns);
    p->has_asked = true;
    return PGWIRE_WAITS;
}
