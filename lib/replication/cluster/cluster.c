/* What this node has to say to the others, and what it hears. link.c has the connections. */
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/cluster/internal.h"
#include "replication/meta/features.h"

enum { EXCUSED_MS_MAX = 8000 };

static void tick(cnk_cluster *c);
static void on_timer(void *arg);
static void run_lost(chronik_post *post);

int cnk_cluster_new(const cnk_cluster_options *options, cnk_cluster **ret) {
    cnk_cluster *c = cnk_calloc(1, sizeof *c);
    if (c == NULL) return CHRONIK_ENOMEM;
    const chronik_loop *loop = options->loop;
    c->options = *options;
    c->level = CNK_META_BASE_LEVEL;
    c->condition.level = CNK_META_CLUSTER_LEVEL;
    c->condition.has_store = options->has_store;
    c->condition.starting = options->starting;
    c->condition.doubts = options->doubts;
    options->io->entropy(options->io->entropy_self, &c->incarnation, sizeof c->incarnation);
    c->incarnation = options->first ? options->first->incarnation : c->incarnation | 1;
    if (options->range.shards == 0) c->options.range.shards = 1;
    c->next_call = (uint32_t)(c->incarnation >> 32); /* answers to the process before may still come */
    c->synced_at_start = options->hooks.synced(options->hooks.arg);
    c->lost_post.run = run_lost;
    cnk_list_init(&c->blocked);
    for (size_t i = 0; i < options->nodes.count; i++) (void)cnk_cluster_node_set(c, &options->nodes.voter[i]);
    if (loop->ops->timer_new(loop->self, on_timer, c, &c->timer) != 0) {
        cnk_free(c);
        return CHRONIK_ENOMEM;
    }
    tick(c);
    cnk_probe_rest(c);
    *ret = c;
    return 0;
}

void cnk_cluster_stop(cnk_cluster *c) {
    const chronik_loop *loop = c->options.loop;
    c->stopping = true;
    if (c->timer) loop->ops->timer_free(loop->self, c->timer);
    c->timer = NULL;
    cnk_probe_rest(c);
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;) {
        cnk_peer_calls_end(p);
        cnk_calls_caller_end(&p->caller);
        cnk_calls_server_end(&p->server);
        for (int l = 0; l < CNK_PEER_LINK_CLASSES && p->of; l++) /* the stop waits for handshakes */
            if (p->dialled[l] && p->dialled[l] != p->out[l]) cnk_peer_link_end(p->dialled[l]);
    }
}

void cnk_cluster_free(cnk_cluster *c) {
    if (c == NULL) return;
    cnk_cluster_stop(c);
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;)
        for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++) cnk_peer_drop(p, (cnk_peer_link_class)l);
    for (size_t i = 0; i < c->peer_count; i++)
        for (cnk_peer *pair; (pair = c->peers[i].pairs) != NULL;) {
            c->peers[i].pairs = pair->next;
            cnk_free(pair);
        }
    cnk_free(c->entries);
    cnk_free(c->rows);
    cnk_free(c);
}

static uint64_t now_ns(const cnk_cluster *c) { return c->options.loop->ops->now_ns(c->options.loop->self); }
static int64_t wall_ms(const cnk_cluster *c) { return c->options.loop->ops->wall_ms(c->options.loop->self); }

/* ---- which nodes there are ------------------------------------------------------------------------------------------ */

void cnk_peer_init(cnk_peer *p, cnk_cluster *c) {
    p->cluster = c;
    for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++) cnk_list_init(&p->messages[l]);
    for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++) cnk_list_init(&p->notes[l]);
    cnk_list_init(&p->calls);
    cnk_calls_caller_init(&p->caller);
    cnk_calls_server_init(&p->server, &c->calls_hooks);
}

void cnk_peer_links_end(cnk_peer *p) {
    for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++) {
        if (p->out[l]) cnk_peer_link_end(p->out[l]);
        if (p->in[l]) cnk_peer_link_end(p->in[l]);
    }
}

bool cnk_cluster_has(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && !cnk_uuid_is_zero(&p->who.directory);
}

