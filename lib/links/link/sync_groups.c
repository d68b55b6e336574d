/* Reads the source's groups, and their stable commits in following topics. It joins no group.
 *
 * A group's state is read before its commits. So the round has the last commits of the members that have left.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/sync_activity.h"
#include "links/link/sync_covered.h"
#include "links/link/sync_look.h"

enum { METADATA_RIGHTS = 8 }; /* the first version that tells them */

static void list_next_broker(cnk_sync *s);
static void fetch_commits(cnk_sync *s, bool stable, cnk_sync_step *next);
static void ask_for_brokers(cnk_sync *s, bool with_rights);
static void read_group(cnk_sync *s, cnk_sync_group *g);

/* ---- commits ---------------------------------------------------------------------------------------------------- */

/* These return false if the round is given up. */
static bool note_error(cnk_sync *s, int16_t code) {
    char text[CNK_LINK_REASON_BYTES];
    cnk_sync_group *g = s->round.group;
    if (code == 0 || code == CNK_KAFKA_GROUP_ID_NOT_FOUND || g->obstacle) return true;
    s->round.commits_unknown |= code == CNK_KAFKA_NOT_COORDINATOR || code == CNK_KAFKA_COORDINATOR_NOT_AVAILABLE ||
                                code == CNK_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    snprintf(text, sizeof text, "The source answers %s for its commits.", cnk_kafka_error_name(code));
    g->obstacle = code == CNK_KAFKA_UNSTABLE_OFFSET_COMMIT ? "A transaction at the source is deciding its commits."
                  : code == CNK_KAFKA_GROUP_AUTHORIZATION_FAILED
                      ? "The link's login needs Describe on this group at the source."
                      : cnk_sync_copy(s, cnk_text_of(text));
    return g->obstacle != NULL;
}

static bool add_absent(cnk_sync *s, cnk_text topic) {
    cnk_sync_group *g = s->round.group;
    if (g->absent && cnk_text_is(topic, g->absent->name)) return true;

    cnk_sync_uncopied *absent = cnk_sync_array(s, 1, sizeof *absent);
    if (absent == NULL || (absent->name = cnk_sync_copy(s, topic)) == NULL) return false;
    absent->next = g->absent;
    g->absent = absent;
    return true;
}

static bool add_commit(cnk_sync *s, cnk_kafka_string topic, int32_t number, int16_t code, cnk_sync_commit c) {
    cnk_sync_group *g = s->round.group;
    c.partition = cnk_sync_partition_of(s, cnk_sync_text(topic), number);
    if (code == 0 && c.offset >= 0 && !cnk_sync_activity_note(s, cnk_sync_text(topic), number, &c)) return false;

    if (c.partition == NULL) return (code == 0 && c.offset < 0) || add_absent(s, cnk_sync_text(topic));
    if (!c.partition->topic->follows)
        return code != CNK_KAFKA_UNSTABLE_OFFSET_COMMIT || cnk_sync_activity_note_undecided(s, c.partition);
    if (!s->link->settings.sync_groups && !c.partition->topic->ordered) return true;
    if (code != 0 || c.offset < 0) c.offset = -1;
    if (c.metadata.len > 0 && (c.metadata.p = cnk_sync_copy(s, c.metadata)) == NULL) return false;
    c.local = -1;
    g->commits[g->commit_count++] = c;
    return note_error(s, code);
}

static bool take_commits(cnk_sync *s, const cnk_offset_fetch_response *response) {
    size_t count = 0;
    for (int32_t i = 0; i < response->topics.count; i++) count += (size_t)response->topics.items[i].partitions.count;
    if ((s->round.group->commits = cnk_sync_array(s, count, sizeof(cnk_sync_commit))) == NULL) return false;
    for (int32_t i = 0; response->error_code == 0 && i < response->topics.count; i++) {
        const cnk_offset_fetch_response_offset_fetch_response_topic *t = &response->topics.items[i];
        for (int32_t j = 0; j < t->partitions.count; j++) {
            const cnk_offset_fetch_response_offset_fetch_response_partition *p = &t->partitions.items[j];
            const cnk_sync_commit c = {
                .offset = p->committed_offset, .leader_epoch = -1, .metadata = cnk_sync_text(p->metadata)};
            if (!add_commit(s, t->name, p->partition_index, p->error_code, c)) return false;
        }
    }
    return note_error(s, response->error_code);
}

