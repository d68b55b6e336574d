#include "group_offsets.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <librdkafka/rdkafka.h>

#include "child.h"
#include "client.h"
#include "group.h"
#include "group_keys.h"
#include "options.h"
#include "platform/base/crc32c.h"
#include "preview.h"
#include "print.h"
#include "properties.h"
#include "queue.h"
#include "range.h"
#include "waiting_letters.h"

typedef struct target { /* the group that changes */
    ctl_group g;
    ctl_spots own;
    bool is_new, share;
} target;

static target look_at(const char *name, bool may_be_new) {
    target t = {.g = ctl_members_ask(name)};
    t.own = ctl_group_offsets(&t.g);
    t.is_new = ctl_members_gone(&t.g) && t.own.count == 0;
    t.share = t.g.share;
    if (t.is_new && !may_be_new) ctl_group_tell_missing(name);
    return t;
}

/* Ends the program if the group cannot be moved. */
static target target_of(const ctl *c, const char *name, bool may_be_new) {
    target t = look_at(name, may_be_new);
    const ctl_group *g = &t.g;
    t.share |= ctl_value(c, CTL_SHARE) != NULL;
    if (t.share && !g->share && !t.is_new) ctl_die(CTL_FAILED, "%s is a %s group; leave --share out", name, g->type);
    if (g->members)
        ctl_die(CTL_FAILED, "group %s has %s, which would overwrite this; stop %s first%s", name,
                ctl_counted(g->members, "member"), g->members == 1 ? "it" : "them",
                g->reader_count ? ctl_text(": %s at %s", g->readers[0].client, g->readers[0].host) : "");
    return t;
}

/* Topics in which the group has committed something, and which still exist. */
static ctl_topics topics_of(const ctl_spots *own) {
    char **names = ctl_alloc((size_t)own->count, sizeof *names);
    int count = 0, kept = 0;
    for (int i = 0; i < own->count; i++)
        if (i == 0 || strcmp(own->spots[i].topic, own->spots[i - 1].topic) != 0)
            names[count++] = ctl_text("%s", own->spots[i].topic);
    ctl_topics found = ctl_topics_of(names, count);
    for (int i = 0; i < found.count; i++)
        if (!found.topics[i].error) found.topics[kept++] = found.topics[i];
    found.count = kept;
    return found;
}

/* The partitions that are to move: those of --topic and --partition, or of all topics that the group reads. Partitions in which it has
 * committed nothing are among them, or it would begin there wherever its members please. */
static ctl_spots chosen(const ctl *c, const ctl_spots *own) {
    const int64_t partition = ctl_number(c, CTL_PARTITION, -1, 0, INT32_MAX);
    ctl_spots all, left = {0};
    int name_count;
    char **names = ctl_values(c, CTL_TOPIC, &name_count);
    const ctl_topics found = name_count ? ctl_topics_need(names, name_count) : topics_of(own);
    all.spots = ctl_spots_of(&found, &all.count);
    left.spots = ctl_alloc((size_t)all.count, sizeof *left.spots);
    for (int i = 0; i < all.count; i++)
        if (partition < 0 || all.spots[i].partition == partition) left.spots[left.count++] = all.spots[i];
    return left;
}

static void preview(const ctl_spots *to, const ctl_spots *from) {
    ctl_table *t = ctl_table_new("topic|#partition|#from|#to|#end");
    for (int i = 0; i < to->count; i++) {
        const ctl_spot *s = &to->spots[i],
                       *old = ctl_find(s, from->spots, from->count, sizeof *from->spots, ctl_spot_compare);
        ctl_cell(t, "%s", s->topic);
        ctl_cell_number(t, true, s->partition);
        ctl_cell_number(t, old && old->at >= 0, old ? old->at : 0);
        ctl_cell_number(t, true, s->at);
        ctl_cell_number(t, true, s->end);
    }
    ctl_table_print(t, NULL);
}

