/* Typed queries. The input is the query, and also a record's value and key: a text that has a word finds itself, with the exceptions that
 * lib/search/match/README.md names. Each term of the record is one word in lower case, or is marked. */
#include <string.h>

#include "platform/base/assert.h"
#include "search/match/tokens.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool has(cnk_text text, const char *piece) { return memmem(text.p, text.len, piece, strlen(piece)) != NULL; }

static void check_terms(const cnk_record *record) {
    static cnk_tokens tokens;
    if (!cnk_tokens_read(&tokens, record)) return;
    for (const cnk_text *term = tokens.terms; term < tokens.terms + tokens.term_count; term++)
        CNK_ASSERT(term->p[0] == CNK_TERM_MARK || (cnk_words_count(*term) == 1 && cnk_word_is(*term, *term, false)));
}

static bool must_find_itself(cnk_text text) {
    return cnk_words_count(text) > (has(text, "-") || has(text, "!=") || has(text, "NOT")) && !has(text, "since:") &&
           !has(text, "until:") && cnk_text_is_plain(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const cnk_text text = {(const char *)data, size};
    const cnk_record record = {.key = data, .key_len = (int32_t)size, .value = data, .value_len = (int32_t)size};
    chronik_error err = CHRONIK_ERROR_INIT;
    cnk_matcher matcher = {0};
    cnk_query *query;
    if (size == 0) return 0;
    check_terms(&record);
    if (cnk_query_parse_text(text, CNK_QUERY_PLAIN, 0, &err, &query)) {
        CNK_ASSERT(strstr(err.text, "up to") || strstr(err.text, "too large"));
        return 0;
    }
    const int found = cnk_query_match(query, &matcher, &(cnk_search_place){{"topic", 5}, 3}, &record);
    CNK_ASSERT(found == 1 || (found == 0 && !must_find_itself(text)));
    cnk_matcher_free(&matcher);
    cnk_query_free(query);
    return 0;
}
