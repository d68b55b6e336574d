/* Unclean recovery, as its files share it. The node that gets the command drives it, and asks all survivors the same questions.
 *
 *     unclean.c           the driver: surveys, takes the next step, and surveys again until nothing is left to do
 *     unclean_survey.c    a survivor's list of its replicas, and the verdict on each group
 *     unclean_survivor.c  a survivor checks a question, and carries the step out
 *     unclean_txns.c      finds and aborts the transactions that no coordinator will end
 *
 * A question, little-endian: u8 step · u64 id of the recovery (0: only a plan) · u8 lost nodes, each i32 · the survivors as a set
 * · the step's body. A set: u8 count, each: i32 node · 16 directory. An answer with an error may have a sentence.
 *
 * Owner: shard 0's thread. A survivor's answer tours its other shards. */
#ifndef CNK_CONTROLLER_UNCLEAN_H
#define CNK_CONTROLLER_UNCLEAN_H

#include "broker/controller/op_unclean.h"
#include "broker/shard/peers.h"

typedef enum cnk_unclean_step {                     /* nodes tell each other these numbers */
                                CNK_UNCLEAN_CLAIM,  /* from now on other recoveries are refused. Answer: 16 directory */
                                CNK_UNCLEAN_SURVEY, /* answer: unclean_survey.c */
                                CNK_UNCLEAN_DISMISS, /* the set of lost directories · an order, if the metadata has no majority */
                                CNK_UNCLEAN_FORCE, /* orders */
                                CNK_UNCLEAN_KNOWN, /* these two: unclean_txns.c */
                                CNK_UNCLEAN_ABORT
} cnk_unclean_step;

typedef struct cnk_unclean_question {
    uint8_t step;
    uint64_t id;
    cnk_unclean_lost lost;
    cnk_node_set survivors; /* CLAIM has no directories yet */
} cnk_unclean_question;

typedef struct cnk_unclean_order { /* u64 stream · i32 node · u32 term · u64 last index */
    uint64_t stream;
    int32_t node; /* it is to lead */
    uint32_t term;
    uint64_t last_index; /* of its replica in the survey; 0: it has none, and begins an empty one */
} cnk_unclean_order;

/* ---- unclean_survey.c ---- */

typedef enum cnk_group_verdict {
    CNK_GROUP_LED,      /* it has a leader with a majority */
    CNK_GROUP_ELECTS,   /* the survivors can elect one */
    CNK_GROUP_CHANGES,  /* its logs are still changing: survey again */
    CNK_GROUP_STRANDED, /* no survivor can be elected */
    CNK_GROUP_DESERTED, /* no voter is lost, but too few of them have a replica */
    CNK_GROUP_BROKEN    /* no replica can be opened */
} cnk_group_verdict;

typedef struct cnk_surveyed_group {
    cnk_group_verdict verdict;
    cnk_unclean_order order; /* for its best replica */
    int64_t end_offset, newest_ms;
    const struct cnk_surveyed_replica *first, *end; /* its replicas, in the survey */
    bool damaged;                                   /* its best replica is damaged */
    bool behind;                                    /* the driver's own replica has less */
} cnk_surveyed_group;

typedef struct cnk_survey {
    struct cnk_surveyed_replica *replicas;
    size_t count, capacity;
    cnk_surveyed_group *groups; /* after cnk_controller_survey_judge, by stream */
    size_t group_count;
    cnk_node_set lost;        /* the directories to dismiss */
    size_t current, informed; /* survivors that have current metadata; that have this recovery's dismissal */
} cnk_survey;

/* Appends a set of nodes in the format above. */
void cnk_controller_unclean_set_write(cnk_writer *w, const cnk_node_set *set);
/* Reads a set of nodes. Invalid bytes fail the reader. */
cnk_node_set cnk_controller_unclean_set_read(cnk_reader *r);
/* Returns the index of this node and directory in the set, or -1. */
int cnk_controller_unclean_set_find(const cnk_node_set *set, const cnk_voter *who);
/* Adds a node with its directory, unless the set has it or is full. */
void cnk_controller_unclean_set_add(cnk_node_set *set, const cnk_voter *who);

