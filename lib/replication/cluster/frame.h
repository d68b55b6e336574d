/* Frames between nodes. Little-endian:
 *
 *   0 u32 length of what follows · 4 u8 type · 5 u8 flags (0) · 6 u16 items · 8 u32 bytes of the head · 12 u32 CRC-32C of bytes 0 to 11 and
 *   of the head · 16 head · payloads, each under the CRC that its row has
 *
 *   HELLO    u16 version · u8 class · u8 1 for a pair of shards, else 0 · 16 cluster · i32 node · 16 directory · i32 the node that is meant
 *            · where the sender is reached, as in found.h · 16 random
 *            · for a pair, first of the sender and then of the receiver: u8 shard · u8 shards · u64 incarnation
 *            · else: u64 the sender's incarnation
 *            · the sender's claim (channel.h), which 0.1.6 lacks
 *   WELCOME  u16 version · u8 7, the bits that 0.1.6 requires · u8 its shards − 1 · i32 node · 16 directory
 *            · 16 random · u64 incarnation · the claim
 *            The answer, also where it is none; who sends it takes what comes, or closes
 *   PROOF    u8 refuses (1: what the other node has proved is wrong, or missing; 2: its directory is dismissed; 3: another process
 *            runs on a copy of it; 4: its key is not recorded) · proofs (proof.h)
 *   RAFT     messages, each: u64 stream · u8 type · u8 flags · u16 zero · u32 term · u64 index · u64 commit · u64 hint · u32 log term ·
 *            u32 round · u32 entries, each: u32 term · u16 kind · u16 zero · u32 count · i64 base offset · i64 greatest timestamp ·
 *            16 aux · u32 length · u32 CRC. chronik/raft.h, replica/diverge.c and replica/notices.c say what the fields mean
 *   CALL     u32 id · u16 kind · u16 zero · question        ANSWER  u32 id · i32 code · answer
 *   LED      u64 stream · i32 epoch (-2: the sender does not lead) · u8 replicas that are out of sync, each: i32 node
 *            A last node below 0 is the complement of the node whose query replica is in sync.
 *   BEAT     u64 version of the metadata · u8 state of the disk · u16 level · u64 incarnation, random · u64 how far the log is durable
 *            · u64 the same, as the receiver's last incarnation said it · u8 headroom of a full disk · u32 release · i64 free bytes
 *            · u64 size of the disk · u8 bits (1: it has an object store; 2: it lacks the cluster's; 4, 8, 16: CNK_DOUBT_…; 32: its disk is unwritable;
 *              64: always set, for 0.1.6; 128: it accepts no clients yet) · 16 id of its store
 *            · u64 how far the sender vouches for its log (0: not at all) · u64 the receiver's incarnation, as the sender knows it
 *            · u64 how far the receiver has last vouched in an earlier one
 *            · once it has any: the options that guard the sender (guards.c)
 *            · u32 ms of its fsyncs · u32 ms of its pauses · i64 its Unix time in ms · u64 bytes that it can reclaim
 *            · u8 1 if it stops in order; 0.1.6 neither sends nor reads this byte
 *   FOUND    found.c                                        from a node that has no cluster yet; answered by the same
 *
 * After its greeting, the link `calls` has only these. Their payloads are record batches, which have their own CRCs.
 *
 *   REQUEST  u64 id · u16 kind · u16 zero · question · payload      RESPONSE  u64 id · i32 code · answer · payload
 *   CANCEL   u64 id · u32 zero; a RESPONSE still follows            ALIVE     12 zeros; the beat of both ends
 *
 * From and to are known from HELLO. */
#ifndef CNK_CLUSTER_FRAME_H
#define CNK_CLUSTER_FRAME_H

#include "platform/base/bytes.h"
#include "replication/cluster/cluster.h"

enum {
    CNK_FRAME_HELLO = 1,
    CNK_FRAME_WELCOME,
    CNK_FRAME_RAFT,
    CNK_FRAME_CALL,
    CNK_FRAME_ANSWER,
    CNK_FRAME_LED,
    CNK_FRAME_BEAT,
    CNK_FRAME_FOUND,
    CNK_FRAME_PROOF,
    CNK_FRAME_REQUEST,
    CNK_FRAME_RESPONSE,
    CNK_FRAME_CANCEL,
    CNK_FRAME_ALIVE
};
#define CNK_FRAME_VERSION 1u
#define CNK_FRAME_WELCOME_BITS 7u /* its groups may sleep; it wants PROOFs; it has the link `calls` */
#define CNK_FRAME_SHARDS_SHIFT 8
#define CNK_FRAME_DISMISSED 2u /* in PROOF */
#define CNK_FRAME_TWIN 3u
#define CNK_FRAME_UNKNOWN_KEY 4u
#define CNK_FRAME_HAS_STORE 1u /* in BEAT */
#define CNK_FRAME_UNWRITABLE 32u
#define CNK_FRAME_KNOWS_RETENTION_GROUP 64u
#define CNK_FRAME_STARTING 128u
#define CNK_FRAME_LACKS_STORE 2u
#define CNK_FRAME_HEADER_BYTES 16u
#define CNK_FRAME_MESSAGE_BYTES 52u
#define CNK_FRAME_ROW_BYTES 52u
#define CNK_FRAME_CALL_BYTES 12u /* before the question or the answer */

typedef struct cnk_frame {
    uint8_t type;
    uint16_t items;
    cnk_reader head, payload;
    size_t len; /* of the whole frame */
} cnk_frame;

/* Reserves room for the header at the start of an empty, growing writer. */
void cnk_frame_begin(cnk_writer *w);
/* Fills in the header and its CRC. `payload` counts the bytes that are sent behind the writer's. */
void cnk_frame_end(cnk_writer *w, uint8_t type, uint16_t items, size_t payload);
/* Parses a frame in place, and checks its head's CRC. Returns 0, EPROTO, or EAGAIN if *ret_len bytes are needed. */
int cnk_frame_read(const uint8_t *p, size_t len, cnk_frame *ret_frame, size_t *ret_len);

/* Appends a Raft message without the rows of its entries. */
void cnk_frame_message_write(cnk_writer *w, uint64_t stream, const chronik_raft_message *message);
/* Appends the row that describes an entry, with its payload's length and CRC. */
void cnk_frame_row_write(cnk_writer *w, const cnk_wal_place *place);
/* Reads a Raft message without its entries, `from` and `to`, and returns its stream. The caller checks the reader. */
uint64_t cnk_frame_message_read(cnk_reader *r, chronik_raft_message *ret_message);
/* Reads the row of the entry at `index`, which borrows the next bytes of `payload`. It does not check their CRC.
 * Returns 0 or EPROTO. */
int cnk_frame_row_read(cnk_reader *r, cnk_reader *payload, uint64_t index, cnk_replica_entry *ret_entry);

#endif
