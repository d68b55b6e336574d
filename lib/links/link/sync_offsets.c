/* Where a round's partitions start and end, at the source and here. An offset that cannot be read stays unknown, and
 * holds back whatever depends on it.
 *
 * Owner: shard 0. */
#include "links/link/closed.h"
#include "links/link/discover_options.h"
#include "links/link/follow_mark.h"
#include "links/link/sync_round.h"

/* ---- the source's topics ---------------------------------------------------------------------------------------- */

static void find_source(cnk_sync *s, cnk_sync_topic *t, const cnk_kclient_topic *source) {
    if (source->error != 0) {
        t->source_partitions = source->error == CNK_KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? 0 : t->meta->partition_count;
        return;
    }
    if (!cnk_follow_mark_is_cluster(t->meta, s->link->client) || !cnk_follow_mark_is_topic(t->meta, &source->id))
        return;
    t->source_partitions = source->partition_count;
    for (int32_t i = 0; i < source->partition_count && i < t->meta->partition_count; i++)
        t->partitions[i].leader = source->partitions[i].leader;
}

static int32_t least_in_sync(const cnk_metadata_response_metadata_response_topic *topic) {
    int32_t least = 0;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const int32_t count = topic->partitions.items[i].isr_nodes.count;
        if (count > 0 && count < topic->partitions.items[i].replica_nodes.count && (least == 0 || count < least))
            least = count;
    }
    return least;
}

void cnk_sync_count_unfollowed(cnk_sync_round *r, const char *name) {
    if (!cnk_link_matches("*,_*", name) || cnk_meta_topic_by_name(r->image, name, strlen(name))) return;
    if (r->unfollowed_count++ == 0) r->unfollowed = name;
}

/* Returns whether a copy is still to be made. */
static bool note_missing(cnk_sync *s, const char *name, const cnk_uuid *id) {
    cnk_sync_round *r = &s->round;
    if (!cnk_link_matches(s->link->settings.follow, name)) {
        cnk_sync_count_unfollowed(r, name);
        return false;
    }
    if (r->promotes && cnk_link_matches(s->promotion.topics, name) && !cnk_compare_is_accepted(s->link, "topic", name))
        r->left_out = name;
    if (cnk_follow_mark_is_restorable(s->link, name, id)) return false;
    return !cnk_meta_topic_by_name(r->image, name, strlen(name));
}

/* Returns whether the source's topic gets no copy, since another topic has its name here. */
static bool is_blocked(const cnk_sync *s, const char *name, const cnk_kclient_topic *source) {
    const cnk_meta_topic *here = cnk_meta_topic_by_name(s->round.image, name, strlen(name));
    return here && source->error == 0 && !source->internal && cnk_link_matches(s->link->settings.follow, name) &&
           !cnk_discover_is_copy(s->link, here, &source->id) && !cnk_compare_is_accepted(s->link, "topic", name);
}

static void on_topics(cnk_sync *s) {
    const cnk_metadata_response *response = s->response;
    cnk_sync_round *r = &s->round;
    if (response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }
    r->unfollowed_count = 0;
    r->source_has_topics = !cnk_closed_source_is_emptied(s->link);
    for (size_t i = 0; i < r->topic_count; i++) r->topics[i].source_partitions = 0;
    for (size_t i = 0; i < r->partition_count; i++) r->partitions[i].leader = -1;
    for (int32_t i = 0; i < response->topics.count; i++) {
        const char *name = cnk_sync_copy(s, cnk_sync_text(response->topics.items[i].name));
        if (name == NULL) return;
        const cnk_kclient_topic *source = cnk_kclient_topic_find(s->link->client, name);
        cnk_sync_topic *t = cnk_map_get_bytes(&r->by_name, name, strlen(name));
        if (strcmp(name, FOLLOW_SCHEMAS) == 0)
            r->has_foreign_schemas = !(t && t->follows) && !s->link->has_registry_url;
        if (source == NULL) continue;
        if (t) find_source(s, t, source);
        if (t) t->least_in_sync = least_in_sync(&response->topics.items[i]);
        const bool is_uncopied = t ? t->follows && t->matched && t->source_partitions > t->meta->partition_count
                                   : !source->internal && note_missing(s, name, &source->id);
        const bool blocked = is_blocked(s, name, source);
        if (!blocked && (!is_uncopied || r->has_all_copies)) continue;
        cnk_sync_uncopied *u = cnk_sync_array(s, 1, sizeof *u);
        if (u == NULL) return;
        *u = (cnk_sync_uncopied){r->uncopied, name, source->partition_count, blocked};
        r->uncopied = u;
    }
    cnk_sync_continue(s);
}

void cnk_sync_read_topics(cnk_sync *s) { cnk_sync_ask(s, (cnk_kclient_call){0}, NULL, NULL, on_topics); }

/* ---- the source's offsets, leader by leader --------------------------------------------------------------------- */

static void ask_leader_after(cnk_sync *s, int32_t node);

static int64_t *asked_of(const cnk_sync *s, cnk_sync_partition *p) {
    return s->round.asked_time == CNK_OFFSET_LATEST ? &p->source_end : &p->source_start;
}

static void on_offsets(cnk_sync *s) {
    const cnk_list_offsets_response *response = s->response;
    for (int32_t i = 0; response && i < response->topics.count; i++) {
        const cnk_list_offsets_response_list_offsets_topic_response *t = &response->topics.items[i];
        for (int32_t j = 0; j < t->partitions.count; j++) {
            const cnk_list_offsets_response_list_offsets_partition_response *a = &t->partitions.items[j];
            cnk_sync_partition *p = cnk_sync_partition_of(s, cnk_sync_text(t->name), a->partition_index);
            if (p && p->leader == s->call.node && a->error_code == 0 && a->offset >= 0) *asked_of(s, p) = a->offset;
        }
    }
    ask_leader_after(s, s->call.node);
}

