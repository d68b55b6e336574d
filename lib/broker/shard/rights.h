/* Checks a caller's rights, and writes the audit log. A context without an asker may do everything.
 *
 * Where ACLs apply (standing.h), they alone decide. Elsewhere everybody may do everything, except a restricted user: one that was added at
 * run time (meta/users.h), and that neither super.users nor sasl.users names. It may do what applications need:
 *
 *     topics              read, write, create, describe; delete and alter those that it has created
 *     groups              use and describe; delete, reset and alter its own, which their coordinator knows (coord/owners.h)
 *     transactional ids   everything
 *     the cluster         describe
 *     tokens, users       nothing, but a user needs no right to its own tokens */
#ifndef CNK_SHARD_RIGHTS_H
#define CNK_SHARD_RIGHTS_H

#include <string.h>

#include "broker/shard/context.h"
#include "broker/shard/shares.h"
#include "platform/base/siphash.h"

#define CNK_HOST_PRINCIPAL "Host:program"
#define CNK_KEY_PRINCIPAL "Key:admin"
#define CNK_RESTRICTED_REFUSAL                                                                                         \
    "A user who was added at run time changes only its own topics and groups. Ask an administrator, or name the user " \
    "in super.users."

enum { CNK_AUDIT_CHANGE_MAX = 2048 }; /* bytes */

/* Something for the audit log. Borrowed for the call. */
typedef struct cnk_audit {
    const char *event;        /* "refused", "changed", "failed", "unknown", "login", "login refused" */
    const char *action;       /* a right, or an API; NULL: none */
    const char *resource;     /* "topic", …; NULL: none */
    cnk_text name, detail;    /* as clients have sent them; p NULL: none */
    cnk_text principal, host; /* whose request it was */
    cnk_text client_id;
    cnk_text change;   /* the new state, without secrets */
    const char *error; /* NULL: none */
} cnk_audit;

/* The node's rules for all askers. They never change, so any thread may read them. */
typedef struct cnk_authorizer {
    bool enforced;                                    /* ACLs count; else everything is allowed */
    bool open;                                        /* allow.everyone.if.no.acl.found */
    bool multi_tenant;                                /* the option; see cnk_shard_is_multi_tenant */
    bool restricts;                                   /* added users are restricted while no ACLs apply */
    const char *super_users;                          /* "User:a;User:b" */
    const cnk_users *configured;                      /* those of sasl.users; may be NULL */
    void (*audit)(void *arg, const cnk_audit *entry); /* any shard's thread; NULL: nobody writes it down */
    void *audit_arg;
} cnk_authorizer;

enum { CNK_ASKER_TOPICS = 64 };

/* The user behind a connection. It caches its rights to topics while the metadata stays the same, so that a request
 * need not search the ACLs for each partition. Its shard's thread. */
typedef struct cnk_asker {
    const cnk_authorizer *authorizer;
    const cnk_shard *shard;
    cnk_text principal, host;
    bool super;
    bool open;        /* it may use resources without an ACL */
    uint64_t version; /* of the metadata that `known` is about */
    struct {
        const cnk_meta_topic *topic;
        uint16_t asked, allowed; /* bits of rights */
    } known[CNK_ASKER_TOPICS];
} cnk_asker;

/* Takes the next principal from a list like super.users. Returns false at the end. */
bool cnk_shard_super_user_next(const char **list, cnk_text *ret_principal);
/* Returns whether super.users names the principal. */
bool cnk_shard_is_super_user(const cnk_authorizer *authorizer, cnk_text principal);

/* Initializes an asker, which borrows the texts. Call it again after a login. */
void cnk_shard_asker_init(cnk_asker *asker, const cnk_authorizer *authorizer, const cnk_shard *shard,
                          cnk_text principal, cnk_text host);

/* Returns the name by which quotas know a principal. */
static inline cnk_text cnk_user_of(cnk_text principal) {
    const size_t type = sizeof "User:" - 1;
    if (principal.len < type || memcmp(principal.p, "User:", type) != 0) return principal;
    return (cnk_text){principal.p + type, principal.len - type};
}

/* Returns the principal's number as a tenant. A tenant is a known user who is no super user; its share of memory and
 * its partitions are limited. Its number is odd, and stands in the metadata, so it never changes. 0: the principal is
 * none. asker: the principal's, or NULL. */
