/* See failover.h. Only what the link has seen counts as safe: a list that it lacks is a risk too. A difference that the
 * link's `accept` names is none. */
#include "links/link/failover.h"

#include "links/link/discover_options.h"
#include "platform/base/put.h"
#include "replication/meta/letter_sources.h"

static bool is_behind(const cnk_sync_group *g) {
    bool found = g->obstacle != NULL;
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++)
        found |= c->offset >= 0 && (c->local < c->offset || (c->is_ahead && !g->moved));
    return found;
}

static bool is_ahead(const cnk_sync_group *g) {
    bool found = false;
    for (const cnk_sync_commit *c = g->commits; c && c < g->commits + g->commit_count; c++)
        found |= c->offset >= 0 && c->local > c->offset;
    return found && g->moved;
}

/* A group that has left the source is ahead here too, but has read those records. Only its members tell where it runs. */
void cnk_failover_note_groups(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    s->failover.knows_groups = r->brokers && !r->groups_hidden;
    s->failover.late_groups = s->failover.early_groups = s->failover.idle_groups = 0;

    for (const cnk_sync_group *g = r->groups; g; g = g->next) {
        const bool runs_there = g->active || g->activity == CNK_SYNC_CHANGING;
        s->failover.late_groups += is_behind(g);
        s->failover.early_groups += is_ahead(g) && runs_there;
        s->failover.idle_groups += is_ahead(g) && !runs_there && !g->runs_here;
    }
}

static size_t count_missing_topics(const cnk_link *link) {
    size_t count = 0;

    for (const cnk_link_source_topic *source = link->source_topics; source; source = source->next) {
        const char *name = source->name;
        const bool is_wanted = cnk_link_matches(link->settings.follow, name) || cnk_compare_is_left_out(link, name);
        if (!is_wanted || cnk_compare_is_accepted(link, "topic", name)) continue;

        const cnk_meta_topic *copy = cnk_meta_topic_by_name(cnk_shard_image(link->shard), name, strlen(name));
        if (copy && cnk_discover_is_copy(link, copy, &source->id))
            count += copy->settings.link == CNK_TOPIC_FOLLOWING && copy->partition_count < source->partitions;
        else
            count += !cnk_follow_mark_is_restorable(link, name, &source->id);
    }
    return count;
}

typedef enum risk { HIDES, DROPS, SKIPS, REPEATS, RESENDS, EXPOSES, LOCKS, ACLS, OTHER, RISKS } risk;

static risk risk_of(const cnk_difference *d) {
    static const struct {
        const char *names;
        risk risk;
    } kinds[] = {{"unread:", SKIPS},   {"commits:", SKIPS},    {"finished:", REPEATS},
                 {"access:", EXPOSES}, {"closed:", LOCKS},     {"acls:unenforced", EXPOSES},
                 {"acls:", ACLS},      {"topic:", RISKS},      {CNK_LETTER_SOURCE, EXPOSES},
                 {"open:", EXPOSES},   {"producer:", RESENDS}, {"hidden:", HIDES},
                 {"scheduled:", DROPS}};

    if (d->severity == CNK_DIFFERENCE_ACCEPTED) return RISKS;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (strncmp(d->name, kinds[i].names, strlen(kinds[i].names)) == 0)
            return d->severity > CNK_DIFFERENCE_NOTED || kinds[i].risk == REPEATS ? kinds[i].risk : RISKS;
    return d->severity >= CNK_DIFFERENCE_PENDING ? OTHER : RISKS;
}

static void add(cnk_writer *w, const char *text) { cnk_putf(w, "%s%s", w->len ? ", " : "", text); }

static void add_count(cnk_writer *w, const char *verb, size_t count, const char *noun) {
    if (count > 0) cnk_putf(w, "%s%s %zu %s%s", w->len ? ", " : "", verb, count, noun, count == 1 ? "" : "s");
}

static void add_comparison(const cnk_sync *s, cnk_writer *w) {
    const cnk_comparison *c = &s->comparison;
    size_t counts[RISKS + 1] = {0};
    cnk_difference d;
    for (cnk_reader r = cnk_reader_of(c->last.data, c->last.len); cnk_compare_next(&r, &d);) counts[risk_of(&d)]++;

    if (counts[HIDES] > 0) add(w, "lose any topics that the link's user may not see");
    add_count(w, "lose the waiting records of", counts[DROPS], "scheduling topic");
    if (!s->link->settings.sync_groups) add(w, "lose the commits of all groups");
    add_count(w, "skip records for", counts[SKIPS] + s->failover.early_groups, "group");
    add_count(w, "skip records for", s->failover.idle_groups, "idle group");
    if (s->failover.idle_groups > 0) cnk_putf(w, " that may not have moved here");
    add_count(w, "repeat work of", s->failover.late_groups + counts[REPEATS], "group");
    add_count(w, "repeat records of", counts[RESENDS], "producer");
    add_count(w, "open", counts[EXPOSES], "topic");
    add_count(w, "keep users out of", counts[LOCKS], "topic");
    if (counts[ACLS] > 0) add(w, "leave other ACLs");
    add_count(w, "leave", counts[OTHER], "other difference");

    const bool lacks_groups = s->link->settings.sync_groups && !s->failover.knows_groups;
    if (!s->link->listed_cluster || !c->exists || lacks_groups) add(w, CNK_LINK_RISK_UNKNOWN);
    if (w->len == 0) add(w, CNK_LINK_RISK_NONE);
}

/* Without mirrors there is no comparison. After their promotion there is no failover either. */
void cnk_failover_update(const cnk_sync *s) {
    const cnk_link *link = s->link;
    cnk_writer w;
    cnk_writer_fixed(&w, s->duty->risks, sizeof s->duty->risks - 1);
    add_count(&w, "lose", count_missing_topics(link), "topic");

    if (cnk_follow_mark_has_any(link, CNK_TOPIC_FOLLOWING))
        add_comparison(s, &w);
    else if (w.len == 0 && link->settings.follow[0] && !cnk_follow_mark_has_any(link, CNK_TOPIC_PROMOTED))
        add(&w, "lose any topics of the source, since none has a copy");
    s->duty->risks[w.len] = '\0';
}
