/* Slabs: the memory in which a port builds its blocks, and from which readers at the tail are served. The port's
 * thread owns them; a job makes the next one ahead. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "storage/wal/internal.h"

/* Without its pages. NULL: no memory. */
static cnk_wal_slab *slab_make(cnk_wal_port *port, size_t size) {
    cnk_wal_slab *slab = cnk_calloc(1, sizeof *slab);
    if (!slab) return NULL;
    slab->port = port;
    slab->size = size;
    return slab;
}

void cnk_wal_slab_free(cnk_wal_slab *slab) {
    if (!slab) return;
    cnk_pages_free(slab->data, slab->size);
    cnk_free(slab);
}

void cnk_wal_slab_ref(cnk_wal_slab *slab) {
    slab->refs++;
    if (slab->readers++ == 0) slab->port->held_bytes += slab->size;
}
void cnk_wal_slab_unref(cnk_wal_slab *slab) {
    CNK_ASSERT(slab->readers > 0);
    slab->readers--;
    if (slab->port) {
        if (slab->readers == 0) slab->port->held_bytes -= slab->size;
        cnk_wal_slab_release(slab);
    } else if (slab->readers == 0) {
        cnk_wal_slab_free(slab);
    }
}
void cnk_wal_slab_keep(cnk_wal_slab *slab) { slab->port = NULL; }
uint64_t cnk_wal_port_held_bytes(const cnk_wal_port *port) { return port->held_bytes; }

void cnk_wal_slabs_evict(cnk_wal_port *port) {
    while (port->slab_bytes > port->wal->options.cache_bytes && port->slab_count > 1) {
        cnk_wal_slab *oldest = cnk_wal_slab_nth(port, port->slab_first);
        if (oldest->in_flight > 0) break;
        port->slab_first++;
        port->slab_count--;
        port->slab_bytes -= oldest->size;
        cnk_wal_slab_release(oldest);
    }
}

/* New pages cost their first writer dearly: two megabytes to be cleared, and on a virtual machine to be had from its
 * host first, milliseconds in all. So the next slab is made by a job, which touches each page. */
static int64_t ahead_step(chronik_job *job) {
    cnk_wal_slab *slab = CNK_CONTAINER(job, cnk_wal_port, ahead.job)->ahead.slab;
    slab->data = cnk_pages_alloc(slab->size);
    for (size_t pos = 0; slab->data && pos < slab->size; pos += CNK_WAL_ALIGN)
        ((volatile uint8_t *)slab->data)[pos] = 0;
    return CHRONIK_JOB_DONE;
}

static void ahead_done(chronik_job *job) {
    cnk_wal_port *port = CNK_CONTAINER(job, cnk_wal_port, ahead.job);
    cnk_wal_slab *slab = port->ahead.slab;
    port->ahead.slab = NULL;
    slab->refs = 1;
    if (slab->data)
        cnk_wal_slab_release(slab);
    else
        cnk_wal_slab_free(slab);
    if (port->draining) cnk_wal_kick(port);
}

/* Not while the log is shut down: rows of the last checkpoint come after the port has drained, and nobody would wait for
 * the job. */
void cnk_wal_slab_ahead(cnk_wal_port *port) {
    if (atomic_load(&port->wal->shutdown)) return;
    port->ahead.slab = slab_make(port, CNK_WAL_SLAB_BYTES);
    if (!port->ahead.slab) return; /* it will be made when it is needed */
    port->ahead.job = (chronik_job){.loop = port->loop, .step = ahead_step, .done = ahead_done};
    port->wal->io->jobs_ops->submit(port->wal->io->jobs, CHRONIK_LANE_BACKGROUND, &port->ahead.job);
}

cnk_wal_slab *cnk_wal_slab_new(cnk_wal_port *port, size_t size) {
    if (port->slab_count == port->slabs_capacity) {
        uint32_t capacity = port->slabs_capacity ? port->slabs_capacity * 2 : 16;
        cnk_wal_slab **slabs = cnk_malloc(capacity * sizeof *slabs);
        if (!slabs) return NULL;
        for (uint32_t n = 0; n < port->slab_count; n++)
            slabs[(port->slab_first + n) & (capacity - 1)] = cnk_wal_slab_nth(port, port->slab_first + n);
        cnk_free(port->slabs);
        port->slabs = slabs;
        port->slabs_capacity = capacity;
    }
    cnk_wal_slab *slab = NULL;
    if (size == CNK_WAL_SLAB_BYTES && port->pool) {
        slab = port->pool;
        port->pool = slab->next;
        port->pool_count--;
    } else {
        slab = slab_make(port, size);
        if (!slab) return NULL;
        slab->data = cnk_pages_alloc(size);
        if (!slab->data) {
            cnk_wal_slab_free(slab);
            return NULL;
        }

        /* A log that stays nearly idle would pay for a whole huge page, in memory and in the time of its start. */
        if (port->slab_count == 0) cnk_pages_make_sparse(slab->data, size);
    }
    slab->used = 0;
    slab->in_flight = 0;
    slab->refs = 1;
    slab->readers = 0;
    slab->next = NULL;
    slab->seq = port->slab_first + port->slab_count;
    port->slabs[slab->seq & (port->slabs_capacity - 1)] = slab;
    port->slab_count++;
    port->slab_bytes += size;
    return slab;
}

void cnk_wal_slabs_free(cnk_wal_port *port) {
    for (uint32_t n = 0; n < port->slab_count; n++) {
        cnk_wal_slab *slab = cnk_wal_slab_nth(port, port->slab_first + n);
        if (slab->port) cnk_wal_slab_free(slab);
    }
    while (port->pool) {
        cnk_wal_slab *slab = port->pool;
        port->pool = slab->next;
        cnk_wal_slab_free(slab);
    }
    cnk_wal_slab_free(port->ahead.slab);
    cnk_free(port->slabs);
}

const uint8_t *cnk_wal_port_cached(const cnk_wal_port *port, uint32_t seq, uint32_t pos, cnk_wal_slab **ret_slab) {
    if (seq == 0 || seq - port->slab_first >= port->slab_count) return NULL;
    *ret_slab = cnk_wal_slab_nth(port, seq);
    return (*ret_slab)->data + pos;
}
