/* Creates files and directories. Those that root creates go to the owner of their parent, so that one run as root does not
 * lock a service out of its data. Any thread. */
#ifndef CNK_IO_OWNER_H
#define CNK_IO_OWNER_H

#include <sys/types.h>

/* Opens a file as openat(2) does. */
int cnk_owner_open(int directory, const char *path, int flags, mode_t mode);
/* Creates a directory as mkdirat(2) does. */
int cnk_owner_mkdir(int directory, const char *path, mode_t mode);

#endif
