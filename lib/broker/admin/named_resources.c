/* See named_resources.h. A value that is set already needs no right, since tools send back what they have read. */
#include "broker/admin/named_resources.h"

#include <stdio.h>

#include "broker/admin/admin.h"
#include "broker/admin/schedule_topics.h"
#include "broker/shard/rights.h"
#include "broker/shard/standing.h"
#include "platform/base/error.h"
#include "replication/meta/group_config.h"
#include "replication/meta/link_topic.h"
#include "replication/meta/option_text.h"
#include "replication/meta/schedule_topic.h"

#define SCHEMA "value.schema"
enum { SCHEMA_BYTES_MAX = 1023 }; /* readers cut a longer value, which would then name another subject */

static bool is_option(const cnk_topic_setting *s, const char *name) {
    return s->name.p && s->value.len > 0 && strcmp(s->name.p, name) == 0;
}

static cnk_text as_stored(cnk_text value) {
    return cnk_meta_option_trim((cnk_text){value.p, strnlen(value.p, value.len)});
}

/* The value is SUBJECT or SUBJECT:Message. */
static cnk_text subject_of(cnk_text value) {
    for (size_t len = value.len; len-- > 0;)
        if (value.p[len] == ':') return (cnk_text){value.p, len};
    return value;
}

/* Without multi.tenant every user may read each schema by its id, so a refusal would protect nothing. */
int cnk_admin_check_topic_setting(cnk_shard *shard, const cnk_context *context, cnk_text name,
                                  const cnk_topic_setting *s, chronik_error *err) {
    if (!is_option(s, SCHEMA)) return 0;
    if (s->value.len > SCHEMA_BYTES_MAX && cnk_shard_is_confined(context))
        return cnk_error(err, CHRONIK_EINVALIDCONFIG, 0, SCHEMA " may have at most %d bytes", SCHEMA_BYTES_MAX);

    const cnk_text value = as_stored(s->value), named = cnk_shard_topic_of_subject(subject_of(value));
    if (value.len == 0 || cnk_text_equal(named, name)) return 0;
    if (cnk_shard_may_use(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, named)) return 0;

    const cnk_meta_topic *topic = cnk_meta_topic_by_name(shard->image, name.p, name.len);
    const char *before = topic ? cnk_meta_topic_config(topic, SCHEMA) : NULL;
    if (before && cnk_text_is(value, before)) return 0;

    if (!cnk_shard_is_confined(context)) {
        const cnk_text user = context->asker->principal;
        cnk_shard_notice(shard, CHRONIK_ETOPICAUTH,
                         "%.*s has asked for a " SCHEMA " whose subject it may not describe. multi.tenant refuses that",
                         (int)user.len, user.p);
        return 0;
    }

    cnk_shard_audit_refusal(context, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TOPIC, named);
    return cnk_error(err, CHRONIK_ETOPICAUTH, 0, SCHEMA " needs the permission DESCRIBE on the topic '%.*s'",
                     (int)named.len, named.p);
}

/* A user who may not write the topic leaves the letters to their owner, and clears *owns. */
static int check_group_setting(const cnk_shard *shard, const cnk_context *context, cnk_text group,
                               const cnk_topic_setting *s, bool *owns, chronik_error *err) {
    if (!is_option(s, CNK_GROUP_DEAD_LETTER_TOPIC)) return 0;
    const cnk_text topic = as_stored(s->value);
    if (topic.len == 0 || cnk_shard_may_use(context, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, topic)) return 0;

    *owns = false;
    const cnk_group_settings now = cnk_meta_group_settings(shard->image, group);
    if (now.dead_letter_topic_set && cnk_text_is(topic, now.dead_letter_topic)) return 0;

    cnk_shard_audit_refusal(context, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, topic);
    return cnk_error(err, CHRONIK_ETOPICAUTH, 0, "Dead letters need the permission WRITE on the topic '%.*s'",
                     (int)topic.len, topic.p);
}

