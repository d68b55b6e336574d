/* Promotes following topics (L7, L8), and watches their source afterwards.
 *
 * One change of the metadata marks all ordered topics, and decides the promotion. Nothing before it needs to be undone.
 * After it the partitions' leaders do the rest (request/link_partition.c), whatever becomes of this node.
 *
 * Owner: shard 0. */
#include <stdarg.h>
#include <stdio.h>

#include "links/link/follow_mark.h"
#include "links/link/frame.h"
#include "links/link/frozen_acls.h"
#include "links/link/sync_round.h"
#include "platform/base/json_writer.h"
#include "platform/base/offset_gap.h"
#include "replication/meta/acl_text.h"
#include "replication/meta/foreign_schemas.h"
#include "replication/meta/promotion.h"
#include "replication/meta/schedule_topic.h"

enum { LOOK_MS = 100, LEADERS_MS = 3000, MARKS_MAX = 3 };

static void await_leaders(cnk_sync *s);

static bool is_due(const cnk_sync_topic *t) { return t->ordered && t->follows; }

static CHRONIK_PRINTF(3, 4) void refuse(cnk_sync *s, int error, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(s->promotion.refusal, sizeof s->promotion.refusal, format, args);
    va_end(args);
    s->promotion.error = error;
    s->promotion.done = true;
    cnk_sync_finish(s);
}

