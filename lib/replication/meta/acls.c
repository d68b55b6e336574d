/* Who may do what: access control lists, by the rules of Kafka's StandardAuthorizer.
 *
 * ACL, a record of the metadata: u8 flags (1: it goes) · u8 resource · u8 pattern · u8 right · u8 permission, in Kafka's numbers · u16 length
 * and bytes of name, principal and host. An ACL is known by all of it: one that is there already changes nothing, nor does one that goes and is
 * not there. It needs level 2 of the feature `security`.
 *
 * An image holds them sorted, in one array of references. So each question is a few binary searches: for the name itself, for "*", and for each
 * prefix that the name really has, within which those of the principal stand together. */
#include <arpa/inet.h>
#include <stdlib.h>

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

#define GONE 1u

static const cnk_text everybody = {"User:*", sizeof "User:*" - 1};
static const cnk_text star = {"*", 1};

static void unref(cnk_meta_acl *acl) {
    if (atomic_fetch_sub_explicit(&acl->refs, 1, memory_order_acq_rel) == 1) cnk_free(acl);
}

cnk_meta_acls *cnk_meta_acls_ref(cnk_meta_acls *acls) {
    if (acls) atomic_fetch_add_explicit(&acls->refs, 1, memory_order_relaxed);
    return acls;
}

void cnk_meta_acls_unref(cnk_meta_acls *acls) {
    if (!acls || atomic_fetch_sub_explicit(&acls->refs, 1, memory_order_acq_rel) != 1) return;
    for (size_t i = 0; i < acls->count; i++) unref(acls->at[i]);
    cnk_free(acls);
}

const char *cnk_right_name(cnk_right right) {
    static const char *const names[CNK_RIGHT_COUNT] = {"?",
                                                       "ANY",
                                                       "ALL",
                                                       "READ",
                                                       "WRITE",
                                                       "CREATE",
                                                       "DELETE",
                                                       "ALTER",
                                                       "DESCRIBE",
                                                       "CLUSTER_ACTION",
                                                       "DESCRIBE_CONFIGS",
                                                       "ALTER_CONFIGS",
                                                       "IDEMPOTENT_WRITE",
                                                       "CREATE_TOKENS",
                                                       "DESCRIBE_TOKENS",
                                                       "TWO_PHASE_COMMIT"};
    return right < CNK_RIGHT_COUNT ? names[right] : "?";
}

const char *cnk_resource_name(cnk_resource resource) {
    static const char *const names[CNK_RESOURCE_COUNT] = {
        "?", "any", "topic", "group", "cluster", "transactional id", "delegation token", "user"};
    return resource < CNK_RESOURCE_COUNT ? names[resource] : "?";
}

/* ---- as bytes ---------------------------------------------------------------------------------------------------- */

size_t cnk_meta_acl_bytes(const cnk_acl *a) { return 11 + a->name.len + a->principal.len + a->host.len; }

static void write_text(cnk_writer *w, cnk_text t) {
    CNK_ASSERT(t.len <= UINT16_MAX);
    cnk_write_le16(w, (uint16_t)t.len);
    cnk_write_bytes(w, t.p, t.len);
}

void cnk_meta_acl_write(const cnk_acl *a, bool gone, cnk_writer *w) {
    cnk_write_u8(w, gone ? GONE : 0);
    cnk_write_u8(w, a->resource);
    cnk_write_u8(w, a->pattern);
    cnk_write_u8(w, a->right);
    cnk_write_u8(w, a->permission);
    write_text(w, a->name);
    write_text(w, a->principal);
    write_text(w, a->host);
}

static cnk_text read_text(cnk_reader *r) {
    const uint16_t len = cnk_read_le16(r);
    const uint8_t *p = cnk_read_bytes(r, len);
    return (cnk_text){p ? (const char *)p : "", p ? len : 0};
}

int cnk_meta_acl_read(cnk_reader *r, cnk_acl *a, bool *ret_gone) {
    *ret_gone = cnk_read_u8(r) & GONE;
    a->resource = cnk_read_u8(r);
    a->pattern = cnk_read_u8(r);
    a->right = cnk_read_u8(r);
    a->permission = cnk_read_u8(r);
    a->name = read_text(r);
    a->principal = read_text(r);
    a->host = read_text(r);
    const bool good = a->resource > CNK_RESOURCE_ANY && a->resource < CNK_RESOURCE_COUNT &&
                      (a->pattern == CNK_PATTERN_LITERAL || a->pattern == CNK_PATTERN_PREFIXED) &&
                      a->right > CNK_RIGHT_ANY && a->right < CNK_RIGHT_COUNT &&
                      (a->permission == CNK_PERMISSION_ALLOW || a->permission == CNK_PERMISSION_DENY);
    return r->error || !good || a->name.len == 0 ? CHRONIK_ECORRUPT : 0;
}

