/* Sends one statement to POST /_sql, and prints its rows. No value can command the terminal. */
#include "sql.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json_view.h"
#include "base/json_writer.h"
#include "http_client.h"
#include "program.h"
#include "text.h"

enum { DONE = 0, FAILED = 1, USAGE = 2 };
enum {
    STATEMENT_BYTES = 64 << 10,
    TERMINAL_ROWS = 1000,
    TIMEOUT_S = 30,
    TIMEOUT_S_MAX = 600,
    COLUMNS_MAX = 2000,
    WIDTH_MAX = 80
};

typedef struct sql_column {
    int width;
    bool has_text; /* else it is aligned to the right */
} sql_column;

void sql_help(void) {
    puts("\nsql\n"
         "  --limit ROWS       print at most so many rows [1000 on a terminal, else all]\n"
         "  --timeout SECONDS  up to 600 [30]\n"
         "  --csv              print CSV\n"
         "  --json             print the answer of POST /_sql\n"
         "  --explain          print the plan instead of the rows");
}

static bool take_value(int argc, char **argv, int *i, const char *flag, const char **ret_value) {
    const size_t len = strlen(flag);
    const char *word = argv[*i];
    if (strncmp(word, flag, len) != 0 || (word[len] && word[len] != '=')) return false;
    *ret_value = word[len] ? word + len + 1 : *i + 1 < argc ? argv[++*i] : "";
    return true;
}

void sql_take(int *argc, char **argv, sql_options *o) {
    int kept = 2;
    *o = (sql_options){0};
    if (*argc < 2 || strcmp(argv[1], "sql") != 0) return;
    for (int i = 2; i < *argc; i++) {
        if (strcmp(argv[i], "--json") == 0)
            o->json = true;
        else if (strcmp(argv[i], "--csv") == 0)
            o->csv = true;
        else if (strcmp(argv[i], "--explain") == 0)
            o->explain = true;
        else if (!take_value(*argc, argv, &i, "--limit", &o->limit) &&
                 !take_value(*argc, argv, &i, "--timeout", &o->timeout))
            argv[kept++] = argv[i];
    }
    argv[ *argc = kept] = NULL;
}

/* ---- columns -------------------------------------------------------------------------------------------------------- */

/* A value as it is shown, to be freed. Ends the program without memory. */
static char *shown(const char *value, bool lines) {
    size_t len = 0, size;
    char *text = text_from_json(value, &len), *result = NULL;
    FILE *to = open_memstream(&result, &size);
    if (!to) exit(program_fail("out of memory", NULL));
    if (text)
        text_put_shown(to, text, len, lines);
    else if (!value || *value == 'n')
        fputs("NULL", to);
    else
        text_put_shown(to, value, (size_t)(cnk_json_view_end(value) - value), false);
    free(text);
    if (fclose(to) || !result) exit(program_fail("out of memory", NULL));
    return result;
}

static const char *cell_after(const char *row, const char *cell) {
    const char *name;
    return *row == '[' ? cnk_json_view_next(row, cell) : cnk_json_view_next_member(row, cell, &name);
}

/* `row` is an object, or the list of names. Without `prints`, it only widens the columns. */
static void put_row(const char *row, sql_column *columns, bool prints) {
    const char *cell = cell_after(row, NULL);
    for (sql_column *c = columns; cell && c < columns + COLUMNS_MAX; c++) {
        char *text = shown(cell, false);
        int width = 0;
        for (const char *p = text; *p && width < WIDTH_MAX; p++) width += (*p & 0xc0) != 0x80;
        if (width > c->width) c->width = width;
        c->has_text |= *row == '{' && *cell == '"';
        cell = cell_after(row, cell);
        const int blanks = c->width - width;
        if (prints)
            printf("%*s%s%*s%s", c->has_text ? 0 : blanks, "", text, c->has_text && cell ? blanks : 0, "",
                   cell ? "  " : "\n");
        free(text);
    }
}

static void put_warning(const char *json) {
    char *text = shown(json, false);
    program_fail("warning", text);
    free(text);
}

static void put_table(const char *body) {
    sql_column columns[COLUMNS_MAX] = {{0}};
    const char *names = cnk_json_view_member(body, "columns"), *rows = cnk_json_view_member(body, "rows");
    const char *warnings = cnk_json_view_member(body, "warnings");
    for (int prints = 0; names && prints < 2; prints++) {
        put_row(names, columns, prints);
        for (const char *row = NULL; (row = cnk_json_view_next(rows, row));) put_row(row, columns, prints);
    }
    fflush(stdout);
    for (const char *w = NULL; (w = cnk_json_view_next(warnings, w));) put_warning(w);
}

