/* Compares the ACLs. A difference blocks a promotion if this cluster allows access that the source refuses, unless it
 * is a grant that was made here.
 *
 * Operators fence the source's clients with ACLs, which must not come here. So a fence never blocks, and neither does a
 * change while the promotion waits.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/closed.h"
#include "links/link/sync_acls.h"
#include "links/link/sync_round.h"
#include "replication/meta/acl_text.h"

enum { LIST_BYTES = 900 };

typedef struct both_sides {
    cnk_sync *sync;
    const cnk_meta_acls *ours;
    cnk_meta_acls *theirs;
    cnk_sync_acl *different; /* those that only one side has */
    size_t count;
    bool is_open; /* here, a resource without ACLs is open to all */
} both_sides;

typedef struct tally {
    size_t count, len;
    char list[LIST_BYTES];
} tally;

static cnk_difference_severity weakened(const cnk_sync *s) {
    return s->round.promotes && s->promotion.is_compared ? CNK_DIFFERENCE_LISTED : CNK_DIFFERENCE_BLOCKS;
}

/* Returns whether a resource is more open here, for want of this ACL, which has the resource's name. */
static bool lack_opens(const both_sides *b, const cnk_acl *acl) {
    const cnk_verdict verdict = cnk_meta_acls_ask(b->ours, acl);
    if (verdict == CNK_VERDICT_NONE) return b->is_open;
    if (acl->permission != CNK_PERMISSION_DENY || cnk_meta_acls_deny(b->ours, acl)) return false;
    if (verdict == CNK_VERDICT_ALLOWED || acl->right == CNK_RIGHT_ALL || cnk_text_is(acl->principal, "User:*"))
        return true;

    /* A grant may be for only some of the denied hosts. */
    for (size_t i = 0; i < b->ours->count; i++) {
        cnk_acl request = *acl;
        request.host = b->ours->at[i]->acl.host;
        if (cnk_sync_acls_overlap(&b->ours->at[i]->acl, acl) && cnk_meta_acls_deny(b->theirs, &request) &&
            cnk_meta_acls_ask(b->ours, &request) == CNK_VERDICT_ALLOWED)
            return true;
    }
    return false;
}

static bool opens(const both_sides *b, const cnk_sync_acl *a, const char *name) {
    cnk_acl request = a->acl;
    request.name = cnk_text_of(name);
    request.pattern = CNK_PATTERN_LITERAL;
    if (!a->is_here) return lack_opens(b, &request);

    return a->is_copied && a->acl.permission == CNK_PERMISSION_ALLOW &&
           cnk_meta_acls_ask(b->ours, &request) == CNK_VERDICT_ALLOWED &&
           cnk_meta_acls_ask(b->theirs, &request) != CNK_VERDICT_ALLOWED;
}

/* A fence denies WRITE, or deletes a producer's grants on a topic whose promotion has begun. */
static bool is_fence(const cnk_sync_acl *a) {
    const cnk_right right = a->acl.right;
    if (!a->is_here) return a->acl.permission == CNK_PERMISSION_DENY && right == CNK_RIGHT_WRITE;
    if (a->acl.resource != CNK_RESOURCE_TOPIC) return right == CNK_RIGHT_IDEMPOTENT_WRITE;

    return a->is_frozen && !cnk_sync_acl_is_pattern(&a->acl) &&
           (right == CNK_RIGHT_WRITE || right == CNK_RIGHT_CREATE || right == CNK_RIGHT_DESCRIBE);
}

static void add_to(tally *t, const cnk_acl *acl) {
    char buffer[CNK_ACL_TEXT_BYTES];
    const cnk_text text = cnk_meta_acl_text(acl, buffer);
    const char *comma = t->count++ > 0 ? ", " : "";
    if (t->len >= LIST_BYTES) return;

    t->len += (size_t)snprintf(t->list + t->len, LIST_BYTES - t->len, "%s'%.*s' on %s %.*s", comma, (int)text.len,
                               text.p, cnk_resource_name(acl->resource), (int)acl->name.len, acl->name.p);
    if (t->len >= LIST_BYTES) memcpy(t->list + LIST_BYTES - sizeof "...", "...", sizeof "...");
}

