/* Quotes a value of any type in a message. A view's message gets only the type. */
#include <stdio.h>

#include "platform/base/ascii.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"
#include "sql/engine/system.h"

enum { QUOTED_BYTES_MAX = 40 };

const char *cnk_sql_datum_quote(cnk_sql_value v, char ret_text[SQL_QUOTE_BYTES]) {
    char room[SQL_NUMBER_BYTES];
    const sql_type type = cnk_sql_datum_open(&v);
    if (type != SQL_TYPE_NULL && cnk_sql_system_hides_values()) {
        snprintf(ret_text, SQL_QUOTE_BYTES, "<%s>", cnk_sql_type_name(type));
        return ret_text;
    }
    const cnk_text text = type == SQL_TYPE_NULL       ? cnk_text_of("NULL")
                          : type == SQL_TYPE_BOOLEAN  ? cnk_text_of(v.integer ? "true" : "false")
                          : type == SQL_TYPE_BYTES    ? cnk_text_of("a string of bytes")
                          : type == SQL_TYPE_INTERVAL ? cnk_sql_interval_text(cnk_sql_interval_of(&v), room)
                          : v.type == CNK_SQL_INTEGER ? cnk_digits(v.integer, room)
                          : v.type == CNK_SQL_REAL    ? cnk_sql_real_text(v.real, room)
                                                      : v.text;
    size_t len = text.len < QUOTED_BYTES_MAX ? text.len : QUOTED_BYTES_MAX;
    while (len > 0 && len < text.len && ((uint8_t)text.p[len] & 0xc0) == 0x80) len--;
    const char *quote = type == SQL_TYPE_TEXT ? "'" : "";
    snprintf(ret_text, SQL_QUOTE_BYTES, "%s%.*s%s%s", quote, (int)len, text.p, len < text.len ? "..." : "", quote);
    for (char *p = ret_text; *p; p++)
        if ((uint8_t)*p < ' ') *p = ' ';
    return ret_text;
}
