/* A linked partition: its guards, the appends of its link, and its promotion. README.md explains them.
 *
 *   FOLLOWING ── the topic gets link.promoted ──► PROMOTED ── aborts, leaps, LINK; committed ──► UNLINKED ◄──► FORWARDED
 *
 * Invariants
 *  - A copy has a LINK entry before its first batch. So the log alone shows that it needs a promotion.
 *  - The log goes before the metadata, which may be old: a log with a promotion takes no more copies.
 *  - Each step of a promotion can be repeated. A new leader begins it again, and a second leap does no harm.
 *
 * Owner: the partition's shard. */
#include "broker/request/link_events.h"
#include "broker/shard/peers.h"
#include "broker/shard/problems.h"
#include "platform/base/assert.h"
#include "platform/base/offset_gap.h"
#include "platform/conf/link_backlog.h"
#include "replication/meta/promotion.h"
#include "replication/replica/link.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"

#define GAP_MAX (INT64_C(1) << 48)
#define FILLER_MAX (INT32_MAX - 1)

static const cnk_meta_topic *topic_of(const cnk_partition *p) {
    return cnk_meta_topic_any_by_id(p->shard->image, &p->topic_id);
}

static bool is_past_following(const cnk_log_link *state) { return state && (state->promoted || state->forwards); }

static bool leads(const cnk_partition *p) {
    const cnk_shard *shard = p->shard;
    return cnk_partition_has_replica(p) && cnk_replica_role_of(p->replica) == CNK_ROLE_LEADER && !p->deleted &&
           !shard->stopping && !shard->fenced && !cnk_backup_is_read_only(shard->broker->options.store);
}

static void turn_later(cnk_partition *p) {
    if (!cnk_list_linked(&p->link.retry_node)) cnk_list_push_back(&p->shard->link.retries, &p->link.retry_node);
    cnk_shard_retry_later(p->shard);
}

/* Returns the code of an append, and arranges a turn after one that may pass. */
static int appended(cnk_partition *p, int rc) {
    if (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOTLEADER || rc == CHRONIK_ENOMEM) turn_later(p);
    return rc;
}

/* ---- the state -------------------------------------------------------------------------------------------------- */

static int propose_state(cnk_partition *p, const cnk_log_link *state, uint64_t *ret_index) {
    cnk_wal_entry entry;
    const int rc =
        cnk_shard_peers_withholds(p) ? CHRONIK_EAGAIN : cnk_log_check_link(cnk_link_partition_log(p), state, &entry);
    return appended(p, rc != 0 ? rc : cnk_replica_propose_link(p->replica, entry, state->bytes, ret_index));
}

const cnk_log_link *cnk_link_partition_state(const cnk_partition *p) {
    const cnk_log_link *state = cnk_log_link_committed(cnk_link_partition_log(p));
    return state && state->len > 0 && state->forwards == (p->link.mark == CNK_TOPIC_FORWARDED) ? state : NULL;
}

static int64_t stored_source_end(const cnk_partition *p) {
    const cnk_log_link *state = cnk_log_link_newest(cnk_link_partition_log(p));
    return state && !state->forwards ? state->confirmed : 0;
}

static int64_t source_end_max(const cnk_partition *p) {
    const int64_t stored = stored_source_end(p);
    return stored > p->link.source_end_max ? stored : p->link.source_end_max;
}

bool cnk_link_partition_hear(cnk_partition *p, int64_t source_end) {
    p->link.source_end = source_end;
    if (source_end > p->link.source_end_max) p->link.source_end_max = source_end;

    const int64_t near = source_end - CNK_OFFSET_GAP / 4;
    return near > cnk_log_end(cnk_link_partition_log(p)) && near > stored_source_end(p);
}

int cnk_link_partition_store(cnk_partition *p, int64_t confirmed, const void *bytes, size_t len, uint64_t *ret_index) {
    CNK_ASSERT(p->link.led && len <= CNK_LOG_LINK_BYTES_MAX);
    cnk_log_link state = {
        .forwards = p->link.mark == CNK_TOPIC_FORWARDED, .confirmed = confirmed, .len = (uint16_t)len};
    if (!state.forwards) state.confirmed = source_end_max(p);
    if (len > 0) memcpy(state.bytes, bytes, len);
    if (confirmed < cnk_log_link_held(cnk_link_partition_log(p))) p->link.room = 0;
    return propose_state(p, &state, ret_index);
}

