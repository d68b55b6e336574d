/* SaslAuthenticate: the tokens of a login (login.c). Without a SaslHandshake before it there is none. */
#include "broker/kafka/login.h"

int cnk_kafka_handle_sasl_authenticate(cnk_kafka_request *r) {
    cnk_sasl_authenticate_request in;
    cnk_sasl_authenticate_response out;
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    if (r->conn->locked && r->conn->login) return cnk_kafka_login_token(r, in.auth_bytes);
    cnk_kafka_defaults(cnk_sasl_authenticate_response_message.root, &out);
    out.error_code = CNK_KAFKA_ILLEGAL_SASL_STATE;
    out.error_message = r->conn->locked
                            ? CNK_KAFKA_STRING("SaslAuthenticate request received before SaslHandshake")
                            : CNK_KAFKA_STRING("SaslAuthenticate request received after successful authentication");
    if (r->conn->locked) cnk_kafka_conn_fail(r->conn, CNK_KAFKA_PROTOCOL);
    code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
