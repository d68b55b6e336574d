/* Three registries share one topic, as the nodes of a cluster do. The broker crashes, and compacts at once.
 *
 * Each client has a subject, and goes round: register some versions, list them, delete the subject, delete it
 * permanently, see that it is gone. It sends each request to any registry, and repeats one that fails. So every answer
 * is known, except for the ids. No id may ever stand for two schemas.
 *
 * Every other subject lies in a context. Some first versions come as from another registry, with an odd key. */
#include <stdio.h>
#include <stdlib.h>

#include "mutations/switches.h"
#include "platform/base/put.h"
#include "schemas/registry/call.h"
#include "sim/node_sim.h"

enum { REGISTRIES = 3, CLIENTS = 4, VERSIONS = 2, IDS_MAX = 20000, STEPS_MAX = 300 };
enum { LIST = VERSIONS, DELETE, PURGE, GONE, STAGES }; /* the earlier stages register */

typedef struct client {
    struct world *world;
    cnk_registry_call call;
    cnk_http_arguments arguments;
    char subject[32];
    unsigned registry, stage, schema;
    bool odd;                    /* its first version gets an odd key */
    bool busy, canceled, unsure; /* unsure: a failed request may have had its effect */
    char content[200];
} client;

typedef struct world {
    cnk_rng rng;
    sim_node node;
    cnk_registry *registries[REGISTRIES];
    _Atomic uint64_t calls_open;
    client clients[CLIENTS];
    unsigned client_count, newest_schema, schema_of[IDS_MAX];
} world;

static struct { unsigned long long answers, failures; } totals;

static long number_in(const char *body, const char *member) {
    const char *at = strstr(body, member);
    return at ? strtol(at + strlen(member), NULL, 10) : 0;
}

static bool is_right(const client *c, int code, const char *body) {
    const long id = number_in(body, "\"id\":");
    switch (c->stage) {
    case LIST: return strcmp(body, "[1,2]") == 0;
    case DELETE: return code == 0 || (c->unsure && code == REGISTRY_SUBJECT_DELETED);
    case PURGE: return code == 0 || (c->unsure && code == REGISTRY_NO_SUBJECT);
    case GONE: return code == REGISTRY_NO_SUBJECT;
    default: break;
    }
    if (id < 1 || id >= IDS_MAX || number_in(body, "\"version\":") != (long)c->stage + 1) return false;
    if (!c->world->schema_of[id]) c->world->schema_of[id] = c->schema;
    return c->world->schema_of[id] == c->schema;
}

static void on_done(cnk_registry_call *call) {
    client *c = CNK_CONTAINER(call, client, call);
    world *w = c->world;
    cnk_registry_request *q = &call->request;
    cnk_write_u8(&q->body, 0);
    const char *body = (const char *)q->body.data;
    const bool dead = w->node.killed || sim_node_dead(&w->node);
    const bool failed = dead || (cnk_registry_status(q->code) >= 500 && c->canceled);
    sim_node_say(&w->node, "%s, stage %u, registry %u: %s", q->subject, c->stage, c->registry, body);
    if (!failed && !is_right(c, q->code, body))
        sim_node_wrong(&w->node, "%s gets in stage %u: %s", q->subject, c->stage, body);
    cnk_registry_answer_clear(q);
    c->busy = false;
    c->unsure = failed;
    totals.failures += failed;
    if (failed) return;
    totals.answers++;
    c->stage = (c->stage + 1) % STAGES;
    c->odd = cnk_rng_chance(&w->rng, 1, 3);
    /* Some schemas are in several subjects. */
    if (c->schema == w->newest_schema || cnk_rng_chance(&w->rng, 2, 3)) w->newest_schema++;
    c->schema = w->newest_schema;
}

static int write_odd(cnk_registry_request *q) {
    const client *c = CNK_CONTAINER(q, client, call.request);
    const cnk_registry_version *v = cnk_registry_by_subject(q->image, q->subject, 1);
    const int id = v ? v->id : q->image ? q->image->highest_id + 1 : 1;
    char key[100], value[sizeof c->content + 30];
    snprintf(key, sizeof key, "{\"subject\":\"%.20s\",\"version\":1,\"keytype\":\"SCHEMA\"}", q->subject);
    snprintf(value, sizeof value, "{\"id\":%d,%s", id, c->content + 1);
    const cnk_record_spec record = {
        q->change.now_ms, (uint8_t *)key, (uint8_t *)value, strlen(key), strlen(value), NULL, 0};
    if (!v) q->change.error = cnk_batch_builder_add(&q->change.batch, &record);
    cnk_putf(&q->body, "{\"id\":%d,\"version\":1}", id);
    return 0;
}

