/* Which partition coordinates whom, and which topics are the coordinators'. Any thread. */
#include <stdio.h>
#include <string.h>

#include "broker/coord/group_request.h"
#include "broker/coord/machine.h"
#include "broker/coord/share_state_request.h"

/* Java hashes UTF-16 units: characters beyond the basic plane are two. Bytes that are no UTF-8 count as U+FFFD each. */
static size_t next_character(const uint8_t *p, size_t left, uint32_t *ret_c) {
    uint32_t c = p[0];
    size_t len = c < 0x80 ? 1 : c >= 0xf0 && c < 0xf5 ? 4 : c >= 0xe0 && c < 0xf0 ? 3 : c >= 0xc2 && c < 0xe0 ? 2 : 0;
    *ret_c = 0xfffd;
    if (len == 0 || len > left) return 1;
    if (len > 1) c &= 0x7fu >> len;
    for (size_t i = 1; i < len; i++) {
        if ((p[i] & 0xc0) != 0x80) return 1;
        c = c << 6 | (p[i] & 0x3fu);
    }
    *ret_c = c;
    return len;
}

static uint32_t hash_more(uint32_t hash, cnk_text id) {
    uint32_t c;
    for (size_t at = 0; at < id.len;) {
        at += next_character((const uint8_t *)id.p + at, id.len - at, &c);
        if (c >= 0x10000) {
            c -= 0x10000;
            hash = hash * 31 + (0xd800 + (c >> 10));
            c = 0xdc00 + (c & 0x3ff);
        }
        hash = hash * 31 + c;
    }
    return hash;
}

static int32_t partition_of_hash(uint32_t hash, int32_t partitions) {
    uint32_t abs = hash == 0x80000000u ? 0 : hash > 0x80000000u ? 0 - hash : hash; /* Utils.abs */
    return (int32_t)(abs % (uint32_t)partitions);
}

int32_t cnk_coord_partition_of(cnk_text id, int32_t partitions) {
    return partition_of_hash(hash_more(0, id), partitions);
}

int32_t cnk_share_state_partition_of(const cnk_share_state_request *call, int32_t partitions) {
    char id[CNK_UUID_TEXT_SIZE], rest[CNK_UUID_TEXT_SIZE + 16];
    cnk_uuid_format(&call->topic_id, id);
    snprintf(rest, sizeof rest, ":%s:%d", id, (int)call->partition);
    return partition_of_hash(hash_more(hash_more(0, call->head.key), cnk_text_of(rest)), partitions);
}

static bool has_prefix(cnk_text id, const char *prefix) {
    return id.len >= strlen(prefix) && memcmp(id.p, prefix, strlen(prefix)) == 0;
}

bool cnk_coord_group_is_reserved(cnk_text id) {
    return has_prefix(id, CNK_COORD_PRODUCER_GROUP) || has_prefix(id, CNK_COORD_VIEW_GROUP);
}

bool cnk_coord_group_is_listed(cnk_text id) { return !has_prefix(id, CNK_COORD_PRODUCER_GROUP); }

static bool is(const char *topic, const char *name, size_t len) {
    return strlen(topic) == len && memcmp(topic, name, len) == 0;
}

const cnk_coord_machine *cnk_coord_machine_of(cnk_text topic) {
    static const cnk_coord_machine *const machines[] = {&cnk_groups_machine, &cnk_txns_machine,
                                                        &cnk_share_state_machine};
    for (size_t i = 0; i < sizeof machines / sizeof *machines; i++)
        if (is(machines[i]->topic, topic.p, topic.len)) return machines[i];
    return NULL;
}

const char *cnk_coord_machine_topic(const cnk_coord_machine *machine) { return machine->topic; }

bool cnk_coord_topic_is_internal(const char *name, size_t len) {
    return cnk_coord_machine_of((cnk_text){name, len}) != NULL;
}
