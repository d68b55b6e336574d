/* Keys, JWTs and OAUTHBEARER's message. tests/security/test_oauth.py has the provider, and tests/diff/Tokens.java all nine algorithms. */
#include <check.h>
#include <stdio.h>

#include "broker/oauth/bearer.h"
#include "platform/base/base64.h"
#include "platform/base/mem.h"

/* RFC 7515, appendices A.2 and A.3. */
#define PAYLOAD "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ"
#define RSA                                                                                                            \
    "\"kty\":\"RSA\",\"e\":\"AQAB\",\"n\":\"ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp"          \
    "-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL"              \
    "-bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6"               \
    "_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ\""
#define EC                                                                                                             \
    "\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","                          \
    "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\""
#define KEYS "{\"keys\":[{" RSA "},{\"kid\":\"ec\"," EC "}]}"

static const struct {
    const char *algorithm, *data, *signature;
} examples[] = {
    {"RS256", "eyJhbGciOiJSUzI1NiJ9." PAYLOAD,
     "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CU"
     "Ar7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K0GarZRmB_eSN9383LcOLn6_dO"
     "--xi12jzDwusC-eOkHWEsqtFZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN"
     "_IoypGlUPQGe77Rw"},
    {"ES256", "eyJhbGciOiJFUzI1NiJ9." PAYLOAD,
     "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q"}};

START_TEST(the_examples_of_rfc_7515) {
    char bytes[300];
    cnk_jwks *keys = NULL;
    uint64_t key = 0;
    cnk_signature s = {cnk_text_of(examples[_i].algorithm), {NULL, 0}, cnk_text_of(examples[_i].data), {bytes, 0}};
    ck_assert_int_eq(cnk_jwks_new(cnk_text_of(KEYS), NULL, &keys), 0);
    ck_assert(cnk_base64_decode(CNK_BASE64_URL, cnk_text_of(examples[_i].signature), bytes, &s.bytes.len));
    ck_assert_int_eq(cnk_jwks_verify(keys, &s, &key), 0);
    ck_assert(cnk_jwks_has(keys, key) && !cnk_jwks_has(keys, key + 1));
    for (size_t i = 0; i < s.bytes.len; i += 21) {
        bytes[i] ^= 1;
        ck_assert_int_eq(cnk_jwks_verify(keys, &s, &key), CHRONIK_EACCES);
        bytes[i] ^= 1;
    }
    s.data.len--;
    ck_assert_int_eq(cnk_jwks_verify(keys, &s, &key), CHRONIK_EACCES);
    memset(bytes, 0, sizeof bytes);
    ck_assert_int_eq(cnk_jwks_verify(keys, &s, &key), CHRONIK_EACCES);
    s.key_id = cnk_text_of(_i == 0 ? "ec" : "other");
    ck_assert_int_eq(cnk_jwks_verify(keys, &s, &key), CHRONIK_ENOTFOUND);
    cnk_jwks_unref(keys);
}
END_TEST

START_TEST(only_strong_signing_keys_count) {
    static const char json[] =
        "{\"keys\":[1,{\"kty\":\"oct\",\"k\":\"AQAB\"},{\"n\":\"AQAB\"," RSA "},{\"e\":\"AQ\"," RSA "},"
        "{\"alg\":\"ES256\"," RSA "},{\"alg\":\"ES384\"," EC "},{\"use\":\"enc\"," EC "},{\"key_ops\":[\"encrypt\"]," EC
        "},"
        "{\"kid\":\"good\",\"key_ops\":[\"verify\"]," EC "}]}";
    cnk_jwks *keys = NULL;
    for (long n = 0; !keys; n++) {
        cnk_mem_fail_at(n);
        const int rc = cnk_jwks_new(cnk_text_of(json), NULL, &keys);
        cnk_mem_fail_at(-1);
        ck_assert_int_eq(rc, keys ? 0 : CHRONIK_ENOMEM);
    }
    ck_assert_uint_eq(cnk_jwks_count(keys), 1);
    cnk_jwks_unref(keys);
}
END_TEST

START_TEST(null_members_and_standard_base64_are_taken) {
    char json[] = "{\"keys\":[{\"alg\":null,\"use\":null,\"key_ops\":null," RSA "},"
                  "{\"kid\":\"a\\nb\",\"use\":\"enc\"," EC "}]}";
    cnk_jwks *keys = NULL;
    for (char *p = strstr(json, "ofgW"); *p != '"'; p++) *p = (char)(*p == '-' ? '+' : *p == '_' ? '/' : *p);
    ck_assert_int_eq(cnk_jwks_new(cnk_text_of(json), NULL, &keys), 0);
    ck_assert_uint_eq(cnk_jwks_count(keys), 1);
    ck_assert_str_eq(cnk_jwks_left_out(keys), "; the key 'a?b' is left out: its use or key_ops is not for signatures");
    cnk_jwks_unref(keys);
}
END_TEST

