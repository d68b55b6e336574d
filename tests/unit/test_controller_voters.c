/* Which nodes vote on the metadata. */
#include <check.h>
#include <string.h>

#include "broker/controller/voters.h"
#include "platform/base/rng.h"

/* A letter for each node, whose ids begin at 1. Standings: voter, down, learner, observer, away, unfit. */
static const struct {
    const char *roles, *standings, *racks, *chosen;
} rows[] = {
    {"aaaa", "vvvo", "0000", "1234"},
    {"aaaaaaa", "oovvvvv", "0000000", "34567"},
    {"aaaaaaa", "dvvdvvv", "0000000", "23567"}, /* after an upgrade */
    {"aaaaaaa", "vvvvdoo", "0000000", "12345"},
    {"aaaaaaa", "vvvvaol", "0000000", "12347"},
    {"aaaaaa", "vvvvau", "000000", "12345"},
    {"aaaaa", "vvvuo", "00000", "1235"},
    {"aaaaaaa", "vvvvvoo", "1112233", "14625"},
    {"aaaccc", "vvvooo", "000000", "456"},
    {"aaaccc", "vvvoou", "000000", "451"},
    {"ccciq", "vvaoo", "00000", "124"},
    {"cccq", "vvao", "0000", "123"},
    {"iiiaaa", "vvvooo", "000000", "456"},
    {"iiiiic", "vvvvvo", "000000", "61234"},
    {"qqqi", "vvvo", "0000", "412"},
};

static uint8_t place(const char *letters, char letter) { return (uint8_t)(strchr(letters, letter) - letters); }

START_TEST(the_rules) {
    cnk_candidate all[10];
    char ids[16] = "";
    const size_t count = strlen(rows[_i].roles);
    for (size_t i = 0; i < count; i++)
        all[i] = (cnk_candidate){{.node = (int32_t)i + 1},
                                 place("aciq", rows[_i].roles[i]),
                                 place("0123", rows[_i].racks[i]),
                                 (cnk_standing)place("vdloau", rows[_i].standings[i])};
    const cnk_voters chosen = cnk_controller_voters_choose(all, count);
    for (size_t i = 0; i < chosen.count; i++) ids[i] = (char)('0' + chosen.voter[i].node);
    ck_assert_str_eq(ids, rows[_i].chosen);
}
END_TEST

static unsigned chosen_bits(const cnk_candidate *all, size_t count) {
    const cnk_voters chosen = cnk_controller_voters_choose(all, count);
    unsigned bits = 0;
    for (size_t i = 0; i < chosen.count; i++) bits |= 1u << chosen.voter[i].node;
    return bits;
}

START_TEST(the_choice_comes_to_rest) {
    cnk_candidate all[20];
    cnk_rng rng;
    cnk_rng_seed(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        const size_t count = 1 + (size_t)cnk_rng_below(&rng, 20);
        for (size_t i = 0; i < count; i++) {
            all[i] = (cnk_candidate){.who.node = (int32_t)i, .role = (uint8_t)cnk_rng_below(&rng, 4)};
            all[i].rack = (uint8_t)cnk_rng_below(&rng, 4);
            all[i].standing = cnk_rng_chance(&rng, 1, 3) ? CNK_STANDING_VOTER : CNK_STANDING_OBSERVER;
        }
        const unsigned first = chosen_bits(all, count);
        for (size_t i = 0; i < count; i++)
            if ((first >> i & 1) && all[i].standing == CNK_STANDING_OBSERVER) all[i].standing = CNK_STANDING_LEARNER;
        ck_assert_uint_eq(chosen_bits(all, count), first);
        for (size_t i = 0; i < count; i++)
            all[i].standing = first >> i & 1 ? CNK_STANDING_VOTER : CNK_STANDING_OBSERVER;
        ck_assert_uint_eq(chosen_bits(all, count), first);
    }
}
END_TEST

int main(void) {
    Suite *s = suite_create("controller_voters");
    TCase *t = tcase_create("controller_voters");
    tcase_set_timeout(t, 0);
    tcase_add_loop_test(t, the_rules, 0, (int)(sizeof rows / sizeof rows[0]));
    tcase_add_test(t, the_choice_comes_to_rest);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_set_fork_status(r, CK_NOFORK);
    srunner_run_all(r, CK_NORMAL);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
