/* The index of log records of 330 bytes in JSON, one thread: MB of records a second of its processor time, its size, and how long it takes to look for an
 * id and for two words in the files of 320 MB of records, which are in the page cache. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/rng.h"
#include "search/index.h"

enum { SPLITS = 40, ROUNDS = 7 };

static char dir[] = "/tmp/chronik-bench-XXXXXX";
static size_t sizes[SPLITS];
static cnk_rng rng;

static double now_s(clockid_t clock) {
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static void name_of(int split, char name[64]) { snprintf(name, 64, "%s/%d", dir, split); }

static size_t make_value(char *to, size_t size, unsigned long long id) {
    static const char *const levels[] = {"info", "info", "info", "warning", "error"};
    static const char *const texts[] = {"request served from cache", "payment declined by issuer",
                                        "basket updated for customer", "connection reset by peer"};
    const unsigned n = (unsigned)cnk_rng_below(&rng, 1000000);
    return (size_t)snprintf(
        to, size,
        "{\"time\":\"2026-12-24T10:%02u:%02u.%03uZ\",\"level\":\"%s\",\"service\":\"checkout\",\"host\":\"10.0.%u.%u\","
        "\"trace\":\"%016llx%016llx\",\"user\":{\"id\":%u,\"plan\":\"pro\"},\"message\":\"%s\","
        "\"path\":\"/api/v1/carts/%u\",\"status\":%u,\"duration_ms\":%u}",
        n % 60, n / 60 % 60, n % 1000, levels[n % 5], n % 4, n % 250, id, id * 31, n, texts[n % 4], n % 100000,
        200 + n % 5 * 100, n % 900);
}

/* Seconds of the processor. */
static double build(cnk_run *run, int split, uint64_t *ret_text) {
    const int64_t from = (int64_t)split * 1000000;
    char value[1024], name[64];
    double took = 0, start;
    int64_t offset = from;
    cnk_text bytes;
    cnk_run_begin(run, from);
    for (bool more = true; more; offset += more) {
        const size_t len = make_value(value, sizeof value, cnk_rng_next(&rng));
        const cnk_record r = {.offset = offset, .key_len = -1, .value = (uint8_t *)value, .value_len = (int32_t)len};
        start = now_s(CLOCK_THREAD_CPUTIME_ID);
        more = cnk_run_add(run, &r);
        took += now_s(CLOCK_THREAD_CPUTIME_ID) - start;
    }
    const cnk_split_place place = {.offsets = {from, offset}};
    start = now_s(CLOCK_THREAD_CPUTIME_ID);
    while (!cnk_run_finish(run, &place, &bytes)) {
    }
    took += now_s(CLOCK_THREAD_CPUTIME_ID) - start;
    *ret_text += cnk_run_text(run);
    sizes[split] = bytes.len;
    name_of(split, name);
    FILE *f = fopen(name, "wb");
    if (!f || fwrite(bytes.p, 1, bytes.len, f) != bytes.len || fclose(f)) abort();
    return took;
}

static int read_file(void *arg, uint64_t pos, void *to, size_t len) {
    return pread(*(int *)arg, to, len, (off_t)pos) == (ssize_t)len ? 0 : CHRONIK_EIO;
}

/* Ranges that are named. */
static size_t look(const cnk_terms *terms) {
    size_t found = 0;
    for (int i = 0; i < SPLITS; i++) {
        char name[64];
        uint8_t trailer[CNK_SPLIT_TRAILER_BYTES];
        cnk_split_range ranges[16];
        cnk_split_answer answer = {.ranges = ranges, .max = 16};
        cnk_split split;
        name_of(i, name);
        int fd = open(name, O_RDONLY);
        if (fd < 0 || read_file(&fd, sizes[i] - sizeof trailer, trailer, sizeof trailer)) abort();
        const uint32_t len = cnk_split_tail(trailer, sizes[i]);
        uint8_t *tail = malloc(len);
        if (!tail || read_file(&fd, sizes[i] - len, tail, len) || cnk_split_open(tail, len, sizes[i], &split) ||
            cnk_split_find(&split, &(cnk_split_question){.terms = terms, .within = split.place.offsets}, read_file, &fd,
                           &answer))
            abort();
        found += answer.count;
        free(tail);
        close(fd);
    }
    return found;
}

int main(void) {
    char id[64];
    const char *const queries[] = {id, "declined issuer", "nowhere"};
    cnk_run *run = cnk_run_new();
    uint64_t text = 0, size = 0;
    double took = 0;
    if (!run || !mkdtemp(dir)) abort();
    cnk_rng_seed(&rng, 1);
    for (int i = 0; i < SPLITS; i++) took += build(run, i, &text);
    for (int i = 0; i < SPLITS; i++) size += sizes[i];
    printf("indexing  %.0f MB/s, %.1f %% of the records' bytes\n", (double)text / took / 1e6,
           100.0 * (double)size / (double)text);
    cnk_rng_seed(&rng, 1);
    const unsigned long long first = cnk_rng_next(&rng);
    snprintf(id, sizeof id, "%016llx%016llx", first, first * 31);
    for (size_t q = 0; q < sizeof queries / sizeof *queries; q++) {
        cnk_query *query;
        cnk_terms *terms;
        double best = 1e9;
        size_t found = 0;
        if (cnk_query_parse_text((cnk_text){queries[q], strlen(queries[q])}, CNK_QUERY_PLAIN, 0, NULL, &query) ||
            cnk_terms_of(query, &(cnk_terms_use){0}, &terms))
            abort();
        for (int i = 0; i < ROUNDS; i++) {
            const double start = now_s(CLOCK_MONOTONIC);
            found = look(terms);
            if (now_s(CLOCK_MONOTONIC) - start < best) best = now_s(CLOCK_MONOTONIC) - start;
        }
        printf("looking   %-34s %6.2f ms for each GB; %zu places\n", queries[q], best * 1e12 / (double)text, found);
        cnk_terms_free(terms);
        cnk_query_free(query);
    }
    for (int i = 0; i < SPLITS; i++) {
        char name[64];
        name_of(i, name);
        unlink(name);
    }
    rmdir(dir);
    cnk_run_free(run);
    return 0;
}
