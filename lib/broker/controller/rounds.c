/* A round has two parts. The sweep goes through a tenth of the metadata's partitions, or all of a small cluster's. Then the partitions
 * in the lists have their looks. A partition has one look in a round at most, since looks are counted.
 *
 * The sweep may pass over a topic when an older one is deleted. The next sweep finds it.
 *
 * Owner: the shard's thread. */
#include "broker/controller/rounds.h"

#include "broker/controller/controller.h"
#include "broker/controller/state.h"

enum { TURN_LOOKS = 125, SWEEP_LOOKS_MIN = 500 };

void cnk_controller_rounds_init(cnk_rounds *r) {
    cnk_list_init(&r->active);
    cnk_list_init(&r->suspects);
    cnk_list_init(&r->due);
}

const size_t cnk_controller_partition_bytes = sizeof(cnk_controller_partition);

void cnk_controller_partition_init(cnk_partition *p) { p->controller->partition = p; }
void cnk_controller_partition_close(cnk_partition *p) { cnk_list_remove(&p->controller->rounds_node); }

void cnk_controller_rounds_watch(cnk_partition *p) {
    const cnk_nodes *n = p ? p->shard->nodes : NULL;
    if (n && !cnk_list_linked(&p->controller->rounds_node))
        cnk_list_push_back(&n->controller->rounds.active, &p->controller->rounds_node);
}

const cnk_partition *cnk_controller_rounds_suspect(const cnk_nodes *n, const cnk_partition *after) {
    const cnk_list *all = &n->controller->rounds.suspects;
    cnk_list *next = after ? after->controller->rounds_node.next : all->next;
    return next == all ? NULL : CNK_CONTAINER(next, cnk_controller_partition, rounds_node)->partition;
}

static void begin(cnk_rounds *r, const cnk_meta_image *image) {
    const size_t part = image->partition_count / CNK_ROUNDS_IN_A_SWEEP + 1;
    cnk_list_move(&r->active, &r->due);
    while (!cnk_list_empty(&r->suspects)) cnk_list_push_back(&r->due, cnk_list_pop_front(&r->suspects));
    r->sweep_left = part > SWEEP_LOOKS_MIN ? part : SWEEP_LOOKS_MIN;
    r->begun = true;
}

static void visit(cnk_nodes *n, cnk_rounds_look *look, const cnk_meta_topic *topic, int32_t number) {
    cnk_rounds *r = &n->controller->rounds;
    const cnk_attention attention = look(n, topic, number);
    cnk_partition *p = cnk_shard_partition(cnk_nodes_shard(n), topic->partitions[number].stream);
    if (p == NULL) return;
    cnk_list_remove(&p->controller->rounds_node);
    if (attention != CNK_PARTITION_QUIET)
        cnk_list_push_back(attention == CNK_PARTITION_SUSPECT ? &r->suspects : &r->active, &p->controller->rounds_node);
}

/* False: this round's part of the sweep is done. */
static bool sweep_one(cnk_nodes *n, cnk_rounds_look *look, const cnk_meta_image *image) {
    cnk_rounds *r = &n->controller->rounds;
    if (r->topic >= image->held_count) {
        r->topic = r->sweep_left = 0;
        r->partition = 0;
    }
    if (r->sweep_left == 0) return false;
    const cnk_meta_topic *topic = image->by_stream[r->topic];
    r->sweep_left--;
    if (r->partition < topic->partition_total) visit(n, look, topic, r->partition++);
    if (r->partition < topic->partition_total) return true;
    r->topic++;
    r->partition = 0;
    return true;
}

static bool visit_due(cnk_nodes *n, cnk_rounds_look *look, const cnk_meta_image *image) {
    cnk_list *node = cnk_list_pop_front(&n->controller->rounds.due);
    if (node == NULL) return false;
    const cnk_partition *p = CNK_CONTAINER(node, cnk_controller_partition, rounds_node)->partition;
    const cnk_meta_topic *topic = cnk_meta_topic_any_by_id(image, &p->topic_id);
    if (topic && p->number < topic->partition_total) visit(n, look, topic, p->number);
    return true;
}

bool cnk_controller_rounds_walk(cnk_nodes *n, cnk_rounds_look *look) {
    cnk_rounds *r = &n->controller->rounds;
    cnk_meta_image *image = cnk_meta_image_ref(cnk_nodes_shard(n)->image);
    if (!r->begun) begin(r, image);
    for (int i = 0; i < TURN_LOOKS && r->begun; i++) r->begun = sweep_one(n, look, image) || visit_due(n, look, image);
    cnk_meta_image_unref(image);
    return !r->begun;
}
