/* The turns of a forwarded partition's worker, and its commands. forward.h has the steps and the invariants.
 * Owner: the partition's shard. */
#include "links/link/forward.h"

#include <inttypes.h>
#include <stdio.h>

#include "links/link/frame.h"
#include "platform/base/assert.h"
#include "platform/base/backoff.h"
#include "platform/base/offset_gap.h"
#include "platform/codec/codec.h"
#include "storage/backup/backup.h"

#define NS_PER_MS UINT64_C(1000000)

enum {
    SENT_MAX = 5, /* chunks without a response */
    BUFFER_WAIT_MS = 20,
    PAUSE_MS = 10,
    PAUSE_MS_MAX = 2000,
    PAUSE_MS_MAX_AFTER_SENDING = 10000 /* each such try leaves aborted records at the target */
};

static void draw(const cnk_forward *f, void *bytes, size_t len) {
    f->link->io->entropy(f->link->io->entropy_self, bytes, len);
}

static cnk_forward_chunk *first_ready(const cnk_forward *f) {
    return cnk_list_empty(&f->ready) ? NULL : CNK_CONTAINER(f->ready.next, cnk_forward_chunk, node);
}

/* ---- beginning again ------------------------------------------------------------------------------------------------ */

/* Drops all work under way. A range in doubt stays. */
static void end_epoch(cnk_forward *f) {
    cnk_kclient_cancel(f->link->client, &f->call);
    cnk_forward_produce_cancel(f);
    cnk_forward_compare_cancel(f);
    cnk_forward_line_give(&f->link->line, &f->slot);
    cnk_forward_rewind(f);
    if (f->target_count) memset(f->targets, 0, (size_t)f->target_count * sizeof *f->targets);
    f->producer.valid = false;
    f->coordinator = -1;
    f->abandoned |= f->round.open && f->exactly_once;
    f->round = (cnk_forward_round){0};
    f->found_until_ns = f->rest_until_ns = 0;
    f->failed = f->line_failed = f->probed = f->has_sought_lost = f->has_found_move = false;
    f->repeats = 0;
    f->check = CNK_FORWARD_CHECK_END;
    f->search = (cnk_forward_search){0};
}

static void recover(cnk_forward *f) {
    const cnk_forward_round round = f->round;
    const uint64_t now = cnk_forward_now_ns(f);
    uint32_t jitter;
    if (f->line_failed && round.records) {
        const uint64_t took_ms = (now - round.began_ns) / NS_PER_MS;
        const bool timed_out = took_ms >= f->pace.timeout_ms;
        cnk_forward_pace_failed(&f->pace, round.plain_bytes, round.records, took_ms);
        if (timed_out) cnk_forward_line_timed_out(&f->link->line);
    }
    end_epoch(f);
    draw(f, &jitter, sizeof jitter);
    const uint64_t ms = cnk_backoff(PAUSE_MS, f->failures, round.records ? PAUSE_MS_MAX_AFTER_SENDING : PAUSE_MS_MAX);
    const uint64_t until_ns = f->failures ? now + (ms - jitter % (ms / 2)) * NS_PER_MS : 0;
    /* An open transaction holds up the target's consumers, so the pause comes after its abort. */
    *(round.open ? &f->next_round_ns : &f->rest_until_ns) = until_ns;
}

/* Also forgets all that the target has acknowledged or refused beyond the confirmed position. */
static void start_over(cnk_forward *f) {
    end_epoch(f);
    memset(&f->fit, 0, sizeof f->fit);
    f->target_count = 0;
    f->refused_count = 0;
    f->failures = f->tail_failures = f->doubt_searches = 0;
    f->next_round_ns = 0;
    f->stuck_end = f->narrow_from = 0;
    f->batch_bytes = CNK_FORWARD_CHUNK_BYTES;
    cnk_link_worker_set(f->worker, CNK_LINK_STARTING);
}

