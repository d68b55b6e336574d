/* The options of a followed topic: the link's topic.OPTION, else the value in force at the source.
 *
 * Without sync=retention a copy is an archive (L5), which takes no retention from the source, and a later cleanup policy
 * only if that keeps more. It stays one, so no later flag hands its old records to the source's retention.
 *
 * Owner: the link's shard. */
#include "links/link/discover_options.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "links/link/frozen_acls.h"
#include "platform/base/ascii.h"
#include "platform/base/json_writer.h"
#include "platform/base/parts.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/promotion.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/view_topic.h"

#define POLICY "cleanup.policy"
#define CENTURY_MS "3155760000000"

typedef cnk_describe_configs_response_describe_configs_result source_options;
typedef cnk_describe_configs_response_describe_configs_resource_result source_option;

enum { VALUE_BYTES = 64, MARKS_MAX = 13 };

enum {
    IF_SET = 1,  /* the source's default does not count */
    STORAGE = 2, /* an archive stores and indexes in its own way */
    SCHEMAS = 4, /* it needs the registry in this build */
    SEARCH = 8
};

static const struct copied_option {
    const char *name;
    unsigned flags;
} copied[] = {{POLICY, 0},
              {"retention.ms", 0},
              {"retention.bytes", 0},
              {"delete.retention.ms", 0},
              {"min.compaction.lag.ms", 0},
              {"max.compaction.lag.ms", 0},
              {"min.cleanable.dirty.ratio", 0},
              {"segment.ms", 0},
              {"segment.bytes", 0},
              {"message.timestamp.type", 0},
              {"message.timestamp.before.max.ms", 0},
              {"message.timestamp.after.max.ms", 0},
              {"max.message.bytes", 0},
              {"compression.type", 0},
              {"compression.gzip.level", IF_SET},
              {"compression.lz4.level", IF_SET},
              {"compression.zstd.level", IF_SET},
              {"max.decompressed.message.bytes", IF_SET},
              {"min.insync.replicas", IF_SET},
              {"errors.deadletterqueue.group.enable", IF_SET},
              {CNK_SCHEDULE_RECORDS_MAX, IF_SET},
              {CNK_SCHEDULE_TARGET, IF_SET},
              {"schema.logical.types", IF_SET},
              {"search.order", IF_SET},
              {"sql.columns", IF_SET},
              {"sql.reader.schema", IF_SET},
              {"confluent.key.subject.name.strategy", IF_SET},
              {"confluent.value.subject.name.strategy", IF_SET},
              {"confluent.key.schema.validation", IF_SET | SCHEMAS},
              {"confluent.value.schema.validation", IF_SET | SCHEMAS},
              {"key.payload.validation", IF_SET | SCHEMAS},
              {"value.payload.validation", IF_SET | SCHEMAS},
              {"value.schema", IF_SET | SCHEMAS},
              {"remote.storage.enable", IF_SET | STORAGE},
              {"remote.log.copy.disable", IF_SET | STORAGE},
              {"retention.group", IF_SET | STORAGE},
              {"undo.ms", IF_SET | STORAGE},
              {"searchable", IF_SET | STORAGE | SEARCH},
              {"searchable.enabled", IF_SET | STORAGE | SEARCH}};

enum { COPIED = sizeof copied / sizeof *copied };

const source_option *cnk_discover_find(const source_options *source, const char *name) {
    const cnk_text wanted = cnk_text_of(name);

    for (int32_t i = 0; i < source->configs.count; i++) {
        const source_option *option = &source->configs.items[i];
        if (option->value.len >= 0 && cnk_text_equal(cnk_kafka_text_of(option->name), wanted)) return option;
    }
    return NULL;
}

bool cnk_discover_is_copy(const cnk_link *link, const cnk_meta_topic *topic, const cnk_uuid *id) {
    const char *owner = cnk_meta_topic_config(topic, CNK_LINK_MARK_FOLLOW);
    return owner && strcmp(owner, link->name) == 0 && cnk_follow_mark_is_cluster(topic, link->client) &&
           cnk_follow_mark_is_topic(topic, id);
}

/* ---- origins -------------------------------------------------------------------------------------------------------- */

static bool was_copied(const cnk_meta_topic *copy, const char *name) {
    const char *names = copy ? cnk_meta_topic_config(copy, DISCOVER_MARK_OPTIONS) : NULL;
    return names && cnk_link_matches(names, name);
}

