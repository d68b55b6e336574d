/* This node's side of the channels to other nodes (cluster/channel.h): its choice, its key, and the keyring on its disk. */
#ifndef CNK_TRANSPORT_PEER_SECURITY_H
#define CNK_TRANSPORT_PEER_SECURITY_H

#include "node/transport/transport.h"

/* Chooses the channel, reads or draws the node's key, and reads the keyring. The node's peers must be known. It blocks. */
int cnk_transport_peer_security_open(cnk_transport *transport, chronik_error *err);
/* Writes transport->keyring durably. It blocks. Shard 0's thread. */
int cnk_transport_keyring_store(const cnk_transport *transport, chronik_error *err);
/* Returns whether the other nodes refuse this one, because the keyring has another key for it. Shard 0's thread. */
bool cnk_transport_key_is_lost(const cnk_transport *transport);

/* Gives the context for a connection on this channel, which is not clear text. Any thread. */
int cnk_transport_peer_tls_take(cnk_transport *transport, cnk_channel channel, bool dials, cnk_net_tls **ret_tls);
/* Returns the channel of an accepted connection that begins with these bytes. Any thread. */
cnk_channel cnk_transport_peer_channel_of(const cnk_transport *transport, cnk_text first);
/* Returns the name that a dialled node's certificate is asked for. */
const char *cnk_transport_peer_tls_host(cnk_channel channel, const char *host);

#endif
