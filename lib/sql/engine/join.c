/* The rows are entries of a spool; only the hash table must fit into memory. The index for bounds is built once the lookups
 * have given the copy several times over, and only if it fits. Either way the rows keep their order.
 *
 * SQLite does not tell whether it will compare '5' and 5 as numbers, so both have the same hash. Other numbers in texts, such as '5.0',
 * are vague: only SQLite knows their exact value. A lookup that could involve one gives all rows. A statement with types
 * has no affinity, so none of its texts is vague. */
#include "sql/engine/join.h"

#include "sql/engine/range_index.h"
#include "sql/engine/spool.h"

enum { KEY_NULL = 1, KEY_NUMBER = 2, KEY_VAGUE = 4 };
enum { MEMORY_AHEAD_BYTES = 512 }; /* EXISTS may stop at the first rows */
/* The index pays after so many passes over the copy, with so many rows in a lookup. It may take this share of the free memory. */
enum { INDEX_PASSES = 4, INDEX_LOOKUP_ROWS = 16, INDEX_SHARE = 2 };

typedef struct link {
    uint64_t end;        /* of its row in the spool */
    uint32_t hash, next; /* links count from 1 */
} link;

struct sql_join {
    sql_budget *budget;
    sql_columns columns;
    uint16_t keys[SQL_CONDITIONS_MAX];
    size_t key_count;
    bool has_affinity;
    unsigned kinds; /* KEY_* of all rows */
    sql_spool spool;
    sql_entries entries;
    sql_buffer links;
    uint32_t *buckets, mask;
    uint32_t hash, next;                   /* of the lookup */
    bool has_rows;                         /* likewise */
    uint64_t count, text_bytes;            /* of the copy's rows */
    uint64_t lookups, given;               /* so far */
    sql_range_index *index;                /* NULL: none */
    uint16_t indexed[SQL_RANGE_WIDTH_MAX]; /* its columns */
    size_t width;
    uint64_t *places; /* of each row in the spool, and of their end */
    /* The lookup's bounds, by the columns of the index, and their texts. With keys, the first is for the hash. */
    sql_condition bounds[1 + SQL_CONDITIONS_MAX];
    sql_buffer texts;
};

static uint32_t hash_of(const sql_join *j, const cnk_sql_value *row, unsigned *kinds) {
    uint64_t hash = (uintptr_t)j;
    for (size_t i = 0; i < j->key_count; i++) {
        cnk_sql_value v = cnk_sql_value_canonical(row[j->keys[i]]);
        int64_t integer;
        if (v.type == CNK_SQL_TEXT && cnk_sql_integer_read(v.text, &integer)) v = cnk_sql_integer(integer);
        if (v.type == CNK_SQL_NULL) {
            *kinds |= KEY_NULL;
        } else if (cnk_sql_is_number(&v)) {
            *kinds |= KEY_NUMBER;
            hash = cnk_sql_hash(hash, &v.integer, sizeof v.integer);
        } else {
            if (j->has_affinity && cnk_sql_reads_as_number(v.text)) *kinds |= KEY_VAGUE;
            hash = cnk_sql_hash(hash, v.text.p, v.text.len);
        }
    }
    return (uint32_t)hash;
}

static bool add_row(sql_join *j, const cnk_sql_value *row) {
    sql_buffer *packed = &j->entries.buffer;
    unsigned kinds = 0;
    const uint32_t hash = hash_of(j, row, &kinds);
    if (kinds & KEY_NULL) return cnk_sql_work(j->budget, 20);
    j->kinds |= kinds;
    j->count++;
    for (size_t i = 0; i < j->columns.count; i++)
        if (row[j->columns.at[i]].type == CNK_SQL_TEXT) j->text_bytes += row[j->columns.at[i]].text.len + 8;
    packed->len = 0;
    return cnk_sql_pack(j->budget, packed, row, j->columns) && cnk_sql_spool_append(&j->spool, packed) &&
           (j->key_count == 0 ||
            cnk_sql_buffer_add(j->budget, &j->links, &(link){j->spool.len, hash, 0}, sizeof(link)));
}

