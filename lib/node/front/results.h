/* The results of a pipe's transaction, on their way to its producer. A send for each record would cost a call and an
 * event, so the records of a topic are gathered into bundles. The pipe's thread. */
#ifndef CNK_FRONT_RESULTS_H
#define CNK_FRONT_RESULTS_H

#include <stdbool.h>

#include <chronik/producer.h>

enum { BUNDLES_MAX = 16 }; /* further topics take turns in the last one */

typedef struct results_bundle {
    char *topic;
    chronik_record *records;
    size_t count, capacity;
    size_t bytes;   /* at least those of their batch */
    char *contents; /* their keys, values and headers */
    size_t used;
} results_bundle;

typedef struct pipe_results {
    chronik_producer *producer;
    chronik_queue *sent; /* gets the events of the sends */
    size_t under_way;
    size_t bundle_bytes_max;
    size_t largest_bytes;  /* of the transaction's bundles with several records */
    bool has_sent;         /* in this transaction */
    chronik_error failure; /* of its first failed send; later results are dropped */
    size_t bundle_count;
    results_bundle bundles[BUNDLES_MAX];
} pipe_results;

/* Sets zeroed results up, for a producer that they borrow. Call cnk_front_results_end also after an error. */
int cnk_front_results_begin(pipe_results *results, chronik_producer *producer, chronik_error *why);
/* Frees all that the results hold. */
void cnk_front_results_end(pipe_results *results);

/* Copies the records. Returns 0, EINVAL or EINVALIDTOPIC. Any other error waits for cnk_front_results_store. */
int cnk_front_results_add(pipe_results *results, const char *topic, const chronik_record *records, size_t count,
                          chronik_error *why);
/* Sends the rest, waits for all sends, and begins the next transaction's results. Returns the first failure, which is
 * transient if another transaction may succeed. */
int cnk_front_results_store(pipe_results *results, chronik_error *why);

#endif
