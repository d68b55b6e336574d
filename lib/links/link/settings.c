/* A link's options: the node's own, and over them the dynamic ones of all brokers. Each shard resolves them for itself,
 * so they need no lock. Opening runs before the loops. */
#include <stdio.h>

#include "broker/kclient/ignored.h"
#include "links/link/commands.h"
#include "links/link/frame.h"
#include "platform/base/crc32c.h"
#include "platform/base/error.h"
#include "platform/base/json_writer.h"
#include "replication/meta/link_options.h"
#include "replication/meta/machine_topic.h"

/* The options of Cluster Linking and MirrorMaker, and our own with their prefix. */
#define MIRROR_OPTIONS                                                                                                 \
    "acl.*,auto.create.mirror.*,cluster.link.*,connection.mode,consumer.group.prefix.*,consumer.offset.*,emit.*,"      \
    "groups,groups.*,link.*,mirror.*,replication.policy.*,sync.*,topics,topics.*"

/* Walks the options of one link in a list. */
typedef struct option_walk {
    const char *link;
    const cnk_meta_config *configs;
    size_t count, next;
    const char *name, *option, *value;
} option_walk;

static option_walk own_options(const cnk_links *links, const char *link) {
    return (option_walk){.link = link, .configs = links->options.options, .count = links->options.option_count};
}

static option_walk dynamic_options(const cnk_meta_image *image, const char *link) {
    const cnk_meta_broker *all = image ? cnk_meta_broker_find(image, CNK_META_ALL_BROKERS) : NULL;
    return (option_walk){.link = link, .configs = all ? all->configs : NULL, .count = all ? all->config_count : 0};
}

static bool next_option(option_walk *w) {
    char link[CNK_LINK_NAME_MAX + 1];
    while (w->next < w->count) {
        w->name = w->configs[w->next].name;
        w->value = w->configs[w->next++].value;
        w->option = cnk_link_option_split(w->name, link);
        if (w->option && strcmp(link, w->link) == 0) return true;
    }
    return false;
}

const char *cnk_links_own_option(const cnk_links *links, const char *link, const char *option) {
    for (option_walk w = own_options(links, link); next_option(&w);)
        if (strcmp(w.option, option) == 0) return w.value;
    return "";
}

static const char *stored_option(const cnk_link *link, const char *option) {
    for (option_walk w = dynamic_options(cnk_shard_image(link->shard), link->name); next_option(&w);)
        if (strcmp(w.option, option) == 0) return w.value;
    return NULL;
}

const char *cnk_link_option(const cnk_link *link, const char *option) {
    const char *stored = stored_option(link, option);
    return stored ? stored : cnk_links_own_option(link->links, link->name, option);
}

size_t cnk_link_index(const cnk_links *links, const char *name) {
    size_t i = 0;
    while (i < links->count && strcmp(links->shared[i]->name, name) != 0) i++;
    return i;
}

/* ---- opening -------------------------------------------------------------------------------------------------------- */

/* Any client's file has properties such as `acks`. Only those that say what to copy deserve a warning. */
static void note_ignored(link_shared *link) {
    cnk_link_settings settings = cnk_link_settings_default();
    char name[80];
    for (const char *p = cnk_kclient_config_ignored(link->config); *p; p = strchr(p, ',') + 1) {
        snprintf(name, sizeof name, "%.*s", (int)strspn(p, "abcdefghijklmnopqrstuvwxyz."), p);
        if (strstr(name, "password")) continue;
        if (!cnk_link_matches(MIRROR_OPTIONS, name) && cnk_link_settings_set(&settings, name, NULL, NULL) != 0)
            continue;

        const size_t len = strlen(link->ignored);
        snprintf(link->ignored + len, sizeof link->ignored - len, "%s%s", len ? ", " : "", name);
    }
}

