/* Kafka's protocol has only the lag, which includes the waiting letters. Their number comes from chronikd's HTTP port. */
#include "waiting_letters.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/text.h"
#include "daemon.h"
#include "platform/base/json_view.h"
#include "print.h"

enum { TIMEOUT_S = 5 };

/* -1: it has none. */
static int64_t number_of(const char *row, const char *name) {
    const char *value = cnk_json_view_member(row, name);
    return value && isdigit((unsigned char)*value) ? strtoll(value, NULL, 10) : -1;
}

/* -1: the node does not tell it for all of these partitions. */
static int64_t ask_count(const ctl *c, const char *group, const ctl_spots *behind) {
    const char *body =
        ctl_node_try_get(c, ctl_text("/admin/groups/%s?partial=true", ctl_url_encoded(group)), TIMEOUT_S);
    const char *rows = cnk_json_view_member(body, "partitions");
    int64_t count = 0;
    int found = 0;
    for (const char *row = cnk_json_view_next(rows, NULL); row; row = cnk_json_view_next(rows, row)) {
        size_t len;
        char *topic = text_from_json(cnk_json_view_member(row, "topic"), &len);
        const int64_t letters = number_of(row, "archiving");
        if (topic && letters >= 0 && ctl_spots_get(behind, topic, (int32_t)number_of(row, "partition"))) {
            count += letters;
            found++;
        }
        free(topic);
    }
    return found == behind->count ? count : -1;
}

const char *ctl_waiting_letters(const ctl *c, const char *group, const ctl_spots *own) {
    ctl_spots behind = {0};
    int64_t lag = 0;
    bool lag_known = true;
    for (int i = 0; i < own->count; i++) {
        const ctl_spot *s = &own->spots[i];
        if (!s->queue_error && (s->at < 0 || s->lag == 0)) continue;
        ctl_spots_add(&behind, *s);
        lag_known &= !s->queue_error && s->lag > 0;
        lag += s->lag;
    }
    const int64_t count = behind.count ? ask_count(c, group, &behind) : 0;
    free(behind.spots);
    if (count == 0) return NULL;
    if (count > 0) return ctl_text("%s of group %s", ctl_counted(count, "waiting dead letter"), group);
    if (!lag_known) return ctl_text("any waiting dead letters of group %s (their number cannot be read)", group);
    return ctl_text("up to %s of group %s (this is its lag; the exact number needs access to chronikd's HTTP port)",
                    ctl_counted(lag, "waiting dead letter"), group);
}
