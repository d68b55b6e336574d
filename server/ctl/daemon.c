/* check, connections, cluster, backup, erase, link, schedule, schema, search, sql and undo ask the node over HTTP, with the code in common/. locate.c finds it.
 * TLS and a login follow from the client's properties, as for the other commands. */
#include "daemon.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <chronik/node.h>
#include <chronik/store.h>
#include <openssl/evp.h>

#include "certificates.h"
#include "check.h"
#include "child.h"
#include "common/cluster.h"
#include "common/directory.h"
#include "common/http_client.h"
#include "common/program.h"
#include "common/search.h"
#include "common/sql.h"
#include "common/store.h"
#include "connections.h"
#include "data_dir.h"
#include "erase.h"
#include "link.h"
#include "locate.h"
#include "options.h"
#include "print.h"
#include "properties.h"
#include "schedule.h"
#include "schema.h"
#include "undo.h"

/* HTTP's login shows the password, which SCRAM never does. */
static void refuse_plaintext(const char *host) {
    ctl_die(CTL_USAGE, "the %s is not sent to %s without TLS: -X ssl.ca.location=FILE, or --admin-api-key",
            ctl_secure.token_file ? "token" : "password", host);
}

static void follow_properties(void) {
    if (ctl_secure.tls) http_trust = ctl_trust();
    http_refuse_plaintext = refuse_plaintext;
    if (ctl_secure.token_file) http_authorization = ctl_text("Bearer %s", ctl_token());
    if (!ctl_secure.login || ctl_secure.token_file) return;
    const char *pair = ctl_text("%s:%s", ctl_secure.user, ctl_secure.password);
    unsigned char *text = ctl_alloc(strlen(pair) / 3 + 2, 4);
    EVP_EncodeBlock(text, (const unsigned char *)pair, (int)strlen(pair));
    http_authorization = ctl_text("Basic %s", (const char *)text);
}

/* In the image, the node and its admin key may be in Kafka's volume. The other variables of Kafka do not say which node to ask. */
static void follow_volume(chronik_config *config) {
    chronik_config *node;
    if (strcmp(chronik_config_origin(config, "data.dir"), "CHRONIK_DATA_DIR") != 0 || chronik_config_new(&node)) return;
    if (!chronik_config_load_env(node, NULL, NULL)) (void)chronik_config_load_kafka_env(node, NULL, NULL);
    const char *dir = chronik_config_get(node, "data.dir");
    if (strcmp(chronik_config_origin(node, "data.dir"), "default") != 0)
        (void)chronik_config_set(config, "data.dir", dir, NULL);
    chronik_config_free(node);
}

/* The words that are left when chronikd's options are taken out; argv[0] and the command come first. */
static chronik_config *load(const ctl *c, char **argv, int *argc) {
    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_config *config;
    program_name = "chronik-ctl";
    http_wants_json |= ctl_json;
    if (chronik_config_new(&config)) ctl_die(CTL_FAILED, "out of memory");
    if (chronik_config_load_args(config, *argc, argv, &err, argc) || chronik_config_load_env(config, NULL, &err))
        ctl_die(CTL_USAGE, "%s", err.text);
    const char *file = chronik_config_get(config, "config");
    if (file[0] && chronik_config_load_file(config, file, &err)) ctl_die(CTL_USAGE, "%s", err.text);
    follow_volume(config);
    ctl_data_dir_apply(c, config);
    if (directory_is_open()) return config;

    ctl_locate(c, config);
    follow_properties();
    return config;
}

chronik_config *ctl_node_config(const ctl *c) {
    char **argv = ctl_alloc((size_t)c->node_count + 2, sizeof *argv);
    argv[0] = ctl_text("chronik-ctl");
    for (int i = 0; i < c->node_count; i++) argv[i + 1] = c->node_words[i];
    return load(c, argv, &(int){c->node_count + 1});
}

enum { OPTIONAL_BYTES_MAX = 4 << 20 };

typedef struct optional_get {
    const ctl *c;
    const char *target;
} optional_get;

static bool get_body(const void *arg, void *result) {
    const optional_get *get = arg;
    http_response a = {0};
    ctl_locate_checks_always = true;
    return !http_request(ctl_node_config(get->c), "GET", get->target, &a) &&
           snprintf(result, OPTIONAL_BYTES_MAX, "%s", a.body) < OPTIONAL_BYTES_MAX;
}

const char *ctl_node_try_get(const ctl *c, const char *target, int timeout_s) {
    return ctl_child_try(get_body, &(optional_get){c, target}, OPTIONAL_BYTES_MAX,
                         (unsigned)ctl_number(c, CTL_TIMEOUT, timeout_s, 1, 86400));
}

static char **words_of(const ctl *c, const char *command, int *ret_count) {
    char **argv = ctl_alloc((size_t)c->count + 4, sizeof *argv);
    *ret_count = 0;
    argv[(*ret_count)++] = ctl_text("chronik-ctl");
    argv[(*ret_count)++] = ctl_text("%s", command);
    if (c->command->name) argv[(*ret_count)++] = ctl_text("%s", c->command->name);
    for (int i = 0; i < c->count; i++) argv[(*ret_count)++] = c->words[i];
    return argv;
}

