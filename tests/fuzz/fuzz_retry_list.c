/* The list of the letters that `chronik-ctl group retry` has skipped. An accepted list is the very text that its ranges are written as,
 * so no damage adds a letter or hides one. Any ascending ranges are read as they were written. */
#include <stdlib.h>

#include "../../server/ctl/retry_list.c" /* NOLINT(bugprone-suspicious-include): it is no part of the library */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(bool holds) {
    if (!holds) abort();
}

/* Returns whether the text is accepted. */
static bool read_and_write(const char *text, int64_t position) {
    char *written = NULL;
    size_t len = 0;
    FILE *f = open_memstream(&written, &len);
    check(f != NULL);
    ctl_retry_list list = ctl_retry_list_of(text, position);
    const bool is_ours = list.rest != NULL;
    int rc;
    for (int64_t end = 0; (rc = ctl_retry_list_next(&list)) == 1; end = list.end) {
        check(end <= list.at && list.at < list.end && list.end <= position);
        ctl_retry_list_put(f, list.at, list.end);
    }
    check(fclose(f) == 0);
    if (rc == 0 && is_ours) check(strncmp(text, written, len) == 0 && text[len + strspn(text + len, " ")] == 0);
    free(written);
    return rc == 0 && is_ours;
}

/* Each pair of bytes is a gap and a length. */
static void write_and_read(const uint8_t *data, size_t size, int64_t end) {
    char *text = NULL;
    size_t len = 0;
    FILE *f = open_memstream(&text, &len);
    check(f != NULL);
    for (size_t i = 0; i + 1 < size && end <= INT64_MAX - UINT8_MAX - UINT8_MAX; i += 2) {
        const int64_t at = end + data[i];
        end = at + data[i + 1];
        ctl_retry_list_put(f, at, end);
    }
    check(fclose(f) == 0);
    check(len == 0 || read_and_write(text, end));
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = calloc(size + 1, 1);
    check(text != NULL);
    if (size > 0) memcpy(text, data, size);
    const bool accepted = read_and_write(text, INT64_MAX);
    check(!read_and_write(text, 100) || accepted);
    check(!read_and_write(text, -1));
    free(text);
    write_and_read(data, size, 0);
    write_and_read(data, size, INT64_MAX - 1000);
    return 0;
}
