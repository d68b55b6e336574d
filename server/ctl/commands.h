/* The tables of commands and options, and a parsed command line. */
#ifndef CTL_COMMANDS_H
#define CTL_COMMANDS_H

#include <stdbool.h>
#include <stdint.h>

enum { CTL_OK = 0, CTL_FAILED = 1, CTL_USAGE = 2 };

typedef enum ctl_option { /* places in the table of options */
                          CTL_BROKERS,
                          CTL_DATA_DIR,
                          CTL_CONTEXT,
                          CTL_COMMAND_CONFIG,
                          CTL_PROPERTY,
                          CTL_TOKEN_FILE,
                          CTL_JSON,
                          CTL_YES,
                          CTL_TIMEOUT,
                          CTL_HELP, /* those above go with every command */
                          CTL_PARTITIONS,
                          CTL_REPLICAS,
                          CTL_CONFIG,
                          CTL_IF_NOT_EXISTS,
                          CTL_IF_EXISTS,
                          CTL_ALL,
                          CTL_DELETED,
                          CTL_PURGE,
                          CTL_TOPIC_ID,
                          CTL_REPLACE,
                          CTL_ACCEPT_SKIPS,
                          CTL_BROKER,
                          CTL_TOPIC,
                          CTL_GROUP,
                          CTL_SHARE,
                          CTL_TO,
                          CTL_BY,
                          CTL_TO_FILE,
                          CTL_FROM_FILE,
                          CTL_CANCEL,
                          CTL_WAIT,
                          CTL_WATCH,
                          CTL_DRY_RUN,
                          CTL_FORCE,
                          CTL_FORGET_SKIPPED,
                          CTL_OUT_OF_ORDER,
                          CTL_PARTITION,
                          CTL_KEY,
                          CTL_KEY_TYPE,
                          CTL_KEY_SEPARATOR,
                          CTL_HEADER,
                          CTL_AT,
                          CTL_IN,
                          CTL_RECORD_OFFSET,
                          CTL_COMPRESSION,
                          CTL_RAW,
                          CTL_ENCODE,
                          CTL_SCHEMA,
                          CTL_MESSAGE,
                          CTL_KEY_SCHEMA,
                          CTL_KEY_MESSAGE,
                          CTL_FROM,
                          CTL_UNTIL,
                          CTL_FOLLOW,
                          CTL_COUNT,
                          CTL_LONG,
                          CTL_FORMAT,
                          CTL_DECODE,
                          CTL_TRANSACTIONAL_ID,
                          CTL_CLUSTER,
                          CTL_HOST,
                          CTL_DENY,
                          CTL_USER,
                          CTL_CLIENT_ID,
                          CTL_IP,
                          CTL_LISTENER,
                          CTL_NODE,
                          CTL_SORT,
                          CTL_REVERSE,
                          CTL_SCHEMA_TYPE,
                          CTL_SCHEMA_ID,
                          CTL_REFERENCE,
                          CTL_VERSION,
                          CTL_PERMANENT,
                          CTL_GLOBAL,
                          CTL_KEY_FILE,
                          CTL_JWKS_FILE,
                          CTL_FOR,
                          CTL_ISSUER,
                          CTL_AUDIENCE,
                          CTL_MECHANISM,
                          CTL_OPTIONS
} ctl_option;

typedef struct ctl_option_row {
    char letter; /* 0: none */
    const char *name;
    const char *unit; /* NULL: a flag */
    const char *doc;
} ctl_option_row;

struct ctl;

typedef struct ctl_command {
    const char *group, *name;  /* name NULL: the command is one word */
    const char *words;         /* the arguments: "TOPIC…" */
    int least, most;           /* how many words; most -1: any number */
    const ctl_option *options; /* besides those of every command; they end with CTL_OPTIONS. NULL: none */
    int (*run)(const struct ctl *c);
    const char *doc;
    bool of_daemon; /* has the options and the code of chronikd's command of this name */
} ctl_command;

extern const ctl_option_row ctl_option_rows[CTL_OPTIONS];
extern const ctl_command ctl_commands[]; /* the last one has no group */

typedef struct ctl {
    const ctl_command *command;
    char **words;
    int count;
    struct ctl_given {
        ctl_option option;
        const char *value;
    } * given; /* in the order of the command line */
    int given_count;
    bool names_broker;   /* the command line itself does */
    const char *context; /* the one in use, or NULL */
    char **node_words;   /* chronikd's options, of a command that takes only a few of them */
    int node_count;
} ctl;

#endif
