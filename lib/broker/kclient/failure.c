/* The status and the sentence of each cause. Pure. */
#include "broker/kclient/failure.h"

#include <stdio.h>

#include "platform/base/utf8.h"
#include "platform/tls/tls.h"

static const struct {
    int status;
    const char *before, *after; /* the detail */
} causes[] = {
    [CNK_KCLIENT_OTHER] = {CHRONIK_EINVAL, "", ""},
    [CNK_KCLIENT_UNREACHABLE] = {CHRONIK_ECLOSED, "cannot connect: ",
                                 "; check the network, bootstrap.servers and the broker's advertised.listeners"},
    [CNK_KCLIENT_TLS_FAILED] = {CHRONIK_ECLUSTERAUTH, "the TLS handshake failed: ",
                                "; check security.protocol, and the client's certificate (ssl.keystore.location)"},
    [CNK_KCLIENT_UNTRUSTED] = {CHRONIK_ECLUSTERAUTH, CNK_TLS_UNTRUSTED,
                               "; it must name this host, and ssl.truststore.location must have its CA"},
    [CNK_KCLIENT_SPEAKS_TLS] = {CHRONIK_ECLUSTERAUTH, "the broker speaks TLS",
                                "; set security.protocol to SSL or SASL_SSL"},
    [CNK_KCLIENT_NOT_KAFKA] = {CHRONIK_EPROTO, "the server is not a Kafka broker", "; check the host and the port"},
    [CNK_KCLIENT_MALFORMED] = {CHRONIK_EPROTO, "the response to ", " is malformed; check for a faulty proxy or broker"},
    [CNK_KCLIENT_SILENT] = {CHRONIK_ETIMEDOUT, "no response to ",
                            " has come in time; check the broker and the network"},
    [CNK_KCLIENT_LOST] = {CHRONIK_ECLOSED, "the connection was lost during ", "; check the broker and the network"},
    [CNK_KCLIENT_TURNED_AWAY] = {CHRONIK_ECLOSED, "the broker closed the connection at ",
                                 "; it may want TLS, a login or a client certificate: check security.protocol"},
    [CNK_KCLIENT_NO_VERSION] = {CHRONIK_EUNSUPPORTEDVERSION, "the broker has no suitable version of ", "; upgrade it"},
    [CNK_KCLIENT_NO_MECHANISM] = {CHRONIK_ECLUSTERAUTH, "the broker offers only the mechanisms ",
                                  "; set sasl.mechanism to one of them"},
    [CNK_KCLIENT_NO_LOGIN] = {CHRONIK_ECLUSTERAUTH, "the broker wants no login here (",
                              "); set security.protocol to PLAINTEXT or SSL"},
    [CNK_KCLIENT_LOGIN_REFUSED] = {CHRONIK_ECLUSTERAUTH, "the login was refused (",
                                   "); check sasl.mechanism and the credentials"},
    [CNK_KCLIENT_BAD_CHALLENGE] = {CHRONIK_ECLUSTERAUTH, "the broker sent an invalid message during the login",
                                   "; check that it is the right broker"},
    [CNK_KCLIENT_BAD_PROOF] = {CHRONIK_ECLUSTERAUTH, "the broker failed to prove that it knows the password",
                               "; check that it is the right broker"},
    [CNK_KCLIENT_NO_TOKEN] = {CHRONIK_ECLUSTERAUTH, "there is no token for the login: ", ""},
    [CNK_KCLIENT_OTHER_CLUSTER] = {CHRONIK_ECLOSED, "this broker belongs to another cluster, ",
                                   "; check advertised.listeners"},
};

cnk_kclient_failure cnk_kclient_failure_of(cnk_kclient_cause cause, cnk_text detail) {
    cnk_kclient_failure f = {.cause = cause, .status = causes[cause].status};
    cnk_reader r = cnk_reader_of(detail.p, detail.len);
    for (size_t len = 0; r.p < r.end && len + 4 < sizeof f.detail;) {
        const int32_t c = cnk_utf8_next(&r.p, r.end);
        len += cnk_utf8_put(c < ' ' || (c >= 0x7f && c < 0xa0) ? '?' : c, (uint8_t *)f.detail + len);
    }
    return f;
}

cnk_kclient_failure cnk_kclient_failure_other(int status, const char *sentence) {
    cnk_kclient_failure f =
        cnk_kclient_failure_of(CNK_KCLIENT_OTHER, cnk_text_of(sentence ? sentence : chronik_strerror(status)));
    f.status = status;
    return f;
}

cnk_kclient_failure cnk_kclient_failure_of_tls(const char *why) {
    const size_t len = strlen(CNK_TLS_UNTRUSTED);
    if (strncmp(why, CNK_TLS_UNTRUSTED, len) == 0)
        return cnk_kclient_failure_of(CNK_KCLIENT_UNTRUSTED, cnk_text_of(why + len));
    return cnk_kclient_failure_of(CNK_KCLIENT_TLS_FAILED, cnk_text_of(why));
}

void cnk_kclient_failure_print(const cnk_kclient_failure *f, char *ret_text, size_t size) {
    char address[CNK_KCLIENT_HOST_BYTES + 16] = "";
    if (f->address.host[0])
        snprintf(address, sizeof address, strchr(f->address.host, ':') ? "[%s]:%u: " : "%s:%u: ", f->address.host,
                 f->address.port);
    snprintf(ret_text, size, "%s%s%s%s", address, causes[f->cause].before, f->detail, causes[f->cause].after);
}
