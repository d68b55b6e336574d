/* The caller's end of a forwarded call, for operations that hold one. forward.h has its functions. */
#ifndef CNK_REQUEST_FORWARD_CALL_H
#define CNK_REQUEST_FORWARD_CALL_H

#include "broker/shard/context.h"
#include "platform/base/mem.h"

typedef struct cnk_forward {
    /* asked; all of it is borrowed until `done` */
    const struct cnk_forward_row *row;
    const cnk_context *context;
    /* The topic and the partition. Each try looks them up, and sets `stream` and `leader`, the node that it asks. */
    cnk_route *route;
    const void *question;        /* args; each try encodes row->asked */
    void *answer;                /* args, for row->answered; may be the question if the tables share no member */
    const struct iovec *payload; /* records, sent without a copy; they count against the link's limit (E5) */
    size_t payload_count;
    /* For so long, a try that the leader refuses to start (E2) is sent again, even if the row does not repeat. */
    uint32_t refusals_ms;
    uint64_t deadline_ns;                   /* 0: the context's, or else CNK_FORWARD_TIMEOUT_MS from now */
    void (*done)(struct cnk_forward *call); /* once, never from inside a function of forward.h */
    /* answered */
    int error;
    int cause;      /* of the last failed try: ECLOSED, the leader's retriable answer, …; 0: none has failed */
    bool answered;  /* the error is the operation's own, and `answer` is filled in; its memory lasts until `_end` */
    bool uncertain; /* a try was sent and got no answer, so the operation may have run */
    struct iovec ret_payload; /* the answer's records, until `_end` */
    cnk_arena arena;          /* the answer's texts and arrays */
    /* forward.c's */
    struct cnk_forward_state *state;
} cnk_forward;

#endif
