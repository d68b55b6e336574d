/* kafka-configs. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "ctl/admin.h"
#include "ctl/client.h"
#include "ctl/group.h"
#include "ctl/print.h"
#include "ctl/properties.h"
#include "ctl/quota.h"
#include "ctl/user.h"
#include "tools.h"
#include "common/text.h"

enum { ENTITIES_MAX = 2, ITERATIONS_MIN = 4096 };

static const front_flag flags[] = {
    {"describe", NULL, "Shows the options that are set for an entity."},
    {"all", NULL, "Also shows the options that are not set."},
    {"alter", NULL, "Sets or removes options."},
    {"add-config", "A=1,B=[2,3]", "The options to set."},
    {"add-config-file", "FILE", "A file of properties with the options to set."},
    {"delete-config", "A,B", "The options to remove."},
    {"entity-type", "TYPE", "topics, clients, users, brokers, broker-loggers, ips, client-metrics or groups."},
    {"entity-name", "NAME", "The entity of that type."},
    {"entity-default", NULL, "The defaults for that type."},
    {"topic", "NAME", "A topic."},
    {"client", "ID", "A client id."},
    {"user", "NAME", "A user."},
    {"broker", "ID", "A broker."},
    {"broker-logger", "ID", "The log levels of a broker."},
    {"ip", "ADDRESS", "An address of clients."},
    {"client-metrics", "NAME", "A subscription to the metrics of clients."},
    {"group", "ID", "A group."},
    {"client-defaults", NULL, "The defaults for all client ids."},
    {"user-defaults", NULL, "The defaults for all users."},
    {"broker-defaults", NULL, "The defaults for all brokers."},
    {"ip-defaults", NULL, "The defaults for all addresses."},
    {"bootstrap-controller", "HOST:PORT", NULL},
    {0},
};

typedef struct kind {
    const char *type, *flag;
    bool has_default;
    int resource;       /* 0: the entity has quotas instead of options */
    const char *origin; /* of its own options; or its type in a request about quotas */
} kind;

enum { TOPIC, CLIENT, USER, BROKER, IP, METRICS, GROUP, LOGGER, KINDS };

static const kind kinds[KINDS] = {
    [TOPIC] = {"topics", "topic", false, CTL_RESOURCE_TOPIC, "topic"},
    [CLIENT] = {"clients", "client", true, 0, "client-id"},
    [USER] = {"users", "user", true, 0, "user"},
    [BROKER] = {"brokers", "broker", true, CTL_RESOURCE_BROKER, "broker"},
    [IP] = {"ips", "ip", true, 0, "ip"},
    [METRICS] = {"client-metrics", "client-metrics", false, CTL_RESOURCE_METRICS, "client"},
    [GROUP] = {"groups", "group", false, CTL_RESOURCE_GROUP, "group"},
    [LOGGER] = {"broker-loggers", "broker-logger", false, CTL_RESOURCE_LOGGER, "logger"},
};

static int types[ENTITIES_MAX], type_count, name_count;
static const char *names[ENTITIES_MAX]; /* "": the default; NULL: all */
static front_settings changed;          /* a value of NULL removes the option */

static void complain(const char *exception, const char *message) {
    if (strcmp(exception, FRONT_ILLEGAL) == 0 || strncmp(exception, "joptsimple", 10) == 0)
        fprintf(stderr, "%s\n", message);
    else
        fprintf(stderr, "Error while executing config command with args '%s'\n%s%s: %s\n", front_arguments(),
                strstr(exception, ".errors.") ? "java.util.concurrent.ExecutionException: " : "", exception, message);
}

#define refuse(...) front_throw(FRONT_ILLEGAL, __VA_ARGS__)

/* ---- flags -------------------------------------------------------------------------------------------------------- */

static void add_type(const char *type) {
    int k = 0;
    while (k < KINDS && strcmp(kinds[k].type, type) != 0) k++;
    if (k == KINDS)
        refuse("Invalid entity type %s, the entity type must be one of broker-loggers, topics, clients, users, "
               "brokers, ips, "
               "client-metrics, groups with a --bootstrap-server or --bootstrap-controller argument",
               type);
    for (int i = 0; i < type_count; i++)
        if (types[i] == k) refuse("Duplicate entity type(s) specified: %s", type);
    if (type_count && !((k == USER || k == CLIENT) && (types[0] == USER || types[0] == CLIENT)))
        refuse("Only 'users' and 'clients' entity types may be specified together");
    types[type_count++] = k;
}

