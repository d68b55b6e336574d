/* See channel.h. */
#include "replication/cluster/channel.h"

void cnk_peer_claim_write(const cnk_peer_claim *claim, cnk_writer *w) {
    if (!cnk_peer_claim_has_key(claim)) return;

    cnk_write_uuid(w, &claim->key);
    cnk_write_u8(w, (uint8_t)claim->choice);
    cnk_write_u8(w, claim->has_keyring);
}

cnk_peer_claim cnk_peer_claim_read(cnk_reader *r) {
    const cnk_peer_claim none = {.choice = CNK_CHANNEL_CLEAR};
    if (cnk_reader_left(r) == 0) return none;

    cnk_peer_claim claim = {.key = cnk_read_uuid(r)};
    const uint8_t choice = cnk_read_u8(r);
    claim.has_keyring = cnk_read_u8(r) != 0;
    if (choice > CNK_CHANNEL_CERTIFICATES || !cnk_peer_claim_has_key(&claim)) cnk_reader_fail(r);
    if (r->error != 0) return none;

    claim.choice = (cnk_channel)choice;
    return claim;
}

/* A node with certificates gives them up only for keys that are recorded. */
cnk_channel cnk_channel_agreed(const cnk_peer_claim *dialler, const cnk_peer_claim *listener) {
    const bool has_certificates = dialler->choice == CNK_CHANNEL_CERTIFICATES;
    if (!cnk_peer_claim_has_key(dialler)) return CNK_CHANNEL_CLEAR;
    if (!cnk_peer_claim_has_key(listener) && !dialler->has_keyring)
        return has_certificates ? CNK_CHANNEL_CERTIFICATES : CNK_CHANNEL_CLEAR;

    if (dialler->choice == listener->choice || (has_certificates && !dialler->has_keyring)) return dialler->choice;
    return CNK_CHANNEL_KEYS;
}

/* 0.1.6 hangs up on a handshake with keys, and a node without certificates fails one with certificates. */
cnk_channel cnk_channel_after_silence(const cnk_peer_claim *own, cnk_channel tried) {
    if (tried != own->choice) return own->choice;
    if (tried == CNK_CHANNEL_KEYS && !own->has_keyring) return CNK_CHANNEL_CLEAR;
    if (tried == CNK_CHANNEL_CERTIFICATES && own->has_keyring) return CNK_CHANNEL_KEYS;
    return tried;
}

/* The two nodes may not learn of the keyring at the same time, so the listener goes by its own knowledge. */
static bool is_accepted(const cnk_peer_claim *own, const cnk_peer_claim *its, cnk_channel channel) {
    const bool both_chose = own->choice == channel && its->choice == channel;
    if (channel == CNK_CHANNEL_KEYS) return both_chose || own->choice != its->choice;
    if (channel == CNK_CHANNEL_CERTIFICATES) return own->choice == channel || !own->has_keyring;

    return both_chose || (!cnk_peer_claim_has_key(its) && !own->has_keyring);
}

bool cnk_channel_fits(const cnk_peer_claim *own, const cnk_peer_claim *its, const cnk_protection *protection,
                      bool dialled) {
    const bool shows_key = cnk_peer_claim_has_key(its) && cnk_uuid_equal(&its->key, &protection->shown);
    if (protection->channel == CNK_CHANNEL_KEYS && !shows_key) return false;

    return dialled ? protection->channel == cnk_channel_agreed(own, its) : is_accepted(own, its, protection->channel);
}

bool cnk_channel_lacks_certificate(const cnk_peer_claim *own, const cnk_peer_claim *its) {
    return cnk_peer_claim_has_key(its) &&
           (own->choice == CNK_CHANNEL_CERTIFICATES) != (its->choice == CNK_CHANNEL_CERTIFICATES);
}

bool cnk_channel_fits_first_contact(const cnk_peer_claim *own, const cnk_peer_claim *its,
                                    const cnk_protection *protection, bool dialled) {
    return !cnk_channel_lacks_certificate(own, its) && cnk_channel_fits(own, its, protection, dialled);
}
