/* Writes the short JSON records of `search billion`, fast. A record depends only on its number.
 *
 *     bench_events lines FROM TO           one a line
 *     bench_events requests TO END…        as Produce requests with acks=0 for the topic "events", whose partitions have these end offsets
 *
 *     {"id":"a4kq0zt","level":"info","tries":1,"text":"bala dimur"}
 *
 * Ids are unique, and in no order. The text has 1 to 3 of the words of generator.h. Each RARE_EVERY-th record has one of RARE_WORDS more.
 * A request has one batch in zstd, and partitions take turns. Timestamps rise by a second for each batch. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/generator.h"
#include "platform/base/map.h"
#include "platform/codec/codec.h"

enum { BATCH_RECORDS = 1000, BATCH_MS = 1000, RARE_EVERY = 1009, RARE_WORDS = 1000, ID_BITS = 30, ZSTD_LEVEL = 1 };
enum { VALUE_BYTES = 160, PARTITIONS_MAX = 1000 };

/* Each step is a permutation of the low bits. */
static char *put_id(char *to, uint64_t number) {
    const uint32_t mask = (1u << ID_BITS) - 1;
    uint32_t bits = (uint32_t)number * 0x2c1b3c6du & mask;
    bits = (bits ^ bits >> 15) * 0x297a2d39u & mask;
    bits ^= bits >> 14;

    *to++ = (char)('a' + (number >> ID_BITS));
    for (int i = 0; i < ID_BITS; i += 5) *to++ = "0123456789abcdefghjkmnpqrstvwxyz"[bits >> i & 31];
    return to;
}

static size_t make_value(uint64_t number, char *value) {
    const uint64_t choice = cnk_hash_u64(2 * number + 1), kind = choice % 100;
    uint64_t draws = cnk_hash_u64(2 * number + 2);

    char *to = put_id(stpcpy(value, "{\"id\":\""), number);
    if (kind < 90)
        to = stpcpy(to, "\",\"level\":\"info\",\"tries\":1,\"text\":\"");
    else if (kind < 97)
        to = stpcpy(to, "\",\"level\":\"warning\",\"tries\":2,\"text\":\"");
    else
        to = stpcpy(to, "\",\"level\":\"error\",\"tries\":3,\"text\":\"");

    to = put_word(to, choice >> 32);
    for (uint64_t more = (choice >> 16 & 0xffff) % 3; more > 0; more--, draws /= DRAWS) to = put_word(to, draws);
    if (number % RARE_EVERY == 0) to = stpcpy(put_number(to, "code", number / RARE_EVERY % RARE_WORDS, 3), " ");
    return (size_t)(stpcpy(to - 1, "\"}") - value);
}

static void write_lines(uint64_t from, uint64_t to) {
    char value[VALUE_BYTES];
    for (uint64_t i = from; i < to; i++) {
        const size_t len = make_value(i, value);
        value[len] = '\n';
        fwrite(value, 1, len + 1, stdout);
    }
}

/* Leaves out the batches that the partitions have. */
static void write_requests(uint64_t to, const uint64_t *ends, uint64_t partitions) {
    char value[VALUE_BYTES];
    cnk_batch_builder batch;
    cnk_writer w;
    cnk_writer_growing(&w, 0);
    cnk_batch_builder_init(&batch, CNK_CODEC_ZSTD, ZSTD_LEVEL, 0);

    for (uint64_t b = 0; b < to / BATCH_RECORDS; b++) {
        if (b / partitions * BATCH_RECORDS < ends[b % partitions]) continue;

        cnk_record_spec record = {.timestamp = FIRST_MS + (int64_t)b * BATCH_MS, .value = value};
        for (uint64_t i = 0; i < BATCH_RECORDS; i++) {
            record.value_len = make_value(b * BATCH_RECORDS + i, value);
            if (cnk_batch_builder_add(&batch, &record)) abort();
        }
        write_request(&batch, "events", (uint32_t)(b % partitions), &w);
    }

    cnk_batch_builder_free(&batch);
    cnk_writer_free(&w);
}

int main(int argc, char **argv) {
    static char buffer[1 << 20];
    static uint64_t n[1 + PARTITIONS_MAX];
    const bool lines = argc == 4 && strcmp(argv[1], "lines") == 0;
    if (!lines && (argc < 4 || argc > 3 + PARTITIONS_MAX || strcmp(argv[1], "requests") != 0)) {
        fputs("usage: bench_events lines FROM TO, or bench_events requests TO END...\n", stderr);
        return 2;
    }

    for (int i = 2; i < argc; i++) n[i - 2] = strtoull(argv[i], NULL, 10);
    setvbuf(stdout, buffer, _IOFBF, sizeof buffer);
    make_words();

    if (lines)
        write_lines(n[0], n[1]);
    else
        write_requests(n[0], n + 1, (uint64_t)argc - 3);
    return fflush(stdout) != 0 || ferror(stdout);
}
