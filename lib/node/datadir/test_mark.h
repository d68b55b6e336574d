/* The file that marks a data directory as a test's. It names the directory's id, so it does not count beside restored data. Any start
 * without the controls deletes it, since real data may follow. All functions block. */
#ifndef CNK_DATADIR_TEST_MARK_H
#define CNK_DATADIR_TEST_MARK_H

#include "node/runtime/runtime.h"

/* Returns whether the directory is known to be new, or has the mark. Call it before the log is opened. */
bool cnk_datadir_is_for_test(const cnk_runtime *rt);
/* Writes the mark if the open broker has the controls for tests, and otherwise deletes it. */
int cnk_datadir_test_mark_update(const cnk_runtime *rt, chronik_error *err);

#endif
