/* The positions of `search --follow`. Each belongs to a topic's id, so a later topic of the same name begins at its start. */
#ifndef COMMON_FOLLOW_H
#define COMMON_FOLLOW_H

#include <stdbool.h>
#include <stddef.h>

typedef struct follow_positions { /* zeroed at first; the caller frees `at` */
    struct follow_position *at;   /* sorted */
    size_t count, capacity;
} follow_positions;

/* `own` is the member `_chronik` of a search that has asked for `ends`.
 * Moves the positions to the ends, and returns the ranges that they have passed, as `_chronik.only` takes them. An unknown
 * partition begins at its start with `from_start`, otherwise at its end. The caller frees the text. NULL: no memory. */
char *follow_advance(follow_positions *positions, const char *own, bool from_start);

#endif
