/* The request has the offsets of the preview, so records that arrive during the question stay. */
#include "trim.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "client.h"
#include "options.h"
#include "preview.h"
#include "print.h"
#include "schedule.h"

enum { DELETE_MS = 30000 };

/* `answer` becomes the new start. */
static void delete_records(int32_t node, const ctl_spots *own) {
    cnk_delete_records_request q = {.timeout_ms = DELETE_MS};
    CTL_PUSH_SPOTS(q.topics, name, own, s, .offset = s->at);
    const cnk_delete_records_response *a = CTL_ASK(delete_records, node, &q);
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) {
            ctl_spot *s = ctl_spots_get(own, ctl_chars(t->name), p->partition_index);
            if (!s) continue;
            s->answer = p->low_watermark;
            s->error = p->error_code;
        }
    ctl_response_free(a);
}

/* A typing mistake must not empty a partition. */
static void check_offset(const ctl_spots *all, const ctl_position *position) {
    ctl_position_check("--to", position, all->spots, all->count);
    for (const ctl_spot *s = all->spots; s < all->spots + all->count; s++)
        if (position->kind == CTL_OFFSET && position->number > s->end)
            ctl_die(CTL_FAILED,
                    "%s/%" PRId32 " ends at offset %" PRId64 "; choose a partition with -p, or give --to end", s->topic,
                    s->partition, s->end);
}

/* Returns the number of offsets to delete. */
static int64_t preview(const ctl_spots *all) {
    ctl_table *t = ctl_table_new("topic|#partition|#start|#to|#end");
    int64_t sum = 0;
    for (const ctl_spot *s = all->spots; s < all->spots + all->count; s++) {
        ctl_cell(t, "%s", s->topic);
        ctl_cell_number(t, true, s->partition);
        ctl_cell_number(t, true, s->start);
        ctl_cell_number(t, true, s->at);
        ctl_cell_number(t, true, s->end);
        sum += s->at - s->start;
    }
    ctl_table_print(t, NULL);
    return sum;
}

static const char *hint_of(const char *topic, int error) {
    if (error == RD_KAFKA_RESP_ERR_POLICY_VIOLATION && ctl_schedule_is_topic(topic))
        return "; only its scheduler trims a scheduling topic. Use 'chronik-ctl schedule cancel' for waiting records, "
               "and the route schedule/trim for the others";
    if (error == RD_KAFKA_RESP_ERR_POLICY_VIOLATION)
        return "; the node is read-only, the topic's cleanup.policy lacks delete, or its link has not forwarded these "
               "records";
    if (error == RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT)
        return "; the trim may still take effect. If a node is down and another one is full, free more space there";
    return "";
}

/* Retention or another trim may have deleted records during the question. The response has only the new start. */
static void update_starts(const ctl_spots *all) {
    ctl_spot *now = ctl_alloc((size_t)all->count, sizeof *now);
    memcpy(now, all->spots, (size_t)all->count * sizeof *now);
    ctl_spots_find(now, all->count, &(ctl_position){.kind = CTL_START, .deletes = true});

    for (int i = 0; i < all->count; i++)
        if (!now[i].error) all->spots[i].start = now[i].start;
    free(now);
}

static int trim(ctl_spot *spots, int all) {
    int count = 0, failed = 0;
    int64_t deleted = 0;
    for (int i = 0; i < all; i++)
        if (spots[i].at > spots[i].start) spots[count++] = spots[i];
    ctl_ask_leaders(delete_records, spots, count, INT_MAX);
    for (const ctl_spot *s = spots; s < spots + count; s++) {
        failed += s->error != 0;
        if (s->error)
            ctl_note("%s/%" PRId32 ": %s%s", s->topic, s->partition, ctl_error(s->error, NULL),
                     hint_of(s->topic, s->error));
        else
            deleted += s->answer - s->start;
    }
    ctl_note("deleted %s in %s", ctl_counted(deleted, "offset"), ctl_counted(count - failed, "partition"));
    return failed ? CTL_FAILED : CTL_OK;
}

int ctl_topic_trim(const ctl *c) {
    const char *where = ctl_value(c, CTL_TO);
    if (!where || where[strspn(where, " ")] == '+')
        ctl_die(CTL_USAGE, "give the new start: --to end deletes all, --to 7d keeps a week, --to -10 keeps ten");
    ctl_position position = ctl_position_read("--to", where);
    position.deletes = true;
    if (position.number < 0) ctl_die(CTL_USAGE, "--to %s is before any record", where);
    const ctl_topics topics = ctl_topics_need(c->words, c->count);
    (void)ctl_preview_watch_topics(c, &topics);
    const ctl_spots all = ctl_spots_chosen(c, &topics, &position);
    check_offset(&all, &position);
    const int64_t offsets = preview(&all);
    if (ctl_value(c, CTL_DRY_RUN)) return CTL_OK;
    if (offsets > 0) ctl_confirm(c, "Delete the records at %s for good", ctl_counted(offsets, "offset"));
    if (offsets > 0 && ctl_preview_is_asked(c)) update_starts(&all);
    return trim(all.spots, all.count);
}
