/* Requests to nodes, one at a time. A failure to get a response ends the program. */
#ifndef CTL_CLIENT_H
#define CTL_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "commands.h"
#include "message.h"

void ctl_client_init(const ctl *c); /* connects with the first request */
/* Sets the timeout. Until it has passed, the first request waits for a broker that is not up yet. */
void ctl_client_wait(int ms);
void ctl_client_forget(void);           /* after a fork: the connections stay the parent's */
bool ctl_client_handshake_failed(void); /* whether the last failure was one of TLS */
int64_t ctl_now_ms(void);
const char *ctl_error(int code,
                      const char *message); /* the broker's own sentence, if it has one, or the code's meaning */
/* Whether the same request may do better in a moment, in which it has then slept. *began: 0 at first. */
bool ctl_again(int code, int64_t *began);

enum { CTL_ANY_NODE = -1 };
/* Sends a request to a node, and waits for the response, which stays until ctl_response_free. `api` is a name such as list_offsets. */
#define CTL_ASK(api, node, request)                                                                                    \
    ((const cnk_##api##_response *)ctl_ask(node, &cnk_##api##_request_message, &cnk_##api##_response_message,          \
                                           (const cnk_##api##_request *){request}))
/* Does the same with given descriptors, which may have further fields or a higher oldest version. */
const void *ctl_ask(int32_t node, const cnk_kafka_message *message, const cnk_kafka_message *answer,
                    const void *request);
void ctl_response_free(const void *value); /* NULL-safe */
bool ctl_knows(int32_t node, int key);     /* whether the node has a version of the API that chronik-ctl speaks */
bool ctl_reaches(int32_t node);            /* else it has said so; ctl_ask would end the program */
int ctl_versions(int32_t node, int key, int *ret_oldest); /* the latest version of an API; -1: it has none */
const char *ctl_address(int32_t node);                    /* HOST:PORT of a node of the metadata; it does not connect */
const char *ctl_host(int32_t node);
int32_t ctl_coordinator(const char *group);
int ctl_coordinator_try(const char *group, int32_t *ret_node); /* returns Kafka's error code */
int32_t ctl_txn_coordinator(const char *id);

#endif