static void find(const target *t, const ctl_spots *to, const ctl_position *position) {
    if (to->count == 0)
        ctl_die(CTL_FAILED, "group %s has no committed offsets there; choose a topic with --topic NAME", t->g.name);
    ctl_spots_find(to->spots, to->count, position);
    for (const ctl_spot *s = to->spots; s < to->spots + to->count; s++)
        if (s->error)
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s; --topic chooses others", s->topic, s->partition,
                    ctl_error(s->error, NULL));
}

/* The waiting dead letters in these partitions of a share group, in words. NULL: there are none, or nobody is asked. */
static const char *letters_in(const ctl *c, const target *t, const ctl_spots *changed) {
    ctl_spots own = {0};
    if (!t->g.share || (ctl_value(c, CTL_YES) && !ctl_value(c, CTL_DRY_RUN))) return NULL;
    for (int i = 0; i < t->own.count; i++)
        if (ctl_spots_get(changed, t->own.spots[i].topic, t->own.spots[i].partition))
            ctl_spots_add(&own, t->own.spots[i]);
    const char *letters = ctl_waiting_letters(c, t->g.name, &own);
    free(own.spots);
    return letters;
}

static const char *and_discard(const char *letters) { return letters ? ctl_text(", and discard %s", letters) : ""; }

typedef struct watched {
    const char *group, *topic; /* topic NULL: all of the group */
} watched;

/* A group has no id, so its offsets stand for it. The coordinator itself refuses a change while members would commit. */
static const char *look_at_offsets(const void *arg) {
    const watched *w = arg;
    const target t = look_at(w->group, true);
    uint32_t sum = 0;

    for (const ctl_spot *s = t.own.spots; s < t.own.spots + t.own.count; s++) {
        const int64_t place[] = {s->partition, s->at};
        if (!w->topic || strcmp(s->topic, w->topic) == 0)
            sum = cnk_crc32c(cnk_crc32c(sum, s->topic, strlen(s->topic) + 1), place, sizeof place);
    }
    free(t.own.spots);
    return ctl_text("%d %" PRIu32, t.share, sum);
}

static void watch_offsets(const ctl *c, const char *group, const char *topic) {
    watched *w = ctl_alloc(1, sizeof *w);
    *w = (watched){group, topic};
    ctl_preview_watch(c, ctl_text("group %s", group), look_at_offsets, w);
}

/* A consumer at a deleted offset would follow auto.offset.reset. A trim that stays before the new offset changes nothing. */
static const char *look_at_kept(const void *arg) {
    const ctl_spots *to = arg;
    ctl_spot *now = ctl_alloc((size_t)to->count, sizeof *now);
    memcpy(now, to->spots, (size_t)to->count * sizeof *now);
    ctl_spots_find(now, to->count, &(ctl_position){.kind = CTL_START});

    uint32_t sum = 0;
    for (int i = 0; i < to->count; i++) {
        const ctl_spot *s = &now[i];
        if (s->error) ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", s->topic, s->partition, ctl_error(s->error, NULL));

        const int64_t kept = s->start > to->spots[i].at ? s->start : to->spots[i].at;
        sum = cnk_crc32c(sum, &kept, sizeof kept);
    }
    free(now);
    return ctl_text("%" PRIu32, sum);
}

/* False: it was a dry run. */
static bool move(const ctl *c, const target *t, const ctl_spots *to) {
    ctl_preview_watch_spots(c, to);
    ctl_preview_watch(c, "the start of a partition", look_at_kept, to);
    watch_offsets(c, t->g.name, NULL);
    if (t->is_new) ctl_group_note_new(t->g.name);
    preview(to, &t->own);
    const char *letters = letters_in(c, t, to);
    if (ctl_value(c, CTL_DRY_RUN)) {
        if (letters) ctl_note("this would discard %s", letters);
        return false;
    }
    ctl_confirm(c, "Move group %s to these offsets%s", t->g.name, and_discard(letters));
    if (t->share)
        ctl_queue_reset(t->g.name, t->g.node, to);
    else
        ctl_group_commit(&t->g, to);
    return true;
}

