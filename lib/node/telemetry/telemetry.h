/* The state of a node's metrics and of its export of spans. Shard 0's thread. */
#ifndef CNK_TELEMETRY_TELEMETRY_H
#define CNK_TELEMETRY_TELEMETRY_H

#include "node/runtime/runtime.h"

enum { CNK_UNREAD_GROUPS_MAX = 17 }; /* one more than a problem has subjects */

/* The groups whose commits are below the starts of their partitions, and by how much. */
typedef struct cnk_unread_groups {
    size_t count;
    struct cnk_unread_group {
        char id[256];
        uint64_t offsets;
    } at[CNK_UNREAD_GROUPS_MAX];
} cnk_unread_groups;

typedef struct cnk_telemetry {
    cnk_runtime *rt;
    const struct cnk_transport *transport;
    /* Appends the metrics of the optional parts that the build has. */
    void (*put_parts)(cnk_runtime *rt, cnk_writer *to);
    struct telemetry_tracing *tracing; /* span_export.c's; NULL: off */
    struct telemetry_tracing *pushes;  /* span_export.c's, for clients' metrics; NULL: off */
    struct telemetry_metrics *metrics; /* metrics.c's, kept from one scrape to the next; NULL: none yet */
    struct telemetry_survey *survey;   /* group_lag.c's; NULL: none runs */
    cnk_unread_groups unread;          /* the result of its last round, */
    uint64_t surveyed_ns;              /* and that round's end */
    uint64_t keys_surveyed_ns;         /* the end of the last round of any kind */
} cnk_telemetry;

#endif
