/* The options of topics that Apache Kafka lacks. Any thread. */
#ifndef CNK_META_EXTENSIONS_H
#define CNK_META_EXTENSIONS_H

#include <stdbool.h>

/* Returns whether an option is described as read-only. Those that Kafka lacks are, until a topic sets them: MirrorMaker
 * copies all other options, and Kafka would refuse the whole topic. */
bool cnk_topic_option_is_read_only(const char *name, bool is_set);

#endif