static void take_settings(cnk_forward *f) {
    const cnk_link_settings *s = &f->link->settings;
    start_over(f);
    if (!cnk_link_settings_target(s, f->worker->topic, f->to)) f->to[0] = 0;
    snprintf(f->edge, sizeof f->edge, "%s", s->edge);
    f->exactly_once = !s->at_least_once;
    f->by_key = !s->by_edge;
    f->skips = s->skips_errors;
    f->codec = CNK_CODEC_ZSTD;
    f->changed = false;
}

/* An id is given up only when its last transaction is ended and settled. */
static void renew_id(cnk_forward *f) {
    char id[CNK_FORWARD_ID_MAX];
    uint8_t entropy[16];
    cnk_uuid token;
    if (!f->exactly_once || f->state.doubt.end || (f->abandoned && !f->fenced)) return;
    const size_t len = (size_t)snprintf(id, sizeof id, "chronik.%s.", f->edge);
    if (!f->fenced && strncmp(id, f->state.id, len) == 0 && !strchr(f->state.id + len, '.')) return;
    draw(f, entropy, sizeof entropy);
    cnk_uuid_make(entropy, &token);
    cnk_uuid_format(&token, id + len);
    if (f->fenced)
        cnk_link_log(
            f->link, true,
            "another producer has used the transactional id %s, perhaps a copy of this node. This one takes %s",
            f->state.id, id);
    memcpy(f->state.id, id, len + CNK_UUID_TEXT_SIZE);
    f->store_by_ns = 0;
    f->fenced = f->abandoned = f->producer.valid = false;
    f->coordinator = -1;
}

/* ---- rounds --------------------------------------------------------------------------------------------------------- */

static void on_slot(cnk_forward_slot *slot) {
    cnk_forward *f = CNK_CONTAINER(slot, cnk_forward, slot);
    f->slot_until_ns = cnk_forward_now_ns(f) + 2 * NS_PER_MS * f->pace.timeout_ms;
    cnk_forward_wake(f);
}

static void expire_slot(cnk_forward *f) {
    if (f->slot_until_ns > cnk_forward_now_ns(f))
        cnk_forward_wake_at(f, f->slot_until_ns);
    else
        cnk_forward_line_give(&f->link->line, &f->slot);
}

static void read_ahead(cnk_forward *f) {
    if (f->reading || first_ready(f) || f->next >= f->goal || f->failed) return;
    if (f->next >= cnk_log_start(cnk_forward_log(f)) && cnk_forward_read(f)) return;
    cnk_forward_wake_at(f, cnk_forward_now_ns(f) + BUFFER_WAIT_MS * NS_PER_MS);
}

static bool is_full(const cnk_forward *f, const cnk_forward_chunk *next) {
    const uint64_t took_ms = (cnk_forward_now_ns(f) - f->round.began_ns) / NS_PER_MS;
    if (f->round.records == 0) return false;
    return f->changed || took_ms > f->pace.timeout_ms / 4 ||
           (next && f->round.plain_bytes + next->plain_bytes > f->pace.bytes);
}

static void continue_round(cnk_forward *f) {
    cnk_forward_round *round = &f->round;
    for (;;) {
        cnk_forward_chunk *chunk = first_ready(f);
        round->closing |= is_full(f, chunk);
        if (!chunk || round->closing || f->failed || f->sent_count == SENT_MAX) break;
        if (!cnk_forward_check_fit(f, chunk) || !cnk_forward_prepare(f, chunk)) break;
        CNK_ASSERT(chunk->from == round->end);
        cnk_forward_produce(f, chunk);
    }
    read_ahead(f);
    if (f->failed || f->sent_count) return;
    round->closing |= !f->reading && !first_ready(f);
    if (round->closing) cnk_forward_commit(f);
}