static bool take_starts(cnk_sync *s, const cnk_describe_share_group_offsets_response *response) {
    const cnk_sync_share_group *answer = response->groups.items;
    size_t count = 0;
    if (response->groups.count != 1) return note_error(s, CNK_KAFKA_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; i < answer->topics.count; i++) count += (size_t)answer->topics.items[i].partitions.count;
    if ((s->round.group->commits = cnk_sync_array(s, count, sizeof(cnk_sync_commit))) == NULL) return false;
    for (int32_t i = 0; answer->error_code == 0 && i < answer->topics.count; i++) {
        const cnk_sync_share_topic *t = &answer->topics.items[i];
        for (int32_t j = 0; j < t->partitions.count; j++) {
            const cnk_sync_share_partition *p = &t->partitions.items[j];
            const cnk_sync_commit c = {
                .offset = p->start_offset, .lag = s->call.version > 0 ? p->lag : -1, .leader_epoch = -1};
            if (!add_commit(s, t->topic_name, p->partition_index, p->error_code, c)) return false;
        }
    }
    return note_error(s, answer->error_code);
}

static void on_commits(cnk_sync *s) {
    cnk_sync_group *g = s->round.group;
    if (s->task.error == CHRONIK_EUNSUPPORTEDVERSION && s->call.version_min == CNK_SYNC_OFFSET_FETCH_STABLE) {
        fetch_commits(s, false, on_commits);
    } else if (s->task.error == CHRONIK_EUNSUPPORTEDVERSION) {
        g->obstacle = "The source's version cannot tell its offsets. Delete the group there.";
        read_group(s, g->next);
    } else if (s->response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
    } else if (g->share ? take_starts(s, s->response) : take_commits(s, s->response)) {
        g->digest = cnk_sync_look_digest(g->share, s->response);
        g->fetch_version = s->call.version;
        read_group(s, g->next);
    }
}

/* An older source hides that a transaction is deciding a commit, and returns the one before. */
static void fetch_commits(cnk_sync *s, bool stable, cnk_sync_step *next) {
    const cnk_sync_group *g = s->round.group;
    const cnk_offset_fetch_request request = {
        .group_id = {g->id.p, (int32_t)g->id.len}, .topics.count = -1, .require_stable = stable};
    const cnk_kclient_call how = {.node = g->node,
                                  .version_min = stable ? CNK_SYNC_OFFSET_FETCH_STABLE : 2,
                                  .version_max = CNK_SYNC_OFFSET_FETCH_STABLE};
    cnk_sync_ask(s, how, &cnk_offset_fetch_request_message, &request, next);
}

/* A group counts as active unless the source says otherwise. */
static void on_state(cnk_sync *s) {
    const cnk_describe_groups_response *response = s->response;
    if (response && response->groups.count == 1 && response->groups.items->error_code == 0)
        s->round.group->active = !cnk_text_is(cnk_sync_text(response->groups.items->group_state), "Empty");
    fetch_commits(s, true, on_commits);
}

static void read_group(cnk_sync *s, cnk_sync_group *g) {
    s->round.group = g;
    if (g == NULL) {
        cnk_sync_continue(s);
    } else if (g->share) {
        cnk_sync_share_question all = {.group_id = {g->id.p, (int32_t)g->id.len}, .topics.count = -1};
        const cnk_describe_share_group_offsets_request request = {.groups = {&all, 1}};
        cnk_sync_ask(s, (cnk_kclient_call){.node = g->node}, &cnk_describe_share_group_offsets_request_message,
                     &request, on_commits);
    } else if (g->lacks_state) {
        cnk_kafka_string id = {g->id.p, (int32_t)g->id.len};
        const cnk_describe_groups_request request = {.groups = {&id, 1}};
        cnk_sync_ask(s, (cnk_kclient_call){.node = g->node}, &cnk_describe_groups_request_message, &request, on_state);
    } else {
        fetch_commits(s, true, on_commits);
    }
}

