/* CPU time of the columns alone, for each record: building them, and queries on chunks in memory. Records are like those of tests/lib/logs.py.
 *
 *     bench_columns [RUNS [PART OF A QUERY'S NAME]]      a run has 27,000 records */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "../unit/column_rig.h"
#include "platform/base/rng.h"

enum { RUN_ROWS = 27000, BATCH_ROWS = 100, FIELDS = 8, VALUE_BYTES = 40, REPEATS = 5 };

#define OVER_TIME "{'x':{'date_histogram':{'field':'timestamp','fixed_interval':'5m'}}}"
#define MEAN_BY(field) "{'x':{'terms':{'field':'" field "'},'aggs':{'m':{'avg':{'field':'duration_ms'}}}}}"

typedef struct bench_query {
    const char *name, *condition, *aggs, *sort;
} bench_query;

static const bench_query queries[] = {
    {"range", "{'range':{'duration_ms':{'gte':900}}}", NULL, NULL},
    {"histogram of all", NULL, OVER_TIME, NULL},
    {"histogram of a fifth", "{'term':{'level':'error'}}", OVER_TIME, NULL},
    {"histogram of a time in JSON", NULL, "{'x':{'date_histogram':{'field':'time','fixed_interval':'10s'}}}", NULL},
    {"mean for each of 3 levels", NULL, MEAN_BY("level"), NULL},
    {"top ten by a number", NULL, NULL, "user"},
    {"mean for each of 1,004 hosts", NULL, MEAN_BY("host"), NULL},
    {"percentiles", NULL, "{'x':{'percentiles':{'field':'duration_ms'}}}", NULL},
    {"extended_stats", NULL, "{'x':{'extended_stats':{'field':'duration_ms'}}}", NULL},
    {"cardinality of a million users", NULL, "{'x':{'cardinality':{'field':'user'}}}", NULL},
    {"terms of a million users", NULL, "{'x':{'terms':{'field':'user'}}}", NULL},
};

static column_rig rig;

static double cpu_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static void make_values(cnk_rng *rng, int i, char values[FIELDS][VALUE_BYTES]) {
    const unsigned long long n = cnk_rng_next(rng);
    snprintf(values[0], VALUE_BYTES, "2026-12-24T%02d:%02d:%02d.%03dZ", i / 3600000, i / 60000 % 60, i / 1000 % 60,
             i % 1000);
    snprintf(values[1], VALUE_BYTES, "%s", n % 5 < 3 ? "info" : n % 5 == 3 ? "warning" : "error");
    snprintf(values[2], VALUE_BYTES, "10.0.%llu.%llu", n % 4, n % 251);
    snprintf(values[3], VALUE_BYTES, "%016llx%016llx", n, ~n);
    snprintf(values[4], VALUE_BYTES, "%llu", n % 1000003);
    snprintf(values[5], VALUE_BYTES, "/api/v1/carts/%llu", n % 100003);
    snprintf(values[6], VALUE_BYTES, "%llu", 200 + n % 7 / 5 * 300);
    snprintf(values[7], VALUE_BYTES, "%llu", n % 907);
}

/* Returns the time that the columns took. */
static double add_batch(cnk_rng *rng, int first) {
    static const cnk_text names[FIELDS] = {{"time", 4}, {"level", 5}, {"host", 4},   {"trace", 5},
                                           {"user", 4}, {"path", 4},  {"status", 6}, {"duration_ms", 11}};
    static char values[BATCH_ROWS][FIELDS][VALUE_BYTES];
    cnk_text texts[BATCH_ROWS][FIELDS];
    for (int i = 0; i < BATCH_ROWS; i++) {
        make_values(rng, first + i, values[i]);
        for (int f = 0; f < FIELDS; f++) texts[i][f] = cnk_text_of(values[i][f]);
    }
    const double begun = cpu_ns();
    for (int i = 0; i < BATCH_ROWS; i++, rig.rows++) {
        cnk_chunks_row(rig.writer, first + i, INT64_C(1798000000000) + first + i - i % 7);
        for (int f = 0; f < FIELDS; f++) cnk_chunks_put(rig.writer, PART_VALUE, names[f], texts[i][f], false);
    }
    if (rig.rows == RUN_ROWS) rig_end_run(&rig);
    return cpu_ns() - begun;
}

static double run_query(const bench_query *q) {
    cnk_query *query = q->condition ? rig_query(q->condition) : NULL;
    rig_page page = {.matcher = &rig.matcher};
    uint64_t sure[RIG_WORDS], to_scan[RIG_WORDS];
    CNK_ASSERT(!q->sort || cnk_order_add(&page.order, cnk_text_of(q->sort), true, NULL) == 0);
    column_collector to = rig_collector(q->aggs ? rig_aggs(q->aggs) : NULL, &page);
    to.times = NULL;
    if (!q->sort) to.hit = NULL;
    const double begun = cpu_ns();
    CNK_ASSERT(rig_open(&rig) == 0);
    for (uint32_t run = rig.run_count; run-- > 0;)
        CNK_ASSERT(rig_search(&rig, run, query, &to, sure, to_scan) == 0 && to_scan[0] == 0);
    const double ns = cpu_ns() - begun;
    cnk_aggs_free(to.aggs);
    cnk_order_free(page.order);
    cnk_query_free(query);
    return ns;
}

int main(int argc, char **argv) {
    const int runs = argc > 1 ? atoi(argv[1]) : 148;
    if (runs < 1 || runs > RIG_RUNS) {
        fprintf(stderr, "the number of runs is 1 to %d\n", RIG_RUNS);
        return 2;
    }
    const int records = runs * RUN_ROWS;
    double building = 0;
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    rig_begin(&rig);
    for (int i = 0; i < records; i += BATCH_ROWS) building += add_batch(&rng, i);
    printf("| for each of %d records | ns | bytes |\n|---|---|---|\n", records);
    printf("| building | %.0f | %.1f |\n", building / records, (double)rig.bytes.len / records);
    for (const bench_query *q = queries; q < queries + sizeof queries / sizeof queries[0]; q++) {
        if (argc > 2 && !strstr(q->name, argv[2])) continue;
        double least = run_query(q);
        for (int i = 1; i < REPEATS; i++) {
            const double ns = run_query(q);
            if (ns < least) least = ns;
        }
        printf("| %s | %.2f | %.2f |\n", q->name, least / records, (double)rig.bytes_read / records);
    }
    return 0;
}
