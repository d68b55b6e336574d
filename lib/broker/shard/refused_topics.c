/* See refused_topics.h. */
#include "broker/shard/refused_topics.h"

#include "platform/base/crc32c.h"

static uint32_t seconds(uint64_t ns) { return (uint32_t)(ns / 1000000000u); }

static struct cnk_refusal *find(cnk_refusals *r, uint32_t name_crc) {
    for (size_t i = 0; i < CNK_REFUSALS_MAX; i++)
        if (r->items[i].error && r->items[i].name_crc == name_crc) return &r->items[i];
    return NULL;
}

void cnk_shard_refusals_add(cnk_refusals *r, cnk_text topic, int error, uint64_t now_ns) {
    const uint32_t name_crc = cnk_crc32c(0, topic.p, topic.len);
    struct cnk_refusal *place = find(r, name_crc);
    if (!place) place = &r->items[r->next++ % CNK_REFUSALS_MAX];
    *place = (struct cnk_refusal){name_crc, seconds(now_ns), error};
}

int cnk_shard_refusals_take(cnk_refusals *r, cnk_text topic, uint64_t now_ns) {
    struct cnk_refusal *found = find(r, cnk_crc32c(0, topic.p, topic.len));
    if (!found) return 0;
    const int error = found->error;
    found->error = 0;
    return seconds(now_ns) - found->at_s <= CNK_REFUSALS_KEPT_S ? error : 0;
}
