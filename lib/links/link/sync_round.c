/* The duty cnk_link_promotion: which rounds it runs, and how it answers `promote`.
 *
 * A round reads all that it needs anew, so a new leader of the metadata needs nothing from the old one. `promote` is
 * answered at once with the state of the promotion. Each request allows one more round, so a promotion does not go on
 * after its user has left.
 *
 * Owner: shard 0. */
#include "links/link/sync_round.h"

#include "links/link/failover.h"
#include "links/link/follow_mark.h"
#include "links/link/sync_activity.h"
#include "links/link/sync_history.h"
#include "platform/base/json_writer.h"
#include "replication/meta/promotion.h"
#include "replication/meta/schedule_topic.h"
#include "schemas/registry/image.h"

enum {
    PAUSE_MS = 3000,
    PROMOTING_PAUSE_MS = 200,
    LOOK_MS = 250,
    DISCOVERY_MS = 10000, /* and a millisecond for each partition, as between two rounds of discovery */
    ABANDONED_MS = 5000,
    FORGOTTEN_MS = 60000,
    ARENA_CHUNK_BYTES = 16384
};

static void await_copies(cnk_sync *s);
static void end_round(cnk_sync *s);

static void read_states(cnk_sync *s) { cnk_sync_survey(s, cnk_sync_continue); }

/* The ACLs come before the groups, whose failures must not delay them. They need a sign that the source answers. */
static void identify_source(cnk_sync *s) {
    if (s->link->settings.sync_acls)
        cnk_sync_read_topics(s);
    else
        cnk_sync_continue(s);
}

/* The copy's starts are read before the source's, so a trim between the two is no difference. */
#define COMPARE                                                                                                        \
    cnk_compare_begin, cnk_sync_read_starts, cnk_compare_records, cnk_compare_commits, cnk_sync_list_group_options,    \
        cnk_compare_options, cnk_compare_brokers, cnk_compare_acls, cnk_compare_hidden, cnk_compare_end

static cnk_sync_step *const idle[] = {end_round, NULL};
static cnk_sync_step *const listing[] = {cnk_sync_read_topics, end_round, NULL};
static cnk_sync_step *const comparing[] = {COMPARE, end_round, NULL};
/* The commits are read before the ends (L6). */
static cnk_sync_step *const ordinary[] = {identify_source,
                                          cnk_sync_read_acls,
                                          cnk_sync_copy_acls,
                                          cnk_sync_read_groups,
                                          cnk_sync_read_topics,
                                          await_copies,
                                          cnk_sync_read_starts,
                                          cnk_sync_read_ends,
                                          cnk_promote_watch,
                                          cnk_sync_read_late_groups,
                                          cnk_sync_activity_report_late,
                                          cnk_sync_write_commits,
                                          end_round,
                                          NULL};
/* Writing the commits may take long, so the ends are read again for the verdict. */
static cnk_sync_step *const planned[] = {cnk_promote_begin,
                                         cnk_promote_check_states,
                                         identify_source,
                                         cnk_sync_read_acls,
                                         cnk_sync_copy_acls,
                                         cnk_sync_read_groups,
                                         cnk_sync_read_topics,
                                         cnk_sync_read_starts,
                                         cnk_sync_read_ends,
                                         cnk_promote_watch,
                                         cnk_sync_activity_report_late,
                                         cnk_sync_write_commits,
                                         COMPARE,
                                         cnk_promote_check_differences,
                                         cnk_sync_read_topics,
                                         cnk_sync_read_ends,
                                         cnk_promote_judge,
                                         cnk_promote_commit,
                                         end_round,
                                         NULL};
static cnk_sync_step *const forced[] = {cnk_promote_begin,  cnk_promote_rewind, read_states,
                                        cnk_promote_commit, end_round,          NULL};

/* A target takes its scheduling topics along, unless a pattern with ! leaves them out. */
static bool is_ordered(const cnk_sync *s, const cnk_meta_topic *topic) {
    if (!s->round.promotes) return false;

    const char *patterns = s->promotion.topics, *target = cnk_meta_schedule_target_name(topic).p;
    return cnk_link_matches(patterns, topic->name) ||
           (target && cnk_link_matches(patterns, target) && !cnk_link_excludes(patterns, topic->name));
}

