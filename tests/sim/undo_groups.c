/* The groups of sim_undo. Each commits rising offsets for partition 0, and the model knows the topic of each. Checked:
 *  - a group is never told an offset of another topic of the name, or of a deleted one;
 *  - it keeps its last offset of each topic through deletions and restores, also if it has committed on another since;
 *  - the groups that have done so are listed, so that their readers are restarted. */
#include "broker/request/group_list.h"
#include "sim/undo.h"

enum { COMMITS_MAX = 2000, EVERY_STEPS = 60, DEADLINE_MS = 500 };
enum {                          /* behind the writers' groups */
       FOLLOWER = UNDO_WRITERS, /* commits on any topic */
       LOYAL,                   /* stays with one topic until its purge */
       OLD,                     /* likewise, with an expiry of its own, for which Kafka's record has no topic id */
       GROUPS
};

typedef struct request {
    cnk_context context;
    cnk_group_call op;
    cnk_coord_topic topic;
    cnk_coord_offset offset;
} request;

typedef struct group {
    const undo_topic *topic_of[COMMITS_MAX]; /* by offset */
    int sent, acked;                         /* the last offset; 0: none */
    int acked_in[UNDO_TOPICS_MAX];           /* the same for each topic */
    undo_call call;
    request commit;
} group;

static struct groups {
    group at[GROUPS];
    undo_call call; /* of the reader */
    request fetch;
    int group, acked_in[UNDO_TOPICS_MAX]; /* when it asked */
    uint64_t changes;
} x;

static const char *const names[GROUPS] = {"first", "second", "follower", "loyal", "old"};

UNDO_OPERATION(group, cnk_group_call, cnk_broker_group)

void undo_groups_begin(void) { memset(&x, 0, sizeof x); }
const char *undo_groups_name(int writer) { return names[writer]; }

static void prepare(request *r, const node *n, int kind, int number) {
    *r = (request){.context = {.anywhere = CNK_ANYWHERE_HOST,
                               .deadline_ns = cnk_shard_now_ns(shard_of(n)) + DEADLINE_MS * SIM_MILLISECOND},
                   .op = {.context = &r->context, .partition = -1},
                   .topic = {.name = cnk_text_of(UNDO_TOPIC), .offsets = &r->offset, .offset_count = 1},
                   .offset = {.offset = -1, .timestamp_ms = -1, .metadata = {"", 0}}};
    r->op.call = cluster_group_request(kind, names[number], &r->topic);
}

static int end_request(request *r) {
    cnk_broker_group_end(&r->op);
    return r->op.call.head.error ? r->op.call.head.error : r->offset.error;
}

/* ---- commits ---- */

static bool prepare_commit(const node *n, int number) {
    group *g = &x.at[number];
    const cnk_meta_topic *meta = cnk_meta_topic_by_name(shard_of(n)->image, UNDO_TOPIC, strlen(UNDO_TOPIC));
    const undo_topic *topic = meta ? undo_topic_by_id(&meta->id) : NULL, *last = g->topic_of[g->sent];
    if (topic == NULL || g->sent + 1 == COMMITS_MAX) return false;
    if (number >= LOYAL && last && last != topic && last->state != PURGED) return false;
    prepare(&g->commit, n, CNK_GROUP_OFFSET_COMMIT, number);
    g->commit.topic.id = topic->id;
    g->commit.offset.offset = ++g->sent;
    g->topic_of[g->sent] = topic;
    if (number == OLD) g->commit.op.call.retention_ms = 1000 * UNDO_HOUR_MS;
    return true;
}

static void acknowledge(group *g) {
    g->acked = g->sent;
    if (g->sent > 0) g->acked_in[g->topic_of[g->sent] - undo.topics] = g->sent;
}

bool undo_groups_commit_in(undo_call *call, node *n, int writer, const cnk_claim *claim) {
    cnk_group_call *op = &x.at[writer].commit.op;
    if (!prepare_commit(n, writer)) return false;
    op->claim = *claim;
    op->call.transactional = true;
    op->call.producer_id = claim->producer_id;
    op->call.producer_epoch = claim->producer_epoch;
    undo_begin(call, n, start_group, op);
    return true;
}

int undo_groups_commit_error(int writer) { return end_request(&x.at[writer].commit); }
void undo_groups_committed(int writer) { acknowledge(&x.at[writer]); }

static void commit(sim *t, int number) {
    group *g = &x.at[number];
    if (undo_take_answer(&g->call) && end_request(&g->commit) == 0 && g->call.heard) acknowledge(g);
    if (g->call.state != CALL_IDLE || undo.ending || !chance(t, 1, EVERY_STEPS)) return;
    node *n = undo_any_node(t);
    if (n && prepare_commit(n, number)) undo_begin(&g->call, n, start_group, &g->commit.op);
}

/* ---- reading ---- */