/* ---- follow ----------------------------------------------------------------------------------------------------- */

int cnk_link_partition_copy(cnk_partition *p, const cnk_batch *batch) {
    return cnk_link_partition_copy_keyed(p, batch, (cnk_log_key){0});
}

int cnk_link_partition_copy_keyed(cnk_partition *p, const cnk_batch *batch, cnk_log_key key) {
    CNK_ASSERT(cnk_request_link_is_copy(p));
    cnk_batch b = *batch;
    int rc = cnk_shard_peers_withholds(p) ? CHRONIK_EAGAIN : 0;
    if (rc == 0 && cnk_log_link_newest(cnk_link_partition_log(p)) == NULL)
        rc = propose_state(p, &(cnk_log_link){0}, &(uint64_t){0});
    if (b.latest < 0 || key.hash != 0) key.now_ms = cnk_shard_wall_ms(p->shard);
    if (rc == 0) rc = cnk_replica_propose_keyed_copy(p->replica, &b, key);
    if (rc == 0 && b.count > 0 && !cnk_batch_control(&b)) {
        cnk_counter_add(&p->leader->messages_in, (uint64_t)b.count);
        cnk_counter_add(&p->leader->bytes_in, b.len);
    }
    return appended(p, rc);
}

int cnk_link_partition_fill(cnk_partition *p, int64_t end) {
    int rc = 0;
    for (int64_t at; rc == 0 && (at = cnk_log_end(cnk_link_partition_log(p))) < end;) {
        uint8_t bytes[CNK_BATCH_HEADER_BYTES];
        cnk_batch filler;
        if (end - at > GAP_MAX) return CHRONIK_EOFFSETRANGE;
        cnk_log_filler(at, end - at < FILLER_MAX ? (int32_t)(end - at) : FILLER_MAX, bytes, &filler);
        rc = cnk_link_partition_copy(p, &filler);
    }
    return rc;
}

int cnk_link_partition_abort(cnk_partition *p) {
    cnk_marker marker;
    cnk_replica_place place;
    if (cnk_log_open_transactions(cnk_link_partition_log(p), &marker) == 0) return CHRONIK_ENOTFOUND;
    return appended(p, cnk_replica_propose_marker(p->replica, &marker, cnk_shard_wall_ms(p->shard), &place));
}

int cnk_link_partition_trim(cnk_partition *p, int64_t start) {
    const cnk_log *log = cnk_link_partition_log(p);
    if (start > cnk_log_high_watermark(log)) start = cnk_log_high_watermark(log);
    if (start <= cnk_log_start(log) || cnk_log_has_pending_trim(log)) return 0;
    return appended(p, cnk_replica_propose_trim(p->replica, start, &(uint64_t){0}));
}

/* Before each recovery, the lost nodes may have promoted the partition by force, and given out offsets after that leap. */
static uint32_t leaps_of(const cnk_partition *p) {
    const cnk_meta_promotion promotion = cnk_meta_promotion_of(topic_of(p));
    const uint32_t recoveries = p->shard->broker->options.recoveries + p->shard->image->dismissed.recoveries;
    return p->number >= promotion.partitions ? 0 : 2 * recoveries + promotion.forced;
}

/* The lag may be longer than a leap, as when the source has a gap of its own that is not copied yet. Half a gap is left
 * for the records that the source has got since. */
static bool is_near_lost_offsets(const cnk_partition *p) {
    return leaps_of(p) > 0 && cnk_log_end(cnk_link_partition_log(p)) < source_end_max(p) + CNK_OFFSET_GAP / 2;
}

/* L7, L8. A refused append brings another turn. */
static void promote(cnk_partition *p) {
    int rc = 0;
    while (rc == 0) rc = cnk_link_partition_abort(p);
    if (rc != CHRONIK_ENOTFOUND) return;
    for (; p->link.leaps < leaps_of(p) || is_near_lost_offsets(p); p->link.leaps++)
        if (cnk_link_partition_fill(p, cnk_log_end(cnk_link_partition_log(p)) + CNK_OFFSET_GAP) != 0) return;
    (void)propose_state(p, &(cnk_log_link){.promoted = true}, &(uint64_t){0});
}

/* ---- forward ---------------------------------------------------------------------------------------------------- */

static int64_t first_unconfirmed(const cnk_log *log) {
    const int64_t held = cnk_log_link_held(log), start = cnk_log_start(log);
    return held > start ? held : start;
}

