/* What a forwarded partition keeps in its LINK entries (L10). Any thread.
 *
 * Little-endian; the confirmed position stands in the entry's head.
 *     u8 version (1) · i64 lost · i64 unreported · i64 resent · text transactional id · receipt last confirmed
 *     · i64 end of the range in doubt · i64 its records · i64 its records that are left out · receipt of that range
 *     · only after a recovery from a backup: u32 recoveries · i64 end of the recovered backlog
 *     · only once it is known: u64 hash of the target's cluster id
 *     receipt: 16 bytes token · i64 producer id · i16 epoch · i32 partition · i64 offset · u64 nonce
 *
 * The annex follows the transactional id in its text, as ".~" and base64. A state that 0.1.3 has stored lacks it.
 *     u32 name · u32 topic · u32 receipts · i32 partition · i64 end · u64 written
 *     · i64 diverged end · u8 located · u8 schema ids · u64 directory · i64 end of the copied backlog
 *     · only if it is known: u32 origin · only for a lost tail, whose end above is 0: i64 its end
 *     · bytes of later releases, which are skipped
 * If `located` is 2, the diverged end is the moved end.
 *
 * Crash rule: EndTxn leaves only after the entry with its range in doubt is committed. So the target has committed no
 * record beyond that range, and the receipt tells whether it has committed the range. */
#ifndef CNK_LINK_FORWARD_STATE_H
#define CNK_LINK_FORWARD_STATE_H

#include "links/link/receipt.h"

enum { CNK_FORWARD_ID_MAX = 300 };

typedef struct cnk_forward_range {
    int64_t end; /* it begins at the confirmed position. 0: there is none */
    int64_t records, left_out;
    cnk_link_receipt receipt;
} cnk_forward_range;

/* Where the target has put the newest acknowledged batch (L18). */
typedef struct cnk_forward_tail {
    uint32_t name, topic; /* hashes of the topic's name and id; 0: the target has no ids */
    uint32_t receipts;    /* the same of the id of the topic with the last receipt */
    uint32_t origin;      /* the hash of the last record's origin; 0: unknown */
    int32_t partition;
    int64_t end;      /* 0: there is no tail */
    int64_t lost_end; /* takes the place of `end` while the target has diverged for want of this tail */
} cnk_forward_tail;

/* As `schema_ids`: under 0.1.6, an administrator has accepted the ids of this cluster's registry (L19). */
enum { CNK_FORWARD_IDS_ACCEPTED = 2 };

typedef struct cnk_forward_annex {
    bool present;
    cnk_forward_tail tail;
    uint64_t written;     /* a bit for each partition of the target that has got records, modulo 64 */
    int64_t diverged_end; /* the target has lost confirmed records below this offset; 0: it has not */
    bool located;         /* the confirmed position has gone back before them */
    int64_t moved_end;    /* another cluster may lack records below this offset; 0: it has all */
    uint8_t schema_ids;
    uint64_t directory; /* tells a single node's data directory from its copies; 0: unknown */
} cnk_forward_annex;

typedef struct cnk_forward_state {
    int64_t confirmed;
    int64_t lost, unreported;    /* offsets that were skipped or dropped; those of them that no flush has reported */
    int64_t resent;              /* records that the target may have twice: without a receipt, or recovered */
    char id[CNK_FORWARD_ID_MAX]; /* "chronik.EDGE.TOKEN"; empty if none is drawn */
    cnk_link_receipt last;       /* its token is zero if no range is confirmed yet */
    cnk_forward_range doubt;
    uint32_t recoveries;   /* from a backup, before this state was stored */
    int64_t recovered_end; /* the lost node may have sent the records below this offset */
    uint64_t cluster;      /* a hash of the id of the cluster in which the position holds; 0: any */
    cnk_forward_annex annex;
} cnk_forward_state;

/* Appends the state, which takes at most CNK_LOG_LINK_BYTES_MAX bytes. */
void cnk_forward_state_write(const cnk_forward_state *state, cnk_writer *out);
/* Reads a state. Returns 0, ECORRUPT, or EUNSUPPORTED for a later version. */
int cnk_forward_state_read(int64_t confirmed, const void *bytes, size_t len, cnk_forward_state *ret_state);
/* Returns the token at the end of the transactional id; zero if there is none. */
cnk_uuid cnk_forward_state_token(const cnk_forward_state *state);

#endif
