/* See decode.h. */
#include "schemas/decode/decode.h"

#include <stdio.h>

#include "broker/shard/op_shard.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/prometheus.h"
#include "replication/meta/deleted.h"
#include "replication/meta/foreign_schemas.h"
#include "schemas/decode/outside.h"

enum { LINK_POLL_NS = 50000000 };

const char *cnk_decode_problem_text(cnk_decode_problem problem) {
    static const char *const texts[CNK_DECODE_PROBLEMS] = {
        [CNK_DECODE_FINE] = "",
        [CNK_DECODE_UNKNOWN] = "the registry has no such schema",
        [CNK_DECODE_INVALID] = "the schema is invalid, too large, or lacks a reference",
        [CNK_DECODE_MISFIT] = "the bytes do not fit the schema",
        [CNK_DECODE_TOO_LARGE] =
            "the decoded record exceeds 16 MiB, a million values or a depth of 100, or a decimal 512 bytes",
        [CNK_DECODE_NOT_ASKED] = "the registry was not asked, since the records name too many unknown schemas",
        [CNK_DECODE_UNAVAILABLE] = "the schema registry is unavailable",
        [CNK_DECODE_REFUSED] = "the registry refuses this schema (403): it is missing, or a right is"};
    return texts[problem];
}

bool cnk_decode_has_all_types(const cnk_meta_topic *topic, bool is_pinned) {
    const char *types = topic ? cnk_meta_topic_config(topic, CNK_DECODE_TYPES_OPTION) : NULL;
    return types ? strcmp(types, "all") == 0 : !is_pinned;
}

bool cnk_decode_has_foreign_ids(const cnk_meta_image *image, const cnk_meta_topic *topic) {
    return topic && cnk_meta_has_foreign_schemas(image, topic);
}

int cnk_decode_open(const cnk_decode *given, const cnk_conf *conf, chronik_error *err, cnk_decode **ret) {
    *ret = cnk_memdup(given, sizeof *given);
    if (!*ret) return cnk_error(err, CHRONIK_ENOMEM, 0, "out of memory");
    return cnk_conf_text(conf, CNK_CONF_REGISTRY_URL)[0] ? cnk_decode_outside_open(*ret, conf, err) : 0;
}

void cnk_decode_stop(cnk_decode *d) {
    if (d) cnk_decode_outside_stop(d->outside);
}

void cnk_decode_free(cnk_decode *d) {
    if (d) cnk_decode_outside_free(d->outside);
    cnk_free(d);
}

void cnk_decode_metrics_put(cnk_decode *d, cnk_writer *w) {
    cnk_prometheus_one(w, "chronik_schema_undecoded_total", "counter",
                       "Times that a key or value named a schema, and stayed bytes.", d ? d->undecoded : 0);
    cnk_prometheus_one(w, "chronik_schema_downloads_total", "counter", "Schemas asked of schema.registry.url.",
                       d ? d->downloads : 0);
    cnk_prometheus_one(w, "chronik_schema_download_failures_total", "counter",
                       "Times that schema.registry.url gave no usable answer.", d ? d->download_failures : 0);
}

/* ---- sessions ------------------------------------------------------------------------------------------------------- */

static bool has_deleted_schemas(const cnk_meta_image *image) {
    size_t it = 0;
    return cnk_meta_deleted_next(image, cnk_text_of(CNK_REGISTRY_TOPIC), &it) != NULL;
}

void cnk_decode_session_begin(cnk_decode_session *s, cnk_decode *d, bool confirm) {
    if (d) cnk_decode_session_begin_on(s, d, d->shard, confirm);
}

void cnk_decode_session_begin_on(cnk_decode_session *s, cnk_decode *d, const cnk_shard *shard, bool confirm) {
    if (!d) return;
    const cnk_meta_image *image = cnk_shard_image(shard);
    s->confirm = confirm && image->features[CNK_FEATURE_CLUSTER] > 0;
    if (d->outside || s->confirm || cnk_meta_topic_by_name(image, CNK_REGISTRY_TOPIC, strlen(CNK_REGISTRY_TOPIC)) ||
        has_deleted_schemas(image))
        s->decode = d;
}

void cnk_decode_session_reset(cnk_decode_session *s) {
    cnk_registry_image_unref(s->image);
    cnk_registry_image_unref(s->later_image);
    *s = (cnk_decode_session){.permit = s->permit};
}

void cnk_decode_session_end(cnk_decode_session *s) {
    cnk_permit_release(&s->permit);
    cnk_decode_session_reset(s);
}

/* ---- lookups -------------------------------------------------------------------------------------------------------- */

static const cnk_registry_version *version_in(const cnk_registry_image *image, const cnk_decode_lookup *l) {
    cnk_uuid guid;
    if (l->subject)
        return cnk_registry_by_subject(image, cnk_registry_subject_for(image, l->subject), CNK_REGISTRY_LATEST);
    if (l->name.kind == CNK_DECODE_BY_ID)
        return cnk_registry_by_id_for(image, (int32_t)cnk_load_be32(l->name.bytes), l->scope);
    memcpy(guid.bytes, l->name.bytes, sizeof guid.bytes);
    return cnk_registry_by_guid(image, &guid);
}

