/* The tags of a replica's newest terms.
 *
 * Raft takes entries with the same index and term for equal. That fails once a node has forgotten a vote, because the term can then
 * get a second leader. So each leader draws a random tag, and puts it into its LEADER entry's aux. Little-endian:
 *
 *   0 u32 tag · 4 u32 the last tagged term before this one, its parent · 8 u32 the parent's tag
 *
 * So the log itself tells each tag to a follower that has been away for more terms than the leader's table holds.
 * Tag 0 means "unknown": single nodes draw none, and a stored entry may lack its tag or its parent. */
#ifndef CNK_REPLICA_TAGS_H
#define CNK_REPLICA_TAGS_H

#include "platform/base/bytes.h"
#include "storage/wal/wal.h"

#define CNK_TAGS_MAX 32u /* of committed terms. Later ones are all kept, since they may be truncated */

typedef struct cnk_tag_row {
    uint64_t index; /* of its LEADER entry */
    uint32_t term, tag;
} cnk_tag_row;

typedef struct cnk_tags { /* Ascending. No tagged term of the log is missing after the first row. */
    cnk_tag_row *rows;
    size_t count;
} cnk_tags;

uint32_t cnk_tag_of_entry(const cnk_wal_entry *entry);
/* Returns the parent's tag, or 0, and gives its term. */
uint32_t cnk_tag_of_parent(const cnk_wal_entry *entry, uint32_t *ret_term);
/* Names the table's last term as the parent of a new LEADER entry. */
void cnk_tags_name_parent(const cnk_tags *tags, cnk_wal_entry *entry);
/* Call for each entry of the log, in order. If memory is short, older terms are forgotten. */
void cnk_tags_appended(cnk_tags *tags, const cnk_wal_entry *entry, uint64_t commit_index);
void cnk_tags_truncated(cnk_tags *tags, uint64_t last_index_kept);
void cnk_tags_free(cnk_tags *tags);

/* Both return NULL if there is no such row. */
const cnk_tag_row *cnk_tags_find(const cnk_tags *tags, uint32_t term);
const cnk_tag_row *cnk_tags_at(const cnk_tags *tags, uint64_t index); /* the last that begins at or before the index */

/* Little-endian: u8 rows, each: u64 index · u32 term · u32 tag. Only the last CNK_TAGS_MAX terms that begin up to `index` are written. */
void cnk_tags_write(const cnk_tags *tags, uint64_t index, cnk_writer *out);
int cnk_tags_read(cnk_tags *tags, uint64_t index, cnk_reader *in); /* 0 or ECORRUPT */

#endif
