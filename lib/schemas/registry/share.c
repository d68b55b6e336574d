/* See share.h. The format of _schemas names no owner, so a subject counts for each user who may change it. That needs no stored
 * data, and covers schemas that are older than multi.tenant. */
#include "schemas/registry/share.h"

#include "broker/shard/holder.h"
#include "schemas/registry/api_config.h"
#include "schemas/registry/api_register.h"

static bool is_own(const cnk_registry_call *c, const char *subject) {
    return cnk_shard_may_use(c->user, c->request.right, CNK_RESOURCE_TOPIC, cnk_registry_topic_of(subject));
}

static bool exceeds_versions(const cnk_registry_call *c, cnk_holder holder) {
    const cnk_registry_image *image = c->image;
    uint64_t count = 0, bytes = 0;
    bool counts = false;
    for (size_t i = 0; i < image->count; i++) {
        const cnk_registry_version *v = image->versions[i];
        if (i == 0 || strcmp(v->subject, image->versions[i - 1]->subject) != 0) counts = is_own(c, v->subject);
        if (!counts) continue;

        count++;
        bytes += v->bytes;
    }

    return cnk_holder_exceeds(holder, count, image->count, 1, CNK_REGISTRY_VERSIONS_MAX) ||
           cnk_holder_exceeds(holder, bytes, image->bytes, c->request.batch.len, CNK_REGISTRY_BYTES_MAX);
}

static bool exceeds_settings(const cnk_registry_call *c, cnk_holder holder) {
    const cnk_map *all = &c->image->settings;
    if (cnk_map_get_bytes(all, c->request.subject, strlen(c->request.subject) + 1)) return false;

    size_t own = 0, it = 0;
    for (const cnk_registry_settings *s; (s = cnk_map_next(all, &it)) != NULL;) own += is_own(c, s->subject);
    return cnk_holder_exceeds(holder, own, all->count, 1, CNK_REGISTRY_VERSIONS_MAX);
}

void cnk_registry_share_check(cnk_registry_call *c) {
    cnk_registry_request *q = &c->request;
    const cnk_holder holder = cnk_holder_of(c->user);
    if (q->batch.len == 0 || !c->image || !cnk_holder_is_tenant(holder)) return;

    const bool sets = q->route->run == cnk_registry_set_config || q->route->run == cnk_registry_set_mode;
    if (sets && exceeds_settings(c, holder))
        cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED, CNK_SHARE_USED_UP("the registry's settings") "; delete some");
    else if (q->route->run == cnk_registry_register && exceeds_versions(c, holder))
        cnk_registry_refuse(q, REGISTRY_NOT_PERMITTED,
                            CNK_SHARE_USED_UP("the registry") "; delete some versions permanently");
}