/* ---- producers -------------------------------------------------------------------------------------------------- */

static void read_producer(cnk_sync *s, cnk_sync_group *g);

/* A deleted position stays in its group, as the offset -1. A position that cannot be read counts as one. */
static bool has_position(const cnk_offset_fetch_response *response) {
    for (int32_t i = 0; i < response->topics.count; i++)
        for (int32_t j = 0; j < response->topics.items[i].partitions.count; j++) {
            const cnk_offset_fetch_response_offset_fetch_response_partition *p =
                &response->topics.items[i].partitions.items[j];
            if (p->error_code != 0 || p->committed_offset >= 0) return true;
        }
    return response->error_code != 0;
}

static void on_position(cnk_sync *s) {
    if (s->response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }

    s->round.group->has_position = has_position(s->response);
    read_producer(s, s->round.group->next);
}

static void read_producer(cnk_sync *s, cnk_sync_group *g) {
    s->round.group = g;
    if (g)
        fetch_commits(s, true, on_position);
    else
        read_group(s, s->round.groups);
}

static bool add_producer(cnk_sync *s, cnk_text id) {
    id.p = cnk_sync_copy(s, id);
    cnk_sync_group *g = id.p ? cnk_sync_add_group(s, &s->round.producers, id, 0) : NULL;
    if (g) g->node = s->call.node;
    return g != NULL;
}

/* ---- groups ----------------------------------------------------------------------------------------------------- */

static bool has_prefix(cnk_text id, const char *prefix) {
    return id.len > strlen(prefix) && memcmp(id.p, prefix, strlen(prefix)) == 0;
}

/* A source that was a standby itself has groups of covered commits, which belong to no producer. */
static bool add_group(cnk_sync *s, const cnk_list_groups_response_listed_group *listed) {
    const cnk_text id = cnk_sync_text(listed->group_id), state = cnk_sync_text(listed->group_state);
    if (has_prefix(id, CNK_COORD_PRODUCER_GROUP) && !has_prefix(id, CNK_SYNC_COVERED_PREFIX))
        return add_producer(s, id);
    if (cnk_coord_group_is_reserved(id) || id.len > INT16_MAX || cnk_text_is(state, "Dead")) return true;
    cnk_sync_group *g = cnk_sync_array(s, 1, sizeof *g);
    if (g == NULL) return false;
    *g = (cnk_sync_group){.next = s->round.groups,
                          .id = {cnk_sync_copy(s, id), id.len},
                          .node = s->call.node,
                          .lacks_state = s->call.version < CNK_SYNC_LIST_GROUPS_STATES,
                          .share = cnk_text_is(cnk_sync_text(listed->protocol_type), "share"),
                          .active = !cnk_text_is(state, "Empty")};
    s->round.groups = g;
    return g->id.p != NULL;
}

static void on_listed(cnk_sync *s) {
    const cnk_list_groups_response *response = s->response;
    if (response == NULL || response->error_code != 0) {
        cnk_sync_give_up(s, "Broker %d of the source does not list its groups: %s", (int)s->call.node,
                         response ? cnk_kafka_error_name(response->error_code) : s->why);
        return;
    }
    for (int32_t i = 0; i < response->groups.count; i++)
        if (!add_group(s, &response->groups.items[i])) return;
    list_next_broker(s);
}

static void list_next_broker(cnk_sync *s) {
    static const cnk_list_groups_request all;
    cnk_sync_round *r = &s->round;
    if (r->broker_count == 0)
        read_producer(s, r->producers);
    else
        cnk_sync_ask(s, (cnk_kclient_call){.node = r->brokers[--r->broker_count]}, &cnk_list_groups_request_message,
                     &all, on_listed);
}

