/* A round of a following link's second duty: it copies commits and ACLs, promotes topics, and watches their source.
 * sync_round.c has the order of the steps. Shard 0 of the metadata's leader.
 *
 * A step ends with cnk_sync_continue, cnk_sync_finish or cnk_sync_give_up, or starts an operation whose next step is cnk_sync_then's. */
#ifndef CNK_LINK_SYNC_ROUND_H
#define CNK_LINK_SYNC_ROUND_H

#include "links/link/compare.h"
#include "links/link/worker.h"

enum {
    CNK_SYNC_ROUND_BYTES = 128 << 20, /* of its lists of partitions, groups, commits and ACLs */
    CNK_SYNC_LINES_MAX = 1000,        /* groups in the status, and lines in an answer */
    CNK_SYNC_QUIET_MS = 10000,        /* so long the source must get no records and no commits */
    CNK_SYNC_WATCH_MS = 86400000,     /* after a promotion */
    CNK_SYNC_GRACE_MS = 10000,        /* so long a commit waits for all copies */
    CNK_SYNC_SNAPSHOTS = 11,          /* the last one lives for 85 minutes */
    CNK_SYNC_ACL_PAUSE_MS = 5000,
    CNK_SYNC_CALL_MS = 15000
};

/* The first versions with the fields that a round prefers. */
enum { CNK_SYNC_LIST_GROUPS_STATES = 4, CNK_SYNC_OFFSET_FETCH_STABLE = 7 };

typedef cnk_describe_share_group_offsets_request_describe_share_group_offsets_request_group cnk_sync_share_question;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_group cnk_sync_share_group;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_topic cnk_sync_share_topic;
typedef cnk_describe_share_group_offsets_response_describe_share_group_offsets_response_partition
    cnk_sync_share_partition;

typedef struct cnk_sync cnk_sync;
typedef void cnk_sync_step(cnk_sync *s);

typedef struct cnk_sync_partition {
    struct cnk_sync_topic *topic;
    int32_t number;
    int32_t leader;                   /* at the source; -1: none */
    int64_t source_start, source_end; /* -1: unknown */
    int error;                        /* the rest is the copy's */
    int64_t start, stable, end, lag, behind_ms;
    cnk_link_state state;
    bool holds_all; /* its lag holds back all groups: it may have transactions, or `accept` says so */
    int64_t trim_to;
    int64_t expiring; /* offsets that retention will delete after a promotion */
} cnk_sync_partition;

typedef struct cnk_sync_topic {
    const cnk_meta_topic *meta;
    cnk_sync_partition *partitions;
    bool follows;                     /* false: it is promoted */
    bool ordered;                     /* the round's promotion covers it */
    int32_t source_partitions;        /* 0: the source has no such topic, or another one of the name */
    int32_t least_in_sync;            /* among its partitions at the source that lack a replica; 0: none does */
    int64_t producer_id;              /* for its mark */
    bool matched;                     /* the link's patterns still cover it */
    const cnk_sync_partition *unwell; /* the partition in the worst state; NULL: all are following */
    bool is_opened;                   /* the comparison has named it as open */

    const cnk_sync_partition *lagging; /* sync_hold.c's */
} cnk_sync_topic;

/* What the last CNK_SYNC_QUIET_MS have shown of a commit at the source. */
typedef enum cnk_sync_activity { CNK_SYNC_QUIET, CNK_SYNC_NEW, CNK_SYNC_CHANGING } cnk_sync_activity;

typedef struct cnk_sync_commit {
    cnk_sync_partition *partition;
    int64_t offset, local; /* -1: none, or a transaction is deciding it */
    int64_t advanced_ms;   /* the Unix time at which this leader saw it go forward; 0: it has not */
    int64_t lag;           /* of a share group: its unfinished jobs; -1: the source does not tell */
    int32_t leader_epoch;
    cnk_sync_activity activity;
    cnk_text metadata;
    cnk_text local_metadata;
    bool has_local;                            /* `local` was read */
    bool is_ahead;                             /* of the last covered commit (L23) */
    bool is_trimmed;                           /* of a rewind: the copy starts after the covered commit */
    bool due;                                  /* it has to be written here */
    struct cnk_sync_commit *whole;             /* of a floor: the commit that it stands in for */
    const struct cnk_sync_old_commit *passed;  /* its newest earlier value whose records are here, or NULL */
    const struct cnk_sync_old_commit *covered; /* likewise, in all copies */
} cnk_sync_commit;

