/* See expected.h. */
#include "node/datadir/expected.h"

#include "platform/base/error.h"

cnk_uuid cnk_datadir_expected_id(const cnk_runtime *rt) {
    cnk_uuid id;
    return cnk_uuid_parse(cnk_conf_text(rt->conf, CNK_CONF_CLUSTER_EXPECT), &id) == 0 ? id : (cnk_uuid){{0}};
}

int cnk_datadir_expected_check(const cnk_runtime *rt, chronik_error *err) {
    const char *dir = cnk_conf_text(rt->conf, CNK_CONF_DATA_DIR),
               *wanted = cnk_conf_text(rt->conf, CNK_CONF_CLUSTER_EXPECT);
    const cnk_uuid expected = cnk_datadir_expected_id(rt);
    char own[CNK_UUID_TEXT_SIZE];
    if (cnk_uuid_is_zero(&expected) || cnk_uuid_equal(&expected, &rt->identity.cluster_id)) return 0;
    cnk_uuid_format(&rt->identity.cluster_id, own);
    if (rt->identity.log_made || rt->identity.founding.stage == CNK_FOUND_BEGUN)
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "%s belongs to cluster %s, but cluster.expect.id is %s; mount the right disk, or correct the option", dir,
            own, wanted);
    if (rt->peer_count > 0) return 0;
    return cnk_error(err, CHRONIK_EINVAL, 0,
                     "%s has no data of cluster %s; mount its disk, restore it with --recover-from, or remove "
                     "cluster.expect.id to begin anew",
                     dir, wanted);
}