static bool chain(sql_join *j) {
    link *links = (link *)j->links.p;
    const uint32_t count = (uint32_t)(j->links.len / sizeof *links);
    while (j->mask < count / 2) j->mask = 2 * j->mask + 1;
    j->buckets = cnk_sql_zeroed(j->budget, ((size_t)j->mask + 1) * sizeof *j->buckets);
    for (uint32_t i = count; j->buckets && i > 0; i--) {
        uint32_t *bucket = &j->buckets[links[i - 1].hash & j->mask];
        links[i - 1].next = *bucket;
        *bucket = i;
    }
    return j->buckets != NULL;
}

sql_join *cnk_sql_join_new(sql_budget *b, sql_source *source, cnk_sql_value *row, sql_columns columns, sql_columns keys,
                           bool has_affinity) {
    sql_join *j = cnk_sql_resize(b, NULL, sizeof *j);
    if (!j) return NULL;
    *j = (sql_join){.budget = b, .columns = columns, .key_count = keys.count, .spool = {.budget = b}};
    j->has_affinity = has_affinity;
    memcpy(j->keys, keys.at, keys.count * sizeof *keys.at);
    while (cnk_sql_source_next(source, row))
        if (!add_row(j, row)) break;
    if (cnk_sql_ok(b) && chain(j)) return j;
    cnk_sql_join_free(j);
    return NULL;
}

/* ---- bounds --------------------------------------------------------------------------------------------------------- */

/* Lists the bounded columns behind the place of the hash, and returns the width of the index. One with two bounds comes first. */
static size_t choose_columns(const sql_join *j, const sql_condition *bounds, size_t count, uint16_t *columns) {
    const size_t first = j->key_count > 0;
    size_t width = first;

    for (size_t i = 0; i < count; i++) {
        size_t place = first;
        while (place < width && columns[place] != bounds[i].column) place++;
        if (place < width) {
            columns[place] = columns[first];
            columns[first] = bounds[i].column;
        } else if (width < SQL_RANGE_WIDTH_MAX) {
            columns[width++] = bounds[i].column;
        }
    }
    return width;
}

static bool index_pays(const sql_join *j, size_t bound_count) {
    const int64_t room = (j->budget->spill_bytes - j->budget->bytes) / INDEX_SHARE;
    if (j->has_affinity || j->given <= INDEX_PASSES * j->count || j->given < INDEX_LOOKUP_ROWS * j->lookups)
        return false;

    const size_t width = bound_count + (j->key_count > 0);
    const uint64_t bytes = cnk_sql_range_index_bytes(width, j->count) + j->count * sizeof *j->places + j->text_bytes;
    return j->count < UINT32_MAX && (int64_t)bytes < room;
}

static bool add_index(sql_join *j, cnk_sql_value *row, const sql_condition *bounds, size_t bound_count) {
    const size_t first = j->key_count > 0, width = j->width = choose_columns(j, bounds, bound_count, j->indexed);
    j->places = cnk_sql_zeroed(j->budget, (j->count + 1) * sizeof *j->places);
    j->index = j->places ? cnk_sql_range_index_new(j->budget, width, (uint32_t)j->count) : NULL;
    if (!j->index) return false;

    cnk_sql_entries_seek(&j->entries, 0, j->spool.len);
    for (uint32_t n = 0; n < j->count; n++) {
        cnk_sql_value values[SQL_RANGE_WIDTH_MAX];
        const uint8_t *entry = cnk_sql_entries_next(&j->entries, &j->spool);
        if (!entry) return false;

        cnk_sql_unpack(entry, row, j->columns);
        j->places[n + 1] = cnk_sql_entries_place(&j->entries);
        if (first) values[0] = cnk_sql_integer(((const link *)j->links.p)[n].hash);
        for (size_t i = first; i < width; i++) values[i] = row[j->indexed[i]];
        if (!cnk_sql_range_index_add(j->index, values)) return false;
    }
    return cnk_sql_range_index_sort(j->index);
}

