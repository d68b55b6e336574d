/* Each public function that has an output or a chronik_error, on live handles. Success leaves the error alone, a failure fills
 * it, and a NULL output or error is accepted or refused with EINVAL. The headers say which functions need a row. */
#include <ctype.h>
#include <event2/event.h>
#include <glob.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <chronik/admin.h>
#include <chronik/chronik.h>
#include <chronik/io_event.h>
#include <chronik/io_posix.h>
#include <chronik/jobqueue.h>
#include <chronik/kafka.h>
#include <chronik/link.h>
#include <chronik/log.h>
#include <chronik/machine.h>
#include <chronik/node_loop.h>
#include <chronik/producer.h>
#include <chronik/raft.h>
#include <chronik/sql.h>

#include "node_host.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

enum { ROWS_MAX = 256, PATIENCE_MS = 60000 };
typedef enum pass { WITH_ALL, WITHOUT_OUTPUTS, WITHOUT_ERROR, PASSES } pass;

/* What a row expects. Any other value is the error of a call that cannot succeed here. */
enum { SUCCEEDS = 0, NEEDS_OUTPUT = 1 };

static const chronik_error untouched = {12345, 678, "untouched"};
static const chronik_record blank = CHRONIK_RECORD_INIT;

static struct {
    pass pass;
    const char *names[ROWS_MAX];
    size_t count;
    int expected;
    bool has_outputs, takes_error; /* the call at hand */
    int64_t result;
} table;

/* ---- rows ----------------------------------------------------------------------------------------------------------- */

static void begin_row(const char *name, int expected) {
    ck_assert_uint_lt(table.count, ROWS_MAX);
    table.names[table.count++] = name;
    table.expected = expected;
    table.has_outputs = table.pass != WITHOUT_OUTPUTS;
    table.takes_error = false;
    err = untouched;
}

static chronik_error *error_argument(void) {
    table.takes_error = table.pass != WITHOUT_ERROR;
    return table.takes_error ? &err : NULL;
}

static void *output_argument(void *place) { return table.has_outputs ? place : NULL; }

/* Returns true if the call was refused for its NULL output. It is then repeated, since later rows need the output. */
static bool judge(int64_t result) {
    const char *name = table.names[table.count - 1];
    const bool is_refused = table.expected == NEEDS_OUTPUT && !table.has_outputs;
    const int failure = is_refused ? CHRONIK_EINVAL : table.expected;

    if (failure < 0) {
        ck_assert_msg(result == failure, "%s returns %lld instead of %d", name, (long long)result, failure);
        ck_assert_msg(!table.takes_error || err.code == failure, "%s fails without an error", name);
    } else {
        ck_assert_msg(result >= 0, "%s: %s: %s", name, chronik_error_name((int)result), err.text);
        ck_assert_msg(memcmp(&err, &untouched, sizeof err) == 0, "%s succeeds with the error: %s", name, err.text);
    }

    table.result = result;
    table.has_outputs = true;
    err = untouched;
    return is_refused;
}

