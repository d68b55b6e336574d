/* Keeps the index through a change of leader, where no object store has it.
 *
 * The standby is the first of a partition's replicas that is up and does not lead. Once a minute it copies the leader's settled splits.
 * Any replica may win an election, so a new leader copies from all others before it indexes.
 *
 * A round goes through each source's splits, the newest first. One work copies one split:
 *
 *     ask for offers ─► choose ─► ask for a piece ─► write it ─► … ─► check the directory ─► found: a turn compares it with the log
 *
 * A copy is a file like any other (files.c): searches check its pages as they read them. Owner: shard 0's thread; jobs write. */
#include "search/indexer/copy_receive.h"

#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"
#include "replication/meta/roles.h"
#include "search/indexer/budget.h"
#include "search/indexer/copy_wire.h"
#include "search/indexer/coverage.h"
#include "search/indexer/erase.h"
#include "search/indexer/files.h"
#include "search/indexer/gaps.h"
#include "search/indexer/jobs.h"
#include "search/indexer/merge_policy.h"
#include "search/indexer/work.h"

#define TICK_NS UINT64_C(100000000) /* while an answer is missing: is it lost, or does the node stop? */

typedef struct index_copy {
    index_work work;
    int32_t node;
    copy_question question;
    int64_t below; /* the source's newer splits have been seen; 0: all have */
    cnk_cluster_call call;
    chronik_timer *timer; /* while a question is open */
    chronik_file *file;
    char *piece; /* that is still to be written */
} index_copy;

static void ask(index_copy *c);

/* ---- the file ----------------------------------------------------------------------------------------------------------- */

static int64_t publish_step(chronik_job *job) {
    index_copy *c = CNK_CONTAINER(job, index_copy, work.job);
    index_work *work = &c->work;
    index_reader reader = {0};
    work->error = cnk_indexer_publish(work->index, work->split, c->file, work->error);
    if (!work->error)
        work->error = cnk_indexer_blame(work->split, cnk_indexer_reader_open(work->index, work->split, &reader));
    cnk_indexer_reader_close(&reader);
    return CHRONIK_JOB_DONE;
}

static void finish(index_copy *c, int error) {
    c->work.error = error;
    if (c->file)
        cnk_indexer_work_job(&c->work, CHRONIK_LANE_COMPUTE, publish_step, cnk_indexer_work_end);
    else
        cnk_indexer_work_end(&c->work);
}

static int64_t write_step(chronik_job *job) {
    index_copy *c = CNK_CONTAINER(job, index_copy, work.job);
    index_work *work = &c->work;
    const cnk_text piece = {c->piece, cnk_indexer_piece_bytes(&c->question)};
    if (!c->piece) return CHRONIK_JOB_DONE; /* the pause is over */
    if (!c->file) work->error = cnk_indexer_create(work->index, work->number, &c->file);
    if (!work->error) work->error = cnk_indexer_append(work->index, c->file, work->split, piece, false);
    cnk_free(c->piece);
    c->piece = NULL;
    return work->index->pause_ns;
}

static void written(index_work *work) {
    index_copy *c = CNK_CONTAINER(work, index_copy, work);
    c->question.at = work->split->bytes;
    if (work->error || c->question.at == c->question.offer.bytes)
        finish(c, work->error);
    else
        ask(c);
}

static int take_piece(index_copy *c, cnk_reader answer) {
    if (cnk_reader_left(&answer) != cnk_indexer_piece_bytes(&c->question)) return CHRONIK_EPROTO;
    c->piece = cnk_memdup(answer.p, cnk_reader_left(&answer));
    if (!c->piece) return CHRONIK_ENOMEM;
    cnk_indexer_work_job(&c->work, CHRONIK_LANE_COMPUTE, write_step, written);
    return 0;
}

/* ---- offers ------------------------------------------------------------------------------------------------------------- */

/* Does it cover more than the splits that it would replace? */
static bool covers_more(const index_view *view, cnk_offsets offsets) {
    int64_t gain = offsets.to - offsets.from;
    for (size_t i = cnk_indexer_before(view, offsets.to); i-- > 0 && view->at[i]->place.offsets.to > offsets.from;)
        if (!view->at[i]->outdated) gain -= view->at[i]->place.offsets.to - view->at[i]->place.offsets.from;
    return gain > 0;
}

