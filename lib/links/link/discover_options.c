/* The options of a followed topic: the link's topic.OPTION, else the value in force at the source.
 *
 * Without sync=retention a copy is an archive (L5), which takes neither retention nor a later cleanup policy from the
 * source. It stays one, so no later flag hands its old records to the source's retention.
 *
 * Owner: the link's shard. */
#include "links/link/discover_options.h"

#include <inttypes.h>
#include <stdio.h>

#include "links/link/bugs.h"

enum { POLICY, RETENTION_MS, RETENTION_BYTES, VALUE_BYTES = 64 };

const char *const cnk_discover_copied[DISCOVER_COPIED] = {"cleanup.policy",
                                                          "retention.ms",
                                                          "retention.bytes",
                                                          "delete.retention.ms",
                                                          "min.compaction.lag.ms",
                                                          "max.compaction.lag.ms",
                                                          "min.cleanable.dirty.ratio",
                                                          "segment.ms",
                                                          "segment.bytes",
                                                          "message.timestamp.type",
                                                          "message.timestamp.before.max.ms",
                                                          "message.timestamp.after.max.ms",
                                                          "max.message.bytes",
                                                          "compression.type"};

const char *cnk_discover_keep(cnk_arena *arena, cnk_text text) {
    char *kept = cnk_arena_alloc(arena, text.len + 1);
    if (!kept) return NULL;
    if (text.len > 0) memcpy(kept, text.p, text.len);
    kept[text.len] = '\0';
    return kept;
}

/* The first value of an option holds. */
static void set(discover_options *o, const char *name, const char *value) {
    for (size_t i = 0; i < o->count; i++)
        if (cnk_text_is(o->settings[i].name, name)) return;
    name = cnk_discover_keep(o->arena, cnk_text_of(name));
    value = cnk_discover_keep(o->arena, cnk_text_of(value));
    if (name && value)
        o->settings[o->count++] = (cnk_topic_setting){cnk_text_of(name), cnk_text_of(value)};
    else
        o->error = CHRONIK_ENOMEM;
}

static void set_number(discover_options *o, const char *name, int64_t number) {
    char text[VALUE_BYTES];
    snprintf(text, sizeof text, "%" PRId64, number);
    set(o, name, text);
}

/* Returns false unless the source has a value that is valid here. */
static bool value_of(const discover_options *o, const cnk_describe_configs_response_describe_configs_result *source,
                     const char *name, char ret_value[VALUE_BYTES]) {
    for (int32_t i = 0; i < source->configs.count; i++) {
        const cnk_kafka_string key = source->configs.items[i].name, value = source->configs.items[i].value;
        if (value.len < 0 || !cnk_text_is(cnk_kafka_text_of(key), name)) continue;
        snprintf(ret_value, VALUE_BYTES, "%.*s", (int)value.len, value.len ? value.data : "");
        if (strlen(ret_value) == (size_t)value.len &&
            cnk_topic_option_check(cnk_topic_option_find(name, strlen(name)), ret_value, strlen(ret_value), NULL) == 0)
            return true;
        cnk_link_duty_note(o->duty, o->topic->name, "The source's %s=%s is not valid here, and is not copied", name,
                           ret_value);
    }
    return false;
}

/* `latest` is a time too, so a partition that begins late still gets all records since the topic was found. */
static void set_start(discover_options *o) {
    const cnk_link *link = o->duty->link;
    const cnk_link_settings *s = &link->settings;
    const int64_t ago_ms = s->start == CNK_LINK_START_AGO ? s->start_ms : 0;
    const int64_t ms = s->start == CNK_LINK_START_AT ? s->start_ms : cnk_shard_wall_ms(link->shard) - ago_ms;
    if (s->start == CNK_LINK_START_EARLIEST || ms <= 0) return;
    set_number(o, FOLLOW_MARK_START_MS, ms);
    set_number(o, FOLLOW_MARK_START_PARTITIONS, o->topic->partitions);
}

static void set_marks(discover_options *o, bool is_whole) {
    const cnk_link *link = o->duty->link;
    char id[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(&o->topic->id, id);
    set(o, CNK_LINK_MARK_FOLLOW, link->name);
    if (cnk_kclient_cluster_id(link->client)[0]) set(o, FOLLOW_MARK_CLUSTER, cnk_kclient_cluster_id(link->client));
    if (!cnk_uuid_is_zero(&o->topic->id)) set(o, CNK_LINK_MARK_SOURCE, id);
    if (!(is_whole || cnk_link_matches(link->settings.discovered, o->topic->name)) || LINK_BUG(START_FOR_ALL))
        set_start(o);
}

static void set_own(discover_options *o) {
    const cnk_link_settings *s = &o->duty->link->settings;
    for (size_t i = 0; i < s->topic_option_count; i++) set(o, s->topic_options[i].name, s->topic_options[i].value);
    if (!cnk_follow_mark_is_archive(o->copy, s)) return;
    const bool has_own = cnk_follow_mark_has_retention(s);
    if (s->sync_retention)
        cnk_link_duty_note(o->duty, has_own ? "sync" : o->topic->name, "sync=retention does not apply: %s",
                           has_own ? "topic.retention.* makes the copies archives. Remove one of the two"
                                   : "the copy is an archive, and may have records that the source has deleted. "
                                     "Give it a retention with 'chronik-ctl config set'");
    if (!has_own && o->copy && cnk_meta_topic_config(o->copy, CNK_LINK_MARK_ARCHIVE)) return;
    set(o, CNK_LINK_MARK_ARCHIVE, "true");
    set(o, cnk_discover_copied[RETENTION_MS], "-1");
    set(o, cnk_discover_copied[RETENTION_BYTES], "-1");
}

static void drop_unchanged(discover_options *o) {
    size_t kept = 0;
    for (size_t i = 0; i < o->count; i++) {
        const char *now = cnk_meta_topic_config(o->copy, o->settings[i].name.p);
        if (!now || !cnk_text_is(o->settings[i].value, now)) o->settings[kept++] = o->settings[i];
    }
    o->count = kept;
}

void cnk_discover_options(discover_options *o, const cnk_describe_configs_response_describe_configs_result *source) {
    const bool is_schemas = strcmp(o->topic->name, FOLLOW_SCHEMAS) == 0;
    const bool keeps_cleanup = o->copy && cnk_follow_mark_is_archive(o->copy, &o->duty->link->settings);
    char value[VALUE_BYTES];
    o->settings = cnk_arena_alloc(o->arena, DISCOVER_SETTINGS_MAX * sizeof *o->settings);
    o->error = o->settings ? 0 : CHRONIK_ENOMEM;
    if (o->error) return;
    if (!is_schemas) set_own(o);
    for (size_t i = keeps_cleanup ? RETENTION_BYTES + 1 : 0; i < DISCOVER_COPIED; i++)
        if (value_of(o, source, cnk_discover_copied[i], value)) set(o, cnk_discover_copied[i], value);
    if (o->copy)
        drop_unchanged(o);
    else
        set_marks(o,
                  is_schemas || (value_of(o, source, cnk_discover_copied[POLICY], value) && strstr(value, "compact")));
}
