/* The progress of `group retry` in one partition of letters. It is a committed offset, whose metadata lists the earlier
 * letters that are still unsent: "skipped 3-7,9". One commit stores both, so they always agree.
 * A range may include letters of other groups, but never a letter that was sent. */
#ifndef CTL_RETRY_POSITION_H
#define CTL_RETRY_POSITION_H

#include "members.h"

enum { CTL_POSITION_LETTER_BYTES = 48 }; /* One letter makes the list longer by this much at most. */

typedef struct ctl_retry_position {
    ctl_spots due;     /* the ranges that earlier runs have skipped, and last the range of the new letters */
    ctl_spots skipped; /* the ranges that this run has skipped */
} ctl_retry_position;

/* `letters` has the partition's start and end. `stored` is its committed offset, or NULL. */
ctl_retry_position ctl_retry_position_load(const ctl_spot *letters, const ctl_spot *stored);
/* Adds a letter behind all skipped ones. `joins`: no letter was sent since the last skipped one, in any run. */
void ctl_retry_position_skip(ctl_retry_position *p, int64_t letter, bool joins);
/* The length of the list once this run has dealt with the letters before `next`. */
int ctl_retry_position_bytes(const ctl_retry_position *p, int64_t next);
void ctl_retry_position_commit(const ctl_retry_position *p, const ctl_group *g, int64_t next);
/* Returns a length of the list that the broker accepts. It commits the position unchanged. */
int ctl_retry_position_probe(const ctl_retry_position *p, const ctl_group *g);

#endif
