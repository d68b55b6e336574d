/* Finds out which bytes a record must have to match, and looks for them, 64 places at a time. Only what has them is judged.
 *
 * A needle is a piece of a word, with the bits that upper and lower case have in common. Nothing beyond ASCII becomes
 * ASCII in lower case. JSON may hide any character behind \u, so what has that is judged as well. */
#include "search/match/query.h"

#include <string.h>

enum { BLOCK = 16, ROUND = 4 * BLOCK };

/* How rarely a byte is met in logs and JSON: 0 often. */
static int rarity(uint8_t byte) {
    static const char often[] = "etaoinsrdlcumphgbfyvwkxjzq";
    const char *at = byte >= 'A' && byte < 0x80 && byte != '_' ? strchr(often, byte | 32) : NULL;
    return at ? (int)(at - often) : byte == '0' || byte == '1' ? 6 : 14;
}

/* ---- which bytes ---------------------------------------------------------------------------------------------------- */

typedef struct needles {
    search_needle at[CNK_SCAN_NEEDLES_MAX];
    size_t count;
    int worth; /* of the worst one */
    bool never, numerals;
} needles;

static int worth_of(const search_needle *n) {
    int sum = 0;
    for (size_t i = 0; i < n->len; i++) sum += 8 + rarity(n->want[i]);
    return sum;
}

static void probes_choose(search_needle *n) {
    uint8_t first = 0, second = n->len > 1;
    for (uint8_t i = 1; i < n->len; i++) {
        if (rarity(n->want[i]) > rarity(n->want[first])) {
            second = first;
            first = i;
        } else if (i != first && (second == first || rarity(n->want[i]) > rarity(n->want[second]))) {
            second = i;
        }
    }
    n->a = first < second ? first : second;
    n->b = first < second ? second : first;
}

/* Appends what all forms of a letter have in common; false: it is none, or one of them has another length. */
static bool put_letter(search_needle *n, int32_t c, size_t len) {
    int32_t forms[CNK_FORMS_MAX];
    uint8_t first[4], other[4], differs[4] = {0};
    const size_t count = cnk_letter_forms(c, forms);
    if (count == 0 || cnk_utf8_put(forms[0], first) != len) return false;
    for (size_t i = 1; i < count; i++) {
        if (cnk_utf8_put(forms[i], other) != len) return false;
        for (size_t k = 0; k < len; k++) differs[k] |= first[k] ^ other[k];
    }
    for (size_t k = 0; k < len; k++, n->len++) {
        n->mask[n->len] = (uint8_t)~differs[k];
        n->want[n->len] = first[k] & n->mask[n->len];
    }
    return true;
}

/* The best piece of the text; false: it has none. */
static bool needle_of(cnk_text text, search_needle *ret) {
    const uint8_t *p = (const uint8_t *)text.p, *end = p + text.len;
    search_needle now = {0};
    int best = 0;
    while (p < end) {
        const uint8_t *from = p;
        const int32_t c = cnk_utf8_next(&p, end);
        const size_t len = (size_t)(p - from);
        if (len + now.len > NEEDLE_BYTES_MAX) now.len = 0;
        if (!put_letter(&now, c, len)) {
            now.len = 0;
            continue;
        }
        if (worth_of(&now) <= best) continue;
        best = worth_of(&now);
        *ret = now;
    }
    if (best > 0) probes_choose(ret);
    return best > 0;
}

static void add(needles *set, const search_needle *n) {
    const int worth = worth_of(n);
    for (size_t i = 0; i < set->count && i < CNK_SCAN_NEEDLES_MAX; i++)
        if (set->at[i].len == n->len && (set->at[i].number || !n->number) &&
            memcmp(set->at[i].want, n->want, n->len) == 0 && memcmp(set->at[i].mask, n->mask, n->len) == 0)
            return;
    if (set->count == 0 || worth < set->worth) set->worth = worth;
    if (set->count < CNK_SCAN_NEEDLES_MAX) set->at[set->count] = *n;
    set->count++;
}

