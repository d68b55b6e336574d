/* See tally.h. */
#include "node/admin_routes/tally.h"

#include "broker/core/limits.h"
#include "broker/service/metadata.h"
#include "platform/base/json_writer.h"

enum { WAIT_MS = 2 };

void cnk_manage_tally_free(cnk_api_call *call) { cnk_meta_image_unref(((manage_tally_call *)call)->image); }

void cnk_manage_tally_refresh(manage_tally_call *t) {
    cnk_meta_image_unref(t->image);
    t->image = cnk_meta_image_ref((cnk_meta_image *)cnk_shard_image(t->call.task.shard));
}

static void await_metadata(cnk_service_task *task) {
    manage_tally_call *t = cnk_api_call_of(task);
    const bool current = cnk_service_metadata_is_current(t->call.task.shard, &t->since);
    if (!current && t->waits++ < CNK_API_PATIENCE_MS / WAIT_MS) {
        cnk_service_sleep(task, WAIT_MS, await_metadata);
        return;
    }
    if (!current)
        cnk_api_missing_add(&t->call.missing, NULL, -1, -1,
                            "the metadata has no leader, so this node may not know the latest changes");
    cnk_manage_tally_refresh(t);
    t->next(task);
}

int cnk_manage_tally_begin(cnk_api_call *call, cnk_service_step *next) {
    ((manage_tally_call *)call)->next = next;
    await_metadata(&call->task);
    return CNK_HTTP_LATER;
}

/* ---- limits --------------------------------------------------------------------------------------------------------- */

static bool is_among(const char *name, const cnk_topic_setting *settings, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (cnk_text_is(settings[i].name, name)) return true;
    return false;
}

int cnk_manage_tally_limit(manage_tally_call *t, manage_tally *tally, const cnk_topic_setting *settings, size_t count) {
    const cnk_meta_topic *topic = tally->topic;
    cnk_meta_config *configs = cnk_api_array(&t->call, topic->config_count + count + 1, sizeof *configs);
    size_t n = 0;
    if (!configs) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < topic->config_count; i++)
        if (!is_among(topic->configs[i].name, settings, count)) configs[n++] = topic->configs[i];
    for (size_t i = 0; i < count; i++)
        if (settings[i].value.p)
            configs[n++] =
                (cnk_meta_config){(char *)(uintptr_t)settings[i].name.p, (char *)(uintptr_t)settings[i].value.p};
    const cnk_topic_settings agreed = cnk_broker_limits_with(t->call.task.shard, topic, configs, n);
    tally->retention_ms = agreed.delete_ ? agreed.retention_ms : -1;
    tally->retention_bytes = agreed.delete_ ? agreed.retention_bytes : -1;
    return 0;
}

/* ---- counting ------------------------------------------------------------------------------------------------------- */

static void add_part(cnk_api_call *call, manage_tally *tally, const cnk_measure_part *p) {
    char why[CNK_FORWARD_WHY_BYTES];
    if (p->error) {
        tally->known = false;
        if (p->error == CHRONIK_EUNKNOWNTOPIC || p->error == CHRONIK_EUNKNOWNTOPICID) tally->gone = true;
        if (!tally->gone)
            cnk_api_missing_add(&call->missing, tally->topic->name, p->route.partition, p->route.leader.id,
                                cnk_api_why(call, p->error, p->route.leader.id, why));
        return;
    }
    tally->messages += p->offsets;
    tally->bytes += (int64_t)p->bytes;
    tally->expiring_messages += p->expiring_offsets;
    tally->expiring_bytes += (int64_t)p->expiring_bytes;
    tally->end_offset_sum += p->start + p->offsets;
    tally->start_offset_sum += p->start + p->expiring_offsets;
}

static void measured(cnk_service_task *task) {
    manage_tally_call *t = cnk_api_call_of(task);
    const cnk_measure_part *p = t->op.parts;
    for (manage_tally *tally = t->tallies; tally < t->tallies + t->count; tally++) {
        tally->known = true;
        for (int32_t i = 0; i < tally->topic->partition_count; i++) add_part(&t->call, tally, p++);
    }
    t->next(task);
}

void cnk_manage_tally(manage_tally_call *t, cnk_service_step *next) {
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) count += (size_t)t->tallies[i].topic->partition_count;
    cnk_measure_part *parts = cnk_api_array(&t->call, count + 1, sizeof *parts), *p = parts;
    if (!parts) {
        cnk_api_end(&t->call, CHRONIK_ENOMEM, -1);
        return;
    }
    for (const manage_tally *tally = t->tallies; tally < t->tallies + t->count; tally++)
        for (int32_t i = 0; i < tally->topic->partition_count; i++)
            *p++ = (cnk_measure_part){.route = {.topic_id = tally->topic->id, .partition = i},
                                      .retention_ms = tally->retention_ms,
                                      .retention_bytes = tally->retention_bytes};
    t->context = (cnk_context){.anywhere = CNK_ANYWHERE_BROKER,
                               .deadline_ns = cnk_api_context(&t->call, CNK_API_PATIENCE_MS)->deadline_ns};
    t->op = (cnk_measure){.context = &t->context, .parts = parts, .part_count = count};
    t->next = next;
    cnk_service_measure(&t->call.task, &t->op, measured);
}

void cnk_manage_put_id(cnk_writer *w, const char *name, const cnk_uuid *id) {
    char text[CNK_UUID_TEXT_SIZE];
    cnk_uuid_format(id, text);
    cnk_json_string(w, name, text);
}
