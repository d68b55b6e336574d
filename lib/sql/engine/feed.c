/* Takes pieces from the host, and notes in the table what their readers saw. */
#include "sql/engine/feed.h"

#include "sql/engine/declared.h"
#include "sql/engine/flaws.h"
#include "sql/engine/guess.h"
#include "sql/engine/key_formats.h"

bool cnk_sql_feed_open(sql_feed *f) {
    sql_budget *b = f->budget;
    chronik_error why = CHRONIK_ERROR_INIT;
    sql_table *t = f->scan.table;
    t->columns[t->time].was_read = true;
    for (size_t i = 0; i < f->scan.columns.count; i++) {
        sql_column *column = &t->columns[f->scan.columns.at[i]];
        column->was_read = t->columns[column->source].was_read = true;
    }
    for (size_t i = 0; i < f->scan.filter_count; i++) {
        sql_column *column = &t->columns[f->scan.filters[i].column];
        t->has_filters = column->is_filtered = t->columns[column->source].is_filtered = true;
    }
    f->is_open = cnk_sql_ok(b) && cnk_sql_accept(b, b->host->open(b->arg, &f->scan.about, &why, &f->cursor), &why);
    return f->is_open;
}

static void drop_piece(sql_feed *f) {
    if (f->piece) cnk_sql_charge(f->budget, -(int64_t)cnk_sql_piece_bytes(f->piece));
    cnk_sql_piece_free(f->piece);
    f->piece = NULL;
    f->rows_left = 0;
}

static bool take_piece(sql_feed *f, cnk_sql_piece *piece) {
    sql_table *t = f->scan.table;
    if (!cnk_sql_charge(f->budget, (int64_t)cnk_sql_piece_bytes(piece))) {
        cnk_sql_piece_free(piece);
        return false;
    }
    f->piece = piece;
    f->next = piece->rows.p;
    f->rows_left = piece->row_count;
    f->budget->rows.read += piece->row_count;
    t->rows += piece->row_count;
    f->not_json += piece->not_json;
    f->has_json |= piece->has_json;
    t->has_odd_times |= piece->has_odd_times;
    t->has_encoded_values |= piece->has_encoded_values;
    for (size_t i = 0; i < 2; i++) cnk_sql_key_formats_merge(&t->key_formats[i], piece->key_formats[i]);
    f->timeless += piece->timeless;
    f->unreadable += piece->unreadable;
    if (f->unreadable > t->unreadable) t->unreadable = f->unreadable;
    if (f->not_json > t->not_json) t->not_json = f->not_json;
    if (f->timeless > t->timeless) t->timeless = f->timeless;
    for (size_t i = SQL_FIRST_FIELD; i < t->column_count; i++) {
        t->columns[i].seen |= piece->seen[i];
        t->columns[i].outcomes |= piece->outcomes[i];
        if (piece->outcomes[i] & SQL_MISFIT) return cnk_sql_guessed_type_fail(f->budget, t, &t->columns[i]);
    }

    /* A refuted guess may be the flaw's cause, and the next run meets a true flaw again. */
    if (!cnk_sql_guesses_learn(f->budget, t, piece)) return false;
    return !piece->flaw.kind || t->refuter || cnk_sql_flaw_fail(f->budget, t, piece->flaw);
}

/* Behind a piece that refutes a guess, some more are read only for their news. That bounds the number of runs. */
bool cnk_sql_feed_refill(sql_feed *f) {
    sql_budget *b = f->budget;
    sql_table *t = f->scan.table;
    for (size_t more = t->patience; f->is_open && (f->rows_left == 0 || t->refuter);) {
        chronik_error why = CHRONIK_ERROR_INIT;
        cnk_sql_piece *piece = NULL;
        drop_piece(f);
        const bool goes_on = (!t->refuter || more-- > 0) && cnk_sql_check(b);
        const int rc = goes_on ? b->host->next(b->arg, f->cursor, &why, &piece) : 0;
        if (!cnk_sql_accept(b, rc, &why) || rc == 0 || !take_piece(f, piece)) cnk_sql_feed_close(f);
    }
    if (t->refuter) cnk_sql_guesses_fail(b, t);
    return f->is_open;
}

void cnk_sql_feed_close(sql_feed *f) {
    drop_piece(f);
    if (f->is_open) f->budget->host->close(f->budget->arg, f->cursor);
    f->is_open = false;
    cnk_query_free(f->scan.query);
    f->scan.query = NULL;
}
