/* A node's part of a survey: a tour of its shards, or an order to the duty of promotion.
 *
 *     question  u8 verb · u8 flags (1 one partition, 2 force, 4 no groups) · le32 partition · le64 offset · link · topics
 *     report    entries: u8 kind · le32 length · body
 *     ROW       link · topic · reason · outcome · 16 topic id · le32 partition · le32 error · u8 state ·
 *               le64 position, end, lag, backlog, unreported, records, bytes, lost, resent
 *     FACT      u8 kind · link · subject · text
 *     ERROR     le32 error · text
 *
 * A string is a text that ends with its NUL. Readers skip unknown kinds, and bytes behind the known ones.
 *
 * A status begins its tour once the looks at the sources have ended (sync_look.h).
 *
 * A skip or a reset first gets a row that calls it unconfirmed. Further tours look for its commit, and add the row with its outcome.
 * A partition's last row counts.
 *
 * Owner: shard 0, and each shard while the tour visits it. */
#include "links/link/report.h"

#include <stdio.h>

#include "links/link/commands.h"
#include "links/link/discover_options.h"
#include "links/link/frame.h"
#include "links/link/sync_look.h"
#include "platform/base/json_writer.h"
#include "platform/base/mem.h"
#include "replication/cluster/cluster.h"

enum { ONE_PARTITION = 1, FORCE = 2, OMITS_GROUPS = 4, SMALL_REPORT_BYTES = 64 << 10 };

#define LOOK_NS UINT64_C(10000000)
#define UNCONFIRMED                                                                                                    \
    "the command is not committed, and may still take effect. See 'chronik-ctl link status' before you repeat it"

typedef struct proposal {
    const cnk_shard *shard;
    uint64_t stream, worker_serial, index;
    char outcome[CNK_LINK_REASON_BYTES];
} proposal;

typedef struct collection {
    cnk_links *links;
    cnk_link_command command; /* borrows `question` */
    cnk_tour tour;
    cnk_link_order order;
    cnk_sync_look *looks[CNK_LINKS_MAX]; /* by link; each may be NULL */
    size_t looks_open;
    proposal *proposals; /* the commands whose entries are not committed yet */
    size_t proposal_count, proposal_capacity;
    chronik_timer *timer;
    uint64_t deadline_ns;
    cnk_writer report, body, json;
    void (*done)(void *arg, cnk_writer *report);
    void *arg;
    uint8_t question[];
} collection;

/* ---- formats -------------------------------------------------------------------------------------------------------- */

static void write_string(cnk_writer *w, const char *string) {
    cnk_write_text(w, (cnk_text){string, string ? strlen(string) + 1 : 0});
}

static const char *read_string(cnk_reader *r, const char *absent) {
    const cnk_text text = cnk_read_text(r);
    if (text.p && text.len > 0 && text.p[text.len - 1] == '\0') return text.p;
    if (text.p) r->error = CHRONIK_EPROTO;
    return absent;
}

void cnk_link_command_write(const cnk_link_command *command, cnk_writer *w) {
    cnk_write_u8(w, (uint8_t)command->verb);
    cnk_write_u8(w, (uint8_t)((command->one_partition ? ONE_PARTITION : 0) | (command->force ? FORCE : 0) |
                              (command->omits_groups ? OMITS_GROUPS : 0)));
    cnk_write_le32(w, (uint32_t)command->partition);
    cnk_write_le64(w, (uint64_t)command->offset);
    write_string(w, command->link);
    write_string(w, command->topics);
}

static int read_command(cnk_reader r, cnk_link_command *ret) {
    const uint8_t verb = cnk_read_u8(&r), flags = cnk_read_u8(&r);
    *ret = (cnk_link_command){.verb = (cnk_link_verb)verb,
                              .one_partition = flags & ONE_PARTITION,
                              .force = flags & FORCE,
                              .omits_groups = flags & OMITS_GROUPS};
    ret->partition = (int32_t)cnk_read_le32(&r);
    ret->offset = (int64_t)cnk_read_le64(&r);
    ret->link = read_string(&r, NULL);
    ret->topics = read_string(&r, NULL);
    if (verb == CNK_LINK_PROMOTE && !(ret->link && ret->topics)) return CHRONIK_EPROTO;
    return r.error || verb >= CNK_LINK_VERBS ? CHRONIK_EPROTO : 0;
}

