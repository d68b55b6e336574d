/* The binary format of COPY:
 *
 *     header    a signature of 11 bytes, 4 bytes of flags, and the length of an extension in 4 bytes
 *     a row     the body of its DataRow message
 *     trailer   -1 in 2 bytes
 *
 * Clients expect one row in each message, and the header in the same message as the first row or the trailer. */
#include "sql/pgwire/copy.h"

#include "platform/base/assert.h"

enum { BINARY = 1, HEADER_BYTES = 19 };

static void put_data(cnk_writer *to, const void *bytes, size_t len, bool is_first) {
    static const char header[HEADER_BYTES] = "PGCOPY\n\377\r\n";
    const size_t begun = cnk_pgwire_begin(to, 'd');
    if (is_first) cnk_write_bytes(to, header, sizeof header);
    cnk_write_bytes(to, bytes, len);
    cnk_pgwire_end(to, begun);
}

void cnk_pgwire_copy_begin(cnk_writer *to, size_t column_count) {
    const size_t begun = cnk_pgwire_begin(to, 'H');
    cnk_write_u8(to, BINARY);
    cnk_write_be16(to, (uint16_t)column_count);
    for (size_t i = 0; i < column_count; i++) cnk_write_be16(to, BINARY);
    cnk_pgwire_end(to, begun);
}

void cnk_pgwire_copy_rows(cnk_writer *to, const uint8_t *rows, size_t len, bool is_first) {
    for (size_t at = 0; at < len;) {
        const size_t size = 1 + (size_t)cnk_load_be32(rows + at + 1);
        CNK_ASSERT(rows[at] == 'D' && size <= len - at);

        put_data(to, rows + at + PGWIRE_HEAD_BYTES, size - PGWIRE_HEAD_BYTES, is_first && at == 0);
        at += size;
    }
}

void cnk_pgwire_copy_end(cnk_writer *to, bool is_first) {
    put_data(to, "\377\377", 2, is_first);
    cnk_pgwire_put_empty(to, 'c');
}
