/* Subscriptions by regular expression. A job matches one expression with the topics of an image, and keeps those that the
 * users of all its members may describe. A record stores the names, and a change of them raises the group's epoch.
 *
 * A heartbeat starts the job for its own member's expression: if that is new, if the metadata or the users have changed,
 * or after group.consumer.regex.refresh.interval.ms. A group has one such job at a time.
 *
 * Owner: the instance's shard. */
#include "broker/coord/consumer.h"
#include "platform/base/regex.h"

#define MS UINT64_C(1000000)
#define PAUSE_MS 1000               /* between two jobs for one expression */
#define WORK_MAX INT64_C(200000000) /* steps of one job; about a second */
#define NAMES_BYTES_MAX (4u << 20)

typedef struct match_job {
    cnk_part_job head;
    cnk_text expression;
    cnk_heartbeat_user *users;
    size_t user_count;
    uint64_t version;
    cnk_names topics; /* borrowed from the image */
    int error;
} match_job;

static bool is_used(cnk_part *part, cnk_text expression) {
    return cnk_map_get_bytes(&cnk_consumer_group_of(part)->expressions, expression.p, expression.len) != NULL;
}

int cnk_expressions_check(cnk_part *part, cnk_group_request *call, cnk_coord_out *out) {
    const cnk_text expression = call->heartbeat.regex;
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_regex *pattern = NULL;
    if (expression.len == 0 || call->generation < 0 || (part && is_used(part, expression))) return 0;
    if (expression.len > CNK_GROUP_REGEX_BYTES_MAX ||
        (part && cnk_consumer_group_of(part)->expressions.count >= CNK_CONSUMER_EXPRESSIONS_MAX))
        return cnk_members_refuse(call, out, CHRONIK_EREGEX, "A group may have %d expressions of up to %d bytes.",
                                  CNK_CONSUMER_EXPRESSIONS_MAX, CNK_GROUP_REGEX_BYTES_MAX);
    const int rc = cnk_regex_new_re2(expression, &why, &pattern);
    cnk_regex_free(pattern);
    if (rc == CHRONIK_ENOMEM) return cnk_members_continue(call, out, rc);
    return rc ? cnk_members_refuse(call, out, CHRONIK_EREGEX, "SubscribedTopicRegex: %s", why.text) : 0;
}

int cnk_expressions_drop_unused(cnk_part *part, cnk_coord_out *out) {
    cnk_part_writer w = cnk_part_writer_of(part, out);
    const cnk_part_record *record;
    for (size_t it = 0; (record = cnk_map_next(&part->records[CNK_PART_EXTRA], &it)) != NULL;)
        if (!is_used(part, record->name)) cnk_part_put(&w, CNK_PART_EXTRA, record->name);
    return w.error;
}

static bool may_describe(const match_job *job, cnk_text topic) {
    for (size_t i = 0; i < job->user_count; i++)
        if (!cnk_heartbeat_may_describe(job->head.image, job->users[i], topic)) return false;
    return true;
}

static void run(cnk_part_job *head) {
    match_job *job = CNK_CONTAINER(head, match_job, head);
    cnk_regex *pattern = NULL;
    int64_t work = WORK_MAX;
    size_t bytes = 0;
    job->topics.at = cnk_arena_alloc(&head->arena, head->image->topic_count * sizeof(cnk_text));
    job->error = job->topics.at ? cnk_regex_new_re2(job->expression, NULL, &pattern) : CHRONIK_ENOMEM;
    for (size_t i = 0; i < head->image->topic_count && job->error == 0; i++) {
        const cnk_meta_topic *topic = head->image->by_name[i];
        const cnk_text name = {topic->name, topic->name_len};
        const bool is_candidate = topic->online && !topic->settings.schedules; /* Y22 */
        const int rc = is_candidate ? cnk_regex_test(pattern, name, &work) : CHRONIK_ENOTFOUND;
        if (rc == CHRONIK_ENOTFOUND || (rc == 0 && !may_describe(job, name))) continue;
        job->topics.at[job->topics.count++] = name;
        bytes += name.len;
        job->error = bytes > NAMES_BYTES_MAX ? CHRONIK_ETOOLARGE : rc;
    }
    cnk_regex_free(pattern);
}

/* Only a stored result counts as checked. So a new one is matched once more, and a failed append loses nothing. */
static int finish(cnk_part_job *head, cnk_coord_out *out) {
    const match_job *job = CNK_CONTAINER(head, match_job, head);
    cnk_part *part = head->part;
    cnk_part_record *old = cnk_part_record_of(part, CNK_PART_EXTRA, job->expression);
    if (!is_used(part, job->expression)) return 0;
    if (job->error == CHRONIK_ETOOLARGE)
        cnk_consumer_group_of(part)->too_costly = cnk_hash_bytes(job->expression.p, job->expression.len);
    if (job->error) return job->error;
    if (old && cnk_names_equal(old->as.expression.topics, job->topics)) {
        old->as.expression.checked_version = job->version;
        return 0;
    }
    cnk_part_writer w = cnk_part_writer_of(part, out);
    cnk_writer *value = cnk_part_value(&w);
    cnk_compact_names_write(value, job->topics);
    cnk_write_be64(value, head->image->version);
    cnk_write_be64(value, (uint64_t)out->now_ms);
    cnk_write_uvarint(value, 0);
    cnk_part_put(&w, CNK_PART_EXTRA, job->expression);
    cnk_part_put_next_epoch(&w, part);
    return w.error;
}

