/* See machine_topic.h. The gaps are stored as the one option of the group `__deleted_machine.TOPIC`, and stay for ever. */
#include "replication/meta/machine_topic.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/meta/group_config.h"

#define PREFIX "__deleted_machine."
#define OPTION "gaps"
enum { ID_SIZE = sizeof PREFIX + CNK_TOPIC_NAME_MAX };

static cnk_text id_of(const cnk_meta_topic *topic, char buffer[ID_SIZE]) {
    snprintf(buffer, ID_SIZE, PREFIX "%.*s", (int)CNK_TOPIC_NAME_MAX, topic->name);
    return cnk_text_of(buffer);
}

uint32_t cnk_meta_machine_gaps(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    char id[ID_SIZE];
    const cnk_meta_group *group = cnk_meta_group_find(image, id_of(topic, id));
    const bool is_noted = group && group->config_count == 1 && strcmp(group->configs[0].name, OPTION) == 0;
    return is_noted ? (uint32_t)strtoul(group->configs[0].value, NULL, 10) : 0;
}

void cnk_meta_command_machine_gaps(cnk_meta_command *command, const cnk_meta_image *head, const cnk_meta_topic *topic,
                                   uint32_t gaps) {
    char id[ID_SIZE], value[sizeof "4294967295"];
    snprintf(value, sizeof value, "%u", (unsigned)gaps);

    if (head->features[CNK_FEATURE_GROUP_CONFIGS] == 0) cnk_meta_command_feature(command, CNK_FEATURE_GROUP_CONFIGS, 1);
    cnk_meta_command_group_configs(command, id_of(topic, id), &(cnk_meta_config){.name = OPTION, .value = value}, 1);
}
