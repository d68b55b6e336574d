/* A survey asks all shards of all nodes about their links. It may carry a command to the partitions that it covers.
 * It checks no rights. For the thread of the task's shard, which may be any. */
#ifndef CNK_LINK_STATUS_H
#define CNK_LINK_STATUS_H

#include "broker/service/task.h"
#include "links/link/links.h"

enum { CNK_LINK_REASON_BYTES = 512 };

/* Nodes exchange these numbers. A partition in DENIED or a later state has stopped, and needs a person. */
typedef enum cnk_link_state {
    CNK_LINK_UNKNOWN, /* no leader has answered */
    CNK_LINK_STARTING,
    CNK_LINK_FOLLOWING,
    CNK_LINK_FORWARDING,
    CNK_LINK_PAUSED,
    CNK_LINK_WAITING, /* it tries again by itself */
    CNK_LINK_DENIED,
    CNK_LINK_OVERTAKEN,
    CNK_LINK_DIVERGED,
    CNK_LINK_GONE,
    CNK_LINK_DAMAGED,
    CNK_LINK_REFUSED,
    CNK_LINK_UNCONFIGURED, /* the leader lacks the link's options */
    CNK_LINK_STATES
} cnk_link_state;

/* Returns the state's word, such as "following". */
const char *cnk_link_state_name(cnk_link_state state);

typedef enum cnk_link_count {
    CNK_LINK_RECORDS,
    CNK_LINK_BYTES,
    CNK_LINK_LOST, /* offsets that were skipped or dropped */
    CNK_LINK_RESENT,
    CNK_LINK_COUNTS
} cnk_link_count;

typedef enum cnk_link_verb {
    CNK_LINK_STATUS,
    CNK_LINK_SKIP,
    CNK_LINK_RESET,
    CNK_LINK_FLUSHED, /* a flush has reported the losses */
    CNK_LINK_PROMOTE, /* goes to the metadata's leader, and gives no rows */
    CNK_LINK_VERBS
} cnk_link_verb;

enum { CNK_LINK_LATEST = -1, CNK_LINK_EARLIEST = -2 };

typedef struct cnk_link_command {
    cnk_link_verb verb;
    const char *link;   /* NULL: all */
    const char *topics; /* patterns; NULL: all */
    bool one_partition;
    int32_t partition;
    int64_t offset;    /* of RESET: an offset, CNK_LINK_EARLIEST or CNK_LINK_LATEST */
    bool force;        /* of PROMOTE */
    bool omits_groups; /* of STATUS: it lists none, and so does not wait for the source */
} cnk_link_command;

/* One partition. An unknown offset or lag is -1. No text is NULL. */
typedef struct cnk_link_row {
    const char *link, *topic, *reason;
    cnk_uuid topic_id;
    int32_t partition, node;
    bool forwards;
    cnk_link_state state;
    int64_t position;                 /* follow: the high watermark here. Forward: the confirmed position */
    int64_t end;                      /* follow: the source's high watermark. Forward: the one here */
    int64_t lag;                      /* end - position; set after the direction's `describe` */
    int64_t backlog_bytes;            /* forward */
    int64_t unreported;               /* forward: lost records that no flush has reported */
    uint64_t counts[CNK_LINK_COUNTS]; /* since this node leads it, unless the direction stores them */
    int error;                        /* of the command; ENOTLEADER in the state UNKNOWN */
    const char *outcome;
} cnk_link_row;

typedef enum cnk_link_fact_kind {
    CNK_LINK_FACT_NODE,    /* the node has the link; `text` has its settings in JSON, and `subject` their digest */
    CNK_LINK_FACT_NOTE,    /* a problem of `subject` */
    CNK_LINK_FACT_MEMBERS, /* `text` has members in JSON: a duty's description, or the answer to PROMOTE */
    CNK_LINK_FACT_WARNING,
    CNK_LINK_FACT_ANSWERED, /* each node has this fact or the next, without a link */
    CNK_LINK_FACT_SILENT,
    CNK_LINK_FACT_KINDS
} cnk_link_fact_kind;

/* The subject of the fact with the duties' members is what a failover would do, such as "lose 1 topic". */
#define CNK_LINK_RISK_NONE "lose, repeat and expose nothing"
#define CNK_LINK_RISK_UNKNOWN "risk what the link has not compared yet"

typedef struct cnk_link_fact {
    cnk_link_fact_kind kind;
    int32_t node;
    const char *link, *subject, *text;
} cnk_link_fact;

typedef struct cnk_link_survey {
    cnk_link_command command; /* asked; the caller zeroes the rest */
    cnk_link_row *rows;       /* one for each marked partition in this node's metadata, by link, topic and number */
    size_t row_count;
    cnk_link_fact *facts;
    size_t fact_count;
    struct cnk_link_gather *gather; /* owns the texts */
} cnk_link_survey;

/* Runs a survey as an open task's operation. A silent node holds it up for a few seconds, unless it is cancelled. The
 * task's error is ENOMEM, ESHUTDOWN, ECANCELED, or that of PROMOTE. */
void cnk_link_survey_run(cnk_service_task *task, cnk_links *links, cnk_link_survey *survey, cnk_service_step *next);
/* Frees the answer, whatever the outcome was. The survey may then run again. */
void cnk_link_survey_end(cnk_link_survey *survey);

/* Returns the settings that a link has on this shard, or NULL unless the node's options have the link. */
const struct cnk_link_settings *cnk_links_settings(cnk_links *links, const cnk_shard *shard, const char *name);

#endif
