/* meta: access control lists: what they say against a plain model over random rules, filters, ranges of addresses, and records. */
#include "meta_world.h"
#include "platform/base/rng.h"

static cnk_text text(const char *t) { return (cnk_text){t, strlen(t)}; }

static int change(const cnk_acl *acl, bool gone) {
    uint8_t bytes[512];
    cnk_writer w;
    cnk_meta_command c;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_acl_write(acl, gone, &w);
    ck_assert_uint_eq(w.len, cnk_meta_acl_bytes(acl));
    cnk_meta_command_init(&c);
    cnk_meta_command_acl(&c, (cnk_text){(const char *)bytes, w.len});
    return apply(&c);
}

/* ---- the model: all rules are looked at, one after the other ------------------------------------------------------ */

enum { RULES = 60 };
typedef struct model {
    cnk_acl rule[RULES];
    bool there[RULES];
} model;

static bool starts(cnk_text name, cnk_text prefix) {
    return prefix.len <= name.len && memcmp(name.p, prefix.p, prefix.len) == 0;
}

static bool is(cnk_text t, const char *what) { return cnk_text_equal(t, text(what)); }

static bool implies(int has, int asked) {
    if (asked == CNK_RIGHT_DESCRIBE)
        return has == CNK_RIGHT_READ || has == CNK_RIGHT_WRITE || has == CNK_RIGHT_DELETE || has == CNK_RIGHT_ALTER;
    return asked == CNK_RIGHT_DESCRIBE_CONFIGS && has == CNK_RIGHT_ALTER_CONFIGS;
}

static bool about(const cnk_acl *a, const cnk_acl *who) {
    if (a->resource != who->resource) return false;
    return a->pattern == CNK_PATTERN_PREFIXED ? starts(who->name, a->name)
                                              : is(a->name, "*") || cnk_text_equal(a->name, who->name);
}

static bool fits(const cnk_acl *a, const cnk_acl *who) {
    const bool allows = a->permission == CNK_PERMISSION_ALLOW;
    return (is(a->principal, "User:*") || cnk_text_equal(a->principal, who->principal)) &&
           (is(a->host, "*") || cnk_text_equal(a->host, who->host)) &&
           (a->right == CNK_RIGHT_ALL || a->right == who->right || (allows && implies(a->right, who->right)));
}

static cnk_verdict ask_model(const model *m, const cnk_acl *who) {
    bool any = false, allowed = false, denied = false;
    for (int i = 0; i < RULES; i++) {
        if (!m->there[i] || !about(&m->rule[i], who)) continue;
        any = true;
        if (!fits(&m->rule[i], who)) continue;
        allowed |= m->rule[i].permission == CNK_PERMISSION_ALLOW;
        denied |= m->rule[i].permission == CNK_PERMISSION_DENY;
    }
    return denied ? CNK_VERDICT_DENIED : allowed ? CNK_VERDICT_ALLOWED : any ? CNK_VERDICT_DENIED : CNK_VERDICT_NONE;
}

static const char *const names[] = {"*", "a", "ab", "abc", "abcd", "abd", "b", "ba", "\xc3\xa4", "abcdef", "aa"};
static const char *const principals[] = {"User:a", "User:ab", "User:*", "Group:a"};
static const char *const hosts[] = {"*", "10.0.0.1", "::1"};

#define PICK(list) text((list)[cnk_rng_below(rng, sizeof(list) / sizeof *(list))])

static cnk_acl random_acl(cnk_rng *rng) {
    return (cnk_acl){.resource = (uint8_t)(CNK_RESOURCE_TOPIC + cnk_rng_below(rng, 2)),
                     .pattern = cnk_rng_chance(rng, 1, 2) ? CNK_PATTERN_LITERAL : CNK_PATTERN_PREFIXED,
                     .right = (uint8_t)(CNK_RIGHT_ALL + cnk_rng_below(rng, 10)),
                     .permission = cnk_rng_chance(rng, 1, 4) ? CNK_PERMISSION_DENY : CNK_PERMISSION_ALLOW,
                     .name = PICK(names),
                     .principal = PICK(principals),
                     .host = PICK(hosts)};
}

static bool same(const cnk_acl *a, const cnk_acl *b) {
    return a->resource == b->resource && a->pattern == b->pattern && a->right == b->right &&
           a->permission == b->permission && cnk_text_equal(a->name, b->name) &&
           cnk_text_equal(a->principal, b->principal) && cnk_text_equal(a->host, b->host);
}

