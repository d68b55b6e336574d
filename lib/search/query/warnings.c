/* See warnings.h. chronik-search-reference(7) has a row for each type. */
#include "search/query/warnings.h"

#include <string.h>

#include "platform/base/json_writer.h"
#include "search/query/hits.h"
#include "search/query/notes.h"
#include "search/query/partitioners.h"

static const struct {
    search_difference difference;
    const char *type, *reason;
} rows[] = {
    {DIFFERS_IN_ORDER, "order", "without a sort the newest hits come first; Elasticsearch puts the best first"},
    {DIFFERS_IN_SCORES, "scores", "scores differ from Elasticsearch's, so hits of similar worth may change places"},
    {DIFFERS_IN_WORDS, "words",
     "Elasticsearch may find other documents: here a word also matches within a dotted word, and words that touch are "
     "a phrase"},
    {DIFFERS_IN_WHOLE_VALUES, "whole_values",
     "a text has matched as a whole; Elasticsearch compares only its words. Use FIELD.keyword"},
    {DIFFERS_IN_OPERATOR, "operator",
     "with the operator and, minimum_should_match is ignored; Elasticsearch finds nothing"},
    {DIFFERS_IN_PREFIXES, "prefixes", "all words with the prefix count; Elasticsearch tries the first 50"},
    {DIFFERS_IN_CASE, "case", "case is ignored for all letters; Elasticsearch does so only for ASCII"},
    {DIFFERS_IN_MILLISECONDS, "milliseconds",
     "time_zone does not shift a bound that is a number; in Elasticsearch 7 it does"},
    {DIFFERS_IN_TYPES, "types", "terms has a bucket for each whole text; Elasticsearch needs FIELD.keyword for that"},
    {DIFFERS_IN_SEVERAL_FIELDS, "several_fields",
     "the query names no field, so each word may stand in another one, in the key or in a header"},
    {DIFFERS_IN_NAMES_OF_FIELDS, "names_of_fields",
     "a field has the name of a record's part, which stands in where a document lacks the field"},
    {DIFFERS_IN_ALL_FIELDS, "all_fields", "a pattern in fields also gives the record's parts"},
    {DIFFERS_IN_SUB_FIELDS, "sub_fields",
     "FIELD.keyword also has numbers, times and booleans; in Elasticsearch it has only strings"},
    {DIFFERS_IN_TERMS, "terms", "terms has looked at all values; Elasticsearch looks at shard_size of them"},
    {DIFFERS_IN_EMPTY_BUCKETS, "empty_buckets", "terms has no empty buckets: min_doc_count 0 counts as 1"},
    {DIFFERS_IN_ESTIMATES, "estimates", "Elasticsearch estimates percentiles and cardinality with other errors"},
    {DIFFERS_IN_EMPTY_RESULTS, "empty_results", "a statistic without a value is null, and its bucket sorts last"},
};

static unsigned differences_of_hits(const query_search *s) {
    unsigned found = 0;
    if (s->page.kind.scores || s->tracks_scores) found |= DIFFERS_IN_SCORES;
    if (!s->sorted && !s->page.kind.by_score && (s->found > 1 || !cnk_query_is_whole(s))) found |= DIFFERS_IN_ORDER;

    for (const search_pattern *p = s->form.fields; p; p = p->next)
        if (memchr(p->text.p, '*', p->text.len)) found |= DIFFERS_IN_ALL_FIELDS;
    return found;
}

/* Returns the next topic whose keys fit no partitioner, from the target *at on. NULL: there is none. */
static const char *next_with_moved_keys(const query_search *s, size_t *at) {
    while (*at < s->target_count) {
        const cnk_text topic = s->targets[*at].topic;
        unsigned ruled_out = 0;
        for (; *at < s->target_count && cnk_text_equal(s->targets[*at].topic, topic); ++*at)
            ruled_out |= s->targets[*at].ruled_out;

        if (ruled_out == PARTITIONERS_ALL) return topic.p;
    }
    return NULL;
}

static void put_warning(cnk_writer *w, const char *type, const char *topic, const char *reason) {
    cnk_json_object(w, NULL);
    cnk_json_string(w, "type", type);
    if (topic) cnk_json_string(w, "index", topic);
    cnk_json_string(w, "reason", reason);
    cnk_json_object_end(w);
}

void cnk_query_warnings_put(cnk_writer *w, const query_search *s) {
    if (!s->form.documents) return;

    unsigned found = s->differences | cnk_query_differences(s->query, s->aggs, s->page.order);
    if (s->aggs) found |= cnk_aggs_differences(s->aggs);
    if (s->page.count > 0) found |= differences_of_hits(s);

    size_t at = 0;
    const char *topic = next_with_moved_keys(s, &at);
    if (!found && !topic) return;

    cnk_json_array(w, "warnings");
    for (; topic; topic = next_with_moved_keys(s, &at))
        put_warning(w, "moved_keys", topic,
                    "keys may be in several partitions, as after partitions were added, so replaced and deleted "
                    "documents may count");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (found & rows[i].difference) put_warning(w, rows[i].type, NULL, rows[i].reason);
    cnk_json_array_end(w);
}

/* Returns why another record of the key may be its newest, or NULL. */
static const char *doubt_about_key(const query_search *s) {
    for (size_t i = 0; i < s->target_count; i++)
        if (cnk_query_target_error(s, &s->targets[i]) != 0)
            return "a partition could not be searched, and may have a newer record of the key";

    search_hit *const *hits = s->page.hits;
    if (s->page.count > 1 && hits[0]->target != hits[1]->target &&
        hits[0]->record.timestamp == hits[1]->record.timestamp)
        return "several partitions have the key with the same timestamp, so the lowest partition counts";
    return NULL;
}

void cnk_query_key_warning_put(cnk_writer *w, const query_search *s) {
    const char *reason = s->by_key ? doubt_about_key(s) : NULL;
    if (s->kind != SEARCH_DOCUMENT && s->kind != SEARCH_VALUE) return;
    if (!reason && cnk_query_notes_each(s, NULL, NULL) == 0) return;

    cnk_json_object(w, "_chronik");
    cnk_query_notes_put(w, s);
    if (reason) {
        cnk_json_array(w, "warnings");
        put_warning(w, "moved_keys", s->targets[0].topic.p, reason);
        cnk_json_array_end(w);
    }
    cnk_json_object_end(w);
}
