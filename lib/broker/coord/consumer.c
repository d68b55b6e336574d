/* Consumer groups (KIP-848): the rules of their requests, the choice of an assignor, and the upkeep after a member goes.
 *
 * Owner: the instance's shard. */
#include "broker/coord/consumer.h"

#define UPKEEP_RETRY_NS (CNK_COORD_RETRY_MS * UINT64_C(1000000))

enum { UNIFORM, RANGE, ASSIGNORS };

static const struct {
    const char *name, *class_name; /* group.consumer.assignors may have either */
    cnk_assignor run;
} assignors[ASSIGNORS] = {{"uniform", "UniformAssignor", cnk_assign_uniform},
                          {"range", "RangeAssignor", cnk_assign_range}};

/* The assignor's place in the list, or NULL. */
static const char *offered(const char *list, size_t i) {
    const char *at = strstr(list, assignors[i].name);
    return at ? at : strstr(list, assignors[i].class_name);
}

static size_t assignor_find(const char *list, cnk_text name) {
    size_t i = 0;
    while (i < ASSIGNORS && !(cnk_text_is(name, assignors[i].name) && offered(list, i))) i++;
    return i;
}

/* The members vote. A tie goes to the first of the list. */
static cnk_assignor choose_assignor(const cnk_part *part, const char **ret_name) {
    const char *list = cnk_meta_group_settings(cnk_part_image(part), cnk_group_id(part->group)).consumer_assignors;
    const char *uniform = offered(list, UNIFORM), *range = offered(list, RANGE);
    size_t votes[ASSIGNORS + 1] = {0}, best = range && (!uniform || range < uniform) ? RANGE : UNIFORM;
    CNK_LIST_EACH (node, &part->members)
        votes[assignor_find(list, CNK_CONTAINER(node, cnk_part_member, node)->info.assignor)]++;
    for (size_t i = 0; i < ASSIGNORS; i++)
        if (votes[i] > votes[best]) best = i;
    *ret_name = assignors[best].name;
    return assignors[best].run;
}

/* NULL: the request is well-formed. */
static const char *flaw_of(const cnk_group_request *call) {
    const cnk_group_heartbeat *h = &call->heartbeat;
    const int32_t epoch = call->generation;
    const char *flaw = cnk_members_flaw(call, call->version >= 1 || epoch > 0 || epoch == CNK_MEMBER_LEAVES);
    if (flaw || epoch != CNK_MEMBER_JOINS) return flaw;
    if (!h->has_owned || h->owned.count > 0) return "A join needs an empty list of TopicPartitions.";
    return h->has_topics || h->regex.p ? NULL : "A join needs SubscribedTopicNames or SubscribedTopicRegex.";
}

static int heartbeat(cnk_groups *m, cnk_group_request *call, cnk_coord_out *out) {
    const char *flaw = flaw_of(call);
    out->clean = out->rebalance = true;
    if (flaw) return cnk_members_refuse(call, out, CHRONIK_EINVALIDREQUEST, "%s", flaw);
    if (call->heartbeat.assignor.p) {
        const char *list = cnk_meta_group_settings(cnk_coord_image(m->instance), call->head.key).consumer_assignors;
        if (assignor_find(list, call->heartbeat.assignor) == ASSIGNORS)
            return cnk_members_refuse(call, out, CHRONIK_EASSIGNOR, "group.remote.assignor must be one of: %s.", list);
    }
    cnk_group *g = cnk_groups_find(m, call->head.key);
    const int rc = cnk_expressions_check(g ? g->parts[CNK_GROUP_CONSUMER] : NULL, call, out);
    if (call->head.answered) return rc;
    if (g == NULL || g->part || g->state == CNK_COORD_EMPTY) return cnk_heartbeat_step(m, call, out);
    if (call->generation == CNK_MEMBER_JOINS) return cnk_migrate_up(g, call, out);
    /* The group may have become classic when this member's session ended. GROUP_ID_NOT_FOUND would end the client. */
    return cnk_members_refuse(call, out, CHRONIK_EUNKNOWNMEMBER, "The group is classic. Join again with epoch 0.");
}

