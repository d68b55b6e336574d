/* What this node says in a greeting; greet.c has the order, and hears the other one. */
#include "replication/cluster/internal.h"

static void write_random(const cnk_peer_link *l, cnk_writer *w) {
    const chronik_io *io = l->cluster->options.io;
    uint8_t random[16];
    io->entropy(io->entropy_self, random, sizeof random);
    cnk_write_bytes(w, random, sizeof random);
}

void cnk_greet_remember(cnk_peer_link *l, const uint8_t *greeting, size_t len) {
    cnk_write_le32(&l->said, (uint32_t)len);
    cnk_write_bytes(&l->said, greeting, len);
}

/* Each greeting ends with the claim. */
static void end_greeting(cnk_peer_link *l, cnk_writer *frame) {
    const cnk_peer_claim own = cnk_cluster_own_claim(l->cluster);
    cnk_peer_claim_write(&own, frame);

    if (frame->error == 0)
        cnk_greet_remember(l, frame->data + CNK_FRAME_HEADER_BYTES, frame->len - CNK_FRAME_HEADER_BYTES);
}

static void write_shard(cnk_writer *w, cnk_range range, uint64_t incarnation) {
    cnk_write_u8(w, range.shard);
    cnk_write_u8(w, range.shards);
    cnk_write_le64(w, incarnation);
}

void cnk_greet_hello(cnk_peer_link *l, cnk_writer *w) {
    const cnk_cluster_options *o = &l->cluster->options;
    cnk_write_le16(w, CNK_FRAME_VERSION);
    cnk_write_u8(w, (uint8_t)l->class_);
    cnk_write_u8(w, l->peer->of != NULL);
    cnk_write_uuid(w, &o->cluster_id);
    cnk_write_le32(w, (uint32_t)o->self.node);
    cnk_write_uuid(w, &o->self.directory);
    cnk_write_le32(w, (uint32_t)l->peer->who.node);
    cnk_stranger_write(&o->at, w);
    write_random(l, w);
    if (l->peer->of) {
        write_shard(w, o->range, l->cluster->incarnation);
        write_shard(w, l->peer->range, l->peer->incarnation);
    } else {
        cnk_write_le64(w, l->cluster->incarnation);
    }
    end_greeting(l, w);
}

void cnk_greet_welcome(cnk_peer_link *l, cnk_writer *w) {
    const cnk_cluster_options *o = &l->cluster->options;
    const unsigned shards = (o->range.shards - 1u) << CNK_FRAME_SHARDS_SHIFT;
    cnk_write_le16(w, CNK_FRAME_VERSION);
    cnk_write_le16(w, (uint16_t)(CNK_FRAME_WELCOME_BITS | shards));
    cnk_write_le32(w, (uint32_t)o->self.node);
    cnk_write_uuid(w, &o->self.directory);
    write_random(l, w);
    cnk_write_le64(w, l->cluster->incarnation);
    end_greeting(l, w);
}

const char *cnk_greet_part(bool dials) { return dials ? "dials" : "listens"; }
cnk_text cnk_greet_said(const cnk_peer_link *l) { return (cnk_text){(const char *)l->said.data, l->said.len}; }

void cnk_greet_answer(cnk_peer_link *l, cnk_writer *w) {
    cnk_write_bytes(w, l->said.data, l->said.len);
    l->said.len = 0;
}

void cnk_greet_proof(cnk_peer_link *l, cnk_writer *w) {
    cnk_proofs own = {0};
    if ((!l->refuses || l->ends) && l->said.error == 0)
        cnk_proofs_make(&l->cluster->options.secrets, cnk_greet_part(l->dialled), cnk_greet_said(l), &own);
    cnk_write_u8(w, l->ends ? l->ends : l->refuses);
    cnk_proofs_write(w, &own);
    if (!l->dialled) cnk_writer_free(&l->said);
}
