/* `chronikd search`: its options, and the words behind it. */
#ifndef SERVER_SEARCH_H
#define SERVER_SEARCH_H

#include <stdbool.h>

#include <chronik/node.h>

typedef struct search_options {
    const char *topics, *since, *until; /* NULL: all */
    long count;                         /* of hits; 0: all */
    bool follow, json, value, only_count;
    char excluded[4096]; /* words like -refund, each behind a blank so that it is no option; argv points to them */
    size_t excluded_len;
} search_options;

extern const char search_help[]; /* its options, each at the start of a line */
/* Takes its own options out of the words, where they are those of a search; false: one of them makes no sense, which has been told. */
bool search_take(int *argc, char **argv, search_options *ret_options);
/* Prints the notes in the member `_chronik` of a response, each once in a run. NULL-safe. */
void search_tell_notes(const char *own);
/* 0: found; 1: not; 2: it failed, or not all could be looked at. */
int search(const chronik_config *config, const search_options *options, int count, char **words);

#endif