static void run_request(void *arg) {
    static const cnk_registry_route odd = {write_odd, REGISTRY_CHANGES, false};
    static cnk_http_argument flags[] = {{.name = "permanent", .number = 1}, {.name = "deleted", .number = 1}};
    static const cnk_context anybody;
    client *c = arg;
    const bool deletes = c->stage == DELETE || c->stage == PURGE;
    const int number = (int)(c - c->world->clients);
    snprintf(c->subject, sizeof c->subject, "%ss%d", number % 2 ? ":.c:" : "", number);
    snprintf(c->content, sizeof c->content, "{\"schemaType\":\"JSON\",\"schema\":\"{\\\"title\\\":\\\"%u\\\"}\"}",
             c->schema);
    c->call = (cnk_registry_call){
        .request.content = cnk_text_of(c->content), .user = &anybody, .takes_over = true, .done = on_done};
    c->busy = true;
    c->canceled = false;

    cnk_registry_operation operation = deletes ? REGISTRY_DELETE_SUBJECT : REGISTRY_LIST_VERSIONS;
    if (c->stage < LIST) operation = REGISTRY_REGISTER;
    c->arguments =
        (cnk_http_arguments){.at = flags, .count = c->stage >= PURGE ? 2 : 0, .names = {cnk_text_of(c->subject)}};
    if (cnk_registry_request_set(&c->call.request, operation, CNK_RIGHT_WRITE, true, &c->arguments)) abort();
    if (c->odd && c->stage == 0) c->call.request.route = &odd;
    if (cnk_registry_call_begin(c->world->registries[c->registry], &c->call)) abort();
}

static void run_cancel(void *arg) {
    client *c = arg;
    c->canceled = true;
    if (c->busy) cnk_registry_call_cancel(&c->call);
}

static void run_stop(void *arg) { cnk_registry_stop(arg); }
static bool is_idle(void *arg) { return ((world *)arg)->calls_open == 0; }

static void on_registry(world *w, unsigned registry, void (*run)(void *arg), void *arg) {
    sim_world_on(w->node.world, registry % w->node.shards, run, arg);
}

static void step(world *w) {
    client *c = &w->clients[cnk_rng_below(&w->rng, w->client_count)];
    if (!c->busy) {
        /* The last registry is seldom asked, so it falls behind. */
        c->registry = cnk_rng_chance(&w->rng, 1, 8) ? REGISTRIES - 1 : (unsigned)cnk_rng_below(&w->rng, REGISTRIES - 1);
        on_registry(w, c->registry, run_request, c);
    } else if (cnk_rng_chance(&w->rng, 1, 20)) {
        on_registry(w, c->registry, run_cancel, c);
    }
    sim_world_run(w->node.world,
                  cnk_rng_below(&w->rng, cnk_rng_chance(&w->rng, 1, 15) ? 2 * SIM_SECOND : 5 * SIM_MILLISECOND));
}

static void live(world *w) {
    sim_node *node = &w->node;
    for (unsigned i = 0; i < REGISTRIES; i++)
        if (cnk_registry_open(cnk_broker_shard(node->broker, i % node->shards), sim_world_io(node->world),
                              &w->calls_open, &w->registries[i]))
            abort();
    for (uint64_t n = cnk_rng_below(&w->rng, STEPS_MAX); n > 0 && !node->failed; n--) step(w);
    sim_world_kill(node->world);
    sim_node_kill(node);
    for (client *c = w->clients; c < w->clients + w->client_count; c++) on_registry(w, c->registry, run_cancel, c);
    for (unsigned i = 0; i < REGISTRIES; i++) on_registry(w, i, run_stop, w->registries[i]);
    if (!sim_world_run_until(node->world, is_idle, w, 100 * SIM_SECOND))
        sim_node_wrong(node, "a registry does not stop");
    sim_node_end(node);
    for (unsigned i = 0; i < REGISTRIES; i++) cnk_registry_free(w->registries[i]);
}

/* Tombstones outlast one load of the topic, as the registry requires, but not the pauses between requests. */
static const cnk_broker_config_row configs[] = {
    {.name = "log.cleaner.delete.retention.ms", .value = "1000", .type = CNK_CONFIG_LONG, .set = true},
    {.name = "log.cleaner.min.cleanable.ratio", .value = "0", .type = CNK_CONFIG_DOUBLE, .set = true}};

static bool run_seed(sim_run *run) {
    world *w = calloc(1, sizeof *w);
    if (!w) abort();
    cnk_rng_seed(&w->rng, run->seed);
    sim_node_init(&w->node, run, &w->rng);
    w->node.options.configs = configs;
    w->node.options.config_count = sizeof configs / sizeof configs[0];
    w->client_count = 1 + (unsigned)cnk_rng_below(&w->rng, CLIENTS);
    for (unsigned i = 0; i < CLIENTS; i++) w->clients[i] = (client){.world = w, .schema = ++w->newest_schema};
    while (sim_node_goes_on(&w->node, 6, 6, 0)) {
        sim_node_boot(&w->node);
        if (sim_node_open(&w->node)) live(w);
        sim_node_free(&w->node);
    }
    const bool right = sim_node_over(&w->node);
    free(w);
    return right;
}

static void bug_set(size_t bug) { cnk_registry_bug = (enum cnk_registry_bug)bug; }
static void print_totals(void) { printf("%llu answers, %llu failed requests", totals.answers, totals.failures); }

int main(int argc, char **argv) {
    static const char *const names[] = {"none", "no-compare", "id-forgotten", "gaps-ignored", "keys-forgotten", NULL};
    static const sim_program program = {"sim_registry", 5, names, bug_set, run_seed, print_totals};
    return sim_main(&program, argc, argv);
}
