/* The name that a client's certificate gives it: the subject (RFC 5280), as Java writes it (RFC 2253), since Kafka's users have it in their ACLs;
 * and ssl.principal.mapping.rules, which make a shorter one of it.
 *
 * The name is written from the certificate's own bytes: in a text that somebody else has made, a comma in a value may pass for the next field. */
#include <stdio.h>
#include <string.h>

#include "platform/auth/auth.h"
#include "platform/base/regex.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"

enum { TAG_SEQUENCE = 0x30, TAG_SET = 0x31, TAG_OID = 6, TAG_VERSION = 0xa0, FIELDS_MAX = 64, RULES_MAX = 32 };

/* ---- DER --------------------------------------------------------------------------------------------------------- */

typedef struct value {
    uint8_t tag;
    const uint8_t *p, *all; /* all: from its tag on */
    size_t len, all_len;
} value;

/* The next value of those between *p and end. Only what certificates have: one byte of tag, and lengths up to 2^24. */
static bool take(const uint8_t **p, const uint8_t *end, value *ret) {
    const uint8_t *at = *p;
    if (end - at < 2) return false;
    *ret = (value){.tag = at[0], .all = at, .len = at[1]};
    at += 2;
    if (ret->len >= 0x80) {
        size_t bytes = ret->len & 0x7f;
        if (bytes == 0 || bytes > 3 || (size_t)(end - at) < bytes) return false;
        for (ret->len = 0; bytes > 0; bytes--) ret->len = ret->len << 8 | *at++;
    }
    if ((size_t)(end - at) < ret->len) return false;
    ret->p = at;
    *p = at + ret->len;
    ret->all_len = (size_t)(*p - ret->all);
    return true;
}

static bool take_as(const uint8_t **p, const uint8_t *end, uint8_t tag, value *ret) {
    return take(p, end, ret) && ret->tag == tag;
}

/* Certificate ─► what is signed ─► version, serial number, algorithm, issuer, validity, subject */
static bool find_subject(const uint8_t *der, size_t len, value *ret) {
    const uint8_t *p = der;
    value v;
    if (!take_as(&p, der + len, TAG_SEQUENCE, &v)) return false;
    p = v.p;
    if (!take_as(&p, v.p + v.len, TAG_SEQUENCE, &v)) return false;
    const uint8_t *end = v.p + v.len;
    p = v.p;
    if (p < end && *p == TAG_VERSION && !take(&p, end, &v)) return false;
    for (int i = 0; i < 4; i++)
        if (!take(&p, end, &v)) return false;
    return take_as(&p, end, TAG_SEQUENCE, ret);
}

/* ---- RFC 2253 ---------------------------------------------------------------------------------------------------- */

static void put(cnk_writer *w, const char *text) { cnk_write_bytes(w, text, strlen(text)); }

static const char *keyword(const value *oid) {
    static const struct {
        const char *name, *oid;
        size_t len;
    } known[] = {{"CN", "\x55\x04\x03", 3},
                 {"C", "\x55\x04\x06", 3},
                 {"L", "\x55\x04\x07", 3},
                 {"ST", "\x55\x04\x08", 3},
                 {"STREET", "\x55\x04\x09", 3},
                 {"O", "\x55\x04\x0a", 3},
                 {"OU", "\x55\x04\x0b", 3},
                 {"DC", "\x09\x92\x26\x89\x93\xf2\x2c\x64\x01\x19", 10},
                 {"UID", "\x09\x92\x26\x89\x93\xf2\x2c\x64\x01\x01", 10}};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (oid->len == known[i].len && memcmp(oid->p, known[i].oid, oid->len) == 0) return known[i].name;
    return NULL;
}