/* ---- reset ------------------------------------------------------------------------------------------------------- */

/* Skips records of one partition. In several, it would also skip records that nobody has looked at. */
static void move_ahead(ctl_spots *to, const ctl_spots *from, int64_t records) {
    ctl_spot *s = to->spots;
    if (to->count > 1)
        ctl_die(CTL_USAGE, "--to +%" PRId64 " skips records of one partition; choose it with --topic and --partition",
                records);
    const ctl_spot *old = ctl_find(s, from->spots, from->count, sizeof *from->spots, ctl_spot_compare);
    if (!old || old->at < 0)
        ctl_die(CTL_FAILED, "the group has committed nothing in %s/%" PRId32 "; give --to an offset", s->topic,
                s->partition);
    const int64_t at = old->at > s->start ? old->at : s->start;
    s->at = records < s->end - at ? at + records : s->end;
}

static void note_missing_offset(const ctl_spots *to, int64_t offset) {
    int count = 0;
    for (int i = 0; i < to->count; i++) count += to->spots[i].at != offset;
    if (count)
        ctl_note("%d of %d partitions have no offset %" PRId64 "; their start or end takes its place", count, to->count,
                 offset);
}

int ctl_group_reset(const ctl *c) {
    const char *where = ctl_value(c, CTL_TO);
    if (!where) ctl_die(CTL_USAGE, "give the new position of group %s: --to start, --to end, --to 2h", c->words[0]);
    const ctl_position position = ctl_position_read("--to", where);
    const bool ahead = where[strspn(where, " ")] == '+';
    if (ahead && position.kind != CTL_OFFSET)
        ctl_die(CTL_USAGE, "--to +10 skips ten records, and 2h means two hours ago; '%s' is neither", where);
    const target t = target_of(c, c->words[0], !ahead && ctl_value(c, CTL_TOPIC));
    ctl_spots to = chosen(c, &t.own);
    find(&t, &to, &position);
    if (ahead) {
        move_ahead(&to, &t.own, position.number);
    } else if (position.kind == CTL_OFFSET) {
        ctl_position_check("--to", &position, to.spots, to.count);
        note_missing_offset(&to, position.number);
    }
    move(c, &t, &to);
    return CTL_OK;
}

/* ---- skip -------------------------------------------------------------------------------------------------------- */

static void pass(void *next, const rd_kafka_message_t *m) { *(int64_t *)next = m->offset + 1; }

/* It reads the records, because the next offset may be a transaction's marker, or compacted away. */
int ctl_group_skip(const ctl *c) {
    if (ctl_keys_are_meant(c)) return ctl_keys_skip(c);

    int64_t next = 0, skipped = 0;
    ctl_range_reader reader = {
        .c = c, .take = pass, .arg = &next, .committed = true, .most = ctl_number(c, CTL_BY, 1, 1, INT64_MAX)};
    const target t = target_of(c, c->words[0], false);
    if (t.share)
        ctl_die(CTL_FAILED, "%s is a share group; it skips a record after share.delivery.count.limit attempts",
                t.g.name);
    const ctl_spots all = chosen(c, &t.own);
    ctl_spot *stuck = NULL;
    find(&t, &all, &(ctl_position){.kind = CTL_START});
    for (ctl_spot *s = all.spots; s < all.spots + all.count; s++) {
        const ctl_spot *old = ctl_spots_get(&t.own, s->topic, s->partition);
        if (old && old->at > s->at) s->at = old->at;
        const int64_t count = ctl_range_read(&reader, s);
        if (count == 0) continue;
        if (stuck)
            ctl_die(CTL_USAGE,
                    "records wait in %s/%" PRId32 " and in %s/%" PRId32 "; choose with --topic and --partition",
                    stuck->topic, stuck->partition, s->topic, s->partition);
        stuck = s;
        skipped = count;
    }
    ctl_range_close(&reader);
    if (ctl_interrupted) return 128 + SIGINT;
    if (!stuck) (void)ctl_spots_warn_of_held(&all);
    if (!stuck) ctl_die(CTL_FAILED, "group %s has no record to skip there", t.g.name);
    stuck->at = next;
    if (move(c, &t, &(ctl_spots){stuck, 1}))
        ctl_note("skipped %s, up to %s/%" PRId32 "/%" PRId64, ctl_counted(skipped, "record"), stuck->topic,
                 stuck->partition, next - 1);
    return CTL_OK;
}