static void end_entry(collection *c, uint8_t kind) {
    cnk_write_u8(&c->report, kind);
    cnk_write_text(&c->report, (cnk_text){(const char *)c->body.data, c->body.len});
    if (c->body.error || c->json.error) c->report.error = CHRONIK_ENOMEM;
    c->body.len = 0;
}

static void add_row(collection *c, const cnk_link_row *row) {
    const int64_t figures[] = {row->position, row->end, row->lag, row->backlog_bytes, row->unreported};
    cnk_writer *w = &c->body;
    write_string(w, row->link);
    write_string(w, row->topic);
    write_string(w, row->reason);
    write_string(w, row->outcome);
    cnk_write_bytes(w, &row->topic_id, sizeof row->topic_id);
    cnk_write_le32(w, (uint32_t)row->partition);
    cnk_write_le32(w, (uint32_t)row->error);
    cnk_write_u8(w, (uint8_t)row->state);
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) cnk_write_le64(w, (uint64_t)figures[i]);
    for (size_t i = 0; i < CNK_LINK_COUNTS; i++) cnk_write_le64(w, row->counts[i]);
    end_entry(c, CNK_LINK_ENTRY_ROW);
}

static void read_row(cnk_reader *r, cnk_link_row *row) {
    int64_t *const figures[] = {&row->position, &row->end, &row->lag, &row->backlog_bytes, &row->unreported};
    row->link = read_string(r, "");
    row->topic = read_string(r, "");
    row->reason = read_string(r, "");
    row->outcome = read_string(r, "");
    const void *id = cnk_read_bytes(r, sizeof row->topic_id);
    if (!r->error) memcpy(&row->topic_id, id, sizeof row->topic_id);
    row->partition = (int32_t)cnk_read_le32(r);
    row->error = (int)cnk_read_le32(r);
    const uint8_t state = cnk_read_u8(r);
    row->state = state < CNK_LINK_STATES ? (cnk_link_state)state : CNK_LINK_UNKNOWN;
    for (size_t i = 0; i < sizeof figures / sizeof *figures; i++) *figures[i] = (int64_t)cnk_read_le64(r);
    for (size_t i = 0; i < CNK_LINK_COUNTS; i++) row->counts[i] = cnk_read_le64(r);
}

static void add_fact(collection *c, cnk_link_fact_kind kind, const char *link, const char *subject, const char *text) {
    cnk_write_u8(&c->body, (uint8_t)kind);
    write_string(&c->body, link);
    write_string(&c->body, subject);
    write_string(&c->body, text);
    end_entry(c, CNK_LINK_ENTRY_FACT);
}

/* Adds the members in `json`, and empties it. */
static void add_json(collection *c, cnk_link_fact_kind kind, const char *link, const char *subject) {
    cnk_write_u8(&c->json, 0);
    add_fact(c, kind, link, subject, c->json.error ? "" : (const char *)c->json.data);
    c->json.len = 0;
}

bool cnk_link_report_next(cnk_reader *report, cnk_link_entry *entry) {
    *entry = (cnk_link_entry){.kind = cnk_read_u8(report)};
    const cnk_text body = cnk_read_text(report);
    if (report->error) return false;
    cnk_reader r = cnk_reader_of(body.p, body.len);
    if (entry->kind == CNK_LINK_ENTRY_ROW) {
        read_row(&r, &entry->row);
    } else if (entry->kind == CNK_LINK_ENTRY_FACT) {
        entry->fact.kind = (cnk_link_fact_kind)cnk_read_u8(&r);
        entry->fact.link = read_string(&r, "");
        entry->fact.subject = read_string(&r, "");
        entry->fact.text = read_string(&r, "");
    } else if (entry->kind == CNK_LINK_ENTRY_ERROR) {
        entry->row.error = (int)cnk_read_le32(&r);
        entry->row.outcome = read_string(&r, "");
    }
    return r.error == 0;
}

/* ---- the tour ------------------------------------------------------------------------------------------------------- */

