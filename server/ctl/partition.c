#include "partition.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "config.h"
#include "options.h"
#include "placement.h"
#include "preview.h"
#include "print.h"

enum { ADMIN_MS = 30000, POLL_MS = 250, REQUEST_PARTITIONS_MAX = 500 };

/* ---- moves under way --------------------------------------------------------------------------------------------- */

/* The change's data becomes the response. */
static void try_list(int32_t node, ctl_change *const *changes, int count) {
    const cnk_list_partition_reassignments_request q = {.timeout_ms = ADMIN_MS, .topics.count = -1};
    const cnk_list_partition_reassignments_response *a = CTL_ASK(list_partition_reassignments, node, &q);
    (void)count;
    ctl_response_free(changes[0]->data);
    changes[0]->error = a->error_code;
    changes[0]->data = a;
}

const cnk_list_partition_reassignments_response *ctl_partition_moves(void) {
    ctl_change list = {0};
    ctl_ask_controller(try_list, &list, 1);
    return list.data;
}

/* Counts the moves of the command's topics and --partition. A table gets a row for each. */
static int list_moves(const ctl *c, int topic_count, ctl_table *table) {
    const int64_t only = ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX);
    const cnk_list_partition_reassignments_response *a = ctl_partition_moves();
    int count = 0;
    if (a->error_code) ctl_die(CTL_FAILED, "the moves cannot be listed: %s", ctl_error(a->error_code, NULL));
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) {
            if (!ctl_matches(c->words, topic_count, ctl_chars(t->name)) || (only >= 0 && only != p->partition_index))
                continue;
            count++;
            if (!table) continue;
            ctl_cell(table, "%s", ctl_chars(t->name));
            ctl_cell_number(table, true, p->partition_index);
            ctl_cell(table, "%s", ctl_list_text(p->replicas.items, p->replicas.count));
            ctl_cell(table, "%s", ctl_list_text(p->adding_replicas.items, p->adding_replicas.count));
            ctl_cell(table, "%s", ctl_list_text(p->removing_replicas.items, p->removing_replicas.count));
        }
    ctl_response_free(a);
    return count;
}

int ctl_partition_status(const ctl *c) {
    ctl_table *t = ctl_table_new("topic|#partition|@replicas|@adding|@removing");
    const int count = list_moves(c, c->count, t);
    ctl_table_print(t, NULL);
    if (count == 0 && !ctl_json) ctl_note("no partition is moving");
    return CTL_OK;
}

/* ---- new moves --------------------------------------------------------------------------------------------------- */

/* The changes are partitions of one topic. One without replicas cancels its move. */
static void try_move(int32_t node, ctl_change *const *changes, int count) {
    cnk_alter_partition_reassignments_request q = {.timeout_ms = ADMIN_MS, .allow_replication_factor_change = true};
    CTL_PUSH(q.topics, .name = ctl_string(changes[0]->name));
    for (int i = 0; i < count; i++) {
        const ctl_partition *to = changes[i]->data;
        CTL_PUSH(q.topics.items->partitions, .partition_index = to->id,
                 .replicas = {to->replicas, to->replica_count ? to->replica_count : -1});
    }
    const cnk_alter_partition_reassignments_response *a = CTL_ASK(alter_partition_reassignments, node, &q);
    for (int i = 0; i < count; i++) {
        const ctl_partition *to = changes[i]->data;
        CTL_EACH (t, a->responses)
            CTL_EACH (p, t->partitions)
                if (p->partition_index == to->id) ctl_change_end(changes[i], p->error_code, p->error_message);
        if (a->error_code) ctl_change_end(changes[i], a->error_code, a->error_message);
    }
}

/* Returns the number of moves that have begun. */
static int begin(const char *topic, const ctl_partition *to, int count) {
    ctl_change *changes = ctl_alloc((size_t)count, sizeof *changes);
    int begun = 0;
    for (int i = 0; i < count; i++) changes[i] = (ctl_change){.name = topic, .data = &to[i]};
    for (int i = 0; i < count; i += REQUEST_PARTITIONS_MAX)
        ctl_ask_controller(try_move, changes + i,
                           count - i < REQUEST_PARTITIONS_MAX ? count - i : REQUEST_PARTITIONS_MAX);
    for (int i = 0; i < count; i++) {
        begun += !changes[i].error;
        if (changes[i].error)
            ctl_note("%s/%" PRId32 ": %s", topic, to[i].id, ctl_error(changes[i].error, changes[i].message));
    }
    return begun;
}

