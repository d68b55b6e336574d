/* Opens and stops a node's links, and turns the broker's events into the lives of workers and duties.
 *
 * A shard ticks only while it has workers or may get duties. The tick finds a new leader of the metadata, repeats
 * what has failed for want of memory, and renews the gauges.
 *
 * Owner: each shard has its own part. */
#include "links/link/links.h"

#include <stdio.h>

#include "links/link/commands.h"
#include "links/link/frame.h"
#include "links/link/report.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "storage/backup/read_only.h"

#define TICK_NS UINT64_C(1000000000)

enum { MEASURE_TICKS = 10 }; /* measuring a backlog may walk many entries of the WAL */

static void on_tick(void *arg);

static link_shard *shard_of(cnk_links *links, const cnk_shard *shard) { return &links->shards[cnk_shard_index(shard)]; }

/* Without memory for the timer, the next change of the metadata tries again. */
static void keep_ticking(link_shard *s) {
    const chronik_loop *loop = cnk_shard_loop(s->shard);
    bool needed = s->has_duties;
    for (size_t i = 0; i <= s->links->count; i++) needed |= !cnk_list_empty(&s->locals[i].workers);
    if (!needed || s->ticking || s->stopped) return;
    if (!s->timer && loop->ops->timer_new(loop->self, on_tick, s, &s->timer) != 0) return;
    loop->ops->timer_set(loop->self, s->timer, cnk_shard_now_ns(s->shard) + TICK_NS);
    s->ticking = true;
}

static void update_duties(const link_shard *s, link_local *local, bool changed) {
    if (s->has_duties && local->shared)
        cnk_link_duties_update(local, !s->stopped && cnk_link_node_has_duties(s->shard), changed);
}

static void log_warning(void *arg, const link_local *local, const char *text) {
    (void)arg;
    cnk_link_log(&local->link, true, "%s", text);
}

static void log_settings(const link_local *local) {
    const cnk_link *link = &local->link;
    const cnk_link_settings *s = &link->settings;
    if (s->follow[0] || s->forward[0])
        cnk_link_log(link, false, "%s %s%s%s", s->follow[0] ? "follows" : "forwards", s->follow, s->forward,
                     s->paused ? ", but is paused" : "");
    else
        cnk_link_log(
            link, false,
            "has no topics; choose them with 'chronik-ctl link set %s follow=PATTERN', or forward=", link->name);
    cnk_link_settings_warn(local, log_warning, NULL);
}

/* ---- events --------------------------------------------------------------------------------------------------------- */

static cnk_link_progress *on_lead(void *links, const cnk_link_lead *lead) {
    link_shard *s = shard_of(links, lead->shard);
    link_worker *w = s->stopped ? NULL : cnk_link_worker_open(s, lead);
    keep_ticking(s);
    return w ? &w->worker.progress : NULL;
}

static void on_resign(cnk_link_progress *worker) {
    link_worker *w = cnk_link_worker_of(worker);
    cnk_link_worker_retire(w);
    cnk_free(w);
}

static void on_moved(cnk_link_progress *worker) {
    link_worker *w = cnk_link_worker_of(worker);
    if (w->direction) w->direction->moved(&w->worker);
}

static const char *on_new_topic(void *links, const char *topic) {
    const cnk_link *link = cnk_link_forwarder(&((cnk_links *)links)->shards[0], topic);
    return link ? link->name : NULL;
}

static void change_settings(const link_shard *s, link_local *local, const cnk_meta_image *old_image) {
    const cnk_link_settings old = local->link.settings, *now = &local->link.settings;
    cnk_link_settings_resolve(local, s->image);
    if (!cnk_link_settings_differ(local->link.name, old_image, s->image) || s->stopped) return;
    if (old.bytes_per_second != now->bytes_per_second) atomic_store(&local->shared->free_at_ns, 0);
    if (s->has_duties &&
        (strcmp(old.follow, now->follow) != 0 || strcmp(old.forward, now->forward) != 0 || old.paused != now->paused))
        log_settings(local);
    cnk_link_workers_update(local, true);
    update_duties(s, local, true);
}

/* Images share the brokers' options until these change. */
static void on_metadata(void *links, cnk_shard *shard) {
    link_shard *s = shard_of(links, shard);
    cnk_meta_image *old = s->image;
    keep_ticking(s);
    if (s->links->count == 0) return;
    s->image = cnk_meta_image_ref(cnk_shard_image(shard));
    if (!old || cnk_meta_broker_find(old, CNK_META_ALL_BROKERS) != cnk_meta_broker_find(s->image, CNK_META_ALL_BROKERS))
        for (size_t i = 0; i < s->links->count; i++) change_settings(s, &s->locals[i], old);
    cnk_meta_image_unref(old);
}

static void on_tick(void *arg) {
    link_shard *s = arg;
    s->ticking = false;
    s->ticks++;
    for (size_t i = 0; i <= s->links->count; i++) {
        cnk_link_workers_update(&s->locals[i], false);
        cnk_link_workers_review(&s->locals[i], s->ticks % MEASURE_TICKS == 0);
        update_duties(s, &s->locals[i], false);
    }
    keep_ticking(s);
}

