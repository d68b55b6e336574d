/* See sync_activity.h. A consumer that assigns its own partitions is no member of its group, and shows only by its commits.
 * The values live in memory, so a new leader watches each commit anew. Until then, none counts as quiet. */
#include "links/link/sync_activity.h"

#include <stdio.h>

#include "replication/meta/promotion.h"

enum { FORGOTTEN_MS = 600000 };

typedef struct seen_commit {
    cnk_list node; /* in the order of read_ms */
    uint64_t key, metadata_hash;
    int64_t offset, read_ms, quiet_from_ms, advanced_ms;
    bool has_changed, had_members;
    bool is_reached; /* in a promoted topic: the group has been this far here, so a reset here raises no alarm */
} seen_commit;

typedef struct cnk_sync_late {
    const struct cnk_sync_late *next;
    seen_commit *seen; /* NULL if it is undecided */
    cnk_text topic;
    int32_t number;
} late_commit;

static seen_commit *find_or_add(cnk_sync *s, cnk_text topic, int32_t number) {
    const cnk_text group = s->round.group->id;
    const uint64_t key =
        cnk_hash_u64(cnk_hash_bytes(topic.p, topic.len) + (uint32_t)number) ^ cnk_hash_bytes(group.p, group.len);
    seen_commit *seen = cnk_map_get(&s->seen_by_key, key);

    if (seen) {
        cnk_list_remove(&seen->node);
    } else {
        seen = s->seen_by_key.count < CNK_SYNC_ROUND_BYTES / sizeof *seen ? cnk_malloc(sizeof *seen) : NULL;
        if (seen == NULL || cnk_map_put(&s->seen_by_key, key, seen) != 0) {
            cnk_free(seen);
            return NULL;
        }
        *seen = (seen_commit){.key = key, .offset = -1};
    }

    cnk_list_push_back(&s->seen, &seen->node);
    return seen;
}

void cnk_sync_activity_forget(cnk_sync *s, int64_t before_ms) {
    CNK_LIST_EACH (node, &s->seen) {
        seen_commit *seen = CNK_CONTAINER(node, seen_commit, node);
        if (seen->read_ms >= before_ms) return;

        cnk_map_remove(&s->seen_by_key, seen->key);
        cnk_list_remove(node);
        cnk_free(seen);
    }
}

bool cnk_sync_activity_is_watched(const cnk_sync *s, const cnk_sync_topic *t) {
    return !t->follows && (s->link->settings.sync_groups || !cnk_meta_promotion_of(t->meta).forced);
}

static bool add_late(cnk_sync *s, const late_commit **list, seen_commit *seen, const cnk_sync_partition *p) {
    const cnk_text topic = cnk_text_of(p->topic->meta->name);
    late_commit *late = cnk_sync_array(s, 1, sizeof *late);
    if (late == NULL) return false;

    *late = (late_commit){*list, seen, {cnk_sync_copy(s, topic), topic.len}, p->number};
    *list = late;
    return late->topic.p != NULL;
}

bool cnk_sync_activity_note(cnk_sync *s, cnk_text topic, int32_t number, cnk_sync_commit *c) {
    cnk_sync_group *g = s->round.group;
    seen_commit *seen = find_or_add(s, topic, number);
    if (seen == NULL) {
        cnk_sync_activity_forget(s, s->round.begun_ms - FORGOTTEN_MS);
        cnk_sync_give_up(s, "Memory is short for the source's commits.");
        return false;
    }

    /* Members explain a change, and the group's state tells when they have left. */
    const uint64_t metadata_hash = c->metadata.len ? cnk_hash_bytes(c->metadata.p, c->metadata.len) : 0;
    if (c->offset != seen->offset || metadata_hash != seen->metadata_hash) {
        seen->quiet_from_ms = g->active || seen->had_members ? 0 : cnk_sync_now_ms(s) + CNK_SYNC_QUIET_MS;
        seen->has_changed = seen->offset >= 0;
        seen->is_reached = false;
    }
    if (seen->offset >= 0 && c->offset > seen->offset) seen->advanced_ms = cnk_shard_wall_ms(s->link->shard);
    c->advanced_ms = seen->advanced_ms;
    seen->offset = c->offset;
    seen->metadata_hash = metadata_hash;
    seen->had_members = g->active;
    seen->read_ms = cnk_sync_now_ms(s);

    if (s->round.begun_ms < seen->quiet_from_ms) c->activity = seen->has_changed ? CNK_SYNC_CHANGING : CNK_SYNC_NEW;
    if (c->activity > g->activity) g->activity = c->activity;
    if (seen->is_reached || !c->partition || !cnk_sync_activity_is_watched(s, c->partition->topic)) return true;

    return add_late(s, &g->late, seen, c->partition);
}