/* The log gets each line too, since the answer may never reach the user. */
static CHRONIK_PRINTF(2, 3) void report(cnk_sync *s, const char *format, ...) {
    cnk_sync_promotion *p = &s->promotion;
    char text[2 * CNK_DIFFERENCE_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cnk_link_log(s->link, p->force, "promotion: %s", text);
    if (p->report_count < CNK_SYNC_LINES_MAX) cnk_json_string(&p->report, NULL, text);
    if (p->report_count++ == CNK_SYNC_LINES_MAX)
        cnk_json_stringf(&p->report, NULL, "The log of node %d has the rest.", (int)s->link->broker_options->node_id);
}

/* Returns -1 if an end is unknown. */
static int64_t sum_of_ends(const cnk_sync_topic *t, bool at_source) {
    uint64_t sum = 0;
    for (int32_t i = 0; i < t->meta->partition_count && (!at_source || i < t->source_partitions); i++) {
        const int64_t end = at_source ? t->partitions[i].source_end : t->partitions[i].end;
        if (end < 0) return -1;
        sum += (uint64_t)end;
    }
    return (int64_t)(sum & INT64_MAX);
}

/* ---- the beginning ---------------------------------------------------------------------------------------------- */

static void on_stored(cnk_sync *s) {
    cnk_sync_pause_acls(s);
    if (s->task.error != 0)
        cnk_sync_give_up(s, "The metadata cannot be changed: %s", cnk_sync_failure(s));
    else
        cnk_sync_continue(s);
}

static void freeze_acls(cnk_sync *s) {
    const char *promoting = cnk_frozen_acls_promoting(s);
    if (promoting == NULL) return;

    if (strcmp(promoting, s->link->settings.promoting) == 0)
        cnk_sync_continue(s);
    else
        cnk_sync_store(s, "promoting", promoting, on_stored);
}

/* Returns a word of the promotion's patterns that is a plain name, and none of the link's topics. Otherwise it is empty. */
static cnk_text unknown_name(const cnk_sync *s) {
    for (const char *p = s->promotion.topics; *(p += strspn(p, ", ")); p += strcspn(p, ", ")) {
        const cnk_text word = {p, strcspn(p, ", ")};
        if (strcspn(p, "*!") >= word.len && !cnk_sync_partition_of(s, word, 0)) return word;
    }
    return (cnk_text){"", 0};
}

/* Returns a scheduling topic that would leave its target behind unasked, or NULL. That target would get each record from
 * both sides. */
static const cnk_meta_topic *without_target(const cnk_sync *s) {
    for (const cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
        const cnk_text name = cnk_meta_schedule_target_name(t->meta);
        const cnk_sync_partition *target = is_due(t) && name.p ? cnk_sync_partition_of(s, name, 0) : NULL;
        if (target && target->topic->follows && !target->topic->ordered &&
            !cnk_link_excludes(s->promotion.topics, name.p))
            return t->meta;
    }
    return NULL;
}

void cnk_promote_begin(cnk_sync *s) {
    const cnk_text unknown = unknown_name(s);
    const cnk_meta_topic *alone = without_target(s);
    size_t ordered = 0, due = 0;
    for (size_t i = 0; i < s->round.topic_count; i++) {
        ordered += s->round.topics[i].ordered;
        due += is_due(&s->round.topics[i]);
    }
    if (ordered == 0)
        refuse(s, CHRONIK_ENOTFOUND, "No topic of this link matches. 'chronik-ctl link status' lists its topics.");
    else if (unknown.len > 0)
        refuse(s, CHRONIK_ENOTFOUND, "Nothing is promoted: the link has no topic %.*s.", (int)unknown.len, unknown.p);
    else if (alone)
        refuse(s, CHRONIK_EPOLICY,
               "Nothing is promoted: %s is a scheduling topic. Promote its target %s, which takes it along.",
               alone->name, cnk_meta_schedule_target_name(alone).p);
    else if (due > CNK_CREATE_TOPICS_MAX)
        refuse(s, CHRONIK_EPOLICY, "Promote at most %d topics at a time.", CNK_CREATE_TOPICS_MAX);
    else if (due == 0)
        await_leaders(s);
    else if (!s->link->client)
        cnk_sync_continue(s);
    else
        freeze_acls(s);
}

/* Without an answer the promotion goes on: a stopped partition does not pass judge_partition either. */
static void on_surveyed(cnk_sync *s) {
    for (size_t i = 0; s->task.error == 0 && i < s->op.survey.row_count; i++) {
        const cnk_link_row *row = &s->op.survey.rows[i];
        const cnk_sync_partition *p = cnk_sync_partition_of(s, cnk_text_of(row->topic), row->partition);
        if (p == NULL || !is_due(p->topic) || (row->state < CNK_LINK_DENIED && row->state != CNK_LINK_PAUSED)) continue;
        refuse(s, CHRONIK_EPOLICY,
               "Nothing is promoted, since records could be lost; --force accepts that. Partition %d of %s is %s%s%s",
               (int)row->partition, row->topic, cnk_link_state_name(row->state), row->reason[0] ? ": " : ".",
               row->reason);
        return;
    }
    cnk_sync_release(s);
    s->round.checked(s);
}

void cnk_promote_check_states(cnk_sync *s) { cnk_promote_check_states_then(s, cnk_sync_continue); }

void cnk_promote_check_states_then(cnk_sync *s, cnk_sync_step *next) {
    s->round.checked = next;
    cnk_sync_survey(s, on_surveyed);
}

/* ---- the verdict on a planned promotion ------------------------------------------------------------------------- */

static bool concerns_promotion(const cnk_sync *s, const cnk_difference *d) {
    char name[CNK_TOPIC_NAME_MAX + 1];

    for (const char *p = d->topics; *(p += strspn(p, ",")); p += strcspn(p, ",")) {
        snprintf(name, sizeof name, "%.*s", (int)strcspn(p, ","), p);
        const cnk_sync_topic *t = cnk_map_get_bytes(&s->round.by_name, name, strlen(name));
        if (t ? t->ordered : cnk_link_matches(s->promotion.topics, name)) return true;
    }
    return !d->topics[0];
}

/* Refuses the promotion if it has differences of this severity or a higher one. Returns whether it did. */
static bool refuse_differences(cnk_sync *s, cnk_difference_severity least) {
    cnk_difference d, first = {0};
    size_t count = 0;

    for (cnk_reader r = cnk_reader_of(s->comparison.last.data, s->comparison.last.len); cnk_compare_next(&r, &d);)
        if (d.severity >= least && concerns_promotion(s, &d) && count++ == 0) first = d;
    if (count == 0) return false;

    const char *accepted = cnk_link_option(s->link, "accept");
    refuse(s, CHRONIK_EPOLICY,
           "Nothing is promoted. %s%s To accept this difference: chronik-ctl link set %s accept='%s%s%s'", first.reason,
           count > 1 ? " 'chronik-ctl link status' lists more differences that block." : "", s->link->name, accepted,
           accepted[0] ? "," : "", first.name);
    return true;
}

/* It refuses in the first round, before the user stops any application. */
void cnk_promote_check_differences(cnk_sync *s) {
    if (refuse_differences(s, CNK_DIFFERENCE_BLOCKS)) return;

    s->promotion.is_compared = true;
    cnk_sync_continue(s);
}

/* Equal ends prove nothing after the source has reused offsets. The worker checks that, and has caught up only then. */
static void judge_partition(cnk_sync *s, const cnk_sync_partition *p) {
    const char *why = p->topic->source_partitions == 0           ? "is not found at the source"
                      : p->error != 0                            ? "has no leader here"
                      : p->source_end < 0 || p->source_start < 0 ? "has no leader at the source"
                      : p->end != p->source_end           ? "has another end than the source. Stop its producers there"
                      : p->stable != p->end               ? "has an open transaction at the source"
                      : p->behind_ms >= CNK_SYNC_QUIET_MS ? "has not heard from the source lately"
                                                          : NULL;
    if (why) cnk_sync_wait_for(s, "Partition %d of %s %s.", (int)p->number, p->topic->meta->name, why);
}

static bool reads_due_topic(const cnk_sync_group *g) {
    for (size_t i = 0; i < g->commit_count; i++)
        if (is_due(g->commits[i].partition->topic)) return true;
    return false;
}

static void judge_group(cnk_sync *s, const cnk_sync_group *g) {
    if (g->obstacle && (g->commit_count == 0 || reads_due_topic(g)))
        cnk_sync_wait_for(s, "Group %.200s: %s", g->id.p, g->obstacle);
    else if (g->active && reads_due_topic(g))
        cnk_sync_wait_for(s, "Group %.200s has members at the source. Stop them.", g->id.p);
}

/* Returns a number that changes with any end. */
static uint64_t judge_topics(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    uint64_t ends = 1;
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        if (!is_due(t)) continue;
        if (t->source_partitions > t->meta->partition_count)
            cnk_sync_wait_for(s, "Topic %s has more partitions at the source.", t->meta->name);
        for (int32_t i = 0; i < t->meta->partition_count; i++) judge_partition(s, &t->partitions[i]);
        ends += t->meta->partitions[0].stream + (uint64_t)sum_of_ends(t, true);
    }
    if (r->left_out)
        cnk_sync_wait_for(
            s, "The source's topic %.249s has no copy. See the link's status, or leave it out by a pattern with '!'.",
            r->left_out);
    return ends;
}