/* Each spelling of a number has its digits from the first that is not 0. An exponent may replace the zeros at their end. */
static void add_number(needles *set, cnk_text term) {
    search_needle n = {.number = true, .want = "0"};
    for (size_t i = 0; i < term.len && term.p[i] != 'e' && n.len < NEEDLE_BYTES_MAX - 1; i++) {
        if (term.p[i] > '0') n.b = n.len;
        if (term.p[i] >= (n.len > 0 ? '0' : '1')) n.want[n.len++] = (uint8_t)term.p[i];
    }
    if (n.len == 0) n.len = 1;
    memset(n.mask, 0xff, n.len);
    add(set, &n);
}

static bool has_only_numerals(cnk_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (!strchr("0123456789+-.:eEtTzZ*?\\", text.p[i])) return false;
    return true;
}

/* Whether a number or a time may meet it. A phrase stands in one value, so one other word rules that out. */
static bool may_be_numeral(const search_leaf *leaf) {
    size_t count = 0;
    for (size_t i = 0; i < leaf->count; i++) count += has_only_numerals(leaf->texts[i]);
    return leaf->number_count > 0 || (leaf->kind == LEAF_WORDS ? count == leaf->count : count > 0);
}

static bool leaf_needles(const search_leaf *leaf, needles *set) {
    search_needle n, best = {0};
    if (leaf->field.part != PART_ANY && leaf->field.part != PART_KEY && leaf->field.part != PART_VALUE &&
        leaf->field.part != PART_HEADER)
        return false;
    set->numerals = leaf->kind != LEAF_IDS && may_be_numeral(leaf);
    for (size_t i = 0; i < leaf->number_count; i++) {
        if (leaf->open && !strpbrk(leaf->numbers[i].p, "123456789")) return false; /* 0* finds 5e-1 */
        add_number(set, leaf->numbers[i]);
    }
    if (leaf->kind == LEAF_WORDS || leaf->kind == LEAF_NAME) {
        for (size_t i = leaf->label; i < leaf->count; i++)
            if (needle_of(leaf->texts[i], &n) && worth_of(&n) > worth_of(&best)) best = n;
        if (best.len > 0) add(set, &best);
        return best.len > 0;
    }
    if (leaf->kind == LEAF_IDS) return false;
    for (size_t i = 0; i < leaf->count; i++) {
        if (!needle_of(leaf->texts[i], &n)) return false;
        add(set, &n);
    }
    return set->count > 0;
}

static bool node_needles(const cnk_query *q, const search_node *node, needles *ret);

/* At least one of any (count - least + 1) of the children has to match. */
static bool some_needles(const cnk_query *q, const search_node *node, needles *ret) {
    if (node->least == 0) return false;
    if (node->least > node->count) {
        ret->never = true;
        return true;
    }
    uint32_t wanted = node->count - node->least + 1;
    const bool one = wanted == 1;
    for (const search_node *n = node->first; n && wanted > 0; n = n->next) {
        needles set = {0};
        if (!node_needles(q, n, &set) || set.count > CNK_SCAN_NEEDLES_MAX) continue;
        if (one) {
            if (set.never || (!ret->never && (ret->count == 0 || set.worth > ret->worth))) *ret = set;
            continue;
        }
        for (size_t i = 0; i < set.count; i++) add(ret, &set.at[i]);
        ret->numerals |= set.numerals;
        wanted--;
    }
    if (one) return ret->never || ret->count > 0;
    ret->never = ret->count == 0;
    return wanted == 0;
}

static bool node_needles(const cnk_query *q, const search_node *node, needles *ret) {
    return node->type == NODE_LEAF   ? leaf_needles(q->leaves[node->leaf], ret)
           : node->type == NODE_SOME ? some_needles(q, node, ret)
                                     : false;
}

void cnk_search_needles_make(cnk_query *q) {
    needles set = {0};
    if (!node_needles(q, q->root, &set) || set.count > CNK_SCAN_NEEDLES_MAX) return;
    memcpy(q->needles, set.at, sizeof q->needles);
    q->needle_count = set.count;
    q->never = set.never;
    q->numerals = set.numerals;
    for (size_t i = 0; i < set.count; i++) q->numeric_keys |= set.at[i].want[0] >= '0' && set.at[i].want[0] <= '9';
}

/* ---- where they are ------------------------------------------------------------------------------------------------- */

typedef uint8_t block __attribute__((vector_size(BLOCK)));

static block load(const uint8_t *p) {
    block b;
    memcpy(&b, p, sizeof b);
    return b;
}

static block all_of(uint8_t byte) { return (block){0} + byte; }