bool cnk_link_command_covers(const cnk_link_command *c, const char *link, const char *topic, int32_t partition) {
    return (!c->link || strcmp(c->link, link) == 0) && (!c->one_partition || c->partition == partition) &&
           (!c->topics || cnk_link_matches(c->topics, topic));
}

static void add_worker(collection *c, const link_worker *w, int error, const char *outcome) {
    cnk_link_row row = cnk_link_worker_row(w);
    if (w->forwards && row.lag != 0) row.backlog_bytes = (int64_t)cnk_link_partition_backlog(w->worker.partition);
    row.error = error;
    row.outcome = outcome;
    add_row(c, &row);

    char text[CNK_LINK_REASON_BYTES];
    (void)cnk_link_partition_explain_backlog(w->worker.partition, w->topic, (uint64_t)row.backlog_bytes, text,
                                             sizeof text);
    if (text[0]) add_fact(c, CNK_LINK_FACT_WARNING, w->link_name, "", text);
}

/* A worker whose log has no room may append its entry later. Such a command stays unconfirmed. */
static void command_worker(collection *c, link_worker *w) {
    const cnk_partition *p = w->worker.partition;
    const uint64_t before = cnk_link_partition_last_index(p);
    proposal made = {.shard = w->worker.link->shard,
                     .stream = cnk_log_stream_id(cnk_link_partition_log(p)),
                     .worker_serial = w->serial};
    const int error = w->direction->command(&w->worker, &c->command, made.outcome);
    cnk_link_text_clean(made.outcome);
    if (error != 0 || !cnk_link_command_commits(&c->command)) {
        add_worker(c, w, error, made.outcome);
        return;
    }
    add_worker(c, w, CHRONIK_ETIMEDOUT, UNCONFIRMED);
    void *all = c->proposals;
    made.index = cnk_link_partition_last_index(p);
    if (made.index == before || cnk_array_reserve(&all, &c->proposal_capacity, c->proposal_count + 1, sizeof made))
        return;
    c->proposals = all;
    c->proposals[c->proposal_count++] = made;
}

static void visit_worker(collection *c, link_worker *w) {
    if (!cnk_link_command_covers(&c->command, w->link_name, w->topic, w->worker.number)) return;
    if (c->command.verb == CNK_LINK_STATUS)
        add_worker(c, w, 0, "");
    else if (w->direction)
        command_worker(c, w);
    else
        add_worker(c, w, CHRONIK_EINVAL, w->worker.reason);
}

static void add_warning(void *c, const link_local *local, const char *text) {
    add_fact(c, CNK_LINK_FACT_WARNING, local->link.name, "", text);
}

static bool describes(const collection *c, const link_local *local) {
    return c->command.verb == CNK_LINK_STATUS && (!c->command.link || strcmp(c->command.link, local->link.name) == 0);
}

static void describe_link(collection *c, const link_local *local, const cnk_sync_look *look) {
    const char *name = local->link.name;
    const char *topic = c->command.topics && !strpbrk(c->command.topics, "*!, ") ? c->command.topics : NULL;
    if (!describes(c, local)) return;
    cnk_link_settings_put(local, &c->json);
    if (topic) cnk_json_bool(&c->json, "follows_topic", cnk_link_matches(local->link.settings.follow, topic));
    char digest[9];
    snprintf(digest, sizeof digest, "%08x", (unsigned)cnk_link_settings_digest(local));
    add_json(c, CNK_LINK_FACT_NODE, name, digest);
    const char *obstacle = cnk_links_obstacle(c->links);
    if (obstacle) add_warning(c, local, obstacle);
    cnk_link_settings_warn(local, add_warning, c);
    if (topic && local->shared->duties[LINK_DISCOVERY].ops) cnk_discover_put_managed(&local->link, topic, &c->json);
    if (local->shared->duties[LINK_PROMOTION].ops) cnk_sync_look_put(look, &c->json);
    for (const link_duty *d = local->shared->duties; d < local->shared->duties + LINK_DUTIES; d++) {
        if (!d->ops) continue;
        if (d->ops->describe) d->ops->describe(&d->duty, &c->json);
        CNK_LIST_EACH (node, &d->notes) {
            const link_note *note = CNK_CONTAINER(node, link_note, node);
            add_fact(c, CNK_LINK_FACT_NOTE, name, note->subject, note->text);
        }
    }
    if (c->json.len > 0) add_json(c, CNK_LINK_FACT_MEMBERS, name, local->shared->duties[LINK_PROMOTION].duty.risks);
}