/* The file comes first, so that single options override it. */
static int configure(const cnk_links *links, link_shared *link, chronik_error *err) {
    const char *path = cnk_links_own_option(links, link->name, "config");
    const bool follows = cnk_links_own_option(links, link->name, "follow")[0];
    const bool forwards = cnk_links_own_option(links, link->name, "forward")[0];
    link->config = cnk_kclient_config_new(links->options.io);
    if (!link->config) return CHRONIK_ENOMEM;
    int rc = path[0] ? cnk_kclient_config_read(link->config, path, err) : 0;
    for (option_walk w = own_options(links, link->name); !rc && next_option(&w);) {
        if (!cnk_link_option_connects(w.option))
            rc = cnk_meta_link_option_check(w.name, cnk_text_of(w.value), CNK_META_ALL_BROKERS, err) ? CHRONIK_EINVAL
                                                                                                     : 0;
        else if (strcmp(w.option, "config") != 0)
            rc = cnk_kclient_config_set(link->config, w.option, w.value, err);
        if (!rc) rc = cnk_link_option_check_direction(w.option, follows, forwards, err);
    }
    note_ignored(link);
    if (!rc) rc = cnk_kclient_config_anchor(link->config, err);
    return rc ? rc : cnk_kclient_config_finish(link->config, err);
}

int cnk_link_settings_open(cnk_links *links, chronik_error *err) {
    for (size_t i = 0; i < links->options.option_count; i++) {
        const char *option = links->options.options[i].name;
        chronik_error why = CHRONIK_ERROR_INIT;
        char name[CNK_LINK_NAME_MAX + 1];
        if (!cnk_link_option_split(option, name)) return cnk_link_option_check(option, NULL, err);
        if (cnk_link_index(links, name) < links->count) continue;
        if (links->count == CNK_LINKS_MAX)
            return cnk_error(err, CHRONIK_EINVAL, 0, "%s: a node has at most %d links", option, CNK_LINKS_MAX);
        link_shared *link = cnk_calloc(1, sizeof *link);
        if (!link) return CHRONIK_ENOMEM;
        links->shared[links->count++] = link;
        memcpy(link->name, name, strlen(name) + 1);
        const int rc = configure(links, link, &why);
        if (rc) return cnk_error(err, rc, 0, "link %s: %s", name, why.text);
    }
    return 0;
}

/* ---- the settings in force ------------------------------------------------------------------------------------------ */

static int apply(link_local *local, option_walk w) {
    int rc = 0;
    while (!rc && next_option(&w))
        if (!cnk_link_option_connects(w.option))
            rc = cnk_link_settings_set(&local->link.settings, w.option, w.value, &local->problem);
    return rc;
}

/* An option that this release does not know stops the link (L2). */
void cnk_link_settings_resolve(link_local *local, const cnk_meta_image *image) {
    cnk_link *link = &local->link;
    link->settings = cnk_link_settings_default();
    link->settings.edge = link->links->host_name;
    local->problem.code = 0;
    int rc = apply(local, own_options(link->links, link->name));
    if (!rc) rc = apply(local, dynamic_options(image, link->name));
    if (!rc && link->settings.follow[0] && link->settings.forward[0])
        rc = cnk_error(&local->problem, CHRONIK_EINVAL, 0, "the link has both follow and forward; remove one of them");
    if (rc) link->settings = cnk_link_settings_default();
}

bool cnk_link_settings_differ(const char *link, const cnk_meta_image *a, const cnk_meta_image *b) {
    option_walk x = dynamic_options(a, link), y = dynamic_options(b, link);
    while (next_option(&x))
        if (!next_option(&y) || strcmp(x.name, y.name) != 0 || strcmp(x.value, y.value) != 0) return true;
    return next_option(&y);
}

const cnk_link_settings *cnk_links_settings(cnk_links *links, const cnk_shard *shard, const char *name) {
    const size_t i = cnk_link_index(links, name);
    return i < links->count ? &links->shards[cnk_shard_index(shard)].locals[i].link.settings : NULL;
}