/* Adds the shard's replicas to the answer, and their lost members to the set. Shard 0 comes first. */
void cnk_controller_survey_write(const cnk_nodes *nodes, const cnk_unclean_question *question, cnk_node_set *lost,
                                 cnk_writer *answer);
/* Adds a survivor's answer to the survey. Returns 0, EPROTO or ENOMEM. */
int cnk_controller_survey_add(cnk_survey *survey, size_t survivor, size_t survivor_count, cnk_reader *answer);
/* Groups the replicas by stream, and gives each group its verdict. The driver is the first survivor. Returns 0 or
 * ENOMEM. */
int cnk_controller_survey_judge(cnk_survey *survey, const cnk_node_set *survivors);
/* Returns a stream's group in a judged survey, or NULL if no survivor has the stream. */
const cnk_surveyed_group *cnk_controller_survey_find(const cnk_survey *survey, uint64_t stream);
/* Returns true if that survivor has a replica of the group. */
bool cnk_controller_survey_holds(const cnk_surveyed_group *group, size_t survivor);
/* Frees the survey's arrays, and zeroes it for the next one. */
void cnk_controller_survey_clear(cnk_survey *survey);

/* ---- unclean_survivor.c ---- */

/* Appends a question without the step's body. */
void cnk_controller_unclean_question_write(cnk_writer *w, const cnk_unclean_question *question);
/* Appends an order to a question's body. */
void cnk_controller_unclean_order_write(cnk_writer *w, const cnk_unclean_order *order);
/* Asks this node. `call` is as for cnk_cluster_ask, but may be done from inside. 0 or ENOMEM. */
int cnk_controller_unclean_ask_self(cnk_nodes *nodes, cnk_reader question, cnk_cluster_call *call);
/* Serves a question of the node that drives a recovery. An error is for the caller to answer with. */
int cnk_controller_unclean_asked(cnk_nodes *nodes, const cnk_asked *asked, cnk_reader question);

/* ---- unclean_txns.c ---- */

typedef struct cnk_hanging {    /* the driver's */
    struct cnk_hanging_txn *at; /* open transactions that no coordinator has named so far */
    size_t count, capacity;
    cnk_map coordinators; /* the streams of those that have answered */
} cnk_hanging;

/* Appends the open transactions in the shard's partitions, which end the answer to SURVEY. Returns 0 or ENOMEM. */
int cnk_controller_hanging_write_open(const cnk_nodes *nodes, cnk_writer *answer);
/* Adds the open transactions of such an answer. Returns 0, EPROTO or ENOMEM. */
int cnk_controller_hanging_add(cnk_hanging *hanging, cnk_reader answer);
/* Appends the answer to KNOWN: the shard's active coordinators, and the transactions that they will end. */
void cnk_controller_hanging_write_known(const cnk_nodes *nodes, cnk_writer *answer);
/* Removes the transactions that an answer to KNOWN names, and notes its coordinators. Returns 0, EPROTO or ENOMEM. */
int cnk_controller_hanging_remove(cnk_hanging *hanging, cnk_reader answer);
/* Appends the remaining transactions as the body of ABORT. */
void cnk_controller_hanging_write(const cnk_hanging *hanging, cnk_writer *question);
/* Aborts the question's transactions in this shard's partitions, and adds their number to *aborted. Returns 0, EPROTO
 * or ENOSPC. */
int cnk_controller_hanging_abort(cnk_nodes *nodes, cnk_reader question, uint32_t *aborted);
/* Frees the list, and zeroes it. */
void cnk_controller_hanging_clear(cnk_hanging *hanging);

/* Ends the recovery that this node drives with ESHUTDOWN, unless its job at the store is running. */
void cnk_controller_unclean_stop(cnk_broker *broker);

#endif
