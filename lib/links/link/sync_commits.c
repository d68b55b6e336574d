/* Writes the source's commits here (L6).
 *
 *   compare each group ──► wait until all copies are stable up to the source's ends ──► write those that differ
 *
 * The wait covers all topics that the patterns match, since the source does not tell which hold a job's output. The coordinator
 * decides whether a group has members or commits of its own (coord/copied.h). A share group's start moves back only
 * until a member fetches here.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "broker/coord/copied.h"
#include "links/link/sync_round.h"
#include "platform/base/json_writer.h"

enum {
    LOOK_MS = 500,
    OUTDATED_MS = 10000, /* after so long a wait, a group may have new members or commits at the source */
    PATIENCE_MIN_MS = 20000,
    PATIENCE_MAX_MS = 3600000,
    ID_SHOWN_BYTES = 1024,
    CALL_VERSION = 9
};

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

static int64_t waited_ms(const cnk_sync *s) { return cnk_sync_now_ms(s) - s->round.waits_since_ms; }

/* ---- the status ------------------------------------------------------------------------------------------------- */

static void put_group(cnk_writer *json, const cnk_sync_group *g, const char *state, const char *reason) {
    cnk_json_object(json, NULL);
    cnk_json_text(json, "group", (cnk_text){g->id.p, g->id.len < ID_SHOWN_BYTES ? g->id.len : ID_SHOWN_BYTES});
    cnk_json_string(json, "state", state);
    cnk_json_string(json, "reason", reason);
    cnk_json_object_end(json);
}

