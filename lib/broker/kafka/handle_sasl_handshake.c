/* SaslHandshake: the client names the mechanism of its login, and is told which there are. Where nobody logs in, or the login
 * never expires, the error says that. */
#include "broker/kafka/login.h"

static bool takes_login(const cnk_kafka_request *r) {
    return r->conn->locked || (r->conn->login_end_ns && r->version >= 1);
}

static bool is_offered(const cnk_kafka_conn *c, int mechanism) {
    if (mechanism == CNK_OAUTHBEARER && !c->door->oauth) return false;
    return mechanism >= 0 && !(c->door->mechanisms_off & 1u << mechanism);
}

/* What is wrong ends the connection, as in Kafka. */
static int16_t begin(cnk_kafka_request *r, cnk_kafka_string name, int *ret_code) {
    cnk_kafka_conn *c = r->conn;
    const int mechanism = cnk_mechanism_find(cnk_kafka_text_of(name));
    if (!takes_login(r)) return CNK_KAFKA_ILLEGAL_SASL_STATE;
    if (!is_offered(c, mechanism) || c->login) {
        if (!c->login && mechanism >= 0) c->refused_mechanism = cnk_mechanism_name((cnk_mechanism)mechanism);
        cnk_kafka_conn_fail(c, CNK_KAFKA_PROTOCOL);
        return c->login ? CNK_KAFKA_ILLEGAL_SASL_STATE : CNK_KAFKA_UNSUPPORTED_SASL_MECHANISM;
    }
    if (!cnk_kafka_login_begin(c, (cnk_mechanism)mechanism, r->version == 0)) *ret_code = CHRONIK_ENOMEM;
    return CNK_KAFKA_NONE;
}

int cnk_kafka_handle_sasl_handshake(cnk_kafka_request *r) {
    cnk_sasl_handshake_request in;
    cnk_sasl_handshake_response out;
    cnk_kafka_string mechanisms[CNK_MECHANISM_COUNT];
    int code = cnk_kafka_request_decode(r, &in);
    if (code) return code;
    cnk_kafka_defaults(cnk_sasl_handshake_response_message.root, &out);
    for (int i = 0; takes_login(r) && i < CNK_MECHANISM_COUNT; i++) {
        if (!is_offered(r->conn, i)) continue;
        mechanisms[out.mechanisms.count++] = cnk_kafka_string_of(cnk_mechanism_name((cnk_mechanism)i));
        out.mechanisms.items = mechanisms;
    }
    out.error_code = begin(r, in.mechanism, &code);
    if (code == 0) code = cnk_kafka_answer(r, &out);
    return code ? code : CNK_DONE;
}
