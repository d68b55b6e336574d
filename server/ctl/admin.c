/* What several commands ask: topics with their partitions, the controller, offsets, options. */
#include "admin.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <librdkafka/rdkafka.h>

#include "broker/protocol/stored_form.h"
#include "common/date.h"
#include "common/program.h"
#include "client.h"
#include "options.h"
#include "platform/base/suffix.h"
#include "platform/base/warnings.h"
#include "print.h"
#include "tail.h"
#include "undo.h"

/* ---- topics ------------------------------------------------------------------------------------------------------- */

static int by_id(const void *a, const void *b) {
    const int32_t x = ((const ctl_partition *)a)->id, y = ((const ctl_partition *)b)->id;
    return (x > y) - (x < y);
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const ctl_topic *)a)->name, ((const ctl_topic *)b)->name);
}

static ctl_topic topic_of(const cnk_metadata_response_metadata_response_topic *from) {
    ctl_topic t = {.name = ctl_chars(from->name), .error = from->error_code};
    t.internal = from->is_internal && strncmp(t.name, "__", 2) == 0;
    t.schedules = from->is_internal && !t.internal; /* Chronik flags these too, so that no pattern reads them */
    t.partitions = ctl_alloc((size_t)from->partitions.count, sizeof *t.partitions);
    CTL_EACH (p, from->partitions) /* a partition's error shows in its leader */
        t.partitions[t.count++] = (ctl_partition){p->partition_index, p->leader_id,           p->replica_nodes.items,
                                                  p->isr_nodes.items, p->replica_nodes.count, p->isr_nodes.count};
    ctl_sort(t.partitions, t.count, sizeof *t.partitions, by_id);
    return t;
}

/* names NULL: all */
static ctl_topics ask_topics(char *const *names, int count) {
    cnk_metadata_request q = {.topics.count = names ? 0 : -1, .allow_auto_topic_creation = false};
    for (int i = 0; names && i < count; i++) CTL_PUSH(q.topics, .name = ctl_string(names[i]));
    const cnk_metadata_response *a = CTL_ASK(metadata, CTL_ANY_NODE, &q);
    ctl_topics found = {.controller = a->controller_id};
    found.nodes = ctl_alloc((size_t)a->brokers.count, sizeof *found.nodes);
    found.racks = ctl_alloc((size_t)a->brokers.count, sizeof *found.racks);
    CTL_EACH (b, a->brokers) {
        found.nodes[found.node_count] = b->node_id;
        found.racks[found.node_count++] = ctl_chars(b->rack);
    }
    found.topics = ctl_alloc((size_t)a->topics.count, sizeof *found.topics);
    CTL_EACH (t, a->topics) found.topics[found.count++] = topic_of(t);
    ctl_sort(found.topics, found.count, sizeof *found.topics, by_name);
    return found;
}

ctl_topics ctl_topics_all(void) { return ask_topics(NULL, 0); }
ctl_topics ctl_topics_of(char *const *names, int count) { return ask_topics(names, count); }

static bool is_pattern(const char *word) { return strpbrk(word, "*?[") != NULL; }

bool ctl_matches(char *const *patterns, int count, const char *name) {
    for (int i = 0; i < count; i++)
        if (strcmp(patterns[i], name) == 0 || fnmatch(patterns[i], name, FNM_NOESCAPE) == 0) return true;
    return count == 0;
}

bool ctl_topic_is_named(const ctl_topic *topic, char *word) {
    return !(topic->internal && is_pattern(word)) && ctl_matches(&word, 1, topic->name);
}

