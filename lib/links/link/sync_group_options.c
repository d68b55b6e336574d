/* Copies the options that are set on the source's groups (L32). The comparison follows at once, and lists each option that
 * could not be copied.
 *
 * Owner: shard 0. */
#include "links/link/discover_options.h"
#include "links/link/sync_round.h"
#include "replication/meta/group_config.h"
#include "replication/meta/letter_owner.h"

typedef cnk_describe_configs_response_describe_configs_result group_options;
typedef cnk_describe_configs_response_describe_configs_resource_result source_option;

enum { RESOURCE_GROUP = 32 };

static cnk_sync_group *group_named(cnk_sync_group *g, cnk_text id) {
    while (g && !cnk_text_equal(g->id, id)) g = g->next;
    return g;
}

/* ---- groups without commits ------------------------------------------------------------------------------------- */

static bool may_read_copies(const cnk_sync *s, cnk_text id) {
    for (const cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
        const char *group = cnk_meta_topic_config(t->meta, "retention.group");
        if (t->follows && group && cnk_text_is(id, group)) return true;
    }
    return cnk_link_matches(s->link->settings.follow, "?");
}

/* Kafka before 4.1 has no such list. */
static void on_listed(cnk_sync *s) {
    const cnk_list_config_resources_response *response = s->response;
    if (response == NULL && s->task.error != CHRONIK_EUNSUPPORTEDVERSION) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }

    for (int32_t i = 0; response && i < response->config_resources.count; i++) {
        cnk_text id = cnk_sync_text(response->config_resources.items[i].resource_name);
        cnk_sync_group *g = group_named(s->round.groups, id);
        if (id.len == 0 || (g && g->absent) || !may_read_copies(s, id)) continue;

        if (g == NULL && (id.p = cnk_sync_copy(s, id)) != NULL) g = cnk_sync_add_group(s, &s->round.groups, id, 0);
        if (g == NULL) return;
        g->has_options = true;
    }
    cnk_sync_continue(s);
}

void cnk_sync_list_group_options(cnk_sync *s) {
    const cnk_list_config_resources_request groups = {.resource_types = {&(int8_t){RESOURCE_GROUP}, 1}};

    if (cnk_sync_copies_commits(s))
        cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .version_min = 1},
                     &cnk_list_config_resources_request_message, &groups, on_listed);
    else
        cnk_sync_continue(s);
}

/* ---- copying ---------------------------------------------------------------------------------------------------- */

static const char *value_here(const cnk_meta_group *here, const char *name) {
    for (size_t i = 0; here && i < here->config_count; i++)
        if (strcmp(here->configs[i].name, name) == 0) return here->configs[i].value;
    return NULL;
}

/* `value` is NULL if the source's group does not set the option. A group without copied commits may be another one here, so
 * it keeps what it has. The owner of the dead letters goes with the name of their topic. */
static bool is_due(const cnk_sync *s, const cnk_sync_group *g, const char *name, const char *value) {
    const cnk_shard *shard = s->link->shard;
    const char *own = value_here(cnk_meta_group_find(cnk_shard_image(shard), g->id), name);
    if (own && value ? strcmp(own, value) == 0 : own == value) return false;

    const bool is_owner = strcmp(name, CNK_GROUP_LETTER_OWNER) == 0;
    if (own && g->commit_count == 0) return false;
    if (cnk_compare_is_accepted(s->link, is_owner ? CNK_GROUP_DEAD_LETTER_TOPIC : name, g->id.p)) return false;

    return !value || is_owner ||
           cnk_group_option_check(cnk_shard_image(shard), cnk_broker_meta_options(cnk_shard_broker(shard)), name, value,
                                  NULL) == 0;
}

/* Returns false if the round is given up. */
static bool add_group(cnk_sync *s, const cnk_sync_group *g, const group_options *source) {
    const size_t most = (size_t)source->configs.count;
    cnk_topic_setting *settings = cnk_sync_array(s, most, sizeof *settings);
    uint8_t *changes = settings ? cnk_sync_array(s, most, sizeof *changes) : NULL;
    size_t count = 0;
    if (changes == NULL) return false;

    for (const source_option *theirs = source->configs.items; theirs < source->configs.items + most; theirs++) {
        const bool is_set = theirs->config_source == CNK_SOURCE_GROUP;
        const char *name = cnk_sync_copy(s, cnk_sync_text(theirs->name));
        const char *value = name && is_set ? cnk_sync_copy(s, cnk_sync_text(theirs->value)) : NULL;
        if (name == NULL || (is_set && value == NULL)) return false;
        if (!is_due(s, g, name, value)) continue;

        changes[count] = value ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
        settings[count++] = (cnk_topic_setting){cnk_text_of(name), cnk_text_of(value ? value : "")};
    }

    if (count > 0)
        s->op.alter.topics[s->op.alter.topic_count++] = (cnk_alter_topic){
            .group = true, .name = g->id, .settings = settings, .changes = changes, .setting_count = count};
    return true;
}

static void on_altered(cnk_sync *s) {
    for (const cnk_alter_topic *a = s->op.alter.topics; a < s->op.alter.topics + s->op.alter.topic_count; a++)
        if (a->error == 0)
            cnk_link_log(s->link, false, "gives the group %.200s the options that it has at the source", a->name.p);
        else
            cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "options", a->name.p, "",
                            "The options of the group %.200s cannot be copied: %s", a->name.p,
                            a->error_text[0] ? a->error_text : chronik_strerror(a->error));
    s->round.after_options(s);
}

void cnk_sync_copy_group_options(cnk_sync *s, cnk_sync_step *next) {
    const cnk_describe_configs_response *response = s->response;
    const size_t count = response && cnk_sync_copies_commits(s) ? (size_t)response->results.count : 0;
    cnk_alter_topic *groups = cnk_sync_array(s, count, sizeof *groups);
    if (groups == NULL) return;

    s->op.alter = (cnk_alter_configs){.context = &s->context, .timeout_ms = CNK_SYNC_CALL_MS, .topics = groups};
    for (size_t i = 0; i < count; i++) {
        const group_options *source = &response->results.items[i];
        const cnk_sync_group *g = group_named(s->round.group, cnk_sync_text(source->resource_name));
        if (g && !g->moved && source->error_code == 0 && !add_group(s, g, source)) return;
    }

    s->round.after_options = next;
    if (s->op.alter.topic_count > 0)
        cnk_service_alter_configs(&s->task, &s->op.alter, cnk_sync_then(s, on_altered));
    else
        next(s);
}