static void put_moved(cnk_writer *json, const cnk_sync_group *g) {
    char difference[CNK_LINK_REASON_BYTES], text[2 * CNK_LINK_REASON_BYTES];
    cnk_sync_tell_difference(g, difference);
    snprintf(text, sizeof text, "It has commits of its own here, which stay.%s%s If it has moved back, delete it here.",
             difference, g->active ? " It has members at the source." : "");
    put_group(json, g, "moved", text);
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
    for (const cnk_sync_commit *c = g->commits; c < g->commits + g->commit_count; c++) {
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

static void show_groups(cnk_sync *s) {
    const bool outdated = s->round.delay[0] && waited_ms(s) >= OUTDATED_MS;
    char text[CNK_LINK_REASON_BYTES];
    size_t count = 0;
    cnk_sync_clear(&s->groups);
    cnk_sync_clear(&s->moved);
    s->round.groups_shown = true;
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next) {
        if (g->moved) remember_moved(s, g);
        if ((g->commit_count == 0 && !g->obstacle) || count++ >= CNK_SYNC_LINES_MAX) continue;
        if (g->obstacle)
            put_group(&s->groups, g, "waiting", g->obstacle);
        else if (g->moved)
            put_moved(&s->groups, g);
        else if (g->active)
            put_group(&s->groups, g, "active", "It has members at the source.");
        else if (would_miss_records(g, text))
            put_group(&s->groups, g, "waiting", text);
        else if (is_due(g) && !BROKER_BUG(LINK_MOVES_EARLY))
            put_group(&s->groups, g, "waiting", s->round.delay);
        else if (outdated)
            put_group(&s->groups, g, "waiting",
                      "Its commits must be read again, since the link has waited for a partition.");
        else
            put_group(&s->groups, g, "ready", "Its last commits are here, so it may move.");
    }
    if (count > CNK_SYNC_LINES_MAX)
        cnk_link_duty_note(s->duty, "status", "All groups are copied, but only %d are shown.", CNK_SYNC_LINES_MAX);
}

/* ---- calls of the coordinator ----------------------------------------------------------------------------------- */

static void release_call(cnk_sync *s) { cnk_broker_group_end(&s->op.group); }

/* The call has the group's due commits, in their order. */
static void call_group(cnk_sync *s, cnk_group_kind kind, cnk_sync_step *next) {
    const cnk_sync_group *g = s->round.group;
    cnk_coord_topic *topics = cnk_sync_array(s, g->commit_count, sizeof *topics);
    cnk_coord_offset *o = topics ? cnk_sync_array(s, g->commit_count, sizeof *o) : NULL;
    size_t count = 0;
    if (o == NULL) return;
    for (const cnk_sync_commit *c = g->commits; c < g->commits + g->commit_count; c++) {
        const cnk_meta_topic *meta = c->partition->topic->meta;
        if (!c->due) continue;
        if (count == 0 || topics[count - 1].name.p != meta->name)
            topics[count++] = (cnk_coord_topic){cnk_text_of(meta->name), meta->id, o, 0};
        topics[count - 1].offset_count++;
        *o++ = (cnk_coord_offset){.partition = c->partition->number,
                                  .leader_epoch = c->leader_epoch,
                                  .offset = c->offset,
                                  .timestamp_ms = -1,
                                  .metadata = c->metadata};
    }
    s->op.group = (cnk_group_call){.context = &s->context,
                                   .partition = -1,
                                   .call = {.head = {.kind = (int)kind, .key = g->id},
                                            .version = CALL_VERSION,
                                            .generation = -1,
                                            .topics = topics,
                                            .topic_count = count,
                                            .retention_ms = BROKER_BUG(LINK_OVERWRITES) ? -1 : CNK_COORD_COPIED}};
    s->release = release_call;
    cnk_service_group(&s->task, &s->op.group, cnk_sync_then(s, next));
}

/* Gives `take` each due commit with its answer. Returns the first error. */
static int take_answers(cnk_sync *s, int (*take)(cnk_sync_group *g, cnk_sync_commit *c, const cnk_coord_offset *o)) {
    const cnk_group_request *call = &s->op.group.call;
    cnk_sync_group *g = s->round.group;
    cnk_sync_commit *c = g->commits, *end = c + g->commit_count;
    int rc = s->task.error;
    for (size_t t = 0; rc == 0 && t < call->topic_count; t++)
        for (size_t i = 0; rc == 0 && i < call->topics[t].offset_count; i++) {
            while (c < end && !c->due) c++;
            rc = c < end ? take(g, c++, &call->topics[t].offsets[i]) : CHRONIK_EPROTO;
        }
    return rc;
}

/* Ends the call, and gives the next group to `from`. After an error nothing more of the group is written. */
static void go_on(cnk_sync *s, int error, void (*from)(cnk_sync *s, cnk_sync_group *g)) {
    char text[CNK_LINK_REASON_BYTES];
    cnk_sync_group *g = s->round.group;
    cnk_sync_release(s);
    if (error != 0) {
        for (size_t i = 0; i < g->commit_count; i++) g->commits[i].due = false;
        snprintf(text, sizeof text, "Its commits cannot be stored here: %s.",
                 error == CHRONIK_EGROUPNOTFOUND      ? "a group of another type has its name. Delete that"
                 : error == CHRONIK_EMETADATATOOLARGE ? "raise offset.metadata.max.bytes"
                                                      : chronik_strerror(error));
        if ((g->obstacle = cnk_sync_copy(s, cnk_text_of(text))) == NULL) return;
    }
    from(s, g->next);
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static int take_written(cnk_sync_group *g, cnk_sync_commit *c, const cnk_coord_offset *o) {
    c->due = false;
    if (o->error == 0) c->local = c->offset;
    if (o->error == 0 && c->rewind) {
        c->rewind->local = c->offset;
        c->rewind->due = false;
    }
    g->moved |= o->error == CHRONIK_ECONFLICT;
    return o->error == CHRONIK_ECONFLICT ? 0 : o->error;
}

static void on_written(cnk_sync *s) {
    cnk_sync_group *g = s->round.group;
    const int error = take_answers(s, take_written);
    const bool has_members = error == CHRONIK_EUNKNOWNMEMBER || error == CHRONIK_ENONEMPTYGROUP;
    g->moved |= has_members;
    if (g->whole) g->whole->moved |= g->moved;
    for (size_t i = 0; has_members && i < g->commit_count; i++)
        if (g->commits[i].local < g->commits[i].offset)
            g->obstacle =
                "It has members here that are behind its commits at the source. Stop them, or let them catch up.";
    go_on(s, has_members ? 0 : error, write_from);
}

static void write_from(cnk_sync *s, cnk_sync_group *g) {
    while (g && !is_due(g)) g = g->next;
    s->round.group = g;
    if (g) {
        call_group(s, g->share ? CNK_GROUP_SHARE_RESET : CNK_GROUP_OFFSET_COMMIT, on_written);
    } else if (s->round.floors == CNK_SYNC_FLOORS_WRITING) {
        s->round.floors = CNK_SYNC_FLOORS_DONE;
        look_at_states(s);
    } else {
        show_groups(s);
        cnk_sync_continue(s);
    }
}

/* After a forced promotion, a group without a commit would skip to the end. So one whose commit has to wait gets the copy's
 * start as a floor, which passes no record here. A rewind passes none either, so it does not wait. */
static void write_floors(cnk_sync *s) {
    cnk_sync_group *all = NULL;
    for (cnk_sync_group *g = s->round.groups; g; g = g->next) {
        if (!is_due(g)) continue;
        cnk_sync_group *floor = cnk_sync_array(s, 1, sizeof *floor);
        cnk_sync_commit *commits = floor ? cnk_sync_array(s, g->commit_count, sizeof *commits) : NULL;
        if (commits == NULL) return;
        *floor = (cnk_sync_group){.next = all, .id = g->id, .share = g->share, .commits = commits, .whole = g};
        all = floor;
        for (size_t i = 0; i < g->commit_count; i++) {
            cnk_sync_commit c = g->commits[i];
            if (c.offset < c.local) c.rewind = &g->commits[i];
            if (!c.rewind && c.offset > c.partition->start) c.offset = c.partition->start;
            if (!c.rewind) c.metadata = cnk_text_of("");
            if (c.due && c.partition->error == 0 && (c.rewind || c.local < c.offset))
                commits[floor->commit_count++] = c;
        }
    }
    s->round.floors = CNK_SYNC_FLOORS_WRITING;
    write_from(s, all);
}

/* ---- waiting for the records ------------------------------------------------------------------------------------ */

/* Offsets prove nothing unless the partition is following: the source may have given them to other records. */
static bool holds_commits(const cnk_sync_partition *p) {
    if (!p->topic->follows || !p->topic->matched) return false;
    if (p->topic->source_partitions == 0 && p->state == CNK_LINK_GONE)
        return false; /* a forbidden topic is not listed either */
    return p->state != CNK_LINK_FOLLOWING || p->error != 0 || p->source_end < 0 || p->stable < p->source_end;
}

/* Returns the partition in the worst state among those for which a commit waits, or NULL. */
static const cnk_sync_partition *worst_behind(const cnk_sync_round *r) {
    const cnk_sync_partition *worst = NULL;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++)
        if (holds_commits(p) && (!worst || p->state > worst->state)) worst = p;
    return BROKER_BUG(LINK_COMMITS_AHEAD) ? NULL : worst;
}

static void explain_delay(cnk_sync_round *r, const cnk_sync_partition *p) {
    if (r->uncopied)
        snprintf(r->delay, sizeof r->delay, "The commits wait until all partitions of %s have a copy.",
                 r->uncopied->name);
    else if (p->state != CNK_LINK_FOLLOWING)
        snprintf(r->delay, sizeof r->delay, "The commits wait for partition %d of %s: it is %s.%s", (int)p->number,
                 p->topic->meta->name, cnk_link_state_name(p->state),
                 p->state >= CNK_LINK_DENIED
                     ? " Mend that or, if no job writes to the topic, take the topic out of `follow`."
                     : "");
    else
        snprintf(r->delay, sizeof r->delay, "The commits wait for partition %d of %s: %s.", (int)p->number,
                 p->topic->meta->name,
                 p->source_end < 0        ? "the source does not tell its end"
                 : p->error               ? chronik_strerror(p->error)
                 : p->end < p->source_end ? "its copy is behind"
                                          : "it has an open transaction");
}

/* The patience grows, so that a copy which always lags gets commits too. A stopped one ends the round at once, so that
 * the ACLs and the status stay up to date. */
static void wait_for(cnk_sync *s, const cnk_sync_partition *p) {
    cnk_sync_round *r = &s->round;
    const bool late = waited_ms(s) >= s->patience_ms;
    const bool ends = late || r->uncopied || s->link->awaits_acls || p->state >= CNK_LINK_DENIED || p->source_end < 0 ||
                      p->error != 0;
    explain_delay(r, p);
    show_groups(s);
    if (late && s->patience_ms < PATIENCE_MAX_MS) s->patience_ms *= 2;
    if (r->promotes) {
        cnk_sync_wait_clear(s);
        cnk_sync_wait_for(s, "%s See 'chronik-ctl link status'.", r->delay);
    }
    if (ends || waited_ms(s) >= OUTDATED_MS) cnk_link_duty_note(s->duty, "sync", "%s", r->delay);
    if (ends)
        cnk_sync_finish(s);
    else
        cnk_service_sleep(&s->task, LOOK_MS, cnk_sync_then(s, look_at_states));
}

static void on_copies(cnk_sync *s) {
    const cnk_sync_partition *p = worst_behind(&s->round);
    cnk_sync_group *g = s->round.groups;
    while (g && !is_due(g)) g = g->next;
    if (g && (p || s->round.uncopied)) {
        if (s->round.floors == CNK_SYNC_FLOORS_DUE)
            write_floors(s);
        else
            wait_for(s, p);
        return;
    }
    s->patience_ms -= s->patience_ms / 8;
    write_from(s, g);
}

static void look_at_copies(cnk_sync *s) { cnk_sync_measure(s, on_copies); }
static void look_at_states(cnk_sync *s) { cnk_promote_check_states_then(s, look_at_copies); }

static void await_records(cnk_sync *s) {
    if (s->patience_ms < PATIENCE_MIN_MS) s->patience_ms = PATIENCE_MIN_MS;
    s->round.waits_since_ms = cnk_sync_now_ms(s);
    if (s->round.groups)
        look_at_states(s);
    else
        write_from(s, NULL);
}

/* ---- comparing -------------------------------------------------------------------------------------------------- */

static int take_local(cnk_sync_group *g, cnk_sync_commit *c, const cnk_coord_offset *o) {
    (void)g;
    c->local = o->offset;
    c->due = o->offset != c->offset || !cnk_text_equal(o->metadata, c->metadata);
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
    go_on(s, error == CHRONIK_EGROUPNOTFOUND ? 0 : error, compare_from);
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
    cnk_create_topic *topic = cnk_sync_array(s, 1, sizeof *topic);
    if (topic == NULL) return;
    *topic = (cnk_create_topic){.name = cnk_text_of(CNK_COORD_GROUPS_TOPIC), .partitions = -1, .replication = -1};
    s->op.create = (cnk_create_topics){
        .timeout_ms = CNK_SYNC_CALL_MS, .automatic = true, .coordinator = true, .topics = topic, .topic_count = 1};
    cnk_service_create_topics(&s->task, &s->op.create, cnk_sync_then(s, on_created));
}

static void compare_from(cnk_sync *s, cnk_sync_group *g) {
    while (g && !is_due(g)) g = g->next;
    s->round.group = g;
    if (g == NULL)
        await_records(s);
    else if (cnk_broker_group_partitions(s->link->shard) == 0)
        create_coordinators(s);
    else if (g->share)
        fetch_starts(s);
    else
        call_group(s, CNK_GROUP_OFFSET_FETCH, on_fetched);
}

void cnk_sync_write_commits(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.groups; g; g = g->next)
        for (size_t i = 0; i < g->commit_count; i++) {
            cnk_sync_commit *c = &g->commits[i];
            if (!is_copied(c->partition->topic)) c->offset = -1;
            c->due = c->offset >= 0;
        }
    compare_from(s, s->round.groups);
}