static void open_round(cnk_forward *f) {
    const cnk_link_receipt *last = &f->state.last;
    cnk_link_receipt *receipt = &f->round.receipt;
    f->round = (cnk_forward_round){.open = true, .began_ns = cnk_forward_now_ns(f), .end = f->state.confirmed};
    f->round_number++;
    if (!f->exactly_once) return;
    *receipt = (cnk_link_receipt){cnk_forward_state_token(&f->state), f->producer.id, f->producer.epoch, .offset = -1};
    draw(f, &receipt->nonce, sizeof receipt->nonce);
    /* A tombstone deletes the last key only in that key's partition. */
    const bool stays = !cnk_uuid_is_zero(&last->token) && last->partition < f->receipt_partitions;
    receipt->partition = stays ? last->partition : (int32_t)(receipt->nonce % (uint64_t)f->receipt_partitions);
}

/* The records before a refused one get a round of their own. With errors=stop, that record is then tried alone. */
static int64_t next_goal(const cnk_forward *f) {
    const int64_t from = f->state.confirmed;
    int64_t goal = cnk_log_last_stable(cnk_forward_log(f)), bound = goal;
    if (f->narrow_from > from && f->narrow_from < goal) goal = f->narrow_from;
    if (f->state.recovered_end > from && f->state.recovered_end < goal) goal = f->state.recovered_end;
    if (f->refused_count) bound = f->refused[f->refused_count - 1] + (f->skips || f->refused[0] == from);
    return bound < goal ? bound : goal;
}

static void begin_round(cnk_forward *f) {
    const uint64_t now = cnk_forward_now_ns(f), free_ns = now + (uint64_t)cnk_link_throttle(f->link, 0) * NS_PER_MS;
    if (cnk_forward_line_limit(&f->link->line, &f->slot, &f->pace.bytes)) cnk_forward_rewind(f);
    cnk_forward_chunk *chunk = first_ready(f);
    if (!f->reading && (!chunk || f->next < f->goal)) f->goal = next_goal(f);
    if (f->goal <= f->state.confirmed && !chunk) f->failures = 0;
    if (f->failures == 0) cnk_link_worker_set(f->worker, CNK_LINK_FORWARDING);
    if (free_ns > now || f->next_round_ns > now) {
        cnk_forward_wake_at(f, free_ns > f->next_round_ns ? free_ns : f->next_round_ns);
    } else if (!chunk) {
        read_ahead(f);
    } else if (chunk->records == 0) {
        cnk_forward_confirm(f, cnk_forward_range_to(f, chunk->to));
        cnk_forward_release(f, chunk);
    } else if (!cnk_forward_line_take(&f->link->line, &f->slot)) {
        return;
    } else if (now > f->found_until_ns) {
        cnk_forward_find_topics(f);
    } else if (chunk->records == 1 && cnk_forward_pace_extend(&f->pace, chunk->plain_bytes)) {
        f->producer.valid = false;
        cnk_forward_wake(f);
    } else if (cnk_forward_check_fit(f, chunk)) {
        open_round(f);
        continue_round(f);
    }
}

/* ---- turns ---------------------------------------------------------------------------------------------------------- */

static void step_between_rounds(cnk_forward *f) {
    const bool transacts = cnk_forward_transacts(f);
    renew_id(f);
    if (!f->state.annex.tail.end) f->check = CNK_FORWARD_CHECKED;
    if (f->check == CNK_FORWARD_CHECKED && cnk_forward_tail_is_stale(f)) {
        f->check = CNK_FORWARD_CHECK_END;
        f->found_until_ns = 0;
    }

    if (f->link->settings.paused) {
        cnk_link_worker_set(f->worker, CNK_LINK_PAUSED);
    } else if (!f->to[0]) {
        cnk_link_worker_say(f->worker, CNK_LINK_REFUSED, "the target topic's name is too long. Change the option `to`");
    } else if (!f->found_until_ns) {
        cnk_forward_find_topics(f);
    } else if (transacts && !f->producer.valid) {
        /* With a stored id, the next leader can abort this one's transaction. */
        if (cnk_forward_is_stored(f)) cnk_forward_begin_epoch(f);
    } else if (f->state.annex.diverged_end) {
        cnk_forward_examine_loss(f);
    } else if (f->check == CNK_FORWARD_CHECK_END) {
        cnk_forward_tail_check_end(f);
    } else if (f->check != CNK_FORWARD_CHECKED) {
        cnk_forward_check_receipt(f);
    } else if (f->state.doubt.end || (transacts && !f->may_read)) {
        cnk_forward_settle(f);
    } else if (cnk_forward_move_step(f) && cnk_forward_move_find_tail(f)) {
        begin_round(f);
    }
}