static void add_name(const char *name) {
    if (name_count == type_count) refuse("More entity names specified than entity types");
    names[name_count++] = name;
}

static void read_entities(void) {
    const char *word;
    for (int it = 0; (word = front_next("entity-type", &it));) add_type(word);
    for (int i = 0; i < 2 * KINDS; i++) {
        const char *flag = ctl_text("%s%s", kinds[i % KINDS].flag, i < KINDS ? "" : "-defaults");
        if (!front_has(flag)) continue;
        add_type(kinds[i % KINDS].type);
        if (front_count("entity-type entity-name entity-default"))
            refuse("--entity-{type,name,default} should not be used in conjunction with specific entity flags");
        add_name(front_value(flag));
    }
    if (!type_count) refuse("At least one entity type must be specified");
    for (int at = 0;;) { /* names and defaults pair with the types in the order of the command line */
        int named = at, unnamed = at;
        word = front_next("entity-name", &named);
        const bool is_default = front_next("entity-default", &unnamed) && (!word || unnamed < named);
        if (!word && !is_default) break;
        add_name(is_default ? "" : word);
        at = is_default ? unnamed : named;
    }
}

static void check_entities(void) {
    const kind *k = &kinds[types[0]];
    const bool named = names[0] && *names[0];
    if (named && (types[0] == BROKER || types[0] == LOGGER) &&
        (names[0][strspn(names[0], "0123456789")] || strlen(names[0]) > 9))
        refuse("The entity name for %s must be a valid integer broker id, but it is: %s", k->type, names[0]);
    if (front_has("describe")) {
        if (!k->has_default && front_has("entity-default"))
            refuse("--entity-default must not be specified with --describe of %s", k->type);
        if (types[0] == LOGGER && !named) refuse("An entity name must be specified with --describe of %s", k->type);
        return;
    }
    if (k->has_default && !name_count)
        refuse("An entity-name or default entity must be specified with --alter of users, clients, brokers or ips");
    if (!k->has_default && !named) refuse("An entity name must be specified with --alter of %s", k->type);
    if (front_count("add-config add-config-file") == 2)
        refuse("Only one of --add-config or --add-config-file must be specified");
    if (!front_count("add-config add-config-file delete-config"))
        refuse("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter");
    if (name_count != type_count) refuse("An entity name must be specified for every entity type");
}

static void add_setting(const char *name, const char *value, const char *place) {
    (void)place;
    if (name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789$._-")])
        refuse("Invalid character found for config key: %s", name);
    front_settings_put(&changed, name, value);
}

/* As strsep, but a separator counts only if the next bracket behind it is no closing one. */
static char *split(char **rest, char separator) {
    char *first = *rest, *p = first;
    while ((p = strchr(p, separator)) && p[strcspn(p, "[]")] == ']') p++;
    if (p) *p++ = '\0';
    *rest = p;
    return first;
}

static void read_changes(void) {
    const char *word;
    if (front_has("add-config-file")) ctl_properties_each(front_value("add-config-file"), add_setting);
    for (char *rest = front_has("add-config") ? ctl_text("%s", front_value("add-config")) : NULL; rest;) {
        char *pair = split(&rest, ','), *name = split(&pair, '='), *value = pair ? split(&pair, '=') : NULL;
        if (!value || pair)
            refuse("Invalid entity config: all configs to be added must be in the format \"key=val\" or  "
                   "\"key=[val1,val2]\" to group values which contain commas.");
        add_setting(front_trimmed(name), front_trimmed(front_replaced(front_replaced(value, "[", ""), "]", "")), NULL);
        if (rest && !*rest) break;
    }
    for (int it = 0; (word = front_next("delete-config", &it));)
        for (char *rest = ctl_text("%s", word); rest;)
            front_settings_put(&changed, front_trimmed(strsep(&rest, ",")), NULL);
}

/* ---- topics, brokers, groups and subscriptions -------------------------------------------------------------------- */

static front_settings known; /* the names of the entities that exist and are asked for */

static void know(const char *name, const char *state) {
    if (!names[0] || strcmp(names[0], name) == 0) front_settings_put(&known, name, state);
}

static void know_configured(int resource) {
    cnk_list_config_resources_request q = {0};
    CTL_PUSH(q.resource_types, (int8_t)resource);
    const cnk_list_config_resources_response *a = CTL_ASK(list_config_resources, CTL_ANY_NODE, &q);
    if (resource == CTL_RESOURCE_GROUP && a->error_code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
        if (names[0]) know(names[0], NULL); /* it may exist */
        return;
    }
    front_check(a->error_code, NULL);
    CTL_EACH (r, a->config_resources) know(ctl_chars(r->resource_name), NULL);
}

static void know_entities(void) {
    const ctl_topics cluster = ctl_topics_all();
    if (types[0] == GROUP) ctl_groups_each(know);
    if (types[0] == GROUP || types[0] == METRICS) {
        know_configured(kinds[types[0]].resource);
    } else if (types[0] == TOPIC) {
        for (int i = 0; i < cluster.count; i++) know(cluster.topics[i].name, NULL);
    } else {
        for (int i = 0; i < cluster.node_count; i++) know(ctl_text("%" PRId32, cluster.nodes[i]), NULL);
        know("", NULL);
    }
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const ctl_setting *)a)->name, ((const ctl_setting *)b)->name);
}

