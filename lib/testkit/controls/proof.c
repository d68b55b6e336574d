/* See proof.h. A group has proved a record when chaos has refused a commit of it, the group has fetched it again, and has
 * committed it. A share group can finish a record only after a delivery, so its commit proves the fetch. */
#include "testkit/controls/proof.h"

#include <inttypes.h>

#include "platform/base/put.h"

enum { MARGIN_MS = 200 }; /* for output, beside half of the time that it has taken */

#define TEXT(text) (int)(text).len, (text).p

typedef struct trial {
    const testkit_survey *survey;
    const testkit_facts *evidence;
    const testkit_group *group;
    cnk_writer *to;
} trial;

bool cnk_testkit_proof_is_refusal_at(const testkit_fact *f, const testkit_fact *place) {
    return f->kind == TESTKIT_REFUSED && f->partition == place->partition && cnk_text_equal(f->group, place->group) &&
           cnk_text_equal(f->topic, place->topic);
}

int64_t cnk_testkit_proof_first_unrefused(const testkit_facts *evidence, const testkit_fact *place, int64_t from) {
    for (int64_t before = -1; before != from;) {
        before = from;
        TESTKIT_FACTS_EACH (f, evidence)
            if (f->value <= from && from <= f->number && f->number < INT64_MAX &&
                cnk_testkit_proof_is_refusal_at(f, place))
                from = f->number + 1;
    }
    return from;
}

static const testkit_fact *find_at(const testkit_facts *evidence, testkit_fact_kind kind, const testkit_fact *place) {
    return cnk_testkit_facts_find(
        evidence,
        &(testkit_fact){.kind = kind, .group = place->group, .topic = place->topic, .partition = place->partition});
}

int64_t cnk_testkit_proof_first_offset(const testkit_facts *evidence, const testkit_fact *place, int64_t start) {
    const testkit_fact *before = find_at(evidence, TESTKIT_BEFORE, place);
    return before && before->value > start ? before->value : start;
}

bool cnk_testkit_proof_transacts(const testkit_facts *evidence, cnk_text group) {
    return find_at(evidence, TESTKIT_TRANSACTS, &(testkit_fact){.group = group}) != NULL;
}

static bool is_refusal(const trial *t, const testkit_fact *f) {
    return f->kind == TESTKIT_REFUSED && cnk_text_equal(f->group, t->group->id);
}

static testkit_fact place_of(const trial *t, const testkit_partition *p) {
    return (testkit_fact){.group = t->group->id, .topic = p->topic, .partition = p->number};
}

static bool has_advanced(const trial *t, const testkit_partition *p) {
    const testkit_fact place = place_of(t, p);
    return p->committed > cnk_testkit_proof_first_offset(t->evidence, &place, p->start);
}

/* A group that ended before chaos is no part of the test. */
static bool takes_part(const trial *t, int64_t chaos_ns) {
    const testkit_group *g = t->group;
    bool is_active = g->has_reader;

    for (size_t i = 0; i < g->partition_count; i++) is_active |= has_advanced(t, &g->partitions[i]);
    TESTKIT_FACTS_EACH (f, t->evidence) is_active |= is_refusal(t, f);
    TESTKIT_FACTS_EACH (f, &t->survey->facts)
        is_active |= f->kind == TESTKIT_CLIENT && f->last_ns > chaos_ns && cnk_text_equal(f->group, g->id);
    return is_active && g->partition_count > 0;
}

/* Another member may have got the partition. */
static bool is_refetched(const trial *t, const testkit_fact *refusal) {
    testkit_fact fetch = *refusal;
    fetch.kind = TESTKIT_REFETCHED;
    if (cnk_testkit_facts_find(t->evidence, &fetch)) return true;

    TESTKIT_FACTS_EACH (f, &t->survey->facts) {
        fetch.client_id = f->client_id;
        if (f->kind == TESTKIT_CLIENT && cnk_text_equal(f->group, refusal->group) &&
            cnk_testkit_facts_find(t->evidence, &fetch))
            return true;
    }
    return false;
}