static _Noreturn void tell_missing(const char *name, const ctl_topics *all) {
    if (is_pattern(name)) ctl_die(CTL_FAILED, "there is no topic %s; 'chronik-ctl topic list' names all", name);
    char *asked = ctl_text("%s", name); /* The list of all topics leaves out those without rights. */
    const ctl_topics named = ask_topics(&asked, 1);
    if (named.count == 1 && named.topics[0].error == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
        ctl_die(CTL_FAILED, "there is no topic %s, or you may not see it: you lack the permission DESCRIBE", name);
    if (ctl_undo_tell_deleted(name)) exit(CTL_FAILED);
    const char **names = ctl_alloc((size_t)all->count, sizeof *names);
    for (int i = 0; i < all->count; i++) names[i] = all->topics[i].name;
    const char *nearest = ctl_nearest(name, names, (size_t)all->count);
    if (nearest) ctl_die(CTL_FAILED, "there is no topic %s; did you mean %s?", name, nearest);
    ctl_die(CTL_FAILED, "there is no topic %s; 'chronik-ctl topic list' names all, and 'topic create %s' makes it",
            name, name);
}

static ctl_topics need(char *const *names, int count, bool reads) {
    const ctl_topics all = ask_topics(NULL, 0);
    ctl_topics found = all;
    found.topics = ctl_alloc((size_t)all.count, sizeof *found.topics);
    found.count = 0;
    for (int t = 0; t < all.count; t++)
        for (int i = 0; i < count; i++) {
            if (!ctl_topic_is_named(&all.topics[t], names[i])) continue;
            if (reads && all.topics[t].schedules && is_pattern(names[i])) continue;
            if (reads && all.topics[t].schedules)
                ctl_die(CTL_FAILED,
                        "topic %s is a scheduling topic, whose log also has cancelled and delivered records. "
                        "'chronik-ctl schedule list %s' gives the waiting ones",
                        names[i], names[i]);
            found.topics[found.count++] = all.topics[t];
            break;
        }
    for (int i = 0; i < count; i++) {
        bool there = false;
        for (int t = 0; t < found.count && !there; t++) there = ctl_topic_is_named(&found.topics[t], names[i]);
        if (!there) tell_missing(names[i], &all);
    }
    return found;
}

ctl_topics ctl_topics_need(char *const *names, int count) { return need(names, count, false); }
ctl_topics ctl_topics_to_read(char *const *names, int count) { return need(names, count, true); }

ctl_topics ctl_nodes_reached(ctl_topics cluster) {
    int kept = 0;
    for (int n = 0; n < cluster.node_count; n++)
        if (cluster.node_count == 1 || ctl_reaches(cluster.nodes[n])) {
            cluster.racks[kept] = cluster.racks[n];
            cluster.nodes[kept++] = cluster.nodes[n];
        }
    cluster.node_count = kept;
    return cluster;
}

bool ctl_lacks_coordinators(const ctl_topics *cluster, const char *name, bool all_reached) {
    for (int t = 0; t < cluster->count; t++) {
        const ctl_topic *topic = &cluster->topics[t];
        int served = 0;
        if (strcmp(topic->name, name) != 0) continue;
        for (int p = 0; p < topic->count; p++)
            for (int n = 0; n < cluster->node_count; n++) served += topic->partitions[p].leader == cluster->nodes[n];
        return served < topic->count;
    }
    return !all_reached;
}

/* ---- the controller ----------------------------------------------------------------------------------------------- */

/* The metadata may still name a controller that is down. The first node then passes the request on, or refuses it. */
static int32_t find_controller(void) {
    const ctl_topics cluster = ask_topics((char *[]){NULL}, 0);
    for (int i = 0; i < cluster.node_count; i++)
        if (cluster.nodes[i] == cluster.controller && ctl_reaches(cluster.controller)) return cluster.controller;
    return CTL_ANY_NODE;
}

bool ctl_asks_first_node;

void ctl_ask_controller(ctl_try *send, ctl_change *changes, int count) {
    ctl_change **pending = ctl_alloc((size_t)count, sizeof *pending);
    int64_t began = 0;
    for (int i = 0; i < count; i++) pending[i] = &changes[i];
    do {
        for (int i = 0; i < count; i++) { /* for a change that the answer leaves out */
            pending[i]->error = RD_KAFKA_RESP_ERR_UNKNOWN;
            pending[i]->message = "the broker's response has no result for it";
        }
        send(ctl_asks_first_node && !began ? CTL_ANY_NODE : find_controller(), pending, count);
        int left = 0;
        for (int i = 0; i < count; i++)
            if (pending[i]->error == RD_KAFKA_RESP_ERR_NOT_CONTROLLER) pending[left++] = pending[i];
        count = left;
        for (int i = 0; i < count; i++) pending[i]->repeated = true;
    } while (count > 0 && ctl_again(RD_KAFKA_RESP_ERR_NOT_CONTROLLER, &began));
    for (int i = 0; i < count; i++)
        pending[i]->message =
            "no controller has confirmed the change, which may have been made; --timeout gives it longer";
}

/* ---- positions ---------------------------------------------------------------------------------------------------- */

int64_t ctl_wall_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

ctl_position ctl_position_read(const char *option, const char *text) {
    static const struct {
        const char *word;
        ctl_place kind;
    } words[] = {
        {"start", CTL_START}, {"beginning", CTL_START}, {"earliest", CTL_START}, {"end", CTL_END}, {"latest", CTL_END}};
    ctl_position position = {.kind = CTL_TIME};
    char *end;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strcmp(words[i].word, text) == 0) {
            position.kind = words[i].kind;
            return position;
        }
    const long long number = strtoll(text, &end, 10);
    if (end > text && !*end) {
        position.kind = *text == '-' ? CTL_BACK : CTL_OFFSET;
        position.number = *text == '-' ? -number : number;
        return position;
    }
    if (!date_age_read(text, ctl_wall_ms(), &position.number) && !date_read(text, &position.number))
        ctl_die(CTL_USAGE,
                "%s takes start, end, an offset, -10 for the last ten, 2h for two hours ago, or a time like "
                "2026-12-24T18:30, and not '%s'",
                option, text);
    return position;
}

