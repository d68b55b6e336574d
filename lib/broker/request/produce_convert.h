/* Converts or validates a batch in a job, before it is appended. For the shard's thread. */
#ifndef CNK_REQUEST_PRODUCE_CONVERT_H
#define CNK_REQUEST_PRODUCE_CONVERT_H

#include "broker/request/op_produce.h"
#include "broker/shard/shard.h"

int cnk_convert_begin(cnk_shard *owner, cnk_produce_part *part); /* 0: cnk_produce_converted comes, later */
bool cnk_convert_cancel(cnk_produce_part *part);                 /* true: it had not begun, and does not come */
void cnk_convert_free(cnk_produce_part *part);                   /* after it has come; NULL-safe */

#endif
