/* A linked partition: its guards, the appends of its link, and its promotion. README.md explains them.
 *
 *   FOLLOWING ── the topic gets link.promoted ──► PROMOTED ── aborts, leaps, LINK; committed ──► UNLINKED ◄──► FORWARDED
 *
 * Invariants
 *  - A copy has a LINK entry before its first batch. So the log alone shows that it needs a promotion.
 *  - The log goes before the metadata, which may be old: a log with a promotion takes no more copies.
 *  - Each step of a promotion can be repeated. A new leader begins it again, and a second leap does no harm.
 *  - A partition has a cnk_linked exactly while it has a mark. Without memory, it points to a constant stand-in for that mark.
 *    So the guards hold, and the link's work waits.
 *
 * Owner: the partition's shard. */
#include <stdio.h>

#include "broker/request/link_events.h"
#include "broker/shard/problems.h"
#include "broker/shard/rpc_client.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "platform/base/offset_gap.h"
#include "platform/conf/link_backlog.h"
#include "replication/meta/promotion.h"
#include "replication/replica/link.h"
#include "storage/backup/backup.h"
#include "storage/backup/read_only.h"

#define GAP_MAX (INT64_C(1) << 48)
#define FILLER_MAX (INT32_MAX - 1)
#define BACKLOG_BYTES (UINT64_C(1) << 30) /* the limit of a forwarded partition until its link sets one */

enum { BACKLOG_HIGH_PERCENT = 75 };

typedef struct cnk_linked {
    cnk_partition *partition;  /* NULL in a stand-in */
    cnk_link_progress *worker; /* the result of `lead`, until `resign` */
    uint8_t mark;              /* a cnk_topic_link; a promoted partition has none once its log says so */
    bool led;                  /* from the call of `lead` on */
    bool drops, full;          /* at backlog_max; it was reached, and over half is still used */
    uint32_t leaps;            /* that the promotion has appended in this term */
    uint64_t backlog_max;
    uint64_t room;          /* bytes that may come before the backlog is measured again */
    int64_t source_end_max; /* the highest that this replica has heard; it outlasts `resign` */
    cnk_list retry_node;
} cnk_linked;

typedef struct cnk_link_turns {
    cnk_list retries; /* of the partitions that wait for a turn */
    bool has_stand_ins;
} cnk_link_turns;

static const cnk_linked stand_ins[] = {[CNK_TOPIC_FOLLOWING] = {.mark = CNK_TOPIC_FOLLOWING},
                                       [CNK_TOPIC_PROMOTED] = {.mark = CNK_TOPIC_PROMOTED},
                                       [CNK_TOPIC_FORWARDED] = {.mark = CNK_TOPIC_FORWARDED}};

static bool has_state(const cnk_partition *p) { return p->link && p->link->partition; }
static uint8_t own_mark(const cnk_partition *p) { return p->link ? p->link->mark : CNK_TOPIC_UNLINKED; }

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
    if (!cnk_list_linked(&p->link->retry_node)) cnk_list_push_back(&p->shard->link->retries, &p->link->retry_node);
    cnk_shard_retry_later(p->shard);
}

/* Returns the code of an append, and arranges a turn after one that may pass. */
static int appended(cnk_partition *p, int rc) {
    if (rc == CHRONIK_EAGAIN || rc == CHRONIK_ENOSPC || rc == CHRONIK_ENOTLEADER || rc == CHRONIK_ENOMEM) turn_later(p);
    return rc;
}

/* ---- the node --------------------------------------------------------------------------------------------------- */

void cnk_link_hooks_set(cnk_broker *broker, const cnk_link_hooks *hooks) { broker->links = hooks; }

bool cnk_link_node_has_duties(const cnk_shard *first) {
    return !first->stopping && !first->fenced && cnk_broker_controller(first->broker) == first->broker->options.node_id;
}