/* Comes or goes, in the model and in the metadata. */
static void change_both(model *m, cnk_rng *rng) {
    const size_t at = (size_t)cnk_rng_below(rng, RULES);
    if (m->there[at]) {
        m->there[at] = false;
        ck_assert_int_eq(change(&m->rule[at], true), 0);
        return;
    }
    m->rule[at] = random_acl(rng);
    ck_assert_int_eq(change(&m->rule[at], false), 0);
    for (int i = 0; i < RULES; i++)
        if (m->there[i] && same(&m->rule[i], &m->rule[at])) return; /* nothing has changed */
    m->there[at] = true;
}

static void check_count(const model *m) {
    size_t count = 0, bytes = 0;
    for (int i = 0; i < RULES; i++) {
        count += m->there[i];
        bytes += m->there[i] ? cnk_meta_acl_bytes(&m->rule[i]) : 0;
    }
    ck_assert_uint_eq(now()->acls->count, count);
    ck_assert_uint_eq(now()->acls->bytes, bytes);
}

START_TEST(against_a_model) {
    cnk_rng generator, *rng = &generator;
    model m = {0};
    size_t verdicts[3] = {0};
    cnk_rng_seed(rng, (uint64_t)_i + 1);
    for (int round = 0; round < 400; round++) {
        change_both(&m, rng);
        check_count(&m);
        for (int i = 0; i < 50; i++) {
            cnk_acl who = random_acl(rng);
            if (is(who.principal, "User:*")) who.principal = text("User:c");
            const cnk_verdict wanted = ask_model(&m, &who);
            ck_assert_int_eq(cnk_meta_acls_ask(now()->acls, &who), wanted);
            verdicts[wanted]++;
        }
    }
    for (int i = 0; i < 3; i++) ck_assert_uint_gt(verdicts[i], 100);
}
END_TEST

/* Something is allowed to him that no rule about as much, or more, denies. */
static bool ask_any_of_model(const model *m, const cnk_acl *who) {
    for (int i = 0; i < RULES; i++) { /* all names */
        const cnk_acl *a = &m->rule[i];
        const bool all = a->pattern == CNK_PATTERN_LITERAL && is(a->name, "*");
        if (m->there[i] && a->resource == who->resource && all && fits(a, who) && a->permission == CNK_PERMISSION_DENY)
            return false;
    }
    for (int i = 0; i < RULES; i++) {
        const cnk_acl *a = &m->rule[i];
        const bool all = a->pattern == CNK_PATTERN_LITERAL && is(a->name, "*");
        bool denied = false;
        if (!m->there[i] || a->resource != who->resource || a->permission != CNK_PERMISSION_ALLOW || !fits(a, who))
            continue;
        for (int j = 0; j < RULES && !all; j++) {
            const cnk_acl *d = &m->rule[j];
            if (!m->there[j] || d->resource != who->resource || d->permission != CNK_PERMISSION_DENY || !fits(d, who))
                continue;
            denied |= d->pattern == CNK_PATTERN_PREFIXED
                          ? starts(a->name, d->name)
                          : a->pattern == CNK_PATTERN_LITERAL && cnk_text_equal(a->name, d->name);
        }
        if (!denied) return true;
    }
    return false;
}

START_TEST(any_name) {
    cnk_rng generator, *rng = &generator;
    model m = {0};
    size_t yes = 0;
    cnk_rng_seed(rng, (uint64_t)_i + 1);
    for (int round = 0; round < 2000; round++) {
        if (round % 100 == 0) /* few rules say more here */
            for (int i = 0; i < RULES; i++)
                if (m.there[i]) {
                    m.there[i] = false;
                    ck_assert_int_eq(change(&m.rule[i], true), 0);
                }
        change_both(&m, rng);
        cnk_acl who = random_acl(rng);
        if (is(who.principal, "User:*")) who.principal = text("User:c");
        who.right = CNK_RIGHT_WRITE;
        const bool wanted = ask_any_of_model(&m, &who);
        ck_assert_int_eq(cnk_meta_acls_ask_any(now()->acls, &who), wanted);
        yes += wanted;
    }
    ck_assert_uint_gt(yes, 50);
    ck_assert_uint_lt(yes, 1950);
}
END_TEST

