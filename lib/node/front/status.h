/* What a range, reader or pipe does with an error: it tries again after a pause, or it fails for good.
 * The handle's thread. */
#ifndef CNK_FRONT_STATUS_H
#define CNK_FRONT_STATUS_H

#include <stdbool.h>
#include <stdint.h>

#include <chronik/error.h>

#define MS_NS UINT64_C(1000000)

typedef struct front_status {
    uint32_t process;      /* that has opened the handle */
    uint32_t pause_ms;     /* the last one; 0 after a success */
    uint64_t resume_ns;    /* the end of that pause */
    chronik_error failure; /* each later call repeats it */
} front_status;

/* Returns whether a later try may succeed. An unknown code is not transient, since stopping loses nothing. */
bool cnk_front_is_transient(int code);

/* Returns EFORKED, the handle's failure, or 0. */
int cnk_front_check(const front_status *s, chronik_error *err);
/* Makes `why` the handle's failure, and returns its code. */
int cnk_front_fail(front_status *s, const chronik_error *why, chronik_error *err);
/* Begins a pause, which doubles until a success. Returns `code`, with the text of `why`. */
int cnk_front_retry(front_status *s, int code, const chronik_error *why, chronik_error *err);
/* Waits for the end of the pause. Returns false if the deadline comes first. */
bool cnk_front_resume(const front_status *s, uint64_t deadline_ns);
/* Returns the result of a failed open. A transient error becomes EAGAIN, after a pause. */
int cnk_front_refuse_open(const chronik_error *why, chronik_error *err);

#endif