static void visit(cnk_tour *tour, cnk_shard *shard) {
    collection *c = CNK_CONTAINER(tour, collection, tour);
    for (size_t i = 0; i <= c->links->count; i++) {
        link_local *local = &c->links->shards[cnk_shard_index(shard)].locals[i];
        if (cnk_shard_index(shard) == 0 && local->shared) describe_link(c, local, c->looks[i]);
        CNK_LIST_EACH (node, &local->workers) visit_worker(c, CNK_CONTAINER(node, link_worker, node));
    }
}

static void finish(collection *c) {
    c->done(c->arg, &c->report);
    cnk_writer_free(&c->report);
    cnk_writer_free(&c->body);
    cnk_writer_free(&c->json);
    for (size_t i = 0; i < CNK_LINKS_MAX; i++) cnk_sync_look_free(c->looks[i]);
    cnk_free(c->proposals);
    cnk_free(c);
}

/* An entry is committed only if its leader has not resigned, so the worker must be the same. */
static void visit_proposals(cnk_tour *tour, cnk_shard *shard) {
    collection *c = CNK_CONTAINER(tour, collection, tour);
    for (size_t i = c->proposal_count; i-- > 0;) {
        const proposal *made = &c->proposals[i];
        if (made->shard != shard) continue;
        cnk_link_progress *led = cnk_link_partition_find(shard, made->stream);
        const link_worker *w = led ? cnk_link_worker_of(led) : NULL;
        if (w && w->serial == made->worker_serial) {
            if (cnk_log_commit_index(cnk_link_partition_log(w->worker.partition)) < made->index) continue;
            add_worker(c, w, 0, made->outcome);
        }
        c->proposals[i] = c->proposals[--c->proposal_count];
    }
}

static void tour_again(void *arg) {
    collection *c = arg;
    cnk_shard *home = c->links->shards[0].shard;
    const chronik_loop *loop = cnk_shard_loop(home);
    loop->ops->timer_free(loop->self, c->timer);
    c->tour.visit = visit_proposals;
    if (c->links->shards[0].stopped)
        finish(c);
    else
        cnk_shard_tour(home, &c->tour, 0, c->links->shard_count);
    cnk_shard_release(home);
}

static void on_toured(cnk_tour *tour) {
    collection *c = CNK_CONTAINER(tour, collection, tour);
    cnk_shard *home = c->links->shards[0].shard;
    const chronik_loop *loop = cnk_shard_loop(home);
    const uint64_t now_ns = cnk_shard_now_ns(home);
    if (c->proposal_count == 0 || now_ns >= c->deadline_ns ||
        loop->ops->timer_new(loop->self, tour_again, c, &c->timer) != 0) {
        finish(c);
        return;
    }
    cnk_shard_hold(home);
    loop->ops->timer_set(loop->self, c->timer, now_ns + LOOK_NS);
}

/* ---- looks at the sources ------------------------------------------------------------------------------------------- */

static void on_looked(void *arg) {
    collection *c = arg;
    cnk_shard *home = c->links->shards[0].shard;
    if (--c->looks_open > 0) return;

    if (c->links->shards[0].stopped)
        finish(c);
    else
        cnk_shard_tour(home, &c->tour, 0, c->links->shard_count);
    cnk_shard_release(home);
}

static void look_at_sources(collection *c) {
    cnk_shard_hold(c->links->shards[0].shard);
    c->looks_open = 1;

    for (size_t i = 0; i < c->links->count && !c->command.omits_groups; i++) {
        const link_local *local = &c->links->shards[0].locals[i];
        const link_duty *d = &local->shared->duties[LINK_PROMOTION];
        if (!d->ops || !describes(c, local)) continue;

        const int rc = cnk_sync_look_begin(&d->duty, on_looked, c, &c->looks[i]);
        if (rc < 0) c->report.error = rc;
        c->looks_open += rc == CNK_PENDING;
    }
    on_looked(c);
}

