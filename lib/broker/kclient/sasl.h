/* The client's side of a login: a challenge in, a message out. Private to kclient. */
#ifndef CNK_KCLIENT_SASL_H
#define CNK_KCLIENT_SASL_H

#include "broker/kclient/properties.h"

typedef struct cnk_kclient_sasl {
    const cnk_kclient_config *config;
    cnk_kclient_config *reread; /* has the user and the password, unless it is NULL */
    const atomic_bool *given_up;
    unsigned steps;
    cnk_writer in, out;
    cnk_writer transcript; /* SCRAM's AuthMessage */
    char nonce[2 * CNK_SASL_NONCE_BYTES];
    uint8_t signature[CNK_HASH_BYTES_MAX]; /* that the broker must show */
} cnk_kclient_sasl;

/* Begins a login with the configuration's mechanism. */
void cnk_kclient_sasl_begin(cnk_kclient_sasl *sasl, const cnk_kclient_config *config, const atomic_bool *given_up);
/* Consumes `in`, and fills `out`. The result's status is 0 on success; then an empty `out` means that the login is complete. It blocks. */
cnk_kclient_failure cnk_kclient_sasl_step(cnk_kclient_sasl *sasl);
/* Wipes and frees the buffers. It takes a zeroed or freed login too. */
void cnk_kclient_sasl_free(cnk_kclient_sasl *sasl);

#endif
