/* Copies the options that are set on the source's groups (L32). The comparison follows at once, and lists each option that
 * could not be copied.
 *
 * Owner: shard 0. */
#include "broker/shard/configs.h"
#include "links/link/sync_round.h"
#include "replication/meta/group_config.h"

typedef cnk_describe_configs_response_describe_configs_result group_options;
typedef cnk_describe_configs_response_describe_configs_resource_result source_option;

/* The options of a group that has moved belong to this cluster. */
static const cnk_sync_group *following_group(const cnk_sync *s, const group_options *source) {
    const cnk_sync_group *g = s->round.group;
    while (g && !cnk_text_equal(g->id, cnk_sync_text(source->resource_name))) g = g->next;
    return g && !g->moved && source->error_code == 0 ? g : NULL;
}

static bool is_due(const cnk_sync *s, const cnk_sync_group *g, const char *name, const char *value) {
    const cnk_meta_image *image = s->link->shard->image;
    const cnk_meta_group *here = cnk_meta_group_find(image, g->id);

    for (size_t i = 0; here && i < here->config_count; i++)
        if (strcmp(here->configs[i].name, name) == 0 && strcmp(here->configs[i].value, value) == 0) return false;

    return !cnk_compare_is_accepted(s->link, name, g->id.p) &&
           cnk_group_option_check(image, cnk_broker_meta_options(s->link->shard->broker), name, value, NULL) == 0;
}

/* Returns false if the round is given up. */
static bool add_group(cnk_sync *s, const cnk_sync_group *g, const group_options *source) {
    const size_t most = (size_t)source->configs.count;
    cnk_topic_setting *settings = cnk_sync_array(s, most, sizeof *settings);
    uint8_t *changes = settings ? cnk_sync_array(s, most, sizeof *changes) : NULL;
    size_t count = 0;
    if (changes == NULL) return false;

    for (size_t i = 0; i < most; i++) {
        const source_option *option = &source->configs.items[i];
        if (option->config_source != CNK_SOURCE_GROUP || option->value.len < 0) continue;

        const char *name = cnk_sync_copy(s, cnk_sync_text(option->name));
        const char *value = name ? cnk_sync_copy(s, cnk_sync_text(option->value)) : NULL;
        if (value == NULL) return false;
        if (!is_due(s, g, name, value)) continue;

        changes[count] = CNK_CHANGE_SET;
        settings[count++] = (cnk_topic_setting){cnk_text_of(name), cnk_text_of(value)};
    }

    if (count > 0)
        s->op.alter.topics[s->op.alter.topic_count++] = (cnk_alter_topic){
            .group = true, .name = g->id, .settings = settings, .changes = changes, .setting_count = count};
    return true;
}

static void on_altered(cnk_sync *s) {
    for (const cnk_alter_topic *a = s->op.alter.topics; a < s->op.alter.topics + s->op.alter.topic_count; a++)
        if (a->error != 0)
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
        const cnk_sync_group *g = following_group(s, &response->results.items[i]);
        if (g && !add_group(s, g, &response->results.items[i])) return;
    }

    s->round.after_options = next;
    if (s->op.alter.topic_count > 0)
        cnk_service_alter_configs(&s->task, &s->op.alter, cnk_sync_then(s, on_altered));
    else
        next(s);
}
