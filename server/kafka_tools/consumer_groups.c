/* kafka-consumer-groups. Like Kafka's, it exits with 1 only for wrong flags; other failures print "Error:" and exit with 0. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <librdkafka/rdkafka.h>

#include "common/date.h"
#include "ctl/client.h"
#include "ctl/group.h"
#include "ctl/group_offsets.h"
#include "ctl/print.h"
#include "ctl/properties.h"
#include "tools.h"
#include "common/text.h"

#define SCENARIOS "to-offset to-datetime by-duration to-earliest to-latest to-current shift-by from-file"

enum { TIMEOUT_MS = 30000, COLUMNS_MAX = 10, NO_TOPIC = RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART };

static const front_flag flags[] = {
    {"list", NULL, "Lists the consumer groups."},
    {"describe", NULL, "Prints the offsets, the members or the state of groups."},
    {"delete", NULL, "Deletes groups."},
    {"reset-offsets", NULL, "Moves the offsets of groups that have no members."},
    {"delete-offsets", NULL, "Deletes a group's offsets in topics."},
    {"group", "NAME", "A group."},
    {"all-groups", NULL, "All consumer groups."},
    {"topic", "NAME[:0,1,2]", "A topic, or some of its partitions."},
    {"all-topics", NULL, "All partitions in which the group has committed."},
    {"offsets", NULL, "Describes the offsets and the lag. This is the default."},
    {"members", NULL, "Describes the members."},
    {"state", "[STATES]", "Describes the state. With --list it shows the states, or chooses groups by them."},
    {"type", "[TYPES]", "With --list it shows the types, or chooses groups by them."},
    {"verbose", NULL, "Also describes epochs and assignments."},
    {"dry-run", NULL, "Only prints the new offsets. This is the default."},
    {"execute", NULL, "Commits the new offsets."},
    {"export", NULL, "Prints the new offsets as CSV."},
    {"to-earliest", NULL, "Resets to the start."},
    {"to-latest", NULL, "Resets to the end."},
    {"to-current", NULL, "Resets to the committed offset, or else to the end."},
    {"to-offset", "OFFSET", "Resets to this offset."},
    {"shift-by", "NUMBER", "Adds this number to the committed offset."},
    {"to-datetime", "TIME", "Resets to a time like 2026-12-24T18:30:00.000."},
    {"by-duration", "DURATION", "Resets to a time so long ago, like P1DT2H30M."},
    {"from-file", "FILE", "Resets to the offsets that --export has printed."},
    {"timeout", "MS", "How long to wait for the brokers."},
    {"validate-regex", "", NULL},
    {0},
};

static void complain(const char *exception, const char *message) {
    if (strcmp(exception, FRONT_ILLEGAL) == 0 || strncmp(exception, "joptsimple.", 11) == 0) front_usage("%s", message);
    printf("\nError: Executing consumer group command failed due to %s: %s\n", exception, message);
    fflush(stdout);
    fprintf(stderr, "java.util.concurrent.ExecutionException: %s: %s\n", exception, message);
    if (ctl_last_note) ctl_note("%s", ctl_last_note);
    _exit(0);
}

/* As complain, for a failure that Kafka's tool finds itself. */
static _Noreturn void refuse(int error, const char *message) {
    printf("\nError: Executing consumer group command failed due to %s\n", message);
    fflush(stdout);
    fprintf(stderr, "%s: %s\n", front_exception(error), message);
    _exit(0);
}

static const char *error_text(int error) {
    return ctl_text("%s: %s", front_exception(error), front_message(error, NULL));
}

/* ---- tables ------------------------------------------------------------------------------------------------------- */

typedef struct row {
    const char *cells[COLUMNS_MAX]; /* a column whose title is NULL is left out */
} row;

typedef struct table {
    int widths[COLUMNS_MAX]; /* a negative one grows with its cells */
    row *rows;               /* the first has the titles */
    int count;
} table;

static void add_row(table *t, row r) {
    t->rows = realloc(t->rows, (size_t)(t->count + 1) * sizeof *t->rows);
    if (!t->rows) ctl_die(CTL_FAILED, "out of memory");
    t->rows[t->count++] = r;
}

