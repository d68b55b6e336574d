/* See rights.h. All rights are asked here; what ACLs say is in meta/acls.c. */
#include "broker/shard/rights.h"

#include <string.h>

#include "broker/shard/op_peers.h"
#include "broker/shard/op_shard.h"
#include "broker/shard/shard.h"
#include "broker/shard/standing.h"
#include "replication/cluster/guards.h"
#include "replication/meta/letter_sources.h"
#include "replication/meta/machine_topic.h"
#include "replication/meta/schedule_topic.h"
#include "replication/meta/users.h"

_Static_assert(CNK_RIGHT_COUNT <= 16, "a bit for each");

bool cnk_shard_super_user_next(const char **list, cnk_text *ret) {
    if (!*list) return false;
    *list += strspn(*list, "; ");
    *ret = (cnk_text){*list, strcspn(*list, ";")};
    *list += ret->len;
    while (ret->len > 0 && ret->p[ret->len - 1] == ' ') ret->len--;
    return ret->len > 0;
}

bool cnk_shard_is_super_user(const cnk_authorizer *authorizer, cnk_text principal) {
    cnk_text named;
    for (const char *list = authorizer->super_users; cnk_shard_super_user_next(&list, &named);)
        if (cnk_text_equal(named, principal)) return true;
    return cnk_text_is(principal, CNK_TOOL_PRINCIPAL);
}

void cnk_shard_asker_init(cnk_asker *asker, const cnk_authorizer *authorizer, const cnk_shard *shard,
                          cnk_text principal, cnk_text host) {
    *asker = (cnk_asker){.authorizer = authorizer, .shard = shard, .principal = principal, .host = host};
    asker->super = !authorizer->enforced || cnk_shard_is_super_user(authorizer, principal);
    asker->open = authorizer->open;
}

/* ---- restricted users ------------------------------------------------------------------------------------------- */

#define BIT(right) (1u << CNK_RIGHT_##right)
#define DESCRIBES (BIT(DESCRIBE) | BIT(DESCRIBE_CONFIGS))
#define OF_OWNER (BIT(DELETE) | BIT(ALTER) | BIT(ALTER_CONFIGS))

/* The rights that a restricted user has to every resource of a kind. */
static const unsigned common_rights[CNK_RESOURCE_COUNT] = {
    [CNK_RESOURCE_TOPIC] = DESCRIBES | BIT(READ) | BIT(WRITE) | BIT(CREATE),
    [CNK_RESOURCE_GROUP] = DESCRIBES | BIT(READ) | OF_OWNER, /* the coordinator refuses the groups of others */
    [CNK_RESOURCE_CLUSTER] = DESCRIBES | BIT(IDEMPOTENT_WRITE),
    [CNK_RESOURCE_TXN_ID] = DESCRIBES | BIT(WRITE),
};

bool cnk_shard_is_exempt(const cnk_shard *shard, cnk_text principal) {
    const cnk_authorizer *own = shard->broker->options.authorizer;
    return !own || !own->restricts || cnk_shard_checks_acls(shard) || cnk_shard_is_super_user(own, principal) ||
           cnk_users_find(own->configured, cnk_user_of(principal), CNK_PLAIN);
}

bool cnk_shard_restricts(const cnk_shard *shard, cnk_text principal) {
    const cnk_text user = cnk_user_of(principal);
    return user.len < principal.len && cnk_meta_user_is_restricted(cnk_shard_image(shard), user) &&
           !cnk_shard_is_exempt(shard, principal);
}

bool cnk_shard_is_restricted(const cnk_context *context) {
    return context && context->asker && cnk_shard_restricts(context->asker->shard, context->asker->principal);
}

bool cnk_shard_owns(uint64_t tenant, const cnk_meta_topic *topic) {
    return tenant != 0 && topic->partitions[0].maker == tenant;
}

const char *cnk_shard_why_refused(const cnk_context *context, const char *otherwise) {
    return cnk_shard_is_restricted(context) ? CNK_RESTRICTED_REFUSAL : otherwise;
}

