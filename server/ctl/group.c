#include "group.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "client.h"
#include "options.h"
#include "print.h"
#include "queue.h"
#include "wire.h"

/* ---- what groups have committed ----------------------------------------------------------------------------------- */

ctl_spots ctl_group_committed(const char *group, int32_t node) {
    ctl_spots found = {0};
    for (int64_t began = 0;;) {
        wire_request q = ctl_request(WIRE_OFFSET_FETCH);
        wire_text(&q, group);
        wire_count(&q, -1); /* of all partitions */
        wire_answer a = ctl_ask(node, &q);
        int room = 0;
        found.count = 0;
        for (int topics = wire_get_count(&a); topics > 0; topics--) {
            const char *topic = wire_get_text(&a);
            const int count = wire_get_count(&a);
            room += count;
            found.spots = realloc(found.spots, (size_t)(room + 1) * sizeof *found.spots);
            if (!found.spots) ctl_die(CTL_FAILED, "out of memory");
            for (int i = 0; i < count; i++) {
                ctl_spot s = {.topic = topic, .partition = wire_get_i32(&a)};
                s.at = wire_get_i64(&a);
                wire_get_text(&a); /* what the client has noted */
                wire_get_i16(&a);
                if (s.at >= 0) found.spots[found.count++] = s;
            }
        }
        const int error = wire_get_i16(&a);
        if (!error) return found;
        if (!ctl_again(error, &began)) ctl_die(CTL_FAILED, "group %s: %s", group, ctl_error(error, NULL));
    }
}

static ctl_spots offsets_of(const char *group, int32_t node, bool share) {
    return share && ctl_knows(node, WIRE_DESCRIBE_SHARE_OFFSETS) ? ctl_queue_offsets(group, node)
                                                                 : ctl_group_committed(group, node);
}