static void print_table(table *t) {
    for (int c = 0; c < COLUMNS_MAX; c++)
        for (int i = 0; t->widths[c] < 0 && t->rows[0].cells[c] && i < t->count; i++)
            if ((int)strlen(t->rows[i].cells[c]) > -t->widths[c]) t->widths[c] = -(int)strlen(t->rows[i].cells[c]);
    for (int i = 0; i < t->count; i++)
        for (int c = 0; c < COLUMNS_MAX; c++)
            if (t->rows[0].cells[c])
                text_print(stdout, "%c%-*s", c ? ' ' : '\n', abs(t->widths[c]), t->rows[i].cells[c]);
    putchar('\n');
    free(t->rows);
}

static const char *number(bool known, int64_t n) { return known ? ctl_text("%" PRId64, n) : "-"; }
static const char *if_verbose(const char *title) { return front_has("verbose") ? title : NULL; }

/* ---- which groups ------------------------------------------------------------------------------------------------- */

/* The list has commas between its words. Case does not count. */
static bool has_word(const char *list, const char *word) {
    for (char *rest = ctl_text("%s", list), *own; (own = strsep(&rest, ", "));)
        if (strcasecmp(own, word) == 0) return true;
    return false;
}

/* The value of --state or --type. NULL: it chooses nothing. */
static const char *choice(const char *flag, const char *list_name, const char *valid) {
    const char *given = front_value(flag);
    if (!given || !*given) return NULL;
    for (char *rest = ctl_text("%s", given), *word; (word = strsep(&rest, ", "));)
        if (!has_word(valid, word))
            front_usage("Invalid %s list '%s'. Valid %ss are: %s", list_name, given, flag, valid);
    return given;
}

static ctl_listed_group *consumer_groups(int *ret_count) {
    const ctl_topics cluster = ctl_topics_all();
    int total;
    ctl_listed_group *groups = ctl_groups_list(cluster, &total);
    if (ctl_lacks_coordinators(&cluster, "__consumer_offsets", true))
        ctl_note("groups may be missing: a coordinator is down");
    *ret_count = 0;
    for (int i = 0; i < total; i++)
        if (has_word("classic,consumer", groups[i].type) && has_word(",consumer", groups[i].protocol))
            groups[(*ret_count)++] = groups[i];
    return groups;
}