/* A refused option would keep the copy from being created, and too high a minimum would refuse all producers. */
static bool works_here(const struct copied_option *option, const cnk_meta_topic *copy, const char *value) {
    if ((option->flags & SCHEMAS) && cnk_part_is_left_out(CNK_PART_REGISTRY)) return false;
    if ((option->flags & SEARCH) && cnk_part_is_left_out(CNK_PART_SEARCH)) return false;
    if (strcmp(option->name, "remote.storage.enable") == 0) return strcasecmp(value, "false") == 0;
    if (strcmp(option->name, "min.insync.replicas") != 0) return true;

    return strtol(value, NULL, 10) <= (copy ? copy->partitions[0].replica_count : 1);
}

/* A mirror has no owner, so the source may aim it only at a topic that the link follows too. */
static bool may_schedule(const cnk_link *link, const cnk_meta_topic *copy, const char *target) {
    return copy ? copy->settings.schedules : cnk_follow_mark_is_matched(target, &link->settings);
}

/* A standby's drill is forced, and must not change what the standby keeps. */
static bool has_moved_topic(const cnk_link *link) {
    const cnk_meta_image *image = cnk_shard_image(link->shard);
    for (size_t i = 0; i < image->topic_count; i++)
        if (cnk_frozen_acls_is_promoted(link, image->by_name[i]) && !cnk_meta_promotion_of(image->by_name[i]).forced)
            return true;
    return false;
}

/* The copy of the schemas is an archive from the first promotion on, even before a round has marked it. */
static bool counts_as_archive(const cnk_link *link, const cnk_meta_topic *copy, bool is_schemas) {
    return cnk_follow_mark_is_archive(copy, &link->settings) || (is_schemas && has_moved_topic(link));
}

/* Returns the policy that an archive takes, or NULL if it keeps its own. A limit must not begin to delete by that. */
static const char *laxer_policy(const cnk_meta_topic *archive, const char *source) {
    const cnk_topic_settings *s = &archive->settings;
    const bool has_limits = s->retention_ms >= 0 || s->retention_bytes >= 0;

    if (!s->compact) return NULL;
    if (strstr(source, "compact")) return s->delete_ && !strstr(source, "delete") ? source : NULL;
    return has_limits && !s->delete_ ? "" : source;
}

static bool is_archives_own(const cnk_meta_topic *archive, const char *name, const char *value) {
    if (strcmp(name, POLICY) == 0) return laxer_policy(archive, value) == NULL;
    if (strstr(name, ".compaction.lag.")) return strcmp(archive->name, FOLLOW_SCHEMAS) == 0;
    return strncmp(name, "retention.", strlen("retention.")) == 0;
}

static bool is_set_by_link(const cnk_link_settings *s, const char *name) {
    for (size_t i = 0; i < s->topic_option_count; i++)
        if (strcmp(s->topic_options[i].name, name) == 0) return true;
    return false;
}

discover_origin cnk_discover_origin(const cnk_link *link, const cnk_meta_topic *copy, const char *name,
                                    const char *value) {
    const cnk_link_settings *s = &link->settings;
    const bool is_schemas = copy && strcmp(copy->name, FOLLOW_SCHEMAS) == 0;
    const bool is_archive = counts_as_archive(link, copy, is_schemas);

    if (copy && !is_schemas && is_set_by_link(s, name)) return DISCOVER_CHOSEN;
    if (copy && is_archive && is_archives_own(copy, name, value)) return DISCOVER_CHOSEN;

    const struct copied_option *option = copied;
    while (option < copied + COPIED && strcmp(option->name, name) != 0) option++;
    if (option == copied + COPIED) return DISCOVER_LOCAL;
    if (!(option->flags & IF_SET)) return DISCOVER_ALWAYS;
    if (!works_here(option, copy, value)) return DISCOVER_LOCAL;
    if (strcmp(name, CNK_SCHEDULE_TARGET) == 0 && !may_schedule(link, copy, value)) return DISCOVER_LOCAL;
    if (was_copied(copy, name)) return DISCOVER_IF_SET;

    const bool is_set_here = copy && cnk_meta_topic_config(copy, name);
    return is_set_here || (is_archive && (option->flags & STORAGE)) ? DISCOVER_LOCAL : DISCOVER_IF_SET;
}

