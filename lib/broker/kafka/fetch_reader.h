/* Chooses the form in which a Fetch shows offsets without records (K16), and compressed batches (K18). The connection's thread. */
#ifndef CNK_KAFKA_FETCH_READER_H
#define CNK_KAFKA_FETCH_READER_H

#include "broker/kafka/session.h"
#include "broker/protocol/stored_form.h"

enum { FETCH_WITH_BATCHES = 4, FETCH_OF_KAFKA_GO = 10, FETCH_WITH_MARKER = 11 };

/* Returns whether the client is one of Chronik's own, which get each batch as it is stored. A link's default client id
 * counts too, since a Fetch below version 11 has no rack. */
static inline bool cnk_kafka_fetch_wants_stored(const cnk_kafka_request *r, const cnk_fetch_request *in) {
    const bool asks_for_stored =
        in->rack_id.len > 0 && cnk_text_is(cnk_kafka_text_of(in->rack_id), CNK_KAFKA_STORED_FORM_RACK);
    return asks_for_stored || cnk_text_is(r->context.client_id, "chronik-link");
}

/* Below version 11, some clients hand markers to their application. Two of these also fail on an empty batch: kafka-go,
 * which has no sessions, and kafka-python 2.0, which asks for versions only at its bootstrap. The others need that
 * batch to reach the end. So does a hand-written client that polls without a wait: it would spin in a gap. */
static inline cnk_fetch_shape cnk_kafka_fetch_shape(const cnk_kafka_request *r, const cnk_fetch_request *in) {
    if (r->version >= FETCH_WITH_MARKER) return CNK_SHAPE_END_MARKER;

    if (r->version < FETCH_WITH_BATCHES) return CNK_SHAPE_END_WAIT;
    if (!r->conn->has_asked_versions && in->max_wait_ms <= 0) return CNK_SHAPE_STORED;

    const bool may_be_kafka_go = r->version == FETCH_OF_KAFKA_GO && in->session_epoch == CNK_KAFKA_SESSION_EPOCH_FINAL;
    const bool may_be_kafka_python = r->version == FETCH_WITH_BATCHES && !r->conn->has_asked_versions;
    return may_be_kafka_go || may_be_kafka_python ? CNK_SHAPE_END_WAIT : CNK_SHAPE_END_EMPTY;
}

#endif