int cnk_link_node_ask(cnk_broker *broker, int32_t node, const cnk_writer *question, cnk_cluster_call *call) {
    cnk_cluster *cluster = cnk_broker_cluster(broker);
    return cluster ? cnk_cluster_ask(cluster, node, CNK_ASK_LINKS, question, call) : CHRONIK_ECLOSED;
}

cnk_link_progress *cnk_link_partition_find(const cnk_shard *shard, uint64_t stream) {
    const cnk_partition *p = cnk_shard_partition(shard, stream);
    return p && p->link ? p->link->worker : NULL;
}

/* ---- the state -------------------------------------------------------------------------------------------------- */

const cnk_log *cnk_link_partition_log(const cnk_partition *p) { return cnk_replica_log(p->replica); }

uint64_t cnk_link_partition_last_index(const cnk_partition *p) {
    return cnk_wal_stream_state(cnk_replica_stream(p->replica))->last_index;
}

uint32_t cnk_link_partition_recoveries(const cnk_partition *p) {
    return cnk_replica_term(p->replica) >> CNK_LOG_RESTORE_BITS;
}

static int propose_state(cnk_partition *p, const cnk_log_link *state, uint64_t *ret_index) {
    cnk_wal_entry entry;
    const int rc =
        cnk_shard_peers_withholds(p) ? CHRONIK_EAGAIN : cnk_log_check_link(cnk_link_partition_log(p), state, &entry);
    return appended(p, rc != 0 ? rc : cnk_replica_propose_link(p->replica, entry, state->bytes, ret_index));
}

const cnk_log_link *cnk_link_partition_state(const cnk_partition *p) {
    const cnk_log_link *state = cnk_log_link_committed(cnk_link_partition_log(p));
    return state && state->len > 0 && state->forwards == (p->link->mark == CNK_TOPIC_FORWARDED) ? state : NULL;
}

static int64_t stored_source_end(const cnk_partition *p) {
    const cnk_log_link *state = cnk_log_link_newest(cnk_link_partition_log(p));
    return state && !state->forwards ? state->confirmed : 0;
}

static int64_t source_end_max(const cnk_partition *p) {
    const int64_t stored = stored_source_end(p);
    return stored > p->link->source_end_max ? stored : p->link->source_end_max;
}

bool cnk_link_partition_hear(cnk_partition *p, int64_t source_end) {
    if (source_end > p->link->source_end_max) p->link->source_end_max = source_end;

    const int64_t near = source_end - CNK_OFFSET_GAP / 4;
    return near > cnk_log_end(cnk_link_partition_log(p)) && near > stored_source_end(p);
}

