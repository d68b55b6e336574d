/* Opens, claims and closes the node's object store, and lets a stop wait for the last backup. */
#ifndef CNK_RUNTIME_STORE_H
#define CNK_RUNTIME_STORE_H

#include "node/runtime/runtime.h"

#define CNK_TIME_TEXT 32

/* Writes a Unix time as "2026-12-24 18:30:00 UTC", and returns `ret_text`. */
const char *cnk_runtime_time_text(int64_t ms, char ret_text[CNK_TIME_TEXT]);
/* Opens the store if one is configured, and in any case the io that reads its objects. */
int cnk_runtime_store_open(cnk_runtime *rt, chronik_error *err);
/* Returns EACCES if the store has another owner, before a single node makes its log. Other failures of the store do not
 * count. */
int cnk_runtime_store_check_first(cnk_runtime *rt, chronik_error *err);
/* Claims the store for this cluster, once the broker is open. Returns EACCES if it is another's, or the directory is
 * superseded or behind its backup. Other failures are only logged. */
int cnk_runtime_store_claim(cnk_runtime *rt, chronik_error *err);
/* Gives up reads of the store when a stop begins, and allows a last backup three quarters of the deadline. Shard 0's
 * thread, like the next two. */
void cnk_runtime_store_stop(cnk_runtime *rt, int deadline_ms);
/* Gives that backup a nearer deadline. */
void cnk_runtime_store_hurry(cnk_runtime *rt, int deadline_ms);
/* Drives that backup, at each tick of a stop. quiet: nothing is acknowledged any more. True: the last copy is not there
 * yet, and has time left. */
bool cnk_runtime_store_await_copy(cnk_runtime *rt, bool quiet);
/* Closes the store and the io of its objects. It accepts a node without them. */
void cnk_runtime_store_close(cnk_runtime *rt);
/* Returns the store's kind as cnk_store_kind names it, or NULL if there is no store. */
const char *cnk_runtime_store_name(const cnk_runtime *rt);
/* Returns the bytes of packs to keep on this disk: the option's value, or else half of the disk with a store, and 0
 * without. */
uint64_t cnk_runtime_store_local_bytes(const cnk_runtime *rt);

#endif