/* Rises with each change of a job's input. */
static uint64_t version_of(cnk_part *part) {
    return cnk_part_image(part)->version + cnk_consumer_group_of(part)->user_changes;
}

static bool is_same_user(cnk_heartbeat_user a, cnk_heartbeat_user b) {
    if (a.principal.p == NULL || b.principal.p == NULL) return a.principal.p == b.principal.p;
    return cnk_text_equal(a.principal, b.principal) && cnk_names_compare(a.host, b.host) == 0 && a.open == b.open;
}

static int remember_user(cnk_consumer_member *m, const cnk_group_heartbeat *h) {
    cnk_heartbeat_user user = {h->principal, h->host, h->open};
    if (is_same_user(m->user, user)) return 0;
    char *texts = cnk_calloc(1, user.principal.len + user.host.len + 1);
    if (texts == NULL) return CHRONIK_ENOMEM;
    if (user.principal.p) user.principal.p = memcpy(texts, user.principal.p, user.principal.len);
    if (user.host.p) user.host.p = memcpy(texts + user.principal.len, user.host.p, user.host.len);
    cnk_free(m->user_texts);
    m->user_texts = texts;
    m->user = user;
    cnk_consumer_group_of(m->member.part)->user_changes++;
    return 0;
}

static void copy_users(cnk_part *part, match_job *job, cnk_copier *memory) {
    job->users = cnk_copier_array(memory, part->by_id.count, sizeof *job->users);
    CNK_LIST_EACH (node, &part->members) {
        cnk_part_member *member = CNK_CONTAINER(node, cnk_part_member, node);
        const cnk_heartbeat_user user = cnk_consumer_member_of(member)->user;
        if (memory->error || user.principal.p == NULL || !cnk_text_equal(member->info.regex, job->expression)) continue;
        if (job->user_count > 0 && is_same_user(job->users[job->user_count - 1], user)) continue;
        job->users[job->user_count++] = (cnk_heartbeat_user){cnk_copier_text(memory, user.principal),
                                                             cnk_copier_text(memory, user.host), user.open};
    }
}

static int start(cnk_part *part, cnk_text expression) {
    match_job *job = cnk_calloc(1, sizeof *job);
    if (job == NULL) return CHRONIK_ENOMEM;
    cnk_copier memory = {&job->head.arena, 0};
    job->head = (cnk_part_job){.run = run, .finish = finish};
    job->head.image = cnk_meta_image_ref(cnk_coord_image(part->group->groups->instance));
    cnk_arena_init(&job->head.arena, CNK_GROUP_REGEX_BYTES_MAX, 0);
    job->expression = cnk_copier_text(&memory, expression);
    job->version = version_of(part);
    copy_users(part, job, &memory);
    if (memory.error)
        cnk_part_job_free(&job->head);
    else
        cnk_part_job_start(part, &part->matching, &job->head);
    return memory.error;
}

static bool is_due(cnk_part *part, const cnk_part_record *stored, uint64_t now_ns) {
    const cnk_meta_image *image = cnk_part_image(part);
    const int32_t after_ms = stored->as.expression.checked_version != version_of(part)
                                 ? PAUSE_MS
                                 : cnk_meta_group_settings(image, cnk_group_id(part->group)).regex_refresh_ms;
    return now_ns - stored->as.expression.checked_ns >= (uint64_t)after_ms * MS &&
           cnk_coord_image_current(part->group->groups->instance);
}

int cnk_expressions_refresh(cnk_part_member *member, cnk_group_request *call, cnk_coord_out *out) {
    cnk_part *part = member->part;
    uint64_t *too_costly = &cnk_consumer_group_of(part)->too_costly;
    const cnk_text expression = member->info.regex;
    int rc = call->heartbeat.regex.p ? cnk_expressions_drop_unused(part, out) : 0;
    if (rc == 0 && expression.len > 0) rc = remember_user(cnk_consumer_member_of(member), &call->heartbeat);
    if (rc != 0 || expression.len == 0 || part->matching) return rc;
    if (*too_costly && *too_costly == cnk_hash_bytes(expression.p, expression.len)) {
        *too_costly = 0;
        return cnk_members_refuse(call, out, CHRONIK_EREGEX,
                                  "The expression takes too long or matches too many topics. Simplify it.");
    }
    cnk_part_record *stored = cnk_part_record_of(part, CNK_PART_EXTRA, expression);
    if (stored && stored->as.expression.checked_ns == 0) stored->as.expression.checked_ns = out->now_ns;
    if (stored && !is_due(part, stored, out->now_ns)) return 0;
    if (stored) stored->as.expression.checked_ns = out->now_ns;
    return start(part, expression);
}
