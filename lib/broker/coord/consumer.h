/* Consumer groups (KIP-848), shared by their source files. Owner: the instance's shard. */
#ifndef CNK_COORD_CONSUMER_H
#define CNK_COORD_CONSUMER_H

#include "broker/coord/heartbeat.h"

#define CNK_CONSUMER_EXPRESSIONS_MAX 100 /* in one group */

typedef struct cnk_consumer_group {
    cnk_part part;
    cnk_map expressions;   /* that members have: text → cnk_part_topic */
    uint64_t too_costly;   /* the hash of the last expression whose job ran out of work or room */
    uint64_t user_changes; /* rises when the users of an expression may have changed */
    cnk_coord_timer upkeep;
} cnk_consumer_group;

typedef struct cnk_consumer_member {
    cnk_part_member member;
    /* In memory only: the user of its last heartbeat with an expression. */
    cnk_heartbeat_user user;
    char *user_texts;
} cnk_consumer_member;

static inline cnk_consumer_member *cnk_consumer_member_of(cnk_part_member *member) {
    return CNK_CONTAINER(member, cnk_consumer_member, member);
}

static inline cnk_consumer_group *cnk_consumer_group_of(cnk_part *part) {
    return CNK_CONTAINER(part, cnk_consumer_group, part);
}

extern const cnk_part_kind cnk_consumer_kind;

/* expressions.c */
int cnk_expressions_check(cnk_part *part, cnk_group_request *call,
                          cnk_coord_out *out); /* may refuse; part may be NULL */
int cnk_expressions_refresh(cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out);
int cnk_expressions_drop_unused(cnk_part *part, cnk_coord_out *out);

/* migrate.c */
int cnk_migrate_up(cnk_group *g, cnk_group_request *call, cnk_coord_out *out); /* refuses the call, or continues it */
int cnk_migrate_down(const cnk_part *part, cnk_coord_out *out); /* if the group is ready; EAGAIN: ask again later */

/* mixed.c: the calls of classic members */
int cnk_mixed_join(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
int cnk_mixed_sync(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
int cnk_mixed_heartbeat(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
int cnk_mixed_leave(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out);
cnk_text cnk_mixed_metadata(const cnk_member_info *info, cnk_text protocol); /* null: it does not speak that */
/* The first of these that all classic members speak, or null. */
cnk_text cnk_mixed_protocol(const cnk_part *part, const cnk_coord_protocol *protocols, size_t count);

#endif
