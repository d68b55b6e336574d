/* kafka-topics. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "ctl/admin.h"
#include "ctl/client.h"
#include "ctl/partition.h"
#include "ctl/print.h"
#include "ctl/topic.h"
#include "platform/base/base64.h"
#include "tools.h"
#include "common/text.h"

#define REPORTS "under-replicated-partitions under-min-isr-partitions at-min-isr-partitions unavailable-partitions"

enum { ADMIN_MS = 30000, PAGE_PARTITIONS = 2000, ID_CHARS = 22 };

static const front_flag flags[] = {
    {"create", NULL, "Creates a topic."},
    {"list", NULL, "Lists the names of topics."},
    {"describe", NULL, "Shows topics with their options and partitions."},
    {"alter", NULL, "Adds partitions to topics."},
    {"delete", NULL, "Deletes topics and their records, without a question."},
    {"topic", "TOPIC", "The topic. Except with --create it is a regular expression."},
    {"topic-id", "ID", "The id of the topic to describe."},
    {"partitions", "NUMBER", "The number of partitions."},
    {"replication-factor", "NUMBER", "The number of replicas of each partition."},
    {"replica-assignment", "1:2,2:3,...", "The nodes of each partition."},
    {"config", "NAME=VALUE", "An option of the new topic. It may be repeated."},
    {"if-not-exists", NULL, "It is no error if the topic exists."},
    {"if-exists", NULL, "It is no error if the topic does not exist."},
    {"exclude-internal", NULL, "Leaves out the broker's own topics."},
    {"topics-with-overrides", NULL, "Describes only topics with options, and no partitions."},
    {"under-replicated-partitions", NULL, "Describes only partitions with a replica that is not in sync."},
    {"under-min-isr-partitions", NULL, "Describes only partitions below min.insync.replicas."},
    {"at-min-isr-partitions", NULL, "Describes only partitions at min.insync.replicas."},
    {"unavailable-partitions", NULL, "Describes only partitions without a leader."},
    {"partition-size-limit-per-response", "NUMBER", "The most partitions in one response."},
    {"delete-config", "NAME", "Has no effect; kafka-configs removes options."},
    {0},
};

typedef struct nodes {
    int32_t *ids;
    int count;
} nodes;

static bool
    checked; /* Kafka's tool prints mistakes in the flags on standard error, and later failures on standard output. */
static nodes *assignment; /* of --replica-assignment, by partition */
static int assigned;

static void complain(const char *exception, const char *message) {
    (void)exception;
    if (checked)
        printf("Error while executing topic command : %s\n", message);
    else
        fprintf(stderr, "%s\n", message);
}

/* ---- flags -------------------------------------------------------------------------------------------------------- */

static void check_flags(void) {
    if (front_count("create list alter describe delete") != 1)
        front_usage("Command must include exactly one action: --list, --describe, --create, --alter or --delete");
    if (front_has("delete-config")) ctl_note("--delete-config has no effect, as in Kafka 4; use kafka-configs");
    if (!front_has("bootstrap-server")) front_throw(FRONT_ILLEGAL, "--bootstrap-server must be specified");
    if (front_count("describe if-exists") == 2 && !front_count("topic topic-id"))
        front_usage("--topic or --topic-id is required to describe a topic");
    if (!front_count("list describe")) front_require("topic");
    if (front_count("alter config") == 2)
        front_usage("Option combination \"[[bootstrap-server], [config]]\" can't be used with option \"[alter]\" (To "
                    "alter topic configurations, the kafka-configs tool can be used.)");
    if (front_has("alter")) front_require("partitions");
    front_exclude("config", "describe list delete");
    front_exclude("partitions", "describe list delete");
    front_exclude("replication-factor", "alter describe list delete");
    front_exclude("replica-assignment", "describe list delete");
    if (front_has("create")) front_exclude("replica-assignment", "partitions replication-factor");
    for (char *rest = ctl_text(REPORTS); rest;)
        front_exclude(strsep(&rest, " "), "alter create list delete topics-with-overrides");
    front_exclude("topics-with-overrides", "alter create list delete");
    front_exclude("if-exists", "create list");
    front_exclude("if-not-exists", "alter describe list delete");
    front_exclude("exclude-internal", "alter create delete");
}

static int32_t int_of(const char *flag, int32_t fallback) {
    const int64_t number = front_number(flag, fallback);
    if (number != (int32_t)number)
        front_throw(FRONT_ILLEGAL, "Cannot parse argument '%s' of option %s", front_value(flag), flag);
    return (int32_t)number;
}

