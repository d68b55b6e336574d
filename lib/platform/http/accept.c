/* A list reads like "text/csv; charset=utf-8; q=0.5, text/html". */
#include "platform/http/accept.h"

#include <string.h>

#include "platform/http/text.h"

static bool is_blank(char c) { return c == ' ' || c == '\t'; }

/* Takes the text up to the next separator, and returns it without the blanks around it. */
static cnk_text take_item(cnk_text *list, char separator) {
    const char *found = memchr(list->p, separator, list->len);
    const char *begin = list->p, *end = found ? found : begin + list->len;
    const size_t taken = (size_t)(end - begin) + (found != NULL);
    *list = (cnk_text){begin + taken, list->len - taken};

    while (begin < end && is_blank(*begin)) begin++;
    while (begin < end && is_blank(end[-1])) end--;
    return (cnk_text){begin, (size_t)(end - begin)};
}

static bool has_zero_weight(cnk_text parameters) {
    while (parameters.len > 0) {
        const cnk_text it = take_item(&parameters, ';');
        if (it.len < 3 || (it.p[0] | 32) != 'q' || it.p[1] != '=') continue;

        size_t at = 2;
        while (at < it.len && (it.p[at] == '0' || it.p[at] == '.')) at++;
        return at == it.len;
    }
    return false;
}

bool cnk_http_accepts(cnk_text list, const char *name) {
    while (list.len > 0) {
        const cnk_text item = take_item(&list, ',');
        if (cnk_http_text_has(item, cnk_text_of(name)) && !has_zero_weight(item)) return true;
    }
    return false;
}
