/* Waits on a kclient, and words its failures for the command line. The loop runs only during a request. Jobs run in place, so
 * there are no threads, and the program may fork. */
#include "client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <chronik/io_event.h>
#include <chronik/io_posix.h>
#include <event2/event.h>
#include <librdkafka/rdkafka.h>

#include "certificates.h"
#include "broker/kclient/kclient.h"
#include "common/directory.h"
#include "assembly/multiprocess/tool.h"
#include "options.h"
#include "platform/base/map.h"
#include "print.h"
#include "properties.h"

enum { RESPONSE_BYTES_MAX = 1 << 30, PAUSE_MS = 100, CHUNK_BYTES = 512, APIS = 128 };
enum { SAME_WAIT_MS = 1000 }; /* steps of a command that follow each other so closely share one timeout */

/* The oldest versions that Kafka 4 answers and that have the fields in use, so that brokers from 2.7 on answer too. */
static const struct {
    uint8_t min, max;
} spoken[APIS] = {
    [CNK_KAFKA_API_ALTER_CLIENT_QUOTAS] = {0, 0},
    [CNK_KAFKA_API_ALTER_PARTITION_REASSIGNMENTS] = {0, 0},
    [CNK_KAFKA_API_ALTER_SHARE_GROUP_OFFSETS] = {0, 0},
    [CNK_KAFKA_API_ALTER_USER_SCRAM_CREDENTIALS] = {0, 0},
    [CNK_KAFKA_API_CONSUMER_GROUP_DESCRIBE] = {0, 0},
    [CNK_KAFKA_API_CREATE_ACLS] = {1, 1},
    [CNK_KAFKA_API_CREATE_PARTITIONS] = {1, 1},
    [CNK_KAFKA_API_CREATE_TOPICS] = {4, 4},
    [CNK_KAFKA_API_DELETE_ACLS] = {1, 1},
    [CNK_KAFKA_API_DELETE_GROUPS] = {1, 1},
    [CNK_KAFKA_API_DELETE_RECORDS] = {1, 1},
    [CNK_KAFKA_API_DELETE_SHARE_GROUP_OFFSETS] = {0, 0},
    [CNK_KAFKA_API_DELETE_TOPICS] = {3, 3},
    [CNK_KAFKA_API_DESCRIBE_ACLS] = {1, 1},
    [CNK_KAFKA_API_DESCRIBE_CLIENT_QUOTAS] = {0, 0},
    [CNK_KAFKA_API_DESCRIBE_CLUSTER] = {0, 0},
    [CNK_KAFKA_API_DESCRIBE_CONFIGS] = {1, 1},
    [CNK_KAFKA_API_DESCRIBE_GROUPS] = {0, 4},
    [CNK_KAFKA_API_DESCRIBE_LOG_DIRS] = {1, 1},
    [CNK_KAFKA_API_DESCRIBE_PRODUCERS] = {0, 0},
    [CNK_KAFKA_API_DESCRIBE_SHARE_GROUP_OFFSETS] = {1, 1},
    [CNK_KAFKA_API_DESCRIBE_TOPIC_PARTITIONS] = {0, 0},
    [CNK_KAFKA_API_DESCRIBE_TRANSACTIONS] = {0, 0},
    [CNK_KAFKA_API_DESCRIBE_USER_SCRAM_CREDENTIALS] = {0, 0},
    [CNK_KAFKA_API_FETCH] = {10, 11},
    [CNK_KAFKA_API_FIND_COORDINATOR] = {1, 1},
    [CNK_KAFKA_API_HEARTBEAT] = {1, 1},
    [CNK_KAFKA_API_INCREMENTAL_ALTER_CONFIGS] = {0, 0},
    [CNK_KAFKA_API_INIT_PRODUCER_ID] = {1, 1},
    [CNK_KAFKA_API_JOIN_GROUP] = {2, 2},
    [CNK_KAFKA_API_LEAVE_GROUP] = {1, 1},
    [CNK_KAFKA_API_LIST_CONFIG_RESOURCES] = {1, 1},
    [CNK_KAFKA_API_LIST_GROUPS] = {4, 5},
    [CNK_KAFKA_API_LIST_OFFSETS] = {1, 2},
    [CNK_KAFKA_API_LIST_PARTITION_REASSIGNMENTS] = {0, 0},
    [CNK_KAFKA_API_LIST_TRANSACTIONS] = {0, 0},
    [CNK_KAFKA_API_METADATA] = {4, 4},
    [CNK_KAFKA_API_OFFSET_COMMIT] = {2, 2},
    [CNK_KAFKA_API_OFFSET_DELETE] = {0, 0},
    [CNK_KAFKA_API_OFFSET_FETCH] = {2, 5},
    [CNK_KAFKA_API_SHARE_ACKNOWLEDGE] = {2, 2},
    [CNK_KAFKA_API_SHARE_FETCH] = {2, 2},
    [CNK_KAFKA_API_SHARE_GROUP_DESCRIBE] = {1, 1},
    [CNK_KAFKA_API_SHARE_GROUP_HEARTBEAT] = {1, 1},
    [CNK_KAFKA_API_STREAMS_GROUP_DESCRIBE] = {0, 0},
    [CNK_KAFKA_API_SYNC_GROUP] = {1, 1},
    [CNK_KAFKA_API_WRITE_TXN_MARKERS] = {1, 1},
};

