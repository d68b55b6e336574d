/* Finds the source's topics, and keeps the partitions and options of their copies up to date (L4).
 *
 *   Metadata ─► DescribeAcls ─► DescribeConfigs ─► create ─► alter ─► add partitions ─► store the patterns ─► sleep
 *                                      ▲───────── the next topics ───────────┘
 *
 * A round compares the source with the metadata, and needs no earlier one. So it may end anywhere, and two may overlap.
 * The stored patterns tell a topic that was there when its pattern was set from a later one, which `start` must not cut.
 *
 * Owner: shard 0 of the metadata's leader. */
#include <stdio.h>
#include <stdlib.h>

#include "links/link/closed.h"
#include "links/link/compare.h"
#include "links/link/discover_options.h"
#include "links/link/sync_acls.h"
#include "replication/meta/acl_text.h"
#include "replication/meta/foreign_schemas.h"

enum { BATCH_TOPICS = 128, ARENA_BYTES = 16384, TIMEOUT_MS = 30000, RESOURCE_TOPIC = 2 };
enum { PAUSE_MIN_MS = 2000, PAUSE_MAX_MS = 60000 }; /* between them, each partition of the source adds a millisecond */

typedef struct discovery {
    cnk_link_duty *duty; /* NULL: it has stopped */
    cnk_link *link;
    cnk_service_task task;
    cnk_kclient_call call;
    bool changed; /* the settings have, since the round began */
    int64_t pause_ms;
    cnk_arena listed; /* has the link's source_topics */
    /* of a round */
    cnk_arena round;
    const char *cluster_id;
    bool lacks_schemas;       /* the link would follow them, and this node has none */
    bool is_emptied;          /* the source is, as closed.h says */
    bool has_ended;           /* the link has (L33) */
    discover_topic *topics;   /* by_turn */
    size_t count, first, end; /* the batch is [first, end) */
    size_t missing, created;  /* copies */
    /* of a batch */
    cnk_arena batch;
    cnk_create_topics create;
    cnk_alter_configs alter;
    cnk_create_partitions grow;
    cnk_create_topic new_topics[BATCH_TOPICS];
    cnk_alter_topic altered[BATCH_TOPICS];
    cnk_grow_topic grown[BATCH_TOPICS];
    cnk_topic_setting patterns;
} discovery;

static const uint8_t all_set[] = {CNK_CHANGE_SET};

static void begin_round(cnk_service_task *t);
static void next_batch(cnk_service_task *t);

static discovery *discovery_of(cnk_service_task *t) { return CNK_CONTAINER(t, discovery, task); }

static void sleep_for(discovery *d, int64_t ms) {
    cnk_arena_reset(&d->round);
    cnk_arena_reset(&d->batch);
    cnk_service_sleep(&d->task, ms, begin_round);
}

/* Ends the round if the duty has stopped or has other settings, and returns true then. */
static bool end_if_outdated(discovery *d) {
    if (d->duty && !d->changed) return false;
    sleep_for(d, 0);
    return true;
}

/* Does the same, also after a request to the source has failed. */
static bool end_if_failed(discovery *d) {
    if (end_if_outdated(d)) return true;
    if (d->task.error == 0) return false;
    sleep_for(d, PAUSE_MIN_MS);
    return true;
}

static void cancel_call(cnk_service_task *t) {
    cnk_kclient_cancel(discovery_of(t)->link->client, &discovery_of(t)->call);
    cnk_service_task_end(t, CHRONIK_ECANCELED, NULL);
}

static void begin_call(discovery *d, void (*done)(cnk_kclient_call *call), cnk_service_step *next) {
    d->call = (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .done = done, .arg = d};
    cnk_service_task_begin(&d->task, cancel_call, next);
}

static void end_call(discovery *d, int rc) {
    if (rc != 0)
        cnk_link_duty_note(d->duty, "", "Cannot look for topics: %s",
                           d->call.status ? d->call.why : chronik_strerror(rc));
    cnk_service_task_end(&d->task, rc, NULL);
}

static void note_error(discovery *d, const char *topic, const char *action, int error, const char *text) {
    if (error) cnk_link_duty_note(d->duty, topic, "Cannot %s: %s", action, text[0] ? text : chronik_strerror(error));
}