/* 1.2.840.113549.1.9.1 */
static void put_oid(cnk_writer *w, const value *oid) {
    char text[32];
    uint64_t number = 0;
    bool first = true;
    for (size_t i = 0; i < oid->len; i++) {
        number = number << 7 | (oid->p[i] & 0x7f);
        if (oid->p[i] & 0x80) continue;
        const uint64_t root = number < 80 ? number / 40 : 2;
        if (first)
            snprintf(text, sizeof text, "%llu.%llu", (unsigned long long)root,
                     (unsigned long long)(number - root * 40));
        else
            snprintf(text, sizeof text, ".%llu", (unsigned long long)number);
        put(w, text);
        number = 0;
        first = false;
    }
}

static void put_hex(cnk_writer *w, const value *v) {
    char two[3];
    put(w, "#");
    for (size_t i = 0; i < v->all_len; i++) {
        snprintf(two, sizeof two, "%02x", v->all[i]);
        put(w, two);
    }
}

static bool is_blank(uint8_t c) { return c == ' ' || c == '\r'; }

static void put_text(cnk_writer *w, const value *v) {
    size_t from = 0, to = v->len;
    while (from < to && is_blank(v->p[from])) from++;
    while (to > from && is_blank(v->p[to - 1])) to--;
    for (size_t i = 0; i < v->len; i++) {
        const uint8_t c = v->p[i];
        if (c == 0) {
            put(w, "\\00");
            continue;
        }
        if (i < from || i >= to || strchr(",=+<>#;\"\\", c)) put(w, "\\");
        cnk_write_u8(w, c);
    }
}

/* One of a field's parts: {OID, text} */
static bool put_part(cnk_writer *w, const value *part) {
    static const uint8_t texts[] = {12, 19, 20, 22,
                                    27, 28, 30}; /* UTF8, Printable, T61, IA5, General, Universal, BMP */
    const uint8_t *p = part->p, *end = p + part->len;
    value oid, text;
    if (part->tag != TAG_SEQUENCE || !take_as(&p, end, TAG_OID, &oid) || !take(&p, end, &text) || p != end)
        return false;
    const char *name = keyword(&oid);
    if (name)
        put(w, name);
    else
        put_oid(w, &oid);
    put(w, "=");
    if (name && memchr(texts, text.tag, sizeof texts))
        put_text(w, &text);
    else
        put_hex(w, &text);
    return true;
}

/* The last field first. */
int cnk_certificate_name(const uint8_t *der, size_t len, char *ret_text, size_t size) {
    value subject, fields[FIELDS_MAX], part;
    size_t count = 0;
    cnk_writer w;
    cnk_writer_fixed(&w, (uint8_t *)ret_text, size - 1);
    if (!find_subject(der, len, &subject)) return CHRONIK_EINVAL;
    for (const uint8_t *p = subject.p, *end = p + subject.len; p < end; count++)
        if (count == FIELDS_MAX || !take_as(&p, end, TAG_SET, &fields[count])) return CHRONIK_EINVAL;
    for (size_t i = count; i > 0; i--) {
        const value *f = &fields[i - 1];
        if (i < count) put(&w, ",");
        for (const uint8_t *p = f->p, *end = p + f->len; p < end;) {
            if (p > f->p) put(&w, "+");
            if (!take(&p, end, &part) || !put_part(&w, &part)) return CHRONIK_EINVAL;
        }
    }
    if (w.error) return CHRONIK_ETOOLARGE;
    ret_text[w.len] = '\0';
    return 0;
}

/* ---- rules ------------------------------------------------------------------------------------------------------- */

typedef struct rule {
    cnk_regex *pattern; /* NULL: DEFAULT, the name as it is */
    cnk_text to;
    char letters; /* 'L', 'U' or 0 */
} rule;

struct cnk_name_rules {
    size_t count;
    rule rules[RULES_MAX];
    char text[];
};

/* Up to the next / that has no backslash. */
static bool take_piece(const char **p, cnk_text *ret) {
    const char *from = *p, *at = from;
    while (*at && *at != '/') at += at[0] == '\\' && at[1] ? 2 : 1;
    *ret = (cnk_text){from, (size_t)(at - from)};
    *p = at + (*at == '/');
    return *at == '/';
}

