/* Access control lists: a user, an operation, and what it is about. `produce` and `consume` stand for the operations that clients need. */
#include "acl.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "client.h"
#include "config.h"
#include "options.h"
#include "platform/base/principal.h"
#include "print.h"

enum { ANY = 1, LITERAL = 3, PREFIXED = 4, DENY = 2, ALLOW = 3 };
enum { ALL = 2, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS = 10, ALTER_CONFIGS };
enum { TOPIC = 2, GROUP = 3, CLUSTER = 4, TRANSACTIONAL_ID = 5 };

/* By their numbers in the protocol. */
static const char *const resources[] = {
    "", "any", "topic", "group", "cluster", "transactional-id", "delegation-token", "user"};
static const char *const operations[] = {"",
                                         "any",
                                         "all",
                                         "read",
                                         "write",
                                         "create",
                                         "delete",
                                         "alter",
                                         "describe",
                                         "cluster-action",
                                         "describe-configs",
                                         "alter-configs",
                                         "idempotent-write",
                                         "create-tokens",
                                         "describe-tokens",
                                         "two-phase-commit"};
enum { RESOURCES = sizeof resources / sizeof *resources, OPERATIONS = sizeof operations / sizeof *operations };

typedef ctl_rule rule;
typedef ctl_rules rules;

void ctl_rules_add(rules *r, rule one) {
    r->list = realloc(r->list, (size_t)(r->count + 1) * sizeof *r->list);
    if (!r->list) ctl_die(CTL_FAILED, "out of memory");
    r->list[r->count++] = one;
}

/* ---- what the words mean ------------------------------------------------------------------------------------------ */

static const char *principal_of(const char *user) { return strchr(user, ':') ? user : ctl_text("User:%s", user); }

static int operation_of(const char *word) {
    for (int i = ANY + 1; i < OPERATIONS; i++)
        if (strcasecmp(word, operations[i]) == 0) return i;
    const char *nearest = ctl_nearest(word, operations + 2, OPERATIONS - 2);
    ctl_die(CTL_USAGE, "there is no operation %s; %s%s", word,
            nearest ? "did you mean " : "use produce, consume, or a single operation: ",
            nearest ? nearest : "all, read, write, create, delete, alter, describe");
}

/* orders-* is the prefix orders-, and a bare asterisk means all. */
static rule about(int resource, const char *name) {
    const size_t len = strlen(name);
    const bool prefix = len > 1 && name[len - 1] == '*';
    return (rule){.resource = resource,
                  .pattern = prefix ? PREFIXED : LITERAL,
                  .name = prefix ? ctl_text("%.*s", (int)len - 1, name) : name};
}

static rules subjects_of(const ctl *c) {
    static const struct {
        ctl_option option;
        int resource;
    } kinds[] = {{CTL_TOPIC, TOPIC}, {CTL_GROUP, GROUP}, {CTL_TRANSACTIONAL_ID, TRANSACTIONAL_ID}};
    rules found = {0};
    const char *name;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        for (int it = 0; (name = ctl_next(c, kinds[i].option, &it));)
            ctl_rules_add(&found, about(kinds[i].resource, name));
    if (ctl_value(c, CTL_CLUSTER)) ctl_rules_add(&found, about(CLUSTER, "kafka-cluster"));
    return found;
}

/* What `produce` and `consume` mean for a resource; else the operation itself. */
static int meant(const char *word, int resource, int ret[3]) {
    const bool produce = strcasecmp(word, "produce") == 0, consume = strcasecmp(word, "consume") == 0;
    int count = 0;
    if (!produce && !consume) {
        ret[count++] = operation_of(word);
    } else if (consume && (resource == TOPIC || resource == GROUP)) {
        ret[count++] = operation_of("read");
        if (resource == TOPIC) ret[count++] = operation_of("describe");
    } else if (produce && (resource == TOPIC || resource == TRANSACTIONAL_ID)) {
        ret[count++] = operation_of("write");
        ret[count++] = operation_of("describe");
        if (resource == TOPIC) ret[count++] = operation_of("create");
    } else if (produce && resource == CLUSTER) {
        ret[count++] = operation_of("idempotent-write");
    }
    return count;
}

/* A rule for each subject and operation. */
static rules rules_of(const ctl *c, int first_word) {
    const rules subjects = subjects_of(c);
    rules all = {0};
    const char *host = ctl_value(c, CTL_HOST);
    if (subjects.count == 0) ctl_die(CTL_USAGE, "name the ACL's resource: --topic NAME, --group NAME, --cluster");
    for (int s = 0; s < subjects.count; s++)
        for (int w = first_word; w < c->count; w++) {
            int found[3];
            const int count = meant(c->words[w], subjects.list[s].resource, found);
            for (int i = 0; i < count; i++) {
                rule one = subjects.list[s];
                one.operation = found[i];
                one.permission = ctl_value(c, CTL_DENY) ? DENY : ALLOW;
                one.user = principal_of(c->words[0]);
                one.host = host ? host : "*";
                ctl_rules_add(&all, one);
            }
        }
    if (all.count == 0)
        ctl_die(CTL_USAGE, "%s does not apply to this resource; produce and consume need --topic NAME",
                c->words[first_word]);
    return all;
}

