/* Compares the options that an open names with those in force in the server (X4). Shard 0's thread. */
#ifndef CNK_MULTIPROCESS_OPTION_CHECK_H
#define CNK_MULTIPROCESS_OPTION_CHECK_H

#include "node/runtime/runtime.h"

/* Checks the lines of cnk_shared_options_write. EINVAL: another value is in force. ENOMEM. */
int cnk_shared_options_check(cnk_runtime *rt, cnk_text lines, chronik_error *err);

#endif
