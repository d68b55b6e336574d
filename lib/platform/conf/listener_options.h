/* The options as one listener sees them: its own (listener.name.NAME.OPTION), and the node's for the rest. */
#ifndef CNK_CONF_LISTENER_OPTIONS_H
#define CNK_CONF_LISTENER_OPTIONS_H

#include "platform/conf/conf.h"

/* Makes a copy of the options, with the listener's own in place of the node's. Free it with cnk_conf_free. ENOMEM. */
int cnk_conf_of_listener(const cnk_conf *conf, const char *listener, cnk_conf **ret_conf);
/* Returns whether the listener has a value of its own for the option. */
bool cnk_conf_listener_sets(const cnk_conf *conf, const char *listener, cnk_conf_id id);
/* Returns whether each client of the listener must log in or show a certificate. */
bool cnk_conf_listener_authenticates(const cnk_conf *conf, const char *listener, cnk_conf_protocol protocol);
/* Returns the options that hold the value of a name with a listener's prefix, and gives its row. Returns NULL if there
 * is no such name. */
const cnk_conf *cnk_conf_listener_lookup(const cnk_conf *conf, const char *name, const cnk_conf_option **ret_option);

/* The others take the node's options, or a listener's copy. */

/* Returns connections.max.reauth.ms, which may also be set for one cnk_mechanism of a listener. */
int64_t cnk_conf_reauth_ms(const cnk_conf *conf, const char *listener, int mechanism);
/* Returns the effect of ssl.client.auth and tls.require.client.cert: 0 none, 1 requested, 2 required. */
int cnk_conf_client_auth(const cnk_conf *conf);
/* Resets both of these options to their defaults. */
void cnk_conf_client_auth_clear(cnk_conf *conf);
/* Returns whether the options give a keystore, as a file or as text. */
bool cnk_conf_has_keystore(const cnk_conf *conf);
/* Returns whether the options give a truststore, as a file or as text. */
bool cnk_conf_has_truststore(const cnk_conf *conf);

#endif