static void preview(const ctl_topic *topic, const ctl_partition *to, int count) {
    ctl_table *t = ctl_table_new("topic|#partition|@from|@to");
    for (int i = 0; i < count; i++) {
        const ctl_partition *from = &topic->partitions[to[i].id];
        ctl_cell(t, "%s", topic->name);
        ctl_cell_number(t, true, to[i].id);
        ctl_cell(t, "%s", ctl_list_text(from->replicas, from->replica_count));
        ctl_cell(t, "%s", ctl_list_text(to[i].replicas, to[i].replica_count));
    }
    ctl_table_print(t, NULL);
    const long least = strtol(ctl_config_try(CTL_RESOURCE_TOPIC, topic->name, "min.insync.replicas"), NULL, 10);
    if (least > to->replica_count) ctl_note("min.insync.replicas is %ld; lower it, or writes may be refused", least);
}

static int move(const ctl *c, const ctl_topic *topic, const ctl_partition *to, int count) {
    (void)ctl_preview_watch_topics(c, &(ctl_topics){.topics = &(ctl_topic){.name = topic->name}, .count = 1});
    if (to->replica_count) preview(topic, to, count);
    if (ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    ctl_confirm(c, to->replica_count ? "Move the replicas to these nodes" : "Cancel the move");
    const int begun = begin(topic->name, to, count);
    if (begun == 0) return CTL_FAILED;
    if (ctl_value(c, CTL_WAIT)) {
        for (int left; (left = list_moves(c, 1, NULL)) > 0; poll(NULL, 0, POLL_MS))
            ctl_progress("partitions", begun - left, begun);
        ctl_note("the move of %s has ended", ctl_counted(begun, "partition"));
    } else {
        ctl_note("moving %s; 'chronik-ctl partition status' shows the progress", ctl_counted(begun, "partition"));
    }
    return begun == count ? CTL_OK : CTL_FAILED;
}

static void parse_nodes(const char *list, ctl_partition *to) {
    to->replicas = ctl_alloc(strlen(list), sizeof *to->replicas);
    for (const char *p = list; p;) {
        char *end;
        const int64_t id = strtoll(p, &end, 10);
        if (end == p || (*end && *end != ',') || id < 0 || id > INT32_MAX)
            ctl_die(CTL_USAGE, "nodes are given like 2,3,4, and not '%s'", list);
        to->replicas[to->replica_count++] = (int32_t)id;
        p = *end ? end + 1 : NULL;
    }
}

static void note_missing_nodes(ctl_topics reached, const ctl_partition *to) {
    for (int r = 0; r < to->replica_count; r++) {
        int i = 0;
        while (i < reached.node_count && reached.nodes[i] != to->replicas[r]) i++;
        if (i == reached.node_count)
            ctl_note("node %" PRId32 " is not up, so the move may wait for it", to->replicas[r]);
    }
}

int ctl_partition_move(const ctl *c) {
    ctl_partition to = {.id = (int32_t)ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX)};
    if (to.id < 0 || (c->count == 2) == (ctl_value(c, CTL_CANCEL) != NULL))
        ctl_die(CTL_USAGE, "give the partition, and its nodes or --cancel: chronik-ctl partition move %s -p 0 2,3,4",
                c->words[0]);
    if (c->count == 2) parse_nodes(c->words[1], &to);
    const ctl_topics found = ctl_topics_need(c->words, 1);
    if (found.count != 1) ctl_die(CTL_USAGE, "name one topic; this command takes no pattern");
    if (to.id >= found.topics->count)
        ctl_die(CTL_FAILED, "there is no partition %" PRId32 "; the first one is 0", to.id);
    if (to.replica_count) note_missing_nodes(ctl_nodes_reached(found), &to);
    return move(c, found.topics, &to, 1);
}

int ctl_partition_replicate(const ctl *c, const ctl_topic *topic, int replicas) {
    int count = 0;
    if (list_moves(c, 1, NULL) > 0) /* the metadata then lists the old and the new replicas */
        ctl_die(CTL_FAILED, "topic %s is still moving; see 'chronik-ctl partition status'", topic->name);
    ctl_partition *to = ctl_placement_of(topic, replicas);
    for (int i = 0; i < topic->count; i++) {
        if (topic->partitions[i].replica_count == replicas) continue;
        if (topic->partitions[i].leader < 0 || to[i].id != i)
            ctl_die(CTL_FAILED, "%s/%d has no leader; see 'chronik-ctl cluster status'", topic->name, i);
        to[count++] = to[i];
    }
    if (count > 0) return move(c, topic, to, count);
    ctl_note("topic %s has %s already", topic->name, ctl_counted(replicas, "replica"));
    return CTL_OK;
}
