/* Opens and closes the directories of a rebuild. Replicas of a source never start: they only bring their state up to their last entry. */
#include "node/datadir/rebuild_site.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"

/* ---- the machines ----------------------------------------------------------------------------------------------------- */

static int on_apply(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len) {
    cnk_site_stream *s = arg;
    return s->group == CNK_META_STREAM
               ? cnk_meta_apply(s->site->meta, replica, index, command, len)
               : cnk_replica_manifest_apply(&s->manifest, s->site->tier, s->group, index, command, len);
}

static int on_snapshot(void *arg, cnk_writer *out) {
    const cnk_site_stream *s = arg;
    if (s->group == CNK_META_STREAM) return cnk_meta_snapshot(s->site->meta, out);
    if (s->manifest) return cnk_replica_manifest_snapshot(s->manifest, out);
    cnk_write_bytes(out, s->state, s->state_len);
    return out->error;
}

static int on_restore(void *arg, const uint8_t *state, size_t len, uint64_t applied_index) {
    cnk_site_stream *s = arg;
    if (s->group == CNK_META_STREAM) return cnk_meta_restore(s->site->meta, state, len, applied_index);
    if (cnk_replica_manifest_is(state, len))
        return cnk_replica_manifest_restore(&s->manifest, s->site->tier, s->group, state, len);
    s->state = cnk_memdup(state, len);
    s->state_len = len;
    return s->state ? 0 : CHRONIK_ENOMEM;
}

const cnk_replica_events cnk_site_events = {
    .apply = on_apply, .received = on_apply, .snapshot = on_snapshot, .restore = on_restore};

static const char *no_value(void *arg, const char *name) {
    (void)arg;
    (void)name;
    return NULL;
}

static void on_published(void *arg, cnk_meta_image *image) {
    (void)arg;
    (void)image;
}

/* ---- opening ---------------------------------------------------------------------------------------------------------- */

static void on_fenced(void *arg, const chronik_error *why) {
    cnk_error_because(&((cnk_site *)arg)->fenced, why->code ? why->code : CHRONIK_EFENCED, why);
}

/* The download has verified the pack. So an I/O error is this disk's, and the backup still has the records. */
static void on_damaged(void *arg, uint64_t stream, const chronik_error *what) {
    cnk_site *site = arg;
    (void)stream;
    if (!site->tier && what->code == CHRONIK_EIO) on_fenced(site, what);
}

cnk_site_stream *cnk_site_add(cnk_site *site, uint64_t group) {
    cnk_site_stream *s = cnk_calloc(1, sizeof *s);
    if (s && cnk_map_put(&site->streams, group, s) == 0) {
        *s = (cnk_site_stream){.site = site, .group = group};
        return s;
    }
    cnk_free(s);
    return NULL;
}

static void stream_free(cnk_site_stream *s) {
    cnk_replica_manifest_free(s->manifest);
    cnk_free(s->state);
    cnk_free(s);
}

/* Damage does not end the rebuild: other copies may have the stream. */
static int recover(cnk_site *site, cnk_wal_stream *stream, chronik_error *err) {
    const cnk_wal_state *state = cnk_wal_stream_state(stream);
    chronik_error why = CHRONIK_ERROR_INIT;
    cnk_site_stream *s = cnk_site_add(site, CNK_STREAM_GROUP(state->id));
    if (!s) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    s->stream = stream;
    const int rc = state->damaged ? CHRONIK_ECORRUPT
                                  : cnk_replica_recover(site->replicas, stream, &cnk_site_events, s, &why, &s->replica);
    if (rc == CHRONIK_EUNSUPPORTED) return cnk_error(err, rc, 0, "a later version has written it; use that one");
    if (rc == CHRONIK_ENOMEM || rc == CHRONIK_EIO) return cnk_error_because(err, rc, &why);
    if (rc == 0) cnk_log_committed(cnk_replica_log(s->replica), state->last_index);
    site->unreadable += rc != 0;
    return 0;
}

int cnk_site_open(cnk_site *site, const cnk_rebuild_options *o, const char *dir, chronik_error *err) {
    const cnk_meta_options meta = {.broker_value = no_value, .published = on_published, .node_id = o->self.node};
    cnk_wal_options wal = CNK_WAL_OPTIONS_INIT;
    cnk_tier_options tier = CNK_TIER_OPTIONS_INIT;
    site->of = o;
    snprintf(site->wal_dir, sizeof site->wal_dir, "%s/wal", dir);
    snprintf(site->pack_dir, sizeof site->pack_dir, "%s/packs", dir);
    wal.dir = site->wal_dir;
    wal.file_bytes = o->file_bytes;
    wal.seal_after_ms = 0;
    tier.dir = site->pack_dir;
    tier.objects = o->objects;
    tier.open_files_max = 64;
    int rc = cnk_wal_open(o->io, &wal, NULL, NULL, err, &site->wal);
    if (!rc)
        rc = cnk_tier_open(o->io, site->wal, &tier, &(cnk_tier_events){.damaged = on_damaged}, site, err, &site->tier);
    if (!rc && site->fenced.code) rc = cnk_error_because(err, site->fenced.code, &site->fenced);
    if (rc) return rc;
    const cnk_replica_shard_options shard = {
        .io = o->io,
        .loop = o->loop,
        .wal = site->wal,
        .tier = site->tier,
        .self = o->self,
        .log = {.cold = cnk_tier_cold(site->tier), .producers_per_log_max = UINT32_MAX, .producers_max = UINT32_MAX},
        .fenced = on_fenced,
        .joins = true,
        .arg = site};
    rc = cnk_meta_new(&meta, &site->meta);
    if (!rc) rc = cnk_replica_shard_open(&shard, &site->replicas);
    if (rc) return cnk_error(err, rc, 0, "out of memory");
    cnk_wal_stream *stream;
    cnk_map copies = {0};
    if (cnk_replica_copies_find(site->wal, &copies)) rc = cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    for (size_t it = 0; !rc && (stream = cnk_wal_recovered_next(site->wal, &it)) != NULL;)
        if (!cnk_replica_is_left_over(&copies, stream)) rc = recover(site, stream, err);
    cnk_map_free(&copies);
    return rc;
}

/* ---- closing ---------------------------------------------------------------------------------------------------------- */

static void on_wal_drained(void *arg, int code) {
    cnk_site *site = arg;
    site->drained_code = code;
    site->drained = true;
}

static void on_tier_drained(void *arg) { cnk_replica_shard_drain(((cnk_site *)arg)->replicas, on_wal_drained, arg); }
static bool is_drained(void *arg) { return ((const cnk_site *)arg)->drained; }

int cnk_site_close(cnk_site *site) {
    cnk_site_stream *s;
    if (site->replicas) {
        cnk_tier_drain(site->tier, on_tier_drained, site);
        site->of->wait(site->of->arg, is_drained, site);
    }
    cnk_replica_shard_close(site->replicas);
    for (size_t it = 0; (s = cnk_map_next(&site->streams, &it)) != NULL;) stream_free(s);
    cnk_map_free(&site->streams);
    cnk_meta_free(site->meta);
    cnk_tier_free(site->tier);
    cnk_wal_free(site->wal);
    return site->drained_code;
}