/* An archive chooses its own retention, unless the link does, and takes the source's policy only to stop compacting. */
static bool is_managed(const cnk_link *link, const cnk_meta_topic *copy, const struct copied_option *option,
                       bool is_archive) {
    if (option->flags & IF_SET) return was_copied(copy, option->name);
    if (is_archive && strcmp(option->name, POLICY) == 0) return copy->settings.compact;
    if (!is_archive || strncmp(option->name, "retention.", strlen("retention.")) != 0) return true;

    return strcmp(copy->name, FOLLOW_SCHEMAS) == 0 || cnk_follow_mark_has_retention(&link->settings);
}

void cnk_discover_put_managed(const cnk_link *link, const char *topic, cnk_writer *json) {
    const cnk_link_settings *s = &link->settings;
    const cnk_meta_topic *copy = cnk_meta_topic_by_name(cnk_shard_image(link->shard), topic, strlen(topic));
    if (!copy || copy->settings.link != CNK_TOPIC_FOLLOWING || strcmp(cnk_meta_link_of(copy), link->name) != 0) return;
    if (!cnk_follow_mark_is_matched(topic, s)) return;

    const bool is_schemas = strcmp(topic, FOLLOW_SCHEMAS) == 0;
    const bool is_archive = counts_as_archive(link, copy, is_schemas);

    cnk_json_array(json, "managed_options");
    for (size_t i = 0; !is_schemas && i < s->topic_option_count; i++)
        cnk_json_string(json, NULL, s->topic_options[i].name);
    for (const struct copied_option *option = copied; option < copied + COPIED; option++)
        if ((is_schemas || !is_set_by_link(s, option->name)) && is_managed(link, copy, option, is_archive))
            cnk_json_string(json, NULL, option->name);
    cnk_json_array_end(json);
}

/* ---- settings ------------------------------------------------------------------------------------------------------- */

const char *cnk_discover_keep(cnk_arena *arena, cnk_text text) {
    char *kept = cnk_arena_alloc(arena, text.len + 1);
    if (!kept) return NULL;
    if (text.len > 0) memcpy(kept, text.p, text.len);
    kept[text.len] = '\0';
    return kept;
}

/* The first value of an option holds. NULL deletes the option. */
static void set(discover_options *o, const char *name, const char *value) {
    for (size_t i = 0; i < o->count; i++)
        if (cnk_text_is(o->settings[i].name, name)) return;
    name = cnk_discover_keep(o->arena, cnk_text_of(name));
    const char *kept = value ? cnk_discover_keep(o->arena, cnk_text_of(value)) : NULL;
    if (name && (kept || !value))
        o->settings[o->count++] = (cnk_topic_setting){cnk_text_of(name), {kept, kept ? strlen(kept) : 0}};
    else
        o->error = CHRONIK_ENOMEM;
}

static void set_number(discover_options *o, const char *name, int64_t number) {
    char text[VALUE_BYTES];
    snprintf(text, sizeof text, "%" PRId64, number);
    set(o, name, text);
}

/* Returns NULL unless the source has a value that is valid here. */
static const char *value_of(discover_options *o, const source_option *from, const char *name) {
    if (from == NULL || from->value.len > CNK_META_CONFIG_VALUE_MAX) return NULL;

    const cnk_topic_option *option = cnk_topic_option_find(name, strlen(name));
    const char *value = cnk_discover_keep(o->arena, cnk_kafka_text_of(from->value));
    if (value == NULL) {
        o->error = CHRONIK_ENOMEM;
        return NULL;
    }

    const size_t len = strlen(value);
    if (len == (size_t)from->value.len && (!option || cnk_topic_option_check(option, value, len, NULL) == 0))
        return value;

    cnk_link_duty_note(o->duty, o->topic->name, "The source's %s=%.63s is not valid here, and is not copied", name,
                       value);
    return NULL;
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
    if (o->topic->is_closed) set(o, CNK_LINK_MARK_CLOSED, "true");
    if (o->topic->is_unguarded) set(o, FOLLOW_MARK_UNGUARDED, "true");
    if (o->topic->is_unproven) set(o, FOLLOW_MARK_UNPROVEN, "true");
    if (!(is_whole || cnk_link_matches(link->settings.discovered, o->topic->name))) set_start(o);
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
    set(o, "retention.ms", "-1");
    set(o, "retention.bytes", "-1");
}

