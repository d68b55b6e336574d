/* Compares the ACLs. A difference blocks a promotion if this cluster allows access that the source refuses.
 *
 * Operators stop the source's clients with ACLs, which must not come here. So a denial of WRITE never blocks, and neither
 * does a change while the promotion waits.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "broker/shard/rights.h"
#include "links/link/sync_acls.h"
#include "links/link/sync_round.h"
#include "replication/meta/acl_text.h"

typedef struct tally {
    cnk_sync *sync;
    const cnk_authorizer *authorizer;
    size_t count; /* of the ACLs that differ */
    char example[2 * CNK_ACL_TEXT_BYTES];
} tally;

static cnk_difference_severity weakened(const cnk_sync *s) {
    return s->round.promotes && s->promotion.is_compared ? CNK_DIFFERENCE_LISTED : CNK_DIFFERENCE_BLOCKS;
}

/* Returns whether a resource is more open here, for want of this ACL. */
static bool opens(const tally *t, cnk_acl acl, cnk_text resource) {
    const cnk_meta_acls *ours = t->sync->link->shard->image->acls;
    acl.name = resource;
    const cnk_verdict verdict = cnk_meta_acls_ask(ours, &acl);

    if (acl.permission == CNK_PERMISSION_DENY && acl.right == CNK_RIGHT_WRITE) return false;
    if (verdict == CNK_VERDICT_NONE) return t->authorizer->open;
    if (acl.permission != CNK_PERMISSION_DENY || cnk_meta_acls_deny(ours, &acl)) return false;
    return verdict == CNK_VERDICT_ALLOWED || acl.right == CNK_RIGHT_ALL || cnk_text_is(acl.principal, "User:*");
}

static bool note_acl(const void *arg, const cnk_acl *acl) {
    tally *t = *(tally *const *)arg;
    cnk_sync *s = t->sync;
    char buffer[CNK_ACL_TEXT_BYTES];
    const cnk_text text = cnk_meta_acl_text(acl, buffer);
    bool matters = acl->resource != CNK_RESOURCE_TOPIC;

    for (cnk_sync_topic *topic = s->round.topics; topic < s->round.topics + s->round.topic_count; topic++) {
        const char *name = topic->meta->name;
        if (!topic->follows || !cnk_sync_acl_covers(acl, name)) continue;

        matters = true;
        if (topic->is_opened || !opens(t, *acl, cnk_text_of(name))) continue;

        topic->is_opened = true;
        cnk_compare_add(s, weakened(s), "access", name, name,
                        "The topic %s is open to more users here, since it lacks the source's ACL '%.*s'.", name,
                        (int)text.len, text.p);
    }

    if (matters && t->count++ == 0)
        snprintf(t->example, sizeof t->example, "'%.*s' on %.*s", (int)text.len, text.p,
                 acl->name.len < CNK_TOPIC_NAME_MAX ? (int)acl->name.len : CNK_TOPIC_NAME_MAX, acl->name.p);
    return false;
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

static void compare(cnk_sync *s, const cnk_describe_acls_response *response) {
    tally t = {.sync = s, .authorizer = s->link->shard->broker->options.authorizer}, *const arg = &t;
    const bool has_acls =
        response->resources.count > 0 || response->error_code == CNK_KAFKA_CLUSTER_AUTHORIZATION_FAILED;

    if (has_acls && !(t.authorizer && t.authorizer->enforced))
        cnk_compare_add(s, weakened(s), "acls", "unenforced", "",
                        "The source enforces ACLs, and this cluster does not, so every client may use the copies. Set "
                        "authorizer.class.name.");
    else if (response->error_code != 0)
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "acls", "unknown", "",
                        "The ACLs are not compared (%s). The link's login needs Describe on the source's cluster.",
                        cnk_kafka_error_name(response->error_code));
    else if (has_acls && cnk_sync_acls_differ(s->link, response, note_acl, &arg) < 0)
        s->comparison.draft.error = CHRONIK_ENOMEM;

    if (has_acls) compare_principals(s);
    if (t.count > 0)
        cnk_compare_add(s, CNK_DIFFERENCE_LISTED, "acls", "different", "",
                        "ACLs that only one side has: %zu, such as %s.", t.count, t.example);
}

static void on_described(cnk_sync *s) {
    const cnk_describe_acls_response *response = s->response;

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
