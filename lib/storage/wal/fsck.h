/* What fsck finds in a log's directory: the files, the checkpoints, and the entries of each stream, damaged or not. */
#ifndef CNK_WAL_FSCK_H
#define CNK_WAL_FSCK_H

#include "platform/base/map.h"
#include "platform/base/mem.h"
#include "storage/wal/read.h"
#include "storage/wal/review.h"

enum {
    CNK_FSCK_LOST_MAX = 1 << 20 /* entries of all streams that are missing: each gets a row */
};

typedef struct cnk_fsck_file {
    char *path;
    const char *name; /* its end */
    uint64_t number, bytes;
    cnk_wal_file_header header;
    bool whole_header, live, damaged;
    bool end_known; /* the next file's header says where this one ends */
    uint64_t end_lsn;
    uint32_t end_crc;
    uint64_t proof; /* the highest watermark in it; 0: not looked for yet */
    uint64_t last_lsn, blocks, rows;
    const char *footer_text;
    uint8_t *footer; /* NULL: none that can be used */
    cnk_wal_trailer trailer;
} cnk_fsck_file;

typedef struct cnk_fsck_checkpoint {
    uint64_t number;
    bool valid;
    bool is_missing; /* only its twin is there */
} cnk_fsck_checkpoint;

typedef struct cnk_fsck_entry {
    cnk_wal_row row;
    cnk_fsck_file *file;
    uint64_t pos;
    enum { FSCK_HOLE, FSCK_GOOD, FSCK_LOST } state;
    const uint8_t *payload;        /* in place of `file`, if the review has made the entry */
    const cnk_wal_entry *original; /* of a lost entry whose row is whole; else NULL */
    bool again;                    /* to be written anew, wherever it lies */
} cnk_fsck_entry;

typedef struct cnk_fsck_row {
    cnk_wal_row row;
    cnk_fsck_file *file;
    uint64_t pos, lsn;
    bool lost; /* its payload is damaged */
} cnk_fsck_row;

/* The entries released_index + 1 … last_index, in this order. */
typedef struct cnk_fsck_stream {
    cnk_wal_state now;
    uint64_t as_of;
    bool settled;
    uint64_t entry_lsn; /* the block of its last entry */
    int64_t found_end;  /* the offset after that entry */
    bool orphan;        /* nothing here has created it */
    cnk_fsck_row *held; /* its rows, which mean nothing where it is dropped further on */
    size_t held_count, held_capacity;
    cnk_fsck_entry *entries;
    size_t count, capacity;
    const uint8_t *blob; /* within the checkpoint */
    uint64_t blob_len, blob_applied;
} cnk_fsck_stream;

struct cnk_fsck {
    cnk_wal *wal; /* for paths and the disk; nothing of it is open */
    void (*line)(void *arg, const char *text);
    void *arg;
    chronik_error *err;
    cnk_fsck_file *files;
    size_t files_count;
    cnk_fsck_checkpoint *checkpoints; /* newest first */
    size_t checkpoints_count;
    uint8_t *checkpoint; /* the one that is used */
    cnk_wal_checkpoint_header checkpoint_header;
    uint64_t checkpoint_number, checkpoint_lsn;
    cnk_map streams, dropped;
    uint64_t max_lsn;        /* seen anywhere */
    uint64_t missing_number; /* the highest one of a file that is named, and missing; 0: none is */
    uint64_t findings, lost;
    bool has_dropped;     /* a start ignores blocks that may have been acknowledged */
    bool is_overwritten;  /* it has the marks of two logs, or of one log at two times */
    uint64_t unknown_lsn; /* the last block that may be gone with its rows; 0: none is; UINT64_MAX: the log's end is */
    uint64_t missing;     /* entries of streams that no checkpoint speaks of any more; packs may have them */
    cnk_wal_reader reader;
    cnk_fsck_file *file;  /* that it reads */
    chronik_file *handle; /* of that file, once it is open */
    uint64_t twin;        /* as in cnk_wal_names */
    cnk_arena payloads;   /* of the review's entries; also the original rows of lost ones */
};

/* mend.c */
void cnk_fsck_say(cnk_fsck *k, const char *format, ...) CHRONIK_PRINTF(2, 3);
void cnk_fsck_finding(cnk_fsck *k, cnk_fsck_file *f, const char *format, ...)
    CHRONIK_PRINTF(3, 4);                                                    /* f: damaged; or NULL */
int cnk_mend_stream(cnk_fsck *k, uint64_t id, cnk_fsck_stream **ret_stream); /* a new one */
void cnk_mend_stream_free(cnk_fsck_stream *s);
int cnk_mend_row(cnk_fsck *k, cnk_fsck_file *f, const cnk_wal_row *row, uint64_t pos, uint64_t lsn, bool lost);
cnk_fsck_entry *cnk_mend_entry_at(const cnk_fsck_stream *s, uint64_t index); /* NULL: the stream does not hold it */
/* Makes room for an entry above released_index. What lies between is a hole. */
int cnk_mend_entry_make(cnk_fsck *k, cnk_fsck_stream *s, uint64_t index, cnk_fsck_entry **ret_entry);
/* Puts an empty entry, which takes no offsets, in the place of one that nobody has any more. */
int cnk_mend_entry_lose(cnk_fsck *k, const cnk_fsck_stream *s, cnk_fsck_entry *e, uint64_t index, uint32_t term,
                        int64_t offset);
int cnk_mend_end(cnk_fsck *k); /* after the last row */
void cnk_mend_configs(cnk_fsck *k);

static inline void cnk_fsck_saw(cnk_fsck *k, uint64_t lsn) {
    if (lsn > k->max_lsn) k->max_lsn = lsn;
}

static inline void cnk_fsck_rows_gone(cnk_fsck *k, uint64_t last_lsn) {
    if (last_lsn > k->unknown_lsn) k->unknown_lsn = last_lsn;
}

/* Returns true if the stream may have been longer: neither an entry nor the checkpoint is newer than the lost rows. */
static inline bool cnk_fsck_end_is_unknown(const cnk_fsck *k, const cnk_fsck_stream *s) {
    return k->unknown_lsn > s->entry_lsn && k->unknown_lsn >= k->checkpoint_lsn && k->unknown_lsn >= s->as_of;
}

/* fsck_scan.c */

/* Reads everything, checks everything, changes nothing. 0, also where there are findings; EUNSUPPORTED: a newer version
 * wrote it; EIO, ENOMEM. */
int cnk_fsck_scan(cnk_fsck *k);
int cnk_fsck_sync(cnk_fsck *k, cnk_fsck_file *f);
void cnk_fsck_free(cnk_fsck *k);

/* [pos, pos + len) of a file, valid until the next call; *ret_p is NULL past its end. Sectors that cannot be read are
 * zeros, and a finding. 0, ENOMEM. */
int cnk_fsck_window(cnk_fsck *k, cnk_fsck_file *f, uint64_t pos, size_t len, const uint8_t **ret_p);

#endif
