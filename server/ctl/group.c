#include "group.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <librdkafka/rdkafka.h>

#include "common/text.h"
#include "admin.h"
#include "client.h"
#include "group_keys.h"
#include "lag.h"
#include "options.h"
#include "print.h"
#include "queue.h"

/* ---- what groups have committed ----------------------------------------------------------------------------------- */

ctl_spots ctl_group_committed(const char *group, int32_t node) {
    const cnk_offset_fetch_request q = {.group_id = ctl_string(group), .topics.count = -1};
    for (int64_t began = 0;;) {
        ctl_spots found = {0};
        const cnk_offset_fetch_response *a = CTL_ASK(offset_fetch, node, &q);
        if (ctl_again(a->error_code, &began)) continue;
        if (a->error_code) ctl_die(CTL_FAILED, "group %s: %s", group, ctl_error(a->error_code, NULL));
        CTL_EACH (t, a->topics)
            CTL_EACH (p, t->partitions)
                if (p->committed_offset >= 0)
                    ctl_spots_add(&found, (ctl_spot){.topic = ctl_chars(t->name),
                                                     .partition = p->partition_index,
                                                     .at = p->committed_offset,
                                                     .epoch = p->committed_leader_epoch,
                                                     .metadata = ctl_chars(p->metadata)});
        return found;
    }
}

static ctl_spots offsets_of(const char *group, int32_t node, bool share) {
    return share && ctl_knows(node, CNK_KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS) ? ctl_queue_offsets(group, node)
                                                                                : ctl_group_committed(group, node);
}

ctl_spots ctl_group_offsets(const ctl_group *g) {
    const ctl_spots own = offsets_of(g->name, g->node, g->share);
    ctl_sort(own.spots, own.count, sizeof *own.spots, ctl_spot_compare);
    return own;
}

static const cnk_offset_commit_response *ask_commit(const ctl_group *g, const ctl_spots *to, bool with_metadata) {
    cnk_offset_commit_request q = {.group_id = ctl_string(g->name),
                                   .generation_id_or_member_epoch = g->own_id ? g->own_generation : -1,
                                   .member_id = ctl_string(g->own_id ? g->own_id : ""),
                                   .group_instance_id = CNK_KAFKA_STRING_NULL,
                                   .retention_time_ms = -1};
    CTL_PUSH_SPOTS(q.topics, name, to, s, .committed_offset = s->at, .commit_timestamp = -1,
                   .committed_metadata = ctl_string(with_metadata ? s->metadata : ""));
    return CTL_ASK(offset_commit, g->node, &q);
}

int ctl_group_commit_with_metadata(const ctl_group *g, ctl_spot *to) {
    const cnk_offset_commit_response *a = ask_commit(g, &(ctl_spots){to, 1}, true);
    int error = RD_KAFKA_RESP_ERR_UNKNOWN;
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) error = p->error_code;
    ctl_response_free(a);
    return error;
}

/* After a topic's restore, a client that has read its namesake may commit only once it has asked for these very partitions.
 * An earlier `consume` counts as the same client. */
static void fetch_anew(const ctl_group *g, const ctl_spots *to) {
    cnk_offset_fetch_request q = {.group_id = ctl_string(g->name)};
    for (int i = 0; i < to->count; i++) {
        const ctl_spot *s = &to->spots[i];
        if (i == 0 || strcmp(s->topic, s[-1].topic) != 0) CTL_PUSH(q.topics, .name = ctl_string(s->topic));
        CTL_PUSH(CTL_LAST(q.topics).partition_indexes, s->partition);
    }

    ctl_response_free(CTL_ASK(offset_fetch, g->node, &q));
}

void ctl_group_commit(const ctl_group *g, const ctl_spots *to) {
    fetch_anew(g, to);

    const cnk_offset_commit_response *a = ask_commit(g, to, false);
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) {
            if (!p->error_code) continue;
            if (ctl_on_failure) ctl_on_failure(p->error_code, NULL);
            ctl_die(CTL_FAILED, "group %s, %s/%" PRId32 ": %s", g->name, ctl_chars(t->name), p->partition_index,
                    ctl_error(p->error_code, NULL));
        }
    ctl_response_free(a);
}

