/* The calls of a shared directory's client. One script runs on a plain node and on a client, and the transcripts of their
 * events must be equal. */
#include <errno.h>
#include <glob.h>
#ifdef __linux__
#include <sys/epoll.h>
#include <sys/syscall.h>
#endif

#include <chronik/kafka.h>
#include <chronik/jobqueue.h>
#include <chronik/link.h>
#include <chronik/machine.h>
#include <chronik/store.h>

#include "platform/base/ascii.h"
#include "shared_host.h"

static FILE *transcript;
static chronik_record records[3];

/* ---- the transcript ----------------------------------------------------------------------------------------------- */

static void note_bytes(const void *data, size_t len) {
    fputs(data ? " '" : " null", transcript);
    for (const uint8_t *p = data; data && len > 0; len--, p++)
        fprintf(transcript, *p < ' ' || *p > '~' ? "\\%o" : "%c", *p);
}

static void note_text(const char *text) { note_bytes(text, text ? strlen(text) : 0); }
static void note_number(int64_t n) { fprintf(transcript, " %lld", (long long)n); }

static void note_partition(const chronik_event *e) {
    note_number(chronik_event_error(e));
    note_text(chronik_event_topic(e));
    note_number(chronik_event_partition(e));
    note_number(chronik_event_offset(e));
    note_number(chronik_event_start_offset(e));
    note_number(chronik_event_end_offset(e));
    note_number(chronik_event_time_ms(e));
}

static void note_records(chronik_event *e) {
    chronik_record r = CHRONIK_RECORD_INIT;
    chronik_peek *peek = NULL;
    int rc;

    note_number(chronik_event_peek(e, 0, 1 << 20, &peek));
    chronik_peek_free(peek);

    while ((rc = chronik_event_record(e, &r)) == 1) {
        note_partition(e);
        note_number(r.offset);
        note_number(r.timestamp_ms);
        note_number(chronik_event_deliveries(e));
        note_bytes(r.key, r.key_len);
        note_bytes(r.value, r.value_len);
        for (size_t i = 0; i < r.header_count; i++) {
            note_bytes(r.headers[i].name, r.headers[i].name_len);
            note_bytes(r.headers[i].value, r.headers[i].value_len);
        }
    }
    note_number(rc);
    note_number(chronik_event_next_offset(e));
}

static void note_rows(chronik_event *e) {
    for (size_t i = 0; chronik_event_warning(e, i); i++) note_text(chronik_event_warning(e, i));

    while (chronik_event_next_row(e)) {
        for (size_t i = 0, len; i < chronik_event_column_count(e); i++) {
            const char *text = chronik_event_column_text(e, i, &len);
            note_text(chronik_event_column_name(e, i));
            note_number(chronik_event_column_type(e, i));
            note_number(chronik_event_column_integer(e, i));
            fprintf(transcript, " %a", chronik_event_column_real(e, i));
            note_bytes(text, len);
        }
    }
}

/* varies: its text and values have ids, times or paths. */
static chronik_event *note_event(bool varies) {
    chronik_event *e = next_event();
    const char *name, *value;
    ck_assert_ptr_eq(chronik_event_opaque(e), records);

    note_text(chronik_event_name(e));
    note_number(chronik_event_a(e));
    note_number(chronik_event_b(e));
    note_number((int64_t)chronik_event_missing(e));
    note_bytes(chronik_event_text(e), varies ? 1 : strlen(chronik_event_text(e)));
    note_partition(e);
    note_records(e);
    note_rows(e);
    while (chronik_event_next_partition(e)) note_partition(e);

    while (chronik_event_next_value(e, &name, &value)) {
        note_text(name);
        if (varies) break;
        note_text(value);
    }
    return e;
}

static void note_result(const char *call, int rc) {
    fprintf(transcript, "\n%s: %d", call, rc);
    if (rc < 0) note_text(err.text);
}

static chronik_event *note_call(const char *call, int rc, bool varies) {
    ck_assert_msg(rc == 0, "%s: %s", call, chronik_strerror(rc));
    note_result(call, rc);
    return note_event(varies);
}

