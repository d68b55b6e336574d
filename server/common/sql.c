/* Sends a statement to POST /_sql, and prints its rows. No value can command the terminal. */
#include "sql.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "http_client.h"
#include "input.h"
#include "platform/base/json_view.h"
#include "platform/base/json_writer.h"
#include "program.h"
#include "sql_prompt.h"
#include "sql_text.h"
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

typedef struct sql_session {
    const chronik_config *config;
    const sql_options *options;
    long limit, timeout_s;
} sql_session;

typedef struct sql_stream {
    http_stream http;
    cnk_writer held; /* the last line, which is the error if the stream fails */
} sql_stream;

const char sql_help[] =
    "  --limit ROWS       print at most so many rows [1000 on a terminal, else all]\n"
    "  --timeout SECONDS  up to 600 [30]; with --csv or --ndjson, the longest time without rows [600]\n"
    "  --csv              print CSV, of any length\n"
    "  --exact            with --csv: put no ' before a text that a spreadsheet would run\n"
    "  --ndjson           print a line of JSON for each row, of any length\n"
    "  --json             print the answer of POST /_sql\n"
    "  --explain          print the plan instead of the rows\n";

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
        else if (strcmp(argv[i], "--ndjson") == 0)
            o->ndjson = true;
        else if (strcmp(argv[i], "--exact") == 0)
            o->exact = true;
        else if (strcmp(argv[i], "--explain") == 0)
            o->explain = true;
        else if (!take_value(*argc, argv, &i, "--limit", &o->limit) &&
                 !take_value(*argc, argv, &i, "--dialect", &o->dialect) &&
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
    for (int prints = 0; names && prints < 2; prints++) {
        put_row(names, columns, prints);
        for (const char *row = NULL; (row = cnk_json_view_next(rows, row));) put_row(row, columns, prints);
    }
}

static void put_lines(const char *text, size_t left) {
    while (left > 0) {
        const char *end = memchr(text, '\n', left);
        const size_t len = end ? (size_t)(end - text) : left;
        text_put_shown(stdout, text, len - (len > 0 && text[len - 1] == '\r'), true);
        putchar('\n');
        text += len + (end != NULL);
        left -= len + (end != NULL);
    }
}

/* A file or a pipe gets the bytes as they are. */
static void put_text(const char *text, size_t len) {
    if (isatty(STDOUT_FILENO))
        put_lines(text, len);
    else if (len > 0)
        (void)fwrite(text, 1, len, stdout);
}

/* ---- streams -------------------------------------------------------------------------------------------------------- */

static bool take_rows(http_stream *http, const char *bytes, size_t len) {
    cnk_writer *held = &((sql_stream *)http)->held;
    const size_t searched = held->len > 0 ? held->len - 1 : 0;
    cnk_write_bytes(held, bytes, len);
    if (held->error) exit(program_fail("out of memory", NULL));
    size_t last = held->len - 1;
    while (last > searched && held->data[last - 1] != '\n') last--;
    if (last == searched) return true;
    put_text((const char *)held->data, last);
    memmove(held->data, held->data + last, held->len -= last);
    return !ferror(stdout);
}