static void check_refusal(const trial *t, const testkit_partition *p, const testkit_fact *refusal, bool is_first) {
    /* Without an eviction, an application may repeat its aborted transaction from memory. */
    const bool needs_fetch =
        t->group->type != CNK_GROUP_SHARE && (is_first || !cnk_testkit_proof_transacts(t->evidence, t->group->id));
    const char *missing = NULL;

    if (needs_fetch && !is_refetched(t, refusal))
        missing = "fetched it again. Keep its consumer polling, and give it auto.offset.reset=earliest";
    else if (p->committed <= refusal->number && p->lag > 0) /* the range may hold only markers */
        missing = "committed it again. Keep its consumer polling, and wait until the group is drained";

    if (missing)
        cnk_putf(t->to,
                 "chaos has refused the commit of offset %" PRId64 " in %.*s-%d, and the group '%.*s' has not %s",
                 refusal->number, TEXT(p->topic), (int)p->number, TEXT(t->group->id), missing);
}

/* A share group acknowledges no marker, so its refusals leave gaps that mean nothing. */
static void check_coverage(const trial *t, const testkit_partition *p) {
    const testkit_fact place = place_of(t, p), *spared = find_at(t->evidence, TESTKIT_SPARED, &place);
    const bool is_share = t->group->type == CNK_GROUP_SHARE;
    if (is_share && !spared) return;

    const int64_t from = spared ? spared->value : cnk_testkit_proof_first_offset(t->evidence, &place, p->start);
    const int64_t first = cnk_testkit_proof_first_unrefused(t->evidence, &place, from);
    int64_t end = p->committed;
    if (first >= end) return;

    TESTKIT_FACTS_EACH (f, t->evidence)
        if (cnk_testkit_proof_is_refusal_at(f, &place) && f->value > first && f->value < end) end = f->value;

    cnk_putf(t->to, "the offsets %" PRId64 " to %" PRId64 " of %.*s-%d never came again to the group '%.*s'. ", first,
             end - 1, TEXT(p->topic), (int)p->number, TEXT(t->group->id));
    if (is_share || cnk_testkit_proof_transacts(t->evidence, t->group->id))
        cnk_putf(t->to,
                 "Chaos refuses no commit that a rule hits, and %d in all. Send fewer records, "
                 "or commit more at once",
                 TESTKIT_REFUSALS_MAX);
    else
        cnk_put(t->to, "Chaos repeats them when the group commits the partition's last record. Send one more record "
                       "there, and wait until the group is drained");
}

static void check_partition(const trial *t, const testkit_partition *p) {
    bool is_refused = false; /* in any partition of its topic */

    TESTKIT_FACTS_EACH (f, t->evidence) {
        if (!is_refusal(t, f) || !cnk_text_equal(f->topic, p->topic)) continue;

        if (f->partition == p->number && t->to->len == 0) check_refusal(t, p, f, !is_refused);
        is_refused = true;
    }
    if (is_refused && t->to->len == 0) check_coverage(t, p);
    if (is_refused) return;

    if (has_advanced(t, p))
        cnk_putf(t->to,
                 "the group '%.*s' has committed records of %.*s that chaos could not deliver again. Let its consumer "
                 "subscribe over Kafka's protocol, and let no rule hit its commits. Or use fault and restart it",
                 TEXT(t->group->id), TEXT(p->topic));
    else if (p->lag > 0)
        cnk_putf(
            t->to,
            "the group '%.*s' has committed no record of %.*s under chaos, so none came again. Wait until the group "
            "is drained",
            TEXT(t->group->id), TEXT(p->topic));
}

