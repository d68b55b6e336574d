/* The edit distance of two names, for "did you mean". No state; any thread. */
#ifndef CNK_BASE_EDIT_DISTANCE_H
#define CNK_BASE_EDIT_DISTANCE_H

#include <stddef.h>

#define CNK_EDIT_DISTANCE_BYTES_MAX 128

/* Counts the bytes to insert, delete or replace to turn `a` into `b` (Levenshtein). Returns `limit` if the count is
 * larger than that, or if `b` is longer than CNK_EDIT_DISTANCE_BYTES_MAX. */
size_t cnk_edit_distance(const char *a, const char *b, size_t limit);

#endif