/* Each commit has a quiet time of its own. Returns whether all of those in the topics to promote are over. */
static bool are_commits_quiet(cnk_sync *s) {
    bool are_quiet = true;
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next) {
        cnk_sync_activity most = CNK_SYNC_QUIET;
        for (size_t i = 0; i < g->commit_count; i++)
            if (is_due(g->commits[i].partition->topic) && g->commits[i].activity > most) most = g->commits[i].activity;

        are_quiet &= most == CNK_SYNC_QUIET;
        if (most == CNK_SYNC_CHANGING)
            cnk_sync_wait_for(s, "Group %.200s still commits at the source. Stop its consumers.", g->id.p);
    }
    return are_quiet;
}

static void on_measured(cnk_sync *s) {
    cnk_sync_promotion *p = &s->promotion;
    const int64_t now_ms = cnk_sync_now_ms(s);
    cnk_sync_wait_clear(s);
    if (s->round.groups_hidden) cnk_sync_wait_for(s, "%s", s->round.groups_hidden);
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next) judge_group(s, g);
    const uint64_t ends = judge_topics(s);
    if (p->waiting_count > 0 || ends != p->quiet_ends) p->quiet_since_ms = now_ms;
    p->quiet_ends = p->waiting_count > 0 ? 0 : ends;
    /* The whole round must lie behind the quiet time, with its reading of the commits. Its user may have left during a long one. */
    if (are_commits_quiet(s) && s->round.begun_ms - p->quiet_since_ms >= CNK_SYNC_QUIET_MS &&
        now_ms - p->asked_ms < CNK_SYNC_QUIET_MS) {
        if (!refuse_differences(s, CNK_DIFFERENCE_PENDING)) cnk_sync_continue(s);
        return;
    }
    if (p->quiet_ends != 0)
        cnk_sync_wait_for(s, "The source must get no records for %d seconds. Stop its producers.",
                          CNK_SYNC_QUIET_MS / 1000);
    cnk_sync_finish(s);
}

void cnk_promote_judge(cnk_sync *s) { cnk_sync_measure(s, on_measured); }

/* ---- the promotion ---------------------------------------------------------------------------------------------- */