/* The years 2011 to 2100, in milliseconds. */
#define TIME_FROM_MS INT64_C(1300000000000)
#define TIME_BELOW_MS INT64_C(4102444800000)

void ctl_position_check(const char *option, const ctl_position *position, const ctl_spot *spots, int count) {
    const int64_t n = position->number;
    const time_t seconds = (time_t)(n / 1000);
    struct tm tm;
    char date[40] = "";
    if (position->kind != CTL_OFFSET || n < TIME_FROM_MS || n >= TIME_BELOW_MS) return;
    for (int i = 0; i < count; i++)
        if (spots[i].end >= n) return;
    if (gmtime_r(&seconds, &tm)) strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &tm);
    ctl_die(CTL_USAGE, "no partition has the offset %" PRId64 "; if it is a time, type: %s %s.%03dZ", n, option, date,
            (int)(n % 1000));
}

/* ---- offsets ------------------------------------------------------------------------------------------------------ */

enum { ASK_START = -2, ASK_END = -1 }; /* times that mean so in ListOffsets */

void ctl_spots_add(ctl_spots *to, ctl_spot spot) {
    to->spots = realloc(to->spots, (size_t)(to->count + 1) * sizeof *to->spots);
    if (!to->spots) ctl_die(CTL_FAILED, "out of memory");
    to->spots[to->count++] = spot;
}

int ctl_spot_compare(const void *a, const void *b) {
    const ctl_spot *x = a, *y = b;
    const int names = strcmp(x->topic, y->topic);
    return names ? names : (x->partition > y->partition) - (x->partition < y->partition);
}

ctl_spot *ctl_spots_of(const ctl_topics *topics, int *ret_count) {
    int count = 0;
    for (int t = 0; t < topics->count; t++) count += topics->topics[t].count;
    ctl_spot *spots = ctl_alloc((size_t)count, sizeof *spots), *next = spots;
    for (int t = 0; t < topics->count; t++)
        for (int p = 0; p < topics->topics[t].count; p++)
            *next++ = (ctl_spot){.topic = topics->topics[t].name, .partition = topics->topics[t].partitions[p].id};
    *ret_count = count;
    return spots;
}

ctl_spot *ctl_spots_get(const ctl_spots *sorted, const char *topic, int32_t partition) {
    const ctl_spot wanted = {.topic = topic, .partition = partition};
    return ctl_find(&wanted, sorted->spots, sorted->count, sizeof wanted, ctl_spot_compare);
}

