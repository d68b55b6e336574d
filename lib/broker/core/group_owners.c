/* See group_owners.h. The groups are asked one after the other. */
#include "broker/core/group_owners.h"

#include "broker/request/op_groups.h"
#include "replication/meta/group_config.h"

typedef struct check { /* in the operation's arena, since the caller may give up at any time */
    cnk_admin *admin;
    cnk_context context;
    cnk_asker asker;
    cnk_group_call op;
    size_t next; /* item */
} check;

static bool is_stored(const cnk_meta_group *group, const cnk_topic_setting *s) {
    for (size_t i = 0; group && i < group->config_count; i++)
        if (cnk_text_is(s->name, group->configs[i].name)) return cnk_text_is(s->value, group->configs[i].value);
    return false;
}

/* The workers of a queue repeat its options, and add the defaults that it lacks. That needs no right. */
static bool changes_group(const cnk_admin_item *item) {
    if (!item->group || !item->changes) return item->group;

    const cnk_meta_group *group = cnk_meta_group_find(item->admin->home->image, item->name);
    for (size_t i = 0; i < item->setting_count; i++) {
        const bool repeats = item->changes[i] == CNK_CHANGE_SET && is_stored(group, &item->settings[i]);
        if (!repeats && item->changes[i] != CNK_CHANGE_DEFAULT) return true;
    }
    return false;
}

/* The broker keeps state of its own under such ids, also in their options. */
static bool is_of_broker(cnk_text id) { return id.len >= 2 && memcmp(id.p, "__", 2) == 0; }

/* The whole request is refused, since the metadata's leader does not skip refused changes of options. */
static void start(cnk_admin *admin, int error) {
    cnk_admin *started;
    for (size_t i = 0; error != 0 && i < admin->item_count; i++)
        if (error == CHRONIK_EGROUPAUTH)
            cnk_admin_refuse(&admin->items[i], error, CNK_GROUP_OF_OTHERS);
        else
            cnk_admin_refuse(&admin->items[i], error, "The group's coordinator has not named its owner: %s. Try again.",
                             chronik_strerror(error));

    admin->refused |= error != 0;
    (void)cnk_admin_start(admin, 0, &started);
}

static int take_answer(check *c) {
    const cnk_group_request *call = &c->op.call;
    int error = call->head.error == CHRONIK_EGROUPNOTFOUND ? 0 : call->head.error;
    if (error == 0 && call->ret_is_of_others) error = CHRONIK_EGROUPAUTH;

    cnk_broker_group_end(&c->op);
    return error;
}

static void ask_next(check *c, int error);

static void on_described(cnk_group_call *op) { ask_next(op->arg, take_answer(op->arg)); }

static void ask_next(check *c, int error) {
    cnk_admin *admin = c->admin;
    while (error == 0 && !admin->refused && c->next < admin->item_count) {
        const cnk_admin_item *item = &admin->items[c->next++];
        if (!changes_group(item)) continue;

        error = admin->over ? CHRONIK_ECANCELED : is_of_broker(item->name) ? CHRONIK_EGROUPAUTH : 0;
        if (error != 0 || cnk_broker_group_partitions(admin->home) == 0) continue;

        c->op = (cnk_group_call){.context = &c->context, .partition = -1, .done = on_described, .arg = c};
        c->op.call.head = (cnk_coord_call){.kind = CNK_GROUP_DESCRIBE, .key = item->name};
        const int rc = cnk_broker_group(admin->home, &c->op);
        if (rc == CNK_PENDING) return;
        error = rc < 0 ? rc : take_answer(c);
    }

    if (error == CHRONIK_EGROUPAUTH)
        cnk_shard_audit_refusal(&c->context, CNK_RIGHT_ALTER_CONFIGS, CNK_RESOURCE_GROUP,
                                admin->items[c->next - 1].name);
    start(admin, error);
}

void cnk_core_check_groups(cnk_admin *admin, const cnk_context *caller) {
    cnk_text principal, host;
    check *c = cnk_arena_alloc(&admin->arena, sizeof *c);
    if (!c || cnk_admin_text(admin, caller->principal, &principal) != 0 ||
        cnk_admin_text(admin, cnk_text_of(caller->peer ? caller->peer->host : ""), &host) != 0) {
        start(admin, CHRONIK_ENOMEM);
        return;
    }

    *c = (check){.admin = admin};
    cnk_shard_asker_init(&c->asker, admin->home->broker->options.authorizer, admin->home, principal, host);
    c->context = (cnk_context){.principal = principal,
                               .client_id = admin->asker.client,
                               .tenant = caller->tenant,
                               .asker = &c->asker,
                               .anywhere = CNK_ANYWHERE_USER};
    ask_next(c, 0);
}