/* The creator of such a topic would own it, and a record in the registry's topic can delete any schema. */
static bool changes_brokers_topic(cnk_right right, cnk_text name) {
    if (right != CNK_RIGHT_CREATE && right != CNK_RIGHT_WRITE) return false;
    return cnk_text_is(name, "_schemas") ||
           (right == CNK_RIGHT_CREATE && cnk_coord_topic_is_internal(name.p, name.len));
}

/* Decides where no ACLs apply. `topic` NULL: the one that has the name. A missing topic is reported as missing. If this node has only not
 * heard of it yet, the metadata's leader checks its owner (admin/owners.h). */
static bool may_without_acls(const cnk_asker *asker, cnk_right right, cnk_resource resource, cnk_text name,
                             const cnk_meta_topic *topic) {
    const bool is_topic = resource == CNK_RESOURCE_TOPIC;
    if (common_rights[resource] & 1u << right && !(is_topic && changes_brokers_topic(right, name))) return true;
    if (!cnk_shard_restricts(asker->shard, asker->principal)) return true;
    if (!is_topic || !(OF_OWNER & 1u << right)) return false;

    if (!topic) topic = cnk_meta_topic_any(cnk_shard_image(asker->shard), name.p, name.len);
    return !topic || cnk_shard_owns(cnk_tenant_of(asker->principal, NULL), topic);
}

/* ---- questions -------------------------------------------------------------------------------------------------- */

static cnk_acl question(const cnk_asker *asker, cnk_right right, cnk_resource resource, cnk_text name) {
    return (cnk_acl){.resource = (uint8_t)resource,
                     .right = (uint8_t)right,
                     .name = name,
                     .principal = asker->principal,
                     .host = asker->host};
}

static bool ask(const cnk_asker *asker, bool open, cnk_right right, cnk_resource resource, cnk_text name) {
    const cnk_acl who = question(asker, right, resource, name);
    const cnk_verdict verdict = cnk_meta_acls_ask(cnk_shard_image(asker->shard)->acls, &who);
    return verdict == CNK_VERDICT_ALLOWED || (verdict == CNK_VERDICT_NONE && open);
}

bool cnk_shard_has_closed_topics(const cnk_shard *shard) { return cnk_shard_image(shard)->closed_count > 0; }

bool cnk_shard_is_administrator(const cnk_context *context) {
    const cnk_asker *asker = context ? context->asker : NULL;
    return !asker || cnk_shard_is_super_user(asker->authorizer, asker->principal);
}

static bool is_closed_to(const cnk_asker *asker, cnk_text name) {
    const cnk_meta_image *image = cnk_shard_image(asker->shard);
    const cnk_meta_topic *topic = image->closed_count ? cnk_meta_topic_any(image, name.p, name.len) : NULL;
    return topic && topic->settings.closed && !cnk_shard_is_super_user(asker->authorizer, asker->principal);
}

static bool may_read_sources(const cnk_asker *asker, bool open, const cnk_meta_topic *topic) {
    for (size_t i = 0; i < topic->config_count; i++) {
        const char *source = cnk_meta_letter_source(topic->configs[i].name);
        if (source && !ask(asker, open, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, cnk_text_of(source))) return false;
    }
    return true;
}

/* The owner lends its own rights to the writers who have none to the target. */
static bool owner_may_move(const cnk_asker *asker, const cnk_meta_topic *topic, cnk_text target) {
    const char *text = cnk_meta_topic_config(topic, CNK_SCHEDULE_OWNER), *blank = text ? strchr(text, ' ') : NULL;
    if (!blank) return true;

    cnk_asker owner;
    cnk_shard_asker_init(&owner, asker->authorizer, asker->shard, cnk_text_of(blank + 1),
                         (cnk_text){text, (size_t)(blank - text)});
    const cnk_standing standing = cnk_shard_standing(&owner);
    return standing.super ||
           (ask(&owner, standing.open, CNK_RIGHT_READ, CNK_RESOURCE_TOPIC, cnk_text_of(topic->name)) &&
            ask(&owner, standing.open, CNK_RIGHT_WRITE, CNK_RESOURCE_TOPIC, target));
}

