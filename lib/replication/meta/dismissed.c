/* The data directories that unclean recoveries have given up (controller/unclean.h). No node talks to them again.
 *
 * DISMISSED, a record of the metadata: u32 recoveries so far · u64 id of the last one · u8 directories, each: i32 node · 16 directory
 * · u64 the first stream id that its recovery left out. It replaces the whole list. */
#include "replication/meta/internal.h"

bool cnk_meta_is_dismissed(const cnk_meta_image *image, const cnk_voter *who) {
    for (size_t i = 0; i < image->dismissed.count; i++)
        if (cnk_uuid_equal(&image->dismissed.at[i].who.directory, &who->directory)) return true;
    return false;
}

bool cnk_meta_stream_left_out(const cnk_meta_image *image, uint64_t stream) {
    for (size_t i = 0; i < image->dismissed.count; i++) {
        const uint64_t first = image->dismissed.at[i].first_stream;
        if (stream >= first && stream - first < CNK_META_STREAM_LEAP) return true;
    }
    return false;
}

/* The oldest directory makes room. Its node has been replaced long ago, so current metadata refuses it anyway. */
cnk_meta_dismissed cnk_meta_dismissed_with(const cnk_meta_image *head, uint64_t id, const cnk_node_set *lost) {
    cnk_meta_dismissed all = head->dismissed;
    all.recoveries++;
    all.id = id;
    for (size_t i = 0; i < lost->count; i++) {
        if (cnk_meta_is_dismissed(head, &lost->voter[i])) continue;
        if (all.count == CNK_META_DISMISSED_MAX) memmove(all.at, all.at + 1, --all.count * sizeof all.at[0]);
        all.at[all.count].who = lost->voter[i];
        all.at[all.count++].first_stream = head->next_stream;
    }
    return all;
}

void cnk_meta_dismissed_write(const cnk_meta_dismissed *all, cnk_writer *w) {
    cnk_write_le32(w, all->recoveries);
    cnk_write_le64(w, all->id);
    cnk_write_u8(w, all->count);
    for (size_t i = 0; i < all->count; i++) {
        cnk_write_le32(w, (uint32_t)all->at[i].who.node);
        cnk_write_uuid(w, &all->at[i].who.directory);
        cnk_write_le64(w, all->at[i].first_stream);
    }
}

int cnk_meta_dismissed_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_meta_dismissed all = {.recoveries = cnk_read_le32(body)};
    all.id = cnk_read_le64(body);
    all.count = cnk_read_u8(body);
    if (all.recoveries == 0 || all.count > CNK_META_DISMISSED_MAX) return CHRONIK_ECORRUPT;
    for (size_t i = 0; i < all.count; i++) {
        all.at[i].who.node = (int32_t)cnk_read_le32(body);
        all.at[i].who.directory = cnk_read_uuid(body);
        all.at[i].first_stream = cnk_read_le64(body);
    }
    image->dismissed = all;
    return 0;
}
