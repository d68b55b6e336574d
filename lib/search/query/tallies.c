/* See tallies.h. */
#include "search/query/tallies.h"

#include <string.h>

#include "platform/base/mem.h"
#include "search/query/cache.h"

typedef struct kept_rows {
    search_cached entry;
    size_t rows_len;
    char data[]; /* the key, then the rows */
} kept_rows;

static void rows_free(search_cached *entry) { cnk_free(entry); }

void cnk_query_tallies_copy(const cnk_query_service *service, const cnk_writer *key, cnk_writer *rows) {
    if (key->error) return;

    const kept_rows *k = (kept_rows *)cnk_query_cache_find(&service->tallies, (cnk_text){(char *)key->data, key->len});
    if (k) cnk_write_bytes(rows, k->data + key->len, k->rows_len);
}

void cnk_query_tallies_keep(cnk_query_service *service, const cnk_writer *key, const cnk_writer *rows) {
    const size_t bytes = sizeof(kept_rows) + key->len + rows->len;
    kept_rows *k = key->error || rows->error || rows->len == 0 ? NULL : cnk_malloc(bytes);
    if (!k) return;

    *k = (kept_rows){{.key = {k->data, key->len}, .bytes = bytes, .free = rows_free}, rows->len};
    memcpy(k->data, key->data, key->len);
    memcpy(k->data + key->len, rows->data, rows->len);
    cnk_query_cache_keep(&service->tallies, &k->entry);
}
