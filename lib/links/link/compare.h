/* The comparison of both sides as they will be after a promotion (L20). Its steps belong to a round of sync_round.h.
 * Shard 0 of the metadata's leader. */
#ifndef CNK_LINK_COMPARE_H
#define CNK_LINK_COMPARE_H

#include "links/link/worker.h"

struct cnk_sync;

enum { CNK_DIFFERENCE_BYTES = 2048 };

typedef enum cnk_difference_severity {
    CNK_DIFFERENCE_ACCEPTED, /* the link's `accept` names it, or another option asks for it */
    CNK_DIFFERENCE_NOTED,    /* it needs no action, so it raises no problem */
    CNK_DIFFERENCE_LISTED,
    CNK_DIFFERENCE_PENDING, /* it blocks, unless discovery removes it while the promotion waits */
    CNK_DIFFERENCE_BLOCKS   /* records would be lost, or a guard weakened */
} cnk_difference_severity;

typedef struct cnk_difference {
    cnk_difference_severity severity;
    const char *name;   /* KIND:SUBJECT */
    const char *topics; /* those that it concerns, with commas; "": all */
    const char *reason;
} cnk_difference;

typedef struct cnk_comparison {
    cnk_writer last, draft; /* differences, for cnk_compare_next */
    bool exists, is_outdated;
    int64_t made_ms;
    uint64_t image_version;
    bool lacks_group_options; /* the source does */
    bool source_has_acls;     /* it has an authorizer */
    size_t next_topic;
} cnk_comparison;

/* ---- compare.c ---- */

/* Returns whether the round should end with a comparison. */
bool cnk_compare_is_due(const struct cnk_sync *s);
/* Begins a comparison, and reads the offsets of the copies. */
void cnk_compare_begin(struct cnk_sync *s);
/* Adds a difference. Its name is made of `kind` and `subject`. */
void cnk_compare_add(struct cnk_sync *s, cnk_difference_severity severity, const char *kind, const char *subject,
                     const char *topics, const char *format, ...) CHRONIK_PRINTF(6, 7);
/* Returns whether the link's option `accept` names a difference. A kind with a ! in front needs a pattern with one. */
bool cnk_compare_is_accepted(const cnk_link *link, const char *kind, const char *subject);
/* Returns the reason of a difference of the last comparison, or NULL unless that blocks. */
const char *cnk_compare_blocker(const struct cnk_sync *s, const char *kind, const char *subject);
/* Replaces the last comparison by the new one. */
void cnk_compare_end(struct cnk_sync *s);
/* Forgets the last comparison. */
void cnk_compare_clear(struct cnk_sync *s);
/* Reads the next difference, which borrows its texts. Returns false at the end. */
bool cnk_compare_next(cnk_reader *differences, cnk_difference *ret_difference);
/* Writes the members "compared_ms_ago" and "differences". */
void cnk_compare_put(const struct cnk_sync *s, cnk_writer *json);

/* ---- compare_records.c, compare_commits.c, compare_options.c, compare_hidden.c, compare_acls.c ---- */

/* Writes what becomes of a view's copy. Returns false if the topic is none. */
bool cnk_compare_explain_view(const cnk_meta_topic *copy, char ret_text[CNK_DIFFERENCE_BYTES]);
/* Returns whether `follow` has a pattern for all topics, and misses this one only because its name begins with `_`. */
bool cnk_compare_is_left_out(const cnk_link *link, const char *topic);
/* Compares topics, views, schemas and starts, and finds the records that retention will delete. */
void cnk_compare_records(struct cnk_sync *s);
/* Finds the copied commits that the source lacks. */
void cnk_compare_commits(struct cnk_sync *s);
/* Compares the options of topics and groups. */
void cnk_compare_options(struct cnk_sync *s);
/* Compares the brokers' retention and guards. */
void cnk_compare_brokers(struct cnk_sync *s);
/* Finds the patterns of `follow` whose topics the source may hide from the link. It follows cnk_compare_acls, and reads
 * that step's response. */
void cnk_compare_hidden(struct cnk_sync *s);
/* Compares the ACLs. */
void cnk_compare_acls(struct cnk_sync *s);

#endif
