/* Credentials, the option's users, and logins: the examples of RFC 7677 (the same exchange for SHA-512, worked out with Python's hashlib),
 * and messages that are not what they should be. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/auth/auth.h"
#include "platform/auth/hash.h"
#include "platform/base/mem.h"

#define CLIENT_NONCE "rOprNGfwEbeRWgbNEkqO"
#define SERVER_NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define FIRST "n,,n=user,r=" CLIENT_NONCE
#define FINAL "c=biws,r=" CLIENT_NONCE SERVER_NONCE

static cnk_sasl sasl;
static cnk_credential credential;

static const struct example {
    cnk_mechanism mechanism;
    const char *proof, *signature;
} examples[] = {
    {CNK_SCRAM_SHA_256, "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="},
    {CNK_SCRAM_SHA_512, "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==",
     "ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw=="}};

static cnk_text text_of(const char *s) { return (cnk_text){s, strlen(s)}; }

static void credential_make(cnk_mechanism mechanism) {
    credential = (cnk_credential){.mechanism = mechanism, .iterations = 4096, .salt_len = 16};
    ck_assert(cnk_auth_unbase64(text_of("W22ZaJ0SNY7soEsUEjb6gQ=="), credential.salt, 16));
    ck_assert_int_eq(cnk_credential_hash(&credential, text_of("pencil")), 0);
}

static void begin(cnk_mechanism mechanism) {
    static const uint8_t random[CNK_SASL_NONCE_BYTES] = {1};
    cnk_sasl_begin(&sasl, mechanism, random);
    memcpy(sasl.nonce, SERVER_NONCE, sizeof SERVER_NONCE);
}

/* The state after this message. */
static cnk_sasl_state say_bytes(const void *message, size_t len) {
    if (cnk_sasl_receive(&sasl, message, len)) {
        sasl.credential = credential;
        sasl.known = sasl.user_len == 4 && memcmp(sasl.user, "user", 4) == 0;
    }
    ck_assert_int_eq(cnk_sasl_answer(&sasl), 0);
    return sasl.state;
}
static cnk_sasl_state say(const char *message) { return say_bytes(message, strlen(message)); }

static void assert_answer(const char *text) {
    ck_assert_uint_eq(sasl.answer_len, strlen(text));
    ck_assert_mem_eq(sasl.answer, text, sasl.answer_len);
}

START_TEST(the_examples_of_the_rfc) {
    char text[512];
    for (size_t i = 0; i < 2; i++) {
        const struct example *e = &examples[i];
        credential_make(e->mechanism);
        begin(e->mechanism);
        ck_assert_int_eq(say(FIRST), CNK_SASL_SENT);
        assert_answer("r=" CLIENT_NONCE SERVER_NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
        snprintf(text, sizeof text, "%s,p=%s", FINAL, e->proof);
        ck_assert_int_eq(say(text), CNK_SASL_DONE);
        snprintf(text, sizeof text, "v=%s", e->signature);
        assert_answer(text);
        ck_assert_int_eq(say(""), CNK_SASL_FAILED); /* it is over */
    }
}
END_TEST

START_TEST(a_first_message_that_is_wrong) {
    static const char *const bad[] = {"",
                                      "n",
                                      "n,",
                                      "n,,",
                                      "x,,n=user,r=a",
                                      "p=tls-unique,,n=user,r=a",
                                      "n,,n=,r=a",
                                      "n,,n=user",
                                      "n,,n=user,r=",
                                      "n,,r=a,n=user",
                                      "n,,m=x,n=user,r=a",
                                      "n,,n=us=er,r=a",
                                      "n,,n=user=2,r=a",
                                      "n,a=other,n=user,r=a",
                                      "n,,n=user,r=a,tokenauth=true,x=y"};
    credential_make(CNK_SCRAM_SHA_256);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        begin(CNK_SCRAM_SHA_256);
        ck_assert_msg(say(bad[i]) == CNK_SASL_FAILED, "%s", bad[i]);
        ck_assert_uint_eq(sasl.answer_len, 0);
    }
    char *longest = malloc(CNK_SASL_TOKEN_BYTES_MAX + 1);
    memset(longest, 'a', CNK_SASL_TOKEN_BYTES_MAX + 1);
    memcpy(longest, "n,,n=user,r=", 12);
    begin(CNK_SCRAM_SHA_256);
    ck_assert_int_eq(say_bytes(longest, CNK_SASL_TOKEN_BYTES_MAX + 1), CNK_SASL_FAILED);
    begin(CNK_SCRAM_SHA_256);
    ck_assert_int_eq(say_bytes(longest, CNK_SASL_TOKEN_BYTES_MAX), CNK_SASL_SENT);
    free(longest);
}
END_TEST