/* ---- copy -------------------------------------------------------------------------------------------------------- */

/* The spots in the topics of --topic, or all. Ends the program if there are none. */
static ctl_spots in_topics(const ctl *c, ctl_spots all, const char *owner, bool only_set) {
    ctl_spots left = {all.spots, 0};
    int count;
    char **topics = ctl_values(c, CTL_TOPIC, &count);
    for (int i = 0; i < all.count; i++) {
        const ctl_spot s = all.spots[i];
        if (!ctl_matches(topics, count, s.topic)) continue;
        if (s.queue_error)
            ctl_die(CTL_FAILED, "%s/%" PRId32 ": %s", s.topic, s.partition, ctl_error(s.queue_error, NULL));
        if (s.at >= 0 || !only_set) left.spots[left.count++] = s;
    }
    if (left.count == 0) ctl_die(CTL_FAILED, "%s has no offsets%s", owner, count ? " in that topic" : "");
    return left;
}

static void save(const ctl *c, const ctl_spots *own, const char *path) {
    char *text = NULL;
    size_t len;
    FILE *f = open_memstream(&text, &len);
    for (int i = 0; f && i < own->count; i++)
        fprintf(f, "%s %" PRId32 " %" PRId64 "\n", own->spots[i].topic, own->spots[i].partition, own->spots[i].at);
    if (!f || fclose(f)) ctl_die(CTL_FAILED, "out of memory");
    if (ctl_value(c, CTL_DRY_RUN) || strcmp(path, "-") == 0) {
        fputs(text, stdout);
    } else {
        if (access(path, F_OK) == 0) ctl_confirm(c, "Replace the file %s", path);
        ctl_file_write(path, text);
        ctl_note("saved %s in %s", ctl_counted(own->count, "offset"), path);
    }
    free(text);
}

/* The next word of a line as a number; negative: it is none. */
static int64_t next_number(char **rest) {
    char *word = strtok_r(NULL, " \t\r", rest), *end = NULL;
    const int64_t number = word ? strtoll(word, &end, 10) : -1;
    return word && !*end ? number : -1;
}

static ctl_spots load(const char *path) {
    ctl_spots all = {0};
    char *text = ctl_file_text(path), *rest = NULL;
    for (int line = 1; text; line++) {
        const char *topic = strtok_r(strsep(&text, "\n"), " \t\r", &rest);
        if (!topic || *topic == '#') continue;
        const int64_t partition = next_number(&rest), offset = next_number(&rest);
        if (partition < 0 || partition > INT32_MAX || offset < 0 || strtok_r(NULL, " \t\r", &rest))
            ctl_die(CTL_USAGE, "%s:%d: a line is TOPIC PARTITION OFFSET", path, line);
        ctl_spots_add(&all, (ctl_spot){.topic = topic, .partition = (int32_t)partition, .at = offset});
    }
    ctl_sort(all.spots, all.count, sizeof *all.spots, ctl_spot_compare);
    for (int i = 1; i < all.count; i++)
        if (ctl_spot_compare(&all.spots[i - 1], &all.spots[i]) == 0)
            ctl_die(CTL_USAGE, "%s has %s/%" PRId32 " twice", path, all.spots[i].topic, all.spots[i].partition);
    return all;
}