#define HOLD(name, ...) note_call(#name, chronik_##name(__VA_ARGS__, queue, records), false)
#define CALL(name, ...) chronik_event_free(HOLD(name, __VA_ARGS__))
#define VARY(name, ...) chronik_event_free(note_call(#name, chronik_##name(__VA_ARGS__, queue, records), true))
#define ASK(name, ...) note_result(#name, chronik_##name(__VA_ARGS__))

/* ---- the script --------------------------------------------------------------------------------------------------- */

static void use_topics(chronik_node *n) {
    chronik_topic_options o = {sizeof o, 2, 1, 30000, LIST("retention.ms", "86400000")};

    CALL(topic_create, n, "t", &o);
    CALL(topic_create, n, "t", NULL);
    o.partitions = 3;
    o.replication = -1;
    CALL(topic_alter, n, "t", &o);
    CALL(topic_describe, n, "t");
    CALL(topic_describe, n, "none");
    VARY(topic_preview, n, "t", LIST("retention.ms", "1"));

    CALL(produce, n, "old", -1, records, 1);
    ASK(topic_delete_sync, n, "old", &err);
    CALL(topic_delete, n, "old");
    VARY(topic_list_deleted, n);
    VARY(topic_restore, n, "old", NULL, LIST("retention.ms", "77777777"), CHRONIK_RESTORE_REPLACE);
    CALL(topic_describe, n, "old");
    ASK(topic_delete_sync, n, "old", &err);
    VARY(topic_purge, n, "old", NULL);
}

static void use_records(chronik_node *n) {
    size_t len = 0;

    CALL(produce, n, "t", 0, records, 3);
    CALL(produce, n, "t", 9, records, 1);
    CALL(produce_at, n, "t", 0, 3, records, 2);
    CALL(produce_at, n, "t", 0, 3, records, 2);
    CALL(offset_find, n, "t", 0, CHRONIK_OFFSET_SINCE(records[1].timestamp_ms));
    CALL(fetch, n, "t", 0, 99, NULL);
    VARY(search, n, "t", "key:k");

    chronik_event *e = HOLD(fetch, n, "t", 0, 1, (&(chronik_fetch_options){sizeof(chronik_fetch_options), 0, 1, 1}));
    const void *batch = chronik_event_data(e, 0, &len);
    note_bytes(batch, len);
    CALL(produce_batch, n, "t", 1, batch, len);
    chronik_event_free(e);
    CALL(topic_describe, n, NULL);
}

static void use_sql(chronik_node *n) {
    const chronik_sql_param params[] = {{CHRONIK_SQL_INTEGER, .integer = INT64_MIN},
                                        {CHRONIK_SQL_REAL, .real = -0.1},
                                        {CHRONIK_SQL_TEXT, .data = "text", .len = 4},
                                        {CHRONIK_SQL_BLOB, .data = "a\0b", .len = 3},
                                        {.type = CHRONIK_SQL_NULL}};
    chronik_sql_cursor *cursor = NULL;

    CALL(sql, n, "SELECT ?, ?, ?, ?, ?", params, 5, 0);
    CALL(sql, n, "SELECT sum(a), max(lacking) FROM t", NULL, 0, 0);
    CALL(sql, n, "SELEC", NULL, 0, 0);
    ASK(sql_cursor_new, n, "SELECT ?, _offset FROM t ORDER BY 2", params, 1, 0, &err, &cursor);
    CALL(sql_cursor_next, cursor);
    CALL(sql_cursor_next, cursor);
    chronik_sql_cursor_free(cursor);
}