static void note_deleted(cnk_forward *f) {
    const int64_t start = cnk_log_start(cnk_forward_log(f));
    if (start <= f->state.confirmed || f->state.doubt.end || f->round.open || f->reading || first_ready(f)) return;
    cnk_forward_pass_deleted(f, start);
}

static void turn(void *arg) {
    cnk_forward *f = arg;
    f->wake_ns = UINT64_MAX;
    if (f->unreadable) return;
    if (f->failed && cnk_list_empty(&f->requests)) recover(f);
    if (f->changed && !f->round.open) take_settings(f);
    note_deleted(f);
    cnk_forward_log_deleted(f, false);
    if (f->slot.held) expire_slot(f);
    if (f->rest_until_ns > cnk_forward_now_ns(f))
        cnk_forward_wake_at(f, f->rest_until_ns);
    else if (!f->failed && !cnk_kclient_busy(&f->call) && !f->comparison)
        (f->round.open ? continue_round : step_between_rounds)(f);
    cnk_forward_store(f);

    if (f->state.annex.diverged_end) cnk_forward_say_diverged(f);
}

/* ---- the direction -------------------------------------------------------------------------------------------------- */

static void moved(cnk_link_worker *worker) { cnk_forward_wake(worker->own); }

static void changed(cnk_link_worker *worker) {
    cnk_forward *f = worker->own;
    cnk_link_partition_limit(worker->partition, f->link->settings.backlog_bytes, f->link->settings.drops);
    f->changed = true;
    cnk_forward_wake(f);
}

/* The term shows a recovery from a backup, on every replica. The lost node may have sent any part of the backup's backlog,
 * so all of it counts as resent. Its range in doubt counts only if this node sends it. The same holds for a copied
 * directory. */
static void note_recovery(cnk_forward *f, bool has_state) {
    const uint32_t recoveries = cnk_link_partition_recoveries(f->worker->partition);
    const uint64_t directory = f->link->links->options.directory;
    const bool copied = directory && f->state.annex.directory && directory != f->state.annex.directory;
    if (copied || (has_state && recoveries > f->state.recoveries)) {
        f->state.recovered_end = cnk_log_end(cnk_forward_log(f));
        f->state.doubt.records = 0;
    }
    f->state.recoveries = recoveries;
    f->state.annex.directory = directory;
}

/* Only an earlier worker of this leader can have left an uncommitted state. It is stored again before it is used. */
static void load_state(cnk_forward *f) {
    const cnk_log_link *stored = cnk_log_link_newest(cnk_forward_log(f));
    const bool has_state = stored && stored->forwards && stored->len;
    f->state.confirmed = has_state ? stored->confirmed : cnk_log_start(cnk_forward_log(f));
    const int rc = has_state ? cnk_forward_state_read(stored->confirmed, stored->bytes, stored->len, &f->state) : 0;
    f->unreadable = rc != 0;
    if (has_state && !f->state.annex.present) {
        cnk_forward_tail_forget(f);
        f->state.annex.written = UINT64_MAX;
    }
    f->state.annex.present = true;
    f->repaired_end = has_state ? cnk_log_end(cnk_forward_log(f)) : 0;

    note_recovery(f, has_state);
    if (rc)
        cnk_link_worker_say(f->worker, CNK_LINK_DAMAGED,
                            "the link's state in this partition is %s. 'chronik-ctl link reset' sets a position",
                            rc == CHRONIK_EUNSUPPORTED ? "of a later release" : "damaged");
}