typedef struct response {
    cnk_arena arena;
    max_align_t value[];
} response;

static struct event_base *base;
static cnk_kclient *client;
static cnk_kclient_failure failure; /* of the last call */
static cnk_map hanging; /* by node: why it could not be reached within the whole timeout; it gets no second try */
static cnk_arena items = {.chunk_size = CHUNK_BYTES}; /* of the next request */
static int timeout_ms;
static struct { int64_t began_ms, last_ms; } retries;
static const char *brokers;
static bool waits; /* for a broker that is not up yet */

int64_t ctl_now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- errors ------------------------------------------------------------------------------------------------------- */

const char *ctl_error(int code, const char *message) {
    if (message && *message) return message;
    if (code == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR)
        return "a disk or the object store is full, too slow or failing; 'chronik-ctl check' gives the cause and the "
               "remedy";

    const char *text = rd_kafka_err2str((rd_kafka_resp_err_t)code);
    return strncmp(text, "Broker: ", 8) == 0 ? text + 8 : text;
}

static int64_t wait_began_ms(void) {
    const int64_t now_ms = ctl_now_ms();
    return retries.last_ms != 0 && now_ms - retries.last_ms < SAME_WAIT_MS ? retries.began_ms : now_ms;
}

static uint32_t request_timeout_ms(void) {
    const int64_t left_ms = wait_began_ms() + timeout_ms - ctl_now_ms();
    return left_ms > SAME_WAIT_MS ? (uint32_t)left_ms : SAME_WAIT_MS;
}

bool ctl_again(int code, int64_t *began) {
    static const int passing[] = {
        RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,      RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION,
        RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE, RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS,
        RD_KAFKA_RESP_ERR_NOT_COORDINATOR,           RD_KAFKA_RESP_ERR_NOT_CONTROLLER,
    };
    size_t i = 0;
    while (i < sizeof passing / sizeof *passing && passing[i] != code) i++;
    if (i == sizeof passing / sizeof *passing) return false;

    if (*began == 0) *began = wait_began_ms();
    retries.began_ms = *began;
    retries.last_ms = ctl_now_ms();
    if (ctl_now_ms() - *began > timeout_ms) return false;
    nanosleep(&(struct timespec){.tv_nsec = PAUSE_MS * 1000000}, NULL);
    return true;
}

static void *need(void *memory) {
    if (!memory) ctl_die(CTL_FAILED, "out of memory");
    return memory;
}

static _Noreturn void die_of_login(void) {
    const char *blank = ctl_secure.password ? strrchr(ctl_secure.password, ' ') : NULL;
    if (ctl_on_failure) ctl_on_failure(failure.error, failure.detail);
    ctl_die(CTL_FAILED, "%s cannot log in: %s%s", ctl_secure.user, failure.detail,
            blank && !blank[1] ? " (sasl.password ends with a blank)" : "");
}

