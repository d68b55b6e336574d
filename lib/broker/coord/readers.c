/* A reader that fetches its offset while a topic is deleted gets none, or that of a newer topic of the name. After a restore its
 * position means nothing, so it must fetch again before it commits.
 *
 * A reader is known by its client id and address, which outlast a connection. The notes are only in memory. A lost note lets
 * a commit through.
 *
 * Owner: the instance's shard. */
#include "broker/coord/readers.h"

#include <stdio.h>

#include "broker/coord/runtime.h"
#include "replication/meta/deleted.h"

enum { NOTES_MAX = 10000, NAME_SHOWN = 80 }; /* notes of one coordinator */
#define LOG_EVERY_NS UINT64_C(60000000000)

static uint64_t key_of(const cnk_group_request *call, cnk_text name, int32_t partition) {
    return cnk_hash_u64(call->client_hash + (uint32_t)partition) ^ cnk_hash_bytes(name.p, name.len);
}

void cnk_coord_reader_note(cnk_group *g, const cnk_group_request *call, cnk_text name, int32_t partition,
                           const cnk_uuid *id) {
    cnk_groups *m = g->groups;
    if (call->client_hash == 0) return;

    const uint64_t key = key_of(call, name, partition);
    cnk_uuid *note = cnk_map_remove(&g->readers, key);
    m->reader_count -= note != NULL;
    cnk_free(note);
    if (!cnk_meta_deleted_next(cnk_coord_image(m->instance), name, &(size_t){0})) return;

    if (m->reader_count == NOTES_MAX)
        CNK_LIST_EACH (node, &m->order) cnk_coord_readers_free(CNK_CONTAINER(node, cnk_group, node));
    note = cnk_memdup(id, sizeof *id);
    if (note && cnk_map_put(&g->readers, key, note) == 0)
        m->reader_count++;
    else
        cnk_free(note);
}

bool cnk_coord_reader_is_stale(const cnk_group *g, const cnk_group_request *call, const cnk_coord_topic *topic,
                               int32_t partition) {
    const cnk_uuid *note = g->readers.count > 0 ? cnk_map_get(&g->readers, key_of(call, topic->name, partition)) : NULL;
    return note && !cnk_uuid_is_zero(&topic->id) && !cnk_uuid_equal(note, &topic->id);
}

int cnk_coord_reader_refuse(cnk_group *g, cnk_text name, uint64_t now_ns) {
    const cnk_coord *c = g->groups->instance;
    char text[2 * NAME_SHOWN + 200];
    if (now_ns >= g->groups->quiet_until_ns) {
        g->groups->quiet_until_ns = now_ns + LOG_EVERY_NS;
        snprintf(text, sizeof text,
                 "a commit of group '%.*s' is refused, since its reader began while topic %.*s was deleted. Restart "
                 "the reader, and it goes on from the restored offset",
                 g->id_len < NAME_SHOWN ? g->id_len : NAME_SHOWN, g->id,
                 name.len < NAME_SHOWN ? (int)name.len : NAME_SHOWN, name.p);
        c->host.notice(c->host.arg, CHRONIK_EGENERATION, text);
    }
    return g->part ? CHRONIK_EUNKNOWNMEMBER : CHRONIK_EGENERATION;
}

void cnk_coord_readers_free(cnk_group *g) {
    cnk_uuid *note;
    for (size_t it = 0; (note = cnk_map_next(&g->readers, &it)) != NULL;) cnk_free(note);
    g->groups->reader_count -= g->readers.count;
    cnk_map_free(&g->readers);
}
