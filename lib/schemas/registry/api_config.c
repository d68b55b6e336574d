/* See api_config.h. Each setting comes from the first of these that has it, as in Confluent's registry:
 *
 *     the subject ─► its context, which for the default one is the global setting ─► the context .__GLOBAL
 *
 * The global mode also holds in the other contexts, and as READONLY_OVERRIDE it wins over all. */
#include "schemas/registry/api_config.h"

#include "platform/base/json_writer.h"
#include "schemas/registry/likeness.h"

enum { OWN, CONTEXT, ALL_CONTEXTS, SCOPES };

typedef struct scopes {
    const cnk_registry_settings *at[SCOPES];
} scopes;

static const cnk_registry_settings *own(const cnk_registry_request *q) {
    return cnk_registry_settings_of(q->image, q->subject);
}

static scopes scopes_of(const cnk_registry_request *q) {
    char context[CNK_HTTP_TARGET_MAX];
    const size_t len = cnk_registry_context_of(q->subject).len;
    memcpy(context, q->subject, len);
    context[len] = '\0';
    return (scopes){
        {own(q), cnk_registry_settings_of(q->image, context), cnk_registry_settings_of(q->image, ":.__GLOBAL:")}};
}

static const char *either(const char *first, const char *second) { return first ? first : second; }

const char *cnk_registry_level(const cnk_registry_request *q) {
    const scopes s = scopes_of(q);
    return either(either(s.at[OWN]->level, s.at[CONTEXT]->level), either(s.at[ALL_CONTEXTS]->level, "BACKWARD"));
}

const char *cnk_registry_mode(const cnk_registry_request *q) {
    const scopes s = scopes_of(q);
    const char *const modes[] = {s.at[ALL_CONTEXTS]->mode, cnk_registry_settings_of(q->image, "")->mode,
                                 s.at[CONTEXT]->mode, s.at[OWN]->mode};
    const char *mode = "READWRITE";
    for (size_t i = 0; i < sizeof modes / sizeof *modes && strcmp(mode, "READONLY_OVERRIDE") != 0; i++)
        mode = either(modes[i], mode);
    return mode;
}

bool cnk_registry_normalizes(const cnk_registry_request *q) {
    const scopes s = scopes_of(q);
    return strcmp(either(either(s.at[OWN]->normalize, s.at[CONTEXT]->normalize),
                         either(s.at[ALL_CONTEXTS]->normalize, "")),
                  "true") == 0;
}

/* The trees are the request's own, so their members may be linked anew. */
const cnk_json_value *cnk_registry_others(cnk_registry_request *q) {
    const scopes s = scopes_of(q);
    cnk_json_value *all = NULL;
    for (int i = OWN; i < SCOPES; i++) {
        cnk_json_value *tree = (cnk_json_value *)cnk_registry_tree(q, s.at[i]->others);
        for (cnk_json_value *m = all && tree ? tree->first : NULL, *next; m; m = next) {
            next = m->next;
            if (cnk_json_member(all, m->name.p)) continue;
            m->next = all->first;
            all->first = m;
        }
        if (!all) all = tree;
    }
    return all;
}

bool cnk_registry_is_unapplied(const cnk_json_value *setting) {
    /* The last three concern keys and rules, which this registry never gets, or ask for a check that it always makes. */
    static const char *const applied[] = {"alias",        "compatibilityGroup", "defaultMetadata",   "overrideMetadata",
                                          "aliasForDeks", "validateRules",      "validateNewSchemas"};
    for (size_t i = 0; i < sizeof applied / sizeof *applied; i++)
        if (cnk_text_is(setting->name, applied[i])) return false;
    return !cnk_registry_is_unset(setting) &&
           !(cnk_text_is(setting->name, "compatibilityPolicy") && cnk_json_is(setting, "STRICT"));
}

int cnk_registry_check_applied(cnk_registry_request *q, const cnk_json_value *others) {
    for (const cnk_json_value *m = others ? others->first : NULL; m; m = m->next)
        if (cnk_registry_is_unapplied(m))
            return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                                       "This registry cannot apply the setting '%s' to a new version of '%s'. To do "
                                       "without it, PUT it as an empty string to the /config that has it.",
                                       m->name.p, q->subject);
    return 0;
}

int cnk_registry_check_writable(cnk_registry_request *q) {
    if (!strstr(cnk_registry_mode(q), "READONLY")) return 0;
    return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "The mode is %s. Set READWRITE first.", cnk_registry_mode(q));
}

static int check_room(cnk_registry_request *q) {
    const bool has_some = !q->subject[0] || own(q)->mode || cnk_registry_has_config(own(q));
    if (has_some || !q->image || q->image->settings.count < CNK_REGISTRY_VERSIONS_MAX) return 0;
    return cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, "At most %d subjects may have settings. Delete some.",
                               CNK_REGISTRY_VERSIONS_MAX);
}

