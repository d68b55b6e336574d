/* The spans of requests; chronik-tracing(7) describes them. Only to be called where cnk_kafka_tracer is not NULL. Nothing here fails. */
#ifndef CNK_KAFKA_SPANS_H
#define CNK_KAFKA_SPANS_H

#include "broker/kafka/internal.h"
#include "storage/record/trace_parents.h"

static inline cnk_tracer *cnk_kafka_tracer(const cnk_kafka_request *r) { return r->conn->kafka->options.tracer; }

/* While the records are still in the frame. In the request's memory; NULL: no record names a parent. */
const cnk_trace_parents *cnk_kafka_produce_parents(cnk_kafka_request *r, const cnk_kafka_produce_request *in);
/* When the request is answered: */
void cnk_kafka_produce_spans(const cnk_kafka_request *r, const cnk_kafka_produce_request *in,
                             const cnk_trace_parents *parents);
void cnk_kafka_fetch_spans(const cnk_kafka_request *r, const cnk_fetch *fetch);
void cnk_kafka_request_span(const cnk_kafka_request *r); /* of the other APIs */

#endif