int cnk_link_partition_store(cnk_partition *p, int64_t confirmed, const void *bytes, size_t len, uint64_t *ret_index) {
    CNK_ASSERT(p->link->led && len <= CNK_LOG_LINK_BYTES_MAX);
    cnk_log_link state = {
        .forwards = p->link->mark == CNK_TOPIC_FORWARDED, .confirmed = confirmed, .len = (uint16_t)len};
    if (!state.forwards) state.confirmed = source_end_max(p);
    if (len > 0) memcpy(state.bytes, bytes, len);
    if (confirmed < cnk_log_link_held(cnk_link_partition_log(p))) p->link->room = 0;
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
    for (; p->link->leaps < leaps_of(p) || is_near_lost_offsets(p); p->link->leaps++)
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

static const char *effect_of_limit(const cnk_partition *p) {
    return p->link->drops ? "its oldest records are dropped" : "new records are refused";
}

/* Each drop frees a little space, so such a backlog counts as full until half of it is sent. */
bool cnk_link_partition_explain_backlog(const cnk_partition *p, const char *topic, uint64_t bytes, char *ret_text,
                                        size_t size) {
    const uint64_t max = p->link->backlog_max;
    const bool is_full = bytes > max / 2 && (bytes >= max || (p->link->drops && p->link->full));

    ret_text[0] = '\0';
    if (is_full)
        snprintf(ret_text, size, "a backlog of topic %s has reached backlog.bytes, so %s", topic, effect_of_limit(p));
    else if (bytes > max / 100 * BACKLOG_HIGH_PERCENT)
        snprintf(ret_text, size, "a backlog of topic %s is above %d %% of backlog.bytes. At that limit, %s", topic,
                 BACKLOG_HIGH_PERCENT, effect_of_limit(p));
    return is_full;
}

static void measure(cnk_partition *p) {
    const uint64_t backlog = cnk_link_partition_backlog(p);
    p->link->room = backlog < p->link->backlog_max ? p->link->backlog_max - backlog : 0;
    if (backlog <= p->link->backlog_max / 2) p->link->full = false;
    if (p->link->room > 0) return;

    p->link->full = true;
    const cnk_meta_topic *topic = topic_of(p);
    if (topic)
        cnk_shard_problem(p->shard, CNK_PROBLEM_BACKLOG_FULL, topic->name,
                          "link %s: the backlog of partition %d of topic %s has reached backlog.bytes, so %s",
                          cnk_meta_link_of(topic), (int)p->number, topic->name, effect_of_limit(p));
}

void cnk_link_partition_limit(cnk_partition *p, uint64_t backlog_bytes, bool drops) {
    CNK_ASSERT(p->link->led);
    if (p->link->backlog_max == backlog_bytes && p->link->drops == drops) return;
    p->link->backlog_max = backlog_bytes;
    p->link->drops = drops;
    p->link->full = false;
    p->link->room = 0;
}

/* ---- guards ----------------------------------------------------------------------------------------------------- */

bool cnk_request_link_is_copy(const cnk_partition *p) {
    return p->link && p->link->mark != CNK_TOPIC_FORWARDED &&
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
        if (p->link->mark == CNK_TOPIC_PROMOTED) return CHRONIK_EAGAIN;
        *ret_why = "The topic follows another cluster. Produce there, or run 'chronik-ctl link promote'";
        return CHRONIK_EPOLICY;
    }
    if (p->link->mark != CNK_TOPIC_FORWARDED) return 0;
    if (p->link->room == 0 && !has_state(p)) return CHRONIK_ENOMEM;
    if (p->link->room == 0) measure(p);
    if (p->link->room == 0 && !p->link->drops) {
        *ret_why = CNK_LINK_BACKLOG_WHY;
        return CHRONIK_ESTORAGE;
    }
    p->link->room -= bytes < p->link->room ? bytes : p->link->room;
    return 0;
}

int64_t cnk_request_link_held(const cnk_partition *p) {
    if (own_mark(p) != CNK_TOPIC_FORWARDED) return INT64_MAX;
    return first_unconfirmed(cnk_link_partition_log(p));
}

uint64_t cnk_request_link_drop_limit(const cnk_partition *p) {
    const cnk_linked *l = p->link;
    return l && l->drops && l->full && l->room == 0 ? l->backlog_max : UINT64_MAX;
}

void cnk_request_link_describe(const cnk_partition *p, cnk_list_offsets_part *part) {
    const cnk_log *log = cnk_link_partition_log(p);
    if (p->link->mark == CNK_TOPIC_FORWARDED) {
        part->link_lag = cnk_log_end(log) - first_unconfirmed(log);
        return;
    }

    const cnk_link_progress known = p->link->worker ? *p->link->worker : (cnk_link_progress){.source_end = -1};
    const uint64_t ms = (cnk_shard_now_ns(p->shard) - known.caught_up_ns) / 1000000;
    const int64_t has = cnk_log_high_watermark(log);
    part->behind_ms = known.caught_up_ns == 0 || ms > INT32_MAX ? INT32_MAX : ms > 0 ? (int64_t)ms : 1;
    part->link_lag = known.source_end < 0 ? -1 : known.source_end > has ? known.source_end - has : 0;
}

/* ---- events ----------------------------------------------------------------------------------------------------- */