typedef struct cnk_sync_group {
    struct cnk_sync_group *next;
    cnk_text id;  /* with a NUL behind it */
    int32_t node; /* its coordinator at the source */
    bool share;
    bool active;              /* it has members at the source */
    bool moved;               /* it has members or commits of its own here */
    bool runs_here;           /* its members here have refused a copied commit */
    const char *obstacle;     /* why its commits are not all here; NULL: none is known */
    cnk_sync_commit *commits; /* those of a topic stand together */
    size_t commit_count;
    struct cnk_sync_group *whole;      /* if the commits are floors: the group that they stand in for */
    struct cnk_sync_group *reserved;   /* has its covered commits, in the same order; may be NULL */
    const cnk_sync_partition *awaited; /* by its due commits */
    bool has_options;                  /* the source has listed it for its options */
    bool has_position;                 /* of a producer's group */
    bool lacks_state;                  /* the source's ListGroups does not tell it */
    uint64_t digest;                   /* of the response with its commits, which has this version */
    int fetch_version;

    const struct cnk_sync_uncopied *absent; /* topics in which it has a commit, and the round lacks the partition */
    const char *awaited_copy;               /* an uncopied topic for which its due commits wait */

    cnk_sync_activity activity;            /* the highest of all its commits */
    const struct cnk_sync_late *late;      /* its commits in promoted topics that may be missing here */
    const struct cnk_sync_late *undecided; /* those that a transaction at the source hides */
    bool is_late;                          /* one of either kind is missing */
} cnk_sync_group;

typedef struct cnk_sync_uncopied {
    const struct cnk_sync_uncopied *next;
    const char *name;
    int32_t partitions; /* at the source */
    bool is_blocked;    /* another topic has its name here, so no copy will come */
} cnk_sync_uncopied;

typedef struct cnk_sync_probe { /* compare_hidden.c's */
    const struct cnk_sync_probe *next;
    const char *pattern, *name;
} cnk_sync_probe;

typedef struct cnk_sync_round {
    cnk_sync_step *const *steps; /* those to come */
    cnk_meta_image *image;
    bool promotes, follows; /* it serves the promotion; some topic follows */
    cnk_map by_name;
    cnk_sync_topic *topics;
    cnk_sync_partition *partitions;
    size_t topic_count, partition_count;
    const cnk_sync_uncopied *uncopied; /* the source's topics that lack a copy, or a partition of it */
    bool has_all_copies;               /* of the topics that the source had when the commits were read */
    cnk_sync_group *producers;         /* the groups of the source's named producers */
    const char *left_out;              /* a topic that the promotion names, and that has no copy */
    const char *groups_hidden;         /* why the list of groups may lack some; NULL: it is whole */
    const cnk_sync_partition *behind;  /* the worst one that is not stable up to the source's end */
    const char *unfollowed;            /* the first of the source's topics that no pattern matches */
    size_t unfollowed_count;
    bool has_foreign_schemas; /* the source has _schemas, and the topic here does not follow it */
    bool source_has_topics;   /* its list is read, and it is not emptied (closed.h) */
    bool has_waited;          /* for the copies */
    bool commits_unknown;     /* a coordinator on either side has failed */
    bool groups_unchecked;    /* the source does not tell whether the link may list all groups */
    bool groups_shown, given_up;
    enum { CNK_SYNC_UNKNOWN, CNK_SYNC_OPEN, CNK_SYNC_CLOSED } without_acls; /* a resource of the source */
    int32_t *brokers, broker_count; /* those whose groups are still to be listed */
    cnk_sync_group *groups, *group; /* all, and the one at hand */
    cnk_sync_group *reserved;       /* those that hold their covered commits */
    cnk_sync_group *rewound;        /* the groups here, with the commits that a forced promotion gives them */
    cnk_sync_group *late;           /* those that hold their commits in promoted topics */
    cnk_sync_group *listed;         /* the groups here that are still to be visited */
    int32_t coordinator_count;      /* those here whose groups are still to be listed */
    int64_t asked_time;             /* of the ListOffsets at hand */
    int64_t begun_ms, waits_since_ms;
    cnk_list_offsets_part *bounds; /* two for each partition */
    cnk_sync_step *measured, *checked, *after_groups, *after_covered, *after_marks, *after_options;
    cnk_coord_topic *call_topics; /* each call of a coordinator reuses both arrays */
    cnk_coord_offset *call_offsets;
    size_t call_capacity;
    const cnk_describe_acls_response *source_acls; /* NULL: they are not copied in this round */
    cnk_kclient_response *kept_acls;               /* its memory */
    cnk_alter_acls acls;
    const cnk_sync_probe *probes;
    bool ends_with_comparison, only_compares, is_comparing;
} cnk_sync_round;

