/* The duty that marks the existing topics which match `forward`. A new topic gets its mark when it is created (L13).
 * Only `link remove` clears a mark, so a changed or forgotten option never lets retention take unsent records.
 *
 * Owner: shard 0 of the metadata's leader. */
#include "links/link/frame.h"
#include "platform/base/mem.h"

enum { ROUND_MS = 1000, TIMEOUT_MS = 10000, TOPICS_MAX = 100 /* in one change */ };

typedef struct marker {
    cnk_service_task task;
    cnk_link_duty *duty;   /* NULL: stopped */
    cnk_meta_image *image; /* a reference, during a round */
    size_t next;           /* in its topics */
    uint64_t done_version; /* of the image whose round left nothing to do */
    bool has_waited;       /* for the node's first topic */
    cnk_topic_setting mark;
    cnk_alter_configs op;
    cnk_alter_topic topics[TOPICS_MAX];
} marker;

static void on_marked(cnk_service_task *task);
static void begin_round(cnk_service_task *task);

static void marker_free(marker *m) {
    cnk_meta_image_unref(m->image);
    cnk_service_task_close(&m->task);
    cnk_free(m);
}

static void note_mismatch(cnk_link_duty *duty, const cnk_meta_topic *topic) {
    const cnk_link *link = duty->link;
    if (topic->settings.link != CNK_TOPIC_FORWARDED && topic->settings.link != CNK_TOPIC_FOLLOWING) return;
    const bool matches = cnk_link_matches(link->settings.forward, topic->name);
    const bool is_ours =
        topic->settings.link == CNK_TOPIC_FORWARDED && strcmp(cnk_meta_link_of(topic), link->name) == 0;
    if (matches && !is_ours)
        cnk_link_duty_note(duty, topic->name, "the topic belongs to link %s. Add !%s to the pattern",
                           cnk_meta_link_of(topic), topic->name);
    if (is_ours && !matches)
        cnk_link_duty_note(
            duty, topic->name,
            "the topic does not match the pattern, but is forwarded until 'chronik-ctl link remove %s %s'", link->name,
            topic->name);
}

static bool matches_any(const cnk_meta_image *image, const char *pattern) {
    for (size_t i = 0; i < image->topic_count; i++)
        if (cnk_link_matches(pattern, image->by_name[i]->name)) return true;
    return false;
}

/* Returns false if the next round must do it. A new node gets that time to create its topics without a warning. */
static bool note_unmatched(marker *m) {
    const bool waits = !m->has_waited && !matches_any(m->image, "*");
    char *patterns = waits ? NULL : cnk_strdup(m->duty->link->settings.forward), *rest = NULL;
    m->has_waited = true;
    if (!patterns) return false;
    for (const char *pattern = strtok_r(patterns, ", ", &rest); pattern; pattern = strtok_r(NULL, ", ", &rest))
        if (pattern[0] != '!' && !matches_any(m->image, pattern))
            cnk_link_duty_note(
                m->duty, pattern, "no topic matches this pattern yet. If it is mistyped, correct link.%s.forward%s",
                m->duty->link->name,
                strstr(pattern, ".*") ? ". A pattern is not a regular expression: its dot matches only a dot" : "");
    cnk_free(patterns);
    return true;
}

static void mark_more(marker *m) {
    static const uint8_t set = CNK_CHANGE_SET;
    const cnk_link *link = m->duty->link;
    m->op = (cnk_alter_configs){.context = &link->context, .timeout_ms = TIMEOUT_MS, .topics = m->topics};
    while (m->next < m->image->topic_count && m->op.topic_count < TOPICS_MAX) {
        const cnk_meta_topic *topic = m->image->by_name[m->next++];
        note_mismatch(m->duty, topic);
        if (cnk_link_claimant(&link->links->shards[0], topic) != link) continue;
        m->topics[m->op.topic_count++] = (cnk_alter_topic){.name = cnk_text_of(topic->name),
                                                           .settings = &m->mark,
                                                           .changes = &set,
                                                           .setting_count = 1,
                                                           .view_id = topic->id};
    }
    if (m->op.topic_count > 0) {
        m->done_version = 0;
        cnk_service_alter_configs(&m->task, &m->op, on_marked);
        return;
    }
    if (!note_unmatched(m)) m->done_version = 0;
    cnk_meta_image_unref(m->image);
    m->image = NULL;
    cnk_link_duty_sweep(m->duty);
    cnk_service_sleep(&m->task, ROUND_MS, begin_round);
}

static void on_marked(cnk_service_task *task) {
    marker *m = CNK_CONTAINER(task, marker, task);
    if (!m->duty) {
        marker_free(m);
        return;
    }
    for (const cnk_alter_topic *t = m->topics; t < m->topics + m->op.topic_count; t++)
        if (t->error != 0 && t->error != CHRONIK_EUNKNOWNTOPIC)
            cnk_link_duty_note(m->duty, t->name.p, "the topic cannot be forwarded: %s",
                               t->error_text[0] ? t->error_text : chronik_strerror(t->error));
    mark_more(m);
}

static void begin_round(cnk_service_task *task) {
    marker *m = CNK_CONTAINER(task, marker, task);
    if (!m->duty) {
        marker_free(m);
    } else if (cnk_shard_image(task->shard)->version == m->done_version) {
        cnk_service_sleep(task, ROUND_MS, begin_round);
    } else {
        m->image = cnk_meta_image_ref(cnk_shard_image(task->shard));
        m->done_version = m->image->version;
        m->next = 0;
        mark_more(m);
    }
}

static int start(cnk_link_duty *duty) {
    marker *m = cnk_calloc(1, sizeof *m);
    if (!m || cnk_service_task_open(&m->task, duty->link->shard, duty->link->calls_open) != 0) {
        cnk_free(m);
        return CHRONIK_ENOMEM;
    }
    m->duty = duty;
    m->mark = (cnk_topic_setting){cnk_text_of(CNK_LINK_MARK_FORWARD), cnk_text_of(duty->link->name)};
    duty->own = m;
    cnk_service_sleep(&m->task, 0, begin_round);
    return 0;
}

static void stop(cnk_link_duty *duty) {
    marker *m = duty->own;
    m->duty = NULL;
    cnk_service_task_cancel(&m->task);
}

static void changed(cnk_link_duty *duty) { cnk_service_task_wake(&((marker *)duty->own)->task, 0); }

const cnk_link_duty_ops cnk_link_marking = {.start = start, .stop = stop, .changed = changed};
