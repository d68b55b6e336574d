/* PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). A SCRAM login is complete only once the broker has proved that it
 * knows the password. One job at a time. */
#include "broker/kclient/sasl.h"

#include <stdlib.h>

#include "platform/auth/hash.h"
#include "platform/base/base64.h"
#include "platform/base/put.h"

#define GS2_HEADER "n,,"

enum { CHALLENGE_BYTES_MAX = 4096, MESSAGE_BYTES_MAX = 512 << 10, ITERATIONS_MAX = 1000000 };

static const cnk_kclient_failure success;

static cnk_kclient_failure failed(cnk_kclient_cause cause) { return cnk_kclient_failure_of(cause, cnk_text_of(NULL)); }
static const cnk_kclient_config *secrets(const cnk_kclient_sasl *s) { return s->reread ? s->reread : s->config; }
static cnk_text text_of(const cnk_writer *w) { return (cnk_text){(const char *)w->data, w->len}; }

static cnk_kclient_failure plain(cnk_kclient_sasl *s) {
    if (s->steps > 0) return success;
    cnk_write_u8(&s->out, 0);
    cnk_put(&s->out, secrets(s)->values[CNK_KCLIENT_USER]);
    cnk_write_u8(&s->out, 0);
    cnk_put(&s->out, secrets(s)->values[CNK_KCLIENT_PASSWORD]);
    return success;
}

/* ---- OAUTHBEARER -------------------------------------------------------------------------------------------------- */

/* NAME=VALUE with commas between them; a backslash keeps the next character. */
static void put_extensions(cnk_writer *w, const char *list) {
    while (list && *(list += strspn(list, ", "))) {
        for (; *list && *list != ','; list++) {
            list += list[0] == '\\' && list[1];
            cnk_write_bytes(w, list, 1);
        }
        cnk_put(w, "\1");
    }
}

/* A challenge is a refusal. The client acknowledges it, and then hears the reason. */
static cnk_kclient_failure bearer(cnk_kclient_sasl *s, const char *challenge) {
    chronik_error err = CHRONIK_ERROR_INIT;
    if (s->steps > 1) return failed(CNK_KCLIENT_BAD_CHALLENGE);
    if (s->steps == 0) {
        cnk_put(&s->out, GS2_HEADER "\1auth=Bearer ");
        if (cnk_kclient_token_write(s->config, s->given_up, &err, &s->out))
            return cnk_kclient_failure_of(CNK_KCLIENT_NO_TOKEN, cnk_text_of(err.text));
        cnk_put(&s->out, "\1");
        put_extensions(&s->out, s->config->values[CNK_KCLIENT_OAUTH_EXTENSIONS]);
    }
    if (s->steps == 0 || *challenge) cnk_put(&s->out, "\1");
    return success;
}

/* ---- SCRAM -------------------------------------------------------------------------------------------------------- */

static cnk_kclient_failure scram_first(cnk_kclient_sasl *s) {
    uint8_t random[CNK_SASL_NONCE_BYTES];
    s->config->io->entropy(s->config->io->entropy_self, random, sizeof random);
    cnk_auth_base64(random, sizeof random, s->nonce, sizeof s->nonce);
    cnk_put(&s->transcript, "n=");
    for (const char *p = secrets(s)->values[CNK_KCLIENT_USER]; *p; p++)
        cnk_putf(&s->transcript, strchr("=,", *p) ? "=%02X" : "%c", (uint8_t)*p);
    cnk_putf(&s->transcript, ",r=%s", s->nonce);
    if (cnk_kclient_property_is(secrets(s), CNK_KCLIENT_DELEGATED, "true")) cnk_put(&s->transcript, ",tokenauth=true");
    cnk_put(&s->out, GS2_HEADER);
    cnk_write_bytes(&s->out, s->transcript.data, s->transcript.len);
    return success;
}

/* Reads the next attribute. It is empty unless it has this name. */
static cnk_text read_attribute(const char **p, char name) {
    if ((*p)[0] != name || (*p)[1] != '=') return cnk_text_of("");
    const cnk_text value = {*p + 2, strcspn(*p + 2, ",")};
    *p = value.p + value.len + (value.p[value.len] == ',');
    return value;
}