static inline uint64_t cnk_tenant_of(cnk_text principal, const cnk_asker *asker) {
    static const uint64_t key[2] = {0, 0};
    if (asker && asker->authorizer->enforced && asker->super) return 0;
    if (cnk_text_equal(cnk_user_of(principal), (cnk_text){"ANONYMOUS", sizeof "ANONYMOUS" - 1})) return 0;
    return cnk_siphash_of(key, principal.p, principal.len).part[0] | 1u;
}

/* Returns whether the principal would be an administrator because of the node's options, had it been added at run time. */
bool cnk_shard_is_exempt(const cnk_shard *shard, cnk_text principal);
/* Returns whether the principal is a restricted user. */
bool cnk_shard_restricts(const cnk_shard *shard, cnk_text principal);
/* Returns whether the caller is a restricted user. context NULL: false. */
bool cnk_shard_is_restricted(const cnk_context *context);
/* Returns whether a topic exists that only administrators may read. Then every other caller needs an asker. */
bool cnk_shard_has_closed_topics(const cnk_shard *shard);
/* Returns whether the context is the broker's, the host's, the admin key's, or that of one of super.users. NULL-safe. */
bool cnk_shard_is_administrator(const cnk_context *context);
/* Returns whether this tenant has created the topic. */
bool cnk_shard_owns(uint64_t tenant, const cnk_meta_topic *topic);
/* Returns the message for a refused caller: CNK_RESTRICTED_REFUSAL, or else `otherwise`. */
const char *cnk_shard_why_refused(const cnk_context *context, const char *otherwise);

/* Checks a right to a topic. Returns 0, ETOPICAUTH, or EINVALIDTOPIC for a forbidden change if the topic is a
 * coordinator's, a state machine's or a view's. context NULL: in-process. */
int cnk_shard_may(const cnk_context *context, cnk_right right, const cnk_meta_topic *topic);
/* Returns whether the caller has the right to a named resource, which need not exist. */
bool cnk_shard_may_use(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name);
/* Returns whether the caller has the right to at least one resource of the kind. */
bool cnk_shard_may_use_any(const cnk_context *context, cnk_right right, cnk_resource resource);
/* Returns whether the caller has CREATE on the cluster, or on a topic of this name. */
bool cnk_shard_may_create_topic(const cnk_context *context, cnk_text name);
/* Returns whether an ACL denies the right to the caller. A right that is merely not allowed does not count. */
bool cnk_shard_is_denied(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name);
/* Returns why a scheduling topic's target keeps the asker from using the topic, as a constant sentence, or NULL. */
const char *cnk_shard_why_target_refuses(const cnk_asker *asker, cnk_right right, cnk_text name);
/* Returns the name that lacks a refused right: the target of a scheduling topic whose own ACLs allow it, and else `name`. */
cnk_text cnk_shard_refuser(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name);
/* Returns whether this node has multi.tenant, or another one had it when it was last heard. */
bool cnk_shard_is_multi_tenant(const cnk_shard *shard);
/* Returns whether the stricter rules of multi.tenant apply to the caller. */
bool cnk_shard_is_confined(const cnk_context *context);
/* Returns the topic whose ACLs count for a registry's subject: T for T-key and T-value, otherwise the subject's own
 * name. A context does not count. */
cnk_text cnk_shard_topic_of_subject(cnk_text subject);
/* Writes to the audit log that the caller was refused this right. */
void cnk_shard_audit_refusal(const cnk_context *context, cnk_right right, cnk_resource resource, cnk_text name);
/* Writes a login to the audit log, or without `done` a refused one. */
void cnk_shard_audit_login(const cnk_context *context, bool done, cnk_text user, cnk_text mechanism);
/* Writes to the audit log that the caller has changed a resource. `action` names the API. */
void cnk_shard_audit_change(const cnk_context *context, const char *action, const char *resource, cnk_text name,
                            cnk_text detail);
/* Sets the entry's principal, host and client, which borrow from the context. Returns false for the broker itself. */
bool cnk_shard_audit_author(const cnk_context *context, cnk_audit *entry);
/* Sets the entry's event and error from the result of a change. */
void cnk_shard_audit_outcome(int error, cnk_audit *entry);
/* Writes an entry to the audit log, with the context's author. context NULL: the entry has its author. */
void cnk_shard_audit(const cnk_shard *shard, const cnk_context *context, cnk_audit entry);

#endif
