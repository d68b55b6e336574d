/* A data directory that a rebuild has open, without a broker: a source, or the new one. */
#ifndef CNK_DATADIR_REBUILD_SITE_H
#define CNK_DATADIR_REBUILD_SITE_H

#include "platform/base/map.h"
#include "replication/replica/manifest.h"
#include "node/datadir/rebuild.h"
#include "replication/meta/meta.h"

typedef struct cnk_site {
    const cnk_rebuild_options *of;
    char wal_dir[4400], pack_dir[4400];
    cnk_wal *wal;
    cnk_tier *tier;
    cnk_replica_shard *replicas;
    cnk_meta *meta;
    cnk_map streams;   /* cnk_site_stream, by group */
    size_t unreadable; /* streams that are not among them */
    chronik_error fenced;
    int drained_code;
    bool drained;
} cnk_site;

typedef struct cnk_site_stream {
    cnk_site *site;
    uint64_t group;
    cnk_wal_stream *stream; /* of a source */
    cnk_replica *replica;
    cnk_manifest *manifest; /* the machine: a partition's segments; or */
    uint8_t *state;         /* a coordinator's, as it is */
    size_t state_len;
} cnk_site_stream;

/* Their argument is a cnk_site_stream. The metadata's go to the site's machine. */
extern const cnk_replica_events cnk_site_events;

/* All entries of the directory count as committed. *site is zeroed, and is to be closed also after a failure. */
int cnk_site_open(cnk_site *site, const cnk_rebuild_options *options, const char *dir, chronik_error *err);
int cnk_site_close(cnk_site *site);                            /* 0: all that was appended is durable */
cnk_site_stream *cnk_site_add(cnk_site *site, uint64_t group); /* NULL: no memory */

#endif
