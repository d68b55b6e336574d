/* The segments that a copy counts on, and whether the store has them.
 *
 * A copy has one more file, with a line for each partition that has segments. A restore leaves it out.
 *
 *     0 81920 12 segments/orders/0/…segment      first offset, end offset, number of segments, the key of one
 *
 * A partition that has pages has a second line for these.
 *
 * The keys tell each object's offsets and topic: {place}/{first}-{last}.{topic id}-…, as segment/key.c makes them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/internal.h"

enum { ID_BYTES = 34 }; /* a topic's id in a key, with the dot before it and the dash behind it */

typedef struct coverage {
    const char *id;
    const char *suffix; /* .segment or .page */
    int64_t first, end;
    int64_t next;    /* objects have all offsets before it */
    int64_t gap_end; /* the first offset behind `next` that an object has */
    uint64_t found;
} coverage;

static int note_segment(void *arg, const chronik_store_object *object) {
    coverage *c = arg;
    char *at;
    const int64_t first = strtoll(strrchr(object->key, '/') + 1, &at, 10);
    const int64_t last = *at == '-' ? strtoll(at + 1, &at, 10) : -1;
    if (strncmp(at, c->id, ID_BYTES) != 0 || first < c->first || last >= c->end) return 0;
    if (strcmp(strrchr(at, '.'), c->suffix) != 0) return 0;
    c->found++;
    if (first <= c->next && last >= c->next) c->next = last + 1;
    if (first > c->next && first < c->gap_end) c->gap_end = first;
    return 0;
}

/* Retention may leave a gap between two segments, and a crash an object that no list has. So a loss needs a gap and too few objects. */
static int check_line(const chronik_store_ops *store, void *self, const char *line, chronik_error *err) {
    char place[CNK_TIER_KEY_BYTES], *at;
    coverage c = {.first = strtoll(line, &at, 10)};
    c.gap_end = c.end = strtoll(at, &at, 10);
    c.next = c.first;
    const uint64_t count = strtoull(at, &at, 10);
    const char *name = *at == ' ' ? strrchr(at, '/') : NULL;
    c.id = name ? strchr(name, '.') : NULL;
    if (!c.id || (size_t)(name - at) >= sizeof place)
        return cnk_error(err, CHRONIK_ECORRUPT, 0, "the copy's list of segments is damaged");
    c.suffix = strrchr(c.id, '.');
    snprintf(place, sizeof place, "%.*s", (int)(name - at), at + 1);
    const int rc = store->list(self, place, NULL, note_segment, &c, err);
    if (rc || c.found >= count || c.next >= c.end) return rc;
    return cnk_error(err, CHRONIK_ENOTFOUND, 0,
                     "%s lacks %" PRIu64 " of %" PRIu64 " %ss; the first gap is from offset %" PRId64 " to %" PRId64,
                     place, count - c.found, count, c.suffix + 1, c.next, c.gap_end - 1);
}

int cnk_backup_segments_check(const chronik_store_ops *store, void *self, const cnk_backup_copy *copy,
                              void (*line)(void *arg, const char *text), void *arg, chronik_error *err) {
    char *text = NULL;
    size_t lacking = 0, paged = 0;
    int rc = cnk_backup_file_get(store, self, copy, BACKUP_SEGMENTS "@", err, &text);
    for (char *at = text, *end; !rc && at && (end = strchr(at, '\n')) != NULL; at = end + 1) {
        chronik_error why = CHRONIK_ERROR_INIT;
        *end = '\0';
        const int found = check_line(store, self, at, &why);
        if (found == CHRONIK_ENOTFOUND) {
            lacking++;
            paged += strcmp(strrchr(at, '.'), ".page") == 0;
            line(arg, why.text);
        } else if (found) {
            rc = cnk_error_because(err, found, &why);
        }
    }
    cnk_free(text);
    if (rc || lacking == 0) return rc;
    return cnk_error(err, CHRONIK_ECORRUPT, 0,
                     "segments are missing in %zu partitions, and pages in %zu: see chronik-recovery(7)",
                     lacking - paged, paged);
}
