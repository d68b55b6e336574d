/* The administrator of sim_undo, and the model of the topics. It makes, deletes, restores and purges, one call at a time.
 * Only a purge may race a restore, or come after it. Checked:
 *  - a topic goes for good only if a purge of it was asked for while it was deleted;
 *  - a topic comes back only if its restore was asked for, and not for a stranger;
 *  - of a purge and a restore that race, one fails. */
#include "broker/admin/op_deleted.h"
#include "broker/shard/rights.h"
#include "sim/undo.h"

enum { TIMEOUT_MS = 500, PAUSE_STEPS_MAX = 400, DOUBT_STEPS = 5000, FAULTY_SETUP_STEPS = 10000 };

typedef struct change {
    undo_call call;
    const int *error;
    int *count; /* of the model: taken back if the change is refused. NULL: none */
} change;

static struct administrator {
    change main, purge;
    uint64_t next_step;
    uint64_t doubt_until; /* a change without an answer may still be carried out */
    int successes;        /* of the changes that began together */
    cnk_context context;
    cnk_asker stranger;
    cnk_create_topics create;
    cnk_create_topic created;
    cnk_delete_topics drop;
    cnk_delete_topic dropped;
    cnk_restore_topic restore;
    cnk_purge_topics purges;
    cnk_purge_topic purged;
} a;

UNDO_OPERATION(create, cnk_create_topics, cnk_broker_create_topics)
UNDO_OPERATION(delete, cnk_delete_topics, cnk_broker_delete_topics)
UNDO_OPERATION(restore, cnk_restore_topic, cnk_broker_restore_topic)
UNDO_OPERATION(purge, cnk_purge_topics, cnk_broker_purge_topics)

/* ---- the model ---- */

static int number(const undo_topic *topic) { return (int)(topic - undo.topics); }

undo_topic *undo_topic_by_id(const cnk_uuid *id) {
    for (undo_topic *x = undo.topics; x < undo.topics + undo.count; x++)
        if (cnk_uuid_equal(&x->id, id)) return x;
    return NULL;
}

undo_topic *undo_topic_by_stream(uint64_t stream) {
    for (int i = 0; i < undo.count * PARTITIONS; i++)
        if (undo.topics[i / PARTITIONS].streams[i % PARTITIONS] == stream) return &undo.topics[i / PARTITIONS];
    return NULL;
}

undo_topic *undo_topic_visible(void) {
    for (undo_topic *x = undo.topics; x < undo.topics + undo.count; x++)
        if (x->state == VISIBLE) return x;
    return NULL;
}

static void learn(const cnk_meta_topic *meta) {
    if (!meta->online || strcmp(meta->name, UNDO_TOPIC) != 0 || undo_topic_by_id(&meta->id)) return;
    if (undo.count == UNDO_TOPICS_MAX) abort();
    undo_topic *x = &undo.topics[undo.count++];
    *x = (undo_topic){.id = meta->id};
    for (int p = 0; p < PARTITIONS; p++) x->streams[p] = meta->partitions[p].stream;
    undo.changes++;
}

static void follow(sim *t, undo_topic *x, const cnk_meta_topic *meta) {
    static const char *const names[] = {"visible", "deleted", "purged"};
    const unsigned state = meta == NULL ? PURGED : meta->deleted ? HIDDEN : VISIBLE;
    if (state == x->state) return;
    trace(t, "topic %d is %s", number(x), names[state]);
    if (x->state == PURGED || (state == PURGED && x->purges == 0) || (state == VISIBLE && ++x->restored > x->restores))
        violation(t, "topic %d was %s and is %s, though nobody has asked for that", number(x), names[x->state],
                  names[state]);
    x->state = state;
    undo.changes++;
    ++*(state == PURGED ? &undo_totals.purged : state == HIDDEN ? &undo_totals.deleted : &undo_totals.restored);
}

void undo_topics_look(sim *t) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++) {
        const cnk_meta_image *image = alive(n) && n->ready ? n->broker->shards[0].image : NULL;
        if (image == NULL || image->version < undo.version) continue;
        undo.version = image->version;
        for (size_t i = 0; i < image->held_count; i++) learn(image->by_id[i]);
        for (undo_topic *x = undo.topics; x < undo.topics + undo.count; x++)
            follow(t, x, cnk_meta_topic_any_by_id(image, &x->id));
    }
}

/* On all shards of all nodes that serve. */
static bool is_everywhere(const sim *t, const undo_topic *x, bool deleted) {
    for (const node *n = t->nodes; n < t->nodes + t->count; n++)
        for (unsigned i = 0; alive(n) && n->ready && i < n->shards; i++) {
            const cnk_meta_topic *meta = cnk_meta_topic_any_by_id(n->broker->shards[i].image, &x->id);
            if (meta == NULL || (meta->deleted != NULL) != deleted) return false;
        }
    return true;
}

