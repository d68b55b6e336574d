/* Reads the due time of a scheduled record, as people type it. A text that could mean two times is refused. No state; any
 * thread. */
#ifndef CNK_BASE_DUE_H
#define CNK_BASE_DUE_H

#include <stdint.h>

#include <chronik/error.h>

#define CNK_DUE_AHEAD_MAX_MS INT64_C(315576000000) /* ten years, as a scheduling topic allows */
#define CNK_DUE_PAST_MS 60000                      /* a time that is further behind is probably a mistake */
/* The first record of an HTTP request with an idempotency key has its delay in this header, as "in=MS". */
#define CNK_DUE_DELAY_HEADER "chronik.schedule.request"
#define CNK_DUE_TOPIC_SUFFIX ".scheduled" /* NAME.scheduled is the usual scheduling topic of NAME */

/* Reads a date with a time and a zone, or Unix time in seconds or milliseconds. Returns 0 or EINVAL. */
int cnk_due_time_read(const char *text, int64_t now_ms, chronik_error *err, int64_t *ret_due_ms);
/* Reads a delay such as 90s, 1h30m, 1.5h or "2 days". Returns 0 or EINVAL. */
int cnk_due_delay_read(const char *text, chronik_error *err, int64_t *ret_delay_ms);
/* Refuses a time that has the wrong unit or is too far ahead. Returns 0 or EINVAL. */
int cnk_due_check(int64_t due_ms, int64_t now_ms, chronik_error *err);

#endif