const cnk_link *cnk_link_forwarder(const link_shard *s, const char *topic) {
    for (size_t i = 0; i < s->links->count; i++)
        if (cnk_link_matches(s->locals[i].link.settings.forward, topic)) return &s->locals[i].link;
    return NULL;
}

const cnk_link *cnk_link_claimant(const link_shard *s, const cnk_meta_topic *topic) {
    const bool is_free = topic->settings.link == CNK_TOPIC_UNLINKED || topic->settings.link == CNK_TOPIC_PROMOTED;
    if (!is_free || !topic->online || topic->internal || cnk_meta_is_machine(topic)) return NULL;
    return topic->settings.schedules ? NULL : cnk_link_forwarder(s, topic->name); /* it forwards the copies */
}

/* ---- for the status ------------------------------------------------------------------------------------------------- */

static void put_option(cnk_writer *json, const option_walk *w) {
    if (cnk_link_option_connects(w->option) || strcmp(w->option, "discovered") == 0 ||
        strcmp(w->option, "copied.acls") == 0)
        return;
    cnk_json_key_text(json, cnk_text_of(w->option));
    cnk_json_string(json, NULL, w->value);
}

void cnk_link_settings_put(const link_local *local, cnk_writer *json) {
    const cnk_link *link = &local->link;
    const cnk_meta_image *image = cnk_shard_image(link->shard);
    cnk_json_string(json, "direction",
                    link->settings.follow[0]    ? "follow"
                    : link->settings.forward[0] ? "forward"
                                                : NULL);
    cnk_json_bool(json, "paused", link->settings.paused);
    cnk_json_object(json, "options");
    for (option_walk w = own_options(link->links, link->name); next_option(&w);)
        if (!stored_option(link, w.option)) put_option(json, &w);
    for (option_walk w = dynamic_options(image, link->name); next_option(&w);) put_option(json, &w);
    cnk_json_object_end(json);
}

uint32_t cnk_link_settings_digest(const link_local *local) {
    uint32_t sum = 0;
    for (option_walk w = own_options(local->link.links, local->link.name); next_option(&w);)
        if (!cnk_link_option_connects(w.option) && strcmp(w.option, "edge") != 0)
            sum += cnk_crc32c(cnk_crc32c(0, w.name, strlen(w.name)), w.value, strlen(w.value));
    return sum;
}

void cnk_link_settings_warn(const link_local *local, void (*each)(void *arg, const link_local *local, const char *text),
                            void *arg) {
    const cnk_link *link = &local->link;
    char text[CNK_LINK_REASON_BYTES];
    if (local->problem.code) each(arg, local, local->problem.text);
    if (local->shared->ignored[0]) {
        snprintf(text, sizeof text,
                 "the file `config` only says how to connect, so these have no effect: %s. Use the link's options, "
                 "such as sync=groups,acls",
                 local->shared->ignored);
        each(arg, local, text);
    }
    option_walk walks[] = {own_options(link->links, link->name),
                           dynamic_options(cnk_shard_image(link->shard), link->name)};
    chronik_error why = CHRONIK_ERROR_INIT;
    for (option_walk *w = walks; w < walks + 2; w++)
        while (next_option(w))
            if (cnk_link_option_check_direction(w->option, link->settings.follow[0], link->settings.forward[0], &why))
                each(arg, local, why.text);
    for (option_walk w = own_options(link->links, link->name); next_option(&w);) {
        const char *stored = stored_option(link, w.option);
        if (!stored || strcmp(stored, w.value) == 0) continue;
        if (!stored[0] && !link->settings.follow[0] && !link->settings.forward[0])
            snprintf(text, sizeof text,
                     "the link was removed, which overrides the node's option %s; take the link out of the node's "
                     "options, or resume it with 'chronik-ctl link set %s %s='",
                     w.name, link->name, w.option);
        else
            snprintf(text, sizeof text,
                     "a stored value overrides the node's option %s; 'chronik-ctl link set %s %s=' removes it", w.name,
                     link->name, w.option);
        each(arg, local, text);
    }
}
