/* Recovers the WAL and opens the packs as a start does, without changing them, and has the tier compare the two.
 *
 * Entries that an object store has are not missing. So the tier first learns each partition's segments, from its state in the
 * checkpoint and its later commands. The store itself is never asked.
 *
 * Owner: the calling thread. */
#include "replication/replica/fsck.h"

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "replication/replica/internal.h"
#include "replication/replica/manifest.h"

#define ROUNDS_MAX 1000 /* of a repair: each fills one missing range of every stream */

typedef struct survey {
    cnk_wal *wal;
    cnk_wal_stream **streams; /* those that a start keeps */
    size_t count, capacity;
    cnk_map outcomes; /* of their transactions, for a repair */
    uint64_t metadata;
    bool quarantine;
    const char *wal_dir;
    cnk_replica_before_cut *before_cut;
    void (*say)(void *arg, const char *sentence);
    void *say_arg;
} survey;

static int list_streams(survey *v) {
    cnk_wal_stream *stream;
    cnk_map copies = {0};
    int rc = cnk_replica_copies_find(v->wal, &copies);
    for (size_t it = 0; rc == 0 && (stream = cnk_wal_recovered_next(v->wal, &it)) != NULL;) {
        if (cnk_replica_is_left_over(&copies, stream)) continue;
        rc = cnk_array_reserve((void **)&v->streams, &v->capacity, v->count + 1, sizeof *v->streams);
        if (rc == 0) v->streams[v->count++] = stream;
    }
    cnk_map_free(&copies);
    return rc;
}

static int note_outcomes(survey *v, const cnk_wal_stream *stream) {
    const uint8_t *blob;
    size_t len;
    uint64_t applied;
    cnk_wal_stream_blob(stream, &blob, &len, &applied);
    return cnk_replica_outcomes_note(&v->outcomes, cnk_wal_stream_state(stream)->id, blob, len, applied);
}

/* Commands of other machines than the manifest are passed over. */
static int read_command(cnk_wal *wal, cnk_tier *tier, uint64_t group, const cnk_wal_place *place, chronik_error *err,
                        cnk_manifest **manifest) {
    uint8_t *command = cnk_malloc(place->entry.len + 1u);
    int rc = command ? cnk_wal_recovered_read(wal, place, command, err) : CHRONIK_ENOMEM;
    if (rc == 0 && cnk_replica_manifest_received(manifest, tier, group, place->entry.index, command,
                                                 place->entry.len) == CHRONIK_ENOMEM)
        rc = CHRONIK_ENOMEM;
    cnk_free(command);
    return rc;
}

static int read_manifest(cnk_wal *wal, cnk_tier *tier, const cnk_wal_stream *stream, chronik_error *err,
                         cnk_manifest **ret_manifest) {
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    const uint64_t group = CNK_STREAM_GROUP(state->id);
    const uint8_t *blob, *machine = NULL;
    size_t len, machine_len = 0;
    uint64_t applied;
    cnk_wal_place place;
    cnk_wal_stream_blob(stream, &blob, &len, &applied);
    int rc = len > 0 ? cnk_replica_state_machine(blob, len, &machine, &machine_len) : 0;
    if (rc == 0 && cnk_replica_manifest_is(machine, machine_len))
        rc = cnk_replica_manifest_restore(ret_manifest, tier, group, machine, machine_len);
    if (rc) return cnk_error(err, rc, 0, "stream %016llx: its state cannot be read", (unsigned long long)state->id);
    uint64_t index = applied > state->released_index ? applied : state->released_index;
    while (rc == 0 && cnk_wal_find_index(stream, ++index, &place) == 0)
        if (place.entry.kind == CNK_ENTRY_COMMAND && !cnk_log_own_command(&place.entry))
            rc = read_command(wal, tier, group, &place, err, ret_manifest);
    return rc;
}

static bool has_newer_packs(const survey *v, cnk_tier *tier) {
    for (size_t i = 0; i < v->count; i++)
        if (cnk_tier_stream_admit(tier, v->streams[i], NULL) != 0) return true;
    return false;
}

static int compare(const survey *v, const chronik_io *io, const char *dir, chronik_error *err) {
    cnk_tier_options options = CNK_TIER_OPTIONS_INIT;
    cnk_tier *tier = NULL;
    cnk_manifest **manifests = cnk_calloc(v->count + 1, sizeof *manifests);
    if (manifests == NULL) return CHRONIK_ENOMEM;
    options.dir = dir;
    options.objects = io; /* no segment is opened */
    options.inspects = true;
    int rc = cnk_tier_open(io, v->wal, &options, NULL, NULL, err, &tier);
    for (size_t i = 0; rc == 0 && i < v->count; i++)
        if (CNK_STREAM_GROUP(cnk_wal_stream_state(v->streams[i])->id) != v->metadata)
            rc = read_manifest(v->wal, tier, v->streams[i], err, &manifests[i]);
    if (rc == 0 && v->quarantine && has_newer_packs(v, tier)) rc = v->before_cut(v->say_arg, tier, v->wal_dir, err);
    if (rc == 0)
        rc = cnk_tier_check_streams(tier, v->streams, v->count, &v->outcomes, v->quarantine, v->say, v->say_arg, err);
    for (size_t i = 0; i < v->count; i++) cnk_replica_manifest_free(manifests[i]);
    cnk_free(manifests);
    cnk_tier_free(tier);
    return rc;
}

int cnk_replica_fsck(const chronik_io *io, const char *wal_dir, const char *packs_dir, uint64_t metadata,
                     cnk_replica_before_cut *before_cut, void (*say)(void *arg, const char *sentence), void *say_arg,
                     chronik_error *err) {
    survey v = {.metadata = metadata, .wal_dir = wal_dir, .before_cut = before_cut, .say = say, .say_arg = say_arg};
    chronik_error why = CHRONIK_ERROR_INIT;
    int rc = cnk_wal_inspect(io, wal_dir, &why, &v.wal), round = 0;
    if (rc == 0) rc = list_streams(&v);
    for (size_t i = 0; rc == 0 && before_cut && i < v.count; i++) rc = note_outcomes(&v, v.streams[i]);
    if (rc == 0) do {
            v.quarantine = before_cut && round++ < ROUNDS_MAX;
            why = (chronik_error)CHRONIK_ERROR_INIT;
            rc = compare(&v, io, packs_dir, &why);
        } while (rc == CHRONIK_EAGAIN && v.quarantine);
    cnk_log_outcomes_free(&v.outcomes);
    cnk_free(v.streams);
    cnk_wal_free(v.wal);
    if (rc == 0) return 0;
    return why.code == rc ? cnk_error_because(err, rc, &why)
                          : cnk_error(err, rc, 0, "%s: %s", packs_dir, chronik_strerror(rc));
}

void cnk_replica_sole_config_write(cnk_writer *w, const cnk_voter *member) {
    cnk_replica_config_write(w, &(cnk_replica_config){.new_ = {.count = 1, .voter = {*member}}});
}
