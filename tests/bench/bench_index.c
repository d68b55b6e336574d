/* The index alone, on one thread: the processor time for indexing and merging, the size, and the time of queries on the merged split in the page cache.
 * The records are like those of tests/lib/logs.py.
 *
 *     bench_index [RECORDS [QUERY]]      with a query's number: only that one, and many times, for a profiler */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "platform/base/rng.h"
#include "search/index/index.h"

enum { WORDS = 12000, SPLITS_MAX = 1024, MERGED_AT_A_TIME = 8, SAMPLE = 1024, HITS = 10, VALUE_BYTES = 1024 };

typedef struct split_file {
    FILE *file;
    uint8_t *tail;
    cnk_split split;
} split_file;

typedef struct result {
    uint64_t count, scanned;
    float best[HITS]; /* the lowest first */
} result;

static const cnk_search_place place = {{"logs", 4}, 0};
static cnk_rng rng;
static char words[WORDS][8];
static double weights[WORDS];
static uint64_t bytes_read;

static double cpu_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

/* ---- records -------------------------------------------------------------------------------------------------------- */

static void make_words(void) {
    static const char *const endings[] = {"", "n", "r", "ch", "st"};
    for (int i = 0; i < WORDS; i++) {
        snprintf(words[i], sizeof words[i], "%c%c%c%c%.2s", "bdfgklmnprst"[i / 1000], "aeiou"[i / 200 % 5],
                 "lmnrstvz"[i / 25 % 8], "aeiou"[i / 5 % 5], endings[i % 5]);
        weights[i] = (i ? weights[i - 1] : 0) + 1.0 / (i + 1);
    }
}

/* By Zipf's law. */
static const char *some_word(void) {
    const double at = (double)cnk_rng_below(&rng, 1 << 30) / (1 << 30) * weights[WORDS - 1];
    size_t i = 0;
    for (size_t left = WORDS; left > 1; left -= left / 2) i += weights[i + left / 2 - 1] <= at ? left / 2 : 0;
    return words[i];
}

static cnk_record make_record(long i, char value[VALUE_BYTES]) {
    static const char *const levels[] = {"info", "info", "info", "warning", "error"};
    const unsigned long long n = cnk_rng_next(&rng) >> 24, id = (unsigned long long)i * 0x9e3779b97f4a7c15u;
    char *to = value;
    to += sprintf(to,
                  "{\"time\":\"2026-12-24T%02ld:%02ld:%02ld.%03ldZ\",\"level\":\"%s\",\"host\":\"10.0.%llu.%llu\","
                  "\"trace\":\"%016llx%016llx\",\"user\":%llu,\"message\":\"%s",
                  i / 3600000 % 24, i / 60000 % 60, i / 1000 % 60, i % 1000, levels[n % 5], n % 4, n % 251, id, id,
                  n % 1000003, some_word());
    for (unsigned k = 0; k < 3 + n % 23; k++) to = stpcpy(stpcpy(to, " "), some_word());
    to += sprintf(to, "\",\"path\":\"/api/v1/carts/%llu\",\"status\":%llu,\"duration_ms\":%llu}", n % 100003,
                  200 + n % 7 / 5 * 300, n % 907);
    return (cnk_record){.offset = i,
                        .timestamp = i / 100,
                        .key_len = -1,
                        .value = (uint8_t *)value,
                        .value_len = (int32_t)(to - value)};
}

/* ---- splits --------------------------------------------------------------------------------------------------------- */

static int read_file(void *file, uint64_t pos, void *to, size_t len) {
    bytes_read += len;
    return pread(fileno(file), to, len, (off_t)pos) == (ssize_t)len ? 0 : CHRONIK_EIO;
}

static void append(split_file *f, cnk_text bytes, bool last) {
    const uint8_t *end = (const uint8_t *)bytes.p + bytes.len;
    if (!f->file) f->file = tmpfile();
    if (!f->file || write(fileno(f->file), bytes.p, bytes.len) != (ssize_t)bytes.len) abort();
    f->split.size += bytes.len;
    if (!last) return;
    const uint32_t len = cnk_split_tail(end - CNK_SPLIT_TRAILER_BYTES, f->split.size);
    f->tail = malloc(len);
    if (!f->tail || cnk_split_open(memcpy(f->tail, end - len, len), len, f->split.size, &f->split)) abort();
}

static void close_file(split_file *f) {
    fclose(f->file);
    free(f->tail);
}

static void finish(cnk_run *run, int64_t end, split_file *to) {
    cnk_text bytes;
    while (!cnk_run_finish(run, &(cnk_split_place){.offsets.to = end}, &bytes)) {
    }
    append(to, bytes, true);
    cnk_run_begin(run, end);
}

/* Returns the number of splits. */
static size_t build(long records, split_file *files, double *seconds) {
    static char values[SAMPLE][VALUE_BYTES];
    static cnk_record some[SAMPLE];
    cnk_run *run = cnk_run_new();
    size_t count = 0;
    if (!run) abort();
    for (long first = 0; first < records; first += SAMPLE) {
        for (long i = 0; i < SAMPLE; i++) some[i] = make_record(first + i, values[i]);
        const double start = cpu_s();
        for (long i = 0; i < SAMPLE && first + i < records; i++)
            while (!cnk_run_add(run, &some[i])) finish(run, first + i, &files[count++]);
        if (first + SAMPLE >= records) finish(run, records, &files[count++]);
        *seconds += cpu_s() - start;
    }
    cnk_run_free(run);
    return count;
}

