#include "schemas/schema/json_equal.h"

#include <stdlib.h>

enum { EXPONENT_MAX = 1000000000, DIVISOR_DIGITS_MAX = 18 };

typedef struct number {  /* sign × 0.DIGITS × 10^exponent */
    int sign;            /* 0: the number is 0, and has no digits */
    const char *p, *end; /* from the first to the last digit that is not 0; a point may be among them */
    int64_t count, exponent;
} number;

static number number_of(cnk_text text) {
    const char *p = text.p + (text.p[0] == '-'), *end = p + strspn(p, "0123456789."),
               *point = p + strspn(p, "0123456789");
    const long long power = end < text.p + text.len ? strtoll(end + 1, NULL, 10) : 0;
    p += strspn(p, "0.");
    if (p >= end) return (number){.p = end, .end = end};
    while (end[-1] == '0' || end[-1] == '.') end--;
    const int64_t shift = power > EXPONENT_MAX ? EXPONENT_MAX : power < -EXPONENT_MAX ? -EXPONENT_MAX : power;
    return (number){text.p[0] == '-' ? -1 : 1, p, end, end - p - (p < point && point < end),
                    point - p + (p > point) + shift};
}

/* Returns 0 behind the last digit. */
static unsigned next_digit(number *n) {
    if (n->p == n->end) return 0;
    n->p += *n->p == '.';
    return (unsigned)(*n->p++ - '0');
}

int cnk_json_number_compare(cnk_text left, cnk_text right) {
    number a = number_of(left), b = number_of(right);
    if (a.sign != b.sign) return a.sign < b.sign ? -1 : 1;
    if (a.exponent != b.exponent) return a.exponent < b.exponent ? -a.sign : a.sign;
    while (a.p < a.end || b.p < b.end) {
        const unsigned x = next_digit(&a), y = next_digit(&b);
        if (x != y) return x < y ? -a.sign : a.sign;
    }
    return 0;
}

bool cnk_json_number_is_integer(cnk_text text) {
    const number n = number_of(text);
    return n.exponent >= n.count;
}

int cnk_json_number_is_multiple(cnk_text text, cnk_text divisor) {
    number a = number_of(text), b = number_of(divisor);
    uint64_t modulus = 0, rest = 0;
    if (b.count > DIVISOR_DIGITS_MAX) return -1;
    while (b.p < b.end) modulus = modulus * 10 + next_digit(&b);
    if (modulus == 0) return -1;
    const int64_t zeros = (a.exponent - a.count) - (b.exponent - b.count);
    if (a.sign == 0 || zeros < 0) return a.sign == 0;
    /* The modulus has fewer than 64 factors 2 or 5, so further zeros change nothing. */
    for (int64_t i = a.count + (zeros < 64 ? zeros : 64); i > 0; i--) rest = (rest * 10 + next_digit(&a)) % modulus;
    return rest == 0;
}

const cnk_json_value *cnk_json_lookup(cnk_schema_walk *w, const cnk_json_value *object, cnk_text name) {
    if (!object || object->type != CNK_JSON_OBJECT || !cnk_schema_step(w, 1 + object->count / 16)) return NULL;
    const cnk_json_value *member = object->first;
    while (member && !cnk_text_equal(member->name, name)) member = member->next;
    return member;
}

bool cnk_json_values_equal(cnk_schema_walk *w, const cnk_json_value *a, const cnk_json_value *b) {
    if (!b || a->type != b->type || a->count != b->count || !cnk_schema_step(w, 1 + a->text.len / 16)) return false;
    if (a->type == CNK_JSON_NUMBER) return cnk_json_number_compare(a->text, b->text) == 0;
    if (a->type == CNK_JSON_STRING) return cnk_text_equal(a->text, b->text);
    for (const cnk_json_value *x = a->first, *y = b->first; x; x = x->next, y = y->next)
        if (!cnk_json_values_equal(w, x, a->type == CNK_JSON_ARRAY ? y : cnk_json_lookup(w, b, x->name))) return false;
    return true;
}

/* Equal values have equal hashes. */
static uint64_t hash_of(cnk_schema_walk *w, const cnk_json_value *v) {
    uint64_t hash = v->type;
    if (!cnk_schema_step(w, 1 + v->text.len / 16)) return 0;
    if (v->type == CNK_JSON_STRING) return cnk_hash_bytes(v->text.p, v->text.len);
    if (v->type == CNK_JSON_NUMBER) {
        number n = number_of(v->text);
        for (hash = (uint64_t)(n.exponent * 4 + n.sign); n.p < n.end;) hash = hash * 1000003 + next_digit(&n);
        return hash;
    }
    for (const cnk_json_value *x = v->first; x; x = x->next) {
        const uint64_t place = v->type == CNK_JSON_ARRAY ? hash : cnk_hash_bytes(x->name.p, x->name.len);
        hash += cnk_hash_u64(place ^ cnk_hash_u64(hash_of(w, x)));
    }
    return hash;
}

typedef struct hashed {
    uint64_t hash;
    const cnk_json_value *value;
} hashed;

static int by_hash(const void *left, const void *right) {
    const hashed *a = left, *b = right;
    return (a->hash > b->hash) - (a->hash < b->hash);
}

bool cnk_json_has_duplicates(cnk_schema_walk *w, const cnk_json_value *array) {
    size_t count = 0;
    bool found = false;
    hashed *all = cnk_calloc(array->count + 1, sizeof *all);
    if (!all) return cnk_schema_ok(w, CHRONIK_ENOMEM);
    for (const cnk_json_value *v = array->first; v; v = v->next) all[count++] = (hashed){hash_of(w, v), v};
    qsort(all, count, sizeof *all, by_hash);
    for (size_t i = 0; i < count && !found; i++)
        for (size_t j = i + 1; j < count && !found && all[j].hash == all[i].hash && cnk_schema_step(w, 1); j++)
            found = cnk_json_values_equal(w, all[i].value, all[j].value);
    cnk_free(all);
    return found;
}
