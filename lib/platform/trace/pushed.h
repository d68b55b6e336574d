/* The metrics that a client pushes: MetricsData of OTLP (opentelemetry/proto/metrics/v1). Pure. */
#ifndef CNK_TRACE_PUSHED_H
#define CNK_TRACE_PUSHED_H

#include "platform/base/bytes.h"

typedef struct cnk_pushed_label {
    const char *name; /* NULL: the end of a list */
    cnk_text value;
} cnk_pushed_label;

/* Appends a copy of its gauges, sums and histograms, with the labels on each resource. The client's own labels of these names are left out.
 * Copies may be joined into one ExportMetricsServiceRequest. EPROTO, or the writer's error. */
int cnk_pushed_copy(cnk_text data, const cnk_pushed_label *labels, cnk_writer *out);
/* Appends such a copy as JSON: [{"name":…,"labels":{…},"value":…},…]. A histogram has "count" and "sum" instead of a value. */
void cnk_pushed_json(cnk_text copy, cnk_writer *out);

#endif