/* A partition that is gone has no end, and no lag. */
static int64_t lag_of(const ctl_spot *s) {
    if (s->error || s->at < 0) return 0;
    if (s->topic_id && s->lag >= 0) return s->lag;
    return s->end > s->at ? s->end - s->at : 0;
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

typedef struct listed {
    const char *name, *state, *type;
    int32_t node;
} listed;

static int by_group(const void *a, const void *b) {
    return strcmp(((const listed *)a)->name, ((const listed *)b)->name);
}

/* Removes the nodes that cannot be reached. */
static ctl_topics reached(ctl_topics cluster) {
    int kept = 0;
    for (int n = 0; n < cluster.node_count; n++)
        if (cluster.node_count == 1 || ctl_reaches(cluster.nodes[n])) cluster.nodes[kept++] = cluster.nodes[n];
    cluster.node_count = kept;
    return cluster;
}

/* Whether a coordinator is on none of the nodes. A user who may not describe their topic must go by `all_reached`. */
static bool lacks_coordinators(const ctl_topics *cluster, bool all_reached) {
    for (int t = 0; t < cluster->count; t++) {
        const ctl_topic *topic = &cluster->topics[t];
        int served = 0;
        if (strcmp(topic->name, "__consumer_offsets") != 0) continue;
        for (int p = 0; p < topic->count; p++)
            for (int n = 0; n < cluster->node_count; n++) served += topic->partitions[p].leader == cluster->nodes[n];
        return served < topic->count;
    }
    return !all_reached;
}

static listed *list_groups(ctl_topics cluster, int *ret_count) {
    listed *groups = NULL;
    int count = 0;
    for (int n = 0; n < cluster.node_count; n++) {
        int64_t began = 0;
        int error;
        do {
            const bool typed = ctl_knows(cluster.nodes[n], WIRE_LIST_TYPED_GROUPS);
            wire_request q = ctl_request(typed ? WIRE_LIST_TYPED_GROUPS : WIRE_LIST_GROUPS);
            wire_count(&q, 0);            /* in any state */
            if (typed) wire_count(&q, 0); /* of any type */
            wire_end(&q);
            wire_answer a = ctl_ask(cluster.nodes[n], &q);
            wire_get_i32(&a); /* throttled for so long */
            error = wire_get_i16(&a);
            const int more = wire_get_count(&a);
            groups = realloc(groups, (size_t)(count + more + 1) * sizeof *groups);
            if (!groups) ctl_die(CTL_FAILED, "out of memory");
            for (int i = 0; i < more; i++) {
                groups[count].name = wire_get_text(&a);
                wire_get_text(&a); /* the protocol of its members */
                groups[count].state = wire_get_text(&a);
                groups[count].type = typed ? wire_get_text(&a) : "classic";
                groups[count++].node = cluster.nodes[n];
                wire_get_end(&a);
            }
        } while (error && ctl_again(error, &began));
        if (error) ctl_die(CTL_FAILED, "the groups cannot be listed: %s", ctl_error(error, NULL));
    }
    ctl_sort(groups, count, sizeof *groups, by_group);
    *ret_count = count;
    return groups;
}

void ctl_groups_each(void (*tell)(const char *name, const char *state)) {
    int count;
    const listed *groups = list_groups(reached(ctl_topics_of(NULL, 0)), &count);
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

int ctl_group_list(const ctl *c) {
    int count;
    const ctl_topics all = ctl_topics_all(), cluster = reached(all);
    const listed *groups = list_groups(cluster, &count);
    ctl_spots *own = ctl_alloc((size_t)count, sizeof *own);
    (void)c;
    for (int i = 0; i < count; i++) {
        own[i] = offsets_of(groups[i].name, groups[i].node, strcmp(groups[i].type, "share") == 0);
        ctl_progress("groups", i + 1, count);
    }
    ctl_progress_end();
    bool lacks_ends = find_ends(own, count);
    for (int i = 0; i < count; i++) lacks_ends |= note_lost_states(&own[i]);
    const bool lacks_groups = lacks_coordinators(&cluster, cluster.node_count == all.node_count);
    if (lacks_groups)
        ctl_note("groups may be missing: a coordinator does not answer; see 'chronik-ctl cluster status'");
    bool typed = ctl_json; /* scripts take the last column of classic groups for the lag */
    for (int i = 0; i < count; i++) typed |= strcmp(groups[i].type, "classic") != 0;
    ctl_table *t = ctl_table_new(typed ? "group|state|#partitions|#lag|type" : "group|state|#partitions|#lag");
    for (int i = 0; i < count; i++) {
        int64_t lag = 0;
        bool known = true;
        for (int k = 0; k < own[i].count; k++) {
            known &= !ctl_spot_is_missing(&own[i].spots[k]);
            lag += lag_of(&own[i].spots[k]);
        }
        ctl_cell(t, "%s", groups[i].name);
        ctl_cell(t, "%s", groups[i].state);
        ctl_cell_number(t, true, own[i].count);
        ctl_cell_number(t, known, lag);
        if (typed) ctl_cell(t, "%s", groups[i].type);
    }
    ctl_table_print(t, NULL);
    return lacks_ends || lacks_groups ? CTL_FAILED : CTL_OK;
}

/* ---- describe ----------------------------------------------------------------------------------------------------- */

static const char *nearest_group(const char *name) {
    int count;
    const listed *groups = list_groups(reached(ctl_topics_of(NULL, 0)), &count);
    const char **names = ctl_alloc((size_t)count, sizeof *names);
    for (int i = 0; i < count; i++) names[i] = groups[i].name;
    return ctl_nearest(name, names, (size_t)count);
}

static _Noreturn void tell_missing(const char *name) {
    const char *nearest = nearest_group(name);
    if (nearest) ctl_die(CTL_FAILED, "there is no group %s; did you mean %s?", name, nearest);
    ctl_die(CTL_FAILED, "there is no group %s; 'chronik-ctl group list' names all", name);
}

/* What it has committed, and what its members read without having committed anything. */
static ctl_spots places_of(const ctl_group *g) {
    ctl_spots own = offsets_of(g->name, g->node, g->share);
    const int count = own.count;
    ctl_sort(own.spots, count, sizeof *own.spots, ctl_spot_compare);
    own.spots = realloc(own.spots, (size_t)(count + g->reader_count + 1) * sizeof *own.spots);
    if (!own.spots) ctl_die(CTL_FAILED, "out of memory");
    for (int i = 0; i < g->reader_count && !g->share; i++)
        if (!ctl_find(&g->readers[i].spot, own.spots, count, sizeof *own.spots, ctl_spot_compare))
            own.spots[own.count++] = g->readers[i].spot;
    ctl_spots_find(own.spots, own.count, NULL);
    return own;
}

static void print_places(const ctl_group *g, const ctl_spots *own) {
    ctl_table *t = ctl_table_new(g->share ? "topic|#partition|#start|#end|#lag"
                                          : "topic|#partition|#committed|#end|#lag|client|host");
    for (int i = 0; i < own->count; i++) {
        const ctl_spot *s = &own->spots[i];
        const ctl_reader *r = ctl_find(s, g->readers, g->reader_count, sizeof *g->readers, ctl_spot_compare);
        ctl_cell(t, "%s", s->topic);
        ctl_cell_number(t, true, s->partition);
        ctl_cell_number(t, s->at >= 0, s->at);
        ctl_cell_number(t, !s->error, s->end);
        ctl_cell_number(t, !s->error && s->at >= 0, lag_of(s));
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

int ctl_group_describe(const ctl *c) {
    bool missing = false;
    if (ctl_json) ctl_json_open(NULL, '[');
    for (int i = 0; i < c->count; i++) {
        const ctl_group g = ctl_members_ask(c->words[i]);
        const ctl_spots own = places_of(&g);
        if (ctl_members_gone(&g) && own.count == 0) tell_missing(g.name);
        missing |= ctl_spots_note_missing(own.spots, own.count);
        missing |= note_lost_states(&own);
        if (ctl_json) {
            ctl_json_open(NULL, '{');
            ctl_json_text("group", g.name);
            ctl_json_text("state", g.state);
            ctl_json_number("members", g.members);
        } else {
            printf("%sgroup %s: %s, %d member%s", i ? "\n" : "", g.name, g.state, g.members, g.members == 1 ? "" : "s");
        }
        print_type(&g);
        print_places(&g, &own);
        ctl_members_print(&g);
        if (ctl_json) ctl_json_close();
    }
    if (ctl_json) ctl_json_close();
    return missing ? CTL_FAILED : CTL_OK;
}

/* ---- reset -------------------------------------------------------------------------------------------------------- */

/* Topics in which the group has committed something, and which still exist. */
static ctl_topics topics_of(const ctl_spots *own) {
    char **names = ctl_alloc((size_t)own->count, sizeof *names);
    int count = 0, kept = 0;
    for (int i = 0; i < own->count; i++)
        if (i == 0 || strcmp(own->spots[i].topic, own->spots[i - 1].topic) != 0)
            names[count++] = ctl_text("%s", own->spots[i].topic);
    ctl_topics found = ctl_topics_of(names, count);
    for (int i = 0; i < found.count; i++)
        if (!found.topics[i].error) found.topics[kept++] = found.topics[i];
    found.count = kept;
    return found;
}

/* The partitions that are to move: those of --topic and --partition, or of all topics that the group reads. Partitions in which it has
 * committed nothing are among them, or it would begin there wherever its members please. */
static ctl_spots chosen(const ctl *c, const ctl_spots *own) {
    const char *topic;
    char **names = ctl_alloc((size_t)c->given_count, sizeof *names);
    const int64_t partition = ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX);
    ctl_spots all, left = {0};
    int name_count = 0;
    for (int it = 0; (topic = ctl_next(c, CTL_TOPIC, &it));) names[name_count++] = ctl_text("%s", topic);
    const ctl_topics found = name_count ? ctl_topics_need(names, name_count) : topics_of(own);
    all.spots = ctl_spots_of(&found, &all.count);
    left.spots = ctl_alloc((size_t)all.count, sizeof *left.spots);
    for (int i = 0; i < all.count; i++)
        if (partition < 0 || all.spots[i].partition == partition) left.spots[left.count++] = all.spots[i];
    return left;
}

static void preview(const ctl_spots *to, const ctl_spots *from) {
    ctl_table *t = ctl_table_new("topic|#partition|#from|#to|#end");
    for (int i = 0; i < to->count; i++) {
        const ctl_spot *s = &to->spots[i],
                       *old = ctl_find(s, from->spots, from->count, sizeof *from->spots, ctl_spot_compare);
        ctl_cell(t, "%s", s->topic);
        ctl_cell_number(t, true, s->partition);
        ctl_cell_number(t, old && old->at >= 0, old ? old->at : 0);
        ctl_cell_number(t, true, s->at);
        ctl_cell_number(t, true, s->end);
    }
    ctl_table_print(t, NULL);
}

static void put_no_metadata(wire_request *q) { wire_text(q, ""); }

void ctl_group_commit(const ctl_group *g, const ctl_spots *to) {
    wire_request q = ctl_request(WIRE_OFFSET_COMMIT);
    wire_text(&q, g->name);
    wire_i32(&q, -1); /* not as a member */
    wire_text(&q, "");
    wire_i64(&q, -1); /* kept as long as the broker keeps them */
    ctl_spots_write(&q, to, put_no_metadata);
    wire_answer a = ctl_ask(g->node, &q);
    for (int topics = wire_get_count(&a); topics > 0; topics--) {
        const char *topic = wire_get_text(&a);
        for (int n = wire_get_count(&a); n > 0; n--) {
            const int32_t partition = wire_get_i32(&a);
            const int error = wire_get_i16(&a);
            if (error)
                ctl_die(CTL_FAILED, "group %s, %s/%" PRId32 ": %s", g->name, topic, partition, ctl_error(error, NULL));
        }
    }
    free(a.data);
}

/* Skips records of one partition. In several, it would also skip records that nobody has looked at. */
static void move_ahead(ctl_spots *to, const ctl_spots *from, int64_t records) {
    ctl_spot *s = to->spots;
    if (to->count > 1)
        ctl_die(CTL_USAGE, "--to +%" PRId64 " skips records of one partition; choose it with --topic and --partition",
                records);
    const ctl_spot *old = ctl_find(s, from->spots, from->count, sizeof *from->spots, ctl_spot_compare);
    if (!old || old->at < 0)
        ctl_die(CTL_FAILED, "the group has committed nothing in %s/%" PRId32 "; give --to an offset", s->topic,
                s->partition);
    const int64_t at = old->at > s->start ? old->at : s->start;
    s->at = records < s->end - at ? at + records : s->end;
}

static void note_missing_offset(const ctl_spots *to, int64_t offset) {
    int count = 0;
    for (int i = 0; i < to->count; i++) count += to->spots[i].at != offset;
    if (count)
        ctl_note("%d of %d partitions have no offset %" PRId64 "; their start or end takes its place", count, to->count,
                 offset);
}

static void note_new(const char *name) {
    const char *nearest = nearest_group(name);
    ctl_note("group %s is new%s", name, nearest ? ctl_text("; did you mean %s?", nearest) : "");
}

int ctl_group_reset(const ctl *c) {
    const char *where = ctl_value(c, CTL_TO);
    if (!where) ctl_die(CTL_USAGE, "give the new position of group %s: --to start, --to end, --to 2h", c->words[0]);
    const ctl_position position = ctl_position_read("--to", where);
    const bool ahead = where[strspn(where, " ")] == '+';
    if (ahead && position.kind != CTL_OFFSET)
        ctl_die(CTL_USAGE, "--to +10 skips ten records, and 2h means two hours ago; '%s' is neither", where);
    const ctl_group g = ctl_members_ask(c->words[0]);
    ctl_spots own = offsets_of(g.name, g.node, g.share);
    ctl_sort(own.spots, own.count, sizeof *own.spots, ctl_spot_compare);
    const bool is_new = ctl_members_gone(&g) && own.count == 0;
    if (is_new && (ahead || !ctl_value(c, CTL_TOPIC))) tell_missing(g.name);
    const bool share = g.share || ctl_value(c, CTL_SHARE);
    if (share && !g.share && !is_new) ctl_die(CTL_FAILED, "%s is a %s group; leave --share out", g.name, g.type);
    if (g.members)
        ctl_die(CTL_FAILED, "group %s has %d member%s, which would overwrite this; stop %s first%s%s", g.name,
                g.members, g.members == 1 ? "" : "s", g.members == 1 ? "it" : "them", g.reader_count ? ": " : "",
                g.reader_count ? ctl_text("%s at %s", g.readers[0].client, g.readers[0].host) : "");
    ctl_spots to = chosen(c, &own);
    if (to.count == 0)
        ctl_die(CTL_FAILED, "group %s has no committed offsets there; choose a topic with --topic NAME", g.name);
    ctl_spots_find(to.spots, to.count, &position);
    for (int i = 0; i < to.count; i++)
        if (to.spots[i].error)
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s; --topic chooses others", to.spots[i].topic, to.spots[i].partition,
                    ctl_error(to.spots[i].error, NULL));
    if (ahead) {
        move_ahead(&to, &own, position.number);
    } else if (position.kind == CTL_OFFSET) {
        ctl_position_check("--to", &position, to.spots, to.count);
        note_missing_offset(&to, position.number);
    }
    if (is_new) note_new(g.name);
    preview(&to, &own);
    if (ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    ctl_confirm(c, "Move group %s to these offsets", g.name);
    if (share)
        ctl_queue_reset(g.name, g.node, &to);
    else
        ctl_group_commit(&g, &to);
    return CTL_OK;
}

/* ---- delete ------------------------------------------------------------------------------------------------------- */

static bool delete_group(const char *name) {
    for (int64_t began = 0;;) {
        wire_request q = ctl_request(WIRE_DELETE_GROUPS);
        wire_count(&q, 1);
        wire_text(&q, name);
        wire_answer a = ctl_ask(ctl_coordinator(name), &q);
        wire_get_i32(&a); /* throttled for so long */
        if (wire_get_count(&a) != 1) ctl_die(CTL_FAILED, "the broker's response has no result for group %s", name);
        wire_get_text(&a);
        const int error = wire_get_i16(&a);
        if (!error) return true;
        if (error == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) tell_missing(name);
        if (ctl_again(error, &began)) continue;
        ctl_note(error == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP ? "group %s: %s; stop its members first" : "group %s: %s",
                 name, ctl_error(error, NULL));
        return false;
    }
}

int ctl_group_delete(const ctl *c) {
    int failed = 0;
    ctl_confirm(c, "Delete %s and %s committed offsets",
                c->count == 1 ? ctl_text("group %s", c->words[0]) : ctl_text("these %d groups", c->count),
                c->count == 1 ? "its" : "their");
    for (int i = 0; i < c->count; i++) failed += !delete_group(c->words[i]);
    return failed ? CTL_FAILED : CTL_OK;
}
