/* Copies the source's ACLs, except those that a promotion has frozen. It takes them only from the cluster that
 * the oldest mirror came from (L26).
 *
 * The link removes only the ACLs that it has added. Its option `copied.acls` lists them, by a hash of eight characters each.
 *
 * Write order: the list, with the old and the new ones → the ACLs. The next round takes the removed ones off the list.
 * So after a crash the list may have too many, which are not here, and never too few.
 *
 * Owner: shard 0. */
#include "links/link/sync_acls.h"

#include <stdlib.h>

#include "links/link/closed.h"
#include "links/link/follow_mark.h"
#include "links/link/frozen_acls.h"
#include "links/link/kept_acls.h"
#include "links/link/sync_round.h"
#include "platform/base/assert.h"
#include "platform/base/siphash.h"

enum { TAG_BYTES = CNK_SYNC_TAG_BYTES, COPIED_MAX = CNK_SYNC_COPIED_MAX, TEXT_BYTES_MAX = 1024 };

int cnk_sync_acl_by_tag(const void *a, const void *b) { return memcmp(a, b, TAG_BYTES); }

bool cnk_sync_acl_tag(const cnk_acl *acl, char ret_tag[TAG_BYTES]) {
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    uint8_t bytes[4 * TEXT_BYTES_MAX];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_acl_write(acl, false, &w);
    cnk_reader r = cnk_reader_of(bytes, w.len);
    if (w.error != 0 || cnk_meta_acl_read(&r, &(cnk_acl){0}, &(bool){false}) != 0) return false;
    const uint64_t hash = cnk_siphash_of((const uint64_t[2]){0, 0}, bytes, w.len).part[0];
    for (int i = 0; i < TAG_BYTES; i++) ret_tag[i] = digits[hash >> 6 * i & 63];
    return true;
}

static void fail(cnk_sync *s, const char *why) {
    cnk_link_duty_note(s->duty, "acls", "The ACLs are not copied: %s", why);
    cnk_sync_continue(s);
}

static void on_altered(cnk_sync *s) {
    const cnk_alter_acls *op = &s->round.acls;
    size_t gone = 0;
    if (s->task.error != 0) {
        fail(s, cnk_sync_failure(s));
        return;
    }
    for (size_t i = 0; i < op->count; i++) gone += op->gone[i];
    cnk_link_log(s->link, false, "the source's ACLs are copied: %zu added, %zu removed", op->count - gone, gone);
    cnk_sync_continue(s);
}

static void on_listed(cnk_sync *s) {
    if (s->task.error != 0)
        fail(s, cnk_sync_failure(s));
    else if (s->round.acls.count == 0)
        cnk_sync_continue(s);
    else
        cnk_service_alter_acls(&s->task, &s->round.acls, cnk_sync_then(s, on_altered));
}

bool cnk_sync_acl_is_for_user(const cnk_acl *acl) {
    static const char user[] = "User:";
    return acl->principal.len >= strlen(user) && memcmp(acl->principal.p, user, strlen(user)) == 0;
}

static bool covers_name(const cnk_acl *acl, cnk_text name) {
    if (acl->pattern != CNK_PATTERN_PREFIXED) return cnk_text_is(acl->name, "*") || cnk_text_equal(acl->name, name);
    return name.len >= acl->name.len && memcmp(name.p, acl->name.p, acl->name.len) == 0;
}

bool cnk_sync_acl_covers(const cnk_acl *acl, const char *topic) {
    return acl->resource == CNK_RESOURCE_TOPIC && covers_name(acl, cnk_text_of(topic));
}

bool cnk_sync_acls_overlap(const cnk_acl *a, const cnk_acl *b) {
    if (a->right != b->right && a->right != CNK_RIGHT_ALL && b->right != CNK_RIGHT_ALL) return false;
    if (a->resource != b->resource || !(covers_name(a, b->name) || covers_name(b, a->name))) return false;
    return cnk_text_equal(a->principal, b->principal) || cnk_text_is(a->principal, "User:*") ||
           cnk_text_is(b->principal, "User:*");
}