#define ERR error_argument()
#define OUT(place) output_argument(&(place))
#define CALL(name, expected, ...)                                                                                      \
    (begin_row("chronik_" #name, expected),                                                                            \
     (void)(judge(chronik_##name(__VA_ARGS__)) && judge(chronik_##name(__VA_ARGS__))))
/* A function without a code only has to return. */
#define GET(name, ...) (begin_row("chronik_" #name, SUCCEEDS), (void)chronik_##name(__VA_ARGS__))

/* ---- the rows' arguments -------------------------------------------------------------------------------------------- */

static chronik_node *node;
static chronik_queue *queue;
static chronik_event *event; /* of the last row that has given one */
static int64_t number;
static size_t len;

/* Valid for the next few calls. */
static const char *path(const char *name) {
    static char paths[4][128];
    static size_t next;
    char *text = paths[next++ % 4];
    snprintf(text, sizeof paths[0], "%s/%s", root, name);
    return text;
}

static void *new_event(void) {
    chronik_event_free(event);
    event = NULL;
    return OUT(event);
}

static void on_line(void *arg, const char *text) { (void)arg, (void)text; }
static const chronik_record *no_record(void *arg) { return arg; }

static void on_finding(void *arg, const char *subject, int32_t version, const char *text) {
    (void)arg, (void)subject, (void)version, (void)text;
}

static uint32_t term_of(void *arg, uint64_t index) { return (void)arg, index > 0; }

static uint64_t fit(void *arg, uint64_t first, uint64_t last, uint32_t bytes_max, uint32_t *ret_bytes) {
    (void)arg, (void)first, (void)bytes_max;
    *ret_bytes = 0;
    return last;
}

/* ---- the table ------------------------------------------------------------------------------------------------------ */

static void call_config(void) {
    chronik_config *config = NULL;
    char *nothing[] = {NULL}, program[] = "test", *words[] = {program, NULL}, text[64];
    size_t it = 0;
    int count = 0;
    ck_assert_int_eq(fclose(fopen(path("empty.toml"), "w")), 0);

    CALL(config_new, NEEDS_OUTPUT, OUT(config));
    CALL(config_set, SUCCEEDS, config, "data.dir", path("unused"), ERR);
    CALL(config_load_file, SUCCEEDS, config, path("empty.toml"), ERR);
    CALL(config_load_env, SUCCEEDS, config, nothing, ERR);
    CALL(config_load_args, NEEDS_OUTPUT, config, 1, words, ERR, OUT(count));
    CALL(config_load_kafka_env, SUCCEEDS, config, nothing, ERR);
    CALL(config_check, SUCCEEDS, config, ERR);
    CALL(config_format, NEEDS_OUTPUT, config, "num.partitions", OUT(text), sizeof text);
    GET(config_next_note, config, &it, OUT(count));
    GET(config_next_note, config, OUT(it), &count);
    GET(config_next_idle, config, OUT(it));
    GET(option_next, OUT(it));
    chronik_config_free(config);
}

static void call_host_loop(void) {
    struct event_base *base = event_base_new();
    chronik_config *config = config_in(path("unused"), "kafka.enable", "false");
    chronik_io_event *wrapped = NULL;
    chronik_io *io = NULL;
    chronik_node *hosted = NULL;

    CALL(io_posix_new, NEEDS_OUTPUT, NULL, ERR, OUT(io));
    CALL(io_event_new, NEEDS_OUTPUT, base, ERR, OUT(wrapped));
    const chronik_loop *loop = chronik_io_event_loop(wrapped);
    CALL(node_new_on, NEEDS_OUTPUT, config, io, &loop, 1, NULL, ERR, OUT(hosted));

    chronik_node_free(hosted);
    chronik_io_posix_free(io);
    chronik_io_event_free(wrapped);
    chronik_config_free(config);
    event_base_free(base);
}

static void call_raft(void) {
    static uint64_t memory[2][128];
    static chronik_raft_effects effects;
    chronik_raft_config members = {.voter_count = 1, .voters = {1}};
    chronik_raft_settings settings = CHRONIK_RAFT_SETTINGS_INIT;
    chronik_raft_options options = CHRONIK_RAFT_OPTIONS_INIT;
    chronik_raft_status status;
    chronik_raft_peer peer;
    chronik_raft *group = NULL;
    settings.log = (chronik_raft_log){term_of, fit};
    options.self = 1;
    options.config = &members;
    options.settings = &settings;

    CALL(raft_init, NEEDS_OUTPUT, memory[0], sizeof memory[0], &options, ERR, OUT(group));
    CALL(raft_move, NEEDS_OUTPUT, group, memory[1], sizeof memory[1], OUT(group));
    CALL(raft_step, NEEDS_OUTPUT, group, &(chronik_raft_event){.type = CHRONIK_RAFT_CAMPAIGN}, OUT(effects));
    CALL(raft_step, NEEDS_OUTPUT, group, &(chronik_raft_event){.type = CHRONIK_RAFT_DURABLE, .lsn = 1}, OUT(effects));
    CALL(raft_peer_get, NEEDS_OUTPUT, group, 1, OUT(peer));
    GET(raft_status_get, group, OUT(status));
    GET(raft_config_get, group, OUT(members));
}

/* The second time, the directory exists, and the entry and the archive are read from files. */
static void call_wal(chronik_store *store, uint64_t stream) {
    chronik_wal *wal = NULL;
    chronik_log *log = NULL;
    uint64_t index = 0;
    char text[8];

    CALL(wal_open, NEEDS_OUTPUT, path("wal"), NULL, ERR, OUT(wal));
    CALL(wal_stream_create, SUCCEEDS, wal, stream, ERR);
    CALL(wal_append, SUCCEEDS, wal, stream, "entry", 5, ERR, OUT(index));
    CALL(wal_sync, SUCCEEDS, wal, ERR);
    CALL(wal_read, NEEDS_OUTPUT, wal, 1, 1, text, sizeof text, ERR, OUT(len));
    CALL(wal_read, NEEDS_OUTPUT, wal, 1, 1, OUT(text), sizeof text, ERR, &len);
    CALL(wal_read, SUCCEEDS, wal, 1, 1, NULL, 0, ERR, &len);
    CALL(wal_stream_range, NEEDS_OUTPUT, wal, stream, ERR, OUT(index), &(uint64_t){0});
    CALL(wal_stream_range, NEEDS_OUTPUT, wal, stream, ERR, &(uint64_t){0}, OUT(index));
    CALL(wal_stream_next, NEEDS_OUTPUT, wal, 0, ERR, OUT(index));
    CALL(wal_truncate, SUCCEEDS, wal, stream, 1, ERR);
    if (stream > 1) CALL(wal_trim, SUCCEEDS, wal, stream, 2, ERR);
    if (stream > 1) CALL(wal_stream_delete, SUCCEEDS, wal, stream, ERR);

    CALL(log_open, NEEDS_OUTPUT, wal, 7, ERR, OUT(log));
    CALL(log_store_set, SUCCEEDS, log, store, "logs", ERR);
    CALL(log_append, SUCCEEDS, log, &blank, 1, NULL, ERR, OUT(number));
    CALL(wal_sync, SUCCEEDS, wal, ERR);
    CALL(log_find, NEEDS_OUTPUT, log, CHRONIK_OFFSET_SINCE(0), ERR, OUT(number));
    CALL(log_read, NEEDS_OUTPUT, log, 0, 1000, ERR, new_event());
    if (stream > 1) CALL(log_trim, SUCCEEDS, log, 1, ERR);
    CALL(log_archive, SUCCEEDS, log, CHRONIK_OFFSET_END, ERR);

    CALL(log_close_sync, SUCCEEDS, log, ERR);
    CALL(wal_close_sync, SUCCEEDS, wal, ERR);
    CALL(node_close, SUCCEEDS, NULL, ERR);
    CALL(wal_fsck, SUCCEEDS, path("wal"), CHRONIK_WAL_FSCK_CUT, on_line, NULL, ERR);
}

static void call_topics(void) {
    chronik_record record = blank;
    chronik_peek *peek = NULL;
    const char *text = NULL;
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    options.partitions = 2;

    CALL(topic_create_sync, SUCCEEDS, node, "t", NULL, ERR);
    CALL(topic_alter_sync, SUCCEEDS, node, "t", &options, ERR);
    CALL(produce_sync, SUCCEEDS, node, "t", 0, &blank, 1, ERR, OUT(number));
    CALL(produce_at_sync, SUCCEEDS, node, "t", 0, 1, &blank, 1, ERR, OUT(number));
    CALL(offset_find_sync, SUCCEEDS, node, "t", 0, CHRONIK_OFFSET_END, ERR, OUT(number));
    CALL(topic_describe_sync, SUCCEEDS, node, "t", ERR, new_event());
    CALL(fetch_sync, SUCCEEDS, node, "t", 0, 0, NULL, ERR, new_event());
    CALL(stats_sync, SUCCEEDS, node, ERR, new_event());

    ck_assert_int_eq(chronik_fetch(node, "t", 0, 0, NULL, queue, NULL), 0);
    CALL(queue_poll, NEEDS_OUTPUT, queue, PATIENCE_MS, new_event());
    CALL(event_record, NEEDS_OUTPUT, event, OUT(record));
    CALL(event_peek, NEEDS_OUTPUT, event, 0, 1000, OUT(peek));
    GET(event_data, event, 0, OUT(len));
    GET(peek_column, peek, CHRONIK_PEEK_OFFSETS, OUT(len));
    chronik_peek_free(peek);

    ck_assert_int_eq(chronik_topic_describe(node, "t", queue, NULL), 0);
    CALL(queue_poll, NEEDS_OUTPUT, queue, PATIENCE_MS, new_event());
    CALL(event_next_value, SUCCEEDS, event, OUT(text), OUT(text));
}

static void call_consumer_and_producer(void) {
    chronik_consumer *consumer = NULL;
    chronik_producer *producer = NULL;

    CALL(consumer_new, NEEDS_OUTPUT, node, "g", NULL, ERR, OUT(consumer));
    CALL(consumer_subscribe, SUCCEEDS, consumer, "t", 0, CHRONIK_OFFSET_START, ERR);
    CALL(consumer_poll_sync, NEEDS_OUTPUT, consumer, PATIENCE_MS, ERR, new_event());
    CALL(consumer_seek, SUCCEEDS, consumer, "t", 0, 1, ERR);
    CALL(consumer_pause, SUCCEEDS, consumer, "t", 0, ERR);
    CALL(consumer_resume, SUCCEEDS, consumer, "t", 0, ERR);
    CALL(consumer_commit_sync, SUCCEEDS, consumer, ERR);
    CALL(group_describe_sync, SUCCEEDS, node, NULL, ERR, new_event());
    chronik_consumer_free(consumer);

    CALL(producer_new, NEEDS_OUTPUT, node, "p", NULL, NULL, ERR, OUT(producer));
    CALL(producer_start_sync, SUCCEEDS, producer, ERR, OUT(number));
    CALL(producer_send_sync, SUCCEEDS, producer, "t", 0, &blank, 1, ERR, OUT(number));
    CALL(producer_commit_sync, SUCCEEDS, producer, 1, ERR);
    CALL(producer_abort_sync, SUCCEEDS, producer, ERR);
    chronik_producer_free(producer);
}

static void call_front(void) {
    const chronik_message *message = NULL;
    chronik_range *range = NULL;
    chronik_reader *reader = NULL;
    chronik_pipe *pipe = NULL;

    CALL(range_open, NEEDS_OUTPUT, node, "t", CHRONIK_ANY_PARTITION, 0, CHRONIK_OFFSET_END, ERR, OUT(range));
    CALL(range_next_sync, NEEDS_OUTPUT, range, ERR, OUT(message));
    chronik_range_free(range);

    CALL(reader_open, NEEDS_OUTPUT, node, "t", "readers", NULL, ERR, OUT(reader));
    CALL(reader_next_sync, NEEDS_OUTPUT, reader, PATIENCE_MS, ERR, OUT(message));
    CALL(reader_commit_sync, SUCCEEDS, reader, ERR);
    chronik_reader_free(reader);

    CALL(pipe_open, NEEDS_OUTPUT, node, "t", "pipes", "pipe", NULL, ERR, OUT(pipe));
    CALL(pipe_next_sync, NEEDS_OUTPUT, pipe, PATIENCE_MS, ERR, OUT(message));
    CALL(pipe_send, SUCCEEDS, pipe, "t", &blank, 1, ERR);
    CALL(pipe_commit_sync, SUCCEEDS, pipe, ERR);
    CALL(pipe_send, CHRONIK_EINVAL, pipe, "t", &blank, 1, ERR);
    chronik_pipe_free(pipe);
}

static void call_jobs(void) {
    chronik_jobqueue_counts counts = CHRONIK_JOBQUEUE_COUNTS_INIT;
    const chronik_record two[] = {blank, blank};
    const chronik_attempt *job = NULL;
    chronik_jobqueue *jobs = NULL;
    chronik_worker *worker = NULL;
    int is_new = 0;
    chronik_record later = blank;
    later.value = "";

    CALL(jobqueue_open, NEEDS_OUTPUT, node, "q", LIST("share.order", "key"), ERR, OUT(jobs));
    CALL(jobqueue_add_sync, SUCCEEDS, jobs, two, 2, ERR, OUT(number));
    CALL(jobqueue_add_unique_sync, SUCCEEDS, jobs, &blank, "once", ERR, OUT(number), OUT(is_new));
    CALL(jobqueue_retry_sync, SUCCEEDS, jobs, NULL, 0, ERR, OUT(number));
    CALL(jobqueue_skip_sync, SUCCEEDS, jobs, "key", 3, ERR, OUT(number));
    CALL(jobqueue_repair_sync, SUCCEEDS, jobs, ERR);
    CALL(jobqueue_count_sync, NEEDS_OUTPUT, jobs, ERR, OUT(counts));
    CALL(jobqueue_schedule_sync, SUCCEEDS, jobs, &later, time(NULL) * INT64_C(1000) + 3600000, "id", ERR);
    CALL(jobqueue_count_scheduled_sync, NEEDS_OUTPUT, jobs, ERR, OUT(number));
    chronik_event *page = NULL;
    CALL(jobqueue_find_scheduled_sync, NEEDS_OUTPUT, jobs, "id", ERR, OUT(page));
    chronik_event_free(page);
    CALL(jobqueue_list_scheduled_sync, NEEDS_OUTPUT, jobs, NULL, 10, ERR, OUT(page));
    chronik_event_free(page);
    CALL(jobqueue_unschedule_sync, NEEDS_OUTPUT, jobs, "id", ERR, OUT(is_new));
    CALL(jobqueue_cancel_sync, SUCCEEDS, jobs, "id", ERR);
    CALL(worker_new, NEEDS_OUTPUT, jobs, ERR, OUT(worker));
    CALL(worker_next_sync, NEEDS_OUTPUT, worker, OUT(job), CHRONIK_ACK_NONE, PATIENCE_MS, ERR);
    ck_assert_int_eq(table.result, 1);
    CALL(consumer_explain, SUCCEEDS, job->consumer, job->event, job->record->offset, "why", ERR);
    CALL(consumer_ack, SUCCEEDS, job->consumer, job->event, job->record->offset, CHRONIK_ACK_ACCEPT, -1, ERR);
    CALL(worker_next_sync, NEEDS_OUTPUT, worker, OUT(job), CHRONIK_ACK_NONE, PATIENCE_MS, ERR);
    ck_assert_int_eq(table.result, 1);
    CALL(consumer_pass_on_sync, SUCCEEDS, job->consumer, job->event, job->record->offset, "t", &blank, 1, ERR);
    CALL(worker_finish_sync, NEEDS_OUTPUT, worker, OUT(job), CHRONIK_ACK_NONE, ERR);

    chronik_worker_free(worker);
    chronik_jobqueue_free(jobs);
}

static void call_queries(void) {
    chronik_sql_cursor *cursor = NULL;

    CALL(search_sync, SUCCEEDS, node, "t", NULL, ERR, new_event());
    CALL(sql_sync, SUCCEEDS, node, "SELECT 'text'", NULL, 0, 0, ERR, new_event());
    CALL(sql_cursor_new, NEEDS_OUTPUT, node, "SELECT 'text'", NULL, 0, 0, ERR, OUT(cursor));
    CALL(sql_cursor_next_sync, SUCCEEDS, cursor, ERR, new_event());
    chronik_sql_cursor_free(cursor);

    ck_assert_int_eq(chronik_sql(node, "SELECT 'text'", NULL, 0, 0, queue, NULL), 0);
    CALL(queue_poll, NEEDS_OUTPUT, queue, PATIENCE_MS, new_event());
    ck_assert_int_eq(chronik_event_next_row(event), 1);
    GET(event_column_text, event, 0, OUT(len));
}

static void call_admin(void) {
    CALL(topic_preview_sync, SUCCEEDS, node, "t", NULL, ERR, new_event());
    CALL(topic_delete_sync, SUCCEEDS, node, "t", ERR);
    CALL(topic_list_deleted_sync, SUCCEEDS, node, ERR, new_event());
    CALL(topic_restore_sync, SUCCEEDS, node, "t", NULL, NULL, CHRONIK_RESTORE_DRY_RUN, ERR, new_event());
    CALL(topic_purge_sync, SUCCEEDS, node, "t", NULL, ERR);
    CALL(node_backup_sync, SUCCEEDS, node, path("backup"), ERR);
    CALL(user_set_sync, SUCCEEDS, node, "alice", "secret", ERR);
    CALL(acl_set_sync, SUCCEEDS, node, LIST("user", "alice", "operation", "read", "topic", "t"), 1, ERR);
    CALL(request_sync, SUCCEEDS, node, NULL, "GET", "/health", NULL, ERR, new_event());
    CALL(schemas_check_move, SUCCEEDS, no_record, on_finding, NULL, ERR);
    CALL(cluster_describe_sync, SUCCEEDS, node, ERR, new_event());
    CALL(cluster_change_sync, CHRONIK_EUNSUPPORTED, node, CHRONIK_CLUSTER_REMOVE, 2, ERR);
    CALL(cluster_recover_sync, CHRONIK_EUNSUPPORTED, node, &(int32_t){2}, 1, 0, ERR, new_event());
    CALL(link_flush_sync, CHRONIK_ENOTFOUND, node, "hq", 0, ERR);
}

static void call_transports_and_machine(void) {
    const char *const *settings = LIST("advertised.addr", "127.0.0.1:9092");
    chronik_machine *machine = NULL;
    chronik_conn *conn = NULL;
    struct iovec piece;
    int fds[2];
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);

    CALL(node_serve, SUCCEEDS, node, fds[0], settings, ERR);
    CALL(conn_new, NEEDS_OUTPUT, node, settings, queue, NULL, ERR, OUT(conn));
    CALL(conn_send, NEEDS_OUTPUT, conn, OUT(piece), 1);
    CALL(machine_new, NEEDS_OUTPUT, node, "m", 0, NULL, queue, NULL, ERR, OUT(machine));

    chronik_machine_free(machine);
    chronik_conn_free(conn);
    close(fds[1]);
}

/* The second open finds its directories. */
static void call_node(void) {
    const char *const *settings =
        LIST("shared", "serve", "undo.ms", "1d", "offsets.topic.num.partitions", "1", "num.partitions", "1",
             "group.initial.rebalance.delay.ms", "0", "transaction.state.log.num.partitions", "1",
             "share.coordinator.state.topic.num.partitions", "1", "authorizer.class.name",
             "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    chronik_node *guest = NULL;

    CALL(queue_new, NEEDS_OUTPUT, ERR, OUT(queue));
    CALL(node_open, NEEDS_OUTPUT, path("data"), NULL, NULL, ERR, OUT(node));
    chronik_node_free(node);
    CALL(node_open, NEEDS_OUTPUT, path("data"), settings, NULL, ERR, OUT(node));
    CALL(node_open, NEEDS_OUTPUT, path("data"), LIST("shared", "attach"), NULL, ERR, OUT(guest));
    chronik_node_free(guest);

    call_topics();
    call_consumer_and_producer();
    call_front();
    call_jobs();
    call_queries();
    call_admin();
    call_transports_and_machine();

    chronik_node_free(node);
    chronik_queue_free(queue);
    CALL(fsck, SUCCEEDS, path("data"), 0, on_line, NULL, ERR);
}

/* The node's stop leaves a backup in the store. */
static void call_backups(chronik_store *store) {
    chronik_config *config = config_in(path("stored"), "kafka.enable", "false");
    CALL(node_new, NEEDS_OUTPUT, config, NULL, ERR, OUT(node));
    CALL(node_store_set, SUCCEEDS, node, store, ERR);
    CALL(node_start, SUCCEEDS, node, ERR);
    CALL(node_wait_ready, SUCCEEDS, node, PATIENCE_MS, ERR);
    CALL(produce_sync, SUCCEEDS, node, "t", -1, &blank, 1, ERR, OUT(number));
    chronik_node_stop(node, PATIENCE_MS);
    ck_assert_int_eq(chronik_node_wait_stopped(node, PATIENCE_MS), 0);
    chronik_node_free(node);

    CALL(store_check, SUCCEEDS, config, path("store"), on_line, NULL, ERR);
    CALL(store_backup, SUCCEEDS, config, path("store"), 1, on_line, NULL, ERR);
    CALL(config_set, SUCCEEDS, config, "data.dir", path("past"), ERR);
    CALL(store_restore_at, SUCCEEDS, config, path("store"), INT64_MAX / 2, on_line, NULL, ERR);
    CALL(config_set, SUCCEEDS, config, "data.dir", path("restored"), ERR);
    CALL(store_restore, SUCCEEDS, config, path("store"), on_line, NULL, ERR);
    chronik_config_free(config);
}

static void call_stores(void) {
    chronik_store *directory = NULL, *own = NULL;
    void *self = NULL;
    ck_assert_int_eq(mkdir(path("store"), 0700), 0);

    CALL(store_open, NEEDS_OUTPUT, NULL, path("store"), ERR, OUT(directory));
    GET(store_ops_get, directory, OUT(self));
    const chronik_store_ops *ops = chronik_store_ops_get(directory, &self);
    CALL(store_new, NEEDS_OUTPUT, ops, self, NULL, ERR, OUT(own));

    call_backups(own);
    call_wal(own, 1);
    call_wal(own, 2);
    chronik_store_free(own);
    chronik_store_free(directory);
}

/* ---- the headers ---------------------------------------------------------------------------------------------------- */

static bool has_row(const char *name) {
    for (size_t i = 0; i < table.count; i++)
        if (strcmp(table.names[i], name) == 0) return true;
    return false;
}

static bool needs_row(const char *parameters) {
    static const char *const signs[] = {"chronik_error *", "ret_", "size_t *", " *buf", "iovec *", "**"};
    for (size_t i = 0; i < sizeof signs / sizeof *signs; i++)
        if (strstr(parameters, signs[i])) return true;
    return false;
}

/* Returns the number of the header's functions that need a row. */
static size_t check_header(const char *file) {
    static char text[1 << 17];
    FILE *f = fopen(file, "r");
    ck_assert_ptr_nonnull(f);
    const size_t size = fread(text, 1, sizeof text - 1, f);
    ck_assert(feof(f));
    ck_assert_int_eq(fclose(f), 0);
    text[size] = '\0';

    size_t count = 0;
    for (char *at = text; (at = strstr(at, "\nCHRONIK_API "));) {
        char *parameters = strchr(at, '('), *name = parameters;
        at = strchr(parameters, ';');
        *parameters++ = *at++ = '\0';
        while (name[-1] == '_' || isalnum((unsigned char)name[-1])) name--;
        if (!needs_row(parameters)) continue;

        ck_assert_msg(has_row(name), "%s has an output or an error, and needs a row in " __FILE__, name);
        count++;
    }
    return count;
}

static void check_headers(void) {
    const char *top = getenv("CNK_ROOT");
    char pattern[4096];
    glob_t headers;
    size_t count = 0;
    snprintf(pattern, sizeof pattern, "%s/include/chronik/*.h", top ? top : ".");

    ck_assert_int_eq(glob(pattern, 0, NULL, &headers), 0);
    for (size_t i = 0; i < headers.gl_pathc; i++) count += check_header(headers.gl_pathv[i]);
    globfree(&headers);
    ck_assert_uint_gt(count, 100);
}

START_TEST(each_function_handles_its_outputs_and_its_error) {
    table.pass = (pass)_i;
    table.count = 0;

    call_config();
    call_host_loop();
    call_raft();
    call_node();
    call_stores();
    chronik_event_free(event);
    event = NULL;

    check_headers();
}
END_TEST

int main(void) {
    const bool is_whole = !cnk_part_is_left_out(CNK_PART_SQL) && !cnk_part_is_left_out(CNK_PART_SEARCH) &&
                          !cnk_part_is_left_out(CNK_PART_LINKS) && !cnk_part_is_left_out(CNK_PART_HTTP);
    Suite *s = suite_create("public calls");
    TCase *t = tcase_create("table");
    tcase_add_checked_fixture(t, root_make, root_remove);
    tcase_set_timeout(t, 300);
    if (is_whole) tcase_add_loop_test(t, each_function_handles_its_outputs_and_its_error, 0, PASSES);
    suite_add_tcase(s, t);

    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