static bool any_in(block b) {
    uint64_t halves[2];
    memcpy(halves, &b, sizeof halves);
    return (halves[0] | halves[1]) != 0;
}

static bool number_is_at(const search_needle *n, const uint8_t *p, const uint8_t *end) {
    for (size_t i = 0; i < n->len; i++, p++) {
        if (i > 0 && p < end && *p == '.') p++;
        if (p == end || *p != n->want[i]) return p < end && i > n->b && (*p | 32) == 'e';
    }
    return true;
}

static bool is_at(const search_needle *n, const uint8_t *p, const uint8_t *end) {
    if (n->number) return number_is_at(n, p, end);
    for (size_t i = 0; i < n->len; i++)
        if ((p[i] & n->mask[i]) != n->want[i]) return false;
    return true;
}

/* Of the ROUND places from p on whose byte in `may` is set. NULL: it is at none. */
static const uint8_t *first_of(const search_needle *n, const uint8_t *p, const uint8_t *end, const uint8_t *may) {
    for (int i = 0; i < ROUND; i += 8)
        for (uint64_t left = cnk_load_le64(may + i) & UINT64_C(0x0101010101010101); left; left &= left - 1) {
            const uint8_t *at = p + i + __builtin_ctzll(left) / 8;
            if (is_at(n, at, end)) return at;
        }
    return NULL;
}

/* It may read up to `limit`, which is the end or lies behind it. */
static const uint8_t *find(const search_needle *n, const uint8_t *p, const uint8_t *end, const uint8_t *limit) {
    const block want_a = all_of(n->want[n->a]), mask_a = all_of(n->mask[n->a]);
    const block want_b = all_of(n->want[n->b]), mask_b = all_of(n->mask[n->b]);
    while ((size_t)(limit - p) >= ROUND + NEEDLE_BYTES_MAX) {
        block found[ROUND / BLOCK], any = {0};
        for (int i = 0; i < ROUND; i += BLOCK)
            any |= found[i / BLOCK] =
                (block)((load(p + i + n->a) & mask_a) == want_a) & (block)((load(p + i + n->b) & mask_b) == want_b);
        for (int i = 0; n->number && i < ROUND; i += BLOCK) /* with a point between the two */
            any |= found[i / BLOCK] |= (block)(load(p + i) == want_a) & (block)(load(p + i + n->b + 1) == want_b);
        const uint8_t *at = any_in(any) ? first_of(n, p, limit, (const uint8_t *)found) : NULL;
        if (at) return at;
        p += ROUND;
    }
    for (; end - p >= (n->number ? 1 : n->len); p++)
        if (is_at(n, p, end)) return p;
    return end;
}

static const uint8_t *find_escape(const uint8_t *p, const uint8_t *end) {
    for (const uint8_t *at = p; at + 1 < end; at += 2) {
        at = memchr(at, '\\', (size_t)(end - at));
        if (!at || at + 1 == end) return end;
        if (at[1] == 'u') return at;
    }
    return end;
}

const uint8_t *cnk_search_needles_find(const cnk_query *q, const uint8_t *places[CNK_SCAN_NEEDLES_MAX + 1],
                                       const uint8_t *p, const uint8_t *end) {
    const uint8_t *first = end;
    if (q->never) return end;
    if (q->needle_count == 0) return p;
    for (size_t i = 0; i <= q->needle_count; i++) {
        if (!places[i] || places[i] < p)
            places[i] = i < q->needle_count ? find(&q->needles[i], p, end, end) : find_escape(p, end);
        if (places[i] < first) first = places[i];
    }
    return first;
}

bool cnk_search_needles_in(const cnk_query *q, const uint8_t *p, size_t len) {
    const uint8_t *end = p + len;
    for (size_t i = 0; i < q->needle_count; i++)
        if (find(&q->needles[i], p, end, end + CNK_QUERY_PADDING_BYTES) < end) return true;
    return !q->never && (q->needle_count == 0 || find_escape(p, end) < end);
}

size_t cnk_query_first(const cnk_query *q, const uint8_t *p, size_t len) {
    const uint8_t *const end = p + len, *first = end;
    for (size_t i = 0; i < q->needle_count; i++) {
        const uint8_t *at = find(&q->needles[i], p, first, first);
        if (at < first) first = at;
    }
    return first < end ? (size_t)(first - p) : 0;
}
