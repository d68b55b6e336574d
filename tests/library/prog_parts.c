/* Tries each call of the C API that needs a part which `configure` can leave out. For test_smallest.py.
 *
 *     prog_parts DIRECTORY     prints a line for each call: its name, its result, and the error's sentence */
#include <stdio.h>

#include <chronik/admin.h>
#include <chronik/sql.h>

static chronik_error err = CHRONIK_ERROR_INIT;
static chronik_event *event;

static void tell(const char *name, int rc) {
    printf("%s %d %s\n", name, rc, rc < 0 ? err.text : "");
    chronik_event_free(event);
    event = NULL;
}

static void try_node_option(const char *dir, const char *name, const char *value) {
    const char *const settings[] = {"bind.addr", "127.0.0.1", "http.port", "0", name, value, NULL};
    chronik_node *node = NULL;
    tell(name, chronik_node_open(dir, settings, NULL, &err, &node));
    chronik_node_free(node);
}

static void try_topic_option(chronik_node *node, const char *name, const char *value) {
    const char *const settings[] = {name, value, NULL};
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.settings = settings;
    tell(name, chronik_topic_create_sync(node, name, &options, &err));
}

static int sql_with_event(chronik_node *node) {
    chronik_queue *queue;
    int rc = chronik_queue_new(&err, &queue);
    if (rc) return rc;
    rc = chronik_sql(node, "SELECT 1", NULL, 0, 0, queue, NULL);
    if (!rc) rc = chronik_queue_poll(queue, -1, &event);
    if (event) rc = chronik_event_error(event);
    if (event) snprintf(err.text, sizeof err.text, "%s", chronik_event_text(event));
    chronik_queue_free(queue);
    return rc;
}

static const chronik_record *no_record(void *arg) { return (void)arg, NULL; }
static void no_finding(void *arg, const char *subject, int32_t version, const char *text) {
    (void)arg, (void)subject, (void)version, (void)text;
}

static void try_calls(chronik_node *node) {
    chronik_sql_cursor *cursor = NULL;
    tell("topic", chronik_topic_create_sync(node, "t", NULL, &err));
    tell("search", chronik_search_sync(node, "t", "word", &err, &event));
    tell("sql", sql_with_event(node));
    tell("sql_sync", chronik_sql_sync(node, "SELECT count(*) FROM t", NULL, 0, 0, &err, &event));
    tell("cursor", chronik_sql_cursor_new(node, "SELECT 1", NULL, 0, 0, &err, &cursor));
    chronik_sql_cursor_free(cursor);
    tell("request", chronik_request_sync(node, NULL, "GET", "/health", NULL, &err, &event));
    tell("links", chronik_request_sync(node, NULL, "GET", "/admin/links", NULL, &err, &event));
    tell("check_move", chronik_schemas_check_move(no_record, no_finding, NULL, &err));
    tell("stats", chronik_stats_sync(node, &err, &event));
    tell("user", chronik_user_set_sync(node, "a/b c", "secret", &err));
    tell("user_deletion", chronik_user_set_sync(node, "a/b c", NULL, &err));
    tell("change", chronik_cluster_change_sync(node, CHRONIK_CLUSTER_ADD, 2, &err));
    tell("recover", chronik_cluster_recover_sync(node, &(int32_t){2}, 1, 0, &err, &event));
    try_topic_option(node, "searchable", "true");
    try_topic_option(node, "value.payload.validation", "true");
    try_topic_option(node, "value.schema", "t-value");
    try_topic_option(node, "sql.columns", "total numeric");
    try_topic_option(node, "undo.ms", "60000");
    tell("preview", chronik_topic_preview_sync(node, "undo.ms", NULL, &err, &event));
    tell("expiry", chronik_topic_preview_sync(node, "undo.ms", (const char *const[]){NULL}, &err, &event));
    tell("deletion", chronik_topic_delete_sync(node, "undo.ms", &err));
    tell("deleted", chronik_topic_list_deleted_sync(node, &err, &event));
    tell("restore", chronik_topic_restore_sync(node, "undo.ms", NULL, NULL, CHRONIK_RESTORE_DRY_RUN, &err, &event));
    tell("purge", chronik_topic_purge_sync(node, "undo.ms", NULL, &err));
}

int main(int argc, char **argv) {
    chronik_node *node;
    if (argc != 2 || chronik_node_open(argv[1], NULL, NULL, &err, &node)) {
        fprintf(stderr, "usage: prog_parts DIRECTORY. %s\n", err.text);
        return 2;
    }
    try_calls(node);
    chronik_node_free(node);
    try_node_option(argv[1], "metrics.port", "0");
    try_node_option(argv[1], "sql.port", "0");
    try_node_option(argv[1], "link.hq.bootstrap.servers", "127.0.0.1:1"); /* without topics, it never dials */
    try_node_option(argv[1], "default.searchable", "true");
    try_node_option(argv[1], "schema.registry", "on");
    return 0;
}