static int read_rule(const char **p, rule *r, chronik_error *err) {
    cnk_text pattern;
    if (strncmp(*p, "DEFAULT", 7) == 0) {
        *p += 7;
        return 0;
    }
    if (strncmp(*p, "RULE:", 5) != 0)
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "a rule is DEFAULT, or RULE:expression/replacement/ with L or U behind it, not '%.60s'", *p);
    *p += 5;
    if (!take_piece(p, &pattern) || !take_piece(p, &r->to))
        return cnk_error(err, CHRONIK_EINVAL, 0,
                         "RULE:expression/replacement/ has three slashes or a colon and two: one is missing");
    if (**p == 'L' || **p == 'U') r->letters = *(*p)++;
    return cnk_regex_new(pattern, err, &r->pattern);
}

int cnk_name_rules_new(const char *text, chronik_error *err, cnk_name_rules **ret) {
    cnk_name_rules *all = cnk_calloc(1, sizeof *all + strlen(text) + 1);
    if (!all) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    memcpy(all->text, text, strlen(text) + 1);
    int rc = 0;
    for (const char *p = all->text; !rc && *(p += strspn(p, " \t\n"));) {
        if (all->count == RULES_MAX) {
            rc = cnk_error(err, CHRONIK_EINVAL, 0, "there are 32 rules at most");
        } else if ((rc = read_rule(&p, &all->rules[all->count], err)) == 0) {
            all->count++;
            p += strspn(p, " \t\n");
            if (*p == ',')
                p++;
            else if (*p)
                rc = cnk_error(err, CHRONIK_EINVAL, 0, "a comma is missing before '%.60s'", p);
        }
    }
    if (rc) {
        cnk_name_rules_free(all);
        return rc;
    }
    *ret = all;
    return 0;
}

void cnk_name_rules_free(cnk_name_rules *all) {
    for (size_t i = 0; all && i < all->count; i++) cnk_regex_free(all->rules[i].pattern);
    cnk_free(all);
}

/* $1 is what the first group has caught; of a group that is not there it is a text. */
static void replace(cnk_writer *w, const rule *r, const cnk_text groups[]) {
    const int count = cnk_regex_groups(r->pattern);
    for (size_t i = 0; i < r->to.len; i++) {
        const char c = r->to.p[i], then = i + 1 < r->to.len ? r->to.p[i + 1] : '\0';
        if (c == '$' && then >= '0' && then <= '0' + count) {
            const cnk_text g = groups[then - '0'];
            if (g.len) cnk_write_bytes(w, g.p, g.len);
            i++;
        } else if (c == '\\' && then) {
            cnk_write_u8(w, (uint8_t)then);
            i++;
        } else {
            cnk_write_u8(w, (uint8_t)c);
        }
    }
}

int cnk_name_rules_apply(const cnk_name_rules *all, const char *name, char *ret_text, size_t size) {
    const cnk_text text = {name, strlen(name)};
    for (size_t i = 0; i < all->count; i++) {
        const rule *r = &all->rules[i];
        cnk_text groups[CNK_REGEX_GROUPS_MAX + 1];
        cnk_writer w;
        cnk_writer_fixed(&w, (uint8_t *)ret_text, size - 1);
        const int rc = r->pattern ? cnk_regex_match(r->pattern, text, groups) : 0;
        if (rc == CHRONIK_ENOTFOUND) continue;
        if (rc) return rc;
        if (r->pattern)
            replace(&w, r, groups);
        else
            cnk_write_bytes(&w, text.p, text.len);
        if (w.error) return CHRONIK_ETOOLARGE;
        ret_text[w.len] = '\0';
        for (char *p = ret_text; *p && r->letters; p++) /* ASCII */
            if (r->letters == 'L' ? *p >= 'A' && *p <= 'Z' : *p >= 'a' && *p <= 'z') *p ^= 32;
        return 0;
    }
    return CHRONIK_ENOTFOUND;
}