static int by_name(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

/* The sorted names of --group or --all-groups, with NULL behind them. */
static const char **groups_given(void) {
    int count = 0, kept = 0;
    const ctl_listed_group *all = front_has("all-groups") ? consumer_groups(&count) : NULL;
    for (int it = 0; front_next("group", &it);) count++;
    const char **names = ctl_alloc((size_t)count + 1, sizeof *names);
    for (int i = 0, it = 0; i < count; i++) names[i] = all ? all[i].name : front_next("group", &it);
    ctl_sort(names, count, sizeof *names, by_name);
    for (int i = 0; i < count; i++)
        if (!kept || strcmp(names[kept - 1], names[i]) != 0) names[kept++] = names[i];
    names[kept] = NULL;
    return names;
}

static ctl_group group_named(const char *name) {
    const ctl_group g = ctl_members_ask(name);
    if (!has_word("classic,consumer", g.type))
        front_check(RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND, ctl_text("Group %s is not a consumer group.", name));
    return g;
}

static void print_listed(int width, const char *name, const char *type, const char *state) {
    text_print(stdout, "%-*s", front_count("type state") ? width : 0, name);
    if (front_has("type")) printf(" %-20s", type);
    if (front_has("state")) printf(" %-20s", state);
    putchar('\n');
}

static void list(void) {
    const char *types = choice("type", "types", "Consumer, Classic");
    const char *states = choice("state", "state",
                                "PreparingRebalance, CompletingRebalance, Stable, Dead, Empty, Assigning, Reconciling");
    int total, count = 0, width = 15;
    ctl_listed_group *groups = consumer_groups(&total);
    for (int i = 0; i < total; i++) {
        if ((types && !has_word(types, groups[i].type)) || (states && !has_word(states, groups[i].state))) continue;
        if ((int)strlen(groups[i].name) > width) width = (int)strlen(groups[i].name);
        groups[count++] = groups[i];
    }
    if (front_count("type state")) print_listed(width + 10, "GROUP", "TYPE", "STATE");
    for (int i = 0; i < count; i++)
        print_listed(width + 10, groups[i].name, has_word("classic", groups[i].type) ? "Classic" : "Consumer",
                     groups[i].state);
}

/* ---- describe ----------------------------------------------------------------------------------------------------- */

static const ctl_member *members_of(const ctl_group *g) { return g->member_list ? g->member_list : g->classic_members; }

static const ctl_member *reader_of(const ctl_group *g, const ctl_spot *s) {
    static const ctl_member nobody = {.id = "-", .host = "-", .client = "-"};
    for (int i = 0; i < g->members; i++)
        if (ctl_spots_get(&members_of(g)[i].assigned, s->topic, s->partition)) return &members_of(g)[i];
    return &nobody;
}

static void print_offsets(const ctl_group *g) {
    table t = {.widths = {-15, -15, 10, 15, 15, 15, 15, -15, -15}};
    ctl_spots own = ctl_group_offsets(g);
    const int committed = own.count;
    for (int i = 0; i < g->reader_count; i++)
        if (!ctl_find(&g->readers[i].spot, own.spots, committed, sizeof *own.spots, ctl_spot_compare))
            ctl_spots_add(&own, g->readers[i].spot);
    if (own.count == 0) return;
    ctl_spots_find(own.spots, own.count, NULL);
    ctl_spots_note_missing(own.spots, own.count);
    add_row(&t, (row){{"GROUP", "TOPIC", "PARTITION", if_verbose("LEADER-EPOCH"), "CURRENT-OFFSET", "LOG-END-OFFSET",
                       "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}});
    for (const ctl_spot *s = own.spots; s < own.spots + own.count; s++) {
        const ctl_member *m = reader_of(g, s);
        add_row(&t, (row){{g->name, s->topic, number(true, s->partition), number(s->at >= 0 && s->epoch >= 0, s->epoch),
                           number(s->at >= 0, s->at), number(!s->error, s->end),
                           number(!s->error && s->at >= 0, s->end - s->at), m->id, m->host, m->client}});
    }
    print_table(&t);
}

/* a:0,1;b:0 */
static const char *assignment_text(const ctl_spots *sorted) {
    size_t room = 2, len = 0;
    for (int i = 0; i < sorted->count; i++) room += strlen(sorted->spots[i].topic) + sizeof ";:-2147483648";
    char *text = ctl_alloc(room, 1);
    for (int i = 0; i < sorted->count; i++) {
        const ctl_spot *s = &sorted->spots[i];
        if (i && strcmp(s[-1].topic, s->topic) == 0)
            len += (size_t)snprintf(text + len, room - len, ",%" PRId32, s->partition);
        else
            len += (size_t)snprintf(text + len, room - len, "%s%s:%" PRId32, i ? ";" : "", s->topic, s->partition);
    }
    return len ? text : "-";
}

static void print_members(const ctl_group *g) {
    table t = {.widths = {-15, -15, -17, -15, -15, 15, front_has("verbose") ? 15 : 0, -20, 15, -20}};
    const char *instance = NULL, *epoch = if_verbose("CURRENT-EPOCH");
    for (int i = 0; i < g->members; i++)
        if (*members_of(g)[i].instance) instance = "GROUP-INSTANCE-ID";
    add_row(&t, (row){{"GROUP", "CONSUMER-ID", instance, "HOST", "CLIENT-ID", "#PARTITIONS", epoch ? epoch : "",
                       if_verbose("CURRENT-ASSIGNMENT"), if_verbose("TARGET-EPOCH"), if_verbose("TARGET-ASSIGNMENT")}});
    for (const ctl_member *m = members_of(g); m < members_of(g) + g->members; m++)
        add_row(&t, (row){{g->name, m->id, m->instance, m->host, m->client, number(true, m->assigned.count),
                           epoch ? number(g->member_list, m->epoch) : "", assignment_text(&m->assigned),
                           number(g->member_list, g->target_epoch), assignment_text(&m->target)}});
    print_table(&t);
}

static void print_state(const ctl_group *g) {
    table t = {.widths = {-15, -25, 20, 20, 15, 25}};
    add_row(&t, (row){{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", if_verbose("GROUP-EPOCH"),
                       if_verbose("TARGET-ASSIGNMENT-EPOCH"), "#MEMBERS"}});
    add_row(&t, (row){{g->name, ctl_text("%s  (%" PRId32 ")", ctl_address(g->node), g->node),
                       *g->assignor ? g->assignor : "-", g->state, number(g->member_list, g->epoch),
                       number(g->member_list, g->target_epoch), number(true, g->members)}});
    print_table(&t);
}

static void describe(const char *name) {
    const ctl_group g = group_named(name);
    if (ctl_members_gone(&g)) front_check(RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND, ctl_text("Group %s not found.", name));
    fflush(stdout);
    if (strcmp(g.state, "Empty") == 0)
        text_print(stderr, "\nConsumer group '%s' has no active members.\n", name);
    else if (strcmp(g.state, "Stable") != 0)
        text_print(stderr, "\nWarning: Consumer group '%s' is rebalancing.\n", name);
    (front_has("members") ? print_members : front_has("state") ? print_state : print_offsets)(&g);
}

/* ---- which partitions --------------------------------------------------------------------------------------------- */

static ctl_spots unique(ctl_spots all) {
    int kept = 0;
    ctl_sort(all.spots, all.count, sizeof *all.spots, ctl_spot_compare);
    for (int i = 0; i < all.count; i++)
        if (!kept || ctl_spot_compare(&all.spots[kept - 1], &all.spots[i])) all.spots[kept++] = all.spots[i];
    return (ctl_spots){all.spots, kept};
}

static bool read_number(const char *text, int64_t most, int64_t *ret_number) {
    char *end;
    *ret_number = strtoll(text, &end, 10);
    return end > text && !*end && *ret_number >= 0 && *ret_number <= most;
}

/* The partitions of --topic. A topic that cannot be described goes into `failed`, with its error. */
static ctl_spots partitions_given(ctl_spots *failed) {
    ctl_spots all = {0};
    const char *given;
    int64_t partition;
    for (int it = 0; (given = front_next("topic", &it));) {
        char *rest = ctl_text("%s", given), *topic = strsep(&rest, ":");
        const ctl_topics found = rest ? (ctl_topics){0} : ctl_topics_of(&topic, 1);
        if (found.count && found.topics->error)
            ctl_spots_add(failed, (ctl_spot){.topic = topic, .partition = -1, .error = found.topics->error});
        for (int i = 0; found.count && i < found.topics->count; i++)
            ctl_spots_add(&all, (ctl_spot){.topic = topic, .partition = found.topics->partitions[i].id});
        for (const char *word; (word = strsep(&rest, ","));) {
            if (!read_number(word, INT32_MAX, &partition))
                front_usage("Invalid partition '%s' specified in topic arg '%s''", word, given);
            ctl_spots_add(&all, (ctl_spot){.topic = topic, .partition = (int32_t)partition});
        }
    }
    return unique(all);
}

/* ---- reset -------------------------------------------------------------------------------------------------------- */

/* A field of CSV may stand in quotes, inside which a quote is doubled. */
static const char *next_field(char **rest) {
    char *text = *rest, *to = text, *p = text;
    if (!text || *text != '"') return strsep(rest, ",");
    for (p++; *p && (*p != '"' || *++p == '"');) *to++ = *p++;
    *rest = *p == ',' ? p + 1 : NULL;
    *to = '\0';
    return text;
}

static const char *csv_field(const char *text) {
    char *quoted = ctl_alloc(strlen(text) + 2, 2), *to = quoted;
    bool needs_quotes = strlen(text) > 24; /* as Jackson decides */
    *to++ = '"';
    for (const char *p = text; *p; *to++ = *p++) {
        needs_quotes |= (unsigned char)*p <= ',';
        if (*p == '"') *to++ = '"';
    }
    *to = '"';
    return needs_quotes ? quoted : text;
}

static bool has_one_group(void) {
    int it = 0;
    return front_next("group", &it) && !front_next("group", &it);
}

/* A line is GROUP,TOPIC,PARTITION,OFFSET. With one --group it may lack the first field. `answer` is the offset. */
static ctl_spots plan_in_file(const char *group) {
    static const char *text; /* a pipe can be read only once */
    ctl_spots all = {0};
    if (!text) text = ctl_file_text(front_value("from-file"));
    int line_number = 1;
    for (char *rest = ctl_text("%s", text), *line; (line = strsep(&rest, "\n")); line_number++) {
        const char *fields[5] = {group};
        int count = 0;
        int64_t partition, offset;
        if (!*line) continue;
        while (line && count < 4) fields[++count] = next_field(&line);
        const char **f = fields + (count == 4);
        if (line || count < 4 - has_one_group() || !read_number(f[2], INT32_MAX, &partition) ||
            !read_number(f[3], INT64_MAX, &offset))
            ctl_die(CTL_USAGE, "line %d of %s is not GROUP,TOPIC,PARTITION,OFFSET", line_number,
                    front_value("from-file"));
        if (strcmp(f[0], group) == 0)
            ctl_spots_add(&all, (ctl_spot){.topic = f[1], .partition = (int32_t)partition, .answer = offset});
    }
    if (all.count == 0) printf("\nError: No reset plan for group %s found.\n", group);
    return unique(all);
}

/* ISO 8601's days, hours, minutes and seconds. */
static int64_t duration_ms(const char *text) {
    static const struct {
        const char *letter;
        double ms;
    } units[] = {{"D", 86400000}, {"H", 3600000}, {"M", 60000}, {"S", 1000}};
    const bool is_begun = strncasecmp(text, "P", 1) == 0;
    const char *p = text + is_begun;
    double ms = 0;
    bool found = false;
    for (size_t i = 0; is_begun && i < sizeof units / sizeof *units; i++) {
        if (i == 1 && strncasecmp(p, "T", 1) != 0) break;
        p += i == 1;
        const size_t len = strspn(p, "0123456789.");
        if (!len || strncasecmp(p + len, units[i].letter, 1) != 0) continue;
        ms += strtod(p, NULL) * units[i].ms;
        p += len + 1;
        found = true;
    }
    if (!found || *p) front_throw("java.time.format.DateTimeParseException", "Text cannot be parsed to a Duration");
    return ms < 1e15 ? (int64_t)ms : INT64_C(1000000000000000);
}

static ctl_position position_given(void) {
    const char *date = front_value("to-datetime"), *duration = front_value("by-duration");
    ctl_position position = {.kind = date || duration ? CTL_TIME : front_has("to-earliest") ? CTL_START : CTL_END};
    if (date && !date_read(date, &position.number))
        front_throw("java.text.ParseException", "Unparseable date: \"%s\"", date);
    if (duration) position.number = ctl_wall_ms() - duration_ms(duration);
    if (position.number < 0) position.number = 0;
    return position;
}

static void move_within(ctl_spot *s, int64_t wanted) {
    s->at = wanted > s->end ? s->end : wanted < s->start ? s->start : wanted;
    if (s->at != wanted)
        ctl_note("%s-%" PRId32 " has no offset %" PRId64 "; %" PRId64 " takes its place", s->topic, s->partition,
                 wanted, s->at);
}

static void check_partitions(const ctl_spots *to) {
    const ctl_topics all = ctl_topics_all();
    const char *missing = "";
    ctl_spots known = {0};
    known.spots = ctl_spots_of(&all, &known.count);
    for (const ctl_spot *s = to->spots; s < to->spots + to->count; s++)
        if (!ctl_spots_get(&known, s->topic, s->partition))
            missing = ctl_text("%s%s%s-%" PRId32, missing, *missing ? "," : "", s->topic, s->partition);
    if (*missing) refuse(NO_TOPIC, ctl_text("The partitions \"%s\" do not exist", missing));
}

/* Sets `at`, where the position has not. `old` is the committed offset, or NULL. */
static void choose_offset(ctl_spot *s, const ctl_spot *old) {
    const int64_t shift = front_number("shift-by", 0);
    if (front_has("shift-by") && !old)
        front_usage("Cannot shift offset for partition %s-%" PRId32 " since there is no current committed offset",
                    s->topic, s->partition);
    if (front_has("shift-by") && old) move_within(s, shift > INT64_MAX - old->at ? INT64_MAX : old->at + shift);
    if (front_count("to-offset from-file")) move_within(s, front_number("to-offset", s->answer));
    if (front_has("to-current") && old) s->at = old->at;
    if (front_count("to-datetime by-duration") && s->at == s->end)
        printf("\nWarn: Partition %" PRId32 " from topic %s is empty. Falling back to latest known offset.\n",
               s->partition, s->topic);
}

static ctl_spots plan(const ctl_group *g, const ctl_position *position) {
    ctl_spots failed = {0};
    if (!ctl_members_gone(g) && strcmp(g->state, "Empty") != 0) {
        printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.\n",
               g->name, g->state);
        return (ctl_spots){0};
    }
    const ctl_spots old = ctl_group_offsets(g);
    const ctl_spots to = front_has("from-file")    ? plan_in_file(g->name)
                         : front_has("all-topics") ? ctl_group_offsets(g)
                                                   : partitions_given(&failed);
    if (failed.count) refuse(failed.spots->error, front_message(failed.spots->error, NULL));
    check_partitions(&to);
    ctl_spots_find(to.spots, to.count, position);
    for (int i = 0; i < to.count; i++) front_check(to.spots[i].error, NULL);
    for (int i = 0; i < to.count; i++)
        choose_offset(&to.spots[i], ctl_spots_get(&old, to.spots[i].topic, to.spots[i].partition));
    return to;
}

static void print_plan(table *t, const char *group, const ctl_spots *to) {
    for (int i = 0; i < to->count; i++) {
        const ctl_spot *s = &to->spots[i];
        add_row(t, (row){{group, s->topic, number(true, s->partition), number(true, s->at)}});
        if (!front_has("export")) continue;
        if (!has_one_group()) printf("%s,", csv_field(group));
        printf("%s,%" PRId32 ",%" PRId64 "\n", csv_field(s->topic), s->partition, s->at);
    }
}

/* All groups are planned before the first one moves. */
static void reset(void) {
    const ctl_position position = position_given();
    const char **names = groups_given();
    table t = {.widths = {-15, -15, 10}};
    int count = 0;
    while (names[count]) count++;
    struct {
        ctl_group g;
        ctl_spots to;
    } *plans = ctl_alloc((size_t)count, sizeof *plans);
    for (int i = 0; i < count; i++) {
        plans[i].g = group_named(names[i]);
        plans[i].to = plan(&plans[i].g, &position);
    }
    add_row(&t, (row){{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}});
    for (int i = 0; i < count; i++) {
        if (front_has("execute") && plans[i].to.count) ctl_group_commit(&plans[i].g, &plans[i].to);
        print_plan(&t, names[i], &plans[i].to);
    }
    if (front_has("export") || count == 0) t.count = 0;
    print_table(&t);
}

/* ---- delete ------------------------------------------------------------------------------------------------------- */

static void delete_groups(void) {
    const char *deleted = "";
    bool failed = false;
    for (const char **name = groups_given(); *name; name++) {
        const int error = ctl_group_try_delete(*name);
        if (!error) deleted = ctl_text("%s%s'%s'", deleted, *deleted ? ", " : "", *name);
        if (error && !failed) puts("\nError: Deletion of some consumer groups failed:");
        if (error) printf("* Group '%s' could not be deleted due to: %s\n", *name, error_text(error));
        failed |= error != 0;
    }
    if (!failed)
        printf("Deletion of requested consumer groups (%s) was successful.\n", deleted);
    else if (*deleted)
        printf("\nThese consumer groups were deleted successfully: %s\n", deleted);
}

static void delete_offsets(void) {
    const char *group = front_value("group");
    table t = {.widths = {-15, 10, 15}};
    ctl_spots failed = {0}, all = partitions_given(&failed);
    int64_t began = 0;
    int error;
    bool partly = false;
    do error = ctl_group_try_delete_offsets(group, &all);
    while (ctl_again(error, &began));
    for (int i = 0; i < all.count; i++) {
        partly |= all.spots[i].error != 0;
        if (error) all.spots[i].error = error;
    }
    if (error || partly)
        printf("\nError: %s\n", error ? front_message(error, NULL)
                                      : "Encountered some partition-level error, see the follow-up details.");
    else
        printf("Request succeeded for deleting offsets from group %s.\n", group);
    for (int i = 0; i < failed.count; i++) ctl_spots_add(&all, failed.spots[i]);
    all = unique(all);
    add_row(&t, (row){{"TOPIC", "PARTITION", "STATUS"}});
    for (const ctl_spot *s = all.spots; s < all.spots + all.count; s++)
        add_row(&t, (row){{s->topic, number(s->partition >= 0, s->partition),
                           s->error ? ctl_text("Error: %s", error_text(s->error)) : "Successful"}});
    print_table(&t);
}

/* ---- the flags ---------------------------------------------------------------------------------------------------- */

static void check_reset(void) {
    if (front_count("dry-run execute") == 2)
        front_usage("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
    if (front_count("dry-run execute") == 0)
        fputs(
            "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will "
            "require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if "
            "you are scripting this command and want to keep the current default behavior without prompting.\n",
            stderr);
    for (char *rest = ctl_text("%s", SCENARIOS), *first; (first = strsep(&rest, " ")) && rest;)
        front_exclude(first, rest);
    if (!front_count("all-topics topic from-file"))
        front_usage("One of the reset scopes should be defined: --all-topics, --topic.");
    if (!front_count(SCENARIOS))
        front_usage("Option '[reset-offsets]' requires one of the following scenarios: %s", SCENARIOS);
}

static void check_flags(void) {
    front_require("bootstrap-server");
    for (char *rest = ctl_text("%s", "describe delete reset-offsets"), *action; (action = strsep(&rest, " "));)
        if (front_has(action) && !front_count("group all-groups"))
            front_usage("Option [%s] takes one of these options: [all-groups], [group]", action);
    front_exclude("group", "all-groups list");
    front_exclude("topic", "list describe");
    if (front_count("list describe delete reset-offsets delete-offsets") != 1)
        front_usage(
            "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets");
    if (front_has("describe") && front_count("members offsets state") > 1)
        front_usage("Option [describe] takes at most one of these options: [members], [offsets], [state]");
    if (front_has("describe") && front_has("state") && *front_value("state"))
        front_usage("Option [describe] does not take a value for [state]");
    if (front_has("delete") && front_has("topic"))
        front_usage("The consumer does not support topic-specific offset deletion from a consumer group.");
    if (front_has("delete-offsets") && front_count("group topic") < 2)
        front_usage("Option [delete-offsets] takes the following options: [group], [topic]");
    if (front_has("reset-offsets")) check_reset();
    front_exclude("dry-run", "delete delete-offsets"); /* Kafka's tool would delete all the same */
}

static int run(void) {
    check_flags();
    const int64_t timeout_ms = front_number("timeout", TIMEOUT_MS);
    front_connect(NULL, "findAllBrokers");
    ctl_client_wait(timeout_ms < 0 ? 0 : timeout_ms < INT32_MAX ? (int)timeout_ms : INT32_MAX);
    if (front_has("list")) list();
    if (front_has("delete")) delete_groups();
    if (front_has("delete-offsets")) delete_offsets();
    if (front_has("reset-offsets")) reset();
    if (front_has("describe"))
        for (const char **name = groups_given(); *name; name++) describe(*name);
    return CTL_OK;
}

const front_tool front_consumer_groups = {
    "kafka-consumer-groups", "This tool helps to list, describe, delete and manage the offsets of consumer groups.",
    flags, run, complain};
