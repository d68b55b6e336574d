/* The input as a traceparent, as settings, as a span's text, and as batches. Batches name the same parents wherever they are cut into slices. */
#include <stdlib.h>
#include <string.h>

#include "platform/trace/trace.h"
#include "storage/record/trace_parents.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_settings(cnk_text input) {
    char *text = strndup(input.p, input.len);
    cnk_trace_pair pair;
    cnk_sampler sampler;
    if (!text) abort();
    for (const char *list = text; cnk_trace_pair_next(&list, &pair) == 1;)
        if (!pair.name[0] || strpbrk(pair.name, ": \r\n") || strpbrk(pair.value, "\r\n")) abort();
    if (cnk_sampler_read("traceidratio", text, NULL, &sampler) == 0 && sampler.billionths > 1000000000) abort();
    free(text);
}

static void as_batches(const cnk_tracer *tracer, uint8_t *data, size_t size) {
    const size_t cut = data[size - 1] % size;
    const struct iovec all = {data, size}, pieces[] = {{data, cut}, {data, 0}, {data + cut, size - cut}};
    cnk_trace_parents a = {0}, b = {0};
    cnk_trace_parents_find(&a, tracer, 0, &all, 1, 0);
    cnk_trace_parents_find(&b, tracer, 0, pieces, 3, 0);
    if (a.count != b.count || a.scanned_bytes > CNK_TRACE_SCAN_BYTES || a.opened_bytes > CNK_TRACE_OPENED_BYTES)
        abort();
    for (size_t i = 0; i < a.count; i++)
        if (memcmp(&a.at[i].parent, &b.at[i].parent, sizeof a.at[i].parent) != 0) abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_tracer_options options = {.sampler = {false, 1000000000}, .service = "", .attributes = ""};
    const cnk_text input = {(const char *)data, size};
    cnk_trace_parent parent;
    cnk_tracer *tracer;
    cnk_span span;
    if (size == 0) return 0;
    if (cnk_tracer_new(&options, &tracer)) abort();
    as_settings(input);
    as_batches(tracer, (uint8_t *)(uintptr_t)data, size);
    if (!cnk_span_begin(&span, tracer, cnk_trace_parent_read(input, &parent) ? &parent : NULL)) abort();
    cnk_span_text(&span, "text", input);
    cnk_span_end(&span, "name", 1, 1, NULL);
    if (cnk_tracer_dropped(tracer) != 0) abort();
    cnk_tracer_free(tracer);
    return 0;
}