/* ---- life ----------------------------------------------------------------------------------------------------------- */

static int open_shard(cnk_links *links, cnk_shard *shard) {
    link_shard *s = &links->shards[links->shard_count++];
    *s = (link_shard){.links = links, .shard = shard, .locals = cnk_calloc(links->count + 1, sizeof *s->locals)};
    if (!s->locals) return CHRONIK_ENOMEM;
    if (links->count > 0 && cnk_shard_image(shard)) s->image = cnk_meta_image_ref(cnk_shard_image(shard));
    for (size_t i = 0; i <= links->count; i++) {
        link_local *local = &s->locals[i];
        local->shared = i < links->count ? links->shared[i] : NULL;
        local->link = (cnk_link){.links = links,
                                 .name = local->shared ? local->shared->name : "",
                                 .shard = shard,
                                 .broker_options = cnk_broker_settings(links->options.broker),
                                 .io = links->options.io,
                                 .loop = cnk_shard_loop(shard),
                                 .calls_open = links->options.calls_open,
                                 .has_registry_url = links->options.has_registry_url,
                                 .context = {.anywhere = CNK_ANYWHERE_BROKER, .link = true}};
        cnk_list_init(&local->workers);
        cnk_link_settings_resolve(local, s->image);
    }
    return 0;
}

static int open_parts(cnk_links *links, const cnk_links_options *options, chronik_error *err) {
    cnk_broker *broker = options->broker;
    cnk_meta_config *copy = cnk_calloc(options->option_count + 1, sizeof *copy);
    links->options = *options;
    links->options.options = copy;
    if (options->buffer_bytes == 0) links->options.buffer_bytes = CNK_LINK_BUFFER_BYTES;
    snprintf(links->host_name, sizeof links->host_name, "%s",
             options->host_name && options->host_name[0] ? options->host_name : "edge");
    links->shards = cnk_calloc(cnk_broker_shard_count(broker), sizeof *links->shards);
    if (!copy || !links->shards) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < options->option_count; i++) copy[i] = options->options[i];
    int rc = cnk_link_settings_open(links, err);
    for (size_t i = 0; !rc && i < cnk_broker_shard_count(broker); i++)
        rc = open_shard(links, cnk_broker_shard(broker, i));
    return rc;
}

int cnk_links_open(const cnk_links_options *options, chronik_error *err, cnk_links **ret_links) {
    cnk_links *links = cnk_calloc(1, sizeof *links);
    const int rc = links ? open_parts(links, options, err) : CHRONIK_ENOMEM;
    if (rc) {
        cnk_links_free(links);
        return rc == CHRONIK_ENOMEM ? cnk_error(err, rc, 0, "out of memory") : rc;
    }
    links->hooks = (cnk_link_hooks){.lead = on_lead,
                                    .resign = on_resign,
                                    .moved = on_moved,
                                    .metadata = on_metadata,
                                    .forwarder = on_new_topic,
                                    .serve = cnk_link_report_serve,
                                    .arg = links};
    cnk_link_hooks_set(options->broker, &links->hooks);
    *ret_links = links;
    return 0;
}

const char *cnk_links_obstacle(const cnk_links *links) {
    if (cnk_backup_is_read_only(cnk_broker_settings(links->options.broker)->store))
        return "this node is read-only: it serves an older backup, and runs no links";
    return NULL;
}

void cnk_links_start(cnk_links *links) {
    link_shard *s = &links->shards[0];
    if (links->count == 0 || s->stopped || cnk_links_obstacle(links)) return;
    s->has_duties = true;
    for (size_t i = 0; i < links->count; i++) {
        log_settings(&s->locals[i]);
        update_duties(s, &s->locals[i], false);
    }
    keep_ticking(s);
}

void cnk_links_stop(cnk_links *links, cnk_shard *shard) {
    if (!links) return;
    link_shard *s = shard_of(links, shard);
    s->stopped = true;
    if (cnk_shard_index(shard) == 0) cnk_link_orphans_stop(links);
    for (size_t i = 0; i <= links->count; i++) {
        link_local *local = &s->locals[i];
        CNK_LIST_EACH (node, &local->workers) cnk_link_worker_retire(CNK_CONTAINER(node, link_worker, node));
        update_duties(s, local, false);
        cnk_link_client_close(local);
    }
    const chronik_loop *loop = cnk_shard_loop(shard);
    if (s->timer) loop->ops->timer_free(loop->self, s->timer);
    s->timer = NULL;
}

void cnk_links_free(cnk_links *links) {
    if (!links) return;
    cnk_link_hooks_set(links->options.broker, NULL);
    for (size_t i = 0; i < links->shard_count; i++) {
        cnk_meta_image_unref(links->shards[i].image);
        cnk_free(links->shards[i].locals);
    }
    for (size_t i = 0; i < links->count; i++) {
        cnk_kclient_config_free(links->shared[i]->config);
        cnk_free(links->shared[i]);
    }
    cnk_free((void *)(uintptr_t)links->options.options);
    cnk_link_orphans_free(links);
    cnk_free(links->shards);
    cnk_free(links);
}