static _Noreturn void die_of_failure(void) {
    const char *at = ctl_text("%s:%d", failure.address.host, failure.address.port), *user = ctl_secure.user;
    char text[1024];
    if (directory_is_open()) at = "the directory's server";
    if (directory_is_open() && (failure.cause == CNK_KCLIENT_LOST || failure.cause == CNK_KCLIENT_TURNED_AWAY)) {
        directory_explain();
        ctl_die(CTL_FAILED, "%s closed the connection", at);
    }

    switch (failure.cause) {
    case CNK_KCLIENT_SILENT:
        ctl_die(CTL_FAILED, "%s has not answered %s within %d s; --timeout gives it longer", at, failure.detail,
                timeout_ms / 1000);
    case CNK_KCLIENT_LOST:
    case CNK_KCLIENT_TURNED_AWAY:
        ctl_die(CTL_FAILED, "%s closed the connection%s", at,
                ctl_secure.login ? ""
                : ctl_secure.tls
                    ? "; it may want a login: -X sasl.username=NAME -X sasl.password=PASSWORD, or both in a "
                      "file for --command-config. security.protocol must then be SASL_SSL, or unset"
                    : "; it may want a login or TLS: --command-config FILE, or -X NAME=VALUE");
    case CNK_KCLIENT_SPEAKS_TLS:
        ctl_die(CTL_FAILED, "%s speaks TLS: -X security.protocol=SSL, or SASL_SSL with a login", at);
    case CNK_KCLIENT_NOT_KAFKA:
        ctl_die(CTL_FAILED, "the server at %s is not a Kafka broker; check the host and the port", at);
    case CNK_KCLIENT_MALFORMED: ctl_die(CTL_FAILED, "the broker's response to %s is invalid", failure.detail);
    case CNK_KCLIENT_NO_MECHANISM:
        ctl_die(CTL_FAILED,
                "the broker does not offer the mechanism %s, only %s; choose one with -X sasl.mechanism=NAME",
                ctl_secure.mechanism, failure.detail);
    case CNK_KCLIENT_NO_LOGIN: ctl_die(CTL_FAILED, "%s wants no login here: %s", at, ctl_error(failure.error, NULL));
    case CNK_KCLIENT_LOGIN_REFUSED: die_of_login();
    case CNK_KCLIENT_BAD_CHALLENGE:
        ctl_die(CTL_FAILED, "%s sent an invalid SCRAM message during the login of %s", at, user);
    case CNK_KCLIENT_BAD_PROOF:
        ctl_die(CTL_FAILED, "%s failed to prove that it knows the password of %s; check that it is the right broker",
                at, user);
    default: break;
    }
    cnk_kclient_failure_print(&failure, text, sizeof text);
    ctl_die(CTL_FAILED, "%s", text);
}

/* The failure lacks the certificate, so another connection fetches it. */
static const char *why_untrusted(void) {
    connection c;
    char why[CONNECTION_WHY_BYTES];
    if (connection_open(&c, failure.address.host, ctl_text("%d", failure.address.port), timeout_ms, why))
        (void)connection_secure(&c, ctl_trust(), why);
    connection_close(&c);
    return c.is_other_host ? ctl_text("%s", why) : ctl_text(CNK_TLS_UNTRUSTED "%s. " CTL_CA_REMEDY, failure.detail);
}

/* Returns why no broker is there. Any other failure ends the program. */
static const char *absence(void) {
    const bool at_first_request = strcmp(failure.detail, "ApiVersions") == 0,
               silent = failure.cause == CNK_KCLIENT_SILENT;
    if (failure.cause == CNK_KCLIENT_UNREACHABLE) return ctl_text("%s", failure.detail);
    if (failure.cause == CNK_KCLIENT_TLS_FAILED) return ctl_text(CONNECTION_TLS_FAILED "%s", failure.detail);
    if (failure.cause == CNK_KCLIENT_UNTRUSTED) return why_untrusted();
    if (at_first_request && waits && (silent || failure.cause == CNK_KCLIENT_TURNED_AWAY))
        return "it has closed the connection, or has not answered";
    if (at_first_request && silent)
        return ctl_text("it has not answered within %d s; --timeout gives it longer", timeout_ms / 1000);
    die_of_failure();
}