static void note_commits_beyond(const char *group, const ctl_spots *own) {
    for (int i = 0; i < own->count; i++) {
        const ctl_spot *s = &own->spots[i];
        if (!s->error && s->at > s->end)
            ctl_note(
                "group %s has committed %" PRId64 " in %s/%" PRId32 ", beyond the end at %" PRId64
                ". A consumer may skip records, or go where its auto.offset.reset says; 'group reset' moves the commit",
                group, s->at, s->topic, s->partition, s->end);
    }
}

/* Call it once the ends are known. True: a share group's state is missing in some partition. */
static bool note_lost_states(const ctl_spots *own) {
    bool lost = false;
    for (int i = 0; i < own->count; i++) {
        ctl_spot *s = &own->spots[i];
        if (s->error || !s->queue_error) continue;
        s->error = s->queue_error;
        lost |= ctl_spots_note_missing(s, 1);
    }
    return lost;
}

/* ---- list --------------------------------------------------------------------------------------------------------- */

typedef ctl_listed_group listed;

static int by_group(const void *a, const void *b) {
    return strcmp(((const listed *)a)->name, ((const listed *)b)->name);
}

listed *ctl_groups_list(ctl_topics cluster, int *ret_count) {
    const cnk_list_groups_request q = {0};
    listed *groups = NULL;
    int count = 0;
    for (int n = 0; n < cluster.node_count; n++) {
        const cnk_list_groups_response *a = CTL_ASK(list_groups, cluster.nodes[n], &q);
        for (int64_t began = 0; ctl_again(a->error_code, &began);) a = CTL_ASK(list_groups, cluster.nodes[n], &q);
        if (a->error_code) ctl_die(CTL_FAILED, "the groups cannot be listed: %s", ctl_error(a->error_code, NULL));
        groups = realloc(groups, (size_t)(count + a->groups.count + 1) * sizeof *groups);
        if (!groups) ctl_die(CTL_FAILED, "out of memory");
        CTL_EACH (g, a->groups)
            groups[count++] = (listed){.name = ctl_chars(g->group_id),
                                       .protocol = ctl_chars(g->protocol_type),
                                       .state = ctl_chars(g->group_state),
                                       .type = g->group_type.len > 0 ? ctl_chars(g->group_type) : "classic",
                                       .node = cluster.nodes[n]};
    }
    ctl_sort(groups, count, sizeof *groups, by_group);
    *ret_count = count;
    return groups;
}

void ctl_groups_each(void (*tell)(const char *name, const char *state)) {
    int count;
    const listed *groups = ctl_groups_list(ctl_nodes_reached(ctl_topics_of(NULL, 0)), &count);
    for (int i = 0; i < count; i++) tell(groups[i].name, groups[i].state);
}

/* Fills in the ends for all groups at once; a partition that several read is asked for once. True: some are missing. */
static bool find_ends(ctl_spots *groups, int count) {
    int total = 0, unique = 0;
    for (int i = 0; i < count; i++) total += groups[i].count;
    ctl_spot *all = ctl_alloc((size_t)total, sizeof *all), *to = all;
    for (int i = 0; i < count; i++)
        for (int k = 0; k < groups[i].count; k++) *to++ = groups[i].spots[k];
    ctl_sort(all, total, sizeof *all, ctl_spot_compare);
    for (int i = 0; i < total; i++)
        if (unique == 0 || ctl_spot_compare(&all[unique - 1], &all[i]) != 0) all[unique++] = all[i];
    ctl_spots_find(all, unique, NULL);
    for (int i = 0; i < count; i++)
        for (int k = 0; k < groups[i].count; k++) {
            ctl_spot *own = &groups[i].spots[k];
            const ctl_spot *found = ctl_find(own, all, unique, sizeof *all, ctl_spot_compare);
            own->start = found->start;
            own->end = found->end;
            own->error = found->error;
        }
    return ctl_spots_note_missing(all, unique);
}

