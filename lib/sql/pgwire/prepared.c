/* A prepared statement is its text and the types of its parameters. The engine reads it anew for each portal, with that
 * portal's values. Owner: shard 0's thread. */
#include "sql/pgwire/prepared.h"

#include <stdio.h>

#include "platform/sql_syntax/pg_types.h"
#include "sql/pgwire/value.h"

static pgwire_statement *lookup(const pgwire_connection *c, const char *name) {
    CNK_LIST_EACH (l, &c->statements) {
        pgwire_statement *s = CNK_CONTAINER(l, pgwire_statement, link);
        if (strncmp(s->name, name, sizeof s->name - 1) == 0) return s;
    }
    return NULL;
}

pgwire_statement *cnk_pgwire_statement_find(pgwire_connection *c, const char *name) {
    pgwire_statement *s = lookup(c, name);
    if (!s) cnk_pgwire_fail(&c->error, "26000", "prepared statement \"%.63s\" does not exist", name);
    return s;
}

static bool has_room(pgwire_connection *c, size_t count, size_t bytes) {
    return (c->statement_count + count <= PGWIRE_STATEMENTS_MAX &&
            c->statement_bytes + bytes <= PGWIRE_STATEMENT_BYTES_MAX) ||
           cnk_pgwire_fail(&c->error, "54000",
                           "a session has at most %d prepared statements, of %d MiB in all. Close some",
                           PGWIRE_STATEMENTS_MAX, PGWIRE_STATEMENT_BYTES_MAX >> 20);
}

static bool read_text(pgwire_connection *c, const pgwire_message *m, cnk_text *ret) {
    cnk_text script = cnk_text_of(m->text);
    pgwire_command command;
    *ret = cnk_pgwire_statement_take(&script);
    if (cnk_pgwire_statement_take(&script).len > 0)
        return cnk_pgwire_fail(&c->error, "42601", "a prepared statement is one statement. Send the others separately");
    return cnk_pgwire_command_read(*ret, &c->error, &command);
}

bool cnk_pgwire_statement_add(pgwire_connection *c, const pgwire_message *m) {
    pgwire_statement *s = lookup(c, m->statement);
    cnk_text text;
    if (s && s->name[0])
        return cnk_pgwire_fail(&c->error, "42P05", "prepared statement \"%s\" already exists", s->name);
    cnk_pgwire_statement_close(c, s);
    if (!read_text(c, m, &text)) return false;
    const size_t named = cnk_pgwire_parameters_find(text, NULL),
                 count = named > m->types.count ? named : m->types.count;
    const size_t bytes = sizeof *s + 2 * count * sizeof *s->types + text.len;
    if (!has_room(c, 1, bytes)) return false;
    s = cnk_calloc(1, bytes);
    if (!s) return cnk_pgwire_fail_for_memory(&c->error);
    snprintf(s->name, sizeof s->name, "%s", m->statement);
    s->bytes = bytes;
    s->parameter_count = count;
    s->implied = s->types + count;
    (void)cnk_pgwire_parameters_find(text, s->implied);
    s->text = (cnk_text){memcpy(s->implied + count, text.p, text.len), text.len};
    for (size_t i = 0; i < m->types.count; i++) s->types[i] = cnk_load_be32(m->types.p + 4 * i);
    cnk_writer_growing(&s->columns, 0);
    cnk_list_push_front(&c->statements, &s->link);
    c->statement_count++;
    c->statement_bytes += bytes;
    return true;
}

void cnk_pgwire_statement_close(pgwire_connection *c, pgwire_statement *s) {
    if (!s) return;
    CNK_LIST_EACH (l, &c->portals) {
        pgwire_portal *p = CNK_CONTAINER(l, pgwire_portal, link);
        if (p->statement == s) p->statement = NULL;
    }
    c->statement_count--;
    c->statement_bytes -= s->bytes + s->columns.len;
    cnk_list_remove(&s->link);
    cnk_writer_free(&s->columns);
    cnk_free(s);
}

