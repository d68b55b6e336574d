#include "retry_list.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#define LABEL "skipped "

ctl_retry_list ctl_retry_list_of(const char *metadata, int64_t position) {
    const bool is_ours = strncmp(metadata, LABEL, strlen(LABEL)) == 0;
    return (ctl_retry_list){.rest = is_ours ? metadata + strlen(LABEL) : NULL, .position = position};
}

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* Takes digits alone: strtoll would read a missing number as letter 0. Returns -1 if there is no valid number. */
static int64_t read_number(const char **text) {
    const char *p = *text;
    int64_t number = 0;
    if (!is_digit(p[0]) || (p[0] == '0' && is_digit(p[1]))) return -1;
    for (; is_digit(*p); p++) {
        if (number > (INT64_MAX - (*p - '0')) / 10) return -1;
        number = number * 10 + (*p - '0');
    }
    *text = p;
    return number;
}

int ctl_retry_list_next(ctl_retry_list *list) {
    const char *p = list->rest;
    if (!p) return 0;
    const int64_t first = read_number(&p);
    int64_t last = first;
    if (*p == '-') {
        p++;
        last = read_number(&p);
        if (last <= first) return -1;
    }
    if (first < list->end || last >= list->position || (*p != ',' && p[strspn(p, " ")] != 0)) return -1;
    list->rest = *p == ',' ? p + 1 : NULL;
    list->at = first;
    list->end = last + 1;
    return 1;
}

void ctl_retry_list_put(FILE *f, int64_t at, int64_t end) {
    if (at >= end) return;
    fprintf(f, "%s%" PRId64, ftell(f) == 0 ? LABEL : ",", at);
    if (end - 1 > at) fprintf(f, "-%" PRId64, end - 1);
}
