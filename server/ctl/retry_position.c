#include "retry_position.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "client.h"
#include "group.h"
#include "print.h"
#include "retry_list.h"

enum { LIST_BYTES_MAX = 16384 };

/* Adds the listed ranges that the partition still has. */
static void read_list(ctl_spots *to, const ctl_spot *letters, const ctl_spot *stored) {
    ctl_retry_list list = ctl_retry_list_of(stored->metadata, stored->at);
    ctl_spot range = *letters;
    bool expired = false;
    int rc;
    while ((rc = ctl_retry_list_next(&list)) == 1) {
        expired |= list.at < letters->start;
        range.at = list.at > letters->start ? list.at : letters->start;
        range.end = list.end;
        if (range.at < range.end) ctl_spots_add(to, range);
    }
    if (rc < 0)
        ctl_die(CTL_FAILED,
                "%s/%" PRId32 ": the list of skipped letters is damaged; 'group reset' of the group "
                "that ends in .retry discards it",
                letters->topic, letters->partition);
    if (expired)
        ctl_note("%s/%" PRId32 ": the skipped letters before offset %" PRId64 " were deleted before they were sent",
                 letters->topic, letters->partition, letters->start);
}

ctl_retry_position ctl_retry_position_load(const ctl_spot *letters, const ctl_spot *stored) {
    ctl_retry_position p = {0};
    ctl_spot fresh = *letters;
    fresh.at = letters->start;
    if (stored && stored->at <= letters->end) {
        read_list(&p.due, letters, stored);
        if (stored->at > fresh.at) fresh.at = stored->at;
    }
    ctl_spots_add(&p.due, fresh);
    return p;
}

void ctl_retry_position_skip(ctl_retry_position *p, int64_t letter, bool joins) {
    joins |= p->skipped.count > 0 && p->skipped.spots[p->skipped.count - 1].end == letter;
    if (!joins) ctl_spots_add(&p->skipped, (ctl_spot){.at = letter});
    p->skipped.spots[p->skipped.count - 1].end = letter + 1;
}

/* The list, filled up with spaces to `width`. The caller frees it. */
static char *write_list(const ctl_retry_position *p, int64_t next, int width) {
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    if (!f) ctl_die(CTL_FAILED, "out of memory");
    for (int i = 0; i < p->skipped.count; i++) ctl_retry_list_put(f, p->skipped.spots[i].at, p->skipped.spots[i].end);
    for (const ctl_spot *s = p->due.spots; s < p->due.spots + p->due.count - 1; s++)
        ctl_retry_list_put(f, s->at > next ? s->at : next, s->end);
    if (ftell(f) < width) fprintf(f, "%*s", width - (int)ftell(f), "");
    if (fclose(f)) ctl_die(CTL_FAILED, "out of memory");
    return text;
}

int ctl_retry_position_bytes(const ctl_retry_position *p, int64_t next) {
    char *list = write_list(p, next, 0);
    const int len = (int)strlen(list);
    free(list);
    return len;
}

/* False: the broker finds the spaces too many. Every other failure ends the program. */
static bool store(const ctl_retry_position *p, const ctl_group *g, int64_t next, int width) {
    ctl_spot s = p->due.spots[p->due.count - 1];
    char *list = write_list(p, next, width);
    if (next > s.at) s.at = next;
    s.metadata = list;
    const int error = ctl_group_commit_with_metadata(g, &s);
    free(list);
    if (error && (width == 0 || error != RD_KAFKA_RESP_ERR_OFFSET_METADATA_TOO_LARGE))
        ctl_die(CTL_FAILED, "group %s, %s/%" PRId32 ": %s", g->name, s.topic, s.partition, ctl_error(error, NULL));
    return !error;
}

void ctl_retry_position_commit(const ctl_retry_position *p, const ctl_group *g, int64_t next) { store(p, g, next, 0); }

/* Reading offset.metadata.max.bytes would need a right on the cluster. */
int ctl_retry_position_probe(const ctl_retry_position *p, const ctl_group *g) {
    int width = LIST_BYTES_MAX;
    while (!store(p, g, 0, width)) width /= 2;
    return width;
}