#define PARTIES "'iss':'us','aud':'b c',"
#define TIMES "'iat':1,'exp':2000,"
#define WITH_TIMES(times) "{" PARTIES times ",'sub':'a'}"
#define WITH_SUBJECT(name) "{" PARTIES TIMES "'sub':'" name "'}"
#define GOOD "no key fits" /* the claims have passed */

/* At second 1000, with a skew of 30. An apostrophe stands for a quote. */
static const char *const claims[][2] = {
    {WITH_TIMES("'iat':1,'exp':970.001"), GOOD},
    {WITH_TIMES("'iat':1,'exp':970"), "expired"},
    {WITH_TIMES("'iat':1e-99999999999999999999,'exp':9.70001E2"), GOOD},
    {WITH_TIMES("'iat':1,'exp':0.97e+3"), "expired"},
    {WITH_TIMES("'iat':1,'exp':9700009e-4"), "expired"},
    {WITH_TIMES("'iat':1,'exp':1e15"), "needs the times"},
    {WITH_TIMES("'iat':1,'exp':1e99999999999999999999"), "needs the times"},
    {WITH_TIMES(TIMES "'nbf':1030"), GOOD},
    {WITH_TIMES(TIMES "'nbf':1030.5"), "not valid yet"},
    {WITH_TIMES(TIMES "'nbf':'1'"), "not valid yet"},
    {WITH_TIMES("'iat':1,'exp':99999999999999999999"), "needs the times"},
    {WITH_TIMES("'iat':1,'exp':-5"), "needs the times"},
    {WITH_TIMES(TIMES "'s\\u0075b':'root'"), "no signed JWT"},
    {WITH_SUBJECT("j\\u00fcrgen"), GOOD},
    {WITH_SUBJECT("root\\u0000x"), "control"},
    {WITH_SUBJECT("a\nb"), "control"},
    {WITH_SUBJECT("a\\ud800"), "control"},
    {WITH_SUBJECT("a\xff"), "control"},
    {WITH_SUBJECT(" "), "lacks"},
    {"{" TIMES "'sub':'a','iss':'us\\u0000','aud':'a'}", "iss"},
    {"{" TIMES "'sub':'a','iss':'us','aud':['b','',1]}", "aud"},
    {"{" TIMES "'sub':'a','iss':'us','aud':{'x':'a'}}", "aud"},
    {"[]", "no signed JWT"},
};

START_TEST(claims_at_their_edges) {
    static const cnk_jwt_rules rules = {"us", "a , b c,", "sub", "", 30000};
    char json[200], token[400] = "eyJhbGciOiJSUzI1NiJ9.";
    cnk_jwt_result result;
    snprintf(json, sizeof json, "%s", claims[_i][0]);
    for (char *p = json; (p = strchr(p, '\''));) *p = '"';
    cnk_base64_encode(CNK_BASE64_URL, json, strlen(json), token + strlen(token));
    token[strlen(token)] = '.';
    ck_assert_int_ne(cnk_jwt_check(cnk_text_of(token), &rules, NULL, 1000000, &result), 0);
    ck_assert_msg(strstr(result.refused, claims[_i][1]), "%s: %s", json, result.refused);
}
END_TEST

START_TEST(the_first_message) {
    static const char *const wrong[] = {"",
                                        "\1",
                                        "n,,\1\1",
                                        "n,\1auth=Bearer t\1\1",
                                        "p=x,,\1auth=Bearer t\1\1",
                                        "n,x,\1auth=Bearer t\1\1",
                                        "n,,\1auth=Bearer \1\1",
                                        "n,,\1auth=Bearer t\1",
                                        "n,,\1auth=Bearer t\1\1x",
                                        "n,,\1auth=Bearer t\1auth=Bearer u\1\1"};
    cnk_bearer b;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) ck_assert(!cnk_bearer_read(cnk_text_of(wrong[i]), &b));
    ck_assert(cnk_bearer_read(cnk_text_of("n,a=CN=3Da=2Cb,\1host=h\1auth=bearer  t\1\1"), &b) &&
              cnk_text_is(b.token, "t"));
    ck_assert(cnk_bearer_is_of(&b, "CN=a,b") && !cnk_bearer_is_of(&b, "CN=a") && !cnk_bearer_is_of(&b, "CN=a,bc"));
}
END_TEST

int main(void) {
    Suite *s = suite_create("oauth");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 60);
    tcase_add_loop_test(t, the_examples_of_rfc_7515, 0, 2);
    tcase_add_test(t, only_strong_signing_keys_count);
    tcase_add_test(t, null_members_and_standard_base64_are_taken);
    tcase_add_loop_test(t, claims_at_their_edges, 0, sizeof claims / sizeof *claims);
    tcase_add_test(t, the_first_message);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    const int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? 1 : 0;
}
