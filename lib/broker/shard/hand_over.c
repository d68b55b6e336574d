/* See hand_over.h. */
#include "broker/shard/hand_over.h"

#include "platform/base/assert.h"

bool cnk_shard_hand_over(cnk_shard *shard, cnk_replica *replica, uint64_t member) {
    cnk_partition *p = cnk_shard_partition(shard, cnk_replica_stream_id(replica));
    if (p == NULL || p->lead.pins == 0) return cnk_replica_hand_over(replica, member) == 0;

    p->lead.has_heir = true;
    p->lead.heir = member;
    return true;
}

bool cnk_shard_hands_over(const cnk_partition *p) { return p->lead.has_heir || cnk_replica_hands_over(p->replica); }

void cnk_shard_lead_pin(cnk_partition *p) {
    p->lead.pins++;
    atomic_fetch_add(&p->shard->broker->lead_pins, 1);
}

void cnk_shard_lead_unpin(cnk_partition *p) {
    CNK_ASSERT(p->lead.pins > 0);
    p->lead.pins--;
    atomic_fetch_sub(&p->shard->broker->lead_pins, 1);
    if (p->lead.pins > 0 || !p->lead.has_heir) return;

    p->lead.has_heir = false;
    (void)cnk_replica_hand_over(p->replica, p->lead.heir); /* else in the next round */
}

void cnk_shard_lead_abandon(cnk_partition *p) {
    p->lead.has_heir = false;
    cnk_shard_lead_unpin(p);
}

bool cnk_broker_lead_is_pinned(const cnk_broker *broker) { return atomic_load(&broker->lead_pins) > 0; }
