/* See letter_warnings.h. The warnings follow from the metadata alone, so they need no queue in a leader's memory. */
#include "node/client/letter_warnings.h"

#include "broker/core/broker.h"
#include "broker/delivery/letter_rights.h"
#include "broker/delivery/letter_topic.h"
#include "platform/base/put.h"
#include "replication/meta/group_config.h"

/* For limits of retention, where a negative one means none. */
static bool is_tighter(int64_t limit, int64_t other) { return limit >= 0 && (other < 0 || limit < other); }

static bool expires_sooner(const cnk_topic_settings *letters, const cnk_topic_settings *jobs) {
    return letters->delete_ && (is_tighter(letters->retention_ms, jobs->delete_ ? jobs->retention_ms : -1) ||
                                is_tighter(letters->retention_bytes, jobs->delete_ ? jobs->retention_bytes : -1));
}

/* Each sentence begins with a space. */
static void put_warnings(cnk_writer *out, const cnk_queue_survey *s, const cnk_group_settings *group,
                         const cnk_queue_row *row) {
    const cnk_meta_image *image = cnk_shard_image(s->shard);
    const char *name = group->dead_letter_topic, *why = NULL;
    const cnk_meta_topic *letters = cnk_meta_topic_by_name(image, name, strlen(name));
    const cnk_meta_topic *jobs = cnk_meta_topic_by_name(image, row->topic.p, row->topic.len);
    if (cnk_group_letter_topic_check(image, group, &why) != 0 && !row->counts.letter_why.p)
        cnk_putf(out, " Dead letters will wait, because topic %s cannot take them: %s.", name, why);
    if (row->counts.archiving > row->counts.stopped && !row->counts.loaded)
        cnk_put(out, " Dead letters wait for the group's next fetch.");
    if (!letters || !jobs) return;
    if (group->dead_letter_copy && letters->settings.max_message_bytes < jobs->settings.max_message_bytes &&
        !cnk_delivery_letter_limit_follows(image, jobs, s->group))
        cnk_putf(out, " The dead letters of large records get no copy: raise max.message.bytes of topic %s.", name);
    if (expires_sooner(&letters->settings, &jobs->settings))
        cnk_putf(out, " Dead letters expire sooner than their records would: raise the retention of topic %s.", name);
}

static void put_missing_right(cnk_writer *out, const cnk_queue_survey *s, const cnk_queue_row *row) {
    char lack[CNK_LETTER_LACK_BYTES];
    if (row->counts.letter_why.p || !cnk_delivery_letters_lack_right(s->shard, s->group, row->topic, lack)) return;

    cnk_putf(out, " Dead letters %s %s. " CNK_LETTER_LACK_REMEDY ".",
             cnk_shard_is_multi_tenant(s->shard) ? "will wait, because" : "go on, although", lack);
}

static int add_to_row(cnk_queue_survey *s, const cnk_group_settings *group, cnk_queue_row *row) {
    cnk_text *trouble = &row->counts.trouble;
    cnk_writer out;
    cnk_writer_growing(&out, 0);
    if (trouble->p) cnk_putf(&out, " %s", trouble->p);
    put_warnings(&out, s, group, row);
    put_missing_right(&out, s, row);
    int rc = out.error;
    if (rc == 0 && out.len > 0) {
        char *text = cnk_arena_alloc(s->arena, out.len);
        if (text) {
            memcpy(text, out.data + 1, out.len - 1); /* without the first space */
            text[out.len - 1] = 0;
            *trouble = (cnk_text){text, out.len - 1};
        }
        rc = text ? 0 : CHRONIK_ENOMEM;
    }
    cnk_writer_free(&out);
    return rc;
}

int cnk_client_letter_warnings_add(cnk_queue_survey *s) {
    const cnk_group_settings group = cnk_meta_group_settings(cnk_shard_image(s->shard), s->group);
    int rc = 0;
    for (size_t i = 0; i < s->count && rc == 0 && group.dead_letter_topic[0]; i++)
        if (!s->rows[i].error) rc = add_to_row(s, &group, &s->rows[i]);
    return rc;
}