/* Without Describe on the cluster, ListGroups leaves groups out and reports no error. So it does while their coordinator is down. */
static void find_hidden(cnk_sync *s, const cnk_metadata_response *response) {
    cnk_sync_round *r = &s->round;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t i = 0; i < response->topics.items[t].partitions.count; i++)
            r->commits_unknown |= response->topics.items[t].partitions.items[i].leader_id < 0;

    const int32_t rights = response->cluster_authorized_operations;
    r->groups_unchecked = s->call.version < METADATA_RIGHTS || rights < 0;
    if (!r->groups_unchecked && !(rights & 1 << CNK_RIGHT_DESCRIBE))
        r->groups_hidden = "The link's login needs Describe on the source's cluster, to find all groups.";
    else if (r->commits_unknown)
        r->groups_hidden = "Some of the source's groups have no coordinator.";
}

static void on_brokers(cnk_sync *s) {
    const cnk_metadata_response *response = s->response;
    cnk_sync_round *r = &s->round;
    if (s->task.error == CHRONIK_EUNSUPPORTEDVERSION && s->call.version_min == METADATA_RIGHTS) {
        ask_for_brokers(s, false);
        return;
    }
    if (response == NULL || response->brokers.count <= 0) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", response ? "it names no broker" : s->why);
        return;
    }
    find_hidden(s, response);
    if (r->groups_hidden && cnk_sync_copies_commits(s)) cnk_link_duty_note(s->duty, "groups", "%s", r->groups_hidden);
    if ((r->brokers = cnk_sync_array(s, (size_t)response->brokers.count, sizeof *r->brokers)) == NULL) return;
    for (; r->broker_count < response->brokers.count; r->broker_count++)
        r->brokers[r->broker_count] = response->brokers.items[r->broker_count].node_id;
    list_next_broker(s);
}

static void ask_for_brokers(cnk_sync *s, bool with_rights) {
    cnk_metadata_request_metadata_request_topic topic = {.name = CNK_KAFKA_STRING(CNK_COORD_GROUPS_TOPIC)};
    const cnk_metadata_request request = {.topics = {&topic, 1}, .include_cluster_authorized_operations = with_rights};
    const cnk_kclient_call how = {
        .node = CNK_KCLIENT_ANY_NODE, .version_min = with_rights ? METADATA_RIGHTS : 4, .version_max = 10};
    cnk_sync_ask(s, how, &cnk_metadata_request_message, &request, on_brokers);
}

void cnk_sync_read_groups(cnk_sync *s) {
    if (cnk_sync_copies_commits(s))
        ask_for_brokers(s, true);
    else
        cnk_sync_continue(s);
}

void cnk_sync_read_late_groups(cnk_sync *s) {
    bool watches = false;
    for (size_t i = 0; i < s->round.topic_count; i++) watches |= cnk_sync_activity_is_watched(s, &s->round.topics[i]);

    if (watches && !s->round.brokers)
        ask_for_brokers(s, true);
    else
        cnk_sync_continue(s);
}

bool cnk_sync_tell_absent(const cnk_sync *s, const cnk_sync_group *g, char text[CNK_LINK_REASON_BYTES]) {
    enum { NAMES_BYTES = 200 };
    bool is_followed = false, has_more = false;
    size_t len = 0;

    for (const cnk_sync_uncopied *t = g->absent; t; t = t->next) {
        const cnk_meta_topic *here = cnk_meta_topic_by_name(s->round.image, t->name, strlen(t->name));
        if (here && here->settings.link == CNK_TOPIC_PROMOTED) continue;

        is_followed |=
            cnk_link_matches(s->link->settings.follow, t->name) && !cnk_compare_is_accepted(s->link, "topic", t->name);
        has_more = len > NAMES_BYTES;
        if (!has_more)
            len += (size_t)snprintf(text + len, CNK_LINK_REASON_BYTES - len, "%s %.249s",
                                    len ? "," : " The link has not copied its commits in", t->name);
    }

    snprintf(text + len, CNK_LINK_REASON_BYTES - len, "%s%s", has_more ? " and more" : "", len ? "." : "");
    return is_followed;
}
