/* Compares the store's keys with a partition's list, and deletes the objects that the list does not have.
 *
 * An object is recorded in the term of its upload, or never. A leader that has committed an entry of its own term knows all that
 * earlier terms have recorded. So its list stays right about their objects, even if it loses the lead during the sweep.
 *
 * These objects stay: those of another topic id, of the present term or a later one, and young ones. So do those that reach behind
 * the list's end, since no listed object has their records, until the log has deleted these records. */
#include "broker/housekeeping/orphans.h"

#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/backup/backup.h"

struct cnk_orphans {
    cnk_tier *tier;
    uint64_t group;
    cnk_segment_name name;
    uint32_t term;
    int64_t start_offset, before_ms;
    size_t deleted;
    bool takes_splits;
    cnk_writer splits;                 /* their keys, each with its NUL */
    char after[CNK_SEGMENT_KEY_BYTES]; /* the last key of the step before */
    cnk_segment *found;                /* as far as their keys tell */
    size_t found_count, found_capacity;
    const cnk_segment *page; /* the row that was read last, */
    cnk_segment *segments;   /* and its segments */
    cnk_segment unfolded;
    size_t count;
    cnk_segment rows[]; /* dropped ones, then the others; ascending by their ends */
};

cnk_orphans *cnk_housekeeping_orphans_new(const cnk_manifest *m, uint32_t term, int64_t start_offset,
                                          int64_t before_ms) {
    cnk_orphans *o = cnk_calloc(1, sizeof *o + (m->dropped_count + m->count) * sizeof *o->rows);
    if (o == NULL) return NULL;
    o->tier = m->tier;
    o->group = m->group;
    o->name = m->name;
    o->term = term;
    o->start_offset = start_offset;
    o->before_ms = before_ms;
    o->unfolded = m->unfolded;
    for (size_t i = 0; i < m->dropped_count; i++) o->rows[o->count++] = m->dropped[i].segment;
    for (size_t i = 0; i < m->count; i++) o->rows[o->count++] = m->segments[i].segment;
    return o;
}

void cnk_housekeeping_orphans_free(cnk_orphans *o) {
    if (o == NULL) return;
    cnk_writer_free(&o->splits);
    cnk_free(o->found);
    cnk_free(o->segments);
    cnk_free(o);
}

size_t cnk_housekeeping_orphans_deleted(const cnk_orphans *o) { return o->deleted; }

void cnk_housekeeping_orphans_add_splits(cnk_orphans *o) {
    o->takes_splits = true;
    cnk_writer_growing(&o->splits, 0);
}

/* The indexer deletes these at once, unless its node stops first. indexer/upload.c has the form of their keys. */
static bool is_unwanted_split(const cnk_orphans *o, const chronik_store_object *object) {
    const char *name = object->key + strlen(o->name.place);
    if (!o->takes_splits || strncmp(name, "index/", strlen("index/")) != 0) return false;

    char id[2 * sizeof(cnk_uuid) + 3];
    cnk_segment_key_id(&o->name.topic_id, id);
    return strstr(name, id) && object->time_ms < o->before_ms;
}

static int delete_splits(cnk_orphans *o, const chronik_store_ops *store, void *self, chronik_error *err) {
    const char *keys = (const char *)o->splits.data;
    int rc = o->splits.error;
    for (size_t at = 0; rc == 0 && at < o->splits.len; at += strlen(keys + at) + 1)
        rc = store->remove(self, keys + at, err);
    return rc;
}

static int note_key(void *arg, const chronik_store_object *object) {
    cnk_orphans *o = arg;
    if (is_unwanted_split(o, object)) cnk_write_bytes(&o->splits, object->key, strlen(object->key) + 1);
    if (cnk_array_reserve((void **)&o->found, &o->found_capacity, o->found_count + 1, sizeof *o->found))
        return CHRONIK_ENOMEM;
    cnk_segment *s = &o->found[o->found_count];
    if (cnk_segment_key_parse(&o->name, object->key, s) && s->term < o->term && object->time_ms < o->before_ms)
        o->found_count++;
    return o->found_count == CNK_SWEEP_KEYS;
}

/* The first row that ends with the object or behind it. NULL: there is none. */
static const cnk_segment *row_at(const cnk_segment *rows, size_t count, const cnk_segment *object) {
    size_t low = 0, high = count;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (rows[mid].section.end_offset < object->section.end_offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low < count ? &rows[low] : NULL;
}

static bool is_same(const cnk_segment *a, const cnk_segment *b) {
    return memcmp(a->uid, b->uid, CNK_SEGMENT_NONCE_BYTES) == 0;
}

/* 1 or 0; or the error of a page that cannot be read. */
static int is_orphan(cnk_orphans *o, const cnk_segment *object, chronik_error *err) {
    const cnk_segment *row = row_at(o->rows, o->count, object);
    if (is_same(&o->unfolded, object)) return 0;
    if (row == NULL) return object->section.end_offset <= o->start_offset;
    if (is_same(row, object)) return 0;
    if (!cnk_is_page(row) || cnk_is_page(object)) return 1;
    if (row != o->page) {
        cnk_segment *segments = NULL;
        const int rc = cnk_tier_page_get(o->tier, o->group, &o->name, row, err, &segments);
        if (rc != 0) return rc;
        cnk_free(o->segments);
        o->segments = segments;
        o->page = row;
    }
    row = row_at(o->segments, row->page.count, object);
    return row && !is_same(row, object);
}

int cnk_housekeeping_orphans_step(cnk_orphans *o, const chronik_store_ops *store, void *self, chronik_error *err) {
    o->found_count = 0;
    const int more = store->list(self, o->name.place, o->after[0] ? o->after : NULL, note_key, o, err);
    for (size_t i = 0; more >= 0 && i < o->found_count; i++) {
        cnk_segment_key(&o->name, &o->found[i], o->after);
        const int orphan = is_orphan(o, &o->found[i], err);

        /* An upload of this term may still be recorded, and one behind the list's end may have wanted records. */
        const int64_t end = o->found[i].section.end_offset;
        CNK_ASSERT(o->found[i].term < o->term);
        CNK_ASSERT(orphan <= 0 || end <= o->start_offset || end <= o->rows[o->count - 1].section.end_offset);
        const int rc = orphan > 0 ? store->remove(self, o->after, err) : orphan;
        if (rc != 0) return rc;
        o->deleted += (size_t)orphan;
    }
    return more != 0 ? more : delete_splits(o, store, self, err);
}