/* ---- the client --------------------------------------------------------------------------------------------------- */

static cnk_kclient_config *configure(const chronik_io *io) {
    const ctl_security *s = &ctl_secure;
    const char *const properties[][2] = {
        {"bootstrap.servers", directory_is_open() ? CNK_SHARED_TOOL_ADDRESS : brokers},
        {"security.protocol", ctl_text("%s%s", s->login ? "SASL_" : "", s->tls ? "SSL" : "PLAINTEXT")},
        {"sasl.mechanism", s->login ? s->mechanism : NULL},
        {"sasl.username", s->user},
        {"sasl.password", s->password},
        {"ssl.ca.pem", s->ca},
        {"ssl.certificate.pem", s->certificate},
        {"ssl.key.pem", s->tls ? ctl_pem_check() : NULL},
        {"ssl.endpoint.identification.algorithm", s->any_name ? "none" : NULL},
        {"enable.ssl.certificate.verification", s->any_certificate ? "false" : NULL},
    };
    cnk_kclient_config *config = need(cnk_kclient_config_new(io));
    chronik_error err = CHRONIK_ERROR_INIT;
    int rc = 0;
    for (size_t i = 0; !rc && i < sizeof properties / sizeof *properties; i++)
        if (properties[i][1]) rc = cnk_kclient_config_set(config, properties[i][0], properties[i][1], &err);
    if (s->token_file) cnk_kclient_config_token_source(config, ctl_token);
    if (!rc && !cnk_kclient_config_finish(config, &err)) return config;
    if (strstr(err.text, "bootstrap.servers")) ctl_die(CTL_USAGE, "-b takes HOST:PORT, and not '%s'", brokers);
    ctl_die(CTL_USAGE, "%s", err.text);
}

static void finish_job(chronik_post *post) {
    chronik_job *job = CNK_CONTAINER(post, chronik_job, post);
    job->done(job);
}

static void run_job(void *jobs, unsigned lane, chronik_job *job) {
    (void)jobs, (void)lane;
    while (job->step(job) != CHRONIK_JOB_DONE) continue;
    job->post.run = finish_job;
    job->loop->ops->defer(job->loop->self, &job->post);
}

static int connect_to_directory(void *net, const char *host, uint16_t port, int ms, chronik_error *err, int *ret_fd) {
    (void)net, (void)host, (void)port, (void)ms;
    *ret_fd = directory_connect(false, err);
    if (*ret_fd < 0) ctl_die(CTL_FAILED, "%s", err->text);
    return 0;
}

static void open_client(void) {
    static chronik_net_ops net;
    static chronik_jobs_ops jobs;
    chronik_io *io = NULL;
    chronik_io_event *event = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    base = need(event_base_new());
    if (chronik_io_posix_new(NULL, &err, &io) || chronik_io_event_new(base, &err, &event))
        ctl_die(CTL_FAILED, "%s", err.text);
    jobs = *io->jobs_ops;
    jobs.submit = run_job;
    io->jobs_ops = &jobs;
    if (directory_is_open()) {
        net = *io->net_ops;
        net.connect = connect_to_directory;
        io->net_ops = &net;
    }
    const cnk_kclient_options options = {.io = io,
                                         .loop = chronik_io_event_loop(event),
                                         .config = configure(io),
                                         .client_id = "chronik-ctl",
                                         .response_bytes_max = RESPONSE_BYTES_MAX,
                                         .setup_timeout_ms = (uint32_t)timeout_ms,
                                         .interactive = true};
    if (cnk_kclient_new(&options, &client)) ctl_die(CTL_FAILED, "out of memory");
}

void ctl_client_init(const ctl *c) {
    brokers = ctl_value(c, CTL_BROKERS);
    timeout_ms = (int)ctl_number(c, CTL_TIMEOUT, 30, 1, 86400) * 1000;
}

