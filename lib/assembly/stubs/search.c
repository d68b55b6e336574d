/* Stands in for searches, the indexer and Elasticsearch's API, after `configure --without-search`. Nobody reads or deletes the
 * splits that a full build has left. */
#include "assembly/stubs/refuse.h"
#include "search/elastic/routes.h"
#include "search/indexer/copy_send.h"
#include "search/indexer/erase.h"
#include "search/indexer/lookup.h"
#include "search/query/query.h"
#include "search/query/scatter.h"
#include "search/query/cache.h"

/* ---- HTTP, and chronik_search --------------------------------------------------------------------------------------- */

/* Any other path may name an index. */
const cnk_api_table cnk_elastic_routes = CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("*", SEARCH)});
const cnk_api_table cnk_elastic_lenient_routes = CNK_ABSENT_NO_ROUTES;
const cnk_api_table cnk_elastic_bulk_routes = CNK_ABSENT_NO_ROUTES;

/* ---- other nodes ---------------------------------------------------------------------------------------------------- */

/* The node that asks then searches its own replica, or reports the partition as failed. */
int cnk_query_serve_peer(cnk_query_service *service, const cnk_asked *asked, cnk_reader question) {
    return (void)service, (void)asked, (void)question, CHRONIK_EUNSUPPORTED;
}

bool cnk_indexer_is_copy_question(cnk_reader question) { return (void)question, false; }
int cnk_indexer_copy_serve(cnk_indexer *x, const cnk_asked *asked, cnk_reader question) {
    return (void)x, (void)asked, (void)question, CHRONIK_EUNSUPPORTED;
}

/* ---- the node ------------------------------------------------------------------------------------------------------- */

void cnk_query_service_init(cnk_query_service *service, cnk_runtime *rt) { service->rt = rt; }
void cnk_query_service_size(cnk_query_service *service, size_t processors) { (void)service, (void)processors; }
void cnk_query_caches_drop(cnk_query_service *service) { (void)service; }
void cnk_query_metrics_put(const cnk_query_service *all, cnk_writer *w) { (void)all, (void)w; }

int cnk_indexer_open(cnk_runtime *rt, size_t descriptors, cnk_indexer **ret_indexer) {
    *ret_indexer = NULL;
    return (void)rt, (void)descriptors, 0;
}
void cnk_indexer_changed(cnk_indexer *x) { (void)x; }
void cnk_indexer_stop(cnk_indexer *x) { (void)x; }
void cnk_indexer_free(cnk_indexer *x) { (void)x; }

/* An erasure reports every file that a full build has left. */
uint64_t cnk_indexer_erase_begin(cnk_indexer *x) { return (void)x, UINT64_MAX; }
uint64_t cnk_indexer_erase_advance(cnk_indexer *x) { return (void)x, 0; }
size_t cnk_indexer_erase_strays(const cnk_indexer *x, const cnk_map *numbers) { return (void)x, numbers->count; }
void cnk_indexer_erase_end(cnk_indexer *x) { (void)x; }

uint64_t cnk_indexer_unindexed(const cnk_indexer *x, const index_key *key, cnk_offsets within) {
    return (void)x, (void)key, within.to > within.from ? (uint64_t)(within.to - within.from) : 0;
}

/* ---- SQL: no split covers an offset, so statements scan ------------------------------------------------------------- */

index_look *cnk_indexer_look_new(cnk_indexer *x, const cnk_uuid *topic, int32_t partition, int64_t exact_from) {
    return (void)x, (void)topic, (void)partition, (void)exact_from, NULL;
}
void cnk_indexer_look_free(index_look *look) { (void)look; }
index_stretch cnk_indexer_stretch(const index_look *look, cnk_offsets within) {
    return (void)look, (index_stretch){.offsets = within};
}
index_lookup *cnk_indexer_lookup_new(index_look *look, index_stretch stretch, const atomic_bool *canceled) {
    return (void)look, (void)stretch, (void)canceled, NULL;
}
void cnk_indexer_lookup_free(index_lookup *lookup) { (void)lookup; }
void cnk_indexer_lookup_step(index_lookup *lookup, cnk_split_question question) { (void)lookup, (void)question; }
index_remote_bytes cnk_indexer_remote_bytes(const index_remote *remote) {
    return (void)remote, (index_remote_bytes){0};
}
void cnk_indexer_remote_fetch(index_remote *remote, void (*done)(void *arg), void *arg) {
    (void)remote, (void)done, (void)arg;
}