/* If the list has no room for the new ACLs, this round only removes. */
static void reconcile(cnk_sync *s, const cnk_sync_acl *all, size_t count) {
    char *list = cnk_sync_array(s, count + 1, TAG_BYTES);
    cnk_acl *acls = list ? cnk_sync_array(s, count, sizeof *acls) : NULL;
    bool *gone = acls ? cnk_sync_array(s, count, sizeof *gone) : NULL;
    size_t listed = 0, changes = 0, lacking = 0;
    if (gone == NULL) return;

    for (const cnk_sync_acl *a = all; a < all + count; a++) {
        const bool is_due = a->is_changed && !a->is_frozen;
        lacking += is_due && !a->is_here;
        if (!a->is_copied) continue;

        memcpy(list + TAG_BYTES * listed++, a->tag, TAG_BYTES);
        if (!is_due) continue;
        gone[changes] = true;
        acls[changes++] = a->acl;
    }

    const bool has_room = listed + lacking <= COPIED_MAX;
    if (!has_room)
        cnk_link_duty_note(s->duty, "acls",
                           "New ACLs are not copied, since a link copies at most %d. Create them here.", COPIED_MAX);
    for (size_t i = 0; has_room && i < count; i++) {
        if (all[i].is_here || all[i].is_frozen) continue;
        memcpy(list + TAG_BYTES * listed++, all[i].tag, TAG_BYTES);
        acls[changes++] = all[i].acl;
    }

    qsort(list, listed, TAG_BYTES, cnk_sync_acl_by_tag);
    s->round.acls = (cnk_alter_acls){.timeout_ms = CNK_SYNC_CALL_MS, .acls = acls, .gone = gone, .count = changes};
    if (strcmp(list, s->link->settings.copied_acls) == 0)
        on_listed(s);
    else
        cnk_sync_store(s, "copied.acls", list, on_listed);
}

static size_t count_acls(const cnk_describe_acls_response *response) {
    size_t all = 0;
    for (int32_t i = 0; i < response->resources.count; i++) all += (size_t)response->resources.items[i].acls.count;
    return all;
}

/* Fills `theirs` with the ACLs that can be stored here, and returns their number. */
static size_t read_acls(const cnk_describe_acls_response *response, cnk_sync_acl *theirs) {
    size_t count = 0;
    for (int32_t i = 0; i < response->resources.count; i++) {
        const cnk_describe_acls_response_describe_acls_resource *of = &response->resources.items[i];
        for (int32_t j = 0; j < of->acls.count; j++) {
            const cnk_describe_acls_response_acl_description *a = &of->acls.items[j];
            theirs[count] = (cnk_sync_acl){.acl = {.resource = (uint8_t)of->resource_type,
                                                   .pattern = (uint8_t)of->pattern_type,
                                                   .right = (uint8_t)a->operation,
                                                   .permission = (uint8_t)a->permission_type,
                                                   .name = cnk_sync_text(of->resource_name),
                                                   .principal = cnk_sync_text(a->principal),
                                                   .host = cnk_sync_text(a->host)},
                                           .is_at_source = true};
            if (cnk_sync_acl_tag(&theirs[count].acl, theirs[count].tag)) count++;
        }
    }
    return count;
}

