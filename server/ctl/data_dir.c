/* See data_dir.h. As chronik-ctl's own option, -d is stronger than variables and the current context. Among chronikd's
 * options, which some commands take, it yields to them: scripts use it there for the key. */
#include "data_dir.h"

#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "common/directory.h"
#include "common/program.h"
#include "context.h"
#include "options.h"
#include "print.h"
#include "properties.h"

static bool is_among(const ctl *c, const char *groups) { return strstr(groups, ctl_text(" %s ", c->command->group)); }

static bool asks_broker(const ctl *c) {
    if (is_among(c, " backup ")) return strcmp(c->command->name, "now") == 0;
    return !is_among(c, " context token completion ");
}

static bool is_meant(const ctl *c, const chronik_config *config) {
    if (c->names_broker) return false;
    if (!ctl_value(c, CTL_DATA_DIR)) return !ctl_context_is_inherited(c) && directory_is_meant(config);

    return !directory_option_is_typed(config, "http.port") && !directory_option_is_typed(config, "bind.addr") &&
           !directory_option_is_typed(config, "config");
}

void ctl_data_dir_apply(const ctl *c, chronik_config *config) {
    static bool is_decided;
    chronik_error err = CHRONIK_ERROR_INIT;
    const char *own = ctl_value(c, CTL_DATA_DIR);
    if (own && chronik_config_set(config, "data.dir", own, &err)) ctl_die(CTL_USAGE, "%s", err.text);

    if (is_decided) return;
    is_decided = true;
    if (!c->command || !is_meant(c, config) || !asks_broker(c)) return;

    unsigned flags = own ? 0 : DIRECTORY_MAY_BE_KEY;
    if (is_among(c, " backup check cluster erase link ")) flags |= DIRECTORY_NEEDS_PROGRAM;

    program_name = "chronik-ctl";
    if (directory_open(config, flags))
        exit(is_among(c, " search ") ? CTL_USAGE : CTL_FAILED); /* its 1 means no match */
    if (directory_is_open()) ctl_secure = (ctl_security){0};
}

static void check_broker(const ctl *c) {
    const cnk_describe_cluster_request request = {.endpoint_type = 1};
    const cnk_describe_cluster_response *response = CTL_ASK(describe_cluster, CTL_ANY_NODE, &request);
    if (strcmp(ctl_chars(response->cluster_id), directory_cluster()) == 0) return;

    directory_explain();
    ctl_die(CTL_FAILED, "the broker at %s has another data directory", ctl_value(c, CTL_BROKERS));
}

void ctl_data_dir_init(const ctl *c) {
    if (c->command->of_daemon || (c->node_count == 0 && !ctl_value(c, CTL_DATA_DIR))) return;

    char **argv = ctl_alloc((size_t)c->node_count + 2, sizeof *argv);
    argv[0] = ctl_text("chronik-ctl");
    for (int i = 0; i < c->node_count; i++) argv[i + 1] = c->node_words[i];

    chronik_error err = CHRONIK_ERROR_INIT;
    chronik_config *config;
    if (chronik_config_new(&config)) ctl_die(CTL_FAILED, "out of memory");
    if (chronik_config_load_args(config, c->node_count + 1, argv, &err, &(int){0})) ctl_die(CTL_USAGE, "%s", err.text);
    (void)chronik_config_load_env(config, NULL, NULL); /* a request over HTTP reports its errors */

    ctl_data_dir_apply(c, config);
    chronik_config_free(config);
    if (directory_cluster() && !ctl_value(c, CTL_DELETED)) check_broker(c); /* that list needs only HTTP */
}
