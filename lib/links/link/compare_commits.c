/* Finds copied commits that the source has deleted since. The link keeps them, since an expiry looks the same as a deletion.
 * They block a promotion if the group has begun the topic again at the source.
 *
 *     list the groups of a coordinator ─► fetch each one's copied commits ─► the next coordinator
 *
 * Owner: shard 0. */
#include "broker/coord/copied.h"
#include "links/link/sync_round.h"

static void ask_next(cnk_sync *s);

static const cnk_sync_group *source_group(const cnk_sync *s, cnk_text id) {
    const cnk_sync_group *g = s->round.groups;
    while (g && !cnk_text_equal(g->id, id)) g = g->next;
    return g;
}

static bool is_compared(const cnk_sync *s, const cnk_sync_partition *p) {
    if (p == NULL || !p->topic->follows || p->topic->source_partitions == 0) return false;
    return s->link->settings.sync_groups || p->topic->ordered;
}

/* Names at most one partition of the topic. `theirs` is NULL if the source lacks the group. */
static void compare_topic(cnk_sync *s, const char *group, const cnk_sync_group *theirs, const cnk_coord_topic *topic) {
    for (const cnk_coord_offset *o = topic->offsets; o < topic->offsets + topic->offset_count; o++) {
        const cnk_sync_partition *p = o->offset > 0 ? cnk_sync_partition_of(s, topic->name, o->partition) : NULL;
        if (!is_compared(s, p) || o->offset <= p->start) continue;

        bool has_topic = false, has_partition = false;
        for (size_t i = 0; theirs && i < theirs->commit_count && !has_partition; i++) {
            const cnk_sync_commit *c = &theirs->commits[i];
            has_topic |= c->offset >= 0 && c->partition->topic == p->topic;
            has_partition = c->offset >= 0 && c->partition == p;
        }
        if (has_partition) continue;

        cnk_compare_add(
            s, has_topic ? CNK_DIFFERENCE_BLOCKS : CNK_DIFFERENCE_NOTED, "commits", group, p->topic->meta->name,
            "The group %.200s is at offset %lld in partition %d of %s here, and the source has deleted that commit. To "
            "read the earlier records, delete the group here; the link then copies it again.",
            group, (long long)o->offset, (int)p->number, p->topic->meta->name);
        return;
    }
}

static bool has_own_commits(const cnk_group_request *call) {
    for (size_t t = 0; t < call->topic_count; t++)
        for (size_t i = 0; i < call->topics[t].offset_count; i++)
            if (call->topics[t].offsets[i].offset < 0) return true;
    return false;
}

/* Only a promotion needs all coordinators. */
static void end_call(cnk_sync *s) {
    const int error = s->task.error;
    cnk_sync_release(s);

    if (error != 0 && error != CHRONIK_EGROUPNOTFOUND && s->round.promotes)
        cnk_sync_give_up(s, "The groups here cannot be read: %s.", chronik_strerror(error));
    else
        ask_next(s);
}

/* A group that has moved may be deleted at the source. */
static void on_commits(cnk_sync *s) {
    const cnk_group_request *call = &s->op.group.call;
    const cnk_text id = s->round.listed->id;
    const cnk_sync_group *theirs = source_group(s, id);
    s->round.listed = s->round.listed->next;

    if (s->task.error == 0 && !has_own_commits(call) && !(theirs && theirs->obstacle))
        for (size_t t = 0; t < call->topic_count; t++) compare_topic(s, id.p, theirs, &call->topics[t]);
    end_call(s);
}

/* The link copies a share group's start over any copied one. So only a topic that the group lacks at the source can differ. */
static void compare_queue(cnk_sync *s, const char *group, const cnk_sync_group *theirs, cnk_text topic) {
    const cnk_sync_partition *p = cnk_sync_partition_of(s, topic, 0);
    if (!is_compared(s, p)) return;

    for (size_t i = 0; theirs && i < theirs->commit_count; i++)
        if (theirs->commits[i].partition->topic == p->topic) return;

    cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "commits", group, p->topic->meta->name,
                    "The share group %.200s has a start offset in %s here, and none at the source. If it was deleted "
                    "there to run its jobs again, delete it here too.",
                    group, p->topic->meta->name);
}

static void on_share_topics(cnk_sync *s) {
    const cnk_group_request *call = &s->op.group.call;
    const cnk_text id = s->round.listed->id;
    const cnk_sync_group *theirs = source_group(s, id);
    s->round.listed = s->round.listed->next;

    if (s->task.error == 0 && !(theirs && theirs->obstacle))
        for (size_t t = 0; t < call->topic_count; t++) compare_queue(s, id.p, theirs, call->topics[t].name);
    end_call(s);
}

static void on_groups(cnk_sync *s) {
    if (cnk_sync_take_listed(s)) end_call(s);
}

static void ask_next(cnk_sync *s) {
    cnk_sync_round *r = &s->round;

    if (r->listed && r->listed->share) {
        const cnk_group_request topics = {.head = {.kind = CNK_GROUP_SHARE_TOPICS, .key = r->listed->id},
                                          .all_topics = true};
        cnk_sync_call_group(s, -1, &topics, on_share_topics);
    } else if (r->listed) {
        const cnk_group_request copies = {.head = {.kind = CNK_GROUP_OFFSET_FETCH, .key = r->listed->id},
                                          .generation = -1,
                                          .all_topics = true,
                                          .retention_ms = CNK_COORD_COPIED};
        cnk_sync_call_group(s, -1, &copies, on_commits);
    } else if (r->coordinator_count > 0) {
        cnk_sync_call_group(s, --r->coordinator_count, &(cnk_group_request){.head.kind = CNK_GROUP_LIST}, on_groups);
    } else {
        cnk_sync_continue(s);
    }
}

void cnk_compare_commits(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    const bool has_all_groups = r->brokers && !r->groups_hidden && !r->commits_unknown;

    s->round.coordinator_count = has_all_groups ? cnk_broker_group_partitions(s->link->shard) : 0;
    ask_next(s);
}
