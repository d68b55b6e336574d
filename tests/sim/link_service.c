/* Runs lib/links/link on each simulated node, as lib/assembly/wiring does on a real one, and types an operator's commands. */
#include "platform/base/json.h"
#include "sim/link.h"

enum { NAME_BYTES = 64, ADMIN_MS = 3000, SMALL_BUFFER_BYTES = 2 << 20 };

typedef struct service {
    cnk_links *links;
    _Atomic uint64_t calls_open;
    bool started;
} service;

static service services[NODES + 1]; /* the last is the clone's */
static cnk_meta_config options[LINK_OPTIONS_MAX];
static size_t option_count;

UNDO_OPERATION(alter, cnk_alter_configs, cnk_broker_alter_configs)

static service *service_of(const node *n) {
    return &services[link_world.clone && n == link_world.clone->nodes ? NODES : n->index];
}

void link_option(const char *name, const char *value) {
    static char texts[LINK_OPTIONS_MAX][2][NAME_BYTES];
    if (option_count == LINK_OPTIONS_MAX) abort();
    cnk_meta_config *o = &options[option_count];
    snprintf(o->name = texts[option_count][0], NAME_BYTES, "link." LINK_NAME ".%s", name);
    snprintf(o->value = texts[option_count][1], NAME_BYTES, "%s", value);
    option_count++;
}

void link_service_begin(void) {
    option_count = 0;
    link_option("bootstrap.servers", "kafka:9001,kafka:9002");
}

/* ---- life ---- */

static void on_log(void *arg, bool warning, const char *text) {
    const node *n = arg;
    if (alive(n)) trace(the_sim, "node %d %s: %s", n->index + 1, warning ? "warns" : "says", text);
}

static void open_links(node *n, service *s) {
    chronik_error err = CHRONIK_ERROR_INIT;
    const cnk_links_options o = {.io = sim_world_io(n->world),
                                 .broker = n->broker,
                                 .options = options,
                                 .option_count = option_count,
                                 .host_name = "host",
                                 .buffer_bytes = chance(the_sim, 1, 8) ? SMALL_BUFFER_BYTES : 0,
                                 .calls_open = &s->calls_open,
                                 .log = on_log,
                                 .arg = n};
    link_net_attach(n);
    s->started = false;
    s->calls_open = 0;
    if (cnk_links_open(&o, &err, &s->links) != 0) violation(the_sim, "the links do not open: %s", err.text);
}

static void run_start(void *links) { cnk_links_start(links); }

void link_service_step(node *n) {
    service *s = service_of(n);
    if (s->started || !alive(n) || !n->ready) return;
    s->started = true;
    sim_world_on(n->world, 0, run_start, s->links);
}

static void run_stop(void *arg) {
    cnk_shard *shard = arg;
    cnk_links_stop(service_of(shard->broker->options.hook_arg)->links, shard);
}

static bool has_stopped(void *s) { return ((service *)s)->calls_open == 0; }

void link_service(node *n, node_event event) {
    service *s = service_of(n);
    if (event == NODE_OPENED) open_links(n, s);
    for (unsigned i = 0; event == NODE_STOPS && i < n->shards; i++)
        sim_world_on(n->world, i, run_stop, cnk_broker_shard(n->broker, i));
    if (event != NODE_ENDS) return;
    if (!sim_world_run_until(n->world, has_stopped, s, 10 * SIM_SECOND))
        violation(the_sim, "the links of node %d do not stop", n->index + 1);
    link_net_check_closed(n);
    cnk_links_free(s->links);
    s->links = NULL;
}

/* ---- options ---- */

/* Sets or, for NULL, deletes an option of a topic or, for "", of all brokers. */
static bool alter(sim *t, const char *topic, const char *name, const char *value) {
    static const cnk_context of_link = {.link = true};
    static cnk_alter_configs op;
    static cnk_alter_topic item;
    static cnk_topic_setting setting;
    static uint8_t change;
    change = value ? CNK_CHANGE_SET : CNK_CHANGE_DELETE;
    setting = (cnk_topic_setting){cnk_text_of(name), cnk_text_of(value)};
    item = (cnk_alter_topic){
        .broker = !*topic, .name = cnk_text_of(topic), .settings = &setting, .changes = &change, .setting_count = 1};
    op = (cnk_alter_configs){
        .context = *topic ? &of_link : NULL, .timeout_ms = ADMIN_MS, .topics = &item, .topic_count = 1};
    if (!link_call(t, NULL, start_alter, &op)) return false;
    trace(t, "%s=%s: %s %s", name, value ? value : "", chronik_error_name(item.error), item.error_text);
    return item.error == 0;
}

void link_set(sim *t, const char *name, const char *value) {
    static char whole[NAME_BYTES];
    snprintf(whole, sizeof whole, "link." LINK_NAME ".%s", name);
    UNTIL(t, alter(t, "", whole, value), "an option of the link is set");
}

void link_remove(sim *t) {
    link_set(t, "forward", NULL);
    UNTIL(t, alter(t, LINK_READINGS, CNK_LINK_MARK_FORWARD, NULL), "the topic loses its mark");
}

