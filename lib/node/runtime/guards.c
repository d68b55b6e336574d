/* ACLs and stored passwords are the same on all nodes, but each node has its own options. A change that one node accepts reaches the
 * whole cluster, so that node has to go by the strictest options that it knows of. */
#include "node/runtime/guards.h"

#include <stdio.h>

#include "platform/auth/users.h"
#include "replication/cluster/guards.h"
#include "broker/core/broker.h"
#include "platform/problem/list.h"

static const cnk_shard *first_of(const cnk_runtime *rt) { return cnk_broker_shard(rt->broker, 0); }

/* Gives the nodes in turn; `it` begins as 0. Nodes that are down count only while no leader is up: one of them may become it. */
static const cnk_guards *next_node(const cnk_shard *shard, size_t *it, int32_t *ret_node) {
    const struct cnk_cluster *cluster = cnk_shard_cluster(shard);
    const cnk_meta_nodes *all = cnk_shard_image(shard)->nodes;
    while (cluster && all && *it < all->count) {
        const int32_t node = all->at[(*it)++].who.node, leader = cnk_shard_controller(shard);
        const bool led = leader >= 0 && cnk_shard_node_up(shard, leader);
        if (led && !cnk_shard_node_up(shard, node)) continue;
        *ret_node = node;
        return cnk_cluster_guards(cluster, node);
    }
    return NULL;
}

static const cnk_guards *own_guards(const cnk_runtime *rt) {
    return cnk_cluster_guards(cnk_broker_cluster(rt->broker), rt->identity.node_id);
}

void cnk_runtime_guards_tell(cnk_runtime *rt, const cnk_users *users) {
    struct cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    cnk_guards own = {.told = true, .enforced = rt->authorizer.enforced, .open = rt->authorizer.open};
    if (!cluster) return;
    own.multi_tenant = rt->authorizer.multi_tenant;
    own.token_secret = cnk_guards_hash(cnk_text_of(cnk_conf_text(rt->conf, CNK_CONF_DELEGATION_SECRET)));
    own.super_users = cnk_shard_super_users(&rt->authorizer);
    for (size_t i = 0; i < cnk_users_count(users); i++) cnk_name_set_add(&own.users, cnk_users_name(users, i));
    own.keeps = cnk_keeps_started_with(cnk_broker_meta_options(rt->broker));
    own.keeps_told = true;
    cnk_cluster_guards_set(cluster, &own);
}

static void say_of_node(cnk_guard_say *say, void *arg, const char *options, int32_t node, const char *sentence) {
    char subject[40];
    snprintf(subject, sizeof subject, "%s of node %d", options, (int)node);
    say(arg, subject, sentence);
}

void cnk_runtime_guards_keep_differences(const cnk_runtime *rt, cnk_guard_say *say, void *arg) {
    const struct cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    const cnk_meta_image *image = cnk_shard_image(first_of(rt));
    char text[CNK_KEEPS_TEXT_BYTES];
    if (!cluster || !image->nodes) return;
    const cnk_keeps own = cnk_keeps_in_force(image, rt->identity.node_id, own_guards(rt)->keeps);
    for (size_t i = 0; i < image->nodes->count; i++) {
        const int32_t node = image->nodes->at[i].who.node;
        const cnk_guards *told = cnk_cluster_guards(cluster, node);
        const cnk_keeps its = cnk_keeps_in_force(image, node, told->keeps);
        if (told->keeps_told && cnk_keeps_differ(&own, &its, node, text))
            say_of_node(say, arg, "retention", node, text);
    }
}

static cnk_guard_gaps own_gaps(const cnk_runtime *rt, const cnk_users *users, cnk_guard_say *say, void *arg) {
    const cnk_meta_image *image = cnk_shard_image(first_of(rt));
    cnk_guard_gaps gaps = {.ignored_acls =
                               image->acls && !cnk_shard_checks_acls(first_of(rt)) ? image->acls->count : 0};
    char text[CNK_USER_BYTES_MAX + 256], user[CNK_USER_BYTES_MAX + 1];
    if (gaps.ignored_acls > 0 && say)
        say(arg, "", "there are ACLs, but this node does not check them: set authorizer.class.name");
    for (size_t i = 0; image->users && i < cnk_users_count(users); i++) {
        const cnk_text name = cnk_users_name(users, i);
        if (!cnk_credential_is_hidden(cnk_meta_user_find(image, name, CNK_SCRAM_SHA_256)) &&
            !cnk_credential_is_hidden(cnk_meta_user_find(image, name, CNK_SCRAM_SHA_512)))
            continue;
        gaps.hidden_passwords++;
        if (!say) continue;
        snprintf(text, sizeof text,
                 "sasl.users hides a stored password of the user '%.*s', which works wherever the option does not "
                 "name that user. Delete the user to remove it; the option's password stays",
                 (int)name.len, name.p);
        snprintf(user, sizeof user, "%.*s", (int)name.len, name.p);
        say(arg, user, text);
    }
    return gaps;
}