/* A scheduling topic holds its target's future records (Y10). A star or a prefix may cover it without anybody's intent. */
static const char *target_refusal(const cnk_asker *asker, bool open, cnk_right right, const cnk_meta_topic *topic) {
    const cnk_text target = cnk_meta_schedule_target_name(topic);
    const bool is_closed = right == CNK_RIGHT_READ && is_closed_to(asker, target);
    if (!is_closed && ask(asker, open, right, CNK_RESOURCE_TOPIC, target)) return NULL;

    const cnk_meta_acls *acls = cnk_shard_image(asker->shard)->acls;
    const cnk_acl of_target = question(asker, right, CNK_RESOURCE_TOPIC, target);
    if (cnk_meta_acls_deny(acls, &of_target)) return "an ACL denies it on the target of this scheduling topic";

    const cnk_acl who = question(asker, right, CNK_RESOURCE_TOPIC, cnk_text_of(topic->name));
    if (!cnk_meta_acls_name(acls, &who))
        return "a scheduling topic needs the same permission on its target, or an ACL with its own whole name";
    if (right == CNK_RIGHT_WRITE && !owner_may_move(asker, topic, target))
        return "neither this user nor the owner of the scheduling topic may move records to its target. To become the "
               "owner, set " CNK_SCHEDULE_TARGET " again";
    return NULL;
}

const char *cnk_shard_why_target_refuses(const cnk_asker *asker, cnk_right right, cnk_text name) {
    const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(asker->shard), name.p, name.len);
    return topic && topic->settings.schedules ? target_refusal(asker, cnk_shard_standing(asker).open, right, topic)
                                              : NULL;
}

cnk_text cnk_shard_refuser(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name) {
    const cnk_asker *asker = context ? context->asker : NULL;
    if (!asker || resource != CNK_RESOURCE_TOPIC) return name;

    const cnk_meta_topic *topic = cnk_meta_topic_any(cnk_shard_image(asker->shard), name.p, name.len);
    if (!topic || !topic->settings.schedules) return name;

    const cnk_standing standing = cnk_shard_standing(asker);
    const bool is_target = !standing.super && ask(asker, standing.open, right, resource, name) &&
                           target_refusal(asker, standing.open, right, topic);
    return is_target ? cnk_meta_schedule_target_name(topic) : name;
}

static bool decide_by_acls(const cnk_asker *asker, bool open, cnk_right right, cnk_resource resource, cnk_text name,
                           const cnk_meta_topic *topic) {
    if (!ask(asker, open, right, resource, name)) return false;
    if (resource != CNK_RESOURCE_TOPIC) return true;

    if (!topic) topic = cnk_meta_topic_any(cnk_shard_image(asker->shard), name.p, name.len);
    if (topic && topic->settings.schedules && target_refusal(asker, open, right, topic)) return false;
    return !topic || right != CNK_RIGHT_READ || may_read_sources(asker, open, topic);
}

static bool decide(const cnk_asker *asker, cnk_right right, cnk_resource resource, cnk_text name,
                   const cnk_meta_topic *topic) {
    if (right == CNK_RIGHT_READ && resource == CNK_RESOURCE_TOPIC && is_closed_to(asker, name)) return false;

    const cnk_standing standing = cnk_shard_standing(asker);
    return standing.super ? may_without_acls(asker, right, resource, name, topic)
                          : decide_by_acls(asker, standing.open, right, resource, name, topic);
}

bool cnk_shard_may_use(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name) {
    return !context || !context->asker || decide(context->asker, right, resource, name, NULL);
}

/* Kafka first asks for a name that no resource has, so that it finds out what holds for all. */
bool cnk_shard_may_use_any(const cnk_context *context, cnk_right right, cnk_resource resource) {
    const cnk_text some = {"hardcode", 8};
    if (cnk_shard_may_use(context, right, resource, some)) return true;
    const cnk_acl who = question(context->asker, right, resource, some);
    return cnk_meta_acls_ask_any(cnk_shard_image(context->asker->shard)->acls, &who);
}

