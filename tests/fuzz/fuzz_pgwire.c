/* What a client sends to sql.port: a byte that says whether a first message follows, and messages. Each is read as its handler
 * would. An error has a sentence, and a parameter that is accepted comes back the same from its binary form. */
#include "platform/base/assert.h"
#include "platform/sql_syntax/pg_types.h"
#include "sql/engine/datum.h"
#include "sql/pgwire/settings.h"
#include "sql/pgwire/value.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_script(cnk_text script) {
    pgwire_settings settings, initial;
    cnk_pgwire_settings_init(&initial);
    settings = initial;
    for (cnk_text statement; (statement = cnk_pgwire_statement_take(&script)).len > 0;) {
        pgwire_error e = {0};
        pgwire_command c;
        bool ok = cnk_pgwire_command_read(statement, &e, &c);
        if (ok && c.verb == PGWIRE_SET)
            ok = cnk_pgwire_setting_change(&settings, &initial, c.name, c.has_value ? c.value : NULL, &e);
        CNK_ASSERT(ok ? c.tag && c.verb != PGWIRE_EMPTY : strlen(e.state) == 5 && e.text[0]);
        static uint32_t oids[UINT16_MAX];
        CNK_ASSERT(cnk_pgwire_parameters_find(statement, oids) <= UINT16_MAX && cnk_pgwire_timeout_ms(&settings) >= 0);
    }
    CNK_ASSERT(script.len == 0);
}

static void write_back(const pgwire_parameter *p, cnk_arena *arena) {
    pgwire_error e = {0};
    pgwire_parameter again;
    cnk_writer to;
    cnk_writer_growing(&to, 0);
    CNK_ASSERT(cnk_pgwire_value_put(&to, p->type, 0, true, &p->value));
    cnk_reader from = cnk_reader_of(to.data, to.len);
    const cnk_text sent = cnk_pgwire_value_take(&from);
    CNK_ASSERT(!from.error && cnk_reader_left(&from) == 0);
    const bool is_read = cnk_pgwire_parameter_read(cnk_sql_pg_type_for(p->type)->oid, true, sent, arena, &e, &again);
    /* A fraction with more than 15 digits may leave, but not come. */
    CNK_ASSERT(is_read ? cnk_sql_value_compare(&p->value, &again.value) == 0 || p->type == SQL_TYPE_DECIMAL
                       : p->type == SQL_TYPE_DECIMAL);
    CNK_ASSERT(!is_read || p->value.type != CNK_SQL_INTEGER || cnk_sql_value_compare(&p->value, &again.value) == 0);
    cnk_writer_free(&to);
}

static void read_values(pgwire_message *bind, pgwire_numbers types) {
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    for (size_t i = 0; i < bind->value_count; i++) {
        const uint32_t oid = i < types.count ? cnk_load_be32(types.p + 4 * i) : 0;
        const bool is_binary = cnk_pgwire_is_binary(bind->value_formats, i);
        pgwire_error e = {0};
        pgwire_parameter p;
        if (!cnk_pgwire_parameter_read(oid, is_binary, cnk_pgwire_value_take(&bind->values), &arena, &e, &p))
            CNK_ASSERT(e.state && e.text[0]);
        else if (p.type != SQL_TYPE_LITERAL)
            write_back(&p, &arena);
    }
    CNK_ASSERT(!bind->values.error);
    cnk_arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    cnk_text input = {(const char *)data + 1, size - 1};
    pgwire_numbers types = {0};
    pgwire_message m;
    (void)cnk_sql_declarations_check(input);
    for (bool is_first = data[0] & 1;; is_first = false) {
        const ssize_t n = cnk_pgwire_message_read(input, is_first, PGWIRE_LOGIN_BYTES_MAX, &m);
        if (n <= 0) return 0;
        CNK_ASSERT((size_t)n <= input.len);
        CNK_ASSERT(cnk_pgwire_message_read((cnk_text){input.p, (size_t)n - 1}, is_first, SIZE_MAX, &m) == 0);
        if (m.text) read_script(cnk_text_of(m.text));
        if (m.kind == 'P') types = m.types;
        if (m.kind == 'B') read_values(&m, types);
        input = cnk_sql_behind(input, (size_t)n);
    }
}
