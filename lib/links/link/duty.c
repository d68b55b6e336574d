/* Starts and stops a link's duties as the metadata's leader changes, and keeps their notes. The notes live in memory:
 * a new leader finds the problems again.
 *
 * Owner: shard 0. */
#include <stdarg.h>
#include <stdio.h>

#include "links/link/frame.h"
#include "platform/base/mem.h"

#define MORE "(more)"

enum { SUBJECT_BYTES = 256 };

/* Returns the subject's note, a new one if need be, or NULL without memory. */
static link_note *note_on(link_duty *d, const char *subject) {
    const size_t size = strlen(subject) + 1;
    link_note *note = cnk_map_get_bytes(&d->by_subject, subject, size);
    if (note) return note;
    note = cnk_calloc(1, sizeof *note + size);
    if (!note) return NULL;
    memcpy(note->subject, subject, size);
    if (cnk_map_put_bytes(&d->by_subject, note->subject, size, note) != 0) {
        cnk_free(note);
        return NULL;
    }
    cnk_list_push_back(&d->notes, &note->node);
    return note;
}

void cnk_link_duty_note(cnk_link_duty *duty, const char *subject, const char *format, ...) {
    link_duty *d = CNK_CONTAINER(duty, link_duty, duty);
    char key[SUBJECT_BYTES];
    snprintf(key, sizeof key, "%s", subject);
    cnk_link_text_clean(key);
    const bool fits =
        !key[0] || d->by_subject.count < CNK_LINK_NOTES_MAX || cnk_map_get_bytes(&d->by_subject, key, strlen(key) + 1);
    link_note *note = note_on(d, fits ? key : MORE);
    if (!note) return; /* the next round makes it again */
    const bool is_new = !note->text[0];
    va_list args;
    va_start(args, format);
    vsnprintf(note->text, sizeof note->text, format, args);
    va_end(args);
    if (!fits) snprintf(note->text, sizeof note->text, "only %d problems are listed", CNK_LINK_NOTES_MAX);
    cnk_link_text_clean(note->text);
    note->fresh = true;
    if (is_new && cnk_link_line_take(cnk_link_local_of(duty->link)))
        cnk_link_log(duty->link, true, "%s%s%s", note->subject, key[0] ? ": " : "", note->text);
}

static void sweep(link_duty *d, bool all) {
    CNK_LIST_EACH (node, &d->notes) {
        link_note *note = CNK_CONTAINER(node, link_note, node);
        if (note->fresh && !all) {
            note->fresh = false;
            continue;
        }
        cnk_map_remove_bytes(&d->by_subject, note->subject, strlen(note->subject) + 1);
        cnk_list_remove(node);
        cnk_free(note);
    }
}

void cnk_link_duty_sweep(cnk_link_duty *duty) { sweep(CNK_CONTAINER(duty, link_duty, duty), false); }

void cnk_link_duty_forget(cnk_link_duty *duty) { sweep(CNK_CONTAINER(duty, link_duty, duty), true); }

static void clear(link_duty *d) {
    sweep(d, true);
    cnk_map_free(&d->by_subject);
    *d = (link_duty){0};
}

/* `ops` is NULL if the duty is not to run. */
static void update(link_local *local, link_duty *d, const cnk_link_duty_ops *ops, bool changed) {
    if (d->ops && !ops) {
        d->ops->stop(&d->duty);
        clear(d);
    } else if (ops && !d->ops) {
        *d = (link_duty){.duty.link = &local->link, .ops = ops};
        cnk_list_init(&d->notes);
        int rc = local->shared->config ? cnk_link_client_open(local) : 0;
        if (rc == 0) rc = ops->start(&d->duty);
        if (rc != 0) clear(d);
        if (rc != 0 && cnk_link_line_take(local))
            cnk_link_log(&local->link, true, "it cannot start: %s", chronik_strerror(rc));
    } else if (ops && changed && ops->changed) {
        ops->changed(&d->duty);
    }
}

void cnk_link_duties_update(link_local *local, bool leads, bool changed) {
    const cnk_link_settings *s = &local->link.settings;
    link_duty *duties = local->shared->duties;
    update(local, &duties[LINK_DISCOVERY], leads && s->follow[0] ? &cnk_link_discovery : NULL, changed);
    update(local, &duties[LINK_PROMOTION], leads && !s->forward[0] ? &cnk_link_promotion : NULL, changed);
    update(local, &duties[LINK_MARKING], leads && s->forward[0] ? &cnk_link_marking : NULL, changed);
}
