/* Members of consumer, share and streams groups: epochs, fencing, sessions.
 *
 * A heartbeat is a row of clean steps: make the group, store the member, make the target, move the member. A step that
 * writes records ends with cnk_coord_out_continue, and the call begins again on the new state. heartbeat.c shows how.
 *
 * Owner: the instance's shard. */
#ifndef CNK_COORD_MEMBERS_H
#define CNK_COORD_MEMBERS_H

#include "broker/coord/parts.h"

/* Answers the call with an error and a sentence. Returns 0. */
int cnk_members_refuse(cnk_group_request *call, cnk_coord_out *out, int error, const char *format, ...)
    CHRONIK_PRINTF(4, 5);
int cnk_members_no_group(const cnk_groups *m, cnk_group_request *call, cnk_coord_out *out); /* none of call->type */
/* Ends a step that has written records, or has failed to: the call continues. Returns `code`. */
int cnk_members_continue(cnk_group_request *call, cnk_coord_out *out, int code);
/* Whether the step has neither failed, answered nor written. */
bool cnk_members_go_on(int rc, const cnk_group_request *call, const cnk_coord_out *out);
/* Checks the fields that the heartbeats of consumer and streams groups have in common. NULL: they are well-formed. */
const char *cnk_members_flaw(const cnk_group_request *call, bool needs_id);
/* Sets ret_member_id, once: to the caller's id, or else to a random one. 0 or ENOMEM. */
int cnk_members_name(const cnk_groups *m, cnk_group_request *call);

/* Makes a group of call->type, and continues the call. An empty group changes its type and keeps its offsets, but never
 * to or from a share group. */
int cnk_members_make_group(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);

/* The beginning of every heartbeat. It makes the group or converts an empty one, lets a member leave, fences, checks the
 * group's size, and gives a static member's records to its successor. In all these cases the step is over, and
 * call->head.answered is set. Otherwise *ret_part is the group, and *ret_member the member, or NULL for a new one.
 * Its id is call->ret_member_id. `owns_more`: see cnk_members_owns_more. */
int cnk_members_enter(cnk_groups *m, cnk_group_request *call,
                      bool (*owns_more)(const cnk_part_member *member, const cnk_group_request *call),
                      cnk_coord_out *out, cnk_part **ret_part, cnk_part_member **ret_member);
/* Whether the caller may own partitions outside its assignment. Then its previous epoch is fenced. */
bool cnk_members_owns_more(const cnk_part_member *member, const cnk_group_request *call);
bool cnk_members_full(const cnk_part *part, cnk_text new_id);
int cnk_members_check(const cnk_part *part, cnk_text id, cnk_text instance_id); /* 0, EUNKNOWNMEMBER, EFENCEDINSTANCE */
void cnk_members_put_removal(cnk_part_writer *w, const cnk_part_member *member); /* without the next epoch */
void cnk_members_put_successor(cnk_part_writer *w, const cnk_part_member *member, cnk_text id);
/* The member's info, updated with the heartbeat's common fields. `member` may be NULL. */
cnk_member_info cnk_members_info(const cnk_part_member *member, const cnk_group_request *call);
/* Writes the begun value as the member's record. Returns false if it is unchanged, or after an error such as ETOOLARGE. */
bool cnk_members_put_info(cnk_part_writer *w, const cnk_part *part, cnk_text id, size_t bytes_max);

/* The end of every heartbeat: renews the session, and answers with the epoch and the interval. `waits`: the member
 * expects partitions soon. An answer without news needs no proof that this node still leads. */
void cnk_members_answer(cnk_part_member *member, cnk_group_request *call, int32_t epoch, bool waits, bool news,
                        cnk_coord_out *out);

/* At the end of either timeout the member is removed. */
void cnk_members_session_start(cnk_part_member *member);
void cnk_members_rebalance_start(cnk_part_member *member);
void cnk_members_timeouts_update(cnk_part_member *member); /* after its record */
void cnk_members_loaded(cnk_part_member *member);

/* 0, or the error for the whole call. */
int cnk_members_check_commit(const cnk_part *part, const cnk_group_request *call);
int cnk_members_check_fetch(const cnk_part *part, const cnk_group_request *call);

#endif
