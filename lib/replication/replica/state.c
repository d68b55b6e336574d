/* A replica's state in the WAL's checkpoints, and its recovery from there.
 *
 * Little-endian; the checkpoint has a CRC over it:
 *   0 u32 "CREP" · 4 u16 version (1) · 6 u16 must-understand flags (1: TAGGED)
 *   8 the configuration (config.c) · u32 length and bytes of the log's state · u32 length and bytes of the machine's
 *   if TAGGED: the tags of terms (tags.h). Only with level 3 of the feature `cluster`
 * All parts are as of the commit index, which the checkpoint carries as the applied index.
 *
 * Crash rule: entries after the applied index are replayed from the WAL. Runs on the opening thread; may block. */
#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/replica/fsck.h"
#include "replication/replica/internal.h"

#define MAGIC UINT32_C(0x50455243) /* "CREP" */
#define VERSION 1
#define TAGGED 1u

typedef struct parts {
    const uint8_t *log, *machine;
    uint32_t log_len, machine_len;
} parts;

static size_t length_open(cnk_writer *w);
static void length_close(cnk_writer *w, size_t at);
static int read_parts(cnk_replica *r, const uint8_t *blob, size_t len, uint64_t index, parts *ret_parts);
static int read_config(cnk_replica *r, cnk_reader *in, uint64_t index);
static int replay_configs(cnk_replica *r, uint64_t applied, chronik_error *err);
static int replay_commands(cnk_replica *r, uint64_t from, uint64_t to, bool ahead, chronik_error *err);
static int read_payload(const cnk_replica *r, const cnk_wal_place *place, uint8_t **ret_buf, chronik_error *err);
static int damaged(const cnk_replica *r, int code, chronik_error *err);

int cnk_replica_state_write(const cnk_replica *r, cnk_writer *out) {
    return cnk_replica_state_with(r, cnk_members_of_commit(r), out);
}

int cnk_replica_state_keep(cnk_replica *r) {
    cnk_writer state;
    cnk_writer_growing(&state, CNK_WAL_BLOB_MAX);
    const int rc = cnk_replica_state_write(r, &state);
    if (rc == 0)
        cnk_wal_stream_blob_keep(r->stream, &state, r->commit_index);
    else
        cnk_writer_free(&state);
    return rc;
}

int cnk_replica_state_with(const cnk_replica *r, const cnk_replica_config *members, cnk_writer *out) {
    const cnk_replica_shard_options *o = &r->shard->options;
    const bool tagged = r->tags.count > 0 && o->saves_tags && o->saves_tags(o->arg);
    cnk_write_le32(out, MAGIC);
    cnk_write_le16(out, VERSION);
    cnk_write_le16(out, tagged ? TAGGED : 0);
    cnk_replica_config_write(out, members);
    size_t at = length_open(out);
    int rc = cnk_log_snapshot(r->log, out);
    if (rc != 0) return rc;
    length_close(out, at);
    at = length_open(out);
    if (r->events->snapshot) rc = r->events->snapshot(r->arg, out);
    if (rc != 0) return rc;
    length_close(out, at);
    if (tagged) cnk_tags_write(&r->tags, r->commit_index, out);
    return out->error;
}

static uint64_t applied_of(const cnk_wal_stream *stream, size_t *ret_len) {
    const uint8_t *state;
    uint64_t applied;
    cnk_wal_stream_blob(stream, &state, ret_len, &applied);
    return applied;
}

static bool is_copy(const cnk_wal_stream *stream) {
    const uint64_t name = cnk_wal_stream_state(stream)->id;
    return name != CNK_STREAM_GROUP(name);
}

bool cnk_replica_is_unfinished(const cnk_wal_stream *stream) {
    size_t len;
    const uint64_t applied = applied_of(stream, &len);
    return is_copy(stream) && (len == 0 || applied > cnk_wal_stream_state(stream)->last_index);
}

/* Of two copies the later one has more. Or it has the same, and has not taken part yet, so either will do. */
int cnk_replica_copies_find(cnk_wal *wal, cnk_map *ret_copies) {
    cnk_wal_stream *stream;
    size_t len;
    for (size_t it = 0; (stream = cnk_wal_recovered_next(wal, &it)) != NULL;) {
        const uint64_t group = CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id);
        if (!is_copy(stream) || cnk_replica_is_unfinished(stream)) continue;
        const cnk_wal_stream *other = cnk_map_get(ret_copies, group);
        if (other && applied_of(other, &len) > applied_of(stream, &len)) continue;
        if (cnk_map_put(ret_copies, group, stream) != 0) return CHRONIK_ENOMEM;
    }
    return 0;
}

