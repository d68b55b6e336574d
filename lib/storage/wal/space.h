/* Whether the disk has space for the log, and who waits for room; space.c draws the states. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_SPACE_H
#define CNK_WAL_SPACE_H

#include "storage/wal/wal.h"

/* Each state is worse than the one before it, and includes its limits. So states are compared with >=. */
typedef enum cnk_wal_space_state {
    SPACE_OK = 1,
    SPACE_FULL,      /* no file for data could be made: data is accepted only into the files that exist */
    SPACE_TIGHT,     /* a write has found no space: no data is accepted, and the log keeps no spare */
    SPACE_HELD,      /* that write is still being repeated: no file is prepared */
    SPACE_ABANDONED, /* the log was closed meanwhile: nothing is written any more */
    SPACE_STATES
} cnk_wal_space_state;

typedef enum cnk_wal_space_event {
    SPACE_FILE_REFUSED,  /* the next file could not be made, or would not fit */
    SPACE_SPARE_MADE,    /* a file for data is ready */
    SPACE_SMALL_SPARE,   /* only a file for rows without data could be made */
    SPACE_FILE_RECYCLED, /* a freed file has become a spare */
    SPACE_FOUND,         /* the disk reports enough free space, or only one entry was too large for a file */
    SPACE_WRITE_REFUSED, /* a commit has found no space */
    SPACE_WRITE_ENDED,   /* it was written after all, or has failed */
    SPACE_GIVEN_UP,      /* closing the log waits for it no longer */
    SPACE_EVENTS
} cnk_wal_space_event;

typedef struct cnk_wal_space cnk_wal_space;

cnk_wal_space *cnk_wal_space_new(void); /* cnk_free frees it */
/* Begins to accept data, once the log has its first file. The opening thread. */
void cnk_wal_space_start(cnk_wal *wal);
void cnk_wal_space_check(const cnk_wal *wal);

cnk_wal_space_state cnk_wal_space_state_of(const cnk_wal *wal); /* any thread */
void cnk_wal_space_turn(cnk_wal *wal, cnk_wal_space_event event);

/* Publishes the room for appends, and wakes the ports if refused data fits. Call it when files or pending bytes have changed. */
void cnk_wal_room_update(cnk_wal *wal);

/* ---- what files and commits have met ---- */

/* Records how an attempt to prepare a file has ended. `why` is the disk's error, if it gave one. */
void cnk_wal_space_attempt_ended(cnk_wal *wal, int code, const chronik_error *why);
/* A new spare is in the table. `is_reduced`: the disk had no space for the wanted size. */
void cnk_wal_space_spare_made(cnk_wal *wal, uint64_t bytes, bool is_reduced);
void cnk_wal_space_file_recycled(cnk_wal *wal);
void cnk_wal_space_write_refused(cnk_wal *wal);
/* Ends the refusals that an entry has caused which was too large for any file. Call it once its sender has been told. */
void cnk_wal_space_forget_oversize(cnk_wal *wal);

/* ---- refused appends ---- */

/* These are for a port's thread, without the log's mutex. The first returns ENOSPC or EAGAIN for data that found no room. */
__attribute__((cold)) int cnk_wal_space_refusal(const cnk_wal *wal, uint64_t bytes);
void cnk_wal_space_want_room(cnk_wal *wal, uint64_t bytes);
void cnk_wal_space_want_move(cnk_wal *wal, uint64_t bytes);
void cnk_wal_space_want_headroom(cnk_wal *wal);
/* Returns true if a refused append should be repeated. Otherwise the ports are woken once it should. */
bool cnk_wal_space_retry_pays(cnk_wal *wal);

/* Returns the smallest amount of data that waits for room, or 0. Any thread. */
uint64_t cnk_wal_space_waiting_bytes(const cnk_wal *wal);
/* Returns the size of file in which all refused data would fit, or 0. */
uint64_t cnk_wal_space_file_bytes(const cnk_wal *wal);
/* Returns the size of an entry that could not be moved for lack of room, or 0. */
uint64_t cnk_wal_space_move_bytes(const cnk_wal *wal);
void cnk_wal_space_forget_file(cnk_wal *wal);
void cnk_wal_space_forget_move(cnk_wal *wal);

/* ---- deletions ---- */

/* Counts the stream's entries up to this index as deleted in their files. The port's thread, without the mutex. */
void cnk_wal_deleted_note(const cnk_wal_stream *s, uint64_t last_index);
/* A drop or a trim has become durable, and may need a loan to free space. Any thread, without the mutex. */
void cnk_wal_space_deletion_durable(cnk_wal *wal);
void cnk_wal_space_checkpoint_durable(cnk_wal *wal);

/* Asks the disk for its free space where the state depends on it. The background job, without the mutex. */
void cnk_wal_space_step(cnk_wal *wal);

#endif