/* At an offset that does not exist, a consumer would follow auto.offset.reset, and might skip records. */
static void fit(const target *t, const ctl_spots *to) {
    ctl_spots known = {0};
    const ctl_topics topics = topics_of(to);
    known.spots = ctl_spots_of(&topics, &known.count);
    for (const ctl_spot *s = to->spots; s < to->spots + to->count; s++)
        if (!ctl_spots_get(&known, s->topic, s->partition))
            ctl_die(CTL_FAILED, "there is no partition %s/%" PRId32 "; --topic chooses others", s->topic, s->partition);
    find(t, to, NULL);
    for (ctl_spot *s = to->spots; s < to->spots + to->count; s++) {
        if (s->at > s->end)
            ctl_die(CTL_FAILED,
                    "%s/%" PRId32 " ends at %" PRId64 ", before offset %" PRId64 "; check the cluster and the topic",
                    s->topic, s->partition, s->end, s->at);
        if (s->at >= s->start) continue;
        ctl_note("%s/%" PRId32 "/%" PRId64 " is deleted; the start takes its place", s->topic, s->partition, s->at);
        s->at = s->start;
    }
}

int ctl_group_copy(const ctl *c) {
    const char *from_file = ctl_value(c, CTL_FROM_FILE), *to_file = ctl_value(c, CTL_TO_FILE);
    if (c->count + (from_file != NULL) + (to_file != NULL) != 2)
        ctl_die(CTL_USAGE, "give one of these: a second group, --to-file FILE, or --from-file FILE");
    const target source = from_file ? (target){.own = load(from_file)} : look_at(c->words[0], false);
    const ctl_spots offsets = in_topics(c, source.own, from_file ? from_file : c->words[0], true);
    if (to_file) {
        save(c, &offsets, to_file);
    } else {
        target t = target_of(c, c->words[c->count - 1], true);
        t.share |= t.is_new && source.share;
        fit(&t, &offsets);
        if (move(c, &t, &offsets)) ctl_note("copied %s to group %s", ctl_counted(offsets.count, "offset"), t.g.name);
    }
    free(offsets.spots);
    return CTL_OK;
}

/* ---- delete ------------------------------------------------------------------------------------------------------- */

int ctl_group_try_delete(const char *name) {
    for (int64_t began = 0;;) {
        int32_t node;
        const int error = ctl_coordinator_try(name, &node);
        if (error) return error;
        cnk_delete_groups_request q = {0};
        CTL_PUSH_STRING(q.groups_names, name);
        const cnk_delete_groups_response *a = CTL_ASK(delete_groups, node, &q);
        if (a->results.count != 1) ctl_die(CTL_FAILED, "the broker's response has no result for group %s", name);
        if (!ctl_again(a->results.items->error_code, &began)) return a->results.items->error_code;
    }
}

static bool delete_group(const char *name) {
    const int error = ctl_group_try_delete(name);
    if (error == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND) ctl_group_tell_missing(name);
    if (error)
        ctl_note(error == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP ? "group %s: %s; stop its members first" : "group %s: %s",
                 name, ctl_error(error, NULL));
    return !error;
}

int ctl_group_try_delete_offsets(const char *group, const ctl_spots *spots) {
    int32_t node;
    const int error = ctl_coordinator_try(group, &node);
    if (error) return error;
    cnk_offset_delete_request q = {.group_id = ctl_string(group)};
    CTL_PUSH_SPOTS(q.topics, name, spots, s, );
    const cnk_offset_delete_response *a = CTL_ASK(offset_delete, node, &q);
    CTL_EACH (t, a->topics)
        CTL_EACH (p, t->partitions) {
            ctl_spot *s = ctl_spots_get(spots, ctl_chars(t->name), p->partition_index);
            if (s) s->error = p->error_code;
        }
    return a->error_code;
}

