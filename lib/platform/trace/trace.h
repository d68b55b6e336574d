/* trace: spans for OpenTelemetry. No I/O and no clock. Any thread.
 *
 *     cnk_span_begin ─► cnk_span_text, cnk_span_number ─► cnk_span_end ─► the tracer's queue ─► cnk_tracer_take */
#ifndef CNK_TRACE_TRACE_H
#define CNK_TRACE_TRACE_H

#include <chronik/error.h>

#include "platform/base/bytes.h"

enum {
    CNK_TRACE_QUEUE_BYTES = 3 << 20, /* of spans that wait; collectors often take no more than 4 MiB at once */
    CNK_TRACE_TEXT_BYTES = 256,      /* of a span's text; a longer one is cut */
    CNK_TRACE_SPAN_BYTES = 4096,     /* of an encoded span */
    CNK_TRACE_PAIR_BYTES = 4096      /* of a name with its value, in a setting */
};

/* ---- settings.c ---------------------------------------------------------------------------------------------------- */

typedef struct cnk_sampler {
    bool follows_parent; /* where there is one; else the ratio decides */
    uint32_t billionths; /* of all traces are sampled */
} cnk_sampler;

/* Parses OTEL_TRACES_SAMPLER and its argument. EINVAL with what is wrong. */
int cnk_sampler_read(const char *name, const char *ratio, chronik_error *err, cnk_sampler *ret_sampler);

typedef struct cnk_trace_pair {
    char name[CNK_TRACE_PAIR_BYTES];
    const char *value; /* within `name`, behind its NUL */
} cnk_trace_pair;

/* Takes the next pair off "name=value,…" and decodes the value's %XX. 1; 0 at the end; EINVAL, also for control characters. */
int cnk_trace_pair_next(const char **list, cnk_trace_pair *ret_pair);

/* ---- parents.c ----------------------------------------------------------------------------------------------------- */

typedef struct cnk_trace_parent {
    uint8_t trace[16], span[8];
    bool sampled;
} cnk_trace_parent;

/* Parses a traceparent header (W3C Trace Context). Returns false if it is invalid. */
bool cnk_trace_parent_read(cnk_text traceparent, cnk_trace_parent *ret_parent);

/* ---- tracer.c ------------------------------------------------------------------------------------------------------ */

typedef struct cnk_tracer cnk_tracer;

typedef struct cnk_tracer_options { /* copied */
    cnk_sampler sampler;
    const char *service;    /* service.name; "": that of `attributes`, or else chronik */
    const char *attributes; /* of the resource: "name=value,…" */
    const char *instance;   /* service.instance.id, unless `attributes` has one */
    uint64_t seed[2];       /* of ids */
} cnk_tracer_options;

/* Makes a tracer with an empty queue. Returns 0, ENOMEM, or EINVAL for invalid attributes. */
int cnk_tracer_new(const cnk_tracer_options *options, cnk_tracer **ret_tracer);
/* Frees the tracer, and drops the spans that wait. NULL-safe. */
void cnk_tracer_free(cnk_tracer *tracer);
/* Returns whether a span with this parent is sampled. */
bool cnk_tracer_samples(const cnk_tracer *tracer, const cnk_trace_parent *parent);
/* Empties the queue into `to`, as an ExportTraceServiceRequest. Returns the number of spans; with 0, `to` is of no use. */
size_t cnk_tracer_take(cnk_tracer *tracer, cnk_writer *to);
/* Returns the number of spans that were dropped for lack of room. */
uint64_t cnk_tracer_dropped(const cnk_tracer *tracer);

typedef struct cnk_span { /* must not move */
    cnk_tracer *tracer;
    cnk_writer out;
    uint8_t bytes[CNK_TRACE_SPAN_BYTES];
} cnk_span;

/* Begins a span of the kind SERVER. parent NULL: it begins a trace. False: it is not sampled, and nothing else may be
 * called. */
bool cnk_span_begin(cnk_span *span, cnk_tracer *tracer, const cnk_trace_parent *parent);
/* Adds an attribute with a text. An empty text is left out. */
void cnk_span_text(cnk_span *span, const char *key, cnk_text value);
/* Adds an attribute with an integer. */
void cnk_span_number(cnk_span *span, const char *key, int64_t value);
/* Ends the span and queues it, or drops it if there is no room. `end_ms` is Unix time, and `error` is NULL after a
 * success. */
void cnk_span_end(cnk_span *span, const char *name, int64_t end_ms, uint64_t duration_ns, const char *error);

#endif