static nodes read_replicas(char *text) {
    nodes read = {ctl_alloc(strlen(text) + 1, sizeof *read.ids), 0};
    while (text) {
        char *word = front_trimmed(strsep(&text, ":")), *end;
        const long long id = strtoll(word, &end, 10);
        if (end == word || *end || id != (int32_t)id) front_throw(FRONT_ILLEGAL, "For input string: \"%s\"", word);
        for (int i = 0; i < read.count; i++)
            if (read.ids[i] == id)
                front_throw(FRONT_ILLEGAL, "Partition replica lists may not contain duplicate entries: %lld", id);
        read.ids[read.count++] = (int32_t)id;
    }
    return read;
}

static void read_assignment(void) {
    char *text = ctl_text("%s", front_has("replica-assignment") ? front_value("replica-assignment") : "");
    assignment = ctl_alloc(strlen(text), sizeof *assignment);
    for (; text && *text; assigned++) {
        const nodes *read = &assignment[assigned];
        assignment[assigned] = read_replicas(strsep(&text, ","));
        if (read->count != assignment[0].count)
            front_throw(FRONT_ILLEGAL, "Partition %d has different replication factor: [%s]", assigned,
                        front_replaced(ctl_list_text(read->ids, read->count), ",", ", "));
    }
}

/* The topics that --topic and --exclude-internal choose. */
static ctl_topics chosen_topics(void) {
    const char *pattern = front_value("topic");
    ctl_topics all = ctl_topics_all();
    int kept = 0;
    for (int i = 0; i < all.count; i++)
        if ((!pattern || front_matches(pattern, all.topics[i].name)) &&
            !(all.topics[i].internal && front_has("exclude-internal")))
            all.topics[kept++] = all.topics[i];
    all.count = kept;
    if (!kept && pattern && *pattern && !front_count("list if-exists"))
        front_throw(FRONT_ILLEGAL, "Topic '%s' does not exist as expected", pattern);
    return all;
}

/* ---- create, alter, delete ---------------------------------------------------------------------------------------- */

static void try_create(int32_t node, ctl_change *const *changes, int count) {
    const front_settings *settings = changes[0]->data;
    cnk_create_topics_request q = {.timeout_ms = ADMIN_MS};
    CTL_PUSH(q.topics, .name = ctl_string(changes[0]->name), .num_partitions = int_of("partitions", -1),
             .replication_factor = (int16_t)int_of("replication-factor", -1));
    for (int i = 0; i < assigned; i++)
        CTL_PUSH(q.topics.items->assignments, .partition_index = i,
                 .broker_ids = {assignment[i].ids, assignment[i].count});
    for (int i = 0; i < settings->count; i++)
        CTL_PUSH(q.topics.items->configs, .name = ctl_string(settings->all[i].name),
                 .value = ctl_string(settings->all[i].value));
    const cnk_create_topics_response *a = CTL_ASK(create_topics, node, &q);
    CTL_EACH (t, a->topics) ctl_topic_result(changes, count, t->name, t->error_code, t->error_message);
}

static void create(void) {
    front_settings settings = {0};
    ctl_change change = {.name = front_value("topic"), .data = &settings};
    const char *word;
    for (int it = 0; (word = front_next("config", &it));) {
        char *value = ctl_text("%s", word), *name = strsep(&value, "=");
        if (!value || !*value)
            front_throw(FRONT_ILLEGAL, "requirement failed: Invalid topic config: all configs to be added must be in "
                                       "the format \"key=val\".");
        front_settings_put(&settings, front_trimmed(name), front_trimmed(value));
    }
    if (strpbrk(change.name, "._"))
        puts("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could "
             "collide. To avoid issues it is best to use either, but not both.");
    if (int_of("replication-factor", 1) < 1 || int_of("replication-factor", 1) > INT16_MAX)
        front_throw(FRONT_ILLEGAL, "The replication factor must be between 1 and %d inclusive", INT16_MAX);
    if (int_of("partitions", 1) < 1) front_throw(FRONT_ILLEGAL, "The partitions must be greater than 0");
    ctl_ask_controller(try_create, &change, 1);
    if (change.error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS && front_has("if-not-exists")) return;
    front_check(change.error, change.message);
    printf("Created topic %s.\n", change.name);
}