/* ---- in order ---------------------------------------------------------------------------------------------------- */

static int text_order(cnk_text a, cnk_text b) {
    const size_t shorter = a.len < b.len ? a.len : b.len;
    const int order = shorter > 0 ? memcmp(a.p, b.p, shorter) : 0;
    return order != 0 ? order : a.len < b.len ? -1 : a.len > b.len;
}

/* By what they are about. */
static int section_order(const cnk_acl *a, const cnk_acl *b) {
    if (a->resource != b->resource) return (int)a->resource - (int)b->resource;
    if (a->pattern != b->pattern) return (int)a->pattern - (int)b->pattern;
    return text_order(a->name, b->name);
}

static int order(const cnk_acl *a, const cnk_acl *b) {
    int rc = section_order(a, b);
    if (rc == 0) rc = text_order(a->principal, b->principal);
    if (rc == 0) rc = text_order(a->host, b->host);
    if (rc == 0) rc = (int)a->right - (int)b->right;
    return rc != 0 ? rc : (int)a->permission - (int)b->permission;
}

static int by_order(const void *a, const void *b) {
    return order(&(*(cnk_meta_acl *const *)a)->acl, &(*(cnk_meta_acl *const *)b)->acl);
}

void cnk_meta_acls_sort(cnk_meta_acls *acls) { qsort(acls->at, acls->count, sizeof acls->at[0], by_order); }