/* Names the gravest difference that opens a mirror or, for NULL, the cluster. Returns whether that is more than a fence. */
static bool compare_access(const both_sides *b, const cnk_sync_topic *mirror) {
    const char *topic = mirror ? mirror->meta->name : NULL;
    const char *name = topic ? topic : CNK_CLUSTER_NAME;
    const cnk_sync_acl *found = NULL;
    tally t = {0};

    for (const cnk_sync_acl *a = b->different; a < b->different + b->count && (!found || is_fence(found)); a++) {
        const bool covers = topic ? cnk_sync_acl_covers(&a->acl, topic) : a->acl.resource == CNK_RESOURCE_CLUSTER;
        const bool is_own_fence = a->is_frozen && is_fence(a) && !cnk_sync_acl_is_pattern(&a->acl);
        const bool is_kept = mirror && mirror->source_partitions == 0 && a->is_here;
        if (covers && !is_own_fence && !is_kept && opens(b, a, name)) found = a;
    }
    if (found == NULL) return false;

    const bool blocks = !is_fence(found) && (topic || b->sync->link->settings.sync_acls);
    add_to(&t, &found->acl);
    cnk_compare_add(b->sync, blocks ? weakened(b->sync) : CNK_DIFFERENCE_LISTED, topic ? "access" : "acls",
                    topic ? topic : "cluster", topic ? topic : "",
                    "The %s %s is open to more users here, since %s ACL %s.%s", cnk_resource_name(found->acl.resource),
                    name, found->is_here ? "the source has deleted the" : "it lacks the source's", t.list,
                    blocks ? " Make that change here too." : "");
    return blocks;
}

/* Returns a grant that was made here, and lets a user read the topic whom the source refuses. NULL: there is none. */
static const cnk_acl *local_reader(const both_sides *b, const char *topic) {
    for (const cnk_sync_acl *a = b->different; a < b->different + b->count; a++) {
        cnk_acl request = a->acl;
        if (!a->is_here || a->is_copied || request.permission != CNK_PERMISSION_ALLOW) continue;
        if ((request.right != CNK_RIGHT_READ && request.right != CNK_RIGHT_ALL) || !cnk_sync_acl_covers(&a->acl, topic))
            continue;

        request.name = cnk_text_of(topic);
        request.pattern = CNK_PATTERN_LITERAL;
        request.right = CNK_RIGHT_READ;
        const cnk_verdict there = cnk_meta_acls_ask(b->theirs, &request);
        const bool reads_there =
            there == CNK_VERDICT_ALLOWED || (there == CNK_VERDICT_NONE && b->sync->round.without_acls == CNK_SYNC_OPEN);
        if (!reads_there && cnk_meta_acls_ask(b->ours, &request) == CNK_VERDICT_ALLOWED) return &a->acl;
    }
    return NULL;
}

static void compare_without_acls(cnk_sync *s, const cnk_sync_topic *t) {
    const char *name = t->meta->name;
    const unsigned there = s->round.without_acls;
    if (t->source_partitions > 0 && there == CNK_SYNC_OPEN) return;

    cnk_compare_add(s,
                    t->source_partitions == 0  ? CNK_DIFFERENCE_NOTED
                    : there == CNK_SYNC_CLOSED ? weakened(s)
                                               : CNK_DIFFERENCE_LISTED,
                    "open", name, name,
                    "The topic %s has no ACL, so allow.everyone.if.no.acl.found opens it to all users here.%s", name,
                    there == CNK_SYNC_CLOSED    ? " The source refuses them."
                    : there == CNK_SYNC_UNKNOWN ? " The source does not tell its option."
                                                : "");
}

static void compare_topics(const both_sides *b) {
    cnk_sync *s = b->sync;
    for (cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
        const char *name = t->meta->name;
        const cnk_acl request = {
            .resource = CNK_RESOURCE_TOPIC, .name = cnk_text_of(name), .principal = {"", 0}, .host = {"", 0}};
        if (!t->follows || t->is_opened || t->meta->settings.closed || compare_access(b, t)) continue;

        const cnk_acl *grant = t->source_partitions > 0 ? local_reader(b, name) : NULL;
        if (grant)
            cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "open", name, name,
                            "A grant that was made here lets %.*s read %s, whom the source's ACLs refuse.",
                            (int)grant->principal.len, grant->principal.p, name);
        else if (b->is_open && cnk_meta_acls_ask(b->ours, &request) == CNK_VERDICT_NONE)
            compare_without_acls(s, t);
    }
}

