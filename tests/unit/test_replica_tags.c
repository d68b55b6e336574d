/* The table of terms and their tags. */
#include <check.h>
#include <stdlib.h>

#include "replication/replica/tags.h"

enum { TERMS = 100, TAG_BASE = 1000 };

/* Each term has one entry. */
static cnk_wal_entry elect(cnk_tags *tags, uint32_t term, uint64_t commit_index) {
    cnk_wal_entry entry = {.index = term, .term = term, .kind = CNK_ENTRY_LEADER};
    cnk_store_le32(entry.aux, TAG_BASE + term);
    cnk_tags_name_parent(tags, &entry);
    cnk_tags_appended(tags, &entry, commit_index);
    return entry;
}

START_TEST(the_parent_outlasts_many_truncated_terms) {
    cnk_tags tags = {0};
    for (uint32_t term = 1; term < TERMS; term++) elect(&tags, term, 1);
    cnk_tags_truncated(&tags, 1);

    uint32_t parent = 0;
    const cnk_wal_entry entry = elect(&tags, TERMS, 1);
    ck_assert_uint_eq(cnk_tag_of_parent(&entry, &parent), TAG_BASE + 1);
    ck_assert_uint_eq(parent, 1);
    cnk_tags_free(&tags);
}
END_TEST

START_TEST(committed_terms_are_limited) {
    cnk_tags tags = {0}, loaded = {0};
    for (uint32_t term = 1; term < TERMS; term++) elect(&tags, term, 0);

    uint8_t bytes[1024];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_tags_write(&tags, TERMS / 2, &w);
    cnk_reader r = cnk_reader_of(bytes, w.len);
    ck_assert_int_eq(cnk_tags_read(&loaded, TERMS / 2, &r), 0);
    ck_assert_uint_eq(loaded.count, CNK_TAGS_MAX);
    ck_assert_ptr_nonnull(cnk_tags_find(&loaded, TERMS / 2));

    elect(&tags, TERMS, TERMS - 1);
    ck_assert_uint_eq(tags.count, CNK_TAGS_MAX + 1);
    cnk_tags_free(&tags);
    cnk_tags_free(&loaded);
}
END_TEST

int main(void) {
    Suite *suite = suite_create("replica_tags");
    TCase *t = tcase_create("tags");
    tcase_add_test(t, the_parent_outlasts_many_truncated_terms);
    tcase_add_test(t, committed_terms_are_limited);
    suite_add_tcase(suite, t);

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
