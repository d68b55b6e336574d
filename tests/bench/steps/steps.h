/* The embedded work of tests/bench/interfaces. One program for each language, and two for SQLite, follow this description.
 *
 *     PROGRAM FEATURE EMPTY-DIRECTORY INPUT
 *
 * Each line of INPUT is a record: a key, a blank and a value. The value of record i begins with {"n":N, where N is FIRST_N + i.
 * A program runs the feature's steps ROUNDS times, each time with new names. It prints a line for each step:
 *
 *     STEP OPERATIONS CPU_SECONDS
 *
 * It fails if a record that it reads differs from the input. "Picked" records are those of pick(0), pick(1) and so on.
 *
 *     wal        append all, with one sync; read all; pick: read PICKS; truncate: drop the last entry, FEW times
 *     log        append all, one in a call, with one sync; read all
 *     topic      produce all, BATCH in a call; consume all; range: all; range-one: FEW picked; constant: SELECT 1, FEW times;
 *                record: FEW picked, by SQL; search for one record, without an index; commit FEW; transaction: FEW, of one record
 *     queue      enqueue all, BATCH in a call; add FEW, one in a call; work: one thread finishes FEW
 *     ordered    the same, with share.order=key
 *     schedule   all wait already; schedule FEW of them anew; find FEW; list all; cancel FEW
 *     machine    propose all, with up to BATCH under way */
#ifndef CNK_BENCH_STEPS_H
#define CNK_BENCH_STEPS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { ROUNDS = 4, FEW = 100, PICKS = 2000, BATCH = 1000, FIRST_N = 1000000, N_AT = 5, PAGE = 100, DAY_MS = 86400000 };

typedef struct line {
    const char *key, *value;
    size_t key_len, len;
} line;

typedef struct feature {
    const char *name;
    void (*run)(const char *name);
} feature;

static line *lines;
static long count;
static double began_s;

static void require(bool holds, const char *why) {
    if (holds) return;
    fprintf(stderr, "%s\n", why);
    exit(1);
}

static long pick(long i) { return (i + 1) * 7919 % count; }

static void check(long i, const void *value, size_t len) {
    require(i >= 0 && i < count && len == lines[i].len && memcmp(value, lines[i].value, len) == 0, "a record differs");
}

static inline void check_any(const void *value, size_t len) {
    check(strtol((const char *)value + N_AT, NULL, 10) - FIRST_N, value, len);
}

static void begin(void) { began_s = (double)clock() / CLOCKS_PER_SEC; }

/* Ends a step, and begins the next. */
static void done(const char *step, long operations) {
    printf("%s %ld %.6f\n", step, operations, (double)clock() / CLOCKS_PER_SEC - began_s);
    begin();
}

static void read_input(const char *path) {
    FILE *f = fopen(path, "r");
    size_t room = 0;
    require(f && (lines = calloc(FIRST_N, sizeof *lines)), "cannot read the input");

    for (char *text = NULL; count < FIRST_N && getline(&text, &room, f) > 0; text = NULL) {
        const char *key = strtok(text, " "), *value = strtok(NULL, "\n");
        require(key && value, "a line is no record");
        lines[count++] = (line){key, value, strlen(key), strlen(value)};
    }
    fclose(f);
}

/* `features` ends with a null name. */
static void run_rounds(int argc, char **argv, const feature *features) {
    require(argc == 4, "usage: PROGRAM FEATURE EMPTY-DIRECTORY INPUT");
    read_input(argv[3]);
    while (features->name && strcmp(features->name, argv[1]) != 0) features++;
    require(features->name && count >= FEW && chdir(argv[2]) == 0, "the feature, the input or the directory is wrong");

    for (char name[] = "t0"; name[1] < '0' + ROUNDS; name[1]++) features->run(name);
}

#endif
