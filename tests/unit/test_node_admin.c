/* chronik/admin.h on a node without ports: exact hits, invalid arguments, frees in any order, and failing allocations.
 * tests/admin/test_admin_calls.py has logins and clusters; check_misuse has NULL, wrong states and fork. */
#include <chronik/admin.h>

#include "node_host.h"
#include "platform/base/mem.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define OK(call) ck_assert_msg((call) == 0, "%s", err.text)
#define REFUSED(code, word, call) (memset(&err, 0, sizeof err), is_refused(call, CHRONIK_##code, word))

static const char value[] = "needle \0\xff\xfe";
static const chronik_header headers[] = {{"h", 1, "\0\xff", 2}, {"\xfe", 1, NULL, 0}, {"h", 1, "", 0}};
static chronik_node *node;
static chronik_queue *queue;

static void is_refused(int rc, int code, const char *word) {
    ck_assert_msg(rc == code && strstr(err.text, word), "%s: %s, %s", word, chronik_error_name(rc), err.text);
}

/* The topic has the name of another route. */
static void setup(void) {
    chronik_record r = CHRONIK_RECORD_INIT;
    char dir[128];
    root_make();
    snprintf(dir, sizeof dir, "%s/data", root);
    node = host_open(dir, LIST("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                               "super.users", "User:ANONYMOUS"));
    OK(chronik_queue_new(&err, &queue));
    r.key = "needle", r.key_len = 6;
    r.value = value, r.value_len = sizeof value;
    r.headers = headers, r.header_count = 3;
    OK(chronik_produce_sync(node, "admin", -1, &r, 1, &err, NULL));
}

static void teardown(void) {
    chronik_queue_free(queue);
    chronik_node_free(node);
    root_remove();
}

static void has_the_record(chronik_event *e) {
    chronik_record r = CHRONIK_RECORD_INIT;
    ck_assert_str_eq(chronik_event_name(e), "found");
    ck_assert(chronik_event_a(e) == 1 && chronik_event_b(e) == 1 && chronik_event_missing(e) == 0);
    ck_assert_int_eq(chronik_event_record(e, &(chronik_record){.size = 1}), CHRONIK_EINVAL);
    ck_assert_int_eq(chronik_event_record(e, &r), 1);
    ck_assert_str_eq(chronik_event_topic(e), "admin");
    ck_assert(r.offset == 0 && r.value_len == sizeof value && r.header_count == 3);
    ck_assert_mem_eq(r.value, value, sizeof value);
    for (size_t i = 0; i < 3; i++) {
        const chronik_header *h = &r.headers[i];
        ck_assert(h->name[0] == headers[i].name[0] && h->value_len == headers[i].value_len);
        ck_assert(headers[i].value ? h->value && !memcmp(h->value, headers[i].value, h->value_len) : !h->value);
    }
    ck_assert_int_eq(chronik_event_record(e, &r), 0);
}

START_TEST(hits_outlive_the_node) {
    chronik_event *found, *answer;
    OK(chronik_search_sync(node, "admin", "needle", &err, &found));
    OK(chronik_request_sync(node, NULL, "GET", "/%61dmin/_doc/0-0/value", NULL, &err, &answer));
    chronik_node_free(node);
    node = NULL;
    has_the_record(found);
    ck_assert(chronik_event_a(answer) == 200 && chronik_event_b(answer) == sizeof value);
    ck_assert_mem_eq(chronik_event_text(answer), value, sizeof value);
    chronik_event_free(found);
    chronik_event_free(answer);
}
END_TEST

static int grant(const char *const *acl) { return chronik_acl_set_sync(node, acl, 1, &err); }

START_TEST(invalid_arguments_are_named) {
    static char large[(1 << 20) + 2];
    memset(large, '/', sizeof large - 1);
    REFUSED(EUNKNOWNTOPIC, "a/b?c", chronik_search_sync(node, "a/b?c", "x", &err, NULL));
    REFUSED(EINVAL, "empty", chronik_search_sync(node, "", "x", &err, NULL));
    REFUSED(EINVAL, "colour", chronik_search_sync(node, NULL, " {\"colour\":1}", &err, NULL));
    REFUSED(ETOOLARGE, "1 MiB", chronik_search_sync(node, NULL, large, &err, NULL));
    REFUSED(ETOOLARGE, "2047", chronik_request_sync(node, NULL, "GET", large, NULL, &err, NULL));
    for (const char *const *who = LIST("", "alice", "User:", "Host:program"); *who; who++)
        REFUSED(EINVAL, "principal", chronik_request_sync(node, *who, "GET", "/ready", NULL, &err, NULL));
    REFUSED(EINVAL, "method", chronik_request_sync(node, NULL, NULL, "/ready", NULL, &err, NULL));
    REFUSED(EINVAL, "method", chronik_request_sync(node, NULL, "GET /", "/ready", NULL, &err, NULL));
    REFUSED(EINVAL, "path", chronik_request_sync(node, NULL, "GET", NULL, NULL, &err, NULL));
    REFUSED(EINVAL, "path", chronik_request_sync(node, NULL, "GET", "/ready\nHost:a", NULL, &err, NULL));
    REFUSED(EINVAL, "name", chronik_user_set_sync(node, NULL, "x", &err));
    REFUSED(EINVAL, "password", chronik_user_set_sync(node, "a", "\xff", &err));
    REFUSED(ENOTFOUND, "no such user", chronik_user_set_sync(node, "a", NULL, &err));
    REFUSED(EINVAL, "_ADD", chronik_cluster_change_sync(node, 5, 1, &err));
    REFUSED(EINVAL, "_ADD", chronik_cluster_change_sync(node, CHRONIK_CLUSTER_FORCE, 1, &err));
    REFUSED(EINVAL, "_CARRY_OUT", chronik_cluster_recover_sync(node, NULL, 0, 8, &err, NULL));
    REFUSED(EINVAL, "array", chronik_cluster_recover_sync(node, NULL, 1, 0, &err, NULL));
    REFUSED(EINVAL, "ids", chronik_cluster_recover_sync(node, &(int32_t){-2}, 1, 0, &err, NULL));
    if (!setup_is_cluster())
        REFUSED(EUNSUPPORTED, "single node", chronik_cluster_recover_sync(node, &(int32_t){2}, 1, 0, &err, NULL));
    REFUSED(EINVAL, "user and operation", grant(NULL));
    REFUSED(EINVAL, "once", grant(LIST("user")));
    REFUSED(EINVAL, "once", grant(LIST("topic", "a", "topic", "b")));
    REFUSED(EINVAL, "denied", grant(LIST("denied", "true")));
    REFUSED(EINVAL, "true or false", grant(LIST("deny", "yes")));
    REFUSED(EINVAL, "deny nothing", grant(LIST("user", "a", "operation", "read", "topic", "s,t", "deny", "true")));
    REFUSED(EINVAL, "deny nothing", grant(LIST("user", "a", "operation", "read", "topic", "*t", "deny", "true")));
    REFUSED(EINVAL, "operation any", grant(LIST("user", "a", "operation", "any", "topic", "t")));
    REFUSED(EINVAL, "resource", grant(LIST("user", "a", "operation", "produce", "group", "g")));
    REFUSED(EINVAL, "host", grant(LIST("user", "a", "operation", "read", "topic", "t", "host", "10.0.0.0/99")));
}
END_TEST

static chronik_event *report;

static void reports(int rc, const char *part) {
    OK(rc);
    ck_assert_msg(strstr(chronik_event_text(report), part), "%s: %s", part, chronik_event_text(report));
    chronik_event_free(report);
}

/* Returns the time until which the topic can be restored. */
static int64_t delete_restorably(const char *topic) {
    chronik_topic_options options = CHRONIK_TOPIC_OPTIONS_INIT;
    chronik_event *e;
    options.settings = LIST("undo.ms", "3600000");
    OK(chronik_topic_alter_sync(node, topic, &options, &err));
    OK(chronik_topic_delete(node, topic, queue, NULL));
    ck_assert(chronik_queue_poll(queue, 60000, &e) == 1 && chronik_event_error(e) == 0);
    const int64_t until_ms = chronik_event_a(e);
    chronik_event_free(e);
    return until_ms;
}

START_TEST(a_deletion_is_undone) {
    char until[48];
    chronik_event *found;
    reports(chronik_topic_preview_sync(node, "admin", NULL, &err, &report), "\"id\":");
    reports(chronik_topic_preview_sync(node, "admin", LIST("retention.bytes", "0"), &err, &report),
            "\"messages_total\"");
    REFUSED(EINVAL, "retention.ms", chronik_topic_preview_sync(node, "admin", LIST("colour", "red"), &err, NULL));
    REFUSED(EINVAL, "no value", chronik_topic_preview_sync(node, "admin", LIST("retention.ms"), &err, NULL));
    REFUSED(EUNKNOWNTOPIC, "", chronik_topic_preview_sync(node, "admin/expiry?", NULL, &err, NULL));
    snprintf(until, sizeof until, "\"until_ms\":%lld,", (long long)delete_restorably("admin"));
    reports(chronik_topic_list_deleted_sync(node, &err, &report), until);
    REFUSED(EINVAL, "name", chronik_topic_purge_sync(node, NULL, NULL, &err));
    REFUSED(EINVAL, "22", chronik_topic_purge_sync(node, "admin", "", &err));
    REFUSED(EINVAL, "_REPLACE", chronik_topic_restore_sync(node, "admin", NULL, NULL, 8, &err, NULL));
    REFUSED(EINVALIDCONFIG, "colour",
            chronik_topic_restore_sync(node, "admin", NULL, LIST("colour", "red"), 0, &err, NULL));
    OK(chronik_topic_restore_sync(node, "admin", NULL, NULL, CHRONIK_RESTORE_DRY_RUN, &err, NULL));
    OK(chronik_topic_create_sync(node, "admin", NULL, &err));
    REFUSED(ETOPICEXISTS, "another topic", chronik_topic_restore_sync(node, "admin", NULL, NULL, 0, &err, NULL));
    reports(chronik_topic_restore_sync(node, "admin", NULL, NULL, CHRONIK_RESTORE_REPLACE, &err, &report),
            "replaced_id");
    reports(chronik_topic_list_deleted_sync(node, &err, &report), "\"user\":\"Host:program\"");
    OK(chronik_topic_purge_sync(node, "admin", NULL, &err));
    REFUSED(EUNKNOWNTOPIC, "no such deleted", chronik_topic_purge_sync(node, "admin", NULL, &err));
    OK(chronik_offset_find_sync(node, "admin", 0, CHRONIK_OFFSET_END, &err, &(int64_t){0}));
    OK(chronik_search_sync(node, "admin", "needle", &err, &found));
    has_the_record(found);
    chronik_event_free(found);
}
END_TEST

enum { SEARCH, REQUEST, DESCRIBE, ACL, CHANGE, PREVIEW, DELETED, RESTORE, USER, KINDS };

static int begin(int kind) {
    switch (kind) {
    case SEARCH: return chronik_search(node, NULL, "needle", queue, NULL);
    case REQUEST: return chronik_request(node, "User:a", "GET", "/admin/topics", NULL, queue, NULL);
    case DESCRIBE: return chronik_cluster_describe(node, queue, NULL);
    case ACL: return chronik_acl_set(node, LIST("user", "a", "operation", "produce", "topic", "t*"), 1, queue, NULL);
    case CHANGE: return chronik_cluster_change(node, CHRONIK_CLUSTER_REMOVE, 77, queue, NULL);
    case PREVIEW: return chronik_topic_preview(node, "admin", LIST("retention.ms", "1"), queue, NULL);
    case DELETED: return chronik_topic_list_deleted(node, queue, NULL);
    case RESTORE: return chronik_topic_restore(node, "old", NULL, NULL, CHRONIK_RESTORE_DRY_RUN, queue, NULL);
    default: return chronik_user_set(node, "a", "secret", queue, NULL);
    }
}

/* More searches than run at a time. Returns the number of calls. */
static int begin_all(void) {
    enum { CALLS = KINDS + 50 };
    for (int i = 0; i < CALLS; i++) ck_assert_int_eq(begin(i < KINDS ? i : SEARCH), 0);
    return CALLS;
}

START_TEST(a_stop_answers_each_call_once) {
    int calls = begin_all();
    chronik_node_free(node);
    node = NULL;
    for (chronik_event *e; chronik_queue_poll(queue, 0, &e) == 1; calls--) {
        const bool found = chronik_event_type(e) == CHRONIK_EVENT_FOUND;
        if (found && chronik_event_error(e) != CHRONIK_ESHUTDOWN && !chronik_event_missing(e)) has_the_record(e);
        chronik_event_free(e);
    }
    ck_assert_int_eq(calls, 0);
}
END_TEST

START_TEST(the_queue_may_go_first) {
    chronik_event *found;
    (void)begin_all();
    chronik_queue_free(queue);
    queue = NULL;
    OK(chronik_search_sync(node, NULL, NULL, &err, &found));
    has_the_record(found);
    chronik_event_free(found);
}
END_TEST

#ifdef CNK_TEST_HOOKS
/* False: the call needs fewer allocations. A search is right, or says that it is not. */
static bool fails_at(int kind, long n) {
    chronik_event *e = NULL;
    cnk_mem_fail_at(n);
    const long before = cnk_mem_count();
    const int rc = begin(kind);
    if (rc == 0) (void)chronik_queue_poll(queue, 60000, &e);
    const bool reached = cnk_mem_count() - before > n;
    cnk_mem_fail_at(-1);
    ck_assert_msg(e || rc == CHRONIK_ENOMEM, "call %d, allocation %ld: %d", kind, n, rc);
    if (e && kind == SEARCH && !chronik_event_error(e) && !chronik_event_missing(e)) has_the_record(e);
    chronik_event_free(e);
    return reached;
}

START_TEST(each_allocation_may_fail) {
    OK(chronik_topic_create_sync(node, "old", NULL, &err));
    ck_assert_int_gt(delete_restorably("old"), 0);
    for (int kind = 0; kind < KINDS; kind++) {
        long n = 0;
        while (fails_at(kind, n)) n++;
        ck_assert_int_gt(n, 0);
    }
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("node_admin");
    TCase *t = tcase_create("admin");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, hits_outlive_the_node);
    tcase_add_test(t, invalid_arguments_are_named);
    tcase_add_test(t, a_deletion_is_undone);
    tcase_add_test(t, a_stop_answers_each_call_once);
    tcase_add_test(t, the_queue_may_go_first);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    tcase_set_timeout(t, 180);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