static void ask_leader(ctl_leader_request *ask, ctl_spot *spots, int count, const int32_t *leaders, int32_t node) {
    ctl_spots own = {ctl_alloc((size_t)count, sizeof *spots), 0};
    for (int i = 0; i < count; i++)
        if (leaders[i] == node) own.spots[own.count++] = spots[i];
    if (own.count > 0 && ctl_reaches(node)) ask(node, &own);
    for (int i = 0, k = 0; i < count; i++)
        if (leaders[i] == node) spots[i] = own.spots[k++];
    free(own.spots);
}

void ctl_ask_leaders(ctl_leader_request *ask, ctl_spot *spots, int count, int rounds) {
    if (count == 0) return;
    int32_t *leaders = ctl_alloc((size_t)count, sizeof *leaders);
    char **names = ctl_alloc((size_t)count, sizeof *names);
    int name_count = 0, passing;
    int64_t began = 0;
    for (int i = 0; i < count; i++) {
        spots[i].error = RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
        if (i == 0 || strcmp(spots[i].topic, spots[i - 1].topic) != 0)
            names[name_count++] = ctl_text("%s", spots[i].topic);
    }
    do {
        const ctl_topics topics = ctl_topics_of(names, name_count);
        for (int i = 0, t = 0; i < count; i++) {
            while (t < topics.count && strcmp(topics.topics[t].name, spots[i].topic) < 0) t++;
            leaders[i] = -1;
            if (!spots[i].error || t == topics.count) continue;
            if (topics.topics[t].error) spots[i].error = topics.topics[t].error;
            const ctl_partition wanted = {.id = spots[i].partition},
                                *found = ctl_find(&wanted, topics.topics[t].partitions, topics.topics[t].count,
                                                  sizeof wanted, by_id);
            if (found) leaders[i] = found->leader;
        }
        for (int n = 0; n < topics.node_count; n++) ask_leader(ask, spots, count, leaders, topics.nodes[n]);
        passing = 0;
        for (int i = 0; i < count; i++)
            if (spots[i].error) passing = spots[i].error;
    } while (passing && --rounds > 0 && ctl_again(passing, &began));
}

const cnk_fetch_response *ctl_spot_fetch(int32_t node, ctl_spot *s, int32_t bytes, cnk_reader *ret_batches) {
    enum { FETCH_WAIT_MS = 5000 };
    cnk_fetch_request q;
    cnk_kafka_stored_fetch_init(&q);
    q.max_wait_ms = FETCH_WAIT_MS;
    q.min_bytes = 1;
    q.max_bytes = bytes;
    CTL_PUSH(q.topics, .topic = ctl_string(s->topic));
    CTL_PUSH(q.topics.items->partitions, .partition = s->partition, .current_leader_epoch = -1, .fetch_offset = s->at,
             .last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = bytes);
    const cnk_fetch_response *a = CTL_ASK(fetch, node, &q);
    s->error = a->error_code;
    *ret_batches = cnk_reader_of(NULL, 0);
    CTL_EACH (t, a->responses)
        CTL_EACH (p, t->partitions) {
            if (!s->error) s->error = p->error_code;
            if (p->records.len > 0) *ret_batches = cnk_reader_of(p->records.data, (size_t)p->records.len);
        }
    return a;
}

/* `at` is the time. */
static void list_isolated(int32_t node, const ctl_spots *own, bool committed) {
    cnk_list_offsets_request q = {.replica_id = -1, .isolation_level = (int8_t)committed};
    CTL_PUSH_SPOTS(q.topics, name, own, s, .timestamp = s->at, .max_num_offsets = 1);
    const cnk_list_offsets_response *a = CTL_ASK(list_offsets, node, &q);
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) {
            ctl_spot *spot = ctl_spots_get(own, ctl_chars(t->name), p->partition_index);
            if (!spot) continue;
            spot->error = p->error_code;
            spot->answer = p->offset;
        }
    ctl_response_free(a);
}

