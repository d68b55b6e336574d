/* UnregisterBroker, UnregisterController, AddRaftVoter and RemoveRaftVoter. Each is one step of a change that `chronikd cluster` makes as a
 * whole, partitions included. So they are refused, and the answer names that command. */
#include "broker/kafka/internal.h"

#define REFUSAL(command, id)                                                                                           \
    { .error_code = CNK_KAFKA_INVALID_REQUEST, .error_message = remedy(r, command, id) }

static cnk_kafka_string remedy(cnk_kafka_request *r, const char *command, int32_t id) {
    return cnk_kafka_request_print(
        r, "Every node of Chronik is both broker and controller. Use 'chronikd cluster %s %d'.", command, (int)id);
}

static int answer(cnk_kafka_request *r, const void *out) {
    const int code = cnk_kafka_answer(r, out);
    return code ? code : CNK_DONE;
}

int cnk_kafka_handle_unregister_broker(cnk_kafka_request *r) {
    cnk_unregister_broker_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : answer(r, &(cnk_unregister_broker_response)REFUSAL("remove-node", in.broker_id));
}

int cnk_kafka_handle_unregister_controller(cnk_kafka_request *r) {
    cnk_unregister_controller_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : answer(r, &(cnk_unregister_controller_response)REFUSAL("remove-node", in.controller_id));
}

int cnk_kafka_handle_add_raft_voter(cnk_kafka_request *r) {
    cnk_add_raft_voter_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : answer(r, &(cnk_add_raft_voter_response)REFUSAL("add-node", in.voter_id));
}

int cnk_kafka_handle_remove_raft_voter(cnk_kafka_request *r) {
    cnk_remove_raft_voter_request in;
    const int code = cnk_kafka_request_decode(r, &in);
    return code ? code : answer(r, &(cnk_remove_raft_voter_response)REFUSAL("remove-node", in.voter_id));
}