typedef struct cnk_sync_promotion {
    char *topics; /* patterns; NULL: none is ordered */
    bool force;
    bool asked, done; /* a request has come since its last round began; the answer is ready */
    bool is_compared; /* a comparison has let it go on */
    int64_t asked_ms, quiet_since_ms;
    int64_t rewind_failed_ms;   /* each rewind has failed since then; or 0 */
    uint64_t quiet_ends;        /* a sum over the ends that have not changed since then */
    cnk_writer waiting, report; /* strings in JSON */
    size_t waiting_count, report_count;
    int error;
    char refusal[2 * CNK_LINK_REASON_BYTES];
} cnk_sync_promotion;

struct cnk_sync {
    cnk_service_task task;
    cnk_link *link;
    cnk_link_duty *duty; /* NULL: it has stopped, and frees itself at its next step */
    cnk_context context;
    cnk_sync_step *step;
    cnk_sync_step *release; /* frees the answer of `op`; may be NULL */
    bool interrupted;       /* a new round takes the place of the next step */
    cnk_arena arena;        /* the round's */
    cnk_sync_round round;
    cnk_sync_promotion promotion;
    cnk_comparison comparison;
    cnk_writer groups; /* for the status: the verdicts of sync_look.h */
    cnk_writer moved;  /* for a forced promotion: a topic, a moved group and their difference, as texts, and so on */

    struct cnk_sync_snapshot *history[CNK_SYNC_SNAPSHOTS]; /* each may be NULL */
    int64_t behind_since_ms;                               /* some copy has been over a round behind since then; or 0 */
    bool lacks_copies;                                     /* the last wait for new copies was in vain */
    int64_t acls_paused_until_ms;

    struct { /* failover.c */
        bool knows_groups;
        size_t late_groups, early_groups, idle_groups;
    } failover;

    cnk_list seen; /* sync_activity.c's commits */
    cnk_map seen_by_key;

    cnk_kclient_call call;
    int64_t called_ms;
    cnk_kclient_response *kept;
    const void *response; /* the last one; NULL: `why` says why there is none */
    char why[CNK_LINK_REASON_BYTES];
    union {
        cnk_list_offsets offsets;
        cnk_group_call group;
        cnk_share_offsets share;
        cnk_ensure_topic create;
        cnk_alter_configs alter;
        cnk_delete_records trim;
        cnk_describe describe;
        cnk_measure measure;
        cnk_link_survey survey;
    } op;
};

static inline cnk_text cnk_sync_text(cnk_kafka_string s) {
    return s.len > 0 ? (cnk_text){s.data, (size_t)s.len} : (cnk_text){"", 0};
}
static inline int64_t cnk_sync_now_ms(const cnk_sync *s) {
    return (int64_t)(cnk_shard_now_ns(s->link->shard) / 1000000);
}

