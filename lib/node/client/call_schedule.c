/* Counts, lists and cancels the waiting records of a scheduling topic, for a job queue. See queue_calls.h. */
#include <chronik/admin.h>
#include <chronik/jobqueue.h>

#include "broker/schedule/page.h"
#include "node/client/call.h"
#include "node/client/proxy.h"
#include "node/client/queue_calls.h"
#include "node/runtime/queue.h"
#include "replication/meta/schedule_topic.h"

typedef struct asking { /* in the call's arena */
    client_call *call;
    cnk_schedule_key key;
    cnk_schedule_page page;
} asking;

static asking *asking_of(cnk_service_task *task) { return cnk_call_of_task(task)->u.request.owner; }

static bool is_restorable(const client_call *call) {
    const cnk_meta_image *image = cnk_shard_image(call->shard->broker);

    for (size_t i = 0; i < image->deleted_count; i++) {
        const cnk_meta_topic *topic = image->by_deletion[i];
        if (topic->settings.schedules && strcmp(topic->name, call->topic) == 0) return true;
    }
    return false;
}

static void answer(asking *a, int error) {
    cnk_call_answer(a->call, error == CHRONIK_ECANCELED ? CHRONIK_ESHUTDOWN : error,
                    cnk_schedule_why(&a->page.op, error));
}

static void on_counted(cnk_service_task *task) {
    asking *a = asking_of(task);
    const cnk_schedule_call *op = &a->page.op;
    const bool is_deleted = task->error == CHRONIK_EUNKNOWNTOPIC && is_restorable(a->call);

    a->call->event.a = is_deleted ? CNK_SCHEDULE_RESTORABLE : op->waiting;
    a->call->event.b = op->refused;
    if (op->late_ms > 0) a->call->event.text = op->blocked;
    answer(a, is_deleted ? 0 : task->error);
}

static void count(cnk_service_task *task) { cnk_schedule_ask(task, &asking_of(task)->page.op, on_counted); }

static void on_withdrawn(cnk_service_task *task) {
    asking *a = asking_of(task);
    const bool is_absent = task->error == CHRONIK_ENOTFOUND || task->error == CHRONIK_EUNKNOWNTOPIC;

    a->call->event.a = task->error == 0;
    if (is_absent && is_restorable(a->call))
        cnk_call_answer(a->call, CHRONIK_EUNKNOWNTOPIC, CNK_SCHEDULE_RESTORABLE_WHY);
    else
        answer(a, is_absent ? 0 : task->error);
}

static void withdraw(cnk_service_task *task) { cnk_schedule_ask(task, &asking_of(task)->page.op, on_withdrawn); }

static int give_hits(asking *a) {
    const cnk_schedule_page *page = &a->page;
    client_hit *hits = cnk_arena_alloc(&a->call->arena, (page->count + 1) * sizeof *hits);
    if (!hits) return CHRONIK_ENOMEM;

    for (size_t i = 0; i < page->count; i++) {
        const cnk_schedule_entry *e = &page->op.entries[i];
        const int usual = e->is_claimed ? CHRONIK_SCHEDULED_COPYING : CHRONIK_SCHEDULED_WAITING;
        hits[i] = (client_hit){CLIENT_ROW(a->call->topic, 0), page->records[i]};
        hits[i].row.offset = e->number;
        hits[i].row.start = e->is_refused ? CHRONIK_SCHEDULED_REFUSED : usual;
    }

    a->call->u.request.hits = hits;
    a->call->u.request.hit_count = page->count;
    a->call->event.text = page->next;
    return 0;
}

/* A missing topic has an empty list. */
static void list(cnk_service_task *task) {
    asking *a = asking_of(task);
    if (a->call->canceled) task->error = CHRONIK_ECANCELED;

    const int rc = cnk_schedule_page_read(task, &a->page, list);
    if (rc != CNK_PENDING) answer(a, rc == CNK_DONE ? give_hits(a) : rc == CHRONIK_EUNKNOWNTOPIC ? 0 : rc);
}

static void free_reader(client_call *call) { cnk_log_batch_reader_free(&call->u.request.reader); }

