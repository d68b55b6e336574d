/* How a connection between two nodes is protected. Pure.
 *
 * Each node has chosen a channel, and names it in its greeting, with the fingerprint of its key. A connection is used only if
 * it has the channel that follows from both choices:
 *
 *     the other node             the channel
 *     has chosen the same        that one
 *     has chosen another         keys; so a rolling restart can change the choice
 *     names no key (0.1.6)       clear text or certificates, as that release does, until the cluster has recorded its keys
 *
 * The proofs of the secret cover both greetings, and a handshake must show the key that the greeting names. So the proofs
 * cover the TLS session, and a machine on the way can neither end it nor force clear text. */
#ifndef CNK_CLUSTER_CHANNEL_H
#define CNK_CLUSTER_CHANNEL_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"

/* Nodes exchange these numbers. */
typedef enum cnk_channel {
    CNK_CHANNEL_CLEAR,       /* clear text */
    CNK_CHANNEL_KEYS,        /* TLS with the keys that the nodes have drawn */
    CNK_CHANNEL_CERTIFICATES /* TLS with the operator's certificates */
} cnk_channel;

/* A node's statement about itself. */
typedef struct cnk_peer_claim {
    cnk_uuid key; /* the fingerprint; zero: the node names none, and the rest is zero too */
    cnk_channel choice;
    bool has_keyring; /* its cluster has recorded the keys of all nodes */
} cnk_peer_claim;

/* A connection, as its owner knows it. */
typedef struct cnk_protection {
    cnk_channel channel;
    cnk_uuid shown; /* with keys: the fingerprint that the other side has proved in the handshake */
} cnk_protection;

/* Returns whether the node names a key. */
static inline bool cnk_peer_claim_has_key(const cnk_peer_claim *claim) { return !cnk_uuid_is_zero(&claim->key); }

/* Appends a claim that has a key: 16 fingerprint · u8 choice · u8 1 with a keyring. Else it appends nothing. */
void cnk_peer_claim_write(const cnk_peer_claim *claim, cnk_writer *w);
/* Reads a claim, or returns zeros at the reader's end. Invalid bytes fail the reader. */
cnk_peer_claim cnk_peer_claim_read(cnk_reader *r);

/* Returns the channel on which `dialler` has to dial `listener`. */
cnk_channel cnk_channel_agreed(const cnk_peer_claim *dialler, const cnk_peer_claim *listener);
/* Returns the channel to try after a connection has ended before the other node's greeting. */
cnk_channel cnk_channel_after_silence(const cnk_peer_claim *own, cnk_channel tried);
/* Returns whether this node may use the connection. It does not look whether the other node's key is recorded. */
bool cnk_channel_fits(const cnk_peer_claim *own, const cnk_peer_claim *its, const cnk_protection *protection,
                      bool dialled);
/* Returns whether only one of two nodes with keys has chosen certificates. */
bool cnk_channel_lacks_certificate(const cnk_peer_claim *own, const cnk_peer_claim *its);
/* Decides like cnk_channel_fits, for a node that looks for its cluster. Where a node has chosen certificates, the other needs one too. */
bool cnk_channel_fits_first_contact(const cnk_peer_claim *own, const cnk_peer_claim *its,
                                    const cnk_protection *protection, bool dialled);

#endif
