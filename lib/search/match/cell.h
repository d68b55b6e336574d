/* A cell is one value of a field, held as a number. It gives the value's text back, byte for byte. */
#ifndef CNK_SEARCH_CELL_H
#define CNK_SEARCH_CELL_H

#include "search/match/exact.h"

typedef enum cell_form {
    FORM_TEXT,   /* the value is a place in a list of texts */
    FORM_OPAQUE, /* only the record has the value */
    FORM_NUMBER, /* value / 10^places */
    FORM_TIME,   /* as many seconds since 1970, written by ISO 8601. The following forms are other spellings */
    FORMS = 8
} cell_form;

enum { CELL_TEXT_BYTES = 40, CELL_TIME_PLACES_MAX = 9 };

typedef struct value_cell {
    int64_t value;
    uint8_t form, places;
} value_cell;

typedef struct cell_span {
    uint32_t first, count;
} cell_span;

typedef struct cell_rows { /* the values of one field in some records */
    value_cell *cells;
    cell_span *spans; /* by row */
    cnk_text *texts;
} cell_rows;

typedef struct cell_minute { /* the last time that was read, so that the next needs no calendar. Zeroed at first */
    char text[16];
    int64_t seconds;
} cell_minute;

/* Turns a number or a time into a cell. Returns false if a cell could not give the same text back. */
bool cnk_cell_parse(cnk_text text, cell_minute *last, value_cell *ret);
/* Returns whether the cell is within the limits of its form. `texts` is the length of the list of texts. */
bool cnk_cell_is_valid(value_cell cell, uint32_t texts);
/* Returns the value's text, which lies in `texts` or in `room`. It is empty for an opaque cell. */
cnk_text cnk_cell_text(value_cell cell, const cnk_text *texts, char room[CELL_TEXT_BYTES]);
/* Reads the cell as a time, as cnk_date_of_value does. Returns false if it is no time. */
bool cnk_cell_time(value_cell cell, const cnk_text *texts, int64_t *ret_ms);
/* Returns whether all cells from `low` to `high`, of one form and the same places, are times that rise with their
 * values. */
bool cnk_cell_times_rise(value_cell low, value_cell high);

/* Reads the cell as a number. Returns false if it is no number. */
static inline bool cnk_cell_number(value_cell cell, const cnk_text *texts, exact_number *ret) {
    *ret = cnk_exact_of(cell.value, cell.places);
    return cell.form == FORM_NUMBER || (cell.form == FORM_TEXT && cnk_exact_parse(texts[cell.value], ret));
}

#endif
