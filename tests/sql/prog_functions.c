/* Calls every offered function with the largest arguments, under a deadline. Prints for each function how many calls SQLite accepted,
 * and the most seconds of CPU between two checks of the deadline. */
#include <time.h>

#include "sql/engine/calls.h"
#include "sql/engine/functions.h"
#include "sql/host.h"

static host h;
static clock_t last, longest;

static void on_check(host *unused) {
    const clock_t now = clock();
    (void)unused;
    if (now - last > longest) longest = now - last;
    last = now;
}

static cnk_sql_value repeated(const char *head, const char *part, const char *tail, size_t len) {
    char *text = cnk_malloc(len), *p = stpcpy(text, head);
    while (p + 16 < text + len) p = stpcpy(p, part);
    return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = {text, (size_t)(stpcpy(p, tail) - text)}};
}

static bool call(const char *name, const char *arguments, const char *suffix, const cnk_sql_param *params,
                 size_t count) {
    char text[200];
    snprintf(text, sizeof text, "SELECT typeof(\"%s\"(%s)%s)", name, arguments, suffix);
    cnk_sql_request request = host_request(&h, text);
    request.params = params;
    request.param_count = count;
    last = clock();
    (void)host_run(&h, request);
    on_check(&h);
    return !strstr(h.error.text, "wrong number") && !strstr(h.error.text, "window function") &&
           !strstr(h.error.text, "no such");
}

static void try_function(const char *name, const cnk_sql_param *params, size_t count) {
    static const char *const lists[] = {"",
                                        ":text",
                                        ":json",
                                        ":number",
                                        ":text, :part",
                                        ":pattern, :text",
                                        ":text, :set",
                                        ":json, '$[#-1]'",
                                        ":text, 0.5",
                                        ":text, :number",
                                        ":text, :part, :number",
                                        ":text, 'a', :part"};
    int accepted = 0;
    longest = 0;
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        accepted += call(name, lists[i], "", params, count) || call(name, lists[i], " OVER ()", params, count);
    printf("%s %d %f\n", name, accepted, (double)longest / CLOCKS_PER_SEC);
}

/* Tries the functions that take a text first, and that only statements with types have. */
static void try_section(const sql_section *section, const cnk_sql_param *params, size_t count) {
    char name[64];
    for (const sql_function *f = section->rows; f < section->rows + section->count; f++) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(f->name, " "), f->name);
        if (name[0] >= 'a' && name[0] <= 'z' && !cnk_sql_function_is_offered(name) &&
            (strncmp(f->types, "text", 4) == 0 || strncmp(f->types, "json", 4) == 0) &&
            (f == section->rows || strcmp(f[-1].name, f->name) != 0))
            try_function(name, params, count);
    }
}

int main(void) {
    const cnk_sql_param params[] = {
        {"text", repeated("", "a", "", CNK_SQL_VALUE_MAX)},
        {"part", repeated("", "a", "b", CNK_SQL_VALUE_MAX / 16)},
        {"set", repeated("", "b", "a", CNK_SQL_VALUE_MAX / 16)},
        {"pattern", repeated("%", "a", "b", CNK_SQL_VALUE_MAX / 16)},
        {"json", repeated("[", "1234567,", "1]", CNK_SQL_VALUE_MAX)},
        {"number", {.type = CNK_SQL_INTEGER, .integer = 500000000}},
    };
    const size_t count = sizeof params / sizeof *params;
    const char *name;
    h.on_check = on_check;
    h.checks_max = 200;
    for (size_t n = 0; (name = cnk_sql_function_at(n)) != NULL; n++) try_function(name, params, count);
    for (size_t n = 0; cnk_sql_section_at(n); n++) try_section(cnk_sql_section_at(n), params, count);
    for (size_t i = 0; i < count - 1; i++) cnk_free((void *)params[i].value.text.p);
    host_clear(&h);
    return 0;
}