bool cnk_replica_is_left_over(const cnk_map *copies, const cnk_wal_stream *stream) {
    const cnk_wal_stream *newest = cnk_map_get(copies, CNK_STREAM_GROUP(cnk_wal_stream_state(stream)->id));
    return newest ? newest != stream : cnk_replica_is_unfinished(stream);
}

int cnk_replica_restore(cnk_replica *r, chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    const uint8_t *blob = NULL;
    size_t len = 0;
    uint64_t applied = 0;
    parts p = {0};
    cnk_wal_stream_blob(r->stream, &blob, &len, &applied);
    int rc = len > 0 ? read_parts(r, blob, len, applied, &p) : 0;
    if (rc == 0 && applied > state->last_index) rc = CHRONIK_ECORRUPT;
    if (rc != 0) return damaged(r, rc, err);
    if (p.log && state->released_index == 0) r->config_index = 1; /* the first entry of every stream */
    rc = replay_configs(r, applied, err);
    if (rc != 0) return rc;
    /* A sole voter's durable entries are committed: nobody else can have another opinion (S4 made them durable). Of others what is in
     * packs is known to be: nothing else gets there. */
    r->commit_index = cnk_replica_sole(r) && r->past_count == 0 ? state->last_index : applied;
    const uint64_t packed =
        r->shard->options.tier ? cnk_tier_packed_to(r->shard->options.tier, state->id, state->released_index) : 0;
    if (packed > r->commit_index && packed <= state->last_index) r->commit_index = packed;
    cnk_members_committed(r);
    rc = cnk_log_new(&r->shard->options.log, r->stream, p.log, p.log_len, applied, r->commit_index, err, &r->log);
    if (rc != 0) return rc;
    if (p.machine_len > 0 && r->events->restore) {
        rc = r->events->restore(r->arg, p.machine, p.machine_len, applied);
        if (rc != 0) return damaged(r, rc, err);
    }
    if (r->command_index > applied && r->events->apply)
        rc = replay_commands(r, applied + 1, r->commit_index, false, err);
    if (rc == 0 && r->command_index > r->commit_index && r->events->received)
        rc = replay_commands(r, r->commit_index + 1, state->last_index, true, err);
    if (rc != 0) return rc;
    cnk_wal_stream_commit_set(r->stream, r->commit_index);
    cnk_wal_stream_blob_forget(r->stream);
    /* What was trimmed after the checkpoint was kept for this: the state covers it now. */
    uint64_t trimmed = state->first_index - 1;
    cnk_wal_stream_release(r->stream, trimmed < r->commit_index ? trimmed : r->commit_index);
    return 0;
}

int cnk_replica_restore_copy(cnk_replica *r, const uint8_t *state, size_t len, uint64_t index, chronik_error *err) {
    parts p = {0};
    int rc = read_parts(r, state, len, index, &p);
    if (rc != 0) return damaged(r, rc, err);
    r->commit_index = index;
    cnk_wal_stream_commit_set(r->stream, index);
    rc = cnk_log_new(&r->shard->options.log, r->stream, p.log, p.log_len, index, index, err, &r->log);
    if (rc == 0 && p.machine_len > 0 && r->events->restore)
        rc = r->events->restore(r->arg, p.machine, p.machine_len, index);
    return rc;
}

int cnk_replica_outcomes_note(cnk_map *by_stream, uint64_t stream, const uint8_t *state, size_t len,
                              uint64_t applied_index) {
    if (len == 0) return 0;

    cnk_reader in = cnk_reader_of(state, len);
    cnk_replica_config config;
    (void)cnk_read_le64(&in);
    int rc = cnk_replica_config_read(&in, &config);
    const uint32_t log_len = cnk_read_le32(&in);
    const uint8_t *log = cnk_read_bytes(&in, log_len);

    if (rc == 0 && in.error == 0) rc = cnk_log_outcomes_note(by_stream, stream, log, log_len, applied_index);
    return rc == CHRONIK_ENOMEM ? rc : 0;
}

int cnk_replica_state_machine(const uint8_t *state, size_t len, const uint8_t **ret_machine, size_t *ret_len) {
    cnk_reader in = cnk_reader_of(state, len);
    cnk_replica_config config;
    (void)cnk_read_le64(&in); /* magic, version and flags, which are checked when it is restored */
    const int rc = cnk_replica_config_read(&in, &config);
    if (rc != 0) return rc;
    (void)cnk_read_bytes(&in, cnk_read_le32(&in));
    const uint32_t machine_len = cnk_read_le32(&in);
    const uint8_t *machine = cnk_read_bytes(&in, machine_len);
    if (in.error != 0) return CHRONIK_ECORRUPT;
    *ret_machine = machine;
    *ret_len = machine_len;
    return 0;
}

static size_t length_open(cnk_writer *w) {
    size_t at = w->len;
    cnk_write_le32(w, 0);
    return at;
}