static const cnk_meta_topic *copy_of(const discovery *d, const char *name) {
    return cnk_meta_topic_any(cnk_shard_image(d->link->shard), name, strlen(name));
}

/* New patterns begin the next wave of a migration. */
static bool has_ended(const cnk_link *link) {
    const cnk_link_settings *s = &link->settings;
    return s->promoting[0] && strcmp(s->discovered, s->follow) == 0 &&
           !cnk_follow_mark_has_any(link, CNK_TOPIC_FOLLOWING) && cnk_follow_mark_has_any(link, CNK_TOPIC_PROMOTED);
}

/* Returns whether the link creates or updates the topic. A copy of another source says so in its partitions' state. */
static bool claim(discovery *d, const discover_topic *topic, const cnk_meta_topic *copy) {
    if (!copy && cnk_follow_mark_is_restorable(d->link, topic->name, &topic->id)) {
        cnk_link_duty_note(d->duty, topic->name,
                           "The promoted topic is deleted, and can be restored. Once it is purged, the link copies the "
                           "source's again");
        return false;
    }
    if (!copy && d->has_ended)
        cnk_link_duty_note(d->duty, topic->name,
                           "The source's topic gets no copy, since all copies are promoted. Stop its producers there. "
                           "To copy it, run 'chronik-ctl link set %s promoting='",
                           d->link->name);
    if (!copy) return !d->has_ended;

    const bool follows = copy->settings.link == CNK_TOPIC_FOLLOWING;
    if (cnk_discover_is_copy(d->link, copy, &topic->id)) return follows && cnk_meta_topic_whole(copy);

    const char *owner = cnk_meta_topic_config(copy, CNK_LINK_MARK_FOLLOW);
    if (owner && strcmp(owner, d->link->name) == 0) {
        if (!follows)
            cnk_link_duty_note(d->duty, topic->name,
                               "The source has a new topic of this name, which gets no copy beside the promoted one. "
                               "Delete one of the two, or add !%s to `follow`",
                               topic->name);
        return false;
    }

    cnk_link_duty_note(
        d->duty, topic->name,
        "The topic exists here, and is no copy of this link. Delete it with its records, or add !%s to `follow`",
        topic->name);
    return false;
}

/* ---- the end of a round --------------------------------------------------------------------------------------------- */

static void end_round(discovery *d) {
    cnk_link_duty_sweep(d->duty);
    sleep_for(d, d->pause_ms);
}

static void on_stored(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_outdated(d)) return;
    note_error(d, "", "store the link's patterns", t->error, d->altered[0].error_text);
    end_round(d);
}

static void alter(discovery *d, size_t count, cnk_service_step *next) {
    d->alter = (cnk_alter_configs){
        .context = &d->link->context, .timeout_ms = TIMEOUT_MS, .topics = d->altered, .topic_count = count};
    cnk_service_alter_configs(&d->task, &d->alter, next);
}

/* While no copy can be made, for want of a permission perhaps, `start` is still to come. */
static void store_patterns(discovery *d) {
    const cnk_link_settings *s = &d->link->settings;
    char name[CNK_LINK_NAME_MAX + sizeof "link..discovered"];
    snprintf(name, sizeof name, "link.%s.discovered", d->link->name);
    d->patterns = (cnk_topic_setting){cnk_text_of(cnk_discover_keep(&d->round, cnk_text_of(name))),
                                      cnk_text_of(cnk_discover_keep(&d->round, cnk_text_of(s->follow)))};
    if (strcmp(s->discovered, s->follow) == 0 || (d->missing > 0 && d->created == 0) || !d->patterns.name.p ||
        !d->patterns.value.p) {
        end_round(d);
        return;
    }
    d->altered[0] = (cnk_alter_topic){
        .broker = true, .name = cnk_text_of(""), .settings = &d->patterns, .changes = all_set, .setting_count = 1};
    alter(d, 1, on_stored);
}

/* ---- a batch of topics ---------------------------------------------------------------------------------------------- */

