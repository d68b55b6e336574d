/* See answer.h. */
#include "sql/executor/answer.h"

#include <math.h>

#include "platform/base/base64.h"
#include "platform/base/json_writer.h"
#include "platform/base/put.h"

#define WARNING_HEADER "Chronik-Warning: "
enum { WARNING_HEADERS_BYTES = 2048 }; /* proxies refuse a long head */

static cnk_sql_value text_value(const char *text) {
    return (cnk_sql_value){.type = CNK_SQL_TEXT, .text = cnk_text_of(text)};
}

static bool has_only(cnk_text text, const char *set) {
    for (size_t i = 0; i < text.len; i++)
        if (!text.p[i] || !strchr(set, text.p[i])) return false;
    return true;
}

/* A spreadsheet would run a cell that begins like a formula, so it gets a ' in front. */
static bool needs_guard(cnk_text text, cnk_executor_format format) {
    if (format == CNK_EXECUTOR_CSV_EXACT || text.len == 0 || !strchr("=+-@\t\r\n", text.p[0])) return false;
    return format == CNK_EXECUTOR_CSV || !has_only(text, "0123456789 +-.,()");
}

/* RFC 4180. */
static void put_cell(cnk_writer *to, cnk_text text, cnk_executor_format format) {
    static const bool special[256] = {
        [0] = true, [','] = true, [';'] = true, ['"'] = true, ['\r'] = true, ['\n'] = true, ['\t'] = true};
    size_t plain = 0;
    while (plain < text.len && !special[(uint8_t)text.p[plain]]) plain++;
    const bool quoted = text.len == 0 || plain < text.len; /* an empty text differs from NULL */
    if (quoted) cnk_put(to, "\"");
    if (needs_guard(text, format)) cnk_put(to, "'");
    if (plain > 0) cnk_write_bytes(to, text.p, plain);
    for (size_t i = plain; i < text.len; i++) {
        if (text.p[i] == '"') cnk_put(to, "\"");
        if (text.p[i] == '\0' && format != CNK_EXECUTOR_CSV_EXACT)
            cnk_put(to, "\xef\xbf\xbd"); /* U+FFFD, since many readers stop at a NUL */
        else
            cnk_write_u8(to, (uint8_t)text.p[i]);
    }
    if (quoted) cnk_put(to, "\"");
}

static void put_csv(const cnk_sql_value *v, cnk_writer *to, cnk_executor_format format) {
    enum { PLUS = 62 }; /* in base64 */
    if (v->type == CNK_SQL_TEXT && v->form == CNK_SQL_AS_DIGITS) {
        cnk_sql_value_put(v, to);
    } else if (v->type == CNK_SQL_TEXT) {
        put_cell(to, v->text, format);
    } else if (v->type == CNK_SQL_BLOB) {
        if (format != CNK_EXECUTOR_CSV_EXACT && v->text.len > 0 && (uint8_t)v->text.p[0] >> 2 == PLUS) cnk_put(to, "'");
        cnk_base64_write(to, CNK_BASE64_STANDARD, v->text.p, v->text.len);
    } else if (v->type == CNK_SQL_INTEGER || (v->type == CNK_SQL_REAL && isfinite(v->real))) {
        cnk_sql_value_put(v, to);
    } else if (v->type == CNK_SQL_REAL && isinf(v->real) && format != CNK_EXECUTOR_CSV) {
        cnk_put(to, v->real < 0 ? "-Infinity" : "Infinity");
    }
}

/* u8 type; then a number's 8 bytes, or a text with its length and a NUL. */
static void put_binary(const cnk_sql_value *v, cnk_writer *to) {
    cnk_write_u8(to, (uint8_t)v->type);
    if (v->type == CNK_SQL_INTEGER || v->type == CNK_SQL_REAL) cnk_write_le64(to, (uint64_t)v->integer);
    if (v->type != CNK_SQL_TEXT && v->type != CNK_SQL_BLOB) return;
    cnk_write_text(to, v->text.p ? v->text : cnk_text_of(""));
    cnk_write_u8(to, 0);
}

