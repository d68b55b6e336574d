/* See parts.h. The node that a client asks decides. So a small node that leads the metadata carries out what full nodes forward. */
#include "broker/admin/parts.h"

#include <string.h>

#include "platform/base/ascii.h"
#include "platform/base/parts.h"

static const struct {
    const char *name;
    cnk_part part;
    bool is_switch; /* true asks for the part; otherwise any text does */
} wishes[] = {{"searchable", CNK_PART_SEARCH, true},
              {"searchable.enabled", CNK_PART_SEARCH, true},
              {"default.searchable", CNK_PART_SEARCH, true},
              {"confluent.key.schema.validation", CNK_PART_REGISTRY, true},
              {"confluent.value.schema.validation", CNK_PART_REGISTRY, true},
              {"key.payload.validation", CNK_PART_REGISTRY, true},
              {"value.payload.validation", CNK_PART_REGISTRY, true},
              {"value.schema", CNK_PART_REGISTRY, false}};

/* Returns the sentence of the part that the setting lacks, or NULL. */
static const char *refusal_of(const cnk_topic_setting *s) {
    for (size_t i = 0; s->name.p && s->value.p && i < sizeof wishes / sizeof *wishes; i++) {
        if (!cnk_part_is_left_out(wishes[i].part) || strcmp(s->name.p, wishes[i].name) != 0) continue;
        if (wishes[i].is_switch ? strcasecmp(s->value.p, "true") == 0 : s->value.len > 0)
            return cnk_part_refusal(wishes[i].part);
    }
    return NULL;
}

/* AlterConfigs replaces all options, so tools send back those that they have read. A refusal would tempt them to drop a guard. */
static bool is_set_already(const cnk_meta_image *image, const cnk_admin_item *item, const cnk_topic_setting *s) {
    const cnk_meta_topic *topic = item->broker ? NULL : cnk_meta_topic_by_name(image, item->name.p, item->name.len);
    const char *now = topic ? cnk_meta_topic_config(topic, s->name.p) : NULL;
    return now && strcmp(now, s->value.p) == 0;
}

static const cnk_topic_setting *first_refused(const cnk_meta_image *image, const cnk_admin_item *item) {
    for (size_t i = 0; !item->group && !item->subscription && i < item->setting_count; i++) {
        const cnk_topic_setting *s = &item->settings[i];
        const bool deletes = item->changes && item->changes[i] == CNK_CHANGE_DELETE;
        if (!deletes && refusal_of(s) && !is_set_already(image, item, s)) return s;
    }
    return NULL;
}

bool cnk_admin_refuse_missing_parts(cnk_admin *admin, const cnk_meta_image *image) {
    const cnk_topic_setting *s = NULL;
    if (!cnk_parts_left_out || admin->from_afar) return false;
    for (size_t i = 0; !s && i < admin->item_count; i++) s = first_refused(image, &admin->items[i]);
    for (size_t i = 0; s && i < admin->item_count; i++)
        cnk_admin_refuse(&admin->items[i], CHRONIK_EUNSUPPORTED, "%s: %s. Leave the option out, or ask a full build.",
                         s->name.p, refusal_of(s));
    return s != NULL;
}
