/* Who has a data directory. Any thread. */
#ifndef CNK_IO_LOCK_HOLDER_H
#define CNK_IO_LOCK_HOLDER_H

typedef struct cnk_holder_name {
    char text[48];
} cnk_holder_name;

/* Returns the pid of the process that has locked the directory's file `lock`, as that process sees it. 0: there is none,
 * or the system or the holder does not tell. It takes no lock itself. */
long cnk_lock_holder(const char *directory);
/* Returns that pid, or 0 if it belongs to another pid namespace. */
long cnk_lock_holder_here(const char *directory);
/* Returns " (pid N)" for a message. The text says if the pid belongs to another namespace, and is empty without a pid. */
cnk_holder_name cnk_lock_holder_name(const char *directory);
/* Records this process's pid namespace in a file that it has locked. */
void cnk_lock_holder_sign(int fd);

#endif
