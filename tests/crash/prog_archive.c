/* examples/archive.c on the lossy disk, with a store that loses requests and answers; for test_logs.py.
 *
 * A step is the start or the end of a store's call, or of a sync, within chronik_log_archive. The process prints step number
 * $CNK_TEST_KILL_AT, and kills itself there. $CNK_TEST_LOSSES is the seed of the store's losses. */
#include <signal.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chronik/log.h>

#include "platform/base/rng.h"
#include "storage/wal/public.h"

static int faulty_new(const chronik_store_ops *ops, void *self, void (*release)(void *self), chronik_error *err,
                      chronik_store **ret_store);
static int watched_archive(chronik_log *log, int64_t offset, chronik_error *err);

#define chronik_wal_open cnk_wal_open_lossy
#define chronik_store_new faulty_new
#define chronik_log_archive watched_archive
#include "../../examples/archive.c" /* NOLINT(bugprone-suspicious-include): the same program */
#undef chronik_store_new
#undef chronik_log_archive

static atomic_bool archiving;
static atomic_long steps_left;
static long seed;
static cnk_rng rng;

static long number_in(const char *variable) {
    const char *text = getenv(variable);
    return text ? atol(text) : 0;
}

static void step(const char *side, const char *call) {
    if (!archiving || --steps_left != 0) return;
    printf("killed %s-%s\n", side, call);
    raise(SIGKILL);
}

static bool is_lost(const char *side, const char *call) {
    step(side, call);
    return archiving && seed && cnk_rng_below(&rng, 10) == 0;
}

int fdatasync(int fd) {
    step("before", "sync");
    const int rc = (int)syscall(SYS_fdatasync, fd);
    step("after", "sync");
    return rc;
}

/* After a lost answer the store gives up, or repeats the request. */
static int faulty_put(void *self, const char *key, const chronik_store_body *body, int only_new, chronik_error *err) {
    if (is_lost("before", "put")) return CHRONIK_EAGAIN;
    const int rc = meter_put(self, key, body, only_new, err);
    if (!is_lost("after", "put")) return rc;
    return cnk_rng_below(&rng, 2) ? CHRONIK_EAGAIN : meter_put(self, key, body, only_new, err);
}

static int64_t faulty_get(void *self, const char *key, uint64_t pos, void *buf, size_t len, chronik_error *err,
                          uint64_t *ret_length) {
    const int64_t got = meter_get(self, key, pos, buf, len, err, ret_length);
    return is_lost("after", "get") ? CHRONIK_EAGAIN : got;
}

static int faulty_remove(void *self, const char *key, chronik_error *err) {
    if (is_lost("before", "remove")) return CHRONIK_EAGAIN;
    const int rc = meter_remove(self, key, err);
    return is_lost("after", "remove") ? CHRONIK_EAGAIN : rc;
}

static int faulty_new(const chronik_store_ops *ops, void *self, void (*release)(void *self), chronik_error *err,
                      chronik_store **ret_store) {
    const chronik_store_ops faulty = {sizeof faulty, faulty_put, faulty_get, ops->list, faulty_remove};
    steps_left = number_in("CNK_TEST_KILL_AT");
    seed = number_in("CNK_TEST_LOSSES");
    cnk_rng_seed(&rng, (uint64_t)seed);
    return chronik_store_new(&faulty, self, release, err, ret_store);
}

static int watched_archive(chronik_log *log, int64_t offset, chronik_error *err) {
    archiving = true;
    const int rc = chronik_log_archive(log, offset, err);
    archiving = false;
    return rc;
}
