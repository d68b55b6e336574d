/* Writes the source's commits here (L6).
 *
 *   compare each group ──► are all copies stable up to the source's ends? ──► write those that differ ──► trim
 *                                      └── no ──► write floors: older commits that sync_hold.c lets pass ──┘
 *
 * Before either write, sync_covered.c stores the commits to which a forced promotion would go back.
 *
 * The coordinator decides whether a group has members or commits of its own (coord/copied.h). A share group's start moves back only
 * until a member fetches here.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "broker/coord/copied.h"
#include "links/link/failover.h"
#include "links/link/sync_covered.h"
#include "links/link/sync_hold.h"
#include "links/link/sync_look.h"
#include "links/link/sync_trim.h"

enum { LOOK_MS = 500, CALL_VERSION = 9 };

static void compare_from(cnk_sync *s, cnk_sync_group *g);
static void write_from(cnk_sync *s, cnk_sync_group *g);
static void look_at_states(cnk_sync *s);

static bool is_due(const cnk_sync_group *g) {
    for (size_t i = 0; i < g->commit_count; i++)
        if (g->commits[i].due) return true;
    return false;
}

/* Commits in another topic of the same name, or in one that the link has given up, say nothing about the copy. */
static bool is_copied(const cnk_sync_topic *t) { return t->matched && t->source_partitions > 0; }

/* ---- the status ------------------------------------------------------------------------------------------------- */

static void put_group(cnk_sync *s, const cnk_sync_group *g, const char *state, const char *reason) {
    char absent[CNK_LINK_REASON_BYTES], text[CNK_DIFFERENCE_BYTES + sizeof absent];
    (void)cnk_sync_tell_absent(s, g, absent);
    snprintf(text, sizeof text, "%s%s", reason, absent);
    cnk_sync_look_add(&s->groups, g, state, text);
}

static void put_moved(cnk_sync *s, const cnk_sync_group *g) {
    char difference[CNK_LINK_REASON_BYTES], text[2 * CNK_LINK_REASON_BYTES];
    cnk_sync_tell_difference(g, difference);
    const char *commits = g->activity == CNK_SYNC_CHANGING ? " It still commits at the source." : "";
    snprintf(text, sizeof text, "It has commits of its own here, which stay.%s%s If it has moved back, delete it here.",
             difference, g->active ? " It has members at the source." : commits);
    put_group(s, g, "moved", text);
}

/* A forced promotion cannot ask the source, and may cover only some of the group's topics. */
static void remember_moved(cnk_sync *s, const cnk_sync_group *g) {
    char difference[CNK_LINK_REASON_BYTES];
    for (size_t first = 0, end = 0; first < g->commit_count; first = end) {
        const cnk_sync_topic *t = g->commits[first].partition->topic;
        while (end < g->commit_count && g->commits[end].partition->topic == t) end++;
        cnk_sync_tell_difference(&(cnk_sync_group){.commits = g->commits + first, .commit_count = end - first},
                                 difference);
        if (!difference[0]) continue;
        cnk_write_text(&s->moved, cnk_text_of(t->meta->name));
        cnk_write_text(&s->moved, g->id);
        cnk_write_text(&s->moved, cnk_text_of(difference));
    }
}

/* Returns whether the group would miss records here, and writes why. */
static bool would_miss_records(const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]) {
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++) {
        const cnk_sync_topic *t = c->partition->topic;
        if (t->unwell)
            snprintf(text, CNK_LINK_REASON_BYTES, "It reads %s, whose partition %d is %s.", t->meta->name,
                     (int)t->unwell->number, cnk_link_state_name(t->unwell->state));
        else if (!is_copied(t))
            snprintf(text, CNK_LINK_REASON_BYTES, "It reads %s, which is not being copied.", t->meta->name);
        else if (cnk_sync_is_before_start(c))
            snprintf(text, CNK_LINK_REASON_BYTES,
                     "It is at offset %lld in partition %d of %s, and the copy starts at %lld. Let it read on at the "
                     "source.",
                     (long long)c->offset, (int)c->partition->number, t->meta->name, (long long)c->partition->start);
        else
            continue;
        return true;
    }
    return false;
}

