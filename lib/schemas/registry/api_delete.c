/* See api_delete.h. A soft delete hides versions from their subject, and their ids keep working. Only such versions can
 * be deleted permanently. A subject loses its settings with its last version. */
#include "schemas/registry/api_delete.h"

#include "platform/base/json_writer.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/rights.h"

/* A softly deleted schema still serves its id, so it keeps its references from being deleted permanently. */
static int check_unreferenced(cnk_registry_request *q, int32_t first, int32_t last, bool permanent) {
    const cnk_registry_range all = cnk_registry_versions(q->image, NULL);
    for (size_t i = 0; i < all.count; i++) {
        const cnk_registry_version *v = all.at[i];
        if ((v->deleted && !permanent) || !cnk_registry_refers(v, q->subject, first, last)) continue;
        if (v->version >= first && v->version <= last && strcmp(v->subject, q->subject) == 0) continue;

        if (q->permit.confined && !cnk_registry_may_describe(&q->permit, v->subject))
            return cnk_registry_refuse(q, REGISTRY_REFERENCED,
                                       "A schema that you may not describe refers to '%s'. Ask an administrator.",
                                       q->subject);
        return cnk_registry_refuse(q, REGISTRY_REFERENCED,
                                   "The schema with the id %d refers to '%s'. Delete it first%s.", (int)v->id,
                                   q->subject, permanent ? ", permanently" : "");
    }
    return 0;
}

static void drop_settings(cnk_registry_request *q) {
    const cnk_registry_settings *s = cnk_registry_settings_of(q->image, q->subject);
    if (cnk_registry_has_config(s)) cnk_registry_write_config(&q->change, q->subject, NULL, NULL, NULL);
    if (s->mode) cnk_registry_write_mode(&q->change, q->subject, NULL);
}

static size_t count_live(cnk_registry_range all) {
    size_t count = 0;
    for (size_t i = 0; i < all.count; i++) count += !all.at[i]->deleted;
    return count;
}

int cnk_registry_delete_subject(cnk_registry_request *q) {
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject);
    const bool permanent = cnk_registry_flag(q, "permanent");
    if (all.count == 0) return cnk_registry_no_subject(q);
    if (permanent && count_live(all) > 0)
        return cnk_registry_refuse(q, REGISTRY_SUBJECT_NOT_DELETED, "Delete the subject '%s' softly first.",
                                   q->subject);
    if (!permanent && count_live(all) == 0)
        return cnk_registry_refuse(q, REGISTRY_SUBJECT_DELETED,
                                   "Subject '%s' is softly deleted already. A permanent delete removes it.",
                                   q->subject);
    if (cnk_registry_check_writable(q) || check_unreferenced(q, 1, INT32_MAX, permanent)) return q->code;
    if (permanent) cnk_registry_write_highest_id(&q->change, q->image->highest_id);
    cnk_json_array(&q->body, NULL);
    for (size_t i = 0; i < all.count; i++) {
        if (permanent) cnk_registry_write_tombstone(&q->change, all.at[i]);
        if (permanent || !all.at[i]->deleted) cnk_json_int(&q->body, NULL, all.at[i]->version);
    }
    cnk_json_array_end(&q->body);
    cnk_registry_write_deletion(&q->change, q->subject, permanent ? 0 : all.at[all.count - 1]->version);
    if (!permanent) drop_settings(q);
    return 0;
}

int cnk_registry_delete_version(cnk_registry_request *q) {
    const bool permanent = cnk_registry_flag(q, "permanent");
    const cnk_registry_version *v = cnk_registry_named_version(q, permanent || !cnk_registry_wants_latest(q));
    if (!v) return q->code;
    if (permanent && !v->deleted)
        return cnk_registry_refuse(q, REGISTRY_VERSION_NOT_DELETED, "Delete version %d of '%s' softly first.",
                                   (int)v->version, q->subject);
    if (!permanent && v->deleted)
        return cnk_registry_refuse(q, REGISTRY_VERSION_DELETED,
                                   "Version %d of '%s' is softly deleted already. A permanent delete removes it.",
                                   (int)v->version, q->subject);
    if (cnk_registry_check_writable(q) || check_unreferenced(q, v->version, v->version, permanent)) return q->code;
    if (permanent) {
        cnk_registry_write_highest_id(&q->change, q->image->highest_id);
        cnk_registry_write_tombstone(&q->change, v);
    } else {
        cnk_registry_write_version(&q->change, v, true);
        if (count_live(cnk_registry_versions(q->image, q->subject)) == 1) drop_settings(q);
    }
    cnk_json_int(&q->body, NULL, v->version);
    return 0;
}