/* ---- upkeep ----------------------------------------------------------------------------------------------------- */

static int step_upkeep(void *machine, void *arg, cnk_coord_out *out) {
    const cnk_groups *m = machine;
    cnk_consumer_group *group = arg;
    out->clean = out->rebalance = true;
    int rc = cnk_expressions_drop_unused(&group->part, out);
    if (rc == 0) rc = cnk_migrate_down(&group->part, out);
    if (rc == 0 ? out->records.count > 0 : rc != CHRONIK_ETOOLARGE) /* the append may fail, too */
        cnk_coord_timer_set(m->shard, &group->upkeep, out->now_ns + UPKEEP_RETRY_NS);
    return rc;
}

static void on_upkeep(cnk_coord_timer *timer) {
    cnk_consumer_group *group = CNK_CONTAINER(timer, cnk_consumer_group, upkeep);
    cnk_coord_event(group->part.group->groups->instance, timer, step_upkeep, group);
}

static void upkeep_soon(cnk_part *part) {
    const cnk_groups *m = part->group->groups;
    cnk_coord_timer *timer = &cnk_consumer_group_of(part)->upkeep;
    timer->fire = on_upkeep;
    if (m->serving && (part->classic > 0 || part->records[CNK_PART_EXTRA].count > 0))
        cnk_coord_timer_set(m->shard, timer, cnk_coord_now_ns(m->shard));
}

static int count_names(cnk_part *part, const cnk_part_record *record, int change) {
    if (record == NULL) return 0;
    if (record->role == CNK_PART_EXTRA) return cnk_part_subscribe(part, record->as.expression.topics, change);
    if (record->role != CNK_PART_MEMBER || record->as.info.regex.len == 0) return 0;
    return cnk_part_names_count(&cnk_consumer_group_of(part)->expressions, record->as.info.regex, change);
}

static int applied(cnk_part *part, cnk_part_member *member, const cnk_part_record *old, const cnk_part_record *record) {
    const int rc = count_names(part, record, 1);
    if (member) upkeep_soon(part);
    if (member && old && old->role == CNK_PART_MEMBER && cnk_consumer_member_of(member)->user.principal.p)
        cnk_consumer_group_of(part)->user_changes++;
    return rc ? rc : count_names(part, old, -1);
}

static int loaded(cnk_part *part, cnk_coord_out *out) {
    (void)out;
    upkeep_soon(part);
    return 0;
}

static void free_(cnk_part *part) {
    cnk_coord_timer_clear(part->group->groups->shard, &cnk_consumer_group_of(part)->upkeep);
    cnk_part_names_free(&cnk_consumer_group_of(part)->expressions);
}

static void member_free(cnk_part_member *member) { cnk_free(cnk_consumer_member_of(member)->user_texts); }

const cnk_part_kind cnk_consumer_kind = {
    .type = CNK_GROUP_CONSUMER,
    .keys = {[CNK_PART_EPOCH] = 3,
             [CNK_PART_MEMBER] = 5,
             [CNK_PART_TARGET_EPOCH] = 6,
             [CNK_PART_TARGET] = 7,
             [CNK_PART_CURRENT] = 8,
             [CNK_PART_EXTRA] = 16},
    .part_size = sizeof(cnk_consumer_group),
    .member_size = sizeof(cnk_consumer_member),
    .read = cnk_part_record_read,
    .heartbeat = heartbeat,
    .describe = cnk_groups_describe_members,
    .steps = {[CNK_GROUP_JOIN] = cnk_mixed_join,
              [CNK_GROUP_SYNC] = cnk_mixed_sync,
              [CNK_GROUP_HEARTBEAT] = cnk_mixed_heartbeat,
              [CNK_GROUP_LEAVE] = cnk_mixed_leave},
    .applied = applied,
    .loaded = loaded,
    .free = free_,
    .member_free = member_free,
    .assignor = choose_assignor,
    .prepare = cnk_expressions_refresh,
};
