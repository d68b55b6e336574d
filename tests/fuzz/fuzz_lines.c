/* The body of POST /_topics/T/records in each form, and the same bytes as the parameters of an address.
 *
 * Plain lines lie within the body, in their order. Each record has the size by which its batch is planned. */
#include "http/gateway/lines.h"
#include "platform/base/assert.h"
#include "platform/codec/codec.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_size(const cnk_record_spec *spec) {
    cnk_batch_builder builder;
    cnk_writer batch;
    cnk_writer_growing(&batch, 0);
    cnk_batch_builder_init(&builder, CNK_CODEC_NONE, CNK_CODEC_LEVEL_DEFAULT, 0);
    CNK_ASSERT(cnk_batch_builder_add(&builder, spec) == 0 && cnk_batch_builder_finish(&builder, &batch) == 0);
    CNK_ASSERT(batch.len == CNK_BATCH_HEADER_BYTES + cnk_api_record_bytes(spec));
    cnk_batch_builder_free(&builder);
    cnk_writer_free(&batch);
}

static void read_lines(cnk_text body, cnk_gateway_form form, cnk_arena *arena) {
    static const cnk_record_header header = {(const uint8_t *)"a", NULL, 1, -1};
    cnk_gateway_lines l = {.form = form, .common = {.spec = {.headers = &header, .header_count = 1}, .partition = -1}};
    const char *behind = body.p;
    if (cnk_gateway_lines_read(&l, body, arena, NULL)) return;
    CNK_ASSERT(l.count > 0);
    for (size_t i = 0; i < l.count; i++) {
        const cnk_record_spec *spec = &l.records[i].spec;
        CNK_ASSERT(l.records[i].partition >= -1 && l.numbers[i] > (i ? l.numbers[i - 1] : 0));
        check_size(spec);
        if (form == CNK_GATEWAY_WHOLE) CNK_ASSERT(spec->value && spec->value_len == body.len);
        if (form == CNK_GATEWAY_WHOLE || form == CNK_GATEWAY_ENVELOPES) continue;
        CNK_ASSERT((const char *)spec->value >= behind && !memchr(spec->value, '\n', spec->value_len));
        behind = (const char *)spec->value + spec->value_len;
        CNK_ASSERT(behind <= body.p + body.len);
    }
}

static void read_parameters(cnk_text text, cnk_arena *arena) {
    static const cnk_http_param table[] = {{.name = "t"},
                                           {"h", .kind = CNK_HTTP_TEXTS},
                                           {"f", .kind = CNK_HTTP_FLAG},
                                           {"s", CNK_HTTP_TRUE, .is_lenient = true},
                                           {"n", CNK_HTTP_NUMBER, 1, .max = 99},
                                           {"d", CNK_HTTP_DURATION, .max = 60000},
                                           {0}};
    char warning[CNK_HTTP_WARNING_BYTES] = "";
    cnk_http_arguments read;
    char *query = cnk_arena_alloc(arena, text.len + 1);
    if (text.len) memcpy(query, text.p, text.len);
    query[text.len] = '\0';
    if (cnk_http_arguments_read(table, CNK_HTTP_LAST_COUNTS, query, arena, warning, NULL, &read)) return;

    CNK_ASSERT(!strpbrk(warning, "\r\n"));
    CNK_ASSERT((uint64_t)cnk_http_arg_number(&read, "n", 1) - 1 < 99 &&
               (uint64_t)cnk_http_arg_number(&read, "f", 0) <= 1);
    CNK_ASSERT((uint64_t)cnk_http_arg_number(&read, "d", 0) <= 60000);
    for (size_t i = 0; i < read.count; i++) CNK_ASSERT(read.at[i].text.p[read.at[i].text.len] == '\0');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_text text = {(const char *)data, size};
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    for (int form = CNK_GATEWAY_WHOLE; form <= CNK_GATEWAY_ENVELOPES; form++)
        read_lines(text, (cnk_gateway_form)form, &arena);
    read_parameters(text, &arena);
    cnk_arena_free(&arena);
    return 0;
}