START_TEST(names_are_unescaped) {
    credential_make(CNK_SCRAM_SHA_256);
    begin(CNK_SCRAM_SHA_256);
    ck_assert_int_eq(say("y,a=a=2Cb=3D,n=a=2Cb=3D,r=x"), CNK_SASL_SENT);
    ck_assert_uint_eq(sasl.user_len, 4);
    ck_assert_str_eq(sasl.user, "a,b=");
}
END_TEST

START_TEST(a_final_message_that_is_wrong) {
    const char *proof = examples[0].proof;
    char bad[8][512];
    snprintf(bad[0], 512, "c=biws,r=%s,p=%s", CLIENT_NONCE, proof);              /* the client's nonce alone */
    snprintf(bad[1], 512, "%sx,p=%s", FINAL, proof);                             /* CVE-2024-56128 */
    snprintf(bad[2], 512, "c=eSws,r=%s,p=%s", CLIENT_NONCE SERVER_NONCE, proof); /* another header: y,, */
    snprintf(bad[3], 512, "%s,p=%.43s", FINAL, proof);                           /* cut */
    snprintf(bad[4], 512, "%s,p=e%s", FINAL, proof + 1);                         /* other bits */
    snprintf(bad[5], 512, "%s,x=1,p=%s", FINAL, proof);                          /* unknown, and not signed */
    snprintf(bad[6], 512, "%s", FINAL);
    snprintf(bad[7], 512, "%s", "");
    credential_make(CNK_SCRAM_SHA_256);
    for (size_t i = 0; i < 8; i++) {
        begin(CNK_SCRAM_SHA_256);
        ck_assert_int_eq(say(FIRST), CNK_SASL_SENT);
        ck_assert_msg(say(bad[i]) == CNK_SASL_FAILED, "%s", bad[i]);
    }
}
END_TEST

/* librdkafka before 2.6.1 puts its own nonce before the whole one once more. */
START_TEST(a_nonce_that_is_said_twice) {
    credential_make(CNK_SCRAM_SHA_256);
    begin(CNK_SCRAM_SHA_256);
    ck_assert_int_eq(say(FIRST), CNK_SASL_SENT);
    ck_assert_int_eq(
        say("c=biws,r=" CLIENT_NONCE CLIENT_NONCE SERVER_NONCE ",p=1Y75+q7XaCGJj/r6vyQWwoNxSzV5ksS8xhp5Lqyriec="),
        CNK_SASL_DONE);
}
END_TEST

/* With the very keys of a user: what decides is that nobody knows the name. */
START_TEST(the_unknown_fail_where_others_fail) {
    credential_make(CNK_SCRAM_SHA_256);
    begin(CNK_SCRAM_SHA_256);
    ck_assert_int_eq(say("n,,n=nobody,r=" CLIENT_NONCE), CNK_SASL_SENT);
    ck_assert_int_eq(say("c=biws,r=" CLIENT_NONCE SERVER_NONCE ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="),
                     CNK_SASL_FAILED);
    cnk_credential a, b, c;
    const cnk_text secret = text_of("secret");
    ck_assert_int_eq(cnk_credential_unknown(&a, CNK_SCRAM_SHA_256, secret, text_of("x")), 0);
    ck_assert_int_eq(cnk_credential_unknown(&b, CNK_SCRAM_SHA_256, secret, text_of("x")), 0);
    ck_assert_int_eq(cnk_credential_unknown(&c, CNK_SCRAM_SHA_256, secret, text_of("y")), 0);
    ck_assert_mem_eq(a.salt, b.salt, 16);
    ck_assert_mem_ne(a.salt, c.salt, 16);
}
END_TEST

START_TEST(plain) {
    static const struct {
        const char *message;
        size_t len;
        cnk_sasl_state state;
    } cases[] = {
        {"\0user\0pencil", 12, CNK_SASL_DONE},
        {"user\0user\0pencil", 16, CNK_SASL_DONE},
        {"\0user\0pencil", 11, CNK_SASL_FAILED},
        {"\0user\0pencils", 13, CNK_SASL_FAILED},
        {"\0other\0pencil", 13, CNK_SASL_FAILED},
        {"other\0user\0pencil", 17, CNK_SASL_FAILED},
        {"\0user\0", 6, CNK_SASL_FAILED},
        {"\0\0pencil", 8, CNK_SASL_FAILED},
        {"user", 4, CNK_SASL_FAILED},
        {"\0user\0pencil\0", 13, CNK_SASL_FAILED},
        {"", 0, CNK_SASL_FAILED},
    };
    credential_make(CNK_SCRAM_SHA_256);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin(CNK_PLAIN);
        ck_assert_msg(say_bytes(cases[i].message, cases[i].len) == cases[i].state, "case %zu", i);
        ck_assert_uint_eq(sasl.answer_len, 0);
        for (size_t n = 0; n < sizeof sasl.token; n++) ck_assert_uint_eq(sasl.token[n], 0); /* no password stays */
    }
}
END_TEST

