/* The table of the log's files, and the life cycle of each; files.c draws it. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_FILES_H
#define CNK_WAL_FILES_H

#include <stdatomic.h>

#include "storage/wal/wal.h"

typedef enum cnk_wal_file_state {
    FILE_UNLISTED = 1, /* not in the table: it is being prepared, recycled or deleted */
    FILE_SPARE,        /* ready for commits */
    FILE_OPEN,         /* commits go to it */
    FILE_SEALED,       /* it gets no more blocks */
    FILE_FREE,         /* recovery does not need it */
    FILE_STATES
} cnk_wal_file_state;

typedef enum cnk_wal_file_event {
    FILE_PREPARED,     /* it is new, recycled, or was found unused */
    FILE_RECOVERED,    /* recovery has found blocks in it */
    FILE_OPENED,       /* the writer needs a file */
    FILE_ENDED,        /* it is full or old, or somebody waits for its entries to leave */
    FILE_CHECKPOINTED, /* no entry in it is live, and a durable checkpoint covers it */
    FILE_DISCARDED,    /* it has no blocks, and is not to get any */
    FILE_REMOVED,      /* the background job takes it, to recycle or delete it */
    FILE_EVENTS
} cnk_wal_file_event;

/* [mutex] is the holder of the log's mutex, [writer] the writer's job, [background] the background job. */
struct cnk_wal_file {
    cnk_wal *wal;
    chronik_file *handle; /* NULL: it is opened for each use; see cnk_wal_file_borrow */
    char *path;
    uint64_t number, uid;
    uint64_t bytes;           /* its size on disk */
    cnk_wal_file_state state; /* [mutex] only files.c changes it */

    /* Its blocks. The writer changes these under the mutex. */
    uint64_t first_lsn, last_lsn;
    uint32_t last_crc;
    uint64_t used;           /* synced bytes, from the front */
    uint64_t opened_ns;      /* when it got its first block */
    uint64_t aging_since_ns; /* when it got its first row of a stream; 0: it has none */

    /* Its space. */
    uint64_t used_before_full;      /* [mutex] bytes accepted when the disk became full; 0: it has room */
    uint64_t lent_bytes;            /* [mutex] cut off the open file's end; `bytes` counts them until it is sealed */
    uint64_t charged_bytes;         /* [mutex] the charges of its rows */
    _Atomic uint64_t deleted_bytes; /* of these, the ones of entries that were dropped or trimmed */
    bool unwritten;                 /* its space was allocated, and not filled */

    /* Its footer. */
    uint8_t *rows; /* [writer], then [background]: 72 bytes each */
    size_t rows_count, rows_capacity;
    uint32_t *block_rows;
    size_t blocks_count, blocks_capacity;
    bool footer_wanted, footer_there; /* [mutex] */
    bool no_footer;                   /* [writer] there was no memory for its rows, or something in it is damaged */

    /* Its users. */
    _Atomic int64_t live; /* entries that streams have in it */
    _Atomic int64_t pins;
    uint64_t wanted;        /* bytes of entries; cnk_wal_compact's, the port's thread */
    atomic_bool unreadable; /* an entry could not be read to be moved */
    bool is_announced;      /* [mutex] the first port's owner knows that it is sealed */
    bool is_candidate;      /* [mutex] the checkpoint under way leaves it out, and may free it */
    bool found;             /* it was there when the log was opened: somebody may have kept it */
    bool kept;              /* [mutex] it has another name */
};

typedef struct cnk_wal_files cnk_wal_files;

cnk_wal_files *cnk_wal_files_new(void);
void cnk_wal_files_free(cnk_wal_files *files); /* with all files in it */
void cnk_wal_files_check(const cnk_wal *wal);

/* ---- looking ---- */

/* Returns all files in the order of their numbers, and NULL behind them. */
cnk_wal_file *const *cnk_wal_files_all(const cnk_wal *wal);
#define CNK_WAL_FILES_EACH(f, wal)                                                                                     \
    for (cnk_wal_file *const *f##_at = cnk_wal_files_all(wal), *f; (f = *f##_at); f##_at++)

size_t cnk_wal_files_count(const cnk_wal *wal, cnk_wal_file_state state);
uint64_t cnk_wal_files_bytes(const cnk_wal *wal);
/* Returns NULL if there is none. Only the writer changes this, so the writer needs no mutex. */
cnk_wal_file *cnk_wal_files_open(const cnk_wal *wal);
/* Returns the last file that can still be written, or NULL. */
cnk_wal_file *cnk_wal_files_newest(const cnk_wal *wal);
/* Returns the first spare of at least this size, or NULL. */
cnk_wal_file *cnk_wal_files_spare(const cnk_wal *wal, uint64_t bytes, bool must_be_filled);
/* Returns the first free file that nobody reads, or NULL. */
cnk_wal_file *cnk_wal_files_next_free(const cnk_wal *wal);
/* Returns true if some file will be given back. Otherwise, waiting for the budget would never end. */
bool cnk_wal_something_leaves(const cnk_wal *wal);

/* ---- changing ---- */

void cnk_wal_file_turn(cnk_wal_file *f, cnk_wal_file_event event);
/* Puts an unlisted file into the table, as the event says. Returns 0 or ENOMEM. */
int cnk_wal_files_add(cnk_wal_file *f, cnk_wal_file_event event);
void cnk_wal_files_discard_spares(cnk_wal *wal);
void cnk_wal_file_resize(cnk_wal_file *f, uint64_t bytes);

/* ---- numbers ---- */

uint64_t cnk_wal_files_next_number(const cnk_wal *wal);
uint64_t cnk_wal_files_take_number(cnk_wal *wal);
/* Makes sure that this number and all lower ones are not given out. */
void cnk_wal_files_skip_number(cnk_wal *wal, uint64_t number);
/* Returns true if a file with a higher number has been opened. Files are used in the order of their numbers. */
bool cnk_wal_files_is_overtaken(const cnk_wal_file *f);
/* Returns true if an erasure forbids recycling the file with this number (retire.h). */
bool cnk_wal_files_is_retired(const cnk_wal *wal, uint64_t number);
/* Returns true while packs keep the log's files, so that each has to be replaced by a new one. */
bool cnk_wal_files_are_kept(const cnk_wal *wal);

/* ---- sealing early ---- */

/* Where an early seal stands. It waits for a spare, because the reserve would be lost with the open file. */
typedef enum cnk_wal_early_seal { SEAL_UNWANTED, SEAL_NEEDS_SPARE, SEAL_DUE } cnk_wal_early_seal;
cnk_wal_early_seal cnk_wal_files_early_seal(const cnk_wal *wal);
/* Asks for the open file to be sealed, unless no other could follow. */
void cnk_wal_files_seal_early(cnk_wal *wal);
/* Withdraws that request if no other file can follow any more. */
void cnk_wal_files_review_seal(cnk_wal *wal);
/* Returns when the open file becomes too old, or UINT64_MAX. */
uint64_t cnk_wal_files_old_ns(const cnk_wal *wal);
/* Returns true if the open file is sealed early once data waits. */
bool cnk_wal_open_file_is_used_up(const cnk_wal *wal);

/* ---- announcing; these take the mutex ---- */

/* Tells the first port's owner of each sealed file whose blocks all ports know. The first port's thread. */
void cnk_wal_files_announce(cnk_wal_port *port);
/* Call it when a port has learned of durable blocks, for which an announcement may wait. */
void cnk_wal_files_blocks_known(cnk_wal *wal);

#endif
