/* Temporary bytes. They begin in memory. Once all spools hold a quarter of the statement's memory, the rest goes to a scratch file. */
#ifndef CNK_SQL_SPOOL_H
#define CNK_SQL_SPOOL_H

#include "sql/engine/budget.h"

typedef struct sql_spool { /* `budget` is set, the rest is zero at first */
    sql_budget *budget;
    uint64_t len;
    sql_buffer blocks; /* pointers */
    uint64_t memory_bytes;
    bool has_file;
    void *file;
    sql_buffer pending; /* writes to the file that follow each other */
    uint64_t pending_at;
} sql_spool;

bool cnk_sql_spool_write(sql_spool *s, uint64_t at, const void *p, size_t len);
bool cnk_sql_spool_read(sql_spool *s, uint64_t at, void *p, size_t len); /* below s->len */
void cnk_sql_spool_free(sql_spool *s);

/* An entry is its length (4 bytes), its CRC-32C (4) and its bytes. Setting s->len to 0 drops all entries. */
bool cnk_sql_spool_append(sql_spool *s, const sql_buffer *entry);

enum { SQL_READ_AHEAD_BYTES = 32 << 10 };

typedef struct sql_entries { /* reads the entries of a range */
    uint64_t at, end;
    size_t ahead_bytes, used;
    sql_buffer buffer; /* the owner frees it */
} sql_entries;

static inline void cnk_sql_entries_seek(sql_entries *e, uint64_t at, uint64_t end) {
    *e = (sql_entries){at, end, SQL_READ_AHEAD_BYTES, 0, {e->buffer.p, 0, e->buffer.size}};
}
/* Returns the place of the next entry in the spool. */
static inline uint64_t cnk_sql_entries_place(const sql_entries *e) { return e->at - (e->buffer.len - e->used); }
const uint8_t *cnk_sql_entries_next(sql_entries *e,
                                    sql_spool *s); /* lives until the next call. NULL: the end, or an error */

#endif