/* SQLite's values last only until the loop has begun. */
static bool seek_in_index(sql_join *j, const sql_condition *bounds, size_t bound_count) {
    const size_t first = j->key_count > 0;
    size_t count = first, text_bytes = 0;
    j->bounds[0] = (sql_condition){.accepts = SQL_EQUAL, .value = cnk_sql_integer(j->hash)};
    for (size_t i = 0; i < bound_count; i++)
        if (bounds[i].value.type == CNK_SQL_TEXT) text_bytes += bounds[i].value.text.len;
    if (!cnk_sql_buffer_reserve(j->budget, &j->texts, text_bytes)) return false;

    char *text = (char *)j->texts.p;
    for (size_t i = 0; i < bound_count; i++) {
        sql_condition it = bounds[i];
        for (it.column = (uint16_t)first; it.column < j->width && j->indexed[it.column] != bounds[i].column;)
            it.column++;
        if (it.value.type == CNK_SQL_TEXT) {
            it.value.text.p = memcpy(text, it.value.text.p, it.value.text.len);
            text += it.value.text.len;
        }
        if (it.column < j->width) j->bounds[count++] = it;
    }
    cnk_sql_range_index_seek(j->index, j->bounds, count);
    return true;
}

/* ---- lookups -------------------------------------------------------------------------------------------------------- */

bool cnk_sql_join_seek(sql_join *j, cnk_sql_value *row, const sql_condition *bounds, size_t bound_count) {
    unsigned kinds = 0;
    j->hash = hash_of(j, row, &kinds);
    j->lookups++;
    if (!j->index && bound_count && index_pays(j, bound_count) && !add_index(j, row, bounds, bound_count)) return false;

    const bool none = kinds & KEY_NULL;
    j->next = 0;
    j->has_rows = !none;
    if (j->index) return seek_in_index(j, bounds, bound_count);

    const bool all = j->key_count == 0 || kinds & KEY_VAGUE || (kinds & KEY_NUMBER && j->kinds & KEY_VAGUE);
    j->next = all || none ? 0 : j->buckets[j->hash & j->mask];
    cnk_sql_entries_seek(&j->entries, 0, all && !none ? j->spool.len : 0);
    if (!j->spool.has_file) j->entries.ahead_bytes = MEMORY_AHEAD_BYTES;
    return true;
}

bool cnk_sql_join_is_single(const sql_join *j) {
    const link *links = (const link *)j->links.p;
    size_t matches = 0;
    for (uint32_t n = j->next; n && matches < 2; n = links[n - 1].next) matches += links[n - 1].hash == j->hash;
    return !j->index && j->entries.end == 0 && matches < 2;
}

bool cnk_sql_join_next(sql_join *j, cnk_sql_value *row) {
    const link *links = (const link *)j->links.p;
    uint32_t n;
    if (j->index) {
        if (!j->has_rows || !cnk_sql_range_index_next(j->index, &n)) return false;
        cnk_sql_entries_seek(&j->entries, j->places[n], j->places[n + 1]);
    }
    while (j->next && cnk_sql_work(j->budget, 20)) {
        const link *it = &links[j->next - 1];
        j->next = it->next;
        if (it->hash != j->hash) continue;
        cnk_sql_entries_seek(&j->entries, it == links ? 0 : it[-1].end, it->end);
        break;
    }
    const uint8_t *entry = cnk_sql_entries_next(&j->entries, &j->spool);
    if (entry) cnk_sql_unpack(entry, row, j->columns);
    j->given += entry != NULL;
    return entry != NULL;
}

void cnk_sql_join_free(sql_join *j) {
    if (!j) return;
    cnk_sql_spool_free(&j->spool);
    cnk_sql_buffer_free(j->budget, &j->entries.buffer);
    cnk_sql_buffer_free(j->budget, &j->links);
    cnk_sql_buffer_free(j->budget, &j->texts);
    cnk_sql_range_index_free(j->index);
    cnk_sql_release(j->budget, j->places);
    cnk_sql_release(j->budget, j->buckets);
    cnk_sql_release(j->budget, j);
}
