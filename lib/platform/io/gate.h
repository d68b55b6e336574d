/* What a node puts between itself and the world that it was given: see gate.c. */
#ifndef CNK_IO_GATE_H
#define CNK_IO_GATE_H

#include <stdbool.h>
#include <stddef.h>

#include <chronik/error.h>
#include <chronik/io.h>

typedef struct cnk_io_gate cnk_io_gate;

/* All is borrowed, and must outlive the result. host_loops: the loops are not the node's, so that a message cannot be
 * taken back from them. inline_jobs: jobs run on the loops. Nothing gets through before cnk_io_gate_open. On a thread on
 * which the loops' functions may be called. ENOMEM. */
int cnk_io_gate_new(const chronik_io *io, const chronik_loop *const *loops, size_t loop_count, bool host_loops,
                    bool inline_jobs, chronik_error *err, cnk_io_gate **ret_world);
const chronik_io *cnk_io_gate_io(cnk_io_gate *world);
/* Works like cnk_jobs_reserve, for the io of a gate that has the lane of queries. */
int cnk_io_gate_reserve(const chronik_io *io, unsigned lanes, chronik_error *err);
const chronik_loop *cnk_io_gate_loop(cnk_io_gate *world, size_t i);
bool cnk_io_gate_has_packs_lane(const cnk_io_gate *world); /* the jobs run on the library's own threads */
/* Returns the io that the gate was given. */
const chronik_io *cnk_io_gate_inner(const cnk_io_gate *world);
/* Messages and jobs go through from now on, those that waited first. As cnk_io_gate_new. */
void cnk_io_gate_open(cnk_io_gate *world);
/* Drops what has not got through. When nothing uses the io and the loops any more. NULL-safe. */
void cnk_io_gate_free(cnk_io_gate *world);

#endif
