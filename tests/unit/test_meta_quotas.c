/* meta: quotas: which one counts for whom, against Kafka's list of levels; changes against a plain model, and from a snapshot. */
#include "meta_world.h"
#include "platform/base/rng.h"

static cnk_text text(const char *t) { return (cnk_text){t, t ? strlen(t) : 0}; }

/* Names: NULL: not of that part; "": whoever has none of his own. */
static cnk_meta_quota quota(const char *user, const char *client, cnk_quota_kind kind, double value) {
    cnk_meta_quota q;
    memset(&q, 0, sizeof q);
    if (user) ck_assert(cnk_meta_quota_name(&q, CNK_QUOTA_USER, text(user)));
    if (client) ck_assert(cnk_meta_quota_name(&q, CNK_QUOTA_CLIENT, text(client)));
    q.value[kind] = value;
    return q;
}

static int change(const cnk_meta_quota *q, cnk_quota_kind kind) {
    uint8_t bytes[1024];
    bool changes[CNK_QUOTA_KINDS] = {false};
    cnk_writer w;
    cnk_meta_command c;
    changes[kind] = true;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_meta_quota_write(q, changes, &w);
    cnk_meta_command_init(&c);
    cnk_meta_command_quota(&c, (cnk_text){(const char *)bytes, w.len});
    return apply(&c);
}

static int set(const char *user, const char *client, double value) {
    const cnk_meta_quota q = quota(user, client, CNK_QUOTA_PRODUCE, value);
    return change(&q, CNK_QUOTA_PRODUCE);
}

static double of(const char *user, const char *client, unsigned *shares) {
    return cnk_meta_quota_of(now()->quotas, CNK_QUOTA_PRODUCE, text(user), text(client), shares);
}

START_TEST(the_most_exact_one_counts) {
    static const struct {
        const char *user, *client;
        unsigned shares;
    } levels[] = {{"u", "c", CNK_QUOTA_USER | CNK_QUOTA_CLIENT},
                  {"u", "", CNK_QUOTA_USER | CNK_QUOTA_CLIENT},
                  {"u", NULL, CNK_QUOTA_USER},
                  {"", "c", CNK_QUOTA_USER | CNK_QUOTA_CLIENT},
                  {"", "", CNK_QUOTA_USER | CNK_QUOTA_CLIENT},
                  {"", NULL, CNK_QUOTA_USER},
                  {NULL, "c", CNK_QUOTA_CLIENT},
                  {NULL, "", CNK_QUOTA_CLIENT}};
    unsigned shares = 0;
    ck_assert(of("u", "c", &shares) == 0);
    for (int i = 7; i >= 0; i--) {
        ck_assert_int_eq(set(levels[i].user, levels[i].client, i + 1), 0);
        ck_assert_msg(of("u", "c", &shares) == i + 1 && shares == levels[i].shares, "level %d", i + 1);
    }
    ck_assert(of("other", "c", &shares) == 4 && of("u", "other", &shares) == 2 && of("other", "other", &shares) == 5);
    ck_assert(cnk_meta_quota_of(now()->quotas, CNK_QUOTA_FETCH, text("u"), text("c"), &shares) == 0);
    check_snapshot();
    for (int i = 0; i < 8; i++) { /* and the next one, once it is gone */
        ck_assert(of("u", "c", &shares) == i + 1);
        ck_assert_int_eq(set(levels[i].user, levels[i].client, 0), 0);
    }
    ck_assert_ptr_null(now()->quotas); /* nobody is asked any more */
}
END_TEST

/* Whoever has no name, or one that is too long, has what those have who are not named. */
START_TEST(names_that_have_no_quota) {
    char longest[CNK_USER_BYTES_MAX + 2];
    unsigned shares;
    memset(longest, 'x', sizeof longest - 1);
    longest[sizeof longest - 1] = 0;
    cnk_meta_quota q = {.parts = 0};
    ck_assert(!cnk_meta_quota_name(&q, CNK_QUOTA_USER, text(longest)));
    ck_assert_int_eq(set("", NULL, 5), 0);
    ck_assert(of(longest, "", &shares) == 5 && of("", "", &shares) == 5);
}
END_TEST

START_TEST(random_changes) {
    static const char *const names[] = {NULL, "", "a", "b", "ab"};
    enum { NAMES = 5 };
    double model[NAMES][NAMES][CNK_QUOTA_KINDS] = {{{0}}};
    cnk_rng rng;
    cnk_rng_seed(&rng, (uint64_t)_i + 1);
    for (int round = 0; round < 400; round++) {
        const size_t u = (size_t)cnk_rng_below(&rng, NAMES), c = (size_t)cnk_rng_below(&rng, NAMES);
        const cnk_quota_kind kind = (cnk_quota_kind)cnk_rng_below(&rng, CNK_QUOTA_CONNECTIONS);
        if (u == 0 && c == 0) continue;
        model[u][c][kind] = (double)cnk_rng_below(&rng, 3);
        const cnk_meta_quota q = quota(names[u], names[c], kind, model[u][c][kind]);
        ck_assert_int_eq(change(&q, kind), 0);
    }
    for (size_t u = 0; u < NAMES; u++)
        for (size_t c = 0; c < NAMES; c++) {
            if (u == 0 && c == 0) continue;
            const cnk_meta_quota who = quota(names[u], names[c], CNK_QUOTA_TIME, 0);
            const cnk_meta_quota *found = cnk_meta_quota_find(now()->quotas, &who);
            for (int k = 0; k < CNK_QUOTA_KINDS; k++) ck_assert(model[u][c][k] == (found ? found->value[k] : 0));
        }
    check_snapshot();
}
END_TEST