static void fetch(node *n, int number) {
    x.group = number;
    memcpy(x.acked_in, x.at[number].acked_in, sizeof x.acked_in);
    x.changes = undo.changes;
    if (n->shards > 1 && n->broker->nodes == NULL && !undo_topics_idle()) x.changes--; /* not all shards may know yet */
    prepare(&x.fetch, n, CNK_GROUP_OFFSET_FETCH, number);
    x.fetch.op.call.stable = true;
    undo_begin(&x.call, n, start_group, &x.fetch.op);
}

static bool has_stayed(const group *g, int from, const undo_topic *topic) {
    for (int i = from; i <= g->sent; i++)
        if (g->topic_of[i] != topic) return false;
    return true;
}

/* Returns false if the answer has no offset to judge. A node may not know a new topic yet, but it must know a restore. */
static bool judge(sim *t) {
    if (end_request(&x.fetch) != 0 || !x.call.heard) return false;
    const group *g = &x.at[x.group];
    const int64_t offset = x.fetch.offset.offset;
    const undo_topic *answered = undo_topic_by_id(&x.fetch.topic.id), *visible = undo_topic_visible();
    const undo_topic *owner = offset > 0 && offset <= g->sent ? g->topic_of[offset] : NULL;
    const int acked = visible ? x.acked_in[visible - undo.topics] : 0;
    const bool settled = x.changes == undo.changes;
    if (offset >= 0 && owner != answered && (answered || (t->calm && settled && owner->state == HIDDEN)))
        violation(t, "group %s is told offset %lld of another topic", names[x.group], (long long)offset);
    if (settled && visible && (answered == visible || (answered == NULL && visible->restored > 0)) && acked > 0 &&
        offset < acked)
        violation(t, "group %s is told offset %lld, though it has committed %d", names[x.group], (long long)offset,
                  acked);
    undo_totals.offsets++;
    return true;
}

void undo_groups_step(sim *t) {
    for (int i = FOLLOWER; i < GROUPS; i++) commit(t, i);
    if (undo_take_answer(&x.call)) (void)judge(t);
    node *n = x.call.state == CALL_IDLE && !undo.ending && chance(t, 1, 5) ? undo_any_node(t) : NULL;
    if (n) fetch(n, (int)below(t, GROUPS));
}

bool undo_groups_idle(void) {
    for (int i = FOLLOWER; i < GROUPS; i++)
        if (x.at[i].call.state != CALL_IDLE) return false;
    return x.call.state == CALL_IDLE;
}

/* ---- the end ---- */

static cnk_arena list_arena;

static void on_list(cnk_group_list *list) { undo_answer(list->arg); }

static int start_list(cnk_shard *shard, undo_call *call) {
    const int rc = cnk_request_group_list(shard, &x.fetch.context, &list_arena, call->op);
    return rc != 0 ? rc : CNK_PENDING;
}

/* Returns a bit for each listed group, or -1 if a coordinator has not answered. */
static int list_to_restart(sim *t, const undo_topic *topic) {
    static cnk_group_list list;
    static undo_call call;
    node *n = &t->nodes[any_node(t)];
    int listed = 0;
    prepare(&x.fetch, n, CNK_GROUP_LIST, 0);
    x.fetch.topic = (cnk_coord_topic){.name = cnk_text_of(UNDO_TOPIC), .id = topic->id};
    list = (cnk_group_list){.done = on_list, .arg = &call, .chosen_by = &x.fetch.topic};
    cnk_arena_init(&list_arena, 4096, 0);
    undo_begin(&call, n, start_list, &list);
    if (!undo_await(t, &call, "a list of groups")) return -1;
    for (const cnk_group_call *op = list.calls; op < list.calls + list.count; op++) {
        if (op->call.head.error != 0) listed = -1;
        for (size_t i = 0; i < op->call.ret_group_count * GROUPS; i++)
            if (cnk_text_equal(op->call.ret_groups[i / GROUPS].id, cnk_text_of(names[i % GROUPS])))
                listed |= 1 << i % GROUPS;
    }
    cnk_request_group_list_end(&list);
    cnk_arena_free(&list_arena);
    return listed;
}

void undo_groups_check(sim *t) {
    const undo_topic *visible = undo_topic_visible();
    const uint64_t since = t->step;
    int listed = -1;
    for (int i = 0; i < GROUPS && undo_wait(t, since, "a group's offset");) {
        fetch(&t->nodes[any_node(t)], i);
        i += undo_await(t, &x.call, "a group's offset") && judge(t);
    }
    while (visible && listed < 0 && undo_wait(t, since, "a list of groups")) listed = list_to_restart(t, visible);
    for (int i = 0; listed >= 0 && i < GROUPS; i++) {
        const group *g = &x.at[i];
        const undo_topic *last = g->topic_of[g->acked];
        if (last && last->state != PURGED && has_stayed(g, g->acked, last) && last != visible && !(listed >> i & 1))
            violation(t, "group %s is not listed, though it has committed on another topic", names[i]);
    }
}
