/* found: how a cluster begins. Everybody is needed: the nodes that the list names must all be there, and all be fresh.
 *
 *   FRESH ──► AGREED ──► BEGUN
 *
 * The node with the smallest directory id proposes a number, a cluster id, node ids and directories. Each node writes the proposal down,
 * durably, before it says so. Once all have agreed to the same one, whoever learns of it writes down that the cluster has begun, and tells the
 * others. One that has not begun takes a proposal with a higher number, never with a lower one: so a disk that is replaced meanwhile neither
 * stops the founding nor makes a second cluster. Nor does the old disk that is put back, as long as that takes longer than an answer counts.
 *
 * Pure: what is heard goes in, what is to be written down comes out. */
#ifndef CNK_CLUSTER_FOUND_H
#define CNK_CLUSTER_FOUND_H

#include "platform/base/bytes.h"
#include "platform/base/uuid.h"
#include "replication/cluster/channel.h"
#include "replication/cluster/proof.h"
#include "replication/replica/replica.h"

typedef enum cnk_found_stage { CNK_FOUND_FRESH, CNK_FOUND_AGREED, CNK_FOUND_BEGUN } cnk_found_stage;

typedef struct cnk_founding { /* what a node has written down */
    cnk_found_stage stage;
    uint64_t number;
    cnk_uuid cluster_id;
    cnk_voters nodes;
    bool proofs;     /* nodes prove their identity (proof.h), or are refused */
    cnk_uuid secret; /* drawn by the founding; zero: none, or this node is not told */
} cnk_founding;

typedef struct cnk_stranger { /* a node that waits to be let in: with an empty directory, or with a new key */
    cnk_voter who;
    char host[256]; /* where it is reached */
    uint16_t kafka, wal, raft;
    uint64_t disk_bytes, free_bytes; /* no disk: unknown, as for a relayed stranger */
    /* The receiver sets the rest. */
    cnk_uuid key;      /* its fingerprint; zero: it names none, or the cluster records none */
    bool proven;       /* it has proved cluster.secret */
    bool relayed;      /* it has asked another node, not this one */
    uint8_t role;      /* a cnk_node_role */
    uint64_t since_ns; /* this directory's first question */
} cnk_stranger;

/* Appends the stranger's host and its three ports. */
void cnk_stranger_write(const cnk_stranger *at, cnk_writer *w);
/* Reads host and ports into a zeroed stranger. Invalid bytes fail the reader. */
void cnk_stranger_read(cnk_reader *r, cnk_stranger *ret_at);
/* Appends a stranger for another node than the one that it asked: i32 node · 16 directory · u8 bits (1: proven; 2: it has
 * a key) · u8 role · host and ports · 16 its key, if it has one. */
void cnk_stranger_relay_write(const cnk_stranger *stranger, cnk_writer *w);
/* Reads such a stranger, and marks it as relayed. Returns 0 or EPROTO. */
int cnk_stranger_relay_read(cnk_reader *r, cnk_stranger *ret_stranger);

#define CNK_FOUND_ALWAYS                                                                                               \
    (1u | 64u | 128u)          /* 0.1.6 reads them: the node knows proofs and shards, and the cluster allows shards */
#define CNK_FOUND_PROOFS 2u    /* `proofs` of the founding */
#define CNK_FOUND_REFUSES 4u   /* the question came without a right proof */
#define CNK_FOUND_ROLE_SHIFT 4 /* two bits: the asker's role */

typedef struct cnk_found_say {
    cnk_uuid directory; /* the speaker's */
    cnk_founding founding;
    /* A node's id, plus 1. In a question, it is the id that the asker's list gives it; 0: it has not found itself there
     * yet. In an answer, it is the id of an asker that did not found the cluster; 0: it has none. */
    uint32_t place;
    cnk_stranger stranger; /* the asker's, if it has a place: all but `who` */
    uint8_t bits;
    cnk_uuid nonce; /* the asker's random number, which the answer's proofs cover */
    cnk_uuid key;   /* the key of the asker's directory; zero: it has none */
    cnk_proofs proofs;
    cnk_peer_claim claim; /* the speaker's */
    bool binds_key; /* the channel is CNK_CHANNEL_KEYS, so the proofs cover the claim. Each side sets it for itself */
} cnk_found_say;

typedef struct cnk_found_place { /* one of the list, in its order */
    int32_t id;                  /* that the node there gets */
    bool heard;                  /* the node has answered a moment ago */
    cnk_found_say says;
    bool absent; /* the last try to connect has failed */
} cnk_found_place;

typedef enum cnk_found_why {
    CNK_FOUND_GOES_ON,
    CNK_FOUND_WAITS,     /* for *ret_place */
    CNK_FOUND_ELSEWHERE, /* the cluster has begun without this directory */
    CNK_FOUND_NOT_LISTED,
    CNK_FOUND_TWICE,  /* two places lead to the same node: *ret_place */
    CNK_FOUND_EXPECTS /* no node of the expected cluster answers */
} cnk_found_why;

/* Decides the next step of the founding from the places' answers. `self`: this node's directory. `spare`: a fresh id.
 * True: *ret_next has to be written down, and then said. */
bool cnk_found_step(const cnk_uuid *self, const cnk_founding *now, const cnk_found_place *places, size_t count,
                    const cnk_uuid *spare, cnk_founding *ret_next, cnk_found_why *ret_why, size_t *ret_place);
/* Chooses the places for cnk_found_step: the first `founders`, and later ones that have begun. Unless `expected` is zero, only that
 * cluster is joined, and none is founded. A step may follow only after GOES_ON; else the result is WAITS or EXPECTS. */
cnk_found_why cnk_found_select(const cnk_found_place *places, size_t count, size_t founders, const cnk_uuid *expected,
                               cnk_found_place *ret_places, size_t *ret_count, size_t *ret_place);
/* Returns whether the directory is one of the founders, and then gives its node's id. */
bool cnk_founding_has(const cnk_founding *founding, const cnk_uuid *directory, int32_t *ret_id);

/* Sets the proofs of `say`, which cover its other members and the question's nonce. `asks` tells whether it is the
 * question or the answer. */
void cnk_found_prove(cnk_found_say *say, const cnk_secrets *secrets, bool asks, const cnk_uuid *nonce);
/* Returns whether `say` has a right proof, as cnk_found_prove makes it. */
bool cnk_found_proves(const cnk_found_say *say, const cnk_secrets *secrets, bool asks, const cnk_uuid *nonce);

/* Appends a question or an answer: u8 stage · 16 directory · u64 number · 16 cluster · u8 nodes, each: i32 id · 16
 * directory · u32 place · u16 host length · host · u16 Kafka's, WAL, Raft port · u8 bits · 16 nonce · 16 key · 16
 * secret · proofs (proof.h) · u64 size of the asker's disk · u64 its free bytes · claim (channel.h). It ends before the bits if those
 * are 0, and before the disk if neither that nor a claim follows. The proofs leave the disk out. */
void cnk_found_write(const cnk_found_say *say, cnk_writer *w);
/* Reads a question or an answer, and does not check its proofs. Returns 0 or EPROTO. */
int cnk_found_read(cnk_reader *r, cnk_found_say *ret_say);

#endif