int cnk_cluster_node_set(cnk_cluster *c, const cnk_voter *who) {
    cnk_peer *p = cnk_cluster_peer(c, who->node);
    const bool leaves = cnk_uuid_is_zero(&who->directory);
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++) /* it waits no more, so no later command may let it in again */
        if (cnk_uuid_equal(&c->strangers[i].who.who.directory, &who->directory)) c->strangers[i].heard_ns = 0;
    if (leaves && p == NULL) return 0;
    if (who->node == c->options.self.node || (p && cnk_uuid_equal(&p->who.directory, &who->directory))) return 0;
    for (size_t i = 0; i < c->peer_count && p == NULL; i++) /* the place of one that is gone */
        if (cnk_uuid_is_zero(&c->peers[i].who.directory)) p = &c->peers[i];
    if (p == NULL && c->peer_count == CNK_CLUSTER_NODES_MAX - 1) return CHRONIK_ETOOLARGE;
    const uint64_t before = p && !cnk_uuid_is_zero(&p->who.directory) ? p->member : 0;
    if (p) {
        cnk_peer_links_end(p); /* of a disk that is not its any more */
        for (int l = 0; l < CNK_PEER_LINK_CLASSES && leaves;
             l++) /* ungreeted ones too: the place may go to another node */
            if (p->dialled[l]) cnk_peer_link_end(p->dialled[l]);
        p->condition = (cnk_condition){0};
        p->guards = (cnk_guards){0};
        p->claim = (cnk_peer_claim){.choice = CNK_CHANNEL_CLEAR};
        p->missed = 0;
        p->gone = false;
        p->incarnation = p->synced = p->synced_once = p->vouched = p->vouched_once = 0;
    } else {
        p = &c->peers[c->peer_count++];
        cnk_peer_init(p, c);
    }
    p->who = *who;
    c->places[(uint8_t)who->node] = (uint8_t)(p - c->peers);
    p->member = cnk_replica_member(who);
    cnk_pairs_update(p);
    cnk_cluster_changed(c);
    if (before) c->options.hooks.gone(c->options.hooks.arg, before); /* nobody will hear its silence */
    return 0;
}

void cnk_cluster_stranger_heard(cnk_cluster *c, const cnk_stranger *who) {
    size_t at = 0, oldest = 0;
    while (at < CNK_CLUSTER_NODES_MAX && c->strangers[at].who.who.node != who->who.node) at++;
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++)
        if (c->strangers[i].heard_ns < c->strangers[oldest].heard_ns) oldest = i;
    if (at == CNK_CLUSTER_NODES_MAX) at = oldest;
    cnk_stranger last;
    const bool again =
        cnk_cluster_stranger_at(c, at, &last) && cnk_uuid_equal(&last.who.directory, &who->who.directory);
    c->strangers[at].who = *who;
    c->strangers[at].who.since_ns = again ? last.since_ns : now_ns(c);
    c->strangers[at].heard_ns = now_ns(c);
}

bool cnk_cluster_stranger_at(const cnk_cluster *c, size_t i, cnk_stranger *ret) {
    if (c->strangers[i].heard_ns == 0) return false;
    *ret = c->strangers[i].who;
    return now_ns(c) - c->strangers[i].heard_ns < CNK_CLUSTER_STRANGER_MS * UINT64_C(1000000);
}

bool cnk_cluster_stranger(const cnk_cluster *c, int32_t node, cnk_stranger *ret) {
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++)
        if (cnk_cluster_stranger_at(c, i, ret) && ret->who.node == node) return true;
    return false;
}

uint64_t cnk_cluster_stranger_heard_ns(const cnk_cluster *c, int32_t node) {
    for (size_t i = 0; i < CNK_CLUSTER_NODES_MAX; i++)
        if (c->strangers[i].who.who.node == node) return c->strangers[i].heard_ns;
    return 0;
}

/* ---- is a node there? --------------------------------------------------------------------------------------------- */

bool cnk_cluster_up(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p ? p->up : node == c->options.self.node;
}

size_t cnk_cluster_others(const cnk_cluster *c, int32_t ret_nodes[CNK_CLUSTER_NODES_MAX]) {
    size_t count = 0;
    for (size_t i = 0; i < c->peer_count; i++)
        if (!cnk_uuid_is_zero(&c->peers[i].who.directory)) ret_nodes[count++] = c->peers[i].who.node;
    return count;
}

bool cnk_cluster_answers(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && p->welcomed_ns != 0 && now_ns(c) - p->welcomed_ns < CNK_CLUSTER_STRANGER_MS * UINT64_C(1000000) &&
           !cnk_cluster_is_dismissed(c, &p->who);
}

bool cnk_cluster_ended(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p && p->gone;
}

/* A node that has ended stays listed as long as a silent one. librdkafka asks for a group's new coordinator only while it still dials
 * the old one. If that leaves Metadata first, send_offsets_to_transaction hangs. */
bool cnk_cluster_listed(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    const uint64_t listed_ns = UINT64_C(1000000) * CNK_CLUSTER_BEAT_MS * CNK_CLUSTER_LISTED_BEATS;
    if (p && p->gone) return p->heard_ns != 0 && cnk_cluster_run_ns(c) - p->heard_ns < listed_ns;
    return cnk_cluster_up(c, node) || (p && p->missed < CNK_CLUSTER_LISTED_BEATS);
}

