/* Reads and writes the small files of a data directory, each with the durability that file_kinds.h gives it.
 * All functions block, and fill `err` at each failure. One thread for each file. */
#ifndef CNK_IO_SMALL_FILE_H
#define CNK_IO_SMALL_FILE_H

#include <stdbool.h>

#include <chronik/io.h>

#include "platform/io/file_kinds.h"

typedef struct cnk_small_file {
    const chronik_io *io;
    const char *dir; /* that the file is in */
    const char *name;
    unsigned flags;        /* of its kind */
    const char *temporary; /* the name during an atomic write; NULL: its own, with .new */
    chronik_file **held;   /* if set, a write in place leaves the file open here for the next. The caller closes it */
} cnk_small_file;

/* Describes a file of that kind. If the kind's name is a pattern, set `name` afterwards. */
cnk_small_file cnk_small_file_of(const chronik_io *io, const char *dir, cnk_file_id id);

/* Reads the file's first bytes, and returns their number. ENOTFOUND if it is missing. */
int64_t cnk_small_file_read(cnk_small_file f, void *ret_bytes, size_t size, chronik_error *err);
/* Reads the whole file into new memory, with a NUL behind it. ETOOLARGE if it has more than `limit` bytes. */
int cnk_small_file_load(cnk_small_file f, size_t limit, chronik_error *err, uint8_t **ret_bytes, size_t *ret_len);
/* Returns false only if the file is known to be missing. */
bool cnk_small_file_may_exist(cnk_small_file f);

/* Writes the file. An atomic write leaves the old or the new contents. Any other overwrites the first `len` bytes. */
int cnk_small_file_write(cnk_small_file f, const void *bytes, size_t len, chronik_error *err);
/* Deletes the file. A missing one is no error. */
int cnk_small_file_remove(cnk_small_file f, chronik_error *err);
/* Creates an empty file, or deletes it. */
int cnk_small_file_mark(cnk_small_file f, bool is_set, chronik_error *err);

#endif