/* -1: unknown */
static int64_t greatest_age(const ctl_spots *own) {
    int64_t age = 0;
    ctl_lag_find_ages(own);
    for (int i = 0; i < own->count && age >= 0; i++)
        if (own->spots[i].answer < 0 || own->spots[i].answer > age) age = own->spots[i].answer;
    return age;
}

int ctl_group_list(const ctl *c) {
    const bool ages = ctl_value(c, CTL_LONG) != NULL;
    int total, count = 0;
    const ctl_topics all = ctl_topics_all(), cluster = ctl_nodes_reached(all);
    listed *groups = ctl_groups_list(cluster, &total);
    for (int i = 0; i < total; i++)
        if (ctl_matches(c->words, c->count, groups[i].name)) groups[count++] = groups[i];
    ctl_spots *own = ctl_alloc((size_t)count, sizeof *own);
    for (int i = 0; i < count; i++) {
        own[i] = offsets_of(groups[i].name, groups[i].node, strcmp(groups[i].type, "share") == 0);
        ctl_progress("groups", i + 1, count);
    }
    ctl_progress_end();
    bool lacks_ends = find_ends(own, count);
    for (int i = 0; i < count; i++) lacks_ends |= note_lost_states(&own[i]);
    const bool lacks_groups =
        ctl_lacks_coordinators(&cluster, "__consumer_offsets", cluster.node_count == all.node_count);
    if (lacks_groups)
        ctl_note("groups may be missing: a coordinator does not answer; see 'chronik-ctl cluster status'");
    bool typed = ctl_json; /* scripts take the last column of classic groups for the lag */
    for (int i = 0; i < count; i++) typed |= strcmp(groups[i].type, "classic") != 0;
    ctl_table *t =
        ctl_table_new(ctl_text("group|state|#partitions|#lag%s%s", ages ? "|#age" : "", typed ? "|type" : ""));
    for (int i = 0; i < count; i++) {
        int64_t lag = 0;
        note_commits_beyond(groups[i].name, &own[i]);
        ctl_lag_note_parts(groups[i].name, &own[i]);
        bool known = true;
        for (int k = 0; k < own[i].count; k++) {
            known &= !ctl_spot_is_missing(&own[i].spots[k]);
            lag += ctl_lag_of(&own[i].spots[k]).total;
        }
        ctl_cell(t, "%s", groups[i].name);
        ctl_cell(t, "%s", groups[i].state);
        ctl_cell_number(t, true, own[i].count);
        ctl_cell_number(t, known, lag);
        if (ages) ctl_cell_age(t, greatest_age(&own[i]));
        if (typed) ctl_cell(t, "%s", groups[i].type);
    }
    ctl_table_print(t, NULL);
    return lacks_ends || lacks_groups ? CTL_FAILED : CTL_OK;
}

/* ---- describe ----------------------------------------------------------------------------------------------------- */

static const char *nearest_group(const char *name) {
    int count;
    const listed *groups = ctl_groups_list(ctl_nodes_reached(ctl_topics_of(NULL, 0)), &count);
    const char **names = ctl_alloc((size_t)count, sizeof *names);
    for (int i = 0; i < count; i++) names[i] = groups[i].name;
    return ctl_nearest(name, names, (size_t)count);
}

void ctl_group_tell_missing(const char *name) {
    const char *nearest = nearest_group(name);
    if (nearest) ctl_die(CTL_FAILED, "there is no group %s; did you mean %s?", name, nearest);
    ctl_die(CTL_FAILED, "there is no group %s; 'chronik-ctl group list' names all", name);
}

void ctl_group_note_new(const char *name) {
    const char *nearest = nearest_group(name);
    ctl_note("group %s is new%s", name, nearest ? ctl_text("; did you mean %s?", nearest) : "");
}