static void print_setting(const ctl_setting *s) {
    static const char *const sources[] = {"UNKNOWN",
                                          "DYNAMIC_TOPIC_CONFIG",
                                          "DYNAMIC_BROKER_CONFIG",
                                          "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                          "STATIC_BROKER_CONFIG",
                                          "DEFAULT_CONFIG",
                                          "DYNAMIC_BROKER_LOGGER_CONFIG",
                                          "DYNAMIC_CLIENT_METRICS_CONFIG",
                                          "DYNAMIC_GROUP_CONFIG"};
    text_print(stdout, "  %s=%s sensitive=%s synonyms={", s->name, s->value ? s->value : "null",
               s->secret ? "true" : "false");
    for (int i = 0; i < s->synonym_count; i++) {
        const struct ctl_synonym *other = &s->synonyms[i];
        text_print(stdout, "%s%s:%s=%s", i ? ", " : "",
                   sources[(size_t)other->source < sizeof sources / sizeof *sources ? other->source : 0], other->name,
                   other->value ? other->value : "null");
    }
    puts("}");
}

static const char *singular(const kind *k) { return ctl_text("%.*s", (int)strlen(k->type) - 1, k->type); }

static void describe_resources(const kind *k) {
    know_entities();
    for (const ctl_setting *e = known.all; e && e < known.all + known.count; e++) {
        int count;
        if (*e->name)
            text_print(stdout, "%s configs for %s %s are:\n", front_has("all") ? "All" : "Dynamic", singular(k),
                       e->name);
        else
            printf("Default configs for %s in the cluster are:\n", k->type);
        ctl_setting *settings = ctl_settings_of(k->resource, e->name, &count);
        ctl_sort(settings, count, sizeof *settings, by_name);
        for (int i = 0; i < count; i++)
            if (front_has("all") || types[0] == LOGGER ||
                strcmp(settings[i].origin, *e->name ? k->origin : "cluster") == 0)
                print_setting(&settings[i]);
    }
    if (names[0] && !known.count)
        printf("The %s '%s' doesn't exist and doesn't have dynamic config.\n", singular(k), names[0]);
}

/* ---- quotas ------------------------------------------------------------------------------------------------------- */

/* As Java prints a double: 1024.0, 1.048576E7. */
static const char *rate_text(double value) {
    int digits = 1;
    while (digits < 16 && strtod(ctl_text("%.*e", digits, value), NULL) != value) digits++;
    char *text = ctl_text("%.*e", digits, value), *e = strchr(text, 'e');
    const int exponent = e ? (int)strtol(e + 1, NULL, 10) : 0;
    if (e && (exponent < -3 || exponent >= 7)) return ctl_text("%.*sE%d", (int)(e - text), text, exponent);
    text = ctl_text("%.*f", digits > exponent ? digits - exponent : 1, value);
    for (e = text + strlen(text) - 1; *e == '0' && e[-1] != '.'; e--) *e = '\0';
    return text;
}

static const char *entity_text(const cnk_describe_client_quotas_response_entry_data *entry) {
    const char *text = "";
    CTL_EACH (e, entry->entity) {
        const char *type = ctl_chars(e->entity_type), *name = e->entity_name.data, *comma = *text ? ", " : "";
        const bool is_user = strcmp(type, "user") == 0;
        if (is_user) type = "user-principal";
        const char *part = name ? ctl_text("%s '%s'", type, name) : ctl_text("the default %s", type);
        text = ctl_text("%s%s%s", is_user ? part : text, comma, is_user ? text : part);
    }
    return text;
}

