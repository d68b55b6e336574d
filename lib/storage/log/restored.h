/* Idempotent producers in the log of a topic that was deleted and restored. The thread of the stream's shard.
 *
 * While the topic was gone, a client may have begun its sequences again, or gone on with them in another topic of the
 * name. Another client still retries a batch that is in the log. So the log keeps its producers, and tells them apart. */
#ifndef CNK_LOG_RESTORED_H
#define CNK_LOG_RESTORED_H

#include "storage/log/log.h"

typedef struct cnk_log_restore_point {
    int64_t time_ms;    /* Unix time of the restore */
    int64_t end_offset; /* the records before it are older than the restore; 0 unless another topic has had the name */
    bool append_time;   /* the topic has LogAppendTime */
} cnk_log_restore_point;

/* Judges again a batch for which cnk_log_check has returned EDUPLICATE, EOUTOFORDER or EUNKNOWNPRODUCER, the `verdict`.
 * Returns 0 if the batch is new, and its producer's first one since the restore; else one of those three. */
int cnk_log_producer_resume(const cnk_log *log, const cnk_batch *batch, int verdict, cnk_log_restore_point restore);
/* Checks like cnk_log_check, for a batch that has just got 0 there: any sequence will do. */
int cnk_log_check_resumed(cnk_log *log, const cnk_batch *batch, uint32_t term, int64_t append_time_ms, bool claimed,
                          cnk_log_append *ret_append);

#endif
