/* The largest lags by group and topic, and the sum of all others. One thread at a time. */
#ifndef CNK_TELEMETRY_LAG_TABLE_H
#define CNK_TELEMETRY_LAG_TABLE_H

#include "platform/base/bytes.h"

typedef struct lag_table { /* zeroed at first */
    struct lag_row *rows;  /* the largest lag first */
    size_t count, capacity;
    uint64_t other;
} lag_table;

/* Adds a pair that is not in the table, and copies its names. Beyond rows_max, the smallest lag goes into the sum. */
void cnk_telemetry_lag_table_add(lag_table *table, size_t rows_max, cnk_text group, cnk_text topic, uint64_t lag);
/* Writes the series of the metric `name`. */
void cnk_telemetry_lag_table_put(const lag_table *table, const char *name, cnk_writer *to);
/* Frees the rows, and zeroes the table. */
void cnk_telemetry_lag_table_free(lag_table *table);

#endif
