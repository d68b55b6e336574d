/* The option `format` of Elasticsearch's requests: one of its names, such as epoch_millis or basic_date, or one of Java's patterns, such as
 * yyyy-MM-dd. Several may stand with || between them: each is tried for reading, and the first one writes.
 *
 * A pattern has the letters y u M d D E a H h m s S X x Z, other characters, and text in 'quotes'. Names of months and days are English. */
#ifndef CNK_SEARCH_DATE_FORMAT_H
#define CNK_SEARCH_DATE_FORMAT_H

#include "search/match/date.h"

enum { DATE_FORMAT_MAX = 200, DATE_TEXT_BYTES = 1024 };

/* Returns whether each format of the list is supported. The other functions need such a list, or an empty one. */
bool cnk_date_format_is_known(cnk_text format);
/* Reads a time in one of the formats, and otherwise like cnk_date_read. ISO 8601 is read with any format, since it is
 * never ambiguous. An empty format is Elasticsearch's default. */
bool cnk_date_format_read(cnk_text format, cnk_text text, const cnk_date_rules *rules, int64_t *ret_ms);
/* Writes a time into `room`, and returns the text. An empty format writes 2026-12-24T18:30:00.000+01:00. `zone` may be
 * NULL. */
cnk_text cnk_date_format_write(cnk_text format, const time_zone *zone, int64_t ms, char room[DATE_TEXT_BYTES]);

#endif