void cnk_pgwire_statements_close(pgwire_connection *c) {
    CNK_LIST_EACH (l, &c->statements) cnk_pgwire_statement_close(c, CNK_CONTAINER(l, pgwire_statement, link));
}

static bool read_parameters(pgwire_portal *p, const pgwire_statement *s, const pgwire_message *bind) {
    pgwire_error *e = &p->owner->error;
    cnk_reader from = bind ? bind->values : (cnk_reader){0};
    if (bind && bind->value_count != s->parameter_count)
        return cnk_pgwire_fail(e, "08P01", "Bind has %zu parameters, but the statement needs %zu", bind->value_count,
                               s->parameter_count);
    cnk_sql_param *params = cnk_arena_alloc(&p->arena, (s->parameter_count + 1) * sizeof *params);
    sql_type *types = cnk_arena_alloc(&p->arena, (s->parameter_count + 1) * sizeof *types);
    uint32_t *oids = cnk_arena_alloc(&p->arena, (s->parameter_count + 1) * sizeof *oids);
    if (!params || !types || !oids) return cnk_pgwire_fail_for_memory(e);
    p->query.session.parameter_oids = oids;
    p->query.request.params = params;
    p->query.request.param_count = s->parameter_count;
    p->query.session.parameter_types = types;
    for (size_t i = 0; i < s->parameter_count; i++) {
        const cnk_text sent = bind ? cnk_pgwire_value_take(&from) : (cnk_text){NULL, 0};
        const bool is_binary = bind && cnk_pgwire_is_binary(bind->value_formats, i);
        /* A text without a type is a literal, which takes the type of each use. */
        const uint32_t oid = s->types[i] || !is_binary || !sent.p ? s->types[i] : s->implied[i];
        pgwire_parameter it;
        if (!cnk_pgwire_parameter_read(oid, is_binary, sent, &p->arena, e, &it)) return false;
        params[i] = (cnk_sql_param){NULL, it.value};
        types[i] = it.type;
        oids[i] = s->types[i] ? s->types[i] : s->implied[i];
    }
    return true;
}

static bool take_results(pgwire_portal *p, const pgwire_statement *s, const pgwire_message *bind) {
    cnk_write_bytes(&p->query.columns, s->columns.data, s->columns.len);
    return p->query.columns.error ? cnk_pgwire_fail_for_memory(&p->owner->error)
                                  : cnk_pgwire_portal_set_formats(p, bind->result_formats);
}

pgwire_portal *cnk_pgwire_statement_bind(pgwire_connection *c, pgwire_statement *s, const pgwire_message *bind) {
    pgwire_portal *p = cnk_pgwire_portal_new(c, bind ? bind->portal : "", s->text);
    if (!p) return NULL;
    p->statement = s;
    if (read_parameters(p, s, bind) && (!bind || take_results(p, s, bind))) return p;
    cnk_pgwire_portal_close(p);
    return NULL;
}

bool cnk_pgwire_statement_note_columns(const pgwire_portal *p) {
    pgwire_connection *c = p->owner;
    const cnk_writer *now = &p->query.columns;
    if (!p->statement) return true;
    cnk_writer *kept = &p->statement->columns;
    c->statement_bytes -= kept->len;
    cnk_writer_free(kept);
    cnk_writer_growing(kept, 0);
    if (!has_room(c, 0, now->len)) return false;
    cnk_write_bytes(kept, now->data, now->len);
    c->statement_bytes += kept->len;
    return !kept->error || cnk_pgwire_fail_for_memory(&c->error);
}

void cnk_pgwire_statement_put_types(const pgwire_portal *p, cnk_writer *to) {
    const pgwire_statement *s = p->statement;
    const size_t begun = cnk_pgwire_begin(to, 't');
    cnk_write_be16(to, (uint16_t)s->parameter_count);
    for (size_t i = 0; i < s->parameter_count; i++) {
        const uint32_t found = p->query.session.parameter_oids[i];
        s->implied[i] = found ? found : SQL_OID_TEXT;
        cnk_write_be32(to, s->implied[i]);
    }
    cnk_pgwire_end(to, begun);
}
