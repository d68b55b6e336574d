/* chronik-ctl's parts. ctl.c says how they work together.
 *
 * One process runs one command, on one thread. So a function that fails says why and ends the program (ctl_die), and what is
 * asked of the broker once (topics, groups) stays in memory until the end (ctl_alloc). What comes with each record is freed. */
#ifndef CTL_H
#define CTL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CTL_OK = 0, CTL_FAILED = 1, CTL_USAGE = 2 };

/* ---- the words of a command (ctl_commands.c, ctl_options.c) ------------------------------------------------------- */

typedef enum ctl_option { /* places in the table of options */
                          CTL_BROKERS,
                          CTL_COMMAND_CONFIG,
                          CTL_PROPERTY,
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
                          CTL_BROKER,
                          CTL_TOPIC,
                          CTL_GROUP,
                          CTL_TO,
                          CTL_DRY_RUN,
                          CTL_PARTITION,
                          CTL_KEY,
                          CTL_KEY_SEPARATOR,
                          CTL_HEADER,
                          CTL_COMPRESSION,
                          CTL_FROM,
                          CTL_FOLLOW,
                          CTL_COUNT,
                          CTL_LONG,
                          CTL_FORMAT,
                          CTL_TRANSACTIONAL_ID,
                          CTL_CLUSTER,
                          CTL_HOST,
                          CTL_DENY,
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
    const char *group, *name; /* name NULL: the command is one word */
    const char *words;        /* what follows: "TOPIC…" */
    int least, most;          /* how many words; most -1: any number */
    uint64_t options;         /* a bit for each that goes with it, besides those of every command */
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
} ctl;

void ctl_parse(ctl *c, int argc, char **argv); /* ends the program where the words make no sense, or ask for help */
const char *ctl_value(const ctl *c, ctl_option option);         /* the last one; a flag's is ""; NULL: not given */
const char *ctl_next(const ctl *c, ctl_option option, int *it); /* each; start with 0 */
int64_t ctl_number(const ctl *c, ctl_option option, int64_t fallback, int64_t least, int64_t most);
bool ctl_goes_with(const ctl_command *command, int option);
/* The option that a word names; *ret_value: what stands in the same word, or NULL. -1: it is none of this command. */
int ctl_option_of(const ctl_command *command, const char *word, const char **ret_value);
/* The candidate that is most like the word, or NULL where none is. */
const char *ctl_nearest(const char *word, const char *const *candidates, size_t count);
const ctl_command *ctl_command_of(const char *group, const char *name); /* NULL: there is none */

int ctl_complete(const ctl *c);   /* `complete LINE`: what may follow */
int ctl_completion(const ctl *c); /* `completion SHELL`: the shell's script */
int ctl_manual(void);             /* the commands and options in roff */

int ctl_topic_create(const ctl *c);
int ctl_topic_list(const ctl *c);
int ctl_topic_describe(const ctl *c);
int ctl_topic_alter(const ctl *c);
int ctl_topic_delete(const ctl *c);
int ctl_group_list(const ctl *c);
int ctl_group_describe(const ctl *c);
int ctl_group_reset(const ctl *c);
int ctl_group_delete(const ctl *c);
int ctl_produce(const ctl *c);
int ctl_consume(const ctl *c);
int ctl_config_get(const ctl *c);
int ctl_config_set(const ctl *c);
int ctl_config_unset(const ctl *c);
int ctl_acl_list(const ctl *c);
int ctl_acl_add(const ctl *c);
int ctl_acl_remove(const ctl *c);
int ctl_user_list(const ctl *c);
int ctl_user_add(const ctl *c);
int ctl_user_delete(const ctl *c);
void ctl_groups_each(void (*tell)(const char *name, const char *state));
int ctl_cluster(const ctl *c);
int ctl_backup(const ctl *c);
int ctl_search(const ctl *c);

/* ---- what it says (ctl_print.c) ----------------------------------------------------------------------------------- */

