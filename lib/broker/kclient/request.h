/* A request, from the caller's struct to its decoded response. Private to kclient. */
#ifndef CNK_KCLIENT_REQUEST_H
#define CNK_KCLIENT_REQUEST_H

#include "broker/kclient/kclient.h"

struct cnk_kclient_response {
    cnk_arena arena;
    void *value;
    size_t len;
    uint8_t bytes[]; /* the frame behind its length */
};

typedef struct cnk_kclient_request {
    cnk_list link;                             /* in a connection's `waiting` or `sent` */
    cnk_kclient_call *call;                    /* NULL: cancelled, or a step of the setup */
    const cnk_kafka_message *message;          /* NULL: it only waits for the connection */
    const cnk_kafka_message *response_message; /* NULL: that of the schema */
    bool of_setup, of_all_topics, sent;
    int version_min, version_max, version;
    uint32_t correlation;
    uint64_t deadline_ns;
    cnk_arena arena; /* has `value` while the broker's versions are unknown */
    void *value;
    cnk_writer frame;
    size_t written;
    cnk_kclient_response *response;
    cnk_kclient_failure *failure;
} cnk_kclient_request;

/* Returns an empty request, or NULL without memory. The versions are as in a call. */
cnk_kclient_request *cnk_kclient_request_new(const cnk_kafka_message *message, int version_min, int version_max);
/* Unlinks and frees a request, with its response. NULL-safe. */
void cnk_kclient_request_free(cnk_kclient_request *request);
/* Returns the name of the request's API. */
cnk_text cnk_kclient_request_api(const cnk_kclient_request *request);
/* Keeps a copy of the value, to be encoded later. ENOMEM. */
int cnk_kclient_request_hold(cnk_kclient_request *request, const void *value);
/* Writes the frame, with the request's version and correlation id. The errors are those of cnk_kafka_encode. */
int cnk_kclient_request_encode(cnk_kclient_request *request, const char *client_id, const void *value);
/* Decodes the request's response, and gives the pause that a quota asks for. EPROTO, ENOMEM. */
int cnk_kclient_request_decode(cnk_kclient_request *request, int32_t *ret_throttle_ms);
/* Returns room for a response of `len` bytes, or NULL without memory. */
cnk_kclient_response *cnk_kclient_response_new(size_t len);

#endif