/* Returns an enforced denial of writes to the topic, or NULL. It also tells whether any grant lets a user write. */
static const cnk_acl *find_fence(const cnk_sync *s, const char *topic, bool *ret_has_writer) {
    const cnk_authorizer *authorizer = s->link->broker_options->authorizer;
    const cnk_meta_acls *acls = authorizer && authorizer->enforced ? cnk_shard_image(s->link->shard)->acls : NULL;
    const cnk_acl *fence = NULL;
    *ret_has_writer = false;

    for (size_t i = 0; acls && i < acls->count; i++) {
        const cnk_acl *acl = &acls->at[i]->acl;
        if (acl->right != CNK_RIGHT_WRITE && acl->right != CNK_RIGHT_ALL) continue;
        if (!cnk_sync_acl_is_for_user(acl) || !cnk_sync_acl_covers(acl, topic)) continue;

        cnk_acl request = *acl;
        request.name = cnk_text_of(topic);
        request.pattern = CNK_PATTERN_LITERAL;
        request.right = CNK_RIGHT_WRITE;
        if (acl->permission == CNK_PERMISSION_ALLOW)
            *ret_has_writer = *ret_has_writer || cnk_meta_acls_ask(acls, &request) == CNK_VERDICT_ALLOWED;
        else if (!fence || cnk_text_is(acl->principal, "User:*"))
            fence = acl;
    }
    return fence;
}

/* A fence that the source has got before the promotion began is copied like any ACL. */
static void report_promoted(cnk_sync *s, const cnk_meta_topic *topic) {
    const char *how = cnk_meta_promotion_of(topic).forced ? " by force" : "";
    char buffer[CNK_ACL_TEXT_BYTES];
    bool has_writer = false;

    if (topic->settings.schedules)
        report(s,
               "While the source runs, its scheduler sends the records of %s to its own topic %s too. To stop it, "
               "run 'chronik-ctl topic delete %s' there.",
               topic->name, cnk_meta_schedule_target_name(topic).p, topic->name);

    const cnk_acl *fence = find_fence(s, topic->name, &has_writer);
    if (fence == NULL) {
        report(s, "Topic %s is promoted%s, and takes records.", topic->name, how);
        return;
    }

    const cnk_text text = cnk_meta_acl_text(fence, buffer);
    report(s,
           "Topic %s is promoted%s, %s The ACL '%.*s' on %s %.*s applies here. If it was meant for the source's "
           "producers, delete it here with 'chronik-ctl acl remove'.",
           topic->name, how, has_writer ? "and takes records." : "but only super users may write to it.", (int)text.len,
           text.p, fence->pattern == CNK_PATTERN_PREFIXED ? "the prefix" : "topic", (int)fence->name.len,
           fence->name.p);
}

static bool is_target_promoted(const cnk_sync *s, const cnk_meta_topic *topic) {
    const cnk_meta_topic *target = cnk_meta_schedule_target(cnk_shard_image(s->link->shard), topic);
    return target && target->settings.link == CNK_TOPIC_PROMOTED;
}

static void on_leaders(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        if (!p->topic->ordered || (p->error == 0 && p->behind_ms == 0)) continue;
        if (cnk_sync_now_ms(s) - r->waits_since_ms < LEADERS_MS) {
            cnk_service_sleep(&s->task, LOOK_MS, cnk_sync_then(s, await_leaders));
            return;
        }
        cnk_sync_give_up(s,
                         "Topic %s is promoted, but its partition %d takes no records yet. If that lasts, it lacks a "
                         "leader or room on the disk.",
                         p->topic->meta->name, (int)p->number);
        return;
    }
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        const cnk_meta_topic *now =
            t->ordered ? cnk_meta_topic_by_id(cnk_shard_image(s->link->shard), &t->meta->id) : NULL;
        if (now)
            report_promoted(s, now);
        else if (t->follows && is_target_promoted(s, t->meta))
            report(s, "Topic %s still follows, so its waiting records do not arrive. Promote it.", t->meta->name);
        else if (t->follows && strcmp(t->meta->name, FOLLOW_SCHEMAS) == 0)
            report(s, FOLLOW_SCHEMAS " still follows, so register schemas at the source, and delete no subject there. "
                                     "Promote it when the source's "
                                     "last topic has moved.");
    }
    s->promotion.done = true;
    cnk_sync_finish(s);
}

