/* examples/log_loop.c on the lossy disk, for test_logs.py. */
#include "storage/wal/public.h"

#define chronik_wal_open cnk_wal_open_lossy
#include "../../examples/log_loop.c" /* NOLINT(bugprone-suspicious-include): the same program */