static void try_alter(int32_t node, ctl_change *const *changes, int count) {
    cnk_create_partitions_request q = {.timeout_ms = ADMIN_MS};
    for (int i = 0; i < count; i++) {
        CTL_PUSH(q.topics, .name = ctl_string(changes[i]->name), .count = int_of("partitions", 0),
                 .assignments.count = assigned ? 0 : -1);
        for (int p = ((const ctl_topic *)changes[i]->data)->count; p < assigned; p++)
            CTL_PUSH(CTL_LAST(q.topics).assignments, .broker_ids = {assignment[p].ids, assignment[p].count});
    }
    const cnk_create_partitions_response *a = CTL_ASK(create_partitions, node, &q);
    CTL_EACH (t, a->results) ctl_topic_result(changes, count, t->name, t->error_code, t->error_message);
}

/* `done` is the error by which a repeated try shows that the first one has worked. */
static void change_chosen(ctl_try *send, int done) {
    const ctl_topics found = chosen_topics();
    ctl_change *changes = ctl_alloc((size_t)found.count, sizeof *changes);
    for (int i = 0; i < found.count; i++)
        changes[i] = (ctl_change){.name = found.topics[i].name, .data = &found.topics[i]};
    if (found.count) ctl_ask_controller(send, changes, found.count);
    for (int i = 0; i < found.count; i++)
        if (!changes[i].repeated || changes[i].error != done) front_check(changes[i].error, changes[i].message);
    free(changes);
}

/* ---- list, describe ----------------------------------------------------------------------------------------------- */

typedef struct partition {
    const char *topic;
    char topic_id[ID_CHARS + 1];
    int32_t id, leader;
    nodes replicas, in_sync, eligible, last_eligible, adding, removing;
    bool moves;
} partition;

static partition *partitions; /* by topic and id */
static int partition_count;

static int by_place(const void *a, const void *b) {
    const partition *x = a, *y = b;
    const int names = strcmp(x->topic, y->topic);
    return names ? names : (x->id > y->id) - (x->id < y->id);
}

#define NODES(array) ((nodes){(array).items, (array).count > 0 ? (array).count : 0})

static void add_topic(const cnk_describe_topic_partitions_response_describe_topic_partitions_response_topic *t) {
    front_check(t->error_code, NULL);
    partition p = {.topic = ctl_chars(t->name)};
    cnk_base64_encode(CNK_BASE64_URL, &t->topic_id, sizeof t->topic_id, p.topic_id);
    partitions = realloc(partitions, (size_t)(partition_count + t->partitions.count + 1) * sizeof *partitions);
    if (!partitions) ctl_die(CTL_FAILED, "out of memory");
    CTL_EACH (from, t->partitions) { /* a partition's error shows in its leader */
        p.id = from->partition_index;
        p.leader = from->leader_id;
        p.replicas = NODES(from->replica_nodes);
        p.in_sync = NODES(from->isr_nodes);
        p.eligible = NODES(from->eligible_leader_replicas);
        p.last_eligible = NODES(from->last_known_elr);
        partitions[partition_count++] = p;
    }
}

static void ask_partitions(const ctl_topics *topics) {
    const cnk_describe_topic_partitions_response_cursor *next = NULL;
    for (int first = 0; first < topics->count;) {
        cnk_describe_topic_partitions_request q = {.response_partition_limit =
                                                       int_of("partition-size-limit-per-response", PAGE_PARTITIONS)};
        for (int i = first; i < topics->count; i++) CTL_PUSH(q.topics, .name = ctl_string(topics->topics[i].name));
        if (next) CTL_PUSH(q.cursor, .topic_name = next->topic_name, .partition_index = next->partition_index);
        const cnk_describe_topic_partitions_response *a = CTL_ASK(describe_topic_partitions, CTL_ANY_NODE, &q);
        const int before = partition_count;
        CTL_EACH (t, a->topics) add_topic(t);
        if (a->next_cursor.count <= 0) break;
        if (partition_count == before) ctl_die(CTL_FAILED, "the broker's response has no partitions");
        next = a->next_cursor.items;
        while (first < topics->count && strcmp(topics->topics[first].name, ctl_chars(next->topic_name)) < 0) first++;
    }
    ctl_sort(partitions, partition_count, sizeof *partitions, by_place);
}