bool undo_topic_hidden_everywhere(const sim *t, const undo_topic *x) {
    return x->state == HIDDEN && is_everywhere(t, x, true);
}

/* ---- changes ---- */

static void expect(change *c, const int *error, int *count) {
    c->error = error;
    c->count = count;
    if (count) ++*count;
}

static void create(node *n, const char *name) {
    static const char *const texts[] = {"undo.ms", "21600000" /* six hours */, "retention.ms", "10800000" /* three */};
    static cnk_topic_setting settings[2];
    const bool internal = name[0] == '_';
    for (size_t i = 0; i < 2; i++)
        settings[i] = (cnk_topic_setting){cnk_text_of(texts[2 * i]), cnk_text_of(texts[2 * i + 1])};
    a.created = (cnk_create_topic){.name = cnk_text_of(name),
                                   .partitions = internal ? -1 : PARTITIONS,
                                   .replication = -1,
                                   .settings = settings,
                                   .setting_count = internal ? 0 : 2};
    a.create =
        (cnk_create_topics){.timeout_ms = TIMEOUT_MS, .automatic = internal, .topics = &a.created, .topic_count = 1};
    expect(&a.main, &a.created.error, NULL);
    undo_begin(&a.main.call, n, start_create, &a.create);
}

static void delete_topic(sim *t, node *n, undo_topic *x, bool for_good) {
    trace(t, "node %d is to delete topic %d%s", n->index + 1, number(x), for_good ? " for good" : "");
    a.dropped = (cnk_delete_topic){.topic_id = x->id};
    a.drop = (cnk_delete_topics){.timeout_ms = TIMEOUT_MS, .topics = &a.dropped, .topic_count = 1, .purge = for_good};
    expect(&a.main, &a.dropped.error, for_good ? &x->purges : NULL);
    undo_begin(&a.main.call, n, start_delete, &a.drop);
}

static cnk_restore_topic restore_of(const undo_topic *x, bool replace) {
    return (cnk_restore_topic){
        .timeout_ms = TIMEOUT_MS, .name = cnk_text_of(UNDO_TOPIC), .topic_id = x->id, .replace = replace};
}

static void restore(sim *t, node *n, undo_topic *x, bool replace) {
    static const cnk_topic_setting for_ever = {{"retention.ms", 12}, {"-1", 2}};
    trace(t, "node %d is to restore topic %d", n->index + 1, number(x));
    a.restore = restore_of(x, replace);
    a.restore.settings = &for_ever;
    a.restore.setting_count = undo.ending;
    expect(&a.main, &a.restore.error, &x->restores);
    undo_begin(&a.main.call, n, start_restore, &a.restore);
}

static void purge(sim *t, node *n, undo_topic *x) {
    trace(t, "node %d is to purge topic %d", n->index + 1, number(x));
    a.purged = (cnk_purge_topic){.topic_id = x->id};
    a.purges = (cnk_purge_topics){.timeout_ms = TIMEOUT_MS, .topics = &a.purged, .topic_count = 1};
    expect(&a.purge, &a.purged.error, x->state == HIDDEN || t->step < a.doubt_until ? &x->purges : NULL);
    undo_begin(&a.purge.call, n, start_purge, &a.purges);
}

static void take_answer(sim *t, change *c) {
    if (!undo_take_answer(&c->call)) return;
    const int error = c->call.heard ? *c->error : CHRONIK_ECLOSED;
    const bool refused =
        error == CHRONIK_EUNKNOWNTOPIC || error == CHRONIK_EUNKNOWNTOPICID || error == CHRONIK_ETOPICEXISTS;
    trace(t, "node %d answers the administrator: %s", c->call.at->index + 1, chronik_error_name(error));
    if (refused && c->count) --*c->count;
    if (error != 0 && !refused) a.doubt_until = t->step + DOUBT_STEPS;
    if (error == 0 && ++a.successes > 1 && t->step >= a.doubt_until)
        violation(t, "a purge and a restore of one deletion have both succeeded");
    a.next_step = t->step + below(t, chance(t, 1, 3) ? 10 : PAUSE_STEPS_MAX);
}

bool undo_topics_idle(void) { return a.main.call.state == CALL_IDLE && a.purge.call.state == CALL_IDLE; }

static undo_topic *any_hidden(sim *t) {
    undo_topic *chosen = NULL;
    uint32_t count = 0;
    for (undo_topic *x = undo.topics; x < undo.topics + undo.count; x++)
        if (x->state == HIDDEN && chance(t, 1, ++count)) chosen = x;
    return chosen;
}