static uint64_t differing_nodes(const cnk_runtime *rt, cnk_guard_say *say, void *arg) {
    uint64_t count = 0;
    char text[CNK_GUARDS_TEXT_BYTES];
    const cnk_guards *its;
    int32_t node;
    for (size_t it = 0; (its = next_node(first_of(rt), &it, &node)) != NULL;) {
        if (!cnk_broker_node_up(rt->broker, node) || !cnk_guards_differ(own_guards(rt), its, node, text)) continue;
        count++;
        if (say) say_of_node(say, arg, "security", node, text);
    }
    return count;
}

cnk_guard_gaps cnk_runtime_guards_gaps(const cnk_runtime *rt, const cnk_users *users, cnk_guard_say *say, void *arg) {
    cnk_guard_gaps gaps = own_gaps(rt, users, say, arg);
    gaps.differing_nodes = differing_nodes(rt, say, arg);
    return gaps;
}

static void raise_gap(void *problems, const char *subject, const char *sentence) {
    cnk_problem_raise(problems, CNK_PROBLEM_SECURITY_GAP, subject, "%s", sentence);
}

static void raise_difference(void *problems, const char *subject, const char *sentence) {
    cnk_problem_raise(problems, CNK_PROBLEM_OPTIONS_DIFFER, subject, "%s", sentence);
}

static void survey_second_passwords(const cnk_runtime *rt, const cnk_users *users) {
    const cnk_meta_image *image = cnk_shard_image(first_of(rt));
    char user[CNK_USER_BYTES_MAX + 1];

    for (size_t i = 0; image->users && i < cnk_users_count(users); i++) {
        const cnk_text name = cnk_users_name(users, i);
        if (!cnk_credential_overrides(cnk_meta_user_find(image, name, CNK_SCRAM_SHA_256)) &&
            !cnk_credential_overrides(cnk_meta_user_find(image, name, CNK_SCRAM_SHA_512)))
            continue;

        snprintf(user, sizeof user, "%.*s", (int)name.len, name.p);
        cnk_problem_raise(
            rt->problems, CNK_PROBLEM_SECURITY_GAP, user,
            "a stored password of the user '%s' overrides the one in sasl.users. Put the password that should count "
            "there, and restart. Then set it with 'chronik-ctl user add', which removes the stored one",
            user);
    }
}

void cnk_runtime_guards_survey(cnk_runtime *rt, const cnk_users *users) {
    survey_second_passwords(rt, users);
    (void)own_gaps(rt, users, raise_gap, rt->problems);
    (void)differing_nodes(rt, raise_difference, rt->problems);
    cnk_runtime_guards_keep_differences(rt, raise_difference, rt->problems);
}

bool cnk_runtime_guards_narrow(cnk_asker *asker) {
    const bool was_super = asker->super, was_open = asker->open || asker->super;
    const cnk_standing standing = cnk_shard_standing(asker);
    asker->super = standing.super;
    asker->open = standing.open || standing.super;

    const cnk_guards *its;
    int32_t node;
    for (size_t it = 0; (its = next_node(asker->shard, &it, &node)) != NULL;) {
        if (!its->enforced || cnk_shard_is_super_at(its, asker)) continue;
        asker->super = false;
        asker->open &= its->open;
    }
    return asker->super != was_super || asker->open != was_open;
}

int32_t cnk_runtime_guards_naming_node(const cnk_shard *shard, cnk_text user) {
    const struct cnk_cluster *cluster = cnk_shard_cluster(shard);
    const cnk_meta_nodes *all = cnk_shard_image(shard)->nodes;
    for (size_t i = 0; cluster && all && i < all->count; i++)
        if (cnk_name_set_lists(&cnk_cluster_guards(cluster, all->at[i].who.node)->users, user))
            return all->at[i].who.node;
    return -1;
}

bool cnk_runtime_guards_none_names(const cnk_runtime *rt, const cnk_users *users, cnk_text user) {
    const struct cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    const cnk_meta_nodes *all = cnk_shard_image(first_of(rt))->nodes;
    if (cnk_users_find(users, user, CNK_PLAIN)) return false;

    for (size_t i = 0; cluster && all && i < all->count; i++) {
        const cnk_guards *its = cnk_cluster_guards(cluster, all->at[i].who.node);
        if (!its->told) return false;
        if (its->users.sum == own_guards(rt)->users.sum) continue;
        if (its->users.count == CNK_NAME_SET_MAX || cnk_name_set_lists(&its->users, user)) return false;
    }
    return true;
}

uint64_t cnk_runtime_guards_names_sum(const cnk_runtime *rt) {
    const struct cnk_cluster *cluster = cnk_broker_cluster(rt->broker);
    const cnk_meta_nodes *all = cnk_shard_image(first_of(rt))->nodes;
    uint64_t sum = 0;
    for (size_t i = 0; cluster && all && i < all->count; i++) {
        const cnk_guards *its = cnk_cluster_guards(cluster, all->at[i].who.node);
        sum += (uint64_t)its->told + its->users.sum;
    }
    return sum;
}
