/* GET /_topics/{topic}/records: the call that read.c begins, and that read_poll.c or events.c answers. The call's shard. */
#ifndef CNK_GATEWAY_READ_H
#define CNK_GATEWAY_READ_H

#include "http/gateway/reader.h"
#include "http/gateway/readmit.h"

/* An idle reader looks this often for added partitions, and for changed ACLs. */
enum { CNK_GATEWAY_READ_TICK_MS = 1000 };
/* A partition without a leader usually has one after this time, so a shorter stall is not worth a failure. */
enum { CNK_GATEWAY_READ_STALL_MS = 3000 };
/* The server allows a read this long, besides a poll's `wait`. */
enum { CNK_GATEWAY_READ_MS = 30000 };

typedef struct cnk_gateway_read {
    cnk_gateway_reader reader;
    cnk_gateway_readmission readmission;
    cnk_writer out; /* a poll's records, or events that are not sent yet */
    struct {
        cnk_writer skipped, lost;
        uint64_t begun_ns, until_ns;
        uint32_t min;     /* 0: the request has none */
        uint32_t records; /* of all reads that have ended */
        bool has_waited;
    } poll;
    struct {
        uint64_t sent_ns;
        bool begun, full; /* the head is sent; the client has yet to take what is sent */
    } stream;
} cnk_gateway_read;

/* Answers with records as soon as there are some, and `poll.min` at least, or with fewer after `wait_ms` (N16). */
void cnk_gateway_poll_begin(cnk_gateway_read *read, uint32_t limit, int64_t wait_ms);
/* Answers with server-sent events until the client goes (N17). */
void cnk_gateway_events_begin(cnk_gateway_read *read);

#endif
