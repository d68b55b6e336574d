/* The rows of one scan, from the host's pieces. */
#ifndef CNK_SQL_FEED_H
#define CNK_SQL_FEED_H

#include "sql/engine/table.h"

typedef struct sql_feed {
    sql_budget *budget;
    sql_scan scan;
    bool is_open, has_json;
    void *cursor;
    cnk_sql_piece *piece;
    const uint8_t *next;
    uint64_t rows_left, not_json, timeless, unreadable;
} sql_feed;

bool cnk_sql_feed_open(sql_feed *f); /* `budget` and `scan` are set, the rest is zero. Takes the scan's query */
bool cnk_sql_feed_refill(sql_feed *f);
void cnk_sql_feed_close(sql_feed *f); /* also twice */

/* False: the end, or an error. Texts live until the next call. */
static inline bool cnk_sql_feed_next(sql_feed *f, cnk_sql_value *row) {
    if (f->rows_left == 0 && !cnk_sql_feed_refill(f)) return false;
    f->rows_left--;
    f->next = cnk_sql_unpack(f->next, row, f->scan.columns);
    return true;
}

#endif
