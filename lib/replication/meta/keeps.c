/* See keeps.h. */
#include "replication/meta/keeps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/ascii.h"
#include "replication/meta/internal.h"
#include "replication/meta/limit.h"

/* An unset retention differs from its default: with an object store, it keeps records for ever. */
#define UNSET INT64_MIN
#define RETENTION_DEFAULT_MS INT64_C(604800000)

enum { VALUE_BYTES = 24 };

static const struct {
    const char *name;
    int64_t otherwise;
} table[CNK_KEEP_COUNT] = {[CNK_KEEP_MS] = {"log.retention.ms", UNSET},
                           [CNK_KEEP_BYTES] = {"log.retention.bytes", UNSET},
                           [CNK_KEEP_POLICY] = {"log.cleanup.policy", CNK_KEEP_DELETES},
                           [CNK_KEEP_TOMBSTONES_MS] = {"log.cleaner.delete.retention.ms", 86400000},
                           [CNK_KEEP_LAG_MS] = {"log.cleaner.min.compaction.lag.ms", 0},
                           [CNK_KEEP_CLEANER] = {"log.cleaner.enable", 1},
                           [CNK_KEEP_OFFSETS_MINUTES] = {"offsets.retention.minutes", 10080},
                           [CNK_KEEP_BACKUP_MS] = {"object.store.backup.keep.ms", 0}};

static int64_t number_of(size_t keep, const char *text) {
    if (keep == CNK_KEEP_POLICY)
        return (strstr(text, "delete") ? CNK_KEEP_DELETES : 0) | (strstr(text, "compact") ? CNK_KEEP_COMPACTS : 0);
    return keep == CNK_KEEP_CLEANER ? strcasecmp(text, "true") == 0 : strtoll(text, NULL, 10);
}

const char *cnk_keeps_policy_text(bool deletes, bool compacts) {
    if (compacts) return deletes ? "compact,delete" : "compact";
    return deletes ? "delete" : "";
}

/* Returns `unset` for an option that is not set. */
static const char *text_of(const cnk_keeps *keeps, size_t keep, const char *unset, char buffer[VALUE_BYTES]) {
    const int64_t value = keeps->value[keep];
    if (value == UNSET) return unset;
    if (keep == CNK_KEEP_POLICY) return cnk_keeps_policy_text(value & CNK_KEEP_DELETES, value & CNK_KEEP_COMPACTS);
    if (keep == CNK_KEEP_CLEANER) return value ? "true" : "false";
    snprintf(buffer, VALUE_BYTES, "%lld", (long long)value);
    return buffer;
}

cnk_keeps cnk_keeps_started_with(const cnk_meta_options *options) {
    cnk_keeps keeps;
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) {
        const char *text = options->broker_value ? options->broker_value(options->arg, table[i].name) : NULL;
        keeps.value[i] = text ? number_of(i, text) : table[i].otherwise;
    }
    return keeps;
}

/* A retention stays unset, and a topic's settings then take the directory's default. */
cnk_keeps cnk_keeps_of_node(const cnk_meta_image *image, const cnk_meta_options *options) {
    cnk_keeps keeps = cnk_keeps_started_with(options);

    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) {
        const char *text = cnk_meta_broker_config(image, CNK_META_FOUNDED, table[i].name);
        if (text && table[i].otherwise != UNSET && !options->broker_value(options->arg, table[i].name))
            keeps.value[i] = number_of(i, text);
    }
    return keeps;
}

cnk_keeps cnk_keeps_unknown(cnk_keeps own) {
    own.value[CNK_KEEP_MS] = own.value[CNK_KEEP_BYTES] = -1;
    own.value[CNK_KEEP_POLICY] &= CNK_KEEP_DELETES;
    return own;
}

static int64_t limit_of(size_t keep, int64_t value, bool stores) {
    if (keep != CNK_KEEP_MS) return value;
    if (value == UNSET) return stores ? -1 : RETENTION_DEFAULT_MS;
    return value == 0 ? INT64_MAX : value; /* 0 deletes only for disk space */
}

/* The order of `a` and `b` does not matter, so all leaders of a cluster come to the same result. */
static int64_t laxer(size_t keep, int64_t a, int64_t b, bool stores) {
    if (keep == CNK_KEEP_POLICY || keep == CNK_KEEP_CLEANER) return a & b;
    if (cnk_limit_is_stricter(limit_of(keep, a, stores), limit_of(keep, b, stores))) return b;
    if (cnk_limit_is_stricter(limit_of(keep, b, stores), limit_of(keep, a, stores))) return a;
    return a < b ? a : b;
}

void cnk_keeps_raise(cnk_keeps *keeps, const cnk_keeps *other, bool stores) {
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) keeps->value[i] = laxer(i, keeps->value[i], other->value[i], stores);
}

const char *cnk_keeps_name(cnk_keep keep) { return table[keep].name; }

const char *cnk_keeps_default_for(cnk_keep keep, const char *named) {
    const int64_t value = laxer(keep, number_of(keep, named), table[keep].otherwise, false);

    if (value == table[keep].otherwise || keep == CNK_KEEP_POLICY) return NULL;
    return keep == CNK_KEEP_MS && value == 0 ? "-1" : named;
}

cnk_keeps cnk_keeps_in_force(const cnk_meta_image *image, int32_t node, cnk_keeps keeps) {
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++) {
        const char *text = cnk_meta_broker_value(image, &(cnk_meta_options){.node_id = node}, table[i].name);
        if (text) keeps.value[i] = number_of(i, text);
    }
    return keeps;
}

typedef struct texts {
    const cnk_keeps *keeps;
    char buffers[CNK_KEEP_COUNT][VALUE_BYTES];
} texts;

static const char *value_by_name(void *arg, const char *name) {
    texts *t = arg;
    for (size_t i = 0; i < CNK_KEEP_COUNT; i++)
        if (strcmp(table[i].name, name) == 0) return text_of(t->keeps, i, NULL, t->buffers[i]);
    return NULL;
}

cnk_topic_settings cnk_keeps_settings(const cnk_meta_image *image, int32_t node, const cnk_keeps *keeps, bool stores,
                                      const cnk_meta_topic *topic) {
    texts t = {.keeps = keeps};
    const cnk_meta_options options = {.broker_value = value_by_name, .arg = &t, .node_id = node, .stores = stores};
    cnk_meta_topic there = {.expires = topic->expires, .configs = topic->configs, .config_count = topic->config_count};
    cnk_meta_topic_resolve(&there, image, &options);
    there.settings.compact &= topic->internal || keeps->value[CNK_KEEP_CLEANER] != 0;
    return there.settings;
}

bool cnk_keeps_differ(const cnk_keeps *own, const cnk_keeps *its, int32_t node, char ret[CNK_KEEPS_TEXT_BYTES]) {
    char list[576], there[VALUE_BYTES], here[VALUE_BYTES];
    size_t len = 0;
    for (size_t i = 0; i < CNK_KEEP_COUNT && len < sizeof list; i++)
        if (own->value[i] != its->value[i])
            len += (size_t)snprintf(list + len, sizeof list - len, ", %s (%s there, %s here)", table[i].name,
                                    text_of(its, i, "unset", there), text_of(own, i, "unset", here));
    if (len == 0) return false;
    snprintf(ret, CNK_KEEPS_TEXT_BYTES,
             "node %d differs from this node in%s. Topics keep their records as long as any node would: give all "
             "nodes the same values",
             (int)node, list + 1);
    return true;
}
