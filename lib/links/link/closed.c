/* See closed.h. Discovery closes a new mirror; these rules change the marks later:
 *
 *   closed    goes when its ACLs are here, or `accept` has open:TOPIC. It comes when an exposed mirror loses its source,
 *             and before the link adds a grant that is meant for a later topic of the name
 *   exposed   comes before the link deletes an ACL that protects the mirror, and goes a day later
 *   unguarded goes when the source gets an authorizer. The mirror is then closed, as a new one would be
 *   unproven  goes when no earlier mirror is left, or `accept` has acls:source
 *
 * Write order: the marks → the ACLs. So no crash leaves a retired topic's mirror open. */
#include "links/link/closed.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "links/link/discover_options.h"
#include "links/link/follow_mark.h"
#include "links/link/frame.h"

enum { MARKS = 4, EXPOSED_MS = 86400000, RENEWED_MS = 60000 };

typedef struct marking {
    cnk_topic_setting settings[MARKS];
    uint8_t changes[MARKS];
    size_t count;
    char time[sizeof "-9223372036854775808"];
} marking;

static bool has(const cnk_sync_topic *t, const char *mark) { return cnk_meta_topic_config(t->meta, mark) != NULL; }

bool cnk_closed_needs_login(const cnk_link *link) {
    return link->links->options.open_to_all && cnk_kclient_config_logs_in(cnk_link_local_of(link)->shared->config);
}

static bool is_proof(const cnk_meta_topic *t) { return !cnk_meta_topic_config(t, FOLLOW_MARK_UNPROVEN); }

static bool has_earlier_mirror(const cnk_link *link) {
    const cnk_meta_image *image = cnk_shard_image(link->shard);
    if (cnk_compare_is_accepted(link, "acls", "source")) return false;

    for (size_t i = 0; i < image->topic_count; i++)
        if (cnk_follow_mark_is_in(image->by_name[i], link, CNK_TOPIC_FOLLOWING) && is_proof(image->by_name[i]))
            return true;
    return false;
}

bool cnk_closed_source_is_emptied(const cnk_link *link) {
    const cnk_meta_image *image = cnk_shard_image(link->shard);

    for (size_t i = 0; i < image->topic_count; i++) {
        const cnk_meta_topic *t = image->by_name[i];
        const cnk_kclient_topic *source = cnk_kclient_topic_find(link->client, t->name);
        if (source && source->partition_count > 0 && cnk_discover_is_copy(link, t, &source->id) && is_proof(t))
            return false;
    }
    return has_earlier_mirror(link);
}

static bool is_due(const cnk_sync_acl *a) { return a->is_changed && !a->is_frozen; }

/* Returns whether the round deletes a denial, or the last ACL where that opens the topic. */
static bool is_about_to_open(const cnk_sync *s, const char *topic, const cnk_sync_acl *acls, size_t count) {
    const cnk_authorizer *authorizer = s->link->broker_options->authorizer;
    bool loses_any = false, keeps_any = false;

    for (const cnk_sync_acl *a = acls; a && a < acls + count; a++) {
        if (!cnk_sync_acl_covers(&a->acl, topic)) continue;

        const bool goes = is_due(a) && a->is_here;
        if (goes && a->acl.permission == CNK_PERMISSION_DENY) return true;
        loses_any |= goes;
        keeps_any |= !goes && (a->is_here || is_due(a));
    }
    return loses_any && !keeps_any && authorizer && authorizer->open;
}

/* A grant for `*` would have covered the deleted topic too. */
static bool gets_reader(const char *topic, const cnk_sync_acl *acls, size_t count) {
    for (const cnk_sync_acl *a = acls; a && a < acls + count; a++) {
        const bool reads = a->acl.right == CNK_RIGHT_READ || a->acl.right == CNK_RIGHT_ALL;
        if (is_due(a) && !a->is_here && reads && a->acl.permission == CNK_PERMISSION_ALLOW &&
            !cnk_text_is(a->acl.name, "*") && cnk_sync_acl_covers(&a->acl, topic))
            return true;
    }
    return false;
}

