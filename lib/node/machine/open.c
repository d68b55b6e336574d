/* See open.h.
 *
 *     the feature `machines` ─► the topic ─► the host's `next` is within the log ─► open */
#include "node/machine/open.h"

#include "node/machine/state.h"

#define SETTING(name, value)                                                                                           \
    {                                                                                                                  \
        {name, sizeof(name) - 1}, { value, sizeof(value) - 1 }                                                         \
    }

/* No default of a broker may delete, change or refuse a command. */
static const cnk_topic_setting settings[] = {
    SETTING("cleanup.policy", "delete"),
    SETTING("compression.type", "producer"),
    SETTING("max.message.bytes", "1048588"),
    SETTING("message.timestamp.after.max.ms", "9223372036854775807"),
    SETTING("message.timestamp.before.max.ms", "9223372036854775807"),
    SETTING("retention.bytes", "-1"),
    SETTING("retention.ms", "-1"),
};

static void on_bounds(machine_op *op) {
    chronik_machine *m = op->machine;
    if (op->error != 0)
        cnk_machine_op_pause(op, cnk_machine_open);
    else if (m->delivered > op->part.bounds.offset)
        cnk_machine_fail_ahead(m);
    else
        m->open = true;
}

static bool is_final(int error) {
    return error == CHRONIK_EINVALIDTOPIC || error == CHRONIK_EINVALIDREPLICATION || error == CHRONIK_EINVALIDCONFIG ||
           error == CHRONIK_EPOLICY;
}

static void on_created(machine_op *op) {
    chronik_machine *m = op->machine;
    m->topic_id = op->part.create.topic.topic_id;
    const cnk_meta_topic *topic = op->error == 0 ? cnk_machine_topic(m) : NULL;
    if (is_final(op->error))
        cnk_machine_fail(m, op->error, op->part.create.topic.error_text);
    else if (topic == NULL)
        cnk_machine_op_pause(op, cnk_machine_open);
    else if (!cnk_meta_is_machine(topic))
        cnk_machine_fail(m, CHRONIK_EINVALIDTOPIC, "an ordinary topic has its name. Choose another name");
    else
        cnk_machine_op_bounds(op, CNK_MACHINE_COMMANDS, on_bounds);
}

void cnk_machine_open(machine_op *op) {
    chronik_machine *m = op->machine;
    const cnk_create_topic topic = {.name = {m->call->topic, strlen(m->call->topic)},
                                    .partitions = CNK_MACHINE_PARTITIONS,
                                    .replication = m->replication,
                                    .settings = settings,
                                    .setting_count = sizeof settings / sizeof *settings};
    cnk_machine_op_create(op, &topic, on_created);
}