static void use_consumer(chronik_node *n) {
    chronik_consumer *c = NULL;
    chronik_producer *p = NULL;

    ASK(consumer_new, n, "g", LIST("no.such", "1"), &err, &c);
    ASK(consumer_new, n, "g", LIST("max.poll.records", "2"), &err, &c);
    ASK(consumer_poll_sync, c, 0, &err, &(chronik_event *){NULL});
    ASK(consumer_subscribe, c, "t", -1, CHRONIK_OFFSET_START, &err);
    ASK(consumer_seek, c, "t", 0, 1, &err);
    CALL(consumer_poll, c, -1);
    ASK(consumer_pause, c, NULL, -1, &err);
    chronik_consumer_interrupt(c);
    CALL(consumer_poll, c, 0);
    ASK(consumer_resume, c, "t", 0, &err);
    ASK(consumer_seek, c, "t", 0, 1, &err);

    /* An event that is freed unread withdraws the next one. */
    OK(chronik_consumer_poll(c, -1, queue, NULL));
    chronik_event *unread = next_event();
    OK(chronik_consumer_poll(c, -1, queue, NULL));
    chronik_event *later = next_event();
    chronik_event_free(unread);
    note_records(later);
    chronik_event_free(later);
    CALL(consumer_poll, c, CHRONIK_UNTIL_END);
    CALL(consumer_commit, c);

    ASK(producer_new, n, "p", c, LIST("transaction.timeout.ms", "300000"), &err, &p);
    CALL(producer_commit, p, 1);
    CALL(producer_start, p);
    CALL(consumer_poll, c, -1);
    CALL(producer_send, p, "t", 2, records, 3);
    CALL(consumer_commit, c);
    CALL(producer_abort, p);
    CALL(consumer_poll, c, -1);
    CALL(producer_send, p, "t", 2, records, 1);
    CALL(producer_commit, p, 7);
    CALL(producer_start, p);
    CALL(fetch, n, "t", 2, 0, NULL);
    CALL(group_describe, n, "g");

    chronik_jobqueue *jobs = NULL;
    ASK(jobqueue_open, n, "mails", LIST("share.order", "key"), &err, &jobs);
    ASK(jobqueue_skip_sync, jobs, "k", 1, &err, NULL);
    for (int i = 0; i < 2; i++) ASK(jobqueue_add_unique_sync, jobs, records, "once", &err, NULL, NULL);

    int64_t scheduled = -1;
    ASK(jobqueue_schedule_sync, jobs, records, records->timestamp_ms + 3600000, "k", &err);
    ASK(jobqueue_count_scheduled_sync, jobs, &err, &scheduled);
    note_number(scheduled);

    for (int i = 1; i >= 0; i--) {
        chronik_event *found = NULL;
        chronik_record job = CHRONIK_RECORD_INIT;
        int cancelled = -1;
        ASK(jobqueue_find_scheduled_sync, jobs, "k", &err, &found);
        ck_assert_int_eq(chronik_event_record(found, &job), i);
        ck_assert_int_eq(chronik_jobqueue_scheduled_state(found), i * CHRONIK_SCHEDULED_WAITING);
        note_number((int64_t)job.value_len);
        chronik_event_free(found);

        ASK(jobqueue_unschedule_sync, jobs, "k", &err, &cancelled);
        ck_assert_int_eq(cancelled, i);
    }
    CALL(topic_describe, n, "mails");
    chronik_jobqueue_free(jobs);
    chronik_producer_free(p);
    chronik_consumer_free(c);
}

static void use_worker(chronik_node *n) {
    chronik_consumer *c = NULL;

    CALL(produce, n, "jobs", -1, records, 3);
    ASK(consumer_new, n, "w", LIST("group.protocol", "share"), &err, &c);
    ASK(consumer_subscribe, c, "jobs", -1, CHRONIK_OFFSET_START, &err);

    chronik_event *e = HOLD(consumer_poll, c, -1);
    ASK(consumer_ack, c, e, 0, CHRONIK_ACK_ACCEPT, -1, &err);
    ASK(consumer_ack, c, e, 0, CHRONIK_ACK_ACCEPT, -1, &err);
    ASK(consumer_explain, c, e, 0, "too late", &err);
    ASK(consumer_explain, c, e, 1, "why", &err);
    ASK(consumer_ack, c, e, 1, CHRONIK_ACK_RELEASE, 0, &err);
    CALL(consumer_pass_on, c, e, 2, "out", records, 2);
    chronik_event_free(e);

    CALL(consumer_commit, c);
    CALL(consumer_poll, c, -1);
    chronik_consumer_free(c);
}

