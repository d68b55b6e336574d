/* A source leaves the topics that the link's user may not describe out of its list, and reports no error. So the link asks for
 * names that `follow` matches: one for each pattern, which no topic has, and one for each denial among the source's ACLs. A
 * refusal shows that such topics may be hidden. The source logs each refusal, so an accepted pattern is not asked for.
 *
 * Owner: shard 0. */
#include <stdio.h>

#include "links/link/sync_round.h"

#define FILLER "chronik.probe" /* for each star */

/* Returns false if the round is given up. */
static bool add_probe(cnk_sync *s, cnk_text start, const char *end, bool is_denial) {
    char pattern[CNK_TOPIC_NAME_MAX + 1], name[CNK_TOPIC_NAME_MAX + 1] = "";
    snprintf(pattern, sizeof pattern, "%.*s%s", (int)start.len, start.p, end);

    size_t at = 0;
    for (const char *p = pattern; *p && at < CNK_TOPIC_NAME_MAX; p++)
        at += (size_t)snprintf(name + at, sizeof name - at, "%.*s", *p == '*' ? (int)strlen(FILLER) : 1,
                               *p == '*' ? FILLER : p);

    if (is_denial && !cnk_link_matches(s->link->settings.follow, name)) return true;
    if (cnk_compare_is_accepted(s->link, "hidden", pattern)) return true;

    for (const cnk_sync_probe *p = s->round.probes; p; p = p->next)
        if (strcmp(p->name, name) == 0) return true;

    cnk_sync_probe *probe = cnk_sync_array(s, 1, sizeof *probe);
    if (!probe || !(probe->pattern = cnk_sync_copy(s, cnk_text_of(pattern))) ||
        !(probe->name = cnk_sync_copy(s, cnk_text_of(name))))
        return false;

    probe->next = s->round.probes;
    s->round.probes = probe;
    return true;
}

static bool add_patterns(cnk_sync *s) {
    for (const char *p = s->link->settings.follow; *(p += strspn(p, ", ")); p += strcspn(p, ", "))
        if (*p != '!' && !add_probe(s, (cnk_text){p, strcspn(p, ", ")}, "", false)) return false;
    return true;
}

/* The link does not know its own principal, so it asks for the denials of all users. */
static bool add_denials(cnk_sync *s, const cnk_describe_acls_response *response) {
    for (int32_t i = 0; response && i < response->resources.count; i++) {
        const cnk_describe_acls_response_describe_acls_resource *of = &response->resources.items[i];
        bool hides = false;
        for (int32_t j = 0; of->resource_type == CNK_RESOURCE_TOPIC && j < of->acls.count; j++) {
            const cnk_describe_acls_response_acl_description *a = &of->acls.items[j];
            hides |= a->permission_type == CNK_PERMISSION_DENY &&
                     (a->operation == CNK_RIGHT_ALL || a->operation == CNK_RIGHT_DESCRIBE);
        }

        const char *end = of->pattern_type == CNK_PATTERN_PREFIXED ? "*" : "";
        if (hides && !add_probe(s, cnk_sync_text(of->resource_name), end, true)) return false;
    }
    return true;
}

static bool is_refused(const cnk_metadata_response *response, const char *name) {
    for (int32_t i = 0; i < response->topics.count; i++)
        if (cnk_text_is(cnk_sync_text(response->topics.items[i].name), name))
            return response->topics.items[i].error_code == CNK_KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return false;
}

static void on_response(cnk_sync *s) {
    if (s->response == NULL) {
        cnk_sync_give_up(s, "The source cannot be asked: %s", s->why);
        return;
    }

    for (const cnk_sync_probe *p = s->round.probes; p; p = p->next)
        if (is_refused(s->response, p->name))
            cnk_compare_add(s, CNK_DIFFERENCE_BLOCKS, "hidden", p->pattern, "",
                            "The link's user may not see all topics that match %s, so some may have no copy. Give it "
                            "Read and DescribeConfigs on them at the source, or narrow `follow`.",
                            p->pattern);
    cnk_sync_continue(s);
}

void cnk_compare_hidden(cnk_sync *s) {
    if (s->comparison.source_has_acls && !(add_patterns(s) && add_denials(s, s->response))) return;

    size_t count = 0;
    for (const cnk_sync_probe *p = s->round.probes; p; p = p->next) count++;
    if (count == 0) {
        cnk_sync_continue(s);
        return;
    }

    cnk_metadata_request request = {0};
    if ((request.topics.items = cnk_sync_array(s, count, sizeof *request.topics.items)) == NULL) return;
    for (const cnk_sync_probe *p = s->round.probes; p; p = p->next)
        request.topics.items[request.topics.count++].name = cnk_kafka_string_of(p->name);

    cnk_sync_ask(s, (cnk_kclient_call){.node = CNK_KCLIENT_ANY_NODE, .version_min = 4, .version_max = 10},
                 &cnk_metadata_request_message, &request, on_response);
}