/* ---- surveys ---- */

static struct asking {
    cnk_service_task task;
    cnk_link_survey survey;
    undo_call *call;
    const char *sought; /* a row's state, or a part of a fact */
    bool found, complete;
    uint64_t counts[CNK_LINK_COUNTS];
} asking;

static uint64_t index_before_skip;

static void check_skip(const cnk_link_row *row) {
    const cnk_partition *p = link_leader(the_sim, row->topic, row->partition);
    if (row->error == 0 && p && cnk_log_commit_index(cnk_link_partition_log(p)) <= index_before_skip)
        violation(the_sim, "a skip is answered before it is committed");
}

static void check_json(const char *members) {
    const size_t size = strlen(members) + sizeof "{}";
    const cnk_json_value *json;
    cnk_arena arena;
    cnk_arena_init(&arena, 4096, 0);
    char *object = cnk_arena_alloc(&arena, size);
    snprintf(object, size, "{%s}", members);
    if (cnk_json_tree(object, size - 1, &arena, NULL, &json) != 0)
        violation(the_sim, "the status is not JSON: %s", object);
    cnk_arena_free(&arena);
}

static void on_surveyed(cnk_service_task *task) {
    const cnk_link_survey *s = &asking.survey;
    asking.complete = task->error == 0;
    if (task->error != 0)
        trace(the_sim, "the command fails: %s %s", chronik_error_name(task->error), task->text ? task->text : "");
    for (size_t i = 0; i < s->row_count; i++) {
        if (s->command.verb == CNK_LINK_SKIP) check_skip(&s->rows[i]);
        asking.complete &= s->rows[i].state > CNK_LINK_STARTING;
        for (int k = 0; k < CNK_LINK_COUNTS; k++) asking.counts[k] += s->rows[i].counts[k];
        const char *state = cnk_link_state_name(s->rows[i].state);
        asking.found |= asking.sought && strcmp(state, asking.sought) == 0;
        trace(the_sim, "%s-%d is %s at %lld: %s %s", s->rows[i].topic, s->rows[i].partition, state,
              (long long)s->rows[i].position, s->rows[i].reason, s->rows[i].outcome);
    }
    for (size_t i = 0; asking.sought && !s->command.one_partition && i < s->fact_count; i++) {
        if (s->facts[i].kind != CNK_LINK_FACT_NODE)
            trace(the_sim, "the link tells: %s %s", s->facts[i].subject, s->facts[i].text);
        if (s->facts[i].kind == CNK_LINK_FACT_MEMBERS) check_json(s->facts[i].text);
        asking.found |= strstr(s->facts[i].text, asking.sought) != NULL;
    }
    cnk_link_survey_end(&asking.survey);
    cnk_service_task_close(task);
    undo_answer(asking.call);
}

static int start_survey(cnk_shard *shard, undo_call *call) {
    service *s = service_of(call->at);
    if (cnk_service_task_open(&asking.task, shard, &s->calls_open) != 0) abort();
    asking.call = call;
    cnk_link_survey_run(&asking.task, s->links, &asking.survey, on_surveyed);
    return CNK_PENDING;
}

static bool survey(sim *t, cnk_link_command command, const char *sought) {
    if (t->failed) return false;
    command.link = LINK_NAME;
    asking = (struct asking){.survey.command = command, .sought = sought};
    return link_call(t, NULL, start_survey, NULL);
}

int64_t link_count(sim *t, cnk_link_count count) {
    UNTIL(t, survey(t, (cnk_link_command){0}, NULL) && asking.complete, "the status has all partitions");
    return (int64_t)asking.counts[count];
}

/* After a no, these let some time pass, so that a caller may repeat them. */
static bool ask(sim *t, cnk_link_command command, const char *sought) {
    if (survey(t, command, sought) && asking.found) return true;
    cluster_steps(t, LINK_SECOND / 2);
    return false;
}

bool link_status_has(sim *t, const char *text) { return ask(t, (cnk_link_command){0}, text); }

bool link_promote(sim *t, bool force) {
    return ask(t, (cnk_link_command){.verb = CNK_LINK_PROMOTE, .topics = LINK_PLAIN "*", .force = force},
               "\"done\":true");
}

bool link_is(sim *t, const char *topic, const char *state) {
    return ask(t, (cnk_link_command){.topics = topic, .one_partition = true}, state);
}

bool link_skip(sim *t, const char *topic, const char *state) {
    if (strcmp(state, "gone") == 0) { /* another cluster stops all partitions */
        index_before_skip = 0;
        (void)ask(t, (cnk_link_command){.verb = CNK_LINK_SKIP, .topics = topic}, NULL);
    } else if (link_is(t, topic, state)) {
        const cnk_partition *p = link_leader(t, topic, 0);
        index_before_skip = p ? cnk_log_commit_index(cnk_link_partition_log(p)) : 0;
        (void)ask(t, (cnk_link_command){.verb = CNK_LINK_SKIP, .topics = topic, .one_partition = true}, NULL);
    }
    return link_is(t, topic, strcmp(topic, LINK_READINGS) == 0 ? "forwarding" : "following");
}
