/* See elements.h. */
#include "sql/engine/elements.h"

#include "sql/engine/decimal.h"
#include "sql/engine/nested.h"

static bool is_in_fraction(char c) { return (c >= '0' && c <= '9') || c == '.'; }

/* It looks only at the ends of places where such a number would fit. One inside a string counts too. */
static bool has_long_fraction(cnk_text json) {
    for (size_t end = SQL_DOUBLE_DIGITS; end < json.len; end += SQL_DOUBLE_DIGITS) {
        size_t begin = end;
        if (!is_in_fraction(json.p[end])) continue;

        while (begin > 0 && is_in_fraction(json.p[begin - 1])) begin--;
        while (end < json.len && is_in_fraction(json.p[end])) end++;

        const cnk_text number = {json.p + begin, end - begin};
        bool is_rounded;
        if (number.len > SQL_DOUBLE_DIGITS && cnk_sql_number_read(number, &(cnk_sql_value){0}, &is_rounded) &&
            is_rounded)
            return true;
    }
    return false;
}

void cnk_sql_elements_watch(sql_shared *s, cnk_text json, sql_elements which) {
    size_t first = 1;
    sql_members m;

    while (first < json.len && json.p[first] <= ' ') first++;
    if (which == SQL_OF_ARRAY && first < json.len && json.p[0] == '[' && json.p[first] == '[')
        cnk_sql_differs(s, SQL_DIFFERS_DIMENSIONS);
    if (!has_long_fraction(json)) return;

    bool rounds = which == SQL_OF_DESCENDANTS;
    for (cnk_sql_members_open(&m, json); !rounds && cnk_sql_members_next(&m);)
        rounds = !strchr("\"[{", m.value.p[0]) && has_long_fraction(m.value);
    if (rounds) cnk_sql_differs(s, SQL_DIFFERS_ROUNDED_PART);
}
