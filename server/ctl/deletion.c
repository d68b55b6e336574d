/* See deletion.h. */
#include "deletion.h"

#include <stdlib.h>
#include <string.h>

#include "child.h"
#include "common/http_client.h"
#include "daemon.h"
#include "locate.h"
#include "options.h"
#include "platform/base/json_view.h"
#include "preview.h"
#include "print.h"
#include "response.h"
#include "retention.h"
#include "schedule.h"

enum { TRY_TIMEOUT_S = 10, TOPICS_A_SECOND = 20 };

typedef struct deletion {
    const ctl *c;
    const ctl_topics *topics;
    const ctl_outlook *outlooks;
} deletion;

/* ---- figures ------------------------------------------------------------------------------------------------------ */

/* Returns the body of a success, or NULL. */
static const char *get(const chronik_config *node, const char *topic, const char *rest) {
    http_response a = {0};
    if (http_send_json(node, "GET", ctl_text("/admin/topics/%s%s", ctl_url_encoded(topic), rest), NULL, &a))
        return NULL;

    const char *body = a.status == 200 ? ctl_text("%s", a.body) : NULL;
    free(a.all);
    return body;
}

static int64_t waiting_in(const chronik_config *node, const char *topic) {
    const char *list = get(node, topic, "/schedule?limit=0");
    return list ? ctl_member_number(list, "waiting") : -1;
}

/* A user who may not see the options learns from the list itself whether the topic schedules. */
static ctl_loss waiting_for(const chronik_config *node, const char *topic) {
    const char *details = get(node, topic, "?partial=true");
    const char *names = cnk_json_view_member(details, "scheduling_topics");
    const bool schedules = ctl_member_text(cnk_json_view_member(details, "config"), "schedule.target")[0];
    ctl_loss loss = {.own_waiting = waiting_in(node, topic)};
    if (loss.own_waiting < 0 && !schedules) loss.own_waiting = 0;

    loss.waiting = loss.own_waiting;
    for (const char *name = NULL; loss.waiting >= 0 && (name = cnk_json_view_next(names, name));) {
        const int64_t waiting = waiting_in(node, ctl_value_text(name));
        loss.waiting = waiting < 0 ? -1 : loss.waiting + waiting;
    }
    return loss;
}

static bool count_waiting(const void *arg, void *result) {
    const deletion *d = arg;
    ctl_locate_checks_always = true;
    const chronik_config *node = ctl_node_config(d->c);

    for (int i = 0; i < d->topics->count; i++) ((ctl_loss *)result)[i] = waiting_for(node, d->topics->topics[i].name);
    return true;
}

/* Only Chronik's HTTP port tells of scheduled records, so a child asks that may fail. */
static ctl_loss *count_losses(const ctl *c, const ctl_topics *topics) {
    const size_t count = (size_t)topics->count;
    const int64_t timeout_s = ctl_number(c, CTL_TIMEOUT, TRY_TIMEOUT_S + topics->count / TOPICS_A_SECOND, 1, 86400);
    const ctl_loss *waiting =
        ctl_child_try(count_waiting, &(deletion){c, topics, NULL}, (count + 1) * sizeof *waiting, (unsigned)timeout_s);

    int spot_count;
    ctl_spot *spot = ctl_spots_of(topics, &spot_count);
    ctl_spots_find(spot, spot_count, NULL);

    ctl_loss *losses = ctl_alloc(count, sizeof *losses);
    for (size_t i = 0; i < count; i++) {
        int64_t offsets = 0, end_sum = 0;
        bool known = true;
        for (int p = 0; p < topics->topics[i].count; p++, spot++) {
            known &= !ctl_spot_is_missing(spot);
            offsets += spot->end - spot->start;
            end_sum += spot->end;
        }
        if (waiting) losses[i] = waiting[i];
        losses[i].offsets = known ? offsets : -1;
        losses[i].end_sum = known ? end_sum : -1;
    }
    return losses;
}

static void print_losses(const ctl_topics *topics, const ctl_loss *losses) {
    ctl_table *t = ctl_table_new("topic|#partitions|#offsets");
    for (int i = 0; i < topics->count; i++) {
        ctl_cell(t, "%s", topics->topics[i].name);
        ctl_cell_number(t, true, topics->topics[i].count);
        ctl_cell_number(t, losses[i].offsets >= 0, losses[i].offsets);
    }
    ctl_table_print(t, NULL);

    for (int i = 0; i < topics->count; i++)
        if (losses[i].waiting < 0)
            ctl_note("it is unknown how many scheduled records wait in topic %s, or for it", topics->topics[i].name);
        else if (losses[i].own_waiting > 0)
            ctl_note("topic %s keeps %s, which its target would not get", topics->topics[i].name,
                     ctl_counted(losses[i].own_waiting, "waiting record"));
}

const ctl_loss *ctl_deletion_show(const ctl *c, const ctl_topics *topics) {
    ctl_retention_watch(c, topics);

    const ctl_loss *losses = count_losses(c, topics);
    print_losses(topics, losses);
    return losses;
}

/* ---- the question ------------------------------------------------------------------------------------------------- */

static bool has_grown(int64_t shown, int64_t now) { return shown >= 0 && (now < 0 || now > shown); }

/* Returns the topics as they are now. Ends the program if one is another topic, or its restore is not as promised. */
static ctl_topics look_again(const deletion *d) {
    char **names = ctl_alloc((size_t)d->topics->count, sizeof *names);
    for (int i = 0; i < d->topics->count; i++) names[i] = ctl_text("%s", d->topics->topics[i].name);

    const ctl_topics now = ctl_topics_of(names, d->topics->count);
    const ctl_outlook *outlooks = ctl_undo_outlooks(d->c, d->topics);
    for (int i = 0; i < d->topics->count; i++) {
        const ctl_outlook *shown = &d->outlooks[i], *o = &outlooks[i];
        if (shown->known &&
            (!o->known || strcmp(o->id, shown->id) != 0 || o->restorable_for_ms != shown->restorable_for_ms))
            ctl_die(CTL_FAILED,
                    "the time in which topic %s can be restored has changed since the preview, or is unknown now, so "
                    "nothing was deleted. Run the command again",
                    names[i]);
    }
    return now;
}

void ctl_deletion_confirm(const ctl *c, const ctl_topics *topics, const ctl_outlook *outlooks, const ctl_loss *shown) {
    const deletion d = {c, topics, outlooks};
    const bool is_one = topics->count == 1;
    const char *question = ctl_text("Delete %s%s and all %s records%s", is_one ? "topic " : "these topics",
                                    is_one ? topics->topics[0].name : "", is_one ? "its" : "their",
                                    ctl_value(c, CTL_PURGE) ? " for good" : "");
    ctl_confirm(c, "%s", question);

    const ctl_topics now = look_again(&d);
    const ctl_loss *losses = count_losses(c, &now);
    bool grows = false;
    for (int i = 0; i < now.count && i < topics->count; i++) {
        if (!has_grown(shown[i].end_sum, losses[i].end_sum) && !has_grown(shown[i].waiting, losses[i].waiting))
            continue;

        ctl_note("topic %s %s", now.topics[i].name,
                 losses[i].offsets < 0 || losses[i].waiting < 0 ? "cannot be counted now" : "is being written");
        grows = true;
    }
    if (!grows) return;

    (void)ctl_preview_watch_topics(c, topics);
    ctl_retention_watch(c, topics);
    print_losses(&now, losses);
    for (int i = 0; i < now.count; i++) ctl_schedule_warn_of_waiting(c, now.topics[i].name);
    ctl_confirm(c, "%s, also those that still arrive", question);
    (void)look_again(&d);
}