static bool wants_own(const cnk_registry_request *q) {
    return q->subject[0] && !cnk_registry_flag(q, "defaultToGlobal");
}

/* ---- /config ------------------------------------------------------------------------------------------------------ */

int cnk_registry_get_config(cnk_registry_request *q) {
    if (wants_own(q) && !cnk_registry_has_config(own(q)))
        return cnk_registry_refuse(q, REGISTRY_NO_LEVEL, "Subject '%s' has no compatibility level of its own.",
                                   q->subject);
    const cnk_json_value *others = cnk_registry_others(q);
    if (q->code) return q->code;
    cnk_json_object(&q->body, NULL);
    cnk_json_string(&q->body, "compatibilityLevel", cnk_registry_level(q));
    if (cnk_registry_normalizes(q)) cnk_json_bool(&q->body, "normalize", true);
    for (const cnk_json_value *m = others ? others->first : NULL; m; m = m->next) {
        if (cnk_text_is(m->name, "compatibilityLevel")) continue;
        cnk_json_key_text(&q->body, m->name);
        cnk_registry_tree_put(&q->body, m);
    }
    cnk_json_object_end(&q->body);
    return 0;
}

/* Returns whether the object had the member. */
static bool remove_member(cnk_json_value *object, const char *name) {
    const cnk_json_value *member = cnk_json_member(object, name);
    if (!member) return false;
    cnk_json_value **link = &object->first;
    while (*link != member) link = &(*link)->next;
    *link = member->next;
    return true;
}

/* Another registry's settings may be repeated, or removed from `kept` by an empty value. They cannot be set: an ignored
 * one, such as a default rule, would promise something that does not happen. Returns whether any is removed. */
static bool apply_members(cnk_registry_request *q, const cnk_json_value *body, cnk_json_value *kept) {
    const cnk_json_value *others = cnk_registry_others(q);
    bool removed = false;
    for (const cnk_json_value *m = body->first; m && !q->code; m = m->next) {
        const cnk_json_value *old = cnk_json_member(others, m->name.p);
        if (m->type == CNK_JSON_NULL || (cnk_text_is(m->name, "normalize") && m->type == CNK_JSON_TRUE)) continue;
        if (old && cnk_registry_likeness_of_setting(old) == cnk_registry_likeness_of_setting(m)) continue;
        if (cnk_registry_is_unset(m) && remove_member(kept, m->name.p))
            removed = true;
        else if (m->type != CNK_JSON_FALSE && !cnk_text_is(m->name, "compatibility") &&
                 !cnk_text_is(m->name, "compatibilityLevel"))
            cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                                "Cannot set '%s'. The settings are 'compatibility' and the boolean 'normalize'.",
                                m->name.p);
    }
    return removed;
}

int cnk_registry_set_config(cnk_registry_request *q) {
    const cnk_json_value *body = cnk_registry_content(q);
    cnk_json_value *kept = (cnk_json_value *)cnk_registry_tree(q, own(q)->others);
    const bool removed = body && apply_members(q, body, kept);
    if (q->code || cnk_registry_check_writable(q) || check_room(q)) return q->code;
    const char *name = cnk_registry_member_text(body, "compatibility");
    if (!name[0]) name = cnk_registry_member_text(body, "compatibilityLevel");
    const char *level = cnk_registry_level_named(name), *normalize = cnk_registry_member_flag(body, "normalize");
    if (!level && (name[0] || !(normalize || removed)))
        return cnk_registry_refuse(
            q, REGISTRY_BAD_LEVEL,
            "Invalid compatibility level. 'compatibility' must be NONE, BACKWARD, FORWARD or FULL. "
            "The last three may end in _TRANSITIVE.");
    if (level) (void)remove_member(kept, "compatibilityLevel");
    cnk_registry_write_config(&q->change, q->subject, either(level, own(q)->level),
                              either(normalize, own(q)->normalize), kept ? kept->first : NULL);
    cnk_json_object(&q->body, NULL);
    cnk_json_string(&q->body, "compatibility", either(level, cnk_registry_level(q)));
    if (normalize) cnk_json_raw(&q->body, "normalize", normalize);
    cnk_json_object_end(&q->body);
    return 0;
}

int cnk_registry_delete_config(cnk_registry_request *q) {
    const bool set = cnk_registry_has_config(own(q));
    if (q->subject[0] && !set) return cnk_registry_no_subject(q);
    if (cnk_registry_check_writable(q)) return q->code;
    if (set) cnk_registry_write_config(&q->change, q->subject, NULL, NULL, NULL);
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
    const size_t len = cnk_registry_context_of(q->subject).len;
    const cnk_registry_range all = cnk_registry_versions(q->image, q->subject[len] ? q->subject : NULL);
    for (size_t i = 0; i < all.count; i++)
        if (!all.at[i]->deleted && strncmp(all.at[i]->subject, q->subject, len) == 0) return true;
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
