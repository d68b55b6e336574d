/* The topics whose creation was refused lately. A tool that copies topics only warns of a refusal, and its producer then creates the topic
 * with the default options, which may delete the records. The log has to say so.
 *
 * Owner: shard 0. The memory is the publisher's, and starts as zeros. */
#ifndef CNK_SHARD_REFUSED_TOPICS_H
#define CNK_SHARD_REFUSED_TOPICS_H

#include <stdint.h>

#include "platform/base/bytes.h"

enum { CNK_REFUSALS_MAX = 1024, CNK_REFUSALS_KEPT_S = 3600 };

typedef struct cnk_refusals {
    struct cnk_refusal {
        uint32_t name_crc, at_s;
        int error; /* 0: the place is free */
    } items[CNK_REFUSALS_MAX];
    size_t next; /* the oldest is replaced */
} cnk_refusals;

struct cnk_publisher;
/* Returns the node's table of refusals. */
cnk_refusals *cnk_publisher_refusals(struct cnk_publisher *publisher);

/* Remembers a topic's refusal. It replaces that topic's earlier one, or else the oldest. */
void cnk_shard_refusals_add(cnk_refusals *refusals, cnk_text topic, int error, uint64_t now_ns);
/* Forgets the topic, and returns the error of its refusal; 0: there was none lately. */
int cnk_shard_refusals_take(cnk_refusals *refusals, cnk_text topic, uint64_t now_ns);

#endif