static void await_leaders(cnk_sync *s) { cnk_sync_measure(s, on_leaders); }

static void on_marked(cnk_sync *s) {
    s->round.waits_since_ms = cnk_sync_now_ms(s);
    if (s->task.error != 0)
        cnk_sync_give_up(s, "The metadata cannot be changed: %s", cnk_sync_failure(s));
    else
        cnk_service_sleep(&s->task, LOOK_MS, cnk_sync_then(s, await_leaders));
}

/* Returns NULL if the round is given up. */
static const char *mark_of(cnk_sync *s, const cnk_sync_topic *t) {
    const int32_t count = t->meta->partition_count;
    int64_t *ends = cnk_sync_array(s, (size_t)count, sizeof *ends);
    char *text = ends ? cnk_sync_array(s, cnk_meta_promotion_text_size(count), 1) : NULL;
    if (text == NULL) return NULL;

    /* Discovery may add partitions until the mark is set, and these must leap too. */
    const cnk_meta_promotion promotion = {.forced = s->promotion.force,
                                          .time_ms = cnk_shard_wall_ms(s->link->shard),
                                          .partitions = s->promotion.force ? CNK_TOPIC_PARTITIONS_MAX : count,
                                          .ends = sum_of_ends(t, false),
                                          .producer_id = t->producer_id};

    /* A diverged copy may differ from its source at any offset, so it takes over no position. */
    for (int32_t i = 0; i < count; i++)
        ends[i] = t->partitions[i].state == CNK_LINK_DIVERGED ? -1 : t->partitions[i].end;
    cnk_meta_promotion_format(&promotion, ends, count, text);
    return text;
}

/* Returns the value of CNK_LINK_MARK_SCHEMAS_END, or "" if the topics get none. After NULL, the round is given up. */
static const char *schemas_end_of(cnk_sync *s) {
    const cnk_sync_partition *p = cnk_sync_partition_of(s, cnk_text_of(FOLLOW_SCHEMAS), 0);
    char text[sizeof "-9223372036854775808"];
    if (p == NULL || !p->topic->follows || p->topic->ordered || p->error != 0) return "";

    snprintf(text, sizeof text, "%lld", (long long)p->end);
    return cnk_sync_copy(s, cnk_text_of(text));
}

static void mark_topics(cnk_sync *s) {
    static const uint8_t set[MARKS_MAX] = {CNK_CHANGE_SET, CNK_CHANGE_SET, CNK_CHANGE_SET};
    const cnk_sync_round *r = &s->round;
    cnk_alter_topic *items = cnk_sync_array(s, r->topic_count, sizeof *items);
    cnk_topic_setting *marks = items ? cnk_sync_array(s, MARKS_MAX * r->topic_count, sizeof *marks) : NULL;
    const char *schemas_end = marks ? schemas_end_of(s) : NULL;
    size_t n = 0;
    if (schemas_end == NULL) return;

    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        if (!is_due(t)) continue;
        const char *mark = mark_of(s, t);
        if (mark == NULL) return;

        cnk_topic_setting *own = &marks[MARKS_MAX * n];
        size_t count = 0;
        own[count++] = (cnk_topic_setting){cnk_text_of(CNK_LINK_MARK_PROMOTED), cnk_text_of(mark)};
        if (r->has_foreign_schemas || cnk_meta_has_foreign_schemas(r->image, t->meta))
            own[count++] = (cnk_topic_setting){cnk_text_of(CNK_LINK_MARK_FOREIGN_SCHEMAS), cnk_text_of("true")};
        if (schemas_end[0])
            own[count++] = (cnk_topic_setting){cnk_text_of(CNK_LINK_MARK_SCHEMAS_END), cnk_text_of(schemas_end)};

        items[n++] = (cnk_alter_topic){.name = cnk_text_of(t->meta->name),
                                       .view_id = t->meta->id,
                                       .settings = own,
                                       .changes = set,
                                       .setting_count = count};
    }
    s->op.alter =
        (cnk_alter_configs){.context = &s->context, .timeout_ms = CNK_SYNC_CALL_MS, .topics = items, .topic_count = n};
    cnk_service_alter_configs(&s->task, &s->op.alter, cnk_sync_then(s, on_marked));
}