/* Copies no ACLs for a moment, since a promotion may wait that the option `promoting` does not name yet. */
static inline void cnk_sync_pause_acls(cnk_sync *s) {
    s->acls_paused_until_ms = cnk_sync_now_ms(s) + CNK_SYNC_ACL_PAUSE_MS;
}

/* Returns whether the group has yet to read records that the source has, and that lie before the copy's start. */
static inline bool cnk_sync_is_before_start(const cnk_sync_commit *c) {
    const cnk_sync_partition *p = c->partition;
    if (p->error != 0 || c->offset < 0 || p->source_start < 0) return false;
    return c->offset < p->start && c->local < p->start && p->source_start < p->start;
}

/* Returns whether the round copies commits. */
static inline bool cnk_sync_copies_commits(const cnk_sync *s) {
    return s->round.promotes || (s->round.follows && s->link->settings.sync_groups);
}

/* Returns the text of the last operation's error. */
static inline const char *cnk_sync_failure(const cnk_sync *s) {
    return s->task.text && s->task.text[0] ? s->task.text : chronik_strerror(s->task.error);
}

/* Empties a growing writer, and frees its memory. */
static inline void cnk_sync_clear(cnk_writer *w) {
    cnk_writer_free(w);
    cnk_writer_growing(w, 0);
}

/* ---- sync_steps.c ---- */

/* Returns the task's next step for an operation, and limits its time. `step` follows unless the round is interrupted. */
cnk_service_step *cnk_sync_then(cnk_sync *s, cnk_sync_step *step);
/* Goes on with the round's next step, in a later turn. */
void cnk_sync_continue(cnk_sync *s);
/* Skips the round's other steps. */
void cnk_sync_finish(cnk_sync *s);
/* Ends the round early. The status, and a promotion that waits for the round, show the reason. */
void cnk_sync_give_up(cnk_sync *s, const char *format, ...) CHRONIK_PRINTF(2, 3);
/* Frees the answer of the last operation. */
void cnk_sync_release(cnk_sync *s);
/* Returns a zeroed array that lives as long as the round. After NULL, the round is given up and the step must return. */
void *cnk_sync_array(cnk_sync *s, size_t count, size_t size);
/* Copies a text, with a NUL behind it, likewise. */
const char *cnk_sync_copy(cnk_sync *s, cnk_text text);
/* Sends a request to the source. `how` has the node and the versions. A NULL message asks for all topics. */
void cnk_sync_ask(cnk_sync *s, cnk_kclient_call how, const cnk_kafka_message *message, const void *request,
                  cnk_sync_step *step);
/* Calls a coordinator here: that of a partition or, for -1, that of the call's group. `op.group` has the response. */
void cnk_sync_call_group(cnk_sync *s, int32_t partition, const cnk_group_request *call, cnk_sync_step *step);
/* Adds the groups of a coordinator's list to `listed`, except reserved ones. Returns false if the round is given up. */
bool cnk_sync_take_listed(cnk_sync *s);
/* Puts a group with space for so many commits in front of a list. It borrows the id. After NULL, the round is given up. */
cnk_sync_group *cnk_sync_add_group(cnk_sync *s, cnk_sync_group **list, cnk_text id, size_t commits);
/* Sets a dynamic option of the link. */
void cnk_sync_store(cnk_sync *s, const char *option, const char *value, cnk_sync_step *step);
/* Returns a partition of the round, or NULL. */
cnk_sync_partition *cnk_sync_partition_of(const cnk_sync *s, cnk_text topic, int32_t number);
/* Writes a sentence, behind a blank, about a commit that differs here from the source's; "" if none does. */
void cnk_sync_tell_difference(const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]);
/* Adds a reason for which the promotion waits. */
void cnk_sync_wait_for(cnk_sync *s, const char *format, ...) CHRONIK_PRINTF(2, 3);
/* Forgets these reasons. */
void cnk_sync_wait_clear(cnk_sync *s);

