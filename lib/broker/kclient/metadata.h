/* The brokers and topics that responses have named. Private to kclient. */
#ifndef CNK_KCLIENT_METADATA_H
#define CNK_KCLIENT_METADATA_H

#include "broker/kclient/kclient.h"
#include "platform/base/map.h"

enum { CNK_KCLIENT_CLUSTER_ID_BYTES = 256 };

/* A broker. It lives as long as the client. */
typedef struct cnk_kclient_node {
    int32_t id;
    cnk_kclient_address address;
    bool listed;       /* in the last Metadata response */
    unsigned dials;    /* jobs that connect to it */
    unsigned failures; /* of setups, in a row */
    uint64_t retry_ns; /* no dial begins earlier */
} cnk_kclient_node;

typedef struct cnk_kclient_metadata {
    char cluster_id[CNK_KCLIENT_CLUSTER_ID_BYTES];
    int32_t controller;
    cnk_map nodes, topics; /* by id; by name */
    size_t topic_bytes;
} cnk_kclient_metadata;

/* Frees the nodes and the topics. */
void cnk_kclient_metadata_free(cnk_kclient_metadata *metadata);
/* Forgets the topics and the addresses, which were another cluster's. */
void cnk_kclient_metadata_reset(cnk_kclient_metadata *metadata);
/* Takes in a response. `complete`: it lists all topics. EPROTO, ENOMEM. */
int cnk_kclient_metadata_update(cnk_kclient_metadata *metadata, const cnk_metadata_response *response, bool complete);
/* Learns the addresses of coordinators. EPROTO, ENOMEM. */
int cnk_kclient_metadata_coordinators(cnk_kclient_metadata *metadata, const cnk_find_coordinator_response *response,
                                      int version);
/* Returns a node whose address is known, or NULL. */
cnk_kclient_node *cnk_kclient_metadata_node(const cnk_kclient_metadata *metadata, int32_t id);

#endif
