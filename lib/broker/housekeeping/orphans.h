/* Deletes a partition's orphans: objects that were uploaded and never recorded. */
#ifndef CNK_HOUSEKEEPING_ORPHANS_H
#define CNK_HOUSEKEEPING_ORPHANS_H

#include "replication/replica/manifest.h"

/* Keys that a sweep takes from one listing. They are many, since a store that is a directory reads all its names for each listing. */
#ifdef CNK_TEST_HOOKS
#define CNK_SWEEP_KEYS 7u
#else
#define CNK_SWEEP_KEYS 65536u
#endif

typedef struct cnk_orphans cnk_orphans;

/* Begins a sweep with a copy of the list. The caller leads, and has committed an entry in `term`. Its log begins at
 * `start_offset`. Objects that were written at `before_ms` or later stay. NULL: no memory. */
cnk_orphans *cnk_housekeeping_orphans_new(const cnk_manifest *manifest, uint32_t term, int64_t start_offset,
                                          int64_t before_ms);
/* Lets the sweep also delete the splits of the search index, for a topic that is not searchable. */
void cnk_housekeeping_orphans_add_splits(cnk_orphans *orphans);
/* Sweeps the next keys. Blocks; any thread. 1: there are more; 0: that was all. An error ends the sweep. */
int cnk_housekeeping_orphans_step(cnk_orphans *orphans, const chronik_store_ops *store, void *store_self,
                                  chronik_error *err);
/* Returns how many objects the sweep has deleted so far. */
size_t cnk_housekeeping_orphans_deleted(const cnk_orphans *orphans);
/* Frees a sweep, finished or not. NULL-safe. */
void cnk_housekeeping_orphans_free(cnk_orphans *orphans);

#endif
