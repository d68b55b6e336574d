/* Regular expressions in three dialects. A feature that is not supported is refused when the expression is compiled.
 *
 * Java's dialect serves rules for names. It lacks back references, lookaround, possessive quantifiers, flags, \b and
 * \p. RE2's dialect is sent by Kafka's clients. It lacks only \p, and (?i) knows ASCII letters alone. PostgreSQL's
 * dialect serves SQL. It lacks back references and lookaround.
 *
 * For any input, a match takes time and memory in proportion to the expression's length times the text's. */
#ifndef CNK_BASE_REGEX_H
#define CNK_BASE_REGEX_H

#include <stdbool.h>

#include <chronik/error.h>

#include "platform/base/bytes.h"

enum { CNK_REGEX_GROUPS_MAX = 9 };

typedef struct cnk_regex cnk_regex;

/* Compiles an expression in Java's syntax. Returns 0, ENOMEM, or EINVAL with the place and the mistake. */
int cnk_regex_new(cnk_text text, chronik_error *err, cnk_regex **ret_pattern);
/* Frees a compiled expression. NULL-safe. */
void cnk_regex_free(cnk_regex *pattern);
/* Returns the number of capturing groups. */
int cnk_regex_groups(const cnk_regex *pattern);
/* Matches the whole text. Returns 0, ENOTFOUND if it does not match, or ENOMEM. groups[0] is the whole text, and the
 * others are the captures; `p` is NULL in a group that captured nothing. */
int cnk_regex_match(const cnk_regex *pattern, cnk_text text, cnk_text groups[CNK_REGEX_GROUPS_MAX + 1]);

/* Compiles like cnk_regex_new, but in RE2's syntax. Its groups do not capture. */
int cnk_regex_new_re2(cnk_text text, chronik_error *err, cnk_regex **ret_pattern);
/* Tests whether the whole text matches, and subtracts its steps, a few nanoseconds each, from *work. Returns 0,
 * ENOTFOUND, ENOMEM, or ETOOLARGE if *work is used up. */
int cnk_regex_test(const cnk_regex *pattern, cnk_text text, int64_t *work);

/* Compiles like cnk_regex_new, but in PostgreSQL's syntax, for cnk_regex_find. With `by_lines`, ^ and $ also hold at
 * each line, and neither a dot nor [^a] takes a newline. */
int cnk_regex_new_postgres(cnk_text text, bool ignores_case, bool by_lines, chronik_error *err,
                           cnk_regex **ret_pattern);

/* Returns false if cnk_regex_find may fill the groups otherwise than PostgreSQL: a repeated group has a quantifier or a |
 * inside, or a lazy quantifier meets a |. The whole match is the same in any case. */
bool cnk_regex_has_clear_groups(const cnk_regex *pattern);

/* The callbacks that cnk_regex_find needs from its caller. */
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