/* Appends the proof, and keeps the broker's signature (section 3). Returns false without memory. */
static bool prove(cnk_kclient_sasl *s, cnk_text salt, uint32_t iterations) {
    const cnk_mechanism m = s->config->mechanism;
    const size_t len = cnk_mechanism_bytes(m);
    struct {
        uint8_t salted[CNK_HASH_BYTES_MAX], client[CNK_HASH_BYTES_MAX], stored[CNK_HASH_BYTES_MAX],
            server[CNK_HASH_BYTES_MAX];
    } keys;
    uint8_t proof[CNK_HASH_BYTES_MAX];
    const cnk_text salted = {(const char *)keys.salted, len};
    int rc = cnk_auth_pbkdf2(m, cnk_text_of(secrets(s)->values[CNK_KCLIENT_PASSWORD]), salt, iterations, keys.salted);
    if (!rc) rc = cnk_auth_hmac(m, salted, cnk_text_of("Client Key"), keys.client);
    if (!rc) rc = cnk_auth_hmac(m, salted, cnk_text_of("Server Key"), keys.server);
    if (!rc) rc = cnk_auth_hash(m, keys.client, len, keys.stored);
    if (!rc) rc = cnk_auth_hmac(m, (cnk_text){(const char *)keys.server, len}, text_of(&s->transcript), s->signature);
    if (!rc) rc = cnk_auth_hmac(m, (cnk_text){(const char *)keys.stored, len}, text_of(&s->transcript), proof);
    for (size_t i = 0; !rc && i < len; i++) proof[i] ^= keys.client[i];
    if (!rc) cnk_base64_write(&s->out, CNK_BASE64_STANDARD, proof, len);
    cnk_wipe(&keys, sizeof keys);
    return rc == 0;
}

/* Too few iterations would let a false broker guess the password from the proof; too many would keep a thread. */
static cnk_kclient_failure scram_final(cnk_kclient_sasl *s, const char *challenge) {
    const char *p = challenge;
    const cnk_text nonce = read_attribute(&p, 'r');
    const cnk_text salt_text = read_attribute(&p, 's');
    const long iterations = strtol(read_attribute(&p, 'i').p, NULL, 10);
    char salt[CHALLENGE_BYTES_MAX];
    size_t salt_len = 0;
    if (strncmp(nonce.p, s->nonce, strlen(s->nonce)) != 0 || iterations < CNK_SCRAM_ITERATIONS_MIN ||
        iterations > ITERATIONS_MAX || !cnk_base64_decode(CNK_BASE64_STANDARD, salt_text, salt, &salt_len) ||
        salt_len == 0)
        return failed(CNK_KCLIENT_BAD_CHALLENGE);
    cnk_put(&s->out, "c=biws,r=");
    cnk_write_bytes(&s->out, nonce.p, nonce.len);
    cnk_put(&s->transcript, ",");
    cnk_put(&s->transcript, challenge);
    cnk_put(&s->transcript, ",");
    cnk_write_bytes(&s->transcript, s->out.data, s->out.len);
    cnk_put(&s->out, ",p=");
    return prove(s, (cnk_text){salt, salt_len}, (uint32_t)iterations) ? success
                                                                      : cnk_kclient_failure_other(CHRONIK_ENOMEM, NULL);
}

static cnk_kclient_failure scram(cnk_kclient_sasl *s, const char *challenge) {
    const size_t len = cnk_mechanism_bytes(s->config->mechanism);
    uint8_t shown[CNK_HASH_BYTES_MAX];
    if (s->steps == 0) return scram_first(s);
    if (s->steps == 1) return scram_final(s, challenge);
    const bool proved =
        cnk_auth_unbase64(read_attribute(&challenge, 'v'), shown, len) && cnk_same_secret(shown, s->signature, len);
    return proved ? success : failed(CNK_KCLIENT_BAD_PROOF);
}

/* ---- any mechanism ------------------------------------------------------------------------------------------------ */

void cnk_kclient_sasl_begin(cnk_kclient_sasl *s, const cnk_kclient_config *config, const atomic_bool *given_up) {
    *s = (cnk_kclient_sasl){.config = config, .given_up = given_up};
    cnk_writer_growing(&s->in, CHALLENGE_BYTES_MAX);
    cnk_writer_growing(&s->out, MESSAGE_BYTES_MAX);
    cnk_writer_growing(&s->transcript, MESSAGE_BYTES_MAX);
}

cnk_kclient_failure cnk_kclient_sasl_step(cnk_kclient_sasl *s) {
    const cnk_mechanism m = s->config->mechanism;
    if (s->steps == 0 && m != CNK_OAUTHBEARER) s->reread = cnk_kclient_config_reread(s->config);

    cnk_write_u8(&s->in, 0);
    if (s->in.error == CHRONIK_ETOOLARGE) return failed(CNK_KCLIENT_BAD_CHALLENGE);
    if (s->in.error) return cnk_kclient_failure_other(s->in.error, NULL);
    if (s->out.len > 0) cnk_wipe(s->out.data, s->out.len);
    s->out.len = s->in.len = 0;
    const char *challenge = (const char *)s->in.data;
    const cnk_kclient_failure result = m == CNK_PLAIN         ? plain(s)
                                       : m == CNK_OAUTHBEARER ? bearer(s, challenge)
                                                              : scram(s, challenge);
    const int rc = s->out.error ? s->out.error : s->transcript.error;
    s->steps++;
    return rc ? cnk_kclient_failure_other(rc, NULL) : result;
}

void cnk_kclient_sasl_free(cnk_kclient_sasl *s) {
    cnk_kclient_config_free(s->reread);
    s->reread = NULL;
    cnk_writer_free(&s->in);
    cnk_writer_free(&s->transcript);
    cnk_kclient_secret_writer_free(&s->out);
}