/* A split with deleted records is left out, so that their words do not spread. The standby takes one if it lacks an eighth of it. */
static bool is_wanted(const cnk_indexer *x, const index_part *part, const index_split *offer) {
    const cnk_offsets offsets = offer->place.offsets;
    if (offsets.from < part->records.from || offsets.to > part->records.to) return false;
    if (offer->bytes > cnk_indexer_budget_file_max(x) || cnk_indexer_is_claimed(part, offsets)) return false;
    if (part->leads) return covers_more(part->view, offsets) && cnk_indexer_budget_has_room(x);
    return cnk_indexer_uncovered(part->view, offsets) >= (uint64_t)(offsets.to - offsets.from) / 8 + 1 &&
           offer->place.text >= cnk_indexer_ripe_bytes() &&
           cnk_indexer_is_settled(&offer->place, cnk_indexer_wall_ms(x)) &&
           cnk_indexer_budget_has_spare(x, offer->bytes);
}

static int accept_offer(index_copy *c) {
    const index_split *offer = &c->question.offer;
    index_work *work = &c->work;
    work->split = cnk_malloc(sizeof *work->split);
    if (!work->split) return CHRONIK_ENOMEM;
    *work->split = (index_split){.copied = true, .number = work->number, .tail = offer->tail, .place = offer->place};
    work->offsets = offer->place.offsets;
    work->index->disk.promised += offer->bytes;
    c->question.type = COPY_READ;
    c->question.at = 0;
    ask(c);
    return 0;
}

static int take_offers(index_copy *c, cnk_reader answer) {
    index_split *offer = &c->question.offer;
    size_t count = 0;
    for (; cnk_reader_left(&answer) > 0; count++) {
        if (!cnk_indexer_offer_read(&answer, &c->question.key, offer) || offer->place.offsets.from >= c->below)
            return CHRONIK_EPROTO;
        c->below = offer->place.offsets.from;
        if (cnk_indexer_erase_rejects(c->work.index, c->work.part, offer)) continue;
        if (is_wanted(c->work.index, c->work.part, offer)) return accept_offer(c);
    }
    if (count < COPY_OFFERS_MAX) c->below = 0;
    finish(c, 0);
    return 0;
}

/* ---- questions ---------------------------------------------------------------------------------------------------------- */

static void on_answer(cnk_cluster_call *call, int code, cnk_reader answer) {
    index_copy *c = CNK_CONTAINER(call, index_copy, call);
    const chronik_loop *loop = cnk_indexer_loop(c->work.index);
    if (c->timer) loop->ops->timer_free(loop->self, c->timer);
    c->timer = NULL;
    if (!code) code = c->question.type == COPY_LIST ? take_offers(c, answer) : take_piece(c, answer);
    if (code) finish(c, code);
}

static void tick_later(const index_copy *c) {
    const chronik_loop *loop = cnk_indexer_loop(c->work.index);
    loop->ops->timer_set(loop->self, c->timer, cnk_indexer_now_ns(c->work.index) + TICK_NS);
}

static void on_tick(void *arg) {
    index_copy *c = arg;
    if (!cnk_cluster_answer_is_lost(&c->call) && !atomic_load(&c->work.index->stopped)) {
        tick_later(c);
        return;
    }
    cnk_list_remove(&c->call.node);
    on_answer(&c->call, CHRONIK_ETIMEDOUT, (cnk_reader){0});
}

static void ask(index_copy *c) {
    const chronik_loop *loop = cnk_indexer_loop(c->work.index);
    uint8_t bytes[sizeof c->question];
    cnk_writer w;
    cnk_writer_fixed(&w, bytes, sizeof bytes);
    cnk_indexer_question_write(&c->question, &w);
    c->call.done = on_answer;
    int rc = loop->ops->timer_new(loop->self, on_tick, c, &c->timer);
    if (!rc) rc = cnk_broker_ask_search(c->work.index->rt->broker, c->node, &w, &c->call);
    if (rc)
        on_answer(&c->call, rc, (cnk_reader){0});
    else
        tick_later(c);
}

/* ---- rounds ------------------------------------------------------------------------------------------------------------- */