/* The owner of a scheduling topic lends its rights to the writers. Anybody else may only repeat the option, which clears *owns. */
static int check_schedule_target(const cnk_admin_item *item, const cnk_context *context, bool *owns,
                                 chronik_error *err) {
    const cnk_text target = cnk_admin_schedule_target(item);
    const bool reads = cnk_shard_may_use(context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, item->name);
    if (reads && cnk_shard_may_use(context, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, target)) return 0;

    *owns = false;
    if (item->admin->kind != CNK_ADMIN_CREATE) return 0;

    const cnk_right right = reads ? CNK_RIGHT_WRITE : CNK_RIGHT_READ;
    const cnk_text topic = reads ? target : item->name;
    cnk_shard_audit_refusal(context, right, CNK_RESOURCE_TOPIC, topic);
    return cnk_error(err, CHRONIK_ETOPICAUTH, 0, CNK_SCHEDULE_TARGET " needs the permission %s on the topic '%.*s'",
                     cnk_right_name(right), (int)topic.len, topic.p);
}

/* A new topic gets the records that wait for its name, perhaps from an earlier topic's users. */
static int check_waiting_records(const cnk_admin_item *item, const cnk_context *context, chronik_error *err) {
    const cnk_meta_image *image = item->admin->home->image;
    if (!context || !context->asker || cnk_meta_topic_any(image, item->name.p, item->name.len)) return 0;
    if (!cnk_shard_may_use(context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, item->name)) return 0;

    const cnk_meta_topic *topic;
    for (size_t it = 0; (topic = cnk_meta_schedule_next(image, item->name, &it)) != NULL;) {
        if (cnk_shard_may(context, CNK_RIGHT_READ, topic) == 0) continue;

        cnk_shard_audit_refusal(context, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, cnk_text_of(topic->name));
        return cnk_error(err, CHRONIK_ETOPICAUTH, 0,
                         "The topic would get the records that wait in '%.100s'. That needs the permission READ there, "
                         "or the deletion of that topic",
                         topic->name);
    }
    return 0;
}

static int check_item(const cnk_admin_item *item, const cnk_context *context, bool *owns, chronik_error *err) {
    cnk_shard *shard = item->admin->home;
    int rc = 0;
    if (item->broker || item->subscription) return 0;
    if (!item->group && cnk_admin_schedule_target(item).p) rc = check_schedule_target(item, context, owns, err);
    if (rc == 0 && item->admin->kind == CNK_ADMIN_CREATE) rc = check_waiting_records(item, context, err);

    for (size_t i = 0; i < item->setting_count && rc == 0; i++) {
        const bool deletes = item->changes && item->changes[i] == CNK_CHANGE_DELETE;
        if (deletes && cnk_text_is(item->settings[i].name, CNK_LINK_MARK_CLOSED) &&
            !cnk_shard_is_administrator(context))
            return cnk_error(err, CHRONIK_ETOPICAUTH, 0,
                             "Only one of super.users, or the admin key over HTTP, may open a copy. Or set the link's "
                             "accept=open:TOPIC.");
        if (deletes) continue;

        rc = item->group ? check_group_setting(shard, context, item->name, &item->settings[i], owns, err)
                         : cnk_admin_check_topic_setting(shard, context, item->name, &item->settings[i], err);
    }
    return rc;
}

static int set_letter_owner(cnk_admin *admin, const cnk_asker *asker) {
    admin->letter_owner = cnk_text_of("");
    if (!asker || (!asker->authorizer->enforced && !cnk_shard_borrows_acls(asker->shard))) return 0;

    const size_t size = asker->host.len + asker->principal.len + sizeof " ";
    char *text = cnk_arena_alloc(&admin->arena, size);
    if (!text) return CHRONIK_ENOMEM;

    snprintf(text, size, "%.*s %.*s", (int)asker->host.len, asker->host.p, (int)asker->principal.len,
             asker->principal.p);
    admin->letter_owner = cnk_text_of(text);
    return 0;
}

/* The whole request is refused, since the metadata's leader does not skip refused changes of options. */
int cnk_admin_check_named_resources(cnk_admin *admin, const cnk_context *context) {
    chronik_error err = CHRONIK_ERROR_INIT;
    bool needs_owner = false, owns = true;
    int rc = 0;
    for (size_t i = 0; i < admin->item_count && rc == 0; i++) {
        needs_owner |= admin->items[i].group || cnk_admin_schedule_target(&admin->items[i]).p;
        rc = check_item(&admin->items[i], context, &owns, &err);
    }

    for (size_t i = 0; i < admin->item_count && rc != 0; i++) cnk_admin_refuse(&admin->items[i], rc, "%s", err.text);
    admin->refused |= rc != 0;
    return needs_owner && owns ? set_letter_owner(admin, context ? context->asker : NULL) : 0;
}
