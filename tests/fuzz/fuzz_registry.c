/* Lines that build an image: a record of _schemas as `KEY VALUE`, or a request as `METHOD PATH?QUERY BODY`.
 * A request's records must be readable, and a registration that is repeated must write nothing. */
#include <stdlib.h>

#include "base/assert.h"
#include "registry/routes.h"

enum { LINES_MAX = 40 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Ends the text at the sign, and returns the rest. */
static char *split(char *text, const char *sign) {
    char *rest = text + strcspn(text, sign);
    if (*rest) *rest++ = '\0';
    return rest;
}

static void apply_record(cnk_registry_image *draft, char *key) {
    const char *value = split(key, " ");
    const chronik_record r = {.key = key, .key_len = strlen(key), .value = value, .value_len = strlen(value)};
    cnk_arena scratch;
    cnk_arena_init(&scratch, CNK_REGISTRY_ARENA_CHUNK_BYTES, 0);
    CNK_ASSERT(cnk_registry_record_apply(draft, &r, &scratch) == 0);
    cnk_arena_free(&scratch);
}

static void apply_request(cnk_registry_image *draft, cnk_registry_request *q, char *method) {
    char *path = split(method, " ");
    q->content = cnk_text_of(split(path, " "));
    if (strlen(path) >= CNK_HTTP_TARGET_MAX || cnk_registry_route_find(q, method, path, split(path, "?"))) return;
    cnk_registry_route_run(q, 0);
    if (q->batch.len == 0) return;
    CNK_ASSERT(q->code == 0 && q->route->kind == REGISTRY_CHANGES);
    const struct iovec batch = {q->batch.data, q->batch.len};
    const uint64_t skipped = draft->skipped;
    cnk_log_batch_reader reader = {0};
    cnk_log_batch_reader_set(&reader, &batch, 1, 0, INT64_MAX);
    CNK_ASSERT(cnk_registry_records_apply(draft, &reader) > 0 && draft->skipped == skipped && !draft->foreign);
    cnk_log_batch_reader_free(&reader);
}

static cnk_registry_image *next_image(const cnk_registry_image *image, char *line) {
    cnk_registry_request q = {.image = image, .may_import = true};
    cnk_registry_image *draft = NULL;
    CNK_ASSERT(cnk_registry_draft_new(image, &draft) == 0);
    if (line[0] == '{')
        apply_record(draft, line);
    else
        apply_request(draft, &q, line);
    CNK_ASSERT(cnk_registry_draft_finish(draft) == 0);
    if (q.batch.len > 0 && strcmp(line, "POST") == 0 &&
        !strstr(q.content.p, "-1")) { /* a reference to the latest moves */
        q.image = draft;
        cnk_registry_route_run(&q, 0);
        CNK_ASSERT(q.batch.len == 0);
    }
    cnk_registry_answer_clear(&q);
    return draft;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = calloc(size + 1, 1), *line = text;
    cnk_registry_image *image = NULL;
    CNK_ASSERT(text);
    if (size > 0) memcpy(text, data, size);
    for (int i = 0; i < LINES_MAX && *line; i++) {
        char *rest = split(line, "\n");
        cnk_registry_image *next = next_image(image, line);
        cnk_registry_image_unref(image);
        image = next;
        line = rest;
    }
    cnk_registry_image_unref(image);
    free(text);
    return 0;
}