static void report_loss(cnk_sync *s, const cnk_sync_partition *p) {
    char lag[80] = "The source's end is unknown", age[80] = "";
    if (p->lag >= 0) snprintf(lag, sizeof lag, "Its lag was %lld at the last contact", (long long)p->lag);
    if (p->behind_ms < INT32_MAX)
        snprintf(age, sizeof age, ", and it was complete %lld s ago", (long long)(p->behind_ms + 999) / 1000);
    report(s, "Partition %d of %s loses any records of the source from offset %lld on. %s%s.%s", (int)p->number,
           p->topic->meta->name, (long long)p->end, lag, age,
           p->state == CNK_LINK_DIVERGED
               ? " It has diverged, so the loss may begin earlier: its leader has logged the offset."
           : p->lag < 0 ? " If the copy has diverged, the loss begins earlier."
                        : "");
}

static void report_moved(cnk_sync *s, const cnk_sync_group *g) {
    char difference[CNK_LINK_REASON_BYTES];
    cnk_sync_tell_difference(g, difference);
    report(s, "Group %.200s keeps the commits that it has made here.%s", g->id.p, difference);
}

static void report_absent(cnk_sync *s, const cnk_sync_group *g) {
    char absent[CNK_LINK_REASON_BYTES];
    (void)cnk_sync_tell_absent(s, g, absent);
    if (absent[0]) report(s, "Group %.200s also reads other topics.%s", g->id.p, absent);
}

static void report_remembered_groups(cnk_sync *s) {
    cnk_reader r = cnk_reader_of(s->moved.data, s->moved.len);
    while (!r.error && cnk_reader_left(&r)) {
        const cnk_text topic = cnk_read_text(&r), id = cnk_read_text(&r), difference = cnk_read_text(&r);
        const cnk_sync_partition *p = r.error ? NULL : cnk_sync_partition_of(s, topic, 0);
        if (p && is_due(p->topic))
            report(s, "Group %.*s keeps the commits that it has made here.%.*s That is as of the last contact.",
                   id.len < 200 ? (int)id.len : 200, id.p, (int)difference.len, difference.p);
    }
}

/* Reports the source's topics and partitions that have no copy, and counts the topics that no pattern matches. */
static void report_uncopied(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    if (!s->link->listed_cluster)
        report(s, "Any topics of the source without a copy are lost. This node has no list of the source's topics, so "
                  "it cannot name them.");
    else
        report(s, "Topics that the source has created since the link last listed them are lost, and cannot be named.");

    for (const cnk_link_source_topic *source = s->link->source_topics; source; source = source->next) {
        const char *name = source->name;
        const cnk_sync_topic *t = cnk_map_get_bytes(&r->by_name, name, strlen(name));
        if (!t && !cnk_link_matches(s->link->settings.follow, name))
            cnk_sync_count_unfollowed(r, name);
        else if (!cnk_link_matches(s->promotion.topics, name))
            continue;
        else if (!t || !cnk_follow_mark_is_topic(t->meta, &source->id))
            report(s, "The source's topic %s has no copy, so all its records are lost.%s", name,
                   cnk_meta_topic_by_name(r->image, name, strlen(name)) ? " The topic of that name here is another one."
                                                                        : "");
        else if (source->partitions > t->meta->partition_count)
            report(s, "The partitions of %s from %d on have no copy, so all their records are lost.", name,
                   (int)t->meta->partition_count);
    }
}

/* A forced promotion does not ask the source. Without a comparison, only the marks of views are left. */
static void report_differences(cnk_sync *s) {
    const cnk_comparison *c = &s->comparison;
    char text[CNK_DIFFERENCE_BYTES];
    cnk_difference d;

    if (!c->exists)
        report(s, "This node has not compared both sides, so options, ACLs and starts may differ.");
    else if (s->promotion.force)
        report(s, "Both sides were last compared %lld s ago.", (long long)(cnk_sync_now_ms(s) - c->made_ms) / 1000);

    for (cnk_reader r = cnk_reader_of(c->last.data, c->last.len); cnk_compare_next(&r, &d);)
        if (concerns_promotion(s, &d)) report(s, "Difference %s: %s", d.name, d.reason);

    for (const cnk_sync_topic *t = s->round.topics; !c->exists && t < s->round.topics + s->round.topic_count; t++)
        if (is_due(t) && cnk_compare_explain_view(t->meta, text)) report(s, "%s", text);
}

static bool is_rewound(const cnk_sync_commit *c) { return c->has_local && c->local <= c->offset; }