START_TEST(users_of_the_option) {
    cnk_users *users = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    ck_assert_int_eq(cnk_users_new("user:pencil, b\\:c:x\\,y:z,", text_of("s"), &err, &users), 0);
    ck_assert_uint_eq(cnk_users_count(users), 2);
    const cnk_text second = cnk_users_name(users, 1);
    ck_assert(cnk_text_equal(second, text_of("b:c")));
    const cnk_credential *c = cnk_users_find(users, second, CNK_SCRAM_SHA_512);
    cnk_credential same = *c;
    ck_assert_int_eq(c->mechanism, CNK_SCRAM_SHA_512);
    ck_assert_int_eq(cnk_credential_hash(&same, text_of("x,y:z")), 0);
    ck_assert_mem_eq(same.stored_key, c->stored_key, 64);
    ck_assert_int_eq(cnk_users_find(users, text_of("user"), CNK_PLAIN)->mechanism, CNK_SCRAM_SHA_256);
    ck_assert_ptr_null(cnk_users_find(users, text_of("use"), CNK_PLAIN));
    cnk_users_free(users);
    static const char *const bad[] = {"user", "user:", ":secret", "a:secret,a:other"};
    for (size_t i = 0; i < 4; i++) {
        ck_assert_int_eq(cnk_users_new(bad[i], text_of("s"), &err, &users), CHRONIK_EINVAL);
        ck_assert_ptr_null(strstr(err.text, "secret"));
    }
}
END_TEST

START_TEST(each_allocation_fails) {
    int rc = CHRONIK_ENOMEM;
    cnk_users *users = NULL;
    for (long n = 0; rc; n++) {
        cnk_mem_fail_at(n);
        rc = cnk_users_new("a:b,c:d", text_of("s"), NULL, &users);
        cnk_mem_fail_at(-1);
        ck_assert(rc == 0 || rc == CHRONIK_ENOMEM);
        ck_assert_int_lt(n, 20);
    }
    cnk_users_free(users);
}
END_TEST

