#include "search/match/cell.h"

#include "search/match/date.h"

enum { DATE_BYTES = 10, MINUTE_BYTES = 16, SECOND_BYTES = 19, NUMBER_DIGITS_MAX = 19, DAY_SECONDS = 86400 };
#define SECONDS_END INT64_C(9000000000) /* in 2255; nanoseconds fit until then */

static const struct {
    char between; /* date and time of day */
    cnk_text zone;
} spellings[FORMS - FORM_TIME] = {
    {'T', {"Z", 1}}, {'T', {"", 0}}, {'T', {"+00:00", 6}}, {' ', {"", 0}}, {' ', {"+00:00", 6}}};

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* Appends the digits at *p to the value, and returns their number. */
static size_t take_digits(const char **p, const char *end, uint64_t *value) {
    const char *from = *p;
    for (; *p < end && is_digit(**p); ++*p) *value = *value * 10 + (uint64_t)(**p - '0');
    return (size_t)(*p - from);
}

static size_t take_fraction(const char **p, const char *end, uint64_t *value) {
    if (end - *p < 2 || **p != '.' || !is_digit((*p)[1])) return 0;
    ++*p;
    return take_digits(p, end, value);
}

static bool parse_number(cnk_text text, value_cell *ret) {
    const bool minus = text.p[0] == '-';
    const char *p = text.p + minus, *end = text.p + text.len;
    uint64_t value = 0;
    const size_t whole = take_digits(&p, end, &value), places = take_fraction(&p, end, &value);
    if (p != end || whole == 0 || whole + places > NUMBER_DIGITS_MAX || value > INT64_MAX) return false;
    if ((whole > 1 && text.p[minus] == '0') || (minus && value == 0)) return false;
    *ret = (value_cell){minus ? -(int64_t)value : (int64_t)value, FORM_NUMBER, (uint8_t)places};
    return true;
}

/* Writes `count` digits and a character behind them. */
static char *put_digits(char *to, int64_t value, int count, char behind) {
    for (int i = count; i-- > 0; value /= 10) to[i] = (char)('0' + value % 10);
    to[count] = behind;
    return to + count + 1;
}

static cnk_text time_text(value_cell cell, char room[CELL_TEXT_BYTES]) {
    const int64_t seconds = cell.value / cnk_exact_powers[cell.places];
    const cnk_text zone = spellings[cell.form - FORM_TIME].zone;
    int64_t year, month, day;
    cnk_date_of_days(seconds / DAY_SECONDS, &year, &month, &day);
    char *p = put_digits(room, year, 4, '-');
    p = put_digits(p, month, 2, '-');
    p = put_digits(p, day, 2, spellings[cell.form - FORM_TIME].between);
    p = put_digits(p, seconds / 3600 % 24, 2, ':');
    p = put_digits(p, seconds / 60 % 60, 2, ':');
    p = put_digits(p, seconds % 60, 2, '.');
    if (cell.places) p = put_digits(p, cell.value, cell.places, 0);
    memcpy(--p, zone.p, zone.len);
    return (cnk_text){room, (size_t)(p - room) + zone.len};
}

static bool parse_minute(const char *p, uint8_t form, cell_minute *last) {
    char room[CELL_TEXT_BYTES];
    int64_t ms;
    if (memcmp(p, last->text, MINUTE_BYTES) == 0) return true;
    if (!cnk_date_read((cnk_text){p, MINUTE_BYTES}, &(cnk_date_rules){0}, &ms) || ms < 0 || ms / 1000 >= SECONDS_END ||
        memcmp(time_text((value_cell){ms / 1000, form, 0}, room).p, p, MINUTE_BYTES) != 0)
        return false;
    memcpy(last->text, p, MINUTE_BYTES);
    last->seconds = ms / 1000;
    return true;
}

static bool parse_time(cnk_text text, cell_minute *last, value_cell *ret) {
    const char *second = text.p + MINUTE_BYTES + 1, *p = second, *end = text.p + text.len;
    uint64_t value = 0;
    if (take_digits(&p, end, &value) != 2 || value > 59) return false;
    const size_t places = take_fraction(&p, end, &value);
    uint8_t form = FORM_TIME;
    while (form < FORMS && (spellings[form - FORM_TIME].between != text.p[DATE_BYTES] ||
                            !cnk_text_equal(spellings[form - FORM_TIME].zone, (cnk_text){p, (size_t)(end - p)})))
        form++;
    if (form == FORMS || places > CELL_TIME_PLACES_MAX || !parse_minute(text.p, form, last)) return false;
    *ret = (value_cell){last->seconds * cnk_exact_powers[places] + (int64_t)value, form, (uint8_t)places};
    return true;
}

bool cnk_cell_parse(cnk_text text, cell_minute *last, value_cell *ret) {
    if (text.len == 0 || text.p[0] > '9') return false;
    return text.len >= SECOND_BYTES && text.p[MINUTE_BYTES] == ':' ? parse_time(text, last, ret)
                                                                   : parse_number(text, ret);
}

bool cnk_cell_is_valid(value_cell cell, uint32_t texts) {
    if (cell.form == FORM_NUMBER) return cell.places <= EXACT_PLACES_MAX;
    if (cell.value < 0) return false;
    if (cell.form < FORM_NUMBER) return cell.places == 0 && cell.value < (cell.form == FORM_TEXT ? texts : 1);
    return cell.places <= CELL_TIME_PLACES_MAX && cell.value < SECONDS_END * cnk_exact_powers[cell.places];
}

cnk_text cnk_cell_text(value_cell cell, const cnk_text *texts, char room[CELL_TEXT_BYTES]) {
    if (cell.form == FORM_TEXT) return texts[cell.value];
    if (cell.form == FORM_OPAQUE) return (cnk_text){"", 0};
    return cell.form == FORM_NUMBER ? cnk_exact_text(cnk_exact_of(cell.value, cell.places), room)
                                    : time_text(cell, room);
}

bool cnk_cell_time(value_cell cell, const cnk_text *texts, int64_t *ret_ms) {
    char room[CELL_TEXT_BYTES];
    if (cell.form < FORM_TIME) return cnk_date_of_value(cnk_cell_text(cell, texts, room), ret_ms);
    *ret_ms = cell.places > 3 ? cell.value / cnk_exact_powers[cell.places - 3]
                              : cell.value * cnk_exact_powers[3 - cell.places];
    return true;
}

static int whole_digits(value_cell cell) {
    int digits = 0;
    while (digits <= EXACT_PLACES_MAX && cell.value >= cnk_exact_powers[digits]) digits++;
    return digits - cell.places;
}

/* From nine digits on, their count alone tells a number's unit. */
bool cnk_cell_times_rise(value_cell low, value_cell high) {
    return low.form >= FORM_TIME ||
           (low.form == FORM_NUMBER && whole_digits(low) >= 9 && whole_digits(low) == whole_digits(high));
}