/* Names one partition, and prefers one in which the group may still be ahead. */
static void report_rewind(cnk_sync *s, const cnk_sync_group *g) {
    const cnk_sync_commit *told = NULL;
    for (const cnk_sync_commit *c = g->commits; c < g->commits + g->commit_count; c++)
        if (c->is_ahead && (!told || c->is_trimmed || !is_rewound(c))) told = c;
    if (told == NULL) return;

    char place[CNK_LINK_REASON_BYTES];
    snprintf(place, sizeof place, "offset %lld in partition %d of %s", (long long)told->offset,
             (int)told->partition->number, told->partition->topic->meta->name);

    if (!is_rewound(told))
        report(s,
               "Group %.200s is ahead of a copy that lagged, and is not rewound. %s If it writes to that copy, stop it "
               "and reset it to %s.",
               g->id.p, g->obstacle ? g->obstacle : "It has members or commits of its own here.", place);
    else if (told->is_trimmed)
        report(s,
               "Group %.200s was ahead of a copy that lagged, and is rewound only to %s. Earlier records are deleted, "
               "so their output may be lost.",
               g->id.p, place);
    else
        report(s,
               "Group %.200s resumes at %s, since its later commits are ahead of a copy that lagged. The log has each "
               "rewind.",
               g->id.p, place);
}

static void report_forced_groups(cnk_sync *s) {
    const bool may_have_commits = s->link->settings.sync_groups || !s->link->client;

    for (const cnk_sync_group *g = s->round.rewound; g; g = g->next) report_rewind(s, g);
    if (s->round.commits_unknown)
        report(s, "A coordinator here fails, so some groups may not be rewound. If a copy lagged for over ten seconds, "
                  "a job may be ahead of its output there.");

    report(s,
           "%s A group that has committed here keeps those commits, and one without a commit here starts by its "
           "auto.offset.reset. Both may skip records. Groups that the link has never seen cannot be named: compare "
           "'chronik-ctl group list' with your applications.",
           may_have_commits ? "Groups go on from their last copied commits, and may read records again. Share groups "
                              "may run finished jobs again."
                            : "Groups lose their commits, since the link's option sync lacks groups.");
}

static void take_producers(cnk_sync *s, const cnk_sync_partition *p, const cnk_describe_part *part) {
    const int64_t next = s->round.image->next_producer_id;
    for (size_t i = 0; i < part->producer_count; i++) {
        const cnk_log_producer *x = &part->producers[i];
        if (x->id > p->topic->producer_id && cnk_meta_promotion_next_producer(next, x->id) > next)
            p->topic->producer_id = x->id;
        if (x->open_offset >= 0)
            report(s, "Partition %d of %s aborts the transaction that producer %lld began at offset %lld.",
                   (int)p->number, p->topic->meta->name, (long long)x->id, (long long)x->open_offset);
    }
}

/* The losses are logged before the mark, so that no crash can hide them. */
static void on_described(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    const cnk_describe_part *part = s->op.describe.parts;
    size_t groups = 0;
    if (s->task.error != 0) {
        cnk_sync_give_up(s, "The producers of the copy cannot be listed: %s", cnk_sync_failure(s));
        return;
    }
    cnk_sync_clear(&s->promotion.report);
    s->promotion.report_count = 0;
    if (s->promotion.force && s->duty->risks[0]) report(s, "Beside any lag, the link expected to %s.", s->duty->risks);
    if (s->promotion.force) report_uncopied(s);
    if (s->promotion.force) report_remembered_groups(s);
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++)
        if (t->ordered && !t->follows)
            report(s, "Topic %s was promoted before, and lacks any records that the source has got since.",
                   t->meta->name);
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        if (is_due(p->topic) && s->promotion.force) report_loss(s, p);
        if (is_due(p->topic)) take_producers(s, p, part++);
    }
    for (const cnk_sync_group *g = r->groups; g; g = g->next) {
        groups += !g->moved && reads_due_topic(g);
        if (g->moved && reads_due_topic(g)) report_moved(s, g);
        if (reads_due_topic(g)) report_absent(s, g);
    }
    report_differences(s);
    if (r->groups_unchecked)
        report(s, "Not checked: whether the link's login may list all groups, which the source does not tell.");
    if (s->link->client && cnk_kclient_config_logs_in(cnk_link_local_of(s->link)->shared->config))
        report(s, "The source's users and quotas are not copied. Create those that this cluster lacks.");
    if (r->unfollowed_count > 0)
        report(s, "Topics of the source that the link does not follow: %zu, such as %s.", r->unfollowed_count,
               r->unfollowed);
    if (!s->promotion.force)
        report(s, "The copy ends where the source does. Groups whose commits are copied: %zu.", groups);
    else
        report_forced_groups(s);
    if (s->promotion.force) report(s, CNK_OFFSET_GAP_ADVICE ".");
    cnk_sync_release(s);
    mark_topics(s);
}

