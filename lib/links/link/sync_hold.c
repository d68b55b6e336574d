/* See sync_hold.h. A job's commit should not arrive before its output, but the source does not tell which topics a group
 * writes. So a commit first waits for all copies. After CNK_SYNC_GRACE_MS it waits only for:
 *  - the topics that its group reads;
 *  - the topics whose names begin with the group's and a dash, as Kafka Streams names its own;
 *  - the partitions with transactions, where an exactly-once job has its output;
 *  - the topics that the link's `accept` names as !lag:TOPIC.
 * These rules also hold for a topic without a copy, whose transactions are unknown.
 * A transaction that is still open by then holds nothing back: that of a stable commit had been decided. */
#include "links/link/sync_hold.h"

static bool counts(const cnk_sync_partition *p) {
    if (!p->topic->follows || !p->topic->matched) return false;
    return p->topic->source_partitions > 0 || p->state != CNK_LINK_GONE; /* a forbidden topic is not listed either */
}

/* Offsets prove nothing unless the partition is following: the source may have given them to other records. */
static bool has_reached(const cnk_sync_partition *p, int64_t offset, const cnk_sync_snapshot *snapshot) {
    const cnk_sync_old_offsets *old = cnk_sync_history_offsets(snapshot, p);
    const int64_t end = old && old->end >= 0 ? old->end : p->source_end;
    return p->state == CNK_LINK_FOLLOWING && p->error == 0 && end >= 0 && offset >= end;
}

static const cnk_sync_partition *worse(const cnk_sync_partition *a, const cnk_sync_partition *b) {
    return !a || (b && b->state > a->state) ? b : a;
}

const cnk_sync_partition *cnk_sync_hold_worst(const cnk_sync_round *r, const cnk_sync_snapshot *snapshot) {
    const cnk_sync_partition *worst = NULL;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++)
        if (counts(p) && !has_reached(p, p->stable, snapshot)) worst = worse(worst, p);
    return worst;
}

/* Sets each topic's `lagging`, and returns the worst such partition that holds all groups. The marker of a decided
 * transaction may lie behind the snapshot's end, so an open one is passed only if the copy has caught up much later. */
static const cnk_sync_partition *find_lagging(cnk_sync_round *r, const cnk_sync_snapshot *snapshot, int64_t age_ms) {
    const cnk_sync_partition *worst = NULL;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        const bool has_markers = age_ms - p->behind_ms >= CNK_SYNC_GRACE_MS / 2;
        if (p->number == 0) p->topic->lagging = NULL;
        if (!counts(p) || has_reached(p, has_markers ? p->end : p->stable, snapshot)) continue;

        p->topic->lagging = worse(p->topic->lagging, p);
        if (p->holds_all) worst = worse(worst, p);
    }
    return worst;
}

static bool is_named_after(const cnk_sync_group *g, const char *topic) {
    return strlen(topic) > g->id.len && topic[g->id.len] == '-' && memcmp(topic, g->id.p, g->id.len) == 0;
}

static bool uses(const cnk_sync_group *g, const char *topic) {
    for (const cnk_sync_uncopied *absent = g->absent; absent; absent = absent->next)
        if (strcmp(absent->name, topic) == 0) return true;
    return is_named_after(g, topic);
}

/* Sets each group's `awaited_copy`, if it waits for one after the grace period. */
static void find_awaited_copies(cnk_sync *s) {
    for (const cnk_sync_uncopied *u = s->round.uncopied; u; u = u->next) {
        const cnk_sync_topic *t = cnk_map_get_bytes(&s->round.by_name, u->name, strlen(u->name));
        bool holds_all = cnk_compare_is_accepted(s->link, "!lag", u->name);
        for (int32_t i = 0; t && i < t->meta->partition_count; i++) holds_all |= t->partitions[i].holds_all;

        for (cnk_sync_group *g = s->round.groups; g; g = g->next)
            if (!g->awaited_copy && (holds_all || uses(g, u->name))) g->awaited_copy = u->name;
    }
}

static const cnk_sync_partition *worst_of_group(const cnk_sync_round *r, const cnk_sync_group *g) {
    const cnk_sync_partition *worst = NULL;
    for (size_t i = 0; i < g->commit_count; i++) worst = worse(worst, g->commits[i].partition->topic->lagging);

    for (const cnk_sync_topic *t = r->topics; !worst && t < r->topics + r->topic_count; t++)
        if (t->lagging && is_named_after(g, t->meta->name)) worst = t->lagging;
    return worst;
}

/* Returns the later of `best` and the snapshot's commit. An old commit that lies beyond the present one was rewound. */
static const cnk_sync_old_commit *later(const cnk_sync_old_commit *best, const cnk_sync_snapshot *snapshot,
                                        const cnk_sync_group *g, const cnk_sync_commit *c) {
    const cnk_sync_old_commit *old = cnk_sync_history_commit(snapshot, g->id, c->partition);
    return !old || old->offset > c->offset || (best && best->offset >= old->offset) ? best : old;
}

static void pass_snapshot(cnk_sync *s, const cnk_sync_snapshot *snapshot) {
    cnk_sync_round *r = &s->round;
    const int64_t age_ms = r->waits_since_ms - snapshot->taken_ms;
    if (age_ms < CNK_SYNC_GRACE_MS && (r->uncopied || cnk_sync_hold_worst(r, snapshot))) return;
    if (find_lagging(r, snapshot, age_ms)) return;

    for (const cnk_sync_group *g = r->groups; g; g = g->next) {
        if (g->awaited_copy || worst_of_group(r, g)) continue;
        for (size_t i = 0; i < g->commit_count; i++)
            if (g->commits[i].due) g->commits[i].passed = later(g->commits[i].passed, snapshot, g, &g->commits[i]);
    }
}

static bool is_covered(cnk_sync_round *r, const cnk_sync_snapshot *snapshot) {
    const int64_t age_ms = r->waits_since_ms - snapshot->taken_ms;
    if (age_ms < CNK_SYNC_GRACE_MS) return !cnk_sync_hold_worst(r, snapshot);

    (void)find_lagging(r, snapshot, age_ms);
    for (size_t i = 0; i < r->topic_count; i++)
        if (r->topics[i].lagging) return false;
    return true;
}

void cnk_sync_hold_find_covered(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    for (size_t n = 0; n < CNK_SYNC_SNAPSHOTS && !r->uncopied; n++) {
        if (!s->history[n] || !is_covered(r, s->history[n])) continue;

        for (const cnk_sync_group *g = r->groups; g; g = g->next)
            for (size_t i = 0; i < g->commit_count; i++)
                g->commits[i].covered = later(g->commits[i].covered, s->history[n], g, &g->commits[i]);
    }
}

void cnk_sync_hold_decide(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    find_awaited_copies(s);
    for (size_t i = 0; i < CNK_SYNC_SNAPSHOTS; i++)
        if (s->history[i]) pass_snapshot(s, s->history[i]);

    const cnk_sync_partition *for_all = find_lagging(r, NULL, 0);
    for (cnk_sync_group *g = r->groups; g; g = g->next) {
        g->awaited = worse(worst_of_group(r, g), for_all);
        if (!g->awaited && !g->awaited_copy && r->uncopied) g->awaited_copy = r->uncopied->name;
        if (g->awaited == NULL) g->awaited = r->behind;
    }
}
