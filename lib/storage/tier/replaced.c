/* Stands in for a lost roster. If a compacted stream loses a pack too, the sections that this pack has replaced must not count
 * again, since they have deleted records. A catalog file that lists both packs shows which they are.
 *
 * The lost pack is then missed, so that file stays for later starts (missed.c). A pack that the operator has put back after
 * a repair shares no catalog file with its replacement, so it counts.
 *
 * Owner: the opening thread, after it has noted the trims, and before it adds packs. */
#include "platform/base/mem.h"
#include "storage/tier/internal.h"

typedef struct tier_replaced {
    uint8_t pack_uid[16];
    uint64_t stream;
} tier_replaced;

bool cnk_tier_lacks_roster(const cnk_tier_names *n, const cnk_map *cleaned, uint64_t stream) {
    return cnk_map_get(cleaned, stream) && !cnk_map_get(&n->rosters, stream);
}

static int note_older(cnk_tier *t, cnk_tier_names *n, const cnk_map *described, uint64_t lost_seq,
                      const cnk_pack_section *lost) {
    const tier_stream *s = cnk_tier_stream_locked(t, lost->stream, false);
    const bool is_front = s && s->first_wanted >= lost->first_index;
    const size_t noted = n->replaced_count;
    uint64_t entries = 0, data_bytes = 0;

    size_t it = 0;
    for (const cnk_pack *pack; (pack = cnk_map_next(described, &it));) {
        const cnk_pack_section *x = pack->seq < lost_seq ? cnk_pack_find(pack, lost->stream) : NULL;
        if (!x || x->last_index > lost->last_index || (x->first_index < lost->first_index && !is_front)) continue;
        if (cnk_array_reserve((void **)&n->replaced, &n->replaced_capacity, n->replaced_count + 1, sizeof *n->replaced))
            return CHRONIK_ENOMEM;

        tier_replaced *r = &n->replaced[n->replaced_count++];
        memcpy(r->pack_uid, pack->uid, sizeof r->pack_uid);
        r->stream = x->stream;
        entries += x->entries;
        data_bytes += x->data_bytes;
    }

    const bool was_only_copied = entries == lost->entries && data_bytes == lost->data_bytes;
    if (was_only_copied) n->replaced_count = noted;
    return 0;
}

int cnk_tier_replaced_find(cnk_tier *t, cnk_tier_names *n, const cnk_map *described) {
    size_t it = 0;
    int rc = 0;
    for (const cnk_pack *pack; t->cleaned.count > 0 && (pack = cnk_map_next(described, &it));)
        for (uint32_t i = 0; rc == 0 && i < pack->section_count; i++) {
            if (!cnk_tier_lacks_roster(n, &t->cleaned, pack->sections[i].stream)) continue;
            if (cnk_tier_length_fits(t->io, pack)) break;
            rc = note_older(t, n, described, pack->seq, &pack->sections[i]);
        }
    return rc;
}

bool cnk_tier_is_replaced(const cnk_tier_names *n, const cnk_pack *pack, const cnk_pack_section *x) {
    for (size_t i = 0; i < n->replaced_count; i++)
        if (n->replaced[i].stream == x->stream && memcmp(n->replaced[i].pack_uid, pack->uid, sizeof pack->uid) == 0)
            return true;
    return false;
}