/* What it has committed, and what its members read without having committed anything. */
static ctl_spots places_of(const ctl_group *g) {
    ctl_spots own = ctl_group_offsets(g);
    const int count = own.count;
    own.spots = realloc(own.spots, (size_t)(count + g->reader_count + 1) * sizeof *own.spots);
    if (!own.spots) ctl_die(CTL_FAILED, "out of memory");
    for (int i = 0; i < g->reader_count && !g->share; i++)
        if (!ctl_find(&g->readers[i].spot, own.spots, count, sizeof *own.spots, ctl_spot_compare))
            own.spots[own.count++] = g->readers[i].spot;
    ctl_spots_find(own.spots, own.count, NULL);
    return own;
}

static void print_places(const ctl_group *g, const ctl_spots *own, bool ages) {
    ctl_table *t = ctl_table_new(ctl_text(g->share ? "topic|#partition|#start|#end|#lag%s"
                                                   : "topic|#partition|#committed|#end|#lag%s|client|host",
                                          ages ? "|#age" : ""));
    for (int i = 0; i < own->count; i++) {
        const ctl_spot *s = &own->spots[i];
        const ctl_reader *r = ctl_find(s, g->readers, g->reader_count, sizeof *g->readers, ctl_spot_compare);
        ctl_cell(t, "%s", s->topic);
        ctl_cell_number(t, true, s->partition);
        ctl_cell_number(t, s->at >= 0, s->at);
        ctl_cell_number(t, !s->error, s->end);
        ctl_cell_number(t, !s->error && s->at >= 0, ctl_lag_of(s).total);
        if (ages) ctl_cell_age(t, !s->error && s->at >= 0 ? s->answer : -1);
        if (g->share) continue;
        ctl_cell(t, "%s", r ? r->client : "");
        ctl_cell(t, "%s", r ? r->host + (*r->host == '/') : "");
    }
    ctl_table_print(t, "partitions");
}

static void print_type(const ctl_group *g) {
    if (ctl_json) ctl_json_text("type", g->type);
    if (g->member_list && ctl_json) {
        ctl_json_number("epoch", g->epoch);
        ctl_json_number("target_epoch", g->target_epoch);
    } else if (g->member_list) {
        printf("; a %s group, epoch %" PRId32 ", target epoch %" PRId32, g->type, g->epoch, g->target_epoch);
    }
    if (!ctl_json) putchar('\n');
}

static void print_cause(const char *cause) {
    if (ctl_json) {
        ctl_json_text("cause", cause);
    } else if (cause) {
        text_put_shown(stdout, cause, strlen(cause), false);
        putchar('\n');
    }
}

int ctl_group_describe(const ctl *c) {
    const bool more = ctl_value(c, CTL_LONG) != NULL, explains = more || (!ctl_json && isatty(STDOUT_FILENO));
    bool missing = false;
    if (ctl_json) ctl_json_open(NULL, '[');
    for (int i = 0; i < c->count; i++) {
        const ctl_group g = ctl_members_ask(c->words[i]);
        const ctl_spots own = places_of(&g);
        if (ctl_members_gone(&g) && own.count == 0) ctl_group_tell_missing(g.name);
        missing |= ctl_spots_note_missing(own.spots, own.count);
        missing |= note_lost_states(&own);
        note_commits_beyond(g.name, &own);
        ctl_lag_note_parts(g.name, &own);
        if (more) ctl_lag_find_ages(&own);
        const char *cause = explains ? ctl_lag_cause(c, g.name) : NULL;
        if (more && !cause) ctl_note("the cause of the lag is missing; it needs access to chronikd's HTTP port");
        if (ctl_json) {
            ctl_json_open(NULL, '{');
            ctl_json_text("group", g.name);
            ctl_json_text("state", g.state);
            ctl_json_number("members", g.members);
        } else {
            text_print(stdout, "%sgroup %s: %s, %d member%s", i ? "\n" : "", g.name, g.state, g.members,
                       g.members == 1 ? "" : "s");
        }
        print_type(&g);
        if (g.share) ctl_keys_print_counts(c, g.name);
        if (explains) print_cause(cause);
        print_places(&g, &own, more);
        ctl_members_print(&g);
        if (ctl_json) ctl_json_close();
    }
    if (ctl_json) ctl_json_close();
    return missing ? CTL_FAILED : CTL_OK;
}