static int start(cnk_link_worker *worker) {
    const chronik_loop *loop = worker->link->loop;
    cnk_forward *f = cnk_calloc(1, sizeof *f);
    if (!f || loop->ops->timer_new(loop->self, turn, f, &f->timer) != 0) {
        cnk_free(f);
        return CHRONIK_ENOMEM;
    }
    worker->own = f;
    f->worker = worker;
    f->link = worker->link;
    f->wake_ns = UINT64_MAX;
    f->lane = 1 + (uint32_t)(cnk_log_stream_id(cnk_forward_log(f)) % CNK_FORWARD_LANES);
    f->pace = cnk_forward_pace_first();
    cnk_forward_line_join(&f->link->line, &f->slot, on_slot);
    cnk_list_init(&f->ready);
    cnk_list_init(&f->requests);
    load_state(f);
    changed(worker);
    return 0;
}

static void stop(cnk_link_worker *worker) {
    cnk_forward *f = worker->own;
    cnk_forward_log_deleted(f, true);
    end_epoch(f);
    cnk_forward_abort(f);
    f->link->loop->ops->timer_free(f->link->loop->self, f->timer);
    cnk_free(f->targets);
    cnk_free(f->acknowledged);
    cnk_free(f->target_ends);
    cnk_free(f->refused);
    cnk_free(f);
    worker->own = NULL;
}

/* An idle worker learns here that its connection or its topic is gone, since each tick asks for its row. */
static bool awaits_check(cnk_forward *f) {
    if (f->check != CNK_FORWARD_CHECKED) return true;
    if (!f->round.open && !first_ready(f)) cnk_forward_watch_topic(f);
    if (!cnk_forward_tail_is_stale(f)) return false;

    cnk_forward_wake(f);
    return true;
}

/* The end has the uncommitted records too, since a producer may hear of a majority before this leader commits. */
static void describe(const cnk_link_worker *worker, cnk_link_row *row) {
    cnk_forward *f = worker->own;
    const cnk_log_link *stored = cnk_link_partition_state(worker->partition);
    const int64_t start = cnk_log_start(cnk_forward_log(f)), doubt_end = f->state.doubt.end;
    const int64_t behind_doubt = doubt_end && !f->round.open && start > doubt_end ? start - doubt_end : 0;
    row->position = stored && stored->confirmed < f->state.confirmed ? stored->confirmed : f->state.confirmed;
    row->end = cnk_log_end(cnk_forward_log(f));
    if (row->state == CNK_LINK_FORWARDING && (f->failed || awaits_check(f))) row->state = CNK_LINK_STARTING;
    if (row->state == CNK_LINK_DIVERGED) cnk_forward_tail_watch_lost(f);
    if (!row->reason[0] && row->state != CNK_LINK_STARTING) row->reason = cnk_forward_warnings(f);
    if (!worker->reason[0] && row->position == cnk_log_last_stable(cnk_forward_log(f)) &&
        row->position < cnk_log_high_watermark(cnk_forward_log(f)))
        row->reason = "the next records wait for the end of a transaction that is open here";
    row->unreported = f->state.unreported + behind_doubt;
    row->counts[CNK_LINK_LOST] = (uint64_t)(f->state.lost + behind_doubt);
    row->counts[CNK_LINK_RESENT] = (uint64_t)f->state.resent;
}

static int accept_cluster(cnk_forward *f, char *text) {
    start_over(f);
    cnk_forward_move_begin(f);
    snprintf(text, CNK_LINK_REASON_BYTES,
             "the other cluster gets the records that it lacks. Those that are deleted here count as lost");
    return 0;
}

/* Unless the loss is located, any record that a reset could send may be part of it. */
static void count_unlocated_loss(cnk_forward *f) {
    const int64_t end = f->state.annex.diverged_end, kept = cnk_forward_first_kept(f);
    if (!end || f->state.annex.located) return;

    const int64_t count = end > kept ? end - kept : 1;
    f->state.lost += count;
    f->state.unreported += count;
    cnk_link_worker_count(f->worker, CNK_LINK_LOST, (uint64_t)count);
}