static const struct {
    const char *begin, *comma, *names_end, *row_end;
} formats[] = {[CNK_EXECUTOR_JSON] = {"{\"columns\":[", ",", "],\"rows\":[", "}"},
               [CNK_EXECUTOR_CSV] = {"", ",", "\r\n", "\r\n"},
               [CNK_EXECUTOR_CSV_SAFE] = {"", ",", "\r\n", "\r\n"},
               [CNK_EXECUTOR_CSV_EXACT] = {"", ",", "\r\n", "\r\n"},
               [CNK_EXECUTOR_NDJSON] = {"", ",", "", "}\n"},
               [CNK_EXECUTOR_VALUES] = {"", "", "", ""}};

static bool has_objects(cnk_executor_format format) {
    return format == CNK_EXECUTOR_JSON || format == CNK_EXECUTOR_NDJSON;
}

static void put_value(cnk_executor_format format, const cnk_sql_value *v, cnk_writer *to) {
    if (has_objects(format))
        cnk_sql_value_put(v, to);
    else if (format == CNK_EXECUTOR_VALUES)
        put_binary(v, to);
    else
        put_csv(v, to, format);
}

/* ---- the sink ------------------------------------------------------------------------------------------------------- */

static int sink_begin(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err) {
    cnk_executor_answer *a = CNK_CONTAINER(sink, cnk_executor_answer, sink);
    (void)err;
    if (a->column_count > 0) {
        cnk_executor_answer_free(a);
        cnk_executor_answer_init(a, a->format, a->limit);
    }
    for (size_t i = 0; i < cnk_sql_column_count(sql); i++) cnk_executor_answer_column(a, cnk_sql_column_name(sql, i));
    return 0;
}

static int sink_row(cnk_executor_sink *sink, cnk_sql *sql, chronik_error *err) {
    cnk_executor_answer *a = CNK_CONTAINER(sink, cnk_executor_answer, sink);
    if (!cnk_executor_answer_row(a, cnk_sql_row(sql))) return 0;
    if (!a->stream) sink->held_bytes = a->body.len;
    const int rc = a->stream ? cnk_executor_stream_pass(a->stream, &a->body, err) : 0;
    return rc ? rc : 1;
}

static void sink_warning(cnk_executor_sink *sink, const char *text) {
    cnk_executor_answer_warning(CNK_CONTAINER(sink, cnk_executor_answer, sink), text);
}

/* ---- an answer's parts ---------------------------------------------------------------------------------------------- */

void cnk_executor_answer_init(cnk_executor_answer *a, cnk_executor_format format, uint64_t limit) {
    *a = (cnk_executor_answer){
        .sink = {.begin = sink_begin, .row = sink_row, .warning = sink_warning}, .format = format, .limit = limit};
    cnk_writer_growing(&a->body, 0);
    cnk_writer_growing(&a->names, 0);
    cnk_writer_growing(&a->warnings, 0);
    cnk_put(&a->body, formats[format].begin);
}

void cnk_executor_answer_column(cnk_executor_answer *a, const char *name) {
    const cnk_sql_value value = text_value(name);
    cnk_json_write(&a->names, name, value.text.len);
    cnk_write_bytes(&a->names, ":", sizeof ":");
    a->column_count++;
    if (a->format == CNK_EXECUTOR_NDJSON) return;
    if (a->column_count > 1) cnk_put(&a->body, formats[a->format].comma);
    put_value(a->format, &value, &a->body);
}

/* The two forms of CSV differ in texts like "-5". Other warnings follow the rows, so this one is the first. */
static void warn_of_guarded_numbers(cnk_executor_answer *a, const cnk_sql_value *row) {
    for (size_t i = 0; i < a->column_count && a->warnings.len == 0; i++)
        if (row[i].type == CNK_SQL_TEXT && needs_guard(row[i].text, CNK_EXECUTOR_CSV) &&
            !needs_guard(row[i].text, CNK_EXECUTOR_CSV_SAFE))
            cnk_executor_answer_warning(a, "A text like -5 got a ' in front. With format=csv it stays as it is.");
}

static void put_row(cnk_executor_answer *a, const cnk_sql_value *row) {
    const bool is_object = has_objects(a->format);
    const char *name = (const char *)a->names.data;
    if (a->row_count == 0) cnk_put(&a->body, formats[a->format].names_end);
    if (is_object) cnk_put(&a->body, a->row_count > 0 && a->format == CNK_EXECUTOR_JSON ? ",{" : "{");
    for (size_t i = 0, written = 0; i < a->column_count && !a->body.error; i++, name += strlen(name) + 1) {
        if (is_object && row[i].form == CNK_SQL_AS_ABSENT) continue;
        if (written++ > 0) cnk_put(&a->body, formats[a->format].comma);
        if (is_object) cnk_put(&a->body, name);
        put_value(a->format, &row[i], &a->body);
    }
    cnk_put(&a->body, formats[a->format].row_end);
}

