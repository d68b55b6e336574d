/* The world: processes, threads, time, sockets and files for the unchanged library, all on one real thread.
 *
 * A run is a function of its seeds and of the driver's calls. The driver is the caller of world_begin. It is a fiber too,
 * so the others run only while it waits. Functions with the prefix world_ are exported for it. */
#ifndef WORLD_WORLD_H
#define WORLD_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "platform/base/assert.h"

/* Names the function that the library gets in place of libc's. The world's own files call libc itself. */
#define WRAP(name) __wrap_##name

#define MICROSECOND UINT64_C(1000)
#define MILLISECOND UINT64_C(1000000)
#define SECOND UINT64_C(1000000000)
#define NEVER UINT64_MAX

typedef enum traffic { TRAFFIC_SENT, TRAFFIC_WRITTEN, TRAFFIC_KINDS } traffic;

/* Makes the caller the driver, once in a real process. The seed gives all entropy. */
void world_begin(uint64_t seed);

/* Seeds all further delays and choices of fibers. Entropy goes on, so no id repeats. */
void world_schedule(uint64_t seed);

/* Switches on one of the bugs in bugs.c. */
void world_plant(const char *name);

/* Returns the hash of all such bytes so far, with their times. */
uint64_t world_hash(traffic kind);

/* Returns the CRC-32C, for which Python is too slow. */
uint32_t world_crc32c(const void *bytes, size_t len);

/* Adds bytes to a hash. */
void traffic_note(traffic kind, const void *bytes, size_t len);

/* Draws a number below the bound from the schedule. */
uint64_t draw_below(uint64_t bound);

/* Draws a duration near the usual one. One in 32 is up to twenty times as long. */
uint64_t draw_delay(uint64_t usual_ns);

/* Sets errno, and returns -1. */
int fail_with(int error);

/* Prints a finding, and ends the real process. */
_Noreturn void halt(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