void ctl_client_wait(int ms) {
    timeout_ms = ms > 1000 ? ms : 1000;
    waits = true;
}

bool ctl_client_handshake_failed(void) {
    return failure.cause == CNK_KCLIENT_TLS_FAILED || failure.cause == CNK_KCLIENT_UNTRUSTED;
}

void ctl_client_forget(void) {
    client = NULL;
    hanging = (cnk_map){0};
}

/* The call's `arg` becomes a copy of the response, whose strings end with a NUL. */
static void on_done(cnk_kclient_call *call) {
    if (call->status) failure = *call->failure;
    if (!call->response) return;
    const cnk_kafka_struct *root = call->response_message->root;
    response *r = ctl_alloc(1, sizeof *r + root->size);
    cnk_arena_init(&r->arena, CHUNK_BYTES, 0);
    call->arg = memcpy(r->value, need(cnk_kafka_copy(root, call->response, &r->arena)), root->size);
}

static int await(const cnk_kclient_call *call) {
    while (cnk_kclient_busy(call))
        if (event_base_loop(base, EVLOOP_ONCE) < 0) ctl_die(CTL_FAILED, "the event loop has failed");
    return call->status;
}

/* ---- connections -------------------------------------------------------------------------------------------------- */

/* Returns NULL, or why no broker is there. Each address has the whole timeout. */
static const char *try_connect(int32_t node) {
    cnk_kclient_call call = {.node = node, .timeout_ms = UINT32_MAX, .done = on_done};
    if (cnk_kclient_connection(client, node, 0)) return NULL;
    cnk_kclient_connect(client, &call);
    return await(&call) ? absence() : NULL;
}

static void connect_first(void) {
    int64_t began = ctl_now_ms();
    if (!client) open_client();
    const char *why = try_connect(CTL_ANY_NODE);
    if (why && waits) ctl_note("waiting for a broker at %s: %s", brokers, why);
    while (why && waits && ctl_again(RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, &began)) why = try_connect(CTL_ANY_NODE);
    if (!why) return;
    if (!directory_is_open()) directory_explain();
    if (ctl_on_failure)
        ctl_on_failure(RD_KAFKA_RESP_ERR__TIMED_OUT, ctl_text("no broker answers at %s: %s", brokers, why));
    ctl_die(CTL_FAILED, "no broker answers at %s: %s. -b HOST:PORT names another one", brokers, why);
}

static const cnk_kclient_address *address_of(int32_t node) {
    const cnk_kclient_address *address = cnk_kclient_address_of(client, node);
    if (!address) ctl_die(CTL_FAILED, "the cluster has no node %" PRId32 " any more; try again", node);
    return address;
}

const char *ctl_address(int32_t node) { return ctl_text("%s:%d", address_of(node)->host, address_of(node)->port); }

/* Returns NULL, or why the node cannot be reached. It becomes CTL_ANY_NODE if the first connection leads to it. */
static const char *try_node(int32_t *node) {
    connect_first();
    const cnk_kclient_address *first = address_of(CTL_ANY_NODE), *own = address_of(*node);
    if (strcmp(own->host, first->host) == 0 && own->port == first->port) *node = CTL_ANY_NODE;
    const int64_t began = ctl_now_ms();
    const char *why = cnk_map_get(&hanging, (uint32_t)*node);
    if (why || !(why = try_connect(*node))) return why;
    char *text =
        ctl_text("node %" PRId32 " cannot be reached at %s, the address that it advertises (advertised.addr): %s",
                 *node, ctl_address(*node), why);
    if (ctl_now_ms() - began >= timeout_ms) (void)cnk_map_put(&hanging, (uint32_t)*node, text);
    return text;
}

static int32_t find_node(int32_t node) {
    const char *why = try_node(&node);
    if (why) ctl_die(CTL_FAILED, "%s", why);
    return node;
}

bool ctl_reaches(int32_t node) {
    static int32_t told = CTL_ANY_NODE;
    const char *why = try_node(&node);
    if (!why) return true;
    if (told != node) ctl_note("%s", why);
    told = node;
    return false;
}