static void on_grown(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_outdated(d)) return;
    for (const cnk_grow_topic *g = d->grown; g < d->grown + d->grow.topic_count; g++)
        note_error(d, g->name.p, "add the source's new partitions", g->error, g->error_text);
    t->error = 0;
    next_batch(t);
}

static void log_change(const discovery *d, const char *topic, const cnk_topic_setting *s) {
    if (cnk_meta_is_link_option(s->name.p)) return;

    if (s->value.p)
        cnk_link_log(d->link, false,
                     "sets %s=%s on the topic %s; only the link's topic.OPTION overrides the source's value", s->name.p,
                     s->value.p, topic);
    else
        cnk_link_log(d->link, false, "removes %s from the topic %s, as the source has", s->name.p, topic);
}

static void on_altered(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_outdated(d)) return;
    for (const cnk_alter_topic *a = d->altered; a < d->altered + d->alter.topic_count; a++) {
        note_error(d, a->name.p, "change the copy's options", a->error, a->error_text);
        for (size_t i = 0; a->error == 0 && i < a->setting_count; i++) log_change(d, a->name.p, &a->settings[i]);
    }
    d->grow = (cnk_create_partitions){.context = &d->link->context, .timeout_ms = TIMEOUT_MS, .topics = d->grown};
    for (const discover_topic *topic = d->topics + d->first; topic < d->topics + d->end; topic++) {
        const cnk_meta_topic *copy = copy_of(d, topic->name);
        if (copy && copy->partition_total < topic->partitions && claim(d, topic, copy))
            d->grown[d->grow.topic_count++] =
                (cnk_grow_topic){.name = cnk_text_of(topic->name), .count = topic->partitions};
    }
    if (d->grow.topic_count > 0)
        cnk_service_create_partitions(t, &d->grow, on_grown);
    else
        on_grown(t);
}

static void on_created(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_outdated(d)) return;
    for (const cnk_create_topic *c = d->new_topics; c < d->new_topics + d->create.topic_count; c++) {
        note_error(d, c->name.p, "create the copy", c->error, c->error_text);
        if (c->error == 0) cnk_link_log(d->link, false, "follows the topic %s", c->name.p);
        d->created += c->error == 0;
    }
    if (d->alter.topic_count > 0)
        alter(d, d->alter.topic_count, on_altered);
    else
        on_altered(t);
}

static void create(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_failed(d)) return;
    for (const discover_topic *topic = d->topics + d->first; topic < d->topics + d->end; topic++)
        if (!topic->is_described)
            cnk_link_duty_note(d->duty, topic->name, "The source does not tell the topic's options");
    if (d->create.topic_count > 0)
        cnk_service_create_topics(t, &d->create, on_created);
    else
        on_created(t);
}

/* A new _schemas at the source gives out the ids of the mirror's schemas again. Queries warn while the mirror has the mark. */
static bool has_wrong_schemas_mark(const discovery *d, const discover_topic *topic, const cnk_meta_topic *copy) {
    if (!copy || strcmp(topic->name, FOLLOW_SCHEMAS) != 0 || copy->settings.link != CNK_TOPIC_FOLLOWING ||
        strcmp(cnk_meta_link_of(copy), d->link->name) != 0)
        return false;

    return cnk_discover_is_copy(d->link, copy, &topic->id) ==
           (cnk_meta_topic_config(copy, CNK_LINK_MARK_FOREIGN_SCHEMAS) != NULL);
}

static void toggle_schemas_mark(discovery *d, const cnk_meta_topic *copy) {
    static const cnk_topic_setting mark = {{CNK_LINK_MARK_FOREIGN_SCHEMAS, sizeof CNK_LINK_MARK_FOREIGN_SCHEMAS - 1},
                                           {"true", 4}};
    static const uint8_t removal[] = {CNK_CHANGE_DELETE};
    d->altered[d->alter.topic_count++] =
        (cnk_alter_topic){.name = cnk_text_of(FOLLOW_SCHEMAS),
                          .settings = &mark,
                          .changes = cnk_meta_topic_config(copy, mark.name.p) ? removal : all_set,
                          .setting_count = 1,
                          .view_id = copy->id};
}