/* A node's usual pause is no sign of its end. It is excused as far as this node pauses itself, and so would lead no better. */
static uint64_t excused_ns(const cnk_peer *p) {
    const uint32_t own_ms = p->cluster->condition.delay.pause_ms, its_ms = p->condition.delay.pause_ms;
    const uint32_t ms = own_ms < its_ms ? own_ms : its_ms;
    if (!p->up) return 0;
    return (ms < EXCUSED_MS_MAX ? ms : EXCUSED_MS_MAX) * UINT64_C(1000000);
}

static bool is_heard(const cnk_peer *p) {
    if (p->of) return p->of->up && p->heard_ns != 0 && p->missed < CNK_PAIR_SILENT_TICKS;
    return cnk_cluster_run_ns(p->cluster) - p->heard_ns < CNK_CLUSTER_SILENCE_MS * UINT64_C(1000000) + excused_ns(p);
}

/* A node that beats has a connection to this one: so it can answer. */
void cnk_peer_check(cnk_peer *p) {
    cnk_cluster *c = p->cluster;
    const bool up = p->out[CNK_PEER_LINK_FAST] && p->in[CNK_PEER_LINK_FAST] && is_heard(p);
    if (up == p->up) return;
    p->up = up;
    if (!up) cnk_peer_calls_end(p);
    cnk_cluster_changed(c);
    if (p->of == NULL) c->options.hooks.up(c->options.hooks.arg, p->who.node, up);
}

void cnk_cluster_refused(cnk_cluster *c, int32_t node) {
    cnk_peer *p = cnk_cluster_peer(c, node);
    if (p) p->probe.wait_ticks = 0;
    if (p == NULL || p->in[CNK_PEER_LINK_FAST] || p->gone) return;
    p->gone = true; /* once: groups may sleep without it */
    if (p->missed < CNK_CLUSTER_SILENT_BEATS) p->missed = CNK_CLUSTER_SILENT_BEATS;
    cnk_cluster_changed(c);
    c->options.hooks.gone(c->options.hooks.arg, p->member);
}

static void run_lost(chronik_post *post) {
    cnk_cluster *c = CNK_CONTAINER(post, cnk_cluster, lost_post);
    c->lost_posted = false;
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL && !c->stopping;) {
        if (!p->lost) continue;
        p->lost = false;
        if (p->of && p->range.shards > 0)
            c->options.hooks.pair_unreachable(c->options.hooks.arg, p->member, p->range);
        else
            c->options.hooks.unreachable(c->options.hooks.arg, p->member);
    }
}

void cnk_peer_lost(cnk_peer *p) {
    cnk_cluster *c = p->cluster;
    p->lost = true;
    if (c->lost_posted || c->stopping) return;
    c->lost_posted = true;
    c->options.loop->ops->defer(c->options.loop->self, &c->lost_post);
}

void cnk_peer_drop(cnk_peer *p, cnk_peer_link_class class_) {
    bool appends = false;
    for (cnk_list *node; (node = cnk_list_pop_front(&p->messages[class_])) != NULL;) {
        cnk_outgoing *o = CNK_CONTAINER(node, cnk_outgoing, node);
        appends |= o->message.type == CHRONIK_RAFT_APPEND;
        cnk_free(o);
    }
    p->message_count[class_] = 0;
    if (appends) cnk_peer_lost(p);
    for (cnk_list *node; (node = cnk_list_pop_front(&p->notes[class_])) != NULL;) {
        cnk_note *n = CNK_CONTAINER(node, cnk_note, node);
        cnk_free(n->bytes);
        cnk_free(n);
    }
}

/* ---- messages of Raft's --------------------------------------------------------------------------------------------- */

/* The metadata's entries do not wait behind data: what they say may make room for these. */
static cnk_peer_link_class class_of(uint64_t stream, const chronik_raft_message *m) {
    return m->type == CHRONIK_RAFT_APPEND && m->count > 0 && stream != CNK_META_STREAM ? CNK_PEER_LINK_BULK
                                                                                       : CNK_PEER_LINK_FAST;
}

/* A full node still takes the data of streams with priority, while it has headroom. */
static bool is_full_for(const cnk_peer *p, uint64_t stream) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    if (p->condition.disk != CNK_DISK_FULL) return false;
    const cnk_replica *r = p->condition.headroom > CNK_HEADROOM_NONE ? h->replica(h->arg, stream) : NULL;
    return r == NULL || !cnk_wal_stream_has_priority(cnk_replica_stream(r));
}

