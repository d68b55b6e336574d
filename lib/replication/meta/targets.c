/* Which nodes are to have a partition, where that has changed since it was made.
 *
 * TARGET, a record of the metadata: 16 topic id · u32 partitions, each: i32 partition · four lists, each u8 count · i32 node for each: the replicas ·
 * where they come from, until they are there · who founded the partition · which of these have belonged to it ever since. Then, for each partition, u8 flags
 * (1: it is on its way back; 2: it is pinned; 4: i64 balanced_ms follows), which may be missing.
 * In a snapshot the record follows the topic's own.
 *
 * Who has the partition at a moment is in its own log (replica/members.c), and follows. */
#include "platform/base/mem.h"
#include "replication/meta/internal.h"

enum { BACK = 1, PINNED = 2, BALANCED = 4 };

/* Where the partition's stands, or would: they are in order. */
static size_t place_of(const cnk_meta_topic *topic, int32_t partition) {
    size_t from = 0, to = topic->move_count;
    while (from < to) {
        const size_t middle = (from + to) / 2;
        if (topic->moves[middle].partition < partition)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

const cnk_meta_move *cnk_meta_move_of(const cnk_meta_topic *topic, int32_t partition) {
    const size_t at = place_of(topic, partition);
    return at < topic->move_count && topic->moves[at].partition == partition ? &topic->moves[at] : NULL;
}

bool cnk_node_set_has(const cnk_node_set *set, int32_t node) {
    for (size_t i = 0; i < set->count; i++)
        if (set->voter[i].node == node) return true;
    return false;
}

bool cnk_meta_list_has(const cnk_meta_list *list, int32_t node) {
    for (unsigned i = 0; i < list->count; i++)
        if (list->node[i] == node) return true;
    return false;
}

cnk_meta_list cnk_meta_replicas_of(const cnk_meta_partition *p) {
    cnk_meta_list list = {.count = p->replica_count};
    memcpy(list.node, p->replicas, sizeof list.node);
    return list;
}

cnk_meta_move cnk_meta_move_begin(const cnk_meta_topic *topic, int32_t partition) {
    const cnk_meta_partition *p = &topic->partitions[partition];
    const cnk_meta_move *before = cnk_meta_move_of(topic, partition);
    cnk_meta_move m = {.partition = partition};
    if (before) return *before;
    m.stayed = m.founders = cnk_meta_replicas_of(p);
    return m;
}

void cnk_meta_move_left(cnk_meta_move *m, const cnk_meta_list *replicas) {
    cnk_meta_list stayed = {.count = 0};
    for (unsigned i = 0; i < m->stayed.count; i++)
        if (cnk_meta_list_has(replicas, m->stayed.node[i])) stayed.node[stayed.count++] = m->stayed.node[i];
    m->stayed = stayed;
}

static void write_list(cnk_writer *w, const cnk_meta_list *list) {
    cnk_write_u8(w, list->count);
    for (unsigned i = 0; i < list->count; i++) cnk_write_le32(w, (uint32_t)list->node[i]);
}

static void read_list(cnk_reader *r, cnk_meta_list *ret) {
    ret->count = cnk_read_u8(r);
    if (ret->count > CNK_META_REPLICAS_MAX) cnk_reader_fail(r);
    for (unsigned i = 0; i < ret->count && r->error == 0; i++) ret->node[i] = (int32_t)cnk_read_le32(r);
}

static void write_move(cnk_writer *w, const cnk_meta_list *replicas, const cnk_meta_move *m) {
    cnk_write_le32(w, (uint32_t)m->partition);
    write_list(w, replicas);
    write_list(w, &m->previous);
    write_list(w, &m->founders);
    write_list(w, &m->stayed);
}

static void write_flags(cnk_writer *w, const cnk_meta_move *m) {
    cnk_write_u8(w, (uint8_t)((m->back ? BACK : 0) | (m->pinned ? PINNED : 0) | (m->balanced_ms ? BALANCED : 0)));
    if (m->balanced_ms) cnk_write_le64(w, (uint64_t)m->balanced_ms);
}

static void read_flags(cnk_reader *r, cnk_meta_move *m) {
    const uint8_t flags = cnk_read_u8(r);
    m->back = (flags & BACK) && m->previous.count > 0;
    m->pinned = flags & PINNED;
    m->balanced_ms = flags & BALANCED ? (int64_t)cnk_read_le64(r) : 0;
}

void cnk_meta_move_write(cnk_writer *w, const cnk_uuid *topic_id, const cnk_meta_list *replicas,
                         const cnk_meta_move *m) {
    cnk_write_uuid(w, topic_id);
    cnk_write_le32(w, 1);
    write_move(w, replicas, m);
    write_flags(w, m);
}

void cnk_meta_founding_write(cnk_writer *w, const cnk_meta_image *head, const cnk_meta_topic_spec *spec, int32_t first,
                             bool pinned) {
    const int32_t *replicas = spec->replicas;
    cnk_write_uuid(w, &spec->id);
    cnk_write_le32(w, (uint32_t)spec->partition_count);
    for (int32_t i = 0; i < spec->partition_count; i++) {
        cnk_meta_list all = {.count = 0};
        cnk_meta_move m = {.partition = first + i};
        for (; all.count < spec->replica_counts[i]; replicas++) {
            const cnk_meta_node *node = cnk_meta_node_find(head, *replicas);
            all.node[all.count++] = *replicas;
            if (node && !cnk_meta_is_dismissed(head, &node->who)) m.founders.node[m.founders.count++] = *replicas;
        }
        if (m.founders.count == 0) m.founders = all;
        m.stayed = m.founders;
        write_move(w, &all, &m);
    }
    for (int32_t i = 0; pinned && i < spec->partition_count; i++) cnk_write_u8(w, PINNED);
}

void cnk_meta_moves_write(const cnk_meta_topic *topic, cnk_writer *w) {
    cnk_write_uuid(w, &topic->id);
    cnk_write_le32(w, (uint32_t)topic->move_count);
    for (size_t i = 0; i < topic->move_count; i++) {
        const cnk_meta_list replicas = cnk_meta_replicas_of(&topic->partitions[topic->moves[i].partition]);
        write_move(w, &replicas, &topic->moves[i]);
    }
    for (size_t i = 0; i < topic->move_count; i++) write_flags(w, &topic->moves[i]);
}

bool cnk_meta_topic_is_pinned(const cnk_meta_topic *topic) {
    size_t pinned = 0;
    for (size_t i = 0; i < topic->move_count; i++) pinned += topic->moves[i].pinned;
    return pinned == (size_t)topic->partition_total;
}

void cnk_meta_pins_write(const cnk_meta_topic *topic, cnk_writer *w) {
    cnk_write_uuid(w, &topic->id);
    cnk_write_le32(w, (uint32_t)topic->partition_total);

    for (int32_t i = 0; i < topic->partition_total; i++) {
        const cnk_meta_list replicas = cnk_meta_replicas_of(&topic->partitions[i]);
        const cnk_meta_move move = cnk_meta_move_begin(topic, i);
        write_move(w, &replicas, &move);
    }

    for (int32_t i = 0; i < topic->partition_total; i++) {
        cnk_meta_move move = cnk_meta_move_begin(topic, i);
        move.pinned = true;
        write_flags(w, &move);
    }
}

int cnk_meta_moves_copy(const cnk_meta_topic *from, cnk_meta_topic *to) {
    if (from->move_count == 0) return 0;
    to->moves = cnk_memdup(from->moves, from->move_count * sizeof *to->moves);
    if (to->moves == NULL) return CHRONIK_ENOMEM;
    to->move_count = to->move_capacity = from->move_count;
    return 0;
}

static cnk_meta_move read_move(cnk_reader *body, cnk_meta_list *ret_replicas) {
    cnk_meta_move m = {.partition = (int32_t)cnk_read_le32(body)};
    read_list(body, ret_replicas);
    read_list(body, &m.previous);
    read_list(body, &m.founders);
    read_list(body, &m.stayed);
    return m;
}

static int read_target(cnk_meta_topic *topic, cnk_reader *body, cnk_reader *flags) {
    cnk_meta_list replicas;
    cnk_meta_move m = read_move(body, &replicas);
    read_flags(flags, &m);
    if (body->error != 0 || m.partition < 0 || m.partition >= topic->partition_total || replicas.count == 0)
        return CHRONIK_ECORRUPT;
    cnk_meta_partition *p = &topic->partitions[m.partition];
    p->replica_count = replicas.count;
    memcpy(p->replicas, replicas.node, sizeof p->replicas);
    const size_t at = place_of(topic, m.partition);
    if (cnk_meta_move_of(topic, m.partition) == NULL) {
        if (cnk_array_reserve((void **)&topic->moves, &topic->move_capacity, topic->move_count + 1, sizeof m) != 0)
            return CHRONIK_ENOMEM;
        memmove(topic->moves + at + 1, topic->moves + at, (topic->move_count - at) * sizeof *topic->moves);
        topic->move_count++;
    }
    topic->moves[at] = m;
    return 0;
}

int cnk_meta_target_apply(cnk_meta_topic *topic, uint32_t count, cnk_reader *body) {
    int rc = 0;
    cnk_reader flags = *body;
    cnk_meta_list replicas;
    for (uint32_t i = 0; i < count; i++) (void)read_move(&flags, &replicas);
    for (uint32_t i = 0; i < count && rc == 0; i++) rc = read_target(topic, body, &flags);
    return rc;
}
