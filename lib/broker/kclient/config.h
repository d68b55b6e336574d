/* A client's properties, under the names of Java's clients and of librdkafka: where to connect, and with which TLS and login.
 *
 * One thread sets the properties and calls `finish`. From then on, the clients of all threads may share the configuration.
 * No message repeats a password. */
#ifndef CNK_KCLIENT_CONFIG_H
#define CNK_KCLIENT_CONFIG_H

#include <stdbool.h>

#include <chronik/io.h>

typedef struct cnk_kclient_config cnk_kclient_config;

/* Returns an empty configuration, or NULL without memory. It borrows `io`, for files and entropy. */
cnk_kclient_config *cnk_kclient_config_new(const chronik_io *io);
/* Wipes the secrets and frees it, after its clients. NULL-safe. */
void cnk_kclient_config_free(cnk_kclient_config *config);

/* Copies a property; a later value replaces an earlier one. EINVAL: an unknown name that begins with ssl., sasl. or security.
 * ENOTFOUND: any other unknown name. ENOMEM. */
int cnk_kclient_config_set(cnk_kclient_config *config, const char *name, const char *value, chronik_error *err);
/* Sets the properties of a file in Java's syntax, and ignores those that are ENOTFOUND, such as `acks`. It blocks. */
int cnk_kclient_config_read(cnk_kclient_config *config, const char *path, chronik_error *err);
/* Makes relative paths absolute, since each connection reads the files again, and a host may call chdir. Returns 0 or ENOMEM. */
int cnk_kclient_config_anchor(cnk_kclient_config *c, chronik_error *err);
/* Takes the tokens of OAUTHBEARER from this function, which jobs call, instead of from the properties. */
void cnk_kclient_config_token_source(cnk_kclient_config *config, const char *(*token)(void));
/* Checks the properties together, and reads the certificates. It blocks. EINVAL with the remedy, ENOMEM, errors of files. */
int cnk_kclient_config_finish(cnk_kclient_config *config, chronik_error *err);

/* Returns whether the client proves who it is, by SASL or with a certificate. */
bool cnk_kclient_config_logs_in(const cnk_kclient_config *config);

#endif
