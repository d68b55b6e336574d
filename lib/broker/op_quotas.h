/* Quotas: setting them, and going by them. broker.h has the rules of all operations. */
#ifndef CNK_BROKER_OP_QUOTAS_H
#define CNK_BROKER_OP_QUOTAS_H

#include "broker/context.h"

#define CNK_QUOTAS_MAX 10000 /* users, clients, and their pairs that have any */

typedef struct cnk_alter_quota {
    cnk_meta_quota quota;
    bool changes[CNK_QUOTA_KINDS]; /* of its values; 0: it has none of that kind any more */
} cnk_alter_quota;

typedef struct cnk_alter_quotas cnk_alter_quotas;
struct cnk_alter_quotas {
    int32_t timeout_ms;
    /* asked */
    const cnk_alter_quota *quotas;
    size_t count;
    /* answered, for all of them together: EINVALIDREQUEST: there would be more than CNK_QUOTAS_MAX */
    int error;
    void (*done)(cnk_alter_quotas *op);
    void *arg;
    struct cnk_admin *admin; /* the broker's */
};

/* Done when all shards go by them. */
int cnk_broker_alter_quotas(cnk_shard *shard, cnk_alter_quotas *op);
void cnk_broker_alter_quotas_cancel(cnk_alter_quotas *op);

bool cnk_shard_has_quotas(const cnk_shard *shard); /* anybody has one */
/* throttle.c: somebody has had so much: bytes, partitions, or nanoseconds of a thread. How long he has to wait until he has had no more than his quota; 0: he
 * has none, or is within it. */
uint64_t cnk_shard_throttle_ns(cnk_shard *shard, cnk_quota_kind kind, cnk_text user, cnk_text client, uint64_t amount);
/* The most bytes that one fetch may ask for: the quota of one window. UINT32_MAX without a quota. */
uint32_t cnk_shard_fetch_quota_bytes(const cnk_shard *shard, cnk_text user, cnk_text client);
/* A connection has come from the address. 0: it may stay, and is counted. Else how long it is until one may. */
uint64_t cnk_shard_throttle_address_ns(cnk_shard *shard, cnk_text address);

#endif