/* The quotas of the last entity that matches. */
static front_settings ask_quotas(bool prints) {
    enum { EXACT, DEFAULT, ANY };
    front_settings quotas = {0};
    cnk_describe_client_quotas_request q = {.strict = true};
    for (int i = 0; i < type_count; i++)
        CTL_PUSH(q.components, .entity_type = ctl_string(kinds[types[i]].origin),
                 .match_type = (int8_t)(!names[i]   ? ANY
                                        : *names[i] ? EXACT
                                                    : DEFAULT),
                 .match = ctl_string(names[i] && *names[i] ? names[i] : NULL));
    const cnk_describe_client_quotas_response *a = CTL_ASK(describe_client_quotas, CTL_ANY_NODE, &q);
    front_check(a->error_code, ctl_chars(a->error_message));
    CTL_EACH (entry, a->entries) {
        quotas.count = 0;
        CTL_EACH (v, entry->values) front_settings_put(&quotas, ctl_chars(v->key), rate_text(v->value));
        if (!prints) continue;
        front_hash_order(quotas.all, quotas.count, quotas.count);
        text_print(stdout, "Quota configs for %s are ", entity_text(entry));
        for (int i = 0; i < quotas.count; i++)
            printf("%s%s=%s", i ? ", " : "", quotas.all[i].name, quotas.all[i].value);
        putchar('\n');
    }
    return quotas;
}

static void try_quotas(int32_t node, ctl_change *const *changes, int count) {
    cnk_alter_client_quotas_request_entry_data entry = {0};
    const cnk_alter_client_quotas_request q = {.entries = {&entry, 1}};
    (void)count; /* one */
    for (int i = 0; i < type_count; i++)
        CTL_PUSH(entry.entity, .entity_type = ctl_string(kinds[types[i]].origin),
                 .entity_name = ctl_string(*names[i] ? names[i] : NULL));
    for (const ctl_setting *s = changed.all; s < changed.all + changed.count; s++) {
        char *end;
        const double limit = strtod(s->value ? s->value : "0", &end);
        if (*end || end == s->value || !isfinite(limit))
            refuse("Cannot parse quota configuration value for %s: %s", s->name, s->value);
        CTL_PUSH(entry.ops, .key = ctl_string(s->name), .value = limit, .remove = !s->value);
    }
    const cnk_alter_client_quotas_response *a = CTL_ASK(alter_client_quotas, node, &q);
    CTL_EACH (r, a->entries) ctl_change_end(changes[0], r->error_code, r->error_message);
}

static void alter_quotas(void) {
    front_settings before = ask_quotas(false);
    const char *missing = "";
    ctl_change change = {0};
    for (const ctl_setting *s = changed.all; s < changed.all + changed.count; s++)
        if (!s->value && !front_settings_get(&before, s->name)) missing = ctl_text("%s,%s", missing, s->name);
    if (*missing) refuse("Invalid config(s): %s", missing + 1);
    ctl_ask_controller(try_quotas, &change, 1);
    front_check(change.error, change.message);
}

/* ---- users -------------------------------------------------------------------------------------------------------- */

static void describe_credentials(void) {
    int count;
    const ctl_credential *all = ctl_user_credentials(&count);
    for (int i = 0; i < count; i++) {
        if (names[0] && strcmp(names[0], all[i].user) != 0) continue;
        if (i == 0 || all[i - 1].user != all[i].user)
            text_print(stdout, "SCRAM credential configs for user-principal '%s' are ", all[i].user);
        printf("%s=iterations=%" PRId32 "%s", ctl_user_mechanism_name(all[i].mechanism), all[i].iterations,
               i + 1 < count && all[i + 1].user == all[i].user ? ", " : "\n");
    }
}

