/* The listeners' protocols, users and certificates. Only while no loop runs. */
#ifndef CNK_TRANSPORT_LISTENER_SECURITY_H
#define CNK_TRANSPORT_LISTENER_SECURITY_H

#include "node/transport/transport.h"

/* Sets the listener's name, protocol and advertised address from its configuration. */
void cnk_transport_listener_set(const cnk_transport *transport, transport_listener *listener,
                                const cnk_conf_listener *as);
/* Loads users, certificate and key, as far as a listener needs them. EINVAL with the remedy, ENOMEM, errors of
 * files. */
int cnk_transport_security_open(cnk_transport *transport, chronik_error *err);
/* Frees the users, certificates, token issuers and listeners' options, and closes the audit log. */
void cnk_transport_security_close(cnk_transport *transport);
/* Returns whether the Kafka port's protocol follows from the node's users and certificate, since no option names it. */
bool cnk_transport_protocol_is_implied(const cnk_transport *transport);
/* Returns whether only this machine reaches the listener. */
bool cnk_transport_listener_is_local(const transport_listener *listener);
/* Returns whether it is a Kafka listener that needs neither a login nor a certificate. Any thread may ask while the loops run. */
bool cnk_transport_listener_admits_strangers(const transport_listener *listener);
/* Returns the port of the first such listener that other machines reach, or 0. Any thread may ask while the loops run. */
uint16_t cnk_transport_open_port(const cnk_transport *transport);
/* Returns the first listener that shares its logins with the other ports, if all such listeners require a client
 * certificate; else NULL. Any thread may ask while the loops run. */
const transport_listener *cnk_transport_certified_logins(const cnk_transport *transport);

#endif
