/* See api_config.h. A subject's own setting wins over the global one, except over READONLY_OVERRIDE. */
#include "registry/api_config.h"

#include "base/json_writer.h"

static const cnk_registry_settings *own(const cnk_registry_request *q) {
    return cnk_registry_settings_of(q->image, q->subject);
}

static const cnk_registry_settings *global(const cnk_registry_request *q) {
    return cnk_registry_settings_of(q->image, "");
}

static const char *either(const char *first, const char *second) { return first ? first : second; }

const char *cnk_registry_level(const cnk_registry_request *q) {
    return either(own(q)->level, either(global(q)->level, "BACKWARD"));
}

const char *cnk_registry_mode(const cnk_registry_request *q) {
    const char *all = either(global(q)->mode, "READWRITE");
    return strcmp(all, "READONLY_OVERRIDE") == 0 ? all : either(own(q)->mode, all);
}

bool cnk_registry_normalizes(const cnk_registry_request *q) {
    return strcmp(either(own(q)->normalize, either(global(q)->normalize, "")), "true") == 0;
}

int cnk_registry_check_writable(cnk_registry_request *q) {
    if (!strstr(cnk_registry_mode(q), "READONLY")) return 0;
    return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "The mode is %s. Set READWRITE first.", cnk_registry_mode(q));
}

static int check_room(cnk_registry_request *q) {
    const bool has_some = !q->subject[0] || own(q)->level || own(q)->mode || own(q)->normalize;
    if (has_some || !q->image || q->image->settings.count < CNK_REGISTRY_VERSIONS_MAX) return 0;
    return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "At most %d subjects may have settings. Delete some.",
                               CNK_REGISTRY_VERSIONS_MAX);
}

static bool wants_own(const cnk_registry_request *q) {
    return q->subject[0] && !cnk_registry_flag(q, "defaultToGlobal");
}

/* ---- /config ------------------------------------------------------------------------------------------------------ */

int cnk_registry_get_config(cnk_registry_request *q) {
    if (wants_own(q) && !own(q)->level && !own(q)->normalize)
        return cnk_registry_refuse(q, REGISTRY_NO_LEVEL, "Subject '%s' has no compatibility level of its own.",
                                   q->subject);
    cnk_json_object(&q->body, NULL);
    cnk_json_string(&q->body, "compatibilityLevel", cnk_registry_level(q));
    if (cnk_registry_normalizes(q)) cnk_json_bool(&q->body, "normalize", true);
    cnk_json_object_end(&q->body);
    return 0;
}

/* An ignored setting, such as a default rule, would promise something that does not happen. */
static int check_members(cnk_registry_request *q, const cnk_json_value *body) {
    for (const cnk_json_value *m = body->first; m; m = m->next) {
        if (m->type == CNK_JSON_NULL || m->type == CNK_JSON_FALSE) continue;
        if (cnk_text_is(m->name, "normalize") && m->type == CNK_JSON_TRUE) continue;
        if (cnk_text_is(m->name, "compatibility") || cnk_text_is(m->name, "compatibilityLevel")) continue;
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                                   "Cannot set '%s'. The settings are 'compatibility' and the boolean 'normalize'.",
                                   m->name.p);
    }
    return 0;
}

int cnk_registry_set_config(cnk_registry_request *q) {
    const cnk_json_value *body = cnk_registry_content(q);
    if (!body || check_members(q, body) || cnk_registry_check_writable(q) || check_room(q)) return q->code;
    const char *name = cnk_registry_member_text(body, "compatibility");
    if (!name[0]) name = cnk_registry_member_text(body, "compatibilityLevel");
    const char *level = cnk_registry_level_named(name), *normalize = cnk_registry_member_flag(body, "normalize");
    if (!level && (name[0] || !normalize))
        return cnk_registry_refuse(q, REGISTRY_BAD_LEVEL,
                                   "'compatibility' must be NONE, BACKWARD, FORWARD or FULL. The last three may end in "
                                   "_TRANSITIVE.");
    cnk_registry_write_config(&q->change, q->subject, either(level, own(q)->level),
                              either(normalize, own(q)->normalize));
    cnk_json_object(&q->body, NULL);
    cnk_json_string(&q->body, "compatibility", either(level, cnk_registry_level(q)));
    if (normalize) cnk_json_raw(&q->body, "normalize", normalize);
    cnk_json_object_end(&q->body);
    return 0;
}

int cnk_registry_delete_config(cnk_registry_request *q) {
    const bool set = own(q)->level || own(q)->normalize;
    if (q->subject[0] && !set) return cnk_registry_no_subject(q);
    if (cnk_registry_check_writable(q)) return q->code;
    if (set) cnk_registry_write_config(&q->change, q->subject, NULL, NULL);
    return cnk_registry_get_config(q);
}

/* ---- /mode -------------------------------------------------------------------------------------------------------- */

static int answer_mode(cnk_registry_request *q, const char *mode) {
    cnk_json_object(&q->body, NULL);
    cnk_json_string(&q->body, "mode", mode);
    cnk_json_object_end(&q->body);
    return 0;
}

int cnk_registry_get_mode(cnk_registry_request *q) {
    if (wants_own(q) && !own(q)->mode)
        return cnk_registry_refuse(q, REGISTRY_NO_MODE, "Subject '%s' has no mode of its own.", q->subject);
    return answer_mode(q, cnk_registry_mode(q));
}

static bool has_schemas(const cnk_registry_request *q) {
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject[0] ? q->subject : NULL);
    for (size_t i = 0; i < all.count; i++)
        if (!all.at[i]->deleted) return true;
    return false;
}

int cnk_registry_set_mode(cnk_registry_request *q) {
    const cnk_json_value *body = cnk_registry_content(q);
    if (!body || check_room(q)) return q->code;
    const char *mode = cnk_registry_mode_named(cnk_registry_member_text(body, "mode"));
    if (!mode)
        return cnk_registry_refuse(q, REGISTRY_BAD_MODE,
                                   "'mode' must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.");
    const bool begins_import = strcmp(mode, "IMPORT") == 0 && strcmp(cnk_registry_mode(q), mode) != 0;
    if (strcmp(mode, "IMPORT") == 0 && !q->may_import)
        return cnk_registry_refuse(q, REGISTRY_DENIED, "The mode IMPORT needs the permission ALTER on the cluster.");
    if (begins_import && has_schemas(q) && !cnk_registry_flag(q, "force"))
        return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                                   "There are schemas already. To import beside them, add ?force=true.");
    cnk_registry_write_mode(&q->change, q->subject, mode);
    return answer_mode(q, mode);
}

int cnk_registry_delete_mode(cnk_registry_request *q) {
    if (q->subject[0] && !own(q)->mode) return cnk_registry_no_subject(q);
    if (own(q)->mode) cnk_registry_write_mode(&q->change, q->subject, NULL);
    return cnk_registry_get_mode(q);
}
