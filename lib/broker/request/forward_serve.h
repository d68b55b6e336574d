/* The leader's end of one try of a forwarded call. For the shard's thread. */
#ifndef CNK_REQUEST_FORWARD_SERVE_H
#define CNK_REQUEST_FORWARD_SERVE_H

#include "broker/request/forward.h"
#include "replication/cluster/calls.h"

typedef struct cnk_forward_service cnk_forward_service;

/* Gets the answer. Returns true if it borrows the slices; cnk_request_service_release must then follow. */
typedef bool cnk_forward_reply(void *to, const cnk_writer *head, const struct iovec *slices, size_t slice_count);

/* Reads and checks a question. Returns 0, and `_start` must follow; it has then taken the memory of a payload. Or
 *  - ENOTLEADER: this node does not lead in the caller's epoch, or has older metadata (E2);
 *  - EUNKNOWNTOPIC, EUNKNOWNTOPICID, or a refusal of rights (E8);
 *  - EPROTO, EUNSUPPORTED: the question cannot be read;
 *  - ESHUTDOWN, ENOMEM. */
int cnk_request_service_new(cnk_shard *shard, const cnk_forward_row *row, cnk_calls_message *question,
                            cnk_forward_service **ret_service);
/* Starts the operation. `reply` is called once, perhaps from inside. The service frees itself afterwards. */
void cnk_request_service_start(cnk_forward_service *service, cnk_forward_reply *reply, void *to);
/* One of these two, once at most, before the reply. After `_abandon` there is no reply. */
void cnk_request_service_cancel(cnk_forward_service *service);
void cnk_request_service_abandon(cnk_forward_service *service);
void cnk_request_service_release(cnk_forward_service *service);

#endif
