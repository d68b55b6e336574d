/* The topics of the option create.topics, which the daemon makes before it says that it is ready. */
#ifndef CHRONIKD_TOPICS_H
#define CHRONIKD_TOPICS_H

#include <chronik/node.h>

/* Gets a sentence for each entry that fails. */
typedef void topics_complaint(void *arg, const char *text);

/* Asks the node for each topic of `list`. Returns the number of events that the queue will get; each goes to topics_answered.
 * `list` is borrowed until the last event. */
int topics_ask(chronik_node *node, chronik_queue *queue, const char *list, topics_complaint *warn, void *arg);
/* Complains unless the event's topic exists now. */
void topics_answered(const chronik_event *event, topics_complaint *warn, void *arg);

#endif