/* ---- sync_offsets.c ---- */

/* Finds the source's topics and their leaders. */
void cnk_sync_read_topics(cnk_sync *s);
/* Counts a topic of the source that no pattern matches, unless it is internal or exists here. It borrows the name. */
void cnk_sync_count_unfollowed(cnk_sync_round *r, const char *name);
/* Reads the source's ends. */
void cnk_sync_read_ends(cnk_sync *s);
/* Reads the source's starts, if a group, a comparison or a promotion needs them. */
void cnk_sync_read_starts(cnk_sync *s);
/* Reads the offsets of the copies, and then calls `next`. Each partition has its own error. */
void cnk_sync_measure(cnk_sync *s, cnk_sync_step *next);
/* Reads the states of the copies, and then calls `next`, for which `op.survey` has their reasons. */
void cnk_sync_survey(cnk_sync *s, cnk_sync_step *next);

/* ---- sync_groups.c, sync_commits.c, sync_acls.c, sync_group_options.c: each does nothing unless the settings or a promotion ask for it ---- */

/* Reads the source's groups that have commits in following topics. */
void cnk_sync_read_groups(cnk_sync *s);
/* Reads them for the promoted topics' sake, in a round that copies no commits. */
void cnk_sync_read_late_groups(cnk_sync *s);
/* Writes a sentence, behind a blank, that names the group's topics without a copy; "" if there are none. Returns whether
 * the link is to copy one of them. */
bool cnk_sync_tell_absent(const cnk_sync *s, const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]);
/* Writes the commits that differ here, once the copy has passed the source's ends (L6). Then it trims (L5). */
void cnk_sync_write_commits(cnk_sync *s);
/* Reads `local` for the due commits of a list, and then calls `next`. Those that differ stay due. A failure becomes the
 * group's obstacle. */
void cnk_sync_compare_groups(cnk_sync *s, cnk_sync_group *list, cnk_sync_step *next);
/* Writes the due commits of a list as copies, likewise. */
void cnk_sync_write_groups(cnk_sync *s, cnk_sync_group *list, cnk_sync_step *next);
/* Reads the source's ACLs. If one has changed, it then reads the topics again. */
void cnk_sync_read_acls(cnk_sync *s);
/* Adds the source's ACLs, and removes the copied ones that it has deleted. */
void cnk_sync_copy_acls(cnk_sync *s);

/* Adds the groups that have options at the source and may come to read the copies. */
void cnk_sync_list_group_options(cnk_sync *s);
/* Gives the groups in `response`, of a DescribeConfigs, the options that they have at the source. Then it calls `next`. */
void cnk_sync_copy_group_options(cnk_sync *s, cnk_sync_step *next);

/* ---- promote.c, promote_rewind.c ---- */

/* Freezes the topics' ACLs (L24). It completes the promotion if no topic that it names still follows. */
void cnk_promote_begin(cnk_sync *s);
/* Refuses the promotion if a partition has stopped. */
void cnk_promote_check_states(cnk_sync *s);
/* Reads the states of the copies, and calls `next` unless these refuse a promotion. */
void cnk_promote_check_states_then(cnk_sync *s, cnk_sync_step *next);
/* Refuses the promotion if a difference blocks it (L20). */
void cnk_promote_check_differences(cnk_sync *s);
/* Goes on only if nothing can be lost (L7). */
void cnk_promote_judge(cnk_sync *s);
/* Returns whether all partitions to promote had leaders when they were measured. Otherwise it gives the round up. */
bool cnk_promote_has_leaders(cnk_sync *s);
/* Rewinds the copied commits that are ahead of a copy (L23). */
void cnk_promote_rewind(cnk_sync *s);
/* Marks the topics, waits until they take records, and writes the report. */
void cnk_promote_commit(cnk_sync *s);
/* Reports the records that the source of a promoted topic has, and the topic lacks. */
void cnk_promote_watch(cnk_sync *s);

#endif
