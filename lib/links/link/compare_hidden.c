/* A source leaves the topics that the link's user may not describe out of its list, and reports no error. So the link asks for a
 * name that a pattern matches and no topic has. A refusal shows that such topics may be hidden.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/sync_round.h"

#define FILLER "chronik.probe" /* for each star */

enum { PATTERNS_MAX = 256 };

/* Gives the next pattern that includes topics, and the name to ask for. Returns false at the end. */
static bool next_probe(const char **rest, char pattern[CNK_TOPIC_NAME_MAX + 1], char name[CNK_TOPIC_NAME_MAX + 1]) {
    while (*(*rest += strspn(*rest, ", "))) {
        const size_t len = strcspn(*rest, ", ");
        snprintf(pattern, CNK_TOPIC_NAME_MAX + 1, "%.*s", (int)len, *rest);
        *rest += len;
        if (pattern[0] == '!') continue;

        size_t at = 0;
        for (const char *p = pattern; *p && at < CNK_TOPIC_NAME_MAX; p++)
            at += (size_t)snprintf(name + at, CNK_TOPIC_NAME_MAX + 1 - at, "%.*s", *p == '*' ? (int)strlen(FILLER) : 1,
                                   *p == '*' ? FILLER : p);
        return true;
    }
    return false;
}

static bool is_refused(const cnk_metadata_response *response, const char *name) {
    for (int32_t i = 0; i < response->topics.count; i++)
        if (cnk_text_is(cnk_sync_text(response->topics.items[i].name), name))
            return response->topics.items[i].error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return false;
}

static void on_response(cnk_sync *s) {
    char pattern[CNK_TOPIC_NAME_MAX + 1], name[CNK_TOPIC_NAME_MAX + 1];
    if (s->response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }

    for (const char *rest = s->link->settings.follow; next_probe(&rest, pattern, name);)
        if (is_refused(s->response, name))
            cnk_compare_add(s, CNK_DIFFERENCE_BLOCKS, "hidden", pattern, "",
                            "The link's user may not see all topics that match %s, so some may have no copy. Give it "
                            "Read and DescribeConfigs on them at the source, or narrow `follow`.",
                            pattern);
    cnk_sync_continue(s);
}

/* The source logs each refusal, so an accepted pattern is not asked for. */
void cnk_compare_hidden(cnk_sync *s) {
    char pattern[CNK_TOPIC_NAME_MAX + 1], name[CNK_TOPIC_NAME_MAX + 1];
    cnk_metadata_request request = {0};
    if ((request.topics.items = cnk_sync_array(s, PATTERNS_MAX, sizeof *request.topics.items)) == NULL) return;

    for (const char *rest = s->link->settings.follow;
         request.topics.count < PATTERNS_MAX && next_probe(&rest, pattern, name);) {
        if (!s->comparison.source_has_acls || cnk_compare_is_accepted(s->link, "hidden", pattern)) continue;

        const char *copy = cnk_sync_copy(s, cnk_text_of(name));
        if (copy == NULL) return;
        request.topics.items[request.topics.count++].name = cnk_kafka_string_of(copy);
    }

    if (request.topics.count > 0)
        cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .version_min = 4, .version_max = 10},
                     &cnk_metadata_request_message, &request, on_response);
    else
        cnk_sync_continue(s);
}