int ctl_cluster(const ctl *c) {
    int argc;
    char **argv = words_of(c, "cluster", &argc);
    cluster_yes = ctl_value(c, CTL_YES) != NULL;
    if (strcmp(c->command->name, "may-stop") == 0 && strchr(ctl_value(c, CTL_BROKERS), ','))
        ctl_die(CTL_USAGE, "may-stop asks about one node; name only that one with -b");
    cluster_take(&argc, argv);
    chronik_config *config = load(c, argv, &argc);
    if (strcmp(c->command->name, "remove-node") == 0 && argc == 4)
        ctl_confirm(c, "Move the partitions of node %s to other nodes, and remove it", argv[3]);
    if (strcmp(c->command->name, "shrink") == 0 && argc == 4)
        ctl_confirm(c, "Remove the nodes with the highest ids, until %s are left", argv[3]);
    const int code = cluster(config, argc - 2, argv + 2);
    chronik_config_free(config);
    return code;
}

static void put_report_line(void *arg, const char *text) {
    (void)arg;
    ctl_json_text(NULL, text);
}

/* backup list and backup verify: {"report":["…",…],"ok":true} */
static int backup_as_json(const chronik_config *config, const char *url, bool verify) {
    chronik_error err = CHRONIK_ERROR_INIT;
    ctl_json_open(NULL, '{');
    ctl_json_open("report", '[');
    const int rc = chronik_store_backup(config, url, verify, put_report_line, NULL, &err);
    ctl_json_close();
    ctl_json_plain("ok", rc ? "false" : "true");
    ctl_json_close();
    if (rc) ctl_note("%s", err.text);
    return rc == 0 ? CTL_OK : rc == CHRONIK_EINVAL ? CTL_USAGE : CTL_FAILED;
}

int ctl_backup(const ctl *c) {
    int argc;
    char **argv = words_of(c, "backup", &argc);
    chronik_config *config = load(c, argv, &argc);
    const bool verify = strcmp(c->command->name, "verify") == 0, list = strcmp(c->command->name, "list") == 0;
    const int code = ctl_json && (verify || list) && argc <= 4
                         ? backup_as_json(config, argc == 4 ? argv[3] : NULL, verify)
                         : backup(config, argc - 2, argv + 2);
    chronik_config_free(config);
    return code;
}

/* Runs the command with the words that are left beside chronikd's options. */
static int run_with_node(const ctl *c, int (*run)(const ctl *c, const chronik_config *node)) {
    int argc;
    char **argv = words_of(c, c->command->group, &argc);
    chronik_config *config = load(c, argv, &argc);
    ctl own = *c;
    const int first = c->command->name ? 3 : 2;
    own.words = argv + first;
    own.count = argc - first;
    ctl_check_count(&own, c->command->group);
    const int code = run(&own, config);
    chronik_config_free(config);
    return code;
}

int ctl_check_nodes(const ctl *c) { return run_with_node(c, ctl_check_run); }
int ctl_connections(const ctl *c) { return run_with_node(c, ctl_connections_run); }
int ctl_erase(const ctl *c) { return run_with_node(c, ctl_erase_run); }
int ctl_link(const ctl *c) { return run_with_node(c, ctl_link_run); }

int ctl_schedule_list(const ctl *c) { return run_with_node(c, ctl_schedule_list_run); }
int ctl_schedule_get(const ctl *c) { return run_with_node(c, ctl_schedule_get_run); }
int ctl_schedule_cancel(const ctl *c) { return run_with_node(c, ctl_schedule_cancel_run); }
int ctl_schema(const ctl *c) { return run_with_node(c, ctl_schema_run); }
int ctl_topic_restore(const ctl *c) { return run_with_node(c, ctl_topic_restore_run); }
int ctl_topic_purge(const ctl *c) { return run_with_node(c, ctl_topic_purge_run); }

/* c NULL: for --help */
int ctl_search(const ctl *c) {
    search_options options;
    int argc;
    if (!c) {
        printf("\n%s", search_help);
        return CTL_OK;
    }
    char **argv = words_of(c, "search", &argc);
    program_name = "chronik-ctl";
    if (!search_take(&argc, argv, &options)) return CTL_USAGE;
    options.json |= ctl_json;
    chronik_config *config = load(c, argv, &argc);
    const int code = search(config, &options, argc - 2, argv + 2);
    chronik_config_free(config);
    return code;
}

/* c NULL: for --help */
int ctl_sql(const ctl *c) {
    sql_options options;
    int argc;
    if (!c) {
        printf("\n%s", sql_help);
        return CTL_OK;
    }
    char **argv = words_of(c, "sql", &argc);
    sql_take(&argc, argv, &options);
    options.json |= ctl_json;
    if (!options.timeout) options.timeout = ctl_value(c, CTL_TIMEOUT);
    chronik_config *config = load(c, argv, &argc);
    const int code = sql(config, &options, argc - 2, argv + 2);
    chronik_config_free(config);
    return code;
}