bool cnk_sync_activity_note_undecided(cnk_sync *s, const cnk_sync_partition *p) {
    return !cnk_sync_activity_is_watched(s, p->topic) || add_late(s, &s->round.group->undecided, NULL, p);
}

/* The round may have listed its topics again since it read the commit. Returns NULL if the source's topic is another one. */
static cnk_sync_partition *partition_of(const cnk_sync *s, const late_commit *late) {
    cnk_sync_partition *p = cnk_sync_partition_of(s, late->topic, late->number);
    return p && p->topic->source_partitions > 0 ? p : NULL;
}

static void report(cnk_sync *s, cnk_sync_group *g, const char *text) {
    char subject[CNK_LINK_REASON_BYTES];
    snprintf(subject, sizeof subject, "group %.200s", g->id.p);
    g->is_late = true;
    cnk_link_duty_note(s->duty, subject, "%s", text);
}

/* The source tells no offset meanwhile, but the transaction itself shows that the group has not moved. */
static void report_undecided(cnk_sync *s, cnk_sync_group *g) {
    const cnk_sync_partition *p = NULL;
    for (const late_commit *late = g->undecided; late && !p; late = late->next) p = partition_of(s, late);
    if (p == NULL) return;

    char text[CNK_LINK_REASON_BYTES];
    snprintf(text, sizeof text,
             "A transaction at the source is deciding its commit in partition %d of the promoted topic %.249s. Stop "
             "the group there.",
             (int)p->number, p->topic->meta->name);
    report(s, g, text);
}

static void on_compared(cnk_sync *s) {
    for (const cnk_sync_group *here = s->round.late; here; here = here->next) {
        cnk_sync_group *g = here->whole;
        const cnk_sync_commit *c = here->commits, *behind = NULL;

        for (const late_commit *late = g->late; late; late = late->next) {
            if (!partition_of(s, late)) continue;
            late->seen->is_reached = c->local >= c->offset || c->offset == 0;
            if (c->has_local && !late->seen->is_reached) behind = c;
            c++;
        }
        if (behind == NULL) continue;

        char text[CNK_LINK_REASON_BYTES];
        snprintf(text, sizeof text,
                 "It is at offset %lld in partition %d of the promoted topic %.249s at the source, and not that far "
                 "here. Stop it there. Reset it here, or it reads records again.",
                 (long long)behind->offset, (int)behind->partition->number, behind->partition->topic->meta->name);
        report(s, g, text);
    }

    if (!cnk_sync_copies_commits(s)) s->round.groups = NULL;
    cnk_sync_activity_forget(s, s->round.begun_ms - FORGOTTEN_MS);
    cnk_sync_continue(s);
}

void cnk_sync_activity_report_late(cnk_sync *s) {
    for (cnk_sync_group *g = s->round.groups; g; g = g->next) {
        report_undecided(s, g);

        size_t count = 0;
        for (const late_commit *late = g->late; late; late = late->next) count++;
        if (count == 0) continue;

        cnk_sync_group *here = cnk_sync_add_group(s, &s->round.late, g->id, count);
        if (here == NULL) return;
        here->share = g->share;
        here->whole = g;

        for (const late_commit *late = g->late; late; late = late->next) {
            const cnk_sync_commit c = {.partition = partition_of(s, late),
                                       .offset = late->seen->offset,
                                       .local = -1,
                                       .metadata = {"", 0},
                                       .due = true};
            if (c.partition) here->commits[here->commit_count++] = c;
        }
    }
    cnk_sync_compare_groups(s, s->round.late, on_compared);
}
