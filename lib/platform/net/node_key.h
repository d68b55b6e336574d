/* A node's own key, with which it speaks TLS to other nodes. Such a handshake accepts any certificate, and only proves that
 * the other side has that certificate's key. The caller decides by the fingerprint. */
#ifndef CNK_NET_NODE_KEY_H
#define CNK_NET_NODE_KEY_H

#include "platform/base/uuid.h"
#include "platform/net/certificates.h"

/* The server name that a node sends when it dials with its key. */
#define CNK_NODE_KEY_HOST "node-key.chronik.invalid"

typedef struct cnk_node_key cnk_node_key;

/* Reads the key in the data directory. If the file is missing, it draws a key and writes it durably. It blocks, and
 * borrows `conf`. Returns ECORRUPT with the remedy, ENOMEM, or the error of the file. */
int cnk_node_key_open(const chronik_io *io, const cnk_conf *conf, chronik_error *err, cnk_node_key **ret_key);
/* Checks the key in a data directory against its certificate, and changes nothing. A missing file is no error. It blocks, and
 * has the errors of cnk_node_key_open. */
int cnk_node_key_check(const chronik_io *io, const char *dir, chronik_error *err);
/* Frees the key. A context that was taken lives on until it is dropped. NULL-safe. */
void cnk_node_key_close(cnk_node_key *key);
/* Returns the fingerprint of the key's certificate. Any thread. */
cnk_uuid cnk_node_key_fingerprint(const cnk_node_key *key);
/* Gives a reference to the context that dials, or to the one that accepts. The first call makes it, so a node that speaks
 * no TLS loads no library for it. Any thread. */
int cnk_node_key_take(cnk_node_key *key, bool dials, chronik_error *err, cnk_net_tls **ret_tls);
/* Returns whether the first bytes of a TLS connection ask for CNK_NODE_KEY_HOST. */
bool cnk_node_key_is_asked(cnk_text first);

#endif
