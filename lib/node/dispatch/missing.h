/* An answer is whole, or says what is missing. An unknown figure is null, and so is every sum that includes it:
 *
 *     {…,"lag":null,"missing":[{"topic":"orders","partition":2,"node":3,"reason":"node 3 did not answer in time. …"}]}
 *
 * Such an answer has the status 503 and an "error", unless the request has ?partial=true. Shard 0's thread. */
#ifndef CNK_DISPATCH_MISSING_H
#define CNK_DISPATCH_MISSING_H

#include "broker/core/broker.h"
#include "platform/http/server.h"

enum {
    CNK_API_PATIENCE_MS = 2000, /* for leaders or coordinators, at each step of an answer */
    CNK_API_MISSING_MAX = 1000  /* entries in the list */
};

typedef struct api_missing {
    bool partial; /* the client takes an incomplete answer */
    size_t count;
    cnk_writer entries;
    char first[CNK_FORWARD_WHY_BYTES]; /* the first entry's reason */
} api_missing;

/* Returns whether the request has ?partial=true. */
bool cnk_api_takes_partial(const cnk_http_request *request);
/* Begins an empty list, for cnk_api_missing_free. */
void cnk_api_missing_init(api_missing *missing, bool partial);
/* Adds an entry; beyond CNK_API_MISSING_MAX it is only counted. topic NULL: the node's own answer is missing. node -1:
 * none is known. Copies the texts. */
void cnk_api_missing_add(api_missing *missing, const char *topic, int32_t partition, int32_t node, const char *reason);
/* Closes the answer's object, with the list as the member `name` unless it is empty. Returns `status`, or 503. */
int cnk_api_missing_close(const api_missing *missing, const char *name, int status, cnk_writer *body);
/* Frees the list's entries. */
void cnk_api_missing_free(api_missing *missing);

/* Adds the header Chronik-Node-Id to an answer that covers only this node, and whose body has no place for the id. */
void cnk_api_name_node(cnk_http_request *request);

#endif
