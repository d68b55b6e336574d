/* See findings.h. */
#include "node/admin_routes/findings.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/resource.h>

#include "node/dispatch/access.h"
#include "node/transport/listener_security.h"
#include "platform/conf/listener_options.h"
#include "platform/io/system.h"
#include "replication/meta/users.h"

enum { DESCRIPTORS_MIN = 10000, NAMED_USERS_MAX = 100 };

static void write_finding(void *to, const cnk_problem *p) {
    const char *const texts[] = {p->code, p->subject, p->cause, p->remedy};

    cnk_write_u8(to, (uint8_t)p->severity);
    cnk_write_u8(to, (uint8_t)p->scope);
    cnk_write_le64(to, (uint64_t)p->since_ms);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) cnk_write_bytes(to, texts[i], strlen(texts[i]) + 1);
}

bool cnk_manage_findings_next(cnk_reader *from, cnk_problem *ret_problem) {
    cnk_reader r = *from;
    cnk_problem p;
    const char **texts[] = {&p.code, &p.subject, &p.cause, &p.remedy};

    p.severity = cnk_read_u8(&r);
    p.scope = cnk_read_u8(&r);
    p.since_ms = (int64_t)cnk_read_le64(&r);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        const uint8_t *at = cnk_read_bytes(&r, 1);
        *texts[i] = (const char *)at;
        while (at && *at) at = cnk_read_bytes(&r, 1);
    }
    if (r.error || p.severity >= CNK_SEVERITIES) return false;

    *from = r;
    *ret_problem = p;
    return true;
}

CHRONIK_PRINTF(4, 5)
static void write_unfit(cnk_writer *to, cnk_problem_kind kind, const char *subject, const char *cause_format, ...) {
    cnk_problem p = cnk_problem_of_kind(kind);
    char cause[CNK_PROBLEM_CAUSE_BYTES];
    va_list args;

    va_start(args, cause_format);
    vsnprintf(cause, sizeof cause, cause_format, args);
    va_end(args);

    p.subject = subject;
    p.cause = cause;
    p.since_ms = cnk_wall_ms();
    write_finding(to, &p);
}

/* Returns what a stranger may do at the listener, or NULL. */
static const char *exposure_of(const cnk_api *rest, const transport_listener *l) {
    const cnk_runtime *rt = rest->rt;
    if (cnk_transport_listener_is_local(l)) return NULL;

    if (l->kind == LISTENER_KAFKA || l->title[0]) {
        const bool has_rights = !rt->authorizer.enforced || rt->authorizer.open ||
                                cnk_shard_is_super_user(&rt->authorizer, cnk_text_of("User:ANONYMOUS"));
        if (has_rights && !cnk_conf_listener_authenticates(rt->conf, l->title, l->protocol))
            return "read and write records";
    }
    if (l->kind == LISTENER_PEERS && !rt->identity.founding.proofs)
        return "take part in the cluster, until all nodes have a cluster.secret";
    if ((l->kind == LISTENER_SQL || strcmp(l->name, "http") == 0) && cnk_conf_bool(rt->conf, CNK_CONF_HTTP_OPEN))
        return "read records, because of http.open";
    if (strcmp(l->name, "registry") == 0 && !cnk_api_identifies_clients(rest))
        return "change schemas, even if admin.api.key is set";
    return NULL;
}

/* Counts either the internal topics or the others. Returns whether it has written a finding. */
static bool write_single_replicas(const cnk_meta_image *image, bool internal, cnk_writer *to) {
    const char *example = NULL;
    size_t count = 0;

    for (size_t t = 0; t < image->topic_count; t++)
        for (int32_t i = 0; i < image->by_name[t]->partition_count; i++) {
            if (image->by_name[t]->internal != internal || image->by_name[t]->partitions[i].replica_count > 1) continue;
            example = image->by_name[t]->name;
            count++;
            break;
        }
    if (!example) return false;

    write_unfit(to, CNK_PROBLEM_ONE_REPLICA, "", "%s with only one replica: %zu, such as %s",
                internal ? "internal topics" : "topics", count, example);
    return true;
}

/* Names the stored users that keep all rights only because an earlier release has added them. */
static void write_old_administrators(const cnk_shard *shard, cnk_writer *to) {
    const cnk_meta_image *image = cnk_shard_image(shard);
    char principal[sizeof "User:" + CNK_USER_BYTES_MAX] = "";
    size_t count = 0;

    for (size_t i = 0; image->users && i < image->users->count; i++) {
        const cnk_text name = {image->users->at[i].name, image->users->at[i].name_len};
        if (cnk_text_equal(cnk_user_of(cnk_text_of(principal)), name)) continue; /* its other mechanism */

        snprintf(principal, sizeof principal, "User:%.*s", (int)name.len, name.p);
        if (cnk_meta_user_is_restricted(image, name) || cnk_shard_is_exempt(shard, cnk_text_of(principal))) continue;

        if (++count <= NAMED_USERS_MAX)
            write_unfit(to, CNK_PROBLEM_OLD_ADMINISTRATOR, principal,
                        "%s may do everything, since a release up to 0.1.6 has added it", principal);
    }

    if (count > NAMED_USERS_MAX)
        write_unfit(to, CNK_PROBLEM_OLD_ADMINISTRATOR, "", "%zu further users may do everything, for the same reason",
                    count - NAMED_USERS_MAX);
}

void cnk_manage_findings_write(const cnk_api *rest, cnk_writer *to) {
    cnk_runtime *rt = rest->rt;
    struct rlimit files;

    rt->survey(rt);
    cnk_problems_each(rt->problems, write_finding, to);

    for (size_t i = 0; i < rest->transport->listener_count; i++) {
        const transport_listener *l = &rest->transport->listeners[i];
        const char *exposure = exposure_of(rest, l);
        if (exposure)
            write_unfit(to, CNK_PROBLEM_OPEN_PORT, l->name, "anyone who reaches port %u may %s", l->local.port,
                        exposure);
    }

    write_old_administrators(rt->shards[0].broker, to);

    if (!rt->store.ops || cnk_broker_settings(rt->broker)->backup_ms == 0)
        write_unfit(to, CNK_PROBLEM_NO_BACKUP, "", "no backups are made");

    /* Internal topics usually gain replicas by themselves, so the user's topics come first. */
    const cnk_meta_image *image = cnk_shard_image(rt->shards[0].broker);
    if (!write_single_replicas(image, false, to)) (void)write_single_replicas(image, true, to);

    if (rt->peer_count == 1 && image->nodes && image->nodes->count > 1)
        write_unfit(to, CNK_PROBLEM_PEERS_UNSET, "",
                    "cluster.peers names no other node. On an empty disk, this node would start a second cluster");

    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < DESCRIPTORS_MIN)
        write_unfit(to, CNK_PROBLEM_FEW_DESCRIPTORS, "", "the limit of open files and connections is %u",
                    (unsigned)files.rlim_cur);
    if (rt->surveyed.file_system_doubt)
        write_unfit(to, CNK_PROBLEM_FILE_SYSTEM, "", "the data directory is on %s", rt->surveyed.file_system_doubt);
}

int cnk_manage_findings_serve(const cnk_api *rest, const cnk_asked *asked) {
    struct cnk_cluster *cluster = cnk_broker_cluster(rest->rt->broker);
    cnk_writer findings;

    cnk_writer_growing(&findings, 0);
    cnk_manage_findings_write(rest, &findings);

    const int rc = findings.error;
    if (!rc) cnk_cluster_answer(cluster, asked, 0, &findings);
    cnk_writer_free(&findings);
    return rc;
}
