/* Forwards the parts of ListOffsets, Describe, DeleteRecords and measuring. For the thread of the operation's home shard. */
#ifndef CNK_REQUEST_FORWARD_PARTITIONS_H
#define CNK_REQUEST_FORWARD_PARTITIONS_H

#include "broker/request/forward.h"
#include "broker/request/op_measure.h"
#include "broker/request/op_offsets.h"
#include "broker/request/op_partitions.h"

extern const cnk_forward_row cnk_request_offsets_row, cnk_request_describe_row, cnk_request_delete_records_row;
extern const cnk_forward_row cnk_request_measure_row;

/* The part has failed on this node. Forwards it if the context allows that, and if the leader may do better. The
 * operation then stays open until the part has its new answer. */
void cnk_request_forward_offsets(cnk_list_offsets_part *part);
void cnk_request_forward_describe(cnk_describe_part *part);
void cnk_request_forward_delete_records(cnk_delete_records_part *part);
void cnk_request_forward_measure(cnk_measure_part *part);

/* Ends the operation's forwarded parts with ECANCELED, and forwards no more. */
void cnk_request_forward_parts_cancel(cnk_op *op);

/* Whether a part that waits for a majority is forwarded even to this node. Only a forwarded part can end at the
 * caller's deadline. */
static inline bool cnk_request_forward_timed(const cnk_shard *shard, const cnk_context *context) {
    return cnk_request_forwards(shard, context) && context->deadline_ns != 0;
}

#endif
