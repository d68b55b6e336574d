/* The broker's calls to lib/links/link, on the thread of the shard that they name. All but the first three may be NULL. */
#ifndef CNK_SHARD_LINK_HOOKS_H
#define CNK_SHARD_LINK_HOOKS_H

#include "broker/shard/context.h"

struct cnk_asked;
typedef struct cnk_partition cnk_partition;

/* A following or forwarded partition that this node has come to lead. */
typedef struct cnk_link_lead {
    cnk_shard *shard;
    cnk_partition *partition;    /* valid until `resign` */
    const cnk_meta_topic *topic; /* borrowed for the call */
    int32_t number;
    bool forwards;
} cnk_link_lead;

/* How current a copy is. It is a member of the partition's worker, and stands for that worker in the hooks, also if it forwards.
 * The broker only reads it, for ListOffsets. */
typedef struct cnk_link_progress {
    int64_t source_end;    /* the source's high watermark, as last heard; -1: unknown */
    uint64_t caught_up_ns; /* the loop's clock when the copy last had all of the source; 0: never */
} cnk_link_progress;

typedef struct cnk_link_hooks {
    /* This node leads such a partition, and has committed an entry of its term (L1). Returns the progress of a new worker,
     * which must live until `resign`. After NULL, it is called again later. */
    cnk_link_progress *(*lead)(void *arg, const cnk_link_lead *lead);
    /* Ends each worker once: the role or the link has changed, the topic is deleted or promoted, or the shard stops.
     * It must not append, and the partition may be freed after it. */
    void (*resign)(cnk_link_progress *worker);
    /* Entries are committed, or a refused append may be tried again. */
    void (*moved)(cnk_link_progress *worker);
    /* The shard has a new image. It comes before that image's `lead` and `resign`. */
    void (*metadata)(void *arg, cnk_shard *shard);
    /* On shard 0 of the metadata's leader: returns the name of the link that forwards a new topic of this name, or NULL.
     * The topic is then created with its mark (L13). */
    const char *(*forwarder)(void *arg, const char *topic);
    /* On shard 0: answers another node's CNK_ASK_LINKS, or returns an error. */
    int (*serve)(void *arg, const struct cnk_asked *asked, cnk_reader question);
    void *arg;
} cnk_link_hooks;

#endif