/* After the loss of one split the source's older ones are tried. Any other failure passes on to the next source. */
static void apply(index_work *work) {
    index_copy *c = CNK_CONTAINER(work, index_copy, work);
    cnk_indexer *x = work->index;
    index_part *part = work->part;
    const bool lost = work->split && (work->error == CHRONIK_ENOTFOUND || work->error == CHRONIK_ECORRUPT);
    const bool has_more = c->below > 0 && (!work->error || lost);
    if (part->copy.below > 0) { /* else the leader has changed meanwhile */
        part->copy.below = has_more ? c->below : INT64_MAX;
        part->copy.source += !has_more;
    }
    if (work->split) {
        x->disk.promised -= c->question.offer.bytes;
        cnk_counter_add(&x->copied_bytes, work->split->bytes);
        if (atomic_load(&work->split->damaged)) cnk_indexer_copy_put_off(x, part);
        cnk_list_push_back(work->error ? &x->dead : &part->found, &work->split->link);
    }
    part->copy.running = false;
    if (!cnk_list_linked(&part->link)) cnk_list_push_back(&x->due, &part->link);
    cnk_free(c);
}

static bool is_up(const cnk_indexer *x, int32_t node) {
    return strcmp(cnk_broker_node_state(x->rt->broker, node), "down") != 0;
}

static bool is_standby(const cnk_indexer *x, const index_part *part, const cnk_meta_partition *p) {
    for (size_t i = 0; i < p->replica_count; i++) {
        if (p->replicas[i] == x->rt->identity.node_id) return true;
        if (p->replicas[i] != part->leader.id && is_up(x, p->replicas[i])) break;
    }
    return false;
}

/* The node to ask; -1: the round is over. */
static int32_t next_source(const cnk_indexer *x, index_part *part) {
    const cnk_meta_topic *topic = cnk_indexer_topic(x, &part->key);
    if (!topic || x->crowded || cnk_indexer_uncovered(part->view, part->records) == 0) return -1;
    const cnk_meta_partition *p = &topic->partitions[part->key.partition];
    if (!part->leads && !is_standby(x, part, p)) return -1;
    const cnk_voter *query = cnk_meta_query_node(cnk_shard_image(x->rt->shards[0].broker), topic, part->key.partition);
    const size_t sources = (size_t)p->replica_count + (query != NULL);
    for (; part->copy.source < sources; part->copy.source++, part->copy.below = INT64_MAX) {
        const int32_t node =
            query && part->copy.source == p->replica_count ? query->node : p->replicas[part->copy.source];
        if (node != x->rt->identity.node_id && (part->leads || node == part->leader.id) && is_up(x, node)) return node;
    }
    return -1;
}

/* A leader has one round; a follower has one at each visit. */
static void round_begin(const cnk_indexer *x, index_part *part) {
    part->copy.due_ns = part->leads ? UINT64_MAX : cnk_indexer_now_ns(x) + cnk_indexer_visit_ms() / 2 * 1000000u;
    part->copy.source = 0;
    part->copy.below = INT64_MAX;
}

bool cnk_indexer_copy(cnk_indexer *x) {
    index_part *part = x->now;
    if (x->rt->peer_count == 0 || x->stored_end >= 0 || part->compacted || part->retired) return false;
    if (part->copy.running) {
        cnk_indexer_part_end(x, false);
        return true;
    }
    if (part->copy.below == 0 && cnk_indexer_now_ns(x) >= part->copy.due_ns) round_begin(x, part);
    const int32_t node = part->copy.below > 0 ? next_source(x, part) : -1;
    index_copy *c = node >= 0 ? cnk_calloc(1, sizeof *c) : NULL;
    if (!c) {
        part->copy.below = 0;
        return false;
    }
    c->node = node;
    c->below = part->copy.below;
    c->question = (copy_question){.type = COPY_LIST, .key = part->key, .at = (uint64_t)c->below};
    part->copy.running = true;
    cnk_indexer_work_begin(x, &c->work, (cnk_offsets){0, 0}, apply);
    ask(c);
    return true;
}

void cnk_indexer_copy_reset(index_part *part) {
    part->copy.due_ns = 0;
    part->copy.below = 0;
}

void cnk_indexer_copy_put_off(const cnk_indexer *x, index_part *part) {
    if (!part->leads) part->copy.due_ns = cnk_indexer_now_ns(x) + cnk_indexer_visit_ms() * INDEX_AGE_VISITS * 1000000u;
}
