/* Tells file systems apart. Any thread. */
#ifndef CNK_IO_FILE_SYSTEM_H
#define CNK_IO_FILE_SYSTEM_H

/* Returns a static description of the path's file system if its fsync or its locks are in doubt, and otherwise NULL. It blocks. */
const char *cnk_file_system_doubt(const char *path);

#endif
