/* The body of _bulk. Each document is a whole line of the body, and they keep their order. An item that is not refused is
 * an index, or a create without an id, and its document is a JSON object. A last newline changes nothing. */
#include <stdlib.h>
#include <string.h>

#include "search/elastic/bulk_parse.h"
#include "platform/base/json.h"

enum { ITEMS_MAX = 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_stored(const cnk_elastic_bulk_item *item) {
    cnk_json json;
    cnk_json_open(&json, item->document.p, item->document.len);
    cnk_json_type type = cnk_json_next(&json);
    if (type != CNK_JSON_OBJECT) abort();
    while (type != CNK_JSON_END)
        if ((type = cnk_json_next(&json)) == CNK_JSON_ERROR) abort();
    if (strcmp(item->action, "index") != 0 && (strcmp(item->action, "create") != 0 || item->id.p)) abort();
    if (!item->index[0] || (item->id.p && (item->id.len == 0 || item->id.len > 512))) abort();
}

static void check_items(cnk_text body, const cnk_elastic_bulk_items *items) {
    const char *behind = body.p, *end = body.p + body.len;
    if (items->count == 0 || items->count > ITEMS_MAX) abort();
    for (const cnk_elastic_bulk_item *item = items->at; item < items->at + items->count; item++) {
        const cnk_text d = item->document;
        if (item->refusal ? !item->refusal[0] : item->bad_document) abort();
        if (!item->refusal) check_stored(item);
        if ((strcmp(item->action, "delete") == 0) != (d.p == NULL)) abort();
        if (d.p == NULL) continue;
        if (d.p <= behind || d.p[-1] != '\n' || memchr(d.p, '\n', d.len)) abort();
        behind = d.p + d.len;
        if (behind > end || (behind < end && *behind != '\n' && *behind != '\r')) abort();
    }
}

/* Returns the count of items, or the error. */
static long parse(cnk_text body, const char *index) {
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_elastic_bulk_items items = {NULL, 0};
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 64 << 20);
    const int rc = cnk_elastic_bulk_parse(body, index, ITEMS_MAX, &arena, &err, &items);
    if (rc == 0) check_items(body, &items);
    if (rc != 0 && ((rc != CHRONIK_EINVAL && rc != CHRONIK_ETOOLARGE) || !err.text[0])) abort();
    cnk_arena_free(&arena);
    return rc != 0 ? rc : (long)items.count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const long count = parse((cnk_text){(const char *)data, size}, "");
    if (size == 0 || data[size - 1] == '\n') return 0;
    char *ended = malloc(size + 1);
    if (!ended) abort();
    memcpy(ended, data, size);
    ended[size] = '\n';
    if (parse((cnk_text){ended, size + 1}, "logs") != count) abort();
    free(ended);
    return 0;
}
