/* See regex.h. The expression becomes a program, which goes through the text and tries one way after the other, the first of two first. A place
 * of the program at a place of the text is tried once: what failed there fails again. */
#include "platform/base/regex.h"

#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/utf8.h"

enum { STEPS_MAX = 4000, REPEAT_MAX = 1000, DEPTH_MAX = 50, RE2_BYTES_MAX = 4096, UNICODE_MAX = 0x10ffff };
enum { FOLD = 1, LINES = 2, DOT_ALL = 4 }; /* RE2's flags i, m and s */

typedef enum op { OP_CHAR, OP_SET, OP_SPLIT, OP_JUMP, OP_SAVE, OP_BEGIN, OP_END, OP_EDGE, OP_MATCH } op;

typedef struct range {
    int32_t from, to;
    bool is_class; /* it belongs to a class, such as \w */
} range;

typedef struct step {
    op op;
    int32_t a,
        b; /* CHAR: a character; SPLIT: where first, where then; JUMP: where; SAVE: a place; SET: its ranges, from a up to b; BEGIN and END: 1, of lines too; EDGE: 1, only its start, -1, only its end */
    bool not ; /* SET: all others; EDGE, of a word: anywhere else */
} step;

struct cnk_regex {
    step *steps;
    size_t count, capacity;
    range *ranges;
    size_t range_count, range_capacity;
    int groups;
    bool folds, prefers_short, has_lazy, has_choice, repeats_vaguely; /* for cnk_regex_find */
};

typedef struct parser {
    cnk_regex *p;
    cnk_text text;
    size_t at;
    int depth;
    bool re2;
    bool postgres;       /* it differs from RE2 only where this is asked */
    bool has_preference; /* a quantifier or a | has decided between long and short matches */
    unsigned flags;
    bool quoted; /* between \Q and \E */
    chronik_error *err;
} parser;

static int either(parser *r);

static int wrong(const parser *r, const char *what) {
    return cnk_error(r->err, CHRONIK_EINVAL, 0, "%s, at character %zu of '%.*s'", what, r->at + 1, (int)r->text.len,
                     r->text.p);
}

static int add(parser *r, step s) {
    cnk_regex *p = r->p;
    void *steps = p->steps;
    if (p->count >= STEPS_MAX) return wrong(r, "the expression is too long");
    if (cnk_array_reserve(&steps, &p->capacity, p->count + 1, sizeof s)) return CHRONIK_ENOMEM;
    p->steps = steps;
    p->steps[p->count++] = s;
    return 0;
}

static int add_exactly(parser *r, int32_t from, int32_t to) {
    cnk_regex *p = r->p;
    void *ranges = p->ranges;
    if (cnk_array_reserve(&ranges, &p->range_capacity, p->range_count + 1, sizeof *p->ranges)) return CHRONIK_ENOMEM;
    p->ranges = ranges;
    p->ranges[p->range_count++] = (range){from, to, false};
    return 0;
}

static int add_range(parser *r, int32_t from, int32_t to) {
    int rc = add_exactly(r, from, to);
    for (int32_t a = 'A'; a <= 'a' && !rc && (r->flags & FOLD); a += 'a' - 'A') {
        const int32_t low = from > a ? from : a, high = to < a + 25 ? to : a + 25;
        if (low <= high) rc = add_exactly(r, low ^ 32, high ^ 32);
    }
    return rc;
}

static bool more(const parser *r) { return r->at < r->text.len; }
static char next(const parser *r) { return more(r) ? r->text.p[r->at] : '\0'; }

static bool skip(parser *r, const char *word) {
    const size_t len = strlen(word);
    const bool there = r->at + len <= r->text.len && memcmp(r->text.p + r->at, word, len) == 0;
    r->at += there ? len : 0;
    return there;
}