void cnk_cluster_send(cnk_cluster *c, cnk_replica *replica, const chronik_raft_message *m) {
    const uint64_t stream = cnk_replica_stream_id(replica);
    const cnk_peer_link_class class_ = class_of(stream, m);
    cnk_peer *p = NULL;
    for (size_t i = 0; i < c->peer_count; i++)
        if (c->peers[i].member == m->to) p = &c->peers[i];
    if (p == NULL || c->stopping) return;
    chronik_raft_message sent = *m;
    if (is_full_for(p, stream) && class_ == CNK_PEER_LINK_BULK && !cnk_replica_without_data(replica, &sent)) return;
    if (!cnk_replica_skip_sent(replica, &sent)) return;
    cnk_peer *to = cnk_peer_for(p, stream);
    cnk_outgoing *o = NULL;
    if (to) p = to;
    if (to && p->out[class_] && p->message_count[class_] < CNK_CLUSTER_MESSAGES_MAX) o = cnk_malloc(sizeof *o);
    if (o == NULL) {
        if (m->type == CHRONIK_RAFT_APPEND) cnk_peer_lost(p);
        return;
    }
    o->stream = stream;
    o->message = sent;
    cnk_list_push_back(&p->messages[class_], &o->node);
    p->message_count[class_]++;
    cnk_peer_link_wake(p->out[class_]);
}

/* ---- notes ---------------------------------------------------------------------------------------------------------- */

/* Takes the writer's bytes, of a whole frame. */
static int note(cnk_peer *p, cnk_peer_link_class class_, cnk_writer *w) {
    int rc = w->error;
    cnk_note *n = NULL;
    if (rc == 0 && p->out[class_] == NULL) rc = CHRONIK_ECLOSED;
    if (rc == 0 && (n = cnk_malloc(sizeof *n)) == NULL) rc = CHRONIK_ENOMEM;
    if (rc != 0) {
        cnk_writer_free(w);
        return rc;
    }
    n->bytes = w->data;
    n->len = w->len;
    cnk_list_push_back(&p->notes[class_], &n->node);
    cnk_peer_link_wake(p->out[class_]);
    return 0;
}

static void begin(cnk_writer *w) {
    cnk_writer_growing(w, CNK_CLUSTER_FRAME_BYTES_MAX);
    cnk_frame_begin(w);
}

int cnk_cluster_fill(cnk_cluster *c, uint64_t stream, const chronik_raft_message *m, const cnk_wal_place *rows,
                     const uint8_t *payloads, size_t payload_bytes) {
    cnk_writer w;
    cnk_peer *p = NULL;
    for (size_t i = 0; i < c->peer_count; i++)
        if (c->peers[i].member == m->to) p = &c->peers[i];
    if (p == NULL || c->stopping) return CHRONIK_ECLOSED;
    const bool full = is_full_for(p, stream);
    if (full && class_of(stream, m) == CNK_PEER_LINK_BULK) return CHRONIK_ENOSPC;
    if ((p = cnk_peer_for(p, stream)) == NULL) return CHRONIK_ECLOSED;
    const cnk_replica *replica = c->options.hooks.replica(c->options.hooks.arg, stream);
    chronik_raft_message stamped = *m;
    if (replica) cnk_replica_stamp(replica, &stamped);
    begin(&w);
    cnk_frame_message_write(&w, stream, &stamped);
    for (uint32_t i = 0; i < m->count; i++) cnk_frame_row_write(&w, &rows[i]);
    cnk_frame_end(&w, CNK_FRAME_RAFT, 1, payload_bytes);
    cnk_write_bytes(&w, payloads, payload_bytes);
    return note(p, stream == CNK_META_STREAM || full ? CNK_PEER_LINK_FAST : CNK_PEER_LINK_BULK, &w);
}

static int note_call(cnk_peer *p, uint16_t kind, const cnk_writer *question) {
    cnk_writer w;
    begin(&w);
    cnk_write_le32(&w, ++p->cluster->next_call);
    cnk_write_le16(&w, kind);
    cnk_write_le16(&w, 0);
    cnk_write_bytes(&w, question->data, question->len);
    cnk_frame_end(&w, CNK_FRAME_CALL, 1, 0);
    return note(p, CNK_PEER_LINK_FAST, &w);
}

void cnk_peer_probe(cnk_peer *p) { (void)note_call(p, 0, &(cnk_writer){.len = 0}); }