static int end_stream(sql_stream *s) {
    if (s->http.is_whole) put_text((const char *)s->held.data, s->held.len);
    if (fflush(stdout) || ferror(stdout)) return program_fail("cannot write the rows", NULL);
    if (s->http.is_whole) return DONE;
    cnk_write_u8(&s->held, 0);
    const char *line = s->held.error ? "" : (const char *)s->held.data;
    const char *error = cnk_json_view_member(line, "error_type") ? cnk_json_view_member(line, "error") : NULL;
    char *why = error ? shown(error, false) : NULL;
    program_fail("the rows are incomplete", why ? why : "the answer broke off");
    free(why);
    return FAILED;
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

/* The node says "a query is one SELECT" to anything that it cannot place, so a closer cause replaces that. */
static int put_refusal(const http_response *a, const char *statement) {
    const char *error = cnk_json_view_member(a->body, "error");
    char *why = shown(error, false);
    const bool is_explained = a->status == 400 && sql_text_explain(statement);
    if (!is_explained || !strstr(why, "one SELECT")) program_fail(error ? why : "the node refused the statement", NULL);
    free(why);
    return FAILED;
}

static int put_whole(const http_response *a, const sql_options *o, const char *statement) {
    const char *length = header_of(a, "\nContent-Length:");
    if (a->status != 200) return put_refusal(a, statement);
    if (length && strtoull(length, NULL, 10) != strlen(a->body)) return program_fail("the answer broke off", NULL);
    if (o->explain && !o->json) {
        char *plan = shown(cnk_json_view_member(a->body, "logical_plan"), true);
        put_lines(plan, strlen(plan));
        free(plan);
    } else if (o->json) {
        put_text(a->body, strlen(a->body));
    } else {
        put_table(a->body);
    }
    if (fflush(stdout) || ferror(stdout)) return program_fail("cannot write the rows", NULL);
    const char *warnings = o->json ? NULL : cnk_json_view_member(a->body, "warnings");
    for (const char *w = NULL; warnings && (w = cnk_json_view_next(warnings, w));) put_warning(w);
    return DONE;
}

static int put_notes(const http_response *a, const sql_options *o) {
    put_header_warnings(a);
    if (!header_of(a, "\nChronik-Truncated:")) return DONE;
    program_fail("there are more rows",
                 o->csv || o->ndjson ? "an answer ends at --limit"
                                     : "an answer ends at --limit, or at 15 MiB; --csv and --ndjson take any size");
    return o->limit ? DONE : FAILED;
}

/* -1: it is no number. */
static long number_of(const char *text, long otherwise) {
    if (!text) return otherwise;
    return text[0] && !text[strspn(text, "0123456789")] ? strtol(text, NULL, 10) : -1;
}

/* To be freed; NULL: no memory. */
static char *request_of(const sql_session *s, const char *statement) {
    cnk_writer to;
    cnk_writer_growing(&to, 0);
    cnk_json_object(&to, NULL);
    /* On a terminal, the node's default applies, unless the statement has a LIMIT. */
    if (s->options->limit || s->options->csv || s->options->ndjson || s->limit != TERMINAL_ROWS)
        cnk_json_int(&to, "limit", s->limit);
    cnk_json_int(&to, "timeout_secs", s->timeout_s);
    if (s->options->dialect) text_put_json(&to, "dialect", s->options->dialect);
    if (s->options->exact) cnk_json_bool(&to, "exact", true);
    text_put_json(&to, "query", statement);
    cnk_json_object_end(&to);
    return text_take(&to);
}

static const char *target_of(const sql_options *o) {
    if (o->explain) return "/_sql/explain";
    if (o->csv) return "/_sql?format=csv";
    return o->ndjson ? "/_sql?format=ndjson" : "/_sql";
}

/* Returns the table of DESCRIBE TABLE or DESC TABLE; p is NULL for any other statement. */
static cnk_text described_in(const char *statement) {
    static const char blanks[] = " \t\r\n",
                      letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    const char *p = statement + strspn(statement, blanks);
    const size_t verb = strcspn(p, blanks);
    if ((verb != 4 && verb != 8) || strncasecmp(p, "DESCRIBE", verb) != 0) return (cnk_text){NULL, 0};
    p += verb + strspn(p + verb, blanks);
    const bool is_quoted = *p == '"';
    const cnk_text table = {p + is_quoted, strspn(p + is_quoted, letters)};
    p = table.p + table.len;
    if (table.len == 0 || (is_quoted && *p++ != '"') || p[strspn(p, "; \t\r\n")]) return (cnk_text){NULL, 0};
    return table;
}

static int describe(const sql_session *s, cnk_text table) {
    char target[512];
    http_response a = {0};
    sql_column widths[COLUMNS_MAX] = {{0}};
    snprintf(target, sizeof target, "/_sql/describe/%.*s", (int)table.len, table.p);
    if (http_request(s->config, "GET", target, &a)) return FAILED;
    const int code = a.status != 200 ? put_refusal(&a, "") : DONE;
    const char *columns = cnk_json_view_member(a.body, "columns");
    if (!code && s->options->json) put_text(a.body, strlen(a.body));
    for (int prints = 0; !code && !s->options->json && prints < 2; prints++) {
        put_row("[\"column\",\"type\",\"nullable\"]", widths, prints);
        for (const char *row = NULL; (row = cnk_json_view_next(columns, row));) put_row(row, widths, prints);
    }
    free(a.all);
    return code;
}

static int run_statement(const void *session, const char *statement) {
    const sql_session *s = session;
    const sql_options *o = s->options;
    const cnk_text table = described_in(statement);
    if (table.p && !o->csv && !o->ndjson && !o->explain) return describe(s, table);
    sql_stream stream = {.http = {.take = take_rows}};
    http_response a = {0};
    char *json = request_of(s, statement);
    if (!json) return program_fail("out of memory", NULL);
    cnk_writer_growing(&stream.held, 0);
    int code = http_post_streaming(s->config, target_of(o), json, o->csv || o->ndjson ? &stream.http : NULL, &a);
    if (!code) {
        code = stream.http.is_begun ? end_stream(&stream) : put_whole(&a, o, statement);
        if (!code) code = put_notes(&a, o);
        free(a.all);
    }
    cnk_writer_free(&stream.held);
    free(json);
    return code;
}

static int run_input(const sql_session *s) {
    chronik_error err = CHRONIK_ERROR_INIT;
    char *text = input_read("-", CNK_TEXT_REFUSED, &err);
    if (!text) return program_fail(err.text, NULL);
    text[strnlen(text, STATEMENT_BYTES)] = '\0'; /* the node refuses a statement of this size */
    const int code = run_statement(s, text);
    free(text);
    return code;
}

int sql(const chronik_config *config, const sql_options *o, int count, char **words) {
    const sql_session s = {.config = config,
                           .options = o,
                           .limit = number_of(o->limit, isatty(STDOUT_FILENO) ? TERMINAL_ROWS : LONG_MAX),
                           .timeout_s = number_of(o->timeout, o->csv || o->ndjson ? TIMEOUT_S_MAX : TIMEOUT_S)};
    const char *mistake = NULL;
    if (count > 1) mistake = "give one statement in quotes: sql 'SELECT count(*) FROM orders'";
    if (s.limit < 0) mistake = "--limit takes a number of rows";
    if (s.timeout_s < 1 || s.timeout_s > TIMEOUT_S_MAX) mistake = "--timeout takes 1 to 600 seconds";
    if (o->exact && !o->csv) mistake = "--exact goes with --csv";
    if (o->csv + o->ndjson + o->json > 1) mistake = "choose one of --csv, --ndjson and --json";
    if (mistake) {
        program_fail(mistake, NULL);
        return USAGE;
    }
    http_wants_csv = o->csv;
    http_timeout_s += (int)s.timeout_s;
    if (count == 0 && isatty(STDIN_FILENO)) return sql_prompt(run_statement, &s);
    if (count == 0) return run_input(&s);
    return run_statement(&s, words[0] + (strncmp(words[0], CNK_TEXT_FILE_MARK, 3) == 0 ? 3 : 0)); /* from $(cat FILE) */
}