/* Returns the first error. */
static int delete_offsets(const char *group, const ctl_spots *spots) {
    int error = ctl_group_try_delete_offsets(group, spots);
    for (int i = 0; i < spots->count && !error; i++) error = spots->spots[i].error;
    return error;
}

static bool forget_topic(const target *t, const ctl_spots *spots) {
    const char *group = t->g.name, *topic = spots->spots->topic;
    int64_t began = 0;
    int error;
    do {
        error = t->share ? ctl_queue_forget(group, topic) : delete_offsets(group, spots);
    } while (error && ctl_again(error, &began));
    const bool in_use =
        error == RD_KAFKA_RESP_ERR_GROUP_SUBSCRIBED_TO_TOPIC || error == RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP;
    if (error)
        ctl_note("group %s, topic %s: %s%s", group, topic, ctl_error(error, NULL),
                 in_use ? "; stop its members first" : "");
    else
        ctl_note("deleted the offsets of group %s in topic %s", group, topic);
    return !error;
}

static int forget_topics(const ctl *c) {
    int failed = 0;
    for (int i = 0; i < c->count; i++) {
        const target t = look_at(c->words[i], false);
        const ctl_spots all = in_topics(c, t.own, t.g.name, false);
        for (int first = 0, end = 0; first < all.count; first = end) {
            while (end < all.count && strcmp(all.spots[first].topic, all.spots[end].topic) == 0) end++;
            const ctl_spots topic = {all.spots + first, end - first};
            watch_offsets(c, t.g.name, topic.spots->topic);
            ctl_confirm(c, "Delete the offsets of group %s in topic %s%s", t.g.name, topic.spots->topic,
                        and_discard(letters_in(c, &t, &topic)));
            failed += !forget_topic(&t, &topic);
        }
    }
    return failed ? CTL_FAILED : CTL_OK;
}

/* A user sees no offsets in a topic that it may not describe. */
static const char *discarded_with(const ctl *c, const char *group) {
    target t = {.g = ctl_members_ask(group)};
    if (!t.g.share) return "";
    t.own = ctl_group_offsets(&t.g);
    return and_discard(t.own.count ? letters_in(c, &t, &t.own)
                                   : ctl_text("any waiting dead letters of group %s", group));
}

static bool find_share_group(const void *arg, void *result) {
    const ctl *c = arg;
    int *i = result;
    for (*i = 0; *i < c->count; ++*i)
        if (ctl_members_ask(c->words[*i]).share) return true;
    return false;
}

/* A child asks, so that a failure does not prevent the deletion. */
static void note_jobs(const ctl *c) {
    enum { TIMEOUT_S = 10 };
    const int *i = ctl_child_try(find_share_group, c, sizeof *i, TIMEOUT_S);
    if (i)
        ctl_note(
            "%s is a share group, whose jobs and options stay. With share.auto.offset.reset=earliest, its next worker "
            "runs finished jobs again. With latest, it skips the unfinished ones",
            c->words[*i]);
}

int ctl_group_delete(const ctl *c) {
    const char *discarded = "";
    int failed = 0;
    note_jobs(c);
    if (ctl_value(c, CTL_TOPIC)) return forget_topics(c);
    for (int i = 0; i < c->count && !ctl_value(c, CTL_YES); i++) {
        watch_offsets(c, c->words[i], NULL);
        const char *more = discarded_with(c, c->words[i]);
        if (*more) discarded = ctl_text("%s%s", discarded, more);
    }
    ctl_confirm(c, "Delete %s and %s committed offsets, also in any topics that you may not see%s",
                c->count == 1 ? ctl_text("group %s", c->words[0]) : ctl_text("these %d groups", c->count),
                c->count == 1 ? "its" : "their", discarded);
    for (int i = 0; i < c->count; i++) failed += !delete_group(c->words[i]);
    return failed ? CTL_FAILED : CTL_OK;
}