static int ask(cnk_cluster *c, cnk_peer *p, uint16_t kind, const cnk_writer *question, cnk_cluster_call *call) {
    if (question->error != 0) return question->error;
    if (p == NULL || !p->up || c->stopping) return CHRONIK_ECLOSED;
    const int rc = note_call(p, kind, question);
    call->id = c->next_call;
    call->peer = p;
    call->tick = c->ticks;
    call->bulk_link = p->bulk_link;
    if (rc == 0) cnk_list_push_back(&p->calls, &call->node);
    return rc;
}

int cnk_cluster_ask(cnk_cluster *c, int32_t node, uint16_t kind, const cnk_writer *question, cnk_cluster_call *call) {
    return ask(c, cnk_peer_any(cnk_cluster_peer(c, node)), kind, question, call);
}

int cnk_cluster_ask_about(cnk_cluster *c, int32_t node, uint64_t stream, uint16_t kind, const cnk_writer *question,
                          cnk_cluster_call *call) {
    return ask(c, cnk_peer_for(cnk_cluster_peer(c, node), stream), kind, question, call);
}

void cnk_cluster_answer(cnk_cluster *c, const cnk_asked *asked, int code, const cnk_writer *answer) {
    cnk_peer *p = cnk_peer_at(cnk_cluster_peer(c, asked->from), asked->shard);
    cnk_writer w;
    if (p == NULL || p->link != asked->link) return; /* the caller has been told ECLOSED, or its process is gone */
    const bool data = asked->data && p->out[CNK_PEER_LINK_BULK];
    if (asked->data && !data) {
        code = CHRONIK_EAGAIN;
        answer = NULL;
    }
    begin(&w);
    cnk_write_le32(&w, asked->id);
    cnk_write_le32(&w, (uint32_t)(answer && answer->error ? answer->error : code));
    if (answer && answer->error == 0) cnk_write_bytes(&w, answer->data, answer->len);
    cnk_frame_end(&w, CNK_FRAME_ANSWER, 1, 0);

    /* A call has no timeout, so only the end of the connection tells the caller that its answer is lost. */
    const cnk_peer_link_class class_ = data ? CNK_PEER_LINK_BULK : CNK_PEER_LINK_FAST;
    if (note(p, class_, &w) != 0 && p->out[class_]) cnk_peer_link_end(p->out[class_]);
}

void cnk_peer_calls_end(cnk_peer *p) {
    cnk_list due;
    cnk_list_init(&due);
    while (!cnk_list_empty(&p->calls)) cnk_list_push_back(&due, cnk_list_pop_front(&p->calls));
    while (!cnk_list_empty(&due)) {
        cnk_cluster_call *call = CNK_CONTAINER(cnk_list_pop_front(&due), cnk_cluster_call, node);
        call->done(call, CHRONIK_ECLOSED, cnk_reader_of(NULL, 0));
    }
}

void cnk_cluster_lead(cnk_cluster *c, int32_t node, uint64_t stream, int32_t epoch, const cnk_meta_list *out) {
    for (size_t i = 0; i < c->peer_count; i++) {
        cnk_writer w;
        cnk_peer *p = node < 0 || c->peers[i].who.node == node ? cnk_peer_for(&c->peers[i], stream) : NULL;
        if (p == NULL || p->out[CNK_PEER_LINK_FAST] == NULL) continue;
        begin(&w);
        cnk_write_le64(&w, stream);
        cnk_write_le32(&w, (uint32_t)epoch);
        cnk_write_u8(&w, out->count);
        for (unsigned r = 0; r < out->count; r++) cnk_write_le32(&w, (uint32_t)out->node[r]);
        cnk_frame_end(&w, CNK_FRAME_LED, 1, 0);
        (void)note(p, CNK_PEER_LINK_FAST, &w);
    }
}