/* Walks the WAL's entries from the nearer end. */
static uint64_t wal_bytes_from(const cnk_partition *p, int64_t offset) {
    const cnk_wal_stream *stream = cnk_replica_stream(p->replica);
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    cnk_wal_place place;
    uint64_t bytes = 0;
    if (offset - state->released_offset < state->next_offset - offset)
        return cnk_log_wal_bytes(cnk_link_partition_log(p), offset);
    for (int rc = cnk_wal_find_offset(stream, offset, &place); rc == 0;
         rc = cnk_wal_find_index(stream, place.entry.index + 1, &place))
        if (place.entry.kind == CNK_ENTRY_DATA) bytes += place.entry.len;
    return bytes;
}

uint64_t cnk_link_partition_backlog(const cnk_partition *p) {
    const cnk_log *log = cnk_link_partition_log(p);
    const cnk_log_cold *cold = p->shard->broker->options.cold;
    const int64_t from = first_unconfirmed(log), cold_end = cnk_log_cold_end(log);
    const uint64_t bytes = wal_bytes_from(p, from);
    if (cold == NULL || from >= cold_end) return bytes;
    return bytes + cold->bytes_hint(cold->self, cnk_log_stream_id(log), from, cold_end, INT64_MAX);
}

static void measure(cnk_partition *p) {
    const uint64_t backlog = cnk_link_partition_backlog(p);
    p->link.room = backlog < p->link.backlog_max ? p->link.backlog_max - backlog : 0;
    if (backlog <= p->link.backlog_max / 2) p->link.full = false;
    if (p->link.room > 0) return;

    p->link.full = true;
    const cnk_meta_topic *topic = topic_of(p);
    if (topic)
        cnk_shard_problem(p->shard, CNK_PROBLEM_BACKLOG_FULL, topic->name,
                          "link %s: the backlog of partition %d of topic %s has reached backlog.bytes, so %s",
                          cnk_meta_link_of(topic), (int)p->number, topic->name,
                          p->link.drops ? "its oldest records are dropped" : "new records are refused");
}

void cnk_link_partition_limit(cnk_partition *p, uint64_t backlog_bytes, bool drops) {
    if (p->link.backlog_max == backlog_bytes && p->link.drops == drops) return;
    p->link.backlog_max = backlog_bytes;
    p->link.drops = drops;
    p->link.full = false;
    p->link.room = 0;
}

/* ---- guards ----------------------------------------------------------------------------------------------------- */

bool cnk_request_link_is_copy(const cnk_partition *p) {
    return (p->link.mark == CNK_TOPIC_FOLLOWING || p->link.mark == CNK_TOPIC_PROMOTED) &&
           !is_past_following(cnk_log_link_newest(cnk_link_partition_log(p)));
}

/* A recovery may pair a promoted log with metadata from before the promotion. */
bool cnk_request_link_refetches(const cnk_partition *p, const cnk_meta_topic *topic) {
    if (topic->settings.link != CNK_TOPIC_FOLLOWING) return false;
    const cnk_log *log = p->replica ? cnk_link_partition_log(p) : NULL;
    return log == NULL || !is_past_following(cnk_log_link_newest(log));
}

int cnk_request_link_admit(cnk_partition *p, uint32_t bytes, const char **ret_why) {
    if (!cnk_replica_leads(p->replica)) return CHRONIK_ENOTLEADER;
    if (cnk_request_link_is_copy(p)) {
        if (p->link.mark == CNK_TOPIC_PROMOTED) return CHRONIK_EAGAIN;
        *ret_why = "The topic follows another cluster. Produce there, or run 'chronik-ctl link promote'";
        return CHRONIK_EPOLICY;
    }
    if (p->link.mark != CNK_TOPIC_FORWARDED) return 0;
    if (p->link.room == 0) measure(p);
    if (p->link.room == 0 && !p->link.drops) {
        *ret_why = CNK_LINK_BACKLOG_WHY;
        return CHRONIK_ESTORAGE;
    }
    p->link.room -= bytes < p->link.room ? bytes : p->link.room;
    return 0;
}

int64_t cnk_request_link_held(const cnk_partition *p) {
    if (p->link.mark != CNK_TOPIC_FORWARDED) return INT64_MAX;
    return first_unconfirmed(cnk_link_partition_log(p));
}