/* The first that is not before `key`; with `past`: behind all that are about the same. */
static size_t position(const cnk_meta_acls *acls, const cnk_acl *key, bool past) {
    size_t low = 0, high = acls ? acls->count : 0;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        const cnk_acl *a = &acls->at[middle]->acl;
        if ((past ? section_order(a, key) <= 0 : order(a, key) < 0))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- one ACL, and who asks --------------------------------------------------------------------------------------- */

/* "10.0.0.0/8": the address, and how many of its bits count; without a slash all. False: it is no such thing. */
static bool parse_range(cnk_text range, int *ret_family, uint8_t ret_address[16], unsigned *ret_bits) {
    char text[INET6_ADDRSTRLEN];
    const char *slash = range.len > 0 ? memchr(range.p, '/', range.len) : NULL;
    const size_t len = slash ? (size_t)(slash - range.p) : range.len, digits = slash ? range.len - len - 1 : 0;
    unsigned bits = 0;
    if (len == 0 || len >= sizeof text || digits > 3 || (slash && digits == 0)) return false;
    memcpy(text, range.p, len);
    text[len] = 0;
    for (size_t i = 0; i < digits; i++) {
        if (slash[1 + i] < '0' || slash[1 + i] > '9') return false;
        bits = 10 * bits + (unsigned)(slash[1 + i] - '0');
    }
    *ret_family = memchr(text, ':', len) ? AF_INET6 : AF_INET;
    if (!slash) bits = *ret_family == AF_INET ? 32 : 128;
    *ret_bits = bits;
    return bits <= (*ret_family == AF_INET ? 32 : 128) && inet_pton(*ret_family, text, ret_address) == 1;
}

static bool is_in_range(cnk_text host, cnk_text range) {
    char text[INET6_ADDRSTRLEN];
    uint8_t of_range[16], of_host[16];
    int family;
    unsigned bits;
    if (host.len >= sizeof text || !parse_range(range, &family, of_range, &bits)) return false;
    memcpy(text, host.p, host.len);
    text[host.len] = 0;
    if (inet_pton(family, text, of_host) != 1) return false;
    const size_t whole = bits / 8;
    const unsigned rest = bits % 8;
    return memcmp(of_host, of_range, whole) == 0 &&
           (rest == 0 || ((of_host[whole] ^ of_range[whole]) & (0xffu << (8 - rest)) & 0xffu) == 0);
}

bool cnk_acl_host_is_good(cnk_text host) {
    uint8_t address[16];
    int family;
    unsigned bits;
    return host.len > 0 && (!memchr(host.p, '/', host.len) || parse_range(host, &family, address, &bits));
}

/* An address may be written in several ways, and ranges are ranges. A client without a known address may have any. */
static bool host_fits(cnk_text host, const cnk_acl *a) {
    if (a->permission == CNK_PERMISSION_DENY && cnk_text_is(host, CNK_ACL_HOST_UNKNOWN)) return true;
    return cnk_text_equal(a->host, star) || cnk_text_equal(a->host, host) || is_in_range(host, a->host);
}

/* Who may do more may look, too. Who may not do more may still look. */
static bool right_fits(cnk_right asked, const cnk_acl *a) {
    if (a->right == CNK_RIGHT_ALL || a->right == asked) return true;
    if (a->permission != CNK_PERMISSION_ALLOW) return false;
    if (asked == CNK_RIGHT_DESCRIBE_CONFIGS) return a->right == CNK_RIGHT_ALTER_CONFIGS;
    return asked == CNK_RIGHT_DESCRIBE && (a->right == CNK_RIGHT_READ || a->right == CNK_RIGHT_WRITE ||
                                           a->right == CNK_RIGHT_DELETE || a->right == CNK_RIGHT_ALTER);
}

/* ---- questions --------------------------------------------------------------------------------------------------- */

typedef struct found {
    bool any, denied, allowed;
} found;

/* The ACLs about exactly this name, or this prefix. */
static void look(const cnk_meta_acls *acls, const cnk_acl *who, uint8_t pattern, cnk_text name, found *f) {
    cnk_acl key = {.resource = who->resource, .pattern = pattern, .name = name};
    size_t at = position(acls, &key, false);
    if (at == acls->count || section_order(&acls->at[at]->acl, &key) != 0) return;
    f->any = true;
    for (int i = 0; i < 2 && !f->denied; i++) {
        key.principal = i == 0 ? who->principal : everybody;
        for (at = position(acls, &key, false); at < acls->count && !f->denied; at++) {
            const cnk_acl *a = &acls->at[at]->acl;
            if (section_order(a, &key) != 0 || !cnk_text_equal(a->principal, key.principal)) break;
            if (!right_fits(who->right, a) || !host_fits(who->host, a)) continue;
            f->denied |= a->permission == CNK_PERMISSION_DENY;
            f->allowed |= a->permission == CNK_PERMISSION_ALLOW;
        }
    }
}

/* Those about what the name begins with, the longest first. Of all prefixes that are not behind the name the last one is the longest that fits,
 * or it parts from the name somewhere: then only shorter ones can fit. */
static void look_at_prefixes(const cnk_meta_acls *acls, const cnk_acl *who, found *f) {
    cnk_acl key = {.resource = who->resource, .pattern = CNK_PATTERN_PREFIXED, .name = who->name};
    while (key.name.len > 0 && !f->denied) {
        const size_t at = position(acls, &key, true);
        const cnk_acl *a = at > 0 ? &acls->at[at - 1]->acl : NULL;
        size_t same = 0;
        if (!a || a->resource != key.resource || a->pattern != key.pattern) return;
        while (same < a->name.len && same < key.name.len && a->name.p[same] == key.name.p[same]) same++;
        if (same == a->name.len) look(acls, who, CNK_PATTERN_PREFIXED, a->name, f);
        key.name.len = same == a->name.len ? same - 1 : same;
    }
}

static found look_at_all(const cnk_meta_acls *acls, const cnk_acl *who) {
    found f = {0};
    if (!acls || acls->count == 0) return f;

    look(acls, who, CNK_PATTERN_LITERAL, who->name, &f);
    if (!f.denied && !cnk_text_equal(who->name, star)) look(acls, who, CNK_PATTERN_LITERAL, star, &f);
    look_at_prefixes(acls, who, &f);
    return f;
}

cnk_verdict cnk_meta_acls_ask(const cnk_meta_acls *acls, const cnk_acl *who) {
    const found f = look_at_all(acls, who);
    if (f.denied) return CNK_VERDICT_DENIED;
    if (f.allowed) return CNK_VERDICT_ALLOWED;
    return f.any ? CNK_VERDICT_DENIED : CNK_VERDICT_NONE;
}

bool cnk_meta_acls_deny(const cnk_meta_acls *acls, const cnk_acl *who) { return look_at_all(acls, who).denied; }

bool cnk_meta_acls_name(const cnk_meta_acls *acls, const cnk_acl *who) {
    found f = {0};
    if (acls) look(acls, who, CNK_PATTERN_LITERAL, who->name, &f);
    return f.allowed && !f.denied;
}

/* Something is allowed that no ACL about as much, or more, denies. */
bool cnk_meta_acls_ask_any(const cnk_meta_acls *acls, const cnk_acl *who) {
    found all = {0};
    if (!acls || acls->count == 0) return false;
    look(acls, who, CNK_PATTERN_LITERAL, star, &all);
    if (all.denied || all.allowed) return !all.denied;
    for (size_t i = 0; i < acls->count; i++) {
        const cnk_acl *a = &acls->at[i]->acl;
        cnk_acl one = *who;
        found f = {0};
        if (a->resource != who->resource || a->permission != CNK_PERMISSION_ALLOW || !right_fits(who->right, a) ||
            !host_fits(who->host, a) ||
            !(cnk_text_equal(a->principal, who->principal) || cnk_text_equal(a->principal, everybody)))
            continue;
        one.name = a->name;
        if (a->pattern == CNK_PATTERN_LITERAL) look(acls, &one, CNK_PATTERN_LITERAL, a->name, &f);
        look_at_prefixes(acls, &one, &f);
        if (!f.denied) return true;
    }
    return false;
}

/* ---- filters ----------------------------------------------------------------------------------------------------- */

static bool text_fits(cnk_text filter, cnk_text text) { return !filter.p || cnk_text_equal(filter, text); }

/* Kafka's MATCH: all that would count for a resource of that name. */
static bool name_fits(const cnk_acl *filter, const cnk_acl *a) {
    if (filter->pattern == CNK_PATTERN_LITERAL || filter->pattern == CNK_PATTERN_PREFIXED)
        if (filter->pattern != a->pattern) return false;
    if (filter->pattern != CNK_PATTERN_MATCH || !filter->name.p) return text_fits(filter->name, a->name);
    if (a->pattern == CNK_PATTERN_LITERAL)
        return cnk_text_equal(filter->name, a->name) || cnk_text_equal(a->name, star);
    return a->name.len <= filter->name.len && memcmp(a->name.p, filter->name.p, a->name.len) == 0;
}

const cnk_acl *cnk_meta_acls_next(const cnk_meta_acls *acls, const cnk_acl *filter, size_t *it) {
    while (acls && *it < acls->count) {
        const cnk_acl *a = &acls->at[(*it)++]->acl;
        if ((filter->resource == CNK_RESOURCE_ANY || filter->resource == a->resource) && name_fits(filter, a) &&
            text_fits(filter->principal, a->principal) && text_fits(filter->host, a->host) &&
            (filter->right == CNK_RIGHT_ANY || filter->right == a->right) &&
            (filter->permission == CNK_PERMISSION_ANY || filter->permission == a->permission))
            return a;
    }
    return NULL;
}

/* ---- in an image ------------------------------------------------------------------------------------------------- */

/* The image's own array, with room for one more. */
static int make_room(cnk_meta_image *image) {
    const cnk_meta_acls *old = image->acls;
    const size_t count = old ? old->count : 0;
    if (old && count < old->capacity && atomic_load(&old->refs) == 1) return 0;
    const size_t capacity = count + count / 2 + 4;
    cnk_meta_acls *acls = cnk_malloc(sizeof *acls + capacity * sizeof acls->at[0]);
    if (acls == NULL) return CHRONIK_ENOMEM;
    atomic_init(&acls->refs, 1);
    acls->count = count;
    acls->capacity = capacity;
    acls->bytes = old ? old->bytes : 0;
    for (size_t i = 0; i < count; i++) {
        acls->at[i] = old->at[i];
        atomic_fetch_add_explicit(&acls->at[i]->refs, 1, memory_order_relaxed);
    }
    cnk_meta_acls_unref(image->acls);
    image->acls = acls;
    return 0;
}

static cnk_text keep(char **to, cnk_text from) {
    const cnk_text copy = {*to, from.len};
    if (from.len > 0) memcpy(*to, from.p, from.len);
    *to += from.len;
    return copy;
}

static cnk_meta_acl *new_acl(const cnk_acl *from) {
    cnk_meta_acl *a = cnk_malloc(sizeof *a + from->name.len + from->principal.len + from->host.len);
    if (a == NULL) return NULL;
    char *to = a->texts;
    atomic_init(&a->refs, 1);
    a->acl = *from;
    a->acl.name = keep(&to, from->name);
    a->acl.principal = keep(&to, from->principal);
    a->acl.host = keep(&to, from->host);
    return a;
}

int cnk_meta_acl_apply(cnk_meta_image *image, cnk_reader *body) {
    cnk_acl acl;
    bool gone;
    int rc = cnk_meta_acl_read(body, &acl, &gone);
    if (rc == 0) rc = make_room(image);
    if (rc != 0) return rc;
    cnk_meta_acls *acls = image->acls;
    const size_t at = position(acls, &acl, false), bytes = cnk_meta_acl_bytes(&acl);
    const bool there = at < acls->count && order(&acls->at[at]->acl, &acl) == 0;
    if (there != gone) return 0;
    if (gone) {
        unref(acls->at[at]);
        memmove(&acls->at[at], &acls->at[at + 1], (--acls->count - at) * sizeof acls->at[0]);
        acls->bytes -= bytes;
        return 0;
    }
    cnk_meta_acl *a = new_acl(&acl);
    if (a == NULL) return CHRONIK_ENOMEM;
    memmove(&acls->at[at + 1], &acls->at[at], (acls->count++ - at) * sizeof acls->at[0]);
    acls->at[at] = a;
    acls->bytes += bytes;
    return 0;
}
