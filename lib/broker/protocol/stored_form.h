/* How Chronik's own clients ask a Fetch for the batches as they are stored, including those without records (K16). */
#ifndef CNK_PROTOCOL_STORED_FORM_H
#define CNK_PROTOCOL_STORED_FORM_H

#include "broker/protocol/messages.h"

/* The RackId of such a Fetch. Proxies pass it on, and other brokers find no replica in that rack. */
#define CNK_KAFKA_STORED_FORM_RACK "chronik:stored"

/* Gives a Fetch request its defaults, and that rack. */
static inline void cnk_kafka_stored_fetch_init(cnk_fetch_request *ret_request) {
    cnk_kafka_defaults(cnk_fetch_request_message.root, ret_request);
    ret_request->rack_id = cnk_kafka_string_of(CNK_KAFKA_STORED_FORM_RACK);
}

#endif
