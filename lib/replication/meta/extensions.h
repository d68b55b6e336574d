/* The options of topics that Apache Kafka lacks. Any thread. */
#ifndef CNK_META_EXTENSIONS_H
#define CNK_META_EXTENSIONS_H

#include <stdbool.h>

/* Returns whether Kafka refuses this option of the table. Until a topic sets it, it is described as read-only: MirrorMaker
 * copies all other options, and Kafka would refuse the whole topic. */
bool cnk_topic_option_is_extension(const char *name);

#endif
