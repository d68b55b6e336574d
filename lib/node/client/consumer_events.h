/* How far the program has read a consumer's events. No commit covers a record that it has not taken.
 *
 * A slot lists its unfinished events in the order of their delivery. The first one bounds the slot's commits. If the
 * program frees an event with records left, the slot moves back to them, and its later events give no more.
 *
 * For the thread that has the event, unless noted. */
#ifndef CNK_CLIENT_CONSUMER_EVENTS_H
#define CNK_CLIENT_CONSUMER_EVENTS_H

#include "node/client/consumer.h"

/* Makes the call an event of the slot, and moves the slot behind its records. The shard's thread, with the mutex. */
void cnk_client_event_deliver(client_call *call, client_slot *slot);
/* chronik_event_record for an event with a slot. */
int cnk_client_event_record(client_call *call, chronik_record *ret_record);
/* Takes the records before the offset; `records` false: it only passes offsets without any. Returns false if the program
 * must not get them. */
bool cnk_client_event_take(client_call *call, int64_t offset, bool records);
/* False: the event's records come again, or no transaction could commit their offsets. With the mutex. */
bool cnk_client_event_gives(const client_call *call);
/* Returns the slot's first offset that the program has not taken. Any thread, with the mutex. */
int64_t cnk_client_slot_untaken(client_slot *slot);
/* Takes all records at once. Returns false if the program must not get them. */
bool cnk_client_event_take_all(client_call *call);
/* The program frees the event. Returns true if the slot has moved back under a poll, which needs a wake. */
bool cnk_client_event_end(client_call *call);
/* Whether the program has taken records behind some that it has not. Any thread, with the mutex. */
bool cnk_client_slot_has_gap(client_slot *slot);

#endif