static bool belongs(const cnk_sync *s, const cnk_meta_topic *topic) {
    const char *link =
        topic->online && topic->settings.link ? cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW) : NULL;
    if (link == NULL || strcmp(link, s->link->name) != 0) return false;
    return topic->settings.link == CNK_TOPIC_FOLLOWING || is_ordered(s, topic) ||
           cnk_shard_wall_ms(s->link->shard) - cnk_meta_promotion_of(topic).time_ms < CNK_SYNC_WATCH_MS;
}

/* No pattern has a question mark, so only a lone star matches one. */
static bool matches_all(const char *patterns) { return cnk_link_matches(patterns, "?") && !strchr(patterns, '!'); }

/* The link has added the schemas by itself, so they are promoted with its last topics. But other topics of the source may move
 * later, and need its later schemas. Only a forced promotion keeps the ids of both sides apart. */
static void order_schemas(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    cnk_sync_topic *schemas = cnk_map_get_bytes(&r->by_name, CNK_REGISTRY_TOPIC, strlen(CNK_REGISTRY_TOPIC));
    bool any = false;
    if (!s->promotion.force && !matches_all(s->link->settings.follow)) return;
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        if (t != schemas && t->follows && !t->ordered) return;
        any |= t->ordered;
    }
    if (schemas && any && !strstr(s->promotion.topics, "!" CNK_REGISTRY_TOPIC)) schemas->ordered = true;
}

static int add_topic(cnk_sync *s, const cnk_meta_topic *meta) {
    cnk_sync_round *r = &s->round;
    cnk_sync_topic *t = &r->topics[r->topic_count++];
    *t = (cnk_sync_topic){.meta = meta,
                          .partitions = r->partitions + r->partition_count,
                          .follows = meta->settings.link == CNK_TOPIC_FOLLOWING,
                          .matched = cnk_follow_mark_is_matched(meta->name, &s->link->settings),
                          .ordered = is_ordered(s, meta)};
    for (int32_t i = 0; i < meta->partition_count; i++)
        r->partitions[r->partition_count++] = (cnk_sync_partition){.topic = t, .number = i};
    r->follows |= t->follows;
    return cnk_map_put_bytes(&r->by_name, meta->name, meta->name_len, t);
}

/* Returns false if the round is given up. */
static bool list_topics(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    size_t topics = 0, partitions = 0;
    for (size_t i = 0; i < r->image->topic_count; i++) {
        if (r->image->by_name[i]->settings.link == CNK_TOPIC_UNLINKED) continue;
        topics++;
        partitions += (size_t)r->image->by_name[i]->partition_count;
    }
    if (!(r->topics = cnk_sync_array(s, topics, sizeof *r->topics)) ||
        !(r->partitions = cnk_sync_array(s, partitions, sizeof *r->partitions)))
        return false;
    for (size_t i = 0; i < r->image->topic_count; i++) {
        if (!belongs(s, r->image->by_name[i]) || add_topic(s, r->image->by_name[i]) == 0) continue;
        cnk_sync_give_up(s, "Memory is short.");
        return false;
    }
    order_schemas(s);
    return true;
}

/* Goes on with the present metadata, and keeps the commits. Returns false if the round is given up. */
static bool list_topics_again(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    cnk_meta_image *old = r->image;
    r->image = cnk_meta_image_ref(cnk_shard_image(s->link->shard));
    r->topic_count = r->partition_count = 0;
    cnk_map_free(&r->by_name);
    r->by_name = (cnk_map){0};
    const bool listed = list_topics(s);
    for (cnk_sync_group *g = r->groups; listed && g; g = g->next) {
        size_t kept = 0;
        for (size_t i = 0; i < g->commit_count; i++) {
            cnk_sync_commit c = g->commits[i];
            const cnk_meta_topic *was = c.partition->topic->meta;
            c.partition = cnk_sync_partition_of(s, cnk_text_of(was->name), c.partition->number);
            if (c.partition && c.partition->topic->follows && cnk_uuid_equal(&c.partition->topic->meta->id, &was->id))
                g->commits[kept++] = c;
        }
        g->commit_count = kept;
    }
    cnk_meta_image_unref(old);
    return listed;
}

/* A later topic has no output of the commits that were read. So a source that keeps making topics does not hold them back. */
static void look_for_copies(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    const cnk_sync_uncopied *u = r->uncopied;
    for (; u; u = u->next) {
        const cnk_meta_topic *copy = cnk_meta_topic_by_name(cnk_shard_image(s->link->shard), u->name, strlen(u->name));
        if (!u->is_blocked && (copy == NULL || !copy->online || copy->partition_count < u->partitions)) break;
    }
    if (u == NULL) {
        r->uncopied = NULL;
        r->has_all_copies = true;
        if (list_topics_again(s)) cnk_sync_read_topics(s);
    } else if (cnk_sync_now_ms(s) - r->waits_since_ms < DISCOVERY_MS + (int64_t)r->partition_count) {
        cnk_service_sleep(&s->task, LOOK_MS, cnk_sync_then(s, look_for_copies));
    } else {
        s->lacks_copies = true;
        cnk_sync_continue(s);
    }
}

