/* The things that a host lacks. These wrappers read no argument, so one form serves for all. */
#include <errno.h>

#include "world/world.h"

#define RETURNS(name, result)                                                                                          \
    long WRAP(name)(void) { return result; }                                                                           \
    long WRAP(name)(void)

#define IGNORED(name) RETURNS(name, 0)
#define FAILS(name) RETURNS(name, fail_with(ENOSYS))
#define HALTS(name) RETURNS(name, (halt("there is no %s", #name), 0))

enum { USER = 1000 };

/* Variables, other libraries, and other users */
char **WRAP(environ) = (char *[]){NULL};
IGNORED(getenv);
IGNORED(dlopen);
RETURNS(getuid, USER);
RETURNS(geteuid, USER);
RETURNS(getgid, USER);
RETURNS(getegid, USER);

/* Signals, priorities, hints and attributes */
IGNORED(nice);
IGNORED(posix_fadvise);
IGNORED(prctl);
IGNORED(pthread_atfork);
IGNORED(madvise); /* with MADV_WIPEONFORK, the library would notice that the world forks */
IGNORED(pthread_cond_destroy);
IGNORED(pthread_setcancelstate);
IGNORED(pthread_setschedparam);
IGNORED(pthread_sigmask);
FAILS(fgetxattr);
FAILS(ioctl);
FAILS(sched_getaffinity);

/* Shared directories, adopted sockets, and the files of root */
HALTS(dladdr);
HALTS(faccessat);
HALTS(fchmodat);
HALTS(fchown);
HALTS(getsockopt);
HALTS(lstat);
HALTS(posix_spawnp);
HALTS(recv);
HALTS(send);
HALTS(socketpair);
HALTS(waitpid);

/* SQLite's own VFS */
HALTS(fchmod);
HALTS(fcntl64);
HALTS(fstat64);
HALTS(ftruncate64);
HALTS(lstat64);
HALTS(mmap64);
HALTS(mremap);
HALTS(open64);
HALTS(pread64);
HALTS(pwrite64);
HALTS(readlink);
HALTS(sleep);
HALTS(stat64);
HALTS(usleep);
HALTS(utime);

/* The parts of libevent that the library does not use */
HALTS(accept);
HALTS(arc4random);
HALTS(arc4random_buf);
HALTS(epoll_create);
HALTS(exit);
HALTS(getifaddrs);
HALTS(getprotobynumber);
HALTS(getservbyname);
HALTS(if_indextoname);
HALTS(if_nametoindex);
HALTS(pipe);
HALTS(select);
HALTS(sigaction);
HALTS(timerfd_create);
HALTS(timerfd_settime);
