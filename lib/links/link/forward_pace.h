/* The size and the timeout of a forwarded partition's transactions. One is to take a quarter of its timeout, so that a
 * line may slow down without losing it. Pure. */
#ifndef CNK_LINK_FORWARD_PACE_H
#define CNK_LINK_FORWARD_PACE_H

#include <stdbool.h>
#include <stdint.h>

enum { CNK_FORWARD_TIMEOUT_MS = 20000, CNK_FORWARD_FIRST_BYTES = 2 << 10, CNK_FORWARD_ROUND_BYTES_MAX = 16 << 20 };

typedef struct cnk_forward_pace {
    uint64_t bytes; /* before compression. A transaction has one record at least */
    uint32_t timeout_ms;
    uint32_t long_timeout_ms; /* the longest with which a slow transaction has committed, or 0 */
} cnk_forward_pace;

/* Returns the first pace. It is small, so that even a brief run on a slow line confirms some records. */
cnk_forward_pace cnk_forward_pace_first(void);
/* Gives a record that is too large for the line the timeout that an earlier one has needed. Returns true on a change. */
bool cnk_forward_pace_extend(cnk_forward_pace *pace, uint64_t record_bytes);
/* Adapts to a committed transaction. Another timeout needs a new epoch. */
void cnk_forward_pace_succeeded(cnk_forward_pace *pace, uint64_t bytes, uint64_t took_ms);
/* Adapts to a transaction that the line has lost, or that has timed out. */
void cnk_forward_pace_failed(cnk_forward_pace *pace, uint64_t bytes, uint64_t records, uint64_t took_ms);

#endif