static split_file merge(split_file *parts, size_t count) {
    cnk_merge_input inputs[MERGED_AT_A_TIME] = {0};
    split_file merged = {0};
    cnk_merge *m;
    cnk_text bytes;
    for (size_t i = 0; i < count; i++) inputs[i] = (cnk_merge_input){&parts[i].split, read_file, parts[i].file};
    if (cnk_merge_new(inputs, count, &m)) abort();
    for (int more = 1; more;) {
        more = cnk_merge_next(m, &bytes);
        if (more < 0) abort();
        append(&merged, bytes, !more);
    }
    cnk_merge_free(m);
    for (size_t i = 0; i < count; i++) close_file(&parts[i]);
    return merged;
}

static void merge_all(split_file *files, size_t count) {
    for (; count > 1; count = (count + MERGED_AT_A_TIME - 1) / MERGED_AT_A_TIME)
        for (size_t i = 0; i < count; i += MERGED_AT_A_TIME)
            files[i / MERGED_AT_A_TIME] = merge(files + i, count - i < MERGED_AT_A_TIME ? count - i : MERGED_AT_A_TIME);
}

/* ---- queries -------------------------------------------------------------------------------------------------------- */

static void on_count(void *r, uint64_t records) { ((result *)r)->count += records; }
static bool goes_on(void *r) { return r != NULL; }
static cnk_bar bar_of(void *r, int64_t below) {
    return (void)below, (cnk_bar){.score = ((result *)r)->best[0], .above = true};
}

static int on_scored(void *arg, int64_t offset, float score) {
    result *r = arg;
    size_t i = 0;
    (void)offset;
    for (; i + 1 < HITS && r->best[i + 1] < score; i++) r->best[i] = r->best[i + 1];
    r->best[i] = score;
    return 0;
}

static cnk_scorer *scorer_of(const cnk_query *query) {
    char value[VALUE_BYTES];
    cnk_matcher matcher = {0};
    cnk_scorer *scorer;
    if (cnk_scorer_new(query, &scorer)) abort();
    for (long i = 0; i < SAMPLE; i++) {
        const cnk_record record = make_record(i, value);
        if (cnk_scorer_learn(scorer, &matcher, &place, &record)) abort();
    }
    cnk_scorer_settle(scorer);
    cnk_matcher_free(&matcher);
    return scorer;
}

static result search(const split_file *f, const cnk_terms *terms, const cnk_scorer *scorer) {
    result r = {0};
    const cnk_split_taker taker = {
        .place = place, .count = on_count, .goes_on = goes_on, .bar = bar_of, .scored = on_scored, .arg = &r};
    cnk_split_question q = {.terms = terms, .within = f->split.place.offsets, .scorer = scorer, .taker = &taker};
    cnk_split_range ranges[SAMPLE];
    for (cnk_split_answer answer = {.ranges = ranges, .max = SAMPLE}; q.within.to > 0; q.within.to = answer.below) {
        if (cnk_split_find(&f->split, &q, read_file, f->file, &answer)) abort();
        for (size_t i = 0; i < answer.count; i++) r.scanned += (uint64_t)(ranges[i].to - ranges[i].from);
    }
    return r;
}

static void measure(const split_file *f, const char *text, bool best, int rounds) {
    const cnk_terms_use use = {.by_score = best, .takes = true, .all = true, .rows = best};
    cnk_query *query;
    cnk_terms *terms;
    result r = {0};
    double least = 1e9;
    if (cnk_query_parse_text(cnk_text_of(text), CNK_QUERY_LUCENE, 0, NULL, &query) || cnk_terms_of(query, &use, &terms))
        abort();
    cnk_scorer *scorer = best ? scorer_of(query) : NULL;
    for (int i = 0; i < rounds; i++) {
        const double start = cpu_s();
        bytes_read = 0;
        r = search(f, terms, scorer);
        const double took = cpu_s() - start;
        if (took < least) least = took;
    }
    printf("%-8s %-33s %7.3f ms, %5llu KiB read, %7llu counted, %llu to scan\n", best ? "best ten" : "count", text,
           least * 1e3, (unsigned long long)bytes_read / 1024, (unsigned long long)r.count,
           (unsigned long long)r.scanned);
    cnk_scorer_free(scorer);
    cnk_terms_free(terms);
    cnk_query_free(query);
}

int main(int argc, char **argv) {
    static const char *const queries[] = {"9e3779b97f4a7c159e3779b97f4a7c15",
                                          "bala",
                                          "message:bali",
                                          "bali AND dala",
                                          "bala AND balan",
                                          "bali OR dala",
                                          "\"bali balin\"",
                                          "\"bala balan\"",
                                          "\"10.0.9.3\"",
                                          "bal*"};
    static split_file files[SPLITS_MAX];
    const long records = argc > 1 ? atol(argv[1]) : 1000000, only = argc > 2 ? atol(argv[2]) : -1;
    const long query_count = sizeof queries / sizeof *queries;
    double runs_s = 0;
    if (records < 1 || records > (long)CNK_SPLIT_DOCUMENTS_MAX) return 2;
    cnk_rng_seed(&rng, 1);
    make_words();
    const size_t count = build(records, files, &runs_s);
    const double start = cpu_s(), millions = (double)records / 1e6;
    merge_all(files, count);
    printf("indexing: %.2f s for runs and %.2f s for merges, for a million records; %.1f %% of their bytes\n",
           runs_s / millions, (cpu_s() - start) / millions,
           100.0 * (double)files->split.size / (double)files->split.place.text);
    for (long i = 0; i < 2 * query_count; i++)
        if (only < 0 || only == i) measure(files, queries[i % query_count], i >= query_count, only < 0 ? 7 : 500);
    close_file(files);
    return 0;
}