bool cnk_shard_may_create_topic(const cnk_context *context, cnk_text name) {
    return cnk_shard_may_use(context, CNK_RIGHT_CREATE, CNK_RESOURCE_CLUSTER, cnk_text_of(CNK_CLUSTER_NAME)) ||
           cnk_shard_may_use(context, CNK_RIGHT_CREATE, CNK_RESOURCE_TOPIC, name);
}

bool cnk_shard_is_denied(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name) {
    if (cnk_shard_may_use(context, right, resource, name)) return false;

    const cnk_acl who = question(context->asker, right, resource, name);
    return cnk_meta_acls_deny(cnk_shard_image(context->asker->shard)->acls, &who);
}

bool cnk_shard_is_multi_tenant(const cnk_shard *shard) {
    const cnk_authorizer *own = shard->broker->options.authorizer;
    const struct cnk_cluster *cluster = cnk_shard_cluster(shard);
    const cnk_meta_nodes *all = shard->image->nodes;
    if (own && own->multi_tenant) return true;

    for (size_t i = 0; cluster && all && i < all->count; i++)
        if (cnk_cluster_guards(cluster, all->at[i].who.node)->multi_tenant) return true;
    return false;
}

bool cnk_shard_is_confined(const cnk_context *context) {
    const cnk_asker *asker = context ? context->asker : NULL;
    return asker && !cnk_shard_standing(asker).super && cnk_shard_is_multi_tenant(asker->shard);
}

/* A context is ":.NAME:". The default one has no name, and may stand before another. */
static cnk_text without_context(cnk_text subject) {
    while (subject.len > 2 && memcmp(subject.p, ":.", 2) == 0) {
        const char *colon = memchr(subject.p + 2, ':', subject.len - 2);
        if (!colon) break;

        const size_t len = (size_t)(colon + 1 - subject.p);
        subject = (cnk_text){subject.p + len, subject.len - len};
        if (len > strlen(":.:")) break;
    }
    return subject;
}

cnk_text cnk_shard_topic_of_subject(cnk_text subject) {
    static const char *const suffixes[] = {"-key", "-value"};
    const cnk_text name = without_context(subject);

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        const size_t len = strlen(suffixes[i]);
        if (name.len > len && memcmp(name.p + name.len - len, suffixes[i], len) == 0)
            return (cnk_text){name.p, name.len - len};
    }
    return name;
}

/* A borrowed standing changes without the metadata, so its verdicts are not cached. */
static bool may_topic(cnk_asker *asker, cnk_right right, const cnk_meta_topic *topic) {
    if (asker->super)
        return asker->authorizer->enforced ||
               decide(asker, right, CNK_RESOURCE_TOPIC, (cnk_text){topic->name, topic->name_len}, topic);

    const uint64_t version = cnk_shard_image(asker->shard)->version;
    const size_t at = (uintptr_t)topic / sizeof *topic % CNK_ASKER_TOPICS;
    const uint16_t bit = (uint16_t)(1u << right);
    if (asker->version != version) {
        memset(asker->known, 0, sizeof asker->known);
        asker->version = version;
    }
    if (asker->known[at].topic != topic) {
        asker->known[at].topic = topic;
        asker->known[at].asked = asker->known[at].allowed = 0;
    }
    if (!(asker->known[at].asked & bit)) {
        asker->known[at].asked |= bit;
        if (decide_by_acls(asker, asker->open, right, CNK_RESOURCE_TOPIC, (cnk_text){topic->name, topic->name_len},
                           topic))
            asker->known[at].allowed |= bit;
    }
    return asker->known[at].allowed & bit;
}

