/* Unclean recovery: a cluster goes on from its surviving replicas after a majority is lost for good. Shard 0's thread. */
#ifndef CNK_CONTROLLER_OP_UNCLEAN_H
#define CNK_CONTROLLER_OP_UNCLEAN_H

#include "broker/shard/context.h"
#include "replication/meta/meta.h"

#define CNK_UNCLEAN_TIMEOUT_MS 90000

typedef enum cnk_unclean_fate {
    CNK_UNCLEAN_GOES_ON, /* from the node's replica */
    CNK_UNCLEAN_DAMAGED, /* it goes on from the node's replica, though that is damaged */
    CNK_UNCLEAN_EMPTY,   /* no replica is left, and it begins empty */
    CNK_UNCLEAN_OFFLINE, /* no replica is left */
    CNK_UNCLEAN_BROKEN,  /* the node has a replica that it cannot open */
    CNK_UNCLEAN_UNNAMED  /* the metadata does not know the stream; it stays on the node's disk */
} cnk_unclean_fate;

typedef struct cnk_unclean_row { /* a partition without a majority */
    uint64_t stream;
    cnk_unclean_fate fate;
    int32_t node;                  /* -1: none */
    int64_t end_offset, newest_ms; /* of that node's replica; -1: none */
} cnk_unclean_row;

typedef struct cnk_unclean_report {
    const cnk_meta_image *image; /* has the partitions' names */
    cnk_map rows;                /* stream → cnk_unclean_row */
    int32_t metadata_node;       /* the metadata goes on from this node; -1: it has a majority */
    int32_t newer_node;          /* it has newer metadata than this node, so rows may be missing; -1: none has */
    bool changed;                /* the lost directories are dismissed now */
    bool unchecked;              /* a coordinator is offline, so open transactions stay as they are */
    size_t aborted;              /* transactions, counted once for each partition */
    char why[600];               /* after an error: cause and remedy */
} cnk_unclean_report;

typedef struct cnk_unclean_lost {
    uint8_t count;
    int32_t node[CNK_META_NODES_MAX];
} cnk_unclean_lost;

typedef struct cnk_unclean_options {
    cnk_unclean_lost lost; /* all nodes that are down */
    bool carry_out;        /* false: only the plan */
    bool empty;            /* partitions without a surviving replica begin empty */
    /* EINVAL: it is refused. After any other error it may be half done, and can be repeated. The report is borrowed. */
    void (*done)(void *arg, int code, const cnk_unclean_report *report);
    void *arg;
} cnk_unclean_options;

/* Plans a recovery, and carries it out if the options say so. 0: `done` comes later. EUNSUPPORTED: there is no cluster.
 * EBUSY: this node drives a recovery already. ENOMEM, ESHUTDOWN. */
int cnk_broker_unclean(cnk_broker *broker, const cnk_unclean_options *options);

/* Lets this node's halted partitions (halt.c) go on without the records that it has lost. ENOTFOUND: none is halted.
 * EAGAIN: the node is still starting. */
int cnk_broker_accept_loss(cnk_broker *broker);
/* Marks a stopped node's directory durably, so that its next start halts and accepts the loss by itself. A node that is
 * halted already still waits for the operator. It blocks. */
int cnk_broker_mark_loss(const chronik_io *io, const char *data_dir, chronik_error *err);

#endif