/* ---- list --------------------------------------------------------------------------------------------------------- */

/* The fields of a filter, in DescribeAcls and in DeleteAcls. */
#define FILTER(r)                                                                                                      \
    .resource_type_filter = (int8_t)(r)->resource, .resource_name_filter = ctl_string((r)->name),                      \
    .pattern_type_filter = (int8_t)(r)->pattern, .principal_filter = ctl_string((r)->user),                            \
    .host_filter = ctl_string((r)->host), .operation = (int8_t)(r)->operation,                                         \
    .permission_type = (int8_t)(r)->permission

static const char *refusal(int error, const char *message) {
    if (error == RD_KAFKA_RESP_ERR_SECURITY_DISABLED)
        return "the broker does not check ACLs; set its option authorizer.class.name to turn them on";
    return ctl_error(error, message);
}

rules ctl_rules_ask(const rule *filter) {
    rules found = {0};
    const cnk_describe_acls_request q = {FILTER(filter)};
    const cnk_describe_acls_response *a = CTL_ASK(describe_acls, CTL_ANY_NODE, &q);
    if (a->error_code && ctl_on_failure) ctl_on_failure(a->error_code, ctl_chars(a->error_message));
    if (a->error_code) ctl_die(CTL_FAILED, "%s", refusal(a->error_code, ctl_chars(a->error_message)));
    CTL_EACH (r, a->resources)
        CTL_EACH (acl, r->acls)
            ctl_rules_add(&found, (rule){.resource = r->resource_type,
                                         .name = ctl_chars(r->resource_name),
                                         .pattern = r->pattern_type,
                                         .user = ctl_chars(acl->principal),
                                         .host = ctl_chars(acl->host),
                                         .operation = acl->operation,
                                         .permission = acl->permission_type});
    return found;
}

/* For each subject a filter, or one for all. */
static rules filters_of(const ctl *c) {
    rules filters = subjects_of(c);
    if (filters.count == 0) ctl_rules_add(&filters, (rule){.resource = ANY, .pattern = ANY});
    for (int i = 0; i < filters.count; i++) {
        filters.list[i].user = c->count ? principal_of(c->words[0]) : NULL;
        filters.list[i].operation = filters.list[i].permission = ANY;
        filters.list[i].host = ctl_value(c, CTL_HOST);
    }
    return filters;
}

static int by_rule(const void *a, const void *b) {
    const rule *x = a, *y = b;
    const int users = strcmp(x->user, y->user), names = strcmp(x->name, y->name);
    return users                        ? users
           : x->resource != y->resource ? x->resource - y->resource
           : names                      ? names
                                        : x->operation - y->operation;
}

static const char *short_user(const rule *r) { return strncmp(r->user, "User:", 5) == 0 ? r->user + 5 : r->user; }

static const char *operation_name(const rule *r) {
    return r->operation > 0 && r->operation < OPERATIONS ? operations[r->operation] : "unknown";
}

static const char *resource_name(const rule *r) {
    return r->resource > 0 && r->resource < RESOURCES ? resources[r->resource] : "unknown";
}

static void print_rules(const rules *r) {
    ctl_table *t = ctl_table_new("user|may|operation|resource|name|host");
    ctl_sort(r->list, r->count, sizeof *r->list, by_rule);
    for (int i = 0; i < r->count; i++) {
        const rule *one = &r->list[i];
        ctl_cell(t, "%s", short_user(one));
        ctl_cell(t, "%s", one->permission == DENY ? "deny" : "allow");
        ctl_cell(t, "%s", operation_name(one));
        ctl_cell(t, "%s", resource_name(one));
        ctl_cell(t, "%s%s", one->name, one->pattern == PREFIXED ? "*" : "");
        ctl_cell(t, "%s", one->host);
    }
    ctl_table_print(t, NULL);
}

int ctl_acl_list(const ctl *c) {
    const rules filters = filters_of(c);
    rules all = {0};
    for (int i = 0; i < filters.count; i++) {
        const rules found = ctl_rules_ask(&filters.list[i]);
        for (int k = 0; k < found.count; k++) ctl_rules_add(&all, found.list[k]);
    }
    print_rules(&all);
    return CTL_OK;
}

/* ---- the access that a removal leaves ----------------------------------------------------------------------------- */

