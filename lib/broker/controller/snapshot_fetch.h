/* Fetches a range of a leader's entries with several questions under way, and gives them out in order. For the partition's shard. */
#ifndef CNK_CONTROLLER_SNAPSHOT_FETCH_H
#define CNK_CONTROLLER_SNAPSHOT_FETCH_H

#include "broker/shard/peers.h"
#include "storage/tier/tier.h"

#ifdef CNK_TEST_HOOKS
extern unsigned cnk_snapshot_shift; /* simulations make the sizes of a copy smaller by so many bits */
#else
#define cnk_snapshot_shift 0
#endif

#define CNK_SNAPSHOT_ANSWER_BYTES                                                                                      \
    ((UINT32_C(1) << 20) >> cnk_snapshot_shift) /* of payloads, unless one entry has more */
#define CNK_SNAPSHOT_QUESTIONS_MAX 8u

typedef struct cnk_snapshot_question {
    struct cnk_snapshot_fetch *fetch;
    cnk_cluster_call call;
    enum { CNK_QUESTION_WANTED, CNK_QUESTION_ASKED, CNK_QUESTION_ANSWERED } state;
    uint64_t first, last, asked_ns;
    cnk_writer answer;
} cnk_snapshot_question;

typedef struct cnk_snapshot_fetch { /* zeroed, but for the caller's part */
    /* the caller's */
    cnk_nodes *nodes;
    uint64_t stream;
    int32_t from;
    uint32_t term;
    uint64_t memory_bytes; /* for responses; one may exceed it */
    uint64_t fastest_ns;   /* the shortest time that the leader has taken to answer; kept up to date here */
    void (*answered)(struct cnk_snapshot_fetch *fetch); /* may free it */
    /* for the caller to read */
    int code;    /* not 0: the fetch has failed */
    bool broken; /* the connection has failed since the last entries came */
    /* its own */
    bool waits; /* for the next look */
    uint32_t broken_looks;
    uint64_t next, last;   /* indexes that no question has yet */
    uint64_t span;         /* of indexes that fill an answer; 0: unknown */
    uint32_t answer_bytes; /* that are asked for */
    unsigned window, head, count;
    cnk_snapshot_question questions[CNK_SNAPSHOT_QUESTIONS_MAX]; /* a ring, in the order of their ranges */
} cnk_snapshot_fetch;

/* Forgets all questions, and sets the range. It is empty if last < first. */
void cnk_controller_fetch_begin(cnk_snapshot_fetch *fetch, uint64_t first, uint64_t last);
void cnk_controller_fetch_ask(cnk_snapshot_fetch *fetch);  /* as many questions as may be under way */
void cnk_controller_fetch_look(cnk_snapshot_fetch *fetch); /* every CNK_RETRY_MS: failed questions may be asked again */
/* Appends the next answer's entries; *ret_next is the index behind them. EAGAIN: it has not come. EPROTO, ENOMEM. */
int cnk_controller_fetch_next(cnk_snapshot_fetch *fetch, cnk_tier_entries *entries, uint64_t *ret_next);
void cnk_controller_fetch_free(cnk_snapshot_fetch *fetch); /* no answer may come any more */

#endif
