/* The broker's calls to lib/links/link, on the thread of the shard that they name. Each may be NULL. */
#ifndef CNK_SHARD_LINK_HOOKS_H
#define CNK_SHARD_LINK_HOOKS_H

#include "broker/shard/shard.h"

typedef struct cnk_link_hooks {
    /* This node leads a following or forwarded partition, and has committed an entry of its term (L1). */
    void (*lead)(void *arg, cnk_partition *p, const cnk_meta_topic *topic);
    /* Follows each `lead` once: the role or the link has changed, the topic is deleted or promoted, or the shard stops.
     * It must not append, and `p` may be freed after it. */
    void (*resign)(void *arg, cnk_partition *p);
    /* Entries are committed, or a refused append may be tried again. */
    void (*moved)(void *arg, cnk_partition *p);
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
