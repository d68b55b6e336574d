/* A byte that may choose an allocation to fail, and a statement of a session of sql.port. It may read the catalog, and a topic
 * with the option sql.columns. It ends with rows or a sentence, and gives back all memory. */
#include "sql/engine/session.h"
#include "sql/host.h"

static bool describe(void *arg, size_t n, cnk_sql_topic *ret) {
    const char *name = host_name(arg, n);
    *ret = (cnk_sql_topic){name,
                           n == 1 ? "a numeric, at timestamptz, o.p bool" : NULL,
                           16384 + (uint32_t)n,
                           false,
                           n < 2,
                           n == 0 ? "\"a\" amount, \"at\" millis, " : NULL,
                           n == 1};
    return name != NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const records[][2] = {
        {"t", "{\"a\":1,\"b\":\"x\",\"at\":\"2020-01-01T00:00:00Z\",\"o\":{\"p\":true,\"q\":{\"r\":1}}}"},
        {"t", "{\"a\":2.5,\"l\":[1,{\"y\":2}]}"},
        {"u", "{\"A\":\"1\",\"a\":\"1\"}"},
        {"v", "{}"}};
    static const cnk_sql_param params[] = {{NULL, {.type = CNK_SQL_TEXT, .text = {"{t,\"u\"}", 7}}},
                                           {NULL, {.type = CNK_SQL_INTEGER, .integer = 16384}},
                                           {NULL, {.type = CNK_SQL_NULL}},
                                           {NULL, {.type = CNK_SQL_NULL}}};
    static const sql_type types[] = {SQL_TYPE_LITERAL, SQL_TYPE_INTEGER, SQL_TYPE_DATE, SQL_TYPE_NULL};
    static const sql_setting settings[] = {{"TimeZone", "UTC"}};
    static const char *const cursors[] = {"c", NULL};
    static uint32_t oids[sizeof types / sizeof *types];
    static bool has_syntax_error;
    static const sql_session session = {"bob", "chronik", 1, settings, 1, cursors, types, oids, &has_syntax_error};
    static host h;
    if (size == 0) return 0;
    for (size_t i = 0; i < sizeof records / sizeof *records; i++)
        host_add(&h, records[i][0], 0, (int64_t)i, cnk_text_of("k"), cnk_text_of(records[i][1]));
    cnk_sql_request request = host_request(&h, "");
    cnk_sql_host ops = *request.host;
    ops.describe = describe;
    request.host = &ops;
    request.text = (cnk_text){(const char *)data + 1, size - 1};
    request.dialect = CNK_SQL_POSTGRES;
    request.session = &session;
    request.params = params;
    request.param_count = sizeof params / sizeof *params;
    request.memory_bytes = 4 << 20;
    h.checks_max = 100;
    cnk_mem_fail_at(data[0] - 128);
    CNK_ASSERT(host_run(&h, request) == 0 || h.error.text[0] || h.answer.error);
    cnk_mem_fail_at(-1);
    host_clear(&h);
    return 0;
}
