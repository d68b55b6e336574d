/* StreamsGroupTopologyDescriptionUpdate: refused, as by Kafka without a plugin. No heartbeat asks a member for it. */
#include "broker/kafka/internal.h"

int cnk_kafka_handle_streams_group_topology_description_update(cnk_kafka_request *r) {
    cnk_streams_group_topology_description_update_request in;
    cnk_streams_group_topology_description_update_response out = {
        .error_code = CNK_KAFKA_UNSUPPORTED_VERSION,
        .error_message = CNK_KAFKA_STRING("This broker stores no descriptions of topologies.")};
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (!cnk_kafka_may_group(r, cnk_kafka_text_of(in.group_id))) {
        out.error_code = CNK_KAFKA_GROUP_AUTHORIZATION_FAILED;
        out.error_message = CNK_KAFKA_STRING_NULL;
    }
    code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