START_TEST(records_that_are_wrong) {
    static const struct {
        const char *bytes;
        size_t len;
    } bad[] = {{"\0\0", 2}, /* of nobody */
               {"\5\0\0", 3},
               {"\4\1a\1\0\0\0\0\0\0\0\xf0\x3f", 13}, /* an address produces */
               {"\1\1a\1\4\0\0\0\0\0\0\xf0\x3f", 13}, /* a user connects */
               {"\1\3ab", 4},
               {"\1\1a\1\7\0\0\0\0\0\0\0\0", 13},      /* no such kind */
               {"\1\1a\1\0\0\0\0\0\0\0\xf0\xbf", 13},  /* -1 */
               {"\1\1a\1\0\0\0\0\0\0\0\xf8\x7f", 13},  /* no number */
               {"\1\1a\1\0\0\0\0\0\0\0\xf0\x7f", 13},  /* infinity */
               {"\1\1a\2\0\0\0\0\0\0\0\xf0\x3f", 13}}; /* one of two */
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        cnk_meta_command c;
        cnk_meta_command_init(&c);
        cnk_write_bytes(&c.bytes, "\x10\0\1\0", 4); /* QUOTA, version 1 */
        cnk_write_le32(&c.bytes, (uint32_t)bad[i].len);
        cnk_write_bytes(&c.bytes, bad[i].bytes, bad[i].len);
        ck_assert_msg(apply(&c) == CHRONIK_ECORRUPT, "record %zu", i);
    }
}
END_TEST

/* Releases that know three kinds find nothing else in the records that they may not skip. */
START_TEST(later_kinds_may_be_skipped) {
    cnk_meta_quota address = {.value[CNK_QUOTA_CONNECTIONS] = 9}, user = quota("u", NULL, CNK_QUOTA_MUTATIONS, 2);
    cnk_writer w;
    ck_assert_int_eq(change(&user, CNK_QUOTA_MUTATIONS), 0);
    ck_assert_int_eq(set("u", NULL, 5), 0);
    ck_assert(cnk_meta_quota_name(&address, CNK_QUOTA_ADDRESS, text("10.0.0.1")));
    ck_assert_int_eq(change(&address, CNK_QUOTA_CONNECTIONS), 0);
    ck_assert(cnk_meta_quota_of_address(now()->quotas, text("10.0.0.2")) == 0);
    address = (cnk_meta_quota){.parts = CNK_QUOTA_ADDRESS, .value[CNK_QUOTA_CONNECTIONS] = 3};
    ck_assert_int_eq(change(&address, CNK_QUOTA_CONNECTIONS), 0);
    ck_assert(cnk_meta_quota_of_address(now()->quotas, text("10.0.0.1")) == 9);
    ck_assert(cnk_meta_quota_of_address(now()->quotas, text("10.0.0.2")) == 3);
    check_snapshot();
    cnk_writer_growing(&w, 0);
    ck_assert_int_eq(cnk_meta_snapshot(meta, &w), 0);
    int known = 0, skipped = 0;
    for (size_t at = 1; at < w.len; at += 8 + cnk_load_le32(w.data + at + 4)) {
        const uint16_t kind = cnk_load_le16(w.data + at);
        if (kind == 16) ck_assert_mem_eq(w.data + at + 8, "\1\1u\1\0", 5);
        known += kind == 16;
        skipped += kind >> 15;
    }
    ck_assert(known == 1 && skipped == 3);
    cnk_writer_free(&w);
}
END_TEST

START_TEST(partitions_keep_their_maker) {
    cnk_meta_command c;
    add_topic();
    cnk_meta_command_init(&c);
    cnk_meta_command_maker(&c, &topic_id, 1, 1, 77);
    cnk_meta_command_configs(&c, &topic_id, NULL, 0, false);
    ck_assert_int_eq(apply(&c), 0);
    const cnk_meta_partition *p = now()->by_name[0]->partitions;
    ck_assert(p[0].maker == 0 && p[1].maker == 77);
    check_snapshot();
    cnk_meta_command_init(&c);
    cnk_meta_command_maker(&c, &topic_id, 1, -1, 77);
    ck_assert_int_eq(apply(&c), CHRONIK_ECORRUPT);
}
END_TEST

int main(void) {
    Suite *s = suite_create("meta_quotas");
    TCase *t = tcase_create("meta_quotas");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, the_most_exact_one_counts);
    tcase_add_test(t, names_that_have_no_quota);
    tcase_add_loop_test(t, random_changes, 0, 10);
    tcase_add_test(t, records_that_are_wrong);
    tcase_add_test(t, later_kinds_may_be_skipped);
    tcase_add_test(t, partitions_keep_their_maker);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