static void release_producers(cnk_sync *s) { cnk_broker_describe_end(&s->op.describe); }

bool cnk_promote_has_leaders(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        if (!is_due(p->topic) || p->error == 0) continue;
        cnk_sync_give_up(s, "Partition %d of %s has no leader here. Start its nodes, or leave the topic out.",
                         (int)p->number, p->topic->meta->name);
        return false;
    }
    return true;
}

static void describe_producers(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    cnk_describe_part *parts = cnk_sync_array(s, r->partition_count, sizeof *parts);
    size_t count = 0;
    if (parts == NULL || !cnk_promote_has_leaders(s)) return;

    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++)
        if (is_due(p->topic))
            parts[count++].route = (cnk_route){.topic_id = p->topic->meta->id, .partition = p->number};
    s->op.describe = (cnk_describe){.context = &s->context, .producers = true, .parts = parts, .part_count = count};
    s->release = release_producers;
    cnk_service_describe(&s->task, &s->op.describe, cnk_sync_then(s, on_described));
}

void cnk_promote_commit(cnk_sync *s) {
    if (s->promotion.force)
        cnk_sync_measure(s, describe_producers);
    else
        describe_producers(s);
}

/* ---- afterwards ------------------------------------------------------------------------------------------------- */

static bool has_promoted_scheduler(const cnk_sync *s, const cnk_meta_topic *target) {
    const cnk_meta_topic *topic;
    for (size_t it = 0; (topic = cnk_meta_schedule_next(s->round.image, cnk_text_of(target->name), &it)) != NULL;)
        if (topic->settings.link == CNK_TOPIC_PROMOTED) return true;
    return false;
}

void cnk_promote_watch(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    int64_t all = 0;
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        if (t->follows && is_target_promoted(s, t->meta))
            cnk_link_duty_note(
                s->duty, t->meta->name,
                "Its target is promoted, but this scheduling topic still follows, so its waiting records "
                "do not arrive. Promote it.");
        if (t->follows) continue;
        if (t->source_partitions > t->meta->partition_count)
            cnk_link_duty_note(s->duty, t->meta->name,
                               "The source has partitions that this promoted topic lacks. Stop its producers there, "
                               "and send their records again.");
        const int64_t late = sum_of_ends(t, true) - cnk_meta_promotion_of(t->meta).ends;
        if (late <= 0) continue;
        all = late < INT64_MAX - all ? all + late : INT64_MAX;
        if (strcmp(t->meta->name, FOLLOW_SCHEMAS) == 0)
            cnk_link_duty_note(
                s->duty, t->meta->name,
                "The source has changes that this promoted topic lacks. Stop its registry. " FOLLOW_FOREIGN_SCHEMAS);
        else if (t->meta->settings.schedules)
            cnk_link_duty_note(
                s->duty, t->meta->name,
                "This scheduling topic still runs at the source. There, 'chronik-ctl schedule list' shows "
                "from offset %lld on the records that are missing here. Schedule them here, and delete "
                "the topic there.",
                (long long)cnk_meta_promotion_of(t->meta).ends);
        else if (has_promoted_scheduler(s, t->meta))
            cnk_link_duty_note(
                s->duty, t->meta->name,
                "The source has %lld newer offsets. Records there with the header " CNK_SCHEDULE_HEADER_ORIGIN
                " are its scheduler's copies, and arrive here too. Only other records are missing here.",
                (long long)late);
        else
            cnk_link_duty_note(
                s->duty, t->meta->name,
                "The source has %lld offsets that this promoted topic lacks. Stop its producers there, and "
                "send those records again. The end of a transaction takes an offset too, and is no record.",
                (long long)late);
    }
    s->duty->late_records = all;
    cnk_sync_continue(s);
}
