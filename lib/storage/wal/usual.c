/* See usual.h. sizes.c reads the size with the log's mutex held. */
#include "storage/wal/usual.h"

#include "storage/wal/internal.h"

uint64_t cnk_wal_usual_get(cnk_wal *wal) {
    pthread_mutex_lock(&wal->mutex);
    const uint64_t bytes = wal->usual_bytes;
    pthread_mutex_unlock(&wal->mutex);
    return bytes;
}

void cnk_wal_usual_set(cnk_wal *wal, uint64_t bytes) {
    pthread_mutex_lock(&wal->mutex);
    wal->usual_bytes = bytes < wal->options.file_bytes ? bytes : wal->options.file_bytes;
    pthread_mutex_unlock(&wal->mutex);
}
