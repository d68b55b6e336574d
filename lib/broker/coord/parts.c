/* Parts: lookups, writing their records, and their jobs. parts_apply.c turns the records into state.
 *
 * A key is i16 its number, then the group's id and perhaps a name, each with an i16 length.
 *
 * Owner: the instance's shard. */
#include "broker/coord/parts.h"

const char *const cnk_group_type_names[CNK_GROUP_TYPES] = {"classic", "consumer", "share", "streams"};

cnk_part *cnk_part_find(const cnk_groups *m, cnk_text group, cnk_group_type type) {
    const cnk_group *g = cnk_groups_find(m, group);
    return g ? g->parts[type] : NULL;
}

cnk_part_record *cnk_part_record_of(const cnk_part *part, cnk_part_role role, cnk_text name) {
    return cnk_map_get_bytes(&part->records[role], name.p ? name.p : "", name.len);
}

cnk_part_member *cnk_part_member_of(const cnk_part *part, cnk_text id) {
    return id.p ? cnk_map_get_bytes(&part->by_id, id.p, id.len) : NULL;
}

cnk_part_member *cnk_part_instance(const cnk_part *part, cnk_text instance_id) {
    return instance_id.p ? cnk_map_get_bytes(&part->by_instance, instance_id.p, instance_id.len) : NULL;
}

const cnk_meta_image *cnk_part_image(const cnk_part *part) { return cnk_coord_image(part->group->groups->instance); }

cnk_member_settings cnk_part_settings(const cnk_part *part) {
    const cnk_group_settings all = cnk_meta_group_settings(cnk_part_image(part), cnk_group_id(part->group));
    return part->kind->type == CNK_GROUP_CONSUMER ? all.consumer
           : part->kind->type == CNK_GROUP_SHARE  ? all.share
                                                  : all.streams;
}

/* ---- counted sets ----------------------------------------------------------------------------------------------- */

/* If two partitions had the same key, the second one would wait for the first one's owner. No partition gets two. */
static uint64_t owner_key(const cnk_assigned *p) {
    return cnk_hash_bytes(&p->topic, sizeof p->topic) + (uint32_t)p->partition;
}

size_t cnk_part_owners(const cnk_part *part, const cnk_assigned *p) {
    return (uintptr_t)cnk_map_get(&part->owners, owner_key(p));
}

int cnk_part_own(cnk_part *part, cnk_assignment set, int change) {
    for (size_t i = 0; i < set.count; i++) {
        const uintptr_t owners = cnk_part_owners(part, &set.at[i]) + (size_t)change;
        if (owners == 0)
            cnk_map_remove(&part->owners, owner_key(&set.at[i]));
        else if (cnk_map_put(&part->owners, owner_key(&set.at[i]), (void *)owners) != 0)
            return CHRONIK_ENOMEM;
    }
    return 0;
}

int cnk_part_names_count(cnk_map *names, cnk_text name, int change) {
    cnk_part_topic *entry = cnk_map_get_bytes(names, name.p, name.len);
    if (entry == NULL) {
        entry = cnk_calloc(1, sizeof *entry + name.len);
        if (entry == NULL) return CHRONIK_ENOMEM;
        entry->name = (cnk_text){memcpy(entry + 1, name.p, name.len), name.len};
        if (cnk_map_put_bytes(names, entry->name.p, name.len, entry) != 0) {
            cnk_free(entry);
            return CHRONIK_ENOMEM;
        }
    }
    entry->refs += (size_t)change;
    if (entry->refs == 0) cnk_free(cnk_map_remove_bytes(names, name.p, name.len));
    return 0;
}

void cnk_part_names_free(cnk_map *names) {
    cnk_part_topic *entry;
    for (size_t it = 0; (entry = cnk_map_next(names, &it)) != NULL;) cnk_free(entry);
    cnk_map_free(names);
}

int cnk_part_subscribe(cnk_part *part, cnk_names names, int change) {
    int rc = 0;
    part->checked_version = 0;
    for (size_t i = 0; i < names.count && rc == 0; i++) rc = cnk_part_names_count(&part->topics, names.at[i], change);
    return rc;
}

/* ---- writing ---------------------------------------------------------------------------------------------------- */

bool cnk_part_key_has_name(cnk_group_type type, cnk_part_role role) {
    return role >= CNK_PART_MEMBER || (role == CNK_PART_EXTRA && type == CNK_GROUP_CONSUMER);
}

static cnk_writer key_of(const cnk_part_kind *kind, cnk_text group, cnk_part_role role, cnk_text name) {
    cnk_writer key;
    cnk_writer_growing(&key, 0);
    cnk_write_be16(&key, kind->keys[role]);
    cnk_coord_text_write(&key, group);
    if (cnk_part_key_has_name(kind->type, role)) cnk_coord_text_write(&key, name);
    return key;
}

cnk_part_writer cnk_part_writer_of(const cnk_part *part, cnk_coord_out *out) {
    return (cnk_part_writer){.kind = part->kind, .group = cnk_group_id(part->group), .out = out};
}

cnk_writer *cnk_part_value(cnk_part_writer *w) {
    cnk_writer_growing(&w->value, CNK_COORD_BATCH_BYTES_MAX);
    cnk_write_be16(&w->value, 0);
    return &w->value;
}

