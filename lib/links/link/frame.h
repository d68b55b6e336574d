/* The state behind links.h and worker.h. A link_shard, and all that it holds, belongs to its shard's thread. */
#ifndef CNK_LINK_FRAME_H
#define CNK_LINK_FRAME_H

#include "links/link/worker.h"

enum { LINK_DISCOVERY, LINK_PROMOTION, LINK_MARKING, LINK_DUTIES };

typedef struct link_note {
    cnk_list node;
    bool fresh; /* it was made since the last sweep */
    char text[CNK_LINK_REASON_BYTES];
    char subject[];
} link_note;

typedef struct link_duty {
    cnk_link_duty duty;
    const cnk_link_duty_ops *ops; /* NULL: it does not run */
    cnk_list notes;
    cnk_map by_subject;
} link_duty;

/* What the shards share of one link. */
typedef struct link_shared {
    char name[CNK_LINK_NAME_MAX + 1];
    cnk_kclient_config *config;
    char ignored[300];             /* options of links that stand in the file `config` */
    _Atomic uint64_t free_at_ns;   /* bytes.per.second lets more bytes move from then on */
    link_duty duties[LINK_DUTIES]; /* shard 0's */
} link_shared;

/* One link on one shard. Other threads read only the figures. */
typedef struct link_local {
    cnk_link link;
    link_shared *shared;   /* NULL: it stands for the links that the node's options lack */
    chronik_error problem; /* why the settings cannot be used; then they have no patterns */
    cnk_list workers;
    size_t client_holds;
    uint64_t lines_since_ns; /* when the minute began whose log lines are counted */
    uint32_t lines;
    cnk_counter counts[CNK_LINK_COUNTS];
    _Atomic uint64_t partitions[CNK_LINK_STATES], lag, backlog_bytes;
} link_local;

typedef struct link_worker {
    cnk_link_worker worker;
    cnk_list node;
    const cnk_link_direction *direction; /* NULL: it does not run */
    uint64_t serial;                     /* tells it from the workers of other terms */
    bool forwards;
    cnk_link_state logged;    /* the trouble that the log has named; UNKNOWN: none */
    uint64_t unwell_since_ns; /* 0: it is well */
    uint64_t backlog_bytes;   /* as last measured */
    uint64_t counts[CNK_LINK_COUNTS];
    char link_name[CNK_LINK_NAME_MAX + 1];
    char topic[];
} link_worker;

typedef struct link_shard {
    cnk_links *links;
    cnk_shard *shard;
    link_local *locals;    /* one for each link, and a last one without `shared` */
    cnk_meta_image *image; /* a reference, since the settings borrow its texts */
    chronik_timer *timer;
    uint64_t ticks, workers_made;
    bool ticking, stopped;
    bool has_duties; /* shard 0 of a ready node that has links */
} link_shard;

struct cnk_links {
    cnk_links_options options; /* `options.options` is a copy of the array, but not of its texts */
    cnk_link_hooks hooks;
    char host_name[CNK_LINK_EDGE_MAX + 1];
    link_shared *shared[CNK_LINKS_MAX];
    size_t count;
    link_shard *shards;
    size_t shard_count;
    struct link_orphan *orphans; /* shard 0's */
    _Atomic uint64_t buffer_used, forwarded;
};

static inline link_local *cnk_link_local_of(const cnk_link *link) { return CNK_CONTAINER(link, link_local, link); }

static inline link_worker *cnk_link_worker_of(cnk_link_progress *progress) {
    return CNK_CONTAINER(progress, link_worker, worker.progress);
}

/* ---- settings.c ---- */

/* Finds the links in the node's options, checks them, and makes their clients' configurations. It blocks. */
int cnk_link_settings_open(cnk_links *links, chronik_error *err);
/* Returns the link's index, or `count` if the node's options lack it. */
size_t cnk_link_index(const cnk_links *links, const char *name);
/* Makes the link's settings from the node's options and the image, whose texts they borrow. */
void cnk_link_settings_resolve(link_local *local, const cnk_meta_image *image);
/* Returns the value in force of one of the link's options, or "". It is valid until the caller returns to the loop. */
const char *cnk_link_option(const cnk_link *link, const char *option);
/* Returns whether the link's dynamic options differ between two images. */
bool cnk_link_settings_differ(const char *link, const cnk_meta_image *a, const cnk_meta_image *b);
/* Writes the members "direction", "paused" and "options", without the options of the connection. */
void cnk_link_settings_put(const link_local *local, cnk_writer *json);
/* Returns a checksum of the node's own options for the link, as far as all nodes should agree in them. */
uint32_t cnk_link_settings_digest(const link_local *local);
/* Calls `each` with every warning about the link's options on this node. */
void cnk_link_settings_warn(const link_local *local, void (*each)(void *arg, const link_local *local, const char *text),
                            void *arg);
/* Returns the first link whose `forward` matches the name, or NULL. */
const cnk_link *cnk_link_forwarder(const link_shard *shard, const char *topic);
/* Returns the link that is still to mark an existing topic as forwarded, or NULL. */
const cnk_link *cnk_link_claimant(const link_shard *shard, const cnk_meta_topic *topic);

/* ---- resources.c ---- */

/* Makes the link's client unless it has one. */
int cnk_link_client_open(link_local *local);
/* Closes the client, if there is one, once it has no holds. It counts in `calls_open` until it is gone. */
void cnk_link_client_close(link_local *local);
/* Replaces all but printable ASCII, since the text may be the other side's. */
void cnk_link_text_clean(char *text);
/* Counts a log line about a partition or a note. Returns false if this minute has had too many. */
bool cnk_link_line_take(link_local *local);

/* ---- worker.c ---- */

/* Makes the partition's worker, and starts it if its link is set up. Returns NULL without memory. */
link_worker *cnk_link_worker_open(link_shard *shard, const cnk_link_lead *lead);
/* Stops a worker for good, and takes it off its link. It may be repeated. Only the hook `resign` frees the worker. */
void cnk_link_worker_retire(link_worker *worker);
/* Starts or stops the link's workers as its settings say. With `changed` it tells those that run on. */
void cnk_link_workers_update(link_local *local, bool changed);
/* Logs lasting waits, and renews the gauges. With `measures` it measures each backlog again. */
void cnk_link_workers_review(link_local *local, bool measures);
/* Returns the worker's row, which borrows its texts. */
cnk_link_row cnk_link_worker_row(const link_worker *worker);

/* ---- orphans.c ---- */

/* Returns a stand-in for a link that the node's options lack, with a running duty of promotion. NULL: it has no copies. */
link_local *cnk_link_orphan(cnk_links *links, const char *name);
/* Stops the duties of the stand-ins. */
void cnk_link_orphans_stop(cnk_links *links);
/* Frees them while the loops are at rest. */
void cnk_link_orphans_free(cnk_links *links);

/* ---- duty.c ---- */

/* Starts or stops the link's duties on shard 0. With `changed` it tells those that run on. */
void cnk_link_duties_update(link_local *local, bool leads, bool changed);

#endif