void cnk_peer_beat(cnk_peer *p) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    cnk_writer w;
    if (p->out[CNK_PEER_LINK_FAST] == NULL) return;
    begin(&w);
    cnk_write_le64(&w, p->cluster->version);
    cnk_write_u8(&w, p->cluster->condition.disk);
    cnk_write_le16(&w, p->cluster->condition.level);
    cnk_write_le64(&w, p->cluster->incarnation);
    cnk_write_le64(&w, h->synced(h->arg));
    cnk_write_le64(&w, p->synced_once);
    cnk_write_u8(&w, p->cluster->condition.headroom);
    const cnk_condition *own = &p->cluster->condition;
    const unsigned bits =
        (own->has_store ? CNK_FRAME_HAS_STORE : 0u) | (own->lacks_store ? CNK_FRAME_LACKS_STORE : 0u) |
        (own->unwritable ? CNK_FRAME_UNWRITABLE : 0u) | (own->starting ? CNK_FRAME_STARTING : 0u) | own->doubts;
    cnk_write_le32(&w, own->release);
    cnk_write_le64(&w, (uint64_t)own->free_bytes);
    cnk_write_le64(&w, own->disk_bytes);
    cnk_write_u8(&w, (uint8_t)(bits | CNK_FRAME_KNOWS_RETENTION_GROUP));
    cnk_write_uuid(&w, &own->store_id);

    cnk_write_le64(&w, h->vouches && h->vouches(h->arg) ? h->synced(h->arg) : 0);
    cnk_write_le64(&w, p->incarnation);
    cnk_write_le64(&w, p->vouched_once);
    if (p->cluster->guards.told) {
        cnk_guards_write(&p->cluster->guards, &w);
        cnk_write_le32(&w, own->delay.fsync_ms);
        cnk_write_le32(&w, own->delay.pause_ms);
        cnk_write_le64(&w, (uint64_t)wall_ms(p->cluster));
        cnk_write_le64(&w, own->reclaim_bytes);
        cnk_write_u8(&w, own->stopping);
    }
    cnk_frame_end(&w, CNK_FRAME_BEAT, 1, 0);
    (void)note(p, CNK_PEER_LINK_FAST, &w);
}

static void beat(cnk_cluster *c) {
    for (size_t i = 0; i < c->peer_count; i++) cnk_peer_beat(&c->peers[i]);
}

/* Whoever waits for all nodes hears of it at once. */
void cnk_cluster_version(cnk_cluster *c, uint64_t version) {
    if (version == c->version) return;
    c->version = version;
    beat(c);
}

void cnk_cluster_condition_set(cnk_cluster *c, cnk_condition own) {
    c->condition = own;
    cnk_cluster_changed(c);
    beat(c);
}

void cnk_cluster_delay_set(cnk_cluster *c, cnk_delay own) { c->condition.delay = own; }

cnk_condition cnk_cluster_condition(const cnk_cluster *c, int32_t node) {
    const cnk_peer *p = cnk_cluster_peer((cnk_cluster *)(uintptr_t)c, node);
    return p ? p->condition : node == c->options.self.node ? c->condition : (cnk_condition){0};
}

bool cnk_cluster_full(const cnk_cluster *c, int32_t node) {
    return cnk_cluster_up(c, node) && cnk_cluster_condition(c, node).disk == CNK_DISK_FULL;
}

/* Beats are counted, not timed: a node that has stood still itself has heard nobody, and means nothing by it. */
static void miss(cnk_peer *p) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    if (cnk_cluster_run_ns(p->cluster) - p->heard_ns < excused_ns(p)) return;

    if (++p->missed % CNK_CLUSTER_SILENT_BEATS == 0 && !cnk_uuid_is_zero(&p->who.directory))
        h->silent(h->arg, p->member, p->missed == CNK_CLUSTER_SILENT_BEATS);
    if (p->missed % CNK_CLUSTER_SILENT_BEATS == 0) cnk_cluster_changed(p->cluster);
    if (++p->quiet % CNK_CLUSTER_REDIAL_BEATS == 0) cnk_peer_links_end(p);
}

/* Who waits for a greeting sends nothing, so he would never learn that the other end is gone. */
static void end_ungreeted(cnk_peer *p) {
    for (int l = 0; l < CNK_PEER_LINK_CLASSES; l++) {
        if (p->dialled[l] == p->out[l] || !p->dialled[l] || ++p->dialled[l]->ungreeted < cnk_peer_patience(p)) continue;
        cnk_peer_link_end(p->dialled[l]);
        p->timeouts += p->of != NULL;
    }
}

/* A cluster that was founded without a secret gets one node by node: until the last one has it, the others are let in without. */
static void look_for_proofs(cnk_cluster *c) {
    bool all = c->peer_count > 0;
    if (c->options.proofs || c->options.secrets.count == 0) return;
    for (size_t i = 0; i < c->peer_count; i++)
        all &= cnk_uuid_is_zero(&c->peers[i].who.directory) || (c->peers[i].proven && c->peers[i].up);
    if (all) c->options.proofs = c->options.hooks.proved(c->options.hooks.arg);
}

static void tick(cnk_cluster *c) {
    const chronik_loop *loop = c->options.loop;
    const bool first = c->options.range.shard == 0; /* the other shards go by its roster */
    for (size_t i = 0; first && i < c->peer_count; i++) cnk_peer_check(&c->peers[i]);
    for (size_t i = 0; first && i < c->peer_count; i++) miss(&c->peers[i]);
    cnk_pairs_tick(c);
    for (cnk_peer *p = NULL; (p = cnk_peer_next(c, p)) != NULL;) {
        end_ungreeted(p);
        if (cnk_cluster_is_dismissed(c, &p->who)) cnk_peer_links_end(p); /* it may have come back during the recovery */
        cnk_calls_caller_tick(p);
        cnk_calls_wire_tick(&p->server.wire);
    }
    beat(c);
    if (first) look_for_proofs(c);
    cnk_cluster_writable(c);
    if (!c->stopping) loop->ops->timer_set(loop->self, c->timer, now_ns(c) + CNK_CLUSTER_BEAT_MS * UINT64_C(1000000));
}