static const char *cause_of_delay(const cnk_sync_partition *p) {
    if (p->source_end < 0) return "the source does not tell its end";
    if (p->error != 0) return chronik_strerror(p->error);
    return p->end < p->source_end ? "its copy is behind" : "it has an open transaction";
}

static const char *explain_delay(const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]) {
    const cnk_sync_partition *p = g->awaited;
    if (g->awaited_copy)
        snprintf(text, CNK_LINK_REASON_BYTES, "The commits wait until all partitions of %s have a copy.",
                 g->awaited_copy);
    else if (p->state != CNK_LINK_FOLLOWING)
        snprintf(text, CNK_LINK_REASON_BYTES, "The commits wait for partition %d of %s: it is %s.%s", (int)p->number,
                 p->topic->meta->name, cnk_link_state_name(p->state),
                 p->state >= CNK_LINK_DENIED
                     ? " Fix that or, if no job writes to the topic, take the topic out of `follow`."
                     : "");
    else
        snprintf(text, CNK_LINK_REASON_BYTES, "The commits wait for partition %d of %s: %s.", (int)p->number,
                 p->topic->meta->name, cause_of_delay(p));
    return text;
}

static bool is_held(const cnk_sync_group *g) { return is_due(g) && (g->awaited || g->awaited_copy); }

static void show_group(cnk_sync *s, const cnk_sync_group *g) {
    char text[CNK_LINK_REASON_BYTES];
    const char *obstacle = g->obstacle ? g->obstacle : cnk_compare_blocker(s, "commits", g->id.p);

    if (obstacle)
        put_group(s, g, "waiting", obstacle);
    else if (g->moved)
        put_moved(s, g);
    else if (g->active)
        put_group(s, g, "active", "It has members at the source.");
    else if (g->activity == CNK_SYNC_CHANGING)
        put_group(s, g, "active", "It still commits at the source.");
    else if (would_miss_records(g, text))
        put_group(s, g, "waiting", text);
    else if (is_held(g))
        put_group(s, g, "waiting", explain_delay(g, text));
    else if (cnk_sync_tell_absent(s, g, text))
        put_group(s, g, "waiting", "It reads a followed partition that has no copy.");
    else if (g->is_late)
        put_group(s, g, "waiting", "A promoted topic lacks its last commit.");
    else if (g->activity == CNK_SYNC_NEW)
        put_group(s, g, "waiting", "The link watches for some seconds whether it still commits at the source.");
    else
        put_group(s, g, CNK_SYNC_READY, "Its last commits are here, so it may move.");
}

static void show_groups(cnk_sync *s) {
    size_t count = 0;
    cnk_sync_clear(&s->groups);
    cnk_sync_clear(&s->moved);
    s->round.groups_shown = true;
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next) {
        if (g->moved) remember_moved(s, g);
        if ((g->commit_count > 0 || g->obstacle) && count++ < CNK_SYNC_LINES_MAX) show_group(s, g);
    }
    if (count > CNK_SYNC_LINES_MAX)
        cnk_link_duty_note(s->duty, "status", "All groups are copied, but only %d are shown.", CNK_SYNC_LINES_MAX);
}

static void note_delays(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    const bool lasts = s->behind_since_ms != 0 && r->waits_since_ms - s->behind_since_ms >= CNK_SYNC_GRACE_MS;
    char text[CNK_LINK_REASON_BYTES];

    for (const cnk_sync_group *g = r->groups; g; g = g->next)
        if (is_held(g) && (lasts || g->awaited_copy || g->awaited->state >= CNK_LINK_DENIED))
            cnk_link_duty_note(s->duty, "sync", "%s", explain_delay(g, text));

    bool is_ahead = false;
    for (const cnk_sync_group *g = r->groups; g; g = g->next)
        for (size_t i = 0; i < g->commit_count && !g->moved; i++) is_ahead |= g->commits[i].is_ahead;

    if (is_ahead && r->behind)
        cnk_link_duty_note(s->duty, "commits",
                           "Commits are ahead of copies that lag, such as partition %d of %s. A forced promotion "
                           "rewinds their groups to the beginning of that lag.",
                           (int)r->behind->number, r->behind->topic->meta->name);
    else if (is_ahead && r->uncopied)
        cnk_link_duty_note(
            s->duty, "commits",
            "Commits are ahead of %s, which lacks a copy. A forced promotion rewinds their groups to the "
            "time before it was found.",
            r->uncopied->name);
}