static void await_copies(cnk_sync *s) {
    const cnk_sync_uncopied *coming = s->round.uncopied;
    while (coming && coming->is_blocked) coming = coming->next;

    s->round.waits_since_ms = cnk_sync_now_ms(s);
    s->lacks_copies &= coming != NULL;
    if (s->round.groups && coming && !s->lacks_copies)
        look_for_copies(s);
    else
        cnk_sync_continue(s);
}

/* A round that waits for a partition in vain skips its other steps, so end_round begins the comparison. */
static void plan_comparison(cnk_sync *s) {
    const cnk_link_settings *settings = &s->link->settings;
    cnk_sync_round *r = &s->round;
    if (!r->follows) cnk_compare_clear(s);
    if (!r->follows || r->promotes || settings->paused || !settings->follow[0]) return;

    r->ends_with_comparison = cnk_compare_is_due(s);
    r->only_compares = r->ends_with_comparison && r->steps == idle;
    if (r->only_compares) r->steps = listing;
}

static bool has_unguarded(const cnk_sync_round *r) {
    for (size_t i = 0; i < r->topic_count; i++)
        if (r->topics[i].follows && cnk_meta_topic_config(r->topics[i].meta, FOLLOW_MARK_UNGUARDED)) return true;
    return false;
}

static void begin_round(cnk_sync *s) {
    const cnk_link_settings *settings = &s->link->settings;
    cnk_sync_round *r = &s->round;
    r->image = cnk_meta_image_ref(cnk_shard_image(s->link->shard));
    r->begun_ms = cnk_sync_now_ms(s);
    r->promotes = s->promotion.asked && !s->promotion.done;
    s->promotion.asked = false;
    if (!list_topics(s)) return;
    bool has_work = s->link->awaits_acls || (r->follows && s->comparison.source_has_acls && has_unguarded(r)) ||
                    (r->follows && (settings->sync_groups || settings->sync_acls));
    for (size_t i = 0; i < r->topic_count; i++) has_work |= !r->topics[i].follows || r->topics[i].meta->settings.closed;
    if (r->promotes)
        r->steps = s->promotion.force ? forced : planned;
    else if (has_work && !settings->paused && settings->follow[0])
        r->steps = ordinary;
    else
        s->duty->late_records = 0;

    plan_comparison(s);
    cnk_sync_continue(s);
}

static void forget_promotion(cnk_sync_promotion *p) {
    cnk_free(p->topics);
    cnk_sync_clear(&p->waiting);
    cnk_sync_clear(&p->report);
    *p = (cnk_sync_promotion){.waiting = p->waiting, .report = p->report};
}

static void end_round(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    if (r->ends_with_comparison && !s->interrupted && !r->given_up) {
        r->ends_with_comparison = false;
        r->steps = comparing;
        cnk_sync_continue(s);
        return;
    }

    if (!s->interrupted && (!r->given_up || r->only_compares)) cnk_link_duty_sweep(s->duty);
    if (s->duty) cnk_failover_update(s);
    if (!s->interrupted && !r->groups_shown) cnk_sync_clear(&s->groups); /* no group may move on old news */
    cnk_kclient_response_free(r->kept_acls);
    cnk_kclient_response_free(s->kept);
    s->response = s->kept = NULL;
    cnk_map_free(&s->round.by_name);
    cnk_meta_image_unref(r->image);
    cnk_arena_reset(&s->arena);
    s->round = (cnk_sync_round){.steps = idle};
    if (s->duty) {
        const int64_t pause_ms = s->interrupted ? 0 : s->promotion.asked ? PROMOTING_PAUSE_MS : PAUSE_MS;
        s->interrupted = false;
        cnk_service_sleep(&s->task, pause_ms, cnk_sync_then(s, begin_round));
        return;
    }
    forget_promotion(&s->promotion);
    cnk_sync_history_clear(s);
    cnk_sync_activity_forget(s, INT64_MAX);
    cnk_map_free(&s->seen_by_key);
    cnk_writer_free(&s->groups);
    cnk_writer_free(&s->moved);
    cnk_writer_free(&s->comparison.last);
    cnk_writer_free(&s->comparison.draft);
    cnk_arena_free(&s->arena);
    cnk_service_task_close(&s->task);
    cnk_free(s);
}