static void on_timer(void *arg) {
    cnk_cluster *c = arg;
    cnk_run_clock_pulse(c->options.clock, CNK_CLUSTER_BEAT_MS);
    if (c->options.range.shard == 0) cnk_probe_tick(c);
    tick(c);
    cnk_probe_resume(c);
}

/* ---- what is heard -------------------------------------------------------------------------------------------------- */

static int answered(cnk_peer *p, cnk_reader r) {
    const uint32_t id = cnk_read_le32(&r);
    const int code = (int)cnk_read_le32(&r);
    if (r.error != 0) return CHRONIK_EPROTO;
    cnk_probe_answered(p, id);
    CNK_LIST_EACH (node, &p->calls) {
        cnk_cluster_call *call = CNK_CONTAINER(node, cnk_cluster_call, node);
        if (call->id != id) continue;
        cnk_list_remove(node);
        call->done(call, code, r);
        break;
    }
    return 0;
}

/* A node cannot see that its directory is an older copy, but those that knew it can. It is told at once, and so before it is asked for a vote. */
static void lives_heard(cnk_peer *p, uint64_t incarnation, uint64_t synced, uint64_t own_once) {
    cnk_cluster *c = p->cluster;
    const bool anew = incarnation != p->incarnation;
    if (anew) p->synced_once = p->synced;
    if (anew) p->vouched_once = p->vouched;
    p->incarnation = incarnation;
    p->synced = synced;
    if (anew) cnk_peer_beat(p);
    if (own_once <= c->synced_at_start || c->older) return;
    c->older = true;
    c->options.hooks.older(c->options.hooks.arg, p->who.node);
}

/* A node on an older copy catches up, so its log may grow longer than the right directory's. It does not vouch for that log, and
 * so the right directory is not taken for a loss. `vouched_once` counts only if the sender has `compared`. */
static void vouch_heard(cnk_peer *p, uint64_t vouched, bool compared, uint64_t vouched_once) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    if (vouched != 0) p->vouched = vouched;
    p->compared |= compared;
    if (compared && vouched_once > p->cluster->synced_at_start && h->lacks) h->lacks(h->arg);
}

bool cnk_cluster_all_compared(const cnk_cluster *c) {
    for (const cnk_peer *p = c->peers; p < c->peers + c->peer_count; p++)
        if (!p->compared && !p->gone && !cnk_uuid_is_zero(&p->who.directory) && !cnk_cluster_is_dismissed(c, &p->who))
            return false;
    return true;
}

static int pair_heard(cnk_peer *p, uint64_t incarnation, uint64_t own_once) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    if (incarnation != p->incarnation) return CHRONIK_EPROTO;
    lives_heard(p, incarnation, 0, own_once);
    p->heard_ns = cnk_cluster_run_ns(p->cluster);
    if (p->missed >= CNK_PAIR_SILENT_TICKS) h->back(h->arg, p->member);
    p->missed = 0;
    cnk_peer_check(p);
    return 0;
}

/* The monotonic clock keeps the reading right when this node's wall clock jumps. */
static void clock_heard(const cnk_cluster *c, uint64_t its_ms, cnk_condition *its) {
    its->has_clock = its_ms <= INT64_MAX / 4;
    if (its->has_clock) its->clock_base_ms = (int64_t)its_ms - (int64_t)(now_ns(c) / 1000000);
}

/* Reads the part of a beat from the headroom to the store's id. */
static void condition_read(cnk_reader *r, cnk_condition *its) {
    its->headroom = cnk_read_u8(r);
    its->release = cnk_read_le32(r);
    its->free_bytes = (int64_t)cnk_read_le64(r);
    its->disk_bytes = cnk_read_le64(r);

    const uint8_t bits = cnk_read_u8(r);
    its->has_store = bits & CNK_FRAME_HAS_STORE;
    its->lacks_store = bits & CNK_FRAME_LACKS_STORE;
    its->unwritable = bits & CNK_FRAME_UNWRITABLE;
    its->starting = bits & CNK_FRAME_STARTING;
    its->doubts = bits & (CNK_DOUBT_UNSURE | CNK_DOUBT_DAMAGED | CNK_DOUBT_OLDER);
    its->store_id = cnk_read_uuid(r);
}

