/* See stalled_members.h. The leader knows that no fetch comes, and the coordinator knows who should send it. */
#include "node/client/stalled_members.h"

#include "broker/core/broker.h"
#include "platform/base/put.h"

enum { NAMED_MAX = 3, NAME_BYTES_MAX = 64 };

int cnk_client_stalled_members_note(cnk_queue_survey *s, const cnk_group_description *group) {
    cnk_copier memory = {s->arena, 0};
    s->members = cnk_copier_array(&memory, group->member_count, sizeof *s->members);

    for (size_t i = 0; i < group->member_count && memory.error == 0; i++) {
        const cnk_member_description *from = &group->members[i];
        cnk_member_description *to = &s->members[s->member_count++];
        to->id = cnk_copier_text(&memory, from->id);
        to->info.client_id = cnk_copier_text(&memory, from->info.client_id);
        to->info.client_host = cnk_copier_text(&memory, from->info.client_host);
        to->current.assigned = cnk_copier_assignment(&memory, from->current.assigned);
    }
    return memory.error;
}

/* A client may choose any bytes. */
static void put_name(cnk_writer *out, const char *before, cnk_text name) {
    cnk_put(out, before);
    for (size_t i = 0; i < name.len && i < NAME_BYTES_MAX; i++)
        cnk_putf(out, "%c", name.p[i] >= ' ' && name.p[i] <= '~' ? name.p[i] : '?');
}

/* Returns the number of members that have the partition. */
static size_t put_members(cnk_writer *out, const cnk_queue_survey *s, const cnk_assigned *partition) {
    size_t count = 0;
    for (size_t i = 0; i < s->member_count; i++) {
        const cnk_member_description *m = &s->members[i];
        if (!cnk_assignment_find(m->current.assigned, partition) || ++count > NAMED_MAX) continue;
        put_name(out, count > 1 ? ", member " : "member ", m->id);
        put_name(out, " (client ", m->info.client_id);
        put_name(out, " at ", m->info.client_host);
        cnk_put(out, ")");
    }

    if (count > NAMED_MAX) cnk_putf(out, " and %zu more", count - NAMED_MAX);
    return count;
}

static int add_to_row(cnk_queue_survey *s, cnk_queue_row *row) {
    const cnk_meta_topic *topic = cnk_meta_topic_by_name(cnk_shard_image(s->shard), row->topic.p, row->topic.len);
    if (!topic) return 0;

    cnk_writer out;
    cnk_writer_growing(&out, 0);
    if (row->counts.trouble.p) cnk_putf(&out, "%s ", row->counts.trouble.p);
    cnk_put(&out, "Records wait, and nobody fetches them. The partition is assigned to ");
    const size_t count = put_members(&out, s, &(cnk_assigned){.topic = topic->id, .partition = row->partition});
    cnk_put(&out, ". Check the client's log, permissions and quota, or restart it.");

    cnk_copier memory = {s->arena, out.error};
    char *text = count > 0 && !out.error ? cnk_copier_array(&memory, out.len + 1, 1) : NULL;
    if (text) row->counts.trouble = (cnk_text){memcpy(text, out.data, out.len), out.len};
    cnk_writer_free(&out);
    return memory.error;
}

int cnk_client_stalled_members_add(cnk_queue_survey *s) {
    int rc = 0;
    for (size_t i = 0; i < s->count && rc == 0; i++)
        if (s->rows[i].counts.unfetched && s->rows[i].counts.waiting > 0) rc = add_to_row(s, &s->rows[i]);
    return rc;
}
