/* Each length and count is checked here, so that the handlers read a message without checks. */
#include "sql/pgwire/message.h"

#include <stdarg.h>
#include <stdio.h>

#include "platform/base/utf8.h"

/* ---- from the client ------------------------------------------------------------------------------------------------ */

const char *cnk_pgwire_string_take(cnk_reader *from) {
    const uint8_t *end = cnk_reader_left(from) ? memchr(from->p, 0, cnk_reader_left(from)) : NULL;
    if (end) return (const char *)cnk_read_bytes(from, (size_t)(end - from->p) + 1);
    cnk_reader_fail(from);
    return "";
}

cnk_text cnk_pgwire_value_take(cnk_reader *from) {
    const uint32_t len = cnk_read_be32(from);
    const uint8_t *p = len == UINT32_MAX ? NULL : cnk_read_bytes(from, len);
    return (cnk_text){(const char *)p, p ? len : 0};
}

bool cnk_pgwire_is_binary(pgwire_numbers formats, size_t column) {
    return formats.count > 0 && cnk_load_be16(formats.p + (formats.count == 1 ? 0 : 2 * column)) == 1;
}

static pgwire_numbers take_numbers(cnk_reader *from, size_t width) {
    const size_t count = cnk_read_be16(from);
    const uint8_t *p = cnk_read_bytes(from, count * width);
    return (pgwire_numbers){p, p ? count : 0};
}

static pgwire_numbers take_formats(cnk_reader *from) {
    const pgwire_numbers formats = take_numbers(from, 2);
    for (size_t i = 0; i < formats.count; i++)
        if (cnk_load_be16(formats.p + 2 * i) > 1) cnk_reader_fail(from);
    return formats;
}

static void take_bind(cnk_reader *from, pgwire_message *m) {
    m->portal = cnk_pgwire_string_take(from);
    m->statement = cnk_pgwire_string_take(from);
    m->value_formats = take_formats(from);
    m->value_count = cnk_read_be16(from);
    m->values = *from;
    for (size_t i = 0; i < m->value_count && !from->error; i++) (void)cnk_pgwire_value_take(from);
    m->result_formats = take_formats(from);
    if (m->value_formats.count > 1 && m->value_formats.count != m->value_count) cnk_reader_fail(from);
}

static void take_target(cnk_reader *from, pgwire_message *m) {
    const uint8_t target = cnk_read_u8(from);
    if (target != 'S' && target != 'P') cnk_reader_fail(from);
    *(target == 'S' ? &m->statement : &m->portal) = cnk_pgwire_string_take(from);
}

static void take_first(cnk_reader *from, pgwire_message *m) {
    m->code = cnk_read_be32(from);
    m->body = *from;
    if (m->code == PGWIRE_CANCEL) {
        (void)cnk_read_be64(from);
    } else if (m->code >> 16 == PGWIRE_VERSION_3 >> 16) {
        while (cnk_pgwire_string_take(from)[0]) (void)cnk_pgwire_string_take(from);
    } else if (m->code != PGWIRE_ASKS_TLS && m->code != PGWIRE_ASKS_GSS) {
        from->p = from->end;
    }
}

static void take_body(cnk_reader *from, pgwire_message *m) {
    switch (m->kind) {
    case 'Q': m->text = cnk_pgwire_string_take(from); break;
    case 'P':
        m->statement = cnk_pgwire_string_take(from);
        m->text = cnk_pgwire_string_take(from);
        m->types = take_numbers(from, 4);
        break;
    case 'B': take_bind(from, m); break;
    case 'C':
    case 'D': take_target(from, m); break;
    case 'E':
        m->portal = cnk_pgwire_string_take(from);
        m->rows_max = cnk_read_be32(from);
        if (m->rows_max > INT32_MAX) m->rows_max = 0;
        break;
    case 'F':
    case 'p':
        m->body = *from;
        from->p = from->end;
        break;
    case 'H':
    case 'S':
    case 'X': break;
    default: cnk_reader_fail(from);
    }
}

ssize_t cnk_pgwire_message_read(cnk_text input, bool is_first, size_t bytes_max, pgwire_message *ret) {
    const size_t at = !is_first;
    if (input.len < at + 4) return 0;
    const size_t len = cnk_load_be32(input.p + at);
    if (len < 4) return CHRONIK_EPROTO;
    if (len > bytes_max) return CHRONIK_ETOOLARGE;
    if (input.len < at + len) return 0;
    cnk_reader from = cnk_reader_of(input.p + at + 4, len - 4);
    pgwire_message m = {.kind = (char)(is_first ? 0 : input.p[0])};
    (is_first ? take_first : take_body)(&from, &m);
    if (from.error || cnk_reader_left(&from) > 0) return CHRONIK_EPROTO;
    *ret = m;
    return (ssize_t)(at + len);
}

/* ---- to the client -------------------------------------------------------------------------------------------------- */

bool cnk_pgwire_fail(pgwire_error *e, const char *state, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(e->text, sizeof e->text, format, args);
    va_end(args);
    e->state = state;
    return false;
}

bool cnk_pgwire_fail_for_memory(pgwire_error *e) { return cnk_pgwire_fail(e, "53200", "out of memory"); }

size_t cnk_pgwire_begin(cnk_writer *to, char kind) {
    cnk_write_u8(to, (uint8_t)kind);
    cnk_write_be32(to, 0);
    return to->len - 4;
}

void cnk_pgwire_end(cnk_writer *to, size_t begun) {
    if (!to->error) cnk_store_be32(to->data + begun, (uint32_t)(to->len - begun));
}

void cnk_pgwire_put_empty(cnk_writer *to, char kind) { cnk_pgwire_end(to, cnk_pgwire_begin(to, kind)); }

void cnk_pgwire_put_string(cnk_writer *to, const char *text) {
    for (const uint8_t *p = (const uint8_t *)text, *end = p + strlen(text); p < end;) {
        const uint8_t *character = p;
        if (cnk_utf8_next(&p, end) < 0)
            cnk_write_u8(to, '?');
        else
            cnk_write_bytes(to, character, (size_t)(p - character));
    }
    cnk_write_u8(to, 0);
}

static void put_field(cnk_writer *to, char letter, const char *text) {
    cnk_write_u8(to, (uint8_t)letter);
    cnk_pgwire_put_string(to, text);
}

static void put_report(cnk_writer *to, char kind, const char *severity, const char *state, const char *text) {
    const size_t begun = cnk_pgwire_begin(to, kind);
    put_field(to, 'S', severity);
    put_field(to, 'V', severity);
    put_field(to, 'C', state);
    put_field(to, 'M', text);
    /* Drivers recognize that error by the routine that raises it in PostgreSQL. */
    if (strncmp(text, PGWIRE_OTHER_COLUMNS, strlen(PGWIRE_OTHER_COLUMNS)) == 0)
        put_field(to, 'R', "RevalidateCachedQuery");
    cnk_write_u8(to, 0);
    cnk_pgwire_end(to, begun);
}

void cnk_pgwire_put_error(cnk_writer *to, const char *severity, const pgwire_error *e) {
    put_report(to, 'E', severity, e->state, e->text);
}

void cnk_pgwire_put_warning(cnk_writer *to, const char *text) { put_report(to, 'N', "WARNING", "01000", text); }
