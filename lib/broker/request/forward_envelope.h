/* The part of a forwarded call that all operations share (E2). Any thread.
 *
 *   question  the envelope · row->asked
 *   answer    the outcome · row->answered
 *
 * Each of these is a struct of forward_codec.c. Records travel beside them, as the frame's payload. A call that is
 * refused before its operation starts has only the link's error code. */
#ifndef CNK_REQUEST_FORWARD_ENVELOPE_H
#define CNK_REQUEST_FORWARD_ENVELOPE_H

#include "broker/request/forward_codec.h"
#include "broker/shard/context.h"

#define CNK_FORWARD_DECODED_MAX ((size_t)256 << 20) /* bytes of texts and arrays in one question or answer */
#define CNK_FORWARD_ARENA_CHUNK 512u

typedef struct cnk_forward_envelope {
    cnk_uuid topic_id;
    int32_t partition, leader_epoch;
    uint64_t stream, image_version;
    uint32_t left_ms; /* 0: no deadline */
    cnk_anywhere asker;
    cnk_text principal, host, client_id, listener;
} cnk_forward_envelope;

typedef struct cnk_forward_outcome {
    int error;
} cnk_forward_outcome;

extern const cnk_field cnk_request_envelope_fields[], cnk_request_outcome_fields[];

#endif
