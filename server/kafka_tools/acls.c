/* kafka-acls. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "ctl/acl.h"
#include "ctl/print.h"
#include "tools.h"
#include "common/text.h"

/* The numbers of the protocol. */
enum { ANY = 1, MATCH, LITERAL, PREFIXED, PATTERNS };
enum { DENY = 2, ALLOW };
enum { TOPIC = 2, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN, USER, RESOURCES };

static const char *const patterns[PATTERNS] = {"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};
static const char *const operations[] = {"Unknown",
                                         "Any",
                                         "All",
                                         "Read",
                                         "Write",
                                         "Create",
                                         "Delete",
                                         "Alter",
                                         "Describe",
                                         "ClusterAction",
                                         "DescribeConfigs",
                                         "AlterConfigs",
                                         "IdempotentWrite",
                                         "CreateTokens",
                                         "DescribeTokens",
                                         "TwoPhaseCommit"};
enum { OPERATIONS = sizeof operations / sizeof *operations };

static const struct {
    const char *name, *flag;
    const char *supported, *of_producer, *of_consumer; /* operations */
} resources[RESOURCES] = {
    [TOPIC] = {"TOPIC", "topic", "Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs, All",
               "Write, Create, Describe", "Read, Describe"},
    [GROUP] = {"GROUP", "group", "Read, Describe, Delete, DescribeConfigs, AlterConfigs, All", "", "Read"},
    [CLUSTER] = {"CLUSTER", "cluster",
                 "Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe, All", "", ""},
    [TRANSACTIONAL_ID] = {"TRANSACTIONAL_ID", "transactional-id", "Describe, Write, TwoPhaseCommit, All",
                          "Write, Describe", ""},
    [DELEGATION_TOKEN] = {"DELEGATION_TOKEN", "delegation-token", "Describe, All", "", ""},
    [USER] = {"USER", "user-principal", "CreateTokens, DescribeTokens, All", "", ""},
};

static const front_flag flags[] = {
    {"add", NULL, "Adds ACLs."},
    {"remove", NULL, "Removes ACLs. Without a principal, it removes all ACLs of the resources."},
    {"list", NULL, "Lists the ACLs of the resources, or all."},
    {"topic", "NAME", "A topic; * is every topic."},
    {"group", "NAME", "A group."},
    {"cluster", NULL, "The cluster."},
    {"transactional-id", "NAME", "A transactional id."},
    {"delegation-token", "ID", "A delegation token."},
    {"user-principal", "User:NAME", "A user, as the resource of operations on tokens."},
    {"resource-pattern-type", "TYPE", "literal, which is the default, or prefixed. Filters also take any and match."},
    {"allow-principal", "User:NAME", "A principal that gets the operations."},
    {"deny-principal", "User:NAME", "A principal that is denied them."},
    {"allow-host", "ADDRESS", "A host for --allow-principal. The default is *."},
    {"deny-host", "ADDRESS", "A host for --deny-principal. The default is *."},
    {"operation", "NAME", "An operation, such as Read or DescribeConfigs. The default is All."},
    {"producer", NULL, "Write, Describe and Create on the topics; Write and Describe on the transactional ids."},
    {"idempotent", NULL, "Adds IdempotentWrite on the cluster to --producer."},
    {"consumer", NULL, "Read and Describe on the topics; Read on the groups."},
    {"principal", "User:NAME", "Lists only the ACLs of this principal."},
    {"force", NULL, "Removes without a question."},
    {"bootstrap-controller", "", NULL},
    {"authorizer", "", NULL},
    {"authorizer-properties", "", NULL},
    {0},
};

/* ---- printing ----------------------------------------------------------------------------------------------------- */

static void complain(const char *exception, const char *message) {
    const bool waited = strstr(exception, ".common.errors.") != NULL;
    const char *whole = ctl_text("%s: %s", exception, message);
    printf("Error while executing ACL command: %s\n%s%s\n\n", waited ? whole : message,
           waited ? "java.util.concurrent.ExecutionException: " : "", whole);
}

/* DescribeConfigs becomes DESCRIBE_CONFIGS. */
static const char *operation_text(int operation) {
    const char *name = operations[operation > 0 && operation < OPERATIONS ? operation : 0];
    char *text = ctl_alloc(strlen(name) + 1, 2), *to = text;
    for (const char *p = name; *p; *to++ = (char)toupper((unsigned char)*p++))
        if (p > name && isupper((unsigned char)*p)) *to++ = '_';
    return text;
}

static const char *resource_text(const ctl_rule *r) {
    return ctl_text("ResourcePattern(resourceType=%s, name=%s, patternType=%s)",
                    r->resource >= TOPIC && r->resource < RESOURCES ? resources[r->resource].name : "UNKNOWN", r->name,
                    patterns[r->pattern > 0 && r->pattern < PATTERNS ? r->pattern : 0]);
}

static const char *entry_text(const ctl_rule *r) {
    return ctl_text("(principal=%s, host=%s, operation=%s, permissionType=%s)", r->user, r->host,
                    operation_text(r->operation), r->permission == DENY ? "DENY" : "ALLOW");
}

static void print_entries(const ctl_rules *r) {
    for (int i = 0; i < r->count; i++) text_print(stdout, "%s\t%s", i ? "\n" : "", entry_text(&r->list[i]));
}

/* ---- lists -------------------------------------------------------------------------------------------------------- */

static int by_resource(const ctl_rule *x, const ctl_rule *y) {
    const int names = strcmp(x->name, y->name);
    return x->resource != y->resource ? x->resource - y->resource : names ? names : x->pattern - y->pattern;
}

static int by_rule(const void *a, const void *b) {
    const ctl_rule *x = a, *y = b;
    int order = by_resource(x, y);
    if (order || !x->user || !y->user) return order;
    order = strcmp(x->user, y->user);
    if (!order) order = strcmp(x->host, y->host);
    return order ? order : x->operation != y->operation ? x->operation - y->operation : x->permission - y->permission;
}

/* Sorts the list, and leaves each rule in it once. */
static ctl_rules unique(ctl_rules r) {
    int kept = 0;
    ctl_sort(r.list, r.count, sizeof *r.list, by_rule);
    for (int i = 0; i < r.count; i++)
        if (!kept || by_rule(&r.list[kept - 1], &r.list[i])) r.list[kept++] = r.list[i];
    return (ctl_rules){r.list, kept};
}

/* ---- what the flags mean ------------------------------------------------------------------------------------------ */

static const char *trimmed(const char *text) { return front_trimmed(ctl_text("%s", text)); }

static const char *principal(const char *text) {
    if (!strchr(text, ':'))
        front_throw(FRONT_ILLEGAL, "expected a string in format principalType:principalName but got %s", trimmed(text));
    return trimmed(text);
}

static int pattern_type(void) {
    const char *given = front_value("resource-pattern-type");
    for (int i = ANY; given && i < PATTERNS; i++)
        if (strcasecmp(given, patterns[i]) == 0) return i;
    if (given)
        front_throw("joptsimple.OptionArgumentConversionException",
                    "Cannot parse argument '%s' of option resource-pattern-type", given);
    return LITERAL;
}

/* A filter for each resource. As in Kafka, --cluster counts only with the literal type. */
static ctl_rules filters_given(void) {
    ctl_rules found = {0};
    ctl_rule r = {.pattern = pattern_type(), .operation = ANY, .permission = ANY};
    for (r.resource = TOPIC; r.resource < RESOURCES; r.resource++)
        for (int it = 0; r.resource != CLUSTER && (r.name = front_next(resources[r.resource].flag, &it));) {
            if (r.resource != TRANSACTIONAL_ID) r.name = trimmed(r.name);
            ctl_rules_add(&found, r);
        }
    if (front_has("idempotent") || (front_has("cluster") && r.pattern == LITERAL))
        ctl_rules_add(&found, (ctl_rule){CLUSTER, LITERAL, ANY, ANY, "kafka-cluster", NULL, NULL});
    else if (front_has("cluster"))
        ctl_note("--cluster has no effect with the pattern type %s; give it in a command of its own",
                 patterns[r.pattern]);
    return unique(found);
}

/* 0: it is unknown. */
static int operation_named(const char *name) {
    for (int i = 1; i < OPERATIONS; i++)
        if (strcasecmp(name, operations[i]) == 0 || strcasecmp(name, operation_text(i)) == 0) return i;
    return 0;
}

/* A bit for each operation of the list. */
static unsigned operations_in(const char *list) {
    unsigned set = 0;
    for (char *rest = ctl_text("%s", list), *name; (name = strsep(&rest, ", "));)
        if (*name) set |= 1u << operation_named(name);
    return set;
}

static unsigned operations_given(int resource) {
    unsigned set = 0;
    const char *name;
    if (front_has("producer")) set |= operations_in(resources[resource].of_producer);
    if (front_has("consumer")) set |= operations_in(resources[resource].of_consumer);
    if (front_has("idempotent") && resource == CLUSTER) set |= operations_in("IdempotentWrite");
    for (int it = 0; (name = front_next("operation", &it));) set |= 1u << operation_named(trimmed(name));
    return front_count("producer consumer operation") ? set : operations_in("All");
}

static void add_principals(ctl_rules *to, ctl_rule r, const char *principal_flag, const char *host_flag) {
    const char *user, *host;
    for (int users = 0; (user = front_next(principal_flag, &users));) {
        r.user = principal(user);
        r.host = "*";
        if (!front_has(host_flag)) ctl_rules_add(to, r);
        for (int hosts = 0; (host = front_next(host_flag, &hosts));) {
            r.host = trimmed(host);
            ctl_rules_add(to, r);
        }
    }
}

static void check_supported(int resource, unsigned set) {
    const unsigned supported = operations_in(resources[resource].supported);
    const char *list = "";
    if (!(set & ~supported)) return;
    for (int i = 0; i < OPERATIONS; i++)
        if (supported & 1u << i) list = ctl_text("%s%s%s", list, *list ? ", " : "", operation_text(i));
    front_usage("ResourceType %s only supports operations [%s]", resources[resource].name, list);
}

/* The ACLs that the flags describe for the resource of a filter. */
static ctl_rules rules_given(ctl_rule r) {
    const unsigned set = operations_given(r.resource);
    ctl_rules all = {0};
    for (r.operation = 0; r.operation < OPERATIONS; r.operation++) {
        if (!(set & 1u << r.operation)) continue;
        r.permission = ALLOW;
        add_principals(&all, r, "allow-principal", "allow-host");
        r.permission = DENY;
        add_principals(&all, r, "deny-principal", "deny-host");
    }
    if (all.count > 0) check_supported(r.resource, set);
    return unique(all);
}

/* ---- the actions -------------------------------------------------------------------------------------------------- */

static void add(const ctl_rule *filter, ctl_rules wanted) {
    const ctl_rules present = unique(ctl_rules_ask(filter));
    ctl_rules missing = {wanted.list, 0};
    for (int i = 0; i < wanted.count; i++)
        if (ctl_find(&wanted.list[i], present.list, present.count, sizeof *present.list, by_rule))
            printf("Acl (pattern=%s, entry=%s) already exists.\n", resource_text(filter), entry_text(&wanted.list[i]));
        else
            missing.list[missing.count++] = wanted.list[i];
    if (missing.count == 0) return;
    printf("Adding ACLs for resource `%s`: \n ", resource_text(filter));
    print_entries(&missing);
    puts("\n");
    ctl_rules_create(&missing);
}

static bool confirms_removal(const ctl_rule *filter, const ctl_rules *wanted) {
    char *answer = NULL;
    if (front_has("force")) return true;
    fputs(wanted->count ? "Are you sure you want to remove ACLs: \n " : "Are you sure you want to delete all ACLs for",
          stdout);
    print_entries(wanted);
    printf("%s resource filter `%s`? (y/n)\n", wanted->count ? "\n from" : "", resource_text(filter));
    fflush(stdout);
    if (getline(&answer, &(size_t){0}, stdin) < 0)
        front_throw("java.lang.IllegalStateException",
                    "The question got no answer. --force removes the ACLs without it.");
    const bool agrees = strcasecmp(strsep(&(char *){answer}, "\r\n"), "y") == 0;
    free(answer);
    return agrees;
}

/* All flags are checked before the first change. */
static void change(const ctl_rules *filters) {
    const bool adds = front_has("add");
    ctl_rules *wanted = ctl_alloc((size_t)filters->count, sizeof *wanted);
    if (adds && pattern_type() < LITERAL)
        front_usage("A '--resource-pattern-type' value of '%s' is not valid when adding acls.",
                    patterns[pattern_type()]);
    if (filters->count == 0)
        front_usage("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or "
                    "--delegation-token <Delegation Token ID>");
    for (int i = 0; i < filters->count; i++) wanted[i] = rules_given(filters->list[i]);
    if (adds && !front_count("allow-principal deny-principal"))
        front_usage("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.");
    for (int i = 0; i < filters->count; i++) {
        ctl_rule *filter = &filters->list[i];
        if (!operations_given(filter->resource)) continue; /* --producer means nothing for a group */
        if (adds)
            add(filter, wanted[i]);
        else if (confirms_removal(filter, &wanted[i]))
            ctl_rules_delete(wanted[i].count ? &wanted[i] : &(ctl_rules){filter, 1});
    }
}

/* `user` NULL: of everyone. */
static void print_current(const ctl_rules *sorted, const char *user) {
    ctl_rules own = {0};
    if (user) printf("ACLs for principal `%s`\n", user);
    for (int i = 0; i < sorted->count; i++) {
        const ctl_rule *r = &sorted->list[i];
        if (!user || strcmp(r->user, user) == 0) ctl_rules_add(&own, *r);
        if (own.count == 0 || (i + 1 < sorted->count && by_resource(r, r + 1) == 0)) continue;
        text_print(stdout, "Current ACLs for resource `%s`:\n", resource_text(r));
        print_entries(&own);
        puts("\n");
        own.count = 0;
    }
    free(own.list);
}

static void list(ctl_rules filters) {
    ctl_rules all = {0};
    const char *user;
    if (filters.count == 0) ctl_rules_add(&filters, (ctl_rule){ANY, ANY, ANY, ANY, NULL, NULL, NULL});
    for (int i = 0; i < filters.count; i++) {
        const ctl_rules found = ctl_rules_ask(&filters.list[i]);
        for (int k = 0; k < found.count; k++) ctl_rules_add(&all, found.list[k]);
    }
    all = unique(all);
    if (!front_has("principal")) print_current(&all, NULL);
    for (int it = 0; (user = front_next("principal", &it));) print_current(&all, principal(user));
}

static void check_flags(void) {
    if (!front_has("bootstrap-server"))
        front_usage("One of --bootstrap-server or --bootstrap-controller must be specified");
    if (front_count("list add remove") != 1)
        front_usage("Command must include exactly one action: --list, --add, --remove. ");
    front_exclude("list", "producer consumer allow-host allow-principal deny-host deny-principal");
    front_exclude("producer", "operation deny-principal deny-host");
    front_exclude("consumer", "operation deny-principal deny-host");
    if (front_has("principal") && !front_has("list"))
        front_usage("The --principal option is only available if --list is set");
    if (front_has("producer") && !front_has("topic")) front_usage("With --producer you must specify a --topic");
    if (front_has("idempotent") && !front_has("producer"))
        front_usage("The --idempotent option is only available if --producer is set");
    if (front_has("consumer") &&
        (front_count("topic group") < 2 || (!front_has("producer") && front_count("cluster transactional-id"))))
        front_usage("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id "
                    "option should be specified.");
}

static int run(void) {
    check_flags();
    front_connect(NULL, front_has("remove") ? "deleteAcls" : "describeAcls");
    const ctl_rules filters = filters_given();
    if (front_has("list"))
        list(filters);
    else
        change(&filters);
    return CTL_OK;
}

const front_tool front_acls = {"kafka-acls", "This tool helps to manage acls on kafka.", flags, run, complain};