static bool is_same_subject(const rule *a, const rule *b) {
    return a->resource == b->resource && a->pattern == b->pattern && strcmp(a->name, b->name) == 0;
}

static bool is_among(const rules *all, const rule *r) {
    for (const rule *o = all->list; o < all->list + all->count; o++)
        if (is_same_subject(o, r) && by_rule(o, r) == 0 && o->permission == r->permission &&
            strcmp(o->host, r->host) == 0)
            return true;
    return false;
}

/* Returns true if `wide` is about every resource that `narrow` is about. */
static bool covers(const rule *wide, const rule *narrow) {
    if (wide->resource != narrow->resource) return false;
    if (wide->pattern == PREFIXED) return strncmp(wide->name, narrow->name, strlen(wide->name)) == 0;
    return strcmp(wide->name, "*") == 0 || is_same_subject(wide, narrow);
}

static bool applies_to(const rule *r, const char *user) {
    return strcmp(r->user, "User:*") == 0 || strcmp(r->user, user) == 0;
}

/* The right to use or change a resource includes the right to describe it. */
static bool grants(int allowed, int asked) {
    if (allowed == ALL || allowed == asked) return true;
    if (asked == DESCRIBE) return allowed == READ || allowed == WRITE || allowed == DELETE || allowed == ALTER;
    return asked == DESCRIBE_CONFIGS && allowed == ALTER_CONFIGS;
}

/* Returns true if `allow` gives a part of the access that `gone` is about, and no rule that is left denies that part. */
static bool keeps_access(const rules *left, const rule *allow, const rule *gone) {
    const rule *narrow = covers(allow, gone) ? gone : covers(gone, allow) ? allow : NULL;
    const int operation = gone->operation == ALL ? allow->operation : gone->operation;
    if (!narrow || allow->permission != ALLOW || !applies_to(allow, gone->user) || !grants(allow->operation, operation))
        return false;
    for (const rule *deny = left->list; deny < left->list + left->count; deny++)
        if (deny->permission == DENY && covers(deny, narrow) && applies_to(deny, gone->user) &&
            (deny->operation == ALL || deny->operation == operation) &&
            (strcmp(deny->host, "*") == 0 || strcmp(deny->host, allow->host) == 0))
            return false;
    return true;
}

static const char *subject_text(const rule *r) {
    if (r->resource == CLUSTER) return "the cluster";
    return ctl_text("%s %s%s", resource_name(r), r->name, r->pattern == PREFIXED ? "*" : "");
}

/* "": the broker does not tell it. */
static const char *broker_option(const char *name) {
    const ctl_topics cluster = ctl_topics_of(NULL, 0);
    if (cluster.node_count == 0) return "";
    return ctl_config_try(CTL_RESOURCE_BROKER, ctl_text("%" PRId32, cluster.nodes[0]), name);
}

static void tell_other_rules(const rules *left, const rules *gone) {
    for (const rule *allow = left->list; allow < left->list + left->count; allow++) {
        bool keeps = false;
        for (int i = 0; i < gone->count && !keeps; i++) keeps = keeps_access(left, allow, &gone->list[i]);
        if (keeps)
            ctl_note("access remains: another ACL allows %s on %s to %s%s", operation_name(allow), subject_text(allow),
                     strcmp(allow->user, "User:*") == 0 ? "every user" : short_user(allow),
                     strcmp(allow->host, "*") == 0 ? "" : ctl_text(" from host %s", allow->host));
    }
}

static void tell_unguarded(const rules *left, const rules *gone) {
    const char *open = NULL;
    for (const rule *r = gone->list; r < gone->list + gone->count; r++) {
        bool guarded = false, told = false, partly = false;
        for (const rule *o = left->list; o < left->list + left->count; o++) {
            guarded |= covers(o, r);
            partly |= covers(r, o);
        }
        for (const rule *o = gone->list; o < r; o++) told |= is_same_subject(o, r);
        if (guarded || told) continue;
        if (!open) open = broker_option("allow.everyone.if.no.acl.found");
        if (strcasecmp(open, "false") == 0) return;
        ctl_note("this leaves no ACL for %s%s, so everyone may do everything there %s allow.everyone.if.no.acl.found "
                 "is true",
                 partly ? "a part of " : "", subject_text(r), *open ? "while" : "if the broker's option");
    }
}

static void tell_super_user(const rule *gone) {
    char *rest = NULL;
    for (const char *name = strtok_r(ctl_text("%s", broker_option("super.users")), ";", &rest); name;
         name = strtok_r(NULL, ";", &rest)) {
        name += strspn(name, " ");
        const size_t len = strlen(gone->user);
        if (strncmp(name, gone->user, len) == 0 && name[len + strspn(name + len, " ")] == '\0')
            ctl_note("access remains: %s is in super.users, and needs no ACL", short_user(gone));
    }
}