/* U12 */
static bool try_later_image(cnk_decode_lookup *l) {
    cnk_decode_session *s = l->session;
    if (!atomic_load(&s->caught_up)) return false;
    l->version = version_in(s->later_image, l);
    l->image = l->version ? cnk_registry_image_ref(s->later_image) : NULL;
    l->problem = l->version ? CNK_DECODE_FINE : s->later_image ? CNK_DECODE_UNKNOWN : CNK_DECODE_UNAVAILABLE;
    if (!s->later_image) snprintf(l->why, sizeof l->why, CNK_REGISTRY_LINK_LAGS);
    return true;
}

/* An image that is behind still serves the schemas that it has. */
static bool try_images(cnk_decode_lookup *l) {
    cnk_decode_session *s = l->session;
    if (s->decode && !atomic_load(&s->synced)) return false;
    l->version = version_in(s->image, l);
    if (!l->version && s->linked_ns && (!l->subject || s->is_for_view)) return try_later_image(l);
    l->image = l->version ? cnk_registry_image_ref(s->image) : NULL;
    l->problem = l->version ? CNK_DECODE_FINE : s->error ? CNK_DECODE_UNAVAILABLE : CNK_DECODE_UNKNOWN;
    if (s->error) snprintf(l->why, sizeof l->why, "cannot read " CNK_REGISTRY_TOPIC ": %s", chronik_strerror(s->error));
    return true;
}

bool cnk_decode_lookup_try(cnk_decode_lookup *l) {
    if (!try_images(l)) return false;
    if (l->subject || !l->version || cnk_registry_may_resolve(&l->session->permit, l->image, l->version)) return true;

    cnk_registry_image_unref(l->image);
    l->image = NULL;
    l->version = NULL;
    l->problem = CNK_DECODE_REFUSED;
    return true;
}

/* A view's rows are final, so it waits for schemas that may come back. */
static bool awaits_restore(const cnk_decode_session *s) {
    const cnk_meta_image *image = cnk_shard_image(s->decode->shard);
    /* Without an image, a topic that this node knows is new, restored or deleted only just now. */
    const bool is_changing = !s->image && cnk_meta_topic_by_name(image, CNK_REGISTRY_TOPIC, strlen(CNK_REGISTRY_TOPIC));
    return s->is_for_view && (is_changing || ((!s->image || s->image->end == 0) && has_deleted_schemas(image)));
}

static void stop_waiting(cnk_decode_lookup *l) {
    if (!l->timer) return;
    const chronik_loop *loop = l->session->decode->loop;
    loop->ops->timer_free(loop->self, l->timer);
    l->timer = NULL;
}

static void on_waited(void *arg) {
    cnk_decode_lookup *l = arg;
    stop_waiting(l);
    if (cnk_registry_sync_begin(l->session->decode->registry, &l->sync) != CNK_PENDING) l->sync.done(&l->sync);
}

/* Returns true if another sync follows. */
static bool wait_for_link(cnk_decode_lookup *l) {
    cnk_decode_session *s = l->session;
    const chronik_loop *loop = s->decode->loop;
    const uint64_t now_ns = loop->ops->now_ns(loop->self), wait_ns = CNK_REGISTRY_LINK_WAIT_MS * UINT64_C(1000000);
    if (!l->sync.error && l->sync.caught_up_ns >= s->linked_ns) {
        s->later_image = cnk_registry_image_take(s->decode->registry);
    } else if (!l->sync.error && now_ns < s->linked_ns + wait_ns &&
               loop->ops->timer_new(loop->self, on_waited, l, &l->timer) == 0) {
        loop->ops->timer_set(loop->self, l->timer, now_ns + LINK_POLL_NS);
        return true;
    }
    atomic_store(&s->caught_up, true);
    return false;
}

static void synced(cnk_registry_sync *sync) {
    cnk_decode_lookup *l = CNK_CONTAINER(sync, cnk_decode_lookup, sync);
    cnk_decode_session *s = l->session;
    if (!atomic_load(&s->synced)) {
        s->image = cnk_registry_image_take(s->decode->registry);
        s->error = !sync->error && awaits_restore(s) ? CHRONIK_EUNKNOWNTOPIC : sync->error;
        if (sync->caught_up_ns != UINT64_MAX) s->linked_ns = s->decode->loop->ops->now_ns(s->decode->loop->self);
        atomic_store(&s->synced, true);
    }
    while (!cnk_decode_lookup_try(l))
        if (wait_for_link(l)) return;
    l->done(l);
}

void cnk_decode_lookup_begin(cnk_decode_lookup *l) {
    cnk_decode_session *s = l->session;
    l->sync = (cnk_registry_sync){.confirm = s->confirm, .done = synced};
    if (s->permit.confined) l->checks_subjects = l->for_subjects = !l->subject;

    if (s->decode->outside)
        cnk_decode_outside_ask(s->decode->outside, l);
    else if ((atomic_load(&s->synced) && !s->linked_ns) ||
             cnk_registry_sync_begin(s->decode->registry, &l->sync) != CNK_PENDING)
        synced(&l->sync);
}

void cnk_decode_lookup_cancel(cnk_decode_lookup *l) {
    cnk_registry_sync_cancel(&l->sync);
    stop_waiting(l);
    cnk_list_remove(&l->link);
    l->problem = CNK_DECODE_UNAVAILABLE;
    l->image = NULL;
    l->version = NULL;
    l->done(l);
}