/* Only a person knows which side's commits count, so the obstacle holds a planned promotion back. */
static void note_moved_back(cnk_sync *s, cnk_sync_group *g) {
    bool is_behind = false;
    for (size_t i = 0; g->moved && i < g->commit_count; i++) {
        const cnk_sync_commit *c = &g->commits[i];
        is_behind |= !c->due && c->local >= 0 && c->local < c->offset;
    }
    if (!is_behind || g->obstacle) return;

    g->obstacle = "Its own commits here are behind those at the source. Delete the group on the side that it has left.";
    cnk_link_duty_note(s->duty, "moved groups", "Group %.200s: %s", g->id.p, g->obstacle);
}

static const cnk_sync_group *group_that_holds_promotion(const cnk_sync_round *r) {
    for (const cnk_sync_group *g = r->groups; g; g = g->next)
        for (size_t i = 0; i < g->commit_count; i++)
            if (g->commits[i].due && g->commits[i].partition->topic->ordered && is_held(g)) return g;
    return NULL;
}

static void end_writing(cnk_sync *s) {
    char text[CNK_LINK_REASON_BYTES];
    show_groups(s);
    note_delays(s);
    for (cnk_sync_group *g = s->round.groups; g; g = g->next) note_moved_back(s, g);
    cnk_failover_note_groups(s);

    const cnk_sync_group *g = group_that_holds_promotion(&s->round);
    if (g == NULL) {
        cnk_sync_trim(s);
        return;
    }

    cnk_sync_wait_clear(s);
    cnk_sync_wait_for(s, "%s See 'chronik-ctl link status'.", explain_delay(g, text));
    cnk_sync_history_add(s);
    cnk_sync_finish(s);
}

/* ---- calls of the coordinator ----------------------------------------------------------------------------------- */

/* The call has the group's due commits, in their order. */
static void call_group(cnk_sync *s, cnk_group_kind kind, cnk_sync_step *next) {
    cnk_sync_round *r = &s->round;
    const cnk_sync_group *g = r->group;
    if (g->commit_count > r->call_capacity) {
        r->call_topics = cnk_sync_array(s, g->commit_count, sizeof *r->call_topics);
        r->call_offsets = r->call_topics ? cnk_sync_array(s, g->commit_count, sizeof *r->call_offsets) : NULL;
        if (r->call_offsets == NULL) return;
        r->call_capacity = g->commit_count;
    }

    cnk_coord_topic *topics = r->call_topics;
    cnk_coord_offset *o = r->call_offsets;
    size_t count = 0;
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++) {
        const cnk_meta_topic *meta = c->partition->topic->meta;
        if (!c->due) continue;
        if (count == 0 || topics[count - 1].name.p != meta->name)
            topics[count++] = (cnk_coord_topic){cnk_text_of(meta->name), meta->id, o, 0};
        topics[count - 1].offset_count++;
        *o++ = (cnk_coord_offset){.partition = c->partition->number,
                                  .leader_epoch = c->leader_epoch,
                                  .offset = c->offset,
                                  .timestamp_ms = c->advanced_ms > 0 ? c->advanced_ms : -1,
                                  .metadata = c->metadata};
    }

    const cnk_group_request call = {.head = {.kind = (int)kind, .key = g->id},
                                    .version = CALL_VERSION,
                                    .generation = -1,
                                    .topics = topics,
                                    .topic_count = count,
                                    .retention_ms = CNK_COORD_COPIED};
    cnk_sync_call_group(s, -1, &call, next);
}

/* Gives `take` each due commit with its answer. Returns the first error. */
static int take_answers(cnk_sync *s, int (*take)(cnk_sync *s, cnk_sync_commit *c, const cnk_coord_offset *o)) {
    const cnk_group_request *call = &s->op.group.call;
    cnk_sync_group *g = s->round.group;
    cnk_sync_commit *c = g->commits, *end = c + g->commit_count;
    int rc = s->task.error;
    for (size_t t = 0; rc == 0 && t < call->topic_count; t++)
        for (size_t i = 0; rc == 0 && i < call->topics[t].offset_count; i++) {
            while (c < end && !c->due) c++;
            rc = c < end ? take(s, c++, &call->topics[t].offsets[i]) : CHRONIK_EPROTO;
        }
    return rc;
}

