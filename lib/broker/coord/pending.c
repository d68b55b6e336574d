/* Offsets that a transaction has stored and that is not decided: they count once its marker says so, and then only where nothing newer stands.
 *
 * Each is kept as its record, in two lists: its producer's, for the marker, and its key's, for whoever asks about the partition. A tombstone
 * takes the older ones of its key, too.
 *
 * Owner: the instance's shard. */
#include "broker/coord/groups.h"

typedef struct pending {
    cnk_list of_producer, of_key;
    int64_t producer_id, log_offset;
    size_t key_len, value_len;
    uint8_t bytes[]; /* key, value */
} pending;

typedef struct pending_list { /* there while it holds any */
    cnk_list records;
    size_t key_len;
    uint8_t key[]; /* of a key's */
} pending_list;

static pending_list *list_new(const void *key, size_t key_len) {
    pending_list *l = cnk_calloc(1, sizeof *l + key_len);
    if (l == NULL) return NULL;
    cnk_list_init(&l->records);
    l->key_len = key_len;
    if (key_len > 0) memcpy(l->key, key, key_len);
    return l;
}

static pending_list *producer_of(cnk_groups *m, int64_t id) {
    pending_list *l = cnk_map_get(&m->pending_by_producer, (uint64_t)id);
    if (l) return l;
    l = list_new(NULL, 0);
    if (l && cnk_map_put(&m->pending_by_producer, (uint64_t)id, l) == 0) return l;
    cnk_free(l);
    return NULL;
}

static pending_list *key_of(cnk_groups *m, const uint8_t *key, size_t len) {
    pending_list *l = cnk_map_get_bytes(&m->pending_by_key, key, len);
    if (l) return l;
    l = list_new(key, len);
    if (l && cnk_map_put_bytes(&m->pending_by_key, l->key, len, l) == 0) return l;
    cnk_free(l);
    return NULL;
}

static void tidy(cnk_groups *m, int64_t producer_id, const uint8_t *key, size_t len) {
    pending_list *l = cnk_map_get(&m->pending_by_producer, (uint64_t)producer_id);
    if (l && cnk_list_empty(&l->records)) cnk_free(cnk_map_remove(&m->pending_by_producer, (uint64_t)producer_id));
    l = cnk_map_get_bytes(&m->pending_by_key, key, len);
    if (l == NULL || !cnk_list_empty(&l->records)) return;
    cnk_map_remove_bytes(&m->pending_by_key, l->key, l->key_len);
    cnk_free(l);
}

int cnk_pending_add(cnk_groups *m, const cnk_record *record, int64_t producer_id) {
    const size_t key_len = (size_t)record->key_len, value_len = (size_t)record->value_len;
    pending_list *producer = producer_of(m, producer_id), *key = key_of(m, record->key, key_len);
    pending *p = producer && key ? cnk_malloc(sizeof *p + key_len + value_len) : NULL;
    if (p == NULL) {
        tidy(m, producer_id, record->key, key_len);
        return CHRONIK_ENOMEM;
    }
    *p =
        (pending){.producer_id = producer_id, .log_offset = record->offset, .key_len = key_len, .value_len = value_len};
    memcpy(p->bytes, record->key, key_len);
    if (value_len > 0) memcpy(p->bytes + key_len, record->value, value_len);
    cnk_list_push_back(&producer->records, &p->of_producer);
    cnk_list_push_back(&key->records, &p->of_key);
    return 0;
}

static void remove_one(cnk_groups *m, pending *p) {
    cnk_list_remove(&p->of_key);
    cnk_list_remove(&p->of_producer);
    tidy(m, p->producer_id, p->bytes, p->key_len);
    cnk_free(p);
}

