/* The table of terms and their tags. Owner: the shard's thread. */
#include "replication/replica/tags.h"

#include "platform/base/mem.h"

static void add(cnk_tags *t, cnk_tag_row row) {
    if (t->count > 0 && t->rows[t->count - 1].term >= row.term) return;
    cnk_tag_row *more = cnk_realloc(t->rows, (t->count + 1) * sizeof row);
    if (more)
        t->rows = more;
    else if (t->count > 0)
        memmove(t->rows, t->rows + 1, --t->count * sizeof row);
    else
        return;
    t->rows[t->count++] = row;
}

static size_t count_up_to(const cnk_tags *t, uint64_t index) {
    size_t count = t->count;
    while (count > 0 && t->rows[count - 1].index > index) count--;
    return count;
}

static size_t count_outdated(const cnk_tags *t, uint64_t commit_index) {
    const size_t committed = count_up_to(t, commit_index);
    return committed > CNK_TAGS_MAX ? committed - CNK_TAGS_MAX : 0;
}

uint32_t cnk_tag_of_entry(const cnk_wal_entry *entry) {
    return entry->kind == CNK_ENTRY_LEADER ? cnk_load_le32(entry->aux) : 0;
}

uint32_t cnk_tag_of_parent(const cnk_wal_entry *entry, uint32_t *ret_term) {
    *ret_term = cnk_load_le32(entry->aux + 4);
    return entry->kind == CNK_ENTRY_LEADER ? cnk_load_le32(entry->aux + 8) : 0;
}

void cnk_tags_name_parent(const cnk_tags *t, cnk_wal_entry *entry) {
    if (t->count == 0) return;

    cnk_store_le32(entry->aux + 4, t->rows[t->count - 1].term);
    cnk_store_le32(entry->aux + 8, t->rows[t->count - 1].tag);
}

void cnk_tags_appended(cnk_tags *t, const cnk_wal_entry *entry, uint64_t commit_index) {
    const uint32_t tag = cnk_tag_of_entry(entry);
    if (tag == 0) return;

    const size_t outdated = count_outdated(t, commit_index);
    t->count -= outdated;
    if (outdated > 0) memmove(t->rows, t->rows + outdated, t->count * sizeof *t->rows);

    add(t, (cnk_tag_row){entry->index, entry->term, tag});
}

void cnk_tags_truncated(cnk_tags *t, uint64_t last_index_kept) { t->count = count_up_to(t, last_index_kept); }

void cnk_tags_free(cnk_tags *t) {
    cnk_free(t->rows);
    *t = (cnk_tags){0};
}

const cnk_tag_row *cnk_tags_find(const cnk_tags *t, uint32_t term) {
    for (size_t i = t->count; i-- > 0 && t->rows[i].term >= term;)
        if (t->rows[i].term == term) return &t->rows[i];
    return NULL;
}

const cnk_tag_row *cnk_tags_at(const cnk_tags *t, uint64_t index) {
    const size_t count = count_up_to(t, index);
    return count > 0 ? &t->rows[count - 1] : NULL;
}

void cnk_tags_write(const cnk_tags *t, uint64_t index, cnk_writer *out) {
    const size_t first = count_outdated(t, index), end = count_up_to(t, index);
    cnk_write_u8(out, (uint8_t)(end - first));
    for (size_t i = first; i < end; i++) {
        cnk_write_le64(out, t->rows[i].index);
        cnk_write_le32(out, t->rows[i].term);
        cnk_write_le32(out, t->rows[i].tag);
    }
}

int cnk_tags_read(cnk_tags *t, uint64_t index, cnk_reader *in) {
    cnk_tag_row before = {0};
    for (unsigned left = cnk_read_u8(in); left > 0; left--) {
        cnk_tag_row row = {.index = cnk_read_le64(in)};
        row.term = cnk_read_le32(in);
        row.tag = cnk_read_le32(in);
        if (row.index <= before.index || row.index > index || row.term <= before.term || row.tag == 0)
            return CHRONIK_ECORRUPT;
        add(t, row);
        before = row;
    }
    return in->error ? CHRONIK_ECORRUPT : 0;
}