/* The password of `iterations=8192,password=secret`. */
static const char *read_credential(const ctl_setting *s, int32_t *ret_iterations) {
    const char *p = s->value;
    long long iterations = -1;
    if (strncmp(p, "iterations=", 11) == 0) {
        char *end;
        iterations = strtoll(p + 11, &end, 10);
        if (*end == ',' && iterations <= INT32_MAX) p = end + 1;
    }
    if (strncmp(p, "password=", 9) != 0)
        refuse("Invalid credential property %s=%s", front_replaced(s->name, "-", "_"), s->value);
    if (iterations == -1) iterations = ITERATIONS_MIN;
    if (iterations < ITERATIONS_MIN)
        refuse("Iterations %lld is less than the minimum %d required for %s", iterations, ITERATIONS_MIN, s->name);
    if (!p[9]) front_check(RD_KAFKA_RESP_ERR_UNACCEPTABLE_CREDENTIAL, "Password must not be empty");
    *ret_iterations = (int32_t)iterations;
    return p + 9;
}

/* A request takes one change of a user, so all are checked before the first is sent. A new password for SCRAM-SHA-512 goes
 * first, so that the one for SCRAM-SHA-256 is the newest, as after Kafka's single request. */
static void alter_credentials(void) {
    ctl_credential one = {.user = names[0]};
    for (int i = 0; i < changed.count; i++)
        if (changed.all[i].value) read_credential(&changed.all[i], &one.iterations);
    for (int round = 0; round < 2; round++)
        for (const ctl_setting *s = changed.all; s < changed.all + changed.count; s++) {
            if ((s->value && strcmp(s->name, "SCRAM-SHA-512") == 0) != (round == 0)) continue;

            one.mechanism = ctl_user_mechanism(s->name);
            const char *password = s->value ? read_credential(s, &one.iterations) : NULL;
            const ctl_change change = password ? ctl_user_set(&one, password) : ctl_user_unset(&one);
            front_check(change.error, change.message);
        }
}

static bool is_quota(const char *name) {
    for (int i = 0; i < CTL_QUOTAS; i++)
        if (strcmp(ctl_quota_names[i], name) == 0)
            return (types[0] == IP) == (strcmp(name, "connection_creation_rate") == 0);
    return false;
}

static void alter_clients(void) {
    const bool of_user = types[0] == USER && type_count == 1;
    int credentials = 0;
    for (const ctl_setting *s = changed.all; s < changed.all + changed.count; s++) {
        if (of_user && ctl_user_mechanism(s->name))
            credentials++;
        else if (!is_quota(s->name))
            refuse("Only %s configs can be %s for '%s' using --bootstrap-server. Unexpected config names: %s",
                   of_user          ? "quota and SCRAM credential"
                   : types[0] == IP ? "connection quota"
                                    : "quota",
                   s->value || types[0] == IP ? "added" : "deleted", kinds[type_count == 2 ? CLIENT : types[0]].type,
                   s->name);
    }
    if (credentials && !*names[0])
        refuse("The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using "
               "--bootstrap-server.");
    if (credentials && credentials < changed.count)
        refuse("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using "
               "--bootstrap-server.");
    if (credentials)
        alter_credentials();
    else
        alter_quotas();
}

/* ---- the tool ----------------------------------------------------------------------------------------------------- */

static void alter(const kind *k) {
    read_changes();
    if (k->resource)
        ctl_settings_alter(k->resource, names[0], changed.all, changed.count);
    else if (changed.count)
        alter_clients();
    if (*names[0])
        printf("Completed updating config for %s %s.\n", singular(k), names[0]);
    else
        printf("Completed updating default config for %s in the cluster.\n", k->type);
}

static const char *first_call(void) {
    if (!kinds[types[0]].resource) return "describeClientQuotas";
    if (front_has("alter")) return "incrementalAlterConfigs";
    return types[0] == TOPIC ? "listTopics" : "listNodes";
}

static int run(void) {
    if (front_count("alter describe") != 1) front_usage("Command must include exactly one action: --describe, --alter");
    front_exclude("describe", "add-config delete-config");
    if (!front_has("bootstrap-server"))
        refuse("Either --bootstrap-server or --bootstrap-controller must be specified.");
    read_entities();
    check_entities();
    const kind *k = &kinds[types[0]];
    front_connect(NULL, first_call());
    if (front_has("alter")) {
        alter(k);
    } else if (k->resource) {
        describe_resources(k);
    } else {
        free(ask_quotas(true).all);
        if (types[0] == USER && type_count == 1 && (!names[0] || *names[0])) describe_credentials();
    }
    return CTL_OK;
}

const front_tool front_configs = {"kafka-configs",
                                  "This tool helps to manipulate and describe entity config for a topic, client, user, "
                                  "broker, ip, client-metrics or group",
                                  flags, run, complain};