void cnk_testkit_proof_write_missing(const testkit_survey *survey, const testkit_facts *evidence, int64_t chaos_ns,
                                     cnk_text output, cnk_writer *to) {
    const testkit_group *reader = NULL;
    bool has_redelivered = false;

    for (size_t n = 0; n < survey->count; n++) {
        const trial t = {survey, evidence, &survey->groups[n], to};
        if (!takes_part(&t, chaos_ns)) continue;

        reader = t.group;
        for (size_t i = 0; i < reader->partition_count && to->len == 0; i++)
            check_partition(&t, &reader->partitions[i]);
    }

    TESTKIT_FACTS_EACH (f, evidence) has_redelivered |= f->kind == TESTKIT_REFUSED;
    if (reader && !has_redelivered && to->len == 0)
        cnk_putf(to,
                 "the group '%.*s' has got no record under chaos, so none came again. Send it one. To test only a "
                 "producer, use fault",
                 TEXT(reader->id));

    /* Without a group, only a consumer that assigns its partitions can have read the input. */
    TESTKIT_FACTS_EACH (f, &survey->facts)
        if (output.p && !has_redelivered && to->len == 0 && f->kind == TESTKIT_DELIVERED && f->last_ns > chaos_ns &&
            !cnk_text_equal(f->topic, output))
            cnk_putf(to,
                     "a consumer outside any group has read %.*s, and chaos cannot deliver its records again. Let it "
                     "subscribe, or use fault and restart it. If it is the test's own, read over HTTP instead",
                     TEXT(f->topic));

    if (output.p && to->len == 0 &&
        !cnk_testkit_facts_find(evidence, &(testkit_fact){.kind = TESTKIT_WRITTEN, .topic = output}))
        cnk_putf(to,
                 "no Kafka client has written to %.*s under chaos. Check that the application runs, and that this is "
                 "its output. If it writes over HTTP or the C API, leave 'topic' out",
                 TEXT(output));
}

/* ---- the time that output takes ------------------------------------------------------------------------------------- */

typedef struct span {
    int64_t first_ns, last_ns; /* 0: nothing has happened */
} span;

static bool is_input(const testkit_facts *evidence, cnk_text topic) {
    TESTKIT_FACTS_EACH (f, evidence)
        if (f->kind == TESTKIT_REFUSED && cnk_text_equal(f->topic, topic)) return true;
    return false;
}

bool cnk_testkit_proof_is_output(const testkit_facts *evidence, cnk_text topic) {
    return cnk_testkit_facts_find(evidence, &(testkit_fact){.kind = TESTKIT_WRITTEN, .topic = topic}) &&
           !is_input(evidence, topic);
}

/* Of the deliveries of input between the two times. */
static span deliveries(const testkit_facts *facts, const testkit_facts *evidence, int64_t from_ns, int64_t to_ns) {
    span found = {0};

    TESTKIT_FACTS_EACH (f, facts) {
        if (f->kind != TESTKIT_DELIVERED || f->last_ns < from_ns || f->first_ns > to_ns ||
            !is_input(evidence, f->topic))
            continue;

        const int64_t last_ns = f->last_ns <= to_ns ? f->last_ns : f->first_ns;
        if (!found.first_ns || f->first_ns < found.first_ns) found.first_ns = f->first_ns;
        if (last_ns > found.last_ns) found.last_ns = last_ns;
    }
    return found;
}

/* A write follows from the latest delivery before it, or from an earlier one. The first write may even follow a redelivery, as
 * when the producer lingers, so it counts from the first delivery. */
int64_t cnk_testkit_proof_output_due_ns(const testkit_facts *facts, const testkit_facts *evidence, int64_t chaos_ns,
                                        cnk_text output) {
    const span all = deliveries(facts, evidence, chaos_ns, INT64_MAX);
    int64_t first_write_ns = INT64_MAX, longest_ns = 0;

    TESTKIT_FACTS_EACH (f, facts) {
        if (f->kind != TESTKIT_WRITTEN || !all.first_ns || f->last_ns < chaos_ns) continue;
        if (output.p ? !cnk_text_equal(f->topic, output) : is_input(evidence, f->topic)) continue;

        const int64_t cause_ns = deliveries(facts, evidence, chaos_ns, f->first_ns).last_ns;
        if (cause_ns && f->last_ns - cause_ns > longest_ns) longest_ns = f->last_ns - cause_ns;
        if (f->first_ns < first_write_ns) first_write_ns = f->first_ns;
    }
    if (first_write_ns == INT64_MAX) return 0;

    if (first_write_ns - all.first_ns > longest_ns) longest_ns = first_write_ns - all.first_ns;
    return all.last_ns + longest_ns + longest_ns / 2 + (int64_t)(MARGIN_MS * TESTKIT_MS_NS);
}
