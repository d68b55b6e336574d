/* The input as the metrics that a client pushes. A copy's copy is the same, and its JSON is valid. */
#include <stdlib.h>

#include "platform/base/json.h"
#include "platform/trace/pushed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const cnk_pushed_label labels[] = {{"principal", {"User:a", 6}}, {NULL, {NULL, 0}}};

static void check(cnk_text copy) {
    cnk_writer out;
    cnk_json json;
    cnk_writer_growing(&out, 0);
    if (cnk_pushed_copy(copy, labels, &out) || !cnk_text_equal(copy, (cnk_text){(const char *)out.data, out.len}))
        abort();
    out.len = 0;
    cnk_pushed_json(copy, &out);
    cnk_json_open(&json, out.data, out.len);
    for (cnk_json_type type; (type = cnk_json_next(&json)) != CNK_JSON_END;)
        if (type == CNK_JSON_ERROR) abort();
    cnk_writer_free(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_writer copy;
    if (size == 0) return 0;
    cnk_writer_growing(&copy, 2048);
    if (cnk_pushed_copy((cnk_text){(const char *)data, size}, labels, &copy) == 0 && copy.len > 0)
        check((cnk_text){(const char *)copy.data, copy.len});
    cnk_writer_free(&copy);
    return 0;
}