static int beat_heard(cnk_peer *p, cnk_reader r) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const uint64_t version = cnk_read_le64(&r);
    cnk_condition condition = {.disk = cnk_read_u8(&r)};
    condition.level = cnk_read_le16(&r);
    if (r.error != 0) return CHRONIK_EPROTO;
    if (!p->of) cnk_peer_level_heard(p, condition.level);
    if (p->outdated) return 0;

    const uint64_t incarnation = cnk_read_le64(&r);
    const uint64_t synced = cnk_read_le64(&r);
    const uint64_t own_once = cnk_read_le64(&r);
    condition_read(&r, &condition);
    const uint64_t vouched = cnk_read_le64(&r);
    const bool compared = cnk_read_le64(&r) == p->cluster->incarnation;
    const uint64_t vouched_once = cnk_read_le64(&r);

    cnk_guards guards = {0};
    if (cnk_reader_left(&r) > 0) {
        cnk_guards_read(&r, &guards);
        condition.delay.fsync_ms = cnk_read_le32(&r);
        condition.delay.pause_ms = cnk_read_le32(&r);
        clock_heard(p->cluster, cnk_read_le64(&r), &condition);
        condition.reclaim_bytes = cnk_read_le64(&r);
        condition.stopping = cnk_reader_left(&r) > 0 && cnk_read_u8(&r) == 1;
    }
    if (r.error != 0) return CHRONIK_EPROTO;
    if (p->of) return pair_heard(p, incarnation, own_once);

    cnk_peer_guards_heard(p, &guards, incarnation != p->incarnation);
    if (incarnation != p->incarnation || p->missed >= CNK_CLUSTER_SILENT_BEATS || condition.disk != p->condition.disk ||
        condition.headroom != p->condition.headroom || condition.unwritable != p->condition.unwritable ||
        condition.stopping != p->condition.stopping)
        cnk_cluster_changed(p->cluster);
    const bool has_restarted = cnk_peer_has_restarted(p, incarnation);
    lives_heard(p, incarnation, synced, own_once);
    vouch_heard(p, vouched, compared, vouched_once);
    p->condition = condition;
    p->heard_ns = cnk_cluster_run_ns(p->cluster);
    if (p->missed >= CNK_CLUSTER_SILENT_BEATS) h->back(h->arg, p->member);
    p->missed = 0;
    p->gone = false;
    cnk_peer_check(p);
    cnk_pairs_update(p);
    if (has_restarted) h->gone(h->arg, p->member);
    h->beat(h->arg, p->who.node, version);
    return 0;
}

static int led_heard(const cnk_peer *p, cnk_reader r) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    const uint64_t stream = cnk_read_le64(&r);
    const int32_t epoch = (int32_t)cnk_read_le32(&r);
    cnk_meta_list out = {.count = cnk_read_u8(&r)};
    if (out.count > CNK_META_REPLICAS_MAX) return CHRONIK_EPROTO;
    for (unsigned i = 0; i < out.count; i++) out.node[i] = (int32_t)cnk_read_le32(&r);
    if (r.error != 0 || !cnk_range_has(p->cluster->options.range, stream)) return CHRONIK_EPROTO;
    h->led(h->arg, stream, (cnk_leader){p->who.node, epoch}, &out);
    return 0;
}

int cnk_peer_frame(cnk_peer *p, const cnk_frame *f) {
    const cnk_cluster_hooks *h = &p->cluster->options.hooks;
    cnk_reader r = f->head;
    if (f->type == CNK_FRAME_ANSWER) return answered(p, r);
    if (f->type == CNK_FRAME_BEAT) return beat_heard(p, r);
    if (f->type == CNK_FRAME_LED) return led_heard(p, r);
    if (f->type != CNK_FRAME_CALL) return CHRONIK_EPROTO;
    cnk_asked asked = {.from = p->who.node, .id = cnk_read_le32(&r), .link = p->link, .shard = p->range.shard};
    asked.kind = cnk_read_le16(&r);
    (void)cnk_read_le16(&r);
    if (r.error == 0) h->asked(h->arg, &asked, r);
    return r.error ? CHRONIK_EPROTO : 0;
}

void cnk_cluster_writable(cnk_cluster *c) {
    cnk_list due;
    cnk_list_init(&due);
    while (!cnk_list_empty(&c->blocked)) cnk_list_push_back(&due, cnk_list_pop_front(&c->blocked));
    while (!cnk_list_empty(&due)) {
        cnk_list *node = cnk_list_pop_front(&due);
        cnk_peer_link_go_on((cnk_peer_link *)(void *)node);
    }
}