/* -1: it is not UTF-8. */
static int32_t character(parser *r) {
    const uint8_t *p = (const uint8_t *)r->text.p + r->at, *begin = p;
    const int32_t c = cnk_utf8_next(&p, (const uint8_t *)r->text.p + r->text.len);
    r->at += (size_t)(p - begin);
    return c;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* pairs: the first and the last character of each range, in their order. others: all but these. */
static int add_pairs(parser *r, const char *pairs, size_t len, bool others) {
    const size_t first = r->p->range_count;
    int32_t from = 0;
    for (size_t i = 0; i < len; i += 2) {
        const int rc = others ? add_range(r, from, pairs[i] - 1) : add_range(r, pairs[i], pairs[i + 1]);
        if (rc) return rc;
        from = pairs[i + 1] + 1;
    }
    const int rc = others ? add_range(r, from, INT32_MAX) : 0;
    for (size_t i = first; i < r->p->range_count; i++) r->p->ranges[i].is_class = true;
    return rc;
}

/* \d, \w and \s add ranges, and their capitals all others. ENOTFOUND: it is another letter. */
static int add_class(parser *r, char letter) {
    const char small = (char)(letter | 32), *spaces = r->re2 && !r->postgres ? "\t\n\f\r  " : "\t\r  ";
    const char *of = small == 'd' ? "09" : small == 'w' ? "09AZ__az" : small == 's' ? spaces : NULL;
    return of ? add_pairs(r, of, strlen(of), letter != small) : CHRONIK_ENOTFOUND;
}

/* Behind [: in a set of RE2's. */
static int add_named_class(parser *r) {
    static const struct {
        const char *name, *pairs;
        size_t len;
    } classes[] = {{"alnum:]", "09AZaz", 6},
                   {"alpha:]", "AZaz", 4},
                   {"ascii:]", "\0\177", 2},
                   {"blank:]", "\t\t  ", 4},
                   {"cntrl:]", "\0\037\177\177", 4},
                   {"digit:]", "09", 2},
                   {"graph:]", "!~", 2},
                   {"lower:]", "az", 2},
                   {"print:]", " ~", 2},
                   {"punct:]", "!/:@[`{~", 8},
                   {"space:]", "\t\r  ", 4},
                   {"upper:]", "AZ", 2},
                   {"word:]", "09AZ__az", 8},
                   {"xdigit:]", "09AFaf", 6}};
    const bool others = skip(r, "^");
    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++)
        if (skip(r, classes[i].name)) return add_pairs(r, classes[i].pairs, classes[i].len, others);
    return wrong(r, "there is no such class");
}

/* Up to `most` digits; -1: there are fewer than `least`. */
static int32_t digits(parser *r, int base, int least, int most) {
    char text[9] = "";
    int n = 0;
    while (n < most && next(r) && strchr(base == 8 ? "01234567" : "0123456789abcdefABCDEF", next(r)))
        text[n++] = r->text.p[r->at++];
    const long code = strtol(text, NULL, base);
    return n < least || code > UNICODE_MAX ? -1 : (int32_t)code;
}

/* RE2's \x41, \x{41} and \101. */
static int numbered(parser *r, int32_t *ret) {
    if (skip(r, "x{")) {
        *ret = digits(r, 16, 1, 7);
        if (!skip(r, "}")) *ret = -1;
    } else {
        *ret = skip(r, "x") ? digits(r, 16, 2, 2) : digits(r, 8, next(r) == '0' ? 1 : 2, 3);
    }
    return *ret < 0 ? wrong(r, "this is no character's number") : 0;
}