static void ask_moves(void) {
    const cnk_list_partition_reassignments_response *a = ctl_partition_moves();
    if (a->error_code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) return;
    front_check(a->error_code, NULL);
    CTL_EACH (t, a->topics)
        CTL_EACH (move, t->partitions) {
            const partition wanted = {.topic = ctl_chars(t->name), .id = move->partition_index};
            partition *p = ctl_find(&wanted, partitions, partition_count, sizeof wanted, by_place);
            if (!p) continue;
            p->moves = true;
            p->replicas = NODES(move->replicas);
            p->adding = NODES(move->adding_replicas);
            p->removing = NODES(move->removing_replicas);
        }
}

static void print_nodes(const char *title, nodes list) {
    printf("\t%s: %s", title, ctl_list_text(list.ids, list.count));
}

static void print_partition(const partition *p, const ctl_topics *cluster, long least) {
    bool led = false;
    for (int i = 0; i < cluster->node_count; i++) led |= cluster->nodes[i] == p->leader;
    if (front_count(REPORTS) && !(front_has("unavailable-partitions") && !led) &&
        !(front_has("under-replicated-partitions") && p->in_sync.count < p->replicas.count - p->adding.count) &&
        !(front_has("under-min-isr-partitions") && (!led || p->in_sync.count < least)) &&
        !(front_has("at-min-isr-partitions") && p->in_sync.count == least))
        return;
    printf("\tTopic: %s\tPartition: %" PRId32 "\tLeader: %s", p->topic, p->id,
           led ? ctl_text("%" PRId32, p->leader) : "none");
    print_nodes("Replicas", p->replicas);
    print_nodes("Isr", p->in_sync);
    if (p->moves) print_nodes("Adding Replicas", p->adding);
    if (p->moves) print_nodes("Removing Replicas", p->removing);
    if (front_has("topic-id")) { /* Kafka's tool then asks with an older request. */
        puts("\tElr: N/A\tLastKnownElr: N/A");
        return;
    }
    print_nodes("Elr", p->eligible);
    print_nodes("LastKnownElr", p->last_eligible);
    putchar('\n');
}

static void print_topic(const partition *first, int count, const ctl_topics *cluster) {
    int setting_count;
    ctl_setting *settings = ctl_settings_of(CTL_RESOURCE_TOPIC, first->topic, &setting_count);
    const char *set = "";
    long least = 1;
    front_hash_order(settings, setting_count, 16);
    for (const ctl_setting *s = settings; s < settings + setting_count; s++) {
        if (strcmp(s->name, "min.insync.replicas") == 0 && s->value) least = strtol(s->value, NULL, 10);
        if (strcmp(s->origin, "default") != 0)
            set = ctl_text("%s%s%s=%s", set, *set ? "," : "", s->name, s->value ? s->value : "null");
    }
    if (!front_count(REPORTS) && (*set || !front_has("topics-with-overrides")))
        text_print(stdout, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
                   first->topic, first->topic_id, count, first->replicas.count - first->adding.count, set);
    for (int i = 0; i < count && !front_has("topics-with-overrides"); i++) print_partition(&first[i], cluster, least);
}

static void describe(void) {
    const char *id = front_value("topic-id");
    if (id && strspn(id, "A") == ID_CHARS) id = NULL; /* Kafka's word for no id */
    const ctl_topics topics = id ? ctl_topics_all() : chosen_topics();
    bool found = false;
    ask_partitions(&topics);
    ask_moves();
    for (int i = 0, end = 0; i < partition_count; i = end) {
        while (end < partition_count && strcmp(partitions[end].topic, partitions[i].topic) == 0) end++;
        if (id && strcmp(id, partitions[i].topic_id) != 0) continue;
        print_topic(&partitions[i], end - i, &topics);
        found = true;
    }
    if (id && !found && !front_has("if-exists"))
        front_throw(FRONT_ILLEGAL, "TopicId '%s' does not exist as expected", id);
}

static void list(void) {
    const ctl_topics found = chosen_topics();
    for (int i = 0; i < found.count; i++) puts(found.topics[i].name);
    if (!found.count) putchar('\n');
}

static int run(void) {
    check_flags();
    front_connect(NULL, front_has("create") ? "createTopics" : "listTopics");
    checked = true;
    read_assignment();
    if (front_has("create")) create();
    if (front_has("list")) list();
    if (front_has("describe")) describe();
    if (front_has("alter")) change_chosen(try_alter, 0);
    if (front_has("delete")) change_chosen(ctl_topic_try_delete, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
    return CTL_OK;
}

const front_tool front_topics = {"kafka-topics", "Create, delete, describe, or change a topic.", flags, run, complain};
