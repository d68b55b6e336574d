/* Writes log records like those of tests/lib/logs.py, fast. A record depends only on its number.
 *
 *     bench_logs FROM TO                       one a line
 *     bench_logs FROM TO PARTITIONS BLANKS     as Produce requests with acks=0 for the topic "logs"; each record ends with so many blanks
 *
 * A request has one batch of 16 KiB, not counting the blanks, in LZ4. Partitions take turns. Timestamps are a millisecond apart. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/generator.h"
#include "platform/base/rng.h"
#include "platform/codec/codec.h"

enum { VALUE_BYTES = 1024, BLANKS_MAX = 16384, BATCH_RECORDS = 54 };

static char *put_hex(char *to, uint64_t bits) {
    for (int i = 0; i < 16; i++, bits >>= 4) *to++ = "0123456789abcdef"[bits & 15];
    return to;
}

static size_t make_value(uint64_t i, char *value) {
    static const char *const levels[] = {"info", "info", "info", "warning", "error"};
    cnk_rng rng;
    cnk_rng_seed(&rng, i);
    const uint64_t n = cnk_rng_next(&rng) >> 24;
    char *to = put_number(value, "{\"time\":\"2026-12-24T", i / 3600000 % 24, 2);
    to = put_number(put_number(put_number(to, ":", i / 60000 % 60, 2), ":", i / 1000 % 60, 2), ".", i % 1000, 3);
    to = stpcpy(stpcpy(to, "Z\",\"level\":\""), levels[n % 5]);
    to = put_number(put_number(to, "\",\"host\":\"10.0.", n % 4, 1), ".", n % 251, 1);
    to = put_hex(stpcpy(to, "\",\"trace\":\""), cnk_rng_next(&rng));
    to = put_hex(to, cnk_rng_next(&rng));
    to = stpcpy(put_number(to, "\",\"user\":", n % 1000003, 1), ",\"message\":\"");
    for (unsigned k = 0; k < 4 + n % 23; k++) to = put_word(to, cnk_rng_next(&rng));
    to = put_number(to - 1, "\",\"path\":\"/api/v1/carts/", n % 100003, 1);
    to = put_number(put_number(to, "\",\"status\":", 200 + n % 7 / 5 * 300, 1), ",\"duration_ms\":", n % 907, 1);
    *to++ = '}';
    return (size_t)(to - value);
}

static void write_requests(uint64_t from, uint64_t to, uint64_t partitions, size_t blanks) {
    static char value[VALUE_BYTES + BLANKS_MAX];
    cnk_batch_builder batch;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_batch_builder_init(&batch, CNK_CODEC_LZ4, CNK_CODEC_LEVEL_DEFAULT, 0);
    for (uint64_t i = from; i < to; i++) {
        const size_t len = make_value(i, value);
        const cnk_record_spec record = {.timestamp = FIRST_MS + (int64_t)i, .value = value, .value_len = len + blanks};
        memset(value + len, ' ', blanks);
        if (cnk_batch_builder_add(&batch, &record)) abort();
        if ((i + 1) % BATCH_RECORDS == 0 || i + 1 == to)
            write_request(&batch, "logs", (uint32_t)(i / BATCH_RECORDS % partitions), &w);
    }
    cnk_batch_builder_free(&batch);
    cnk_writer_free(&w);
}

static void write_lines(uint64_t from, uint64_t to) {
    char value[VALUE_BYTES];
    for (uint64_t i = from; i < to; i++) {
        fwrite(value, 1, make_value(i, value), stdout);
        putchar('\n');
    }
}

int main(int argc, char **argv) {
    static char buffer[1 << 20];
    uint64_t n[4] = {0};
    for (int i = 1; i < argc && i <= 4; i++) n[i - 1] = strtoull(argv[i], NULL, 10);
    if (argc != 3 && (argc != 5 || n[2] == 0 || n[3] > BLANKS_MAX)) {
        fputs("usage: bench_logs FROM TO [PARTITIONS BLANKS]\n", stderr);
        return 2;
    }
    setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
    make_words();
    if (argc == 3)
        write_lines(n[0], n[1]);
    else
        write_requests(n[0], n[1], n[2], (size_t)n[3]);
    return fflush(stdout) != 0 || ferror(stdout);
}
