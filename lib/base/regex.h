/* Regular expressions as Java has them, as far as rules for names need them. What is not offered is refused when the expression is read:
 * references to groups, looking ahead or behind, possessive quantifiers, flags, \b, \p.
 *
 * And as RE2 has them, which Kafka's clients send. There all is offered but \p, and (?i) knows the letters of ASCII alone.
 *
 * And as PostgreSQL has them, for SQL: without references to groups, and without looking ahead or behind.
 *
 * A match takes time and memory in proportion to the expression's length times that of the text, whatever they are. */
#ifndef CNK_BASE_REGEX_H
#define CNK_BASE_REGEX_H

#include <stdbool.h>

#include <chronik/error.h>

#include "base/bytes.h"

enum { CNK_REGEX_GROUPS_MAX = 9 };

typedef struct cnk_regex cnk_regex;

/* EINVAL with the place and what is wrong there, ENOMEM. */
int cnk_regex_new(cnk_text text, chronik_error *err, cnk_regex **ret_pattern);
void cnk_regex_free(cnk_regex *pattern); /* NULL-safe */
int cnk_regex_groups(const cnk_regex *pattern);
/* Does all of the text match? Then groups[0] is all of it, and the others what they have caught; p NULL: nothing. ENOTFOUND: no; ENOMEM. */
int cnk_regex_match(const cnk_regex *pattern, cnk_text text, cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]);

/* The same in RE2's syntax, without groups that catch. */
int cnk_regex_new_re2(cnk_text text, chronik_error *err, cnk_regex **ret_pattern);
/* Does all of the text match? 0, ENOTFOUND or ENOMEM. Takes the steps that it does off *work, a few nanoseconds each. ETOOLARGE: they are used up. */
int cnk_regex_test(const cnk_regex *pattern, cnk_text text, int64_t *work);

/* The same in PostgreSQL's syntax, for cnk_regex_find. With `by_lines`, ^ and $ also hold at each line, and neither a dot nor
 * [^a] takes a newline. */
int cnk_regex_new_postgres(cnk_text text, bool ignores_case, bool by_lines, chronik_error *err,
                           cnk_regex **ret_pattern);

/* Returns false if cnk_regex_find may fill the groups otherwise than PostgreSQL: a repeated group has a quantifier or a |
 * inside, or a lazy quantifier meets a |. The whole match is the same in any case. */
bool cnk_regex_has_clear_groups(const cnk_regex *pattern);

/* What cnk_regex_find needs from its caller. */
typedef struct cnk_regex_host {
    /* For a character beyond ASCII, gives its other case, or itself. Returns the character of ASCII that has the same classes,
     * such as 'a' for a small letter, or else the character itself. */
    int32_t (*classify)(void *arg, int32_t character, int32_t *ret_other_case);
    /* Is told of steps that were done, a few nanoseconds each. False ends the search. */
    bool (*work)(void *arg, size_t steps);
    void *arg;
} cnk_regex_host;

/* Finds the first match that begins at the byte `from` or later. Of those it takes the longest, or the shortest if the first
 * quantifier is lazy. The groups are as for cnk_regex_match. Its memory does not depend on the text, which is shorter than 2 GiB.
 * ENOTFOUND, ENOMEM, or ETOOLARGE if the host ended it. */
int cnk_regex_find(const cnk_regex *pattern, cnk_text text, size_t from, const cnk_regex_host *host,
                   cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]);

#endif