void cnk_part_put(cnk_part_writer *w, cnk_part_role role, cnk_text name) {
    cnk_writer key = key_of(w->kind, w->group, role, name);
    if (w->error == 0) w->error = cnk_coord_out_record(w->out, &key, w->value.growing ? &w->value : NULL);
    cnk_writer_free(&key);
    cnk_writer_free(&w->value);
    w->value = (cnk_writer){0};
}

void cnk_part_put_epoch(cnk_part_writer *w, const cnk_part *part, int32_t epoch, uint64_t hash) {
    const bool hash_is_tag = w->kind->type == CNK_GROUP_CONSUMER;
    cnk_writer *value = cnk_part_value(w);
    cnk_write_be32(value, (uint32_t)epoch);
    if (!hash_is_tag) cnk_write_be64(value, hash);
    const size_t count_at = value->len;
    uint32_t tags = 1u + hash_is_tag;
    cnk_write_u8(value, 0);
    if (hash_is_tag) cnk_compact_tag64_write(value, 0, hash);
    if (part && w->kind->epoch_tags) tags += w->kind->epoch_tags(part, value);
    cnk_compact_tag64_write(value, CNK_PART_TAG_WRITTEN, (uint64_t)w->out->now_ms);
    if (value->error == 0) value->data[count_at] = (uint8_t)tags;
    cnk_part_put(w, CNK_PART_EPOCH, (cnk_text){0});
}

int32_t cnk_part_next_epoch(const cnk_part *part) {
    return part->epoch < 0 || part->epoch == INT32_MAX ? CNK_PART_FIRST_EPOCH : part->epoch + 1;
}

void cnk_part_put_next_epoch(cnk_part_writer *w, const cnk_part *part) {
    cnk_part_put_epoch(w, part, cnk_part_next_epoch(part), part->topics_hash);
}

/* An empty first target has no time, so that the assignment interval does not delay the first member. */
void cnk_part_put_target_epoch(cnk_part_writer *w, int32_t epoch) {
    cnk_writer *value = cnk_part_value(w);
    cnk_write_be32(value, (uint32_t)epoch);
    cnk_write_uvarint(value, epoch != CNK_PART_FIRST_EPOCH); /* tags */
    if (epoch != CNK_PART_FIRST_EPOCH) cnk_compact_tag64_write(value, 0, (uint64_t)w->out->now_ms);
    cnk_part_put(w, CNK_PART_TARGET_EPOCH, (cnk_text){0});
}

int cnk_part_tombstones(const cnk_part *part, cnk_coord_out *out) {
    cnk_part_writer w = cnk_part_writer_of(part, out);
    const cnk_part_record *record;
    for (size_t role = CNK_PART_ROLES; role-- > 0;)
        for (size_t it = 0; (record = cnk_map_next(&part->records[role], &it)) != NULL;)
            cnk_part_put(&w, record->role, record->name);
    return w.error;
}

void cnk_parts_save(const cnk_group *g, cnk_coord_saver *saver) {
    const cnk_part_record *record;
    for (size_t role = 0; g->part && role < CNK_PART_ROLES; role++)
        for (size_t it = 0; (record = cnk_map_next(&g->part->records[role], &it)) != NULL;) {
            cnk_writer key = key_of(g->part->kind, cnk_group_id(g), record->role, record->name);
            cnk_coord_save(saver, &key, (const uint8_t *)record->value.p, record->value.len, -1, -1);
            cnk_writer_free(&key);
        }
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

void cnk_part_job_free(cnk_part_job *job) {
    cnk_meta_image_unref(job->image);
    cnk_arena_free(&job->arena);
    cnk_free(job);
}

/* If the append fails, the result is lost, and the next heartbeat starts another job. */
static int step_finish(void *machine, void *arg, cnk_coord_out *out) {
    cnk_part_job *job = arg;
    (void)machine;
    out->clean = out->rebalance = true;
    *job->slot = NULL;
    const int rc = job->finish(job, out);
    cnk_part_job_free(job);
    return rc;
}

static void on_finish(cnk_coord_timer *timer) {
    cnk_part_job *job = timer->arg;
    cnk_coord_event(job->part->group->groups->instance, timer, step_finish, job);
}

static void job_run(cnk_coord_job *head) {
    cnk_part_job *job = CNK_CONTAINER(head, cnk_part_job, job);
    job->run(job);
}

static void job_done(cnk_coord_job *head) {
    cnk_part_job *job = CNK_CONTAINER(head, cnk_part_job, job);
    if (job->part)
        on_finish(&job->timer);
    else
        cnk_part_job_free(job);
}

void cnk_part_job_start(cnk_part *part, cnk_part_job **slot, cnk_part_job *job) {
    *slot = job;
    job->part = part;
    job->slot = slot;
    job->timer = (cnk_coord_timer){.fire = on_finish, .arg = job};
    job->job = (cnk_coord_job){.run = job_run, .done = job_done};
    cnk_coord_job_start(part->group->groups->instance, &job->job);
}

void cnk_part_job_abandon(cnk_part_job *job) {
    if (job == NULL) return;
    const bool has_run = job->timer.set;
    cnk_coord_timer_clear(job->part->group->groups->shard, &job->timer);
    *job->slot = NULL;
    job->part = NULL;
    if (has_run) cnk_part_job_free(job);
}
