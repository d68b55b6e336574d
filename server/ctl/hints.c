#include "hints.h"

#include <string.h>

#include "options.h"
#include "print.h"

void ctl_hint_command(const char *group, const char *word) {
    static const struct {
        const char *theirs, *ours;
    } commands[] = {
        {"topic consume", "consume TOPIC"},
        {"topic produce", "produce TOPIC"},
        {"topic alter-config", "config set TOPIC NAME=VALUE"},
        {"topic add-partitions", "topic alter TOPIC --partitions COUNT"},
        {"topic trim-prefix", "topic trim TOPIC --to POSITION"},
        {"topic undelete", "topic restore TOPIC"},
        {"topic undo", "topic restore TOPIC"},
        {"topic recover", "topic restore TOPIC"},
        {"group seek", "group reset GROUP --to POSITION"},
        {"group offset-delete", "group delete GROUP --topic TOPIC"},
        {"cluster info", "cluster status"},
        {"cluster metadata", "cluster status"},
        {"cluster health", "cluster status"},
        {"cluster config", "config get --broker all"},
        {"cluster quotas", "quota list"},
        {"cluster txn", "txn list"},
        {"acl create", "acl add USER OPERATION"},
        {"acl delete", "acl remove USER"},
        {"acl user", "user list"},
        {"security", "user list, or: chronik-ctl acl list"},
        {"registry", "schema list"},
        {"profile", "context list"},
    };
    const char *typed = group ? ctl_text("%s %s", group, word) : word;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (strcmp(commands[i].theirs, typed) == 0)
            ctl_die(CTL_USAGE, "there is no command '%s'; did you mean: chronik-ctl %s", typed, commands[i].ours);
}

void ctl_hint_option(const ctl_command *command, const char *word) {
    static const struct {
        const char *theirs;
        ctl_option ours;
    } options[] = {
        {"--brokers", CTL_BROKERS},
        {"--profile", CTL_CONTEXT},
        {"-o", CTL_FROM},
        {"--offset", CTL_FROM},
        {"--from-beginning", CTL_FROM},
        {"-o", CTL_TO},
        {"--offset", CTL_TO},
        {"--num", CTL_COUNT},
        {"--replicas", CTL_REPLICAS},
        {"--topic-config", CTL_CONFIG},
        {"--topics", CTL_TOPIC},
        {"--use-schema-registry", CTL_DECODE},
        {"--schema-id", CTL_SCHEMA},
        {"--schema-key-id", CTL_KEY_SCHEMA},
        {"--schema-type", CTL_MESSAGE},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const size_t len = strlen(options[i].theirs);
        const ctl_option_row *o = &ctl_option_rows[options[i].ours];
        if (strncmp(word, options[i].theirs, len) != 0 || (len > 2 && word[len] && word[len] != '=')) continue;
        if (ctl_goes_with(command, (int)options[i].ours))
            ctl_die(CTL_USAGE, "there is no option %s here; did you mean --%s%s%s?", options[i].theirs, o->name,
                    o->unit ? " " : "", o->unit ? o->unit : "");
    }
}
