/* The internal topic of a replicated state machine (lib/node/machine). Only a context with `machine` may change it. */
#ifndef CNK_META_MACHINE_TOPIC_H
#define CNK_META_MACHINE_TOPIC_H

#include <string.h>

#include "replication/meta/meta.h"

#define CNK_MACHINE_PREFIX "__raft."
#define CNK_MACHINE_REFUSAL                                                                                            \
    "Topics named " CNK_MACHINE_PREFIX                                                                                 \
    "* belong to state machines. Only the functions of chronik/machine.h change them."

enum { CNK_MACHINE_COMMANDS, CNK_MACHINE_SNAPSHOTS, CNK_MACHINE_PARTITIONS };

/* Returns whether a topic's name begins with CNK_MACHINE_PREFIX. */
static inline bool cnk_meta_is_machine_name(const char *name) {
    return strncmp(name, CNK_MACHINE_PREFIX, sizeof CNK_MACHINE_PREFIX - 1) == 0;
}

/* Returns whether the topic is a state machine's. An earlier release may have made an ordinary topic with such a name.
 * That topic stays ordinary. */
static inline bool cnk_meta_is_machine(const cnk_meta_topic *topic) {
    return topic->internal && cnk_meta_is_machine_name(topic->name);
}

/* Returns whether programs outside the broker may remember the partition's offsets. A recovery must not give these out
 * again. */
static inline bool cnk_meta_offsets_are_public(const cnk_meta_topic *topic, int32_t partition) {
    return !topic->internal || (cnk_meta_is_machine(topic) && partition == CNK_MACHINE_COMMANDS);
}

/* Returns after how many gaps of CNK_OFFSET_GAP the machine's commands begin. Deleted machines of its name have used
 * offsets before that, and members may still have their states. */
uint32_t cnk_meta_machine_gaps(const cnk_meta_image *image, const cnk_meta_topic *topic);
/* Records that number for the next machine of the topic's name. */
void cnk_meta_command_machine_gaps(cnk_meta_command *command, const cnk_meta_image *head, const cnk_meta_topic *topic,
                                   uint32_t gaps);

#endif