int cnk_pending_end(cnk_groups *m, int64_t producer_id, int (*settle)(cnk_groups *m, const cnk_record *record)) {
    int rc = 0;
    for (pending_list *l; (l = cnk_map_get(&m->pending_by_producer, (uint64_t)producer_id)) != NULL;) {
        pending *p = CNK_CONTAINER(l->records.next, pending, of_producer);
        const cnk_record record = {.offset = p->log_offset,
                                   .key = p->bytes,
                                   .key_len = (int32_t)p->key_len,
                                   .value = p->bytes + p->key_len,
                                   .value_len = (int32_t)p->value_len};
        if (settle && rc != CHRONIK_ENOMEM) rc = settle(m, &record);
        remove_one(m, p);
    }
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

void cnk_pending_forget(cnk_groups *m, const uint8_t *key, size_t len) {
    for (pending_list *l; m->pending_by_key.count > 0 && (l = cnk_map_get_bytes(&m->pending_by_key, key, len)) != NULL;)
        remove_one(m, CNK_CONTAINER(l->records.next, pending, of_key));
}

static bool has_such(const cnk_groups *m, const pending_list *l, cnk_topic_test *counts, const cnk_uuid *asked) {
    cnk_coord_offset_value v;
    CNK_LIST_EACH (node, &l->records) {
        const pending *p = CNK_CONTAINER(node, pending, of_key);
        if (cnk_coord_offset_value_read(p->bytes + p->key_len, p->value_len, &v) != 0 || counts(m, asked, &v.topic_id))
            return true;
    }
    return false;
}

bool cnk_pending_has_such(const cnk_groups *m, const cnk_coord_key *key, cnk_topic_test *counts,
                          const cnk_uuid *asked) {
    if (m->pending_by_key.count == 0) return false;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_coord_offset_key_write(&w, key->group, key->topic, key->partition);
    const pending_list *l = w.error ? NULL : cnk_map_get_bytes(&m->pending_by_key, w.data, w.len);
    const bool found = w.error || (l && (counts == NULL || has_such(m, l, counts, asked))); /* without memory: it may */
    cnk_writer_free(&w);
    return found;
}

bool cnk_pending_has(const cnk_groups *m, cnk_text group, cnk_text topic, int32_t partition) {
    const cnk_coord_key key = {.group = group, .topic = topic, .partition = partition};
    return cnk_pending_has_such(m, &key, NULL, NULL);
}

bool cnk_pending_offset_next(const cnk_groups *m, const cnk_writer *key, cnk_pending_offset *offset) {
    const pending_list *l =
        m->pending_by_key.count > 0 ? cnk_map_get_bytes(&m->pending_by_key, key->data, key->len) : NULL;
    if (l == NULL) return false;
    for (cnk_list *node = (offset->at ? offset->at : &l->records)->next; node != &l->records; node = node->next) {
        const pending *p = CNK_CONTAINER(node, pending, of_key);
        *offset = (cnk_pending_offset){.producer_id = p->producer_id, .log_offset = p->log_offset, .at = node};
        if (cnk_coord_offset_value_read(p->bytes + p->key_len, p->value_len, &offset->value) == 0) return true;
    }
    return false;
}

bool cnk_pending_next(const cnk_groups *m, size_t *it, cnk_coord_key *ret_key) {
    for (const pending_list *l; (l = cnk_map_next(&m->pending_by_key, it)) != NULL;)
        if (cnk_coord_key_read(l->key, l->key_len, ret_key) == 0) return true;
    return false;
}

bool cnk_pending_of_group(const cnk_groups *m, cnk_text group) {
    cnk_coord_key key;
    for (size_t it = 0; cnk_pending_next(m, &it, &key);)
        if (cnk_text_equal(key.group, group)) return true;
    return false;
}

/* In the order of the log, which is that of each producer's list. */
void cnk_pending_save(const cnk_groups *m, cnk_coord_saver *saver) {
    const pending_list *l;
    for (size_t it = 0; (l = cnk_map_next(&m->pending_by_producer, &it)) != NULL;)
        CNK_LIST_EACH (node, &l->records) {
            const pending *p = CNK_CONTAINER(node, pending, of_producer);
            const cnk_writer key = {.data = (uint8_t *)(uintptr_t)p->bytes, .len = p->key_len};
            cnk_coord_save(saver, &key, p->bytes + p->key_len, p->value_len, p->log_offset, p->producer_id);
        }
}

void cnk_pending_free(cnk_groups *m) {
    pending_list *l;
    for (size_t it = 0; (l = cnk_map_next(&m->pending_by_producer, &it)) != NULL;) {
        while (!cnk_list_empty(&l->records)) {
            pending *p = CNK_CONTAINER(l->records.next, pending, of_producer);
            cnk_list_remove(&p->of_producer);
            cnk_free(p);
        }
        cnk_free(l);
    }
    for (size_t it = 0; (l = cnk_map_next(&m->pending_by_key, &it)) != NULL;) cnk_free(l);
    cnk_map_free(&m->pending_by_producer);
    cnk_map_free(&m->pending_by_key);
}