static void length_close(cnk_writer *w, size_t at) {
    if (w->error == 0) cnk_store_le32(w->data + at, (uint32_t)(w->len - at - 4));
}

static int read_parts(cnk_replica *r, const uint8_t *blob, size_t len, uint64_t index, parts *ret_parts) {
    cnk_reader in = cnk_reader_of(blob, len);
    uint32_t magic = cnk_read_le32(&in);
    uint16_t version = cnk_read_le16(&in), flags = cnk_read_le16(&in);
    if (in.error != 0 || magic != MAGIC || version != VERSION || (flags & ~TAGGED) != 0) return CHRONIK_ECORRUPT;
    int rc = read_config(r, &in, 0);
    if (rc != 0) return rc;
    ret_parts->log_len = cnk_read_le32(&in);
    ret_parts->log = cnk_read_bytes(&in, ret_parts->log_len);
    ret_parts->machine_len = cnk_read_le32(&in);
    ret_parts->machine = cnk_read_bytes(&in, ret_parts->machine_len);
    if ((flags & TAGGED) && cnk_tags_read(&r->tags, index, &in) != 0) return CHRONIK_ECORRUPT;
    return in.error != 0 || cnk_reader_left(&in) != 0 ? CHRONIK_ECORRUPT : 0;
}

static int read_config(cnk_replica *r, cnk_reader *in, uint64_t index) {
    cnk_replica_config config;
    cnk_replica_shared *shared = NULL;
    int rc = cnk_replica_config_read(in, &config);
    if (rc == 0) rc = cnk_members_ready(r, &config, &shared);
    if (rc == 0) cnk_members_adopt(r, shared, index);
    return rc;
}

/* The newest configuration in the stream holds, committed or not (Raft, section 6). */
static int replay_configs(cnk_replica *r, uint64_t applied, chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(r->stream);
    uint64_t from = applied > state->released_index ? applied : state->released_index;
    for (uint64_t index = from + 1; index <= state->last_index; index++) {
        cnk_wal_place place;
        uint8_t *buf = NULL;
        if (cnk_wal_find_index(r->stream, index, &place) != 0) return damaged(r, CHRONIK_ECORRUPT, err);
        if (place.entry.kind == CNK_ENTRY_COMMAND && !cnk_log_own_command(&place.entry)) r->command_index = index;
        cnk_tags_appended(&r->tags, &place.entry, applied);
        if (place.entry.kind != CNK_ENTRY_CONFIG) continue;
        int rc = read_payload(r, &place, &buf, err);
        if (rc != 0) return rc;
        cnk_reader in = cnk_reader_of(buf, place.entry.len);
        rc = read_config(r, &in, index);
        cnk_free(buf);
        if (rc != 0) return damaged(r, rc, err);
    }
    return 0;
}

/* `ahead`: they are not committed, as far as is known. */
static int replay_commands(cnk_replica *r, uint64_t from, uint64_t to, bool ahead, chronik_error *err) {
    for (uint64_t index = from; index <= to; index++) {
        cnk_wal_place place;
        uint8_t *buf = NULL;
        if (cnk_wal_find_index(r->stream, index, &place) != 0) return damaged(r, CHRONIK_ECORRUPT, err);
        if (place.entry.kind != CNK_ENTRY_COMMAND || cnk_log_own_command(&place.entry)) continue;
        int rc = read_payload(r, &place, &buf, err);
        if (rc != 0) return rc;
        rc = ahead ? r->events->received(r->arg, r, index, buf, place.entry.len)
                   : r->events->apply(r->arg, r, index, buf, place.entry.len);
        cnk_free(buf);
        if (rc != 0) return damaged(r, rc, err);
    }
    return 0;
}

static int read_payload(const cnk_replica *r, const cnk_wal_place *place, uint8_t **ret_buf, chronik_error *err) {
    if (place->entry.len > CNK_REPLICA_COMMAND_BYTES_MAX) return damaged(r, CHRONIK_ECORRUPT, err);
    uint8_t *buf = cnk_malloc(place->entry.len + 1u);
    if (buf == NULL) return damaged(r, CHRONIK_ENOMEM, err);
    int rc = cnk_wal_recovered_read(r->shard->options.wal, place, buf, err);
    if (rc == CHRONIK_ENOTFOUND) rc = damaged(r, CHRONIK_ECORRUPT, err);
    if (rc == 0)
        *ret_buf = buf;
    else
        cnk_free(buf);
    return rc;
}

static int damaged(const cnk_replica *r, int code, chronik_error *err) {
    return cnk_error(err, code, 0, "stream %llu: %s", (unsigned long long)r->id,
                     code == CHRONIK_ENOMEM
                         ? "no memory to recover it"
                         : "its checkpoint or its entries are damaged or missing; see chronikd fsck");
}