/* Internal topics belong to coordinators and state machines: clients read them. */
int cnk_shard_may(const cnk_context *context, cnk_right right, const cnk_meta_topic *topic) {
    cnk_asker *asker = context ? context->asker : NULL;
    if (asker && !may_topic(asker, right, topic)) return CHRONIK_ETOPICAUTH;
    if (topic->settings.closed && right == CNK_RIGHT_READ && !cnk_shard_is_administrator(context))
        return CHRONIK_ETOPICAUTH;
    if (topic->settings.view && right == CNK_RIGHT_WRITE) return context && context->view ? 0 : CHRONIK_EINVALIDTOPIC;
    if (!topic->internal || (right != CNK_RIGHT_WRITE && right != CNK_RIGHT_DELETE)) return 0;
    return context && context->machine && cnk_meta_is_machine(topic) ? 0 : CHRONIK_EINVALIDTOPIC;
}

/* ---- the audit log ----------------------------------------------------------------------------------------------- */

static void tell(const cnk_context *context, cnk_audit entry) {
    const cnk_asker *asker = context ? context->asker : NULL;
    if (!asker || !asker->authorizer->audit) return;
    entry.principal = asker->principal;
    entry.host = asker->host;
    entry.client_id = context->client_id;
    asker->authorizer->audit(asker->authorizer->audit_arg, &entry);
}

void cnk_shard_audit_refusal(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name) {
    const cnk_text refuser = cnk_shard_refuser(context, right, resource, name);
    tell(context, (cnk_audit){.event = "refused",
                              .action = cnk_right_name(right),
                              .resource = cnk_resource_name(resource),
                              .name = refuser,
                              .detail = refuser.p == name.p ? (cnk_text){0} : name});
}

void cnk_shard_audit_login(const cnk_context *context, bool done, cnk_text user, cnk_text mechanism) {
    tell(context, (cnk_audit){.event = done ? "login" : "login refused", .name = user, .detail = mechanism});
}

void cnk_shard_audit_change(const cnk_context *context, const char *action, const char *resource, cnk_text name,
                            cnk_text detail) {
    tell(context,
         (cnk_audit){.event = "changed", .action = action, .resource = resource, .name = name, .detail = detail});
}

/* Without an asker, a caller with all rights is the admin key or the host. HTTP has put its name into the context. */
bool cnk_shard_audit_author(const cnk_context *context, cnk_audit *entry) {
    if (!context || context->anywhere > CNK_ANYWHERE_HOST || (!context->asker && !context->principal.p)) return false;

    entry->client_id =
        cnk_text_is(context->listener, "HTTP") && !context->connection ? context->listener : context->client_id;
    if (context->asker) {
        entry->principal = context->asker->principal;
        entry->host = context->asker->host;
    } else if (!context->connection && cnk_text_is(context->listener, "INTERNAL")) {
        entry->principal = cnk_text_of(CNK_HOST_PRINCIPAL);
        entry->host = cnk_text_of("local");
    } else if (context->anywhere != CNK_ANYWHERE_HOST || !cnk_text_is(context->principal, "User:ANONYMOUS")) {
        entry->principal = context->principal;
        entry->host = cnk_text_of(context->peer ? context->peer->host : "");
    }
    return true;
}

/* After these errors, a proposed change may still be committed. */
void cnk_shard_audit_outcome(int error, cnk_audit *entry) {
    static const int doubtful[] = {CHRONIK_ETIMEDOUT,      CHRONIK_ECANCELED,  CHRONIK_ESHUTDOWN,
                                   CHRONIK_ENOTCONTROLLER, CHRONIK_ENOTLEADER, CHRONIK_ELEADERUNAVAILABLE,
                                   CHRONIK_ESTORAGE,       CHRONIK_EFENCED,    CHRONIK_ENOMEM};
    entry->event = error ? "failed" : "changed";
    entry->error = error ? chronik_strerror(error) : NULL;

    for (size_t i = 0; i < sizeof doubtful / sizeof *doubtful; i++)
        if (error == doubtful[i]) entry->event = "unknown";
}

void cnk_shard_audit(const cnk_shard *shard, const cnk_context *context, cnk_audit entry) {
    const cnk_authorizer *a =
        context && context->asker ? context->asker->authorizer : shard->broker->options.authorizer;
    if (a && a->audit && (!context || cnk_shard_audit_author(context, &entry))) a->audit(a->audit_arg, &entry);
}