static void list_offsets(int32_t node, const ctl_spots *own) { list_isolated(node, own, false); }
static void list_stable_offsets(int32_t node, const ctl_spots *own) {
    list_isolated(node, own, ctl_versions(node, CNK_KAFKA_API_LIST_OFFSETS, &(int){0}) >= 2);
}

bool ctl_spots_warn_of_held(const ctl_spots *all) {
    ctl_spot *stable = ctl_alloc((size_t)all->count, sizeof *stable);
    for (int i = 0; i < all->count; i++)
        stable[i] = (ctl_spot){.topic = all->spots[i].topic, .partition = all->spots[i].partition, .at = ASK_END};
    ctl_ask_leaders(list_stable_offsets, stable, all->count, CTL_LOOKS);

    bool any = false;
    for (int i = 0; i < all->count; i++) {
        if (stable[i].error || stable[i].answer >= all->spots[i].end) continue;
        program_warn_once(ctl_text(CNK_HELD_WARNING_FORMAT, stable[i].topic));
        any = true;
    }
    free(stable);
    return any;
}

static int64_t ends_asked_ms;

static void take_readable_end(int32_t node, ctl_spot *s) {
    ctl_spot first = {.topic = s->topic, .partition = s->partition, .at = s->start};
    cnk_reader batches;
    const cnk_fetch_response *a = ctl_spot_fetch(node, &first, 1, &batches);
    CTL_EACH (t, a->responses)
        CTL_EACH (p, t->partitions) first.end = p->high_watermark;
    ctl_response_free(a);
    if (first.error) return;

    s->error = 0;
    s->answer = first.end;
    ctl_note("%s/%" PRId32 " may have records from offset %" PRId64 " on, which its new leader has not confirmed yet",
             s->topic, s->partition, first.end);
}

/* A leader that has committed nothing in its term withholds the end. On full disks that lasts until a trim, which needs the end.
 * Its response to a fetch tells how far it can be read. */
static void list_readable_ends(int32_t node, const ctl_spots *own) {
    enum { ELECTION_MS = 2000 };
    list_offsets(node, own);
    if (ctl_now_ms() - ends_asked_ms < ELECTION_MS) return;

    for (ctl_spot *s = own->spots; s < own->spots + own->count; s++)
        if (s->error == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE) take_readable_end(node, s);
}

/* The offsets of a time in all spots. A spot keeps its first error. */
static int64_t *ask_offsets(ctl_leader_request *list, ctl_spot *spots, int count, int64_t time, int rounds) {
    int64_t *offsets = ctl_alloc((size_t)count, sizeof *offsets);
    ctl_spot *asked = ctl_alloc((size_t)count, sizeof *asked);
    for (int i = 0; i < count; i++)
        asked[i] =
            (ctl_spot){.topic = spots[i].topic, .partition = spots[i].partition, .start = spots[i].start, .at = time};
    ctl_ask_leaders(list, asked, count, rounds);
    for (int i = 0; i < count; i++) {
        offsets[i] = asked[i].answer;
        if (!spots[i].error) spots[i].error = asked[i].error;
    }
    free(asked);
    return offsets;
}

void ctl_spots_find(ctl_spot *spots, int count, const ctl_position *position) {
    ctl_sort(spots, count, sizeof *spots, ctl_spot_compare);
    if (count == 0) return;
    /* Who only looks wants to see at once that a partition has no leader. */
    const int rounds = position ? INT_MAX : CTL_LOOKS;
    for (int i = 0; i < count; i++) spots[i].error = 0;
    const int64_t *starts = ask_offsets(list_offsets, spots, count, ASK_START, rounds);
    for (int i = 0; i < count; i++) spots[i].start = starts[i];

    ends_asked_ms = ctl_now_ms();
    ctl_leader_request *const list = position && position->deletes ? list_readable_ends : list_offsets;
    const int64_t *ends = ask_offsets(list, spots, count, ASK_END, rounds), *times = NULL;
    if (position && position->kind == CTL_TIME)
        times = ask_offsets(list_offsets, spots, count, position->number, rounds);
    for (int i = 0; i < count; i++) {
        ctl_spot *s = &spots[i];
        s->end = ends[i];
        if (!position) continue;
        s->at = position->kind == CTL_START    ? s->start
                : position->kind == CTL_END    ? s->end
                : position->kind == CTL_OFFSET ? position->number
                : position->kind == CTL_BACK   ? s->end - position->number
                : times[i] < 0                 ? s->end /* nothing is as new */
                                               : times[i];
        if (s->at < s->start) s->at = s->start;
        if (s->at > s->end) s->at = s->end;
    }
    if (position && position->kind == CTL_BACK) ctl_tail_find(spots, count);
}