static void change_something(sim *t, node *n) {
    undo_topic *visible = undo_topic_visible(), *hidden = any_hidden(t);
    const uint64_t what = below(t, 20);
    if (hidden && what < 2) {
        node *other = what ? undo_any_node(t) : NULL;
        if (other) restore(t, other, hidden, true);
        if (alive(n)) purge(t, n, hidden);
    } else if (hidden && what < (visible ? 8 : 12)) {
        restore(t, n, hidden, what > 2);
    } else if (visible == NULL) {
        if (undo.count < UNDO_TOPICS_MAX / 2) create(n, UNDO_TOPIC);
    } else if (what == 18) {
        purge(t, n, visible);
    } else {
        delete_topic(t, n, visible, what == 19);
    }
}

void undo_topics_step(sim *t) {
    undo_topics_look(t);
    take_answer(t, &a.main);
    take_answer(t, &a.purge);
    node *n = undo_topics_idle() && !undo.ending && t->step >= a.next_step ? undo_any_node(t) : NULL;
    if (n == NULL) return;
    a.successes = 0;
    change_something(t, n);
}

/* ---- without faults ---- */

/* Runs a step, and returns a node if the next change may begin there. */
static node *node_for_change(sim *t, uint64_t since, const char *what) {
    if (!undo_wait(t, since, what) || !undo_topics_idle()) return NULL;
    a.successes = 0;
    return undo_any_node(t);
}

/* Faults may prevent every election: while another voter is lost, a node with a torn log votes only after a minute without
 * a restart. So they pause if this takes long. */
void undo_topics_begin(sim *t) {
    static const char *const names[] = {CNK_COORD_GROUPS_TOPIC, CNK_COORD_TXN_TOPIC, UNDO_WITNESS, UNDO_TOPIC};
    const uint64_t since = t->step;
    a = (struct administrator){0};
    for (size_t made = 0; made < sizeof names / sizeof *names && !t->failed;) {
        if (t->step == since + FAULTY_SETUP_STEPS) cluster_calm(t);
        node *n = node_for_change(t, since, "making the topics");
        if (n && cnk_meta_topic_by_name(shard_of(n)->image, names[made], strlen(names[made])))
            made++;
        else if (n)
            create(n, names[made]);
    }
    t->calm = undo.faultless;
    a.next_step = t->step + below(t, PAUSE_STEPS_MAX);
}

void undo_topics_delete(sim *t) {
    const uint64_t since = t->step;
    for (undo_topic *x; !t->failed && (x = undo_topic_visible()) != NULL;) {
        while (!t->failed && !undo_topic_hidden_everywhere(t, x)) {
            node *n = node_for_change(t, since, "a deletion");
            if (n && x->state == VISIBLE) delete_topic(t, n, x, false);
        }
    }
}

void undo_topics_restore(sim *t, undo_topic *x) {
    for (const uint64_t since = t->step; !t->failed && !(is_everywhere(t, x, false) && undo_topics_idle());) {
        node *n = node_for_change(t, since, "a restore");
        if (n && x->state == HIDDEN) restore(t, n, x, true);
    }
}

/* No ACL names a topic, so the stranger may do all with topics. The one ACL of the cluster is for somebody else. */
UNDO_OPERATION(acls, cnk_alter_acls, cnk_broker_alter_acls)

void undo_topics_restore_as_stranger(sim *t, const undo_topic *x) {
    static const cnk_authorizer authorizer = {.enforced = true, .open = true, .super_users = ""};
    static undo_call call;
    static cnk_alter_acls acls;
    static cnk_acl acl;
    node *n = &t->nodes[any_node(t)];
    acl = (cnk_acl){CNK_RESOURCE_CLUSTER,          CNK_PATTERN_LITERAL,       CNK_RIGHT_ALL,   CNK_PERMISSION_ALLOW,
                    cnk_text_of(CNK_CLUSTER_NAME), cnk_text_of("User:admin"), cnk_text_of("*")};
    acls = (cnk_alter_acls){.timeout_ms = UNDO_PATIENCE_STEPS, .acls = &acl, .count = 1};
    undo_begin(&call, n, start_acls, &acls);
    if (!undo_await(t, &call, "an ACL") || acls.error != 0) return;
    a.context = (cnk_context){.principal = cnk_text_of("User:stranger"), .asker = &a.stranger};
    cnk_shard_asker_init(&a.stranger, &authorizer, shard_of(n), a.context.principal, cnk_text_of("here"));
    a.restore = restore_of(x, false);
    a.restore.context = &a.context;
    undo_begin(&call, n, start_restore, &a.restore);
    if (undo_await(t, &call, "a stranger's restore") && a.restore.error != CHRONIK_ETOPICAUTH)
        violation(t, "a stranger's restore ends with %s", chronik_error_name(a.restore.error));
}