static bool has_all_acls(const char *topic, const cnk_sync_acl *acls, size_t count) {
    for (const cnk_sync_acl *a = acls; a && a < acls + count; a++)
        if (a->is_changed && cnk_sync_acl_covers(&a->acl, topic)) return false;
    return acls != NULL;
}

static void change(marking *m, const char *mark, const char *value) {
    m->changes[m->count] = value ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    m->settings[m->count++] = (cnk_topic_setting){cnk_text_of(mark), cnk_text_of(value ? value : "")};
}

static void decide(const cnk_sync *s, const cnk_sync_topic *t, const cnk_sync_acl *acls, size_t count, marking *m) {
    const char *name = t->meta->name, *exposed = cnk_meta_topic_config(t->meta, FOLLOW_MARK_EXPOSED);
    const int64_t now_ms = cnk_shard_wall_ms(s->link->shard);
    const int64_t exposed_ms = exposed ? now_ms - strtoll(exposed, NULL, 10) : INT64_MAX;
    const bool has_source = t->source_partitions > 0, is_accepted = cnk_compare_is_accepted(s->link, "open", name);
    const bool is_retired = exposed && !has_source && s->link->settings.sync_acls;
    const bool is_guarded = has_source && has_all_acls(name, acls, count) && !cnk_closed_needs_login(s->link);
    snprintf(m->time, sizeof m->time, "%" PRId64, now_ms);

    const bool gets_guard = s->comparison.source_has_acls && has(t, FOLLOW_MARK_UNGUARDED);
    if (gets_guard) change(m, FOLLOW_MARK_UNGUARDED, NULL);

    if (t->meta->settings.closed && (is_accepted || is_guarded))
        change(m, CNK_LINK_MARK_CLOSED, NULL);
    else if (!is_accepted &&
             (is_retired || (gets_guard && !is_guarded) || (!has_source && gets_reader(name, acls, count))))
        change(m, CNK_LINK_MARK_CLOSED, "true");

    if (has_source && exposed_ms > RENEWED_MS && is_about_to_open(s, name, acls, count))
        change(m, FOLLOW_MARK_EXPOSED, m->time);
    else if (is_retired || (exposed && has_source && exposed_ms > EXPOSED_MS))
        change(m, FOLLOW_MARK_EXPOSED, NULL);
}

static void on_altered(cnk_sync *s) {
    if (s->task.error != 0)
        cnk_sync_give_up(s, "The copies' marks cannot be stored: %s", cnk_sync_failure(s));
    else
        s->round.after_marks(s);
}

void cnk_closed_update(cnk_sync *s, const cnk_sync_acl *acls, size_t count, cnk_sync_step *next) {
    cnk_sync_round *r = &s->round;
    cnk_alter_topic *altered = cnk_sync_array(s, r->topic_count, sizeof *altered);
    marking *m = altered ? cnk_sync_array(s, r->topic_count, sizeof *m) : NULL;
    if (m == NULL) return;

    const bool is_agreed = !has_earlier_mirror(s->link);
    s->op.alter = (cnk_alter_configs){.context = &s->context, .timeout_ms = CNK_SYNC_CALL_MS, .topics = altered};
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++, m++) {
        if (t->follows)
            decide(s, t, acls, count, m);
        else if (t->meta->settings.closed && cnk_compare_is_accepted(s->link, "open", t->meta->name))
            change(m, CNK_LINK_MARK_CLOSED, NULL);
        if (is_agreed && has(t, FOLLOW_MARK_UNPROVEN)) change(m, FOLLOW_MARK_UNPROVEN, NULL);
        if (m->count == 0) continue;

        altered[s->op.alter.topic_count++] = (cnk_alter_topic){.name = cnk_text_of(t->meta->name),
                                                               .settings = m->settings,
                                                               .changes = m->changes,
                                                               .setting_count = m->count,
                                                               .view_id = t->meta->id};
    }

    r->after_marks = next;
    if (s->op.alter.topic_count > 0)
        cnk_service_alter_configs(&s->task, &s->op.alter, cnk_sync_then(s, on_altered));
    else
        next(s);
}
