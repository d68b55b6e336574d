/* A reader that fetches its offset while a topic is deleted gets none, or that of a newer topic of the name. After a restore its
 * position means nothing, so it must fetch again before it commits.
 *
 * A reader is known by its client id and address, which outlast a connection. Its note has the form of a parked offset:
 *
 *   key    the group · the topic "late reader/ID" · the partition. ID is the missed topic's id, mixed with the reader's hash
 *   value  offset -1 · as metadata, the missed topic's id in text · as topic id, ID
 *
 * So loads, snapshots and a group's deletion treat it as any offset. No topic has that id, so no client sees it.
 *
 * Owner: the instance's shard. */
#include "broker/coord/readers.h"

#include <stdio.h>

#include "broker/coord/runtime.h"

enum { NOTES_MAX = 10000, NAME_SHOWN = 80 }; /* notes of one coordinator */
#define LOG_EVERY_NS UINT64_C(60000000000)

void cnk_coord_reader_note(const cnk_group_request *call, const cnk_uuid *topic, int32_t partition,
                           cnk_reader_note *ret_note) {
    cnk_uuid id = *topic;
    cnk_store_be64(id.bytes, cnk_load_be64(id.bytes) ^ call->client_hash);

    memcpy(ret_note->name, CNK_READER_NOTE_PREFIX, sizeof CNK_READER_NOTE_PREFIX);
    cnk_uuid_format(&id, ret_note->name + strlen(CNK_READER_NOTE_PREFIX));
    cnk_uuid_format(topic, ret_note->topic);

    ret_note->key =
        (cnk_coord_key){.group = call->head.key, .topic = cnk_text_of(ret_note->name), .partition = partition};
    ret_note->value = (cnk_coord_offset_value){
        .offset = -1, .leader_epoch = -1, .metadata = cnk_text_of(ret_note->topic), .expire_ms = -1, .topic_id = id};
}

bool cnk_coord_reader_is_note(cnk_text name) {
    const size_t len = strlen(CNK_READER_NOTE_PREFIX);
    return name.len > len && memcmp(name.p, CNK_READER_NOTE_PREFIX, len) == 0;
}

cnk_uuid cnk_coord_reader_topic(const cnk_group_offset *note) {
    char text[CNK_UUID_TEXT_SIZE] = "";
    cnk_uuid id;
    if (note->metadata_len < sizeof text) memcpy(text, note->metadata, note->metadata_len);
    return cnk_uuid_parse(text, &id) == 0 ? id : (cnk_uuid){{0}};
}

static void log_rarely(cnk_groups *m, uint64_t now_ns, const char *text) {
    const cnk_coord *c = m->instance;
    if (now_ns < m->quiet_until_ns) return;

    m->quiet_until_ns = now_ns + LOG_EVERY_NS;
    c->host.notice(c->host.arg, CHRONIK_EGENERATION, text);
}

bool cnk_coord_reader_fits(const cnk_group *g, const cnk_coord_out *out) {
    if (g->groups->reader_count + (size_t)out->records.count < NOTES_MAX) return true;

    log_rarely(g->groups, out->now_ns,
               "too many readers ask for offsets of deleted topics. Stop them before a restore, or they overwrite the "
               "restored offsets");
    return false;
}

int cnk_coord_reader_refuse(const cnk_group *g, cnk_text name, uint64_t now_ns) {
    char text[2 * NAME_SHOWN + 200];
    snprintf(text, sizeof text,
             "a commit of group '%.*s' is refused, since its reader began while topic %.*s was deleted. Restart "
             "the reader, and it goes on from the restored offset",
             g->id_len < NAME_SHOWN ? g->id_len : NAME_SHOWN, g->id, name.len < NAME_SHOWN ? (int)name.len : NAME_SHOWN,
             name.p);
    log_rarely(g->groups, now_ns, text);

    return g->part ? CHRONIK_EUNKNOWNMEMBER : CHRONIK_EGENERATION;
}
