/* The end of a text. Any thread. */
#ifndef CNK_BASE_SUFFIX_H
#define CNK_BASE_SUFFIX_H

#include <stdbool.h>
#include <string.h>

/* Returns whether the text ends with the suffix. */
static inline bool cnk_ends_with(const char *text, const char *suffix) {
    const size_t len = strlen(text), suffix_len = strlen(suffix);
    return len >= suffix_len && strcmp(text + len - suffix_len, suffix) == 0;
}

#endif
