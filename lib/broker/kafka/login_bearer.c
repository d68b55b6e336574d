/* The exchange of OAUTHBEARER (RFC 7628). login.c runs its steps.
 *
 *     client: the token ─► server: nothing                                  ─► DONE
 *                       └► server: a status in JSON ─► SENT ─► client: 0x01 ─► FAILED */
#include "broker/kafka/login.h"

#define STATUS "{\"status\":\"invalid_token\"}"

static int check(cnk_kafka_login *login) {
    if (login->sasl.state == CNK_SASL_FIRST) cnk_oauth_verify(login->request->conn->door->oauth, &login->bearer.check);
    return 0;
}

bool cnk_kafka_bearer_ended(cnk_kafka_conn *c) {
    return cnk_oauth_is_withdrawn(c->door->oauth, c->login_key, &c->login_checked);
}

static cnk_login_step judge(cnk_kafka_login *login) {
    const cnk_kafka_conn *c = login->request->conn;
    cnk_oauth_check *checked = &login->bearer.check;
    cnk_sasl *s = &login->sasl;
    if (s->state == CNK_SASL_FAILED) return CNK_LOGIN_ANSWER;
    const cnk_oauth_verdict verdict = cnk_oauth_judge(c->door->oauth, checked, c->kafka->loop);
    if (verdict == CNK_OAUTH_WAIT) return CNK_LOGIN_WAIT;
    if (verdict == CNK_OAUTH_VERIFY) return CNK_LOGIN_CHECK;
    memcpy(s->user, checked->result.user, sizeof s->user);
    s->user_len = strlen(s->user);
    login->refused = checked->result.refused;
    login->expiry_ms = checked->result.expiry_ms;
    if (verdict == CNK_OAUTH_UNDECIDED) return CNK_LOGIN_CLOSE;
    if (verdict == CNK_OAUTH_REFUSED) {
        memcpy(s->answer, STATUS, sizeof STATUS);
        s->answer_len = sizeof STATUS - 1;
        s->state = CNK_SASL_SENT;
    } else if (cnk_bearer_is_of(&login->bearer.message, checked->subject)) {
        s->state = CNK_SASL_DONE;
    } else {
        login->refused = "the authorization id is not the token's subject";
        s->state = CNK_SASL_FAILED;
    }
    return CNK_LOGIN_ANSWER;
}

static int refuse(cnk_kafka_login *login, const char *why) {
    login->refused = why;
    login->sasl.state = CNK_SASL_FAILED;
    return 0;
}

int cnk_kafka_bearer_receive(cnk_kafka_login *login, cnk_text message) {
    static const cnk_login_kind kind = {check, judge};
    login->kind = &kind;
    if (login->sasl.state != CNK_SASL_FIRST) return refuse(login, login->refused);
    if (message.len > CNK_BEARER_BYTES_MAX) return refuse(login, CNK_JWT_TOO_LARGE);
    login->bearer.bytes = cnk_memdup(message.p, message.len);
    if (!login->bearer.bytes) return CHRONIK_ENOMEM;
    login->bearer.len = message.len;
    if (!cnk_bearer_read((cnk_text){login->bearer.bytes, message.len}, &login->bearer.message))
        return refuse(login, "the message does not follow RFC 7628");
    login->bearer.check.token = login->bearer.message.token;
    login->bearer.check.now_ms = cnk_kafka_wall_ms(login->request->conn->kafka);
    return 0;
}