static void interrupt(cnk_sync *s) {
    s->interrupted = true;
    cnk_service_task_cancel(&s->task);
}

static int start(cnk_link_duty *duty) {
    cnk_sync *s = cnk_calloc(1, sizeof *s);
    if (s == NULL || cnk_service_task_open(&s->task, duty->link->shard, duty->link->calls_open) != 0) {
        cnk_free(s);
        return CHRONIK_ENOMEM;
    }
    s->link = duty->link;
    s->duty = duty;
    s->context = duty->link->context;
    s->round.steps = idle;
    cnk_list_init(&s->seen);
    cnk_arena_init(&s->arena, ARENA_CHUNK_BYTES, CNK_SYNC_ROUND_BYTES);
    cnk_writer_growing(&s->groups, 0);
    cnk_writer_growing(&s->moved, 0);
    cnk_writer_growing(&s->comparison.last, 0);
    cnk_writer_growing(&s->comparison.draft, 0);
    cnk_writer_growing(&s->promotion.waiting, 0);
    cnk_writer_growing(&s->promotion.report, 0);
    duty->own = s;
    if (s->link->settings.promoting[0]) cnk_sync_pause_acls(s); /* a promotion may have waited at the last leader */
    cnk_sync_continue(s);
    return 0;
}

static void stop(cnk_link_duty *duty) {
    cnk_sync *s = duty->own;
    s->duty = NULL;
    duty->risks[0] = '\0';
    interrupt(s);
}

static void changed(cnk_link_duty *duty) {
    cnk_sync *s = duty->own;
    const cnk_link_settings *now = &s->link->settings;
    const bool unwanted = now->paused || !now->follow[0] || (s->round.groups && !now->sync_groups);
    s->comparison.is_outdated = true;
    if (s->round.image == NULL || (unwanted && !s->round.promotes)) interrupt(s);
}

static void put_array(cnk_writer *json, const char *name, const cnk_writer *elements) {
    cnk_json_array(json, name);
    if (elements->error == 0) cnk_json_splice(json, elements->data, elements->len);
    cnk_json_array_end(json);
}

static void describe(const cnk_link_duty *duty, cnk_writer *json) {
    cnk_failover_update(duty->own);
    cnk_compare_put(duty->own, json);
}

static void answer(cnk_sync *s, cnk_link_order *order) {
    cnk_sync_promotion *p = &s->promotion;
    if (cnk_sync_now_ms(s) - p->asked_ms > FORGOTTEN_MS) {
        p->is_compared = false;
        p->rewind_failed_ms = 0;
    }
    p->asked = true;
    p->asked_ms = cnk_sync_now_ms(s);
    cnk_json_bool(order->answer, "done", p->done);
    put_array(order->answer, p->done ? "report" : "waiting", p->done ? &p->report : &p->waiting);
    order->done(order, p->error, p->refusal);
    if (p->done || !s->round.promotes) interrupt(s);
    if (p->done) forget_promotion(p);
}

static void promote(cnk_link_duty *duty, cnk_link_order *order) {
    cnk_sync *s = duty->own;
    cnk_sync_promotion *p = &s->promotion;
    const int64_t silent_ms = cnk_sync_now_ms(s) - p->asked_ms;
    const bool same = p->topics && strcmp(p->topics, order->topics) == 0 && p->force == order->force;
    if (!same && p->topics && silent_ms < ABANDONED_MS && (p->force || !order->force)) {
        cnk_sync_pause_acls(s);
        cnk_json_bool(order->answer, "done", false);
        cnk_json_array(order->answer, "waiting");
        cnk_json_string(order->answer, NULL, "Another promotion of this link is under way. This one has not begun.");
        cnk_json_array_end(order->answer);
        order->done(order, 0, "");
        return;
    }
    if (!same || (p->error != 0 && silent_ms > FORGOTTEN_MS)) {
        interrupt(s);
        forget_promotion(p);
        p->topics = cnk_strdup(order->topics);
        p->force = order->force;
        s->comparison.lacks_group_options = false;
    }
    if (p->topics)
        answer(s, order);
    else
        order->done(order, CHRONIK_ENOMEM, "Memory is short. Try again.");
}

const cnk_link_duty_ops cnk_link_promotion = {
    .start = start, .stop = stop, .changed = changed, .describe = describe, .promote = promote};
