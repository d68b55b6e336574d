/* The LINK state of a log.
 *
 * A LINK entry is a command of the log's own. Its payload has the state's bytes, and its aux has the rest, little-endian:
 *   0 u16 LOG_COMMAND_LINK · 2 u8 flags (1: forwards, 2: promoted) · 3 u8 1 if all producers are forgotten · 4 zeros
 *   8 i64 confirmed position; of a mirror, the highest end of its source, or 0
 * In the log's snapshot: u8 flags · i64 confirmed position · u16 length · bytes.
 *
 * Invariant: log->link is a chain from the newest entry back. It has each uncommitted entry, then the last committed one.
 *
 * Owner: the thread of the stream's shard. */
#include "storage/log/link.h"

#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/log/internal.h"

enum { FORWARDS = 1, PROMOTED = 2 };

struct link_entry {
    link_entry *older;
    uint64_t index;
    cnk_log_link state;
};

static uint8_t flags_of(const cnk_log_link *state) {
    return state->forwards ? FORWARDS : state->promoted ? PROMOTED : 0;
}

static link_entry *last_up_to(const cnk_log *log, uint64_t index) {
    link_entry *e = log->link;
    while (e && e->index > index) e = e->older;
    return e;
}

/* Frees the entries from *chain back to `kept`, which stays. */
static void free_until(link_entry **chain, const link_entry *kept) {
    while (*chain && *chain != kept) {
        link_entry *e = *chain;
        *chain = e->older;
        cnk_free(e);
    }
}

const cnk_log_link *cnk_log_link_committed(const cnk_log *log) {
    const link_entry *e = last_up_to(log, log->commit_index);
    return e ? &e->state : NULL;
}

const cnk_log_link *cnk_log_link_newest(const cnk_log *log) { return log->link ? &log->link->state : NULL; }

int64_t cnk_log_link_held(const cnk_log *log) {
    int64_t held = cnk_log_link_committed(log) ? INT64_MAX : 0;
    for (const link_entry *e = log->link; e; e = e->older) {
        const int64_t confirmed = e->state.forwards ? e->state.confirmed : 0;
        if (confirmed < held) held = confirmed;
    }
    return held;
}

bool cnk_log_link_is_position(uint16_t kind, const uint8_t aux[16]) {
    return kind == CNK_ENTRY_COMMAND && cnk_load_le16(aux) == LOG_COMMAND_LINK && aux[2] == FORWARDS;
}

int cnk_log_check_link(const cnk_log *log, const cnk_log_link *state, cnk_wal_entry *ret_entry) {
    size_t pending = 0;
    CNK_ASSERT(state->len <= CNK_LOG_LINK_BYTES_MAX && state->confirmed >= 0);
    for (const link_entry *e = log->link; e && e->index > log->commit_index; e = e->older) pending++;
    if (pending >= CNK_LOG_LINKS_PENDING_MAX) return CHRONIK_EAGAIN;
    *ret_entry = (cnk_wal_entry){.kind = CNK_ENTRY_COMMAND, .len = state->len};
    cnk_store_le16(ret_entry->aux, LOG_COMMAND_LINK);
    ret_entry->aux[2] = flags_of(state);
    ret_entry->aux[3] = state->promoted;
    cnk_store_le64(ret_entry->aux + 8, (uint64_t)state->confirmed);
    return 0;
}

static int prepare(cnk_log *log, uint8_t flags, int64_t confirmed, const void *bytes, size_t len) {
    if (flags > PROMOTED || confirmed < 0 || len > CNK_LOG_LINK_BYTES_MAX) return CHRONIK_ECORRUPT;
    if (log->next_link == NULL && (log->next_link = cnk_malloc(sizeof *log->next_link)) == NULL) return CHRONIK_ENOMEM;
    log->next_link->state = (cnk_log_link){
        .forwards = flags == FORWARDS, .promoted = flags == PROMOTED, .confirmed = confirmed, .len = (uint16_t)len};
    if (len > 0) memcpy(log->next_link->state.bytes, bytes, len);
    return 0;
}

static void push_prepared(cnk_log *log, uint64_t index) {
    CNK_ASSERT(log->next_link != NULL);
    log->next_link->older = log->link;
    log->next_link->index = index;
    log->link = log->next_link;
    log->next_link = NULL;
}

int cnk_log_link_ready(cnk_log *log, const cnk_wal_entry *entry, const void *payload) {
    if (cnk_load_le16(entry->aux) != LOG_COMMAND_LINK) return 0;
    return prepare(log, entry->aux[2], (int64_t)cnk_load_le64(entry->aux + 8), payload, entry->len);
}

/* To the producers, a promotion is an expiry without bounds. */
void cnk_log_link_append(cnk_log *log, const cnk_wal_entry *entry, pending_entry *e) {
    push_prepared(log, entry->index);
    if (entry->aux[3] == 0) return;
    e->command = LOG_COMMAND_EXPIRE;
    e->seen.timestamp = e->seen.base_offset = INT64_MAX;
}

void cnk_log_link_commit(cnk_log *log, uint64_t index) {
    link_entry *e = last_up_to(log, index);
    if (e) free_until(&e->older, NULL);
}

void cnk_log_link_truncated(cnk_log *log, uint64_t last_index_kept) {
    free_until(&log->link, last_up_to(log, last_index_kept));
}

void cnk_log_link_free(cnk_log *log) {
    free_until(&log->link, NULL);
    cnk_free(log->next_link);
}

void cnk_log_link_write(const cnk_log_link *state, cnk_writer *out) {
    cnk_write_u8(out, flags_of(state));
    cnk_write_le64(out, (uint64_t)state->confirmed);
    cnk_write_le16(out, state->len);
    cnk_write_bytes(out, state->bytes, state->len);
}

int cnk_log_link_read(cnk_log *log, cnk_reader *r) {
    const uint8_t flags = cnk_read_u8(r);
    const int64_t confirmed = (int64_t)cnk_read_le64(r);
    const uint16_t len = cnk_read_le16(r);
    const uint8_t *bytes = cnk_read_bytes(r, len);
    const int rc = r->error != 0 ? CHRONIK_ECORRUPT : prepare(log, flags, confirmed, bytes, len);
    if (rc == 0) push_prepared(log, log->commit_index);
    return rc;
}