/* Archived and promoted records need the schemas that the source deletes (schemas/registry/archive.c). */
static void keep_schemas(discover_options *o) {
    set(o, CNK_LINK_MARK_ARCHIVE, "true");
    set(o, "retention.ms", "-1");
    set(o, "retention.bytes", "-1");
    set(o, "min.compaction.lag.ms", CENTURY_MS);
    set_number(o, "max.compaction.lag.ms", INT64_MAX);
}

static void set_copied(discover_options *o, const source_options *source, bool is_archive) {
    char names[COPIED * VALUE_BYTES];
    size_t len = 0;

    for (const struct copied_option *option = copied; option < copied + COPIED; option++) {
        const char *name = option->name;
        const source_option *from = cnk_discover_find(source, name);
        if (from && (option->flags & IF_SET) && from->config_source != CNK_SOURCE_TOPIC) from = NULL;

        const char *value = value_of(o, from, name);
        const discover_origin origin =
            value ? cnk_discover_origin(o->duty->link, o->copy, name, value) : DISCOVER_LOCAL;
        if (origin != DISCOVER_ALWAYS && origin != DISCOVER_IF_SET) {
            if (!from && was_copied(o->copy, name)) set(o, name, NULL);
            continue;
        }

        set(o, name, o->copy && is_archive && strcmp(name, POLICY) == 0 ? laxer_policy(o->copy, value) : value);
        if (origin == DISCOVER_IF_SET) len += (size_t)snprintf(names + len, sizeof names - len, "%s,", name);
    }

    set(o, DISCOVER_MARK_OPTIONS, len > 0 ? names : NULL);
    set(o, DISCOVER_MARK_VIEW, value_of(o, cnk_discover_find(source, CNK_VIEW_QUERY), CNK_VIEW_QUERY));
}

/* The copy of a default dead-letter topic has no more readers than its source (meta/letter_sources.h). */
static void set_letter_sources(discover_options *o, const source_options *source) {
    char name[sizeof CNK_LETTER_SOURCE + CNK_TOPIC_NAME_MAX];

    for (const source_option *s = source->configs.items; s && s < source->configs.items + source->configs.count; s++) {
        if (s->name.len <= 0 || (size_t)s->name.len >= sizeof name) continue;
        snprintf(name, sizeof name, "%.*s", (int)s->name.len, s->name.data);
        if (cnk_meta_letter_source(name)) set(o, name, "true");
    }
}

/* After a promotion, the owner's rights decide whether the due records reach their target. */
static void set_owner(discover_options *o, const source_options *source) {
    for (size_t i = 0; i < o->count; i++)
        if (cnk_text_is(o->settings[i].name, CNK_SCHEDULE_TARGET) && o->settings[i].value.p)
            set(o, CNK_SCHEDULE_OWNER, value_of(o, cnk_discover_find(source, CNK_SCHEDULE_OWNER), CNK_SCHEDULE_OWNER));
}

static void drop_unchanged(discover_options *o) {
    size_t kept = 0;

    for (size_t i = 0; i < o->count; i++) {
        const cnk_text value = o->settings[i].value;
        const char *now = o->copy ? cnk_meta_topic_config(o->copy, o->settings[i].name.p) : NULL;
        if (now && value.p ? cnk_text_is(value, now) : now == value.p) continue;

        o->changes[kept] = value.p ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
        o->settings[kept++] = o->settings[i];
    }
    o->count = kept;
}

void cnk_discover_options(discover_options *o, const source_options *source) {
    const bool is_schemas = strcmp(o->topic->name, FOLLOW_SCHEMAS) == 0;
    const bool is_archive = counts_as_archive(o->duty->link, o->copy, is_schemas);
    const size_t most = COPIED + CNK_LINK_TOPIC_OPTIONS_MAX + MARKS_MAX + (size_t)source->configs.count;

    o->settings = cnk_arena_alloc(o->arena, most * sizeof *o->settings);
    o->changes = cnk_arena_alloc(o->arena, most);
    o->error = o->settings && o->changes ? 0 : CHRONIK_ENOMEM;
    if (o->error) return;

    if (!is_schemas)
        set_own(o);
    else if (is_archive)
        keep_schemas(o);
    set_copied(o, source, is_archive);
    set_letter_sources(o, source);
    set_owner(o, source);

    if (!o->copy) {
        const char *policy = value_of(o, cnk_discover_find(source, POLICY), POLICY);
        set_marks(o, is_schemas || (policy && strstr(policy, "compact")));
    }
    drop_unchanged(o);
}
