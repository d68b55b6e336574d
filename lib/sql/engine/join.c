/* The rows are entries of a spool; only the hash table must fit into memory.
 *
 * SQLite does not tell whether it will compare '5' and 5 as numbers, so both have the same hash. Other numbers in texts, such as '5.0',
 * are vague: only SQLite knows their exact value. A lookup that could involve one gives all rows. A statement with types
 * has no affinity, so none of its texts is vague. */
#include "sql/engine/join.h"

#include "sql/engine/spool.h"

enum { KEY_NULL = 1, KEY_NUMBER = 2, KEY_VAGUE = 4 };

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
    uint32_t hash, next; /* of the lookup */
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

void cnk_sql_join_seek(sql_join *j, const cnk_sql_value *row) {
    unsigned kinds = 0;
    j->hash = hash_of(j, row, &kinds);
    const bool none = kinds & KEY_NULL;
    const bool all = j->key_count == 0 || kinds & KEY_VAGUE || (kinds & KEY_NUMBER && j->kinds & KEY_VAGUE);
    j->next = all || none ? 0 : j->buckets[j->hash & j->mask];
    cnk_sql_entries_seek(&j->entries, 0, all && !none ? j->spool.len : 0);
}

bool cnk_sql_join_next(sql_join *j, cnk_sql_value *row) {
    const link *links = (const link *)j->links.p;
    while (j->next && cnk_sql_work(j->budget, 20)) {
        const link *it = &links[j->next - 1];
        j->next = it->next;
        if (it->hash != j->hash) continue;
        cnk_sql_entries_seek(&j->entries, it == links ? 0 : it[-1].end, it->end);
        break;
    }
    const uint8_t *entry = cnk_sql_entries_next(&j->entries, &j->spool);
    if (entry) cnk_sql_unpack(entry, row, j->columns);
    return entry != NULL;
}

void cnk_sql_join_free(sql_join *j) {
    if (!j) return;
    cnk_sql_spool_free(&j->spool);
    cnk_sql_buffer_free(j->budget, &j->entries.buffer);
    cnk_sql_buffer_free(j->budget, &j->links);
    cnk_sql_release(j->budget, j->buckets);
    cnk_sql_release(j->budget, j);
}
