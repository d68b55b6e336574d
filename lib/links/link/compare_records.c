/* Finds the records that the source has, and that will be missing or unreadable here after a promotion. The ends are left
 * to the lag, and to the wait of a planned promotion.
 *
 * Kafka deletes whole segments, so it usually has records beyond their retention. Their loss blocks a promotion only if
 * a group has yet to read them. The others get the grace period of housekeeping/grace.c.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/discover_options.h"
#include "links/link/sync_round.h"

bool cnk_compare_is_left_out(const cnk_link *link, const char *topic) {
    const char *follow = link->settings.follow;
    char patterns[sizeof "_*," + CNK_LINK_PATTERNS_BYTES_MAX];
    if (topic[0] != '_' || strcmp(topic, FOLLOW_SCHEMAS) == 0) return false;

    snprintf(patterns, sizeof patterns, "_*,%s", follow);
    return cnk_link_matches(follow, "?") && !cnk_link_matches(follow, topic) && cnk_link_matches(patterns, topic);
}

static void compare_names(cnk_sync *s) {
    for (const cnk_link_source_topic *source = s->link->source_topics; source; source = source->next) {
        const char *name = source->name;
        const cnk_meta_topic *here = cnk_meta_topic_by_name(s->round.image, name, strlen(name));
        if (cnk_compare_is_left_out(s->link, name))
            cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "topic", name, name,
                            "The source's topic %s has no copy, since * leaves out names that begin with _. Add it to "
                            "`follow`, with a ! in front if you do not need it.",
                            name);
        if (!here || !cnk_link_matches(s->link->settings.follow, name)) continue;
        if (here->settings.link == CNK_TOPIC_FOLLOWING || cnk_discover_is_copy(s->link, here, &source->id)) continue;

        cnk_compare_add(s, CNK_DIFFERENCE_BLOCKS, "topic", name, name,
                        "The source's topic %s has no copy, since another topic has that name here.", name);
    }
}

/* A position is committed with its records, so a copy of it would have to wait for all mirrors, and be rewound with them. */
static void compare_producers(cnk_sync *s) {
    for (const cnk_sync_group *g = s->round.producers; g; g = g->next) {
        const char *id = g->id.p + strlen(CNK_COORD_PRODUCER_GROUP);
        if (!g->has_position) continue;

        cnk_compare_add(
            s, CNK_DIFFERENCE_BLOCKS, "producer", id, "",
            "The position of the producer %.200s is not copied, so it would begin anew here, and repeat its "
            "records. Let its program commit the position here before it sends anything.",
            id);
    }
}

/* A partition that has stopped for another reason no longer asks the source, so it never says `gone`. Its state already
 * raises a problem, and refuses a planned promotion. */
static void compare_source(cnk_sync *s, const cnk_sync_topic *t) {
    const char *name = t->meta->name;
    if (t->source_partitions > 0) return;

    cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "source", name, name,
                    "The source does not show the topic that %s was copied from, so its records may exist only here. "
                    "Another topic of that name at the source gets no copy.",
                    name);
}

bool cnk_compare_explain_view(const cnk_meta_topic *copy, char ret_text[CNK_DIFFERENCE_BYTES]) {
    const char *query = cnk_meta_topic_config(copy, DISCOVER_MARK_VIEW);
    if (query == NULL) return false;

    snprintf(ret_text, CNK_DIFFERENCE_BYTES,
             "%.249s is a materialized view at the source. Once promoted, it is a plain topic that gets no more rows. "
             "Create the view here under another name, or take the topic out of `follow` and delete it first. Its "
             "query: %.1400s%s",
             copy->name, query, strlen(query) > 1400 ? "..." : "");

    for (char *c = ret_text; (c = strpbrk(c, "\t\r\n"));) *c = ' ';
    return true;
}

static void compare_definition(cnk_sync *s, const cnk_meta_topic *copy) {
    const bool has_schemas =
        s->link->has_registry_url || cnk_meta_topic_by_name(s->round.image, FOLLOW_SCHEMAS, strlen(FOLLOW_SCHEMAS));
    char text[CNK_DIFFERENCE_BYTES];

    if (cnk_compare_explain_view(copy, text))
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "view", copy->name, copy->name, "%s", text);

    if (copy->settings.validates && (!has_schemas || s->round.has_foreign_schemas))
        cnk_compare_add(s, CNK_DIFFERENCE_BLOCKS, "schemas", copy->name, copy->name,
                        "%s validates its records, but the source's schemas are not here. Set schema.registry.url.",
                        copy->name);
}

/* Returns the offsets from `from` up to `to` that the source has. */
static int64_t offsets_at_source(const cnk_sync_partition *p, int64_t from, int64_t to) {
    if (p->error != 0 || p->source_start < 0) return 0;

    if (from < p->source_start) from = p->source_start;
    return to > from ? to - from : 0;
}

