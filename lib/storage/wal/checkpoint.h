/* Checkpoints: the durable state of every stream, so that older files can be freed. checkpoint.c draws the states, and
 * checkpoint_file.c writes the file and its twin. Private to the log.
 *
 * The functions need the log's mutex, unless they say otherwise. */
#ifndef CNK_WAL_CHECKPOINT_H
#define CNK_WAL_CHECKPOINT_H

#include "storage/wal/wal.h"

typedef enum cnk_wal_checkpoint_state {
    CHECKPOINT_IDLE = 1,
    CHECKPOINT_COLLECTING,  /* the ports write down their changed streams */
    CHECKPOINT_WRITING,     /* the background job writes the file */
    CHECKPOINT_ROW_DUE,     /* the file is durable, and the first port has to append the row that names it */
    CHECKPOINT_ROW_PENDING, /* that row waits for its commit */
    CHECKPOINT_STATES
} cnk_wal_checkpoint_state;

typedef struct cnk_wal_checkpoints cnk_wal_checkpoints;

cnk_wal_checkpoints *cnk_wal_checkpoints_new(void); /* cnk_free frees it */
void cnk_wal_checkpoints_check(const cnk_wal *wal);

/* A fenced log stays in the state that it was in. */
cnk_wal_checkpoint_state cnk_wal_checkpoint_state_of(const cnk_wal *wal);
/* Returns when the log takes the next one by itself; UINT64_MAX if one is under way, or would free nothing. */
uint64_t cnk_wal_checkpoint_due_ns(const cnk_wal *wal);

/* These take the mutex themselves. */
void cnk_wal_checkpoint_if_due(cnk_wal *wal);     /* the first port's thread */
void cnk_wal_checkpoint_port(chronik_post *post); /* COLLECTING: each port's thread */
void cnk_wal_checkpoint_step(cnk_wal *wal);       /* WRITING: the background job */
void cnk_wal_checkpoint_append(cnk_wal *wal);     /* ROW_DUE: the first port's thread */
void cnk_wal_checkpoint_durable(cnk_wal *wal);    /* ROW_PENDING: the first port's thread */

/* ---- the file: the background job, or the opening thread; without the mutex ---- */

#define CNK_WAL_TWIN_SUFFIX ".checkpoint.copy"

typedef struct cnk_wal_checkpoint_file cnk_wal_checkpoint_file;

typedef struct cnk_wal_checkpoint_id {
    uint64_t number;
    uint64_t lsn; /* it includes all rows before this block */
    uint32_t crc;
} cnk_wal_checkpoint_id;

/* What recovery has found. Numbers are 0 where there is no such file. */
typedef struct cnk_wal_checkpoints_found {
    uint64_t newest;
    uint64_t used; /* older than `newest` if that is damaged */
    uint32_t used_crc;
    uint64_t twin;
    bool twin_was_needed; /* it was read in place of its checkpoint */
} cnk_wal_checkpoints_found;

cnk_wal_checkpoint_file *cnk_wal_checkpoint_file_new(void);
void cnk_wal_checkpoint_file_free(cnk_wal *wal);
void cnk_wal_checkpoint_file_resume(cnk_wal *wal, const cnk_wal_checkpoints_found *found);

/* Writes the next piece. Returns EAGAIN if there is more, and 0 once the file is durable. */
int cnk_wal_checkpoint_file_step(cnk_wal *wal, cnk_wal_checkpoint_id *ret_id);
/* These change only in the state WRITING, so others may call them in the other states. */
bool cnk_wal_checkpoint_file_has_base(const cnk_wal *wal);   /* clean streams can be copied from the last one */
uint64_t cnk_wal_checkpoint_file_number(const cnk_wal *wal); /* of the newest durable one */

#endif
