/* Keeps the target of a consumer or share group up to date.
 *
 * A change of members, subscriptions or topics raises the group's epoch. The next heartbeat makes a target for it. For a
 * large group a job does that. Its result is written for the epoch that it began with, even if the group has changed
 * meanwhile: else a busy group would never get a target.
 *
 * Owner: the instance's shard. */
#include "broker/coord/target.h"

#include <stdlib.h>

#define SMALL_GROUP_MEMBERS 100 /* below, the default assignment interval is 0 */
#define CHUNK_BYTES (16u << 10)

typedef struct assign_job {
    cnk_part_job head;
    cnk_assign assign;
    cnk_assignor assignor;
    size_t subscriptions; /* pairs of a member and a topic */
    int32_t epoch;
    int error;
} assign_job;

/* Walks the subscribed topics that have partitions to assign. */
static bool topic_next(const cnk_part *part, size_t *it, cnk_assign_topic *ret_topic) {
    for (const cnk_part_topic *t; (t = cnk_map_next(&part->topics, it)) != NULL;) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_part_image(part), t->name.p, t->name.len);
        if (topic == NULL) continue;
        const int32_t count = part->kind->assignable ? part->kind->assignable(part, topic) : topic->partition_count;
        if (count <= 0) continue;
        *ret_topic = (cnk_assign_topic){topic->id, (uint32_t)count, 0};
        return true;
    }
    return false;
}

uint64_t cnk_target_topics_hash(const cnk_part *part) {
    uint64_t hash = 0;
    cnk_assign_topic t;
    for (size_t it = 0; topic_next(part, &it, &t);)
        hash += cnk_hash_u64(cnk_hash_bytes(&t.id, sizeof t.id) + t.partitions);
    return hash;
}

bool cnk_target_is_due(const cnk_part *part, int64_t now_ms) {
    if (part->epoch == part->target_epoch || part->assigning) return false;
    const cnk_member_settings settings = cnk_part_settings(part);
    if (!settings.assignment_interval_set && part->by_id.count < SMALL_GROUP_MEMBERS) return true;
    return now_ms < part->target_ms || now_ms - part->target_ms >= settings.assignment_interval_ms;
}

int cnk_target_put_epoch(const cnk_part *part, uint64_t hash, cnk_coord_out *out) {
    const bool epoch_is_used = part->epoch == part->target_epoch || part->assigning;
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_part_put_epoch(&w, part, epoch_is_used ? cnk_part_next_epoch(part) : part->epoch, hash);
    return w.error;
}

int cnk_target_run(cnk_part_job *job, uint64_t work, cnk_coord_out *out) {
    cnk_part *part = job->part;
    if (work > part->group->groups->shard->settings.inline_partitions && cnk_part_settings(part).offload) {
        cnk_part_job_start(part, &part->assigning, job);
        return 0;
    }
    job->run(job);
    const int rc = job->finish(job, out);
    cnk_part_job_free(job);
    return rc;
}

/* ---- the assignor's input --------------------------------------------------------------------------------------- */

static int by_id(const void *a, const void *b) { return memcmp(a, b, sizeof(cnk_uuid)); }
static int by_index(const void *a, const void *b) { return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b; }

static void topics_collect(const cnk_part *part, cnk_assign *a) {
    a->topics = cnk_copier_array(&a->memory, part->topics.count, sizeof *a->topics);
    if (a->topics == NULL) return;
    for (size_t it = 0; topic_next(part, &it, &a->topics[a->topic_count]);) a->topic_count++;
    qsort(a->topics, a->topic_count, sizeof *a->topics, by_id);
    for (uint32_t i = 0; i < a->topic_count; i++) {
        a->topics[i].first = a->partition_count;
        a->partition_count += a->topics[i].partitions;
    }
}

static void subscription_collect(const cnk_part_member *member, cnk_assign *a, cnk_assign_member *to) {
    const cnk_part_record *matches =
        member->info.regex.len > 0 ? cnk_part_record_of(member->part, CNK_PART_EXTRA, member->info.regex) : NULL;
    const cnk_names named = member->info.topics, matched = matches ? matches->as.expression.topics : (cnk_names){0};
    size_t count = 0;
    to->topics = cnk_copier_array(&a->memory, named.count + matched.count, sizeof *to->topics);
    if (to->topics == NULL) return;
    for (const cnk_names lists[] = {named, matched}, *list = lists; list < lists + 2; list++)
        for (size_t i = 0; i < list->count; i++) {
            const cnk_meta_topic *topic =
                cnk_meta_topic_by_name(cnk_part_image(member->part), list->at[i].p, list->at[i].len);
            const uint32_t index = topic ? cnk_assign_topic_index(a, &topic->id) : CNK_ASSIGN_NOBODY;
            if (index != CNK_ASSIGN_NOBODY) to->topics[count++] = index;
        }
    qsort(to->topics, count, sizeof *to->topics, by_index);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || to->topics[i] != to->topics[i - 1]) to->topics[to->topic_count++] = to->topics[i];
}