/* Ends the call, and gives the next group to `from`. After an error nothing more of the group is written. */
static void go_on(cnk_sync *s, int error, void (*from)(cnk_sync *s, cnk_sync_group *g)) {
    char text[CNK_LINK_REASON_BYTES];
    cnk_sync_group *g = s->round.group;
    cnk_sync_release(s);
    if (error != 0) {
        s->round.commits_unknown |= error != CHRONIK_EGROUPNOTFOUND && error != CHRONIK_EMETADATATOOLARGE;
        for (size_t i = 0; i < g->commit_count; i++) g->commits[i].due = false;
        snprintf(text, sizeof text, "Its commits cannot be stored here: %s.",
                 error == CHRONIK_EGROUPNOTFOUND      ? "a group of another type has its name. Delete that"
                 : error == CHRONIK_EMETADATATOOLARGE ? "raise offset.metadata.max.bytes"
                                                      : chronik_strerror(error));
        if ((g->obstacle = cnk_sync_copy(s, cnk_text_of(text))) == NULL) return;
    }
    if (g->whole && g->obstacle) g->whole->obstacle = g->obstacle;
    from(s, g->next);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static int take_written(cnk_sync *s, cnk_sync_commit *c, const cnk_coord_offset *o) {
    c->due = false;
    if (o->error == 0) c->local = c->offset;
    if (o->error == 0 && c->whole) {
        c->whole->local = c->offset;
        c->whole->due = c->offset != c->whole->offset || !cnk_text_equal(c->metadata, c->whole->metadata);
    }
    if (o->error == CHRONIK_ECONFLICT && c->whole) c->whole->due = false;
    s->round.group->moved |= o->error == CHRONIK_ECONFLICT;
    return o->error == CHRONIK_ECONFLICT ? 0 : o->error;
}

static void on_written(cnk_sync *s) {
    cnk_sync_group *g = s->round.group;
    const int error = take_answers(s, take_written);
    const bool has_members = error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_ENONEMPTYGROUP;
    g->moved |= has_members;
    (g->whole ? g->whole : g)->runs_here |= has_members;
    if (g->whole) g->whole->moved |= g->moved;
    for (size_t i = 0; has_members && g->whole && i < g->commit_count; i++) g->commits[i].whole->due = false;
    for (size_t i = 0; has_members && i < g->commit_count; i++)
        if (g->commits[i].local < g->commits[i].offset)
            g->obstacle =
                "It has members here that are behind its commits at the source. Stop them, or let them catch up.";
    go_on(s, has_members ? 0 : error, write_from);
}

static void write_from(cnk_sync *s, cnk_sync_group *g) {
    while (g && !is_due(g)) g = g->next;
    s->round.group = g;
    if (g)
        call_group(s, g->share ? CNK_GROUP_SHARE_RESET : CNK_GROUP_OFFSET_COMMIT, on_written);
    else
        s->round.after_groups(s);
}

void cnk_sync_write_groups(cnk_sync *s, cnk_sync_group *list, cnk_sync_step *next) {
    s->round.after_groups = next;
    write_from(s, list);
}

static void write_all(cnk_sync *s) { cnk_sync_write_groups(s, s->round.groups, end_writing); }

/* Returns the commit to write while `whole` waits; it is not due if there is none. After a forced promotion, a group
 * without a commit would skip to the end. So it gets at least the copy's start. A rewind passes no record, and does not wait. */
static cnk_sync_commit floor_of(cnk_sync_commit *whole) {
    cnk_sync_commit c = *whole;
    c.whole = whole;
    c.due = whole->due && c.partition->error == 0;
    if (c.offset <= c.local || c.offset <= c.partition->start) return c;

    const bool has_passed = c.passed && c.passed->offset >= c.partition->start;
    c.offset = has_passed ? c.passed->offset : c.partition->start;
    c.metadata = has_passed ? c.passed->metadata : cnk_text_of("");
    c.due = c.due && c.offset > c.local;
    return c;
}

static void write_floors(cnk_sync *s) {
    cnk_sync_group *all = NULL;
    for (cnk_sync_group *g = s->round.groups; g; g = g->next) {
        if (!is_due(g)) continue;
        cnk_sync_group *floor = cnk_sync_add_group(s, &all, g->id, g->commit_count);
        if (floor == NULL) return;

        floor->share = g->share;
        floor->whole = g;
        for (size_t i = 0; i < g->commit_count; i++) {
            const cnk_sync_commit c = floor_of(&g->commits[i]);
            if (c.due) floor->commits[floor->commit_count++] = c;
        }
    }
    cnk_sync_write_groups(s, all, end_writing);
}

/* ---- waiting for the records ------------------------------------------------------------------------------------ */

static void on_producers(cnk_sync *s) {
    for (size_t i = 0; i < s->round.partition_count; i++) {
        const cnk_describe_part *part = &s->op.describe.parts[i];
        bool found = s->task.error != 0 || part->error != 0;
        for (size_t j = 0; !found && j < part->producer_count; j++)
            found = part->producers[j].open_offset >= 0 || part->producers[j].coordinator_epoch >= 0;

        cnk_sync_partition *p = &s->round.partitions[i];
        p->holds_all = found || cnk_compare_is_accepted(s->link, "!lag", p->topic->meta->name);
    }

    cnk_sync_release(s);
    cnk_sync_hold_decide(s);
    cnk_sync_covered_store(s, write_floors);
}

static void release_producers(cnk_sync *s) { cnk_broker_describe_end(&s->op.describe); }

static void find_transactions(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    cnk_describe_part *parts = cnk_sync_array(s, r->partition_count, sizeof *parts);
    if (parts == NULL) return;

    for (size_t i = 0; i < r->partition_count; i++)
        parts[i].route =
            (cnk_route){.topic_id = r->partitions[i].topic->meta->id, .partition = r->partitions[i].number};
    s->op.describe =
        (cnk_describe){.context = &s->context, .producers = true, .parts = parts, .part_count = r->partition_count};
    s->release = release_producers;
    cnk_service_describe(&s->task, &s->op.describe, cnk_sync_then(s, on_producers));
}

/* A busy copy is always a moment behind, so the round looks twice. */
static void on_copies(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    r->behind = cnk_sync_hold_worst(r, NULL);
    if (!r->uncopied && !cnk_sync_hold_worst(r, s->history[0]))
        s->behind_since_ms = 0;
    else if (s->behind_since_ms == 0)
        s->behind_since_ms = r->waits_since_ms;

    cnk_sync_group *g = r->groups;
    while (g && !is_due(g)) g = g->next;
    if (g == NULL || (!r->behind && !r->uncopied)) {
        cnk_sync_covered_store(s, write_all);
    } else if (r->has_waited) {
        find_transactions(s);
    } else {
        r->has_waited = true;
        cnk_service_sleep(&s->task, LOOK_MS, cnk_sync_then(s, look_at_states));
    }
}

static void look_at_copies(cnk_sync *s) { cnk_sync_measure(s, on_copies); }
static void look_at_states(cnk_sync *s) { cnk_promote_check_states_then(s, look_at_copies); }

static void await_records(cnk_sync *s) {
    const cnk_link_settings *settings = &s->link->settings;
    s->round.waits_since_ms = cnk_sync_now_ms(s);
    if (s->round.groups || (settings->sync_groups && settings->sync_retention))
        look_at_states(s);
    else
        end_writing(s);
}

/* ---- comparing -------------------------------------------------------------------------------------------------- */

static int take_local(cnk_sync *s, cnk_sync_commit *c, const cnk_coord_offset *o) {
    const bool has_same_metadata = cnk_text_equal(o->metadata, c->metadata);
    c->local = o->offset;
    c->due = o->offset != c->offset || !has_same_metadata;

    c->local_metadata = has_same_metadata ? c->metadata : cnk_text_of("");
    if (!has_same_metadata && o->metadata.len > 0) {
        char *copy = cnk_arena_alloc(&s->arena, o->metadata.len);
        if (copy == NULL) return CHRONIK_ENOMEM;
        c->local_metadata = (cnk_text){memcpy(copy, o->metadata.p, o->metadata.len), o->metadata.len};
    }

    c->has_local = o->error == 0;
    return o->error;
}

static void on_fetched(cnk_sync *s) { go_on(s, take_answers(s, take_local), compare_from); }

static void on_starts(cnk_sync *s) {
    cnk_sync_group *g = s->round.group;
    int error = s->task.error;
    for (size_t i = 0; error == 0 && i < g->commit_count; i++) {
        cnk_sync_commit *c = &g->commits[i];
        error = s->op.share.parts[i].error;
        c->local = s->op.share.parts[i].stored.start;
        /* A reset leaves the state without an opener, and the first fetch gives it one. */
        const bool is_own = c->local > c->offset && s->op.share.parts[i].stored.opener != 0;
        c->due &= c->local != c->offset && !is_own;
        g->moved |= c->offset >= 0 && is_own;
    }

    if (error == CHRONIK_EGROUPNOTFOUND) error = 0;
    for (size_t i = 0; i < g->commit_count; i++) g->commits[i].has_local = error == 0 && g->commits[i].offset >= 0;
    go_on(s, error, compare_from);
}

static void starts_done(cnk_share_offsets *op) { cnk_service_task_end(op->arg, op->error, NULL); }
static void cancel_starts(cnk_service_task *task) {
    cnk_broker_share_offsets_cancel(&CNK_CONTAINER(task, cnk_sync, task)->op.share);
}
static void release_starts(cnk_sync *s) { cnk_broker_share_offsets_end(&s->op.share); }

static void fetch_starts(cnk_sync *s) {
    const cnk_sync_group *g = s->round.group;
    cnk_share_offset *parts = cnk_sync_array(s, g->commit_count, sizeof *parts);
    if (parts == NULL) return;
    for (size_t i = 0; i < g->commit_count; i++) {
        const cnk_sync_partition *p = g->commits[i].partition;
        parts[i] = (cnk_share_offset){
            .topic = cnk_text_of(p->topic->meta->name), .topic_id = p->topic->meta->id, .partition = p->number};
    }
    s->op.share = (cnk_share_offsets){.context = &s->context,
                                      .group = g->id,
                                      .parts = parts,
                                      .part_count = g->commit_count,
                                      .done = starts_done,
                                      .arg = &s->task};
    s->release = release_starts;
    cnk_service_task_begin(&s->task, cancel_starts, cnk_sync_then(s, on_starts));
    const int rc = cnk_broker_share_offsets(s->link->shard, &s->op.share);
    if (rc != CNK_PENDING) cnk_service_task_end(&s->task, rc < 0 ? rc : s->op.share.error, NULL);
}

static void on_created(cnk_sync *s) {
    if (s->task.error != 0)
        cnk_sync_give_up(s, CNK_COORD_GROUPS_TOPIC " cannot be created: %s", cnk_sync_failure(s));
    else
        compare_from(s, s->round.group);
}

static void create_coordinators(cnk_sync *s) {
    s->op.create = (cnk_ensure_topic){
        .purpose = CNK_FOR_INTERNAL, .topic.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .timeout_ms = CNK_SYNC_CALL_MS};
    cnk_service_ensure_topic(&s->task, &s->op.create, cnk_sync_then(s, on_created));
}

static void compare_from(cnk_sync *s, cnk_sync_group *g) {
    while (g && !is_due(g)) g = g->next;
    s->round.group = g;
    if (g == NULL)
        s->round.after_groups(s);
    else if (cnk_broker_group_partitions(s->link->shard) == 0)
        create_coordinators(s);
    else if (g->share)
        fetch_starts(s);
    else
        call_group(s, CNK_GROUP_OFFSET_FETCH, on_fetched);
}

void cnk_sync_compare_groups(cnk_sync *s, cnk_sync_group *list, cnk_sync_step *next) {
    s->round.after_groups = next;
    compare_from(s, list);
}

void cnk_sync_write_commits(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next)
        for (size_t i = 0; i < g->commit_count; i++) {
            cnk_sync_commit *c = &g->commits[i];
            if (!is_copied(c->partition->topic)) c->offset = -1;
            c->due = c->offset >= 0;
        }
    cnk_sync_compare_groups(s, s->round.groups, await_records);
}
