/* Computes how much more the log may accept.
 *
 * Data is accepted only if it fits into the open file and the spares, less a reserve. The reserve is for votes,
 * trims, deletions and checkpoints: without them no space could be freed. Entries that are moved out of sealed files
 * (rewrite.c) may use half of it. Data also leaves the headroom free, unless its stream has priority. */
#include "storage/wal/internal.h"

uint64_t cnk_wal_headroom_of(const cnk_wal *wal, uint64_t file_bytes) {
    return cnk_wal_is_of_node(wal) ? file_bytes / CNK_WAL_HEADROOM_SHARE : 0;
}

/* A young log's file is too small for the whole reserve. So is one that was made to fit the disk. On a full disk it
 * takes no more data if it is needed for the headroom, or is a last resort. Data may still fill the file before it, which could
 * else never be freed. */
static bool shares_are_scaled(const cnk_wal *wal, const cnk_wal_file *last) {
    if (!wal->options.first_file_bytes || !last || last->bytes >= 2 * wal->reserve_bytes) return false;
    if (!cnk_wal_is_full(wal) || (cnk_wal_files_open(wal) && last != cnk_wal_files_open(wal))) return true;
    return !cnk_wal_is_of_node(wal) && last->bytes >= wal->options.first_file_bytes;
}

/* The room in the open file and the spares. A block that does not fit leaves the end of a file unused. Nothing follows the last
 * file, so if that is small, `last_waste` only covers the padding of blocks. The last file's loan is a part of the reserve. */
static int64_t room_in_files(const cnk_wal *wal, const cnk_wal_file *last, int64_t last_waste) {
    const cnk_wal_commit_size commit = cnk_wal_writer_commit_size(wal);
    int64_t room = 0;
    CNK_WAL_FILES_EACH (f, wal) {
        if (f->state != FILE_OPEN && f->state != FILE_SPARE) continue;

        /* On a full disk, the open file is about to be sealed for a smaller one. */
        if (f->state == FILE_OPEN && f != last && cnk_wal_is_full(wal) && cnk_wal_files_early_seal(wal) == SEAL_DUE)
            continue;

        int64_t left = (int64_t)f->bytes - (f == last ? last_waste : (int64_t)(wal->block_bytes_max + f->lent_bytes));
        if (f->state == FILE_OPEN)
            left -= (int64_t)(f->used + commit.bytes + cnk_wal_file_room_needed(f, commit.blocks, commit.rows));
        else
            left -= 4 * CNK_WAL_ALIGN;
        room += left > 0 ? left : 0;
    }
    return room;
}

/* Sets the room of streams with priority beyond that of other data, and its level. On a full disk, a small file is all reserve;
 * the first half of its rest is the headroom. */
static void add_headroom(const cnk_wal *wal, const cnk_wal_file *last, int64_t excess, int64_t pending,
                         cnk_wal_room *room) {
    const bool has_headroom = last && cnk_wal_space_state_of(wal) < SPACE_TIGHT;
    int64_t all = has_headroom ? (int64_t)cnk_wal_headroom_of(wal, last->bytes) : 0, left = room->data + all;
    if (all > 0 && cnk_wal_is_full(wal)) left += excess; /* waiting for the budget would not help */

    if (all > 0 && last->bytes < 2 * wal->reserve_bytes && !shares_are_scaled(wal, last)) {
        const int64_t before = (int64_t)last->used_before_full;
        all = ((int64_t)last->bytes - before) / 2;
        const int64_t of_half = all + before - (int64_t)(last->used + cnk_wal_writer_commit_size(wal).bytes) - pending;
        if (of_half > left) left = of_half;
    }

    room->priority = left > room->data ? left - room->data : 0;
    room->headroom = left <= all / 2 ? CNK_HEADROOM_LOW : CNK_HEADROOM_AMPLE;
    if (all == 0 || left <= all / 8) room->headroom = CNK_HEADROOM_NONE;
}

/* Data that was accepted before the disk was full takes nothing of the headroom, even if it is written afterwards. */
static void note_used_before_full(cnk_wal *wal, bool scaled, uint64_t pending) {
    cnk_wal_file *open = cnk_wal_files_open(wal);
    const uint64_t accepted = open->used + cnk_wal_writer_commit_size(wal).bytes + pending;
    if (scaled)
        open->used_before_full = 0;
    else if (open->used_before_full == 0 && cnk_wal_is_full(wal))
        open->used_before_full = accepted < open->bytes ? accepted : open->bytes;
}

static int64_t pending_bytes(const cnk_wal *wal) {
    int64_t bytes = 0;
    for (size_t n = 0; n < wal->locked.ports_count; n++) {
        pthread_mutex_lock(&wal->locked.ports[n]->mutex);
        bytes += (int64_t)wal->locked.ports[n]->locked.pending_bytes;
        pthread_mutex_unlock(&wal->locked.ports[n]->mutex);
    }
    return bytes;
}

cnk_wal_room cnk_wal_room_compute(cnk_wal *wal, int64_t excess) {
    const cnk_wal_file *last = cnk_wal_files_newest(wal);
    const bool scaled = shares_are_scaled(wal, last);
    const int64_t headroom = last ? (int64_t)cnk_wal_headroom_of(wal, last->bytes) : 0;
    const int64_t reserve = (int64_t)(scaled ? last->bytes / 4 : wal->reserve_bytes);
    const int64_t last_waste = (int64_t)(scaled ? last->bytes / 8 : wal->block_bytes_max);
    const int64_t in_files = room_in_files(wal, last, last_waste), pending = pending_bytes(wal);

    cnk_wal_room room = {.data = in_files - reserve - excess - headroom - pending};
    if (room.data > 0 && cnk_wal_space_state_of(wal) >= SPACE_TIGHT) room.data = 0;
    room.moves = (reserve - (last ? (int64_t)last->lent_bytes : 0)) / 2 + excess + headroom;

    if (last && last->state == FILE_OPEN) note_used_before_full(wal, scaled, (uint64_t)pending);
    add_headroom(wal, last, excess, pending, &room);
    return room;
}
