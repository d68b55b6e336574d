/* A replica group's configuration as bytes: who votes, who voted before, and who learns. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/mem.h"
#include "platform/base/rng.h"
#include "replication/replica/internal.h"

enum { BYTES_MAX = 4 + 3 * CNK_REPLICA_VOTERS_MAX * 20 };

static cnk_voters voters_of(cnk_rng *rng, unsigned count) {
    cnk_voters v = {.count = (uint8_t)count};
    for (unsigned i = 0; i < count; i++) {
        v.voter[i].node = (int32_t)cnk_rng_below(rng, INT32_MAX);
        cnk_rng_fill(rng, v.voter[i].directory.bytes, sizeof v.voter[i].directory.bytes);
    }
    return v;
}

static cnk_replica_config config_of(unsigned old, unsigned new_, unsigned learners) {
    cnk_rng rng;
    cnk_rng_seed(&rng, old * 10000 + new_ * 100 + learners);
    cnk_replica_config c;
    memset(&c, 0, sizeof c);
    c.old = voters_of(&rng, old);
    c.new_ = voters_of(&rng, new_);
    c.learners = voters_of(&rng, learners);
    return c;
}

static size_t write_config(const cnk_replica_config *config, uint8_t bytes[BYTES_MAX]) {
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, BYTES_MAX);
    cnk_replica_config_write(&w, config);
    ck_assert_int_eq(w.error, 0);
    ck_assert_uint_eq(w.len, cnk_replica_config_size(config));
    return w.len;
}

/* From memory of just that size, so that a reader that goes too far is seen. */
static int read_config(const uint8_t *bytes, size_t len, cnk_replica_config *ret) {
    uint8_t *copy = cnk_memdup(bytes, len);
    cnk_reader r = cnk_reader_of(copy, len);
    const int rc = cnk_replica_config_read(&r, ret);
    if (rc == 0) ck_assert_uint_eq(cnk_reader_left(&r), 0);
    cnk_free(copy);
    return rc;
}

static void check_voters(const cnk_voters *is, const cnk_voters *wanted) {
    ck_assert_uint_eq(is->count, wanted->count);
    for (unsigned i = 0; i < wanted->count; i++) {
        ck_assert_int_eq(is->voter[i].node, wanted->voter[i].node);
        ck_assert(cnk_uuid_equal(&is->voter[i].directory, &wanted->voter[i].directory));
    }
}

START_TEST(what_is_written_is_read) {
    static const unsigned counts[] = {0, 1, 3, CNK_REPLICA_VOTERS_MAX};
    for (unsigned i = 0; i < 64; i++) {
        const cnk_replica_config c = config_of(counts[i % 4], counts[i / 4 % 4], counts[i / 16]);
        cnk_replica_config is;
        uint8_t bytes[BYTES_MAX];
        const size_t len = write_config(&c, bytes);
        ck_assert_uint_eq(bytes[0], c.learners.count > 0 ? 2 : 1); /* earlier releases know no learners */
        ck_assert_int_eq(read_config(bytes, len, &is), 0);
        check_voters(&is.old, &c.old);
        check_voters(&is.new_, &c.new_);
        check_voters(&is.learners, &c.learners);
    }
}
END_TEST

/* As the first release wrote it: one voter, then two instead. */
START_TEST(version_1_is_read) {
    uint8_t bytes[4 + 3 * 20] = {1, 1, 2, 0};
    cnk_replica_config is;
    for (unsigned i = 0; i < 3; i++) {
        bytes[4 + i * 20] = (uint8_t)(5 + i);
        memset(bytes + 8 + i * 20, 0xa0 + (int)i, 16);
    }
    ck_assert_int_eq(read_config(bytes, sizeof bytes, &is), 0);
    ck_assert_uint_eq(is.old.count, 1);
    ck_assert_uint_eq(is.new_.count, 2);
    ck_assert_uint_eq(is.learners.count, 0);
    ck_assert_int_eq(is.old.voter[0].node, 5);
    ck_assert_int_eq(is.new_.voter[1].node, 7);
    ck_assert_uint_eq(is.old.voter[0].directory.bytes[15], 0xa0);
    ck_assert_uint_eq(is.new_.voter[1].directory.bytes[0], 0xa2);
}
END_TEST

START_TEST(broken_ones_are_refused) {
    const cnk_replica_config c = config_of(2, 3, 1), untouched = config_of(1, 1, 1);
    cnk_replica_config is = untouched;
    uint8_t bytes[BYTES_MAX] = {0};
    const size_t len = write_config(&c, bytes);
    for (size_t cut = 1; cut < len; cut++) ck_assert_int_eq(read_config(bytes, cut, &is), CHRONIK_ECORRUPT);
    for (int version = 0; version < 256; version++) {
        bytes[0] = (uint8_t)version; /* 1 has no learners */
        if (version != 2) ck_assert_int_eq(read_config(bytes, len, &is), CHRONIK_ECORRUPT);
    }
    bytes[0] = 2;
    for (unsigned set = 1; set <= 3; set++) {
        const uint8_t count = bytes[set];
        for (unsigned more = CNK_REPLICA_VOTERS_MAX + 1; more < 256; more++) {
            uint8_t long_enough[4 + 300 * 20] = {0};
            bytes[set] = (uint8_t)more;
            memcpy(long_enough, bytes, len);
            ck_assert_int_eq(read_config(long_enough, sizeof long_enough, &is), CHRONIK_ECORRUPT);
        }
        bytes[set] = count;
    }
    ck_assert_mem_eq(&is, &untouched, sizeof is);
    ck_assert_int_eq(read_config(bytes, len, &is), 0);
}
END_TEST

/* Replicas with the same members share one; a learner makes a difference. */
START_TEST(learners_are_found_and_told_apart) {
    cnk_replica_shard shard = {.fenced = false};
    cnk_replica_shared *a, *same, *b;
    const cnk_replica_config plain = config_of(0, 3, 0);
    cnk_replica_config more = plain;
    more.learners = config_of(0, 0, 1).learners;
    const uint64_t learner = cnk_replica_member(&more.learners.voter[0]);
    cnk_list_init(&shard.configs);
    ck_assert_int_eq(cnk_replica_config_share(&shard, &plain, &a), 0);
    ck_assert_int_eq(cnk_replica_config_share(&shard, &more, &b), 0);
    ck_assert_int_eq(cnk_replica_config_share(&shard, &plain, &same), 0);
    ck_assert_ptr_eq(a, same);
    ck_assert_ptr_ne(a, b);
    ck_assert_ptr_null(cnk_members_find(&a->config, learner));
    ck_assert_ptr_eq(cnk_members_find(&b->config, learner), &b->config.learners.voter[0]);
    ck_assert_uint_eq(cnk_members_count(&b->config), 4);
    cnk_replica_config_unref(a);
    cnk_replica_config_unref(same);
    cnk_replica_config_unref(b);
    ck_assert(cnk_list_empty(&shard.configs));
}
END_TEST

int main(void) {
    Suite *s = suite_create("replica_config");
    TCase *t = tcase_create("replica_config");
    tcase_add_test(t, what_is_written_is_read);
    tcase_add_test(t, version_1_is_read);
    tcase_add_test(t, broken_ones_are_refused);
    tcase_add_test(t, learners_are_found_and_told_apart);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