bool cnk_executor_answer_row(cnk_executor_answer *a, const cnk_sql_value *row) {
    const size_t before = a->body.len, limit = a->body.limit;
    a->truncated |= a->row_count == a->limit;
    if (a->truncated || a->names.error || a->body.error) return false;
    if (!a->stream) a->body.limit = CNK_EXECUTOR_ANSWER_BYTES;
    put_row(a, row);
    a->body.limit = limit;
    if (a->body.error == CHRONIK_ETOOLARGE) {
        a->body.error = 0;
        a->body.len = before;
        a->truncated = true;
        cnk_executor_answer_warning(a, "the answer ends at 15 MiB: select fewer columns or rows, or stream them");
        return false;
    }
    if (a->format == CNK_EXECUTOR_CSV) warn_of_guarded_numbers(a, row);
    a->row_count++;
    return true;
}

static void put_warning_header(cnk_writer *to, const char *text) {
    if (to->len >= WARNING_HEADERS_BYTES) return;
    cnk_put(to, WARNING_HEADER);
    cnk_json_write(to, text, strlen(text));
    cnk_put(to, "\r\n");
    if (to->len >= WARNING_HEADERS_BYTES) cnk_put(to, WARNING_HEADER "\"Ask for JSON to see all warnings.\"\r\n");
}

void cnk_executor_answer_warning(cnk_executor_answer *a, const char *text) {
    if (cnk_executor_format_is_lines(a->format)) {
        put_warning_header(&a->warnings, text);
        return;
    }
    const cnk_sql_value value = text_value(text);
    if (a->warning_count++ > 0) cnk_put(&a->warnings, formats[a->format].comma);
    put_value(a->format, &value, &a->warnings);
}

int cnk_executor_answer_end(cnk_executor_answer *a, uint64_t took_ms) {
    const bool json = a->format == CNK_EXECUTOR_JSON;
    if (a->row_count == 0) cnk_put(&a->body, formats[a->format].names_end);
    if (json) {
        cnk_json_array_end(&a->body);
        cnk_json_uint(&a->body, "row_count", a->row_count);
        cnk_json_uint(&a->body, "execution_time_ms", took_ms);
        cnk_json_bool(&a->body, "truncated", a->truncated);
        cnk_json_array(&a->body, "warnings");
    }
    if (!cnk_executor_format_is_lines(a->format) && a->warnings.len > 0)
        cnk_write_bytes(&a->body, a->warnings.data, a->warnings.len);
    if (json) cnk_json_array_end(&a->body);
    if (json) cnk_json_finish(&a->body);
    return a->body.error || a->names.error || a->warnings.error ? CHRONIK_ENOMEM : 0;
}

int cnk_executor_answer_summarize(cnk_executor_answer *a) {
    cnk_writer line;
    cnk_writer_growing(&line, 0);
    cnk_json_object(&line, NULL);
    cnk_json_uint(&line, "row_count", a->row_count);
    cnk_json_bool(&line, "truncated", a->truncated);

    cnk_json_array(&line, "warnings");
    for (size_t at = 0; at < a->warnings.len;) {
        const char *json = (const char *)a->warnings.data + at + strlen(WARNING_HEADER);
        size_t len = 0;
        while (json[len] != '\r') len++;
        cnk_json_splice(&line, json, len);
        at += strlen(WARNING_HEADER "\r\n") + len;
    }
    cnk_json_array_end(&line);
    cnk_json_finish(&line);

    if (!line.error) cnk_write_bytes(&a->body, line.data, line.len);
    const int rc = line.error || a->body.error ? CHRONIK_ENOMEM : 0;
    cnk_writer_free(&line);
    return rc;
}

void cnk_executor_answer_free(cnk_executor_answer *a) {
    cnk_writer_free(&a->body);
    cnk_writer_free(&a->names);
    cnk_writer_free(&a->warnings);
}
