/* What this process may use of the machine: processors and memory, by its control group where that allows less. */
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "platform/base/cancel.h"
#include "platform/io/system.h"

enum { PATH_SIZE = 1024, GROUPS_MAX = 64, LIMIT_KEPT_MS = 100 };

/* What the files of one group say; 0: no limit. */
typedef uint64_t limit_at(const char *directory, int version);

static uint64_t smaller(uint64_t a, uint64_t b) { return a == 0 || (b != 0 && b < a) ? b : a; }

/* A group has what the smallest limit leaves, from its own up to the root's. In a container the group's path may be the
 * host's, which is not there: then the root is the container's. */
static uint64_t limit_above(const char *mount, const char *group, int version, limit_at *at) {
    char path[PATH_SIZE];
    int len = snprintf(path, sizeof path, "%s%s", mount, group);
    size_t root = strlen(mount);
    if (len < 0 || (size_t)len >= sizeof path) path[root < sizeof path ? root : 0] = '\0';
    uint64_t limit = 0;
    for (int n = 0; n < GROUPS_MAX; n++) {
        limit = smaller(limit, at(path, version));
        char *slash = strrchr(path, '/');
        if (strlen(path) <= root || !slash) break;
        *slash = '\0';
    }
    return limit;
}

static int has(const char *controllers, const char *name) {
    const size_t len = strlen(name);
    for (const char *p = controllers; *p; p += strcspn(p, ","), p += *p == ',')
        if (strcspn(p, ",") == len && strncmp(p, name, len) == 0) return 1;
    return 0;
}

static uint64_t limit_of(const char *groups, const char *root, const char *controller, limit_at *at) {
    CNK_DEFER_CANCEL();
    char line[PATH_SIZE], mount[PATH_SIZE];
    uint64_t limit = 0;
    FILE *file = fopen(groups, "re");
    if (!file) return 0;
    while (fgets(line, sizeof line, file)) { /* "4:cpu,cpuacct:/group", or of version 2 "0::/group" */
        line[strcspn(line, "\n")] = '\0';
        char *controllers = strchr(line, ':'), *group = controllers ? strchr(controllers + 1, ':') : NULL;
        if (!group) continue;
        *group++ = '\0';
        controllers++;
        if (*controllers == '\0') {
            limit = smaller(limit, limit_above(root, group, 2, at));
        } else if (has(controllers, controller) &&
                   snprintf(mount, sizeof mount, "%s/%s", root, controller) < (int)sizeof mount) {
            limit = smaller(limit, limit_above(mount, group, 1, at)); /* a link where it is mounted as cpu,cpuacct */
        }
    }
    fclose(file);
    return limit;
}

/* A start asks many times, and each answer takes dozens of system calls. A limit may change, so it is kept only for a moment. */
typedef struct kept_limit {
    _Atomic uint64_t value, until_ms;
} kept_limit;

static uint64_t own_limit(kept_limit *kept, const char *controller, limit_at *at) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    if (now_ms >= atomic_load(&kept->until_ms)) {
        atomic_store(&kept->value, limit_of("/proc/self/cgroup", "/sys/fs/cgroup", controller, at));
        atomic_store(&kept->until_ms, now_ms + LIMIT_KEPT_MS);
    }
    return atomic_load(&kept->value);
}

/* ---- processors ------------------------------------------------------------------------------------------------- */

static uint64_t whole(double quota, double period) {
    if (quota <= 0 || period <= 0) return 0;
    uint64_t n = (uint64_t)(quota / period);
    return (double)n * period < quota ? n + 1 : n;
}

/* Version 2 says both in cpu.max: "50000 100000", or "max 100000". */
static uint64_t processors_at(const char *directory, int version) {
    char path[PATH_SIZE + 32];
    double quota = 0, period = 0;
    snprintf(path, sizeof path, version == 2 ? "%s/cpu.max" : "%s/cpu.cfs_quota_us", directory);
    FILE *file = fopen(path, "re");
    if (!file) return 0;
    int got = fscanf(file, "%lf %lf", &quota, &period);
    fclose(file);
    if (version == 2) return got == 2 ? whole(quota, period) : 0;
    snprintf(path, sizeof path, "%s/cpu.cfs_period_us", directory);
    file = got == 1 ? fopen(path, "re") : NULL;
    if (!file) return 0;
    got = fscanf(file, "%lf", &period);
    fclose(file);
    return got == 1 ? whole(quota, period) : 0;
}

unsigned cnk_processors_quota(const char *groups, const char *root) {
    return (unsigned)limit_of(groups, root, "cpu", processors_at);
}

static unsigned may_run_on(void) {
#ifdef __linux__
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) == 0) return (unsigned)CPU_COUNT(&set);
#endif
    long online = sysconf(_SC_NPROCESSORS_ONLN); /* also where there are more than the set has room for */
    return online > 0 ? (unsigned)online : 1;
}

unsigned cnk_processors(void) {
    static kept_limit quota;
    unsigned n = (unsigned)smaller(may_run_on(), own_limit(&quota, "cpu", processors_at));
    return n > 0 ? n : 1;
}

/* ---- memory ----------------------------------------------------------------------------------------------------- */

/* A number of bytes, or "max"; version 1 has a number near 2^63 for it, which is more than any machine has. */
static uint64_t bytes_in(const char *directory, const char *name) {
    char path[PATH_SIZE + 32];
    unsigned long long bytes = 0;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (!file) return 0;
    int got = fscanf(file, "%llu", &bytes);
    fclose(file);
    return got == 1 ? bytes : 0;
}

/* Above memory.high the kernel throttles the process, which is as bad for a broker as its end. */
static uint64_t memory_at(const char *directory, int version) {
    if (version == 1) return bytes_in(directory, "memory.limit_in_bytes");
    return smaller(bytes_in(directory, "memory.max"), bytes_in(directory, "memory.high"));
}

uint64_t cnk_memory_limit(const char *groups, const char *root) { return limit_of(groups, root, "memory", memory_at); }

static uint64_t machine_memory(void) {
    long pages = sysconf(_SC_PHYS_PAGES), bytes = sysconf(_SC_PAGESIZE);
    return pages > 0 && bytes > 0 ? (uint64_t)pages * (uint64_t)bytes : 0;
}

uint64_t cnk_memory_of_cgroup(void) {
    static kept_limit limit;
    const uint64_t bytes = own_limit(&limit, "memory", memory_at);
    return bytes > 0 && bytes < UINT64_C(1) << 62 ? smaller(bytes, machine_memory()) : 0;
}

uint64_t cnk_memory(void) { return smaller(machine_memory(), cnk_memory_of_cgroup()); }
