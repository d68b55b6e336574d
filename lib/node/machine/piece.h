/* The records of a machine's partition of snapshots. Each is one piece of a snapshot, in a batch of its own.
 *
 * The value is the piece's bytes. The key describes the newest whole snapshot up to and including this record:
 *
 *     u8 version (1) · i64 next · i64 first offset · i64 end offset · u32 size · u32 CRC-32C       little-endian
 *
 * So only a snapshot's last piece describes that snapshot; its other pieces repeat the key before them. All numbers are 0
 * until a snapshot is whole.
 *
 * Crash rule: the partition's last record decides. No key points to the pieces of an unfinished snapshot. */
#ifndef CNK_MACHINE_PIECE_H
#define CNK_MACHINE_PIECE_H

#include "platform/base/bytes.h"

enum { MACHINE_PIECE_BYTES = 512 << 10 };
#ifdef CNK_TEST_HOOKS
extern size_t cnk_machine_piece_bytes; /* simulations lower it */
#else
#define cnk_machine_piece_bytes ((size_t)MACHINE_PIECE_BYTES)
#endif

typedef struct machine_snapshot {
    int64_t next;       /* the first command that it lacks */
    int64_t first, end; /* the offsets of its pieces */
    uint32_t size, crc;
} machine_snapshot;

typedef struct machine_piece {
    int64_t offset; /* when read */
    machine_snapshot newest;
    const void *data; /* borrowed */
    size_t len;
} machine_piece;

/* Appends the piece's batch to `out`. Returns 0 or ENOMEM. */
int cnk_machine_piece_write(const machine_piece *piece, int64_t time_ms, cnk_writer *out);
/* Reads the next batch. Returns 0, ECORRUPT, or EUNSUPPORTED for a later version. */
int cnk_machine_piece_read(cnk_reader *batches, machine_piece *ret_piece);

#endif