int ctl_versions(int32_t node, int key, int *ret_oldest) {
    node = find_node(node);
    return cnk_kclient_offered(client, node, 0, key, ret_oldest);
}

bool ctl_knows(int32_t node, int key) {
    int oldest;
    return ctl_versions(node, key, &oldest) >= spoken[key].min && oldest <= spoken[key].max;
}

const char *ctl_host(int32_t node) { return ctl_text("%s", address_of(find_node(node))->host); }

/* ---- requests ----------------------------------------------------------------------------------------------------- */

cnk_kafka_string ctl_string(const char *text) {
    if (text && strlen(text) > INT16_MAX) ctl_die(CTL_USAGE, "'%.40s…' is too long", text);
    return cnk_kafka_string_of(text);
}

/* The room doubles at each power of two. */
void *ctl_items_grow(void *old, int32_t count, size_t size) {
    if (count & (count - 1)) return old;
    void *grown = need(cnk_arena_alloc(&items, (count ? 2 * (size_t)count : 1) * size));
    return count ? memcpy(grown, old, (size_t)count * size) : grown;
}

static const void *exchange(int32_t node, const cnk_kafka_message *message, const cnk_kafka_message *answer,
                            const void *request) {
    const int key = message->api_key;
    const int newest = message->version_min > spoken[key].max ? message->version_min : spoken[key].max;
    cnk_kclient_call call = {.node = find_node(node),
                             .version_min = spoken[key].min,
                             .version_max = newest ? newest : CNK_KCLIENT_VERSION_0,
                             .timeout_ms = request_timeout_ms(),
                             .response_message = answer,
                             .done = on_done};
    cnk_kclient_send(client, &call, message, request);
    if (await(&call) == CHRONIK_EUNSUPPORTEDVERSION)
        ctl_die(CTL_FAILED, "%s:%d does not support this command: it lacks %s version %d", failure.address.host,
                failure.address.port, failure.detail, spoken[key].min);
    if (call.status) die_of_failure();
    return call.arg;
}

const void *ctl_ask(int32_t node, const cnk_kafka_message *message, const cnk_kafka_message *answer,
                    const void *request) {
    const void *value = exchange(node, message, answer, request);
    cnk_arena_reset(&items);
    return value;
}

void ctl_response_free(const void *value) {
    if (!value) return;
    response *r = CNK_CONTAINER((uintptr_t)value, response, value);
    cnk_arena_free(&r->arena);
    free(r);
}

/* It leaves the items of the caller's next request alone. */
static int ask_coordinator(const char *key, bool of_transaction, int32_t *ret_id, const char **ret_message) {
    const cnk_find_coordinator_request q = {.key = ctl_string(key), .key_type = (int8_t)of_transaction};
    for (int64_t began = 0;;) {
        const cnk_find_coordinator_response *a =
            exchange(CTL_ANY_NODE, &cnk_find_coordinator_request_message, &cnk_find_coordinator_response_message, &q);
        const int error = a->error_code;
        *ret_message = error ? ctl_text("%s", ctl_chars(a->error_message)) : NULL;
        *ret_id = a->node_id;
        ctl_response_free(a);
        if (!ctl_again(error, &began)) return error;
    }
}

static int32_t find_coordinator(const char *key, bool of_transaction) {
    const char *message;
    int32_t id;
    const int error = ask_coordinator(key, of_transaction, &id, &message);
    if (!error) return id;
    if (ctl_on_failure) ctl_on_failure(error, NULL);
    ctl_die(CTL_FAILED, "%s %s: %s", of_transaction ? "transaction" : "group", key, ctl_error(error, message));
}

int ctl_coordinator_try(const char *group, int32_t *ret_node) {
    return ask_coordinator(group, false, ret_node, &(const char *){NULL});
}

int32_t ctl_coordinator(const char *group) { return find_coordinator(group, false); }
int32_t ctl_txn_coordinator(const char *id) { return find_coordinator(id, true); }