void cnk_request_link_describe(const cnk_partition *p, cnk_list_offsets_part *part) {
    const cnk_log *log = cnk_link_partition_log(p);
    if (p->link.mark == CNK_TOPIC_FORWARDED) {
        part->link_lag = cnk_log_end(log) - first_unconfirmed(log);
        return;
    }
    const uint64_t ms = (cnk_shard_now_ns(p->shard) - p->link.caught_up_ns) / 1000000;
    const int64_t has = cnk_log_high_watermark(log);
    part->behind_ms = p->link.caught_up_ns == 0 || ms > INT32_MAX ? INT32_MAX : ms > 0 ? (int64_t)ms : 1;
    part->link_lag = p->link.source_end < 0 ? -1 : p->link.source_end > has ? p->link.source_end - has : 0;
}

/* ---- events ----------------------------------------------------------------------------------------------------- */

static void resign(cnk_partition *p) {
    const cnk_link_hooks *hooks = p->shard->broker->links;
    if (!p->link.led) return;
    p->link.led = false;
    if (hooks->resign) hooks->resign(hooks->arg, p);
    p->link.worker = NULL;
    p->link.caught_up_ns = 0;
    p->link.source_end = -1;
    cnk_link_partition_limit(p, CNK_LINK_BACKLOG_BYTES, false);
}

static uint8_t mark_of(const cnk_partition *p, const cnk_meta_topic *topic) {
    const uint8_t link = topic->settings.link;
    if (p->replica == NULL || !cnk_replica_leads(p->replica)) return link;
    const cnk_log *log = cnk_link_partition_log(p);
    if (is_past_following(cnk_log_link_committed(log))) return link == CNK_TOPIC_FORWARDED ? link : CNK_TOPIC_UNLINKED;
    const cnk_log_link *newest = cnk_log_link_newest(log);
    if (newest == NULL || newest->forwards) return link;
    return newest->promoted || link != CNK_TOPIC_FOLLOWING ? CNK_TOPIC_PROMOTED : link;
}

void cnk_request_link_update(cnk_partition *p) {
    if (p->shard->image == NULL || p->shard->image->features[CNK_FEATURE_LINKS] == 0) return;
    const cnk_meta_topic *topic = p->life == CNK_LIFE_DROPPING ? NULL : topic_of(p);
    const uint8_t mark = topic ? mark_of(p, topic) : CNK_TOPIC_UNLINKED;
    if (mark != p->link.mark || !leads(p)) {
        resign(p);
        p->link.leaps = 0;
        p->link.room = 0;
    }
    p->link.mark = mark;
    if (mark != CNK_TOPIC_UNLINKED && leads(p) && !p->link.led) turn_later(p);
}

void cnk_request_link_topic_changed(cnk_shard *shard, const cnk_meta_topic *old, const cnk_meta_topic *topic) {
    const char *before = cnk_meta_link_of(old), *now = cnk_meta_link_of(topic);
    for (int32_t i = 0; (before || now) && i < topic->partition_total; i++) {
        cnk_partition *p = cnk_shard_partition(shard, topic->partitions[i].stream);
        if (p && before && now && strcmp(before, now) != 0) resign(p);
        if (p) cnk_request_link_update(p);
    }
}

void cnk_request_link_moved(cnk_partition *p) {
    const cnk_link_hooks *hooks = p->shard->broker->links;
    if (!leads(p) && !p->link.led) return;
    if (p->link.mark == CNK_TOPIC_PROMOTED) {
        if (cnk_request_link_is_copy(p)) promote(p);
        cnk_request_link_update(p);
    } else if (p->link.led) {
        if (p->link.drops && p->link.room == 0) measure(p);
        if (hooks->moved) hooks->moved(hooks->arg, p);
    } else if (hooks && p->link.mark != CNK_TOPIC_UNLINKED) {
        p->link.led = true;
        if (hooks->lead) hooks->lead(hooks->arg, p, topic_of(p));
    }
}

void cnk_request_link_retry(cnk_shard *shard) {
    cnk_list due;
    cnk_list_move(&shard->link.retries, &due);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;)
        cnk_request_link_moved(CNK_CONTAINER(node, cnk_partition, link.retry_node));
}

void cnk_request_link_stop(cnk_shard *shard) {
    cnk_partition *p;
    for (size_t it = 0; shard->broker->links && (p = cnk_map_next(&shard->partitions, &it)) != NULL;) resign(p);
}
