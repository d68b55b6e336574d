/* Why a consumer group lags. lag.c says how it is found. */
#ifndef CNK_CONSOLE_LAG_H
#define CNK_CONSOLE_LAG_H

#include "http/console/console.h"

enum {
    LAG_FRESH_MS = 10000, /* messages that have just come do not count as waiting */
    LAG_GROUPS_MAX = 16,
    LAG_NAME_MAX = 255,
    LAG_ROWS_MAX = 10000
};

typedef struct lag_rates {
    bool known;
    int64_t ms, made, read; /* in so many ms so many were produced and read */
} lag_rates;

typedef struct lag_view {
    page_offset *rows; /* by place */
    size_t count, members;
    int64_t now_ms;
    bool several;      /* topics */
    bool settles;      /* the members are being given their partitions */
    bool lacks_topic;  /* a streams group is not ready */
    bool hides_topics; /* the user may not describe every topic, so rows may be missing */
    lag_rates rates;
} lag_view;

typedef struct lag_says {
    const char *title; /* a short sentence, and what stands behind it */
    char because[700];
    const page_offset *at; /* the partition to look at; NULL: none */
    bool failing;          /* look at its queue's failing message instead of the next one */
} lag_says;

void cnk_console_lag_say(const lag_view *view, lag_says *ret_says);

typedef struct lag_groups {
    struct lag_group *at[LAG_GROUPS_MAX];
} lag_groups;

/* Fills in the rates, from what was there when somebody looked before, and remembers what is there now. Where nothing has been committed, at_ms becomes
 * the first look that has seen it so. */
void cnk_console_lag_rates(lag_groups *all, const char *group, lag_view *view);
void cnk_console_lag_free(lag_groups *all);

#endif