static int plan(discovery *d, const discover_topic *topic,
                const cnk_describe_configs_response_describe_configs_result *result) {
    discover_options o = {.duty = d->duty, .topic = topic, .copy = copy_of(d, topic->name), .arena = &d->batch};
    const cnk_text name = cnk_text_of(topic->name);
    if (has_wrong_schemas_mark(d, topic, o.copy)) {
        toggle_schemas_mark(d, o.copy);
        return 0;
    }

    if (result->error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        cnk_link_duty_note(d->duty, name.p, "The link's user needs DescribeConfigs on the topic %s at the source",
                           name.p);
    else if (result->error_code)
        cnk_link_duty_note(d->duty, name.p, "The source answers DescribeConfigs with %s",
                           cnk_kafka_error_name(result->error_code));
    if (result->error_code || !claim(d, topic, o.copy)) return 0;
    if (!o.copy && d->missing == 0) return 0; /* it was deleted during this round, which has not asked for the ACLs */
    cnk_discover_options(&o, result);
    if (!o.copy)
        d->new_topics[d->create.topic_count++] = (cnk_create_topic){.name = name,
                                                                    .partitions = topic->partitions,
                                                                    .replication = -1,
                                                                    .settings = o.settings,
                                                                    .setting_count = o.count};
    else if (o.count > 0)
        d->altered[d->alter.topic_count++] = (cnk_alter_topic){.name = name,
                                                               .settings = o.settings,
                                                               .changes = o.changes,
                                                               .setting_count = o.count,
                                                               .view_id = o.copy->id};
    return o.error;
}

static void on_described(cnk_kclient_call *call) {
    discovery *d = call->arg;
    const cnk_describe_configs_response *response = call->response;
    int rc = call->status;
    d->changed |= rc == 0 && strcmp(d->cluster_id, cnk_kclient_cluster_id(d->link->client)) != 0;
    d->create = (cnk_create_topics){.context = &d->link->context, .timeout_ms = TIMEOUT_MS, .topics = d->new_topics};
    d->alter.topic_count = 0;
    for (discover_topic *topic = d->topics + d->first; rc == 0 && topic < d->topics + d->end; topic++)
        for (int32_t i = 0; i < response->results.count && i < BATCH_TOPICS && !topic->is_described; i++) {
            const cnk_kafka_string name = response->results.items[i].resource_name;
            topic->is_described = cnk_text_is(cnk_kafka_text_of(name), topic->name);
            if (topic->is_described) rc = plan(d, topic, &response->results.items[i]);
        }
    end_call(d, rc);
}

static void next_batch(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    if (end_if_failed(d)) return;
    if (d->end == d->count) {
        store_patterns(d);
        return;
    }
    cnk_describe_configs_request_describe_configs_resource resources[BATCH_TOPICS];
    cnk_describe_configs_request request = {.resources.items = resources};
    int64_t partitions = 0;
    for (d->first = d->end; d->end < d->count && d->end - d->first < BATCH_TOPICS; d->end++) {
        partitions += d->topics[d->end].partitions;
        if (partitions > CNK_CREATE_PARTITIONS_MAX && d->end > d->first) break;
        resources[request.resources.count++] = (cnk_describe_configs_request_describe_configs_resource){
            RESOURCE_TOPIC, cnk_kafka_string_of(d->topics[d->end].name), {NULL, -1}};
    }
    cnk_arena_reset(&d->batch);
    begin_call(d, on_described, create);
    cnk_kclient_send(d->link->client, &d->call, &cnk_describe_configs_request_message, &request);
}

/* ---- the source's topics -------------------------------------------------------------------------------------------- */

/* The schemas come first, so that no record is here before their topic is. */
static int by_turn(const void *a, const void *b) {
    const char *x = ((const discover_topic *)a)->name, *y = ((const discover_topic *)b)->name;
    const int order = (strcmp(y, FOLLOW_SCHEMAS) == 0) - (strcmp(x, FOLLOW_SCHEMAS) == 0);
    return order ? order : strcmp(x, y);
}

/* A source hides the topics that the link's user may not see, so a pattern without a topic may lack a permission. */
static void note_unmatched(discovery *d, char *patterns) {
    char *rest = NULL;
    for (const char *pattern = strtok_r(patterns, ", ", &rest); pattern; pattern = strtok_r(NULL, ", ", &rest)) {
        size_t i = 0;
        while (i < d->count && !cnk_link_matches(pattern, d->topics[i].name)) i++;
        if (i == d->count && pattern[0] != '!' && !copy_of(d, pattern))
            cnk_link_duty_note(
                d->duty, pattern,
                "The source shows no such topic. If it has one, the link's user needs Read and "
                "DescribeConfigs on it%s",
                strstr(pattern, ".*") ? ". A pattern is not a regular expression: its dot matches only a dot" : "");
    }
}

static void forget_topics(discovery *d) {
    d->link->source_topics = NULL;
    d->link->listed_cluster = NULL;
    cnk_arena_reset(&d->listed);
}

static int add_topic(discovery *d, const char *patterns, const cnk_metadata_response_metadata_response_topic *t) {
    char name[CNK_TOPIC_NAME_MAX + 1];
    if (t->is_internal || t->partitions.count <= 0 || t->name.len <= 0 ||
        cnk_topic_name_check(t->name.data, (size_t)t->name.len, NULL) != 0)
        return 0;
    d->pause_ms = d->pause_ms + t->partitions.count < PAUSE_MAX_MS ? d->pause_ms + t->partitions.count : PAUSE_MAX_MS;
    snprintf(name, sizeof name, "%.*s", (int)t->name.len, t->name.data);
    cnk_link_source_topic *listed = cnk_arena_alloc(&d->listed, sizeof *listed + strlen(name) + 1);
    if (!listed) return CHRONIK_ENOMEM;
    *listed = (cnk_link_source_topic){d->link->source_topics, t->topic_id, t->partitions.count};
    memcpy(listed->name, name, strlen(name) + 1);
    d->link->source_topics = listed;
    if (!cnk_link_matches(patterns, name)) return 0;
    const char *kept = cnk_discover_keep(&d->round, cnk_text_of(name));
    d->topics[d->count++] = (discover_topic){.name = kept, .id = t->topic_id, .partitions = t->partitions.count};
    return kept ? 0 : CHRONIK_ENOMEM;
}

static void keep_claimed(discovery *d) {
    size_t kept = 0;
    bool has_foreign_schemas = false;
    for (size_t i = 0; i < d->count; i++) {
        const cnk_meta_topic *copy = copy_of(d, d->topics[i].name);
        if (!claim(d, &d->topics[i], copy)) {
            has_foreign_schemas |= strcmp(d->topics[i].name, FOLLOW_SCHEMAS) == 0;
            if (!has_wrong_schemas_mark(d, &d->topics[i], copy)) continue;
        }
        d->missing += !copy;
        d->topics[kept++] = d->topics[i];
    }
    d->count = kept;
    if (has_foreign_schemas && kept > 0) cnk_link_duty_note(d->duty, "schemas", FOLLOW_FOREIGN_SCHEMAS);
    qsort(d->topics, d->count, sizeof *d->topics, by_turn);
}

static int list_topics(discovery *d, const cnk_metadata_response *response) {
    const char *schemas = d->link->has_registry_url ? "" : FOLLOW_SCHEMAS ",";
    const size_t size = strlen(schemas) + strlen(d->link->settings.follow) + 1;
    char *patterns = cnk_arena_alloc(&d->round, size);
    d->topics = cnk_arena_alloc(&d->round, ((size_t)response->topics.count + 1) * sizeof *d->topics);
    d->cluster_id = cnk_discover_keep(&d->round, cnk_text_of(cnk_kclient_cluster_id(d->link->client)));
    if (!patterns || !d->topics || !d->cluster_id) return CHRONIK_ENOMEM;
    snprintf(patterns, size, "%s%s", schemas, d->link->settings.follow);
    d->lacks_schemas = cnk_link_matches(patterns, FOLLOW_SCHEMAS) && !copy_of(d, FOLLOW_SCHEMAS);
    d->has_ended = has_ended(d->link);
    d->is_emptied = cnk_closed_source_is_emptied(d->link);
    forget_topics(d);
    for (int32_t i = 0; i < response->topics.count; i++)
        if (add_topic(d, patterns, &response->topics.items[i]) != 0) return CHRONIK_ENOMEM;
    d->link->listed_cluster = cnk_discover_keep(&d->listed, cnk_text_of(d->cluster_id));
    if (!d->link->listed_cluster) return CHRONIK_ENOMEM;
    note_unmatched(d, patterns + strlen(schemas));
    keep_claimed(d);
    return 0;
}

static void on_listed(cnk_kclient_call *call) {
    end_call(call->arg, call->status ? call->status : list_topics(call->arg, call->response));
}

static void on_schemas(cnk_kclient_call *call) {
    discovery *d = call->arg;
    const cnk_kclient_topic *topic = call->status ? NULL : cnk_kclient_topic_find(d->link->client, FOLLOW_SCHEMAS);
    if (topic && topic->error == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED)
        cnk_link_duty_note(d->duty, FOLLOW_SCHEMAS,
                           "No schemas are copied: the link's user needs Read and DescribeConfigs on this topic at the "
                           "source. If you need none, add !" FOLLOW_SCHEMAS " to `follow`");
    end_call(d, call->status);
}

/* The list of all topics leaves out a forbidden one. Only a request by name tells it from a missing one. */
static void ask_for_schemas(cnk_service_task *t) {
    static const char *const name = FOLLOW_SCHEMAS;
    discovery *d = discovery_of(t);
    if (end_if_failed(d)) return;
    if (!d->lacks_schemas) {
        next_batch(t);
        return;
    }
    begin_call(d, on_schemas, next_batch);
    cnk_kclient_refresh(d->link->client, &d->call, &name, 1);
}

/* ---- the ACLs of new copies (L17) ------------------------------------------------------------------------------------ */

/* A frozen ACL never comes, so only a denial of reading is worth the wait for the operator. */
static bool lacks_frozen_denial(discovery *d, const char *topic, const cnk_sync_acl *acls, size_t count) {
    for (const cnk_sync_acl *a = acls; a < acls + count; a++) {
        if (!a->is_frozen || a->is_here || a->acl.permission != CNK_PERMISSION_DENY) continue;
        if (a->acl.right != CNK_RIGHT_READ && a->acl.right != CNK_RIGHT_ALL) continue;

        cnk_acl request = a->acl;
        request.name = cnk_text_of(topic);
        request.pattern = CNK_PATTERN_LITERAL;
        if (!cnk_sync_acl_covers(&a->acl, topic) || cnk_meta_acls_deny(cnk_shard_image(d->link->shard)->acls, &request))
            continue;

        char buffer[CNK_ACL_TEXT_BYTES];
        const cnk_text text = cnk_meta_acl_text(&request, buffer);
        cnk_link_duty_note(d->duty, topic,
                           "It gets no copy until you add the ACL '%.*s' for it here. The source's is not copied, "
                           "since it also covers a topic whose promotion has begun",
                           (int)text.len, text.p);
        return true;
    }
    return false;
}

static bool awaits_acl(const char *topic, const cnk_sync_acl *acls, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (acls[i].is_changed && !acls[i].is_frozen && cnk_sync_acl_covers(&acls[i].acl, topic)) return true;
    return false;
}

/* `acls` is NULL if they are unknown. The topics of new patterns wait together, so that `start` holds for all of them.
 * All topics wait for the schemas. */
static void defer_new_copies(discovery *d, const cnk_sync_acl *acls, size_t count) {
    const bool has_new_patterns = strcmp(d->link->settings.discovered, d->link->settings.follow) != 0;
    bool all_wait = acls == NULL;
    size_t kept = 0;

    for (const discover_topic *t = d->topics; t < d->topics + d->count && !all_wait; t++)
        all_wait = (has_new_patterns || strcmp(t->name, FOLLOW_SCHEMAS) == 0) && !copy_of(d, t->name) &&
                   awaits_acl(t->name, acls, count);

    for (const discover_topic *t = d->topics; t < d->topics + d->count; t++) {
        const bool is_new = !copy_of(d, t->name);
        if (is_new && (all_wait || awaits_acl(t->name, acls, count)))
            d->link->awaits_acls = true;
        else if (is_new && lacks_frozen_denial(d, t->name, acls, count))
            d->missing--;
        else
            d->topics[kept++] = *t;
    }
    d->count = kept;

    if (d->link->awaits_acls)
        cnk_link_duty_note(d->duty, "new topics",
                           "They get no copy until their ACLs are here. If that lasts, see the note on acls, or take "
                           "acls out of `sync`");
}

/* `response` is NULL if the source has no such request. A new copy whose ACLs will not come is closed (L29). */
static void guard_new_copies(discovery *d, const cnk_describe_acls_response *response) {
    const bool has_acls = response && response->error_code != CNK_KAFKA_SECURITY_DISABLED;
    const bool gets_acls = d->link->settings.sync_acls && !d->is_emptied;
    const bool must_close = (has_acls && !gets_acls) || cnk_closed_needs_login(d->link);

    for (discover_topic *t = d->topics; t < d->topics + d->count; t++) {
        t->is_unproven = d->is_emptied;
        t->is_unguarded = !has_acls;
        t->is_closed = must_close && !cnk_compare_is_accepted(d->link, "open", t->name);
    }

    size_t count = 0;
    d->link->awaits_acls = false;
    if (!has_acls || !gets_acls) return;

    const cnk_sync_acl *acls = response->error_code ? NULL : cnk_sync_acls_list(d->link, response, &d->round, &count);
    defer_new_copies(d, acls, count);
}

static void on_acls(cnk_kclient_call *call) {
    discovery *d = call->arg;
    const bool is_answered =
        call->status == 0 || (call->status == CHRONIK_EUNSUPPORTEDVERSION && !d->link->settings.sync_acls);

    if (is_answered) guard_new_copies(d, call->status == 0 ? call->response : NULL);
    end_call(d, is_answered ? 0 : call->status);
}

static void ask_for_acls(cnk_service_task *t) {
    const cnk_describe_acls_request all = cnk_sync_acls_request();
    discovery *d = discovery_of(t);
    if (end_if_failed(d)) return;
    if (d->missing == 0) {
        d->link->awaits_acls = false;
        ask_for_schemas(t);
        return;
    }
    begin_call(d, on_acls, ask_for_schemas);
    d->call.version_min = 1;
    cnk_kclient_send(d->link->client, &d->call, &cnk_describe_acls_request_message, &all);
}

static void begin_round(cnk_service_task *t) {
    discovery *d = discovery_of(t);
    d->changed = false;
    d->count = d->first = d->end = d->missing = d->created = 0;
    d->pause_ms = PAUSE_MIN_MS;
    if (!d->duty) {
        cnk_service_task_close(t);
        cnk_arena_free(&d->listed);
        cnk_arena_free(&d->round);
        cnk_arena_free(&d->batch);
        cnk_free(d);
    } else if (d->link->settings.paused) {
        cnk_link_duty_forget(d->duty);
        sleep_for(d, -1);
    } else {
        begin_call(d, on_listed, ask_for_acls);
        cnk_kclient_refresh(d->link->client, &d->call, NULL, -1);
    }
}

/* ---- the duty ------------------------------------------------------------------------------------------------------- */

static int start(cnk_link_duty *duty) {
    discovery *d = cnk_calloc(1, sizeof *d);
    if (!d || cnk_service_task_open(&d->task, duty->link->shard, duty->link->calls_open) != 0) {
        cnk_free(d);
        return CHRONIK_ENOMEM;
    }
    d->duty = duty;
    d->link = duty->link;
    duty->own = d;
    cnk_arena_init(&d->listed, ARENA_BYTES, 0);
    cnk_arena_init(&d->round, ARENA_BYTES, 0);
    cnk_arena_init(&d->batch, ARENA_BYTES, 0);
    sleep_for(d, 0);
    return 0;
}

static void stop(cnk_link_duty *duty) {
    discovery *d = duty->own;
    d->duty = NULL;
    d->link->awaits_acls = false;
    forget_topics(d);
    cnk_service_task_cancel(&d->task);
}

static void changed(cnk_link_duty *duty) {
    discovery *d = duty->own;
    d->changed = true;
    cnk_service_task_wake(&d->task, 0);
}

const cnk_link_duty_ops cnk_link_discovery = {.start = start, .stop = stop, .changed = changed};