/* Returns whether the ACL covers one of the round's following topics, or one of its promoted ones. */
static bool covers_any(const cnk_sync_round *r, const cnk_acl *acl, bool follows) {
    for (const cnk_sync_topic *t = r->topics; t < r->topics + r->topic_count; t++)
        if (t->follows == follows && cnk_sync_acl_covers(acl, t->meta->name)) return true;
    return false;
}

/* Returns whether the ACL names a mirror whose source topic is gone. */
static bool names_orphan(const cnk_sync_round *r, const cnk_acl *acl) {
    if (acl->resource != CNK_RESOURCE_TOPIC || cnk_sync_acl_is_pattern(acl)) return false;

    const cnk_sync_topic *t = cnk_map_get_bytes(&r->by_name, acl->name.p, acl->name.len);
    return t && t->follows && t->source_partitions == 0;
}

static void add_changes(cnk_sync *s, cnk_difference_severity severity, const char *subject, const char *lead,
                        const tally *missing, const tally *deleted) {
    if (missing->count + deleted->count == 0) return;

    cnk_compare_add(s, severity, "acls", subject, "", "%s that only one side has: %zu%s%s%s%s.", lead,
                    missing->count + deleted->count, deleted->count ? ". Here: " : "", deleted->list,
                    missing->count ? ". At the source: " : "", missing->list);
}

static void list_differences(const both_sides *b) {
    cnk_sync *s = b->sync;
    tally following[2] = {0}, promoted[2] = {0}, local = {0}, kept = {0};

    for (const cnk_sync_acl *a = b->different; a < b->different + b->count; a++) {
        const bool follows = a->acl.resource != CNK_RESOURCE_TOPIC || covers_any(&s->round, &a->acl, true);
        if (a->is_changed && a->is_here && names_orphan(&s->round, &a->acl))
            add_to(&kept, &a->acl);
        else if (follows && a->is_changed)
            add_to(&following[a->is_here], &a->acl);
        else if (follows && a->acl.permission == CNK_PERMISSION_ALLOW)
            add_to(&local, &a->acl);
        else if (a->is_changed && covers_any(&s->round, &a->acl, false))
            add_to(&promoted[a->is_here], &a->acl);
    }

    add_changes(s, CNK_DIFFERENCE_LISTED, "different", "ACLs", &following[false], &following[true]);
    add_changes(s, CNK_DIFFERENCE_NOTED, "promoted", "ACLs of promoted topics", &promoted[false], &promoted[true]);
    if (kept.count > 0)
        cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "acls", "kept", "",
                        "ACLs of copies whose topic is gone at the source: %zu. They stay with the copies: %s.",
                        kept.count, kept.list);
    if (local.count > 0)
        cnk_compare_add(s, CNK_DIFFERENCE_NOTED, "acls", "local", "",
                        "Grants that were made here, and that the source lacks: %zu. They stay: %s.", local.count,
                        local.list);
}

static int compare_lists(cnk_sync *s, const cnk_describe_acls_response *response, bool is_open) {
    both_sides b = {.sync = s, .ours = cnk_shard_image(s->link->shard)->acls, .is_open = is_open};
    size_t count = 0;
    b.different = cnk_sync_acls_list(s->link, response, &s->arena, &count);
    b.theirs = cnk_arena_alloc(&s->arena, sizeof *b.theirs + count * sizeof(cnk_meta_acl *));
    if (!b.different || !b.theirs) return CHRONIK_ENOMEM;

    b.theirs->count = 0;
    for (const cnk_sync_acl *a = b.different; a < b.different + count; a++) {
        if (a->is_here != a->is_at_source) b.different[b.count++] = *a;
        if (!a->is_at_source) continue;

        cnk_meta_acl *entry = cnk_arena_alloc(&s->arena, sizeof *entry);
        if (entry == NULL) return CHRONIK_ENOMEM;
        entry->acl = a->acl;
        b.theirs->at[b.theirs->count++] = entry;
    }
    cnk_meta_acls_sort(b.theirs);

    compare_topics(&b);
    compare_access(&b, NULL);
    list_differences(&b);
    return 0;
}