/* `asked` has the kind, the limit and the cursor. */
static int send_question(chronik_node *node, const char *topic, const char *key, const cnk_schedule_call *asked,
                         chronik_queue *queue, void *opaque) {
    client_call *call;
    const int type = asked->limit > 0 ? CHRONIK_EVENT_FOUND : CHRONIK_EVENT_DONE;
    const int rc = cnk_call_new(node, type, topic, -1, queue, opaque, &call);
    if (rc) return rc;

    asking *a = call->u.request.owner = cnk_arena_alloc(&call->arena, sizeof *a);
    const char *own_key = key ? cnk_call_text(call, key, strlen(key)) : NULL;
    if (!a || (key && !own_key)) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }

    *a = (asking){
        .call = call, .key = {cnk_text_of(own_key)}, .page = {.op = *asked, .arena = &call->arena, .has_values = true}};
    a->page.op.context = &call->context;
    a->page.op.route.topic = cnk_text_of(call->topic);
    a->page.op.keys = &a->key;
    a->page.op.key_count = key != NULL;

    call->free = free_reader;
    call->waits = true;
    call->borrows = cnk_queue_kind_of(queue) == CNK_QUEUE_WAITER;
    return cnk_call_start(call, asked->kind == CNK_SCHEDULE_WITHDRAW ? withdraw : asked->limit > 0 ? list : count);
}

int cnk_client_schedule_count(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque) {
    if (!topic) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, SCHEDULE_COUNT, {topic});

    return send_question(node, topic, NULL, &(cnk_schedule_call){.kind = CNK_SCHEDULE_LIST}, queue, opaque);
}

int cnk_client_schedule_list(chronik_node *node, const char *topic, const char *key, const char *after, size_t limit,
                             chronik_queue *queue, void *opaque) {
    cnk_schedule_call op = {.kind = CNK_SCHEDULE_LIST, .limit = (uint32_t)limit};
    if (!topic || limit == 0 || limit > CNK_SCHEDULE_LIST_MAX) return CHRONIK_EINVAL;
    if (after && !cnk_schedule_cursor_read(after, &op.from)) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, SCHEDULE_LIST, {topic}, {key}, {after}, {.n = (int64_t)limit});

    return send_question(node, topic, key, &op, queue, opaque);
}

static void name_topic(chronik_post *post) {
    client_call *call = CNK_CONTAINER(post, client_call, post);
    const char *after = call->u.request.owner;
    if (!cnk_call_begin(call)) return;

    const cnk_meta_image *image = cnk_shard_image(call->shard->broker);
    const cnk_text target = cnk_text_of(call->topic);
    const cnk_meta_topic *topic = cnk_meta_schedule_restorable(image, target, (cnk_text){0});
    call->event.a = topic ? CNK_SCHEDULE_RESTORABLE : 0;

    for (size_t it = 0; call->event.a == 0 && (topic = cnk_meta_schedule_next(image, target, &it)) != NULL;)
        if (strcmp(topic->name, after) > 0) break;

    const char *name = topic ? cnk_call_text(call, topic->name, topic->name_len) : "";
    if (name) call->event.text = name;
    cnk_call_answer(call, name ? 0 : CHRONIK_ENOMEM, NULL);
}

int cnk_client_schedule_topic(chronik_node *node, const char *target, const char *after, chronik_queue *queue,
                              void *opaque) {
    if (!target) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, SCHEDULE_LIST, {target}, {NULL}, {after}, {.n = 0});

    client_call *call;
    const int rc = cnk_call_new(node, CHRONIK_EVENT_FOUND, target, -1, queue, opaque, &call);
    if (rc) return rc;

    const char *own = after ? cnk_call_text(call, after, strlen(after)) : "";
    if (!own) {
        cnk_call_free(call);
        return CHRONIK_ENOMEM;
    }

    call->u.request.owner = (void *)(uintptr_t)own;
    call->free = free_reader;
    call->borrows = cnk_queue_kind_of(queue) == CNK_QUEUE_WAITER;
    return cnk_call_send(call, name_topic);
}

int cnk_client_schedule_cancel(chronik_node *node, const char *topic, const char *key, chronik_queue *queue,
                               void *opaque) {
    if (!topic || !key) return CHRONIK_EINVAL;
    CNK_PROXY_CALL(node, SCHEDULE_CANCEL, {topic}, {key});

    return send_question(node, topic, key, &(cnk_schedule_call){.kind = CNK_SCHEDULE_WITHDRAW}, queue, opaque);
}
