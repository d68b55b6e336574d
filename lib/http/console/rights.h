/* The rights of the user who looks at the page. They come from the ACLs alone, so they tell nothing about the topics and
 * groups that the user may not see. Shard 0's thread. */
#ifndef CNK_CONSOLE_RIGHTS_H
#define CNK_CONSOLE_RIGHTS_H

#include "http/console/console.h"

/* Returns whether the user has the right on every resource of the kind, whatever its name. */
bool cnk_console_may_all(const cnk_runtime_caller *user, cnk_right right, cnk_resource resource);
/* Writes the member "limits". Each of its members is true if the user lacks a right:
 *
 *     any       the ACLs count for this user     topics    DESCRIBE on some topics     messages  READ on some topics
 *     groups    DESCRIBE on some groups          cluster   DESCRIBE on the cluster     create    CREATE on all topics */
void cnk_console_limits_put(const cnk_runtime_caller *user, cnk_writer *to);
/* Answers {"may":["READ","DESCRIBE"]} for ask->topic, ask->group, or else the cluster. An empty name stands for at least
 * one resource of its kind. */
void cnk_console_rights(page_ask *ask);

#endif