cnk_sync_acl *cnk_sync_acls_list(const cnk_link *link, const cnk_describe_acls_response *response, cnk_arena *arena,
                                 size_t *ret_count) {
    const cnk_meta_acls *ours = cnk_shard_image(link->shard)->acls;
    const char *copied = link->settings.copied_acls;
    const size_t copied_count = strlen(copied) / TAG_BYTES;
    cnk_sync_acl *all = cnk_arena_alloc(arena, (count_acls(response) + (ours ? ours->count : 0) + 1) * sizeof *all);
    if (all == NULL) return NULL;

    size_t count = read_acls(response, all), distinct = 0;
    for (size_t i = 0; ours && i < ours->count; i++) {
        all[count] = (cnk_sync_acl){.acl = ours->at[i]->acl, .is_here = true};
        if (cnk_sync_acl_tag(&all[count].acl, all[count].tag)) count++;
    }
    qsort(all, count, sizeof *all, cnk_sync_acl_by_tag);

    for (size_t i = 0; i < count; i++) {
        if (distinct == 0 || cnk_sync_acl_by_tag(&all[i], &all[distinct - 1]) != 0) all[distinct++] = all[i];

        cnk_sync_acl *a = &all[distinct - 1];
        a->is_here |= all[i].is_here;
        a->is_at_source |= all[i].is_at_source;
        a->is_copied = a->is_here && bsearch(a->tag, copied, copied_count, TAG_BYTES, cnk_sync_acl_by_tag);
        a->is_changed = !a->is_here || (a->is_copied && !a->is_at_source);
    }

    cnk_frozen_acls_mark(link, all, distinct);
    *ret_count = distinct;
    return all;
}

static bool is_outdated(const cnk_sync *s) {
    return !s->link->settings.sync_acls || s->round.image->acls != cnk_shard_image(s->link->shard)->acls ||
           cnk_sync_now_ms(s) < s->acls_paused_until_ms;
}

/* Returns NULL if the round copies no ACLs. */
static cnk_sync_acl *list_changes(cnk_sync *s, size_t *ret_count) {
    if (s->round.source_acls == NULL || is_outdated(s) || !s->round.source_has_topics) return NULL;

    cnk_sync_acl *all = cnk_sync_acls_list(s->link, s->round.source_acls, &s->arena, ret_count);
    if (all == NULL) cnk_link_duty_note(s->duty, "acls", "The ACLs are not copied: memory is short.");
    return all;
}

static void take_acls(cnk_sync *s) {
    size_t count = 0;
    cnk_sync_acl *all = list_changes(s, &count);
    if (all == NULL) {
        cnk_sync_continue(s);
        return;
    }

    all = cnk_kept_acls_hold_back(s, all, &count);
    if (all == NULL) {
        fail(s, "memory is short.");
        return;
    }

    size_t left_out = count_acls(s->round.source_acls);
    for (size_t i = 0; i < count; i++) left_out -= all[i].is_at_source;
    if (left_out > 0)
        cnk_link_duty_note(s->duty, "acls",
                           "%zu of the source's ACLs are left out: they are too long, repeated, or of an unknown kind.",
                           left_out);
    reconcile(s, all, count);
}

static bool may_change(cnk_sync *s) {
    size_t count = 0;
    const cnk_sync_acl *all = cnk_sync_acls_list(s->link, s->round.source_acls, &s->arena, &count);

    for (size_t i = 0; i < count; i++)
        if (all[i].is_changed && !all[i].is_frozen) return true;
    return all == NULL;
}

/* kept_acls.c and closed.c need a list of topics that is newer than the list of ACLs. */
static void keep_acls(cnk_sync *s) {
    cnk_sync_round *r = &s->round;
    CNK_ASSERT(r->kept_acls == NULL);

    r->source_acls = s->response;
    r->kept_acls = s->kept;
    s->response = s->kept = NULL;

    if (may_change(s))
        cnk_sync_read_topics(s);
    else
        cnk_sync_continue(s);
}

/* Returns whether another cluster responds than the one that the oldest mirror came from, and reports that. Later mirrors
 * do not count, since the link also mirrors the new topics of a wrong cluster. */
static bool note_other_cluster(cnk_sync *s) {
    const cnk_meta_topic *oldest = NULL;
    for (const cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++)
        if (t->follows && (!oldest || t->meta->partitions[0].stream < oldest->partitions[0].stream)) oldest = t->meta;
    if (oldest == NULL || cnk_follow_mark_is_cluster(oldest, s->link->client)) return false;

    cnk_link_duty_note(
        s->duty, "acls",
        "The ACLs are not copied: %s was copied from another cluster than the one that responds. Correct "
        "bootstrap.servers, or promote the earlier cluster's copies by force, or delete them.",
        oldest->name);
    return true;
}

