/* A consumer whose program runs in another process: what that process must know of its events, and the state from which
 * another server makes the consumer again. Any thread.
 *
 * The state is a le32 count, so many places, and then bytes that only this file reads. */
#ifndef CNK_CLIENT_CONSUMER_STATE_H
#define CNK_CLIENT_CONSUMER_STATE_H

#include "node/client/call.h"

/* Where the reading of a partition goes on. A consumer's places keep their order. */
typedef struct cnk_consumer_place {
    int64_t offset;    /* or CHRONIK_OFFSET_… */
    uint32_t epoch;    /* events of another one do not move it */
    uint32_t is_moved; /* by the program's process, beyond what the server knew */
} cnk_consumer_place;

typedef enum cnk_event_hold { CNK_EVENT_LOOSE, CNK_EVENT_HAS_RECORDS, CNK_EVENT_HAS_JOBS } cnk_event_hold;

/* What ties a poll's event to its consumer. */
typedef struct cnk_event_tie {
    cnk_event_hold hold;
    uint32_t place, epoch;
    int64_t next; /* the first offset that the program has not taken */
} cnk_event_tie;

/* Appends the consumer's state. */
void cnk_client_consumer_export(chronik_consumer *c, cnk_writer *to);
/* Gives a new consumer such a state. A member loses its partitions unless it reclaims them. Returns 0, EPROTO or ENOMEM. */
int cnk_client_consumer_import(chronik_consumer *c, cnk_reader *from);

/* Describes an event of which nothing is taken yet. */
cnk_event_tie cnk_client_event_tie(const chronik_event *event);
/* Returns whether an event with records gives no more. */
bool cnk_client_event_is_withdrawn(const chronik_event *event);
/* Notes that the program has taken the offsets before `offset`. If the event was withdrawn meanwhile, the transaction
 * of the consumer's producer cannot commit. */
void cnk_client_event_was_taken(chronik_event *event, int64_t offset, bool has_records);

#endif
