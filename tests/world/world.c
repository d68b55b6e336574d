/* The start of a world, its two random streams, and its hashes. */
#include "world/world.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "platform/base/crc32c.h"
#include "platform/base/process.h"
#include "platform/base/rng.h"
#include "sql/engine/system.h"
#include "world/scheduler.h"

static cnk_rng entropy, schedule;
static uint64_t hashes[TRAFFIC_KINDS];

/* libevent's archive is compiled for programs, so it cannot reach a variable of another shared library. */
FILE *WRAP(stderr);

void world_begin(uint64_t seed) {
    WRAP(stderr) = stderr;
    (void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0); /* clearing huge pages would take most of a start */

    cnk_rng_seed(&entropy, ~seed);
    world_schedule(seed);
    scheduler_begin();

    /* All processes share the library's globals, so the memory of these must be the driver's. */
    (void)cnk_process();
    if (cnk_sql_system_start() != 0) halt("SQLite does not start");
}

void world_schedule(uint64_t seed) { cnk_rng_seed(&schedule, seed); }

uint64_t draw_below(uint64_t bound) { return cnk_rng_below(&schedule, bound); }

uint64_t draw_delay(uint64_t usual_ns) {
    const uint64_t spread_ns = draw_below(32) == 0 ? 20 * usual_ns : usual_ns;
    return usual_ns / 2 + draw_below(spread_ns);
}

int WRAP(getentropy)(void *bytes, size_t len) {
    cnk_rng_fill(&entropy, bytes, len);
    return 0;
}

uint64_t world_hash(traffic kind) { return hashes[kind]; }

uint32_t world_crc32c(const void *bytes, size_t len) { return cnk_crc32c(0, bytes, len); }

static uint64_t mix(uint64_t hash, uint64_t word) { return (hash ^ hash >> 29 ^ word) * UINT64_C(0x9e3779b97f4a7c15); }

void traffic_note(traffic kind, const void *bytes, size_t len) {
    const uint8_t *p = bytes;
    uint64_t hash = mix(hashes[kind], world_now()), word;

    for (; len >= sizeof word; p += sizeof word, len -= sizeof word) {
        memcpy(&word, p, sizeof word);
        hash = mix(hash, word);
    }
    for (; len > 0; len--) hash = mix(hash, *p++);
    hashes[kind] = hash;
}

int fail_with(int error) {
    errno = error;
    return -1;
}

void halt(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    fputs("the world halts: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    abort();
}