static void compare_starts(cnk_sync *s, const cnk_sync_topic *t) {
    const char *name = t->meta->name;
    const bool is_chosen =
        cnk_follow_mark_start_ms(t->meta, 0) >= 0 || cnk_follow_mark_has_retention(&s->link->settings);
    unsigned long long missing = 0, expiring = 0;

    for (const cnk_sync_partition *p = t->partitions; p < t->partitions + t->meta->partition_count; p++) {
        missing += (uint64_t)offsets_at_source(p, 0, p->start);
        expiring += (uint64_t)offsets_at_source(p, p->start, p->start + p->expiring);
    }

    if (missing > 0)
        cnk_compare_add(s, is_chosen ? CNK_DIFFERENCE_ACCEPTED : CNK_DIFFERENCE_LISTED, "start", name, name,
                        "The source has %llu offsets of %s from before the copy's start.", missing, name);
    if (expiring > 0)
        cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "retention", name, name,
                        "After a promotion and expiry.grace.ms, retention deletes %llu offsets of %s that the source "
                        "still has. To keep them, raise the promoted topic's retention within that time.",
                        expiring, name);
}

/* A group with members at the source may still catch up, and the promotion waits for these anyway. */
static void compare_commits(cnk_sync *s, const cnk_sync_group *g) {
    const cnk_difference_severity severity = g->active ? CNK_DIFFERENCE_LISTED : CNK_DIFFERENCE_BLOCKS;

    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++) {
        const cnk_sync_partition *p = c->partition;
        const char *topic = p->topic->meta->name;
        const int64_t offset = c->local > c->offset ? c->local : c->offset; /* it may have moved */
        const int64_t unread = offsets_at_source(p, offset, p->start + p->expiring);
        if (c->offset < 0 || unread == 0) continue;

        const bool expires = offsets_at_source(p, offset, p->start) == 0;
        cnk_compare_add(s, severity, "unread", g->id.p, topic,
                        "The group %.200s is at offset %lld in partition %d of %s, and %s %lld, so it would miss %lld "
                        "offsets. Let the group read on at the source, %sor delete the group there.",
                        g->id.p, (long long)offset, (int)p->number, topic,
                        expires ? "retention here will delete up to" : "the copy starts at",
                        (long long)(p->start + p->expiring), (long long)unread,
                        expires ? "raise the retention there, " : "");
    }
}

/* Only a share group's start is copied. Its lag shows whether it has finished jobs beyond that. The end is newer than the lag, so
 * the verdict is final only once the source is quiet. */
static void compare_jobs(cnk_sync *s, const cnk_sync_group *g) {
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++) {
        const cnk_sync_partition *p = c->partition;
        const int64_t beyond = p->source_end - c->offset;
        if (c->offset < 0 || beyond <= 0 || c->lag >= beyond || c->lag == 0) continue;

        cnk_compare_add(s, s->round.promotes ? CNK_DIFFERENCE_PENDING : CNK_DIFFERENCE_NOTED, "finished", g->id.p,
                        p->topic->meta->name,
                        "The share group %.200s %s finished jobs behind its open job at offset %lld in partition %d of "
                        "%s. They would run again here. Let its workers finish the open jobs at the source.",
                        g->id.p, c->lag < 0 ? "may have" : "has", (long long)c->offset, (int)p->number,
                        p->topic->meta->name);
    }
}

/* An archive's retention is in force already. */
static bool will_expire(const cnk_sync_partition *p) {
    const cnk_meta_topic *copy = p->topic->meta;
    if (!p->topic->follows || p->error != 0 || p->start == p->end) return false;

    return copy->settings.delete_ && (copy->settings.retention_ms >= 0 || copy->settings.retention_bytes >= 0) &&
           !cnk_meta_topic_config(copy, CNK_LINK_MARK_ARCHIVE);
}

static void on_measured(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    const cnk_measure_part *part = s->op.measure.parts;

    for (cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        int error = p->error;
        if (will_expire(p)) {
            error = part->error;
            p->expiring = error ? 0 : part->expiring_offsets;
            part++;
        }

        if (error == 0 || !p->topic->ordered || !p->topic->follows) continue;
        cnk_sync_give_up(s, "Partition %d of %s cannot be measured here: %s.", (int)p->number, p->topic->meta->name,
                         chronik_strerror(error));
        return;
    }

    compare_names(s);
    compare_producers(s);
    if (r->has_foreign_schemas)
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "schemas", "ids", "", FOLLOW_FOREIGN_SCHEMAS ".");

    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++) {
        if (!t->follows) continue;
        compare_source(s, t);
        compare_definition(s, t->meta);
        compare_starts(s, t);
    }

    for (const cnk_sync_group *g = r->groups; g; g = g->next) {
        compare_commits(s, g);
        if (g->share && !g->moved) compare_jobs(s, g);
    }
    cnk_sync_continue(s);
}

void cnk_compare_records(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    cnk_measure_part *parts = cnk_sync_array(s, r->partition_count, sizeof *parts);
    size_t count = 0;
    if (parts == NULL) return;

    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        const cnk_meta_topic *copy = p->topic->meta;
        if (will_expire(p))
            parts[count++] = (cnk_measure_part){.route = {.topic_id = copy->id, .partition = p->number},
                                                .retention_ms = copy->settings.retention_ms,
                                                .retention_bytes = copy->settings.retention_bytes,
                                                .error = CHRONIK_ESHUTDOWN};
    }

    s->op.measure = (cnk_measure){.context = &s->context, .parts = parts, .part_count = count};
    cnk_service_measure(&s->task, &s->op.measure, cnk_sync_then(s, on_measured));
}