_Noreturn void ctl_die(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
void ctl_note(const char *format, ...) __attribute__((format(printf, 1, 2)));  /* on standard error */
void *ctl_alloc(size_t count, size_t size);                                    /* zeroed; never freed */
char *ctl_text(const char *format, ...) __attribute__((format(printf, 1, 2))); /* likewise */

/* qsort and bsearch for lists that may be NULL where they are empty. */
void ctl_sort(void *list, int count, size_t size, int (*compare)(const void *, const void *));
void *ctl_find(const void *wanted, const void *list, int count, size_t size,
               int (*compare)(const void *, const void *));

extern bool ctl_json; /* --json */

/* JSON on standard output. name: NULL in an array, and for the outermost value. */
void ctl_json_open(const char *name, char bracket); /* { or [ */
void ctl_json_close(void);
void ctl_json_text(const char *name, const char *text);               /* NULL: null */
void ctl_json_bytes(const char *name, const char *bytes, size_t len); /* NAME_base64 where they are no text */
void ctl_json_base64(const char *name, const char *bytes, size_t len);
bool ctl_is_text(const char *bytes, size_t len);
void ctl_json_plain(const char *name, const char *value); /* a number, true, false, null */
void ctl_json_number(const char *name, int64_t value);

/* Columns have | between them. #Name holds numbers, @Name lists of them. In JSON it is an array of objects. */
typedef struct ctl_table ctl_table;
ctl_table *ctl_table_new(const char *columns);
void ctl_cell(ctl_table *t, const char *format, ...) __attribute__((format(printf, 2, 3))); /* "": there is no value */
void ctl_cell_number(ctl_table *t, bool known, int64_t number);
void ctl_table_print(ctl_table *t, const char *name); /* name: in JSON */

bool ctl_can_ask(void); /* a person is at a terminal */
/* Goes on only if --yes was given, or a person at a terminal says so. */
void ctl_confirm(const ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A bar on a terminal's standard error; total 0: it is not known. Anything else that is printed there ends it first. */
void ctl_progress(const char *what, int64_t done, int64_t total);
void ctl_progress_end(void);

/* ---- the broker (ctl_client.c, ctl_cluster.c) --------------------------------------------------------------------- */

void ctl_client_init(const ctl *c); /* connects with the first request */
int64_t ctl_now_ms(void);
const char *ctl_error(int code,
                      const char *message); /* the broker's own sentence, if it has one, or what the code means */
/* Whether the same request may do better in a moment, in which it has then slept. *began: 0 at first. */
bool ctl_again(int code, int64_t *began);

typedef struct ctl_partition {
    int32_t id, leader; /* -1: none */
    int32_t *replicas, *in_sync;
    int replica_count, in_sync_count;
} ctl_partition;

typedef struct ctl_topic {
    const char *name;
    int error;
    bool internal;
    ctl_partition *partitions; /* by their ids */
    int count;
} ctl_topic;

typedef struct ctl_topics {
    ctl_topic *topics; /* by their names */
    int count;
    int32_t *nodes;
    int node_count;
    int32_t controller;
} ctl_topics;

ctl_topics ctl_topics_all(void);
ctl_topics ctl_topics_of(char *const *names, int count); /* with their errors */
/* Ends the program where one of them does not exist; a name may end in *. */
ctl_topics ctl_topics_need(char *const *names, int count);

typedef struct ctl_change { /* one item of a request to the controller */
    const char *name;       /* of the topic, user or broker; NULL for a right */
    const void *data;       /* the caller's */
    int error;
    const char *message; /* may be NULL */
    bool repeated;       /* an earlier try got NOT_CONTROLLER, and may have been carried out all the same */
} ctl_change;

/* Sends one request with these changes to the node, and fills in `error` and `message` of each. */
typedef void ctl_try(int32_t node, ctl_change *const *changes, int count);
/* Tries the changes. Those that get NOT_CONTROLLER are tried again until --timeout, each time at the current controller. */
void ctl_ask_controller(ctl_try *send, ctl_change *changes, int count);

typedef enum ctl_place { CTL_START, CTL_END, CTL_OFFSET, CTL_BACK, CTL_TIME } ctl_place;

typedef struct ctl_position { /* where to read from: `start`, `end`, `42`, `-10`, `2h`, `2026-12-24` */
    ctl_place kind;
    int64_t number; /* an offset, records before the end, or a time in ms */
} ctl_position;

ctl_position ctl_position_read(const char *option, const char *text);
/* 2026-12-24, 2026-12-24T18:30, 2026-12-24T18:30:00.250+01:00; without a zone in UTC. False: it is no date. */
bool ctl_date_read(const char *text, int64_t *ret_ms);
int64_t ctl_wall_ms(void); /* Unix time */

typedef struct ctl_spot {
    const char *topic;
    int32_t partition;
    int64_t start, end, at; /* offsets; at: of the position */
    int error;              /* the partition has none to ask */
} ctl_spot;

int ctl_spot_compare(const void *a, const void *b); /* by topic and partition */
/* Sorts the spots, each of which is there once, and fills in `start`, `end` and, for a position, `at`. */
void ctl_spots_find(ctl_spot *spots, int count, const ctl_position *position);
ctl_spot *ctl_spots_of(const ctl_topics *topics, int *ret_count);
/* Ends the program if the position is an offset beyond all spots that looks like a time in milliseconds. */
void ctl_position_check(const char *option, const ctl_position *position, const ctl_spot *spots, int count);

/* 7d and 10GB for options that end in .ms and .bytes; to be put into a request. Ends the program where there is no =. */
void ctl_config_split(const char *word, const char **ret_name, const char **ret_value);

typedef struct ctl_setting {
    const char *name, *value; /* NULL: it has none, or is secret */
    bool secret;
    const char *origin; /* topic, broker, cluster, file or default */
} ctl_setting;
enum { CTL_RESOURCE_TOPIC = 2, CTL_RESOURCE_BROKER = 4 };
ctl_setting *ctl_settings_of(int resource, const char *name, int *ret_count);
void ctl_settings_change(int resource, const char *name, char *const *words, int count, bool set);

/* ---- options that delete records (ctl_retention.c) ---------------------------------------------------------------- */

/* word: NAME=VALUE. Returns a warning if it sets a retention that has probably lost its unit, else NULL. */
const char *ctl_retention_lacks_unit(const char *word);
/* Shows which records the new options would delete, and asks. Ends the program without a yes. */
void ctl_retention_confirm(const ctl *c, int resource, const char *name, char *const *words, int count);

#endif