ctl_spots ctl_spots_chosen(const ctl *c, const ctl_topics *topics, const ctl_position *position) {
    const int64_t only = ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX);
    int count;
    ctl_spots left = {ctl_spots_of(topics, &count), 0};
    for (int i = 0; i < count; i++)
        if (only < 0 || left.spots[i].partition == only) left.spots[left.count++] = left.spots[i];
    if (left.count == 0) ctl_die(CTL_FAILED, "there is no partition %" PRId64 "; the first one is 0", only);
    ctl_spots_find(left.spots, left.count, position);
    for (const ctl_spot *s = left.spots; s < left.spots + left.count; s++)
        if (s->error) ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", s->topic, s->partition, ctl_error(s->error, NULL));
    return left;
}

bool ctl_spot_is_missing(const ctl_spot *s) { return s->error && s->error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART; }

bool ctl_spots_note_missing(const ctl_spot *spots, int count) {
    enum { NAMED_MAX = 10 };
    int missing = 0;
    for (int i = 0; i < count; i++)
        if (ctl_spot_is_missing(&spots[i]) && ++missing <= NAMED_MAX)
            ctl_note("%s/%d is missing: %s", spots[i].topic, (int)spots[i].partition, ctl_error(spots[i].error, NULL));
    if (missing)
        ctl_note("the answer lacks %d partition%s; 'chronik-ctl cluster status' shows the nodes that are down", missing,
                 missing == 1 ? "" : "s");
    return missing > 0;
}

/* ---- options ------------------------------------------------------------------------------------------------------ */

void ctl_config_split(const char *word, const char **ret_name, const char **ret_value) {
    static const char *const sizes[] = {"KB", "MB", "GB", "TB"};
    const char *equals = strchr(word, '=');
    char *end;
    if (!equals || equals == word)
        ctl_die(CTL_USAGE, "an option is given as NAME=VALUE, for example retention.ms=7d, and not '%s'", word);
    *ret_name = ctl_text("%.*s", (int)(equals - word), word);
    *ret_value = equals + 1;
    const int64_t number = strtoll(equals + 1, &end, 10);
    if (end == equals + 1 || !*end || number < 0) return;
    if (cnk_ends_with(*ret_name, ".ms") && date_unit_ms(*end) && !end[1] && number <= INT64_MAX / date_unit_ms(*end))
        *ret_value = ctl_text("%" PRId64, number * date_unit_ms(*end));
    for (int i = 0; i < 4 && (cnk_ends_with(*ret_name, ".bytes") || cnk_ends_with(*ret_name, "_byte_rate")); i++)
        if (strcmp(end, sizes[i]) == 0 && number <= INT64_MAX >> (10 * (i + 1)))
            *ret_value = ctl_text("%" PRId64, number << (10 * (i + 1)));
}

static int32_t node_of(int resource, const char *name) { /* a broker knows its own options alone */
    if ((resource != CTL_RESOURCE_BROKER && resource != CTL_RESOURCE_LOGGER) || !*name) return CTL_ANY_NODE;
    ctl_topics_of(NULL, 0);
    return (int32_t)strtol(name, NULL, 10);
}

