/* Kafka's records of streams groups. They are built like those of part_records.c.
 *
 *   role          key   value
 *   EPOCH         17    as key 11 · tag 0: i32 epoch of the ready topology · tag 1: pairs, with num.standby.replicas
 *   MEMBER        19    text instance · text rack · text client · text host · i32 rebalance timeout · i32 topology epoch ·
 *                       text process · i8 -1, or 1 and a structure: text host · u16 port · pairs, the client's tags
 *   TARGET_EPOCH  20    as key 12
 *   TARGET        21    tasks: active · standby · warm-up
 *   CURRENT       22    i32 epoch · i32 previous epoch · u8 state, from 1 · three lists assigned · three to give up
 *   EXTRA         23    see topology.c
 *
 *   tasks   subtopologies, each: text id · array of i32 · for active tasks in key 22, tag 0: the epoch in which each came
 *
 * Any thread. */
#include "broker/coord/streams_records.h"

#include <stdio.h>

#define STANDBYS_KEY "num.standby.replicas"

static cnk_uuid read_key(cnk_reader *r) { return cnk_topology_key(cnk_compact_required(r)); }

static void read_roles(cnk_part_record *record, cnk_reader *r, int32_t epoch, cnk_assignment *sets) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        sets[role] = cnk_compact_assignment(r, read_key, epoch, &record->memory);
}

static void read_basis(cnk_part_record *record, cnk_reader *r, cnk_streams_basis *basis) {
    cnk_reader tags = *r;
    cnk_part_record_read(record, r);
    (void)cnk_read_bytes(&tags, sizeof(int32_t) + sizeof(int64_t));
    cnk_reader again = tags, ready = cnk_compact_tag(&tags, 0), configs = cnk_compact_tag(&again, 1);
    const cnk_key_values pairs = cnk_topology_pairs_read(&configs, &record->memory);
    uint32_t standbys = 0;
    for (size_t i = 0; i < pairs.count; i++)
        for (size_t n = 0; cnk_text_is(pairs.at[i].key, STANDBYS_KEY) && n < pairs.at[i].value.len; n++)
            standbys = standbys * 10 + (uint32_t)(pairs.at[i].value.p[n] - '0');
    basis->ready_epoch = cnk_reader_left(&ready) > 0 ? (int32_t)cnk_read_be32(&ready) : -1;
    basis->standbys = (int32_t)standbys;
}

static void read_member(cnk_part_record *record, cnk_reader *r, cnk_streams_process *process) {
    cnk_member_info *info = &record->as.info;
    info->instance_id = cnk_compact_text(r);
    info->rack = cnk_compact_text(r);
    info->client_id = cnk_compact_required(r);
    info->client_host = cnk_compact_required(r);
    info->rebalance_timeout_ms = (int32_t)cnk_read_be32(r);
    process->topology_epoch = (int32_t)cnk_read_be32(r);
    process->id = cnk_compact_required(r);
    if (cnk_read_u8(r) <= INT8_MAX) {
        process->host = cnk_compact_required(r);
        process->port = cnk_read_be16(r);
        (void)cnk_compact_tag(r, 0);
    }
    process->tags = cnk_topology_pairs_read(r, &record->memory);
    (void)cnk_compact_tag(r, 0);
}

static void read_target(cnk_part_record *record, cnk_reader *r, cnk_streams_tasks *tasks) {
    read_roles(record, r, 0, tasks->assigned);
    record->as.target = tasks->assigned[CNK_TASK_ACTIVE];
    (void)cnk_compact_tag(r, 0);
}

static void read_current(cnk_part_record *record, cnk_reader *r, cnk_streams_tasks *tasks) {
    cnk_member_current *current = &record->as.current;
    current->epoch = (int32_t)cnk_read_be32(r);
    current->previous_epoch = (int32_t)cnk_read_be32(r);
    const int state = cnk_read_u8(r) - 1;
    if (state >= CNK_MEMBER_STABLE && state <= CNK_MEMBER_UNRELEASED)
        current->state = (cnk_member_state)state;
    else
        cnk_reader_fail(r);
    read_roles(record, r, current->epoch, tasks->assigned);
    read_roles(record, r, current->epoch, tasks->revoking);
    current->assigned = tasks->assigned[CNK_TASK_ACTIVE];
    current->revoking = tasks->revoking[CNK_TASK_ACTIVE];
    (void)cnk_compact_tag(r, 0);
}

static void read_topology(cnk_part_record *record, cnk_reader *r) {
    const size_t len = cnk_reader_left(r);
    const char *bytes = (const char *)cnk_read_bytes(r, len);
    record->more = bytes ? cnk_topology_read((cnk_text){bytes, len}, &record->memory) : NULL;
    if (record->more == NULL) cnk_reader_fail(r);
}

