/* The 64-bit numbers of a chronik_log's sources. A batch has only the lower 31 bits, as Kafka's sequence. The upper bits of a
 * source's next number are stored in these places:
 *
 *  - If they are 0, the attributes in the batch's row have the bit IS_SMALL.
 *  - Otherwise a command follows the source's first batch. Its aux, le: 0 u16 0, as in a machine's command · 2 u48 the bits ·
 *    8 i64 the source's id. Later batches only count on.
 *  - In the log's state, the timestamp of a source's newest batch is -2 minus these bits. No record has such a timestamp, and
 *    sources never expire by their age.
 *
 * Crash rule: the upper bits are unknown if a crash has taken the command, or if 0.1.5 or earlier has stored the source. Its numbers
 * are then compared by their lower bits, and its next batch gets the command. Unless the upper bits fit as 0, such a repeat must
 * also have the stored records (repeats.c).
 *
 * Owner: the WAL's thread. */
#include "platform/base/assert.h"
#include "platform/io/posix.h"
#include "storage/log/internal.h"

enum { LOWER_BITS = 31, IS_SMALL = 1 << 15, MARK_OF_ZERO = -2 };
#define TIMESTAMP_MAX ((INT64_C(1) << 48) - 1) /* that an entry can name */

/* Returns the number with these lower bits that is nearest to `near`. */
static uint64_t widen(uint64_t near, int32_t sequence) {
    const uint64_t ahead = ((uint64_t)sequence - near) & INT32_MAX;
    return near + ahead - (ahead > LOG_SEQUENCES_BEHIND_MAX ? UINT64_C(1) << LOWER_BITS : 0);
}

static int32_t sequence_after(const producer_window *w) {
    return cnk_log_sequence_add(w->batch[w->count - 1].last_sequence, 1);
}

static producer *source_of(const cnk_log *log, int64_t id) { return cnk_map_get(&log->producers, (uint64_t)id); }

static cnk_wal_entry command_for(const cnk_log *log) {
    return (cnk_wal_entry){.index = cnk_wal_stream_state(log->stream)->last_index + 1,
                           .term = CNK_WAL_TERM_OWNED,
                           .kind = CNK_ENTRY_COMMAND,
                           .base_offset = cnk_log_end(log),
                           .max_timestamp = NO_TIMESTAMP};
}

bool cnk_log_source_next(const cnk_log *log, int64_t id, uint64_t asked, uint64_t *ret_next) {
    const int32_t sequence = cnk_log_sequence_next(log, id);
    if (sequence < 0) return false;

    const uint64_t known = source_of(log, id)->next_number;
    *ret_next = known ? known : widen(asked, sequence);
    return true;
}

bool cnk_log_source_is_sure(const cnk_log *log, int64_t id, uint64_t next) {
    return source_of(log, id)->next_number != 0 || next >> LOWER_BITS == 0;
}

/* The sources of an earlier open count as idle, or a program that only runs briefly could never make room. */
static int64_t idle_before(chronik_log *l) {
    const uint64_t now_ns = cnk_posix_now_ns();
    const bool is_first = l->sources.mark_ns == 0;

    if (is_first || now_ns - l->sources.mark_ns >= CNK_LOG_RETRY_S * UINT64_C(1000000000)) {
        l->sources.idle_before = is_first ? cnk_log_end(l->log) : l->sources.mark;
        l->sources.mark = cnk_log_end(l->log);
        l->sources.mark_ns = now_ns;
    }
    return l->sources.idle_before;
}

int cnk_log_source_admit(chronik_log *l, int64_t id) {
    cnk_log *log = l->log;
    if (cnk_log_sequence_next(log, id) >= 0) return 0;

    if (source_of(log, id)) source_of(log, id)->next_number = 0; /* an entry is about to forget it */

    const int64_t before = idle_before(l);
    if (!cnk_log_producers_exceed(log, 1) || l->sources.forgotten_before == before)
        return cnk_log_takes_producer(log, id) ? 0 : CHRONIK_EPOLICY;

    /* The longest idle eighth goes at most. */
    const cnk_list *last = log->idle.next;
    for (uint32_t n = log->known / 8; n > 0; n--) last = last->next;
    const int64_t eighth_end = CNK_CONTAINER(last, producer, lru)->committed.offset;
    const int64_t end = eighth_end < before ? eighth_end : before;

    cnk_wal_entry entry = command_for(log);
    cnk_log_expire_aux(TIMESTAMP_MAX, end, entry.aux);
    if (cnk_log_expirable(log, TIMESTAMP_MAX, end) > 0 && cnk_log_reserve(log) == 0 &&
        cnk_wal_append(log->stream, &entry, NULL) == 0)
        cnk_log_appended(log, &entry);
    else
        l->sources.forgotten_before = before;
    return cnk_log_takes_producer(log, id) ? 0 : CHRONIK_EPOLICY;
}

void cnk_log_source_stamp(uint64_t next, cnk_wal_entry *entry) {
    if (next >> LOWER_BITS == 0) cnk_store_le16(entry->aux + 10, cnk_load_le16(entry->aux + 10) | IS_SMALL);
}

void cnk_log_source_appended(cnk_log *log, const cnk_wal_entry *entry) {
    const bool is_batch = entry->kind == CNK_ENTRY_DATA;
    const bool is_command = entry->kind == CNK_ENTRY_COMMAND && !cnk_log_own_command(entry);
    if (!is_batch && !is_command) return;

    const int64_t id = (int64_t)cnk_load_le64(entry->aux + (is_batch ? 0 : 8));
    const int32_t sequence = cnk_log_sequence_next(log, id);
    if (sequence < 0) return;

    producer *p = source_of(log, id);
    const uint64_t upper = is_command ? cnk_load_le64(entry->aux) >> 16 : 0;
    if (upper > 0 || (is_batch && (cnk_load_le16(entry->aux + 10) & IS_SMALL)))
        p->next_number = upper << LOWER_BITS | (uint64_t)sequence;
    else if (p->next_number)
        p->next_number = widen(p->next_number, sequence);
}

void cnk_log_source_record(cnk_log *log, int64_t id, uint64_t next) {
    if (source_of(log, id)->next_number) return;

    cnk_wal_entry entry = command_for(log);
    cnk_store_le64(entry.aux, next >> LOWER_BITS << 16);
    cnk_store_le64(entry.aux + 8, (uint64_t)id);
    if (cnk_log_reserve(log) || cnk_wal_append(log->stream, &entry, NULL)) return; /* the next batch tries again */

    cnk_log_appended(log, &entry);
    cnk_log_source_appended(log, &entry);
    CNK_ASSERT(source_of(log, id)->next_number == next);
}

int64_t cnk_log_source_mark(const producer *p) {
    return MARK_OF_ZERO - (int64_t)(widen(p->next_number, sequence_after(&p->committed)) >> LOWER_BITS);
}

void cnk_log_source_restore(cnk_log *log, int64_t id) {
    producer *p = source_of(log, id);
    producer_window *w = &p->committed;
    if (w->count == 0 || w->batch[w->count - 1].timestamp > MARK_OF_ZERO) return;

    const uint64_t upper = (uint64_t)(MARK_OF_ZERO - w->batch[w->count - 1].timestamp);
    p->next_number = upper << LOWER_BITS | (uint64_t)sequence_after(w);
}
