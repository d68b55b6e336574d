/* Preloaded into a broker. It counts fsyncs in the first 8 bytes of the file $DISK_SYNCS.
 *
 * With $DISK_CAPPED it also models a cloud's disk for chronikd: 3,000 operations of up to 256 KiB and 125 MiB a second,
 * first come, first served. An idle disk saves up credit for 100 ms. Each fsync takes 2 ms longer. A read counts with the
 * bytes that the kernel took from the device, so the page cache is free. */
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>

#include "bench/clock.h"

enum { OPERATIONS_S = 3000, OPERATION_BYTES = 256 << 10, BYTES_S = 125 << 20, CREDIT_MS = 100, SYNC_US = 2000 };

static _Atomic uint64_t *syncs;
static bool capped;

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("DISK_SYNCS");
    const int fd = path ? open(path, O_RDWR) : -1;
    if (fd < 0) abort();

    syncs = mmap(NULL, sizeof *syncs, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (syncs == MAP_FAILED) abort();
    close(fd);
    capped = getenv("DISK_CAPPED") != NULL;
}

static double later(double a, double b) { return a > b ? a : b; }

/* Waits until both limits allow the transfer. */
static void charge(ssize_t bytes) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static double operations_until, bytes_until;
    if (!capped || bytes <= 0) return;

    const ssize_t operations = (bytes + OPERATION_BYTES - 1) / OPERATION_BYTES;
    const double now = now_s(), earliest = now - CREDIT_MS / 1e3;
    pthread_mutex_lock(&lock);
    operations_until = later(operations_until, earliest) + (double)operations / OPERATIONS_S;
    bytes_until = later(bytes_until, earliest) + (double)bytes / BYTES_S;
    const double wait_s = later(operations_until, bytes_until) - now;
    pthread_mutex_unlock(&lock);

    if (wait_s > 0) usleep((useconds_t)(wait_s * 1e6));
}

static ssize_t device_bytes(void) {
    struct rusage usage;
    return capped && getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock * 512 : 0;
}

static int sync_by(long call, int fd) {
    ++*syncs;
    if (capped) usleep(SYNC_US);
    return (int)syscall(call, fd);
}

int fsync(int fd) { return sync_by(SYS_fsync, fd); }

int fdatasync(int fildes) { return sync_by(SYS_fdatasync, fildes); }

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset) {
    const ssize_t n = syscall(SYS_pwritev, fd, iovec, count, offset, 0);
    charge(n);
    return n;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    const ssize_t before = device_bytes(), n = syscall(SYS_pread64, fd, buf, nbytes, offset);
    if (n > 0) charge(device_bytes() - before);
    return n;
}