static void use_admin(chronik_node *n) {
    VARY(stats, n);
    CALL(request, n, NULL, "GET", "/admin/topics/none", NULL);
    CALL(user_set, n, "alice", "a long password");
    CALL(acl_set, n, LIST("user", "alice", "operation", "all", "topic", "t"), 1);
    VARY(cluster_describe, n);
    CALL(cluster_change, n, CHRONIK_CLUSTER_REMOVE, 2);
    CALL(cluster_recover, n, ((const int32_t[]){2, 3}), 2, 0);
    CALL(link_flush, n, "none", 0);

    ASK(node_backup_sync, n, path_of(n == client ? "copy1" : "copy2"), &err);
    OK(access(path_of(n == client ? "copy1/identity" : "copy2/identity"), F_OK));
}

static char *transcript_of(chronik_node *n) {
    char *text;
    size_t len;
    transcript = open_memstream(&text, &len);

    use_topics(n);
    use_records(n);
    use_sql(n);
    use_consumer(n);
    use_worker(n);
    use_admin(n);

    fclose(transcript);
    return text;
}

/* ---- tests -------------------------------------------------------------------------------------------------------- */

static const char *const row_names[] = {
#define CNK_X(name, target, event, arguments, traits) #name,
    CNK_PROXY_CALLS(CNK_X) NULL
#undef CNK_X
};

/* An event sends these two without the proxy. */
static bool is_sent[CNK_PROXY_OP_COUNT] = {[CNK_PROXY_EVENT_RECORD] = true, [CNK_PROXY_EVENT_FREE] = true};

static int counted_call(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_queue *q, void *opaque) {
    is_sent[op] = true;
    return cnk_shared_call(target, op, arguments, q, opaque);
}

static int counted_ask(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_error *e, void *handle) {
    is_sent[op] = true;
    return cnk_shared_ask(target, op, arguments, e, handle);
}

START_TEST(each_row_gives_the_event_of_the_plain_call) {
    static const chronik_header headers[] = {{"h", 1, "\0\1", 2}, {"", 0, NULL, 0}};
    const int64_t now_ms = cnk_wall_ms();
    records[0] = (chronik_record){sizeof *records, -1, now_ms, "k", 1, "{\"a\":1}", 7, headers, 2};
    records[1] = (chronik_record){sizeof *records, -1, now_ms + 1, "", 0, NULL, 0, NULL, 0};
    records[2] = (chronik_record){sizeof *records, -1, now_ms + 2, NULL, 0, "", 0, NULL, 0};

    cnk_proxy *proxy = &cnk_shared_client_of(cnk_runtime_of(client))->proxy;
    proxy->call = counted_call;
    proxy->ask = counted_ask;

    chronik_node *plain = broker_open("plain", "false");
    char *expected = transcript_of(plain), *seen = transcript_of(client);
    chronik_node_free(plain);

    for (char *a = expected, *b = seen; a && b;) {
        const char *wanted = strsep(&a, "\n"), *line = strsep(&b, "\n");
        ck_assert_msg(strcmp(line, wanted) == 0, "\nplain:  %.900s\nshared: %.900s", wanted, line);
    }
    for (int op = 0; op < CNK_PROXY_OP_COUNT; op++) ck_assert_msg(is_sent[op], "%s is not sent", row_names[op]);
    free(expected);
    free(seen);
}
END_TEST

static bool is_in(const char *const *names, const char *name) {
    while (*names && strcasecmp(*names, name) != 0) names++;
    return *names != NULL;
}

/* Returns the number of the header's functions that take a node or a handle. */
static int check_header(const char *path, const char *const *refused) {
    const char *const *types = LIST("node", "consumer", "producer", "sql_cursor");
    const char *const *own = LIST("node_start", "node_wait_ready", "node_stop", "node_wait_stopped", "node_free",
                                  "node_close", "node_address", "node_room", "consumer_free", "producer_free",
                                  "sql_cursor_free", "jobqueue_open", "range_open", "reader_open", "pipe_open");
    char *text = NULL, name[64], type[64];
    size_t size = 0;
    int count = 0;
    FILE *f = fopen(path, "r");

    while (getdelim(&text, &size, ';', f) > 0) {
        const char *declared = strstr(text, "\nCHRONIK_API "), *at = declared ? strchr(declared, '(') : NULL;
        if (!at) continue;

        bool takes_one = false;
        for (const char *p = at; (p = strstr(p, "chronik_")); p++)
            takes_one |= sscanf(p, "chronik_%63[a-z_] *%1[a-z]", type, name) == 2 && is_in(types, type);
        if (!takes_one) continue;

        while (at[-1] != ' ' && at[-1] != '*') at--;
        ck_assert_int_eq(sscanf(at, "chronik_%63[a-z_]", name), 1);
        char *suffix = strstr(name, "_sync");
        if (suffix) *suffix = 0;
        ck_assert_msg(is_in(row_names, name) || is_in(own, name) || is_in(refused, name),
                      "chronik_%s has no row in client/proxy.h, and is not refused", name);
        count++;
    }

    fclose(f);
    free(text);
    return count;
}

