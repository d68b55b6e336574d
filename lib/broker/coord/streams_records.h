/* The records of streams groups, in Kafka's formats. streams_records.c has the bytes. Any thread. */
#ifndef CNK_COORD_STREAMS_RECORDS_H
#define CNK_COORD_STREAMS_RECORDS_H

#include "broker/coord/part_records.h"
#include "broker/coord/streams_request.h"

/* The inputs of a group's epoch, besides its members and topics. */
typedef struct cnk_streams_basis {
    int32_t ready_epoch; /* of the topology; -1: its topics are not ready */
    int32_t standbys;
} cnk_streams_basis;

typedef struct cnk_streams_tasks {
    cnk_assignment assigned[CNK_TASK_ROLES], revoking[CNK_TASK_ROLES]; /* a target has only the first */
} cnk_streams_tasks;

/* Sets record->more to a cnk_streams_basis (EPOCH), cnk_topology (EXTRA), cnk_streams_process (MEMBER) or
 * cnk_streams_tasks (TARGET, CURRENT). The sets in record->as are the active tasks. */
void cnk_streams_record_read(cnk_part_record *record, cnk_reader *r);

/* Values, behind their version. */
uint32_t cnk_streams_basis_write(cnk_writer *w, cnk_streams_basis basis); /* only tags; returns their number */
void cnk_streams_info_write(cnk_writer *w, const cnk_member_info *info, const cnk_streams_process *process);
void cnk_streams_target_write(cnk_writer *w, const cnk_topology *t, const cnk_assignment target[CNK_TASK_ROLES]);
void cnk_streams_current_write(cnk_writer *w, const cnk_topology *t, const cnk_member_current *current,
                               const cnk_streams_tasks *tasks);

#endif