static int accept_loss(cnk_forward *f, char *text) {
    const int64_t end = f->state.annex.diverged_end;
    start_over(f);
    count_unlocated_loss(f);
    if (end > f->state.confirmed && !f->state.doubt.end)
        cnk_forward_lose(f, end, "the target has lost them, and an administrator has skipped them");

    cnk_forward_converge(f);
    f->needs_tail = true;
    snprintf(text, CNK_LINK_REASON_BYTES, "the lost records before offset %" PRId64 " are left out", end);
    return 0;
}

static int skip(cnk_forward *f, char *text) {
    const int64_t from = f->state.confirmed, end = f->stuck_end;
    if (f->state.annex.diverged_end) return accept_loss(f, text);
    if (f->worker->state == CNK_LINK_GONE) return accept_cluster(f, text);
    if (end <= from || f->state.doubt.end) {
        snprintf(text, CNK_LINK_REASON_BYTES, "no record stops this partition");
        return CHRONIK_ENOTFOUND;
    }
    end_epoch(f);
    f->failures = 0;
    f->next_round_ns = 0;
    cnk_link_worker_set(f->worker, CNK_LINK_STARTING);
    cnk_forward_lose(f, end, "an administrator has skipped them");
    if (end == f->fit.expired_end) f->fit.skips_below = cnk_log_end(cnk_forward_log(f));
    snprintf(text, CNK_LINK_REASON_BYTES, "offsets %" PRId64 " to %" PRId64 " are left out%s", from, end - 1,
             end == f->fit.expired_end ? ", and so are the backlog's other expired records" : "");
    return 0;
}

/* The caller says where to go on, so a range in doubt needs no settling. */
static int reset(cnk_forward *f, int64_t offset, char *text) {
    const cnk_log *log = cnk_forward_log(f);
    const int64_t from = f->state.confirmed, last = cnk_log_last_stable(log);
    const int64_t first = cnk_forward_first_kept(f);
    const int64_t to = offset == CNK_LINK_EARLIEST ? first : offset == CNK_LINK_LATEST ? last : offset;
    if (to < first || to > last) {
        snprintf(text, CNK_LINK_REASON_BYTES, "%" PRId64 " is not within %" PRId64 " to %" PRId64, to, first, last);
        return CHRONIK_EOFFSETRANGE;
    }

    /* Some of the target's partitions may have later records of a located loss. The search of a move finds them. */
    const int64_t lost_end = f->state.annex.located && to == from ? f->state.annex.diverged_end : 0;
    start_over(f);
    if (to >= f->state.annex.diverged_end) count_unlocated_loss(f);
    cnk_forward_converge(f);
    f->needs_tail = true;
    f->repaired_end = 0;
    f->state.annex.moved_end = lost_end;
    f->state.doubt = (cnk_forward_range){0};
    if (to > from) cnk_forward_lose(f, to, "an administrator has reset the position");
    if (from >= f->state.recovered_end) f->state.recovered_end = 0;
    f->state.confirmed = f->next = to;
    f->state.cluster = 0;
    f->unreadable = false;
    if (lost_end)
        snprintf(text, CNK_LINK_REASON_BYTES, "the target gets the records from offset %" PRId64 " on that it lacks",
                 to);
    else
        snprintf(text, CNK_LINK_REASON_BYTES, "the position has moved from %" PRId64 " to %" PRId64, from, to);
    return 0;
}

static int command(cnk_link_worker *worker, const cnk_link_command *c, char text[CNK_LINK_REASON_BYTES]) {
    cnk_forward *f = worker->own;
    int rc = f->state.unreported ? 0 : CHRONIK_ENOTFOUND;
    text[0] = 0;
    cnk_forward_log_deleted(f, true);
    if (c->verb == CNK_LINK_FLUSHED)
        f->state.unreported = 0;
    else
        rc = c->verb == CNK_LINK_SKIP ? skip(f, text) : reset(f, c->offset, text);
    if (rc) return rc;
    f->store_by_ns = 0;
    cnk_forward_store(f);
    cnk_forward_wake(f);
    return 0;
}

const cnk_link_direction cnk_link_forward = {
    .start = start, .stop = stop, .moved = moved, .changed = changed, .describe = describe, .command = command};
