/* Keeps one runner for each view whose topic this node leads (V2). Leaders change without new metadata, so in a cluster
 * with views a timer looks at them. */
#include "sql/view/views.h"

#include "sql/view/runner.h"
#include "sql/view/show.h"
#include "storage/backup/read_only.h"

enum { LOOK_MS = 200 };

void cnk_views_init(cnk_views *v, cnk_runtime *rt, cnk_executor *executor) {
    *v = (cnk_views){.rt = rt, .executor = executor, .note.mutex = PTHREAD_MUTEX_INITIALIZER};
    cnk_list_init(&v->runners);
    executor->view_service = v;
    executor->find_view_notes = cnk_view_find_notes;
}

static bool is_ours(const cnk_views *v, const cnk_uuid *id) {
    const cnk_shard *shard = v->rt->shards[0].broker;
    if (!cnk_broker_cluster(v->rt->broker)) return cnk_meta_topic_by_id(cnk_shard_image(shard), id) != NULL;
    return cnk_broker_is_led_here(shard, &(cnk_route){.topic_id = *id});
}

static void look(void *arg) {
    cnk_views *v = arg;
    const chronik_loop *loop = v->rt->shards[0].loop;
    const cnk_meta_image *image = cnk_shard_image(v->rt->shards[0].broker);
    bool again = false;
    CNK_LIST_EACH (link, &v->runners) {
        view_runner *r = CNK_CONTAINER(link, view_runner, link);
        if (!is_ours(v, &r->id)) cnk_view_runner_retire(r);
    }
    for (size_t i = 0; i < image->topic_count && image->features[CNK_FEATURE_VIEWS] > 0; i++) {
        const cnk_meta_topic *topic = image->by_name[i];
        if (!topic->settings.view) continue;
        if (cnk_broker_cluster(v->rt->broker)) again = true;
        if (is_ours(v, &topic->id) && !cnk_view_runner_find(v, &topic->id) && cnk_view_runner_start(v, topic) != 0)
            again = true;
    }
    if (again && (v->timer || loop->ops->timer_new(loop->self, look, v, &v->timer) == 0))
        loop->ops->timer_set(loop->self, v->timer, loop->ops->now_ns(loop->self) + LOOK_MS * UINT64_C(1000000));
}

void cnk_views_changed(cnk_views *v) {
    if (v->stopping || v->rt->state != CNK_RUNTIME_READY || cnk_backup_is_read_only(v->rt->store.ops)) return;
    look(v);
    CNK_LIST_EACH (link, &v->runners) cnk_view_runner_metadata_changed(CNK_CONTAINER(link, view_runner, link));
}

void cnk_views_stop(cnk_views *v) {
    const chronik_loop *loop = v->rt->shards[0].loop;
    v->stopping = true;
    if (v->timer) loop->ops->timer_free(loop->self, v->timer);
    v->timer = NULL;
    CNK_LIST_EACH (link, &v->runners) cnk_view_runner_retire(CNK_CONTAINER(link, view_runner, link));
}

void cnk_views_close(cnk_views *v) {
    if (v->note.file) v->rt->io->disk_ops->close(v->rt->io->disk, v->note.file);
    v->note.file = NULL;
}
