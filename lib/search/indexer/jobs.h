/* The steps and jobs of a partition's turn. */
#ifndef CNK_INDEXER_JOBS_H
#define CNK_INDEXER_JOBS_H

#include "search/indexer/indexer.h"

void cnk_indexer_pace_begin(cnk_indexer *x);
void cnk_indexer_pace(cnk_indexer *x);
void cnk_indexer_wake(cnk_indexer *x); /* begins the next turn, unless one is under way */
/* The next step, also from inside of the one before. */
void cnk_indexer_then(cnk_indexer *x, void (*step)(cnk_indexer *x));
void cnk_indexer_job(cnk_indexer *x, unsigned lane, int64_t (*step)(chronik_job *job), void (*then)(cnk_indexer *x));
void cnk_indexer_go_on(cnk_indexer *x);                /* with the turn */
void cnk_indexer_part_end(cnk_indexer *x, bool again); /* again: it has another, after the others */
void cnk_indexer_part_failed(cnk_indexer *x);          /* it has another at the next look */
/* Reads this node's replica, without waiting. `done` follows, possibly from inside. Then comes cnk_service_scan_end. */
void cnk_indexer_fetch(const cnk_indexer *x, cnk_service_scan *fetch, const index_key *key, int64_t offset,
                       uint32_t bytes, void (*done)(cnk_service_scan *fetch));
void cnk_indexer_dedicate(cnk_indexer *x, bool dedicated); /* then it takes all processors, and never pauses */

#endif