static void ask_leader(cnk_sync *s, int32_t node) {
    const cnk_sync_round *r = &s->round;
    size_t count = 0;
    for (size_t i = 0; i < r->partition_count; i++) count += r->partitions[i].leader == node;
    cnk_list_offsets_request_list_offsets_topic *topics = cnk_sync_array(s, count, sizeof *topics);
    cnk_list_offsets_request_list_offsets_partition *next = topics ? cnk_sync_array(s, count, sizeof *next) : NULL;
    cnk_list_offsets_request request = {.replica_id = -1, .topics.items = topics};
    const cnk_sync_topic *last = NULL;
    if (next == NULL) return;
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        if (p->leader != node) continue;
        if (p->topic != last)
            topics[request.topics.count++] =
                (cnk_list_offsets_request_list_offsets_topic){cnk_kafka_string_of(p->topic->meta->name), {next, 0}};
        last = p->topic;
        topics[request.topics.count - 1].partitions.count++;
        *next++ = (cnk_list_offsets_request_list_offsets_partition){
            .partition_index = p->number, .current_leader_epoch = -1, .timestamp = r->asked_time, .max_num_offsets = 1};
    }
    cnk_sync_ask(s, (cnk_kclient_call){.node = node, .version_min = 2, .version_max = 7},
                 &cnk_list_offsets_request_message, &request, on_offsets);
}

static void ask_leader_after(cnk_sync *s, int32_t node) {
    int32_t next = -1;
    for (size_t i = 0; i < s->round.partition_count; i++) {
        const int32_t leader = s->round.partitions[i].leader;
        if (leader > node && (next < 0 || leader < next)) next = leader;
    }
    if (next < 0)
        cnk_sync_continue(s);
    else
        ask_leader(s, next);
}

static void read_offsets(cnk_sync *s, int64_t time) {
    s->round.asked_time = time;
    for (size_t i = 0; i < s->round.partition_count; i++) *asked_of(s, &s->round.partitions[i]) = -1;
    ask_leader_after(s, -1);
}

void cnk_sync_read_ends(cnk_sync *s) { read_offsets(s, CNK_OFFSET_LATEST); }

void cnk_sync_read_starts(cnk_sync *s) {
    if (s->round.promotes || s->link->settings.sync_groups || s->round.is_comparing)
        read_offsets(s, CNK_OFFSET_EARLIEST);
    else
        cnk_sync_continue(s);
}

/* ---- the copies ------------------------------------------------------------------------------------------------- */

static void release_survey(cnk_sync *s) { cnk_link_survey_end(&s->op.survey); }

static void on_surveyed(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    for (size_t i = 0; i < r->partition_count; i++) r->partitions[i].state = CNK_LINK_UNKNOWN;
    for (size_t i = 0; s->task.error == 0 && i < s->op.survey.row_count; i++) {
        const cnk_link_row *row = &s->op.survey.rows[i];
        cnk_sync_partition *p = cnk_sync_partition_of(s, cnk_text_of(row->topic), row->partition);
        if (p) p->state = row->state;
    }
    for (const cnk_sync_partition *p = r->partitions; p < r->partitions + r->partition_count; p++) {
        cnk_sync_topic *t = p->topic;
        if (p->number == 0) t->unwell = NULL;
        if (p->state != CNK_LINK_FOLLOWING && (!t->unwell || p->state > t->unwell->state)) t->unwell = p;
    }
    r->measured(s);
}

void cnk_sync_survey(cnk_sync *s, cnk_sync_step *next) {
    s->round.measured = next;
    s->op.survey = (cnk_link_survey){.command = {.verb = CNK_LINK_STATUS, .link = s->link->name, .omits_groups = true}};
    s->release = release_survey;
    cnk_link_survey_run(&s->task, s->link->links, &s->op.survey, cnk_sync_then(s, on_surveyed));
}

static void on_measured(cnk_sync *s) {
    const cnk_sync_round *r = &s->round;
    for (size_t i = 0; i < r->partition_count; i++) {
        const cnk_list_offsets_part *stable = &r->bounds[2 * i], *bounds = stable + 1;
        cnk_sync_partition *p = &r->partitions[i];
        p->error = bounds->error ? bounds->error : stable->error;
        p->start = bounds->start;
        p->stable = stable->offset;
        p->end = bounds->offset;
        p->lag = bounds->link_lag;
        p->behind_ms = bounds->behind_ms;
    }
    r->measured(s);
}

void cnk_sync_measure(cnk_sync *s, cnk_sync_step *next) {
    cnk_sync_round *r = &s->round;
    const size_t count = 2 * r->partition_count;
    if (r->bounds == NULL && (r->bounds = cnk_sync_array(s, count, sizeof *r->bounds)) == NULL) return;
    for (size_t i = 0; i < count; i++) {
        const cnk_sync_partition *p = &r->partitions[i / 2];
        r->bounds[i] = (cnk_list_offsets_part){.route = {.topic_id = p->topic->meta->id, .partition = p->number},
                                               .leader_epoch = -1,
                                               .timestamp = i % 2 ? CNK_OFFSET_BOUNDS : CNK_OFFSET_LATEST};
    }
    r->measured = next;
    s->op.offsets = (cnk_list_offsets){.context = &s->context,
                                       .read_committed = true,
                                       .current = r->promotes,
                                       .parts = r->bounds,
                                       .part_count = count};
    cnk_service_list_offsets(&s->task, &s->op.offsets, cnk_sync_then(s, on_measured));
}
