/* The body or the URL of a request to /_sql. Its parameters then become a row in each format. */
#include "sql/routes/sql_request.h"
#include "node/client/event_rows.h"
#include "platform/base/assert.h"
#include "platform/base/json.h"
#include "platform/http/parse.h"
#include "sql/executor/answer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void answer_with(const rest_sql_request *q, cnk_executor_format format, cnk_arena *arena) {
    cnk_executor_answer a;
    const cnk_json_value *tree;
    cnk_executor_answer_init(&a, format, q->limit);
    cnk_executor_answer_column(&a, q->text.p);
    for (size_t i = 0; i < q->param_count; i++) (void)cnk_executor_answer_row(&a, &q->params[i].value);
    CNK_ASSERT(cnk_executor_answer_end(&a, 0) == 0 && a.truncated == (a.row_count < q->param_count));
    if (format == CNK_EXECUTOR_JSON) {
        CNK_ASSERT(cnk_json_tree(a.body.data, a.body.len, arena, NULL, &tree) == 0);
        CNK_ASSERT(cnk_json_member(tree, "rows")->count == a.row_count);
    } else if (format == CNK_EXECUTOR_NDJSON) {
        size_t lines = 0;
        for (size_t i = 0; i < a.body.len; i++) lines += a.body.data[i] == '\n';
        CNK_ASSERT(lines == a.row_count);
    } else if (format == CNK_EXECUTOR_CSV || format == CNK_EXECUTOR_CSV_SAFE) {
        CNK_ASSERT(!memchr(a.body.data, 0, a.body.len) && a.body.data[0] != '=');
    } else {
        cnk_reader r = cnk_reader_of(a.body.data, a.body.len);
        const chronik_sql_param name = cnk_client_value_read(&r);
        CNK_ASSERT(cnk_text_is((cnk_text){name.data, name.len}, q->text.p));
        for (size_t i = 0; i < a.row_count; i++)
            CNK_ASSERT(cnk_client_value_read(&r).type == (int)q->params[i].value.type);
        CNK_ASSERT(!r.error);
    }
    cnk_executor_answer_free(&a);
}

static void read_request(cnk_text body, const char *url) {
    cnk_arena arena;
    rest_sql_request q;
    cnk_arena_init(&arena, 4096, 0);
    char warning[CNK_HTTP_WARNING_BYTES] = "";
    cnk_http_arguments arguments = {0};
    if (cnk_http_arguments_read(cnk_sql_request_parameters, CNK_HTTP_EQUAL_REPEATS, url, &arena, warning, NULL,
                                &arguments) == 0 &&
        cnk_rest_sql_request_read(body, &arguments, &arena, NULL, &q) == 0) {
        CNK_ASSERT(q.timeout_ms > 0 && q.timeout_ms <= REST_SQL_TIMEOUT_MS_MAX);
        for (int format = CNK_EXECUTOR_JSON; format <= CNK_EXECUTOR_VALUES; format++)
            if (format != CNK_EXECUTOR_CSV_EXACT) answer_with(&q, (cnk_executor_format)format, &arena);
    }
    cnk_arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char url[CNK_HTTP_TARGET_MAX] = "";
    if (size > 0 && size < sizeof url) memcpy(url, data, size);
    read_request((cnk_text){(const char *)data, size}, "");
    read_request(cnk_text_of(""), url);
    return 0;
}