static const char *refusal(const char *name, int rc) {
    ck_assert_int_eq(rc, CHRONIK_EUNSUPPORTED);
    ck_assert_msg(strstr(err.text, name), "%s: %s", name, err.text);
    return name;
}

#define REFUSED(name, ...) refusal(#name, chronik_##name(__VA_ARGS__))

START_TEST(each_public_function_is_sent_or_refused_by_name) {
    const char *refused[5] = {NULL};
    refused[0] = REFUSED(node_serve, client, -1, NULL, &err);
    refused[1] = REFUSED(node_store_set, client, NULL, &err);
    refused[2] = REFUSED(conn_new, client, NULL, queue, NULL, &err, &(chronik_conn *){NULL});
    refused[3] = REFUSED(machine_new, client, "m", 0, NULL, queue, NULL, &err, &(chronik_machine *){NULL});

    char pattern[4096];
    const char *top = getenv("CNK_ROOT");
    glob_t headers;
    int count = 0;
    snprintf(pattern, sizeof pattern, "%s/include/chronik/*.h", top ? top : ".");
    OK(glob(pattern, 0, NULL, &headers));
    for (size_t i = 0; i < headers.gl_pathc; i++) count += check_header(headers.gl_pathv[i], refused);

    globfree(&headers);
    ck_assert_int_gt(count, CNK_PROXY_OP_COUNT);
}
END_TEST

START_TEST(a_call_that_no_server_answers_names_its_partition) {
    server_stop();
    OK(chronik_produce(client, "t", 3, &(chronik_record)CHRONIK_RECORD_INIT, 1, queue, NULL));
    chronik_node_stop(client, 0);

    chronik_event *e = next_event();
    ck_assert_int_lt(chronik_event_error(e), 0);
    ck_assert_pstr_eq(chronik_event_topic(e), "t");
    ck_assert_int_eq(chronik_event_partition(e), 3);
    chronik_event_free(e);
}
END_TEST

#ifdef __linux__
static atomic_bool refuses_next_watch;

/* Replaces libc's. */
__attribute__((visibility("default"))) int epoll_ctl(int epfd, int op, int fd, struct epoll_event *event) {
    if (op != EPOLL_CTL_ADD || !atomic_exchange(&refuses_next_watch, false))
        return (int)syscall(SYS_epoll_ctl, epfd, op, fd, event);

    errno = ENOSPC;
    return -1;
}

START_TEST(a_session_outlasts_a_refused_watch) {
    chronik_node *second = NULL;
    atomic_store(&refuses_next_watch, true);

    OK(client_open(&second));
    OK(chronik_topic_describe_sync(second, NULL, &err, NULL));
    ck_assert(!atomic_load(&refuses_next_watch));
    chronik_node_free(second);
}
END_TEST
#endif

int main(void) {
    TCase *t = tcase_create("calls");
    if (!cnk_part_is_left_out(CNK_PART_SQL) && !cnk_part_is_left_out(CNK_PART_LINKS))
        tcase_add_test(t, each_row_gives_the_event_of_the_plain_call);
    tcase_add_test(t, each_public_function_is_sent_or_refused_by_name);
    tcase_add_test(t, a_call_that_no_server_answers_names_its_partition);
#ifdef __linux__
    tcase_add_test(t, a_session_outlasts_a_refused_watch);
#endif
    return shared_run("shared_calls", t);
}