static void on_described(cnk_sync *s) {
    const cnk_describe_acls_response *response = s->response;
    if (is_outdated(s) || note_other_cluster(s))
        cnk_sync_continue(s);
    else if (response == NULL)
        fail(s, s->why);
    else if (response->error_code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        fail(s, "the link's login needs Describe on the source's cluster.");
    else if (response->error_code == CNK_KAFKA_SECURITY_DISABLED)
        fail(s, "the source has no authorizer. Take acls out of the link's option sync.");
    else if (response->error_code != 0)
        fail(s, cnk_kafka_error_name(response->error_code));
    else
        keep_acls(s);
}

cnk_describe_acls_request cnk_sync_acls_request(void) {
    return (cnk_describe_acls_request){.resource_type_filter = CNK_RESOURCE_ANY,
                                       .resource_name_filter = CNK_KAFKA_STRING_NULL,
                                       .pattern_type_filter = CNK_PATTERN_ANY,
                                       .principal_filter = CNK_KAFKA_STRING_NULL,
                                       .host_filter = CNK_KAFKA_STRING_NULL,
                                       .operation = CNK_RIGHT_ANY,
                                       .permission_type = CNK_PERMISSION_ANY};
}

/* Each login here is a User, so an ACL for another type of principal applies to nobody. A denial is named first. */
static void note_foreign_principals(cnk_sync *s) {
    const cnk_meta_acls *ours = s->round.image->acls;
    const char *copied = s->link->settings.copied_acls;
    const size_t copied_count = strlen(copied) / TAG_BYTES;
    const cnk_acl *named = NULL;
    size_t count = 0;
    char tag[TAG_BYTES];

    for (size_t i = 0; ours && i < ours->count; i++) {
        const cnk_acl *acl = &ours->at[i]->acl;
        if (cnk_sync_acl_is_for_user(acl)) continue;
        if (!cnk_sync_acl_tag(acl, tag) || !bsearch(tag, copied, copied_count, TAG_BYTES, cnk_sync_acl_by_tag))
            continue;

        count++;
        if (!named || acl->permission == CNK_PERMISSION_DENY) named = acl;
    }

    if (named)
        cnk_link_duty_note(s->duty, "principals",
                           "Copied ACLs without effect, since no login here has their principal: %zu. Create them for "
                           "each user. One %s %.*s the right %s on %.*s.",
                           count, named->permission == CNK_PERMISSION_DENY ? "denies" : "gives",
                           (int)named->principal.len, named->principal.p, cnk_right_name(named->right),
                           (int)named->name.len, named->name.p);
}

static void note_unfinished_promotion(cnk_sync *s) {
    for (const cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
        if (!t->follows || t->ordered || !cnk_link_matches(s->link->settings.promoting, t->meta->name)) continue;

        cnk_link_duty_note(s->duty, "acls",
                           "The ACLs of %s are not copied: a promotion was ordered. Repeat it. To abandon it, let the "
                           "source's producers write again, and take its topics out of the link's option promoting.",
                           t->meta->name);
        return;
    }
}

void cnk_sync_read_acls(cnk_sync *s) {
    const cnk_describe_acls_request all = cnk_sync_acls_request();
    note_foreign_principals(s);
    if (s->link->settings.sync_acls) note_unfinished_promotion(s);

    if (!s->link->settings.sync_acls || !(s->round.follows || s->link->awaits_acls) || note_other_cluster(s))
        cnk_sync_continue(s);
    else if (!s->round.source_has_topics)
        fail(s, "the cluster that answers has none of the followed topics, as after a loss of its data. If that is "
                "intended, add acls:source to the link's option accept.");
    else
        cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .version_min = 1},
                     &cnk_describe_acls_request_message, &all, on_described);
}

void cnk_sync_copy_acls(cnk_sync *s) {
    size_t count = 0;
    const cnk_sync_acl *all = list_changes(s, &count);
    cnk_closed_update(s, all, count, take_acls);
}
