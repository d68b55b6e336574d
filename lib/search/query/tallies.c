/* See tallies.h. The least recently used rows go first, and all go when no search has been scored for a while. */
#include "search/query/tallies.h"

#include <string.h>

#include "platform/base/mem.h"

typedef struct kept_rows {
    cnk_list link; /* search_tallies.kept */
    size_t key_len, rows_len;
    uint8_t data[]; /* the key, then the rows */
} kept_rows;

/* The least charge bounds the length of the list, which is searched linearly. */
static size_t charge_of(size_t key_len, size_t rows_len) {
    const size_t bytes = sizeof(kept_rows) + key_len + rows_len, least = SEARCH_TALLIES_BYTES / SEARCH_TALLIES_MAX;
    return bytes > least ? bytes : least;
}

static kept_rows *find(const search_tallies *all, const cnk_writer *key) {
    for (cnk_list *l = all->kept.prev; !key->error && l != &all->kept; l = l->prev) {
        kept_rows *k = CNK_CONTAINER(l, kept_rows, link);
        if (k->key_len == key->len && memcmp(k->data, key->data, key->len) == 0) return k;
    }
    return NULL;
}

static void forget(search_tallies *all, kept_rows *k) {
    all->bytes -= charge_of(k->key_len, k->rows_len);
    cnk_list_remove(&k->link);
    cnk_free(k);
}

static void forget_down_to(search_tallies *all, size_t bytes) {
    while (all->bytes > bytes) forget(all, CNK_CONTAINER(all->kept.next, kept_rows, link));
}

static void on_idle(void *service) { cnk_query_tallies_drop(service); }

void cnk_query_tallies_copy(const cnk_query_service *service, const cnk_writer *key, cnk_writer *rows) {
    const kept_rows *k = find(&service->tallies, key);
    if (k) cnk_write_bytes(rows, k->data + k->key_len, k->rows_len);
}

void cnk_query_tallies_keep(cnk_query_service *service, const cnk_writer *key, const cnk_writer *rows) {
    search_tallies *all = &service->tallies;
    const chronik_loop *loop = service->rt->shards[0].loop;
    const size_t charge = charge_of(key->len, rows->len);
    if (key->error || rows->error || rows->len == 0 || charge > SEARCH_TALLIES_BYTES) return;
    if (service->rt->shards[0].draining) return; /* a stopped node leaves no timer on its loop */
    if (!all->timer && loop->ops->timer_new(loop->self, on_idle, service, &all->timer)) return;
    loop->ops->timer_set(loop->self, all->timer, loop->ops->now_ns(loop->self) + all->idle_ms * UINT64_C(1000000));
    kept_rows *k = find(all, key);
    if (k) forget(all, k);
    forget_down_to(all, SEARCH_TALLIES_BYTES - charge);
    k = cnk_malloc(sizeof *k + key->len + rows->len);
    if (!k) return;
    *k = (kept_rows){.key_len = key->len, .rows_len = rows->len};
    memcpy(k->data, key->data, key->len);
    memcpy(k->data + key->len, rows->data, rows->len);
    cnk_list_init(&k->link);
    cnk_list_push_back(&all->kept, &k->link);
    all->bytes += charge;
}

void cnk_query_tallies_drop(cnk_query_service *service) {
    search_tallies *all = &service->tallies;
    if (!all->timer) return;
    const chronik_loop *loop = service->rt->shards[0].loop;
    loop->ops->timer_free(loop->self, all->timer);
    all->timer = NULL;
    forget_down_to(all, 0);
}