/* ---- promotion ------------------------------------------------------------------------------------------------------ */

static void on_promoted(cnk_link_order *order, int error, const char *text) {
    collection *c = CNK_CONTAINER(order, collection, order);
    if (error == 0) {
        add_json(c, CNK_LINK_FACT_MEMBERS, c->command.link, "");
    } else {
        cnk_write_le32(&c->body, (uint32_t)error);
        write_string(&c->body, text);
        end_entry(c, CNK_LINK_ENTRY_ERROR);
    }
    finish(c);
}

static void promote(collection *c) {
    cnk_links *links = c->links;
    const size_t i = cnk_link_index(links, c->command.link);
    link_local *local = i < links->count ? &links->shards[0].locals[i] : NULL;
    if (!local && c->command.force) local = cnk_link_orphan(links, c->command.link);

    link_duty *d = local ? &local->shared->duties[LINK_PROMOTION] : NULL;
    char text[CNK_LINK_REASON_BYTES];
    c->order = (cnk_link_order){
        .topics = c->command.topics, .force = c->command.force, .answer = &c->json, .done = on_promoted};
    if (!d) {
        snprintf(text, sizeof text,
                 "node %d lacks the option link.%s.bootstrap.servers. Restart it with that option or, if the source "
                 "is gone, promote the link's copies with --force",
                 (int)cnk_broker_settings(links->options.broker)->node_id, c->command.link);
        on_promoted(&c->order, CHRONIK_EINVAL, text);
    } else if (local->link.settings.forward[0]) {
        on_promoted(&c->order, CHRONIK_EINVAL, "the link forwards; only following topics are promoted");
    } else if (!d->ops) {
        on_promoted(&c->order, CHRONIK_ENOTCONTROLLER, "the metadata has a new leader; try again");
    } else {
        d->ops->promote(&d->duty, &c->order);
    }
}

/* ---- questions ------------------------------------------------------------------------------------------------------ */

int cnk_link_report_collect(cnk_links *links, cnk_reader question, void (*done)(void *arg, cnk_writer *report),
                            void *arg) {
    const size_t len = cnk_reader_left(&question);
    cnk_shard *home = links->shards[0].shard;
    if (links->shards[0].stopped) return CHRONIK_ESHUTDOWN;
    collection *c = cnk_malloc(sizeof *c + len);
    if (!c) return CHRONIK_ENOMEM;
    *c = (collection){.links = links, .tour = {.visit = visit, .done = on_toured}, .done = done, .arg = arg};
    c->deadline_ns = cnk_shard_now_ns(home) + CNK_LINK_COMMIT_MS * UINT64_C(1000000);
    if (len > 0) memcpy(c->question, cnk_read_bytes(&question, len), len);
    if (read_command(cnk_reader_of(c->question, len), &c->command) != 0) {
        cnk_free(c);
        return CHRONIK_EPROTO;
    }
    cnk_writer_growing(&c->report, CNK_LINK_REPORT_BYTES_MAX);
    cnk_writer_growing(&c->body, CNK_LINK_REPORT_BYTES_MAX);
    cnk_writer_growing(&c->json, CNK_LINK_REPORT_BYTES_MAX);
    if (c->command.verb == CNK_LINK_PROMOTE)
        promote(c);
    else
        look_at_sources(c);
    return 0;
}

typedef struct served {
    cnk_broker *broker;
    cnk_asked asked;
} served;

/* A large report must not delay the heartbeats. */
static void send_report(void *arg, cnk_writer *report) {
    served *s = arg;
    s->asked.data = report->len > SMALL_REPORT_BYTES;
    cnk_cluster_answer(cnk_broker_cluster(s->broker), &s->asked, 0, report);
    cnk_free(s);
}

int cnk_link_report_serve(void *links, const cnk_asked *asked, cnk_reader question) {
    served *s = cnk_malloc(sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    *s = (served){((cnk_links *)links)->options.broker, *asked};
    const int rc = cnk_link_report_collect(links, question, send_report, s);
    if (rc != 0) cnk_free(s);
    return rc;
}
