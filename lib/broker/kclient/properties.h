/* The inside of a configuration. Private to kclient. */
#ifndef CNK_KCLIENT_PROPERTIES_H
#define CNK_KCLIENT_PROPERTIES_H

#include <pthread.h>
#include <stdatomic.h>

#include "platform/auth/auth.h"
#include "broker/kclient/config.h"
#include "broker/kclient/failure.h"
#include "platform/base/ascii.h"
#include "platform/base/mem.h"
#include "platform/net/certificates.h"

#define CNK_KCLIENT_SYSTEM_CAS "probe" /* as ssl.ca.location */

typedef enum cnk_kclient_property {
    CNK_KCLIENT_SERVERS,
    CNK_KCLIENT_CLIENT_ID,
    CNK_KCLIENT_RESPONSE_LIMIT,
    CNK_KCLIENT_PROTOCOL,
    /* These imply a login. */
    CNK_KCLIENT_MECHANISM,
    CNK_KCLIENT_USER,
    CNK_KCLIENT_PASSWORD,
    CNK_KCLIENT_JAAS,
    CNK_KCLIENT_DELEGATED,
    CNK_KCLIENT_TOKEN_FILE,
    CNK_KCLIENT_TOKEN_URL,
    CNK_KCLIENT_OAUTH_ID,
    CNK_KCLIENT_OAUTH_SECRET,
    CNK_KCLIENT_OAUTH_SCOPE,
    CNK_KCLIENT_OAUTH_EXTENSIONS,
    CNK_KCLIENT_OAUTH_CA,
    CNK_KCLIENT_OAUTH_URLENCODE,
    /* These imply TLS. */
    CNK_KCLIENT_CA_FILE,
    CNK_KCLIENT_CA_PEM,
    CNK_KCLIENT_CA_PASSWORD,
    CNK_KCLIENT_CHAIN_FILE,
    CNK_KCLIENT_CHAIN_PEM,
    CNK_KCLIENT_STORE_PASSWORD,
    CNK_KCLIENT_KEY_FILE,
    CNK_KCLIENT_KEY_PEM,
    CNK_KCLIENT_KEY_PASSWORD,
    CNK_KCLIENT_NAME_CHECK,
    CNK_KCLIENT_VERIFICATION,
    CNK_KCLIENT_TLS_VERSIONS,
    CNK_KCLIENT_TLS_PROVIDER,
    CNK_KCLIENT_NO_EFFECT, /* for properties whose allowed values say what the client does anyway */
    CNK_KCLIENT_PROPERTIES
} cnk_kclient_property;

/* The part that changes. Only jobs take the mutexes, since their holders block. */
typedef struct cnk_kclient_credentials {
    pthread_mutex_t context_mutex, token_mutex;
    cnk_net_tls *context;
    uint64_t context_hash; /* of its files */
    char *token;           /* NULL: the last request for one has failed with `token_error` */
    chronik_error token_error;
    uint64_t token_retry_ns, token_stale_ns;
    atomic_bool token_refused;
} cnk_kclient_credentials;

struct cnk_kclient_config {
    const chronik_io *io;
    char *values[CNK_KCLIENT_PROPERTIES]; /* NULL: not set */
    char *file, *ignored;                 /* the file of properties, and its names without an effect; NULL: none */
    bool overrides_file[CNK_KCLIENT_PROPERTIES];
    bool rereads; /* the file is anchored, and each login reads its secrets */
    const char *(*token_source)(void);
    cnk_kclient_address *servers;
    size_t server_count, response_bytes_max;
    bool tls, login;
    cnk_mechanism mechanism;
    cnk_kclient_credentials *credentials;
};

/* Returns whether a property has this value, in any case of letters. */
static inline bool cnk_kclient_property_is(const cnk_kclient_config *config, cnk_kclient_property id,
                                           const char *value) {
    return config->values[id] && cnk_strcasecmp(config->values[id], value) == 0;
}

/* Wipes and frees a text. NULL-safe. */
static inline void cnk_kclient_secret_free(char *text) {
    if (text) cnk_wipe(text, strlen(text));
    cnk_free(text);
}

/* Wipes and frees a growing writer. */
static inline void cnk_kclient_secret_writer_free(cnk_writer *w) {
    if (w->data) cnk_wipe(w->data, w->len);
    cnk_writer_free(w);
}

/* config.c: returns the properties with the file's present secrets, unfinished; the caller frees them. Returns NULL if
 * the configuration's own secrets count, as while the file is being replaced. It blocks. */
cnk_kclient_config *cnk_kclient_config_reread(const cnk_kclient_config *config);

/* context.c: gives a reference to the TLS context of the files as they are now. It blocks. EINVAL, ENOMEM, errors of files. */
int cnk_kclient_context_take(const cnk_kclient_config *config, chronik_error *err, cnk_net_tls **ret_context);

/* token.c: checks the properties of OAUTHBEARER. EINVAL, EUNSUPPORTED. */
int cnk_kclient_token_check(const cnk_kclient_config *config, chronik_error *err);
/* Appends a token, from its file or its provider. It blocks, at most until `given_up` is set. */
int cnk_kclient_token_write(const cnk_kclient_config *config, const atomic_bool *given_up, chronik_error *err,
                            cnk_writer *to);
/* Has the next login ask for a new token. */
void cnk_kclient_token_refused(const cnk_kclient_config *config);

#endif