/* ---- filters ------------------------------------------------------------------------------------------------------ */

START_TEST(filters) {
    cnk_rng generator, *rng = &generator;
    model m = {0};
    cnk_rng_seed(rng, 7);
    for (int i = 0; i < 100; i++) change_both(&m, rng);
    for (int round = 0; round < 2000; round++) {
        cnk_acl filter = random_acl(rng);
        if (cnk_rng_chance(rng, 1, 2)) filter.resource = CNK_RESOURCE_ANY;
        if (cnk_rng_chance(rng, 1, 2)) filter.name.p = NULL;
        if (cnk_rng_chance(rng, 1, 2)) filter.principal.p = NULL;
        if (cnk_rng_chance(rng, 1, 2)) filter.host.p = NULL;
        if (cnk_rng_chance(rng, 1, 2)) filter.right = CNK_RIGHT_ANY;
        if (cnk_rng_chance(rng, 1, 2)) filter.permission = CNK_PERMISSION_ANY;
        filter.pattern = (uint8_t)(CNK_PATTERN_ANY + cnk_rng_below(rng, 4));
        size_t wanted = 0, found = 0;
        for (int i = 0; i < RULES; i++) {
            const cnk_acl *a = &m.rule[i];
            bool name = !filter.name.p || cnk_text_equal(a->name, filter.name);
            if (filter.pattern == CNK_PATTERN_MATCH && filter.name.p) {
                cnk_acl who = filter;
                who.resource = a->resource;
                name = about(a, &who);
            }
            wanted += m.there[i] && name && (filter.pattern <= CNK_PATTERN_MATCH || filter.pattern == a->pattern) &&
                      (filter.resource == CNK_RESOURCE_ANY || filter.resource == a->resource) &&
                      (!filter.principal.p || cnk_text_equal(a->principal, filter.principal)) &&
                      (!filter.host.p || cnk_text_equal(a->host, filter.host)) &&
                      (filter.right == CNK_RIGHT_ANY || filter.right == a->right) &&
                      (filter.permission == CNK_PERMISSION_ANY || filter.permission == a->permission);
        }
        for (size_t it = 0; cnk_meta_acls_next(now()->acls, &filter, &it);) found++;
        ck_assert_uint_eq(found, wanted);
    }
}
END_TEST

/* ---- hosts -------------------------------------------------------------------------------------------------------- */

START_TEST(ranges_of_hosts) {
    static const struct {
        const char *range, *host;
        bool fits;
    } rows[] = {{"10.0.0.0/8", "10.1.2.3", true},
                {"10.0.0.0/8", "11.1.2.3", false},
                {"10.0.0.0/8", "::1", false},
                {"10.1.2.128/25", "10.1.2.127", false},
                {"10.1.2.128/25", "10.1.2.129", true},
                {"10.1.2.3/32", "10.1.2.3", true},
                {"10.1.2.3/32", "10.1.2.2", false},
                {"0.0.0.0/0", "10.1.2.2", true},
                {"2001:db8::/33", "2001:db8:1::", true},
                {"2001:db8::/33", "2001:db8:8000::", false},
                {"0:0:0:0:0:0:0:1", "::1", true},
                {"::/0", "10.0.0.1", false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        cnk_acl acl = {.resource = CNK_RESOURCE_TOPIC,
                       .pattern = CNK_PATTERN_LITERAL,
                       .right = CNK_RIGHT_READ,
                       .permission = CNK_PERMISSION_ALLOW,
                       .name = text("t"),
                       .principal = text("User:a"),
                       .host = text(rows[i].range)};
        ck_assert(cnk_acl_host_is_good(acl.host));
        ck_assert_int_eq(change(&acl, false), 0);
        cnk_acl who = acl;
        who.host = text(rows[i].host);
        ck_assert_msg(cnk_meta_acls_ask(now()->acls, &who) == (rows[i].fits ? CNK_VERDICT_ALLOWED : CNK_VERDICT_DENIED),
                      "%s in %s", rows[i].host, rows[i].range);
        ck_assert_int_eq(change(&acl, true), 0);
    }
    static const char *const bad[] = {
        "", "10.0.0.0/33", "10.0.0.0/", "/8", "10.0.0/8", "10.0.0.0/8x", "10.0.0.0/-1", "::/129", "x/8"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        ck_assert_msg(!cnk_acl_host_is_good(text(bad[i])), "%s", bad[i]);
}
END_TEST

/* ---- records ------------------------------------------------------------------------------------------------------ */

START_TEST(snapshots) {
    cnk_rng generator, *rng = &generator;
    model m = {0};
    cnk_writer w;
    cnk_rng_seed(rng, 3);
    for (int i = 0; i < 200; i++) change_both(&m, rng);
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &w), 0);
    cnk_meta *other;
    ck_assert_int_eq(cnk_meta_new(&options, &other), 0);
    ck_assert_int_eq(cnk_meta_restore(other, w.data, w.len, applied), 0);
    const cnk_meta_acls *a = now()->acls, *b = cnk_meta_image_now(other)->acls;
    ck_assert_uint_eq(a->count, b->count);
    ck_assert_uint_eq(a->bytes, b->bytes);
    for (size_t i = 0; i < a->count; i++) ck_assert(same(&a->at[i]->acl, &b->at[i]->acl));
    cnk_meta_free(other);
    cnk_writer_free(&w);
}
END_TEST

