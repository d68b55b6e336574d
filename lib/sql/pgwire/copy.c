/* The binary format of COPY:
 *
 *     header    a signature of 11 bytes, 4 bytes of flags, and the length of an extension in 4 bytes
 *     a row     the body of its DataRow message
 *     trailer   -1 in 2 bytes
 *
 * Clients expect one row in each message, and the header in the same message as the first row or the trailer. */
#include "sql/pgwire/copy.h"

#include "platform/base/assert.h"
#include "sql/pgwire/rows.h"

enum { HEADER_BYTES = 19 };

static void put_data(cnk_writer *to, const void *bytes, size_t len, bool is_first) {
    static const char header[HEADER_BYTES] = "PGCOPY\n\377\r\n";
    const size_t begun = cnk_pgwire_begin(to, 'd');
    if (is_first) cnk_write_bytes(to, header, sizeof header);
    cnk_write_bytes(to, bytes, len);
    cnk_pgwire_end(to, begun);
}

/* Writes the nth of `count` values, and the byte behind it. Quotes tell "" from NULL, and a lone \. from the data's end. */
static void put_csv(cnk_writer *to, char delimiter, cnk_text value, size_t n, size_t count) {
    bool is_quoted = value.p && (value.len == 0 || (count == 1 && cnk_text_is(value, "\\.")));
    for (size_t i = 0; i < value.len && !is_quoted; i++)
        is_quoted = value.p[i] == delimiter || value.p[i] == '"' || value.p[i] == '\n' || value.p[i] == '\r';

    if (is_quoted) cnk_write_u8(to, '"');
    for (size_t i = 0; i < value.len; i++) {
        if (value.p[i] == '"') cnk_write_u8(to, '"');
        cnk_write_u8(to, (uint8_t)value.p[i]);
    }
    if (is_quoted) cnk_write_u8(to, '"');
    cnk_write_u8(to, (uint8_t)(n + 1 < count ? delimiter : '\n'));
}

static void put_line(cnk_writer *to, char delimiter, const uint8_t *row) {
    const size_t begun = cnk_pgwire_begin(to, 'd'), count = cnk_load_be16(row);
    for (size_t i = 0, at = 2; i < count; i++) {
        const uint32_t len = cnk_load_be32(row + at);
        const cnk_text value = len == UINT32_MAX ? (cnk_text){0} : (cnk_text){(const char *)row + at + 4, len};
        put_csv(to, delimiter, value, i, count);
        at += 4 + value.len;
    }
    cnk_pgwire_end(to, begun);
}

void cnk_pgwire_copy_begin(cnk_writer *to, const pgwire_command *c, const cnk_writer *columns) {
    const size_t column_count = cnk_pgwire_columns_count(columns);
    const size_t begun = cnk_pgwire_begin(to, 'H');
    cnk_write_u8(to, c->is_binary);
    cnk_write_be16(to, (uint16_t)column_count);
    for (size_t i = 0; i < column_count; i++) cnk_write_be16(to, c->is_binary);
    cnk_pgwire_end(to, begun);
    if (!c->has_header) return;

    const size_t line = cnk_pgwire_begin(to, 'd');
    for (size_t i = 0, at = 0; i < column_count; i++)
        put_csv(to, c->delimiter, cnk_text_of(cnk_pgwire_columns_next(columns, &at)), i, column_count);
    cnk_pgwire_end(to, line);
}

void cnk_pgwire_copy_rows(cnk_writer *to, const pgwire_command *c, const uint8_t *rows, size_t len, bool is_first) {
    for (size_t at = 0; at < len;) {
        const size_t size = 1 + (size_t)cnk_load_be32(rows + at + 1);
        CNK_ASSERT(rows[at] == 'D' && size <= len - at);

        if (c->is_binary)
            put_data(to, rows + at + PGWIRE_HEAD_BYTES, size - PGWIRE_HEAD_BYTES, is_first && at == 0);
        else
            put_line(to, c->delimiter, rows + at + PGWIRE_HEAD_BYTES);
        at += size;
    }
}

void cnk_pgwire_copy_end(cnk_writer *to, const pgwire_command *c, bool is_first) {
    if (c->is_binary) put_data(to, "\377\377", 2, is_first);
    cnk_pgwire_put_empty(to, 'c');
}
