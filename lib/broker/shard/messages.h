/* Sends signals and tours between the shards of a cluster's node. All loops run until the last shard has stopped, so a
 * tour always comes back. */
#ifndef CNK_SHARD_MESSAGES_H
#define CNK_SHARD_MESSAGES_H

#include "broker/shard/shard.h"

/* A signal has no data, and needs no memory. Equal ones that wait count as one. A stopping shard ignores them. */
typedef enum cnk_signal {
    CNK_SIGNAL_BULLETIN = 1,   /* to shard 0: a bulletin or a report is due (controller/bulletin.h) */
    CNK_SIGNAL_LED = 2,        /* to shard 0: a partition of a new topic has a leader */
    CNK_SIGNAL_READ_INDEX = 4, /* to shard 0: a shard waits for current metadata */
    CNK_SIGNAL_LEADERS = 8,    /* a partition has a new leader */
    CNK_SIGNAL_HAND_OVER = 16  /* the node is about to stop */
} cnk_signal;

/* Sends a signal to a shard. It never fails. Any thread. */
void cnk_shard_signal(cnk_shard *to, cnk_signal signal);
/* Sends a signal to all shards but `from`. */
void cnk_shard_signal_others(const cnk_shard *from, cnk_signal signal);

/* A tour visits shards one after the other, and comes back. Tours with the same route keep their order. */
typedef struct cnk_tour {
    void (*visit)(struct cnk_tour *tour, cnk_shard *shard); /* on that shard's thread; it may be stopping */
    void (*done)(struct cnk_tour *tour);                    /* at home. NULL: the tour is given to cnk_free */
    /* messages.c's */
    cnk_shard *home;
    size_t at, end;
    chronik_post post;
} cnk_tour;

/* Visits the shards from `first` to before `end`. `home` must not be stopping; its stop waits for the tour. */
void cnk_shard_tour(cnk_shard *home, cnk_tour *tour, size_t first, size_t end);

#endif
