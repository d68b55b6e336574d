/* The metrics of the views that this node runs. */
#include "platform/base/prometheus.h"
#include "sql/view/runner.h"

static const struct {
    const char *name, *type, *help;
} families[] = {
    {"chronik_view_paused", "gauge", "1 if the view is paused. SHOW VIEWS gives the reason."},
    {"chronik_view_waiting", "gauge", "1 if the view keeps failing to read or write. The log gives the reason."},
    {"chronik_view_window_end_seconds", "gauge", "Unix time of the end of the newest closed window; 0: none."},
    {"chronik_view_rows_total", "counter", "Rows that the view has written."},
    {"chronik_view_late_records_total", "counter", "Records that came after their window had closed."},
    {"chronik_view_untimed_records_total", "counter", "Records without a time, or more than an hour ahead."},
    {"chronik_view_left_out_total", "counter", "Windows that were skipped, or whose records were deleted too early."},
    {"chronik_view_unreadable_total", "counter", "Values that the view could not read, and took as NULL."},
};

static uint64_t value_of(const view_runner *r, size_t family) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_shard_image(r->task.shard), &r->id);
    const bool paused = r->told || (topic && cnk_meta_topic_config(topic, CNK_VIEW_PAUSED));
    const uint64_t values[] = {paused,
                               r->waiting,
                               (uint64_t)cnk_view_max(r->closed_ms, 0) / 1000,
                               r->rows,
                               r->counts.late,
                               r->counts.untimed,
                               r->counts.left_out,
                               r->counts.unreadable};
    return values[family];
}

void cnk_views_metrics_put(const cnk_views *v, cnk_writer *to) {
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        cnk_prometheus_head(to, families[i].name, families[i].type, families[i].help);
        CNK_LIST_EACH (link, &v->runners) {
            const view_runner *r = CNK_CONTAINER(link, view_runner, link);
            cnk_prometheus_series(to, families[i].name, "view", r->name, strlen(r->name));
            cnk_prometheus_value(to, value_of(r, i));
        }
    }
}
