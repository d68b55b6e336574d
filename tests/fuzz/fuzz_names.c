/* Names in clients' certificates: a certificate; or, where the first byte is no SEQUENCE's, rules up to the first byte 1, and then a name. The
 * same bytes are also an expression in RE2's and PostgreSQL's syntax, and a text for it.
 *
 * What is read stays within the certificate, and what is written within its text. Rules that are
 * refused have a sentence. */
#include <string.h>

#include "platform/auth/auth.h"
#include "platform/base/assert.h"

enum { NAME_BYTES = 4096 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void certificate(const uint8_t *der, size_t len) {
    char name[NAME_BYTES];
    const int rc = cnk_certificate_name(der, len, name, sizeof name);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_EINVAL || rc == CHRONIK_ETOOLARGE);
    CNK_ASSERT(rc != 0 || strlen(name) < sizeof name);
}

static void rules(const uint8_t *data, size_t size) {
    char text[512], name[512], user[NAME_BYTES];
    const uint8_t *end = memchr(data, 1, size);
    const size_t len = end ? (size_t)(end - data) : size, rest = end ? size - len - 1 : 0;
    cnk_name_rules *all = NULL;
    chronik_error err = CHRONIK_ERROR_INIT;
    if (len >= sizeof text || rest >= sizeof name) return;
    memcpy(text, data, len);
    text[len] = '\0';
    if (rest) memcpy(name, end + 1, rest);
    name[rest] = '\0';
    int rc = cnk_name_rules_new(text, &err, &all);
    CNK_ASSERT(rc == 0 || (err.text[0] && (rc == CHRONIK_EINVAL || rc == CHRONIK_ENOMEM)));
    if (rc) return;
    rc = cnk_name_rules_apply(all, name, user, sizeof user);
    CNK_ASSERT(rc == 0 || rc == CHRONIK_ENOTFOUND || rc == CHRONIK_ETOOLARGE || rc == CHRONIK_ENOMEM);
    cnk_name_rules_free(all);
}

static void expression(const uint8_t *data, size_t size) {
    const uint8_t *end = size > 0 ? memchr(data, 1, size) : NULL;
    cnk_regex *p = NULL;
    int64_t work = 100000;
    if (!end || cnk_regex_new_re2((cnk_text){(const char *)data, (size_t)(end - data)}, NULL, &p)) return;
    const int rc = cnk_regex_test(p, (cnk_text){(const char *)end + 1, (size_t)(data + size - end - 1)}, &work);
    CNK_ASSERT(rc == CHRONIK_ENOMEM || (rc == CHRONIK_ETOOLARGE) == (work < 0));
    cnk_regex_free(p);
}

static int32_t on_classify(void *arg, int32_t character, int32_t *ret_other_case) {
    *ret_other_case = character ^ 32;
    return (void)arg, character & 1 ? 'g' : character;
}

static bool on_work(void *left, size_t steps) { return (*(int64_t *)left -= (int64_t)steps) >= 0; }

static void search(const uint8_t *data, size_t size) {
    const uint8_t *end = size > 0 ? memchr(data, 1, size) : NULL;
    cnk_text groups[CNK_REGEX_GROUPS_MAX + 1];
    cnk_regex *p = NULL;
    int64_t left = 100000;
    if (!end ||
        cnk_regex_new_postgres((cnk_text){(const char *)data, (size_t)(end - data)}, size & 1, size & 2, NULL, &p))
        return;
    const cnk_text text = {(const char *)end + 1, (size_t)(data + size - end - 1)};
    const int rc = cnk_regex_find(p, text, text.len / 4, &(cnk_regex_host){on_classify, on_work, &left}, groups);
    CNK_ASSERT(rc == CHRONIK_ENOMEM || (rc == CHRONIK_ETOOLARGE) == (left < 0));
    for (int i = 0; rc == 0 && i <= CNK_REGEX_GROUPS_MAX; i++)
        CNK_ASSERT(groups[i].p
                       ? groups[i].p >= text.p + text.len / 4 && groups[i].p + groups[i].len <= text.p + text.len
                       : i > 0);
    cnk_regex_free(p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    search(data, size);
    expression(data, size);
    if (size > 0 && data[0] == 0x30)
        certificate(data, size);
    else
        rules(data, size);
    return 0;
}
