/* Answers of Google Cloud Storage, Azure and token services. Every reader gets the input. A list gives whole objects, and has a token exactly
 * if it goes on; a bearer token fits a header; an error's message is one line. */
#include <string.h>

#include "platform/base/assert.h"
#include "storage/store/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int on_object(void *arg, const chronik_store_object *object) {
    (void)arg;
    CNK_ASSERT(strlen(object->key) > 0 && object->time_ms >= 0 && object->length <= INT64_MAX);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    cnk_said said;
    cnk_keys keys;
    for (int i = 0; i < 2; i++) {
        cnk_list_end end = {0};
        const int rc = (i ? cnk_answers_blobs : cnk_answers_items)(data, size, on_object, NULL, &end);
        CNK_ASSERT(end.more == (strlen(end.token) > 0) && (rc == 0 || !end.more));
    }
    if (cnk_answers_token(data, size, 1000, &keys) == 0)
        CNK_ASSERT(keys.session_token[0] && !strpbrk(keys.session_token, " \r\n") && keys.end_ms >= 1000);
    cnk_answers_error_json(data, size, &said);
    CNK_ASSERT(strlen(said.code) < sizeof said.code && !strpbrk(said.message, "\r\n"));
    return 0;
}