/* Members with the same subscription as the one before share its array. */
static void members_collect(const cnk_part *part, assign_job *job) {
    cnk_assign *a = &job->assign;
    const cnk_member_info *before = NULL;
    a->members = cnk_copier_array(&a->memory, part->by_id.count, sizeof *a->members);
    if (a->members == NULL) return;
    CNK_LIST_EACH (node, &part->members) {
        const cnk_part_member *member = CNK_CONTAINER(node, cnk_part_member, node);
        cnk_assign_member *to = &a->members[a->member_count++];
        if (before && cnk_names_equal(before->topics, member->info.topics) &&
            cnk_text_equal(before->regex, member->info.regex))
            *to = to[-1];
        else
            subscription_collect(member, a, to);
        before = &member->info;
        to->id = cnk_copier_text(&a->memory, member->id);
        to->instance_id = cnk_copier_text(&a->memory, member->info.instance_id);
        to->old = cnk_copier_assignment(&a->memory, member->target);
        job->subscriptions += to->topic_count;
    }
    cnk_assign_sort_members(a);
}

/* ---- the target ------------------------------------------------------------------------------------------------- */

static void run(cnk_part_job *head) {
    assign_job *job = CNK_CONTAINER(head, assign_job, head);
    job->error = job->assign.memory.error ? job->assign.memory.error : job->assignor(&job->assign);
}

/* Members that have left are skipped. A static member's successor gets its share. */
static int finish(cnk_part_job *head, cnk_coord_out *out) {
    const assign_job *job = CNK_CONTAINER(head, assign_job, head);
    const cnk_part *part = head->part;
    cnk_part_writer w = cnk_part_writer_of(part, out);
    if (job->error) return job->error;
    for (uint32_t i = 0; i < job->assign.member_count; i++) {
        const cnk_assign_member *result = &job->assign.members[i];
        const cnk_part_member *member = cnk_part_member_of(part, result->id);
        if (member == NULL) member = cnk_part_instance(part, result->instance_id);
        if (member == NULL || cnk_assignment_equal(member->target, result->target)) continue;
        cnk_part_target_write(cnk_part_value(&w), result->target);
        cnk_part_put(&w, CNK_PART_TARGET, member->id);
    }
    cnk_part_put_target_epoch(&w, job->epoch);
    return w.error;
}

static int assign(cnk_part *part, cnk_coord_out *out) {
    const char *name;
    assign_job *job = cnk_calloc(1, sizeof *job);
    if (job == NULL) return CHRONIK_ENOMEM;
    job->head = (cnk_part_job){.run = run, .finish = finish, .part = part};
    cnk_arena_init(&job->head.arena, CHUNK_BYTES, 0);
    job->assign.memory.arena = &job->head.arena;
    job->assignor = part->kind->assignor(part, &name);
    job->epoch = part->epoch;
    topics_collect(part, &job->assign);
    members_collect(part, job);
    const size_t partitions = job->assign.partition_count;
    return cnk_target_run(&job->head, partitions > job->subscriptions ? partitions : job->subscriptions, out);
}

/* A new coordinator may not have heard of a young topic yet. Only a current image proves that it is deleted. */
static bool outruns_image(const cnk_part *part) {
    if (cnk_coord_image_current(part->group->groups->instance)) return false;
    CNK_LIST_EACH (node, &part->members) {
        const cnk_assignment target = CNK_CONTAINER(node, cnk_part_member, node)->target;
        for (size_t i = 0; i < target.count; i++) {
            const cnk_meta_topic *topic = cnk_meta_topic_by_id(cnk_part_image(part), &target.at[i].topic);
            if (topic == NULL || target.at[i].partition >= topic->partition_count) return true;
        }
    }
    return false;
}

int cnk_target_advance(cnk_part *part, cnk_coord_out *out) {
    const uint64_t version = cnk_part_image(part)->version;
    const uint64_t hash = version == part->checked_version ? part->topics_hash : cnk_target_topics_hash(part);
    if (hash == part->topics_hash) {
        part->checked_version = version;
        return cnk_target_is_due(part, out->now_ms) ? assign(part, out) : 0;
    }
    return outruns_image(part) ? 0 : cnk_target_put_epoch(part, hash, out);
}