static void put_lines(const char *text) {
    while (*text) {
        const size_t len = strcspn(text, "\n");
        text_put_shown(stdout, text, len - (len > 0 && text[len - 1] == '\r'), true);
        putchar('\n');
        text += len + (text[len] != '\0');
    }
}

/* ---- the request ---------------------------------------------------------------------------------------------------- */

/* The text behind `name` in the response's head; NULL: there is none. */
static const char *header_of(const http_response *a, const char *name) {
    const char *at = strcasestr(a->all, name);
    return at && at < a->body ? at + strlen(name) : NULL;
}

static void put_header_warnings(const http_response *a) {
    static const char name[] = "\nChronik-Warning: ";
    for (const char *at = a->all; (at = strcasestr(at, name)) && at < a->body; at++)
        if (at[strlen(name)] == '"') put_warning(at + strlen(name));
}

static int put_answer(const http_response *a, const sql_options *o) {
    const char *length = header_of(a, "\nContent-Length:");
    if (length && strtoull(length, NULL, 10) != strlen(a->body)) return program_fail("the answer broke off", NULL);
    if (a->status != 200) {
        const char *error = cnk_json_view_member(a->body, "error");
        char *why = shown(error, false);
        program_fail(error ? why : "the node refused the statement", NULL);
        free(why);
        return FAILED;
    }
    if (o->explain && !o->json) {
        char *plan = shown(cnk_json_view_member(a->body, "logical_plan"), true);
        put_lines(plan);
        free(plan);
    } else if (!o->json && !o->csv) {
        put_table(a->body);
    } else if (isatty(STDOUT_FILENO)) {
        put_lines(a->body);
    } else {
        fputs(a->body, stdout);
    }
    if (fflush(stdout) || ferror(stdout)) return program_fail("cannot write the rows", NULL);
    put_header_warnings(a);
    if (!header_of(a, "\nChronik-Truncated:")) return DONE;
    program_fail("there are more rows", "an answer ends at --limit, or at 15 MiB");
    return o->limit ? DONE : FAILED;
}

/* -1: it is no number. */
static long number_of(const char *text, long otherwise) {
    if (!text) return otherwise;
    return text[0] && !text[strspn(text, "0123456789")] ? strtol(text, NULL, 10) : -1;
}

/* To be freed; NULL: no memory. */
static char *request_of(const char *statement, long limit, long timeout_s) {
    cnk_writer to;
    cnk_writer_growing(&to, 0);
    cnk_json_object(&to, NULL);
    cnk_json_int(&to, "limit", limit);
    cnk_json_int(&to, "timeout_secs", timeout_s);
    text_put_json(&to, "query", statement);
    cnk_json_object_end(&to);
    return text_take(&to);
}

int sql(const chronik_config *config, const sql_options *o, int count, char **words) {
    static char input[STATEMENT_BYTES + 1]; /* the node refuses a statement that fills it */
    const long limit = number_of(o->limit, isatty(STDOUT_FILENO) ? TERMINAL_ROWS : LONG_MAX);
    const long timeout_s = number_of(o->timeout, TIMEOUT_S);
    const char *mistake = NULL;
    if (count > 1 || (count == 0 && isatty(STDIN_FILENO)))
        mistake = "give one statement in quotes: sql 'SELECT count(*) FROM orders'";
    if (limit < 0) mistake = "--limit takes a number of rows";
    if (timeout_s < 1 || timeout_s > TIMEOUT_S_MAX) mistake = "--timeout takes 1 to 600 seconds";
    if (o->csv && o->json) mistake = "choose either --csv or --json";
    if (mistake) {
        program_fail(mistake, NULL);
        return USAGE;
    }
    if (count == 0) input[fread(input, 1, STATEMENT_BYTES, stdin)] = '\0';
    http_response a = {0};
    char *json = request_of(count > 0 ? words[0] : input, limit, timeout_s);
    if (!json) return program_fail("out of memory", NULL);
    http_wants_csv = o->csv;
    http_timeout_s += (int)timeout_s;
    int code = http_post_json(config, o->explain ? "/_sql/explain" : "/_sql", json, &a);
    free(json);
    if (code) return code;
    code = put_answer(&a, o);
    free(a.all);
    return code;
}
