/* Makes and parses the keys of segments and pages. key.h has their form. */
#include "storage/segment/key.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/segment/page.h"

/* Without snprintf, since a start makes the key of every segment. */
static void put_hex(const uint8_t *bytes, size_t len, char *ret_text) {
    for (size_t i = 0; i < 2 * len; i++) ret_text[i] = "0123456789abcdef"[bytes[i / 2] >> (i % 2 ? 0 : 4) & 15];
    ret_text[2 * len] = '\0';
}

void cnk_segment_key_id(const cnk_uuid *topic_id, char ret_text[2 * sizeof(cnk_uuid) + 3]) {
    ret_text[0] = '.';
    put_hex(topic_id->bytes, sizeof topic_id->bytes, ret_text + 1);
    memcpy(ret_text + 1 + 2 * sizeof topic_id->bytes, "-", 2);
}

/* At least so many digits, and a dash. Returns where that is. */
static char *put_decimal(char *at, int64_t number, int digits) {
    char reversed[20];
    int n = 0;
    if (number < 0) return at + snprintf(at, 22, "%020lld-", (long long)number) - 1;
    for (; number > 0 || n < digits; number /= 10) reversed[n++] = (char)('0' + number % 10);
    while (n > 0) *at++ = reversed[--n];
    *at = '-';
    return at;
}

void cnk_segment_key(const cnk_segment_name *name, const cnk_segment *s, char ret_key[CNK_SEGMENT_KEY_BYTES]) {
    char *at = put_decimal(stpcpy(ret_key, name->place), s->section.first_offset, 20);
    at = put_decimal(at + 1, s->section.end_offset - 1, 20);
    cnk_segment_key_id(&name->topic_id, at);
    at = put_decimal(at + strlen(at), s->term, 1) + 1;
    put_hex(s->uid, CNK_SEGMENT_NONCE_BYTES, at);
    (void)stpcpy(at + strlen(at), cnk_is_page(s) ? ".page" : ".segment");
}

/* The number behind the next dash; 0 if there is none. */
static uint64_t next_number(char **at, int base) {
    const char *dash = strchr(*at, '-');
    return dash ? strtoull(dash + 1, at, base) : 0;
}

/* Parses loosely, and accepts the result only if it gives the very same key. */
bool cnk_segment_key_parse(const cnk_segment_name *name, const char *key, cnk_segment *ret_row) {
    char again[CNK_SEGMENT_KEY_BYTES], *at;
    const size_t len = strlen(name->place);
    if (strncmp(key, name->place, len) != 0) return false;
    const uint64_t first = strtoull(key + len, &at, 10), last = next_number(&at, 10);
    if (first > last || last >= INT64_MAX) return false;
    cnk_segment row = {.section = {.first_offset = (int64_t)first, .end_offset = (int64_t)last + 1}};
    row.term = (uint32_t)next_number(&at, 10);
    cnk_store_be64(row.uid, next_number(&at, 16));
    row.page.count = strcmp(at, ".page") == 0;
    cnk_segment_key(name, &row, again);
    if (strcmp(again, key) != 0) return false;
    *ret_row = row;
    return true;
}
