/* A node measures its free space every second, and its beats carry the figure.
 * So a move is charged to its target from its start until the second survey after its end.
 * Its bytes may count twice meanwhile, which only delays the next move. */
#include "broker/controller/room.h"

#include "broker/controller/controller.h"

enum { SURVEY_ROUNDS = 6, STALE_ROUNDS = 3 * SURVEY_ROUNDS };
#define UNLIMITED (UINT64_MAX / 2)

/* A disk that is full of other files, as on a laptop, still takes a small cluster. */
uint64_t cnk_controller_room_on(uint64_t disk_bytes, uint64_t free_bytes, uint64_t needed_bytes) {
    if (disk_bytes == 0 || needed_bytes <= free_bytes / 2) return UNLIMITED;

    const uint64_t reserve = disk_bytes / 100 * (100 - CNK_ROOM_FILL_PERCENT);
    return free_bytes > reserve ? free_bytes - reserve : 0;
}

uint64_t cnk_controller_room_of(const cnk_nodes *n, const cnk_partition_sizes *sizes, int32_t node) {
    const cnk_condition c = cnk_cluster_condition(n->cluster, node);
    return c.free_bytes < 0 ? UNLIMITED
                            : cnk_controller_room_on(c.disk_bytes, (uint64_t)c.free_bytes, sizes->total_bytes);
}

/* Returns the bytes of the moves to the node that are under way. */
static uint64_t room_coming(const cnk_meta_image *image, const cnk_partition_sizes *sizes, int32_t node) {
    uint64_t bytes = 0;
    for (size_t t = 0; t < image->held_count; t++)
        for (size_t m = 0; m < image->by_id[t]->move_count; m++) {
            const cnk_meta_move *move = &image->by_id[t]->moves[m];
            const cnk_meta_partition *p = &image->by_id[t]->partitions[move->partition];
            const cnk_meta_list to = cnk_meta_replicas_of(p);
            if (move->previous.count > 0 && !cnk_meta_list_has(&move->previous, node) && cnk_meta_list_has(&to, node))
                bytes += cnk_shard_sizes_get(sizes, p->stream);
        }
    return bytes;
}

uint64_t cnk_controller_room_left(const cnk_nodes *n, const cnk_meta_image *image, const cnk_partition_sizes *sizes,
                                  int32_t node) {
    const uint64_t all = cnk_controller_room_of(n, sizes, node), coming = room_coming(image, sizes, node);
    return all > coming ? all - coming : 0;
}

bool cnk_controller_room_is_measured(const cnk_nodes *n) { return n->broker->options.release != 0; }

bool cnk_controller_room_survey_due(const cnk_nodes *n) {
    const cnk_room *room = &n->controller->room;
    return cnk_controller_room_is_measured(n) && !room->surveying &&
           (!room->whole || n->round - room->survey_round >= SURVEY_ROUNDS);
}

bool cnk_controller_room_known(const cnk_nodes *n) {
    const cnk_room *room = &n->controller->room;
    return !cnk_controller_room_is_measured(n) || (room->whole && n->round - room->survey_round < STALE_ROUNDS);
}

/* NULL: nothing is charged to the node. */
static struct cnk_room_charge *charge_of(cnk_room *room, int32_t node) {
    for (size_t i = 0; i < room->count; i++)
        if (room->charges[i].node == node) return &room->charges[i];
    return NULL;
}

void cnk_controller_room_update(const cnk_nodes *n, const cnk_partition_sizes *sizes) {
    const cnk_meta_image *head = cnk_nodes_head(n);
    cnk_room *room = &n->controller->room, before = *room;
    cnk_map_free(&room->sizes.kib_by_stream);
    room->sizes = *sizes;
    room->whole = true;
    if (before.whole && n->round - before.survey_round < SURVEY_ROUNDS) return; /* too soon to forget a charge */
    room->survey_round = n->round;
    for (room->count = 0; head->nodes && room->count < head->nodes->count; room->count++) {
        const int32_t node = head->nodes->at[room->count].who.node;
        const struct cnk_room_charge *old = charge_of(&before, node);
        const uint64_t coming = room_coming(head, sizes, node);
        room->charges[room->count] =
            (struct cnk_room_charge){node, old && old->recent_bytes > coming ? old->recent_bytes : coming, coming};
    }
}

int cnk_controller_room_sizes_asked(cnk_nodes *n, const cnk_asked *asked, cnk_reader question) {
    cnk_room *room = &n->controller->room;
    bool has_news = false;
    const int rc = cnk_shard_sizes_asked(n, asked, question, &room->sizes, &has_news);
    if (has_news) room->whole = false;
    return rc;
}

bool cnk_controller_room_fits(const cnk_nodes *n, int32_t node, uint64_t stream) {
    cnk_room *room = &n->controller->room;
    const uint64_t bytes = cnk_shard_sizes_get(&room->sizes, stream);
    if (bytes == 0) return true;
    const struct cnk_room_charge *charge = charge_of(room, node);
    if (charge == NULL && room->count == CNK_META_NODES_MAX) return false; /* until the next survey */
    return bytes + (charge ? charge->bytes : 0) <= cnk_controller_room_of(n, &room->sizes, node);
}

void cnk_controller_room_charge(const cnk_nodes *n, int32_t node, uint64_t stream) {
    cnk_room *room = &n->controller->room;
    const uint64_t bytes = cnk_shard_sizes_get(&room->sizes, stream);
    struct cnk_room_charge *charge = charge_of(room, node);
    if (bytes == 0) return;
    if (charge == NULL) {
        charge = &room->charges[room->count++];
        *charge = (struct cnk_room_charge){.node = node};
    }
    charge->bytes += bytes;
    charge->recent_bytes += bytes;
}
