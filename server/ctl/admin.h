/* Requests that several commands need: metadata, changes at the controller, offsets, configs. */
#ifndef CTL_ADMIN_H
#define CTL_ADMIN_H

#include <stdbool.h>
#include <stdint.h>

#include "commands.h"
#include "message.h"

typedef struct ctl_partition {
    int32_t id, leader; /* -1: none */
    int32_t *replicas, *in_sync;
    int replica_count, in_sync_count;
} ctl_partition;

typedef struct ctl_topic {
    const char *name;
    int error;
    bool internal, schedules;
    ctl_partition *partitions; /* by their ids */
    int count;
} ctl_topic;

typedef struct ctl_topics {
    ctl_topic *topics; /* by their names */
    int count;
    int32_t *nodes;
    const char **racks; /* of the nodes; "": none */
    int node_count;
    int32_t controller;
} ctl_topics;

ctl_topics ctl_topics_all(void);
ctl_topics ctl_topics_of(char *const *names, int count); /* with their errors */
/* Ends the program where one of them does not exist; a name may be a pattern. */
ctl_topics ctl_topics_need(char *const *names, int count);
/* Does the same for a reader. A pattern skips scheduling topics, and the name of one ends the program. */
ctl_topics ctl_topics_to_read(char *const *names, int count);
/* Patterns are the shell's. Without any, every name matches. */
bool ctl_matches(char *const *patterns, int count, const char *name);
bool ctl_topic_is_named(const ctl_topic *topic, char *word); /* no pattern names an internal topic */

ctl_topics ctl_nodes_reached(ctl_topics cluster); /* without the nodes that cannot be reached */
/* Whether a leader of the coordinators' topic is on none of the nodes. A user who may not describe it must go by `all_reached`. */
bool ctl_lacks_coordinators(const ctl_topics *cluster, const char *name, bool all_reached);

typedef struct ctl_change { /* one item of a request to the controller */
    const char *name;       /* of the topic, user or broker; NULL for a right */
    const void *data;       /* the caller's */
    int error;
    const char *message; /* may be NULL */
    bool repeated;       /* an earlier try got NOT_CONTROLLER, and may have been carried out all the same */
} ctl_change;

/* Notes the result of a change. The message stays in its response. */
void ctl_change_end(ctl_change *change, int error, cnk_kafka_string message);

/* Sends one request with these changes to the node, and fills in `error` and `message` of each. */
typedef void ctl_try(int32_t node, ctl_change *const *changes, int count);
/* Tries the changes. Those that get NOT_CONTROLLER are tried again until --timeout, each time at the current controller. */
void ctl_ask_controller(ctl_try *send, ctl_change *changes, int count);
/* The first try goes to the first node, which passes it on. A command that follows at once then finds the change there. */
extern bool ctl_asks_first_node;

typedef enum ctl_place { CTL_START, CTL_END, CTL_OFFSET, CTL_BACK, CTL_TIME } ctl_place;

typedef struct ctl_position { /* where to read from: `start`, `end`, `42`, `-10`, `2h`, `2026-12-24` */
    ctl_place kind;
    int64_t number; /* an offset, records before the end, or a time in ms */
    bool deletes; /* it frees space, so an end will do that a new leader has not confirmed, and that may be too early */
} ctl_position;

ctl_position ctl_position_read(const char *option, const char *text);
int64_t ctl_wall_ms(void); /* Unix time */

typedef struct ctl_spot {
    const char *topic;
    int32_t partition;
    int64_t start, end, at; /* offsets; at: of the position */
    int error;              /* the partition has none to ask */
    int64_t answer;         /* of ctl_ask_leaders */
    const char *metadata;   /* of a committed offset */
    int32_t epoch;          /* the leader epoch of a committed offset; -1: unknown */
    /* only of a share group */
    int queue_error; /* its state cannot be read */
    const cnk_uuid *topic_id;
    int64_t lag; /* -1: unknown */
} ctl_spot;

typedef struct ctl_spots {
    ctl_spot *spots;
    int count;
} ctl_spots;