static ctl_setting setting_of(const cnk_describe_configs_response_describe_configs_resource_result *from) {
    static const char *const origins[] = {"",        "topic",  "broker", "cluster", "file",
                                          "default", "logger", "client", "group"};
    ctl_setting s = {.name = ctl_chars(from->name), .value = from->value.data, .secret = from->is_sensitive};
    s.origin = from->config_source > 0 && from->config_source < 9 ? origins[from->config_source] : "";
    s.synonyms = ctl_alloc((size_t)from->synonyms.count, sizeof *s.synonyms);
    CTL_EACH (synonym, from->synonyms) {
        s.synonyms[s.synonym_count++] =
            (struct ctl_synonym){ctl_chars(synonym->name), synonym->value.data, synonym->source};
        if (synonym->source == from->config_source || s.fallback) continue;
        s.fallback_name = ctl_chars(synonym->name);
        s.fallback = synonym->value.data;
    }
    return s;
}

static ctl_setting *describe_settings(int resource, const char *name, bool needed, int *ret_count) {
    const int32_t node = node_of(resource, name);
    cnk_describe_configs_request q = {.include_synonyms = true};
    CTL_PUSH(q.resources, .resource_type = (int8_t)resource, .resource_name = ctl_string(name),
             .configuration_keys.count = -1);
    const cnk_describe_configs_response *a = CTL_ASK(describe_configs, node, &q);
    if (a->results.count != 1) ctl_die(CTL_FAILED, "the broker's response has no result for %s", name);
    const cnk_describe_configs_response_describe_configs_result *r = a->results.items;
    if (r->error_code && needed && ctl_on_failure) ctl_on_failure(r->error_code, ctl_chars(r->error_message));
    if (r->error_code && needed) ctl_die(CTL_FAILED, "%s: %s", name, ctl_error(r->error_code, r->error_message.data));
    *ret_count = r->configs.count;
    ctl_setting *settings = ctl_alloc((size_t)*ret_count, sizeof *settings);
    for (int i = 0; i < *ret_count; i++) settings[i] = setting_of(&r->configs.items[i]);
    return settings;
}

ctl_setting *ctl_settings_of(int resource, const char *name, int *ret_count) {
    return describe_settings(resource, name, true, ret_count);
}

ctl_setting *ctl_settings_try(int resource, const char *name, int *ret_count) {
    return describe_settings(resource, name, false, ret_count);
}

typedef struct new_settings {
    int resource;
    const ctl_setting *settings;
    int count;
} new_settings;

void ctl_change_end(ctl_change *change, int error, cnk_kafka_string message) {
    change->error = error;
    change->message = ctl_chars(message);
}

static void try_settings(int32_t controller, ctl_change *const *changes, int count) {
    enum { SET, DELETE };
    const new_settings *s = changes[0]->data;
    const int32_t node = node_of(s->resource, changes[0]->name);
    cnk_incremental_alter_configs_request q = {0};
    (void)count; /* one */
    CTL_PUSH(q.resources, .resource_type = (int8_t)s->resource, .resource_name = ctl_string(changes[0]->name));
    for (int i = 0; i < s->count; i++)
        CTL_PUSH(q.resources.items->configs, .name = ctl_string(s->settings[i].name),
                 .config_operation = s->settings[i].value ? SET : DELETE, .value = ctl_string(s->settings[i].value));
    const cnk_incremental_alter_configs_response *a =
        CTL_ASK(incremental_alter_configs, node == CTL_ANY_NODE ? controller : node, &q);
    CTL_EACH (r, a->responses) ctl_change_end(changes[0], r->error_code, r->error_message);
}

/* words: NAME=VALUE to set, NAME to unset */
void ctl_settings_change(int resource, const char *name, char *const *words, int count, bool set) {
    ctl_setting *settings = ctl_alloc((size_t)count, sizeof *settings);
    for (int i = 0; i < count; i++) {
        settings[i].name = words[i];
        if (set) ctl_config_split(words[i], &settings[i].name, &settings[i].value);
    }
    ctl_settings_alter(resource, name, settings, count);
}

void ctl_settings_alter(int resource, const char *name, const ctl_setting *settings, int count) {
    ctl_change change = {.name = name, .data = &(new_settings){resource, settings, count}};
    ctl_ask_controller(try_settings, &change, 1);
    if (change.error && ctl_on_failure) ctl_on_failure(change.error, change.message);
    if (change.error)
        ctl_die(CTL_FAILED, "%s: %s", *name ? name : "all brokers", ctl_error(change.error, change.message));
}
