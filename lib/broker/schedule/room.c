/* Shares the room of a full disk (Y17). A scheduling topic's stream may use the WAL's headroom, since only appends can free its
 * space. This file keeps all other appends of the topic out of that headroom. */
#include "broker/schedule/runner.h"

int cnk_schedule_room(const cnk_partition *p, size_t bytes) {
    if (cnk_replica_is_nearly_full(p->replica)) return CHRONIK_ENOSPC;

    /* The WAL may charge a large entry twice. */
    return cnk_wal_port_room(cnk_replica_shard_port(p->shard->replicas), 2 * (uint64_t)bytes + CNK_WAL_ENTRY_BYTES);
}

bool cnk_schedule_has_room_to_cancel(const cnk_partition *p) {
    const cnk_wal *wal = p->shard->broker->wal;
    return cnk_wal_is_full(wal) ? cnk_wal_headroom(wal) == CNK_HEADROOM_AMPLE : cnk_replica_is_nearly_full(p->replica);
}
