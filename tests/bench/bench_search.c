/* The scan beside reading the same bytes: log records of 310 bytes in JSON, 64 MB of them, in batches of half a megabyte, one thread, everything in
 * memory. MB of records a second, the best of several rounds, and the share of what reading reaches. The goal is half. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "platform/base/rng.h"
#include "platform/codec/codec.h"
#include "search/match/search.h"

enum { ROUNDS = 7, BATCHES = 128, RECORDS = 1700 };

static volatile uint64_t sink; /* keeps the work alive */
static cnk_writer batches[BATCHES];

static double now_s(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

static size_t build(unsigned codec) {
    static const char *const levels[] = {"info", "info", "info", "warning", "error"};
    static const char *const words[] = {"request", "served",   "from",    "cache",    "after", "retry",
                                        "for",     "customer", "basket",  "checkout", "order", "with",
                                        "three",   "items",    "payment", "accepted"};
    char value[512], message[200];
    size_t bytes = 0;
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    for (int b = 0; b < BATCHES; b++) {
        cnk_batch_builder builder;
        cnk_batch_builder_init(&builder, codec, CNK_CODEC_LEVEL_DEFAULT, 0);
        for (int i = 0; i < RECORDS; i++) {
            size_t len = 0;
            for (int w = 0; w < 14; w++)
                len += (size_t)snprintf(message + len, sizeof message - len, "%s ", words[cnk_rng_below(&rng, 16)]);
            const char *rare = i == 0 && b % 16 == 0 ? "declined" : "";
            const int n = snprintf(
                value, sizeof value,
                "{\"time\":\"2026-12-24T10:%02d:%02d.%03dZ\",\"level\":\"%s\",\"service\":\"checkout\",\"host\":"
                "\"node-%d\",\"trace\":\"%016llx%016llx\",\"message\":\"%s%s\",\"duration_ms\":%d}",
                i / 60 % 60, i % 60, i % 1000, levels[cnk_rng_below(&rng, 5)], i % 40,
                (unsigned long long)cnk_rng_next(&rng), (unsigned long long)cnk_rng_next(&rng), message, rare, i % 500);
            bytes += (size_t)n;
            if (cnk_batch_builder_add(&builder, &(cnk_record_spec){.value = value, .value_len = (size_t)n})) abort();
        }
        cnk_writer_free(&batches[b]);
        cnk_writer_growing(&batches[b], 0);
        if (cnk_batch_builder_finish(&builder, &batches[b])) abort();
        cnk_batch_builder_free(&builder);
    }
    return bytes;
}

static uint64_t read_all(const cnk_query *query) {
    uint64_t sum = 0;
    (void)query;
    for (int b = 0; b < BATCHES; b++)
        for (size_t i = 0; i + 8 <= batches[b].len; i += 8) sum += cnk_load_le64(batches[b].data + i);
    return sum;
}

static uint64_t search(const cnk_query *query) {
    const cnk_search_place place = {{"logs", 4}, 0};
    cnk_matcher matcher = {0};
    uint64_t found = 0;
    for (int b = 0; b < BATCHES; b++) {
        cnk_batch batch;
        cnk_scan scan;
        cnk_record record;
        int rc;
        if (cnk_batch_parse(batches[b].data, batches[b].len, &batch) ||
            cnk_scan_open(&scan, query, &matcher, &place, &batch, 0, INT64_MAX, 1 << 30))
            abort();
        while ((rc = cnk_scan_next(&scan, &record)) > 0) found += rc == CNK_SCAN_FOUND;
        cnk_scan_close(&scan);
    }
    cnk_matcher_free(&matcher);
    return found;
}

static double mb_s(uint64_t (*work)(const cnk_query *query), const cnk_query *query, size_t bytes) {
    double best = 1e9;
    for (int i = 0; i < ROUNDS; i++) {
        const double start = now_s();
        sink = work(query);
        if (now_s() - start < best) best = now_s() - start;
    }
    return (double)bytes / best / 1e6;
}

int main(void) {
    static const char *const queries[] = {
        "declined", "\"payment accepted\"", "error", "level:error duration_ms:499", "customer -retry", "москва"};
    for (unsigned codec = CNK_CODEC_NONE; codec <= CNK_CODEC_ZSTD; codec += CNK_CODEC_ZSTD) {
        const size_t bytes = build(codec);
        const double reading = codec ? 0 : mb_s(read_all, NULL, bytes);
        printf("%s\n", codec ? "zstd: batches have to be opened first" : "not compressed");
        if (reading > 0) printf("  %-32s %8.0f MB/s\n", "reading alone", reading);
        for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
            cnk_query *query;
            if (cnk_query_parse_text((cnk_text){queries[i], strlen(queries[i])}, CNK_QUERY_PLAIN, 0, NULL, &query))
                abort();
            const double speed = mb_s(search, query, bytes);
            printf("  %-32s %8.0f MB/s", queries[i], speed);
            printf(reading > 0 ? "  %.2f; %llu found\n" : "\n", speed / reading, (unsigned long long)sink);
            cnk_query_free(query);
        }
    }
    for (int b = 0; b < BATCHES; b++) cnk_writer_free(&batches[b]);
    return 0;
}
