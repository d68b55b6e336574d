/* The list of a node's problems. A problem is a kind and a subject, which may be "". Any thread. */
#ifndef CNK_PROBLEM_LIST_H
#define CNK_PROBLEM_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#include "platform/problem/kinds.h"

enum {
    CNK_PROBLEM_SUBJECTS_MAX = 16 /* of one kind; all further ones share one entry */,
    CNK_PROBLEM_CAUSE_BYTES = 1000
};
#define CNK_PROBLEM_OTHERS "(others)" /* that entry's subject */

typedef struct cnk_problems cnk_problems;

typedef struct cnk_problem { /* no text is NULL */
    const char *code, *subject, *cause, *remedy;
    cnk_problem_severity severity;
    cnk_problem_scope scope;
    int64_t since_ms; /* Unix time */
} cnk_problem;

/* All callbacks of this header run under the list's lock, and borrow the problem. */
typedef struct cnk_problems_hooks {
    uint64_t (*now_ns)(void);
    int64_t (*wall_ms)(void);
    void (*log)(void *arg, const cnk_problem *problem, bool has_ended, const char *line); /* may be NULL */
    void *arg;
} cnk_problems_hooks;

/* Returns an empty list, or NULL without memory. */
cnk_problems *cnk_problems_new(const cnk_problems_hooks *hooks);
/* Frees the list, and logs nothing. NULL-safe. */
void cnk_problems_free(cnk_problems *list);

/* Lists a problem, or updates its cause. Without memory it is listed without its texts. NULL-safe. */
void cnk_problem_raise(cnk_problems *list, cnk_problem_kind kind, const char *subject, const char *cause_format, ...)
    CHRONIK_PRINTF(4, 5);
/* Ends a problem, if it is listed. NULL-safe. */
void cnk_problem_clear(cnk_problems *list, cnk_problem_kind kind, const char *subject);
/* Concludes a survey: ends the problems whose life is over, and those of topics that are gone. */
void cnk_problems_sweep(cnk_problems *list, bool (*has_topic)(const void *arg, const char *name), const void *arg);

/* Returns the number of entries of a kind, without a lock. NULL-safe. */
size_t cnk_problem_count(const cnk_problems *list, cnk_problem_kind kind);
/* Calls `visit` for each entry, errors first. */
void cnk_problems_each(cnk_problems *list, void (*visit)(void *arg, const cnk_problem *problem), void *arg);

/* Returns a kind's row, as a problem without subject and cause. */
cnk_problem cnk_problem_of_kind(cnk_problem_kind kind);
/* Returns "error", "warning", "unfit" or "note". */
const char *cnk_problem_severity_name(cnk_problem_severity severity);

#endif