START_TEST(damaged_records) {
    const cnk_acl good = {CNK_RESOURCE_TOPIC, CNK_PATTERN_LITERAL, CNK_RIGHT_READ, CNK_PERMISSION_ALLOW,
                          text("t"),          text("User:a"),      text("*")};
    uint8_t bytes[64];
    cnk_acl got;
    bool gone;
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_acl_write(&good, true, &w);
    for (size_t len = 0; len <= w.len; len++) {
        cnk_reader r = cnk_reader_of(bytes, len);
        ck_assert_int_eq(cnk_meta_acl_read(&r, &got, &gone), len == w.len ? 0 : CHRONIK_ECORRUPT);
    }
    ck_assert(gone && same(&got, &good));
    for (size_t at = 1; at < 5; at++) /* kinds that there are not */
        for (int bad = 0; bad < 2; bad++) {
            const uint8_t was = bytes[at];
            bytes[at] = bad ? 200 : 0;
            cnk_reader r = cnk_reader_of(bytes, w.len);
            ck_assert_int_eq(cnk_meta_acl_read(&r, &got, &gone), CHRONIK_ECORRUPT);
            bytes[at] = was;
        }
}
END_TEST

#ifdef CNK_TEST_HOOKS
START_TEST(each_allocation_may_fail) {
    cnk_acl acl = {CNK_RESOURCE_TOPIC, CNK_PATTERN_LITERAL, CNK_RIGHT_READ, CNK_PERMISSION_ALLOW,
                   text("t"),          text("User:a"),      text("*")};
    cnk_meta_command c;
    uint8_t bytes[64];
    for (int i = 0; i < 4; i++) { /* so that there is no room for another */
        acl.right++;
        ck_assert_int_eq(change(&acl, false), 0);
    }
    acl.right++;
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_acl_write(&acl, false, &w);
    cnk_meta_command_init(&c);
    cnk_meta_command_acl(&c, (cnk_text){(const char *)bytes, w.len});
    for (long at = 0;; at++) {
        cnk_mem_fail_at(at);
        const int rc = cnk_meta_apply(meta, NULL, applied + 1, c.bytes.data, c.bytes.len);
        cnk_mem_fail_at(-1);
        if (rc == 0) {
            ck_assert_int_gt(at, 1);
            break;
        }
        ck_assert_int_eq(rc, CHRONIK_ENOMEM);
        ck_assert_uint_eq(now()->acls->count, 4);
    }
    ck_assert_uint_eq(now()->acls->count, 5);
    cnk_meta_command_free(&c);
}
END_TEST
#endif

int main(void) {
    Suite *s = suite_create("meta_acls");
    TCase *t = tcase_create("acls");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_set_timeout(t, 60);
    tcase_add_loop_test(t, against_a_model, 0, 20);
    tcase_add_loop_test(t, any_name, 0, 10);
    tcase_add_test(t, filters);
    tcase_add_test(t, ranges_of_hosts);
    tcase_add_test(t, snapshots);
    tcase_add_test(t, damaged_records);
#ifdef CNK_TEST_HOOKS
    tcase_add_test(t, each_allocation_may_fail);
#endif
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