/* What Java says of the same expressions and texts. */
START_TEST(test_rules_for_names) {
    static const struct {
        const char *rules, *name, *user; /* NULL: no rule is for it */
    } rows[] = {
        {"DEFAULT", "CN=a,O=b", "CN=a,O=b"},
        {"RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,DEFAULT", "CN=Al,OU=Pay,O=E,L=B,ST=BY,C=DE",
         "al@pay"},
        {"RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, DEFAULT", "CN=Al", "CN=Al"},
        {"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", "O=x,CN=a.b,C=y", "A.B"},
        {"RULE:CN=(\\w+)(?:,.*)?/x-$1-$2\\$/", "CN=bob,O=z", "x-bob-$2$"},
        {"RULE:(a|ab)(c|bcd)(d*)/$1.$2.$3/", "abcd", "a.bcd."},
        {"RULE:(a{2,3}?)(a*)/$1.$2/", "aaaa", "aa.aa"},
        {"RULE:[^,\\d]{2}\\S/y/", "\303\274x1", "y"},
        {"RULE:a/b/", "aa", NULL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char user[64];
        cnk_name_rules *rules;
        chronik_error err = CHRONIK_ERROR_INIT;
        ck_assert_msg(cnk_name_rules_new(rows[i].rules, &err, &rules) == 0, "%zu: %s", i, err.text);
        const int rc = cnk_name_rules_apply(rules, rows[i].name, user, sizeof user);
        ck_assert_int_eq(rc, rows[i].user ? 0 : CHRONIK_ENOTFOUND);
        if (rows[i].user) ck_assert_str_eq(user, rows[i].user);
        ck_assert_int_eq(cnk_name_rules_apply(rules, rows[i].name, user, 1),
                         rows[i].user ? CHRONIK_ETOOLARGE : CHRONIK_ENOTFOUND);
        cnk_name_rules_free(rules);
    }
}
END_TEST

START_TEST(test_rules_that_are_refused) {
    static const char *const rows[][2] = {
        {"RULE:a/b", "is missing"},
        {"CN=a", "a rule is DEFAULT"},
        {"DEFAULT DEFAULT", "comma"},
        {"RULE:(a/b/", ") is missing"},
        {"RULE:a)/b/", "no ( for this"},
        {"RULE:[a/b/", "] is missing"},
        {"RULE:*a/b/", "nothing to repeat"},
        {"RULE:(?=a)/b/", "only (?: is"},
        {"RULE:(a)\\1/b/", "behind a backslash"},
        {"RULE:a*+/b/", "possessive"},
        {"RULE:a{2,1}/b/", "less than"},
        {"RULE:a{9999}/b/", "up to 1000"},
        {"RULE:[b-a]/b/", "before it begins"},
        {"RULE:((((a{99}){99}){99}){99})/b/", "too long"},
        {"RULE:[a[b]]/b/", "sets in sets"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        cnk_name_rules *rules;
        chronik_error err = CHRONIK_ERROR_INIT;
        ck_assert_int_eq(cnk_name_rules_new(rows[i][0], &err, &rules), CHRONIK_EINVAL);
        ck_assert_msg(strstr(err.text, rows[i][1]) != NULL, "%s: %s", rows[i][0], err.text);
    }
}
END_TEST

/* The time does not explode, whatever the expression. */
START_TEST(test_a_rule_cannot_take_long) {
    char name[2001], user[16];
    cnk_name_rules *rules;
    memset(name, 'a', 2000);
    name[2000] = '\0';
    ck_assert_int_eq(cnk_name_rules_new("RULE:(a*)*(a|a)*(a*a*)*b/x/", NULL, &rules), 0);
    ck_assert_int_eq(cnk_name_rules_apply(rules, name, user, sizeof user), CHRONIK_ENOTFOUND);
    cnk_name_rules_free(rules);
}
END_TEST

/* tests/diff/Txn.java compares what RE2's expressions mean with Kafka. */
START_TEST(test_an_expression_gets_only_so_much_work) {
    static char text[4097];
    cnk_regex *p;
    int64_t work = 100000;
    memset(text, 'a', sizeof text);
    ck_assert_int_eq(cnk_regex_new_re2((cnk_text){text, sizeof text}, NULL, &p), CHRONIK_EINVAL);
    ck_assert_int_eq(cnk_regex_new_re2((cnk_text){"(.*){900}b", 10}, NULL, &p), 0);
    ck_assert_int_eq(cnk_regex_test(p, (cnk_text){"aab", 3}, &work), 0);
    ck_assert(work > 0 && work < 100000);
    ck_assert_int_eq(cnk_regex_test(p, (cnk_text){text, sizeof text}, &work), CHRONIK_ETOOLARGE);
    ck_assert_int_eq(work, -1);
    cnk_regex_free(p);
}
END_TEST

int main(void) {
    Suite *s = suite_create("auth");
    TCase *t = tcase_create("auth");
    tcase_set_timeout(t, 60);
    tcase_add_test(t, the_examples_of_the_rfc);
    tcase_add_test(t, a_first_message_that_is_wrong);
    tcase_add_test(t, names_are_unescaped);
    tcase_add_test(t, a_final_message_that_is_wrong);
    tcase_add_test(t, a_nonce_that_is_said_twice);
    tcase_add_test(t, the_unknown_fail_where_others_fail);
    tcase_add_test(t, plain);
    tcase_add_test(t, users_of_the_option);
    tcase_add_test(t, each_allocation_fails);
    tcase_add_test(t, test_rules_for_names);
    tcase_add_test(t, test_rules_that_are_refused);
    tcase_add_test(t, test_a_rule_cannot_take_long);
    tcase_add_test(t, test_an_expression_gets_only_so_much_work);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