void ctl_spots_add(ctl_spots *to, ctl_spot spot);
/* Appends sorted spots to a request's topics, whose names are in `field`. The initializers of each partition may use the spot `s`. */
#define CTL_PUSH_SPOTS(topics, field, all, s, ...)                                                                     \
    for (int i_ = 0; i_ < (all)->count; i_++) {                                                                        \
        const ctl_spot *(s) = &(all)->spots[i_];                                                                       \
        if (i_ == 0 || strcmp((s)->topic, (s)[-1].topic) != 0) CTL_PUSH(topics, .field = ctl_string((s)->topic));      \
        CTL_PUSH(CTL_LAST(topics).partitions, .partition_index = (s)->partition, __VA_ARGS__);                         \
    }
ctl_spot *ctl_spots_get(const ctl_spots *sorted, const char *topic, int32_t partition); /* NULL: it is not among them */
/* Fetches about so many bytes from s->at on; the first batch comes whole. Sets s->error. The batches lie in the response. */
const cnk_fetch_response *ctl_spot_fetch(int32_t node, ctl_spot *s, int32_t bytes, cnk_reader *ret_batches);

enum { CTL_LOOKS = 3 }; /* the rounds of a command that changes nothing */
/* Asks one node about the spots that it leads, and sets their `error` and `answer`. */
typedef void ctl_leader_request(int32_t node, const ctl_spots *own);
/* Asks about sorted spots. Those without a leader are tried again, for `rounds` or until --timeout. */
void ctl_ask_leaders(ctl_leader_request *ask, ctl_spot *spots, int count, int rounds);

int ctl_spot_compare(const void *a, const void *b); /* by topic and partition */
/* Sorts the spots, each of which is there once, and fills in `start`, `end` and, for a position, `at`. */
void ctl_spots_find(ctl_spot *spots, int count, const ctl_position *position);
/* The same for the topics' partitions, or only for --partition. Ends the program if one does not answer. */
ctl_spots ctl_spots_chosen(const ctl *c, const ctl_topics *topics, const ctl_position *position);
/* Warns, and returns true, if an open transaction begins before the `end` of one of the sorted spots. Call it before they are read. */
bool ctl_spots_warn_of_held(const ctl_spots *sorted);
bool ctl_spot_is_missing(const ctl_spot *spot); /* it exists, but its leader has not answered */
/* Names the missing spots on standard error. Returns true if there are any. */
bool ctl_spots_note_missing(const ctl_spot *spots, int count);
ctl_spot *ctl_spots_of(const ctl_topics *topics, int *ret_count);
/* Ends the program if the position is an offset beyond all spots that looks like a time in milliseconds. */
void ctl_position_check(const char *option, const ctl_position *position, const ctl_spot *spots, int count);

/* 7d and 10GB for options that end in .ms, .bytes and _byte_rate; to be put into a request. Ends the program where there is no =. */
void ctl_config_split(const char *word, const char **ret_name, const char **ret_value);

typedef struct ctl_setting {
    const char *name, *value; /* NULL: it has none, or is secret */
    bool secret;
    const char *origin; /* topic, group, broker, cluster, file or default */
    /* The option that would be in force without this origin, such as log.retention.hours, and its value. NULL: unknown. */
    const char *fallback_name, *fallback;
    struct ctl_synonym {
        const char *name, *value;
        int source; /* the protocol's number */
    } * synonyms;   /* the strongest first */
    int synonym_count;
} ctl_setting;
enum {
    CTL_RESOURCE_TOPIC = 2,
    CTL_RESOURCE_BROKER = 4,
    CTL_RESOURCE_LOGGER = 8,
    CTL_RESOURCE_METRICS = 16,
    CTL_RESOURCE_GROUP = 32
};
ctl_setting *ctl_settings_of(int resource, const char *name, int *ret_count);
/* The same, but a refusal gives no settings, and does not end the program. */
ctl_setting *ctl_settings_try(int resource, const char *name, int *ret_count);
/* Sets the options in one request, and removes those without a value. Ends the program if that fails. */
void ctl_settings_alter(int resource, const char *name, const ctl_setting *settings, int count);
void ctl_settings_change(int resource, const char *name, char *const *words, int count, bool set);

#endif