int cnk_request_link_open(cnk_shard *shard) {
    shard->link = cnk_calloc(1, sizeof *shard->link);
    if (shard->link == NULL) return CHRONIK_ENOMEM;
    cnk_list_init(&shard->link->retries);
    return 0;
}

void cnk_request_link_close(cnk_shard *shard) {
    cnk_free(shard->link);
    shard->link = NULL;
}

/* Returns ENOMEM if it has set a stand-in. */
static int set_mark(cnk_partition *p, uint8_t mark) {
    if (mark == CNK_TOPIC_UNLINKED) {
        cnk_request_link_free(p);
        return 0;
    }
    if (has_state(p)) {
        p->link->mark = mark;
        return 0;
    }

    p->link = cnk_malloc(sizeof *p->link);
    if (p->link == NULL) {
        p->link = (cnk_linked *)(uintptr_t)&stand_ins[mark];
        return CHRONIK_ENOMEM;
    }
    *p->link = (cnk_linked){.partition = p, .mark = mark, .backlog_max = BACKLOG_BYTES};
    return 0;
}

int cnk_request_link_new(cnk_partition *p, const cnk_meta_topic *topic) { return set_mark(p, topic->settings.link); }

void cnk_request_link_free(cnk_partition *p) {
    if (has_state(p)) {
        CNK_ASSERT(!p->link->led);
        cnk_list_remove(&p->link->retry_node);
        cnk_free(p->link);
    }
    p->link = NULL;
}

/* The new worker may append before the hook returns. */
static void lead(cnk_partition *p, const cnk_link_hooks *hooks) {
    cnk_linked *l = p->link;
    const cnk_link_lead led = {p->shard, p, topic_of(p), p->number, l->mark == CNK_TOPIC_FORWARDED};
    CNK_ASSERT(l->worker == NULL && l->mark != CNK_TOPIC_PROMOTED);

    l->led = true;
    l->worker = led.topic ? hooks->lead(hooks->arg, &led) : NULL;
    l->led = l->worker != NULL;
    if (!l->led) turn_later(p);
}

static void resign(cnk_partition *p) {
    cnk_linked *l = p->link;
    if (l == NULL || !l->led) return;

    cnk_link_partition_limit(p, BACKLOG_BYTES, false);
    l->led = false;
    p->shard->broker->links->resign(l->worker);
    l->worker = NULL;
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
    if (has_state(p) && (mark != p->link->mark || !leads(p))) {
        resign(p);
        p->link->leaps = 0;
        p->link->room = 0;
    }

    if (set_mark(p, mark) != 0) {
        p->shard->link->has_stand_ins = true;
        cnk_shard_retry_later(p->shard);
    } else if (p->link && leads(p) && !p->link->led) {
        turn_later(p);
    }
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
    if (!has_state(p) || (!leads(p) && !p->link->led)) return;
    if (p->link->mark == CNK_TOPIC_PROMOTED) {
        if (cnk_request_link_is_copy(p)) promote(p);
        cnk_request_link_update(p);
    } else if (p->link->led) {
        if (p->link->drops && p->link->room == 0) measure(p);
        hooks->moved(p->link->worker);
    } else if (hooks) {
        lead(p, hooks);
    }
}

void cnk_request_link_retry(cnk_shard *shard) {
    if (shard->link->has_stand_ins) {
        cnk_partition *p;
        shard->link->has_stand_ins = false;
        for (size_t it = 0; (p = cnk_map_next(&shard->partitions, &it)) != NULL;)
            if (p->link && !has_state(p)) cnk_request_link_update(p);
    }

    cnk_list due;
    cnk_list_move(&shard->link->retries, &due);
    for (cnk_list *node; (node = cnk_list_pop_front(&due)) != NULL;)
        cnk_request_link_moved(CNK_CONTAINER(node, cnk_linked, retry_node)->partition);
}

void cnk_request_link_stop(cnk_shard *shard) {
    cnk_partition *p;
    for (size_t it = 0; shard->broker->links && (p = cnk_map_next(&shard->partitions, &it)) != NULL;) resign(p);
}
