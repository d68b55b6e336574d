/* See proof.h. A group has proved a topic when chaos has refused one of its commits there, it has fetched these records again,
 * and it has committed them. A share group can finish a record only after a delivery, so its commit proves the fetch. */
#include "testkit/controls/proof.h"

#include <inttypes.h>

#include "platform/base/put.h"

#define TEXT(text) (int)(text).len, (text).p

typedef struct trial {
    const testkit_survey *survey;
    const testkit_facts *evidence;
    const testkit_group *group;
    cnk_writer *to;
} trial;

static bool is_refusal(const trial *t, const testkit_fact *f) {
    return f->kind == TESTKIT_REFUSED && cnk_text_equal(f->group, t->group->id);
}

static bool has_advanced(const trial *t, const testkit_partition *p) {
    const testkit_fact *before = cnk_testkit_facts_find(
        t->evidence,
        &(testkit_fact){.kind = TESTKIT_BEFORE, .group = t->group->id, .topic = p->topic, .partition = p->number});
    return p->committed > p->start && (!before || p->committed > before->value);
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

static void check_refusal(const trial *t, const testkit_partition *p, const testkit_fact *refusal) {
    const char *missing = NULL;

    if (t->group->type != CNK_GROUP_SHARE && !is_refetched(t, refusal))
        missing = "fetched it again. Keep its consumer polling, and give it auto.offset.reset=earliest";
    else if (p->committed <= refusal->number)
        missing = "committed it again. Keep its consumer polling, and wait until the group is drained";

    if (missing)
        cnk_putf(t->to,
                 "chaos has refused the commit of offset %" PRId64 " in %.*s-%d, and the group '%.*s' has not %s",
                 refusal->number, TEXT(p->topic), (int)p->number, TEXT(t->group->id), missing);
}

static void check_partition(const trial *t, const testkit_partition *p) {
    bool is_refused = false; /* in any partition of its topic */

    TESTKIT_FACTS_EACH (f, t->evidence) {
        if (!is_refusal(t, f) || !cnk_text_equal(f->topic, p->topic)) continue;

        is_refused = true;
        if (f->partition == p->number && t->to->len == 0) check_refusal(t, p, f);
    }
    if (is_refused) return;

    if (has_advanced(t, p))
        cnk_putf(t->to,
                 "the group '%.*s' has committed records of %.*s that chaos could not deliver again. Let its consumer "
                 "subscribe over Kafka's protocol, or use fault and restart it",
                 TEXT(t->group->id), TEXT(p->topic));
    else if (p->lag > 0)
        cnk_putf(
            t->to,
            "the group '%.*s' has committed no record of %.*s under chaos, so none came again. Wait until the group "
            "is drained",
            TEXT(t->group->id), TEXT(p->topic));
}

void cnk_testkit_proof_write_missing(const testkit_survey *survey, const testkit_facts *evidence, int64_t chaos_ns,
                                     cnk_writer *to) {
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
}