/* This comes before the removal, which may take the caller's own right to list ACLs. All of `gone` are of one user. */
static void tell_remaining_access(const rules *gone) {
    const rules all = ctl_rules_ask(&(rule){.resource = ANY, .pattern = ANY, .operation = ANY, .permission = ANY});
    rules left = {0};
    for (int i = 0; i < all.count; i++)
        if (!is_among(gone, &all.list[i])) ctl_rules_add(&left, all.list[i]);
    tell_other_rules(&left, gone);
    tell_unguarded(&left, gone);
    tell_super_user(&gone->list[0]);
    free(left.list);
    free(all.list);
}

/* ---- add, remove -------------------------------------------------------------------------------------------------- */

/* The results come in the order of the request. */
static void try_add(int32_t node, ctl_change *const *changes, int count) {
    cnk_create_acls_request q = {0};
    for (int i = 0; i < count; i++) {
        const rule *r = changes[i]->data;
        CTL_PUSH(q.creations, .resource_type = (int8_t)r->resource, .resource_name = ctl_string(r->name),
                 .resource_pattern_type = (int8_t)r->pattern, .principal = ctl_string(r->user),
                 .host = ctl_string(r->host), .operation = (int8_t)r->operation,
                 .permission_type = (int8_t)r->permission);
    }
    const cnk_create_acls_response *a = CTL_ASK(create_acls, node, &q);
    for (int i = 0; i < a->results.count && i < count; i++)
        ctl_change_end(changes[i], a->results.items[i].error_code, a->results.items[i].error_message);
}

/* Each ACL that a filter matches has an error of its own. */
static void try_remove(int32_t node, ctl_change *const *changes, int count) {
    cnk_delete_acls_request q = {0};
    for (int i = 0; i < count; i++) CTL_PUSH(q.filters, FILTER((const rule *)changes[i]->data));
    const cnk_delete_acls_response *a = CTL_ASK(delete_acls, node, &q);
    for (int i = 0; i < a->filter_results.count && i < count; i++) {
        const cnk_delete_acls_response_delete_acls_filter_result *r = &a->filter_results.items[i];
        ctl_change_end(changes[i], r->error_code, r->error_message);
        CTL_EACH (acl, r->matching_acls)
            if (acl->error_code && !changes[i]->error) ctl_change_end(changes[i], acl->error_code, acl->error_message);
    }
}

/* Adding or removing a rule twice is no error, so a repeated try needs no care. */
static int change_rules(ctl_try *send, const rules *r) {
    ctl_change *changes = ctl_alloc((size_t)r->count, sizeof *changes);
    for (int i = 0; i < r->count; i++) changes[i].data = &r->list[i];
    ctl_ask_controller(send, changes, r->count);
    for (int i = 0; i < r->count; i++) {
        if (!changes[i].error) continue;
        if (ctl_on_failure) ctl_on_failure(changes[i].error, changes[i].message);
        ctl_note("%s", refusal(changes[i].error, changes[i].message));
        return CTL_FAILED;
    }
    return CTL_OK;
}

int ctl_rules_create(const rules *r) { return change_rules(try_add, r); }
int ctl_rules_delete(const rules *filters) { return change_rules(try_remove, filters); }

int ctl_acl_add(const ctl *c) {
    const rules all = rules_of(c, 1);
    for (const rule *r = all.list; r < all.list + all.count && r->permission == DENY; r++) {
        const cnk_text topic = cnk_text_of(r->resource == TOPIC ? r->name : "");
        const char *why = cnk_acl_void_denial(cnk_text_of(r->user), cnk_text_of(r->host), topic);
        if (why) ctl_die(CTL_USAGE, "%s", why);
    }

    const char *warning = cnk_acl_warning(cnk_text_of(all.list[0].user), cnk_text_of(all.list[0].host));
    if (warning) ctl_note("%s", warning);
    return ctl_rules_create(&all);
}

/* Those that the words describe: with operations, exactly these; without, all of the user's that are about the subjects. */
int ctl_acl_remove(const ctl *c) {
    rules filters = c->count > 1 ? rules_of(c, 1) : filters_of(c), found = {0};
    for (int i = 0; i < filters.count; i++) {
        const rules some = ctl_rules_ask(&filters.list[i]);
        for (int k = 0; k < some.count; k++) ctl_rules_add(&found, some.list[k]);
    }
    if (found.count == 0)
        ctl_die(CTL_FAILED, "there is no such ACL; 'chronik-ctl acl list %s' shows the existing ones", c->words[0]);
    if (!ctl_value(c, CTL_YES)) print_rules(&found);
    tell_remaining_access(&found);
    ctl_confirm(c, "Remove %s", found.count == 1 ? "this" : "these");
    return ctl_rules_delete(&found);
}
