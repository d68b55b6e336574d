/* A statement, and on each further line a record's value. Whatever they are, the statement ends with rows or a sentence,
 * and gives back all its memory, scans and files. */
#include "sql/host.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static host h;
    cnk_sql_request request = host_request(&h, "");
    cnk_sql_command command;
    host_topic_of(&h, "t");
    for (size_t at = 0, n = 0; at < size; n++) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        const cnk_text line = {(const char *)data + at, end ? (size_t)(end - data) - at : size - at};
        if (n == 0)
            request.text = line;
        else
            host_add(&h, "t", (int32_t)(n % 2), (int64_t)n * 700, (cnk_text){line.p, line.len % 3}, line);
        at += line.len + 1;
    }
    if (cnk_sql_command_read(request.text, NULL, &command) == 0) request.text = command.select;
    request.memory_bytes = 2 << 20;
    h.checks_max = 100;
    CNK_ASSERT(host_run(&h, request) == 0 || h.error.text[0] || h.answer.error);
    host_clear(&h);
    return 0;
}
