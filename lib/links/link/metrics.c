/* The metrics and problems of the partitions that this node leads, summed for each link. Gauges are as old as the last tick.
 *
 * Owner: shard 0, which reads the other shards' atomics. */
#include <stdio.h>

#include "links/link/commands.h"
#include "links/link/frame.h"
#include "platform/base/prometheus.h"
#include "platform/base/put.h"
#include "platform/problem/list.h"

enum { LAG = CNK_LINK_COUNTS, BACKLOG, NOTES, LATE, FAMILIES };

static const struct {
    const char *name, *type, *help;
} families[FAMILIES] = {
    {"chronik_link_records_total", "counter", "Records that the link has copied or forwarded."},
    {"chronik_link_bytes_total", "counter", "Bytes of these records."},
    {"chronik_link_lost_records_total", "counter", "Offsets that the link has skipped or dropped."},
    {"chronik_link_resent_records_total", "counter",
     "Records that were sent again, and that the target may have twice."},
    {"chronik_link_lag_records", "gauge", "Offsets that are still to be copied or forwarded, as far as is known."},
    {"chronik_link_backlog_bytes", "gauge", "Bytes that wait to be forwarded."},
    {"chronik_link_problems", "gauge", "Problems of the whole link, of topics or of groups. Its status lists them."},
    {"chronik_link_late_records", "gauge", "Records that the source has got since its topics were promoted."},
};

static uint64_t value_of(const cnk_links *links, size_t link, size_t family) {
    const link_duty *duties = links->shared[link]->duties;
    uint64_t sum = 0;
    if (family == LATE) return (uint64_t)duties[LINK_PROMOTION].duty.late_records;
    if (family == NOTES && links->shared[link]->ignored[0]) sum++;
    for (size_t i = 0; family == NOTES && i < LINK_DUTIES; i++) sum += duties[i].by_subject.count;
    for (size_t i = 0; family < NOTES && i < links->shard_count; i++) {
        link_local *local = &links->shards[i].locals[link];
        sum += family < LAG ? cnk_counter_get(&local->counts[family])
                            : atomic_load(family == LAG ? &local->lag : &local->backlog_bytes);
    }
    return sum;
}

static uint64_t partitions_in(const cnk_links *links, size_t link, cnk_link_state state) {
    uint64_t sum = 0;
    for (size_t i = 0; i < links->shard_count; i++)
        sum += atomic_load(&links->shards[i].locals[link].partitions[state]);
    return sum;
}

/* Partitions whose link the node's options lack have the label link="". */
static void put_states(const cnk_links *links, size_t link, cnk_writer *to) {
    for (cnk_link_state state = CNK_LINK_STARTING; state < CNK_LINK_STATES; state++) {
        const uint64_t sum = partitions_in(links, link, state);
        if (link < links->count || sum > 0)
            cnk_putf(to, "chronik_link_partitions{link=\"%s\",state=\"%s\"} %llu\n",
                     links->shards[0].locals[link].link.name, cnk_link_state_name(state), (unsigned long long)sum);
    }
}

void cnk_links_metrics_put(const cnk_links *links, cnk_writer *to) {
    cnk_prometheus_head(to, "chronik_link_partitions", "gauge", "Linked partitions that this node leads, by state.");
    for (size_t i = 0; links && i <= links->count; i++) put_states(links, i, to);
    for (size_t f = 0; f < FAMILIES; f++) {
        cnk_prometheus_head(to, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; links && i < links->count; i++) {
            cnk_prometheus_series(to, families[f].name, "link", links->shared[i]->name, strlen(links->shared[i]->name));
            cnk_prometheus_value(to, value_of(links, i, f));
        }
    }
}

/* It names a missing permission, and no topic or group. */
static const char *note_on_groups(const cnk_links *links, size_t link) {
    const link_duty *d = &links->shared[link]->duties[LINK_PROMOTION];
    const link_note *note = d->ops ? cnk_map_get_bytes(&d->by_subject, "groups", strlen("groups")) : NULL;
    return note ? note->text : "";
}

void cnk_links_survey(const cnk_links *links, cnk_problems *problems) {
    for (size_t i = 0; links && i <= links->count; i++) {
        const char *name = i < links->count ? links->shared[i]->name : "(unconfigured)";
        uint64_t notes = i < links->count ? value_of(links, i, NOTES) : 0;

        for (cnk_link_state state = CNK_LINK_DENIED; state < CNK_LINK_STATES; state++) {
            if (partitions_in(links, i, state) == 0) continue;
            notes = 0; /* most are effects of the stop, whose remedy shows them all */
            cnk_problem_raise(problems, CNK_PROBLEM_LINK_STOPPED, name, "partitions of the link %s have stopped: %s",
                              name, cnk_link_state_name(state));
        }

        if (partitions_in(links, i, CNK_LINK_PAUSED) > 0)
            cnk_problem_raise(problems, CNK_PROBLEM_LINK_WAITING, name, "the link %s is paused", name);
        else if (i < links->count && partitions_in(links, i, CNK_LINK_WAITING) + notes > 0)
            cnk_problem_raise(problems, CNK_PROBLEM_LINK_WAITING, name, "the link %s cannot do all its work%s%s", name,
                              note_on_groups(links, i)[0] ? ". " : "", note_on_groups(links, i));

        const size_t differences = i < links->count ? links->shared[i]->duties[LINK_PROMOTION].duty.differences : 0;
        if (differences == 0 || !links->shared[i]->duties[LINK_PROMOTION].duty.risks[0]) continue;

        char subject[CNK_LINK_NAME_MAX + sizeof " (differences)"];
        snprintf(subject, sizeof subject, "%s (differences)", name);
        cnk_problem_raise(problems, CNK_PROBLEM_LINK_WAITING, subject,
                          "the link %s has differences from its source: %zu. A failover would %s", name, differences,
                          links->shared[i]->duties[LINK_PROMOTION].duty.risks);
    }
}
