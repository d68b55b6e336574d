/* Reads the files of a log's directory, for recovery and for fsck. Each of them interprets the rows itself. */
#ifndef CNK_WAL_READ_H
#define CNK_WAL_READ_H

#include "storage/wal/internal.h"

enum { CNK_WAL_WINDOW_BYTES = 4 << 20 };

/* The names in it that are the log's. */
typedef struct cnk_wal_names {
    uint64_t *files;       /* ascending */
    uint64_t *checkpoints; /* newest first; also one of which only the twin is there */
    char **stale;          /* temporary files, and marks and twins that newer ones have replaced */
    bool torn;             /* the mark of a torn end is there */
    size_t used_count;     /* marks of used.h; a log keeps one */
    uint64_t used_lsn;     /* the number of the mark of used.h, or 0 */
    uint64_t twin;         /* the number of the newest twin (twin.h), or 0 */
    size_t files_count, files_capacity, checkpoints_count, checkpoints_capacity, stale_count, stale_capacity;
} cnk_wal_names;

int cnk_wal_names_read(cnk_wal *wal, chronik_error *err, cnk_wal_names *ret_names); /* to be freed in any case */
void cnk_wal_names_free(cnk_wal_names *names);

/* Returns the likely number of a missing newest file: after the last one with blocks, else before the first spare. 0: no such one. */
static inline uint64_t cnk_wal_number_missed(uint64_t last_used, uint64_t first_spare) {
    return last_used == 0 && first_spare > 1 ? first_spare - 1 : last_used + 1;
}

/* Checks an intact header against the uid under which a checkpoint or the next file names its number. Returns ECORRUPT if
 * the file is from another history of the log. */
int cnk_wal_history_check(const cnk_wal *wal, const cnk_wal_file_header *h, uint64_t uid, chronik_error *err);

/* Reads one file after the other, through a window. A function that returns an int gives 1: it is there, and whole; 0: not;
 * or an error. Pointers hold until the next call. */
typedef struct cnk_wal_reader {
    int64_t (*read)(void *arg, void *buf, size_t len,
                    uint64_t pos); /* from the file at hand; all multiples of a page */
    void *arg;
    chronik_error *err;  /* may be NULL */
    uint64_t bytes, uid; /* of the file at hand; uid: of this use of it, whose blocks alone count */
    size_t ahead_bytes;  /* read at once where less is asked for */
    uint8_t *window;
    size_t window_size, window_len;
    uint64_t window_pos;
} cnk_wal_reader;

void cnk_wal_reader_turn(cnk_wal_reader *r, uint64_t bytes, uint64_t uid); /* to another file */
void cnk_wal_reader_free(cnk_wal_reader *r);

/* The bytes [pos, pos + len); *ret_p is NULL past the file's end. What has been read already, from pos on, is kept: a scan
 * reads each byte once. 0, or an error. */
int cnk_wal_reader_get(cnk_wal_reader *r, uint64_t pos, size_t len, const uint8_t **ret_p);

/* The header of a block that is in its place. */
int cnk_wal_reader_header(cnk_wal_reader *r, uint64_t pos, cnk_wal_block_header *ret_h);
/* The block with that header. ret_bad_row, unless it is NULL: the first row whose payload fails its CRC; SIZE_MAX: none. */
int cnk_wal_reader_block(cnk_wal_reader *r, uint64_t pos, const cnk_wal_block_header *h, const uint8_t **ret_p,
                         size_t *ret_bad_row);
int cnk_wal_reader_trailer(cnk_wal_reader *r, cnk_wal_trailer *ret_t);
/* The footer that the trailer speaks of, of a file that begins with this LSN. */
int cnk_wal_reader_footer(cnk_wal_reader *r, const cnk_wal_trailer *t, uint64_t first_lsn, const uint8_t **ret_p);
/* Up to which LSN blocks from `from` on, or the trailer, which is written when all blocks are synced, prove that all had been
 * synced. `enough`: nobody asks for more. 0, or an error. */
int cnk_wal_reader_proof(cnk_wal_reader *r, uint64_t from, uint64_t enough, uint64_t *ret_lsn);

static inline bool cnk_wal_row_has_payload(const cnk_wal_row *row) {
    return row->frame == CNK_FRAME_ENTRY || row->frame == CNK_FRAME_REWRITE;
}

/* 0, ECORRUPT, or another error. */
int cnk_wal_checkpoint_read(cnk_wal *wal, uint64_t number, const char *suffix, chronik_error *err, uint8_t **ret_data,
                            cnk_wal_checkpoint_header *ret_header);
static inline uint32_t cnk_wal_checkpoint_crc(const uint8_t *data) { return cnk_load_le32(data + 12); }
/* The next stream of a checkpoint: 0 or ECORRUPT. The owner's state is a part of the checkpoint; NULL: none. */
int cnk_wal_checkpoint_next(cnk_reader *r, cnk_wal_checkpoint_row *ret_row, const uint8_t **ret_blob);

#endif
