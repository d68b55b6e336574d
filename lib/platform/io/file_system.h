/* Tells file systems apart. Any thread. */
#ifndef CNK_IO_FILE_SYSTEM_H
#define CNK_IO_FILE_SYSTEM_H

#include <stdint.h>

/* Returns when a file or directory was created, which no copy preserves; 0 if the file system does not tell. It blocks. */
uint64_t cnk_file_birth_ns(const char *path);
/* Returns a static description of the path's file system if its fsync or its locks are in doubt, and otherwise NULL. It blocks. */
const char *cnk_file_system_doubt(const char *path);

#endif