void cnk_streams_record_read(cnk_part_record *record, cnk_reader *r) {
    union {
        cnk_streams_basis basis;
        cnk_streams_process process;
        cnk_streams_tasks tasks;
    } *more = cnk_copier_array(&record->memory, 1, sizeof *more);
    if (more == NULL) return;
    record->more = more;
    switch (record->role) {
    case CNK_PART_EPOCH: read_basis(record, r, &more->basis); break;
    case CNK_PART_MEMBER: read_member(record, r, &more->process); break;
    case CNK_PART_TARGET: read_target(record, r, &more->tasks); break;
    case CNK_PART_CURRENT: read_current(record, r, &more->tasks); break;
    case CNK_PART_EXTRA: read_topology(record, r); break;
    default: cnk_part_record_read(record, r);
    }
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

static void write_pairs(cnk_writer *w, cnk_key_values pairs) {
    cnk_write_uvarint(w, pairs.count + 1);
    for (size_t i = 0; i < pairs.count; i++) {
        cnk_compact_required_write(w, pairs.at[i].key);
        cnk_compact_required_write(w, pairs.at[i].value);
        cnk_write_uvarint(w, 0);
    }
}

uint32_t cnk_streams_basis_write(cnk_writer *w, cnk_streams_basis basis) {
    char number[16];
    snprintf(number, sizeof number, "%d", (int)basis.standbys);
    cnk_key_value pair = {cnk_text_of(STANDBYS_KEY), cnk_text_of(number)};
    cnk_write_uvarint(w, 0);
    cnk_write_uvarint(w, sizeof basis.ready_epoch);
    cnk_write_be32(w, (uint32_t)basis.ready_epoch);
    cnk_write_uvarint(w, 1);
    cnk_write_uvarint(w, pair.key.len + pair.value.len + 4); /* with the count, two lengths and the pair's tags */
    write_pairs(w, (cnk_key_values){&pair, 1});
    return 2;
}

void cnk_streams_info_write(cnk_writer *w, const cnk_member_info *info, const cnk_streams_process *process) {
    cnk_compact_text_write(w, info->instance_id);
    cnk_compact_text_write(w, info->rack);
    cnk_compact_required_write(w, info->client_id);
    cnk_compact_required_write(w, info->client_host);
    cnk_write_be32(w, (uint32_t)info->rebalance_timeout_ms);
    cnk_write_be32(w, (uint32_t)process->topology_epoch);
    cnk_compact_required_write(w, process->id);
    cnk_write_u8(w, process->host.p ? 1 : UINT8_MAX);
    if (process->host.p) {
        cnk_compact_text_write(w, process->host);
        cnk_write_be16(w, process->port);
        cnk_write_uvarint(w, 0);
    }
    write_pairs(w, process->tags);
    cnk_write_uvarint(w, 0);
}

/* A subtopology is unknown only if the topology's record was damaged. Its tasks are dropped. */
static void write_tasks(cnk_writer *w, const cnk_topology *t, cnk_assignment set, bool with_epochs) {
    size_t known = 0;
    for (size_t i = 0; i < set.count; i = cnk_assignment_topic_end(set, i))
        known += cnk_topology_find(t, &set.at[i].topic) != NULL;
    cnk_write_uvarint(w, known + 1);
    for (size_t from = 0, end; from < set.count; from = end) {
        const cnk_subtopology *s = cnk_topology_find(t, &set.at[from].topic);
        end = cnk_assignment_topic_end(set, from);
        if (s == NULL) continue;
        cnk_compact_text_write(w, s->id);
        cnk_compact_numbers_write(w, set.at + from, end - from, with_epochs);
    }
}

void cnk_streams_target_write(cnk_writer *w, const cnk_topology *t, const cnk_assignment target[CNK_TASK_ROLES]) {
    for (size_t role = 0; role < CNK_TASK_ROLES; role++) write_tasks(w, t, target[role], false);
    cnk_write_uvarint(w, 0);
}

void cnk_streams_current_write(cnk_writer *w, const cnk_topology *t, const cnk_member_current *current,
                               const cnk_streams_tasks *tasks) {
    cnk_write_be32(w, (uint32_t)current->epoch);
    cnk_write_be32(w, (uint32_t)current->previous_epoch);
    cnk_write_u8(w, (uint8_t)(current->state + 1));
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        write_tasks(w, t, tasks->assigned[role], role == CNK_TASK_ACTIVE);
    for (size_t role = 0; role < CNK_TASK_ROLES; role++)
        write_tasks(w, t, tasks->revoking[role], role == CNK_TASK_ACTIVE);
    cnk_write_uvarint(w, 0);
}
