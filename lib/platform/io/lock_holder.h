/* Who has a data directory. Any thread. */
#ifndef CNK_IO_LOCK_HOLDER_H
#define CNK_IO_LOCK_HOLDER_H

/* Returns the pid of the process that has locked the directory's file `lock`, as that process sees it. 0: there is none,
 * or the system or an earlier release does not tell. It takes no lock itself. */
long cnk_lock_holder(const char *directory);

#endif
