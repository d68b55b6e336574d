/* The two lists that narrow how clients come in: ssl.enabled.protocols and sasl.enabled.mechanisms. Pure. */
#include <string.h>
#include <strings.h>

#include "platform/base/ascii.h"
#include "platform/base/error.h"
#include "platform/conf/internal.h"
#include "platform/conf/text.h"

static const char *const versions[] = {"TLSv1.2", "TLSv1.3", NULL};
static const char *const mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", NULL};

bool cnk_conf_list_has(const char *list, const char *word) {
    for (const char *p = list; *(p += strspn(p, ", \t"));) {
        const size_t len = strcspn(p, ", \t");
        if (len == strlen(word) && strncasecmp(p, word, len) == 0) return true;
        p += len;
    }
    return false;
}

/* A bit for each of the words that the list has. */
static unsigned bits_of(const char *list, const char *const *words) {
    unsigned bits = 0;
    for (unsigned i = 0; words[i]; i++)
        if (cnk_conf_list_has(list, words[i])) bits |= 1u << i;
    return bits;
}

/* As in Kafka, an empty list allows all versions, but no mechanism. */
unsigned cnk_conf_versions_in(const char *list) {
    return list[0] ? bits_of(list, versions) : CNK_CONF_TLS_1_2 | CNK_CONF_TLS_1_3;
}

unsigned cnk_conf_mechanisms_in(const char *list) { return bits_of(list, mechanisms); }

unsigned cnk_conf_tls_versions(const cnk_conf *conf) {
    return cnk_conf_versions_in(cnk_conf_text(conf, CNK_CONF_SSL_PROTOCOLS));
}

bool cnk_conf_has_token_keys(const cnk_conf *conf) {
    return cnk_conf_text(conf, CNK_CONF_OAUTH_KEYS)[0] || cnk_conf_text(conf, CNK_CONF_OAUTH_ISSUER)[0];
}

/* OAUTHBEARER needs keys. With keys, it joins the default list. */
unsigned cnk_conf_mechanisms(const cnk_conf *conf) {
    const unsigned named = cnk_conf_mechanisms_in(cnk_conf_text(conf, CNK_CONF_SASL_MECHANISMS));
    const unsigned bearer = cnk_conf_mechanisms_in("OAUTHBEARER");
    if (!cnk_conf_has_token_keys(conf)) return named & ~bearer;
    return cnk_conf_source_of(conf, CNK_CONF_SASL_MECHANISMS) == CNK_CONF_FROM_DEFAULT ? named | bearer : named;
}

static int refuse(const cnk_conf *conf, cnk_conf_id id, const char *remedy, chronik_error *err) {
    char shown[CNK_TEXT_SHOWN_MAX];
    const char *list = cnk_conf_text(conf, id);
    return cnk_error(err, CHRONIK_EUNSUPPORTED, 0, "%s names nothing that is supported: add %s to '%s'",
                     cnk_conf_option_at(id)->name, remedy, cnk_text_show(list, strlen(list), shown));
}

int cnk_conf_check_enabled(const cnk_conf *conf, unsigned protocols, chronik_error *err) {
    if ((protocols & CNK_CONF_SSL) && !cnk_conf_tls_versions(conf))
        return refuse(conf, CNK_CONF_SSL_PROTOCOLS, "TLSv1.2 or TLSv1.3", err);
    if (!(protocols & CNK_CONF_SASL_PLAINTEXT) || cnk_conf_mechanisms(conf)) return 0;
    if (cnk_conf_list_has(cnk_conf_text(conf, CNK_CONF_SASL_MECHANISMS), "OAUTHBEARER"))
        return cnk_error(err, CHRONIK_EUNSUPPORTED, 0,
                         "sasl.enabled.mechanisms: OAUTHBEARER accepts no unsigned tokens; set "
                         "sasl.oauthbearer.jwks.endpoint.url, or add PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    return refuse(conf, CNK_CONF_SASL_MECHANISMS, "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", err);
}
