/* The loop that readers and pipes share. A batch is the part of one poll's event that the program has received.
 *
 *     poll ─► records, one for each call ─► the event ends, or its time is over ─► commit ─► poll
 *
 * The handle's thread. */
#ifndef CNK_FRONT_READER_H
#define CNK_FRONT_READER_H

#include <time.h>

#include <chronik/chronik.h>

#include "node/front/status.h"

/* Settles the received records. Returns 0 if they are committed. Otherwise it fills `why`, and returns:
 *  - ETIMEDOUT: the outcome is open, and the call must be repeated.
 *  - another transient code: the group's last commit decides which records come again.
 *  - any other code: the handle has failed. */
typedef int reader_commit(chronik_reader *r, chronik_error *why);

struct chronik_reader {
    front_status status;
    chronik_consumer *consumer;
    reader_commit *commit;
    chronik_event *event;  /* of the batch, or NULL */
    uint64_t batch_end_ns; /* until then the event gives records; 0: it gives no more */
    uint64_t batch_ms;
    uint64_t join_due_ns; /* when a join is reported as slow; 0: the next poll begins one; UINT64_MAX: it is a member */
    time_t batch_second;  /* in which the batch began; -1 if it may end before that second does */
    bool must_commit;     /* before the next poll (F1) */
    chronik_message message;
    chronik_record record;
};

/* Sets a zeroed reader up. `why` must not be NULL. Call cnk_front_reader_end also after an error. */
int cnk_front_reader_begin(chronik_reader *r, chronik_node *node, const char *topic, const char *group,
                           const char *const *settings, chronik_error *why);
/* Frees all that the reader holds. */
void cnk_front_reader_end(chronik_reader *r);
/* Shortens the batches, so that they end well within this setting's number of milliseconds. */
void cnk_front_reader_limit(chronik_reader *r, const char *timeout_ms);
/* Makes the reader fail for good, and returns the code of `why`. */
int cnk_front_reader_fail(chronik_reader *r, const chronik_error *why, chronik_error *err);

#endif
