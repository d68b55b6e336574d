/* A yes holds for what the question has shown, and a question may stand open for hours.
 *
 * Before it asks, a command names the facts behind its preview. Kafka's protocol cannot carry them, so ctl_confirm looks
 * at them again after the yes. Over HTTP the node compares them, by the header Chronik-Preview. All functions do nothing
 * unless a person will be asked. */
#ifndef CTL_PREVIEW_H
#define CTL_PREVIEW_H

#include "admin.h"
#include "print.h"

/* Returns the present state of a subject as text. */
typedef const char *ctl_look(const void *arg);

bool ctl_preview_is_asked(const ctl *c);
/* Looks now, and again after the next yes. `subject` names it in the error. `arg` is borrowed until then. */
void ctl_preview_watch(const ctl *c, const char *subject, ctl_look *look, const void *arg);
/* Watches the ids of the topics. Returns them in the topics' order, with zero for one that is unknown, or NULL. */
const cnk_uuid *ctl_preview_watch_topics(const ctl *c, const ctl_topics *topics);
/* Watches the ids of the topics of sorted spots. */
void ctl_preview_watch_spots(const ctl *c, const ctl_spots *spots);
/* Ends the program if a watched subject has changed. Then it forgets them all. */
void ctl_preview_check(void);

/* Makes the HTTP changes that follow depend on a GET of `path`. It must give `status`, and the members of `same`,
 * which comes from ctl_object and is taken. */
void ctl_preview_require(const ctl *c, const char *path, int status, cnk_writer *same);
/* Adds a member of a JSON object to `same`, on one line. A missing one is null. */
void ctl_preview_copy(cnk_writer *same, const char *object, const char *name);

#endif