/* Each login here is a User, so a copied denial for a role or a group holds nobody back. */
static void compare_principals(cnk_sync *s) {
    const cnk_meta_acls *ours = s->round.image->acls;

    for (size_t i = 0; ours && i < ours->count; i++) {
        const cnk_acl *acl = &ours->at[i]->acl;
        if (acl->permission != CNK_PERMISSION_DENY || acl->right == CNK_RIGHT_WRITE) continue;
        if (cnk_sync_acl_is_for_user(acl)) continue;

        for (cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
            const char *name = t->meta->name;
            if (!t->follows || t->is_opened || !cnk_sync_acl_covers(acl, name)) continue;

            t->is_opened = true;
            cnk_compare_add(s, weakened(s), "access", name, name,
                            "The topic %s may be open to more users here, since its denial for %.*s matches no login. "
                            "Deny each of these users.",
                            name, (int)acl->principal.len, acl->principal.p);
        }
    }
}

static bool has_open_copy(const cnk_sync *s) {
    for (const cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++)
        if (t->follows && !t->meta->settings.closed) return true;
    return false;
}

static const char *why_closed(const cnk_sync *s, const cnk_sync_topic *t) {
    if (cnk_closed_needs_login(s->link)) return "the source needs a login, and clients here need none. To open it, set";
    if (t->source_partitions == 0) return "the source's ACLs no longer protect it. To let the rules here decide, set";
    return "the source's ACLs for it are not here. Add acls to the link's option sync. Or let the rules here decide, "
           "with";
}

static void list_closed(cnk_sync *s) {
    for (cnk_sync_topic *t = s->round.topics; t < s->round.topics + s->round.topic_count; t++) {
        const char *name = t->meta->name;
        if (!t->follows) continue;

        if (t->meta->settings.closed) {
            cnk_compare_add(s, t->source_partitions > 0 ? CNK_DIFFERENCE_PENDING : CNK_DIFFERENCE_LISTED, "closed",
                            name, name, "Only administrators may read the copy of %s, since %s accept=open:%s.", name,
                            why_closed(s, t), name);
        } else if (cnk_closed_needs_login(s->link)) {
            t->is_opened = true;
            cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "open", name, name,
                            "The source needs a login, but clients can read the copy of %s without one. See "
                            "chronik-security(7).",
                            name);
        }
    }
}

static void compare(cnk_sync *s, const cnk_describe_acls_response *response) {
    const cnk_authorizer *authorizer = s->link->broker_options->authorizer;
    const bool has_acls =
        response->resources.count > 0 || response->error_code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;

    if (has_acls) compare_principals(s);

    if (!(authorizer && authorizer->enforced) && !has_open_copy(s)) return;
    if ((has_acls || response->error_code == 0) && !(authorizer && authorizer->enforced))
        cnk_compare_add(s, has_acls ? weakened(s) : CNK_DIFFERENCE_LISTED, "acls", "unenforced", "",
                        "The source enforces ACLs, and this cluster does not, so every client may use the copies. Set "
                        "authorizer.class.name.");
    else if (response->error_code != 0)
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "acls", "unknown", "",
                        "The ACLs are not compared (%s). The link's login needs Describe on the source's cluster.",
                        cnk_kafka_error_name(response->error_code));
    else if (compare_lists(s, response, authorizer->open) != 0)
        s->comparison.draft.error = CHRONIK_ENOMEM;
}

static void on_described(cnk_sync *s) {
    const cnk_describe_acls_response *response = s->response;
    if (response)
        s->comparison.source_has_acls =
            response->error_code == 0 || response->error_code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    list_closed(s);

    if (s->task.error == CHRONIK_EUNSUPPORTEDVERSION) {
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "acls", "unknown", "", "The source cannot list its ACLs.");
    } else if (response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    } else if (response->error_code != CNK_KAFKA_SECURITY_DISABLED) {
        compare(s, response);
    }
    cnk_sync_continue(s);
}

void cnk_compare_acls(cnk_sync *s) {
    const cnk_describe_acls_request all = cnk_sync_acls_request();
    cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .version_min = 1},
                 &cnk_describe_acls_request_message, &all, on_described);
}
