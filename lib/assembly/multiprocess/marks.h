/* A program's mark: a read lock on a random byte of the directory. The kernel ends it with the program, so a starting
 * server knows who may still reclaim (X11). Any thread. Only Linux has marks. */
#ifndef CNK_MULTIPROCESS_MARKS_H
#define CNK_MULTIPROCESS_MARKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the mark for a random number. It is not 0. */
uint64_t cnk_shared_mark_of(uint64_t random);
/* Sets a mark until the descriptor is closed, if the system can. */
void cnk_shared_mark_set(int directory, uint64_t mark);
/* Returns whether another descriptor has this mark. */
bool cnk_shared_mark_is_set(int directory, uint64_t mark);
/* Finds the marks of other descriptors. Returns their number, up to `capacity`. */
size_t cnk_shared_marks_list(int directory, uint64_t *marks, size_t capacity);

#endif
