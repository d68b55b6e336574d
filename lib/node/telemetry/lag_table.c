/* See lag_table.h. A pair also goes into the sum if memory is short, or if its group's id is unfit for a label. */
#include "node/telemetry/lag_table.h"

#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "platform/base/put.h"
#include "platform/base/utf8.h"

enum { GROUP_BYTES_MAX = 255 };

typedef struct lag_row {
    uint64_t lag;
    cnk_writer labels;
} lag_row;

/* One byte that is not UTF-8 would make Prometheus refuse the whole scrape. */
static bool is_label(cnk_text text) {
    for (size_t at = 0; at < text.len;) {
        const uint8_t *start = (const uint8_t *)text.p, *next = start + at;
        if (cnk_utf8_next(&next, start + text.len) < ' ') return false;
        at = (size_t)(next - start);
    }
    return text.len <= GROUP_BYTES_MAX;
}

static bool write_labels(cnk_writer *w, cnk_text group, cnk_text topic) {
    cnk_put(w, "{");
    cnk_prometheus_label(w, "group", group.p, group.len);
    cnk_put(w, ",");
    cnk_prometheus_label(w, "topic", topic.p, topic.len);
    cnk_put(w, "}");
    return w->error == 0;
}

static void add_to_sum(lag_table *t, lag_row *row) {
    t->other += row->lag;
    cnk_writer_free(&row->labels);
}

void cnk_telemetry_lag_table_add(lag_table *t, size_t rows_max, cnk_text group, cnk_text topic, uint64_t lag) {
    lag_row row = {.lag = lag};
    cnk_writer_growing(&row.labels, 0);

    size_t at = t->count;
    while (at > 0 && t->rows[at - 1].lag < lag) at--;
    if (at >= rows_max || !is_label(group) || !write_labels(&row.labels, group, topic) ||
        cnk_array_reserve((void **)&t->rows, &t->capacity, t->count + 1, sizeof row) != 0) {
        add_to_sum(t, &row);
        return;
    }

    memmove(t->rows + at + 1, t->rows + at, (t->count - at) * sizeof row);
    t->rows[at] = row;
    if (++t->count > rows_max) add_to_sum(t, &t->rows[--t->count]);
}

void cnk_telemetry_lag_table_put(const lag_table *t, const char *name, cnk_writer *to) {
    for (size_t i = 0; i < t->count; i++) {
        cnk_put(to, name);
        cnk_write_bytes(to, t->rows[i].labels.data, t->rows[i].labels.len);
        cnk_prometheus_value(to, t->rows[i].lag);
    }

    cnk_put(to, name);
    (void)write_labels(to, cnk_text_of("(other)"), cnk_text_of("(other)"));
    cnk_prometheus_value(to, t->other);
}

void cnk_telemetry_lag_table_free(lag_table *t) {
    for (size_t i = 0; i < t->count; i++) cnk_writer_free(&t->rows[i].labels);
    cnk_free(t->rows);
    *t = (lag_table){0};
}