/* Behind a backslash: a character that means itself. */
static int escaped(parser *r, int32_t *ret) {
    const char *letters = r->re2 ? "tnrfav" : "tnrfe", *means = r->re2 ? "\t\n\r\f\a\v" : "\t\n\r\f\033";
    const char c = next(r);
    if (!c) return wrong(r, "something should follow the backslash");
    if (r->postgres && c == 'b') return wrong(r, "write \\y for the edge of a word");
    if (r->postgres && c >= '1' && c <= '9') return wrong(r, "references to groups are not offered");
    if (r->postgres && skip(r, "u"))
        return (*ret = digits(r, 16, 4, 4)) < 0 ? wrong(r, "four digits should be here") : 0;
    if (r->postgres && skip(r, "x"))
        return (*ret = digits(r, 16, 1, 8)) < 0 ? wrong(r, "this is no character's number") : 0;
    if (r->re2 && (c == 'x' || (c >= '0' && c <= '7'))) return numbered(r, ret);
    const char *found = strchr(letters, c);
    if ((c >= '0' && c <= '9') || (!found && ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'))))
        return wrong(r, "this is not offered behind a backslash");
    *ret = character(r);
    if (*ret < 0) return wrong(r, "this is not UTF-8");
    if (found) *ret = means[found - letters];
    return 0;
}

static int set_member(parser *r) {
    int32_t from, to;
    int rc = 0;
    if (r->re2 && skip(r, "[:")) return add_named_class(r);
    if (r->postgres && (skip(r, "[.") || skip(r, "[="))) return wrong(r, "collating elements are not offered");
    if (!r->re2 && (next(r) == '[' || next(r) == '&'))
        return wrong(r, "sets in sets are not offered; write \\[ or \\&");
    if (next(r) == '\\') {
        r->at++;
        rc = add_class(r, next(r));
        r->at += rc == 0;
        if (rc != CHRONIK_ENOTFOUND) return rc;
        rc = escaped(r, &from);
    } else if ((from = character(r)) < 0) {
        rc = wrong(r, "this is not UTF-8");
    }
    if (rc) return rc;
    to = from;
    if (next(r) == '-' && r->at + 1 < r->text.len && r->text.p[r->at + 1] != ']') {
        r->at++;
        if (next(r) == '\\') {
            r->at++;
            rc = escaped(r, &to);
        } else {
            to = character(r);
        }
        if (!rc && to < from) rc = wrong(r, "the range ends before it begins");
    }
    return rc ? rc : add_range(r, from, to);
}

static int set(parser *r) {
    step s = {.op = OP_SET, .a = (int32_t)r->p->range_count};
    s.not = next(r) == '^';
    r->at += s.not ;
    int rc = 0;
    do {
        if (!more(r)) return wrong(r, "a ] is missing");
        rc = set_member(r);
    } while (!rc && next(r) != ']');
    r->at++;
    if (!rc && s.not &&r->postgres && (r->flags & LINES)) rc = add_exactly(r, '\n', '\n');
    s.b = (int32_t)r->p->range_count;
    return rc ? rc : add(r, s);
}

/* Behind RE2's (?: flags like i or -s, up to their : or ). False: there is something else. */
static bool read_flags(parser *r) {
    static const char letters[] = "imsU"; /* U changes what groups catch, and nothing else */
    bool off = false, any = false;
    for (; next(r) != ':' && next(r) != ')'; r->at++) {
        const char *found = next(r) ? strchr(letters, next(r)) : NULL;
        if (!found && (off || next(r) != '-')) return false;
        const unsigned flag = found ? 1u << (found - letters) : 0;
        r->flags = off ? r->flags & ~flag : r->flags | flag;
        off |= !found;
        any = found;
    }
    return any || !off;
}

static bool is_word(int c) { return c == '_' || (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z'); }

/* What follows the ( of a group of RE2's. *ret_ended: it has only set flags, for the rest of the group around it. */
static int re2_group_head(parser *r, bool *ret_ended) {
    if (skip(r, "?P<") || skip(r, "?<")) {
        const size_t from = r->at;
        while (is_word(next(r))) r->at++;
        return r->at > from && skip(r, ">") ? 0 : wrong(r, "a name and a > should be here");
    }
    if (!skip(r, "?")) return 0;
    if (!read_flags(r)) return wrong(r, "this is no flag");
    *ret_ended = r->text.p[r->at++] == ')';
    return 0;
}

static int group(parser *r) {
    const unsigned flags = r->flags;
    bool ended = false;
    int number = 0, rc = 0;
    if (r->re2 && !r->postgres) {
        rc = re2_group_head(r, &ended);
        if (rc || ended) return rc;
    } else if (next(r) == '?') {
        if (!skip(r, "?:")) return wrong(r, "of groups with a ? only (?: is offered");
    } else {
        if (r->p->groups == CNK_REGEX_GROUPS_MAX) return wrong(r, "there are nine groups at most");
        number = ++r->p->groups;
    }
    if (++r->depth > DEPTH_MAX) return wrong(r, "groups are nested too deep");
    rc = number ? add(r, (step){.op = OP_SAVE, .a = 2 * number}) : 0;
    if (!rc) rc = either(r);
    if (!rc && next(r) != ')') rc = wrong(r, "a ) is missing");
    r->at++;
    r->depth--;
    r->flags = flags;
    return rc || !number ? rc : add(r, (step){.op = OP_SAVE, .a = 2 * number + 1});
}

/* In RE2, a { that begins no {m}, {m,} or {m,n} means itself. */
static bool is_at_quantity(const parser *r) {
    parser ahead = *r;
    if (r->quoted || !next(r) || !strchr("*+?{", next(r))) return false;
    if (!r->re2 || !skip(&ahead, "{")) return true;
    for (int part = 0; part < 2 && (part == 0 || skip(&ahead, ",")); part++) {
        if (part == 0 && (next(&ahead) < '0' || next(&ahead) > '9')) return false;
        while (next(&ahead) >= '0' && next(&ahead) <= '9') ahead.at++;
    }
    return next(&ahead) == '}';
}

/* The ranges from this one on. */
static int add_set(parser *r, size_t from, bool others) {
    return add(r, (step){.op = OP_SET, .a = (int32_t)from, .b = (int32_t)r->p->range_count, .not = others});
}

static int add_character(parser *r, int32_t c) {
    const size_t from = r->p->range_count;
    if (c < 0) return wrong(r, "this is not UTF-8");
    if (!(r->flags & FOLD)) return add(r, (step){.op = OP_CHAR, .a = c});
    const int rc = add_range(r, c, c);
    return rc ? rc : add_set(r, from, false);
}

/* All but the ends of lines. */
static int dot(parser *r) {
    const size_t from = r->p->range_count;
    int rc = r->flags & DOT_ALL ? 0 : add_range(r, '\n', '\n');
    if (!rc && !r->re2) rc = add_range(r, '\r', '\r');
    if (!rc && !r->re2) rc = add_range(r, 0x85, 0x85);
    if (!rc && !r->re2) rc = add_range(r, 0x2028, 0x2029);
    return rc ? rc : add_set(r, from, true);
}

static int quoted(parser *r) {
    const int rc = more(r) && !skip(r, "\\E") ? add_character(r, character(r)) : CHRONIK_ENOTFOUND;
    r->quoted = rc != CHRONIK_ENOTFOUND && !skip(r, "\\E");
    return rc == CHRONIK_ENOTFOUND ? 0 : rc;
}

static int backslash(parser *r) {
    const size_t from = r->p->range_count;
    const char c = next(r);
    int32_t it;
    if (r->postgres && c && strchr("AZyYmM", c)) {
        r->at++;
        return add(r, (step){.op = c == 'A'   ? OP_BEGIN
                                   : c == 'Z' ? OP_END
                                              : OP_EDGE,
                             .a = (c == 'm') - (c == 'M'),
                             .not = c == 'Y'});
    }
    if (r->re2 && !r->postgres && c && strchr("AzbBQ", c)) {
        r->at++;
        return c == 'Q' ? quoted(r)
                        : add(r, (step){.op = c == 'A'   ? OP_BEGIN
                                              : c == 'z' ? OP_END
                                                         : OP_EDGE,
                                        .not = c == 'B'});
    }
    int rc = add_class(r, c);
    r->at += rc == 0;
    if (rc != CHRONIK_ENOTFOUND) return rc ? rc : add_set(r, from, false);
    rc = escaped(r, &it);
    return rc ? rc : add_character(r, it);
}

static int atom(parser *r) {
    const int32_t lines = (r->flags & LINES) != 0;
    if (r->quoted) return quoted(r);
    if (is_at_quantity(r)) return wrong(r, "there is nothing to repeat");
    if (skip(r, "(")) return group(r);
    if (skip(r, "[")) return set(r);
    if (skip(r, "^")) return add(r, (step){.op = OP_BEGIN, .a = lines});
    if (skip(r, "$")) return add(r, (step){.op = OP_END, .a = lines});
    if (skip(r, ".")) return dot(r);
    return skip(r, "\\") ? backslash(r) : add_character(r, character(r));
}

/* Steps from `from` up to `to`, once more; what they point to among themselves moves with them. */
static int again(parser *r, size_t from, size_t to) {
    const int32_t shift = (int32_t)(r->p->count - from);
    for (size_t i = from; i < to; i++) {
        step s = r->p->steps[i];
        if (s.op == OP_SPLIT || s.op == OP_JUMP) s.a += shift;
        if (s.op == OP_SPLIT) s.b += shift;
        const int rc = add(r, s);
        if (rc) return rc;
    }
    return 0;
}

static int split(parser *r, size_t at, size_t yes, size_t no, bool lazy) {
    r->p->steps[at] = (step){.op = OP_SPLIT, .a = (int32_t)(lazy ? no : yes), .b = (int32_t)(lazy ? yes : no)};
    return 0;
}

static int number(parser *r, int *ret) {
    const size_t begin = r->at;
    for (*ret = 0; next(r) >= '0' && next(r) <= '9' && *ret <= REPEAT_MAX; r->at++) *ret = *ret * 10 + next(r) - '0';
    return r->at == begin || *ret > REPEAT_MAX ? wrong(r, "a number up to 1000 should be here") : 0;
}

/* {m}, {m,} and {m,n}; most -1: no limit */
static int quantity(parser *r, int *least, int *most) {
    const char c = next(r);
    *least = c == '+';
    *most = c == '?' ? 1 : -1;
    r->at++;
    if (c != '{') return 0;
    int rc = number(r, least);
    *most = *least;
    if (!rc && next(r) == ',') {
        r->at++;
        *most = -1;
        if (next(r) != '}') rc = number(r, most);
    }
    if (!rc && next(r) != '}') rc = wrong(r, "a } is missing");
    if (!rc && *most >= 0 && *most < *least) rc = wrong(r, "the most is less than the least");
    r->at++;
    return rc;
}

/* Notes a repetition whose groups depend on how the text is cut into its rounds. */
static void note_repetition(parser *r, size_t from, size_t to, int most) {
    bool has_group = false, varies = false;
    for (size_t i = from; i < to; i++) {
        has_group |= r->p->steps[i].op == OP_SAVE;
        varies |= r->p->steps[i].op == OP_SPLIT;
    }
    r->p->repeats_vaguely |= has_group && varies && (most < 0 || most > 1 || r->p->has_lazy);
}

static void prefer(parser *r, bool is_short) {
    r->has_preference = true;
    r->p->prefers_short = is_short;
}

static int repeated(parser *r) {
    const size_t from = r->p->count;
    const bool decides = !r->has_preference;
    int least, most;
    int rc = atom(r);
    if (rc || !is_at_quantity(r)) return rc;
    const size_t to = r->p->count, size = to - from;
    const size_t quantifier = r->at;
    if ((rc = quantity(r, &least, &most))) return rc;
    const bool lazy = next(r) == '?';
    r->p->has_lazy |= lazy;
    if (r->postgres) note_repetition(r, from, to, most);
    if (decides && (least != most || memchr(r->text.p + quantifier, ',', r->at - quantifier))) prefer(r, lazy);
    if (next(r) == '+') return wrong(r, "possessive quantifiers are not offered");
    r->at += lazy;
    /* The atom stands there once. So many copies follow it; then it is taken away, and what is to be there is at `to`. */
    for (int i = 0; i < least && !rc; i++) rc = again(r, from, to);
    if (most < 0 && !rc) { /* back: SPLIT out, atom, JUMP back */
        const size_t back = r->p->count;
        rc = add(r, (step){.op = OP_SPLIT});
        if (!rc) rc = again(r, from, to);
        if (!rc) rc = add(r, (step){.op = OP_JUMP, .a = (int32_t)back});
        if (!rc) rc = split(r, back, back + 1, r->p->count, lazy);
    }
    for (int i = least; i < most && !rc; i++) { /* each may be the end */
        const size_t here = r->p->count;
        rc = add(r, (step){.op = OP_SPLIT});
        if (!rc) rc = again(r, from, to);
        if (!rc) rc = split(r, here, here + 1, here + 1 + size + (size_t)(most - i - 1) * (size + 1), lazy);
    }
    if (rc || size == 0) return rc;
    memmove(r->p->steps + from, r->p->steps + to, (r->p->count - to) * sizeof(step));
    r->p->count -= size;
    for (size_t i = from; i < r->p->count; i++) {
        step *s = &r->p->steps[i];
        if (s->op == OP_SPLIT || s->op == OP_JUMP) s->a -= (int32_t)size;
        if (s->op == OP_SPLIT) s->b -= (int32_t)size;
    }
    return 0;
}

static int sequence(parser *r) {
    int rc = 0;
    while (!rc && more(r) && (r->quoted || (next(r) != '|' && next(r) != ')'))) rc = repeated(r);
    return rc;
}

/* a|b|c: SPLIT a, b' · a · JUMP end · b': SPLIT b, c' … */
static int either(parser *r) {
    const size_t from = r->p->count;
    const bool decides = !r->has_preference;
    int rc = sequence(r);
    if (rc || next(r) != '|') return rc;
    r->p->has_choice = true;
    if (decides) prefer(r, false);
    r->at++;
    /* Room for a SPLIT in front of what is there already. */
    if ((rc = add(r, (step){.op = OP_JUMP}))) return rc;
    memmove(r->p->steps + from + 1, r->p->steps + from, (r->p->count - from - 1) * sizeof(step));
    for (size_t i = from + 1; i < r->p->count; i++) {
        step *s = &r->p->steps[i];
        if (s->op == OP_SPLIT || s->op == OP_JUMP) s->a++;
        if (s->op == OP_SPLIT) s->b++;
    }
    const size_t jump = r->p->count;
    if ((rc = add(r, (step){.op = OP_JUMP}))) return rc;
    (void)split(r, from, from + 1, r->p->count, false);
    rc = either(r);
    r->p->steps[jump].a = (int32_t)r->p->count;
    return rc;
}

static int parse(parser r, chronik_error *err, cnk_regex **ret) {
    r.p = cnk_calloc(1, sizeof *r.p);
    r.err = err;
    int rc = r.p ? either(&r) : CHRONIK_ENOMEM;
    if (!rc && more(&r)) rc = wrong(&r, "there is no ( for this");
    if (!rc) rc = add(&r, (step){.op = OP_MATCH});
    if (rc) {
        cnk_regex_free(r.p);
        return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "out of memory") : rc;
    }
    *ret = r.p;
    return 0;
}

int cnk_regex_new(cnk_text text, chronik_error *err, cnk_regex **ret) {
    return parse((parser){.text = text}, err, ret);
}

int cnk_regex_new_re2(cnk_text text, chronik_error *err, cnk_regex **ret) {
    return text.len > RE2_BYTES_MAX ? cnk_error(err, CHRONIK_EINVAL, 0, "the expression is too long")
                                    : parse((parser){.text = text, .re2 = true}, err, ret);
}

int cnk_regex_new_postgres(cnk_text text, bool ignores_case, bool by_lines, chronik_error *err, cnk_regex **ret) {
    parser r = {.text = text, .re2 = true, .postgres = true};
    if (text.len > RE2_BYTES_MAX) return cnk_error(err, CHRONIK_EINVAL, 0, "the expression is too long");
    ignores_case |= skip(&r, "(?i)");
    r.flags = (ignores_case ? FOLD : 0u) | (by_lines ? LINES : DOT_ALL);
    const int rc = parse(r, err, ret);
    if (!rc) (*ret)->folds = ignores_case;
    return rc;
}

void cnk_regex_free(cnk_regex *p) {
    if (!p) return;
    cnk_free(p->steps);
    cnk_free(p->ranges);
    cnk_free(p);
}

int cnk_regex_groups(const cnk_regex *p) { return p->groups; }

bool cnk_regex_has_clear_groups(const cnk_regex *p) { return !p->repeats_vaguely && !(p->has_lazy && p->has_choice); }

/* ---- matching ---------------------------------------------------------------------------------------------------- */

enum { PLACES = 2 * (CNK_REGEX_GROUPS_MAX + 1) };

typedef struct way { /* to be tried later; or, with place ≥ 0, what a group's place was before */
    int32_t step, place;
    size_t at;
} way;

typedef struct run {
    const cnk_regex *p;
    const uint8_t *text;
    size_t len;
    uint8_t *tried; /* a bit for each step at each place of the text */
    int64_t work;   /* that is left */
    way *ways;
    size_t count, capacity;
    size_t places[PLACES]; /* SIZE_MAX: not there */
} run;

static int keep(run *u, way w) {
    void *ways = u->ways;
    if (cnk_array_reserve(&ways, &u->capacity, u->count + 1, sizeof w)) return CHRONIK_ENOMEM;
    u->ways = ways;
    u->ways[u->count++] = w;
    return 0;
}

static bool try_once(run *u, int32_t at_step, size_t at) {
    const size_t bit = (size_t)at_step * (u->len + 1) + at;
    const bool tried = u->tried[bit / 8] >> bit % 8 & 1;
    u->tried[bit / 8] |= (uint8_t)(1u << bit % 8);
    return !tried;
}

static bool takes(const cnk_regex *p, const step *s, int32_t c) {
    bool in = false;
    if (s->op == OP_CHAR) return c == s->a;
    for (int32_t i = s->a; i < s->b && !in; i++) in = c >= p->ranges[i].from && c <= p->ranges[i].to;
    return in != s->not ;
}

/* From one place on, until it fails (ENOTFOUND) or all matches. */
static int follow(run *u, int32_t here, size_t at) {
    int rc = 0;
    while (!rc && try_once(u, here, at)) {
        const step *s = &u->p->steps[here++];
        const uint8_t *from = u->text + at, *p = from;
        const int before = at > 0 ? from[-1] : -1, behind = at < u->len ? from[0] : -1;
        u->work -= 1 + (s->op == OP_SET ? (s->b - s->a) / 8 : 0);
        if (u->work < 0) return CHRONIK_ETOOLARGE;
        switch (s->op) {
        case OP_CHAR:
        case OP_SET:
            if (at == u->len || !takes(u->p, s, cnk_utf8_next(&p, u->text + u->len))) return CHRONIK_ENOTFOUND;
            at += (size_t)(p - from);
            break;
        case OP_SPLIT:
            rc = keep(u, (way){.step = s->b, .place = -1, .at = at});
            here = s->a;
            break;
        case OP_JUMP: here = s->a; break;
        case OP_SAVE:
            rc = keep(u, (way){.place = s->a, .at = u->places[s->a]});
            u->places[s->a] = at;
            break;
        case OP_BEGIN:
            if (at > 0 && !(s->a && before == '\n')) return CHRONIK_ENOTFOUND;
            break;
        case OP_END:
            if (at < u->len && !(s->a && behind == '\n')) return CHRONIK_ENOTFOUND;
            break;
        case OP_EDGE:
            if ((is_word(before) != is_word(behind)) == s->not ) return CHRONIK_ENOTFOUND;
            break;
        case OP_MATCH: return at == u->len ? 0 : CHRONIK_ENOTFOUND;
        }
    }
    return rc ? rc : CHRONIK_ENOTFOUND;
}

static int match(const cnk_regex *p, cnk_text text, int64_t *work, cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]) {
    const size_t bytes = p->count * (text.len + 1) / 8 + 1;
    run u = {.p = p, .text = (const uint8_t *)text.p, .len = text.len, .work = *work - (int64_t)(bytes / 64)};
    for (int i = 0; i < PLACES; i++) u.places[i] = SIZE_MAX;
    u.tried = cnk_calloc(bytes, 1);
    int rc = u.tried ? keep(&u, (way){.place = -1}) : CHRONIK_ENOMEM;
    if (!rc) rc = CHRONIK_ENOTFOUND;
    while (rc == CHRONIK_ENOTFOUND && u.count > 0) {
        const way w = u.ways[--u.count];
        if (w.place >= 0)
            u.places[w.place] = w.at;
        else
            rc = follow(&u, w.step, w.at);
    }
    for (int i = 0; i <= CNK_REGEX_GROUPS_MAX && !rc; i++) {
        const size_t from = u.places[2 * i], to = u.places[2 * i + 1];
        groups[i] = to != SIZE_MAX && from <= to ? (cnk_text){text.p + from, to - from} : (cnk_text){NULL, 0};
    }
    if (!rc) groups[0] = text;
    cnk_free(u.tried);
    cnk_free(u.ways);
    *work = u.work;
    return rc;
}

int cnk_regex_match(const cnk_regex *p, cnk_text text, cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]) {
    return match(p, text, &(int64_t){INT64_MAX}, groups);
}

int cnk_regex_test(const cnk_regex *p, cnk_text text, int64_t *work) {
    cnk_text groups[CNK_REGEX_GROUPS_MAX + 1];
    return match(p, text, work, groups);
}

/* ---- finding ----------------------------------------------------------------------------------------------------- */

/* All ways go through the text together, in the order of their priority (Pike). So each character is read once. */

typedef struct letter {
    int32_t itself, other_case, kind; /* -1: the text has ended. `kind` is what the classes see */
} letter;

typedef struct threads { /* each is a step that takes a character or matches, and then its places */
    uint32_t *words;
    size_t count;
} threads;

typedef struct search {
    const cnk_regex *p;
    const cnk_regex_host *host;
    size_t width;     /* words of a thread */
    uint32_t *visits; /* for each step: the place of its last visit plus one, its thread, and the places then */
    way *ways;
    size_t steps; /* that the host has not been told of */
    uint32_t at;
    letter before, behind;
} search;

enum { NOWHERE = UINT32_MAX >> 1 };

static letter letter_at(const search *s, const uint8_t **p, const uint8_t *end) {
    if (*p == end) return (letter){-1, -1, -1};
    const int32_t c = **p < 128 ? *(*p)++ : cnk_utf8_next(p, end);
    letter it = {c < 0 ? 0xfffd : c, c, c};
    if (it.itself >= 128) it.kind = s->host->classify(s->host->arg, it.itself, &it.other_case);
    return it;
}

static bool takes_letter(search *s, const step *set, letter c) {
    bool in = false;
    if (set->op == OP_CHAR) return c.itself == set->a;
    s->steps += (size_t)(set->b - set->a);
    for (int32_t i = set->a; i < set->b && !in; i++) {
        const range *r = &s->p->ranges[i];
        const int32_t seen = r->is_class ? c.kind : c.itself;
        in = (seen >= r->from && seen <= r->to) ||
             (s->p->folds && !r->is_class && c.other_case >= r->from && c.other_case <= r->to);
    }
    return c.itself >= 0 && in != set->not ;
}

static bool holds(const search *s, const step *it) {
    const int edge =
        (s->behind.kind < 128 && is_word(s->behind.kind)) - (s->before.kind < 128 && is_word(s->before.kind));
    const int32_t beyond = it->op == OP_BEGIN ? s->before.itself : s->behind.itself;
    if (it->op == OP_EDGE) return it->a ? edge == it->a : (edge != 0) != it->not ;
    return beyond < 0 || (it->a && beyond == '\n');
}

/* Of two ways to one step, POSIX prefers the one whose first differing group is longer: https in (http|https)(.*). */
static bool is_longer(const search *s, const uint32_t *places, const uint32_t *old) {
    size_t i = 2;
    while (i < s->width - 1 && places[i] == old[i]) i++;
    return !s->p->has_lazy && places[0] == old[0] && i < s->width - 1 && i % 2 == 1 && places[i] != NOWHERE &&
           places[i] > old[i] && old[i] >= old[i - 1];
}

/* Returns whether a way may go on from this step. A step that takes a character or matches becomes a thread instead. */
static bool visit(search *s, int32_t number, const uint32_t *places, threads *to) {
    uint32_t *last = s->visits + (s->width + 1) * (size_t)number;
    const op kind = s->p->steps[number].op;
    const bool is_new = last[0] != s->at + 1, waits = kind == OP_CHAR || kind == OP_SET || kind == OP_MATCH;
    if (!is_new && !is_longer(s, places, last + 2)) return false;
    last[0] = s->at + 1;
    memcpy(last + 2, places, (s->width - 1) * sizeof *places);
    if (!waits) return true;
    if (is_new) last[1] = (uint32_t)to->count++;
    uint32_t *thread = to->words + s->width * last[1];
    thread[0] = (uint32_t)number;
    memcpy(thread + 1, places, (s->width - 1) * sizeof *places);
    return false;
}

/* Adds the threads that a step leads to without taking a character. `places` is as before when it returns. No way comes
 * back to a step of its own with a longer group, so each step keeps at most one entry in `ways`. */
static void spread(search *s, int32_t first, uint32_t *places, threads *to) {
    size_t count = 0;
    s->ways[count++] = (way){.step = first, .place = -1};
    for (; count > 0; s->steps += 1 + s->width / 4) {
        const way w = s->ways[--count];
        if (w.place >= 0) places[w.place] = (uint32_t)w.at;
        if (w.place >= 0 || !visit(s, w.step, places, to)) continue;
        const step *it = &s->p->steps[w.step];
        CNK_ASSERT(count < s->p->count);
        if (it->op == OP_SPLIT) s->ways[count++] = (way){.step = it->b, .place = -1};
        if (it->op == OP_SAVE) {
            s->ways[count++] = (way){.place = it->a, .at = places[it->a]};
            places[it->a] = s->at;
        }
        if (it->op < OP_BEGIN || holds(s, it))
            s->ways[count++] = (way){.step = it->op == OP_SPLIT || it->op == OP_JUMP ? it->a : w.step + 1, .place = -1};
    }
}

/* The threads have stood before `taken`, at the place `from`. A match that began earlier beats all that began later. */
static void advance(search *s, threads *now, threads *next, letter taken, uint32_t from, uint32_t *best) {
    next->count = 0;
    for (size_t i = 0; i < now->count; i++, s->steps++) {
        uint32_t *places = now->words + s->width * i + 1;
        const step *it = &s->p->steps[places[-1]];
        if (places[0] > best[0] || (places[0] == best[0] && s->p->prefers_short)) break;
        if (it->op == OP_MATCH) {
            memcpy(best, places, (s->width - 1) * sizeof *places);
            best[1] = from;
        } else if (takes_letter(s, it, taken)) {
            spread(s, (int32_t)places[-1] + 1, places, next);
        }
    }
}

static int run_search(search *s, cnk_text text, threads lists[2], uint32_t best[PLACES]) {
    const uint8_t *begin = (const uint8_t *)text.p, *end = begin + text.len, *p = begin + s->at, *back = p;
    uint32_t fresh[PLACES];
    for (int i = 0; i < PLACES; i++) fresh[i] = best[i] = NOWHERE;
    while (back > begin && p - back < 4 && (back == p || (*back & 0xc0) == 0x80)) back--;
    s->before = letter_at(s, &back, p);
    s->behind = letter_at(s, &p, end);
    for (size_t turn = 0;; turn ^= 1) {
        const uint32_t from = fresh[0] = s->at;
        if (best[0] == NOWHERE) spread(s, 0, fresh, &lists[turn]);
        s->before = s->behind;
        s->at = (uint32_t)(p - begin);
        s->behind = letter_at(s, &p, end);
        advance(s, &lists[turn], &lists[!turn], s->before, from, best);
        if (!s->host->work(s->host->arg, s->steps)) return CHRONIK_ETOOLARGE;
        s->steps = 0;
        if (s->before.itself < 0 || (best[0] != NOWHERE && lists[!turn].count == 0))
            return best[0] == NOWHERE ? CHRONIK_ENOTFOUND : 0;
    }
}

int cnk_regex_find(const cnk_regex *p, cnk_text text, size_t from, const cnk_regex_host *host,
                   cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]) {
    search s = {.p = p, .host = host, .width = 2 * (size_t)p->groups + 3, .steps = p->count, .at = (uint32_t)from};
    uint32_t best[PLACES];
    s.ways = cnk_malloc((p->count + 1) * (sizeof *s.ways + (1 + 3 * s.width) * sizeof *s.visits));
    if (!s.ways) return CHRONIK_ENOMEM;
    s.visits = memset(s.ways + p->count + 1, 0, p->count * (s.width + 1) * sizeof *s.visits);
    threads lists[2] = {{s.visits + p->count * (1 + s.width), 0}, {s.visits + p->count * (1 + 2 * s.width), 0}};
    const int rc = run_search(&s, text, lists, best);
    for (size_t i = 0; i <= CNK_REGEX_GROUPS_MAX && !rc; i++) {
        const uint32_t begin = best[2 * i], end = best[2 * i + 1];
        groups[i] = end != NOWHERE && begin <= end ? (cnk_text){text.p + begin, end - begin} : (cnk_text){NULL, 0};
    }
    cnk_free(s.ways);
    return rc;
}
