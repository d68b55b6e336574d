/* A share group's producer and members, for sim_share and sim_cluster. They use the broker's operations at any place:
 * a shard of a single node, or a node of a cluster. Checked:
 *  - a fetch never gets a record whose ACCEPT or REJECT was answered before it began;
 *  - an answer holds the produced record of each acquired offset, within the fetch's limits;
 *  - a count that was committed first is never told again, and none exceeds the limit;
 *  - on a single node: a lock excludes others and lasts its time, and so does a delay;
 *  - in the end every record is accepted or in the dead letters; after a reset, all come again.
 * In the second half of each million seeds, the group is ordered: see order_model.h. */
#ifndef SIM_QUEUE_MODEL_H
#define SIM_QUEUE_MODEL_H

#include "broker/core/broker.h"
#include "platform/base/rng.h"

typedef struct queue_host {
    void *self;
    bool cluster;
    int places;
    cnk_shard *(*shard)(void *self, int place); /* NULL: it takes no operation at present */
    bool (*alive)(void *self, int place);       /* false: its answers are never heard */
    void (*on)(void *self, int place, void (*run)(void *arg), void *arg);
    bool (*pass)(void *self); /* lets a few milliseconds pass. False: the run has failed */
    void (*wrong)(void *self, const char *what);
    int64_t (*now_ms)(void *self, int place); /* its clock, also while it stands still. -1: it is down */
} queue_host;

typedef struct queue_model queue_model;

extern struct queue_totals { unsigned long long delivered, again, letters, retried, skipped; } queue_totals;

queue_model *queue_model_new(const queue_host *host, uint64_t seed, bool trace);
void queue_model_free(queue_model *m); /* NULL-safe */
void queue_model_options(cnk_broker_options *options);

void queue_model_step(queue_model *m);
void queue_model_rest(queue_model *m, bool rests);    /* members ask for nothing, so records pile up */
void queue_model_fetch_at(queue_model *m, int place); /* an idle member asks there at once */
void queue_model_lost(queue_model *m, int place);     /* its broker has been freed */
void queue_model_finish(queue_model *m);              /* nothing fails from now on; does its own steps */

#endif
