/* Builds the response with which a request of any API fails as a whole. Pure. */
#ifndef CNK_CONTROLS_REFUSAL_H
#define CNK_CONTROLS_REFUSAL_H

#include "broker/kafka/faults.h"

/* Returns the response, which borrows the request's strings and lives in its arena. NULL: no memory. */
const void *cnk_testkit_refusal(const cnk_kafka_intercepted *request, int16_t error);

#endif
