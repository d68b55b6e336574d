/* Waits until all nodes have cleaned their disks and made their backups. Until then a backup may need a deleted segment, and a replica
 * or a split may be copied from a node that still has deleted records. */
#include "broker/erase/round.h"

enum { ASK, ANSWERED, CHECKED };

static void answered(void *arg) { ((cnk_eraser *)arg)->busy = false; }

/* A copy that has arrived since the replicas were collected may have brought deleted records along. */
static void find_arrivals(cnk_tour *tour, cnk_shard *shard) {
    erase_run *r = &CNK_CONTAINER(tour, cnk_eraser, tour)->run;
    size_t it = 0;
    for (const cnk_partition *p; !shard->stopping && (p = cnk_map_next(&shard->partitions, &it));) {
        const cnk_meta_topic *topic = cnk_meta_topic_by_id(r->image, &p->topic_id);
        const erase_log *log = cnk_map_get(&r->log_of, p->stream);
        const cnk_wal_stream *stream = p->replica ? cnk_replica_stream(p->replica) : NULL;
        if (!topic || !topic->online || p->number >= topic->partition_count || (log && log->state != LOG_TRIMMED))
            continue;
        r->replicas.unsettled += !log || !stream || cnk_wal_stream_state(stream)->id != log->name;
    }
}

/* Returns true once nobody is waited for any more. */
static bool judge(cnk_eraser *e) {
    erase_run *r = &e->run;
    const erase_report *const end = r->round->reports + r->round->count;
    size_t behind = 0, absent = 0;
    r->all_backed_up = true;
    for (const erase_report *report = r->round->reports; report < end; report++) {
        absent += report->absence != NULL;
        behind += !report->absence && report->step < ERASE_NODES;
        r->all_backed_up &= !report->absence && report->backed_up;
    }
    if (behind > 0) r->progress_ns = 0;
    if (behind + absent > 0 && cnk_erase_wait(e, behind + absent, "other nodes") < ERASE_SHORT_PATIENCE_MS)
        return false;
    for (const erase_report *report = r->round->reports; report < end; report++)
        if (report->absence) cnk_erase_remain(e, report->node, "node", "%s", report->absence);
    return true;
}

bool cnk_erase_nodes_step(cnk_eraser *e) {
    erase_run *r = &e->run;
    if (r->stage == CHECKED) {
        if (r->replicas.unsettled > 0)
            cnk_erase_remain(
                e, cnk_erase_node(e), "replica",
                "Replicas were copied to the node meanwhile (%zu), perhaps with deleted records. Erase again.",
                r->replicas.unsettled);
        return true;
    }
    if (r->stage == ANSWERED && judge(e)) return cnk_erase_tour(e, find_arrivals, CHECKED);
    cnk_erase_round_free(r->round);
    r->round = cnk_erase_round_begin(e, CNK_ERASE_JOIN, NULL, answered, e);
    r->stage = r->round ? ANSWERED : ASK;
    e->busy = r->round && !cnk_erase_round_is_over(r->round);
    return false;
}
