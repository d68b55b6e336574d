/* What bench_logs.c and bench_events.c share: the words of tests/lib/logs.py, and Produce requests on standard output.
 * Included once by a program. */
#ifndef CNK_BENCH_GENERATOR_H
#define CNK_BENCH_GENERATOR_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/record/record.h"

#define FIRST_MS INT64_C(1700000000000)
enum { WORDS = 12000, DRAWS = 1 << 18 };

static char words[WORDS][8];        /* the last byte is the length */
static uint16_t drawn_words[DRAWS]; /* each word as often as Zipf's law says */

static void make_words(void) {
    static const char *const endings[] = {"", "n", "r", "ch", "st"};
    double all = 0, sum = 0;
    for (int i = 0; i < WORDS; i++) all += 1.0 / (i + 1);
    for (int i = 0, drawn = 0; i < WORDS; i++) {
        words[i][7] = (char)snprintf(words[i], 7, "%c%c%c%c%.2s", "bdfgklmnprst"[i / 1000], "aeiou"[i / 200 % 5],
                                     "lmnrstvz"[i / 25 % 8], "aeiou"[i / 5 % 5], endings[i % 5]);
        sum += 1.0 / (i + 1);
        while (drawn < DRAWS && drawn < sum / all * DRAWS) drawn_words[drawn++] = (uint16_t)i;
    }
}

/* The word that the random bits choose, and a blank. It writes up to 8 bytes. */
static char *put_word(char *to, uint64_t bits) {
    const char *word = words[drawn_words[bits % DRAWS]];
    to = (char *)memcpy(to, word, sizeof words[0]) + word[7];
    *to++ = ' ';
    return to;
}

/* The text, and the number with at least so many digits. */
static char *put_number(char *to, const char *text, uint64_t number, int digits) {
    char reversed[20];
    int len = 0;
    for (; number > 0 || len < digits; number /= 10) reversed[len++] = (char)('0' + number % 10);
    for (to = stpcpy(to, text); len > 0;) *to++ = reversed[--len];
    return to;
}

/* Finishes the batch. `w` is scratch space. */
static void write_request(cnk_batch_builder *batch, const char *topic, uint32_t partition, cnk_writer *w) {
    static const char head[] = "size\0\0\0\7\0\0\0\0\377\377" /* Produce, version 7, no client id */
                               "\377\377\0\0\0\1\0\0"         /* no transaction, acks=0, a timeout */
                               "\0\0\0\1\0";                  /* one topic, with a short name */
    static const char tail[] = "\0\0\0\1partsize";
    w->len = 0;
    cnk_write_bytes(w, head, sizeof head - 1);
    cnk_write_u8(w, (uint8_t)strlen(topic));
    cnk_write_bytes(w, topic, strlen(topic));
    cnk_write_bytes(w, tail, sizeof tail - 1);

    const size_t batch_at = w->len;
    if (cnk_batch_builder_finish(batch, w)) abort();
    cnk_store_be32(w->data, (uint32_t)w->len - 4);
    cnk_store_be32(w->data + batch_at - 8, partition);
    cnk_store_be32(w->data + batch_at - 4, (uint32_t)(w->len - batch_at));
    fwrite(w->data, 1, w->len, stdout);
}

#endif
